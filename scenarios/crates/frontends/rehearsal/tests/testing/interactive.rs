//! Runs that are controlled by a test.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use rehearsal::build::*;
use rehearsal::{Scenario, Sim, Verdict};

use crate::holds::assert_has;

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
    assert_eq!(sim.kill("leader(orders-0)")?, ["kafka-1"]);
    assert_eq!(
        sim.inspect(|state| (state.leader("orders", 0), state.is_up("kafka-1"))),
        (Some("kafka-1".to_owned()), false)
    );
    sim.step_until(|state| state.leader("orders", 0).as_deref() == Some("kafka-2"))?;
    assert_eq!(sim.inspect(|state| state.isr("orders", 0)), ["kafka-2", "kafka-3"]);
    let before = sim.now();
    sim.run_for(Duration::from_secs(5))?;
    assert_eq!(sim.now() - before, Duration::from_secs(5));
    sim.start("victims(step-1)")?;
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
        sim.run_for(Duration::from_secs(2))?;
    }
    assert_eq!(sim.finish().fingerprint, scenario.seed(3).run_unchecked()?[0].fingerprint);
    Ok(())
}

/// The message with which a test fails.
#[track_caller]
fn panic_of(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the test must fail");
    *panic.downcast().expect("the message is formatted")
}

fn ensemble() -> Builder {
    Scenario::builder("ensemble").duration(secs(20)).cluster(cluster().zookeepers(4))
}

fn started(builder: Builder) -> Sim {
    builder.build().and_then(|scenario| scenario.start(1)).expect("the scenario is valid")
}

fn split_brain() -> Sim {
    let mut sim =
        started(ensemble().cluster(cluster().zookeepers(4).zookeeper_bug("half-is-quorum")));
    sim.partition("zk-1, zk-2", "zk-3, zk-4").expect("no leader exists yet");
    sim
}

#[test]
fn no_way_of_advancing_and_ending_a_run_hides_a_violation() {
    let advances: [fn(&mut Sim); 4] = [
        |_| {},
        |sim| assert!(sim.run_for(secs(15)).is_err_and(|failure| failure.is_broken())),
        |sim| assert!(sim.run_until("zk-1 is down").is_err_and(|failure| failure.is_broken())),
        |sim| assert!(sim.step_until(|_| false).is_err() && sim.kill("zk-1").is_err()),
    ];
    let endings: [fn(Sim); 3] =
        [drop, |sim| drop(sim.finish()), |sim| sim.expect_violation("outage")];
    for advance in advances {
        for end in endings {
            let mut sim = split_brain();
            advance(&mut sim);
            assert_has(
                &panic_of(|| end(sim)),
                &["FAIL  ensemble  seed 1", "\nCause\n", "\nReport: "],
            );
        }
    }
    split_brain().expect_violation("one-zookeeper-leader-at-a-time");
    assert_has(&panic_of(|| started(ensemble()).expect_violation("expect")), &["was not violated"]);
}

#[test]
fn dropping_a_run_evaluates_its_expectations() {
    let sim = started(ensemble().expect(finally("zk-1 is down")));
    assert_has(&panic_of(|| drop(sim)), &["FAIL", "zk-1 is down"]);
}

#[test]
fn ignored_timeouts_and_invalid_arguments_fail_the_test() {
    type Call = fn(&mut Sim);
    let calls: [(Call, &str); 5] = [
        (|sim| drop(sim.run_until("zk-1 is down")), "within 5s\nzookeeper   leader with a quorum"),
        (|sim| drop(sim.run_for(secs(21))), "the scenario ended before 21s"),
        (|sim| drop(sim.run_until("zk-5 is down")), "no node `zk-5`"),
        (|sim| drop(sim.kill("zk-5")), "no node `zk-5`"),
        (|sim| drop(sim.kill("explode(zk-1)")), "`explode(…)`"),
    ];
    for (call, expected) in calls {
        let mut sim = started(ensemble());
        sim.set_timeout(secs(5));
        call(&mut sim);
        assert_has(&panic_of(|| drop(sim)), &[expected, file!()]);
    }
}
