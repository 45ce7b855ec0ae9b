//! Models the start scripts of `debezium/zookeeper` and `debezium/kafka`.
//!
//! The ZooKeeper script reads only `SERVER_ID` and `SERVER_COUNT`, and expects the other servers at
//! `zookeeper-1`, `zookeeper-2` and so on. The Kafka script modifies the file that ships with
//! Kafka. Its own variables override the broker id, the log directory and the connect string. By
//! default the broker binds and advertises the container's address, which is represented here by
//! the service name. Setting `CLUSTER_ID` enables KRaft mode, and `NODE_ROLE` selects which shipped
//! file is used.

use cluster::Property;
use kraft::raft::InitialControllers;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Warning};

use super::start_script::{StartScript, dotted_key};
use crate::storage_tool::{ClusterIdArgument, VotersArgument};

const SERVERS_MAX: u32 = 64;

pub(super) fn run_zookeeper(script: &mut StartScript<'_, '_>) {
    if !script.read_mounted_config("/zookeeper/conf/zoo.cfg") {
        script.set_from_table("debezium/zookeeper");
    }
    let id = script.value_or("SERVER_ID", "1");
    let count = script.value_or("SERVER_COUNT", "1");
    if id != "1" || count != "1" {
        add_server_list(script, &id, &count);
        script.set_myid("SERVER_ID", Some("1"));
    }
    script.read_mounted_myid("/zookeeper/data/myid");
    script.report_unused_variables(&["debezium/zookeeper"]);
    let directories = &["/zookeeper/data", "/zookeeper/txns"];
    script.check_storage(directories, directories);
}

/// Generates the server list from `SERVER_COUNT`. Reports Z07 and N03.
fn add_server_list(script: &mut StartScript<'_, '_>, id: &str, count: &str) {
    let service = script.service;
    let variable = script.first_variable(&["SERVER_COUNT", "SERVER_ID"]);
    let span = variable.map_or(&service.image_span, |variable| &variable.span);
    let Some(count) = count.parse().ok().filter(|count| *count <= SERVERS_MAX) else {
        let message = format!("SERVER_COUNT is `{count}`, which is not a valid server count");
        let help = "set it to the number of servers in the ensemble";
        return script.importer.report(
            Error,
            FindingCode::InvalidServerList,
            span,
            &service.name,
            message,
            help,
        );
    };

    for number in 1..=count {
        let host = if number.to_string() == id {
            "0.0.0.0".to_owned()
        } else {
            format!("zookeeper-{number}")
        };
        let origin = script.importer.origin(span);
        let value = format!("{host}:2888:3888");
        script.properties.push(Property::new(&format!("server.{number}"), &value, origin));
    }

    let name = format!("zookeeper-{id}");
    let aliases = service.networks.iter().flat_map(|network| &network.aliases);
    let container = service.container_name.as_ref().map(|name| &name.value);
    let mut names = aliases.chain(container).chain([&service.name]);
    if count > 1 && !names.any(|known| *known == name) {
        let message = format!(
            "the other servers expect this server at `{name}`, a name that the image hard-codes"
        );
        let help = format!("rename the service to `{name}`, or add that alias");
        let span = &service.image_span;
        script.importer.report(Error, FindingCode::UnknownHost, span, &service.name, message, help);
    }
}

