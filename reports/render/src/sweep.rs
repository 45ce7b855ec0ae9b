//! The result of many runs with random faults: failures grouped by what happened, not by seed, and
//! what the number of runs says about the runs that were not made.

use std::collections::{BTreeMap, BTreeSet};

use report::known::{KnownBehaviourInfo, UNEXPLAINED};
use report::run::{Run, Verdict};
use report::style::{Paint, Style, escape_control_chars, group_digits, pluralize};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::impact::{ImpactCounts, ImpactDigest};

/// What is kept of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweptRun {
    pub scenario: String,
    pub seed: u64,
    pub verdict: Verdict,
    pub fingerprint: String,
    /// The check of the main violation that fails the run, and what it observed.
    pub failure: Option<(String, String)>,
    /// The name of the known behaviour behind that failure.
    pub known_failure: Option<String>,
    /// The command with which to report the run, if it has an unexplained violation.
    pub report_command: Option<String>,
    /// All known behaviours of the run, accepted or not.
    pub known: Vec<KnownBehaviourInfo>,
    /// The key by which failed runs are grouped: the name of the known behaviour, the
    /// [identity](report::run::Violation::identity) of the violation, or the kind of inconclusive
    /// reason.
    pub story: String,
    /// The coverage marks that were reached.
    pub marks: Vec<String>,
    /// The invariants whose premise the run never met.
    pub not_evaluated: Vec<String>,
    /// The invariants that it did not evaluate for some of their subjects.
    pub partly_evaluated: Vec<String>,
    /// The exemptions that it has used, each once.
    pub exemptions: Vec<String>,
    pub impact: ImpactDigest,
    pub events: u64,
    pub simulated_seconds: f64,
    pub cpu_seconds: f64,
    pub reproduce: String,
}

impl From<&Run> for SweptRun {
    fn from(run: &Run) -> Self {
        let first = if run.violations.is_empty() { None } else { run.main_violation() };
        let undecided = run.inconclusive_reasons.first();
        let (failure, story) = match (first, undecided) {
            (Some(violation), _) => (
                Some((violation.check.clone(), violation.message.clone())),
                violation.identity().to_string(),
            ),
            (None, Some(reason)) => (
                Some((String::new(), reason.message.clone())),
                format!("inconclusive {:?}", reason.kind),
            ),
            (None, None) => (None, String::new()),
        };
        let known_failure = first.and_then(|one| one.kind.known()).map(|known| known.name.clone());
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let exemptions: BTreeSet<_> = run.exemptions.iter().map(|it| it.exemption).collect();
        Self {
            scenario: run.title(),
            seed: run.seed,
            verdict: run.verdict,
            fingerprint: run.fingerprint.clone(),
            story: known_failure.clone().unwrap_or(story),
            failure,
            known_failure,
            report_command: run.report_command().map(str::to_owned),
            known: run.known_behaviours().into_iter().cloned().collect(),
            marks: run.marks.clone(),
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

/// All runs of a sweep.
#[derive(Clone, Debug, Default)]
pub struct SweepSummary {
    runs: u64,
    failures: BTreeMap<String, RunGroup>,
    known: KnownGroups,
    passed_with_known: u64,
    impact: ImpactCounts,
    /// Why the runs are not all that were asked for.
    incomplete: Option<String>,
    /// By invariant: the number of runs that did not evaluate it.
    not_evaluated: BTreeMap<String, u64>,
    /// By invariant: the number of runs that evaluated it only for some subjects.
    partly_evaluated: BTreeMap<String, u64>,
    /// By exemption: the number of runs that used it.
    exemptions: BTreeMap<String, u64>,
    simulated_seconds: f64,
    cpu_seconds: f64,
}

/// Runs that have a failure or a known behaviour in common.
#[derive(Clone, Debug)]
struct RunGroup {
    /// The run with the fewest events: the easiest to read.
    simplest: SweptRun,
    seeds: BTreeSet<u64>,
    /// One seed may be run on several scenarios or platforms.
    runs: u64,
}

/// The runs that have shown each known behaviour, by its name.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownGroups(BTreeMap<String, (KnownBehaviourInfo, RunGroup)>);

impl KnownGroups {
    pub(crate) fn add(&mut self, run: &SweptRun) {
        for behaviour in &run.known {
            let entry = self.0.entry(behaviour.name.clone());
            entry.or_insert_with(|| (behaviour.clone(), RunGroup::new(run))).1.add(run);
        }
    }

    /// The most frequent first.
    fn sorted(&self) -> Vec<&(KnownBehaviourInfo, RunGroup)> {
        let mut groups: Vec<_> = self.0.values().collect();
        groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.runs));
        groups
    }

    pub(crate) fn render(&self, style: &Style) -> String {
        let mut text = String::new();
        for (behaviour, group) in self.sorted() {
            let heading = format!("Known behaviour: {}  {}", behaviour.name, group.runs_text());
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, &heading)));
            text.push_str(&behaviour.render("  ", style));
            text.push_str(&format!("  seeds     {}\n", group.seeds_text()));
            text.push_str(&format!("  {}\n", style.paint(Paint::Dim, &group.simplest.reproduce)));
        }
        text
    }
}

