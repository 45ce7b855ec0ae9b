//! Translates the model's configuration of a node into files and commands for `Main.java`.

use std::collections::{BTreeMap, BTreeSet};

use broker::config::KafkaConfig;
use bytes::Bytes;
use kraft::raft::InitialControllers;
use machine::address::split_host_port;
use machine::{DiskContents, SortedMap};
use runner::external::Program;
use scenario::java::JavaProgram;
use zookeeper::config::QuorumPeerConfig;

use super::zoo_cfg;
use crate::clients;
use crate::observe::dynamic_config::{ZOO_CFG, read_settings};
use crate::observe::observer::log_dirs;

pub const SETTINGS_FILE: &str = "/rehearsal/settings.properties";

const CLEANER_BUFFER_BYTES_PER_THREAD: u64 = 2 << 20;

pub fn needs_format(config: &KafkaConfig, disk: &dyn DiskContents) -> bool {
    config.roles.is_some() && !unformatted_dirs(config, disk).is_empty()
}

fn unformatted_dirs(config: &KafkaConfig, disk: &dyn DiskContents) -> Vec<String> {
    let mut dirs = log_dirs(config).all();
    dirs.retain(|dir| disk.file_len(&format!("{dir}/meta.properties")).is_none());
    dirs
}

/// Makes any text one word of a command.
fn escape(text: &str) -> String {
    text.replace('%', "%25").replace('\t', "%09").replace('\n', "%0A")
}

/// What all Kafka nodes of a run have in common.
pub struct ClusterSetup {
    /// The cluster id that brokers in ZooKeeper mode have generated, which a migration needs.
    pub generated_id: Option<String>,
    pub features: SortedMap<String, u16>,
    pub has_small_segments: bool,
}

#[derive(Default)]
pub struct JavaLaunch {
    pub settings: BTreeMap<String, String>,
    /// Read-only files, by path.
    pub files: BTreeMap<String, Bytes>,
    /// The lines of standard input.
    pub commands: Vec<String>,
    pub listener_names: BTreeMap<u16, &'static str>,
}

impl JavaLaunch {
    pub fn of(program: &Program, disk: &dyn DiskContents, setup: &ClusterSetup) -> Self {
        let mut launch = Self::default();
        match program {
            Program::ZooKeeper(config) => launch.add_zookeeper(config, disk),
            Program::Kafka(config) => {
                launch.add_kafka_settings(config);
                if needs_format(config, disk) {
                    launch.add_format(config, disk, setup);
                }
                launch.commands.push(format!("run\tkafka.Kafka\t{SETTINGS_FILE}"));
            }
            Program::Java(program) => launch.add_program(program),
            Program::Client(config) => {
                launch.commands.push("run\tClients".to_owned());
                launch.commands.push(clients::start_line(config, &config.bootstrap.join(",")));
            }
        }
        launch
    }

    fn add_program(&mut self, program: &JavaProgram) {
        for (name, text) in program.files.iter() {
            self.files.insert(format!("/{name}"), text.clone().into());
        }
        for (key, value) in program.properties.iter() {
            self.commands.push(format!("property\t{}\t{}", escape(key), escape(value)));
        }
        let words = [&program.main].into_iter().chain(&program.args).map(|word| escape(word));
        self.commands.push(format!("program\t{}", Vec::from_iter(words).join("\t")));
    }

    fn set(&mut self, key: &str, value: impl ToString) {
        self.settings.insert(key.to_owned(), value.to_string());
    }

    fn add_zookeeper(&mut self, config: &QuorumPeerConfig, disk: &dyn DiskContents) {
        if let Some((_, port)) = config.client_port_address.as_deref().and_then(split_host_port) {
            self.listener_names.insert(port, "client");
        }
        if let Some(server) = config.servers.get(&config.id) {
            self.listener_names.insert(server.quorum_port, "quorum");
            self.listener_names.insert(server.election_port, "election");
        }

        let stored = read_settings(ZOO_CFG, disk);
        self.settings = zoo_cfg::settings(config, &stored);
        // `reconfig` rewrites the file, so it must be on the node's disk.
        let reconfig = self.settings.get("reconfigEnabled");
        let is_on_disk = reconfig.is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let file = if is_on_disk { ZOO_CFG } else { SETTINGS_FILE };
        if is_on_disk && self.settings != stored {
            let text = import::properties::format_file(&self.settings);
            self.commands.push(format!("write\t{ZOO_CFG}\t{}", escape(&text)));
        }

        let myid = format!("{}/myid", config.data_dir);
        if disk.file_len(&myid).is_none() {
            self.commands.push(format!("write\t{myid}\t{}", config.id.0));
        }

        if !zoo_cfg::needs_cold_start(config) {
            self.commands.push(format!("snap-count\t{}", config.snap_count));
        }
        self.commands
            .push(format!("run\torg.apache.zookeeper.server.quorum.QuorumPeerMain\t{file}"));
    }

