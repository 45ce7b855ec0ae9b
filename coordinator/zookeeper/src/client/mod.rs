//! A ZooKeeper client, as a component that any state machine can use.
//!
//! [`ClientCnxn`] keeps one session open as the Java client does: it tries the servers of its
//! [`ConnectString`] in turn, sends pings, detects unresponsive servers, resumes the session and
//! re-registers its watches. What the session is used for is up to its owner; [`crate::workload`]
//! has some examples.

mod client_cnxn;
mod client_error;
mod connect_string;
mod operation;
mod session_state;
mod zk_watch_manager;

pub use client_cnxn::{ClientCnxn, SessionEvent};
pub use client_error::ClientError;
pub use connect_string::{ConnectString, ConnectStringError};
pub use session_state::SessionState;

/// The context of a client and its components.
pub(crate) type Cx<'a> = machine::Context<'a, crate::event::ClientCnxnEvent>;
