//! Determines the effect of each step. A step with no effect tests nothing, so it makes the run
//! inconclusive unless it has `best-effort = true`.
//!
//! Most effects are known when the step is executed. Three are known only later: the result of an
//! admin tool, a bit flip that is waiting for a packet, and a start that is waiting for the
//! previous process to exit.

use history::KafkaState;
use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{Duration, Instant, JvmFault, SortedMap};
use report::run::InconclusiveKind::{StepFailed, StepHadNoEffect, StepIncomplete};
use report::run::{ExecutedStep, InconclusiveReason, StepEffect};
use report::time::Micros;
use scenario::action::{Action, ActionKind, DiskAction};
use scenario::admin::{AdminAction, AdminToolCommand};
use scenario::selector::Selector;
use world::{Fault, NodeId};

use crate::deploy::Deployment;
use crate::steps::restart_manager::RestartManager;

/// An action that is about to be executed, with the nodes that its selectors match.
pub(crate) struct Execution<'a> {
    pub action: &'a Action,
    pub targets: &'a [String],
    pub peers: &'a [String],
    pub is_best_effort: bool,
    /// Whether this is the undo action of a step with `for`. It need not have an effect, because
    /// another step in the scenario may already have undone the fault.
    pub is_undo: bool,
}

#[derive(Default)]
pub(crate) struct StepEffects {
    /// The outcome of each executed step, in execution order.
    outcomes: Vec<ExecutionOutcome>,
    /// For each node, the incarnation that was last asked to stop.
    stopping: SortedMap<NodeId, u64>,
    /// Nodes to start when their process has exited, each with the index of its outcome.
    waiting_starts: SortedMap<NodeId, usize>,
    /// Running admin tools, each with the index of its outcome.
    tools: SortedMap<NodeId, usize>,
    /// The nodes that steps have reconfigured, each with the index of its outcome.
    changed_nodes: SortedMap<NodeId, usize>,
}

struct ExecutionOutcome {
    effect: StepEffect,
    /// Whether the run stays conclusive regardless of the effect.
    is_exempted: bool,
    /// Whether the step specifies the expected result of its admin tool. That result is evaluated
    /// as an expectation instead.
    has_expectation: bool,
    /// Describes the part of the step that was not applied, for example if `any 2 of` matched only
    /// one node.
    shortfall: Option<String>,
    /// Pending bit flips, each applied to the next packet on a link.
    corruptions: Vec<Fault>,
    /// The connection filters that the step has added.
    filters: Vec<Fault>,
    /// The JVM faults that the step has switched on.
    jvm_faults: Vec<Fault>,
}

/// The first problem with a step, and how many of its executions had one.
struct StepProblem {
    id: String,
    first: InconclusiveReason,
    count: usize,
}

