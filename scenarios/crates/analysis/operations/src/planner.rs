//! Chooses the runs of an operation: without a failure for each tool, with each failure in each
//! stage of a migration, with a rollback, and with each gate skipped.

use explore::parallel::in_parallel;
use explore::runbook::{COPY, DUAL_WRITE, FINALIZE, Safeguard, Stage, TO_KRAFT, TO_MIGRATION};
use machine::Duration;

use crate::failure::{Failure, FailureTiming, MISTYPED_KEY};
use crate::outcome::TrialOutcome;
use crate::plan_report::{Cell, GateEvidence, StepRow, ToolResult};
use crate::request::PlanRequest;
use crate::tool::Tool;
use crate::trial::{Direction, Trial, Trials, with_end_criteria};
use crate::{PlanOptions, runbook};

/// The broker catch-up times, in seconds, that are tested to find the longest one for which a tool
/// is safe.
const CATCH_UP_TIMES: [u64; 15] = [0, 2, 5, 10, 15, 20, 30, 45, 60, 75, 90, 105, 120, 180, 300];
/// The number of seeds for the fault-free operation. The worst result is reported.
const SEEDS: u64 = 3;
/// The minimum catch-up time in the runs that justify waiting for in-sync replicas.
const SLOW_CATCH_UP: Duration = Duration::from_secs(20);

pub struct Planner<'a> {
    trials: &'a Trials<'a>,
    stages: Vec<Stage>,
    fault_free: Trial,
    is_dns_cache_known: bool,
    options: &'a PlanOptions<'a>,
}

fn named(name: &str, outcome: TrialOutcome) -> TrialOutcome {
    TrialOutcome { name: name.to_owned(), ..outcome }
}

impl<'a> Planner<'a> {
    pub fn new(
        trials: &'a Trials<'a>,
        tool: Tool,
        catch_up_time: Duration,
        options: &'a PlanOptions<'a>,
    ) -> Self {
        let dns_cache = options.dns_cache.or(trials.stated_dns_cache());
        let fault_free = Trial {
            stage: 0,
            failure: Failure::None,
            moment: FailureTiming::Down(Duration::ZERO),
            direction: Direction::Forward,
            tool,
            safeguards: Safeguard::DOCUMENTED.into(),
            catch_up_time,
            dns_cache: dns_cache.unwrap_or_default(),
            seed: options.seed,
        };

        let stages = trials.procedure.stages(&trials.runbook(&fault_free));
        Self { trials, stages, fault_free, is_dns_cache_known: dns_cache.is_some(), options }
    }

    fn run_forward(&self, trial: &Trial) -> TrialOutcome {
        self.trials.run(trial).expect("a forward trial always has a scenario")
    }

    fn worst_of_seeds(&self, trial: &Trial) -> TrialOutcome {
        // `max_by_key` returns the last of equal elements, so `rev` makes the first seed win.
        let seeds = Vec::from_iter((trial.seed..trial.seed + SEEDS).rev());
        let outcomes = in_parallel(&seeds, self.options.on_progress, |seed| {
            self.run_forward(&Trial { seed: *seed, ..trial.clone() })
        });
        outcomes.into_iter().max_by_key(TrialOutcome::rank).expect("there is a seed")
    }

    /// Runs the operation with each distinct tool. The verdict is about the first.
    pub fn try_tools(&self, tools: &[Tool]) -> Vec<ToolResult> {
        assert!(!tools.is_empty(), "the verdict needs a tool");
        let mut results: Vec<ToolResult> = Vec::new();
        for tool in tools {
            if results.iter().all(|known| known.tool.model() != tool.model()) {
                let name = match &results[..] {
                    [] => "fault-free".to_owned(),
                    _ => format!("by-{}", tool.name()),
                };
                results.push(self.try_tool(*tool, &name));
            }
        }
        results
    }

