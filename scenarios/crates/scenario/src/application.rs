//! The `[application]` table: a user's program that runs as nodes of the simulation, and the
//! guarantees that it claims.

use std::fmt;
use std::str::FromStr;

use cluster::RestartPolicy;
use machine::Duration;
use serde::{Deserialize, Serialize};

use crate::file_context::{FileContext, Located, NOWHERE};
use crate::limits;
use crate::table_reader::TableReader;

/// The `[application]` table. The `read` function in this module describes each key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub name: String,
    pub command: Vec<String>,
    pub reset: Option<String>,
    pub bootstrap_variable: Option<String>,
    pub instances: u32,
    pub has_real_clock: bool,
    pub restart: RestartPolicy,
    pub session_timeout: Option<Duration>,
    pub first_effect_takes: Option<Duration>,

    pub input: Option<String>,
    /// Templates for the input values, in which `{id}` is replaced by the record number.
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

/// `match`: the part of an output record that holds the id of its input record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdLocation {
    /// In the key.
    Key,
    /// In the value.
    Value,
    /// In the header with this name.
    Header(String),
    /// In a field of the JSON value, given as a JSON Pointer (RFC 6901): `/order/id`.
    JsonField(String),
}

/// The error for a string that is not a valid [`IdLocation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidIdLocation;

impl fmt::Display for InvalidIdLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("write `key`, `value`, `header:order-id` or `json:order.id`")
    }
}

impl std::error::Error for InvalidIdLocation {}

impl FromStr for IdLocation {
    type Err = InvalidIdLocation;

    fn from_str(text: &str) -> Result<Self, InvalidIdLocation> {
        match text.split_once(':') {
            None if text == "key" => Ok(Self::Key),
            None if text == "value" => Ok(Self::Value),
            Some(("header", name)) => Ok(Self::Header(name.to_owned())),
            Some(("json", path)) => Ok(Self::JsonField(format!("/{}", path.replace('.', "/")))),
            _ => Err(InvalidIdLocation),
        }
    }
}

impl fmt::Display for IdLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key => f.write_str("key"),
            Self::Value => f.write_str("value"),
            Self::Header(name) => write!(f, "header:{name}"),
            Self::JsonField(pointer) => {
                write!(f, "json:{}", pointer.strip_prefix('/').unwrap_or(pointer).replace('/', "."))
            }
        }
    }
}

/// The values of `restart`. The first one is the default.
pub const RESTART_POLICIES: [(&str, RestartPolicy); 3] = [
    ("on-failure", RestartPolicy::OnFailure { max_retries: 0 }),
    ("always", RestartPolicy::Always),
    ("never", RestartPolicy::No),
];

impl Application {
    /// An application with all defaults. It still needs a command and a topic.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            command: Vec::new(),
            reset: None,
            bootstrap_variable: None,
            instances: 1,
            has_real_clock: false,
            restart: RESTART_POLICIES[0].1,
            session_timeout: None,
            first_effect_takes: None,
            input: None,
            samples: vec![r#"{"id":{id}}"#.to_owned()],
            records: None,
            records_per_second: 20,
            has_transactional_input: false,
            output: None,
            dead_letters: None,
            other_topics: None,
            id_location: IdLocation::Key,
            is_exactly_once: false,
            is_in_order: false,
            allows_at_risk: false,
            sends: None,
            recovers_within: Duration::from_secs(120),
        }
    }
    /// The node names of the application's instances.
    pub fn nodes(&self) -> Vec<String> {
        (1..=self.instances).map(|copy| format!("{}-{copy}", self.name)).collect()
    }

    /// The topics that are used to verify the application: input, output and dead-letter topic.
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

/// Overrides for a file's `[application]` table, such as those from command-line options. The table
/// itself may then be incomplete or missing.
#[derive(Clone, Copy)]
pub struct ApplicationOverrides<'a> {
    /// The application name to use if the file does not set one.
    pub default_name: &'a str,
    pub apply: &'a dyn Fn(&mut Application),
}

impl ApplicationOverrides<'_> {
    /// Builds the application from the overrides alone, for a file without an `[application]`
    /// table.
    pub(crate) fn alone(self, cx: &FileContext) -> Located<Application> {
        let mut application = Application::new(self.default_name);
        (self.apply)(&mut application);
        let subject = Some(("application", self.default_name));
        TableReader::check_value(cx, &NOWHERE, subject, |fields| check(&application, fields));
        application.into()
    }
}

