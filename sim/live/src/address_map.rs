//! Resolves names to socket addresses: a table of mapped names first, then the operating system's
//! resolver.
//!
//! For example, `zk-1:2181` can map to `127.0.0.1:40001` for both the listening node and its
//! clients, while their configuration keeps the addresses of the real cluster.

use std::collections::BTreeMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Mutex, MutexGuard, PoisonError};

use machine::address::{is_loopback, is_unspecified, split_host_port};
use machine::{CloseReason, ListenError};

/// Mapped names and their addresses, shared by all nodes of a [`super::LiveCluster`].
#[derive(Debug, Default)]
pub(super) struct AddressMap {
    addresses: Mutex<BTreeMap<(String, u16), SocketAddr>>,
}

impl AddressMap {
    pub(super) fn insert(&self, host: &str, port: u16, address: SocketAddr) {
        self.lock().insert((host.to_owned(), port), address);
    }

    pub(super) fn get(&self, host: &str, port: u16) -> Option<SocketAddr> {
        self.lock().get(&(host.to_owned(), port)).copied()
    }

    /// The mapped address of `host`, as seen from a node whose host names are `own`.
    fn get_from(&self, own: &[String], host: &str, port: u16) -> Option<SocketAddr> {
        if is_unspecified(host) || is_loopback(host) {
            own.iter().find_map(|own| self.get(own, port))
        } else {
            self.get(host, port)
        }
    }

    /// Resolves the bind address for a listener on `address`. `own` lists the node's host names.
    pub(super) fn resolve_listener(
        &self,
        own: &[String],
        address: &str,
    ) -> Result<SocketAddr, ListenError> {
        let (host, port) = split_host_port(address).ok_or(ListenError::AddressNotAvailable)?;
        let is_own = is_unspecified(host) || is_loopback(host) || own.iter().any(|own| own == host);
        match self.get_from(own, host, port) {
            Some(address) if is_own => return Ok(address),
            Some(_) => return Err(ListenError::AddressNotAvailable),
            None => {}
        }
        let host = if host.is_empty() { "0.0.0.0" } else { host };
        let found = (host, port).to_socket_addrs().ok().and_then(|mut found| found.next());
        found.ok_or(ListenError::AddressNotAvailable)
    }

    /// Resolves `address` to the socket addresses to try when connecting. `own` lists the node's
    /// host names.
    pub(super) async fn resolve(
        &self,
        own: &[String],
        address: &str,
    ) -> Result<Vec<SocketAddr>, CloseReason> {
        let (host, port) = split_host_port(address).ok_or(CloseReason::UnknownHost)?;
        if let Some(address) = self.get_from(own, host, port) {
            return Ok(vec![address]);
        }
        if self.lock().keys().any(|(mapped, _)| mapped == host) {
            return Err(CloseReason::Refused);
        }
        let found = tokio::net::lookup_host((host, port)).await;
        found.map(Iterator::collect).map_err(|_| CloseReason::UnknownHost)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, u16), SocketAddr>> {
        // The map is always consistent, so a poisoned lock is safe to use.
        self.addresses.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
