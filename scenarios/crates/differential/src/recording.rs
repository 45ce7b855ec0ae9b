//! A run of real Kafka, with what it takes to repeat it. A file has one recording on each line.

use report::run::Verdict;
use scenario::action::ActionKind;
use scenario::plan::{Plan, Step};
use serde::{Deserialize, Serialize};

use crate::observation::{Observation, ObservedStep};
use crate::playable::Unplayable;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recording {
    pub scenario: String,
    /// `4.4.0`
    pub kafka: String,
    /// What simulates it: `kafka-4.4-kraft`.
    pub platform: String,
    /// That of the plan.
    pub seed: u64,
    /// The command that has made it.
    pub command: String,
    pub java: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<Unplayable>,
    /// The partitions that could not be read after the run. Their losses are unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<String>,
    /// The most processes that were waiting for each core, as an average over a minute. Only known
    /// on Linux.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<u32>,
    pub run: Observation,
}

impl Recording {
    /// Whether it has the name, the seed, the clients, the length and the steps of this plan. What
    /// the clients and the steps are given is not recorded.
    pub fn is_of(&self, plan: &Plan) -> bool {
        let clients = plan.clients.iter().map(|it| format!("{}({})", it.work.keyword(), it.id));
        let duration = plan.duration.as_millis();
        let may_end_early = self.run.verdict == Verdict::Fail
            || plan.expectations.recovery.as_ref().is_some_and(|it| it.ends_run);
        (&self.scenario, self.seed) == (&plan.scenario, plan.seed)
            && (self.run.end == duration || self.run.end < duration && may_end_early)
            && self
                .run
                .steps
                .iter()
                .all(|done| plan.steps.iter().any(|step| is_of_step(done, step)))
            && clients.eq(self.run.clients.iter().map(|client| client.name.clone()))
    }

    /// With its line break.
    pub fn to_line(&self) -> String {
        serde_json::to_string(self).expect("text and numbers are always JSON") + "\n"
    }

    /// # Errors
    /// The number of the line that is no recording, and why.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        let parse = |(number, line)| {
            serde_json::from_str(line)
                .map_err(|error| format!("line {number} is no recording: {error}"))
        };
        lines.map(parse).collect()
    }
}

/// Whether it is this step with the same verb, or the end of its `for`.
fn is_of_step(done: &ObservedStep, step: &Step) -> bool {
    let planned = step.action.kind.to_string();
    let verb = planned.split([' ', ',']).next().expect("there is a first word");
    let is_tool = matches!(step.action.kind, ActionKind::Admin(_) | ActionKind::Roll(_));
    done.id == step.id && (is_tool || done.action.starts_with(verb))
        || done.id == format!("{} ends", step.id)
}
