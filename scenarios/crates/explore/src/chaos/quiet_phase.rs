//! The end of a random run: dead processes are restarted, new clients start, and the cluster gets
//! its longest timeout to reach the goal state.

use cluster::Cluster;
use machine::{Duration, SortedSet};
use scenario::action::ActionKind;
use scenario::build::{Client, Producer, client, consume};
use scenario::client::{ClientEntry, ClientWorkload, KnownServers, ProducerWorkload};
use scenario::{Scenario, ScenarioNames};

/// Enough for Kafka's default timeouts, after TCP has backed off during the faults.
const RECOVERY_TIME_MIN: Duration = Duration::from_secs(90);
/// What a longer timeout gets on top.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(45);

/// The settings of servers that decide how long a recovery can take, in ms.
const SERVER_TIMEOUTS: [&str; 6] = [
    "zookeeper.session.timeout.ms",
    "broker.session.timeout.ms",
    "replica.lag.time.max.ms",
    "replica.socket.timeout.ms",
    "controller.socket.timeout.ms",
    "group.consumer.session.timeout.ms",
];

/// How long the cluster may take to reach the goal state.
pub(super) fn recovery_time(clients: &[ClientEntry], cluster: &Cluster) -> Duration {
    let mut timeouts = Vec::new();
    for node in cluster.kafka_nodes() {
        let values = SERVER_TIMEOUTS.iter().filter_map(|key| node.property(key));
        timeouts.extend(values.flat_map(|it| it.value.trim().parse()).map(Duration::from_millis));
    }
    for client in clients {
        if let Some(producer) = client.work.producer() {
            timeouts.extend(producer.request_timeout);
            timeouts.extend(producer.transactions.as_ref().map(|it| it.timeout));
        }
        if let ClientWorkload::Consume(consumer) = &client.work {
            timeouts.extend(consumer.request_timeout.into_iter().chain(consumer.session_timeout));
        }
    }
    // A follower leaves the ISR after one and a half of its timeout.
    let needed = |timeout: Duration| timeout + timeout.divided_by(2) + TIMEOUT_MARGIN;
    timeouts.into_iter().map(needed).fold(RECOVERY_TIME_MIN, Duration::max)
}

/// A producer and a consumer like the first ones of the scenario, which start when the faults have
/// ended. A cluster may serve the clients that know it, and no others.
pub(super) fn new_clients(
    clients: &[ClientEntry],
    deleted_topic: Option<&str>,
    start: Duration,
) -> Vec<(String, Client)> {
    let like = |name: &str, old: &ClientEntry, new: Client| {
        let new = match &old.servers {
            KnownServers::BootstrapServers(addresses) => new.bootstrap(addresses),
            _ => new,
        };
        clients.iter().all(|it| *it.id != name).then(|| (name.to_owned(), new.start(start)))
    };
    let lasting = || clients.iter().filter(|client| client.work.topic() != deleted_topic);
    let producer = lasting().find_map(|old| {
        let ClientWorkload::Produce(work) = &old.work else { return None };
        let mut work = ProducerWorkload {
            every: Duration::from_secs(1),
            records: 1,
            batches: None,
            ..work.clone()
        };
        work.transactions.iter_mut().for_each(|config| config.id = None);
        like("new-producer", old, client("new-producer").does(Producer::from(work)))
    });
    let consumer = lasting().find_map(|old| {
        let ClientWorkload::Consume(work) = &old.work else { return None };
        let work = consume(&work.topic).from_beginning(false).read_committed(work.read_committed);
        like("new-consumer", old, client("new-consumer").does(work))
    });
    producer.into_iter().chain(consumer).collect()
}

/// The Kafka clients that a service manager restarts after a fatal error, from `at` on. It leaves
/// out those that a step has removed, and producers that a successor has replaced.
pub(super) fn supervised_clients(
    scenario: &Scenario,
    cluster: &Cluster,
    at: Duration,
) -> Vec<String> {
    let scenario = scenario.with_members();
    let names = ScenarioNames::new(&scenario, cluster);
    let mut removed = SortedSet::new();
    let is_exit = |kind: &ActionKind| matches!(kind, ActionKind::Kill | ActionKind::Stop);
    for step in scenario.steps.iter().filter(|step| is_exit(&step.action.kind)) {
        for name in names.static_nodes(&step.action.targets).into_iter().flatten() {
            // The end of a later fault starts it again.
            if step.undo_after.is_some() {
                removed.remove(&name);
            } else {
                removed.insert(name);
            }
        }
    }
    let mut transactional_ids = SortedSet::new();
    let mut supervised = Vec::new();
    for client in scenario.clients.iter().rev().filter(|client| client.work.topic().is_some()) {
        let id = client.work.producer().and_then(|it| it.transactions.as_ref()?.id.clone());
        if !removed.contains(&*client.id)
            && client.start.is_none_or(|start| start < at)
            && id.is_none_or(|id| transactional_ids.insert(id))
        {
            supervised.push(client.id.value.clone());
        }
    }
    supervised
}
