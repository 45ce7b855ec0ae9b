//! What of a plan can be played on real processes, without root.

use std::collections::BTreeSet;
use std::fmt;

use cluster::Cluster;
use launcher::{CAN_BREAK_LINKS, KafkaVersion};
use scenario::action::ActionKind;
use scenario::admin::{AdminAction, AdminToolCommand};
use scenario::cluster_query::{GroupMetric, NodeState, ProducerMetric};
use scenario::condition::{ClientMetric, Condition, NumericExpr, PartitionMetric, Predicate};
use scenario::node_change::NodeChange;
use scenario::plan::{Plan, PlannedCondition, Step, Trigger};
use scenario::selector::Selector;
use serde::{Deserialize, Serialize};

/// The first release whose `kafka-reassign-partitions` asks brokers instead of ZooKeeper.
const REASSIGNMENT_TOOL: KafkaVersion = KafkaVersion([2, 6, 0]);

/// The first release that refuses segments of less than 1 MiB (KIP-1030).
const LARGE_SEGMENTS: KafkaVersion = KafkaVersion([4, 0, 0]);

const INSIDE: &str = "what a single node believes cannot be seen from outside";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unplayable {
    /// ``step `dark` (power loss)``
    pub what: String,
    pub why: String,
}

impl Unplayable {
    fn new(what: impl Into<String>, why: &str) -> Self {
        Self { what: what.into(), why: why.to_owned() }
    }
}

impl fmt::Display for Unplayable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

/// What keeps the whole scenario from being played.
pub fn obstacles(plan: &Plan, cluster: &Cluster) -> Vec<Unplayable> {
    let mut found = Vec::new();
    let mut add = |what: &str, why| found.push(Unplayable::new(what, why));
    if cluster.kafka_nodes().next().is_none() {
        add("a cluster without Kafka", "ZooKeeper only runs as the quorum of brokers");
    }
    if !plan.is_faithful() {
        add("mechanisms and injected defects", "a real release has its own");
    }
    if cluster.simulated_errors().next().is_some() || !cluster.kafka_clusters.is_empty() {
        add("the errors in the cluster's files", "real nodes get addresses that work");
    }
    let is_standalone = |server: &cluster::ZooKeeper| {
        let peers = server.properties.iter().filter(|it| it.key.starts_with("server."));
        peers.filter(|it| !it.value.starts_with("localhost")).count() < cluster.zookeepers.len()
    };
    if cluster.zookeepers.len() > 1 && cluster.zookeepers.iter().any(is_standalone) {
        add("ZooKeeper servers that do not list each other", "real ones form one ensemble");
    }
    if plan.expectations.allows_metadata_loss {
        add("the loss of the metadata", "a history that is replaced cannot be followed");
    }
    if voter_count(cluster) < cluster.all_controllers().count() {
        add("controllers that do not vote", "all real controllers are voters");
    }
    let runs_on_kraft =
        |node: &cluster::Broker| node.is_kraft() && !cluster.new_nodes.contains(&node.name);
    if cluster.is_migrating() && cluster.kafka_nodes().any(runs_on_kraft) {
        add("files from the middle of a migration", "a real one has to begin on ZooKeeper");
    }
    if plan.application.is_some() {
        add("the application", "it only runs against the simulated cluster");
    }
    for guest in &plan.guests {
        add(&format!("guest `{guest}`"), "it is a program of a test");
    }
    for client in &plan.clients {
        let what = format!("client `{}`", client.id);
        if client.work.topic().is_none() {
            add(&what, "only producers and consumers have real counterparts");
        } else if !are_brokers(&client.bootstrap, cluster) {
            add(&what, "its `bootstrap` has an address that is no broker's");
        }
    }
    found
}

fn voter_count(cluster: &Cluster) -> usize {
    let count = |node: &cluster::Broker| match &node.format.initial_controllers {
        kraft::raft::InitialControllers::List(voters) => voters.len(),
        kraft::raft::InitialControllers::Standalone => 1,
        _ => node.list("controller.quorum.voters").count(),
    };
    cluster.all_controllers().map(count).max().unwrap_or_default()
}

fn are_brokers(addresses: &[String], cluster: &Cluster) -> bool {
    addresses.iter().all(|address| cluster.brokers.iter().any(|it| it.client_address() == *address))
}

