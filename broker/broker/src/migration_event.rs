//! The events of a migration from ZooKeeper to KRaft: of the driver, and of brokers in both worlds.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use kraft::controller::BrokerIds;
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

/// Formatted as a predicate whose subject is the node.
impl fmt::Display for MigrationEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Transitioned(state) => write!(f, "migration driver: {}", state.name()),
            Self::AwaitsBrokers(ids) => {
                write!(f, "waits with the migration for brokers {}", BrokerIds(ids))
            }
            Self::Claimed(epoch) => write!(f, "takes /controller in ZooKeeper (epoch {epoch})"),
            Self::CopyEnding => f.write_str("appends the end of the copy from ZooKeeper"),
            Self::CopyUnrecorded => {
                f.write_str("gives up the migration: /migration does not know of the copy")
            }
            Self::CopySkipped => f.write_str("skips the copy: /migration says that it is done"),
            Self::Reconnected => f.write_str("migration driver reconnects to ZooKeeper"),
            Self::Failed(error) => write!(f, "fails in the migration: {error}"),
            Self::Registered(epoch) => {
                write!(f, "registers with the KRaft quorum, too (broker epoch {epoch})")
            }
            Self::StrayLog(partition) => write!(f, "gives up its stray log of {partition}"),
        }
    }
}
