//! The `[expect]` table: the expected results of a run.
//!
//! `allowed-losses`, `recovery-phase` and `known-issues` configure the invariants. They never
//! change the result of an expectation.

pub mod known_issue;

use locales::{Phrase, phrase};
use machine::Duration;
use report::diagnostic_code::ScenarioCode::{ConflictingValues, InvalidOperation, InvalidValue};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::clients::client::{workload_named, workload_names};
use crate::expect::known_issue::KnownIssue;
use crate::expression::condition::{self, StatedCondition};
use crate::expression::selector::{self, Selector, parse_clients};
use crate::syntax::file_context::{FileContext, Located};
use crate::syntax::keys::Keys;
use crate::syntax::lexer::{Lexer, Parse, SyntaxError, parse_text};
use crate::syntax::table_reader::{TableReader, keyword_of, string_or_table, text};
use crate::syntax::table_writer::{Table, Value};
use crate::syntax::time::{self, DurationRange, TimePoint, Window};
pub use crate::timeline::coverage_points::COVERAGE_POINTS;

/// A condition and the window in which it is expected.
pub type WindowedCondition = (StatedCondition, Located<Window>);

/// All expectations of a scenario. In a plan, patterns are replaced by names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectations {
    /// Whether the scenario has the `outage` key. An outage that is not listed then fails the run.
    #[serde(default)]
    pub lists_outages: bool,
    /// `max-outage`
    #[serde(default)]
    pub outage_max: Option<Duration>,
    /// Conditions that become true at some point in a window.
    pub eventually: Vec<WindowedCondition>,
    /// The expected client outages.
    pub outages: Vec<ExpectedOutage>,
    /// Allowed losses of acknowledged records.
    pub allowed_losses: Vec<LossEntry>,
    /// Whether the metadata may be lost after the disks of a quorum were wiped.
    #[serde(default)]
    pub allows_metadata_loss: bool,
    /// Coverage points that must be reached in at least one of the runs that a command performs.
    pub sometimes: Vec<String>,
    /// Conditions that are true at the end.
    pub finally: Vec<StatedCondition>,
    /// Conditions that are false after every event within a window.
    pub never: Vec<WindowedCondition>,
    /// Conditions that are true after every event within a window.
    pub always: Vec<WindowedCondition>,
    #[serde(default)]
    pub recovery: Option<ExpectedRecovery>,
    #[serde(default)]
    pub recovery_phase: Option<RecoveryPhase>,
    /// The known issues that are reported without failing the run.
    #[serde(default)]
    pub known: Vec<KnownIssue>,
    /// Whether any loss of acknowledged records or metadata fails the run, even an allowed one.
    #[serde(default)]
    pub denies_data_loss: bool,
    /// Whether a record that is stored or delivered twice fails the run.
    #[serde(default)]
    pub denies_duplicates: bool,
}

impl Expectations {
    /// A short text for each claim. Entries that merely allow something are not claims.
    pub fn claims(&self) -> Vec<String> {
        let mut claims = Vec::new();
        if self.denies_data_loss {
            claims.push("no-data-loss".to_owned());
        }
        if self.denies_duplicates {
            claims.push("no-duplicates".to_owned());
        }
        if let Some(limit) = self.outage_max {
            claims.push(format!("max-outage {limit}"));
        }
        if let Some(recovery) = &self.recovery {
            claims.push(recovery.to_string());
        }

        if self.lists_outages && self.outages.is_empty() {
            claims.push("no outages".to_owned());
        }
        for outage in self.outages.iter().filter(|outage| !outage.allows_anything()) {
            claims.push(format!("outage of {} ({})", outage.text, outage.opens.value));
        }

        for (keyword, entries) in
            [("eventually", &self.eventually), ("never", &self.never), ("always", &self.always)]
        {
            for (stated, window) in entries {
                let mut claim = format!("{keyword} {}", stated.text);
                if window.value != Window::WHOLE_RUN {
                    claim += &format!(" ({})", window.value);
                }
                claims.push(claim);
            }
        }
        claims.extend(self.finally.iter().map(|stated| format!("finally {}", stated.text)));
        claims
    }

