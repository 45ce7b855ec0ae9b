//! Two brokers never lead a partition in the same epoch, and leaders come from the ISR.

use history::MetadataOwner;
use history::kafka::batches::BatchInfo;
use history::kafka::{
    BrokerKey, ControlRequest, KafkaState, PartitionKey, ReplicaKey, ReplicaRole, StateChange,
};
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset};
use locales::{Message, message};
use machine::{Instant, SortedMap, SortedSet};

use super::committed_records::skips_replica;
use crate::check::{Check, CheckContext, declare_check};
use crate::detection::{Detection, Subject};
use crate::skip::SkipReason;

declare_check! {
    /// A partition's leader is in its stored ISR, which contains only assigned replicas. It is
    /// never empty, unless the cluster has eligible leader replicas.
    ///
    /// To break it: remove the last replica from the ISR, or elect another broker.
    LeaderInIsr {
        name: "leader-in-isr",
        rule: "The leader is in the ISR, and the ISR contains only assigned replicas.",
        subscription: Kafka(PartitionStateChanged { .. }),
    }
}

#[derive(Default)]
pub struct LeaderInIsr;

impl Check for LeaderInIsr {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::PartitionStateChanged { partition, now, .. } = change else { return };
        let partition = cx.state.kafka.partition(*partition);
        let name = &partition.name;
        cx.mark_evaluated();
        let isr = &now.isr;
        let leader = now.leader;
        if isr.is_empty() && !cx.state.kafka.metadata.is_elr_enabled() {
            cx.fail(message!("empty-isr", "{name} has an empty ISR"));
        } else if leader.is_some() && !isr.contains(&leader) {
            cx.fail(message!(
                "leader-outside-isr",
                "{name} is led by broker {leader}, which is not in the ISR"
            ));
        }
        let assigned = &partition.assigned_replicas;
        // Several changes may have been committed together.
        let mut latest = partition.state.iter().flat_map(|state| &state.isr);
        if let Some(stranger) = latest.find(|member| !assigned.contains(member))
            && !assigned.is_empty()
        {
            cx.fail(message!(
                "isr-member-not-replica",
                "{name} has broker {stranger} in its ISR, which is not a replica"
            ));
        }
    }
}

declare_check! {
    /// In each epoch of a partition at most one broker appends as leader, and only while it
    /// leads.
    ///
    /// All other rules rely on epochs: if two brokers append in the same epoch, their logs cannot
    /// be reconciled. To break it: let a broker that became a follower continue to append.
    OneLeaderPerEpoch {
        name: "one-leader-per-epoch",
        rule: "Two leaders never share an epoch.",
        subscription: Kafka(Appended { as_leader: true, .. } | TopicRemoved(_)),
    }
}

#[derive(Default)]
pub struct OneLeaderPerEpoch {
    /// The brokers that appended in each epoch, by partition; the latest comes last.
    writers: Vec<Vec<(LeaderEpoch, BrokerKey)>>,
}

impl Check for OneLeaderPerEpoch {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::Appended { at, batch, as_leader: true } => {
                cx.mark_evaluated();
                cx.fail(self.wrong_leader(*at, batch, kafka));
            }
            // A new topic with the same name starts at epoch 0.
            StateChange::TopicRemoved(topic) => {
                for (writers, partition) in self.writers.iter_mut().zip(&kafka.partitions) {
                    if partition.name.topic == *topic {
                        writers.clear();
                    }
                }
            }
            _ => {}
        }
    }
}

impl OneLeaderPerEpoch {
    fn wrong_leader(
        &mut self,
        at: ReplicaKey,
        batch: &BatchInfo,
        kafka: &KafkaState,
    ) -> Option<Message> {
        let epoch = batch.epoch;
        let replica = kafka.replica(at)?;
        if replica.role != ReplicaRole::Leading || replica.epoch != epoch {
            let who = kafka.describe_replica(at);
            return Some(message!(
                "append-without-leadership",
                "{who} appends as leader of epoch {epoch}, which it does not lead"
            ));
        }
        let index = at.partition.index();
        if self.writers.len() <= index {
            self.writers.resize_with(index + 1, Vec::new);
        }
        let writers = &mut self.writers[index];
        if writers.last() == Some(&(epoch, at.broker)) {
            return None;
        }
        let other = writers.iter().find(|(wrote, by)| *wrote == epoch && *by != at.broker);
        let Some((_, other)) = other else {
            writers.push((epoch, at.broker));
            return None;
        };
        let who = kafka.describe_replica(at);
        let other = &kafka.broker(*other).name;
        Some(message!(
            "two-leaders-append",
            "{who} appends as leader of epoch {epoch}, as {other} did before"
        ))
    }
}

