//! Registers a broker with the active controller and sends its heartbeats
//! (`BrokerLifecycleManager`, KIP-631). The responses drive its state:
//!
//! ```text
//! Starting ─caught up─► Recovery ─unfenced─► Running ─► PendingControlledShutdown ─► ShuttingDown
//! ```
//! A running broker that is fenced does not change its state: its next heartbeat unfences it.

use kafka_wire::id::{BrokerEpoch, Offset, Uuid};
use kafka_wire::messages as m;
use kafka_wire::{Request, Response, error};
use kraft::controller::METADATA_VERSION;
use m::broker_registration_request::{Feature, Listener};
use machine::{Duration, Instant};

use super::node_to_controller_channel_manager::{
    ControllerNodeProvider, NodeToControllerChannelManager,
};
use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};
use crate::kafka_broker::KafkaBroker;
use crate::mechanism::HeartbeatRetry;
use crate::migration_event::MigrationEvent;

const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);
/// The heartbeat delay after the first response during a controlled shutdown.
const SHUTDOWN_INTERVAL: Duration = Duration::from_millis(50);
/// `KafkaBroker.shutdown`
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerState {
    Starting = 1,
    Recovery = 2,
    Running = 3,
    PendingControlledShutdown = 6,
    ShuttingDown = 7,
}

pub struct BrokerLifecycleManager {
    pub channel: NodeToControllerChannelManager,
    state: BrokerState,
    epoch: BrokerEpoch,
    /// The pending registration request, or `None` once the controller has accepted it.
    registration: Option<m::BrokerRegistrationRequest>,
    is_ready_to_unfence: bool,
    has_shutdown_response: bool,
    failed_attempts: u32,
    /// When the next request is due. If a request is still in flight then, the next one is sent
    /// after its response.
    next_communication: Option<Instant>,
    /// The deadline for the initial registration or the controlled shutdown.
    deadline: Option<Instant>,
}

impl BrokerLifecycleManager {
    /// `previous_epoch` is the broker epoch of the previous process, if that process shut down
    /// cleanly (KIP-966).
    pub fn start(
        broker: &KafkaBroker,
        directory: Uuid,
        previous_epoch: BrokerEpoch,
        cx: &mut BrokerContext<'_>,
    ) -> Self {
        let config = &broker.config;
        let listeners = config.advertised_listeners.iter().map(|at| {
            Listener::default()
                .with_name(at.name.clone().into())
                .with_host(at.host.clone().into())
                .with_port(at.port)
        });
        let is_zk_broker = config.roles.is_none();
        let mut features = kraft::controller::supported_features(config.release);
        if let Some(migration) = config.migration
            && is_zk_broker
        {
            for feature in features.iter_mut().filter(|feature| feature.name == METADATA_VERSION) {
                feature.min_supported_version = migration.metadata_version;
                feature.max_supported_version = migration.metadata_version;
            }
        }
        let features = features.into_iter().map(|feature| {
            Feature::default()
                .with_name(feature.name.into())
                .with_min_supported_version(feature.min_supported_version)
                .with_max_supported_version(feature.max_supported_version)
        });
        let registration = m::BrokerRegistrationRequest::default()
            .with_broker_id(config.id)
            .with_is_migrating_zk_broker(is_zk_broker)
            .with_cluster_id(broker.metadata_cache.cluster_id.clone().into())
            .with_incarnation_id(Uuid::random(cx.rng("incarnation")))
            .with_listeners(listeners.collect())
            .with_features(features.collect())
            .with_rack(config.rack.clone().map(Into::into))
            .with_log_dirs(vec![directory])
            .with_previous_broker_epoch(previous_epoch.0);
        let timeout = match config.mechanisms.heartbeat_retry {
            HeartbeatRetry::ExponentialBackoff => config.broker_session_timeout.divided_by(2),
            HeartbeatRetry::AtInterval => config.broker_heartbeat_interval,
        };
        Self {
            channel: NodeToControllerChannelManager::new(config, Some(timeout)),
            state: BrokerState::Starting,
            epoch: BrokerEpoch::UNKNOWN,
            registration: Some(registration),
            is_ready_to_unfence: false,
            has_shutdown_response: false,
            failed_attempts: 0,
            next_communication: Some(cx.now()),
            deadline: (!is_zk_broker).then(|| cx.now() + config.initial_registration_timeout),
        }
    }

    pub fn state(&self) -> BrokerState {
        self.state
    }

    pub fn wake_at(&self) -> Option<Instant> {
        let next = if self.channel.is_idle() { self.next_communication } else { None };
        Instant::earliest([next, self.channel.wake_at(), self.deadline])
    }

