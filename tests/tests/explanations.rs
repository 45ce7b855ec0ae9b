//! Tests what the short report says about known situations: the headline, the impact, the cause and
//! the mitigations. `reasons` verifies the evidence behind any report.

use explore::diagnosis;
use report::style::Style;
use runner::Case;
use runner::RunObserver;
use scenario::TargetCluster;

/// Runs a scenario and returns its short report. `clients` holds pairs of client id and workload.
pub fn report(seconds: u32, cluster: &str, clients: &[(&str, &str)], steps: &str) -> String {
    let clients = clients.iter().map(|(id, work)| format!("[[clients]]\nid = '{id}'\n{work}\n"));
    let clients: String = clients.collect();
    let source = format!(
        "name = 'x'\nduration = '{seconds}s'\n[cluster]\n{cluster}\n{clients}\
         [timeline]\nsteps = [{steps}]"
    );
    let scenario = scenario::parse(&source, "x")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)));
    let cluster = TargetCluster::FromScenario.resolve(&scenario).expect("the cluster is valid");
    let run = diagnosis::run(&Case::new(&scenario, &cluster, 1), &mut RunObserver::default());
    render::text::short(&run, &Style { colour: false, width: 400 })
}

pub const PRODUCER: (&str, &str) = ("p", "produce = { topic = 't', rate = '5/s' }");
pub const KRAFT: &str = "controllers = 1\nbrokers = 3\n\
                     topics = [{ name = 't', replicas = [[1, 2, 3]], min-insync-replicas = 2 }]";

#[track_caller]
pub fn assert_mentions(report: &str, expected: &[&str], unexpected: &[&str]) {
    assert!(expected.iter().all(|part| report.contains(part)), "{report}");
    assert!(!unexpected.iter().any(|part| report.contains(part)), "{report}");
}

#[test]
fn a_mitigation_that_impacts_a_healthy_cluster_is_not_offered() {
    let kill = "{ at = '12s', do = 'kill', nodes = 'kafka-1' }";
    let advice = ["trade-off: a shorter broker pause"];
    assert_mentions(&report(40, KRAFT, &[PRODUCER], kill), &advice, &[]);
    let cluster = format!("{KRAFT}\nkafka-config = {{ 'broker.heartbeat.interval.ms' = 5000 }}");
    assert_mentions(&report(40, &cluster, &[PRODUCER], kill), &[], &advice);
}

/// The producer waits for each of two unresponsive brokers in turn, long after both are fenced.
#[test]
fn a_timeout_that_does_not_affect_an_outage_is_not_blamed() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let steps = "{ at = '12s', do = 'isolate', nodes = 'kafka-1, kafka-4' }";
    let wrong = ["replica.lag.time.max.ms", "min.insync.replicas=2", "broker.session.timeout.ms"];
    assert_mentions(
        &report(85, &cluster, &[PRODUCER], steps),
        &["request.timeout.ms=10000 for producers instead of 30000"],
        &wrong,
    );
}

#[test]
fn nothing_is_offered_when_all_replicas_are_offline() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let late = ("late", "start = '30s'\nproduce = { topic = 't' }");
    let steps = "{ at = '12s', do = 'kill', nodes = 'kafka-1, kafka-2, kafka-3' }";
    let expected = ["t-0 had no working leader until the end", "From 12 s until the end"];
    assert_mentions(&report(45, &cluster, &[PRODUCER, late], steps), &expected, &["trade-off"]);
}

#[test]
fn an_error_that_affects_one_client_is_not_an_outage_for_the_others() {
    let cluster = KRAFT.replace("2 }]", "2, config = { 'max.message.bytes' = 100000 } }]");
    let big = ("big", "start = '8s'\nproduce = { topic = 't', bytes = 200000, every = '5s' }");
    let expected = [
        "MESSAGE_TOO_LARGE",
        "max.message.bytes=1000000 for topic t",
        "topic t was unavailable to some producers",
    ];
    assert_mentions(&report(20, &cluster, &[PRODUCER, big], ""), &expected, &[]);
}

#[test]
fn a_bootstrap_list_of_dead_brokers_is_a_cause() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let consumer = ("c", "start = '15s'\nbootstrap = ['kafka-4:9092']\nconsume = { topic = 't' }");
    let steps = "{ at = '10s', do = 'stop', nodes = 'kafka-4' }";
    let expected = ["all brokers in bootstrap.servers: no outage of c"];
    assert_mentions(&report(30, &cluster, &[consumer], steps), &expected, &[]);
}

#[test]
fn an_incomplete_zookeeper_connect_string_is_not_reported_as_an_election() {
    let zookeeper = "zookeeper = 3\nkafka-config = { 'zookeeper.connect' = 'zk-1:2181' }";
    let cluster = KRAFT.replace("controllers = 1", zookeeper);
    let steps = "{ at = '10s', do = 'kill', nodes = 'zk-1' }, \
                 { at = '40s', do = 'kill', nodes = 'kafka-1' }";
    let expected = ["all ZooKeeper servers in the connect string: outage of p"];
    assert_mentions(&report(75, &cluster, &[PRODUCER], steps), &expected, &["tickTime="]);
}

