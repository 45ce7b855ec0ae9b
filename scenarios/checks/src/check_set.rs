//! The registry of all invariants, with their ids, a one-sentence rule and the events they need. A
//! run has millions of events, so each check is only called for relevant ones.

use std::mem::{Discriminant, discriminant};

use broker::event::BrokerEvent;
use machine::{Duration, Instant};
use sim::world::NodeId;

use crate::check::{
    Check, CheckContext, ClientEvent, ClientReply, PermissibleLoss, RaftCheck, RaftReplicaEvent,
    ServerEvent,
};
use crate::global_state::kafka::StateChange::{self, *};
use crate::global_state::{GlobalState, WorldQuery};
use crate::kafka::admin::*;
use crate::kafka::clients::*;
use crate::kafka::committed_records::*;
use crate::kafka::controller::*;
use crate::kafka::groups::*;
use crate::kafka::metadata::*;
use crate::kafka::one_leader_per_epoch::*;
use crate::kafka::quorum_controller::*;
use crate::kafka::replica_lag::*;
use crate::kafka::replica_logs::*;
use crate::kafka::transactions::*;
use crate::liveness::*;
use crate::node_event::NodeEvent;
use crate::raft::elections::*;
use crate::raft::quorum_liveness::*;
use crate::raft::replicated_log::*;
use crate::stability::{StabilityTracker, UnsettledPartitions};
use crate::zk::client_replies::*;
use crate::zk::committed_writes::*;
use crate::zk::one_leader_per_epoch::*;
use crate::zk::session_expiry::*;
use crate::zk::total_order::*;
use crate::zk::watches::*;

