//! The configs of a topic that say which timestamps its records may have, and how a leader changes
//! their batches.

use kafka_wire::record_batch::Compression;

use super::config_type::ConfigType;

pub(super) const TIMESTAMP_BEFORE_MAX: &str = "message.timestamp.before.max.ms";
pub(super) const TIMESTAMP_AFTER_MAX: &str = "message.timestamp.after.max.ms";
const TIMESTAMP_DIFFERENCE_MAX: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";
const COMPRESSION_TYPE: &str = "compression.type";

/// Whether this key of topics or of brokers has an effect only with
/// [`super::KafkaConfig::applies_record_configs`].
pub fn is_record_key(name: &str) -> bool {
    matches!(
        name.strip_prefix("log.").unwrap_or(name),
        TIMESTAMP_BEFORE_MAX
            | TIMESTAMP_AFTER_MAX
            | TIMESTAMP_DIFFERENCE_MAX
            | TIMESTAMP_TYPE
            | COMPRESSION_TYPE
    )
}

/// The default accepts all timestamps, and keeps batches as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordConfig {
    /// `compression.type`; `None` for that of the producer
    pub compression: Option<Compression>,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub has_log_append_time: bool,
    /// `None` for 2^63-1, as in the next two.
    timestamp_difference_max_ms: Option<i64>,
    timestamp_before_max_ms: Option<i64>,
    timestamp_after_max_ms: Option<i64>,
}

impl RecordConfig {
    /// Sets a config of topics, if it is one of these.
    ///
    /// # Errors
    /// The message of Kafka's `ConfigException`.
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let limit = || {
            ConfigType::Long(0).check(name, value)?;
            Ok::<_, String>(value.parse().ok().filter(|ms| *ms < i64::MAX))
        };
        match name {
            COMPRESSION_TYPE => self.compression = Compression::of_broker_name(value),
            TIMESTAMP_TYPE => self.has_log_append_time = value == "LogAppendTime",
            TIMESTAMP_DIFFERENCE_MAX => self.timestamp_difference_max_ms = limit()?,
            TIMESTAMP_BEFORE_MAX => self.timestamp_before_max_ms = limit()?,
            TIMESTAMP_AFTER_MAX => self.timestamp_after_max_ms = limit()?,
            _ => {}
        }
        Ok(())
    }

    /// How far a timestamp may be in the past. The limit for both directions is older (KIP-937).
    pub fn timestamp_before_max_ms(&self) -> i64 {
        self.timestamp_before_max_ms.or(self.timestamp_difference_max_ms).unwrap_or(i64::MAX)
    }

    /// The same for the future.
    pub fn timestamp_after_max_ms(&self) -> i64 {
        self.timestamp_after_max_ms.or(self.timestamp_difference_max_ms).unwrap_or(i64::MAX)
    }
}
