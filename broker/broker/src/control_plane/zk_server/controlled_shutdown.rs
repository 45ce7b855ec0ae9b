//! Controlled shutdown (`KafkaServer.controlledShutdown`): before a broker stops, it asks the
//! controller to move its partition leadership to other brokers. It looks up the controller in
//! ZooKeeper, sends the request over a separate connection, and retries after a backoff while it
//! still leads partitions. After the last attempt, it stops regardless.

use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::BrokerEpoch;
use kafka_wire::messages as m;
use kafka_wire::{Api, Response, decode_response, encode_request, error};
use machine::{Conn, FrameDecoder, Input, Instant};

use crate::config::KafkaConfig;
use crate::event::BrokerContext;

/// ```text
/// NextAttempt ──► FindingController ──► Connecting ──► AwaitingResponse ──► done
///      ▲                  │                 │                │
///      └──── Backoff ◄────┴─────────────────┴────────────────┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    NextAttempt,
    FindingController,
    Connecting { until: Instant },
    AwaitingResponse { until: Instant },
    Backoff { until: Instant },
}

/// The next action of the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Look up the address of the controller and call [`ControlledShutdown::controller_found`].
    FindController,
    /// Stop. `remaining` is the number of partitions that this broker still leads, `None` if the
    /// controller never responded.
    Stop { remaining: Option<u32> },
}

#[derive(Debug)]
pub struct ControlledShutdown {
    config: KafkaConfig,
    broker_epoch: BrokerEpoch,
    state: State,
    remaining_attempts: u32,
    remaining_partitions: Option<u32>,
    /// The connection to the controller, open or not, with the controller's address.
    connection: Option<(Conn, String, FrameDecoder)>,
    correlation_id: i32,
}

impl ControlledShutdown {
    pub fn new(config: &KafkaConfig, broker_epoch: BrokerEpoch) -> Self {
        Self {
            broker_epoch,
            state: State::NextAttempt,
            remaining_attempts: config.controlled_shutdown_retries,
            remaining_partitions: None,
            connection: None,
            correlation_id: 0,
            config: config.clone(),
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        match self.state {
            State::Connecting { until }
            | State::AwaitingResponse { until }
            | State::Backoff { until } => Some(until),
            State::NextAttempt | State::FindingController => None,
        }
    }

    /// Returns the next action, if any. Call it after every input.
    pub fn next_step(&mut self, cx: &mut BrokerContext<'_>) -> Option<NextStep> {
        if self.state != State::NextAttempt {
            return None;
        }
        if self.remaining_attempts == 0 {
            self.disconnect(cx);
            return Some(NextStep::Stop { remaining: self.remaining_partitions });
        }
        self.remaining_attempts -= 1;
        self.state = State::FindingController;
        Some(NextStep::FindController)
    }

    /// `address` is `None` if there is no controller. An error means that ZooKeeper is unavailable,
    /// in which case Kafka abandons the controlled shutdown.
    pub fn controller_found(
        &mut self,
        address: Result<Option<String>, String>,
        cx: &mut BrokerContext<'_>,
    ) {
        let previous = self.connection.as_ref().map(|(_, address, _)| address);
        match address {
            Err(_) => self.finish(),
            Ok(None) if previous.is_none() => self.back_off(cx),
            Ok(Some(address)) if previous != Some(&address) => {
                self.disconnect(cx);
                let conn = cx.connect(&address);
                let frames = FrameDecoder::new(self.config.request_bytes_max);
                self.connection = Some((conn, address, frames));
                self.state = State::Connecting { until: self.deadline(cx) };
            }
            // Retry with the previous controller.
            Ok(_) => self.send_request(cx),
        }
    }

    /// Handles connection events and timeouts.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let own = self.connection.as_ref().map(|(conn, ..)| *conn);
        match input {
            Input::Opened { conn, .. } if own == Some(*conn) => self.send_request(cx),
            Input::Closed { conn, .. } if own == Some(*conn) => {
                self.connection = None;
                if matches!(self.state, State::Connecting { .. } | State::AwaitingResponse { .. }) {
                    self.back_off(cx);
                }
            }
            Input::Received { conn, bytes } if own == Some(*conn) => {
                let Some((_, _, frames)) = &mut self.connection else { return };
                frames.push(bytes);
                let frame = match frames.next_frame() {
                    Ok(None) => return,
                    frame => frame.ok().flatten(),
                };
                let api = Api::ControlledShutdown;
                match frame.map(|frame| decode_response(frame, api, self.version())) {
                    Some(Ok(Response::ControlledShutdown(response))) => {
                        self.handle_response(&response, cx);
                    }
                    _ => self.fail_connection(cx),
                }
            }
            _ if self.wake_at().is_none_or(|until| until > cx.now()) => {}
            _ => match self.state {
                State::Backoff { .. } => self.state = State::NextAttempt,
                _ => self.fail_connection(cx),
            },
        }
    }

    fn handle_response(
        &mut self,
        response: &m::ControlledShutdownResponse,
        cx: &mut BrokerContext<'_>,
    ) {
        if !matches!(self.state, State::AwaitingResponse { .. }) {
            return;
        }
        if response.error_code != error::NONE {
            return self.back_off(cx);
        }
        let remaining = response.remaining_partitions.len();
        self.remaining_partitions = Some(u32::try_from(remaining).unwrap_or(u32::MAX));
        if remaining > 0 { self.back_off(cx) } else { self.finish() }
    }

    fn version(&self) -> i16 {
        ApiVersionRanges::for_release(self.config.inter_node_release)
            .latest(Api::ControlledShutdown)
    }

    fn deadline(&self, cx: &BrokerContext<'_>) -> Instant {
        cx.now() + self.config.controller_socket_timeout
    }

    fn send_request(&mut self, cx: &mut BrokerContext<'_>) {
        let Some((conn, ..)) = &self.connection else { return };
        let id = self.config.id;
        let correlation_id = self.correlation_id;
        let body = m::ControlledShutdownRequest::default()
            .with_broker_id(id)
            .with_broker_epoch(self.broker_epoch.0);
        let version = self.version();
        cx.send(*conn, encode_request(&body.into(), version, correlation_id, &id.to_string()));
        self.correlation_id += 1;
        self.state = State::AwaitingResponse { until: self.deadline(cx) };
    }

    fn finish(&mut self) {
        self.remaining_attempts = 0;
        self.state = State::NextAttempt;
    }

    fn back_off(&mut self, cx: &mut BrokerContext<'_>) {
        if self.remaining_attempts == 0
            && !self.config.release.broker.sleeps_after_last_shutdown_attempt
        {
            return self.finish();
        }
        self.state = State::Backoff { until: cx.now() + self.config.controlled_shutdown_backoff };
    }

    fn fail_connection(&mut self, cx: &mut BrokerContext<'_>) {
        self.disconnect(cx);
        self.back_off(cx);
    }

    fn disconnect(&mut self, cx: &mut BrokerContext<'_>) {
        if let Some((conn, ..)) = self.connection.take() {
            cx.close(conn);
        }
    }
}
