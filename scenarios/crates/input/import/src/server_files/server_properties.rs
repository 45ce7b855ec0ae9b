//! Imports one Kafka node from a `server.properties`. Omitted settings use the defaults of its
//! Kafka version.
//!
//! The file specifies neither the broker's version nor its machine. The version is taken from
//! `inter.broker.protocol.version` or assumed. The machine is derived from the addresses in the
//! file or from its path.

use broker::config::is_broker_key;
use cluster::Broker;
use cluster::Fact;
use cluster::secrets::is_secret;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};
use report::origin::Location;

use super::properties_file::PropertiesFile;
use crate::connect_string::{server_addresses, split_chroot};
use crate::declared::is_generated_key;
use crate::image::DetectedVersion;
use crate::imported::{ImportedBroker, ListedController};
use crate::importer::{Importer, join_path, sanitize_name};
use crate::name_resolution::{is_loopback, is_numeric, is_wildcard};
use crate::storage_tool::{ClusterIdArgument, FormatArguments};
use crate::{Source, properties};

/// Stands for a port whose reference cannot be resolved.
const ASSUMED_PORT: &str = "19092";

pub(super) struct ServerProperties<'s> {
    pub file: PropertiesFile<'s>,
}

impl<'s> ServerProperties<'s> {
    /// Reads the file and resolves `${provider:path:key}` references, as Kafka does before it
    /// parses a value (KIP-421, `AbstractConfig.resolveConfigVariables`). An unresolved address or
    /// identity gets a placeholder that differs between nodes.
    pub fn read(importer: &mut Importer<'_>, source: &'s Source, shared_depth: usize) -> Self {
        let mut file = PropertiesFile::read(importer, source, shared_depth);
        let providers = file.get("config.providers").unwrap_or_default().to_owned();
        let id =
            file.get("node.id").or(file.get("broker.id")).map(sanitize_name).unwrap_or_default();

        // If the id is unknown, the file stands for the first voter, or else for a new broker.
        let voters =
            ListedController::all(&|key| file.get(key)).into_iter().filter_map(|voter| voter.id);
        let is_voter = file.get("process.roles").is_some_and(|roles| roles.contains("controller"));
        let some_id =
            if is_voter { voters.min() } else { voters.max().map(|id| id.saturating_add(1)) };

        file.entries.retain_mut(|entry| {
            for provider in providers.split(',').map(str::trim).filter(|name| !name.is_empty()) {
                let opening = format!("${{{provider}:");
                while let Some((before, rest)) = entry.value.split_once(&opening)
                    && let Some((path, after)) = rest.split_once('}')
                {
                    let name = path.rsplit(':').next().unwrap_or_default();
                    let is_identity = entry.key == "broker.rack" || is_generated_key(&entry.key);
                    let given = importer.variable(name).filter(|value| !value.contains("${"));
                    if given.is_none() && is_broker_key(&entry.key) && !is_secret(&entry.key) {
                        let key = entry.key.clone();
                        let message = format!("`{key}` depends on `{opening}{path}}}`");
                        let help = format!("set it with `--env {name}=VALUE`");
                        importer.unknown(Fact::Setting(key), &entry.span, message, help);
                    }
                    let value = match given {
                        Some(value) => value,
                        None if !is_identity => return false,
                        None if matches!(&*entry.key, "node.id" | "broker.id") => {
                            some_id.unwrap_or(1).to_string()
                        }
                        None if before.ends_with(':') => ASSUMED_PORT.to_owned(),
                        None => {
                            format!("{}-{id}", sanitize_name(name).replace('_', "-").to_lowercase())
                        }
                    };
                    entry.value = format!("{before}{value}{after}");
                }
            }
            // Linux connects to the local machine when it is given the wildcard address.
            if entry.key == "zookeeper.connect" {
                let servers = entry.value.split(',').map(|server| {
                    let port = server.trim().strip_prefix("0.0.0.0:");
                    port.map_or(server.to_owned(), |port| format!("127.0.0.1:{port}"))
                });
                entry.value = Vec::from_iter(servers).join(",");
            }
            true
        });
        Self { file }
    }

