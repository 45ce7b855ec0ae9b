//! Producer ids for InitProducerId (`ProducerIdManager`). A broker obtains them in blocks from its
//! control plane. See [`ProducerIdAllocation`].

use std::collections::VecDeque;
use std::ops::Range;

use kafka_wire::id::ProducerIdAndEpoch;
use kafka_wire::messages as m;
use kafka_wire::{Request, error};
use machine::defect;

use super::{BrokerOutput, KafkaBroker};
use crate::coordinator::TransactionCoordinator;
use crate::event::BrokerContext;
use crate::mechanism::ProducerIdAllocation;
use crate::replica::RequestId;

/// The next block is requested from the controller when only this many ids remain.
const PREFETCH_THRESHOLD: i64 = 100;

#[derive(Default)]
pub(super) struct ProducerIdManager {
    /// The unused ids of the current block.
    block: Range<i64>,
    next_block: Range<i64>,
    is_allocating: bool,
    /// Requests that wait for a new block, with their versions.
    /// They occupy their request handlers.
    waiting: VecDeque<(RequestId, i16, m::InitProducerIdRequest)>,
}

impl ProducerIdManager {
    /// Switches to the next block if necessary, and requests another block if at most `reserve` ids
    /// remain. Returns whether the ids are running low.
    fn refill(&mut self, reserve: i64, outputs: &mut VecDeque<BrokerOutput>) -> bool {
        if self.block.is_empty() {
            self.block = std::mem::take(&mut self.next_block);
        }
        let is_low = self.block.end - self.block.start <= reserve;
        if is_low && self.next_block.is_empty() && !std::mem::replace(&mut self.is_allocating, true)
        {
            outputs.push_back(BrokerOutput::AllocateProducerIds);
        }
        is_low
    }
}

impl KafkaBroker {
    /// Passes a request to the coordinator as soon as there is a producer id for it.
    pub(super) fn handle_init_producer_id(
        &mut self,
        id: RequestId,
        version: i16,
        request: m::InitProducerIdRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        self.producer_id_manager.waiting.push_back((id, version, request));
        self.assign_producer_ids(cx);
    }

    /// Completes a [`BrokerOutput::AllocateProducerIds`] request. The block is empty if the
    /// allocation failed.
    pub fn add_producer_ids(&mut self, block: Range<i64>, cx: &mut BrokerContext<'_>) {
        let manager = &mut self.producer_id_manager;
        if block.is_empty() {
            let failed = TransactionCoordinator::init_response(
                ProducerIdAndEpoch::NONE,
                error::UNKNOWN_SERVER_ERROR,
            );
            for (id, ..) in manager.waiting.drain(..) {
                self.socket_server.send_response(id, &failed, cx);
            }
        }
        manager.next_block = block;
        manager.is_allocating = false;
        defect!(cx, ProducerIdBlocksStartAtZero => {
            manager.next_block = 0..manager.next_block.end - manager.next_block.start;
        });
        self.assign_producer_ids(cx);
    }

    /// Serves the waiting requests, and requests a new block if necessary.
    fn assign_producer_ids(&mut self, cx: &mut BrokerContext<'_>) {
        let waits =
            self.config.mechanisms.producer_id_allocation == ProducerIdAllocation::FromZookeeper;
        let manager = &mut self.producer_id_manager;
        while !manager.waiting.is_empty() {
            let reserve = if waits { 0 } else { PREFETCH_THRESHOLD };
            if manager.refill(reserve, &mut self.outputs) && waits {
                return;
            }
            let (id, version, request) = manager.waiting.pop_front().expect("a request is waiting");
            let coordinator = &mut self.transaction_coordinator;
            coordinator.init_producer_id(
                id,
                version,
                &request,
                &mut manager.block,
                &self.metadata_cache,
                cx,
            );
            self.socket_server.release_handler(id);
        }
    }

    /// Passes any other request to the transaction coordinator.
    pub(super) fn handle_transaction_request(
        &mut self,
        id: RequestId,
        version: i16,
        request: Request,
        cx: &mut BrokerContext<'_>,
    ) {
        let manager = &mut self.producer_id_manager;
        // A producer that ends a transaction with its epochs exhausted gets a new id (KIP-890).
        if matches!(&request, Request::EndTxn(end) if end.producer_epoch >= i16::MAX - 1) {
            manager.refill(PREFETCH_THRESHOLD, &mut self.outputs);
        }
        let coordinator = &mut self.transaction_coordinator;
        coordinator.handle_request(
            id,
            version,
            request,
            &mut manager.block,
            &self.metadata_cache,
            cx,
        );
        self.socket_server.release_handler(id);
    }
}
