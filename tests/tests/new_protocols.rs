//! Wrong answers that the protocols of Kafka 4 once got: KIP-848, KIP-890 and KIP-392.

use rehearsal::runner::RunObserver;
use rehearsal::{Run, TargetCluster, Verdict, diagnosis};
use reports::style::Style;
use scenario::plan;

/// Three brokers of Kafka 4.4 for 70 s. `settings` end with a comma.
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
    let script = scenario::parse(&source(settings, produce, consume, step), "test");
    let script = script.expect("it is valid");
    let cluster = TargetCluster::FromScenario.resolve(&script).expect("it fits");
    diagnosis::run(&plan::make_plan(&script, &cluster, 1), &cluster, &mut RunObserver::default())
}

fn deciding_settings(run: &Run) -> String {
    let reasons = run.diagnoses.iter().flat_map(|diagnosis| &diagnosis.reasons);
    reasons.map(|reason| format!("{}; ", reason.rule.setting)).collect()
}

#[test]
fn a_leader_that_cannot_reach_the_coordinator_fences_nobody() {
    let settings = r#""transaction.state.log.num.partitions" = 1,"#;
    let cut = r#"{ at = "15s", do = "cut", from = "kafka-1", to = "kafka-3" }"#;
    for timeouts in ["", r#"request-timeout = "2s", delivery-timeout = "4s""#] {
        let run = run(
            settings,
            &format!(r#"transactional = true, commit-after = "2s", {timeouts}"#),
            "",
            cut,
        );
        assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
    }
}

#[test]
fn brokers_refuse_a_protocol_or_an_assignor_that_they_are_not_to_use() {
    for (setting, error) in [
        (r#""group.coordinator.rebalance.protocols" = "classic","#, "UNSUPPORTED_VERSION"),
        (r#""group.consumer.assignors" = "range","#, "UNSUPPORTED_ASSIGNOR"),
    ] {
        let run =
            run(setting, "", r#"group = "g", protocol = "consumer", assignor = "uniform""#, "");
        assert_eq!(run.verdict, Verdict::Fail);
        assert!(deciding_settings(&run).contains(error), "{:?}", run.diagnoses);
    }
}

#[test]
fn a_member_that_restarts_waits_for_its_former_session() {
    let kill = r#"{ at = "15s", do = "kill", nodes = "c-1", for = "2s" }"#;
    for protocol in ["classic", "consumer"] {
        let run =
            run("", "", &format!(r#"group = "g", members = 2, protocol = "{protocol}""#), kill);
        let settings = deciding_settings(&run);
        assert!(settings.contains("session.timeout.ms"), "{settings}");
    }
}

#[test]
fn the_age_of_metadata_does_not_decide_on_a_follower_that_is_in_sync() {
    let selector =
        r#""replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector","#;
    for (step, expected) in [
        (r#"{ at = "15s", do = "kill", nodes = "kafka-3" }"#, "broker.session.timeout.ms"),
        (r#"{ at = "15s", do = "cut", from = "kafka-3", to = "c" }"#, "client.rack"),
    ] {
        let settings = deciding_settings(&run(selector, "", r#"rack = "c""#, step));
        assert!(settings.contains(expected) && !settings.contains("max.age"), "{settings}");
    }
}

#[test]
fn the_assignors_of_the_other_protocol_are_refused() {
    for config in [
        r#""group.remote.assignor" = "range""#,
        r#""group.protocol" = "consumer", "partition.assignment.strategy" = "range""#,
    ] {
        let source = source("", "", &format!(r#"group = "g", config = {{ {config} }}"#), "");
        let errors = scenario::parse(&source, "test").expect_err("the consumer would not start");
        let text = rehearsal::render_diagnostics(&errors, &Style::default());
        assert!(text.contains("cannot be set with group.protocol"), "{text}");
    }
}
