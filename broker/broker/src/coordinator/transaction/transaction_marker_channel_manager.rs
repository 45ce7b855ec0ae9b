//! Sends the markers of prepared transactions to the partition leaders, retrying until each marker
//! is committed (`TransactionMarkerChannelManager`). At most one request per broker is in flight.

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
use crate::event::{BrokerContext, BrokerEvent};
use crate::metadata_cache::MetadataCache;
use crate::topic_names::TRANSACTION_STATE;

/// The backoff after any failure. Kafka backs off only before reconnecting.
const BACKOFF: Duration = Duration::from_millis(50);

pub struct TransactionMarkerChannelManager {
    pub channels: ChannelManager,
    listener: String,
    skips_leaderless: bool,
    /// Pending markers, keyed by transactional id.
    pending: SortedMap<Arc<str>, PendingMarkers>,
    /// The next wake-up time, which is no later than the next attempt for any partition.
    next_attempt: Option<Instant>,
}

struct PendingMarkers {
    producer: ProducerIdAndEpoch,
    transaction_version: i16,
    marker: EndTransactionMarker,
    /// The partitions that do not have the marker yet.
    partitions: SortedMap<TopicPartition, MarkerDelivery>,
    /// The earliest time at which the markers are reported as written.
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
            skips_leaderless: config.release.coordinators.skips_leaderless_markers,
            pending: SortedMap::new(),
            next_attempt: None,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([self.channels.wake_at(), self.next_attempt])
    }

    /// Queues a transaction's markers. If there are no partitions, the markers are reported as
    /// written after a backoff.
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
            partitions.iter().map(|name| (name.clone(), MarkerDelivery::Due(now))).collect();
        let TransactionMetadata { producer, version: transaction_version, .. } = *transaction;
        let pending =
            PendingMarkers { producer, transaction_version, marker, partitions, complete_at };
        self.pending.insert(id, pending);
    }

    pub fn remove(&mut self, id: &str) {
        self.pending.remove(id);
    }

    /// Handles connection events and timeouts.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let mut responses = Vec::new();
        self.channels.handle(input, cx, &mut responses);
        let retry = MarkerDelivery::Due(cx.now() + BACKOFF);
        for (broker, _, response) in responses {
            let Response::WriteTxnMarkers(response) = response else { continue };
            self.pending.retain(|_, pending| pending.handle_response(broker, &response, retry));
        }
        // Markers that are still in flight were lost with their connection. The broker may restart
        // with a different address.
        for delivery in
            self.pending.values_mut().flat_map(|markers| markers.partitions.values_mut())
        {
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
        for (id, pending) in self.pending.iter_mut() {
            let mut topics: SortedMap<BrokerId, Vec<WritableTxnMarkerTopic>> = SortedMap::new();
            pending.partitions.retain(|name, delivery| {
                let Some(partition) = metadata.partition_metadata(&name.topic, name.partition)
                else {
                    // The topic was deleted, unless this broker has no metadata yet.
                    return !metadata.topics.contains_key(TRANSACTION_STATE);
                };
                let leader = partition.leader;
                let queued = self.channels.queued(partition.leader);
                let is_due = matches!(*delivery, MarkerDelivery::Due(at) if at <= now);
                if is_due && self.skips_leaderless && leader == BrokerId::NONE {
                    cx.emit(BrokerEvent::MarkerSkipped {
                        transactional_id: id.clone(),
                        partition: name.clone(),
                    });
                    return false;
                }
                if is_due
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
        let written = self
            .pending
            .extract_if(|_, markers| markers.partitions.is_empty() && markers.complete_at <= now);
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

    /// Returns `false` if a newer coordinator has taken over
    /// (`TransactionMarkerRequestCompletionHandler`).
    fn handle_response(
        &mut self,
        broker: BrokerId,
        response: &m::WriteTxnMarkersResponse,
        retry: MarkerDelivery,
    ) -> bool {
        let results =
            response.markers.iter().filter(|marker| marker.producer_id.0 == self.producer.id);
        for topic in results.flat_map(|marker| &marker.topics) {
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
