//! Controller events (`ControllerEvent`), and the responses for events that originate from client
//! requests.
use std::sync::Arc;

use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::{Response, error};
use m::controlled_shutdown_response::RemainingPartition;
use m::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use machine::{Duration, Instant, SortedMap, SortedSet};

use super::ControllerOutput;
use crate::metadata_cache::MetadataCache;
use crate::replica::RequestId;
use crate::wire_lists::group_by_topic;
use crate::zk::znode;

#[derive(Clone, Debug, PartialEq)]
pub enum ControllerEvent {
    /// This broker has registered, or there is no controller.
    Reelect,
    /// `/controller` has changed.
    ControllerChange,
    /// The session has expired. Used only without controller fencing, in which case the event in
    /// progress is completed first (KAFKA-6082).
    Expire,
    BrokerChange,
    TopicChange,
    /// The partitions of a topic may have changed.
    PartitionModifications(Arc<str>),
    TopicDeletion,
    IsrChangeNotification,
    LogDirEventNotification,
    /// `/admin/preferred_replica_election` was created.
    PreferredReplicaElection,
    LeaderAndIsrResponseReceived(BrokerId, m::LeaderAndIsrResponse),
    /// The response to a request to delete replicas.
    StopReplicaResponseReceived(BrokerId, m::StopReplicaResponse),
    ControlledShutdown(RequestId, m::ControlledShutdownRequest),
    /// An AlterPartition request and its version.
    AlterPartitionReceived(RequestId, m::AlterPartitionRequest, i16),
    ReplicaLeaderElection(ElectLeadersOperation),
    ApiPartitionReassignment(RequestId, m::AlterPartitionReassignmentsRequest),
    ListPartitionReassignments(RequestId, m::ListPartitionReassignmentsRequest),
    /// The state of a partition has changed while it was being reassigned.
    PartitionReassignmentIsrChange(TopicPartition),
    /// Unclean leader election may have been enabled for a topic.
    TopicUncleanLeaderElectionEnable(Arc<str>),
    /// This broker enabled unclean leader election for all topics that do not override it.
    UncleanLeaderElectionEnable,
    AutoPreferredReplicaLeaderElection,
}

impl ControllerEvent {
    /// The event for a fired watch; `None` if the watch does not belong to the controller.
    pub fn from_watch(kind: i32, path: &str) -> Option<Self> {
        const CREATED: i32 = 1;
        const DELETED: i32 = 2;
        const CHANGED: i32 = 3;
        const CHILDREN: i32 = 4;
        Some(match (kind, path) {
            (CREATED | CHANGED, znode::CONTROLLER) => Self::ControllerChange,
            (DELETED, znode::CONTROLLER) => Self::Reelect,
            (CHILDREN, znode::BROKER_IDS) => Self::BrokerChange,
            (CHILDREN, znode::TOPICS) => Self::TopicChange,
            (CHILDREN, znode::DELETE_TOPICS) => Self::TopicDeletion,
            (CHILDREN, znode::ISR_CHANGE_NOTIFICATION) => Self::IsrChangeNotification,
            (CHILDREN, znode::LOG_DIR_EVENT_NOTIFICATION) => Self::LogDirEventNotification,
            (CREATED, znode::PREFERRED_REPLICA_ELECTION) => Self::PreferredReplicaElection,
            (CHANGED, path) => {
                let parts: Vec<_> = path.strip_prefix("/brokers/topics/")?.split('/').collect();
                match parts[..] {
                    [topic] => Self::PartitionModifications(topic.into()),
                    [topic, "partitions", number, "state"] => {
                        let partition = TopicPartition::new(topic, number.parse().ok()?);
                        Self::PartitionReassignmentIsrChange(partition)
                    }
                    _ => return None,
                }
            }
            _ => return None,
        })
    }

    /// Whether a client is waiting for a response.
    pub fn is_awaited(&self) -> bool {
        matches!(
            self,
            Self::ControlledShutdown(..)
                | Self::AlterPartitionReceived(..)
                | Self::ReplicaLeaderElection(_)
                | Self::ApiPartitionReassignment(..)
                | Self::ListPartitionReassignments(..)
        )
    }

