//! Applies a setting that is given by its Kafka name, as in `--try acks=all`, to a scenario.

use std::fmt;
use std::str::FromStr;

use broker::config::definition::Scope;
use cluster::secrets::mask_value;
use cluster::{Cluster, Topic};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::Scenario;
use crate::clients::client::{ClientEntry, ClientWorkload, ProducerWorkload};
use crate::clients::config_reader::{CONSUMER, PRODUCER, PropertyNames};
use crate::clients::reader;
use crate::cluster::zoo_cfg;
use crate::parser::{merge, without_locations};
use crate::syntax::file_context::{FileContext, Located, NOWHERE};
use crate::syntax::table_reader::{TableReader, toml_string};

/// The target that stands for all brokers, controllers and ZooKeeper servers.
const SERVERS: &str = "servers";
const CLIENTS: &str = "clients";

/// A consumer without a group does not use these.
const GROUP_PROPERTIES: [&str; 8] = [
    "auto.commit.interval.ms",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "max.poll.interval.ms",
    "partition.assignment.strategy",
    "session.timeout.ms",
];

/// `[TARGET:]NAME=VALUE`. The target is a topic, a client, `servers` or `clients`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingChange {
    target: Option<String>,
    name: String,
    value: String,
}

impl FromStr for SettingChange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
        let (target, name) = key.split_once(':').map_or((None, key), |(to, name)| (Some(to), name));
        Ok(Self {
            target: target.map(|target| target.trim().to_owned()),
            name: name.trim().to_owned(),
            value: value.trim().to_owned(),
        })
    }
}

impl fmt::Display for SettingChange {
    /// Masks the value if it is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(target) = &self.target {
            write!(f, "{target}:")?;
        }
        write!(f, "{}={}", self.name, mask_value(&self.name, &self.value))
    }
}

impl SettingChange {
    fn is_for(&self, target: &str) -> bool {
        self.target.as_ref().is_none_or(|own| own == target)
    }

    fn is_in(&self, scope: Scope) -> bool {
        scope.setting(&self.name).is_some()
    }

    fn suits_producer(&self, producer: &ProducerWorkload) -> bool {
        self.is_in(Scope::Producer)
            && (producer.transactions.is_some() || self.name != "transaction.timeout.ms")
    }

    /// The path to each table of `client` that takes this setting, with the properties it has.
    fn tables_of(&self, client: &ClientEntry) -> Vec<(&'static [&'static str], &PropertyNames)> {
        let mut tables: Vec<(&[&str], _)> = Vec::new();
        if !self.is_for(CLIENTS) && !self.is_for(&client.id) {
            return tables;
        }
        match &client.work {
            ClientWorkload::Produce(producer) if self.suits_producer(producer) => {
                tables.push((&["produce"], PRODUCER));
            }
            ClientWorkload::Consume(consumer) => {
                let needs_group = GROUP_PROPERTIES.contains(&self.name.as_str());
                if self.is_in(Scope::Consumer) && (client.work.group().is_some() || !needs_group) {
                    tables.push((&["consume"], CONSUMER));
                }
                if consumer.output.as_ref().is_some_and(|output| self.suits_producer(output)) {
                    tables.push((&["consume", "output"], PRODUCER));
                }
            }
            _ => {}
        }
        tables
    }

    fn why_unused(&self) -> String {
        let scopes = [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Consumer];
        let name = &self.name;
        if scopes.into_iter().any(|scope| self.is_in(scope)) || zoo_cfg::is_known(name) {
            let whom = self.target.as_ref().map(|target| format!(" named `{target}`"));
            return format!(
                "the scenario has no server, topic or built-in client{} that takes `{name}`",
                whom.unwrap_or_default()
            );
        }
        let names = scopes.into_iter().flat_map(Scope::names);
        let closest = names.min_by_key(|known| cluster::edit_distance(name, known));
        let closest = closest.expect("Kafka has settings");
        format!("`{name}` is not a Kafka or ZooKeeper setting; the closest is `{closest}`")
    }
}

