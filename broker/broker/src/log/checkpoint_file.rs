//! Checkpoint files: small text files with one entry per line, which are always replaced as a
//! whole.
//!
//! Each file starts with a version and the number of entries. A corrupt file is treated as empty.

use std::fmt::Write as _;

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition};
use machine::{AtomicFileWrite, AtomicWriteState, DiskError, Input, Ticket};

use crate::event::{BrokerContext, BrokerEvent};

/// The first line of every checkpoint.
const VERSION: &str = "0";

pub(super) fn format_lines(lines: impl ExactSizeIterator<Item = impl std::fmt::Display>) -> Bytes {
    let mut text = format!("{VERSION}\n{}\n", lines.len());
    for line in lines {
        writeln!(text, "{line}").expect("writing to a string cannot fail");
    }
    text.into()
}

/// The entries of a checkpoint, `None` if it is corrupt.
pub(super) fn parse_lines<T>(text: &[u8], parse: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let mut lines = std::str::from_utf8(text).ok()?.lines();
    if lines.next()? != VERSION {
        return None;
    }
    let count: usize = lines.next()?.trim().parse().ok()?;
    let entries: Vec<T> = lines.map(parse).collect::<Option<_>>()?;
    (entries.len() == count).then_some(entries)
}

/// Formats an offset checkpoint as `topic partition offset` lines. This runs for thousands of
/// partitions every few seconds, so it avoids the overhead of `format!`.
pub(super) fn format_offsets(offsets: &[(TopicPartition, Offset)]) -> Bytes {
    let mut text = format!("{VERSION}\n{}\n", offsets.len());
    let mut digits = itoa::Buffer::new();
    for (of, offset) in offsets {
        text.push_str(&of.topic);
        text.push(' ');
        text.push_str(digits.format(of.partition));
        text.push(' ');
        text.push_str(digits.format(offset.0));
        text.push('\n');
    }
    text.into()
}

/// The offsets in a checkpoint; empty if it is corrupt.
pub(super) fn parse_offsets(text: &[u8]) -> Vec<(TopicPartition, Offset)> {
    let parse_entry = |line: &str| {
        let mut words = line.split_whitespace();
        let topic = words.next()?;
        let partition = words.next()?;
        let offset = words.next()?;
        let partition = TopicPartition::new(topic, partition.parse().ok()?);
        words.next().is_none().then_some((partition, Offset(offset.parse().ok()?)))
    };
    parse_lines(text, parse_entry).unwrap_or_default()
}

/// A file that is replaced repeatedly. While a replacement is in progress, only the most recent
/// pending content is kept.
#[derive(Clone, Debug)]
pub(super) struct CheckpointFile {
    path: String,
    syncs_directory: bool,
    in_progress: Option<(AtomicFileWrite, Option<BrokerEvent>)>,
    queued: Option<(Bytes, Option<BrokerEvent>)>,
}

impl CheckpointFile {
    pub fn new(path: String) -> Self {
        Self { path, syncs_directory: false, in_progress: None, queued: None }
    }

    /// Makes later replacements durable once they are complete. Kafka always does that
    /// (`Utils.atomicMoveWithFallback`). The model leaves it to the disk's next sync, except where
    /// recovery could not repair an outdated file.
    pub fn sync_renames(&mut self) {
        self.syncs_directory = true;
    }

    /// Replaces the content. `event` is emitted when the new content is in place. After an error,
    /// the old content remains.
    pub fn replace(
        &mut self,
        content: Bytes,
        event: Option<BrokerEvent>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        self.queued = Some((content, event));
        self.advance(None, cx)
    }

    /// Handles an input, which may be the disk response that the replacement is waiting for.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.advance(Some(input), cx)
    }

    pub fn is_idle(&self) -> bool {
        self.in_progress.is_none() && self.queued.is_none()
    }

    /// The ticket of the disk operation that the replacement is waiting for.
    pub fn ticket(&self) -> Option<Ticket> {
        match self.in_progress.as_ref()?.0.state() {
            AtomicWriteState::Blocked(ticket)
            | AtomicWriteState::Syncing(ticket)
            | AtomicWriteState::SyncingDirectory(ticket) => Some(ticket),
            _ => None,
        }
    }

    fn advance(
        &mut self,
        mut input: Option<&Input>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        loop {
            let (mut write, event) = match (self.in_progress.take(), self.queued.take()) {
                (Some(running), next) => {
                    self.queued = next;
                    running
                }
                (None, Some((content, event))) => {
                    (AtomicFileWrite::new(self.path.clone(), content, self.syncs_directory), event)
                }
                (None, None) => return Ok(()),
            };
            let state = match input.take() {
                Some(input) => write.handle(input, cx),
                None => write.advance(cx),
            };
            match state {
                AtomicWriteState::Done => event.into_iter().for_each(|event| cx.emit(event)),
                AtomicWriteState::Failed(error) => return Err(error),
                _ => {
                    self.in_progress = Some((write, event));
                    return Ok(());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_checkpoint_has_one_line_per_partition() {
        let entries = [
            (TopicPartition::new("t05aall", 0), Offset(18914)),
            (TopicPartition::new("t10", 0), Offset(11)),
        ];
        let text = format_offsets(&entries);
        assert_eq!(text, "0\n2\nt05aall 0 18914\nt10 0 11\n");
        assert_eq!(parse_offsets(&text), entries);
        assert_eq!(format_offsets(&[]), "0\n0\n");
    }

    proptest! {
        #[test]
        fn a_corrupt_checkpoint_is_treated_as_empty(text in "[ 0-9a-z\n]{0,40}") {
            let count = text.lines().count();
            let read = parse_offsets(text.as_bytes());
            prop_assert!(read.is_empty() || read.len() == count - 2);
        }
    }
}
