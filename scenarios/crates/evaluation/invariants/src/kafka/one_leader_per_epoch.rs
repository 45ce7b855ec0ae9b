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
use crate::detection::{Detection, Subject};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

declare_invariant! {
    /// A partition's leader is in its ISR, which contains only assigned replicas. The ISR is
    /// never empty, unless eligible leader replicas are enabled.
    ///
    /// Example bugs: the last replica is removed from the ISR; a broker outside the ISR is made
    /// leader.
    LeaderInIsr {
        id: LeaderInIsr,
        rule: "The leader is in the ISR, and the ISR contains only assigned replicas.",
        subscription: Kafka(PartitionStateChanged { .. }),
    }
}

#[derive(Default)]
pub struct LeaderInIsr;

impl Invariant for LeaderInIsr {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                "the ISR of {name} contains broker {stranger}, which is not a replica"
            ));
        }
    }
}

declare_invariant! {
    /// In each leader epoch of a partition, at most one broker appends as leader, and only while it
    /// is the leader.
    ///
    /// All other replication invariants rely on epochs: if two brokers append in the same epoch,
    /// their logs cannot be reconciled. Example bug: a broker keeps appending after it becomes a
    /// follower.
    OneLeaderPerEpoch {
        id: OneLeaderPerEpoch,
        rule: "Two leaders never share an epoch.",
        subscription: Kafka(Appended { as_leader: true, .. } | TopicRemoved(_)),
    }
}

#[derive(Default)]
pub struct OneLeaderPerEpoch {
    /// For each partition, the broker that appended in each epoch, oldest first.
    writers: Vec<Vec<(LeaderEpoch, BrokerKey)>>,
}

impl Invariant for OneLeaderPerEpoch {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                "{who} appends records in epoch {epoch}, although it is not the leader in that \
                 epoch"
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
            "{who} appends as the leader of epoch {epoch}, but {other} already appended in that \
             epoch"
        ))
    }
}

declare_invariant! {
    /// A partition's epochs never decrease, either in the cluster metadata or on brokers. No broker
    /// accepts a request from an old controller, or a request addressed to one of its earlier
    /// registrations.
    ///
    /// Requests may arrive late, twice, or from a replaced controller, and only epochs identify
    /// them as stale. Example bug: a broker accepts every control request.
    EpochFencing {
        id: EpochFencing,
        rule: "Epochs never decrease, and brokers ignore stale requests.",
        subscription: Kafka(
            RoleChanged(..) | ControlSent { .. } | ControlApplied(_) | PartitionStateChanged { .. }
        ),
    }
}

#[derive(Default)]
pub struct EpochFencing {
    /// When the last control request was sent, keyed by controller epoch and destination broker.
    sent: SortedMap<(ControllerEpoch, BrokerId), Instant>,
}

impl Invariant for EpochFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                        "the leader epoch of {name} decreases from {old} to {new}"
                    ));
                }

                let old = was.controller_epoch;
                let new = now.controller_epoch;
                // During a migration, the controller epoch may come from either ZooKeeper or KRaft.
                if new < old && kafka.migration.is_none() {
                    cx.fail(message!(
                        "controller-epoch-decreased",
                        "the controller epoch of {name} decreases from {old} to {new}"
                    ));
                }
            }
            StateChange::RoleChanged(at, role) if role.epoch < role.previous_epoch => {
                let who = kafka.describe_replica(*at);
                let was = role.previous_epoch;
                let now = role.epoch;
                cx.fail(message!(
                    "replica-epoch-decreased",
                    "{who} reverts from epoch {was} to {now}"
                ));
            }
            StateChange::ControlSent { epoch, to, .. } => {
                self.sent.insert((*epoch, *to), cx.state.now);
            }
            StateChange::ControlApplied(request) => {
                cx.fail(self.stale_request_applied(request, kafka));
            }
            _ => {}
        }
    }
}

impl EpochFencing {
    /// Reports a stale request that a broker applied. Only requests that were sent after the broker
    /// learned of a higher epoch count; the others are merely late.
    fn stale_request_applied(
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
        if !outdated || sent <= broker.registered_at {
            return None;
        }
        Some(message!(
            "stale-broker-epoch-obeyed",
            "{name} accepts {api} for broker epoch {broker_epoch}, but its broker epoch \
             is {current}"
        ))
    }
}

