//! Runs that are controlled by a test.

use std::time::Duration;

use rehearsal::build::*;
use rehearsal::{Scenario, Verdict};

/// A two-minute scenario with three ZooKeeper servers, three brokers, one topic and one producer.
fn orders() -> Builder {
    let orders = topic("orders").replicas([[1, 2, 3]]).min_insync_replicas(2);
    Scenario::builder("orders")
        .duration(secs(120))
        .cluster(cluster().zookeepers(3).brokers(3).kafka_version("2.5").topic(orders))
        .client(client("shop").does(produce("orders").rate(10).acks(Acks::All)))
}

#[test]
fn a_test_controls_a_run_and_inspects_the_cluster() -> Result<(), Box<dyn std::error::Error>> {
    let mut sim = orders().build()?.start(7)?;
    sim.step_until(|state| state.leader("orders", 0).as_deref() == Some("kafka-1"))?;
    assert_eq!(sim.inspect(|state| state.registered_brokers()), ["kafka-1", "kafka-2", "kafka-3"]);
    sim.run_until("acked(shop) >= 20 and isr(orders-0).size = 3")?;
    assert_eq!(sim.kill("leader(orders-0)"), ["kafka-1"]);
    assert_eq!(
        sim.inspect(|state| (state.leader("orders", 0), state.is_up("kafka-1"))),
        (Some("kafka-1".to_owned()), false)
    );
    sim.step_until(|state| state.leader("orders", 0).as_deref() == Some("kafka-2"))?;
    assert_eq!(sim.inspect(|state| state.isr("orders", 0)), ["kafka-2", "kafka-3"]);
    let before = sim.now();
    sim.run_for(Duration::from_secs(5));
    assert_eq!(sim.now() - before, Duration::from_secs(5));
    sim.start("victims(step-1)");
    sim.step_until(|state| state.isr("orders", 0).len() == 3)?;
    assert_eq!(
        sim.inspect(|state| (state.lost_records("orders"), state.leader_epoch("orders", 0))),
        (0, Some(1))
    );
    let nodes = sim.perform(describe_topic("orders").expect_exit(0).expect_output("Leader: 2"))?;
    assert!(nodes.is_empty(), "an admin command picks no nodes");
    let run = sim.finish();
    assert!(run.timeline().contains("! step-1         kill kafka-1"), "{}", run.timeline());
    // The producer had an outage. Without expectations, that does not fail the run.
    assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
    assert!(run.impact.outages.iter().any(|outage| outage.operation.starts_with("produce(")));
    Ok(())
}

#[test]
fn stepping_does_not_change_the_fingerprint() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = orders().duration(secs(20)).build()?;
    let mut sim = scenario.start(3)?;
    for _ in 0..7 {
        sim.run_for(Duration::from_secs(2));
    }
    assert_eq!(sim.finish().fingerprint, scenario.seed(3).run()?[0].fingerprint);
    Ok(())
}

#[test]
fn a_timeout_shows_the_cluster_state() -> Result<(), rehearsal::ScenarioError> {
    let mut sim = orders().build()?.start(1)?;
    sim.set_timeout(Duration::from_secs(30));
    let error = sim
        .step_until(|state| state.leader("orders", 0).as_deref() == Some("kafka-9"))
        .expect_err("no broker 9");
    insta::assert_snapshot!(error, @"
    the condition did not become true within 30.000 s
    zookeeper   leader with a quorum: zk-3
    brokers     registered kafka-1, kafka-2, kafka-3; controller kafka-1
    orders-0    leader kafka-1; in sync kafka-1, kafka-2, kafka-3
    shop        acknowledged 269, failed 0
    ");
    assert_eq!((error.waited(), error.has_scenario_ended()), (Duration::from_secs(30), false));
    sim.kill("zk-1, zk-2");
    let error = sim
        .run_until("zk.quorum and controller is kafka-1")
        .expect_err("two of three servers are down");
    let text = error.to_string();
    assert!(text.starts_with(
        "`zk.quorum and controller is kafka-1` did not become true within 30.000 s\n"
    ));
    assert!(text.contains("\ndown        zk-1, zk-2\n"), "{text}");
    sim.set_timeout(Duration::from_secs(300));
    let error = sim.step_until(|state| state.topic_exists("invoices")).expect_err("no such topic");
    assert!(
        error
            .to_string()
            .contains(" did not become true within 60.000 s, and the scenario has ended\n")
    );
    assert!(error.has_scenario_ended());
    Ok(())
}

#[test]
fn invalid_steps_return_scenario_errors() -> Result<(), rehearsal::ScenarioError> {
    let mut sim = orders().build()?.start(1)?;
    let error = sim.perform(kill("kafka-4")).expect_err("there are only three brokers");
    assert!(error.to_string().contains("no node `kafka-4`"), "{error}");
    let error = sim.perform(kill("explode(kafka-1)")).expect_err("no such selector");
    assert!(error.to_string().contains("`explode(…)`"), "{error}");
    Ok(())
}
