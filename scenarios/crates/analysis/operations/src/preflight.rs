//! Checks that need no simulation: what blocks an operation, and what the input leaves open.

use broker::config::{PROTOCOL_VERSION, ProtocolVersion};
use cluster::{Broker, Cluster, Fact, PlatformKind, Topic, Version};
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::SortedSet;
use report::finding_code::FindingCode;
use report::style::{first_names, pluralize};

use crate::findings::Findings;
use crate::request::{PlanRequest, running_version};
use crate::settings;
use crate::strimzi_releases::{self, OperatorSupport};
use crate::tool::Tool;

const NEEDS_REASSIGNMENT_API: &str =
    "the runbook's reassignment needs Kafka 2.4 or later, so upgrade these nodes first";
/// `MetadataVersion.MINIMUM_VERSION` in Kafka 4, which is 3.3-IV3.
const KAFKA_4_METADATA_VERSION_MIN: u16 = 7;
const PASS_TOPICS: &str = "add the output of `kafka-topics --describe`, or use a snapshot";

/// Summarises the cluster, such as `Strimzi, Kafka 4.1.0, 3 brokers, 12 partitions`.
pub fn describe_cluster(cluster: &Cluster) -> String {
    let platform = match cluster.platform.kind {
        PlatformKind::Machines => None,
        PlatformKind::Compose => Some("Docker Compose"),
        PlatformKind::Workloads => Some("Kubernetes"),
        PlatformKind::Strimzi { .. } => Some("Strimzi"),
        PlatformKind::Msk => Some("Amazon MSK"),
    };
    let mut parts = Vec::from_iter(platform.map(str::to_owned));
    if let Some(version) = running_version(cluster) {
        parts.push(format!("Kafka {version}"));
    }
    let brokers = cluster.brokers.iter().filter(|node| !cluster.new_nodes.contains(&node.name));
    parts.push(pluralize(brokers.count() as u64, "broker", "brokers"));
    if let count @ 1.. = cluster.user_topics().map(|topic| topic.partitions as u64).sum() {
        parts.push(pluralize(count, "partition", "partitions"));
    }
    parts.join(", ")
}

pub fn check(request: &PlanRequest, cluster: &Cluster, tool: Tool, findings: &mut Findings) {
    let errors = cluster.errors().map(|error| format!("{} ({})", error.message, error.location));
    findings.blockers.extend(errors);

    let mut problems = health_problems(request, cluster);
    problems.extend(storage_problems(request, cluster));
    problems.extend(operation_problems(request, cluster));
    if matches!(tool, Tool::CpAnsible | Tool::CpAnsibleRolling) {
        problems.push(inventory_problem(request, cluster));
    }
    for (problem, names) in problems.into_iter().filter(|(_, names)| !names.is_empty()) {
        findings.blockers.push(format!("{problem}: {}", first_names(&names, 3)));
    }

    if tool.restarts_all_at_once(request) {
        findings.blockers.push(
            "cp-ansible restarts all brokers or controllers at once unless `deployment_strategy` \
             is `rolling` for both. Set it, and plan with `--by cp-ansible-rolling`"
                .to_owned(),
        );
    }

    if cluster.topics.is_empty() && cluster.unknown(&Fact::Topics).is_none() {
        findings.inconclusive.push(format!(
            "the input lists no topics, so only the default settings were checked; {PASS_TOPICS}"
        ));
    }

    match request {
        PlanRequest::Restart if !cluster.is_kraft() && tool != Tool::Msk => {
            findings.notes.push("the ZooKeeper servers are not restarted".to_owned());
        }
        PlanRequest::Restart | PlanRequest::Replace(_) => {}
        PlanRequest::Set(lines) => settings::review(lines, cluster, findings),
        PlanRequest::Upgrade(to) => review_upgrade(*to, cluster, tool, findings),
        PlanRequest::Remove(_) | PlanRequest::Add(_) => {
            review_reassignment(request, cluster, findings)
        }
        PlanRequest::Migrate { .. } => review_migration(cluster, findings),
    }

    if let Some(version) = running_version(cluster).map(Version::without_patch)
        && version.to_string() != cluster.brokers[0].release.name()
        && cluster.findings.iter().all(|finding| !finding.rule.is_approximated_version())
    {
        let release = cluster.brokers[0].release;
        findings.notes.push(format!("Kafka {version} is simulated as {release}"));
    }
}

