//! The tests shown in the guides. A documentation test checks that the examples match this file.

use std::{collections::BTreeSet, error::Error};

use rehearsal::guest::{Shared, kafka::Consumer};
use rehearsal::{Scenario, build::*};

/// Stands in for a database.
const BILLED: Shared<BTreeSet<i64>> = Shared::new("billed");

/// Your code. If it commits before the `for` loop instead, the test fails.
async fn billing() -> Result<(), Box<dyn Error>> {
    let properties = [
        ("group.id", "billing"),
        ("auto.offset.reset", "earliest"),
        ("session.timeout.ms", "10000"),
    ];
    let orders = Consumer::subscribe("orders", &properties)?;
    loop {
        let records = orders.poll(secs(1)).await?;
        for record in records {
            BILLED.with(|billed| billed.insert(record.offset));
        }
        orders.commit().await.ok();
    }
}

#[test]
fn every_order_is_billed() -> Result<(), Box<dyn Error>> {
    Scenario::builder("billing")
        .duration(secs(60))
        .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
        .client(client("shop").does(produce("orders").rate(1).batches(20)))
        .guest_server("billing", billing)
        .final_check(|| BILLED.with(|billed| assert_eq!(billed.len(), 20)))
        .build()?
        .search()?;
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
use tokio::time::sleep;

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
