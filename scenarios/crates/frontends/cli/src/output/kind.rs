//! Output file kinds, and how to recognise a previous output of each kind.
//!
//! Most files end with a *stamp*, which contains the kind and a checksum of all preceding bytes.
//! The stamp comes last so that line numbers, `#!` and XML declarations stay in place.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use differential::recording::RealRecording;
use scenario::stored_format::FormatError;
use what_if::matrix::baseline;

/// The SQLite `application_id` of a sweep database.
pub const DATABASE_ID: i32 = i32::from_be_bytes(*b"RHSL");
/// The offset of `application_id` in the SQLite file header.
const DATABASE_ID_OFFSET: usize = 68;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Scenario,
    RustTest,
    Html,
    JUnit,
    Markdown,
    Runbook,
    Trace,
    Metrics,
    Snapshot,
    Reassignment,
    Script,
    ManualPage,
    ReadyFile,
    // Files of the following kinds are meant to be updated, so they are recognised by their format.
    Baseline,
    Recording,
    Database,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Scenario => "scenario",
            Self::RustTest => "Rust test",
            Self::Html => "HTML report",
            Self::JUnit => "JUnit report",
            Self::Markdown => "Markdown report",
            Self::Runbook => "runbook",
            Self::Trace => "trace",
            Self::Metrics => "metrics file",
            Self::Snapshot => "snapshot",
            Self::Reassignment => "reassignment",
            Self::Script => "script",
            Self::ManualPage => "manual page",
            Self::ReadyFile => "ready file",
            Self::Baseline => "baseline",
            Self::Recording => "recording",
            Self::Database => "sweep database",
        }
    }

    /// The stamp that follows `body`. Its length depends only on the kind.
    fn stamp(self, body: &[u8]) -> String {
        let checksum = twox_hash::XxHash3_64::oneshot(body);
        let text = format!("{} written by rehearsal, checksum {checksum:016x}", self.name());
        match self {
            Self::Scenario | Self::Snapshot | Self::Script | Self::ReadyFile => {
                format!("# {text}\n")
            }
            Self::RustTest => format!("// {text}\n"),
            Self::Html | Self::JUnit | Self::Markdown | Self::Runbook => {
                format!("\n<!-- {text} -->\n")
            }
            Self::ManualPage => format!(".\\\" {text}\n"),
            Self::Trace => format!("{{\"stamp\":\"{text}\"}}\n"),
            // OpenMetrics has no comments, but allows a metric without samples.
            Self::Metrics => format!("# HELP rehearsal_stamp {text}\n# EOF\n"),
            // Kafka reads only `version` and `partitions`, and ignores other keys
            // (`ReassignPartitionsCommand.parsePartitionReassignmentData`).
            Self::Reassignment => format!(", \"stamp\": \"{text}\"}}\n"),
            Self::Baseline | Self::Recording | Self::Database => String::new(),
        }
    }

    /// Returns the body and the stamp to write for `content`.
    pub(super) fn stamped(self, content: &[u8]) -> (&[u8], String) {
        let body = match self {
            Self::Reassignment => {
                content.strip_suffix(b"}\n").expect("a reassignment is a JSON object")
            }
            Self::Metrics => content.strip_suffix(b"# EOF\n").expect("OpenMetrics ends like this"),
            _ => content,
        };
        (body, self.stamp(body))
    }

    /// Why `path` cannot be updated, if a later release wrote it.
    pub(super) fn newer_format(self, path: &Path) -> Option<FormatError> {
        let read = || cluster::text::read(path).ok();
        let error = match self {
            Self::Baseline => baseline::parse(&read()?).err(),
            Self::Recording => RealRecording::parse_all(&read()?).err(),
            _ => None,
        };
        error.filter(|error| matches!(error, FormatError::Newer { .. }))
    }

    /// Whether `path` is an unedited output of this kind.
    pub fn recognises(self, path: &Path) -> bool {
        // A database is recognised by its header, up to the end of the four-byte id.
        let length = if self == Self::Database { DATABASE_ID_OFFSET as u64 + 4 } else { u64::MAX };
        let mut bytes = Vec::new();
        if File::open(path).and_then(|file| file.take(length).read_to_end(&mut bytes)).is_err() {
            return false;
        }

        match self {
            Self::Baseline => {
                str::from_utf8(&bytes).is_ok_and(|text| baseline::parse(text).is_ok())
            }
            Self::Recording => {
                str::from_utf8(&bytes).is_ok_and(|text| RealRecording::parse_all(text).is_ok())
            }
            Self::Database => {
                bytes.starts_with(b"SQLite format 3\0")
                    && bytes.get(DATABASE_ID_OFFSET..) == Some(&DATABASE_ID.to_be_bytes())
            }
            _ => {
                // The checksum has a fixed width, so all stamps of a kind are equally long.
                let (body, stamp) =
                    bytes.split_at(bytes.len().saturating_sub(self.stamp(b"").len()));
                stamp == self.stamp(body).as_bytes()
            }
        }
    }
}
