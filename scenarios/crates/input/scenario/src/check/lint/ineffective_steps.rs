//! Finds steps that have no effect: they undo a fault that was never injected (W0603), use the
//! victims of a later step (W0604), or create a topic that Kafka rejects (W0605). Also finds
//! settings that have no effect (W0610).

use report::diagnostic_code::ScenarioCode::{
    IgnoredInMode, NothingToUndo, TopicNotCreated, VictimsOfLaterStep,
};

use super::LintContext;
use crate::check::references::{NameReference, Owner, ReferenceKind};
use crate::cluster::section::{ServerLists, ServerSource};
use crate::syntax::file_context::{NOWHERE, Span};
use crate::timeline::action::{ActionKind, DiskAction};
use crate::timeline::admin::AdminToolCommand;
use crate::timeline::step::{StepEntry, StepTime};
use machine::SortedSet;

pub(super) fn check(lint: &LintContext<'_>) {
    for step in &lint.scenario.steps {
        if !lint.reports_later_victims(step) && !step.is_best_effort {
            lint.check_nothing_to_undo(step);
        }
    }
    check_topics(lint);
    for key in lint.scenario.cluster_section.ignored_keys(lint.cluster) {
        let mode = if lint.cluster.is_kraft() { "KRaft" } else { "ZooKeeper" };
        let message = format!("this value of `{key}` has no effect in {mode} mode");
        let span = lint.scenario.source.mentions.get(key).and_then(|spans| spans.first());
        lint.cx.warn(IgnoredInMode, span.unwrap_or(&NOWHERE), message).label("ignored");
    }
}

