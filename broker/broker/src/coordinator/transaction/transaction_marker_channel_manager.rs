//! Sends the markers of decided transactions to the leaders of their partitions, until each has
//! committed them (`TransactionMarkerChannelManager`). A broker gets one request at a time.

use std::sync::Arc;

use kafka_wire::id::{BrokerId, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use kafka_wire::record_batch::EndTransactionMarker;
use kafka_wire::{Response, error};
use m::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use machine::{Duration, Input, Instant, SortedMap};

use super::transaction_metadata::TransactionMetadata;
use crate::channel_manager::ChannelManager;
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::topic_names::TRANSACTION_STATE;

/// The pause after a failure. Kafka has it only before it connects again.
const BACKOFF: Duration = Duration::from_millis(50);

pub struct TransactionMarkerChannelManager {
    pub channels: ChannelManager,
    listener: String,
    /// By transactional id.
    pending: SortedMap<Arc<str>, PendingMarkers>,
    /// Not later than the next attempt for any partition.
    next_attempt: Option<Instant>,
}

struct PendingMarkers {
    producer: ProducerIdAndEpoch,
    transaction_version: i16,
    marker: EndTransactionMarker,
    /// Those that do not have the marker yet.
    partitions: SortedMap<TopicPartition, MarkerDelivery>,
    /// When they are reported as written, at the earliest.
    complete_at: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MarkerDelivery {
    Due(Instant),
    InFlight(BrokerId),
}

impl TransactionMarkerChannelManager {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            channels: ChannelManager::for_transactions(config, "txn-marker-sender"),
            listener: config.inter_broker_listener.clone(),
            pending: SortedMap::new(),
            next_attempt: None,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([self.channels.wake_at(), self.next_attempt])
    }

    /// Without partitions, the transaction is only reported as written after a pause.
    pub fn add(
        &mut self,
        id: Arc<str>,
        transaction: &TransactionMetadata,
        marker: EndTransactionMarker,
        partitions: &[TopicPartition],
        now: Instant,
    ) {
        let complete_at = if partitions.is_empty() { now + BACKOFF } else { now };
        let partitions =
            partitions.iter().map(|it| (it.clone(), MarkerDelivery::Due(now))).collect();
        let TransactionMetadata { producer, version: transaction_version, .. } = *transaction;
        let pending =
            PendingMarkers { producer, transaction_version, marker, partitions, complete_at };
        self.pending.insert(id, pending);
    }

    pub fn remove(&mut self, id: &str) {
        self.pending.remove(id);
    }

    /// Handles inputs of the connections, and timeouts.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let mut responses = Vec::new();
        self.channels.handle(input, cx, &mut responses);
        let retry = MarkerDelivery::Due(cx.now() + BACKOFF);
        for (broker, _, response) in responses {
            let Response::WriteTxnMarkers(response) = response else { continue };
            self.pending.retain(|_, pending| pending.handle_response(broker, &response, retry));
        }
        // What is left has failed with its connection. The broker may return at another address.
        for delivery in self.pending.values_mut().flat_map(|it| it.partitions.values_mut()) {
            if let MarkerDelivery::InFlight(broker) = *delivery
                && self.channels.queued(broker).unwrap_or(0) == 0
            {
                *delivery = retry;
                self.channels.remove_broker(broker, cx);
            }
        }
    }

    /// Sends the markers that are due. Returns the transactional ids whose markers are all written.
    pub fn poll(&mut self, metadata: &MetadataCache, cx: &mut BrokerContext<'_>) -> Vec<Arc<str>> {
        let now = cx.now();
        let mut requests: SortedMap<BrokerId, m::WriteTxnMarkersRequest> = SortedMap::new();
        for pending in self.pending.values_mut() {
            let mut topics: SortedMap<BrokerId, Vec<WritableTxnMarkerTopic>> = SortedMap::new();
            pending.partitions.retain(|name, delivery| {
                let Some(partition) = metadata.partition_metadata(&name.topic, name.partition)
                else {
                    // The topic was deleted, unless this broker has no metadata yet.
                    return !metadata.topics.contains_key(TRANSACTION_STATE);
                };
                let leader = partition.leader;
                let queued = self.channels.queued(partition.leader);
                if matches!(*delivery, MarkerDelivery::Due(at) if at <= now)
                    && queued.unwrap_or(0) == 0
                    && let Some(address) = metadata.broker_address(leader, &self.listener)
                {
                    if queued.is_none() {
                        self.channels.add_broker(leader, address);
                    }
                    *delivery = MarkerDelivery::InFlight(leader);
                    let topic = WritableTxnMarkerTopic::default()
                        .with_name(m::TopicName(name.topic.to_string().into()))
                        .with_partition_indexes(vec![name.partition]);
                    topics.entry(leader).or_default().push(topic);
                }
                true
            });
            for (leader, topics) in topics {
                requests
                    .entry(leader)
                    .or_default()
                    .markers
                    .push(pending.to_request().with_topics(topics));
            }
        }
        for (leader, request) in requests {
            self.channels.send_request(leader, request.into(), cx);
        }
        let written =
            self.pending.extract_if(|_, it| it.partitions.is_empty() && it.complete_at <= now);
        let written = written.map(|(id, _)| id).collect();
        self.next_attempt = (!self.pending.is_empty()).then(|| now + BACKOFF);
        written
    }
}

impl PendingMarkers {
    fn to_request(&self) -> WritableTxnMarker {
        WritableTxnMarker::default()
            .with_producer_id(m::ProducerId(self.producer.id))
            .with_producer_epoch(self.producer.epoch)
            .with_transaction_result(self.marker.result == TransactionResult::Commit)
            .with_coordinator_epoch(self.marker.coordinator_epoch.0)
            .with_transaction_version(self.transaction_version as i8)
    }

    /// Returns `false` if a later coordinator has taken over
    /// (`TransactionMarkerRequestCompletionHandler`).
    fn handle_response(
        &mut self,
        broker: BrokerId,
        response: &m::WriteTxnMarkersResponse,
        retry: MarkerDelivery,
    ) -> bool {
        let results = response.markers.iter().filter(|it| it.producer_id.0 == self.producer.id);
        for topic in results.flat_map(|it| &it.topics) {
            for result in &topic.partitions {
                let name = TopicPartition::new(&*topic.name.0, result.partition_index);
                if self.partitions.get(&name) != Some(&MarkerDelivery::InFlight(broker)) {
                    continue;
                }
                match result.error_code {
                    error::NONE => self.partitions.remove(&name),
                    error::INVALID_PRODUCER_EPOCH | error::TRANSACTION_COORDINATOR_FENCED => {
                        return false;
                    }
                    _ => self.partitions.insert(name, retry),
                };
            }
        }
        true
    }
}
