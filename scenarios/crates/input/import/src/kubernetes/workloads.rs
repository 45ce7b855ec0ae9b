//! Imports StatefulSets and Deployments that run Kafka or ZooKeeper, whether hand-written or
//! rendered by `helm template`. Settings come from environment variables, assignments in commands,
//! and a `server.properties` in a ConfigMap. Scripts are not executed.

use std::ops::Range;

use broker::config::is_broker_key;
use cluster::{Cluster, PlatformKind, Property};
use machine::SortedMap;
use report::finding_code::FindingCode;
use report::origin::Origin;

use super::pods::{PodTemplate, Pods};
use super::{Resources, name_of, namespace_of};
use crate::declared::{
    ASSUMED_QUORUM_SIZE, DeclaredCluster, DeclaredNode, DeclaredRole, GENERATED_ID, SNAPSHOT_HELP,
    is_generated_key, read_count, read_settings,
};
use crate::image::{DetectedVersion, Image, ImageSoftware, Vendor};
use crate::images::{dotted_key, shipped_replication_settings};
use crate::imported::ListedController;
use crate::importer::{Importer, Located, sanitize_name};
use crate::yaml::YamlNode;

/// A placeholder for a value that is known only at run time.
const UNKNOWN: &str = "$(unknown)";

/// The container of a StatefulSet or Deployment that runs a server.
struct ServerWorkload<'r> {
    resource: &'r YamlNode,
    /// The pod `spec`.
    spec: &'r YamlNode,
    container: &'r YamlNode,
    image: Image,
    /// The `data` of each ConfigMap that is mounted as a volume.
    files: Vec<&'r YamlNode>,
    variables: SortedMap<String, Located<String>>,
    /// The names of ConfigMaps that `envFrom` references but that were not provided.
    missing_config_maps: Vec<&'r YamlNode>,
}

pub(super) fn import(importer: &mut Importer<'_>, resources: &Resources) -> Option<Cluster> {
    let all = resources.of_kind("StatefulSet").chain(resources.of_kind("Deployment"));
    let workloads: Vec<_> =
        all.filter_map(|resource| ServerWorkload::find(resource, resources)).collect();
    let (servers, brokers): (Vec<_>, Vec<_>) =
        workloads.iter().partition(|workload| workload.image.server == ImageSoftware::ZooKeeper);
    let Some(first) = brokers.first() else {
        if importer.errors.is_empty()
            && let Some(resource) = resources.0.first()
        {
            let message =
                "no StatefulSet, Deployment or `Kafka` resource in these files runs Kafka";
            importer.refuse(
                FindingCode::NoCluster,
                &resource.at("kind").unwrap_or(resource).span,
                message,
                "",
                SNAPSHOT_HELP,
            );
        }
        return None;
    };

    let mut pods = Pods::default();
    for workload in &brokers {
        workload.add_kafka_pods(importer, &mut pods)?;
    }
    let settings = pods.nodes().next().map(|node| node.settings.clone()).unwrap_or_default();
    let has_controllers = pods.nodes().any(|node| node.role.is_controller());
    let is_kraft = has_controllers || value_of(&settings, "process.roles").is_some();
    if !is_kraft {
        for workload in &servers {
            workload.add_zookeeper_pods(importer, &mut pods);
        }
    }

    let location = importer.location(&first.image_span());
    let version = match first.image.kafka_version() {
        version if is_kraft && version.is_assumed() && !version.is_at_least(3, 0) => {
            DetectedVersion::LATEST_KAFKA
        }
        version => version,
    };
    let mut declared = DeclaredCluster::new(version, location.clone());
    declared.platform.kind = PlatformKind::Workloads;
    declared.platform.namespace = namespace_of(importer, first.resource);
    declared.has_dynamic_voters = version.is_at_least(3, 9)
        && value_of(&settings, "controller.quorum.voters").is_none()
        && value_of(&settings, "controller.quorum.bootstrap.servers").is_some();
    pods.schedule(importer, &mut declared, false);

    let message = "pod addresses and start scripts are not checked: all pods are assumed to \
         start and to reach each other";
    importer.assume(&location, message);

    let voters = value_of(&settings, "controller.quorum.voters").filter(|list| !list.contains('$'));
    let listed = voters.map(|list| list.split(',').count());
    let controllers = declared.nodes.iter().filter(|node| node.role.is_controller()).count();
    if has_controllers && listed.is_some_and(|listed| listed != controllers) {
        let message = format!(
            "the number of controller pods ({controllers}) does not match \
             `controller.quorum.voters`"
        );
        importer.refuse(
            FindingCode::UnsimulatedBroker,
            &first.image_span(),
            message,
            "",
            SNAPSHOT_HELP,
        );
    }

    if !declared.has_quorum() {
        let servers = value_of(&settings, "zookeeper.connect").map(|list| list.split(',').count());
        let (role, count, noun) = if is_kraft {
            (DeclaredRole::Controller, listed.unwrap_or(ASSUMED_QUORUM_SIZE), "the controllers")
        } else {
            (DeclaredRole::ZooKeeper, servers.unwrap_or(1), "ZooKeeper")
        };
        declared.add_quorum(role, count);
        importer.assume(
            &location,
            format!(
                "no file for {noun}: assuming a node count of {count}, based on the broker settings"
            ),
        );
    }

    if !importer.errors.is_empty() {
        return None;
    }
    let mut cluster = declared.build(importer);
    resources.add_topics(importer, &mut cluster);
    Some(cluster)
}

