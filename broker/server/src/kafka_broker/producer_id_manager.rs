//! Producer ids for InitProducerId (`ProducerIdManager`). A broker gets them in blocks from its
//! control plane: see [`ProducerIdAllocation`].

use std::collections::VecDeque;
use std::ops::Range;

use kafka_wire::error;
use kafka_wire::id::ProducerIdAndEpoch;
use kafka_wire::messages as m;
use machine::defect;

use super::{BrokerOutput, KafkaBroker};
use crate::coordinator::TransactionCoordinator;
use crate::event::BrokerContext;
use crate::mechanism::ProducerIdAllocation;
use crate::replica::RequestId;

/// A controller is asked for the next block when only this many ids are left.
const PREFETCH_THRESHOLD: i64 = 100;

#[derive(Default)]
pub(super) struct ProducerIdManager {
    /// The ids that are left of the current block.
    block: Range<i64>,
    next_block: Range<i64>,
    is_allocating: bool,
    /// Requests that wait for a new block. They occupy their request handlers.
    waiting: VecDeque<(RequestId, m::InitProducerIdRequest)>,
}

impl KafkaBroker {
    /// Passes a request to the coordinator as soon as there is a producer id for it.
    pub(super) fn handle_init_producer_id(
        &mut self,
        id: RequestId,
        request: m::InitProducerIdRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        self.producer_id_manager.waiting.push_back((id, request));
        self.assign_producer_ids(cx);
    }

    /// Answers [`BrokerOutput::AllocateProducerIds`]. The block is empty after a failure.
    pub fn add_producer_ids(&mut self, block: Range<i64>, cx: &mut BrokerContext<'_>) {
        let manager = &mut self.producer_id_manager;
        if block.is_empty() {
            let failed = TransactionCoordinator::init_response(
                ProducerIdAndEpoch::NONE,
                error::UNKNOWN_SERVER_ERROR,
            );
            for (id, _) in manager.waiting.drain(..) {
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

    /// Answers the waiting requests, and asks for a new block if necessary.
    fn assign_producer_ids(&mut self, cx: &mut BrokerContext<'_>) {
        let waits =
            self.config.mechanisms.producer_id_allocation == ProducerIdAllocation::FromZookeeper;
        let ProducerIdManager { block, next_block, is_allocating, waiting } =
            &mut self.producer_id_manager;
        while let Some((id, request)) = waiting.front() {
            if block.is_empty() {
                *block = std::mem::take(next_block);
            }
            let is_low = block.end - block.start <= if waits { 0 } else { PREFETCH_THRESHOLD };
            if is_low && next_block.is_empty() && !std::mem::replace(is_allocating, true) {
                self.outputs.push_back(BrokerOutput::AllocateProducerIds);
            }
            if is_low && waits {
                return;
            }
            self.transaction_coordinator.init_producer_id(
                *id,
                request,
                block,
                &self.metadata_cache,
                cx,
            );
            self.socket_server.release_handler(*id);
            waiting.pop_front();
        }
    }
}
