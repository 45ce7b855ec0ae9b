//! The server side of a TLS session. It only transforms bytes and performs no I/O.

use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use rustls::{ServerConfig, ServerConnection};

const IN_MEMORY: &str = "writing to memory does not fail";

pub struct TlsSession(ServerConnection);

impl TlsSession {
    pub fn new(config: Arc<ServerConfig>) -> Self {
        let mut connection = ServerConnection::new(config).expect("the default sizes are valid");
        // The stream's own queue does the buffering.
        connection.set_buffer_limit(None);
        Self(connection)
    }

    /// Decrypts received bytes. The result is empty if they complete no plaintext.
    pub fn decrypt(&mut self, mut received: &[u8]) -> io::Result<Bytes> {
        let mut plaintext = Vec::with_capacity(received.len());
        // rustls consumes no more input once the peer has closed the session.
        while !received.is_empty() && self.0.read_tls(&mut received)? > 0 {
            self.0.process_new_packets().map_err(io::Error::other)?;
            match self.0.reader().read_to_end(&mut plaintext) {
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
        }
        Ok(plaintext.into())
    }

    pub fn encrypt(&mut self, plaintext: &[u8]) {
        self.0.writer().write_all(plaintext).expect(IN_MEMORY);
    }

    pub fn close(&mut self) {
        self.0.send_close_notify();
    }

    /// Takes the pending TLS output. It must be sent after calling any other method.
    pub fn take_output(&mut self) -> Bytes {
        let mut output = Vec::new();
        while self.0.wants_write() {
            self.0.write_tls(&mut output).expect(IN_MEMORY);
        }
        output.into()
    }
}
