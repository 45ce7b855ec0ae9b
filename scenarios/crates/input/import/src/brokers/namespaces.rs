//! Groups brokers into clusters. Brokers with the same ensemble and chroot form a cluster, and
//! those without an id get a generated one. KRaft nodes form a cluster with the controllers that
//! they list.

use cluster::Property;
use cluster::migration::RESERVED_BROKER_MAX_ID;
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Information, Warning};
use report::origin::Origin;

use crate::connect_string::{ZooKeeperEndpoint, endpoint_at, server_addresses, split_chroot};
use crate::imported::{ImportedBroker, QUORUM_KEYS};
use crate::importer::{Importer, join_names};
use crate::name_resolution::{ConnectionTarget, NameResolver};
use crate::storage_tool::ClusterIdArgument;

const CONNECT: &[&str] = &["zookeeper.connect", QUORUM_KEYS[0], QUORUM_KEYS[1]];

/// The ensemble and chroot, or the KRaft quorum, in which a broker registers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Namespace {
    chroot: String,
    /// The ensembles in the broker's connect string. If there are several, it connects to a random
    /// one.
    ensembles: SortedSet<usize>,
    /// The quorum number, shared by all nodes in a KRaft cluster.
    quorum: Option<usize>,
}

impl Namespace {
    /// Whether the broker may open its session on this server.
    pub fn contains(&self, endpoint: &ZooKeeperEndpoint) -> bool {
        self.ensembles.contains(&endpoint.ensemble)
    }

    pub fn may_share_cluster(&self, other: &Self) -> bool {
        let overlap = !self.ensembles.is_disjoint(&other.ensembles);
        self.quorum == other.quorum
            && self.chroot == other.chroot
            && (overlap || self.ensembles == other.ensembles)
    }
}

/// Returns each broker's namespace, and the clusters if the files intentionally describe several.
/// Reports K16, K17 and K21.
pub(super) fn find_namespaces(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    endpoints: &[ZooKeeperEndpoint],
    names: &NameResolver<'_>,
) -> (Vec<Namespace>, Vec<Vec<String>>) {
    let mut namespaces = Vec::new();
    let quorums = find_quorums(brokers, names);
    for (broker, &quorum) in brokers.iter().zip(&quorums) {
        // During a migration, the KRaft quorum belongs to the cluster in the ZooKeeper ensemble
        // that the controller connects to.
        let migrating = brokers.iter().zip(&quorums).find(|(node, number)| {
            **number == quorum && node.broker.is_controller() && node.broker.has_migration_flag()
        });
        if quorum.is_some() && migrating.is_none() {
            namespaces.push(Namespace { quorum, ..Namespace::default() });
            continue;
        }

        let broker = migrating.map_or(broker, |(controller, _)| controller);
        let (list, chroot) = split_chroot(broker.setting("zookeeper.connect").unwrap_or_default());
        let mut ensembles = SortedSet::new();
        for (name, port) in server_addresses(list) {
            let Ok(port) = port.parse() else { continue };
            let place = names.destination_from(&broker.broker.host, name, port);
            if let Some(endpoint) = endpoint_at(endpoints, place)
                && endpoint.has_quorum
            {
                ensembles.insert(endpoint.ensemble);
            }
        }
        let chroot = chroot.trim_end_matches('/').to_owned();
        namespaces.push(Namespace { chroot, ensembles, quorum: None });
    }

    let clusters = check_one_cluster(importer, brokers, &namespaces, endpoints);
    for (broker, namespace) in brokers.iter().zip(&namespaces) {
        check_ensemble_changes(importer, broker, namespace);
        check_single_server(importer, broker, namespace, endpoints);
    }
    (namespaces, clusters)
}

/// Numbers the KRaft clusters. Nodes that reach no controller count as part of the first one.
fn find_quorums(nodes: &[ImportedBroker], names: &NameResolver<'_>) -> Vec<Option<usize>> {
    let first_controller = nodes.iter().position(|node| node.broker.is_controller());
    let first_kraft_node = nodes.iter().position(|node| node.broker.is_kraft());
    let Some(first) = first_controller.or(first_kraft_node) else {
        return vec![None; nodes.len()];
    };

    // Each node starts as a cluster of its own, and merges with those of the controllers it lists.
    let mut numbers: Vec<usize> = (0..nodes.len()).collect();
    for (index, node) in nodes.iter().enumerate().filter(|(_, node)| !node.uses_zookeeper()) {
        let listed = node.listed_controllers();
        let places: Vec<_> = listed
            .iter()
            .filter_map(|voter| names.destination_from(&node.broker.host, voter.host, voter.port))
            .collect();
        let mut joined = Vec::new();
        for (other, number) in nodes.iter().zip(&numbers) {
            if !other.broker.is_controller() {
                continue;
            }
            if places.iter().any(|place| is_at(other, place))
                || (listed.len() > 1 && listed == other.listed_controllers())
            {
                joined.push(*number);
            }
        }

        if joined.is_empty() {
            joined.push(numbers[first]);
        }
        let merged = numbers[index];
        for number in &mut numbers {
            if joined.contains(number) {
                *number = merged;
            }
        }
    }

    nodes
        .iter()
        .zip(numbers)
        .map(|(node, number)| if node.uses_zookeeper() { None } else { Some(number) })
        .collect()
}

