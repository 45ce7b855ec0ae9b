//! Judges `recovers`: whether the whole cluster and its clients work again, and if not, why.
//!
//! What cannot recover by the rules of Kafka or ZooKeeper is excused, and said in the report:
//! - a partition whose in-sync replicas are all lost stays offline, unless unclean elections are
//!   enabled;
//! - producers with acks=all are refused while fewer replicas than `min.insync.replicas` exist
//!   (since Kafka 3.7, all replicas of a partition are always enough);
//! - a client that knows only lost brokers does not return to its bootstrap servers: before Kafka
//!   4.0 never, since then after five minutes at the latest (KIP-899, KIP-1102);
//! - a ZooKeeper server does not start on a log or snapshot with a hole, which a torn write leaves;
//! - without a majority of the ZooKeeper servers or voters nobody is elected, and Kafka decides
//!   nothing.

use broker::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use history::MetadataOwner;
use invariants::{Anomaly, CheckFailure, KnownCauses};
use kafka_client::KafkaClientView;
use kafka_wire::id::BrokerId;
use machine::{Duration, Instant, Machine, SortedMap, SortedSet};
use report::failure_id::FailureReason;
use scenario::action::{ActionKind, DiskAction};
use scenario::client::ClientWorkload;
use scenario::cluster_query::{ClusterQuery, KafkaQuery, NodeState};
use scenario::known_behaviour::KnownBehaviour;
use scenario::plan::Plan;

use crate::check_list::RECOVERY;
use crate::cluster_view::{ClusterView, SimWorldQuery};
use crate::deploy::{Deployment, NodeView};
use crate::outages;

/// Everything must have worked for this time.
const STABLE_TIME: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of reasons in a message.
const REASONS_MAX: usize = 4;

#[derive(Debug)]
pub(crate) struct RecoveryTracker {
    /// [`Instant::NEVER`] without a `recovers`, and once it is judged.
    next_check_at: Instant,
    works_since: Option<Instant>,
    recovered: bool,
    has_begun: bool,
    last: RecoveryStatus,
}

/// What does not work, in words.
#[derive(Debug, Default)]
pub(crate) struct RecoveryStatus {
    broken: Vec<Broken>,
    /// What cannot work, by which rule.
    pub excused: Vec<String>,
}

/// A part of the cluster, or a client, that has not recovered.
#[derive(Debug)]
struct Broken {
    /// The name of its [`FailureReason`].
    reason: &'static str,
    /// `None` if no known behaviour can lead to it.
    anomaly: Option<Anomaly>,
    text: String,
}

impl RecoveryTracker {
    pub fn new(plan: &Plan) -> Self {
        let is_expected = plan.expectations.recovery.is_some();
        let next_check_at = if is_expected { Instant::ZERO } else { Instant::NEVER };
        Self {
            next_check_at,
            works_since: None,
            recovered: false,
            has_begun: false,
            last: RecoveryStatus::default(),
        }
    }

    #[inline]
    pub fn is_due(&self, now: Instant) -> bool {
        now >= self.next_check_at
    }

    /// Returns the violations when the time has passed: one for all that a known behaviour
    /// explains, and one for the rest. [`Self::is_due`] must be true.
    pub fn check(
        &mut self,
        now: Instant,
        view: &ClusterView<'_>,
        known: &KnownCauses,
    ) -> Vec<(Option<KnownBehaviour>, CheckFailure)> {
        let Some(within) = self.missed_limit(now, view) else { return Vec::new() };
        let Deployment { history, world, .. } = view.deployment;
        let mut by_cause: SortedMap<_, Vec<&Broken>> = SortedMap::new();
        for broken in &self.last.broken {
            let explain = |anomaly| known.explain(anomaly, history, &SimWorldQuery(world));
            by_cause.entry(broken.anomaly.as_ref().and_then(explain)).or_default().push(broken);
        }
        let describe = |(behaviour, mut broken): (_, Vec<&Broken>)| {
            let more = broken.len().saturating_sub(REASONS_MAX);
            broken.truncate(REASONS_MAX);
            let more = if more == 0 { String::new() } else { format!("; and {more} more") };
            let texts: Vec<_> = broken.iter().map(|broken| &*broken.text).collect();
            let texts = texts.join("; ");
            let message = format!("not everything works again after {within}: {texts}{more}");
            // The quorum comes before brokers, partitions and clients, whose failures it may cause.
            let reason = FailureReason::named(broken[0].reason);
            (behaviour, CheckFailure::new(&RECOVERY, reason, message))
        };
        by_cause.into_iter().map(describe).collect()
    }

