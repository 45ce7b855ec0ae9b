//! The events of a ZooKeeper client: its requests, their results, and the lock it holds.

use std::fmt;
use std::sync::Arc;

use locales::{Message, Phrase, message, verbatim};
use machine::{Component, Event, Level};
use serde::Serialize;

use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::txn::Acl;

/// An operation as the client requested it. Paths include the chroot. Each `version` is the
/// expected version, or −1 to match any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Operation {
    /// `create`; the path does not have its sequential suffix yet.
    Create { path: Arc<str>, data: Arc<[u8]>, acl: Arc<[Acl]>, ephemeral: bool, sequential: bool },
    /// `delete`
    Delete { path: Arc<str>, version: i32 },
    /// `setData`
    SetData { path: Arc<str>, data: Arc<[u8]>, version: i32 },
    /// `getData`
    GetData { path: Arc<str>, watch: bool },
    /// `exists`
    Exists { path: Arc<str>, watch: bool },
    /// `getChildren` or `getChildren2`
    GetChildren { path: Arc<str>, watch: bool },
    /// `sync`
    Sync { path: Arc<str> },
    /// A `multi` of `create`, `delete`, `setData` and `check` operations.
    Multi(Arc<[Operation]>),
    /// `check`, only inside a multi.
    Check { path: Arc<str>, version: i32 },
}

impl Operation {
    /// Whether the operation goes through the leader and gets a zxid.
    pub fn is_write(&self) -> bool {
        use Operation::*;
        matches!(self, Create { .. } | Delete { .. } | SetData { .. } | Multi(_))
    }
}

impl fmt::Display for Operation {
    /// Formats the operation for display, such as `setData /config "green" at version 3`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let watching = |watch: bool| if watch { ", watching" } else { "" };
        let at = |version: i32| match version {
            -1 => String::new(),
            version => format!(" at version {version}"),
        };
        match self {
            Self::Create { path, data, ephemeral, sequential, .. } => {
                let ephemeral = if *ephemeral { " ephemeral" } else { "" };
                let sequential = if *sequential { " sequential" } else { "" };
                write!(f, "create{ephemeral}{sequential} {path} {}", excerpt(data))
            }
            Self::Delete { path, version } => write!(f, "delete {path}{}", at(*version)),
            Self::SetData { path, data, version } => {
                write!(f, "setData {path} {}{}", excerpt(data), at(*version))
            }
            Self::GetData { path, watch } => write!(f, "getData {path}{}", watching(*watch)),
            Self::Exists { path, watch } => write!(f, "exists {path}{}", watching(*watch)),
            Self::GetChildren { path, watch } => {
                write!(f, "getChildren {path}{}", watching(*watch))
            }
            Self::Sync { path } => write!(f, "sync {path}"),
            Self::Multi(parts) => {
                let parts: Vec<_> = parts.iter().map(Self::to_string).collect();
                write!(f, "multi [{}]", parts.join("; "))
            }
            Self::Check { path, version } => write!(f, "check {path}{}", at(*version)),
        }
    }
}

/// The beginning of the data if it is text, otherwise its length.
fn excerpt(data: &[u8]) -> String {
    const MAX_LEN: usize = 32;
    match std::str::from_utf8(data) {
        Ok(text) if !text.chars().any(char::is_control) => {
            if text.len() <= MAX_LEN {
                return format!("\"{text}\"");
            }
            let begin: String = text.chars().take(MAX_LEN).collect();
            format!("\"{begin}…\" ({} bytes)", text.len())
        }
        _ => format!("({} bytes)", data.len()),
    }
}

/// The outcome of an operation, from the client's point of view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum OperationOutcome {
    /// A write or sync succeeded. Contains the path of a created znode, or the data version after a
    /// `setData`.
    Succeeded { path: Option<Arc<str>>, version: Option<i32> },
    /// The result of `getData`: the data, its version and the zxid that wrote it.
    Data { data: Arc<[u8]>, version: i32, mzxid: Zxid },
    /// The result of `exists` for an existing znode.
    Exists { version: i32, mzxid: Zxid, ephemeral_owner: SessionId },
    /// The result of `getChildren`.
    Children(Arc<[Arc<str>]>),
    /// The server returned this error code (such as −101 for NoNode or −110 for NodeExists).
    ServerError(i32),
    /// The connection was lost before the reply: the operation may or may not have been executed.
    ConnectionLoss,
    /// The session expired before the reply.
    SessionExpired,
}

