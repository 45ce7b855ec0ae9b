//! A run must not pass if it deviates from its scenario: a step has no effect, a topic differs from
//! its declaration, or metadata is destroyed. Features that are not simulated are reported with the
//! verdict.

use report::not_simulated::NotSimulated;
use report::run::{Run, StepEffect, Verdict};
use report::style::Style;
use tests::{problems, run_source};

const ZOOKEEPER: &str = "zookeeper = 3";
const KAFKA: &str = r#"zookeeper = 1
brokers = 2
topics = [{ name = "orders", replicas = [[1, 2], [2, 1]], config = { "retention.ms" = 900000 } }]"#;

/// Runs a scenario. `rest` is appended after its timeline.
fn run(seconds: u64, cluster: &str, steps: &str, rest: &str) -> Run {
    let source = format!(
        "name = \"test\"\nduration = \"{seconds}s\"\n[cluster]\n{cluster}\n\
         [timeline]\nsteps = [{steps}]\n{rest}"
    );
    run_source(&source, "test.toml", 1)
}

#[track_caller]
fn assert_verdict(run: &Run, verdict: Verdict, part: &str) {
    let problems = problems(run);
    assert!(run.verdict == verdict && problems.contains(part), "no `{part}` in:\n{problems}");
}

/// `case` has three `|`-separated parts: an optional setup step, the step that has no effect, and
/// the expected reason.
fn assert_no_effect(cluster: &str, case: &str) {
    let parts: Vec<_> = case.split('|').map(str::trim).collect();
    let [before, no_op, reason] = parts[..] else { panic!("{case} has three parts") };
    let before =
        if before.is_empty() { String::new() } else { format!("{{ at = '6s', {before} }},") };
    let with =
        |key| run(9, cluster, &format!("{before} {{ id = 'it', at = '7s', {no_op}{key} }}"), "");
    let strict = with("");
    assert_verdict(&strict, Verdict::Inconclusive, reason);
    assert_eq!(strict.inconclusive_reasons.len(), 1, "{case}");
    assert!(strict.inconclusive_reasons[0].message.starts_with("step `it` "), "{case}");
    assert_verdict(&with(", best-effort = true"), Verdict::Pass, "");
}

#[test]
fn a_fault_that_another_step_ends_early_makes_the_run_inconclusive() {
    let partition = "do = 'partition', from = 'zk-1', to = 'zk-2'";
    let isolate = "do = 'isolate', nodes = 'zk-1'";
    let latency = |time| format!("do = 'latency', from = 'zk-1', to = 'zk-2', latency = '{time}'");
    let overlap = |first: &str, second: &str| {
        let steps =
            format!("{{ id = 'a', at = '6s', {first} }}, {{ id = 'b', at = '7s', {second} }}");
        run(12, ZOOKEEPER, &steps, "")
    };
    for (first, second) in [
        (partition, isolate),
        ("do = 'isolate', nodes = 'zk-2'", "do = 'partition', from = 'zk-1', to = 'zk-2, zk-3'"),
        (&latency("5ms"), &latency("9ms")),
        ("do = 'pause', nodes = 'zk-1'", "do = 'pause', nodes = 'zk-1, zk-2'"),
    ] {
        let second = format!("{second}, for = '1s'");
        let reason = "step `a` ended early at 8.000s, when step `b`";
        assert_verdict(&overlap(first, &second), Verdict::Inconclusive, reason);
        assert_verdict(&overlap(&format!("{first}, for = '2s'"), &second), Verdict::Pass, "");
        assert_verdict(
            &overlap(&format!("{first}, best-effort = true"), &second),
            Verdict::Pass,
            "",
        );
    }
    // A node stays isolated when another node reconnects.
    let other = "do = 'isolate', nodes = 'zk-2', for = '1s'";
    assert_verdict(&overlap(isolate, other), Verdict::Pass, "");
}

#[test]
fn restarting_a_container_that_cannot_restart_is_reported_as_not_simulated() {
    let compose = tests::root().join("scenarios/clusters/kraft-strimzi-single/docker-compose.yml");
    let not_simulated = |step| {
        let source = format!(
            "name = 'test'\nduration = '12s'\ncluster.from = ['{}']\n\
             timeline.steps = [{{ at = '6s', nodes = 'kafka-1', {step} }}]",
            compose.display()
        );
        let scenario = scenario::parse(&source, "test.toml").expect("the scenario is valid");
        let cluster = scenario::TargetCluster::FromScenario.resolve(&scenario);
        scenario.not_simulated(&cluster.expect("the Compose file is valid"))
    };
    assert_eq!(not_simulated("do = 'restart'"), [NotSimulated::ContainerRestartFailure]);
    assert_eq!(not_simulated("do = 'kill', for = '1s'"), [NotSimulated::ContainerRestartFailure]);
    assert_eq!(not_simulated("do = 'kill'"), []);
}

