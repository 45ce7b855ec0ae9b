//! The producers and the consumer, which also check that the partition makes progress.

use std::ops::Range;
use std::time::Duration;

use rehearsal::build::millis;
use rehearsal::guest::rand::{Rng, thread_rng};
use rehearsal::guest::{Shared, now};
use tokio::time::sleep;

use super::cluster::CLUSTER;
use super::message::Message;
use super::partition::BROKERS;
use super::transport::{UnstablePeriod, broker_name, call};
use crate::support::history::seconds;
use crate::support::message::Value;

/// How long a client may wait while the leader and a follower can work.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(2_500);
const FIRST_VALUE: Value = 100;

const SENT_RECORDS: Shared<u64> = Shared::new("sent records");

/// Produces until a record is acknowledged after `faults_end`. No record is sent twice.
pub(super) async fn run_producer(unstable: UnstablePeriod, faults_end: Duration) {
    CLUSTER.with(|cluster| cluster.active_producers += 1);
    let mut leader = LeaderGuess::default();
    let mut acknowledged_at = Duration::ZERO;
    while acknowledged_at < faults_end {
        let value = SENT_RECORDS.with(|sent| {
            *sent += 1;
            FIRST_VALUE + *sent
        });
        if leader.call(10..120, &Message::Produce(value)).await.is_some() {
            acknowledged_at = now();
        }
        let since = acknowledged_at.max(unstable.end);
        // Shrinking tells panics apart by their place, so it cannot turn one into another.
        assert!(
            now() < since + PROGRESS_TIMEOUT,
            "no progress. No record of this producer has been acknowledged since {} s, although \
             the leader and a follower are available: {}",
            seconds(since),
            CLUSTER.with(|cluster| cluster.summary())
        );
    }
    CLUSTER.with(|cluster| cluster.active_producers -= 1);
}

/// Consumes until the producers have finished, and the whole cluster has caught up with them.
pub(super) async fn run_consumer() {
    let mut leader = LeaderGuess::default();
    let mut offset = 0;
    let mut producing_at = now();
    loop {
        let is_producing = CLUSTER.with(|cluster| cluster.active_producers > 0);
        let pause = if is_producing { 50..200 } else { 1..20 };
        if let Some(Message::Consumed(records)) =
            leader.call(pause, &Message::Consume(offset)).await
        {
            offset += records.len();
        }
        if CLUSTER.with(|cluster| cluster.active_producers > 0) {
            producing_at = now();
            continue;
        }

        let end = CLUSTER.with(|cluster| cluster.committed_offset());
        let lagging = CLUSTER.with(|cluster| cluster.lagging_broker());
        if offset >= end && lagging.is_none() {
            CLUSTER.with(|cluster| cluster.is_finished = true);
            return;
        }
        if now() < producing_at + PROGRESS_TIMEOUT {
            continue;
        }
        let summary = CLUSTER.with(|cluster| cluster.summary());
        match lagging {
            Some(id) => panic!(
                "no progress. All faults have ended, but broker-{id} has not caught up. It must \
                 be in the ISR, with the high watermark {end}: {summary}"
            ),
            None => {
                panic!("no progress. The consumer has read {offset} of {end} records: {summary}")
            }
        }
    }
}

/// A client stays with a broker until a request fails, so it may be talking to a replaced leader.
#[derive(Default)]
struct LeaderGuess {
    failures: usize,
}

impl LeaderGuess {
    /// Sends a request after a random pause, and returns the reply unless it is an error.
    async fn call(&mut self, pause_ms: Range<u64>, request: &Message) -> Option<Message> {
        sleep(millis(thread_rng().gen_range(pause_ms))).await;
        let broker = broker_name(BROKERS[self.failures % BROKERS.len()]);
        let reply =
            call(&broker, request).await.filter(|reply| !matches!(reply, Message::Error(_)));
        if reply.is_none() {
            self.failures += 1;
        }
        reply
    }
}
