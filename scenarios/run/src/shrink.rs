//! Reduces a failing run to the few steps that matter.
//!
//! Works on the scenario file: it takes steps, clients, topics and settings away, shortens faults,
//! and keeps each change with which the same check still fails. In the end no single step can be
//! removed ("delta debugging", Zeller and Hildebrandt, TSE 2002).

use cluster::Cluster;
use reports::run::{Run, Violation};
use reports::sweep::shape;
use scenario::{ScenarioFile, plan};

use crate::build::{Builder, Table, Value};
use crate::chaos::LOST;
use crate::check_list::RECOVERY;
use crate::runner::{self, RunObserver};
use crate::{ScenarioError, TargetCluster};

/// A reduced scenario.
#[derive(Clone, Debug)]
pub struct ShrunkScenario {
    /// The scenario file, with the seed and the fingerprint of its run.
    pub text: String,
    /// The violation that is still there.
    pub violation: Violation,
    /// The number of steps, before and after.
    pub steps: (usize, usize),
    /// How many runs it took.
    pub runs: u64,
}

/// Progress of a reduction, for people who wait.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkProgress {
    /// The runs so far.
    pub runs: u64,
    /// The steps that are left.
    pub steps: usize,
}

/// Shrinks the run of `script` with this seed. `cluster` is the one it runs on.
///
/// # Errors
/// The run does not fail.
pub fn shrink(
    script: &ScenarioFile,
    cluster: &Cluster,
    seed: u64,
    on_progress: &mut dyn FnMut(ShrinkProgress),
) -> Result<ShrunkScenario, ScenarioError> {
    let first =
        runner::run(&plan::make_plan(script, cluster, seed), cluster, &mut RunObserver::default());
    let Some(violation) = first.violations.first().cloned() else {
        let message =
            format!("the run with seed {seed} does not fail, so there is nothing to shrink");
        return Err(ScenarioError::new(
            &script.file,
            message,
            "give the --seed of a run that fails",
        ));
    };
    let mut best = Builder::from_toml(&script.source);
    name_steps(&mut best.steps);
    best.remove_record();
    let is_imported = best.cluster.contains("from");
    let mut shrinker = Shrinker {
        imported: is_imported.then_some(cluster),
        file: &script.file,
        seed,
        check: violation.check.clone(),
        runs: 1,
        best,
        last: (violation, first.fingerprint),
        on_progress,
    };
    let steps_before = shrinker.best.steps.len();
    shrinker.remove_recovery();
    shrinker.reduce();
    shrinker.remove_names();
    let Shrinker { best, last: (violation, fingerprint), runs, .. } = shrinker;
    let steps = (steps_before, best.steps.len());
    let about = format!("{}: {}", violation.check, violation.message);
    let text = best.about(&about).with_record(seed, &fingerprint).to_toml();
    Ok(ShrunkScenario { text, violation, steps, runs })
}

/// Gives each step its default name, so that it keeps it when others are removed.
fn name_steps(steps: &mut [Value]) {
    for (number, step) in (1..).zip(steps) {
        if let Value::Table(step) = step
            && !step.contains("id")
        {
            step.set_first("id", format!("step-{number}"));
        }
    }
}

fn loses_node(step: &Value) -> bool {
    matches!(step, Value::Table(step) if step.text("id").is_some_and(|id| id.starts_with(LOST)))
}

struct Shrinker<'a> {
    imported: Option<&'a Cluster>,
    file: &'a str,
    seed: u64,
    /// The check that must fail.
    check: String,
    runs: u64,
    best: Builder,
    /// The violation and the fingerprint of the last run that failed.
    last: (Violation, String),
    on_progress: &'a mut dyn FnMut(ShrinkProgress),
}

