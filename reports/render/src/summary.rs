//! The summary of many runs: verdicts, failures by kind, durations of interruptions, and coverage
//! marks that only need to be reached by some run. Runs are counted as they finish and not kept.
//! Costs are omitted, so that the summary is deterministic.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use report::known::UNEXPLAINED;
use report::run::{Run, Verdict};
use report::style::{Paint, Style, escape_control_chars, format_seconds, pluralize};
use report::time::Micros;

use crate::impact::ImpactCounts;
use crate::sweep::KnownGroups;
use crate::text::{NOT_EXPECTED, first_reason, table, verdict_text};

/// Further kinds of failures are only counted.
const FAILURES_SHOWN_MAX: usize = 20;
/// The number of seeds that are listed for each kind of failure.
const SEEDS_SHOWN_MAX: usize = 10;

/// Statistics about runs, by scenario.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    scenarios: Vec<ScenarioTally>,
    known: KnownGroups,
    impact: ImpactCounts,
    /// For the first run with an unexplained failure.
    report_command: Option<String>,
    /// The number of runs that were planned, if not all of them were made.
    interrupted_of: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct ScenarioTally {
    name: String,
    /// The first and the last seed.
    seeds: (u64, u64),
    verdicts: BTreeMap<Verdict, u64>,
    /// The expected coverage marks, each with the number of runs that reached it.
    marks: BTreeMap<String, u64>,
    failures: Vec<FailureGroup>,
    /// The names of the known behaviours that its runs have shown.
    known: BTreeSet<String>,
    /// Durations of interruptions, by operation and expectation.
    outages: BTreeMap<(String, Option<String>), OutageLengths>,
    simulated_seconds: f64,
    cpu_seconds: f64,
}

/// Runs that did not pass because of the same checks.
#[derive(Clone, Debug)]
struct FailureGroup {
    verdict: Verdict,
    checks: BTreeSet<String>,
    /// The known behaviour behind the main violation.
    known: Option<String>,
    /// The first of these runs.
    seeds: Vec<u64>,
    runs: u64,
    first_reason: String,
    reproduce: String,
}

#[derive(Clone, Debug, Default)]
struct OutageLengths {
    seeds: BTreeSet<u64>,
    micros: Vec<u64>,
    /// Whether some of them lasted until the end of the run.
    is_open_ended: bool,
}

impl Tally {
    /// Adds a run. `sometimes` are the marks that at least one run of its scenario must reach.
    pub fn add(&mut self, run: &Run, sometimes: &[String]) {
        let known = self.scenarios.iter().position(|one| one.name == run.title());
        let place = known.unwrap_or_else(|| {
            let name = run.title();
            let seeds = (run.seed, run.seed);
            self.scenarios.push(ScenarioTally { name, seeds, ..ScenarioTally::default() });
            self.scenarios.len() - 1
        });
        self.scenarios[place].add(run, sometimes);
        self.impact.add(run.seed, &(&run.impact).into());
        if !run.known_behaviours().is_empty() {
            self.known.add(&run.into());
        }
        if self.report_command.is_none() {
            self.report_command = run.report_command().map(str::to_owned);
        }
    }

    /// The runs were interrupted: passing so far is no verdict about all of them.
    pub fn interrupted(&mut self, planned_runs: u64) {
        self.interrupted_of = Some(planned_runs);
    }

    /// The CPU time of all runs, in seconds.
    pub fn cpu_seconds(&self) -> f64 {
        self.scenarios.iter().map(|one| one.cpu_seconds).sum()
    }

    /// Messages about expected marks that no run reached. Only includes scenarios that ran more
    /// than once.
    pub fn unreached_marks(&self) -> Vec<String> {
        let sentences = self.scenarios.iter().flat_map(|one| {
            one.unreached_marks().map(|mark| {
                format!("{}: none of {} runs reached the mark `{mark}`", one.name, one.runs())
            })
        });
        sentences.collect()
    }

    /// The worst verdict of all runs. If an expected mark was never reached, at least inconclusive.
    pub fn verdict(&self) -> Verdict {
        self.scenarios.iter().map(ScenarioTally::verdict).max().unwrap_or(Verdict::Pass)
    }

    /// One line per scenario: verdict, name, seeds and the first failure.
    pub fn lines(&self, style: &Style) -> Vec<String> {
        self.scenarios.iter().map(|one| one.line(style)).collect()
    }

    /// For each scenario that did not pass, the command that reproduces the first run with the
    /// worst verdict.
    pub fn reproduce_commands(&self) -> Vec<String> {
        let worst = self.scenarios.iter().filter_map(ScenarioTally::worst_failure);
        worst.map(|failure| failure.reproduce.clone()).collect()
    }

