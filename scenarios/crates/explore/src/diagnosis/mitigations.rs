//! Proposes changes that address what blocked clients during an outage. A change is reported if it
//! improves the run and does no harm with other seeds or in a fault-free run. The same changes are
//! used to verify which settings determine the outage.

use cluster::{Cluster, Origin, Property, PropertyValue};
use invariants::blockers::Blocker;
use machine::{Duration, SortedMap, SortedSet};
use report::diagnosis::{Diagnosis, Mitigation, Outcome, Subject};
use report::run::{ExecutedStep, Run};
use report::style::format_bytes;
use report::time::Micros;
use runner::RunObserver;
use runner::deploy::PlatformKill;
use runner::invariant_list::EXPECT;
use scenario::action::ActionKind;
use scenario::client::{Acks, ClientWorkload};
use scenario::cluster_section::extend_voters;
use scenario::plan::Plan;
use scenario::selector::Selector;

use super::reruns::{OUTAGE_MIN, Rerun, Reruns};
use super::rules::{self, DecidingBlocker, MIN_IN_SYNC, REPLICA_LAG, Setting, UNCLEAN_ELECTION};

/// Something that an operator can change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// The step performs a controlled shutdown instead of killing its nodes.
    ControlledShutdown {
        step: String,
    },
    /// The step affects only `others`, and not `spared`.
    Spare {
        step: String,
        spared: String,
        others: Vec<String>,
    },
    BrokerSetting {
        key: &'static str,
        value: u64,
    },
    TopicSetting {
        topic: String,
        key: &'static str,
        value: String,
    },
    ReplicationFactor {
        topic: String,
        factor: i16,
    },
    /// Each partition's replicas are spread across failure domains. `domains` lists the broker ids
    /// in each domain.
    Spread {
        topic: String,
        kind: &'static str,
        domains: Vec<Vec<i32>>,
    },
    /// A quorum of this size, with default settings.
    Voters(u64),
    RequestTimeout(Duration),
    /// The `session.timeout.ms` of all classic consumer group members.
    SessionTimeout(Duration),
    AcksAll,
    NoDnsCache,
    AllBootstrapServers,
    /// The size of every broker's disk, in bytes.
    DiskSize(u64),
    /// The bandwidth of every network interface, in bytes per second.
    HostSpeed(u64),
    /// The grace period of all rolling restarts and containers.
    GracePeriod(Duration),
    /// How long the liveness probe tolerates an unresponsive broker.
    ProbeTimeout(Duration),
    /// How long the liveness probe waits for a broker to start.
    StartupTimeout(Duration),
}

const RETENTION_BYTES: &str = "log.retention.bytes";
/// The factor by which a mitigation extends a timeout that has killed a broker.
const TIMEOUT_FACTOR: u64 = 10;

/// A mitigation must shorten an outage by at least 1/`SAVED_PART`. Smaller gains may be timing
/// noise.
const SAVED_PART: u64 = 5;

/// The default of `group.min.session.timeout.ms`.
const SESSION_TIMEOUT_MIN: Duration = Duration::from_secs(6);

/// The number of additional seeds with which a mitigation is verified.
const OTHER_SEEDS: u64 = 2;

