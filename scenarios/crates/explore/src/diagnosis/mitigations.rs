//! Proposes changes for what stood in the way, and offers those with which the run is better: also
//! with other seeds, and no worse without any fault. The same changes test the deciding settings.

use cluster::{Cluster, Origin, Property};
use history::waits::INTERRUPTION_MIN;
use invariants::obstacles::Obstacle;
use machine::{Duration, SortedMap, SortedSet};
use report::diagnosis::{Diagnosis, Outcome, Remedy, Subject};
use report::run::ExecutedStep;
use report::time::Micros;
use runner::check_list::EXPECT;
use scenario::action::ActionKind;
use scenario::client::{Acks, ClientWorkload};
use scenario::cluster_section::extend_voters;
use scenario::plan::Plan;
use scenario::selector::Selector;

use super::reruns::{OUTAGE_MIN, Rerun, Reruns};
use super::rules::{self, Hindrance, MIN_IN_SYNC, REPLICA_LAG, Setting, UNCLEAN_ELECTION};

/// Something that an operator can change.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Change {
    /// The step stops its nodes instead of killing them.
    StopInOrder {
        step: String,
    },
    /// The step hits only these nodes.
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
    /// The replicas of each partition are in different failure domains, which have these brokers.
    Spread {
        topic: String,
        kind: &'static str,
        domains: Vec<Vec<i32>>,
    },
    /// A quorum of this size, with default settings.
    Voters(u64),
    RequestTimeout(Duration),
    /// The `session.timeout.ms` of all members of classic groups.
    SessionTimeout(Duration),
    AcksAll,
    NoDnsCache,
    AllBootstrapServers,
}

/// A remedy has to save this part of an interruption: less may be the luck of a timer.
const SAVED_PART: u64 = 5;

/// The default of `group.min.session.timeout.ms`.
const SESSION_TIMEOUT_MIN: Duration = Duration::from_secs(6);

/// A mitigation is also tried with this many other seeds.
const OTHER_SEEDS: u64 = 2;

pub(super) fn find(
    diagnosis: &Diagnosis,
    hindrances: &[Hindrance],
    reruns: &mut Reruns<'_>,
) -> Vec<Remedy> {
    let run = reruns.run;
    let steps: Vec<_> = diagnosis.steps().into_iter().map(|index| &run.steps[index]).collect();
    let mut hindrances: Vec<_> = hindrances.iter().collect();
    hindrances.sort_by_key(|hindrance| std::cmp::Reverse(hindrance.lasted));
    let has_quorum = !hindrances.iter().any(|it| matches!(it.obstacle, Obstacle::NoQuorum { .. }));
    let mut changes: Vec<Change> = Vec::new();
    if reruns.plan.steps.iter().flat_map(|it| &it.action.change).any(|it| it.has_new_address) {
        changes.push(Change::NoDnsCache);
    }
    for hindrance in hindrances {
        for change in proposals(hindrance, &steps, reruns.plan, reruns.cluster) {
            if !changes.contains(&change) {
                changes.push(change);
            }
        }
    }
    // Without a quorum, a controlled shutdown cannot finish. The broker would only run on.
    changes.retain(|change| has_quorum || !matches!(change, Change::StopInOrder { .. }));
    // What a user can configure comes before having another failure.
    changes.sort_by_key(Change::is_of_step);
    let original = Rerun::of(run);
    if matches!(diagnosis.subject, Subject::Violation(_)) && original.lost > 0 {
        changes.extend(proposals_against_losses(reruns.plan));
    }

    let outcome = |rerun: &Rerun| {
        let interrupted = match diagnosis.subject {
            Subject::Outage(index) => rerun.interrupted(&run.impact.outages[index], run),
            Subject::Violation(_) => None,
        };
        Outcome::new(interrupted.unwrap_or_default(), rerun.lost)
    };
    let before = outcome(&original);
    let mut remedies = Vec::new();
    for change in changes {
        let words = change.to_string();
        let Some(rerun) = reruns.with(&words, |plan, cluster| change.apply(plan, cluster)) else {
            continue;
        };
        let after = outcome(&rerun);
        let is_better = match diagnosis.subject {
            Subject::Violation(_) => {
                rerun.is_free_of(diagnosis.subject, run) && after.lost < before.lost
            }
            Subject::Outage(_) => {
                let needed = (before.interrupted.micros() / SAVED_PART)
                    .max(INTERRUPTION_MIN.as_micros() / 2);
                after.interrupted.micros() + needed <= before.interrupted.micros()
                    && rerun.all_interruptions() < original.all_interruptions()
            }
        };
        let is_whole = !rerun.fails_before(diagnosis.subject, run);
        if is_better
            && is_whole
            && !breaks_more(&rerun, &original, &change)
            && is_sound(&change, diagnosis.subject, reruns) == Some(true)
        {
            remedies.push(Remedy::new(words, before, after, change.price()));
        }
    }
    remedies
}