/// All checks. They are always enabled. Guarantees to clients come first, so that they are reported
/// first if one event violates several rules.
pub fn all_checks() -> Vec<RegisteredCheck> {
    vec![
        rule("ZS-1", "Acknowledged ZooKeeper writes are linearizable.")
            .clients(LinearizableWrites::default()),
        rule("ZS-2", "Replies within a session are in order, and their zxids never decrease.")
            .clients(SessionOrder::default()),
        rule("ZS-3", "A read shows the state at its zxid, including the session's own writes.")
            .clients(ConsistentReads::default()),
        rule("ZS-4", "Ephemeral znodes are deleted with their session, on every server.")
            .zookeeper(Ephemerals::default()),
        rule("ZS-5", "A session expires after its timeout, neither before nor much later.")
            .servers(SessionExpiry::default()),
        rule("ZS-6", "A watch fires once, in time, and is not lost.").clients(Watches::default()),
        rule("ZS-7", "The numbers of sequential znodes only increase.")
            .clients(SequentialZnodes::default()),
        rule("ZS-8", "A multi is atomic.").zookeeper(MultiAtomicity),
        rule("ZS-9", "Only closed sessions are reported as expired.")
            .zookeeper(ExpiredReplies::default()),
        rule("ZS-10", "After a sync, a client sees everything that was committed before it.")
            .zookeeper(Syncs::default()),
        rule("ZS-11", "The writes of a session keep their order, and a closed one does nothing.")
            .zookeeper(SessionFencing::default()),
        rule("ZS-12", "A znode has the requested permissions, and a read-only one never changes.")
            .zookeeper(ReadOnlyZnodes::default()),
        rule("ZS-13", "Znodes carry the time of the leader's wall clock.")
            .servers(TransactionTimes),
        rule("ZS-14", "A session has an id of its own, and can move to any server.")
            .servers(SessionOwnership::default()),
        rule("PR-1", "Acknowledged records are at the offset that the producer was given.")
            .kafka(|it| matches!(it, AckSent { .. } | AckReceived { .. }), AckedOffset),
        rule("PR-2", "The records of an idempotent producer are in the log once and in order.")
            .kafka(|it| matches!(it, NotOnceInOrder { .. }), OnceInOrder),
        rule("PR-3", "Records of a producer with one request in flight are in its order.")
            .kafka(|it| matches!(it, AckReceived { .. }), ProducerOrder),
        rule("PR-4", "Refused batches are not in the log.")
            .kafka(|it| matches!(it, AppendedThoughRefused { .. }), RefusedBatches),
        rule("PR-5", "Batches are refused only for a reason that applies to them.").kafka(
            |it| matches!(it, BatchRefused { .. } | ReplicaOpened(..) | Truncated { .. }),
            RefusalReasons::default(),
        ),
        rule("CR-1", "Consumers get only records below the high watermark.")
            .kafka(|it| matches!(it, Consumed(_) | PositionSet { .. }), ReadBelowHighWatermark),
        rule("CR-2", "A consumer gets records in the order of their offsets.")
            .kafka(|it| matches!(it, Consumed(_)), ConsumerOrder),
        rule("CR-3", "Records that were consumed once never change.")
            .kafka(|it| matches!(it, Consumed(_)), RepeatableReads::default()),
        rule("CR-4", "With read_committed, consumers get exactly the committed transactions.")
            .kafka(|it| matches!(it, Filtered { .. }), ReadCommitted),
        rule("CR-5", "Consumers skip no committed records.")
            .kafka(|it| matches!(it, Consumed(_)), ConsumerGaps),
        rule("CR-6", "Consumers start at an end of the log, and keep a position that exists.")
            .kafka(
                |it| matches!(it, PositionSet { .. } | PositionRejected { .. }),
                ConsumerPositions,
            ),
        rule("CR-7", "A healthy broker answers a fetch in time, also without records.")
            .kafka(|it| matches!(it, FetchTimedOut(_)), FetchWait::default()),
        rule("TX-1", "A transaction ends in the same way in all partitions and for its producer.")
            .kafka(|it| matches!(it, TransactionEnded(_)), Atomicity::default()),
        rule("TX-2", "A fenced producer can neither commit nor append.").kafka(
            |it| matches!(it, TransactionEnded(_) | AppendedThoughFenced { .. }),
            ZombieFencing,
        ),
        rule(
            "TX-3",
            "Coordinators keep the state of a transactional id; its epoch only increases.",
        )
        .kafka(|it| matches!(it, ProducerReplaced { .. } | RecordsLost { .. }), ProducerEpochs),
        rule("TX-4", "A transaction is completed in time, also if its producer is dead.")
            .timed(TransactionCompletion::default()),
        rule("TX-5", "No producer id is handed out twice.")
            .kafka(|it| matches!(it, ProducerIdGenerated { .. }), UniqueProducerIds::default()),
        rule("TX-6", "A transaction is complete only when all its partitions have their markers.")
            .kafka(|it| matches!(it, TransactionStored(_)), MarkersBeforeCompletion::default()),
        rule("TX-7", "A transaction does not time out early, and then its producer is fenced.")
            .kafka(
                |it| matches!(it, TransactionStored(_) | ProducerFenced { .. }),
                CoordinatorAborts::default(),
            ),
        rule("GR-1", "A group keeps its commits, and a partition has one owner per generation.")
            .kafka(
                |it| matches!(it, GroupChanged { .. } | GroupsLoaded { .. } | Assigned { .. }),
                GroupProgress::default(),
            ),
        rule("GR-2", "Generations increase, and members of older ones cannot commit.")
            .kafka(|it| matches!(it, GroupChanged { .. }), GenerationFencing::default()),
        rule("GR-3", "The offsets topic is created compacted and with all its replicas.")
            .kafka(|it| matches!(it, AssignmentChanged { .. }), OffsetsTopic),
        rule("GR-4", "Only the leader of a group's offsets partition coordinates it.").kafka(
            |it| matches!(it, GroupChanged { .. } | RoleChanged(..) | ControlApplied(_)),
            CoordinatorLeads::default(),
        ),
        rule("GR-5", "The offsets of a group with members do not expire.").kafka(
            |it| matches!(it, GroupChanged { .. } | GroupsLoaded { .. }),
            OffsetRetention::default(),
        ),
        rule("GR-6", "A silent member is removed only after its session, and with a rebalance.")
            .kafka(|it| matches!(it, GroupChanged { .. }), MemberSessions::default()),
        rule("GR-7", "JoinGroup is answered when the rebalance ends or the coordinator resigns.")
            .kafka(
                |it| matches!(it, GroupChanged { .. } | JoinAnswered { .. }),
                JoinResponses::default(),
            ),
        rule(
            "ZB-1",
            "Committed transactions are on the disks of a quorum and in every new leader.",
        )
        .servers(Durability::default()),
        rule("ZB-2", "Servers have the same tree after the same transactions.")
            .servers(PrefixConsistency::default()),
        rule("ZB-3", "Two servers never lead in the same epoch at the same time.")
            .servers(OneLeaderAtATime),
        rule("ZB-4", "An epoch has only one leader, ever.").servers(OneLeaderEver::default()),
        rule("ZB-5", "Epochs on disk never decrease, and each comes with its history.")
            .servers(EpochOrder::default()),
        rule("ZB-6", "All servers deliver the committed transactions in the same order.")
            .servers(TotalOrder::default()),
        rule("ZB-7", "Leaders propose consecutive zxids, and epochs are delivered in order.")
            .servers(PrimaryOrder::default()),
        rule("ZB-8", "A new leader has everything that was delivered in older epochs.")
            .servers(PrimaryIntegrity::default()),
        rule("ZB-9", "Delivered transactions were proposed by a leader with the same content.")
            .servers(Integrity::default()),
        rule("ZB-10", "A server acknowledges transactions only when they are on its disk.")
            .servers(SyncBeforeAck::default()),
        rule("ZB-11", "A restarted server recovers exactly the history it had on disk.")
            .servers(HistoryRecovery::default()),
        rule("ZB-12", "An epoch is promised once, and counts only when it is on disk.")
            .servers(EpochPromises::default()),
        rule("RF-1", "An epoch of the quorum has one leader, elected by a majority.")
            .raft(SingleQuorumLeader::default()),
        rule("RF-2", "Epochs never decrease, and a controller votes once in each.")
            .raft(DurableElectionState),
        rule("RF-3", "A new leader of the quorum has all committed metadata.")
            .raft(QuorumLeaderCompleteness),
        rule("RF-4", "Committed metadata is on the disks of a majority of the voters.")
            .raft(MajorityReachedHighWatermark),
        rule("RF-5", "The high watermark of the metadata only rises, in the leader's own epoch.")
            .raft(MonotonicHighWatermark),
        rule("RF-6", "Metadata logs with the same record are the same up to that record.")
            .raft(MetadataLogMatching),
        rule("RF-7", "No node removes metadata that it knows to be committed.")
            .raft(CommittedMetadataStays),
        rule("RF-8", "A metadata log starts at a snapshot of committed records.")
            .raft(SnapshotAtLogStart::default()),
        rule("RF-9", "The voters change one at a time, and through the log.")
            .raft(SingleVoterChanges::default()),
        rule("RF-10", "With pre-vote, no election begins without a majority.")
            .raft(PreVoteMajority::default()),
        rule("RF-11", "With pre-vote, a leader stays while a majority fetches from it.")
            .raft(StableLeadership),
        rule("RF-12", "A leader of the quorum without a majority resigns in time.")
            .timed(IsolatedQuorumLeader::default()),
        rule("RF-13", "A connected majority of the voters elects a leader and commits in time.")
            .timed(QuorumProgress::default()),
        rule("RF-14", "A voter that reaches the leader catches up in time.")
            .timed(VoterCatchUp::default()),
        rule("RF-15", "The metadata of every node is the result of the committed records.").kafka(
            |it| matches!(it, RecordCommitted(..) | ImageUsed { .. } | ControllerActed { .. }),
            StateMachineSafety::default(),
        ),
        rule("KR-1", "A new leader has all records that were acknowledged with acks=all.")
            .kafka(|it| matches!(it, RecordsLost { .. }), LeaderCompleteness::default()),
        rule("KR-2", "Records acknowledged with acks=1 are lost only above the high watermark.")
            .kafka(|it| matches!(it, RecordsLost { .. }), AcksOne::default()),
        rule("KR-3", "Replicas hold the same records below their high watermarks.")
            .kafka(|it| matches!(it, Diverged { .. }), ReplicaAgreement),
        rule("KR-3'", "Batches with the same epoch and offset are identical on all replicas.")
            .kafka(|it| matches!(it, Appended { .. }), LogMatching),
        rule("KR-4", "All replicas in the stored ISR have everything below the high watermark.")
            .kafka(affects_committed_records, IsrCompleteness),
        rule("KR-4w", "All replicas in the leader's ISR have everything below the high watermark.")
            .kafka(affects_committed_records, LeaderIsrCompleteness),
        rule("KR-5", "The leader is in the ISR, and the ISR contains only assigned replicas.")
            .kafka(|it| matches!(it, PartitionStateChanged { .. }), LeaderInIsr),
        rule("KR-6", "Two leaders never share an epoch.").kafka(
            |it| matches!(it, Appended { as_leader: true, .. } | TopicRemoved(_)),
            OneLeaderPerEpoch::default(),
        ),
        rule("KR-7", "Epochs increase along a log, and the epoch cache says where they start.")
            .kafka(
                |it| matches!(it, ReplicaOpened(..) | Appended { .. } | Truncated { .. }),
                LeaderEpochOrder,
            ),
        rule("KR-8", "The high watermark never goes back under one leader, and is inside the log.")
            .kafka(
                |it| matches!(it, RoleChanged(..) | HighWatermarkMoved { .. }),
                HighWatermarkOrder,
            ),
        rule("KR-9", "In-sync replicas never truncate committed records.")
            .kafka(|it| matches!(it, Truncated { .. }), CommittedTruncation),
        rule("KR-10", "A leader waits for every replica in the stored ISR.").kafka(
            |it| matches!(it, LeaderIsrChanged(_) | PartitionStateChanged { .. }),
            MaximalIsr::default(),
        ),
        rule("KR-11", "Epochs never decrease, and brokers ignore outdated requests.").kafka(
            |it| {
                matches!(
                    it,
                    RoleChanged(..)
                        | ControlSent { .. }
                        | ControlApplied(_)
                        | PartitionStateChanged { .. }
                )
            },
            EpochFencing::default(),
        ),
        rule("KR-12", "acks=all needs as many in-sync replicas as `min.insync.replicas`.").kafka(
            |it| matches!(it, RoleChanged(..) | LeaderIsrChanged(_) | AckSent { .. }),
            MinInSyncReplicas::default(),
        ),
        rule("KR-13", "With acks=all, only committed records are acknowledged.")
            .kafka(|it| matches!(it, AckSent { .. }), CommittedAcks),
        rule("KR-14", "Replicas join the ISR in the leader's epoch, with all committed records.")
            .kafka(|it| matches!(it, IsrExpansionRequested { .. }), JoiningReplicas),
        rule("KR-15", "Followers leave the ISR after `replica.lag.time.max.ms`, not before.")
            .kafka(affects_replica_lag, ReplicaLag::default()),
        rule("KR-16", "Decisions that a leader must learn of come with a new leader epoch.").kafka(
            |it| matches!(it, PartitionStateChanged { .. } | IsrShrinkRequested(_)),
            NewLeaderEpochs::default(),
        ),
        rule("ST-1", "A recovered log has everything that was flushed.")
            .kafka(|it| matches!(it, ReplicaOpened(..)), LogRecovery::default()),
        rule("ST-2", "Checkpoints are never ahead of the log.")
            .kafka(|it| matches!(it, CheckpointWritten { .. }), Checkpoints::default()),
        rule("ST-3", "After a restart every high watermark is inside its log.")
            .kafka(|it| matches!(it, ReplicaOpened(..)), RecoveredHighWatermark),
        rule("ST-5", "Consumers never get corrupt batches.")
            .kafka(|it| matches!(it, CorruptBatch { .. }), RecordChecksums),
        rule("ST-6", "Retention never deletes uncommitted records.")
            .kafka(|it| matches!(it, LogStartMoved { .. }), CommittedRetention),
        rule("ST-8", "Retention never deletes records before their time.").kafka(
            |it| matches!(it, Appended { as_leader: true, .. } | LogStartMoved { .. }),
            RetentionTime::default(),
        ),
        rule("ST-9", "With a flush after every record, acknowledged records are on disk.")
            .kafka(|it| matches!(it, AckSent { .. } | Appended { .. }), FlushBeforeAck::default()),
        rule("ST-10", "A broker keeps the logs of the partitions that are assigned to it.").kafka(
            |it| matches!(it, ReplicaDeleted(_) | ReassignmentStarted { .. }),
            LogDeletion::default(),
        ),
        rule("CT-1", "Two controllers never share an epoch.").kafka(
            |it| matches!(it, ControlSent { .. } | ControlApplied(_)),
            OneControllerPerEpoch::default(),
        ),
        rule("CT-2", "Each new controller gets a new epoch, and only the newest one decides.")
            .kafka(
                |it| matches!(it, PartitionStateChanged { .. } | ControllerChanged(_)),
                ControllerEpochs::default(),
            ),
        rule("CT-3", "A replaced leader commits nothing that the ISR lacks.").kafka(
            |it| matches!(it, RoleChanged(..) | HighWatermarkMoved { as_leader: true, .. }),
            StaleLeader,
        ),
        rule("CT-4", "New leaders come from the ISR, unless unclean elections are allowed.")
            .kafka(|it| matches!(it, LedFromOutsideIsr { .. }), LeaderFromIsr),
        rule("CT-5", "The replicas of a new topic are distributed evenly over the brokers.")
            .kafka(|it| matches!(it, AssignmentChanged { .. }), ReplicaDistribution),
        rule("CT-6", "Topics never lose partitions, and partitions keep their replicas.").kafka(
            |it| matches!(it, AssignmentChanged { .. } | ReassignmentStarted { .. }),
            PartitionGrowth::default(),
        ),
        rule("CT-7", "A deleted topic leaves nothing behind and does not come back.").kafka(
            |it| matches!(it, ReplicaOpened(..) | RoleChanged(..) | TopicDeletionCompleted(_)),
            TopicDeletion::default(),
        ),
        rule("CT-8", "A reassignment keeps the old replicas until the new ones are in sync.")
            .kafka(
                |it| {
                    matches!(
                        it,
                        ReassignmentStarted { .. }
                            | PartitionStateChanged { .. }
                            | AssignmentChanged { .. }
                    )
                },
                ReassignmentOrder::default(),
            ),
        rule("CT-9", "Brokers that are fenced or shutting down are in no ISR.").kafka(
            |it| matches!(it, PartitionStateChanged { .. } | RecordCommitted(..)),
            ActiveIsrMembers,
        ),
        rule("CT-10", "Replicas are eligible leaders only while they cannot lack records.").kafka(
            |it| matches!(it, PartitionStateChanged { .. } | RecordCommitted(..) | BeganServing(_)),
            EligibleReplicas::default(),
        ),
        rule("CT-11", "A broker registers with a new epoch, and serves only once it is unfenced.")
            .kafka(
                |it| matches!(it, RecordCommitted(..) | BeganServing(_)),
                BrokerEpochs::default(),
            ),
        rule("CT-12", "A broker is not fenced before its session has timed out.")
            .kafka(|it| matches!(it, ControllerActed { .. }), BrokerSessions::default()),
        rule("CT-13", "The controller answers a request only when its records are committed.")
            .kafka(|it| matches!(it, ControllerActed { .. }), CommittedResponses),
        rule("CT-14", "The metadata log begins with the bootstrap records, and has them once.")
            .kafka(|it| matches!(it, RecordCommitted(..)), BootstrapRecords::default()),
        rule("CT-15", "Replicas stay eligible leaders while nothing can be committed.")
            .kafka(|it| matches!(it, RecordCommitted(..)), LastingEligibility::default()),
        rule("CT-16", "The controller accepts no ISR with an outdated partition epoch.")
            .kafka(|it| matches!(it, ControllerActed { .. }), PartitionEpochFencing),
        rule("AD-1", "An admin command that succeeds has its effect on the metadata.").kafka(
            |it| matches!(it, CommandStarted(..) | CommandSucceeded(_)),
            CommandEffects::default(),
        ),
        rule("AD-2", "Reassignments and deletions of topics complete in time.")
            .timed(OperationCompletion::default()),
        rule("AD-3", "Brokers drop moved replicas and the metadata of deleted topics in time.")
            .kafka(affects_cleanup, BrokerCleanup::default()),
        rule("AD-4", "The config of a topic takes effect on all its replicas in time.").kafka(
            |it| matches!(it, LogConfigured(..) | ConfigAnnounced),
            ConfigPropagation::default(),
        ),
        rule("AD-5", "A controlled shutdown hands partitions over to in-sync replicas.").kafka(
            |it| matches!(it, ShutdownBegan(_) | ShutdownAnswered(_)),
            LeadershipHandover::default(),
        ),
        rule("LV-0", "A connected quorum of ZooKeeper servers elects a leader in time.")
            .timed(EnsembleLeader::default()),
        rule("LV-1", "A partition with a living in-sync replica gets a leader in time.")
            .timed(PartitionLeader::default()),
        rule("LV-2", "Producers get an answer for every batch in time.")
            .timed(BatchCompletion::default()),
        rule("LV-3", "A restarted broker registers and takes part again in time.")
            .timed(BrokerRejoin::default()),
        rule("LV-4", "Followers join the ISR when they have caught up, and leave it when dead.")
            .timed(IsrMembership::default()),
        rule("LV-5", "A leader with enough in-sync replicas answers producers at once.")
            .timed(ProduceResponse::default()),
        rule("LV-6", "All brokers learn of new leaders and ISRs in time.")
            .kafka(|it| matches!(it, MetadataUpdated(..)), MetadataPropagation::default()),
        rule("LV-7", "Preferred replicas become leaders again in time.")
            .timed(PreferredLeader::default()),
        rule("LV-8", "A ZooKeeper server without a quorum gives up its role in time.")
            .timed(IsolatedServer::default()),
    ]
}

