//! The part of a run's report that covers the application under test.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

use crate::activity::Activity;
pub use crate::activity::CallSite;
use crate::rule::Rule;
use crate::style::Style;
use crate::time::seconds;

const SIMULATED_CLOCK: &str = "simulated (time advances only while the application waits)";
const REAL_DEPENDENCY: &str =
    "simulated (a seed reproduces the run only if the dependencies respond identically)";
const REAL_CLOCK: &str = "real (a seed reproduces the faults, but not the exact run)";
/// Longer lines of the application's output are truncated in the terminal.
const OUTPUT_LINE_CHARS_MAX: usize = 240;

/// The results of the application under test.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ApplicationReport {
    /// The name of the application in the scenario.
    pub name: String,
    /// Whether the application ran on the real clock, which makes the run non-reproducible.
    pub has_real_clock: bool,
    /// Whether a real server took part, whose responses may differ in a replay.
    pub has_real_dependency: bool,
    /// The faults that were injected into calls, each with its time.
    pub call_faults: Vec<String>,
    /// The places at which a fault search can inject a further fault.
    #[serde(skip)]
    pub activity: Activity,
    /// The calls to dependencies and the file changes at which faults can be injected.
    pub calls: Vec<CallSite>,
    /// The outputs that were compared with the fault-free runs.
    pub verified: Vec<String>,
    /// The outputs, fields and kinds of input that the verdict does not cover.
    pub not_verified: Vec<String>,
    /// Whether any result contains the id of an input.
    pub has_traced_results: bool,
    /// An `[application.contract]` table for the user to review, if the contract does not fit.
    pub contract_draft: Option<String>,
    /// The reason why the application could not run on the simulated clock, if any.
    pub escape: Option<String>,
    /// A one-line summary: `243 inputs produced 250 in invoices`.
    pub summary: String,
    /// The number of input records. Without an input topic, the number of records that the
    /// application reported sending.
    pub records: u64,
    /// The cause of the first violation, inferred from the Kafka requests for the first affected
    /// record.
    pub reason: Option<String>,
    /// The suggested fix: a setting or a code change.
    pub mitigation: Option<String>,
    /// Whether a known bug in the client library prevented the application from recovering.
    pub is_stalled_by_library: bool,
    /// The ids of the affected records, keyed by the violated invariant.
    pub failed_records: BTreeMap<Rule, Vec<String>>,
    /// The number of times the application exited with an error without receiving SIGTERM.
    pub crashes: u64,
    /// Additional observations and caveats.
    pub notes: Vec<String>,
    /// The application's Kafka client library and settings.
    pub client: ClientProfile,
    /// The last lines of the application's output.
    pub output: Vec<OutputLine>,
    /// The time of the fault, if the output from then on is more relevant than the last lines.
    #[serde(skip)]
    pub excerpt_from: Option<Duration>,
}

/// The client library and settings, as inferred from the application's requests.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ClientProfile {
    /// The library name and version (`apache-kafka-java 4.4.0`), or the `client.id` if the client
    /// does not report them (KIP-511).
    pub library: Option<String>,
    /// The `acks` setting of the producers that write the results; -1 only if all of them use it.
    pub acks: Option<i16>,
    /// Whether the producer that writes the results uses `enable.idempotence`.
    pub is_idempotent: bool,
    /// `transactional.id`
    pub transactional_id: Option<String>,
    /// The `group.id` of each group that the application joined.
    pub groups: BTreeSet<String>,
    /// The longest `session.timeout.ms`.
    #[serde(rename = "session_timeout", serialize_with = "crate::time::millis_as_seconds")]
    pub session_timeout_ms: Option<i32>,
    /// The longest `max.poll.interval.ms`.
    #[serde(rename = "max_poll_interval", serialize_with = "crate::time::millis_as_seconds")]
    pub max_poll_interval_ms: Option<i32>,
    /// Whether `isolation.level` is `read_committed`; `None` if unknown.
    pub reads_committed: Option<bool>,
    /// The number of requests, keyed by API name.
    pub requests: BTreeMap<&'static str, u64>,
    /// Like `requests`, without those that the application repeated after it had finished its work.
    #[serde(skip)]
    pub busy_requests: BTreeMap<&'static str, u64>,
    /// The number of Produce requests that carried results, keyed by topic.
    pub output_requests: BTreeMap<String, u64>,
    /// The topics that the application tried to create.
    pub created_topics: BTreeSet<String>,
    /// The topics that the application used, but that neither it nor the scenario creates.
    pub missing_topics: Vec<String>,
    /// Whether the application reported any result as `done`.
    pub has_reports: bool,
    /// The topics that the application used.
    pub topics: BTreeSet<String>,
    /// Whether the application sent a request to `REHEARSAL_URL`.
    pub reports_by_http: bool,
}

