//! Contacts the transaction coordinator before a leader appends a transaction's first batch to a
//! partition (`AddPartitionsToTxnManager`, KIP-890). The request verifies that the partition is in
//! the transaction or, with transaction version 2, adds it. At most one request per coordinator is
//! in flight.

use kafka_wire::id::{BrokerId, ProducerIdAndEpoch, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::{Response, error};
use m::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use machine::{Conn, Input, Instant, SortedMap};

use crate::channel_manager::ChannelManager;
use crate::config::KafkaConfig;
use crate::coordinator::internal_topic::partition_count;
use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::replica::RequestId;
use crate::topic_names::{TRANSACTION_STATE, partition_for};
use crate::wire_lists::group_by_topic;

/// A verification to send to a coordinator on behalf of a client request.
#[derive(Clone, Debug)]
pub struct Verification {
    pub transactional_id: m::TransactionalId,
    pub producer: ProducerIdAndEpoch,
    pub partitions: Vec<TopicPartition>,
    /// True with transaction version 2, where the coordinator adds the partitions instead of
    /// verifying them.
    pub adds_partitions: bool,
}

/// The error code of each partition.
pub type VerificationResult = SortedMap<TopicPartition, i16>;

pub struct AddPartitionsToTxnManager {
    channels: ChannelManager,
    listener: String,
    topic_partitions: i32,
    /// Queued verifications, each with its earliest send time.
    waiting: Vec<(RequestId, Verification, Instant)>,
    in_flight: SortedMap<BrokerId, Vec<(RequestId, Verification)>>,
    completed: Vec<(RequestId, VerificationResult)>,
    /// The earliest send time in `waiting` that was still in the future at the last poll.
    next_attempt: Option<Instant>,
}

impl Verification {
    fn to_transaction(&self) -> AddPartitionsToTxnTransaction {
        let topics =
            group_by_topic(self.partitions.iter().map(|name| (name.clone(), name.partition)));
        let topics = topics.map(|(name, partitions)| AddPartitionsToTxnTopic { name, partitions });
        AddPartitionsToTxnTransaction {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer.id.into(),
            producer_epoch: self.producer.epoch,
            verify_only: !self.adds_partitions,
            topics: topics.collect(),
        }
    }

    fn failed(&self, code: i16) -> VerificationResult {
        self.partitions.iter().map(|partition| (partition.clone(), code)).collect()
    }

    fn result_in(&self, response: &m::AddPartitionsToTxnResponse) -> VerificationResult {
        let mut result = self.failed(error::NETWORK_EXCEPTION);
        let own = response.results_by_transaction.iter();
        let own = own.filter(|result| result.transactional_id == self.transactional_id);
        for topic in own.flat_map(|result| &result.topic_results) {
            for partition_result in &topic.results_by_partition {
                let name =
                    TopicPartition::new(topic.name.as_str(), partition_result.partition_index);
                result.insert(name, partition_result.partition_error_code);
            }
        }
        result
    }
}

impl AddPartitionsToTxnManager {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            channels: ChannelManager::for_transactions(config, "add-partitions"),
            listener: config.inter_broker_listener.clone(),
            topic_partitions: config.transaction.topic_partitions,
            waiting: Vec::new(),
            in_flight: SortedMap::new(),
            completed: Vec::new(),
            next_attempt: None,
        }
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.channels.owns(conn)
    }

    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.in_flight.is_empty() && self.completed.is_empty()
    }

    pub fn wake_at(&self) -> Option<Instant> {
        if self.is_idle() {
            return None;
        }
        Instant::earliest([self.channels.wake_at(), self.next_attempt])
    }

    pub fn add(&mut self, request: RequestId, verification: Verification, not_before: Instant) {
        self.waiting.push((request, verification, not_before));
    }

    /// Handles connection events and timeouts.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let mut responses = Vec::new();
        self.channels.handle(input, cx, &mut responses);
        for (broker, _, response) in responses {
            let Response::AddPartitionsToTxn(response) = response else { continue };
            for (request, verification) in self.in_flight.remove(&broker).unwrap_or_default() {
                self.completed.push((request, verification.result_in(&response)));
            }
        }
        let failed = self.in_flight.extract_if(|to, _| self.channels.queued(*to) == Some(0));
        for (broker, requests) in failed.collect::<Vec<_>>() {
            // The broker may restart with a different address.
            self.channels.remove_broker(broker, cx);
            for (request, verification) in requests {
                self.completed.push((request, verification.failed(error::NETWORK_EXCEPTION)));
            }
        }
    }

    /// Sends the verifications that are due. Returns the requests whose verification has completed.
    pub fn poll(
        &mut self,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> Vec<(RequestId, VerificationResult)> {
        let now = cx.now();
        let mut batches: SortedMap<BrokerId, Vec<(RequestId, Verification)>> = SortedMap::new();
        for (request, verification, not_before) in std::mem::take(&mut self.waiting) {
            let Some((leader, address)) =
                self.coordinator(&verification.transactional_id, metadata)
            else {
                self.completed
                    .push((request, verification.failed(error::COORDINATOR_NOT_AVAILABLE)));
                continue;
            };
            let mut batch = batches.get(&leader).into_iter().flatten();
            let is_duplicate =
                batch.any(|(_, queued)| queued.transactional_id == verification.transactional_id);
            if not_before > now || is_duplicate || self.in_flight.contains_key(&leader) {
                self.waiting.push((request, verification, not_before));
                continue;
            }
            if self.channels.queued(leader).is_none() {
                self.channels.add_broker(leader, address);
            }
            batches.entry(leader).or_default().push((request, verification));
        }
        for (leader, batch) in batches {
            let transactions =
                batch.iter().map(|(_, verification)| verification.to_transaction()).collect();
            let request = m::AddPartitionsToTxnRequest::default().with_transactions(transactions);
            self.channels.send_request(leader, request.into(), cx);
            self.in_flight.insert(leader, batch);
        }
        self.next_attempt = self.waiting.iter().map(|(.., at)| *at).filter(|at| *at > now).min();
        std::mem::take(&mut self.completed)
    }

    fn coordinator(&self, id: &str, metadata: &MetadataCache) -> Option<(BrokerId, String)> {
        let count = partition_count(TRANSACTION_STATE, self.topic_partitions, metadata);
        let leader =
            metadata.partition_metadata(TRANSACTION_STATE, partition_for(id, count))?.leader;
        Some((leader, metadata.broker_address(leader, &self.listener)?))
    }

    /// Drops all verifications, because their client connections are closed.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.channels.close_all(cx);
        self.waiting.clear();
        self.in_flight.clear();
        self.completed.clear();
    }
}
