//! A what-if question: which nodes fail, how they fail, and the client workload.

use std::ops::RangeInclusive;

use cluster::TopicName;
use machine::Duration;
use scenario::build::{self, Step};
use scenario::client::Acks;
use scenario::selector::Selector;
use scenario::time;
use serde::Serialize;

/// The maximum partition count. More partitions would only slow the simulation down.
const PARTITIONS_MAX: i32 = 1_000;
const REPLICAS_MAX: i32 = 99;
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The default delay before a node that lost its disk is restarted.
const NEW_DISK_AFTER: Duration = Duration::from_secs(30);
/// The delay before Kubernetes restarts an exited container (its initial back-off).
pub(super) const POD_RESTART_AFTER: Duration = Duration::from_secs(10);

/// A what-if question about a cluster.
#[derive(Clone, Debug)]
pub struct Question {
    /// The failing nodes, as scenario language selectors. Multiple selectors fail in sequence.
    pub lose: Vec<String>,
    /// How the nodes fail.
    pub how: FailureMode,
    /// When the nodes return, relative to the first failure; `None` for never.
    pub return_after: Option<Duration>,
    /// The follower lag at the first failure, simulated by blocking replication for this duration.
    pub followers_behind: Option<Duration>,
    /// How long to observe the cluster after the last event; `None` to derive it from the timeouts
    /// of the cluster.
    pub observe_for: Option<Duration>,
    /// The topic that clients use; `None` for all topics of the cluster.
    pub topic: Option<TopicSpec>,
    /// The producer's `acks` setting.
    pub acks: Acks,
    /// The seeds to run.
    pub seeds: RangeInclusive<u64>,
    /// The command line that asked the question, for the header of the generated scenario.
    pub command_line: String,
}

impl Question {
    /// Whether the failed nodes are restarted.
    pub(super) fn nodes_return(&self) -> bool {
        self.how == FailureMode::Restart || self.returns_after().is_some()
    }

    /// When the nodes return. Nodes that lose their disks always return, because the empty disk has
    /// no effect until they do.
    pub(super) fn returns_after(&self) -> Option<Duration> {
        match self.return_after {
            None if self.how == FailureMode::Wipe => Some(NEW_DISK_AFTER),
            stated => stated,
        }
    }
}

/// Parses `acks` as Kafka's producer does.
///
/// # Errors
/// A hint that lists the valid values.
pub fn parse_acks(text: &str) -> Result<Acks, String> {
    match text {
        "all" | "-1" => Ok(Acks::All),
        "1" => Ok(Acks::Leader),
        "0" => Ok(Acks::None),
        _ => Err("choose one of all, 1, 0".to_owned()),
    }
}

pub(super) fn acks_name(acks: Acks) -> &'static str {
    match acks {
        Acks::All => "all",
        Acks::Leader => "1",
        Acks::None => "0",
    }
}

/// A limitation that is reported with every disk loss result.
pub(super) const COPYING_TIME: &str = "the time to re-replicate data to a new disk (simulated \
     topics hold only a few records, so a real replica is out of sync for much longer)";

impl Default for Question {
    fn default() -> Self {
        Self {
            lose: Vec::new(),
            how: FailureMode::default(),
            return_after: None,
            followers_behind: None,
            observe_for: None,
            topic: None,
            acks: Acks::default(),
            seeds: 1..=5,
            command_line: "rehearsal what-if".to_owned(),
        }
    }
}

/// How nodes fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureMode {
    /// The process is killed (`kill -9`): its connections are reset, the page cache survives.
    #[default]
    Kill,
    /// The process is stopped (SIGTERM) and shuts down cleanly.
    Stop,
    /// A rolling restart: each node is stopped (SIGTERM) and restarted once the previous node has
    /// rejoined and all replicas are in sync.
    Restart,
    /// The machine loses power: no connection is reset, and unsynced data is lost.
    PowerLoss,
    /// The process is paused and keeps all its connections.
    Pause,
    /// The process keeps running but is partitioned from all other nodes.
    Isolate,
    /// The process is killed and restarts with an empty disk.
    Wipe,
}

