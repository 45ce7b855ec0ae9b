//! Tests of which writes are rejected, and how outstanding writes affect later ones.

use std::sync::Arc;

use bytes::Bytes;

use super::PrepRequestProcessor;
use crate::config::QuorumPeerConfig;
use crate::data_tree::DataTree;
use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::txn::{Acl, Txn, TxnHeader};
use crate::wire::client::Request;

/// A leader that proposes writes. Each test decides when they are applied.
struct Leader {
    tree: DataTree,
    prep: PrepRequestProcessor,
    config: QuorumPeerConfig,
    proposed: Vec<(TxnHeader, Txn)>,
    zxid: u64,
}

impl Leader {
    fn new() -> Self {
        let config = QuorumPeerConfig::standalone();
        let tree = DataTree::new();
        let prep = PrepRequestProcessor::default();
        Self { tree, prep, config, proposed: Vec::new(), zxid: 0 }
    }

    fn write_in(&mut self, session: i64, write: Request) -> Txn {
        self.zxid += 1;
        let session = SessionId(session);
        let zxid = Zxid(self.zxid);
        let header = TxnHeader { session, cxid: 0, zxid, time_ms: 0 };
        let txn = self.prep.prepare(&self.tree, &header, &write, &[], &self.config);
        self.proposed.push((header, txn.clone()));
        txn
    }

    fn write(&mut self, write: Request) -> Txn {
        self.write_in(1, write)
    }

    fn apply(&mut self) {
        for (header, txn) in self.proposed.drain(..) {
            self.tree.process_txn(&header, &txn);
            self.prep.remove_committed(header.zxid);
        }
        assert_eq!(self.prep.outstanding(), 0);
    }
}

fn create(path: &str, flags: i32) -> Request {
    Request::Create {
        path: path.into(),
        data: Some(Bytes::new()),
        acl: Acl::open_acl_unsafe(),
        flags,
    }
}

fn delete(path: &str) -> Request {
    Request::Delete { path: path.into(), version: -1 }
}

fn set(path: &str, version: i32) -> Request {
    Request::SetData { path: path.into(), data: None, version }
}

fn refused(code: i32) -> Txn {
    Txn::Error { code }
}

fn path_of(txn: &Txn) -> &str {
    match txn {
        Txn::Create { path, .. } => path,
        other => panic!("not a create: {other:?}"),
    }
}

#[test]
fn invalid_writes_are_rejected_with_zookeeper_error_codes() {
    let mut leader = Leader::new();
    leader.write(create("/a", 0));
    leader.write(create("/a/b", 1));
    for applied in [false, true] {
        if applied {
            leader.apply();
        }
        let acl: Arc<[Acl]> = Arc::new([]);
        let no_acl = Request::Create { path: "/x".into(), data: None, acl: acl.clone(), flags: 0 };
        let cases = [
            (create("/a", 0), error_code::NODE_EXISTS),
            (create("/", 0), error_code::NODE_EXISTS),
            (create("/n/o", 0), error_code::NO_NODE),
            (create("/a/b/c", 0), error_code::NO_CHILDREN_FOR_EPHEMERALS),
            (create("a", 0), error_code::BAD_ARGUMENTS),
            (create("/a/", 0), error_code::BAD_ARGUMENTS),
            (create("/a/..", 0), error_code::BAD_ARGUMENTS),
            (create("/x\0", 0), error_code::BAD_ARGUMENTS),
            (create("/x", 4), error_code::BAD_ARGUMENTS),
            (no_acl, error_code::INVALID_ACL),
            (delete("/a"), error_code::NOT_EMPTY),
            (delete("/x"), error_code::NO_NODE),
            (delete("/"), error_code::BAD_ARGUMENTS),
            (delete("/zookeeper/quota"), error_code::BAD_ARGUMENTS),
            (Request::Delete { path: "/a/b".into(), version: 1 }, error_code::BAD_VERSION),
            (set("/a", 1), error_code::BAD_VERSION),
            (set("/x", -1), error_code::NO_NODE),
            (Request::SetAcl { path: "/a".into(), acl, version: -1 }, error_code::INVALID_ACL),
            (
                Request::SetAcl { path: "/a".into(), acl: Acl::open_acl_unsafe(), version: 3 },
                error_code::BAD_VERSION,
            ),
        ];
        for (write, code) in cases {
            assert_eq!(leader.write(write.clone()), refused(code), "{write:?}");
        }
    }
}

#[test]
fn a_write_sees_earlier_outstanding_writes() {
    let mut leader = Leader::new();
    leader.write(create("/a", 0));
    assert!(matches!(leader.write(set("/a", 0)), Txn::SetData { version: 1, .. }));
    assert!(matches!(leader.write(set("/a", 1)), Txn::SetData { version: 2, .. }));
    assert!(matches!(leader.write(delete("/a")), Txn::Delete { .. }));
    assert_eq!(leader.write(set("/a", -1)), refused(error_code::NO_NODE));
    assert!(matches!(leader.write(create("/a", 0)), Txn::Create { parent_cversion: 2, .. }));
    leader.apply();
    assert_eq!(leader.tree.stat("/a").map(|stat| stat.version), Some(0));
}

