//! The names defined by a scenario and its cluster, and the validation of all references to them.

use broker::config::PROTOCOL_VERSION;
use cluster::{Broker, Cluster};
use kafka_client::GroupProtocol;
use kafka_wire::Api;
use kafka_wire::id::TopicPartition;
use kafka_wire::release::KafkaRelease;
use kafka_wire::topic_names;
use machine::{SortedMap, SortedSet};
use report::diagnostic_code::ScenarioCode::{
    ConflictingValues, DuplicateName, InvalidClient, InvalidConfigValue, InvalidName, InvalidValue,
    NoBrokers, NoSession, NoVictims, NodeOnTwoHosts, NotABroker, OutOfRange, TooFewNodes,
    TooManyReplicas, UnavailableFeature, UnknownBroker, UnknownClient, UnknownHost, UnknownNode,
    UnknownPartition, UnknownState, UnknownStep, UnknownTopic, WrongWorkload,
};

use crate::Scenario;
use crate::check::references::{self, NameReference, Owner, ReferenceKind};
use crate::clients::client::ClientWorkload;
use crate::cluster::generated_nodes::ServerLists;
use crate::cluster::section::{ServerSource, nodes_matching};
use crate::expression::selector::{
    NameKind, NodeState, Selector, is_pattern, is_zone, matches_pattern,
};
use crate::syntax::file_context::{FileContext, Located, Span};
use crate::syntax::lexer::RESERVED;
use crate::timeline::admin::AdminToolCommand;
use crate::timeline::coverage_points::COVERAGE_POINTS;
use crate::timeline::request::DefaultSenders;
use crate::timeline::step::StepTime;

const MIGRATE_TO: &str = "add `migrate-to = { controllers = 3 }` to [cluster]";

/// All names that a scenario can use on a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScenarioNames {
    /// The ZooKeeper servers or KRaft controllers, in the order in which the cluster defines them.
    /// Combined nodes are also brokers.
    pub servers: Vec<String>,
    /// The KRaft controllers of a migrating cluster, in which `servers` are the ZooKeeper servers.
    /// Otherwise empty.
    pub migration_controllers: Vec<String>,
    /// The KRaft controllers that are not brokers.
    dedicated_controllers: Vec<String>,
    /// The brokers, in the order in which the cluster defines them.
    pub brokers: Vec<String>,
    /// The brokers by configured id. A misconfigured cluster may use an id more than once.
    brokers_by_id: SortedMap<i32, Vec<String>>,
    /// The clients, in the order in which the scenario declares them.
    pub clients: Vec<String>,
    /// The `java` clients among [`Self::clients`].
    pub java_clients: Vec<String>,
    /// The guest programs that a test adds.
    pub guests: Vec<String>,
    /// The nodes of the application.
    pub instances: Vec<String>,
    /// The topics, each with the maximum number of partitions it can have; `None` if unknown.
    /// Includes the cluster's topics, topics created by steps, the internal topics that consumer
    /// groups and transactions need and, if `auto.create.topics.enable` is set explicitly, topics
    /// that clients auto-create.
    pub topics: SortedMap<String, Option<i32>>,
    /// The topic of each producer and consumer, by client.
    client_topics: Vec<(String, String)>,
    /// Consumer group members, keyed both by group name and by the `id` of the entry that declares
    /// them.
    members: SortedMap<String, Vec<String>>,
    /// The nodes on each host: the hosts of the cluster, those in `[hosts]`, and one per client.
    pub hosts: SortedMap<String, Vec<String>>,
    /// The names in `[hosts]`.
    declared_hosts: SortedSet<String>,
    /// The nodes of each zone. The keys are written `zone(a)`.
    zones: SortedMap<String, Vec<String>>,
}

impl ScenarioNames {
    /// Collects only the names of the cluster's servers and brokers.
    pub fn of_cluster(cluster: &Cluster) -> Self {
        let servers = cluster.voters().into_iter().map(str::to_owned).collect();
        let brokers = cluster.brokers.iter().map(|broker| broker.name.clone()).collect();
        let controllers = if cluster.is_migrating() { &cluster.controllers[..] } else { &[] };
        let migration_controllers = controllers.iter().map(|node| node.name.clone()).collect();
        let dedicated_controllers =
            cluster.controllers.iter().map(|node| node.name.clone()).collect();
        let mut brokers_by_id: SortedMap<i32, Vec<String>> = SortedMap::new();
        for broker in &cluster.brokers {
            if let Some(id) = broker.id() {
                brokers_by_id.entry(id).or_default().push(broker.name.clone());
            }
        }
        Self {
            servers,
            migration_controllers,
            dedicated_controllers,
            brokers,
            brokers_by_id,
            ..Self::default()
        }
    }

    fn controllers(&self) -> &Vec<String> {
        if self.migration_controllers.is_empty() {
            &self.servers
        } else {
            &self.migration_controllers
        }
    }

    pub fn new(scenario: &Scenario, cluster: &Cluster) -> Self {
        let scenario = &*scenario.with_members();
        let mut names = Self {
            clients: scenario.clients.iter().map(|client| client.id.value.clone()).collect(),
            java_clients: scenario.java_clients().map(|(id, _)| id.value.clone()).collect(),
            guests: scenario.guests.iter().map(|guest| guest.value.clone()).collect(),
            topics: topics(scenario, cluster),
            declared_hosts: scenario.hosts.keys().cloned().collect(),
            ..Self::of_cluster(cluster)
        };

        for client in &scenario.clients {
            if let Some(topic) = client.work.topic() {
                names.client_topics.push((client.id.value.clone(), topic.to_owned()));
            }
            for name in client.member_of.as_deref().into_iter().chain(client.work.group()) {
                names.members.entry(name.to_owned()).or_insert_with(|| {
                    let members = scenario.clients.iter().filter(|member| member.belongs_to(name));
                    members.map(|member| member.id.value.clone()).collect()
                });
            }
        }
        if let Some(application) = &scenario.application {
            names.instances = application.nodes();
            names.members.insert(application.name.clone(), application.nodes());
        }

        for (zone, nodes) in cluster.nodes_by_zone() {
            names
                .zones
                .insert(format!("zone({zone})"), nodes.into_iter().map(Into::into).collect());
        }

        let servers = cluster.zookeepers.iter().map(|server| (&*server.host, &server.name));
        let brokers = cluster.controllers.iter().chain(&cluster.brokers);
        let brokers = brokers.map(|broker| (&*broker.host, &broker.name));
        let nodes = servers.chain(brokers).map(|(host, node)| (cluster.machine_of(host), node));
        let programs = names
            .clients
            .iter()
            .chain(&names.guests)
            .chain(&names.instances)
            .map(|program| (&**program, program));
        for (host, node) in nodes.chain(programs) {
            names.hosts.entry(host.to_owned()).or_default().push(node.clone());
        }

        // An entry of `[hosts]` replaces a machine with the same name.
        for (host, patterns) in &scenario.hosts {
            let nodes = patterns.iter().flat_map(|pattern| names.nodes(pattern)).collect();
            names.hosts.insert(host.clone(), nodes);
        }
        names
    }

