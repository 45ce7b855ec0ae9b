//! Relays that can partition and delay the links between processes.
//!
//! Node *a* reaches node *b* at `127.a.0.b`, where a relay listens. A network partition attaches a
//! filter to the relay's sockets that drops every packet. The kernel therefore behaves as on a real
//! network: connections hang, and segments are retransmitted with increasing back-off.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// Only Linux provides all of 127.0.0.0/8 as loopback and supports socket filters.
pub const CAN_BREAK_LINKS: bool = cfg!(target_os = "linux");

/// Each direction of a connection queues up to this many reads of this size.
const CHUNKS_IN_FLIGHT_MAX: usize = 64;
const CHUNK_BYTES: usize = 64 << 10;

/// The state of a one-way link between two nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkState {
    pub is_cut: bool,
    pub latency: Duration,
}

/// Link states, keyed by sender and receiver node number. Links without an entry are healthy.
type Links = BTreeMap<(u8, u8), LinkState>;

/// A route from node `from` to a port on node `to`.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    pub from: u8,
    pub to: u8,
    pub port: u16,
}

pub fn relay_address(from: u8, to: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, from, 0, to)
}

pub struct Relays {
    links: watch::Sender<Links>,
    stop: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Relays {
    pub fn start(routes: impl IntoIterator<Item = Route>) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        check_packet_filters()?;
        let links = watch::Sender::default();
        for route in routes {
            let address = (relay_address(route.from, route.to), route.port);
            let listener = runtime.block_on(TcpListener::bind(address))?;
            runtime.spawn(accept(listener, RouteWatcher { route, links: links.subscribe() }));
        }
        let (stop, stopped) = oneshot::channel();
        let thread = thread::spawn(move || _ = runtime.block_on(stopped));
        Ok(Self { links, stop: Some((stop, thread)) })
    }

    pub fn set(&self, from: u8, to: u8, state: LinkState) {
        self.links.send_if_modified(|links| links.insert((from, to), state) != Some(state));
    }
}

impl Drop for Relays {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.stop.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

#[derive(Clone)]
struct RouteWatcher {
    route: Route,
    links: watch::Receiver<Links>,
}

impl RouteWatcher {
    fn forward(&self) -> LinkState {
        self.links.borrow().get(&(self.route.from, self.route.to)).copied().unwrap_or_default()
    }

    fn backward(&self) -> LinkState {
        self.links.borrow().get(&(self.route.to, self.route.from)).copied().unwrap_or_default()
    }

    /// Waits until any link changes.
    async fn changed(&mut self) {
        if self.links.changed().await.is_err() {
            std::future::pending().await
        }
    }
}

async fn accept(listener: TcpListener, mut watcher: RouteWatcher) {
    loop {
        // A handshake needs both directions.
        set_dropping(
            &SockRef::from(&listener),
            watcher.forward().is_cut || watcher.backward().is_cut,
        );
        tokio::select! {
            Ok((client, _)) = listener.accept() => {
                tokio::spawn(relay(client, watcher.clone()));
            }
            () = watcher.changed() => {}
        }
    }
}

/// Relays one connection. If the target is not listening, the client gets a reset instead of
/// "connection refused".
async fn relay(mut client: TcpStream, watcher: RouteWatcher) {
    let handshake = watcher.forward().latency + watcher.backward().latency;
    if !handshake.is_zero() {
        sleep(handshake).await;
    }
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, watcher.route.port));
    let Ok(mut server) = TcpStream::connect(address).await else { return reset(&client) };
    if relay_both_ways(&mut client, &mut server, watcher).await.is_err() {
        reset(&client);
        reset(&server);
    }
}

async fn relay_both_ways(
    client: &mut TcpStream,
    server: &mut TcpStream,
    watcher: RouteWatcher,
) -> io::Result<()> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;

    let client_socket = SockRef::from(&*client).try_clone()?;
    let server_socket = SockRef::from(&*server).try_clone()?;
    let mut changes = watcher.clone();
    let apply_cuts = async move {
        loop {
            set_dropping(&client_socket, changes.forward().is_cut);
            set_dropping(&server_socket, changes.backward().is_cut);
            changes.changed().await;
        }
    };

    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    let forward = copy(from_client, to_server, || watcher.forward().latency);
    let backward = copy(from_server, to_client, || watcher.backward().latency);
    tokio::select! {
        result = async { tokio::try_join!(forward, backward) } => result.map(drop),
        () = apply_cuts => Ok(()),
    }
}

