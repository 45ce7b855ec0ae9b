//! The answer of `rehearsal test`.

use report::application::labelled;
use report::run::{Run, Verdict};
use report::style::{Paint, Style, format_length, pluralize};
use serde::Serialize;

use crate::text::{application, verdict_text};

/// The result of trying an application with one fault after the other.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Search {
    /// The overall result.
    pub verdict: Verdict,
    /// The result in one sentence.
    pub headline: String,
    /// In the order of the search. Empty if the program does not work undisturbed.
    pub points: Vec<TriedPoint>,
    /// What the verdict does not cover.
    pub notes: Vec<String>,
    /// The run that has decided the verdict; after a pass, the undisturbed one.
    pub run: Run,
    /// The title of its point, if it is one.
    pub point: Option<String>,
    /// The scenario file of that run.
    pub scenario: String,
}

/// One fault at one moment.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TriedPoint {
    /// A description of the fault and its moment.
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
    /// The program kept its guarantees.
    Passed,
    /// The program has exited with an error, and has kept its promise after a restart.
    PassedAfterCrash,
    /// The program has not sent the request this time.
    NotReached,
    /// A known bug of its client library has stalled it, and nothing else has failed.
    StalledByLibrary,
    /// The run could not be evaluated.
    Inconclusive,
    /// The program violated a guarantee.
    Failed,
    /// The search ended before this point.
    NotTried,
    /// At the wish of the user.
    Skipped,
}

impl PointOutcome {
    fn words(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::PassedAfterCrash => "passed after a crash",
            Self::NotReached => "not reached",
            Self::StalledByLibrary => "met a library bug",
            Self::Inconclusive => "inconclusive",
            Self::Failed => "FAILED",
            Self::NotTried => "not tried",
            Self::Skipped => "skipped",
        }
    }
}

impl Search {
    /// A result without injection points and notes.
    pub fn new(verdict: Verdict, headline: String, run: Run, scenario: String) -> Self {
        Self {
            verdict,
            headline,
            points: Vec::new(),
            notes: Vec::new(),
            run,
            point: None,
            scenario,
        }
    }

    /// Asserts that the application passed.
    ///
    /// # Panics
    /// With the answer and the scenario file of its run, unless the verdict is a pass.
    #[track_caller]
    pub fn assert_holds(&self) {
        let answer = self.render(false, &Style::default());
        assert!(self.verdict == Verdict::Pass, "{answer}\n{}", self.scenario);
    }

    /// The result as terminal text. With `lists_points`, it lists every injection point.
    pub fn render(&self, lists_points: bool, style: &Style) -> String {
        let run = &self.run;
        let headline =
            style.wrap_after("      ", &format!("{} (seed {})", self.headline, run.seed));
        let mut text = format!("{}  {}", verdict_text(self.verdict, style), headline.trim_start());
        for violation in run.violations.iter().skip(1) {
            text += &labelled("also", &violation.message, style);
        }
        text.extend(self.point.iter().map(|title| labelled("point", title, style)));
        for (index, step) in run.steps.iter().enumerate() {
            let line = format!("at {}, {}", format_length(step.at), step.action);
            text += &labelled(if index == 0 { "faults" } else { "" }, &line, style);
        }
        if run.steps.is_empty() && self.point.is_none() && run.verdict == Verdict::Fail {
            text += &labelled("faults", "none were needed", style);
        }
        text += &application(run, style);
        text.extend(self.notes.iter().map(|note| labelled("note", note, style)));
        for missing in &run.not_simulated {
            text += &labelled("note", &format!("not simulated: {missing}"), style);
        }
        if !self.points.is_empty() {
            text += &labelled("tried", &self.coverage(), style);
        }
        if lists_points {
            text += &format!("\n{}\n", style.paint(Paint::Bold, "Points"));
            for TriedPoint { title, outcome } in &self.points {
                text += &style.wrap_after(&format!("  {:22}", outcome.words()), title);
            }
        }
        text
    }

    /// `all 64 points`, with the exceptions.
    fn coverage(&self) -> String {
        use PointOutcome::*;
        let with = |outcome| self.points.iter().filter(move |point| point.outcome == outcome);
        let all = pluralize(self.points.len() as u64, "point", "points");
        let mut text = match with(NotTried).chain(with(Skipped)).count() {
            0 => format!("all {all}"),
            left => format!("{} of {all}", self.points.len() - left),
        };
        for outcome in [StalledByLibrary, Skipped, PassedAfterCrash, NotReached] {
            if let Some(first) = with(outcome).next() {
                text += &format!(
                    "; {} {} (first: {})",
                    with(outcome).count(),
                    outcome.words(),
                    first.title
                );
            }
        }
        text
    }
}
