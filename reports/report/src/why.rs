//! A diagnosis in words. The terminal, `explain` and the web page all print these.

use std::time::Duration;

use crate::diagnosis::{Cause, CausingStep, Diagnosis, Reason, Subject};
use crate::run::Run;
use crate::style::{first_names, format_length};

/// What a sentence of a diagnosis tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Label {
    Cause,
    FurtherCause,
    Rule,
    Remedy,
}

impl Label {
    /// For a column of the terminal.
    pub fn words(self) -> &'static str {
        match self {
            Self::Cause => "caused by",
            Self::FurtherCause => "and by",
            Self::Rule => "decided by",
            Self::Remedy => "would help",
        }
    }

    /// For the page.
    pub fn question(self) -> &'static str {
        match self {
            Self::Cause => "What caused it",
            Self::FurtherCause => "What else it took",
            Self::Rule => "Why it lasted",
            Self::Remedy => "What would have helped",
        }
    }
}

impl Diagnosis {
    /// `Why produce(p1) was interrupted for 17 s`
    pub fn heading(&self, run: &Run) -> String {
        match self.subject {
            Subject::Violation(index) => format!("Why {} failed", run.violations[index].check),
            Subject::Outage(index) => {
                let outage = &run.impact.outages[index];
                let name = &outage.operation;
                let from = format_length(outage.from);
                match outage.to {
                    None => format!("Why {name} is interrupted from {from} to the end"),
                    Some(to) => {
                        let length = format_length(to - outage.from);
                        format!("Why {name} was interrupted for {length}, from {from} on")
                    }
                }
            }
        }
    }

    /// The cause in a few words, for a table.
    pub fn short_cause(&self, run: &Run) -> String {
        match &self.cause {
            Cause::Steps(steps) => run.steps[steps[0].step].action.clone(),
            Cause::Together(steps) => {
                let actions: Vec<_> =
                    steps.iter().map(|step| &run.steps[*step].action[..]).collect();
                first_names(&actions, 2)
            }
            Cause::NoStep => "no step".to_owned(),
            Cause::NotTried => "not looked into".to_owned(),
        }
    }

    /// The diagnosis as labelled sentences.
    pub fn lines(&self, run: &Run) -> Vec<(Label, String)> {
        let mut lines = Vec::new();
        let step = |index: usize| {
            let step = &run.steps[index];
            format!("{} at {} (step `{}`)", step.action, format_length(step.at), step.id)
        };
        match &self.cause {
            Cause::Steps(steps) => {
                for (place, CausingStep { step: index, left }) in steps.iter().enumerate() {
                    let without = match left {
                        &Duration::ZERO => "this does not happen".to_owned(),
                        left => format!("the wait is {}", format_length(*left)),
                    };
                    let label = if place == 0 { Label::Cause } else { Label::FurtherCause };
                    lines.push((label, format!("{}: without it {without}", step(*index))));
                }
            }
            Cause::Together(steps) => {
                let steps: Vec<_> = steps.iter().map(|index| step(*index)).collect();
                let steps = steps.join(", and ");
                lines.push((Label::Cause, format!("{steps}: it is only gone without all of them")));
            }
            Cause::NoStep => {
                lines.push((Label::Cause, "no step: it also happens without any".to_owned()));
            }
            Cause::NotTried => {
                let why = "not looked into: the run is too large to repeat it without each step";
                lines.push((Label::Cause, why.to_owned()));
            }
        }
        for Reason { rule, lasted } in &self.reasons {
            let several = self.reasons.len() > 1;
            let time =
                if several { format!("for {}, ", format_length(*lasted)) } else { String::new() };
            lines.push((Label::Rule, format!("{time}{rule}")));
        }
        lines.extend(self.remedies.iter().map(|remedy| (Label::Remedy, remedy.to_string())));
        lines
    }
}
