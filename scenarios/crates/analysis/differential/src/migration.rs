//! The facts compared in a ZooKeeper to KRaft migration. Offsets, the quorum epoch and election
//! winners vary between runs, so the facts record only how these values relate to each other.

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

/// The subject under which facts are recorded if they do not concern a znode.
const SUBJECT: &str = "migration";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MigrationFact {
    /// The migration driver's state on the active controller, as Kafka logs it.
    Driver(String),
    Finalized,
    /// A broker has reclaimed `/controller`. `is_epoch_behind` is true if its epoch is below the
    /// controller epoch in some partition's state znode.
    RolledBack {
        is_epoch_behind: bool,
    },
    /// A change of `/controller`. `format` is the `version` field in its JSON.
    Controller {
        holder: NamedController,
        is_ephemeral: bool,
        format: u64,
    },
    /// A change of `/controller_epoch`. The epoch equals the znode version as long as it only ever
    /// increments by one.
    ZkEpoch {
        equals_version: bool,
    },
    /// A change of `/migration`.
    Progress {
        holder: NamedController,
        position: CopiedEpoch,
    },
    Deleted,
    Unreadable,
}

/// The node that a znode names as controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NamedController {
    Nobody,
    Broker,
    /// A KRaft controller, together with an epoch in which it was the leader.
    KRaftLeader,
    Other,
}

/// The epoch of the last record written to ZooKeeper, compared with the epoch of the controller
/// that the znode names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CopiedEpoch {
    None,
    OwnEpoch,
    OtherEpoch,
}

#[derive(Default)]
pub(crate) struct MigrationObserver {
    znodes: BTreeMap<&'static str, Option<Bytes>>,
    /// The last fact about `/migration`, kept to skip duplicates: the znode is written twice a
    /// second.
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

        // A znode may name a former leader, so the leader of every epoch is kept.
        let leaders =
            kafka.controllers.iter().filter_map(|node| Some((node.active_epoch?, node.id)));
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

        let has_new_owner =
            kafka.changes.iter().any(|change| matches!(change, StateChange::OwnerChanged));
        if has_new_owner && !migration.is_claimed {
            let partitions = kafka.active_partitions();
            let states =
                partitions.filter_map(|(_, partition)| migration.stored_state(&partition.name));
            let is_epoch_behind =
                migration.zk_epoch() < states.map(|state| state.controller_epoch).max();
            facts.push((SUBJECT, MigrationFact::RolledBack { is_epoch_behind }));
        }

        for path in [CONTROLLER, CONTROLLER_EPOCH, MIGRATION] {
            let data = migration.znodes.get(path).map(|(data, _)| data.clone());
            let previous = self.znodes.insert(path, data.clone()).flatten();
            if previous == data {
                continue;
            }

            let fact = self.read(path, migration).unwrap_or(MigrationFact::Unreadable);
            if path == MIGRATION {
                if self.progress.as_ref() == Some(&fact) {
                    continue;
                }
                self.progress = Some(fact.clone());
            }
            facts.push((path, fact));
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
                    holder: epoch.map_or(NamedController::Broker, |epoch| self.holder(id, epoch)),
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
                    CopiedEpoch::None
                } else if znode.kraft_metadata_epoch == znode.kraft_controller_epoch {
                    CopiedEpoch::OwnEpoch
                } else {
                    CopiedEpoch::OtherEpoch
                };
                let holder = self.holder(znode.kraft_controller_id, znode.kraft_controller_epoch);
                MigrationFact::Progress { holder, position }
            }
        })
    }

    fn holder(&self, id: BrokerId, epoch: LeaderEpoch) -> NamedController {
        if id == BrokerId::NONE {
            NamedController::Nobody
        } else if self.kraft_leaders.get(&ControllerEpoch(epoch.0)) == Some(&id) {
            NamedController::KRaftLeader
        } else {
            NamedController::Other
        }
    }
}

impl fmt::Display for MigrationFact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Driver(state) => f.write_str(state),
            Self::Finalized => f.write_str("is finalized"),
            Self::RolledBack { is_epoch_behind: true } => {
                f.write_str("is rolled back to an epoch below the KRaft epoch")
            }
            Self::RolledBack { is_epoch_behind: false } => f.write_str("is rolled back"),
            Self::Controller { holder, is_ephemeral, format } => {
                let kind = if *is_ephemeral { "ephemeral" } else { "persistent" };
                write!(f, "{holder}, {kind}, format {format}")
            }
            Self::ZkEpoch { equals_version: true } => f.write_str("increments by one"),
            Self::ZkEpoch { equals_version: false } => {
                f.write_str("differs from its znode version")
            }
            Self::Progress { holder, position } => match position {
                CopiedEpoch::None => write!(f, "{holder}, no offset"),
                CopiedEpoch::OwnEpoch => write!(f, "{holder}, offset from its own epoch"),
                CopiedEpoch::OtherEpoch => write!(f, "{holder}, offset from another epoch"),
            },
            Self::Deleted => f.write_str("is deleted"),
            Self::Unreadable => f.write_str("cannot be read"),
        }
    }
}

impl fmt::Display for NamedController {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nobody => "no owner",
            Self::Broker => "a broker",
            Self::KRaftLeader => "the KRaft leader",
            Self::Other => "not the leader of its epoch",
        })
    }
}
