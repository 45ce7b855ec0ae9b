//! Detects a file's type from its name, falling back to its content.

use std::path::Path;

use super::tool_output::is_tool_output;
use super::{Source, properties};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileKind {
    Compose,
    /// `zoo.cfg`, `zookeeper.properties`
    ZooKeeper,
    /// `server.properties`, `controller.properties`
    Broker,
    /// Kubernetes resources, such as a StatefulSet or Strimzi's custom resources.
    Kubernetes,
    /// Values for Bitnami's Helm chart.
    HelmValues,
    Terraform,
    /// Written by `rehearsal snapshot`.
    Snapshot,
    /// Output of `kafka-topics`, `kafka-configs` or `kafka-metadata-quorum`.
    ToolOutput,
    /// Producer or consumer settings.
    Client,
    /// A `kafka-reassign-partitions` JSON file.
    Reassignment,
    /// A script with `kafka-configs --alter`.
    ConfigCommands,
    /// A recognised but unsupported format, with a description for the error message.
    Unsupported(&'static str),
    /// A file that is only read if another file refers to it: `.env`, `myid`, `Dockerfile`.
    Auxiliary,
}

pub(super) fn detect_kind(source: &Source) -> Option<FileKind> {
    match by_name(&source.name) {
        Some(FileKind::Compose) => by_yaml_keys(&source.text).or(Some(FileKind::Compose)),
        None => by_yaml_keys(&source.text).or_else(|| by_content(&source.text)),
        kind => kind,
    }
}

/// Detects the type from YAML keys. Returns `None` for compose files and non-YAML files.
fn by_yaml_keys(text: &str) -> Option<FileKind> {
    let is_key =
        |line: &str, key: &str| line.strip_prefix(key).is_some_and(|rest| rest.starts_with(':'));
    let at_top = |keys: &[&str]| text.lines().any(|line| keys.iter().any(|key| is_key(line, key)));
    let anywhere = |keys: &[&str]| {
        text.lines().any(|line| keys.iter().any(|key| is_key(line.trim_start(), key)))
    };
    let of_bitnami = [
        "controllerOnly",
        "defaultReplicationFactor",
        "externalAccess",
        "extraConfig",
        "extraConfigYaml",
        "interbroker",
        "kraft",
        "offsetsTopicReplicationFactor",
        "overrideConfiguration",
        "provisioning",
    ];
    let has_replicas = anywhere(&["replicaCount"]);
    Some(if at_top(&["rehearsal-snapshot"]) {
        FileKind::Snapshot
    } else if at_top(&["apiVersion"]) && at_top(&["kind"]) {
        if text.contains("{{ .Values") || text.contains("{{- ") || text.contains("{{ include") {
            FileKind::Unsupported("an unrendered Helm template (render it with `helm template`)")
        } else {
            FileKind::Kubernetes
        }
    } else if at_top(&["services", "include"]) {
        return None;
    } else if at_top(&["spring"])
        || text.lines().any(|line| line.starts_with("spring.") && !line.contains('='))
    {
        FileKind::Client
    } else if anywhere(&["kafka_broker", "kafka_controller"])
        || at_top(&["all", "- hosts"])
        || text.contains("[kafka_broker]")
    {
        FileKind::Unsupported("an Ansible file")
    } else if at_top(&["cp-kafka"]) || anywhere(&["configurationOverrides"]) {
        FileKind::Unsupported("a values file for a non-Bitnami Helm chart")
    } else if text.contains("AWS::MSK::") {
        FileKind::Unsupported("a CloudFormation template")
    } else if anywhere(&of_bitnami)
        || (has_replicas && anywhere(&["controller", "broker", "zookeeper"]))
    {
        FileKind::HelmValues
    } else if has_replicas {
        FileKind::Unsupported("a Helm values file without any keys from Bitnami's Kafka chart")
    } else {
        return None;
    })
}

fn by_name(name: &str) -> Option<FileKind> {
    let name = Path::new(name).file_name()?.to_string_lossy().to_lowercase();
    let (stem, extension) = name.rsplit_once('.').unwrap_or((&name, ""));
    let starts_with = |words: [&str; 2]| words.iter().any(|word| stem.starts_with(word));
    match extension {
        "yaml" if stem == "chart" => Some(FileKind::Auxiliary),
        "yml" | "yaml" => Some(FileKind::Compose),
        "tf" | "tfvars" => Some(FileKind::Terraform),
        "properties"
            if starts_with(["producer", "consumer"]) || stem.starts_with("application") =>
        {
            Some(FileKind::Client)
        }
        "cfg" | "properties" if starts_with(["zoo", "zk"]) => Some(FileKind::ZooKeeper),
        "properties" if starts_with(["server", "broker"]) || stem.starts_with("controller") => {
            Some(FileKind::Broker)
        }
        _ if name == "myid"
            || name == "meta.properties"
            || extension == "env"
            || name.starts_with(".env")
            || name.starts_with("dockerfile") =>
        {
            Some(FileKind::Auxiliary)
        }
        _ => None,
    }
}

fn by_content(text: &str) -> Option<FileKind> {
    let is_compose = |line: &str| {
        let rest = line.trim_end().strip_prefix("services:");
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    if text.lines().any(is_tool_output) {
        return Some(FileKind::ToolOutput);
    }
    if text.trim_start().starts_with('{') && text.contains("\"partitions\"") {
        return Some(FileKind::Reassignment);
    }
    if text.contains("kafka-configs") && text.contains("--alter") {
        return Some(FileKind::ConfigCommands);
    }
    if text.lines().any(is_compose) {
        return Some(FileKind::Compose);
    }
    let zookeeper_keys =
        "tickTime dataDir dataLogDir clientPort initLimit syncLimit maxClientCnxns";
    let entries = properties::parse(text);
    let keys = || entries.iter().map(|entry| entry.key.trim());
    if keys().any(|key| matches!(key, "bootstrap.servers" | "acks" | "group.id")) {
        return Some(FileKind::Client);
    }
    let is_zookeeper = |key: &&str| {
        key.starts_with("server.") || zookeeper_keys.split(' ').any(|known| known == *key)
    };
    let zookeeper = keys().filter(is_zookeeper).count();
    match keys().filter(|key| broker::config::is_broker_key(key)).count() {
        0 if zookeeper == 0 => None,
        broker if zookeeper > broker => Some(FileKind::ZooKeeper),
        _ => Some(FileKind::Broker),
    }
}
