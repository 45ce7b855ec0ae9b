//! Runs Apache Kafka's own code through the library. Requires a JDK and Maven.

#![cfg(feature = "apache")]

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
