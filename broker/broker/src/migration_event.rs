//! Events of a ZooKeeper to KRaft migration, emitted by the migration driver and by migrating
//! brokers.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use kraft::controller::BrokerIds;
use locales::{Message, message};
use machine::Level;
use serde::Serialize;

/// `MigrationDriverState`, in transition order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum DriverState {
    Uninitialized,
    Inactive,
    WaitForControllerQuorum,
    WaitForBrokers,
    BecomeController,
    ZkMigration,
    SyncKRaftToZk,
    KRaftControllerToBrokerComm,
    DualWrite,
}

impl DriverState {
    /// `KRaftMigrationDriver.isValidStateChange`
    pub fn may_become(self, next: Self) -> bool {
        use DriverState::*;
        next == self
            || matches!(
                (self, next),
                (_, Inactive)
                    | (Inactive, WaitForControllerQuorum)
                    | (WaitForControllerQuorum, WaitForBrokers | BecomeController)
                    | (WaitForBrokers, BecomeController)
                    | (BecomeController, ZkMigration | SyncKRaftToZk)
                    | (ZkMigration, SyncKRaftToZk)
                    | (SyncKRaftToZk, KRaftControllerToBrokerComm)
                    | (KRaftControllerToBrokerComm, DualWrite)
            )
    }

    pub const ALL: [Self; 9] = [
        Self::Uninitialized,
        Self::Inactive,
        Self::WaitForControllerQuorum,
        Self::WaitForBrokers,
        Self::BecomeController,
        Self::ZkMigration,
        Self::SyncKRaftToZk,
        Self::KRaftControllerToBrokerComm,
        Self::DualWrite,
    ];

    /// The state's name as it appears in Kafka's log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uninitialized => "UNINITIALIZED",
            Self::Inactive => "INACTIVE",
            Self::WaitForControllerQuorum => "WAIT_FOR_CONTROLLER_QUORUM",
            Self::WaitForBrokers => "WAIT_FOR_BROKERS",
            Self::BecomeController => "BECOME_CONTROLLER",
            Self::ZkMigration => "ZK_MIGRATION",
            Self::SyncKRaftToZk => "SYNC_KRAFT_TO_ZK",
            Self::KRaftControllerToBrokerComm => "KRAFT_CONTROLLER_TO_BROKER_COMM",
            Self::DualWrite => "DUAL_WRITE",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum MigrationEvent {
    Transitioned(DriverState),
    AwaitsBrokers(Arc<[BrokerId]>),
    Claimed(ControllerEpoch),
    /// The last migrated records were submitted to the quorum.
    CopyEnding,
    /// The metadata log contains migrated metadata, but `/migration` does not record the migration.
    /// The driver gives up.
    CopyUnrecorded,
    /// `/migration` records a completed migration that this quorum did not perform.
    CopySkipped,
    /// The driver's ZooKeeper connection was re-established, or its session expired.
    Reconnected,
    /// The driver logs this error and continues with the next event.
    Failed(Arc<str>),
    /// A ZooKeeper-mode broker also registered with the KRaft quorum.
    Registered(BrokerEpoch),
    StrayLog(TopicPartition),
}

impl machine::Event for MigrationEvent {
    fn level(&self) -> Level {
        match self {
            Self::Transitioned(DriverState::DualWrite) | Self::Claimed(_) => Level::Notice,
            Self::CopyUnrecorded | Self::CopySkipped | Self::Failed(_) => Level::Warning,
            _ => Level::Info,
        }
    }

    fn coverage_point(&self) -> Option<&'static str> {
        match self {
            Self::Claimed(_) => Some("migration-claimed"),
            Self::CopyEnding => Some("migration-copy-ends"),
            _ => None,
        }
    }
}

impl MigrationEvent {
    /// Describes the event as a verb phrase that follows the node name. Debug events are not
    /// translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Transitioned(state) => {
                message!(
                    "migration-state",
                    "migration driver enters state {state}",
                    state = state.name()
                )
            }
            Self::AwaitsBrokers(ids) => {
                message!(
                    "migration-awaits-brokers",
                    "waits for brokers {ids} to register before migrating",
                    ids = BrokerIds(ids)
                )
            }
            Self::Claimed(epoch) => {
                message!("migration-claimed", "claims /controller in ZooKeeper (epoch {epoch})")
            }
            Self::CopyEnding => {
                message!("migration-copy-ending", "appends the last records of the metadata copy")
            }
            Self::CopyUnrecorded => {
                message!(
                    "migration-copy-unrecorded",
                    "abandons the migration: /migration has no record of the metadata copy"
                )
            }
            Self::CopySkipped => message!(
                "migration-copy-skipped",
                "skips the metadata copy: /migration records it as done"
            ),
            Self::Reconnected => {
                message!("migration-reconnected", "migration driver reconnects to ZooKeeper")
            }
            Self::Failed(error) => message!("migration-failed", "migration driver fails: {error}"),
            Self::Registered(epoch) => {
                message!(
                    "migration-registered",
                    "also registers with the KRaft quorum (broker epoch {epoch})"
                )
            }
            Self::StrayLog(partition) => {
                message!("migration-stray-log", "discards its stray log of {partition}")
            }
        }
    }
}

impl fmt::Display for MigrationEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