impl StepEffects {
    /// Determines an action's effect before its faults are applied. Removes from `faults` any
    /// starts that must wait for a process to exit.
    pub fn before_faults(
        &mut self,
        execution: &Execution<'_>,
        faults: &mut Vec<Fault>,
        deployment: &Deployment,
        containers: &RestartManager,
    ) {
        let Execution { action, targets, peers, is_best_effort, is_undo } = *execution;
        let world = &deployment.world;
        let mut outcome = ExecutionOutcome {
            effect: StepEffect::Full,
            is_exempted: is_best_effort || is_undo,
            has_expectation: false,
            shortfall: shortfall(&action.targets, targets)
                .or_else(|| shortfall(action.peers.as_ref()?, peers)),
            corruptions: Vec::new(),
            filters: Vec::new(),
            jvm_faults: Vec::new(),
        };

        if action.kind.has_targets() && targets.is_empty()
            || action.peers.is_some() && peers.is_empty()
        {
            let what = if action.kind.changes_voters() { "controller" } else { "node" };
            outcome.effect = StepEffect::None(format!("its selector matches no {what}"));
        } else if let ActionKind::Admin(admin) = &action.kind {
            outcome.has_expectation = has_expectation(admin);
            if let Some(why) = already_done(&admin.command, &deployment.history.kafka) {
                outcome.effect = StepEffect::None(why.to_owned());
                outcome.is_exempted |= !admin.expected_output.is_empty()
                    || admin.expect_exit.is_some_and(|code| code != 0);
            }
        } else if let ActionKind::RunTool(_) = action.kind {
            outcome.has_expectation = true;
        } else if let ActionKind::SetRate { interval } = action.kind {
            outcome.effect = effect_on_producers(targets, interval, deployment);
        } else if matches!(
            action.kind,
            ActionKind::Request { .. }
                | ActionKind::Roll(_)
                | ActionKind::ZooKeeperShell(_)
                | ActionKind::Nothing
        ) {
            // A proxy or an admin tool executes the action.
        } else if faults.is_empty() && action.directory.is_none()
            || faults.iter().any(|fault| fault.node().is_none())
        {
            if !faults.iter().any(|fault| world.would_change(fault)) {
                let why = why_links_are_unchanged(action, !faults.is_empty());
                outcome.effect = StepEffect::None(why.to_owned());
            } else if action.kind == ActionKind::CorruptPacket {
                outcome.corruptions.clone_from(faults);
            } else if matches!(action.kind, ActionKind::Filter { is_on: true, .. }) {
                outcome.filters.clone_from(faults);
            }
        } else {
            outcome.effect = self.effect_on_nodes(execution, faults, deployment, containers);
            if matches!(action.kind, ActionKind::Jvm { is_on: true, .. })
                && !matches!(outcome.effect, StepEffect::None(_))
            {
                outcome.jvm_faults.clone_from(faults);
            }
            // The restart policy has already started the node.
            outcome.is_exempted |= action.kind == ActionKind::Start
                && action.change.is_none()
                && faults.iter().filter_map(Fault::node).any(|node| containers.has_restarted(node));
        }

        let waits_for_exit = !is_best_effort || action.kind == ActionKind::Restart;
        self.track_processes(faults, waits_for_exit, deployment);
        self.outcomes.push(outcome);
    }

    fn effect_on_nodes(
        &self,
        execution: &Execution<'_>,
        faults: &[Fault],
        deployment: &Deployment,
        containers: &RestartManager,
    ) -> StepEffect {
        let mut reasons = Vec::new();
        let mut has_changed = false;
        for name in execution.targets {
            let Some(&node) = deployment.nodes.get(name) else { continue };
            let mut on_node = faults.iter().filter(|fault| fault.node() == Some(node));
            if on_node.any(|fault| self.has_effect(fault, deployment, containers)) {
                has_changed = true;
            } else if let Some(directory) = &execution.action.directory
                && faults.iter().all(|fault| fault.node() != Some(node))
            {
                reasons.push(format!("{name} has no log directory `{directory}`"));
            } else {
                let why = self.why_node_is_unchanged(&execution.action.kind, node, deployment);
                reasons.push(match &execution.action.directory {
                    Some(directory) => format!("{name} {why} at `{directory}`"),
                    None => format!("{name} {why}"),
                });
            }
        }
        combined_effect(has_changed, &reasons)
    }

    fn has_effect(
        &self,
        fault: &Fault,
        deployment: &Deployment,
        containers: &RestartManager,
    ) -> bool {
        match *fault {
            // Even if the node is down, the fault cancels its pending start.
            Fault::Kill { node } | Fault::Stop { node }
                if containers.is_waiting(node) || self.has_waiting_start(node) =>
            {
                true
            }
            Fault::Stop { node } if self.is_stopping(node, deployment) => false,
            _ => deployment.world.would_change(fault),
        }
    }