impl fmt::Display for OperationOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Succeeded { path: Some(path), .. } => write!(f, "created {path}"),
            Self::Succeeded { version: Some(version), .. } => write!(f, "now version {version}"),
            Self::Succeeded { .. } => f.write_str("done"),
            Self::Data { data, version, mzxid } => {
                write!(f, "{}, version {version} since {mzxid}", excerpt(data))
            }
            Self::Exists { version, mzxid, ephemeral_owner } => {
                write!(f, "exists, version {version} since {mzxid}")?;
                match *ephemeral_owner {
                    SessionId::NONE => Ok(()),
                    owner => write!(f, ", ephemeral of {owner}"),
                }
            }
            Self::Children(names) => match names.len() {
                0 => f.write_str("no children"),
                1..=8 => write!(f, "children {}", names.join(" ")),
                many => write!(f, "{many} children"),
            },
            Self::ServerError(code) => write!(f, "rejected: {}", error_code::describe(*code)),
            Self::ConnectionLoss => f.write_str("connection lost, outcome unknown"),
            Self::SessionExpired => f.write_str("session expired"),
        }
    }
}

/// An event from a ZooKeeper client. Servers are identified by `host:port`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum ClientCnxnEvent {
    /// The client tries to connect to this server.
    Connecting { server: Arc<str> },
    /// The client has a session on this server, with the negotiated timeout.
    Connected { session: SessionId, timeout_ms: u64, new_session: bool, server: Arc<str> },
    /// The connection was lost, for the given reason. The session may still be open.
    Disconnected(Phrase),
    /// A server reported that the session has expired.
    SessionExpired { session: SessionId },
    /// An operation was sent or queued. `op_id` is unique and increasing within this client.
    /// `session` is 0 until the first session is established.
    Invoked { op_id: u64, session: SessionId, operation: Arc<Operation> },
    /// An operation completed. `zxid` comes from the reply header, and is `ZERO` if there was no
    /// reply.
    Completed { op_id: u64, zxid: Zxid, outcome: OperationOutcome },
    /// A watch fired: 1 created, 2 deleted, 3 data changed, 4 children changed.
    WatchFired { event_type: i32, path: Arc<str> },
    /// The lock workload acquired its lock through this ephemeral znode.
    LockAcquired { path: Arc<str> },
    /// The lock workload no longer holds the lock, or can no longer be sure that it does.
    LockReleased { path: Arc<str> },
}

impl Event for ClientCnxnEvent {
    fn component(&self) -> Component {
        Component::ZooKeeperClient
    }

    fn level(&self) -> Level {
        match self {
            Self::Connected { .. }
            | Self::Disconnected(_)
            | Self::SessionExpired { .. }
            | Self::LockAcquired { .. }
            | Self::LockReleased { .. } => Level::Info,
            _ => Level::Debug,
        }
    }

    fn coverage_point(&self) -> Option<&'static str> {
        match self {
            Self::SessionExpired { .. } => Some("client-expired"),
            Self::Connected { new_session: false, .. } => Some("session-resumed"),
            Self::WatchFired { .. } => Some("watch-fired"),
            Self::Completed { outcome: OperationOutcome::ConnectionLoss, .. } => {
                Some("connection-loss")
            }
            _ => None,
        }
    }
}

impl ClientCnxnEvent {
    /// Describes the event as a phrase that follows the node name. Debug events are not translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Connecting { server } => verbatim!("connects to {server}"),
            Self::Connected { session, timeout_ms, new_session: true, server } => {
                message!(
                    "zk-session-opened",
                    "opens session {session} on {server}, timeout {timeout_ms} ms"
                )
            }
            Self::Connected { session, server, .. } => {
                message!("zk-session-resumed", "resumes session {session} on {server}")
            }
            Self::Disconnected(why) => {
                message!("zk-disconnected", "loses its ZooKeeper connection: {@why}")
            }
            Self::SessionExpired { session } => {
                message!("zk-session-expiry-noticed", "learns that session {session} expired")
            }
            Self::Invoked { op_id, operation, .. } => verbatim!("requests #{op_id} {operation}"),
            Self::Completed { op_id, zxid: Zxid::ZERO, outcome } => {
                verbatim!("ends #{op_id}: {outcome}")
            }
            Self::Completed { op_id, zxid, outcome } => {
                verbatim!("ends #{op_id} at {zxid}: {outcome}")
            }
            Self::WatchFired { event_type, path } => {
                let change = match event_type {
                    1 => "was created",
                    2 => "was deleted",
                    3 => "has new data",
                    4 => "has changed children",
                    _ => "changed",
                };
                verbatim!("is notified that {path} {change}")
            }
            Self::LockAcquired { path } => message!("zk-lock-acquired", "acquires the lock {path}"),
            Self::LockReleased { path } => message!("zk-lock-released", "releases the lock {path}"),
        }
    }
}

impl fmt::Display for ClientCnxnEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
