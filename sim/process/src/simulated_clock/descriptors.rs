//! Saves and recreates the file descriptors of a blocked process.
//!
//! `fork` copies a process's memory, but shares its pipes, sockets, epoll instances and file
//! positions. Each restored process therefore gets new ones with the same numbers and contents.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::libc::{self, c_int};
use preload::linux::{AF_UNIX, SO_MAX_PACING_RATE, SO_RCVTIMEO, SO_SNDTIMEO, SOL_SOCKET};
use preload::protocol::{
    CONTROL_FD, DATA_ADDRESS, LAST_FD, LISTENER_PATH, OwnAddress, UNIX_ADDRESS_BYTES,
};

use super::control::{self, Control};
use super::file_view::FileView;
use crate::effect::Socket;
use crate::procfs;

/// The socket options that the runtime depends on, with their sizes.
const OPTIONS: [(i64, usize); 3] = [(SO_MAX_PACING_RATE, 8), (SO_RCVTIMEO, 16), (SO_SNDTIMEO, 16)];

/// A kernel object. Pipes and socket pairs have two ends.
enum Object {
    File { path: PathBuf, flags: c_int, position: i64 },
    Output,
    Pipe { contents: Vec<u8> },
    SocketPair { kind: i64 },
    Connection(Socket),
    Listener { family: i64, port: u64 },
    UdpSocket,
    EventFd { count: i64, flags: i64 },
    Epoll { interests: Vec<Interest>, has_events: bool },
}

/// A descriptor in an epoll instance, with its `struct epoll_event`.
struct Interest {
    fd: i64,
    event: Vec<u8>,
}

struct Descriptor {
    fd: i64,
    /// The target of its link in `/proc`.
    link: String,
    end: usize,
    flags: c_int,
    /// The values of [`OPTIONS`] for a socket.
    options: Vec<Vec<u8>>,
}

/// The objects, keyed by a text that identifies them, each with its descriptors.
pub struct Descriptors(BTreeMap<String, (Object, Vec<Descriptor>)>);

/// What the supervisor knows about a process's descriptors. Links are targets in `/proc/PID/fd`.
pub struct KnownLinks<'a> {
    pub output: &'a str,
    pub connections: &'a BTreeMap<String, Socket>,
    pub files: &'a FileView,
}

fn unsupported() -> io::Error {
    io::ErrorKind::Unsupported.into()
}

/// The number after `name` in the text of `/proc/PID/fdinfo/FD`.
fn field(info: &str, name: &str, radix: u32) -> io::Result<i64> {
    let word = info.split_once(name).and_then(|(_, rest)| rest.split_whitespace().next());
    let number = word.and_then(|word| u64::from_str_radix(word, radix).ok());
    number.map(u64::cast_signed).ok_or_else(unsupported)
}

fn number(bytes: &[u8]) -> i64 {
    bytes.iter().rfold(0, |sum, byte| sum << 8 | i64::from(*byte))
}

fn socket_option(control: &mut Control, fd: i64, name: i64, bytes: usize) -> io::Result<Vec<u8>> {
    let mut data = [0; 20];
    data[16] = bytes as u8;
    let arguments = [fd, SOL_SOCKET, name, DATA_ADDRESS, DATA_ADDRESS + 16];
    Ok(control.execute(libc::SYS_getsockopt, &arguments, &data)?.1[..bytes].to_vec())
}

fn is_readable(control: &mut Control, fd: i64) -> io::Result<bool> {
    let entry = fd | i64::from(libc::POLLIN) << 32;
    Ok(control.execute(libc::SYS_poll, &[DATA_ADDRESS, 1, 0], &entry.to_ne_bytes())?.0 > 0)
}

fn unread_bytes(control: &mut Control, fd: i64) -> io::Result<usize> {
    let arguments = [fd, libc::FIONREAD as i64, DATA_ADDRESS];
    Ok(number(&control.execute(libc::SYS_ioctl, &arguments, &[0; 4])?.1[..4]) as usize)
}

fn open_pipe(pid: u32, fd: i64) -> io::Result<File> {
    let path = format!("/proc/{pid}/fd/{fd}");
    File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open(path)
}

impl Descriptors {
    /// Fails if a descriptor cannot be recreated, such as a locked file or a socket with unread
    /// data.
    pub fn save(control: &mut Control, known: &KnownLinks<'_>) -> io::Result<Self> {
        let mut saved = Self(BTreeMap::new());
        for entry in fs::read_dir(format!("/proc/{}/fd", control.pid))? {
            let fd = entry?.file_name().to_string_lossy().parse().map_err(io::Error::other)?;
            match fd {
                ..CONTROL_FD => saved.add(fd, control, known)?,
                CONTROL_FD..=LAST_FD => {}
                _ => return Err(unsupported()),
            }
        }
        Ok(saved)
    }

