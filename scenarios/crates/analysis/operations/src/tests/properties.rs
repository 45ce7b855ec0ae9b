//! Plans for generated clusters, including degraded ones. Set `PROPTEST_CASES` for more cases.

use machine::{Duration, SortedSet};
use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};
use report::run::Verdict;
use runner::Case;
use scenario::build::{self, Builder, secs};
use scenario::selector::Selector;
use what_if::matrix::gate::BaselineCheck;
use what_if::{FailureMode, Question, SourceCluster, ToleranceAnalyzer, ToleranceOptions};

use super::{all_text, plan, set, source, upgrade};
use crate::{OperationReport, PlanRequest};

#[derive(Clone, Debug)]
struct Partition {
    replicas: Vec<i32>,
    isr: Vec<i32>,
}

#[derive(Clone, Debug)]
struct Snapshot {
    /// The version, and the key and first id of the voters.
    quorum: (&'static str, &'static str, i32),
    brokers: i32,
    down: Option<i32>,
    /// The `min.insync.replicas` and the partitions of each topic.
    topics: Vec<(usize, Vec<Partition>)>,
}

fn snapshot() -> impl Strategy<Value = Snapshot> {
    let quorums = vec![
        ("2.7", "zookeepers", 1),
        ("3.9", "zookeepers", 1),
        ("3.9", "controllers", 1),
        ("4.1", "controllers", 101),
    ];
    // Most topics are sound, so that many plans pass.
    let replication =
        prop_oneof![12 => Just((3, 2)), 2 => Just((2, 1)), 1 => Just((2, 2)), 1 => Just((1, 1))];
    (select(quorums), 4..=7).prop_flat_map(move |(quorum, brokers)| {
        let topic = replication.clone().prop_flat_map(move |(factor, minimum)| {
            let replicas = subsequence(Vec::from_iter(1..=brokers), factor).prop_shuffle();
            (Just(minimum), prop::collection::vec(replicas, 1..=3))
        });
        let topics = prop::collection::vec(topic, 1..=4);
        (topics, prop::option::weighted(0.25, Just(brokers)), prop::bool::weighted(0.1)).prop_map(
            move |(topics, down, has_lag)| Snapshot::new(quorum, brokers, down, topics, has_lag),
        )
    })
}

fn zone(id: i32) -> i32 {
    id % 3
}

impl Snapshot {
    fn new(
        quorum: (&'static str, &'static str, i32),
        brokers: i32,
        down: Option<i32>,
        topics: Vec<(usize, Vec<Vec<i32>>)>,
        has_lag: bool,
    ) -> Self {
        let partition = |replicas: Vec<i32>| {
            let isr =
                replicas.iter().copied().filter(|id| Some(*id) != down || replicas.len() == 1);
            Partition { isr: isr.collect(), replicas }
        };
        let topics =
            topics.into_iter().map(|(min, all)| (min, all.into_iter().map(partition).collect()));
        let mut topics: Vec<(usize, Vec<Partition>)> = topics.collect();
        if let (true, isr @ [_, _, ..]) = (has_lag, &topics[0].1[0].isr[..]) {
            topics[0].1[0].isr = isr[..isr.len() - 1].to_vec();
        }
        Self { quorum, brokers, down, topics }
    }

    fn text(&self) -> String {
        let (version, voters, first) = self.quorum;
        let mut text = format!("rehearsal-snapshot: 2\nkafka-version: '{version}'\nbrokers:\n");
        text.extend((1..=self.brokers).map(|id| {
            format!("- {{ id: {id}, rack: z{}, down: {} }}\n", zone(id), self.down == Some(id))
        }));
        text += &format!("{voters}:\n");
        text.extend(
            (first..first + 3).map(|id| format!("- {{ id: {id}, zone: z{} }}\n", zone(id))),
        );
        text += "topics:\n- name: __consumer_offsets\n  partitions:\n";
        text += "  - { leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }\n";
        for (number, (minimum, partitions)) in self.topics.iter().enumerate() {
            text += &format!(
                "- name: topic{number}\n  settings: {{ min.insync.replicas: {minimum} }}\n"
            );
            text += "  partitions:\n";
            for Partition { replicas, isr } in partitions {
                let leader = isr.iter().find(|id| Some(**id) != self.down);
                let leader = leader.map_or("null".to_owned(), ToString::to_string);
                text +=
                    &format!("  - {{ leader: {leader}, replicas: {replicas:?}, isr: {isr:?} }}\n");
            }
        }
        text
    }