declare_check! {
    /// The epochs of a partition never decrease, neither in ZooKeeper nor on brokers. No broker
    /// accepts requests from an old controller or for one of its earlier registrations.
    ///
    /// Requests may arrive late, twice, or from a replaced controller. Only epochs distinguish
    /// them. To break it: accept every request.
    EpochFencing {
        name: "epoch-fencing",
        rule: "Epochs never decrease, and brokers ignore outdated requests.",
        subscription: Kafka(
            RoleChanged(..) | ControlSent { .. } | ControlApplied(_) | PartitionStateChanged { .. }
        ),
    }
}

#[derive(Default)]
pub struct EpochFencing {
    /// When a controller of this epoch last sent a request to this broker.
    sent: SortedMap<(ControllerEpoch, BrokerId), Instant>,
}

impl Check for EpochFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::PartitionStateChanged { partition, was: Some(was), now } => {
                let name = &kafka.partition(*partition).name;
                cx.mark_evaluated();
                let old = was.leader_epoch;
                let new = now.leader_epoch;
                if new < old {
                    cx.fail(message!(
                        "leader-epoch-decreased",
                        "{name} goes back from epoch {old} to {new}"
                    ));
                }
                let old = was.controller_epoch;
                let new = now.controller_epoch;
                // In a migration, it is that of either quorum.
                if new < old && kafka.migration.is_none() {
                    cx.fail(message!(
                        "controller-epoch-decreased",
                        "{name} goes back from controller epoch {old} to {new}"
                    ));
                }
            }
            StateChange::RoleChanged(at, role) if role.epoch < role.previous_epoch => {
                let who = kafka.describe_replica(*at);
                let was = role.previous_epoch;
                let now = role.epoch;
                cx.fail(message!(
                    "replica-epoch-decreased",
                    "{who} goes back from epoch {was} to {now}"
                ));
            }
            StateChange::ControlSent { epoch, to, .. } => {
                self.sent.insert((*epoch, *to), cx.state.now);
            }
            StateChange::ControlApplied(request) => {
                cx.fail(self.obeys_outdated_request(request, kafka));
            }
            _ => {}
        }
    }
}

impl EpochFencing {
    /// Only considers requests that were sent when the broker already knew a higher epoch. Others
    /// are merely late.
    fn obeys_outdated_request(
        &self,
        request: &ControlRequest,
        kafka: &KafkaState,
    ) -> Option<Message> {
        let ControlRequest { by, from, epoch, previous_epoch, broker_epoch, api } = *request;
        let broker = kafka.broker(by);
        let name = &broker.name;
        let sent = *self.sent.get(&(epoch, broker.id))?;
        if epoch < previous_epoch && sent > broker.last_controller_epoch_at {
            return Some(message!(
                "stale-controller-obeyed",
                "{name} accepts {api} from controller {from} in epoch {epoch} after epoch \
                     {previous_epoch}"
            ));
        }
        let current = broker.broker_epoch?;
        let outdated = broker_epoch != BrokerEpoch::UNKNOWN && broker_epoch < current;
        (outdated && sent > broker.registered_at).then(|| {
            message!(
                "stale-broker-epoch-obeyed",
                "{name} accepts {api} for broker epoch {broker_epoch}, but its broker epoch \
                     is {current}"
            )
        })
    }
}

