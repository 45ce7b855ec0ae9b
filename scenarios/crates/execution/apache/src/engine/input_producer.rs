//! The model's producer, feeding an application's input to Apache's brokers.

use std::collections::BTreeMap;

use history::NodeEvent;
use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::{Client, ClientConfig, KafkaClientView};
use kafka_wire::id::Offset;
use kafka_wire::record_batch::decompress_records;
use machine::{Context, Input, Instant, Machine};

use crate::clients::batch_of;

/// Sends the same batches as on the model, but reports them record by record, because that is how
/// this engine tracks the brokers' logs.
pub struct InputProducer {
    client: Client,
    /// The records of each batch, keyed by the batch's number.
    batches: BTreeMap<u64, Vec<OfferedRecord>>,
    next_number: u64,
}

struct OfferedRecord {
    number: u64,
    /// 0 until the batch is closed.
    crc: u32,
}

impl InputProducer {
    pub fn new(config: ClientConfig) -> Self {
        Self { client: Client::new(config), batches: BTreeMap::new(), next_number: 0 }
    }

    /// Turns an event about a batch into one event for each of its records.
    fn split(&mut self, event: KafkaClientEvent) -> Vec<KafkaClientEvent> {
        let mut events = Vec::new();
        match event {
            Offered { partition, batch, records } => {
                assert_eq!(records, 1, "inputs are offered one at a time");
                let number = self.next_number;
                self.next_number += 1;
                self.batches.entry(batch).or_default().push(OfferedRecord { number, crc: 0 });
                events.push(Offered { partition, batch: number, records });
            }
            Produced { partition, batch, bytes, .. } => {
                let contents = decompress_records(&bytes).expect("the producer built the batch");
                let offered = self.batches.get_mut(&batch).expect("the batch was offered");
                for (record, (_, content)) in offered.iter_mut().zip(contents) {
                    let (bytes, crc) = batch_of(content);
                    record.crc = crc;
                    let partition = partition.clone();
                    events.push(Produced {
                        partition,
                        batch: record.number,
                        records: 1,
                        crc,
                        bytes,
                    });
                }
            }
            Acknowledged { partition, batch, base, acks, idempotent, .. } => {
                for (offset, record) in (base.0..).zip(&self.batches[&batch]) {
                    events.push(Acknowledged {
                        partition: partition.clone(),
                        batch: record.number,
                        base: Offset(offset),
                        records: 1,
                        crc: record.crc,
                        acks,
                        idempotent,
                    });
                }
            }
            Sent { partition, batch, to } => {
                for batch in self.record_numbers(batch) {
                    events.push(Sent { partition: partition.clone(), batch, to });
                }
            }
            Retrying { partition, batch, reason } => {
                for batch in self.record_numbers(batch) {
                    events.push(Retrying { partition: partition.clone(), batch, reason });
                }
            }
            DeliveryFailed { partition, batch, reason } => {
                for batch in self.record_numbers(batch) {
                    events.push(DeliveryFailed { partition: partition.clone(), batch, reason });
                }
            }
            other => events.push(other),
        }
        events
    }

    fn record_numbers(&self, batch: u64) -> impl Iterator<Item = u64> {
        self.batches[&batch].iter().map(|record| record.number)
    }
}

impl Machine for InputProducer {
    type Event = NodeEvent;
    type View = Option<KafkaClientView>;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) {
        for event in cx.capture_events(|cx| self.client.handle(input, cx)) {
            for single in self.split(event) {
                cx.emit(NodeEvent::KafkaClient(single));
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.client.wake_at()
    }

    fn view(&self) -> Self::View {
        Some(self.client.view())
    }
}
