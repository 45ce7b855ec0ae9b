//! The `[expect]` table: the expected results of a run.
//!
//! | key | what it says |
//! |---|---|
//! | `outage` | `operation` (`write(w1)`, `session(*)`, `produce(orders)`), `begins` or `may-begin`, `ends`, `lasts` |
//! | `eventually` | `condition`, and `within` (`40s after up`) or `by` |
//! | `never`, `always` | a condition, or `condition` and `during` |
//! | `finally` | conditions at the end |
//! | `sometimes` | coverage marks that at least one run reaches |
//! | `allowed-losses` | `records` (`acked(orders)` or `metadata`), `rule` (`E1` … `E5`, `acks=1`): a loss that Kafka's rules allow |
//! | `recovers` | `within` (`60s after healed`), `nodes` (all), `ends-run`: the cluster and its clients work again |
//! | `known` | names of known behaviours of Kafka that do not fail the run, or `*` for all |
//!
//! Safety checks are always enabled and need no entry.

use locales::{Phrase, phrase};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::client::{workload_named, workload_names};
use crate::condition::{self, StatedCondition};
use crate::file_context::{FileContext, Located};
use crate::known_behaviour::KnownBehaviour;
use crate::lexer::{Lexer, Parse, SyntaxError};
use crate::selector::{self, Selector, parse_clients};
use crate::table_reader::{TableReader, Value, describe, string, text};
use crate::time::{self, DurationRange, TimePoint, Window};

/// A condition and the window in which it is expected.
pub type WindowedCondition = (StatedCondition, Located<Window>);

/// All expectations of a scenario. In a plan, patterns are replaced by names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectations {
    /// Whether the scenario has an `[expect]` table with more than `known` and `no-data-loss`.
    /// Without one, interruptions of clients are reported and do not fail the run.
    #[serde(default)]
    pub are_given: bool,
    /// Conditions that become true at some point in a window.
    pub eventually: Vec<WindowedCondition>,
    /// Outages of clients. Any other outage fails the run.
    pub outages: Vec<ExpectedOutage>,
    /// Allowed losses of acknowledged records.
    pub allowed_losses: Vec<LossEntry>,
    /// Whether the metadata may be lost after the disks of a quorum were wiped.
    #[serde(default)]
    pub allows_metadata_loss: bool,
    /// Coverage marks that at least one run of an invocation reaches.
    pub sometimes: Vec<String>,
    /// Conditions that are true at the end.
    pub finally: Vec<StatedCondition>,
    /// Conditions that are false after every step of a window.
    pub never: Vec<WindowedCondition>,
    /// Conditions that are true after every step of a window.
    pub always: Vec<WindowedCondition>,
    #[serde(default)]
    pub recovery: Option<ExpectedRecovery>,
    /// The known behaviours that are reported without failing the run.
    #[serde(default)]
    pub known: Vec<KnownBehaviour>,
    /// Whether any loss of acknowledged records or metadata fails the run, even an allowed one.
    #[serde(default)]
    pub denies_data_loss: bool,
}

/// Everything works again: ZooKeeper has a leader, all brokers take part, all partitions have a
/// leader and full ISRs, and no client is interrupted. What cannot recover by Kafka's own rules is
/// excused and reported: for example, a partition whose last in-sync replica is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedRecovery {
    /// The nodes that take part again. The others may be lost for good.
    pub nodes: Selector,
    pub within: Located<Window>,
    /// Whether the run ends as soon as everything works again.
    pub ends_run: bool,
}

impl ExpectedRecovery {
    /// The default of `nodes`.
    pub(crate) fn all_nodes() -> Selector {
        Selector::union([Selector::Servers, Selector::Brokers])
    }
}

/// A period in which a client cannot do work that succeeded before. If it is relative to a repeated
/// step, there is one for each firing of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedOutage {
    /// The text in the scenario: `write(w1)`.
    pub text: String,
    /// The workload (`write`, …), or `session` for the connection to ZooKeeper.
    pub work: String,
    /// The clients, as names or patterns. In a plan, only the names of clients with this workload
    /// remain.
    pub clients: Vec<String>,
    /// Whether the outage must happen for each of the clients, or may happen.
    pub must: bool,
    /// The window in which the outage begins. It may contain several outages.
    pub opens: Located<Window>,
    pub closes: OutageEnd,
    pub lasts: DurationRange,
}

/// An allowed loss of acknowledged records. It is counted, and reported if it does not happen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossEntry {
    pub topic: String,
    pub exception: LossCause,
}