    /// A response that contains only an error, if a client is waiting for one.
    pub fn error_response(&self, error: i16) -> Option<ControllerOutput> {
        let (id, response) = match self {
            Self::ControlledShutdown(id, _) => (id, controlled_shutdown_response(error, [])),
            Self::AlterPartitionReceived(id, ..) => {
                (id, m::AlterPartitionResponse::default().with_error_code(error).into())
            }
            Self::ApiPartitionReassignment(id, _) => {
                let response = m::AlterPartitionReassignmentsResponse::default();
                (id, response.with_error_code(error).with_error_message(None).into())
            }
            Self::ListPartitionReassignments(id, _) => {
                let response = m::ListPartitionReassignmentsResponse::default();
                (id, response.with_error_code(error).with_error_message(None).into())
            }
            // Each partition has its own error code.
            Self::ReplicaLeaderElection(operation) => {
                let results = operation.partitions.iter().map(|name| (name.clone(), Err(error)));
                (&operation.id, elect_leaders_response(operation.version, results.collect()))
            }
            _ => return None,
        };
        Some(ControllerOutput::Response(*id, response))
    }
}

pub fn controlled_shutdown_response<'a>(
    error: i16,
    remaining: impl IntoIterator<Item = &'a TopicPartition>,
) -> Response {
    let remaining = remaining.into_iter().map(|partition| {
        RemainingPartition::default()
            .with_topic_name(m::TopicName(partition.topic.to_string().into()))
            .with_partition_index(partition.partition)
    });
    m::ControlledShutdownResponse::default()
        .with_error_code(error)
        .with_remaining_partitions(remaining.collect())
        .into()
}

/// An ElectLeaders request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeadersOperation {
    pub id: RequestId,
    pub version: i16,
    pub deadline: Instant,
    /// Whether a leader outside the ISR is allowed. Otherwise the preferred leader is elected.
    pub unclean: bool,
    /// Whether all partitions were requested. If so, the response omits those that need no
    /// election.
    pub all_partitions: bool,
    pub partitions: SortedSet<TopicPartition>,
}

/// The new leader or an error code for each partition.
pub type ElectLeadersResults = SortedMap<TopicPartition, Result<BrokerId, i16>>;

impl ElectLeadersOperation {
    /// `metadata` contains the existing partitions.
    pub fn from_request(
        id: RequestId,
        version: i16,
        request: &m::ElectLeadersRequest,
        metadata: &MetadataCache,
        now: Instant,
    ) -> Self {
        let mut partitions = SortedSet::new();
        let all_partitions = request.topic_partitions.is_none();
        for topic in request.topic_partitions.iter().flatten() {
            let name: Arc<str> = topic.topic.as_str().into();
            let ids = topic.partitions.iter();
            partitions.extend(ids.map(|id| TopicPartition::new(name.clone(), *id)));
        }
        if all_partitions {
            for (topic, known) in &metadata.topics {
                partitions.extend(known.keys().map(|id| TopicPartition::new(topic.clone(), *id)));
            }
        }
        let timeout_ms = u64::try_from(request.timeout_ms).unwrap_or_default();
        let deadline = now + Duration::from_millis(timeout_ms);
        let unclean = request.election_type != 0;
        Self { id, version, deadline, unclean, all_partitions, partitions }
    }
}

pub fn elect_leaders_response(version: i16, results: ElectLeadersResults) -> Response {
    let results = results.into_iter().map(|(name, result)| {
        let code = result.err().unwrap_or(error::NONE);
        let partition = PartitionResult::default()
            .with_partition_id(name.partition)
            .with_error_code(code)
            .with_error_message(error_message(&name, code).map(Into::into));
        (name, partition)
    });
    let topics = group_by_topic(results).map(|(topic, partitions)| {
        ReplicaElectionResult::default().with_topic(topic).with_partition_result(partitions)
    });
    let response =
        m::ElectLeadersResponse::default().with_replica_election_results(topics.collect());
    // Version 0 has no top-level error code.
    if version == 0 { response } else { response.with_error_code(error::NONE) }.into()
}

/// The messages of `KafkaController.processReplicaLeaderElection`; `None` if Kafka uses the default
/// message of the error code.
fn error_message(name: &TopicPartition, code: i16) -> Option<String> {
    let failed = |strategy: &str| {
        format!("Failed to elect leader for partition {name} under strategy {strategy}")
    };
    Some(match code {
        error::UNKNOWN_TOPIC_OR_PARTITION => "The partition does not exist.".into(),
        error::INVALID_TOPIC_EXCEPTION => "The topic is being deleted".into(),
        error::ELECTION_NOT_NEEDED => "Leader election not needed for topic partition".into(),
        error::PREFERRED_LEADER_NOT_AVAILABLE => {
            failed("PreferredReplicaPartitionLeaderElectionStrategy")
        }
        error::ELIGIBLE_LEADERS_NOT_AVAILABLE => {
            failed("OfflinePartitionLeaderElectionStrategy(true)")
        }
        _ => return None,
    })
}
