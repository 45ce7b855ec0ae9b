//! The control records that the Raft layer writes to logs and snapshots. Each starts with a version
//! number.

use bytes::Bytes;
use kafka_wire::codec::{Codec, Encoding, Reader};
use kafka_wire::id::{BrokerId, Offset, Uuid};
use kafka_wire::message_structs;
use kafka_wire::quorum::QuorumListener;
use kafka_wire::record_batch::{self, BatchBuilder};

use super::batch::EncodedBatch;
use super::voter_set::{VoterNode, VoterSet};

/// `ControlRecordType`
const LEADER_CHANGE: u8 = 2;
const SNAPSHOT_HEADER: u8 = 3;
const SNAPSHOT_FOOTER: u8 = 4;
const KRAFT_VERSION: u8 = 5;
const KRAFT_VOTERS: u8 = 6;

message_structs! {
    struct LeaderChangeMessage {
        version: i16,
        leader_id: BrokerId,
        voters: Vec<LeaderChangeVoter>,
        granting_voters: Vec<LeaderChangeVoter>,
    }

    struct LeaderChangeVoter {
        id: BrokerId,
    }

    struct SnapshotHeaderRecord {
        version: i16,
        last_contained_log_timestamp: i64,
    }

    struct SnapshotFooterRecord {
        version: i16,
    }

    struct KRaftVersionRecord {
        version: i16,
        kraft_version: i16 = 1,
    }

    struct VotersRecord {
        version: i16,
        voters: Vec<RecordedVoter>,
    }

    struct RecordedVoter {
        id: BrokerId,
        directory_id: Uuid,
        endpoints: Vec<QuorumListener>,
        kraft_versions: KRaftVersionFeature,
    }

    struct KRaftVersionFeature {
        min_supported_version: i16,
        max_supported_version: i16 = 1,
    }
}

pub struct ControlRecord {
    record_type: u8,
    value: Vec<u8>,
}

impl ControlRecord {
    fn new(record_type: u8, message: &impl Codec) -> Self {
        let mut value = Vec::new();
        message.write(&mut value, Encoding::flexible(0));
        Self { record_type, value }
    }

    pub fn leader_change(leader_id: BrokerId, voters: &VoterSet, granting: &[BrokerId]) -> Self {
        let voters: Vec<_> = voters.ids().into_iter().map(|id| LeaderChangeVoter { id }).collect();
        let mut granting_voters = voters.clone();
        granting_voters.retain(|voter| granting.contains(&voter.id));
        let message = LeaderChangeMessage { version: 0, leader_id, voters, granting_voters };
        Self::new(LEADER_CHANGE, &message)
    }

    pub fn snapshot_header(last_contained_log_timestamp: i64) -> Self {
        let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp };
        Self::new(SNAPSHOT_HEADER, &header)
    }

    pub fn snapshot_footer() -> Self {
        Self::new(SNAPSHOT_FOOTER, &SnapshotFooterRecord::default())
    }

    /// The record that sets `kraft.version` to 1, after which the voter set is stored in the log.
    pub fn kraft_version() -> Self {
        Self::new(KRAFT_VERSION, &KRaftVersionRecord::default())
    }

    pub fn voters(voters: &VoterSet, listener_name: &str) -> Self {
        let voters = voters.nodes().iter().map(|voter| RecordedVoter {
            id: voter.key.id,
            directory_id: voter.key.directory_id,
            endpoints: vec![QuorumListener::new(listener_name, &voter.address)],
            kraft_versions: KRaftVersionFeature::default(),
        });
        Self::new(KRAFT_VOTERS, &VotersRecord { version: 0, voters: voters.collect() })
    }
}

pub fn control_batch(records: &[ControlRecord], timestamp: i64) -> Bytes {
    let mut batch = BatchBuilder::with_capacity(0);
    for ControlRecord { record_type, value } in records {
        batch.push(timestamp, Some(&[0, 0, 0, *record_type]), Some(value));
    }
    record_batch::as_control(&batch.finish().0)
}

fn find(batch: &EncodedBatch, record_type: u8) -> Option<(Offset, Reader)> {
    let mut records = batch.header.is_control().then(|| batch.records())?;
    let key = [0, 0, 0, record_type];
    let (offset, record) = records.find(|(_, record)| record.key.as_deref() == Some(&key))?;
    Some((offset, Reader::new(record.value?, Encoding::flexible(0))))
}

/// The voter set in a batch, with the offset of its record.
pub fn read_voters(batch: &EncodedBatch) -> Option<(Offset, VoterSet)> {
    let (offset, mut reader) = find(batch, KRAFT_VOTERS)?;
    let voters = VotersRecord::read(&mut reader)?.voters.into_iter().map(|voter| {
        let address = voter.endpoints.first().map(QuorumListener::address).unwrap_or_default();
        VoterNode::new(voter.id, voter.directory_id, &address)
    });
    Some((offset, VoterSet::new(voters.collect())))
}

pub fn read_snapshot_header(batch: &EncodedBatch) -> Option<SnapshotHeaderRecord> {
    SnapshotHeaderRecord::read(&mut find(batch, SNAPSHOT_HEADER)?.1)
}

pub fn is_snapshot_footer(batch: &EncodedBatch) -> bool {
    find(batch, SNAPSHOT_FOOTER).is_some()
}
