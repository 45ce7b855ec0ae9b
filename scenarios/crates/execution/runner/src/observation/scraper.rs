//! Scrapes the metrics of a simulated cluster: those of its nodes, those that exporters would
//! observe from outside, and those of its clients.

use history::kafka::{KafkaState, ObservedPartition, ReplicaRole};
use history::{NodeEvent, ObservedServerState};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::TopicPartition;
use machine::{
    Duration, Instant, Machine, Metric, MetricKind, MetricLabels, Sample, Scrape, SortedMap,
};
use report::metrics::{MetricDefinition, Metrics, Series};
use scenario::plan::Plan;
use world::NodeId;

use crate::deploy::Deployment;

/// An automatic interval gives a run about this many scrapes.
const SCRAPES_PER_RUN: u64 = 600;
const INTERVAL_STEP: Duration = Duration::from_millis(100);
const APPLICATION_RUN_LENGTH: Duration = Duration::from_secs(300);
/// A report omits the metrics of individual partitions if the plan has more partitions than this.
const REPORTED_PARTITIONS_MAX: i32 = 100;

/// When and what to scrape.
#[derive(Clone, Copy, Debug)]
pub struct ScrapeOptions {
    pub interval: Duration,
    /// Whether to begin once the cluster has started, instead of at time 0.
    pub skips_startup: bool,
    /// Whether to scrape the metrics that have one series per partition.
    pub has_partitions: bool,
}

impl ScrapeOptions {
    /// Enough detail for a chart of the whole run.
    pub fn for_charts(plan: &Plan) -> Self {
        // An application's run usually ends long before its `duration`.
        let length =
            if plan.application.is_some() { APPLICATION_RUN_LENGTH } else { plan.duration };
        let steps = length.as_micros().div_ceil(SCRAPES_PER_RUN * INTERVAL_STEP.as_micros());
        let partitions: i32 = plan.topics.iter().map(|topic| topic.partitions).sum();
        Self {
            interval: INTERVAL_STEP.saturating_mul(steps.max(1)),
            skips_startup: false,
            has_partitions: partitions <= REPORTED_PARTITIONS_MAX,
        }
    }
}

/// The metrics that one Kafka or ZooKeeper server has now. A node that is down or paused reports
/// nothing; an isolated node reports what it last knew.
pub(crate) fn scrape_node(
    node: NodeId,
    has_partitions: bool,
    deployment: &Deployment,
) -> Vec<Sample> {
    let world = &deployment.world;
    let mut scrape = Scrape::new(world.wall_time_of(node), has_partitions);
    let is_up = world.is_up(node);
    scrape.add(Metric::Up, is_up);
    if is_up && let Some(machine) = world.machine(node) {
        machine.scrape(&mut scrape);
    }

    if scrape.is_catching_up
        && let Some(lag) = scrape.samples.iter_mut().find(|sample| sample.metric == Metric::MaxLag)
    {
        lag.value = true_max_lag(node, deployment);
    }

    if let Some(server) = deployment.history.servers.get(&node) {
        scrape.add(Metric::ZooKeeperUp, is_up);
        if is_up {
            // dabealu/zookeeper-exporter takes "not currently serving requests" for a leader that
            // has `leaderServes=no`.
            let is_leader = matches!(server.state, ObservedServerState::Leading { .. });
            scrape.add(Metric::ZooKeeperLeader, is_leader || !server.is_serving());
        }
    }
    scrape.samples
}

/// The most records by which a follower on this broker is behind its leader's high watermark.
fn true_max_lag(node: NodeId, deployment: &Deployment) -> i64 {
    let kafka = &deployment.history.kafka;
    let Some(broker) = kafka.brokers.iter().position(|broker| broker.node == node) else {
        return 0;
    };
    let mut max_lag = 0;
    for (_, partition) in kafka.active_partitions() {
        if let Some(replica) = partition.replicas.get(broker)
            && matches!(replica.role, ReplicaRole::Following(_))
            && let Some(end) = served_high_watermark(partition, deployment)
        {
            max_lag = max_lag.max(end - replica.log.end().0);
        }
    }
    max_lag
}

