//! Models the official images: `zookeeper`, `apache/kafka` and `apache/kafka-native`.
//!
//! `ZOO_*` variables become `zoo.cfg`, unless one is mounted. Since 3.5 there is no `clientPort`
//! line: the port follows a semicolon in each `ZOO_SERVERS` entry. The default of `ZOO_MY_ID` is 1.
//!
//! `apache/kafka` ignores its defaults, which configure a KRaft node, as soon as any `KAFKA_`
//! variable is set. Variables are appended to a mounted file. It always formats the storage for a
//! static quorum (`KafkaDockerWrapper`), so it cannot run a broker with ZooKeeper.

use cluster::Property;
use report::finding_code::FindingCode;

use super::confluent::{
    bind_all_addresses, check_dedicated_controller, check_security_variables, variable_to_key,
};
use super::start_script::StartScript;
use crate::properties;
use crate::storage_tool::ClusterIdArgument;

pub(super) fn run_zookeeper(script: &mut StartScript<'_, '_>) {
    let version = if script.version.is_at_least(3, 5) { "zookeeper:3.5" } else { "zookeeper:3.4" };
    let data = script.value_or("ZOO_DATA_DIR", "/data");
    let logs = script.value_or("ZOO_DATA_LOG_DIR", "/datalog");
    let config = script.value_or("ZOO_CONF_DIR", "/conf");
    if !script.read_mounted_config(&format!("{config}/zoo.cfg")) {
        script.set_from_table(version);
        script.set_from_table("zookeeper");
        add_words_as_lines(script, "ZOO_SERVERS");
        if script.version.is_at_least(3, 5) {
            if script.variable("ZOO_SERVERS").is_none() {
                script.set_default("server.1", "localhost:2888:3888;2181");
            }
            add_words_as_lines(script, "ZOO_CFG_EXTRA");
        }
    }
    script.set_myid("ZOO_MY_ID", Some("1"));
    script.read_mounted_myid(&format!("{data}/myid"));
    script.report_unused_variables(&["zookeeper", version]);
    script.check_storage(&[&data, &logs], &["/data", "/datalog"]);
}

/// Writes each word in the variable's value as a separate line.
fn add_words_as_lines(script: &mut StartScript<'_, '_>, name: &str) {
    let Some(variable) = script.variable(name) else { return };
    for entry in variable.value.split_whitespace().flat_map(properties::parse) {
        let origin = script.importer.origin(&variable.span);
        script.properties.push(Property::new(&entry.key, &entry.value, origin));
    }
}

/// The cluster id that the image uses if `CLUSTER_ID` is not set.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

pub(super) fn run_broker(script: &mut StartScript<'_, '_>) {
    let is_mounted = script.read_image_config();
    check_dedicated_controller(script);
    check_security_variables(script);
    script.set_prefixed("KAFKA_", |name| name == "VERSION", variable_to_key);

    if script.properties.is_empty() {
        script.copy_shipped_kraft_file("server.properties");
        script.remove_keys(&["controller.quorum."]);
        script.set_default("controller.quorum.voters", "1@localhost:9093");
    } else if !script.has("process.roles") {
        let message = if is_mounted || script.has("zookeeper.connect") {
            "the image supports only KRaft mode, but process.roles is not set"
        } else {
            "setting any KAFKA_ variable disables the image's default configuration, so \
             process.roles is not set"
        };
        let help = "set KAFKA_PROCESS_ROLES, KAFKA_NODE_ID, KAFKA_CONTROLLER_QUORUM_VOTERS, \
                    KAFKA_CONTROLLER_LISTENER_NAMES and the listeners";
        script.fail(FindingCode::DefaultConfigDisabled, &script.service.image_span, message, help);
    }

    if script.variable("KAFKA_LISTENERS").is_none()
        && let Some(advertised) = script.variable("KAFKA_ADVERTISED_LISTENERS")
    {
        script.set_default("listeners", &bind_all_addresses(&advertised.value));
    }
    script.format_storage(&["CLUSTER_ID"], ClusterIdArgument::Given(DEFAULT_CLUSTER_ID.to_owned()));
    script.report_unused_variables(&[]);
}
