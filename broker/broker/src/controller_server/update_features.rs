//! UpdateFeatures (KIP-584, KIP-778) on the active controller.

use kafka_wire::messages as m;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Api, ApiError};
use kraft::controller::{MetadataWriter, feature_level_record, write_elr_safety_records};
use kraft::metadata::{ELR_FEATURE, MetadataRecord};
use m::update_features_response::UpdatableFeatureResult;

use crate::admin::error_and_message;

/// In releases that support request version 2, one error fails all updates (KIP-1022). In earlier
/// releases, each update has its own result.
pub fn update_features(
    metadata: &mut MetadataWriter,
    request: &m::UpdateFeaturesRequest,
    kraft_version: i16,
    release: &KafkaRelease,
) -> Result<m::UpdateFeaturesResponse, ApiError> {
    let mut response = m::UpdateFeaturesResponse::default().with_error_message(None);
    let mut records = Vec::new();
    // The iteration order of Java's hash map determines which error is reported.
    let mut updates: Vec<_> = request.feature_updates.iter().collect();
    updates.sort_by_key(|update| update.feature.as_str() == ELR_FEATURE);
    for update in updates {
        let outcome =
            feature_level_record(metadata, update, &request.feature_updates, kraft_version);
        if let Err(ApiError { code, message }) = &outcome
            && release.has_api(Api::UpdateFeatures, 2)
        {
            let reason = message.as_deref().unwrap_or_default();
            let message = format!(
                "The update failed for all features since the following feature had an error: \
                 {reason}"
            );
            return Err(ApiError::new(*code, message));
        }
        let mut result = UpdatableFeatureResult::default().with_feature(update.feature.clone());
        (result.error_code, result.error_message) = error_and_message(&outcome);
        response.results.push(result);
        records.extend(outcome.ok().flatten());
    }
    if !request.validate_only {
        if records.contains(&MetadataRecord::feature_level(ELR_FEATURE, 1)) {
            write_elr_safety_records(metadata);
        }
        records.into_iter().for_each(|record| metadata.write(record));
    }
    Ok(response)
}
