//! Property tests on random histories. They compare the tree with a simple model, including with
//! outstanding writes in [`PrepRequestProcessor`] and with replays over fuzzy snapshots.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;

use super::snapshot::{self, TreeDeserializer, TreeSerializer};
use super::{DataTree, path};
use crate::config::QuorumPeerConfig;
use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::server::prep_request_processor::PrepRequestProcessor;
use crate::txn::{Acl, Txn, TxnHeader};
use crate::wire::client::Request;

/// A znode in the model.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Plain {
    data: Option<Bytes>,
    version: i32,
    owner: i64,
    creates: i32,
    deletes: i32,
}

/// A reference model of ZooKeeper's specified behaviour, which applies one write at a time.
#[derive(Clone, Debug)]
struct Model(BTreeMap<String, Plain>);

impl Model {
    fn new() -> Self {
        let root = Plain { data: Some(Bytes::new()), version: 0, owner: 0, creates: 0, deletes: 0 };
        Self(BTreeMap::from([("/".to_owned(), root)]))
    }

    fn children<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a String> {
        self.0.keys().filter(move |key| path::split(key).is_some_and(|(parent, _)| parent == path))
    }

    fn expect(&mut self, path: &str, version: i32) -> Result<&mut Plain, i32> {
        let node = self.0.get_mut(path).ok_or(error_code::NO_NODE)?;
        if version != -1 && version != node.version {
            return Err(error_code::BAD_VERSION);
        }
        Ok(node)
    }

    fn remove(&mut self, path: &str) {
        self.0.remove(path);
        let (parent, _) = path::split(path).expect("the root is never removed");
        self.0.get_mut(parent).expect("parents outlive children").deletes += 1;
    }

    /// Returns the created path if the write is a create.
    fn write(&mut self, session: i64, write: &Request) -> Result<Option<String>, i32> {
        match write {
            Request::Create { path, data, flags, .. } => {
                let (parent, _) = path::split(path).ok_or(error_code::NODE_EXISTS)?;
                let parent = self.0.get_mut(parent).ok_or(error_code::NO_NODE)?;
                let owner = parent.owner;
                let creates = parent.creates;
                let path =
                    if *flags >= 2 { format!("{path}{creates:010}") } else { path.to_string() };
                if self.0.contains_key(&path) {
                    return Err(error_code::NODE_EXISTS);
                }
                if owner != 0 {
                    return Err(error_code::NO_CHILDREN_FOR_EPHEMERALS);
                }
                let (parent, _) = path::split(&path).expect("the znode has a parent");
                self.0.get_mut(parent).expect("the znode was just looked up").creates += 1;
                let owner = if flags % 2 == 1 { session } else { 0 };
                let data = data.clone();
                let node = Plain { data, version: 0, owner, creates: 0, deletes: 0 };
                self.0.insert(path.clone(), node);
                return Ok(Some(path));
            }
            Request::Delete { path, version } => {
                if &**path == "/" {
                    return Err(error_code::BAD_ARGUMENTS);
                }
                self.expect(path, *version)?;
                if self.children(path).next().is_some() {
                    return Err(error_code::NOT_EMPTY);
                }
                self.remove(path);
            }
            Request::SetData { path, data, version } => {
                let node = self.expect(path, *version)?;
                node.data = data.clone();
                node.version += 1;
            }
            Request::SetAcl { path, .. } => {
                self.expect(path, -1)?;
            }
            Request::Check { path, version } => {
                self.expect(path, *version)?;
            }
            Request::Multi(parts) => {
                let before = self.0.clone();
                for part in parts {
                    if let Err(code) = self.write(session, part) {
                        self.0 = before;
                        return Err(code);
                    }
                }
            }
            Request::CloseSession => {
                let owned: Vec<_> =
                    self.0.iter().filter(|(_, node)| node.owner == session).collect();
                let owned: Vec<_> = owned.into_iter().map(|(path, _)| path.clone()).collect();
                for path in owned {
                    self.remove(&path);
                }
            }
            _ => {}
        }
        Ok(None)
    }

