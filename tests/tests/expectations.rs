//! An expectation means what its author meant. Each case is a claim about a small cluster, with the
//! verdict that it deserves.

use rehearsal::Scenario;
use report::run::Verdict::{self, Fail, Inconclusive, Pass};
use tests::{problems, run_source};

const HEALTHY: &str =
    "controllers = 1\nbrokers = 3\ntopics = [{ name = 't', replicas = [[1, 2, 3]] }]";
const ONE_REPLICA: &str =
    "controllers = 1\nbrokers = 3\ntopics = [{ name = 't', replicas = [[1]] }]";
const PRODUCER: &str = "{ id = 'p', produce = { topic = 't', rate = '2/s' } }";
const KILL: &str = "{ id = 'down', at = '10s', do = 'kill', nodes = 'kafka-1' }";
const BOUNCE: &str = "{ id = 'down', at = '10s', do = 'kill', nodes = 'kafka-1', for = '15s' }";
const ANY_OUTAGE: &str = "outage = [{ operation = 'produce(*)', may-begin = '0s..end' }]";

fn source(cluster: &str, clients: &str, steps: &str, expect: &str) -> String {
    format!(
        "name = 'claim'\nduration = '80s'\nclients = [{clients}]\ntimeline.steps = [{steps}]\n\
         [cluster]\n{cluster}\n[expect]\n{expect}"
    )
}

#[track_caller]
fn assert_verdicts(cluster: &str, clients: &str, steps: &str, claims: &[(&str, Verdict)]) {
    for (claim, verdict) in claims {
        let run = run_source(&source(cluster, clients, steps, claim), "claim", 1);
        assert_eq!(run.verdict, *verdict, "{claim}\n{}", problems(&run));
    }
}

fn eventually(condition: &str, within: &str) -> String {
    format!("eventually = [{{ condition = '{condition}', within = '{within}' }}]")
}

fn always(condition: &str, during: &str) -> String {
    format!("always = [{{ condition = '{condition}', during = '{during}' }}]")
}

#[test]
fn only_the_outage_keys_decide_about_an_outage_that_ends() {
    let claims = [
        ("", Pass),
        ("finally = ['lost(t) = 0']", Pass),
        ("outage = []", Fail),
        ("max-outage = '15s'", Pass),
        ("max-outage = '5s'", Fail),
        (&format!("max-outage = '5s'\n{ANY_OUTAGE}"), Fail),
    ];
    assert_verdicts(HEALTHY, PRODUCER, BOUNCE, &claims);
}

#[test]
fn what_kafka_cannot_help_is_exempt_only_from_the_invariant() {
    let goal = "{ within = '60s after down', nodes = 'controllers, brokers - kafka-1' }";
    let claims = [
        ("", Fail),
        (ANY_OUTAGE, Pass),
        ("max-outage = '75s'", Inconclusive),
        (&format!("{ANY_OUTAGE}\nrecovery-phase = {goal}"), Pass),
        (&format!("{ANY_OUTAGE}\nknown-issues = ['*']\nrecovers = {goal}"), Fail),
    ];
    assert_verdicts(ONE_REPLICA, PRODUCER, KILL, &claims);
    assert_verdicts(HEALTHY, PRODUCER, KILL, &[(&format!("recovers = {goal}"), Pass)]);
}

#[test]
fn the_state_from_before_a_fault_is_no_evidence() {
    let claims = [
        (&*eventually("isr(t-0).size = 3", "12s after down"), Fail),
        (&eventually("isr(t-0).size = 3", "30s after down"), Pass),
        (&eventually("isr(t-0).size = 3", "2s after down"), Inconclusive),
        (&eventually("kafka-1 is down", "30s after down"), Pass),
        (&eventually("acked(p) > 1", "5s after down"), Inconclusive),
        ("eventually = [{ condition = 'isr(t-0).size = 3', by = '22s' }]", Fail),
        ("recovers = '15s'", Pass),
        ("recovers = '15s after down'", Fail),
    ];
    assert_verdicts(HEALTHY, PRODUCER, BOUNCE, &claims);
    let too_early = eventually("isr(t-0).size = 3", "2s after down");
    let isolation = BOUNCE.replace("kill", "isolate");
    assert_verdicts(HEALTHY, PRODUCER, &isolation, &[(&too_early, Inconclusive)]);
}

