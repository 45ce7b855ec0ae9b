//! Feature levels (KIP-584, KIP-778): those that a version supports, those with which it begins a
//! new log (`ActivationRecordsGenerator`), and their changes (`FeatureControlManager`). Only the
//! levels of the coordinators' features can be changed.

use kafka_wire::messages::update_features_request::FeatureUpdateKey;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{ApiError, error};

use super::metadata_writer::{MIN_INSYNC_REPLICAS, MetadataWriter};
use crate::mechanism::EligibleLeaderReplicas;
use crate::metadata::{
    BROKER_RESOURCE, BeginTransactionRecord, ELR_FEATURE, EmptyRecord, MetadataRecord,
    SupportedFeature, ZkMigrationStateRecord,
};

pub(super) const METADATA_VERSION: &str = "metadata.version";
/// Its level is in the control records of the quorum, not in the image.
pub const KRAFT_VERSION: &str = "kraft.version";

/// `FeatureUpdate.UpgradeType`
const UPGRADE: i8 = 1;
const UNSAFE_DOWNGRADE: i8 = 3;

/// What brokers and controllers of a version state in their registrations.
pub fn supported_features(release: &'static KafkaRelease) -> Vec<SupportedFeature> {
    let feature = |name: &str, (min_supported_version, max_supported_version)| SupportedFeature {
        name: name.to_owned(),
        min_supported_version,
        max_supported_version,
    };
    let kraft = release.kraft();
    let mut features =
        vec![feature(KRAFT_VERSION, (0, 1)), feature(METADATA_VERSION, kraft.metadata_versions)];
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

/// The record for an update; `None` if the feature has that level already.
///
/// # Errors
/// A node does not support the level, the direction is not the one that the update names, or the
/// change is not simulated.
pub fn feature_level_record(
    metadata: &MetadataWriter,
    update: &FeatureUpdateKey,
    kraft_version: i16,
) -> Result<Option<MetadataRecord>, ApiError> {
    let name = update.feature.as_str();
    let level = update.max_version_level;
    let refuse = |reason: &str| {
        let message = format!("Invalid update version {level} for feature {name}. {reason}");
        Err(ApiError::new(error::INVALID_UPDATE_VERSION, message))
    };
    let finalized = metadata.image().features.get(name).copied().unwrap_or(0);
    let current = if name == KRAFT_VERSION { kraft_version } else { finalized };
    let is_upgrade = update.upgrade_type == UPGRADE && !update.allow_downgrade;
    let changeable = metadata.config.release.kraft().coordinator_features;
    if !(UPGRADE..=UNSAFE_DOWNGRADE).contains(&update.upgrade_type) {
        refuse("The controller does not support the given upgrade type.")
    } else if level < 0 {
        refuse("A feature version cannot be less than 0.")
    } else if let Some(reason) = reason_not_supported(metadata, name, level) {
        refuse(&reason)
    } else if level < current && is_upgrade {
        refuse(
            "Can't downgrade the version of this feature without setting the upgrade type to \
             either safe or unsafe downgrade.",
        )
    } else if level > current && !is_upgrade {
        refuse("Can't downgrade to a newer version.")
    } else if level == current {
        Ok(None)
    } else if changeable.iter().any(|(feature, _)| *feature == name) {
        Ok(Some(MetadataRecord::feature_level(name, level)))
    } else {
        refuse("Changing this feature is not simulated.")
    }
}

/// The first node that does not support the level: this controller, a broker or another controller.
fn reason_not_supported(metadata: &MetadataWriter, name: &str, level: i16) -> Option<String> {
    let own = supported_features(metadata.config.release);
    let image = metadata.image();
    let mut nodes = vec![("Local controller", metadata.config.node_id, &own)];
    nodes.extend(image.brokers.iter().map(|(id, node)| ("Broker", *id, &node.features)));
    nodes.extend(image.controllers.iter().map(|(id, node)| ("Controller", *id, &node.features)));
    nodes.into_iter().find_map(|(role, id, features)| {
        let Some(feature) = features.iter().find(|feature| feature.name == name) else {
            return (level > 0).then(|| format!("{role} {id} does not support this feature."));
        };
        let SupportedFeature { min_supported_version: min, max_supported_version: max, .. } =
            *feature;
        (level < min || level > max)
            .then(|| format!("{role} {id} only supports versions {min}-{max}"))
    })
}
