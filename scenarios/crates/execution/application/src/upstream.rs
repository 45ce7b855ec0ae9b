//! A real connection to a declared dependency.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use bytes::BytesMut;

const TIMEOUT: Duration = Duration::from_secs(10);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const READ_BUFFER_BYTES: usize = 16 * 1024;

pub struct Upstream {
    stream: TcpStream,
    pub received: BytesMut,
    pub is_closed: bool,
}

fn open_stream(address: &str) -> io::Result<TcpStream> {
    #[cfg(unix)]
    if address.starts_with('/') {
        // `Upstream` uses only the calls that all stream sockets support.
        let socket = std::os::unix::net::UnixStream::connect(address)?;
        return Ok(std::os::fd::OwnedFd::from(socket).into());
    }
    let mut result = Err(ErrorKind::NotFound.into());
    for address in address.to_socket_addrs()? {
        result = TcpStream::connect_timeout(&address, TIMEOUT);
        if result.is_ok() {
            break;
        }
    }
    let stream = result?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

impl Upstream {
    /// `address` is `host:port`, or the path of a Unix socket.
    pub fn connect(address: &str) -> io::Result<Self> {
        let stream = open_stream(address)?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self { stream, received: BytesMut::new(), is_closed: false })
    }

    pub fn send(&mut self, bytes: &[u8]) {
        let result = self.stream.set_nonblocking(false).and_then(|()| self.stream.write_all(bytes));
        self.is_closed |= result.is_err();
    }

    /// Waits up to `patience` of real time, and returns whether more bytes have arrived.
    pub fn read(&mut self, patience: Duration) -> bool {
        let mut buffer = [0; READ_BUFFER_BYTES];
        match self.read_into(&mut buffer, patience).map_err(|error| error.kind()) {
            Ok(length @ 1..) => self.received.extend_from_slice(&buffer[..length]),
            Err(ErrorKind::Interrupted) => return self.read(patience),
            Err(ErrorKind::WouldBlock | ErrorKind::TimedOut) => return false,
            Ok(0) | Err(_) => self.is_closed = true,
        }
        !self.is_closed
    }

    /// Waits up to `patience`, which is not zero, for bytes or the end of the stream.
    pub fn is_readable_within(&self, patience: Duration) -> bool {
        let result = self
            .stream
            .set_nonblocking(false)
            .and_then(|()| self.stream.set_read_timeout(Some(patience)))
            .and_then(|()| self.stream.peek(&mut [0]));
        result.is_ok()
    }

    fn read_into(&mut self, buffer: &mut [u8], patience: Duration) -> io::Result<usize> {
        // The standard library rejects a read timeout of zero.
        self.stream.set_nonblocking(patience.is_zero())?;
        if !patience.is_zero() {
            self.stream.set_read_timeout(Some(patience))?;
        }
        self.stream.read(buffer)
    }

    /// Waits until the server has closed its side too, and has therefore released its locks.
    pub fn close(mut self) {
        if self.stream.shutdown(Shutdown::Write).is_ok() {
            // Unread responses come before the end of the stream.
            let started = Instant::now();
            while let Some(remaining) = CLOSE_TIMEOUT.checked_sub(started.elapsed())
                && self.read(remaining)
            {
                self.received.clear();
            }
        }
    }
}
