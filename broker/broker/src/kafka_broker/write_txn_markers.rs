//! WriteTxnMarkers: appends the markers of a transaction coordinator with acks=all
//! (`KafkaApis.handleWriteTxnMarkersRequest`). A marker in the offsets topic also ends the
//! transaction for the group coordinator.

use kafka_wire::error;
use kafka_wire::id::{LeaderEpoch, ProducerIdAndEpoch, TransactionResult};
use kafka_wire::messages as m;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest, ProduceResponse};
use kafka_wire::record_batch::EndTransactionMarker;
use m::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use machine::SortedMap;

use super::KafkaBroker;
use crate::event::BrokerContext;
use crate::replica::{InternalSender, RequestId};
use crate::topic_names::CONSUMER_OFFSETS;

/// The maximum number of batches that one request may append. Each batch is twenty times the size
/// of its entry in the request. Any further markers time out, so the coordinator resends them.
const BATCHES_MAX: usize = 4096;

/// WriteTxnMarkers requests whose markers are being appended, keyed by internal request id.
#[derive(Default)]
pub(super) struct MarkerAppends {
    requests: SortedMap<RequestId, (RequestId, m::WriteTxnMarkersRequest)>,
    last_append: u64,
}

impl KafkaBroker {
    pub(super) fn handle_write_txn_markers(
        &mut self,
        id: RequestId,
        request: m::WriteTxnMarkersRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let rejections = self.reject_late_markers(&request, cx);
        let now = cx.wall_time().as_millis();
        let batches = request.markers.iter().flat_map(|txn_marker| {
            let marker = EndTransactionMarker {
                result: TransactionResult::from_committed(txn_marker.transaction_result),
                coordinator_epoch: LeaderEpoch(txn_marker.coordinator_epoch),
            };
            let producer = ProducerIdAndEpoch {
                id: txn_marker.producer_id.0,
                epoch: txn_marker.producer_epoch,
            };
            txn_marker.topics.iter().flat_map(move |topic| {
                topic.partition_indexes.iter().map(move |&partition| PartitionProduceData {
                    topic: topic.name.clone(),
                    partition,
                    records: marker.to_batch(producer, now),
                    ..Default::default()
                })
            })
        });
        let timeout_ms = i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX);
        let produce = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms,
            partitions: batches.take(BATCHES_MAX).collect(),
        };
        self.marker_appends.last_append += 1;
        let append = RequestId::internal(InternalSender::Markers, self.marker_appends.last_append);
        self.marker_appends.requests.insert(append, (id, request));
        self.socket_server.release_handler(id);
        let events = &mut self.replica_events;
        self.replica_manager.produce(
            append,
            &produce,
            &rejections,
            &self.metadata_cache,
            cx,
            events,
        );
    }

    /// Returns an error code for each partition in the request. With transaction version 2, a
    /// marker carries the next transaction's epoch. If that transaction is already open, the marker
    /// is a late duplicate (KIP-1228).
    fn reject_late_markers(
        &mut self,
        request: &m::WriteTxnMarkersRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Vec<i16> {
        let mut codes = Vec::new();
        for marker in &request.markers {
            let producer =
                ProducerIdAndEpoch { id: marker.producer_id.0, epoch: marker.producer_epoch };
            for topic in &marker.topics {
                for &number in &topic.partition_indexes {
                    let known = self.replica_manager.producers(
                        &topic.name,
                        number,
                        true,
                        &self.metadata_cache,
                        cx,
                    );
                    let is_late = marker.transaction_version >= 2
                        && producer.epoch < i16::MAX
                        && known.is_ok_and(|state| state.has_ongoing_transaction(producer));
                    codes.push(if is_late { error::INVALID_PRODUCER_EPOCH } else { error::NONE });
                }
            }
        }
        codes
    }

    pub(super) fn append_internal(
        &mut self,
        id: RequestId,
        request: ProduceRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let replicas = &mut self.replica_manager;
        let events = &mut self.replica_events;
        let metadata = &self.metadata_cache;
        replicas.produce(id, &request, &[], metadata, cx, events);
    }

    /// `appended` lists the partitions in request order.
    pub(super) fn markers_appended(
        &mut self,
        append: RequestId,
        appended: &ProduceResponse,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some((id, request)) = self.marker_appends.requests.remove(&append) else { return };
        let mut codes = appended.partitions.iter().map(|partition| partition.error_code);
        let mut response = m::WriteTxnMarkersResponse::default();
        for marker in request.markers {
            let producer_id = marker.producer_id;
            let result = TransactionResult::from_committed(marker.transaction_result);
            let mut written = WritableTxnMarkerResult::default().with_producer_id(producer_id);
            for topic in marker.topics {
                let partitions = topic.partition_indexes.iter().map(|&index| {
                    let code = codes.next().unwrap_or(error::REQUEST_TIMED_OUT);
                    if code == error::NONE && *topic.name.0 == *CONSUMER_OFFSETS {
                        let groups = &mut self.group_coordinator;
                        groups.transaction_completed(index, producer_id.0, result, cx);
                    }
                    WritableTxnMarkerPartitionResult::default()
                        .with_partition_index(index)
                        .with_error_code(code)
                });
                let results =
                    WritableTxnMarkerTopicResult::default().with_partitions(partitions.collect());
                written.topics.push(results.with_name(topic.name));
            }
            response.markers.push(written);
        }
        self.socket_server.send_response(id, &response.into(), cx);
    }
}
