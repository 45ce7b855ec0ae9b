//! Imports the file that `rehearsal snapshot` writes. `docs/reference/snapshot.md` describes its
//! keys.

use std::rc::Rc;

use cluster::{CapturedState, Cluster, PartitionState, Property, Volume, did_you_mean};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::origin::Location;

use super::Source;
use super::declared::{
    DeclaredCluster, DeclaredNode, DeclaredRole, read_ids, read_number, read_settings,
};
use super::image::DetectedVersion;
use super::importer::{Importer, join_names, sanitize_name};
use super::topics::{TopicDraft, add_topic_draft};
use super::yaml::{YamlNode, YamlValue};
use super::yaml_syntax::parse_file;

pub(super) fn import_snapshot(importer: &mut Importer<'_>, source: &Source) -> Option<Cluster> {
    let base = importer.add_file(&source.name, &source.text);
    let root = parse_file(importer, base)?.swap_remove(0);
    let location = importer.location(&root.span);
    let version = root.text_at("kafka-version").and_then(DetectedVersion::parse);
    let (Some("1"), Some(mut version)) = (root.text_at("rehearsal-snapshot"), version) else {
        let message = "this snapshot does not use format version 1, or has no `kafka-version`";
        importer.refuse(
            FindingCode::UnusableFile,
            &(base..base),
            message,
            "",
            "take a new snapshot with this version of `rehearsal`",
        );
        return None;
    };
    check_keys(importer, &root)?;

    for line in root.items_of("assumed") {
        importer.assume(&line.span, line.text().unwrap_or_default());
    }

    let stated_version = version.stated();
    let lacks_elr = root.at("features").is_some_and(|features| {
        matches!(features.get_text("eligible.leader.replicas.version"), None | Some("0"))
    });
    if version.is_at_least(4, 1) && lacks_elr {
        let message =
            format!("Kafka {version} without eligible leader replicas is simulated as 4.0");
        importer.assume(&location, message);
        version = DetectedVersion::parse("4.0").expect("the literal is a valid version");
    }

    let mut declared = DeclaredCluster::new(version, location);
    declared.platform.cluster_id = root.text_at("cluster-id").map(str::to_owned);
    declared.platform.metadata_version = feature_level(&root, "metadata.version");
    declared.has_dynamic_voters =
        feature_level(&root, "kraft.version").is_some_and(|level| level != 0);

    let common = read_settings(importer, root.at("settings"));
    let mut state = CapturedState::default();
    for (key, role) in [
        ("brokers", DeclaredRole::Broker),
        ("controllers", DeclaredRole::Controller),
        ("zookeepers", DeclaredRole::ZooKeeper),
    ] {
        for entry in root.items_of(key) {
            let node = add_node(importer, &mut declared, entry, role, &common)?;
            if let Some(address) = entry.text_at("address") {
                let address = importer.validate(address, &entry.span)?;
                declared.platform.addresses.entry(node.clone()).or_insert(address);
            }
            if entry.flag_at("down") == Some(true) {
                state.down.insert(node);
            } else if entry.flag_at("active") == Some(true) {
                state.active_controller = Some(node);
            }
        }
    }

    if !declared.has_quorum() || root.items_of("brokers").is_empty() {
        let message =
            "this snapshot has no brokers, or has neither controllers nor ZooKeeper servers";
        importer.refuse(FindingCode::NoCluster, &(base..base), message, "", "take a new snapshot");
        return None;
    }

    let mut cluster = Cluster { state, ..declared.build(importer) };
    for node in cluster.kafka_nodes_mut() {
        node.stated_version = stated_version;
    }
    share_machines(importer, root.items_of("brokers"), &mut cluster);
    let groups = root.items_of("groups").iter().filter_map(|group| group.text_at("name"));
    cluster.state.groups.extend(groups.map(str::to_owned));

    for topic in root.items_of("topics") {
        let draft = read_topic(importer, topic)?;
        add_topic_draft(importer, draft, &mut cluster);
    }

    // Volumes come last, because their usable space depends on the sizes of the topics.
    for entry in root.items_of("brokers") {
        add_volume(importer, entry, &mut cluster);
    }
    Some(cluster)
}

fn feature_level(root: &YamlNode, feature: &str) -> Option<u16> {
    root.at("features")?.get_text(feature)?.parse().ok()
}

/// Snapshots are edited by hand, and ignoring a misspelt key would analyse another cluster.
fn check_keys(importer: &mut Importer<'_>, root: &YamlNode) -> Option<()> {
    const ROOT: &str = "rehearsal-snapshot cluster-id kafka-version features assumed brokers \
        controllers zookeepers settings topics groups";
    const NODE: &str = "id address rack zone down active settings disk-bytes free-bytes";
    check_mapping(importer, root, ROOT)?;
    for node in ["brokers", "controllers", "zookeepers"].iter().flat_map(|key| root.items_of(key)) {
        check_mapping(importer, node, NODE)?;
    }
    for topic in root.items_of("topics") {
        check_mapping(importer, topic, "name settings partitions")?;
        for partition in topic.items_of("partitions") {
            check_mapping(importer, partition, "leader replicas isr bytes")?;
        }
    }
    Some(())
}

