//! Compares messages and files with those recorded from real Kafka 3.9.0 and 4.1.0 clusters.
//! Scenarios test the behaviour of the quorum.

use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::protocol::{Decodable, Encodable};
use kafka_wire::codec::{Codec, Encoding};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::quorum::*;

use super::batch::{EncodedBatch, OffsetAndEpoch, data_batch};
use super::control_record::{ControlRecord, control_batch, read_voters};
use super::messages::*;
use super::quorum_state_store::ElectionState;
use super::snapshot::RaftSnapshot;
use super::voter_set::{VoterNode, VoterSet};

macro_rules! recorded {
    ($name:literal) => {
        Bytes::from_static(include_bytes!(concat!("../../tests/recorded/", $name)))
    };
}

/// Requests with their responses.
fn recorded_frames() -> Vec<[Bytes; 2]> {
    let files =
        [recorded!("quorum-requests-3.9.0.jsonl"), recorded!("quorum-requests-4.1.0.jsonl")];
    let frames = |line: &str| {
        let json: serde_json::Value = line.parse().expect("JSON");
        ["request", "response"].map(|key| {
            let hex = json[key].as_str().expect("a frame");
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal");
            (0..hex.len()).step_by(2).map(byte).collect()
        })
    };
    String::from_utf8_lossy(&files.concat()).lines().map(frames).collect()
}

/// Decodes a request and its response, and encodes them again.
fn recode(frames: &[Bytes; 2]) -> Option<[Bytes; 2]> {
    fn recode_as<Q: Codec, R: Codec>([request, response]: &[Bytes; 2]) -> Option<[Bytes; 2]> {
        let (header, mut body) = read_request(request.clone())?;
        let client_id = str::from_utf8(request.get(10..10 + usize::from(request[9]))?).ok()?;
        let request = header.request(client_id, &Q::read(&mut body)?);
        let response = header.response(&R::read(&mut header.read_response(response.clone())?)?);
        Some([request.slice(4..), response.slice(4..)])
    }
    let recode = match read_request(frames[0].clone())?.0.api {
        QuorumApi::Fetch => recode_as::<RaftFetchRequest, RaftFetchResponse>,
        QuorumApi::Vote => recode_as::<VoteRequest, VoteResponse>,
        QuorumApi::BeginQuorumEpoch => recode_as::<BeginQuorumEpochRequest, QuorumEpochResponse>,
        QuorumApi::EndQuorumEpoch => recode_as::<EndQuorumEpochRequest, QuorumEpochResponse>,
        _ => recode_as::<DescribeQuorumRequest, DescribeQuorumResponse>,
    };
    recode(frames)
}

#[test]
fn recorded_frames_round_trip() {
    let all = recorded_frames();
    assert_eq!(all.len(), 20);
    for frames in &all {
        assert_eq!(recode(frames).as_ref(), Some(frames));
    }
    let (_, mut body) = read_request(all[15][0].clone()).expect("a request");
    let vote =
        VoteRequest::read(&mut body).and_then(|request| request.partition.0).expect("a vote");
    assert_eq!(
        (vote.replica_id, vote.last_offset, vote.pre_vote),
        (BrokerId(13), Offset(37), true)
    );
    assert_eq!(vote.voter_directory_id.to_string(), "dirid1100000000000000A");
}

#[test]
fn length_fields_are_not_trusted() {
    for frames in recorded_frames() {
        for (side, frame) in frames.iter().enumerate() {
            for at in 0..frame.len() {
                let mut damaged = frames.clone();
                damaged[side] = frame.slice(..at);
                assert_eq!(recode(&damaged), None);
                let largest_length = [0xff, 0xff, 0xff, 0xff, 0x0f];
                damaged[side] = [&frame[..at], &largest_length, &frame[at + 1..]].concat().into();
                recode(&damaged);
            }
        }
    }
}

