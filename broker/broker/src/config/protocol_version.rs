//! `inter.broker.protocol.version`: the release in whose requests a broker on ZooKeeper speaks to
//! the others, and the level of `metadata.version` that it stands for (`MetadataVersion`).

use kafka_wire::release::KafkaRelease;

pub const PROTOCOL_VERSION: &str = "inter.broker.protocol.version";

/// The last level of each version that can migrate.
const LEVELS: [([u32; 2], i16); 6] =
    [([3, 4], 8), ([3, 5], 11), ([3, 6], 14), ([3, 7], 19), ([3, 8], 20), ([3, 9], 21)];

/// Without the suffix, as in `3.9-IV0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtocolVersion([u32; 2]);

impl ProtocolVersion {
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.trim().split(['.', '-']).map(str::parse);
        Some(Self([numbers.next()?.ok()?, numbers.next()?.ok()?]))
    }

    /// `None` before topic ids: how topics get one in an upgrade is not simulated.
    pub fn release(self) -> Option<&'static KafkaRelease> {
        let [major, minor] = self.0;
        Some(KafkaRelease::for_version([major, minor, 0])).filter(|it| it.broker.has_topic_ids)
    }

    /// `None` if it is too old for a migration.
    pub fn metadata_version(self) -> Option<i16> {
        LEVELS.iter().find(|(version, _)| *version == self.0).map(|(_, level)| *level)
    }
}