#[test]
fn a_consumer_of_a_replaced_leader_has_one_outage() {
    let consumer = ("c", "consume = { topic = 't' }");
    let steps = "{ at = '12s', do = 'partition', from = 'kafka-1', to = 'controllers, kafka-2, \
         kafka-3', for = '40s' }";
    let report = report(65, KRAFT, &[PRODUCER, consumer], steps);
    assert_eq!(report.matches(" s  consumer c ").count(), 1, "{report}");
}

#[test]
fn spreading_replicas_is_offered_only_for_a_single_zone_failure() {
    let cluster = "controllers = 1\nbrokers = 4\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
                   zones = { a = ['kafka-1', 'kafka-2'], b = ['kafka-3', 'kafka-4'] }";
    let advice = ["the replicas of t spread across all zones: "];
    let kill = "{ at = '12s', do = 'kill', nodes = 'kafka-1, kafka-2' }";
    assert_mentions(&report(40, cluster, &[PRODUCER], kill), &advice, &[]);
    let kill = kill.replace("kafka-2", "kafka-2, kafka-4");
    assert_mentions(&report(40, cluster, &[PRODUCER], &kill), &[], &advice);
}

#[test]
fn a_slow_disk_is_not_blamed_for_the_wait_for_a_dead_member() {
    let cluster = KRAFT.replace("[[1, 2, 3]]", "[[1, 2, 3], [2, 3, 1]]");
    let members = ("m", "consume = { topic = 't', group-id = 'g', members = 2 }");
    let steps = "{ at = '5s', do = 'slow-fsync', nodes = 'brokers', latency = '5ms' }, \
                 { at = '20s', do = 'kill', nodes = 'm-1' }";
    let report = report(80, &cluster, &[PRODUCER, members], steps);
    assert_mentions(&report, &["session.timeout.ms=22500 for consumers"], &["fsync"]);
}

#[test]
fn the_session_timeout_is_not_blamed_for_a_shorter_member_pause() {
    let cluster = KRAFT.replace("[[1, 2, 3]]", "[[1, 2, 3], [2, 3, 1]]");
    let members = ("m", "consume = { topic = 't', group-id = 'g', members = 2 }");
    let pause = "{ at = '20s', do = 'pause', nodes = 'm-1', for = '6s' }";
    let report = report(40, &cluster, &[PRODUCER, members], pause);
    let expected = ["group g had no reader on t-", "after m-1 had stopped or paused", "none found"];
    assert_mentions(&report, &expected, &["session.timeout.ms=", "consumer m-2"]);
}

const WRITER: (&str, &str) =
    ("w", "write = { path = '/a', every = '1s' }\nsession-timeout = '18s'");

#[test]
fn a_lost_quorum_leads_the_report_although_no_client_notices() {
    let cluster = KRAFT.replace("controllers = 1", "zookeeper = 3");
    let report =
        report(25, &cluster, &[PRODUCER], "{ at = '15s', do = 'kill', nodes = 'zk-1, zk-2' }");
    let expected = [
        "\nZooKeeper had no quorum from 15 s to the end. No client had an outage.\n",
        "down to 1 of 3 voters, 2 needed; no leader or topic could change",
        "5 ZooKeeper servers instead of 3: no quorum loss",
    ];
    assert_mentions(&report, &expected, &["margin"]);
}

#[test]
fn combined_and_dynamic_quorums_get_more_voters() {
    for layout in ["combined = true", "brokers = 2\nvoters = 'dynamic'"] {
        let cluster = format!("controllers = 2\n{layout}");
        let report =
            report(15, &cluster, &[], "{ at = '8s', do = 'kill', nodes = 'controller.leader' }");
        assert_mentions(&report, &["down to 1 of 2 voters", "3 controllers instead of 2: "], &[]);
    }
}

#[test]
fn voters_that_share_a_zone_are_moved_apart() {
    let cluster = "zookeeper = 3\nzones = { a = ['zk-1', 'zk-2'], b = ['zk-3'] }";
    let report = report(20, cluster, &[], "{ at = '10s', do = 'kill', nodes = 'zone(a)' }");
    assert_mentions(&report, &["a separate zone or host for zk-2: no quorum loss"], &[]);
}

#[test]
fn a_setting_that_does_not_change_an_election_is_not_named() {
    let cluster = "zookeeper = 3\nzookeeper-config = { tickTime = 8000 }";
    let report = report(30, cluster, &[WRITER], "{ at = '20s', do = 'kill', nodes = 'zk.leader' }");
    assert_mentions(&report, &["no further voter"], &["tickTime", "trade-off"]);
}