/// Whether a change also helps with other seeds, and does no harm without faults. `None` if the
/// budget does not allow finding out.
fn is_sound(change: &Change, subject: Subject, reruns: &mut Reruns<'_>) -> Option<bool> {
    let end = Duration::from_micros(reruns.run.end().as_micros() as u64);
    let mut compare = |variant: &str, vary: &dyn Fn(&mut Plan)| {
        let before = reruns.verifying(variant, |plan, _| vary(plan))?;
        let after = reruns.verifying(&format!("{change}, {variant}"), |plan, cluster| {
            vary(plan);
            change.apply(plan, cluster);
        })?;
        Some((before, after))
    };
    let has_no_longer_outages = |before: &Rerun, after: &Rerun| {
        after.all_interruptions() <= before.all_interruptions() + OUTAGE_MIN
    };
    if !change.is_of_step() {
        let (before, after) = compare("without faults", &|plan| {
            plan.left_out = plan.steps.iter().map(|step| step.id.clone()).collect();
            // No step is left to end the run early.
            plan.duration = plan.duration.min(end);
        })?;
        if !has_no_longer_outages(&before, &after)
            || after.partition_changes > before.partition_changes
            || breaks_more(&after, &before, change)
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
        if !is_no_worse || breaks_more(&after, &before, change) {
            return Some(false);
        }
    }
    Some(true)
}

/// Removes the settings that an outage does not depend on: it stays as it is if they are changed.
/// A setting is kept if no change of it can be tried. Returns the removed settings.
pub(super) fn retain_deciding(
    hindrances: &mut Vec<Hindrance>,
    subject: Subject,
    reruns: &mut Reruns<'_>,
) -> Vec<String> {
    let Subject::Outage(index) = subject else { return Vec::new() };
    let run = reruns.run;
    let outage = &run.impact.outages[index];
    let length = Rerun::of(run).interrupted(outage, run).unwrap_or_default();
    let mut is_refuted = |hindrance: &mut Hindrance| {
        let probes = probes(hindrance, reruns.plan, reruns.cluster);
        !probes.is_empty()
            && probes.iter().all(|change| {
                let rerun = reruns.verifying(&change.to_string(), |plan, cluster| {
                    change.apply(plan, cluster);
                });
                let left = rerun.map(|rerun| rerun.interrupted(outage, run).unwrap_or_default());
                left.is_some_and(|left| left.abs_diff(length) < OUTAGE_MIN.min(length) / 2)
            })
    };
    let mut refuted: Vec<_> = hindrances.extract_if(.., |it| is_refuted(it)).collect();
    let settings = refuted.iter().map(|hindrance| hindrance.rule.setting.clone()).collect();
    refuted.sort_by_key(|hindrance| hindrance.lasted);
    if let (true, Some(mut longest)) = (hindrances.is_empty(), refuted.pop()) {
        let effect = format!("changing {} leaves the outage as it is", longest.rule.setting);
        longest.rule = rules::fact("no single setting", effect);
        hindrances.push(longest);
    }
    settings
}

