//! Derives the [`MigrationEvent`]s of a migrating controller or broker from its log lines.

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::migration_event::{DriverState, MigrationEvent};
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch};

use super::unreadable::{Unreadable, number_after};
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;

pub struct MigrationObserver {
    is_zk_broker: bool,
    has_connected: bool,
}

impl MigrationObserver {
    pub fn new(config: &KafkaConfig) -> Self {
        Self { is_zk_broker: config.roles.is_none(), has_connected: false }
    }

    pub fn on_log_line(
        &mut self,
        line: &LogLine<'_>,
        observed: &mut Observed<'_>,
    ) -> Result<(), Unreadable> {
        let event = if !self.is_zk_broker {
            self.driver_event(line)?
        } else if line.message.contains("Successfully registered broker") {
            Some(MigrationEvent::Registered(BrokerEpoch(number_after(line.message, "epoch ")?)))
        } else {
            None
        };
        if let Some(event) = event {
            observed.emit(BrokerEvent::Migration(event));
        }
        Ok(())
    }

    fn driver_event(&mut self, line: &LogLine<'_>) -> Result<Option<MigrationEvent>, Unreadable> {
        let text = line.message;
        let has = |part| text.contains(part);
        Ok(Some(match line.logger.rsplit('.').next().unwrap_or_default() {
            "ZooKeeperClient" if has("Initializing a new session") && !self.has_connected => {
                MigrationEvent::Transitioned(DriverState::Uninitialized)
            }
            "ZooKeeperClient" if has("Session expired") => MigrationEvent::Reconnected,
            "ClientCnxn" if has("Session establishment complete") => {
                let had_connected = std::mem::replace(&mut self.has_connected, true);
                return Ok(had_connected.then_some(MigrationEvent::Reconnected));
            }
            "KafkaZkClient" if has("Successfully registered KRaft controller") => {
                MigrationEvent::Claimed(ControllerEpoch(number_after(text, "ZK epoch ")?))
            }
            "QuorumController" if has("Completing migration") => MigrationEvent::CopyEnding,
            "KRaftMigrationDriver" if has(" transitioning from ") => {
                let name = text.rsplit(' ').nth(1);
                let state = DriverState::ALL.into_iter().find(|state| Some(state.name()) == name);
                MigrationEvent::Transitioned(state.ok_or_else(|| Unreadable::Line(text.into()))?)
            }
            "KRaftMigrationDriver" if has("Still waiting for ZK brokers") => {
                let ids = text.split(['[', ']', ',']).filter_map(|id| id.trim().parse().ok());
                MigrationEvent::AwaitsBrokers(ids.map(BrokerId).collect())
            }
            "KRaftMigrationDriver" if has("but the ZK state does not") => {
                MigrationEvent::CopyUnrecorded
            }
            "KRaftMigrationDriver" if has("Encountered ZooKeeper error") => {
                MigrationEvent::Failed(text.into())
            }
            "LoggingFaultHandler" if has("zk migration") => MigrationEvent::Failed(text.into()),
            _ => return Ok(None),
        }))
    }
}
