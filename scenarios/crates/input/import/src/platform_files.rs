//! Completes a snapshot with the files that deploy the same cluster.
//!
//! The snapshot has the state: nodes, settings, topics and sizes. The files add what no broker
//! reports: the platform, the names, the containers, the machines and the quorum's settings.

use cluster::{
    Broker, Cluster, Fact, MIN_IN_SYNC, Platform, PlatformKind, Unknown, Version,
    is_node_specific_key,
};
use report::diagnostic_code::DiagnosticCode;
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;
use report::origin::Location;

use super::conflicts::{
    CONFLICT_HELP, compare_cluster_ids, compare_settings, compare_topics, is_settled_by_listing,
};
use super::declared::{DeclaredNode, DeclaredRole};
use super::importer::{Importer, join_names, sanitize_name};

/// A snapshot is the remedy for nodes whose files cannot be read (F07), so those files only leave
/// the platform unknown. Returns whether that is the case.
pub(super) fn set_aside_if_unreadable(importer: &mut Importer<'_>) -> bool {
    let code = DiagnosticCode::Cluster(FindingCode::UnsimulatedBroker);
    let Some(first) = importer.errors.first().cloned() else { return false };
    if importer.errors.iter().any(|error| error.code != code) {
        return false;
    }
    importer.errors.clear();
    importer.unknowns.clear();
    importer.withdraw_all(FindingCode::ALL);
    let message = format!("`{}` is ignored: {}", first.file, first.message);
    importer.remark(Warning, FindingCode::UnknownFileType, &first.location(), "", message);
    let message = "the input does not show whether the containers keep their data";
    let help = "if they do, pass `--persistent-storage` to `plan`";
    importer.unknown(Fact::Platform, &first.location(), message, help);
    true
}

/// The cluster that the files describe by themselves. It is empty if there are no such files.
pub(super) struct PlatformFiles(Cluster);

impl PlatformFiles {
    /// Takes over the unknowns and assumptions of the files, which the snapshot replaces.
    pub fn new(importer: &mut Importer<'_>, mut cluster: Cluster) -> Self {
        let replaced = importer.unknowns.extract_if(.., |unknown| match &unknown.fact {
            Fact::Platform | Fact::Machines => false,
            fact @ Fact::TopicChanges => is_settled_by_listing(fact, &cluster.platform),
            _ => true,
        });
        cluster.unknowns = replaced.collect();
        // No broker reports the settings of the other nodes, so those stay unknown.
        let has_other_nodes = !cluster.controllers.is_empty() || !cluster.zookeepers.is_empty();
        for unknown in &cluster.unknowns {
            let affects_quorum = match &unknown.fact {
                Fact::Setting(key) => {
                    cluster.may_affect_failures(key) && !is_node_specific_key(key)
                }
                fact => matches!(fact, Fact::Settings | Fact::QuorumSettings),
            };
            if has_other_nodes && affects_quorum {
                importer.unknowns.push(Unknown { fact: Fact::QuorumSettings, ..unknown.clone() });
            }
        }
        importer.withdraw_all(&[
            FindingCode::Assumption,
            FindingCode::ApproximatedKafka,
            FindingCode::UnreplicatedOffsets,
            FindingCode::UnreplicatedTopics,
        ]);
        Self(cluster)
    }

    pub fn version(&self) -> Option<Version> {
        self.0.kafka_nodes().map(|node| node.stated_version).min()?
    }

    /// Whether a `host:port` names a host of the files, perhaps within a domain.
    fn is_address_of(&self, address: Option<&str>, host: &str) -> bool {
        let Some((name, _)) = address.and_then(|address| address.rsplit_once(':')) else {
            return false;
        };
        let hosts = self.0.hosts.iter().filter(|candidate| candidate.name == host);
        let mut aliases = hosts.flat_map(|host| &host.networks).flat_map(|net| &net.aliases);
        aliases.any(|alias| name == alias || name.starts_with(&format!("{alias}.")))
    }

    /// Adds what the files say about a node of the snapshot. Returns whether they describe it.
    pub fn complete_node(&self, node: &mut DeclaredNode, address: Option<&str>) -> bool {
        if node.role == DeclaredRole::ZooKeeper {
            // A snapshot numbers these servers by their place in `zookeeper.connect`.
            let mut servers =
                self.0.zookeepers.iter().filter(|server| self.is_address_of(address, &server.host));
            let (Some(server), None) = (servers.next(), servers.next()) else { return false };
            node.name.clone_from(&server.name);
            node.container = server.container;
            node.settings.clone_from(&server.properties);
            node.settings.retain(|line| {
                !line.key.starts_with("server.") && !line.key.to_lowercase().contains("clientport")
            });
            return true;
        }

        let Some(declared) = self.0.kafka_nodes().find(|declared| {
            if declared.has_generated_id {
                self.is_address_of(address, &declared.host)
            } else {
                declared.id() == Some(node.id) && declared.is_broker() == node.role.is_broker()
            }
        }) else {
            return false;
        };
        node.name.clone_from(&declared.name);
        node.container = declared.container;
        node.volume = declared.volume;
        if node.role == DeclaredRole::Controller {
            // The brokers report the `min.insync.replicas` that is in effect.
            node.settings.retain(|line| line.key == MIN_IN_SYNC);
            let own = declared.properties.iter().filter(|line| line.key != MIN_IN_SYNC);
            node.settings.extend(own.filter(|line| line.key != "broker.rack").cloned());
        }
        true
    }

