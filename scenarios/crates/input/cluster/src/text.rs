//! The one reader for text files. A file is text, absent or unreadable, and never absent because it
//! is unreadable. `clippy.toml` forbids the standard library's ways to read text.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// Why a file gave no text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    Absent,
    /// The file exists, or may exist. The text is the cause.
    Unreadable(String),
}

impl std::fmt::Display for ReadError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Absent => "no such file",
            Self::Unreadable(cause) => cause,
        })
    }
}

impl std::error::Error for ReadError {}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::NotFound | ErrorKind::NotADirectory => Self::Absent,
            _ => Self::Unreadable(error.to_string()),
        }
    }
}

impl From<ReadError> for io::Error {
    fn from(error: ReadError) -> Self {
        let kind = if error == ReadError::Absent { ErrorKind::NotFound } else { ErrorKind::Other };
        Self::new(kind, error)
    }
}

/// Where a file may have bytes that are not valid in its encoding, such as Latin-1 or CP949 among
/// UTF-8. They are read as U+FFFD.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecodable {
    /// For data, and for a file that will be written back.
    Nowhere,
    /// After `#` or `//`.
    InComments,
    /// For a format of which only some values matter. The caller must reject U+FFFD in those.
    Anywhere,
}

/// How to read a kind of file.
#[derive(Clone, Copy, Debug)]
pub struct Reader {
    pub bytes_max: usize,
    pub undecodable: Undecodable,
}

/// Reads a file with [`Reader::DEFAULT`].
///
/// # Errors
/// See [`Reader::read`].
pub fn read(path: impl AsRef<Path>) -> Result<String, ReadError> {
    Reader::DEFAULT.read(path)
}

/// The cause of an error about an undecodable byte.
pub fn undecodable_at(line: usize) -> String {
    format!("line {line} is not valid UTF-8; save the file as UTF-8")
}

impl Reader {
    pub const DEFAULT: Self = Self { bytes_max: 64 << 20, undecodable: Undecodable::InComments };
    pub const EXACT: Self = Self { undecodable: Undecodable::Nowhere, ..Self::DEFAULT };

    /// Reads UTF-8, or UTF-16 if the file starts with its byte order mark. The mark is removed.
    ///
    /// # Errors
    /// The file does not exist, cannot be read, is too large, or is not text.
    pub fn read(self, path: impl AsRef<Path>) -> Result<String, ReadError> {
        self.read_from(File::open(path)?)
    }

    /// Like [`Self::read`], for a stream.
    ///
    /// # Errors
    /// See [`Self::read`].
    pub fn read_from(self, stream: impl Read) -> Result<String, ReadError> {
        let mut bytes = Vec::new();
        // One more byte shows whether the limit is exceeded, even if the stream never ends.
        stream.take(self.bytes_max as u64 + 1).read_to_end(&mut bytes)?;
        if bytes.len() > self.bytes_max {
            let limit = self.bytes_max >> 20;
            return Err(ReadError::Unreadable(format!("the file is larger than {limit} MiB")));
        }

        let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
        for (index, line) in text.lines().enumerate() {
            let number = index + 1;
            if line.contains('\0') {
                return Err(ReadError::Unreadable(format!(
                    "line {number} has a NUL byte, so the file is binary, or UTF-16 without a byte \
                     order mark; save it as UTF-8"
                )));
            }
            if has_errors
                && let Some((before, _)) = line.split_once(char::REPLACEMENT_CHARACTER)
                && !self.undecodable.is_allowed_after(before)
            {
                return Err(ReadError::Unreadable(undecodable_at(number)));
            }
        }
        Ok(text.into_owned())
    }
}

impl Undecodable {
    fn is_allowed_after(self, start_of_line: &str) -> bool {
        let starts_comment = |(at, _): (usize, &str)| {
            let before = &start_of_line[..at];
            let is_quoted = ['"', '\''].iter().any(|quote| before.matches(*quote).count() % 2 == 1);
            !is_quoted && before.chars().next_back().is_none_or(char::is_whitespace)
        };
        match self {
            Self::Nowhere => false,
            Self::InComments => {
                ["#", "//"].iter().any(|mark| start_of_line.match_indices(mark).any(starts_comment))
            }
            Self::Anywhere => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cause(reader: Reader, bytes: &[u8]) -> String {
        reader.read_from(bytes).expect_err("it is unreadable").to_string()
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        for bytes in
            [&b"\xef\xbb\xbfa=\xc3\xbc"[..], b"\xff\xfea\0=\0\xfc\0", b"\xfe\xff\0a\0=\0\xfc"]
        {
            assert_eq!(Reader::EXACT.read_from(bytes).as_deref(), Ok("a=ü"));
        }
        assert!(cause(Reader::DEFAULT, b"a\0=\0").contains("UTF-16"));
    }

    #[test]
    fn only_comments_may_have_another_encoding() {
        let commented = b"# f\xfcr\na = 1 # \xbf\xee\xbf\xb5\n";
        assert!(Reader::DEFAULT.read_from(&commented[..]).is_ok_and(|text| text.contains("a = 1")));
        assert!(cause(Reader::EXACT, commented).starts_with("line 1 "));
        for value in [&b"\na = \xfc"[..], b"\na = ' #\xfc'", b"\na = b#\xfc"] {
            assert!(cause(Reader::DEFAULT, value).starts_with("line 2 "));
        }
    }

    #[test]
    fn only_a_missing_file_is_absent() {
        assert_eq!(read("no/such/file"), Err(ReadError::Absent));
        assert!(matches!(read("."), Err(ReadError::Unreadable(_))));
        let small = Reader { bytes_max: 1 << 20, ..Reader::DEFAULT };
        let endless = small.read_from(io::repeat(b'a'));
        assert_eq!(endless, Err(ReadError::Unreadable("the file is larger than 1 MiB".into())));
    }
}
