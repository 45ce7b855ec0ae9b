//! Renders ZooKeeper's streams as text for transcripts. The protocol of a stream is recognised by
//! its first bytes.
use std::mem::replace;

use bytes::Bytes;
use machine::{Conn, FrameDecoder, SortedMap};
use zookeeper::jute::Malformed;
use zookeeper::txn::Acl;
use zookeeper::wire::client::{
    ConnectRequest, ConnectResponse, ReplyHeader, Request, RequestHeader, Response, WatcherEvent,
    xid,
};
use zookeeper::wire::election_message::ElectionMessageStream;
use zookeeper::wire::quorum_packet::{QuorumPacket, QuorumPacketStream};

/// Both directions of a stream. Each chunk must contain whole messages.
enum Stream {
    Election { greeted: bool, messages: ElectionMessageStream },
    Quorum(QuorumPacketStream),
    Client { frames: u64, opcodes: SortedMap<i32, i32> },
}

/// For [`machine::testing::MachineHarness::render_with`].
pub fn renderer() -> impl FnMut(Conn, &Bytes) -> String {
    let mut streams = SortedMap::new();
    move |conn, bytes| {
        let stream = streams.entry(conn).or_insert_with(|| Stream::new(bytes));
        stream.render(bytes).map_or_else(|error| error.to_string(), |texts| texts.join(", "))
    }
}

impl Stream {
    fn new(first_bytes: &[u8]) -> Self {
        match first_bytes {
            // The initial message of a server with a small id.
            [0, 0, 0, 0, ..] | [255, 255, 255, 255, ..] => {
                Self::Election { greeted: false, messages: ElectionMessageStream::new() }
            }
            // FOLLOWERINFO.
            [0, 0, 0, 11, ..] => Self::Quorum(QuorumPacketStream::new()),
            _ => Self::Client { frames: 0, opcodes: SortedMap::new() },
        }
    }

    fn render(&mut self, bytes: &Bytes) -> Result<Vec<String>, Malformed> {
        let mut texts = Vec::new();
        match self {
            Self::Election { greeted, messages } => {
                messages.push(bytes);
                if !replace(greeted, true)
                    && let Some(greeting) = messages.take_initial_message()?
                {
                    texts.push(format!("I am {}", greeting.server));
                }
                while let Some(vote) = messages.take()? {
                    let state = vote.state;
                    let epoch = vote.peer_epoch.unwrap_or_default();
                    let history = format!("epoch {epoch}, zxid {}", vote.zxid);
                    texts.push(format!(
                        "{state:?}: {} ({history}, round {})",
                        vote.leader, vote.round
                    ));
                }
            }
            Self::Quorum(packets) => {
                packets.push(bytes);
                while let Some(packet) = packets.take()? {
                    texts.push(match packet {
                        QuorumPacket::Proposal(entry) => {
                            format!("Proposal {} {}", entry.header.zxid, brief(&entry.txn))
                        }
                        QuorumPacket::Snapshot(tree) => {
                            format!("Snapshot of {} znodes", tree.node_count())
                        }
                        other => brief(&other),
                    });
                }
            }
            Self::Client { frames, opcodes } => {
                let mut decoder = FrameDecoder::new(usize::MAX);
                decoder.push(bytes);
                while let Ok(Some(body)) = decoder.next_frame() {
                    *frames += 1;
                    texts.push(match frames {
                        1 => {
                            let ConnectRequest { session, last_zxid_seen, timeout_ms, .. } =
                                ConnectRequest::decode(body)?;
                            let session = format!("session {session}, {timeout_ms} ms");
                            format!("ConnectRequest: {session}, has seen {last_zxid_seen}")
                        }
                        2 => {
                            let ConnectResponse { session, timeout_ms, .. } =
                                ConnectResponse::decode(body)?;
                            format!("ConnectResponse: session {session}, {timeout_ms} ms")
                        }
                        _ => client_message(opcodes, body)?,
                    });
                }
            }
        }
        Ok(texts)
    }
}

/// A request, or the reply to one.
fn client_message(opcodes: &mut SortedMap<i32, i32>, body: Bytes) -> Result<String, Malformed> {
    let (RequestHeader { xid, opcode }, request) = RequestHeader::split(body.clone())?;
    if xid != xid::NOTIFICATION && !opcodes.contains_key(&xid) {
        opcodes.insert(xid, opcode);
        return Ok(format!("#{xid} {}", brief(&Request::decode(opcode, request)?)));
    }
    let (ReplyHeader { zxid, err, .. }, response) = ReplyHeader::split(body)?;
    Ok(match opcodes.remove(&xid) {
        None => {
            let event = WatcherEvent::decode(response)?;
            format!("event {} {}", event.event_type, event.path)
        }
        Some(_) if err != 0 => format!("#{xid} at {zxid}: error {err}"),
        Some(opcode) => {
            format!("#{xid} at {zxid}: {}", brief(&Response::decode(opcode, response)?))
        }
    })
}

/// The debug text without the open ACL, and with stats reduced to their versions.
pub fn brief(value: &impl std::fmt::Debug) -> String {
    let text = format!("{value:?}").replace(&format!("acl: {:?}, ", Acl::open_acl_unsafe()), "");
    let mut parts = text.split("Stat {");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (fields, rest) = part.split_once('}').unwrap_or((part, ""));
        let version = fields.split(", ").find(|field| field.starts_with("version"));
        format!("{text}Stat {{ {} }}{rest}", version.unwrap_or_default())
    })
}