/// The reason why Kafka may lose an acknowledged record: the exceptions E1 to E5 to its guarantees,
/// and acks=1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LossCause {
    /// A replica outside the ISR was elected as leader.
    #[serde(rename = "E1")]
    UncleanElection,
    /// An in-sync replica that had lost data on its disk was elected as leader.
    #[serde(rename = "E2")]
    LostDiskData,
    /// Like E2, and that replica was the only one in sync when the record was acknowledged.
    #[serde(rename = "E3")]
    LastReplica,
    /// Retention has removed the record, or its topic was deleted.
    #[serde(rename = "E4")]
    RetentionOrDeletion,
    /// A corrupt disk, two brokers with the same id, or data loss in ZooKeeper.
    #[serde(rename = "E5")]
    ExternalDamage,
    /// The producer did not wait for the followers (acks=1 or acks=0).
    #[serde(rename = "acks=1")]
    AcksOne,
}

impl LossCause {
    /// All reasons with their keywords.
    pub const ALL: [(&str, Self); 6] = [
        ("E1", Self::UncleanElection),
        ("E2", Self::LostDiskData),
        ("E3", Self::LastReplica),
        ("E4", Self::RetentionOrDeletion),
        ("E5", Self::ExternalDamage),
        ("acks=1", Self::AcksOne),
    ];

    pub fn keyword(self) -> &'static str {
        let mut all = Self::ALL.into_iter();
        all.find(|(_, cause)| *cause == self).map_or("", |(keyword, _)| keyword)
    }

    pub fn phrase(self) -> Phrase {
        match self {
            Self::UncleanElection => phrase!("loss-unclean-election", "an unclean election"),
            Self::LostDiskData => {
                phrase!("loss-disk", "the new leader had lost data from its disk")
            }
            Self::LastReplica => {
                phrase!("loss-last-replica", "the only in-sync replica lost data from its disk")
            }
            Self::RetentionOrDeletion => phrase!("loss-retention", "retention or deletion"),
            Self::ExternalDamage => {
                phrase!("loss-external", "a corrupt disk, a duplicate broker id, or lost metadata")
            }
            Self::AcksOne => {
                phrase!("loss-acks-one", "the producer did not wait for the followers")
            }
        }
    }

    /// Whether a scenario that allows `allowed` also allows this loss. E3 is a special case of E2.
    pub fn is_allowed_by(self, allowed: Self) -> bool {
        self == allowed || (self, allowed) == (Self::LastReplica, Self::LostDiskData)
    }
}

/// The coverage marks that `sometimes` and the `on` of a step can name. They are derived from the
/// events of nodes and clients.
pub const COVERAGE_MARKS: [&str; 58] = [
    "elected",
    "leader-established",
    "truncated",
    "snapshot-installed",
    "snapshot-taken",
    "synchronised-by-diff",
    "synchronised-by-trunc",
    "synchronised-by-snap",
    "session-expired",
    "refused-to-start",
    "client-refused",
    "role-lost",
    "client-expired",
    "session-resumed",
    "watch-fired",
    "connection-loss",
    "check-quorum-failed",
    "vote-granted",
    "metadata-snapshot-taken",
    "metadata-truncated",
    "metadata-snapshot-fetched",
    "controller-elected",
    "controller-resigned",
    "logs-loaded",
    "broker-registered",
    "shutdown-begun",
    "became-leader",
    "became-follower",
    "isr-write-begun",
    "isr-written",
    "reassignment-begun",
    "groups-loaded",
    "join-received",
    "rebalance-begun",
    "generation-begun",
    "commit-accepted",
    "transaction-loaded",
    "transaction-prepared",
    "marker-written",
    "transaction-ending",
    "segment-rolled",
    "unclean-election",
    "preferred-election",
    "leader-elected",
    "replica-truncated",
    "isr-write-refused",
    "partition-frozen",
    "handlers-exhausted",
    "control-request-refused",
    "corrupt-records",
    "log-compacted",
    "log-dir-failed",
    "produce-retried",
    "produce-given-up",
    "position-reset",
    "corrupt-batch-seen",
    "migration-claimed",
    "migration-copy-ends",
];

/// The end of an outage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutageEnd {
    /// Any time: only the duration matters.
    #[default]
    Anytime,
    Within(Located<Window>),
    /// Not before the end of the run.
    Never,
}