#[test]
fn a_fault_without_effect_makes_the_run_inconclusive() {
    let cases = "\
        | do = 'start', nodes = 'zk-1' | zk-1 is already running
        do = 'pause', nodes = 'zk-1' | do = 'start', nodes = 'zk-1' | zk-1 is paused, not down
        do = 'kill', nodes = 'zk-1' | do = 'kill', nodes = 'zk-1' | zk-1 is down
        do = 'kill', nodes = 'zk-1' | do = 'stop', nodes = 'zk-1' | zk-1 is down
        do = 'kill', nodes = 'zk-1' | do = 'pause', nodes = 'zk-1', for = '1s' | zk-1 is down
        do = 'wipe', nodes = 'zk-1' | do = 'wipe', nodes = 'zk-1' | has an empty disk
        do = 'power-loss', nodes = 'zk-1' | do = 'power-loss', nodes = 'zk-1' | already off
        | do = 'resume', nodes = 'zk-1' | zk-1 is not paused
        | do = 'kill', nodes = 'zk.looking' | matches no node
        | do = 'partition', from = 'zk-1', to = 'zk.looking' | matches no node
        | do = 'partition', from = 'zk-1', to = 'zk-1' | on the same host
        do = 'kill', nodes = 'any 1 of zk.followers' | do = 'pause', nodes = 'any 2 of zk.followers' | requests 2 nodes but matches only 1
        | do = 'heal' | no network partition to heal
        | do = 'reconnect', nodes = 'zk-1' | no network partition to heal
        do = 'isolate', nodes = 'zk-1' | do = 'partition', from = 'zk-1', to = 'zk-2' | already partitioned
        | do = 'hold', from = 'zk-1', to = 'zk-1' | on the same host
        do = 'hold', from = 'zk-1', to = 'zk-2' | do = 'release', from = 'zk-2', to = 'zk-1' | not held
        | do = 'packet-loss', from = 'zk-1', to = 'zk-2', percent = 0 | already in that state
        do = 'power-loss', nodes = 'zk-1' | do = 'corrupt-packet', from = 'zk-1', to = 'zk-2' | no packet
        | do = 'block-port', from = 'zk-*', to = 'zk-*', port = 9092 | affected no connection
        | do = 'fail-dns', from = 'zk-1', to = 'zk-2' | affected no connection
        | do = 'drop-idle-connections', from = 'zk-*', to = 'zk-*', idle = '1h' | affected no connection
        | do = 'block-port', from = 'zk-1', to = 'zk-1', port = 3888 | on the same host
        | do = 'bit-rot', nodes = 'zk-1', path = 'nowhere' | contains `nowhere`
        | do = 'repair-disk', nodes = 'zk-1' | no failing disk
        | do = 'resume-disk', nodes = 'zk-1' | no stalled disk
        | do = 'free-disk-space', nodes = 'zk-1' | no full disk
        | do = 'clock-drift', nodes = 'zk-1', ppm = 0 | already has that clock setting
        | do = 'service-time', nodes = 'zk-1' | already in that state";
    cases.lines().for_each(|case| assert_no_effect(ZOOKEEPER, case));
}

#[test]
fn a_failed_or_no_op_admin_tool_makes_the_run_inconclusive() {
    let cases = "\
        | do = 'create-topic', topic = 'wide', replication-factor = 3 | its admin tool failed
        do = 'kill', nodes = 'brokers' | do = 'list-topics' | was still running when the run ended
        | do = 'elect-leaders' | no partition needs an election
        | do = 'reassign-partitions', topic = 'orders', replicas = [[1, 2]] | no replica needs to move
        | do = 'alter-config', topic = 'orders', config = { 'retention.ms' = 900000 } | already has";
    cases.lines().for_each(|case| assert_no_effect(KAFKA, case));
}

#[test]
fn each_repetition_must_affect_at_least_one_node() {
    let steps = "{ id = 'down', every = '2s', times = 3, do = 'kill', nodes = 'zk-1' },
                 { id = 'up', at = '7s', do = 'start', nodes = 'zk-1, zk-2' }";
    let run = run(9, ZOOKEEPER, steps, "");
    assert_verdict(&run, Verdict::Inconclusive, "zk-1 is down (first of 2 occurrences)");
    assert_eq!(run.inconclusive_reasons.len(), 1);
    let had_effect: Vec<_> = run.steps.iter().map(|step| step.had_effect()).collect();
    assert_eq!(had_effect, [true, false, false, true]);
    assert_eq!(run.steps[3].effect, StepEffect::Partial("zk-2 is already running".to_owned()));
}

