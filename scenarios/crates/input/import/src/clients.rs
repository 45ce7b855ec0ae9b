//! Imports client settings from `producer.properties`, `consumer.properties`, and Spring Boot's
//! `application.yml` or `application.properties` (`KafkaProperties`).

use std::ops::Range;
use std::path::Path;

use cluster::{Cluster, Property};
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use super::importer::Importer;
use super::interpolate::interpolate;
use super::yaml::YamlNode;
use super::yaml_syntax::parse_file;
use super::{Source, properties};

const SPRING: &str = "spring.kafka.";
/// Spring properties whose Kafka name differs by more than replacing dashes with dots.
const SPRING_NAMES: [(&str, &str); 2] = [
    ("auto.commit.interval", "auto.commit.interval.ms"),
    ("transaction.id.prefix", "transactional.id"),
];

/// A key with its value and its location.
type Setting = (String, String, Range<usize>);

pub(super) fn add_client_settings(
    importer: &mut Importer<'_>,
    source: &Source,
    cluster: &mut Cluster,
) {
    let base = importer.add_file(&source.name, &source.text);
    let name = Path::new(&source.name).file_name().unwrap_or_default().to_string_lossy();
    let mut documents: Vec<Vec<Setting>> = Vec::new();
    if name.ends_with(".yml") || name.ends_with(".yaml") {
        for root in parse_file(importer, base).unwrap_or_default() {
            let mut document = Vec::new();
            flatten(&root, "", &mut document);
            documents.push(document);
        }
    } else {
        let mut start = base;
        for text in source.text.split_inclusive("\n#---") {
            let setting = |entry: properties::Entry| {
                let span = start + entry.span.start..start + entry.span.end;
                (entry.key.trim().to_owned(), entry.value.trim().to_owned(), span)
            };
            documents.push(properties::parse(text).into_iter().map(setting).collect());
            start += text.len();
        }
    }
    let mut found = active_settings(importer, documents);
    let is_spring = found.iter().any(|(key, ..)| key.starts_with("spring."));
    if let Some((.., span)) = found.iter().find(|(key, ..)| key.starts_with("spring.cloud.stream"))
    {
        let message =
            "Spring Cloud Stream settings are not imported; note that it defaults to acks=1";
        importer.leave_out(span, message);
    }
    // More specific keys sort later and take precedence
    // (`KafkaProperties.buildProducerProperties`).
    found.sort_by_key(|(key, ..)| {
        (key.contains(".producer.") || key.contains(".consumer."), key.contains(".properties"))
    });
    for (key, value, span) in found {
        let (kind, key) = if is_spring {
            let Some(key) = key.strip_prefix(SPRING) else { continue };
            from_spring(key)
        } else {
            (&*name, key)
        };
        // `${NAME:default}` in Spring is `${NAME:-default}` in a shell.
        let shell = if value.starts_with("${") { value.replacen(':', ":-", 1) } else { value };
        let value = interpolate(&shell, &|name| importer.variable(name), &importer.expansion)
            .map_or(shell, |(text, _)| text);
        let is_unreadable = match &*key {
            "acks" => !matches!(&*value.to_lowercase(), "all" | "-1" | "1" | "0"),
            _ if key == "retries" || key.ends_with("timeout.ms") => value.parse::<u32>().is_err(),
            _ => false,
        };
        if is_unreadable {
            let help = "set variables with `--env NAME=VALUE`";
            importer.leave_out(&span, format!("cannot parse the value of `{key}`; {help}"));
            continue;
        }
        let value = if key == "acks" { value.to_lowercase() } else { value };
        let property = Property::new(&key, &value, importer.origin(&span));
        if !kind.contains("consumer") {
            cluster.clients.producer.insert(key.clone(), property.clone());
        }
        if !kind.contains("producer") {
            cluster.clients.consumer.insert(key.clone(), property);
        }
        if key == "bootstrap.servers" {
            check_bootstrap_servers(importer, &value, &span, cluster);
        }
    }
}

