//! Dynamic broker configs (`ConfigurationControlManager`). Callers validate the values.

use kafka_wire::id::BrokerId;
use kafka_wire::{ApiError, error};
use machine::SortedMap;

use super::metadata_writer::MIN_INSYNC_REPLICAS;
use crate::metadata::{BROKER_RESOURCE, ClearElrRecord, MetadataImage, MetadataRecord};

/// Returns the records that set all dynamic configs of a broker, or the cluster-wide defaults if
/// `broker` is `None`. Unlike topic configs, the keys in `named` (those in the request) are written
/// even if their values are unchanged.
///
/// # Errors
/// With eligible leader replicas, all brokers must have the same `min.insync.replicas`.
pub fn broker_config_records(
    image: &MetadataImage,
    broker: Option<BrokerId>,
    named: &[&str],
    new: &SortedMap<String, String>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let old = image.broker_config(broker).into_iter().flat_map(SortedMap::keys).map(String::as_str);
    let mut names = named.to_vec();
    names.extend(old.filter(|name| !new.contains_key(*name) && !named.contains(name)));
    let resource = broker.map(|id| id.to_string()).unwrap_or_default();
    let record = |name: &&str| {
        MetadataRecord::config(BROKER_RESOURCE, &resource, name, new.get(*name).map(String::as_str))
    };
    let mut records: Vec<_> = names.iter().map(record).collect();
    if image.is_elr_enabled() && names.contains(&MIN_INSYNC_REPLICAS) {
        let refuse = |message| Err(ApiError::new(error::INVALID_CONFIG, message));
        if broker.is_some() {
            return refuse(
                "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
            );
        } else if !new.contains_key(MIN_INSYNC_REPLICAS) {
            return refuse(
                "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
            );
        }
        records.push(MetadataRecord::ClearElr(ClearElrRecord::default()));
    }
    Ok(records)
}
