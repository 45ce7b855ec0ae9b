//! Records the impact on the service as a whole: its quorums, processes, sessions, locks, offset
//! commits and admin operations, and what its clients wait for.

mod client_errors;
mod commits;
mod locks;
mod obstacles;
mod phases;
mod quorums;
mod stalls;
mod waits;

use broker::event::BrokerEvent;
use history::NodeEvent;
use history::faults::FaultKind;
use history::waits::OUTAGE_MIN;
use invariants::InvariantSet;
use kafka_client::event::{AdminCommandResult, KafkaClientEvent, RequestFailure};
use kraft::controller::ControllerEvent;
use locales::Message;
use machine::{CloseReason, Instant, SortedMap};
use report::impact::{ExpiredSession, FailedOperation, Impact, NodeFailure};
use report::run::{ExecutedStep, Outage, Symptom, Work};
use report::time::{Micros, Period, duration};
use report::timeline::Timeline;
use scenario::action::ActionKind;
use scenario::plan::Plan;
use world::NodeId;
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};

use crate::deploy::Deployment;
use crate::observation::change_times::TimelineCursor;
use crate::observation::cluster_view::SimWorldQuery;
use client_errors::{ClientError, ClientErrorLog};
use commits::CommitLog;
use locks::LockLog;
use phases::{Awaited, PhaseLog};
use quorums::QuorumLog;
use stalls::StallLog;

#[derive(Debug, Default)]
pub(crate) struct ServiceLog {
    /// `None` on the wall clock, where the states of the voters are not observed continuously.
    quorums: Option<QuorumLog>,
    stalls: StallLog,
    phases: PhaseLog,
    cursor: TimelineCursor,
    commits: CommitLog,
    locks: LockLog,
    client_errors: ClientErrorLog,
    node_failures: Vec<NodeFailure>,
    /// The id of the step that each admin tool belongs to.
    steps_of_tools: SortedMap<NodeId, String>,
    running_operations: SortedMap<NodeId, FailedOperation>,
    failed_operations: Vec<FailedOperation>,
    expired_sessions: Vec<ExpiredSession>,
}

impl ServiceLog {
    pub fn new(plan: &Plan, deployment: &Deployment, is_real: bool) -> Self {
        let mut steps_of_tools = SortedMap::new();
        for (index, tool) in &deployment.admin_tools.of_steps {
            let step = &plan.steps[*index];
            if matches!(step.action.kind, ActionKind::Admin(_)) {
                steps_of_tools.insert(*tool, step.id.clone());
            }
        }
        Self {
            quorums: if is_real { None } else { Some(QuorumLog::default()) },
            commits: CommitLog::new(plan, deployment),
            locks: LockLog::new(plan),
            steps_of_tools,
            ..Self::default()
        }
    }

    /// Must be called after every notable event, step and exit, and at every tick.
    pub fn sample_quorums(
        &mut self,
        now: Instant,
        deployment: &Deployment,
        steps: &[ExecutedStep],
    ) {
        if let Some(quorums) = &mut self.quorums {
            quorums.sample(now, deployment, steps.is_empty());
        }
    }

    /// Records that a node has been unable to connect for a while.
    pub fn cannot_connect(&mut self, node: NodeId, reason: CloseReason, now: Instant) {
        self.client_errors.add(node, ClientError::CannotConnect(reason), now);
    }

    /// Records that a rolling restart has stopped or started a node.
    pub fn roll_advanced(&mut self, step: &str, now: Instant) {
        self.stalls.roll_advanced(step, now);
    }

    pub fn roll_given_up(&mut self, step: &str, reason: &Message, now: Instant) {
        let at = duration(now.as_micros());
        self.failed_operations.push(FailedOperation {
            step: step.to_owned(),
            action: "the rolling restart".to_owned(),
            period: Period { from: at, to: Some(at) },
            error: Some(format!("it {reason}")),
        });
    }

    /// Must be called at every tick, with the step ids of the rolling restarts that are waiting.
    pub fn sample_stalls(
        &mut self,
        now: Instant,
        invariants: &InvariantSet,
        waiting_rolls: &[&str],
        deployment: &Deployment,
        timeline: &Timeline,
    ) {
        if self.quorums.is_some() {
            let changed_at = self.cursor.advance(timeline, now).last;
            self.stalls.sample(changed_at, invariants, waiting_rolls, deployment);
            self.phases.sample(now, deployment, self.commits.late_commits(now));
        }
    }

