//! The diagnosis of an outage or a violation. Times are serialised as seconds in JSON.

use std::time::Duration;

use serde::Serialize;

use crate::origin::Origin;
use crate::style::{format_length, pluralize};
use crate::time::seconds;

/// The cause of an outage or a violation, found by re-running the scenario with changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Diagnosis {
    /// The outage or violation that is diagnosed.
    pub subject: Subject,
    /// The steps that caused the outage or violation.
    pub cause: Cause,
    /// The settings and conditions that determined the duration of an outage, in chronological
    /// order.
    pub reasons: Vec<Reason>,
    /// Settings that appeared to determine the duration, but made no difference when changed.
    #[serde(skip)]
    pub refuted_settings: Vec<String>,
    /// The chain of events from cause to effect, as indices into the timeline.
    #[serde(skip)]
    pub chain: Vec<usize>,
    /// Changes that improved the outcome when the scenario was re-run with them.
    pub mitigations: Vec<Mitigation>,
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

/// The result of re-running the scenario with steps removed. Steps are indices into the steps of
/// the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Cause {
    /// Removing any one of these steps prevents the problem or shortens the outage. The most direct
    /// cause comes first.
    Steps(Vec<CausingStep>),
    /// The problem disappears only if all of these steps are removed.
    Together(Vec<usize>),
    /// The problem also occurs with all steps removed.
    NoStep,
    /// The run is too large to be re-run once per step.
    NotTried,
}

/// A step without which an outage is shorter, or a violation does not happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CausingStep {
    /// An index into [`Run::steps`](crate::run::Run::steps).
    pub step: usize,
    /// The duration of the outage without the step.
    #[serde(serialize_with = "seconds")]
    pub left: Duration,
}

impl CausingStep {
    /// `left` is how long the outage lasts when `step` is removed.
    pub fn new(step: usize, left: Duration) -> Self {
        Self { step, left }
    }
}

/// A setting or cluster condition that determines whether, or how long, clients wait.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct DecidingSetting {
    /// The setting and its value (`min.insync.replicas=2`), or a cluster condition.
    pub setting: String,
    /// The origin of the setting; `None` for a condition.
    pub origin: Option<Origin>,
    /// The effect of the setting in this case.
    pub effect: String,
}

impl DecidingSetting {
    /// A setting with an origin, or a condition without one.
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

/// One phase of an outage, and the setting that determined its duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Reason {
    /// The setting or condition.
    #[serde(flatten)]
    pub rule: DecidingSetting,
    /// The duration of the phase, accurate to half a second.
    #[serde(serialize_with = "seconds")]
    pub lasted: Duration,
}

impl Reason {
    /// A setting, and how long it kept the client waiting.
    pub fn new(rule: DecidingSetting, lasted: Duration) -> Self {
        Self { rule, lasted }
    }
}

/// A mitigation that was verified by re-running the scenario with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Mitigation {
    /// A description of the change: `min.insync.replicas=2 for topic orders`.
    pub change: String,
    /// The impact in the original run.
    pub before: Outcome,
    /// The impact with the change.
    pub after: Outcome,
    /// The trade-off of the change, even if this run does not show it.
    pub trade_off: Option<&'static str>,
}

impl Mitigation {
    /// A change, its effect and its trade-off.
    pub fn new(
        change: String,
        before: Outcome,
        after: Outcome,
        trade_off: Option<&'static str>,
    ) -> Self {
        Self { change, before, after, trade_off }
    }
}

/// The impact of the faults, with or without a mitigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Outcome {
    /// How long the client was unavailable around the time of the original outage; 0 for a
    /// violation.
    #[serde(serialize_with = "seconds")]
    pub unavailable: Duration,
    /// Acknowledged records that were lost in the whole run.
    pub lost: u64,
}

impl Outcome {
    /// An outcome with the given outage duration and number of lost records.
    pub fn new(unavailable: Duration, lost: u64) -> Self {
        Self { unavailable, lost }
    }
}

impl Diagnosis {
    /// A diagnosis with no reasons, events or mitigations.
    pub fn new(subject: Subject, cause: Cause) -> Self {
        Self {
            subject,
            cause,
            reasons: Vec::new(),
            chain: Vec::new(),
            refuted_settings: Vec::new(),
            mitigations: Vec::new(),
        }
    }

    /// The indices of the causing steps, with the most direct cause first.
    pub fn steps(&self) -> Vec<usize> {
        match &self.cause {
            Cause::Steps(steps) => steps.iter().map(|cause| cause.step).collect(),
            Cause::Together(steps) => steps.clone(),
            Cause::NoStep | Cause::NotTried => Vec::new(),
        }
    }
}

impl Mitigation {
    /// The change and its measured effect, without the trade-off.
    pub(crate) fn summary(&self) -> String {
        let Self { change, before, after, .. } = self;
        let original = format_length(before.unavailable);
        let mut text = match (before.unavailable, after.unavailable) {
            (Duration::ZERO, _) => format!("{change} prevents this failure"),
            (_, Duration::ZERO) => format!("{change} avoids the {original} outage"),
            (_, left) => {
                format!("{change} reduces the outage from {original} to {}", format_length(left))
            }
        };
        if after.lost > before.lost {
            let lost = pluralize(after.lost, "acknowledged record is", "acknowledged records are");
            text += &format!(", but {lost} LOST (up from {})", before.lost);
        }
        text
    }
}

impl std::fmt::Display for Mitigation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.summary())?;
        self.trade_off.map_or(Ok(()), |trade_off| write!(f, ". Trade-off: {trade_off}"))
    }
}
