//! Imports Strimzi's `Kafka`, `KafkaNodePool` and `KafkaTopic` resources, and creates pods the way
//! the operator does (`KafkaCluster`, `KafkaBrokerConfigurationBuilder`, `NodeIdAssignor`).

use cluster::{Cluster, Fact, HostName, PlatformKind, Property};
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;
use report::origin::Origin;

use super::pods::{PodTemplate, Pods, is_zone_label};
use super::{Resources, kind_of, name_of, namespace_of, share_namespace};
use crate::declared::{
    DeclaredCluster, DeclaredNode, DeclaredRole, NODES_MAX, SNAPSHOT_HELP, is_generated_key,
    read_count, read_number, read_settings,
};
use crate::image::DetectedVersion;
use crate::importer::{Importer, join_names, sanitize_name};
use crate::topics::{TopicDraft, add_topic_draft};
use crate::yaml::YamlNode;

/// From `KafkaClusterSpec.FORBIDDEN_PREFIXES`.
const FORBIDDEN_PREFIXES: &str = "advertised. authorizer. broker. \
    client.quota.callback.static.fetch client.quota.callback.static.produce \
    controller. cordoned.log.dirs cruise.control.metrics.reporter.bootstrap.servers \
    cruise.control.metrics.topic host.name inter.broker.listener.name listener. listeners log.dir \
    metadata.log.dir node.id password. port process.roles prometheus.metrics.reporter. sasl. \
    security. ssl. super.user zookeeper.clientCnxnSocket zookeeper.connect \
    zookeeper.metadata.migration.enable zookeeper.set.acl zookeeper.ssl";
/// `KafkaClusterSpec.FORBIDDEN_PREFIX_EXCEPTIONS`, as prefixes.
const EXCEPTIONS: &str = "controller.quorum.election. controller.quorum.fetch.timeout.ms \
    cruise.control.metrics.topic. sasl.server.max.receive.size ssl.cipher.suites \
    ssl.enabled.protocols ssl.protocol ssl.secure.random.implementation \
    zookeeper.connection.timeout.ms";
/// The exceptions of Strimzi 0.48 and later, which require Kafka 4. The latest releases allow some
/// settings of listeners.
const EXCEPTIONS_SINCE_0_48: &str = "broker.heartbeat.interval.ms broker.session.timeout.ms \
    controller.socket.timeout.ms listener.name.";
/// `ZookeeperConfiguration.DEFAULTS`
const ZOOKEEPER_DEFAULTS: [(&str, &str); 3] =
    [("tickTime", "2000"), ("initLimit", "5"), ("syncLimit", "2")];

