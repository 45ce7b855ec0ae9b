//! Emulates TCP sockets with Unix sockets, which deliver immediately and have no timers.
//!
//! A connection goes either to the supervisor or to one of the program's own ports (Tomcat connects
//! to itself to shut down). No socket ever reaches the real network, or a real Unix socket.

use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::call::{SystemCall, int};
use super::memory::{Global, UserBytes, UserPtr, format, output, until_zero};
use super::supervisor::{self, AddressCall};
use crate::linux::*;
use crate::protocol::{OwnAddress, RequestKind};
use crate::syscall::{input, integer_syscall, syscall};

static PAIRS_CREATED: Global<i64> = Global::new(0);
static PORTS_ASSIGNED: Global<u16> = Global::new(0);

/// The state of an emulated socket. It is stored in a socket option that Unix sockets ignore,
/// so it survives `dup` and `execve`.
#[derive(Clone, Copy)]
#[repr(C)]
pub struct InternetSocket {
    family: u16,
    kind: u16,
    local_port: u16,
    pub peer_port: u16,
}

impl InternetSocket {
    pub fn of(fd: i64) -> Option<Self> {
        let [bits] = option(fd, SO_MAX_PACING_RATE);
        let socket = Self {
            family: bits as u16,
            kind: (bits >> 16) as u16,
            local_port: (bits >> 32) as u16,
            peer_port: (bits >> 48) as u16,
        };
        is_internet(socket.family.into()).then_some(socket)
    }

    pub fn is_udp(self) -> bool {
        i64::from(self.kind) == SOCK_DGRAM
    }

    fn save(self, fd: i64) {
        // SAFETY: The kernel reads the 8 bytes of `self`.
        unsafe { syscall(SYS_SETSOCKOPT, [fd, SOL_SOCKET, SO_MAX_PACING_RATE, input(&self), 8]) };
    }

