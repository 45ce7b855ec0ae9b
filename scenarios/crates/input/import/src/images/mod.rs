//! Models image start scripts: how a container's environment variables become server configuration,
//! or why the container exits. There is one module per vendor.
//!
//! Some Kafka images modify the `server.properties` that Kafka ships and keep its other values.
//! Others only write the settings from variables, so the broker's defaults apply.

mod bitnami;
mod confluent;
mod debezium;
mod kafka_scripts;
mod lenses;
mod official;
mod start_script;
mod wurstmeister;

use report::finding_code::FindingCode;
use report::inspect::Severity::Error;

use super::compose::{Mount, Service};
use super::image::{DetectedVersion, ImageSoftware, Vendor};
use super::imported::{ImportedBroker, ImportedZooKeeper};
use super::importer::{Importer, UnknownBroker};
use super::properties;
use start_script::StartScript;

pub(super) use start_script::{dotted_key, shipped_replication_settings};

const CONNECT_VARIABLES: [&str; 2] = ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"];
const ROLE_VARIABLES: [&str; 2] = ["KAFKA_PROCESS_ROLES", "KAFKA_CFG_PROCESS_ROLES"];

/// The servers in a service's container.
#[derive(Default)]
pub(super) struct ContainerServers {
    pub zookeeper: Option<ImportedZooKeeper>,
    pub broker: Option<ImportedBroker>,
}

