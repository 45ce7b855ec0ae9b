//! The events of a quorum controller. Those that tell of records are emitted when the records are
//! committed.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicPartition};
use machine::Level;
use serde::Serialize;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum ControllerEvent {
    Activated {
        epoch: LeaderEpoch,
    },
    Renounced {
        epoch: LeaderEpoch,
    },
    BrokerRegistered {
        broker: BrokerId,
        epoch: BrokerEpoch,
    },
    /// A heartbeat of the current registration has arrived, with the last record that the broker
    /// has applied.
    SessionRenewed {
        broker: BrokerId,
        metadata_offset: Offset,
    },
    /// The controller writes the records that fence a silent broker.
    SessionExpired(BrokerId),
    /// If its session has not expired, the broker has asked for it.
    BrokerFenced {
        broker: BrokerId,
        is_expired: bool,
    },
    BrokerUnfenced(BrokerId),
    MigrationFinalized,
    ControlledShutdownGranted(BrokerId),
    ElrChanged {
        partition: TopicPartition,
        elr: Arc<[BrokerId]>,
    },
    /// The controller accepts an ISR that a leader has derived from this partition epoch.
    IsrAccepted {
        partition: TopicPartition,
        partition_epoch: i32,
    },
    /// The controller accepts a reassignment. It is contradicted if a list of adding or removing
    /// replicas is left over from the one that it replaces.
    ReassignmentAccepted {
        partition: TopicPartition,
        is_contradicted: bool,
    },
    /// The response to a request is sent, which has written records up to this offset.
    WriteAnswered {
        api: &'static str,
        offset: Offset,
    },
}

impl machine::Event for ControllerEvent {
    fn level(&self) -> Level {
        match self {
            Self::Activated { .. }
            | Self::MigrationFinalized
            | Self::BrokerFenced { .. }
            | Self::ElrChanged { .. } => Level::Notice,
            Self::SessionRenewed { .. }
            | Self::SessionExpired(_)
            | Self::IsrAccepted { .. }
            | Self::ReassignmentAccepted { .. }
            | Self::WriteAnswered { .. } => Level::Debug,
            _ => Level::Info,
        }
    }

    fn coverage_mark(&self) -> Option<&'static str> {
        match self {
            Self::Activated { .. } => Some("controller-elected"),
            Self::Renounced { .. } => Some("controller-resigned"),
            _ => None,
        }
    }
}

/// Formatted as a predicate whose subject is the controller.
impl fmt::Display for ControllerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Activated { epoch } => {
                write!(f, "becomes the active controller (epoch {epoch})")
            }
            Self::Renounced { epoch } => {
                write!(f, "is no longer the active controller (epoch {epoch})")
            }
            Self::BrokerRegistered { broker, epoch } => {
                write!(f, "registers broker {broker} (broker epoch {epoch})")
            }
            Self::SessionRenewed { broker, .. } => write!(f, "has a heartbeat of broker {broker}"),
            Self::SessionExpired(broker) => write!(f, "ends the session of broker {broker}"),
            Self::BrokerFenced { broker, is_expired: true } => {
                write!(f, "fences broker {broker}: its session has timed out")
            }
            Self::BrokerFenced { broker, .. } => write!(f, "fences broker {broker} at its request"),
            Self::MigrationFinalized => {
                f.write_str("finalizes the migration: there is no way back to ZooKeeper")
            }
            Self::BrokerUnfenced(broker) => write!(f, "unfences broker {broker}"),
            Self::ControlledShutdownGranted(broker) => {
                write!(f, "begins the controlled shutdown of broker {broker}")
            }
            Self::ElrChanged { partition, elr } => {
                write!(f, "sets the eligible leader replicas of {partition} to {}", BrokerIds(elr))
            }
            Self::IsrAccepted { partition, partition_epoch } => {
                write!(f, "accepts an ISR for {partition} in partition epoch {partition_epoch}")
            }
            Self::ReassignmentAccepted { partition, is_contradicted } => {
                let rest = if *is_contradicted { ", and keeps a list of the last one" } else { "" };
                write!(f, "accepts a reassignment of {partition}{rest}")
            }
            Self::WriteAnswered { api, offset } => {
                write!(f, "answers {api}, whose records end at offset {offset}")
            }
        }
    }
}

/// Why the controller has changed the state of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StateChangeReason {
    /// The first leader of a new partition.
    Created,
    /// The leader was offline: the first live in-sync replica was elected.
    Offline,
    /// All in-sync replicas were offline: any live replica was elected.
    Unclean,
    /// The ISR was empty: an eligible leader replica was elected (KIP-966).
    EligibleReplica,
    /// The ISR and the ELR were empty: the last leader was elected, which may have lost records.
    LastKnownLeader,
    /// Leadership was returned to the preferred replica.
    Preferred,
    ControlledShutdown,
    /// A replica was removed from the ISR because its broker is offline.
    ReplicaOffline,
    /// The partition gets other replicas.
    Reassignment,
}

/// Broker ids in brackets: `[1,2]`.
pub struct BrokerIds<'a>(pub &'a [BrokerId]);

impl fmt::Display for BrokerIds<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<_> = self.0.iter().map(BrokerId::to_string).collect();
        write!(f, "[{}]", ids.join(","))
    }
}

impl fmt::Display for StateChangeReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Created => "new partition",
            Self::Offline => "the old leader is offline",
            Self::Unclean => "unclean election",
            Self::EligibleReplica => "eligible leader replica",
            Self::LastKnownLeader => "unclean election of the last leader",
            Self::Preferred => "preferred leader",
            Self::ControlledShutdown => "controlled shutdown",
            Self::ReplicaOffline => "a replica is offline",
            Self::Reassignment => "reassignment",
        })
    }
}
