//! Maps the version numbers of real Kafka and ZooKeeper releases to the releases that are modelled.

use cluster::Version;
use kafka_wire::release::KafkaRelease;
use report::diagnostic_code::ScenarioCode::UnsupportedVersion;
use report::not_simulated::NotSimulated;
use serde_json::json;
use zookeeper::release::ZooKeeperRelease;

use crate::syntax::file_context::{Located, NOWHERE, Source};
use crate::syntax::table_reader::{self, TableReader};

/// The model for a version of Apache Kafka, such as `3.7.1`. `None` if there was no such release
/// line, or if it is newer than every model.
pub fn kafka_model(text: &str, is_kraft: bool) -> Option<&'static KafkaRelease> {
    let version: Version = text.parse().ok()?;
    let latest: Version = KafkaRelease::LATEST.name().parse().ok()?;
    let exists = match version.major {
        1 => version.minor <= 1,
        2 => version.minor <= 8,
        3 => version.minor <= 9,
        major => major == latest.major && version.minor <= latest.minor,
    };
    if !exists {
        return None;
    }
    // KRaft was first released with Kafka 2.8.
    let row = if is_kraft && version.is_at_least(2, 8) {
        KafkaRelease::for_kraft_version(version.table_key())
    } else {
        KafkaRelease::for_version(version.table_key())
    };
    KafkaRelease::named(row.name())
}

/// The model for a version of ZooKeeper from 3.4 to 3.9.
pub(crate) fn zookeeper_model(text: &str) -> Option<&'static ZooKeeperRelease> {
    let version: Version = text.parse().ok()?;
    if !matches!(version, Version { major: 3, minor: 4..=9, .. }) {
        return None;
    }
    Some(ZooKeeperRelease::for_version(version.table_key()))
}

/// The approximation to report when `version` is simulated by `model`. `None` if `version` is the
/// modelled release or one of its patch releases.
pub fn approximation(software: &str, version: &str, model: &str) -> Option<NotSimulated> {
    let is_modelled =
        version.strip_prefix(model).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    (!is_modelled).then(|| NotSimulated::Version {
        software: software.to_owned(),
        version: version.to_owned(),
        model: model.to_owned(),
    })
}

impl Source {
    /// The settings in the file that the simulation only approximates.
    pub fn approximations(&self) -> impl Iterator<Item = &NotSimulated> {
        self.approximations.iter().map(|approximation| &approximation.value)
    }

    /// The requested Kafka version and its model, if the version has no model of its own.
    pub(crate) fn approximated_kafka(&self) -> Option<(&str, &str)> {
        self.approximations().find_map(kafka_version_of)
    }

    /// Records that the user requested Kafka `version` instead of the version in the file.
    pub fn request_kafka(&mut self, version: &str, model: &KafkaRelease) {
        self.kafka_versions.requested = version.parse().ok();
        self.take_approximated_kafka();
        let value = approximation("Kafka", version, model.name());
        self.approximations.extend(value.map(|value| Located { value, span: NOWHERE }));
    }

    /// Removes the note that the Kafka version is only approximated, for a caller that deals with
    /// the approximation itself. Returns the requested version.
    pub fn take_approximated_kafka(&mut self) -> Option<Version> {
        let version = self.approximated_kafka()?.0.parse().ok()?;
        self.approximations.retain(|approximation| kafka_version_of(approximation).is_none());
        Some(version)
    }
}

fn kafka_version_of(approximation: &NotSimulated) -> Option<(&str, &str)> {
    match approximation {
        NotSimulated::Version { software, version, model } if software == "Kafka" => {
            Some((version, model))
        }
        _ => None,
    }
}

/// Reads a Kafka version. Reports an error if the version has no model, or if `is_allowed` rejects
/// its model.
pub(crate) fn read_kafka(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
    is_kraft: bool,
    is_allowed: fn(&KafkaRelease) -> bool,
) -> Option<(Version, &'static KafkaRelease)> {
    let models = KafkaRelease::all().filter(|release| is_allowed(release));
    let models: Vec<_> = models.map(KafkaRelease::name).collect();
    let version = read_number(fields, key, description, &models)?;
    let model = kafka_model(&version, is_kraft).filter(|release| is_allowed(release));
    report(fields, "Kafka", &version, model.map(KafkaRelease::name), &models);
    version.parse().ok().zip(model)
}

/// Reads `zookeeper-version`. Reports an error if the version has no model.
pub(crate) fn read_zookeeper(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
) -> Option<Version> {
    let models: Vec<_> = ZooKeeperRelease::all().map(ZooKeeperRelease::name).collect();
    let version = read_number(fields, key, description, &models)?;
    let model = zookeeper_model(&version);
    report(fields, "ZooKeeper", &version, model.map(ZooKeeperRelease::name), &models);
    model.and(version.parse().ok())
}

fn read_number(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
    models: &[&str],
) -> Option<Located<String>> {
    let pattern = r"^[0-9]+\.[0-9]+(\.[0-9]+)?$";
    let schema = || json!({ "type": "string", "pattern": pattern, "examples": models });
    let value = fields.value(key, description, schema)?;
    table_reader::text(value, &format!("`{key}`"), fields.cx)
}

fn report(
    fields: &TableReader<'_>,
    software: &str,
    version: &Located<String>,
    model: Option<&str>,
    models: &[&str],
) {
    let Some(model) = model else {
        let message = format!("{software} version `{}` is not supported here", version.value);
        let help = format!(
            "use an Apache {software} version number; it is simulated as one of these releases: {}",
            models.join(", ")
        );
        fields.cx.error(UnsupportedVersion, &version.span, message).help(help);
        return;
    };
    if let Some(approximation) = approximation(software, version, model) {
        fields.cx.approximate(approximation, &version.span);
    }
}