#[test]
fn slow_disks_lose_the_quorum_because_of_the_sync_limit() {
    let cluster = "zookeeper = 3\nzookeeper-config = { initLimit = 5, syncLimit = 2 }";
    let slow =
        "{ at = '10s', do = 'slow-fsync', nodes = 'zk.servers', latency = '6s', for = '45s' }";
    let expected = ["with 3 of 3 voters up", "syncLimit=8 instead of 2: no leaderless period"];
    assert_mentions(&report(70, cluster, &[WRITER], slow), &expected, &[]);
}

#[test]
fn an_isolated_lock_holder_is_a_handover_and_no_zookeeper_outage() {
    let lock = "lock = { path = '/latch', queued = true }\nsession-timeout = '40s'";
    let second = format!("start = '5s'\n{lock}");
    let cut = "{ at = '20s', do = 'isolate', nodes = 'a', for = '80s' }";
    let report = report(120, "zookeeper = 3", &[("a", lock), ("b", &second)], cut);
    let expected = [
        "client a could not use ZooKeeper",
        "lock /latch passed from a to b after 32 s",
        "the session of a expired",
        "sessionTimeout=20000 for ZooKeeper clients instead of 40000: lock handover",
    ];
    assert_mentions(&report, &expected, &["quorum loss", "BOTH"]);
}

#[test]
fn standalone_servers_are_not_one_ensemble() {
    let report = report(10, "zookeeper = 3\nserver-entries = 'none'", &[WRITER], "");
    assert_mentions(&report, &["form 3 separate ensembles", "server.N lines"], &[]);
}

#[test]
fn a_failed_start_has_its_own_error_and_setting() {
    let zookeeper = "zookeeper = 1\nkafka-config = { 'zookeeper.connection.timeout.ms' = 5000 }";
    let steps = "{ at = '15s', do = 'kill', nodes = 'zk-1, brokers' }, \
                 { at = '20s', do = 'start', nodes = 'brokers' }, \
                 { at = '45s', do = 'start', nodes = 'zk-1' }";
    let report = report(70, &KRAFT.replace("controllers = 1", zookeeper), &[], steps);
    let expected = [
        "15.0 s  t-0 had no working leader",
        "failed to start (the last at 30 s): Timed out waiting",
        "zookeeper.connection.timeout.ms=50000",
    ];
    assert_mentions(&report, &expected, &["zookeeper.session.timeout.ms="]);
}

#[test]
#[ignore = "full suite"]
fn a_group_without_a_coordinator_cannot_commit() {
    let settings = "{ 'offsets.topic.replication.factor' = 1, 'offsets.topic.num.partitions' = 1 }";
    let cluster = format!("{KRAFT}\nkafka-config = {settings}");
    let member = ("c", "consume = { topic = 't', group-id = 'g' }");
    let kill = "{ at = '15s', do = 'kill', nodes = 'coordinator(g)' }";
    let expected = [
        "c of group g committed no offsets until the end",
        "offsets.topic.replication.factor=3 instead of 1: ",
    ];
    assert_mentions(&report(70, &cluster, &[PRODUCER, member], kill), &expected, &[]);
}

#[test]
#[ignore = "full suite"]
fn retention_explains_skipped_records() {
    let cluster = "controllers = 1\nbrokers = 1\n\
        kafka-config.'log.retention.check.interval.ms' = 5000\n\
        kafka-config.'offsets.topic.replication.factor' = 1\n\
        topics = [{ name = 't', config = { 'retention.ms' = 20000, 'segment.ms' = 5000 } }]";
    let producer = ("p", "produce = { topic = 't', rate = '20/s' }");
    let slow = ("c", "consume = { topic = 't', group-id = 'g', processing-time = '150ms' }");
    let expected = ["retention.ms=200000 for topic t instead of 20000: no skipped records"];
    assert_mentions(&report(200, cluster, &[producer, slow], ""), &expected, &[]);
}

#[test]
#[ignore = "full suite"]
fn the_founding_reports_fit_a_terminal() {
    for (name, mitigation) in [
        ("lose-two-of-three-zookeepers", "5 ZooKeeper servers instead of 3"),
        ("lose-two-of-three-zookeepers-under-load", "5 ZooKeeper servers instead of 3"),
        ("lose-the-leader-broker", "broker.session.timeout.ms=4500"),
    ] {
        let (scenario, cluster) =
            tests::load(&tests::root().join(format!("scenarios/library/{name}.toml")));
        let run = diagnosis::run(&Case::new(&scenario, &cluster, 1), &mut RunObserver::default());
        let report = render::text::short(&run, &Style { colour: false, width: 80 });
        assert!(report.lines().count() <= 24 && report.contains(mitigation), "{report}");
    }
}

#[test]
fn the_named_invariant_groups_exist() {
    let all: Vec<_> = runner::invariant_list::invariants().map(|one| one.id).collect();
    for name in render::text::INVARIANT_GROUPS.iter().flat_map(|(_, members)| *members) {
        assert!(all.contains(name), "{name}");
    }
}

