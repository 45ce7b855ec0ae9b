//! Derives injection points from faulted runs, so that error handling is faulted too, and keeps
//! track of the operations that no fault has reached.

use std::collections::BTreeSet;

use application::FIRST_INPUT_ID;
use report::activity::{Occurrence, Operation, Site};
use report::application::ApplicationReport;
use report::style::first_names;
use scenario::Scenario;
use scenario::application::Application;
use scenario::application_io::CallAction;

use super::points::{ACKS_ALL, FaultKind, Point, Points};

/// The limit on the faults in one run: enough for a call, its retry topic and its dead letter.
const DEPTH_MAX: usize = 3;
/// Limits the search if names keep changing, as with random paths.
const NEW_OPERATIONS_MAX: usize = 64;
/// An application with an outbox commits early in every run, and loses nothing.
const EARLY_COMMITS_MAX: usize = 8;
const NAMES_MAX: usize = 5;

pub(super) struct FollowUps<'a> {
    application: &'a Application,
    first: &'a ApplicationReport,
    fault_free: BTreeSet<Operation>,
    /// Whether the fault-free run changed too many files to fault each, as with random names. A new
    /// file name then says nothing about the code that uses it.
    pub ignores_new_files: bool,
    /// The operations that must be faulted before the application can pass.
    due: BTreeSet<Operation>,
    faulted: BTreeSet<Operation>,
    /// The new operations that have got their full set of injection points.
    explored: BTreeSet<Operation>,
    /// The kinds of fault after which each operation has got any injection points.
    branches: BTreeSet<(Operation, FaultKind)>,
    retried: BTreeSet<FaultKind>,
    early_commits: usize,
    has_weak_acks: bool,
}

fn has_weak_acks(report: &ApplicationReport) -> bool {
    report.client.acks.is_some_and(|acks| acks != ACKS_ALL)
}

impl<'a> FollowUps<'a> {
    pub fn new(application: &'a Application, first: &'a ApplicationReport) -> Self {
        let mut ignores_new_files = false;
        let mut due = BTreeSet::new();
        for Occurrence { operation, site, .. } in &first.activity.occurrences {
            match (operation, site) {
                (_, Site::Call(call)) => {
                    if call.is_file && first.calls.iter().all(|site| site.name != call.name) {
                        ignores_new_files = true;
                    } else {
                        due.insert(Operation::Call(call.name.clone()));
                    }
                }
                (Operation::Produce(topic), _) if application.has_results_in(topic) => {
                    due.insert(operation.clone());
                }
                _ => {}
            }
        }
        Self {
            application,
            first,
            fault_free: first.activity.operations(),
            ignores_new_files,
            due,
            faulted: BTreeSet::new(),
            explored: BTreeSet::new(),
            branches: BTreeSet::new(),
            retried: BTreeSet::new(),
            early_commits: 0,
            has_weak_acks: has_weak_acks(first),
        }
    }

    /// Records that a point's fault was injected, or that the user has skipped it.
    pub fn cover(&mut self, point: &Point) {
        self.faulted.extend(point.operation.clone());
    }

    /// Returns the injection points on top of `parent`, which has passed as `scenario`.
    pub fn after(
        &mut self,
        parent: &Point,
        scenario: &Scenario,
        report: &ApplicationReport,
    ) -> Vec<Point> {
        self.has_weak_acks |= has_weak_acks(report);
        let activity = &report.activity;
        let mut points = Points::new(scenario, self.application, &report.client);
        for occurrence in &activity.occurrences {
            let Some(operation) = self.new_operation(occurrence, parent) else { continue };
            self.due.insert(operation.clone());
            if parent.depth < DEPTH_MAX {
                self.add_points(operation, occurrence, parent, &mut points);
            }
        }

        if parent.kind == FaultKind::Backlog {
            points.add_faults_in_batches();
        }
        if parent.depth < DEPTH_MAX {
            if let Some(site) = &activity.retry
                && let FaultKind::Call(name, action) = &parent.kind
                && *name == site.name
            {
                points.add_retry_faults(site, *action, self.retried.insert(parent.kind.clone()));
            }
            if let Some(site) = &activity.early_commit
                && parent.kind != FaultKind::EarlyCommit
                && self.early_commits < EARLY_COMMITS_MAX
            {
                self.early_commits += 1;
                points.add_kill_at_commit(site);
            }
        }
        points.on_top_of(parent, &activity.operations())
    }

    /// The operation to fault, if the parent's own fault has led to the occurrence.
    fn new_operation(&self, occurrence: &Occurrence, parent: &Point) -> Option<Operation> {
        let Occurrence { operation, site, is_idle, .. } = occurrence;
        if *is_idle || self.fault_free.contains(operation) || parent.known.contains(operation) {
            return None;
        }
        match (operation, site) {
            (_, Site::Call(call)) if call.is_file && self.ignores_new_files => None,
            // Bad input and failed calls may reach the dead-letter topic through different code.
            (Operation::DeadLetter(id), _) => {
                let produce = Operation::Produce(self.application.results.dead_letters.clone()?);
                let is_in_first_run = *id < FIRST_INPUT_ID + self.first.records;
                let is_faulted = parent.operation.as_ref() == Some(&produce);
                if is_in_first_run && !is_faulted { Some(produce) } else { None }
            }
            _ => Some(operation.clone()),
        }
    }

    fn add_points(
        &mut self,
        operation: Operation,
        occurrence: &Occurrence,
        parent: &Point,
        points: &mut Points<'_>,
    ) {
        let is_first = !self.fault_free.contains(&operation) && !self.explored.contains(&operation);
        if is_first {
            if self.explored.len() == NEW_OPERATIONS_MAX {
                return;
            }
            self.explored.insert(operation.clone());
        }

        // Each kind of fault may have its own error handler.
        let kind = match &parent.kind {
            // This fault leaves work half done, which the next process must find out.
            FaultKind::Call(_, CallAction::KillAfter) => parent.kind.clone(),
            _ if occurrence.is_after_restart => FaultKind::Restart,
            other => other.clone(),
        };
        if self.branches.insert((operation.clone(), kind)) {
            points.add_operation(&operation, &occurrence.site, is_first);
        }
    }

    /// The reasons why a complete search without a failure is not a pass.
    pub fn gaps(&self, skip: &[String]) -> Vec<String> {
        let mut gaps = Vec::new();
        if self.has_weak_acks {
            let gap = "no records were lost in this test, but without acks=all a leader failure \
                 can lose acknowledged records";
            gaps.push(gap.to_owned());
        }

        let results = &self.application.results;
        for (topic, hint) in [
            (&results.output, "Add a sample that has a result there"),
            (&results.dead_letters, "Use --malformed, or add a sample that is rejected"),
        ] {
            if let Some(topic) = topic
                && !self.due.contains(&Operation::Produce(topic.clone()))
            {
                gaps.push(format!("no run wrote to {topic}, so that code was not tested. {hint}"));
            }
        }

        let mut names = Vec::new();
        for operation in self.due.difference(&self.faulted) {
            // Whether a client library needs a request can depend on timing.
            let was_tried =
                matches!(operation, Operation::Request(_)) && self.explored.contains(operation);
            let name = operation.to_string();
            if !was_tried && !skip.iter().any(|text| name.contains(text)) {
                names.push(name);
            }
        }
        if !names.is_empty() {
            gaps.push(format!(
                "the search injected no fault into {}. Test that with `call-fault` or a timeline, \
                 and exclude it here with --skip",
                first_names(&names, NAMES_MAX)
            ));
        }
        gaps
    }
}
