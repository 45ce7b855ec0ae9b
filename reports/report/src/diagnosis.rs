//! Why a client was interrupted or a check failed. Times are in µs, and in seconds in JSON.

use serde::Serialize;

use crate::origin::Origin;

use crate::style::{format_length, pluralize, seconds};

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

/// What repeating the run without steps has shown. Steps are indices into the steps of the run.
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

impl Diagnosis {
    /// The steps that cause it, the most direct one first.
    pub fn steps(&self) -> Vec<usize> {
        match &self.cause {
            Cause::Steps(steps) => steps.iter().map(|one| one.step).collect(),
            Cause::Together(steps) => steps.clone(),
            Cause::NoStep | Cause::NotTried => Vec::new(),
        }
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
