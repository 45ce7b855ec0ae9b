//! Models the start scripts of `confluentinc/cp-zookeeper`, `cp-kafka` and `cp-server`. On every
//! start, they generate a configuration file from environment variables alone.
//!
//! For ZooKeeper only a fixed list of variables is used; all others are silently ignored. For Kafka
//! `_` becomes `.`, `__` becomes `_` and `___` becomes `-`. Without `KAFKA_LISTENERS` the broker
//! binds the advertised ports. `confluent-local` has defaults for a single KRaft node.

use cluster::Property;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};

use super::start_script::{StartScript, dotted_key};
use crate::startup::Variable;
use crate::storage_tool::ClusterIdArgument;

/// Prefixes of settings that were added in 6.0.
const SETTINGS_SINCE_6_0: [(&str, &str); 3] = [
    ("ZOOKEEPER_ADMIN_", "admin."),
    ("ZOOKEEPER_AUTH_PROVIDER_", "authProvider."),
    ("ZOOKEEPER_SSL_", "ssl."),
];

pub(super) fn run_zookeeper(script: &mut StartScript<'_, '_>) {
    let service = script.service;
    let is_dynamic = script.version.is_at_least(3, 5);
    script.set_from_table("confluentinc/cp-zookeeper");
    if is_dynamic {
        for (prefix, family) in SETTINGS_SINCE_6_0 {
            script.set_prefixed(prefix, |_| false, |name| format!("{family}{}", dotted_key(name)));
        }
    }

    let secure_port =
        if is_dynamic { script.variable("ZOOKEEPER_SECURE_CLIENT_PORT") } else { None };
    if let Some(port) = secure_port {
        script.set_from("secureClientPort", &port.value, port);
    }

    let servers = script.variable("ZOOKEEPER_SERVERS");
    for (name, is_needed) in [
        ("ZOOKEEPER_CLIENT_PORT", secure_port.is_none()),
        ("ZOOKEEPER_SERVER_ID", servers.is_some()),
    ] {
        if is_needed && script.variable(name).is_none() {
            let message = format!("{name} is required");
            script.fail(
                FindingCode::MissingVariable,
                &service.image_span,
                &message,
                format!("set {name}"),
            );
        }
    }

    if let Some(servers) = servers {
        for (key, default) in [("initLimit", "10"), ("syncLimit", "5")] {
            if script.line(key).is_none() {
                script.set_default(key, default);
            }
        }
        add_numbered_lines(script, servers, "server");
    }
    for (name, key) in [("ZOOKEEPER_GROUPS", "group"), ("ZOOKEEPER_WEIGHTS", "weight")] {
        if let Some(variable) = script.variable(name) {
            add_numbered_lines(script, variable, key);
        }
    }
    script.set_myid("ZOOKEEPER_SERVER_ID", None);

    if script.line("tickTime").is_none() {
        let message = "tickTime defaults to 3000, so session timeouts range from 6 s to 60 s";
        script.importer.remark(
            Information,
            FindingCode::DefaultTickTime,
            &service.image_span,
            &service.name,
            message,
        );
    }
    if let Some(logs) = service.variable("LOG_DIR")
        && service.mounts.iter().any(|mount| mount.target == logs.value)
    {
        let message = "LOG_DIR is for log4j and GC logs, not for ZooKeeper's data";
        let help = "mount volumes at /var/lib/zookeeper/data and /var/lib/zookeeper/log";
        script.importer.report(
            Warning,
            FindingCode::EphemeralZooKeeperData,
            &logs.span,
            &service.name,
            message,
            help,
        );
    }

    script.report_unused_variables(&["confluentinc/cp-zookeeper"]);
    let directories = &["/var/lib/zookeeper/data", "/var/lib/zookeeper/log"];
    script.check_storage(directories, directories);
}

/// Converts the n-th semicolon-separated entry to `server.n`, unless the entry has the form
/// `id|server`.
fn add_numbered_lines(script: &mut StartScript<'_, '_>, variable: &Variable, key: &str) {
    for (index, part) in variable.value.split(';').enumerate() {
        let (id, value) = match part.split_once('|') {
            Some((id, value)) if key == "server" => (id.to_owned(), value),
            _ => ((index + 1).to_string(), part),
        };
        let origin = script.importer.origin(&variable.span);
        script.properties.push(Property::new(&format!("{key}.{id}"), value, origin));
    }
}

/// K03: the Apache and Confluent start scripts reject advertised listeners on a dedicated
/// controller.
pub(super) fn check_dedicated_controller(script: &mut StartScript<'_, '_>) {
    if script.value_or("KAFKA_PROCESS_ROLES", "") == "controller"
        && let Some(variable) = script.variable("KAFKA_ADVERTISED_LISTENERS")
    {
        let message = "KAFKA_ADVERTISED_LISTENERS is not supported on a KRaft controller.";
        script.fail(FindingCode::RejectedVariable, &variable.span, message, "remove it");
    }
}

/// K02: the variables that the `configure` scripts of Apache and Confluent require for advertised
/// listeners whose names contain `SSL` or `SASL_`.
pub(super) fn check_security_variables(script: &mut StartScript<'_, '_>) {
    let Some(advertised) = script.variable("KAFKA_ADVERTISED_LISTENERS") else { return };
    let mut required = Vec::new();
    if advertised.value.contains("SSL://") {
        required.extend(["KEYSTORE_FILENAME", "KEY_CREDENTIALS", "KEYSTORE_CREDENTIALS"]);
        if matches!(&*script.value_or("KAFKA_SSL_CLIENT_AUTH", ""), "required" | "requested") {
            required.extend(["TRUSTSTORE_FILENAME", "TRUSTSTORE_CREDENTIALS"]);
        }
    }
    let mut required = Vec::from_iter(required.iter().map(|name| format!("KAFKA_SSL_{name}")));
    if advertised.value.split_once("SASL_").is_some_and(|(_, rest)| rest.contains("://")) {
        required.push("KAFKA_OPTS".to_owned());
    }

    // A variable whose value is unknown may well be set in the real deployment.
    let environment = &script.service.environment;
    let may_be_set = |name: &String| {
        let found = environment.iter().find(|variable| variable.name == *name);
        found.is_some_and(|variable| !variable.is_known || !variable.value.is_empty())
    };
    if let Some(name) = required.iter().find(|name| !may_be_set(name)) {
        let message = format!("{name} is required.");
        let help = format!("set {name}, or give the listener a name without `SSL` and `SASL_`");
        script.fail(FindingCode::MissingVariable, &advertised.span, &message, help);
    }
}

