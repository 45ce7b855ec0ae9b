//! Tests the ZooKeeper servers with a third-party client over real sockets. The client creates and
//! reads znodes, sets watches and holds ephemeral znodes while servers are killed and restarted.

use std::time::Duration;

use live::{LiveCluster, Options};
use zookeeper_client::{Acls, Client, CreateMode, EventType, SessionState};

/// Three ZooKeeper servers. Their files are deleted when the test ends.
struct Ensemble {
    live: LiveCluster,
    connect: String,
    _directory: tempfile::TempDir,
}

const SERVERS: [(&str, u16); 3] = [("zk-1", 2181), ("zk-2", 2182), ("zk-3", 2183)];

impl Ensemble {
    fn start() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let mut live = LiveCluster::new(Options { seed: Some(1) });
        tests::start_ensemble(&mut live, directory.path());
        let address =
            |(name, port)| live.mapped_address(name, port).expect("the port was reserved");
        let connect = SERVERS.map(|server| address(server).to_string()).join(",");
        Self { live, connect, _directory: directory }
    }
}

/// Connects with timeouts that are long enough to cover a slow election on a busy machine.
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
    let (created, _) = client.create("/app", b"one", &persistent()).await.expect("create succeeds");
    let (data, stat, watcher) = client.get_and_watch_data("/app").await.expect("getData succeeds");
    assert_eq!((data.as_slice(), stat.version, stat.czxid), (&b"one"[..], 0, created.czxid));
    let written = client.set_data("/app", b"two", Some(0)).await.expect("setData succeeds");
    assert_eq!(written.version, 1);
    let event = watcher.changed().await;
    assert_eq!((event.event_type, event.path.as_str()), (EventType::NodeDataChanged, "/app"));
    assert!(client.set_data("/app", b"three", Some(0)).await.is_err(), "the version is stale");

    let sequential = CreateMode::PersistentSequential.with_acls(Acls::anyone_all());
    for expected in 0..3 {
        let (_, sequence) =
            client.create("/app/n-", b"", &sequential).await.expect("create succeeds");
        assert_eq!(sequence.into_i64(), expected);
    }
    let names = client.list_children("/app").await.expect("getChildren succeeds");
    assert_eq!(names.len(), 3);

    let other = connect(&ensemble.connect).await;
    other.sync("/app").await.expect("sync succeeds");
    assert_eq!(other.get_data("/app").await.expect("getData succeeds").0, b"two");
    other.delete("/app/n-0000000001", None).await.expect("delete succeeds");
    assert!(other.delete("/app", None).await.is_err(), "the znode has children");
}

#[tokio::test]
async fn multi_is_all_or_nothing() {
    let ensemble = Ensemble::start();
    let client = connect(&ensemble.connect).await;
    client.create("/m", b"", &persistent()).await.expect("create succeeds");
    let mut good = client.new_multi_writer();
    good.add_create("/m/a", b"1", &persistent()).expect("the operation is added");
    good.add_set_data("/m", b"set", None).expect("the operation is added");
    good.commit().await.expect("the multi succeeds");
    let mut bad = client.new_multi_writer();
    bad.add_create("/m/b", b"1", &persistent()).expect("the operation is added");
    bad.add_delete("/m/missing", None).expect("the operation is added");
    assert!(bad.commit().await.is_err());
    assert_eq!(client.list_children("/m").await.expect("getChildren succeeds"), ["a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn ephemeral_znodes_survive_the_failure_of_any_one_server() {
    let mut ensemble = Ensemble::start();
    let holder = connect(&ensemble.connect).await;
    let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    holder.create("/lock", b"mine", &ephemeral).await.expect("create succeeds");
    for (name, port) in SERVERS {
        ensemble.live.kill(name).expect("the node is running");
        let observer = connect(&ensemble.connect).await;
        observer.sync("/").await.expect("the ensemble still has a quorum");
        let (data, stat) = observer.get_data("/lock").await.expect("the ephemeral znode exists");
        assert_eq!(data, b"mine");
        assert_ne!(stat.ephemeral_owner, 0);
        let path = format!("/seen-{name}");
        observer.create(&path, b"", &persistent()).await.expect("writes still succeed");
        ensemble.live.restart(name).expect("the node restarts");
        // Wait until this server serves again before killing the next one, to keep a quorum.
        let address = ensemble.live.mapped_address(name, port).expect("the port was reserved");
        drop(connect(&address.to_string()).await);
    }
    let mut states = holder.state_watcher();
    while states.peek_state() != SessionState::SyncConnected {
        states.changed().await;
    }
    let observer = connect(&ensemble.connect).await;
    let (_, watcher) = observer.check_and_watch_stat("/lock").await.expect("exists succeeds");
    drop(holder);
    assert_eq!(watcher.changed().await.event_type, EventType::NodeDeleted);
}