fn affects_replica_lag(change: &StateChange) -> bool {
    matches!(
        change,
        Appended { as_leader: true, .. }
            | RoleChanged(..)
            | LeaderIsrChanged(_)
            | IsrExpansionRequested { .. }
            | IsrShrinkRequested(_)
    )
}

fn affects_cleanup(change: &StateChange) -> bool {
    matches!(
        change,
        ControlApplied(_)
            | MetadataUpdated(..)
            | TopicRemoved(_)
            | AssignmentChanged { .. }
            | TopicUnlisted(..)
            | ReplicaDeleted(_)
    )
}

fn affects_committed_records(change: &StateChange) -> bool {
    matches!(
        change,
        HighWatermarkMoved { as_leader: true, .. }
            | RoleChanged(..)
            | LeaderIsrChanged(_)
            | PartitionStateChanged { .. }
    )
}

/// A check with its id (`ZB-1`) and its rule in one sentence.
pub struct RegisteredCheck {
    pub id: &'static str,
    pub rule: &'static str,
    sees: Subscription,
    check: Box<dyn Check>,
}

impl RegisteredCheck {
    #[cold]
    fn report(&self, messages: &mut Vec<String>, failures: &mut Vec<CheckFailure>) {
        let failure = |message| CheckFailure { check_id: self.id, rule: self.rule, message };
        failures.extend(messages.drain(..).map(failure));
    }
}

