//! Turns the events and the failed connections of nodes into timeline entries.

use broker::event::BrokerEvent;
use history::NodeEvent;
use kraft::controller::ControllerEvent;
use kraft::raft::RaftEvent;
use locales::message;
use machine::{CloseReason, Event, Instant};
use report::timeline::{TimelineEntry, TimelineKind};
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;

use crate::deploy::Deployment;
use crate::observation::cluster_view::SimWorldQuery;
use crate::observation::connect_failures::{connect_error, is_failure_explained, peers_at};

pub(crate) fn of_event(
    at: Instant,
    kind: TimelineKind,
    node: NodeId,
    event: &NodeEvent,
    deployment: &Deployment,
) -> TimelineEntry {
    let Deployment { history, world, release, .. } = deployment;
    let mut entry = TimelineEntry {
        rule: event.rule(),
        is_error: event.is_error(),
        is_truncation: is_truncation(event),
        peer: peer_of(node, event, deployment).map(|peer| world.name_of(peer).to_owned()),
        partition: event.partition().map(ToString::to_string),
        logger: Some(event.component().logger()),
        ..TimelineEntry::new(at.as_micros(), kind, world.name_of(node), event.message(release))
    };

    if let NodeEvent::ZooKeeper(QuorumPeerEvent::SessionExpired { idle_ms, timeout_ms, .. }) = event
    {
        if let Some(owner) = &entry.peer {
            entry.message = message!(
                "session-of-node-expired",
                "expires the session of {owner}: no heartbeat for {idle_ms} ms (timeout \
                 {timeout_ms} ms)"
            );
        }
        // A leader without a quorum cannot commit the expiry, which therefore explains nothing.
        if history.leader(history.servers[&node].ensemble, &SimWorldQuery(world)) != Some(node) {
            entry.is_error = false;
        }
    }
    entry
}

fn is_truncation(event: &NodeEvent) -> bool {
    match event {
        NodeEvent::Broker(BrokerEvent::Truncated { from, to, .. }) => to < from,
        NodeEvent::Broker(
            BrokerEvent::TruncatedAtGap(_) | BrokerEvent::Raft(RaftEvent::Truncated { .. }),
        )
        | NodeEvent::ZooKeeper(QuorumPeerEvent::Truncated { .. }) => true,
        _ => false,
    }
}

fn peer_of(node: NodeId, event: &NodeEvent, deployment: &Deployment) -> Option<NodeId> {
    let history = &deployment.history;
    match event {
        NodeEvent::ZooKeeper(QuorumPeerEvent::SessionExpired { session, .. }) => {
            history.session_owner(*session)
        }
        NodeEvent::ZooKeeper(
            QuorumPeerEvent::FollowerLost { follower, .. }
            | QuorumPeerEvent::FollowerSyncStarted { follower, .. },
        ) => history.node_by_server_id(history.servers[&node].ensemble, *follower),
        NodeEvent::Broker(BrokerEvent::Controller(ControllerEvent::BrokerFenced {
            broker,
            ..
        })) => history.kafka.node_of(*broker),
        _ => None,
    }
}

/// The entry belongs to no simulation step, because it sums up several attempts.
pub(crate) fn of_connect_failure(
    at: Instant,
    node: NodeId,
    address: &str,
    reason: CloseReason,
    deployment: &Deployment,
) -> TimelineEntry {
    let world = &deployment.world;
    let is_error = !is_failure_explained(node, address, reason, deployment);
    let reason = connect_error(reason);
    let message = if deployment.admin_tools.belongs_to_step(node) {
        message!("tool-cannot-connect", "(admin tool) cannot connect to {address}: {@reason}")
    } else {
        message!("cannot-connect", "cannot connect to {address}: {@reason}")
    };
    TimelineEntry {
        is_error,
        peer: peers_at(node, address, deployment).next().map(|it| world.name_of(it).to_owned()),
        ..TimelineEntry::new(at.as_micros(), TimelineKind::Event, world.name_of(node), message)
    }
}
