//! One-sentence descriptions of the Kafka or ZooKeeper behaviour behind an event, for use in
//! explanations.

use broker::event::{BrokerEvent, GroupEvent, StateChangeReason};
use kafka_client::event::KafkaClientEvent;
use kraft::controller::ControllerEvent;
use kraft::raft::{RaftEvent, RaftRole};
use locales::{Phrase, phrase};
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};

use crate::node_event::NodeEvent;
use crate::real_event::RealEvent;

impl NodeEvent {
    /// Explains why this event happens, in the terms of the Kafka or ZooKeeper documentation.
    /// `None` for self-explanatory events.
    pub fn rule(&self) -> Option<Phrase> {
        match self {
            Self::ZooKeeper(event) => zookeeper_rule(event),
            Self::ZooKeeperClient(event) | Self::Broker(BrokerEvent::Session(event)) => {
                session_rule(event)
            }
            Self::Broker(BrokerEvent::Raft(event)) => raft_rule(event),
            Self::Broker(event) => broker_rule(event),
            Self::KafkaClient(event) => client_rule(event),
            Self::Real(RealEvent::LogDirFailed { error, .. }) => {
                broker_rule(&BrokerEvent::LogDirFailed(*error))
            }
            Self::Guest(_) | Self::Proxy(_) | Self::Real(_) => None,
        }
    }
}

fn zookeeper_rule(event: &QuorumPeerEvent) -> Option<Phrase> {
    Some(match event {
        QuorumPeerEvent::SessionExpired { .. } => {
            phrase!(
                "rule-session-expiry",
                "ZooKeeper expires a session and deletes its ephemeral znodes after a session \
                 timeout without heartbeats. It checks for expired sessions once per tickTime."
            )
        }
        QuorumPeerEvent::LeaderEstablished { .. } => {
            phrase!(
                "rule-zk-leader",
                "A ZooKeeper leader serves clients once a majority has synchronised with it."
            )
        }
        QuorumPeerEvent::Elected { .. } => {
            phrase!(
                "rule-zk-election",
                "ZooKeeper elects the server with the newest history among a majority."
            )
        }
        QuorumPeerEvent::RoleLost(_) => {
            phrase!(
                "rule-zk-role-lost",
                "A leader without a quorum stops serving clients, and so does a follower \
                     without a leader."
            )
        }
        QuorumPeerEvent::Truncated { .. } => {
            phrase!(
                "rule-zk-truncation",
                "The next leader discards transactions that did not reach a majority."
            )
        }
        _ => return None,
    })
}

fn session_rule(event: &ClientCnxnEvent) -> Option<Phrase> {
    Some(match event {
        ClientCnxnEvent::Disconnected(_) => {
            phrase!(
                "rule-zk-disconnect",
                "The session survives until its timeout, while the client tries the next \
                     server."
            )
        }
        ClientCnxnEvent::SessionExpired { .. } => {
            phrase!(
                "rule-zk-expired",
                "An expired session cannot be resumed: its ephemeral znodes are gone."
            )
        }
        _ => return None,
    })
}

fn raft_rule(event: &RaftEvent) -> Option<Phrase> {
    Some(match event {
        RaftEvent::Transitioned { role: RaftRole::Prospective | RaftRole::Candidate, .. } => {
            phrase!(
                "rule-raft-election",
                "A voter starts an election after controller.quorum.fetch.timeout.ms without \
                     a leader, or when the leader resigns."
            )
        }
        RaftEvent::Transitioned { role: RaftRole::Leader, .. } => {
            phrase!(
                "rule-raft-votes",
                "A candidate needs a majority of the votes. A voter rejects any candidate whose \
                 log is behind its own."
            )
        }
        RaftEvent::CheckQuorumFailed => {
            phrase!(
                "rule-raft-check-quorum",
                "A leader resigns when no majority has fetched for 1.5 times \
                     controller.quorum.fetch.timeout.ms."
            )
        }
        RaftEvent::TimerStalled(Some(_)) => {
            phrase!("rule-raft-clock", "The quorum's timers use the wall clock.")
        }
        RaftEvent::Truncated { .. } => {
            phrase!(
                "rule-raft-truncation",
                "The next leader discards metadata that did not reach a majority."
            )
        }
        RaftEvent::VotersChanged { .. } => {
            phrase!("rule-raft-voters", "A voter change takes effect as soon as it is in the log.")
        }
        _ => return None,
    })
}