pub(super) fn import(
    importer: &mut Importer<'_>,
    resources: &Resources,
    only: Option<&str>,
) -> Option<Cluster> {
    let kafka = choose_cluster(importer, resources, only)?;
    resources.mark_used(kafka);
    if !is_in_force(kafka) {
        let message = "the operator has not applied this `Kafka` resource";
        importer.unknown(Fact::Nodes, &kafka.span, message, SNAPSHOT_HELP);
    }
    for topic in resources.of_kind("KafkaTopic") {
        if cluster_label(topic).is_some_and(|label| label.parse::<HostName>().is_err()) {
            let message = "a topic's `strimzi.io/cluster` label is not a name";
            importer.unknown(Fact::TopicChanges, &topic.span, message, "render the template first");
        }
    }
    let name = name_of(kafka);
    let location = importer.location(&kafka.at("metadata.name").unwrap_or(kafka).span);

    let kraft_state =
        kafka.at("metadata.annotations").and_then(|all| all.get_text("strimzi.io/kraft"));
    // With KRaft enabled, a leftover `spec.zookeeper` is ignored.
    let zookeeper = if kraft_state == Some("enabled") { None } else { kafka.at("spec.zookeeper") };
    let version =
        kafka.text_at("spec.kafka.version").and_then(DetectedVersion::parse).unwrap_or_else(|| {
            let message = "the operator chooses the Kafka version";
            importer.unknown(Fact::Version, &location, message, "set `spec.kafka.version`");
            if zookeeper.is_some() {
                DetectedVersion::assumed(3, 9, 1)
            } else {
                DetectedVersion::ASSUMED_KAFKA
            }
        });
    let settings = kafka_settings(importer, kafka, version);

    let mut pools = Vec::new();
    for pool in resources.of_kind("KafkaNodePool").filter(|pool| belongs_to(pool, kafka)) {
        if cluster_label(pool).is_some() {
            let span = &pool.at("metadata.name").unwrap_or(pool).span;
            importer.validate::<HostName>(name_of(pool), span);
            resources.mark_used(pool);
            pools.push(pool);
        } else {
            let message = format!(
                "Strimzi ignores pool `{}` because it has no `strimzi.io/cluster` label",
                name_of(pool)
            );
            let span = &pool.at("metadata").unwrap_or(pool).span;
            importer.unknown(Fact::Nodes, span, message, "add the label, or omit the pool");
        }
    }
    check_pools(importer, kafka, &pools, zookeeper.is_some());

    let mut pods = Pods::default();
    for pool in &pools {
        add_pool(importer, &mut pods, kafka, Some(pool), &settings);
    }
    if pools.is_empty() && zookeeper.is_some() {
        add_pool(importer, &mut pods, kafka, None, &settings);
    }
    if let Some(zookeeper) = zookeeper {
        add_zookeepers(importer, &mut pods, kafka, zookeeper);
    }

    let mut declared = DeclaredCluster::new(version, location);
    if let Some(name) = importer.validate(name, &kafka.at("metadata.name").unwrap_or(kafka).span) {
        declared.platform.kind = PlatformKind::Strimzi { name, has_node_pools: !pools.is_empty() };
    }
    declared.platform.namespace = namespace_of(importer, kafka);

    let mut rack = kafka.at("spec.kafka.rack");
    if let Some(other) = rack.take_if(|rack| !is_zone_label(rack.text_at("topologyKey"))) {
        let message =
            "the rack label is not a zone label: assuming replica placement without rack awareness";
        importer.assume(&other.span, message);
    }
    pods.schedule(importer, &mut declared, rack.is_some());

    if !importer.errors.is_empty() {
        return None;
    }
    if !declared.has_quorum() || !declared.nodes.iter().any(|node| node.role.is_broker()) {
        let message = format!("no file describes the brokers or the controllers of `{name}`");
        let help = "pass all of its `KafkaNodePool` resources too";
        importer.refuse(
            FindingCode::NoCluster,
            &kafka.at("metadata").unwrap_or(kafka).span,
            message,
            "",
            help,
        );
        return None;
    }

    if let Some(rack) = rack {
        let origin = importer.origin(&rack.span);
        for node in &mut declared.nodes {
            node.use_zone_as_rack(&origin);
        }
    }

    let mut cluster = declared.build(importer);
    for topic in resources.of_kind("KafkaTopic").filter(|topic| belongs_to(topic, kafka)) {
        resources.mark_used(topic);
        add_topic(importer, topic, &mut cluster);
    }
    Some(cluster)
}

/// Records an unknown if the files show that these are not the pools that the operator uses.
fn check_pools(
    importer: &mut Importer<'_>,
    kafka: &YamlNode,
    pools: &[&YamlNode],
    has_zookeeper: bool,
) {
    let annotations = kafka.at("metadata.annotations");
    let are_enabled =
        annotations.and_then(|all| all.get_text("strimzi.io/node-pools")) == Some("enabled");
    let mut listed = kafka.items_at("status.kafkaNodePools").iter();
    let lacks_pool =
        listed.any(|entry| pools.iter().all(|pool| Some(name_of(pool)) != entry.text_at("name")));
    if lacks_pool || (are_enabled && pools.is_empty()) {
        let message = "the cluster has node pools that no file describes";
        importer.unknown(Fact::Nodes, &kafka.span, message, "pass all `KafkaNodePool` resources");
    } else if has_zookeeper && !are_enabled && !pools.is_empty() {
        let message = "the operator may ignore the node pools";
        let help = "add the annotation `strimzi.io/node-pools: enabled`, or omit the pools";
        importer.unknown(Fact::Nodes, &kafka.span, message, help);
    }
}

