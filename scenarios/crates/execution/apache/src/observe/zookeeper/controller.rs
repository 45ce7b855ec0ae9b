//! The `KafkaController` of one ZooKeeper-mode broker process. Its decisions are read from the
//! znodes that it writes, and their reasons from its log.

use std::collections::{BTreeMap, BTreeSet};

use broker::event::{BrokerEvent, Reassignment, StateChangeReason};
use broker::zk::znode::{self, BrokerInfo, TopicPartitionState};
use kafka_wire::Api;
use kafka_wire::id::{BrokerId, ControllerEpoch, TopicPartition};
use locales::{Phrase, phrase};
use machine::Conn;
use process::Activity;
use zookeeper::jute::Malformed;
use zookeeper::wire::client::{MultiResult, Request, Response, error_code};

use super::broker_session::{HANDSHAKE_PREFIX, ZkConnection};
use super::text::{address_of, number_after};
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;
use crate::observe::wire::KafkaMessage;

/// The expected version of an unconditional write.
const ANY_VERSION: i32 = -1;

/// A partition's entry in its topic's znode.
#[derive(PartialEq, Eq)]
struct ReplicaAssignment {
    replicas: Vec<BrokerId>,
    change: Reassignment,
}

impl ReplicaAssignment {
    fn is_reassigning(&self) -> bool {
        self.change != Reassignment::default()
    }

    fn origin(&self) -> Vec<BrokerId> {
        without(&self.replicas, &self.change.adding)
    }

    fn target(&self) -> Vec<BrokerId> {
        without(&self.replicas, &self.change.removing)
    }
}

enum KafkaZnode {
    Broker(BrokerId, BrokerInfo),
    Topic(Vec<(TopicPartition, ReplicaAssignment)>),
    PartitionState(TopicPartition, TopicPartitionState),
    Config(String, machine::SortedMap<String, String>),
}

#[derive(Default)]
pub struct ZkController {
    chroot: String,
    /// The address of each outgoing connection.
    addresses: BTreeMap<Conn, String>,
    zk_connections: BTreeMap<Conn, ZkConnection>,
    /// Set while this broker considers itself the controller.
    epoch: Option<ControllerEpoch>,
    resignation_reason: Option<Phrase>,
    /// Why the controller is moving leaders, unless it is because they are offline.
    election_reason: Option<StateChangeReason>,
    /// The reassignments that clients requested. A cancellation has no target.
    requested_targets: BTreeSet<(TopicPartition, Option<Vec<BrokerId>>)>,
    // The znodes as this broker last read or wrote them.
    brokers_by_address: BTreeMap<String, BrokerId>,
    assignments: BTreeMap<TopicPartition, ReplicaAssignment>,
    states: BTreeMap<TopicPartition, TopicPartitionState>,
}

impl ZkController {
    pub fn new(zookeeper_connect: &str) -> Self {
        let chroot = zookeeper_connect.trim_start_matches(|c| c != '/').trim_end_matches('/');
        Self { chroot: chroot.to_owned(), ..Self::default() }
    }