/// The metrics of danielqsj/kafka_exporter, which is a client: it omits a series if the broker that
/// it must ask is unavailable. The real exporter caches metadata for 30 s; this one does not.
fn scrape_kafka_exporter(has_partitions: bool, deployment: &Deployment) -> Vec<Sample> {
    let Deployment { world, history, .. } = deployment;
    let kafka = &history.kafka;
    let mut scrape = Scrape::new(Default::default(), has_partitions);
    if !kafka.brokers.iter().any(|broker| broker.is_serving && world.is_up(broker.node)) {
        return Vec::new();
    }

    let listed = kafka.brokers.iter().filter(|broker| kafka.is_id_registered(broker.id));
    scrape.add(Metric::Brokers, listed.count());
    if !has_partitions {
        return scrape.samples;
    }

    for (_, partition) in kafka.active_partitions() {
        let TopicPartition { topic, partition: number } = partition.name.clone();
        let in_sync = kafka.isr(&topic, number).len();
        let is_short = in_sync < kafka.replicas(&topic, number).len();
        let labels = MetricLabels::Partition { topic, partition: number };
        scrape.add_labelled(Metric::InSyncReplicas, labels.clone(), in_sync as i64);
        scrape.add_labelled(Metric::IsUnderReplicated, labels.clone(), is_short.into());
        if let Some(end) = latest_offset(partition, deployment) {
            scrape.add_labelled(Metric::CurrentOffset, labels, end);
        }
    }

    for (group, name, offset) in kafka.groups.committed_offsets() {
        // The exporter asks the group's coordinator, which leads this partition.
        let Some(offsets_partition) = kafka.offsets_partition(group) else { continue };
        if served_high_watermark(offsets_partition, deployment).is_none() {
            continue;
        }

        let TopicPartition { topic, partition } = name.clone();
        let observed = kafka.find_partition(&topic, partition);
        let end = observed.and_then(|observed| latest_offset(observed, deployment));
        let labels = MetricLabels::GroupPartition { group: group.clone(), topic, partition };
        scrape.add_labelled(Metric::GroupOffset, labels.clone(), offset.0);
        if let Some(end) = end {
            scrape.add_labelled(Metric::GroupLag, labels, end - offset.0);
        }
    }
    scrape.samples
}

/// What `ListOffsets` returns for the latest offset. A new leader refuses to answer until its high
/// watermark has reached the start of its epoch (KIP-207, `Partition.fetchOffsetForTimestamp`).
pub(crate) fn latest_offset(partition: &ObservedPartition, deployment: &Deployment) -> Option<i64> {
    let leader = partition.leader_replica()?;
    let uncommitted = leader.log.containing(leader.high_watermark);
    if uncommitted.is_some_and(|batch| batch.epoch < leader.epoch) {
        return None;
    }
    served_high_watermark(partition, deployment)
}

/// The partition's high watermark, if its leader is running and knows that it leads.
fn served_high_watermark(partition: &ObservedPartition, deployment: &Deployment) -> Option<i64> {
    let node = deployment.history.kafka.node_of(partition.state.as_ref()?.leader)?;
    let replica = partition.leader_replica()?;
    if !deployment.world.is_up(node) || replica.role != ReplicaRole::Leading {
        return None;
    }
    Some(replica.high_watermark.0)
}

/// The value of each series of a metric on these nodes, for a condition.
pub(crate) fn current_values(
    metric: Metric,
    nodes: impl Iterator<Item = NodeId>,
    deployment: &Deployment,
) -> Vec<i64> {
    let has_partitions = matches!(metric, Metric::UnderMinIsr | Metric::LastStableOffsetLag);
    let samples = nodes.flat_map(|node| scrape_node(node, has_partitions, deployment));
    samples.filter(|sample| sample.metric == metric).map(|sample| sample.value).collect()
}

