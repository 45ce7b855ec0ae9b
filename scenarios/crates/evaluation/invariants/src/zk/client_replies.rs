//! The replies to ZooKeeper clients are correct, in order, and never revoked.
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use history::committed_state::CommittedState;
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
use crate::detection::Detection;
use crate::invariant::{
    ClientEvent, ClientReply, Invariant, InvariantContext, ServerEvent, declare_invariant,
};

/// The expected version that makes a request unconditional.
const ANY_VERSION: i32 = -1;
/// The suffix of a sequential znode is padded to this many digits.
const SEQUENCE_DIGITS: usize = 10;

declare_invariant! {
    /// An acknowledged write is part of the committed history, with the requested content and the
    /// returned result. It is ordered after every write that was acknowledged before it was
    /// requested.
    ///
    /// A client may notify other clients of a successful write, and they must be able to read it.
    /// Example bug: the leader replies as soon as the write is on its own disk, so the other
    /// servers lack the write if the leader is then disconnected.
    ///
    /// A quorum must have the transaction when the client receives the reply, and the leader must
    /// still have it at the end of the run. `committed-write-lost` covers the time in between.
    LinearizableWrites {
        id: LinearizableWrites,
        rule: "Acknowledged ZooKeeper writes are linearizable.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct LinearizableWrites {
    /// The zxid of the last acknowledged write, by ensemble.
    last_completed: Vec<Zxid>,
    /// The value of `last_completed` when each pending write was requested.
    min_zxids: SortedMap<(NodeId, u64), Vec<Zxid>>,
    /// The acknowledged writes, keyed by ensemble and zxid.
    acknowledged: SortedMap<(usize, Zxid), AcknowledgedWrite>,
}

struct AcknowledgedWrite {
    digest: u64,
    client: NodeId,
    op: u64,
}

impl Invariant for LinearizableWrites {
    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut InvariantContext<'_>) {
        if let ClientCnxnEvent::Invoked { op_id, operation, .. } = event.kind
            && operation.is_write()
        {
            self.last_completed.resize(cx.state.ensembles.len(), Zxid::ZERO);
            self.min_zxids.insert((event.node, *op_id), self.last_completed.clone());
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        let ClientReply { committed, ensemble, zxid, .. } = *reply;
        let Some(min_zxids) = self.min_zxids.remove(&(reply.node, reply.op)) else { return };
        cx.mark_evaluated();

        let last = &mut self.last_completed[ensemble];
        *last = (*last).max(zxid);
        let min = min_zxids[ensemble];

        let state = cx.state;
        let mut fail = |what: Message| {
            cx.fail(message!(
                "reply-violation",
                "incorrect reply: {@what} ({reply})",
                reply = reply.describe()
            ))
        };
        if zxid <= min {
            fail(message!(
                "reply-reordered",
                "requested after the reply at {min}, but ordered before it"
            ));
        }

        let Some(record) = committed.record(zxid) else {
            return fail(message!(
                "reply-before-commit",
                "the write was acknowledged before it was committed"
            ));
        };
        match reply.outcome {
            OperationOutcome::Succeeded { .. } => {
                if let Some(why) = wrong_success(reply, record) {
                    fail(why);
                }

                let members = state.members(ensemble).map(|(_, server)| server);
                let holders: Vec<_> = members
                    .filter(|server| {
                        let entry = server.entry(zxid);
                        state.voters_of(server).contains(server.sid)
                            && entry.is_some_and(|entry| entry.digest == record.digest)
                    })
                    .collect();
                // While servers list different voters, the leader's list is the one that counts,
                // and the leader is one of the holders.
                let is_on_quorum = holders.iter().any(|server| {
                    state.voters_of(server).is_quorum(holders.iter().map(|holder| holder.sid))
                });
                if !is_on_quorum {
                    let count = holders.len();
                    let all = state.voters(ensemble).len();
                    fail(message!(
                        "reply-before-quorum",
                        "the write was acknowledged when it was stored on only {count} of {all} \
                         servers"
                    ));
                }

                let write =
                    AcknowledgedWrite { digest: record.digest, client: reply.node, op: reply.op };
                self.acknowledged.insert((ensemble, zxid), write);
            }
            OperationOutcome::ServerError(code) => {
                if txn_error(&record.txn) != Some(*code) {
                    fail(message!(
                        "rejected-but-committed",
                        "the write was rejected although it was committed"
                    ));
                } else if is_wrong_error(reply.operation, *code, committed, zxid) {
                    fail(message!(
                        "rejected-without-reason",
                        "the write was rejected without a reason"
                    ));
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        for ensemble in 0..cx.state.ensembles.len() {
            let Some(leader) = cx.state.leader(ensemble, cx.world) else { continue };
            let leader = &cx.state.servers[&leader];
            let all = (ensemble, Zxid::ZERO)..(ensemble + 1, Zxid::ZERO);
            let lost = self.acknowledged.range(all).find(|((_, zxid), write)| {
                leader.entry(*zxid).is_none_or(|entry| entry.digest != write.digest)
            });
            if let Some(((_, zxid), AcknowledgedWrite { client, op, .. })) = lost {
                let client = cx.state.clients.get(client).map_or("?", |client| &client.name);
                let name = &leader.name;
                cx.fail(message!(
                    "acknowledged-write-lost",
                    "{name} becomes leader without transaction {zxid}, which contains the \
                     acknowledged request #{op} from {client}"
                ));
            }
        }
    }
}

/// Returns any mismatch between an acknowledged write and its transaction, given the preceding
/// state.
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
            "the committed transaction differs from the requested operation"
        ));
    }

    let before = |path: &str| reply.committed.znode_at(path, zxid_before(reply.zxid));
    match (&record.txn, reply.operation) {
        (Txn::Create { path: created, .. }, _) => {
            if path.as_ref() != Some(created) {
                Some(message!("reply-wrong-path", "the created znode is {created}"))
            } else if before(created).is_some() {
                Some(message!("created-twice", "{created} already existed"))
            } else if before(parent_path(created)).is_none() {
                Some(message!("created-without-parent", "{created} had no parent"))
            } else {
                None
            }
        }
        (Txn::SetData { path, version: now, .. }, _) => {
            let was = before(path).map(|znode| znode.version);
            if *version != Some(*now) {
                return Some(message!("reply-wrong-version", "the version is {now}"));
            }
            let was = match was {
                Some(was) if was.wrapping_add(1) == *now => return None,
                Some(was) => message!("znode-version", "version {was}"),
                None => message!("no-znode", "no znode"),
            };
            Some(message!("version-skipped", "version {now} does not follow {@was}"))
        }
        (Txn::Delete { path }, Operation::Delete { version, .. }) => {
            let was = before(path).map(|znode| znode.version);
            if was.is_some_and(|was| *version == ANY_VERSION || was == *version) {
                return None;
            }
            Some(message!(
                "version-check-ignored",
                "the version was {was}",
                was = format!("{was:?}")
            ))
        }
        _ => None,
    }
}

