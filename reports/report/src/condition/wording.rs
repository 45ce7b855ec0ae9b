//! Words each condition as a clause that can follow `because`.

use std::fmt;

use super::{Absence, AbsentNode, Condition, NamedSetting, PlatformKill};
use crate::origin::Origin;
use crate::quorum::QuorumKind;
use crate::style::{first_names, pluralize};

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |count: usize, one, many| pluralize(count as u64, one, many);
        f.write_str(&match self {
            Self::NoGroupCoordinator { group } => {
                format!("group {group} had no working coordinator")
            }
            Self::NoTransactionCoordinator { id } => {
                format!("transactional id {id} had no working coordinator")
            }
            Self::AwaitsResponse { client, broker: AbsentNode { node, state } } => {
                format!("{node} was {state} and {client} still awaited its response")
            }
            Self::RequestNotTimedOut { setting } => {
                format!("the request had not timed out: {setting}")
            }
            Self::NoTopic { topic } => format!("topic {topic} did not exist"),
            Self::TooFewBrokers { live, setting } => {
                format!(
                    "the cluster had {} and {setting}",
                    count(*live, "live broker", "live brokers")
                )
            }
            Self::NoLeader { partition } => format!("{partition} had no leader"),
            Self::LeaderAbsent { partition, leader: AbsentNode { node, state } } => {
                format!("{node} was {state} and no other broker led {partition}")
            }
            Self::NotLeading { partition, leader } => {
                format!("{leader} had not taken its role as the leader of {partition}")
            }
            Self::FollowerAbsent { partition, follower: AbsentNode { node, state } } => {
                format!("{node} was {state} and the leader of {partition} still waited for it")
            }
            Self::LagTolerated { setting } => {
                format!("a lagging follower stays in the ISR for a while: {setting}")
            }
            Self::UnderMinIsr { partition, in_sync, setting } => {
                let in_sync = count(*in_sync, "in-sync replica", "in-sync replicas");
                format!("{partition} had {in_sync} and {setting}")
            }
            Self::TooFewReplicas { replicas, setting } => {
                let setting = setting.as_ref().map(|setting| format!(": {setting}"));
                let replicas = count(*replicas, "replica", "replicas");
                format!("it has only {replicas}{}", setting.unwrap_or_default())
            }
            Self::NoInSyncReplica { nodes, out_of_sync } => {
                let states = nodes.iter().map(AbsentNode::described);
                let behind = out_of_sync.iter().map(|node| (&**node, "out of sync".to_owned()));
                match clauses(states.chain(behind)) {
                    text if text.is_empty() => "it has no other replica".to_owned(),
                    text => format!("no replica could take over: {text}"),
                }
            }
            Self::UnknownBrokerId { id, renumbered } => {
                let mut text = format!("its replica is on broker {id}, and no broker has that id");
                for (node, id) in renumbered {
                    text += &format!("; {node} came back as broker {id}");
                }
                text
            }
            Self::Absent { nodes } => clauses(nodes.iter().map(AbsentNode::described)),
            Self::SessionAlive { node, setting } => {
                format!("the session of {node} had not expired: {setting}")
            }
            Self::NoController { controller: None } => "no broker was the controller".to_owned(),
            Self::NoController { controller: Some(AbsentNode { node, state }) } => {
                format!("{node} was {state} and no other broker was the controller")
            }
            Self::NoQuorum { quorum, connected, voters } => {
                let quorum = quorum_name(*quorum);
                format!("{quorum} was down to {connected} of {}", count(*voters, "voter", "voters"))
            }
            Self::NoQuorumLeader { quorum } => {
                format!("{} had no established leader", quorum_name(*quorum))
            }
            Self::NoServer { client } => {
                format!("{client} could use no server in its connect string")
            }
            Self::Configured { setting } => setting.to_string(),
            Self::OutdatedLeader { client, partition, leader } => {
                format!("{client} still took {leader} for the leader of {partition}")
            }
            Self::UnawareOfSuccessor { node } => {
                format!("{node} had been replaced, but still acted as the leader")
            }
            Self::NoKnownBroker { client, is_bootstrapping: true } => {
                format!("{client} could use none of its bootstrap.servers")
            }
            Self::NoKnownBroker { client, .. } => {
                format!("{client} could use no broker in its metadata")
            }
            Self::CannotConnect { node, address, error } => {
                format!("{node} could not connect to {address} ({error})")
            }
            Self::Rejected { client, error } => format!("{client} failed with {error}"),
            Self::Exited { node, error } => format!("{node} had exited: {error}"),
            Self::DiskFull { node } => format!("the data of {node} had filled its disk"),
            Self::Killed { node, by: PlatformKill::LivenessProbe } => {
                format!("{node} had been killed for failing its liveness probe")
            }
            Self::Killed { node, by: PlatformKill::GracePeriod } => {
                format!("{node} had been killed for not stopping within its grace period")
            }
            Self::RecoveringLogs { node } => {
                format!("{node} was recovering its logs after an unclean shutdown")
            }
            Self::RegistrationFailed { node, error } => {
                format!("{node} could not register with the controller ({error})")
            }
            Self::OpenTransaction { id, partition, producer: None } => {
                format!("a transaction of {id} was open in {partition}")
            }
            Self::OpenTransaction {
                partition, producer: Some(AbsentNode { node, state }), ..
            } => {
                format!("{node} was {state} and its transaction was still open in {partition}")
            }
            Self::ReadsFromFollower { client, partition, follower } => {
                format!("{client} fetched {partition} from {follower}, which was only a follower")
            }
            Self::Processing { client, time_per_record } => {
                let time = time_per_record.as_secs_f64() * 1e3;
                format!("{client} was still processing its last poll, at {time} ms per record")
            }
            Self::SaturatedNetwork { node } => format!("the network card of {node} was saturated"),
            Self::FollowerBacksOff { partition, follower, setting } => {
                format!("{follower} backed off after a failed fetch of {partition}: {setting}")
            }
            Self::AwaitsIsrWrite { partition, leader } => {
                format!("{leader} blocked {partition} until ZooKeeper had stored its new ISR")
            }
            Self::AwaitsUncleanElection { setting } => {
                format!("the controller holds unclean elections only periodically: {setting}")
            }
            Self::PausesBeforeConnecting { client } => format!(
                "{client} waited to reconnect: up to 1 s for each attempt, and 1 s after each round"
            ),
            Self::CorruptRecords { partition, follower } => {
                format!("{follower} kept fetching corrupt records of {partition}")
            }
            Self::FollowerLags { partition, follower } => {
                format!("the leader of {partition} waited for {follower}, which lagged but was in the ISR")
            }
            Self::RecordsExpire { client, setting } => {
                format!("{client} gave up on its records ({setting})")
            }
            Self::StartedAtEnd { client, partition, setting } => {
                format!("{client} had no committed offset, and started at the end of {partition}: {setting}")
            }
            Self::OffsetsDeleted { group } => format!("the offsets of group {group} were deleted"),
            Self::Throttled { partition, follower } => {
                format!("a throttle delayed the replication of {partition} to {follower}")
            }
            Self::NoMember { group } => format!("group {group} had no running member"),
            Self::MemberAbsent { group, member: AbsentNode { node, state } } => {
                format!("{node} was {state} and still a member of group {group}")
            }
            Self::FormerMember { group, client } => {
                format!("group {group} still counted an earlier membership of {client}")
            }
            Self::Rebalancing { group } => format!("group {group} was rebalancing"),
            Self::AwaitsHeartbeat { client, setting } => {
                format!("the coordinator waited for the next heartbeat of {client}: {setting}")
            }
            Self::PollTimedOut { client, setting } => {
                format!("{client} had left its group for not polling in time: {setting}")
            }
            Self::LeaderNotTimedOut { leader: AbsentNode { node, state }, setting } => {
                format!("{node} was {state} and a follower still waited for it: {setting}")
            }
            Self::Synchronizing { nodes, setting } => {
                let nodes = first_names(nodes, 3);
                format!("{nodes} had not synchronised with the elected leader yet ({setting})")
            }
            Self::Electing { setting } => format!("an election was under way ({setting})"),
            Self::ElectionBlocked { reason } => (*reason).to_owned(),
            Self::VoterListsDiffer { nodes } => {
                format!("{} had a different list of voters", first_names(nodes, 3))
            }
            Self::Standalone { nodes } => {
                format!("{} ran standalone, without a list of servers", first_names(nodes, 3))
            }
            Self::RollWaits { step, status } => format!("`{step}` {status}"),
            Self::SessionExpired { node, setting } => {
                format!("the session of {node} expired ({setting})")
            }
            Self::ReliesOnLock { client, setting } => {
                format!("{client} relied on its lock after its session had expired: {setting}")
            }
            Self::LeaderLacksRecords { partition, leader, first_offset, last_offset } => {
                let offsets = if first_offset == last_offset {
                    format!("offset {first_offset}")
                } else {
                    format!("offsets {first_offset} to {last_offset}")
                };
                format!("{leader} led {partition} without the acknowledged {offsets}")
            }
            Self::Unreplicated { setting } => {
                format!("the producer did not wait for replication: {setting}")
            }
            Self::ElectedUncleanly { setting } => {
                let setting = setting.as_ref().map(|setting| format!(": {setting}"));
                format!("an out-of-sync replica had been elected{}", setting.unwrap_or_default())
            }
            Self::DiskLostRecords { is_replaced, was_only_copy } => {
                let which = if *was_only_copy { "only in-sync" } else { "elected" };
                let what = if *is_replaced { "its disk" } else { "what it had not flushed" };
                format!("the {which} replica had lost {what}")
            }
            Self::NoCopyLeft { topic } => {
                format!("no replica of topic {topic} had the lost records any more")
            }
            Self::DeletedEarly { topic } => {
                format!("by a wrong clock, retention deleted records of {topic} before their time")
            }
            Self::RecordsDeleted { client, partition, setting } => {
                let setting = setting.as_ref().map(|setting| format!(": {setting}"));
                let setting = setting.unwrap_or_default();
                format!("the next records of {client} in {partition} had been deleted{setting}")
            }
            Self::OffsetsExpired { group, setting } => {
                format!("the offsets of group {group} expired: {setting}")
            }
            Self::ResumedFromCommit { group } => {
                format!("group {group} resumed from committed offsets behind what it had read")
            }
            Self::Resent { client } => format!("{client} resent batches that had been stored"),
            Self::Reprocessed { client, is_transactional } => {
                let text = format!("{client} processed records again whose output had been stored");
                if *is_transactional { text } else { text + ", and uses no transactions" }
            }
        })
    }
}