#[test]
fn every_repetition_of_a_step_counts() {
    let steps = "{ id = 'down', every = '35s', starting = '10s', times = 2, do = 'kill', \
                 nodes = 'leader(t-0)' }";
    let claims = [
        (&*eventually("isr(t-0).size = 2", "20s after down"), Fail),
        (&eventually("leader(t-0) is up", "20s after down"), Pass),
    ];
    assert_verdicts(HEALTHY, PRODUCER, steps, &claims);
}

#[test]
fn frozen_metadata_counts_only_if_it_is_asked_for() {
    let steps = "{ id = 'down', at = '10s', do = 'kill', nodes = 'controller-1, kafka-1' }";
    let claims = [
        ("never = ['offline-partitions > 0']", Fail),
        ("finally = ['isr(t-0).size = 3']", Inconclusive),
        ("finally = ['isr(t-0).size >= 2', 'offline-partitions = 1']", Pass),
        ("finally = ['believed(isr(t-0).size = 3 and offline-partitions = 0)']", Pass),
        (&always("controller.quorum and isr(t-0).size = 3", "8s..down"), Pass),
    ];
    assert_verdicts(HEALTHY, "", steps, &claims);
}

#[test]
fn records_sent_with_acks_zero_can_be_lost() {
    let producer = PRODUCER.replace("rate", "acks = 0, rate");
    let claims = [("", Pass), ("no-data-loss = true", Fail), ("finally = ['lost(t) = 0']", Fail)];
    assert_verdicts(HEALTHY, &producer, &BOUNCE.replace("kill", "power-loss"), &claims);
}

#[test]
fn a_group_that_cannot_commit_has_an_outage() {
    let cluster = format!(
        "{HEALTHY}\nkafka-config = {{ 'offsets.topic.replication.factor' = 1, \
         'offsets.topic.num.partitions' = 1 }}"
    );
    let clients =
        format!("{PRODUCER}, {{ id = 'c', consume = {{ topic = 't', group-id = 'g' }} }}");
    let steps = "{ at = '20s', do = 'kill', nodes = 'coordinator(g)' }";
    let brief = "{ operation = 'produce(*)', may-begin = '0s..end' }, \
                 { operation = 'consume(*)', may-begin = '0s..end', lasts = '<= 15s' }";
    let commits = "{ operation = 'commit(c)', begins = '20s..40s', ends = 'never' }";
    let claims = [
        ("max-outage = '30s'", Fail),
        (&format!("outage = [{brief}]"), Fail),
        (&format!("outage = [{brief}, {commits}]"), Pass),
    ];
    assert_verdicts(&cluster, &clients, steps, &claims);
}

#[test]
#[ignore = "full suite"]
fn random_faults_in_a_rust_test_keep_the_expectations() {
    for (acks, holds) in [("1", false), ("'all'", true)] {
        let producer = PRODUCER.replace("rate", &format!("acks = {acks}, rate"));
        let text = source(HEALTHY, &producer, KILL, "finally = ['lost(t) = 0']");
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        assert_eq!(scenario.chaos().seeds(1..=5).holds().is_ok(), holds, "acks = {acks}");
    }
}

#[test]
fn a_configured_delay_is_not_a_violated_invariant() {
    let restart = "{ at = '10s', do = 'restart', nodes = 'kafka-1' }";
    let backoff = format!("{HEALTHY}\nkafka-config = {{ 'replica.fetch.backoff.ms' = 120000 }}");

    assert_verdicts(&backoff, PRODUCER, restart, &[(ANY_OUTAGE, Pass)]);
}

#[test]
fn an_isolated_leader_is_offline() {
    let claims = [("never = ['offline-partitions > 0']", Fail)];
    assert_verdicts(ONE_REPLICA, "", &BOUNCE.replace("kill", "isolate"), &claims);
}

#[test]
fn a_claim_that_nothing_tested_does_not_hold() {
    let limit = [("max-outage = '15s'", Inconclusive)];
    let client_killed = KILL.replace("kafka-1", "p");
    assert_verdicts(HEALTHY, PRODUCER, &client_killed, &[limit[0], ("recovers = '10s'", Fail)]);
    assert_verdicts(HEALTHY, PRODUCER, &KILL.replace("10s", "79.5s"), &limit);
    assert_verdicts(HEALTHY, "", BOUNCE, &[limit[0], ("no-data-loss = true", Inconclusive)]);
}

