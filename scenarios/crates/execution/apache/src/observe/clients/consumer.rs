//! A consumer's fetches and positions.
//!
//! A position moves only when the consumer logs a seek, delivers a record, or reaches a batch that
//! a fetch response tells it to hide. Any other jump is left for the invariants to find.

use std::collections::{BTreeMap, BTreeSet};

use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use kafka_client::{AbortedTransactions, ConsumerConfig};
use kafka_wire::error::{self, ErrorCode};
use kafka_wire::fetch::{FetchResponse, PartitionData};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::record_batch::{decompress_records, split_batches};
use kafka_wire::{Request, Response};
use machine::Conn;

use super::network::Exchange;
use crate::clients::batch_of;
use crate::observe::log_line::LogLine;

#[derive(Default)]
pub struct Consumer {
    /// A group member's partitions; `None` without a group.
    assigned: Option<BTreeSet<TopicPartition>>,
    /// Positions that were set before the application learned of their assignment.
    early: BTreeMap<TopicPartition, Offset>,
    positions: BTreeMap<TopicPartition, Position>,
    sessions: BTreeMap<Conn, FetchSession>,
}

#[derive(Default)]
struct Position {
    offset: Offset,
    /// Whether the consumer has found the offset to be out of range or truncated.
    is_invalid: bool,
    /// The checksums of the fetched markers and aborted records that lie ahead.
    hidden: BTreeMap<Offset, u32>,
}

/// Incremental requests and responses omit the partitions that have not changed (KIP-227).
#[derive(Default)]
struct FetchSession {
    partitions: BTreeSet<TopicPartition>,
    is_in_flight: bool,
}

impl Position {
    /// Moves past the hidden records before `end`, and those directly at the position.
    fn pass_hidden(
        &mut self,
        partition: &TopicPartition,
        end: Offset,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        while let Some((&base, &crc)) = self.hidden.range(self.offset..).next()
            && (base < end || base == self.offset)
        {
            self.hidden.remove(&base);
            self.offset = Offset(base.0 + 1);
            let partition = partition.clone();
            let next = self.offset;
            events.push(Consumed { partition, base, last: base, crc, records: 0, next });
        }
    }

    fn on_records(
        &mut self,
        partition: &TopicPartition,
        data: &PartitionData,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        let mut aborted = AbortedTransactions::of(data);
        for (header, batch) in split_batches(&data.records).ok()? {
            let base = header.base_offset;
            if !header.is_valid_for(&batch) {
                events.push(CorruptBatch { partition: partition.clone(), base });
                break;
            }
            if !aborted.hides(&header, &batch) {
                continue;
            }
            for (offset, record) in decompress_records(&batch).ok()? {
                let crc = if header.is_control() { header.crc } else { batch_of(record).1 };
                self.hidden.insert(offset, crc);
            }
        }
        self.pass_hidden(partition, self.offset, events);
        Some(())
    }
}

impl Consumer {
    pub fn new(config: &ConsumerConfig) -> Self {
        Self { assigned: config.group.as_ref().map(|_| BTreeSet::new()), ..Self::default() }
    }

    /// Adds a printed event to `events`, between those that it implies. Returns `None` for a record
    /// from a partition in which the consumer has logged no position.
    pub fn forward_printed(
        &mut self,
        event: KafkaClientEvent,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        if let Consumed { partition, base, .. } = &event {
            self.positions.get_mut(partition)?.pass_hidden(partition, *base, events);
        }
        events.push(event.clone());

        match event {
            Consumed { partition, next, .. } => {
                let position = self.positions.get_mut(&partition)?;
                position.offset = next;
                position.pass_hidden(&partition, next, events);
            }
            PartitionsAssigned { partitions, .. } => {
                self.assigned = Some(partitions.iter().cloned().collect());
                self.positions.retain(|name, _| partitions.contains(name));
                for (partition, offset) in std::mem::take(&mut self.early) {
                    if partitions.contains(&partition) {
                        self.seek(partition, offset, events);
                    }
                }
            }
            PartitionsRevoked { partitions, .. } => {
                self.assigned.as_mut()?.retain(|name| !partitions.contains(name));
                self.positions.retain(|name, _| !partitions.contains(name));
            }
            _ => {}
        }
        Some(())
    }