/// The events for which a check is called, apart from ticks and the end of the run.
enum Subscription {
    /// Events of ZooKeeper servers.
    Servers,
    /// Events of ZooKeeper clients, and replies to them.
    Clients,
    /// Events of ZooKeeper servers and clients, and replies to clients.
    ZooKeeper,
    /// Events of replicas of the metadata log.
    Raft,
    /// Changes for which the function returns `true`. It must only depend on their [`ChangeKind`].
    Kafka(fn(&StateChange) -> bool),
    Nothing,
}

struct Rule(&'static str, &'static str);

fn rule(id: &'static str, rule: &'static str) -> Rule {
    Rule(id, rule)
}

impl Rule {
    fn servers(self, check: impl Check + 'static) -> RegisteredCheck {
        self.check(Subscription::Servers, check)
    }

    fn clients(self, check: impl Check + 'static) -> RegisteredCheck {
        self.check(Subscription::Clients, check)
    }

    fn zookeeper(self, check: impl Check + 'static) -> RegisteredCheck {
        self.check(Subscription::ZooKeeper, check)
    }

    fn kafka(self, sees: fn(&StateChange) -> bool, check: impl Check + 'static) -> RegisteredCheck {
        self.check(Subscription::Kafka(sees), check)
    }

    fn raft(self, check: impl RaftCheck + 'static) -> RegisteredCheck {
        self.check(Subscription::Raft, Box::new(check) as Box<dyn RaftCheck>)
    }

