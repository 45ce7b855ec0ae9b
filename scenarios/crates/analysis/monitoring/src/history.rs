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

/// Moves the request errors that `healthy` counts in its first `scrapes` scrapes to before the run.
/// They come from the start of the simulated clients, which find no coordinator or leader yet.
pub(crate) fn hide_startup_errors(run: &mut Metrics, healthy: &Metrics, scrapes: u32) {
    for series in run.series.iter_mut().filter(|series| series.metric == Metric::Errors.name()) {
        let is_same = |other: &&Series| {
            (other.metric, &other.node, &other.labels)
                == (series.metric, &series.node, &series.labels)
        };
        let settled = healthy.series.iter().find(is_same).and_then(|it| it.value_at(scrapes));
        let Some(settled) = settled.filter(|_| series.label("error") != Some("NONE")) else {
            continue;
        };
        let is_startup = |(at, value): &(u32, Option<i64>)| {
            *at <= scrapes && value.is_some_and(|value| value <= settled)
        };
        let count = series.changes.iter().take_while(|change| is_startup(change)).count();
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