/// Forwards all bytes and then the end of the stream, each delayed by the link latency.
async fn copy(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    latency: impl Fn() -> Duration,
) -> io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel(CHUNKS_IN_FLIGHT_MAX);
    let read = async {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let result = from.read(&mut buffer).await.map(|count| buffer[..count].to_vec());
            let is_last = !result.as_ref().is_ok_and(|bytes| !bytes.is_empty());
            if sender.send((Instant::now() + latency(), result)).await.is_err() || is_last {
                return io::Result::Ok(());
            }
        }
    };

    let write = async {
        while let Some((arrival, result)) = in_flight.recv().await {
            // Avoid unnecessary sleeps: the 1 ms timer resolution would add latency to every hop.
            if arrival > Instant::now() {
                sleep_until(arrival).await;
            }
            match &result?[..] {
                [] => break,
                bytes => to.write_all(bytes).await?,
            }
        }
        to.shutdown().await
    };

    tokio::try_join!(read, write).map(drop)
}

/// Makes closing the stream send an RST.
fn reset(stream: &TcpStream) {
    let _ = SockRef::from(stream).set_linger(Some(Duration::ZERO));
}

/// Recent kernels let only privileged processes filter a TCP socket.
fn check_packet_filters() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if let Err(error) = drop_all_packets(&std::net::TcpListener::bind("127.0.0.1:0")?.into()) {
        let message = "network faults on the wall clock need CAP_NET_ADMIN on this system; \
            omit `--wall-clock` to use the Apache engine";
        return Err(io::Error::new(error.kind(), message));
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn drop_all_packets(socket: &socket2::Socket) -> io::Result<()> {
    /// `BPF_RET | BPF_K`, whose operand is the number of bytes to accept.
    const RETURN: u16 = 0x06;
    socket.attach_filter(&[socket2::SockFilter::new(RETURN, 0, 0, 0)])
}

/// Sets whether the kernel drops all incoming packets for this socket.
#[cfg(target_os = "linux")]
fn set_dropping(socket: &socket2::Socket, is_dropping: bool) {
    if is_dropping {
        drop_all_packets(socket).expect("the permission was checked at the start");
    } else {
        // This fails harmlessly if no filter is attached.
        let _ = socket.detach_filter();
    }
}

#[cfg(not(target_os = "linux"))]
fn set_dropping(_: &socket2::Socket, is_dropping: bool) {
    assert!(!is_dropping, "network partitions are only supported on Linux");
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    /// This needs the permission that [`check_packet_filters`] tests for.
    #[test]
    #[ignore = "full suite"]
    fn a_partition_stalls_connections_and_loses_no_bytes() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let port = listener.local_addr().expect("the listener is bound").port();
        let relays = Relays::start([Route { from: 1, to: 2, port }])
            .expect("the relay can bind to loopback");
        let address = SocketAddr::from((relay_address(1, 2), port));
        let mut client = TcpStream::connect(address).expect("the link works");
        let (mut server, _) = listener.accept().expect("the relay connects");

        relays.set(1, 2, LinkState { is_cut: true, ..LinkState::default() });
        // The relay's thread applies the partition asynchronously.
        let hangs = |_| TcpStream::connect_timeout(&address, Duration::from_millis(100)).is_err();
        assert!((0..1000).any(hangs));
        client.write_all(b"late").expect("the kernel buffers the data");
        let mut received = [0; 4];
        server.set_read_timeout(Some(Duration::from_millis(100))).expect("the timeout is not zero");
        assert!(server.read(&mut received).is_err());

        relays.set(1, 2, LinkState::default());
        server.set_read_timeout(None).expect("the timeout can be cleared");
        server.read_exact(&mut received).expect("the data is retransmitted");
        assert_eq!(&received, b"late");
    }
}