#[test]
fn a_producer_stays_fenced_if_its_abort_cannot_be_written() {
    let cluster = "zookeeper = 1\nbrokers = 3\ntopics = [{ name = 't', replicas = [[1, 2, 3]] }]\n\
                   [cluster.kafka-config]\n'transaction.state.log.num.partitions' = 1\n\
                   'replica.lag.time.max.ms' = 5000";
    let work = "produce = { topic = 't', rate = '2/s', transactional = true, commit-after = '3s', \
                transaction-timeout = '15s' }";
    let steps = "{ at = '15s', do = 'partition', from = 'kafka-1', to = 'kafka-2, kafka-3' }, \
                 { at = '15s', do = 'partition', from = 'kafka-2', to = 'kafka-3' }";
    let expected = ["outage: produce(p)", "p exited: the transactional producer is fenced"];
    assert_mentions(&report(50, cluster, &[("p", work)], steps), &expected, &["invariant "]);
}

#[test]
fn a_controller_without_its_voter_list_never_serves() {
    let cluster = "controllers = 1\ncombined = true\nkafka-version = '3.9'";
    let step = "{ at = '10s', do = 'restart', nodes = 'kafka-1', kafka-version = '4.0', \
                remove-config = ['controller.quorum.voters'], \
                kafka-config = { 'controller.quorum.bootstrap.servers' = 'kafka-1:9093' } }";
    let expected = ["no quorum from 10 s to the end", "kafka-1 failed to start"];
    assert_mentions(&report(90, cluster, &[], step), &expected, &["trade-off"]);
}

#[test]
fn servers_with_an_invalid_configuration_are_no_separate_ensembles() {
    let cluster = "zookeeper = 3\n\
                   zookeeper-config = { minSessionTimeout = 9000, maxSessionTimeout = 5000 }";
    let expected = ["zk-1, zk-2 and zk-3 failed to start"];
    assert_mentions(&report(5, cluster, &[], ""), &expected, &["ensemble", "of 1 voters"]);
}

#[test]
fn losing_the_observers_leaves_the_margin_of_the_voters() {
    let cluster = "zookeeper = 4\nzookeeper-config = { 'server.4' = 'zk-4:2888:3888:observer' }";
    let step = "{ at = '10s', do = 'kill', nodes = 'zk.observers' }";
    assert_mentions(&report(15, cluster, &[], step), &["PASS", "could lose 1 more voter"], &[]);
}

const ZOOKEEPER_WRITER: (&str, &str) = ("w", "write = { path = '/a', every = '1s' }");

#[test]
fn a_voter_that_cannot_rejoin_is_reported_with_its_connection_error() {
    let steps = "{ at = '5s', do = 'block-port', from = 'zk-1', to = 'zk-2, zk-3', port = 2888 }";
    let expected = [
        "zk-1 was running but not in sync with the quorum's leader until the end",
        "zk-1 cannot connect to zk-3:2888: no response",
    ];
    assert_mentions(&report(50, "zookeeper = 3", &[], steps), &expected, &["1 more voter"]);
}

#[test]
fn a_reassignment_to_a_dead_broker_is_reported() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let steps = "{ at = '8s', do = 'kill', nodes = 'kafka-4' }, \
                 { at = '9s', do = 'reassign-partitions', topic = 't', replicas = [[1, 2, 4]] }";
    let expected = ["the reassignment of t was in progress until the end", "kill kafka-4"];
    assert_mentions(&report(28, &cluster, &[], steps), &expected, &["stayed available"]);
}

#[test]
fn a_blocked_rolling_restart_says_what_it_waits_for() {
    let steps = "{ at = '8s', do = 'stop', nodes = 'kafka-3' }, \
                 { id = 'r', at = '12s', do = 'roll', nodes = 'kafka-1', by = 'strimzi' }";
    let expected =
        ["rolling restart `r` made no progress until the end", "`r` is waiting to restart"];
    assert_mentions(&report(30, KRAFT, &[], steps), &expected, &[]);
}

#[test]
fn more_voters_do_not_escape_a_fault_that_hits_all_voters() {
    let steps = "{ at = '0s', do = 'fail-dns', from = 'brokers', to = 'brokers' }";
    let report = report(65, "controllers = 3\ncombined = true", &[], steps);
    assert_mentions(
        &report,
        &["unknown host", "3 of 3 voters up from 0 s to 60 s"],
        &["5 controllers"],
    );
}

#[test]
fn a_change_that_postpones_a_failure_is_no_mitigation() {
    let cluster = KRAFT.replace("controllers = 1", "zookeeper = 3\nkafka-version = '2.3'");
    let steps =
        "{ at = '0s', do = 'block-port', from = 'brokers', to = 'zk.servers', port = 2181 }";
    let report = report(150, &cluster, &[PRODUCER], steps);
    assert_mentions(&report, &[":2181: no response"], &["trade-off"]);
}

