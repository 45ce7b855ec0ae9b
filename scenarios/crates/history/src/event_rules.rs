//! The rule of Kafka or ZooKeeper behind an event, in one sentence, for explanations.

use broker::event::{BrokerEvent, GroupEvent, StateChangeReason};
use kafka_client::event::KafkaClientEvent;
use kraft::controller::ControllerEvent;
use kraft::raft::{RaftEvent, RaftRole};
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};

use crate::node_event::NodeEvent;

impl NodeEvent {
    /// Why this happens, as the documentation of Kafka or ZooKeeper would say it; `None` for events
    /// that explain themselves.
    pub fn rule(&self) -> Option<&'static str> {
        match self {
            Self::ZooKeeper(event) => zookeeper_rule(event),
            Self::ZooKeeperClient(event) | Self::Broker(BrokerEvent::Session(event)) => {
                session_rule(event)
            }
            Self::Broker(BrokerEvent::Raft(event)) => raft_rule(event),
            Self::Broker(event) => broker_rule(event),
            Self::KafkaClient(event) => client_rule(event),
            Self::Guest(_) | Self::Proxy(_) | Self::Real(_) => None,
        }
    }
}

fn zookeeper_rule(event: &QuorumPeerEvent) -> Option<&'static str> {
    Some(match event {
        QuorumPeerEvent::SessionExpired { .. } => {
            "ZooKeeper ends a session, and deletes its ephemeral znodes, when it has heard nothing \
             for the session timeout. It looks once per tickTime."
        }
        QuorumPeerEvent::LeaderEstablished { .. } => {
            "A ZooKeeper leader serves clients once a majority has its history."
        }
        QuorumPeerEvent::Elected { .. } => {
            "A ZooKeeper server is elected when a majority votes for the one with the newest \
             history."
        }
        QuorumPeerEvent::RoleLost(_) => {
            "A leader without a majority, and a follower without its leader, stop serving clients."
        }
        QuorumPeerEvent::Truncated { .. } => {
            "Transactions that no majority had are undone by the next leader."
        }
        QuorumPeerEvent::StartupFailed(_) => {
            "ZooKeeper does not start on files that it cannot read."
        }
        _ => return None,
    })
}

fn session_rule(event: &ClientCnxnEvent) -> Option<&'static str> {
    Some(match event {
        ClientCnxnEvent::Disconnected(_) => {
            "Without a connection the session lives on until its timeout; the client tries the next \
             server."
        }
        ClientCnxnEvent::SessionExpired { .. } => {
            "An expired session cannot be resumed: its ephemeral znodes are gone."
        }
        _ => return None,
    })
}

fn raft_rule(event: &RaftEvent) -> Option<&'static str> {
    Some(match event {
        RaftEvent::Transitioned { role: RaftRole::Prospective | RaftRole::Candidate, .. } => {
            "A voter seeks election when it has had no leader for \
             controller.quorum.fetch.timeout.ms, or when its leader resigns."
        }
        RaftEvent::Transitioned { role: RaftRole::Leader, .. } => {
            "A candidate needs the votes of a majority, and gets none from a voter with a newer log."
        }
        RaftEvent::CheckQuorumFailed => {
            "A leader resigns when no majority has fetched for 1.5 times \
             controller.quorum.fetch.timeout.ms."
        }
        RaftEvent::TimerStalled(Some(_)) => "The timers of the quorum run on the wall clock.",
        RaftEvent::Truncated { .. } => {
            "Metadata that no majority had is undone by the next leader."
        }
        RaftEvent::VotersChanged { .. } => "New voters count as soon as they are in the log.",
        _ => return None,
    })
}