    fn seek(&mut self, name: TopicPartition, offset: Offset, events: &mut Vec<KafkaClientEvent>) {
        if self.assigned.as_ref().is_some_and(|assigned| !assigned.contains(&name)) {
            self.early.insert(name, offset);
            return;
        }
        let position = self.positions.entry(name.clone()).or_default();
        let reset = std::mem::take(&mut position.is_invalid);
        position.offset = offset;
        // After any other seek, the consumer may still use the records that it has fetched.
        if reset {
            position.hidden.clear();
        }
        events.push(PositionSet { partition: name, offset, reset });
    }

    /// Returns `None` if a line about a position has an unknown format.
    pub fn on_log_line(
        &mut self,
        line: &LogLine<'_>,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        let has = |text| line.message.contains(text);
        let partition = || line.value_after::<TopicPartition>(" for partition ");
        if (has("Truncation detected for ") || has(" is out of range for partition "))
            && let Some(position) = self.positions.get_mut(&partition()?)
        {
            position.is_invalid = true;
        }
        let offset = if has("Setting offset for ") || has("Resetting offset for ") {
            line.value_after("{offset=").or_else(|| line.value_after(" to offset "))
        } else if has("Seeking to offset ") {
            line.value_after(" to offset ")
        } else if has(" known to diverge ") {
            line.value_after(" known to diverge FetchPosition{offset=")
        } else {
            return Some(());
        };
        self.seek(partition()?, Offset(offset?), events);
        Some(())
    }

    pub fn on_closed(
        &mut self,
        conn: Conn,
        reason: RequestFailure,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        let Some(session) = self.sessions.remove(&conn) else { return };
        if !session.is_in_flight {
            return;
        }
        for partition in session.partitions {
            if self.positions.contains_key(&partition) {
                events.push(FetchFailed { partition, reason });
            }
        }
    }

    /// Returns `None` if fetched records cannot be decoded.
    pub fn on_exchange(
        &mut self,
        exchange: &Exchange<'_>,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        let Request::Fetch(request) = exchange.request else { return Some(()) };
        let FetchSession { partitions, is_in_flight } =
            self.sessions.entry(exchange.conn).or_default();
        *is_in_flight = exchange.response.is_none();
        if let Some(Response::Fetch(response)) = exchange.response {
            return self.on_fetched(response, exchange, events);
        }
        // Epoch 0 starts a session and -1 uses none, so the request lists all its partitions.
        if request.session_epoch <= 0 {
            partitions.clear();
        }
        for entry in &request.forgotten {
            partitions.remove(&exchange.partition(&entry.topic, entry.topic_id, entry.partition));
        }
        for entry in &request.partitions {
            partitions.insert(exchange.partition(&entry.topic, entry.topic_id, entry.partition));
        }
        Some(())
    }

    fn on_fetched(
        &mut self,
        response: &FetchResponse,
        exchange: &Exchange<'_>,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<()> {
        for partition in self.sessions.get(&exchange.conn)?.partitions.iter().cloned() {
            let Some(position) = self.positions.get_mut(&partition) else { continue };
            // A consumer reads only one topic.
            let data =
                response.partitions.iter().find(|data| data.partition == partition.partition);
            let code = data.map_or(response.error_code, |data| data.error_code);

            if code != error::NONE {
                let reason = RequestFailure::Error(ErrorCode(code));
                events.push(FetchFailed { partition: partition.clone(), reason });
                if let Some(leader) = data.and_then(|data| data.current_leader.as_ref()) {
                    events.push(LeaderHintFollowed { partition, leader: leader.id });
                }
            } else if let Some(replica) = data.and_then(|data| data.preferred_read_replica) {
                events.push(ReadReplicaChosen { partition, replica });
            } else if let Some(data) = data.filter(|data| !data.records.is_empty()) {
                position.on_records(&partition, data, events)?;
            } else {
                events.push(FetchedNothing { partition, from: Some(exchange.broker) });
            }
        }
        Some(())
    }
}
