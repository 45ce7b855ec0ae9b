//! The `zookeeper-config` table of a cluster or a step: the settings of `zoo.cfg` that a scenario
//! may set.

use std::cell::RefCell;

use cluster::keys::ZOOKEEPER_KEYS;
use machine::SortedMap;
use report::diagnostic_code::ScenarioCode::UnknownConfig;
use serde_json::json;
use toml::de::DeValue;

use crate::cluster::topic;
use crate::syntax::file_context::{FileContext, Located};
use crate::syntax::table_reader::{self, TableReader};

/// The keys that the model supports, apart from the numbered ones.
const KEYS: [&str; 17] = [
    "tickTime",
    "initLimit",
    "syncLimit",
    "dataDir",
    "dataLogDir",
    "clientPort",
    "clientPortAddress",
    "maxClientCnxns",
    "minSessionTimeout",
    "maxSessionTimeout",
    "snapCount",
    "autopurge.snapRetainCount",
    "autopurge.purgeInterval",
    "forceSync",
    "cnxTimeout",
    "peerType",
    "quorumListenOnAllIPs",
];

/// The keys that locate a server's data and clients. The run's history assumes that they are fixed.
const FIXED_KEYS: [&str; 4] = ["dataDir", "dataLogDir", "clientPort", "clientPortAddress"];

/// Whether the key describes a specific server or group: `server.4`, `group.1` or `weight.9`.
pub fn defines_members(key: &str) -> bool {
    key.split_once('.').is_some_and(|(name, number)| {
        matches!(name, "server" | "group" | "weight") && number.parse::<u8>().is_ok()
    })
}

/// Whether a scenario may set this key without `--engine apache`.
pub fn is_modelled(key: &str) -> bool {
    defines_members(key) || KEYS.contains(&key)
}

fn documented_keys() -> impl Iterator<Item = &'static str> {
    ZOOKEEPER_KEYS.iter().map(|key| key.name)
}

pub(crate) fn is_known(key: &str) -> bool {
    is_modelled(key) || documented_keys().any(|name| name == key)
}

/// How `zoo.cfg` spells a boolean value of this key.
pub(crate) fn flag_text(key: &str, flag: bool) -> String {
    if matches!(key, "forceSync" | "leaderServes" | "skipACL") {
        return if flag { "yes" } else { "no" }.to_owned();
    }
    flag.to_string()
}

/// Reports a misspelt key. The Apache engine looks up any other unknown key in ZooKeeper's jars.
pub(crate) fn check_key(key: &Located<String>, cx: &FileContext) {
    if !is_known(key) && cluster::misspelt_key(key, documented_keys()).is_some() {
        let message = format!("the zoo.cfg setting `{}` is unknown", key.value);
        cx.error(UnknownConfig, &key.span, message).suggest(key, documented_keys());
    }
}

/// Reports a key that a step cannot change.
pub(crate) fn check_changeable(key: &Located<String>, cx: &FileContext) {
    if FIXED_KEYS.contains(&key.as_str()) {
        cx.error(UnknownConfig, &key.span, format!("changing `{}` is not simulated", key.value))
            .help(
                "a server's directories and client port are fixed; use `wipe` for an empty \
             directory, or `block-port` for a port that clients cannot reach",
            );
    }
}

fn schema() -> serde_json::Value {
    let mut schema = topic::settings_schema(KEYS.into_iter());
    schema["additionalProperties"] = json!({});
    schema
}

/// Reads the table's `zookeeper-config` key.
pub(crate) fn read(
    fields: &mut TableReader<'_>,
    description: &str,
) -> SortedMap<String, Located<String>> {
    let cx = fields.cx;
    let Some(table) = fields.value("zookeeper-config", description, schema) else {
        return SortedMap::new();
    };
    let flags = RefCell::new(SortedMap::new());
    let name = "`zookeeper-config`";
    let mut settings = table_reader::settings(table, name, cx, ["false", "true"], &|key, value| {
        check_key(key, cx);
        if let DeValue::Boolean(flag) = value.get_ref() {
            flags.borrow_mut().insert(key.value.clone(), *flag);
        } else if is_modelled(key) && table_reader::integer(value).is_some() {
            table_reader::number(value, &format!("`{}`", key.value), cx);
        }
    });
    for (key, flag) in flags.into_inner() {
        if let Some(setting) = settings.get_mut(&key) {
            setting.value = flag_text(&key, flag);
        }
    }
    settings
}