    /// Looks at the cluster. Returns the time limit if it has passed, and something is broken.
    fn missed_limit(&mut self, now: Instant, view: &ClusterView<'_>) -> Option<Duration> {
        let recovery = view.plan.expectations.recovery.as_ref()?;
        self.next_check_at = now + CHECK_INTERVAL;
        let time = |moment| view.plan.time_of(moment, |step| view.last_fired_at(step));
        let from = time(&recovery.within.from)?;
        let to = time(&recovery.within.to)?;
        if now < from {
            return None;
        }
        self.has_begun = true;
        self.last = RecoveryStatus::new(view);
        if self.last.broken.is_empty() {
            let since = *self.works_since.get_or_insert(now);
            if since + STABLE_TIME <= now {
                self.next_check_at = Instant::NEVER;
                self.recovered = true;
            }
            return None;
        }
        self.works_since = None;
        if now < to {
            return None;
        }
        self.next_check_at = Instant::NEVER;
        Some(to.duration_since(from))
    }

    /// Whether everything works again, so that the run can end.
    pub fn ends_run(&self, plan: &Plan) -> bool {
        self.recovered && plan.expectations.recovery.as_ref().is_some_and(|one| one.ends_run)
    }

    /// Whether it still waits for its step.
    pub fn is_undecided(&self) -> bool {
        self.next_check_at != Instant::NEVER && !self.has_begun
    }

    /// What could not recover, by which rule.
    pub fn take_excused(&mut self) -> Vec<String> {
        std::mem::take(&mut self.last.excused)
    }
}

impl RecoveryStatus {
    fn new(view: &ClusterView<'_>) -> Self {
        let mut status = Self::default();
        let recovery = view.plan.expectations.recovery.as_ref();
        let nodes = recovery.map(|recovery| recovery.nodes.resolve(view)).unwrap_or_default();
        let mut nodes: SortedSet<String> = nodes.into_iter().collect();
        for server in &view.plan.servers {
            if let Some(why) = refusal_after_torn_write(server, view) {
                status.excused.push(format!("{server} does not start after a torn write: {why}"));
                nodes.remove(server);
            }
        }
        let is_back = |node: &String| nodes.contains(node);
        if view.metadata_owner() == MetadataOwner::KRaft {
            let Deployment { history, world, .. } = view.deployment;
            let why = view.why_no_controller();
            // An only voter that is lost goes on leading, and fences all brokers.
            let leads_nobody = view.controller().is_some_and(|one| !is_back(&one))
                && !view.plan.brokers.iter().any(|one| view.is_registered(one));
            let takes_part = |node| nodes.contains(world.name_of(node));
            if (why.is_some() || leads_nobody)
                && let Some(obstacle) = history.raft.election_obstacle(&takes_part)
            {
                status.excused.push(format!("no active controller: {obstacle}"));
                return status;
            }
            if let Some(why) = why {
                status.add("no-controller", None, format!("no active controller: {why}"));
            }
        } else if view.leader().is_none()
            && (view.plan.servers.len() > 1 || view.plan.servers.iter().any(|it| !is_back(it)))
        {
            let back = view.plan.servers.iter().filter(|server| is_back(server)).count();
            if 2 * back <= view.plan.servers.len() {
                let all = view.plan.servers.len();
                status.excused.push(format!("{back} of {all} ZooKeeper servers are no majority"));
                return status;
            }
            status.add("no-zookeeper-leader", None, "ZooKeeper has no leader".to_owned());
        }
        for node in view.plan.cluster_nodes().filter(|one| is_back(one)) {
            if !view.has_role(node, NodeState::Serving) {
                let exit = view.exit_reason(node).map(|why| format!(": {why}"));
                let reason = if exit.is_some() { "node-exited" } else { "node-not-serving" };
                let text = format!("{node} does not serve{}", exit.unwrap_or_default());
                status.add(reason, Some(Anomaly::NotServing(view.deployment.nodes[node])), text);
            } else if view.plan.brokers.contains(node) && !view.is_registered(node) {
                let state = if view.metadata_owner() == MetadataOwner::KRaft {
                    "fenced"
                } else {
                    "not registered in ZooKeeper"
                };
                let anomaly = Anomaly::NotRegistered(view.deployment.nodes[node]);
                status.add("broker-not-registered", Some(anomaly), format!("{node} is {state}"));
            }
        }
        if view.metadata_owner() == MetadataOwner::ZooKeeper
            && !view.plan.brokers.is_empty()
            && view.controller().is_none_or(|one| !is_back(&one))
        {
            status.add("no-controller", None, "Kafka has no controller".to_owned());
        }
        let limited_topics = status.add_partitions(view, &nodes);
        status.add_clients(view, &nodes, &limited_topics);
        status
    }

    fn add(&mut self, reason: &'static str, anomaly: Option<Anomaly>, text: String) {
        self.broken.push(Broken { reason, anomaly, text });
    }

