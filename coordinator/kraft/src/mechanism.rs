//! The KRaft mechanisms of a node: those of its release, unless a scenario chooses others.
//!
//! Injected defects test that every check can fail.

use std::ops::{Deref, DerefMut};

use kafka_wire::release::KafkaRelease;
pub use kafka_wire::release::kraft_mechanisms::*;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

/// A deliberate defect, and the check that detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum InjectedDefect {
    // The quorum
    /// A leader that is restarted goes on leading in its epoch (`one-quorum-leader-per-epoch`).
    RestartsAsLeader,
    /// Votes are not written to `quorum-state`, so a restarted voter can vote again
    /// (`one-vote-per-epoch`).
    ForgetsVote,
    /// A voter grants its vote to a candidate with an older log (`committed-metadata-lost`).
    VotesWithoutComparingLogs,
    /// A voter fetches the next records before it has flushed the last ones
    /// (`metadata-on-a-majority`).
    FetchesWithoutFlushing,
    /// A change of the voters is committed by a majority of the old ones
    /// (`metadata-on-a-majority`).
    CommitsWithOldVoters,
    /// A new leader begins with the high watermark that it knew as a follower
    /// (`metadata-high-watermark`).
    KeepsOldHighWatermark,
    /// A leader commits records of earlier epochs as soon as a majority has them
    /// (`metadata-high-watermark`).
    CommitsOldEpochsByCounting,
    /// A leader ignores the last epoch of a follower's log (`metadata-log-matching`).
    ComparesOnlyOffsets,
    /// A follower whose log has diverged removes all of it (`committed-metadata-truncated`).
    TruncatesBelowHighWatermark,
    /// Retention deletes records that no snapshot contains (`metadata-snapshot-at-log-start`).
    DeletesLogWithoutSnapshot,
    /// A leader changes the voters while the last change is not committed
    /// (`one-voter-change-at-a-time`).
    ChangesTwoVotersAtOnce,
    /// A voter whose pre-vote times out becomes a candidate (`pre-vote-majority`).
    StandsWithoutPreVotes,
    /// A follower grants all pre-votes although it fetches from its leader
    /// (`stable-quorum-leader`).
    GrantsPreVotesWhileFetching,
    /// A leader without a majority stays the leader, as before 3.7 (KAFKA-15489)
    /// (`isolated-quorum-leader-resigns`).
    SkipsCheckQuorum,
    /// A candidate waits for its votes for ever (`quorum-makes-progress`).
    NeverRepeatsElection,
    /// A voter that has lost its pre-vote does not return to its leader (`voter-catches-up`).
    StaysProspective,

    // The controller
    /// A leader outside the ISR is elected although unclean elections are disabled
    /// (`leader-from-isr`).
    AlwaysElectsUncleanly,
    /// A broker that is fenced, shutting down or restarted may join an ISR, as before KIP-841 and
    /// KIP-903 (`fenced-broker-in-isr`).
    AdmitsFencedReplicas,
    /// Replicas remain eligible when the ISR is large enough to commit without them
    /// (`eligible-replicas-are-complete`).
    KeepsElrWhenIsrRecovers,
    /// A replica remains eligible after an unclean shutdown (`eligible-replicas-are-complete`).
    KeepsElrAfterUncleanShutdown,
    /// A restarted broker gets the epoch of its previous registration (`broker-epochs`).
    ReusesBrokerEpoch,
    /// A new controller fences the brokers that it has not heard from yet (`broker-fenced-early`).
    GivesNoFreshSessions,
    /// Requests are answered when their records are written, not when they are committed
    /// (`controller-answers-after-commit`).
    AnswersBeforeCommit,
    /// Every new controller writes the bootstrap records (`bootstrap-records-once`).
    RepeatsBootstrapRecords,
    /// Silent brokers are not fenced (`partition-gets-leader` and `isr-follows-replicas`).
    NeverFences,

    // Planted by a reader who had not seen the checks: KRaft
    /// A voter compares only the last epochs of the logs, not their lengths. A candidate that lacks
    /// committed records can win (`committed-metadata-lost`).
    VotesByLastEpochOnly,
    /// A voter that has voted for one candidate also grants its vote to the next. An epoch can have
    /// two leaders (`one-vote-per-epoch`).
    GrantsSecondVote,
    /// A leader flushes only after control records, but counts its own log for the majority. A
    /// power loss can take committed records (`metadata-on-a-majority`).
    LeaderSkipsFlush,
    /// A broker takes all that it has fetched for committed. It acts on metadata that the next
    /// leader may discard (`metadata-log-matching`).
    ObserversApplyUncommitted,
    /// The fetch of an observer satisfies check-quorum. A leader without a majority does not resign
    /// while a broker reaches it (`isolated-quorum-leader-resigns`).
    CheckQuorumCountsObservers,
    /// A change of the voters is acknowledged when it is appended. The next leader may undo it
    /// (`one-voter-change-at-a-time`).
    AnswersVoterChangeBeforeCommit,
    /// A restarted replica ignores the changes of the voters after its latest snapshot. It counts
    /// majorities among outdated voters (`one-voter-change-at-a-time`).
    RecoversVotersOfSnapshot,
    /// A truncation leaves the removed batches in the segment file. After a restart they are back,
    /// and the flushed records behind them are lost (`committed-metadata-truncated`).
    TruncatesOnlyInMemory,
    /// Replay continues one offset too late after a snapshot. If the next batch has a single
    /// record, the metadata of this node lacks it for good (`metadata-image-matches-log`).
    SkipsRecordAfterSnapshot,
    /// A new leader becomes the active controller before it has applied the records of earlier
    /// epochs. It decides on outdated metadata (`metadata-image-matches-log`).
    ActivatesBeforeReplay,
    /// The record of a block of producer ids has its start instead of its end. Different producers
    /// get the same id (`unique-producer-ids`).
    RepeatsProducerIdBlock,
    /// A heartbeat renews a session for half of `broker.session.timeout.ms`. Brokers are fenced
    /// before their time (`broker-fenced-early`).
    RenewsHalfOfSession,
    /// A new controller begins a session only with a heartbeat. A broker that has died before is
    /// not fenced, and its partitions get no new leader (`partition-gets-leader` and
    /// `isr-follows-replicas`).
    TracksOnlyBrokersHeardFrom,
    /// AlterPartition is accepted with an old partition epoch. A proposal that its leader has given
    /// up overwrites a later ISR (`partition-epoch-fencing`).
    AcceptsStalePartitionEpoch,
    /// A broker that is fenced or shuts down leaves only the ISRs that it leads. It blocks acks=all
    /// in the others, and their leaders cannot add replicas (`fenced-broker-in-isr`).
    KeepsFencedFollowersInIsr,
    /// A cancelled reassignment keeps the replicas that it has added, instead of restoring the old
    /// assignment (`admin-command-takes-effect`).
    CancellationKeepsAddedReplicas,
    /// Each change of a partition drops the earlier members of its ELR. A replica with all
    /// committed records is then not elected (`eligible-replicas-stay`).
    ForgetsEarlierElrMembers,
    /// The last leader is elected after an unclean shutdown, although the ELR still has a replica
    /// with all committed records (`eligible-replicas-stay`).
    PrefersLastLeaderToElr,
    /// The first ISR of a partition has all its replicas. Fenced brokers are shown as in sync, and
    /// block acks=all (`fenced-broker-in-isr`).
    CreatesIsrWithFencedBrokers,
    /// A new value for a config that the topic already has is acknowledged, but not written
    /// (`admin-command-takes-effect`).
    WritesOnlyNewConfigKeys,
    /// A controller that loses the leadership sends its waiting responses instead of
    /// NOT_CONTROLLER. Acknowledged changes can be lost (`controller-answers-after-commit`).
    AcknowledgesWhenRenouncing,
}

/// The KRaft mechanisms of one controller or broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    #[serde(flatten)]
    pub chosen: KRaftMechanisms,
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Default for Mechanisms {
    fn default() -> Self {
        Self::of(KafkaRelease::LATEST)
    }
}

impl Deref for Mechanisms {
    type Target = KRaftMechanisms;

    fn deref(&self) -> &KRaftMechanisms {
        &self.chosen
    }
}

impl DerefMut for Mechanisms {
    fn deref_mut(&mut self) -> &mut KRaftMechanisms {
        &mut self.chosen
    }
}

impl Mechanisms {
    /// A release without KRaft never uses them, and gets those of the latest one.
    pub fn of(release: &KafkaRelease) -> Self {
        let kraft = release.kraft.or(KafkaRelease::LATEST.kraft).expect("the latest has KRaft");
        Self { chosen: kraft.mechanisms, injected_defects: SortedSet::new() }
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