    fn add_kafka_settings(&mut self, config: &KafkaConfig) {
        for (key, value) in &config.originals {
            self.set(key, value);
        }

        // The default of 128 MB would be most of a broker's memory.
        let threads = self.settings.get("log.cleaner.threads").and_then(|count| count.parse().ok());
        let buffer_bytes = threads.unwrap_or(1_u64).max(2) * CLEANER_BUFFER_BYTES_PER_THREAD;
        const BUFFER: &str = "log.cleaner.dedupe.buffer.size";
        if !self.settings.contains_key(BUFFER) {
            self.set(BUFFER, buffer_bytes);
        }

        if !config.zookeeper_connect.is_empty() {
            self.set("zookeeper.connect", &config.zookeeper_connect);
        }

        // The simulated network has only IPv4.
        if let Some(listeners) = self.settings.get_mut("listeners") {
            *listeners = listeners.replace("[::]", "");
        }

        // Every listener keeps its name, but uses neither TLS nor SASL.
        const PROTOCOLS: &str = "listener.security.protocol.map";
        let mut protocols = BTreeSet::from(["PLAINTEXT:PLAINTEXT".to_owned()]);
        for key in [PROTOCOLS, "listeners", "advertised.listeners", "controller.listener.names"] {
            let Some(list) = self.settings.get(key) else { continue };
            for entry in list.split(',') {
                let name = entry.split(':').next().unwrap_or_default().trim();
                if !name.is_empty() {
                    protocols.insert(format!("{}:PLAINTEXT", name.to_uppercase()));
                }
            }
        }
        self.set(PROTOCOLS, Vec::from_iter(protocols).join(","));
        if let Some(name) = self.settings.remove("security.inter.broker.protocol") {
            self.set("inter.broker.listener.name", name);
        }
        // The same holds for the connection to ZooKeeper, where ACLs need authentication.
        for key in
            ["zookeeper.ssl.client.enable", "zookeeper.clientCnxnSocket", "zookeeper.set.acl"]
        {
            self.settings.remove(key);
        }
    }

    fn add_format(&mut self, config: &KafkaConfig, disk: &dyn DiskContents, setup: &ClusterSetup) {
        let cluster_id = setup.generated_id.as_ref().unwrap_or(&config.format.cluster_id);
        let mut command = format!(
            "tool\tkafka.tools.StorageTool\tformat\t--cluster-id={cluster_id}\t-c\t{SETTINGS_FILE}"
        );
        if config.roles.is_some_and(|roles| roles.controller) && config.quorum.voters.is_empty() {
            command += &match &config.format.initial_controllers {
                InitialControllers::None => "\t--no-initial-controllers".to_owned(),
                InitialControllers::Standalone => "\t--standalone".to_owned(),
                InitialControllers::List(voters) => {
                    let voters = voters.iter();
                    let voters = voters.map(|(id, address, disk)| format!("{id}@{address}:{disk}"));
                    format!("\t--initial-controllers={}", Vec::from_iter(voters).join(","))
                }
            };
        }
        for (name, level) in &setup.features {
            command += &format!("\t--feature={name}={level}");
        }
        let unformatted = unformatted_dirs(config, disk);
        if unformatted != log_dirs(config).all() {
            command += "\t--ignore-formatted";
        }
        self.commands.push(command);
        // The tool does not sync `bootstrap.checkpoint`. On a real node, that only matters until
        // the first write-back, whereas most faults in a scenario occur before it.
        self.commands.extend(unformatted.iter().map(|dir| format!("sync\t{dir}")));
    }
}