    /// Whether a client only exists to test the `recovery` invariant.
    pub fn is_probe(&self, client: &str) -> bool {
        self.recovery_phase.iter().flat_map(|phase| &phase.probes).any(|probe| probe == client)
    }

    /// The conditions of `eventually`, `always`, `never` and `finally`.
    pub fn conditions(&self) -> impl Iterator<Item = &StatedCondition> {
        let windowed = self.eventually.iter().chain(&self.always).chain(&self.never);
        windowed.map(|(stated, _)| stated).chain(&self.finally)
    }

    /// The goals of `recovers` and of `recovery-phase`.
    pub fn recovery_goals(&self) -> impl Iterator<Item = &ExpectedRecovery> {
        self.recovery.iter().chain(self.recovery_phase.iter().map(|phase| &phase.goal))
    }

    pub fn recovery_goals_mut(&mut self) -> impl Iterator<Item = &mut ExpectedRecovery> {
        self.recovery.iter_mut().chain(self.recovery_phase.iter_mut().map(|phase| &mut phase.goal))
    }
}

/// The period after the last fault in which the `recovery` invariant applies. Unlike `recovers`, it
/// asks whether Kafka is to blame, so it exempts whatever cannot recover by design.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryPhase {
    pub goal: ExpectedRecovery,
    /// The clients that only test the recovery. What happens to them is not a part of the impact.
    pub probes: Vec<String>,
}

/// Full recovery by a deadline: the quorum has a leader, all brokers have rejoined, all partitions
/// have a leader and a full ISR, and no client has an outage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedRecovery {
    /// The nodes that must recover. The others may be permanently lost.
    pub nodes: Selector,
    pub within: Located<Window>,
    /// Whether `within` counts from the last fault or repair, instead of from the start of the run.
    #[serde(default)]
    pub follows_last_step: bool,
    /// Whether the run ends as soon as the cluster has recovered.
    pub ends_run: bool,
}

impl std::fmt::Display for ExpectedRecovery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "recovers within {} after ", self.time_limit())?;
        if self.follows_last_step {
            f.write_str("the last fault or repair")
        } else {
            self.within.from.fmt(f)
        }
    }
}

impl ExpectedRecovery {
    /// The length of the window.
    pub fn time_limit(&self) -> Duration {
        Duration::from_micros(self.within.to.offset.abs_diff(self.within.from.offset))
    }

    /// The default value of `nodes`.
    pub(crate) fn all_nodes() -> Selector {
        Selector::union([Selector::Servers, Selector::Brokers])
    }
}

/// A period in which a client's operations are expected to be unavailable after having succeeded.
/// If the period is relative to a repeated step, it applies to each firing of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedOutage {
    /// The operation as written in the scenario, such as `write(w1)`.
    pub text: String,
    /// The workload (`write`, …), `session` for the connection to ZooKeeper, or `commit`.
    pub work: String,
    /// The clients, as names or patterns. In a plan, only the names of clients with this workload
    /// remain.
    pub clients: Vec<String>,
    /// Whether the outage is required for each client (`begins`) or only allowed (`may-begin`).
    pub must: bool,
    /// The window in which the outage begins. It may contain several outages.
    pub opens: Located<Window>,
    pub closes: OutageEnd,
    pub lasts: DurationRange,
}

impl ExpectedOutage {
    /// Whether the entry matches every outage of its clients.
    pub fn allows_anything(&self) -> bool {
        !self.must
            && self.opens.value == Window::WHOLE_RUN
            && self.closes == OutageEnd::Anytime
            && self.lasts == DurationRange::default()
    }
}