/// A line that the application printed.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct OutputLine {
    /// The time at which the line was printed, relative to the start of the run.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
    /// The application instance that printed the line.
    pub node: String,
    /// The content of the line.
    pub text: String,
}

impl OutputLine {
    /// A line printed by the instance `node`.
    pub fn new(at: Duration, node: String, text: String) -> Self {
        Self { at, node, text }
    }
}

impl ClientProfile {
    /// The library and its settings, using the Java client's property names.
    fn words(&self) -> String {
        let mut words: Vec<_> = self.library.iter().cloned().collect();
        if let Some(acks) = self.acks {
            words.push(if acks < 0 { "acks=all".to_owned() } else { format!("acks={acks}") });
            words.push(format!("enable.idempotence={}", self.is_idempotent));
        }
        if let Some(id) = &self.transactional_id {
            words.push(format!("transactional.id={id}"));
        }
        for id in &self.groups {
            words.push(format!("group.id={id}"));
        }
        if let Some(ms) = self.session_timeout_ms {
            words.push(format!("session.timeout.ms={ms}"));
        }
        if let Some(ms) = self.max_poll_interval_ms {
            // Only some libraries derive this from `max.poll.interval.ms`.
            words.push(format!("rebalance.timeout.ms={ms}"));
        }
        if let Some(reads_committed) = self.reads_committed {
            let level = if reads_committed { "read_committed" } else { "read_uncommitted" };
            words.push(format!("isolation.level={level}"));
        }
        words.join(", ")
    }
}

impl ApplicationReport {
    /// Labelled fields for the terminal and the HTML report.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = vec![
            ("injected", self.call_faults.join("; ")),
            ("cause", self.reason.clone().unwrap_or_default()),
            ("fix", self.mitigation.clone().unwrap_or_default()),
            ("results", self.summary.clone()),
            ("client", self.client.words()),
        ];
        if self.reason.is_none() && !self.verified.is_empty() {
            facts.push(("verified", self.verified.join("; ")));
            facts.push(("untested", self.not_verified.join("; ")));
        }
        facts.retain(|(_, text)| !text.is_empty());

        let clock = if self.has_real_clock {
            REAL_CLOCK
        } else if self.has_real_dependency {
            REAL_DEPENDENCY
        } else {
            SIMULATED_CLOCK
        };
        facts.push(("clock", clock.to_owned()));
        facts.extend(self.notes.iter().map(|note| ("note", note.clone())));
        facts
    }

    /// Formats the labelled fields, followed by `shown` lines of output.
    pub fn render(&self, shown: usize, style: &Style) -> String {
        let mut text: String =
            self.facts().iter().map(|(label, text)| labelled(label, text, style)).collect();
        if let Some(draft) = &self.contract_draft {
            let advice =
                "if this is intended, add it to your options file (`rehearsal test FILE`):";
            text += &labelled("contract", advice, style);
            // The lines are not wrapped, so that they can be copied.
            text.extend(draft.lines().map(|line| format!("{:11}{line}\n", "")));
        }
        let from = self.excerpt_from.unwrap_or(Duration::MAX);
        let first = self.output.partition_point(|line| line.at < from);
        // Start earlier if fewer than `shown` lines follow.
        let first = first.min(self.output.len().saturating_sub(shown));
        for (index, line) in self.output[first..].iter().take(shown).enumerate() {
            let start: String = line.text.chars().take(OUTPUT_LINE_CHARS_MAX).collect();
            text += &labelled(if index == 0 { "output" } else { "" }, &format!("| {start}"), style);
        }
        text
    }
}

/// Wraps `text` to the right of a column of labels.
pub fn labelled(label: &str, text: &str, style: &Style) -> String {
    style.wrap_after(&format!("  {label:9}"), text)
}