impl SweepSummary {
    pub fn add(&mut self, run: &SweptRun) {
        self.runs += 1;
        self.simulated_seconds += run.simulated_seconds;
        self.cpu_seconds += run.cpu_seconds;
        for (names, counts) in [
            (&run.not_evaluated, &mut self.not_evaluated),
            (&run.partly_evaluated, &mut self.partly_evaluated),
            (&run.exemptions, &mut self.exemptions),
        ] {
            names.iter().for_each(|name| *counts.entry(name.clone()).or_default() += 1);
        }
        self.known.add(run);
        self.impact.add(run.seed, &run.impact);
        if run.verdict != Verdict::Pass {
            self.failures.entry(run.story.clone()).or_insert_with(|| RunGroup::new(run)).add(run);
        } else if !run.known.is_empty() {
            self.passed_with_known += 1;
        }
    }

    /// Adds a mark that a scenario expects with `sometimes`, and that no run has reached.
    pub fn add_unreached_mark(&mut self, message: String) {
        self.add_result_of_all_runs("sometimes", Verdict::Inconclusive, message);
    }

    /// Fails the sweep for each known issue that occurs in more runs than `runs_max` allows. That
    /// is asked with the name of the issue and the number of all runs.
    pub fn limit_known_issues(&mut self, runs_max: impl Fn(&str, u64) -> u64) {
        let mut messages = Vec::new();
        for (name, (_, group)) in &self.known.0 {
            let max = runs_max(name, self.runs);
            if group.runs > max {
                messages.push(format!(
                    "{name} occurred in {} of {} runs, and at most {max} are expected. Another bug \
                     may have the same symptom.",
                    group.runs, self.runs
                ));
            }
        }
        for message in messages {
            self.add_result_of_all_runs("known-issue-rate", Verdict::Fail, message);
        }
    }

    fn add_result_of_all_runs(&mut self, check: &str, verdict: Verdict, message: String) {
        let simplest = SweptRun {
            scenario: "all runs".to_owned(),
            seed: 0,
            verdict,
            fingerprint: String::new(),
            story: message.clone(),
            failure: Some((check.to_owned(), message.clone())),
            known_failure: None,
            report_command: None,
            known: Vec::new(),
            marks: Vec::new(),
            not_evaluated: Vec::new(),
            partly_evaluated: Vec::new(),
            exemptions: Vec::new(),
            impact: ImpactDigest::default(),
            events: 0,
            simulated_seconds: 0.0,
            cpu_seconds: 0.0,
            reproduce: String::new(),
        };
        self.failures.insert(message, RunGroup::new(&simplest));
    }

    /// Notes that runs are missing, so that the result is not PASS.
    pub fn set_incomplete(&mut self, why: String) {
        self.incomplete = Some(why);
    }

    pub fn runs(&self) -> u64 {
        self.runs
    }

    pub fn failed_runs(&self) -> u64 {
        self.failures.values().map(|group| group.runs).sum()
    }