declare_invariant! {
    /// Every leader change bumps the leader epoch. In ZooKeeper mode, so does an ISR shrink that
    /// the leader did not request (`LeaderAndIsr.newLeaderAndIsr`).
    ///
    /// Brokers ignore a LeaderAndIsr request for an epoch that they have already seen. Example bug:
    /// the controller changes the leader or shrinks the ISR without bumping the epoch.
    NewLeaderEpochs {
        id: LeaderEpochBump,
        rule: "The controller bumps the leader epoch for every change that a leader must act on.",
        subscription: Kafka(PartitionStateChanged { .. } | IsrShrinkRequested(_)),
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct NewLeaderEpochs {
    /// The epochs in which the leader requested an ISR shrink.
    shrinking: SortedSet<(PartitionKey, LeaderEpoch)>,
}

impl Invariant for NewLeaderEpochs {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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

declare_invariant! {
    /// If two brokers both consider themselves the leader of a partition, they have different
    /// epochs, and the broker with the lower epoch commits no records that an in-sync replica
    /// lacks.
    ///
    /// A leader that is disconnected from ZooKeeper cannot know that it has been replaced. This is
    /// harmless only because its followers stop fetching from it. Example bug: the stale leader
    /// shrinks its ISR without updating ZooKeeper.
    StaleLeader {
        id: StaleLeaderCommits,
        rule: "A replaced leader never commits records that an in-sync replica lacks.",
        subscription: Kafka(RoleChanged(..) | HighWatermarkMoved { as_leader: true, .. }),
        exemptions: [LostRecords],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct StaleLeader;

impl Invariant for StaleLeader {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match *change {
            StateChange::RoleChanged(at, role) if role.is_leader => {
                cx.mark_evaluated_if(role.epoch > LeaderEpoch(0));
                if let Some(message) = second_leader(at, &cx.state.kafka) {
                    // This violation involves no records, so its offset range is empty.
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
    Some(message!("two-leaders", "{who} and {other} are both leaders in epoch {epoch}"))
}

fn commits_beyond_isr(
    at: ReplicaKey,
    to: Offset,
    cx: &mut InvariantContext<'_>,
) -> Option<Message> {
    let kafka = &cx.state.kafka;
    let partition = kafka.partition(at.partition);
    let leader = partition.replica(at.broker)?;
    let epoch = leader.epoch;
    let newest = partition.state.as_ref()?.leader_epoch;
    if epoch >= newest || to <= leader.log_start {
        return None;
    }

    let is_deleted = kafka.topics_to_be_deleted.contains(&partition.name.topic);
    let member = partition.isr.iter().find(|member| {
        let replica = partition.replicas.get(member.index());
        let lost_data = replica.is_some_and(|replica| replica.lost_range.is_some());
        **member != at.broker
            && !partition.has_all_of(**member, leader, to)
            && !cx.skips(&partition.name, &[(is_deleted, ExemptionReason::BeingRemoved)])
            && !skips_replica(**member, partition, lost_data, cx)
    })?;

    let who = kafka.describe_replica(at);
    let member = &kafka.broker(*member).name;
    Some(message!(
        "stale-leader-commits",
        "{who} still leads in epoch {epoch} and commits up to offset {to}, although epoch {newest} \
         has started and the in-sync replica {member} lacks these records"
    ))
}

declare_invariant! {
    /// An elected leader was in the ISR before the election, unless unclean elections are allowed.
    /// With KIP-966, it may also be an eligible leader replica or the last known leader.
    ///
    /// Example bug: the controller elects the first live replica. A leader change without an epoch
    /// bump also counts as an election.
    LeaderFromIsr {
        id: LeaderFromIsr,
        rule: "New leaders come from the ISR, unless unclean elections are allowed.",
        subscription: Kafka(LedFromOutsideIsr { .. }),
    }
}

#[derive(Default)]
pub struct LeaderFromIsr;

impl Invariant for LeaderFromIsr {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(
            cx.state.kafka.partitions.iter().any(|partition| partition.leader_changes > 0),
        );
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                "broker {leader} is elected for {name}, but the ISR was [{isr}]"
            ));
        }
    }
}
