//! The generated runs for the Apache engine. Like the [focused](super::focused) runs, each has a
//! small cluster with one subsystem at work. They are shorter, because a JVM is expensive, and they
//! add the settings and faults that the model lacks. Nothing is weighted for a particular bug.

use cluster::{Cluster, Version};
use machine::{Duration, Rng};
use scenario::build::{
    self, Builder, Client, Step, alter_cluster_config, client, cluster, consume, fail_writes,
    full_disk, kill, produce, secs, short_writes, stall_threads, upgrade_features,
};
use scenario::chaos::ChaosFault::{self, *};
use scenario::chaos::ChaosSection;
use scenario::client::Acks;
use scenario::kafka_variant::KafkaVariant;
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError, ScenarioNames};

use super::faults::GeneratedFault;
use super::workload::{self, AddWorkload, Protocols, SettingRanges};
use super::{FIRST_FAULT_AT, Swarm, focused, requests, stream, survivable_faults};

/// Half of the time for which the workloads were written.
const FAULT_TIME: Duration = Duration::from_secs(15);
const TOPIC: &str = "orders";
const LOG_DIRS: [&str; 2] = ["/d1", "/d2"];
const ELIGIBLE_REPLICAS: &str = "eligible.leader.replicas.version";

struct Subsystem {
    /// `None` for the quorum.
    workload: Option<AddWorkload>,
    /// Whether the workload needs another client to write to [`TOPIC`].
    needs_producer: bool,
    /// A run has the first of these, and one of the others.
    operations: &'static [ChaosFault],
}

/// Their number is a prime, so that most numbers of shards get the same mix.
const SUBSYSTEMS: [Subsystem; 7] = [
    Subsystem {
        workload: Some(plain_clients),
        needs_producer: true,
        operations: &[ReassignPartitions, AlterConfig, ReplaceDisk, UncleanElection, ExpireSession],
    },
    Subsystem {
        workload: Some(workload::consumer_group),
        needs_producer: true,
        operations: &[ChangeMembers, FailRequests, DeleteGroup, AddPartitions, ClientFailure],
    },
    Subsystem {
        workload: Some(workload::transactional_clients),
        needs_producer: false,
        operations: &[FailRequests, DelayRequests, ClientFailure, ElectLeaders, ReassignPartitions],
    },
    Subsystem {
        workload: Some(workload::pipeline),
        needs_producer: true,
        operations: &[ChangeMembers, FailRequests, ClientFailure, ElectLeaders, DeleteGroup],
    },
    Subsystem {
        workload: Some(workload::compacted_topic),
        needs_producer: false,
        operations: &[ElectLeaders, ReplaceDisk, ReassignPartitions, AlterConfig],
    },
    Subsystem {
        workload: Some(|section, _, protocols, rng| {
            workload::short_lived_topic(section, protocols, rng)
        }),
        needs_producer: false,
        operations: &[DeleteTopic, CreateTopic, ReassignPartitions, FailRequests],
    },
    Subsystem {
        workload: None,
        needs_producer: false,
        operations: &[ChangeVoters, SlowFsync, Latency, CreateTopic],
    },
];

/// The settings of every run.
const SETTINGS: SettingRanges = &[
    // Idle threads cost CPU time, and so do replicas that look for a leader without a backoff.
    ("num.io.threads", 2, 4),
    ("num.network.threads", 1, 2),
    ("controller.quorum.election.timeout.ms", 200, 400),
    // With the defaults, the faults would be over before a timeout or retention reacts to them.
    ("broker.heartbeat.interval.ms", 500, 1_000),
    ("broker.session.timeout.ms", 2_500, 5_000),
    ("replica.lag.time.max.ms", 2_000, 6_000),
    ("replica.socket.timeout.ms", 3_000, 6_000),
    ("log.initial.task.delay.ms", 1_000, 5_000),
];

/// Settings for threads, queues and caches.
const TUNING: [SettingRanges; 7] = [
    &[("num.replica.fetchers", 2, 3)],
    &[("num.recovery.threads.per.data.dir", 1, 3)],
    &[("queued.max.requests", 1, 5)],
    &[("max.incremental.fetch.session.cache.slots", 0, 16)],
    &[("log.index.size.max.bytes", 100, 1_000)],
    &[("group.coordinator.threads", 1, 3)],
    &[("group.coordinator.append.linger.ms", 0, 100)],
];