fn choose_cluster<'r>(
    importer: &mut Importer<'_>,
    resources: &'r Resources,
    only: Option<&str>,
) -> Option<&'r YamlNode> {
    let all: Vec<&YamlNode> = resources.of_kind("Kafka").collect();
    let [_, second, ..] = all[..] else { return all.first().copied() };
    let chosen = all.iter().find(|kafka| Some(name_of(kafka)) == only);
    if chosen.is_none() {
        let names: Vec<&str> = all.iter().map(|kafka| name_of(kafka)).collect();
        let message = format!("these files describe several clusters: {}", join_names(&names));
        let help = format!("choose one: `--only {}`", names[0]);
        importer.refuse(
            FindingCode::IncompleteFiles,
            &second.span,
            message,
            "second cluster",
            help,
        );
    }
    chosen.copied()
}

pub(super) fn cluster_label(resource: &YamlNode) -> Option<&str> {
    resource.at("metadata.labels")?.get_text("strimzi.io/cluster")
}

/// Whether a resource belongs to this cluster. It is assumed to belong unless its label or
/// namespace differs. Topics may be in another namespace.
fn belongs_to(resource: &YamlNode, kafka: &YamlNode) -> bool {
    if kind_of(resource) == "KafkaNodePool" && !share_namespace(resource, kafka) {
        return false;
    }
    cluster_label(resource).is_none_or(|label| label == name_of(kafka))
}

/// Reads a template's `pod` section and adds the labels that the operator sets (`Labels`).
fn pod_template(
    importer: &mut Importer<'_>,
    kafka: &YamlNode,
    component: &str,
    pod: Option<&YamlNode>,
) -> PodTemplate {
    let mut template = PodTemplate::read(importer, pod);
    template.add_labels(kafka.at("metadata.labels"));
    template.add_labels(pod.and_then(|pod| pod.at("metadata.labels")));
    let cluster = name_of(kafka);
    for (key, value) in [
        ("app.kubernetes.io/instance", cluster),
        ("app.kubernetes.io/managed-by", "strimzi-cluster-operator"),
        ("app.kubernetes.io/name", component),
        ("app.kubernetes.io/part-of", &format!("strimzi-{cluster}")),
        ("strimzi.io/cluster", cluster),
        ("strimzi.io/component-type", component),
        ("strimzi.io/kind", "Kafka"),
        ("strimzi.io/name", &format!("{cluster}-{component}")),
    ] {
        template.set_label(key, value);
    }
    template
}

/// Whether Strimzi ignores this key in `spec.kafka.config`.
pub fn is_reserved_by_strimzi(key: &str, is_kafka_4: bool) -> bool {
    let is_exception =
        has_prefix(key, EXCEPTIONS) || (is_kafka_4 && has_prefix(key, EXCEPTIONS_SINCE_0_48));
    has_prefix(key, FORBIDDEN_PREFIXES) && !is_exception
}

/// `prefixes` are separated by spaces.
fn has_prefix(key: &str, prefixes: &str) -> bool {
    prefixes.split(' ').any(|prefix| key.starts_with(prefix))
}

/// The settings shared by brokers and controllers, excluding those that the operator drops.
fn kafka_settings(
    importer: &mut Importer<'_>,
    kafka: &YamlNode,
    version: DetectedVersion,
) -> Vec<Property> {
    let is_kafka_4 = version.is_at_least(4, 0);
    let config = kafka.at("spec.kafka.config");
    for (key, value) in config.map_or(&[][..], YamlNode::entries) {
        let reason = if is_reserved_by_strimzi(&key.text, is_kafka_4) {
            "Strimzi does not pass it to Kafka"
        } else if is_generated_key(&key.text) {
            "addresses and security are not simulated"
        } else {
            continue;
        };
        importer.ignore("", &key.text, value.text().unwrap_or_default(), &key.span, reason);
    }
    let mut settings = read_settings(importer, config);
    settings.retain(|line| !is_reserved_by_strimzi(&line.key, is_kafka_4));
    settings
}