/// Returns the settings from documents that apply to all profiles or to an active profile.
fn active_settings(importer: &mut Importer<'_>, documents: Vec<Vec<Setting>>) -> Vec<Setting> {
    let value_of = |document: &[Setting], keys: &[&str]| {
        document
            .iter()
            .find(|(key, ..)| keys.contains(&key.as_str()))
            .map(|(_, value, _)| value.clone())
    };
    let written = documents.first().and_then(|first| value_of(first, &["spring.profiles.active"]));
    let active = importer
        .variable("SPRING_PROFILES_ACTIVE")
        .or(written.filter(|profiles| !profiles.contains('$')));
    let is_active = |profile: &str| {
        active.as_deref().unwrap_or("default").split(',').any(|name| name.trim() == profile.trim())
    };
    let mut found = Vec::new();
    for document in documents {
        let keys = ["spring.config.activate.on-profile", "spring.profiles"];
        match value_of(&document, &keys) {
            Some(profiles) if !profiles.split([',', '|']).any(is_active) => {
                let is_unclear = active.is_none() || profiles.contains(['!', '&']);
                let setting = document.iter().find(|(key, ..)| key.starts_with(SPRING));
                if let (Some((.., span)), true) = (setting, is_unclear) {
                    let help = "select the active profile with `--env SPRING_PROFILES_ACTIVE=NAME`";
                    importer.leave_out(span, format!("profile `{profiles}` is ignored; {help}"));
                }
            }
            _ => found.extend(document),
        }
    }
    found
}

/// Joins nested keys with dots, and the items of a list with commas.
fn flatten(node: &YamlNode, prefix: &str, found: &mut Vec<Setting>) {
    for (key, value) in node.entries() {
        let path = format!("{prefix}{}", key.text.trim_matches(['[', ']']));
        if value.entries().is_empty() {
            let items: Vec<&str> =
                value.one_or_many().iter().filter_map(|item| item.text()).collect();
            found.push((path, items.join(","), key.span.clone()));
        } else {
            flatten(value, &format!("{path}."), found);
        }
    }
}

/// Maps a key under `spring.kafka` to the client type it applies to and its Kafka property name.
fn from_spring(key: &str) -> (&'static str, String) {
    let kinds = ["producer", "consumer"].into_iter();
    let mut own = kinds.filter_map(|kind| Some((kind, key.strip_prefix(kind)?.strip_prefix('.')?)));
    let (kind, key) = own.next().unwrap_or(("", key));
    if let Some(key) = key.strip_prefix("properties") {
        return (kind, key.trim_matches(['.', '[', ']']).to_owned());
    }
    let mut dotted = String::new();
    for letter in key.chars() {
        if letter.is_ascii_uppercase() || letter == '-' {
            dotted.push('.');
        }
        if letter != '-' {
            dotted.push(letter.to_ascii_lowercase());
        }
    }
    let renamed = SPRING_NAMES.iter().find(|(spring, _)| *spring == dotted);
    (kind, renamed.map_or(dotted, |(_, kafka)| (*kafka).to_owned()))
}

/// K37: warns if the only bootstrap server is a broker. Any other single address may be a load
/// balancer.
fn check_bootstrap_servers(
    importer: &mut Importer<'_>,
    list: &str,
    span: &Range<usize>,
    cluster: &Cluster,
) {
    let host = list.rsplit_once(':').map_or(list, |(host, _)| host);
    let mut brokers = cluster.brokers.iter();
    let only = brokers.find(|broker| broker.host == host || broker.client_address() == list);
    if let (Some(only), count @ 2..) = (only, cluster.brokers.len()) {
        let message = format!(
            "`bootstrap.servers` lists only 1 of {count} brokers: a client that starts while {} \
             is down cannot connect",
            only.name
        );
        importer.report(
            Warning,
            FindingCode::OneBootstrapServer,
            span,
            "",
            message,
            "list brokers from several zones",
        );
    }
}
