//! The errors that an embedded producer or consumer returns to its caller.

use std::fmt;

use kafka_wire::error::ErrorCode;

use crate::event::RequestFailure;

/// Why a call to a producer or consumer failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KafkaError {
    /// A property is invalid or not supported (`ConfigException`).
    InvalidConfig(String),
    /// The call did not complete in time, but may still take effect (`TimeoutException`).
    TimedOut,
    /// The last attempt lost its connection, but may have taken effect (`NetworkException`).
    Disconnected,
    /// The consumer's partitions may belong to other members (`CommitFailedException`).
    CommitFailed,
    /// A rebalance prevents the commit (`RebalanceInProgressException`).
    RebalanceInProgress,
    /// Another `poll` or `commit` is in progress (`ConcurrentModificationException`).
    ConcurrentCall,
    /// The consumer was closed.
    Closed,
    /// A broker returned an error that the client does not retry, or retries are exhausted.
    Broker(ErrorCode),
}

impl From<RequestFailure> for KafkaError {
    fn from(failure: RequestFailure) -> Self {
        match failure {
            RequestFailure::Error(ErrorCode::REQUEST_TIMED_OUT)
            | RequestFailure::TimedOut
            | RequestFailure::Expired
            | RequestFailure::BlockedTooLong => Self::TimedOut,
            RequestFailure::Error(code) => Self::Broker(code),
            RequestFailure::Disconnected => Self::Disconnected,
        }
    }
}

impl fmt::Display for KafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidConfig(why) => write!(f, "invalid Kafka client configuration: {why}"),
            Self::TimedOut => f.write_str("the call to Kafka timed out"),
            Self::Disconnected => f.write_str("the broker disconnected before it responded"),
            Self::CommitFailed => {
                f.write_str("cannot commit after losing group membership; call `poll` to rejoin")
            }
            Self::RebalanceInProgress => {
                f.write_str("cannot commit during a rebalance; call `poll` to complete it")
            }
            Self::ConcurrentCall => {
                f.write_str("another `poll` or `commit` of this consumer is in progress")
            }
            Self::Closed => f.write_str("the consumer is closed"),
            Self::Broker(code) => write!(f, "the broker returned {code}"),
        }
    }
}

impl std::error::Error for KafkaError {}
