//! The events of a migration from ZooKeeper to KRaft: of the driver, and of brokers in both worlds.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use kraft::controller::BrokerIds;
use locales::{Message, message};
use machine::Level;
use serde::Serialize;

/// `MigrationDriverState`, in the order in which a driver goes through them.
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

    /// As in Kafka's log.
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
    /// The last records of the copy are handed to the quorum.
    CopyEnding,
    /// The log has a copy, and `/migration` does not say so. The driver gives up.
    CopyUnrecorded,
    /// `/migration` tells of a copy that this quorum has not made.
    CopySkipped,
    /// Its connection to ZooKeeper was replaced, or its session has expired.
    Reconnected,
    /// The driver logs this error, and goes on with its next event.
    Failed(Arc<str>),
    /// A broker in ZooKeeper mode has registered with the quorum, too.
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

    fn coverage_mark(&self) -> Option<&'static str> {
        match self {
            Self::Claimed(_) => Some("migration-claimed"),
            Self::CopyEnding => Some("migration-copy-ends"),
            _ => None,
        }
    }
}

impl MigrationEvent {
    /// What happened, as a predicate whose subject is the node. Debug events are not translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Transitioned(state) => {
                message!("migration-state", "migration driver: {state}", state = state.name())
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
