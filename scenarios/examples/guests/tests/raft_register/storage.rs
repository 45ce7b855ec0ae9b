//! A write-ahead log. Each record is a length, a checksum, and a `Message` whose fields carry the
//! hard state and the new entries.

use protobuf::Message as _;
use raft::prelude::{Entry, HardState, Message};
use raft::storage::MemStorage;
use rehearsal::guest::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{Result, SERVERS};

pub struct Log {
    pub memory: MemStorage,
    file: File,
    syncs: bool,
}

impl Log {
    pub async fn recover(syncs: bool) -> Result<Self> {
        let mut file = File::options().read(true).append(true).create(true).open("wal").await?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).await?;

        let log = Self { memory: MemStorage::new_with_conf_state((SERVERS, [])), file, syncs };
        let mut rest = &bytes[..];
        while let Some((record, after)) = split_record(rest) {
            log.apply(&Message::parse_from_bytes(record)?)?;
            rest = after;
        }
        log.file.set_len((bytes.len() - rest.len()) as u64).await?;
        // After a kill, the last record may only be in the page cache.
        log.sync().await?;
        Ok(log)
    }

    pub async fn save(&mut self, state: HardState, entries: &[Entry]) -> Result<()> {
        let HardState { term, vote, commit, .. } = state;
        let record = Message { term, to: vote, commit, entries: entries.into(), ..Message::new() };
        let bytes = record.write_to_bytes()?;
        let header = [bytes.len() as u32, !crc32fast::hash(&bytes)].map(u32::to_be_bytes);
        self.file.write_all(&[header.as_flattened(), &bytes].concat()).await?;
        self.file.flush().await?;
        self.sync().await?;
        self.apply(&record)
    }

    async fn sync(&self) -> Result<()> {
        if self.syncs {
            self.file.sync_all().await?;
        }
        Ok(())
    }

    fn apply(&self, record: &Message) -> Result<()> {
        let Message { term, to: vote, commit, .. } = *record;
        let mut memory = self.memory.wl();
        memory.set_hardstate(HardState { term, vote, commit, ..HardState::new() });
        Ok(memory.append(&record.entries)?)
    }
}

/// Returns `None` at the end of the log or at a torn write.
fn split_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let (record, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    // The checksum is inverted, so that a run of zeros is not a valid record.
    if !crc32fast::hash(record) == u32::from_be_bytes(*checksum) {
        Some((record, rest))
    } else {
        None
    }
}
