//! A Kafka producer and consumer for guests, with the property names, defaults and semantics of the
//! Java clients of the cluster's version. `bootstrap.servers` defaults to all brokers.
//!
//! They are for protocols and teaching. Test a service that uses `rdkafka` as an `application`.
//!
//! ```no_run
//! use std::time::Duration;
//! use rehearsal::guest::kafka::{Consumer, KafkaError, Producer};
//!
//! async fn billing() -> Result<(), KafkaError> {
//!     let orders = Consumer::subscribe("orders", &[("group.id", "billing")])?;
//!     let invoices = Producer::new("invoices", &[("acks", "all")])?;
//!     loop {
//!         for order in orders.poll(Duration::from_secs(1)).await? {
//!             invoices.send(order.key.as_deref(), &order.value).await?;
//!         }
//!     }
//! }
//! ```
//!
//! `no_data_loss` and `lost` cover the records that brokers acknowledge to guests. The simulator
//! does not observe what guests receive or how long they wait, so `no_duplicates`, `max_outage` and
//! `no_outages` cannot pass in a scenario with guests. Assert those properties in your own code.

mod config;

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use ::guest::{Call, Client, ClientHandle, Payload, describe_result, time};
use kafka_client::{EmbeddedConsumer, EmbeddedProducer};
#[doc(inline)]
pub use kafka_client::{KafkaError, Record, RecordMetadata};
#[doc(inline)]
pub use kafka_wire::error::ErrorCode;
use machine::{Context, Input, Instant, SortedMap};
use world::guests::GuestEvent;

use super::clients::{CALL_TIME_MIN, report_events, timeout_of};

/// A producer for one topic (`KafkaProducer`). Dropping it abandons its unacknowledged records.
pub struct Producer {
    client: ClientHandle<ProducerClient>,
    topic: String,
}

impl Producer {
    /// Creates a producer in the calling guest.
    ///
    /// # Errors
    /// A property is invalid or not supported. Transactions and `acks=0` are not supported.
    #[track_caller]
    pub fn new(topic: &str, properties: &[(&str, &str)]) -> Result<Self, KafkaError> {
        let producer = EmbeddedProducer::new(config::producer(topic, properties)?);
        ::guest::produce_to(topic);
        Ok(Self { client: ClientHandle::start(ProducerClient(producer)), topic: topic.to_owned() })
    }

    /// Sends a record in a batch of its own, and waits for the acknowledgement. The key selects the
    /// same partition as in Java; records without a key use all partitions in turn.
    ///
    /// Concurrent calls are queued in the order in which they are first polled. Cancelling a call
    /// does not withdraw its record.
    ///
    /// # Errors
    /// `max.block.ms`, `delivery.timeout.ms` or `retries` is exhausted, or the broker rejects the
    /// record. The record may have been stored nevertheless.
    #[track_caller]
    pub fn send(
        &self,
        key: Option<&[u8]>,
        value: &[u8],
    ) -> impl Future<Output = Result<RecordMetadata, KafkaError>> {
        let sent = async move {
            let number = self.client.update(|client| client.0.send(key, value));
            self.client.wait(move |client| client.0.take_result(number)).await
        };
        Call::new("send to", &self.topic).run(sent, move |result| match result {
            Ok(RecordMetadata { partition, offset, .. }) => {
                Some(format!("{} has offset {offset} in partition {partition}", Payload(value)))
            }
            Err(_) => describe_result(result),
        })
    }
}

/// A consumer of one topic (`KafkaConsumer`). It sends heartbeats in the background, but fetches,
/// rebalances and commits automatically only in [`Self::poll`]. As in Java, calls to `poll` and
/// `commit` must not overlap.
///
/// Dropping it without [`Self::close`] looks like a crash to its group.
pub struct Consumer {
    client: ClientHandle<ConsumerClient>,
    topic: String,
    /// For reports: the last offset that `poll` has returned from each partition.
    polled: Mutex<SortedMap<i32, i64>>,
}

impl Consumer {
    /// Creates a consumer in the calling guest. Without `group.id`, it reads all partitions.
    ///
    /// # Errors
    /// A property is invalid or not supported, or the group is also used for another topic or by a
    /// client of the scenario.
    #[track_caller]
    pub fn subscribe(topic: &str, properties: &[(&str, &str)]) -> Result<Self, KafkaError> {
        let consumer = EmbeddedConsumer::new(config::consumer(topic, properties)?);
        let client = ClientHandle::start(ConsumerClient(consumer));
        Ok(Self { client, topic: topic.to_owned(), polled: Mutex::default() })
    }

