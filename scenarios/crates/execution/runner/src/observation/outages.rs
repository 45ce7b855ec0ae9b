//! Collects the outages and slow periods of the clients in the history.

use history::faults::FaultKind;
use history::outages::{self, WaitingPeriod};
use history::waits::OUTAGE_MIN;
use history::{History, Service};
use locales::{Message, message};
use machine::{Duration, Instant, SortedMap};
use report::run::{Outage, Work};
use report::run_data::symptom_phrase;
use report::time::{Period, duration};
use report::timeline::{TimelineEntry, TimelineKind};
use scenario::client::ClientWorkload;
use scenario::plan::{Client, Plan};
use world::NodeId;

use crate::deploy::Deployment;
use crate::observation::cluster_view::ClusterView;

/// A client activity whose availability is tracked: its operations or its session.
#[derive(Clone, Debug)]
pub struct ClientService {
    /// The display name, for example `write(w1)` or `session(w1)`.
    pub name: String,
    pub node: NodeId,
    pub service: Service,
    work: Work,
    topic: Option<String>,
}

impl ClientService {
    fn new(client: &Client, node: NodeId, service: Service) -> Self {
        let keyword = match service {
            Service::Operations => client.work.keyword(),
            Service::Session => "session",
        };
        Self {
            name: format!("{keyword}({})", client.id),
            node,
            service,
            work: work_of(&client.work),
            topic: client.work.topic().map(str::to_owned),
        }
    }
}

pub(crate) fn work_of(workload: &ClientWorkload) -> Work {
    match workload {
        ClientWorkload::Produce(_) => Work::Produce,
        ClientWorkload::Consume(_) => Work::Consume,
        _ => Work::ZooKeeper,
    }
}

/// Returns the services of all clients. `nodes` holds the node of each client in the plan, in the
/// same order.
pub fn services(plan: &Plan, nodes: &[NodeId]) -> Vec<ClientService> {
    let mut services = Vec::new();
    for (client, &node) in plan.clients.iter().zip(nodes) {
        services.push(ClientService::new(client, node, Service::Operations));
        if work_of(&client.work) == Work::ZooKeeper {
            services.push(ClientService::new(client, node, Service::Session));
        }
    }
    services
}

/// Returns the clients that currently have an overdue operation or have exited with an error, as
/// pairs of client name and service name, such as `produce(p1)`.
pub fn unavailable_now<'v>(view: &ClusterView<'v>) -> Vec<(&'v str, String)> {
    let history = &view.deployment.history;
    let mut services = services(view.plan, &view.deployment.clients);
    services.retain(|entry| {
        history
            .open_waits(entry.node, entry.service)
            .into_iter()
            .any(|wait| wait.is_overdue(history.now))
    });
    services
        .into_iter()
        .map(|entry| (view.deployment.world.name_of(entry.node), entry.name))
        .collect()
}

/// What the scenario's own clients went through. Both lists are ordered by start time.
#[derive(Debug, Default)]
pub struct ClientImpact {
    pub outages: Vec<Outage>,
    pub slow_periods: Vec<Outage>,
    /// The starts and ends of the outages.
    pub timeline: Vec<TimelineEntry>,
}

fn sort(outages: &mut [Outage]) {
    outages.sort_by(|a, b| (a.from, &a.operation).cmp(&(b.from, &b.operation)));
}

pub fn observed(plan: &Plan, deployment: &Deployment) -> ClientImpact {
    let history = &deployment.history;
    let now = history.now;
    let mut found = ClientImpact::default();
    for service in services(plan, &deployment.clients) {
        let Some(log) = history.wait_log(service.node, service.service) else { continue };
        if plan.expectations.is_probe(deployment.world.name_of(service.node)) {
            continue;
        }

        for episode in outages::episodes(history.waits(service.node, service.service), now) {
            let parts = episode.outages(log, now);
            let mut slow_period = None;
            if !matches!(&parts[..], [only] if episode.length(now) <= only.length(now) + OUTAGE_MIN)
            {
                let mut slow = describe(&service, &episode, deployment);
                let longest = episode.waits.iter().map(|wait| wait.length(now)).max();
                slow.longest_wait = longest.map(|length| duration(length.as_micros()));
                let longest = parts.iter().map(|part| part.length(now)).max();
                slow.longest_stretch = longest.map(|length| duration(length.as_micros()));
                slow_period = Some(slow.period());
                found.slow_periods.push(slow);
            }
            for part in parts {
                let mut outage = describe(&service, &part, deployment);
                outage.slow_period = slow_period;
                found.timeline.extend(timeline_entries(&outage, &part));
                found.outages.push(outage);
            }
        }
    }

    sort(&mut found.outages);
    sort(&mut found.slow_periods);
    found
}

/// Converts a period in the history into its form in the report.
fn describe(service: &ClientService, observed: &WaitingPeriod, deployment: &Deployment) -> Outage {
    let history = &deployment.history;
    let ClientService { name, node, .. } = service;
    let from = observed.from;
    let to = observed.to.map(|to| to.at);
    let topic = service.topic.as_ref().and_then(|name| history.kafka.topics.get(&name[..]));
    let symptom = observed.symptom(history.now);
    let mut outage = Outage::new(name.clone(), duration(from.as_micros()), service.work, symptom);
    outage.to = to.map(|to| duration(to.as_micros()));
    outage.client = deployment.world.name_of(*node).to_owned();
    let group = history.kafka.client_on(*node).and_then(|client| client.group.as_deref());
    outage.group = group.map(str::to_owned);
    outage.topic = service.topic.clone();
    outage.topic_partitions = topic.map_or(0, |topic| topic.assignment.len());
    outage.partitions = partitions_of(observed, history);
    outage
}

