//! A recorded run on real Kafka, with the information needed to reproduce it. A recording file has
//! one JSON recording per line.

use report::run::Verdict;
use scenario::action::ActionKind;
use scenario::plan::{Plan, PlannedStep};
use scenario::stored_format::{FormatError, check_version};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::observation::{Observation, ObservedStep};
use crate::reproducible::Unreproducible;

/// Each line has its own format version, because later releases may append to the same file.
const FORMAT: u32 = 1;

/// A line of a recording file. Without `format`, it has format 1.
#[derive(Serialize, Deserialize)]
struct Line<T> {
    format: Option<u32>,
    #[serde(flatten)]
    content: T,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealRecording {
    pub scenario: String,
    /// The real Kafka release, such as `4.4.0`.
    pub kafka: String,
    /// The simulated Kafka version and mode, such as `4.4-kraft`.
    pub model: String,
    /// The seed of the plan.
    pub seed: u64,
    /// The command line that made the recording.
    pub command: String,
    pub java: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<Unreproducible>,
    /// The partitions that could not be read after the run. It is unknown whether they lost data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<String>,
    /// The peak one-minute load average per core. Only available on Linux.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<u32>,
    /// Whether the run used the Apache engine. Such runs are replayed instead of being stored.
    #[serde(skip)]
    pub is_on_simulated_clock: bool,
    pub run: Observation,
}

impl RealRecording {
    /// Whether the recording matches the plan's name, seed, clients, duration and steps. Client and
    /// step parameters are not recorded, so they are not compared.
    pub fn is_of(&self, plan: &Plan) -> bool {
        let clients =
            plan.clients.iter().map(|client| format!("{}({})", client.work.keyword(), client.id));
        let duration = plan.duration.as_millis();
        let may_end_early = self.run.verdict == Verdict::Fail
            || plan.expectations.recovery_goals().any(|recovery| recovery.ends_run);
        let has_planned_end =
            self.run.end == duration || (self.run.end < duration && may_end_early);
        let has_planned_steps =
            self.run.steps.iter().all(|done| plan.steps.iter().any(|step| is_of_step(done, step)));

        self.scenario == plan.scenario
            && self.seed == plan.seed
            && has_planned_end
            && has_planned_steps
            && clients.eq(self.run.clients.iter().map(|client| client.name.clone()))
    }

    /// Serializes the recording as one line of JSON, including the newline.
    pub fn to_line(&self) -> String {
        let line = Line { format: Some(FORMAT), content: self };
        serde_json::to_string(&line).expect("a recording serializes to JSON") + "\n"
    }

    /// Parses a recording file.
    ///
    /// # Errors
    /// The number of the first invalid line, and the parse error; or a line has a newer format.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, FormatError> {
        let mut recordings = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            if line.trim().is_empty() {
                continue;
            }
            let invalid = |error| {
                FormatError::Invalid(format!("line {number} is not a valid recording: {error}"))
            };
            let header: Line<IgnoredAny> = serde_json::from_str(line).map_err(invalid)?;
            check_version(header.format.unwrap_or(1), FORMAT)?;
            recordings.push(serde_json::from_str(line).map_err(invalid)?);
        }
        Ok(recordings)
    }
}

/// Whether `done` records the execution of `step` (same id and action verb) or the end of its `for`
/// period.
fn is_of_step(done: &ObservedStep, step: &PlannedStep) -> bool {
    let planned = step.action.kind.to_string();
    let verb = planned.split([' ', ',']).next().expect("there is a first word");
    let is_tool = matches!(step.action.kind, ActionKind::Admin(_) | ActionKind::Roll(_));
    done.id == step.id && (is_tool || done.action.starts_with(verb))
        || done.id == format!("{} ends", step.id)
}
