//! Transactional Produce and TxnOffsetCommit requests. Since 3.6, the first write to a partition
//! waits until the coordinator confirms that the partition is in the transaction (KIP-890;
//! `ReplicaManager.handleProduceAppend`).

use kafka_wire::id::{ProducerIdAndEpoch, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::produce::ProduceRequest;
use kafka_wire::record_batch::RecordBatchHeader;
use kafka_wire::{Request, error};
use machine::{Instant, SortedMap};

use super::KafkaBroker;
use crate::coordinator::{ClientRequest, Verification};
use crate::event::BrokerContext;
use crate::log::{FirstBatch, VerificationGuard};
use crate::replica::RequestId;

/// A request that waits for the coordinator. It does not occupy a request handler.
pub(super) struct TransactionalWrite {
    request: Write,
    version: i16,
    verification: Verification,
    /// Each partition in request order, with its verification guard (if it needs one) or its error
    /// code.
    partitions: Vec<(TopicPartition, Result<Option<VerificationGuard>, i16>)>,
    /// The deadline for retrying with the coordinator while the previous transaction is completing.
    retry_until: Instant,
}

enum Write {
    Produce(ProduceRequest),
    Offsets(ClientRequest, m::TxnOffsetCommitRequest),
}

/// The batch header of a partition's records, if they are part of a transaction.
fn transactional_header(records: &[u8]) -> Option<RecordBatchHeader> {
    RecordBatchHeader::read(records)
        .ok()
        .filter(|header| header.is_transactional() && header.producer_id >= 0)
}

#[inline(always)]
pub(super) fn is_transactional(request: &ProduceRequest) -> bool {
    request
        .partitions
        .iter()
        .any(|partition| RecordBatchHeader::is_transactional_batch(&partition.records))
}

impl KafkaBroker {
    pub(super) fn handle_transactional_produce(
        &mut self,
        id: RequestId,
        version: i16,
        request: &ProduceRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let headers: Vec<_> = request
            .partitions
            .iter()
            .map(|partition| transactional_header(&partition.records))
            .collect();
        let mut producers = headers.iter().flatten().map(|header| ProducerIdAndEpoch {
            id: header.producer_id,
            epoch: header.producer_epoch,
        });
        let first = producers.next();
        let adds_partitions = version >= ProduceRequest::ADDS_TO_TRANSACTION_SINCE;
        let is_verified = adds_partitions || self.config.transaction.verifies_partitions;
        let rejection = match (&request.transactional_id, first) {
            (None, _) => error::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            _ if is_verified && producers.any(|producer| Some(producer) != first) => {
                error::INVALID_PRODUCER_ID_MAPPING
            }
            (Some(transactional_id), Some(producer)) if is_verified => {
                let partitions = request.partitions.iter().zip(&headers).map(|(data, header)| {
                    let topic =
                        self.metadata_cache.topic_name(data.topic_id).unwrap_or(&data.topic);
                    (
                        TopicPartition::new(topic.as_str(), data.partition),
                        header.map(|header| header.base_sequence),
                    )
                });
                let partitions = partitions.collect();
                let transactional_id = transactional_id.clone().into();
                let verification = Verification {
                    transactional_id,
                    producer,
                    partitions: Vec::new(),
                    adds_partitions,
                };
                return self.verify(
                    id,
                    version,
                    Write::Produce(request.clone()),
                    verification,
                    partitions,
                    cx,
                );
            }
            _ => error::NONE,
        };
        let rejections = vec![rejection; request.partitions.len()];
        let events = &mut self.replica_events;
        self.replica_manager.produce(id, request, &rejections, &self.metadata_cache, cx, events);
    }

    pub(super) fn handle_txn_offset_commit(
        &mut self,
        client: ClientRequest,
        request: m::TxnOffsetCommitRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let ClientRequest { id, version, .. } = client;
        let adds_partitions = version >= 5;
        self.socket_server.release_handler(id);
        if !adds_partitions && !self.config.transaction.verifies_partitions {
            let request = Request::TxnOffsetCommit(request);
            return self.group_coordinator.handle_request(
                client,
                request,
                &self.metadata_cache,
                cx,
            );
        }
        let verification = Verification {
            transactional_id: request.transactional_id.clone(),
            producer: ProducerIdAndEpoch {
                id: request.producer_id.0,
                epoch: request.producer_epoch,
            },
            partitions: Vec::new(),
            adds_partitions,
        };
        let partition =
            self.group_coordinator.partition_of(&request.group_id, &self.metadata_cache);
        self.verify(
            id,
            version,
            Write::Offsets(client, request),
            verification,
            vec![(partition, Some(0))],
            cx,
        );
    }

    /// `partitions` lists the request's partitions, with the first sequence number of each
    /// transactional batch. Partitions in which the transaction is not yet open are added to
    /// `verification`.
    fn verify(
        &mut self,
        id: RequestId,
        version: i16,
        request: Write,
        mut verification: Verification,
        partitions: Vec<(TopicPartition, Option<i32>)>,
        cx: &mut BrokerContext<'_>,
    ) {
        let has_own_epoch = verification.adds_partitions;
        let must_be_first = has_own_epoch && self.config.release.coordinators.checks_first_sequence;
        let producer = verification.producer;
        let mut guarded = Vec::new();
        for (name, sequence) in partitions {
            let known = self.replica_manager.producers(
                &name.topic,
                name.partition,
                true,
                &self.metadata_cache,
                cx,
            );
            let guard = match (known, sequence) {
                (Ok(known), Some(sequence)) => {
                    let batch = FirstBatch { producer, sequence, has_own_epoch, must_be_first };
                    known.start_verification(batch).map_err(|_| error::INVALID_PRODUCER_EPOCH)
                }
                (Err(code), Some(_)) => Err(code),
                (_, None) => Ok(None),
            };
            if let Ok(Some(_)) = guard {
                verification.partitions.push(name.clone());
            }
            guarded.push((name, guard));
        }
        let retries = has_own_epoch && matches!(request, Write::Produce(_));
        let retry_until = if retries {
            cx.now() + self.config.transaction.add_partitions_retry_time
        } else {
            cx.now()
        };
        let write =
            TransactionalWrite { request, version, verification, partitions: guarded, retry_until };
        if write.verification.partitions.is_empty() {
            return self.complete_write(id, write, &SortedMap::new(), cx);
        }
        self.control_plane_changed = true;
        self.socket_server.release_handler(id);
        self.add_partitions_manager.add(id, write.verification.clone(), cx.now());
        self.transactional_writes.insert(id, write);
    }

    /// Resumes the requests whose verification has completed. Returns whether there were any.
    pub fn handle_verifications(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.add_partitions_manager.is_idle() {
            return false;
        }
        let completed = self.add_partitions_manager.poll(&self.metadata_cache, cx);
        for (id, codes) in &completed {
            let write =
                self.transactional_writes.remove(id).expect("every verification has a request");
            if cx.now() < write.retry_until
                && codes.values().any(|code| *code == error::CONCURRENT_TRANSACTIONS)
            {
                let retry_at = cx.now() + self.config.transaction.add_partitions_backoff;
                self.add_partitions_manager.add(*id, write.verification.clone(), retry_at);
                self.transactional_writes.insert(*id, write);
            } else {
                self.complete_write(*id, write, codes, cx);
            }
        }
        !completed.is_empty()
    }

    /// `results` holds the coordinator's error codes.
    fn complete_write(
        &mut self,
        id: RequestId,
        write: TransactionalWrite,
        results: &SortedMap<TopicPartition, i16>,
        cx: &mut BrokerContext<'_>,
    ) {
        let metadata = &self.metadata_cache;
        let mut rejections = Vec::new();
        for (name, guard) in &write.partitions {
            let code = guard.err().or(results.get(name).copied()).unwrap_or(error::NONE);
            if let (Ok(Some(guard)), error::NONE) = (*guard, code)
                && let Ok(known) =
                    self.replica_manager.producers(&name.topic, name.partition, true, metadata, cx)
            {
                known.complete_verification(write.verification.producer.id, guard);
            }
            rejections.push(write.error_for_client(code));
        }
        match write.request {
            Write::Produce(request) => {
                let events = &mut self.replica_events;
                self.replica_manager.produce(id, &request, &rejections, metadata, cx, events);
            }
            Write::Offsets(client, request) if rejections == [error::NONE] => {
                self.group_coordinator.handle_request(client, request.into(), metadata, cx);
            }
            Write::Offsets(_, request) => {
                self.group_coordinator.reject_commit(id, request, rejections[0])
            }
        }
    }
}

impl TransactionalWrite {
    /// Translates a coordinator error for the client. Clients retry only some errors, and older
    /// clients do not support TRANSACTION_ABORTABLE.
    fn error_for_client(&self, code: i16) -> i16 {
        let (retriable, abortable_since) = match self.request {
            Write::Produce(_) => (error::NOT_ENOUGH_REPLICAS, 11),
            Write::Offsets(..) => (error::COORDINATOR_LOAD_IN_PROGRESS, 4),
        };
        match code {
            error::PRODUCER_FENCED => error::INVALID_PRODUCER_EPOCH,
            error::TRANSACTION_ABORTABLE if self.version < abortable_since => {
                error::INVALID_TXN_STATE
            }
            error::CONCURRENT_TRANSACTIONS if !self.verification.adds_partitions => retriable,
            error::NOT_LEADER_OR_FOLLOWER
            | error::KAFKA_STORAGE_ERROR
            | error::UNKNOWN_TOPIC_OR_PARTITION
                if matches!(self.request, Write::Offsets(..)) =>
            {
                error::NOT_COORDINATOR
            }
            error::NETWORK_EXCEPTION
            | error::COORDINATOR_LOAD_IN_PROGRESS
            | error::COORDINATOR_NOT_AVAILABLE
            | error::NOT_COORDINATOR => retriable,
            other => other,
        }
    }
}
