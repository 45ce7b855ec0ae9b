//! Determines which invariants are expected to fail when a quorum loses its disks.

use history::History;
use history::metadata_wipes::MetadataStore;
use machine::Instant;
use report::rule::Rule;

use crate::invariant::{InvariantDefinition, InvariantDescription, Subscription};
use crate::kafka::quorum_controller::{BootstrapRecords, BrokerEpochs, BrokerSessions};
use crate::raft::replicated_log::{QuorumLeaderCompleteness, StateMachineSafety};
use crate::zk::client_replies::{LinearizableWrites, SequentialZnodes};
use crate::zk::committed_writes::Durability;
use crate::zk::one_leader_per_epoch::{EpochOrder, OneLeaderEver};
use crate::zk::total_order::{PrefixConsistency, TotalOrder};

/// The invariants that fail because wiped servers reuse epochs and zxids while a surviving server
/// may still have the originals.
const BROKEN_BY_TWO_HISTORIES: [Rule; 5] = [
    Durability::DEFINITION.description.id,
    OneLeaderEver::DEFINITION.description.id,
    EpochOrder::DEFINITION.description.id,
    PrefixConsistency::DEFINITION.description.id,
    TotalOrder::DEFINITION.description.id,
];

/// The invariants that track epochs and zxids. They are reset when wiped servers start a new
/// transaction history, so that it is verified as strictly as the old one.
const RESTARTED: [Rule; 5] = [
    LinearizableWrites::DEFINITION.description.id,
    SequentialZnodes::DEFINITION.description.id,
    Durability::DEFINITION.description.id,
    OneLeaderEver::DEFINITION.description.id,
    PrefixConsistency::DEFINITION.description.id,
];

/// Returns the invariant that fails when this store loses committed metadata.
pub fn invariant_for(store: MetadataStore) -> &'static InvariantDescription {
    match store {
        MetadataStore::Ensemble(_) => &Durability::DEFINITION.description,
        MetadataStore::KRaft => &QuorumLeaderCompleteness::DEFINITION.description,
    }
}

/// Returns `true` if wiped or corrupt disks explain a violation of this invariant at time `at`.
pub fn explains(invariant: &InvariantDescription, at: Instant, history: &History) -> bool {
    let wipes = &history.metadata_wipes;
    if invariant.id == invariant_for(MetadataStore::KRaft).id {
        return wipes.covers(MetadataStore::KRaft, at) || history.raft.has_corrupt_majority();
    }
    let mut ensembles = (0..history.ensembles.len()).map(MetadataStore::Ensemble);
    BROKEN_BY_TWO_HISTORIES.contains(&invariant.id)
        && ensembles.any(|store| wipes.covers(store, at))
}

pub(crate) fn restarts(invariant: &InvariantDefinition) -> bool {
    RESTARTED.contains(&invariant.description.id)
}

/// Returns `true` if the invariant must be reset when a migration is retried with a new controller
/// quorum.
pub(crate) fn remembers_quorum(invariant: &InvariantDefinition) -> bool {
    let others = [
        BootstrapRecords::DEFINITION,
        BrokerEpochs::DEFINITION,
        BrokerSessions::DEFINITION,
        StateMachineSafety::DEFINITION,
    ];
    matches!(invariant.subscription, Subscription::Raft)
        || others.iter().any(|other| other.description.id == invariant.description.id)
}