/// Removes the settings, steps and expectations that cannot be played, and returns them.
pub fn remove_unplayable(
    plan: &mut Plan,
    cluster: &mut Cluster,
    version: KafkaVersion,
) -> Vec<Unplayable> {
    let mut found = withheld_settings(cluster);
    found.extend(remove_data_and_limits(plan, cluster));
    if version >= LARGE_SEGMENTS {
        found.extend(remove_small_segments(plan, cluster));
    }
    let mut never_fire: Vec<String> = Vec::new();
    // A step may refer to one that comes later in the file.
    loop {
        let is_unplayable = |step: &Step| trigger_problem(&step.trigger, &never_fire);
        let Some((step, why)) = plan.steps.iter().find_map(|it| Some((it, is_unplayable(it)?)))
        else {
            break;
        };
        found.push(Unplayable::new(format!("step `{}`", step.id), why));
        never_fire.push(step.id.clone());
        plan.steps.retain(|step| !never_fire.contains(&step.id));
    }
    for step in &mut plan.steps {
        let selectors = [Some(&step.action.targets), step.action.peers.as_ref()];
        let of_selectors = selectors.into_iter().flatten().find_map(selector_problem);
        let of_action = action_problem(&step.action.kind, cluster, version);
        let of_change = step.action.change.as_deref().and_then(change_problem);
        let Some(why) = of_action.or(of_selectors).or(of_change) else { continue };
        // It still fires, so that other steps keep their times.
        if !plan.left_out.contains(&step.id) {
            let action = step.action.kind.to_string();
            let action = action.trim_end_matches(" of");
            found.push(Unplayable::new(format!("step `{}` ({action})", step.id), why));
            plan.left_out.push(step.id.clone());
            // The nodes that it would have lost for good take part in the recovery.
            if let Some(recovery) = &mut plan.expectations.recovery
                && matches!(step.action.kind, ActionKind::PowerLoss | ActionKind::Disk(_))
            {
                let nodes = vec![recovery.nodes.clone(), step.action.targets.clone()];
                recovery.nodes = Selector::Union(nodes);
            }
        }
    }
    let expect = &mut plan.expectations;
    let mut keep = |stated: &PlannedCondition, is_final: bool| {
        let problem = condition_problem(&stated.condition, is_final);
        let what = format!("expectation `{}`", stated.text);
        found.extend(problem.map(|why| Unplayable::new(what, why)));
        problem.is_none()
    };
    for windowed in [&mut expect.eventually, &mut expect.always, &mut expect.never] {
        windowed.retain(|(stated, _)| keep(stated, false));
    }
    expect.finally.retain(|stated| keep(stated, true));
    // They only say something about many runs.
    expect.sometimes.clear();
    found
}

fn withheld_settings(cluster: &Cluster) -> Vec<Unplayable> {
    let mut keys = BTreeSet::new();
    for node in cluster.kafka_nodes() {
        let own = node.properties.iter().map(|it| &it.key);
        keys.extend(own.filter(|key| launcher::is_withheld(key, node)));
    }
    let why = "real nodes only get the settings that are simulated";
    keys.into_iter().map(|key| Unplayable::new(format!("setting `{key}`"), why)).collect()
}

fn remove_data_and_limits(plan: &mut Plan, cluster: &mut Cluster) -> Vec<Unplayable> {
    let mut found = Vec::new();
    if plan.topics.iter().any(|topic| !topic.sizes.is_empty()) {
        plan.topics.iter_mut().for_each(|topic| topic.sizes.clear());
        found.push(Unplayable::new("the `size` of topics", "real topics begin empty"));
    }
    if cluster.hardware.host_speed.take().is_some() {
        found.push(Unplayable::new("`host-speed`", "real nodes use this machine's loopback"));
    }
    if cluster.hardware.liveness_probe.take().is_some() {
        found.push(Unplayable::new("`liveness-probe`", "only steps kill real nodes"));
    }
    found
}

/// Simulated brokers of all releases accept small segments, with which short runs roll them.
fn remove_small_segments(plan: &mut Plan, cluster: &mut Cluster) -> Vec<Unplayable> {
    let mut settings = BTreeSet::new();
    let mut keep = |key: &str, value: &str| {
        let is_small =
            key.ends_with("segment.bytes") && value.parse().is_ok_and(|it: u64| it < 1 << 20);
        settings.extend(is_small.then(|| format!("setting `{key}={value}`")));
        !is_small
    };
    for topic in &mut plan.topics {
        topic.config.retain(|key, value| keep(key, value));
    }
    for node in cluster.brokers.iter_mut().chain(&mut cluster.controllers) {
        node.properties.retain(|it| keep(&it.key, &it.value));
    }
    let why = "the segments of Kafka 4 have at least 1 MiB";
    settings.into_iter().map(|what| Unplayable::new(what, why)).collect()
}