    fn why_node_is_unchanged(
        &self,
        kind: &ActionKind,
        node: NodeId,
        deployment: &Deployment,
    ) -> String {
        let world = &deployment.world;
        let why = match kind {
            ActionKind::Kill | ActionKind::Stop | ActionKind::Pause | ActionKind::Resume
                if world.machine(node).is_none() =>
            {
                "is down"
            }
            ActionKind::Resume => "is not paused",
            ActionKind::Pause => "is already paused",
            ActionKind::Stop | ActionKind::Start | ActionKind::Restart
                if self.is_stopping(node, deployment) =>
            {
                "is still stopping"
            }
            ActionKind::Start if !world.is_up(node) => "is paused, not down",
            ActionKind::Start | ActionKind::AddMembers { .. } => "is already running",
            ActionKind::Wipe => "is down and has an empty disk",
            ActionKind::Disk(DiskAction::BitRot { path }) => {
                return format!("has no non-empty file whose path contains `{path}`");
            }
            ActionKind::Disk(DiskAction::Resume) => "has no stalled disk",
            ActionKind::Disk(DiskAction::Freed) => "has no full disk",
            ActionKind::Disk(DiskAction::Repair) => "has no failing disk",
            ActionKind::Disk(_) => "already has that disk state",
            ActionKind::ClockJump { .. } | ActionKind::ClockDrift { .. } => {
                "already has that clock setting"
            }
            _ => "is already in that state",
        };
        why.to_owned()
    }

    fn is_stopping(&self, node: NodeId, deployment: &Deployment) -> bool {
        let world = &deployment.world;
        world.machine(node).is_some() && self.stopping.get(&node) == Some(&world.incarnation(node))
    }

    /// As with systemd, a start waits for a stop that is in progress, and a later stop cancels it.
    fn track_processes(
        &mut self,
        faults: &mut Vec<Fault>,
        waits_for_exit: bool,
        deployment: &Deployment,
    ) {
        let world = &deployment.world;
        faults.retain(|fault| {
            match *fault {
                Fault::Restart { node }
                    if (waits_for_exit
                        || deployment.application_instances.contains(&node)
                        || deployment.java_programs.contains_key(&node)
                        || deployment.guests.contains(&node))
                        && self.is_stopping(node, deployment) =>
                {
                    self.waiting_starts.entry(node).or_insert(self.outcomes.len());
                    return false;
                }
                Fault::Stop { node } => {
                    self.stopping.insert(node, world.incarnation(node));
                    self.waiting_starts.remove(&node);
                }
                Fault::Kill { node } => {
                    self.stopping.remove(&node);
                    self.waiting_starts.remove(&node);
                }
                Fault::PowerLoss { host } => {
                    self.waiting_starts.retain(|node, _| world.host_of(*node) != host);
                }
                _ => {}
            }
            true
        });
    }

    /// Returns `true` if a start was waiting for this node's process to exit. The caller must then
    /// start the node.
    pub fn take_waiting_start(&mut self, node: NodeId) -> bool {
        let Some(index) = self.waiting_starts.remove(&node) else { return false };
        self.outcomes[index].effect = StepEffect::Full;
        true
    }

    pub fn has_waiting_start(&self, node: NodeId) -> bool {
        self.waiting_starts.contains_key(&node)
    }

    /// Records that the latest step reconfigures this node.
    pub fn node_changed(&mut self, node: NodeId, is_possible: bool, deployment: &Deployment) {
        let index = self.outcomes.len() - 1;
        self.changed_nodes.insert(node, index);
        if !is_possible {
            let name = deployment.world.name_of(node);
            self.outcomes[index].shortfall =
                Some(format!("{name} is not a Kafka node that has joined the cluster"));
        }
    }

    /// Records that the latest step is about to start this admin tool.
    pub fn tool_starts(&mut self, tool: NodeId) {
        let index = self.outcomes.len() - 1;
        if self.tools.contains_key(&tool) {
            let why = "its admin tool is still running from the previous execution";
            self.outcomes[index].effect = StepEffect::None(why.to_owned());
        } else {
            self.tools.insert(tool, index);
        }
    }

