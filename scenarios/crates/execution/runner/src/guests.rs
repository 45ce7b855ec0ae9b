//! Runs a test's guest programs as [`UserCode`], and reports the faults that they could not notice.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use cluster::{Broker, Cluster};
use machine::{Duration, Instant, SortedSet};
use report::run::InconclusiveKind;
use scenario::action::{ActionKind, DiskAction};
use scenario::plan::{Plan, PlannedStep, Trigger};
use world::guests::{AwaitedPoint, GuestExecutor, GuestPrograms, GuestRun, GuestSetup, UsedTopic};
use world::{DiskFault, Fault, NodeId};

use crate::deploy::Deployment;
use crate::deploy::user_code::{FinishedRun, UserCode, UserCodeResults, UserCodeRun};

pub struct Guests(pub Arc<dyn GuestPrograms>);

impl UserCode for Guests {
    fn deploy(
        &self,
        plan: &Plan,
        cluster: &Cluster,
        deployment: &mut Deployment,
        has_log: bool,
    ) -> Option<Rc<dyn UserCodeRun>> {
        let brokers = Vec::from_iter(cluster.brokers.iter().map(Broker::client_address));
        let groups = plan.clients.iter().filter_map(|client| client.work.group());
        let topics = plan.clients.iter().filter_map(|client| client.work.topic());
        let executor = self.0.begin(GuestSetup {
            seed: plan.seed,
            nodes: deployment.add_guests(plan, &self.0),
            bootstrap_servers: brokers.join(","),
            zookeeper_connect: cluster.connect_string.clone(),
            kafka_version: deployment.release.to_string(),
            workload_groups: groups.map(str::to_owned).collect(),
            has_log,
            awaited_points: plan
                .steps
                .iter()
                .filter_map(|step| awaited_point(step, plan))
                .collect(),
        });
        Some(Rc::new(RunningGuests {
            nodes: deployment.guests.clone(),
            executor: Cell::new(Some(executor)),
            faults: RefCell::default(),
            declared_topics: cluster.topics.iter().map(|topic| topic.name.to_string()).collect(),
            topics_of_clients: topics.map(str::to_owned).collect(),
            used_topics: RefCell::default(),
        }))
    }

    fn has_guests(&self) -> bool {
        true
    }
}

fn awaited_point(step: &PlannedStep, plan: &Plan) -> Option<AwaitedPoint> {
    let Trigger::OnPoint { name, from, to, after } = &step.trigger else { return None };
    // Only a step that names one guest is certain to hit it.
    let is_executed = !plan.left_out.contains(&step.id);
    let target = |is_kind: bool| (is_kind && is_executed).then(|| step.action.targets.to_string());
    let kind = &step.action.kind;
    let is_crash = matches!(kind, ActionKind::Kill | ActionKind::PowerLoss);
    let is_disk_error =
        matches!(kind, ActionKind::Disk(DiskAction::FailWrites | DiskAction::FailSyncs));
    Some(AwaitedPoint {
        name: name.clone(),
        times: *from..*to,
        crashes: target(is_crash && *after == Duration::ZERO),
        fails_disk_of: target(is_disk_error),
    })
}

struct RunningGuests {
    nodes: Vec<NodeId>,
    /// `None` while the executor is in control, and after the run.
    executor: Cell<Option<Box<dyn GuestExecutor>>>,
    /// After the run, only the faults that the guests could not notice.
    faults: RefCell<GuestFaults>,
    declared_topics: Vec<String>,
    topics_of_clients: Vec<String>,
    /// Set at the end of a complete run.
    used_topics: RefCell<Vec<UsedTopic>>,
}

/// The faults that guests would not notice if they used the standard library's clock or files.
#[derive(Default)]
struct GuestFaults {
    skewed_clocks: SortedSet<NodeId>,
    has_disk_fault: bool,
}

impl UserCodeRun for RunningGuests {
    fn start(&self, _: Instant) -> Vec<NodeId> {
        self.nodes.clone()
    }

    fn advance(&self, run: &mut dyn GuestRun) {
        let mut executor = self.executor.take().expect("the run has not ended");
        executor.run(run);
        self.executor.set(Some(executor));
    }

    fn on_step(&self, step: &PlannedStep, faults: &[Fault], deployment: &Deployment) {
        use DiskFault::{LoseRenames, Stall, SyncLatency, TornTail};
        let mut seen = self.faults.borrow_mut();
        for fault in faults {
            match fault {
                Fault::Clock { node, .. } if self.nodes.contains(node) => {
                    seen.skewed_clocks.insert(*node);
                }
                // Random faults include these by default, whether or not the guests have files.
                Fault::Disk {
                    fault: Stall | SyncLatency { .. } | TornTail(_) | LoseRenames(_),
                    ..
                } if step.is_best_effort => {}
                Fault::Disk { node, .. } => seen.has_disk_fault |= self.nodes.contains(node),
                Fault::PowerLoss { host } if !step.is_best_effort => {
                    seen.has_disk_fault |=
                        self.nodes.iter().any(|&guest| deployment.world.host_of(guest) == *host);
                }
                _ => {}
            }
        }
    }

    /// Runs the final checks if the run is complete, and ends the guests' tasks.
    fn stop(&self, run: &mut dyn GuestRun, is_complete: bool) {
        let executor = self.executor.take();
        // A panic during `advance` has already dropped the executor.
        let Some(mut executor) = executor.filter(|_| is_complete) else {
            self.faults.take();
            return;
        };
        executor.finish(run);
        self.used_topics.replace(executor.used_topics());
        let mut faults = self.faults.borrow_mut();
        faults.has_disk_fault = faults.has_disk_fault && !executor.has_used_disk();
        faults.skewed_clocks.retain(|&node| !executor.has_read_wall_clock(node));
    }

    fn evaluate(&self, end: &FinishedRun<'_>) -> UserCodeResults {
        let faults = self.faults.borrow();
        let world = &end.deployment.world;
        let mut inconclusive = Vec::new();
        if faults.has_disk_fault {
            let message = "a disk fault or a power loss only affects the files of `guest::fs`, \
                 which no guest used; to test a crash without files, use `kill`";
            inconclusive.push(InconclusiveKind::NotSimulated.with(message.to_owned()));
        }
        for &node in faults.skewed_clocks.iter().filter(|&&node| world.incarnation(node) > 0) {
            let message = format!(
                "a clock fault only affects `guest::wall_clock`, which `{}` never called",
                world.name_of(node)
            );
            inconclusive.push(InconclusiveKind::NotSimulated.with(message));
        }
        let used = self.used_topics.borrow();
        for UsedTopic { guest, topic, is_consumed } in used.iter() {
            // A consumer's request for metadata may have created the topic.
            let partitions = end.deployment.history.kafka.partitions.iter();
            let mut own = partitions.filter(|partition| *partition.name.topic == **topic);
            let has_records = own.any(|partition| partition.committed.end().0 > 0);
            let is_read = self.topics_of_clients.contains(topic)
                || used.iter().any(|other| other.is_consumed && other.topic == *topic);
            let (verb, symptom) = match is_consumed {
                true if !has_records => ("consumed", "got no record"),
                false if !is_read => ("produced to", "nobody consumed"),
                _ => continue,
            };
            if !self.declared_topics.contains(topic) {
                let message = format!(
                    "{guest} {verb} `{topic}`, which the cluster does not declare and which \
                     {symptom}; correct the name, or add the topic to the cluster"
                );
                inconclusive.push(InconclusiveKind::GuestNotRun.with(message));
            }
        }
        UserCodeResults { inconclusive, ..UserCodeResults::default() }
    }
}