    /// All nodes: servers, brokers, clients, guests and the application.
    pub fn all(&self) -> Vec<String> {
        let programs = self.clients.iter().chain(&self.guests).chain(&self.instances);
        self.cluster_nodes().chain(programs).cloned().collect()
    }

    /// All servers and brokers, without duplicates.
    pub fn cluster_nodes(&self) -> impl Iterator<Item = &String> {
        self.servers
            .iter()
            .filter(|server| !self.is_broker(server))
            .chain(&self.migration_controllers)
            .chain(&self.brokers)
    }

    /// The nodes that match a name or pattern. `zk-n` and `controller-n` are aliases for the nth
    /// server, `kafka-n` for the nth broker, and a group name for the group's members. Aliases are
    /// only used if no node matches by its own name.
    pub fn nodes(&self, pattern: &str) -> Vec<String> {
        let by_name: Vec<_> =
            self.all().into_iter().filter(|name| matches_pattern(pattern, name)).collect();
        if !by_name.is_empty() {
            return by_name;
        }
        if let Some(members) = self.members.get(pattern) {
            return members.clone();
        }
        let numbered =
            [("zk", &self.servers), ("controller", self.controllers()), ("kafka", &self.brokers)];
        let mut by_alias = Vec::new();
        for (kind, nodes) in numbered {
            for (number, node) in (1..).zip(nodes) {
                if matches_pattern(pattern, &format!("{kind}-{number}")) && !by_alias.contains(node)
                {
                    by_alias.push(node.clone());
                }
            }
        }
        by_alias
    }

    /// The Kafka clients and application instances among [`Self::nodes`].
    pub fn senders(&self, pattern: &str) -> Vec<String> {
        let mut nodes = self.nodes(pattern);
        nodes.retain(|node| {
            self.instances.contains(node)
                || self.java_clients.contains(node)
                || self.client_topics.iter().any(|(id, _)| id == node)
        });
        nodes
    }

    /// The senders that a request's `from` names. Servers only match if no client does, or if only
    /// servers use the API, so that `Fetch` from `*` does not include replication.
    pub fn senders_of(&self, pattern: &str, default: DefaultSenders) -> Vec<String> {
        if default == DefaultSenders::ZooKeeperServers {
            let mut servers = self.nodes(pattern);
            servers.retain(|node| {
                self.servers.contains(node)
                    && !self.dedicated_controllers.contains(node)
                    && !self.is_broker(node)
            });
            return servers;
        }
        let clients = self.senders(pattern);
        if default == DefaultSenders::Clients && (pattern == "*" || !clients.is_empty()) {
            return clients;
        }
        let mut nodes = self.nodes(pattern);
        // During a migration, controllers also use the APIs of brokers.
        let controllers = if pattern == "*" && default == DefaultSenders::Brokers {
            &self.migration_controllers
        } else {
            &self.dedicated_controllers
        };
        nodes.retain(|node| self.is_broker(node) || controllers.contains(node));
        nodes
    }

    /// The nodes that match a name, a pattern or a list of names.
    pub fn named(&self, selector: &Selector) -> Option<Vec<String>> {
        Some(match selector {
            Selector::Named(NameKind::Node, pattern) => self.nodes(pattern),
            Selector::Named(NameKind::Client, pattern) => self.clients(pattern),
            Selector::Named(NameKind::ClientWithSession, pattern) => {
                let mut clients = self.clients(pattern);
                clients.retain(|id| !self.client_topics.iter().any(|(client, _)| client == id));
                clients.retain(|id| !self.java_clients.contains(id));
                clients
            }
            Selector::Named(NameKind::Host, pattern) => self.on_hosts(&self.hosts(pattern)),
            Selector::Nodes(nodes) => nodes.clone(),
            Selector::Servers => self.servers.clone(),
            Selector::Controllers => self.controllers().clone(),
            Selector::Brokers => self.brokers.clone(),
            Selector::Broker(id) => self.brokers_by_id.get(id).cloned().unwrap_or_default(),
            Selector::Clients => self.clients.clone(),
            _ => return None,
        })
    }

    /// The nodes that a selector matches at any time in any run; `None` if that depends on the run.
    pub fn static_nodes(&self, selector: &Selector) -> Option<Vec<String>> {
        Some(match selector {
            Selector::Union(parts) => {
                let parts = parts.iter().map(|part| self.static_nodes(part));
                let all = parts.collect::<Option<Vec<_>>>()?.into_iter().flatten();
                all.collect::<SortedSet<_>>().into_iter().collect()
            }
            Selector::Difference(these, without) => {
                let without = self.static_nodes(without)?;
                let mut these = self.static_nodes(these)?;
                these.retain(|node| !without.contains(node));
                these
            }
            name => return self.named(name),
        })
    }

    /// The clients that match a name or pattern. If there are none, the clients that use the topic
    /// with this name, or else the members of this group.
    pub fn clients(&self, pattern: &str) -> Vec<String> {
        let by_name = matching(pattern, self.clients.iter());
        if !by_name.is_empty() {
            return by_name;
        }
        let on_topic = self.client_topics.iter().filter(|(_, topic)| topic == pattern);
        let on_topic: Vec<_> = on_topic.map(|(client, _)| client.clone()).collect();
        if !on_topic.is_empty() {
            return on_topic;
        }
        self.members.get(pattern).cloned().unwrap_or_default()
    }

