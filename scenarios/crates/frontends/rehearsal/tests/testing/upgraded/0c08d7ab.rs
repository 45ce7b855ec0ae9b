//! The Rust examples of the README and the guides.

use std::{collections::BTreeSet, error::Error};

use rehearsal::guest::{Shared, kafka::Consumer, time::sleep};
const BILLED: Shared<BTreeSet<i64>> = Shared::new("billed");
use rehearsal::{Scenario, build::*};

/// Your code. If it commits before the `for` loop instead, the test fails.
async fn billing() -> Result<(), Box<dyn Error>> {
    let properties = [
        ("group.id", "billing"),
        ("auto.offset.reset", "earliest"),
        ("max.poll.interval.ms", "30000"),
        ("max.poll.records", "10"),
    ];
    let orders = Consumer::subscribe("orders", &properties)?;
    loop {
        let records = orders.poll(secs(1)).await?;
        for record in records {
            sleep(millis(600)).await;
            BILLED.with(|billed| billed.insert(record.offset));
        }
        orders.commit().await.ok();
    }
}

#[test]
fn every_order_is_billed() -> Result<(), Box<dyn Error>> {
    let orders = produce("orders").rate(1).batches(150).delivery_timeout(secs(300));
    let scenario = Scenario::builder("billing")
        .duration(secs(300))
        .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(orders))
        .guest_server("billing", billing)
        .final_check(|| BILLED.with(|billed| assert_eq!(billed.len(), 150)))
        .build()?;
    scenario.chaos().seeds(1..=5).assert_holds();
    Ok(())
}

#[test]
fn orders_survive_a_broker() -> Result<(), Box<dyn Error>> {
    let orders = topic("orders").replication_factor(3).min_insync_replicas(2);
    let scenario = Scenario::builder("orders-survive-a-broker")
        .duration(secs(30))
        .cluster(cluster().controllers(3).brokers(3).topic(orders))
        .client(client("shop").does(produce("orders").rate(20).acks(Acks::All)))
        .step(kill(leader("orders", 0)).at(secs(5)))
        .expect(no_data_loss())
        .expect(max_outage(secs(15)))
        .build()?;
    scenario.seeds(1..=5).assert_holds();
    Ok(())
}

rehearsal::tests!("tests/testing/scenarios", seeds(1..=2));

#[test]
fn a_new_leader_is_elected() -> Result<(), Box<dyn Error>> {
    let scenario = Scenario::builder("step-by-step")
        .duration(secs(60))
        .cluster(cluster().controllers(3).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate(20)))
        .build()?;
    let mut sim = scenario.start(1)?; // seed 1
    sim.run_until(acked("shop").above(100))?;
    let dead = sim.kill(leader("orders", 0))?;
    sim.run_until(leader("orders", 0).is_not(dead))?;
    Ok(())
}

use rehearsal::guest::net::{TcpListener, TcpStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

async fn server() -> std::io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        stream.write_u8(42).await.ok();
    }
}

async fn ask() -> std::io::Result<u8> {
    TcpStream::connect("server:7000").await?.read_u8().await
}

#[test]
fn the_server_returns_after_a_crash() -> Result<(), Box<dyn Error>> {
    let scenario = Scenario::builder("crash")
        .duration(secs(10))
        .guest_server("server", server)
        .guest_client("client", || async {
            for expected in [Some(42), None, Some(42)] {
                sleep(secs(2)).await;
                assert_eq!(ask().await.ok(), expected);
            }
        })
        .step(kill("server").at(secs(3)).lasting(secs(2)))
        .build()?;
    scenario.seeds(1..=10).assert_holds();
    Ok(())
}

/// The example of `Sim`'s documentation.
#[test]
fn finish_returns_the_run() -> Result<(), Box<dyn Error>> {
    let scenario = Scenario::builder("step-by-step")
        .duration(secs(40))
        .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate(5)))
        .build()?;
    let mut sim = scenario.start(1)?;
    sim.run_until(acked("shop").above(10))?;
    let dead = sim.kill(leader("orders", 0))?;
    sim.run_until(leader("orders", 0).is_not(dead))?;
    assert_eq!(sim.finish().impact.outages[0].operation, "produce(shop)");
    Ok(())
}

/// The example of `Scenario`'s documentation.
#[test]
fn a_scenario_is_parsed() -> Result<(), rehearsal::ScenarioError> {
    let scenario = Scenario::parse(r#"
        name     = "a-leader-dies"
        duration = "20s"
        cluster  = { zookeeper = 3 }
        timeline = { steps = [{ id = "down", at = "5s", do = "kill", nodes = "zk.leader" }] }
        expect   = { finally = ["zk.quorum", "zk.leader is not victims(down)"] }
    "#)?;
    scenario.seeds(1..=3).assert_holds();
    Ok(())
}

fn broker_is_lost(longest_outage: u64) -> Result<Scenario, rehearsal::ScenarioError> {
    Scenario::builder("broker-is-lost")
        .duration(secs(30))
        .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate(5)))
        .step(kill(leader("orders", 0)).at(secs(5)))
        .expect(max_outage(secs(longest_outage)))
        .build()
}

/// What "Examine the results" in the guide describes: outages, record counts and the summary.
#[test]
fn a_passed_run_is_examined() -> Result<(), Box<dyn Error>> {
    let runs = broker_is_lost(15)?.seeds(3..=3).assert_holds();
    let run: &rehearsal::Run = &runs[0];
    assert_eq!(run.scenario, "broker-is-lost");
    assert_eq!(run.seed, 3);
    assert_eq!(run.verdict, rehearsal::Verdict::Pass);
    assert_eq!(run.fingerprint.len(), 16);
    assert!(run.violations.is_empty());
    assert!(run.inconclusive_reasons.is_empty());
    let outage: &rehearsal::results::Outage = &run.impact.outages[0];
    assert!((secs(1)..secs(15)).contains(&run.length_of(outage)));
    let shop: &rehearsal::results::ClientSummary = &run.clients[0];
    assert!(shop.acknowledged > 0);
    assert!(run.summary().contains("PASS"));
    Ok(())
}

/// `holds` returns a failure instead of panicking.
#[test]
fn a_failed_run_is_examined() -> Result<(), Box<dyn Error>> {
    let scenario = broker_is_lost(2)?.seeds(3..=3);
    let Err(failure) = scenario.holds() else { panic!("the outage is too long") };
    assert!(matches!(failure.kind(), rehearsal::FailureKind::Run(_)));
    assert_eq!(failure.seed(), Some(3));
    let run = failure.run().expect("a run failed");
    assert_eq!(run.verdict, rehearsal::Verdict::Fail);
    let again = scenario.run_unchecked()?;
    assert_eq!(run.violations[0].identity(), again[0].violations[0].identity());
    Ok(())
}
