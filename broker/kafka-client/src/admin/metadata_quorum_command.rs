//! `kafka-metadata-quorum --bootstrap-controller`: `describe --status`, `add-controller` and
//! `remove-controller`.
//!
//! The tool sends DescribeQuorum to each controller in turn until it reaches the leader, then sends
//! the voter change to the leader. It takes the directory id of a voter to remove from the quorum
//! description, as an operator would. DescribeCluster is not simulated, so the output has no
//! cluster id line.

use bytes::Bytes;
use kafka_wire::codec::Codec;
use kafka_wire::error;
use kafka_wire::id::Uuid;
use kafka_wire::quorum::*;
use machine::{Conn, Duration, FrameDecoder, Input, Instant};

use super::output::CommandError;
use super::{REQUEST_TIMEOUT, RETRY_BACKOFF};
use crate::event::{AdminCommandResult, KafkaClientEvent};
use crate::{AdminConfig, ClientConfig, Command, Cx};

/// `socket.connection.setup.timeout.ms`
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

const RESPONSE_BYTES_MAX: usize = 1 << 20;

const DESCRIBE: QuorumRequestHeader =
    QuorumRequestHeader { api: QuorumApi::DescribeQuorum, version: 2, correlation_id: 0 };

#[derive(Debug)]
pub struct MetadataQuorumCommand {
    config: AdminConfig,
    client_id: String,
    /// The controller addresses, with the next one to try first.
    controllers: Vec<String>,
    connection: Option<(Conn, FrameDecoder)>,
    /// The in-flight voter change request, and the output to print if it succeeds.
    change: Option<(QuorumRequestHeader, String)>,
    /// When to try the next controller.
    retry_at: Instant,
    deadline: Instant,
}

impl MetadataQuorumCommand {
    pub fn new(client: &ClientConfig, config: AdminConfig, cx: &mut Cx<'_>) -> Self {
        let id = config.step_id.clone();
        let command = config.command.clone().into();
        cx.emit(KafkaClientEvent::AdminCommandStarted { id, command });
        Self {
            client_id: client.id.clone(),
            controllers: client.bootstrap.clone(),
            connection: None,
            change: None,
            retry_at: cx.now(),
            deadline: cx.now() + config.timeout,
            config,
        }
    }