    /// Returns up to `max.poll.records` records, or none after `timeout`, which is at least 1 ms.
    /// This method is cancel safe: positions advance only for the records that it returns.
    ///
    /// # Errors
    /// The consumer is closed, is in another call, or has had a fatal error such as being fenced.
    #[track_caller]
    pub fn poll(&self, timeout: Duration) -> impl Future<Output = Result<Vec<Record>, KafkaError>> {
        let call = Call::new("poll", &self.topic).cancel_safe();
        call.run(self.poll_now(timeout), |result| match result {
            Ok(records) => {
                self.polled().extend(records.iter().map(|it| (it.partition, it.offset)));
                describe_records(records)
            }
            Err(_) => describe_result(result),
        })
    }

    async fn poll_now(&self, timeout: Duration) -> Result<Vec<Record>, KafkaError> {
        let begun = self.client.update(|client| client.0.begin_poll(timeout_of(timeout)));
        let _call = self.guard_call(begun).await?;
        self.client.wait(|client| client.0.take_records()).await
    }

    /// Commits the positions after the records that `poll` has returned (`commitSync`). Partitions
    /// that a later `poll` has revoked are left out.
    ///
    /// # Errors
    /// [`KafkaError::CommitFailed`], [`KafkaError::RebalanceInProgress`], or
    /// [`KafkaError::TimedOut`] after 60 s of retries. The consumer can continue to poll after
    /// these. Also fails like [`Self::poll`], and without `group.id`.
    #[track_caller]
    pub fn commit(&self) -> impl Future<Output = Result<(), KafkaError>> {
        Call::new("commit", &self.topic).run(self.commit_now(), |result| match result {
            Ok(()) => Some(self.describe_commit()),
            Err(_) => describe_result(result),
        })
    }

    fn polled(&self) -> MutexGuard<'_, SortedMap<i32, i64>> {
        self.polled.lock().expect("nothing panics under this lock")
    }

    fn describe_commit(&self) -> String {
        let assignment = self.client.read(|client| client.0.assignment());
        let mut polled = self.polled();
        polled.retain(|partition, _| assignment.contains(partition));
        let parts = polled
            .iter()
            .map(|(partition, last)| format!("through offset {last} of partition {partition}"));
        Vec::from_iter(parts).join(", ")
    }

    async fn commit_now(&self) -> Result<(), KafkaError> {
        let begun = self.client.update(|client| client.0.begin_commit());
        let call = self.guard_call(begun).await?;
        let result = self.client.wait(|client| client.0.commit_result()).await;
        drop(call);
        if result.is_err() {
            time::sleep(CALL_TIME_MIN).await;
        }
        result
    }

    /// The partitions that the consumer believes it owns, in ascending order.
    pub fn assignment(&self) -> Vec<i32> {
        self.client.update(|client| client.0.assignment())
    }

    /// Commits if `enable.auto.commit` is set, and leaves the group. Gives up after 30 s. A call in
    /// progress fails with [`KafkaError::Closed`].
    #[track_caller]
    pub fn close(&self) -> impl Future<Output = ()> {
        let closed = async {
            self.client.update(|client| client.0.close());
            self.client.wait(|client| client.0.has_stopped().then_some(())).await;
        };
        Call::new("close the consumer of", &self.topic).run(closed, |()| Some(String::new()))
    }

    async fn guard_call(&self, begun: Result<(), KafkaError>) -> Result<CallGuard<'_>, KafkaError> {
        if begun.is_err() {
            time::sleep(CALL_TIME_MIN).await;
        }
        begun.map(|()| CallGuard(&self.client))
    }
}

/// The offsets in each partition; `None` if there are no records.
fn describe_records(records: &[Record]) -> Option<String> {
    let runs = records.chunk_by(|first, second| first.partition == second.partition).map(|run| {
        let (first, last) = (&run[0], &run[run.len() - 1]);
        let offsets = match run.len() {
            1 => format!("offset {}", first.offset),
            _ => format!("offsets {} to {}", first.offset, last.offset),
        };
        format!("{offsets} of partition {}", first.partition)
    });
    (!records.is_empty()).then(|| Vec::from_iter(runs).join(", "))
}

/// Ends a consumer's call when its future completes or is cancelled.
struct CallGuard<'a>(&'a ClientHandle<ConsumerClient>);

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.0.update(|client| client.0.end_call());
    }
}

struct ProducerClient(EmbeddedProducer);

impl Client for ProducerClient {
    fn handle(&mut self, input: Input, cx: &mut Context<'_, GuestEvent>) {
        let events = self.0.handle(&input, cx);
        report_events(&events, cx);
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.wake_at()
    }
}

struct ConsumerClient(EmbeddedConsumer);

impl Client for ConsumerClient {
    fn handle(&mut self, input: Input, cx: &mut Context<'_, GuestEvent>) {
        let events = self.0.handle(&input, cx);
        report_events(&events, cx);
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.wake_at()
    }
}
