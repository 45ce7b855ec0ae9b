//! The state shared by the controller's events. The state machines and event handlers in this
//! module are functions on this state. In Kafka, they are classes that share the controller's
//! context, request batch and ZooKeeper client.

use kafka_wire::id::{ControllerEpoch, TopicPartition};
use locales::Phrase;
use machine::Instant;
use zookeeper::error_code;
use zookeeper::wire::client::{MultiOp, MultiResult, Request, Response};

use super::ControllerOutput;
use super::controller_broker_request_batch::ControllerBrokerRequestBatch;
use super::controller_context::ControllerContext;
use super::controller_event::{ControllerEvent, ElectLeadersResults};
use super::event_in_progress::{EventInProgress, ZkResult};
use crate::channel_manager::ChannelManager;
use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};
use crate::mechanism::ControllerFencing;
use crate::zk::requests;
use crate::zk::znode::CONTROLLER_EPOCH;

pub struct ControllerState {
    pub config: KafkaConfig,
    /// This broker's `unclean.leader.election.enable`, which can be updated dynamically.
    pub is_unclean_by_default: bool,
    pub event: EventInProgress<ControllerState>,
    /// The event in progress, if a client is waiting for its response.
    pub awaited_event: Option<ControllerEvent>,
    /// Outputs for the broker, which handles them after the input.
    pub outputs: Vec<ControllerOutput>,
    pub unclean_elections: u64,
    /// Whether this broker is the controller, as far as it knows. If not, all fields below are
    /// empty.
    pub is_active: bool,
    /// A write failed because `/controller_epoch` changed, which means that a newer controller
    /// exists.
    pub controller_moved: bool,
    pub context: ControllerContext,
    pub request_batch: ControllerBrokerRequestBatch,
    pub channel_manager: ChannelManager,
    /// The time of the next preferred leader check.
    pub rebalance_at: Option<Instant>,
    /// The results of the elections requested by a client.
    pub election_results: ElectLeadersResults,
}

impl ControllerState {
    pub fn new(config: &KafkaConfig) -> Self {
        let is_fenced = config.mechanisms.controller_fencing == ControllerFencing::On;
        Self {
            event: EventInProgress::new(!is_fenced),
            is_unclean_by_default: config.topic_defaults.unclean_leader_election,
            awaited_event: None,
            outputs: Vec::new(),
            unclean_elections: 0,
            is_active: false,
            controller_moved: false,
            context: ControllerContext::default(),
            request_batch: ControllerBrokerRequestBatch::default(),
            channel_manager: ChannelManager::for_controller(config, ControllerEpoch::default()),
            rebalance_at: None,
            election_results: ElectLeadersResults::new(),
            config: config.clone(),
        }
    }

    pub fn become_active(
        &mut self,
        epoch: ControllerEpoch,
        epoch_zk_version: i32,
        cx: &mut BrokerContext<'_>,
    ) {
        assert!(
            !self.is_active,
            "the controller of epoch {} was elected while already active",
            self.context.epoch
        );
        cx.emit(BrokerEvent::ControllerElected { epoch });
        self.is_active = true;
        self.context = ControllerContext { epoch, epoch_zk_version, ..Default::default() };
        self.channel_manager = ChannelManager::for_controller(&self.config, epoch);
    }

    /// Resigns if this broker is the controller. Unsent control requests are dropped.
    pub fn resign(&mut self, reason: Phrase, cx: &mut BrokerContext<'_>) {
        if self.is_active {
            self.channel_manager.close_all(cx);
            cx.emit(BrokerEvent::ControllerResigned { epoch: self.context.epoch, reason });
            self.is_active = false;
            self.context = ControllerContext::default();
            self.request_batch = ControllerBrokerRequestBatch::default();
            self.rebalance_at = None;
            self.election_results.clear();
        }
    }

    /// Sends the collected control requests.
    pub fn send_requests(&mut self, cx: &mut BrokerContext<'_>) {
        assert!(self.is_active, "only the active controller may send control requests");
        let Self { config, context, request_batch, channel_manager, .. } = self;
        request_batch.send_requests_to_brokers(context, config, channel_manager, cx);
    }

    /// Sends the live brokers and the state of these partitions to all brokers.
    pub fn send_update_metadata(
        &mut self,
        partitions: &[TopicPartition],
        cx: &mut BrokerContext<'_>,
    ) {
        let brokers = self.context.live_brokers.keys().copied();
        self.request_batch.add_update_metadata(brokers, partitions, &self.context);
        self.send_requests(cx);
    }

    pub fn is_fenced(&self) -> bool {
        self.config.mechanisms.controller_fencing == ControllerFencing::On
    }

    /// A write that fails if a newer controller exists, because it checks the version of
    /// `/controller_epoch` in the same transaction (KAFKA-6082).
    pub fn write(&self, operation: MultiOp) -> Request {
        assert!(self.is_active, "only the active controller may write controller znodes");
        if self.is_fenced() {
            let path = CONTROLLER_EPOCH.into();
            let version = self.context.epoch_zk_version;
            return Request::Multi(vec![MultiOp::Check { path, version }, operation]);
        }
        requests::write(operation)
    }

    /// Sends writes without an expected version, and aborts the event if a newer controller exists.
    pub fn write_all(&mut self, operations: impl IntoIterator<Item = MultiOp>) {
        let requests = operations.into_iter().map(|operation| self.write(operation)).collect();
        self.event.request(requests, |controller, replies, _| {
            controller.check_controller_moved(replies);
        });
    }

    /// Checks the replies to writes without an expected version: `BAD_VERSION` can only come from
    /// the check of `/controller_epoch`.
    pub fn check_controller_moved(&mut self, replies: &[ZkResult]) {
        let is_moved = |reply| write_result(reply) == Err(error_code::BAD_VERSION);
        self.controller_moved |= replies.iter().any(is_moved);
    }
}

/// The new version of the written znode (0 for a created one), or the error code. If the write had
/// an expected version, `BAD_VERSION` can refer to the znode or to `/controller_epoch`.
pub fn write_result(reply: &ZkResult) -> Result<i32, i32> {
    let is_error = |result: &MultiResult| match result {
        MultiResult::Error { code } if *code != error_code::OK => Some(*code),
        _ => None,
    };
    match reply {
        Ok(Response::Stat(stat)) => Ok(stat.version),
        Ok(Response::Multi(results)) => match results.as_slice() {
            [.., MultiResult::SetData { stat }] => Ok(stat.version),
            results => results.iter().find_map(is_error).map_or(Ok(0), Err),
        },
        Ok(_) => Ok(0),
        Err(code) => Err(*code),
    }
}
