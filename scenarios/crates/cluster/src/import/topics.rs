//! Topics from the output of `kafka-topics --describe`, and those created by commands in the files.
//!
//! Kafka 2.3 prints `Topic:orders`, 2.5 `Topic: orders`, and later versions more columns. The tabs
//! between columns may have been replaced by spaces. Current leaders and ISRs are ignored: a
//! simulation starts with all replicas in sync.
use std::ops::Range;

use broker::config::topic_keys;
use machine::SortedMap;
use reports::inspect::Severity::{Error, Warning};

use super::Source;
use super::brokers::check_min_insync_replicas;
use super::importer::{Importer, Located, join_names};
use crate::model::{Broker, Cluster, Topic};
use crate::nearest::did_you_mean;

const COLUMNS: [&str; 9] = [
    "Topic",
    "PartitionCount",
    "ReplicationFactor",
    "Configs",
    "Config",
    "Partition",
    "Leader",
    "Replicas",
    "Isr",
];

/// Columns that have no effect at the start of a simulation.
const TRANSIENT_COLUMNS: [&str; 7] = [
    "TopicId",
    "MarkedForDeletion",
    "Offline",
    "Adding Replicas",
    "Removing Replicas",
    "Elr",
    "LastKnownElr",
];

const PARTITIONS_MAX: i32 = 10_000;

/// The columns of a line.
struct DescribeLine<'t> {
    columns: Vec<(&'t str, &'t str)>,
    span: Range<usize>,
}

impl DescribeLine<'_> {
    fn get(&self, column: &str) -> Option<&str> {
        self.columns.iter().find(|(name, _)| *name == column).map(|(_, value)| *value)
    }

    fn parse<T: std::str::FromStr>(&self, column: &str) -> Option<T> {
        self.get(column)?.parse().ok()
    }
}

/// A topic that is being parsed.
struct TopicDraft {
    name: String,
    partitions: Option<i32>,
    factor: Option<i16>,
    assignment: SortedMap<i32, Vec<i32>>,
    config: SortedMap<String, String>,
    span: Range<usize>,
}

/// Adds the topics in a file to the cluster.
pub(super) fn add_described_topics(
    importer: &mut Importer<'_>,
    source: &Source,
    cluster: &mut Cluster,
) {
    let mut start = importer.add_file(&source.name, &source.text);
    let mut drafts: Vec<TopicDraft> = Vec::new();
    for line in source.text.split_inclusive('\n') {
        let content = line.trim();
        let first = start + (line.len() - line.trim_start().len());
        let span = first..first + content.len();
        start += line.len();
        if content.is_empty() || content.starts_with(['#', '$', '>']) {
            continue;
        }
        let line = DescribeLine { columns: columns(content), span };
        match line.get("Topic") {
            Some(name) if !name.is_empty() => read_line(importer, &mut drafts, &line, name),
            _ => importer.ignore("", content, "", &line.span, "not from `kafka-topics --describe`"),
        }
    }
    for draft in drafts {
        let span = draft.span.clone();
        let Some(topic) = finish_topic(importer, draft, &cluster.brokers) else { continue };
        if cluster.topics.iter().any(|known| known.name == topic.name) {
            let message = format!("topic {} is described twice: the first one counts", topic.name);
            importer.report(Warning, "F05", &span, "", message, "remove one of them");
        } else {
            cluster.topics.push(topic);
        }
    }
}

/// Parses `Name: value` pairs. A name starts with a capital letter and ends with a colon.
fn columns(line: &str) -> Vec<(&str, &str)> {
    let is_column = |word: &str| {
        word.starts_with(|letter: char| letter.is_ascii_uppercase())
            && word.chars().all(|letter| letter.is_ascii_alphanumeric())
    };
    let mut starts: Vec<(usize, usize)> = Vec::new(); // of the name, of the value
    let mut word = 0;
    for (at, letter) in line.char_indices() {
        if letter.is_whitespace() {
            word = at + letter.len_utf8();
        } else if letter == ':' && is_column(&line[word..at]) {
            let before = line[..word].trim_end();
            let two = ["Adding", "Removing"].into_iter().find(|first| before.ends_with(first));
            starts.push((two.map_or(word, |first| before.len() - first.len()), at + 1));
            word = at + 1;
        }
    }
    let ends = starts.iter().skip(1).map(|(name, _)| *name).chain([line.len()]);
    let pairs = starts.iter().zip(ends);
    pairs.map(|((name, value), end)| (&line[*name..value - 1], line[*value..end].trim())).collect()
}

