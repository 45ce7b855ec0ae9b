//! Infers servers that have no file: the ensemble in the brokers' connect strings, the remaining
//! members of a partly described ensemble, listed KRaft controllers, and the remaining brokers when
//! only one broker is described.

use cluster::{Broker, MYID, Property, PropertyValue, ZooKeeper};
use machine::SortedSet;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};
use report::origin::Origin;
use zookeeper::config::ZooCfgSyntax;
use zookeeper::release::ZooKeeperRelease;

use super::connect_string::{server_addresses, split_chroot};
use super::declared::NODES_MAX;
use super::imported::{
    ImportedBroker, ImportedZooKeeper, ListedController, QUORUM_KEYS, Storage, split_address,
};
use super::importer::{Importer, join_names};
use super::name_resolution::{is_loopback, is_wildcard};

const SERVERS_MAX: usize = 9;

/// Given an address, returns the name of its host (adding the host if necessary) and a name for a
/// server on that host.
pub(super) type PlaceServer<'p> = &'p mut dyn FnMut(&str) -> (String, String);

fn assumed() -> Origin {
    Origin::Derived("assumed, no file provided".to_owned())
}

/// F05: infers the ensemble from the first broker that has a connect string.
pub(super) fn assume_ensemble(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    place: PlaceServer<'_>,
) -> Vec<ImportedZooKeeper> {
    let connect =
        brokers.iter().find_map(|broker| Some((broker, broker.setting("zookeeper.connect")?)));
    let Some((broker, connect)) = connect else { return Vec::new() };
    let mut servers: Vec<(&str, &str)> = Vec::new();
    for (host, port) in server_addresses(split_chroot(connect).0) {
        let host = if is_loopback(host) { &broker.broker.host } else { host };
        if !host.is_empty() && !servers.contains(&(host, port)) {
            servers.push((host, port));
        }
    }
    if servers.is_empty() || servers.len() > SERVERS_MAX {
        return Vec::new();
    }
    let location = broker.location_of(&["zookeeper.connect"]);
    let addresses: Vec<_> = servers.iter().map(|(host, port)| format!("{host}:{port}")).collect();
    let noun = if servers.len() > 1 { "an ensemble" } else { "a standalone server" };
    let message = format!(
        "no ZooKeeper configuration provided: assuming {noun} at {}, with the settings from \
         ZooKeeper's sample file",
        addresses.join(", ")
    );
    importer.is_incomplete = true;
    let help = "pass the ZooKeeper configuration files too, to simulate the real settings";
    importer.report(Warning, FindingCode::IncompleteFiles, location, "", message, help);
    let same_host = |host: &str, before: usize| {
        servers[..before].iter().filter(|(other, _)| *other == host).count()
    };
    let mut entries = Vec::new();
    if servers.len() > 1 {
        for (index, (host, _)) in servers.iter().enumerate() {
            let offset = same_host(host, index); // servers on one machine need distinct ports
            let address = format!("{host}:{}:{}", 2888 + offset, 3888 + offset);
            entries.push((format!("server.{}", index + 1), address));
        }
    }
    let mut ensemble = Vec::new();
    for (index, (host, port)) in servers.iter().enumerate() {
        let id = (index + 1).to_string();
        let (place, mut name) = place(host);
        if brokers.iter().any(|broker| broker.name() == name) || same_host(host, servers.len()) > 1
        {
            name = format!("{name}-zookeeper-{id}");
        }
        let directory = format!("/var/lib/zookeeper-{id}");
        let lines = [
            ("tickTime", "2000"),
            ("initLimit", "10"),
            ("syncLimit", "5"),
            ("dataDir", &directory),
            ("clientPort", port),
        ];
        let lines = lines.into_iter().chain(entries.iter().map(|(key, value)| (&**key, &**value)));
        let zookeeper = ZooKeeper {
            name,
            host: place,
            myid: Some(Property::new(MYID, &id, assumed())),
            properties: lines.map(|(key, value)| Property::new(key, value, assumed())).collect(),
            release: ZooKeeperRelease::for_syntax(ZooCfgSyntax::V3_4),
            syntax: ZooCfgSyntax::V3_4,
            startup_failure: None,
            container: None,
        };
        let location = location.clone();
        let storage = Storage::default();
        ensemble.push(ImportedZooKeeper { zookeeper, location, storage });
    }
    ensemble
}

