//! Decodes and classifies the messages on a ZooKeeper server's election, quorum and client ports.

use std::collections::VecDeque;

use bytes::Bytes;
use machine::FrameDecoder;
use report::traffic::{MessageKind, Purpose};
use zookeeper::wire::client::{ReplyHeader, RequestHeader, xid};
use zookeeper::wire::election_message::{ElectionMessageStream, ServerState};
use zookeeper::wire::quorum_packet::{QuorumPacket, QuorumPacketStream};
use zookeeper::{error_code, opcode};

use super::meaning::{Decoder, Meaning, Side};

pub(super) fn decoder(listener: &str) -> Box<dyn Decoder> {
    match listener {
        "election" => Box::new(ElectionPort::default()),
        "quorum" => Box::new(QuorumPort::default()),
        _ => Box::new(ClientPort {
            frames: [(); 2].map(|()| FrameDecoder::new(i32::MAX as usize)),
            has_session: [false; 2],
            pending: VecDeque::new(),
        }),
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
        let notifications = std::iter::from_fn(|| stream.take().ok().flatten());
        let meanings = notifications.map(|notification| {
            let is_vote = notification.state == ServerState::Looking;
            let kind = if is_vote { MessageKind::Ballot } else { MessageKind::KnownLeader };
            let candidate = notification.leader.0.cast_signed().max(-1);
            Meaning::new(kind, Purpose::Votes, "Notification").with_number(candidate)
        });
        meanings.collect()
    }
}

#[derive(Default)]
struct QuorumPort([QuorumPacketStream; 2]);

impl Decoder for QuorumPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        let stream = &mut self.0[sender as usize];
        stream.push(bytes);
        std::iter::from_fn(|| stream.take().ok().flatten())
            .map(|packet| classify_packet(&packet))
            .collect()
    }
}

fn classify_packet(packet: &QuorumPacket) -> Meaning {
    let quorum_message = |kind, name| Meaning::new(kind, Purpose::Quorum, name);
    let catch_up = |name| Meaning::new(MessageKind::CatchUp, Purpose::Other, name);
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

struct ClientPort {
    frames: [FrameDecoder; 2],
    /// The first frame of each side opens the session.
    has_session: [bool; 2],
    /// The requests that await a reply, with their xids.
    pending: VecDeque<(i32, Meaning)>,
}

impl Decoder for ClientPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        self.frames[sender as usize].push(bytes);
        let mut meanings = Vec::new();
        while let Ok(Some(frame)) = self.frames[sender as usize].next_frame() {
            let has_session = std::mem::replace(&mut self.has_session[sender as usize], true);
            let connect = Meaning::new(MessageKind::Request, Purpose::Other, "ConnectRequest");
            meanings.extend(match (sender, has_session) {
                (Side::Client, false) => Some(connect),
                (Side::Server, false) => Some(connect.answer(MessageKind::Answer)),
                (Side::Client, true) => self.request(frame),
                (Side::Server, true) => self.reply(frame),
            });
        }
        meanings
    }
}

impl ClientPort {
    fn request(&mut self, frame: Bytes) -> Option<Meaning> {
        let (header, _) = RequestHeader::split(frame).ok()?;
        let write = |name| Meaning::new(MessageKind::Write, Purpose::Writes, name);
        let read = |name| Meaning::new(MessageKind::Read, Purpose::Reads, name);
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
        self.pending.push_back((header.xid, meaning.clone()));
        Some(meaning)
    }

    fn reply(&mut self, frame: Bytes) -> Option<Meaning> {
        let (header, _) = ReplyHeader::split(frame).ok()?;
        if header.xid == xid::NOTIFICATION {
            return Some(Meaning::new(MessageKind::Notice, Purpose::Control, "WatcherEvent"));
        }
        let index = self.pending.iter().position(|(xid, _)| *xid == header.xid)?;
        let (_, request) = self.pending.remove(index)?;
        Some(match request.message_type.kind {
            _ if header.err != error_code::OK => request.refusal(error_code::describe(header.err)),
            MessageKind::Write => request.answer(MessageKind::Written),
            _ => request.answer(MessageKind::Answer),
        })
    }
}
