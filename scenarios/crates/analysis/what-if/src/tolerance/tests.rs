//! Checks that the fault-tolerance analysis agrees with a simulation of the whole cluster.

use std::fmt::Write;
use std::path::Path;

use import::{Source, import_sources};
use kafka_wire::id::TopicPartition;
use machine::{Duration, SortedMap, SortedSet};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use report::run::Verdict;

use super::kinds::{NodeKinds, Partitions, ReplicaAfterFailure};
use super::losses::Units;
use super::{ToleranceAnalyzer, ToleranceOptions};
use crate::matrix::gate::BaselineCheck;
use crate::matrix::{Cell, ImpactLevel, LossOutcome, SubjectImpact, ToleranceMatrix};
use crate::measurement::MeasuredWait;
use crate::{FailureMode, Question, QuestionRunner, SourceCluster, source_of_toml};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quorum {
    ZooKeeper,
    Dedicated,
    /// The first three brokers are also controllers.
    Combined,
}

/// A generated cluster. Each topic has one partition, so no other partition can block its clients.
#[derive(Clone, Debug)]
struct SmallCluster {
    version: &'static str,
    quorum: Quorum,
    brokers: i32,
    /// A broker that is already down.
    down: Option<i32>,
    /// The replicas and `min.insync.replicas` of each topic.
    topics: Vec<(Vec<i32>, usize)>,
}

fn small_cluster() -> impl Strategy<Value = SmallCluster> {
    let kafka_variants = vec![
        ("2.5", Quorum::ZooKeeper),
        ("3.9", Quorum::ZooKeeper),
        ("3.9", Quorum::Combined),
        ("4.1", Quorum::Dedicated),
        ("4.4", Quorum::Dedicated),
    ];
    (select(kafka_variants), 4..=8).prop_flat_map(|((version, quorum), brokers)| {
        let replicas = subsequence((1..=brokers).collect::<Vec<_>>(), 1..=4).prop_shuffle();
        let topic = replicas.prop_flat_map(|ids| (Just(ids.clone()), 1..=ids.len()));
        let down = prop::option::weighted(0.3, Just(brokers));
        (prop::collection::vec(topic, 8), down).prop_map(move |(topics, down)| SmallCluster {
            version,
            quorum,
            brokers,
            down,
            topics,
        })
    })
}

impl SmallCluster {
    fn snapshot(&self) -> Result<String, std::fmt::Error> {
        let zone = |id: i32| ["a", "b", "c"][id as usize % 3];
        let mut text = format!("rehearsal-snapshot: 2\nkafka-version: '{}'\n", self.version);
        text += "brokers:\n";
        for id in 1..=self.brokers {
            let is_down = self.down == Some(id);
            writeln!(text, "- {{ id: {id}, rack: {}, down: {is_down} }}", zone(id))?;
        }
        let (key, first) = match self.quorum {
            Quorum::ZooKeeper => ("zookeepers", 1),
            Quorum::Dedicated => ("controllers", 101),
            Quorum::Combined => ("controllers", 1),
        };
        writeln!(text, "{key}:")?;
        for id in first..first + 3 {
            writeln!(text, "- {{ id: {id}, zone: {} }}", zone(id))?;
        }
        text += "topics:\n";
        for (number, (replicas, minimum)) in self.topics.iter().enumerate() {
            let isr: Vec<_> = replicas.iter().filter(|id| self.down != Some(**id)).collect();
            let leader = isr.first().map_or("null".to_owned(), ToString::to_string);
            writeln!(text, "- name: t{number}\n  settings: {{ min.insync.replicas: {minimum} }}")?;
            let state = format!("leader: {leader}, replicas: {replicas:?}, isr: {isr:?}");
            writeln!(text, "  partitions: [{{ {state} }}]")?;
        }
        Ok(text)
    }

    fn source(&self, changes: &[Source]) -> SourceCluster {
        let text = self.snapshot().expect("writing to a String cannot fail");
        let files = [&[Source { name: "cluster.yaml".to_owned(), text }], changes].concat();
        let cluster = import_sources(&files).expect("the snapshot is valid");
        let other = source_of_toml("[cluster]\nzookeeper = 1", "").expect("the cluster is valid");
        other.with_cluster(cluster)
    }
}

fn tolerance(source: &SourceCluster, question: &Question) -> ToleranceMatrix {
    let options = ToleranceOptions::default();
    let mut analyzer = ToleranceAnalyzer::new(question, &options, &|_, _| {});
    analyzer.tolerance(source).expect("the question is valid")
}

fn affected(loss: &LossOutcome, impact: ImpactLevel) -> SortedSet<String> {
    let impacts = loss.impacts.iter().filter(|impacts| !impacts.partitions(impact).is_empty());
    let subjects = impacts.map(|impacts| impacts.subject.to_string());
    subjects.filter(|name| name.starts_with('t')).collect()
}

