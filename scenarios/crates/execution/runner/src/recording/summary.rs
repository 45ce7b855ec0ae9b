//! The final state of a run, for its report.

use cluster::Cluster;
use history::MetadataOwner;
use history::kafka::{KafkaState, PartitionSummary, Reader, ReaderCounts};
use invariants::{Exemption, ExemptionReason, InvariantSet, OpenCondition, Scope};
use kafka_client::describe::{self, PartitionDescription, TopicDescription};
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::raft::InitialControllers;
use machine::{Instant, Machine, SortedSet};
use report::run::{
    ClientSummary, ExemptPeriod, InconclusiveKind, InconclusiveReason, InvariantResults,
    ReaderSummary, Run, Statistics, Table,
};
use report::style::first_names;
use report::time::duration;
use scenario::cluster_query::GroupMetric;
use scenario::plan::{Client, Plan};
use world::NodeId;

use crate::deploy::{Deployment, NodeView};
use crate::observation::invariant_list;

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
    // During a migration, the plan's servers are those of ZooKeeper.
    let voters = plan.servers.iter().map(|name| deployment.nodes[name]).collect();
    let nodes: Vec<_> = if plan.is_kraft { voters } else { deployment.controllers.clone() };
    let rows = nodes.into_iter().map(|node| {
        let name = &world.name_of(node).to_owned();
        let replica = raft.replica(node);
        let running = if world.is_up(node) { replica } else { None };
        let state =
            match (world.is_up(node), world.exit_of(node), replica.map(|replica| replica.state)) {
                (true, _, Some(Some(role))) => format!("{role:?}").to_lowercase(),
                (true, _, Some(None)) => "starting".to_owned(),
                (true, _, None) => "in another cluster".to_owned(),
                (false, Some((code, _)), _) => format!("exited {code}"),
                (false, None, _) => "down".to_owned(),
            };
        let cells = [
            Some(name.clone()),
            replica.map(|replica| replica.id.to_string()),
            Some(state),
            Some(if raft.voters().contains(&node) { "yes" } else { "no" }.to_owned()),
            running.and_then(|replica| replica.leader).map(|id| id.to_string()),
            replica.map(|replica| replica.epoch.to_string()),
            replica.map(|replica| replica.log_end.to_string()),
            running.and_then(|replica| replica.high_watermark).map(|offset| offset.to_string()),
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
            partitions.iter().filter(|partition| counts && role(partition)).count().to_string()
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
            count(&|partition| partition.leader == id),
            count(&|partition| partition.leader != id && partition.replicas.contains(&id)),
        ]
    });
    Table { columns: columns.map(str::to_owned).to_vec(), rows: rows.collect() }
}

