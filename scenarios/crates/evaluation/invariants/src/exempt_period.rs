//! Periods during which invariants are not evaluated. A time limit pauses while a node that it
//! depends on is faulted, and invariants that depend on the metadata are disabled once metadata is
//! lost. Reports list these periods.

use broker::topic_names::CONSUMER_OFFSETS;
use history::faults::ExchangeWork;
use history::{History, WorldQuery};
use world::NodeId;

use crate::detection::Scope;
use crate::exemption::Exemption;
use crate::exemption_reason::ExemptionReason;

/// The work that one controller does in an election: it opens a connection, requests API versions
/// and a vote, and twice writes its state file and that file's directory.
const ELECTION_WORK: ExchangeWork = ExchangeWork { inputs: 20, syncs: 4, packets: 6 };

/// Returns `true` if a controller is too slow to take part in an election. The combined delay of a
/// candidate and a voter must be below the quorum's shortest timeout.
pub(crate) fn is_too_slow_to_vote(node: NodeId, history: &History) -> bool {
    let Some(replica) = history.raft.replica(node).filter(|replica| replica.config.is_controller)
    else {
        return false;
    };
    if history.faults.active_on(node).next().is_none() {
        return false;
    }
    let config = &replica.config.quorum;
    let timeout = config.election_timeout.min(config.request_timeout).min(config.fetch_timeout);
    let peers: Vec<_> = history.raft.controllers().map(|(peer, _)| peer).collect();
    history.faults.delay(node, &peers, ELECTION_WORK) >= timeout.divided_by(2)
}

fn has_bad_link(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    history
        .faults
        .cluster_nodes()
        .iter()
        .filter(|other| **other != node)
        .any(|other| !world.has_healthy_link(node, *other))
}

fn is_faulted(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    !world.is_healthy(node)
        || history
            .kafka
            .migration
            .as_ref()
            .is_some_and(|migration| migration.neglects_zk_brokers(history.now))
        || history.kafka.broker_on(node).is_some_and(|broker| {
            history.now < broker.catches_up_until || !broker.offline_log_dirs.is_empty()
        })
        || history.transfers.is_recovering(node)
        || history.raft.replica(node).is_some_and(|replica| replica.is_timer_stalled)
        || history.faults.active_on(node).next().is_some() && has_bad_link(node, history, world)
}

/// The exempt periods of a run, sampled at each invariant tick.
#[derive(Debug, Default)]
pub(crate) struct ExemptPeriodLog {
    ended: Vec<Exemption>,
    active: Vec<Exemption>,
}

impl ExemptPeriodLog {
    pub fn update(&mut self, history: &History, world: &dyn WorldQuery) {
        use ExemptionReason::*;
        let now = history.now;
        let mut applying = Vec::new();
        if history.kafka.may_have_lost_metadata {
            applying.push((LostMetadata, Scope::Cluster));
        }
        if history.kafka.topic_exists(CONSUMER_OFFSETS) && !history.kafka.are_offsets_durable() {
            applying.push((OffsetsNotDurable, Scope::Cluster));
        }
        for &node in history.faults.cluster_nodes() {
            for (cause, applies) in [
                (Faulted, is_faulted(node, history, world)),
                (SlowQuorum, is_too_slow_to_vote(node, history)),
                (CatchingUp, history.transfers.is_catching_up(node, None, now)),
                (IncompatibleNode, history.kafka.is_too_old(node)),
            ] {
                if applies {
                    applying.push((cause, Scope::Node(node)));
                }
            }
        }

        // End the periods whose reason no longer applies, then begin the new ones.
        let ended = self.active.extract_if(.., |period| {
            !applying.iter().any(|(reason, subject)| period.is_for(*reason, subject))
        });
        self.ended.extend(ended.map(|period| Exemption { to: Some(now), ..period }));

        applying.retain(|(reason, subject)| {
            !self.active.iter().any(|period| period.is_for(*reason, subject))
        });
        for (reason, subject) in applying {
            self.active.push(Exemption { reason, subject, from: now, to: None });
        }
    }

    pub fn all(&self) -> Vec<Exemption> {
        let mut all = [&self.ended[..], &self.active].concat();
        all.sort_by_key(|period| (period.from, period.reason, period.subject.clone()));
        all
    }
}