pub(super) fn find(
    diagnosis: &Diagnosis,
    deciding_blockers: &[DecidingBlocker],
    reruns: &mut Reruns<'_>,
) -> Vec<(Mitigation, Change)> {
    let run = reruns.run;
    let steps: Vec<_> = diagnosis.steps().into_iter().map(|index| &run.steps[index]).collect();
    let mut deciding_blockers: Vec<_> = deciding_blockers.iter().collect();
    deciding_blockers.sort_by_key(|deciding_blocker| std::cmp::Reverse(deciding_blocker.lasted));
    let has_quorum = !deciding_blockers
        .iter()
        .any(|deciding| matches!(deciding.blocker, Blocker::NoQuorum { .. }));
    let mut changes: Vec<Change> = Vec::new();
    if reruns
        .plan
        .steps
        .iter()
        .flat_map(|step| &step.action.change)
        .any(|change| change.has_new_address)
    {
        changes.push(Change::NoDnsCache);
    }
    for deciding_blocker in deciding_blockers {
        for change in proposals(deciding_blocker, &steps, reruns.plan, reruns.cluster) {
            if !changes.contains(&change) {
                changes.push(change);
            }
        }
    }
    // Without a quorum, a controlled shutdown cannot finish, so the broker would just keep running.
    changes.retain(|change| has_quorum || !matches!(change, Change::ControlledShutdown { .. }));
    // List configuration changes before changes to the fault itself.
    changes.sort_by_key(Change::changes_fault);
    let original = Rerun::of(run);
    if matches!(diagnosis.subject, Subject::Violation(_)) && original.lost > 0 {
        changes.extend(proposals_against_losses(reruns.plan));
    }

    let outcome = |rerun: &Rerun| {
        let unavailable = match diagnosis.subject {
            Subject::Outage(index) => rerun.unavailable(&run.impact.outages[index], run),
            Subject::Violation(_) => None,
        };
        Outcome::new(unavailable.unwrap_or_default(), rerun.lost)
    };
    let before = outcome(&original);
    let mut mitigations = Vec::new();
    for change in changes {
        let description = change.to_string();
        let Some(rerun) = reruns.with(&description, |plan, cluster| change.apply(plan, cluster))
        else {
            continue;
        };
        let after = outcome(&rerun);
        let is_better = match diagnosis.subject {
            Subject::Violation(_) => {
                rerun.is_free_of(diagnosis.subject, run) && after.lost < before.lost
            }
            Subject::Outage(_) => {
                let needed = (before.unavailable.micros() / SAVED_PART)
                    .max(history::waits::OUTAGE_MIN.as_micros() / 2);
                after.unavailable.micros() + needed <= before.unavailable.micros()
                    && rerun.all_outages() < original.all_outages()
            }
        };
        let is_complete = !rerun.fails_before(diagnosis.subject, run);
        if is_better
            && is_complete
            && !causes_new_violation(&rerun, &original, &change)
            && is_robust(&change, diagnosis.subject, reruns) == Some(true)
        {
            let mitigation = Mitigation::new(description, before, after, change.trade_off());
            mitigations.push((mitigation, change));
        }
    }
    mitigations
}

/// Runs the plan with a change, and records the run for comparison in the HTML report.
pub(super) fn record(change: &Change, plan: &Plan, cluster: &Cluster) -> (String, Run) {
    let mut plan = plan.clone();
    let mut cluster = cluster.clone();
    change.apply(&mut plan, &mut cluster);
    let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
    (change.to_string(), runner::run(&plan, &cluster, &mut observer))
}

/// Whether a change is no worse with other seeds, and harmless in a fault-free run. Returns `None`
/// if the re-run budget is exhausted.
fn is_robust(change: &Change, subject: Subject, reruns: &mut Reruns<'_>) -> Option<bool> {
    let end = Duration::from_micros(reruns.run.end().as_micros() as u64);
    let mut compare = |variant: &str, vary: &dyn Fn(&mut Plan)| {
        let before = reruns.verifying(variant, |plan, _| vary(plan))?;
        let after = reruns.verifying(&format!("{change}, {variant}"), |plan, cluster| {
            vary(plan);
            change.apply(plan, cluster);
        })?;
        Some((before, after))
    };
    let has_no_longer_outages =
        |before: &Rerun, after: &Rerun| after.all_outages() <= before.all_outages() + OUTAGE_MIN;
    if !change.changes_fault() {
        let (before, after) = compare("without faults", &|plan| {
            plan.left_out = plan.steps.iter().map(|step| step.id.clone()).collect();
            // Cap the duration, because no step is left to end the run early.
            plan.duration = plan.duration.min(end);
        })?;
        if !has_no_longer_outages(&before, &after)
            || after.partition_changes > before.partition_changes
            || causes_new_violation(&after, &before, change)
        {
            return Some(false);
        }
    }
    for offset in 1..=OTHER_SEEDS {
        let other_seed = |plan: &mut Plan| plan.seed = plan.seed.wrapping_add(offset);
        let (before, after) = compare(&format!("seed + {offset}"), &other_seed)?;
        let is_no_worse = match subject {
            Subject::Outage(_) => has_no_longer_outages(&before, &after),
            Subject::Violation(_) => after.lost <= before.lost,
        };
        if !is_no_worse || causes_new_violation(&after, &before, change) {
            return Some(false);
        }
    }
    Some(true)
}

