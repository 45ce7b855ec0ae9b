//! Tests for ZooKeeper's guarantees to clients.

use std::sync::Arc;

use bytes::Bytes;
use world::NodeId;
use zookeeper::error_code;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome, QuorumPeerEvent};
use zookeeper::id::{Epoch, SessionId, Zxid};
use zookeeper::txn::{Acl, Txn, TxnHeader, TxnLogEntry};

use super::{InvariantHarness, create, zk_client};

/// A standalone server, and clients 1 and 2 with one session each.
struct Clients(InvariantHarness);

const NO_NODE: OperationOutcome = OperationOutcome::ServerError(error_code::NO_NODE);

fn z(counter: u32) -> Zxid {
    Zxid::new(Epoch(0), counter)
}

fn set(path: &str, version: i32) -> Txn {
    Txn::SetData { path: path.into(), data: Some(Bytes::new()), version }
}

fn get(path: &str) -> Operation {
    Operation::GetData { path: path.into(), watch: true }
}

fn exists(path: &str) -> Operation {
    Operation::Exists { path: path.into(), watch: true }
}

fn data(version: i32, mzxid: Zxid) -> OperationOutcome {
    OperationOutcome::Data { data: Arc::new([]), version, mzxid }
}

impl Clients {
    fn new() -> Self {
        let mut clients = Self(InvariantHarness::new(
            &[("linearizable-writes", "one-client-per-session")],
            0..=0,
        ));
        clients.0.state.clients.extend([1, 2].map(zk_client));
        clients.connect(1, true);
        clients.connect(2, true);
        clients
    }

    /// `/a` was created with zxid 1, read and watched by client 1, and set with zxid 2.
    fn with_watch() -> Self {
        let mut clients = Self::new();
        clients.commit(2, z(1), create("/a", b""));
        clients.call(1, 1, get("/a"), z(1), data(0, z(1)));
        clients.commit(2, z(2), set("/a", 1));
        clients.0.expect(&[]);
        clients
    }

    fn connect(&mut self, client: u32, new_session: bool) {
        let session = SessionId(i64::from(client));
        let timeout_ms = 6000;
        let server: Arc<str> = "zk-0:2181".into();
        self.0.zk_client_event(client, ClientCnxnEvent::Connecting { server: server.clone() });
        let event = ClientCnxnEvent::Connected { session, timeout_ms, new_session, server };
        self.0.zk_client_event(client, event);
    }

    fn invoke(&mut self, client: u32, op_id: u64, operation: Operation) {
        let session = self.0.state.clients[&NodeId(client)].session;
        let operation = operation.into();
        let event = ClientCnxnEvent::Invoked { op_id, session, operation };
        self.0.zk_client_event(client, event);
    }

    fn reply(&mut self, client: u32, op_id: u64, zxid: Zxid, outcome: OperationOutcome) {
        self.0.zk_client_event(client, ClientCnxnEvent::Completed { op_id, zxid, outcome });
    }

    fn call(&mut self, client: u32, id: u64, what: Operation, at: Zxid, result: OperationOutcome) {
        self.invoke(client, id, what);
        self.reply(client, id, at, result);
    }

    fn notify(&mut self, client: u32, event_type: i32, path: &str) {
        let event = ClientCnxnEvent::WatchFired { event_type, path: path.into() };
        self.0.zk_client_event(client, event);
    }

    /// Makes the server commit and apply a transaction from this client.
    fn commit(&mut self, client: u32, zxid: Zxid, txn: Txn) {
        let session = SessionId(i64::from(client));
        let header = TxnHeader { session, cxid: 0, zxid, time_ms: 0 };
        let record = Arc::new(TxnLogEntry::new(header, txn));
        self.0.server_event(0, QuorumPeerEvent::Proposed(record.clone()));
        self.0.server_event(0, QuorumPeerEvent::Committed { zxid });
        let event = QuorumPeerEvent::Applied { record, tree_digest: 0, ephemerals_removed: 0 };
        self.0.server_event(0, event);
    }
}

#[test]
fn a_watch_fires_once_and_before_the_change_is_visible() {
    let mut zk = Clients::with_watch();
    zk.notify(1, 3, "/a");
    zk.call(1, 2, get("/a"), z(2), data(1, z(2)));
    zk.0.expect(&[]);

    let mut zk = Clients::with_watch();
    zk.call(1, 2, get("/a"), z(2), data(1, z(2)));
    zk.0.expect(&["watch-fires-once"]);

    let mut zk = Clients::with_watch();
    zk.notify(1, 3, "/a");
    zk.0.expect(&[]);
    zk.notify(1, 3, "/a");
    zk.0.expect(&["watch-fires-once"]);
}