/// An allowed loss of acknowledged records. The lost records are counted, and the report says if
/// there were none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossEntry {
    pub topic: String,
    pub exception: LossCause,
}

/// The reasons why Kafka may lose an acknowledged record: the five exceptions to its durability
/// guarantee, and acks=1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LossCause {
    /// A replica outside the ISR was elected as leader.
    #[serde(rename = "unclean-election")]
    UncleanElection,
    /// An in-sync replica that had lost data on its disk was elected as leader.
    #[serde(rename = "disk-loss")]
    LostDiskData,
    /// Like [`Self::LostDiskData`], but that replica was the only one in sync when the record was
    /// acknowledged.
    #[serde(rename = "last-replica-disk-loss")]
    LastReplica,
    /// Retention removed the record, or its topic was deleted.
    #[serde(rename = "deletion")]
    RetentionOrDeletion,
    /// A corrupt disk, two brokers with the same id, or data loss in ZooKeeper.
    #[serde(rename = "external-damage")]
    ExternalDamage,
    /// The producer did not wait for the followers (acks=1 or acks=0).
    #[serde(rename = "acks=1")]
    AcksOne,
}

impl LossCause {
    /// All reasons with their keywords.
    pub const ALL: [(&str, Self); 6] = [
        ("unclean-election", Self::UncleanElection),
        ("disk-loss", Self::LostDiskData),
        ("last-replica-disk-loss", Self::LastReplica),
        ("deletion", Self::RetentionOrDeletion),
        ("external-damage", Self::ExternalDamage),
        (report::impact::ACKS_ONE_LOSS, Self::AcksOne),
    ];

    pub fn keyword(self) -> &'static str {
        keyword_of(&Self::ALL, &self)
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

    /// Whether a scenario that allows `allowed` also allows this loss. `last-replica-disk-loss` is
    /// a special case of `disk-loss`.
    pub fn is_allowed_by(self, allowed: Self) -> bool {
        self == allowed || (self, allowed) == (Self::LastReplica, Self::LostDiskData)
    }
}

/// The end of an outage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutageEnd {
    /// The outage may end at any time; only its duration matters.
    #[default]
    Anytime,
    Within(Located<Window>),
    /// The outage lasts until the end of the run.
    Never,
}

fn keys(expect: &mut Expectations, keys: &mut Keys<'_, '_>) {
    keys.key("no-data-loss", "Fail the run if acknowledged records or metadata are lost")
        .flag(&mut expect.denies_data_loss);
    keys.key("no-duplicates", "Fail the run if a record is stored or delivered twice")
        .flag(&mut expect.denies_duplicates);
    keys.key("max-outage", "The longest acceptable outage, such as `15s`")
        .duration(&mut expect.outage_max);
    outage_key(expect, keys);
    keys.key("eventually", "Conditions that must become true by a deadline").collection(
        &mut expect.eventually,
        |fields, key, about| all(fields.tables(key, about, read_eventually)),
        |entries| Value::list(entries.iter().map(write_eventually)),
    );
    for (key, about, field) in [
        ("never", "Conditions that must never be true", &mut expect.never),
        ("always", "Conditions that must always be true", &mut expect.always),
    ] {
        keys.key(key, about).collection(field, read_throughout_list, |entries| {
            Value::list(entries.iter().map(write_throughout))
        });
    }
    keys.key("finally", "Conditions that must be true at the end of the run").collection(
        &mut expect.finally,
        read_conditions,
        |conditions| Value::texts(conditions.iter().map(|stated| &stated.text)),
    );
    keys.key("sometimes", "Coverage points that at least one run must reach").collection(
        &mut expect.sometimes,
        read_coverage_points,
        |points| Value::texts(points),
    );
    allowed_losses_key(expect, keys);
    keys.key("recovers", "The time within which the cluster and its clients must fully recover")
        .custom(&mut expect.recovery, read_recovers, |goal| write_recovery(goal).into());
    keys.key(
        "recovery-phase",
        "When the `recovery` invariant applies. Runs with random faults set this",
    )
    .table(&mut expect.recovery_phase, read_recovery_phase, write_recovery_phase);
    keys.key("known-issues", "Known Kafka issues that are reported without failing the run")
        .collection(&mut expect.known, read_known, |issues| write_known(issues));
}