    /// Checks that the tree has the same znodes with the same versions and zxids.
    fn check(&self, tree: &DataTree) {
        let built_in = |path: &str| path.starts_with("/zookeeper");
        let seen: Vec<_> = tree.iter().map(|(path, _)| &**path).filter(|p| !built_in(p)).collect();
        let expected: Vec<_> = self.0.keys().map(String::as_str).collect();
        assert_eq!(seen, expected);
        for (path, node) in &self.0 {
            let stat = tree.stat(path).expect("the znode was just listed");
            // The child `/zookeeper` was not created by a transaction.
            let extra = i32::from(path == "/");
            let children = self.children(path).count() as i32;
            assert_eq!(stat.num_children, children + extra, "{path}");
            assert_eq!(stat.cversion, node.creates + node.deletes - extra, "{path}");
            assert_eq!((stat.version, stat.ephemeral_owner.0), (node.version, node.owner));
            assert_eq!(tree.get(path).and_then(|node| node.data()), node.data.as_ref(), "{path}");
        }
        for session in 1..4 {
            let owned = self.0.iter().filter(|(_, node)| node.owner == session);
            let owned: Vec<_> = owned.map(|(path, _)| path.as_str()).collect();
            let seen: Vec<_> = tree.ephemerals_of(SessionId(session)).map(|p| &**p).collect();
            assert_eq!(seen, owned);
        }
    }
}

/// The outcome of a proposed transaction, in the model's format.
fn outcome(txn: &Txn) -> Result<Option<String>, i32> {
    match txn {
        Txn::Error { code } => Err(*code),
        Txn::Create { path, .. } => Ok(Some(path.to_string())),
        Txn::Multi(parts) => {
            let codes: Vec<_> = parts.iter().filter_map(|part| outcome(part).err()).collect();
            match codes.iter().find(|code| **code != error_code::OK) {
                Some(code) if codes.len() == parts.len() => Err(*code),
                Some(_) => panic!("partially applied multi: {parts:?}"),
                None => Ok(None),
            }
        }
        _ => Ok(None),
    }
}

/// One step of a history.
#[derive(Clone, Debug)]
enum Step {
    /// A write request from a session.
    Write(i64, Request),
    /// Applies all but the last few proposals.
    Apply { but: usize },
}

fn any_path() -> impl Strategy<Value = String> {
    "(/[abc]){1,3}"
}

