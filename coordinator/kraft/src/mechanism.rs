//! Differences between versions of KRaft: one enum for each mechanism, with the versions of each
//! variant. The default is the latest behaviour; presets set the mechanisms of a version.
//!
//! Injected defects test that every check can fail.

use kafka_wire::api_versions::Preset;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

/// Whether a voter asks the others before it begins an election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PreVote {
    /// Up to 3.9: a voter without a leader raises its epoch again and again. When it returns from a
    /// network partition, it forces an election.
    Off,
    /// Since 4.0 (KIP-996): it raises its epoch only if a majority would vote for it.
    #[default]
    On,
}

/// When controllers and brokers learn that metadata records are committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitPropagation {
    /// Up to 4.0: with the response to a fetch that has records or has waited for 500 ms.
    WithNextData,
    /// Since 4.1 (KIP-1166): at once. A fetch contains the high watermark that the replica knows,
    /// and waits only if that is the leader's.
    #[default]
    Immediate,
}

/// A deliberate defect, and the check that detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum InjectedDefect {
    // The quorum
    /// A voter grants its vote to a candidate with an older log.
    VotesWithoutComparingLogs,
    /// A leader that no majority fetches from stays the leader, as before 3.7 (KAFKA-15489).
    SkipsCheckQuorum,
    // The controller
}

/// The KRaft mechanisms of one controller or broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    pub pre_vote: PreVote,
    pub commit_propagation: CommitPropagation,
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Mechanisms {
    pub fn of(preset: Preset) -> Self {
        let v4_1 = Self::default();
        let v4_0 = Self { commit_propagation: CommitPropagation::WithNextData, ..v4_1.clone() };
        match preset.name() {
            "4.1" => v4_1,
            "4.0" => v4_0,
            _ => Self { pre_vote: PreVote::Off, ..v4_0 },
        }
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
