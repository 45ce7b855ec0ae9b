//! The summary of many runs, for `run` and `sweep`: failures grouped by identity rather than by
//! seed, and a statistical upper bound on the failure rate.

mod by_scenario;
mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use report::known::{KnownIssueInfo, UNEXPLAINED, ViolationKind};
use report::not_simulated::NotSimulated;
use report::rule::Rule;
use report::run::{Run, Verdict, Violation};
use report::style::{Paint, Style, escape_control_chars, first_names, group_digits, pluralize};
use report::sweep_scope::SweepScope;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::impact::{ImpactCounts, ImpactDigest, SeedCount};
use crate::markdown;
use crate::text::verdict_text;
use by_scenario::ScenarioRuns;

/// The subset of a run's results that a sweep keeps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweptRun {
    pub scenario: String,
    pub seed: u64,
    pub verdict: Verdict,
    pub fingerprint: String,
    /// Why the run did not pass, most important first.
    pub failures: Vec<SweptFailure>,
    /// The command that shrinks the run for a bug report, if the run has an unexplained violation.
    pub report_command: Option<String>,
    /// All known issues that occurred in the run, whether accepted or not.
    pub known: Vec<KnownIssueInfo>,
    /// The coverage points that were reached.
    pub coverage_points: Vec<String>,
    /// The invariants whose precondition was never met.
    pub not_evaluated: Vec<String>,
    /// The invariants that were skipped for some of their subjects (nodes, partitions, etc.).
    pub partly_evaluated: Vec<String>,
    /// The distinct exemptions that the run used.
    pub exemptions: Vec<String>,
    pub impact: ImpactDigest,
    pub events: u64,
    pub simulated_seconds: f64,
    pub cpu_seconds: f64,
    pub reproduce: String,
}

/// A violation, or a reason why a run is inconclusive.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweptFailure {
    pub class: FailureClass,
    /// The key by which runs are grouped, and by which a baseline accepts them: the name of the
    /// known issue, the [identity](Violation::identity) of the violation, or the kind of reason.
    pub key: String,
    pub invariant: String,
    pub message: String,
    /// The name of the known issue that caused the violation.
    pub known_issue: Option<String>,
    /// The time of the violation. The sweep database does not store it.
    #[serde(skip)]
    at: Option<Duration>,
}

/// Whom a failure concerns, from most to least important.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureClass {
    /// The cluster did not do what the scenario expects.
    Expectation,
    /// An invariant was violated, and the scenario or a denied known issue explains it.
    Explained,
    /// An invariant was violated: a new finding in Kafka, or a simulator bug.
    Unexplained,
    Inconclusive,
}

impl SweptFailure {
    /// A result that is not a violation in one run.
    pub fn new(verdict: Verdict, invariant: &str, key: String, message: String) -> Self {
        let class = if verdict == Verdict::Fail {
            FailureClass::Explained
        } else {
            FailureClass::Inconclusive
        };
        Self { class, key, invariant: invariant.to_owned(), message, known_issue: None, at: None }
    }

    fn verdict(&self) -> Verdict {
        if self.class == FailureClass::Inconclusive { Verdict::Inconclusive } else { Verdict::Fail }
    }

    /// The invariant, with the known issue that caused the violation.
    pub(crate) fn title(&self) -> String {
        match &self.known_issue {
            Some(name) => format!("{} (known: {name})", self.invariant),
            None => self.invariant.clone(),
        }
    }
}

impl From<&Violation> for SweptFailure {
    fn from(violation: &Violation) -> Self {
        let known_issue = violation.kind.known().map(|known| known.name.clone());
        Self {
            class: match violation.kind {
                _ if violation.is_expectation() => FailureClass::Expectation,
                ViolationKind::Unexplained => FailureClass::Unexplained,
                _ => FailureClass::Explained,
            },
            key: known_issue.clone().unwrap_or_else(|| violation.identity().to_string()),
            invariant: violation.invariant.to_string(),
            message: violation.message.clone(),
            known_issue,
            at: Some(violation.at),
        }
    }
}

