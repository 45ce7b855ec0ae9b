//! Gives a run a healthy past. A real Prometheus has been scraping for a long time when a fault
//! occurs, and rules with a range or an `offset` depend on that.

use std::collections::BTreeMap;

use machine::{Metric, MetricKind};
use report::metrics::{Metrics, Series};

/// Puts the first `scrapes` scrapes of `healthy` before those of `run`. Counters and offsets
/// continue from where that past ends.
pub(crate) fn with_history(run: &Metrics, healthy: &Metrics, scrapes: u32) -> Metrics {
    let pasts = BTreeMap::from_iter(healthy.series.iter().map(|series| (identity(series), series)));
    let mut extended = Vec::new();
    for series in &run.series {
        let mut changes = Vec::new();
        let mut growth = 0;
        if let Some(past) = pasts.get(&identity(series)) {
            changes.extend(past.changes.iter().filter(|(at, _)| *at < scrapes).copied());
            if is_cumulative(series) {
                growth = past.value_at(scrapes).unwrap_or(0) - past.value_at(0).unwrap_or(0);
            }
        }

        for (at, value) in &series.changes {
            changes.push((at + scrapes, value.map(|value| value + growth)));
        }
        extended.push(Series { changes, ..series.clone() });
    }
    Metrics { scrapes: run.scrapes + scrapes, series: extended, definitions: Vec::new(), ..*run }
}

/// A key that is equal for the same series in different runs.
fn identity(series: &Series) -> impl Ord {
    (series.metric, &series.node, &series.labels)
}

/// Moves the request errors that `healthy` counts in its first `scrapes` scrapes to before the run.
/// They come from the start of the simulated clients, which find no coordinator or leader yet.
pub(crate) fn hide_startup_errors(run: &mut Metrics, healthy: &Metrics, scrapes: u32) {
    for series in run.series.iter_mut().filter(|series| series.metric == Metric::Errors.name()) {
        // Kafka counts successful responses as the error `NONE`.
        if series.label("error") == Some("NONE") {
            continue;
        }

        let baseline = healthy.series.iter().find(|other| identity(other) == identity(series));
        let Some(settled) = baseline.and_then(|baseline| baseline.value_at(scrapes)) else {
            continue;
        };

        let count = series
            .changes
            .iter()
            .take_while(|(at, value)| *at <= scrapes && value.is_some_and(|value| value <= settled))
            .count();
        if let Some((_, last)) = series.changes[..count].last().copied() {
            series.changes.splice(..count, [(0, last)]);
        }
    }
}

fn is_cumulative(series: &Series) -> bool {
    Metric::named(series.metric).is_some_and(|metric| {
        metric.kind() == MetricKind::Counter
            || matches!(metric, Metric::CurrentOffset | Metric::GroupOffset)
    })
}
