//! The simulated releases of Kafka, as data. Code asks its [`KafkaRelease`] for a fact, such as a
//! default or a mechanism, and never which release it is: releases have no order.

pub mod broker_mechanisms;
mod facts;
pub mod kraft_mechanisms;
pub mod table;

use std::borrow::Cow;
use std::fmt;

use crate::{Api, error};

pub use facts::*;
use kraft_mechanisms::EligibleLeaderReplicas;
use table::ROWS;

/// One row of the [`table`].
#[derive(Clone, Copy)]
pub struct KafkaRelease {
    name: &'static str,
    /// The row stands for the versions from this one up to the first of the next row.
    first_version: [u32; 3],
    /// The real release that `rehearsal confirm` runs, unless another one is asked for.
    pub real_version: [u32; 3],
    pub has_zookeeper: bool,
    /// `None` if it is not simulated on KRaft.
    pub kraft: Option<KRaftBehaviour>,
    pub api_versions: ApiVersions,
    /// The errors that have been renamed since, each with the name that it had.
    former_error_names: &'static [(i16, &'static str)],
    pub config_changes: Cumulative<ConfigChange>,
    pub broker: BrokerBehaviour,
    pub coordinators: CoordinatorBehaviour,
    pub client_defaults: ClientDefaults,
    pub clients: ClientBehaviour,
    pub tools: ToolBehaviour,
    not_modelled: Cumulative<&'static str>,
}

impl KafkaRelease {
    /// The default with ZooKeeper.
    pub const LAST_WITH_ZOOKEEPER: &Self = table::V3_9;
    /// The default with KRaft.
    pub const LATEST: &Self = ROWS[ROWS.len() - 1];

    /// All that users can name.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        ROWS.chunk_by(|one, next| one == next).filter_map(|namesakes| namesakes.last().copied())
    }

    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|release| release.name == name)
    }

    /// The release that is simulated for a real version, such as that of an image.
    pub fn for_version(version: [u32; 3]) -> &'static Self {
        let has_begun = |row: &&Self| row.first_version <= version;
        ROWS.iter().copied().rfind(has_begun).expect("the first row begins with version 0")
    }

    /// The same for a node that uses KRaft, which may be older than the first that is simulated.
    pub fn for_kraft_version(version: [u32; 3]) -> &'static Self {
        let mut candidates =
            std::iter::once(Self::for_version(version)).chain(ROWS.iter().copied());
        candidates.find(|row| row.has_kraft()).expect("the latest has KRaft")
    }

    /// The names of those that are simulated on KRaft, for messages: `3.9, 4.0, … or 4.4`.
    pub fn kraft_choices() -> String {
        let names: Vec<_> = Self::all().filter(|one| one.has_kraft()).map(Self::name).collect();
        let (last, others) = names.split_last().expect("the latest has KRaft");
        format!("{} or {last}", others.join(", "))
    }

    /// Its name in scenario files and on the command line.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// The first real version that it stands for.
    pub const fn first_version(&self) -> [u32; 3] {
        self.first_version
    }

    pub const fn has_kraft(&self) -> bool {
        self.kraft.is_some()
    }

    /// # Panics
    /// If it is not simulated on KRaft. No KRaft node can be configured with such a release.
    pub const fn kraft(&self) -> KRaftBehaviour {
        self.kraft.expect("only releases with KRaft are used on KRaft")
    }

    /// Whether it has the API in this version or a later one.
    pub fn has_api(&self, api: Api, version: i16) -> bool {
        self.api_versions.of(api).is_some_and(|highest| highest >= version)
    }

    /// The name that its logs and clients have for an error code.
    pub fn error_name(&self, code: i16) -> Cow<'static, str> {
        match self.former_error_names.iter().find(|(renamed, _)| *renamed == code) {
            Some((_, name)) => Cow::Borrowed(name),
            None => error::name(code),
        }
    }

    /// Whether partitions are reassigned with requests to the controller (KIP-455).
    pub fn has_reassignment_api(&self) -> bool {
        self.has_api(Api::AlterPartitionReassignments, 0)
    }

    /// Whether the `min.insync.replicas` of the first controller holds for a new cluster (KIP-966).
    pub fn has_cluster_wide_min_isr(&self) -> bool {
        let elr = self.kraft.map(|kraft| kraft.mechanisms.eligible_leader_replicas);
        elr == Some(EligibleLeaderReplicas::On)
    }

    /// Features that are not simulated. Every report lists them.
    pub fn not_modelled(&self) -> Vec<&'static str> {
        let mut features: Vec<_> = self.not_modelled.newest_first().copied().collect();
        features.reverse();
        features
    }
}

/// Rows with the same name are one version to users, in reports and in the names of platforms.
impl PartialEq for KafkaRelease {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for KafkaRelease {}

impl fmt::Debug for KafkaRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl fmt::Display for KafkaRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_listed_oldest_first() {
        assert!(ROWS.iter().map(|row| row.first_version).is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn all_versions_of_all_releases_can_be_encoded() {
        for api in Api::ALL {
            let highest = ROWS.iter().filter_map(|row| row.api_versions.of(*api)).max();
            assert!(highest <= Some(api.highest_version()), "{api:?}");
        }
    }
}
