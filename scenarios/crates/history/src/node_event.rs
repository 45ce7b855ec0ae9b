//! The events of every kind of node as one type.

use broker::event::BrokerEvent;
use kafka_client::event::KafkaClientEvent;
use kafka_proxy::RuleFired;
use kafka_wire::id::TopicPartition;
use kafka_wire::release::KafkaRelease;
use kraft::controller::ControllerEvent;
use locales::{Message, verbatim};
use machine::{Event, Level};
use serde::Serialize;
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};

use crate::real_event::RealEvent;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum NodeEvent {
    ZooKeeper(QuorumPeerEvent),
    ZooKeeperClient(ClientCnxnEvent),
    Broker(BrokerEvent),
    KafkaClient(KafkaClientEvent),
    /// A log line of a guest program, or of the application.
    Guest(String),
    /// A client has reached the request for which a step waits.
    Proxy(RuleFired),
    /// Of a process of real Kafka.
    Real(RealEvent),
}

impl NodeEvent {
    /// Its text for the timeline of a cluster of this release.
    pub fn message(&self, release: &KafkaRelease) -> Message {
        match self {
            Self::ZooKeeper(event) => event.message(),
            Self::ZooKeeperClient(event) => event.message(),
            Self::Broker(event) => event.message(),
            Self::KafkaClient(event) => event.message(release),
            Self::Guest(text) => Message::verbatim(text),
            Self::Proxy(event) => verbatim!("{event:?}"),
            Self::Real(event) => verbatim!("{event:?}"),
        }
    }

    /// The partition that an event of the timeline is about.
    pub fn partition(&self) -> Option<&TopicPartition> {
        use BrokerEvent::*;
        use KafkaClientEvent::{CorruptBatch, DeliveryFailed, PositionSet};
        match self {
            Self::Broker(
                Controller(ControllerEvent::ElrChanged { partition, .. })
                | LeaderAndIsrWritten { partition, .. }
                | ReassignmentStarted { partition, .. }
                | ReassignmentCompleted { partition }
                | BecameLeader { partition, .. }
                | BecameFollower { partition, .. }
                | ReplicaStopped { partition, .. }
                | Truncated { partition, .. }
                | LogStartOffsetUpdated { partition, .. }
                | IsrUpdateRequested { partition, .. }
                | IsrUpdated { partition, .. }
                | IsrUpdateRejected { partition, .. }
                | IsrUpdatePending { partition }
                | IsrUpdateDone { partition }
                | OldBytesRecovered { partition, .. }
                | OldBytesCopied { partition, .. }
                | RequestRejected { partition, .. }
                | GroupsLoaded { partition, .. }
                | LogCleaned { partition, .. }
                | RecordsDeleted { partition, .. }
                | SegmentRolled { partition, .. }
                | CorruptRecords { partition, .. },
            )
            | Self::KafkaClient(
                DeliveryFailed { partition, .. }
                | PositionSet { partition, .. }
                | CorruptBatch { partition, .. },
            ) => Some(partition),
            _ => None,
        }
    }
}

impl From<RuleFired> for NodeEvent {
    fn from(event: RuleFired) -> Self {
        Self::Proxy(event)
    }
}

impl std::fmt::Display for NodeEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.message(KafkaRelease::LATEST).fmt(f)
    }
}

impl Event for NodeEvent {
    fn level(&self) -> Level {
        match self {
            Self::ZooKeeper(event) => event.level(),
            Self::ZooKeeperClient(event) => event.level(),
            Self::Broker(event) => event.level(),
            Self::KafkaClient(event) => event.level(),
            Self::Guest(_) => Level::Info,
            Self::Proxy(_) | Self::Real(_) => Level::Debug,
        }
    }

    #[inline]
    fn coverage_mark(&self) -> Option<&'static str> {
        match self {
            Self::ZooKeeper(event) => event.coverage_mark(),
            Self::ZooKeeperClient(event) => event.coverage_mark(),
            Self::Broker(event) => event.coverage_mark(),
            Self::KafkaClient(event) => event.coverage_mark(),
            Self::Guest(_) | Self::Proxy(_) | Self::Real(_) => None,
        }
    }
}