pub(super) fn run_broker(script: &mut StartScript<'_, '_>) {
    let is_kraft = script.version.is_at_least(4, 0)
        || (script.version.is_at_least(2, 8) && script.variable("CLUSTER_ID").is_some());
    let role = if is_kraft { Some(script.value_or("NODE_ROLE", "combined")) } else { None };
    match role.as_deref() {
        None => script.copy_shipped_properties(),
        Some("broker") => script.copy_shipped_kraft_file("broker.properties"),
        Some("controller") => script.copy_shipped_kraft_file("controller.properties"),
        Some(_) => script.copy_shipped_kraft_file("server.properties"),
    }
    script.remove_keys(&["advertised.listeners", "listeners"]);

    let overwritten = ["BROKER_ID", "LOG_DIRS", "NODE_ID", "ZOOKEEPER_CONNECT"];
    for variable in &script.service.environment {
        let name = variable.name.strip_prefix("KAFKA_").unwrap_or_default();
        if overwritten.contains(&name) {
            let message =
                format!("debezium/kafka overwrites `{}`, so it has no effect", variable.name);
            let help = match name {
                "LOG_DIRS" => "the image always stores logs in /kafka/data/ID".to_owned(),
                name => format!("use {name}"),
            };
            let service = &script.service.name;
            script.importer.report(
                Warning,
                FindingCode::MisspeltSetting,
                &variable.span,
                service,
                message,
                help,
            );
            script.ignore(variable, "debezium/kafka overwrites it");
        }
    }

    let others =
        ["ADVERTISED_HOST_NAME", "ADVERTISED_PORT", "HOME", "HOST_NAME", "PORT", "VERSION"];
    script.set_prefixed(
        "KAFKA_",
        |name| overwritten.contains(&name) || others.contains(&name),
        dotted_key,
    );

    let id = script.first_variable(&["NODE_ID", "BROKER_ID"]);
    script.set_from_or(if is_kraft { "node.id" } else { "broker.id" }, id, "1");
    let id = id.map_or("1", |id| &id.value);
    script.set_default("log.dirs", &format!("/kafka/data/{id}"));

    let connect = script.variable("ZOOKEEPER_CONNECT");
    if is_kraft {
        if let Some(connect) = connect {
            script.ignore(connect, "not used by a KRaft node");
        }
        if let (Some(role), Some(line)) =
            (script.variable("NODE_ROLE"), script.line("process.roles").cloned())
            && line.origin.location().is_none()
        {
            script.set_from(&line.key, &line.value, role);
        }
        script.format_storage(&["CLUSTER_ID"], ClusterIdArgument::Unknown);
        if script.version.is_at_least(4, 0) && !script.has("controller.quorum.voters") {
            script.format.voters = VotersArgument::Given(InitialControllers::Standalone);
        }
    } else if connect.is_none() && !script.version.is_at_least(2, 8) {
        // Older scripts require a ZooKeeper address. Newer ones have an empty default.
        let message = "The ZOOKEEPER_CONNECT variable must be set, or the container must be linked \
                       to one that runs Zookeeper.";
        script.fail(
            FindingCode::MissingVariable,
            &script.service.image_span,
            message,
            "set ZOOKEEPER_CONNECT",
        );
    } else {
        script.set_from_or("zookeeper.connect", connect, "0.0.0.0:2181");
    }

    set_listeners(script, role.as_deref());
    if let Some(topics) = script.variable("CREATE_TOPICS") {
        script.read_create_topics(topics, ",", "9092");
    }
    script.report_unused_variables(&[]);
}

fn set_listeners(script: &mut StartScript<'_, '_>, role: Option<&str>) {
    let name = &script.service.name;
    let bound = script.first_variable(&["KAFKA_HOST_NAME", "HOST_NAME"]);
    let port = script.first_variable(&["KAFKA_PORT", "PORT"]);
    let host = script.first_variable(&["KAFKA_ADVERTISED_HOST_NAME", "ADVERTISED_HOST_NAME"]);
    let advertised_port = script.first_variable(&["KAFKA_ADVERTISED_PORT", "ADVERTISED_PORT"]);
    let bound = bound.map_or(name, |bound| &bound.value);

    if script.line("listeners").is_none() {
        let port = port.map_or("9092", |port| &port.value);
        let controller_port = script.value_or("CONTROLLER_PORT", "9093");
        let listeners = match role {
            None | Some("broker") => format!("PLAINTEXT://{bound}:{port}"),
            Some("controller") => format!("PLAINTEXT://{bound}:{controller_port}"),
            Some(_) => format!("PLAINTEXT://{bound}:{port},CONTROLLER://{bound}:{controller_port}"),
        };
        script.set_default("listeners", &listeners);
    }

    if script.line("advertised.listeners").is_none() {
        let port = advertised_port.map_or("9092", |port| &port.value);
        let address = host.map_or(bound, |host| &host.value);
        let advertised = format!("PLAINTEXT://{address}:{port}");
        match host.or(advertised_port) {
            Some(variable) => script.set_from("advertised.listeners", &advertised, variable),
            None => {
                script.advertises_container_address = *bound == script.service.name;
                script.set_default("advertised.listeners", &advertised);
            }
        }
    }
}