/// Uses few cases, unless `PROPTEST_CASES` requests more.
fn cases(cases: u32) -> ProptestConfig {
    let config =
        ProptestConfig { max_shrink_iters: 0, failure_persistence: None, ..Default::default() };
    if std::env::var("PROPTEST_CASES").is_ok() {
        return config;
    }
    ProptestConfig { cases, ..config }
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn indexed_partitions_match_a_scan_of_the_assignment(
        topics in prop::collection::vec(
            prop::collection::vec(subsequence(vec![1, 2, 3, 4, 5, 6], 3).prop_shuffle(), 1..6),
            1..4,
        ),
        lost in subsequence(vec![1, 2, 3, 4, 5, 6], 0..=4),
    ) {
        let mut text = String::from("[cluster]\ncontrollers = 1\nbrokers = 6\ntopics = [");
        let mut scanned = Vec::new();
        for (topic, assignment) in topics.iter().enumerate() {
            text += &format!("{{ name = 't{topic}', replicas = {assignment:?} }},");
            for (number, ids) in (0..).zip(assignment) {
                let count = ids.iter().filter(|id| lost.contains(*id)).count();
                scanned.push((topic, Some(number), lost.contains(&ids[0]), count));
            }
        }
        let source = source_of_toml(&(text + "]"), "").expect("the cluster is valid");
        let names: Vec<String> = lost.iter().map(|id| format!("kafka-{id}")).collect();
        let loss = Units::new(&source, &Question::default()).loss("some brokers", &names);
        let nodes = NodeKinds::new(&source.cluster);
        let mut partitions = Partitions::new(&source.cluster, &source.cluster.topics, &nodes);

        let mut visited = Vec::new();
        partitions.visit(&loss, |_| true, |topic, number, id| visited.push((topic, number, id)));
        let mut indexed = Vec::new();
        let mut kinds = SortedSet::new();
        for (topic, number, id) in visited {
            let are_lost: Vec<bool> = partitions.kinds[id]
                .replicas
                .iter()
                .map(|replica| matches!(replica, ReplicaAfterFailure::Lost(_)))
                .collect();
            let count = are_lost.iter().filter(|is_lost| **is_lost).count();
            indexed.push((topic, number, are_lost[0], count));
            kinds.insert(id);
        }
        prop_assert_eq!(indexed, scanned);
        prop_assert_eq!(partitions.kinds_in(&loss), Vec::from_iter(kinds));
    }
}

proptest! {
    #![proptest_config(cases(12))]

    #[test]
    #[ignore = "full suite"]
    fn reduced_analysis_matches_the_full_simulation(
        cluster in small_cluster(),
        victims in prop::collection::vec(any::<prop::sample::Index>(), 1..=3),
        how in select(vec![FailureMode::Kill, FailureMode::PowerLoss, FailureMode::Isolate]),
    ) {
        // Kafka 2.5 clients take minutes to abandon a connection to an unresponsive machine.
        let how = if cluster.version == "2.5" { FailureMode::Kill } else { how };
        let source = cluster.source(&[]);
        let mut nodes: Vec<&str> = source.cluster.nodes().map(|(name, _)| name).collect();
        nodes.retain(|node| !source.cluster.state.down.contains(*node));
        let lost: SortedSet<&str> = victims.iter().map(|index| *index.get(&nodes)).collect();
        let lose = vec![lost.into_iter().collect::<Vec<_>>().join(", ")];
        let question = Question { lose, how, seeds: 1..=2, ..Question::default() };
        let counted = tolerance(&source, &question);
        let counted = &counted.columns[1].losses[0];

        let runner = QuestionRunner { source: &source, directory: Path::new(""), name: "full" };
        // Clients of an unresponsive broker may need several timeouts to find another broker.
        let observe_for = (how != FailureMode::Kill).then_some(Duration::from_secs(180));
        let question = Question { seeds: 7..=7, observe_for, ..question };
        let (experiment, runs) = runner.run_all(&question).expect("the question is valid");
        let run = &runs[0];
        let mut unwritable = SortedSet::new();
        let mut unreadable = SortedSet::new();
        for tested in &experiment.topics {
            let partition = TopicPartition::new(&*tested.topic.name, 0);
            let open = |waits: &SortedMap<TopicPartition, Vec<MeasuredWait>>| {
                let mut waits = waits.get(&partition).into_iter().flatten();
                waits.find(|wait| wait.is_outage && wait.to.is_none()).cloned()
            };
            let has_started = |client| run.started_clients.contains(client);
            if !has_started(&tested.producer) || open(&run.produce_waits).is_some() {
                unwritable.insert(tested.topic.name.to_string());
            }
            let cannot_read = open(&run.consume_waits).is_some_and(|wait| wait.cannot_read);
            if !has_started(&tested.consumer) || cannot_read {
                unreadable.insert(tested.topic.name.to_string());
            }
        }
        let shown =
            [(ImpactLevel::StopsWriting, unwritable), (ImpactLevel::StopsReading, unreadable)];
        for (impact, simulated) in shown {
            // On 2.5 without a quorum, partitions block each other, so the analysis assumes the
            // worst.
            if cluster.version == "2.5" && !run.final_state.quorum {
                prop_assert!(simulated.iter().all(|topic| affected(counted, impact).contains(topic)));
            } else {
                prop_assert_eq!(affected(counted, impact), simulated);
            }
        }
        let losing: SortedSet<String> = run.lost.keys().map(|(topic, _)| topic.clone()).collect();
        prop_assert_eq!(affected(counted, ImpactLevel::LosesRecords), losing);
    }
}