    fn add(&mut self, fd: i64, control: &mut Control, known: &KnownLinks<'_>) -> io::Result<()> {
        let link = control::link(control.pid, fd)?.to_string_lossy().into_owned();
        let info = procfs::read(control.pid, &format!("fdinfo/{fd}"));
        let flags = field(&info, "flags:", 8)? as c_int;
        let mut descriptor = Descriptor { fd, link: link.clone(), end: 0, flags, options: vec![] };
        let (identity, object) = if link == known.output {
            (link, Object::Output)
        } else if link.starts_with("pipe:") {
            descriptor.end = usize::from(flags & libc::O_ACCMODE != libc::O_RDONLY);
            let mut contents = vec![0; unread_bytes(control, fd)?];
            if !contents.is_empty() {
                let mut pipe = open_pipe(control.pid, fd)?;
                pipe.read_exact(&mut contents)?;
                pipe.write_all(&contents)?;
            }
            (link, Object::Pipe { contents })
        } else if link.starts_with("socket:") {
            self.describe_socket(&mut descriptor, control, known)?
        } else if link == "anon_inode:[eventfd]" {
            let count = field(&info, "eventfd-count:", 16)?;
            let flags = field(&info, "eventfd-semaphore:", 10).unwrap_or(0);
            let id = field(&info, "eventfd-id:", 10)?;
            (format!("eventfd {id}"), Object::EventFd { count, flags })
        } else if link == "anon_inode:[eventpoll]" {
            let lines: Vec<_> = info.lines().filter(|line| line.starts_with("tfd:")).collect();
            let interests = lines.iter().map(|line| {
                let events = (field(line, "events:", 16)? as u32).to_ne_bytes();
                let data = field(line, "data:", 16)?.to_ne_bytes();
                Ok(Interest { fd: field(line, "tfd:", 10)?, event: [&events[..], &data].concat() })
            });
            let interests = interests.collect::<io::Result<_>>()?;
            // Epoll instances have no id, so those with the same interests count as duplicates.
            let identity = if lines.is_empty() { fd.to_string() } else { lines.concat() };
            (identity, Object::Epoll { interests, has_events: is_readable(control, fd)? })
        } else if link.starts_with('/') && Path::new(&link).exists() && !info.contains("lock:") {
            let path = link.replace(&format!("/proc/{}/", control.pid), "/proc/self/");
            let path = known.files.name_of(path.as_ref());
            (fd.to_string(), Object::File { path, flags, position: field(&info, "pos:", 10)? })
        } else {
            return Err(unsupported());
        };
        self.0.entry(identity).or_insert((object, Vec::new())).1.push(descriptor);
        Ok(())
    }

    fn describe_socket(
        &self,
        descriptor: &mut Descriptor,
        control: &mut Control,
        known: &KnownLinks<'_>,
    ) -> io::Result<(String, Object)> {
        let fd = descriptor.fd;
        let link = descriptor.link.clone();
        for (name, bytes) in OPTIONS {
            descriptor.options.push(socket_option(control, fd, name, bytes)?);
        }
        // The runtime's tag holds the family, the type and the local port, or the number of a pair.
        let tag = &descriptor.options[0];
        let family = number(&tag[..2]);
        let is_internet = matches!(family as c_int, libc::AF_INET | libc::AF_INET6);
        let kind = number(&socket_option(control, fd, libc::SO_TYPE.into(), 4)?);
        let listens = number(&socket_option(control, fd, libc::SO_ACCEPTCONN.into(), 4)?) != 0;
        if listens && is_internet && !is_readable(control, fd)? {
            Ok((link, Object::Listener { family, port: number(&tag[4..6]) as u64 }))
        } else if listens || unread_bytes(control, fd)? > 0 {
            Err(unsupported())
        } else if let Some(socket) = known.connections.get(&link) {
            Ok((link, Object::Connection(*socket)))
        } else if family == AF_UNIX {
            let identity = format!("pair {tag:?}");
            let first = self.0.get(&identity).map(|(_, descriptors)| &descriptors[0]);
            descriptor.end = first.is_some_and(|first| first.link != link).into();
            Ok((identity, Object::SocketPair { kind }))
        } else if is_internet && kind == i64::from(libc::SOCK_DGRAM) {
            Ok((link, Object::UdpSocket))
        } else {
            Err(unsupported())
        }
    }

