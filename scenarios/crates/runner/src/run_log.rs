//! Collects the results of a run in progress: the timeline, executed steps, violations and coverage
//! marks.

use history::MetadataOwner;
use invariants::{Anomaly, CheckFailure, KnownCauses, Subject};
use kafka_client::cluster_contents::FetchedLog;
use kafka_wire::id::TopicPartition;
use locales::{Message, message};
use machine::{Instant, SortedMap, SortedSet};
use report::failure_id::FailureReason;
use report::known::ViolationKind;
use report::run::{ExecutedStep, Violation};
use report::time::duration;
use report::timeline::{Timeline, TimelineEntry, TimelineKind};
use scenario::plan::Plan;
use world::Panic;

use crate::check_list::{self, CheckDescription, KnownBehaviour};
use crate::cluster_view::{ClusterView, SimWorldQuery};
use crate::deploy::Deployment;

/// The number of timeline entries that are shown with a violation.
const TRAIL_LENGTH: usize = 12;
/// The maximum number of reported violations per check. Those of each known behaviour count apart.
const VIOLATIONS_PER_CHECK: usize = 3;

/// The known issue that accounts for a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Attribution {
    Known(KnownBehaviour),
    /// The violation depends on wrong data that the issue has left.
    Consequence(KnownBehaviour),
}

impl Attribution {
    pub fn find(
        anomaly: Option<&Anomaly>,
        subjects: &[Subject],
        causes: &KnownCauses,
        deployment: &Deployment,
    ) -> Option<Self> {
        let world = SimWorldQuery(&deployment.world);
        let known =
            anomaly.and_then(|anomaly| causes.explain(anomaly, &deployment.history, &world));
        let consequence = || causes.consequence_of(anomaly, subjects, &deployment.history);
        known.map(Self::Known).or_else(|| consequence().map(Self::Consequence))
    }
}

#[derive(Default)]
pub(crate) struct RunLog {
    pub timeline: Timeline,
    pub steps: Vec<ExecutedStep>,
    pub violations: Vec<Violation>,
    /// The violations by known behaviours that the scenario accepts.
    pub accepted: Vec<Violation>,
    /// The invariants that were violated by a loss that the scenario allows.
    pub allowed_violations: SortedSet<&'static str>,
    /// How many of `violations` are not by known behaviours.
    pub other_violations: usize,
    accepted_behaviours: Vec<KnownBehaviour>,
    /// Whether all nodes behave as their releases do.
    is_faithful: bool,
    /// Whether an assertion of a node has failed. That is the last violation of a run.
    has_panicked: bool,
    pub marks: SortedSet<&'static str>,
    /// What the read-back at the end has found.
    pub read_back: Option<String>,
    /// The partitions that it could not read in any attempt; `None` if no broker has answered.
    pub unread: Option<Vec<TopicPartition>>,
    /// The invariants that its responses violate, unless they come from a broker that is behind.
    pub undecided_checks: SortedSet<&'static str>,
    /// What it has last read of the topics of the application.
    pub application_logs: SortedMap<TopicPartition, FetchedLog>,
    /// Why a KRaft cluster last had no active controller; `None` before it had one.
    controller_problem: Option<Option<Message>>,
}

