//! Faults on unrelated nodes must not mask a violation. Every scenario in `tests/corpus/failing`
//! that has brokers must still violate its invariant after two spare brokers and an unused topic
//! are added. Severe, repeated faults are injected into the spare brokers, and they trigger every
//! kind of node and partition exemption.
//!
//! `REHEARSAL_SAMPLE=all` runs every scenario.

use cluster::Cluster;
use runner::Case;
use scenario::Scenario;
use scenario::plan::{self, PlannedStep};
use tests::defects::FailingScenario;
use tests::{invariant_named, is_thorough, problems, run_source, sample};

/// The spare brokers change the timing and may become the controller, so the violation may need a
/// different seed.
const SEEDS_MAX: u64 = 200;

/// A sample skips a scenario that needs more seeds than this even while
/// the spare brokers are healthy.
const SAMPLE_SEEDS_MAX: u64 = 5;

/// In these scenarios, any broker state change clears the effect of the bug, and the added faults
/// cause such changes.
const MASKED_BY_BROKER_CHANGES: [&str; 3] = [
    // Every broker registration makes the controller send all metadata.
    "metadata-reaches-brokers--isr-change-not-propagated",
    // A registration also makes the controller retry every leaderless partition.
    "partition-gets-leader--initial-state-response-lost",
    // The controller tries to elect leaders whenever it unfences a broker.
    "recovery--replaced-disk-delays-the-election",
];

/// The spare brokers start after the scenario's topics have been placed.
const FAULTS: &str = r#"
[timeline]
steps = [
  { id = "by-1", at = "6s", do = "start", nodes = "A, B" },
  { id = "by-2", at = "8s", do = "create-topic", topic = "unused", replicas = [[FIRST, SECOND]], config = { "unclean.leader.election.enable" = true, "min.insync.replicas" = 1 } },
  { id = "by-3", at = "9s", do = "stop", nodes = "B", for = "2s" },
  { id = "by-4", at = "10s", do = "stop", nodes = "A", for = "4s" },
  { id = "by-5", at = "7s", do = "clock-jump", nodes = "A", by = "+1000h" },
  { id = "by-6", at = "7s", do = "lying-fsync", nodes = "B" },
  { id = "by-7", at = "15s", do = "bit-rot", nodes = "B", path = "unused" },
  { id = "by-8", every = "30s", starting = "16s", do = "isolate", nodes = "A", for = "20s" },
  { id = "by-9", every = "15s", starting = "17s", do = "kill", nodes = "B", for = "5s" },
]"#;

/// Returns the scenario's cluster with two extra brokers, and the steps that start those brokers
/// and inject faults into them.
fn bystanders(source: &str, original: &Cluster) -> Option<(Cluster, Vec<PlannedStep>)> {
    let count = original.brokers.len();
    let line = source.lines().find(|line| line.starts_with("brokers ") && line.contains(" = "))?;
    let larger = source.replacen(line, &format!("brokers = {}", count + 2), 1);
    let mut cluster =
        parse(&larger).build_cluster(None).expect("the scenario defines its own cluster");
    let [first, second] = [count + 1, count + 2];
    cluster.new_nodes.extend([first, second].map(|id| format!("kafka-{id}")));

    let faults = FAULTS.replace("FIRST", &first.to_string()).replace("SECOND", &second.to_string());
    let faults = faults.replace('A', &format!("kafka-{first}"));
    let faults = faults.replace('B', &format!("kafka-{second}"));
    let seconds = parse(source).duration.value.as_millis().div_ceil(1_000).max(60);
    let head = format!("name = 'x'\nduration = '{seconds}s'\n[cluster]\nzookeeper = 1\n");
    let scenario = parse(&format!("{head}brokers = {second}\n{faults}"));
    let steps = plan::make_plan(&scenario, &cluster, 1).steps.into_iter();
    Some((cluster, steps.map(|step| PlannedStep { is_best_effort: true, ..step }).collect()))
}