impl From<&Run> for SweptRun {
    fn from(run: &Run) -> Self {
        let mut failures: Vec<_> = run.violations.iter().map(SweptFailure::from).collect();
        if let Some(reason) = run.inconclusive_reasons.first() {
            let key = format!("inconclusive {:?}", reason.kind);
            failures.push(SweptFailure::new(
                Verdict::Inconclusive,
                "inconclusive",
                key,
                reason.message.clone(),
            ));
        }
        // The summary derives its verdict from the failures.
        assert!(run.verdict == Verdict::Pass || !failures.is_empty(), "a verdict has a reason");
        failures.sort_by_key(|failure| failure.class);

        let exemptions: BTreeSet<_> =
            run.exemptions.iter().map(|period| period.exemption).collect();
        Self {
            scenario: run.title(),
            seed: run.seed,
            verdict: run.verdict,
            fingerprint: run.fingerprint.clone(),
            failures,
            report_command: run.report_command().map(str::to_owned),
            known: run.known_issues().into_iter().cloned().collect(),
            coverage_points: run.coverage_points.clone(),
            not_evaluated: owned(&run.invariants.not_evaluated),
            partly_evaluated: owned(&run.invariants.partly_evaluated),
            exemptions: exemptions.into_iter().map(str::to_owned).collect(),
            impact: ImpactDigest::from(&run.impact),
            events: run.statistics.events,
            simulated_seconds: run.statistics.simulated_seconds,
            cpu_seconds: run.statistics.cpu_seconds,
            reproduce: run.reproduce.clone(),
        }
    }
}

fn owned(rules: &[Rule]) -> Vec<String> {
    rules.iter().map(Rule::to_string).collect()
}

/// All runs of one command. They are counted as they finish, and only examples are kept.
#[derive(Clone, Debug, Default)]
pub struct SweepSummary {
    /// In the order of their first runs.
    scenarios: Vec<ScenarioRuns>,
    /// What is searched for, by scenario title.
    scopes: Vec<(String, SweepScope)>,
    failures: BTreeMap<String, (SweptFailure, RunGroup)>,
    /// The keys of the unexplained violations that are accepted, with the runs that had them.
    baseline: BTreeMap<String, SeedCount>,
    /// The seed and scenario of the first run that did not meet an expectation.
    first_counterexample: Option<(u64, String)>,
    /// The coverage points that no run reached.
    unreached: Vec<&'static str>,
    known: KnownGroups,
    passed_with_known: u64,
    impact: ImpactCounts,
    /// Why some of the requested runs are missing, if any are.
    incomplete: Option<String>,
    /// The number of planned runs, if the command was interrupted before completing them.
    planned_runs: Option<u64>,
    /// The number of runs that did not evaluate each invariant.
    not_evaluated: BTreeMap<String, SeedCount>,
    /// The number of runs that evaluated each invariant for only some subjects.
    partly_evaluated: BTreeMap<String, SeedCount>,
    /// The number of runs that used each exemption.
    exemptions: BTreeMap<String, SeedCount>,
    /// The settings in the inputs that are not simulated.
    not_simulated: Vec<NotSimulated>,
    /// The scenarios that cannot run on a requested Kafka version or engine, each with the reason.
    skipped: Vec<(String, String)>,
    simulated_seconds: f64,
    cpu_seconds: f64,
}

/// Runs that share a failure or a known issue.
#[derive(Clone, Debug)]
struct RunGroup {
    /// The run with the fewest events, which is the easiest to debug.
    simplest: SweptRun,
    /// The keys of all unexplained violations in these runs.
    unexplained_keys: BTreeSet<String>,
    seeds: BTreeSet<u64>,
    /// The number of runs. It can exceed the number of seeds, because a seed may be run with
    /// several scenarios or Kafka versions.
    runs: u64,
}

/// The runs in which each known issue occurred, keyed by issue name.
#[derive(Clone, Debug, Default)]
struct KnownGroups(BTreeMap<String, (KnownIssueInfo, RunGroup)>);

impl KnownGroups {
    fn add(&mut self, run: &SweptRun) {
        for issue in &run.known {
            let entry = self.0.entry(issue.name.clone());
            let (_, group) = entry.or_insert_with(|| (issue.clone(), RunGroup::new(run)));
            group.add(run);
        }
    }

    /// The known issues, most frequent first.
    fn sorted(&self) -> Vec<&(KnownIssueInfo, RunGroup)> {
        let mut groups: Vec<_> = self.0.values().collect();
        groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.runs));
        groups
    }

    /// One line for each known issue.
    fn names(&self, style: &Style) -> String {
        let mut text = String::new();
        for (issue, group) in self.sorted() {
            text += &style.wrap_after(
                "Known issue: ",
                &format!("{} (seeds {})", issue.name, group.seeds_text()),
            );
        }
        text
    }

    fn render(&self, style: &Style) -> String {
        let mut text = String::new();
        for (issue, group) in self.sorted() {
            let heading = format!("Known issue: {}  {}", issue.name, group.runs_text());
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, &heading)));
            text.push_str(&issue.render("  ", style));
            text.push_str(&format!("  seeds       {}\n", group.seeds_text()));
            let command = style.paint(Paint::Dim, &group.simplest.reproduce);
            text.push_str(&format!("  replay      {command}\n"));
        }
        text
    }
}

