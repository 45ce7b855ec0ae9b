//! The configuration files that a ZooKeeper server with `reconfigEnabled` rewrites.

use std::collections::BTreeMap;

use import::properties;
use machine::DiskContents;
use zookeeper::config::{QuorumPeerConfig, ZooCfgSyntax};
use zookeeper::id::Zxid;

use super::observer::read_from;

/// On the node's disk. It exists only if the server has run with `reconfigEnabled`.
pub const ZOO_CFG: &str = "/conf/zoo.cfg";
pub const DYNAMIC_CONFIG_FILE: &str = "dynamicConfigFile";

/// Empty if the file does not exist.
pub fn read_settings(path: &str, disk: &dyn DiskContents) -> BTreeMap<String, String> {
    let entries = properties::parse(&String::from_utf8_lossy(&read_from(disk, path, 0)));
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

/// The contents of a file such as `zoo.cfg.dynamic.100000002`.
pub struct DynamicConfig {
    pub version: Zxid,
    /// Only the servers and their groups are meaningful.
    pub members: QuorumPeerConfig,
}

impl DynamicConfig {
    /// Returns `None` if the file cannot be interpreted.
    pub fn read(path: &str, initial: &QuorumPeerConfig, disk: &dyn DiskContents) -> Option<Self> {
        let version = Zxid(u64::from_str_radix(path.rsplit_once('.')?.1, 16).ok()?);
        let mut lines = Vec::from_iter(read_settings(path, disk));
        // The parser needs a complete configuration, and the id of a server that is still listed.
        for (key, value) in [
            ("dataDir", "/"),
            ("initLimit", "1"),
            ("syncLimit", "1"),
            ("standaloneEnabled", "false"),
        ] {
            lines.push((key.to_owned(), value.to_owned()));
        }
        let myid = lines.iter().find_map(|(key, _)| key.strip_prefix("server."));
        let parsed = QuorumPeerConfig::from_properties_as(
            ZooCfgSyntax::V3_5,
            &lines,
            myid,
            initial.release,
            initial.mechanisms.clone(),
        );
        let (members, _) = parsed.ok()?;
        Some(Self { version, members })
    }
}