/// Determines which servers the service's container starts.
///
/// # Errors
/// Returns the reason if the service cannot be simulated.
pub(super) fn start_container(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Result<ContainerServers, String> {
    let image = &service.image;
    if let Some(reason) = &service.inactive {
        return Err(reason.clone());
    }
    if !service.script_starts.is_empty() {
        return kafka_scripts::start(importer, service)
            .inspect_err(|reason| report_unknown_broker(importer, service, reason));
    }
    if image.vendor == Vendor::Unknown
        && let Some(broker) = start_with_mounted_file(importer, service)
    {
        return Ok(ContainerServers { zookeeper: None, broker: Some(broker) });
    }

    if image.text.is_empty() {
        let reason = match service.unknown_build {
            Some(_) => "its Dockerfile cannot be read",
            None => "no image is specified",
        };
        report_unknown_broker(importer, service, reason);
        return Err(reason.to_owned());
    }

    match (image.server, &service.other_program) {
        (ImageSoftware::Other, _) => {
            report_unknown_broker(importer, service, "its image is not recognised");
            Err(format!("{} is not part of the cluster", image.text))
        }
        (ImageSoftware::Both, _) => Ok(lenses::start(importer, service)),
        (_, Some(program)) => Err(program.clone()),
        (ImageSoftware::ZooKeeper, _) => {
            let zookeeper = Some(start_zookeeper(importer, service)?);
            Ok(ContainerServers { zookeeper, broker: None })
        }
        (ImageSoftware::Kafka, _) => {
            let broker = Some(start_broker(importer, service)?);
            Ok(ContainerServers { zookeeper: None, broker })
        }
    }
}

/// Whether the mounted file is the configuration of a broker or a controller.
fn is_kafka_config(importer: &Importer<'_>, mount: &Mount) -> bool {
    let Some(source) = &mount.source else { return false };
    if !mount.target.ends_with(".properties") {
        return false;
    }
    let Some(text) = importer.read(&importer.resolve_path(source)) else { return false };
    let entries = properties::parse(&text);
    let keys: Vec<&str> = entries.iter().map(|entry| entry.key.trim()).collect();
    let has_broker_key = keys.contains(&"broker.id") || keys.contains(&"log.dirs");
    keys.contains(&"process.roles") || (keys.contains(&"zookeeper.connect") && has_broker_key)
}

/// F08: assumes that a container with a mounted Kafka configuration file runs Kafka with that file,
/// regardless of its image.
fn start_with_mounted_file(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Option<ImportedBroker> {
    let mount = service.mounts.iter().find(|mount| is_kafka_config(importer, mount))?;
    if service.other_program.is_some() {
        return None;
    }
    importer.assume(
        &mount.span,
        format!("{} is assumed to run Kafka with the mounted file", service.image.text),
    );
    let tagged = DetectedVersion::parse(&service.image.tag)
        .filter(|version| version.is_at_least(2, 0) && !version.is_at_least(5, 0));
    let mut script =
        StartScript::new(importer, service, tagged.unwrap_or(DetectedVersion::assumed(3, 9, 1)));
    script.read_mounted_config(&mount.target);
    Some(script.into_broker(&[]))
}

pub(super) const UNKNOWN_BROKER_HELP: &str =
    "provide its Dockerfile, its `server.properties`, or its base image";

/// F07: reports a service whose variables suggest that it is a broker, but that cannot be
/// simulated.
fn report_unknown_broker(importer: &mut Importer<'_>, service: &Service, reason: &str) {
    let settings = [
        "KAFKA_ADVERTISED_HOST_NAME",
        "KAFKA_ADVERTISED_LISTENERS",
        "KAFKA_BROKER_ID",
        "KAFKA_CFG_ADVERTISED_LISTENERS",
        "KAFKA_CFG_LISTENERS",
        "KAFKA_LISTENERS",
    ];
    let connect = service.first_variable(&CONNECT_VARIABLES);
    let is_broker = (connect.is_some() && service.first_variable(&settings).is_some())
        || service.first_variable(&ROLE_VARIABLES).is_some()
        || !service.script_starts.is_empty();
    let is_called_kafka = service.image.repository.rsplit('/').next() == Some("kafka");

    if (is_broker || is_called_kafka) && service.other_program.is_none() {
        let span = connect.map_or(&service.image_span, |connect| &connect.span);
        let message = format!("cannot simulate this broker: {reason}");
        importer.report(
            Error,
            FindingCode::UnsimulatedBroker,
            span,
            &service.name,
            message,
            UNKNOWN_BROKER_HELP,
        );
        importer.unknown_broker.get_or_insert_with(|| UnknownBroker {
            name: service.name.clone(),
            reason: reason.to_owned(),
            span: span.clone(),
        });
    }
}

fn start_zookeeper(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Result<ImportedZooKeeper, String> {
    let version = service.image.zookeeper_version();
    let run = match service.image.vendor {
        Vendor::Official => official::run_zookeeper,
        Vendor::Bitnami => bitnami::run_zookeeper,
        Vendor::Confluent => confluent::run_zookeeper,
        Vendor::Debezium => debezium::run_zookeeper,
        Vendor::Wurstmeister => wurstmeister::run_zookeeper,
        Vendor::Lenses | Vendor::Unknown => {
            return Err(format!("the environment variables of {} are unknown", service.image.text));
        }
    };
    let mut script = StartScript::new(importer, service, version);
    run(&mut script);
    Ok(script.into_zookeeper())
}

fn start_broker(importer: &mut Importer<'_>, service: &Service) -> Result<ImportedBroker, String> {
    let version = service.image.kafka_version();
    let (run, volumes): (fn(&mut StartScript<'_, '_>), &[&str]) = match service.image.vendor {
        Vendor::Official => (
            official::run_broker,
            &["/var/lib/kafka/data", "/etc/kafka/secrets", "/mnt/shared/config"],
        ),
        Vendor::Bitnami => (bitnami::run_broker, &[]),
        Vendor::Confluent => {
            (confluent::run_broker, &["/var/lib/kafka/data", "/etc/kafka/secrets"])
        }
        Vendor::Debezium => {
            (debezium::run_broker, &["/kafka/data", "/kafka/logs", "/kafka/config"])
        }
        Vendor::Wurstmeister => (wurstmeister::run_broker, &["/kafka"]),
        Vendor::Lenses | Vendor::Unknown => {
            report_unknown_broker(importer, service, "its image is not recognised");
            return Err(format!("the environment variables of {} are unknown", service.image.text));
        }
    };

    let commands = ["KAFKA_NODE_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND"];
    if let Some(variable) = service.first_variable(&commands) {
        let reason = format!("{} is not executed", variable.name);
        report_unknown_broker(importer, service, &reason);
        return Err(reason);
    }
    let has_roles = service.first_variable(&ROLE_VARIABLES).is_some();
    if !has_roles && service.image.vendor != Vendor::Debezium && runs_unknown_script(service) {
        return Err("it has a custom command and no broker settings".to_owned());
    }

    let mut script = StartScript::new(importer, service, version);
    // Debezium's image ignores the connect string, and starts a KRaft node.
    if version.is_at_least(4, 0)
        && !has_roles
        && service.image.vendor != Vendor::Debezium
        && service.first_variable(&CONNECT_VARIABLES).is_some()
    {
        let message = format!("Kafka {version} does not support ZooKeeper mode");
        let help = format!(
            "the last image with ZooKeeper support is `{}`",
            service.image.last_with_zookeeper()
        );
        script.fail(FindingCode::NoZooKeeperSupport, &service.image_span, &message, help);
    }

    run(&mut script);
    Ok(script.into_broker(volumes))
}

/// Whether the service only uses the image's tools, through a mounted script.
fn runs_unknown_script(service: &Service) -> bool {
    // A connect string alone does not always indicate a broker, because tools need it too.
    let has_settings = service.environment.iter().map(|variable| &variable.name).any(|name| {
        ["LISTENERS", "_ID", "HOST_NAME", "_COMMAND"].iter().any(|end| name.ends_with(end))
            || (name.ends_with("_CONNECT") && service.image.vendor != Vendor::Wurstmeister)
    });
    service.has_own_scripts()
        && service.ports.is_empty()
        && service.mounts.iter().all(|mount| !mount.target.contains("config"))
        && !has_settings
}
