//! Models `kafka-storage format` (`StorageTool`), which sets a KRaft node's cluster id and, for a
//! dynamic quorum, its initial voters. An image's start script or the container's command runs it.

use cluster::{CLUSTER_ID, Property};
use kafka_wire::id::{BrokerId, Uuid};
use kraft::raft::InitialControllers;
use report::origin::{Location, Origin};

/// The arguments of `kafka-storage format`. Arguments that the files do not specify are assumed to
/// be correct.
#[derive(Clone, Debug, Default)]
pub(super) struct FormatArguments {
    pub cluster_id: ClusterIdArgument,
    pub voters: VotersArgument,
    /// Where the cluster id comes from.
    pub location: Option<Location>,
}

impl FormatArguments {
    /// The cluster id as a setting, if it is written in the files.
    pub fn cluster_id_setting(&self) -> Option<Property> {
        let ClusterIdArgument::Given(id) = &self.cluster_id else { return None };
        Some(Property::new(CLUSTER_ID, id, Origin::File(self.location.clone()?)))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ClusterIdArgument {
    #[default]
    Unknown,
    Given(String),
    /// The output of `kafka-storage random-uuid`.
    Random,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum VotersArgument {
    #[default]
    Unknown,
    /// None of the options below, as for a static quorum.
    Missing,
    /// `--standalone`, `--initial-controllers` or `--no-initial-controllers`.
    Given(InitialControllers),
    /// An entry of `--initial-controllers` that the tool rejects.
    Invalid(String),
}

impl VotersArgument {
    /// Parses the value of `--initial-controllers`: a comma-separated list of
    /// `id@host:port:directory-id`.
    pub fn parse_list(text: &str) -> Self {
        let mut voters = Vec::new();
        for entry in text.split(',').map(str::trim) {
            match parse_voter(entry) {
                Some(voter) => voters.push(voter),
                None if entry.is_empty() || entry.contains('$') => return Self::Unknown,
                None => return Self::Invalid(entry.to_owned()),
            }
        }
        Self::Given(InitialControllers::List(voters))
    }
}

/// Parses `id@host:port:directory-id` as an entry of [`InitialControllers::List`].
fn parse_voter(entry: &str) -> Option<(BrokerId, String, Uuid)> {
    let (id, rest) = entry.split_once('@')?;
    let (address, directory) = rest.rsplit_once(':')?;
    let (_, port) = address.rsplit_once(':')?;
    port.parse::<u16>().ok()?;
    Some((BrokerId(id.parse().ok()?), address.to_owned(), parse_uuid(directory)?))
}

/// Parses a UUID like `Uuid.fromString`, which also accepts padding.
pub(super) fn parse_uuid(text: &str) -> Option<Uuid> {
    Uuid::parse(text.strip_suffix("==").unwrap_or(text))
}