/// Removes and returns the settings that make no difference to the outage when changed. A setting
/// is kept if no change to it can be tested.
pub(super) fn retain_deciding(
    deciding_blockers: &mut Vec<DecidingBlocker>,
    subject: Subject,
    reruns: &mut Reruns<'_>,
) -> Vec<String> {
    let Subject::Outage(index) = subject else { return Vec::new() };
    let run = reruns.run;
    let outage = &run.impact.outages[index];
    let length = Rerun::of(run).unavailable(outage, run).unwrap_or_default();
    let mut is_refuted = |deciding_blocker: &mut DecidingBlocker| {
        let probes = probes(deciding_blocker, reruns.plan, reruns.cluster);
        !probes.is_empty()
            && probes.iter().all(|change| {
                let rerun = reruns.verifying(&change.to_string(), |plan, cluster| {
                    change.apply(plan, cluster);
                });
                let left = rerun.map(|rerun| rerun.unavailable(outage, run).unwrap_or_default());
                left.is_some_and(|left| left.abs_diff(length) < OUTAGE_MIN.min(length) / 2)
            })
    };
    let mut refuted: Vec<_> =
        deciding_blockers.extract_if(.., |blocker| is_refuted(blocker)).collect();
    let settings =
        refuted.iter().map(|deciding_blocker| deciding_blocker.rule.setting.clone()).collect();
    refuted.sort_by_key(|deciding_blocker| deciding_blocker.lasted);
    if let (true, Some(mut longest)) = (deciding_blockers.is_empty(), refuted.pop()) {
        let setting = match longest.rule.setting.split_once('=') {
            Some((key, value)) if !value.contains('=') => format!("{key} (currently {value})"),
            _ => longest.rule.setting.clone(),
        };
        let effect = format!("changing {setting} has no effect on the outage");
        longest.rule = rules::fact("no single setting is responsible", effect);
        deciding_blockers.push(longest);
    }
    settings
}

/// Returns changes that test the setting behind a blocker. A shorter timeout may only expose the
/// next timeout, so a longer one is tested too.
fn probes(deciding_blocker: &DecidingBlocker, plan: &Plan, cluster: &Cluster) -> Vec<Change> {
    let mut probes = Vec::new();
    if let Some(timeout) = deciding_blocker.member_session {
        let shorter = timeout.divided_by(2).max(SESSION_TIMEOUT_MIN);
        probes.extend([shorter, timeout.saturating_mul(2)].map(Change::SessionTimeout));
    }
    for change in proposals(deciding_blocker, &[], plan, cluster) {
        let longer = match change {
            Change::BrokerSetting { key: RETENTION_BYTES, .. } => None,
            Change::BrokerSetting { key, value } => {
                Some(Change::BrokerSetting { key, value: value * 8 })
            }
            Change::RequestTimeout(timeout) => {
                Some(Change::RequestTimeout(timeout.saturating_mul(6)))
            }
            _ => None,
        };
        if longer.is_some() || matches!(change, Change::TopicSetting { .. } | Change::HostSpeed(_))
        {
            probes.extend([change].into_iter().chain(longer));
        }
    }
    probes
}

/// Whether the change causes a new invariant violation. Record loss from an unclean election does
/// not count, because it is expected and is reported with the mitigation.
fn causes_new_violation(rerun: &Rerun, original: &Rerun, change: &Change) -> bool {
    let may_lose = matches!(change, Change::TopicSetting { key: UNCLEAN_ELECTION, .. });
    let mut failed = rerun
        .violations
        .iter()
        .filter(|violation| !violation.is_about_outages() && violation.invariant != EXPECT.name);
    !(may_lose && rerun.lost > original.lost)
        && failed.any(|new| original.violations.iter().all(|old| old.invariant != new.invariant))
}

