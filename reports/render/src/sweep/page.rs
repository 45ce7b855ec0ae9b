//! The overview of a sweep as an HTML page.

use report::batch::{Batch, FailureClass, FailureGroup, RunGroup};

use super::{bound, coverage_lines, remarks, runs_text, scope_rows, seeds_text};
use crate::html::{escape, overview_header, overview_page, with_code};

/// The width of the strip that shows where the seeds of a row lie, in pixels.
const STRIP_WIDTH: u64 = 240;

/// The overview. `run` is a heading and the HTML report of one run, which is shown below it.
pub fn page(batch: &Batch, run: Option<(&str, &str)>) -> String {
    let titles: Vec<_> = batch.scopes().iter().map(|(title, _)| title.as_str()).collect();
    let subject = format!("sweep of {}", titles.join(", "));
    let mut body = overview_header(batch.verdict(), &subject, &bound(batch));
    body += "<dl>";
    for (label, text) in scope_rows(batch) {
        body += &format!("<dt>{label}</dt><dd>{}</dd>", with_code(&text));
    }
    body += "</dl>\n";
    for remark in remarks(batch) {
        body += &format!("<p>{}</p>\n", with_code(&remark));
    }

    let mut failures = String::new();
    for FailureGroup { failure, runs: group } in &batch.failures() {
        let note = if failure.class == FailureClass::Unexplained { " (unexplained)" } else { "" };
        failures += &row(batch, &(failure.title() + note), &failure.message, group);
    }
    body += &table("Failures", &failures);
    body += &list("Impact", &batch.totals.impact.lines());

    if let Some((heading, report)) = run {
        let (heading, report) = (escape(heading), escape(report));
        body +=
            &format!("<h2>{heading}</h2><iframe title=\"{heading}\" srcdoc=\"{report}\"></iframe>");
    }

    let mut known = String::new();
    for (issue, group) in batch.totals.known_issues() {
        known += &row(batch, &issue.name, &issue.what_happens, group);
    }
    body += &table("Known issues", &known);
    body += &list("Coverage gaps", &coverage_lines(batch));
    overview_page(&subject, &body)
}

fn row(batch: &Batch, title: &str, text: &str, group: &RunGroup) -> String {
    let (title, text) = (escape(title), with_code(text));
    let command = escape(group.reproduce());
    let runs = runs_text(group);
    let seeds = seeds_text(group);
    let strip = strip(batch, group);
    format!(
        "<tr><th scope=\"row\">{title}</th><td>{text}<br><code>{command}</code></td>\
             <td>{strip}<br>{runs}: {seeds}</td></tr>\n"
    )
}

/// Draws the seeds of a group within all seeds of the sweep.
fn strip(batch: &Batch, group: &RunGroup) -> String {
    let first = batch.scenarios().iter().map(|scenario| scenario.seeds.0).min().unwrap_or(0);
    let last = batch.scenarios().iter().map(|scenario| scenario.seeds.1).max().unwrap_or(0);
    // Seeds can span all of `u64`, so the count and the products need more bits.
    let count = u128::from(last - first) + 1;
    let width = (u128::from(STRIP_WIDTH) / count).max(1);
    let mut positions: Vec<_> = group
        .seeds
        .iter()
        .map(|seed| u128::from(seed - first) * u128::from(STRIP_WIDTH) / count)
        .collect();
    positions.dedup();
    let marks: String = positions.iter().map(|x| format!("M{x} 0h{width}v12h-{width}z")).collect();
    format!(
        "<svg width=\"{STRIP_WIDTH}\" height=\"12\" aria-hidden=\"true\">\
             <rect width=\"100%\" height=\"12\" fill=\"var(--rule)\"/>\
             <path d=\"{marks}\" fill=\"var(--trouble)\"/></svg>"
    )
}

fn table(heading: &str, rows: &str) -> String {
    if rows.is_empty() {
        return String::new();
    }
    format!("<h2>{heading}</h2><div class=\"wide\" tabindex=\"0\"><table>{rows}</table></div>\n")
}

fn list(heading: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let items: String = lines.iter().map(|line| format!("<li>{}</li>", with_code(line))).collect();
    format!("<h2>{heading}</h2><ul>{items}</ul>\n")
}
