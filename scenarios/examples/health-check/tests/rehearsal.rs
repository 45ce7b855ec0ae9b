//! Runs the health check as a guest, on the simulated network and clock.

use std::io;
use std::time::Duration;

use health_check::ping;
use rehearsal::build::*;
use rehearsal::guest::{Net, time};
use rehearsal::{Scenario, ScenarioError};

/// Because this guest returns a `Result`, the scenario passes only if the guest runs to completion.
async fn monitor(net: Net) -> io::Result<()> {
    for is_healthy in [true, false, true] {
        let stream = net.connect(&net.brokers()[0]).await?;
        let response = time::timeout(Duration::from_secs(3), ping(stream)).await;
        assert_eq!(matches!(response, Ok(Ok(()))), is_healthy);
        net.log(format!("healthy: {is_healthy}"));
        time::sleep(Duration::from_secs(20)).await;
    }
    Ok(())
}

#[test]
fn a_paused_broker_is_not_healthy() -> Result<(), ScenarioError> {
    let scenario = Scenario::builder("paused-broker")
        .duration(secs(80))
        .cluster(cluster().controllers(1).brokers(1))
        .step(pause("kafka-1").at(secs(15)..=secs(18)).lasting(secs(20)))
        .build()?;
    scenario.guest("monitor", monitor).seeds(1..=3).assert_holds();
    Ok(())
}
