//! The result of `rehearsal test`.

use report::application::labelled;
use report::batch::{Batch, SweptRun};
use report::run::{Run, Verdict};
use report::style::{Paint, Style, format_length, pluralize};
use serde::Serialize;

use crate::text::{application, verdict_text};

/// The result of testing an application at each injection point.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Search {
    /// The overall result.
    pub verdict: Verdict,
    /// The result in one sentence.
    pub headline: String,
    /// The injection points, in search order. Empty if the application fails the fault-free
    /// baseline run.
    pub points: Vec<TriedPoint>,
    /// Caveats to the verdict.
    pub notes: Vec<String>,
    /// The run that determined the verdict. After a pass, this is the baseline run.
    pub run: Run,
    /// The title of the injection point that `run` tested, if any.
    pub point: Option<String>,
    /// The scenario file that replays `run`.
    pub scenario: String,
    /// The batch without `run`.
    #[serde(skip)]
    others: Batch,
}

/// An injection point (a fault at one moment, possibly after others) and its result.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TriedPoint {
    /// A description of the fault and when it is injected.
    pub title: String,
    /// The result of the run with this fault.
    pub outcome: PointOutcome,
}

impl TriedPoint {
    /// An injection point and its result.
    pub fn new(title: String, outcome: PointOutcome) -> Self {
        Self { title, outcome }
    }
}

/// The result of one injection point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PointOutcome {
    /// The application met its guarantees.
    Passed,
    /// The application exited with an error, but met its guarantees after a restart.
    PassedAfterCrash,
    /// The application did not send the triggering request in this run.
    NotReached,
    /// A known client library bug stalled the application, and nothing else failed.
    StalledByLibrary,
    /// With repeated keys, the results cannot be traced to their inputs.
    NotComparable,
    /// The run could not be evaluated.
    Inconclusive,
    /// The application violated a guarantee.
    Failed,
    /// The search ended before reaching this injection point.
    NotTried,
    /// The user asked to skip this injection point.
    Skipped,
}

impl PointOutcome {
    fn words(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::PassedAfterCrash => "passed after a crash",
            Self::NotReached => "not reached",
            Self::StalledByLibrary => "hit a library bug",
            Self::NotComparable => "not comparable",
            Self::Inconclusive => "inconclusive",
            Self::Failed => "FAILED",
            Self::NotTried => "not tested",
            Self::Skipped => "skipped",
        }
    }
}

impl Search {
    /// A result with no injection points or notes. `run` decides it, unless there are `gaps`, which
    /// say what was not tested. `passed` are the runs in which the application worked.
    pub fn new(
        headline: String,
        run: Run,
        scenario: String,
        passed: Vec<SweptRun>,
        gaps: Vec<String>,
    ) -> Self {
        let mut others = Batch::new(true);
        passed.iter().for_each(|run| others.add(run));
        for gap in gaps {
            others.add_result_of_all_runs("search", Verdict::Inconclusive, gap);
        }
        let mut batch = others.clone();
        batch.add_run(&run);
        let verdict = batch.verdict();
        Self {
            verdict,
            headline,
            points: Vec::new(),
            notes: Vec::new(),
            run,
            point: None,
            scenario,
            others,
        }
    }

    /// All runs together, from which the verdict was derived.
    pub fn batch(&self) -> Batch {
        let mut batch = self.others.clone();
        batch.add_run(&self.run);
        batch
    }

    /// The result as terminal text. With `lists_points`, it lists every injection point.
    pub fn render(&self, lists_points: bool, style: &Style) -> String {
        let run = &self.run;
        let indent = " ".repeat(verdict_text(self.verdict, &Style::default()).len() + 2);
        let headline = style.wrap_after(&indent, &format!("{} (seed {})", self.headline, run.seed));
        let mut text = format!("{}  {}", verdict_text(self.verdict, style), headline.trim_start());
        for violation in run.violations.iter().skip(1) {
            text += &labelled("also", &violation.message, style);
        }

        let call_fault = run.application.as_ref().and_then(|report| report.call_faults.first());
        // The application's section below names a call fault, so the title would only repeat it.
        if let Some(title) = &self.point
            && call_fault.is_none_or(|fault| !fault.starts_with(title))
        {
            text += &labelled("fault", title, style);
        }
        for (index, step) in run.steps.iter().enumerate() {
            let line = format!("{} at {}", step.action, format_length(step.at));
            text += &labelled(if index == 0 { "steps" } else { "" }, &line, style);
        }
        if run.steps.is_empty()
            && call_fault.is_none()
            && self.point.is_none()
            && run.verdict == Verdict::Fail
        {
            text += &labelled("fault", "none (the application fails without any fault)", style);
        }

        text += &application(run, style);
        if let Some(build) = &run.apache {
            text += &labelled("engine", &build.to_string(), style);
            text.extend(run.warnings.iter().map(|warning| labelled("note", warning, style)));
        } else if let Some(difference) =
            run.difference_from_saved().filter(|text| *text != self.headline)
        {
            text += &labelled("note", difference, style);
        }
        text += &labelled("build", &run.build.to_string(), style);
        text.extend(self.notes.iter().map(|note| labelled("note", note, style)));
        for missing in &run.not_simulated {
            text += &labelled("note", &format!("not simulated: {missing}"), style);
        }

        if !self.points.is_empty() {
            text += &labelled("tested", &self.coverage(), style);
        }
        if lists_points {
            text += &format!("\n{}\n", style.paint(Paint::Bold, "Injection points"));
            for TriedPoint { title, outcome } in &self.points {
                text += &style.wrap_after(&format!("  {:22}", outcome.words()), title);
            }
        }
        text
    }

    fn points_with(&self, outcome: PointOutcome) -> impl Iterator<Item = &TriedPoint> {
        self.points.iter().filter(move |point| point.outcome == outcome)
    }

    /// Summarises how many injection points were tested (`all 64 injection points`), with any
    /// exceptions.
    fn coverage(&self) -> String {
        use PointOutcome::*;
        let all = pluralize(self.points.len() as u64, "injection point", "injection points");
        let mut text = match self.points_with(NotTried).chain(self.points_with(Skipped)).count() {
            0 => format!("all {all}"),
            left => format!("{} of {all}", self.points.len() - left),
        };
        for outcome in [StalledByLibrary, Skipped, PassedAfterCrash, NotReached, NotComparable] {
            if let Some(first) = self.points_with(outcome).next() {
                text += &format!(
                    "; {} {} (first: {})",
                    self.points_with(outcome).count(),
                    outcome.words(),
                    first.title
                );
            }
        }
        text
    }
}
