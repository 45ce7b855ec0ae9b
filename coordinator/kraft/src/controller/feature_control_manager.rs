//! Feature levels (KIP-584, KIP-778): those that a version supports, and those with which it begins
//! a new log (`ActivationRecordsGenerator`). Changing them later is not simulated.

use kafka_wire::api_versions::Preset;

use super::metadata_writer::{MIN_INSYNC_REPLICAS, MetadataWriter};
use crate::mechanism::EligibleLeaderReplicas;
use crate::metadata::{
    BROKER_RESOURCE, BeginTransactionRecord, ELR_FEATURE, EmptyRecord, MetadataRecord,
    SupportedFeature, ZkMigrationStateRecord,
};

pub(super) const METADATA_VERSION: &str = "metadata.version";

/// Written as Kafka 4 writes them, but the protocols of KIP-848 and KIP-890 are not simulated.
const COORDINATOR_FEATURES: [(&str, i16); 2] = [("group.version", 1), ("transaction.version", 2)];

/// The oldest and the latest level.
fn metadata_versions(preset: Preset) -> (i16, i16) {
    match preset {
        Preset::V4_1 => (7, 27),
        Preset::V4_0 => (7, 25),
        _ => (1, 21),
    }
}

/// What brokers and controllers of a version state in their registrations.
pub fn supported_features(preset: Preset) -> Vec<SupportedFeature> {
    let feature = |name: &str, (min_supported_version, max_supported_version)| SupportedFeature {
        name: name.to_owned(),
        min_supported_version,
        max_supported_version,
    };
    let mut features = vec![
        feature("kraft.version", (0, 1)),
        feature(METADATA_VERSION, metadata_versions(preset)),
    ];
    if preset >= Preset::V4_0 {
        features.push(feature(ELR_FEATURE, (0, 1)));
        features.extend(COORDINATOR_FEATURES.map(|(name, level)| feature(name, (0, level))));
    }
    features
}

pub(super) fn write_bootstrap_records(metadata: &mut MetadataWriter) {
    let config = metadata.config.clone();
    let has_elr = config.mechanisms.eligible_leader_replicas == EligibleLeaderReplicas::On;
    let name = Some("Bootstrap records".to_owned());
    metadata.write(MetadataRecord::BeginTransaction(BeginTransactionRecord { name }));
    let (_, latest) = metadata_versions(config.preset);
    metadata.write(MetadataRecord::feature_level(METADATA_VERSION, latest));
    if has_elr {
        metadata.write(MetadataRecord::feature_level(ELR_FEATURE, 1));
    }
    if config.preset >= Preset::V4_0 {
        for (name, level) in COORDINATOR_FEATURES {
            metadata.write(MetadataRecord::feature_level(name, level));
        }
    } else {
        metadata.write(MetadataRecord::ZkMigrationState(ZkMigrationStateRecord::default()));
    }
    // The ELR is only safe if the controller and all leaders use the same value.
    if has_elr {
        let value = Some(&*config.min_insync_replicas.to_string());
        metadata.write(MetadataRecord::config(BROKER_RESOURCE, "", MIN_INSYNC_REPLICAS, value));
    }
    metadata.write(MetadataRecord::EndTransaction(EmptyRecord {}));
}
