//! A producer's attempts to send its records, and its producer id and epoch.

use std::collections::BTreeMap;

use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use kafka_wire::error::{self, ErrorCode};
use kafka_wire::id::{BrokerId, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::record_batch::decompress_records;
use kafka_wire::{Request, Response};
use machine::{Conn, SortedSet};

use super::network::Exchange;
use crate::clients::batch_of;

/// Records are identified by the numbers that the application gives them.
#[derive(Default)]
pub struct Producer {
    /// The partition and checksum of each record whose callback has not run yet.
    pending: BTreeMap<u64, (TopicPartition, u32)>,
    /// The pending records by content. Tombstones and very short values may be equal.
    numbers: BTreeMap<(TopicPartition, u32), SortedSet<u64>>,
    /// The connection and correlation id of each record's current attempt.
    in_flight: BTreeMap<u64, (Conn, i32)>,
    /// The records whose attempts failed in this step.
    failed: BTreeMap<u64, RequestFailure>,
    /// The latest producer id and epoch from the coordinator.
    current: Option<ProducerIdAndEpoch>,
    /// The outcome that EndTxn requests, until it succeeds.
    ending: Option<TransactionResult>,
    /// The connection on which EndTxn is in flight.
    ending_on: Option<Conn>,
}

impl Producer {
    /// Fills in what the application cannot know. Returns `None` if the wire has not shown it.
    pub fn on_printed(&mut self, event: &mut KafkaClientEvent) -> Option<()> {
        match event {
            Produced { partition, batch, crc, .. } => {
                self.pending.insert(*batch, (partition.clone(), *crc));
                self.numbers.entry((partition.clone(), *crc)).or_default().insert(*batch);
            }
            Acknowledged { batch, .. } | DeliveryFailed { batch, .. } => self.complete(*batch),
            TransactionsInitialized { producer, .. } => *producer = self.current?,
            TransactionEnded { next, .. } => *next = self.current,
            TransactionsFailed { producer, ending, .. } => {
                *producer = self.current.unwrap_or(ProducerIdAndEpoch::NONE);
                *ending = self.ending;
            }
            _ => {}
        }
        Some(())
    }

    fn complete(&mut self, number: u64) {
        self.in_flight.remove(&number);
        self.failed.remove(&number);
        if let Some(content) = self.pending.remove(&number)
            && let Some(mut equal) = self.numbers.remove(&content)
        {
            equal.remove(&number);
            if !equal.is_empty() {
                self.numbers.insert(content, equal);
            }
        }
    }

    /// A record will be retried if its attempt has failed and its callback has not run.
    pub fn report_retries(&mut self, events: &mut Vec<KafkaClientEvent>) {
        for (batch, reason) in std::mem::take(&mut self.failed) {
            events.push(Retrying { partition: self.pending[&batch].0.clone(), batch, reason });
        }
    }

    pub fn on_closed(
        &mut self,
        conn: Conn,
        reason: RequestFailure,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        let lost = self.in_flight.extract_if(.., |_, (on, _)| *on == conn);
        self.failed.extend(lost.map(|(number, _)| (number, reason)));
        if self.ending_on.take_if(|on| *on == conn).is_some()
            && let Some((producer, result)) = self.current.zip(self.ending)
        {
            events.push(EndTxnAbandoned { producer, result });
        }
    }

    /// Returns `None` if the records or their destination cannot be identified.
    pub fn on_exchange(
        &mut self,
        exchange: &Exchange<'_>,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        let attempt = (exchange.conn, exchange.correlation_id);
        match (exchange.request, exchange.response) {
            (Request::Produce(body), None) => {
                self.report_retries(events);
                let to = exchange.broker;
                if to == BrokerId::NONE {
                    return None;
                }

                for data in &body.partitions {
                    let partition = exchange.partition(&data.topic, data.topic_id, data.partition);
                    for (_, record) in decompress_records(&data.records).ok()? {
                        let content = (partition.clone(), batch_of(record).1);
                        // A record can expire while its request is being written.
                        let Some(equal) = self.numbers.get(&content) else { continue };
                        // Equal records cannot be told apart, so take the oldest that is waiting.
                        let batch =
                            *equal.iter().find(|number| !self.in_flight.contains_key(number))?;
                        self.in_flight.insert(batch, attempt);
                        events.push(Sent { partition: content.0, batch, to });
                    }
                }
            }
            (_, Some(Response::Produce(body))) => {
                for data in body.partitions.iter().filter(|data| data.error_code != error::NONE) {
                    let partition = exchange.partition(&data.topic, data.topic_id, data.partition);
                    let reason = RequestFailure::Error(ErrorCode(data.error_code));
                    let refused = self.in_flight.extract_if(.., |number, sent_in| {
                        *sent_in == attempt && self.pending[number].0 == partition
                    });
                    self.failed.extend(refused.map(|(number, _)| (number, reason)));

                    if let Some(details) = &data.details
                        && let Some(leader) = &details.current_leader
                    {
                        events.push(LeaderHintFollowed { partition, leader: leader.id });
                    }
                }
            }
            (_, Some(Response::InitProducerId(body))) if body.error_code == error::NONE => {
                self.set_current(body.producer_id.0, body.producer_epoch);
            }
            (Request::EndTxn(body), None) => {
                use TransactionResult::{Abort, Commit};
                self.ending = Some(if body.committed { Commit } else { Abort });
                self.ending_on = Some(exchange.conn);
                events.push(EndTxnSent { producer: self.current? });
            }
            (_, Some(Response::EndTxn(body))) => {
                self.ending_on = None;
                if body.error_code == error::NONE {
                    self.ending = None;
                    self.set_current(body.producer_id.0, body.producer_epoch);
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Before transaction version 2, an EndTxn response has the id -1.
    fn set_current(&mut self, id: i64, epoch: i16) {
        if id >= 0 {
            self.current = Some(ProducerIdAndEpoch { id, epoch });
        }
    }
}