declare_check! {
    /// Another leader comes with a new epoch. With ZooKeeper, so does a smaller ISR that the
    /// leader has not asked for (`LeaderAndIsr.newLeaderAndIsr`).
    ///
    /// Brokers ignore a LeaderAndIsr request for an epoch that they know. To break it: keep the
    /// epoch in any decision of the controller.
    NewLeaderEpochs {
        name: "leader-epoch-bump",
        rule: "Decisions that a leader must learn of come with a new leader epoch.",
        subscription: Kafka(PartitionStateChanged { .. } | IsrShrinkRequested(_)),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct NewLeaderEpochs {
    /// The epochs whose leaders have asked for a smaller ISR.
    shrinking: SortedSet<(PartitionKey, LeaderEpoch)>,
}

impl Check for NewLeaderEpochs {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        if let StateChange::IsrShrinkRequested(at) = *change
            && let Some(leader) = kafka.replica(at)
        {
            self.shrinking.insert((at.partition, leader.epoch));
        }
        let StateChange::PartitionStateChanged { partition, was: Some(was), now } = change else {
            return;
        };
        let name = &kafka.partition(*partition).name;
        let epoch = now.leader_epoch;
        cx.mark_evaluated();
        if was.leader_epoch != epoch {
            return;
        }
        if was.leader != now.leader {
            cx.fail(message!(
                "leader-changed-in-epoch",
                "{name} changes its leader within epoch {epoch}"
            ));
        } else if now.isr.len() < was.isr.len()
            && kafka.metadata_owner() == MetadataOwner::ZooKeeper
            && !self.shrinking.contains(&(*partition, epoch))
        {
            cx.fail(message!(
                "isr-shrunk-in-epoch",
                "the controller shrinks the ISR of {name} within epoch {epoch}"
            ));
        }
    }
}

declare_check! {
    /// Two brokers that believe to be the leader of a partition have different epochs, and the
    /// one with the lower epoch commits nothing that an in-sync replica lacks.
    ///
    /// A leader without a connection to ZooKeeper cannot know that it was replaced. This is
    /// harmless only because its followers stop fetching from it. To break it: let it shrink its
    /// ISR without ZooKeeper.
    StaleLeader {
        name: "stale-leader-commits",
        rule: "A replaced leader commits nothing that the ISR lacks.",
        subscription: Kafka(RoleChanged(..) | HighWatermarkMoved { as_leader: true, .. }),
        exemptions: [LostRecords],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct StaleLeader;

impl Check for StaleLeader {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        match *change {
            StateChange::RoleChanged(at, role) if role.is_leader => {
                cx.mark_evaluated_if(role.epoch > LeaderEpoch(0));
                if let Some(message) = second_leader(at, &cx.state.kafka) {
                    // It depends on no record.
                    let offsets = Offset::ZERO..Offset::ZERO;
                    let nothing = Subject::Records { partition: at.partition, offsets };
                    cx.report(Detection::new(message).about([nothing]));
                }
            }
            StateChange::HighWatermarkMoved { at, to, as_leader: true, .. } => {
                if let Some(message) = commits_beyond_isr(at, to, cx) {
                    let last = Subject::record(at.partition, Offset(to.0 - 1));
                    cx.report(Detection::new(message).about([last]));
                }
            }
            _ => {}
        }
    }
}

fn second_leader(at: ReplicaKey, kafka: &KafkaState) -> Option<Message> {
    let epoch = kafka.replica(at)?.epoch;
    let mut replicas = kafka.partition(at.partition).replicas.iter().enumerate();
    let (other, _) = replicas.find(|(index, replica)| {
        let leads = replica.exists && replica.role == ReplicaRole::Leading;
        *index != at.broker.index() && leads && replica.epoch == epoch
    })?;
    let who = kafka.describe_replica(at);
    let other = &kafka.brokers[other].name;
    Some(message!("two-leaders", "{who} leads in epoch {epoch}, and so does {other}"))
}

fn commits_beyond_isr(at: ReplicaKey, to: Offset, cx: &mut CheckContext<'_>) -> Option<Message> {
    let kafka = &cx.state.kafka;
    let partition = kafka.partition(at.partition);
    let leader = partition.replica(at.broker)?;
    let epoch = leader.epoch;
    let newest = partition.state.as_ref()?.leader_epoch;
    if epoch >= newest || to <= leader.log_start {
        return None;
    }
    let is_deleted = kafka.topics_to_be_deleted.contains(&partition.name.topic);
    let lacks = |member: &&BrokerKey| {
        let replica = partition.replicas.get(member.index());
        let lost_data = replica.is_some_and(|replica| replica.lost_range.is_some());
        **member != at.broker
            && !partition.has_all_of(**member, leader, to)
            && !cx.skips(&partition.name, &[(is_deleted, SkipReason::BeingRemoved)])
            && !skips_replica(**member, partition, lost_data, cx)
    };
    let member = partition.isr.iter().find(lacks)?;
    let who = kafka.describe_replica(at);
    let member = &kafka.broker(*member).name;
    Some(message!(
        "stale-leader-commits",
        "{who} still leads in epoch {epoch} and commits up to {to}, although epoch {newest} \
             has started and the in-sync replica {member} lacks these records"
    ))
}

declare_check! {
    /// An elected leader was in the ISR before, unless unclean elections are allowed. With
    /// KIP-966, it may also be an eligible leader replica or the last leader.
    ///
    /// To break it: elect the first live replica. A new leader with an unchanged epoch also counts
    /// as an election.
    LeaderFromIsr {
        name: "leader-from-isr",
        rule: "New leaders come from the ISR, unless unclean elections are allowed.",
        subscription: Kafka(LedFromOutsideIsr { .. }),
    }
}

#[derive(Default)]
pub struct LeaderFromIsr;

impl Check for LeaderFromIsr {
    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.partitions.iter().any(|it| it.leader_changes > 0));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::LedFromOutsideIsr { partition, was, now } = change else {
            return;
        };
        let name = &cx.state.kafka.partition(*partition).name;
        let leader = now.leader;
        let is_election = was.leader_epoch < now.leader_epoch || was.leader != leader;
        if is_election && !cx.state.kafka.allows_unclean_election(name) {
            let isr: Vec<_> = was.isr.iter().map(ToString::to_string).collect();
            let isr = isr.join(", ");
            cx.fail(message!(
                "elected-outside-isr",
                "broker {leader} is elected for {name}, but the ISR was {isr}"
            ));
        }
    }
}