    /// The hosts that match a name or pattern: those in `[hosts]`, or else those of the cluster.
    /// `zone(*)` matches the zones. No pattern matches the hosts of clients.
    pub fn hosts(&self, pattern: &str) -> Vec<String> {
        if is_zone(pattern) {
            return matching(pattern, self.zones.keys());
        }
        let declared = matching(pattern, self.declared_hosts.iter());
        if !declared.is_empty() {
            return declared;
        }
        let mut hosts = matching(pattern, self.hosts.keys());
        if is_pattern(pattern) {
            hosts.retain(|host| {
                !self.clients.contains(host)
                    && !self.guests.contains(host)
                    && !self.instances.contains(host)
            });
        }
        hosts
    }

    /// The nodes on these hosts.
    pub fn on_hosts(&self, hosts: &[String]) -> Vec<String> {
        hosts
            .iter()
            .filter_map(|host| self.hosts.get(host).or_else(|| self.zones.get(host)))
            .flatten()
            .cloned()
            .collect()
    }

    fn is_broker(&self, node: &String) -> bool {
        self.brokers.contains(node)
    }
}

fn matching<'n>(pattern: &str, names: impl Iterator<Item = &'n String>) -> Vec<String> {
    names.filter(|name| matches_pattern(pattern, name)).cloned().collect()
}

/// The topics of a scenario on this cluster, each with the maximum number of partitions.
fn topics(scenario: &Scenario, cluster: &Cluster) -> SortedMap<String, Option<i32>> {
    let mut topics: SortedMap<String, Option<i32>> = SortedMap::new();
    let mut grow = |topic: &str, partitions: i32| {
        let most = topics.entry(topic.to_string()).or_default();
        *most = Some(most.unwrap_or(0).max(partitions));
    };
    for topic in &cluster.topics {
        grow(&topic.name, topic.partitions);
    }
    for (_, admin) in scenario.admin_steps() {
        match &admin.command {
            AdminToolCommand::CreateTopic(topic) => grow(&topic.name, topic.partitions),
            AdminToolCommand::AddPartitions { topic, partitions } => grow(topic, *partitions),
            _ => {}
        }
    }

    for topic in scenario.steps.iter().filter_map(|step| step.action.kind.tool()?.defined_topic()) {
        topics.insert(topic.to_owned(), None);
    }

    // Kafka creates topics automatically by default. Here the setting must be explicit, because an
    // unknown topic is more likely to be a typo.
    let config = &scenario.cluster_section.kafka_config;
    if config.get("auto.create.topics.enable").is_some_and(|text| text.value == "true") {
        let written = scenario.clients.iter().flat_map(|client| client.work.written_topics());
        for topic in written.chain(scenario.clients.iter().filter_map(|client| client.work.topic()))
        {
            topics.entry(topic.to_string()).or_insert(None);
        }
    }

    let has_java_client = scenario.java_clients().next().is_some();
    if has_java_client || scenario.clients.iter().any(|client| client.work.is_transactional()) {
        topics.insert(broker::topic_names::TRANSACTION_STATE.to_owned(), None);
    }
    // The first member of a group makes a broker create this topic.
    if has_java_client || scenario.clients.iter().any(|client| client.work.group().is_some()) {
        topics.insert("__consumer_offsets".to_owned(), None);
    }
    topics
}

/// What an id names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdKind {
    Scenario,
    Host,
    Client,
    Step,
}

impl IdKind {
    fn noun(self) -> &'static str {
        match self {
            Self::Scenario => "scenario",
            Self::Host => "host",
            Self::Client => "client",
            Self::Step => "step",
        }
    }
}

/// Reports an invalid `id`. A valid id consists of letters, digits, `-` and `_`. A step id must
/// start with a letter, because `10s` would be parsed as a time.
pub(crate) fn check_id(kind: IdKind, id: &str, span: &Span, cx: &FileContext) {
    let is_step = kind == IdKind::Step;
    let has_valid_start = id.starts_with(|first: char| {
        first.is_ascii_alphabetic() || !is_step && first.is_ascii_digit()
    });
    let is_well_formed = has_valid_start
        && id.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_'));
    if !is_well_formed || RESERVED.contains(&id) {
        let report = cx.error(InvalidName, span, format!("invalid {} name `{id}`", kind.noun()));
        let first = if is_step { "a letter" } else { "a letter or a digit" };
        report.help(if is_well_formed {
            format!("`{id}` is a reserved word; choose another name")
        } else {
            format!("a name must start with {first} and contain only letters, digits, `-` and `_`")
        });
    }
}

