//! Restrictions on requests from external clients.
//!
//! In Kafka, an authorizer protects inter-broker requests (`CLUSTER_ACTION`). In the simulator,
//! only cluster nodes may send them. A small request must also not cause a huge response, because
//! all nodes share the memory of one process.

use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::{Api, Request};

/// The maximum number of duplicate entries in a request. Kafka describes each duplicate again.
const DUPLICATES_MAX: usize = 1000;

/// The maximum number of topics that a request may create. A KRaft controller also rejects a
/// request that creates more partitions than this.
const NEW_TOPICS_MAX: usize = 10_000;

/// The maximum fetch wait time. A delayed fetch stays in memory until it expires, even if its
/// client has disconnected.
pub(super) const FETCH_WAIT_MS_MAX: i32 = 30_000;

/// Returns the reason for closing the connection if this request is not allowed.
pub(super) fn rejection_reason(request: &Request) -> Option<String> {
    let name = request.api().name();
    if is_cluster_action(request) {
        Some(only_for_nodes(name))
    } else if duplicate_entries(request) > DUPLICATES_MAX {
        Some(format!("the {name} request has more than {DUPLICATES_MAX} duplicate entries"))
    } else if new_topics(request) > NEW_TOPICS_MAX {
        Some(format!("the {name} request could create more than {NEW_TOPICS_MAX} topics"))
    } else {
        None
    }
}

fn new_topics(request: &Request) -> usize {
    match request {
        Request::CreateTopics(body) => body.topics.len(),
        Request::Metadata(body) if body.allow_auto_topic_creation => {
            body.topics.as_ref().map_or(0, Vec::len)
        }
        _ => 0,
    }
}

/// Returns the reason for closing the connection if this Raft request is not allowed. Only its API
/// key is known.
pub(super) fn raft_rejection_reason(key: i16) -> Option<String> {
    let is_for_tools = matches!(
        Api::of(key),
        Some(Api::DescribeQuorum | Api::AddRaftVoter | Api::RemoveRaftVoter)
    );
    (!is_for_tools).then(|| only_for_nodes("Raft requests"))
}

fn only_for_nodes(what: &str) -> String {
    format!("only cluster nodes may send {what}")
}

/// Whether only cluster nodes may send the request. WriteTxnMarkers is allowed, because tools send
/// it to abort a transaction (KIP-664).
fn is_cluster_action(request: &Request) -> bool {
    match request {
        // A follower's fetch advances the high watermark.
        Request::Fetch(fetch) => fetch.replica_id >= BrokerId(0),
        // The batched form, which leaders use to verify and add partitions (KIP-890).
        Request::AddPartitionsToTxn(add) => !add.transactions.is_empty(),
        Request::LeaderAndIsr(_)
        | Request::StopReplica(_)
        | Request::UpdateMetadata(_)
        | Request::ControlledShutdown(_) => true,
        other => other.api().is_for_controller(),
    }
}

/// Counts duplicate entries, but only for requests whose entries can produce large responses.
fn duplicate_entries(request: &Request) -> usize {
    /// `ConfigResource.Type`. Names of other resource types have many equivalent spellings, or need
    /// not refer to an existing resource.
    const TOPIC: i8 = 2;
    match request {
        Request::Produce(body) => count_duplicates(
            body.partitions.iter().map(|entry| (&entry.topic, entry.topic_id, entry.partition)),
        ),
        Request::Fetch(body) => count_duplicates(
            body.partitions.iter().map(|entry| (&entry.topic, entry.topic_id, entry.partition)),
        ),
        Request::DescribeConfigs(body) => {
            let resources = body.resources.iter();
            count_duplicates(resources.map(|resource| {
                (resource.resource_type == TOPIC).then_some(&resource.resource_name)
            }))
        }
        Request::DescribeGroups(body) => count_duplicates(&body.groups),
        Request::ConsumerGroupDescribe(body) => count_duplicates(&body.group_ids),
        Request::DescribeTransactions(body) => count_duplicates(&body.transactional_ids),
        Request::DescribeProducers(body) => {
            let topics = body.topics.iter();
            count_duplicates(
                topics.flat_map(|topic| with_topic(&topic.name, &topic.partition_indexes)),
            )
        }
        Request::OffsetFetch(body) => offset_fetch_duplicates(body),
        _ => 0,
    }
}

fn offset_fetch_duplicates(request: &m::OffsetFetchRequest) -> usize {
    let topics = request.topics.iter().flatten();
    let mut count = count_duplicates(
        topics.flat_map(|topic| with_topic(&topic.name, &topic.partition_indexes)),
    );
    count += count_duplicates(request.groups.iter().map(|group| &group.group_id));
    for group in &request.groups {
        let topics = group.topics.iter().flatten();
        count +=
            count_duplicates(topics.flat_map(|topic| {
                with_topic((&topic.name, topic.topic_id), &topic.partition_indexes)
            }));
    }
    count
}

fn with_topic<T: Copy>(topic: T, partitions: &[i32]) -> impl Iterator<Item = (T, i32)> {
    partitions.iter().map(move |partition| (topic, *partition))
}

fn count_duplicates<T: Ord>(items: impl IntoIterator<Item = T>) -> usize {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort_unstable();
    items.windows(2).filter(|pair| pair[0] == pair[1]).count()
}