/// Adds the pods of a node pool, or of `spec.kafka` for a cluster that predates node pools.
fn add_pool(
    importer: &mut Importer<'_>,
    pods: &mut Pods,
    kafka: &YamlNode,
    pool: Option<&YamlNode>,
    settings: &[Property],
) {
    let common = kafka.at("spec.kafka").unwrap_or(kafka);
    let spec = pool.and_then(|pool| pool.at("spec")).unwrap_or(common);
    // Strimzi 0.49 merges the two templates by property (proposal 118), and is required by the v1
    // API and by Kafka 4.2. Before, a pool's template replaced that of the cluster.
    let version = common.get_text("version").and_then(|text| text.parse::<cluster::Version>().ok());
    let merges = kafka.get_text("apiVersion") == Some("kafka.strimzi.io/v1")
        || version.is_some_and(|version| version.is_at_least(4, 2));
    let inherits = merges || spec.at("template").is_none();
    let pod = spec.at("template.pod").or(common.at("template.pod").filter(|_| inherits));
    let mut template = pod_template(importer, kafka, "kafka", pod);
    let storage = spec.at("storage").or(common.at("storage"));
    if !storage.is_some_and(has_known_type) {
        let message = "the files do not show whether the pods keep their data";
        importer.unknown(Fact::Platform, &spec.span, message, "set `storage`");
    }
    template.keeps_data = is_persistent(storage);
    template.disk_size = storage.and_then(disk_size);

    let roles = spec.items_of("roles").iter().filter_map(|role| role.text());
    let role = DeclaredRole::of(roles);
    if pool.is_some() && (role.is_none() || spec.at("replicas").is_none()) {
        let message = "a node pool has no known `roles`, or no `replicas`";
        importer.unknown(Fact::Nodes, &spec.span, message, "set both");
    }
    let role = role.unwrap_or(DeclaredRole::Broker);
    template.add_labels(pool.and_then(|pool| pool.at("metadata.labels")));
    template.set_label("strimzi.io/pool-name", pool.map_or("kafka", name_of));
    template.set_label("strimzi.io/broker-role", &role.is_broker().to_string());
    template.set_label("strimzi.io/controller-role", &role.is_controller().to_string());

    let location = importer.location(&spec.at("replicas").unwrap_or(spec).span);
    let count = read_count(importer, spec, "replicas").unwrap_or_default();
    let taken: Vec<i32> = pods.nodes().map(|node| node.id).collect();
    let mut ids: Vec<i32> = Vec::new();
    // Once the wanted ids are used up, pods get the lowest free ids.
    for id in pool.map(wanted_ids).unwrap_or_default().into_iter().chain(0..) {
        if ids.len() == count {
            break;
        }
        if !taken.contains(&id) && !ids.contains(&id) {
            ids.push(id);
        }
    }

    let prefix = sanitize_name(&format!("{}-{}", name_of(kafka), pool.map_or("kafka", name_of)));
    let nodes = ids.into_iter().map(|id| DeclaredNode {
        settings: settings.to_vec(),
        ..DeclaredNode::new(format!("{prefix}-{id}"), id, role, &location)
    });
    pods.add(template, nodes.collect());
}

/// The pool's current node ids, followed by the ids in `strimzi.io/next-node-ids` (`[3, 10-19]`).
fn wanted_ids(pool: &YamlNode) -> Vec<i32> {
    let given = pool.items_at("status.nodeIds").iter().filter_map(|id| id.text()?.parse().ok());
    let mut ids: Vec<i32> = given.collect();
    let annotations = pool.at("metadata.annotations");
    let next = annotations.and_then(|all| all.get_text("strimzi.io/next-node-ids"));
    for range in next.unwrap_or_default().trim().trim_matches(['[', ']']).split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        if let (Ok(first), Ok(last)) = (first.trim().parse::<i32>(), last.trim().parse()) {
            ids.extend((first..=last).take(NODES_MAX));
        }
    }
    ids
}