/// Whether a destination refers to this node. Only ports distinguish nodes on a host's network.
fn is_at(node: &ImportedBroker, place: &ConnectionTarget<'_>) -> bool {
    if place.host != node.broker.host {
        return false;
    }
    let port = format!(":{}", place.port);
    !node.uses_host_network
        || node.broker.list("listeners").any(|listener| listener.ends_with(&port))
}

/// K21: reports a broker that may connect to a different ensemble after a restart.
fn check_ensemble_changes(
    importer: &mut Importer<'_>,
    broker: &ImportedBroker,
    namespace: &Namespace,
) {
    let count = namespace.ensembles.len();
    if count < 2 || broker.broker.startup_failure.is_some() {
        return;
    }
    let effect = if broker.version.is_at_least(2, 4) {
        "if it picks a different ensemble than before, it exits (InconsistentClusterIdException)"
    } else {
        "if it picks a different ensemble than before, it joins a different cluster with its \
         old logs; in the simulation it stays with the first ensemble"
    };
    let message =
        format!("a starting broker connects to one of {count} ensembles at random; {effect}");
    let location = broker.location_of(CONNECT);
    let help = "give all ZooKeeper servers the same server list";
    importer.report(Error, FindingCode::ForeignDisk, location, broker.name(), message, help);
}

/// K17: reports a connect string that lists only one server of a larger ensemble.
fn check_single_server(
    importer: &mut Importer<'_>,
    broker: &ImportedBroker,
    namespace: &Namespace,
    endpoints: &[ZooKeeperEndpoint],
) {
    let (list, _) = split_chroot(broker.setting("zookeeper.connect").unwrap_or_default());
    let servers: Vec<_> = server_addresses(list).collect();
    let count = endpoints
        .iter()
        .filter(|endpoint| namespace.ensembles.contains(&endpoint.ensemble))
        .count();
    if let [(name, _)] = servers.as_slice()
        && count > 1
    {
        let message = format!(
            "the connect string lists only one of the {count} ZooKeeper servers ({name}). If that \
             server fails, the broker loses its session even though the ensemble is healthy"
        );
        let location = broker.location_of(CONNECT);
        let help = "list all servers in the ensemble";
        importer.report(
            Warning,
            FindingCode::OneZooKeeperListed,
            location,
            broker.name(),
            message,
            help,
        );
    }
}

/// The nodes that may form one cluster.
struct BrokerGroup<'a> {
    /// The namespace of the first member.
    namespace: &'a Namespace,
    /// Never empty.
    members: Vec<&'a ImportedBroker>,
}

impl BrokerGroup<'_> {
    fn names(&self) -> Vec<String> {
        self.members.iter().map(|broker| broker.name().to_owned()).collect()
    }

    fn is_kraft(&self) -> bool {
        self.namespace.quorum.is_some()
    }

    fn has_id(&self, id: &str) -> bool {
        self.members.iter().any(|broker| broker.setting("broker.id") == Some(id))
    }
}

/// K16: reports brokers that form more than one cluster. This is an error unless each cluster has
/// its own ZooKeeper, a common setup for trying out mirroring and UIs. In that case, returns the
/// nodes of each cluster.
fn check_one_cluster(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    namespaces: &[Namespace],
    endpoints: &[ZooKeeperEndpoint],
) -> Vec<Vec<String>> {
    let mut clusters: Vec<BrokerGroup<'_>> = Vec::new();
    for (broker, namespace) in brokers.iter().zip(namespaces) {
        match clusters.iter_mut().find(|cluster| cluster.namespace.may_share_cluster(namespace)) {
            Some(cluster) => cluster.members.push(broker),
            None => clusters.push(BrokerGroup { namespace, members: vec![broker] }),
        }
    }
    let [first, second, ..] = clusters.as_slice() else { return Vec::new() };

    let location = second.members[0].location_of(CONNECT);
    if are_separate_on_purpose(&clusters) {
        let groups: Vec<String> =
            clusters.iter().map(|cluster| join_names(&cluster.names())).collect();
        let message =
            format!("the files describe {} Kafka clusters: {}", clusters.len(), groups.join("; "));
        let help = format!("select one with `--only {}`", first.members[0].name());
        importer.report(
            Information,
            FindingCode::SeveralKafkaClusters,
            location,
            "",
            message,
            help,
        );
        let mut nodes_by_cluster = Vec::new();
        for cluster in &clusters {
            let servers = endpoints.iter().filter(|endpoint| cluster.namespace.contains(endpoint));
            let mut nodes = cluster.names();
            nodes.extend(servers.map(|endpoint| endpoint.server.clone()));
            nodes_by_cluster.push(nodes);
        }
        return nodes_by_cluster;
    }

    let chroots_differ =
        clusters.iter().any(|other| other.namespace.chroot != first.namespace.chroot);
    let groups = clusters.iter().map(|cluster| {
        let names = join_names(&cluster.names());
        match cluster.namespace.chroot.as_str() {
            _ if cluster.is_kraft() || !chroots_differ => names,
            "" => format!("{names} without a chroot"),
            chroot => format!("{names} under {chroot}"),
        }
    });
    let groups = groups.collect::<Vec<_>>().join("; ");
    let message = format!("the brokers form {} separate clusters: {groups}", clusters.len());
    let help = if second.members[0].broker.is_kraft() {
        "list all controllers in `controller.quorum.voters` on every node"
    } else if chroots_differ {
        "give all brokers in a cluster the same `zookeeper.connect`, including the chroot"
    } else {
        "these brokers use different ZooKeeper ensembles; connect them all to the same one"
    };
    importer.report(Error, FindingCode::SeveralKafkaClusters, location, "", message, help);
    Vec::new()
}

