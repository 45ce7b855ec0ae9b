//! Writes metrics in the OpenMetrics text format.

use std::collections::BTreeMap;
use std::fmt::Write;

use machine::{Metric, MetricKind, Sample};
use report::metrics::Metrics;

use crate::exporter::{Exporter, Naming, series_id};

/// The `Content-Type` of OpenMetrics.
pub const OPEN_METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

const END: &str = "# EOF\n";

/// The `TYPE` and `HELP` lines. A counter's samples must end in `_total`, which its family name
/// omits, so a counter with any other name has no type.
fn family_header(metric: Metric, name: &str) -> String {
    let (family, kind) = match (metric.kind(), name.strip_suffix("_total")) {
        (MetricKind::Gauge, _) => (name, "gauge"),
        (MetricKind::Counter, Some(family)) => (family, "counter"),
        (MetricKind::Counter, None) => (name, "unknown"),
    };
    format!("# TYPE {family} {kind}\n# HELP {family} {}\n", metric.description())
}

/// All scrapes of a run. The timestamps are simulated seconds, so a run begins at the Unix epoch.
pub fn time_series(metrics: &Metrics, exporter: &Exporter) -> String {
    let mut text = String::new();
    for family in metrics.series.chunk_by(|series, next| series.metric == next.metric) {
        let metric = Metric::named(family[0].metric).expect("every series belongs to a metric");
        let Some(name) = exporter.naming.name_of(metric) else { continue };
        text += &family_header(metric, &name);
        for series in family {
            let id = series_id(&name, &exporter.labels_of(series));
            for scrape in 0..metrics.scrapes {
                let Some(value) = series.value_at(scrape) else { continue };
                let ms = metrics.time_of(scrape) / 1_000;
                writeln!(text, "{id} {value} {}.{:03}", ms / 1_000, ms % 1_000)
                    .expect("writing to a string cannot fail");
            }
        }
    }
    text + END
}

/// One scrape of some running nodes, each with its name, which becomes the label `node`.
pub fn current_samples(nodes: &[(String, Vec<Sample>)], naming: Naming) -> String {
    let mut families: BTreeMap<Metric, Vec<_>> = BTreeMap::new();
    for (node, samples) in nodes {
        for sample in samples {
            families.entry(sample.metric).or_default().push((node, sample));
        }
    }

    let mut text = String::new();
    for (metric, samples) in families {
        let Some(name) = naming.name_of(metric) else { continue };
        text += &family_header(metric, &name);
        for (node, sample) in samples {
            let mut labels = BTreeMap::new();
            for (label, value) in sample.labels.pairs() {
                labels.insert(naming.label_name(label), value);
            }
            labels.insert("node".to_owned(), node.clone());
            writeln!(text, "{} {}", series_id(&name, &labels), sample.value)
                .expect("writing to a string cannot fail");
        }
    }
    text + END
}
