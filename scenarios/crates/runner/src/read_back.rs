//! The read-back at the end of a run: a client reads everything through the protocol, and the
//! checks from outside compare it with what was asked and answered.
//!
//! The world goes on for that, without further steps and without other checks. Nothing of it enters
//! the fingerprint, the timeline or the history of the run.

use history::{NodeEvent, WorldQuery};
use invariants::{Anomaly, CheckFailure, CheckSet, KnownCauses, OutdatedAnswer};
use kafka_client::cluster_contents::Visibility;
use kafka_client::event::KafkaClientEvent;
use machine::{Duration, Instant};
use report::run::{InconclusiveKind, InconclusiveReason, Suspension};
use report::time::duration;
use scenario::plan::Plan;
use world::{Fault, NodeId, Output};

use crate::cluster_view::SimWorldQuery;
use crate::deploy::Deployment;
use crate::run_log::{Attribution, RunLog, panic_failure};

/// The pause before everything is read again, if a broker seems to be behind or has not answered.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// `transaction.max.timeout.ms`, and time for the coordinator to notice.
const TRANSACTION_TIME_MAX: Duration = Duration::from_secs(16 * 60);

/// What a read-back in progress works on.
pub(crate) struct ReadBack<'a> {
    pub plan: &'a Plan,
    pub deployment: &'a mut Deployment,
    pub checks: &'a mut CheckSet,
    pub known: &'a mut KnownCauses,
    pub log: &'a mut RunLog,
}

impl ReadBack<'_> {
    /// Advances the world and the history until everything is read, and returns the failures.
    pub fn run(mut self, client: NodeId) -> Vec<CheckFailure> {
        let end = self.now();
        let mut failures = Vec::new();
        let mut found = self.read_once(client);
        let limits = &self.deployment.history.kafka.limits;
        let failover_time = limits.max_failover_time();
        let limit = failover_time + limits.socket_timeout;
        while self.goes_on(&mut found, &mut failures)
            && (self.may_read_more() && self.now() <= end + failover_time
                || self.has_open_results() && self.now() <= end + TRANSACTION_TIME_MAX)
        {
            found = self.read_again(client);
        }
        let mut outdated = self.checks.take_outdated_answers();
        while self.goes_on(&mut found, &mut failures) && !outdated.is_empty() {
            let history = &self.deployment.history;
            let world = SimWorldQuery(&self.deployment.world);
            let stable = self.checks.read_brokers_stable_for(history, &world);
            if self.now() > end + limit {
                let outdated = outdated.into_iter().map(|answer| answer.failure);
                if stable > Some(limit) {
                    failures.extend(outdated);
                } else {
                    self.log.undecided_checks.extend(outdated.map(|failure| failure.check.name));
                }
                break;
            }
            found = self.read_again(client);
            let earlier = std::mem::replace(&mut outdated, self.checks.take_outdated_answers());
            outdated.retain(|answer: &OutdatedAnswer| earlier.iter().any(|it| it.is_like(answer)));
        }
        failures
    }

    /// Moves the new ones of `found` to `failures`. Returns whether the run can still pass: a
    /// scenario may accept a known issue, which must not hide what a later attempt would show.
    fn goes_on(&self, found: &mut Vec<CheckFailure>, failures: &mut Vec<CheckFailure>) -> bool {
        found.retain(|failure| !failures.contains(failure));
        failures.append(found);
        failures.iter().all(|CheckFailure { anomaly, subjects, .. }| {
            Attribution::find(anomaly.as_ref(), subjects, self.known, self.deployment).is_some()
        })
    }

    fn now(&self) -> Instant {
        self.deployment.world.now()
    }

    /// Whether something was not read, and a broker runs that could take it over.
    fn may_read_more(&self) -> bool {
        let Deployment { world, brokers, history, .. } = &*self.deployment;
        let Some(unread) = &self.log.unread else {
            return brokers.iter().any(|broker| world.is_up(*broker));
        };
        let kafka = &history.kafka;
        let mut partitions =
            unread.iter().filter_map(|it| kafka.find_partition(&it.topic, it.partition));
        partitions.any(|partition| {
            let mut electable = partition.isr.iter().chain(&partition.elr);
            electable.any(|broker| world.is_up(kafka.broker(*broker).node))
        })
    }

    /// Whether the application has left a transaction open.
    fn has_open_results(&self) -> bool {
        let mut batches = self.log.application_logs.values().flat_map(|log| &log.batches);
        batches.any(|batch| batch.visibility == Visibility::Unstable)
    }

    fn read_again(&mut self, client: NodeId) -> Vec<CheckFailure> {
        let mut failures = self.advance_unobserved(self.now() + RETRY_INTERVAL, None);
        failures.extend(self.read_once(client));
        failures
    }

    fn read_once(&mut self, client: NodeId) -> Vec<CheckFailure> {
        self.deployment.world.apply(&Fault::Restart { node: client });
        self.advance_unobserved(Instant::NEVER, Some(client))
    }

    /// Lets the world go on until a time, or until this client exits.
    fn advance_unobserved(&mut self, until: Instant, client: Option<NodeId>) -> Vec<CheckFailure> {
        let Self { plan, deployment, checks, known, log } = self;
        let world = &mut deployment.world;
        let history = &mut deployment.history;
        let mut failures = Vec::new();
        while let Some(step) = world.step_until(until) {
            let node = step.node;
            let at = step.at;
            let has_exited = step.outputs.iter().any(|it| matches!(it, Output::Exited { .. }));
            if let Some(panic) = step.panicked.clone() {
                return vec![panic_failure(world.name_of(node), &panic)];
            }
            let events = world.take_events();
            history.now = at;
            for event in &events {
                history.apply_event(at, node, event);
                known.on_event(node, event, history);
                let NodeEvent::KafkaClient(event) = event else { continue };
                let found =
                    checks.on_kafka_client_event(node, event, history, &SimWorldQuery(world));
                if let KafkaClientEvent::ReadBack(contents) = event {
                    failures.extend(found);
                    log.read_back = Some(contents.to_string());
                    for topic in plan.application.iter().flat_map(|it| it.topics()) {
                        let own = contents.logs.iter().filter(|(name, _)| *name.topic == *topic);
                        log.application_logs
                            .extend(own.map(|(name, it)| (name.clone(), it.clone())));
                    }
                    if !contents.is_empty() {
                        let unread = log.unread.get_or_insert_with(|| contents.unread_partitions());
                        unread.retain(|partition| !contents.logs.contains_key(partition));
                    }
                }
            }
            world.recycle_events(events);
            if has_exited {
                history.process_exited(node);
                if client == Some(node) {
                    return failures;
                }
            }
        }
        world.advance_to(until);
        failures
    }
}

