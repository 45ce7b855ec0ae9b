//! What clients noticed, in one sentence that stays true and short at any size: what lasts is told
//! apart from what passes, and each verb has its own topics.

use std::time::Duration;

use report::run::{ClientSummary, Outage, Run, Symptom, Work};
use report::style::{first_names, format_length};

/// How many topics are named in a list.
const TOPICS_MAX: usize = 3;

/// Outages that begin within this time of each other are told as one.
const SIMULTANEOUS: Duration = Duration::from_secs(5);

/// Stands for the topic of its clients.
const ZOOKEEPER: &str = "ZooKeeper";

/// `For 66 s, from 25 s on, clients could not write to or read from orders.` `None` without
/// interruptions.
pub fn interruptions(run: &Run) -> Option<String> {
    let (lasting, mut passing): (Vec<_>, Vec<_>) =
        run.impact.outages.iter().partition(|it| it.to.is_none());
    passing.retain(|one| !lasting.iter().any(|it| it.work == one.work && it.topic == one.topic));
    let longest = passing.iter().max_by_key(|one| run.length_of(one));
    let length = longest.map(|one| format_length(run.length_of(one)));
    // A client that starts during an outage does not move its beginning.
    let is_first = |one: &&&Outage| {
        let mut alike = lasting.iter().filter(|it| it.work == one.work && it.topic == one.topic);
        alike.all(|other| one.from <= other.from)
    };
    let starts = || lasting.iter().filter(is_first).map(|one| one.from);
    let since = starts().min().zip(starts().max()).map(|(first, last)| {
        if last - first < SIMULTANEOUS {
            format_length(last)
        } else {
            format!("{} (in part only from {})", format_length(first), format_length(last))
        }
    });
    let they =
        |outages: &[&Outage]| format!("{} could not {}", who(run, outages), what_failed(outages));
    Some(match (since, length) {
        (None, None) => return None,
        (Some(since), None) => format!("From {since} to the end, {}.", they(&lasting)),
        (Some(since), Some(length)) => format!(
            "From {since} to the end, {}; for up to {length} {}.",
            they(&lasting),
            they(&passing)
        ),
        (None, Some(length)) => {
            let first = passing.iter().map(|one| one.from).min()?;
            let longest_from = longest?.from;
            let from = format_length(first);
            let is_alike = passing.iter().all(|one| format_length(run.length_of(one)) == length);
            let up_to = if is_alike { "" } else { "up to " };
            if longest_from - first < SIMULTANEOUS {
                format!("For {up_to}{length}, from {from} on, {}.", they(&passing))
            } else {
                let at = format_length(longest_from);
                format!("Several times, for up to {length} (from {at} on), {}.", they(&passing))
            }
        }
    })
}

/// `clients`, or `some clients` if others that do the same with the same topic had no outage.
fn who(run: &Run, outages: &[&Outage]) -> &'static str {
    let was_spared = |client: &ClientSummary| {
        client.topic.is_some()
            && client.acknowledged + client.read > 0
            && outages.iter().any(|it| Some(it.work) == client.work && it.topic == client.topic)
            && run.impact.outages.iter().all(|it| it.operation != client.operation)
    };
    if run.clients.iter().any(was_spared) { "some clients" } else { "clients" }
}

/// `write to or read from orders`, `write to a and b, or get new records from a`
fn what_failed(outages: &[&Outage]) -> String {
    let mut all: Vec<_> = outages.iter().map(|one| object(one).0).collect();
    all.sort_unstable();
    all.dedup();
    if all.len() > TOPICS_MAX {
        return many_topics(outages, &all);
    }
    let mut clauses: Vec<(String, String)> = Vec::new();
    for wanted in ["write to", "read from", "get new records from", "use"] {
        let of_verb = outages.iter().filter(|one| verb(one) == wanted);
        let mut topics: Vec<_> = of_verb.map(|one| object(one)).collect();
        topics.sort();
        topics.dedup_by(|one, other| one.0 == other.0);
        let names: Vec<_> = topics.into_iter().map(|(_, words)| words).collect();
        if names.is_empty() {
            continue;
        }
        let topics = first_names(&names, TOPICS_MAX);
        match clauses.last_mut() {
            Some((verbs, same)) if *same == topics => *verbs += &format!(" or {wanted}"),
            _ => clauses.push((wanted.to_owned(), topics)),
        }
    }
    let clauses: Vec<_> =
        clauses.iter().map(|(verbs, topics)| format!("{verbs} {topics}")).collect();
    clauses.join(", or ")
}

/// `write to 5 topics (a, b and 3 more)`, or `fully use` them if they do not all fail alike.
fn many_topics(outages: &[&Outage], names: &[&str]) -> String {
    let is_alike = outages.iter().all(|one| verb(one) == verb(outages[0]) && !is_partial(one));
    let what = if is_alike { verb(outages[0]) } else { "fully use" };
    let (zookeeper, topics): (Vec<_>, Vec<_>) =
        names.iter().copied().partition(|it| *it == ZOOKEEPER);
    let zookeeper = if zookeeper.is_empty() { "" } else { " or ZooKeeper" };
    format!("{what} {} topics ({}){zookeeper}", topics.len(), first_names(&topics, 2))
}

fn verb(outage: &Outage) -> &'static str {
    match (outage.work, outage.symptom) {
        (Work::Produce, _) => "write to",
        (Work::Consume, Symptom::NothingCommitted) => "get new records from",
        (Work::Consume, _) => "read from",
        _ => "use",
    }
}

fn is_partial(outage: &Outage) -> bool {
    (1..outage.topic_partitions).contains(&outage.partitions.len())
}

/// The topic, and the words for the part of it that is affected.
fn object(outage: &Outage) -> (&str, String) {
    let topic = outage.topic.as_deref().unwrap_or(ZOOKEEPER);
    let part = if is_partial(outage) { "a part of " } else { "" };
    (topic, format!("{part}{topic}"))
}