#[test]
fn notifications_have_a_time_limit_for_each_connection() {
    let mut zk = Clients::with_watch();
    zk.0.advance_seconds(10);
    zk.connect(1, false);
    zk.0.advance_seconds(13);
    zk.0.expect(&[]);
    zk.0.advance_seconds(5);
    zk.0.expect(&["watch-fires-once"]);
}

#[test]
fn a_disconnected_client_may_miss_a_znode_that_was_deleted_again() {
    let mut zk = Clients::new();
    zk.call(1, 1, exists("/b"), z(0), NO_NODE);
    zk.0.zk_client_event(1, ClientCnxnEvent::Disconnected(locales::phrase!("test", "gone")));
    zk.commit(2, z(1), create("/b", b""));
    zk.commit(2, z(2), Txn::Delete { path: "/b".into() });
    zk.connect(1, false);
    zk.call(1, 2, exists("/c"), z(2), NO_NODE);
    zk.0.expect(&[]);
    zk.commit(2, z(3), create("/b", b""));
    zk.call(1, 3, exists("/c"), z(3), NO_NODE);
    zk.0.expect(&["watch-fires-once"]);
}

#[test]
fn a_deletion_may_fire_both_watches_of_a_znode() {
    let mut zk = Clients::new();
    zk.commit(2, z(1), create("/a", b""));
    zk.call(1, 1, get("/a"), z(1), data(0, z(1)));
    let children = Operation::GetChildren { path: "/a".into(), watch: true };
    zk.call(1, 2, children, z(1), OperationOutcome::Children(Arc::new([])));
    zk.commit(2, z(2), Txn::Delete { path: "/a".into() });
    zk.notify(1, 2, "/a");
    zk.notify(1, 2, "/a");
    zk.0.expect(&[]);
    zk.notify(1, 2, "/a");
    zk.0.expect(&["watch-fires-once"]);
}

#[test]
fn reads_may_be_stale_but_must_be_consistent() {
    let mut zk = Clients::with_watch();
    zk.call(2, 1, get("/a"), z(1), data(0, z(1)));
    zk.0.expect(&[]);
    // The reply should have version 1, because `/a` was set at zxid 2.
    zk.call(2, 2, get("/a"), z(2), data(0, z(1)));
    zk.0.expect(&["consistent-znode-reads", "watch-fires-once"]);
    zk.call(2, 3, get("/a"), z(1), data(0, z(1)));
    zk.0.expect(&["session-reply-order"]);
}

#[test]
fn writes_are_ordered_as_they_were_requested() {
    let write = |version| Operation::SetData { path: "/a".into(), data: Arc::new([]), version };
    let done = |version| OperationOutcome::Succeeded { path: None, version: Some(version) };
    let mut zk = Clients::with_watch();
    zk.notify(1, 3, "/a");
    // Concurrent operations may complete in any order.
    zk.invoke(1, 2, write(1));
    zk.invoke(2, 1, write(2));
    zk.commit(1, z(3), set("/a", 2));
    zk.commit(2, z(4), set("/a", 3));
    zk.reply(2, 1, z(4), done(3));
    zk.reply(1, 2, z(3), done(2));
    zk.0.expect(&[]);
    zk.call(1, 3, write(1), z(3), done(2));
    zk.0.expect(&["linearizable-writes"]);
}

#[test]
fn a_reply_matches_its_transaction() {
    let path = "/n-".into();
    let data = Arc::new([]);
    let acl = Acl::open_acl_unsafe();
    let operation = Operation::Create { path, data, acl, ephemeral: false, sequential: true };
    let mut zk = Clients::new();
    let cases = [
        ("/n-0000000000", "/n-0000000000", &[][..]),
        ("/n-0000000001", "/n-0000000002", &["linearizable-writes"]),
        // The znode existed before, and its sequence number was used before.
        ("/n-0000000001", "/n-0000000001", &["linearizable-writes", "sequential-znodes-increase"]),
    ];
    for ((created, returned, failures), number) in cases.into_iter().zip(1..) {
        zk.invoke(1, number.into(), operation.clone());
        zk.commit(1, z(number), create(created, b""));
        let path = Some(returned.into());
        let outcome = OperationOutcome::Succeeded { path, version: None };
        zk.reply(1, number.into(), z(number), outcome);
        zk.0.expect(failures);
    }
}
