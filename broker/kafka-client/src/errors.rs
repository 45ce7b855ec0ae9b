//! How the Java client treats the error codes of the protocol: whether it retries, whether it
//! updates its metadata, and which exception it throws.

use kafka_wire::error::*;
use kafka_wire::release::KafkaRelease;
use machine::Duration;

/// Whether the client needs newer metadata (`InvalidMetadataException`).
pub fn is_invalid_metadata(code: i16) -> bool {
    matches!(
        code,
        UNKNOWN_TOPIC_OR_PARTITION
            | LEADER_NOT_AVAILABLE
            | NOT_LEADER_OR_FOLLOWER
            | REPLICA_NOT_AVAILABLE
            | NETWORK_EXCEPTION
            | KAFKA_STORAGE_ERROR
            | FENCED_LEADER_EPOCH
            | PREFERRED_LEADER_NOT_AVAILABLE
            | ELIGIBLE_LEADERS_NOT_AVAILABLE
            | ELECTION_NOT_NEEDED
            | UNKNOWN_TOPIC_ID
            | INCONSISTENT_TOPIC_ID
    )
}

/// Whether the client retries the request (`RetriableException`).
pub fn is_retriable(code: i16) -> bool {
    is_invalid_metadata(code)
        || matches!(
            code,
            CORRUPT_MESSAGE
                | REQUEST_TIMED_OUT
                | COORDINATOR_LOAD_IN_PROGRESS
                | COORDINATOR_NOT_AVAILABLE
                | NOT_COORDINATOR
                | NOT_ENOUGH_REPLICAS
                | NOT_ENOUGH_REPLICAS_AFTER_APPEND
                | NOT_CONTROLLER
                | FETCH_SESSION_ID_NOT_FOUND
                | INVALID_FETCH_SESSION_EPOCH
                | UNKNOWN_LEADER_EPOCH
                | OFFSET_NOT_AVAILABLE
                | CONCURRENT_TRANSACTIONS
        )
}

/// The unqualified Java exception class for an error code, and the default message used if the
/// broker sends none.
pub fn exception_class_and_message(code: i16) -> (&'static str, &'static str) {
    match code {
        UNKNOWN_TOPIC_OR_PARTITION => {
            ("UnknownTopicOrPartitionException", "This server does not host this topic-partition.")
        }
        LEADER_NOT_AVAILABLE => (
            "LeaderNotAvailableException",
            "There is no leader for this topic-partition as we are in the middle of a leadership \
             election.",
        ),
        BROKER_ID_NOT_REGISTERED => {
            ("BrokerIdNotRegisteredException", "The given broker ID was not registered.")
        }
        NON_EMPTY_GROUP => ("GroupNotEmptyException", "The group is not empty."),
        GROUP_ID_NOT_FOUND => ("GroupIdNotFoundException", "The group id does not exist."),
        REQUEST_TIMED_OUT => ("TimeoutException", "The request timed out."),
        DUPLICATE_VOTER => {
            ("DuplicateVoterException", "The voter is already part of the set of voters.")
        }
        VOTER_NOT_FOUND => {
            ("VoterNotFoundException", "The voter is not part of the set of voters.")
        }
        BROKER_NOT_AVAILABLE => ("BrokerNotAvailableException", "The broker is not available."),
        NETWORK_EXCEPTION => {
            ("NetworkException", "The server disconnected before a response was received.")
        }
        INVALID_TOPIC_EXCEPTION => (
            "InvalidTopicException",
            "The request attempted to perform an operation on an invalid topic.",
        ),
        UNSUPPORTED_VERSION => {
            ("UnsupportedVersionException", "The version of API is not supported.")
        }
        TOPIC_ALREADY_EXISTS => ("TopicExistsException", "Topic with this name already exists."),
        INVALID_PARTITIONS => ("InvalidPartitionsException", "Number of partitions is below 1."),
        INVALID_REPLICATION_FACTOR => (
            "InvalidReplicationFactorException",
            "Replication factor is below 1 or larger than the number of available brokers.",
        ),
        INVALID_REPLICA_ASSIGNMENT => {
            ("InvalidReplicaAssignmentException", "Replica assignment is invalid.")
        }
        INVALID_CONFIG => ("InvalidConfigurationException", "Configuration is invalid."),
        NOT_CONTROLLER => {
            ("NotControllerException", "This is not the correct controller for this cluster.")
        }
        INVALID_REQUEST => (
            "InvalidRequestException",
            "This most likely occurs because of a request being malformed by the client library \
             or the message was sent to an incompatible broker. See the broker logs for more \
             details.",
        ),
        POLICY_VIOLATION => {
            ("PolicyViolationException", "Request parameters do not satisfy the configured policy.")
        }
        TOPIC_DELETION_DISABLED => {
            ("TopicDeletionDisabledException", "Topic deletion is disabled.")
        }
        PREFERRED_LEADER_NOT_AVAILABLE => {
            ("PreferredLeaderNotAvailableException", "The preferred leader was not available.")
        }
        ELIGIBLE_LEADERS_NOT_AVAILABLE => (
            "EligibleLeadersNotAvailableException",
            "Eligible topic partition leaders are not available.",
        ),
        ELECTION_NOT_NEEDED => {
            ("ElectionNotNeededException", "Leader election not needed for topic partition.")
        }
        _ => (
            "UnknownServerException",
            "The server experienced an unexpected error when processing the request.",
        ),
    }
}

/// The back-off after `failures` consecutive failures. Since 3.7 (KIP-580), it doubles from
/// `retry.backoff.ms` up to one second. Jitter is not simulated.
pub fn retry_backoff(first: Duration, failures: u32, release: &'static KafkaRelease) -> Duration {
    let doublings = if release.clients.has_exponential_backoff {
        failures.saturating_sub(1).min(10)
    } else {
        0
    };
    first.saturating_mul(1 << doublings).min(Duration::from_secs(1)).max(first)
}