    #[inline]
    pub fn on_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &NodeEvent,
        deployment: &Deployment,
        steps: &[ExecutedStep],
    ) {
        match event {
            NodeEvent::KafkaClient(event) => self.on_kafka_client_event(now, node, event, steps),
            NodeEvent::ZooKeeperClient(event) => {
                self.on_zookeeper_client_event(now, node, event, deployment, steps);
            }
            NodeEvent::ZooKeeper(QuorumPeerEvent::SessionExpired { session, .. }) => {
                // A leader without a quorum cannot commit the expiry.
                let history = &deployment.history;
                let leader = history
                    .leader(history.servers[&node].ensemble, &SimWorldQuery(&deployment.world));
                if leader == Some(node) && !history.abandoned_sessions.contains(session) {
                    self.session_expired(history.session_owner(*session), now, deployment);
                }
            }
            NodeEvent::Broker(BrokerEvent::Controller(ControllerEvent::BrokerFenced {
                broker,
                is_expired: true,
            })) => {
                // A restarted broker has no epoch yet, and the session was that of its predecessor.
                let kafka = &deployment.history.kafka;
                let broker = kafka.broker_by_id(*broker).map(|key| kafka.broker(key));
                let live = broker.filter(|broker| broker.is_alive && broker.broker_epoch.is_some());
                self.session_expired(live.map(|broker| broker.node), now, deployment);
            }
            _ => {}
        }
    }

    fn on_kafka_client_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &KafkaClientEvent,
        steps: &[ExecutedStep],
    ) {
        use KafkaClientEvent::*;
        match event {
            Consumed { .. } => self.commits.consumed(node, now),
            CommitAcknowledged | PartitionsAssigned { .. } => self.commits.settled(node, now),
            Retrying { reason, .. }
            | DeliveryFailed { reason, .. }
            | FetchFailed { reason, .. } => {
                self.client_errors.add(node, ClientError::Kafka(*reason), now);
            }
            GroupRequestRejected { code, .. }
            | ConsumerFailed { code, .. }
            | TransactionsFailed { code, .. } => {
                self.client_errors.add(node, ClientError::Kafka(RequestFailure::Error(*code)), now);
            }
            AdminCommandStarted { .. } => self.operation_started(node, steps),
            AdminCommandFinished { result, .. } => self.operation_finished(node, result, now),
            _ => {}
        }
    }

    fn on_zookeeper_client_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &ClientCnxnEvent,
        deployment: &Deployment,
        steps: &[ExecutedStep],
    ) {
        let at = duration(now.as_micros());
        match event {
            ClientCnxnEvent::Disconnected(reason) => {
                self.client_errors.add(node, ClientError::ZooKeeper(*reason), now);
            }
            ClientCnxnEvent::LockAcquired { .. } => {
                self.locks.acquired(deployment.world.name_of(node), at, steps);
            }
            ClientCnxnEvent::LockReleased { .. } => {
                self.locks.released(deployment.world.name_of(node), at);
            }
            _ => {}
        }
    }

    fn session_expired(&mut self, owner: Option<NodeId>, now: Instant, deployment: &Deployment) {
        if let Some(owner) = owner {
            let node = deployment.world.name_of(owner).to_owned();
            self.expired_sessions.push(ExpiredSession { node, at: duration(now.as_micros()) });
        }
    }

    fn operation_started(&mut self, tool: NodeId, steps: &[ExecutedStep]) {
        let id = self.steps_of_tools.get(&tool);
        let Some(step) = steps.iter().rfind(|step| Some(&step.id) == id) else { return };
        let operation = FailedOperation {
            step: step.id.clone(),
            action: step.action.clone(),
            period: Period { from: step.at, to: None },
            error: None,
        };
        self.running_operations.insert(tool, operation);
    }

    fn operation_finished(&mut self, tool: NodeId, result: &AdminCommandResult, now: Instant) {
        let Some(mut operation) = self.running_operations.remove(&tool) else { return };
        if result.exit_code != 0 {
            operation.period.to = Some(duration(now.as_micros()));
            operation.error = Some(admin_error(result));
            self.failed_operations.push(operation);
        }
    }

    /// Whether a group member has read records that it should have committed by now.
    pub fn has_late_commit(&self, now: Instant) -> bool {
        self.commits.late_commits(now).next().is_some()
    }

    pub fn process_paused(&mut self, node: NodeId, now: Instant) {
        self.commits.settled(node, now);
    }

    /// Records that a process has exited or has been killed.
    pub fn process_ended(&mut self, node: NodeId, now: Instant, deployment: &Deployment) {
        self.commits.settled(node, now);
        self.locks.released(deployment.world.name_of(node), duration(now.as_micros()));
    }

    /// Records an exit with an error. Must be called before the history learns of the exit.
    pub fn process_failed(
        &mut self,
        node: NodeId,
        error: &str,
        now: Instant,
        deployment: &Deployment,
    ) {
        let Deployment { clients, history, .. } = deployment;
        let is_server = deployment.cluster_nodes().any(|server| server == node);
        if !is_server && !clients.contains(&node) {
            return;
        }

        let name = deployment.world.name_of(node);
        let is_observed = !deployment.foreign_nodes.contains(&node);
        let is_startup = is_server && is_observed && !history.has_started(node);
        self.count_failure(name, error, is_startup, now);
    }

    /// Keeps one entry for each node, error and value of `is_startup`.
    fn count_failure(&mut self, name: &str, error: &str, is_startup: bool, now: Instant) {
        let earlier = self.node_failures.iter_mut().find(|earlier| {
            earlier.node == name && earlier.is_startup == is_startup && earlier.has_error(error)
        });
        match earlier {
            Some(earlier) => earlier.count += 1,
            None => self.node_failures.push(NodeFailure {
                node: name.to_owned(),
                at: duration(now.as_micros()),
                is_startup,
                error: error.to_owned(),
                count: 1,
            }),
        }
    }

    /// Adds everything to `impact`, which must already contain the client outages.
    pub fn finish(mut self, deployment: &Deployment, impact: &mut Impact) {
        let end = duration(deployment.history.now.as_micros());
        for outage in impact.outages.iter_mut().chain(&mut impact.slow_periods) {
            let client = deployment.nodes[&outage.client];
            outage.errors =
                self.client_errors.during(client, outage.period(), end, deployment.release);
            outage.phases = self.phases.of(client, outage.period(), |what| match what {
                Awaited::Work(Some(index)) => outage
                    .partitions
                    .contains(&deployment.history.kafka.partitions[index].name.to_string()),
                Awaited::Work(None) => true,
                Awaited::OffsetCommit => false,
            });
            outage.absent_members = absent_members(outage, deployment);
            outage.is_closing = is_closing(client, outage, deployment);
        }

        for &client in deployment.clients.iter().chain(self.steps_of_tools.keys()) {
            let name = deployment.world.name_of(client).to_owned();
            impact.waits.insert(name, waits::of(client, &deployment.history));
        }

        impact.stalls = self.stalls.finish(deployment.history.now);
        if let Some(quorums) = self.quorums {
            quorums.finish(deployment, impact);
        }

        self.failed_operations.extend(self.running_operations.into_values());
        self.failed_operations.sort_by_key(|operation| operation.period.from);
        impact.failed_operations = self.failed_operations;
        impact.commit_outages = self.commits.finish(deployment.history.now);
        for outage in &mut impact.commit_outages {
            let member = deployment.nodes[&outage.member];
            outage.phases =
                self.phases.of(member, outage.period, |what| what == Awaited::OffsetCommit);
        }
        impact.lock_handovers = self.locks.handovers;
        impact.node_failures = self.node_failures;
        impact.expired_sessions = self.expired_sessions;
    }
}