/// Returns the operation counts and wait times of each client.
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
        summary.work = Some(crate::observation::outages::work_of(&client.work));
        if let Some(known) = state.kafka.client_on(*node) {
            let counts = known.counts;
            let oldest = known.pending_batches().map(|batch| batch.offered_at).min();
            summary.counts_records = true;
            summary.offered = counts.offered;
            summary.acknowledged = counts.acknowledged;
            summary.rejected = counts.rejected;
            summary.given_up = counts.given_up;
            summary.expired = counts.expired;
            for (failure, records) in &known.producer.failed_records {
                let exception = failure.producer_exception(deployment.release);
                *summary.exceptions.entry(exception).or_default() += records;
            }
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

/// Returns the record accounting for each consumer or group that has started.
pub fn readers(kafka: &KafkaState) -> Vec<ReaderSummary> {
    let summary = |reader: &Reader| {
        let ReaderCounts { committed, read, skipped, unread, unnoticed } =
            kafka.reader_counts(reader);
        assert_eq!(
            committed,
            read + skipped + unread,
            "the record counts of {} must add up",
            reader.name
        );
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
        // A group that consumes several topics has a single redelivery count, which is reported
        // with its first topic.
        let mut readers = kafka.readers.iter().filter(|other| other.is_group && other.has_started);
        if readers
            .find(|other| other.name == reader.name)
            .is_some_and(|first| std::ptr::eq(first, reader))
        {
            let redelivered = kafka.group_metric(&reader.name, GroupMetric::Redelivered);
            summary.redelivered = redelivered.unwrap_or(0);
            summary.offsets_expired = kafka.groups.have_offsets_expired(&reader.name);
        }
        summary
    };
    kafka.readers.iter().filter(|reader| reader.has_started).map(summary).collect()
}

fn to_report(
    exemption: &Exemption,
    invariants: Vec<&'static str>,
    deployment: &Deployment,
) -> ExemptPeriod {
    let Exemption { reason, subject, from, to } = exemption;
    let mut period =
        ExemptPeriod::new(reason.name(), reason.text(), duration(from.as_micros()), invariants);
    period.to = to.map(|to| duration(to.as_micros()));
    period.subject = match subject {
        Scope::Cluster => None,
        Scope::Node(node) => Some(deployment.world.name_of(*node).to_owned()),
        Scope::Partition(key) => Some(deployment.history.kafka.partition(*key).name.to_string()),
        Scope::Named(name) => Some(name.clone()),
    };
    period
}

/// Returns the invariant exemptions that were applied.
pub fn exemptions(invariants: &InvariantSet, deployment: &Deployment) -> Vec<ExemptPeriod> {
    let used = invariants.used_exemptions().into_iter();
    used.map(|(invariant, one)| to_report(one, vec![invariant], deployment)).collect()
}

/// Returns the periods during which invariants were not evaluated.
pub fn exempt_periods(invariants: &InvariantSet, deployment: &Deployment) -> Vec<ExemptPeriod> {
    let summary = |(exemption, invariants)| {
        let mut summary = to_report(&exemption, invariants, deployment);
        let Exemption { reason, subject, to, .. } = exemption;
        // Exemptions for faulted nodes are routine, except for a node that is still slow at the end
        // of the run, because that node appears to be participating.
        let world = &deployment.world;
        let stays_slow = to.is_none()
            && matches!(subject, Scope::Node(node) if world.is_up(node) && !world.is_healthy(node));
        summary.is_routine = reason == ExemptionReason::Faulted && !stays_slow;
        summary
    };
    let inconclusive = |(invariant, open): (_, OpenCondition)| {
        let (name, reason) = if open.is_blocked {
            (
                "time-limit-paused",
                "the time limit for recovery was paused, because a node that it needs had a fault",
            )
        } else {
            ("time-limit-open", "the run ended before the time limit")
        };
        let from = duration(open.since.as_micros());
        let mut summary = ExemptPeriod::new(name, reason, from, vec![invariant]);
        summary.subject = Some(open.subject);
        summary.is_routine = invariants.evaluated().all(|evaluated| evaluated != invariant);
        summary
    };
    let skipped = |(invariant, skip)| to_report(skip, vec![invariant], deployment);
    let intervals =
        invariants.exempt_periods().into_iter().map(summary).chain(invariants.skips().map(skipped));
    let mut all: Vec<_> = intervals.chain(invariants.open_conditions().map(inconclusive)).collect();
    all.dedup();
    all
}

/// Reports each unhealthy condition that lasted to the end of the run but never exceeded its time
/// limit, because faults kept resetting its timer. These make the run inconclusive.
pub(crate) fn undecidable_limits(
    invariants: &InvariantSet,
) -> impl Iterator<Item = InconclusiveReason> {
    invariants.open_conditions().filter(|(_, open)| open.is_undecidable).map(|(invariant, open)| {
        let OpenCondition { subject, since, .. } = open;
        InconclusiveKind::TimeLimitRestarted.with(format!(
            "{invariant} has been waiting for {subject} since {since}, but faults kept resetting \
             its time limit; extend the run with a fault-free period"
        ))
    })
}

/// Returns the result of each invariant. `run` must already contain its violations, exemptions and
/// exempt periods. `allowed` lists the invariants that an allowed loss violated.
pub fn invariants(
    invariants: &InvariantSet,
    run: &Run,
    allowed: &SortedSet<&str>,
) -> InvariantResults {
    let evaluated: Vec<_> = invariants.evaluated().collect();
    let violations = || run.violations.iter().chain(&run.accepted);
    let gaps = || run.exemptions.iter().chain(&run.exempt_periods).filter(|gap| !gap.is_routine);
    let mut results = InvariantResults::default();
    for name in invariant_list::invariants().map(|invariant| invariant.name) {
        if violations().any(|violation| violation.invariant == name) || allowed.contains(name) {
            results.violated.push(name);
        } else if !evaluated.contains(&name) {
            results.not_evaluated.push(name);
        } else if gaps().any(|gap| gap.invariants.contains(&name)) {
            results.partly_evaluated.push(name);
        } else {
            results.held.push(name);
        }
    }
    results
}

/// Formats the topics like `kafka-topics --describe`.
pub fn describe_topics(
    deployment: &Deployment,
    is_shown: &dyn Fn(&TopicPartition) -> bool,
) -> String {
    let kafka = &deployment.history.kafka;
    let mut topics = kafka.describe_topics();
    topics.sort_by_key(|topic| broker::topic_names::is_internal(&topic.name));
    let reassignment_of = |topic: &str, partition: i32| {
        let change = kafka.topics.get(topic)?.reassignments.get(&partition)?;
        let is_described = deployment.release.tools.describes_reassignments;
        is_described.then(|| (change.adding.clone(), change.removing.clone()))
    };
    let described: Vec<_> = topics
        .into_iter()
        .map(|topic| TopicDescription {
            topic: topic.name.clone(),
            id: kafka.metadata.topics.get(&*topic.name).map(|image| image.id).unwrap_or_default(),
            configs: topic.config.into_iter().collect(),
            partitions: topic
                .partitions
                .into_iter()
                .map(|partition| PartitionDescription {
                    partition: partition.number,
                    leader: Some(partition.leader),
                    replicas: partition.replicas,
                    isr: partition.isr,
                    reassignment: reassignment_of(&topic.name, partition.number),
                    elr: kafka
                        .metadata
                        .topics
                        .get(&*topic.name)
                        .and_then(|image| image.partition(partition.number))
                        .map(|state| (state.elr.clone(), state.last_known_elr.clone())),
                })
                .collect(),
        })
        .collect();
    let mut text = String::new();
    for topic in described {
        // The first line describes the topic, and each further line one partition.
        let whole = describe::topics(deployment.release, std::slice::from_ref(&topic));
        let mut lines = whole.split_inclusive('\n');
        let heading = lines.next().unwrap_or_default();
        let shown = lines.zip(&topic.partitions).filter(|(_, partition)| {
            is_shown(&TopicPartition::new(&*topic.topic, partition.partition))
        });
        let shown: String = shown.map(|(line, _)| line).collect();
        if !shown.is_empty() || topic.partitions.is_empty() {
            text.extend([heading, &shown]);
        }
    }
    text
}

/// Statistics about the simulation. The caller adds the CPU time and memory.
pub fn statistics(end: Instant, events: u64) -> Statistics {
    let mut statistics = Statistics::default();
    statistics.simulated_seconds = end.as_micros() as f64 / 1e6;
    statistics.events = events;
    statistics
}

/// The versions that the model substitutes for those in the cluster's files, and settings that give
/// up durability.
pub(crate) fn warnings(cluster: &Cluster, deployment: &Deployment) -> Vec<String> {
    let mut warnings: Vec<String> = Vec::new();
    // Another engine reports the versions that it runs.
    let findings = cluster.findings.iter().filter(|_| deployment.processes.external.is_none());
    for finding in findings.filter(|finding| finding.rule.is_approximated_version()) {
        if !warnings.contains(&finding.message) {
            warnings.push(finding.message.clone());
        }
    }
    let servers = deployment.history.servers.values();
    let unsynced = servers.filter(|server| server.ensemble_config.skips_sync);
    let names: Vec<_> = unsynced.map(|server| &server.name).collect();
    if !names.is_empty() {
        warnings.push(format!(
            "with forceSync=no on {}, a power failure can lose acknowledged writes",
            first_names(&names, 3)
        ));
    }
    warnings
}

/// In a dynamic quorum, each voter replaces its listed address with the one that it advertises
/// (`UpdateRaftVoter`, KIP-853). The model does not, which matters if the two lead to different
/// places.
pub(crate) fn changed_voter_address(deployment: &Deployment) -> Option<InconclusiveReason> {
    let Deployment { history, world, processes, .. } = deployment;
    if processes.external.is_some() {
        return None;
    }
    for (node, replica) in history.raft.controllers() {
        if let InitialControllers::List(voters) = &replica.config.format.initial_controllers
            && let Some((_, listed, _)) = voters.iter().find(|(id, ..)| *id == replica.id)
            && let Some(advertised) = &replica.config.advertised_address
            && history.raft.controllers().any(|(other, _)| {
                world.destination(other, advertised) != world.destination(other, listed)
            })
        {
            return Some(InconclusiveKind::NotSimulated.with(format!(
                "{} is listed as {listed} but advertises {advertised}. Kafka then changes the \
                 voter's address, which the model does not simulate; try `--engine apache`",
                world.name_of(node)
            )));
        }
    }
    None
}
