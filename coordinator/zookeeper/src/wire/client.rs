//! The client protocol in both directions: the handshake, the headers, and watch events.
//! [`Request`] and [`Response`] contain what follows the headers.
//!
//! Every message is a frame: a four-byte length and a body. The methods called `frame` return the
//! whole frame, ready to be sent; the decoders take a body, as returned by
//! [`machine::FrameDecoder`]. Bytes after the last known field are ignored, as in ZooKeeper.

mod request;
mod response;

use std::sync::Arc;

use bytes::Bytes;

use crate::id::{SessionId, Zxid};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError};

pub use crate::data_tree::Stat;
pub use crate::{error_code, opcode};
pub use request::{CreateFlags, MultiOp, Request};
pub use response::{MultiResult, Response};

/// The maximum frame size that a server accepts, in bytes: the default of `jute.maxbuffer`.
pub const MAX_REQUEST_FRAME: usize = 0xf_ffff;

/// The maximum reply size that a client accepts, in bytes: the client-side default of
/// `jute.maxbuffer`.
pub const MAX_REPLY_FRAME: usize = 4 * 1024 * 1024;

/// The length of a session password in bytes.
pub const PASSWORD_LENGTH: usize = 16;

/// Reserved request ids (xids). Ordinary requests are numbered from 1.
pub mod xid {
    /// A [`super::WatcherEvent`].
    pub const NOTIFICATION: i32 = -1;
    pub const PING: i32 = -2;
    pub const AUTH: i32 = -4;
    pub const SET_WATCHES: i32 = -8;
}

/// The first frame that a client sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectRequest {
    /// Always 0.
    pub protocol_version: i32,
    /// The last transaction whose effects this client has seen. A server that has not applied it
    /// must reject the client.
    pub last_zxid_seen: Zxid,
    /// The requested session timeout in ms.
    pub timeout_ms: i32,
    /// The session to resume; `NONE` requests a new session.
    pub session: SessionId,
    /// The session's password; zeros for a new session.
    pub password: Bytes,
    /// Whether the client accepts a read-only server; `None` if an old client omits the byte.
    pub read_only: Option<bool>,
}

impl ConnectRequest {
    /// # Errors
    /// The body is too short, or a length is out of range.
    pub fn decode(body: Bytes) -> Result<Self, Malformed> {
        let r = &mut InputArchive::new(&body);
        Ok(Self {
            protocol_version: r.int()?,
            last_zxid_seen: r.zxid()?,
            timeout_ms: r.int()?,
            session: SessionId(r.long()?),
            password: r.buffer()?.unwrap_or_default(),
            read_only: optional_bool(r)?,
        })
    }

    pub fn frame(&self) -> Bytes {
        let mut out = OutputArchive::framed();
        out.int(self.protocol_version).zxid(self.last_zxid_seen).int(self.timeout_ms);
        out.long(self.session.0).buffer(Some(&self.password));
        self.read_only.map(|flag| out.bool(flag));
        out.frame()
    }
}

/// The first frame that a server sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectResponse {
    /// Always 0.
    pub protocol_version: i32,
    /// The negotiated session timeout in ms. 0 or less means that the session has expired; the
    /// server then closes the connection.
    pub timeout_ms: i32,
    pub session: SessionId,
    /// Required to resume the session.
    pub password: Bytes,
    /// Whether this server is read-only; `None` to omit the byte, as old clients expect.
    pub read_only: Option<bool>,
}

impl ConnectResponse {
    /// The response to a client whose session has expired.
    pub fn expired(read_only: Option<bool>) -> Self {
        let password = Bytes::from_static(&[0; PASSWORD_LENGTH]);
        Self { protocol_version: 0, timeout_ms: 0, session: SessionId::NONE, password, read_only }
    }

    /// # Errors
    /// The body is too short, or a length is out of range.
    pub fn decode(body: Bytes) -> Result<Self, Malformed> {
        let r = &mut InputArchive::new(&body);
        Ok(Self {
            protocol_version: r.int()?,
            timeout_ms: r.int()?,
            session: SessionId(r.long()?),
            password: r.buffer()?.unwrap_or_default(),
            read_only: optional_bool(r)?,
        })
    }

    pub fn frame(&self) -> Bytes {
        let mut out = OutputArchive::framed();
        out.int(self.protocol_version).int(self.timeout_ms).long(self.session.0);
        out.buffer(Some(&self.password));
        self.read_only.map(|flag| out.bool(flag));
        out.frame()
    }
}

/// The header of every request after the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestHeader {
    /// The client's request id, or a reserved [`xid`].
    pub xid: i32,
    /// One of [`opcode`], or an unknown value.
    pub opcode: i32,
}

impl RequestHeader {
    /// Splits the body of a frame into the header and the request, for [`Request::decode`].
    ///
    /// # Errors
    /// The body is shorter than a header.
    pub fn split(body: Bytes) -> Result<(Self, Bytes), Malformed> {
        let mut r = InputArchive::new(&body);
        let header = Self { xid: r.int()?, opcode: r.int()? };
        Ok((header, r.into_remaining()))
    }
}

/// The header of every server message after the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyHeader {
    /// The request id, or a reserved [`xid`].
    pub xid: i32,
    /// For a write, its zxid. For a read, the last zxid applied when the server responded. For a
    /// watch event, −1 (all bits set).
    pub zxid: Zxid,
    /// One of [`error_code`]. An error reply has no body.
    pub err: i32,
}

impl ReplyHeader {
    /// Splits the body of a frame into the header and what follows, for [`Response::decode`] or
    /// [`WatcherEvent::decode`].
    ///
    /// # Errors
    /// The body is shorter than a header.
    pub fn split(body: Bytes) -> Result<(Self, Bytes), Malformed> {
        let mut r = InputArchive::new(&body);
        let header = Self { xid: r.int()?, zxid: r.zxid()?, err: r.int()? };
        Ok((header, r.into_remaining()))
    }

    /// The frame of a reply that has only a header, for errors.
    pub fn frame(&self) -> Bytes {
        self.begin().frame()
    }

    fn begin(&self) -> OutputArchive {
        let mut out = OutputArchive::framed();
        out.int(self.xid).zxid(self.zxid).int(self.err);
        out
    }
}

/// A watch notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatcherEvent {
    /// 1 created, 2 deleted, 3 data changed, 4 children changed, −1 none.
    pub event_type: i32,
    /// The state of the connection: 3 connected.
    pub state: i32,
    pub path: Arc<str>,
}

impl WatcherEvent {
    /// The only state that servers send.
    pub const SYNC_CONNECTED: i32 = 3;

    /// Reads what follows a reply header with [`xid::NOTIFICATION`].
    ///
    /// # Errors
    /// The body is too short, or the path is not UTF-8.
    pub fn decode(body: Bytes) -> Result<Self, Malformed> {
        let r = &mut InputArchive::new(&body);
        Ok(Self { event_type: r.int()?, state: r.int()?, path: r.string()? })
    }

    pub fn frame(&self) -> Bytes {
        let xid = xid::NOTIFICATION;
        let zxid = Zxid(u64::MAX);
        let mut out = ReplyHeader { xid, zxid, err: error_code::OK }.begin();
        out.int(self.event_type).int(self.state).string(&self.path);
        out.frame()
    }
}

fn optional_bool(r: &mut InputArchive) -> Result<Option<bool>, ReadError> {
    if r.remaining() == 0 { Ok(None) } else { r.bool().map(Some) }
}
