//! Tests for feature levels, which ApiVersions reports and UpdateFeatures changes.

use kafka_wire::error;
use kafka_wire::messages as m;
use kafka_wire::release::table;
use m::update_features_request::FeatureUpdateKey;

use super::harness::{Cluster, call};

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

fn update(updates: &[(&'static str, i16, i8)]) -> m::UpdateFeaturesRequest {
    let updates = updates.iter().map(|(feature, level, upgrade_type)| {
        FeatureUpdateKey::default()
            .with_feature((*feature).into())
            .with_max_version_level(*level)
            .with_upgrade_type(*upgrade_type)
    });
    m::UpdateFeaturesRequest::default().with_feature_updates(updates.collect())
}

/// The finalized features epoch and levels that broker 2 reports.
fn finalized(cluster: &mut Cluster) -> (i64, String) {
    let response = call!(cluster.run(1), 2, ApiVersions 4, m::ApiVersionsRequest::default());
    let features = response.finalized_features.iter();
    let levels: Vec<_> = features
        .map(|feature| format!("{}={}", &*feature.name, feature.max_version_level))
        .collect();
    (response.finalized_features_epoch, levels.join(" "))
}

#[test]
fn coordinator_features_can_be_downgraded() {
    let cluster = &mut Cluster::start(table::V4_0, 2, &[]);
    let (first_epoch, levels) = finalized(cluster);
    assert_eq!(levels, "group.version=1 metadata.version=25 transaction.version=2");
    let request =
        update(&[("group.version", 0, SAFE_DOWNGRADE), ("transaction.version", 1, SAFE_DOWNGRADE)]);
    call!(cluster, 2, UpdateFeatures 2, request.clone().with_validate_only(true));
    assert_eq!(finalized(cluster).1, levels);
    assert_eq!(call!(cluster, 2, UpdateFeatures 2, request).error_code, error::NONE);
    let (epoch, levels) = finalized(cluster);
    assert_eq!(levels, "metadata.version=25 transaction.version=1");
    assert!(epoch > first_epoch);
}

#[test]
fn one_invalid_update_fails_all() {
    let cluster = &mut Cluster::start(table::V4_0, 2, &[]);
    let before = finalized(cluster);
    let invalid = [
        ("no.version", 1, UPGRADE),
        ("transaction.version", 3, UPGRADE),
        ("transaction.version", 1, UPGRADE),
        ("kraft.version", 1, SAFE_DOWNGRADE),
        ("metadata.version", 24, SAFE_DOWNGRADE),
    ];
    let reasons = invalid.map(|invalid| {
        let request = update(&[("group.version", 0, SAFE_DOWNGRADE), invalid]);
        let response = call!(cluster, 2, UpdateFeatures 2, request);
        assert_eq!(response.error_code, error::INVALID_UPDATE_VERSION);
        let message = response.error_message.expect("an error has a message");
        message.rsplit_once(". ").expect("the message ends with the reason").1.to_owned()
    });
    insta::assert_snapshot!(reasons.join("\n"), @r"
    Local controller 1 does not support this feature.
    Local controller 1 only supports versions 0-2
    Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.
    Can't downgrade to a newer version.
    Changing this feature is not simulated.
    ");
    assert_eq!(finalized(cluster), before);
}

#[test]
fn features_with_min_version_0_are_hidden_from_old_clients() {
    let mut cluster = Cluster::start(table::V4_0, 1, &[]);
    let request = m::ApiVersionsRequest::default;
    assert_eq!(call!(cluster, 1, ApiVersions 3, request()).supported_features.len(), 1);
    assert_eq!(call!(cluster, 1, ApiVersions 4, request()).supported_features.len(), 5);
}