/// Checks all names used in the scenario. Node names are only checked if the cluster is known.
///
/// `scenario` is the result of `declared.with_members()`.
pub fn check(
    declared: &Scenario,
    scenario: &Scenario,
    cluster: Option<&Cluster>,
    cx: &FileContext,
) {
    let mut programs = scenario.guests.clone();
    if let Some(application) = &scenario.application {
        for client in &scenario.clients {
            if let Some(topic) = client
                .work
                .written_topics()
                .find(|written| application.topics().any(|topic| topic == *written))
            {
                let message = format!(
                    "a client cannot write to `{topic}`, which is one of the application's topics"
                );
                cx.error(WrongWorkload, &client.id.span, message).help(
                    "use another topic; the simulator itself produces the application's `input`",
                );
            }
        }
        let names = [application.name.clone()].into_iter().chain(application.nodes());
        programs.extend(names.map(|value| Located { value, span: application.span.clone() }));
    }

    let clients: Vec<_> =
        scenario.clients.iter().map(|client| &client.id).chain(&programs).collect();
    check_ids(IdKind::Client, &clients, cx);
    check_ids(IdKind::Step, &scenario.steps.iter().map(|step| &step.id).collect::<Vec<_>>(), cx);

    // Guests have coverage points of their own.
    for step in declared.steps.iter().filter(|_| scenario.guests.is_empty()) {
        if let StepTime::CoveragePoint { name, .. } = &step.when
            && !COVERAGE_POINTS.contains(&name.as_str())
        {
            let message = format!("unknown coverage point `{}`", name.value);
            let report =
                || cx.error(InvalidValue, &name.span, message).suggest(name, COVERAGE_POINTS);
            cx.about(|| format!("step `{}`", step.id), || _ = report());
        }
    }

    let names = cluster.map(|cluster| ScenarioNames::new(scenario, cluster));
    if let (Some(names), Some(cluster)) = (&names, cluster) {
        let checker = NameChecker { scenario, names, cx };
        checker.check_hosts();
        check_zones(scenario, cluster, cx);
        check_protocols(scenario, cluster, cx);
        check_client_defaults(scenario, cluster, cx);
        if cluster.is_kraft() {
            checker.check_fits_kraft();
        }
        checker.check_cluster(cluster);
        checker.check_node_changes(cluster);
        checker.check_migration(cluster);
        checker.check_added_voters(cluster);
        for id in clients {
            let what = match &id.value {
                id if names.servers.contains(id) => "server",
                id if names.is_broker(id) => "broker",
                _ => continue,
            };
            cx.error(
                DuplicateName,
                &id.span,
                format!("`{}` is already the name of a {what}", id.value),
            )
            .help("choose another name");
        }
    }

    let names = names.unwrap_or_default();
    let checker = NameChecker { scenario, names: &names, cx };
    for reference in references::of_scenario(declared) {
        let check = || match cluster {
            Some(cluster) => checker.check(&reference, cluster),
            None => {
                checker.check_in_script(&reference);
            }
        };
        match reference.owner {
            Owner::Client(index) => {
                cx.about(|| format!("client `{}`", declared.clients[index].id), check);
            }
            Owner::Trigger(index) | Owner::Action(index) => {
                cx.about(|| format!("step `{}`", declared.steps[index].id), check);
            }
            Owner::Expected(_) | Owner::Other => check(),
        }
    }
}

/// Checks references from outside the scenario, such as those in a command-line option.
pub fn check_references(
    references: &[NameReference],
    scenario: &Scenario,
    cluster: &Cluster,
    cx: &FileContext,
) {
    let scenario = &*scenario.with_members();
    let checker = NameChecker { scenario, names: &ScenarioNames::new(scenario, cluster), cx };
    for reference in references {
        checker.check(reference, cluster);
    }
}

/// Reports clients that need a protocol that the cluster's Kafka version lacks. A real client would
/// fail with `UnsupportedVersionException`, or would not have the assignor.
fn check_protocols(scenario: &Scenario, cluster: &Cluster, cx: &FileContext) {
    for client in &scenario.clients {
        let transactions =
            client.work.producer().and_then(|producer| producer.transactions.as_ref());
        let protocol = match &client.work {
            ClientWorkload::Consume(consume) => consume.protocol.as_ref(),
            _ => None,
        };
        let (what, since, is_supported): (_, _, fn(&KafkaRelease) -> bool) = match protocol {
            _ if transactions.is_some_and(|config| config.version == Some(2)) => {
                ("transaction protocol version 2 (KIP-890)", "4.0", |release| {
                    release.has_api(Api::EndTxn, 5)
                })
            }
            Some(GroupProtocol::Consumer { .. }) => {
                ("the consumer protocol (KIP-848)", "4.0", |release| {
                    release.coordinators.is_new_group_coordinator
                })
            }
            Some(GroupProtocol::Cooperative) => {
                ("cooperative rebalancing (KIP-429)", "2.5", |release| {
                    release.clients.reads_without_coordinator
                })
            }
            _ => continue,
        };
        if let Some(broker) = cluster.brokers.iter().find(|broker| !is_supported(broker.release)) {
            let message = format!("Kafka {} does not support {what}", broker.release.name());
            let report = cx
                .error(ConflictingValues, &client.id.span, message)
                .label("required by this client");
            report.help(format!("set `kafka-version` to {since} or later"));
            return;
        }
    }
}

/// Reports client settings that Kafka rejects in combination with the defaults of its release.
fn check_client_defaults(scenario: &Scenario, cluster: &Cluster, cx: &FileContext) {
    let Some(broker) = cluster.brokers.first() else { return };
    let defaults = &broker.release.client_defaults;
    let line =
        scenario.source.kafka_versions.named().map_or(broker.release.into(), cluster::line_of);
    for client in &scenario.clients {
        for (scope, name, value) in client.work.properties_not_simulated() {
            if let Some(Err(message)) = scope.definition(name, line).map(|it| it.check(name, value))
            {
                cx.error(InvalidClient, &client.id.span, message)
                    .label("the client would not start");
            }
        }
        if let Some(produce) = client.work.producer()
            && defaults.limits_in_flight
            && produce.idempotent.is_none()
            && produce.properties.number::<u32>(&crate::clients::client::IN_FLIGHT) > Some(5)
        {
            cx.error(
                InvalidClient,
                &client.id.span,
                "an idempotent producer allows at most 5 requests in flight",
            )
            .label("the producer would not start")
            .help("set `in-flight` to at most 5, or set `idempotent = false`");
        }
        if let ClientWorkload::Consume(consume) = &client.work
            && let Some(between) =
                consume.properties.time(&crate::clients::client::HEARTBEAT_INTERVAL)
            && consume.properties.time(&crate::clients::client::GROUP_SESSION_TIMEOUT).is_none()
            && defaults.session_timeout <= between
        {
            let message = format!(
                "`session-timeout` must be greater than the heartbeat interval ({between})"
            );
            cx.error(OutOfRange, &client.id.span, message)
                .label("the consumer would not start")
                .help(format!(
                    "lower `heartbeat-interval`, or raise `session-timeout` (default: {})",
                    defaults.session_timeout
                ));
        }
    }
}