#[test]
fn ending_on_recovery_does_not_hide_a_later_fault() {
    let steps = format!("{BOUNCE}, {{ at = '50s', do = 'kill', nodes = 'brokers' }}");
    let claim = "max-outage = '15s'\nrecovers = { within = '30s after down', ends-run = true }";
    assert_verdicts(HEALTHY, PRODUCER, &steps, &[(claim, Fail)]);
}

#[test]
fn a_restarted_leader_is_offline_until_it_accepts_connections() {
    let steps = "{ at = '10s', do = 'kill', nodes = 'kafka-1', for = '100ms' }";
    let claims = [
        (&*always("offline-partitions = 0", "16s..end"), Fail),
        (&always("offline-partitions = 0", "25s..end"), Pass),
    ];
    assert_verdicts(HEALTHY, "", steps, &claims);
}

#[test]
fn a_producer_that_has_finished_proves_no_availability() {
    let producer = PRODUCER.replace("rate", "batches = 3, rate");
    let claims = [("outage = []", Inconclusive), ("max-outage = '15s'", Inconclusive)];
    assert_verdicts(HEALTHY, &producer, BOUNCE, &claims);
}

#[test]
fn a_missing_leader_is_not_evidence_of_a_running_one() {
    let claims = [(&*always("not leader(t-0) is down", "30s..end"), Inconclusive)];
    assert_verdicts(ONE_REPLICA, "", KILL, &claims);
    assert_verdicts(HEALTHY, "", KILL, &[(claims[0].0, Pass)]);
}

#[test]
fn a_pause_in_a_rolling_restart_is_not_its_end() {
    let roll = "{ id = 'r', at = '10s', do = 'roll', nodes = 'kafka-1, kafka-2', sleep = '20s' }";
    let claims = [
        (&*eventually("isr(t-0).size = 3", "15s after r"), Inconclusive),
        (&eventually("isr(t-0).size = 3", "65s after r"), Pass),
    ];
    assert_verdicts(HEALTHY, "", roll, &claims);
}

#[test]
fn a_window_that_begins_with_a_repair_sees_it() {
    let steps = "{ at = '10s', do = 'kill', nodes = 'kafka-1', for = '5s' }";
    assert_verdicts(HEALTHY, "", steps, &[(&always("kafka-1 is up", "15s..20s"), Pass)]);
}

#[test]
fn a_replaced_leader_that_returns_does_not_end_an_outage() {
    let steps = "{ at = '10s', do = 'isolate', nodes = 'kafka-1', for = '11s' }, \
                 { id = 'down', at = '15s', do = 'pause', nodes = 'kafka-2, kafka-3' }";
    let claim = eventually("offline-partitions = 0", "30s after down");
    assert_verdicts(HEALTHY, "", steps, &[(&claim, Fail)]);
}

#[test]
fn an_outage_claim_needs_a_client_during_the_fault() {
    let claims = [("outage = []", Inconclusive), ("max-outage = '12s'", Inconclusive)];
    assert_verdicts(HEALTHY, PRODUCER, &BOUNCE.replace("kafka-1", "p"), &claims);
    let late = PRODUCER.replace("'p',", "'p', start = '60s',");
    assert_verdicts(HEALTHY, &late, &BOUNCE.replace("kafka-1", "kafka-2"), &claims);
    assert_verdicts(HEALTHY, &late, KILL, &[("outage = []", Pass)]);
}

#[test]
fn every_requested_repetition_must_fit_the_run() {
    for (times, verdict) in [(2, Pass), (3, Inconclusive)] {
        let step = BOUNCE.replace("at = '10s'", &format!("every = '30s', times = {times}"));
        assert_verdicts(HEALTHY, PRODUCER, &step, &[("no-data-loss = true", verdict)]);
    }
}

#[test]
fn random_faults_in_a_rust_test_need_an_applicable_expectation() {
    let text = source(HEALTHY, PRODUCER, KILL, "finally = ['victims(down) is down']");
    let scenario = Scenario::parse(&text).expect("the scenario is valid");
    let error = scenario.chaos().holds().expect_err("nothing can be tested");
    assert!(error.to_string().contains("no expectation applies"), "{error}");
}
