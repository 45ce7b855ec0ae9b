//! The replies to ZooKeeper clients are correct, in order, and never revoked.
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use history::ObservedZkServer;
use history::committed_state::{CommittedState, ZnodeVersion};
use locales::{Message, message};
use machine::{Duration, SortedMap, SortedSet};
use world::NodeId;
use zookeeper::error_code;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome, QuorumPeerEvent};
use zookeeper::id::{SessionId, Zxid};
use zookeeper::server::acl::perms;
use zookeeper::txn::{Txn, TxnHeader, TxnLogEntry};

use super::session_expiry::shows_closed_ephemeral;
use super::txn_error;
use crate::check::{Check, CheckContext, ClientEvent, ClientReply, ServerEvent, declare_check};
use crate::detection::Detection;

declare_check! {
    /// Writes are linearizable. An acknowledged write is part of the committed history with the
    /// requested content and the returned result. It comes after everything that was acknowledged
    /// before it was requested.
    ///
    /// A client may tell others about a successful write, and they must be able to read it. To
    /// break it: let a leader reply as soon as the write is on its own disk, disconnect it, and
    /// read from the other servers.
    ///
    /// A quorum must have the transaction when the client receives the reply, and the leader must
    /// still have it at the end of the run. In between, `committed-write-lost` applies.
    LinearizableWrites {
        name: "linearizable-writes",
        rule: "Acknowledged ZooKeeper writes are linearizable.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct LinearizableWrites {
    /// The zxid of the last acknowledged write, by ensemble.
    last_completed: Vec<Zxid>,
    /// That value at the time when each pending write was requested.
    min_zxids: SortedMap<(NodeId, u64), Vec<Zxid>>,
    /// By ensemble and zxid: the digest, the client and its operation.
    acknowledged: SortedMap<(usize, Zxid), (u64, NodeId, u64)>,
}

impl Check for LinearizableWrites {
    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut CheckContext<'_>) {
        if let ClientCnxnEvent::Invoked { op_id, operation, .. } = event.kind
            && operation.is_write()
        {
            self.last_completed.resize(cx.state.ensembles.len(), Zxid::ZERO);
            self.min_zxids.insert((event.node, *op_id), self.last_completed.clone());
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        let ClientReply { committed, ensemble, zxid, .. } = *reply;
        let Some(min_zxids) = self.min_zxids.remove(&(reply.node, reply.op)) else { return };
        cx.mark_evaluated();
        let last = &mut self.last_completed[ensemble];
        *last = (*last).max(zxid);
        let min = min_zxids[ensemble];
        let state = cx.state;
        let mut fail = |what: Message| {
            cx.fail(message!("reply-violation", "{@what} ({reply})", reply = reply.describe()))
        };
        if zxid <= min {
            fail(message!(
                "reply-reordered",
                "requested after the reply at {min}, but ordered before it"
            ));
        }
        let Some(record) = committed.record(zxid) else {
            return fail(message!("reply-before-commit", "acknowledged before it was committed"));
        };
        match reply.outcome {
            OperationOutcome::Succeeded { .. } => {
                if let Some(why) = wrong_success(reply, record) {
                    fail(why);
                }
                let voters = state.voters(ensemble);
                let members = state.members(ensemble).map(|(_, server)| server);
                let has_it = |one: &&ObservedZkServer| {
                    let entry = one.entry(zxid);
                    voters.contains(one.sid)
                        && entry.is_some_and(|entry| entry.digest == record.digest)
                };
                let holders: Vec<_> = members.filter(has_it).map(|one| one.sid).collect();
                if !voters.is_quorum(holders.iter().copied()) {
                    let count = holders.len();
                    let all = voters.len();
                    fail(message!(
                        "reply-before-quorum",
                        "acknowledged when only {count} of {all} servers had it"
                    ));
                }
                let operation = (record.digest, reply.node, reply.op);
                self.acknowledged.insert((ensemble, zxid), operation);
            }
            OperationOutcome::ServerError(code) => {
                if txn_error(&record.txn) != Some(*code) {
                    fail(message!("rejected-but-committed", "rejected, but committed"));
                } else if is_wrong_error(reply.operation, *code, committed, zxid) {
                    fail(message!("rejected-without-reason", "rejected without a reason"));
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        for ensemble in 0..cx.state.ensembles.len() {
            let Some(leader) = cx.state.leader(ensemble, cx.world) else { continue };
            let leader = &cx.state.servers[&leader];
            let all = (ensemble, Zxid::ZERO)..(ensemble + 1, Zxid::ZERO);
            let lost = self.acknowledged.range(all).find(|((_, zxid), (digest, ..))| {
                leader.entry(*zxid).is_none_or(|entry| entry.digest != *digest)
            });
            if let Some(((_, zxid), (_, client, op))) = lost {
                let client = cx.state.clients.get(client).map_or("?", |client| &client.name);
                let name = &leader.name;
                cx.fail(message!(
                    "acknowledged-write-lost",
                    "{name} leads without {zxid}, the acknowledged request #{op} of {client}"
                ));
            }
        }
    }
}

/// The difference between an acknowledged write and its transaction, given the state before it.
fn wrong_success(reply: &ClientReply<'_>, record: &TxnLogEntry) -> Option<Message> {
    let OperationOutcome::Succeeded { path, version } = reply.outcome else { return None };
    if record.header.session != reply.session {
        return Some(message!(
            "reply-of-other-session",
            "the transaction belongs to session {session}",
            session = record.header.session
        ));
    }
    if !matches_operation(&record.txn, reply.operation) {
        return Some(message!(
            "reply-of-other-operation",
            "the transaction has a different operation"
        ));
    }
    let before = |path: &str| reply.committed.znode_at(path, zxid_before(reply.zxid));
    match (&record.txn, reply.operation) {
        (Txn::Create { path: created, .. }, _) => {
            if path.as_ref() != Some(created) {
                Some(message!("reply-wrong-path", "the created znode is {created}"))
            } else if before(created).is_some() {
                Some(message!("created-twice", "{created} already existed"))
            } else {
                let orphan = before(parent_path(created)).is_none();
                orphan.then(|| message!("created-without-parent", "{created} had no parent"))
            }
        }
        (Txn::SetData { path, version: now, .. }, _) => {
            let was = before(path).map(|znode| znode.version);
            if *version != Some(*now) {
                return Some(message!("reply-wrong-version", "the version is {now}"));
            }
            let next = was.map(|was| was.wrapping_add(1));
            let was = || {
                was.map_or(message!("no-znode", "no znode"), |was| {
                    message!("znode-version", "version {was}")
                })
            };
            (next != Some(*now)).then(|| {
                message!("version-skipped", "version {now} does not follow {@was}", was = was())
            })
        }
        (Txn::Delete { path }, Operation::Delete { version, .. }) => {
            let was = before(path).map(|znode| znode.version);
            let fits = was.is_some_and(|was| *version == -1 || was == *version);
            (!fits).then(|| {
                message!("version-check-ignored", "the version was {was}", was = format!("{was:?}"))
            })
        }
        _ => None,
    }
}

/// Whether an error contradicts the state to which the write was applied.
fn is_wrong_error(asked: &Operation, code: i32, committed: &CommittedState, zxid: Zxid) -> bool {
    let znode = |path: &str| committed.znode_at(path, zxid_before(zxid));
    match (asked, code) {
        (Operation::Create { path, sequential: false, .. }, error_code::NODE_EXISTS) => {
            znode(path).is_none()
        }
        (Operation::Create { path, .. }, error_code::NO_NODE) => znode(parent_path(path)).is_some(),
        (Operation::Delete { path, .. } | Operation::SetData { path, .. }, error_code::NO_NODE) => {
            znode(path).is_some()
        }
        (
            Operation::Delete { path, version } | Operation::SetData { path, version, .. },
            error_code::BAD_VERSION,
        ) => znode(path).is_none_or(|znode| znode.version == *version || *version == -1),
        _ => false,
    }
}

/// Whether a transaction matches the requested operation.
fn matches_operation(txn: &Txn, asked: &Operation) -> bool {
    match (asked, txn) {
        (
            Operation::Create { path, data, ephemeral, sequential, .. },
            Txn::Create { path: created, data: written, ephemeral: kind, .. },
        ) => {
            let is_sequence = |text: &str| text.len() >= 10 && text.parse::<i32>().is_ok();
            let named = if *sequential {
                created.strip_prefix(&**path).is_some_and(is_sequence)
            } else {
                created == path
            };
            named && same_data(data, written) && *ephemeral == kind.is_ephemeral()
        }
        (Operation::Delete { path, .. }, Txn::Delete { path: deleted }) => path == deleted,
        (
            Operation::SetData { path, data, version },
            Txn::SetData { path: set, data: written, version: now },
        ) => {
            let follows = *version == -1 || *now == version.wrapping_add(1);
            path == set && same_data(data, written) && follows
        }
        (Operation::Check { path, version }, Txn::Check { path: checked, version: found }) => {
            path == checked && (*version == -1 || version == found)
        }
        (Operation::Multi(parts), Txn::Multi(txns)) => {
            let mut pairs = parts.iter().zip(txns);
            parts.len() == txns.len() && pairs.all(|(part, txn)| matches_operation(txn, part))
        }
        _ => false,
    }
}

fn zxid_before(zxid: Zxid) -> Zxid {
    Zxid(zxid.0.saturating_sub(1))
}

/// The events of clients do not distinguish null from empty data.
fn same_data(seen: &[u8], data: &Option<Bytes>) -> bool {
    seen == data.as_deref().unwrap_or_default()
}

fn parent_path(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => "/",
        Some((parent, _)) => parent,
    }
}

declare_check! {
    /// Within a session, replies arrive in the order of the requests and their zxids never
    /// decrease, not even after a reconnect.
    ///
    /// A client that moves to another server must not go back in time. To break it: let a server
    /// that lags behind accept a client that has already seen more.
    SessionOrder {
        name: "session-reply-order",
        rule: "Replies within a session are in order, and their zxids never decrease.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct SessionOrder {
    last: SortedMap<NodeId, (SessionId, u64, Zxid)>,
}

impl Check for SessionOrder {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        let now = (reply.session, reply.op, reply.zxid);
        let Some((session, op, zxid)) = self.last.insert(reply.node, now) else { return };
        cx.mark_evaluated_if(session == reply.session);
        if session == reply.session && reply.op <= op {
            cx.fail(message!(
                "replies-out-of-order",
                "completed after #{op} ({reply})",
                reply = reply.describe()
            ));
        }
        if session == reply.session && reply.zxid < zxid {
            cx.fail(message!(
                "session-went-back",
                "this session has already seen {zxid} ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

declare_check! {
    /// A read shows exactly the state at its zxid, which is not older than the session's last
    /// acknowledged write.
    ///
    /// A read may be stale but must be consistent. To break it: reply from a data tree that does
    /// not include all transactions up to the zxid in the reply.
    ConsistentReads {
        name: "consistent-znode-reads",
        rule: "A read shows the state at its zxid, including the session's own writes.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct ConsistentReads {
    last_writes: SortedMap<NodeId, (SessionId, Zxid)>,
}

impl Check for ConsistentReads {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        if reply.operation.is_write() {
            if matches!(reply.outcome, OperationOutcome::Succeeded { .. }) {
                self.last_writes.insert(reply.node, (reply.session, reply.zxid));
            }
            return;
        }
        if let Some((session, written)) = self.last_writes.get(&reply.node)
            && *session == reply.session
            && reply.zxid < *written
        {
            cx.fail(message!(
                "own-write-not-read",
                "older than the session's own write {written} ({reply})",
                reply = reply.describe()
            ));
        }
        cx.mark_evaluated();
        let is_transaction = reply.zxid.counter() != 0;
        if is_transaction && reply.committed.digest(reply.zxid).is_none() {
            cx.fail(message!(
                "uncommitted-read",
                "shows a transaction that was never committed ({reply})",
                reply = reply.describe()
            ));
        } else if !shows_closed_ephemeral(reply)
            && let Some(what) = wrong_read(reply)
        {
            cx.fail(message!("reply-violation", "{@what} ({reply})", reply = reply.describe()));
        }
    }
}

/// The expected reply, if the actual one is wrong.
fn wrong_read(reply: &ClientReply<'_>) -> Option<Message> {
    let (Operation::GetData { path, .. }
    | Operation::Exists { path, .. }
    | Operation::GetChildren { path, .. }) = reply.operation
    else {
        return None;
    };
    let znode = reply.committed.znode_at(path, reply.zxid);
    let is_right = |fits: &dyn Fn(&ZnodeVersion) -> bool| znode.is_some_and(fits);
    let right = match reply.outcome {
        OperationOutcome::ServerError(error_code::NO_NODE) => znode.is_none(),
        OperationOutcome::Data { data, version, mzxid } => is_right(&|znode| {
            same_data(data, &znode.data) && (*version, *mzxid) == (znode.version, znode.mzxid)
        }),
        OperationOutcome::Exists { version, mzxid, ephemeral_owner } => is_right(&|znode| {
            (*version, *mzxid, *ephemeral_owner)
                == (znode.version, znode.mzxid, znode.ephemeral_owner)
        }),
        OperationOutcome::Children(names) if znode.is_some() => {
            let mut names = names.to_vec();
            names.sort();
            let children = reply.committed.children_at(path, reply.zxid);
            let differs = names != children;
            return differs.then(|| {
                message!(
                    "actual-children",
                    "the children were {children}",
                    children = children.join(" ")
                )
            });
        }
        OperationOutcome::Children(_) => false,
        _ => true,
    };
    (!right).then(|| match znode {
        None => message!("actual-no-znode", "the znode did not exist"),
        Some(znode) => message!(
            "actual-version",
            "the znode had version {version} since {zxid}",
            version = znode.version,
            zxid = znode.mzxid
        ),
    })
}

declare_check! {
    /// This is the only way to read the latest state. To break it: answer a sync without asking the
    /// leader.
    ///
    /// A leader that was replaced and does not know it yet may still answer, because a sync needs
    /// no quorum (ZOOKEEPER-1675).
    Syncs {
        name: "sync-sees-committed",
        rule: "After a sync, a client sees everything that was committed before it.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct Syncs {
    /// The last committed transaction of each ensemble when each pending sync was requested.
    committed: SortedMap<(NodeId, u64), Vec<Zxid>>,
}

impl Check for Syncs {
    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut CheckContext<'_>) {
        if let ClientCnxnEvent::Invoked { op_id, operation, .. } = event.kind
            && matches!(**operation, Operation::Sync { .. })
        {
            let last = cx.state.ensembles.iter().map(CommittedState::last_zxid).collect();
            self.committed.insert((event.node, *op_id), last);
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        let Some(committed) = self.committed.remove(&(reply.node, reply.op)) else { return };
        let committed = committed[reply.ensemble];
        let succeeded = matches!(reply.outcome, OperationOutcome::Succeeded { .. });
        cx.mark_evaluated_if(succeeded);
        if succeeded && reply.zxid < committed && reply.zxid.epoch() == committed.epoch() {
            cx.fail(message!(
                "stale-after-sync",
                "{committed} was committed before ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

declare_check! {
    /// The suffixes of sequential znodes below one parent increase in the order of their zxids.
    ///
    /// Queues and fair locks rely on this. To break it: derive the suffix from the number of
    /// children, and delete one.
    SequentialZnodes {
        name: "sequential-znodes-increase",
        rule: "The numbers of sequential znodes only increase.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct SequentialZnodes {
    /// Suffixes by zxid, for each parent and ensemble.
    suffixes: SortedMap<(usize, Arc<str>), SortedMap<Zxid, i64>>,
}

impl Check for SequentialZnodes {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        let (
            Operation::Create { path, sequential: true, .. },
            OperationOutcome::Succeeded { path: Some(created), .. },
        ) = (reply.operation, reply.outcome)
        else {
            return;
        };
        let suffix = created.strip_prefix(&**path).and_then(|suffix| suffix.parse::<i64>().ok());
        let Some(suffix) = suffix else {
            return cx.fail(message!(
                "sequence-missing",
                "the name has no sequence number ({reply})",
                reply = reply.describe()
            ));
        };
        // Replies may arrive in any order, so each is compared with its neighbours by zxid.
        let parent = (reply.ensemble, parent_path(created).into());
        let given = self.suffixes.entry(parent).or_default();
        let earlier = given.range(..reply.zxid).next_back();
        let later = given.range((Bound::Excluded(reply.zxid), Bound::Unbounded)).next();
        cx.mark_evaluated_if(earlier.is_some());
        let wrong = earlier.filter(|(_, number)| **number >= suffix);
        for (zxid, number) in wrong.into_iter().chain(later.filter(|(_, one)| **one <= suffix)) {
            cx.fail(message!(
                "sequence-reused",
                "sequence number {number} was already used at {zxid} ({reply})",
                reply = reply.describe()
            ));
        }
        given.insert(reply.zxid, suffix);
    }
}

declare_check! {
    /// A multi is applied completely with a single zxid, or not at all.
    ///
    /// To break it: if one operation fails, keep those before it.
    MultiAtomicity {
        name: "multi-is-atomic",
        rule: "A multi is atomic.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct MultiAtomicity;

impl Check for MultiAtomicity {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let QuorumPeerEvent::Applied { record, .. } = event.kind else { return };
        let Txn::Multi(parts) = &record.txn else { return };
        cx.mark_evaluated();
        let done = applied_parts(&record.txn);
        let all = parts.len();
        if txn_error(&record.txn).is_some() && done > 0 {
            let name = &event.server.name;
            let zxid = record.header.zxid;
            let session = record.header.session;
            cx.fail(message!(
                "failed-multi-applied",
                "{name} applies {done} of {all} parts of a failed multi ({zxid} of {session})"
            ));
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        let Operation::Multi(parts) = reply.operation else { return };
        let Some(record) = reply.committed.record(reply.zxid) else { return };
        let failed = matches!(reply.outcome, OperationOutcome::ServerError(_));
        let expected = if failed { 0 } else { parts.len() };
        let committed = applied_parts(&record.txn);
        if committed != expected {
            let reply = reply.describe();
            cx.fail(message!(
                "multi-not-atomic",
                "{committed} of its parts are committed, not {expected} ({reply})"
            ));
        }
    }
}

/// The number of operations in a multi that did not fail.
fn applied_parts(txn: &Txn) -> usize {
    let Txn::Multi(parts) = txn else { return 0 };
    parts.iter().filter(|part| !matches!(part, Txn::Error { .. })).count()
}

declare_check! {
    /// A znode gets the requested access control list. If nobody may write it, its data never
    /// changes.
    ///
    /// To break it: ask for the wrong permission, or let a znode inherit the list of its parent.
    ReadOnlyZnodes {
        name: "znode-permissions",
        rule: "A znode has the requested permissions, and a read-only one never changes.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct ReadOnlyZnodes {
    read_only: SortedSet<(usize, Arc<str>)>,
}

impl Check for ReadOnlyZnodes {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(matches!(reply.operation, Operation::Create { .. }));
        if let Operation::Create { acl: requested, .. } = reply.operation
            && let Some(record) = reply.committed.record(reply.zxid)
            && let Txn::Create { acl, .. } = &record.txn
            && !(acl.iter().all(|it| requested.contains(it))
                && requested.iter().all(|it| acl.contains(it)))
        {
            cx.fail(message!(
                "wrong-acl",
                "created with a different ACL than requested ({reply})",
                reply = reply.describe()
            ));
        }
    }

    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let QuorumPeerEvent::Proposed(record) = event.kind else { return };
        let key = |path: &Arc<str>| (event.server.ensemble, path.clone());
        match &record.txn {
            Txn::Create { path, acl, .. } | Txn::SetAcl { path, acl, .. } => {
                self.read_only.remove(&key(path));
                if acl.iter().all(|entry| entry.perms & perms::WRITE == 0) {
                    self.read_only.insert(key(path));
                }
            }
            Txn::Delete { path } => _ = self.read_only.remove(&key(path)),
            Txn::SetData { path, .. } if self.read_only.contains(&key(path)) => {
                cx.fail(message!(
                    "acl-ignored",
                    "{server} changes {path}, whose ACL allows no writes",
                    server = event.server.name
                ));
            }
            _ => {}
        }
    }
}

declare_check! {
    /// A transaction carries the wall clock of its leader. It becomes the `ctime` or `mtime` of
    /// a znode, in ms since 1970 (Programmer's Guide, "ZooKeeper Stat Structure").
    ///
    /// TTL znodes expire by it, and Kafka purges its change notifications by it. To break it: use
    /// the monotonic clock.
    TransactionTimes {
        name: "znode-times",
        rule: "Znodes carry the time of the leader's wall clock.",
        subscription: Servers,
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct TransactionTimes;

/// How long a request may take from its timestamp to its proposal.
const PROPOSAL_DELAY_MS: u64 = 1_000;

impl Check for TransactionTimes {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(matches!(event.kind, QuorumPeerEvent::Proposed(_)));
        if let QuorumPeerEvent::Proposed(record) = event.kind
            && let Some(now) = cx.world.wall_time(event.node).map(|now| now.as_millis())
            && now.abs_diff(record.header.time_ms) > PROPOSAL_DELAY_MS
        {
            let name = &event.server.name;
            let TxnHeader { zxid, time_ms, .. } = record.header;
            let message = message!(
                "wrong-timestamp",
                "{name} gives {zxid} the time {time_ms}, but its clock shows {now}"
            );
            let error = Duration::from_millis(now.abs_diff(time_ms) - PROPOSAL_DELAY_MS);
            let since = cx.state.now - Duration::from_millis(PROPOSAL_DELAY_MS);
            cx.report(Detection::new(message).off_by(error, [event.node], since));
        }
    }
}
