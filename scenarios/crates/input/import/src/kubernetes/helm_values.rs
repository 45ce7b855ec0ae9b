//! Imports values for Bitnami's Kafka chart, with the defaults from its `values.yaml`. Up to
//! version 23 the chart has one StatefulSet. Since version 24 it has one for controllers and one
//! for brokers.

use std::rc::Rc;

use cluster::{Cluster, PlatformKind, Property};
use report::finding_code::FindingCode;
use report::origin::{Location, Origin};

use super::pods::{ANY_VALUE, PodTemplate, Pods, is_zone_label};
use crate::Source;
use crate::declared::{
    DeclaredCluster, DeclaredNode, DeclaredRole, SNAPSHOT_HELP, read_count, read_number,
    read_settings,
};
use crate::image::DetectedVersion;
use crate::images::dotted_key;
use crate::importer::{Importer, join_path, sanitize_name};
use crate::topics::{TopicDraft, add_topic_draft};
use crate::yaml::{self, YamlNode};
use crate::yaml_syntax::parse_file;

/// The values that map to broker settings up to chart version 23, with their defaults.
const OLD_SETTINGS: [(&str, &str, &str); 20] = [
    ("autoCreateTopicsEnable", "auto.create.topics.enable", "true"),
    ("defaultReplicationFactor", "default.replication.factor", "1"),
    ("deleteTopicEnable", "delete.topic.enable", "false"),
    ("logFlushIntervalMessages", "log.flush.interval.messages", "10000"),
    ("logFlushIntervalMs", "log.flush.interval.ms", "1000"),
    ("logRetentionBytes", "log.retention.bytes", "1073741824"),
    ("logRetentionCheckIntervalMs", "log.retention.check.interval.ms", "300000"),
    ("logRetentionHours", "log.retention.hours", "168"),
    ("logSegmentBytes", "log.segment.bytes", "1073741824"),
    ("maxMessageBytes", "message.max.bytes", "1000012"),
    ("numIoThreads", "num.io.threads", "8"),
    ("numNetworkThreads", "num.network.threads", "3"),
    ("numPartitions", "num.partitions", "1"),
    ("numRecoveryThreadsPerDataDir", "num.recovery.threads.per.data.dir", "1"),
    ("offsetsTopicReplicationFactor", "offsets.topic.replication.factor", "1"),
    ("socketReceiveBufferBytes", "socket.receive.buffer.bytes", "102400"),
    ("socketRequestMaxBytes", "socket.request.max.bytes", "104857600"),
    ("socketSendBufferBytes", "socket.send.buffer.bytes", "102400"),
    ("transactionStateLogMinIsr", "transaction.state.log.min.isr", "1"),
    ("transactionStateLogReplicationFactor", "transaction.state.log.replication.factor", "1"),
];

/// The value that controls a broker setting in Bitnami's chart up to version 23, if there is one.
pub fn old_chart_value(key: &str) -> Option<&'static str> {
    OLD_SETTINGS.iter().find(|(_, own, _)| *own == key).map(|(name, ..)| *name)
}

struct Chart<'v> {
    values: &'v YamlNode,
    /// The major version of the chart.
    version: u32,
    /// The prefix of the pod names.
    name: String,
    location: Location,
}

/// Later files override earlier ones, as with `helm -f … -f …`.
pub(crate) fn import_helm_values(
    importer: &mut Importer<'_>,
    sources: &[&Source],
) -> Option<Cluster> {
    let mut merged: Option<Rc<YamlNode>> = None;
    for source in sources {
        let base = importer.add_file(&source.name, &source.text);
        let root = parse_file(importer, base)?.swap_remove(0);
        // An umbrella chart nests the values under the dependency's name.
        let values = root.get("kafka").unwrap_or(&root);
        merged = Some(merged.map_or(values.clone(), |earlier| merge(&earlier, values)));
    }
    let values = &*merged?;
    let location = importer.location(&values.span);
    let version = version_in_chart_file(importer, sources[0]).unwrap_or_else(|| {
        let version = version_by_keys(values);
        let message = format!(
            "assuming that these values are for version {version} of Bitnami's Kafka chart"
        );
        importer.assume(
            &location,
            format!("{message}; pass the output of `helm template` to avoid this guess"),
        );
        version
    });
    let name = values.text_at("fullnameOverride").filter(|name| !name.is_empty());
    let name = sanitize_name(name.unwrap_or("kafka"));
    Chart { values, version, name, location }.import(importer)
}