#[test]
fn servers_that_have_not_started_are_no_ensemble() {
    let steps = "{ at = '10s', do = 'start', nodes = 'zk-4, zk-5, zk-6, zk-7' }";
    let report = report(20, "zookeeper = 3\nadd-voters = 4", &[], steps);
    assert_mentions(&report, &["without it: no extra ensembles"], &["no quorum"]);
}

#[test]
fn a_zookeeper_server_names_its_disk_error() {
    let steps = "{ at = '5s', do = 'full-disk', nodes = 'zk-1, zk-2', free-bytes = 0 }";
    let report = report(15, "zookeeper = 3", &[ZOOKEEPER_WRITER], steps);
    assert_mentions(&report, &["No space left on device"], &[]);
}

#[test]
fn a_restarted_broker_is_not_the_controller_that_its_old_znode_names() {
    let steps = "{ at = '5s', do = 'kill', nodes = 'zk-1, kafka-1' }, \
                 { at = '8s', do = 'start', nodes = 'kafka-1' }";
    let report = report(15, "zookeeper = 1\nbrokers = 1", &[], steps);
    assert_mentions(&report, &["5.0 s  no controller until the end"], &[]);
}

#[test]
fn a_wiped_standalone_server_is_a_lost_quorum() {
    let report = report(10, "zookeeper = 1", &[], "{ at = '5s', do = 'wipe', nodes = 'zk-1' }");
    assert_mentions(&report, &["no quorum until the end: down to 0 of 1"], &["margin"]);
}

#[test]
fn voters_with_stalled_disks_are_no_quorum_however_long_the_timeouts_are() {
    let cluster = "zookeeper = 3\nzookeeper-config = { syncLimit = 20 }";
    let steps = "{ at = '5s', do = 'stall-disk', nodes = 'zk-1, zk-2', for = '10s' }";
    let report = report(20, cluster, &[ZOOKEEPER_WRITER], steps);
    assert_mentions(&report, &["no quorum for 10 s: down to 1 of 3"], &["margin"]);
}

#[test]
fn a_roll_that_outruns_its_servers_loses_the_quorum_and_should_wait() {
    let cluster = "zookeeper = 3\nzookeeper-start-time = '8s..9s'";
    let steps = "{ id = 'r', at = '15s', do = 'roll', nodes = 'zk.servers', by = 'shell', \
                 wait-for = 'nothing', sleep = '3s' }";
    let expected =
        ["ZooKeeper had no quorum", "continuing `r` only when the restarted node is in sync"];
    assert_mentions(&report(50, cluster, &[], steps), &expected, &[]);
}

#[test]
fn a_server_that_has_lost_its_data_says_why_it_rejects_clients() {
    let steps = "{ at = '5s', do = 'wipe', nodes = 'zk-1' }, \
                 { at = '6s', do = 'start', nodes = 'zk-1' }";
    let report = report(20, "zookeeper = 1", &[ZOOKEEPER_WRITER], steps);
    assert_mentions(&report, &["zk-1 rejects a client: it has seen a newer zxid"], &[]);
}

#[test]
fn followers_that_cannot_reach_each_other_are_no_reserve() {
    let steps = "{ at = '5s', do = 'partition', from = 'zk-1', to = 'zk-2' }";
    assert_mentions(&report(10, "zookeeper = 3", &[], steps), &["stayed available"], &["margin"]);
}

#[test]
fn the_limit_on_sessions_explains_an_early_expiry() {
    let client = ("w", "session-timeout = '60s'\nwrite = { path = '/a', every = '1s' }");
    let steps = "{ at = '5s', do = 'pause', nodes = 'w', for = '50s' }";
    let expected = ["maxSessionTimeout=160000 instead of 40000: no expired sessions"];
    assert_mentions(&report(60, "zookeeper = 3", &[client], steps), &expected, &[]);
}

#[test]
#[ignore = "full suite"]
fn a_slow_first_election_is_reported_without_any_step() {
    let cluster = "controllers = 3\nbrokers = 1\n\
                   kafka-config = { 'controller.quorum.election.timeout.ms' = 25000 }";
    assert_mentions(&report(55, cluster, &[], ""), &["no established leader for"], &[]);
}

#[test]
fn a_step_without_effect_does_not_hide_the_cause() {
    let hold = "do = 'hold', from = 'brokers', to = 'clients', best-effort = true";
    let steps =
        format!("{{ at = '10s', {hold}, for = '5s' }}, {{ at = '11s', {hold}, for = '9s' }}");
    let report = report(30, KRAFT, &[PRODUCER], &steps);
    assert_mentions(&report, &["removing one step is not enough"], &["does not prevent"]);
}

