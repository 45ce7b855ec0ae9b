//! The features in the ApiVersions responses of a broker or a controller (`ApiVersionManager`).

use kafka_wire::id::Offset;
use kafka_wire::messages as m;
use kafka_wire::release::KafkaRelease;
use kraft::controller::{KRAFT_VERSION, supported_features};
use kraft::metadata::MetadataImage;
use m::api_versions_response::{FinalizedFeatureKey, SupportedFeatureKey};

/// Builds a response that contains only the features. The features epoch is `offset`, the last
/// offset in the image. Clients use the features from the broker with the highest epoch.
pub fn features_response(
    image: &MetadataImage,
    offset: Offset,
    kraft_version: i16,
    release: &'static KafkaRelease,
) -> m::ApiVersionsResponse {
    let supported = supported_features(release).into_iter().map(|feature| {
        SupportedFeatureKey::default()
            .with_name(feature.name.into())
            .with_min_version(feature.min_supported_version)
            .with_max_version(feature.max_supported_version)
    });
    let mut levels = image.features.clone();
    if kraft_version > 0 {
        levels.insert(KRAFT_VERSION.to_owned(), kraft_version);
    }
    let finalized = levels.into_iter().map(|(name, level)| {
        FinalizedFeatureKey::default()
            .with_name(name.into())
            .with_min_version_level(level)
            .with_max_version_level(level)
    });
    m::ApiVersionsResponse::default()
        .with_supported_features(supported.collect())
        .with_finalized_features(finalized.collect())
        .with_finalized_features_epoch(offset.0)
}
