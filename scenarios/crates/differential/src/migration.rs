//! What is compared of a migration from ZooKeeper to KRaft. Offsets, the epoch of the quorum and
//! the winners of elections are left to chance, so the facts only tell how these relate.

use std::collections::BTreeMap;
use std::fmt;

use broker::event::BrokerEvent;
use broker::migration_event::{DriverState, MigrationEvent};
use broker::zk::znode::{self, CONTROLLER, CONTROLLER_EPOCH, MIGRATION};
use bytes::Bytes;
use history::kafka::{ObservedMigration, StateChange};
use history::{KafkaState, NodeEvent};
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch};
use scenario::cluster_query::MigrationPhase;
use serde::{Deserialize, Serialize};

/// The subject of the facts that are not about a znode.
const SUBJECT: &str = "migration";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MigrationFact {
    /// The state of the driver on the active controller, as Kafka logs it.
    Driver(String),
    Finalized,
    /// A broker has taken `/controller` back. Is its epoch below that of a partition's state?
    RolledBack {
        is_epoch_behind: bool,
    },
    /// `/controller`. `format` is the `version` in its JSON.
    Controller {
        holder: Holder,
        is_ephemeral: bool,
        format: u64,
    },
    /// `/controller_epoch`. It equals the version of its znode as long as it rises by one.
    ZkEpoch {
        equals_version: bool,
    },
    /// `/migration`
    Progress {
        holder: Holder,
        position: Position,
    },
    Deleted,
    Unreadable,
}

/// Whom a znode names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Holder {
    Nobody,
    Broker,
    /// A controller, with a KRaft epoch in which it was elected.
    KRaftLeader,
    Other,
}

/// The last record that ZooKeeper has, as seen from the epoch of the holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Position {
    None,
    OwnEpoch,
    OtherEpoch,
}

#[derive(Default)]
pub(crate) struct MigrationObserver {
    znodes: BTreeMap<&'static str, Option<Bytes>>,
    /// The last fact of `/migration`, which is written twice a second.
    progress: Option<MigrationFact>,
    kraft_leaders: BTreeMap<ControllerEpoch, BrokerId>,
    is_finalized: bool,
}

impl MigrationObserver {
    /// Returns the new facts, each with its subject.
    pub fn on_event(
        &mut self,
        event: &NodeEvent,
        kafka: &KafkaState,
    ) -> Vec<(&'static str, MigrationFact)> {
        let mut facts = Vec::new();
        let Some(migration) = &kafka.migration else { return facts };
        let leaders = kafka.controllers.iter().filter_map(|it| Some((it.active_epoch?, it.id)));
        self.kraft_leaders.extend(leaders);
        if let NodeEvent::Broker(BrokerEvent::Migration(MigrationEvent::Transitioned(state))) =
            event
            && *state > DriverState::Inactive
        {
            facts.push((SUBJECT, MigrationFact::Driver(state.name().to_owned())));
        }
        if !self.is_finalized && migration.phase(&kafka.metadata) == MigrationPhase::Finalized {
            self.is_finalized = true;
            facts.push((SUBJECT, MigrationFact::Finalized));
        }
        let has_new_owner = kafka.changes.iter().any(|it| matches!(it, StateChange::OwnerChanged));
        if has_new_owner && !migration.is_claimed {
            let partitions = kafka.active_partitions();
            let states = partitions.filter_map(|(_, it)| migration.stored_state(&it.name));
            let is_epoch_behind = migration.zk_epoch() < states.map(|it| it.controller_epoch).max();
            facts.push((SUBJECT, MigrationFact::RolledBack { is_epoch_behind }));
        }
        for path in [CONTROLLER, CONTROLLER_EPOCH, MIGRATION] {
            let data = migration.znodes.get(path).map(|(data, _)| data.clone());
            if self.znodes.insert(path, data.clone()).flatten() == data {
                continue;
            }
            let fact = self.read(path, migration).unwrap_or(MigrationFact::Unreadable);
            if path != MIGRATION || self.progress.replace(fact.clone()).as_ref() != Some(&fact) {
                facts.push((path, fact));
            }
        }
        facts
    }

    fn read(&self, path: &str, migration: &ObservedMigration) -> Option<MigrationFact> {
        let Some((data, version)) = migration.znodes.get(path) else {
            return Some(MigrationFact::Deleted);
        };
        Some(match path {
            CONTROLLER => {
                let id = znode::controller_from_json(data)?;
                let epoch = znode::kraft_epoch_from_json(data);
                let json: serde_json::Value = serde_json::from_slice(data).ok()?;
                MigrationFact::Controller {
                    holder: epoch.map_or(Holder::Broker, |epoch| self.holder(id, epoch)),
                    is_ephemeral: migration.is_controller_ephemeral,
                    format: json["version"].as_u64()?,
                }
            }
            CONTROLLER_EPOCH => {
                MigrationFact::ZkEpoch { equals_version: migration.zk_epoch()?.0 == *version }
            }
            _ => {
                let znode = migration.znode()?;
                let position = if !znode.is_copied() {
                    Position::None
                } else if znode.kraft_metadata_epoch == znode.kraft_controller_epoch {
                    Position::OwnEpoch
                } else {
                    Position::OtherEpoch
                };
                let holder = self.holder(znode.kraft_controller_id, znode.kraft_controller_epoch);
                MigrationFact::Progress { holder, position }
            }
        })
    }

    fn holder(&self, id: BrokerId, epoch: LeaderEpoch) -> Holder {
        if id == BrokerId::NONE {
            Holder::Nobody
        } else if self.kraft_leaders.get(&ControllerEpoch(epoch.0)) == Some(&id) {
            Holder::KRaftLeader
        } else {
            Holder::Other
        }
    }
}

impl fmt::Display for MigrationFact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Driver(state) => f.write_str(state),
            Self::Finalized => f.write_str("is finalized"),
            Self::RolledBack { is_epoch_behind: true } => {
                f.write_str("is rolled back, to an epoch below KRaft's")
            }
            Self::RolledBack { is_epoch_behind: false } => f.write_str("is rolled back"),
            Self::Controller { holder, is_ephemeral, format } => {
                let kind = if *is_ephemeral { "ephemeral" } else { "persistent" };
                write!(f, "{holder}, {kind}, format {format}")
            }
            Self::ZkEpoch { equals_version: true } => f.write_str("rises by one"),
            Self::ZkEpoch { equals_version: false } => f.write_str("differs from its version"),
            Self::Progress { holder, position } => match position {
                Position::None => write!(f, "{holder}, no offset"),
                Position::OwnEpoch => write!(f, "{holder}, offset of its epoch"),
                Position::OtherEpoch => write!(f, "{holder}, offset of another epoch"),
            },
            Self::Deleted => f.write_str("is deleted"),
            Self::Unreadable => f.write_str("cannot be read"),
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nobody => "nobody",
            Self::Broker => "a broker",
            Self::KRaftLeader => "KRaft's leader",
            Self::Other => "no leader of its epoch",
        })
    }
}
