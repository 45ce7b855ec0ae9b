//! Tests of the stats and results that clients see, and the events that watches receive.

use std::sync::Arc;

use bytes::Bytes;
use machine::Conn;

use super::{DataTree, EventType, ProcessTxnResult, Stat, TxnEffect, WatchKind, WatchedEvent};
use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::txn::{Acl, Txn, TxnHeader};

const SESSION: SessionId = SessionId(77);

fn apply(tree: &mut DataTree, zxid: u64, txn: Txn) -> ProcessTxnResult {
    let header =
        TxnHeader { session: SESSION, cxid: 1, zxid: Zxid(zxid), time_ms: 1_000 + zxid as i64 };
    tree.process_txn(&header, &txn)
}

fn create(path: &str, parent_cversion: i32) -> Txn {
    create_with(path, false, parent_cversion)
}

fn create_with(path: &str, ephemeral: bool, parent_cversion: i32) -> Txn {
    let data = Some(Bytes::from_static(b"x"));
    let acl = Acl::open_acl_unsafe();
    Txn::Create { path: path.into(), data, acl, ephemeral: ephemeral.into(), parent_cversion }
}

fn delete(path: &str) -> Txn {
    Txn::Delete { path: path.into() }
}

fn event(kind: EventType, path: &str) -> WatchedEvent {
    WatchedEvent { event_type: kind, path: path.into() }
}

#[test]
fn a_fresh_server_has_three_built_in_znodes() {
    let tree = DataTree::new();
    let paths: Vec<_> = tree.iter().map(|(path, _)| &**path).collect();
    assert_eq!(paths, ["/", "/zookeeper", "/zookeeper/quota"]);
    // The child of `/zookeeper` was not created by a transaction, so the calculated `cversion` is
    // −1.
    let expected = Stat { cversion: -1, num_children: 1, ..Stat::default() };
    assert_eq!(tree.stat("/zookeeper"), Some(expected));
    assert_eq!(tree.stat("/"), Some(expected));
    assert_eq!(tree.stat("/zookeeper/quota"), Some(Stat::default()));
    assert_eq!(tree.get("/zookeeper/quota").and_then(|node| node.data()), Some(&Bytes::new()));
}

#[test]
fn stats_track_znode_changes() {
    let mut tree = DataTree::new();
    apply(&mut tree, 1, create("/a", 1));
    apply(&mut tree, 2, create("/a/b", 1));
    apply(&mut tree, 3, create_with("/a/c", true, 2));
    apply(&mut tree, 4, delete("/a/b"));
    let data = Some(Bytes::from_static(b"new"));
    apply(&mut tree, 5, Txn::SetData { path: "/a".into(), data, version: 1 });
    apply(&mut tree, 6, Txn::SetAcl { path: "/a".into(), acl: Acl::open_acl_unsafe(), version: 1 });
    let a = Stat {
        czxid: Zxid(1),
        mzxid: Zxid(5),
        ctime: 1_001,
        mtime: 1_005,
        version: 1,
        cversion: 3,
        aversion: 1,
        ephemeral_owner: SessionId::NONE,
        data_length: 3,
        num_children: 1,
        pzxid: Zxid(4),
    };
    assert_eq!(tree.stat("/a"), Some(a));
    let c = tree.stat("/a/c").expect("the znode exists");
    assert_eq!((c.ephemeral_owner, c.pzxid, c.cversion), (SESSION, Zxid(3), 0));
    assert_eq!(tree.stat("/").map(|root| (root.cversion, root.pzxid)), Some((0, Zxid(1))));
    assert_eq!(tree.last_zxid(), Zxid(6));
}

#[test]
fn null_and_empty_data_are_distinct() {
    let mut tree = DataTree::new();
    let acl = Acl::open_acl_unsafe();
    let null = |path: &str, parent_cversion| Txn::Create {
        path: path.into(),
        data: None,
        acl: acl.clone(),
        ephemeral: false.into(),
        parent_cversion,
    };
    apply(&mut tree, 1, null("/n", 1));
    assert_eq!(tree.get("/n").map(|node| node.data()), Some(None));
    let mut other = tree.clone();
    let set = |data| Txn::SetData { path: "/n".into(), data, version: 1 };
    apply(&mut tree, 2, set(Some(Bytes::new())));
    assert_eq!(tree.get("/n").map(|node| node.data()), Some(Some(&Bytes::new())));
    apply(&mut other, 2, set(None));
    assert_ne!(tree.digest(), other.digest());
}

