//! Builds the command lines of Kafka's own tools for admin steps.

use std::fs;
use std::io;
use std::path::Path;

use kafka_client::{AdminConfig, Command};
use machine::SortedMap;
use scenario::tool;
use serde_json::json;

/// A helper class in `Clients.java`.
const ADMIN_CLIENT: &[&str] = &["Clients$Reassignment"];

/// The admin client's default `request.timeout.ms`.
const REQUEST_TIMEOUT_MAX_MS: u64 = 30_000;

pub fn main_classes(command: &Command) -> &'static [&'static str] {
    let script = match command {
        Command::AlterConfig { .. } => "kafka-configs",
        Command::ReassignPartitions { is_admin_client: true, .. } => return ADMIN_CLIENT,
        Command::ReassignPartitions { .. } => "kafka-reassign-partitions",
        Command::ElectLeaders { .. } => "kafka-leader-election",
        Command::DeleteGroup { .. } => "kafka-consumer-groups",
        Command::DescribeQuorum => "kafka-metadata-quorum",
        _ => "kafka-topics",
    };
    tool::main_classes(script)
}

/// Builds the tool's arguments and writes the files that they refer to. `files` is the path of
/// those files without an extension.
pub fn arguments(admin: &AdminConfig, bootstrap: &str, files: &Path) -> io::Result<Vec<String>> {
    let timeout = admin.timeout.as_millis();
    let request_timeout = timeout.min(REQUEST_TIMEOUT_MAX_MS);
    let settings =
        format!("default.api.timeout.ms={timeout}\nrequest.timeout.ms={request_timeout}\n");
    let settings = write_file(files, "properties", settings)?;

    let (bootstrap_option, settings_option) = match admin.command {
        Command::DescribeQuorum => ("--bootstrap-controller", "--command-config"),
        Command::ElectLeaders { .. } => ("--bootstrap-server", "--admin.config"),
        _ => ("--bootstrap-server", "--command-config"),
    };

    let mut line = Vec::new();
    let mut add = |words: &[&str]| line.extend(words.iter().map(|word| (*word).to_owned()));
    add(&[bootstrap_option, bootstrap, settings_option, &settings]);
    match &admin.command {
        Command::CreateTopic { topic, partitions, replication_factor, assignment, config } => {
            add(&["--create", "--topic", topic]);
            if assignment.is_empty() {
                add(&["--partitions", &partitions.to_string()]);
                add(&["--replication-factor", &replication_factor.to_string()]);
            } else {
                let lists = assignment.values().map(|ids| joined(ids, ":"));
                add(&["--replica-assignment", &joined(lists, ",")]);
            }
            for (key, value) in config {
                add(&["--config", &format!("{key}={value}")]);
            }
        }
        Command::DeleteTopic { topic } => add(&["--delete", "--topic", topic]),
        Command::ListTopics => add(&["--list"]),
        Command::DescribeTopic { topic: None } => add(&["--describe"]),
        Command::DescribeTopic { topic: Some(topic) } => add(&["--describe", "--topic", topic]),
        Command::AddPartitions { topic, partitions } => {
            add(&["--alter", "--topic", topic, "--partitions", &partitions.to_string()]);
        }
        Command::AlterConfig { topic, config } => {
            let entries = config.iter().map(|(key, value)| {
                // Without brackets, the tool would take a comma for the start of the next entry.
                if value.contains(',') {
                    format!("{key}=[{value}]")
                } else {
                    format!("{key}={value}")
                }
            });
            add(&["--alter", "--entity-type", "topics", "--entity-name", topic]);
            add(&["--add-config", &joined(entries, ",")]);
        }
        Command::ReassignPartitions { topic, replicas, is_admin_client: true, .. } => {
            add(&[topic]);
            for (number, ids) in replicas {
                add(&[&number.to_string(), &joined(ids.iter().flatten(), ",")]);
            }
        }
        Command::ReassignPartitions { topic, replicas, .. } => {
            let file = write_file(files, "json", reassignment_json(topic, replicas))?;
            add(&["--reassignment-json-file", &file]);
            let is_start = replicas.values().any(Option::is_some);
            if is_start {
                add(&["--execute", "--additional"]);
            } else {
                add(&["--cancel", "--preserve-throttles"]);
            }
        }
        Command::ElectLeaders { partitions, unclean } => {
            add(&["--election-type", if *unclean { "unclean" } else { "preferred" }]);
            if let Some(partitions) = partitions {
                let named = partitions
                    .iter()
                    .map(|name| json!({ "topic": name.topic, "partition": name.partition }));
                let file = json!({ "partitions": Vec::from_iter(named) });
                add(&["--path-to-json-file", &write_file(files, "json", file.to_string())?]);
            } else {
                add(&["--all-topic-partitions"]);
            }
        }
        Command::DeleteGroup { group } => add(&["--delete", "--group", group]),
        Command::DescribeQuorum => add(&["describe", "--status"]),
        Command::CheckPartitions(_) | Command::CheckQuorum(_) => {
            unreachable!("the built-in client runs these checks")
        }
        Command::AlterBrokerConfig { .. }
        | Command::ReadBack
        | Command::VerifyReassignment { .. }
        | Command::AddVoter { .. }
        | Command::RemoveVoter { .. }
        | Command::UpgradeFeatures { .. }
        | Command::UnregisterBroker { .. } => {
            unreachable!("these steps are not supported on real Kafka")
        }
    }
    Ok(line)
}

/// Returns the file's path.
fn write_file(stem: &Path, extension: &str, text: String) -> io::Result<String> {
    let path = stem.with_extension(extension);
    fs::write(&path, text)?;
    Ok(path.display().to_string())
}

/// Builds the reassignment file. The tool requires a replica list even for a cancellation, but then
/// ignores it.
fn reassignment_json(topic: &str, replicas: &SortedMap<i32, Option<Vec<i32>>>) -> String {
    let partitions = replicas.iter().map(|(number, ids)| {
        json!({ "topic": topic, "partition": number, "replicas": ids.as_deref().unwrap_or(&[0]) })
    });
    json!({ "version": 1, "partitions": Vec::from_iter(partitions) }).to_string()
}

fn joined(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}
