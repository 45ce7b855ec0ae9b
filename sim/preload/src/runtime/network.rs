//! Emulates TCP sockets with Unix sockets, which deliver immediately and have no timers.
//!
//! A connection goes either to the supervisor or to one of the program's own ports (Tomcat connects
//! to itself to shut down). No other process can reach those ports.

use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::call::{SystemCall, int};
use super::memory::{Global, UserBytes, UserPtr, output, string};
use super::supervisor::{self, AddressCall, escape};
use crate::linux::*;
use crate::protocol::RequestKind;
use crate::syscall::{input, integer_syscall, syscall};

/// Room for a `sockaddr_in` or `sockaddr_in6`.
type AddressBytes = [u8; 28];

const DNS_HEADER_BYTES: usize = 12;
/// The size of a DNS header plus the longest possible name.
const DNS_QUERY_BYTES: usize = DNS_HEADER_BYTES + 256;

static PORTS_ASSIGNED: Global<u16> = Global::new(0);

/// The state of an emulated TCP socket. It is stored in a socket option that Unix sockets ignore,
/// so it survives `dup` and `execve`.
#[derive(Clone, Copy)]
#[repr(C)]
struct TcpSocket {
    family: u32,
    local_port: u16,
    peer_port: u16,
}

impl TcpSocket {
    fn of(fd: i64) -> Option<Self> {
        let [bits] = option(fd, SO_MAX_PACING_RATE);
        let socket = Self {
            family: bits as u32,
            local_port: (bits >> 32) as u16,
            peer_port: (bits >> 48) as u16,
        };
        is_internet(socket.family.into()).then_some(socket)
    }

    fn save(self, fd: i64) {
        // SAFETY: The kernel reads the 8 bytes of `self`.
        unsafe { syscall(SYS_SETSOCKOPT, [fd, SOL_SOCKET, SO_MAX_PACING_RATE, input(&self), 8]) };
    }

    /// Writes the `sockaddr_in` or `sockaddr_in6` for `port` on 127.0.0.1 to `result`.
    fn store_address(self, port: u16, result: SizedResult) -> i64 {
        let mut address = [0; 28];
        address[0] = self.family as u8;
        address[2..4].copy_from_slice(&port.to_be_bytes());
        if i64::from(self.family) == AF_INET {
            address[4..8].copy_from_slice(&Ipv4Addr::LOCALHOST.octets());
            return result.store(&address[..16]);
        }
        address[8..24].copy_from_slice(&Ipv4Addr::LOCALHOST.to_ipv6_mapped().octets());
        result.store(&address)
    }
}

/// An output buffer and its value-result length, which holds the capacity on input and the full
/// length on output.
#[derive(Clone, Copy)]
struct SizedResult {
    buffer: UserBytes,
    length: UserPtr<u32>,
}

impl SizedResult {
    /// # Safety
    /// `length` is null or points to a `socklen_t`, and `buffer` is null or has that many bytes.
    unsafe fn new(buffer: i64, length: i64) -> Self {
        // SAFETY: The caller guarantees that both addresses are valid.
        unsafe {
            let length = UserPtr::<u32>::new(length);
            Self { buffer: UserBytes::new(buffer, length.read().unwrap_or(0).into()), length }
        }
    }

    fn store(self, bytes: &[u8]) -> i64 {
        self.buffer.write(0, bytes);
        self.length.write(bytes.len() as u32);
        0
    }
}

/// Reads a socket option. Returns zeros if `fd` is not a socket.
pub fn option<const N: usize>(fd: i64, name: i64) -> [i64; N] {
    let mut value = [0; N];
    let mut length = size_of_val(&value);
    // SAFETY: The kernel writes at most `length` bytes, and any bytes are valid integers.
    unsafe {
        syscall(SYS_GETSOCKOPT, [fd, SOL_SOCKET, name, output(&mut value), output(&mut length)])
    };
    value
}

pub fn socket(call: SystemCall) -> i64 {
    let [family, kind, ..] = call.arguments().map(int);
    if !is_internet(family) || kind & 0xf != SOCK_STREAM {
        return call.run();
    }
    let fd = integer_syscall(SYS_SOCKET, [AF_UNIX, kind]);
    TcpSocket { family: family as u32, local_port: ephemeral_port(), peer_port: 0 }.save(fd);
    fd
}