    fn inconclusive_runs(&self) -> u64 {
        let groups = self.failures.values();
        let groups = groups.filter(|group| group.simplest.verdict == Verdict::Inconclusive);
        groups.map(|group| group.runs).sum()
    }

    /// Why the sweep cannot pass, whatever its runs found.
    fn why_incomplete(&self) -> Option<&str> {
        self.incomplete.as_deref().or((self.runs == 0).then_some("no run was made"))
    }

    /// PASS only if there were runs, none is missing, and all of them passed.
    pub fn verdict(&self) -> Verdict {
        let best = self.why_incomplete().map_or(Verdict::Pass, |_| Verdict::Inconclusive);
        self.failures.values().map(|group| group.simplest.verdict).fold(best, Verdict::max)
    }

    /// The groups, the most frequent first.
    fn groups(&self) -> Vec<&RunGroup> {
        let mut groups: Vec<_> = self.failures.values().collect();
        groups.sort_by_key(|group| (std::cmp::Reverse(group.runs), group.simplest.seed));
        groups
    }

    /// What the runs say about all others: for example, that under 0.1 % of them fail.
    pub fn bound(&self) -> String {
        let runs = self.runs;
        let inconclusive = self.inconclusive_runs();
        let failed = self.failed_runs() - inconclusive;
        let mut counts =
            format!("{} of {} failed", group_digits(failed), pluralize(runs, "run", "runs"));
        if failed > 0 {
            counts += &format!(": {}", percent(failed as f64 / runs as f64));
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
        // With this rate, as many passing runs in a row would happen in 5 % of the cases.
        let rate = 1.0 - 0.05_f64.powf(1.0 / runs as f64);
        format!("{counts}: under {} per run, at 95 % confidence", percent(rate))
    }

    /// How many runs have passed although they show known behaviours, if any.
    fn accepted_text(&self) -> Option<String> {
        let runs = pluralize(self.passed_with_known, "run has", "runs have");
        (self.passed_with_known > 0).then(|| {
            format!("{runs} passed with a known behaviour. `--deny known` makes such runs fail.")
        })
    }

    /// What the verdict does not say.
    fn remarks(&self) -> impl Iterator<Item = String> {
        let is_pass = self.verdict() == Verdict::Pass;
        self.impact.data_loss_text().filter(|_| is_pass).into_iter().chain(self.accepted_text())
    }

    /// What the runs have not verified.
    fn coverage_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let never = self.not_evaluated.values().filter(|runs| **runs == self.runs).count() as u64;
        if never > 0 {
            let invariants = pluralize(never, "invariant", "invariants");
            lines.push(format!("no run met the premise of {invariants}; `--json` lists them"));
        }
        if let Some((name, runs)) = self.partly_evaluated.iter().max_by_key(|(_, runs)| **runs) {
            let count = pluralize(self.partly_evaluated.len() as u64, "invariant", "invariants");
            let runs = pluralize(*runs, "run", "runs");
            lines.push(format!("{count} skipped some subjects, most often {name} ({runs})"));
        }
        for (name, runs) in &self.exemptions {
            lines.push(format!("{} used the exemption {name}", pluralize(*runs, "run", "runs")));
        }
        lines
    }