    fn timed(self, check: impl Check + 'static) -> RegisteredCheck {
        self.check(Subscription::Nothing, check)
    }

    fn check(self, sees: Subscription, check: impl Check + 'static) -> RegisteredCheck {
        RegisteredCheck { id: self.0, rule: self.1, sees, check: Box::new(check) }
    }
}

/// How often [`Check::on_tick`] is called.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

/// A violated rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckFailure {
    pub check_id: &'static str,
    pub rule: &'static str,
    pub message: String,
}

/// All checks of a run, in the order in which they are called.
pub struct CheckSet {
    checks: Vec<RegisteredCheck>,
    on_server_event: CheckIndexSet,
    on_client_event: CheckIndexSet,
    on_raft_event: CheckIndexSet,
    /// The checks for each kind of change. Computed when that kind first occurs.
    on_change: Vec<(ChangeKind, CheckIndexSet)>,
    stability: StabilityTracker,
    unsettled: UnsettledPartitions,
    next_tick_at: Instant,
}

/// The variant of a change, and whether it is an append or a high watermark of a follower.
type ChangeKind = (Discriminant<StateChange>, bool);

/// Indices of checks.
#[derive(Clone, Copy, Debug, Default)]
struct CheckIndexSet(u128);

impl FromIterator<usize> for CheckIndexSet {
    fn from_iter<T: IntoIterator<Item = usize>>(indices: T) -> Self {
        Self(indices.into_iter().fold(0, |set, index| set | 1 << index))
    }
}

