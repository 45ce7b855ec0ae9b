//! The tests that the README and the guide show. A test of the documents compares the two.

use rehearsal::{Scenario, ScenarioError, build::*};

#[test]
fn orders_survive_a_broker() -> Result<(), ScenarioError> {
    let orders = topic("orders").replication_factor(3).min_insync_replicas(2);
    let scenario = Scenario::builder("orders-survive-a-broker")
        .duration("30s")
        .cluster(cluster().controllers(3).brokers(3).topic(orders))
        .client(client("shop").does(produce("orders").rate("20/s").acks("all")))
        .step(kill("leader(orders-0)").id("down").at("5s"))
        .expect(outage("produce(shop)").begins("down..down + 1s").ends("<= down + 15s"))
        .expect(finally("lost(orders) = 0"))
        .build()?;
    scenario.seeds(1..=5).assert_holds();
    Ok(())
}

#[test]
fn a_new_leader_is_elected() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = Scenario::builder("step-by-step")
        .duration("60s")
        .cluster(cluster().controllers(3).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate("20/s")))
        .build()?;
    let mut sim = scenario.start(1)?; // seed 1
    sim.run_until("acked(shop) > 100")?;
    sim.kill("leader(orders-0)");
    sim.run_until("leader(orders-0) is up and leader-epoch(orders-0) > 0")?;
    assert_eq!(sim.finish().verdict, rehearsal::Verdict::Pass);
    Ok(())
}
