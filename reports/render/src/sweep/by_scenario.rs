//! The part of a summary that is kept for each scenario, and the layout that shows it: verdicts,
//! failures, outage durations and coverage points. CPU and memory usage are omitted, so that the
//! text is deterministic.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use report::known::UNEXPLAINED;
use report::run::{Run, Verdict};
use report::style::{Paint, Style, escape_control_chars, format_seconds, pluralize};
use report::time::Micros;

use super::{SweepSummary, SweptFailure, SweptRun};
use crate::text::{NOT_LISTED, table, verdict_text};

/// The maximum number of failure groups shown. Further groups are only counted.
const FAILURES_SHOWN_MAX: usize = 20;
/// The maximum number of seeds listed for each failure group.
const SEEDS_SHOWN_MAX: usize = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct ScenarioRuns {
    pub name: String,
    /// The lowest and the highest seed.
    pub seeds: (u64, u64),
    verdicts: BTreeMap<Verdict, u64>,
    /// The number of runs that reached each coverage point.
    reached: BTreeMap<String, u64>,
    /// The coverage points that at least one run must reach, if there are several runs.
    sometimes: BTreeSet<String>,
    /// In the order of their first occurrence.
    failures: Vec<ScenarioFailure>,
    /// The shrink command for the first run with an unexplained failure.
    report_command: Option<String>,
    /// The names of the known issues that occurred in the scenario's runs.
    known: BTreeSet<String>,
    /// Outage durations, keyed by operation and expectation.
    outages: BTreeMap<(String, Option<String>), OutageLengths>,
    simulated_seconds: f64,
}

/// The runs of one scenario that are listed under the same [`SweptFailure::key`].
#[derive(Clone, Debug)]
struct ScenarioFailure {
    /// The failure as it occurred in `first_run`.
    failure: SweptFailure,
    first_run: SweptRun,
    /// The seeds of the first runs.
    seeds: Vec<u64>,
    runs: u64,
}

#[derive(Clone, Debug, Default)]
struct OutageLengths {
    seeds: BTreeSet<u64>,
    micros: Vec<u64>,
    /// Whether any of the outages lasted until the end of its run.
    is_open_ended: bool,
}

impl SweepSummary {
    /// Returns a message for each expected coverage point that no run reached. Only scenarios that
    /// ran more than once are included.
    pub fn unreached_points(&self) -> Vec<String> {
        let sentences = self.scenarios.iter().flat_map(|scenario| {
            scenario.unreached_points().map(|coverage_point| {
                format!(
                    "{}: none of {} runs reached the coverage point `{coverage_point}`",
                    scenario.name,
                    scenario.runs()
                )
            })
        });
        sentences.collect()
    }

    /// One line per scenario: verdict, name, seeds and the first failure.
    pub fn scenario_lines(&self, style: &Style) -> Vec<String> {
        self.scenarios.iter().map(|scenario| scenario.line(style)).collect()
    }

    /// For each scenario that did not pass, the command that reproduces the first run with the
    /// worst verdict.
    pub fn reproduce_commands(&self) -> Vec<String> {
        let worst = self.scenarios.iter().filter_map(ScenarioRuns::worst_failure);
        worst.map(|failure| failure.first_run.reproduce.clone()).collect()
    }

