//! The final state of a run, for its report.

use history::MetadataOwner;
use history::kafka::{KafkaState, PartitionSummary, Reader, ReaderCounts};
use invariants::{CheckSet, OpenCondition, Scope, SuspensionCause, UsedExemption};
use kafka_client::describe::{self, PartitionDescription, TopicDescription};
use kafka_wire::id::BrokerId;
use machine::{Instant, Machine, SortedSet};
use report::run::{
    ClientSummary, InconclusiveKind, InconclusiveReason, InvariantResults, ReaderSummary, Run,
    Statistics, Suspension, Table,
};
use report::time::duration;
use scenario::cluster_query::GroupMetric;
use scenario::plan::{Client, Plan};
use world::NodeId;

use crate::check_list;
use crate::deploy::{Deployment, NodeView};

pub fn final_state(plan: &Plan, deployment: &Deployment) -> Vec<Table> {
    let mut tables = Vec::new();
    if !deployment.servers.is_empty() {
        tables.push(zookeeper_table(deployment));
    }
    if deployment.history.kafka.metadata_owner() == MetadataOwner::KRaft {
        tables.push(controller_table(plan, deployment));
    }
    if !deployment.brokers.is_empty() {
        tables.push(broker_table(deployment));
    }
    tables
}

fn zookeeper_table(deployment: &Deployment) -> Table {
    let columns = ["server", "myid", "state", "leader", "epoch", "last zxid", "znodes", "sessions"];
    let rows = deployment.servers.iter().map(|node| {
        let name = deployment.world.name_of(*node).to_owned();
        let view =
            if deployment.world.is_up(*node) { deployment.world.machine(*node) } else { None };
        match view.map(Machine::view) {
            Some(NodeView::ZooKeeper(view)) => vec![
                name,
                view.id.to_string(),
                view.state.to_owned(),
                view.leader.map_or("-".to_owned(), |leader| leader.to_string()),
                view.current_epoch.to_string(),
                view.last_zxid.to_string(),
                view.znodes.to_string(),
                view.sessions.to_string(),
            ],
            _ => {
                let exit = deployment.world.exit_of(*node);
                let state = exit.map_or("down".to_owned(), |(code, _)| format!("exited {code}"));
                let mut row = vec![name, "-".to_owned(), state];
                row.resize(columns.len(), "-".to_owned());
                row
            }
        }
    });
    let rows = rows.collect();
    Table { columns: columns.map(str::to_owned).to_vec(), rows }
}

fn controller_table(plan: &Plan, deployment: &Deployment) -> Table {
    let columns = ["controller", "id", "state", "votes", "leader", "epoch", "log end", "committed"];
    let raft = &deployment.history.raft;
    let world = &deployment.world;
    let rows = plan.servers.iter().map(|name| {
        let node = deployment.nodes[name];
        let replica = raft.replica(node);
        let running = if world.is_up(node) { replica } else { None };
        let state = match (world.is_up(node), world.exit_of(node), replica.map(|it| it.state)) {
            (true, _, Some(Some(role))) => format!("{role:?}").to_lowercase(),
            (true, _, Some(None)) => "starting".to_owned(),
            (true, _, None) => "in another cluster".to_owned(),
            (false, Some((code, _)), _) => format!("exited {code}"),
            (false, None, _) => "down".to_owned(),
        };
        let cells = [
            Some(name.clone()),
            replica.map(|it| it.id.to_string()),
            Some(state),
            Some(if raft.voters().contains(&node) { "yes" } else { "no" }.to_owned()),
            running.and_then(|it| it.leader).map(|id| id.to_string()),
            replica.map(|it| it.epoch.to_string()),
            replica.map(|it| it.log_end.to_string()),
            running.and_then(|it| it.high_watermark).map(|offset| offset.to_string()),
        ];
        cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())).into()
    });
    Table { columns: columns.map(str::to_owned).to_vec(), rows: rows.collect() }
}

fn broker_table(deployment: &Deployment) -> Table {
    let columns = ["broker", "id", "state", "registered", "leads", "follows"];
    let kafka = &deployment.history.kafka;
    let world = &deployment.world;
    let partitions: Vec<_> =
        kafka.describe_topics().into_iter().flat_map(|topic| topic.partitions).collect();
    let rows = deployment.brokers.iter().map(|node| {
        let known = kafka.broker_on(*node);
        let id = known.map_or(BrokerId::NONE, |broker| broker.id);
        // If two brokers have the same id, the registered one is shown.
        let counts = kafka.node_of(id) == Some(*node);
        let is_serving = known.is_some_and(|broker| broker.is_serving);
        let is_controller = kafka.active_epoch_on(*node).is_some();
        let state = match (world.is_up(*node), world.exit_of(*node)) {
            (true, _) if known.is_none() => "in another cluster".to_owned(),
            (true, _) if !is_serving => "starting".to_owned(),
            (true, _) if is_controller => "controller".to_owned(),
            (true, _) => "serving".to_owned(),
            (false, Some((code, _))) => format!("exited {code}"),
            (false, None) => "down".to_owned(),
        };
        let count = |role: &dyn Fn(&PartitionSummary) -> bool| {
            partitions.iter().filter(|one| counts && role(one)).count().to_string()
        };
        let registered = if counts && kafka.is_id_registered(id) {
            "yes"
        } else if deployment.history.raft.replica(*node).is_some() && kafka.is_fenced(id) {
            "fenced"
        } else {
            "no"
        };
        vec![
            world.name_of(*node).to_owned(),
            if id == BrokerId::NONE { "-".to_owned() } else { id.to_string() },
            state,
            registered.to_owned(),
            count(&|one| one.leader == id),
            count(&|one| one.leader != id && one.replicas.contains(&id)),
        ]
    });
    Table { columns: columns.map(str::to_owned).to_vec(), rows: rows.collect() }
}