/// Whether an error contradicts the state to which the write was applied.
fn is_wrong_error(
    requested: &Operation,
    code: i32,
    committed: &CommittedState,
    zxid: Zxid,
) -> bool {
    let znode = |path: &str| committed.znode_at(path, zxid_before(zxid));
    match (requested, code) {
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
        ) => znode(path).is_none_or(|znode| znode.version == *version || *version == ANY_VERSION),
        _ => false,
    }
}

/// Whether a transaction matches the requested operation.
fn matches_operation(txn: &Txn, requested: &Operation) -> bool {
    match (requested, txn) {
        (
            Operation::Create { path, data, ephemeral, sequential, .. },
            Txn::Create { path: created, data: written, ephemeral: kind, .. },
        ) => {
            let named = if *sequential {
                created.strip_prefix(&**path).is_some_and(is_sequence_number)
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
            let follows = *version == ANY_VERSION || *now == version.wrapping_add(1);
            path == set && same_data(data, written) && follows
        }
        (Operation::Check { path, version }, Txn::Check { path: checked, version: found }) => {
            path == checked && (*version == ANY_VERSION || version == found)
        }
        (Operation::Multi(parts), Txn::Multi(txns)) => {
            let mut pairs = parts.iter().zip(txns);
            parts.len() == txns.len() && pairs.all(|(part, txn)| matches_operation(txn, part))
        }
        _ => false,
    }
}

fn is_sequence_number(text: &str) -> bool {
    text.len() >= SEQUENCE_DIGITS && text.parse::<i32>().is_ok()
}

fn zxid_before(zxid: Zxid) -> Zxid {
    Zxid(zxid.0.saturating_sub(1))
}

/// Compares znode data. Client events do not distinguish null from empty data.
fn same_data(seen: &[u8], data: &Option<Bytes>) -> bool {
    seen == data.as_deref().unwrap_or_default()
}

fn parent_path(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => "/",
        Some((parent, _)) => parent,
    }
}

