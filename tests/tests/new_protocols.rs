//! Regression tests for incorrect results with the newer Kafka protocols: KIP-848, KIP-890 and
//! KIP-392.

use explore::diagnosis;
use rehearsal::{Run, TargetCluster, Verdict};
use report::style::Style;
use runner::Case;
use runner::RunObserver;

/// A 70 s scenario with three Kafka 4.4 brokers. `settings` must be empty or end with a comma.
fn source(settings: &str, produce: &str, consume: &str, step: &str) -> String {
    format!(
        r#"name = "new-protocols"
        duration = "70s"
        timeline.steps = [{step}]
        clients = [
          {{ id = "p", produce = {{ topic = "o", rate = "10/s", {produce} }} }},
          {{ id = "c", consume = {{ topic = "o", {consume} }} }},
        ]
        [cluster]
        controllers = 1
        brokers = 3
        racks = 3
        kafka-version = "4.4"
        kafka-config = {{ {settings} "offsets.topic.num.partitions" = 1 }}
        topics = [
          {{ name = "o", replicas = [[1, 2, 3], [1, 3, 2]] }},
          {{ name = "__transaction_state", replicas = [[3, 2]], min-insync-replicas = 1 }},
        ]"#
    )
}

fn run(settings: &str, produce: &str, consume: &str, step: &str) -> Run {
    let scenario = scenario::parse(&source(settings, produce, consume, step), "test");
    let scenario = scenario.expect("the scenario is valid");
    let cluster =
        TargetCluster::FromScenario.resolve(&scenario).expect("the scenario matches the cluster");
    diagnosis::run(&Case::new(&scenario, &cluster, 1), &mut RunObserver::default())
}

/// The short report, on lines that are not wrapped.
fn explanation(run: &Run) -> String {
    render::text::short(run, &report::style::Style { colour: false, width: 400 })
}

#[test]
#[ignore = "full suite"]
fn a_leader_that_cannot_reach_the_coordinator_does_not_fence_producers() {
    let settings = r#""transaction.state.log.num.partitions" = 1,"#;
    let partition = r#"{ at = "15s", do = "partition", from = "kafka-1", to = "kafka-3" }"#;
    for timeouts in ["", r#"request-timeout = "2s", delivery-timeout = "4s""#] {
        let run = run(
            settings,
            &format!(r#"transactional = true, commit-after = "2s", {timeouts}"#),
            "",
            partition,
        );
        let run = tests::allowing_outages(&run);
        assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
    }
}

#[test]
#[ignore = "full suite"]
fn brokers_reject_a_disabled_protocol_or_assignor() {
    for (setting, error) in [
        (r#""group.coordinator.rebalance.protocols" = "classic","#, "UNSUPPORTED_VERSION"),
        (r#""group.consumer.assignors" = "range","#, "UNSUPPORTED_ASSIGNOR"),
    ] {
        let run =
            run(setting, "", r#"group-id = "g", protocol = "consumer", assignor = "uniform""#, "");
        assert_eq!(run.verdict, Verdict::Fail);
        assert!(explanation(&run).contains(error), "{:?}", run.diagnoses);
    }
}

#[test]
#[ignore = "full suite"]
fn a_member_that_restarts_waits_for_its_former_session() {
    let kill = r#"{ at = "15s", do = "kill", nodes = "c-1", for = "2s" }"#;
    for protocol in ["classic", "consumer"] {
        let run =
            run("", "", &format!(r#"group-id = "g", members = 2, protocol = "{protocol}""#), kill);
        let settings = explanation(&run);
        assert!(settings.contains("session.timeout.ms="), "{settings}");
    }
}

#[test]
fn metadata_age_is_not_blamed_when_fetching_from_an_in_sync_follower() {
    let selector =
        r#""replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector","#;
    for (step, expected) in [
        (r#"{ at = "15s", do = "kill", nodes = "kafka-3" }"#, "broker.session.timeout.ms"),
        (r#"{ at = "15s", do = "partition", from = "kafka-3", to = "c" }"#, "consumer c stalled"),
    ] {
        let settings = explanation(&run(selector, "", r#"rack = "c""#, step));
        assert!(settings.contains(expected) && !settings.contains("max.age.ms="), "{settings}");
    }
}

#[test]
fn assignors_of_the_other_group_protocol_are_rejected() {
    for config in [
        r#""group.remote.assignor" = "range""#,
        r#""group.protocol" = "consumer", "partition.assignment.strategy" = "range""#,
    ] {
        let source = source("", "", &format!(r#"group-id = "g", config = {{ {config} }}"#), "");
        let errors = scenario::parse(&source, "test").expect_err("the consumer would not start");
        let text = scenario::render_diagnostics(&errors, &Style::default());
        assert!(text.contains("cannot be set with group.protocol"), "{text}");
    }
}

#[test]
fn client_configs_that_would_fail_at_startup_are_rejected() {
    for (produce, consume) in
        [("in-flight = 6", ""), ("", r#"group-id = "g", heartbeat-interval = "45s""#)]
    {
        let scenario = scenario::parse(&source("", produce, consume, ""), "test");
        let errors = scenario.expect_err("the Java client rejects this config");
        let text = scenario::render_diagnostics(&errors, &Style::default());
        assert!(text.contains("would not start"), "{text}");
    }
    let consume =
        r#"group-id = "g", config = { "partition.assignment.strategy" = "range,nonsense" }"#;
    assert!(scenario::parse(&source("", "", consume, ""), "test").is_err());
}

const NEW_MEMBER: &str = r#"group-id = "g", protocol = "consumer""#;

#[test]
fn a_slow_consumers_initial_backlog_is_lag() {
    let consume = r#"group-id = "g", processing-time = "1s", max-poll-records = 1"#;
    let settings = explanation(&run("", "batches = 1, records = 90", consume, ""));
    assert!(settings.contains("Consumer c lagged from 5.3 s to the end"), "{settings}");
}

#[test]
fn exceeding_the_poll_interval_is_an_outage_even_on_an_idle_topic() {
    let consume = format!(r#"{NEW_MEMBER}, processing-time = "20s", max-poll-interval = "10s""#);
    let settings = explanation(&run("", "batches = 1", &consume, ""));
    assert!(settings.contains("max.poll.interval.ms=100000"), "{settings}");
}

#[test]
fn a_restarted_member_may_get_its_old_epoch_without_its_old_partitions() {
    let steps = r#"{ at = "15s", do = "stop", nodes = "c", for = "2s" },
        { at = "17.5s", do = "kill", nodes = "c", for = "10ms" }"#;
    let run = run("", "", NEW_MEMBER, steps);
    assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
}

#[test]
fn members_need_not_revoke_the_partitions_of_a_recreated_topic() {
    let steps = r#"{ at = "15s", do = "delete-topic", topic = "o" },
        { at = "16s", do = "add-members", group = "g" }"#;
    let run = run(r#""num.partitions" = 2,"#, "", NEW_MEMBER, steps);
    assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
}

#[test]
#[ignore = "full suite"]
fn a_leader_may_wait_for_a_coordinator_that_has_been_replaced() {
    let settings = r#""transaction.state.log.num.partitions" = 1,
        "replica.socket.timeout.ms" = 3000, "controller.socket.timeout.ms" = 3000,"#;
    let pause = r#"{ at = "40s", do = "pause", nodes = "kafka-3" }"#;
    let run = run(settings, r#"transactional = true, commit-after = "10ms""#, "", pause);
    let run = tests::allowing_outages(&run);
    assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
}