    /// The host names that the node advertises or binds, excluding loopback and wildcard addresses.
    pub fn addresses(&self) -> Vec<&str> {
        let lists = [self.file.get("advertised.listeners"), self.file.get("listeners")];
        let host_names = [self.file.get("advertised.host.name"), self.file.get("host.name")];
        let listeners = lists.into_iter().flatten().flat_map(|list| list.split(','));
        let listed = listeners.filter_map(|item| {
            let (_, address) = item.trim().split_once("://")?;
            Some(address.rsplit_once(':').map_or(address, |(host, _)| host))
        });
        let mut found: Vec<&str> = Vec::new();
        for host in listed.chain(host_names.into_iter().flatten()) {
            let host = host.trim_matches(['[', ']']);
            if !is_wildcard(host) && !is_loopback(host) && !found.contains(&host) {
                found.push(host);
            }
        }
        found
    }

    /// The hosts in `zookeeper.connect`.
    pub fn zookeeper_hosts(&self) -> impl Iterator<Item = &str> {
        let connect = self.file.get("zookeeper.connect").unwrap_or_default();
        server_addresses(split_chroot(connect).0).map(|(host, _)| host)
    }

    /// Whether all servers in `zookeeper.connect` are on the node's own machine.
    pub fn uses_local_zookeeper(&self) -> bool {
        self.zookeeper_hosts().next().is_some() && self.zookeeper_hosts().all(is_loopback)
    }

    /// Whether all listed KRaft controllers are on the node's own machine.
    pub fn uses_local_controllers(&self) -> bool {
        let listed = ListedController::all(&|key| self.file.get(key));
        !listed.is_empty() && listed.iter().all(|voter| is_loopback(voter.host))
    }

    /// The ports that the node binds.
    fn ports(&self) -> Vec<&str> {
        let list = self.file.get("listeners").unwrap_or_default();
        let ports: Vec<&str> = list
            .split(',')
            .filter_map(|listener| listener.rsplit_once(':'))
            .map(|(_, port)| port.trim())
            .collect();
        if ports.is_empty() { vec![self.file.get("port").unwrap_or("9092")] } else { ports }
    }

    pub fn shares_port_with(&self, other: &ServerProperties<'_>) -> bool {
        self.ports().iter().any(|port| other.ports().contains(port))
    }

    /// The first label of the first address that is not numeric.
    fn host_label(&self) -> Option<&str> {
        self.addresses().into_iter().find(|host| !is_numeric(host))?.split('.').next()
    }

    /// The first label of the node's host in the list of voters, if no other voter shares it.
    fn voter_label(&self) -> Option<&str> {
        let id = self.file.get("node.id")?.parse().ok();
        let voters = ListedController::all(&|key| self.file.get(key));
        let entry = voters.iter().find(|voter| voter.id.is_some() && voter.id == id)?;
        let label = entry.host.split('.').next()?;
        let sharing = voters.iter().filter(|voter| voter.host.split('.').next() == Some(label));
        let is_name = label.starts_with(char::is_alphabetic) && !is_loopback(entry.host);
        if is_name && sharing.count() == 1 { Some(label) } else { None }
    }

