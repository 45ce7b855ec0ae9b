//! The `[application]` table: a user's program that runs as nodes of the simulation, and the
//! guarantees that it claims.

pub mod contract;
pub mod io;
pub mod postgres_template;
pub mod secrets;

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use cluster::RestartPolicy;
use machine::Duration;
use report::diagnostic_code::ScenarioCode::{InvalidValue, OutOfRange, UnknownKey};
use serde::{Deserialize, Serialize};

use crate::application::contract::Contract;
use crate::application::io::{
    CALL_ACTIONS, CallFault, Dependency, HttpInput, InvalidSyntax, Sample,
};
use crate::application::postgres_template::PostgresTemplate;
use crate::syntax::file_context::{FileContext, Located, NOWHERE};
use crate::syntax::keys::Keys;
use crate::syntax::limits;
use crate::syntax::table_reader::{self, TableReader, keyword_of};
use crate::syntax::table_writer::{Table, Value};

/// The `[application]` table. The `keys` function in this module describes each field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub name: String,
    pub process: ProcessOptions,
    /// The remote hosts that dependencies, `reset` and `results` may reach. This is the user's
    /// consent, so it is neither read from a file nor saved in one.
    pub allowed_hosts: Vec<String>,
    pub input: InputOptions,
    pub results: ResultOptions,
}

/// How the application's processes are run, and what they can connect to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessOptions {
    pub command: Vec<String>,
    /// Each entry is `NAME=VALUE`.
    pub env: Vec<String>,
    pub reset: Option<String>,
    /// A [`PostgresTemplate`] once its `{env:NAME}` references are expanded.
    pub postgres_template: Option<String>,
    pub bootstrap_variable: Option<String>,
    pub instances: u32,
    pub has_real_clock: bool,
    pub restart: RestartPolicy,
    pub session_timeout: Option<Duration>,
    pub first_effect_takes: Option<Duration>,
    pub has_tls: bool,
    /// Each entry is `NAME:PASSWORD`.
    pub users: Vec<String>,
    /// Each entry is `KEY=VALUE`.
    pub security: Vec<String>,
    /// Each entry is a [`Dependency`] once its `{env:NAME}` references are expanded.
    pub dependencies: Vec<String>,
    pub call_faults: Vec<CallFault>,
}

/// The records or HTTP requests that the simulator sends to the application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputOptions {
    /// The main input topic. A sample may name another one.
    pub topic: Option<String>,
    /// An [`HttpInput`].
    pub http: Option<String>,
    pub samples: Vec<Sample>,
    pub preload: Vec<Sample>,
    pub keys: Option<u64>,
    pub schema: Option<String>,
    pub key_schema: Option<String>,
    pub schema_id: Option<u32>,
    pub is_unframed: bool,
    pub has_tombstones: bool,
    pub has_malformed_record: bool,
    pub records: Option<u64>,
    pub records_per_second: u64,
    pub is_transactional: bool,
}

impl InputOptions {
    /// The topic of a sample or a preloaded record; empty for an HTTP request.
    pub fn topic_of<'a>(&'a self, sample: &'a Sample) -> &'a str {
        sample.topic.as_deref().or(self.topic.as_deref()).unwrap_or_default()
    }

    /// The topics that receive numbered records.
    pub fn topics(&self) -> BTreeSet<&str> {
        let named = self.samples.iter().flat_map(|sample| &sample.topic);
        self.topic.iter().chain(named).map(String::as_str).collect()
    }

    pub fn preloaded_topics(&self) -> BTreeSet<&str> {
        self.preload.iter().filter_map(|record| record.topic.as_deref()).collect()
    }

    /// The samples and the preloaded records.
    pub fn templates(&self) -> impl Iterator<Item = &Sample> {
        self.samples.iter().chain(&self.preload)
    }

    pub fn schema_files(&self) -> impl Iterator<Item = &String> {
        let own = self.templates().flat_map(|sample| [&sample.schema, &sample.key_schema]);
        own.chain([&self.schema, &self.key_schema]).flatten()
    }

    /// Gives a topic the samples of the main topic, unless it has its own.
    pub fn add_topic(&mut self, topic: &str) {
        if self.topics().contains(topic) {
            return;
        }
        for sample in self.samples.clone() {
            if self.is_for_main_topic(&sample) {
                self.samples.push(Sample { topic: Some(topic.to_owned()), ..sample });
            }
        }
    }