/// # Safety
/// `call` is a `connect`.
pub unsafe fn connect(call: SystemCall) -> i64 {
    let [fd, address, length, ..] = call.arguments();
    // SAFETY: `connect` takes an address and its length.
    let bytes = read_address(unsafe { UserBytes::new(address, int(length)) });
    if family(&bytes) == AF_UNIX {
        // SAFETY: The path of a `sockaddr_un` follows its family, and is a C string.
        return connect_unix(call, unsafe { string(address + 2) });
    }
    let (Some(socket), Some(peer)) = (TcpSocket::of(fd), parse_address(&bytes)) else {
        return call.run();
    };
    if !peer.ip().is_loopback() && !peer.ip().is_unspecified() {
        escape!("connects to {peer}");
    }
    TcpSocket { peer_port: peer.port(), ..socket }.save(fd);
    for family in [AF_INET, AF_INET6] {
        let result = with_own_port(AddressCall::Connect, fd, family, peer.port());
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
fn with_own_port(call: AddressCall, fd: i64, family: i64, port: u16) -> i64 {
    let group = integer_syscall(SYS_GETPGRP, []);
    supervisor::with_unix_address(call, fd, format_args!("\0rehearsal-{group}-{family}-{port}"))
}

/// Accepts a connection. `wait` executes the call once a connection is pending.
///
/// # Safety
/// `call` is an `accept` or `accept4`.
pub unsafe fn accept(call: SystemCall, wait: impl Fn(SystemCall) -> i64) -> i64 {
    let [listener, address, length, ..] = call.arguments();
    let Some(listener) = TcpSocket::of(listener) else {
        return wait(call);
    };
    // SAFETY: `accept` allows a null address.
    let fd = wait(unsafe { call.with(1, 0) });
    if fd >= 0 {
        let socket = TcpSocket { peer_port: ephemeral_port(), ..listener };
        socket.save(fd);
        if address != 0 {
            // SAFETY: `accept` takes a buffer and a pointer to its length.
            socket.store_address(socket.peer_port, unsafe { SizedResult::new(address, length) });
        }
    }
    fd
}

fn ephemeral_port() -> u16 {
    PORTS_ASSIGNED.update(|count| (count + 1) % 20_000);
    40_000 + PORTS_ASSIGNED.get()
}

fn connect_unix(call: SystemCall, path: &str) -> i64 {
    // libc queries these services for users and hosts, and falls back to files if they are absent.
    if ["/nscd/", "/run/systemd/", "/sss/"].iter().any(|service| path.contains(service)) {
        return -ENOENT;
    }
    match call.run() {
        0 => escape!("connects to the Unix socket `{path}`"),
        error => error,
    }
}

/// Aborts the program if it sends UDP. UDP sockets are real, because `getaddrinfo` connects some.
pub fn check_send(call: SystemCall) {
    let fd = call.arguments()[0];
    if !is_internet(option::<1>(fd, SO_DOMAIN)[0]) {
        return;
    }
    let mut peer = [0_u8; 28];
    // SAFETY: The kernel writes at most the 28 bytes of `peer`.
    unsafe { syscall(SYS_GETPEERNAME, [fd, output(&mut peer), output(&mut 28)]) };
    match parse_address(&peer) {
        Some(peer) if peer.port() == 53 => match queried_name(call, &mut [0; DNS_QUERY_BYTES]) {
            Some(name) => escape!("looks up `{name}` in the DNS"),
            None => escape!("looks up a host name in the DNS"),
        },
        Some(peer) => escape!("sends UDP to {peer}"),
        None => escape!("sends UDP"),
    }
}

/// The host name in the DNS query that `call` sends (RFC 1035, section 4.1).
fn queried_name(call: SystemCall, query: &mut [u8; DNS_QUERY_BYTES]) -> Option<&str> {
    let [_, address, length, ..] = call.arguments();
    // SAFETY: These calls take a buffer and its length, or else a `msghdr`, whose third word points
    // to pairs of a buffer and its length.
    let message = unsafe {
        let [buffer, length] = match call.number() {
            SYS_WRITE | SYS_SENDTO => [address, length],
            SYS_SENDMSG | SYS_SENDMMSG => {
                let [_, _, parts] = UserPtr::<[i64; 3]>::new(address).read()?;
                UserPtr::new(parts).read()?
            }
            _ => return None,
        };
        UserBytes::new(buffer, length)
    };
    message.read(query);
    // Each label is preceded by its length. Replace the length with a dot.
    let name = &mut query[DNS_HEADER_BYTES..];
    let mut end = 0;
    while let label_length @ 1.. = *name.get(end)? {
        name[end] = b'.';
        end += 1 + usize::from(label_length);
    }
    str::from_utf8(name.get(1..end)?).ok()
}

/// Handles the calls that get or set a socket's addresses and options.
pub fn configure(call: SystemCall) -> i64 {
    let [fd, b, c, d, e, _] = call.arguments();
    let Some(socket) = TcpSocket::of(fd) else {
        return call.run();
    };
    match call.number() {
        SYS_BIND => {
            // SAFETY: `bind` takes an address and its length.
            let bytes = read_address(unsafe { UserBytes::new(b, int(c)) });
            let port =
                parse_address(&bytes).map(|address| address.port()).filter(|&port| port != 0);
            let local_port = port.unwrap_or(socket.local_port);
            TcpSocket { local_port, ..socket }.save(fd);
            with_own_port(AddressCall::Bind, fd, socket.family.into(), local_port)
        }
        SYS_GETSOCKNAME => {
            // SAFETY: `getsockname` takes a buffer and a pointer to its length.
            socket.store_address(socket.local_port, unsafe { SizedResult::new(b, c) })
        }
        SYS_GETPEERNAME if socket.peer_port == 0 => -ENOTCONN,
        SYS_GETPEERNAME => {
            // SAFETY: `getpeername` takes a buffer and a pointer to its length.
            socket.store_address(socket.peer_port, unsafe { SizedResult::new(b, c) })
        }
        SYS_SETSOCKOPT if int(b) != SOL_SOCKET || int(c) == SO_REUSEPORT => 0,
        SYS_GETSOCKOPT if int(b) != SOL_SOCKET || int(c) == SO_DOMAIN => {
            let value = if int(b) == SOL_SOCKET { socket.family } else { 0 };
            // SAFETY: `getsockopt` takes a buffer and a pointer to its length.
            unsafe { SizedResult::new(d, e) }.store(&value.to_ne_bytes())
        }
        _ => call.run(),
    }
}

fn is_internet(family: i64) -> bool {
    family == AF_INET || family == AF_INET6
}

fn read_address(address: UserBytes) -> AddressBytes {
    let mut bytes = [0; 28];
    address.read(&mut bytes);
    bytes
}

fn family(address: &AddressBytes) -> i64 {
    u16::from_ne_bytes([address[0], address[1]]).into()
}

fn parse_address(address: &AddressBytes) -> Option<SocketAddr> {
    let ip = match family(address) {
        AF_INET => IpAddr::from(*address[4..].first_chunk::<4>()?),
        AF_INET6 => IpAddr::from(*address[8..].first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes([address[2], address[3]])))
}
