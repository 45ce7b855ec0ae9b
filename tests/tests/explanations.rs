//! Explanations are tested like verdicts: the deciding setting, the mitigations and the headline.

use explore::diagnosis;
use report::style::Style;
use runner::RunObserver;
use scenario::plan;

/// The short report of a run. `clients` are ids with their workloads.
fn report(seconds: u32, cluster: &str, clients: &[(&str, &str)], steps: &str) -> String {
    let clients = clients.iter().map(|(id, work)| format!("[[clients]]\nid = '{id}'\n{work}\n"));
    let clients: String = clients.collect();
    let source = format!(
        "name = 'x'\nduration = '{seconds}s'\n[cluster]\n{cluster}\n{clients}\
         [timeline]\nsteps = [{steps}]"
    );
    let script = scenario::parse(&source, "x")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)));
    let cluster = script.build_cluster(None).expect("it defines its own cluster");
    let plan = plan::make_plan(&script, &cluster, 1);
    let run = diagnosis::run(&plan, &cluster, &mut RunObserver::default());
    render::text::answer(&run, &Style { colour: false, width: 400 })
}

const PRODUCER: (&str, &str) = ("p", "produce = { topic = 't', rate = '5/s' }");
const KRAFT: &str = "controllers = 1\nbrokers = 3\n\
                     topics = [{ name = 't', replicas = [[1, 2, 3]], min-insync-replicas = 2 }]";

#[track_caller]
fn assert_says(report: &str, said: &[&str], not_said: &[&str]) {
    assert!(said.iter().all(|part| report.contains(part)), "{report}");
    assert!(!not_said.iter().any(|part| report.contains(part)), "{report}");
}

#[test]
fn a_mitigation_that_harms_a_healthy_cluster_is_not_offered() {
    let kill = "{ at = '12s', do = 'kill', nodes = 'kafka-1' }";
    let advice = ["would help  broker.session.timeout.ms=4500"];
    assert_says(&report(40, KRAFT, &[PRODUCER], kill), &advice, &[]);
    let cluster = format!("{KRAFT}\nkafka-config = {{ 'broker.heartbeat.interval.ms' = 5000 }}");
    assert_says(&report(40, &cluster, &[PRODUCER], kill), &[], &advice);
}

#[test]
fn a_controlled_shutdown_is_no_mitigation_without_a_quorum() {
    let cluster = KRAFT.replace("controllers = 1", "zookeeper = 3");
    let steps = "{ at = '10s', do = 'kill', nodes = 'zk-1, zk-2', for = '30s' }, \
                 { at = '15s', do = 'kill', nodes = 'kafka-1' }";
    assert_says(&report(70, &cluster, &[PRODUCER], steps), &["quorum"], &["orderly stop"]);
}

/// The producer waits for two silent brokers in turn, long after both are fenced.
#[test]
fn a_timeout_that_expires_during_an_outage_without_changing_it_does_not_decide_it() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let steps = "{ at = '12s', do = 'isolate', nodes = 'kafka-1, kafka-4' }";
    let wrong = ["replica.lag.time.max.ms", "min.insync.replicas=2", "broker.session.timeout.ms"];
    assert_says(&report(85, &cluster, &[PRODUCER], steps), &["request.timeout.ms=30000"], &wrong);
}

#[test]
fn unclean_elections_decide_nothing_without_any_replica() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let late = ("late", "start = '30s'\nproduce = { topic = 't' }");
    let steps = "{ at = '12s', do = 'kill', nodes = 'kafka-1, kafka-2, kafka-3' }";
    let said = ["the loss of all replicas", "From 12 s to the end"];
    assert_says(&report(45, &cluster, &[PRODUCER, late], steps), &said, &["unclean"]);
}

