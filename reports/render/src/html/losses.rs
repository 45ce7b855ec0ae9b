//! The table of lost records.

use report::impact::UNEXPLAINED_LOSS;
use report::recording::{Loss, Partition, Recording};
use report::run::Run;
use report::style::{format_seconds, group_digits};

use super::{escape, time_link};

const HEADINGS: [&str; 7] =
    ["partition", "offsets", "records", "producer", "acknowledged", "lost", "cause"];
const UNKNOWN: &str = "–";

/// A loss in a user topic that no leader has shown, and that therefore has no offsets.
pub struct TopicLoss<'r> {
    pub topic: &'r str,
    pub records: u64,
    pub cause: &'r str,
    /// When it began, in µs.
    pub at: u64,
}

pub fn without_offsets<'r>(run: &'r Run, recording: &Recording) -> Vec<TopicLoss<'r>> {
    let mut found = Vec::new();
    for total in run.impact.data_losses() {
        let partitions = recording.partitions.iter().filter(|partition| {
            partition.name.rsplit_once('-').is_some_and(|(topic, _)| topic == total.topic)
        });
        let listed = partitions
            .flat_map(|partition| &partition.losses)
            .filter(|loss| loss.cause.unwrap_or(UNEXPLAINED_LOSS) == total.cause);
        let rest = total.records.saturating_sub(listed.map(|loss| loss.records).sum());
        if rest > 0 {
            let start = recording.loss_starts.get(&(total.topic.clone(), total.cause.clone()));
            let at = start.copied().unwrap_or(recording.end);
            found.push(TopicLoss { topic: &total.topic, records: rest, cause: &total.cause, at });
        }
    }
    found
}

/// Returns `None` if no acknowledged record of a user topic was lost. The rows add up to
/// [`report::impact::Impact::lost_records`].
pub fn table(run: &Run, recording: &Recording) -> Option<String> {
    let mut rows = Vec::new();
    for partition in recording.partitions.iter().filter(|partition| !partition.is_internal) {
        rows.extend(partition.losses.iter().map(|loss| cells(partition, loss)));
    }
    for TopicLoss { topic, records, cause, at } in without_offsets(run, recording) {
        let (topic, records, lost) = (escape(topic), group_digits(records), period(at, at));
        rows.push([&topic, UNKNOWN, &records, UNKNOWN, UNKNOWN, &lost, cause].map(str::to_owned));
    }
    if rows.is_empty() {
        return None;
    }

    let head = HEADINGS.map(|heading| format!("<th scope=\"col\">{heading}</th>")).concat();
    let rows = rows.iter().map(|cells| format!("<tr><td>{}</td></tr>", cells.join("</td><td>")));
    let rows = String::from_iter(rows);
    let mut html = format!(
        "<div class=\"scroll\" tabindex=\"0\"><table><thead><tr>{head}</tr></thead>\
         <tbody>{rows}</tbody></table></div>"
    );
    if run.impact.reappeared > 0 {
        let count = group_digits(run.impact.reappeared);
        html += &format!("<p>{count} of these came back, because a later leader had them.</p>");
    }
    Some(html)
}

fn cells(partition: &Partition, loss: &Loss) -> [String; 7] {
    let last = loss.to - 1;
    let or_unknown = |text: String| if text.is_empty() { UNKNOWN.to_owned() } else { text };
    [
        escape(&partition.name),
        if loss.from == last { last.to_string() } else { format!("{} to {last}", loss.from) },
        group_digits(loss.records),
        or_unknown(escape(&loss.producers.join(", "))),
        or_unknown(loss.acknowledged.map(|(from, to)| period(from, to)).unwrap_or_default()),
        period(loss.at, loss.until),
        loss.cause.unwrap_or(UNEXPLAINED_LOSS).to_owned(),
    ]
}

fn period(from: u64, to: u64) -> String {
    let link = |at| time_link("", at, &format_seconds(at));
    if format_seconds(from) == format_seconds(to) {
        return link(to);
    }
    format!("{} to {}", link(from), link(to))
}