    fn try_tool(&self, tool: Tool, name: &str) -> ToolResult {
        let trial = Trial { tool, ..self.fault_free.clone() };
        let outcome = self.trials.with_safety_criteria(self.worst_of_seeds(&trial));
        let mut result = ToolResult {
            tool,
            outcome: named(name, outcome),
            depends_on_catch_up: false,
            safe_up_to_seconds: None,
            with_stale_dns: None,
        };

        if self.trials.procedure.has_pods && !self.is_dns_cache_known && result.outcome.is_safe() {
            let dns_cache = self.trials.cluster.hardware.dns_cache;
            let stale = self.worst_of_seeds(&Trial { dns_cache, ..trial.clone() });
            if stale.severity() > result.outcome.severity() {
                let stale = self.trials.with_safety_criteria(stale);
                result.with_stale_dns = Some(named(&format!("{name}--stale-dns"), stale));
            }
        }

        if !tool.waits_for_replicas() {
            result.safe_up_to_seconds = self.longest_safe_catch_up(&trial);
            result.depends_on_catch_up = result
                .safe_up_to_seconds
                .is_some_and(|seconds| Some(&seconds) != CATCH_UP_TIMES.last());
        }
        result
    }

    /// Assumes that a tool that is unsafe for one catch-up time is also unsafe for longer ones. The
    /// search uses one seed, and a limit is then confirmed with all of them.
    fn longest_safe_catch_up(&self, trial: &Trial) -> Option<u64> {
        let taking =
            |seconds: &u64| Trial { catch_up_time: Duration::from_secs(*seconds), ..trial.clone() };
        let is_safe = |seconds: &u64| self.run_forward(&taking(seconds)).is_safe();
        let (longest, shorter) = CATCH_UP_TIMES.split_last()?;
        if is_safe(longest) {
            return Some(*longest);
        }

        shorter[..shorter.partition_point(is_safe)]
            .iter()
            .copied()
            .rfind(|seconds| self.worst_of_seeds(&taking(seconds)).is_safe())
    }

    /// Rolls back from a broker that does not start. `None` if there is no such run.
    pub fn rollback(&self, request: &PlanRequest) -> Option<TrialOutcome> {
        match request {
            PlanRequest::Upgrade(_) => {}
            // A change to the same key would overwrite the injected mistake.
            PlanRequest::Set(lines) if lines.iter().all(|(key, _)| key != MISTYPED_KEY) => {}
            _ => return None,
        }
        let trial = Trial {
            stage: self.stages.iter().rposition(|stage| stage.id != FINALIZE)?,
            failure: Failure::WrongFile,
            direction: Direction::Rollback,
            ..self.with_all_safeguards()
        };
        Some(named("rollback", with_end_criteria(self.trials.run(&trial)?)))
    }

    /// Injects each failure into each stage of a migration.
    pub fn rows(&self) -> Vec<StepRow> {
        let columns = Failure::COLUMNS;
        let stages = (0..self.stages.len()).filter(|index| !self.stages[*index].title.is_empty());
        let jobs: Vec<_> = stages
            .clone()
            .flat_map(|stage| columns.iter().map(move |failure| (stage, *failure)))
            .collect();

        let cells = in_parallel(&jobs, self.options.on_progress, |&(stage, failure)| {
            let name = format!("{}--{}", self.stages[stage].id, failure.name());
            let (trial, forward) = self.at_worst_moment(stage, failure);
            let rollback = self.trials.run(&Trial { direction: Direction::Rollback, ..trial });
            Cell {
                column: failure.name(),
                forward: named(&name, with_end_criteria(forward)),
                rollback: rollback
                    .map(|outcome| named(&format!("{name}--rollback"), with_end_criteria(outcome))),
            }
        });

        // The jobs are ordered by stage, so each chunk is one row.
        stages
            .zip(cells.chunks(columns.len()))
            .map(|(stage, cells)| StepRow {
                step: self.stages[stage].title.clone(),
                cells: cells.to_vec(),
            })
            .collect()
    }