#[test]
fn a_chain_leads_from_a_stuck_group_to_the_setting() {
    let cluster = "zookeeper = 1\nbrokers = 3\nkafka-version = '2.8'\n\
        kafka-config = { 'min.insync.replicas' = 2, 'offsets.topic.replication.factor' = 1 }\n\
        topics = [{ name = 't', replication-factor = 3 }]";
    let member = ("c", "consume = { topic = 't', group-id = 'g' }");
    let expected = [
        "group g had no working coordinator,",
        "had 1 in-sync replica and min.insync.replicas is 2",
        "because it has only 1 replica: offsets.topic.replication.factor is 1",
    ];
    assert_mentions(&report(25, cluster, &[PRODUCER, member], ""), &expected, &["member joins"]);
}

#[test]
fn a_chain_names_the_timeout_that_delays_a_failover_and_the_error_that_lasted() {
    let report = report(30, KRAFT, &[PRODUCER], "{ at = '12s', do = 'kill', nodes = 'kafka-1' }");
    let expected = [
        "kafka-1 was down and no other broker led t-0,",
        "because the session of kafka-1 had not expired: broker.session.timeout.ms is 9000",
        "(connection refused)",
    ];
    assert_mentions(&report, &expected, &["NOT_LEADER"]);
}

#[test]
fn a_change_is_combined_with_the_setting_that_it_reveals() {
    let cluster = "zookeeper = 1\nbrokers = 1\nkafka-version = '2.8'\ntopics = [{ name = 't' }]";
    let producer = ("p", "produce = { topic = 't', rate = '2/s', transactional = true }");
    let expected = [
        "because the cluster had 1 live broker and transaction.state.log.replication.factor is 3",
        "=1 instead of 3, together with transaction.state.log.min.isr=1 instead of 2: no outage",
        "trade-off: it applies only when the topic is created, and needs that many brokers; trans",
    ];
    assert_mentions(&report(30, cluster, &[producer], ""), &expected, &[]);
}

#[test]
fn voters_with_their_own_list_are_not_said_to_have_no_vote() {
    let cluster = "controllers = 1\ncombined = true\nkafka-version = '3.9'\nadd-voters = 2";
    let steps = "{ at = '15s', do = 'start', nodes = 'controller-2, controller-3' }, \
                 { at = '40s', do = 'kill', nodes = 'kafka-1' }";
    let report = report(50, cluster, &[], steps);
    assert_mentions(
        &report,
        &["had a different voter list", "a majority of their own"],
        &["no vote"],
    );
}

#[test]
#[ignore = "full suite"]
fn a_leaderless_period_is_described_by_its_longest_phase() {
    let big = ("big", "start = '5s'\nwrite = { path = '/big', bytes = 900000, every = '1h' }");
    let small = ("app", "write = { path = '/small', every = '50ms' }");
    let steps = "{ at = '3s', do = 'stop', nodes = 'zk-1' }, \
                 { at = '39s', do = 'start', nodes = 'zk-1' }, \
                 { at = '39s', do = 'service-time', nodes = 'zk-1', per-byte-nanos = 16000 }, \
                 { at = '40s', do = 'kill', nodes = 'zk.leader' }";
    let cluster = "zookeeper = 3\nzookeeper-config = { initLimit = 5 }";
    let report = report(150, cluster, &[big, small], steps);
    assert_mentions(&report, &["with 2 of 3 voters up", "initLimit=20"], &["down to 1 of 3"]);
}

#[test]
#[ignore = "full suite"]
fn the_outage_that_fails_the_run_gets_the_mitigation() {
    let cluster = format!(
        "{KRAFT}\nkafka-config = {{ 'offsets.topic.replication.factor' = 1 }}\n\
         [expect]\nmax-outage = '30s'"
    );
    let member = ("c", "consume = { topic = 't', group-id = 'g' }");
    let steps = "{ at = '12s', do = 'kill', nodes = 'coordinator(g)', for = '45s' }, \
                 { at = '80s', do = 'pause', nodes = 'leader(t-0)', for = '28s' }";
    let report = report(120, &cluster, &[PRODUCER, member], steps);
    let (_, mitigations) = report.split_once("\nMitigation").expect("there are mitigations");
    let first = mitigations.lines().nth(1).expect("the section has a row");
    assert!(first.contains("offsets.topic.replication.factor=3"), "{report}");
}

#[test]
fn a_majority_that_is_lost_for_good_has_a_repair() {
    let cluster = "controllers = 3\nbrokers = 1\nvoters = 'dynamic'";
    let step = "{ at = '10s', do = 'wipe', nodes = 'controller.followers' }";
    assert_mentions(
        &report(40, cluster, &[], step),
        &["force-standalone on a surviving controller: leaderless"],
        &[],
    );
}

#[test]
fn a_topic_that_no_client_could_ask_for_is_not_blamed() {
    let member = ("c", "consume = { topic = 't', group-id = 'g' }");
    let cut = "{ at = '0s', do = 'isolate', nodes = 'c', for = '15s' }";
    assert_mentions(&report(35, KRAFT, &[member], cut), &["isolate c"], &["did not exist"]);
}