    /// The whole summary, with failures first.
    pub fn render(&self, style: &Style) -> String {
        let runs = self.scenarios.iter().map(ScenarioTally::runs).sum();
        let counts =
            verdict_counts(|verdict| self.scenarios.iter().map(|one| one.count(verdict)).sum());
        let unreached = match self.unreached_marks().len() as u64 {
            0 => String::new(),
            count => format!("; {} never reached", pluralize(count, "mark", "marks")),
        };
        let runs = match self.interrupted_of {
            Some(planned) => format!("{runs} of {}", pluralize(planned, "run", "runs")),
            None => pluralize(runs, "run", "runs"),
        };
        let verdict = match (self.verdict(), self.interrupted_of) {
            (Verdict::Pass, Some(_)) => style.paint(Paint::Warning, "INTERRUPTED"),
            (verdict, _) => verdict_text(verdict, style),
        };
        let mut text = format!("{verdict}  {runs}: {counts}{unreached}\n\n");
        let failures =
            self.scenarios.iter().flat_map(|one| one.failures.iter().map(move |bad| (one, bad)));
        let mut failures: Vec<_> = failures.collect();
        failures.sort_by_key(|(_, failure)| Reverse(failure.verdict));
        for (scenario, failure) in failures.iter().take(FAILURES_SHOWN_MAX) {
            let verdict = verdict_text(failure.verdict, style);
            let name = escape_control_chars(&scenario.name);
            let seeds = failure.seeds_text();
            text.push_str(&format!("{verdict}  {name}  {seeds}\n"));
            text.push_str(&style.wrap_after("  ", &failure.first_reason));
            text.push_str(&format!("  {}\n\n", style.paint(Paint::Dim, &failure.reproduce)));
        }
        if failures.len() > FAILURES_SHOWN_MAX {
            let more = failures.len() - FAILURES_SHOWN_MAX;
            text.push_str(&format!("and {more} more kinds of failure\n\n"));
        }
        if let Some(command) = &self.report_command {
            text.push_str(&format!("{}  {command}\n\n", style.wrap_after("", UNEXPLAINED)));
        }
        text + &self.table(style)
            + &self.impact.render(style)
            + &self.known.render(style)
            + &self.outages(style)
            + &self.marks(style)
    }

    fn table(&self, style: &Style) -> String {
        let all_passed = self.scenarios.iter().all(|one| one.failures.is_empty());
        let mut columns = vec!["scenario", "runs", "pass", "fail", "inconclusive"];
        columns.extend(if all_passed { &["simulated"][..] } else { &["first seed", "checks"] });
        let row = |one: &&ScenarioTally| {
            let mut row = vec![escape_control_chars(&one.name), one.runs().to_string()];
            let verdicts = [Verdict::Pass, Verdict::Fail, Verdict::Inconclusive];
            row.extend(verdicts.map(|verdict| one.count(verdict).to_string()));
            match one.worst_failure() {
                Some(worst) => row.extend([worst.seeds[0].to_string(), worst.checks_text()]),
                None if all_passed => row.push(format!("{:.0} s", one.simulated_seconds)),
                None => {}
            }
            row
        };
        let mut scenarios: Vec<_> = self.scenarios.iter().collect();
        scenarios.sort_by_key(|one| Reverse(one.verdict()));
        table(columns, scenarios.iter().map(row).collect(), style)
    }

    /// The durations of interruptions. A single run shows them in its own report.
    fn outages(&self, style: &Style) -> String {
        let several = self.scenarios.iter().filter(|one| one.runs() > 1);
        let rows: Vec<_> = several.flat_map(ScenarioTally::outage_rows).collect();
        if rows.is_empty() {
            return String::new();
        }
        let columns =
            ["scenario", "operation", "runs", "shortest", "median", "longest", "expected"];
        let heading = style.paint(Paint::Bold, "Clients were interrupted");
        format!("\n{heading}\n{}", table(columns, rows, style))
    }

    /// The expected marks. They do not apply to a single run.
    fn marks(&self, style: &Style) -> String {
        let mut text = String::new();
        for one in self.scenarios.iter().filter(|one| one.runs() > 1 && !one.marks.is_empty()) {
            let mut marks: Vec<_> = one.marks.iter().collect();
            marks.sort_by_key(|(_, count)| **count > 0);
            let marks = marks.iter().map(|(mark, count)| match count {
                0 => format!("`{mark}` NEVER"),
                count => format!("`{mark}` {count}×"),
            });
            let name = format!("  {}: ", escape_control_chars(&one.name));
            text.push_str(&style.wrap_after(&name, &marks.collect::<Vec<_>>().join(", ")));
        }
        if text.is_empty() {
            return text;
        }
        let heading = style.paint(Paint::Bold, "Marks");
        let remark = style.paint(Paint::Dim, "and how many runs reached them");
        format!("\n{heading}  {remark}\n{text}")
    }
}

