//! What a run says about the user's application.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

use crate::style::Style;
use crate::time::seconds;

const SIMULATED_CLOCK: &str = "simulated: waiting takes time, and computing takes none";
const REAL_CLOCK: &str = "real: the same seed gives the same faults, but not the same run";

/// The results of the application under test.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ApplicationReport {
    /// Its name in the scenario.
    pub name: String,
    /// Whether it ran on the real clock, so that the run is not reproducible.
    pub has_real_clock: bool,
    /// Why the simulated clock could not hold the program.
    pub escape: Option<String>,
    /// `243 records of orders have 250 results in invoices`
    pub summary: String,
    /// How many inputs it was given; without an input, how many records it has announced.
    pub records: u64,
    /// What the wire shows about the first record of the first violation.
    pub reason: Option<String>,
    /// The setting that has decided, or the habit to change.
    pub remedy: Option<String>,
    /// Whether a known bug of its client library has kept it from getting going again.
    pub is_stalled_by_library: bool,
    /// Ids of records, by the name of the check that they fail.
    pub failed_records: BTreeMap<&'static str, Vec<String>>,
    /// How often it has exited with an error without being asked to stop.
    pub crashes: u64,
    /// Further observations, and limits of the result.
    pub notes: Vec<String>,
    /// Its Kafka client and settings.
    pub client: ClientProfile,
    /// Its last lines.
    pub output: Vec<OutputLine>,
}

/// What the requests of a program tell about it.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ClientProfile {
    /// `apache-kafka-java 4.4.0`. Of a client that does not say that (KIP-511), its `client.id`.
    pub library: Option<String>,
    /// Of the producer of its results.
    pub acks: Option<i16>,
    /// Whether that producer uses `enable.idempotence`.
    pub is_idempotent: bool,
    /// `transactional.id`
    pub transactional_id: Option<String>,
    /// `group.id`
    pub group: Option<String>,
    /// `session.timeout.ms`
    pub session_timeout_ms: Option<i32>,
    /// `max.poll.interval.ms`
    pub max_poll_interval_ms: Option<i32>,
    /// Whether `isolation.level` is `read_committed`; `None` if unknown.
    pub reads_committed: Option<bool>,
    /// How many of each API.
    pub requests: BTreeMap<&'static str, u64>,
    /// How many Produce requests were for its output.
    pub output_requests: u64,
    /// The topics that it used.
    pub topics: BTreeSet<String>,
    /// Whether it has called `REHEARSAL_URL`.
    pub reports_by_http: bool,
}

/// A line that the application printed.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct OutputLine {
    /// When it was printed, since the start of the run.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
    /// The instance that printed it.
    pub node: String,
    /// The content of the line.
    pub text: String,
}

impl OutputLine {
    /// A line of an instance.
    pub fn new(at: Duration, node: String, text: String) -> Self {
        Self { at, node, text }
    }
}

impl ClientProfile {
    /// The library, and its settings by their Java names.
    fn words(&self) -> String {
        let mut words: Vec<_> = self.library.iter().cloned().collect();
        if let Some(acks) = self.acks {
            words.push(if acks < 0 { "acks=all".to_owned() } else { format!("acks={acks}") });
            words.push(format!("enable.idempotence={}", self.is_idempotent));
        }
        words.extend(self.transactional_id.iter().map(|id| format!("transactional.id={id}")));
        words.extend(self.group.iter().map(|id| format!("group.id={id}")));
        words.extend(self.session_timeout_ms.map(|ms| format!("session.timeout.ms={ms}")));
        words.extend(self.max_poll_interval_ms.map(|ms| format!("max.poll.interval.ms={ms}")));
        if let Some(reads_committed) = self.reads_committed {
            let level = if reads_committed { "read_committed" } else { "read_uncommitted" };
            words.push(format!("isolation.level={level}"));
        }
        words.join(", ")
    }
}

impl ApplicationReport {
    /// Labels with their texts, for the terminal and the page.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = vec![
            ("why", self.reason.clone().unwrap_or_default()),
            ("to mend", self.remedy.clone().unwrap_or_default()),
            ("results", self.summary.clone()),
            ("client", self.client.words()),
        ];
        facts.retain(|(_, text)| !text.is_empty());
        let clock = if self.has_real_clock { REAL_CLOCK } else { SIMULATED_CLOCK };
        facts.push(("clock", clock.to_owned()));
        facts.extend(self.notes.iter().map(|note| ("note", note.clone())));
        facts
    }

    /// The facts, and so many last lines of the program.
    pub fn render(&self, shown: usize, style: &Style) -> String {
        let mut text: String =
            self.facts().iter().map(|(label, text)| labelled(label, text, style)).collect();
        let last = &self.output[self.output.len().saturating_sub(shown)..];
        for (index, line) in last.iter().enumerate() {
            let start: String = line.text.chars().take(240).collect();
            text +=
                &labelled(if index == 0 { "printed" } else { "" }, &format!("| {start}"), style);
        }
        text
    }
}

/// Wraps `text` to the right of a column of labels.
pub fn labelled(label: &str, text: &str, style: &Style) -> String {
    style.wrap_after(&format!("  {label:9}"), text)
}