fn read_line(
    importer: &mut Importer<'_>,
    drafts: &mut Vec<TopicDraft>,
    line: &DescribeLine<'_>,
    name: &str,
) {
    let place = drafts.iter().position(|draft| draft.name == name).unwrap_or_else(|| {
        drafts.push(TopicDraft {
            name: name.to_owned(),
            partitions: None,
            factor: None,
            assignment: SortedMap::new(),
            config: SortedMap::new(),
            span: line.span.clone(),
        });
        drafts.len() - 1
    });
    match line.get("Partition") {
        Some(_) => read_partition_line(importer, &mut drafts[place], line),
        None => read_topic_line(importer, &mut drafts[place], line),
    }
    for (column, value) in &line.columns {
        if TRANSIENT_COLUMNS.contains(column) {
            if !value.is_empty() {
                importer.ignore(name, column, value, &line.span, "a simulation starts without it");
            }
        } else if !COLUMNS.contains(column) {
            let hint = did_you_mean(column, COLUMNS).unwrap_or_default();
            let reason = format!("not a column of `kafka-topics --describe`; {hint}");
            let reason = reason.trim_end_matches("; ");
            importer.ignore(name, column, value, &line.span, reason);
        }
    }
}

/// Parses the summary line of a topic.
fn read_topic_line(importer: &mut Importer<'_>, draft: &mut TopicDraft, line: &DescribeLine<'_>) {
    draft.span = line.span.clone();
    draft.partitions = line.parse("PartitionCount");
    draft.factor = line.parse("ReplicationFactor");
    let configs = line.get("Configs").or(line.get("Config")).unwrap_or_default();
    let mut last = String::new();
    for part in configs.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        if let Some((key, value)) = part.split_once('=') {
            last = key.trim().to_owned();
            read_topic_config(importer, draft, line, key.trim(), value.trim());
        } else if let Some(value) = draft.config.get_mut(&last) {
            // `cleanup.policy=compact,delete`: the comma is part of the value.
            value.push(',');
            value.push_str(part);
        } else if last.is_empty() {
            importer.ignore(&draft.name, part, "", &line.span, "not a topic setting");
        }
    }
}

/// K18
fn read_topic_config(
    importer: &mut Importer<'_>,
    draft: &mut TopicDraft,
    line: &DescribeLine<'_>,
    key: &str,
    value: &str,
) {
    if topic_keys().any(|known| known == key) {
        draft.config.insert(key.to_owned(), value.to_owned());
        return;
    }
    let name = &draft.name;
    let help = did_you_mean(key, topic_keys()).unwrap_or("it is ignored".to_owned());
    let message = format!("topic {name}: `{key}` is not a topic setting");
    importer.ignore(name, key, value, &line.span, "not a topic setting");
    importer.report(Warning, "K18", &line.span, "", message, help);
}

fn read_partition_line(
    importer: &mut Importer<'_>,
    draft: &mut TopicDraft,
    line: &DescribeLine<'_>,
) {
    let name = &draft.name;
    let replicas = line.get("Replicas").and_then(parse_broker_ids);
    let (Some(partition), Some(replicas)) = (line.parse::<i32>("Partition"), replicas) else {
        let message = format!("a line about a partition of `{name}` that cannot be read");
        let help =
            "expected: `Topic: orders  Partition: 0  Leader: 1  Replicas: 1,2,3  Isr: 1,2,3`";
        return importer.refuse("F05", &line.span, message, "this line", help);
    };
    let [leader, isr] = ["Leader", "Isr"].map(|column| line.get(column).unwrap_or_default());
    let in_sync = parse_broker_ids(isr).unwrap_or_default();
    let is_complete = replicas.iter().all(|replica| in_sync.contains(replica));
    let is_preferred = replicas.first().is_some_and(|first| first.to_string() == leader);
    let reason = "a simulation starts with all replicas in sync, and the first one leads";
    for (column, value, is_usual) in [("Isr", isr, is_complete), ("Leader", leader, is_preferred)] {
        if !value.is_empty() && !is_usual {
            let column = format!("{column} of {partition}");
            importer.ignore(name, &column, value, &line.span, reason);
        }
    }
    draft.assignment.insert(partition, replicas);
}

/// `1,2,3`
fn parse_broker_ids(text: &str) -> Option<Vec<i32>> {
    text.split(',').map(|id| id.trim().parse().ok()).collect()
}

