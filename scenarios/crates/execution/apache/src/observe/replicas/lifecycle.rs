//! A Kafka process's startup, registration, metadata updates and shutdown.

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::metadata_cache::MetadataCache;
use cluster::LogDirs;
use history::{NodeEvent, RealEvent};
use kafka_wire::id::BrokerEpoch;
use kafka_wire::messages::UpdateMetadataRequest;
use kafka_wire::{Api, Request, Response, error};
use machine::DiskError;
use process::Activity;

use super::control_requests;
use crate::observe::observer::{Observed, log_dirs};
use crate::observe::text::value_after;
use crate::observe::wire::KafkaMessage;

/// The type of an UpdateMetadata request that lists all topics (KIP-866).
const FULL_REQUEST: i8 = 2;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum ProcessState {
    #[default]
    Starting,
    /// A fatal error was logged. Its exception is on the next line.
    Failing,
    Serving,
    ControlledShutdown,
    Exiting,
}

#[derive(Default)]
pub struct Lifecycle {
    state: ProcessState,
    /// The number of consecutive registrations and heartbeats that were rejected.
    failed_attempts: u32,
    is_disk_full: bool,
    /// The broker epoch of the last registration in ZooKeeper.
    znode_epoch: BrokerEpoch,
    /// The UpdateMetadata requests that the broker has accepted.
    metadata: MetadataCache,
}

impl Lifecycle {
    pub fn on_activity(
        &mut self,
        activity: &Activity,
        config: &KafkaConfig,
        cx: &mut Observed<'_>,
    ) {
        match (activity, self.state) {
            (Activity::Stopping, ProcessState::Serving) if is_broker(config) => {
                self.state = ProcessState::ControlledShutdown;
                cx.emit(BrokerEvent::ShuttingDown { controlled: config.controlled_shutdown });
            }
            (Activity::Stopping, ProcessState::Starting) => self.state = ProcessState::Exiting,
            (Activity::Logged(exception), ProcessState::Failing) => {
                self.state = ProcessState::Exiting;
                cx.emit(BrokerEvent::StartupFailed(exception.clone()));
            }
            (Activity::Logged(line), _) => {
                self.is_disk_full |= line.ends_with("No space left on device");
            }
            _ => {}
        }
    }

    pub fn on_log_message(
        &mut self,
        class: &str,
        text: &str,
        config: &KafkaConfig,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        match (class, text) {
            ("KafkaServer", "started") | ("KafkaRaftServer", "Kafka Server started") => {
                self.state = ProcessState::Serving;
                if is_broker(config) {
                    cx.emit(BrokerEvent::Serving);
                }
            }
            ("KafkaZkClient", _) if text.starts_with("Registered broker") => {
                let epoch = BrokerEpoch(value_after(text, "(broker epoch): ")?);
                self.znode_epoch = epoch;
                cx.emit(BrokerEvent::Registered { epoch });
            }
            ("LogManager", _) if text.starts_with("Stopping serving logs") => {
                let error = if std::mem::take(&mut self.is_disk_full) {
                    DiskError::NoSpace
                } else {
                    DiskError::Io
                };
                if log_dirs(config).data.len() == 1 {
                    cx.emit(BrokerEvent::LogDirFailed(error));
                } else {
                    let directory = LogDirs::normalise(text.split_once(" in dir ")?.1).into();
                    cx.emit(NodeEvent::Real(RealEvent::LogDirFailed { directory, error }));
                }
            }
            _ if self.state == ProcessState::Starting
                && (text.starts_with("Fatal error during")
                    || text.starts_with("Exiting Kafka due")) =>
            {
                self.state = ProcessState::Failing;
            }
            _ => {}
        }
        Some(())
    }

    pub fn on_message(
        &mut self,
        message: &KafkaMessage,
        config: &KafkaConfig,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        let is_relevant = match message.api() {
            Some(Api::BrokerRegistration | Api::BrokerHeartbeat | Api::ControlledShutdown) => {
                !message.is_server
            }
            Some(Api::LeaderAndIsr | Api::StopReplica | Api::UpdateMetadata) => message.is_server,
            _ => false,
        };
        if !is_relevant || message.response_frame.is_none() {
            return Some(());
        }

        if let Some(event) = control_requests::event_of(message, self.znode_epoch) {
            cx.emit(event);
        }

        let attempt = self.failed_attempts + 1;
        match (message.request()?, message.response()?) {
            (_, Response::BrokerRegistration(response)) if response.error_code != error::NONE => {
                self.failed_attempts = attempt;
                cx.emit(BrokerEvent::RegistrationFailed { error: response.error_code, attempt });
            }
            (_, Response::BrokerHeartbeat(response)) if response.error_code != error::NONE => {
                self.failed_attempts = attempt;
                cx.emit(BrokerEvent::HeartbeatFailed { error: response.error_code, attempt });
            }
            (_, Response::BrokerRegistration(response)) => {
                self.failed_attempts = 0;
                // A migrating ZooKeeper broker keeps the epoch of its znode.
                if config.roles.is_some() {
                    cx.emit(BrokerEvent::Registered { epoch: BrokerEpoch(response.broker_epoch) });
                }
            }
            (_, Response::BrokerHeartbeat(response)) => {
                self.failed_attempts = 0;
                if response.should_shut_down {
                    self.controlled_shutdown_done(0, cx);
                }
            }
            (_, Response::ControlledShutdown(response)) if response.error_code == error::NONE => {
                self.controlled_shutdown_done(response.remaining_partitions.len() as u32, cx);
            }
            (Request::UpdateMetadata(request), Response::UpdateMetadata(response))
                if response.error_code == error::NONE =>
            {
                self.metadata_updated(request, cx);
            }
            _ => {}
        }
        Some(())
    }

    fn controlled_shutdown_done(&mut self, remaining: u32, cx: &mut Observed<'_>) {
        if self.state == ProcessState::ControlledShutdown {
            self.state = ProcessState::Exiting;
            cx.emit(BrokerEvent::ControlledShutdownDone { remaining });
        }
    }

    fn metadata_updated(&mut self, request: &UpdateMetadataRequest, cx: &mut Observed<'_>) {
        let before: Vec<_> = self.metadata.topics.keys().cloned().collect();
        if request.is_k_raft_controller && request.r#type == FULL_REQUEST {
            self.metadata = MetadataCache::default();
        }
        self.metadata.update(request);
        for topic in before.into_iter().filter(|topic| !self.metadata.topics.contains_key(topic)) {
            cx.emit(BrokerEvent::TopicUnlisted(topic));
        }
        cx.emit(BrokerEvent::MetadataUpdated(self.metadata.leaders_of(request)));
    }
}

fn is_broker(config: &KafkaConfig) -> bool {
    config.roles.is_none_or(|roles| roles.broker)
}