    pub fn on_activity(
        &mut self,
        activity: &Activity,
        cx: &mut Observed<'_>,
    ) -> Result<(), Malformed> {
        match activity {
            Activity::Stopping => {
                self.resignation_reason =
                    Some(phrase!("resign-shutdown", "the broker is shutting down"));
            }
            Activity::Connecting { conn, address } => {
                self.addresses.insert(*conn, address.clone());
            }
            Activity::Sent { conn, bytes } => {
                if bytes.starts_with(HANDSHAKE_PREFIX)
                    && let Some(server) = self.addresses.remove(conn)
                {
                    self.zk_connections.insert(*conn, ZkConnection::new(&server));
                }

                let Some(connection) = self.zk_connections.get_mut(conn) else { return Ok(()) };
                for request in connection.sent(bytes)? {
                    self.on_request(&request, cx);
                }
            }
            Activity::Received { conn, bytes } => {
                let Some(connection) = self.zk_connections.get_mut(conn) else { return Ok(()) };
                for (request, response) in connection.received(bytes, cx)? {
                    self.on_response(&request, response, cx);
                }
            }
            Activity::Closed { conn } => {
                self.addresses.remove(conn);
                if let Some(connection) = self.zk_connections.remove(conn) {
                    connection.closed(cx);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns `None` if a relevant line has an unknown format.
    pub fn on_log_line(&mut self, line: &LogLine<'_>, cx: &mut Observed<'_>) -> Option<()> {
        let text = line.message;
        if line.logger == "org.apache.zookeeper.ClientCnxn" {
            if text.starts_with("Client session timed out") {
                for connection in self.zk_connections.values_mut() {
                    connection.has_timed_out = true;
                }
            } else if text.contains("has expired") {
                self.resignation_reason =
                    Some(phrase!("resign-session-expired", "its session has expired"));
            }
        }

        if line.logger != "kafka.controller.KafkaController" {
            return Some(());
        }

        if text.contains("successfully elected as the controller") {
            let epoch = number_after(text, "Epoch incremented to ", 10)?;
            let epoch = ControllerEpoch(epoch.try_into().ok()?);
            self.epoch = Some(epoch);
            self.resignation_reason = None;
            self.election_reason = None;
            cx.emit(BrokerEvent::ControllerElected { epoch });
        } else if text.ends_with("] Resigned")
            && let Some(epoch) = self.epoch.take()
        {
            let replaced = phrase!("resign-replaced", "another broker is the controller");
            let reason = self.resignation_reason.unwrap_or(replaced);
            cx.emit(BrokerEvent::ControllerResigned { epoch, reason });
        } else if text.contains("Newly added brokers: ") {
            let ids = |label: &str| -> Option<std::sync::Arc<[BrokerId]>> {
                let list = text.split_once(label)?.1.split_once(", ")?.0;
                list.split_terminator(',').map(|id| id.parse().ok().map(BrokerId)).collect()
            };
            let new = ids("added brokers: ")?;
            let dead = ids("deleted brokers: ")?;
            let bounced = ids("bounced brokers: ")?;
            self.election_reason = None;
            if new.len() + dead.len() + bounced.len() > 0 {
                cx.emit(BrokerEvent::BrokersChanged { new, dead, bounced });
            }
        } else if text.contains("Starting replica leader election") {
            self.election_reason =
                text.contains("(PREFERRED)").then_some(StateChangeReason::Preferred);
        } else if text.contains("Shutting down broker") {
            self.election_reason = Some(StateChangeReason::ControlledShutdown);
        } else if text.contains("being reassigned, is") {
            self.election_reason = Some(StateChangeReason::Reassignment);
        }
        Some(())
    }

    /// Returns `None` if a relevant request cannot be decoded or has an unknown destination.
    pub fn on_message(&mut self, message: &KafkaMessage, cx: &mut Observed<'_>) -> Option<()> {
        use kafka_wire::Request::*;
        if message.response_frame.is_some() {
            return Some(());
        }

        match message.api() {
            Some(Api::AlterPartitionReassignments) => {
                let AlterPartitionReassignments(request) = message.request()? else { return None };
                for topic in &request.topics {
                    for partition in &topic.partitions {
                        let name = TopicPartition::new(&**topic.name, partition.partition_index);
                        self.requested_targets.insert((name, partition.replicas.clone()));
                    }
                }
            }
            Some(api @ (Api::LeaderAndIsr | Api::UpdateMetadata | Api::StopReplica))
                if !message.is_server =>
            {
                let controller_epoch = ControllerEpoch(match message.request()? {
                    LeaderAndIsr(request) => request.controller_epoch,
                    UpdateMetadata(request) => request.controller_epoch,
                    StopReplica(request) => request.controller_epoch,
                    _ => return None,
                });
                let to = *self.brokers_by_address.get(self.addresses.get(&message.conn)?)?;
                cx.emit(BrokerEvent::ControlRequestSent { to, controller_epoch, api: api.name() });
            }
            _ => {}
        }
        Some(())
    }

    /// Reports the intention behind a new assignment, before ZooKeeper can commit it.
    fn on_request(&self, request: &Request, cx: &mut Observed<'_>) {
        let Some(KafkaZnode::Topic(written)) = self.written_by(request) else { return };
        if let Request::SetData { version: ANY_VERSION, .. } = request
            && let Some((first, _)) = written.first()
        {
            let read = written.iter().filter(|(name, _)| self.assignments.contains_key(name));
            return cx.emit(BrokerEvent::AddsPartitionsUnconditionally {
                topic: first.topic.clone(),
                read: read.map(|(_, assignment)| assignment.replicas.clone()).collect(),
                total: written.len() as u32,
            });
        }

        for (partition, now) in written {
            let Some(was) = self.assignments.get(&partition) else { continue };
            let origin = was.origin();
            let target = now.target();
            if target == was.target() {
                continue;
            }

            // A change that nobody requested is not a reassignment. The invariants report it.
            let requested = &self.requested_targets;
            let is_cancellation =
                target == origin && requested.contains(&(partition.clone(), None));
            if is_cancellation || requested.contains(&(partition.clone(), Some(target.clone()))) {
                let adding = without(&target, &origin);
                let change = Reassignment { adding, removing: without(&origin, &target) }.into();
                let target = target.into();
                cx.emit(BrokerEvent::ReassignmentStarted { partition, target, change });
            }
        }
    }

    fn on_response(&mut self, request: &Request, response: Response, cx: &mut Observed<'_>) {
        let znode = match (request, response) {
            (Request::GetData { path, .. }, Response::Data { data: Some(data), .. }) => {
                self.parse(path, &data)
            }
            // The controller wraps each write in a multi that first checks its epoch.
            (Request::Multi(_), Response::Multi(results)) => {
                let (Some(znode), [_, result]) = (self.written_by(request), &results[..]) else {
                    return;
                };
                self.on_controller_write(&znode, result, cx);
                if matches!(result, MultiResult::Error { .. }) { None } else { Some(znode) }
            }
            _ => None,
        };

        match znode {
            Some(KafkaZnode::Broker(id, info)) => {
                for endpoint in &info.endpoints {
                    self.brokers_by_address.insert(address_of(&endpoint.host, endpoint.port), id);
                }
            }
            Some(KafkaZnode::Topic(assignments)) => self.assignments.extend(assignments),
            Some(KafkaZnode::PartitionState(name, state)) => {
                self.states.insert(name, state);
            }
            Some(KafkaZnode::Config(topic, read)) => {
                cx.emit(BrokerEvent::ConfigRead { topic: topic.into(), read: read.into() });
            }
            None => {}
        }
    }

    fn on_controller_write(&self, znode: &KafkaZnode, result: &MultiResult, cx: &mut Observed<'_>) {
        if let (KafkaZnode::Topic(written), MultiResult::SetData { .. }) = (znode, result) {
            for (name, now) in written {
                if !now.is_reassigning() && self.assignments.get(name).is_some_and(|was| was != now)
                {
                    cx.emit(BrokerEvent::ReassignmentCompleted { partition: name.clone() });
                }
            }
        }

        let KafkaZnode::PartitionState(name, now) = znode else { return };
        let partition = name.clone();
        let isr = now.isr[..].into();
        let was = self.states.get(name);
        // Only an ISR change that the leader requested keeps the leader epoch.
        let is_from_leader = was.is_some_and(|was| was.leader_epoch == now.leader_epoch);
        let reason = match (result, was) {
            (MultiResult::Error { code: error_code::NODE_EXISTS }, _) => {
                return cx.emit(BrokerEvent::NewPartitionAbandoned { partition });
            }
            (MultiResult::Error { code: error_code::BAD_VERSION }, _) if is_from_leader => {
                return cx.emit(BrokerEvent::IsrWriteConflicted { partition, isr });
            }
            (MultiResult::Create { .. }, _) => StateChangeReason::Created,
            (MultiResult::SetData { .. }, Some(was)) if !is_from_leader => {
                self.reason_for(name, was, now)
            }
            _ => return,
        };

        cx.emit(BrokerEvent::LeaderAndIsrWritten {
            partition,
            controller_epoch: now.controller_epoch,
            leader: now.leader,
            epoch: now.leader_epoch,
            isr,
            reason,
        });
    }

    fn reason_for(
        &self,
        name: &TopicPartition,
        was: &TopicPartitionState,
        now: &TopicPartitionState,
    ) -> StateChangeReason {
        let keeps_leader = now.leader == was.leader;
        if !now.leader.is_some() || keeps_leader && now.isr != was.isr {
            StateChangeReason::ReplicaOffline
        } else if !was.isr.contains(&now.leader) {
            StateChangeReason::Unclean
        } else if keeps_leader
            && self.assignments.get(name).is_some_and(ReplicaAssignment::is_reassigning)
        {
            StateChangeReason::Reassignment
        } else {
            self.election_reason.unwrap_or(StateChangeReason::Offline)
        }
    }

    fn written_by(&self, request: &Request) -> Option<KafkaZnode> {
        match request {
            Request::Multi(parts) => self.written_by(parts.last()?),
            Request::Create { path, data, .. } | Request::SetData { path, data, .. } => {
                self.parse(path, data.as_ref()?)
            }
            _ => None,
        }
    }

    fn parse(&self, path: &str, json: &[u8]) -> Option<KafkaZnode> {
        let parts: Vec<_> = path.strip_prefix(&self.chroot)?.split('/').skip(1).collect();
        Some(match parts[..] {
            ["brokers", "ids", id] => {
                KafkaZnode::Broker(BrokerId(id.parse().ok()?), BrokerInfo::from_json(json)?)
            }
            ["brokers", "topics", topic] => {
                let changes = znode::reassignments_from_json(json);
                let mut assignments = Vec::new();
                for (number, replicas) in znode::topic_from_json(json)? {
                    let change = changes.get(&number).cloned().unwrap_or_default();
                    let partition = TopicPartition::new(topic, number);
                    assignments.push((partition, ReplicaAssignment { replicas, change }));
                }
                KafkaZnode::Topic(assignments)
            }
            ["brokers", "topics", topic, "partitions", number, "state"] => {
                let name = TopicPartition::new(topic, number.parse().ok()?);
                KafkaZnode::PartitionState(name, TopicPartitionState::from_json(json)?)
            }
            ["config", "topics", topic] => {
                KafkaZnode::Config(topic.to_owned(), znode::config_from_json(json)?)
            }
            _ => return None,
        })
    }
}

fn without(all: &[BrokerId], removed: &[BrokerId]) -> Vec<BrokerId> {
    all.iter().copied().filter(|id| !removed.contains(id)).collect()
}