    /// Formats the result for a terminal, scenario by scenario and with failures first.
    pub fn render_by_scenario(&self, style: &Style) -> String {
        let runs = self.runs();
        let counts = verdict_counts(|verdict| self.count(verdict));
        let unreached = match self.unreached_points().len() as u64 {
            0 => String::new(),
            count => {
                format!("; {} never reached", pluralize(count, "coverage point", "coverage points"))
            }
        };
        let runs = match self.planned_runs {
            Some(planned) => format!("{runs} of {}", pluralize(planned, "run", "runs")),
            None => pluralize(runs, "run", "runs"),
        };
        let verdict = if self.planned_runs.is_some() && self.verdict_so_far() == Verdict::Pass {
            style.paint(Paint::Warning, "INTERRUPTED")
        } else {
            verdict_text(self.verdict(), style)
        };
        let mut text = format!("{verdict}  {runs}: {counts}{unreached}\n\n");

        let mut failures: Vec<_> = self
            .scenarios
            .iter()
            .flat_map(|scenario| scenario.failures.iter().map(move |failure| (scenario, failure)))
            .collect();
        failures.sort_by_key(|(_, failure)| Reverse(failure.verdict()));
        for (scenario, failure) in failures.iter().take(FAILURES_SHOWN_MAX) {
            let verdict = verdict_text(failure.verdict(), style);
            let name = escape_control_chars(&scenario.name);
            let seeds = failure.seeds_text();
            text.push_str(&format!("{verdict}  {name}  {seeds}\n"));
            text.push_str(&style.wrap_after("  ", &failure.reason()));
            text.push_str(&format!(
                "  Replay: {}\n\n",
                style.paint(Paint::Dim, &failure.first_run.reproduce)
            ));
        }
        if failures.len() > FAILURES_SHOWN_MAX {
            let more = failures.len() - FAILURES_SHOWN_MAX;
            text.push_str(&format!("and {more} more distinct failures\n\n"));
        }

        if let Some(command) =
            self.scenarios.iter().find_map(|scenario| scenario.report_command.as_ref())
        {
            text.push_str(&format!("{}  {command}\n\n", style.wrap_after("", UNEXPLAINED)));
        }
        text + &self.table(style)
            + &self.impact.render(style)
            + &self.known.render(style)
            + &self.outages(style)
            + &self.coverage_points(style)
    }

    fn table(&self, style: &Style) -> String {
        let all_passed = self.scenarios.iter().all(|scenario| scenario.failures.is_empty());
        let mut columns = vec!["scenario", "runs", "pass", "fail", "inconclusive"];
        columns.extend(if all_passed { &["simulated"][..] } else { &["first seed", "failures"] });

        let mut scenarios: Vec<_> = self.scenarios.iter().collect();
        scenarios.sort_by_key(|scenario| Reverse(scenario.verdict()));
        let mut rows = Vec::new();
        for scenario in scenarios {
            let mut row = vec![escape_control_chars(&scenario.name), scenario.runs().to_string()];
            for verdict in [Verdict::Pass, Verdict::Fail, Verdict::Inconclusive] {
                row.push(scenario.count(verdict).to_string());
            }
            match scenario.worst_failure() {
                Some(worst) => row.extend([worst.seeds[0].to_string(), worst.invariants_text()]),
                None if all_passed => row.push(format!("{:.0} s", scenario.simulated_seconds)),
                None => {}
            }
            rows.push(row);
        }
        table(columns, rows, style)
    }

    /// A table of outage durations for each scenario that ran more than once.
    fn outages(&self, style: &Style) -> String {
        let mut text = String::new();
        for scenario in self.scenarios.iter().filter(|scenario| scenario.runs() > 1) {
            let rows = scenario.outage_rows();
            if rows.is_empty() {
                continue;
            }
            let mut heading = style.paint(Paint::Bold, "Outages");
            if self.scenarios.len() > 1 {
                heading += &format!("  {}", escape_control_chars(&scenario.name));
            }
            let columns = ["operation", "runs", "shortest", "median", "longest", "expected"];
            text += &format!("\n{heading}\n{}", table(columns, rows, style));
        }
        text
    }

