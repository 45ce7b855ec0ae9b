//! Distinguishes this program's own connections to its nodes from connections made by other
//! programs.
//!
//! A connection's address pair is registered from before it can be accepted until it is closed. No
//! other connection can have the same pair during that time.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::TcpStream;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Addresses {
    from: SocketAddr,
    to: SocketAddr,
}

fn internal_connections() -> MutexGuard<'static, BTreeSet<Addresses>> {
    static CONNECTIONS: Mutex<BTreeSet<Addresses>> = Mutex::new(BTreeSet::new());
    // The set is always consistent, so a poisoned lock is safe to use.
    CONNECTIONS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A guard that marks a connection as internal. Keep it for the lifetime of the connection.
#[derive(Debug)]
pub struct InternalOrigin(Addresses);

impl Drop for InternalOrigin {
    fn drop(&mut self) {
        internal_connections().remove(&self.0);
    }
}

pub(super) type InternalSocket = (TcpStream, InternalOrigin);

pub(super) fn is_external(accepted: &TcpStream, from: SocketAddr) -> bool {
    let is_internal = |to| internal_connections().contains(&Addresses { from, to });
    !accepted.local_addr().is_ok_and(is_internal)
}

/// Tries each address in turn and returns the first successful connection.
pub(super) async fn connect_to_any(addresses: &[SocketAddr]) -> io::Result<InternalSocket> {
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in addresses {
        result = connect(*address).await;
        if result.is_ok() {
            break;
        }
    }
    result
}

async fn connect(to: SocketAddr) -> io::Result<InternalSocket> {
    let (socket, origin) = begin_connecting(to)?;
    socket.writable().await?;
    socket.take_error()?.map_or(Ok((socket, origin)), Err)
}

fn begin_connecting(to: SocketAddr) -> io::Result<InternalSocket> {
    // Hold the lock so that the accepting node cannot look up the connection before it is
    // registered.
    let mut connections = internal_connections();
    let socket = TcpStream::from_std(mio::net::TcpStream::connect(to)?.into())?;
    let addresses = Addresses { from: socket.local_addr()?, to };
    connections.insert(addresses);
    Ok((socket, InternalOrigin(addresses)))
}

/// Opens a blocking connection to a node, which treats it as internal, like a connection from
/// another node.
///
/// # Errors
/// Fails if the connection is refused or not established within `timeout`.
pub fn connect_internally(
    to: SocketAddr,
    timeout: Duration,
) -> io::Result<(std::net::TcpStream, InternalOrigin)> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (socket, origin) =
        runtime.block_on(async { tokio::time::timeout(timeout, connect(to)).await })??;
    let socket = socket.into_std()?;
    socket.set_nonblocking(false)?;
    Ok((socket, origin))
}