fn check_zones(scenario: &Scenario, cluster: &Cluster, cx: &FileContext) {
    let mut placed: SortedSet<String> = SortedSet::new();
    for pattern in scenario.cluster_section.zones.values().flatten() {
        let nodes = nodes_matching(cluster, std::iter::once(pattern.as_str()));
        if nodes.is_empty() {
            let report = cx.error(
                UnknownNode,
                &pattern.span,
                format!("no node `{}` in this cluster", pattern.value),
            );
            report.suggest(pattern, cluster.nodes().map(|(name, _)| name));
        } else if let Some(node) = nodes.iter().find(|node| placed.contains(*node)) {
            cx.error(DuplicateName, &pattern.span, format!("`{node}` is already in a zone"))
                .help("list each node in only one zone");
        }
        placed.extend(nodes);
    }
}

fn check_ids(kind: IdKind, ids: &[&Located<String>], cx: &FileContext) {
    let mut seen: SortedMap<&str, &Span> = SortedMap::new();
    for Located { value, span } in ids {
        check_id(kind, value, span, cx);
        if let Some(first) = seen.get(value.as_str()) {
            let report =
                cx.error(DuplicateName, span, format!("duplicate {} name `{value}`", kind.noun()));
            report
                .label("defined again here")
                .also(first, "first defined here")
                .help("rename one of them");
        } else {
            seen.insert(value, span);
        }
    }
}

/// Validates the references of a scenario and reports errors.
struct NameChecker<'s> {
    scenario: &'s Scenario,
    names: &'s ScenarioNames,
    cx: &'s FileContext,
}

