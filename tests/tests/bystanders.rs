//! Faults of bystanders hide no failure. Every scenario in `scenarios/failing` that has brokers
//! still violates its invariant with two spare brokers and an unused topic, which suffer large and
//! repeated faults that provoke every kind of exemption that a node or a partition can have.
//!
//! `REHEARSAL_SEEDS=1..50 cargo test --test main bystanders` tries every file.

use cluster::Cluster;
use runner::RunObserver;
use scenario::Scenario;
use scenario::plan::{self, Step};
use tests::defects::FailingScenario;
use tests::{check_named, is_thorough, problems, run_source};

/// The spare brokers change the timing, or may become the controller, so it may need another seed.
const SEEDS_MAX: u64 = 200;

/// In these scenarios the bug waits for the next change of any broker, which the faults provide.
const CURED: [&str; 3] = [
    // Every registration makes the controller send all metadata.
    "metadata-reaches-brokers--brokers-show-an-old-isr",
    // It also makes the controller try again for every partition without a leader.
    "partition-gets-leader--reply-to-the-first-state-lost",
    // The controller tries to elect leaders whenever it unfences a broker.
    "recovery--replaced-disk-delays-the-election",
];

/// The spare brokers start after the scenario's topics have been placed.
const FAULTS: &str = r#"
[timeline]
steps = [
  { id = "by-1", at = "6s", do = "restart", nodes = "A, B" },
  { id = "by-2", at = "8s", do = "create-topic", topic = "unused", replicas = [[FIRST, SECOND]], config = { "unclean.leader.election.enable" = true, "min.insync.replicas" = 1 } },
  { id = "by-3", at = "9s", do = "stop", nodes = "B", for = "2s" },
  { id = "by-4", at = "10s", do = "stop", nodes = "A", for = "4s" },
  { id = "by-5", at = "7s", do = "clock-jump", nodes = "A", by = "+1000h" },
  { id = "by-6", at = "7s", do = "lying-fsync", nodes = "B" },
  { id = "by-7", at = "15s", do = "bit-rot", nodes = "B", path = "unused" },
  { id = "by-8", every = "30s", starting = "16s", do = "isolate", nodes = "A", for = "20s" },
  { id = "by-9", every = "15s", starting = "17s", do = "kill", nodes = "B", for = "5s" },
]"#;

/// The cluster of a scenario with two more brokers, and the steps that start and break them.
fn bystanders(source: &str, own: &Cluster) -> Option<(Cluster, Vec<Step>)> {
    let count = own.brokers.len();
    let line = source.lines().find(|line| line.starts_with("brokers ") && line.contains(" = "))?;
    let larger = source.replacen(line, &format!("brokers = {}", count + 2), 1);
    let mut cluster = parse(&larger).build_cluster(None).expect("it defines its own cluster");
    let [first, second] = [count + 1, count + 2];
    cluster.new_nodes.extend([first, second].map(|id| format!("kafka-{id}")));

    let faults = FAULTS.replace("FIRST", &first.to_string()).replace("SECOND", &second.to_string());
    let faults = faults.replace('A', &format!("kafka-{first}"));
    let faults = faults.replace('B', &format!("kafka-{second}"));
    let seconds = parse(source).duration.value.as_millis().div_ceil(1_000).max(60);
    let head = format!("name = 'x'\nduration = '{seconds}s'\n[cluster]\nzookeeper = 1\n");
    let script = parse(&format!("{head}brokers = {second}\n{faults}"));
    let steps = plan::make_plan(&script, &cluster, 1).steps.into_iter();
    Some((cluster, steps.map(|step| Step { is_best_effort: true, ..step }).collect()))
}

fn parse(source: &str) -> Scenario {
    scenario::parse(source, "test")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)))
}