fn is_persistent(storage: Option<&YamlNode>) -> bool {
    let Some(storage) = storage else { return true };
    storage.text_at("type") != Some("ephemeral")
        && storage.items_of("volumes").iter().all(|volume| is_persistent(Some(volume)))
}

/// False if the resource shows that the cluster may differ from its `spec`.
fn is_in_force(resource: &YamlNode) -> bool {
    let annotation = |name| resource.at("metadata.annotations")?.get_text(name);
    let conditions = resource.items_at("status.conditions");
    let is_ready = conditions.iter().any(|condition| {
        condition.text_at("type") == Some("Ready") && condition.text_at("status") == Some("True")
    });
    (is_ready || conditions.is_empty())
        && annotation("strimzi.io/managed") != Some("false")
        && annotation("strimzi.io/pause-reconciliation") != Some("true")
}

fn has_known_type(storage: &YamlNode) -> bool {
    matches!(storage.text_at("type"), Some("ephemeral" | "persistent-claim" | "jbod"))
        && storage.items_of("volumes").iter().all(|volume| has_known_type(volume))
}

/// The size of the storage, unless it has several volumes, which fill up independently.
fn disk_size(storage: &YamlNode) -> Option<u64> {
    match storage.items_of("volumes") {
        [] => cluster::parse_size(storage.text_at("size")?),
        [only] => disk_size(only),
        _ => None,
    }
}

fn add_zookeepers(importer: &mut Importer<'_>, pods: &mut Pods, kafka: &YamlNode, spec: &YamlNode) {
    let cluster = name_of(kafka);
    let location = importer.location(&spec.span);
    let message = "Strimzi 0.45 is the last release that supports ZooKeeper mode";
    importer.report(
        Warning,
        FindingCode::NoZooKeeperSupport,
        &location,
        "",
        message,
        "migrate the cluster to KRaft before you upgrade",
    );

    let mut template = pod_template(importer, kafka, "zookeeper", spec.at("template.pod"));
    template.keeps_data = is_persistent(spec.at("storage"));

    let mut settings = read_settings(importer, spec.at("config"));
    for (key, value) in ZOOKEEPER_DEFAULTS {
        if settings.iter().all(|line| line.key != key) {
            settings.push(Property::new(key, value, Origin::Default("Strimzi".to_owned())));
        }
    }

    let count = read_count(importer, spec, "replicas").unwrap_or_default();
    let nodes = (0..).take(count).map(|index| {
        let name = sanitize_name(&format!("{cluster}-zookeeper-{index}"));
        let node = DeclaredNode::new(name, index + 1, DeclaredRole::ZooKeeper, &location);
        DeclaredNode { settings: settings.clone(), ..node }
    });
    pods.add(template, nodes.collect());
}

fn topic_default(cluster: &Cluster, key: &str) -> Option<i16> {
    cluster.deciding_node(key)?.property(key)?.value.trim().parse().ok()
}

/// Adds a `KafkaTopic`. Omitted fields use the cluster defaults.
pub(super) fn add_topic(importer: &mut Importer<'_>, topic: &YamlNode, cluster: &mut Cluster) {
    let name = topic.text_at("spec.topicName").unwrap_or(name_of(topic));
    let mut draft = TopicDraft::new(name, topic.at("metadata.name").unwrap_or(topic).span.clone());
    if !is_in_force(topic) {
        let message = format!("the operator has not applied the resource of topic {name}");
        importer.unknown(Fact::Topic(name.to_owned()), &topic.span, message, SNAPSHOT_HELP);
    }
    let partitions = read_number(importer, topic, "spec.partitions");
    let factor = read_number(importer, topic, "spec.replicas");
    draft.partitions =
        partitions.or(topic_default(cluster, "num.partitions").map(i32::from)).or(Some(1));
    draft.factor = factor.or(topic_default(cluster, "default.replication.factor")).or(Some(1));
    draft.read_config(importer, topic.at("spec.config"));
    add_topic_draft(importer, draft, cluster);
}