    /// Recreates the descriptors in a process that has none, and that leads its process group.
    /// `on_connect` receives each connection and its descriptor while it is pending on the
    /// listener.
    pub fn restore(
        &self,
        control: &mut Control,
        output: &Path,
        files: &FileView,
        on_connect: &mut dyn FnMut(Socket, i64) -> io::Result<()>,
    ) -> io::Result<()> {
        for (object, descriptors) in self.0.values() {
            let mut ends = object.create(descriptors[0].fd, control, output, files)?;
            // One end may have the number that the other end needs.
            for end in &mut ends {
                let moved =
                    control.call(libc::SYS_fcntl, &[*end, libc::F_DUPFD.into(), LAST_FD])?;
                control.call(libc::SYS_close, &[std::mem::replace(end, moved)])?;
            }
            for Descriptor { fd, end, flags, options, .. } in descriptors {
                control
                    .call(libc::SYS_dup3, &[ends[*end], *fd, (flags & libc::O_CLOEXEC).into()])?;
                if flags & libc::O_NONBLOCK != 0 {
                    control.call(libc::SYS_fcntl, &[*fd, libc::F_SETFL.into(), (*flags).into()])?;
                }
                for ((name, bytes), value) in OPTIONS.into_iter().zip(options) {
                    let arguments = [*fd, SOL_SOCKET, name, DATA_ADDRESS, bytes as i64];
                    control.execute(libc::SYS_setsockopt, &arguments, value)?;
                }
            }
            control.call(libc::SYS_close_range, &[LAST_FD + 1, LAST_FD + 2])?;
            if let Object::Connection(socket) = object {
                on_connect(*socket, descriptors[0].fd)?;
            }
        }
        for (object, descriptors) in self.0.values() {
            let Object::Epoll { interests, has_events } = object else { continue };
            let epoll = descriptors[0].fd;
            for Interest { fd, event } in interests {
                let arguments = [epoll, libc::EPOLL_CTL_ADD.into(), *fd, DATA_ADDRESS];
                control.execute(libc::SYS_epoll_ctl, &arguments, event)?;
            }
            // Adding an edge-triggered interest repeats an event that the program has consumed.
            if !has_events {
                control.call(libc::SYS_epoll_wait, &[epoll, DATA_ADDRESS, 256, 0])?;
            }
        }
        Ok(())
    }
}

/// Opens a file in the process.
pub fn open(control: &mut Control, path: &Path, flags: c_int) -> io::Result<i64> {
    let path = path.as_os_str().as_bytes();
    Ok(control.execute(libc::SYS_open, &[DATA_ADDRESS, flags.into()], path)?.0)
}

/// Creates a Unix socket, and passes its address to each of `calls`.
fn socket(control: &mut Control, kind: c_int, calls: &[i64], path: &str) -> io::Result<i64> {
    let fd = control.call(libc::SYS_socket, &[AF_UNIX, kind.into()])?;
    let mut address = [&(AF_UNIX as u16).to_ne_bytes(), path.as_bytes()].concat();
    address.resize(UNIX_ADDRESS_BYTES, 0);
    for call in calls {
        control.execute(*call, &[fd, DATA_ADDRESS, UNIX_ADDRESS_BYTES as i64], &address)?;
    }
    Ok(fd)
}

fn pair(control: &mut Control, call: i64, arguments: &[i64]) -> io::Result<Vec<i64>> {
    Ok(control.execute(call, arguments, &[0; 8])?.1[..8].chunks(4).map(number).collect())
}

impl Object {
    /// Returns a descriptor for each end. `id` is unique to the object.
    fn create(
        &self,
        id: i64,
        control: &mut Control,
        output: &Path,
        files: &FileView,
    ) -> io::Result<Vec<i64>> {
        let group = control.pid.into();
        let own = |family, port| format!("\0{}", OwnAddress { group, family, port });
        let fd = match self {
            Self::File { path, flags, position } => {
                let fd = open(control, files.redirection(path).as_ref().unwrap_or(path), *flags)?;
                if *position != 0 {
                    control.call(libc::SYS_lseek, &[fd, *position, libc::SEEK_SET.into()])?;
                }
                fd
            }
            Self::Output => open(control, output, libc::O_WRONLY)?,
            Self::Pipe { contents } => {
                let ends = pair(control, libc::SYS_pipe, &[DATA_ADDRESS])?;
                open_pipe(control.pid, ends[1])?.write_all(contents)?;
                return Ok(ends);
            }
            Self::SocketPair { kind } => {
                return pair(control, libc::SYS_socketpair, &[AF_UNIX, *kind, 0, DATA_ADDRESS]);
            }
            Self::Connection(_) => {
                socket(control, libc::SOCK_STREAM, &[libc::SYS_connect], LISTENER_PATH)?
            }
            Self::Listener { family, port } => {
                let fd =
                    socket(control, libc::SOCK_STREAM, &[libc::SYS_bind], &own(*family, *port))?;
                control.call(libc::SYS_listen, &[fd, libc::SOMAXCONN.into()])?;
                fd
            }
            Self::UdpSocket => {
                let calls = [libc::SYS_bind, libc::SYS_connect];
                socket(control, libc::SOCK_DGRAM, &calls, &own(0, id as u64))?
            }
            Self::EventFd { count, flags } => {
                control.call(libc::SYS_eventfd2, &[*count, *flags])?
            }
            Self::Epoll { .. } => control.call(libc::SYS_epoll_create1, &[0])?,
        };
        Ok(vec![fd])
    }
}