fn merge(earlier: &Rc<YamlNode>, later: &Rc<YamlNode>) -> Rc<YamlNode> {
    if earlier.entries().is_empty() || later.entries().is_empty() {
        return later.clone();
    }
    let mut entries = earlier.entries().to_vec();
    for (key, value) in later.entries() {
        match entries.iter_mut().find(|(known, _)| known.text == key.text) {
            Some(entry) => *entry = (key.clone(), merge(&entry.1, value)),
            None => entries.push((key.clone(), value.clone())),
        }
    }
    YamlNode::map(entries, earlier.span.clone())
}

/// The Kafka chart's major version, from a `Chart.yaml` next to the values file.
fn version_in_chart_file(importer: &Importer<'_>, values: &Source) -> Option<u32> {
    let text = importer.read(&join_path(&values.name, "Chart.yaml"))?;
    let chart = yaml::parse(&text, 0).ok()?.pop()?;
    let mut charts = chart.items_of("dependencies").iter().chain([&chart]);
    let version =
        charts.find(|chart| chart.text_at("name") == Some("kafka"))?.text_at("version")?;
    version.trim_start_matches(['~', '^', '>', '=']).split('.').next()?.parse().ok()
}

/// The newest chart version that supports the keys in these values.
fn version_by_keys(values: &YamlNode) -> u32 {
    let has = |path: &str| values.at(path).is_some();
    let has_for_any_role =
        |key: &str| ["", "controller.", "broker."].iter().any(|role| has(&format!("{role}{key}")));
    let is_old = has("replicaCount") || OLD_SETTINGS.iter().any(|(key, ..)| has(key));
    if is_old && !has("controller") && !has("broker") {
        if has("kraft") { 23 } else { 21 }
    } else if has_for_any_role("overrideConfiguration") {
        32
    } else if ["extraConfig", "extraConfigYaml", "kraft", "zookeeper"]
        .into_iter()
        .any(has_for_any_role)
    {
        31
    } else {
        32
    }
}