fn value_of<'p>(settings: &'p [Property], key: &str) -> Option<&'p str> {
    let line = settings.iter().rfind(|line| line.key == key);
    line.map(|line| line.value.trim()).filter(|value| !value.is_empty())
}

impl<'r> ServerWorkload<'r> {
    fn find(resource: &'r YamlNode, resources: &'r Resources) -> Option<Self> {
        let spec = resource.at("spec.template.spec")?;
        let files: Vec<_> = spec
            .items_of("volumes")
            .iter()
            .filter_map(|volume| resources.config_map(volume.text_at("configMap.name")?))
            .collect();
        spec.items_of("containers").iter().find_map(|container| {
            let mut image = Image::parse(container.text_at("image")?);
            let mut words = container.items_of("command").iter().filter_map(|word| word.text());
            if words.any(|word| word.contains("zookeeper-server-start")) {
                image.server = ImageSoftware::ZooKeeper;
            }
            let mut workload = Self {
                resource,
                spec,
                container,
                image,
                files: files.clone(),
                variables: SortedMap::new(),
                missing_config_maps: Vec::new(),
            };
            workload.read_variables(resources);
            if workload.is_server() { Some(workload) } else { None }
        })
    }

    fn image_span(&self) -> Range<usize> {
        self.container.at("image").unwrap_or(self.container).span.clone()
    }

    fn read_variables(&mut self, resources: &Resources) {
        let mut set = |name: &str, value: Option<&str>, span: &Range<usize>| {
            let value = Located { value: value.unwrap_or(UNKNOWN).to_owned(), span: span.clone() };
            self.variables.insert(name.to_owned(), value);
        };

        // Later sources override earlier ones: `envFrom`, then `env`, then the scripts.
        for source in self.container.items_of("envFrom") {
            let data =
                source.text_at("configMapRef.name").and_then(|name| resources.config_map(name));
            if data.is_none()
                && let Some(name) = source.at("configMapRef.name")
            {
                self.missing_config_maps.push(name);
            }
            let prefix = source.text_at("prefix").unwrap_or_default();
            for (name, value) in data.map_or(&[][..], YamlNode::entries) {
                set(&format!("{prefix}{}", name.text), value.text(), &name.span);
            }
        }

        for variable in self.container.items_of("env") {
            let Some(name) = variable.text_at("name") else { continue };
            let value = match variable.at("valueFrom") {
                Some(source) => source.at("configMapKeyRef").and_then(|reference| {
                    let data = resources.config_map(reference.text_at("name")?)?;
                    data.get_text(reference.text_at("key")?)
                }),
                None => Some(variable.text_at("value").unwrap_or_default()),
            };
            set(name, value, &variable.span);
        }

        let words =
            self.container.items_of("command").iter().chain(self.container.items_of("args"));
        let entries = self.files.iter().flat_map(|data| data.entries());
        let scripts = entries.filter(|(name, _)| name.text.ends_with(".sh")).map(|(_, text)| text);
        for script in words.chain(scripts) {
            for word in script.text().unwrap_or_default().split([' ', '\n', ';', '&']) {
                let Some((name, value)) = word.split_once('=') else { continue };
                // Treat `--override KEY=VALUE` like the variable for that key.
                if name.starts_with("KAFKA_") || is_broker_key(name) {
                    let is_literal = !value.contains(['$', '`']);
                    set(name, is_literal.then(|| value.trim_matches(['"', '\''])), &script.span);
                }
            }
        }
    }

    /// Whether the container runs a server. Kafka images are also used for tools, Kafka Connect and
    /// exporters.
    fn is_server(&self) -> bool {
        let has_server_setting =
            self.variables.keys().filter_map(|name| self.key_of(name)).any(|key| {
                matches!(
                    &*key,
                    "process.roles" | "controller.quorum.voters" | "advertised.listeners"
                ) || (self.image.server == ImageSoftware::Kafka && key == "zookeeper.connect")
            });
        let has_command = self.container.at("command").is_some();
        self.image.server == ImageSoftware::ZooKeeper
            || has_server_setting
            || (self.image.server == ImageSoftware::Kafka
                && (self.file().is_some() || !has_command))
    }

