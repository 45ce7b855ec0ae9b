//! Detects the kind of a file by its name, or else by its content.

use std::path::Path;

use super::{Source, properties};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileKind {
    Compose,
    /// `zoo.cfg`, `zookeeper.properties`
    ZooKeeper,
    /// `server.properties`, `controller.properties`
    Broker,
    /// The output of `kafka-topics --describe`.
    TopicDescriptions,
    /// A file that is only read if another file refers to it: `.env`, `myid`, `Dockerfile`.
    Auxiliary,
}

pub(super) fn detect_kind(source: &Source) -> Option<FileKind> {
    by_name(&source.name).or_else(|| by_content(&source.text))
}

fn by_name(name: &str) -> Option<FileKind> {
    let name = Path::new(name).file_name()?.to_string_lossy().to_lowercase();
    let (stem, extension) = name.rsplit_once('.').unwrap_or((&name, ""));
    let starts_with = |words: [&str; 2]| words.iter().any(|word| stem.starts_with(word));
    match extension {
        "yml" | "yaml" => Some(FileKind::Compose),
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
    if text.lines().any(|line| line.trim_start().starts_with("Topic:")) {
        return Some(FileKind::TopicDescriptions);
    }
    if text.lines().any(is_compose) {
        return Some(FileKind::Compose);
    }
    let zookeeper_keys =
        "tickTime dataDir dataLogDir clientPort initLimit syncLimit maxClientCnxns";
    let entries = properties::parse(text);
    let keys = || entries.iter().map(|entry| entry.key.trim());
    let is_zookeeper =
        |key: &&str| key.starts_with("server.") || zookeeper_keys.split(' ').any(|one| one == *key);
    let zookeeper = keys().filter(is_zookeeper).count();
    match keys().filter(|key| broker::config::is_broker_key(key)).count() {
        0 if zookeeper == 0 => None,
        broker if zookeeper > broker => Some(FileKind::ZooKeeper),
        _ => Some(FileKind::Broker),
    }
}