fn proposals(
    deciding_blocker: &DecidingBlocker,
    steps: &[&ExecutedStep],
    plan: &Plan,
    cluster: &Cluster,
) -> Vec<Change> {
    let halved = |setting: Setting| {
        let value = setting.value.parse::<u64>().ok()? / 2;
        Some(Change::BrokerSetting { key: setting.key, value })
    };
    let topic =
        plan.topics.iter().find(|topic| Some(&*topic.name) == deciding_blocker.topic.as_deref());
    let topic_setting = |key, value: String| {
        topic.map(|topic| Change::TopicSetting { topic: topic.name.to_string(), key, value })
    };
    let spread = || spread_replicas(&topic?.name, steps, cluster);
    let changes =
        match deciding_blocker.blocker {
            Blocker::BrokerSession(_) => {
                let is_kill = |step: &&&ExecutedStep| {
                    let mut planned = plan.steps.iter();
                    planned.any(|planned| {
                        planned.id == step.id && planned.action.kind == ActionKind::Kill
                    }) && step.nodes.iter().any(|node| plan.brokers.contains(node))
                };
                let stop = steps
                    .iter()
                    .find(is_kill)
                    .map(|step| Change::ControlledShutdown { step: step.id.clone() });
                vec![stop, halved(rules::session_setting(cluster, None))]
            }
            Blocker::ReplicaLag => {
                vec![halved(rules::broker_setting(REPLICA_LAG, &cluster.brokers[0]))]
            }
            Blocker::NotEnoughReplicas { in_sync, .. } => {
                vec![spread(), topic_setting(MIN_IN_SYNC, in_sync.to_string())]
            }
            Blocker::NoInSyncReplica => {
                vec![spread(), topic_setting(UNCLEAN_ELECTION, "true".to_owned())]
            }
            Blocker::NoReplica => vec![spread()],
            Blocker::OnlyReplica if cluster.brokers.len() > 1 => {
                let factor = cluster.brokers.len().min(3) as i16;
                vec![topic.map(|topic| Change::ReplicationFactor {
                    topic: topic.name.to_string(),
                    factor,
                })]
            }
            Blocker::RequestTimeout if deciding_blocker.topic.is_some() => {
                vec![Some(Change::RequestTimeout(Duration::from_secs(10)))]
            }
            Blocker::NoQuorum { .. } => {
                let spared = steps.iter().map(|step| spare_a_voter(step, plan));
                spared.chain([more_voters(plan, cluster)]).collect()
            }
            Blocker::DiskFull(_) => {
                let sizes = cluster.brokers.iter().filter_map(|broker| cluster.volume_of(broker));
                let sizes = sizes.map(|volume| volume.size);
                let retention = sizes.clone().min().map(|size| retention_that_fits(size, plan));
                vec![retention, sizes.max().map(|size| Change::DiskSize(size.saturating_mul(2)))]
            }
            Blocker::NetworkSaturated(_) => {
                vec![cluster.hardware.host_speed.map(|speed| Change::HostSpeed(speed * 2))]
            }
            Blocker::LogRecovery(_) => vec![deciding_blocker.kill.map(|kill| match kill {
                PlatformKill::GracePeriod(period) => {
                    let needed = cluster.hardware.broker_stop_time.max(period).saturating_mul(2);
                    Change::GracePeriod(needed.max(Duration::from_secs(30)))
                }
                PlatformKill::Unresponsive(limit) => {
                    Change::ProbeTimeout(limit.saturating_mul(TIMEOUT_FACTOR))
                }
                PlatformKill::SlowStartup(limit) => {
                    Change::StartupTimeout(limit.saturating_mul(TIMEOUT_FACTOR))
                }
            })],
            // If no blocker was found but the rule has an origin, the rule must be
            // `bootstrap.servers`.
            Blocker::None if deciding_blocker.rule.origin.is_some() => {
                vec![Some(Change::AllBootstrapServers)]
            }
            _ => Vec::new(),
        };
    changes.into_iter().flatten().collect()
}