proptest! {
    #![proptest_config(cases(4))]

    /// Re-imports the generated fix files and verifies them both by counting replicas and with the
    /// gate.
    #[test]
    #[ignore = "full suite"]
    fn fixed_cluster_survives_any_zone_failure(cluster in small_cluster()) {
        let mut cluster = SmallCluster { down: None, ..cluster };
        // Four brokers in three zones cannot keep three replicas in sync.
        cluster.topics.retain(|(replicas, _)| replicas.len() <= 3);
        let source = cluster.source(&[]);
        let lose = vec!["any zone".to_owned()];
        let question = Question { lose, seeds: 1..=1, ..Question::default() };
        let options = ToleranceOptions::default();
        let mut analyzer = ToleranceAnalyzer::new(&question, &options, &|_, _| {});
        let mut before = analyzer.tolerance(&source).expect("the question is valid");
        analyzer.add_fixes(&source, &mut before).expect("the question is valid");
        let files = [("reassignment.json", before.reassignment()), ("configs.sh", before.commands_script())];
        let file = |(name, text): (&str, Option<String>)| {
            Some(Source { name: name.to_owned(), text: text? })
        };
        let fixed = cluster.source(&files.into_iter().filter_map(file).collect::<Vec<_>>());
        for topic in &fixed.cluster.topics {
            for zone in 0..3 {
                let left = topic.assignment[&0].iter().filter(|id| *id % 3 != zone).count();
                prop_assert!(left >= fixed.cluster.min_insync_replicas(topic), "{:?}", topic);
            }
        }
        let gate = BaselineCheck::new(&tolerance(&fixed, &question), &[]);
        prop_assert_eq!(gate.verdict, Verdict::Pass, "{:?}", gate);
    }
}

#[test]
#[ignore = "full suite"]
fn disk_loss_destroys_a_sole_replica_and_blocks_writes_below_min_isr() {
    let topics = vec![(vec![1], 1), (vec![1, 2], 2), (vec![1, 2, 3], 2)];
    for (version, quorum) in [("2.5", Quorum::ZooKeeper), ("4.1", Quorum::Dedicated)] {
        let topics = topics.clone();
        let source = SmallCluster { version, quorum, brokers: 3, down: None, topics }.source(&[]);
        let lose = vec!["kafka-1".to_owned()];
        let question =
            Question { lose, how: FailureMode::Wipe, seeds: 1..=1, ..Question::default() };
        let tolerance = tolerance(&source, &question);
        let loss = &tolerance.columns[1].losses[0];
        assert_eq!(affected(loss, ImpactLevel::LosesRecords), SortedSet::from(["t0".to_owned()]));
        assert!(affected(loss, ImpactLevel::StopsWriting).contains("t1"), "{loss:?}");
        assert!(!affected(loss, ImpactLevel::StopsWriting).contains("t2"), "{loss:?}");
        let answer = crate::answer(&question, &source, Path::new(""), "disk");
        let lost = answer.expect("the question is valid").records.lost_by_topic;
        assert_eq!(lost.keys().collect::<Vec<_>>(), ["t0"], "{version}");
    }
}

#[test]
fn a_down_broker_counts_against_topics_with_unknown_placement() {
    let topics = vec![(vec![1, 2], 1)];
    let cluster = SmallCluster {
        version: "4.1",
        quorum: Quorum::Dedicated,
        brokers: 3,
        down: Some(3),
        topics,
    };
    let question =
        Question { lose: vec!["kafka-2".to_owned()], seeds: 1..=1, ..Question::default() };
    let tolerance = tolerance(&cluster.source(&[]), &question);
    assert!(tolerance.columns[0].losses[0].impacts.is_empty());
    let impacts = &tolerance.columns[1].losses[0].impacts;
    let stopped: Vec<&str> = impacts.iter().map(|impacts| &*impacts.subject).collect();
    assert_eq!(stopped, ["__transaction_state"], "no other topic needs two in-sync replicas");
}