/// No recording has these messages, so the generated code of `kafka_protocol` is the reference.
#[test]
fn unrecorded_messages_follow_their_schemas() {
    fn decoded<T: Decodable + Encodable>(message: &impl Codec, version: i16) -> T {
        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        message.write(&mut ours, Encoding::flexible(version));
        let decoded =
            T::decode(&mut Bytes::from(ours.clone()), version).expect("the recorded data is valid");
        decoded.encode(&mut theirs, version).expect("the message was decoded");
        assert_eq!(ours, theirs);
        decoded
    }
    let partition = FetchSnapshotPartition { position: 7, ..Default::default() };
    let partition = MetadataPartition(Some(partition));
    let request = FetchSnapshotRequest { partition, ..Default::default() };
    assert_eq!(decoded::<m::FetchSnapshotRequest>(&request, 1).topics[0].partitions[0].position, 7);
    let partition = MetadataPartition(Some(FetchSnapshotResult { size: 9, ..Default::default() }));
    let response = FetchSnapshotResponse { partition, ..Default::default() };
    assert_eq!(decoded::<m::FetchSnapshotResponse>(&response, 1).topics[0].partitions[0].size, 9);
    let add = AddRaftVoterRequest { voter_id: BrokerId(4), ..Default::default() };
    assert_eq!(decoded::<m::AddRaftVoterRequest>(&add, 0).voter_id, 4);
    decoded::<m::RemoveRaftVoterRequest>(&RemoveRaftVoterRequest::default(), 0);
    decoded::<m::AddRaftVoterResponse>(&RaftVoterResponse::default(), 0);
}

fn recorded_voters() -> VoterSet {
    let voter = |id| {
        let directory_id = Uuid::parse(&format!("dirid{id}00000000000000A")).expect("an id");
        VoterNode::new(BrokerId(id), directory_id, &format!("127.0.0.1:198{id}"))
    };
    VoterSet::new([11, 12, 13].map(voter).into())
}

#[test]
fn batches_are_written_as_in_the_recorded_log() {
    let mut log = recorded!("metadata-4.1.0.log");
    let voters = recorded_voters();
    let first = EncodedBatch::split_from(&mut log).expect("a batch");
    let records = [
        ControlRecord::leader_change(BrokerId(12), &voters, &[BrokerId(12), BrokerId(11)]),
        ControlRecord::kraft_version(),
        ControlRecord::voters(&voters, "CONTROLLER"),
    ];
    let built = control_batch(&records, first.header.max_timestamp);
    assert_eq!(EncodedBatch::at(built, Offset::ZERO, LeaderEpoch(1)).bytes, first.bytes);
    assert!(read_voters(&first) == Some((Offset(2), voters)));
    while !log.is_empty() {
        let recorded = EncodedBatch::split_from(&mut log).expect("a batch");
        let batch = recorded.decode();
        if !batch.records.is_empty() {
            let built = data_batch(&batch.records, batch.timestamp);
            assert_eq!(
                EncodedBatch::at(built, batch.base_offset, batch.epoch).bytes,
                recorded.bytes
            );
        }
    }
}

#[test]
fn quorum_state_is_written_as_recorded() {
    for (file, static_voters) in [
        (recorded!("quorum-state-3.9.0.json"), Some(&recorded_voters())),
        (recorded!("quorum-state-4.1.0.json"), None),
    ] {
        let election = ElectionState::from_json(&file).expect("the recorded data is valid");
        assert_eq!((election.leader, election.voted), (Some(BrokerId(11)), None));
        assert_eq!(election.to_json(static_voters), file);
    }
}

#[test]
fn only_a_complete_snapshot_is_read() {
    let id = OffsetAndEpoch { epoch: LeaderEpoch(2), offset: Offset(40) };
    let written = RaftSnapshot::new(id, 5, Some(recorded_voters()), "CONTROLLER", vec!["a".into()]);
    assert_eq!(written.path(""), "/00000000000000000040-0000000002.checkpoint");
    let read = RaftSnapshot::read(id, written.bytes.clone()).expect("the snapshot is complete");
    assert!((read.timestamp, read.voters, read.records) == (5, written.voters, written.records));
    for length in 0..written.bytes.len() {
        assert!(RaftSnapshot::read(id, written.bytes.slice(..length)).is_none());
    }
}
