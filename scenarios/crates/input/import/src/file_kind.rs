//! Detects a file's type from its name, falling back to its content.

use std::path::Path;

use super::tool_output::is_tool_output;
use super::{Source, properties, yaml};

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
    /// An Ansible inventory, in INI or YAML format.
    Inventory,
    Playbook,
    /// A Jinja template of a configuration file.
    Template,
    /// Ansible variables, which are only read if they belong to the inventory or to a role.
    Variables,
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
    let text = &source.text;
    match by_name(&source.name) {
        Some(FileKind::Broker | FileKind::ZooKeeper) if has_jinja(text) => Some(FileKind::Template),
        Some(FileKind::Compose) => by_ansible_layout(source)
            .or_else(|| by_yaml_keys(text))
            .or_else(|| if may_be_compose(source) { Some(FileKind::Compose) } else { None }),
        None => {
            by_ansible_layout(source).or_else(|| by_yaml_keys(text)).or_else(|| by_content(text))
        }
        kind => kind,
    }
}

/// Whether a setting contains a Jinja expression or statement.
fn has_jinja(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim_start).filter(|line| !line.starts_with('#'));
    lines.any(|line| line.starts_with("{%") || (line.contains("{{") && line.contains("}}")))
}

/// Whether a YAML file of no other kind is meant for Compose, although it may be invalid.
fn may_be_compose(source: &Source) -> bool {
    let name = Path::new(&source.name).file_name().unwrap_or_default().to_string_lossy();
    let starts = ["service", "include:", "image:", "build:", "extends:", "environment:"];
    let mut lines =
        source.text.lines().map(|line| line.trim_start_matches([' ', '\t', '"', '{', '\u{feff}']));
    name.contains("compose")
        || source.text.trim().is_empty()
        || lines.any(|line| starts.iter().any(|start| line.starts_with(start)))
}

fn is_ini_section(line: &str) -> bool {
    let name = line.trim_end().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    name.is_some_and(|name| {
        name.chars().all(|letter| letter.is_alphanumeric() || "_-:".contains(letter))
    })
}

fn by_ansible_layout(source: &Source) -> Option<FileKind> {
    let text = &source.text;
    let mut directories = Path::new(&source.name).iter().rev().skip(1).take(2);
    let is_of_role =
        ["defaults/main.yml", "vars/main.yml"].iter().any(|end| source.name.ends_with(end));
    if is_of_role || directories.any(|name| name == "group_vars" || name == "host_vars") {
        return Some(FileKind::Variables);
    } else if !source.name.ends_with("ml") && text.lines().any(is_ini_section) {
        return Some(FileKind::Inventory);
    } else if !text.contains("hosts:") {
        return None;
    }
    let root = yaml::parse(text, 0).ok()?.pop()?;
    let mut keys = root.entries().iter().flat_map(|(_, group)| group.entries()).peekable();
    if keys.peek().is_some()
        && keys.all(|(key, _)| matches!(&*key.text, "hosts" | "children" | "vars"))
    {
        return Some(FileKind::Inventory);
    }
    let has_play = root.items().iter().any(|play| play.get("hosts").is_some());
    if has_play { Some(FileKind::Playbook) } else { None }
}

fn starts_with_key(line: &str, keys: &[&str]) -> bool {
    keys.iter().any(|key| line.strip_prefix(key).is_some_and(|rest| rest.starts_with(':')))
}

fn has_top_level_key(text: &str, keys: &[&str]) -> bool {
    text.lines().any(|line| starts_with_key(line, keys))
}

fn has_key(text: &str, keys: &[&str]) -> bool {
    text.lines().any(|line| starts_with_key(line.trim_start(), keys))
}

/// Detects the type from YAML keys. Returns `None` for compose files and non-YAML files.
fn by_yaml_keys(text: &str) -> Option<FileKind> {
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
    let has_replicas = has_key(text, &["replicaCount"]);
    Some(if has_top_level_key(text, &["rehearsal-snapshot"]) {
        FileKind::Snapshot
    } else if has_top_level_key(text, &["apiVersion"]) && has_top_level_key(text, &["kind"]) {
        if text.contains("{{ .Values") || text.contains("{{- ") || text.contains("{{ include") {
            FileKind::Unsupported("an unrendered Helm template (render it with `helm template`)")
        } else {
            FileKind::Kubernetes
        }
    } else if has_top_level_key(text, &["services", "include"]) {
        return None;
    } else if has_top_level_key(text, &["spring"])
        || text.lines().any(|line| line.starts_with("spring.") && !line.contains('='))
    {
        FileKind::Client
    } else if has_top_level_key(text, &["cp-kafka"]) || has_key(text, &["configurationOverrides"]) {
        FileKind::Unsupported("a values file for a non-Bitnami Helm chart")
    } else if text.contains("AWS::MSK::") {
        FileKind::Unsupported("a CloudFormation template")
    } else if has_key(text, &of_bitnami)
        || (has_replicas && has_key(text, &["controller", "broker", "zookeeper"]))
    {
        FileKind::HelmValues
    } else if has_replicas {
        FileKind::Unsupported("a Helm values file without any keys from Bitnami's Kafka chart")
    } else {
        return None;
    })
}

fn starts_with_any(text: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| text.starts_with(prefix))
}

fn by_name(name: &str) -> Option<FileKind> {
    let name = Path::new(name).file_name()?.to_string_lossy().to_lowercase();
    let (stem, extension) = name.rsplit_once('.').unwrap_or((&name, ""));
    match extension {
        "yaml" if stem == "chart" => Some(FileKind::Auxiliary),
        "yml" | "yaml" => Some(FileKind::Compose),
        "j2" | "jinja" | "jinja2" => Some(FileKind::Template),
        "tf" | "tfvars" => Some(FileKind::Terraform),
        "properties" if starts_with_any(stem, &["producer", "consumer", "application"]) => {
            Some(FileKind::Client)
        }
        "cfg" | "properties" if starts_with_any(stem, &["zoo", "zk"]) => Some(FileKind::ZooKeeper),
        "properties" if starts_with_any(stem, &["server", "broker", "controller"]) => {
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
    if text.lines().any(is_tool_output) {
        return Some(FileKind::ToolOutput);
    }
    if text.trim_start().starts_with('{') && text.contains("\"partitions\"") {
        return Some(FileKind::Reassignment);
    }
    if text.contains("kafka-configs") && text.contains("--alter") {
        return Some(FileKind::ConfigCommands);
    }
    if text.lines().any(|line| line.trim_end() == "services:" || line.starts_with("services: ")) {
        return Some(FileKind::Compose);
    }

    let zookeeper_keys = [
        "tickTime",
        "dataDir",
        "dataLogDir",
        "clientPort",
        "initLimit",
        "syncLimit",
        "maxClientCnxns",
    ];
    let entries = properties::parse(text);
    let keys: Vec<&str> = entries.iter().map(|entry| entry.key.trim()).collect();
    if keys.iter().any(|key| matches!(*key, "bootstrap.servers" | "acks" | "group.id")) {
        return Some(FileKind::Client);
    }

    // The file belongs to the server that knows more of its keys.
    let zookeeper = keys
        .iter()
        .filter(|key| key.starts_with("server.") || zookeeper_keys.contains(key))
        .count();
    match keys.iter().filter(|key| broker::config::is_broker_key(key)).count() {
        0 if zookeeper == 0 => None,
        broker if zookeeper > broker => Some(FileKind::ZooKeeper),
        _ => Some(FileKind::Broker),
    }
}