/// Proposes the retention size with which an even share of the replicas fills half of a disk.
fn retention_that_fits(disk_size: u64, plan: &Plan) -> Change {
    let replicas =
        |topic: &cluster::Topic| topic.partitions as u64 * topic.replication_factor as u64;
    let all: u64 = plan.topics.iter().map(replicas).sum();
    let per_broker = all.div_ceil(plan.brokers.len().max(1) as u64).max(1);
    let bytes = disk_size / 2 / per_broker;
    let round = 10_u64.pow(bytes.checked_ilog10().unwrap_or(0).saturating_sub(1));
    Change::BrokerSetting { key: RETENTION_BYTES, value: bytes / round * round }
}

/// Proposes spreading replicas across zones or machines, if the faults affected several brokers in
/// the same zone or on the same machine.
fn spread_replicas(topic: &str, steps: &[&ExecutedStep], cluster: &Cluster) -> Option<Change> {
    let mut machines: SortedMap<&str, Vec<&str>> = SortedMap::new();
    for (node, host) in cluster.nodes() {
        machines.entry(cluster.machine_of(host)).or_default().push(node);
    }
    let id = |node: &str| cluster.brokers.iter().find(|broker| broker.name == node)?.id();
    let affected = steps.iter().flat_map(|step| &step.nodes).filter_map(|node| id(node));
    let affected: SortedSet<i32> = affected.collect();
    for (kind, nodes) in [("zones", cluster.nodes_by_zone()), ("machines", machines)] {
        let ids = nodes.values().map(|nodes| nodes.iter().filter_map(|node| id(node)).collect());
        let domains: Vec<Vec<i32>> = ids.filter(|ids: &Vec<i32>| !ids.is_empty()).collect();
        let is_one_domain = domains.iter().any(|ids| affected.iter().all(|id| ids.contains(id)));
        if affected.len() > 1 && domains.len() > 1 && is_one_domain {
            return Some(Change::Spread { topic: topic.to_owned(), kind, domains });
        }
    }
    None
}

/// The replica candidates for one partition, taken round-robin from the domains. Each partition
/// starts at a different domain.
fn alternating_brokers(domains: &[Vec<i32>], partition: usize) -> impl Iterator<Item = i32> {
    let largest = domains.iter().map(Vec::len).max().unwrap_or(0);
    (0..largest * domains.len()).filter_map(move |turn| {
        let brokers = &domains[(partition + turn) % domains.len()];
        let round = turn / domains.len();
        (round < brokers.len()).then(|| brokers[(partition + round) % brokers.len()])
    })
}

/// Proposes the next common quorum size (3 or 5), if all voters are dedicated nodes that run from
/// the start.
fn more_voters(plan: &Plan, cluster: &Cluster) -> Option<Change> {
    let count = [3, 5].into_iter().find(|count| *count > plan.servers.len() as u64)?;
    let is_simple = !plan.brokers.is_empty()
        && cluster.new_nodes.is_empty()
        && !cluster.is_migrating()
        && plan.servers.iter().all(|server| !plan.brokers.contains(server));
    is_simple.then_some(Change::Voters(count))
}

fn spare_a_voter(step: &ExecutedStep, plan: &Plan) -> Option<Change> {
    let mut planned = plan.steps.iter().filter(|planned| planned.id == step.id);
    let is_simple = planned.next()?.action.peers.is_none() && planned.next().is_none();
    let spared = step.nodes.iter().rfind(|node| plan.servers.contains(node))?.clone();
    let others: Vec<_> = step.nodes.iter().filter(|node| **node != spared).cloned().collect();
    (is_simple && !others.is_empty()).then(|| Change::Spare {
        step: step.id.clone(),
        spared,
        others,
    })
}

fn proposals_against_losses(plan: &Plan) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut producers = plan.clients.iter().filter_map(|client| client.work.producer());
    if producers.any(|producer| producer.acks != Acks::All) {
        changes.push(Change::AcksAll);
    }
    for topic in &plan.topics {
        if topic.config.get(UNCLEAN_ELECTION).is_some_and(|value| value == "true") {
            let topic = topic.name.to_string();
            let value = "false".to_owned();
            changes.push(Change::TopicSetting { topic, key: UNCLEAN_ELECTION, value });
        }
    }
    changes
}

impl Change {
    /// Whether the change modifies a fault rather than the cluster or its clients.
    fn changes_fault(&self) -> bool {
        matches!(self, Self::ControlledShutdown { .. } | Self::Spare { .. })
    }

