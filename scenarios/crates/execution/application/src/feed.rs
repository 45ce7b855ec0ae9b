//! Supplies records to the producers that feed the application. Each producer writes to one topic.

use std::sync::{Arc, Mutex};

use kafka_client::{Samples, partition_for_key};
use kafka_wire::record_batch::BatchBuilder;
use machine::{Duration, Instant};

use crate::input::{InputMessage, InputSource};

/// What one producer sends.
pub struct Feed {
    pub count: u64,
    pub records: Arc<dyn Samples>,
}

/// A sequence of inputs. The producers of its topics take turns to send them in order.
#[derive(Debug)]
pub struct InputSequence {
    source: Arc<InputSource>,
    ids: Arc<[u64]>,
    /// The number of inputs sent so far, and the time of the last one.
    progress: Mutex<(usize, Instant)>,
}

impl InputSequence {
    pub(crate) fn new(source: Arc<InputSource>, ids: Arc<[u64]>) -> Arc<Self> {
        Arc::new(Self { source, ids, progress: Mutex::default() })
    }

    pub fn feed(self: &Arc<Self>, topic: &str) -> Feed {
        let mut indexes = Vec::from_iter(0..self.ids.len());
        indexes.retain(|index| self.source.topic(self.ids[*index]) == topic);
        let count = indexes.len() as u64;
        Feed { count, records: Arc::new(TopicInputs { sequence: self.clone(), indexes }) }
    }
}

/// The inputs of a sequence that go to one topic.
#[derive(Debug)]
struct TopicInputs {
    sequence: Arc<InputSequence>,
    indexes: Vec<usize>,
}

impl TopicInputs {
    fn id(&self, send: u64) -> u64 {
        self.sequence.ids[self.indexes[send as usize]]
    }
}

impl Samples for TopicInputs {
    fn partition(&self, send: u64, partitions: usize) -> i32 {
        self.sequence.source.partition(self.id(send), partitions)
    }

    fn append(&self, send: u64, timestamp_ms: i64, batch: &mut BatchBuilder) {
        let message = self.sequence.source.message(self.id(send));
        append(&message.expect("the sequence was checked"), timestamp_ms, batch);
    }

    fn delayed_until(&self, send: u64, interval: Duration, now: Instant) -> Option<Instant> {
        let index = self.indexes[send as usize];
        if index == send as usize {
            // All earlier inputs are this producer's own, so it sets the pace.
            return None;
        }
        let (sent, last_at) = *self.sequence.progress.lock().expect("a run has one thread");
        let due_at = if sent < index { now + interval } else { last_at + interval };
        if due_at > now { Some(due_at) } else { None }
    }

    fn on_send(&self, now: Instant) {
        let mut progress = self.sequence.progress.lock().expect("a run has one thread");
        let (sent, _) = *progress;
        *progress = (sent + 1, now);
    }
}

#[derive(Debug)]
struct PreloadedRecords(Vec<InputMessage>);

impl Feed {
    pub(crate) fn preloaded(messages: Vec<InputMessage>) -> Self {
        Self { count: messages.len() as u64, records: Arc::new(PreloadedRecords(messages)) }
    }
}

impl Samples for PreloadedRecords {
    fn partition(&self, send: u64, partitions: usize) -> i32 {
        partition_for_key(&self.0[send as usize].key, partitions)
    }

    fn append(&self, send: u64, timestamp_ms: i64, batch: &mut BatchBuilder) {
        append(&self.0[send as usize], timestamp_ms, batch);
    }
}

fn append(message: &InputMessage, timestamp_ms: i64, batch: &mut BatchBuilder) {
    let InputMessage { key, value, headers } = message;
    let headers = Vec::from_iter(headers.iter().map(|(name, value)| [name.as_bytes(), value]));
    batch.push_with_headers(timestamp_ms, Some(key), value.as_deref(), &headers);
}
