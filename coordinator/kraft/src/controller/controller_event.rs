//! Quorum controller events. An event that describes metadata records is emitted when the records
//! are committed.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicPartition};
use locales::{Message, Phrase, message, phrase, verbatim};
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
    /// A heartbeat arrived for the broker's current registration, with the offset of the last
    /// record that the broker has applied.
    SessionRenewed {
        broker: BrokerId,
        metadata_offset: Offset,
    },
    /// The controller is writing the records that fence a broker whose session expired.
    SessionExpired(BrokerId),
    /// A broker was fenced, either because its session expired or at its own request.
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
    /// The controller accepted a leader's ISR change, which was based on this partition epoch.
    IsrAccepted {
        partition: TopicPartition,
        partition_epoch: i32,
    },
    /// The controller accepted a reassignment. `is_contradicted` is true if the partition's
    /// `adding_replicas` or `removing_replicas`, left over from the replaced reassignment, conflict
    /// with the new target.
    ReassignmentAccepted {
        partition: TopicPartition,
        target: Arc<[BrokerId]>,
        is_contradicted: bool,
    },
    /// The controller responded to a request that wrote records up to this offset.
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

    fn coverage_point(&self) -> Option<&'static str> {
        match self {
            Self::Activated { .. } => Some("controller-elected"),
            Self::Renounced { .. } => Some("controller-resigned"),
            _ => None,
        }
    }
}

impl ControllerEvent {
    /// Describes the event as a phrase that follows the node name. Debug events are not translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Activated { epoch } => {
                message!("controller-activated", "becomes the active controller (epoch {epoch})")
            }
            Self::Renounced { epoch } => {
                message!(
                    "controller-renounced",
                    "is no longer the active controller (epoch {epoch})"
                )
            }
            Self::BrokerRegistered { broker, epoch } => {
                message!(
                    "controller-registers-broker",
                    "registers broker {broker} (broker epoch {epoch})"
                )
            }
            Self::SessionRenewed { broker, .. } => {
                verbatim!("receives a heartbeat from broker {broker}")
            }
            Self::SessionExpired(broker) => verbatim!("expires the session of broker {broker}"),
            Self::BrokerFenced { broker, is_expired: true } => {
                message!(
                    "controller-fences-expired",
                    "fences broker {broker}: its session has expired"
                )
            }
            Self::BrokerFenced { broker, .. } => {
                message!(
                    "controller-fences-on-request",
                    "fences broker {broker} at the broker's request"
                )
            }
            Self::MigrationFinalized => {
                message!(
                    "migration-finalized",
                    "finalizes the migration: a rollback to ZooKeeper is no longer possible"
                )
            }
            Self::BrokerUnfenced(broker) => {
                message!("controller-unfences", "unfences broker {broker}")
            }
            Self::ControlledShutdownGranted(broker) => {
                message!(
                    "controller-grants-shutdown",
                    "starts the controlled shutdown of broker {broker}"
                )
            }
            Self::ElrChanged { partition, elr } => {
                message!(
                    "controller-sets-elr",
                    "sets the eligible leader replicas of {partition} to {elr}",
                    elr = BrokerIds(elr)
                )
            }
            Self::IsrAccepted { partition, partition_epoch } => {
                verbatim!("accepts an ISR for {partition} in partition epoch {partition_epoch}")
            }
            Self::ReassignmentAccepted { partition, is_contradicted, .. } => {
                let rest = if *is_contradicted {
                    ", but keeps the previous reassignment's pending replica changes"
                } else {
                    ""
                };
                verbatim!("accepts a reassignment of {partition}{rest}")
            }
            Self::WriteAnswered { api, offset } => {
                verbatim!("responds to {api}, whose records end at offset {offset}")
            }
        }
    }
}

impl fmt::Display for ControllerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}

/// Why the controller changed the state of a partition.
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
    /// The partition was reassigned to other replicas.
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

impl StateChangeReason {
    /// A short description for the timeline.
    pub fn phrase(self) -> Phrase {
        match self {
            Self::Created => phrase!("reason-new-partition", "new partition"),
            Self::Offline => phrase!("reason-leader-offline", "clean election"),
            Self::Unclean => phrase!("reason-unclean", "unclean election"),
            Self::EligibleReplica => phrase!("reason-eligible-replica", "eligible leader replica"),
            Self::LastKnownLeader => {
                phrase!("reason-last-known-leader", "unclean election of the last known leader")
            }
            Self::Preferred => phrase!("reason-preferred", "preferred leader"),
            Self::ControlledShutdown => {
                phrase!("reason-controlled-shutdown", "controlled shutdown")
            }
            Self::ReplicaOffline => phrase!("reason-replica-offline", "a replica is offline"),
            Self::Reassignment => phrase!("reason-reassignment", "reassignment"),
        }
    }
}