    /// Returns the topics for which some clients cannot work.
    fn add_partitions(
        &mut self,
        view: &ClusterView<'_>,
        nodes: &SortedSet<String>,
    ) -> SortedSet<String> {
        let mut limited = SortedSet::new();
        for partition in view.partitions() {
            if view.is_being_deleted(&partition.topic) {
                continue;
            }
            let isr = view.isr(&partition);
            let replicas = view.replicas(&partition);
            let back: Vec<_> = replicas.iter().filter(|one| nodes.contains(*one)).collect();
            if back.len() < view.effective_min_isr(&partition) {
                limited.insert(partition.topic.to_string());
            }
            let leader = view.partition_leader(&partition);
            if leader.as_ref().is_none_or(|leader| !nodes.contains(leader)) {
                limited.insert(partition.topic.to_string());
                // The first of these that is not empty can lead: any replica a new partition.
                let mut elr = view.elr(&partition, false);
                elr.retain(|broker| replicas.contains(broker));
                let eligible = [isr, elr].concat();
                let choices = [eligible, view.elr(&partition, true), replicas];
                let candidates =
                    choices.into_iter().find(|these| !these.is_empty()).unwrap_or_default();
                if candidates.iter().any(|one| nodes.contains(one)) {
                    let anomaly = Anomaly::NoLeader(partition.clone());
                    self.add(
                        "no-partition-leader",
                        Some(anomaly),
                        format!("{partition} has no leader"),
                    );
                } else {
                    let last = candidates.join(", ");
                    self.excused.push(format!(
                        "{partition} stays offline: its last in-sync replica {last} is lost"
                    ));
                }
                continue;
            }
            for replica in back.into_iter().filter(|one| !isr.contains(one)) {
                let anomaly = Anomaly::NotInIsr(view.deployment.nodes[replica], partition.clone());
                let text = format!("{replica} is not in sync for {partition}");
                self.add("replica-not-in-sync", Some(anomaly), text);
            }
        }
        limited
    }

    fn add_clients(
        &mut self,
        view: &ClusterView<'_>,

        nodes: &SortedSet<String>,
        limited_topics: &SortedSet<String>,
    ) {
        for (client, service) in outages::interrupted_now(view) {
            if client_view(client, view.deployment).is_some_and(|client| client.is_finished) {
                continue;
            }
            let kafka = &view.deployment.history.kafka;
            let node = view.deployment.nodes[client];
            let work = view.plan.clients.iter().find(|one| one.id == client).map(|one| &one.work);
            let topic = work.and_then(|work| work.topic());
            let offsets = work.and_then(|work| work.group()).map(|_| CONSUMER_OFFSETS);
            let written = work.into_iter().flat_map(|work| work.written_topics());
            // An open transaction holds it up until the coordinator can write the outcome.
            let reads_committed =
                matches!(work, Some(ClientWorkload::Consume(it)) if it.read_committed);
            let transactions = reads_committed.then_some(TRANSACTION_STATE);
            let mut needed = written.chain(topic).chain(offsets).chain(transactions);
            if needed.any(|topic| limited_topics.contains(topic)) {
                self.excused.push(format!("{service} waits for replicas that are lost"));
            } else if topic.is_some_and(|topic| view.is_being_deleted(topic)) {
                self.excused.push(format!("{service} uses a topic that is being deleted"));
            } else if topic.is_some_and(|topic| kafka.has_outlived(node, topic)) {
                self.excused
                    .push(format!("{service} keeps positions or epochs of a deleted topic"));
            } else if knows_only_lost_brokers(client, view.deployment, nodes) {
                self.excused.push(format!("{service} knows only brokers that are lost (KIP-899)"));
            } else {
                let anomaly = Anomaly::Interrupted(node);
                self.add("client-unavailable", Some(anomaly), format!("{service} is interrupted"));
            }
        }
    }
}

fn knows_only_lost_brokers(
    client: &str,
    deployment: &Deployment,
    back: &SortedSet<String>,
) -> bool {
    let Deployment { world, history, .. } = deployment;
    let Some(view) = client_view(client, deployment) else { return false };
    let is_lost = |id: &i32| {
        history.kafka.node_of(BrokerId(*id)).is_some_and(|node| !back.contains(world.name_of(node)))
    };
    !view.known_brokers.is_empty() && view.known_brokers.iter().all(is_lost)
}

fn client_view(client: &str, deployment: &Deployment) -> Option<KafkaClientView> {
    match deployment.world.machine(deployment.nodes[client])?.view() {
        NodeView::KafkaClient(view) => Some(*view),
        _ => None,
    }
}

/// Why a ZooKeeper server refuses to start, if it has lost power with a disk that tears writes.
fn refusal_after_torn_write<'a>(server: &String, view: &ClusterView<'a>) -> Option<&'a str> {
    let observed = view.deployment.history.servers.get(view.deployment.nodes.get(server)?)?;
    if !observed.has_lost_power {
        return None;
    }
    let why = observed.startup_failure.as_deref()?;
    let tears = ActionKind::Disk(DiskAction::TornTail { on: true });
    let steps = view.plan.steps.iter().filter(|step| step.action.kind == tears);
    let mut firings = steps.filter_map(|step| view.firings.get(&step.id)).flatten();
    firings.any(|firing| firing.targets.contains(server)).then_some(why)
}