impl ScenarioTally {
    fn add(&mut self, run: &Run, sometimes: &[String]) {
        self.seeds = (self.seeds.0.min(run.seed), self.seeds.1.max(run.seed));
        *self.verdicts.entry(run.verdict).or_default() += 1;
        self.simulated_seconds += run.statistics.simulated_seconds;
        self.cpu_seconds += run.statistics.cpu_seconds;
        for outage in &run.impact.outages {
            let kind = (outage.operation.clone(), outage.expected.clone());
            let lengths = self.outages.entry(kind).or_default();
            lengths.seeds.insert(run.seed);
            lengths.micros.push(run.length_of(outage).micros());
            lengths.is_open_ended |= outage.to.is_none();
        }
        for mark in sometimes {
            *self.marks.entry(mark.clone()).or_default() += u64::from(run.marks.contains(mark));
        }
        self.known.extend(run.known_behaviours().iter().map(|known| known.name.clone()));
        if run.verdict == Verdict::Pass {
            return;
        }
        let checks: BTreeSet<_> = run.violations.iter().map(|one| one.check.clone()).collect();
        let known = run.main_violation().and_then(|one| one.kind.known());
        let known = known.map(|behaviour| behaviour.name.clone());
        let is_alike = |group: &&mut FailureGroup| {
            group.verdict == run.verdict && group.checks == checks && group.known == known
        };
        if let Some(known) = self.failures.iter_mut().find(is_alike) {
            known.runs += 1;
            known.seeds.extend((known.seeds.len() < SEEDS_SHOWN_MAX).then_some(run.seed));
            return;
        }
        self.failures.push(FailureGroup {
            verdict: run.verdict,
            checks,
            known,
            seeds: vec![run.seed],
            runs: 1,
            first_reason: first_reason(run).unwrap_or_default(),
            reproduce: run.reproduce.clone(),
        });
    }

    fn runs(&self) -> u64 {
        self.verdicts.values().sum()
    }

    fn count(&self, verdict: Verdict) -> u64 {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    fn unreached_marks(&self) -> impl Iterator<Item = &str> {
        let marks = self.marks.iter().filter(|(_, count)| self.runs() > 1 && **count == 0);
        marks.map(|(mark, _)| mark.as_str())
    }

    fn verdict(&self) -> Verdict {
        let worst = self.verdicts.keys().max().copied().unwrap_or(Verdict::Pass);
        let is_short = self.unreached_marks().next().is_some();
        if is_short { worst.max(Verdict::Inconclusive) } else { worst }
    }

    fn worst_failure(&self) -> Option<&FailureGroup> {
        // If several are equal, the first one is used.
        self.failures.iter().rev().max_by_key(|failure| failure.verdict)
    }

    fn outage_rows(&self) -> Vec<Vec<String>> {
        let row = |((operation, expected), lengths): (&(String, _), &OutageLengths)| {
            let mut sorted = lengths.micros.clone();
            sorted.sort_unstable();
            let last = sorted.len() - 1;
            let [shortest, median, longest] =
                [0, last / 2, last].map(|place| format_seconds(sorted[place]));
            let longest = if lengths.is_open_ended { "to the end".to_owned() } else { longest };
            let runs = format!("{} of {}", lengths.seeds.len(), self.runs());
            let expected: &Option<String> = expected;
            let expected = expected.as_deref().unwrap_or(NOT_EXPECTED);
            let [name, operation, expected] =
                [&self.name, operation, expected].map(escape_control_chars);
            vec![name, operation, runs, shortest, median, longest, expected]
        };
        self.outages.iter().map(row).collect()
    }

    fn line(&self, style: &Style) -> String {
        let verdict = verdict_text(self.verdict(), style);
        let name = escape_control_chars(&self.name);
        let (first, last) = self.seeds;
        let counts = verdict_counts(|verdict| self.count(verdict));
        let mut line = format!("{verdict}  {name}  seeds {first}..{last}  {counts}");
        if let Some(worst) = self.worst_failure() {
            let reason = if worst.checks.is_empty() {
                escape_control_chars(&worst.first_reason)
            } else {
                worst.checks_text()
            };
            line.push_str(&format!("  first seed {}: {reason}", worst.seeds[0]));
        }
        for name in &self.known {
            line.push_str(&format!("  known: {name}"));
        }
        for mark in self.unreached_marks() {
            line.push_str(&format!("  mark `{}` never reached", escape_control_chars(mark)));
        }
        line
    }
}

impl FailureGroup {
    fn checks_text(&self) -> String {
        let checks: Vec<_> = self.checks.iter().map(|check| escape_control_chars(check)).collect();
        checks.join(", ")
    }

    /// `seed 7`, or `seed 7, and 3 more: 9, 12, …`.
    fn seeds_text(&self) -> String {
        let others: Vec<_> = self.seeds[1..].iter().map(u64::to_string).collect();
        let dots = if self.runs > self.seeds.len() as u64 { ", …" } else { "" };
        match self.runs - 1 {
            0 => format!("seed {}", self.seeds[0]),
            more => format!("seed {}, and {more} more: {}{dots}", self.seeds[0], others.join(", ")),
        }
    }
}

/// `3 failed, 1 could not be judged, 46 passed`
fn verdict_counts(count: impl Fn(Verdict) -> u64) -> String {
    let failed = [(Verdict::Fail, "failed"), (Verdict::Inconclusive, "could not be judged")];
    let failed = failed.into_iter().map(|(verdict, words)| (count(verdict), words));
    let counts = failed.filter(|(count, _)| *count > 0).chain([(count(Verdict::Pass), "passed")]);
    counts.map(|(count, words)| format!("{count} {words}")).collect::<Vec<_>>().join(", ")
}
