//! Runs Apache Kafka's own code through the library. Requires a JDK and Maven.

#![cfg(feature = "apache")]

use rehearsal::results::Condition;
use rehearsal::{ApacheOptions, Scenario, ScenarioError, Verdict};

const DISK_FAILS: &str = r#"
name     = "disk-fails"
duration = "10s"
cluster  = { controllers = 1, brokers = 1, topics = [{ name = "orders" }] }
clients  = [{ id = "p1", produce = { topic = "orders" } }]
timeline = { steps = [{ at = "7s", do = "fail-disk", nodes = "kafka-1", operations = "writes" }] }
expect   = { finally = ["kafka-1 is up"] }
"#;

#[test]
fn a_broker_that_exits_fails_the_run_and_its_error_is_reported() -> Result<(), ScenarioError> {
    let runs = Scenario::parse(DISK_FAILS)?.on_apache(ApacheOptions::default())?.run_unchecked()?;
    let run = &runs[0];
    assert!(run.apache.is_some());
    assert_eq!(run.verdict, Verdict::Fail);
    let remarks = run.remarks.join("\n");
    assert!(remarks.contains("kafka-1 exited with code 1 at 7."), "{remarks}");
    Ok(())
}

#[test]
fn jars_that_would_patch_nothing_are_rejected() -> Result<(), ScenarioError> {
    let empty_archive = [&b"PK\x05\x06"[..], &[0; 18]].concat();
    for (contents, expected) in [(&b"text"[..], "cannot read"), (&empty_archive, "no jar replaces")]
    {
        let directory = tempfile::tempdir().expect("a temporary directory");
        std::fs::write(directory.path().join("fix.jar"), contents).expect("it is writable");
        let options = ApacheOptions { jars: Some(directory.path().into()), ..Default::default() };
        let result = Scenario::parse(DISK_FAILS)?.on_apache(options)?.run_unchecked();
        let error = result.expect_err("the jars are rejected").to_string();
        assert!(error.contains(expected), "{error}");
    }
    Ok(())
}

#[test]
fn a_formatted_disk_survives_an_early_power_loss() -> Result<(), ScenarioError> {
    let source = DISK_FAILS.replace(
        r#""7s", do = "fail-disk", nodes = "kafka-1", operations = "writes""#,
        r#""1s", do = "power-loss", nodes = "controller-1", for = "1s""#,
    );
    let runs = Scenario::parse(&source)?.on_apache(ApacheOptions::default())?.run_unchecked()?;
    assert_eq!(runs[0].verdict, Verdict::Pass, "{:?}", runs[0].remarks);
    Ok(())
}

#[test]
fn both_engines_reject_a_record_above_max_request_size() -> Result<(), ScenarioError> {
    let source = r#"
name     = "small-requests"
duration = "10s"
cluster  = { controllers = 1, brokers = 1, topics = [{ name = "orders" }] }
[[clients]]
id      = "p1"
produce = { topic = "orders", bytes = 1000, config = { "max.request.size" = 200 } }
"#;
    let modelled = Scenario::parse(source)?.run_unchecked()?;
    assert_eq!(modelled[0].verdict, Verdict::Fail);
    let real = Scenario::parse(source)?.on_apache(ApacheOptions::default())?.run_unchecked()?;
    assert_eq!(real[0].verdict, Verdict::Fail);
    assert_eq!(real[0].not_simulated, []);
    Ok(())
}

#[test]
fn the_java_client_receives_a_property_that_the_model_lacks() -> Result<(), ScenarioError> {
    let source = r#"
name     = "compressed"
duration = "10s"
cluster  = { controllers = 1, brokers = 1, topics = [
  { name = "orders", config = { "max.message.bytes" = 900 } },
] }
[[clients]]
id      = "p1"
produce = { topic = "orders", bytes = 1000, config = { "compression.type" = "gzip" } }
"#;
    let modelled = Scenario::parse(source)?.run_unchecked()?;
    assert!(modelled[0].not_simulated[0].to_string().contains("compression.type"));
    let real = Scenario::parse(source)?.on_apache(ApacheOptions::default())?.run_unchecked()?;
    // Only compression makes the records fit.
    assert_eq!(real[0].verdict, Verdict::Pass);
    assert_eq!(real[0].not_simulated, []);
    Ok(())
}

/// The conditions that explain the outages of a scenario.
fn conditions_of(source: &str) -> Result<Vec<Condition>, ScenarioError> {
    let runs = Scenario::parse(source)?.on_apache(ApacheOptions::default())?.run_unchecked()?;
    let phases = runs[0].impact.phases.values().flatten();
    Ok(phases.flat_map(|phase| phase.chain.clone()).collect())
}

#[test]
#[ignore = "full suite"]
fn an_absent_follower_that_has_every_record_is_not_blamed() -> Result<(), ScenarioError> {
    let source = r#"
name     = "slow-follower"
duration = "24s"
[cluster]
controllers  = 1
brokers      = 3
kafka-config = { "broker.session.timeout.ms" = 30000 }
topics       = [{ name = "orders", replicas = [[1, 2, 3]] }]
[[clients]]
id        = "p1"
start     = "12s"
bootstrap = ["kafka-1:9092"]
produce   = { topic = "orders", batches = 1, idempotent = false }
[timeline]
steps = [
  { at = "10s", do = "latency", from = "kafka-1", to = "kafka-3", latency = "20s" },
  { at = "15s", do = "pause", nodes = "kafka-2" },
]
"#;
    for fault in ["kill", "pause"] {
        let conditions = conditions_of(&source.replace("pause", fault))?;
        let (partition, follower) = ("orders-0".to_owned(), "kafka-3".to_owned());
        assert_eq!(conditions, [Condition::FollowerLags { partition, follower }], "{fault}");
    }
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn a_former_leader_with_a_longer_log_is_awaited() -> Result<(), ScenarioError> {
    let source = r#"
name     = "missed-election"
duration = "36s"
[cluster]
zookeeper     = 1
brokers       = 4
kafka-version = "3.9"
kafka-config  = { "auto.leader.rebalance.enable" = false }
topics        = [{ name = "orders", replicas = [[1, 2, 4]] }]
[[clients]]
id      = "early"
produce = { topic = "orders", acks = 1, rate = "10/s", batches = 220 }
[[clients]]
id        = "late"
start     = "25s"
bootstrap = ["kafka-2:9092"]
produce   = { topic = "orders", batches = 1, idempotent = false }
[timeline]
steps = [
  { at = "18s", do = "reassign-partitions", topic = "orders", replicas = [[2, 1, 4]] },
  { at = "20s", do = "partition", from = "kafka-1", to = "controller" },
  { at = "21s", do = "elect-leaders", topic = "orders", bootstrap = ["kafka-3:9092"] },
]
"#;
    let conditions = conditions_of(source)?;
    let unaware = Condition::UnawareOfSuccessor { node: "kafka-1".to_owned() };
    assert!(conditions.contains(&unaware), "{conditions:?}");
    Ok(())
}
