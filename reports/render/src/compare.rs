//! Finds the first difference between the timelines of two runs.

use report::recording;
use report::run::Run;
use report::style::{Paint, Style, format_seconds};
use report::timeline::TimelineEntry;

/// How many equal lines are shown before the difference, and how many different ones after it.
const CONTEXT: usize = 3;

/// Describes the first difference; `None` if the runs are the same.
pub fn first_difference(one: &Run, other: &Run, style: &Style) -> Option<String> {
    let lines = |run: &Run| recording::timeline(run).iter().map(line).collect::<Vec<_>>();
    let one_lines = lines(one);
    let other_lines = lines(other);
    let same = one_lines.iter().zip(&other_lines).take_while(|(a, b)| a == b).count();
    if same == one_lines.len() && same == other_lines.len() {
        if one.fingerprint == other.fingerprint {
            return None;
        }
        let a = &one.fingerprint;
        let b = &other.fingerprint;
        return Some(format!(
            "The runs differ only in messages that no timeline shows: fingerprints {a} and {b}.\n"
        ));
    }
    let first = [one, other]
        .into_iter()
        .filter_map(|run| recording::timeline(run).get(same))
        .map(|line| line.at);
    let first = format_seconds(first.min().unwrap_or_default());
    let heading = format!("The first difference is at {first}, after {same} equal lines:");
    let mut text = format!("{}\n\n", style.paint(Paint::Bold, &heading));
    let mut add = |mark: &str, paint: Paint, lines: &[String]| {
        for line in lines {
            let line = style.wrap_after(mark, line);
            text.push_str(&format!("{}\n", style.paint(paint, line.trim_end())));
        }
    };
    add("  ", Paint::Dim, &one_lines[same.saturating_sub(CONTEXT)..same]);
    let after = |lines: &[String]| lines[same..lines.len().min(same + CONTEXT)].to_vec();
    add("- ", Paint::Failure, &after(&one_lines));
    add("+ ", Paint::Success, &after(&other_lines));
    Some(text)
}

fn line(line: &TimelineEntry) -> String {
    let mark = line.kind.mark();
    format!("{:>11} {mark} {} {}", format_seconds(line.at), line.node, line.message)
}
