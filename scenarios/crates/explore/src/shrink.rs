//! Reduces a failing run to the few steps that matter.
//!
//! Works on the scenario file: it takes steps, clients, topics and settings away, shortens faults,
//! and keeps each change with which the same check still fails. In the end no single step can be
//! removed ("delta debugging", Zeller and Hildebrandt, TSE 2002).
//!
//! Every candidate is loaded from its text alone, as `rehearsal run` loads the result.

use std::path::PathBuf;

use cluster::Cluster;
use import::{ImportOptions, import_files_with};
use render::sweep::shape;
use report::run::{Run, Violation};
use runner::RunObserver;
use runner::check_list::RECOVERY;
use scenario::build::{Builder, Table, Value};
use scenario::target_cluster::{cluster_files, import_options};
use scenario::{ScenarioError, ScenarioFile, TargetCluster, plan, record};

use crate::chaos::LOST;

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

/// Where a cluster comes from that the scenario does not name itself.
#[derive(Clone, Debug, Default)]
pub struct ClusterOrigin {
    /// The files that replace the scenario's own cluster, if any.
    pub files: Vec<PathBuf>,
    /// If they describe several clusters: a node of the one that is meant.
    pub only: Option<String>,
}

/// Shrinks the run of `script` with this seed, for its main violation. `cluster` is the one it runs
/// on, and which it describes or imports. If the scenario accepts that violation as a known
/// behaviour, the result does not.
///
/// # Errors
/// The run has no violation, or its scenario file alone does not repeat it.
pub fn shrink(
    script: &ScenarioFile,
    cluster: &Cluster,
    seed: u64,
    on_progress: &mut dyn FnMut(ShrinkProgress),
) -> Result<ShrunkScenario, ScenarioError> {
    shrink_on(script, cluster, &ClusterOrigin::default(), seed, on_progress)
}

/// As [`shrink`], for a cluster of another origin. The result imports it.
///
/// # Errors
/// Those of [`shrink`].
pub fn shrink_on(
    script: &ScenarioFile,
    cluster: &Cluster,
    origin: &ClusterOrigin,
    seed: u64,
    on_progress: &mut dyn FnMut(ShrinkProgress),
) -> Result<ShrunkScenario, ScenarioError> {
    if script.application.as_ref().is_some_and(|application| application.has_real_clock) {
        let message = "runs on the real clock do not repeat, so they cannot be shrunk";
        return Err(ScenarioError::new(&script.file, message, "try `clock = \"simulated\"`"));
    }
    let first =
        runner::run(&plan::make_plan(script, cluster, seed), cluster, &mut RunObserver::default());
    let Some(violation) = first.main_violation().cloned() else {
        let message =
            format!("the run with seed {seed} does not fail, so there is nothing to shrink");
        return Err(ScenarioError::new(
            &script.file,
            message,
            "give the --seed of a run that fails",
        ));
    };
    let mut best = record::standalone(script, cluster, &origin.files);
    if let Some(node) = &origin.only {
        best.cluster.set("only", node.as_str());
    }
    if first.violations.is_empty() {
        best.expect.remove("known");
    }
    name_steps(&mut best.steps);
    let mut shrinker = Shrinker {
        target: import_cluster(&best, &script.file)?,
        file: &script.file,
        seed,
        check: violation.check.clone(),
        runs: 1,
        best: best.clone(),
        last: (violation, first.fingerprint),
        on_progress,
    };
    if !shrinker.try_candidate(best) {
        let message = "a scenario file alone does not repeat this failure";
        let help = "put the variables of --env into a file `.env` beside the compose file";
        return Err(ScenarioError::new(&script.file, message, help));
    }
    let steps_before = shrinker.best.steps.len();
    shrinker.remove_recovery();
    shrinker.reduce();
    shrinker.remove_names();
    shrinker.remove_unneeded_expectations();
    let Shrinker { best, last: (violation, fingerprint), runs, .. } = shrinker;
    let steps = (steps_before, best.steps.len());
    let mut about = format!("{}: {}", violation.check, violation.message);
    about.extend(violation.kind.known().map(|known| format!(" (known: {})", known.name)));
    let text = best.about(&about).with_record(seed, &fingerprint).to_toml();
    Ok(ShrunkScenario { text, violation, steps, runs })
}

/// The cluster that a scenario imports, before the scenario changes it.
fn import_cluster(scenario: &Builder, file: &str) -> Result<TargetCluster, ScenarioError> {
    let section = scenario::parse(&scenario.to_toml(), file)?.cluster_section;
    let files = cluster_files(&section, file);
    if files.is_empty() {
        return Ok(TargetCluster::FromScenario);
    }
    let options = import_options(&section, &ImportOptions::default());
    Ok(import_files_with(&files, &options)?.into())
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
    target: TargetCluster,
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

    /// Removes the permissions without which nothing more fails.
    fn remove_unneeded_expectations(&mut self) {
        let Some(before) = self.run(&mut self.best.clone()) else { return };
        for key in ["known", "allowed-losses"] {
            let mut candidate = self.best.clone();
            if candidate.expect.remove(key).is_some()
                && self.run(&mut candidate).is_some_and(|run| run.violations == before.violations)
            {
                self.try_candidate(candidate);
            }
        }
    }

    /// Whether the main violation is still by the same check, for the same reason. Keeps the
    /// candidate if it is.
    fn try_candidate(&mut self, mut candidate: Builder) -> bool {
        let Some(run) = self.run(&mut candidate) else { return false };
        let (wanted, _) = &self.last;
        // Another reason would be another story.
        let same = run.main_violation().filter(|violation| {
            !run.violations.is_empty()
                && violation.check == wanted.check
                && violation.kind == wanted.kind
                && shape(&violation.message) == shape(&wanted.message)
        });
        let Some(violation) = same.cloned() else { return false };
        self.last = (violation, run.fingerprint);
        self.best = candidate;
        true
    }

    fn load(&self, candidate: &Builder) -> Result<(ScenarioFile, Cluster), ScenarioError> {
        let script = scenario::parse(&candidate.to_toml(), self.file)?;
        let cluster = self.target.resolve(&script)?;
        Ok((script, cluster))
    }

    /// Removes one expectation without which the scenario has fewer than these errors.
    fn remove_invalid_expectation(&self, scenario: &mut Builder, errors: usize) -> bool {
        for key in ["outage", "allowed-losses", "eventually", "always", "never", "finally"] {
            for index in 0..scenario.expect.list_len(key) {
                let mut candidate = scenario.clone();
                candidate.expect.remove_item(key, index);
                if self.load(&candidate).map_or_else(|it| it.diagnostics().len(), |_| 0) < errors {
                    *scenario = candidate;
                    return true;
                }
            }
        }
        false
    }

    /// `None` if the candidate is not a valid scenario. Expectations about clients, topics and
    /// steps that no longer exist are removed from it.
    fn run(&mut self, candidate: &mut Builder) -> Option<Run> {
        let (script, cluster) = loop {
            let errors = match self.load(candidate) {
                Ok(loaded) => break loaded,
                Err(error) => error.diagnostics().len(),
            };
            if !self.remove_invalid_expectation(candidate, errors) {
                return None;
            }
        };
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
        let end = format!("{}s", self.last.0.at / 1_000_000 + 1);
        // A violation at the very end would move with it, for ever.
        if is_shorter(&end, self.best.top_level.text("duration")) {
            let mut candidate = self.best.clone();
            candidate.top_level.set("duration", end);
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