    fn request(&self, choice: usize, broker: Index) -> PlanRequest {
        // If a broker is down, it is the one to replace or remove.
        let id = self.down.unwrap_or(1 + broker.index(self.brokers as usize) as i32);
        match choice {
            0 => PlanRequest::Restart,
            1 => set("replica.lag.time.max.ms", "20000"),
            2 => upgrade(if self.quorum.1 == "zookeepers" { "3.9.9" } else { "4.2" }),
            3 => PlanRequest::Replace(format!("kafka-{id}")),
            4 => PlanRequest::Remove(format!("kafka-{id}")),
            _ => PlanRequest::Add(1 + broker.index(3) as u64),
        }
    }

    fn partitions(&self) -> impl Iterator<Item = (String, usize, &Partition)> {
        self.topics.iter().enumerate().flat_map(|(topic, (minimum, partitions))| {
            let numbered = partitions.iter().enumerate();
            numbered.map(move |(number, one)| (format!("topic{topic}-{number}"), *minimum, one))
        })
    }

    /// The partitions that accept writes now, but not while one of these brokers is down.
    fn blocked_by(&self, is_stopped: impl Fn(i32) -> bool) -> SortedSet<String> {
        let is_blocked = |(_, minimum, partition): &(String, usize, &Partition)| {
            let live = || partition.isr.iter().filter(|id| Some(**id) != self.down);
            live().count() == *minimum && live().any(|id| is_stopped(*id))
        };
        self.partitions().filter(is_blocked).map(|(name, ..)| name).collect()
    }

    fn has_name(&self, word: &str, request: &PlanRequest) -> bool {
        let topic =
            |(name, ..): (String, _, _)| name == word || name.starts_with(&format!("{word}-"));
        match word.strip_prefix("kafka-").and_then(|id| id.parse().ok()) {
            Some(id) => {
                let added = if let PlanRequest::Add(count) = request { *count as i32 } else { 0 };
                (1..=self.brokers + added).contains(&id)
            }
            None if word.contains("like-") || word.starts_with("kind-") => false,
            None if matches!(word, "orders" | "other-topic" | "behind-1") => false,
            None => {
                let digits = word.strip_prefix("topic").unwrap_or_default();
                !digits.starts_with(|letter: char| letter.is_ascii_digit())
                    || self.partitions().any(topic)
            }
        }
    }
}

/// The verdict of `what-if --must-survive` for each of these failures.
pub(super) fn gate(source: &SourceCluster, losses: Vec<String>, how: FailureMode) -> Verdict {
    let question = Question { how, seeds: 7..=8, ..Question::default() };
    let options = ToleranceOptions { losses, ..ToleranceOptions::default() };
    let mut analyzer = ToleranceAnalyzer::new(&question, &options, &|_, _| {});
    let mut matrix = analyzer.tolerance(source).expect("the question is valid");
    matrix.subtract_existing_impact();
    matrix.subtract_unused();
    BaselineCheck::new(&matrix, &[]).verdict
}

/// Whether restarting or wiping these nodes in the whole cluster, with its real topics and a slow
/// catch-up, keeps every outage short and loses nothing.
fn is_safe_in_full(source: &SourceCluster, nodes: &[String], wipes: bool) -> bool {
    let mut base = source.scenario("full", std::path::Path::new("."));
    base.cluster_section.hardware.catch_up_time = Some(Duration::from_secs(20));
    let roll = build::roll_by("runbook", Selector::nodes(nodes)).wipe(wipes).at(secs(30));
    let mut scenario = Builder::from(base).duration(secs(90 + 35 * nodes.len() as u64)).step(roll);
    for topic in source.cluster.user_topics() {
        let producer = build::client(&format!("to-{}", topic.name));
        scenario = scenario.client(producer.does(build::produce(&topic.name).rate(2)));
    }
    let scenario: scenario::Scenario = scenario.try_into().expect("the scenario is valid");
    let cluster = scenario.build_cluster(source.imported.clone()).expect("it was imported");
    let impact = Case::new(&scenario, &cluster, 11).run().impact;
    // A sole replica has nothing to catch up with, so its outage lasts only as long as its restart.
    let was_offline = impact
        .lowest_redundancy
        .is_some_and(|lowest| lowest.state == report::impact::Redundancy::Offline);
    let is_short = |outage: &report::run::Outage| {
        outage.to.is_some_and(|to| (to - outage.from).as_secs() < 10)
    };
    !was_offline && impact.lost.is_empty() && impact.outages.iter().all(is_short)
}