/// A description of the action to be undone, and a function that recognises it.
type UndoneAction = (&'static str, fn(&ActionKind) -> bool);

fn action_undone_by(kind: &ActionKind) -> Option<UndoneAction> {
    Some(match kind {
        ActionKind::Start => ("stopped", |other| match other {
            ActionKind::Pause | ActionKind::Isolate => false,
            other => other.makes_nodes_unavailable() || matches!(other, ActionKind::Disk(_)),
        }),
        ActionKind::Resume => ("paused", |other| matches!(other, ActionKind::Pause)),
        ActionKind::Release => ("held", |other| matches!(other, ActionKind::Hold)),
        ActionKind::Reconnect => ("isolated", |other| {
            matches!(other, ActionKind::Isolate | ActionKind::Partition { .. } | ActionKind::Hold)
        }),
        ActionKind::Heal | ActionKind::HealAll => ("partitioned", |other| {
            matches!(other, ActionKind::Partition { .. } | ActionKind::Isolate | ActionKind::Hold)
        }),
        ActionKind::Disk(DiskAction::Resume) => {
            ("stalled", |other| matches!(other, ActionKind::Disk(DiskAction::Stall)))
        }
        ActionKind::Disk(DiskAction::Freed) => {
            ("filled", |other| matches!(other, ActionKind::Disk(DiskAction::Full { .. })))
        }
        ActionKind::Disk(DiskAction::Repair) => {
            ("broken", |other| other.undo() == Some(ActionKind::Disk(DiskAction::Repair)))
        }
        _ => return None,
    })
}

impl LintContext<'_> {
    /// The names to which a step refers.
    fn references_of<'a>(&'a self, step: &'a StepEntry) -> impl Iterator<Item = &'a NameReference> {
        let index = self.scenario.steps.iter().position(|other| other.id == step.id);
        self.references.iter().filter(move |reference| reference.owner.step() == index)
    }

    /// The location of a step's target: the first name that is not part of its trigger.
    fn target_span<'a>(&'a self, step: &'a StepEntry) -> &'a Span {
        let target =
            self.references_of(step).find(|reference| matches!(reference.owner, Owner::Action(_)));
        target.map_or(&step.span, |target| &target.span)
    }

    /// Reports a step that refers to the nodes affected by a later step. Returns `true` if it
    /// reported the step.
    fn reports_later_victims(&self, step: &StepEntry) -> bool {
        let mut found = false;
        for mention in self.references_of(step) {
            let (ReferenceKind::StepWithVictims | ReferenceKind::StepWithPeers) = mention.kind
            else {
                continue;
            };
            let Some(other) = self.scenario.step(&mention.name) else { continue };
            // A repeated step may refer to its own previous firing.
            let is_self = other.id == step.id && !matches!(step.when, StepTime::Every { .. });
            if is_self || self.step_times.is_later(other, step) {
                let message = if matches!(mention.owner, Owner::Trigger(_)) {
                    "this step's trigger depends on a later step"
                } else {
                    "this step targets the nodes of a step that has not run yet"
                };
                let report = self
                    .cx
                    .warn(VictimsOfLaterStep, &mention.span, message)
                    .label("selects no nodes yet");
                let report = report.also(&other.span, "this step runs later");
                report.help("reorder the steps, or name the nodes directly");
                found = true;
            }
        }
        found
    }

    fn check_nothing_to_undo(&self, step: &StepEntry) {
        let Some((what, is_undone)) = action_undone_by(&step.action.kind) else { return };
        let mut targets = self.all_targets(step);
        if step.action.kind == ActionKind::Start {
            let has_new_node = targets.iter().any(|node| self.cluster.new_nodes.contains(node));
            if has_new_node || self.may_exit_by_itself(&targets) {
                return;
            }
            if self.cluster.is_kraft()
                || targets.iter().any(|node| self.names.brokers.contains(node))
            {
                // A broker exits if it starts without a quorum, and any KRaft node exits if the
                // quorum has lost committed records.
                targets.extend(self.names.servers.iter().cloned());
            }
        }

        // The step may have an effect, unless all that it could undo comes later or has other
        // targets.
        let is_for_all = step.action.kind == ActionKind::HealAll;
        let mut undone_steps =
            self.scenario.steps.iter().filter(|other| is_undone(&other.action.kind));
        for other in undone_steps.clone() {
            if !self.step_times.is_later(other, step)
                && (is_for_all || !self.all_targets(other).is_disjoint(&targets))
            {
                return;
            }
        }

        let message = format!(
            "step `{}` has no effect, because none of its targets was {what} earlier",
            step.id.value
        );
        let report = self.cx.warn(NothingToUndo, self.target_span(step), message);
        let report = report
            .label(format!("not {what} by an earlier step"))
            .help("correct the step's nodes or time, or remove the step");
        if let Some(other) = undone_steps.next() {
            let when = if self.step_times.is_later(other, step) { "later" } else { "here" };
            report.also(self.target_span(other), format!("{what} {when}"));
        }
    }

    /// Whether one of these nodes may exit because of its files or settings. Only running the
    /// scenario can show whether it does.
    fn may_exit_by_itself(&self, nodes: &SortedSet<String>) -> bool {
        let section = &self.scenario.cluster_section;
        let lists = match &section.source {
            ServerSource::Inline { lists, .. } => lists,
            ServerSource::Controllers { .. } => &ServerLists::Correct,
            ServerSource::Files(_) => return true,
        };
        // A broker refuses to start if its id or address is already registered.
        let shared = ["broker.id", "listeners", "advertised.listeners"];
        let is_shared = shared.iter().any(|key| section.kafka_config.contains_key(*key));
        let has_broker = nodes.iter().any(|node| self.names.brokers.contains(node));
        has_broker && is_shared
            || !section.zookeeper_config.is_empty()
            || *lists != ServerLists::Correct
    }

    /// All nodes that the step can affect.
    pub(super) fn all_targets(&self, step: &StepEntry) -> SortedSet<String> {
        let mut nodes = self.candidates(&step.action.targets);
        if let Some(peers) = &step.action.peers {
            nodes.extend(self.candidates(peers));
        }
        if step.action.kind == ActionKind::PowerLoss {
            // A power loss affects all nodes on a host.
            let hit = self
                .names
                .hosts
                .values()
                .filter(|residents| residents.iter().any(|node| nodes.contains(node)));
            let neighbours: Vec<String> = hit.flatten().cloned().collect();
            nodes.extend(neighbours);
        }
        nodes
    }
}

fn check_topics(lint: &LintContext<'_>) {
    for (step, admin) in lint.scenario.admin_steps() {
        let AdminToolCommand::CreateTopic(topic) = &admin.command else { continue };
        let brokers = lint.cluster.brokers.len();
        let wanted = topic.replication_factor;
        let is_expected =
            admin.expect_exit.is_some_and(|code| code != 0) || !admin.expected_output.is_empty();
        if !is_expected && usize::try_from(wanted).is_ok_and(|wanted| wanted > brokers) {
            let message = format!(
                "the replication factor of topic `{}` ({wanted}) exceeds the number of brokers \
                 ({brokers})",
                topic.name
            );
            let report = lint
                .cx
                .warn(TopicNotCreated, &step.span, message)
                .label("Kafka will reject this topic");
            report.help("lower `replication-factor`, or expect the failure with `expect-exit = 1`");
        }
    }
}