/// Dynamic broker configs. Kafka rejects a step that more than doubles or halves a thread pool.
const DYNAMIC_CONFIGS: SettingRanges = &[
    ("num.replica.fetchers", 2, 2),
    ("num.io.threads", 4, 4),
    ("num.network.threads", 2, 2),
    ("log.cleaner.threads", 2, 2),
    ("log.index.interval.bytes", 100, 1_000),
    ("log.roll.ms", 1_000, 5_000),
];

/// The cluster, clients and `[chaos]` table for a seed. `version` is the real release.
pub(super) fn scenario(
    kafka_variant: KafkaVariant,
    version: Version,
    seed: u64,
) -> Result<Scenario, ScenarioError> {
    let subsystem = &SUBSYSTEMS[(seed % SUBSYSTEMS.len() as u64) as usize];
    let builder = match subsystem.workload {
        Some(add) => three_brokers(add, subsystem.needs_producer, kafka_variant, version, seed),
        None => focused::busy_quorum(kafka_variant, version.is_at_least(3, 9), seed),
    };
    let mut scenario = Scenario::try_from(builder.duration(secs(60)))?;
    scenario.source.file = "chaos".to_owned();

    let rng = &mut stream(seed, "settings");
    for &(key, min, max) in SETTINGS {
        let value = rng.between(min, max).to_string();
        scenario.cluster_section.kafka_config.insert(key.to_owned(), value.into());
    }

    // Late clients keep their place among the faults.
    for start in scenario.clients.iter_mut().filter_map(|client| client.start.as_mut()) {
        *start = start.saturating_sub(start.saturating_sub(FIRST_FAULT_AT).divided_by(2));
    }

    let rng = &mut stream(seed, "focus");
    let mut faults = vec![subsystem.operations[0]];
    faults.extend(rng.choose(&subsystem.operations[1..]));
    faults.extend(rng.choose(&focused::FAILURES));
    if rng.random_ratio(1, 2) {
        faults.extend(rng.choose(&focused::FAILURES));
    } else {
        // A rolling restart takes several times as long as the rest of the run.
        faults.extend(rng.choose(&survivable_faults()).filter(|fault| **fault != Roll));
    }
    if has_several_disks(&scenario) {
        // A broker that survives these would keep a directory offline until it is restarted.
        faults.retain(|fault| ![FailDisk, FullDisk].contains(fault));
    }
    scenario.chaos =
        Some(ChaosSection { faults, lasts: Some(FAULT_TIME), ..ChaosSection::default() });

    if version.is_at_least(4, 0) && rng.random_ratio(2, 3) {
        scenario.cluster_section.features.insert(ELIGIBLE_REPLICAS.to_owned(), rng.below(2) as u16);
    }
    Ok(scenario)
}

fn three_brokers(
    add_workload: AddWorkload,
    needs_producer: bool,
    kafka_variant: KafkaVariant,
    version: Version,
    seed: u64,
) -> Builder {
    let rng = &mut stream(seed, "cluster");
    let mut section = cluster().brokers(3).kafka_version(kafka_variant.version.name());
    if kafka_variant.is_kraft {
        let is_combined = rng.random_ratio(1, 4);
        section = section
            .controllers(if is_combined { 3 } else { 1 })
            .combined(is_combined)
            .dynamic_voters(rng.random_ratio(1, 3) && version.is_at_least(3, 9));
        section = workload::with_quorum_settings(section, rng);
    } else {
        section = section.zookeepers(1);
    }
    section = workload::with_settings(section, kafka_variant.is_kraft, rng);
    section = workload::with_unusual_settings(section, rng);
    section = workload::with_some_of(section, &TUNING, 4, rng);
    if rng.random_ratio(1, 8) {
        section = section.kafka_config("compression.type", "gzip");
    }
    if rng.random_ratio(1, 8) {
        section = workload::with_follower_fetching(section);
    }
    if kafka_variant.is_kraft
        && version.is_at_least(3, 7)
        && stream(seed, "disks").random_ratio(1, 5)
    {
        section = section
            .kafka_config("log.dirs", LOG_DIRS.join(","))
            .kafka_config("metadata.log.dir", "/metadata");
    }

    let protocols = Protocols::generate(Some(kafka_variant), rng);
    section = protocols.configure(section).topic(workload::random_topic(TOPIC, 3, rng));
    let (section, mut clients) = add_workload(section, TOPIC, &protocols, rng);
    if needs_producer {
        let producer = workload::strict_producer(TOPIC, rng.between(1, 4), rng);
        clients.insert(0, client("producer").does(producer));
    }
    clients.into_iter().fold(Builder::new("chaos").cluster(section), Builder::client)
}