fn unwritable(report: &OperationReport) -> SortedSet<String> {
    let mut names = SortedSet::new();
    for found in report.states.impacts.iter().filter(|found| found.title.starts_with("topic")) {
        let numbers = found.impact.reject_writes.iter().flatten();
        names.extend(numbers.map(|number| format!("{}-{number}", found.title)));
    }
    names
}

fn check_removal(snapshot: &Snapshot, report: &OperationReport, node: &str) {
    let text = snapshot.text();
    let mut files = vec![("cluster.yaml", &*text)];
    files.extend(report.runbook.reassignment.iter().map(|json| ("reassignment.json", &**json)));
    let [before, after] = [source(&files[..1]), source(&files)];
    let id: i32 = node["kafka-".len()..].parse().expect("the name ends with the id");
    for (old, new) in before.cluster.topics.iter().zip(&after.cluster.topics) {
        for (old, new) in old.assignment.values().zip(new.assignment.values()) {
            assert!(!new.contains(&id), "{new:?}");
            let kept = old.iter().zip(new).filter(|(old, new)| old == new).count();
            assert_eq!(
                kept,
                old.iter().filter(|replica| **replica != id).count(),
                "{old:?} {new:?}"
            );
        }
    }
    assert_eq!(gate(&after, vec![node.to_owned()], FailureMode::Stop), Verdict::Pass);
    let any_zone = |state| gate(state, vec!["any zone".to_owned()], FailureMode::Kill);
    assert!(any_zone(&before) != Verdict::Pass || any_zone(&after) == Verdict::Pass);
}

fn config() -> ProptestConfig {
    let random =
        ProptestConfig { max_shrink_iters: 0, failure_persistence: None, ..Default::default() };
    match std::env::var("PROPTEST_CASES") {
        Ok(_) => random,
        Err(_) => ProptestConfig { cases: 8, ..random },
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    #[ignore = "full suite"]
    fn a_plan_agrees_with_what_if_and_the_full_simulation_and_uses_real_names(
        snapshot in snapshot(),
        choice in 0..6_usize,
        broker in any::<Index>(),
    ) {
        let request = snapshot.request(choice, broker);
        let source = source(&[("cluster.yaml", &snapshot.text())]);
        let report = plan(&source, &request);
        let text = all_text(&report);
        let is_pass = report.verdict() == Verdict::Pass;
        println!("{}", text.lines().next().unwrap_or_default());

        let is_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
        for word in text.split(|letter| !is_name(letter)) {
            prop_assert!(snapshot.has_name(word, &request), "{word}\n{text}");
        }
        // The snapshot has no sizes, so a move never passes.
        let safe_move = Verdict::Inconclusive;
        if let PlanRequest::Remove(node) = &request {
            if is_pass || report.verdict() == safe_move {
                check_removal(&snapshot, &report, node);
            }
            return Ok(());
        }

        if let PlanRequest::Add(_) = request {
            let is_degraded = snapshot.partitions().any(|(.., one)| one.isr != one.replicas);
            let is_healthy = snapshot.down.is_none() && !is_degraded;
            let expected = if is_healthy { safe_move } else { Verdict::Fail };
            prop_assert_eq!(report.verdict(), expected, "{}", text);
            return Ok(());
        }

        let wipes = request.subject().is_some();
        let is_stopped = |name: &str| request.subject().is_none_or(|subject| subject == name);
        let blocked = snapshot.blocked_by(|id| is_stopped(&format!("kafka-{id}")));
        prop_assert_eq!(unwritable(&report), blocked, "{}", text);
        let nodes = source.cluster.kafka_nodes().map(|node| node.name.clone());
        let nodes: Vec<String> = nodes.filter(|name| is_stopped(name)).collect();
        if is_pass && snapshot.down.is_none() {
            let how = if wipes { FailureMode::Wipe } else { FailureMode::Stop };
            prop_assert_eq!(gate(&source, nodes.clone(), how), Verdict::Pass, "{}", text);
        }
        let is_healthy = snapshot.partitions().all(|(.., one)| one.isr == one.replicas);
        if is_healthy && snapshot.down.is_none() && (wipes || request == PlanRequest::Restart) {
            prop_assert_eq!(is_safe_in_full(&source, &nodes, wipes), is_pass, "{}", text);
        }
    }
}