#[test]
fn a_restart_waits_for_a_process_that_is_stopping() {
    let stop = "{ at = '8s', do = 'stop', nodes = 'kafka-1'";
    let restart = "{ id = 'up', at = '8s', do = 'start', nodes = 'kafka-1' }";
    let back = "[expect]\nfinally = ['kafka-1 is registered']";
    assert_verdict(&run(25, KAFKA, &format!("{stop} }}, {restart}"), back), Verdict::Pass, "");
    assert_verdict(&run(25, KAFKA, &format!("{stop}, for = '1ms' }}"), back), Verdict::Pass, "");
    let cancelled =
        format!("{stop} }}, {restart}, {{ at = '8s', do = 'kill', nodes = 'kafka-1' }}");
    let run = run(15, KAFKA, &cancelled, "[expect]\nfinally = ['kafka-1 is down']");
    assert_verdict(&run, Verdict::Inconclusive, "step `up` had no effect");
}

#[test]
fn a_topic_that_is_not_as_declared_makes_the_run_inconclusive() {
    let cluster = |key| {
        format!(
            "zookeeper = 1\nbrokers = 2\ntopics = [{{ name = 'orders', replication-factor = \
             2{key} }}]"
        )
    };
    let kill = "{ at = '0s', do = 'kill', nodes = 'kafka-2' }";
    let client = "[[clients]]\nid = 'shop'\nstart = '35s'\nproduce = { topic = 'orders' }";
    let auto_created = run(40, &cluster(""), kill, client);
    assert!(auto_created.clients[0].acknowledged > 0);
    assert_verdict(&auto_created, Verdict::Inconclusive, "larger than available brokers: 1");
    assert_verdict(&run(10, &cluster(""), kill, ""), Verdict::Inconclusive, "was not created");
    assert_verdict(&run(40, &cluster(", best-effort = true"), kill, client), Verdict::Pass, "");
}

#[test]
fn a_client_that_never_starts_makes_the_run_inconclusive() {
    let cluster = "controllers = 1
        brokers = 1
        topics = [{ name = 'orders', best-effort = true }]
        kafka-config = { 'advertised.listeners' = 'PLAINTEXT://localhost:9092' }";
    let client = "[[clients]]\nid = 'shop'\nproduce = { topic = 'orders' }";
    assert_verdict(&run(25, cluster, "", client), Verdict::Inconclusive, "`shop` did not start");
}

#[test]
fn relevant_unsimulated_features_are_reported_with_the_verdict() {
    let cluster = |version| {
        format!("{KAFKA}\nkafka-version = '{version}'\nkafka-config = {{ 'log.dirs' = '/a,/b' }}")
    };
    let steps = "{ at = '6s', do = 'service-time', nodes = 'kafka-1', per-input = '1ms' },
        { at = '6s', do = 'alter-config', topic = 'orders', config = { 'leader.replication.throttled.replicas' = '*', 'message.timestamp.type' = 'LogAppendTime' } }";
    let clients = "[[clients]]\nid = 'plain'\nproduce = { topic = 'orders' }\n\
                   [[clients]]\nid = 'keyed'\nproduce = { topic = 'orders', keys = 5 }";
    let names = |names: &[&str]| names.iter().map(ToString::to_string).collect();
    let expected = [
        NotSimulated::SeveralLogDirs { brokers: names(&["kafka-1", "kafka-2"]) },
        NotSimulated::ReplicationThrottles {
            settings: names(&["leader.replication.throttled.replicas of orders"]),
        },
        NotSimulated::LogAppendTime { settings: names(&["message.timestamp.type of orders"]) },
        NotSimulated::AdaptivePartitioning { producers: names(&["plain"]) },
    ];
    let recent = run(8, &cluster("3.9"), steps, clients);
    assert_eq!(recent.not_simulated, expected);
    let on_kafka_2 = [&expected[..3], &[NotSimulated::DefaultAcks]].concat();
    assert_eq!(run(8, &cluster("2.8"), steps, clients).not_simulated, on_kafka_2);
    assert_eq!(run(8, &cluster("3.9"), "", clients).not_simulated, expected[..1]);
    let report = render::text::short(&recent, &Style { colour: false, width: 200 });
    assert!(report.lines().nth(2).is_some_and(|line| line.contains("`log.dirs`")), "{report}");
    assert!(recent.to_json().contains("\"kind\":\"several-log-dirs\""));
}

