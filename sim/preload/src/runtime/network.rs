//! TCP sockets are Unix sockets in disguise, since those deliver at once and have no timers.
//!
//! A connection leads to the supervisor, or to a port of the program itself: Tomcat calls its own
//! to stop. Nobody else can reach those.

use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::call::{SystemCall, int};
use super::memory::{Global, copy, load, output, store, string};
use super::supervisor::{self, escape};
use crate::linux::*;
use crate::protocol::RequestKind;
use crate::syscall::{input, syscall};

static PORTS_ASSIGNED: Global<u16> = Global::new(0);

/// Kept in an option that means nothing to a Unix socket, so it follows `dup` and `execve`.
#[derive(Clone, Copy, Default)]
#[repr(C)]
struct TcpSocket {
    family: u32,
    local_port: u16,
    peer_port: u16,
}

impl TcpSocket {
    fn of(fd: i64) -> Option<Self> {
        let socket: Self = option(fd, SO_MAX_PACING_RATE);
        is_internet(socket.family.into()).then_some(socket)
    }

    fn save(self, fd: i64) {
        syscall(SYS_SETSOCKOPT, [fd, SOL_SOCKET, SO_MAX_PACING_RATE, input(&self), 8]);
    }

    /// Answers with the `sockaddr_in` or `sockaddr_in6` of a port on 127.0.0.1.
    fn store_address(self, port: u16, result: i64, length: i64) -> i64 {
        let mut address = [0; 28];
        address[0] = self.family as u8;
        address[2..4].copy_from_slice(&port.to_be_bytes());
        if i64::from(self.family) == AF_INET {
            address[4..8].copy_from_slice(&Ipv4Addr::LOCALHOST.octets());
            return store_bytes(&address[..16], result, length);
        }
        address[8..24].copy_from_slice(&Ipv4Addr::LOCALHOST.to_ipv6_mapped().octets());
        store_bytes(&address, result, length)
    }
}

/// The default if `fd` is no socket.
pub fn option<T: Default>(fd: i64, name: i64) -> T {
    let mut value = T::default();
    let mut length = size_of::<T>();
    syscall(SYS_GETSOCKOPT, [fd, SOL_SOCKET, name, output(&mut value), output(&mut length)]);
    value
}

pub fn socket(call: SystemCall) -> i64 {
    let [family, kind, ..] = call.arguments.map(int);
    if !is_internet(family) || kind & 0xf != SOCK_STREAM {
        return call.run();
    }
    let fd = syscall(SYS_SOCKET, [AF_UNIX, kind]);
    TcpSocket { family: family as u32, local_port: ephemeral_port(), peer_port: 0 }.save(fd);
    fd
}

pub fn connect(call: SystemCall) -> i64 {
    let [fd, address, ..] = call.arguments;
    if i64::from(load::<u16>(address)) == AF_UNIX {
        return connect_unix(call, string(address + 2));
    }
    let (Some(socket), Some(peer)) = (TcpSocket::of(fd), load_address(address)) else {
        return call.run();
    };
    if !peer.ip().is_loopback() && !peer.ip().is_unspecified() {
        escape!("connects to {peer}");
    }
    TcpSocket { peer_port: peer.port(), ..socket }.save(fd);
    for family in [AF_INET, AF_INET6] {
        let result = with_own_port(SYS_CONNECT, fd, family, peer.port());
        if result != -ECONNREFUSED {
            return result;
        }
    }
    let result = supervisor::connect(fd);
    if result == 0 {
        supervisor::request(RequestKind::Connect, peer.port().into());
    }
    result
}

/// Calls `connect` or `bind` with an abstract name that only this process group uses.
fn with_own_port(number: i64, fd: i64, family: i64, port: u16) -> i64 {
    let group = syscall(SYS_GETPGRP, []);
    supervisor::with_unix_address(number, fd, format_args!("\0rehearsal-{group}-{family}-{port}"))
}

/// `wait` makes the call once there is a connection.
pub fn accept(call: SystemCall, wait: impl Fn(SystemCall) -> i64) -> i64 {
    let [listener, address, length, ..] = call.arguments;
    let Some(listener) = TcpSocket::of(listener) else {
        return wait(call);
    };
    let fd = wait(call.with(1, 0));
    if fd >= 0 {
        let socket = TcpSocket { peer_port: ephemeral_port(), ..listener };
        socket.save(fd);
        if address != 0 {
            socket.store_address(socket.peer_port, address, length);
        }
    }
    fd
}

fn ephemeral_port() -> u16 {
    PORTS_ASSIGNED.update(|count| (count + 1) % 20_000);
    40_000 + PORTS_ASSIGNED.get()
}

fn connect_unix(call: SystemCall, path: &str) -> i64 {
    // libc asks these services for users and hosts, and reads files if they are absent.
    if ["/nscd/", "/run/systemd/", "/sss/"].iter().any(|service| path.contains(service)) {
        return -ENOENT;
    }
    match call.run() {
        0 => escape!("connects to the Unix socket `{path}`"),
        error => error,
    }
}

/// UDP sockets are real, because `getaddrinfo` connects some. They must not send.
pub fn check_send(call: SystemCall) {
    let fd = call.arguments[0];
    if !is_internet(option(fd, SO_DOMAIN)) {
        return;
    }
    let mut peer = [0_u8; 28];
    syscall(SYS_GETPEERNAME, [fd, output(&mut peer), output(&mut 28)]);
    match load_address(input(&peer)) {
        Some(peer) if peer.port() == 53 => escape!("looks up a host name in the DNS"),
        Some(peer) => escape!("sends UDP to {peer}"),
        None => escape!("sends UDP"),
    }
}

/// The calls that set or get the addresses and options of a socket.
pub fn configure(call: SystemCall) -> i64 {
    let [fd, b, c, d, e, _] = call.arguments;
    let Some(socket) = TcpSocket::of(fd) else {
        return call.run();
    };
    match call.number {
        SYS_BIND => {
            let port = load_address(b).map(|address| address.port()).filter(|&port| port != 0);
            let local_port = port.unwrap_or(socket.local_port);
            TcpSocket { local_port, ..socket }.save(fd);
            with_own_port(SYS_BIND, fd, socket.family.into(), local_port)
        }
        SYS_GETSOCKNAME => socket.store_address(socket.local_port, b, c),
        SYS_GETPEERNAME if socket.peer_port == 0 => -ENOTCONN,
        SYS_GETPEERNAME => socket.store_address(socket.peer_port, b, c),
        SYS_SETSOCKOPT if int(b) != SOL_SOCKET || int(c) == SO_REUSEPORT => 0,
        SYS_GETSOCKOPT if int(b) != SOL_SOCKET => store_bytes(&[0; 4], d, e),
        SYS_GETSOCKOPT if int(c) == SO_DOMAIN => store_bytes(&socket.family.to_ne_bytes(), d, e),
        _ => call.run(),
    }
}

fn is_internet(family: i64) -> bool {
    family == AF_INET || family == AF_INET6
}

fn load_address(address: i64) -> Option<SocketAddr> {
    let ip = match load::<u16>(address).into() {
        AF_INET => IpAddr::from(load::<[u8; 4]>(address + 4)),
        AF_INET6 => IpAddr::from(load::<[u8; 16]>(address + 8)),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(load(address + 2))))
}

/// `length` points to the room at `result`, and gets the full length.
fn store_bytes(bytes: &[u8], result: i64, length: i64) -> i64 {
    copy(input(bytes), result, load::<u32>(length).min(bytes.len() as u32).into());
    store(length, bytes.len() as u32);
    0
}
