//! Log recovery during a broker's startup.

use std::collections::BTreeMap;

use broker::event::{BrokerEvent, RecoveredLog};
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
    pub fn new(log_dir: &str, disk: &dyn DiskContents) -> Self {
        let clean_shutdown = disk.file_len(&format!("{log_dir}/.kafka_cleanshutdown")).is_some();
        Self { clean_shutdown, ranges: BTreeMap::new(), snapshots: BTreeMap::new() }
    }

    /// Reads a "Completed load of" message. Kafka 2.5 has a format of its own.
    pub fn log_loaded(&mut self, message: &str) -> Option<()> {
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
        log_dir: &str,
        cx: &mut Observed<'_>,
    ) -> BTreeMap<TopicPartition, Partition> {
        let high_watermarks = read_checkpoint(cx.disk, log_dir, files::HIGH_WATERMARKS);
        let recovery_points = read_checkpoint(cx.disk, log_dir, files::RECOVERY_POINTS);

        let mut partitions = BTreeMap::new();
        let mut replicas = Vec::new();
        for (name, ranges) in self.ranges {
            let mut log = Log::new(log_dir, name.clone());
            let Some(stored_end) = files::log_end(cx.disk, &log.dir) else { continue };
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

        let clean_shutdown = self.clean_shutdown;
        cx.emit(BrokerEvent::LogsLoaded { clean_shutdown, replicas: replicas.into() });
        partitions
    }
}
