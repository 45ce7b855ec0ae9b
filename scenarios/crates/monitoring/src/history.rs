//! Gives a run a healthy past. A real Prometheus has been scraping for a long time when a fault
//! occurs, and rules with a range or an `offset` depend on that.

use std::collections::BTreeMap;

use machine::{Metric, MetricKind};
use report::metrics::{Metrics, Series};

/// Puts the first `scrapes` scrapes of `healthy` before those of `run`. Counters and offsets
/// continue from where that past ends.
pub(crate) fn with_history(run: &Metrics, healthy: &Metrics, scrapes: u32) -> Metrics {
    let key = |series: &Series| (series.metric, series.node.clone(), series.labels.clone());
    let pasts = BTreeMap::from_iter(healthy.series.iter().map(|series| (key(series), series)));
    let extend = |series: &Series| {
        let past = pasts.get(&key(series));
        let growth = past
            .filter(|_| is_cumulative(series))
            .map_or(0, |past| past.value_at(scrapes).unwrap_or(0) - past.value_at(0).unwrap_or(0));
        let earlier = past.into_iter().flat_map(|past| &past.changes);
        let mut changes = Vec::from_iter(earlier.filter(|(at, _)| *at < scrapes).copied());
        changes.extend(
            series.changes.iter().map(|(at, value)| (at + scrapes, value.map(|it| it + growth))),
        );
        Series { changes, ..series.clone() }
    };
    let series = run.series.iter().map(extend).collect();
    Metrics { scrapes: run.scrapes + scrapes, series, definitions: Vec::new(), ..*run }
}

fn is_cumulative(series: &Series) -> bool {
    Metric::named(series.metric).is_some_and(|metric| {
        metric.kind() == MetricKind::Counter
            || matches!(metric, Metric::CurrentOffset | Metric::GroupOffset)
    })
}