/// K02: checks for required variables. The scripts support KRaft since 7.4, and only KRaft since
/// 8.0.
fn check_required_variables(script: &mut StartScript<'_, '_>) {
    let service = script.service;
    let version = script.version;
    let roles = script.value_or("KAFKA_PROCESS_ROLES", "");
    let advertised = ("KAFKA_ADVERTISED_LISTENERS", "");
    let cluster_id = (
        "CLUSTER_ID",
        " to the same value on all nodes; generate it with `kafka-storage random-uuid`",
    );
    let required: &[_] = match &*roles {
        "" if version.is_at_least(4, 0) => &[("KAFKA_PROCESS_ROLES", ": `broker,controller`")],
        "" => &[("KAFKA_ZOOKEEPER_CONNECT", ""), advertised],
        _ if !version.is_at_least(3, 4) => &[(
            "KAFKA_ZOOKEEPER_CONNECT",
            ", or use 7.4 or later, whose start scripts support KRaft",
        )],
        "controller" => &[cluster_id],
        _ => &[advertised, cluster_id],
    };

    for (name, how) in required {
        if script.variable(name).is_none() {
            let message = format!("{name} is required.");
            script.fail(
                FindingCode::MissingVariable,
                &service.image_span,
                &message,
                format!("set {name}{how}"),
            );
        }
    }

    if !roles.is_empty() && !version.is_at_least(3, 4) && version.is_at_least(2, 8) {
        let message = "the storage is never formatted, so meta.properties is missing";
        script.fail(
            FindingCode::UnformattedStorage,
            &service.image_span,
            message,
            "use 7.4 or later for KRaft",
        );
    }
}

/// Whether `KAFKA_{name}` does not become a broker setting.
fn is_excluded(name: &str) -> bool {
    matches!(name, "VERSION" | "ZOOKEEPER_CLIENT_CNXN_SOCKET")
        || name.starts_with("CUB_")
        || name.ends_with("_CREDENTIALS")
        || name.ends_with("_FILENAME")
}

pub(super) fn run_broker(script: &mut StartScript<'_, '_>) {
    let service = script.service;
    if service.image.repository == "confluentinc/confluent-local" {
        script.set_from_table("confluentinc/confluent-local");
    } else {
        check_required_variables(script);
    }
    check_dedicated_controller(script);
    check_security_variables(script);

    for key in ["advertised.port", "advertised.host", "host", "port"] {
        let name = format!("KAFKA_{}", key.to_uppercase().replace('.', "_"));
        if let Some(variable) = script.variable(&name) {
            let message =
                format!("{key} is deprecated. Please use KAFKA_ADVERTISED_LISTENERS instead.");
            script.fail(
                FindingCode::RejectedVariable,
                &variable.span,
                &message,
                format!("remove {name}"),
            );
        }
    }

    script.set_prefixed("KAFKA_", is_excluded, variable_to_key);
    let seconds = script.value_or("KAFKA_CUB_ZK_TIMEOUT", "40").parse::<u32>();
    script.zookeeper_wait_ms = seconds.ok().map(|seconds| u64::from(seconds) * 1000);
    if script.has("process.roles") {
        script.format_storage(&["CLUSTER_ID"], ClusterIdArgument::Unknown);
    }

    if !script.has("listeners")
        && let Some(advertised) = script.variable("KAFKA_ADVERTISED_LISTENERS")
    {
        script.set_default("listeners", &bind_all_addresses(&advertised.value));
    }
    if !script.has("log.dirs") {
        script.set_default("log.dirs", "/var/lib/kafka/data");
    }

    if !matches!(
        &*service.image.repository,
        "confluentinc/cp-kafka" | "confluentinc/confluent-local"
    ) {
        script.set_prefixed(
            "CONFLUENT_",
            |_| false,
            |name| format!("confluent.{}", variable_to_key(name)),
        );
        if script.version.is_at_least(2, 6) && script.line("confluent.balancer.enable").is_none() {
            script.set_default("confluent.balancer.enable", "true");
        }
    }
    script.report_unused_variables(&[]);
}

/// Converts `LOG_DIRS` to `log.dirs`, `A__B` to `a_b` and `A___B` to `a-b`.
pub(super) fn variable_to_key(name: &str) -> String {
    let name = name.to_lowercase().replace("___", "-");
    // NUL stands for a literal underscore while the single underscores become dots.
    name.replace("__", "\u{0}").replace('_', ".").replace('\u{0}', "_")
}

/// The listeners with every host replaced by `0.0.0.0`.
pub(super) fn bind_all_addresses(advertised: &str) -> String {
    let mut listeners = Vec::new();
    for endpoint in advertised.split(',').map(str::trim) {
        listeners.push(match (endpoint.split_once("://"), endpoint.rsplit_once(':')) {
            (Some((name, _)), Some((_, port))) => format!("{name}://0.0.0.0:{port}"),
            _ => endpoint.to_owned(),
        });
    }
    listeners.join(",")
}