impl RunLog {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            accepted_behaviours: plan.expectations.known.clone(),
            is_faithful: plan.is_faithful(),
            ..Self::default()
        }
    }

    /// Adds a line about something that happens in the current step.
    pub(crate) fn add_line(
        &mut self,
        at: Instant,
        kind: TimelineKind,
        node: &str,
        message: Message,
    ) {
        let entry = TimelineEntry::new(at.as_micros(), kind, node, message);
        self.add_entry(entry);
    }

    pub(crate) fn add_entry(&mut self, entry: TimelineEntry) {
        self.timeline.add(TimelineEntry { step: self.timeline.current_step(), ..entry });
    }

    /// Adds an executed step. Its effect is set at the end of the run.
    pub(crate) fn add_step(&mut self, now: Instant, id: String, text: Message, nodes: Vec<String>) {
        let at = now.as_micros();
        let entry = TimelineEntry::new(at, TimelineKind::Fault, &id, text.clone());
        self.add_entry(TimelineEntry { targets: nodes.clone(), ..entry });
        self.steps.push(ExecutedStep::new(id, duration(at), text.to_string(), nodes));
    }

    /// Adds a line when a KRaft cluster loses its active controller, or the reason changes.
    pub(crate) fn note_missing_controller(&mut self, now: Instant, view: &ClusterView<'_>) {
        if view.metadata_owner() != MetadataOwner::KRaft {
            return;
        }
        let problem = view.why_no_controller();
        if self.controller_problem.as_ref().map_or(problem.is_some(), |known| *known == problem) {
            return;
        }
        if let Some(why) = &problem {
            self.add_line(
                now,
                TimelineKind::KeyEvent,
                "quorum",
                message!("no-active-controller", "no active controller: {@why}"),
            );
        }
        self.controller_problem = Some(problem);
    }

    /// Steps that changed nothing are no faults: they lead to nothing, and decide nothing.
    pub(crate) fn mark_idle_steps(&mut self) {
        let entries = self.timeline.entries_mut().filter(|entry| entry.kind == TimelineKind::Fault);
        for (entry, step) in entries.zip(&self.steps) {
            if !step.had_effect() {
                entry.kind = TimelineKind::IdleStep;
                entry.targets.clear();
            }
        }
    }

    /// Something that the scenario itself demands or forbids. `is_event`: whether the current step
    /// has violated the rule, and not the passing of time.
    pub(crate) fn add_violation(&mut self, failure: CheckFailure, at: Instant, is_event: bool) {
        self.add(
            CheckFailure { anomaly: None, ..failure },
            ViolationKind::Scenario,
            false,
            at,
            is_event,
        );
    }

    /// An invariant is broken, by this known behaviour or by something else.
    pub(crate) fn add_broken_invariant(
        &mut self,
        failure: CheckFailure,
        attribution: Option<Attribution>,
        at: Instant,
        is_event: bool,
    ) {
        let is_accepted = attribution.is_some_and(|attribution| {
            let (Attribution::Known(issue) | Attribution::Consequence(issue)) = attribution;
            self.accepted_behaviours.contains(&issue)
        });
        let kind = match attribution {
            Some(Attribution::Known(issue)) => {
                ViolationKind::Known(check_list::describe_known(issue).into())
            }
            Some(Attribution::Consequence(_)) => ViolationKind::Consequence,
            None if self.is_faithful => ViolationKind::Unexplained,
            None => ViolationKind::Scenario,
        };
        self.add(failure, kind, is_accepted, at, is_event);
    }

    /// No behaviour of a real release explains that an assertion of ours has failed.
    pub(crate) fn add_panic(&mut self, failure: CheckFailure, at: Instant) {
        let kind =
            if self.is_faithful { ViolationKind::Unexplained } else { ViolationKind::Scenario };
        self.add(failure, kind, false, at, true);
        self.has_panicked = true;
    }

    fn add(
        &mut self,
        CheckFailure { check, reason, message, anomaly, .. }: CheckFailure,
        kind: ViolationKind,
        is_accepted: bool,
        at: Instant,
        is_event: bool,
    ) {
        let CheckDescription { name: check, rule, .. } = *check;
        let all = self.violations.iter().chain(&self.accepted);
        let alike = all.filter(|one| one.check == check && one.kind == kind);
        if self.has_panicked || alike.count() >= VIOLATIONS_PER_CHECK {
            return;
        }
        let step = is_event.then(|| self.timeline.current_step());
        let partition = anomaly.as_ref().and_then(Anomaly::partition).map(ToString::to_string);
        let trail = self.timeline.lead_up(step, at.as_micros(), partition.as_deref(), TRAIL_LENGTH);
        let preceding_steps =
            trail.into_iter().map(|index| trail_line(&self.timeline[index])).collect();
        let entry =
            TimelineEntry::new(at.as_micros(), TimelineKind::Violation, check, message.clone());
        self.timeline.add(TimelineEntry { step: step.unwrap_or(0), partition, ..entry });
        self.other_violations += usize::from(kind.known().is_none() && !is_accepted);
        let list = if is_accepted { &mut self.accepted } else { &mut self.violations };
        let at = duration(at.as_micros());
        let message = message.to_string();
        let mut violation = Violation::new(check.to_owned(), rule.to_owned(), at, message, kind);
        violation.reason = reason;
        violation.preceding_steps = preceding_steps;
        list.push(violation);
    }
}

/// The failure for a failed assertion of a node. Its reason is the place of the assertion.
pub(crate) fn panic_failure(node: &str, panic: &Panic) -> CheckFailure {
    let reason = panic.place.clone().map(FailureReason::named).unwrap_or_default();
    let message = message!("assertion-failed", "an assertion of {node} has failed: {panic}");
    CheckFailure::new(&check_list::PANIC, reason, message)
}

fn trail_line(line: &TimelineEntry) -> String {
    let at = Instant::from_micros(line.at);
    let mark = line.kind.mark();
    format!("{at} {mark} {} {}", line.node, line.message)
}