impl CheckIndexSet {
    /// Visits the indices in order, one machine word after the other.
    #[inline(always)]
    fn for_each(self, mut visit: impl FnMut(usize)) {
        for (first, mut bits) in [(0, self.0 as u64), (64, (self.0 >> 64) as u64)] {
            while bits != 0 {
                visit(first + bits.trailing_zeros() as usize);
                bits &= bits - 1;
            }
        }
    }
}

impl Default for CheckSet {
    fn default() -> Self {
        Self::new(all_checks())
    }
}

impl CheckSet {
    pub(crate) fn new(checks: Vec<RegisteredCheck>) -> Self {
        assert!(checks.len() <= u128::BITS as usize, "a wider set is needed");
        Self {
            on_server_event: indices(&checks, |sees| {
                matches!(sees, Subscription::Servers | Subscription::ZooKeeper)
            }),
            on_client_event: indices(&checks, |sees| {
                matches!(sees, Subscription::Clients | Subscription::ZooKeeper)
            }),
            on_raft_event: indices(&checks, |sees| matches!(sees, Subscription::Raft)),
            checks,
            on_change: Vec::new(),
            stability: StabilityTracker::default(),
            unsettled: UnsettledPartitions::default(),
            next_tick_at: Instant::ZERO,
        }
    }