    /// Handles an input and returns the tool's next wake-up time.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx<'_>) -> Instant {
        let now = cx.now();
        if self.deadline <= now {
            self.finish(Err(CommandError::from_broker(error::REQUEST_TIMED_OUT, None)), cx);
        } else if self.handle_connection(input, cx).is_none() {
            self.retry_at = now + RETRY_BACKOFF;
        } else if self.retry_at <= now {
            self.change = None;
            self.retry_at = now + CONNECT_TIMEOUT;
            if let Some((conn, _)) = self.connection.take() {
                cx.close(conn);
            }
            if let Some(next) = self.controllers.first() {
                self.connection = Some((cx.connect(next), FrameDecoder::new(RESPONSE_BYTES_MAX)));
                self.controllers.rotate_left(1);
            }
        }
        self.deadline.min(self.retry_at)
    }

    /// Handles an input on the current connection. Returns `None` if this controller cannot serve
    /// the request.
    fn handle_connection(&mut self, input: &Input, cx: &mut Cx<'_>) -> Option<()> {
        match (input, &mut self.connection) {
            (Input::Opened { conn, .. }, _) => {
                let partition = MetadataPartition(Some(DescribeQuorumPartition {}));
                let request = DescribeQuorumRequest { partition };
                cx.send(*conn, DESCRIBE.request(&self.client_id, &request));
                self.retry_at = cx.now() + REQUEST_TIMEOUT;
            }
            (Input::Received { conn, bytes }, Some((_, frames))) => {
                frames.push(bytes);
                if let Some(frame) = frames.next_frame().ok()? {
                    self.handle_response(*conn, frame, cx)?;
                }
            }
            (Input::Closed { .. }, connection) => {
                *connection = None;
                return None;
            }
            _ => {}
        }
        Some(())
    }

    fn handle_response(&mut self, conn: Conn, frame: Bytes, cx: &mut Cx<'_>) -> Option<()> {
        if let Some((header, output)) = self.change.take() {
            let response = RaftVoterResponse::read(&mut header.read_response(frame)?)?;
            let result = match response.error_code {
                error::NONE => Ok(output),
                error::NOT_LEADER_OR_FOLLOWER => return None,
                code => Err(CommandError::from_broker(code, response.error_message.as_deref())),
            };
            self.finish(result, cx);
            return Some(());
        }
        let response = DescribeQuorumResponse::read(&mut DESCRIBE.read_response(frame)?)?;
        let quorum = response.partition.0.filter(|quorum| quorum.error_code == error::NONE)?;
        let header = |api| QuorumRequestHeader { api, version: 0, correlation_id: 1 };
        match self.config.command.clone() {
            Command::AddVoter { id, directory_id, address } => {
                let name = &response.nodes.first()?.listeners.first()?.name;
                let request = AddRaftVoterRequest {
                    cluster_id: None,
                    timeout_ms: self.config.timeout.min(REQUEST_TIMEOUT).as_millis() as i32,
                    voter_id: id,
                    voter_directory_id: directory_id,
                    listeners: vec![QuorumListener::new(name, &address)],
                };
                let output = format!(
                    "Added controller {id} with directory id {directory_id} and endpoints: \
                     {name}://{address}\n"
                );
                let (header, _) = self.change.insert((header(QuorumApi::AddRaftVoter), output));
                cx.send(conn, header.request(&self.client_id, &request));
            }
            Command::RemoveVoter { id } => {
                let listed =
                    quorum.voters.iter().chain(&quorum.observers).find(|replica| replica.id == id);
                let voter_directory_id = listed.map_or(Uuid::ZERO, |replica| replica.directory_id);
                let request =
                    RemoveRaftVoterRequest { cluster_id: None, voter_id: id, voter_directory_id };
                let output = format!(
                    "Removed KRaft controller {id} with directory id {voter_directory_id}\n"
                );
                let (header, _) = self.change.insert((header(QuorumApi::RemoveRaftVoter), output));
                cx.send(conn, header.request(&self.client_id, &request));
            }
            Command::CheckQuorum(check) => {
                let blocker = check.quorum_blocker(&quorum);
                self.exit(blocker.is_some().into(), blocker.unwrap_or_default(), None, cx);
            }
            _ => self.finish(Ok(status(&quorum, &response.nodes)?), cx),
        }
        Some(())
    }

    fn finish(&mut self, result: Result<String, CommandError>, cx: &mut Cx<'_>) {
        match result {
            Ok(output) => self.exit(0, output, None, cx),
            Err(error) => self.exit(1, error.exception() + "\n", Some(&error), cx),
        }
    }

    fn exit(
        &mut self,
        exit_code: i32,
        output: String,
        error: Option<&CommandError>,
        cx: &mut Cx<'_>,
    ) {
        let output = output.into();
        let exception = error.map(|error| error.simple_name().into());
        let id = self.config.step_id.clone();
        let result = AdminCommandResult { exit_code, output, exception };
        cx.emit(KafkaClientEvent::AdminCommandFinished { id, result });
        cx.exit(exit_code, "the command has ended");
        self.deadline = Instant::NEVER;
        self.retry_at = Instant::NEVER;
    }
}

/// The output of `describe --status`.
fn status(quorum: &QuorumInfo, nodes: &[QuorumNode]) -> Option<String> {
    let leader = quorum.voters.iter().find(|voter| voter.id == quorum.leader_id)?;
    let slowest = quorum.voters.iter().min_by_key(|voter| voter.log_end_offset)?;
    let lag_ms = match slowest.last_caught_up_timestamp {
        -1 => -1,
        caught_up => leader.last_caught_up_timestamp.saturating_sub(caught_up),
    };
    let describe = |replica: &QuorumReplica| {
        let mut text = format!(r#"{{"id": {}"#, replica.id);
        if replica.directory_id != Uuid::ZERO {
            text += &format!(r#", "directoryId": "{}""#, replica.directory_id);
        }
        let node = nodes.iter().find(|node| node.id == replica.id);
        if let Some(listener) = node.and_then(|node| node.listeners.first()) {
            text += &format!(r#", "endpoints": ["{}://{}"]"#, listener.name, listener.address());
        }
        text + "}"
    };
    let list = |all: &[QuorumReplica]| all.iter().map(describe).collect::<Vec<_>>().join(", ");
    Some(format!(
        "LeaderId:               {}\n\
         LeaderEpoch:            {}\n\
         HighWatermark:          {}\n\
         MaxFollowerLag:         {}\n\
         MaxFollowerLagTimeMs:   {lag_ms}\n\
         CurrentVoters:          [{}]\n\
         CurrentObservers:       [{}]\n",
        quorum.leader_id,
        quorum.leader_epoch,
        quorum.high_watermark,
        leader.log_end_offset.0.saturating_sub(slowest.log_end_offset.0),
        list(&quorum.voters),
        list(&quorum.observers),
    ))
}