impl Scenario {
    /// Applies each change to the servers, topics and clients that take it. `imported` is the
    /// cluster from the scenario's files, whose topics are changed too. Check the scenario next.
    ///
    /// # Errors
    /// A change applies to nothing, to both servers and clients, or has an invalid value.
    pub fn change_settings(
        &mut self,
        changes: &[SettingChange],
        mut imported: Option<&mut Cluster>,
    ) -> Result<(), String> {
        for change in changes {
            let is_of_clients = self.clients.iter().any(|it| !change.tables_of(it).is_empty());
            let is_of_cluster = self.change_cluster(change, imported.as_deref_mut())?;
            if is_of_clients && is_of_cluster {
                return Err(format!(
                    "both servers and clients have `{}`; put `{SERVERS}:`, `{CLIENTS}:`, or the \
                     name of a topic or client and a colon before it",
                    change.name
                ));
            } else if !is_of_clients && !is_of_cluster {
                return Err(change.why_unused());
            }
        }
        for client in &mut self.clients {
            change_client(client, changes)?;
        }
        self.mask_settings();
        Ok(())
    }

    /// Returns whether any server or topic takes the setting.
    fn change_cluster(
        &mut self,
        change: &SettingChange,
        imported: Option<&mut Cluster>,
    ) -> Result<bool, String> {
        let SettingChange { name, value, .. } = change;
        let built = self.build_cluster(imported.as_deref().cloned()).unwrap_or_default();
        let section = &mut self.cluster_section;
        let located = Located { value: value.clone(), span: NOWHERE };
        let mut is_used = false;

        if change.is_for(SERVERS) && zoo_cfg::is_known(name) && !built.zookeepers.is_empty() {
            section.zookeeper_config.insert(name.clone(), located.clone());
            is_used = true;
        }
        let is_unused_mode = name.starts_with("zookeeper.") && built.zookeepers.is_empty();
        let has_kafka = built.kafka_nodes().next().is_some();
        if change.is_for(SERVERS) && change.is_in(Scope::Broker) && has_kafka && !is_unused_mode {
            section.controller_config.remove(name);
            section.kafka_config.insert(name.clone(), located);
            is_used = true;
        }

        let Some(setting) = Scope::Topic.setting(name) else { return Ok(is_used) };
        let own = section.topics.iter_mut().map(|topic| &mut topic.value);
        let topics = own.chain(imported.into_iter().flat_map(|cluster| &mut cluster.topics));
        for Topic { config, .. } in topics.filter(|topic| change.is_for(&topic.name)) {
            setting.check_in_any_release(name, value)?;
            config.insert(name.clone(), value.clone());
            is_used = true;
        }
        Ok(is_used)
    }
}

/// Reads the client again, as if its `config` had the changes in place of its own keys.
fn change_client(client: &mut ClientEntry, changes: &[SettingChange]) -> Result<(), String> {
    let mut replaced = Vec::new();
    let mut patches = Vec::new();
    for change in changes {
        for (path, properties) in change.tables_of(client) {
            replaced.extend(properties.key_of(&change.name).map(|key| (path, key)));
            let [name, value] = [&change.name, &change.value].map(|text| toml_string(text));
            patches.push(format!("{}.config.{name} = {value}", path.join(".")));
        }
    }
    if patches.is_empty() {
        return Ok(());
    }

    let mut text = String::new();
    reader::write(client).write_lines(&mut text).expect("writing to a string cannot fail");
    let cx = FileContext::new("", "");
    let mut document = parse(&text);
    for (path, key) in replaced {
        remove(&mut document, path, key);
    }
    for patch in &patches {
        merge(&mut document, &parse(patch));
    }

    let document = Spanned::new(NOWHERE, document);
    let changed = TableReader::read_document(&cx, &document, "the client", reader::read);
    let changed = cx.finish(changed).map_err(|errors| errors[0].message.clone())?;
    client.work = changed.work;
    Ok(())
}

fn parse(text: &str) -> DeTable<'_> {
    let table = DeTable::parse(text).expect("this module wrote the text").into_inner();
    match without_locations(&Spanned::new(NOWHERE, DeValue::Table(table))).into_inner() {
        DeValue::Table(table) => table,
        _ => unreachable!("only the locations have changed"),
    }
}

fn remove(table: &mut DeTable<'_>, path: &[&str], key: &str) {
    let Some((first, rest)) = path.split_first() else {
        table.remove(key);
        return;
    };
    if let Some(DeValue::Table(inner)) = table.get_mut(*first).map(Spanned::get_mut) {
        remove(inner, rest, key);
    }
}
