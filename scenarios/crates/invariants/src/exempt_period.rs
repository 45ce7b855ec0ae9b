//! When invariants are not evaluated: a time limit pauses while a node that it needs is disturbed,
//! and invariants that rest on the metadata stop once that is lost. Reports list these times.

use broker::topic_names::CONSUMER_OFFSETS;
use history::faults::Work;
use history::{History, WorldQuery};
use machine::Instant;
use world::NodeId;

use crate::detection::Scope;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SuspensionCause {
    /// Invariants ask the world and the stability tracker which nodes are disturbed.
    Disturbed,
    SlowQuorum,
    CatchingUp,
    OldRelease,
    OffsetsNotDurable,
    /// Invariants that declare it are no longer called.
    LostMetadata,
}

/// One controller's share of an election: it opens a connection, asks for the versions and for a
/// vote, and writes its state and the state's directory twice.
const ELECTION_WORK: Work = Work { inputs: 20, syncs: 4, packets: 6 };

impl SuspensionCause {
    pub fn name(self) -> &'static str {
        match self {
            Self::Disturbed => "disturbed",
            Self::SlowQuorum => "slow-quorum",
            Self::CatchingUp => "catching-up",
            Self::OldRelease => "old-release",
            Self::OffsetsNotDurable => "offsets-not-durable",
            Self::LostMetadata => "lost-metadata",
        }
    }

    /// Why it applies, as a clause about its node.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Disturbed => {
                "it was down, paused, cut off or very slow, so no time limit applies"
            }
            Self::SlowQuorum => "it was so slow that elections can time out",
            Self::CatchingUp => "it was copying old data, or a throttle held it back",
            Self::OldRelease => "its release is too old for metadata.version",
            Self::OffsetsNotDurable => "__consumer_offsets was deleted, or is not compacted",
            Self::LostMetadata => "committed metadata was lost, or the disks of a majority",
        }
    }
}

/// A candidate and a voter together must be faster than the shortest timeout of the quorum.
pub(crate) fn is_too_slow_to_vote(node: NodeId, history: &History) -> bool {
    let Some(replica) = history.raft.replica(node).filter(|it| it.config.is_controller) else {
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

fn is_disturbed(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    let has_bad_link = || {
        let mut others = history.faults.cluster_nodes().iter().filter(|other| **other != node);
        others.any(|other| !world.has_healthy_link(node, *other))
    };
    !world.is_healthy(node)
        || history.kafka.migration.as_ref().is_some_and(|it| it.neglects_zk_brokers(history.now))
        || history.kafka.broker_on(node).is_some_and(|it| history.now < it.catches_up_until)
        || history.transfers.is_recovering(node)
        || history.raft.replica(node).is_some_and(|it| it.is_timer_stalled)
        || history.faults.active_on(node).next().is_some() && has_bad_link()
}

/// A time in which the invariants that declare its cause were not evaluated for its scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspension {
    pub cause: SuspensionCause,
    pub scope: Scope,
    pub from: Instant,
    /// `None` if it lasts.
    pub to: Option<Instant>,
}

/// The suspensions of a run, as seen at the ticks of the invariants.
#[derive(Debug, Default)]
pub(crate) struct SuspensionLog {
    ended: Vec<Suspension>,
    active: Vec<Suspension>,
}

impl SuspensionLog {
    pub fn update(&mut self, history: &History, world: &dyn WorldQuery) {
        use SuspensionCause::*;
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
                (Disturbed, is_disturbed(node, history, world)),
                (SlowQuorum, is_too_slow_to_vote(node, history)),
                (CatchingUp, history.transfers.is_catching_up(node, None, now)),
                (OldRelease, history.kafka.is_too_old(node)),
            ] {
                applying.extend(applies.then_some((cause, Scope::Node(node))));
            }
        }
        let ended = self.active.extract_if(.., |it| !applying.contains(&(it.cause, it.scope)));
        self.ended.extend(ended.map(|suspension| Suspension { to: Some(now), ..suspension }));
        for (cause, scope) in applying {
            if !self.active.iter().any(|it| it.cause == cause && it.scope == scope) {
                self.active.push(Suspension { cause, scope, from: now, to: None });
            }
        }
    }

    pub fn all(&self) -> Vec<Suspension> {
        let mut all = [&self.ended[..], &self.active].concat();
        all.sort_by_key(|suspension| (suspension.from, suspension.cause, suspension.scope));
        all
    }
}
