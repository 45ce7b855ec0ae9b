//! Tests the ZooKeeper servers with a third-party client over real sockets. The client creates and
//! reads znodes, sets watches and holds ephemeral znodes while servers are killed and restarted.

use std::time::Duration;

use live::{LiveCluster, Options};
use zookeeper_client::{Acls, Client, CreateMode, EventType, SessionState};

/// Three servers. Their files are deleted when the test ends.
struct Ensemble {
    live: LiveCluster,
    connect: String,
    _folder: tempfile::TempDir,
}

const SERVERS: [(&str, u16); 3] = [("zk-1", 2181), ("zk-2", 2182), ("zk-3", 2183)];

impl Ensemble {
    fn start() -> Self {
        let folder = tempfile::tempdir().expect("a folder can be created");
        let mut live = LiveCluster::new(Options { seed: Some(1) });
        tests::start_ensemble(&mut live, folder.path());
        let address = |(name, port)| live.mapped_address(name, port).expect("it was reserved");
        let connect = SERVERS.map(|server| address(server).to_string()).join(",");
        Self { live, connect, _folder: folder }
    }
}

/// The client gives up if it has no connection for this long. It must cover a slow election on a
/// busy machine.
async fn connect(servers: &str) -> Client {
    Client::connector()
        .with_session_timeout(Duration::from_secs(50))
        .with_connection_timeout(Duration::from_secs(50))
        .connect(servers)
        .await
        .expect("the ensemble accepts clients")
}

fn persistent() -> zookeeper_client::CreateOptions<'static> {
    CreateMode::Persistent.with_acls(Acls::anyone_all())
}

#[tokio::test]
async fn creates_reads_watches_and_lists() {
    let ensemble = Ensemble::start();
    let client = connect(&ensemble.connect).await;
    let (created, _) = client.create("/app", b"one", &persistent()).await.expect("creates");
    let (data, stat, watcher) = client.get_and_watch_data("/app").await.expect("reads");
    assert_eq!((data.as_slice(), stat.version, stat.czxid), (&b"one"[..], 0, created.czxid));
    let written = client.set_data("/app", b"two", Some(0)).await.expect("writes");
    assert_eq!(written.version, 1);
    let event = watcher.changed().await;
    assert_eq!((event.event_type, event.path.as_str()), (EventType::NodeDataChanged, "/app"));
    assert!(client.set_data("/app", b"three", Some(0)).await.is_err(), "the version is old");

    let sequential = CreateMode::PersistentSequential.with_acls(Acls::anyone_all());
    for expected in 0..3 {
        let (_, sequence) = client.create("/app/n-", b"", &sequential).await.expect("creates");
        assert_eq!(sequence.into_i64(), expected);
    }
    let names = client.list_children("/app").await.expect("lists");
    assert_eq!(names.len(), 3);

    let other = connect(&ensemble.connect).await;
    other.sync("/app").await.expect("syncs");
    assert_eq!(other.get_data("/app").await.expect("reads").0, b"two");
    other.delete("/app/n-0000000001", None).await.expect("deletes");
    assert!(other.delete("/app", None).await.is_err(), "it has children");
}

#[tokio::test]
async fn multi_is_all_or_nothing() {
    let ensemble = Ensemble::start();
    let client = connect(&ensemble.connect).await;
    client.create("/m", b"", &persistent()).await.expect("creates");
    let mut good = client.new_multi_writer();
    good.add_create("/m/a", b"1", &persistent()).expect("is added");
    good.add_set_data("/m", b"set", None).expect("is added");
    good.commit().await.expect("all of it");
    let mut bad = client.new_multi_writer();
    bad.add_create("/m/b", b"1", &persistent()).expect("is added");
    bad.add_delete("/m/missing", None).expect("is added");
    assert!(bad.commit().await.is_err());
    assert_eq!(client.list_children("/m").await.expect("lists"), ["a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn ephemerals_survive_the_death_of_any_one_server() {
    let mut ensemble = Ensemble::start();
    let holder = connect(&ensemble.connect).await;
    let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    holder.create("/lock", b"mine", &ephemeral).await.expect("creates");
    for (name, port) in SERVERS {
        ensemble.live.kill(name).expect("it was running");
        let witness = connect(&ensemble.connect).await;
        witness.sync("/").await.expect("a quorum is left");
        let (data, stat) = witness.get_data("/lock").await.expect("the ephemeral is there");
        assert_eq!(data, b"mine");
        assert_ne!(stat.ephemeral_owner, 0);
        let path = format!("/seen-{name}");
        witness.create(&path, b"", &persistent()).await.expect("writes go on");
        ensemble.live.restart(name).expect("it starts again");
        // Wait until this server serves again before killing the next one, to keep a quorum.
        let address = ensemble.live.mapped_address(name, port).expect("it was reserved");
        drop(connect(&address.to_string()).await);
    }
    let mut states = holder.state_watcher();
    while states.peek_state() != SessionState::SyncConnected {
        states.changed().await;
    }
    let witness = connect(&ensemble.connect).await;
    let (_, watcher) = witness.check_and_watch_stat("/lock").await.expect("looks");
    drop(holder);
    assert_eq!(watcher.changed().await.event_type, EventType::NodeDeleted);
}
