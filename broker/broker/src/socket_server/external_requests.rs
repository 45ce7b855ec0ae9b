//! What an external client may not ask.
//!
//! In Kafka, an authorizer protects the requests that nodes send to each other (`CLUSTER_ACTION`);
//! here, only nodes may send them. And a short request must not have a huge response, because all
//! nodes share the memory of one process.

use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::{Api, Request};

/// How often a request may name what it has named before. Kafka describes it again each time.
const REPETITIONS_MAX: usize = 1000;

/// How many topics a request may create. A KRaft controller refuses more partitions than this.
const NEW_TOPICS_MAX: usize = 10_000;

/// How long a fetch may wait. It stays in memory for so long, even if its client is gone.
pub(super) const FETCH_WAIT_MS_MAX: i32 = 30_000;

/// Why the connection of this request is closed, if it is.
pub(super) fn refusal(request: &Request) -> Option<String> {
    let name = request.api().name();
    if is_cluster_action(request) {
        Some(only_for_nodes(name))
    } else if repetitions(request) > REPETITIONS_MAX {
        Some(format!("its {name} repeats itself more than {REPETITIONS_MAX} times"))
    } else if new_topics(request) > NEW_TOPICS_MAX {
        Some(format!("its {name} may create more than {NEW_TOPICS_MAX} topics"))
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

/// The same for a request to the Raft client, of which only the key is known.
pub(super) fn raft_refusal(key: i16) -> Option<String> {
    let is_for_tools = matches!(
        Api::of(key),
        Some(Api::DescribeQuorum | Api::AddRaftVoter | Api::RemoveRaftVoter)
    );
    (!is_for_tools).then(|| only_for_nodes("requests of the quorum"))
}

fn only_for_nodes(what: &str) -> String {
    format!("only the nodes of the cluster may send {what}")
}

/// Tools send WriteTxnMarkers too, to abort a transaction (KIP-664).
fn is_cluster_action(request: &Request) -> bool {
    match request {
        // The fetch of a follower moves the high watermark.
        Request::Fetch(fetch) => fetch.replica_id >= BrokerId(0),
        // The form in which leaders verify and add partitions (KIP-890).
        Request::AddPartitionsToTxn(add) => !add.transactions.is_empty(),
        Request::LeaderAndIsr(_)
        | Request::StopReplica(_)
        | Request::UpdateMetadata(_)
        | Request::ControlledShutdown(_) => true,
        other => other.api().is_for_controller(),
    }
}

/// Only of requests whose entries can have long answers.
fn repetitions(request: &Request) -> usize {
    /// `ConfigResource.Type`. The names of other resources have many spellings, or need not exist.
    const TOPIC: i8 = 2;
    match request {
        Request::Produce(body) => {
            count_repeated(body.partitions.iter().map(|it| (&it.topic, it.topic_id, it.partition)))
        }
        Request::Fetch(body) => {
            count_repeated(body.partitions.iter().map(|it| (&it.topic, it.topic_id, it.partition)))
        }
        Request::DescribeConfigs(body) => {
            let resources = body.resources.iter();
            count_repeated(
                resources.map(|it| (it.resource_type == TOPIC).then_some(&it.resource_name)),
            )
        }
        Request::DescribeGroups(body) => count_repeated(&body.groups),
        Request::ConsumerGroupDescribe(body) => count_repeated(&body.group_ids),
        Request::DescribeTransactions(body) => count_repeated(&body.transactional_ids),
        Request::DescribeProducers(body) => {
            let topics = body.topics.iter();
            count_repeated(topics.flat_map(|it| with_topic(&it.name, &it.partition_indexes)))
        }
        Request::OffsetFetch(body) => offset_fetch_repetitions(body),
        _ => 0,
    }
}

fn offset_fetch_repetitions(request: &m::OffsetFetchRequest) -> usize {
    let topics = request.topics.iter().flatten();
    let mut count =
        count_repeated(topics.flat_map(|it| with_topic(&it.name, &it.partition_indexes)));
    count += count_repeated(request.groups.iter().map(|group| &group.group_id));
    for group in &request.groups {
        let topics = group.topics.iter().flatten();
        count += count_repeated(
            topics.flat_map(|it| with_topic((&it.name, it.topic_id), &it.partition_indexes)),
        );
    }
    count
}

fn with_topic<T: Copy>(topic: T, partitions: &[i32]) -> impl Iterator<Item = (T, i32)> {
    partitions.iter().map(move |partition| (topic, *partition))
}

fn count_repeated<T: Ord>(items: impl IntoIterator<Item = T>) -> usize {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort_unstable();
    items.windows(2).filter(|pair| pair[0] == pair[1]).count()
}