/// The reason why the run is inconclusive, if the read-back has missed something that a healthy
/// broker should have served. `deployment` is as the read-back has left it.
pub(crate) fn unexplained_gap(
    client: NodeId,
    deployment: &Deployment,
    known: &KnownCauses,
    log: &RunLog,
) -> Option<InconclusiveReason> {
    let Deployment { history, world, .. } = deployment;
    let kafka = &history.kafka;
    let world = SimWorldQuery(world);
    let quorum_leader = history.quorum_leader(&world)?;
    let can_serve = |node: NodeId| {
        world.is_healthy(node)
            && deployment.is_advertised_to(client, node)
            && world.has_healthy_connection(client, node)
            && kafka.is_registered(node)
            && kafka.broker_on(node).is_some_and(|broker| broker.is_serving)
            && (node == quorum_leader || world.has_healthy_connection(node, quorum_leader))
    };
    let message = match &log.unread {
        None => {
            let broker = kafka.brokers.iter().find(|broker| can_serve(broker.node))?;
            format!("no broker answered the final read-back, although {} is healthy", broker.name)
        }
        Some(unread) => unread.iter().find_map(|name| {
            let partition = kafka.find_partition(&name.topic, name.partition)?;
            let leader = kafka.broker(partition.confirmed_leader?);
            let anomaly = Anomaly::NoLeader(name.clone());
            // A new leader serves no offsets until it has committed a record (KIP-207).
            let is_readable =
                partition.isr.iter().all(|member| can_serve(kafka.broker(*member).node))
                    && partition.isr.len() >= kafka.effective_min_isr(partition)
                    && !partition.may_be_corrupt
                    && !kafka.topics_to_be_deleted.contains(&name.topic)
                    && known.explain(&anomaly, history, &world).is_none();
            let leader = &leader.name;
            is_readable.then(|| format!("{name} could not be read back from its leader {leader}"))
        })?,
    };
    Some(InconclusiveKind::ReadBackFailed.with(message))
}

/// What the read-back could not evaluate. `deployment` is as the read-back has left it.
pub(crate) fn suspensions(log: &RunLog, deployment: &Deployment, end: Instant) -> Vec<Suspension> {
    const OF_LOGS: [&str; 3] =
        ["log-has-what-was-written", "compaction-keeps-latest", "exactly-once"];
    const OF_GROUPS: [&str; 1] = ["group-offsets-as-committed"];
    let not_read = |subject: Option<String>, checks: &[&'static str]| {
        let reason = "it could not be read back after the run";
        let mut suspension =
            Suspension::new("not-read-back", reason, duration(end.as_micros()), checks.to_vec());
        suspension.subject = subject;
        suspension
    };
    let Some(partitions) = &log.unread else {
        return vec![not_read(None, &[&OF_LOGS[..], &OF_GROUPS].concat())];
    };
    let mut all: Vec<_> =
        partitions.iter().map(|name| not_read(Some(name.to_string()), &OF_LOGS)).collect();
    let kafka = &deployment.history.kafka;
    let is_up = |leader| deployment.world.is_up(kafka.broker(leader).node);
    for group in kafka.readers.iter().filter(|reader| reader.is_group) {
        let stored_in = kafka.offsets_partition(&group.name);
        if stored_in.is_some_and(|partition| !partition.confirmed_leader.is_some_and(is_up)) {
            all.push(not_read(Some(group.name.to_string()), &OF_GROUPS));
        }
    }
    if !log.undecided_checks.is_empty() {
        let reason = "a broker with a fault took part in the read-back, and may only be behind";
        let checks = log.undecided_checks.iter().copied().collect();
        all.push(Suspension::new("outdated-response", reason, duration(end.as_micros()), checks));
    }
    all
}
