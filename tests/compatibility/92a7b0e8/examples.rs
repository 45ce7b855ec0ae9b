//! The Rust examples of the README and the guide.

use rehearsal::{Scenario, ScenarioError, build::*};

#[test]
fn orders_survive_a_broker() -> Result<(), ScenarioError> {
    let orders = topic("orders").replication_factor(3).min_insync_replicas(2);
    let scenario = Scenario::builder("orders-survive-a-broker")
        .duration(secs(30))
        .cluster(cluster().controllers(3).brokers(3).topic(orders))
        .client(client("shop").does(produce("orders").rate(20).acks(Acks::All)))
        .step(kill("leader(orders-0)").id("down").at(secs(5)))
        .expect(
            outage("produce(shop)")
                .begins(time_of("down")..=time_of("down") + secs(1))
                .ends_by(time_of("down") + secs(15)),
        )
        .expect(finally("lost(orders) = 0"))
        .build()?;
    scenario.seeds(1..=5).assert_holds();
    Ok(())
}

#[test]
fn a_new_leader_is_elected() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = Scenario::builder("step-by-step")
        .duration(secs(60))
        .cluster(cluster().controllers(3).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate(20)))
        .build()?;
    let mut sim = scenario.start(1)?; // seed 1
    sim.run_until("acked(shop) > 100")?;
    sim.kill("leader(orders-0)");
    sim.run_until("leader(orders-0) is up and leader-epoch(orders-0) > 0")?;
    assert_eq!(sim.finish().verdict, rehearsal::Verdict::Pass);
    Ok(())
}