    fn apply(&self, plan: &mut Plan, cluster: &mut Cluster) {
        match self {
            Self::ControlledShutdown { step } => {
                for planned in plan.steps.iter_mut().filter(|planned| planned.id == *step) {
                    planned.action.kind = ActionKind::Stop;
                }
            }
            Self::Spare { step, others, .. } => {
                for planned in plan.steps.iter_mut().filter(|planned| planned.id == *step) {
                    planned.action.targets = Selector::Nodes(others.clone());
                }
            }
            Self::BrokerSetting { key, value } => {
                for node in cluster.kafka_nodes_mut() {
                    let origin = Origin::Derived("mitigation".to_owned());
                    node.properties.push(Property {
                        key: (*key).to_owned(),
                        value: PropertyValue::new(&value.to_string()),
                        origin,
                    });
                }
            }
            Self::TopicSetting { topic, key, value } => {
                for declared in plan.topics.iter_mut().filter(|declared| declared.name == *topic) {
                    declared.config.insert((*key).to_owned(), value.clone());
                }
            }
            Self::ReplicationFactor { topic, factor } => {
                let ids: Vec<_> = cluster.brokers.iter().filter_map(|broker| broker.id()).collect();
                for declared in plan.topics.iter_mut().filter(|declared| declared.name == *topic) {
                    declared.replication_factor = *factor;
                    for replicas in declared.assignment.values_mut() {
                        let others = ids.iter().filter(|id| !replicas.contains(id));
                        let missing = (*factor as usize).saturating_sub(replicas.len());
                        let added: Vec<_> = others.take(missing).copied().collect();
                        replicas.extend(added);
                    }
                }
            }
            Self::Spread { topic, domains, .. } => {
                for declared in plan.topics.iter_mut().filter(|declared| declared.name == *topic) {
                    for number in 0..declared.partitions {
                        let own = declared.assignment.get(&number).map(Vec::len);
                        let count = own.unwrap_or(declared.replication_factor as usize);
                        let brokers = alternating_brokers(domains, number as usize);
                        declared.assignment.insert(number, brokers.take(count).collect());
                    }
                }
            }
            Self::Voters(count) => {
                extend_voters(cluster, *count);
                plan.servers = cluster.voters().into_iter().map(str::to_owned).collect();
                for client in plan.clients.iter_mut().filter(|client| !client.connect.is_empty()) {
                    client.connect.clone_from(&cluster.connect_string);
                }
            }
            Self::RequestTimeout(timeout) => {
                for client in &mut plan.clients {
                    match &mut client.work {
                        ClientWorkload::Produce(work) => work.request_timeout = Some(*timeout),
                        ClientWorkload::Consume(work) => work.request_timeout = Some(*timeout),
                        _ => {}
                    }
                }
            }
            Self::SessionTimeout(timeout) => {
                for client in &mut plan.clients {
                    if let ClientWorkload::Consume(consumer) = &mut client.work {
                        consumer.session_timeout = Some(*timeout);
                    }
                }
            }
            Self::DiskSize(size) => cluster.hardware.disk_size = Some(*size),
            Self::HostSpeed(speed) => cluster.hardware.host_speed = Some(*speed),
            Self::GracePeriod(period) => {
                for step in &mut plan.steps {
                    if let ActionKind::Roll(roll) = &mut step.action.kind {
                        roll.grace_period = Some(*period);
                    }
                }
                for container in cluster.kafka_nodes_mut().flat_map(|node| &mut node.container) {
                    container.stop_grace_period = *period;
                }
            }
            Self::ProbeTimeout(timeout) => {
                let probe = cluster.hardware.liveness_probe.iter_mut();
                probe.for_each(|probe| probe.fails_after = *timeout);
            }
            Self::StartupTimeout(timeout) => {
                let probe = cluster.hardware.liveness_probe.iter_mut();
                probe.for_each(|probe| probe.startup_timeout = Some(*timeout));
            }
            Self::NoDnsCache => cluster.hardware.dns_cache = Duration::ZERO,
            Self::AllBootstrapServers => {
                for client in plan.clients.iter_mut().filter(|client| client.work.topic().is_some())
                {
                    client.bootstrap =
                        cluster.brokers.iter().map(|broker| broker.client_address()).collect();
                }
            }
            Self::AcksAll => {
                for client in &mut plan.clients {
                    if let ClientWorkload::Produce(producer) = &mut client.work {
                        producer.acks = Acks::All;
                    }
                }
            }
        }
        cluster.topics.clone_from(&plan.topics);
    }