#[test]
fn sequential_suffixes_grow_when_children_are_deleted() {
    let mut leader = Leader::new();
    leader.write(create("/q", 0));
    let first = leader.write(create("/q/n-", 2));
    assert_eq!(path_of(&first), "/q/n-0000000000");
    leader.write(delete("/q/n-0000000000"));
    leader.apply();
    assert_eq!(path_of(&leader.write(create("/q/n-", 3))), "/q/n-0000000001");
    // A name may consist of the suffix alone.
    let mut leader = Leader::new();
    leader.write(create("/q", 0));
    assert_eq!(path_of(&leader.write(create("/q/", 2))), "/q/0000000000");
}

#[test]
fn a_failed_multi_changes_nothing() {
    let parts = vec![create("/a/n-", 2), set("/a", -1), set("/x", -1), create("/b", 0)];
    let mut leader = Leader::new();
    leader.write(create("/a", 0));
    let codes =
        [error_code::OK, error_code::OK, error_code::NO_NODE, error_code::RUNTIME_INCONSISTENCY];
    let expected = Txn::Multi(codes.into_iter().map(refused).collect());
    assert_eq!(leader.write(Request::Multi(parts)), expected);
    // Neither the version nor the number of the parent's children has changed.
    assert!(matches!(leader.write(set("/a", 0)), Txn::SetData { version: 1, .. }));
    assert_eq!(path_of(&leader.write(create("/a/n-", 2))), "/a/n-0000000000");
}

#[test]
fn multi_operations_see_earlier_operations() {
    let mut leader = Leader::new();
    let check = Request::Check { path: "/a".into(), version: 1 };
    let parts = vec![create("/a", 0), set("/a", 0), check, create("/a/b", 0), delete("/a/b")];
    let Txn::Multi(txns) = leader.write(Request::Multi(parts)) else {
        panic!("the transaction is a multi")
    };
    assert!(!txns.iter().any(|txn| matches!(txn, Txn::Error { .. })), "{txns:?}");
    let nested = Request::Multi(vec![Request::Multi(vec![])]);
    assert_eq!(leader.write(nested), Txn::Multi(vec![refused(error_code::UNIMPLEMENTED)]));
    leader.apply();
    assert_eq!(leader.tree.children("/a").map(Iterator::count), Some(0));
}

#[test]
fn a_closing_session_deletes_ephemeral_znodes_that_are_not_applied_yet() {
    let mut leader = Leader::new();
    leader.write(create("/p", 0));
    leader.write(create("/p/old", 1));
    leader.write(create("/p/freed", 1));
    leader.apply();
    leader.write(create("/p/new", 1));
    leader.write(delete("/p/freed"));
    leader.write_in(2, create("/p/freed", 1));
    assert_eq!(leader.write(Request::CloseSession), Txn::CloseSession);
    // Before any of this is applied, the names are free, other sessions keep their znodes, and the
    // parent can be deleted.
    assert!(matches!(leader.write_in(2, create("/p/old", 0)), Txn::Create { .. }));
    assert!(matches!(leader.write_in(2, create("/p/new", 0)), Txn::Create { .. }));
    assert_eq!(leader.write_in(2, create("/p/freed", 0)), refused(error_code::NODE_EXISTS));
    for path in ["/p/old", "/p/new", "/p/freed", "/p"] {
        assert!(matches!(leader.write_in(2, delete(path)), Txn::Delete { .. }), "{path}");
    }
    leader.apply();
    assert_eq!(leader.tree.node_count(), 3);
}

#[test]
fn writes_require_a_world_anyone_permission() {
    let mut leader = Leader::new();
    let only_read = Acl { perms: 1, scheme: "world".into(), id: "anyone".into() };
    let someone = Acl { perms: 31, scheme: "digest".into(), id: "bob:hash".into() };
    let acl: Arc<[Acl]> = Arc::new([only_read.clone(), someone.clone(), only_read.clone()]);
    let made = leader.write(Request::Create { path: "/r".into(), data: None, acl, flags: 0 });
    assert!(matches!(made, Txn::Create { acl, .. } if *acl == [only_read, someone]));
    assert_eq!(leader.write(set("/r", -1)), refused(error_code::NO_AUTH));
    assert_eq!(leader.write(create("/r/c", 0)), refused(error_code::NO_AUTH));
    let check = Request::Check { path: "/r".into(), version: 0 };
    assert!(matches!(leader.write(check), Txn::Check { .. }));
}