/// What each client has done and experienced.
pub fn clients(plan: &Plan, deployment: &Deployment) -> Vec<ClientSummary> {
    let state = &deployment.history;
    let now = deployment.world.now();
    let age =
        |since: Option<Instant>| duration(now.duration_since(since.unwrap_or(now)).as_micros());
    let summary = |(client, node): (&Client, &NodeId)| {
        let mut summary = ClientSummary::default();
        summary.operation = format!("{}({})", client.work.keyword(), client.id);
        summary.id = client.id.to_string();
        summary.topic = client.work.topic().map(str::to_owned);
        summary.work = Some(crate::outages::work_of(&client.work));
        if let Some(known) = state.kafka.client_on(*node) {
            let counts = known.counts;
            let oldest = known.pending_batches().map(|batch| batch.offered_at).min();
            summary.counts_records = true;
            summary.offered = counts.offered;
            summary.acknowledged = counts.acknowledged;
            summary.refused = counts.refused;
            summary.given_up = counts.given_up;
            summary.expired = counts.expired;
            summary.stranded = counts.stranded;
            summary.waiting = known.pending_records();
            summary.oldest_waiting = age(oldest);
            summary.never_arrived = state.kafka.never_arrived(known, now);
            summary.lost = counts.lost;
            summary.read = counts.read;
            summary.duplicated = counts.duplicated;
            summary.longest_wait = duration(known.longest_wait(now).as_micros());
            return summary;
        }
        let known = state.clients.get(node);
        let pending = known.map_or(0, |known| known.pending.len() as u64);
        let (done, failed) = known.map_or((0, 0), |known| (known.acked, known.failed));
        summary.offered = done + failed + pending;
        summary.acknowledged = done;
        summary.given_up = failed;
        summary.waiting = pending;
        summary.oldest_waiting = age(known.and_then(|known| known.waiting_since()));
        summary.longest_wait =
            duration(known.map_or(0, |known| known.longest_wait(now).as_micros()));
        summary
    };
    plan.clients.iter().zip(&deployment.clients).map(summary).collect()
}

/// The books of all readers that have started.
pub fn readers(kafka: &KafkaState) -> Vec<ReaderSummary> {
    let summary = |reader: &Reader| {
        let ReaderCounts { committed, read, skipped, unread, unnoticed } =
            kafka.reader_counts(reader);
        assert_eq!(committed, read + skipped + unread, "the books of {} balance", reader.name);
        let mut summary = ReaderSummary::default();
        summary.name = reader.name.to_string();
        summary.is_group = reader.is_group;
        summary.topic = reader.topic.to_string();
        summary.resets_to_end = reader.resets_to_end;
        summary.committed = committed;
        summary.read = read;
        summary.skipped = skipped;
        summary.unread = unread;
        summary.unnoticed = unnoticed;
        // A group that reads several topics has one count.
        let mut readers = kafka.readers.iter().filter(|it| it.is_group && it.has_started);
        if readers.find(|it| it.name == reader.name).is_some_and(|it| std::ptr::eq(it, reader)) {
            let redelivered = kafka.group_metric(&reader.name, GroupMetric::Redelivered);
            summary.redelivered = redelivered.unwrap_or(0);
            summary.offsets_expired = kafka.groups.have_offsets_expired(&reader.name);
        }
        summary
    };
    kafka.readers.iter().filter(|reader| reader.has_started).map(summary).collect()
}

fn name_of(scope: Scope, deployment: &Deployment) -> Option<String> {
    match scope {
        Scope::Cluster => None,
        Scope::Node(node) => Some(deployment.world.name_of(node).to_owned()),
        Scope::Partition(key) => Some(deployment.history.kafka.partition(key).name.to_string()),
    }
}

/// The exemptions of invariants that were used.
pub fn exemptions(checks: &CheckSet, deployment: &Deployment) -> Vec<Suspension> {
    let summary = |used: &UsedExemption| {
        let from = duration(used.first_at.as_micros());
        let exemption = used.exemption;
        let mut summary =
            Suspension::new(exemption.name(), exemption.reason(), from, vec![used.check]);
        summary.subject = name_of(used.scope, deployment);
        summary.to = Some(duration(used.last_at.as_micros()));
        summary
    };
    checks.used_exemptions().iter().map(summary).collect()
}

