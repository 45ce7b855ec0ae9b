//! Observes ZooKeeper servers, and the sessions and the controller of ZooKeeper-mode brokers.

mod broker_session;
mod controller;
mod database;
mod quorum_peer;
mod session_tracker;
#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeMap;

use process::Activity;
use report::rule::Rule;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role};
use super::wire::KafkaMessage;
use controller::ZkController;
use quorum_peer::QuorumPeer;

/// The current process of each node, by node name.
#[derive(Default)]
pub struct ZooKeeperObserver {
    servers: BTreeMap<String, QuorumPeer>,
    brokers: BTreeMap<String, ZkController>,
}

impl Observer for ZooKeeperObserver {
    /// A server's data tree is not visible, which rules out `zookeeper-trees-agree` and
    /// `multi-is-atomic`. Neither is the moment at which a request gets its timestamp
    /// (`znode-times`), nor a session's owner (`one-client-per-session`).
    fn invariants(&self) -> &'static [Rule] {
        &[
            Rule::LinearizableWrites,
            Rule::SessionReplyOrder,
            Rule::ConsistentZnodeReads,
            Rule::EphemeralsEndWithSession,
            Rule::SessionExpiresOnTime,
            Rule::WatchFiresOnce,
            Rule::SequentialZnodesIncrease,
            Rule::LiveSessionReportedExpired,
            Rule::SyncSeesCommitted,
            Rule::SessionWriteOrder,
            Rule::ZnodePermissions,
            Rule::CommittedWriteLost,
            Rule::OneZooKeeperLeaderAtATime,
            Rule::OneZooKeeperLeaderPerEpoch,
            Rule::ZooKeeperEpochOrder,
            Rule::ZabTotalOrder,
            Rule::ZabPrimaryOrder,
            Rule::ZabPrimaryIntegrity,
            Rule::ZabIntegrity,
            Rule::ZooKeeperSyncBeforeAck,
            Rule::ZooKeeperRecoversHistory,
            Rule::ZooKeeperEpochPromise,
            Rule::IsolatedZooKeeperStepsDown,
            Rule::OneControllerPerEpoch,
            Rule::NewestControllerDecides,
            Rule::ReplicaPlacement,
            Rule::PartitionsKeepReplicas,
            Rule::ReassignmentKeepsOldReplicas,
        ]
    }

    fn on_activity(&mut self, activity: &Activity, cx: &mut Observed<'_>) {
        if *activity == Activity::Started {
            match cx.role {
                Role::ZooKeeper(config) => {
                    let server = QuorumPeer::start(config.clone(), self.servers.get(cx.node), cx);
                    self.servers.insert(cx.node.to_owned(), server);
                }
                Role::Kafka(config) if config.roles.is_none() => {
                    let controller = ZkController::new(&config.zookeeper_connect);
                    self.brokers.insert(cx.node.to_owned(), controller);
                }
                _ => {
                    self.brokers.remove(cx.node);
                }
            }
        } else if let Some(server) = self.servers.get_mut(cx.node) {
            server.on_activity(activity, cx);
        } else if let Some(broker) = self.brokers.get_mut(cx.node)
            && let Err(error) = broker.on_activity(activity, cx)
        {
            cx.gaps.push(format!("cannot decode a ZooKeeper message: {error}"));
        }
    }

    fn on_log_line(&mut self, line: &LogLine<'_>, cx: &mut Observed<'_>) {
        let understood = if let Some(server) = self.servers.get_mut(cx.node) {
            server.on_log_line(line, cx)
        } else if let Some(broker) = self.brokers.get_mut(cx.node) {
            broker.on_log_line(line, cx)
        } else {
            return;
        };
        if understood.is_none() {
            cx.gaps.push(format!("cannot interpret the log line \"{}\"", line.message));
        }
    }

    fn on_message(&mut self, message: &KafkaMessage, cx: &mut Observed<'_>) {
        if let Some(broker) = self.brokers.get_mut(cx.node)
            && broker.on_message(message, cx).is_none()
        {
            cx.gaps.push(format!("cannot interpret a controller's {:?} request", message.api()));
        }
    }
}
