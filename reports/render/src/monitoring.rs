//! Formats a run's requests and metrics for the terminal.

use std::ops::RangeInclusive;

use report::metrics::{Metrics, Series};
use report::requests::Exchange;
use report::style::{Paint, Style, escape_control_chars, format_length, group_digits};

/// A series with more changes than this is summarised.
const LISTED_CHANGES_MAX: usize = 6;

/// Formats a time as the log does: `15.512s`.
fn timestamp(micros: u64) -> String {
    format!("{}.{:03}s", micros / 1_000_000, micros / 1_000 % 1_000)
}

fn latency(micros: u64) -> String {
    if micros < 1_000_000 {
        format!("{:.1} ms", micros as f64 / 1e3)
    } else {
        format_length(micros)
    }
}

/// Formats a request on one line, and its outcome on the next. Lines are not wrapped, so that
/// `grep` finds all of a message.
pub fn describe_exchange(exchange: &Exchange, style: &Style) -> String {
    let Exchange { sent, from, to, api, request, repeats, .. } = exchange;
    let version = exchange.version.map(|version| format!(" v{version}")).unwrap_or_default();
    let first = format!("[{}] {from} → {to} {api}{version} {request}", timestamp(*sent));

    let after =
        exchange.ended.map(|at| format!(" after {}", latency(at - sent))).unwrap_or_default();
    let errors = style.paint(Paint::Failure, &exchange.errors.join(", "));
    let mut outcome = match (&exchange.response, exchange.errors.is_empty()) {
        (Some(response), true) => format!("OK{after} {}", escape_control_chars(response)),
        (Some(response), false) => format!("{errors}{after} {}", escape_control_chars(response)),
        (None, true) => "no response is expected".to_owned(),
        (None, false) => format!("no response{after}: {errors}"),
    };

    if *repeats > 0 {
        let until = timestamp(exchange.last_sent);
        outcome = format!(
            "{} (and {} similar until {until})",
            outcome.trim_end(),
            group_digits(*repeats)
        );
    }
    format!("{}\n    ← {}\n", escape_control_chars(&first).trim_end(), outcome.trim_end())
}

/// Lists the values of `series` in a range of scrapes, grouped by metric.
pub fn describe_series(
    metrics: &Metrics,
    series: &[&Series],
    scrapes: RangeInclusive<u32>,
    style: &Style,
) -> String {
    let from = format_length(metrics.time_of(*scrapes.start()));
    let to = format_length(metrics.time_of(*scrapes.end()));
    let title = if scrapes.start() == scrapes.end() {
        format!("Metrics at {from}")
    } else {
        format!("Metrics from {from} to {to}, scraped every {}", format_length(metrics.interval))
    };
    let mut text = format!("\n{}\n", style.paint(Paint::Bold, &title));
    if series.is_empty() {
        text += "  no selected metric changes\n";
    }

    for family in series.chunk_by(|series, next| series.metric == next.metric) {
        text += &format!("{}\n", family[0].metric);
        let width = family.iter().map(|series| series_name(series).len()).max().unwrap_or(0);
        for series in family {
            let label = format!("  {:<width$}  ", series_name(series));
            text += &style.wrap_after(&label, &describe_values(metrics, series, &scrapes));
        }
    }
    text
}

/// The node and the labels that distinguish a series from the others of its metric.
fn series_name(series: &Series) -> String {
    let mut labels = Vec::new();
    if let Some(partition) = series.partition() {
        if let Some(group) = series.label("consumergroup") {
            labels.push(group.to_owned());
        }
        labels.push(partition);
    } else {
        for (name, value) in &series.labels {
            if *name != "clientId" {
                labels.push(value.clone());
            }
        }
    }
    let is_anonymous = series.node.is_empty() && labels.is_empty();
    let node = if is_anonymous { "cluster" } else { &series.node };
    format!("{node} {}", labels.join(" ")).trim().to_owned()
}

fn value_text(value: Option<i64>) -> String {
    value.map_or("absent".to_owned(), |value| value.to_string())
}

fn change_text(metrics: &Metrics, scrape: u32, value: Option<i64>) -> String {
    format!("{} at {} s", value_text(value), metrics.time_of(scrape) as f64 / 1e6)
}

fn describe_values(metrics: &Metrics, series: &Series, scrapes: &RangeInclusive<u32>) -> String {
    let mut text = value_text(series.value_at(*scrapes.start()));
    let changes =
        series.changes.iter().filter(|(at, _)| at > scrapes.start() && scrapes.contains(at));
    let changes = Vec::from_iter(changes.copied());
    if changes.len() <= LISTED_CHANGES_MAX {
        for (scrape, value) in changes {
            text += &format!(" → {}", change_text(metrics, scrape, value));
        }
        return text;
    }

    let (last_scrape, last_value) = changes[changes.len() - 1];
    text += &format!(" → … → {}", change_text(metrics, last_scrape, last_value));
    // Searching backwards finds the first of equally high values.
    if let Some(&(scrape, highest)) = changes.iter().rev().max_by_key(|(_, value)| *value)
        && highest > last_value
    {
        text += &format!("; highest: {}", change_text(metrics, scrape, highest));
    }
    if let Some(&(scrape, _)) = changes.iter().find(|(_, value)| value.is_none()) {
        text += &format!("; {}", change_text(metrics, scrape, None));
    }
    text
}