    /// Candidate names for the broker, best first: a host name that no other broker uses, its
    /// directory, its file name, its name as a voter, its id. Never empty.
    pub fn name_candidates(&self, index: usize, all: &[ServerProperties<'_>]) -> Vec<String> {
        let label = self.host_label();
        let is_unique = all.iter().filter(|other| other.host_label() == label).count() < 2;
        let stem = self.file.stem().to_lowercase();
        let is_distinctive = !matches!(stem.as_str(), "" | "server" | "broker" | "kafka");
        let id = self
            .file
            .get("node.id")
            .or(self.file.get("broker.id"))
            .and_then(|id| id.parse::<u32>().ok());
        let names = [
            if is_unique { label.map(str::to_owned) } else { None },
            self.file.directory_name("kafka"),
            if is_distinctive { Some(stem) } else { None },
            self.voter_label().map(str::to_owned),
            id.map(|id| match self.file.get("process.roles") {
                Some("controller") => format!("controller-{id}"),
                _ => format!("kafka-{id}"),
            }),
        ];
        let names = names.into_iter().flatten().map(|name| sanitize_name(&name));
        let names = names.filter(|name| !name.is_empty());
        names.chain([format!("kafka-file-{}", index + 1)]).collect()
    }

    /// Imports the node. Reports K13 and V01.
    pub fn import(&self, importer: &mut Importer<'_>, name: &str, host: &str) -> ImportedBroker {
        let version = self.detect_version(importer, name);
        let mut directories = self.file.entries.iter().filter(|entry| {
            matches!(entry.key.as_str(), "log.dirs" | "log.dir") && entry.value.starts_with("/tmp")
        });
        if let Some(entry) = directories.next() {
            let message = format!("{} is {}, which may be wiped on reboot", entry.key, entry.value);
            importer.remark(Warning, FindingCode::EphemeralBrokerData, &entry.span, name, message);
        }
        let broker = Broker {
            host: host.to_owned(),
            properties: self.file.properties(importer),
            ..Broker::new(name, version.kafka_release())
        };
        let format = self.read_meta_properties(importer).unwrap_or_default();
        let location = importer.location(&self.file.start);
        ImportedBroker { format, ..ImportedBroker::on_machine(broker, location, version) }
    }

    /// Reads the cluster id from a `meta.properties` next to the file.
    fn read_meta_properties(&self, importer: &Importer<'_>) -> Option<FormatArguments> {
        let path = join_path(&self.file.source.name, "meta.properties");
        let entries = properties::parse(&importer.read(&path)?);
        let entry = entries.iter().find(|entry| entry.key == "cluster.id")?;
        Some(FormatArguments {
            cluster_id: ClusterIdArgument::Given(entry.value.trim().to_owned()),
            location: Some(Location::line(&path, entry.line)),
            ..FormatArguments::default()
        })
    }

    fn detect_version(&self, importer: &mut Importer<'_>, name: &str) -> DetectedVersion {
        let protocol = self.file.entry("inter.broker.protocol.version");
        let numbers = protocol.map_or("", |entry| &entry.value).split(['.', '-']);
        let numbers: Vec<u32> = numbers.map_while(|number| number.parse().ok()).collect();
        let is_kraft = self.file.get("process.roles").is_some_and(|roles| !roles.is_empty());
        // Kafka 4 has neither these keys nor the `config/kraft` directory.
        let is_before_4 = protocol.is_some()
            || self.file.get("zookeeper.connect").is_some()
            || self.file.directory().ends_with("config/kraft");
        let version = match numbers.as_slice() {
            _ if is_kraft && !is_before_4 => DetectedVersion::ASSUMED_KAFKA,
            _ if is_kraft => DetectedVersion::assumed(3, 9, 1),
            [0..=1, ..] | [2, 0..=3, ..] => DetectedVersion::assumed(2, 3, 0),
            [2, 7 | 8, ..] => DetectedVersion::assumed(2, 8, 0),
            [3, ..] => DetectedVersion::assumed(3, 9, 1),
            _ => DetectedVersion::assumed(2, 5, 0),
        };

        let release = version.kafka_release();
        let (span, protocol) = match protocol {
            Some(entry) => {
                (&entry.span, format!(", only inter-broker protocol version {}", entry.value))
            }
            None => (&self.file.start, String::new()),
        };
        let message = format!("no Kafka version specified{protocol}; simulated as {release}");
        importer.remark(Information, FindingCode::ApproximatedKafka, span, name, message);
        version
    }
}
