//! Words each condition as a clause that can follow `because`.

use std::fmt;

use locales::{Message, message};

use super::{Absence, AbsentNode, Condition, NamedSetting, PlatformKill};
use crate::origin::Origin;
use crate::quorum::QuorumKind;
use crate::style::{group_digits, listed_names};

/// The number of nodes that a clause names before it counts the rest.
const NAMES_MAX: usize = 3;

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}

impl Condition {
    /// The clause, in a form that the web page can translate.
    pub(crate) fn message(&self) -> Message {
        match self {
            Self::NoGroupCoordinator { group } => {
                message!("why-no-group-coordinator", "group {group} had no working coordinator")
            }
            Self::NoTransactionCoordinator { id } => message!(
                "why-no-transaction-coordinator",
                "transactional id {id} had no working coordinator"
            ),
            Self::AwaitsResponse { client, broker: AbsentNode { node, state } } => message!(
                "why-awaits-response",
                "{node} was {@state} and {client} still awaited its response"
            ),
            Self::RequestNotTimedOut { setting } => {
                message!("why-request-not-timed-out", "the request had not timed out: {@setting}")
            }
            Self::NoTopic { topic } => message!("why-no-topic", "topic {topic} did not exist"),
            Self::TooFewBrokers { live: 1, setting } => {
                message!("why-one-broker", "the cluster had 1 live broker and {@setting}")
            }
            Self::TooFewBrokers { live, setting } => message!(
                "why-too-few-brokers",
                "the cluster had {count} live brokers and {@setting}",
                count = group_digits(*live as u64)
            ),
            Self::NoLeader { partition } => message!("why-no-leader", "{partition} had no leader"),
            Self::LeaderAbsent { partition, leader: AbsentNode { node, state } } => message!(
                "why-leader-absent",
                "{node} was {@state} and no other broker led {partition}"
            ),
            Self::NotLeading { partition, leader } => message!(
                "why-not-leading",
                "{leader} had not taken its role as the leader of {partition}"
            ),
            Self::FollowerAbsent { partition, follower: AbsentNode { node, state } } => message!(
                "why-follower-absent",
                "{node} was {@state} and the leader of {partition} still waited for it"
            ),
            Self::LagTolerated { setting } => message!(
                "why-lag-tolerated",
                "a lagging follower stays in the ISR for a while: {@setting}"
            ),
            Self::UnderMinIsr { partition, in_sync: 1, setting } => {
                message!("why-one-in-sync", "{partition} had 1 in-sync replica and {@setting}")
            }
            Self::UnderMinIsr { partition, in_sync, setting } => message!(
                "why-under-min-isr",
                "{partition} had {in_sync} in-sync replicas and {@setting}"
            ),
            Self::TooFewReplicas { replicas: 1, setting } => {
                with_setting(message!("why-one-replica", "it has only 1 replica"), setting.as_ref())
            }
            Self::TooFewReplicas { replicas, setting } => with_setting(
                message!("why-too-few-replicas", "it has only {replicas} replicas"),
                setting.as_ref(),
            ),
            Self::NoInSyncReplica { nodes, out_of_sync } => {
                if nodes.is_empty() && out_of_sync.is_empty() {
                    return message!("why-no-other-replica", "it has no other replica");
                }
                let behind = out_of_sync
                    .iter()
                    .map(|node| (&**node, message!("why-is-out-of-sync", "out of sync")));
                let states = clauses(nodes.iter().map(AbsentNode::described).chain(behind));
                message!("why-no-in-sync-replica", "no replica could take over: {@states}")
            }
            Self::UnknownBrokerId { id, renumbered } => {
                let unknown = message!(
                    "why-unknown-broker-id",
                    "its replica is on broker {id}, and no broker has that id"
                );
                let renumbered = renumbered.iter().map(|(node, id)| {
                    message!("why-renumbered", "{node} came back as broker {id}")
                });
                Message::join([unknown].into_iter().chain(renumbered), "; ")
            }
            Self::Absent { nodes } => clauses(nodes.iter().map(AbsentNode::described)),
            Self::SessionAlive { node, setting } => {
                message!("why-session-alive", "the session of {node} had not expired: {@setting}")
            }
            Self::NoController { controller: None } => {
                message!("why-no-controller", "no broker was the controller")
            }
            Self::NoController { controller: Some(AbsentNode { node, state }) } => message!(
                "why-controller-absent",
                "{node} was {@state} and no other broker was the controller"
            ),
            Self::NoQuorum { quorum, connected, voters: 1 } => message!(
                "why-no-single-voter",
                "{@name} was down to {connected} of 1 voter",
                name = quorum_name(*quorum)
            ),
            Self::NoQuorum { quorum, connected, voters } => message!(
                "why-no-quorum",
                "{@name} was down to {connected} of {voters} voters",
                name = quorum_name(*quorum)
            ),
            Self::NoQuorumLeader { quorum } => message!(
                "why-no-quorum-leader",
                "{@name} had no established leader",
                name = quorum_name(*quorum)
            ),
            Self::NoServer { client } => {
                message!("why-no-server", "{client} could use no server in its connect string")
            }
            Self::Configured { setting } => setting.message(),
            Self::OutdatedLeader { client, partition, leader } => message!(
                "why-outdated-leader",
                "{client} still took {leader} for the leader of {partition}"
            ),
            Self::UnawareOfSuccessor { node } => message!(
                "why-unaware-of-successor",
                "{node} had been replaced, but still acted as the leader"
            ),
            Self::NoKnownBroker { client, is_bootstrapping: true } => message!(
                "why-no-bootstrap-server",
                "{client} could use none of its bootstrap.servers"
            ),
            Self::NoKnownBroker { client, .. } => {
                message!("why-no-known-broker", "{client} could use no broker in its metadata")
            }
            Self::CannotConnect { node, address, error } => {
                message!("why-cannot-connect", "{node} could not connect to {address} ({error})")
            }
            Self::Rejected { client, error } => {
                message!("why-rejected", "{client} failed with {error}")
            }
            Self::Exited { node, error } => message!("why-exited", "{node} had exited: {error}"),
            Self::DiskFull { node } => {
                message!("why-disk-full", "the data of {node} had filled its disk")
            }
            Self::Killed { node, by: PlatformKill::LivenessProbe } => message!(
                "why-killed-by-probe",
                "{node} had been killed for failing its liveness probe"
            ),
            Self::Killed { node, by: PlatformKill::GracePeriod } => message!(
                "why-killed-after-grace-period",
                "{node} had been killed for not stopping within its grace period"
            ),
            Self::RecoveringLogs { node } => message!(
                "why-recovering-logs",
                "{node} was recovering its logs after an unclean shutdown"
            ),
            Self::RegistrationFailed { node, error } => message!(
                "why-registration-failed",
                "{node} could not register with the controller ({error})"
            ),
            Self::OpenTransaction { id, partition, producer: None } => {
                message!("why-open-transaction", "a transaction of {id} was open in {partition}")
            }
            Self::OpenTransaction {
                partition, producer: Some(AbsentNode { node, state }), ..
            } => message!(
                "why-abandoned-transaction",
                "{node} was {@state} and its transaction was still open in {partition}"
            ),
            Self::ReadsFromFollower { client, partition, follower } => message!(
                "why-reads-from-follower",
                "{client} fetched {partition} from {follower}, which was only a follower"
            ),
            Self::Processing { client, time_per_record } => message!(
                "why-processing",
                "{client} was still processing its last poll, at {time} ms per record",
                time = time_per_record.as_secs_f64() * 1e3
            ),
            Self::SaturatedNetwork { node } => {
                message!("why-saturated-network", "the network card of {node} was saturated")
            }
            Self::FollowerBacksOff { partition, follower, setting } => message!(
                "why-follower-backs-off",
                "{follower} backed off after a failed fetch of {partition}: {@setting}"
            ),
            Self::AwaitsIsrWrite { partition, leader } => message!(
                "why-awaits-isr-write",
                "{leader} blocked {partition} until ZooKeeper had stored its new ISR"
            ),
            Self::AwaitsUncleanElection { setting } => message!(
                "why-awaits-unclean-election",
                "the controller holds unclean elections only periodically: {@setting}"
            ),
            Self::PausesBeforeConnecting { client } => message!(
                "why-pauses-before-connecting",
                "{client} waited to reconnect: up to 1 s for each attempt, and 1 s after each round"
            ),
            Self::CorruptRecords { partition, follower } => message!(
                "why-corrupt-records",
                "{follower} kept fetching corrupt records of {partition}"
            ),
            Self::FollowerLags { partition, follower } => message!(
                "why-follower-lags",
                "the leader of {partition} waited for {follower}, which lagged but was in the ISR"
            ),
            Self::RecordsExpire { client, setting } => {
                message!("why-records-expire", "{client} gave up on its records ({@setting})")
            }
            Self::StartedAtEnd { client, partition, setting } => message!(
                "why-started-at-end",
                "{client} had no committed offset, and started at the end of {partition}: \
                 {@setting}"
            ),
            Self::OffsetsDeleted { group } => {
                message!("why-offsets-deleted", "the offsets of group {group} were deleted")
            }
            Self::Throttled { partition, follower } => message!(
                "why-throttled",
                "a throttle delayed the replication of {partition} to {follower}"
            ),
            Self::NoMember { group } => {
                message!("why-no-member", "group {group} had no running member")
            }
            Self::MemberAbsent { group, member: AbsentNode { node, state } } => message!(
                "why-member-absent",
                "{node} was {@state} and still a member of group {group}"
            ),
            Self::FormerMember { group, client } => message!(
                "why-former-member",
                "group {group} still counted an earlier membership of {client}"
            ),
            Self::Rebalancing { group } => {
                message!("why-rebalancing", "group {group} was rebalancing")
            }
            Self::AwaitsHeartbeat { client, setting } => message!(
                "why-awaits-heartbeat",
                "the coordinator waited for the next heartbeat of {client}: {@setting}"
            ),
            Self::PollTimedOut { client, setting } => message!(
                "why-poll-timed-out",
                "{client} had left its group for not polling in time: {@setting}"
            ),
            Self::LeaderNotTimedOut { leader: AbsentNode { node, state }, setting } => message!(
                "why-leader-not-timed-out",
                "{node} was {@state} and a follower still waited for it: {@setting}"
            ),
            Self::Synchronizing { nodes, setting } => message!(
                "why-synchronizing",
                "{@names} had not synchronised with the elected leader yet ({@setting})",
                names = listed_names(nodes, NAMES_MAX)
            ),
            Self::Electing { setting } => {
                message!("why-electing", "an election was under way ({@setting})")
            }
            Self::ElectionBlocked { reason } => reason.message(),
            Self::VoterListsDiffer { nodes } => message!(
                "why-voter-lists-differ",
                "{@names} had a different list of voters",
                names = listed_names(nodes, NAMES_MAX)
            ),
            Self::Standalone { nodes } => message!(
                "why-standalone",
                "{@names} ran standalone, without a list of servers",
                names = listed_names(nodes, NAMES_MAX)
            ),
            Self::RollWaits { step, status } => Message::verbatim(format!("`{step}` {status}")),
            Self::SessionExpired { node, setting } => {
                message!("why-session-expired", "the session of {node} expired ({@setting})")
            }
            Self::ReliesOnLock { client, setting } => message!(
                "why-relies-on-lock",
                "{client} relied on its lock after its session had expired: {@setting}"
            ),
            Self::LeaderLacksRecords { partition, leader, first_offset, last_offset }
                if first_offset == last_offset =>
            {
                message!(
                    "why-leader-lacks-record",
                    "{leader} led {partition} without the acknowledged offset {first_offset}"
                )
            }
            Self::LeaderLacksRecords { partition, leader, first_offset, last_offset } => message!(
                "why-leader-lacks-records",
                "{leader} led {partition} without the acknowledged offsets {first_offset} to \
                 {last_offset}"
            ),
            Self::Unreplicated { setting } => message!(
                "why-unreplicated",
                "the producer did not wait for replication: {@setting}"
            ),
            Self::ElectedUncleanly { setting } => with_setting(
                message!("why-elected-uncleanly", "an out-of-sync replica had been elected"),
                setting.as_ref(),
            ),
            Self::DiskLostRecords { is_replaced, was_only_copy } => {
                let replica = if *was_only_copy {
                    message!("why-only-replica", "the only in-sync replica")
                } else {
                    message!("why-elected-replica", "the elected replica")
                };
                if *is_replaced {
                    message!("why-disk-replaced", "{@replica} had lost its disk")
                } else {
                    message!("why-unflushed", "{@replica} had lost what it had not flushed")
                }
            }
            Self::NoCopyLeft { topic } => message!(
                "why-no-copy-left",
                "no replica of topic {topic} had the lost records any more"
            ),
            Self::DeletedEarly { topic } => message!(
                "why-deleted-early",
                "by a wrong clock, retention deleted records of {topic} before their time"
            ),
            Self::RecordsDeleted { client, partition, setting } => with_setting(
                message!(
                    "why-records-deleted",
                    "the next records of {client} in {partition} had been deleted"
                ),
                setting.as_ref(),
            ),
            Self::OffsetsExpired { group, setting } => {
                message!("why-offsets-expired", "the offsets of group {group} expired: {@setting}")
            }
            Self::ResumedFromCommit { group } => message!(
                "why-resumed-from-commit",
                "group {group} resumed from committed offsets behind what it had read"
            ),
            Self::Resent { client } => {
                message!("why-resent", "{client} resent batches that had been stored")
            }
            Self::Reprocessed { client, is_transactional: true } => message!(
                "why-reprocessed",
                "{client} processed records again whose output had been stored"
            ),
            Self::Reprocessed { client, .. } => message!(
                "why-reprocessed-without-transactions",
                "{client} processed records again whose output had been stored, and uses no \
                 transactions"
            ),
        }
    }
}