#[test]
fn a_chain_names_the_session_timeout_that_zookeeper_granted() {
    let zookeeper = "zookeeper = 1\nzookeeper-config = { tickTime = 500 }";
    let cluster = KRAFT.replace("controllers = 1", zookeeper);
    let report =
        report(30, &cluster, &[PRODUCER], "{ at = '12s', do = 'kill', nodes = 'kafka-1' }");
    assert_mentions(&report, &["had not expired: maxSessionTimeout is 10000"], &["is 18000"]);
}

#[test]
fn an_error_that_is_retried_slowly_is_named() {
    let kill = "{ at = '10s', do = 'kill', nodes = 'kafka-1, kafka-2' }";
    assert_mentions(&report(60, KRAFT, &[PRODUCER], kill), &["(NOT_ENOUGH_REPLICAS"], &[]);
}

#[test]
fn stalled_zookeeper_disks_explain_a_late_failover() {
    let cluster = KRAFT.replace("controllers = 1", "zookeeper = 3");
    let steps = "{ at = '12s', do = 'stall-disk', nodes = 'zk.servers', for = '30s' }, \
                 { at = '14s', do = 'kill', nodes = 'kafka-1' }";
    let expected = ["because zk-1, zk-2 and zk-3 were blocked by a stalled disk"];
    assert_mentions(&report(70, &cluster, &[PRODUCER], steps), &expected, &[]);
}

/// kafka-3 is the controller. It moves the leadership from kafka-1 to kafka-2 at 22 s.
#[test]
fn a_replica_that_missed_an_election_is_not_explained_by_the_usual_lag() {
    let cluster = "zookeeper = 1\nbrokers = 4\nreplica-lag = '100ms'\n\
                   kafka-config = { 'auto.leader.rebalance.enable' = false }\n\
                   topics = [{ name = 't', replicas = [[1, 2, 4]] }]";
    let early = ("early", "produce = { topic = 't', acks = 1, rate = '50/s', batches = 1020 }");
    let late = (
        "late",
        "start = '25s'\nbootstrap = ['kafka-2:9092']\nproduce = { topic = 't', idempotent = false }",
    );
    // Its records keep the other follower behind.
    let busy = "start = '25s'\nbootstrap = ['kafka-2:9092']\n\
                produce = { topic = 't', acks = 1, rate = '2/s' }";
    let pause = "{ at = '24s', do = 'pause', nodes = 'kafka-1' }";
    for (node, later, expected) in [
        ("kafka-4", "", ["waited for kafka-4", "because kafka-4 was cut off from kafka-3"]),
        ("kafka-1", "", ["waited for kafka-1", "because kafka-1 had been replaced"]),
        ("kafka-1", pause, ["kafka-1 was paused and the leader", "session of kafka-1"]),
    ] {
        let steps = format!(
            "{{ at = '18s', do = 'reassign-partitions', topic = 't', replicas = [[2, 1, 4]] }}, \
             {{ at = '20s', do = 'partition', from = '{node}', to = 'kafka-3' }}, \
             {{ at = '22s', do = 'elect-leaders', topic = 't', bootstrap = ['kafka-3:9092'] }}, \
             {later}"
        );
        let report = report(40, cluster, &[early, late, ("busy", busy)], &steps);
        assert_mentions(&report, &expected, &["replica-lag is"]);
        assert!(later.is_empty() || !report.contains("acted as the leader"), "{report}");
    }
}

/// Returns the report about a single write at 24.2 s, to kafka-1 with followers 2 and 4.
fn report_of_one_write(cluster: &str, others: &[(&str, &str)], steps: &str) -> String {
    let cluster = format!(
        "zookeeper = 1\nbrokers = 4\n{cluster}\n\
         kafka-config = {{ 'auto.leader.rebalance.enable' = false }}\n\
         topics = [{{ name = 't', replicas = [[1, 2, 4]] }}]"
    );
    let producer = "start = '24.2s'\nbootstrap = ['kafka-1:9092']\n\
                    produce = { topic = 't', idempotent = false, batches = 1 }";
    report(40, &cluster, &[&[("late", producer)], others].concat(), steps)
}

/// Starts a leader epoch of which kafka-4 does not hear.
fn missed_epoch(second: u32) -> String {
    format!(
        "{{ at = '{second}s', do = 'partition', from = 'kafka-4', to = 'kafka-3' }}, \
         {{ at = '{second}.5s', do = 'reassign-partitions', topic = 't', replicas = [[1, 4, 2]], \
            bootstrap = ['kafka-3:9092'] }}"
    )
}