/// Unlike the other lists, an empty `outage` list is a claim, so it differs from a missing key.
fn outage_key(expect: &mut Expectations, keys: &mut Keys<'_, '_>) {
    const KEY: &str = "outage";
    match keys {
        Keys::Read(fields) => {
            let about = "The expected client outages. Any other outage fails the run";
            expect.lists_outages = fields.has(KEY);
            expect.outages = all(fields.tables(KEY, about, read_outage));
        }
        Keys::Write(table) if expect.lists_outages => {
            table.set(KEY, Value::list(expect.outages.iter().map(write_outage)));
        }
        Keys::Write(_) | Keys::Check(_) => {}
    }
}

fn allowed_losses_key(expect: &mut Expectations, keys: &mut Keys<'_, '_>) {
    const KEY: &str = "allowed-losses";
    match keys {
        Keys::Read(fields) => {
            for loss in all(fields.tables(KEY, "Data loss that does not fail the run", read_loss)) {
                match loss {
                    WrittenLoss::Records(entry) => expect.allowed_losses.push(entry),
                    WrittenLoss::Metadata => expect.allows_metadata_loss = true,
                }
            }
        }
        Keys::Write(table) => {
            let mut losses = Vec::new();
            for entry in &expect.allowed_losses {
                losses.push(write_loss(&format!("acked({})", entry.topic), entry.exception));
            }
            if expect.allows_metadata_loss {
                losses.push(write_loss("metadata", LossCause::ExternalDamage));
            }
            table.unless_empty(KEY, Value::list(losses));
        }
        Keys::Check(_) => {}
    }
}

pub fn read(fields: &mut TableReader<'_>) -> Option<Expectations> {
    let mut expect = Expectations::default();
    Keys::read(keys, &mut expect, fields);
    if let Some(limit) = expect.outage_max {
        check_outage_limit(&fields.locate("max-outage", limit), fields.cx);
    }
    Some(expect)
}

pub(crate) fn write(expect: &Expectations) -> Table {
    let mut table = Table::default();
    Keys::write(keys, expect, &mut table);
    table
}

