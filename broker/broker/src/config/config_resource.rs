//! A resource whose configs can be altered (`ConfigResource`).

use kafka_wire::id::BrokerId;
use kafka_wire::{ApiError, error, topic_names};
use kraft::metadata::{BROKER_RESOURCE, TOPIC_RESOURCE};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigResource {
    Topic(String),
    Broker(BrokerId),
    /// The cluster-wide broker defaults.
    Cluster,
}

impl ConfigResource {
    /// Parses the resource type and name from a request.
    ///
    /// # Errors
    /// Fails if the name is invalid, or if the resource is a logger, group or client metrics
    /// subscription.
    pub fn parse(resource_type: i8, name: &str) -> Result<Self, ApiError> {
        let invalid = |message| ApiError::new(error::INVALID_REQUEST, message);
        match resource_type {
            TOPIC_RESOURCE => match topic_names::topic_name_error(name) {
                Some(message) => Err(ApiError::new(error::INVALID_TOPIC_EXCEPTION, message)),
                None => Ok(Self::Topic(name.to_owned())),
            },
            BROKER_RESOURCE if name.is_empty() => Ok(Self::Cluster),
            BROKER_RESOURCE => match name.parse() {
                Ok(id) => Ok(Self::Broker(BrokerId(id))),
                Err(_) => Err(invalid(format!("Broker id must be an integer, but it is: {name}"))),
            },
            other => Err(invalid(format!(
                "Only topic and broker configs are simulated, not resource type {other}."
            ))),
        }
    }

    /// Checks that a broker resource refers to this broker. A broker only serves its own configs.
    ///
    /// # Errors
    /// Fails if the resource refers to another broker.
    pub fn check_broker(self, own_id: BrokerId) -> Result<Self, ApiError> {
        match self {
            Self::Broker(id) if id != own_id => Err(ApiError::new(
                error::INVALID_REQUEST,
                format!(
                    "Unexpected broker id, expected {own_id} or empty string, but received {id}"
                ),
            )),
            _ => Ok(self),
        }
    }
}