fn parse(source: &str) -> Scenario {
    scenario::parse(source, "test")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)))
}

#[test]
#[ignore = "full suite"]
fn faults_on_spare_brokers_and_unused_topics_do_not_mask_violations() {
    let mut hidden = Vec::new();
    let mut tried = 0;
    let files = sample(FailingScenario::all(), 9);
    for FailingScenario { name, source, .. } in files {
        let scenario = parse(&source);
        let original = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        // Skip migration scenarios: a migration would wait for the spare brokers too.
        let Some((cluster, steps)) =
            bystanders(&source, &original).filter(|_| !original.is_migrating())
        else {
            continue;
        };
        let fails_with = |steps: &[PlannedStep], seeds: u64| {
            scenario.seed.into_iter().chain(1..=seeds).any(|seed| {
                // Selectors and expectations of this plan do not include the spare brokers.
                let mut plan = plan::make_plan(&scenario, &original, seed);
                plan.steps.extend_from_slice(steps);
                let run = Case::of_plan(plan, &cluster).run();
                run.violations.iter().any(|violation| violation.invariant == invariant_named(&name))
            })
        };
        // Some bugs only appear if no spare broker can become the controller.
        let start: Vec<_> = steps.iter().filter(|step| step.id == "by-1").cloned().collect();
        let seeds = if is_thorough() { SEEDS_MAX } else { SAMPLE_SEEDS_MAX };
        if !fails_with(&steps, seeds) {
            if !fails_with(&start, seeds) || MASKED_BY_BROKER_CHANGES.contains(&&*name) {
                continue;
            }
            if !fails_with(&steps, SEEDS_MAX) {
                hidden.push(name);
            }
        }
        tried += 1;
    }
    assert!(hidden.is_empty() && tried > 10, "{tried} tried, masked:\n{}", hidden.join("\n"));
}

/// Asserts that a scenario violates the given invariant.
#[track_caller]
fn assert_violates(invariant: &str, seconds: u32, rest: &str) {
    let run =
        run_source(&format!("name = 'x'\nduration = '{seconds}s'\n[cluster]\n{rest}"), "x", 1);
    assert!(
        run.violations.iter().any(|violation| violation.invariant == invariant),
        "{}",
        problems(&run)
    );
}

#[test]
fn brief_faults_on_a_required_node_only_pause_a_time_limit() {
    for node in ["kafka-2", "controller-1"] {
        let rest = format!(
            "controllers = 1\nbrokers = 2\ntopics = [{{ name = 't', replicas = [[1, 2]] }}]\n\
             kraft-mechanisms = {{ injected-bugs = ['never-fences'] }}\n\
             [timeline]\nsteps = [{{ at = '10s', do = 'kill', nodes = 'kafka-1' }}, \
             {{ every = '20s', do = 'pause', nodes = '{node}', for = '1s' }}]"
        );
        assert_violates("partition-gets-leader", 100, &rest);
    }
}

#[test]
fn brief_faults_only_pause_the_quorum_and_dual_write_time_limits() {
    let all = FailingScenario::all();
    for (name, seconds, every, starting, nodes) in [
        ("quorum-makes-progress--no-election-after-split-vote", 90, 10, 20, "any 1 of controllers"),
        ("voter-catches-up--stuck-in-prospective", 70, 8, 16, "controller.leader"),
        (
            "dual-write-keeps-up--migration-driver-always-fails",
            140,
            20,
            60,
            "any 1 of zk.followers",
        ),
    ] {
        let source =
            &all.iter().find(|scenario| scenario.name == name).expect("the scenario exists").source;
        let duration = source.lines().find(|line| line.starts_with("duration"));
        let source = source.replace(
            duration.expect("the scenario has a duration"),
            &format!("duration = '{seconds}s'"),
        );
        let faults = format!(
            "steps = [{{ every = '{every}s', starting = '{starting}s', do = 'isolate', \
             nodes = '{nodes}', for = '1s', best-effort = true }},"
        );
        let run = run_source(&source.replace("steps = [", &faults), name, 1);
        assert!(
            run.violations.iter().any(|violation| violation.invariant == invariant_named(name)),
            "{name}"
        );
    }
}