/// The owner of a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ScrapeTarget {
    Cluster,
    Node(NodeId),
    /// An index into [`KafkaState::readers`].
    Reader(usize),
    Application,
}

#[derive(Default)]
struct SeriesBuilder {
    changes: Vec<(u32, Option<i64>)>,
    /// The number of the scrape after the last one that had this series.
    seen_until: u32,
}

impl SeriesBuilder {
    /// Ends the series if the scrapes before `scrape` did not all have it.
    fn close_gap(&mut self, scrape: u32) {
        if self.seen_until < scrape && !self.changes.is_empty() {
            self.changes.push((self.seen_until, None));
        }
    }

    fn add(&mut self, scrape: u32, value: i64) {
        self.close_gap(scrape);
        if self.changes.last().is_none_or(|(_, last)| *last != Some(value)) {
            self.changes.push((scrape, Some(value)));
        }
        self.seen_until = scrape + 1;
    }
}

/// What a client's events add to the counts in the history.
#[derive(Default)]
struct ClientMeasurements {
    retries: i64,
    /// When the first record of each unfinished batch was sent.
    offered_at: SortedMap<(TopicPartition, u64), Instant>,
    longest_wait: Duration,
}

/// Scrapes a run at regular intervals.
pub(crate) struct Scraper {
    options: ScrapeOptions,
    metrics: Metrics,
    series: SortedMap<(Metric, ScrapeTarget), SortedMap<MetricLabels, SeriesBuilder>>,
    clients: SortedMap<NodeId, ClientMeasurements>,
}

impl Scraper {
    pub fn new(options: ScrapeOptions) -> Self {
        let metrics = Metrics {
            interval: options.interval.as_micros(),
            has_partitions: options.has_partitions,
            ..Metrics::default()
        };
        Self { options, metrics, series: SortedMap::new(), clients: SortedMap::new() }
    }

    /// The time of the next scrape; `NEVER` while waiting for the cluster to start.
    pub fn next_at(&self) -> Instant {
        if self.options.skips_startup && self.metrics.ready_at.is_none() {
            return Instant::NEVER;
        }
        Instant::from_micros(self.metrics.time_of(self.metrics.scrapes))
    }

    /// Records that the cluster will have started at this time.
    pub fn set_ready(&mut self, at: Instant) {
        self.metrics.ready_at = Some(at.as_micros());
        if self.options.skips_startup {
            self.metrics.from = at.as_micros();
        }
    }

    pub fn on_event(&mut self, at: Instant, node: NodeId, event: &NodeEvent) {
        use KafkaClientEvent::{Acknowledged, DeliveryFailed, FetchFailed, Offered, Retrying};
        let NodeEvent::KafkaClient(event) = event else { return };
        let client = self.clients.entry(node).or_default();
        match event {
            Offered { partition, batch, .. } => {
                client.offered_at.entry((partition.clone(), *batch)).or_insert(at);
            }
            Acknowledged { partition, batch, .. } | DeliveryFailed { partition, batch, .. } => {
                if let Some(since) = client.offered_at.remove(&(partition.clone(), *batch)) {
                    client.longest_wait = client.longest_wait.max(at.duration_since(since));
                }
            }
            Retrying { .. } | FetchFailed { .. } => client.retries += 1,
            _ => {}
        }
    }

    /// Forgets the unfinished batches of a client's earlier process, whose numbers will be reused.
    pub fn process_started(&mut self, node: NodeId) {
        if let Some(client) = self.clients.get_mut(&node) {
            client.offered_at.clear();
        }
    }

