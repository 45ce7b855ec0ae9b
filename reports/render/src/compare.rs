//! Finds the first difference between the timelines of two runs.

use report::run::Run;
use report::run_data;
use report::style::{Paint, Style, format_seconds};
use report::timeline::TimelineEntry;

/// The number of identical lines shown before the difference, and of differing lines after it.
const CONTEXT: usize = 3;

/// Describes the first difference; `None` if the runs are the same.
pub fn first_difference(left: &Run, right: &Run, style: &Style) -> Option<String> {
    let left_lines: Vec<_> = run_data::timeline(left).iter().map(line).collect();
    let right_lines: Vec<_> = run_data::timeline(right).iter().map(line).collect();
    let same = left_lines.iter().zip(&right_lines).take_while(|(a, b)| a == b).count();
    if same == left_lines.len() && same == right_lines.len() {
        if left.fingerprint == right.fingerprint {
            return None;
        }
        let a = &left.fingerprint;
        let b = &right.fingerprint;
        return Some(format!(
            "The timelines are identical, but the runs differ in other messages (fingerprints \
             {a} and {b}).\n"
        ));
    }

    let first = [left, right]
        .into_iter()
        .filter_map(|run| run_data::timeline(run).get(same))
        .map(|line| line.at);
    let first = format_seconds(first.min().unwrap_or_default());
    let heading = format!("The first difference is at {first}, after {same} identical lines:");
    let mut text = format!("{}\n\n", style.paint(Paint::Bold, &heading));
    for (mark, paint, lines) in [
        ("  ", Paint::Dim, &left_lines[same.saturating_sub(CONTEXT)..same]),
        ("- ", Paint::Failure, &left_lines[same..]),
        ("+ ", Paint::Success, &right_lines[same..]),
    ] {
        for line in lines.iter().take(CONTEXT) {
            let line = style.wrap_after(mark, line);
            text.push_str(&format!("{}\n", style.paint(paint, line.trim_end())));
        }
    }
    Some(text)
}

fn line(line: &TimelineEntry) -> String {
    let mark = line.kind.mark();
    format!("{:>11} {mark} {} {}", format_seconds(line.at), line.node, line.message)
}