#[test]
fn the_read_back_waits_for_a_new_leader_and_reports_unreadable_partitions() {
    let unread = |brokers: &str| {
        let steps = format!("{{ at = '8s', do = 'kill', nodes = '{brokers}' }}");
        let exempt_periods = run(9, KAFKA, &steps, "").exempt_periods.into_iter();
        let unread = exempt_periods.filter(|period| period.exemption == "not-read-back");
        unread.map(|period| period.subject).collect::<Vec<_>>()
    };
    assert_eq!(unread("kafka-1"), []);
    assert_eq!(unread("kafka-1, kafka-2"), [None]);

    let single =
        "zookeeper = 1\nbrokers = 2\ntopics = [{ name = 'orders', replicas = [[1], [2]] }]";
    let lost = run(9, single, "{ at = '8s', do = 'kill', nodes = 'kafka-2' }", "");
    let report = render::text::short(&lost, &Style { colour: false, width: 200 });
    assert!(report.contains("for orders-1: the data could not"), "{report}");
}

#[test]
fn a_client_that_succeeded_before_its_restart_only_has_an_outage() {
    let steps = "{ at = '8s', do = 'kill', nodes = 'p, kafka-1, kafka-2' },
        { at = '9s', do = 'start', nodes = 'p' }";
    let restarted = run(40, KAFKA, steps, "[[clients]]\nid = 'p'\nproduce = { topic = 'orders' }");
    assert_verdict(&restarted, Verdict::Fail, "had an outage from");
    assert!(restarted.impact.outages.iter().any(|outage| outage.to.is_none()));
}

#[test]
fn the_warning_about_too_few_replicas_depends_on_the_version() {
    for (version, effect) in [("2.8", "will be rejected"), ("3.9", "by only 1 replica")] {
        let source = format!(
            "name = 'test'\nduration = '9s'\n[cluster]\nzookeeper = 1\nbrokers = 1\n\
             kafka-version = '{version}'\ntopics = [{{ name = 'a', min-insync-replicas = 2 }}]"
        );
        let scenario = scenario::parse(&source, "test.toml").expect("Kafka creates such a topic");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        assert!(scenario.lint(&cluster)[0].message.contains(effect), "{version}");
    }
}

const METADATA_MAY_BE_LOST: &str =
    "[expect]\nallowed-losses = [{ records = 'metadata', rule = 'external-damage' }]";

#[test]
fn metadata_may_be_lost_only_if_the_scenario_allows_it() {
    let steps = "{ at = '8s', do = 'wipe', nodes = 'zk.servers' },
                 { at = '9s', do = 'start', nodes = 'zk.servers' }";
    let topic = "brokers = 1\ntopics = [{ name = 'orders' }]";
    for quorum in ["zookeeper = 1", "zookeeper = 3", "controllers = 3"] {
        let cluster = format!("{quorum}\n{topic}");
        assert_verdict(&run(25, &cluster, steps, ""), Verdict::Fail, "records = \"metadata\"");
        let gone = "finally = ['not topic(orders) exists', 'not kafka-1 is registered']";
        let allowed = run(25, &cluster, steps, &format!("{METADATA_MAY_BE_LOST}\n{gone}"));
        assert_verdict(&allowed, Verdict::Pass, "");
        assert!(allowed.metadata_loss.is_some_and(|loss| loss.at.is_some()), "{quorum}");
    }
}

#[test]
fn a_wiped_ensemble_is_evaluated_against_its_new_history() {
    let steps =
        "{ at = '8s', do = 'wipe', nodes = 'zk-1' }, { at = '9s', do = 'start', nodes = 'zk-1' },
        { at = '12s', do = 'kill', nodes = 'kafka-2', for = '1s' }";
    let writers = "[[clients]]\nid = 'old'\nwrite = { path = '/app' }\n[[clients]]\nid = \
         'new'\nstart = '12s'\nwrite = { path = '/app', every = '10ms' }";
    let outages = "outage = [{ operation = 'write(old)', may-begin = '7s..end' },
        { operation = 'session(old)', may-begin = '7s..end' }]";
    let run = run(25, KAFKA, steps, &format!("{writers}\n{METADATA_MAY_BE_LOST}\n{outages}"));
    assert_verdict(&run, Verdict::Pass, "");
    let exempted = run.metadata_loss.map(|loss| loss.exempted_invariants).unwrap_or_default();
    assert_eq!(exempted, ["committed-write-lost"]);
}

