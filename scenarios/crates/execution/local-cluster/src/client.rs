//! A blocking client for the local cluster. The nodes treat its requests as coming from a cluster
//! member.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use kafka_wire::messages as m;
use kafka_wire::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_wire::{Request, Response, decode_response, encode_request, error};
use live::InternalOrigin;
use zookeeper::error_code;
use zookeeper::id::{SessionId, Zxid};
use zookeeper::server::session_tracker::generate_password;
use zookeeper::wire::client::{self as zk, ConnectRequest, ConnectResponse, ReplyHeader, Stat};

/// The timeout for connecting to a node and for reading its response.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a response.
const RESPONSE_BYTES_MAX: u32 = 100 << 20;
const SESSION_TIMEOUT_MS: i32 = 4000;

fn connect_and_send(to: SocketAddr, bytes: &[u8]) -> io::Result<(TcpStream, InternalOrigin)> {
    let (mut stream, origin) = live::connect_internally(to, RESPONSE_TIMEOUT)?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.write_all(bytes)?;
    Ok((stream, origin))
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length > RESPONSE_BYTES_MAX {
        return Err(ErrorKind::InvalidData.into());
    }
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

pub fn send_request(
    broker: SocketAddr,
    request: impl Into<Request>,
    version: i16,
) -> io::Result<Response> {
    let request = request.into();
    let (mut stream, _origin) =
        connect_and_send(broker, &encode_request(&request, version, 1, "rehearsal"))?;
    decode_response(read_frame(&mut stream)?, request.api(), version)
        .map_err(|_| ErrorKind::InvalidData.into())
}

/// Fetches a broker's metadata for all brokers and topics.
pub fn metadata(broker: SocketAddr) -> Option<m::MetadataResponse> {
    match send_request(broker, m::MetadataRequest::default().with_topics(None), 1) {
        Ok(Response::Metadata(metadata)) => Some(metadata),
        _ => None,
    }
}

/// Returns the voters that have replicated up to the high watermark, or `None` if this controller
/// is not the quorum leader.
pub fn caught_up_voters(controller: SocketAddr) -> Option<Vec<i32>> {
    let topic = TopicData::default()
        .with_topic_name(m::TopicName("__cluster_metadata".into()))
        .with_partitions(vec![PartitionData::default()]);
    let request = m::DescribeQuorumRequest::default().with_topics(vec![topic]);
    let Ok(Response::DescribeQuorum(response)) = send_request(controller, request, 2) else {
        return None;
    };
    let quorum = response.topics.first()?.partitions.first()?;
    if quorum.error_code != error::NONE || quorum.high_watermark < 0 {
        return None;
    }
    let voters = quorum.current_voters.iter();
    let voters = voters.filter(|voter| voter.log_end_offset >= quorum.high_watermark);
    Some(voters.map(|voter| voter.replica_id.0).collect())
}

/// Fences a broker by sending the active controller a `WantFence` heartbeat on its behalf. The
/// controllers of `up` accept it without the broker epoch (`KafkaConfig::replaces_registration`).
pub fn fence_broker(controller: SocketAddr, id: i32) -> bool {
    let request = m::BrokerHeartbeatRequest::default()
        .with_broker_id(m::BrokerId(id))
        .with_broker_epoch(-1)
        .with_want_fence(true);
    let response = send_request(controller, request, 1);
    matches!(
        response,
        Ok(Response::BrokerHeartbeat(heartbeat)) if heartbeat.error_code == error::NONE
    )
}

/// Returns a ZooKeeper server's mode (`leader`, `follower`, `standalone` or `read-only`), or `None`
/// if it is not serving clients.
pub fn server_mode(server: SocketAddr) -> Option<String> {
    let (stream, _origin) = connect_and_send(server, b"srvr").ok()?;
    let text = cluster::text::Reader::EXACT.read_from(stream).ok()?;
    text.lines().find_map(|line| line.strip_prefix("Mode: ")).map(str::to_owned)
}

/// Takes over the ZooKeeper session `session`, or opens a new one if it is `NONE`, then sends the
/// requests and closes the session. Returns the replies, or `None` if the session is no longer
/// open.
pub fn use_and_close_session(
    server: SocketAddr,
    session: SessionId,
    requests: &[zk::Request],
) -> io::Result<Option<Vec<(ReplyHeader, Bytes)>>> {
    let connect = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: SESSION_TIMEOUT_MS,
        session,
        password: generate_password(session).to_vec().into(),
        read_only: None,
    };

    // Send everything in one write, so that the session's owner has no time to reconnect.
    let all = requests.iter().chain([&zk::Request::CloseSession]);
    let frames: Vec<_> = all.zip(1..).map(|(request, xid)| request.frame(xid)).collect();
    let (mut stream, _origin) =
        connect_and_send(server, &[&connect.frame()[..], &frames.concat()].concat())?;

    let response = ConnectResponse::decode(read_frame(&mut stream)?).map_err(io::Error::other)?;
    // ZooKeeper reports an expired session with a timeout of 0.
    if response.timeout_ms <= 0 {
        return Ok(None);
    }

    let mut replies = Vec::new();
    for _ in &frames {
        replies.push(ReplyHeader::split(read_frame(&mut stream)?).map_err(io::Error::other)?);
    }
    Ok(Some(replies))
}

/// Returns a znode's JSON data and stat, or `None` if it cannot be read. The read is never stale,
/// because opening the session is itself a write.
pub fn read_znode(server: SocketAddr, path: &str) -> io::Result<Option<(serde_json::Value, Stat)>> {
    let request = zk::Request::GetData { path: path.into(), watch: false };
    let opcode = request.opcode();
    let replies = use_and_close_session(server, SessionId::NONE, &[request])?;
    let reply = replies.into_iter().flatten().next().filter(|(head, _)| head.err == error_code::OK);
    match reply.map(|(_, body)| zk::Response::decode(opcode, body)) {
        Some(Ok(zk::Response::Data { data: Some(data), stat })) => {
            Ok(Some((serde_json::from_slice(&data)?, stat)))
        }
        _ => Ok(None),
    }
}