/// Changes of the setting that a hindrance names. A shorter timeout may only uncover the next
/// one, so a longer one is tried too.
fn probes(hindrance: &Hindrance, plan: &Plan, cluster: &Cluster) -> Vec<Change> {
    let mut probes = Vec::new();
    if let Some(timeout) = hindrance.member_session {
        let shorter = timeout.divided_by(2).max(SESSION_TIMEOUT_MIN);
        probes.extend([shorter, timeout.saturating_mul(2)].map(Change::SessionTimeout));
    }
    for change in proposals(hindrance, &[], plan, cluster) {
        let longer = match change {
            Change::BrokerSetting { key, value } => {
                Some(Change::BrokerSetting { key, value: value * 8 })
            }
            Change::RequestTimeout(timeout) => {
                Some(Change::RequestTimeout(timeout.saturating_mul(6)))
            }
            _ => None,
        };
        if longer.is_some() || matches!(change, Change::TopicSetting { .. }) {
            probes.extend([change].into_iter().chain(longer));
        }
    }
    probes
}

/// Whether a guarantee fails only with the change. An unclean election is expected to lose
/// records, and says so.
fn breaks_more(rerun: &Rerun, original: &Rerun, change: &Change) -> bool {
    let may_lose = matches!(change, Change::TopicSetting { key: UNCLEAN_ELECTION, .. });
    let mut failed =
        rerun.violations.iter().filter(|it| !it.is_about_outages() && it.check != EXPECT.name);
    !(may_lose && rerun.lost > original.lost)
        && failed.any(|new| original.violations.iter().all(|old| old.check != new.check))
}

fn proposals(
    hindrance: &Hindrance,
    steps: &[&ExecutedStep],
    plan: &Plan,
    cluster: &Cluster,
) -> Vec<Change> {
    let halved = |setting: Setting| {
        let value = setting.value.parse::<u64>().ok()? / 2;
        Some(Change::BrokerSetting { key: setting.key, value })
    };
    let topic = plan.topics.iter().find(|topic| Some(&topic.name) == hindrance.topic.as_ref());
    let topic_setting = |key, value: String| {
        topic.map(|topic| Change::TopicSetting { topic: topic.name.clone(), key, value })
    };
    let spread = || spread_replicas(&topic?.name, steps, cluster);
    let changes = match hindrance.obstacle {
        Obstacle::BrokerSession(_) => {
            let is_kill = |step: &&&ExecutedStep| {
                let mut planned = plan.steps.iter();
                planned.any(|it| it.id == step.id && it.action.kind == ActionKind::Kill)
                    && step.nodes.iter().any(|node| plan.brokers.contains(node))
            };
            let stop =
                steps.iter().find(is_kill).map(|it| Change::StopInOrder { step: it.id.clone() });
            vec![stop, halved(rules::session_setting(cluster, None))]
        }
        Obstacle::ReplicaLag => {
            vec![halved(rules::broker_setting(REPLICA_LAG, &cluster.brokers[0]))]
        }
        Obstacle::NotEnoughReplicas { in_sync, .. } => {
            vec![spread(), topic_setting(MIN_IN_SYNC, in_sync.to_string())]
        }
        Obstacle::NoInSyncReplica => {
            vec![spread(), topic_setting(UNCLEAN_ELECTION, "true".to_owned())]
        }
        Obstacle::NoReplica => vec![spread()],
        Obstacle::OnlyReplica if cluster.brokers.len() > 1 => {
            let factor = cluster.brokers.len().min(3) as i16;
            vec![topic.map(|topic| Change::ReplicationFactor { topic: topic.name.clone(), factor })]
        }
        Obstacle::RequestTimeout if hindrance.topic.is_some() => {
            vec![Some(Change::RequestTimeout(Duration::from_secs(10)))]
        }
        Obstacle::NoQuorum { .. } => {
            let spared = steps.iter().map(|step| spare_a_voter(step, plan));
            spared.chain([more_voters(plan, cluster)]).collect()
        }
        // Only a rule about bootstrap servers has an origin then.
        Obstacle::None if hindrance.rule.origin.is_some() => {
            vec![Some(Change::AllBootstrapServers)]
        }
        _ => Vec::new(),
    };
    changes.into_iter().flatten().collect()
}