#[test]
fn faults_of_spare_brokers_and_unused_topics_hide_no_failure() {
    let mut hidden = Vec::new();
    let mut tried = 0;
    let files = FailingScenario::all().into_iter().step_by(if is_thorough() { 1 } else { 9 });
    for FailingScenario { name, source, .. } in files {
        let script = parse(&source);
        let own = script.build_cluster(None).expect("it defines its own cluster");
        // A migration needs all brokers.
        let Some((cluster, steps)) = bystanders(&source, &own).filter(|_| !own.is_migrating())
        else {
            continue;
        };
        let fails_with = |steps: &[Step]| {
            script.seed.into_iter().chain(1..=SEEDS_MAX).any(|seed| {
                // Selectors and expectations of this plan do not include the spare brokers.
                let mut plan = plan::make_plan(&script, &own, seed);
                plan.steps.extend_from_slice(steps);
                let run = runner::run(&plan, &cluster, &mut RunObserver::default());
                run.violations.iter().any(|violation| violation.check == check_named(&name))
            })
        };
        // Some bugs need a cluster without another broker that could become the controller.
        let start: Vec<_> = steps.iter().filter(|step| step.id == "by-1").cloned().collect();
        if !fails_with(&steps) && fails_with(&start) && !CURED.contains(&&*name) {
            hidden.push(name);
        }
        tried += 1;
    }
    assert!(hidden.is_empty() && tried > 10, "of {tried}:\n{}", hidden.join("\n"));
}

/// Asserts that a scenario violates this invariant.
#[track_caller]
fn assert_violates(check: &str, seconds: u32, rest: &str) {
    let run =
        run_source(&format!("name = 'x'\nduration = '{seconds}s'\n[cluster]\n{rest}"), "x", 1);
    assert!(run.violations.iter().any(|violation| violation.check == check), "{}", problems(&run));
}

#[test]
fn brief_faults_of_a_needed_node_only_pause_a_time_limit() {
    for node in ["kafka-2", "controller-1"] {
        let rest = format!(
            "controllers = 1\nbrokers = 2\ntopics = [{{ name = 't', replicas = [[1, 2]] }}]\n\
             kraft-mechanisms = {{ injected-defects = ['never-fences'] }}\n\
             [timeline]\nsteps = [{{ at = '10s', do = 'kill', nodes = 'kafka-1' }}, \
             {{ every = '20s', do = 'pause', nodes = '{node}', for = '1s' }}]"
        );
        assert_violates("partition-gets-leader", 100, &rest);
    }
}

#[test]
fn brief_faults_only_pause_the_time_limits_of_the_quorum_and_of_dual_write() {
    let all = FailingScenario::all();
    for (name, seconds, every, starting, nodes) in [
        ("quorum-makes-progress--one-split-vote-is-the-end", 90, 10, 20, "any 1 of controllers"),
        ("voter-catches-up--stuck-in-prospective", 70, 8, 16, "controller.leader"),
        ("dual-write-keeps-up--fails-without-a-fault", 140, 20, 60, "any 1 of zk.followers"),
    ] {
        let source = &all.iter().find(|it| it.name == name).expect("it exists").source;
        let duration = source.lines().find(|line| line.starts_with("duration"));
        let source =
            source.replace(duration.expect("it has one"), &format!("duration = '{seconds}s'"));
        let faults = format!(
            "steps = [{{ every = '{every}s', starting = '{starting}s', do = 'isolate', \
             nodes = '{nodes}', for = '1s', best-effort = true }},"
        );
        let run = run_source(&source.replace("steps = [", &faults), name, 1);
        assert!(run.violations.iter().any(|it| it.check == check_named(name)), "{name}");
    }
}