/// The writes are lost because of `forceSync=no`, not because of the wipes: each wiped server
/// resynchronises in time.
#[test]
fn sequential_wipes_do_not_allow_metadata_loss() {
    let cluster = "zookeeper = 3\nzookeeper-config = { forceSync = 'no' }";
    let steps =
        "{ at = '3s', do = 'wipe', nodes = 'zk-1' }, { at = '4s', do = 'start', nodes = 'zk-1' },
        { at = '9s', do = 'wipe', nodes = 'zk-2' }, { at = '10s', do = 'start', nodes = 'zk-2' },
        { at = '15s', do = 'power-loss', nodes = 'zk-*', for = '1s' }";
    let writer = "[[clients]]\nid = 'w1'\nstart = '13s'\nwrite = { path = '/app' }";
    let run = run(22, cluster, steps, &format!("{writer}\n{METADATA_MAY_BE_LOST}"));
    assert_verdict(&run, Verdict::Fail, "committed-write-lost");
    assert_eq!(run.metadata_loss, Some(Default::default()));
}

#[test]
fn a_majority_of_one_wiped_and_one_stale_voter_is_not_allowed_to_lose_metadata() {
    let path = tests::root()
        .join("tests/corpus/failing/committed-metadata-lost--wiped-controller-votes.toml");
    let source = std::fs::read_to_string(path).expect("the scenario file is readable");
    let run = run_source(&format!("{source}\n{METADATA_MAY_BE_LOST}"), "test.toml", 1);
    assert_verdict(&run, Verdict::Fail, "committed-metadata-lost");
}

#[test]
fn a_recovery_on_a_failing_disk_makes_a_run_of_kafka_4_inconclusive() {
    let is_doubted = |version: &str, end: &str, fault: &str| {
        let quorum = if version == "2.8" { "zookeeper" } else { "controllers" };
        let source = format!(
            "name = 'disk'\nduration = '40s'
            cluster.{quorum} = 1\ncluster.brokers = 1\ncluster.kafka-version = '{version}'
            cluster.topics = [{{ name = 'orders' }}]
            clients = [{{ id = 'shop', produce = {{ topic = 'orders', batches = 20 }} }}]
            expect = {{ no-data-loss = true, known-issues = ['recovery-deletes-log'] }}
            timeline.steps = [
              {{ at = '10s', do = '{end}', nodes = 'kafka-1' }},
              {{ at = '15s', do = '{fault}', nodes = 'kafka-1', for = '10s' }},
              {{ at = '16s', do = 'start', nodes = 'kafka-1' }},
              {{ at = '26s', do = 'start', nodes = 'kafka-1', best-effort = true }},
            ]"
        );
        let run = run_source(&source, "test.toml", 1);
        let is_doubted = problems(&run).contains("can delete records");
        assert!(!is_doubted || run.verdict == Verdict::Inconclusive, "{}", problems(&run));
        is_doubted
    };
    assert!(is_doubted("4.4", "kill", "full-disk") && is_doubted("4.0", "kill", "fail-disk"));
    assert!(!is_doubted("3.9", "kill", "full-disk") && !is_doubted("2.8", "kill", "full-disk"));
    assert!(!is_doubted("4.4", "stop", "full-disk"), "a clean shutdown needs no recovery");
}

#[test]
fn a_log_gap_that_kafka_would_keep_makes_the_run_inconclusive() {
    let source = include_str!("../apache/not-in-model/recovery-keeps-gap.toml");
    let run = run_source(source, "test.toml", 1);
    assert_verdict(&run, Verdict::Inconclusive, "gap between segments");
    let killed = run_source(&source.replace("power-loss", "kill"), "test.toml", 1);
    assert_eq!(killed.verdict, Verdict::Pass, "{}", problems(&killed));

    // Random faults tolerate all known issues, but never a broken expectation.
    let tolerant = |expectation: &str| {
        run_source(&format!("{source}known-issues = ['*']\n{expectation}"), "test.toml", 1)
    };
    let unclaimed = tolerant("");
    assert_eq!(unclaimed.verdict, Verdict::Pass);
    assert!(unclaimed.impact.unknown_loss_text().is_some());
    // The list of outages has no entry for a consumer.
    let consumer = "[[clients]]\nid = 'c'\nstart = '45s'\nconsume = { topic = 'orders' }";
    for claim in ["no-data-loss = true", "max-outage = '60s'", consumer] {
        assert_verdict(&tolerant(claim), Verdict::Inconclusive, "gap between segments");
    }
    let counted = tolerant("finally = ['lost(orders) = 0']");
    assert_verdict(&counted, Verdict::Inconclusive, "lost(orders) is unknown");
}
