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

use cluster::Fact;
use report::finding_code::FindingCode;

use super::compose::Service;
use super::declared::SNAPSHOT_HELP;
use super::image::{ImageSoftware, Vendor};
use super::imported::{ImportedBroker, ImportedZooKeeper};
use super::importer::{Importer, Located};
use super::properties;
use super::startup::{Mount, ScriptStart, Startup};
use start_script::StartScript;

pub(super) use start_script::{
    setting_of_command, setting_of_variable, shipped_replication_settings,
};

const CONNECT_VARIABLES: [&str; 2] = ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"];
const ROLE_VARIABLES: [&str; 2] = ["KAFKA_PROCESS_ROLES", "KAFKA_CFG_PROCESS_ROLES"];

/// The servers in a service's container.
#[derive(Default)]
pub(super) struct ContainerServers {
    pub zookeeper: Option<ImportedZooKeeper>,
    pub broker: Option<ImportedBroker>,
}

/// Determines which servers the container of a service starts. `all` are the project's services.
///
/// # Errors
/// Returns the reason if the service is not simulated. If the cluster would be incomplete without
/// the service, the import is aborted too.
pub(super) fn start_container(
    importer: &mut Importer<'_>,
    service: &Service,
    all: &[Service],
) -> Result<ContainerServers, String> {
    if let Some(reason) = &service.inactive {
        return Err(reason.clone());
    }
    let servers = match (&service.startup, service.server) {
        (Startup::Tools(_), _) => return Err("its command starts no server".to_owned()),
        (Startup::KafkaScripts(scripts), _) => kafka_scripts::start(importer, service, scripts),
        (Startup::ImageScript, ImageSoftware::Both) => Ok(lenses::start(importer, service)),
        (Startup::ImageScript, ImageSoftware::ZooKeeper) => {
            let zookeeper = Some(start_zookeeper(importer, service));
            Ok(ContainerServers { zookeeper, broker: None })
        }
        (Startup::ImageScript, _) => start_broker(importer, service),
        (Startup::Unknown(reason), _) => {
            start_with_mounted_file(importer, service).ok_or_else(|| reason.clone())
        }
    };
    let reason = match servers {
        Ok(servers) => return Ok(servers),
        Err(reason) => reason,
    };

    match service.server {
        ImageSoftware::Other => {
            let image = &service.image;
            if image.server == ImageSoftware::Other && !image.text.is_empty() {
                return Err(format!("{} is not part of the cluster", image.text));
            }
        }
        ImageSoftware::ZooKeeper if can_replace_ensemble(all) => {
            record_unknown_zookeeper(importer, &service.name, &reason);
        }
        _ => refuse_node(importer, &service.name, &reason),
    }
    Err(reason.value)
}

/// Whether placeholders from the brokers' connect string can stand in for all ZooKeeper servers.
fn can_replace_ensemble(services: &[Service]) -> bool {
    let nodes = services.iter().filter(|service| service.is_deployed());
    let (brokers, servers): (Vec<&Service>, Vec<&Service>) =
        nodes.partition(|service| service.server == ImageSoftware::Kafka);
    !brokers.is_empty()
        && servers.iter().all(|server| matches!(server.startup, Startup::Unknown(_)))
}

/// F07: aborts the import because the files do not show a node's configuration.
pub(super) fn refuse_node(importer: &mut Importer<'_>, name: &str, reason: &Located<String>) {
    let message = format!("cannot determine the configuration of `{name}`: {}", reason.value);
    importer.refuse(FindingCode::UnsimulatedBroker, &reason.span, message, "", SNAPSHOT_HELP);
}

pub(super) fn record_unknown_zookeeper(
    importer: &mut Importer<'_>,
    name: &str,
    reason: &Located<String>,
) {
    for (fact, what) in [(Fact::Quorum, "ensemble"), (Fact::QuorumSettings, "settings")] {
        let message = format!("cannot determine the {what} of `{name}`: {}", reason.value);
        importer.unknown(fact, &reason.span, message, SNAPSHOT_HELP);
    }
}

