//! A single event type for all kinds of node.

use broker::event::{BrokerEvent, GroupEvent};
use kafka_client::event::KafkaClientEvent;
use kafka_proxy::RuleFired;
use kafka_wire::id::TopicPartition;
use kafka_wire::release::KafkaRelease;
use kraft::controller::ControllerEvent;
use locales::{Message, verbatim};
use machine::{Component, Event, Level};
use serde::Serialize;
use world::guests::GuestEvent;
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};

use crate::real_event::RealEvent;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum NodeEvent {
    ZooKeeper(QuorumPeerEvent),
    ZooKeeperClient(ClientCnxnEvent),
    Broker(BrokerEvent),
    KafkaClient(KafkaClientEvent),
    /// An event of a guest program, or a log line of the application.
    Guest(GuestEvent),
    /// A client sent the request that a scenario step was waiting for.
    Proxy(RuleFired),
    /// An event from a real Kafka process.
    Real(RealEvent),
}

impl NodeEvent {
    /// A line of the application's log.
    pub fn logged(text: String) -> Self {
        Self::Guest(GuestEvent::Logged { level: Level::Info, text })
    }

    /// The event's timeline text for a cluster running `release`.
    pub fn message(&self, release: &KafkaRelease) -> Message {
        match self {
            Self::ZooKeeper(event) => event.message(),
            Self::ZooKeeperClient(event) => event.message(),
            Self::Broker(event) => event.message(),
            Self::KafkaClient(event) => event.message(release),
            Self::Guest(GuestEvent::Finished) => locales::message!("finished", "has finished"),
            Self::Guest(GuestEvent::Reached(point)) => verbatim!("reaches `{point}`"),
            Self::Guest(
                GuestEvent::Logged { text, .. } | GuestEvent::Failed { message: text, .. },
            )
            | Self::Real(RealEvent::Logged { text, .. }) => Message::verbatim(text),
            Self::Real(RealEvent::LogDirFailed { directory, error }) => locales::message!(
                "log-dir-offline",
                "takes the log directory {directory} offline after a disk error ({error})",
                error = error.text()
            ),
            Self::Proxy(event) => verbatim!("{event:?}"),
            Self::Real(event) => verbatim!("{event:?}"),
        }
    }

    /// The partition that the event refers to.
    pub fn partition(&self) -> Option<&TopicPartition> {
        use BrokerEvent::*;
        use KafkaClientEvent::{
            Acknowledged, Consumed, CorruptBatch, DeliveryFailed, FetchFailed, FetchedNothing,
            LeaderHintFollowed, Offered, PositionSet, Produced, Retrying, Sent,
        };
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
                | CorruptRecords { partition, .. }
                | Appended { partition, .. }
                | HighWatermarkUpdated { partition, .. }
                | ProduceAcknowledged { partition, .. }
                | TransactionalAppend { partition, .. }
                | FollowerOutsideIsrAwaited { partition, .. }
                | OutdatedFetchAccepted { partition, .. }
                | ReplicationThrottled { partition, .. }
                | ProducerStateLoaded { partition, .. }
                | LogConfigured { partition, .. }
                | Group(_, GroupEvent::OffsetCommitted(partition, _)),
            )
            | Self::KafkaClient(
                DeliveryFailed { partition, .. }
                | PositionSet { partition, .. }
                | CorruptBatch { partition, .. }
                | Offered { partition, .. }
                | Produced { partition, .. }
                | Sent { partition, .. }
                | Retrying { partition, .. }
                | Acknowledged { partition, .. }
                | Consumed { partition, .. }
                | FetchFailed { partition, .. }
                | FetchedNothing { partition, .. }
                | LeaderHintFollowed { partition, .. },
            ) => Some(partition),
            _ => None,
        }
    }
}

impl From<BrokerEvent> for NodeEvent {
    fn from(event: BrokerEvent) -> Self {
        Self::Broker(event)
    }
}

impl From<QuorumPeerEvent> for NodeEvent {
    fn from(event: QuorumPeerEvent) -> Self {
        Self::ZooKeeper(event)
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
    fn component(&self) -> Component {
        match self {
            Self::ZooKeeper(event) => event.component(),
            Self::ZooKeeperClient(event) => event.component(),
            Self::Broker(event) => event.component(),
            Self::KafkaClient(event) => event.component(),
            Self::Guest(_) => Component::Application,
            Self::Real(RealEvent::Logged { .. }) => Component::Java,
            Self::Real(RealEvent::LogDirFailed { .. }) => Component::Log,
            Self::Proxy(_) | Self::Real(_) => Component::Simulator,
        }
    }

    fn level(&self) -> Level {
        match self {
            Self::ZooKeeper(event) => event.level(),
            Self::ZooKeeperClient(event) => event.level(),
            Self::Broker(event) => event.level(),
            Self::KafkaClient(event) => event.level(),
            Self::Guest(GuestEvent::Logged { level, .. }) => *level,
            Self::Guest(GuestEvent::Finished) => Level::Info,
            Self::Real(RealEvent::LogDirFailed { .. }) => Level::Warning,
            Self::Guest(_) | Self::Proxy(_) | Self::Real(_) => Level::Debug,
        }
    }

    #[inline]
    fn coverage_point(&self) -> Option<&'static str> {
        match self {
            Self::ZooKeeper(event) => event.coverage_point(),
            Self::ZooKeeperClient(event) => event.coverage_point(),
            Self::Broker(event) => event.coverage_point(),
            Self::KafkaClient(event) => event.coverage_point(),
            Self::Guest(GuestEvent::Reached(point)) => Some(point),
            Self::Real(RealEvent::LogDirFailed { .. }) => Some("log-dir-failed"),
            Self::Guest(_) | Self::Proxy(_) | Self::Real(_) => None,
        }
    }
}