fn has_several_disks(scenario: &Scenario) -> bool {
    scenario.cluster_section.kafka_config.contains_key("log.dirs")
}

/// A consumer and, in some runs, a producer whose records a leader can hold alone.
fn plain_clients(
    section: build::Cluster,
    topic: &str,
    _: &Protocols,
    rng: &mut Rng,
) -> (build::Cluster, Vec<Client>) {
    let mut clients = vec![client("consumer").does(consume(topic))];
    if rng.random_ratio(1, 2) {
        clients.push(client("loose-producer").does(produce(topic).rate(2).acks(Acks::Leader)));
    }
    (section, clients)
}

/// The steps that a share of the seeds have in addition to their ordinary faults.
pub(super) fn faults(
    swarm: &Swarm,
    names: &ScenarioNames,
    base: &Scenario,
    cluster: &Cluster,
    lost: &[String],
) -> Vec<GeneratedFault> {
    let rng = &mut stream(swarm.seed, "apache");
    let mut faults = Vec::new();
    let mut add = |kind, step: Step| {
        faults.push(GeneratedFault { kind, step: step.best_effort(true) });
    };

    // These last throughout, because they matter when another fault has started a transition.
    if rng.random_ratio(2, 5) {
        let step = stall_threads(some_jvms(names, rng));
        add("stall-threads", step.at(FIRST_FAULT_AT).lasting(FAULT_TIME));
    }
    if rng.random_ratio(1, 5) {
        let step = short_writes(some_jvms(names, rng));
        add("short-writes", step.at(FIRST_FAULT_AT).lasting(FAULT_TIME));
    }

    if rng.random_ratio(1, 3) {
        for _ in 0..rng.between(1, 4) {
            let step = if cluster.all_controllers().count() > 1 && rng.random_ratio(1, 2) {
                requests::quorum_step(rng)
            } else {
                requests::server_step("kafka-*", cluster.is_kraft(), swarm, rng)
            };
            add("fail-requests", step.starting(random_time(rng)));
        }
    }

    if rng.random_ratio(1, 5) {
        let (key, min, max) = *rng.choose(DYNAMIC_CONFIGS).expect("the list is not empty");
        let step = alter_cluster_config([(key, rng.between(min, max))]);
        add("alter-config", step.at(random_time(rng)).general());
    }
    if base.cluster_section.features.get(ELIGIBLE_REPLICAS) == Some(&0) && rng.random_ratio(1, 3) {
        let step = upgrade_features(cluster.brokers[0].release.name());
        add("upgrade-features", step.at(random_time(rng)).general());
    }

    if has_several_disks(base)
        && let Some(broker) = rng.choose(&names.brokers).filter(|broker| !lost.contains(broker))
    {
        for step in directory_failure(Selector::node(broker), rng) {
            add("fail-disk", step);
        }
    }
    faults
}

/// A log directory fails and is repaired. The broker uses it again only after a restart.
fn directory_failure(broker: Selector, rng: &mut Rng) -> [Step; 2] {
    let at = FIRST_FAULT_AT + Duration::from_millis(rng.below(FAULT_TIME.as_millis() / 3));
    let lasts = Duration::from_millis(rng.between(1_000, FAULT_TIME.as_millis() / 2));
    let failure = if rng.random_ratio(1, 2) {
        fail_writes(broker.clone())
    } else {
        full_disk(broker.clone(), 0)
    };
    [
        failure.directory(LOG_DIRS[rng.below(2) as usize]).at(at).lasting(lasts),
        kill(broker).at(at + lasts).lasting(secs(1)),
    ]
}

fn random_time(rng: &mut Rng) -> Duration {
    FIRST_FAULT_AT + Duration::from_millis(rng.below(FAULT_TIME.as_millis()))
}

/// The servers, the Kafka clients, or both.
fn some_jvms(names: &ScenarioNames, rng: &mut Rng) -> Selector {
    let clients = names.senders("*");
    match rng.below(4) {
        0 if !clients.is_empty() => Selector::nodes(&clients),
        1 => Selector::nodes(names.cluster_nodes()),
        _ => Selector::nodes(names.cluster_nodes().chain(&clients)),
    }
}
