//! When a check does not apply. A fault excuses only what it can explain: on its nodes, while it
//! lasts, and by its size. Each check declares the exemptions that it honours, and every report
//! says when they applied.

use history::faults::{FaultKind, Work};
use history::kafka::PartitionKey;
use history::{History, WorldQuery};
use machine::{Duration, Instant};
use world::NodeId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exemption {
    /// Time limits count only for nodes that are healthy and connected. Checks ask the world and
    /// the stability tracker which these are.
    Disturbed,
    SlowQuorum,
    CatchingUp,
    /// This one suspends no check for any time: it excuses single deviations that are no larger
    /// than the change of a clock.
    ClockMoved,
    IgnoredSyncs,
    CorruptDisk,
    LostRecords,
    LostMetadata,
    ForeignBrokers,
    Guests,
}

/// To what an exemption applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    Cluster,
    Node(NodeId),
    Partition(PartitionKey),
}

/// One controller's share of an election: it opens a connection, asks for the versions and for a
/// vote, and writes its state and the state's directory twice.
const ELECTION_WORK: Work = Work { inputs: 20, syncs: 4, packets: 6 };

impl Exemption {
    pub fn name(self) -> &'static str {
        match self {
            Self::Disturbed => "disturbed",
            Self::SlowQuorum => "slow-quorum",
            Self::CatchingUp => "catching-up",
            Self::ClockMoved => "clock-moved",
            Self::IgnoredSyncs => "ignored-syncs",
            Self::CorruptDisk => "corrupt-disk",
            Self::LostRecords => "lost-records",
            Self::LostMetadata => "lost-metadata",
            Self::ForeignBrokers => "foreign-brokers",
            Self::Guests => "guests",
        }
    }

    /// Why it excuses, as a clause about its node or partition.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Disturbed => {
                "it was down, paused, cut off or very slow, so no time limit applies"
            }
            Self::SlowQuorum => "it was so slow that elections can time out",
            Self::CatchingUp => "it was copying old data, or a throttle held it back",
            Self::ClockMoved => "its clock had been changed by enough to explain the difference",
            Self::IgnoredSyncs => "its disk ignored syncs",
            Self::CorruptDisk => "a replica was on a disk that has corrupted data",
            Self::LostRecords => "it had a leader that may lack committed records",
            Self::LostMetadata => "committed metadata was lost, or the disks of a majority",
            Self::ForeignBrokers => "clients may reach the brokers of another cluster",
            Self::Guests => "a test's own programs may send requests that no model has seen",
        }
    }

    #[inline]
    pub(crate) fn applies(self, scope: Scope, history: &History, world: &dyn WorldQuery) -> bool {
        let kafka = &history.kafka;
        match (self, scope) {
            (Self::LostMetadata, Scope::Cluster) => kafka.may_have_lost_metadata,
            (Self::ForeignBrokers, Scope::Cluster) => kafka.has_foreign_brokers,
            (Self::Guests, Scope::Cluster) => history.has_guests,
            (Self::CorruptDisk, Scope::Partition(key)) => kafka.partition(key).may_be_corrupt,
            (Self::LostRecords, Scope::Partition(key)) => {
                !kafka.partition(key).loss_events.is_empty()
            }
            (Self::IgnoredSyncs, Scope::Node(node)) => ignores_syncs(node, history),
            (Self::SlowQuorum, Scope::Node(node)) => is_too_slow_to_vote(node, history),
            (Self::CatchingUp, Scope::Node(node)) => {
                history.transfers.is_catching_up(node, history.now)
            }
            (Self::Disturbed, Scope::Node(node)) => is_disturbed(node, history, world),
            _ => panic!("{self:?} never applies to {scope:?}"),
        }
    }
}

/// A sync that was ignored may complete up to this long after the fault has ended.
const SYNC_TIME_MAX: Duration = Duration::from_secs(1);

fn ignores_syncs(node: NodeId, history: &History) -> bool {
    let mut recent = history.faults.between(history.now - SYNC_TIME_MAX, history.now);
    recent.any(|fault| fault.node == node && fault.kind == FaultKind::IgnoredSyncs)
}

/// A candidate and a voter together must be faster than the shortest timeout of the quorum.
fn is_too_slow_to_vote(node: NodeId, history: &History) -> bool {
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

/// A time in which an exemption applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspension {
    pub exemption: Exemption,
    pub scope: Scope,
    pub from: Instant,
    /// `None` if it lasts.
    pub to: Option<Instant>,
    /// The one check that was excused, at one moment. Otherwise all that honour the exemption.
    pub only: Option<&'static str>,
}

/// When exemptions applied, as seen at the ticks of the checks.
#[derive(Debug, Default)]
pub(crate) struct SuspensionLog {
    ended: Vec<Suspension>,
    active: Vec<Suspension>,
}

impl SuspensionLog {
    pub fn update(&mut self, history: &History, world: &dyn WorldQuery) {
        use Exemption::*;
        let mut applying = Vec::new();
        let mut add = |exemptions: &[Exemption], scope| {
            let found = exemptions.iter().filter(|it| it.applies(scope, history, world));
            applying.extend(found.map(|exemption| (*exemption, scope)));
        };
        add(&[LostMetadata, ForeignBrokers, Guests], Scope::Cluster);
        for node in history.faults.cluster_nodes() {
            add(&[Disturbed, SlowQuorum, CatchingUp, IgnoredSyncs], Scope::Node(*node));
        }
        for key in history.kafka.partition_keys() {
            add(&[CorruptDisk, LostRecords], Scope::Partition(key));
        }

        let now = history.now;
        let ended = self.active.extract_if(.., |it| !applying.contains(&(it.exemption, it.scope)));
        self.ended.extend(ended.map(|suspension| Suspension { to: Some(now), ..suspension }));
        for (exemption, scope) in applying {
            if !self.active.iter().any(|it| it.exemption == exemption && it.scope == scope) {
                self.active.push(Suspension { exemption, scope, from: now, to: None, only: None });
            }
        }
    }

    /// Adds single excuses. Those of one check and scope are told as one time.
    pub fn add_excuses(&mut self, excuses: Vec<Suspension>) {
        for new in excuses {
            let mut known = self.ended.iter_mut();
            match known.find(|it| it.only == new.only && it.scope == new.scope) {
                Some(known) => known.to = new.to,
                None => self.ended.push(new),
            }
        }
    }

    pub fn all(&self) -> Vec<Suspension> {
        let mut all = [&self.ended[..], &self.active].concat();
        all.sort_by_key(|suspension| (suspension.from, suspension.exemption, suspension.scope));
        all
    }
}
