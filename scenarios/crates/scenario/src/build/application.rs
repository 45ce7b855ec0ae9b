//! Builders for `[application]`, and for the requests at which steps happen.

use super::value::{Table, Value, keys};

/// `[application]`; see [`application`].
#[derive(Clone, Debug, Default)]
pub struct Application {
    pub table: Table,
}

/// A program of your own, whose copies are the nodes `NAME-1` and so on. Unless its clock is
/// `real`, it needs the feature `simulated-clock`.
pub fn application(name: &str) -> Application {
    Application::default().with("name", name)
}

keys!(Application {
    /// The program and its arguments. It finds the brokers in `KAFKA_BOOTSTRAP_SERVERS`.
    command = "command",
    /// A shell command that is run before each run, to empty a database.
    reset = "reset",
    /// One more variable that gets the addresses of the brokers.
    bootstrap_variable = "bootstrap-variable",
    /// How many processes run side by side.
    copies = "copies",
    /// `simulated` or `real`.
    clock = "clock",
    /// When it is started again after it has exited: `on-failure`, `always` or `never`.
    restart = "restart",
    /// Replaces its `session.timeout.ms` on the wire: `6s`.
    session_timeout = "session-timeout",
    /// Without an output: for how long its first `done` is held up.
    first_effect_takes = "first-effect-takes",
    /// The topic that is fed with numbered records.
    input = "input",
    /// Their values in turn, with `{id}` for the number.
    samples = "samples",
    /// How many are fed. The run then ends after them and after all steps.
    records = "records",
    /// How many in a second.
    rate = "rate",
    /// Whether they are written in transactions, of which some are aborted.
    transactional_input = "transactional-input",
    /// The topic of its results.
    output = "output",
    /// A topic in which a result may be instead.
    dead_letters = "dead-letters",
    /// The only other topics of the cluster that are created.
    other_topics = "other-topics",
    /// Where a result names its input (`match`): `key`, `value`, `header:NAME` or `json:FIELD`.
    matching = "match",
    /// `at-least-once` or `exactly-once`.
    promise = "promise",
    /// Whether it also promises the order of each partition.
    in_order = "in-order",
    /// Whether it may commit offsets before their results are acknowledged.
    allow_at_risk = "allow-at-risk",
    /// Without an input: with how many records it may finish.
    sends = "sends",
    /// For how long it may make no progress after the faults.
    recovers_within = "recovers-within",
});

/// The request that a step waits for; see [`request`].
#[derive(Clone, Debug, Default)]
pub struct Request {
    table: Table,
}

/// The first request of this API from any client: `Produce`.
pub fn request(api: &str) -> Request {
    Request::default().with("api", api)
}

keys!(Request {
    /// Only requests of this client, group or application.
    from = "from",
    /// Only requests that name this topic.
    topic = "topic",
    /// Which of them, from 1.
    nth = "nth",
});

impl From<Request> for Value {
    fn from(request: Request) -> Self {
        request.table.into()
    }
}