    pub fn is_ready_to_unfence(&self) -> bool {
        self.is_ready_to_unfence
    }

    pub fn set_ready_to_unfence(&mut self, now: Instant) {
        self.is_ready_to_unfence = true;
        self.next_communication = Some(now);
    }

    pub fn begin_controlled_shutdown(&mut self, now: Instant) {
        self.state = BrokerState::PendingControlledShutdown;
        self.next_communication = Some(now);
        self.deadline = Some(now + CONTROLLED_SHUTDOWN_TIMEOUT);
    }

    /// `applied` is the highest metadata log offset that the broker has applied. Returns whether a
    /// request completed.
    pub fn poll(
        &mut self,
        applied: Offset,
        controller: ControllerNodeProvider<'_>,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        let now = cx.now();
        if self.deadline.take_if(|at| *at <= now).is_some() {
            self.state = BrokerState::ShuttingDown;
        }
        if self.channel.is_idle() && self.next_communication.take_if(|at| *at <= now).is_some() {
            self.channel.send_request(self.next_request(applied, broker), now);
        }
        let Some(response) = self.channel.poll(controller, broker, cx) else { return false };
        let result = match response {
            Some(Response::BrokerRegistration(body)) if body.error_code == error::NONE => {
                self.registration = None;
                self.deadline = None;
                self.epoch = BrokerEpoch(body.broker_epoch);
                if broker.config.roles.is_some() {
                    broker.set_registered(self.epoch, cx);
                } else {
                    broker.replica_manager.set_migration_epoch(self.epoch);
                    cx.emit(BrokerEvent::Migration(MigrationEvent::Registered(self.epoch)));
                }
                Ok(Duration::ZERO)
            }
            Some(Response::BrokerHeartbeat(body)) if body.error_code == error::NONE => Ok(self
                .handle_heartbeat(&body, cx)
                .unwrap_or(broker.config.broker_heartbeat_interval)),
            Some(Response::BrokerRegistration(body)) => Err(body.error_code),
            Some(Response::BrokerHeartbeat(body)) => Err(body.error_code),
            _ => Err(error::REQUEST_TIMED_OUT),
        };
        let pause = result.unwrap_or_else(|error| {
            let attempt = self.failed_attempts + 1;
            cx.emit(match self.registration {
                Some(_) => BrokerEvent::RegistrationFailed { error, attempt },
                None => BrokerEvent::HeartbeatFailed { error, attempt },
            });
            self.backoff(&broker.config, cx)
        });
        self.failed_attempts = if result.is_ok() { 0 } else { self.failed_attempts + 1 };
        self.next_communication.get_or_insert(now + pause);
        true
    }

    fn next_request(&self, applied: Offset, broker: &KafkaBroker) -> Request {
        if let Some(registration) = &self.registration {
            return registration.clone().into();
        }
        m::BrokerHeartbeatRequest::default()
            .with_broker_id(broker.config.id)
            .with_broker_epoch(self.epoch.0)
            .with_current_metadata_offset(applied.0)
            .with_want_fence(!self.is_ready_to_unfence)
            .with_want_shut_down(self.state == BrokerState::PendingControlledShutdown)
            .into()
    }

    /// Returns the delay before the next heartbeat if it differs from the configured interval.
    fn handle_heartbeat(
        &mut self,
        response: &m::BrokerHeartbeatResponse,
        cx: &mut BrokerContext<'_>,
    ) -> Option<Duration> {
        match self.state {
            BrokerState::Starting => {
                if response.is_caught_up {
                    self.state = BrokerState::Recovery;
                }
                return Some(CATCH_UP_INTERVAL);
            }
            BrokerState::Recovery if !response.is_fenced => self.state = BrokerState::Running,
            BrokerState::PendingControlledShutdown if response.should_shut_down => {
                cx.emit(BrokerEvent::ControlledShutdownDone { remaining: 0 });
                self.state = BrokerState::ShuttingDown;
            }
            BrokerState::PendingControlledShutdown if !self.has_shutdown_response => {
                self.has_shutdown_response = true;
                return Some(SHUTDOWN_INTERVAL);
            }
            _ => {}
        }
        None
    }

    fn backoff(&self, config: &KafkaConfig, cx: &mut BrokerContext<'_>) -> Duration {
        if config.mechanisms.heartbeat_retry == HeartbeatRetry::AtInterval {
            return config.broker_heartbeat_interval;
        }
        let longest = config.broker_session_timeout;
        let pause_ms = (100 << self.failed_attempts.min(32)).min(longest.as_millis());
        Duration::from_micros(pause_ms * cx.rng("heartbeat back-off").between(980, 1020))
            .min(longest)
    }
}