impl SweepSummary {
    /// Like [`Self::add`], and also records outage durations. `sometimes` lists the coverage points
    /// that at least one run of the scenario must reach.
    pub fn add_run(&mut self, run: &Run, sometimes: &[String]) {
        let swept = SweptRun::from(run);
        self.add(&swept);
        self.scenario_of(&swept).add_details(run, sometimes);
    }

    pub fn add(&mut self, run: &SweptRun) {
        self.simulated_seconds += run.simulated_seconds;
        self.cpu_seconds += run.cpu_seconds;
        for (names, counts) in [
            (&run.not_evaluated, &mut self.not_evaluated),
            (&run.partly_evaluated, &mut self.partly_evaluated),
            (&run.exemptions, &mut self.exemptions),
        ] {
            for name in names {
                counts.entry(name.clone()).or_default().add(run.seed);
            }
        }
        self.known.add(run);
        self.impact.add(run.seed, &run.impact);

        let failures = self.reported_failures(run);
        self.scenario_of(run).add(run, &failures);
        if failures.is_empty() && !run.known.is_empty() {
            self.passed_with_known += 1;
        }
        for failure in failures {
            if failure.class == FailureClass::Expectation {
                // Results from a fleet or from several shards are not ordered by seed.
                let candidate = (run.seed, run.scenario.clone());
                if self.first_counterexample.as_ref().is_none_or(|first| candidate < *first) {
                    self.first_counterexample = Some(candidate);
                }
            }

            let entry = self.failures.entry(failure.key.clone());
            let (shown, group) = entry.or_insert_with(|| (failure.clone(), RunGroup::new(run)));
            group.add(run);
            // The message must describe the run that the replay command reproduces.
            if group.simplest == *run {
                *shown = failure.clone();
            }
        }
    }

    fn scenario_of(&mut self, run: &SweptRun) -> &mut ScenarioRuns {
        let position = self.scenarios.iter().position(|scenario| scenario.name == run.scenario);
        let index = position.unwrap_or_else(|| {
            self.scenarios.push(ScenarioRuns::new(run));
            self.scenarios.len() - 1
        });
        &mut self.scenarios[index]
    }