/// The transaction log is under min ISR from 20 s to 60 s, and an injected bug makes the leader of
/// `t` drop every delayed produce request.
#[test]
fn a_transaction_log_under_min_isr_exempts_only_concurrent_transactional_requests() {
    let result_of = |start: u32, producer: &str| {
        let source = format!(
            "name = 'x'\nduration = '75s'\n[cluster]\ncontrollers = 1\nbrokers = 3\n\
             kafka-mechanisms = {{ injected-bugs = ['forgets-delayed-produce'] }}\n\
             kafka-config = {{ 'transaction.state.log.num.partitions' = 1 }}\n\
             topics = [{{ name = 't', replicas = [[1, 2]] }}, \
             {{ name = '__transaction_state', replicas = [[1, 3]], min-insync-replicas = 1 }}]\n\
             [[clients]]\nid = 'p'\nstart = '{start}s'\n\
             produce = {{ topic = 't', request-timeout = '120s', {producer} }}\n\
             [timeline]\nsteps = [{{ at = '6s', do = 'stop', nodes = 'kafka-3' }}, \
             {{ at = '20s', do = 'alter-config', topic = '__transaction_state', \
             config = {{ 'min.insync.replicas' = 2 }} }}, \
             {{ at = '60s', do = 'alter-config', topic = '__transaction_state', \
             config = {{ 'min.insync.replicas' = 1 }} }}]"
        );
        let run = run_source(&source, "x", 1);
        let found = run
            .violations
            .iter()
            .find(|violation| violation.invariant == "leader-answers-producer");
        let skips =
            run.exempt_periods.iter().any(|period| period.exemption == "unavailable-coordinator");
        (found.map(|violation| violation.at.as_secs() < 60), skips)
    };
    assert_eq!(result_of(15, "transactional = true"), (None, true));
    assert_eq!(result_of(15, "acks = 'all'"), (Some(true), false));
    assert_eq!(result_of(62, "transactional = true"), (Some(false), false));
}

/// The former coordinator of group `shop` still lists the group, although its offsets partition is
/// offline.
#[test]
fn an_unreadable_group_is_reported_and_does_not_mask_other_groups() {
    let source = "name = 'x'\nduration = '80s'\n[cluster]\nzookeeper = 1\nbrokers = 5\n\
        kafka-version = '2.5'\n\
        kafka-mechanisms = { injected-bugs = ['deletes-offsets-only-in-memory'] }\n\
        topics = [{ name = 't', replicas = [[1, 2]] }, { name = '__consumer_offsets', \
        replicas = [[4, 5], [1, 2]], config = { 'cleanup.policy' = 'compact' } }]\n\
        [cluster.kafka-config]\n\
        'offsets.topic.num.partitions' = 2\n'zookeeper.session.timeout.ms' = 6000\n\
        [[clients]]\nid = 'p'\nproduce = { topic = 't', rate = '2/s' }\n\
        [[clients]]\nid = 'a'\nconsume = { topic = 't', group-id = 'billing' }\n\
        [[clients]]\nid = 'b'\nconsume = { topic = 't', group-id = 'shop' }\n[timeline]\nsteps = [\
        { at = '18s', do = 'stop', nodes = 'a' }, \
        { at = '20s', do = 'delete-group', group = 'billing' }, \
        { at = '25s', do = 'stop', nodes = 'kafka-1', for = '2s' }, \
        { at = '30s', do = 'partition', from = 'kafka-4', to = 'zk-1', for = '25s' }, \
        { at = '42s', do = 'kill', nodes = 'kafka-5' }]";
    let run = run_source(source, "x", 1);
    let [violation] = &tests::allowing_outages(&run).violations[..] else {
        panic!("{}", problems(&run))
    };
    assert!(violation.message.starts_with("group billing"), "{violation:?}");
    let unread = run.exempt_periods.iter().filter(|period| period.exemption == "not-read-back");
    assert_eq!(unread.map(|period| period.subject.as_deref()).collect::<Vec<_>>(), [Some("shop")]);
}

