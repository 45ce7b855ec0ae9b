//! Compares a node's settings with those of a real Kafka release, which may be stricter than the
//! simulated broker.

use broker::config::definition::{ReleaseLine, Scope};
use broker::config::{ConfigError, PROTOCOL_VERSION, ProtocolVersion};
use kafka_wire::release::KafkaRelease;
use report::finding_code::FindingCode;
use report::inspect::{Finding, Severity};

use crate::model::{Broker, Cluster, Property};
use crate::platform::Version;
use crate::secrets::MASK;

/// Releases outside the table are compared with its nearest end.
pub fn line_of(version: Version) -> ReleaseLine {
    let oldest = KafkaRelease::all().next().expect("there are releases");
    ReleaseLine(version.major, version.minor).clamp(oldest.into(), KafkaRelease::LATEST.into())
}

impl Cluster {
    /// Reviews the settings for a version that a scenario or an option names instead of the files'.
    pub fn review_release(&mut self, version: Version) {
        self.findings.retain(|finding| finding.rule != FindingCode::ApproximatedKafka);
        self.review_settings(Some(version));
        let mut findings = Vec::new();
        for node in self.kafka_nodes() {
            let Some(error) = node.rejected_setting(Some(version)) else { continue };
            let line = node.property(&error.key);
            let Some(location) = line.and_then(|line| line.origin.location()) else { continue };
            if self.errors().chain(&findings).all(|known| known.location != *location) {
                findings.push(Finding {
                    rule: FindingCode::InvalidListeners,
                    severity: Severity::Error,
                    location: location.clone(),
                    message: format!(
                        "{}: Kafka {version} does not start: {}",
                        node.name, error.message
                    ),
                    help: "change the value".to_owned(),
                    is_simulated: true,
                });
            }
        }
        self.findings.splice(0..0, findings);
    }
}

impl Broker {
    fn effective_lines(&self) -> impl Iterator<Item = &Property> {
        self.properties.iter().filter(|line| self.property(&line.key) == Some(line))
    }

    /// The version that the user has `named`, or else that of the files, if the node's release only
    /// stands in for it.
    pub fn substituted_version(&self, named: Option<Version>) -> Option<Version> {
        let version = named.or(self.stated_version)?;
        let model = if self.is_kraft() {
            KafkaRelease::for_kraft_version
        } else {
            KafkaRelease::for_version
        };
        let is_own = ReleaseLine(version.major, version.minor) == self.release.into();
        (model(version.table_key()) == self.release && !is_own).then_some(version)
    }

    /// The first value with which `version` does not start. Without a version, it is the first that
    /// no release accepts.
    pub fn rejected_setting(&self, version: Option<Version>) -> Option<ConfigError> {
        let rejected = self.effective_lines().find_map(|line| {
            let (key, value) = (line.key.trim(), line.value.trim());
            // A secret, a value from a config provider, or the placeholder for an unknown one.
            if value.is_empty() || value.contains(MASK) || value.contains("${") {
                return None;
            }
            let setting = Scope::Broker.setting(key)?;
            let checked = match version {
                Some(version) => setting.in_release(line_of(version))?.check(key, value),
                None => setting.check_in_any_release(key, value),
            };
            Some(ConfigError { key: key.to_owned(), message: checked.err()? })
        });
        rejected.or_else(|| self.rejected_protocol(version?))
    }

    /// The error for an `inter.broker.protocol.version` that is later than `version`.
    pub fn rejected_protocol(&self, version: Version) -> Option<ConfigError> {
        Scope::Broker.definition(PROTOCOL_VERSION, line_of(version))?;
        let value = self.property(PROTOCOL_VERSION)?.value.trim();
        if !ProtocolVersion::parse(value)?.is_later_than(ReleaseLine(version.major, version.minor))
        {
            return None;
        }
        let message = format!("{PROTOCOL_VERSION}: Version {value} is not a valid version");
        Some(ConfigError { key: PROTOCOL_VERSION.to_owned(), message })
    }

    /// The lines that another release has, but that `version` ignores.
    pub fn settings_missing_in(&self, version: Version) -> impl Iterator<Item = &Property> {
        self.effective_lines().filter(move |line| {
            let setting = Scope::Broker.setting(line.key.trim());
            setting.is_some_and(|setting| setting.in_release(line_of(version)).is_none())
        })
    }
}