/// The log is under its minimum ISR from 20 s to 60 s, and the leader of `t` forgets every request.
#[test]
fn a_transaction_log_under_min_isr_hides_only_transactional_requests_of_that_time() {
    let result_of = |start: u32, producer: &str| {
        let source = format!(
            "name = 'x'\nduration = '75s'\n[cluster]\ncontrollers = 1\nbrokers = 3\n\
             kafka-mechanisms = {{ injected-defects = ['forgets-delayed-produce'] }}\n\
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
        let found = run.violations.iter().find(|it| it.check == "leader-answers-producer");
        let skips = run.suspensions.iter().any(|it| it.exemption == "unavailable-coordinator");
        (found.map(|violation| violation.at.as_secs() < 60), skips)
    };
    assert_eq!(result_of(15, "transactional = true"), (None, true));
    assert_eq!(result_of(15, "acks = 'all'"), (Some(true), false));
    assert_eq!(result_of(62, "transactional = true"), (Some(false), false));
}

/// The former coordinator of `shop` still lists it, although its partition is offline.
#[test]
fn a_group_that_cannot_be_read_back_is_reported_and_hides_no_other() {
    let source = "name = 'x'\nduration = '80s'\n[cluster]\nzookeeper = 1\nbrokers = 5\n\
        kafka-version = '2.5'\n\
        kafka-mechanisms = { injected-defects = ['deletes-offsets-only-in-memory'] }\n\
        topics = [{ name = 't', replicas = [[1, 2]] }, { name = '__consumer_offsets', \
        replicas = [[4, 5], [1, 2]], config = { 'cleanup.policy' = 'compact' } }]\n\
        [cluster.kafka-config]\n\
        'offsets.topic.num.partitions' = 2\n'zookeeper.session.timeout.ms' = 6000\n\
        [[clients]]\nid = 'p'\nproduce = { topic = 't', rate = '2/s' }\n\
        [[clients]]\nid = 'a'\nconsume = { topic = 't', group = 'billing' }\n\
        [[clients]]\nid = 'b'\nconsume = { topic = 't', group = 'shop' }\n[timeline]\nsteps = [\
        { at = '18s', do = 'stop', nodes = 'a' }, \
        { at = '20s', do = 'delete-group', group = 'billing' }, \
        { at = '25s', do = 'stop', nodes = 'kafka-1', for = '2s' }, \
        { at = '30s', do = 'cut', from = 'kafka-4', to = 'zk-1', for = '25s' }, \
        { at = '42s', do = 'kill', nodes = 'kafka-5' }]";
    let run = run_source(source, "x", 1);
    let [violation] = &run.violations[..] else { panic!("{}", problems(&run)) };
    assert!(violation.message.starts_with("group billing"), "{violation:?}");
    let unread = run.suspensions.iter().filter(|it| it.exemption == "not-read-back");
    assert_eq!(unread.map(|it| it.subject.as_deref()).collect::<Vec<_>>(), [Some("shop")]);
}

#[test]
fn a_zookeeper_follower_is_a_bystander() {
    let rest = "zookeeper = 5\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
        kafka-mechanisms = { injected-defects = ['elects-no-leader'] }\n[timeline]\nsteps = [\
        { at = '10s', do = 'kill', nodes = 'kafka-1' }, \
        { every = '20s', do = 'kill', nodes = 'any 1 of zk.followers', for = '10s' }]";
    assert_violates("partition-gets-leader", 150, rest);
}

/// A `read_committed` consumer that is served open transactions from 30 s on.
fn dirty_reads(steps: &str) -> String {
    format!(
        "controllers = 1\nbrokers = 3\nkafka-version = '3.9'\n\
         kafka-mechanisms = {{ injected-defects = ['serves-open-transactions'] }}\n\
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
fn an_allowed_loss_taints_only_its_offsets() {
    // The producer goes on after the unclean election, beyond the offsets that it has cost.
    let steps = "{ at = '4s', do = 'stop', nodes = 'kafka-2', for = '2s' }, \
                 { at = '5s', do = 'stop', nodes = 'kafka-1', for = '9s' }";
    assert_violates("committed-record-lost", 45, &dirty_reads(steps));
    assert_violates("read-committed", 45, &dirty_reads(steps));
}

#[test]
fn a_leader_that_answers_a_long_queue_is_not_silent() {
    let source = "name = 'x'\nduration = '70s'\n[cluster]\ncontrollers = 1\nbrokers = 2\n\
        topics = [{ name = 't', replicas = [[1, 2]] }]\n[[clients]]\nid = 'p'\n\
        produce = { topic = 't', rate = '20/s', in-flight = 50, idempotent = false }\n[timeline]\n\
        steps = [\
        { at = '9s', do = 'latency', from = 'kafka-2', to = 'kafka-1', latency = '80ms' }]";
    let run = run_source(source, "x", 1);
    assert!(run.clients[0].longest_wait.as_secs() > 6 && run.violations.is_empty());
}

#[test]
fn a_broker_that_cannot_register_is_not_expected_in_the_isr() {
    let source = "name = 'x'\nduration = '90s'\n[cluster]\ncontrollers = 1\nbrokers = 2\n\
        kafka-version = '4.1'\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n[timeline]\n\
        steps = [{ at = '9s', do = 'stop', nodes = 'kafka-2' }, \
        { at = '15s', do = 'restart', nodes = 'kafka-2', kafka-version = '4.0' }]";
    assert_eq!(problems(&run_source(source, "x", 1)), "");
}

#[test]
fn an_incompatible_controller_hides_no_other_crash() {
    let rest = "controllers = 3\nbrokers = 2\nkafka-version = '4.0'\n\
        kafka-mechanisms = { truncation = 'by-high-watermark', \
          injected-defects = ['kafka-3410'] }\n\
        topics = [{ name = 't', replicas = [[1, 2]] }]\n\
        [[clients]]\nid = 'p'\nproduce = { topic = 't', batches = 10 }\n[timeline]\nsteps = [\
        { at = '6s', do = 'stop', nodes = 'controller-1' }, \
        { at = '7s', do = 'restart', nodes = 'controller-1', kafka-version = '3.9' }, \
        { at = '12s', do = 'stop', nodes = 'kafka-2' }, \
        { at = '14s', do = 'stop', nodes = 'kafka-1' }, \
        { at = '16s', do = 'wipe', nodes = 'kafka-1' }, \
        { at = '17s', do = 'restart', nodes = 'kafka-1' }, \
        { at = '25s', do = 'cut', from = 'kafka-1', to = 'kafka-2', for = '6s' }, \
        { at = '26s', do = 'restart', nodes = 'kafka-2' }]";
    let run = run_source(&format!("name = 'x'\nduration = '40s'\n[cluster]\n{rest}"), "x", 1);
    let crashes = run.violations.iter().filter(|it| it.check == "server-crashes");
    let crashed: Vec<_> = crashes.filter_map(|it| it.message.split(' ').next()).collect();
    assert_eq!(crashed, ["kafka-2"], "{}", problems(&run));
    assert!(run.exemptions.iter().any(|it| it.exemption == "incompatible-node"));
}

#[test]
fn a_group_that_never_read_the_deleted_topic_may_skip_nothing() {
    let rest = "controllers = 1\nbrokers = 3\ntopics = [{ name = 't' }]\n\
        kafka-mechanisms = { injected-defects = ['earliest-offset-is-end'] }\n\
        [[clients]]\nid = 'p'\nstart = '10s'\nproduce = { topic = 't', rate = '2/s' }\n\
        [[clients]]\nid = 'c'\nstart = '15s'\nconsume = { topic = 't', group = 'g' }\n\
        [timeline]\nsteps = [{ at = '7s', do = 'delete-topic', topic = 't' }, \
        { at = '8s', do = 'create-topic', topic = 't' }]";
    assert_violates("group-skips-record", 30, rest);
}

#[test]
fn a_partition_on_a_dead_broker_hides_no_other_mistake_in_its_topic() {
    let rest = "zookeeper = 1\nbrokers = 2\nkafka-version = '3.9'\n\
        kafka-mechanisms = { injected-defects = ['creates-topic-without-configs'] }\n\
        [timeline]\nsteps = [{ at = '8s', do = 'stop', nodes = 'kafka-1' }, \
        { at = '12s', do = 'create-topic', topic = 't', replicas = [[2], [1]], \
          config = { 'retention.ms' = 600000 }, best-effort = true }]";
    assert_violates("topics-as-requested", 60, rest);
}

#[test]
fn corrupt_logs_of_a_majority_suspend_nothing_while_no_metadata_is_lost() {
    let rest = "controllers = 3\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
        kraft-mechanisms = { injected-defects = ['never-fences'] }\n[timeline]\nsteps = [\
        { id = 'x', at = '10s', do = 'bit-rot', nodes = 'controller.followers', path = '.log' }, \
        { at = '12s', do = 'kill', nodes = 'any 1 of victims(x)', for = '1s' }, \
        { at = '25s', do = 'kill', nodes = 'kafka-1' }]";
    assert_violates("partition-gets-leader", 100, rest);
    assert_violates("committed-metadata-lost", 30, &rest.replace("any 1 of ", ""));
}