/// The tool's exception with its message. The message of a timeout only lists internal details.
fn admin_error(result: &AdminCommandResult) -> String {
    let error = result.error();
    let message = result.output.split_once(&format!("{error}: ")).map(|(_, rest)| rest);
    match message.unwrap_or(&result.output).lines().next() {
        Some(message) if error != "TimeoutException" && error != message => {
            format!("{error}: {message}")
        }
        _ => error.to_owned(),
    }
}

/// A process counts as down from its SIGTERM, so a wait within that time is a part of its shutdown.
fn is_closing(client: NodeId, outage: &Outage, deployment: &Deployment) -> bool {
    if outage.work != Work::Consume {
        return false;
    }
    let Some(to) = outage.to else { return false };
    let from = Instant::from_micros(outage.from.micros());
    let to = Instant::from_micros(to.micros());
    outage.symptom != Symptom::NoMemberReads
        && deployment.history.faults.between(to, to).any(|fault| {
            fault.node == client && fault.kind == FaultKind::Down && fault.from <= from
        })
}

/// See [`Outage::absent_members`].
fn absent_members(outage: &Outage, deployment: &Deployment) -> Vec<String> {
    let history = &deployment.history;
    let from = Instant::from_micros(outage.from.micros());
    let to = outage.to.map_or(history.now, |to| Instant::from_micros(to.micros()));
    let mut names = Vec::new();
    for fault in history.faults.between(from, to) {
        if matches!(fault.kind, FaultKind::Down | FaultKind::PowerLoss | FaultKind::Paused)
            && let Some(member) = history.kafka.client_on(fault.node)
            && member.group.is_some()
            && member.group.as_deref() == outage.group.as_deref()
            && if outage.symptom == Symptom::NoMemberReads {
                fault.from <= from + OUTAGE_MIN
            } else {
                member.name != outage.client
            }
        {
            names.push(member.name.clone());
        }
    }
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_loop_after_a_crash_with_the_same_error_is_one_entry() {
        let mut log = ServiceLog::default();
        for is_startup in [false, true, true, true] {
            log.count_failure("kafka-1", "the disk is full", is_startup, Instant::ZERO);
        }
        let counts: Vec<_> =
            log.node_failures.iter().map(|failure| (failure.is_startup, failure.count)).collect();
        assert_eq!(counts, [(false, 1), (true, 3)]);
    }
}