    /// Records the result if this node is a step's admin tool.
    pub fn process_exited(&mut self, node: NodeId, deployment: &Deployment) {
        let Some(index) = self.tools.remove(&node) else { return };
        if let Some(error) = deployment.admin_error(node) {
            self.outcomes[index].tool_failed(format!("its admin tool failed: {error}"));
        }
    }

    /// Sets the effect of each step. Returns the reasons why the run is inconclusive, at most one
    /// per step id.
    pub fn finish(
        mut self,
        steps: &mut [ExecutedStep],
        deployment: &Deployment,
    ) -> Vec<InconclusiveReason> {
        for index in self.tools.into_values() {
            self.outcomes[index]
                .tool_failed("its admin tool was still running when the run ended".to_owned());
        }
        for (node, index) in self.waiting_starts {
            let name = deployment.world.name_of(node);
            self.outcomes[index].shortfall = Some(format!("{name} never finished stopping"));
            self.outcomes[index].is_exempted = false;
        }
        for (node, index) in self.changed_nodes {
            if deployment.has_pending_change(node) {
                let name = deployment.world.name_of(node);
                self.outcomes[index].shortfall =
                    Some(format!("{name} was not started with the change; `stop` it first"));
            }
        }

        assert_eq!(steps.len(), self.outcomes.len(), "every executed step has an outcome");
        let world = &deployment.world;
        let mut problems: Vec<StepProblem> = Vec::new();
        for (step, mut outcome) in steps.iter_mut().zip(self.outcomes) {
            // Requesting a bit flip changes nothing while the same one is still pending.
            if !outcome.corruptions.is_empty()
                && outcome.corruptions.iter().all(|fault| !world.would_change(fault))
            {
                outcome.effect =
                    StepEffect::None("no packet was sent on the link afterwards".to_owned());
            }
            if !outcome.filters.is_empty()
                && outcome.filters.iter().all(|fault| world.is_unused_filter(fault))
            {
                outcome.effect = StepEffect::None("it affected no connection".to_owned());
            }

            let at = Instant::from_micros(step.at.micros());
            if !outcome.jvm_faults.is_empty() {
                outcome.effect = effect_on_jvms(&outcome.jvm_faults, at, deployment);
            }
            let problem = match (&outcome.effect, &outcome.shortfall) {
                _ if outcome.is_exempted => None,
                (StepEffect::None(why), _) => {
                    Some(StepHadNoEffect.with(format!("had no effect at {at}: {why}")))
                }
                (StepEffect::Unknown(why), _) => {
                    Some(StepFailed.with(format!("did not succeed at {at}: {why}")))
                }
                (_, Some(why)) => {
                    Some(StepIncomplete.with(format!("was only partly applied at {at}: {why}")))
                }
                _ => None,
            };
            step.effect = outcome.effect;

            let Some(problem) = problem else { continue };
            match problems.iter_mut().find(|earlier| earlier.id == step.id) {
                Some(earlier) => earlier.count += 1,
                None => {
                    problems.push(StepProblem { id: step.id.clone(), first: problem, count: 1 })
                }
            }
        }

        let mut reasons = Vec::new();
        for StepProblem { id, first, count } in problems {
            let times =
                if count > 1 { format!(" (first of {count} occurrences)") } else { String::new() };
            let hint = "set `best-effort = true` to allow this";
            reasons.push(first.kind.with(format!("step `{id}` {first}{times}; {hint}")));
        }
        reasons
    }
}

impl ExecutionOutcome {
    fn tool_failed(&mut self, why: String) {
        self.effect = StepEffect::Unknown(why);
        self.is_exempted |= self.has_expectation;
    }
}

/// `reasons` says why some of the targets were not changed.
fn combined_effect(has_changed: bool, reasons: &[String]) -> StepEffect {
    match (has_changed, reasons.is_empty()) {
        (true, true) => StepEffect::Full,
        (true, false) => StepEffect::Partial(reasons.join(", ")),
        (false, _) => StepEffect::None(reasons.join(", ")),
    }
}