fn trigger_problem(trigger: &Trigger, never_fire: &[String]) -> Option<&'static str> {
    match trigger {
        Trigger::At(_) => None,
        Trigger::After { step, .. } => {
            never_fire.contains(step).then_some("it follows such a step")
        }
        Trigger::When { condition, .. } => condition_problem(&condition.condition, false),
        Trigger::OnRequest { .. } => Some("the requests of real clients are not read"),
        Trigger::OnMark { .. } => Some("real nodes do not report the marks of `on`"),
    }
}

fn action_problem(
    kind: &ActionKind,
    cluster: &Cluster,
    version: KafkaVersion,
) -> Option<&'static str> {
    use ActionKind::*;
    match kind {
        Nothing | Roll(_) | ZooKeeperShell(_) => None,
        ActionKind::Request { .. } => Some("the requests of real clients are not read"),
        Kill | Stop | Restart | Pause | Resume | Wipe | AddMembers { .. } => None,
        Cut { .. } | Heal | HealAll | Isolate | Rejoin | Latency { .. } => {
            (!CAN_BREAK_LINKS).then_some("real links can only be changed on Linux")
        }
        PowerLoss => Some("the page cache would survive; `isolate` and `kill` together come close"),
        Loss { .. } | CorruptPacket => Some("real links only drop all packets, or delay them"),
        Disk(_) => Some("real nodes use this machine's disk as it is"),
        ClockJump { .. } | ClockDrift { .. } => Some("real nodes use this machine's clock"),
        ServiceTime { .. } => Some("real nodes cannot be slowed down"),
        ForceStandalone => Some("the voters of a real quorum stay as they are"),
        Admin(admin) => admin_problem(admin, cluster, version),
    }
}

fn change_problem(change: &NodeChange) -> Option<&'static str> {
    if change.kafka_version.is_some() {
        return Some("upgrades are not played");
    }
    change.has_new_address.then_some("real nodes keep their addresses")
}

fn admin_problem(
    admin: &AdminAction,
    cluster: &Cluster,
    version: KafkaVersion,
) -> Option<&'static str> {
    use AdminToolCommand::*;
    match admin.command {
        AddVoter | RemoveVoter => Some("the voters of a real quorum stay as they are"),
        UpgradeFeatures { .. } | UnregisterBroker => Some("upgrades are not played"),
        ReassignPartitions { throttle: Some(_), .. } | VerifyReassignment { .. } => {
            Some("throttles are not played")
        }
        ReadBack => Some("a real cluster is only read back at the end"),
        ReassignPartitions { is_admin_client: false, .. } if version < REASSIGNMENT_TOOL => {
            Some("the tool of this release writes to ZooKeeper; write `admin-client = true`")
        }
        DescribeQuorum => None,
        _ if !are_brokers(&admin.bootstrap, cluster) => {
            Some("its `bootstrap` has an address that is no broker's")
        }
        _ => None,
    }
}

fn selector_problem(selector: &Selector) -> Option<&'static str> {
    let mut problem = None;
    selector.map(&mut |part| {
        problem = problem.or(match part {
            Selector::Role { seen_by: Some(_), .. } | Selector::ServerOf(_) => Some(INSIDE),
            Selector::Marked { .. } => Some("real nodes do not report the marks of `on`"),
            Selector::InState(state, _) => state_problem(*state),
            _ => None,
        });
        None
    });
    problem
}

fn state_problem(state: NodeState) -> Option<&'static str> {
    use NodeState::*;
    matches!(state, Frozen | Unattached | Prospective | Candidate | Resigned).then_some(INSIDE)
}

fn predicate_problem(predicate: &Predicate) -> Option<&'static str> {
    match predicate {
        Predicate::Role(state) => state_problem(*state),
        Predicate::OneOf(selector) => selector_problem(selector),
        Predicate::Session(_) | Predicate::HoldsLock => Some("it is about a ZooKeeper client"),
    }
}

/// `is_final`: it is only evaluated at the end, when the logs have been read.
fn condition_problem(condition: &Condition, is_final: bool) -> Option<&'static str> {
    match condition {
        Condition::Quorum(_)
        | Condition::TopicExists(_)
        | Condition::Done(_)
        | Condition::Migration(_) => None,
        Condition::Not(inner) => condition_problem(inner, is_final),
        Condition::All(parts) | Condition::Any(parts) => {
            parts.iter().find_map(|part| condition_problem(part, is_final))
        }
        Condition::Is { selector, predicate, .. } => {
            selector_problem(selector).or(predicate_problem(predicate))
        }
        Condition::Compare { left, right, .. } => {
            number_problem(left, is_final).or(number_problem(right, is_final))
        }
    }
}