impl NameChecker<'_> {
    fn check(&self, reference: &NameReference, cluster: &Cluster) {
        let name = reference.name.as_str();
        let span = &reference.span;
        let names = self.names;
        if self.check_in_script(reference) {
            return;
        }

        match reference.kind {
            ReferenceKind::Node => self.check_node(name, span),
            ReferenceKind::NodeOrState if names.nodes(name).is_empty() => {
                let message = format!("`{name}` is neither a state nor a node");
                let all = names.all();
                let states = NodeState::ALL.iter().map(|(state, _)| *state);
                let words = states.chain(all.iter().map(String::as_str));
                self.cx.error(UnknownState, span, message).suggest(name, words);
            }
            ReferenceKind::Broker => self.check_broker(name, span),
            ReferenceKind::BrokerId(id) if !names.brokers_by_id.contains_key(&id) => {
                let ids: Vec<_> = names.brokers_by_id.keys().collect();
                let report = self.cx.error(UnknownNode, span, format!("no broker has the id {id}"));
                report.help(format!("the configured broker ids are {ids:?}"));
            }
            ReferenceKind::Sender if names.senders_of(name, DefaultSenders::Clients).is_empty() => {
                let message =
                    format!("`{name}` is not a Kafka client, a Kafka server or the application");
                let senders = names.senders("*");
                self.cx
                    .error(UnknownNode, span, message)
                    .suggest(name, senders.iter().map(String::as_str));
            }
            ReferenceKind::ZabSender
                if names.senders_of(name, DefaultSenders::ZooKeeperServers).is_empty() =>
            {
                self.cx.error(UnknownNode, span, format!("`{name}` is not a ZooKeeper server"));
            }
            ReferenceKind::Topic => self.check_topic(name, span),
            ReferenceKind::Partition => self.check_partition(name, span),
            ReferenceKind::PartitionNumber => {
                let topic = name.rsplit_once('-').map_or("", |(topic, _)| topic);
                if names.topics.contains_key(topic) {
                    self.check_partition(name, span);
                }
            }
            ReferenceKind::Host if is_zone(name) && names.hosts(name).is_empty() => {
                let report = self.cx.error(UnknownHost, span, format!("`{name}` matches no zone"));
                let report = report.label("unknown zone");
                if names.zones.is_empty() {
                    report.help(
                        "define zones with `zones` or `racks` in [cluster], or set `broker.rack`",
                    )
                } else {
                    report.suggest(name, names.zones.keys().map(String::as_str))
                };
            }
            ReferenceKind::Host if names.hosts(name).is_empty() => {
                let message = format!("no host `{name}` in this scenario");
                let report = self.cx.error(UnknownHost, span, message).label("unknown host");
                report.suggest(name, names.hosts.keys().map(String::as_str));
            }
            ReferenceKind::AnyOf(wanted) => {
                self.check_count(wanted, &names.nodes(name), reference);
            }
            ReferenceKind::AnyHostsOf(wanted) => {
                self.check_count(wanted, &names.hosts(name), reference);
            }
            ReferenceKind::MigrationWord if !cluster.is_migrating() => {
                let message = format!("`{name}` is only valid in a migration");
                self.cx.error(UnavailableFeature, span, message).help(MIGRATE_TO);
            }
            ReferenceKind::QuorumSynonym if cluster.is_migrating() => {
                let report = self.cx.error(
                    UnavailableFeature,
                    span,
                    format!("`{name}` is not valid in a migration, which has two quorums"),
                );
                report.help(
                    "for the KRaft quorum, use `controllers`, `controller.leader` or `kraft-epoch`",
                );
            }
            ReferenceKind::KRaftWord if !cluster.is_kraft() => {
                // A KRaft scenario that runs in ZooKeeper mode may still use KRaft-only keywords in
                // its expectations.
                let is_moved = self.scenario.cluster_section.is_moved_to(cluster);
                if !is_moved || reference.owner.step().is_some() {
                    let report = self.cx.error(
                        UnavailableFeature,
                        span,
                        format!("`{name}` is only valid in KRaft mode"),
                    );
                    report.help("define a KRaft cluster with `controllers = 3` in [cluster]");
                }
            }
            _ => {}
        }
    }

    /// Checks a reference to a step or client, which does not depend on the cluster. Returns
    /// `false` for other kinds of references.
    fn check_in_script(&self, reference: &NameReference) -> bool {
        match reference.kind {
            ReferenceKind::Step
            | ReferenceKind::StepWithVictims
            | ReferenceKind::StepWithPeers
            | ReferenceKind::StepWithPoint => {
                self.check_step(reference);
            }
            ReferenceKind::Client
            | ReferenceKind::ClientWithWorkload(_)
            | ReferenceKind::ClientWithSetting(_)
            | ReferenceKind::ClientWithSession => self.check_client(reference),
            // The consumer groups of the user's own code are only known at run time.
            ReferenceKind::Group
                if self.scenario.application.is_some()
                    || !self.scenario.guests.is_empty()
                    || self.scenario.java_clients().next().is_some() => {}
            ReferenceKind::Group => self.check_group(reference),
            _ => return false,
        }
        true
    }

    fn check_step(&self, reference: &NameReference) {
        let name = reference.name.as_str();
        let span = &reference.span;
        let steps = &self.scenario.steps;
        let Some(step) = steps.iter().find(|step| *step.id == name) else {
            let report =
                self.cx.error(UnknownStep, span, format!("no step `{name}` in this scenario"));
            report.label("unknown step").suggest(name, steps.iter().map(|step| step.id.as_str()));
            return;
        };

        if reference.kind == ReferenceKind::StepWithPoint
            && !matches!(step.when, StepTime::CoveragePoint { .. } | StepTime::Request { .. })
        {
            let report =
                self.cx.error(NoVictims, span, format!("step `{name}` has no trigger node"));
            report
                .also(&step.span, "defined here")
                .help("`trigger-node` needs a step with `on`, `request` or `response`");
            return;
        }

        let has_no_nodes = !step.action.kind.has_targets();
        let what = match reference.kind {
            ReferenceKind::StepWithVictims if has_no_nodes => "target nodes",
            ReferenceKind::StepWithPeers if step.action.peers.is_none() => "peers",
            _ => return,
        };
        let report = self.cx.error(NoVictims, span, format!("step `{name}` has no {what}"));
        report
            .also(&step.span, if has_no_nodes { "selects no nodes" } else { "has no `to`" })
            .help("refer to another step, or name the nodes directly");
    }

    fn check_group(&self, NameReference { name, span, .. }: &NameReference) {
        let groups: SortedSet<_> =
            self.scenario.clients.iter().filter_map(|client| client.work.group()).collect();
        if !groups.contains(&name.as_str()) {
            let report = self.cx.error(
                UnknownClient,
                span,
                format!("no consumer group `{name}` in this scenario"),
            );
            report.label("unknown group").suggest(name, groups);
        }
    }

    fn check_client(&self, reference: &NameReference) {
        let name = reference.name.as_str();
        let span = &reference.span;
        let clients = &self.scenario.clients;
        // The name is tried as a pattern of client ids, then as a topic, then as a group.
        let mut selected: Vec<_> =
            clients.iter().filter(|client| matches_pattern(name, &client.id)).collect();
        if selected.is_empty() {
            selected = clients.iter().filter(|client| client.work.topic() == Some(name)).collect();
        }
        if selected.is_empty() {
            selected = clients.iter().filter(|client| client.belongs_to(name)).collect();
        }

        let Some(first) = selected.first() else {
            let report =
                self.cx.error(UnknownClient, span, format!("no client `{name}` in this scenario"));
            let ids = clients.iter().map(|client| client.id.as_str());
            let topics: SortedSet<_> =
                clients.iter().filter_map(|client| client.work.topic()).collect();
            report.label("unknown client").suggest(name, ids.chain(topics));
            return;
        };

        if reference.kind == ReferenceKind::Client
            && let Some(java) = selected.iter().find(|client| client.work.java().is_some())
        {
            let message = format!("the operations of `java` client `{}` are not counted", java.id);
            self.cx.error(WrongWorkload, span, message).help("use its `expect-output` instead");
        }

        let mut workloads = selected.iter().map(|client| &client.work);
        let id = &first.id;
        let does = first.work.keyword();
        let (code, message) = match reference.kind {
            ReferenceKind::ClientWithWorkload(work)
                if !workloads.any(|workload| workload.keyword() == work) =>
            {
                (WrongWorkload, format!("client `{}` does not have a `{work}` workload", id.value))
            }
            ReferenceKind::ClientWithSetting(key)
                if !workloads.any(|workload| workload.has_setting(key)) =>
            {
                (WrongWorkload, format!("client `{}` does not set `{key}`", id.value))
            }
            ReferenceKind::ClientWithSession
                if !workloads.any(|workload| workload.is_zookeeper()) =>
            {
                (NoSession, format!("client `{}` has no ZooKeeper session", id.value))
            }
            _ => return,
        };

        let report = self.cx.error(code, span, message).also(&id.span, "defined here");
        report.help(format!(
            "this is a `{does}` client; name another client, or change its workload"
        ));
    }

    fn check_node(&self, name: &str, span: &Span) {
        if self.names.nodes(name).is_empty() {
            let message = if is_pattern(name) {
                format!("no node matches `{name}`")
            } else {
                format!("no node `{name}` in this scenario")
            };
            let report = self.cx.error(UnknownNode, span, message).label("unknown node");
            if matches!(name, "zookeepers" | "zookeeper" | "servers") {
                report.help("use `zk.servers` to select all ZooKeeper servers");
            } else {
                report.suggest(name, self.names.all().iter().map(String::as_str));
            }
        }
    }

    fn check_count(&self, wanted: u64, found: &[String], reference: &NameReference) {
        let count = found.len();
        let name = match reference.kind {
            ReferenceKind::AnyHostsOf(_) if !is_zone(&reference.name) => {
                format!("host({})", reference.name)
            }
            _ => reference.name.clone(),
        };
        if !found.is_empty() && wanted > count as u64 {
            let message = format!("cannot choose {wanted} of `{name}`, which matches only {count}");
            let report = self.cx.error(TooFewNodes, &reference.span, message).label("too few");
            report.help(format!("choose at most {count}; `{name}` matches {}", found.join(", ")));
        }
    }

    /// Checks that `name` is a broker, or a pattern that matches only brokers.
    fn check_broker(&self, name: &str, span: &Span) {
        let nodes = self.names.nodes(name);
        let is_good = !nodes.is_empty() && nodes.iter().all(|node| self.names.is_broker(node));
        if is_good || self.reports_no_brokers(span) {
            return;
        }
        let message = if !nodes.is_empty() {
            format!("`{name}` is not a broker")
        } else if is_pattern(name) {
            format!("no broker matches `{name}`")
        } else {
            format!("no broker `{name}` in this scenario")
        };
        let report = self.cx.error(NotABroker, span, message).label("not a broker");
        report.suggest(name, self.names.brokers.iter().map(String::as_str));
    }

    /// Checks that the topic exists at some time during the run.
    fn check_topic(&self, topic: &str, span: &Span) {
        let topics = &self.names.topics;
        if !topics.contains_key(topic) && !self.reports_no_brokers(span) {
            let message = format!("no topic `{topic}` in this scenario");
            let report = self.cx.error(UnknownTopic, span, message).label("unknown topic");
            report.suggest(topic, topics.keys().map(String::as_str));
        }
    }

    /// Checks that the partition exists at some time during the run.
    fn check_partition(&self, name: &str, span: &Span) {
        let Ok(TopicPartition { topic, partition }) = name.parse() else { return };
        match self.names.topics.get(&*topic) {
            None => self.check_topic(&topic, span),
            Some(Some(partitions)) if *partitions <= partition => {
                let message = format!("topic `{topic}` has no partition {partition}");
                let report =
                    self.cx.error(UnknownPartition, span, message).label("unknown partition");
                report.help(match partitions {
                    1 => format!("the only partition is `{topic}-0`"),
                    _ => format!("the partitions are `{topic}-0` to `{topic}-{}`", partitions - 1),
                });
            }
            Some(_) => {}
        }
    }

    /// Reports an error if there are no brokers. Returns whether it did.
    fn reports_no_brokers(&self, span: &Span) -> bool {
        if self.names.brokers.is_empty() {
            let report = self.cx.error(NoBrokers, span, "there are no brokers in this cluster");
            report.help("add `brokers = 3` to [cluster]");
        }
        self.names.brokers.is_empty()
    }

    /// Reports features that need ZooKeeper, and voter changes that do not target exactly one
    /// controller.
    fn check_fits_kraft(&self) {
        let section = &self.scenario.cluster_section;
        for client in self.scenario.clients.iter().filter(|client| client.work.is_zookeeper()) {
            let message = format!(
                "client `{}` uses ZooKeeper, which a KRaft cluster does not have",
                client.id
            );
            let report = self.cx.error(UnavailableFeature, &client.id.span, message);
            report.help("use a `produce` or `consume` workload, or a cluster in ZooKeeper mode");
        }

        if let Some(connect) = section.kafka_config.get("zookeeper.connect") {
            let message = "the scenario sets `zookeeper.connect`, which KRaft does not use";
            self.cx
                .error(UnavailableFeature, &connect.span, message)
                .help("remove `zookeeper.connect`");
        }
        if let ServerSource::Inline { lists, .. } = section.source
            && lists != ServerLists::Correct
        {
            let message = "the scenario sets `server-entries`, which only applies to ZooKeeper";
            self.cx
                .error(UnavailableFeature, &self.scenario.name.span, message)
                .help("remove `server-entries`, or run the scenario in ZooKeeper mode");
        }

        for (step, admin) in self.scenario.admin_steps() {
            let nodes = self.names.static_nodes(&step.action.targets).unwrap_or_default();
            if admin.command == AdminToolCommand::UnregisterBroker
                && (nodes.len() > 1 || nodes.iter().any(|node| !self.names.is_broker(node)))
            {
                self.cx.error(
                    UnavailableFeature,
                    &step.span,
                    "`nodes` must select exactly one broker in this step",
                );
            }
        }

        for step in self.scenario.steps.iter().filter(|step| step.action.kind.changes_voters()) {
            let targets = &step.action.targets;
            let is_wrong = match self.names.static_nodes(targets) {
                Some(nodes) => {
                    nodes.len() > 1 || nodes.iter().any(|node| !self.names.servers.contains(node))
                }
                None => matches!(targets, Selector::Any { count: 2.., .. }),
            };
            if is_wrong {
                let report = self.cx.error(
                    UnavailableFeature,
                    &step.span,
                    "`nodes` must select exactly one controller in this step",
                );
                report.help(format!("the controllers are {}", self.names.servers.join(", ")));
            }
        }
    }

    /// Checks the node changes in `start`, `restart` and `roll` steps. An invalid config value is
    /// allowed here, because a node that fails to restart is a case worth testing.
    fn check_node_changes(&self, cluster: &Cluster) {
        for step in &self.scenario.steps {
            let Some(change) = &step.action.change else { continue };
            if change.kafka_version.is_some()
                && cluster.brokers.iter().any(|broker| !broker.release.broker.has_topic_ids)
            {
                let message = "an upgrade from a release before 2.8 is not simulated";
                self.cx.error(UnavailableFeature, &step.span, message).help(
                    "remove `kafka-version` from this step, or start the cluster on Kafka 2.8 or \
                     later",
                );
            }
            let is_pinned = change.kafka_config.contains_key(PROTOCOL_VERSION)
                || cluster.brokers.iter().all(|broker| broker.property(PROTOCOL_VERSION).is_some());
            if change.kafka_version.is_some()
                && cluster.controllers.is_empty()
                && !cluster.is_kraft()
                && !is_pinned
            {
                let message = format!("an upgrade without {PROTOCOL_VERSION} is not simulated");
                self.cx.error(UnavailableFeature, &step.span, message).help(
                    "set it in this step's `kafka-config`; otherwise upgraded brokers cannot \
                         replicate from old ones",
                );
            }
            if change.mode.is_some() && !cluster.is_migrating() {
                self.cx
                    .error(UnavailableFeature, &step.span, "`mode` is only valid in a migration")
                    .help(MIGRATE_TO);
            }
            let targets = self.names.static_nodes(&step.action.targets).unwrap_or_default();
            if change.needs_kafka()
                && let Some(other) = targets
                    .iter()
                    .find(|name| cluster.kafka_nodes().all(|node| node.name != **name))
            {
                let message = format!("`{other}` is neither a broker nor a controller");
                self.cx
                    .error(UnavailableFeature, &step.span, message)
                    .help("start it in a separate step, without a Kafka version, mode or config");
            }
            if change.needs_zookeeper()
                && let Some(other) = targets
                    .iter()
                    .find(|name| cluster.zookeepers.iter().all(|zk| zk.name != **name))
            {
                let message = format!("`{other}` is not a ZooKeeper server");
                self.cx
                    .error(UnavailableFeature, &step.span, message)
                    .help("start it in a separate step, without a ZooKeeper version or config");
            }
        }
    }

    fn check_added_voters(&self, cluster: &Cluster) {
        if let Some(count) = &self.scenario.cluster_section.added_voters
            && !cluster.voters().iter().any(|voter| cluster.new_nodes.contains(*voter))
        {
            let message = "`add-voters` requires one ensemble or static quorum of ordinary voters";
            self.cx.error(UnavailableFeature, &count.span, message).help(
                "each node must list exactly the existing voters, by host name, and `new-nodes` \
                 must not be set; for a dynamic quorum, use `spare-controllers`",
            );
        }
    }

    fn check_migration(&self, cluster: &Cluster) {
        if let Some(target) = &self.scenario.cluster_section.migrate_to
            && (!cluster.is_migrating()
                || cluster.brokers.iter().any(|broker| !broker.release.has_kraft()))
        {
            let message = "`migrate-to` requires Kafka 3.9 brokers in ZooKeeper mode";
            self.cx
                .error(UnavailableFeature, &target.span, message)
                .help("set `kafka-version = \"3.9\"`");
        }
    }

    /// Checks that every node in `[hosts]` exists and is on a single host.
    fn check_hosts(&self) {
        let mut host_of: SortedMap<String, (&str, &Span)> = SortedMap::new();
        for (host, patterns) in &self.scenario.hosts {
            for Located { value: pattern, span } in patterns {
                self.check_node(pattern, span);
                for node in self.names.nodes(pattern) {
                    if let Some((before, first)) = host_of.insert(node.clone(), (host, span)) {
                        let message = format!("`{node}` is already on host `{before}`");
                        let report = self.cx.error(NodeOnTwoHosts, span, message);
                        report
                            .label("listed again here")
                            .also(first, "first listed here")
                            .help("list each node on only one host");
                    }
                }
            }
        }
    }

    /// Checks the Kafka settings in `[cluster]`, and the topics and names of admin steps.
    fn check_cluster(&self, cluster: &Cluster) {
        super::settings::check(self.scenario, cluster, self.cx);
        for topic in &self.scenario.cluster_section.topics {
            if self.reports_no_brokers(&topic.span) {
                continue;
            }
            self.check_replicas(&topic.name, topic.assignment.values(), cluster, &topic.span);
            let wanted = topic.replication_factor;
            let brokers = cluster.brokers.len();
            if usize::try_from(wanted).is_ok_and(|wanted| wanted > brokers) {
                let message = format!(
                    "the replication factor of topic `{}` ({wanted}) exceeds the number of \
                     brokers ({brokers})",
                    topic.name
                );
                let report = self.cx.error(TooManyReplicas, &topic.span, message);
                report.label("Kafka would reject this topic").help(
                    "lower `replication-factor`, or create the topic in a step with `expect-exit \
                     = 1`",
                );
            }
        }
        for (step, admin) in self.scenario.admin_steps() {
            // The admin clients that create the cluster's topics are also nodes.
            let creates =
                cluster.topics.iter().any(|topic| *step.id == format!("create-{}", topic.name));
            if creates || self.names.all().contains(&step.id) {
                let message = format!("`{}` is already the name of a node", step.id.value);
                let report = self.cx.error(DuplicateName, &step.id.span, message);
                report.help(
                    "rename the step; its admin tool runs as a node named after the step's id",
                );
            }
            let fails = admin.is_expected_to_fail();
            match &admin.command {
                AdminToolCommand::CreateTopic(topic) => {
                    let has_brokers = !self.reports_no_brokers(&step.span);
                    if has_brokers && !fails {
                        self.check_replicas(
                            &topic.name,
                            topic.assignment.values(),
                            cluster,
                            &step.span,
                        );
                    }
                }
                AdminToolCommand::ReassignPartitions { .. }
                | AdminToolCommand::VerifyReassignment { .. }
                    if cluster
                        .brokers
                        .iter()
                        .any(|broker| !broker.release.has_reassignment_api()) =>
                {
                    let message = "reassignment is not simulated for Kafka 2.3";
                    let report = self.cx.error(InvalidConfigValue, &step.span, message);
                    report.help(
                        "Kafka 2.3 reassigns through ZooKeeper; set `kafka-version` to 2.5 or \
                         later",
                    );
                }
                AdminToolCommand::ReassignPartitions { topic, replicas, .. } if !fails => {
                    self.check_replicas(topic, replicas.values().flatten(), cluster, &step.span);
                }
                AdminToolCommand::AddPartitions { topic, .. }
                    if topic_names::is_internal(topic) =>
                {
                    let message = format!("adding partitions to `{topic}` is not simulated");
                    self.cx.error(InvalidConfigValue, &step.span, message).help(
                        "remove this step; Kafka does not support it, because brokers keep the \
                         old partition count until they restart, and then look for groups and \
                         transactions in different partitions",
                    );
                }
                AdminToolCommand::DescribeTopic { topic: None }
                | AdminToolCommand::ListTopics
                | AdminToolCommand::ReadBack
                | AdminToolCommand::ElectLeaders { topic: None, .. } => {
                    self.reports_no_brokers(&step.span);
                }
                _ => {}
            }
        }
    }

    /// Checks that replicas are assigned to existing brokers.
    fn check_replicas<'a>(
        &self,
        topic: &str,
        replicas: impl Iterator<Item = &'a Vec<i32>>,
        cluster: &Cluster,
        span: &Span,
    ) {
        let ids: Vec<i32> = cluster.brokers.iter().filter_map(Broker::id).collect();
        if let Some(unknown) = replicas.flatten().find(|id| !ids.contains(id)) {
            let message = format!("topic `{topic}` has a replica on broker {unknown}");
            let report = self.cx.error(UnknownBroker, span, message).label("no broker has this id");
            let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
            report.help(format!("the broker ids are {}", ids.join(", ")));
        }
    }
}
