//! Splits a program's output into lines.

use std::io::{self, PipeReader, PipeWriter, Read};

use crate::os;

const MAX_LINE_BYTES: usize = 2_000;
/// The capacity of a pipe, so that one read returns everything printed before it.
const MAX_READ_BYTES: u64 = 64 * 1024;
const MIN_PIPE_BYTES: usize = 4_096;

pub struct Output {
    pub pipe: PipeReader,
    line: Vec<u8>,
    last_read_bytes: usize,
}

impl Output {
    pub fn open() -> io::Result<(Self, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        os::set_nonblocking(&pipe)?;
        Ok((Self { pipe, line: Vec::new(), last_read_bytes: 0 }, writer))
    }

    /// The lines that were completed since the last call.
    pub fn lines(&mut self) -> Vec<String> {
        let mut bytes = Vec::new();
        // Fails once the pipe is empty, but keeps the bytes read so far.
        let _ = (&self.pipe).take(MAX_READ_BYTES).read_to_end(&mut bytes);
        self.last_read_bytes = bytes.len();
        let mut lines = Vec::new();
        for byte in bytes {
            if byte == b'\n' {
                lines.push(self.take_line());
            } else if self.line.len() < MAX_LINE_BYTES {
                self.line.push(byte);
            }
        }
        lines
    }

    /// Whether the program may have been blocked on a full pipe before the last read.
    pub fn was_busy(&self) -> bool {
        self.last_read_bytes >= MIN_PIPE_BYTES
    }

    pub fn is_between_lines(&self) -> bool {
        self.line.is_empty()
    }

    /// The remaining lines of a program that has exited, including any unterminated last line.
    pub fn last_lines(&mut self) -> Vec<String> {
        let mut lines = self.lines();
        if !self.line.is_empty() {
            lines.push(self.take_line());
        }
        lines
    }

    fn take_line(&mut self) -> String {
        let mut line = String::from_utf8_lossy(&self.line).trim_end_matches('\r').to_owned();
        line.truncate(line.floor_char_boundary(MAX_LINE_BYTES));
        self.line.clear();
        line
    }
}
