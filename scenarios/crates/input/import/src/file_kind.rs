//! Detects a file's type from its name, falling back to its content.

use std::path::Path;

use super::importer::file_name;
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
    Terraform,
    /// Output of `terraform show -json`.
    TerraformJson,
    /// An Ansible inventory, in INI or YAML format.
    Inventory,
    /// Output of `ansible-inventory --list`.
    InventoryJson,
    Playbook,
    /// A Jinja template of a configuration file.
    Template,
    /// Ansible variables, tasks or `ansible.cfg`, which are only read where Ansible finds them.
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
    /// A file that is only read if another file refers to it: `.env`, `myid`. A `Dockerfile`
    /// is accepted, and reported as ignored.
    Auxiliary,
}

pub(super) fn detect_kind(source: &Source) -> Option<FileKind> {
    let text = &source.text;
    if text.trim_start().starts_with('{') {
        if text.contains("\"terraform_version\"") {
            return Some(FileKind::TerraformJson);
        } else if text.contains("\"_meta\"") && text.contains("\"hostvars\"") {
            return Some(FileKind::InventoryJson);
        }
    }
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

const COMPOSE_KEYS: [&str; 2] = ["services", "include"];

/// Whether a YAML file of no other kind is meant for Compose, although it may be invalid.
fn may_be_compose(source: &Source) -> bool {
    let name = Path::new(&source.name).file_name().unwrap_or_default().to_string_lossy();
    if name.to_lowercase().contains("compose") || has_top_level_key(&source.text, &COMPOSE_KEYS) {
        return true;
    }
    // Top-level keys can also be quoted or indented.
    let documents = yaml::parse(&source.text, 0).unwrap_or_default();
    documents.iter().any(|root| COMPOSE_KEYS.iter().any(|key| root.get(key).is_some()))
}

fn is_ini_section(line: &str) -> bool {
    let name = line.trim_end().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    name.is_some_and(|name| {
        name.chars().all(|letter| letter.is_alphanumeric() || "_-:".contains(letter))
    })
}

fn by_ansible_layout(source: &Source) -> Option<FileKind> {
    let text = &source.text;
    let directories: Vec<&str> = source.name.rsplit(['/', '\\']).skip(1).collect();
    let is_of_role = matches!(
        (&directories[..], file_name(&source.name)),
        (["defaults" | "vars", ..], "main.yml")
            | (["defaults" | "handlers" | "meta" | "tasks" | "vars", _, "roles", ..], _)
    );
    let is_of_inventory = directories.contains(&"group_vars") || directories.contains(&"host_vars");
    if is_of_role || is_of_inventory || file_name(&source.name) == "ansible.cfg" {
        return Some(FileKind::Variables);
    } else if !source.name.ends_with("ml") && text.lines().any(is_ini_section) {
        return Some(FileKind::Inventory);
    } else if text.contains("- import_playbook:") {
        return Some(FileKind::Playbook);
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

/// Detects the type from YAML keys. Returns `None` for compose files and non-YAML files.
fn by_yaml_keys(text: &str) -> Option<FileKind> {
    Some(if has_top_level_key(text, &["rehearsal-snapshot"]) {
        FileKind::Snapshot
    } else if has_top_level_key(text, &["apiVersion"]) && has_top_level_key(text, &["kind"]) {
        if text.contains("{{ .Values") || text.contains("{{- ") || text.contains("{{ include") {
            FileKind::Unsupported("an unrendered Helm template (render it with `helm template`)")
        } else {
            FileKind::Kubernetes
        }
    } else if has_top_level_key(text, &COMPOSE_KEYS) {
        return None;
    } else if has_top_level_key(text, &["spring"])
        || text.lines().any(|line| line.starts_with("spring.") && !line.contains('='))
    {
        FileKind::Client
    } else if text.contains("AWS::MSK::") {
        FileKind::Unsupported("a CloudFormation template")
    } else {
        return None;
    })
}

fn starts_with_any(text: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| text.starts_with(prefix))
}

pub(super) fn by_name(name: &str) -> Option<FileKind> {
    let name = Path::new(name).file_name()?.to_string_lossy().to_lowercase();
    let (stem, extension) = name.rsplit_once('.').unwrap_or((&name, ""));
    match extension {
        "yml" | "yaml" if stem == "kustomization" => Some(FileKind::Kubernetes),
        "yml" | "yaml" => Some(FileKind::Compose),
        "j2" | "jinja" | "jinja2" => Some(FileKind::Template),
        "tf" | "tfvars" | "tofu" => Some(FileKind::Terraform),
        "json" if stem.ends_with(".tf") || stem.ends_with(".tfvars") => Some(FileKind::Terraform),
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