fn broker_rule(event: &BrokerEvent) -> Option<Phrase> {
    Some(match event {
        BrokerEvent::BrokersChanged { .. } => {
            phrase!(
                "rule-broker-watch",
                "The controller watches /brokers/ids, so it detects a dead broker only when \
                     the broker's ZooKeeper session ends."
            )
        }
        BrokerEvent::Controller(ControllerEvent::Activated { .. }) => {
            phrase!(
                "rule-active-controller",
                "The leader of the metadata log is the active controller. It gives every \
                     unfenced broker a new session, even if that broker is dead."
            )
        }
        BrokerEvent::Controller(ControllerEvent::BrokerFenced { is_expired: true, .. }) => {
            phrase!(
                "rule-broker-fenced",
                "The active controller detects a dead broker only after \
                     broker.session.timeout.ms without a heartbeat."
            )
        }
        BrokerEvent::Controller(ControllerEvent::ElrChanged { .. }) => {
            phrase!(
                "rule-elr",
                "Nothing is committed while the ISR is smaller than min.insync.replicas, so \
                 replicas that leave the ISR during that time remain eligible to lead, unless \
                 they shut down uncleanly."
            )
        }
        BrokerEvent::ControllerElected { .. } => {
            phrase!(
                "rule-controller-election",
                "The first broker to create /controller becomes the controller. The others \
                     watch that znode."
            )
        }
        BrokerEvent::LeaderAndIsrWritten { reason, isr, .. } => match reason {
            StateChangeReason::Offline => {
                phrase!(
                    "rule-leader-election",
                    "The controller elects the first live replica in the ISR."
                )
            }
            StateChangeReason::Unclean => {
                phrase!(
                    "rule-unclean-election",
                    "unclean.leader.election.enable allows the election of an out-of-sync \
                     replica, which may lack records."
                )
            }
            StateChangeReason::EligibleReplica => {
                phrase!(
                    "rule-elr-election",
                    "If the ISR is empty, the first live eligible leader replica is elected."
                )
            }
            StateChangeReason::LastKnownLeader => {
                phrase!(
                    "rule-last-known-leader",
                    "If the ISR and the ELR are empty, the last known leader is elected, \
                         even if it has lost records."
                )
            }
            StateChangeReason::ReplicaOffline if isr.is_empty() => return None,
            StateChangeReason::ReplicaOffline => {
                phrase!(
                    "rule-isr-shrink",
                    "Dead replicas are removed from the ISR, except for the last member, which \
                     is the only replica guaranteed to have all records."
                )
            }
            StateChangeReason::Preferred => {
                phrase!(
                    "rule-preferred-leader",
                    "Leadership returns to the preferred replica every \
                         leader.imbalance.check.interval.seconds, or on request."
                )
            }
            _ => return None,
        },
        BrokerEvent::ReassignmentCompleted { .. } => {
            phrase!(
                "rule-reassignment",
                "The old replicas are deleted when all replicas of the new assignment are in \
                     sync."
            )
        }
        BrokerEvent::GroupsLoaded { .. } => {
            phrase!(
                "rule-group-coordinator",
                "The leader of a __consumer_offsets partition is the coordinator of the \
                     groups stored in it."
            )
        }
        BrokerEvent::Group(_, GroupEvent::MemberExpired(_)) => {
            phrase!(
                "rule-member-session",
                "A member keeps its partitions until session.timeout.ms passes without a \
                     heartbeat."
            )
        }
        BrokerEvent::Group(_, GroupEvent::RebalanceStarted { .. }) => {
            phrase!(
                "rule-rebalance",
                "Members learn of a rebalance from their next heartbeat, and then wait until all \
                 members have rejoined."
            )
        }
        BrokerEvent::Group(_, GroupEvent::EpochBumped { .. }) => {
            phrase!(
                "rule-reconciliation",
                "A partition is assigned to its new owner only after the old owner has revoked \
                 it. The revocation and the assignment each wait for a heartbeat."
            )
        }
        BrokerEvent::Group(_, GroupEvent::OffsetsRemoved { have_expired: true, .. }) => {
            phrase!(
                "rule-offset-retention",
                "Offsets are kept for offsets.retention.minutes after the last member has \
                     left."
            )
        }
        BrokerEvent::IsrUpdated { .. } => {
            phrase!(
                "rule-replica-lag",
                "The leader removes followers that have lagged for replica.lag.time.max.ms, \
                     and adds those that have caught up. In KRaft mode, it also adopts the \
                     controller's changes."
            )
        }
        BrokerEvent::IsrUpdatePending { .. } => {
            phrase!(
                "rule-isr-write",
                "Until ZooKeeper responds, the leader can neither change the ISR nor commit \
                     records."
            )
        }
        BrokerEvent::IsrUpdateRejected { .. } => {
            phrase!(
                "rule-isr-conflict",
                "The update is rejected because the partition state has changed since this \
                     leader read it."
            )
        }
        BrokerEvent::ProducerFenced { .. } => {
            phrase!(
                "rule-producer-fencing",
                "The coordinator aborts a transaction with a new producer epoch, which \
                     fences the producer."
            )
        }
        BrokerEvent::Truncated { .. } => {
            phrase!(
                "rule-follower-truncation",
                "A follower truncates the records that its leader lacks before it resumes \
                     fetching."
            )
        }
        BrokerEvent::LogDirFailed(_) => {
            phrase!(
                "rule-log-dir",
                "A broker takes a log directory offline after the first failed write, and \
                     halts if none is left."
            )
        }
        BrokerEvent::HandlersExhausted { .. } => {
            phrase!(
                "rule-request-handlers",
                "Requests wait while all num.io.threads handlers are busy."
            )
        }
        _ => return None,
    })
}

fn client_rule(event: &KafkaClientEvent) -> Option<Phrase> {
    Some(match event {
        KafkaClientEvent::DeliveryFailed { .. } => {
            phrase!(
                "rule-delivery-timeout",
                "A producer fails a batch after delivery.timeout.ms, or when the broker \
                     rejects it."
            )
        }
        _ => return None,
    })
}
