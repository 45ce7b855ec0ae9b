//! Finds the first difference between the timelines of two runs.

use report::run::Run;
use report::run_data;
use report::style::format_seconds;
use report::timeline::TimelineEntry;

/// Describes the first difference in one sentence; `None` if the runs are the same.
pub fn first_difference(left: &Run, right: &Run) -> Option<String> {
    let fingerprints =
        format!("their fingerprints are {} and {}", left.fingerprint, right.fingerprint);
    let mut left_lines = run_data::timeline(left).iter().map(line);
    let mut right_lines = run_data::timeline(right).iter().map(line);
    loop {
        match [left_lines.next(), right_lines.next()] {
            [None, None] if left.fingerprint == right.fingerprint => return None,
            [None, None] => return Some(format!("{fingerprints}, but their timelines are equal")),
            [first, second] if first == second => {}
            lines => {
                let [first, second] =
                    lines.map(|line| line.unwrap_or("no further event".to_owned()));
                return Some(format!(
                    "{fingerprints}, and one has {first} where the other has {second}"
                ));
            }
        }
    }
}

fn line(line: &TimelineEntry) -> String {
    format!("\"{} {} {}\"", format_seconds(line.at), line.node, line.message)
}