    fn file(&self) -> Option<&'r YamlNode> {
        let mut entries = self.files.iter().flat_map(|data| data.entries());
        entries.find(|(name, _)| name.text.ends_with("server.properties")).map(|(_, text)| &**text)
    }

    /// The broker setting that a variable maps to.
    fn key_of(&self, variable: &str) -> Option<String> {
        let name = variable.strip_prefix("KAFKA_CFG_").or(variable.strip_prefix("KAFKA_"));
        let key = name.map_or(variable.to_owned(), dotted_key);
        if is_broker_key(&key) { Some(key) } else { None }
    }

    fn settings(&self, importer: &mut Importer<'_>) -> Vec<Property> {
        let mut settings = read_settings(importer, self.file());
        for name in &self.missing_config_maps {
            let text = name.text().unwrap_or_default();
            importer.leave_out(&name.span, format!("ConfigMap `{text}` was not provided"));
        }

        let has_variables = self.variables.keys().any(|name| self.key_of(name).is_some());
        let starts_with_shipped_file = match self.image.vendor {
            Vendor::Official => !has_variables,
            Vendor::Confluent => self.image.repository.ends_with("confluent-local"),
            vendor => vendor != Vendor::Unknown,
        };
        if self.file().is_none() && starts_with_shipped_file {
            let origin = Origin::Image { name: self.image.text.clone(), file: None };
            settings.extend(shipped_replication_settings(&origin));
        }

        for (name, Located { value, span }) in &self.variables {
            let Some(key) = self.key_of(name) else { continue };
            let is_unknown = value.contains('$');
            if is_unknown && !is_generated_key(&key) {
                let message =
                    format!("`{name}` is ignored because its value is known only at run time");
                importer.leave_out_setting(span, &key, message);
            } else if !value.is_empty() {
                settings.push(Property::new(&key, value, importer.origin(span)));
            }
        }
        settings
    }

    /// Adds this workload's Kafka pods. Returns `None` if their role cannot be determined.
    fn add_kafka_pods(&self, importer: &mut Importer<'_>, pods: &mut Pods) -> Option<()> {
        let settings = self.settings(importer);
        let setting = |key: &str| value_of(&settings, key);

        let is_combined_by_default = match self.image.vendor {
            Vendor::Official => setting("listeners").is_none(),
            Vendor::Confluent => self.image.repository.ends_with("confluent-local"),
            _ => self
                .variables
                .get("KAFKA_ENABLE_KRAFT")
                .is_some_and(|on| matches!(&*on.value, "yes" | "true")),
        };
        let role = match setting("process.roles") {
            Some(roles) => DeclaredRole::of(roles.split(',')),
            None if setting("zookeeper.connect").is_some() => Some(DeclaredRole::Broker),
            None if is_combined_by_default => Some(DeclaredRole::Combined),
            None => None,
        };
        let name = sanitize_name(name_of(self.resource));
        let Some(role) = role else {
            let message = format!("cannot determine `process.roles` for `{name}`");
            importer.refuse(
                FindingCode::UnsimulatedBroker,
                &self.image_span(),
                message,
                "",
                SNAPSHOT_HELP,
            );
            return None;
        };

        let voters = ListedController::all(&setting);
        let written_id = setting("node.id").or(setting("broker.id")).and_then(|id| id.parse().ok());
        let first_id = self.first_id().unwrap_or_else(|| {
            let kafka_nodes = pods.nodes().map(|node| node.id.saturating_add(1));
            kafka_nodes.max().unwrap_or_default()
        });
        let generates_ids = self.generates_ids(&settings);
        let mut nodes = self.nodes(importer, role);
        for (ordinal, node) in (0..).zip(&mut nodes) {
            let voter =
                voters.iter().find(|voter| voter.host.split('.').next() == Some(&node.name));
            let id = written_id.filter(|id| *id >= 0).or(voter.and_then(|voter| voter.id));
            node.id = match id {
                Some(id) => id,
                None if generates_ids => GENERATED_ID,
                None => first_id.saturating_add(ordinal),
            };
            node.settings.clone_from(&settings);
        }

        let default_directory = match self.image.vendor {
            Vendor::Official => Some("/tmp/kafka-logs"),
            Vendor::Confluent => Some("/var/lib/kafka/data"),
            Vendor::Bitnami => Some("/bitnami/kafka/data"),
            Vendor::Wurstmeister | Vendor::Debezium => Some("/kafka/data"),
            Vendor::Lenses | Vendor::Unknown => None,
        };
        let directory = setting("log.dirs").or(setting("log.dir")).or(default_directory);
        pods.add(
            self.template(importer, directory.filter(|directory| !directory.contains('$'))),
            nodes,
        );
        Some(())
    }

    /// Whether the brokers are in ZooKeeper mode, and nothing can have assigned their ids.
    fn generates_ids(&self, settings: &[Property]) -> bool {
        let id = value_of(settings, "node.id").or(value_of(settings, "broker.id"));
        let may_compute_id = self.image.vendor == Vendor::Unknown
            || ["command", "args"].iter().any(|key| self.container.get(key).is_some())
            || self.spec.get("initContainers").is_some()
            || self.variables.keys().any(|name| name.ends_with("_ID_COMMAND"));
        value_of(settings, "process.roles").is_none()
            && value_of(settings, "zookeeper.connect").is_some()
            && id.is_none_or(|id| id == "-1")
            && !may_compute_id
    }

    /// The first node id, which Bitnami's chart passes to the init container that writes the
    /// configuration.
    fn first_id(&self) -> Option<i32> {
        let variable = self
            .spec
            .items_of("initContainers")
            .iter()
            .flat_map(|container| container.items_of("env"))
            .find(|variable| variable.text_at("name") == Some("KAFKA_MIN_ID"))?;
        variable.text_at("value")?.parse().ok()
    }

    fn add_zookeeper_pods(&self, importer: &mut Importer<'_>, pods: &mut Pods) {
        let mut settings = Vec::new();
        for (key, suffix) in
            [("tickTime", "TICK_TIME"), ("initLimit", "INIT_LIMIT"), ("syncLimit", "SYNC_LIMIT")]
        {
            let found = self
                .variables
                .iter()
                .find(|(name, variable)| name.ends_with(suffix) && !variable.value.contains('$'));
            if let Some((_, variable)) = found {
                settings.push(Property::new(key, &variable.value, importer.origin(&variable.span)));
            }
        }
        let before = pods.nodes().filter(|node| node.role == DeclaredRole::ZooKeeper).count();
        let mut nodes = self.nodes(importer, DeclaredRole::ZooKeeper);
        for (id, node) in (1..).skip(before).zip(&mut nodes) {
            node.id = id;
            node.settings.clone_from(&settings);
        }
        pods.add(self.template(importer, self.transaction_log_directory()), nodes);
    }

    /// Where a ZooKeeper image keeps its transaction log, if that is not its data directory.
    fn transaction_log_directory(&self) -> Option<&str> {
        let image = self.container.text_at("image")?.split(':').next()?;
        let (variable, default) = match image.trim_start_matches("docker.io/") {
            "confluentinc/cp-zookeeper" => ("ZOOKEEPER_DATA_LOG_DIR", "/var/lib/zookeeper/log"),
            "zookeeper" | "library/zookeeper" => ("ZOO_DATA_LOG_DIR", "/datalog"),
            _ => return None,
        };
        // A custom command may write its own configuration.
        if self.container.get("command").is_some() {
            return None;
        }
        let path = self.variables.get(variable).map_or(default, |directory| &directory.value);
        if path.contains('$') { None } else { Some(path) }
    }

    /// The workload's pods, without ids or settings.
    fn nodes(&self, importer: &mut Importer<'_>, role: DeclaredRole) -> Vec<DeclaredNode> {
        let count = read_count(importer, self.resource, "spec.replicas").unwrap_or(1);
        let location = importer.location(&self.image_span());
        let name = sanitize_name(name_of(self.resource));
        (0..count)
            .map(|ordinal| DeclaredNode::new(format!("{name}-{ordinal}"), 0, role, &location))
            .collect()
    }

    /// Builds the pod template. If the data directory is unknown, any mounted volume claim is
    /// assumed to hold it.
    fn template(&self, importer: &mut Importer<'_>, directory: Option<&str>) -> PodTemplate {
        let mut claims: Vec<&str> = self
            .resource
            .items_at("spec.volumeClaimTemplates")
            .iter()
            .map(|claim| name_of(claim))
            .collect();
        for volume in self.spec.items_of("volumes") {
            if ["emptyDir", "configMap", "secret"].iter().all(|kind| volume.get(kind).is_none())
                && let Some(name) = volume.text_at("name")
            {
                claims.push(name);
            }
        }

        let keeps_data = self.container.items_of("volumeMounts").iter().any(|mount| {
            let path = mount.text_at("mountPath").unwrap_or_default().trim_end_matches('/');
            claims.contains(&mount.text_at("name").unwrap_or_default())
                && directory.is_none_or(|directory| crate::compose::is_within(directory, path))
        });

        let mut template = PodTemplate::read(importer, Some(self.spec));
        template.add_labels(self.resource.at("spec.template.metadata.labels"));
        template.keeps_data = keeps_data;
        if keeps_data && let [claim] = self.resource.items_at("spec.volumeClaimTemplates") {
            let size = claim.text_at("spec.resources.requests.storage");
            template.disk_size = size.and_then(cluster::parse_size);
        }
        template
    }
}