impl Chart<'_> {
    fn import(&self, importer: &mut Importer<'_>) -> Option<Cluster> {
        let values = self.values;
        for key in ["existingConfigmap", "controller.existingConfigmap", "broker.existingConfigmap"]
        {
            if let Some(name) = values.at(key).filter(|name| name.text() != Some("")) {
                let message = "the settings are in a ConfigMap that was not provided";
                importer.refuse(
                    FindingCode::UnsimulatedBroker,
                    &name.span,
                    message,
                    "",
                    SNAPSHOT_HELP,
                );
            }
        }
        let is_kraft =
            self.version >= 32 || values.flag_at("kraft.enabled").unwrap_or(self.version >= 22);
        let mut pods = Pods::default();
        if self.version < 24 {
            let roles = values.text_at("kraft.processRoles").unwrap_or("broker,controller");
            let role = if is_kraft { DeclaredRole::of(roles.split(',')) } else { None };
            self.add_pods(importer, &mut pods, "", role.unwrap_or(DeclaredRole::Broker));
        } else {
            let is_dedicated = values.flag_at("controller.controllerOnly") == Some(true);
            if is_kraft {
                let role =
                    if is_dedicated { DeclaredRole::Controller } else { DeclaredRole::Combined };
                self.add_pods(importer, &mut pods, "controller", role);
            }
            self.add_pods(importer, &mut pods, "broker", DeclaredRole::Broker);
        }
        let has_zookeeper = values.flag_at("zookeeper.enabled").unwrap_or(self.version < 22);
        if has_zookeeper && !is_kraft {
            self.add_pods(importer, &mut pods, "zookeeper", DeclaredRole::ZooKeeper);
        }
        let tag = values.text_at("image.tag").and_then(DetectedVersion::parse);
        let mut declared =
            DeclaredCluster::new(tag.unwrap_or(self.default_kafka()), self.location.clone());
        declared.platform.kind = PlatformKind::Helm { chart: self.version };
        declared.has_dynamic_voters =
            self.version >= 32 && values.text_at("kraftVersion") != Some("0");
        let has_racks = values.flag_at("brokerRackAwareness.enabled") == Some(true)
            || values.text_at("brokerRackAssignment").is_some_and(|how| !how.is_empty());
        pods.schedule(importer, &mut declared, has_racks);
        if has_racks {
            let origin = Origin::File(self.location.clone());
            declared.nodes.iter_mut().for_each(|node| node.use_zone_as_rack(&origin));
        }
        let servers = values.at("externalZookeeper").and_then(|external| external.get("servers"));
        if let Some(servers) = servers.filter(|_| !is_kraft && !has_zookeeper) {
            let lists = servers.one_or_many().iter().filter_map(|list| list.text());
            let count = lists.flat_map(|list| list.split(',')).count();
            declared.add_quorum(DeclaredRole::ZooKeeper, count);
            importer.assume(
                &servers.span,
                format!("no file for ZooKeeper: assuming an ensemble of {count}"),
            );
        }
        if !declared.has_quorum() || !declared.nodes.iter().any(|node| node.role.is_broker()) {
            let message = "with these values, the chart deploys no brokers or no quorum";
            importer.refuse(
                FindingCode::NoCluster,
                &values.span,
                message,
                "",
                "pass the output of `helm template`",
            );
        }
        if !importer.errors.is_empty() {
            return None;
        }
        let mut cluster = declared.build(importer);
        self.add_topics(importer, &mut cluster);
        Some(cluster)
    }

    /// The `appVersion` of the chart.
    fn default_kafka(&self) -> DetectedVersion {
        let minor = match self.version {
            32.. => return DetectedVersion::assumed(4, 0, 0),
            31 => 9,
            30 => 8,
            27..30 => 7,
            26 => 6,
            23..26 => 5,
            21..23 => 4,
            ..21 => 3,
        };
        DetectedVersion::assumed(3, minor, 0)
    }

    /// Adds the pods described by the values under `key`, or by the top-level values if `key` is
    /// empty.
    fn add_pods(
        &self,
        importer: &mut Importer<'_>,
        pods: &mut Pods,
        key: &str,
        role: DeclaredRole,
    ) {
        let nothing = YamlNode::map(Vec::new(), self.values.span.clone());
        let own =
            if key.is_empty() { self.values } else { self.values.at(key).unwrap_or(&nothing) };
        let (default_count, default_id) = match key {
            "controller" => (3, 0),
            "broker" => (0, 100),
            "zookeeper" => (1, 1),
            _ => (1, 0),
        };
        let count = read_count(importer, own, "replicaCount").unwrap_or(default_count);
        let first_id: Option<i32> =
            read_number(importer, own, "minId").or(read_number(importer, own, "minBrokerId"));
        let template = self.template(importer, key, own);
        let settings =
            if role == DeclaredRole::ZooKeeper { Vec::new() } else { self.settings(importer, own) };
        let location = importer.location(&own.at("replicaCount").unwrap_or(own).span);
        let prefix = format!("{}-{key}", self.name);
        let node = |ordinal: i32| {
            let name = format!("{}-{ordinal}", prefix.trim_end_matches('-'));
            let id = first_id.unwrap_or(default_id).saturating_add(ordinal);
            DeclaredNode {
                settings: settings.clone(),
                ..DeclaredNode::new(name, id, role, &location)
            }
        };
        pods.add(template, (0..).take(count).map(node).collect());
    }

    /// Builds the pod template. The chart's affinity presets apply unless `affinity` is set.
    fn template(&self, importer: &mut Importer<'_>, key: &str, own: &YamlNode) -> PodTemplate {
        let mut template = PodTemplate::read(importer, Some(own));
        template.keeps_data = own.flag_at("persistence.enabled") != Some(false);
        template.disk_size = own.text_at("persistence.size").and_then(cluster::parse_size);
        let (name, component) = match key {
            "zookeeper" => (key, key),
            "controller" => ("kafka", "controller-eligible"),
            "broker" => ("kafka", key),
            _ => ("kafka", "kafka"),
        };
        template.add_labels(self.values.at("commonLabels"));
        template.add_labels(own.at("podLabels"));
        template.set_label("app.kubernetes.io/instance", ANY_VALUE);
        template.set_label("app.kubernetes.io/name", name);
        template.set_label("app.kubernetes.io/part-of", name);
        template.set_label("app.kubernetes.io/component", component);
        if !own.entries_of("affinity").is_empty() {
            return template;
        }
        if own.text_at("podAntiAffinityPreset") == Some("hard") {
            template.avoid_machines_with("app.kubernetes.io/component", component);
        }
        if own.text_at("nodeAffinityPreset.type") == Some("hard")
            && is_zone_label(own.text_at("nodeAffinityPreset.key"))
        {
            let zones = own.items_at("nodeAffinityPreset.values").iter();
            template.allowed_zones = zones.filter_map(|zone| Some(zone.text()?.into())).collect();
        }
        template
    }

    /// Collects the broker settings. Role-specific values override the values for all nodes.
    fn settings(&self, importer: &mut Importer<'_>, own: &YamlNode) -> Vec<Property> {
        let mut settings = Vec::new();
        // The image ignores settings in environment variables if a config file is mounted, which
        // the chart always does since version 24.
        let reads_variables =
            self.version < 24 && own.text_at("config").is_none_or(|text| text.trim().is_empty());
        for (name, key, default) in OLD_SETTINGS.into_iter().filter(|_| reads_variables) {
            let origin = match own.at(name) {
                Some(value) => importer.origin(&value.span),
                None => Origin::Default("Bitnami's chart".to_owned()),
            };
            // A leading underscore stops Helm from printing a large number with an exponent.
            let value = own.text_at(name).unwrap_or(default).trim_start_matches('_');
            settings.push(Property::new(key, value, origin));
        }
        let keys: &[&str] = match self.version {
            ..24 => &["config"],
            24..32 => &["config", "extraConfig", "extraConfigYaml"],
            32.. => &["config", "overrideConfiguration"],
        };
        for key in keys {
            for values in [self.values, own] {
                settings.extend(read_settings(importer, values.at(key)));
            }
        }
        for variable in own.items_of("extraEnvVars").iter().filter(|_| reads_variables) {
            let name = variable.text_at("name").and_then(|name| name.strip_prefix("KAFKA_CFG_"));
            if let (Some(name), Some(value)) = (name, variable.text_at("value")) {
                let origin = importer.origin(&variable.span);
                settings.push(Property::new(&dotted_key(name), value, origin));
            }
        }
        settings
    }

    /// Adds the provisioned topics. The provisioning job uses its own defaults rather than the
    /// broker defaults.
    fn add_topics(&self, importer: &mut Importer<'_>, cluster: &mut Cluster) {
        let Some(job) = self.values.at("provisioning") else { return };
        if job.flag_at("enabled") != Some(true) {
            return;
        }
        let partitions = read_number(importer, job, "numPartitions").or(Some(1));
        let factor = read_number(importer, job, "replicationFactor").or(Some(1));
        for topic in job.items_of("topics") {
            let Some(name) = topic.text_at("name") else { continue };
            let mut draft = TopicDraft::new(name, topic.span.clone());
            draft.partitions = read_number(importer, topic, "partitions").or(partitions);
            draft.factor = read_number(importer, topic, "replicationFactor").or(factor);
            draft.read_config(importer, topic.at("config"));
            add_topic_draft(importer, draft, cluster);
        }
    }
}
