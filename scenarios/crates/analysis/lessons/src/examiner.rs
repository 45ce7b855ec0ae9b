//! Evaluates a lesson's conditions and facts against a simulated run.

use machine::{Duration, Instant};
use report::recording::ClientStatus;
use report::run::Run;
use report::run_data;
use report::time::Micros;
use runner::Case;
use runner::RunObserver;
use runner::interactive::InteractiveRun;
use scenario::condition::Condition;
use scenario::{ScenarioError, plan};

use super::file::{Phase, RunStatement};
use crate::PhaseChange;
use crate::playground::Playground;

/// A client counts as working if its last completed operation is no older than this.
const WORKS_WITHIN: Duration = Duration::from_secs(2);
/// The earliest time to evaluate. At time zero, nodes are down only because they have not started
/// yet.
const STARTED: Instant = Instant::from_micros(1);

pub(super) struct Examiner<'a> {
    playground: &'a Playground,
    seed: u64,
    /// The current run. It is reused for the next query, unless that query is about an earlier
    /// time.
    running: Option<InteractiveRun>,
}

impl<'a> Examiner<'a> {
    pub fn new(playground: &'a Playground, seed: u64) -> Self {
        Self { playground, seed, running: None }
    }

    fn run_at(&mut self, at: Instant) -> &mut InteractiveRun {
        let Playground { scenario, cluster, .. } = self.playground;
        self.running.take_if(|run| run.now() > at);
        let run = self.running.get_or_insert_with(|| {
            Case::new(scenario, cluster, self.seed).start(RunObserver::default())
        });
        if run.now() < at {
            run.run_until(at, &mut |_| false);
        }
        run
    }

    fn condition(&self, words: &str) -> Result<Condition, ScenarioError> {
        let Playground { scenario, cluster, .. } = self.playground;
        // Planning the condition as a `finally` expectation resolves the names in it.
        let scenario = scenario.with_condition(words.into(), cluster)?;
        let stated = plan::make_plan(&scenario, cluster, self.seed).expectations.finally.pop();
        Ok(stated.expect("the condition was just added").condition)
    }

    /// The first time in `from..=until` at which a condition is true.
    pub fn first_time(
        &mut self,
        words: &str,
        from: Instant,
        until: Instant,
    ) -> Result<Option<Instant>, ScenarioError> {
        let condition = self.condition(words)?;
        let run = self.run_at(from);
        let is_reached = run.run_until(until, &mut |view| condition.is_true(view));
        Ok(if is_reached { Some(run.now()) } else { None })
    }

    /// The phase at `from`, and its changes up to `to`.
    pub fn phase_changes(
        &mut self,
        phases: &[Phase],
        from: Instant,
        to: Instant,
    ) -> Result<Vec<PhaseChange>, ScenarioError> {
        let mut changes: Vec<PhaseChange> = Vec::new();
        if phases.is_empty() {
            return Ok(changes);
        }
        let mut conditions = Vec::new();
        for phase in phases {
            conditions.push(self.condition(&phase.condition)?);
        }

        let run = self.run_at(from);
        loop {
            let before = changes.last().map(|change| change.phase);
            let mut phase = None;
            let has_changed = run.run_until(to, &mut |view| {
                phase = conditions.iter().position(|condition| condition.is_true(view));
                Some(phase) != before
            });
            if !has_changed {
                return Ok(changes);
            }
            changes.push(PhaseChange { at: run.now().as_micros(), phase });
        }
    }

    fn error(&self, message: String) -> ScenarioError {
        ScenarioError::in_file(&self.playground.scenario.source.file, message)
    }

    /// Whether `fact` holds at time `at`. `run` must be the completed run, with its recording.
    pub fn holds(
        &mut self,
        fact: &RunStatement,
        at: Instant,
        run: &Run,
    ) -> Result<bool, ScenarioError> {
        let recording = run_data::recording(run).expect("the run was recorded");
        match fact {
            RunStatement::Condition(words) => Ok(self.first_time(words, at, at)?.is_some()),
            RunStatement::Ever(words) => Ok(self.first_time(words, STARTED, at)?.is_some()),
            RunStatement::Works(operation) => {
                let Some(client) =
                    recording.clients.iter().find(|client| client.operation == *operation)
                else {
                    let all: Vec<_> =
                        recording.clients.iter().map(|client| &*client.operation).collect();
                    let all = all.join(", ");
                    return Err(self.error(format!(
                        "no client performs `{operation}`; expected one of: {all}"
                    )));
                };

                let at = at.as_micros();
                let earlier = at.saturating_sub(WORKS_WITHIN.as_micros());
                Ok(client.done.at(&recording.samples, at)
                    > client.done.at(&recording.samples, earlier))
            }
            RunStatement::Read(name, expected) => {
                let client = recording.clients.iter().find(|client| client.name == *name);
                match client.and_then(|client| client.status.at(at.as_micros())) {
                    Some(Some(ClientStatus::Read { value, .. })) => Ok(value == expected),
                    _ => Err(self.error(format!("no read by `{name}` was recorded before {at}"))),
                }
            }
            RunStatement::Check(name) => {
                let Some(invariant) = runner::invariant_list::find(name) else {
                    return Err(self.error(format!("unknown invariant `{name}`")));
                };
                Ok(!run.violations.iter().any(|violation| {
                    violation.invariant == invariant.id && violation.at.micros() <= at.as_micros()
                }))
            }
        }
    }
}
