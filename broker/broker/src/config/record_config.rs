//! The topic configs that restrict record timestamps and control how the leader rewrites batches.

use std::ops::RangeInclusive;

use kafka_wire::record_batch::Compression;

use super::definition::parse_non_negative;

pub(super) const TIMESTAMP_BEFORE_MAX: &str = "message.timestamp.before.max.ms";
pub(super) const TIMESTAMP_AFTER_MAX: &str = "message.timestamp.after.max.ms";
const TIMESTAMP_DIFFERENCE_MAX: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";
const COMPRESSION_TYPE: &str = "compression.type";

/// Whether this topic or broker config is part of [`RecordConfig`]. Those that rewrite a batch take
/// effect only if [`super::KafkaConfig::applies_record_configs`] is set.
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
    /// `compression.type`; `None` keeps the producer's codec
    pub compression: Option<Compression>,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub has_log_append_time: bool,
    /// `None` represents 2^63-1, here and in the next two fields.
    timestamp_difference_max_ms: Option<i64>,
    timestamp_before_max_ms: Option<i64>,
    timestamp_after_max_ms: Option<i64>,
}

impl RecordConfig {
    /// Sets a topic config if it is a record config.
    ///
    /// # Errors
    /// Returns the message of Kafka's `ConfigException` if the value is invalid.
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let limit = || parse_non_negative(name, value).map(|ms| (ms < i64::MAX).then_some(ms));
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

    /// The timestamps that a leader accepts at `now`, in milliseconds. Each limit falls back to the
    /// older config for both directions (KIP-937).
    #[inline]
    pub fn valid_timestamps(&self, now: i64) -> RangeInclusive<i64> {
        let limit = |own: Option<i64>| own.or(self.timestamp_difference_max_ms).unwrap_or(i64::MAX);
        now.saturating_sub(limit(self.timestamp_before_max_ms))
            ..=now.saturating_add(limit(self.timestamp_after_max_ms))
    }
}