/// F05: adds the servers that appear in the first server's list but have no file. All servers in an
/// ensemble share the same `zoo.cfg`, so users often keep only one copy.
///
/// `is_elsewhere` returns whether a listed address may belong to a machine that has no files.
pub(super) fn assume_members(
    importer: &mut Importer<'_>,
    servers: &mut Vec<ImportedZooKeeper>,
    is_elsewhere: &dyn Fn(&str) -> bool,
    place: PlaceServer<'_>,
) {
    let Some(given) = servers.first().filter(|server| server.zookeeper.startup_failure.is_none())
    else {
        return;
    };
    let template = given.zookeeper.clone();
    let id_of = |server: &ZooKeeper| server.myid.as_ref().map(|id| id.value.trim().to_owned());
    let Some(own_id) = id_of(&template) else { return };
    let location = given.location.clone();
    let is_line = |line: &&Property| line.key.starts_with("server.");
    let lines: Vec<Property> = template.properties.iter().filter(is_line).cloned().collect();
    if lines.len() < 2 || servers.len() >= lines.len() || lines.len() > SERVERS_MAX {
        return;
    }
    let mut names = Vec::new();
    for line in &lines {
        let id = line.key.trim_start_matches("server.");
        let address = line.value.split(':').next().unwrap_or_default();
        let is_given = servers.iter().any(|server| id_of(&server.zookeeper).as_deref() == Some(id));
        if is_given || is_loopback(address) || is_wildcard(address) || !is_elsewhere(address) {
            continue;
        }
        let (host, name) = place(address);
        let mut server = ZooKeeper { name: name.clone(), host, ..template.clone() };
        server.myid = Some(Property::new(MYID, id, assumed()));
        // A server may list itself as 0.0.0.0.
        let own_line = format!("server.{own_id}");
        for line in server.properties.iter_mut().filter(|line| line.key == own_line) {
            if let Some((host, ports)) = line.value.split_once(':')
                && is_wildcard(host)
            {
                line.value = PropertyValue::new(&format!("{}:{ports}", template.host));
            }
        }
        names.push(name);
        let storage = servers[0].storage.clone();
        servers.push(ImportedZooKeeper { zookeeper: server, location: location.clone(), storage });
    }
    if !names.is_empty() {
        importer.is_incomplete = true;
        let message = format!(
            "no file for {}: assumed to have the same settings as {}",
            names.join(", "),
            template.name
        );
        importer.remark(Information, FindingCode::IncompleteFiles, &location, "", message);
    }
}

/// F05: adds the controllers that a KRaft node lists but that have no file. They copy the settings
/// of the first controller with a file. If there is none, they become dedicated controllers with
/// the settings of the first broker.
pub(super) fn assume_controllers(
    importer: &mut Importer<'_>,
    nodes: &mut Vec<ImportedBroker>,
    is_elsewhere: &dyn Fn(&str) -> bool,
    place: PlaceServer<'_>,
) {
    let controllers = || nodes.iter().filter(|node| node.broker.is_controller());
    let any = || nodes.iter().find(|node| node.broker.is_kraft());
    let Some(given) = controllers().next().or_else(any) else { return };
    let listed = given.listed_controllers();
    let location = given.location_of(&QUORUM_KEYS);
    if listed.len() <= controllers().count() || listed.len() > SERVERS_MAX {
        return;
    }
    let mut free_ids = (1..).filter(|id| nodes.iter().all(|node| node.broker.id() != Some(*id)));
    let mut added: Vec<ImportedBroker> = Vec::new();
    for controller in
        listed.iter().filter(|voter| is_elsewhere(voter.host) && !is_wildcard(voter.host))
    {
        if controllers().any(|node| node.broker.id() == controller.id) {
            continue;
        }
        let id = controller.id.or_else(|| free_ids.next()).unwrap_or_default();
        let (host, mut name) = if is_loopback(controller.host) {
            if given.is_container || given.broker.is_controller() {
                continue;
            }
            (given.broker.host.clone(), format!("controller-{id}"))
        } else {
            place(controller.host)
        };
        while nodes.iter().chain(&added).any(|node| node.name() == name) {
            name = format!("{name}-controller-{id}");
        }
        let properties = controller_properties(&given.broker, id, controller);
        let broker = Broker { host, properties, ..Broker::new(&name, given.broker.release) };
        added.push(ImportedBroker::on_machine(broker, location.clone(), given.version));
    }
    if !added.is_empty() {
        importer.is_incomplete = true;
        let names: Vec<&str> = added.iter().map(ImportedBroker::name).collect();
        let like = if given.broker.is_controller() {
            "to have the same settings as"
        } else {
            "to run in dedicated controller mode with the settings of"
        };
        let message = format!("no file for {}: assumed {like} {}", names.join(", "), given.name());
        importer.remark(Information, FindingCode::IncompleteFiles, location, "", message);
    }
    nodes.extend(added);
}

