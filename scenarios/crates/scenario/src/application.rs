//! `[application]`: a program of the user that runs as nodes of the world, and what it promises.

use cluster::RestartPolicy;
use machine::Duration;
use serde::{Deserialize, Serialize};

use crate::file_context::{Located, ReferenceKind};
use crate::table_reader::TableReader;

/// The keys are described where they are read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub name: String,
    pub command: Vec<String>,
    pub reset: Option<String>,
    pub bootstrap_variable: Option<String>,
    pub copies: u32,
    pub has_real_clock: bool,
    pub restart: RestartPolicy,
    pub session_timeout: Option<Duration>,
    pub first_effect_takes: Option<Duration>,

    pub input: Option<String>,
    /// Values with `{id}` in the place of the record's number.
    pub samples: Vec<String>,
    pub records: Option<u64>,
    pub records_per_second: u64,
    pub has_transactional_input: bool,

    pub output: Option<String>,
    pub dead_letters: Option<String>,
    pub other_topics: Option<Vec<String>>,
    pub id_location: IdLocation,
    pub is_exactly_once: bool,
    pub is_in_order: bool,
    pub allows_at_risk: bool,
    pub sends: Option<u64>,
    pub recovers_within: Duration,
}

/// `match`: where an output names its input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdLocation {
    Key,
    Value,
    Header(String),
    /// As a JSON Pointer (RFC 6901).
    JsonField(String),
}

impl Application {
    /// The names of its copies.
    pub fn nodes(&self) -> Vec<String> {
        (1..=self.copies).map(|copy| format!("{}-{copy}", self.name)).collect()
    }

    /// The topics by which it is judged.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        [&self.input, &self.output, &self.dead_letters].into_iter().flatten().map(String::as_str)
    }

    pub fn is_input(&self, topic: &str) -> bool {
        self.input.as_deref() == Some(topic)
    }

    pub fn has_results_in(&self, topic: &str) -> bool {
        !self.is_input(topic) && self.topics().any(|own| own == topic)
    }
}

pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Located<Application>> {
    let name = fields.required_text("name", "Its copies are the nodes NAME-1, NAME-2, …");
    let restart_policies = [
        ("on-failure", RestartPolicy::OnFailure { max_retries: 0 }),
        ("always", RestartPolicy::Always),
        ("never", RestartPolicy::No),
    ];
    let clocks = [("simulated", false), ("real", true)];
    let promises = [("at-least-once", false), ("exactly-once", true)];
    let other_topics = texts(fields, "other-topics", "Creates no other topics of the cluster");
    let application = Application {
        command: texts(fields, "command", "The program and its arguments"),
        reset: text(fields, "reset", "A shell command that is run before each run"),
        bootstrap_variable: text(fields, "bootstrap-variable", "Also gets the brokers' addresses"),
        copies: fields.number("copies", "How many processes: 1 by default", 1..=16).unwrap_or(1),
        has_real_clock: fields.word("clock", "Simulated by default", &clocks).unwrap_or(false),
        restart: fields
            .word("restart", "When it is started again after it has exited", &restart_policies)
            .unwrap_or(restart_policies[0].1),
        session_timeout: fields
            .duration("session-timeout", "Replaces its session.timeout.ms on the wire")
            .map(|it| it.value),
        first_effect_takes: fields
            .duration("first-effect-takes", "Holds up its first `done`")
            .map(|it| it.value),
        input: topic(fields, "input", "The topic that is fed with numbered records"),
        samples: read_samples(fields),
        records: fields.number("records", "Ends the run after these and all steps", 1..=1_000_000),
        records_per_second: fields.number("rate", "Records a second: 20", 1..=10_000).unwrap_or(20),
        has_transactional_input: fields.flag("transactional-input", "Some of the input is aborted"),
        output: topic(fields, "output", "The topic of its results"),
        dead_letters: topic(fields, "dead-letters", "A result may be in this topic instead"),
        other_topics: fields.has("other-topics").then_some(other_topics),
        id_location: read_id_location(fields).unwrap_or(IdLocation::Key),
        is_exactly_once: fields
            .word("promise", "At least once by default", &promises)
            .unwrap_or(false),
        is_in_order: fields.flag("in-order", "Results keep the order of their input partition"),
        allows_at_risk: fields.flag("allow-at-risk", "It may commit before it has the results"),
        sends: fields.number("sends", "Without input: it must not finish with fewer", 0..=u64::MAX),
        recovers_within: fields
            .duration("recovers-within", "How long it may make no progress: 120s")
            .map_or(Duration::from_secs(120), |it| it.value),
        name: name.as_ref()?.value.clone(),
    };
    check(&application, fields);
    Some(Located { value: application, span: name?.span })
}

fn check(application: &Application, fields: &TableReader<'_>) {
    if application.command.is_empty() {
        fields.report_missing("command").help("as in `command = [\"python\", \"shop.py\"]`");
    }
    if application.input.is_none() && application.output.is_none() {
        fields.report_missing("input").help("it is judged by its `input`, its `output`, or both");
    }
    let topics: Vec<_> = application.topics().collect();
    if (1..topics.len()).any(|index| topics[..index].contains(&topics[index])) {
        fields.cx.error(
            "E0105",
            &fields.span,
            "input, output and dead letters need different topics",
        );
    }
    for key in ["samples", "transactional-input"] {
        if fields.has(key) && application.input.is_none() {
            fields.cx.error("E0101", &fields.key_span(key), format!("`{key}` needs an `input`"));
        }
    }
    fields.not_both("input", "sends");
    fields.not_both("output", "first-effect-takes");
}

fn text(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Option<String> {
    fields.text(key, about).map(|text| text.value)
}

fn texts(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Vec<String> {
    fields.texts(key, about).into_iter().map(|text| text.value).collect()
}

fn topic(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Option<String> {
    let name = fields.text(key, about)?;
    fields.cx.mention(ReferenceKind::Topic, &name, &name.span);
    Some(name.value)
}

fn read_samples(fields: &mut TableReader<'_>) -> Vec<String> {
    let samples = texts(fields, "samples", "The values of the input in turn; `{id}` is its number");
    if samples.is_empty() { vec![r#"{"id":{id}}"#.to_owned()] } else { samples }
}

fn read_id_location(fields: &mut TableReader<'_>) -> Option<IdLocation> {
    let about = "Where an output names its input: key, value, header:NAME or json:FIELD";
    let text = fields.text("match", about)?;
    Some(match text.split_once(':') {
        None if *text == "key" => IdLocation::Key,
        None if *text == "value" => IdLocation::Value,
        Some(("header", name)) => IdLocation::Header(name.to_owned()),
        Some(("json", path)) => IdLocation::JsonField(format!("/{}", path.replace('.', "/"))),
        _ => {
            let message = format!("`match` cannot be `{}`", text.value);
            let help = "write `key`, `value`, `header:order-id` or `json:order.id`";
            fields.cx.error("E0106", &text.span, message).help(help);
            return None;
        }
    })
}