/// Whether the split looks intentional: each cluster has its own ensemble and connect string, and
/// no cluster is a lone broker whose id is missing from a larger cluster.
fn are_separate_on_purpose(clusters: &[BrokerGroup<'_>]) -> bool {
    let mut connects: SortedSet<&str> = SortedSet::new();
    let mut ensembles: SortedSet<usize> = SortedSet::new();
    clusters.iter().all(|BrokerGroup { namespace, members }| {
        if namespace.quorum.is_some() {
            return clusters
                .iter()
                .filter(|other| other.is_kraft() && other.namespace != *namespace)
                .all(|other| are_separate_quorums(members, &other.members));
        }
        let member_connects: SortedSet<&str> =
            members.iter().filter_map(|broker| broker.setting("zookeeper.connect")).collect();
        // An insertion fails if an earlier cluster has the same ensemble or connect string.
        let is_separate = namespace.ensembles.len() == 1
            && namespace.ensembles.iter().all(|ensemble| ensembles.insert(*ensemble))
            && member_connects.into_iter().all(|connect| connects.insert(connect));
        let id = members[0].setting("broker.id").unwrap_or_default();
        let mut larger =
            clusters.iter().filter(|other| !other.is_kraft() && other.members.len() > 1);
        let is_stray = members.len() == 1 && larger.any(|other| !other.has_id(id));
        is_separate && !is_stray
    })
}

/// Whether two KRaft clusters have different cluster ids or overlapping node ids.
fn are_separate_quorums(first: &[&ImportedBroker], second: &[&ImportedBroker]) -> bool {
    let cluster_id = &first[0].format.cluster_id;
    *cluster_id != second[0].format.cluster_id
        || *cluster_id == ClusterIdArgument::Random
        || first.iter().any(|node| second.iter().any(|other| node.broker.id() == other.broker.id()))
}

/// K11: generates missing broker ids in file order. A real cluster assigns them in the order in
/// which the brokers first start.
pub(super) fn assign_broker_ids(
    importer: &mut Importer<'_>,
    brokers: &mut [ImportedBroker],
    namespaces: &[Namespace],
) {
    let mut next: SortedMap<&Namespace, i32> = SortedMap::new();
    for (node, namespace) in brokers.iter_mut().zip(namespaces) {
        let is_generated = node.setting("broker.id").is_none_or(|id| id.parse::<i32>() == Ok(-1));
        let is_enabled = node.setting("broker.id.generation.enable").unwrap_or("true") == "true";
        let has_node_id = node.version.is_at_least(3, 0) && node.setting("node.id").is_some();
        if has_node_id
            || node.broker.is_kraft()
            || !is_generated
            || !is_enabled
            || node.broker.startup_failure.is_some()
        {
            continue;
        }
        let reserved = node.setting("reserved.broker.max.id").and_then(|id| id.parse().ok());
        let id =
            next.entry(namespace).or_insert_with(|| reserved.unwrap_or(RESERVED_BROKER_MAX_ID));
        *id = id.saturating_add(1);
        let message =
            format!("broker.id is not set, so the cluster generates one ({id} in this simulation)");
        importer.remark(
            Information,
            FindingCode::GeneratedBrokerId,
            node.location_of(&["broker.id"]),
            node.name(),
            message,
        );
        let origin = Origin::Derived("generated by the cluster".to_owned());
        node.broker.properties.retain(|property| property.key != "broker.id");
        node.broker.properties.push(Property::new("broker.id", &id.to_string(), origin));
        node.broker.has_generated_id = true;
    }
}