/// Reports what the input leaves open about whether the nodes keep their data.
pub fn review_platform(request: &PlanRequest, cluster: &Cluster, findings: &mut Findings) {
    let platform = &cluster.platform;
    if let Some(unknown) = cluster.unknown(&Fact::Platform) {
        findings.inconclusive.push(unknown.to_string());
    } else if request.is_rolling()
        && platform.kind == PlatformKind::Machines
        && platform.has_generated_addresses
    {
        findings.remarks.push(
            "the verdict is for nodes that keep their data when they restart; if yours are \
             containers, pass their Compose or Kubernetes files too"
                .to_owned(),
        );
    }
}

/// A problem, and the nodes, topics or partitions that have it.
type PossibleBlocker = (&'static str, Vec<String>);

fn nodes_with(cluster: &Cluster, predicate: impl Fn(&Broker) -> bool) -> Vec<String> {
    cluster.kafka_nodes().filter(|node| predicate(node)).map(|node| node.name.clone()).collect()
}

fn nodes_older_than(cluster: &Cluster, major: u32, minor: u32) -> Vec<String> {
    nodes_with(cluster, |node| {
        node.stated_version.is_some_and(|version| !version.is_at_least(major, minor))
    })
}

fn topics_with(topics: &[Topic], predicate: impl Fn(&Topic) -> bool) -> Vec<String> {
    topics.iter().filter(|topic| predicate(topic)).map(|topic| topic.name.to_string()).collect()
}

fn broker_id(name: &str, cluster: &Cluster) -> Option<i32> {
    cluster.brokers.iter().find(|broker| broker.name == name)?.id()
}

/// Finds unhealthy nodes and replicas. A node that is being replaced or removed may be down, as
/// long as it holds no record that the other brokers lack.
fn health_problems(request: &PlanRequest, cluster: &Cluster) -> Vec<PossibleBlocker> {
    let subject = request.subject();
    let subject_id = subject.and_then(|name| broker_id(name, cluster));
    let is_subject_down = subject.is_some_and(|name| cluster.state.down.contains(name));

    let mut lagging = Vec::new();
    let mut stranded = Vec::new();
    for topic in &cluster.topics {
        let states = cluster.state.partitions.get(topic.name.as_str());
        for (number, replicas) in &topic.assignment {
            let isr = states.and_then(|all| all.get(number)).map_or(replicas, |state| &state.isr);
            let is_other = |id: &i32| Some(*id) != subject_id;
            if replicas.iter().any(|id| is_other(id) && !isr.contains(id)) {
                lagging.push(format!("{}-{number}", topic.name));
            }
            if is_subject_down && !replicas.iter().all(is_other) && !isr.iter().any(is_other) {
                stranded.push(format!("{}-{number}", topic.name));
            }
        }
    }

    let ids: SortedSet<_> = cluster.brokers.iter().filter_map(Broker::id).collect();
    let stray = topics_with(&cluster.topics, |topic| {
        topic.assignment.values().flatten().any(|id| !ids.contains(id))
    });
    let down = cluster.state.down.iter().filter(|node| Some(node.as_str()) != subject);
    vec![
        ("only the broker that is down has the latest records of these partitions", stranded),
        ("nodes are down", down.cloned().collect()),
        ("replicas are out of sync", lagging),
        ("replicas are assigned to brokers that no longer exist", stray),
    ]
}

/// Finds nodes that would lose their data, although the runs assume that they keep it. Changing
/// settings or software recreates the container.
fn storage_problems(request: &PlanRequest, cluster: &Cluster) -> Vec<PossibleBlocker> {
    if !request.is_rolling() {
        return Vec::new();
    }
    let ephemeral = nodes_with(cluster, |node| {
        node.container.and_then(|container| container.pod).is_some_and(|pod| !pod.keeps_data)
    });

    let is_recreated =
        *request != PlanRequest::Restart && cluster.platform.kind == PlatformKind::Compose;
    let findings = cluster.findings.iter().filter(|finding| {
        is_recreated
            && matches!(
                finding.rule,
                FindingCode::EphemeralBrokerData | FindingCode::EphemeralZooKeeperData
            )
    });

    vec![
        ("these pods have no persistent volume and lose their data on restart", ephemeral),
        (
            "recreated containers may lose their data",
            findings.map(|finding| finding.message.clone()).collect(),
        ),
    ]
}

/// cp-ansible's restart playbook reads only `restart_strategy`. Its other playbooks read the rest.
fn inventory_problem(request: &PlanRequest, cluster: &Cluster) -> PossibleBlocker {
    let is_restart = *request == PlanRequest::Restart;
    (
        "cp-ansible does not restart one node at a time and wait for its replicas until you remove \
         these inventory variables",
        cluster
            .platform
            .unsafe_restart_variables
            .iter()
            .filter(|name| (*name == "restart_strategy") == is_restart)
            .cloned()
            .collect(),
    )
}

fn operation_problems(request: &PlanRequest, cluster: &Cluster) -> Vec<PossibleBlocker> {
    match request {
        PlanRequest::Remove(name) => vec![
            (
                "too few brokers would remain for the replication factor of these topics",
                topics_with(&all_topics(cluster), |topic| {
                    topic.replication_factor as usize >= cluster.brokers.len()
                }),
            ),
            (
                "too few brokers would remain to create a topic with default.replication.factor, \
                 so lower it on these nodes",
                nodes_with(cluster, |node| {
                    let factor = settings::limit(node, "default.replication.factor", 1);
                    node.is_broker() && factor >= Some(cluster.brokers.len() as i64)
                }),
            ),
            (
                "the broker is also a controller",
                nodes_with(cluster, |node| node.name == *name && node.is_controller()),
            ),
            (NEEDS_REASSIGNMENT_API, nodes_older_than(cluster, 2, 4)),
        ],
        PlanRequest::Replace(name) => vec![(
            "a broker with a generated id gets a new one on an empty disk, so first set broker.id \
             to the id in meta.properties",
            nodes_with(cluster, |node| node.name == *name && node.has_generated_id),
        )],
        PlanRequest::Add(_) => vec![(NEEDS_REASSIGNMENT_API, nodes_older_than(cluster, 2, 4))],
        PlanRequest::Upgrade(to) if to.is_at_least(4, 0) => vec![(
            "upgrading to Kafka 4 requires 3.3 or later, so upgrade these nodes to 3.9 first",
            nodes_older_than(cluster, 3, 3),
        )],
        PlanRequest::Migrate { .. } => {
            let pinned = nodes_with(cluster, |node| {
                node.property(PROTOCOL_VERSION).is_some_and(|line| {
                    ProtocolVersion::parse(&line.value) != ProtocolVersion::parse("3.9")
                })
            });
            let with_name_clash = nodes_with(cluster, |node| {
                !cluster.new_nodes.is_empty()
                    && node.is_broker()
                    && node.list("listeners").any(|listener| listener.starts_with("CONTROLLER:"))
            });
            vec![
                (
                    "only the Kafka 3.9 migration is simulated, so upgrade these nodes to 3.9 \
                     first",
                    nodes_older_than(cluster, 3, 9),
                ),
                ("inter.broker.protocol.version is not 3.9", pinned),
                (
                    "copy the generated broker.id from meta.properties into server.properties",
                    nodes_with(cluster, |node| node.has_generated_id),
                ),
                (
                    "the new quorum needs the listener name CONTROLLER, which is already in use",
                    with_name_clash,
                ),
            ]
        }
        _ => Vec::new(),
    }
}

/// All topics, including the internal ones that the input omits.
fn all_topics(cluster: &Cluster) -> Vec<Topic> {
    let mut all = cluster.topics.clone();
    if all.iter().all(|topic| topic.name != CONSUMER_OFFSETS) {
        all.extend(cluster.internal_topic_by_settings(CONSUMER_OFFSETS));
    }
    // A transaction log that can be created today must remain possible.
    if all.iter().all(|topic| topic.name != TRANSACTION_STATE) {
        let log = cluster.internal_topic_by_settings(TRANSACTION_STATE);
        all.extend(log.filter(|log| log.replication_factor as usize <= cluster.brokers.len()));
    }
    all
}

fn review_reassignment(request: &PlanRequest, cluster: &Cluster, findings: &mut Findings) {
    let chooses_zones =
        !matches!(cluster.platform.kind, PlatformKind::Machines | PlatformKind::Compose);
    if chooses_zones
        && cluster
            .brokers
            .iter()
            .filter(|node| cluster.new_nodes.contains(&node.name))
            .any(|node| node.rack().is_some())
    {
        findings.inconclusive.push(
            "the platform chooses the zones of the new brokers, and the reassignment depends on \
             them. Once they have joined, take a snapshot and run `plan add --count 0`"
                .to_owned(),
        );
    }

    if request.subject().is_some() && cluster.brokers.iter().any(|node| node.has_generated_id) {
        findings.inconclusive.push(
            "the broker ids are generated, so the input does not show which broker has which id; \
             use a snapshot"
                .to_owned(),
        );
    }

    let cordoned = nodes_with(cluster, |node| {
        node.list("cordoned.log.dirs").next().is_some() && request.subject() != Some(&node.name)
    });
    if !cordoned.is_empty() {
        let names = first_names(&cordoned, 3);
        findings.inconclusive.push(format!(
            "the reassignment does not avoid the cordoned log directories of {names}"
        ));
    }

    let unplaced = topics_with(&cluster.topics, |topic| topic.assignment.is_empty());
    if !unplaced.is_empty() {
        findings.inconclusive.push(format!(
            "the reassignment cannot be written without the replica assignment of {}; \
             {PASS_TOPICS}",
            first_names(&unplaced, 3)
        ));
    }
}

fn review_upgrade(to: Version, cluster: &Cluster, tool: Tool, findings: &mut Findings) {
    let from = running_version(cluster).expect("an upgrade starts from a known version");
    let model = scenario::versions::kafka_model(&to.to_string(), cluster.is_kraft());
    let model = model.expect("the target has a model");

    if !explore::runbook::mixes_releases(cluster, model) {
        findings.notes.push(format!(
            "the restarts are simulated, but not how Kafka {from} and {to} interact with each other"
        ));
    }
    if to.without_patch().to_string() != model.name() {
        findings.notes.push(format!("Kafka {to} is simulated as {model}"));
    }

    if cluster.is_kraft() && !from.is_at_least(3, 3) {
        findings.inconclusive.push(format!(
            "KRaft was a preview in Kafka {from}; check in the upgrade notes that it can be \
             upgraded"
        ));
    }
    match cluster.platform.metadata_version {
        // The minimum matters only for an upgrade that crosses into Kafka 4.
        _ if !to.is_at_least(4, 0) || from.is_at_least(4, 0) => {}
        Some(KAFKA_4_METADATA_VERSION_MIN..) => {}
        Some(level) => findings.blockers.push(format!(
            "Kafka 4 does not start with metadata.version at level {level}. Raise it to 3.3 or \
             later with `kafka-features upgrade`"
        )),
        None => findings.inconclusive.push(
            "Kafka 4 requires a metadata.version of 3.3 or later, which the input does not show; \
             add a new snapshot"
                .to_owned(),
        ),
    }

    review_zookeeper_version(from, to, cluster, findings);
    if tool == Tool::Strimzi || Tool::of(&cluster.platform) == Tool::Strimzi {
        review_operator_version(from, to, cluster, findings);
    }

    if cluster.platform.kind == PlatformKind::Msk {
        let text = "Amazon performs the rolling update, and MSK cannot return to an older version";
        findings.remarks.push(text.to_owned());
    } else if !cluster.is_kraft() {
        findings.notes.push("the ZooKeeper servers are not upgraded".to_owned());
    }
    review_settings_of_target(from, to, cluster, findings);
    findings.notes.push(
        "plugins and support for old clients are not checked; read Kafka's upgrade notes"
            .to_owned(),
    );
}

fn review_settings_of_target(
    from: Version,
    to: Version,
    cluster: &Cluster,
    findings: &mut Findings,
) {
    findings.blockers.extend(cluster.kafka_nodes().find_map(|node| {
        let error = node.rejected_setting(Some(to))?;
        Some(format!("{} would not start with Kafka {to}: {}", node.name, error.message))
    }));

    let mut removed = machine::SortedSet::new();
    for node in cluster.kafka_nodes() {
        let is_new =
            |line: &&cluster::Property| node.settings_missing_in(from).all(|old| old != *line);
        let written = node.settings_missing_in(to).filter(|line| line.origin.location().is_some());
        removed.extend(written.filter(is_new).map(|line| format!("`{}`", line.key)));
    }
    if !removed.is_empty() {
        let names = Vec::from_iter(removed).join(", ");
        findings
            .remarks
            .push(format!("Kafka {to} has removed these settings, and ignores them: {names}"));
    }
}

fn review_operator_version(from: Version, to: Version, cluster: &Cluster, findings: &mut Findings) {
    let both = format!("both Kafka {from} and {to}");
    let advice = "upgrade the operator and Kafka in alternating steps, and plan each step";
    match strimzi_releases::support(from, to, cluster.is_kraft()) {
        OperatorSupport::Releases(ranges) => {
            findings
                .remarks
                .push(format!("the operator must support {both}: use Strimzi {ranges}"));
        }
        OperatorSupport::None => {
            findings.blockers.push(format!("no Strimzi release supports {both}, so {advice}"));
        }
        OperatorSupport::Unknown => findings.inconclusive.push(format!(
            "it is unknown whether a Strimzi release supports {both}. If its release notes show \
             none, {advice}"
        )),
    }
}

fn review_zookeeper_version(
    from: Version,
    to: Version,
    cluster: &Cluster,
    findings: &mut Findings,
) {
    let has_old_server = cluster.zookeepers.iter().any(|server| {
        server.release.reported_version.starts_with("3.4") && server.syntax == server.release.syntax
    });
    let is_managed =
        matches!(cluster.platform.kind, PlatformKind::Msk | PlatformKind::Strimzi { .. });
    // Only an image shows ZooKeeper's version. Kafka bundled ZooKeeper 3.4 until 2.3.
    let is_evident = cluster.platform.kind == PlatformKind::Compose || !from.is_at_least(2, 4);

    if to.is_at_least(3, 6) && !is_managed && has_old_server {
        let rule = format!("Kafka {to} requires ZooKeeper 3.5 or later (KIP-902)");
        if is_evident {
            findings.inconclusive.push(format!("{rule}, but the servers appear to run 3.4"));
        } else {
            findings.remarks.push(format!("{rule}; the input does not show the servers' version"));
        }
    }
}

fn review_migration(cluster: &Cluster, findings: &mut Findings) {
    // A snapshot does not show whether an id is configured.
    let generated = nodes_with(cluster, |node| {
        let reserved = settings::limit(node, "reserved.broker.max.id", 1);
        cluster.platform.has_generated_addresses
            && node.is_broker()
            && !node.is_kraft()
            && node.id().map(i64::from) > reserved
    });
    if !generated.is_empty() {
        findings.inconclusive.push(format!(
            "the ids of {} appear to be generated. Such a broker does not start in migration mode \
             until you set its broker.id and broker.id.generation.enable=false",
            first_names(&generated, 3)
        ));
    }

    let mut notes = vec![
        "if an ISR does not expand after a rollback, restart its leader",
        "ACLs, quotas, SCRAM and delegation tokens are not simulated",
    ];
    if !cluster.new_nodes.is_empty() || cluster.platform.has_generated_addresses {
        notes.push(
            "the runbook's settings use placeholder hosts and directories, and a plaintext \
             controller listener; replace these with your own values and security settings",
        );
    }
    findings.notes.extend(notes.into_iter().map(str::to_owned));
}