pub(super) fn unknown_config_file(start: &ScriptStart) -> Located<String> {
    let value = format!("the content of `{}` is unknown", start.config_file);
    Located { value, span: start.span.clone() }
}

/// The container path of a broker's or controller's configuration file in this mount.
fn kafka_config_in(importer: &Importer<'_>, service: &Service, mount: &Mount) -> Option<String> {
    let is_file = mount.target.ends_with(".properties");
    let below = match service.server {
        ImageSoftware::Kafka | ImageSoftware::Other if is_file => "",
        ImageSoftware::Kafka => "/server.properties",
        _ => return None,
    };
    let source = mount.source.as_ref().filter(|source| source.contains('/'))?;
    // Only the container's user may be allowed to read a mounted data directory.
    let text = importer.try_read(&importer.resolve_path(&format!("{source}{below}"))).ok()?;
    let entries = properties::parse(&text);
    let keys: Vec<&str> = entries.iter().map(|entry| entry.key.trim()).collect();
    let has_broker_key = keys.contains(&"broker.id") || keys.contains(&"log.dirs");
    let is_for_kafka =
        keys.contains(&"process.roles") || (keys.contains(&"zookeeper.connect") && has_broker_key);
    if is_for_kafka { Some(format!("{}{below}", mount.target)) } else { None }
}

/// Reads an unknown image's mounted configuration file, which the image may change or ignore.
fn start_with_mounted_file(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Option<ContainerServers> {
    if service.image.vendor != Vendor::Unknown {
        return None;
    }
    let path = service.mounts.iter().find_map(|mount| kafka_config_in(importer, service, mount))?;
    let message = format!("the files do not show that Kafka runs with an unchanged `{path}`");
    importer.unknown(Fact::Settings, &service.image_span, message, SNAPSHOT_HELP);
    let mut script = StartScript::new(importer, service, service.image.kafka_version());
    script.read_mounted_config(&path);
    Some(ContainerServers { zookeeper: None, broker: Some(script.into_broker(&[])) })
}

fn start_zookeeper(importer: &mut Importer<'_>, service: &Service) -> ImportedZooKeeper {
    let version = service.image.zookeeper_version();
    let run = match service.image.vendor {
        Vendor::Official => official::run_zookeeper,
        Vendor::Bitnami => bitnami::run_zookeeper,
        Vendor::Confluent => confluent::run_zookeeper,
        Vendor::Debezium => debezium::run_zookeeper,
        Vendor::Wurstmeister => wurstmeister::run_zookeeper,
        Vendor::Lenses | Vendor::Unknown => unreachable!("not a known ZooKeeper image"),
    };
    let mut script = StartScript::new(importer, service, version);
    run(&mut script);
    script.record_unknown_zookeeper_settings();
    script.into_zookeeper()
}

fn start_broker(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Result<ContainerServers, Located<String>> {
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
        Vendor::Lenses | Vendor::Unknown => unreachable!("not a known Kafka image"),
    };

    let commands = ["KAFKA_NODE_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND"];
    if let Some(variable) = service.first_variable(&commands) {
        let reason = format!("{} is not executed", variable.name);
        return Err(Located { value: reason, span: variable.span.clone() });
    }
    let has_roles = service.first_variable(&ROLE_VARIABLES).is_some();

    let mut script = StartScript::new(importer, service, version);
    // Debezium's image ignores the connect string, and starts a KRaft node.
    if version.is_at_least(4, 0)
        && !has_roles
        && service.image.vendor != Vendor::Debezium
        && service.first_variable(&CONNECT_VARIABLES).is_some()
    {
        let message = format!("the image has Kafka {version}, but 4.0 removed ZooKeeper mode");
        let help = format!(
            "use an image with ZooKeeper support, such as `{}`",
            service.image.last_with_zookeeper()
        );
        script.fail(FindingCode::NoZooKeeperSupport, &service.image_span, &message, help);
    }

    run(&mut script);
    script.record_unknown_settings();
    Ok(ContainerServers { zookeeper: None, broker: Some(script.into_broker(volumes)) })
}
