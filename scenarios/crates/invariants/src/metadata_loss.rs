//! Which checks the loss of a quorum's disks must break.

use history::History;
use history::metadata_wipes::MetadataStore;
use machine::Instant;

use crate::check::{CheckDefinition, CheckDescription, Subscription};
use crate::kafka::quorum_controller::{BootstrapRecords, BrokerEpochs, BrokerSessions};
use crate::raft::replicated_log::{QuorumLeaderCompleteness, StateMachineSafety};
use crate::zk::client_replies::{LinearizableWrites, SequentialZnodes};
use crate::zk::committed_writes::Durability;
use crate::zk::one_leader_per_epoch::{EpochOrder, OneLeaderEver};
use crate::zk::total_order::{PrefixConsistency, TotalOrder};

/// The wiped servers use epochs and zxids again, while a survivor may still have the former ones.
const BROKEN_BY_TWO_HISTORIES: [&str; 5] = [
    Durability::DEFINITION.description.name,
    OneLeaderEver::DEFINITION.description.name,
    EpochOrder::DEFINITION.description.name,
    PrefixConsistency::DEFINITION.description.name,
    TotalOrder::DEFINITION.description.name,
];

/// These checks remember epochs and zxids. They begin anew with a new history, and so judge it as
/// strictly as the former one.
const RESTARTED: [&str; 5] = [
    LinearizableWrites::DEFINITION.description.name,
    SequentialZnodes::DEFINITION.description.name,
    Durability::DEFINITION.description.name,
    OneLeaderEver::DEFINITION.description.name,
    PrefixConsistency::DEFINITION.description.name,
];

/// The check that fails when this store loses committed metadata.
pub fn check_of(store: MetadataStore) -> &'static CheckDescription {
    match store {
        MetadataStore::Ensemble(_) => &Durability::DEFINITION.description,
        MetadataStore::KRaft => &QuorumLeaderCompleteness::DEFINITION.description,
    }
}

/// Whether wiped or corrupt disks explain that this check fails at this time.
pub fn explains(check: &CheckDescription, at: Instant, history: &History) -> bool {
    let wipes = &history.metadata_wipes;
    if check.name == check_of(MetadataStore::KRaft).name {
        return wipes.covers(MetadataStore::KRaft, at) || history.raft.has_corrupt_majority();
    }
    let mut ensembles = (0..history.ensembles.len()).map(MetadataStore::Ensemble);
    BROKEN_BY_TWO_HISTORIES.contains(&check.name) && ensembles.any(|store| wipes.covers(store, at))
}

pub(crate) fn restarts(check: &CheckDefinition) -> bool {
    RESTARTED.contains(&check.description.name)
}

/// Whether a check has to begin anew with the second quorum of a migration.
pub(crate) fn remembers_quorum(check: &CheckDefinition) -> bool {
    let others = [
        BootstrapRecords::DEFINITION,
        BrokerEpochs::DEFINITION,
        BrokerSessions::DEFINITION,
        StateMachineSafety::DEFINITION,
    ];
    matches!(check.subscription, Subscription::Raft)
        || others.iter().any(|it| it.description.name == check.description.name)
}
