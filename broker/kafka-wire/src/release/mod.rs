//! The simulated Kafka releases, described as data. Code looks up a property of its
//! [`KafkaRelease`], such as a default or a mechanism, and never tests which release it is.
//! Releases are therefore not ordered.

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
    /// The row covers this version up to, but not including, the first version of the next row.
    first_version: [u32; 3],
    /// The real release that `rehearsal confirm` runs by default.
    pub real_version: [u32; 3],
    pub has_zookeeper: bool,
    /// `None` if KRaft mode is not simulated for this release.
    pub kraft: Option<KRaftBehaviour>,
    pub api_versions: ApiVersions,
    /// Errors that were renamed in a later release, with their names in this release.
    former_error_names: &'static [(i16, &'static str)],
    pub broker: BrokerBehaviour,
    pub coordinators: CoordinatorBehaviour,
    pub client_defaults: ClientDefaults,
    pub clients: ClientBehaviour,
    pub tools: ToolBehaviour,
    not_modelled: Cumulative<&'static str>,
}

impl KafkaRelease {
    /// The default release in ZooKeeper mode.
    pub const LAST_WITH_ZOOKEEPER: &Self = table::V3_9;
    /// The default release in KRaft mode.
    pub const LATEST: &Self = ROWS[ROWS.len() - 1];

    /// All releases that users can select by name.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        ROWS.chunk_by(|row, next| row == next).filter_map(|same_name| same_name.last().copied())
    }

    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|release| release.name == name)
    }

    /// The simulated release for a real version, such as the version of a container image.
    pub fn for_version(version: [u32; 3]) -> &'static Self {
        let covers_version = |row: &&Self| row.first_version <= version;
        ROWS.iter().copied().rfind(covers_version).expect("the first row starts at version 0")
    }

    /// Like [`Self::for_version`], for a KRaft node, whose version may predate the first simulated
    /// KRaft release.
    pub fn for_kraft_version(version: [u32; 3]) -> &'static Self {
        let mut candidates =
            std::iter::once(Self::for_version(version)).chain(ROWS.iter().copied());
        candidates.find(|row| row.has_kraft()).expect("the latest release supports KRaft")
    }

    /// The names of the releases simulated in KRaft mode, formatted for messages: `3.9, 4.0, … or
    /// 4.4`.
    pub fn kraft_choices() -> String {
        let names: Vec<_> =
            Self::all().filter(|release| release.has_kraft()).map(Self::name).collect();
        let (last, others) = names.split_last().expect("the latest release supports KRaft");
        format!("{} or {last}", others.join(", "))
    }

    /// The release name used in scenario files and on the command line.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// The first real version that this release covers.
    pub const fn first_version(&self) -> [u32; 3] {
        self.first_version
    }

    pub const fn has_kraft(&self) -> bool {
        self.kraft.is_some()
    }

    /// # Panics
    /// If KRaft mode is not simulated for this release. No KRaft node can be configured with such a
    /// release.
    pub const fn kraft(&self) -> KRaftBehaviour {
        self.kraft.expect("only releases that support KRaft run in KRaft mode")
    }

    /// Whether the release supports this version of the API or a later one.
    pub fn has_api(&self, api: Api, version: i16) -> bool {
        self.api_versions.of(api).is_some_and(|highest| highest >= version)
    }

    /// The name that this release's logs and clients use for an error code.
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

    /// Whether the first controller's `min.insync.replicas` becomes the cluster-wide value in a new
    /// cluster (KIP-966).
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

/// Rows with the same name appear to users as one version, in reports and in Kafka variant names.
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