pub fn read(fields: &mut TableReader<'_>) -> Option<Expectations> {
    let cx = fields.cx;
    let throughout = || json!({ "anyOf": [string(), describe("", read_throughout)] });
    let read_one = |value: Value<'_>| match value.get_ref().as_str() {
        None => TableReader::read(value, "each of `never` and `always`", cx, read_throughout),
        Some(_) => {
            let text = text(value, "", cx)?;
            let window = Located { value: Window::WHOLE_RUN, span: text.span.clone() };
            Some((condition::parse(text, cx)?, window))
        }
    };
    let marks = || json!({ "enum": COVERAGE_MARKS[..] });
    let read_mark = |value: Value<'_>| {
        let mark = text(value, "each of `sometimes`", cx)?;
        cx.mention(&mark, &mark.span);
        Some(mark.value)
    };
    let finally = fields.texts("finally", "Conditions at the end").into_iter();
    let outages = "Outages that are allowed; any other fails the run";
    let mut expectations = Expectations {
        are_given: !fields.has_only(&["known", "no-data-loss"]),
        outages: all(fields.tables("outage", outages, read_outage)),
        eventually: all(fields.tables("eventually", "What comes true in time", read_eventually)),
        never: all(fields.list("never", "What is false all the time", throughout, read_one)),
        always: all(fields.list("always", "What is true all the time", throughout, read_one)),
        sometimes: all(fields.list("sometimes", "Marks that some run reaches", marks, read_mark)),
        finally: finally.filter_map(|text| condition::parse(text, cx)).collect(),
        ..Expectations::default()
    };
    for loss in all(fields.tables("allowed-losses", "Losses that are allowed", read_loss)) {
        match loss {
            WrittenLoss::Records(entry) => expectations.allowed_losses.push(entry),
            WrittenLoss::Metadata => expectations.allows_metadata_loss = true,
        }
    }
    expectations.recovery =
        fields.table("recovers", "Everything works again in time", read_recovery);
    expectations.known = read_known(fields);
    expectations.denies_data_loss =
        fields.flag("no-data-loss", "Fails the run if acknowledged records or metadata are lost");
    Some(expectations)
}

/// Stands for all known behaviours in `known`.
pub const ALL_KNOWN: &str = "*";

fn read_known(fields: &mut TableReader<'_>) -> Vec<KnownBehaviour> {
    let cx = fields.cx;
    let names = || KnownBehaviour::ALL.iter().map(|behaviour| behaviour.name());
    let schema = || json!({ "enum": names().chain([ALL_KNOWN]).collect::<Vec<_>>() });
    let read = |value: Value<'_>| {
        let name = text(value, "each of `known`", cx)?;
        find_known(&name, cx)
    };
    let about = "Known behaviours of Kafka that do not fail the run";
    all(fields.list("known", about, schema, read)).concat()
}

/// The known issues that an entry of `known` stands for. Reports an unknown name.
pub(crate) fn find_known(name: &Located<String>, cx: &FileContext) -> Option<Vec<KnownBehaviour>> {
    if name.value == ALL_KNOWN {
        return Some(KnownBehaviour::ALL.to_vec());
    }
    let found = KnownBehaviour::named(name);
    if found.is_none() {
        let message = format!("there is no known behaviour `{}`", name.value);
        let names = KnownBehaviour::ALL.iter().map(|known| known.name());
        cx.error("E0106", &name.span, message).suggest(name, names);
    }
    Some(vec![found?])
}

/// Everything that could be parsed.
fn all<T>(found: Vec<Option<T>>) -> Vec<T> {
    found.into_iter().flatten().collect()
}

fn read_condition(fields: &mut TableReader<'_>) -> Option<StatedCondition> {
    let text = fields.required_text("condition", "A condition")?;
    condition::parse(text, fields.cx)
}

fn read_eventually(fields: &mut TableReader<'_>) -> Option<WindowedCondition> {
    let condition = read_condition(fields);
    let within = fields.time("within", "Some time after a step: 40s after up", time::within);
    let by = fields.time("by", "A time", |lexer| {
        Ok(Window { from: TimePoint::START, to: time::time_point(lexer)? })
    });
    fields.not_both("within", "by");
    if !fields.has("within") && !fields.has("by") {
        let help = "write `within = \"40s after a-step\"` or `by = \"60s\"`";
        fields.report_missing("within").help(help);
    }
    Some((condition?, within.or(by)?))
}

