//! The `zoo.cfg` with which a ZooKeeper server starts.

use std::collections::{BTreeMap, BTreeSet};

use cluster::Cluster;
use report::not_simulated::NotSimulated;
use scenario::plan::Plan;
use scenario::zoo_cfg::{defines_members, is_modelled};
use zookeeper::config::QuorumPeerConfig;

use crate::observe::dynamic_config::DYNAMIC_CONFIG_FILE;

const ADMIN_SERVER: &str = "admin.enableServer";

/// Parts of the keys that do not reach ZooKeeper, in lower case.
const WITHHELD_KEY_PARTS: [&str; 19] = [
    // TLS and authentication.
    "ssl",
    "secureclientport",
    "portunification",
    "sasl",
    "authprovider",
    "authscheme",
    ".auth.",
    // HTTP servers.
    "admin.",
    "metricsprovider.",
    // Files that do not exist on the node.
    "dynamicconfigfile",
    "oraclepath",
    // Formats and protocols that the observers cannot interpret.
    "digest.enabled",
    "snapshot.compression",
    "serializelastprocessedzxid",
    "localsessions",
    "observermaster",
    "multiaddress.",
    "syncenabled",
    "servercnxnfactory",
];

pub fn is_withheld(key: &str) -> bool {
    let key = key.to_lowercase();
    WITHHELD_KEY_PARTS.iter().any(|part| key.contains(part))
}

/// The keys in the scenario's `zookeeper-config` tables that only this engine supports.
pub fn stated_keys(plan: &Plan) -> &[String] {
    for limit in &plan.not_simulated {
        if let NotSimulated::ZooKeeperSettings { settings } = limit {
            return settings;
        }
    }
    &[]
}

/// The keys that the scenario sets in vain.
pub fn unsupported_keys<'a>(plan: &'a Plan, cluster: &Cluster) -> Vec<&'a String> {
    let mut keys = Vec::from_iter(stated_keys(plan).iter().filter(|key| is_withheld(key)));
    let mut settings = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    if settings.any(|setting| setting.key == ADMIN_SERVER && &*setting.value == "false") {
        keys.retain(|key| *key != ADMIN_SERVER);
    }
    keys
}

/// The keys with which any server first starts.
pub fn initial_keys(cluster: &Cluster) -> BTreeSet<&String> {
    let settings = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    settings.map(|setting| &setting.key).collect()
}

/// Whether some server may let clients bypass the ACLs of znodes.
pub fn may_skip_acls(plan: &Plan, cluster: &Cluster) -> bool {
    let mut keys = initial_keys(cluster).into_iter().chain(stated_keys(plan));
    keys.any(|key| key == "skipACL" || key.ends_with(".superDigest"))
}

/// ZooKeeper reads many settings into static fields, which a warmed-up JVM has already initialised.
pub fn needs_cold_start(config: &QuorumPeerConfig) -> bool {
    config.originals.keys().any(|key| !is_modelled(key) && !is_withheld(key))
}

/// `stored` is the `zoo.cfg` on the node's disk, if there is one.
pub fn settings(
    config: &QuorumPeerConfig,
    stored: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::from([(ADMIN_SERVER.to_owned(), "false".to_owned())]);
    for (key, value) in config.originals.iter().filter(|(key, _)| !is_withheld(key)) {
        settings.insert(key.clone(), value.trim().to_owned());
    }
    if stored.contains_key(DYNAMIC_CONFIG_FILE) {
        settings.retain(|key, _| !is_edited_by_server(key));
        settings.extend(stored.clone().into_iter().filter(|(key, _)| is_edited_by_server(key)));
    }
    settings
}

/// See `QuorumPeerConfig.editStaticConfig`.
fn is_edited_by_server(key: &str) -> bool {
    defines_members(key)
        || [DYNAMIC_CONFIG_FILE, "peerType", "clientPort", "clientPortAddress"].contains(&key)
}