/// `keys` are the known keys, separated by spaces.
fn check_mapping(importer: &mut Importer<'_>, mapping: &YamlNode, keys: &str) -> Option<()> {
    for (key, value) in mapping.entries() {
        let is_mapping = value.is_null() || matches!(value.value, YamlValue::Map(_));
        if keys.split(' ').all(|known| known != &*key.text) {
            let help = did_you_mean(&key.text, keys.split(' '))
                .unwrap_or_else(|| format!("the keys here are {}", keys.replace(' ', ", ")));
            importer.refuse(
                FindingCode::UnusableFile,
                &key.span,
                "this snapshot has an unknown key",
                "",
                help,
            );
            return None;
        }
        if &*key.text == "settings" && !is_mapping {
            let help = "write them as `{ min.insync.replicas: 2 }`";
            importer.refuse(
                FindingCode::UnusableFile,
                &key.span,
                "these settings are not a mapping",
                "",
                help,
            );
            return None;
        }
    }
    Some(())
}

/// Records a broker's disk. Its replicas can use the space that they occupy and the free space.
fn add_volume(importer: &mut Importer<'_>, entry: &YamlNode, cluster: &mut Cluster) {
    let Some(size) = read_number::<u64>(importer, entry, "disk-bytes") else { return };
    let id = read_number::<i32>(importer, entry, "id");
    let mut occupied: u64 = 0;
    for topic in &cluster.topics {
        for (number, replicas) in &topic.assignment {
            if id.is_some_and(|id| replicas.contains(&id)) {
                occupied = occupied.saturating_add(topic.sizes.get(number).copied().unwrap_or(0));
            }
        }
    }
    let free = read_number::<u64>(importer, entry, "free-bytes");
    let usable = free.map_or(size, |free| free.saturating_add(occupied));
    for broker in cluster.brokers.iter_mut().filter(|broker| broker.id() == id) {
        broker.volume = Some(Volume { size, usable });
    }
}

/// Places brokers whose addresses share a host on one machine, unless that host appears to be a
/// proxy.
fn share_machines(importer: &mut Importer<'_>, brokers: &[Rc<YamlNode>], cluster: &mut Cluster) {
    let mut by_host: SortedMap<&str, Vec<String>> = SortedMap::new();
    for broker in brokers {
        if let (Some(address), Some(id)) = (broker.text_at("address"), broker.text_at("id")) {
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
            by_host.entry(host).or_default().push(format!("kafka-{id}"));
        }
    }
    for (host, names) in by_host.into_iter().filter(|(_, names)| names.len() > 1) {
        let sharing = cluster.brokers.iter().filter(|broker| names.contains(&broker.name));
        // A machine cannot be in two racks, so the host must be a proxy.
        if sharing.map(|broker| broker.rack()).collect::<SortedSet<_>>().len() > 1 {
            let message = format!(
                "{} share the host {host}, which is assumed to be a proxy",
                join_names(&names)
            );
            importer.assume(&brokers[0].span, message);
            continue;
        }
        for shared in cluster.hosts.iter_mut().filter(|candidate| names.contains(&candidate.name)) {
            shared.machine = Some(sanitize_name(host));
        }
    }
}

/// Adds a node and returns its name. A controller with the same id as a broker makes that broker a
/// combined node.
fn add_node(
    importer: &mut Importer<'_>,
    cluster: &mut DeclaredCluster,
    entry: &YamlNode,
    role: DeclaredRole,
    common: &[Property],
) -> Option<String> {
    let Some(id) = read_number(importer, entry, "id") else {
        importer.refuse(
            FindingCode::IncompleteFiles,
            &entry.span,
            "this node has no `id`",
            "here",
            "add an `id`",
        );
        return None;
    };

    let location: Location = importer.location(&entry.span);
    if role == DeclaredRole::Controller
        && let Some(broker) = cluster.nodes.iter_mut().find(|node| node.id == id)
    {
        broker.role = DeclaredRole::Combined;
        return Some(broker.name.clone());
    }

    let prefix = match role {
        DeclaredRole::ZooKeeper => "zk",
        DeclaredRole::Controller => "controller",
        _ => "kafka",
    };
    let mut node = DeclaredNode::new(format!("{prefix}-{id}"), id, role, &location);
    if role != DeclaredRole::ZooKeeper {
        node.settings = [common.to_vec(), read_settings(importer, entry.at("settings"))].concat();
    }
    node.zone = entry.text_at("zone").map(str::to_owned);
    if let Some(rack) = entry.text_at("rack") {
        node.settings.push(Property::new("broker.rack", rack, importer.origin(&entry.span)));
    }

    let name = node.name.clone();
    cluster.nodes.push(node);
    Some(name)
}

fn read_topic(importer: &mut Importer<'_>, topic: &YamlNode) -> Option<TopicDraft> {
    let mut draft = TopicDraft::new(topic.text_at("name").unwrap_or_default(), topic.span.clone());
    draft.read_config(importer, topic.at("settings"));
    for (number, partition) in (0..).zip(topic.items_of("partitions")) {
        let replicas = read_ids(partition.items_of("replicas")).filter(|ids| !ids.is_empty());
        let (Some(replicas), Some(isr)) = (replicas, read_ids(partition.items_of("isr"))) else {
            let help = "expected: `{ leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }`";
            importer.refuse(
                FindingCode::IncompleteFiles,
                &partition.span,
                "cannot parse this partition",
                "",
                help,
            );
            return None;
        };
        let leader = read_number(importer, partition, "leader");
        draft.add_partition(number, replicas, PartitionState { leader, isr });
        if let Some(bytes @ 1..) = read_number::<i64>(importer, partition, "bytes") {
            draft.sizes.insert(number, bytes.cast_unsigned());
        }
    }
    Some(draft)
}
