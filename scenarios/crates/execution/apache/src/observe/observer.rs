//! The interface of the components that derive events from a process's activity.

use broker::config::KafkaConfig;
use bytes::Bytes;
use cluster::{LogDirs, Version};
use history::NodeEvent;
use machine::{DiskContents, Instant, WallTime};
use process::Activity;
use report::rule::Rule;
pub use runner::external::Program as Role;

use super::log_line::LogLine;
use super::wire::KafkaMessage;

/// The process that is being observed, and the destination of its events.
pub struct Observed<'a> {
    /// The node's name. All successive processes of a node have the same name.
    pub node: &'a str,
    pub role: &'a Role,
    /// The Kafka release whose jars the process runs.
    pub version: Version,
    pub now: Instant,
    /// The reading of the node's wall clock, which faults can set back.
    pub wall_time: WallTime,
    pub disk: &'a dyn DiskContents,
    /// The events of this node, in order.
    pub events: &'a mut Vec<NodeEvent>,
    /// Activity that an observer could not interpret. Any entry makes the run inconclusive.
    pub gaps: &'a mut Vec<String>,
}

impl Observed<'_> {
    pub fn emit(&mut self, event: impl Into<NodeEvent>) {
        self.events.push(event.into());
    }
}

pub fn log_dirs(config: &KafkaConfig) -> LogDirs {
    LogDirs::from_settings(|key| config.originals.get(key).map(String::as_str))
}

/// The rest of a file, which is empty if the file does not exist.
pub fn read_from(disk: &dyn DiskContents, path: &str, position: u64) -> Bytes {
    let length = disk.file_len(path).unwrap_or(0).saturating_sub(position);
    disk.bytes(path, position, length as usize).unwrap_or_default()
}

/// Derives the events of one subsystem. One instance sees all processes of a run.
pub trait Observer {
    /// The names of the invariants for which this observer's events are sufficient.
    fn invariants(&self) -> &'static [Rule];

    fn on_activity(&mut self, _: &Activity, _: &mut Observed<'_>) {}

    /// Called after [`Self::on_activity`] for a line that a logger wrote.
    fn on_log_line(&mut self, _: &LogLine<'_>, _: &mut Observed<'_>) {}

    /// Called after [`Self::on_activity`] for the last byte of a Kafka request or response.
    fn on_message(&mut self, _: &KafkaMessage, _: &mut Observed<'_>) {}
}