    fn is_for_main_topic(&self, sample: &Sample) -> bool {
        sample.topic.is_none() || sample.topic == self.topic
    }
}

/// Where the application's results are found, and the guarantees that they must meet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultOptions {
    pub output: Option<String>,
    pub dead_letters: Option<String>,
    pub other_topics: Option<Vec<String>>,
    pub commands: Vec<String>,
    /// `None` until the user states a contract, even an empty one.
    pub contract: Option<Contract>,
    /// Judges the results as the contract's `check` command does.
    #[serde(skip)]
    pub check_closure: Option<contract::CheckClosure>,
    pub id_location: Option<IdLocation>,
    pub is_exactly_once: bool,
    pub is_in_order: bool,
    pub sends: Option<u64>,
    pub recovers_within: Duration,
}

/// `match`: the part of an output record that holds its id, if the application has no input.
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

impl FromStr for IdLocation {
    type Err = InvalidSyntax;

    fn from_str(text: &str) -> Result<Self, InvalidSyntax> {
        match text.split_once(':') {
            None if text == "key" => Ok(Self::Key),
            None if text == "value" => Ok(Self::Value),
            Some(("header", name)) => Ok(Self::Header(name.to_owned())),
            Some(("json", path)) => Ok(Self::JsonField(format!("/{}", path.replace('.', "/")))),
            _ => Err(InvalidSyntax("write `key`, `value`, `header:order-id` or `json:order.id`")),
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

const DEFAULT_RECORDS_PER_SECOND: u64 = 20;
const DEFAULT_RECOVERY_TIME: Duration = Duration::from_secs(120);
const DEFAULT_SAMPLE: &str = r#"{"id":{id}}"#;

impl Application {
    /// An application with all defaults. It still needs a command and a topic.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            process: ProcessOptions {
                command: Vec::new(),
                env: Vec::new(),
                reset: None,
                postgres_template: None,
                bootstrap_variable: None,
                instances: 1,
                has_real_clock: false,
                restart: RESTART_POLICIES[0].1,
                session_timeout: None,
                first_effect_takes: None,
                has_tls: false,
                users: Vec::new(),
                security: Vec::new(),
                dependencies: Vec::new(),
                call_faults: Vec::new(),
            },
            allowed_hosts: Vec::new(),
            input: InputOptions {
                topic: None,
                http: None,
                samples: vec![DEFAULT_SAMPLE.into()],
                preload: Vec::new(),
                keys: None,
                schema: None,
                key_schema: None,
                schema_id: None,
                is_unframed: false,
                has_tombstones: false,
                has_malformed_record: false,
                records: None,
                records_per_second: DEFAULT_RECORDS_PER_SECOND,
                is_transactional: false,
            },
            results: ResultOptions {
                check_closure: None,
                output: None,
                dead_letters: None,
                other_topics: None,
                commands: Vec::new(),
                contract: None,
                id_location: None,
                is_exactly_once: false,
                is_in_order: false,
                sends: None,
                recovers_within: DEFAULT_RECOVERY_TIME,
            },
        }
    }

    /// The stated contract, or the strict default.
    pub fn contract(&self) -> &Contract {
        static STRICT: Contract =
            Contract { check: None, filtered_samples: Vec::new(), outputs: Vec::new() };
        self.results.contract.as_ref().unwrap_or(&STRICT)
    }

    /// Whether the simulator drives the application, with records or with HTTP requests.
    pub fn has_input(&self) -> bool {
        self.input.topic.is_some() || self.input.http.is_some()
    }

    /// Whether the application uses state outside the sandbox, so that its runs must take turns.
    pub fn has_outside_state(&self) -> bool {
        if self.process.postgres_template.is_some() {
            // One dependency is the template's server, and scripts reach only dependencies.
            return self.real_dependencies() > 1;
        }
        self.process.reset.is_some() || self.has_real_dependency()
    }

    pub fn has_real_dependency(&self) -> bool {
        self.real_dependencies() > 0
    }

    fn real_dependencies(&self) -> usize {
        let entries = self.process.dependencies.iter();
        entries.filter(|entry| !entry.ends_with("=stub") && !entry.contains("=stub:")).count()
    }

    /// The node names of the application's instances.
    pub fn nodes(&self) -> Vec<String> {
        (1..=self.process.instances).map(|copy| format!("{}-{copy}", self.name)).collect()
    }