    /// Adds the platform and the machines to the snapshot's nodes, and reports conflicts.
    pub fn complete(&self, importer: &mut Importer<'_>, cluster: &mut Cluster, at: &Location) {
        let files = &self.0;
        let observed = std::mem::take(&mut cluster.platform);
        cluster.platform = Platform {
            cluster_id: observed.cluster_id,
            metadata_version: observed.metadata_version,
            has_generated_addresses: true,
            dynamic_settings: observed.dynamic_settings,
            ..files.platform.clone()
        };
        cluster.platform.addresses.extend(observed.addresses);
        cluster.not_deployed.clone_from(&files.not_deployed);
        cluster.kafka_clusters.clone_from(&files.kafka_clusters);

        for (name, host) in files.nodes() {
            let machine = files.machine_of(host);
            if files.nodes().filter(|(_, other)| files.machine_of(other) == machine).count() > 1
                && let Some(host) = cluster.hosts.iter_mut().find(|host| host.name == name)
            {
                host.machine = Some(sanitize_name(machine));
            }
        }

        for running in &mut cluster.brokers {
            if let Some(declared) = files.brokers.iter().find(|node| node.name == running.name) {
                compare_settings(importer, declared, running, &cluster.platform);
                compare_versions(importer, declared, running, at);
                running.has_generated_id = declared.has_generated_id;
            }
        }
        compare_cluster_ids(importer, files, cluster.platform.cluster_id.as_deref());
        self.compare_nodes(importer, cluster, at);
        self.complete_zones(importer, cluster, at);
    }

    /// The files have other names for the zones, so only the number of zones can be compared.
    fn complete_zones(&self, importer: &mut Importer<'_>, cluster: &mut Cluster, at: &Location) {
        let voters = Vec::from_iter(cluster.voters().into_iter().map(str::to_owned));
        let zones = Vec::from_iter(cluster.nodes_by_zone().into_keys().map(str::to_owned));
        let (declared, observed) = (zones_of_voters(&self.0), zones_of_voters(cluster));
        let has_all = self.0.voters().iter().all(|voter| self.0.zones.contains_key(*voter));
        if has_all && (1..observed).contains(&declared) {
            let message = "the files place the voters in fewer zones than the snapshot does";
            importer.unknown(Fact::Zones, at, message, CONFLICT_HELP);
        } else if observed == 0
            && [voters.len(), zones.len()] == [declared; 2]
            && self.0.unknown(&Fact::Zones).is_none()
        {
            importer.assume(at, "the platform places one voter in each zone, in an assumed order");
            cluster.zones.extend(voters.into_iter().zip(zones));
        }
    }

    fn compare_nodes(&self, importer: &mut Importer<'_>, cluster: &Cluster, at: &Location) {
        let files = &self.0;
        let has = |cluster: &Cluster, name: &str| cluster.nodes().any(|(node, _)| node == name);
        let mut unmatched = Vec::new();
        if files.unknown(&Fact::Nodes).is_none() {
            unmatched.extend(files.kafka_nodes().filter(|node| !has(cluster, &node.name)));
        }
        // On machines, every node has a file of its own, and the user may pass only some of them.
        if files.platform.kind != PlatformKind::Machines {
            unmatched.extend(cluster.kafka_nodes().filter(|node| !has(files, &node.name)));
        }
        // Amazon chooses the ids of the controllers.
        unmatched.retain(|node| node.is_broker() || files.platform.kind != PlatformKind::Msk);
        if !unmatched.is_empty() {
            let names = join_names(&Vec::from_iter(unmatched.iter().map(|node| &node.name)));
            let message = format!("the snapshot and the files do not both have {names}");
            importer.unknown(Fact::Nodes, at, message, CONFLICT_HELP);
        }

        let (declared, listed) = (files.zookeepers.len(), cluster.zookeepers.len());
        if declared > 0 && declared != listed {
            let message = format!(
                "the number of ZooKeeper servers is {declared} in the files, but {listed} in the \
                 snapshot"
            );
            importer.unknown(Fact::Quorum, at, message, "list all servers in the snapshot");
        }
    }

    /// Adds the declared topics that do not exist yet, and compares the others.
    pub fn add_topics(self, importer: &mut Importer<'_>, cluster: &mut Cluster, at: &Location) {
        for declared in self.0.topics.iter() {
            let unknown = self.0.unknown(&Fact::Topic(declared.name.to_string()));
            match cluster.topics.iter().find(|topic| topic.name == declared.name) {
                Some(_) if unknown.is_some() => {}
                Some(observed) => compare_topics(importer, observed, declared, at),
                None => {
                    importer.unknowns.extend(unknown.cloned());
                    cluster.topics.push(declared.clone());
                }
            }
        }
    }
}

fn compare_versions(
    importer: &mut Importer<'_>,
    declared: &Broker,
    running: &Broker,
    at: &Location,
) {
    if let (Some(declared), Some(running)) = (declared.stated_version, running.stated_version)
        && declared.without_patch() != running.without_patch()
    {
        let message = format!("the files deploy Kafka {declared}, but the cluster runs {running}");
        importer.unknown(Fact::Nodes, at, message, CONFLICT_HELP);
    }
}

fn zones_of_voters(cluster: &Cluster) -> usize {
    let voters = cluster.voters();
    cluster
        .nodes_by_zone()
        .values()
        .filter(|nodes| nodes.iter().any(|node| voters.contains(node)))
        .count()
}
