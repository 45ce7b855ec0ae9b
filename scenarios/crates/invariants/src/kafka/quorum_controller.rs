//! The decisions of a KRaft controller: about the sessions of brokers, and about who may be in an
//! ISR or an ELR. `fenced-broker-in-isr` and `eligible-replicas-are-complete` are invariants of
//! Jack Vanlightly's TLA+ model of KIP-966.

use history::kafka::{KafkaState, MetadataOwner, StateChange};
use kafka_wire::id::{BrokerId, Offset, TopicPartition, Uuid};
use kraft::controller::{BrokerIds, ControllerEvent};
use kraft::metadata::{
    MetadataDelta, MetadataImage, MetadataRecord, PartitionChangeRecord, PartitionRegistration,
};
use locales::message;
use machine::{Instant, SortedMap};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};
use crate::skip::SkipReason;

/// The partitions that a change may have made wrong, each with its topic.
fn affected_partitions<'a>(
    change: &StateChange,
    kafka: &'a KafkaState,
) -> Vec<(&'a str, &'a PartitionRegistration)> {
    match change {
        StateChange::PartitionStateChanged { partition, .. } => {
            let name = &kafka.partition(*partition).name;
            kafka.metadata.partition(name).map(|it| (&*name.topic, it)).into_iter().collect()
        }
        StateChange::RecordCommitted(_, record) => match **record {
            MetadataRecord::RegisterBroker(_) | MetadataRecord::BrokerRegistrationChange(_) => {
                kafka.metadata.partitions().map(|(topic, it)| (&**topic, it)).collect()
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

declare_check! {
    /// A broker that is fenced or shutting down is in no ISR, except as the last member of a
    /// partition without a leader.
    ///
    /// It would block acks=all, and nobody would remove it when it dies. To break it: accept every
    /// ISR that a leader proposes (KIP-841).
    ActiveIsrMembers {
        name: "fenced-broker-in-isr",
        rule: "Brokers that are fenced or shutting down are in no ISR.",
        subscription: Kafka(PartitionStateChanged { .. } | RecordCommitted(..)),
    }
}

#[derive(Default)]
pub struct ActiveIsrMembers {
    /// Brokers that have been fenced since before the copy of a migration, which takes every ISR
    /// as it is.
    fenced_in_copy: Vec<BrokerId>,
}

impl Check for ActiveIsrMembers {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        if kafka.migration.is_some() && kafka.metadata_owner() != MetadataOwner::KRaft {
            self.fenced_in_copy = kafka.metadata.brokers.keys().copied().collect();
            return;
        }
        self.fenced_in_copy.retain(|id| !kafka.metadata.is_active(*id));
        for (topic, partition) in affected_partitions(change, kafka) {
            let PartitionRegistration { partition_id, isr, leader, .. } = partition;
            cx.mark_evaluated();
            if !leader.is_some() && isr.len() <= 1 {
                continue;
            }
            let name = format_args!("{topic}-{partition_id}");
            for id in isr.iter().filter(|id| !kafka.metadata.is_active(**id)) {
                if !cx.skips(&name, &[(self.fenced_in_copy.contains(id), SkipReason::CopiedIsr)]) {
                    cx.fail(message!(
                        "fenced-in-isr",
                        "broker {id} is fenced or shutting down, but in the ISR of {name}"
                    ));
                    break;
                }
            }
        }
    }
}

declare_check! {
    /// The ELR has no member of the ISR, is empty while the ISR has `min.insync.replicas`
    /// members, and loses a broker that registers after an unclean shutdown.
    ///
    /// Otherwise its members may lack committed records, which `isr-has-committed-records` would
    /// only see once they do. To break it: never remove anybody from the ELR.
    EligibleReplicas {
        name: "eligible-replicas-are-complete",
        rule: "Replicas are eligible leaders only while they cannot lack records.",
        subscription: Kafka(PartitionStateChanged { .. } | RecordCommitted(..) | BeganServing(_)),
    }
}

#[derive(Default)]
pub struct EligibleReplicas {
    /// A partition in whose ELR a broker was when it last registered.
    kept: SortedMap<BrokerId, Option<String>>,
}

impl Check for EligibleReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let partitions = affected_partitions(change, kafka);
        for (topic, PartitionRegistration { partition_id, isr, elr, .. }) in &partitions {
            cx.mark_evaluated_if(!elr.is_empty());
            let can_commit = isr.len() >= kafka.min_insync_replicas(topic);
            if elr.iter().any(|id| can_commit || isr.contains(id)) {
                let isr = BrokerIds(isr);
                let elr = BrokerIds(elr);
                cx.fail(message!(
                    "invalid-elr",
                    "{topic}-{partition_id} has the ELR {elr} with the ISR {isr}"
                ));
            }
        }
        match change {
            StateChange::RecordCommitted(_, record) => {
                let MetadataRecord::RegisterBroker(broker) = &**record else { return };
                let kept = partitions.iter().find(|(_, it)| it.elr.contains(&broker.broker_id));
                let kept = kept.map(|(topic, it)| format!("{topic}-{}", it.partition_id));
                self.kept.insert(broker.broker_id, kept);
            }
            StateChange::BeganServing(by) => {
                let broker = kafka.broker(*by);
                if let Some(Some(name)) = self.kept.remove(&broker.id)
                    && !broker.was_shutdown_clean
                {
                    let who = &broker.name;
                    cx.fail(message!(
                        "unclean-in-elr",
                        "{who} has stayed in the ELR of {name} after an unclean shutdown"
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_check! {
    /// Each process of a broker registers fenced. Its epoch is the offset of that record, or of
    /// the changes of partitions just before it. It serves clients only after it was unfenced.
    ///
    /// The epoch is all that tells the late requests of a dead process from those of its successor.
    /// To break it: keep the epoch of the previous registration.
    BrokerEpochs {
        name: "broker-epochs",
        rule: "A broker registers with a new epoch, and serves only once it is unfenced.",
        subscription: Kafka(RecordCommitted(..) | BeganServing(_)),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct BrokerEpochs {
    /// The registered incarnation of each broker.
    incarnations: SortedMap<BrokerId, Uuid>,
    /// The offset of the last record that has unfenced each broker.
    unfenced_at: SortedMap<BrokerId, Offset>,
    /// The offset after the last record that did not change a partition.
    changes_from: Offset,
}

impl Check for BrokerEpochs {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::RecordCommitted(offset, record) => match &**record {
                MetadataRecord::RegisterBroker(broker) => {
                    cx.mark_evaluated();
                    let id = broker.broker_id;
                    let epoch = broker.broker_epoch;
                    let previous = self.incarnations.insert(id, broker.incarnation_id);
                    let is_new = previous != Some(broker.incarnation_id);
                    if is_new && !(self.changes_from.0..=offset.0).contains(&epoch.0) {
                        cx.fail(message!(
                            "wrong-broker-epoch",
                            "broker {id} registers at offset {offset} with epoch {epoch}"
                        ));
                    } else if is_new && !broker.fenced {
                        cx.fail(message!(
                            "registered-unfenced",
                            "broker {id} registers without being fenced"
                        ));
                    }
                }
                MetadataRecord::BrokerRegistrationChange(change) if change.fenced < 0 => {
                    self.unfenced_at.insert(change.broker_id, *offset);
                }
                _ => {}
            },
            StateChange::BeganServing(by) => {
                let broker = kafka.broker(*by);
                let unfenced = self.unfenced_at.get(&broker.id).zip(broker.broker_epoch);
                let is_zk_broker =
                    kafka.migration.as_ref().is_some_and(|it| it.zk_brokers.contains(&broker.node));
                if !is_zk_broker
                    && self.incarnations.contains_key(&broker.id)
                    && unfenced.is_none_or(|(offset, epoch)| offset.0 < epoch.0)
                {
                    cx.fail(message!(
                        "serves-while-fenced",
                        "{broker} serves clients before it is unfenced",
                        broker = broker.name
                    ));
                }
            }
            _ => {}
        }
        if let StateChange::RecordCommitted(offset, record) = change
            && !matches!(**record, MetadataRecord::PartitionChange(_))
        {
            self.changes_from = Offset(offset.0 + 1);
        }
    }
}

declare_check! {
    /// A controller fences a broker for its silence only after it has itself been active, and
    /// without a heartbeat of it, for `broker.session.timeout.ms` on its own clock.
    ///
    /// Otherwise each failover of the controller takes all partitions offline. To break it: give
    /// brokers no new session. `partition-gets-leader` and `isr-follows-replicas` check that
    /// fencing is not late.
    BrokerSessions {
        name: "broker-fenced-early",
        rule: "A broker is not fenced before its session has timed out.",
        subscription: Kafka(ControllerActed { .. }),
    }
}

#[derive(Default)]
pub struct BrokerSessions {
    /// By controller: the last heartbeat of each broker, and under `None` the activation.
    last_contacts: SortedMap<(usize, Option<BrokerId>), Instant>,
}

impl Check for BrokerSessions {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::ControllerActed { by, event } = change else { return };
        let controller = &cx.state.kafka.controllers[*by];
        let now = cx.world.clock(controller.node).unwrap_or(cx.state.now);
        match **event {
            ControllerEvent::Activated { .. } => {
                self.last_contacts.retain(|(other, _), _| other != by);
                self.last_contacts.insert((*by, None), now);
            }
            ControllerEvent::SessionRenewed { broker, .. } => {
                self.last_contacts.insert((*by, Some(broker)), now);
            }
            ControllerEvent::SessionExpired(broker) => {
                cx.mark_evaluated();
                let contact = |with| self.last_contacts.get(&(*by, with)).copied();
                let silence =
                    now.duration_since(contact(Some(broker)).or(contact(None)).unwrap_or(now));
                let who = &controller.name;
                let timeout = controller.session_timeout;
                if silence < timeout {
                    cx.fail(message!(
                        "fenced-early",
                        "{who} fences broker {broker} after {silence} instead of {timeout}"
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_check! {
    /// The next controller may not have the others: a created topic would vanish, and a leader
    /// would use an ISR that nobody else knows. To break it: answer as soon as the records are
    /// written.
    CommittedResponses {
        name: "controller-answers-after-commit",
        rule: "The controller answers a request only when its records are committed.",
        subscription: Kafka(ControllerActed { .. }),
    }
}

#[derive(Default)]
pub struct CommittedResponses;

impl Check for CommittedResponses {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::ControllerActed { by, event } = change else { return };
        let ControllerEvent::WriteAnswered { api, offset } = **event else { return };
        let controller = &cx.state.kafka.controllers[*by];
        cx.mark_evaluated();
        let committed = cx.state.raft.replica(controller.node).and_then(|it| it.high_watermark);
        if committed.is_some_and(|committed| committed <= offset) {
            let who = &controller.name;
            cx.fail(message!(
                "response-before-commit",
                "{who} responds to {api} before its record at {offset} is committed"
            ));
        }
    }
}

declare_check! {
    /// They set the feature levels, without which no broker starts. To break it: write them at
    /// every activation, or at none if the first leader has failed (KAFKA-20839).
    BootstrapRecords {
        name: "bootstrap-records-once",
        rule: "The metadata log begins with the bootstrap records, and has them once.",
        subscription: Kafka(RecordCommitted(..)),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct BootstrapRecords {
    has_records: bool,
}

impl Check for BootstrapRecords {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::RecordCommitted(offset, record) = change else { return };
        cx.mark_evaluated();
        let is_first = !std::mem::replace(&mut self.has_records, true);
        let begins = match &**record {
            MetadataRecord::BeginTransaction(it) => it.name.as_deref() != Some("ZK Migration"),
            _ => false,
        };
        match (is_first, begins) {
            (true, false) => {
                cx.fail(message!("bootstrap-missing", "the metadata log has no bootstrap records"))
            }
            (false, true) => cx.fail(message!(
                "bootstrap-duplicated",
                "the bootstrap records are duplicated at offset {offset}"
            )),
            _ => {}
        }
    }
}

declare_check! {
    /// While the ISR is smaller than `min.insync.replicas`, a replica that is in it or in the
    /// ELR stays in one of them. Only its own restart, a reassignment, a change of that setting or
    /// an allowed unclean election ends that (KIP-966).
    ///
    /// Nothing is committed in that time, so it may be the last one with all committed records. To
    /// break it: elect the last leader although the ELR is not empty.
    LastingEligibility {
        name: "eligible-replicas-stay",
        rule: "Replicas stay eligible leaders while nothing can be committed.",
        subscription: Kafka(RecordCommitted(..)),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct LastingEligibility {
    /// Follows record by record. The history already has all records of a commit.
    image: MetadataImage,
}

impl LastingEligibility {
    fn dropped_replica(
        &self,
        change: &PartitionChangeRecord,
        cx: &CheckContext<'_>,
    ) -> Option<(BrokerId, TopicPartition)> {
        let kafka = &cx.state.kafka;
        let topic = self.image.topic_name(change.topic_id)?;
        let name = TopicPartition::new(topic.clone(), change.partition_id);
        let was = self.image.partition(&name)?;
        let mut now = was.clone();
        now.merge(change);
        let config = |key| self.image.dynamic_config(topic, BrokerId::NONE, key);
        let min_isr = was.replicas.len().min(config("min.insync.replicas")?.parse().ok()?);
        let may_be_unclean = kafka.allows_unclean_election(&name)
            || config("unclean.leader.election.enable")
                .map_or(kafka.limits.unclean_leader_election, |it| it.eq_ignore_ascii_case("true"));
        if now.isr.len() >= min_isr || (may_be_unclean && now.leader != was.leader) {
            return None;
        }
        cx.mark_evaluated();
        // A registration follows the changes that it causes, in the same batch.
        let registers = |id: BrokerId| {
            let process =
                |image: &MetadataImage| image.brokers.get(&id).map(|it| it.incarnation_id);
            process(&self.image) != process(&kafka.metadata)
        };
        let dropped = was.isr.iter().chain(&was.elr).find(|id| {
            now.replicas.contains(id)
                && !(now.isr.contains(id) || now.elr.contains(id) || registers(**id))
        })?;
        Some((*dropped, name))
    }
}

impl Check for LastingEligibility {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::RecordCommitted(_, record) = change else { return };
        if let MetadataRecord::PartitionChange(change) = &**record
            && self.image.is_elr_enabled()
            && let Some((id, name)) = self.dropped_replica(change, cx)
        {
            let message = message!(
                "eligible-replica-dropped",
                "broker {id} has all committed records of {name}, but is not eligible to \
                         lead it"
            );
            cx.fail_with(Anomaly::EligibilityLost(name), message);
        }
        self.image.replay(record, &mut MetadataDelta::default());
    }
}

declare_check! {
    /// The controller accepts an ISR only from a leader that knows the latest committed state of
    /// the partition (KIP-497).
    ///
    /// A leader that has learnt a later state no longer waits for the members of its old proposal.
    /// To break it: compare only the leader epoch.
    PartitionEpochFencing {
        name: "partition-epoch-fencing",
        rule: "The controller accepts no ISR with an outdated partition epoch.",
        subscription: Kafka(ControllerActed { .. }),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct PartitionEpochFencing;

impl Check for PartitionEpochFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::ControllerActed { by, event } = change else { return };
        let ControllerEvent::IsrAccepted { partition, partition_epoch } = &**event else { return };
        let kafka = &cx.state.kafka;
        let controller = &kafka.controllers[*by];
        cx.mark_evaluated();
        // A replaced controller accepts anything that fits its own state, but cannot commit it.
        if controller.active_epoch == Some(kafka.controller_epoch())
            && let Some(latest) = kafka.metadata.partition(partition).map(|it| it.partition_epoch)
            && *partition_epoch < latest
        {
            cx.fail(message!(
                "stale-isr-accepted",
                "{who} accepts an ISR for {partition} in partition epoch {partition_epoch}, \
                     although the current one is {latest}",
                who = controller.name
            ));
        }
    }
}
