//! The builder for `[application]`.

use cluster::RestartPolicy;

use super::support::setters;
use crate::application::{self, IdLocation};
use crate::time::TimeSpan;

/// `[application]`; see [`application()`].
#[derive(Clone, Debug)]
pub struct Application(pub(super) application::Application);

/// A program of your own, whose instances are the nodes `NAME-1` and so on. Unless its clock is
/// [`Clock::Real`], it needs the feature `simulated-clock`.
pub fn application(name: &str) -> Application {
    Application(application::Application::new(name))
}

/// The clock of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// The default. Runs are reproducible.
    Simulated,
    /// Runs any program, but unconfined: it can reach real clusters and databases.
    Real,
}

/// When an application is started again after it has exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// The default: unless its exit code is 0.
    OnFailure,
    /// Whatever its exit code.
    Always,
    /// Only by a step.
    Never,
}

/// How often each input record has a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    /// The default.
    AtLeastOnce,
    /// A duplicate fails the run.
    ExactlyOnce,
}

fn strings(texts: impl IntoIterator<Item = impl Into<String>>) -> Vec<String> {
    texts.into_iter().map(Into::into).collect()
}

impl Application {
    setters! {
        /// The program and its arguments. It finds the brokers in `KAFKA_BOOTSTRAP_SERVERS`.
        command(words: impl IntoIterator<Item = impl Into<String>>) => 0.command = strings(words);
        /// A shell command that is run before each run, to empty a database.
        reset(command: &str) => 0.reset = Some(command.to_owned());
        /// One more variable that gets the addresses of the brokers.
        bootstrap_variable(name: &str) => 0.bootstrap_variable = Some(name.to_owned());
        /// How many processes run side by side.
        copies(count: u32) => 0.copies = count;
        /// Simulated by default.
        clock(clock: Clock) => 0.has_real_clock = clock == Clock::Real;
        /// When it is started again after it has exited.
        restart(when: Restart) => 0.restart = match when {
            Restart::OnFailure => RestartPolicy::OnFailure { max_retries: 0 },
            Restart::Always => RestartPolicy::Always,
            Restart::Never => RestartPolicy::No,
        };
        /// Replaces its `session.timeout.ms` on the wire.
        session_timeout(span: impl Into<TimeSpan>) => 0.session_timeout = Some(span.into().0);
        /// Without an output: for how long its first `done` is held up.
        first_effect_takes(span: impl Into<TimeSpan>) => 0.first_effect_takes = Some(span.into().0);
        /// The topic that is fed with numbered records.
        input(topic: &str) => 0.input = Some(topic.to_owned());
        /// The values of the input in turn, with `{id}` for the number of the record.
        samples(values: impl IntoIterator<Item = impl Into<String>>) => 0.samples = strings(values);
        /// How many records are fed. The run then ends after them and after all steps.
        records(count: u64) => 0.records = Some(count);
        /// How many records are fed in a second.
        rate(per_second: u64) => 0.records_per_second = per_second;
        /// Whether the input is written in transactions, of which some are aborted.
        transactional_input(is_set: bool) => 0.has_transactional_input = is_set;
        /// The topic of its results.
        output(topic: &str) => 0.output = Some(topic.to_owned());
        /// A topic in which a result may be instead.
        dead_letters(topic: &str) => 0.dead_letters = Some(topic.to_owned());
        /// The only other topics of the cluster that are created.
        other_topics(names: impl IntoIterator<Item = impl Into<String>>)
            => 0.other_topics = Some(strings(names));
        /// Where a result names its input (`match`).
        matching(location: IdLocation) => 0.id_location = location;
        /// At least once by default.
        promise(guarantee: Guarantee) => 0.is_exactly_once = guarantee == Guarantee::ExactlyOnce;
        /// Whether it also guarantees the order of each partition.
        in_order(is_set: bool) => 0.is_in_order = is_set;
        /// Whether it may commit offsets before their results are acknowledged.
        allow_at_risk(is_set: bool) => 0.allows_at_risk = is_set;
        /// Without an input: the fewest records with which it may finish.
        sends(count: u64) => 0.sends = Some(count);
        /// For how long it may make no progress after the faults.
        recovers_within(span: impl Into<TimeSpan>) => 0.recovers_within = span.into().0;
    }
}
