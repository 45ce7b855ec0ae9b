//! The `zookeeper-config` table of a cluster or a step: the settings of `zoo.cfg` that a scenario
//! may set.

use machine::SortedMap;
use serde_json::json;

use crate::file_context::{FileContext, Located};
use crate::table_reader::{self, TableReader};
use crate::topic;

/// The supported keys, apart from the numbered ones.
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
pub(crate) fn defines_members(key: &str) -> bool {
    key.split_once('.').is_some_and(|(name, number)| {
        matches!(name, "server" | "group" | "weight") && number.parse::<u8>().is_ok()
    })
}

pub(crate) fn is_supported(key: &str) -> bool {
    defines_members(key) || KEYS.contains(&key)
}

/// Returns whether a scenario may set this key, and reports an error if not.
pub(crate) fn check_key(key: &Located<String>, cx: &FileContext) -> bool {
    if !is_supported(key) {
        let message = format!("the zoo.cfg setting `{}` is unknown or not simulated", key.value);
        cx.error("E0108", &key.span, message).suggest(key, KEYS);
    }
    is_supported(key)
}

/// Reports a key that a step cannot change.
pub(crate) fn check_changeable(key: &Located<String>, cx: &FileContext) {
    if FIXED_KEYS.contains(&key.as_str()) {
        cx.error("E0108", &key.span, format!("changing `{}` is not simulated", key.value)).help(
            "a server's directories and client port are fixed; use `wipe` for an empty \
             directory, or `block-port` for a port that clients cannot reach",
        );
    }
}

fn schema() -> serde_json::Value {
    let mut schema = topic::settings_schema(KEYS.into_iter());
    let numbered = "^(server|group|weight)\\.[0-9]+$";
    schema["patternProperties"] = json!({ numbered: { "$ref": "#/$defs/setting" } });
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
    table_reader::settings(table, "`zookeeper-config`", cx, ["no", "yes"], &|key, value| {
        if check_key(key, cx) && table_reader::integer(value).is_some() {
            table_reader::number(value, &format!("`{}`", key.value), cx);
        }
    })
}