fn with_setting(clause: Message, setting: Option<&NamedSetting>) -> Message {
    Message::join([clause].into_iter().chain(setting.map(NamedSetting::message)), ": ")
}

fn quorum_name(quorum: QuorumKind) -> Message {
    match quorum {
        QuorumKind::ZooKeeper => message!("why-zookeeper", "ZooKeeper"),
        QuorumKind::KRaft => message!("why-controller-quorum", "the controller quorum"),
    }
}

/// `zk-1 and zk-2 were down, and zk-3 was paused`.
fn clauses<'n>(states: impl Iterator<Item = (&'n str, Message)>) -> Message {
    let mut groups: Vec<(Message, Vec<&str>)> = Vec::new();
    for (node, state) in states {
        match groups.iter_mut().find(|(other, _)| *other == state) {
            Some((_, names)) => names.push(node),
            None => groups.push((state, vec![node])),
        }
    }
    let clauses = groups.iter().map(|(state, nodes)| match nodes[..] {
        [node] => message!("why-node-was", "{node} was {@state}"),
        _ => message!(
            "why-nodes-were",
            "{@names} were {@state}",
            names = listed_names(nodes, NAMES_MAX)
        ),
    });
    let joined = clauses.reduce(|first, last| message!("why-and", "{@first}, and {@last}"));
    joined.unwrap_or_default()
}

impl AbsentNode {
    fn described(&self) -> (&str, Message) {
        (&self.node, self.state.message())
    }
}

impl Absence {
    fn message(&self) -> Message {
        match self {
            Self::Down => message!("why-is-down", "down"),
            Self::Paused => message!("why-is-paused", "paused"),
            Self::Starting => message!("why-is-starting", "starting"),
            Self::Unregistered => message!("why-is-unregistered", "not among the live brokers"),
            Self::StalledDisk => message!("why-is-stalled", "blocked by a stalled disk"),
            Self::CutOffFrom(other) => message!("why-is-cut-off", "cut off from {other}"),
            Self::MovedFor(other) => {
                message!("why-is-moved", "at a new address that {other} did not know")
            }
            Self::Stopping => message!("why-is-stopping", "shutting down"),
            Self::CatchingUp => message!("why-is-catching-up", "catching up"),
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}

impl NamedSetting {
    fn message(&self) -> Message {
        let Self { name, value, origin } = self;
        let origin = Origin::suffix(origin.as_ref());
        message!("why-setting", "{name} is {value}{origin}")
    }
}

impl fmt::Display for NamedSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
