//! AlterConfigs and IncrementalAlterConfigs on the active controller. This includes the validation
//! that Kafka performs on the forwarding broker (`ConfigAdminManager.preprocess`).

use kafka_wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use kafka_wire::{ApiError, error};
use kraft::controller::{MetadataWriter, configuration_control_manager, topic_control};
use machine::SortedMap;

use crate::admin::{ConfigChanges, apply_changes};
use crate::config::{ConfigResource, DynamicBrokerConfig, KafkaConfig};

pub fn alter_resource(
    metadata: &mut MetadataWriter,
    requested: &AlterConfigsResource,
    request: &ConfigChanges,
    config: &KafkaConfig,
) -> Result<(), ApiError> {
    let resource = ConfigResource::parse(requested.resource_type, &requested.resource_name)?;
    let change = |old: Option<&SortedMap<String, String>>| {
        let kept = old.filter(|_| request.is_incremental).cloned().unwrap_or_default();
        apply_changes(kept, &requested.configs, &resource, config)
    };
    let broker = match &resource {
        ConfigResource::Topic(topic) => {
            let new = change(Some(&topic_control::existing_topic(metadata, topic)?.config))?;
            config
                .check_topic_config(&new)
                .map_err(|message| ApiError::new(error::INVALID_CONFIG, message))?;
            if !request.validate_only {
                topic_control::replace_config(metadata, topic, &new);
            }
            return Ok(());
        }
        ConfigResource::Broker(id) => Some(*id),
        ConfigResource::Cluster => None,
    };
    let new = change(metadata.image().broker_config(broker))?;
    DynamicBrokerConfig::validate(&new, config)
        .map_err(|message| ApiError::new(error::INVALID_REQUEST, message))?;
    let named: Vec<_> = requested.configs.iter().map(|change| change.name.as_str()).collect();
    let records = configuration_control_manager::broker_config_records(
        metadata.image(),
        broker,
        &named,
        &new,
    )?;
    if !request.validate_only {
        records.into_iter().for_each(|record| metadata.write(record));
    }
    Ok(())
}