fn write() -> impl Strategy<Value = Request> {
    let data = || proptest::option::of(vec(any::<u8>(), 0..3).prop_map(Bytes::from));
    let version = || prop_oneof![3 => Just(-1), 1 => 0..3];
    prop_oneof![
        6 => (any_path(), data(), 0..4).prop_map(|(path, data, flags)| {
            Request::Create { path: path.into(), data, acl: Acl::open_acl_unsafe(), flags }
        }),
        3 => (any_path(), version())
            .prop_map(|(path, version)| Request::Delete { path: path.into(), version }),
        3 => (any_path(), data(), version())
            .prop_map(|(path, data, version)| (Arc::from(path), data, version))
            .prop_map(|(path, data, version)| Request::SetData { path, data, version }),
        1 => (any_path(), version())
            .prop_map(|(path, version)| Request::Check { path: path.into(), version }),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    // Give each znode its own ACL, so that the ACL table grows while a snapshot is being written.
    let set_acl = (any_path(), "[a-z]{2}").prop_map(|(path, id)| {
        let bob = Acl { perms: 1, scheme: "digest".into(), id: format!("{id}:x").into() };
        let acl = Acl::open_acl_unsafe().iter().cloned().chain([bob]).collect();
        Request::SetAcl { path: path.into(), acl, version: -1 }
    });
    let request = prop_oneof![
        12 => write(),
        2 => vec(write(), 0..4).prop_map(Request::Multi),
        1 => set_acl,
        1 => Just(Request::CreateSession { timeout_ms: 5_000 }),
        1 => Just(Request::CloseSession),
    ];
    prop_oneof![
        3 => (1_i64..4, request).prop_map(|(session, request)| Step::Write(session, request)),
        1 => (0_usize..4).prop_map(|but| Step::Apply { but }),
    ]
}

/// Applies the steps to a tree and compares it with the model. Returns the tree and the history.
fn apply(steps: &[Step]) -> (DataTree, Vec<(TxnHeader, Txn)>) {
    let mut tree = DataTree::new();
    let mut prep = PrepRequestProcessor::default();
    let mut model = Model::new();
    let config = QuorumPeerConfig::standalone();
    let mut history: Vec<(TxnHeader, Txn)> = Vec::new();
    let mut applied = 0;
    // The last sequential suffix under each parent, tracked for as long as the parent exists.
    let mut suffixes: BTreeMap<String, String> = BTreeMap::new();
    for step in steps.iter().chain([&Step::Apply { but: 0 }]) {
        match step {
            Step::Write(session, request) => {
                let zxid = Zxid(history.len() as u64 + 1);
                let time_ms = zxid.0 as i64 * 10;
                let header = TxnHeader { session: SessionId(*session), cxid: 0, zxid, time_ms };
                let txn = prep.prepare(&tree, &header, request, &[], &config);
                let result = outcome(&txn);
                assert_eq!(result, model.write(*session, request), "{request:?} at {zxid}");
                suffixes.retain(|parent, _| model.0.contains_key(parent));
                if let (Request::Create { flags: 2.., .. }, Ok(Some(path))) = (request, &result) {
                    let parent = path::split(path);
                    let suffix = &path[path.len() - 10..];
                    let (parent, _) = parent.expect("the znode was created");
                    let before = suffixes.insert(parent.into(), suffix.into());
                    assert!(before.is_none_or(|before| *before < *suffix), "{path}");
                }
                history.push((header, txn));
            }
            Step::Apply { but } => {
                let end = history.len().saturating_sub(*but).max(applied);
                for (header, txn) in &history[applied..end] {
                    tree.process_txn(header, txn);
                    prep.remove_committed(header.zxid);
                }
                applied = end;
            }
        }
    }
    assert_eq!(prep.outstanding(), 0);
    model.check(&tree);
    (tree, history)
}

proptest! {
    #[test]
    fn the_tree_agrees_with_the_model(steps in vec(step(), 0..60)) {
        let (tree, history) = apply(&steps);
        // Replaying the history, or reading a snapshot, must give the same tree.
        let mut again = DataTree::new();
        for (header, txn) in &history {
            again.process_txn(header, txn);
        }
        prop_assert_eq!(&again, &tree);
        let mut loading = TreeDeserializer::new();
        prop_assert_eq!(loading.push(&snapshot::encode(&tree)), Ok(true));
        prop_assert_eq!(loading.finish(tree.last_zxid()), Ok(tree));
    }

    #[test]
    fn replaying_a_suffix_changes_nothing(
        steps in vec(step(), 0..60),
        from in any::<prop::sample::Index>(),
    ) {
        let (tree, history) = apply(&steps);
        let mut again = tree.clone();
        for (header, txn) in &history[from.index(history.len() + 1)..] {
            again.process_txn(header, txn);
        }
        prop_assert_eq!(again, tree);
    }

    #[test]
    fn replaying_the_log_over_a_fuzzy_snapshot_restores_the_tree(
        steps in vec(step(), 0..80),
        begin in any::<prop::sample::Index>(),
        slices in vec(0_usize..3, 1..20),
        target in 1_usize..300,
    ) {
        let (tree, history) = apply(&steps);
        let begin = begin.index(history.len() + 1);
        let mut live = DataTree::new();
        for (header, txn) in &history[..begin] {
            live.process_txn(header, txn);
        }
        let mut writing = TreeSerializer::begin(&live);
        let mut loading = TreeDeserializer::new();
        let mut late = history[begin..].iter();
        let mut pauses = slices.iter().cycle();
        while let Some(slice) = writing.next_chunk(&live, target) {
            loading.push(&slice).expect("valid");
            for (header, txn) in late.by_ref().take(*pauses.next().expect("endless")) {
                live.process_txn(header, txn);
            }
        }
        prop_assert!(loading.remaining().is_empty());
        let mut loaded = loading.finish(writing.zxid()).expect("valid");
        for (header, txn) in &history[begin..] {
            loaded.process_txn(header, txn);
        }
        prop_assert_eq!(loaded, tree);
    }
}
