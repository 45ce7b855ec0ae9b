//! Writes `[cluster]` and topics.

use machine::SortedMap;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::cluster_section::{ClusterSection, MechanismOverrides, SERVER_LISTS, ServerSource};
use crate::file_context::Located;
use crate::table_reader::keyword_of;
use crate::table_writer::{Table, Value};
use crate::topic;

pub fn table(section: &ClusterSection) -> Table {
    let mut table = Table::default();
    match &section.source {
        ServerSource::Inline { zookeepers, lists } => {
            table.set("zookeeper", *zookeepers);
            table.unless_default("server-entries", keyword_of(&SERVER_LISTS, lists), "correct");
        }
        ServerSource::Controllers { voters, layout } => {
            table.set("controllers", *voters);
            table.flag("combined", layout.is_combined);
            table.optional("voters", layout.is_dynamic.then_some("dynamic"));
            table.unless_default("spare-controllers", layout.spares, 0);
        }
        ServerSource::Files(files) => table.set("from", Value::texts(files)),
    }
    table.optional("only", section.only.as_deref());
    table.unless_empty("variables", settings(&section.variables, true));
    table.optional("assumed-brokers", section.assumed_brokers.map(|count| count as u64));
    table.unless_default("brokers", section.brokers, 0);
    table.optional("racks", section.racks);
    table.unless_empty("zones", node_lists(&section.zones));
    table.optional("kafka-version", section.kafka_version.map(|release| release.name()));
    table.optional("zookeeper-version", section.zookeeper_version.map(|release| release.name()));
    table.optional("run-on", section.kafka_variant.map(Value::text));
    if let Some(Located { value: (count, layout), .. }) = section.migrate_to {
        let mut target = Table::from_iter([("controllers", count)]);
        target.optional("voters", layout.is_dynamic.then_some("dynamic"));
        table.set("migrate-to", target);
    }
    table.unless_empty("new-nodes", Value::texts(&section.new_nodes));
    // `zoo.cfg` uses `yes` and `no` for booleans.
    table.unless_empty("zookeeper-config", settings(&section.zookeeper_config, false));
    table.unless_empty("kafka-config", settings(&section.kafka_config, true));
    table.unless_empty("controller-config", settings(&section.controller_config, true));
    table.unless_empty("zookeeper-mechanisms", mechanisms(&section.zookeeper_mechanisms));
    table.unless_empty("kraft-mechanisms", mechanisms(&section.kraft_mechanisms));
    table.unless_empty("kafka-mechanisms", mechanisms(&section.kafka_mechanisms));
    table.optional("link-speed", section.link_speed);
    table.optional("host-speed", section.host_speed);
    table.optional("disk-speed", section.disk_speed);
    table.optional("dns-cache", section.dns_cache);
    table.optional("disk-size", section.disk_size.map(topic::write_size));
    if let Some(probe) = section.liveness_probe {
        let mut limits = Table::from_iter([("fails-after", probe.fails_after)]);
        limits.optional("startup-timeout", probe.startup_timeout);
        table.set("liveness-probe", limits);
    }
    table.optional("broker-stop-time", section.broker_stop_time);
    table.optional("zookeeper-start-time", section.zookeeper_start_time.map(Value::text));
    table.optional("broker-start-time", section.broker_start_time.map(Value::text));
    table.optional("controller-start-time", section.controller_start_time.map(Value::text));
    table.optional("work-time", section.work_time.map(Value::text));
    table.optional("catch-up-time", section.catch_up_time);
    table.unless_default("add-brokers", section.added_brokers, 0);
    table.optional("add-voters", section.added_voters.as_ref().map(|count| count.value));
    table.unless_empty("leave-out", Value::texts(&section.left_out));
    table.flag("only-these-topics", section.has_only_own_topics);
    let topics = section.topics.iter().map(|topic| {
        let mut entry = Table::from_iter([("name", topic.name.as_str())]);
        topic::write_options(topic, &mut entry);
        entry.optional("size", topic.sizes.values().next().map(|bytes| topic::write_size(*bytes)));
        entry
            .flag("best-effort", section.best_effort_topics.iter().any(|name| topic.name == *name));
        entry
    });
    table.unless_empty("topics", Value::list(topics));
    table
}

/// Writes a table of hosts or zones, each with its nodes.
pub fn node_lists(lists: &SortedMap<String, Vec<Located<String>>>) -> Table {
    lists.iter().map(|(name, nodes)| (name, Value::texts(nodes))).collect()
}

fn settings(settings: &SortedMap<String, Located<String>>, has_flags: bool) -> Table {
    settings.iter().map(|(key, value)| (key, Value::setting(value, has_flags))).collect()
}

fn mechanisms<M: Serialize + DeserializeOwned + Default>(
    overrides: &MechanismOverrides<M>,
) -> Table {
    let value = |keywords: Json| match keywords {
        Json::Array(words) => Value::texts(words.iter().filter_map(Json::as_str)),
        word => Value::text(word.as_str().unwrap_or_default()),
    };
    overrides.keywords().map(|(key, keywords)| (key, value(keywords))).collect()
}
