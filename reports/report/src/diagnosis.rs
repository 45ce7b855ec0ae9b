//! Why a client was interrupted or a check failed. Times are written as seconds in JSON.

use std::time::Duration;

use serde::Serialize;

use crate::origin::Origin;
use crate::style::{format_length, pluralize};
use crate::time::seconds;

/// Why an outage or a violation happened, as found by repeating the run with changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Diagnosis {
    /// What is explained.
    pub subject: Subject,
    /// The steps that caused it.
    pub cause: Cause,
    /// What decided the length of an interruption, in the order in which it did.
    pub reasons: Vec<Reason>,
    /// Settings that seemed to decide it, but whose change has left it as it was.
    #[serde(skip)]
    pub refuted_settings: Vec<String>,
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
    /// An index into [`Impact::outages`](crate::impact::Impact::outages).
    Outage(usize),
    /// An index into [`Run::violations`](crate::run::Run::violations).
    Violation(usize),
}

/// What repeating the run without steps has shown. Steps are indices into the steps of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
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

/// A step without which an outage is shorter, or a violation does not happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CausingStep {
    /// An index into [`Run::steps`](crate::run::Run::steps).
    pub step: usize,
    /// How much of an interruption is left without the step.
    #[serde(serialize_with = "seconds")]
    pub left: Duration,
}

impl CausingStep {
    /// A step, and the outage that remains without it.
    pub fn new(step: usize, left: Duration) -> Self {
        Self { step, left }
    }
}

/// A setting or a fact about the cluster that decides whether or how long clients wait.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct DecidingSetting {
    /// The setting with its value (`min.insync.replicas=2`), or a fact about the cluster.
    pub setting: String,
    /// The origin of the setting; `None` for a fact.
    pub origin: Option<Origin>,
    /// The effect of the setting in this case.
    pub effect: String,
}

impl DecidingSetting {
    /// A setting with an origin, or a fact without one.
    pub fn new(setting: String, origin: Option<Origin>, effect: String) -> Self {
        Self { setting, origin, effect }
    }

    /// The same setting with another origin.
    #[must_use]
    pub fn with_origin(self, origin: Option<Origin>) -> Self {
        Self { origin, ..self }
    }
}

impl std::fmt::Display for DecidingSetting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let origin = self.origin.as_ref().map(|origin| format!(" ({})", origin.short()));
        write!(f, "{}{}: {}", self.setting, origin.unwrap_or_default(), self.effect)
    }
}

/// A part of an outage, and the setting that decided its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Reason {
    /// The setting or fact.
    #[serde(flatten)]
    pub rule: DecidingSetting,
    /// For how long it kept the client waiting, to half a second.
    #[serde(serialize_with = "seconds")]
    pub lasted: Duration,
}

impl Reason {
    /// A setting, and how long it kept the client waiting.
    pub fn new(rule: DecidingSetting, lasted: Duration) -> Self {
        Self { rule, lasted }
    }
}

/// A mitigation that was verified by repeating the run with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Remedy {
    /// `min.insync.replicas=2 for orders`
    pub change: String,
    /// The impact in the original run.
    pub before: Outcome,
    /// The impact with the change.
    pub after: Outcome,
    /// What the change risks, also if this run does not show it.
    pub price: Option<&'static str>,
}

impl Remedy {
    /// A change, its effect and its trade-off.
    pub fn new(
        change: String,
        before: Outcome,
        after: Outcome,
        price: Option<&'static str>,
    ) -> Self {
        Self { change, before, after, price }
    }
}

/// The impact of the faults, with or without a mitigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Outcome {
    /// For how long the client was interrupted at about that time; 0 for a violation.
    #[serde(serialize_with = "seconds")]
    pub interrupted: Duration,
    /// Acknowledged records that were lost in the whole run.
    pub lost: u64,
}

impl Outcome {
    /// An outage of this length, and this number of lost records.
    pub fn new(interrupted: Duration, lost: u64) -> Self {
        Self { interrupted, lost }
    }
}

impl Diagnosis {
    /// A diagnosis without reasons, events and mitigations.
    pub fn new(subject: Subject, cause: Cause) -> Self {
        Self {
            subject,
            cause,
            reasons: Vec::new(),
            chain: Vec::new(),
            refuted_settings: Vec::new(),
            remedies: Vec::new(),
        }
    }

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
            (Duration::ZERO, _) => {
                write!(f, "{change}: the same run then does not fail like this")?
            }
            (_, Duration::ZERO) => {
                write!(f, "{change}: no interruption instead of {was} in the same run")?
            }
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
