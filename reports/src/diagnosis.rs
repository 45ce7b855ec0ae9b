//! Why a client was interrupted or a check failed, and the words for it. The terminal, `explain`,
//! what-if and the web page all print these. Times are in µs, and in seconds in JSON.

use serde::Serialize;

use crate::origin::Origin;
use crate::run::{Run, seconds};
use crate::style::{first_names, format_length, pluralize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Diagnosis {
    pub subject: Subject,
    pub cause: Cause,
    /// What decided the length of an interruption, in the order in which it did.
    pub reasons: Vec<Reason>,
    /// The way from the cause to the effect, as indices into the timeline.
    #[serde(skip)]
    pub chain: Vec<usize>,
    /// Changes with which the run was repeated, and was better.
    pub remedies: Vec<Remedy>,
}

/// An index into the outages or the violations of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    Outage(usize),
    Violation(usize),
}

/// What repeating the run without steps has shown. Steps are indices into [`Run::steps`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// Without any one of these it is gone or shorter. The most direct one comes first.
    Steps(Vec<CausingStep>),
    /// It is gone only without all of these.
    Together(Vec<usize>),
    /// It also happens without any step.
    NoStep,
    /// The run is too large to be repeated for every step.
    NotTried,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct CausingStep {
    pub step: usize,
    /// How much of an interruption is left without the step.
    #[serde(serialize_with = "seconds")]
    pub left: u64,
}

/// A setting or a fact about the cluster that decides whether or how long clients wait.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DecidingSetting {
    /// The setting with its value (`min.insync.replicas=2`), or a fact about the cluster.
    pub setting: String,
    /// The origin of the setting; `None` for a fact.
    pub origin: Option<Origin>,
    /// The effect of the setting in this case.
    pub effect: String,
}

impl std::fmt::Display for DecidingSetting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let origin = self.origin.as_ref().map(|origin| format!(" ({})", origin.short()));
        write!(f, "{}{}: {}", self.setting, origin.unwrap_or_default(), self.effect)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reason {
    #[serde(flatten)]
    pub rule: DecidingSetting,
    /// For how long it kept the client waiting, to half a second.
    #[serde(serialize_with = "seconds")]
    pub lasted: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Remedy {
    /// `min.insync.replicas=2 for orders`
    pub change: String,
    pub before: Outcome,
    pub after: Outcome,
    /// What the change risks, also if this run does not show it.
    pub price: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// For how long the client was interrupted at about that time; 0 for a violation.
    #[serde(serialize_with = "seconds")]
    pub interrupted: u64,
    /// Acknowledged records that were lost in the whole run.
    pub lost: u64,
}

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

impl Run {
    pub fn diagnosis(&self, subject: Subject) -> Option<&Diagnosis> {
        self.diagnoses.iter().find(|one| one.subject == subject)
    }

    /// What a reader wants explained first: the first failure, or else the interruption that
    /// lasts, or else the longest one.
    pub fn main_subject(&self) -> Option<Subject> {
        let violation = self.violations.iter().position(|one| !one.is_about_outages());
        let outages = self.outages.iter().enumerate().rev();
        let outage = outages
            .max_by_key(|(_, one)| (self.is_failure(one), one.to.is_none(), self.length_of(one)));
        violation.map(Subject::Violation).or(outage.map(|(index, _)| Subject::Outage(index)))
    }
}

impl Diagnosis {
    /// The steps that cause it, the most direct one first.
    pub fn steps(&self) -> Vec<usize> {
        match &self.cause {
            Cause::Steps(steps) => steps.iter().map(|one| one.step).collect(),
            Cause::Together(steps) => steps.clone(),
            Cause::NoStep | Cause::NotTried => Vec::new(),
        }
    }

    /// `Why produce(p1) was interrupted for 17 s`
    pub fn heading(&self, run: &Run) -> String {
        match self.subject {
            Subject::Violation(index) => format!("Why {} failed", run.violations[index].check),
            Subject::Outage(index) => {
                let outage = &run.outages[index];
                let (name, from) = (&outage.operation, format_length(outage.from));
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
                        0 => "this does not happen".to_owned(),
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

impl std::fmt::Display for Remedy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { change, before, after, price } = self;
        let was = format_length(before.interrupted);
        match (before.interrupted, after.interrupted) {
            (0, _) => write!(f, "{change}: the same run then does not fail like this")?,
            (_, 0) => write!(f, "{change}: no interruption instead of {was} in the same run")?,
            (_, left) => {
                write!(f, "{change}: {} instead of {was} in the same run", format_length(left))?
            }
        }
        if after.lost > before.lost {
            let lost = pluralize(after.lost, "acknowledged record is", "acknowledged records are");
            write!(f, ", but {lost} LOST instead of {}", before.lost)?;
        }
        price.map_or(Ok(()), |price| write!(f, ". The price: {price}"))
    }
}