pub(crate) fn read(
    fields: &mut TableReader<'_>,
    overrides: Option<ApplicationOverrides<'_>>,
) -> Option<Located<Application>> {
    let name = match overrides {
        Some(overrides) if !fields.has("name") => Some(overrides.default_name.to_owned().into()),
        _ => fields.required_text(
            "name",
            "The application name. Its instances are the nodes NAME-1, NAME-2, …",
        ),
    };
    let default = Application::new("");
    let clocks = [("simulated", false), ("real", true)];
    let promises = [("at-least-once", false), ("exactly-once", true)];
    let other_topics = texts(
        fields,
        "other-topics",
        "The cluster's topics to create in addition to the application's topics. Its other \
         topics are not created",
    );
    let mut application = Application {
        command: texts(fields, "command", "The program and its arguments"),
        reset: text(fields, "reset", "A shell command to execute before each run"),
        bootstrap_variable: text(
            fields,
            "bootstrap-variable",
            "An additional environment variable that is set to the broker addresses",
        ),
        instances: fields
            .number("instances", "The number of instances (default: 1)", limits::INSTANCES)
            .unwrap_or(default.instances),
        has_real_clock: fields
            .word("clock", "The clock that the application runs on (default: `simulated`)", &clocks)
            .unwrap_or(false),
        restart: fields
            .word("restart", "The restart policy (default: `on-failure`)", &RESTART_POLICIES)
            .unwrap_or(default.restart),
        session_timeout: fields
            .duration(
                "session-timeout",
                "Override the application's session.timeout.ms by rewriting its requests",
            )
            .map(|timeout| timeout.value),
        first_effect_takes: fields
            .duration(
                "first-effect-takes",
                "Delay the application's first `done` report, to simulate a slow side effect",
            )
            .map(|delay| delay.value),
        input: topic(
            fields,
            "input",
            "The input topic, to which the simulator produces numbered records",
        ),
        samples: read_samples(fields).unwrap_or(default.samples),
        records: fields.number(
            "records",
            "The number of input records. The run ends when all records and steps are complete",
            limits::INPUT_RECORDS,
        ),
        records_per_second: fields
            .number("rate", "Input records per second (default: 20)", limits::INPUT_RATE)
            .unwrap_or(default.records_per_second),
        has_transactional_input: fields.flag(
            "transactional-input",
            "Write the input in transactions, some of which are aborted",
        ),
        output: topic(fields, "output", "The topic to which the application writes its results"),
        dead_letters: topic(
            fields,
            "dead-letters",
            "A dead-letter topic. A record in this topic also counts as a result",
        ),
        other_topics: fields.has("other-topics").then_some(other_topics),
        id_location: read_id_location(fields).unwrap_or(default.id_location),
        is_exactly_once: fields
            .word(
                "guarantee",
                "The processing guarantee to verify (default: `at-least-once`)",
                &promises,
            )
            .unwrap_or(false),
        is_in_order: fields
            .flag("in-order", "Require results to preserve the order of their input partition"),
        allows_at_risk: fields.flag(
            "allow-at-risk",
            "Allow offsets to be committed before their results are acknowledged",
        ),
        sends: fields.number(
            "sends",
            "For an application without `input`: the minimum number of records that it must send",
            0..=u64::MAX,
        ),
        recovers_within: fields
            .duration(
                "recovers-within",
                "How long the application may go without progress after the faults (default: 120s)",
            )
            .map_or(default.recovers_within, |limit| limit.value),
        name: name.as_ref()?.value.clone(),
    };
    if let Some(overrides) = overrides {
        (overrides.apply)(&mut application);
    }
    check(&application, fields);
    Some(Located { value: application, span: name?.span })
}

pub(crate) fn check(application: &Application, fields: &TableReader<'_>) {
    fields.check_range("instances", Some(application.instances), limits::INSTANCES);
    fields.check_range("records", application.records, limits::INPUT_RECORDS);
    fields.check_range("rate", Some(application.records_per_second), limits::INPUT_RATE);
    if application.samples.is_empty() {
        fields.report_missing("samples").help("add at least one sample value");
    }
    if application.command.is_empty() {
        fields
            .report_missing("command")
            .help("add the program to run, such as `command = [\"python\", \"shop.py\"]`");
    }
    if application.input.is_none() && application.output.is_none() {
        fields.report_missing("input").help(
            "add an `input` topic, an `output` topic or both, so that results can be verified",
        );
    }
    let topics: Vec<_> = application.topics().collect();
    if (1..topics.len()).any(|index| topics[..index].contains(&topics[index])) {
        fields.cx.error(
            "E0105",
            &fields.span,
            "`input`, `output` and `dead-letters` must be different topics",
        );
    }
    let has_samples = fields.has("samples") || application.samples != Application::new("").samples;
    for (key, is_set) in
        [("samples", has_samples), ("transactional-input", application.has_transactional_input)]
    {
        if is_set && application.input.is_none() {
            fields
                .cx
                .error("E0101", &fields.key_span(key), format!("`{key}` requires `input`"))
                .help(format!("add an `input` topic, or remove `{key}`"));
        }
    }
    fields.not_both_set(
        ("input", application.input.is_some()),
        ("sends", application.sends.is_some()),
    );
    fields.not_both_set(
        ("output", application.output.is_some()),
        ("first-effect-takes", application.first_effect_takes.is_some()),
    );
}

fn text(fields: &mut TableReader<'_>, key: &'static str, description: &str) -> Option<String> {
    fields.text(key, description).map(|text| text.value)
}

fn texts(fields: &mut TableReader<'_>, key: &'static str, description: &str) -> Vec<String> {
    fields.texts(key, description).into_iter().map(|text| text.value).collect()
}

fn topic(fields: &mut TableReader<'_>, key: &'static str, description: &str) -> Option<String> {
    let name = fields.text(key, description)?;
    fields.cx.mention(&name, &name.span);
    Some(name.value)
}

fn read_samples(fields: &mut TableReader<'_>) -> Option<Vec<String>> {
    let samples = texts(
        fields,
        "samples",
        "Templates for the input values, used in rotation. `{id}` is replaced by the record number",
    );
    (!samples.is_empty()).then_some(samples)
}

fn read_id_location(fields: &mut TableReader<'_>) -> Option<IdLocation> {
    let description = "Where an output record holds the id of its input record: key, value, \
         header:NAME or json:FIELD";
    let text = fields.text("match", description)?;
    let report = |error: InvalidIdLocation| {
        let message = format!("invalid value `{}` for `match`", text.value);
        fields.cx.error("E0106", &text.span, message).help(error.to_string());
    };
    text.parse().map_err(report).ok()
}
