//! The recovery phase of a random run: dead processes are restarted, new clients start, and the
//! cluster must recover within a limit derived from its longest timeout.

use cluster::Cluster;
use machine::{Duration, SortedSet};
use scenario::action::ActionKind;
use scenario::build::{Client, Producer, client, consume};
use scenario::client::{
    ClientEntry, ClientWorkload, GROUP_SESSION_TIMEOUT, KnownServers, ProducerWorkload,
    REQUEST_TIMEOUT,
};
use scenario::{Scenario, ScenarioNames};

/// The minimum time allowed for recovery. It covers Kafka's default timeouts, even after TCP has
/// backed off during the faults.
const RECOVERY_TIME_MIN: Duration = Duration::from_secs(90);
/// The margin added to a configured timeout when deriving the recovery time limit.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(45);

/// The server settings, in ms, that determine how long recovery can take.
const SERVER_TIMEOUTS: [&str; 6] = [
    "zookeeper.session.timeout.ms",
    "broker.session.timeout.ms",
    "replica.lag.time.max.ms",
    "replica.socket.timeout.ms",
    "controller.socket.timeout.ms",
    "group.consumer.session.timeout.ms",
];

/// The time limit for the cluster to recover.
pub(super) fn recovery_time(clients: &[ClientEntry], cluster: &Cluster) -> Duration {
    let mut timeouts = vec![super::budget::restart_time(cluster)];
    for node in cluster.kafka_nodes() {
        let values = SERVER_TIMEOUTS.iter().filter_map(|key| node.property(key));
        timeouts.extend(
            values.flat_map(|property| property.value.trim().parse()).map(Duration::from_millis),
        );
    }
    for client in clients {
        if let Some(producer) = client.work.producer() {
            timeouts.extend(producer.properties.time(&REQUEST_TIMEOUT));
            timeouts.extend(producer.transactions.as_ref().map(|config| config.timeout));
        }
        if let ClientWorkload::Consume(consumer) = &client.work {
            timeouts.extend(consumer.properties.time(&REQUEST_TIMEOUT));
            timeouts.extend(consumer.properties.time(&GROUP_SESSION_TIMEOUT));
        }
    }

    // A follower leaves the ISR after up to 1.5 times `replica.lag.time.max.ms`.
    let longest = timeouts.into_iter().max().unwrap_or_default();
    let time = RECOVERY_TIME_MIN.max(longest + longest.divided_by(2) + TIMEOUT_MARGIN);

    // A consume-transform-produce client uses its producer only once its consumer has recovered,
    // so the timeouts of the two add up.
    let has_pipeline = clients
        .iter()
        .any(|client| client.work.group().is_some() && client.work.producer().is_some());
    if has_pipeline { time.saturating_mul(2) } else { time }
}

/// Copies of the scenario's first producer and consumer that start after the faults. They detect a
/// cluster that serves existing clients but not new ones.
pub(super) fn new_clients(
    clients: &[ClientEntry],
    deleted_topic: Option<&str>,
    start: Duration,
) -> Vec<(String, Client)> {
    let lasting = clients.iter().filter(|client| client.work.topic() != deleted_topic);
    let producer = lasting.clone().find_map(|old| {
        let ClientWorkload::Produce(work) = &old.work else { return None };
        let mut work = ProducerWorkload {
            every: Duration::from_secs(1),
            records: 1,
            batches: None,
            ..work.clone()
        };
        // With the same transactional id, the copy would fence the original.
        if let Some(transactions) = &mut work.transactions {
            transactions.id = None;
        }
        Some((
            "new-producer",
            with_servers_of(old, client("new-producer").does(Producer::from(work))),
        ))
    });

    let consumer = lasting.clone().find_map(|old| {
        let ClientWorkload::Consume(work) = &old.work else { return None };
        let work = consume(&work.topic).from_beginning(false).read_committed(work.read_committed);
        Some(("new-consumer", with_servers_of(old, client("new-consumer").does(work))))
    });

    producer
        .into_iter()
        .chain(consumer)
        .filter(|(name, _)| clients.iter().all(|client| *client.id != *name))
        .map(|(name, new)| (name.to_owned(), new.start(start)))
        .collect()
}

fn with_servers_of(old: &ClientEntry, new: Client) -> Client {
    match &old.servers {
        KnownServers::BootstrapServers(addresses) => new.bootstrap(addresses),
        _ => new,
    }
}

/// The Kafka clients that a service manager restarts after a fatal error, from `at` onwards.
/// Excludes clients that a step removed and producers that a successor replaced.
pub(super) fn supervised_clients(
    scenario: &Scenario,
    cluster: &Cluster,
    at: Duration,
) -> Vec<String> {
    let scenario = scenario.with_members();
    let names = ScenarioNames::new(&scenario, cluster);

    let mut removed = SortedSet::new();
    let mut exits: Vec<_> = scenario
        .steps
        .iter()
        .filter(|step| matches!(step.action.kind, ActionKind::Kill | ActionKind::Stop))
        .collect();
    // Permanent exits come first, so that a temporary one can override them.
    exits.sort_by_key(|step| step.undo_after.is_some());
    for step in exits {
        for name in names.static_nodes(&step.action.targets).into_iter().flatten() {
            // A temporary fault may end after the removal, and then restarts the client.
            if step.undo_after.is_some() {
                removed.remove(&name);
            } else {
                removed.insert(name);
            }
        }
    }

    let mut transactional_ids = SortedSet::new();
    let mut supervised = Vec::new();
    // Of the producers that share a transactional id, the last one is the successor.
    for client in scenario.clients.iter().rev().filter(|client| client.work.topic().is_some()) {
        let id =
            client.work.producer().and_then(|producer| producer.transactions.as_ref()?.id.clone());
        if !removed.contains(&*client.id)
            && client.start.is_none_or(|start| start < at)
            && id.is_none_or(|id| transactional_ids.insert(id))
        {
            supervised.push(client.id.value.clone());
        }
    }
    supervised
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_an_overlapping_fault_restarts_is_supervised() {
        let text = "name = 'overlap'
            duration = '60s'
            cluster = { controllers = 1, brokers = 1, topics = [{ name = 't', replicas = [[1]] }] }
            clients = [{ id = 'a', produce.topic = 't' }, { id = 'b', produce.topic = 't' }]
            timeline.steps = [
              { at = '10s', do = 'kill', nodes = 'a', for = '10s' },
              { at = '15s', do = 'stop', nodes = 'a, b' },
            ]";
        let scenario = scenario::parse(text, "overlap.toml").expect("the scenario is valid");
        let cluster = scenario.build_cluster(None).expect("no cluster files are needed");

        assert_eq!(supervised_clients(&scenario, &cluster, Duration::from_secs(40)), ["a"]);
    }
}
