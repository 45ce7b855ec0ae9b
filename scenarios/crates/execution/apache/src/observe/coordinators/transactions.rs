//! The transaction coordinator of one process. A record says what the next state is, and a log line
//! says when that state takes effect.

use std::collections::BTreeMap;

use broker::coordinator_records::{TransactionMetadata, read_transaction_record};
use broker::event::{BrokerEvent, TransactionState};
use bytes::Bytes;
use history::NodeEvent;
use kafka_wire::id::{LeaderEpoch, TransactionResult};
use kafka_wire::record_batch::decompress_records;
use kafka_wire::{Api, Request, Response, error};
use machine::Conn;

use super::internal_log;
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;
use crate::observe::wire::KafkaMessage;

#[derive(Default)]
pub struct TransactionCoordinator {
    /// The last state that the process has loaded or written for each transactional id.
    latest: BTreeMap<String, TransactionMetadata>,
    /// The unanswered requests that can cause an abort, with their transactional ids.
    requests: BTreeMap<Conn, (String, Api)>,
    /// Requests that may still be handled, although their connections were closed.
    abandoned: Vec<(String, Api)>,
    has_stored_state: bool,
}

// The methods return `None` if they cannot interpret their input.
impl TransactionCoordinator {
    pub fn on_message(
        &mut self,
        message: &KafkaMessage,
        observed: &mut Observed<'_>,
    ) -> Option<()> {
        let request = message.request()?;
        let id = match request {
            Request::InitProducerId(body) => body.transactional_id.as_ref(),
            Request::EndTxn(body) if !body.committed => Some(&body.transactional_id),
            _ => return Some(()),
        };

        if message.response_frame.is_none() {
            if let Some(id) = id {
                self.requests.insert(message.conn, (id.as_str().to_owned(), request.api()));
            }
            return Some(());
        }

        self.requests.remove(&message.conn);
        if let Response::InitProducerId(body) = message.response()?
            && body.error_code == error::NONE
        {
            if id.is_some() {
                // Otherwise this release words the log line differently.
                return if self.has_stored_state { Some(()) } else { None };
            }
            let event = BrokerEvent::ProducerIdGenerated(body.producer_id.0);
            observed.emit(event);
        }
        Some(())
    }

    pub fn on_closed(&mut self, conn: Conn) {
        if let Some(request) = self.requests.remove(&conn) {
            self.abandoned.push(request);
        }
    }

    pub fn on_append(&mut self, batch: &Bytes, observed: &mut Observed<'_>) -> Option<()> {
        for (_, record) in decompress_records(batch).ok()? {
            let (id, next) = read_transaction_record(&record)?;
            let transactional_id = id.as_str().into();
            let Some(next) = next else {
                observed.emit(BrokerEvent::TransactionalIdExpired { transactional_id });
                continue;
            };

            // A failed write of a new producer id is repeated with the same id.
            let is_new = self.latest.get(&id).is_none_or(|was| was.producer.id != next.producer.id);
            if is_new && next.state == TransactionState::Empty {
                observed.emit(BrokerEvent::ProducerIdGenerated(next.producer.id));
            }

            if next.state == TransactionState::Prepare(TransactionResult::Abort) {
                let requests =
                    self.requests.values().chain(&self.abandoned).filter(|(other, _)| *other == id);
                let causes: Vec<Api> = requests.map(|(_, api)| *api).collect();
                // Unless the producer asked for the abort, a new producer or a timeout caused it.
                if !causes.contains(&Api::EndTxn) {
                    let epoch = next.producer.epoch;
                    let has_timed_out = causes.is_empty();
                    observed.emit(BrokerEvent::ProducerFenced {
                        transactional_id,
                        epoch,
                        has_timed_out,
                    });
                }
            }

            self.abandoned.retain(|(other, _)| *other != id);
            self.latest.insert(id, next);
        }
        Some(())
    }

    pub fn on_log_line(&mut self, line: &LogLine<'_>, observed: &mut Observed<'_>) -> Option<()> {
        let epoch = || line.value_after(" coordinator epoch ").map(LeaderEpoch);
        if line.message.ends_with(" succeeded")
            && let Some(id) = line.between("Updating ", "'s transaction state to ")
        {
            self.has_stored_state = true;
            observed.events.push(state_changed(id, self.latest.get(id)?, epoch()?, false));
        } else if let Some(name) = line.value_after("Completed loading transaction metadata from ")
        {
            let mut loaded = BTreeMap::new();
            for (_, batch) in internal_log::read(&name, observed) {
                for (_, record) in decompress_records(&batch).ok()? {
                    let (id, state) = read_transaction_record(&record)?;
                    loaded.insert(id, state);
                }
            }

            for (id, state) in loaded {
                let Some(state) = state else { continue };
                observed.events.push(state_changed(&id, &state, epoch()?, true));
                self.latest.insert(id, state);
            }
        } else if let Some(names) = line.between("find leader endpoint for partitions ", ")") {
            let id = line.between("transaction markers for ", ", these")?;
            for name in names.split_once('(')?.1.split(", ") {
                let partition = name.parse().ok()?;
                observed
                    .emit(BrokerEvent::MarkerSkipped { transactional_id: id.into(), partition });
            }
        } else if let Some(id) = line.between("epoch fence transition for producer ", " to the ")
            && let Some(epoch) = line.value_after("was increased to ")
        {
            // The append failed, but older releases keep the new epoch. The line names no cause.
            observed.emit(BrokerEvent::ProducerFenced {
                transactional_id: id.into(),
                epoch,
                has_timed_out: false,
            });
        }
        Some(())
    }
}

fn state_changed(
    id: &str,
    metadata: &TransactionMetadata,
    coordinator_epoch: LeaderEpoch,
    is_loaded: bool,
) -> NodeEvent {
    NodeEvent::Broker(BrokerEvent::TransactionStateChanged {
        transactional_id: id.into(),
        producer: metadata.producer,
        state: metadata.state,
        partitions: metadata.partitions.iter().cloned().collect(),
        timeout_ms: metadata.timeout_ms,
        coordinator_epoch,
        is_loaded,
    })
}