impl FailureMode {
    /// All failure modes.
    pub const ALL: [Self; 7] = [
        Self::Kill,
        Self::Stop,
        Self::Restart,
        Self::PowerLoss,
        Self::Pause,
        Self::Isolate,
        Self::Wipe,
    ];

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Restart => "restart",
            Self::PowerLoss => "power-loss",
            Self::Pause => "pause",
            Self::Isolate => "isolate",
            Self::Wipe => "wipe",
        }
    }

    /// The step that makes these nodes fail.
    pub(super) fn fail(self, nodes: Selector) -> Step {
        match self {
            Self::Kill => build::kill(nodes),
            Self::Stop | Self::Restart => build::stop(nodes),
            Self::PowerLoss => build::power_loss(nodes),
            Self::Pause => build::pause(nodes),
            Self::Isolate => build::isolate(nodes),
            Self::Wipe => build::wipe(nodes),
        }
    }

    /// The step that brings these nodes back.
    pub(super) fn undo(self, nodes: Selector) -> Step {
        match self {
            Self::Pause => build::resume(nodes),
            Self::Isolate => build::reconnect(nodes),
            _ => build::start(nodes).general(),
        }
    }

    pub(super) const fn participle(self) -> &'static str {
        match self {
            Self::Kill => "killed",
            Self::Stop => "stopped",
            Self::Restart => "restarted one at a time",
            Self::PowerLoss => "hit by a power failure",
            Self::Pause => "paused",
            Self::Isolate => "isolated from the network",
            Self::Wipe => "hit by a disk failure",
        }
    }
}

/// A topic with optional settings: `orders`, or `orders:3:3:2` with partitions, replication factor
/// and min.insync.replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSpec {
    /// The name of the topic.
    pub name: TopicName,
    /// The number of partitions, if given.
    pub partitions: Option<i32>,
    /// The replication factor, if given.
    pub replication_factor: Option<i16>,
    /// `min.insync.replicas`, if given.
    pub min_in_sync: Option<i16>,
}

impl std::str::FromStr for TopicSpec {
    type Err = String;

    /// `NAME[:PARTITIONS[:REPLICATION-FACTOR[:MIN-ISR]]]`
    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = text.split(':');
        let name = parts.next().unwrap_or_default().trim();
        let name = name.parse().map_err(|_| format!("`{name}` is not a valid topic name"))?;
        let partitions = parse_count(parts.next(), "the number of partitions", PARTITIONS_MAX)?;
        let replication_factor = parse_count(parts.next(), "the replication factor", REPLICAS_MAX)?
            .map(|count| count as i16);
        let min_in_sync = parse_count(parts.next(), "min.insync.replicas", REPLICAS_MAX)?
            .map(|count| count as i16);

        match parts.next() {
            Some(_) => {
                Err(format!("`{text}`: expected NAME:PARTITIONS:REPLICATION-FACTOR:MIN-ISR"))
            }
            None => Ok(Self { name, partitions, replication_factor, min_in_sync }),
        }
    }
}

/// Parses an optional part of a [`TopicSpec`].
fn parse_count(part: Option<&str>, what: &str, max: i32) -> Result<Option<i32>, String> {
    let Some(part) = part else { return Ok(None) };
    match part.trim().parse() {
        Ok(count) if (1..=max).contains(&count) => Ok(Some(count)),
        _ => Err(format!("`{part}`: {what} must be a number from 1 to {max}")),
    }
}

/// Parses a duration such as `40s`, `1500ms` or `2m`, as in scenarios. The maximum is one day.
///
/// # Errors
/// A description of the valid syntax.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    match time::parse_duration(text.trim()) {
        Some(span) if span > Duration::ZERO && span <= DURATION_MAX => Ok(span),
        _ => {
            Err(format!("`{text}` is not a duration; use a value such as `40s`, `1500ms` or `2m`"))
        }
    }
}