    /// The expected coverage points. Scenarios that ran only once are omitted.
    fn coverage_points(&self, style: &Style) -> String {
        let mut text = String::new();
        for scenario in self
            .scenarios
            .iter()
            .filter(|scenario| scenario.runs() > 1 && !scenario.sometimes.is_empty())
        {
            let mut coverage_points: Vec<_> = scenario
                .sometimes
                .iter()
                .map(|point| (point, scenario.runs_reaching(point)))
                .collect();
            // Points that were never reached come first.
            coverage_points.sort_by_key(|(_, count)| *count > 0);
            let coverage_points =
                coverage_points.iter().map(|(coverage_point, count)| match count {
                    0 => format!("`{coverage_point}` NEVER"),
                    count => format!("`{coverage_point}` {count}×"),
                });
            let name = format!("  {}: ", escape_control_chars(&scenario.name));
            text.push_str(
                &style.wrap_after(&name, &coverage_points.collect::<Vec<_>>().join(", ")),
            );
        }

        if text.is_empty() {
            return text;
        }
        let heading = style.paint(Paint::Bold, "Coverage points");
        let remark = style.paint(Paint::Dim, "with the number of runs that reached each");
        format!("\n{heading}  {remark}\n{text}")
    }
}

impl ScenarioRuns {
    /// Empty totals for the scenario of `run`.
    pub fn new(run: &SweptRun) -> Self {
        Self { name: run.scenario.clone(), seeds: (run.seed, run.seed), ..Self::default() }
    }

    /// Counts a run. `reported` are the failures that it is listed under, most important first.
    pub fn add(&mut self, run: &SweptRun, reported: &[&SweptFailure]) {
        self.seeds = (self.seeds.0.min(run.seed), self.seeds.1.max(run.seed));
        // This differs from the run's own verdict if the baseline accepts its violations.
        let verdict = reported.first().map_or(Verdict::Pass, |failure| failure.verdict());
        *self.verdicts.entry(verdict).or_default() += 1;
        self.simulated_seconds += run.simulated_seconds;
        for point in BTreeSet::from_iter(&run.coverage_points) {
            *self.reached.entry(point.clone()).or_default() += 1;
        }
        self.known.extend(run.known.iter().map(|issue| issue.name.clone()));
        if self.report_command.is_none() {
            self.report_command.clone_from(&run.report_command);
        }

        let mut reported = reported.to_vec();
        reported.sort_by_key(|failure| failure.at);
        // One known issue can cause failures of two classes, which then have the same key.
        let mut keys = BTreeSet::new();
        for failure in reported {
            if keys.insert(&failure.key) {
                self.add_failure(run, failure);
            }
        }
    }

    fn add_failure(&mut self, run: &SweptRun, failure: &SweptFailure) {
        match self.failures.iter_mut().find(|group| group.failure.key == failure.key) {
            Some(group) => {
                group.runs += 1;
                if group.seeds.len() < SEEDS_SHOWN_MAX {
                    group.seeds.push(run.seed);
                }
            }
            None => self.failures.push(ScenarioFailure {
                failure: failure.clone(),
                first_run: run.clone(),
                seeds: vec![run.seed],
                runs: 1,
            }),
        }
    }

    /// Adds what a [`SweptRun`] does not keep.
    pub fn add_details(&mut self, run: &Run, sometimes: &[String]) {
        self.sometimes.extend(sometimes.iter().cloned());
        for outage in &run.impact.outages {
            let kind = (outage.operation.clone(), outage.expected.clone());
            let lengths = self.outages.entry(kind).or_default();
            lengths.seeds.insert(run.seed);
            lengths.micros.push(run.length_of(outage).micros());
            lengths.is_open_ended |= outage.to.is_none();
        }
    }

    pub fn runs(&self) -> u64 {
        self.verdicts.values().sum()
    }

