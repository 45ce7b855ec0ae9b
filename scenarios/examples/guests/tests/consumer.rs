//! A consumer that commits before it has stored its results loses them when it crashes.

use std::collections::BTreeSet;

use rehearsal::guest::kafka::{Consumer, KafkaError, Producer};
use rehearsal::guest::{Shared, now, reached};
use rehearsal::{Scenario, build::*};
use tokio::time::sleep;

/// Stands in for the databases of the two services.
#[derive(Default)]
struct Database {
    orders: BTreeSet<String>,
    invoices: BTreeSet<String>,
}

const DATABASE: Shared<Database> = Shared::new("database");

async fn billing(commits_first: bool) -> Result<(), KafkaError> {
    let properties = [
        ("group.id", "billing"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("session.timeout.ms", "10000"),
        // This also limits the wait for a JoinGroup response from a broker that has lost power.
        ("max.poll.interval.ms", "30000"),
    ];
    let consumer = Consumer::subscribe("orders", &properties)?;
    loop {
        let records = consumer.poll(secs(1)).await?;
        if records.is_empty() {
            continue;
        }
        // After a failed commit, the records are delivered again, which is harmless.
        if commits_first {
            consumer.commit().await.ok();
        }
        for record in records {
            store_invoice(String::from_utf8_lossy(&record.value).into_owned()).await;
        }
        consumer.commit().await.ok();
    }
}

async fn store_invoice(order: String) {
    sleep(millis(200)).await;
    if !DATABASE.with(|database| database.invoices.insert(order)) {
        reached("an order is delivered twice");
    }
}

async fn shop() -> Result<(), KafkaError> {
    let producer = Producer::new("orders", &[("delivery.timeout.ms", "40000")])?;
    for number in (1..).take_while(|_| now() < secs(60)) {
        let order = format!("order-{number}");
        if producer.send(None, order.as_bytes()).await.is_ok() {
            DATABASE.with(|database| database.orders.insert(order));
        }
        sleep(millis(500)).await;
    }
    Ok(())
}

fn every_order_has_an_invoice(database: &mut Database) {
    let missing = Vec::from_iter(database.orders.difference(&database.invoices));
    assert!(missing.is_empty(), "no invoice for {missing:?}");
}

fn scenario(commits_first: bool) -> Scenario {
    let orders = topic("orders").partitions(2).replication_factor(3).min_insync_replicas(2);
    let kafka = cluster().controllers(1).brokers(3).topic(orders);
    Scenario::builder("billing")
        .duration(secs(140))
        .cluster(kafka.kafka_config("offsets.topic.num.partitions", 1))
        .guest_server("billing-1", move || billing(commits_first))
        .guest_server("billing-2", move || billing(commits_first))
        .guest_client("shop", shop)
        .final_check(|| DATABASE.with(every_order_has_an_invoice))
        .expect(sometimes("an order is delivered twice"))
        .build()
        .expect("the scenario is valid")
        .chaos()
}

#[test]
fn the_buggy_consumer_loses_an_order() {
    let failure = scenario(true).seeds(1..=200).holds().expect_err("it commits too early");
    println!("{failure:#}");
    assert!(failure.to_string().contains("no invoice"));
    assert!(matches!(failure.shrunk_steps(), Some(1..=5)));
}

#[test]
fn the_fixed_consumer_passes() {
    scenario(false).seeds(1..=50).assert_holds();
}
