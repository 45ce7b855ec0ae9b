//! The metrics of a run, as a monitoring system would have scraped them at regular intervals.

use serde::Serialize;

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Metrics {
    /// The time of the first scrape, in µs.
    pub from: u64,
    /// The time between two scrapes, in µs.
    pub interval: u64,
    pub scrapes: u32,
    /// The time at which the cluster had started, in µs; `None` if it never did.
    pub ready_at: Option<u64>,
    /// Whether the metrics with one series per partition were scraped.
    pub has_partitions: bool,
    /// The metrics that have a series, in display order.
    pub definitions: Vec<MetricDefinition>,
    /// The series, ordered by metric, node and labels.
    pub series: Vec<Series>,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct MetricDefinition {
    /// The name in JMX or, for a metric that Kafka does not report itself, in Prometheus.
    pub name: &'static str,
    pub description: &'static str,
    pub is_counter: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Series {
    /// See [`MetricDefinition::name`].
    pub metric: &'static str,
    /// The node, client or group that the series belongs to; empty for the whole cluster.
    pub node: String,
    pub labels: Vec<(&'static str, String)>,
    /// Each value with the number of the scrape from which it applies. `None` means that the series
    /// is absent, as it is before the first entry.
    pub changes: Vec<(u32, Option<i64>)>,
}

impl Metrics {
    /// The time of a scrape, in µs.
    pub fn time_of(&self, scrape: u32) -> u64 {
        self.from + u64::from(scrape) * self.interval
    }

    /// The last scrape at or before a time in µs, or else the first scrape.
    pub fn scrape_at(&self, at: u64) -> u32 {
        let scrape = at.saturating_sub(self.from) / self.interval.max(1);
        u32::try_from(scrape).unwrap_or(u32::MAX).min(self.scrapes.saturating_sub(1))
    }
}

impl Series {
    pub fn value_at(&self, scrape: u32) -> Option<i64> {
        let count = self.changes.partition_point(|(from, _)| *from <= scrape);
        self.changes[..count].last()?.1
    }

    pub fn label(&self, name: &str) -> Option<&str> {
        self.labels.iter().find(|(label, _)| *label == name).map(|(_, value)| value.as_str())
    }

    /// The partition that the series is about, such as `orders-0`.
    pub fn partition(&self) -> Option<String> {
        Some(format!("{}-{}", self.label("topic")?, self.label("partition")?))
    }
}
