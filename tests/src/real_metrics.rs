//! The recordings of real Kafka's metrics, which `cargo xtask record-metrics` makes.

use std::path::{Path, PathBuf};

use machine::{Metric, MetricSource};

/// Each scenario in `tests/corpus/metrics` is recorded on these versions.
pub const KAFKA_VERSIONS: [&str; 2] = ["4.4.0-kraft", "3.9.2-zookeeper"];

/// Kafka's own metrics, except those whose values depend on timing or on random ids.
pub fn compared_metrics() -> impl Iterator<Item = Metric> {
    use Metric::{CurrentEpoch, CurrentLeader, Errors, LastAppliedRecordLag};
    Metric::ALL.iter().copied().filter(|metric| {
        matches!(metric.source(), MetricSource::MBean(_) | MetricSource::Attribute(_))
            && ![Errors, LastAppliedRecordLag, CurrentLeader, CurrentEpoch].contains(metric)
    })
}

/// The file that holds a scenario's recording on one version.
pub fn recording_path(scenario: &Path, kafka_version: &str) -> PathBuf {
    scenario.with_extension(format!("{kafka_version}.txt"))
}
