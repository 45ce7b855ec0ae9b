//! Snapshots of the metadata log (KIP-630): files of batches between a header and a footer.

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset};

use super::batch::{EncodedBatch, OffsetAndEpoch, data_batch};
use super::control_record::{self, ControlRecord, control_batch};
use super::voter_set::VoterSet;

/// A metadata snapshot. The one at offset 0 is the bootstrap snapshot, which contains only the
/// initial voters.
pub struct RaftSnapshot {
    pub id: OffsetAndEpoch,
    /// The timestamp of the last batch that the snapshot contains, in ms since the Unix epoch.
    pub timestamp: i64,
    /// `None` in a static quorum.
    pub voters: Option<VoterSet>,
    pub records: Vec<Bytes>,
    /// The content of the file.
    pub bytes: Bytes,
}

impl RaftSnapshot {
    pub fn new(
        id: OffsetAndEpoch,
        timestamp: i64,
        voters: Option<VoterSet>,
        listener_name: &str,
        records: Vec<Bytes>,
    ) -> Self {
        let mut header = vec![ControlRecord::snapshot_header(timestamp)];
        if let Some(voters) = &voters {
            header.push(ControlRecord::kraft_version());
            header.push(ControlRecord::voters(voters, listener_name));
        }
        let mut file = Vec::new();
        let mut next_offset = Offset::ZERO;
        let mut append = |built| {
            let batch = EncodedBatch::at(built, next_offset, id.epoch);
            next_offset = batch.end().offset;
            file.extend_from_slice(&batch.bytes);
        };
        append(control_batch(&header, timestamp));
        if !records.is_empty() {
            append(data_batch(&records, timestamp));
        }
        append(control_batch(&[ControlRecord::snapshot_footer()], timestamp));
        Self { id, timestamp, voters, records, bytes: file.into() }
    }

    /// Returns `None` if the file is corrupt or incomplete.
    pub fn read(id: OffsetAndEpoch, bytes: Bytes) -> Option<Self> {
        let mut rest = bytes.clone();
        let mut batch = EncodedBatch::split_from(&mut rest)?;
        let timestamp = control_record::read_snapshot_header(&batch)?.last_contained_log_timestamp;
        let mut voters = None;
        let mut records = Vec::new();
        while !control_record::is_snapshot_footer(&batch) {
            voters = control_record::read_voters(&batch).map(|(_, voters)| voters).or(voters);
            records.extend(batch.decode().records);
            batch = EncodedBatch::split_from(&mut rest)?;
        }
        Some(Self { id, timestamp, voters, records, bytes })
    }

    pub fn path(&self, partition_dir: &str) -> String {
        format!("{partition_dir}/{:020}-{:010}.checkpoint", self.id.offset.0, self.id.epoch.0)
    }

    pub fn id_of(file_name: &str) -> Option<OffsetAndEpoch> {
        let (offset, epoch) = file_name.strip_suffix(".checkpoint")?.split_once('-')?;
        let offset = Offset(offset.parse().ok()?);
        let epoch = LeaderEpoch(epoch.parse().ok()?);
        Some(OffsetAndEpoch { epoch, offset })
    }
}
