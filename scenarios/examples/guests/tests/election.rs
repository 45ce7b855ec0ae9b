//! Leader election on ZooKeeper. A leader can lose its session at any moment without knowing it, so
//! only the storage can stop it, by rejecting its fencing token.

use rehearsal::guest::zookeeper::{CreateMode, SessionState, ZooKeeper, ZooKeeperError, Zxid};
use rehearsal::guest::{Shared, always, reached};
use rehearsal::{Scenario, build::*};
use tokio::time::sleep;

/// Stands in for a storage service with one counter.
#[derive(Default)]
struct Storage {
    counter: u64,
    highest_token: Option<Zxid>,
}

const STORAGE: Shared<Storage> = Shared::new("storage");

/// Sends a request to the storage, which rejects it if it has seen a higher token.
async fn request<R>(token: Option<Zxid>, access: impl FnOnce(&mut u64) -> R) -> Option<R> {
    sleep(millis(100)).await;
    STORAGE.with(|storage| {
        if token < storage.highest_token {
            reached("an old leader is fenced");
            return None;
        }
        storage.highest_token = token;
        Some(access(&mut storage.counter))
    })
}

async fn increment(token: Option<Zxid>) -> Option<()> {
    let seen = request(token, |counter| *counter).await?;
    let write = |counter: &mut u64| {
        always(*counter == seen, "no increment is overwritten");
        *counter = seen + 1;
    };
    request(token, write).await
}

/// Waits until this session owns `/leader`. The znode's zxid is higher for each new leader.
async fn campaign(zk: &ZooKeeper) -> Result<Zxid, ZooKeeperError> {
    loop {
        match zk.exists_and_watch("/leader").await? {
            (Some(stat), _) if stat.ephemeral_owner == zk.session_id() => return Ok(stat.czxid),
            (Some(_), watch) => _ = watch.await?,
            // The next round shows whether this has worked.
            (None, _) => _ = zk.create("/leader", b"", CreateMode::Ephemeral).await,
        }
    }
}

async fn candidate(sends_token: bool) {
    loop {
        let Ok(zk) = ZooKeeper::connect(secs(4)).await else { continue };
        if let Ok(zxid) = campaign(&zk).await {
            tracing::info!("becomes the leader");
            let token = if sends_token { Some(zxid) } else { None };
            while zk.state() == SessionState::Connected && increment(token).await.is_some() {}
            tracing::info!("steps down");
        }
        zk.close().await;
    }
}

fn scenario(sends_token: bool) -> Scenario {
    Scenario::builder("election")
        .duration(secs(80))
        .cluster(cluster().zookeepers(3))
        .guest_server("worker-1", move || candidate(sends_token))
        .guest_server("worker-2", move || candidate(sends_token))
        .final_check(|| STORAGE.with(|storage| assert!(storage.counter > 0)))
        .expect(sometimes("an old leader is fenced"))
        .expect(known_issue("epoch-rename-undone"))
        .build()
        .expect("the scenario is valid")
        .chaos()
}

#[test]
fn the_buggy_leader_overwrites_its_successor() {
    let failure = scenario(false).seeds(1..=200).holds().expect_err("it sends no token");
    println!("{failure:#}");
    assert!(failure.to_string().contains("no increment is overwritten"));
    assert!(matches!(failure.shrunk_steps(), Some(1..=5)));
}

#[test]
fn the_fixed_leader_passes() {
    scenario(true).seeds(1..=200).assert_holds();
}