#[test]
fn closing_a_session_deletes_its_ephemeral_znodes() {
    let mut tree = DataTree::new();
    apply(&mut tree, 1, Txn::CreateSession { timeout_ms: 6_000 });
    assert_eq!(tree.sessions().get(&SESSION), Some(&6_000));
    for (zxid, path) in [(2, "/e2"), (3, "/e1")] {
        apply(&mut tree, zxid, create_with(path, true, zxid as i32 - 1));
    }
    let owned: Vec<_> = tree.ephemerals_of(SESSION).map(|path| &**path).collect();
    assert_eq!(owned, ["/e1", "/e2"]);
    let header = TxnHeader { session: SESSION, cxid: 0, zxid: Zxid(4), time_ms: 0 };
    let result = tree.process_txn(&header, &Txn::CloseSession);
    assert_eq!((result.ephemerals_removed, tree.node_count()), (2, 3));
    assert!(tree.sessions().is_empty());
}

#[test]
fn a_multi_returns_a_result_for_each_operation() {
    let mut tree = DataTree::new();
    let fine = Txn::Multi(vec![create("/a", 1), Txn::Check { path: "/a".into(), version: 0 }]);
    let outcome = apply(&mut tree, 1, fine).outcome;
    let stat = tree.stat("/a").expect("the znode was created");
    let created = TxnEffect::Created { path: "/a".into(), stat };
    assert_eq!(outcome, Ok(TxnEffect::Multi(vec![Ok(created), Ok(TxnEffect::Done)])));
    let failed = Txn::Multi(vec![Txn::Error { code: 0 }, Txn::Error { code: error_code::NO_NODE }]);
    let outcome = apply(&mut tree, 2, failed).outcome;
    assert_eq!(outcome, Ok(TxnEffect::Multi(vec![Err(0), Err(error_code::NO_NODE)])));
}

#[test]
fn a_watch_fires_once_and_a_deletion_is_reported_once() {
    let mut tree = DataTree::new();
    apply(&mut tree, 1, create("/a", 1));
    for conn in [Conn(1), Conn(2)] {
        tree.watches.add_watch(WatchKind::Data, &"/a".into(), conn);
    }
    tree.watches.add_watch(WatchKind::Children, &"/a".into(), Conn(1));
    tree.watches.add_watch(WatchKind::Children, &"/".into(), Conn(3));
    tree.watches.remove_watcher(Conn(2));
    let deleted = apply(&mut tree, 2, delete("/a"));
    let children_changed = event(EventType::NodeChildrenChanged, "/");
    let expected = [(Conn(1), event(EventType::NodeDeleted, "/a")), (Conn(3), children_changed)];
    assert_eq!(deleted.fired, expected);
    assert_eq!(apply(&mut tree, 3, create("/a", 3)).fired, []);
}

#[test]
fn a_reconnected_client_receives_missed_watch_events() {
    let mut tree = DataTree::new();
    for (zxid, path) in [(1, "/same"), (2, "/changed"), (3, "/parent")] {
        apply(&mut tree, zxid, create(path, zxid as i32));
    }
    let data = Some(Bytes::new());
    apply(&mut tree, 4, Txn::SetData { path: "/changed".into(), data, version: 1 });
    apply(&mut tree, 5, create("/parent/child", 1));
    let paths = |paths: &[&str]| paths.iter().map(|path| Arc::from(*path)).collect::<Vec<_>>();
    let data = paths(&["/same", "/changed", "/gone"]);
    let exist = paths(&["/same", "/never"]);
    let child = paths(&["/parent", "/same", "/gone"]);
    let expected = [
        event(EventType::NodeDataChanged, "/changed"),
        event(EventType::NodeDeleted, "/gone"),
        event(EventType::NodeCreated, "/same"),
        event(EventType::NodeChildrenChanged, "/parent"),
        event(EventType::NodeDeleted, "/gone"),
    ];
    assert_eq!(tree.set_watches(Conn(9), Zxid(3), [&data, &exist, &child]), expected);
    // The other watches are re-registered.
    let created = apply(&mut tree, 6, create("/never", 4));
    assert_eq!(created.fired, [(Conn(9), event(EventType::NodeCreated, "/never"))]);
    let deleted = apply(&mut tree, 7, delete("/same"));
    assert_eq!(deleted.fired, [(Conn(9), event(EventType::NodeDeleted, "/same"))]);
}

#[test]
fn preorder_traversal_resumes_after_a_deleted_znode() {
    let mut tree = DataTree::new();
    // In lexicographic order, "/a-" would come between "/a" and "/a/b".
    for (zxid, path) in [(1, "/a"), (2, "/a-"), (3, "/a/b"), (4, "/a/c")] {
        apply(&mut tree, zxid, create(path, zxid as i32));
    }
    let mut walk = vec![Arc::<str>::from("/")];
    while let Some(next) =
        tree.next_in_preorder(walk.last().expect("the traversal starts at the root"))
    {
        walk.push(next);
    }
    let walk: Vec<_> = walk.iter().map(|path| &**path).collect();
    assert_eq!(walk, ["/", "/a", "/a/b", "/a/c", "/a-", "/zookeeper", "/zookeeper/quota"]);
    for path in ["/a/b", "/a/c", "/a"] {
        apply(&mut tree, 5, delete(path));
    }
    assert_eq!(tree.next_in_preorder("/a/b").as_deref(), Some("/a-"));
}