#[test]
fn the_error_of_one_client_is_its_cause_and_no_outage_of_the_others() {
    let cluster = KRAFT.replace("2 }]", "2, config = { 'max.message.bytes' = 100000 } }]");
    let big = ("big", "start = '8s'\nproduce = { topic = 't', bytes = 200000, every = '5s' }");
    let said = ["max.message.bytes=100000 (topic t)", "some clients could not write to t"];
    assert_says(&report(20, &cluster, &[PRODUCER, big], ""), &said, &[]);
}

#[test]
fn a_bootstrap_list_of_dead_brokers_is_a_cause() {
    let cluster = KRAFT.replace("brokers = 3", "brokers = 4");
    let consumer = ("c", "start = '15s'\nbootstrap = ['kafka-4:9092']\nconsume = { topic = 't' }");
    let steps = "{ at = '10s', do = 'stop', nodes = 'kafka-4' }";
    let said = ["bootstrap.servers=kafka-4:9092", "would help  all brokers in bootstrap.servers"];
    assert_says(&report(30, &cluster, &[consumer], steps), &said, &[]);
}

#[test]
fn a_consumer_of_a_replaced_leader_has_one_outage() {
    let consumer = ("c", "consume = { topic = 't' }");
    let steps = "{ at = '12s', do = 'cut', from = 'kafka-1', to = 'controllers, kafka-2, kafka-3', \
                 for = '40s' }";
    let report = report(65, KRAFT, &[PRODUCER, consumer], steps);
    let is_outage = |line: &&str| line.starts_with("  consume(c)") && !line.contains(" read, ");
    assert_eq!(report.lines().filter(is_outage).count(), 1, "{report}");
}

#[test]
fn replicas_in_one_zone_are_to_be_spread_only_if_that_zone_fails() {
    let cluster = "controllers = 1\nbrokers = 4\ntopics = [{ name = 't', replicas = [[1, 2]] }]\n\
                   zones = { a = ['kafka-1', 'kafka-2'], b = ['kafka-3', 'kafka-4'] }";
    let advice = ["would help  spreading the replicas of t over all zones"];
    let kill = "{ at = '12s', do = 'kill', nodes = 'kafka-1, kafka-2' }";
    assert_says(&report(40, cluster, &[PRODUCER], kill), &advice, &[]);
    let kill = kill.replace("kafka-2", "kafka-2, kafka-4");
    assert_says(&report(40, cluster, &[PRODUCER], &kill), &[], &advice);
}

#[test]
fn a_partition_that_stays_offline_after_its_broker_is_back_has_a_cause() {
    let cluster = "controllers = 1\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1]] }]";
    let steps = "{ at = '10s', do = 'wipe', nodes = 'kafka-1' }, \
                 { at = '22s', do = 'restart', nodes = 'kafka-1' }";
    assert_says(
        &report(40, cluster, &[PRODUCER], steps),
        &["a missing election"],
        &["nothing that"],
    );
}

#[test]
fn a_slow_disk_does_not_decide_the_wait_for_a_dead_member() {
    let cluster = KRAFT.replace("[[1, 2, 3]]", "[[1, 2, 3], [2, 3, 1]]");
    let members = ("m", "consume = { topic = 't', group = 'g', members = 2 }");
    let steps = "{ at = '5s', do = 'slow-fsync', nodes = 'brokers', latency = '5ms' }, \
                 { at = '20s', do = 'kill', nodes = 'm-1' }";
    let report = report(80, &cluster, &[PRODUCER, members], steps);
    assert_says(&report, &["session.timeout.ms=45000"], &["the speed of"]);
}

#[test]
fn the_session_timeout_does_not_decide_a_shorter_pause_of_a_member() {
    let cluster = KRAFT.replace("[[1, 2, 3]]", "[[1, 2, 3], [2, 3, 1]]");
    let members = ("m", "consume = { topic = 't', group = 'g', members = 2 }");
    let pause = "{ at = '20s', do = 'pause', nodes = 'm-1', for = '6s' }";
    let report = report(40, &cluster, &[PRODUCER, members], pause);
    assert_says(&report, &["no single setting"], &["decided by  session.timeout.ms"]);
}
