//! Feature levels (KIP-584, KIP-778): the levels that a release supports, the initial levels in a
//! new metadata log (`ActivationRecordsGenerator`), and level changes (`FeatureControlManager`).
//! Only coordinator features can be downgraded, and `kraft.version` cannot be changed.

use kafka_wire::messages::update_features_request::FeatureUpdateKey;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{ApiError, error};
use machine::defect;

use super::controller_event::ControllerEvent;
use super::metadata_writer::{MIN_INSYNC_REPLICAS, MetadataWriter};
use crate::mechanism::EligibleLeaderReplicas;
use crate::metadata::{
    BROKER_RESOURCE, BeginTransactionRecord, ELR_FEATURE, EmptyRecord, MetadataRecord,
    SupportedFeature, ZkMigrationState,
};

pub const METADATA_VERSION: &str = "metadata.version";
/// The level of this feature is stored in the quorum's control records, not in the metadata image.
pub const KRAFT_VERSION: &str = "kraft.version";

/// 4.0-IV1, whose partition records include the ELR.
const METADATA_VERSION_WITH_ELR: i16 = 23;

/// `FeatureUpdate.UpgradeType`
const UPGRADE: i8 = 1;
const UNSAFE_DOWNGRADE: i8 = 3;

/// The supported features that brokers and controllers of this release advertise when they
/// register.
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

/// The initial feature levels of a new cluster on this release.
pub fn default_features(release: &'static KafkaRelease, has_elr: bool) -> Vec<(&'static str, i16)> {
    let kraft = release.kraft();
    let mut levels = vec![(METADATA_VERSION, kraft.metadata_versions.1)];
    levels.extend(has_elr.then_some((ELR_FEATURE, 1)));
    levels.extend(kraft.coordinator_features);
    levels
}

/// The ELR is safe only if the controller and all leaders use the same `min.insync.replicas`. The
/// value comes from the controller's config file, regardless of what the brokers used before
/// (`ConfigurationControlManager.maybeGenerateElrSafetyRecords`).
pub fn write_elr_safety_records(metadata: &mut MetadataWriter) {
    let record = |broker: &str, value| {
        MetadataRecord::config(BROKER_RESOURCE, broker, MIN_INSYNC_REPLICAS, value)
    };
    let own = metadata.config.min_insync_replicas.to_string();
    if !metadata.image().cluster_config.contains_key(MIN_INSYNC_REPLICAS) {
        metadata.write(record("", Some(&own)));
    }
    for (broker, config) in metadata.image().broker_configs.clone() {
        if config.contains_key(MIN_INSYNC_REPLICAS) {
            metadata.write(record(&broker.to_string(), None));
        }
    }
}

pub(super) fn write_bootstrap_records(metadata: &mut MetadataWriter) {
    let config = metadata.config.clone();
    let has_elr = config.mechanisms.eligible_leader_replicas == EligibleLeaderReplicas::On;
    let name = Some("Bootstrap records".to_owned());
    metadata.write(MetadataRecord::BeginTransaction(BeginTransactionRecord { name }));
    for (name, level) in default_features(config.release, has_elr) {
        metadata.write(MetadataRecord::feature_level(name, level));
    }
    if config.release.has_zookeeper {
        metadata.write(MetadataRecord::zk_migration_state(config.first_migration_state));
    }
    if has_elr {
        write_elr_safety_records(metadata);
    }
    metadata.write(MetadataRecord::EndTransaction(EmptyRecord {}));
}

/// Writes the activation records to an existing log. A controller without the migration flag
/// finalises the ZooKeeper migration, regardless of the state of the brokers and other controllers
/// (KAFKA-20960).
pub(super) fn write_activation_records(metadata: &mut MetadataWriter) {
    if metadata.image().has_open_transaction() {
        metadata.write(MetadataRecord::AbortTransaction(EmptyRecord {}));
    }
    let mut continues = metadata.is_migration_enabled();
    defect!(metadata.config.mechanisms, FinalizesAtFailover => continues = false);
    if metadata.image().zk_migration_state == ZkMigrationState::Migration && !continues {
        metadata.write(MetadataRecord::zk_migration_state(ZkMigrationState::PostMigration));
        metadata.report(ControllerEvent::MigrationFinalized);
    }
}

/// Returns the record for a feature update, or `None` if the feature is already at that level.
/// `all` contains every update in the request.
///
/// # Errors
/// Fails if a node does not support the level, the direction of the change does not match the
/// upgrade type, or the change is not simulated.
pub fn feature_level_record(
    metadata: &MetadataWriter,
    update: &FeatureUpdateKey,
    all: &[FeatureUpdateKey],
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
    let proposed = all.iter().find(|update| update.feature.as_str() == METADATA_VERSION);
    let metadata_version = proposed.map(|update| update.max_version_level).or(metadata
        .image()
        .features
        .get(METADATA_VERSION)
        .copied());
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
    } else if name == ELR_FEATURE && metadata_version < Some(METADATA_VERSION_WITH_ELR) {
        refuse(&format!(
            "{name} could not be set to {level} because it depends on {METADATA_VERSION} level \
             {METADATA_VERSION_WITH_ELR}"
        ))
    } else if is_upgrade && name != KRAFT_VERSION
        || changeable.iter().any(|(feature, _)| *feature == name)
    {
        Ok(Some(MetadataRecord::feature_level(name, level)))
    } else {
        refuse("Changing this feature is not simulated.")
    }
}

/// Identifies the first node that does not support the level: this controller, a broker or another
/// controller.
fn reason_not_supported(metadata: &MetadataWriter, name: &str, level: i16) -> Option<String> {
    let own = supported_features(metadata.config.release);
    let image = metadata.image();
    let mut nodes = vec![("Local controller", metadata.config.node_id, &own)];
    nodes.extend(image.brokers.iter().map(|(id, node)| ("Broker", *id, &node.features)));
    let others = image.controllers.iter().filter(|(id, _)| **id != metadata.config.node_id);
    nodes.extend(others.map(|(id, node)| ("Controller", *id, &node.features)));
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