/// A placement across zones or machines, if a step has hit several brokers of one of them.
fn spread_replicas(topic: &str, steps: &[&ExecutedStep], cluster: &Cluster) -> Option<Change> {
    let mut machines: SortedMap<&str, Vec<&str>> = SortedMap::new();
    for (node, host) in cluster.nodes() {
        machines.entry(cluster.machine_of(host)).or_default().push(node);
    }
    let id = |node: &str| cluster.brokers.iter().find(|broker| broker.name == node)?.id();
    let hit = steps.iter().flat_map(|step| &step.nodes).filter_map(|node| id(node));
    let hit: SortedSet<i32> = hit.collect();
    for (kind, nodes) in [("zones", cluster.nodes_by_zone()), ("machines", machines)] {
        let ids = nodes.values().map(|nodes| nodes.iter().filter_map(|node| id(node)).collect());
        let domains: Vec<Vec<i32>> = ids.filter(|ids: &Vec<i32>| !ids.is_empty()).collect();
        let is_one_domain = domains.iter().any(|ids| hit.iter().all(|id| ids.contains(id)));
        if hit.len() > 1 && domains.len() > 1 && is_one_domain {
            return Some(Change::Spread { topic: topic.to_owned(), kind, domains });
        }
    }
    None
}

/// The brokers of one partition: one of each domain in turn. Partitions begin at different ones.
fn alternating_brokers(domains: &[Vec<i32>], partition: usize) -> impl Iterator<Item = i32> {
    let largest = domains.iter().map(Vec::len).max().unwrap_or(0);
    (0..largest * domains.len()).filter_map(move |turn| {
        let brokers = &domains[(partition + turn) % domains.len()];
        let round = turn / domains.len();
        (round < brokers.len()).then(|| brokers[(partition + round) % brokers.len()])
    })
}

/// The next usual size of a quorum, if its voters are dedicated and all are running.
fn more_voters(plan: &Plan, cluster: &Cluster) -> Option<Change> {
    let count = [3, 5].into_iter().find(|count| *count > plan.servers.len() as u64)?;
    let is_simple = !plan.brokers.is_empty()
        && cluster.new_nodes.is_empty()
        && !cluster.is_migrating()
        && plan.servers.iter().all(|server| !plan.brokers.contains(server));
    is_simple.then_some(Change::Voters(count))
}

fn spare_a_voter(step: &ExecutedStep, plan: &Plan) -> Option<Change> {
    let mut planned = plan.steps.iter().filter(|it| it.id == step.id);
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
            let topic = topic.name.clone();
            let value = "false".to_owned();
            changes.push(Change::TopicSetting { topic, key: UNCLEAN_ELECTION, value });
        }
    }
    changes
}

impl Change {
    /// Whether it changes a fault instead of the cluster or its clients.
    fn is_of_step(&self) -> bool {
        matches!(self, Self::StopInOrder { .. } | Self::Spare { .. })
    }

