//! What can be told about an operation before any run, and the topics on which it is played.

use broker::config::{PROTOCOL_VERSION, ProtocolVersion};
use cluster::{Broker, Cluster, Topic};
use explore::runbook::Operation;
use kafka_wire::topic_names::CONSUMER_OFFSETS;
use kraft::mechanism::{EligibleLeaderReplicas, Mechanisms};
use machine::{SortedMap, SortedSet};
use report::style::first_names;

/// Beyond this many of a kind, a partition is only kept if it joins two brokers for the first time.
const PARTITIONS_PER_KIND: usize = 24;

/// What would stop the operation. Runs begin with a healthy cluster, so they do not show it.
pub fn blockers(operation: &Operation, cluster: &Cluster) -> Vec<String> {
    let errors = cluster.errors().map(|it| format!("{} ({})", it.message, it.location));
    let mut problems = health_problems(operation, cluster);
    problems.extend(storage_problems(operation, cluster));
    problems.extend(own_problems(operation, cluster));
    problems.retain(|(_, names)| !names.is_empty());
    let describe = |(problem, names): Problem| {
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        format!("{problem}: {}", first_names(&names, 3))
    };
    errors.chain(problems.into_iter().map(describe)).collect()
}

/// A problem, and the nodes or topics that have it.
type Problem = (&'static str, Vec<String>);

fn nodes_with(cluster: &Cluster, has_it: impl Fn(&Broker) -> bool) -> Vec<String> {
    cluster.kafka_nodes().filter(|it| has_it(it)).map(|it| it.name.clone()).collect()
}

fn topics_with(topics: &[Topic], has_it: impl Fn(&Topic) -> bool) -> Vec<String> {
    topics.iter().filter(|it| has_it(it)).map(|it| it.name.clone()).collect()
}

/// A node that is to be replaced or removed may be broken.
fn health_problems(operation: &Operation, cluster: &Cluster) -> Vec<Problem> {
    let subject = match operation {
        Operation::Replace(name) | Operation::Remove(name) => Some(name),
        _ => None,
    };
    let subject_id =
        cluster.brokers.iter().find(|it| Some(&it.name) == subject).and_then(Broker::id);
    let is_under_replicated = |topic: &Topic| {
        let mut states = cluster.state.partitions.get(&topic.name).into_iter().flatten();
        states.any(|(number, state)| {
            let mut replicas = topic.assignment.get(number).into_iter().flatten();
            replicas.any(|id| !state.isr.contains(id) && Some(*id) != subject_id)
        })
    };
    let ids: SortedSet<_> = cluster.brokers.iter().filter_map(Broker::id).collect();
    let has_stray = |topic: &Topic| topic.assignment.values().flatten().any(|id| !ids.contains(id));
    vec![
        (
            "nodes are down",
            cluster.state.down.iter().filter(|it| Some(*it) != subject).cloned().collect(),
        ),
        ("replicas are out of sync", topics_with(&cluster.topics, is_under_replicated)),
        ("replicas are on brokers that are gone", topics_with(&cluster.topics, has_stray)),
    ]
}

/// In the runs, every node keeps its disk. Other settings or software need a new container.
fn storage_problems(operation: &Operation, cluster: &Cluster) -> Vec<Problem> {
    if matches!(operation, Operation::Replace(_) | Operation::Remove(_)) {
        return Vec::new();
    }
    let pod_of = |node: &Broker| node.container.and_then(|container| container.pod);
    let ephemeral = nodes_with(cluster, |node| pod_of(node).is_some_and(|pod| !pod.keeps_data));
    let is_recreated = *operation != Operation::Restart
        && cluster.kafka_nodes().any(|node| node.container.is_some() && pod_of(node).is_none());
    let findings =
        cluster.findings.iter().filter(|it| is_recreated && matches!(it.rule, "K13" | "Z12"));
    vec![
        ("a restart empties these pods, which have no persistent volume", ephemeral),
        (
            "new containers may come without their data",
            findings.map(|it| it.message.clone()).collect(),
        ),
    ]
}

fn own_problems(operation: &Operation, cluster: &Cluster) -> Vec<Problem> {
    let older_than =
        |least| nodes_with(cluster, |it| it.stated_version.is_some_and(|own| own < least));
    match operation {
        Operation::Remove(name) => vec![
            (
                "too few brokers would be left for their replicas",
                topics_with(&all_topics(cluster), |it| {
                    it.replication_factor as usize >= cluster.brokers.len()
                }),
            ),
            (
                "it is also a controller",
                nodes_with(cluster, |it| it.name == *name && it.is_controller()),
            ),
        ],
        Operation::Upgrade(to) if !to.has_zookeeper => {
            vec![("the way to Kafka 4 begins at 3.3, so upgrade to 3.9 first", older_than((3, 3)))]
        }
        Operation::Set(lines) if lines.iter().any(|(key, _)| key == cluster::MIN_IN_SYNC) => {
            let has_elr = |node: &Broker| {
                node.is_controller()
                    && Mechanisms::of(node.release).eligible_leader_replicas
                        != EligibleLeaderReplicas::Off
            };
            let problem = "with eligible leader replicas, the file's min.insync.replicas has no \
                           effect. Change the cluster's value with kafka-configs, for";
            vec![(problem, nodes_with(cluster, has_elr))]
        }
        Operation::Migrate => {
            let is_pinned = |node: &Broker| {
                node.property(PROTOCOL_VERSION).is_some_and(|line| {
                    ProtocolVersion::parse(&line.value) != ProtocolVersion::parse("3.9")
                })
            };
            let takes_name = |node: &Broker| {
                !cluster.is_migrating()
                    && node.list("listeners").any(|it| it.starts_with("CONTROLLER:"))
            };
            vec![
                (
                    "upgrade to 3.9 first, whose migration is the one that is played",
                    older_than((3, 9)),
                ),
                ("inter.broker.protocol.version is not 3.9", nodes_with(cluster, is_pinned)),
                (
                    "copy the generated broker.id from meta.properties into the file",
                    nodes_with(cluster, |it| it.has_generated_id),
                ),
                (
                    "the new quorum needs the listener name CONTROLLER, which is taken",
                    nodes_with(cluster, takes_name),
                ),
            ]
        }
        _ => Vec::new(),
    }
}

/// With `__consumer_offsets`, also if the files do not have it.
fn all_topics(cluster: &Cluster) -> Vec<Topic> {
    let mut all = cluster.topics.clone();
    if all.iter().all(|topic| topic.name != CONSUMER_OFFSETS) {
        all.extend(cluster.internal_topic_by_settings(CONSUMER_OFFSETS));
    }
    all
}

/// What the runs do not cover.
pub fn notes(operation: &Operation, cluster: &Cluster) -> Vec<String> {
    let mut notes: Vec<_> = cluster.assumptions().map(|it| it.message.clone()).collect();
    let mut versions =
        cluster.kafka_nodes().filter_map(|it| Some((it.stated_version?, it.release)));
    if let Some(((major, minor), release)) =
        versions.find(|((major, minor), release)| format!("{major}.{minor}") != release.name())
    {
        notes.push(format!("Kafka {major}.{minor} is played as {release}"));
    }
    if cluster.user_topics().next().is_none() {
        notes.push(
            "the files name no topics, so only Kafka's own are played: add a snapshot".to_owned(),
        );
    } else if cluster.topics.iter().any(|topic| topic.assignment.is_empty()) {
        notes.push("replicas whose brokers are not given are placed round robin".to_owned());
    }
    let bytes: u64 = cluster
        .topics
        .iter()
        .map(|it| it.sizes.values().sum::<u64>() * it.replication_factor as u64)
        .sum();
    let speed = cluster.hardware.host_speed.unwrap_or(cluster.hardware.link_speed);
    if let seconds @ 1.. = bytes / cluster.brokers.len() as u64 / speed {
        notes.push(format!(
            "old data is not played: a broker's share of it takes {seconds} s to copy"
        ));
    }
    if matches!(operation, Operation::Set(_)) {
        notes.push(
            "it is judged by what producers notice during the change, not by what the settings do \
             later, or to throughput"
                .to_owned(),
        );
    } else if *operation == Operation::Migrate {
        notes.push("if an ISR does not grow after a rollback, restart its leader".to_owned());
        notes.push("ACLs, quotas, SCRAM and delegation tokens are not simulated".to_owned());
        if !cluster.is_migrating() {
            notes.push(
                "the new controllers have made-up hosts and folders, and a listener in plaintext: \
                 give them yours, and your security settings"
                    .to_owned(),
            );
        }
    }
    notes
}

/// One topic for each kind of partition, named after the first that has it, with one partition for
/// each set of brokers. So the runs do not grow with the cluster.
pub fn reduced_topics(cluster: &Cluster) -> Vec<Topic> {
    let ids: Vec<i32> = cluster.brokers.iter().filter_map(Broker::id).collect();
    let mut kinds: SortedMap<_, Topic> = SortedMap::new();
    let mut all = all_topics(cluster);
    all.sort_by_key(|topic| topic.name.starts_with('_'));
    for (shift, topic) in all.into_iter().enumerate() {
        let mut config = topic.config.clone();
        config.retain(|key, _| {
            [cluster::MIN_IN_SYNC, cluster::UNCLEAN_ELECTION].contains(&key.as_str())
        });
        for number in 0..topic.partitions {
            let round_robin = ids
                .iter()
                .cycle()
                .skip(shift + number as usize)
                .take(ids.len().min(topic.replication_factor as usize));
            let mut replicas = topic
                .assignment
                .get(&number)
                .cloned()
                .unwrap_or_else(|| round_robin.copied().collect());
            replicas.retain(|id| ids.contains(id));
            if replicas.is_empty() {
                continue;
            }
            let mut name = topic.name.trim_start_matches('_').to_owned();
            if kinds.values().any(|kind| kind.name == name) {
                name = format!("{name}-{}", kinds.len());
            }
            let kind = kinds
                .entry((replicas.len(), Vec::from_iter(config.clone())))
                .or_insert_with(|| Topic {
                    name,
                    assignment: SortedMap::new(),
                    config: config.clone(),
                    ..topic.clone()
                });
            if is_new(&replicas, kind) {
                kind.assignment.insert(kind.assignment.len() as i32, replicas);
            }
        }
    }
    kinds.into_values().collect()
}

fn is_new(replicas: &[i32], kind: &Topic) -> bool {
    let are_together =
        |ids: &[i32]| kind.assignment.values().any(|known| ids.iter().all(|id| known.contains(id)));
    if kind.assignment.len() < PARTITIONS_PER_KIND {
        return !are_together(replicas);
    }
    replicas.iter().any(|one| replicas.iter().any(|other| !are_together(&[*one, *other])))
}
