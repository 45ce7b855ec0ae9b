//! `inter.broker.protocol.version`, which selects the release whose request versions a
//! ZooKeeper-mode broker sends to other brokers, and the corresponding `metadata.version` level
//! (`MetadataVersion`).

use kafka_wire::release::KafkaRelease;

use super::definition::ReleaseLine;

pub const PROTOCOL_VERSION: &str = "inter.broker.protocol.version";

/// The highest `metadata.version` level of each Kafka version that supports migration.
const LEVELS: [([u32; 2], i16); 6] =
    [([3, 4], 8), ([3, 5], 11), ([3, 6], 14), ([3, 7], 19), ([3, 8], 20), ([3, 9], 21)];

/// The major and minor version, without a suffix such as the `-IV0` in `3.9-IV0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtocolVersion([u32; 2]);

impl ProtocolVersion {
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.trim().split(['.', '-']).map(str::parse);
        Some(Self([numbers.next()?.ok()?, numbers.next()?.ok()?]))
    }

    /// A release knows no later version, and does not start with one
    /// (`MetadataVersion.fromVersionString`).
    pub fn is_later_than(self, ReleaseLine(major, minor): ReleaseLine) -> bool {
        self.0 > [major, minor]
    }

    /// Returns `None` for versions without topic ids, because assigning ids to existing topics
    /// during an upgrade is not simulated.
    pub fn release(self) -> Option<&'static KafkaRelease> {
        let [major, minor] = self.0;
        Some(KafkaRelease::for_version([major, minor, 0]))
            .filter(|release| release.broker.has_topic_ids)
    }

    /// Returns `None` if the version is too old to support migration.
    pub fn metadata_version(self) -> Option<i16> {
        LEVELS.iter().find(|(version, _)| *version == self.0).map(|(_, level)| *level)
    }
}