fn quorum_name(quorum: QuorumKind) -> &'static str {
    match quorum {
        QuorumKind::ZooKeeper => "ZooKeeper",
        QuorumKind::KRaft => "the controller quorum",
    }
}

/// `zk-1 and zk-2 were down, and zk-3 was paused`.
fn clauses<'n>(states: impl Iterator<Item = (&'n str, String)>) -> String {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for (node, state) in states {
        match groups.iter_mut().find(|(other, _)| *other == state) {
            Some((_, names)) => names.push(node),
            None => groups.push((state, vec![node])),
        }
    }
    let clauses = groups.iter().map(|(state, names)| {
        let was = if names.len() == 1 { "was" } else { "were" };
        format!("{} {was} {state}", first_names(names, 3))
    });
    Vec::from_iter(clauses).join(", and ")
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Down => f.write_str("down"),
            Self::Paused => f.write_str("paused"),
            Self::Starting => f.write_str("starting"),
            Self::Unregistered => f.write_str("not among the live brokers"),
            Self::StalledDisk => f.write_str("blocked by a stalled disk"),
            Self::CutOffFrom(other) => write!(f, "cut off from {other}"),
            Self::MovedFor(other) => write!(f, "at a new address that {other} did not know"),
            Self::Stopping => f.write_str("shutting down"),
            Self::CatchingUp => f.write_str("catching up"),
        }
    }
}

impl fmt::Display for NamedSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}{}", self.name, self.value, Origin::suffix(self.origin.as_ref()))
    }
}