    /// The answer, for a terminal.
    pub fn render(&self, style: &Style) -> String {
        let verdict = match self.verdict() {
            Verdict::Pass => style.paint(Paint::Success, "PASS"),
            Verdict::Inconclusive => style.paint(Paint::Warning, "INCONCLUSIVE"),
            Verdict::Fail => style.paint(Paint::Failure, "FAIL"),
        };
        let mut text = format!("{verdict}  {}\n", self.bound());
        text.extend(self.remarks().map(|remark| style.wrap_after("", &remark)));
        for group in self.groups() {
            let run = &group.simplest;
            let (check, message) = group.failure();
            let heading = format!("{check}  {}", group.runs_text());
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, &heading)));
            text.push_str(&style.wrap_after("  ", &escape_control_chars(&message)));
            if group.runs == 0 {
                continue;
            }
            text.push_str(&format!("  seeds {}\n", group.seeds_text()));
            text.push_str(&format!("  {}\n", style.paint(Paint::Dim, &run.reproduce)));
            if let Some(command) = &run.report_command {
                text.push_str(&format!("{}    {command}\n", style.wrap_after("  ", UNEXPLAINED)));
            }
        }
        text.push_str(&self.impact.render(style));
        let coverage = self.coverage_lines();
        if !coverage.is_empty() {
            text.push_str(&format!("\n{}\n", style.paint(Paint::Bold, "Not verified")));
            text.extend(coverage.iter().map(|line| style.wrap_after("  - ", line)));
        }
        text.push_str(&self.known.render(style));
        let hours = self.simulated_seconds / 3600.0;
        let cpu = self.cpu_seconds;
        text.push_str(&format!("\n{hours:.1} simulated hours in {cpu:.0} s of CPU time\n"));
        text
    }

    /// The answer for programs, on one line.
    pub fn to_json(&self) -> String {
        let failure = |group: &&RunGroup| {
            let run = &group.simplest;
            let (check, message) = run.failure.clone().unwrap_or_default();
            json!({
                "check": check,
                "message": message,
                "known_behaviour": run.known_failure,
                "runs": group.runs,
                "seeds": group.seeds,
                "reproduce": run.reproduce,
                "shrink": run.report_command,
            })
        };
        let known = |(behaviour, group): &&(KnownBehaviourInfo, RunGroup)| {
            json!({
                "behaviour": behaviour,
                "runs": group.runs,
                "seeds": group.seeds,
                "reproduce": group.simplest.reproduce,
            })
        };
        let summary = json!({
            "verdict": self.verdict(),
            "runs": self.runs,
            "incomplete": self.why_incomplete(),
            "failed_runs": self.failed_runs(),
            "impact": self.impact.to_json(),
            "runs_not_evaluating_invariant": self.not_evaluated,
            "runs_partly_evaluating_invariant": self.partly_evaluated,
            "runs_using_exemption": self.exemptions,
            "failures": self.groups().iter().map(failure).collect::<Vec<_>>(),
            "known_behaviours": self.known.sorted().iter().map(known).collect::<Vec<_>>(),
            "simulated_seconds": self.simulated_seconds,
            "cpu_seconds": self.cpu_seconds,
        });
        summary.to_string()
    }

    /// The answer in Markdown, for pull requests and job summaries.
    pub fn markdown(&self) -> String {
        let mut text = format!("### rehearsal: {}\n\n", self.bound());
        if !self.failures.is_empty() {
            text.push_str("| check | runs | what happened | repeat it |\n|---|---|---|---|\n");
            for group in self.groups() {
                let (check, message) = group.failure();
                let message = escape_control_chars(&message).replace('|', "\\|");
                let runs = group.runs;
                let command = &group.simplest.reproduce;
                text.push_str(&format!("| {check} | {runs} | {message} | `{command}` |\n"));
            }
            text.push('\n');
        }
        for group in self.groups() {
            if let Some(command) = &group.simplest.report_command {
                let (check, _) = group.failure();
                text.push_str(&format!("**{check}**: {UNEXPLAINED} `{command}`\n\n"));
            }
        }
        text.extend(self.remarks().map(|remark| format!("{remark}\n\n")));
        text.extend(self.impact.lines().iter().map(|line| format!("- {line}\n")));
        for (behaviour, group) in self.known.sorted() {
            let name = &behaviour.name;
            let runs = group.runs_text();
            let about = behaviour.paragraph();
            let command = &group.simplest.reproduce;
            text.push_str(&format!("- Known behaviour **{name}**, {runs}: {about} `{command}`\n"));
        }
        text
    }

    /// One line for each kind of failure, as GitHub shows them beside a change.
    pub fn github_annotations(&self) -> String {
        let annotation = |group: &&RunGroup| {
            let (check, message) = group.failure();
            let text = format!("{message}\n{}", group.simplest.reproduce);
            let text = text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
            format!("::error title=rehearsal {check}::{text}\n")
        };
        self.groups().iter().map(annotation).collect()
    }

    /// A JUnit report: a test case for each kind of failure, a skipped one for each known behaviour
    /// that has failed no run, and one for all runs that passed.
    pub fn junit(&self) -> String {
        let passed = self.runs.saturating_sub(self.failed_runs());
        let errors = usize::from(self.why_incomplete().is_some());
        let mut accepted = self.known.sorted();
        accepted.retain(|(behaviour, _)| !self.failures.contains_key(&behaviour.name));
        let skipped = accepted.len();
        let tests = self.failures.len() + skipped + errors + usize::from(passed > 0);
        let failures = self.failures.len();
        let time = self.cpu_seconds;
        let mut text = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite \
             name=\"rehearsal\" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" \
             skipped=\"{skipped}\" time=\"{time:.3}\">\n"
        );
        for group in self.groups() {
            let (check, message) = group.simplest.failure.clone().unwrap_or_default();
            let scenario = escape_xml(&group.simplest.scenario);
            let story = escape_xml(&group.simplest.story);
            let check = escape_xml(&check);
            let message = escape_xml(&message);
            let mut details = vec![format!("seeds {}", group.seeds_text())];
            details.push(group.simplest.reproduce.clone());
            let known = self.known.0.get(&group.simplest.story);
            details.extend(known.map(|(behaviour, _)| behaviour.paragraph()));
            let report = group.simplest.report_command.as_ref();
            details.extend(report.map(|command| format!("{UNEXPLAINED} {command}")));
            let details: Vec<_> = details.iter().map(|line| escape_xml(line)).collect();
            let details = details.join("\n");
            text.push_str(&format!(
                "    <testcase classname=\"{scenario}\" name=\"{story}\">\n      <failure \
                 type=\"{check}\" message=\"{message}\">{details}</failure>\n    \
                 </testcase>\n"
            ));
        }
        for (behaviour, group) in accepted {
            let name = escape_xml(&behaviour.name);
            let about = escape_xml(&behaviour.paragraph());
            let seeds = group.seeds_text();
            let command = escape_xml(&group.simplest.reproduce);
            text.push_str(&format!(
                "    <testcase classname=\"known behaviour\" name=\"{name}\">\n      <skipped \
                 message=\"{about}\">seeds {seeds}\n{command}</skipped>\n    </testcase>\n"
            ));
        }
        if let Some(why) = self.why_incomplete() {
            let why = escape_xml(why);
            text.push_str(&format!(
                "    <testcase classname=\"rehearsal\" name=\"all runs were made\">\n      \
                 <error message=\"{why}\"/>\n    </testcase>\n"
            ));
        }
        if passed > 0 {
            let name = format!("{} without a failure", pluralize(passed, "run", "runs"));
            text.push_str(&format!("    <testcase classname=\"rehearsal\" name=\"{name}\"/>\n"));
        }
        text + "  </testsuite>\n</testsuites>\n"
    }
}

impl RunGroup {
    /// An empty group, for runs like this one.
    fn new(run: &SweptRun) -> Self {
        Self { simplest: run.clone(), seeds: BTreeSet::new(), runs: 0 }
    }

    fn add(&mut self, run: &SweptRun) {
        self.runs += 1;
        self.seeds.insert(run.seed);
        if (run.events, run.seed) < (self.simplest.events, self.simplest.seed) {
            self.simplest = run.clone();
        }
    }

    /// The check, with the known behaviour that has made it fail, and what it observed.
    fn failure(&self) -> (String, String) {
        let (check, message) = self.simplest.failure.clone().unwrap_or_default();
        match &self.simplest.known_failure {
            Some(name) => (format!("{check} (known: {name})"), message),
            None => (check, message),
        }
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

/// Rounded up to one significant digit below 10 %.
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
    let escape = |letter: char| match letter {
        '&' => "&amp;".to_owned(),
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        '"' => "&quot;".to_owned(),
        letter => letter.to_string(),
    };
    escape_control_chars(text).chars().map(escape).collect()
}
