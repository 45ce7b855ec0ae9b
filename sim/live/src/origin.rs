//! Tells the connections that this program makes to its nodes from those of other programs.
//!
//! Both addresses of a connection are registered before it can be accepted, and until it is closed.
//! Meanwhile, no other connection can have the same two.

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
    // The set is always consistent, so a panic elsewhere does no harm.
    CONNECTIONS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Marks a connection as one of this program. Keep it as long as the connection.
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

/// Connects to the first of these addresses that accepts.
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
    // The lock holds back a node that accepts the connection before its address is known here.
    let mut connections = internal_connections();
    let socket = TcpStream::from_std(mio::net::TcpStream::connect(to)?.into())?;
    let addresses = Addresses { from: socket.local_addr()?, to };
    connections.insert(addresses);
    Ok((socket, InternalOrigin(addresses)))
}

/// Opens a blocking connection to a node, which treats it like one of another node.
///
/// # Errors
/// The connection is refused, or not open after `timeout`.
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
