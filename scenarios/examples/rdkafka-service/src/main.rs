//! Writes an invoice for each order.
//!
//! Bug: a delivery error is only logged, and the order's offset is committed anyway.
//! Fix (`--fixed`): exit with the error, so that the order is consumed again after a restart.

use std::env;
use std::error::Error;

use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;
use rdkafka::{ClientConfig, Message};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let fixed = env::args().any(|argument| argument == "--fixed");
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", env::var("KAFKA_BOOTSTRAP_SERVERS")?);
    let producer: FutureProducer = config.create()?;
    let consumer: StreamConsumer = config
        .set("group.id", "billing")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.offset.store", "false")
        .create()?;

    consumer.subscribe(&["orders"])?;
    loop {
        let order = consumer.recv().await?;
        let invoice = FutureRecord::to("invoices")
            .key(order.key().unwrap_or_default())
            .payload(order.payload().unwrap_or_default());
        if let Err((error, _)) = producer.send(invoice, Timeout::Never).await {
            eprintln!("cannot write an invoice: {error}");
            if fixed {
                return Err(error.into());
            }
        }
        consumer.store_offset_from_message(&order)?;
    }
}