/// Information about the brokers from sources other than their configuration files.
pub(super) struct OtherBrokers {
    /// The ids of the brokers that host replicas in `kafka-topics --describe` output.
    pub ids: SortedSet<i32>,
    /// The total number of brokers, if the user specified it.
    pub count: Option<usize>,
}

/// F05: adds brokers when only one broker's file is given. They copy its settings, with different
/// ids and names. By default, adds enough brokers to satisfy its replication factors.
pub(super) fn assume_brokers(
    importer: &mut Importer<'_>,
    nodes: &mut Vec<ImportedBroker>,
    others: &OtherBrokers,
    place: PlaceServer<'_>,
) {
    let brokers: Vec<&ImportedBroker> =
        nodes.iter().filter(|node| node.broker.is_broker()).collect();
    let [given] = brokers[..] else { return };
    let Some(own_id) = given.broker.id().filter(|id| *id >= 0) else { return };
    let servers =
        server_addresses(split_chroot(given.setting("zookeeper.connect").unwrap_or_default()).0);
    let controllers = given.listed_controllers().into_iter().map(|voter| voter.host);
    let quorum: Vec<&str> = servers.map(|(host, _)| host).chain(controllers).collect();
    let is_part_of_cluster =
        !given.broker.is_controller() && quorum.into_iter().any(|host| !is_loopback(host));
    let factors = ["default.replication.factor", "offsets.topic.replication.factor"];
    let needed = factors.iter().filter_map(|key| given.setting(key)?.parse().ok()).max();
    let mut ids = SortedSet::from([own_id]);
    let mut count = others.count.unwrap_or(1);
    if is_part_of_cluster {
        ids.extend(others.ids.iter().copied());
        count = others.count.or(if others.ids.is_empty() { needed } else { None }).unwrap_or(1);
    }
    let voters: Vec<i32> = given.listed_controllers().iter().filter_map(|voter| voter.id).collect();
    let is_free =
        |id: &i32| !voters.contains(id) && nodes.iter().all(|node| node.broker.id() != Some(*id));
    let mut free_ids = (own_id..i32::MAX).filter(is_free);
    while ids.len() < count.min(NODES_MAX)
        && let Some(id) = free_ids.next()
    {
        ids.insert(id);
    }
    let add = |id: i32| {
        let (_, name) = place(&format!("kafka-{id}"));
        let broker = given.broker.like(&name, id, &assumed());
        ImportedBroker::on_machine(broker, given.location.clone(), given.version)
    };
    let added: Vec<ImportedBroker> = ids.into_iter().filter(|id| *id != own_id).map(add).collect();
    if !added.is_empty() {
        let names = join_names(&added.iter().map(ImportedBroker::name).collect::<Vec<_>>());
        let message = format!(
            "no file for {names}: assumed to have the same settings as {}, but no rack; set the \
             broker count with `--brokers N`",
            given.name()
        );
        importer.remark(Information, FindingCode::IncompleteFiles, &given.location, "", message);
    }
    nodes.extend(added);
}

/// Copies the settings of `given` for a controller with a different id and address.
fn controller_properties(given: &Broker, id: i32, at: &ListedController<'_>) -> Vec<Property> {
    let name = given.list("controller.listener.names").next().unwrap_or("CONTROLLER");
    let mut listeners = vec![format!("{name}://{}:{}", at.host, at.port)];
    if given.is_controller() {
        for listener in given.list("listeners") {
            let other =
                listener.split(':').next().filter(|other| !other.eq_ignore_ascii_case(name));
            let (_, port) = split_address(listener);
            listeners.extend(other.map(|other| format!("{other}://{}:{port}", at.host)));
        }
    }
    let is_combined = given.is_controller() && given.is_broker();
    let own = [
        ("process.roles", if is_combined { "broker,controller" } else { "controller" }),
        ("node.id", &id.to_string()),
        ("listeners", &listeners.join(",")),
        ("log.dirs", &format!("/var/lib/kafka-{id}")),
    ];
    let mut properties = given.properties.clone();
    let dropped = ["advertised.listeners", "broker.id", "broker.rack", "metadata.log.dir"];
    properties.retain(|line| {
        !dropped.contains(&&*line.key) && own.iter().all(|(key, _)| *key != line.key)
    });
    properties.extend(own.map(|(key, value)| Property::new(key, value, assumed())));
    properties
}