    /// The failures that a run is listed under. One failure often causes others, so each class has
    /// only its first one that the baseline does not accept.
    fn reported_failures<'r>(&mut self, run: &'r SweptRun) -> Vec<&'r SweptFailure> {
        assert_eq!(run.verdict == Verdict::Pass, run.failures.is_empty(), "a failure has a reason");
        let mut reported: Vec<&SweptFailure> = Vec::new();
        let mut accepted = BTreeSet::new();
        for failure in &run.failures {
            if failure.class == FailureClass::Unexplained
                && let Some(count) = self.baseline.get_mut(&failure.key)
            {
                if accepted.insert(&failure.key) {
                    count.add(run.seed);
                }
            } else if reported.last().is_none_or(|last| {
                last.class != failure.class && failure.class != FailureClass::Inconclusive
            }) {
                reported.push(failure);
            }
        }
        reported
    }

    /// Accepts the unexplained violations with this key in the runs that are added from now on.
    pub fn add_to_baseline(&mut self, key: &str) {
        self.baseline.entry(key.to_owned()).or_default();
    }

    /// The keys of a run's unexplained violations that the baseline does not accept.
    pub fn unaccepted_ids<'r>(&self, run: &'r SweptRun) -> BTreeSet<&'r str> {
        let unexplained =
            run.failures.iter().filter(|failure| failure.class == FailureClass::Unexplained);
        let keys = unexplained.map(|failure| failure.key.as_str());
        keys.filter(|key| !self.baseline.contains_key(*key)).collect()
    }

    /// Records what the runs of a scenario are checked for.
    pub fn add_scope(&mut self, title: String, scope: SweepScope) {
        let entry = (title, scope);
        if !self.scopes.contains(&entry) {
            self.scopes.push(entry);
        }
    }

    /// Evaluates `sometimes`, and notes which of `all` coverage points no run has reached.
    pub fn check_coverage(&mut self, all: &[&'static str]) {
        let mut messages = self.unreached_points();
        for (title, scope) in &self.scopes {
            let scenario = self.scenarios.iter().find(|scenario| scenario.name == *title);
            let Some(scenario) = scenario else { continue };
            for point in scope.sometimes.iter().filter(|point| scenario.runs_reaching(point) == 0) {
                messages.push(format!("no run of {title} reached `{point}`"));
            }
        }
        for message in messages {
            self.add_result_of_all_runs("sometimes", Verdict::Inconclusive, message);
        }
        self.unreached = all.to_vec();
        for scenario in &self.scenarios {
            self.unreached.retain(|point| scenario.runs_reaching(point) == 0);
        }
    }

    /// The seed and scenario title of the first run that did not meet an expectation.
    pub fn first_counterexample(&self) -> Option<&(u64, String)> {
        self.first_counterexample.as_ref()
    }

    /// The most important class of failure that occurred.
    pub fn worst_class(&self) -> Option<FailureClass> {
        self.failures.values().map(|(failure, _)| failure.class).min()
    }

    /// Records a setting in the inputs that is not simulated.
    pub fn add_not_simulated(&mut self, setting: NotSimulated) {
        if !self.not_simulated.contains(&setting) {
            self.not_simulated.push(setting);
        }
    }

    /// Records a scenario that cannot run on a requested Kafka version or engine.
    pub fn add_skipped(&mut self, title: String, reason: String) {
        self.skipped.push((title, reason));
    }

    /// Fails the sweep for each known issue that occurs in more runs than `runs_max` allows.
    /// `runs_max` is called with the issue name and the total number of runs.
    pub fn limit_known_issues(&mut self, runs_max: impl Fn(&str, u64) -> u64) {
        let mut messages = Vec::new();
        for (name, (_, group)) in &self.known.0 {
            let max = runs_max(name, self.runs());
            if group.runs > max {
                messages.push(format!(
                    "{name} occurred in {} of {} runs; expected at most {max}. A different bug \
                     may have the same symptom.",
                    group.runs,
                    self.runs()
                ));
            }
        }
        for message in messages {
            self.add_result_of_all_runs("known-issue-rate", Verdict::Fail, message);
        }
    }

    /// Records a failed or inconclusive requirement that is not part of a run's own verdict.
    pub fn add_result_of_all_runs(&mut self, invariant: &str, verdict: Verdict, message: String) {
        let simplest = SweptRun {
            scenario: "all runs".to_owned(),
            seed: 0,
            verdict,
            fingerprint: String::new(),
            failures: Vec::new(),
            report_command: None,
            known: Vec::new(),
            coverage_points: Vec::new(),
            not_evaluated: Vec::new(),
            partly_evaluated: Vec::new(),
            exemptions: Vec::new(),
            impact: ImpactDigest::default(),
            events: 0,
            simulated_seconds: 0.0,
            cpu_seconds: 0.0,
            reproduce: String::new(),
        };
        let failure = SweptFailure::new(verdict, invariant, message.clone(), message.clone());
        self.failures.insert(message, (failure, RunGroup::new(&simplest)));
    }

    /// Records that runs are missing, so that the verdict cannot be PASS.
    pub fn set_incomplete(&mut self, why: String) {
        self.incomplete = Some(why);
    }

    /// Records that the command was interrupted before it had completed `planned_runs`.
    pub fn interrupted(&mut self, planned_runs: u64) {
        self.planned_runs = Some(planned_runs);
        self.set_incomplete("the command was interrupted".to_owned());
    }

    /// The simplest run that shows the most frequent failure.
    pub fn simplest_failure(&self) -> Option<&SweptRun> {
        let (_, group) = self.groups().into_iter().find(|(_, group)| group.runs > 0)?;
        Some(&group.simplest)
    }

    pub fn runs(&self) -> u64 {
        self.scenarios.iter().map(ScenarioRuns::runs).sum()
    }

    /// The number of runs with this verdict.
    pub fn count(&self, verdict: Verdict) -> u64 {
        self.scenarios.iter().map(|scenario| scenario.count(verdict)).sum()
    }

    /// The number of runs that did not pass.
    pub fn failed_runs(&self) -> u64 {
        self.count(Verdict::Fail) + self.count(Verdict::Inconclusive)
    }

    /// The CPU time of all runs.
    pub fn cpu_seconds(&self) -> f64 {
        self.cpu_seconds
    }

    /// The reason why the sweep cannot pass regardless of its results, if any.
    fn why_incomplete(&self) -> Option<&str> {
        if self.incomplete.is_some() {
            self.incomplete.as_deref()
        } else if self.runs() == 0 {
            Some("no runs were executed")
        } else if self.scopes.iter().any(|(_, scope)| scope.tests_no_expectation()) {
            Some("no expectation applies to random faults")
        } else {
            None
        }
    }

    /// PASS only if there were runs, none is missing, and all of them passed.
    pub fn verdict(&self) -> Verdict {
        let best = self.why_incomplete().map_or(Verdict::Pass, |_| Verdict::Inconclusive);
        self.verdict_so_far().max(best)
    }

    /// The verdict if no runs were missing.
    fn verdict_so_far(&self) -> Verdict {
        let of_failures = self.failures.values().map(|(failure, _)| failure.verdict());
        let of_scenarios = self.scenarios.iter().map(ScenarioRuns::verdict);
        of_failures.chain(of_scenarios).fold(Verdict::Pass, Verdict::max)
    }

    /// The failure groups, most important and then most frequent first.
    fn groups(&self) -> Vec<&(SweptFailure, RunGroup)> {
        let mut groups: Vec<_> = self.failures.values().collect();
        groups.sort_by_key(|(failure, group)| {
            (failure.class, std::cmp::Reverse(group.runs), group.simplest.seed)
        });
        groups
    }

    /// Formats the failure count and, if all runs passed, an upper bound on the failure rate.
    pub fn bound(&self) -> String {
        let runs = self.runs();
        let inconclusive = self.count(Verdict::Inconclusive);
        let failed = self.count(Verdict::Fail);
        let mut counts =
            format!("{} of {} failed", group_digits(failed), pluralize(runs, "run", "runs"));
        if failed > 0 {
            counts += &format!(" ({})", percent(failed as f64 / runs as f64));
        }
        if inconclusive > 0 {
            counts += &format!("; {} inconclusive", group_digits(inconclusive));
        }
        if let Some(why) = self.why_incomplete() {
            counts += &format!("; {why}");
        }
        if self.verdict() != Verdict::Pass {
            return counts;
        }

        // At this failure rate, this many consecutive passes have a probability of 5 %.
        let rate = 1.0 - 0.05_f64.powf(1.0 / runs as f64);
        // Never round an upper bound down.
        let rate = if rate >= 0.1 { (rate * 100.0 - 1e-9).ceil() / 100.0 } else { rate };
        format!("{counts} (failure rate below {} at 95 % confidence)", percent(rate))
    }

    /// What was searched for, as pairs of a label and a text.
    fn scope_rows(&self) -> Vec<(&'static str, String)> {
        let are_equal = self.scopes.windows(2).all(|pair| pair[0].1 == pair[1].1);
        let mut rows = Vec::new();
        for (title, scope) in &self.scopes {
            if are_equal {
                return scope.rows();
            }
            rows.push(("Scenario", title.clone()));
            rows.extend(scope.rows());
        }
        rows
    }

    /// The caveats that follow the verdict.
    fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        if self.worst_class() == Some(FailureClass::Unexplained) {
            remarks.push("No expectation was violated, but an invariant was.".to_owned());
        }
        if self.verdict() == Verdict::Pass
            && let Some(data_loss) = self.impact.data_loss_text()
        {
            remarks.push(data_loss);
        }
        for (key, count) in &self.baseline {
            if count.runs > 0 {
                remarks.push(format!("Accepted by the baseline: {key}, in {count}."));
            }
        }
        if self.passed_with_known > 0 {
            let runs = pluralize(self.passed_with_known, "run", "runs");
            remarks.push(format!(
                "{runs} passed despite a known issue. Use `--deny known-issues` to fail such runs."
            ));
        }
        for setting in &self.not_simulated {
            remarks.push(format!("Not simulated: {setting}."));
        }
        for (title, reason) in &self.skipped {
            remarks.push(format!("Not run: {title} ({reason})."));
        }
        remarks
    }

    /// The invariants that were not fully evaluated, and the exemptions that were used.
    fn coverage_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let never =
            self.not_evaluated.values().filter(|count| count.runs == self.runs()).count() as u64;
        if never > 0 {
            let invariants = pluralize(never, "invariant", "invariants");
            lines.push(format!("{invariants} not exercised by any run (listed by `--json`)"));
        }
        if let Some((name, runs)) = self.partly_evaluated.iter().max_by_key(|(_, count)| count.runs)
        {
            let count = pluralize(self.partly_evaluated.len() as u64, "invariant", "invariants");

            lines.push(format!("{count} only partly evaluated, most often {name}, in {runs}"));
        }
        for (name, runs) in &self.exemptions {
            lines.push(format!("the exemption {name} applied in {runs}"));
        }
        if !self.unreached.is_empty() {
            let points =
                pluralize(self.unreached.len() as u64, "coverage point", "coverage points");
            lines.push(format!("{points} never reached: {}", first_names(&self.unreached, 4)));
        }
        lines
    }

    /// Formats the result for a terminal.
    pub fn render(&self, style: &Style) -> String {
        let verdict = verdict_text(self.verdict(), style);
        let mut text = format!("{verdict}  {}\n", self.bound());
        for (label, row) in self.scope_rows() {
            text += &style.wrap_after(&format!("{label}: "), &escape_control_chars(&row));
        }
        for remark in self.remarks() {
            text += &style.wrap_after("", &remark);
        }

        for (failure, group) in self.groups() {
            let run = &group.simplest;
            let (invariant, message) = (failure.title(), &failure.message);
            let heading = format!("{invariant}  {}", group.runs_text());
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, &heading)));
            text.push_str(&style.wrap_after("  ", &escape_control_chars(message)));
            // A result of all runs together has no seed to replay.
            if group.runs == 0 {
                continue;
            }
            text.push_str(&format!("  seeds   {}\n", group.seeds_text()));
            text.push_str(&format!("  replay  {}\n", style.paint(Paint::Dim, &run.reproduce)));
            if let Some(command) = group.report_command(failure) {
                for key in
                    group.unexplained_keys.iter().filter(|key| !self.baseline.contains_key(*key))
                {
                    text.push_str(&format!("  id      {}\n", escape_control_chars(key)));
                }
                text.push_str(&format!("{}    {command}\n", style.wrap_after("  ", UNEXPLAINED)));
            }
        }

        // The counterexample follows, and is what the reader needs.
        if self.first_counterexample.is_some()
            && self.scopes.iter().all(|(_, scope)| scope.has_own_clients)
        {
            return text + &self.known.names(style);
        }
        if self.worst_class() == Some(FailureClass::Unexplained) {
            text += &style.wrap_after(
                "",
                "To accept a failure meanwhile, add its ids to a file, one per line, \
                 and pass that file as `--baseline`.",
            );
        }

        text.push_str(&self.impact.render(style));
        let coverage = self.coverage_lines();
        if !coverage.is_empty() {
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, "Coverage gaps")));
            text.extend(coverage.iter().map(|line| style.wrap_after("  - ", line)));
        }
        text.push_str(&self.known.render(style));

        let hours = self.simulated_seconds / 3600.0;
        let cpu = self.cpu_seconds;
        text.push_str(&format!("\n{hours:.1} simulated hours in {cpu:.0} s of CPU time\n"));
        text
    }

    /// Formats the result as one line of JSON.
    pub fn to_json(&self) -> serde_json::Value {
        let mut failures = Vec::new();
        for (failure, group) in self.groups() {
            let run = &group.simplest;
            let SweptFailure { invariant, message, .. } = failure;
            failures.push(json!({
                "invariant": invariant,
                "message": message,
                "class": failure.class,
                "id": failure.key,
                "known_issue": failure.known_issue,
                "runs": group.runs,
                "seeds": group.seeds,
                "reproduce": run.reproduce,
                "shrink": run.report_command,
            }));
        }

        let mut known_issues = Vec::new();
        for (issue, group) in self.known.sorted() {
            known_issues.push(json!({
                "issue": issue,
                "runs": group.runs,
                "seeds": group.seeds,
                "reproduce": group.simplest.reproduce,
            }));
        }

        json!({
            "verdict": self.verdict(),
            "runs": self.runs(),
            "incomplete": self.why_incomplete(),
            "scopes": BTreeMap::from_iter(self.scopes.clone()),
            "runs_accepted_by_baseline": self.baseline,
            "unreached_coverage_points": self.unreached,
            "failed_runs": self.failed_runs(),
            "not_simulated": self.not_simulated,
            "impact": self.impact.to_json(),
            "runs_not_evaluating_invariant": self.not_evaluated,
            "runs_partly_evaluating_invariant": self.partly_evaluated,
            "runs_using_exemption": self.exemptions,
            "failures": failures,
            "known_issues": known_issues,
            "simulated_seconds": self.simulated_seconds,
            "cpu_seconds": self.cpu_seconds,
        })
    }

    /// Formats the result as Markdown, for pull requests and job summaries.
    pub fn markdown(&self) -> String {
        let mut text = format!("### rehearsal: {}\n\n", self.bound());
        for (label, row) in self.scope_rows() {
            text += &format!("**{label}:** {}\n\n", markdown::text(&row));
        }

        if !self.failures.is_empty() {
            text.push_str("| invariant | runs | observed | replay |\n|---|---|---|---|\n");
            for (failure, group) in self.groups() {
                let (invariant, message) = (failure.title(), &failure.message);
                text.push_str(&markdown::row([
                    markdown::text(&invariant),
                    group.runs.to_string(),
                    markdown::text(message),
                    markdown::code(&group.simplest.reproduce),
                ]));
            }
            text.push('\n');
        }

        for (failure, group) in self.groups() {
            if let Some(command) = group.report_command(failure) {
                let invariant = failure.title();
                let command = markdown::code(command);
                text.push_str(&format!("**{invariant}**: {UNEXPLAINED} {command}\n\n"));
            }
        }

        for remark in self.remarks() {
            text += &format!("{}\n\n", markdown::text(&remark));
        }
        text.extend(self.impact.lines().iter().map(|line| format!("- {}\n", markdown::text(line))));
        for (issue, group) in self.known.sorted() {
            let name = &issue.name;
            let runs = group.runs_text();
            let description = issue.paragraph();
            let command = markdown::code(&group.simplest.reproduce);
            text.push_str(&format!(
                "- Known issue **{name}** ({runs}): {description} Replay: {command}\n"
            ));
        }
        text
    }

    /// Formats one GitHub Actions error annotation per failure group.
    pub fn github_annotations(&self) -> String {
        let mut annotations = String::new();
        for (failure, group) in self.groups() {
            let (invariant, message) = (failure.title(), &failure.message);
            let text = format!("{message}\n{}", group.simplest.reproduce);
            let text = text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
            annotations += &format!("::error title=rehearsal {invariant}::{text}\n");
        }
        annotations
    }

    /// Formats a JUnit report with one test case per failure group, one skipped test case per known
    /// issue that failed no run, and one test case for all passing runs.
    pub fn junit(&self) -> String {
        let passed = self.count(Verdict::Pass);
        let errors = usize::from(self.why_incomplete().is_some());
        let mut accepted = self.known.sorted();
        // A known issue that failed a run is listed as a failure, and not also as skipped.
        accepted.retain(|(issue, _)| !self.failures.contains_key(&issue.name));
        let mut not_run = self.skipped.clone();
        for claim in self.scopes.iter().flat_map(|(_, scope)| &scope.not_applicable) {
            not_run.push((claim.clone(), "not applicable under random faults".to_owned()));
        }
        let skipped = accepted.len() + not_run.len();
        // All passed runs together form one test case.
        let tests = self.failures.len() + skipped + errors + usize::from(passed > 0);
        let failures = self.failures.len();
        let time = self.cpu_seconds;

        let mut text = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite \
             name=\"rehearsal\" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" \
             skipped=\"{skipped}\" time=\"{time:.3}\">\n"
        );
        for (failure, group) in self.groups() {
            let SweptFailure { invariant, message, .. } = failure;
            let scenario = escape_xml(&group.simplest.scenario);
            let failure_key = escape_xml(&failure.key);
            let invariant = escape_xml(invariant);
            let message = escape_xml(message);
            let mut details = vec![format!("seeds {}", group.seeds_text())];
            details.push(group.simplest.reproduce.clone());
            if let Some((issue, _)) = self.known.0.get(&failure.key) {
                details.push(issue.paragraph());
            }
            if let Some(command) = group.report_command(failure) {
                details.push(format!("{UNEXPLAINED} {command}"));
            }
            let details: Vec<_> = details.iter().map(|line| escape_xml(line)).collect();
            let details = details.join("\n");
            text.push_str(&format!(
                "    <testcase classname=\"{scenario}\" name=\"{failure_key}\">\n      <failure \
                 type=\"{invariant}\" message=\"{message}\">{details}</failure>\n    \
                 </testcase>\n"
            ));
        }

        for (issue, group) in accepted {
            let name = escape_xml(&issue.name);
            let description = escape_xml(&issue.paragraph());
            let seeds = group.seeds_text();
            let command = escape_xml(&group.simplest.reproduce);
            text.push_str(&format!(
                "    <testcase classname=\"known issue\" name=\"{name}\">\n      <skipped \
                 message=\"{description}\">seeds {seeds}\n{command}</skipped>\n    </testcase>\n"
            ));
        }

        for (title, reason) in &not_run {
            let title = escape_xml(title);
            let reason = escape_xml(reason);
            text.push_str(&format!(
                "    <testcase classname=\"not run\" name=\"{title}\">\n      <skipped \
                 message=\"{reason}\"/>\n    </testcase>\n"
            ));
        }

        if let Some(why) = self.why_incomplete() {
            let why = escape_xml(why);
            text.push_str(&format!(
                "    <testcase classname=\"rehearsal\" name=\"all runs completed\">\n      \
                 <error message=\"{why}\"/>\n    </testcase>\n"
            ));
        }
        if passed > 0 {
            let name = format!("{} passed", pluralize(passed, "run", "runs"));
            text.push_str(&format!("    <testcase classname=\"rehearsal\" name=\"{name}\"/>\n"));
        }
        text + "  </testsuite>\n</testsuites>\n"
    }
}

