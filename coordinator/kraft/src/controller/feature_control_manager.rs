//! Feature levels (KIP-584, KIP-778): those that a version supports, and those with which it begins
//! a new log (`ActivationRecordsGenerator`). Changing them later is not simulated.

use kafka_wire::release::KafkaRelease;

use super::metadata_writer::{MIN_INSYNC_REPLICAS, MetadataWriter};
use crate::mechanism::EligibleLeaderReplicas;
use crate::metadata::{
    BROKER_RESOURCE, BeginTransactionRecord, ELR_FEATURE, EmptyRecord, MetadataRecord,
    SupportedFeature, ZkMigrationStateRecord,
};

pub(super) const METADATA_VERSION: &str = "metadata.version";

/// What brokers and controllers of a version state in their registrations.
pub fn supported_features(release: &'static KafkaRelease) -> Vec<SupportedFeature> {
    let feature = |name: &str, (min_supported_version, max_supported_version)| SupportedFeature {
        name: name.to_owned(),
        min_supported_version,
        max_supported_version,
    };
    let kraft = release.kraft();
    let mut features =
        vec![feature("kraft.version", (0, 1)), feature(METADATA_VERSION, kraft.metadata_versions)];
    if kraft.has_elr_feature {
        features.push(feature(ELR_FEATURE, (0, 1)));
    }
    for (name, level) in kraft.coordinator_features {
        features.push(feature(name, (0, *level)));
    }
    features
}

pub(super) fn write_bootstrap_records(metadata: &mut MetadataWriter) {
    let config = metadata.config.clone();
    let has_elr = config.mechanisms.eligible_leader_replicas == EligibleLeaderReplicas::On;
    let name = Some("Bootstrap records".to_owned());
    metadata.write(MetadataRecord::BeginTransaction(BeginTransactionRecord { name }));
    let kraft = config.release.kraft();
    let (_, latest) = kraft.metadata_versions;
    metadata.write(MetadataRecord::feature_level(METADATA_VERSION, latest));
    if has_elr {
        metadata.write(MetadataRecord::feature_level(ELR_FEATURE, 1));
    }
    for (name, level) in kraft.coordinator_features {
        metadata.write(MetadataRecord::feature_level(name, *level));
    }
    if config.release.has_zookeeper {
        metadata.write(MetadataRecord::ZkMigrationState(ZkMigrationStateRecord::default()));
    }
    // The ELR is only safe if the controller and all leaders use the same value.
    if has_elr {
        let value = Some(&*config.min_insync_replicas.to_string());
        metadata.write(MetadataRecord::config(BROKER_RESOURCE, "", MIN_INSYNC_REPLICAS, value));
    }
    metadata.write(MetadataRecord::EndTransaction(EmptyRecord {}));
}