#[test]
fn new_controllers_fix_a_zone_with_two_of_three_combined_nodes() {
    let topics = vec![(vec![1, 2, 3], 2)];
    let cluster =
        SmallCluster { version: "4.1", quorum: Quorum::Combined, brokers: 4, down: None, topics };
    let mut source = cluster.source(&[]);
    source.cluster.zones.insert("kafka-4".to_owned(), "c".to_owned());
    source.cluster.zones.insert("kafka-2".to_owned(), "b".to_owned());
    let lose = vec!["any zone".to_owned()];
    let question = Question { lose, seeds: 1..=1, ..Question::default() };
    let options = ToleranceOptions::default();
    let mut analyzer = ToleranceAnalyzer::new(&question, &options, &|_, _| {});
    let mut tolerance = analyzer.tolerance(&source).expect("the question is valid");
    analyzer.add_fixes(&source, &mut tolerance).expect("the question is valid");
    let fix = &tolerance.fixes[0];
    assert!(fix.change.starts_with("run three dedicated controllers"), "{fix:?}");
    assert!(!fix.after.contains("admin commands"), "{fix:?}");
}

#[test]
fn a_fix_in_the_broker_settings_says_that_an_existing_topic_needs_a_reassignment() {
    let text = "[cluster]\ncontrollers = 3\nbrokers = 3\n\
                kafka-config = { 'offsets.topic.replication.factor' = 1 }";
    let source = source_of_toml(text, "").expect("the cluster is valid");
    let lose = vec!["any broker".to_owned()];
    let question = Question { lose, seeds: 1..=1, ..Question::default() };
    let options = ToleranceOptions {
        topics: vec!["__consumer_offsets".to_owned()],
        ..ToleranceOptions::default()
    };
    let mut analyzer = ToleranceAnalyzer::new(&question, &options, &|_, _| {});
    let mut tolerance = analyzer.tolerance(&source).expect("the question is valid");
    analyzer.add_fixes(&source, &mut tolerance).expect("the question is valid");
    let change = &tolerance.fixes[0].change;
    assert!(change.contains("needs a reassignment of __consumer_offsets"), "{change}");
}

#[test]
#[ignore = "full suite"]
fn losing_the_only_copy_of_the_committed_offsets_is_not_inconclusive() {
    let text = "[cluster]\nzookeeper = 1\nbrokers = 3\nkafka-version = '2.5'\n\
                kafka-config = { 'offsets.topic.replication.factor' = 1 }";
    let source = source_of_toml(text, "").expect("the cluster is valid");
    let tolerance = tolerance(&source, &Question { seeds: 1..=1, ..Question::default() });
    assert_eq!(tolerance.inconclusive_reasons, Vec::<String>::new());
}

#[test]
fn moving_a_weakness_to_another_zone_loses_the_tolerance_of_that_zone() {
    let matrix = |replicas: Vec<i32>| {
        let topics = vec![(replicas, 2)];
        let cluster = SmallCluster {
            version: "4.1",
            quorum: Quorum::Dedicated,
            brokers: 5,
            down: None,
            topics,
        };
        let lose = vec!["any zone".to_owned()];
        tolerance(&cluster.source(&[]), &Question { lose, seeds: 1..=1, ..Question::default() })
    };
    let before = matrix(vec![1, 4, 2]);
    assert!(before.tolerance_lost_since(&before).is_empty());
    assert_eq!(matrix(vec![1, 5, 2]).tolerance_lost_since(&before).len(), 1);
}

#[test]
fn a_dialog_lists_or_counts_failures_with_different_impacts() {
    let source = source_of_toml("[cluster]\ncontrollers = 3\nbrokers = 3", "")
        .expect("the cluster is valid");
    let lose = vec!["any broker".to_owned()];
    let mut matrix = tolerance(&source, &Question { lose, seeds: 1..=1, ..Question::default() });

    // Five failures stop writes, and five others lose records.
    let subject = matrix.subjects[matrix.rows[0].subjects[0]].name.clone();
    matrix.rows[0].cells[1] = Cell { stop_writing: 5, lose_records: 5, ..Cell::default() };
    matrix.columns[1].losses.clear();
    for number in 0..10 {
        let mut impact = SubjectImpact::new(subject.clone());
        if number < 5 {
            impact.reject_writes.push(None);
        } else {
            impact.lose_records.push(None);
        }
        matrix.columns[1].losses.push(LossOutcome {
            name: format!("failure-{number}"),
            nodes: Vec::new(),
            longest_outage_ms: 0,
            impacts: vec![impact],
        });
    }

    let page = matrix.to_page(&[]);
    let page = page.to_page(crate::matrix::TITLE);
    assert_eq!(page.matches("<h3>failure-").count(), 8);
    assert!(page.contains("2 similar failures not shown"));
}