declare_invariant! {
    /// Within a session, replies arrive in request order and their zxids never decrease, even after
    /// a reconnect.
    ///
    /// A client that moves to another server must not see older state. Example bug: a lagging
    /// server accepts a client that has already seen a later zxid.
    SessionOrder {
        id: SessionReplyOrder,
        rule: "Replies within a session are in order, and their zxids never decrease.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct SessionOrder {
    last: SortedMap<NodeId, LastReply>,
}

struct LastReply {
    session: SessionId,
    op: u64,
    zxid: Zxid,
}

impl Invariant for SessionOrder {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        let now = LastReply { session: reply.session, op: reply.op, zxid: reply.zxid };
        let Some(LastReply { session, op, zxid }) = self.last.insert(reply.node, now) else {
            return;
        };
        if session != reply.session {
            return;
        }

        cx.mark_evaluated();
        if reply.op <= op {
            cx.fail(message!(
                "replies-out-of-order",
                "a request completed out of order, after request #{op} ({reply})",
                reply = reply.describe()
            ));
        }
        if reply.zxid < zxid {
            cx.fail(message!(
                "session-went-back",
                "stale reply: this session has already seen {zxid} ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

declare_invariant! {
    /// A read returns exactly the state at its zxid, which is not older than the session's last
    /// acknowledged write.
    ///
    /// A read may be stale but must be consistent. Example bug: the server replies from a data tree
    /// that does not include all transactions up to the zxid in the reply.
    ConsistentReads {
        id: ConsistentZnodeReads,
        rule: "A read returns the state at its zxid, including the session's own writes.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct ConsistentReads {
    last_writes: SortedMap<NodeId, (SessionId, Zxid)>,
}

impl Invariant for ConsistentReads {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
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
                "a reply is older than the session's own write {written} ({reply})",
                reply = reply.describe()
            ));
        }

        cx.mark_evaluated();
        // A zxid with the counter 0 only marks the start of an epoch.
        let is_transaction = reply.zxid.counter() != 0;
        if is_transaction && reply.committed.digest(reply.zxid).is_none() {
            cx.fail(message!(
                "uncommitted-read",
                "a reply shows a transaction that was never committed ({reply})",
                reply = reply.describe()
            ));
        } else if !shows_closed_ephemeral(reply)
            && let Some(what) = wrong_read(reply)
        {
            cx.fail(message!(
                "reply-violation",
                "incorrect reply: {@what} ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

/// Describes the expected reply, if the actual reply is wrong.
fn wrong_read(reply: &ClientReply<'_>) -> Option<Message> {
    let (Operation::GetData { path, .. }
    | Operation::Exists { path, .. }
    | Operation::GetChildren { path, .. }) = reply.operation
    else {
        return None;
    };

    let znode = reply.committed.znode_at(path, reply.zxid);
    let is_correct = match reply.outcome {
        OperationOutcome::ServerError(error_code::NO_NODE) => znode.is_none(),
        OperationOutcome::Data { data, version, mzxid } => znode.is_some_and(|znode| {
            same_data(data, &znode.data) && (*version, *mzxid) == (znode.version, znode.mzxid)
        }),
        OperationOutcome::Exists { version, mzxid, ephemeral_owner } => {
            znode.is_some_and(|znode| {
                (*version, *mzxid, *ephemeral_owner)
                    == (znode.version, znode.mzxid, znode.ephemeral_owner)
            })
        }
        OperationOutcome::Children(names) if znode.is_some() => {
            let mut names = names.to_vec();
            names.sort();
            let children = reply.committed.children_at(path, reply.zxid);
            if names == children {
                return None;
            }
            return Some(message!(
                "actual-children",
                "the children were {children}",
                children = children.join(" ")
            ));
        }
        OperationOutcome::Children(_) => false,
        _ => true,
    };
    if is_correct {
        return None;
    }

    Some(match znode {
        None => message!("actual-no-znode", "the znode did not exist"),
        Some(znode) => message!(
            "actual-version",
            "the znode had been at version {version} since zxid {zxid}",
            version = znode.version,
            zxid = znode.mzxid
        ),
    })
}

declare_invariant! {
    /// A sync is the only way to ensure that a read returns the latest state. Example bug: a server
    /// responds to a sync without contacting the leader.
    ///
    /// A leader that has not yet learned that it was replaced may still respond, because a sync
    /// does not require a quorum (ZOOKEEPER-1675).
    Syncs {
        id: SyncSeesCommitted,
        rule: "After a sync, a client sees everything that was committed before the sync.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct Syncs {
    /// The last committed transaction of each ensemble when each pending sync was requested.
    committed: SortedMap<(NodeId, u64), Vec<Zxid>>,
}

impl Invariant for Syncs {
    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut InvariantContext<'_>) {
        if let ClientCnxnEvent::Invoked { op_id, operation, .. } = event.kind
            && matches!(**operation, Operation::Sync { .. })
        {
            let last = cx.state.ensembles.iter().map(CommittedState::last_zxid).collect();
            self.committed.insert((event.node, *op_id), last);
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        let Some(committed) = self.committed.remove(&(reply.node, reply.op)) else { return };
        let committed = committed[reply.ensemble];
        let succeeded = matches!(reply.outcome, OperationOutcome::Succeeded { .. });
        cx.mark_evaluated_if(succeeded);
        if succeeded && reply.zxid < committed && reply.zxid.epoch() == committed.epoch() {
            cx.fail(message!(
                "stale-after-sync",
                "a sync missed the committed transaction {committed} ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

declare_invariant! {
    /// The suffixes of sequential znodes under the same parent increase in zxid order.
    ///
    /// Queues and fair locks rely on this. Example bug: the suffix is derived from the number of
    /// children, so it is reused after a child is deleted.
    SequentialZnodes {
        id: SequentialZnodesIncrease,
        rule: "The sequence numbers of sequential znodes only increase.",
        subscription: Clients,
    }
}

#[derive(Default)]
pub struct SequentialZnodes {
    /// Suffixes in zxid order, keyed by ensemble and parent.
    suffixes: SortedMap<(usize, Arc<str>), SortedMap<Zxid, i64>>,
}

impl Invariant for SequentialZnodes {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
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
                "the name of a sequential znode has no sequence number ({reply})",
                reply = reply.describe()
            ));
        };

        // Replies may arrive in any order, so each is compared with its neighbours by zxid.
        let parent = (reply.ensemble, parent_path(created).into());
        let given = self.suffixes.entry(parent).or_default();
        let earlier = given.range(..reply.zxid).next_back();
        let later = given.range((Bound::Excluded(reply.zxid), Bound::Unbounded)).next();
        cx.mark_evaluated_if(earlier.is_some());
        let too_high = earlier.filter(|(_, number)| **number >= suffix);
        let too_low = later.filter(|(_, number)| **number <= suffix);
        for (zxid, number) in too_high.into_iter().chain(too_low) {
            cx.fail(message!(
                "sequence-reused",
                "sequence number {number} was already used at {zxid} ({reply})",
                reply = reply.describe()
            ));
        }

        given.insert(reply.zxid, suffix);
    }
}

declare_invariant! {
    /// A multi is applied either completely, with a single zxid, or not at all.
    ///
    /// Example bug: when one operation fails, the preceding operations remain applied.
    MultiAtomicity {
        id: MultiIsAtomic,
        rule: "A multi operation is atomic.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct MultiAtomicity;

impl Invariant for MultiAtomicity {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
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
                "{name} applies {done} of {all} operations in a failed multi (zxid {zxid}, \
                 session {session})"
            ));
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        let Operation::Multi(parts) = reply.operation else { return };
        let Some(record) = reply.committed.record(reply.zxid) else { return };
        let failed = matches!(reply.outcome, OperationOutcome::ServerError(_));
        let expected = if failed { 0 } else { parts.len() };
        let committed = applied_parts(&record.txn);
        if committed != expected {
            let reply = reply.describe();
            cx.fail(message!(
                "multi-not-atomic",
                "a multi committed {committed} of its parts instead of {expected} ({reply})"
            ));
        }
    }
}

/// The number of successful operations in a multi.
fn applied_parts(txn: &Txn) -> usize {
    let Txn::Multi(parts) = txn else { return 0 };
    parts.iter().filter(|part| !matches!(part, Txn::Error { .. })).count()
}

declare_invariant! {
    /// A znode is created with the requested access control list. If the ACL grants no write
    /// permission, the znode's data never changes.
    ///
    /// Example bugs: the server checks the wrong permission; a znode inherits its parent's ACL.
    ReadOnlyZnodes {
        id: ZnodePermissions,
        rule: "A znode has the requested ACL, and a read-only znode never changes.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct ReadOnlyZnodes {
    read_only: SortedSet<(usize, Arc<str>)>,
}

impl Invariant for ReadOnlyZnodes {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(matches!(reply.operation, Operation::Create { .. }));
        if let Operation::Create { acl: requested, .. } = reply.operation
            && let Some(record) = reply.committed.record(reply.zxid)
            && let Txn::Create { acl, .. } = &record.txn
            && !(acl.iter().all(|entry| requested.contains(entry))
                && requested.iter().all(|entry| acl.contains(entry)))
        {
            cx.fail(message!(
                "wrong-acl",
                "a znode was created with a different ACL than requested ({reply})",
                reply = reply.describe()
            ));
        }
    }

    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let QuorumPeerEvent::Proposed(record) = event.kind else { return };
        let ensemble = event.server.ensemble;
        match &record.txn {
            Txn::Create { path, acl, .. } | Txn::SetAcl { path, acl, .. } => {
                self.read_only.remove(&(ensemble, path.clone()));
                if acl.iter().all(|entry| entry.perms & perms::WRITE == 0) {
                    self.read_only.insert((ensemble, path.clone()));
                }
            }
            Txn::Delete { path } => {
                self.read_only.remove(&(ensemble, path.clone()));
            }
            Txn::SetData { path, .. } if self.read_only.contains(&(ensemble, path.clone())) => {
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

declare_invariant! {
    /// A transaction is timestamped with the leader's wall clock. The timestamp becomes the znode's
    /// `ctime` or `mtime`, in milliseconds since the Unix epoch (Programmer's Guide, "ZooKeeper
    /// Stat Structure").
    ///
    /// TTL znodes expire based on this timestamp, and Kafka uses it to purge change notifications.
    /// Example bug: the leader uses the monotonic clock.
    TransactionTimes {
        id: ZnodeTimes,
        rule: "Znode timestamps come from the leader's wall clock.",
        subscription: Servers,
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct TransactionTimes;

/// The maximum delay between timestamping a request and proposing it.
const PROPOSAL_DELAY_MS: u64 = 1_000;

impl Invariant for TransactionTimes {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(matches!(event.kind, QuorumPeerEvent::Proposed(_)));
        if let QuorumPeerEvent::Proposed(record) = event.kind
            && let Some(now) = cx.world.wall_time(event.node).map(|now| now.as_millis())
            && now.abs_diff(record.header.time_ms) > PROPOSAL_DELAY_MS
        {
            let name = &event.server.name;
            let TxnHeader { zxid, time_ms, .. } = record.header;
            let message = message!(
                "wrong-timestamp",
                "{name} assigns timestamp {time_ms} to {zxid}, but its clock shows {now}"
            );
            let error = Duration::from_millis(now.abs_diff(time_ms) - PROPOSAL_DELAY_MS);
            let since = cx.state.now - Duration::from_millis(PROPOSAL_DELAY_MS);
            cx.report(Detection::new(message).off_by(error, [event.node], since));
        }
    }
}