    pub fn scrape(&mut self, deployment: &Deployment) {
        let world = &deployment.world;
        let has_partitions = self.options.has_partitions;
        for node in deployment.cluster_nodes() {
            // A node that a step adds later is not monitored before it first starts.
            if world.incarnation(node) > 0 || !deployment.new_nodes.contains(&node) {
                self.add_all(
                    ScrapeTarget::Node(node),
                    scrape_node(node, has_partitions, deployment),
                );
            }
        }
        self.add_all(ScrapeTarget::Cluster, scrape_kafka_exporter(has_partitions, deployment));
        for node in deployment.clients.iter().filter(|node| world.incarnation(**node) > 0) {
            self.scrape_client(*node, deployment);
        }
        self.scrape_readers(&deployment.history.kafka);
        self.scrape_application(deployment);
        self.metrics.scrapes += 1;
    }

    fn scrape_client(&mut self, node: NodeId, deployment: &Deployment) {
        let Deployment { history, world, .. } = deployment;
        let mut scrape = Scrape::new(Default::default(), false);
        if let Some(client) = history.kafka.client_on(node) {
            let measurements = self.clients.entry(node).or_default();
            let counts = client.counts;
            scrape.add(Metric::ClientRetries, measurements.retries);
            if client.is_consumer() {
                scrape.add(Metric::ClientConsumed, counts.read);
            }
            if !client.is_consumer() || client.output_topic.is_some() {
                let mut longest = std::mem::take(&mut measurements.longest_wait);
                for batch in client.pending_batches() {
                    longest = longest.max(world.now().duration_since(batch.offered_at));
                }
                scrape.add(Metric::ClientAcknowledged, counts.acknowledged);
                scrape.add(Metric::ClientFailed, counts.rejected + counts.given_up);
                scrape.add(Metric::ClientLatency, longest.as_millis());
            }
        } else if let Some(client) = history.clients.get(&node) {
            scrape.add(Metric::ClientAcknowledged, client.acked);
            scrape.add(Metric::ClientFailed, client.failed);
        }
        self.add_all(ScrapeTarget::Node(node), scrape.samples);
    }

    fn scrape_readers(&mut self, kafka: &KafkaState) {
        for (index, reader) in kafka.readers.iter().enumerate() {
            if reader.has_started {
                let labels = MetricLabels::Topic(reader.topic.clone());
                let value = kafka.reader_lag(reader);
                self.add(
                    ScrapeTarget::Reader(index),
                    Sample { metric: Metric::ClientLag, labels, value },
                );
            }
        }
    }

    fn scrape_application(&mut self, deployment: &Deployment) {
        let Some(code) = &deployment.user_code else { return };
        self.add_all(ScrapeTarget::Application, code.scrape(&deployment.history));
    }

    fn add_all(&mut self, target: ScrapeTarget, samples: Vec<Sample>) {
        for sample in samples {
            self.add(target, sample);
        }
    }

    fn add(&mut self, target: ScrapeTarget, Sample { metric, labels, value }: Sample) {
        let series = self.series.entry((metric, target)).or_default().entry(labels).or_default();
        series.add(self.metrics.scrapes, value);
    }

    pub fn finish(self, deployment: &Deployment) -> Metrics {
        let mut metrics = self.metrics;
        for ((metric, target), all) in self.series {
            if metrics.definitions.last().is_none_or(|last| last.name != metric.name()) {
                metrics.definitions.push(MetricDefinition {
                    name: metric.name(),
                    description: metric.description(),
                    is_counter: metric.kind() == MetricKind::Counter,
                });
            }

            let node = match target {
                ScrapeTarget::Cluster => "",
                ScrapeTarget::Node(node) => deployment.world.name_of(node),
                ScrapeTarget::Reader(index) => &deployment.history.kafka.readers[index].name,
                ScrapeTarget::Application => &deployment.application_name,
            };
            for (labels, mut series) in all {
                series.close_gap(metrics.scrapes);
                metrics.series.push(Series {
                    metric: metric.name(),
                    node: node.to_owned(),
                    labels: labels.pairs(),
                    changes: series.changes,
                });
            }
        }
        metrics
    }
}