#[test]
fn faults_on_a_zookeeper_follower_do_not_mask_violations() {
    let rest = "zookeeper = 5\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
        kafka-mechanisms = { injected-bugs = ['elects-no-leader'] }\n[timeline]\nsteps = [\
        { at = '10s', do = 'kill', nodes = 'kafka-1' }, \
        { every = '20s', do = 'kill', nodes = 'any 1 of zk.followers', for = '10s' }]";
    assert_violates("partition-gets-leader", 150, rest);
}

/// A `read_committed` consumer that receives records from open transactions, starting at 30 s.
fn dirty_reads(steps: &str) -> String {
    format!(
        "controllers = 1\nbrokers = 3\nkafka-version = '3.9'\n\
         kafka-mechanisms = {{ injected-bugs = ['serves-open-transactions'] }}\n\
         kafka-config = {{ 'transaction.state.log.num.partitions' = 1 }}\n\
         topics = [{{ name = 't', replicas = [[1, 2]], \
           config = {{ 'unclean.leader.election.enable' = true }} }}]\n\
         [[clients]]\nid = 'early'\nproduce = {{ topic = 't', batches = 100 }}\n\
         [[clients]]\nid = 'p'\nstart = '30s'\n\
         produce = {{ topic = 't', transactional = true, commit-after = '40s' }}\n\
         [[clients]]\nid = 'c'\nstart = '30s'\n\
         consume = {{ topic = 't', isolation-level = 'read_committed' }}\n\
         [timeline]\nsteps = [{steps}]"
    )
}

#[test]
fn a_recreated_topic_is_a_different_topic() {
    let steps = "{ at = '8s', do = 'delete-topic', topic = 't' }, \
                 { at = '9s', do = 'create-topic', topic = 't', replicas = [[1, 2]] }";
    assert_violates("read-committed", 45, &dirty_reads(steps));
}

#[test]
fn an_allowed_loss_exempts_only_the_lost_offsets() {
    // The producer continues after the unclean election and writes past the offsets that were lost.
    let steps = "{ at = '4s', do = 'stop', nodes = 'kafka-2', for = '2s' }, \
                 { at = '5s', do = 'stop', nodes = 'kafka-1', for = '9s' }";
    assert_violates("committed-record-lost", 45, &dirty_reads(steps));
    assert_violates("read-committed", 45, &dirty_reads(steps));
}

#[test]
fn a_leader_with_a_long_request_queue_is_not_considered_unresponsive() {
    let source = "name = 'x'\nduration = '70s'\n[cluster]\ncontrollers = 1\nbrokers = 2\n\
        topics = [{ name = 't', replicas = [[1, 2]] }]\n[[clients]]\nid = 'p'\n\
        produce = { topic = 't', rate = '20/s', in-flight = 50, idempotent = false }\n[timeline]\n\
        steps = [\
        { at = '9s', do = 'latency', from = 'kafka-2', to = 'kafka-1', latency = '80ms' }]";
    let run = run_source(source, "x", 1);
    assert!(run.clients[0].longest_wait.as_secs() > 6);
    assert_eq!(tests::allowing_outages(&run).violations, []);
}

#[test]
fn a_broker_that_cannot_register_is_not_expected_in_the_isr() {
    let source = "name = 'x'\nduration = '90s'\n[cluster]\ncontrollers = 1\nbrokers = 2\n\
        kafka-version = '4.1'\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n[timeline]\n\
        steps = [{ at = '9s', do = 'stop', nodes = 'kafka-2' }, \
        { at = '15s', do = 'start', nodes = 'kafka-2', kafka-version = '4.0' }]";
    assert_eq!(problems(&run_source(source, "x", 1)), "");
}