/// F05, K15. `None` if the topic cannot be simulated.
fn finish_topic(
    importer: &mut Importer<'_>,
    draft: TopicDraft,
    brokers: &[Broker],
) -> Option<Topic> {
    let TopicDraft { name, partitions, factor, mut assignment, config, span } = draft;
    if matches!(name.as_str(), "__consumer_offsets" | "__transaction_state") {
        let reason = "brokers create this topic when they need it: it is left out";
        importer.ignore(&name, "Topic", &name, &span, reason);
        return None;
    }
    let described = i32::try_from(assignment.len()).unwrap_or(i32::MAX);
    let partitions = partitions.unwrap_or(described);
    let most = assignment.values().map(Vec::len).max().unwrap_or_default();
    let factor = factor.unwrap_or_else(|| i16::try_from(most).unwrap_or(i16::MAX));
    if partitions < 1 || factor < 1 {
        let message = format!("topic `{name}` has no partitions or no replicas");
        let help = "paste both its line with PartitionCount and the lines of its partitions";
        importer.refuse("F05", &span, message, "this topic", help);
        return None;
    }
    if partitions > PARTITIONS_MAX {
        let message = format!("topic `{name}` has more than {PARTITIONS_MAX} partitions");
        let help = "use fewer: a simulation needs only a few of them";
        importer.refuse("F05", &span, message, "too many to simulate", help);
        return None;
    }
    if !assignment.is_empty() && !assignment.keys().copied().eq(0..partitions) {
        let message = format!(
            "topic {name} has {partitions} partitions, and only {described} of them are described: \
             the cluster assigns all replicas"
        );
        let help = "paste the lines of all its partitions";
        importer.report(Warning, "F05", &span, "", message, help);
        assignment.clear();
    }
    let topic = Topic { name, partitions, replication_factor: factor, assignment, config };
    check_replicas(importer, &topic, &span, brokers);
    if let Some(Ok(least)) = topic.config.get("min.insync.replicas").map(|least| least.parse()) {
        let factor = u32::try_from(factor).unwrap_or_default();
        let topics = format!("topic {}", topic.name);
        let is_capped = brokers.iter().any(Broker::caps_min_isr);
        let location = importer.location(&span);
        check_min_insync_replicas(importer, &location, "", &topics, least, factor, is_capped);
    }
    Some(topic)
}

/// F05: replicas on unknown brokers.
fn check_replicas(
    importer: &mut Importer<'_>,
    topic: &Topic,
    span: &Range<usize>,
    brokers: &[Broker],
) {
    let is_missing = |id: &&i32| brokers.iter().all(|broker| broker.id() != Some(**id));
    let mut missing: Vec<&i32> = topic.assignment.values().flatten().filter(is_missing).collect();
    missing.sort_unstable();
    missing.dedup();
    let missing: Vec<String> = missing.into_iter().map(ToString::to_string).collect();
    let name = &topic.name;
    let factor = topic.replication_factor;
    let count = brokers.len();
    let message = if !missing.is_empty() {
        let ids = join_names(&missing);
        format!("topic {name} has replicas on brokers that are in no file: {ids}")
    } else if usize::try_from(factor).is_ok_and(|factor| factor > count) {
        format!("topic {name} has {factor} replicas, and the number of brokers is {count}")
    } else {
        return;
    };
    let help = "give the files of all brokers, or leave the topic out";
    importer.report(Error, "F05", span, "", message, help);
}

/// K20: adds the topics created by commands in the files.
pub(super) fn add_created_topics(importer: &mut Importer<'_>, cluster: &mut Cluster) {
    for Located { value: mut topic, span } in std::mem::take(&mut importer.created_topics) {
        let name = topic.name.clone();
        let factor = topic.replication_factor;
        let count = cluster.brokers.len();
        if cluster.topics.iter().any(|known| known.name == name) {
            let reason = "the topic already exists";
            importer.ignore("", "kafka-topics --create", &name, &span, reason);
            continue;
        }
        if usize::try_from(factor).is_ok_and(|factor| factor > count) {
            let message = format!(
                "topic {name} is not created: Replication factor: {factor} larger than available \
                 brokers: {count}"
            );
            let help = "use at most as many replicas as there are brokers";
            importer.report(Warning, "K20", &span, "", message, help);
            continue;
        }
        topic.config.retain(|key, value| {
            let is_known = topic_keys().any(|known| known == key);
            if !is_known {
                importer.ignore(&name, key, value, &span, "not a topic setting");
            }
            is_known
        });
        cluster.topics.push(topic);
    }
}