    /// Writes the `sockaddr_in` or `sockaddr_in6` for `port` on 127.0.0.1 to `result`.
    pub fn store_address(self, port: u16, result: SizedResult) -> i64 {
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
pub struct SizedResult {
    buffer: UserBytes,
    length: UserPtr<u32>,
}

impl SizedResult {
    /// # Safety
    /// `length` is null or points to a `socklen_t`, and `buffer` is null or has that many bytes.
    pub unsafe fn new(buffer: i64, length: i64) -> Self {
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
    let [family, kind_and_flags, ..] = call.arguments().map(int);
    let kind = kind_and_flags & 0xf;
    if family == AF_UNIX || family == AF_NETLINK {
        return call.run();
    }
    if !is_internet(family) || kind != SOCK_STREAM && kind != SOCK_DGRAM {
        return -EAFNOSUPPORT;
    }
    let fd = integer_syscall(SYS_SOCKET, [AF_UNIX, kind_and_flags]);
    let local_port = ephemeral_port();
    InternetSocket { family: family as u16, kind: kind as u16, local_port, peer_port: 0 }.save(fd);
    if kind == SOCK_DGRAM {
        let name = (integer_syscall(SYS_GETPID, []) as u64) << 16 | u64::from(local_port);
        with_own_address(AddressCall::Bind, fd, 0, name);
        with_own_address(AddressCall::Connect, fd, 0, name);
    }
    fd
}

/// Gives both sockets the same number, from which a snapshot can tell that they are connected.
pub fn socket_pair(call: SystemCall, sockets: UserPtr<[i32; 2]>) -> i64 {
    let result = call.run();
    PAIRS_CREATED.update(|count| count + 1);
    let tag = PAIRS_CREATED.get() << 16 | AF_UNIX;
    for fd in sockets.read().filter(|_| result == 0).into_iter().flatten().map(i64::from) {
        // SAFETY: The kernel reads the 8 bytes of `tag`.
        unsafe { syscall(SYS_SETSOCKOPT, [fd, SOL_SOCKET, SO_MAX_PACING_RATE, input(&tag), 8]) };
    }
    result
}

/// # Safety
/// `call` is a `bind`.
pub unsafe fn bind(call: SystemCall) -> i64 {
    let [fd, address, length, ..] = call.arguments();
    // SAFETY: `bind` takes an address and its length.
    let address = unsafe { UserBytes::new(address, int(length)) };
    if let Some(path) = read_path(address, &mut [0; _]) {
        return with_own_address(AddressCall::Bind, fd, AF_UNIX, hash(path));
    }
    let Some(socket) = InternetSocket::of(fd) else { return call.run() };
    let port = read_address(address).map(|address| address.port()).filter(|&port| port != 0);
    let local_port = port.unwrap_or(socket.local_port);
    InternetSocket { local_port, ..socket }.save(fd);
    if socket.is_udp() {
        return 0;
    }
    with_own_address(AddressCall::Bind, fd, socket.family.into(), local_port.into())
}

/// # Safety
/// `call` is a `connect`.
pub unsafe fn connect(call: SystemCall) -> i64 {
    let [fd, address, length, ..] = call.arguments();
    // SAFETY: `connect` takes an address and its length.
    let address = unsafe { UserBytes::new(address, int(length)) };
    if let Some(path) = read_path(address, &mut [0; _]) {
        return connect_unix(fd, path);
    }
    let Some(socket) = InternetSocket::of(fd) else { return call.run() };
    let Some(peer) = read_address(address) else { return 0 };
    InternetSocket { peer_port: peer.port(), ..socket }.save(fd);
    if socket.is_udp() {
        return 0;
    }
    if peer.ip().is_loopback() || peer.ip().is_unspecified() {
        for family in [AF_INET, AF_INET6] {
            let result = with_own_address(AddressCall::Connect, fd, family, peer.port().into());
            if result != -ECONNREFUSED {
                return result;
            }
        }
    }
    connect_to_supervisor(fd, until_zero(&format::<64>(format_args!("{peer}"))))
}

fn connect_to_supervisor(fd: i64, destination: &[u8]) -> i64 {
    let result = supervisor::connect(fd);
    if result == 0 {
        supervisor::request_with_text(RequestKind::Connect, int(fd), destination);
    }
    result
}

/// Calls `connect` or `bind` with an abstract name that only this process group uses.
fn with_own_address(call: AddressCall, fd: i64, family: i64, port: u64) -> i64 {
    let address = OwnAddress { group: integer_syscall(SYS_GETPGRP, []), family, port };
    supervisor::with_unix_address(call, fd, format_args!("\0{address}"))
}

fn hash(path: &[u8]) -> u64 {
    path.iter().fold(0, |hash, byte| hash.wrapping_mul(257).wrapping_add((*byte).into()))
}

/// Accepts a connection. `wait` executes the call once a connection is pending.
///
/// # Safety
/// `call` is an `accept` or `accept4`.
pub unsafe fn accept(call: SystemCall, wait: impl Fn(SystemCall) -> i64) -> i64 {
    let [listener, address, length, ..] = call.arguments();
    let Some(listener) = InternetSocket::of(listener) else {
        return wait(call);
    };
    // SAFETY: `accept` allows a null address.
    let fd = wait(unsafe { call.with(1, 0) });
    if fd >= 0 {
        let socket = InternetSocket { peer_port: ephemeral_port(), ..listener };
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

fn connect_unix(fd: i64, path: &[u8]) -> i64 {
    // libc queries these services for users and hosts, and falls back to files if they are absent.
    let name = str::from_utf8(path).unwrap_or_default();
    if ["/nscd/", "/run/systemd/", "/sss/"].iter().any(|service| name.contains(service)) {
        return -ENOENT;
    }
    if with_own_address(AddressCall::Connect, fd, AF_UNIX, hash(path)) == 0 {
        return 0;
    }
    connect_to_supervisor(fd, path)
}

/// Handles the calls that get or set a socket's addresses and options.
pub fn configure(call: SystemCall) -> i64 {
    let [fd, b, c, d, e, _] = call.arguments();
    let Some(socket) = InternetSocket::of(fd) else {
        return call.run();
    };
    match call.number() {
        SYS_LISTEN => {
            supervisor::request(RequestKind::Listen, socket.local_port.into());
            // A full backlog would block the supervisor.
            // SAFETY: The backlog is an integer.
            unsafe { call.with(1, SOMAXCONN) }.run()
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
            let value = if int(b) == SOL_SOCKET { u32::from(socket.family) } else { 0 };
            // SAFETY: `getsockopt` takes a buffer and a pointer to its length.
            unsafe { SizedResult::new(d, e) }.store(&value.to_ne_bytes())
        }
        _ => call.run(),
    }
}

fn is_internet(family: i64) -> bool {
    family == AF_INET || family == AF_INET6
}

/// The path or abstract name in a `sockaddr_un`.
fn read_path(address: UserBytes, bytes: &mut [u8; 110]) -> Option<&[u8]> {
    address.read(bytes);
    let start = if bytes[2] == 0 { 3 } else { 2 };
    (family(bytes) == AF_UNIX).then(|| until_zero(&bytes[start..]))
}

fn family(address: &[u8]) -> i64 {
    u16::from_ne_bytes([address[0], address[1]]).into()
}

/// Reads a `sockaddr_in` or `sockaddr_in6`.
pub fn read_address(bytes: UserBytes) -> Option<SocketAddr> {
    let mut address = [0; 28];
    bytes.read(&mut address);
    let ip = match family(&address) {
        AF_INET => IpAddr::from(*address[4..].first_chunk::<4>()?),
        AF_INET6 => IpAddr::from(*address[8..].first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes([address[2], address[3]])))
}