/// The periods in which all clients with the same workload, topic and group were down or paused,
/// each with one of their names. Such a client waits for nothing, so it has no outage.
pub(crate) fn absences(plan: &Plan, deployment: &Deployment) -> Vec<(String, Period)> {
    let history = &deployment.history;
    let faults: Vec<_> = history
        .faults
        .between(Instant::ZERO, history.now)
        .filter(|fault| {
            matches!(fault.kind, FaultKind::Down | FaultKind::Paused | FaultKind::PowerLoss)
                && deployment.clients.contains(&fault.node)
        })
        .collect();

    let mut absences = Vec::new();
    for fault in &faults {
        let index = deployment.clients.iter().position(|node| *node == fault.node);
        let client = &plan.clients[index.expect("the fault is on a client")];

        // The absence ends as soon as any client with this role runs, including this one.
        let mut back_at = Instant::NEVER;
        for (peer, node) in plan.clients.iter().zip(&deployment.clients) {
            if !have_same_role(&peer.work, &client.work) {
                continue;
            }

            // The peer runs once it has started, and the faults that had begun by then are over.
            let mut runs_from = peer.start.unwrap_or_default();
            for other in &faults {
                if other.node == *node && other.from <= fault.from {
                    runs_from = runs_from.max(other.to);
                }
            }
            back_at = back_at.min(runs_from);
        }

        if fault.from < back_at {
            let to =
                if back_at <= history.now { Some(duration(back_at.as_micros())) } else { None };
            absences
                .push((client.id.clone(), Period { from: duration(fault.from.as_micros()), to }));
        }
    }
    absences
}

/// The faults that had ended when the first client of a topic, or of ZooKeeper, started.
pub(crate) fn missed_faults(plan: &Plan, deployment: &Deployment) -> Vec<(String, Period)> {
    let mut missed = Vec::new();
    for client in &plan.clients {
        let Some(start) = client.start else { continue };
        let has_earlier_peer = plan
            .clients
            .iter()
            .any(|peer| peer.work.topic() == client.work.topic() && peer.start < client.start);
        if has_earlier_peer {
            continue;
        }

        for fault in deployment.history.faults.between(Instant::ZERO, start) {
            if fault.to <= start {
                let from = duration(fault.from.as_micros());
                let to = duration(fault.to.as_micros());
                missed.push((client.id.clone(), Period { from, to: Some(to) }));
            }
        }
    }
    missed
}

/// The time of the last success of the scenario's own clients. A ZooKeeper client uses its session
/// all the time.
pub(crate) fn last_used_at(plan: &Plan, deployment: &Deployment) -> Option<Instant> {
    let history = &deployment.history;
    let mut last = None;
    for (client, node) in plan.clients.iter().zip(&deployment.clients) {
        if !plan.expectations.is_probe(&client.id) {
            let used_at = match history.kafka.client_on(*node) {
                Some(observed) => observed.waits.last_success_at(),
                None => Some(history.now),
            };
            last = last.max(used_at);
        }
    }
    last
}

/// Clients with the same role can stand in for each other.
fn have_same_role(a: &ClientWorkload, b: &ClientWorkload) -> bool {
    a.keyword() == b.keyword() && a.topic() == b.topic() && a.group() == b.group()
}

/// If the operation of an outage never succeeded, returns its last error as a suffix, which may be
/// empty.
pub(crate) fn error_without_success(
    outage: &Outage,
    plan: &Plan,
    deployment: &Deployment,
) -> Option<Message> {
    let history = &deployment.history;
    let ClientService { node, service, .. } = services(plan, &deployment.clients)
        .into_iter()
        .find(|service| service.name == outage.operation)?;
    if history.wait_log(node, service).is_some_and(|log| log.has_ever_worked()) {
        return None;
    }

    Some(match history.kafka.client_on(node).and_then(|client| client.last_error) {
        Some(error) => Message::join([Message::default(), error.message(deployment.release)], ": "),
        None => Message::default(),
    })
}

/// Returns the partitions that the client waited for, most recent first.
fn partitions_of(observed: &WaitingPeriod, history: &History) -> Vec<String> {
    let mut ends = SortedMap::new();
    for wait in &observed.waits {
        if let Some(partition) = wait.partition {
            let end = ends.entry(partition).or_insert(Instant::ZERO);
            *end = wait.to.map_or(Instant::NEVER, |to| to.at).max(*end);
        }
    }

    let mut ends: Vec<_> = ends.into_iter().collect();
    ends.sort_by_key(|(_, end)| std::cmp::Reverse(*end));
    ends.iter().map(|(index, _)| history.kafka.partitions[*index].name.to_string()).collect()
}

fn timeline_entries(outage: &Outage, observed: &WaitingPeriod) -> Vec<TimelineEntry> {
    let message = message!(
        "outage-starts",
        "becomes unavailable ({@symptom})",
        symptom = symptom_phrase(outage.symptom)
    );
    let mut entries = vec![timeline_entry(outage, observed.from, message)];
    if let Some(to) = observed.to {
        let length = Duration::from_millis(to.at.duration_since(observed.from).as_millis());
        let message = message!("outage-ends", "recovers after {length}");
        entries.push(TimelineEntry { step: to.step, ..timeline_entry(outage, to.at, message) });
    }
    entries
}

fn timeline_entry(outage: &Outage, at: Instant, message: Message) -> TimelineEntry {
    TimelineEntry {
        partition: outage.partitions.first().cloned(),
        ..TimelineEntry::new(at.as_micros(), TimelineKind::Outage, &outage.operation, message)
    }
}