fn read_conditions(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Vec<StatedCondition> {
    let texts = fields.texts(key, about);
    texts.into_iter().filter_map(|text| condition::parse(text, fields.cx)).collect()
}

/// Reads `never` or `always`. An entry that is only a condition applies to the whole run.
fn read_throughout_list(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Vec<WindowedCondition> {
    let cx = fields.cx;
    all(fields.list(
        key,
        about,
        || string_or_table(read_throughout),
        |value| {
            if !value.get_ref().is_str() {
                let name = "this entry of `never` or `always`";
                return TableReader::read(value, name, cx, read_throughout);
            }
            let text = text(value, "", cx)?;
            let window = Located { value: Window::WHOLE_RUN, span: text.span.clone() };
            Some((condition::parse(text, cx)?, window))
        },
    ))
}

fn read_coverage_points(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Vec<String> {
    let cx = fields.cx;
    all(fields.list(
        key,
        about,
        || json!({ "enum": COVERAGE_POINTS[..] }),
        |value| {
            let point = text(value, "each entry of `sometimes`", cx)?;
            cx.mention(&point, &point.span);
            Some(point.value)
        },
    ))
}

pub(crate) fn check_outage_limit(limit: &Located<Duration>, cx: &FileContext) {
    if limit.value < Duration::from_secs(1) {
        let message = "`max-outage` must be at least 1s, because shorter waits are not outages";
        cx.error(time::CODE, &limit.span, message).help("to allow no outage, write `outage = []`");
    }
}

/// The wildcard in `known-issues` that matches every known issue.
pub const ALL_KNOWN: &str = "*";

fn read_known(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Vec<KnownIssue> {
    let cx = fields.cx;
    let names = KnownIssue::ALL.iter().map(|issue| issue.name()).chain([ALL_KNOWN]);
    let entries = fields.list(
        key,
        about,
        || json!({ "enum": Vec::from_iter(names) }),
        |value| find_known(&text(value, "each entry of `known-issues`", cx)?, cx),
    );
    all(entries).concat()
}

fn write_known(issues: &[KnownIssue]) -> Value {
    if issues == KnownIssue::ALL {
        return Value::texts([ALL_KNOWN]);
    }
    Value::texts(issues.iter().map(|issue| issue.name()))
}

/// The known issues that an entry of `known-issues` matches. Reports an unknown name.
pub(crate) fn find_known(name: &Located<String>, cx: &FileContext) -> Option<Vec<KnownIssue>> {
    if name.value == ALL_KNOWN {
        return Some(KnownIssue::ALL.to_vec());
    }
    let found = KnownIssue::named(name);
    if found.is_none() {
        let message = format!("there is no known issue named `{}`", name.value);
        let names = KnownIssue::ALL.iter().map(|known| known.name());
        cx.error(InvalidValue, &name.span, message).suggest(name, names);
    }
    Some(vec![found?])
}

/// Keeps the entries that were parsed successfully.
fn all<T>(found: Vec<Option<T>>) -> Vec<T> {
    found.into_iter().flatten().collect()
}

fn read_condition(fields: &mut TableReader<'_>) -> Option<StatedCondition> {
    let text =
        fields.required_text("condition", "A condition, such as `isr(orders-0).size = 3`")?;
    condition::parse(text, fields.cx)
}

fn read_eventually(fields: &mut TableReader<'_>) -> Option<WindowedCondition> {
    let condition = read_condition(fields);
    let within = fields.time(
        "within",
        "A deadline relative to a step, such as `40s after up`",
        time::within,
    );
    let by = fields.time("by", "A deadline as a point in time, such as `60s`", |lexer| {
        Ok(Window { from: TimePoint::START, to: time::time_point(lexer)? })
    });
    fields.not_both("within", "by");
    if !fields.has("within") && !fields.has("by") {
        let help = "add a deadline, such as `within = \"40s after STEP-ID\"` or `by = \"60s\"`";
        fields.report_missing("within").help(help);
    }
    Some((condition?, within.or(by)?))
}

/// Reads `recovers`, which is a deadline or a table.
fn read_recovers(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Option<ExpectedRecovery> {
    let cx = fields.cx;
    let value = fields.value(key, about, || string_or_table(read_recovery))?;
    if value.get_ref().as_table().is_some() {
        return TableReader::read(value, "`recovers`", cx, read_recovery);
    }
    let text = text(value, "`recovers`", cx)?;
    let (window, follows_last_step) = parse_text(&text, cx, time::CODE, parse_recovery_deadline)?;
    let within = Located { value: window, span: text.span };
    let nodes = ExpectedRecovery::all_nodes();
    Some(ExpectedRecovery { nodes, within, follows_last_step, ends_run: false })
}

/// Parses `60s after up`, or `60s`, for which it also returns `true`.
fn parse_recovery_deadline(lexer: &mut Lexer<'_>) -> Parse<(Window, bool)> {
    if !lexer.peek_second().is_empty() {
        return Ok((time::within(lexer)?, false));
    }
    let to = TimePoint::after_start(time::duration(lexer)?);
    Ok((Window { from: TimePoint::START, to }, true))
}

fn read_recovery_phase(fields: &mut TableReader<'_>) -> Option<RecoveryPhase> {
    let goal = read_recovery(fields);
    let probes = fields.texts("probes", "The clients that only test the recovery");
    let goal = goal?;
    if goal.follows_last_step {
        let report = fields.cx.error(time::CODE, &goal.within.span, "this deadline needs a step");
        report.help("write it like `60s after STEP-ID`");
    }
    Some(RecoveryPhase { goal, probes: probes.into_iter().map(|probe| probe.value).collect() })
}

fn read_recovery(fields: &mut TableReader<'_>) -> Option<ExpectedRecovery> {
    fields.require("within", "add a deadline, such as `within = \"60s after STEP-ID\"`");
    let within = fields.time(
        "within",
        "A time after a step (`60s after up`). In `recovers`, `60s` counts from the last fault or \
         repair",
        parse_recovery_deadline,
    );
    let description = "The nodes that must recover (default: all servers and brokers)";
    let nodes = selector::read(fields, "nodes", description);
    let ends_run = fields.flag("ends-run", "End the run as soon as the cluster has recovered");
    let nodes = nodes.unwrap_or_else(ExpectedRecovery::all_nodes);
    let Located { value: (value, follows_last_step), span } = within?;
    Some(ExpectedRecovery { nodes, within: Located { value, span }, follows_last_step, ends_run })
}

fn read_throughout(fields: &mut TableReader<'_>) -> Option<WindowedCondition> {
    let condition = read_condition(fields);
    let during = fields.time(
        "during",
        "The window in which the condition is evaluated, such as `down..end`",
        time::window,
    );
    let whole = Located { value: Window::WHOLE_RUN, span: fields.span.clone() };
    Some((condition?, during.unwrap_or(whole)))
}

fn read_outage(fields: &mut TableReader<'_>) -> Option<ExpectedOutage> {
    let description =
        "The unavailable operation, such as `write(w1)`, `session(*)` or `produce(orders)`";
    fields.require("operation", "add the operation, such as `operation = \"produce(orders)\"`");
    let operation = fields.phrase("operation", description, InvalidOperation, parse_client_work);
    let text = fields.text("operation", description);

    let begins = fields.time("begins", "The window in which the outage must begin", time::window);
    let may_begin =
        fields.time("may-begin", "The window in which an optional outage may begin", time::window);
    let description = "When the outage ends: a window, `<= TIME` or `never`";
    let ends = fields.time("ends", description, |lexer| {
        Ok(if lexer.take_if("never") { None } else { Some(time::deadline(lexer)?) })
    });
    let lasts = fields.time(
        "lasts",
        "The length of the outage: `<= 5s`, `>= 5s` or `2s..5s`",
        time::duration_range,
    );

    fields.not_both("begins", "may-begin");
    if !fields.has("begins") && !fields.has("may-begin") {
        let help = "add a window such as `begins = \"10s..12s\"`, or use `may-begin` if the \
             outage does not occur with every seed";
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

/// Parses `{ records = "acked(orders)", rule = "disk-loss" }` or `{ records = "metadata", rule =
/// "external-damage" }`.
fn read_loss(fields: &mut TableReader<'_>) -> Option<WrittenLoss> {
    fields.require("records", "add `records = \"acked(TOPIC)\"` or `records = \"metadata\"`");
    let topic = fields.phrase(
        "records",
        "The data that may be lost: `acked(TOPIC)` or `metadata`",
        InvalidOperation,
        |lexer| {
            if lexer.take_if("metadata") {
                return Ok(None);
            }
            lexer.expect("acked", InvalidOperation)?;
            lexer.expect("(", InvalidOperation)?;
            lexer.take_topic(InvalidOperation).map(Some)
        },
    );

    fields.require("rule", "add the cause of the loss, such as `rule = \"unclean-election\"`");
    let exception = fields.word(
        "rule",
        "The cause of the loss, which must be one that Kafka's design permits",
        &LossCause::ALL,
    )?;

    match topic?.value {
        Some(topic) => Some(WrittenLoss::Records(LossEntry { topic, exception })),
        None if exception == LossCause::ExternalDamage => Some(WrittenLoss::Metadata),
        None => {
            let message = "metadata loss can only be allowed for `external-damage`, the loss of \
                 the quorum's disks";
            let report = fields.cx.error(ConflictingValues, &fields.value_span("rule"), message);
            report.help("write `rule = \"external-damage\"`");
            None
        }
    }
}

/// Parses `write(w1)`, `read(*)`, `session(lock1)` or `produce(orders)`.
pub(crate) fn parse_client_work(lexer: &mut Lexer<'_>) -> Parse<(&'static str, Vec<String>)> {
    let word = lexer.take_word("a client operation such as `produce(orders)`", InvalidOperation)?;
    let work = match workload_named(&word) {
        Some("java") => {
            let message = "the operations of a `java` client are not observed";
            lexer
                .cx
                .error(InvalidOperation, &word.span, message)
                .help("use its `expect-output` instead");
            return Err(SyntaxError);
        }
        Some(work) => work,
        None if word.value == "session" => "session",
        None if word.value == "commit" => "commit",
        None => {
            let message = format!("unknown client operation `{}`", word.value);
            let report = lexer.cx.error(InvalidOperation, &word.span, message);
            report.suggest(&word, workload_names().chain(["session", "commit"]));
            return Err(SyntaxError);
        }
    };
    lexer.expect("(", InvalidOperation)?;
    let clients = parse_clients(lexer)?;
    lexer.expect(")", InvalidOperation)?;
    Ok((work, clients))
}

fn write_outage(outage: &ExpectedOutage) -> Table {
    let mut table = Table::default();
    table.set("operation", &outage.text);
    table.set(if outage.must { "begins" } else { "may-begin" }, Value::text(&outage.opens));
    let ends = match &outage.closes {
        OutageEnd::Anytime => None,
        OutageEnd::Never => Some("never".to_owned()),
        OutageEnd::Within(window) if window.from == TimePoint::START => {
            Some(format!("<= {}", window.to))
        }
        OutageEnd::Within(window) => Some(format!("{}..{}", window.from, window.to)),
    };
    table.optional("ends", ends.as_ref());
    if outage.lasts != DurationRange::default() {
        table.set("lasts", Value::text(outage.lasts));
    }
    table
}

fn write_eventually((stated, window): &WindowedCondition) -> Table {
    let mut table = Table::from_iter([("condition", &stated.text.value)]);
    if window.from == TimePoint::START {
        table.set("by", Value::text(&window.to));
    } else {
        table.set("within", write_within(window));
    }
    table
}

/// `40s after up`
fn write_within(window: &Window) -> Value {
    let length = Duration::from_micros(window.to.offset.abs_diff(window.from.offset));
    Value::text(format!("{length} after {}", window.from))
}

fn write_throughout((stated, window): &WindowedCondition) -> Value {
    if window.value == Window::WHOLE_RUN {
        return Value::text(&stated.text);
    }
    let entries = [("condition", Value::text(&stated.text)), ("during", Value::text(window))];
    Table::from_iter(entries).into()
}

fn write_recovery(recovery: &ExpectedRecovery) -> Table {
    let deadline = if recovery.follows_last_step {
        Value::text(recovery.time_limit())
    } else {
        write_within(&recovery.within)
    };
    let mut table = Table::from_iter([("within", deadline)]);
    if recovery.nodes != ExpectedRecovery::all_nodes() {
        table.set("nodes", Value::text(&recovery.nodes));
    }
    table.flag("ends-run", recovery.ends_run);
    table
}

fn write_recovery_phase(phase: &RecoveryPhase) -> Table {
    let mut table = write_recovery(&phase.goal);
    table.unless_empty("probes", Value::texts(&phase.probes));
    table
}

fn write_loss(records: &str, cause: LossCause) -> Table {
    Table::from_iter([("records", records), ("rule", cause.keyword())])
}