    /// The declared topics: input, preloaded, output and dead-letter topics.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        let fed = &self.input.topics() | &self.input.preloaded_topics();
        fed.into_iter().chain(self.result_topics())
    }

    fn result_topics(&self) -> impl Iterator<Item = &str> {
        self.results.output.iter().chain(&self.results.dead_letters).map(String::as_str)
    }

    pub fn is_input(&self, topic: &str) -> bool {
        self.input.topics().contains(topic)
    }

    /// Whether the topic is declared as `output` or `dead-letters`.
    pub fn has_results_in(&self, topic: &str) -> bool {
        self.result_topics().any(|own| own == topic)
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

/// All keys except `name`.
fn keys(application: &mut Application, keys: &mut Keys<'_, '_>) {
    process_keys(&mut application.process, keys);
    input_keys(&mut application.input, keys);
    result_keys(&mut application.results, keys);
}

fn process_keys(process: &mut ProcessOptions, keys: &mut Keys<'_, '_>) {
    keys.key("command", "The program and its arguments").texts(&mut process.command);
    keys.key("env", "Environment variables for all commands, each as NAME=VALUE")
        .texts(&mut process.env);
    keys.key("reset", "A shell command to execute before each run").text(&mut process.reset);
    keys.key("postgres-template", "The URL of a PostgreSQL database that is cloned for each run")
        .text(&mut process.postgres_template);
    keys.key(
        "bootstrap-variable",
        "An additional environment variable that is set to the broker addresses",
    )
    .text(&mut process.bootstrap_variable);
    keys.key("instances", "The number of instances (default: 1)").number_or(
        &mut process.instances,
        1,
        limits::INSTANCES,
    );
    keys.key("clock", "The clock that the application runs on (default: `simulated`)").word_or(
        &mut process.has_real_clock,
        false,
        &[("simulated", false), ("real", true)],
    );
    keys.key("restart", "The restart policy (default: `on-failure`)").word_or(
        &mut process.restart,
        RESTART_POLICIES[0].1,
        &RESTART_POLICIES,
    );
    keys.key(
        "session-timeout",
        "Override the application's session.timeout.ms by rewriting its requests",
    )
    .duration(&mut process.session_timeout);
    keys.key(
        "first-effect-takes",
        "Delay the application's first `done` report, to simulate a slow side effect",
    )
    .duration(&mut process.first_effect_takes);
    keys.key("tls", "Accept TLS connections to the brokers").flag(&mut process.has_tls);
    keys.key("users", "The SASL users, each as NAME:PASSWORD").texts(&mut process.users);
    keys.key("security", "Broker `ssl.` and `sasl.` settings, each as KEY=VALUE")
        .texts(&mut process.security);
    keys.key(
        "dependencies",
        "The services that the application may reach, such as postgres://db:5432",
    )
    .texts(&mut process.dependencies);
    keys.key("call-fault", "A fault in a call to a dependency or a change to a file, or a list")
        .collection(
            &mut process.call_faults,
            |fields, key, about| fields.table_or_tables(key, about, read_call_fault),
            |faults| Value::list(faults.iter().map(write_call_fault)),
        );
}

fn input_keys(input: &mut InputOptions, keys: &mut Keys<'_, '_>) {
    keys.key("http-input", "Send the samples as HTTP requests, such as `POST :8080/orders`")
        .text(&mut input.http);
    keys.key("input", "The input topic, to which the simulator produces numbered records").custom(
        &mut input.topic,
        read_topic,
        |topic| topic.into(),
    );
    keys.key(
        "samples",
        "Templates for the input, used in rotation. `{id}` is replaced by the record's id",
    )
    .with_default(&mut input.samples, vec![DEFAULT_SAMPLE.into()], |key, samples| {
        key.custom(samples, read_samples, |samples| Value::list(samples.iter().map(write_sample)));
    });
    keys.key("preload", "Records that are in their topics before the application starts")
        .collection(
            &mut input.preload,
            |fields, key, about| {
                fields.tables(key, about, read_sample).into_iter().flatten().collect()
            },
            |records| Value::list(records.iter().map(write_sample)),
        );
    keys.key("keys", "The number of distinct input keys (default: no key repeats)")
        .number(&mut input.keys, limits::INPUT_RECORDS);
    keys.key("schema", "An .avsc, .proto or .json schema for the input values")
        .text(&mut input.schema);
    keys.key("key-schema", "A schema file for the input keys").text(&mut input.key_schema);
    keys.key("schema-id", "The id of `schema` in your own schema registry")
        .number(&mut input.schema_id, 0..=u32::MAX.into());
    keys.key("unframed", "Encode the input without Schema Registry framing")
        .flag(&mut input.is_unframed);
    keys.key("tombstones", "Make some input records tombstones").flag(&mut input.has_tombstones);
    keys.key("malformed", "Make one input record malformed").flag(&mut input.has_malformed_record);
    keys.key(
        "records",
        "The number of input records. The run ends when all records and steps are complete",
    )
    .number(&mut input.records, limits::INPUT_RECORDS);
    keys.key("rate", "Input records per second (default: 20)").number_or(
        &mut input.records_per_second,
        DEFAULT_RECORDS_PER_SECOND,
        limits::INPUT_RATE,
    );
    keys.key("transactional-input", "Write the input in transactions, some of which are aborted")
        .flag(&mut input.is_transactional);
}

fn result_keys(results: &mut ResultOptions, keys: &mut Keys<'_, '_>) {
    keys.key("output", "The topic to which the application writes its results").custom(
        &mut results.output,
        read_topic,
        |topic| topic.into(),
    );
    keys.key("dead-letters", "A dead-letter topic. A record in this topic also counts as a result")
        .custom(&mut results.dead_letters, read_topic, |topic| topic.into());
    keys.key(
        "other-topics",
        "The cluster's topics to create in addition to the application's topics. Its other \
         topics are not created",
    )
    .custom(&mut results.other_topics, read_other_topics, |topics| Value::texts(topics));
    keys.key("results", "Shell commands that print one result per line")
        .texts(&mut results.commands);
    keys.key("contract", "What the results must be, where that differs from the strict default")
        .table(&mut results.contract, contract::read, contract::write);
    keys.key(
        "match",
        "Without an input, where a record has its id: key, value, header:NAME or json:FIELD",
    )
    .custom(&mut results.id_location, read_id_location, |location| Value::text(location));
    keys.key("guarantee", "The processing guarantee to verify (default: `at-least-once`)").word_or(
        &mut results.is_exactly_once,
        false,
        &[("at-least-once", false), ("exactly-once", true)],
    );
    keys.key("in-order", "Require results to preserve the order of their input partition")
        .flag(&mut results.is_in_order);
    keys.key(
        "sends",
        "For an application without `input`: the minimum number of records that it must send",
    )
    .number(&mut results.sends, 0..=u64::MAX);
    keys.key(
        "recovers-within",
        "How long the application may go without progress after the faults (default: 120s)",
    )
    .duration_or(&mut results.recovers_within, DEFAULT_RECOVERY_TIME);
}

pub(crate) fn write(application: &Application) -> Table {
    let mut table = Table::from_iter([("name", &application.name)]);
    Keys::write(keys, application, &mut table);
    table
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

    let mut application = Application::new("");
    Keys::read(keys, &mut application, fields);

    // These two are shorthands, which are saved as parts of each sample.
    let key = text(fields, "key", "The record key of the samples that have none");
    let headers = fields.plain_texts("headers", "Headers for all samples, each as NAME=VALUE");
    for sample in &mut application.input.samples {
        sample.key = sample.key.take().or(key.clone());
        sample.headers.extend_from_slice(&headers);
    }

    application.name = name.as_ref()?.value.clone();
    if let Some(overrides) = overrides {
        (overrides.apply)(&mut application);
    }
    check(&application, fields);
    Some(Located { value: application, span: name?.span })
}

pub(crate) fn check(application: &Application, fields: &TableReader<'_>) {
    Keys::check(keys, application, fields);
    if application.input.samples.is_empty() {
        fields.report_missing("samples").help("add at least one sample value");
    }
    if application.process.command.is_empty() {
        fields
            .report_missing("command")
            .help("add the program to run, such as `command = [\"python\", \"shop.py\"]`");
    }
    if !application.has_input() && application.results.output.is_none() {
        fields.report_missing("input").help(
            "add an `input` topic, an `output` topic or both, so that results can be verified",
        );
    }
    check_sample_topics(&application.input, fields);
    check_preload(application, fields);
    let topics =
        Vec::from_iter(application.input.topics().into_iter().chain(application.result_topics()));
    if (1..topics.len()).any(|index| topics[..index].contains(&topics[index])) {
        fields.cx.error(
            OutOfRange,
            &fields.span,
            "`input`, `output` and `dead-letters` must be different topics",
        );
    }
    let has_samples =
        fields.has("samples") || application.input.samples != Application::new("").input.samples;
    let input = ("input", application.input.topic.is_some());
    let any_input = ("input", application.has_input());
    let schema = ("schema", application.input.schema.is_some());
    let dependencies = ("dependencies", !application.process.dependencies.is_empty());
    let any_schema = ("schema", application.input.schema_files().next().is_some());
    for (key, is_set, (required, is_present)) in [
        ("postgres-template", application.process.postgres_template.is_some(), dependencies),
        ("samples", has_samples, any_input),
        ("preload", !application.input.preload.is_empty(), any_input),
        ("keys", application.input.keys.is_some(), any_input),
        ("schema", application.input.schema.is_some(), any_input),
        ("malformed", application.input.has_malformed_record, any_input),
        ("results", !application.results.commands.is_empty(), any_input),
        ("contract", application.results.contract.is_some(), any_input),
        ("transactional-input", application.input.is_transactional, input),
        ("tombstones", application.input.has_tombstones, input),
        ("key-schema", application.input.key_schema.is_some(), input),
        ("schema-id", application.input.schema_id.is_some(), schema),
        ("unframed", application.input.is_unframed, any_schema),
    ] {
        if is_set && !is_present {
            fields
                .cx
                .error(UnknownKey, &fields.key_span(key), format!("`{key}` requires `{required}`"))
                .help(format!("add `{required}`, or remove `{key}`"));
        }
    }

    for fault in &application.process.call_faults {
        fields.check_range("nth", Some(fault.nth), limits::POSITIVE);
    }
    check_syntax(application, fields);
    let http_input = ("http-input", application.input.http.is_some());
    let real_clock = ("clock", application.process.has_real_clock);
    fields.not_both_set(input, http_input);
    fields.not_both_set(http_input, ("in-order", application.results.is_in_order));
    fields.not_both_set(real_clock, http_input);
    fields.not_both_set(real_clock, dependencies);
    fields.not_both_set(any_input, ("sends", application.results.sends.is_some()));
    fields.not_both_set(any_input, ("match", application.results.id_location.is_some()));
    contract::check(application.contract(), application.input.samples.len(), fields);
    fields.not_both_set(
        ("output", application.results.output.is_some()),
        ("first-effect-takes", application.process.first_effect_takes.is_some()),
    );
}

fn check_sample_topics(input: &InputOptions, fields: &TableReader<'_>) {
    if input.samples.iter().all(|sample| sample.topic.is_none()) {
        return;
    }
    if input.topic.is_none() || !input.samples.iter().any(|sample| input.is_for_main_topic(sample))
    {
        report_syntax("samples", InvalidSyntax("set `input` to the topic of a sample"), fields);
    }
}

fn check_preload(application: &Application, fields: &TableReader<'_>) {
    for record in &application.input.preload {
        let help = if record.topic.is_none() {
            "give each record a `topic`"
        } else if application.has_results_in(application.input.topic_of(record)) {
            "`output` and `dead-letters` cannot be preloaded"
        } else if ["{id}", "{uuid}", "{n}", "{round}"].iter().any(|name| record.uses(name)) {
            "a preloaded record is not numbered, so it has no {id}, {uuid}, {n} or {round}. Use \
             {key}, and set `keys`"
        } else if record.uses("{key}") && application.input.keys.is_none() {
            "set `keys` to preload one record for each {key}, or write a `key` and omit {key}"
        } else {
            continue;
        };
        return report_syntax("preload", InvalidSyntax(help), fields);
    }
}

fn check_syntax(application: &Application, fields: &TableReader<'_>) {
    if let Some(text) = &application.input.http
        && let Err(error) = text.parse::<HttpInput>()
    {
        report_syntax("http-input", error, fields);
    }
    if let Some(text) = &application.process.postgres_template
        && !text.contains("{env:")
        && let Err(error) = text.parse::<PostgresTemplate>()
    {
        report_syntax("postgres-template", error, fields);
    }
    let mut literal =
        application.process.dependencies.iter().filter(|text| !text.contains("{env:"));
    if let Some(error) = literal.find_map(|text| text.parse::<Dependency>().err()) {
        report_syntax("dependencies", error, fields);
    }
    let headers =
        application.input.samples.iter().flat_map(|sample| sample.headers.clone()).collect();
    let preloaded_headers =
        application.input.preload.iter().flat_map(|record| record.headers.clone()).collect();
    for (key, entries, separator, help) in [
        ("env", &application.process.env, '=', "write each entry as NAME=VALUE"),
        ("security", &application.process.security, '=', "write each entry as KEY=VALUE"),
        ("users", &application.process.users, ':', "write each entry as NAME:PASSWORD"),
        ("preload", &preloaded_headers, '=', "write each header as NAME=VALUE"),
        ("samples", &headers, '=', "write each header as NAME=VALUE"),
    ] {
        if entries.iter().any(|entry| !entry.contains(separator) || entry.starts_with(separator)) {
            report_syntax(key, InvalidSyntax(help), fields);
        }
    }
}

/// The message omits the value, which may contain a password.
fn report_syntax(key: &str, InvalidSyntax(help): InvalidSyntax, fields: &TableReader<'_>) {
    let message = format!("invalid value for `{key}`");
    fields.cx.error(InvalidValue, &fields.value_span(key), message).help(help);
}

fn read_call_fault(fields: &mut TableReader<'_>) -> Option<CallFault> {
    let call = fields.required_text("call", "The name of the call, such as `postgres: COMMIT`");
    let nth =
        fields.number("nth", "Which of these calls is affected (default: 1)", limits::POSITIVE);
    fields.require("do", "add the fault, such as `do = \"kill-after\"`");
    let action = fields.word("do", "The fault", &CALL_ACTIONS);
    Some(CallFault { call: call?.value, nth: nth.unwrap_or(1), action: action? })
}

fn write_call_fault(fault: &CallFault) -> Table {
    let mut table = Table::from_iter([("call", &fault.call)]);
    table.set("nth", fault.nth);
    table.set("do", keyword_of(&CALL_ACTIONS, &fault.action));
    table
}

fn text(fields: &mut TableReader<'_>, key: &'static str, description: &str) -> Option<String> {
    fields.text(key, description).map(|text| text.value)
}

fn read_topic(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
) -> Option<String> {
    let name = fields.text(key, description)?;
    fields.cx.mention(&name, &name.span);
    Some(name.value)
}

fn read_sample(fields: &mut TableReader<'_>) -> Option<Sample> {
    let key = text(fields, "key", "The record key (default: `{key}`)");
    let headers = fields.plain_texts("headers", "The headers, each as NAME=VALUE");
    let topic = read_topic(fields, "topic", "The topic (default for a sample: `input`)");
    let schema = text(fields, "schema", "A schema file for this value");
    let key_schema = text(fields, "key-schema", "A schema file for this key");
    let value = fields.required_text("value", "The record value")?.value;
    Some(Sample { value, key, headers, topic, schema, key_schema })
}

fn write_sample(sample: &Sample) -> Value {
    let mut table = Table::default();
    table.optional("topic", sample.topic.as_ref());
    table.optional("schema", sample.schema.as_ref());
    table.optional("key-schema", sample.key_schema.as_ref());
    table.optional("key", sample.key.as_ref());
    table.unless_empty("headers", Value::texts(&sample.headers));
    if table.is_empty() {
        return Value::text(&sample.value);
    }
    table.set("value", &sample.value);
    table.into()
}

fn read_samples(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Option<Vec<Sample>> {
    let cx = fields.cx;
    let samples = fields.list(
        key,
        about,
        || table_reader::string_or_table(read_sample),
        |value| match value.get_ref().as_str() {
            Some(text) => Some(text.into()),
            None => TableReader::read(value, "this sample", cx, read_sample),
        },
    );
    let samples: Vec<_> = samples.into_iter().flatten().collect();
    if samples.is_empty() { None } else { Some(samples) }
}

/// An empty list differs from a missing key, which keeps all topics.
fn read_other_topics(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Option<Vec<String>> {
    let topics = fields.plain_texts(key, about);
    if fields.has(key) { Some(topics) } else { None }
}

fn read_id_location(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Option<IdLocation> {
    let text = fields.text(key, about)?;
    let location = text.parse::<IdLocation>();
    if let Err(error) = &location {
        let message = format!("invalid value `{}` for `{key}`", text.value);
        fields.cx.error(InvalidValue, &text.span, message).help(error.to_string());
    }
    location.ok()
}