    pub fn count(&self, verdict: Verdict) -> u64 {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    pub fn runs_reaching(&self, coverage_point: &str) -> u64 {
        self.reached.get(coverage_point).copied().unwrap_or(0)
    }

    fn unreached_points(&self) -> impl Iterator<Item = &str> {
        let points = self.sometimes.iter().map(String::as_str);
        points.filter(|point| self.runs() > 1 && self.runs_reaching(point) == 0)
    }

    pub fn verdict(&self) -> Verdict {
        let worst = self.verdicts.keys().max().copied().unwrap_or(Verdict::Pass);
        let has_unreached_point = self.unreached_points().next().is_some();
        if has_unreached_point { worst.max(Verdict::Inconclusive) } else { worst }
    }

    fn worst_failure(&self) -> Option<&ScenarioFailure> {
        // If several groups share the worst verdict, use the first.
        self.failures.iter().rev().max_by_key(|failure| failure.verdict())
    }

    fn outage_rows(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for ((operation, expected), lengths) in &self.outages {
            let mut sorted = lengths.micros.clone();
            sorted.sort_unstable();
            let last = sorted.len() - 1;
            let shortest = format_seconds(sorted[0]);
            let median = format_seconds(sorted[last / 2]);
            let longest = if lengths.is_open_ended {
                "until end".to_owned()
            } else {
                format_seconds(sorted[last])
            };
            let runs = format!("{} of {}", lengths.seeds.len(), self.runs());
            let operation = escape_control_chars(operation);
            let expected = escape_control_chars(expected.as_deref().unwrap_or(NOT_LISTED));
            rows.push(vec![operation, runs, shortest, median, longest, expected]);
        }
        rows
    }

    fn line(&self, style: &Style) -> String {
        let verdict = verdict_text(self.verdict(), style);
        let name = escape_control_chars(&self.name);
        let (first, last) = self.seeds;
        let counts = verdict_counts(|verdict| self.count(verdict));
        let mut line = format!("{verdict}  {name}  seeds {first}..{last}  {counts}");

        if let Some(worst) = self.worst_failure() {
            let reason = if worst.verdict() == Verdict::Inconclusive {
                escape_control_chars(&worst.reason())
            } else {
                worst.invariants_text()
            };
            line.push_str(&format!("  first seed {}: {reason}", worst.seeds[0]));
        }
        for name in &self.known {
            line.push_str(&format!("  known: {name}"));
        }
        for coverage_point in self.unreached_points() {
            line.push_str(&format!(
                "  coverage point `{}` never reached",
                escape_control_chars(coverage_point)
            ));
        }
        line
    }
}

impl ScenarioFailure {
    fn verdict(&self) -> Verdict {
        self.failure.verdict()
    }

    fn reason(&self) -> String {
        let SweptFailure { invariant, message, at, .. } = &self.failure;
        match at {
            Some(at) => format!("{invariant} at {}: {message}", format_seconds(*at)),
            None => message.clone(),
        }
    }

    /// All invariants that the first run violated.
    fn invariants_text(&self) -> String {
        let mut invariants = BTreeSet::new();
        for failure in &self.first_run.failures {
            if failure.verdict() == Verdict::Fail {
                invariants.insert(escape_control_chars(&failure.invariant));
            }
        }
        Vec::from_iter(invariants).join(", ")
    }

    /// Formats `seed 7`, or `seed 7 and 3 more: 9, 12, …`.
    fn seeds_text(&self) -> String {
        let others: Vec<_> = self.seeds[1..].iter().map(u64::to_string).collect();
        let dots = if self.runs > self.seeds.len() as u64 { ", …" } else { "" };
        match self.runs - 1 {
            0 => format!("seed {}", self.seeds[0]),
            more => format!("seed {} and {more} more: {}{dots}", self.seeds[0], others.join(", ")),
        }
    }
}

/// Formats `3 failed, 1 inconclusive, 46 passed`.
fn verdict_counts(count: impl Fn(Verdict) -> u64) -> String {
    let mut text = String::new();
    for (verdict, word) in [(Verdict::Fail, "failed"), (Verdict::Inconclusive, "inconclusive")] {
        let runs = count(verdict);
        if runs > 0 {
            text += &format!("{runs} {word}, ");
        }
    }
    format!("{text}{} passed", count(Verdict::Pass))
}
