//! A fetch session with one broker (KIP-227): after a full request, further requests contain only
//! the partitions whose position has changed.

use kafka_wire::fetch::{FetchPartition, FetchRequest, ForgottenPartition};
use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::messages::TopicName;
use kafka_wire::{Partitions, error};
use machine::{SortedMap, SortedSet};

use crate::ConsumerConfig;

/// `max.partition.fetch.bytes`
const PARTITION_BYTES_MAX: i32 = 1 << 20;

/// `fetch.max.bytes`
const BYTES_MAX: i32 = 50 << 20;

#[derive(Debug, Default)]
pub struct FetchSessionHandler {
    id: i32,
    /// The session epoch; 0 for a full fetch request.
    epoch: i32,
    /// The topic id that the session uses; `ZERO` if it identifies the topic by name.
    topic_id: Uuid,
    /// All partitions to fetch from this broker.
    partitions: SortedSet<i32>,
    /// The partitions that the next request must contain.
    changed: SortedSet<i32>,
    /// The partitions in the broker's session, with the offsets of the last request.
    session_partitions: SortedMap<i32, Offset>,
    /// The partitions to remove from the broker's session.
    to_forget: SortedSet<i32>,
    is_in_flight: bool,
}

impl FetchSessionHandler {
    /// Adds a partition, or records that its position has changed.
    pub fn add(&mut self, partition: i32) {
        self.partitions.insert(partition);
        self.changed.insert(partition);
        self.to_forget.remove(&partition);
    }

    pub fn remove(&mut self, partition: i32) {
        self.partitions.remove(&partition);
        self.changed.remove(&partition);
        if self.session_partitions.remove(&partition).is_some() {
            self.to_forget.insert(partition);
        }
    }

    /// Whether there are partitions to fetch and no request is in flight.
    pub fn is_idle(&self) -> bool {
        !self.is_in_flight && !self.partitions.is_empty()
    }

    /// The fetch offset of this partition in the last request.
    pub fn fetch_offset(&self, partition: i32) -> Option<Offset> {
        self.session_partitions.get(&partition).copied()
    }

    /// The next request; `position` returns the offset and the leader epoch of a partition.
    pub fn build_request(
        &mut self,
        topic: &TopicName,
        topic_id: Uuid,
        config: &ConsumerConfig,
        position: impl Fn(i32) -> Option<(Offset, LeaderEpoch)>,
    ) -> FetchRequest {
        let mut forgotten: Vec<i32> = std::mem::take(&mut self.to_forget).into_iter().collect();
        if std::mem::replace(&mut self.topic_id, topic_id) != topic_id {
            self.epoch = 0;
        }
        if self.epoch == 0 {
            self.changed.clone_from(&self.partitions);
            self.session_partitions.clear();
            forgotten.clear();
        }
        let mut partitions = Partitions::new();
        for &partition in &self.changed {
            let Some((offset, epoch)) = position(partition) else { continue };
            self.session_partitions.insert(partition, offset);
            partitions.push(FetchPartition {
                topic: topic.clone(),
                partition,
                current_leader_epoch: epoch,
                fetch_offset: offset,
                log_start_offset: Offset::UNKNOWN,
                max_bytes: PARTITION_BYTES_MAX,
                last_fetched_epoch: LeaderEpoch::UNKNOWN,
                topic_id,
            });
        }
        self.changed.clear();
        self.is_in_flight = true;
        let forgotten = forgotten.into_iter().map(|partition| ForgottenPartition {
            topic: topic.clone(),
            topic_id,
            partition,
        });
        FetchRequest {
            max_wait_ms: i32::try_from(config.fetch_wait_max.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            isolation_level: config.read_committed.into(),
            max_bytes: BYTES_MAX,
            session_id: self.id,
            session_epoch: self.epoch,
            partitions,
            forgotten: forgotten.collect(),
            rack: config.rack.clone().map(Into::into),
            replica_id: BrokerId::NONE,
            replica_epoch: BrokerEpoch::UNKNOWN,
        }
    }

    /// Handles the session fields of a response. After a session error, the next request starts a
    /// new session.
    pub fn handle_response(&mut self, error: i16, id: i32) {
        self.is_in_flight = false;
        if error != error::NONE {
            if error == error::FETCH_SESSION_ID_NOT_FOUND {
                self.id = 0;
            }
            self.epoch = 0;
        } else if id == 0 {
            // The broker did not create a session: continue with full requests.
            self.id = 0;
            self.epoch = 0;
        } else {
            self.id = id;
            self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        }
    }

    /// Handles a failed request: the next request starts a new session.
    pub fn handle_error(&mut self) {
        self.is_in_flight = false;
        self.epoch = 0;
    }
}