impl Shrinker<'_> {
    fn reduce(&mut self) {
        loop {
            let before = self.best.to_toml();
            self.remove_steps();
            self.end_early();
            self.remove_clients();
            self.simplify_cluster();
            self.simplify_steps();
            if self.best.to_toml() == before {
                return;
            }
        }
    }

    /// Guarantees are violated long before everything works again.
    fn remove_recovery(&mut self) {
        let mut candidate = self.best.clone();
        if self.check != RECOVERY.name && candidate.expect.remove("recovers").is_some() {
            self.try_candidate(candidate);
        }
    }

    /// Removes the names of steps that nothing refers to.
    fn remove_names(&mut self) {
        for index in 0..self.best.steps.len() {
            let Value::Table(step) = &self.best.steps[index] else { continue };
            let mut unnamed = step.clone();
            if unnamed.remove("id").is_some() {
                self.try_step(index, unnamed);
            }
        }
    }

    /// Whether the same check still fails for the same reason. Keeps the candidate if it does.
    fn try_candidate(&mut self, mut candidate: Builder) -> bool {
        let Some(run) = self.run(&mut candidate) else { return false };
        // Another reason would be another story.
        let same = run.violations.into_iter().find(|violation| {
            violation.check == self.check
                && shape(&violation.message) == shape(&self.last.0.message)
        });
        let Some(violation) = same else { return false };
        self.last = (violation, run.fingerprint);
        self.best = candidate;
        true
    }

    /// `None` if the candidate is not a valid scenario. Expectations about clients and steps that
    /// no longer exist are removed from it.
    fn run(&mut self, candidate: &mut Builder) -> Option<Run> {
        let script = loop {
            let parsed = scenario::parse(&candidate.to_toml(), self.file);
            match parsed {
                Ok(script) => break script,
                Err(errors) if !remove_invalid_expectation(candidate, errors.len(), self.file) => {
                    return None;
                }
                Err(_) => {}
            }
        };
        let cluster = match self.imported {
            Some(cluster) => TargetCluster::Cluster(Box::new(cluster.clone())),
            None => TargetCluster::FromScenario,
        };
        let cluster = cluster.resolve(&script).ok()?;
        self.runs += 1;
        (self.on_progress)(ShrinkProgress { runs: self.runs, steps: self.best.steps.len() });
        let plan = plan::make_plan(&script, &cluster, self.seed);
        Some(runner::run(&plan, &cluster, &mut RunObserver::default()))
    }

    /// Removes ever smaller groups of steps, single ones in the end.
    fn remove_steps(&mut self) {
        let mut size = self.best.steps.len().div_ceil(2);
        while size > 0 {
            let mut from = 0;
            while from < self.best.steps.len() {
                let mut candidate = self.best.clone();
                let to = (from + size).min(candidate.steps.len());
                // `recovers` does not count on a lost node, so it must stay lost.
                let revives_node = candidate.steps.drain(from..to).any(|step| loses_node(&step));
                if revives_node && self.check == RECOVERY.name || !self.try_candidate(candidate) {
                    from += size;
                }
            }
            size /= 2;
        }
    }

    /// Ends the scenario soon after the violation.
    fn end_early(&mut self) {
        let end = self.last.0.at / 1_000_000 + 1;
        let mut candidate = self.best.clone();
        candidate.top_level.set("duration", format!("{end}s"));
        if candidate.to_toml() != self.best.to_toml() {
            self.try_candidate(candidate);
        }
    }

    fn remove_clients(&mut self) {
        for index in (0..self.best.clients.len()).rev() {
            let mut candidate = self.best.clone();
            candidate.clients.remove(index);
            self.try_candidate(candidate);
        }
        // Settings that do not matter.
        for index in 0..self.best.clients.len() {
            let keys = self.best.clients[index].nested_keys();
            for (work, key) in keys.into_iter().filter(|(_, key)| key != "topic" && key != "path") {
                let mut candidate = self.best.clone();
                candidate.clients[index].table(&work).remove(&key);
                self.try_candidate(candidate);
            }
        }
    }

    fn simplify_cluster(&mut self) {
        for (key, smallest) in
            [("brokers", 1), ("zookeeper", 1), ("controllers", 1), ("spare-controllers", 0)]
        {
            while let Some(count) = self.best.cluster.number(key).filter(|count| *count > smallest)
            {
                let mut candidate = self.best.clone();
                candidate.cluster.set(key, Value::Scalar((count - 1).to_string()));
                if !self.try_candidate(candidate) {
                    break;
                }
            }
        }
        for index in (0..self.best.cluster.list_len("topics")).rev() {
            let mut candidate = self.best.clone();
            candidate.cluster.remove_item("topics", index);
            if self.try_candidate(candidate) {
                continue;
            }
            let simpler: [(&str, Option<&str>); 3] =
                [("config", None), ("min-insync-replicas", None), ("partitions", Some("1"))];
            for (key, value) in simpler {
                let mut candidate = self.best.clone();
                let Some(topic) = candidate.cluster.item_mut("topics", index) else { continue };
                match value {
                    Some(value) if topic.contains(key) => {
                        topic.set(key, Value::Scalar(value.to_owned()));
                    }
                    None if topic.remove(key).is_some() => {}
                    _ => continue,
                }
                if candidate.to_toml() != self.best.to_toml() {
                    self.try_candidate(candidate);
                }
            }
        }
        for key in ["zookeeper-config", "kafka-config", "controller-config", "combined", "voters"] {
            let mut candidate = self.best.clone();
            if candidate.cluster.remove(key).is_some() {
                self.try_candidate(candidate);
            }
        }
    }

    /// Faults without an end, shorter ones, and round times.
    fn simplify_steps(&mut self) {
        for index in 0..self.best.steps.len() {
            let Value::Table(step) = &self.best.steps[index] else { continue };
            let step = step.clone();
            if step.contains("for") {
                let mut forever = step.clone();
                forever.remove("for");
                // That nothing recovers from a fault without an end would be another story.
                if self.check != RECOVERY.name && self.try_step(index, forever) {
                    continue;
                }
                let lengths = ["100ms", "1s", "2s", "5s", "10s", "20s"].into_iter();
                let shorter = lengths.take_while(|length| is_shorter(length, step.text("for")));
                let found = shorter.map(|length| {
                    let mut shorter = step.clone();
                    shorter.set("for", length);
                    shorter
                });
                for candidate in found.collect::<Vec<_>>() {
                    if self.try_step(index, candidate) {
                        break;
                    }
                }
            }
            let at = step.text("at").and_then(scenario::time::parse_duration);
            let Some(at) = at.map(machine::Duration::as_millis) else { continue };
            for unit in [5_000, 1_000, 100] {
                if at % unit == 0 {
                    break;
                }
                let Value::Table(step) = &self.best.steps[index] else { break };
                let mut rounded = step.clone();
                let round = machine::Duration::from_millis((at + unit / 2) / unit * unit);
                rounded.set("at", round.to_string());
                if self.try_step(index, rounded) {
                    break;
                }
            }
        }
    }

    fn try_step(&mut self, index: usize, step: Table) -> bool {
        let mut candidate = self.best.clone();
        candidate.steps[index] = Value::Table(step);
        self.try_candidate(candidate)
    }
}

fn is_shorter(length: &str, than: Option<&str>) -> bool {
    let micros =
        |text: &str| scenario::time::parse_duration(text).map(machine::Duration::as_micros);
    than.and_then(micros) > micros(length)
}

/// Removes one expectation without which the scenario has fewer errors.
fn remove_invalid_expectation(scenario: &mut Builder, errors: usize, file: &str) -> bool {
    let count = |scenario: &Builder| match scenario::parse(&scenario.to_toml(), file) {
        Ok(_) => 0,
        Err(errors) => errors.len(),
    };
    for key in ["outage", "allowed-losses", "eventually", "always", "never", "finally"] {
        for index in 0..scenario.expect.list_len(key) {
            let mut candidate = scenario.clone();
            candidate.expect.remove_item(key, index);
            if count(&candidate) < errors {
                *scenario = candidate;
                return true;
            }
        }
    }
    false
}
