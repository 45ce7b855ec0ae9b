//! Decodes and classifies the messages on a ZooKeeper server's election, quorum and client ports.

use bytes::Bytes;
use report::traffic::{MessageKind, Purpose};
use zookeeper::wire::client::{ReplyHeader, RequestHeader, xid};
use zookeeper::wire::election_message::{ElectionMessageStream, ServerState};
use zookeeper::wire::quorum_packet::{QuorumPacket, QuorumPacketStream};
use zookeeper::{error_code, opcode};

use super::meaning::{Decoder, Meaning, Side};
use crate::recording::client_connection::{ClientConnection, Frame};

pub(super) fn decoder(listener: &str) -> Box<dyn Decoder> {
    match listener {
        "election" => Box::new(ElectionPort::default()),
        "quorum" => Box::new(QuorumPort::default()),
        _ => Box::new(ClientPort(ClientConnection::zookeeper())),
    }
}

#[derive(Default)]
struct ElectionPort {
    streams: [ElectionMessageStream; 2],
    has_initial_message: bool,
}

impl Decoder for ElectionPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        let stream = &mut self.streams[sender as usize];
        stream.push(bytes);
        if sender == Side::Client && !self.has_initial_message {
            self.has_initial_message = matches!(stream.take_initial_message(), Ok(Some(_)));
        }
        let mut meanings = Vec::new();
        while let Ok(Some(notification)) = stream.take() {
            let is_vote = notification.state == ServerState::Looking;
            let kind = if is_vote { MessageKind::Ballot } else { MessageKind::KnownLeader };
            let candidate = notification.leader.0.cast_signed().max(-1);
            meanings
                .push(Meaning::new(kind, Purpose::Votes, "Notification").with_number(candidate));
        }
        meanings
    }
}

#[derive(Default)]
struct QuorumPort([QuorumPacketStream; 2]);

impl Decoder for QuorumPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        let stream = &mut self.0[sender as usize];
        stream.push(bytes);
        let mut meanings = Vec::new();
        while let Ok(Some(packet)) = stream.take() {
            meanings.push(classify_packet(&packet));
        }
        meanings
    }
}

fn quorum_message(kind: MessageKind, name: &'static str) -> Meaning {
    Meaning::new(kind, Purpose::Quorum, name)
}

fn catch_up(name: &'static str) -> Meaning {
    Meaning::new(MessageKind::CatchUp, Purpose::Other, name)
}

fn classify_packet(packet: &QuorumPacket) -> Meaning {
    match packet {
        QuorumPacket::LeaderRequest(_) => {
            Meaning::new(MessageKind::Write, Purpose::Writes, "REQUEST")
        }
        QuorumPacket::Proposal(entry) => quorum_message(MessageKind::Proposal, "PROPOSAL")
            .with_number(entry.header.zxid.counter()),
        QuorumPacket::Ack { zxid } if zxid.counter() == 0 => catch_up("ACK"),
        QuorumPacket::Ack { zxid } => {
            quorum_message(MessageKind::Ack, "ACK").with_number(zxid.counter())
        }
        QuorumPacket::Commit { zxid } => {
            quorum_message(MessageKind::Commit, "COMMIT").with_number(zxid.counter())
        }
        QuorumPacket::Inform(entry) => {
            quorum_message(MessageKind::Commit, "INFORM").with_number(entry.header.zxid.counter())
        }
        QuorumPacket::Ping { .. } => {
            Meaning::new(MessageKind::Heartbeat, Purpose::Heartbeats, "PING")
        }
        QuorumPacket::LeaderInfo { epoch, .. } => {
            Meaning::new(MessageKind::NewLeader, Purpose::Votes, "LEADERINFO").with_number(epoch.0)
        }
        QuorumPacket::Revalidated { .. } => {
            Meaning::new(MessageKind::Answer, Purpose::Other, "REVALIDATE")
        }
        QuorumPacket::Sync => Meaning::new(MessageKind::Answer, Purpose::Other, "SYNC"),
        QuorumPacket::NewLeader { .. } => catch_up("NEWLEADER"),
        QuorumPacket::FollowerInfo(_) => catch_up("FOLLOWERINFO"),
        QuorumPacket::ObserverInfo(_) => catch_up("OBSERVERINFO"),
        QuorumPacket::AckEpoch { .. } => catch_up("ACKEPOCH"),
        QuorumPacket::UpToDate => catch_up("UPTODATE"),
        QuorumPacket::Diff { .. } => catch_up("DIFF"),
        QuorumPacket::Trunc { .. } => catch_up("TRUNC"),
        QuorumPacket::Snap { .. } | QuorumPacket::Snapshot(_) => catch_up("SNAP"),
    }
}

struct ClientPort(ClientConnection<Meaning>);

impl Decoder for ClientPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        let mut meanings = Vec::new();
        match sender {
            Side::Client => {
                self.0.decoder.push_from_client(bytes);
                while let Some(frame) = self.0.next_request() {
                    if let Some(meaning) = self.request(frame) {
                        meanings.push(meaning);
                    }
                }
            }
            Side::Server => {
                self.0.decoder.push_from_server(bytes);
                while let Some((frame, request)) = self.0.next_response() {
                    if let Some(meaning) = Self::reply(frame, request) {
                        meanings.push(meaning);
                    }
                }
            }
        }
        meanings
    }
}

impl ClientPort {
    fn request(&mut self, frame: Frame) -> Option<Meaning> {
        if frame.is_handshake {
            self.0.decoder.expect_response(None, connect_request());
            return Some(connect_request());
        }
        let (header, _) = RequestHeader::split(frame.bytes).ok()?;
        let meaning = match header.opcode {
            opcode::PING => Meaning::new(MessageKind::Heartbeat, Purpose::Heartbeats, "ping"),
            opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
                write("create")
            }
            opcode::SET_DATA => write("setData"),
            opcode::DELETE => write("delete"),
            opcode::MULTI => write("multi"),
            opcode::GET_DATA => read("getData"),
            opcode::EXISTS => read("exists"),
            opcode::GET_CHILDREN | opcode::GET_CHILDREN2 => read("getChildren"),
            _ => Meaning::new(MessageKind::Request, Purpose::Other, "request"),
        };
        self.0.decoder.expect_response(Some(header.xid), meaning.clone());
        Some(meaning)
    }

    fn reply(frame: Frame, request: Option<Meaning>) -> Option<Meaning> {
        if frame.is_handshake {
            return Some(connect_request().answer(MessageKind::Answer));
        }
        let (header, _) = ReplyHeader::split(frame.bytes).ok()?;
        if header.xid == xid::NOTIFICATION {
            return Some(Meaning::new(MessageKind::Notice, Purpose::Control, "WatcherEvent"));
        }
        let request = request?;
        Some(match request.message_type.kind {
            _ if header.err != error_code::OK => request.refusal(error_code::describe(header.err)),
            MessageKind::Write => request.answer(MessageKind::Written),
            _ => request.answer(MessageKind::Answer),
        })
    }
}

fn connect_request() -> Meaning {
    Meaning::new(MessageKind::Request, Purpose::Other, "ConnectRequest")
}

fn write(name: &'static str) -> Meaning {
    Meaning::new(MessageKind::Write, Purpose::Writes, name)
}

fn read(name: &'static str) -> Meaning {
    Meaning::new(MessageKind::Read, Purpose::Reads, name)
}