    fn trade_off(&self) -> Option<&'static str> {
        Some(match self {
            Self::ControlledShutdown { .. } | Self::Spare { .. } => return None,
            Self::ReplicationFactor { .. } => {
                "each additional replica needs disk space and bandwidth"
            }
            Self::Spread { .. } => {
                "requires a reassignment, and adds traffic between failure domains"
            }
            Self::Voters(_) => "the additional voters need independent failure domains",
            Self::AllBootstrapServers => "the list must be updated when brokers change",
            Self::DiskSize(_) => "the disks still fill up if retention does not limit the data",
            Self::HostSpeed(_) => "requires larger machines; more brokers also spread the traffic",
            Self::GracePeriod(_) => "a broker that hangs while stopping delays the restart",
            Self::ProbeTimeout(_) | Self::StartupTimeout(_) => {
                "a broker that really hangs is restarted later"
            }
            Self::BrokerSetting { key: RETENTION_BYTES, .. } => {
                "older records are deleted, even if no consumer has read them"
            }
            Self::BrokerSetting { key: REPLICA_LAG, .. } => "slow followers leave the ISR sooner",
            Self::BrokerSetting { .. } => "shorter broker pauses, such as GC, trigger a failover",
            Self::TopicSetting { key: MIN_IN_SYNC, .. } => {
                "acknowledged records can be lost after fewer replica failures"
            }
            Self::TopicSetting { value, .. } if value == "true" => {
                "acknowledged records that the new leader lacks are lost permanently"
            }
            Self::TopicSetting { .. } => {
                "a partition stays offline until an in-sync replica returns"
            }
            Self::RequestTimeout(_) => "slow requests are retried, which can duplicate records",
            Self::SessionTimeout(_) => "shorter consumer pauses trigger a rebalance",
            Self::NoDnsCache => "every connection needs a DNS lookup",
            Self::AcksAll => "writes must wait for the followers",
        })
    }
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::ControlledShutdown { step } => {
                write!(f, "a controlled shutdown instead of the kill in step `{step}`")
            }
            Self::Spare { step, spared, .. } => write!(f, "excluding {spared} from step `{step}`"),
            Self::BrokerSetting { key, value } => write!(f, "{key}={value}"),
            Self::TopicSetting { topic, key, value } => {
                write!(f, "{key}={value} for topic {topic}")
            }
            Self::ReplicationFactor { topic, factor } => {
                write!(f, "replication-factor={factor} for topic {topic}")
            }
            Self::RequestTimeout(timeout) => {
                write!(f, "request.timeout.ms={} for clients", timeout.as_millis())
            }
            Self::Spread { topic, kind, .. } => {
                write!(f, "spreading the replicas of {topic} across all {kind}")
            }
            Self::SessionTimeout(timeout) => {
                write!(f, "session.timeout.ms={}", timeout.as_millis())
            }
            Self::Voters(count) => write!(f, "a quorum of {count} servers"),
            Self::DiskSize(size) => write!(f, "a disk size of {}", format_bytes(*size)),
            Self::HostSpeed(speed) => {
                write!(f, "a network bandwidth of {}/s per broker", format_bytes(*speed))
            }
            Self::GracePeriod(period) => write!(f, "grace-period={period}"),
            Self::ProbeTimeout(timeout) => write!(f, "a liveness probe that fails after {timeout}"),
            Self::StartupTimeout(timeout) => write!(f, "a startup probe that allows {timeout}"),
            Self::NoDnsCache => f.write_str("dns-cache=0s"),
            Self::AllBootstrapServers => f.write_str("listing all brokers in bootstrap.servers"),
            Self::AcksAll => f.write_str("acks=all"),
        }
    }
}
