//! The builder for `[application]`.

use cluster::RestartPolicy;

use super::support::setters;
use crate::application::contract::{CheckClosure, Contract};
use crate::application::io::{CallFault, Sample};
use crate::application::{self, IdLocation};
use crate::syntax::time::TimeSpan;

/// `[application]`; see [`application()`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Application(pub(super) application::Application);

/// Your own program, whose instances run as the nodes `NAME-1`, `NAME-2` and so on. Requires the
/// feature `application`.
pub fn application(name: &str) -> Application {
    Application(application::Application::new(name))
}

/// The clock of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// The simulated clock, which makes runs reproducible. This is the default.
    Simulated,
    /// The real clock. Works with any program, but the program is not sandboxed: it can reach real
    /// clusters and databases.
    Real,
}

/// The restart policy of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// Restarts the application if its exit code is not 0. This is the default.
    OnFailure,
    /// Restarts the application regardless of its exit code.
    Always,
    /// Never restarts the application automatically. A step can still start it.
    Never,
}

/// The processing guarantee that an application must meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    /// Each input record has at least one result. This is the default.
    AtLeastOnce,
    /// Each input record has exactly one result. A duplicate fails the run.
    ExactlyOnce,
}

fn strings(texts: impl IntoIterator<Item = impl Into<String>>) -> Vec<String> {
    texts.into_iter().map(Into::into).collect()
}

impl Application {
    /// Adds a fault in a call to a dependency, or in a change to a file.
    pub fn call_fault(mut self, fault: CallFault) -> Self {
        self.0.process.call_faults.push(fault);
        self
    }