fn read_recovery(fields: &mut TableReader<'_>) -> Option<ExpectedRecovery> {
    fields.require("within", "as in `within = \"60s after up\"`");
    let within = fields.time("within", "Some time after a step: 60s after up", time::within);
    let about = "The nodes that take part again: all servers and brokers by default";
    let nodes = selector::read(fields, "nodes", about);
    let ends_run = fields.flag("ends-run", "Ends the run as soon as everything works");
    let nodes = nodes.unwrap_or_else(ExpectedRecovery::all_nodes);
    Some(ExpectedRecovery { nodes, within: within?, ends_run })
}

fn read_throughout(fields: &mut TableReader<'_>) -> Option<WindowedCondition> {
    let condition = read_condition(fields);
    let during = fields.time("during", "A window: from..to", time::window);
    let whole = Located { value: Window::WHOLE_RUN, span: fields.span.clone() };
    Some((condition?, during.unwrap_or(whole)))
}

fn read_outage(fields: &mut TableReader<'_>) -> Option<ExpectedOutage> {
    let about = "What clients cannot do: write(w1), session(*), produce(orders)";
    fields.require("operation", "");
    let operation = fields.phrase("operation", about, "E0203", parse_client_work);
    let text = fields.text("operation", about);
    let begins = fields.time("begins", "When it begins, in every run", time::window);
    let may_begin = fields.time("may-begin", "When it begins, if it does", time::window);
    let about = "When it ends: a window, `<= time`, or never";
    let ends = fields.time("ends", about, |lexer| {
        Ok(if lexer.take_if("never") { None } else { Some(time::deadline(lexer)?) })
    });
    let lasts = fields.time("lasts", "How long: `<= 5s`, `>= 5s` or 2s..5s", time::duration_range);
    fields.not_both("begins", "may-begin");
    if !fields.has("begins") && !fields.has("may-begin") {
        let help = "or `may-begin`, if it does not happen with every seed";
        fields.report_missing("begins").help(help);
    }
    let (work, clients) = operation?.value;
    Some(ExpectedOutage {
        text: text?.value,
        work: work.to_string(),
        clients,
        must: begins.is_some(),
        opens: begins.or(may_begin)?,
        closes: match ends {
            None => OutageEnd::Anytime,
            Some(Located { value: None, .. }) => OutageEnd::Never,
            Some(Located { value: Some(window), span }) => {
                OutageEnd::Within(Located { value: window, span })
            }
        },
        lasts: lasts.map_or_else(DurationRange::default, |range| range.value),
    })
}

/// An entry of `allowed-losses`.
enum WrittenLoss {
    Records(LossEntry),
    Metadata,
}

/// Parses `{ records = "acked(orders)", rule = "E2" }` or `{ records = "metadata", rule = "E5" }`.
fn read_loss(fields: &mut TableReader<'_>) -> Option<WrittenLoss> {
    fields.require("records", "");
    let topic = fields.phrase("records", "acked(topic), or metadata", "E0203", |lexer| {
        if lexer.take_if("metadata") {
            return Ok(None);
        }
        lexer.expect("acked", "E0203")?;
        lexer.expect("(", "E0203")?;
        lexer.take_topic("E0203").map(Some)
    });
    fields.require("rule", "");
    let exception = fields.word("rule", "Which rule of Kafka allows it", &LossCause::ALL)?;
    match topic?.value {
        Some(topic) => Some(WrittenLoss::Records(LossEntry { topic, exception })),
        None if exception == LossCause::ExternalDamage => Some(WrittenLoss::Metadata),
        None => {
            let message = "metadata is only lost with the disks of its servers";
            let report = fields.cx.error("E0408", &fields.value_span("rule"), message);
            report.help("write `rule = \"E5\"`");
            None
        }
    }
}

/// Parses `write(w1)`, `read(*)`, `session(lock1)` or `produce(orders)`.
pub(crate) fn parse_client_work(lexer: &mut Lexer<'_>) -> Parse<(&'static str, Vec<String>)> {
    let word = lexer.take_word("the work of a client", "E0203")?;
    let work = match workload_named(&word) {
        Some(work) => work,
        None if word.value == "session" => "session",
        None => {
            let message = format!("`{}` is not something clients do", word.value);
            let report = lexer.cx.error("E0203", &word.span, message);
            report.suggest(&word, workload_names().chain(["session"]));
            return Err(SyntaxError);
        }
    };
    lexer.expect("(", "E0203")?;
    let clients = parse_clients(lexer)?;
    lexer.expect(")", "E0203")?;
    Ok((work, clients))
}