fn number_problem(number: &NumericExpr, is_final: bool) -> Option<&'static str> {
    use NumericExpr::*;
    match number {
        Literal(_) | ControllerEpoch | NumericExpr::Migration(_) => None,
        OfflinePartitions | UnderReplicatedPartitions | ReassigningPartitions => None,
        Size(selector) => selector_problem(selector),
        Count(selector, predicate) => selector_problem(selector).or(predicate_problem(predicate)),
        Lost(_) | ClientTotal(ClientMetric::Duplicated, _) => {
            (!is_final).then_some("real logs are only read at the end, for `finally`")
        }
        ClientTotal(ClientMetric::Producer(ProducerMetric::Reprocessed), _) => {
            Some("it needs the markers of each transaction")
        }
        ClientTotal(_, selector) => selector_problem(selector),
        GroupMetric(self::GroupMetric::Redelivered, _) => None,
        GroupMetric(..) => Some("what a coordinator holds cannot be seen from outside"),
        PartitionMetric { metric: self::PartitionMetric::LeaderEpoch, seen_by: None, .. } => None,
        PartitionMetric { .. } | Epoch { .. } | MetadataOffset { .. } => Some(INSIDE),
    }
}

/// Whether any step changes a link.
pub fn needs_relays(plan: &Plan) -> bool {
    use ActionKind::*;
    let mut steps = plan.steps.iter().filter(|step| !plan.left_out.contains(&step.id));
    steps.any(|step| matches!(step.action.kind, Cut { .. } | Isolate | Latency { .. }))
}

#[cfg(test)]
mod tests {
    use scenario::plan::make_plan;

    use super::*;

    fn plan_of(rest: &str) -> (Plan, Cluster) {
        let source = format!(
            "name = \"test\"\nduration = \"60s\"\n[cluster]\nzookeeper = 1\nbrokers = 2\n\
             topics = [{{ name = \"t\", replication-factor = 2 }}]\n{rest}"
        );
        let script = scenario::parse(&source, "test").expect("it parses");
        let cluster = script.build_cluster(None).expect("it has its own");
        (make_plan(&script, &cluster, 1), cluster)
    }

    #[test]
    fn steps_and_conditions_are_refused_by_name() {
        let (mut plan, mut cluster) = plan_of(
            r#"[timeline]
            steps = [
              { id = "after", at = "aimed + 1s", do = "kill", nodes = "kafka-2" },
              { id = "aimed", on = "isr-write-begun", do = "pause", nodes = "kafka-1" },
              { id = "dark", at = "9s", do = "power-loss", nodes = "kafka-1" },
              { id = "fine", at = "dark + 9s", do = "kill", nodes = "leader(t-0)" },
              { id = "belief", at = "9s", do = "kill", nodes = "leader(t-0) as seen by kafka-1" },
            ]
            [expect]
            never = ["lost(t) > 0"]
            finally = ["lost(t) = 0", "not high-watermark(t-0) > 0"]"#,
        );
        let found = remove_unplayable(&mut plan, &mut cluster, KafkaVersion([3, 9, 2]));
        let names: Vec<_> = found.iter().filter_map(|it| it.what.split('`').nth(1)).collect();
        let conditions = ["lost(t) > 0", "not high-watermark(t-0) > 0"];
        assert_eq!(names, [&["aimed", "after", "dark", "belief"][..], &conditions].concat());
        assert_eq!(plan.left_out, ["dark", "belief"]);
        assert_eq!((plan.steps.len(), plan.expectations.finally.len()), (3, 1));
        assert_eq!(obstacles(&plan, &cluster), []);
    }

    #[test]
    fn settings_that_real_nodes_would_not_get_are_refused_by_name() {
        let (mut plan, mut cluster) = plan_of(
            r#"kafka-config = { "authorizer.class.name" = "x", "log.segment.bytes" = 9000 }"#,
        );
        let mut refused = |version| {
            let found = remove_unplayable(&mut plan, &mut cluster, KafkaVersion(version));
            Vec::from_iter(found.into_iter().map(|it| it.what))
        };
        assert_eq!(refused([3, 9, 2]), ["setting `authorizer.class.name`"]);
        assert_eq!(refused([4, 4, 0])[1..], ["setting `log.segment.bytes=9000`"]);
    }

    #[test]
    fn a_scenario_with_a_defect_or_a_zookeeper_client_is_not_played() {
        let (plan, cluster) = plan_of(
            "kafka-mechanisms = { injected-defects = [\"elects-no-leader\"] }\n\
             [[clients]]\nid = \"w\"\nwrite = { path = \"/a\" }",
        );
        let found: Vec<_> = obstacles(&plan, &cluster).into_iter().map(|it| it.what).collect();
        assert_eq!(found, ["mechanisms and injected defects", "client `w`"]);
    }
}