    #[inline]
    fn subscribers(&mut self, change: &StateChange) -> CheckIndexSet {
        let of_follower = matches!(
            change,
            Appended { as_leader: false, .. } | HighWatermarkMoved { as_leader: false, .. }
        );
        let kind = (discriminant(change), of_follower);
        if let Some((_, known)) = self.on_change.iter().rfind(|(known, _)| *known == kind) {
            return *known;
        }
        self.add_kind(kind, change)
    }

    #[cold]
    fn add_kind(&mut self, kind: ChangeKind, change: &StateChange) -> CheckIndexSet {
        let sees = |sees: &Subscription| matches!(sees, Subscription::Kafka(sees) if sees(change));
        let subscribers = indices(&self.checks, sees);
        self.on_change.push((kind, subscribers));
        subscribers
    }

    fn subscribers_of_all(&mut self, changes: &[StateChange]) -> CheckIndexSet {
        CheckIndexSet(changes.iter().fold(0, |all, change| all | self.subscribers(change).0))
    }

    /// Runs the checks for an event. The global state already includes it.
    #[inline(always)]
    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &GlobalState,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        match (event, &state.kafka.changes[..]) {
            (NodeEvent::Broker(BrokerEvent::Raft(_)), _) => {
                self.on_any_event(node, event, state, world)
            }
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), []) => Vec::new(),
            // The usual event.
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), [change]) => {
                let wanted = self.subscribers(change);
                self.call(wanted, state, world, |check, cx| check.on_change(change, cx))
            }
            _ => self.on_any_event(node, event, state, world),
        }
    }

    #[inline(never)]
    fn on_any_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &GlobalState,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        let on_event = match event {
            NodeEvent::ZooKeeper(_) => self.on_server_event,
            NodeEvent::ZooKeeperClient(_) => self.on_client_event,
            NodeEvent::Broker(BrokerEvent::Raft(_)) => self.on_raft_event,
            _ if state.kafka.changes.is_empty() => return Vec::new(),
            _ => CheckIndexSet::default(),
        };
        let wanted = on_event.0 | self.subscribers_of_all(&state.kafka.changes).0;
        let server = match event {
            NodeEvent::ZooKeeper(kind) => state.servers.get(&node).map(|server| (server, kind)),
            _ => None,
        };
        let client = match event {
            NodeEvent::ZooKeeperClient(kind) => Some(ClientEvent { node, kind }),
            _ => None,
        };
        if let Some((server, kind)) = server.filter(|_| state.kafka.changes.is_empty()) {
            let event = ServerEvent { node, server, kind };
            return self.call(on_event, state, world, |check, cx| check.on_server_event(event, cx));
        }
        let raft = match (event, &state.raft.before, state.raft.replica(node)) {
            (NodeEvent::Broker(BrokerEvent::Raft(kind)), Some(before), Some(replica)) => {
                Some(RaftReplicaEvent { before, replica, kind })
            }
            _ => None,
        };
        let reply = client.and_then(|event| ClientReply::from_event(event, state));
        self.call(CheckIndexSet(wanted), state, world, |check, cx| {
            if let Some((server, kind)) = server {
                check.on_server_event(ServerEvent { node, server, kind }, cx);
            }
            if let Some(event) = client {
                check.on_client_event(event, cx);
            }
            if let Some(event) = raft {
                check.on_raft_event(event, cx);
            }
            if let Some(reply) = &reply {
                check.on_reply(reply, cx);
            }
            state.kafka.changes.iter().for_each(|change| check.on_change(change, cx));
        })
    }

    #[inline]
    pub fn is_tick_due(&self, now: Instant) -> bool {
        now >= self.next_tick_at
    }

    /// Calls [`Check::on_tick`] if a tick is due.
    #[inline]
    pub fn on_time_advanced(
        &mut self,
        state: &GlobalState,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        if !self.is_tick_due(state.now) {
            return Vec::new();
        }
        self.next_tick_at = state.now + TICK_INTERVAL;
        self.stability.update(state, world);
        self.unsettled.update(&state.kafka, world);
        self.call(self.all(), state, world, |check, cx| check.on_tick(cx))
    }

    /// Calls [`Check::finish`] at the end of the run.
    pub fn finish(&mut self, state: &GlobalState, world: &dyn WorldQuery) -> Vec<CheckFailure> {
        self.call(self.all(), state, world, |check, cx| check.finish(cx))
    }

    fn all(&self) -> CheckIndexSet {
        (0..self.checks.len()).collect()
    }

    /// Calls these checks and collects their violations.
    #[inline(always)]
    fn call(
        &mut self,
        wanted: CheckIndexSet,
        state: &GlobalState,
        world: &dyn WorldQuery,
        call: impl Fn(&mut dyn Check, &mut CheckContext<'_>),
    ) -> Vec<CheckFailure> {
        let (stability, unsettled) = (&self.stability, &self.unsettled);
        let mut cx = CheckContext { state, world, stability, unsettled, failures: Vec::new() };
        let mut failures = Vec::new();
        let checks = &mut self.checks[..];
        wanted.for_each(|index| {
            let registered = &mut checks[index];
            call(&mut *registered.check, &mut cx);
            if !cx.failures.is_empty() {
                registered.report(&mut cx.failures, &mut failures);
            }
        });
        failures
    }

    /// Violations that Kafka's own rules allow, each with its cause.
    pub fn permissible_losses(&mut self) -> Vec<(CheckFailure, PermissibleLoss)> {
        let losses = self.checks.iter_mut().flat_map(|one| {
            let (check_id, rule) = (one.id, one.rule);
            one.check.permissible_losses().into_iter().map(move |loss| {
                (CheckFailure { check_id, rule, message: loss.message.clone() }, loss)
            })
        });
        losses.collect()
    }
}

fn indices(checks: &[RegisteredCheck], wanted: impl Fn(&Subscription) -> bool) -> CheckIndexSet {
    checks.iter().enumerate().filter(|(_, one)| wanted(&one.sees)).map(|(index, _)| index).collect()
}