/// A JUnit report with one test case, for an analysis that has a single verdict. `details` is its
/// complete text, whose first line is the result.
pub fn junit_of_analysis(name: &str, verdict: Verdict, details: &str) -> String {
    let element = match verdict {
        Verdict::Pass => "system-out",
        Verdict::Fail | Verdict::Inconclusive => "failure",
    };
    let failures = u8::from(verdict != Verdict::Pass);
    let lines: Vec<_> = details.lines().map(escape_xml).collect();
    let message = match lines.first() {
        Some(line) if verdict != Verdict::Pass => format!(" message=\"{line}\""),
        _ => String::new(),
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite \
         name=\"rehearsal\" tests=\"1\" failures=\"{failures}\" errors=\"0\">\n    <testcase \
         classname=\"rehearsal\" name=\"{}\">\n      <{element}{}>{}</{element}>\n    \
         </testcase>\n  </testsuite>\n</testsuites>\n",
        escape_xml(name),
        message,
        lines.join("\n")
    )
}

impl RunGroup {
    /// An empty group for runs with the same failure as `run`.
    fn new(run: &SweptRun) -> Self {
        Self {
            simplest: run.clone(),
            unexplained_keys: BTreeSet::new(),
            seeds: BTreeSet::new(),
            runs: 0,
        }
    }