fn broker_rule(event: &BrokerEvent) -> Option<&'static str> {
    Some(match event {
        BrokerEvent::BrokersChanged { .. } => {
            "The controller watches /brokers/ids: a broker is dead when its session has ended, not \
             when its process has."
        }
        BrokerEvent::Controller(ControllerEvent::Activated { .. }) => {
            "The leader of the metadata log is the active controller. It gives every unfenced \
             broker a new session, even a dead one."
        }
        BrokerEvent::Controller(ControllerEvent::BrokerFenced { is_expired: true, .. }) => {
            "A broker is dead when the active controller has had no heartbeat of it for \
             broker.session.timeout.ms, not when its process has ended."
        }
        BrokerEvent::Controller(ControllerEvent::ElrChanged { .. }) => {
            "Nothing is committed below min.insync.replicas, so replicas that leave the ISR then \
             may still lead, unless they have an unclean shutdown."
        }
        BrokerEvent::ControllerElected { .. } => {
            "The first broker to create /controller is the controller; the others watch it."
        }
        BrokerEvent::LeaderAndIsrWritten { reason, isr, .. } => match reason {
            StateChangeReason::Offline => {
                "The controller chooses the first living replica that is in sync."
            }
            StateChangeReason::Unclean => {
                "unclean.leader.election.enable allows a leader that lacks records."
            }
            StateChangeReason::EligibleReplica => {
                "If the ISR is empty, the first living eligible leader replica is elected."
            }
            StateChangeReason::LastKnownLeader => {
                "With an empty ISR and ELR, the last leader is elected, whatever it has lost."
            }
            StateChangeReason::ReplicaOffline if isr.is_empty() => return None,
            StateChangeReason::ReplicaOffline => {
                "Dead replicas leave the ISR; the last one stays, because only it has all records."
            }
            StateChangeReason::Preferred => {
                "Every leader.imbalance.check.interval.seconds, or on demand, the first replica of \
                 the list leads again."
            }
            _ => return None,
        },
        BrokerEvent::ReassignmentCompleted { .. } => {
            "The old replicas are deleted when all replicas of the new assignment are in sync."
        }
        BrokerEvent::GroupsLoaded { .. } => {
            "The leader of a partition of __consumer_offsets coordinates the groups stored in it."
        }
        BrokerEvent::Group(_, GroupEvent::MemberExpired(_)) => {
            "A member keeps its partitions until it has been silent for session.timeout.ms."
        }
        BrokerEvent::Group(_, GroupEvent::RebalanceStarted { .. }) => {
            "Members learn of a rebalance with their next heartbeat, and wait for each other."
        }
        BrokerEvent::Group(_, GroupEvent::EpochBumped { .. }) => {
            "A partition moves when its owner has given it up; each step waits for a heartbeat."
        }
        BrokerEvent::Group(_, GroupEvent::OffsetsRemoved { have_expired: true, .. }) => {
            "Offsets are kept for offsets.retention.minutes after the last member has left."
        }
        BrokerEvent::IsrUpdated { .. } => {
            "The leader removes followers that were not up to date for replica.lag.time.max.ms, and \
             adds those that are."
        }
        BrokerEvent::IsrUpdatePending { .. } => {
            "Until ZooKeeper has answered, the leader cannot change the ISR nor commit records."
        }
        BrokerEvent::IsrUpdateRejected { .. } => {
            "The update is refused: the partition has been changed since this leader read it."
        }
        BrokerEvent::ProducerFenced { .. } => {
            "A coordinator aborts a transaction in a new epoch, so its producer cannot go on."
        }
        BrokerEvent::Truncated { .. } => {
            "A follower removes what its leader does not have, before it copies what follows."
        }
        BrokerEvent::StartupFailed(_) => {
            "A broker cannot register while the session of its previous process is alive."
        }
        BrokerEvent::LogDirFailed(_) => {
            "A broker stops using a log directory after its first failed write, and halts without \
             any directory."
        }
        BrokerEvent::HandlersExhausted { .. } => {
            "Requests wait while all of num.io.threads handlers are busy."
        }
        _ => return None,
    })
}

fn client_rule(event: &KafkaClientEvent) -> Option<&'static str> {
    Some(match event {
        KafkaClientEvent::DeliveryFailed { .. } => {
            "A producer gives up a batch after delivery.timeout.ms, or when the broker refuses it."
        }
        _ => return None,
    })
}