#[test]
fn a_follower_that_has_reported_every_record_is_not_blamed() {
    let slow = "{ at = '22s', do = 'latency', from = 'kafka-1', to = 'kafka-2', latency = '12s' }";
    let report = report_of_one_write("", &[], &format!("{slow}, {}", missed_epoch(25)));
    assert_mentions(&report, &["waited for kafka-2"], &["waited for kafka-4"]);

    // kafka-4 has the record too, but its next fetch is delayed.
    let steps = "\
        { at = '23.99s', do = 'latency', from = 'kafka-4', to = 'kafka-1', latency = '500ms' }, \
        { at = '24.6s', do = 'latency', from = 'kafka-4', to = 'kafka-1', latency = '20s' }, \
        { at = '26s', do = 'pause', nodes = 'kafka-2' }";
    let report = report_of_one_write("", &[], steps);
    assert_mentions(&report, &["waited for kafka-4"], &["kafka-2 was paused and"]);
}

#[test]
fn a_missed_epoch_is_only_blamed_if_it_fences_the_follower() {
    let busy = ("busy", "produce = { topic = 't', acks = 1, rate = '20/s' }");
    let slow = "{ at = '23s', do = 'latency', from = 'kafka-1', to = 'kafka-4', latency = '8s' }";
    for (fencing, is_blamed) in [("first-fetch", false), ("on", true)] {
        let cluster = format!("kafka-mechanisms = {{ fetch-fencing = '{fencing}' }}");
        let report =
            report_of_one_write(&cluster, &[busy], &format!("{slow}, {}", missed_epoch(20)));
        assert_mentions(&report, &["waited for kafka-4"], &[]);
        assert_eq!(report.contains("because kafka-4 was cut off"), is_blamed, "{report}");
    }
}

#[test]
fn a_follower_that_still_fetches_from_a_dead_leader_is_not_explained_by_its_backoff() {
    let steps = "{ at = '15s', do = 'partition', from = 'kafka-4', to = 'kafka-3' }, \
                 { at = '16s', do = 'kill', nodes = 'kafka-1' }";
    let cluster = "zookeeper = 1\nbrokers = 4\ntopics = [{ name = 't', replicas = [[1, 2, 4]] }]";
    let producer = "start = '38s'\nbootstrap = ['kafka-2:9092']\n\
                    produce = { topic = 't', idempotent = false }";
    let report = report(55, cluster, &[("late", producer)], steps);
    assert_mentions(&report, &["because kafka-4 was cut off from kafka-3"], &["backed off"]);
}

#[test]
fn a_former_leader_is_not_said_to_be_catching_up() {
    let cluster = "zookeeper = 1\nbrokers = 4\ncatch-up-time = '40s'\n\
                   kafka-config = { 'auto.leader.rebalance.enable' = false }\n\
                   topics = [{ name = 't', replicas = [[1]] }]";
    let producer = "start = '25s'\nbootstrap = ['kafka-2:9092']\n\
                    produce = { topic = 't', idempotent = false }";
    let steps = "{ at = '5s', do = 'stop', nodes = 'kafka-1', for = '1s' }, \
                 { at = '18s', do = 'reassign-partitions', topic = 't', replicas = [[2, 1, 4]] }, \
                 { at = '20s', do = 'partition', from = 'kafka-1', to = 'kafka-3' }, \
                 { at = '22s', do = 'elect-leaders', topic = 't', bootstrap = ['kafka-3:9092'] }";
    let report = report(45, cluster, &[("late", producer)], steps);
    assert_mentions(&report, &["because kafka-1 had been replaced"], &["catching up"]);
}

#[test]
fn a_follower_that_has_no_replica_yet_is_awaited() {
    let producer = "start = '25s'\nbootstrap = ['kafka-2:9092']\n\
                    produce = { topic = 't', idempotent = false }";
    let steps = "{ at = '20s', do = 'partition', from = 'kafka-4', to = 'kafka-3' }, \
                 { at = '22s', do = 'create-topic', topic = 't', replicas = [[2, 4]], \
                   bootstrap = ['kafka-3:9092'] }";
    let report = report(45, "zookeeper = 1\nbrokers = 4", &[("late", producer)], steps);
    assert_mentions(&report, &["waited for kafka-4", "because kafka-4 was cut off"], &[]);
}

/// The paused controller cannot remove the old id from the ISR.
#[test]
fn a_follower_that_returned_with_another_id_is_awaited() {
    let cluster = "from = ['corpus/generated-broker-ids.yml']\n\
                   topics = [{ name = 't', replicas = [[1001, 1002]] }]";
    let producer = "start = '19s'\nbootstrap = ['a:9092']\n\
                    produce = { topic = 't', idempotent = false, batches = 1 }";
    let steps = "{ at = '10s', do = 'pause', nodes = 'controller' }, \
                 { at = '10s', do = 'stop', nodes = 'b' }, \
                 { at = '11s', do = 'wipe', nodes = 'b' }, \
                 { at = '11s', do = 'start', nodes = 'b' }";
    let report = report(50, cluster, &[("p", producer)], steps);
    assert_mentions(&report, &["the leader of t-0 waited for b"], &[]);
}