    setters! {
        /// The program and its arguments. The broker addresses are passed in
        /// `KAFKA_BOOTSTRAP_SERVERS`.
        command(words: impl IntoIterator<Item = impl Into<String>>)
            => 0.process.command = strings(words);
        /// A shell command to execute before each run, for example to empty a database.
        reset(command: &str) => 0.process.reset = Some(command.to_owned());
        /// A database of which each run gets a clone: `postgres://USER[:PASSWORD]@HOST:PORT/NAME`.
        /// Its server must be one of the dependencies.
        postgres_template(url: &str) => 0.process.postgres_template = Some(url.to_owned());
        /// An additional environment variable that is set to the broker addresses.
        bootstrap_variable(name: &str) => 0.process.bootstrap_variable = Some(name.to_owned());
        /// The number of instances that run concurrently.
        instances(count: u32) => 0.process.instances = count;
        /// The clock that the application runs on: simulated by default.
        clock(clock: Clock) => 0.process.has_real_clock = clock == Clock::Real;
        /// The restart policy, applied when an instance exits.
        restart(when: Restart) => 0.process.restart = match when {
            Restart::OnFailure => RestartPolicy::OnFailure { max_retries: 0 },
            Restart::Always => RestartPolicy::Always,
            Restart::Never => RestartPolicy::No,
        };
        /// Overrides the application's `session.timeout.ms` by rewriting its requests.
        session_timeout(span: impl Into<TimeSpan>)
            => 0.process.session_timeout = Some(span.into().0);
        /// For an application without an output topic: how long its first `done` report is delayed,
        /// to simulate a slow side effect.
        first_effect_takes(span: impl Into<TimeSpan>)
            => 0.process.first_effect_takes = Some(span.into().0);
        /// The input topic, to which the simulator produces numbered records.
        input(topic: &str) => 0.input.topic = Some(topic.to_owned());
        /// Sends the samples as HTTP requests instead, such as `POST :8080/orders`.
        http_input(request: &str) => 0.input.http = Some(request.to_owned());
        /// Templates for the input, used in rotation. `{id}` is replaced by the record's id.
        samples(samples: impl IntoIterator<Item = impl Into<Sample>>)
            => 0.input.samples = samples.into_iter().map(Into::into).collect();
        /// Records that are in their topics before the application starts. Each needs a `topic`.
        preload(records: impl IntoIterator<Item = Sample>)
            => 0.input.preload = records.into_iter().collect();
        /// The number of distinct input keys. By default, no key repeats.
        keys(count: u64) => 0.input.keys = Some(count);
        /// An `.avsc`, `.proto` or `.json` schema file with which the JSON samples are encoded.
        schema(file: &str) => 0.input.schema = Some(file.to_owned());
        /// A schema file for the input keys.
        key_schema(file: &str) => 0.input.key_schema = Some(file.to_owned());
        /// The id of the value schema in your own schema registry.
        schema_id(id: u32) => 0.input.schema_id = Some(id);
        /// Whether the input is encoded without Schema Registry framing.
        unframed(is_set: bool) => 0.input.is_unframed = is_set;
        /// Whether some input records are tombstones.
        tombstones(is_set: bool) => 0.input.has_tombstones = is_set;
        /// Whether one input record is malformed.
        malformed(is_set: bool) => 0.input.has_malformed_record = is_set;
        /// Environment variables for all commands, each as `NAME=VALUE`.
        env(entries: impl IntoIterator<Item = impl Into<String>>)
            => 0.process.env = strings(entries);
        /// The services that the application may reach, such as `postgres://db:5432`.
        dependencies(entries: impl IntoIterator<Item = impl Into<String>>)
            => 0.process.dependencies = strings(entries);
        /// Shell commands that print one result per line, such as the rows of a table.
        results(commands: impl IntoIterator<Item = impl Into<String>>)
            => 0.results.commands = strings(commands);
        /// The number of input records. The run ends when all records and all steps are complete.
        records(count: u64) => 0.input.records = Some(count);
        /// The number of input records per second.
        rate(per_second: u64) => 0.input.records_per_second = per_second;
        /// Whether the input is written in transactions, some of which are aborted.
        transactional_input(is_set: bool) => 0.input.is_transactional = is_set;
        /// The topic to which the application writes its results.
        output(topic: &str) => 0.results.output = Some(topic.to_owned());
        /// A dead-letter topic. A record in this topic also counts as a result.
        dead_letters(topic: &str) => 0.results.dead_letters = Some(topic.to_owned());
        /// The cluster topics to create in addition to the application's own. All others are
        /// omitted.
        other_topics(names: impl IntoIterator<Item = impl Into<String>>)
            => 0.results.other_topics = Some(strings(names));
        /// Without an input, the part of a record that holds its id (`match`).
        matching(location: IdLocation) => 0.results.id_location = Some(location);
        /// The processing guarantee to verify: at least once by default.
        guarantee(guarantee: Guarantee)
            => 0.results.is_exactly_once = guarantee == Guarantee::ExactlyOnce;
        /// Whether results must preserve the order of each input partition.
        in_order(is_set: bool) => 0.results.is_in_order = is_set;
        /// For an application without an input topic: the minimum number of records that it must
        /// send before it exits.
        sends(count: u64) => 0.results.sends = Some(count);
        /// How long the application may go without progress after the faults have ended.
        recovers_within(span: impl Into<TimeSpan>) => 0.results.recovers_within = span.into().0;
    }
}

impl Application {
    /// What the results must be, where that differs from the strict default.
    pub fn contract(mut self, mut contract: Contract) -> Self {
        if self.0.results.check_closure.is_some() {
            contract.check.get_or_insert(CheckClosure::COMMAND.to_owned());
        }
        self.0.results.contract = Some(contract);
        self
    }

    /// Judges the results with `check`, instead of comparing them with a run without faults. It
    /// gets the `inputs` and the `results` that a contract's `check` command reads as JSON.
    ///
    /// Return an error instead of panicking: `check` is also called during a run, and with damaged
    /// results that it must reject.
    pub fn check(
        mut self,
        check: impl Fn(&[serde_json::Value], &[serde_json::Value]) -> Result<(), String>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        self.0.results.add_check(&CheckClosure(std::sync::Arc::new(check)));
        self
    }
}
