//! Log recovery during a broker's startup.

use std::collections::BTreeMap;

use broker::event::{BrokerEvent, RecoveredLog};
use cluster::LogDirs;
use kafka_wire::id::{Offset, TopicPartition};
use machine::DiskContents;

use super::files;
use super::log::Log;
use super::partition::Partition;
use crate::observe::observer::Observed;
use crate::observe::text::value_after;

pub struct LogLoader {
    clean_shutdown: bool,
    /// The start and end offsets that Kafka logged. Logs that await deletion are loaded too, so a
    /// partition may have several entries.
    ranges: BTreeMap<TopicPartition, Vec<(Offset, Offset)>>,
    /// The offset of the producer snapshot that was loaded for each partition.
    pub snapshots: BTreeMap<TopicPartition, Offset>,
}

fn read_checkpoint(
    disk: &dyn DiskContents,
    log_dir: &str,
    file: &str,
) -> BTreeMap<TopicPartition, Offset> {
    BTreeMap::from_iter(files::checkpoint(disk, &format!("{log_dir}/{file}")))
}

impl LogLoader {
    pub fn new(dirs: &LogDirs, disk: &dyn DiskContents) -> Self {
        let clean_shutdown = dirs
            .data
            .iter()
            .all(|dir| disk.file_len(&format!("{dir}/.kafka_cleanshutdown")).is_some());
        Self { clean_shutdown, ranges: BTreeMap::new(), snapshots: BTreeMap::new() }
    }

    /// Reads a "Completed load of" message. Kafka 2.5 has a format of its own.
    pub fn log_loaded(&mut self, message: &str) -> Option<()> {
        if value_after::<String>(message, "Log(dir=")
            .is_some_and(|dir| dir.ends_with(files::FUTURE_SUFFIX))
        {
            return Some(());
        }
        let (partition, labels) = match value_after::<String>(message, " topic=") {
            Some(topic) => {
                let partition = TopicPartition::new(topic, value_after(message, " partition=")?);
                (partition, ["logStartOffset=", "logEndOffset="])
            }
            None => (value_after(message, " partition=")?, ["start offset ", "end offset "]),
        };
        let [start, end] = labels.map(|label| value_after(message, label).map(Offset));
        self.ranges.entry(partition).or_default().push((start?, end?));
        Some(())
    }

    pub fn finish(
        self,
        dirs: &LogDirs,
        cx: &mut Observed<'_>,
    ) -> BTreeMap<TopicPartition, Partition> {
        let mut partitions = BTreeMap::new();
        let mut replicas = Vec::new();
        for log_dir in &dirs.data {
            replicas.extend(self.read_directory(log_dir, dirs, &mut partitions, cx));
        }
        let clean_shutdown = self.clean_shutdown;
        cx.emit(BrokerEvent::LogsLoaded { clean_shutdown, replicas: replicas.into() });
        partitions
    }

    /// Adds the replicas that Kafka has loaded from one directory to `partitions`.
    fn read_directory(
        &self,
        log_dir: &str,
        dirs: &LogDirs,
        partitions: &mut BTreeMap<TopicPartition, Partition>,
        cx: &mut Observed<'_>,
    ) -> Vec<RecoveredLog> {
        let high_watermarks = read_checkpoint(cx.disk, log_dir, files::HIGH_WATERMARKS);
        let recovery_points = read_checkpoint(cx.disk, log_dir, files::RECOVERY_POINTS);

        let entries = cx.disk.entries(log_dir);
        let mut names: Vec<TopicPartition> =
            entries.iter().filter_map(|entry| entry.parse().ok()).collect();
        names.retain(|name| *name.topic != *files::METADATA_TOPIC);
        names.sort();

        let mut replicas = Vec::new();
        for name in names {
            let mut log = Log::new(log_dir, name.clone());
            let Some(stored_end) = files::log_end(cx.disk, &log.dir) else { continue };
            // Kafka skips the logs of a directory that fails during startup.
            let ranges = self.ranges.get(&name);
            log.report_location(dirs, ranges.is_none(), cx);
            let Some(ranges) = ranges else { continue };
            log.check_is_only_copy(dirs, cx);
            let range = ranges.iter().find(|(_, end)| *end == stored_end);
            (log.start, log.end) = *range.unwrap_or(&ranges[0]);
            // Kafka restores the high watermark when the replica gets a role, and logs it then.
            let checkpointed = high_watermarks.get(&name).copied().unwrap_or_default();
            log.high_watermark = checkpointed.min(log.end).max(log.start);

            let topic_id = files::topic_id(cx.disk, &log.dir).unwrap_or_default();
            replicas.push(RecoveredLog {
                partition: name.clone(),
                topic_id,
                start: log.start,
                end: log.end,
                high_watermark: log.high_watermark,
                recovery_point: recovery_points.get(&name).copied().unwrap_or_default(),
                epochs: log.scan(cx.disk).into(),
            });

            let snapshot = self.snapshots.get(&name).copied();
            let log_start = log.start;
            cx.emit(BrokerEvent::ProducerStateLoaded {
                partition: name.clone(),
                snapshot,
                log_start,
            });
            partitions.insert(name, Partition::new(log, topic_id));
        }
        replicas
    }
}