/// The times in which invariants were not evaluated.
pub fn suspensions(checks: &CheckSet, deployment: &Deployment) -> Vec<Suspension> {
    let summary = |(suspension, checks): (invariants::Suspension, _)| {
        let invariants::Suspension { cause, scope, from, to } = suspension;
        let from = duration(from.as_micros());
        let mut summary = Suspension::new(cause.name(), cause.reason(), from, checks);
        summary.subject = name_of(scope, deployment);
        summary.to = to.map(|to| duration(to.as_micros()));
        // A node that is only slow looks as if it took part.
        let world = &deployment.world;
        let stays_slow = to.is_none()
            && matches!(scope, Scope::Node(node) if world.is_up(node) && !world.is_healthy(node));
        summary.is_routine = cause == SuspensionCause::Disturbed && !stays_slow;
        summary
    };
    let undecided = |(check, open): (_, OpenCondition)| {
        let (name, reason) = if open.is_blocked {
            ("time-limit-paused", "a node that it needs had a fault, so its time limit was paused")
        } else {
            ("time-limit-open", "the run ended before its time limit")
        };
        let from = duration(open.since.as_micros());
        let mut summary = Suspension::new(name, reason, from, vec![check]);
        summary.subject = Some(open.subject);
        summary.is_routine = checks.evaluated().all(|evaluated| evaluated != check);
        summary
    };
    let skipped = |(check, skip): (_, &invariants::Skip)| {
        let (name, reason) = skip.reason.describe();
        let from = duration(skip.first_at.as_micros());
        let mut summary = Suspension::new(name, reason, from, vec![check]);
        summary.subject = Some(skip.subject.clone());
        summary.to = Some(duration(skip.last_at.as_micros()));
        summary
    };
    let intervals =
        checks.suspensions().into_iter().map(summary).chain(checks.skips().map(skipped));
    let mut all: Vec<_> = intervals.chain(checks.open_conditions().map(undecided)).collect();
    all.dedup();
    all
}

/// The conditions that have lasted to the end, because faults kept restarting their time limits.
pub(crate) fn undecidable_limits(checks: &CheckSet) -> impl Iterator<Item = InconclusiveReason> {
    checks.open_conditions().filter(|(_, open)| open.is_undecidable).map(|(check, open)| {
        let OpenCondition { subject, since, .. } = open;
        InconclusiveKind::TimeLimitRestarted.with(format!(
            "{check} has waited for {subject} since {since}, but faults kept restarting its time \
             limit; let the run continue without faults"
        ))
    })
}

/// The result of each invariant. `run` must have its violations, exemptions and suspensions.
/// `allowed` are the invariants that an allowed loss has violated.
pub fn invariants(checks: &CheckSet, run: &Run, allowed: &SortedSet<&str>) -> InvariantResults {
    let evaluated: Vec<_> = checks.evaluated().collect();
    let violations = || run.violations.iter().chain(&run.accepted);
    let gaps = || run.exemptions.iter().chain(&run.suspensions).filter(|gap| !gap.is_routine);
    let mut results = InvariantResults::default();
    for name in check_list::invariants().map(|check| check.name) {
        if violations().any(|violation| violation.check == name) || allowed.contains(name) {
            results.violated.push(name);
        } else if !evaluated.contains(&name) {
            results.not_evaluated.push(name);
        } else if gaps().any(|gap| gap.checks.contains(&name)) {
            results.partly_evaluated.push(name);
        } else {
            results.held.push(name);
        }
    }
    results
}

/// Formats the topics like `kafka-topics --describe`.
pub fn describe_topics(deployment: &Deployment) -> String {
    let kafka = &deployment.history.kafka;
    let mut topics = kafka.describe_topics();
    topics.sort_by_key(|topic| broker::topic_names::is_internal(&topic.name));
    let described: Vec<_> = topics
        .into_iter()
        .map(|topic| TopicDescription {
            topic: topic.name.clone(),
            id: kafka.metadata.topics.get(&*topic.name).map(|it| it.id).unwrap_or_default(),
            configs: topic.config.into_iter().collect(),
            partitions: topic
                .partitions
                .into_iter()
                .map(|one| PartitionDescription {
                    partition: one.number,
                    leader: Some(one.leader),
                    replicas: one.replicas,
                    isr: one.isr,
                    reassignment: None,
                    elr: kafka
                        .metadata
                        .topics
                        .get(&*topic.name)
                        .and_then(|it| it.partition(one.number))
                        .map(|it| (it.elr.clone(), it.last_known_elr.clone())),
                })
                .collect(),
        })
        .collect();
    describe::topics(deployment.release, &described)
}

/// Statistics about the simulation. The caller adds the CPU time and memory.
pub fn statistics(end: Instant, events: u64) -> Statistics {
    let mut statistics = Statistics::default();
    statistics.simulated_seconds = end.as_micros() as f64 / 1e6;
    statistics.events = events;
    statistics
}
