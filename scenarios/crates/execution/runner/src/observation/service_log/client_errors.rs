//! Records the errors that clients report, so that an outage can name them.

use kafka_client::event::RequestFailure;
use kafka_wire::release::KafkaRelease;
use locales::Phrase;
use machine::{Duration, Instant, SortedMap};
use report::time::{Period, duration};
use world::NodeId;

/// A client retries many times a second, so equal errors this close together share an entry.
const BURST_GAP: Duration = Duration::from_millis(500);
/// The number of recent entries that are searched for an equal error.
const INTERLEAVED_MAX: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ClientError {
    Kafka(RequestFailure),
    ZooKeeper(Phrase),
}

#[derive(Debug)]
struct Burst {
    error: ClientError,
    first: Instant,
    last: Instant,
}

#[derive(Debug, Default)]
pub(super) struct ClientErrorLog(SortedMap<NodeId, Vec<Burst>>);

impl ClientErrorLog {
    pub fn add(&mut self, client: NodeId, error: ClientError, now: Instant) {
        let bursts = self.0.entry(client).or_default();
        match bursts
            .iter_mut()
            .rev()
            .take(INTERLEAVED_MAX)
            .find(|burst| burst.error == error && now <= burst.last + BURST_GAP)
        {
            Some(burst) => burst.last = now,
            None => bursts.push(Burst { error, first: now, last: now }),
        }
    }

    /// The distinct errors of a client in a period, in order.
    pub fn during(&self, client: NodeId, period: Period, release: &KafkaRelease) -> Vec<String> {
        let mut errors = Vec::new();
        for Burst { error, first, last } in self.0.get(&client).into_iter().flatten() {
            let from = duration(first.as_micros());
            if !period.overlaps(Period { from, to: Some(duration(last.as_micros())) }) {
                continue;
            }
            let text = match error {
                ClientError::Kafka(failure) => failure.message(release).to_string(),
                ClientError::ZooKeeper(reason) => reason.english().to_owned(),
            };
            if !errors.contains(&text) {
                errors.push(text);
            }
        }
        errors
    }
}