fn effect_on_jvms(faults: &[Fault], at: Instant, deployment: &Deployment) -> StepEffect {
    let mut reasons = Vec::new();
    for fault in faults {
        if let Fault::Jvm { node, fault, .. } = *fault
            && !deployment.world.was_injected(node, fault, at)
        {
            let name = deployment.world.name_of(node);
            reasons.push(match fault {
                JvmFault::ThreadStalls => format!("it stalled no thread of {name}"),
                JvmFault::ShortWrites => format!("it shortened no write of {name}"),
            });
        }
    }
    combined_effect(reasons.len() < faults.len(), &reasons)
}

fn effect_on_producers(
    targets: &[String],
    interval: Option<Duration>,
    deployment: &Deployment,
) -> StepEffect {
    let mut reasons = Vec::new();
    for name in targets {
        let current = deployment.send_interval(name);
        if current.is_none() {
            reasons.push(format!("{name} is not a producer"));
        } else if current == interval {
            reasons.push(format!("{name} already has that rate"));
        }
    }
    combined_effect(reasons.len() < targets.len(), &reasons)
}

/// Returns remarks about steps that affected only some of their target nodes.
pub(crate) fn partial_effects(steps: &[ExecutedStep]) -> impl Iterator<Item = String> {
    steps.iter().filter_map(|step| {
        let StepEffect::Partial(why) = &step.effect else { return None };
        let at = Instant::from_micros(step.at.micros());
        Some(format!("step `{}` affected only some of its nodes at {at}: {why}", step.id))
    })
}

fn has_expectation(admin: &AdminAction) -> bool {
    admin.expect_exit.is_some() || !admin.expected_output.is_empty()
}

fn shortfall(selector: &Selector, found: &[String]) -> Option<String> {
    let Selector::Any { count, .. } = selector else { return None };
    let found = found.len() as u64;
    if found >= *count {
        return None;
    }
    Some(format!("its selector requests {count} nodes but matches only {found}"))
}

fn why_links_are_unchanged(action: &Action, has_faults: bool) -> &'static str {
    match action.kind {
        ActionKind::Heal | ActionKind::HealAll | ActionKind::Reconnect => {
            "there is no network partition to heal"
        }
        _ if !has_faults && action.peers.is_some() => "both sides are on the same host",
        _ if !has_faults => "there is nothing to apply it to",
        ActionKind::Release => "these links are not held",
        ActionKind::PowerLoss => "the power is already off",
        ActionKind::Partition { .. } | ActionKind::Isolate => "these links are already partitioned",
        _ => "these links are already in that state",
    }
}

/// Returns the reason why a command has no effect, if the cluster is already in the requested
/// state.
fn already_done(command: &AdminToolCommand, kafka: &KafkaState) -> Option<&'static str> {
    match command {
        AdminToolCommand::AlterConfig { topic, config } => {
            for (key, value) in config {
                if kafka.topic_config(topic, key) != Some(value.trim()) {
                    return None;
                }
            }
            Some("the topic already has these settings")
        }
        AdminToolCommand::ReassignPartitions { topic, replicas, .. } => {
            let observed = kafka.topics.get(topic.as_str()).filter(|observed| observed.exists)?;
            for (number, target) in replicas {
                if observed.reassignments.contains_key(number) {
                    return None;
                }
                if let Some(ids) = target
                    && ids.iter().copied().map(BrokerId).ne(kafka.replicas(topic, *number))
                {
                    return None;
                }
            }
            Some("no replica needs to move")
        }
        AdminToolCommand::ElectLeaders { partitions, unclean, .. } => {
            let partitions = match partitions {
                Some(listed) => listed.clone(),
                None => {
                    kafka.active_partitions().map(|(_, partition)| partition.name.clone()).collect()
                }
            };
            for TopicPartition { topic, partition } in partitions {
                let preferred = kafka.replicas(&topic, partition).first().copied();
                let leader = kafka.leader(&topic, partition);
                if leader.is_none() || !unclean && leader != preferred {
                    return None;
                }
            }
            Some("no partition needs an election")
        }
        _ => None,
    }
}