    fn add(&mut self, run: &SweptRun) {
        self.runs += 1;
        self.seeds.insert(run.seed);
        let unexplained =
            run.failures.iter().filter(|failure| failure.class == FailureClass::Unexplained);
        self.unexplained_keys.extend(unexplained.map(|failure| failure.key.clone()));
        if (run.events, run.seed) < (self.simplest.events, self.simplest.seed) {
            self.simplest = run.clone();
        }
    }

    /// The command that shrinks the simplest run, if this failure should be reported to us.
    fn report_command(&self, failure: &SweptFailure) -> Option<&String> {
        if failure.class != FailureClass::Unexplained {
            return None;
        }
        self.simplest.report_command.as_ref()
    }

    fn runs_text(&self) -> String {
        if self.runs == 0 { "all runs".to_owned() } else { pluralize(self.runs, "run", "runs") }
    }

    fn seeds_text(&self) -> String {
        const SHOWN_MAX: usize = 8;
        let shown: Vec<_> = self.seeds.iter().take(SHOWN_MAX).map(u64::to_string).collect();
        let more = if self.seeds.len() > SHOWN_MAX { ", …" } else { "" };
        format!("{}{more}", shown.join(", "))
    }
}

/// Formats a rate as a percentage. Values below 10 % are rounded up to one significant digit.
fn percent(rate: f64) -> String {
    let percent = rate * 100.0;
    if percent >= 10.0 {
        return format!("{percent:.0} %");
    }
    let digits = (-percent.max(1e-9).log10().floor()).max(0.0);
    let scale = 10_f64.powf(digits);
    let decimals = digits as usize;
    format!("{:.decimals$} %", (percent * scale).ceil() / scale)
}

fn escape_xml(text: &str) -> String {
    escape_control_chars(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