    /// Injects the failure at each candidate moment until one breaks a guarantee, and returns the
    /// worst run.
    fn at_worst_moment(&self, stage: usize, failure: Failure) -> (Trial, TrialOutcome) {
        let mut worst: Option<(Trial, TrialOutcome)> = None;
        for moment in failure.moments(&self.stages[stage]) {
            let trial = Trial { stage, failure, moment, ..self.fault_free.clone() };
            let outcome = self.run_forward(&trial);
            if outcome.is_broken() {
                return (trial, outcome);
            }
            if worst.as_ref().is_none_or(|(_, known)| outcome.rank() > known.rank()) {
                worst = Some((trial, outcome));
            }
        }
        worst.expect("every failure has a moment")
    }

    fn with_all_safeguards(&self) -> Trial {
        Trial { tool: Tool::Runbook, safeguards: Safeguard::ALL.into(), ..self.fault_free.clone() }
    }

    pub fn gates(&self, request: &PlanRequest) -> Vec<GateEvidence> {
        let guarded = self.with_all_safeguards();
        let last_reversible = self.stages.iter().rfind(|stage| stage.id != FINALIZE);
        let rollback = last_reversible.and_then(|stage| {
            self.trials.procedure.rollback(&self.trials.runbook(&guarded), &stage.id, None)
        });

        let mut used = Vec::from(Safeguard::ALL);
        used.retain(|safeguard| {
            self.stages
                .iter()
                .chain(rollback.iter().flatten())
                .any(|stage| stage.safeguards.contains(safeguard))
        });

        in_parallel(&used, self.options.on_progress, |safeguard| {
            let name = format!("without-gate-{}", *safeguard as usize + 1);
            let without = self.justify(*safeguard);
            GateEvidence {
                rule: runbook::rule_of(*safeguard, request),
                without: without.map(|run| named(&name, self.trials.with_safety_criteria(run))),
            }
        })
    }

    /// Finds a run that is worse without the safeguard than with it.
    fn justify(&self, safeguard: Safeguard) -> Option<TrialOutcome> {
        use Direction::{Forward, Rollback, RollbackAndRetry};
        let mut with = self.with_all_safeguards();
        let stage;
        (stage, with.failure, with.direction) = match safeguard {
            Safeguard::InSync => {
                with.catch_up_time = with.catch_up_time.max(SLOW_CATCH_UP);
                (&*self.stages[0].id, Failure::None, Forward)
            }
            Safeguard::Moved => (&*self.stages[0].id, Failure::Broker, Forward),
            Safeguard::ControllerFlag => (TO_KRAFT, Failure::WrongFile, Rollback),
            Safeguard::Copied => (TO_MIGRATION, Failure::ForgottenBroker, Forward),
            Safeguard::NoZkBrokers => (TO_KRAFT, Failure::ForgottenBroker, Forward),
            Safeguard::NoWriteLag => (COPY, Failure::BrokerWithoutZooKeeper, Rollback),
            Safeguard::RaisedEpoch => (DUAL_WRITE, Failure::ControllerQuorum, Rollback),
            Safeguard::ForgottenMigration => (COPY, Failure::None, RollbackAndRetry),
            Safeguard::OldDiskFormat => (DUAL_WRITE, Failure::Disk, Rollback),
        };
        with.stage = self.stages.iter().position(|candidate| candidate.id == stage)?;

        for seed in with.seed..with.seed + SEEDS {
            let mut trial = Trial { seed, ..with.clone() };
            let Some(guarded) = self.trials.run(&trial) else { continue };
            trial.safeguards.retain(|other| *other != safeguard);
            let Some(mut without) = self.trials.run(&trial) else { continue };

            let is_worse = without.severity() > guarded.severity()
                || !without.unavailable_topics.is_subset(&guarded.unavailable_topics)
                || without.known.iter().any(|issue| !guarded.known.contains(issue));
            if !is_worse {
                continue;
            }

            if without.severity() <= guarded.severity() {
                let spared = without.unavailable_topics.difference(&guarded.unavailable_topics);
                if let Some(topic) = spared.into_iter().next() {
                    without.affected = self.trials.real_name(topic);
                }
            }
            if safeguard == Safeguard::InSync {
                without.failure = format!("a broker needs {} to catch up", trial.catch_up_time);
                without.is_fault_free = false;
            }
            return Some(without);
        }
        None
    }
}
