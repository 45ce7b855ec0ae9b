//! The messages on the election port: the initial message with the server's id, and votes.
//!
//! [`crate::election`] decides which server opens each connection and how votes are counted.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::id::{Epoch, ServerId, Zxid};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError, take_whole};

/// Precedes the server id since 3.5. 3.4.6 can also read it (ZOOKEEPER-1633).
const PROTOCOL_VERSION: i64 = -65_536;
/// The longest accepted `host:port`, as in the real server.
const MAX_ADDRESS_LEN: usize = 2_048;
/// The maximum body length. As in the real server, a longer body closes the connection.
const MAX_NOTIFICATION_LEN: usize = 512 * 1_024;

/// The state of a server in notifications (`QuorumPeer.ServerState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerState {
    Looking,
    Following,
    Leading,
    /// Follows the leader without voting.
    Observing,
}

/// A server's vote and election round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Notification {
    /// The state of the sender.
    pub state: ServerState,
    /// The candidate. Negative in messages that are not votes.
    pub leader: ServerId,
    /// The candidate's last transaction.
    pub zxid: Zxid,
    /// The sender's round, its logical clock.
    pub round: u64,
    /// The candidate's current epoch; `None` in the format before 3.4.0, which does not have it.
    pub peer_epoch: Option<Epoch>,
}

impl Notification {
    /// The frame in the format of 3.4.6 (version 1), or in the older format without a peer epoch.
    pub fn encode(&self) -> Bytes {
        let mut out = OutputArchive::framed();
        out.int(self.state as i32).long(self.leader.0.cast_signed()).zxid(self.zxid);
        out.long(self.round.cast_signed());
        self.peer_epoch.map(|epoch| out.long(i64::from(epoch.0)).int(1));
        out.frame()
    }

    /// Decodes a body without its length prefix. Bytes after the known fields are ignored, because
    /// newer versions add fields.
    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let r = &mut InputArchive::partial(body);
        let state = match r.int()? {
            0 => ServerState::Looking,
            1 => ServerState::Following,
            2 => ServerState::Leading,
            3 => ServerState::Observing,
            _ => return Err(Malformed("state in a notification")),
        };
        let leader = ServerId(r.long()?.cast_unsigned());
        let zxid = r.zxid()?;
        let round = r.long()?.cast_unsigned();
        // The peer epoch and a version follow.
        let peer_epoch = match r.remaining() {
            12.. => {
                Some(u32::try_from(r.long()?).map_err(|_| Malformed("epoch in a notification"))?)
            }
            _ => None,
        };
        Ok(Self { state, leader, zxid, round, peer_epoch: peer_epoch.map(Epoch) })
    }
}

/// The first message on an election connection, sent by the server that opened it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialMessage {
    pub server: ServerId,
    /// The sender's election port, `host:port`; omitted by 3.4.
    pub address: Option<Arc<str>>,
}

impl InitialMessage {
    /// Encodes the message in the 3.4 format if there is no address, or in the 3.5 format
    /// otherwise.
    pub fn encode(&self) -> Bytes {
        let mut out = OutputArchive::new();
        let server = self.server.0.cast_signed();
        match &self.address {
            None => out.long(server),
            Some(address) => out.long(PROTOCOL_VERSION).long(server).string(address),
        };
        out.finish()
    }

    fn read(r: &mut InputArchive) -> Result<Self, ReadError> {
        let first = r.long()?;
        if let Ok(id) = u64::try_from(first) {
            return Ok(Self { server: ServerId(id), address: None });
        }
        if first != PROTOCOL_VERSION {
            return Err(ReadError::Malformed("protocol version of an election connection"));
        }
        let server = u64::try_from(r.long()?).map_err(|_| Malformed("id of a server"))?;
        let address = r.slice(MAX_ADDRESS_LEN)?.and_then(|bytes| std::str::from_utf8(bytes).ok());
        let address = address.ok_or(Malformed("address of an election port"))?;
        Ok(Self { server: ServerId(server), address: Some(address.into()) })
    }
}

/// The receiving side of an election connection: an initial message if the other side opened the
/// connection, then notifications. After an error the stream cannot be read any further.
#[derive(Clone, Debug, Default)]
pub struct ElectionMessageStream {
    pending: BytesMut,
}

impl ElectionMessageStream {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the next chunk of the stream.
    pub fn push(&mut self, piece: &Bytes) {
        self.pending.extend_from_slice(piece);
    }

    /// The initial message, once it is complete. Take it exactly once, and only from an accepted
    /// connection.
    pub fn take_initial_message(&mut self) -> Result<Option<InitialMessage>, Malformed> {
        take_whole(&mut self.pending, InitialMessage::read)
    }

    /// The next complete notification.
    pub fn take(&mut self) -> Result<Option<Notification>, Malformed> {
        take_whole(&mut self.pending, |r| {
            let body = r.slice(MAX_NOTIFICATION_LEN)?.unwrap_or_default();
            Ok(Notification::decode(body)?)
        })
    }
}