#[test]
fn an_incompatible_controller_does_not_mask_other_crashes() {
    let rest = "controllers = 3\nbrokers = 2\nkafka-version = '4.0'\n\
        kafka-mechanisms = { truncation = 'by-high-watermark', \
          injected-bugs = ['kafka-3410'] }\n\
        topics = [{ name = 't', replicas = [[1, 2]] }]\n\
        [[clients]]\nid = 'p'\nproduce = { topic = 't', batches = 10 }\n[timeline]\nsteps = [\
        { at = '6s', do = 'stop', nodes = 'controller-1' }, \
        { at = '7s', do = 'start', nodes = 'controller-1', kafka-version = '3.9' }, \
        { at = '12s', do = 'stop', nodes = 'kafka-2' }, \
        { at = '14s', do = 'stop', nodes = 'kafka-1' }, \
        { at = '16s', do = 'wipe', nodes = 'kafka-1' }, \
        { at = '17s', do = 'start', nodes = 'kafka-1' }, \
        { at = '25s', do = 'partition', from = 'kafka-1', to = 'kafka-2', for = '6s' }, \
        { at = '26s', do = 'start', nodes = 'kafka-2' }]";
    let run = run_source(&format!("name = 'x'\nduration = '40s'\n[cluster]\n{rest}"), "x", 1);
    let crashes = run.violations.iter().filter(|violation| violation.invariant == "server-crashes");
    let crashed: Vec<_> = crashes.filter_map(|crash| crash.message.split(' ').next()).collect();
    assert_eq!(crashed, ["kafka-2"], "{}", problems(&run));
    assert!(run.exemptions.iter().any(|entry| entry.exemption == "incompatible-node"));
}

#[test]
fn a_group_that_never_read_the_deleted_topic_must_not_skip_records() {
    let rest = "controllers = 1\nbrokers = 3\ntopics = [{ name = 't' }]\n\
        kafka-mechanisms = { injected-bugs = ['earliest-offset-is-end'] }\n\
        [[clients]]\nid = 'p'\nstart = '10s'\nproduce = { topic = 't', rate = '2/s' }\n\
        [[clients]]\nid = 'c'\nstart = '15s'\nconsume = { topic = 't', group-id = 'g' }\n\
        [timeline]\nsteps = [{ at = '7s', do = 'delete-topic', topic = 't' }, \
        { at = '8s', do = 'create-topic', topic = 't' }]";
    assert_violates("group-skips-record", 30, rest);
}

#[test]
fn a_partition_on_a_dead_broker_does_not_mask_other_bugs_in_its_topic() {
    let rest = "zookeeper = 1\nbrokers = 2\nkafka-version = '3.9'\n\
        kafka-mechanisms = { injected-bugs = ['creates-topic-without-configs'] }\n\
        [timeline]\nsteps = [{ at = '8s', do = 'stop', nodes = 'kafka-1' }, \
        { at = '12s', do = 'create-topic', topic = 't', replicas = [[2], [1]], \
          config = { 'retention.ms' = 600000 }, best-effort = true }]";
    assert_violates("topics-as-requested", 60, rest);
}

#[test]
fn corrupt_logs_on_a_majority_grant_no_exemption_unless_metadata_is_lost() {
    let rest = "controllers = 3\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
        kraft-mechanisms = { injected-bugs = ['never-fences'] }\n[timeline]\nsteps = [\
        { id = 'x', at = '10s', do = 'bit-rot', nodes = 'controller.followers', path = '.log' }, \
        { at = '12s', do = 'kill', nodes = 'any 1 of victims(x)', for = '1s' }, \
        { at = '25s', do = 'kill', nodes = 'kafka-1' }]";
    assert_violates("partition-gets-leader", 100, rest);
    assert_violates("committed-metadata-lost", 30, &rest.replace("any 1 of ", ""));
}