    fn apply(&self, plan: &mut Plan, cluster: &mut Cluster) {
        match self {
            Self::StopInOrder { step } => {
                for planned in plan.steps.iter_mut().filter(|it| it.id == *step) {
                    planned.action.kind = ActionKind::Stop;
                }
            }
            Self::Spare { step, others, .. } => {
                for planned in plan.steps.iter_mut().filter(|it| it.id == *step) {
                    planned.action.targets = Selector::Nodes(others.clone());
                }
            }
            Self::BrokerSetting { key, value } => {
                for node in cluster.kafka_nodes_mut() {
                    let origin = Origin::Derived("a remedy".to_owned());
                    node.properties.push(Property {
                        key: (*key).to_owned(),
                        value: value.to_string(),
                        origin,
                    });
                }
            }
            Self::TopicSetting { topic, key, value } => {
                for one in plan.topics.iter_mut().filter(|it| it.name == *topic) {
                    one.config.insert((*key).to_owned(), value.clone());
                }
            }
            Self::ReplicationFactor { topic, factor } => {
                let ids: Vec<_> = cluster.brokers.iter().filter_map(|broker| broker.id()).collect();
                for one in plan.topics.iter_mut().filter(|it| it.name == *topic) {
                    one.replication_factor = *factor;
                    for replicas in one.assignment.values_mut() {
                        let others = ids.iter().filter(|id| !replicas.contains(id));
                        let missing = (*factor as usize).saturating_sub(replicas.len());
                        let added: Vec<_> = others.take(missing).copied().collect();
                        replicas.extend(added);
                    }
                }
            }
            Self::Spread { topic, domains, .. } => {
                for one in plan.topics.iter_mut().filter(|it| it.name == *topic) {
                    for number in 0..one.partitions {
                        let own = one.assignment.get(&number).map(Vec::len);
                        let count = own.unwrap_or(one.replication_factor as usize);
                        let brokers = alternating_brokers(domains, number as usize);
                        one.assignment.insert(number, brokers.take(count).collect());
                    }
                }
            }
            Self::Voters(count) => {
                extend_voters(cluster, *count);
                plan.servers = cluster.voters().into_iter().map(str::to_owned).collect();
                for client in plan.clients.iter_mut().filter(|it| !it.connect.is_empty()) {
                    client.connect.clone_from(&cluster.connect_string);
                }
            }
            Self::RequestTimeout(timeout) => {
                for client in &mut plan.clients {
                    match &mut client.work {
                        ClientWorkload::Produce(it) => it.request_timeout = Some(*timeout),
                        ClientWorkload::Consume(it) => it.request_timeout = Some(*timeout),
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
            Self::NoDnsCache => cluster.hardware.dns_cache = Duration::ZERO,
            Self::AllBootstrapServers => {
                for client in plan.clients.iter_mut().filter(|it| it.work.topic().is_some()) {
                    client.bootstrap =
                        cluster.brokers.iter().map(|it| it.client_address()).collect();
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

    fn price(&self) -> Option<&'static str> {
        Some(match self {
            Self::StopInOrder { .. } | Self::Spare { .. } => return None,
            Self::ReplicationFactor { .. } => "each further replica needs disk space and bandwidth",
            Self::Spread { .. } => "it takes a reassignment, and more traffic between them",
            Self::Voters(_) => "the new ones need machines that do not fail with the others",
            Self::AllBootstrapServers => "the list has to follow the brokers",
            Self::BrokerSetting { key: REPLICA_LAG, .. } => "slow followers leave the ISR sooner",
            Self::BrokerSetting { .. } => "a shorter pause then counts as the death of a broker",
            Self::TopicSetting { key: MIN_IN_SYNC, .. } => {
                "records are acknowledged with fewer copies, and are lost if those are"
            }
            Self::TopicSetting { value, .. } if value == "true" => {
                "acknowledged records that the new leader lacks are lost for good"
            }
            Self::TopicSetting { .. } => {
                "a partition stays offline until an in-sync replica returns"
            }
            Self::RequestTimeout(_) => "slow requests are sent again, which can duplicate records",
            Self::SessionTimeout(_) => "a shorter pause then counts as the death of a member",
            Self::NoDnsCache => "every connection needs a lookup",
            Self::AcksAll => "writes wait for the followers",
        })
    }
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::StopInOrder { step } => {
                write!(f, "an orderly stop instead of the kill in step `{step}`")
            }
            Self::Spare { step, spared, .. } => write!(f, "keeping {spared} out of step `{step}`"),
            Self::BrokerSetting { key, value } => write!(f, "{key}={value}"),
            Self::TopicSetting { topic, key, value } => write!(f, "{key}={value} for {topic}"),
            Self::ReplicationFactor { topic, factor } => {
                write!(f, "replication-factor={factor} for {topic}")
            }
            Self::RequestTimeout(timeout) => {
                write!(f, "request.timeout.ms={} for clients", timeout.as_millis())
            }
            Self::Spread { topic, kind, .. } => {
                write!(f, "spreading the replicas of {topic} over all {kind}")
            }
            Self::SessionTimeout(timeout) => {
                write!(f, "session.timeout.ms={}", timeout.as_millis())
            }
            Self::Voters(count) => write!(f, "a quorum of {count} servers"),
            Self::NoDnsCache => f.write_str("dns-cache=0s"),
            Self::AllBootstrapServers => f.write_str("all brokers in bootstrap.servers"),
            Self::AcksAll => f.write_str("acks=all"),
        }
    }
}
