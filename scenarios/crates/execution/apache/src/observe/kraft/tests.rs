//! Feeds the observer the activity of an imaginary controller.

use broker::event::BrokerEvent;
use history::NodeEvent;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset};
use kafka_wire::messages::AlterPartitionRequest;
use kafka_wire::messages::alter_partition_request::{PartitionData, TopicData};
use kafka_wire::record_batch::BatchBuilder;
use kafka_wire::release::table;
use kraft::controller::{ControllerEvent, MetadataChange};
use kraft::metadata::{
    EmptyRecord, MetadataRecord, PartitionChangeRecord, PartitionRegistration, TopicRecord,
};
use kraft::raft::{EncodedBatch, OffsetAndEpoch, RaftEvent};
use machine::DiskContents;
use process::Activity;

use super::KRaftObserver;
use super::metadata_changes::MetadataReplay;
use crate::observe::test_node::TestNode;

const SEGMENT: &str = "/data/__cluster_metadata-0/00000000000000000000.log";

type FakeController = TestNode<KRaftObserver>;

impl FakeController {
    fn leader() -> Self {
        let mut controller = Self::kafka(
            table::V4_2,
            "process.roles=controller node.id=1 listeners=CONTROLLER://a:9093 log.dirs=/data \
             controller.listener.names=CONTROLLER controller.quorum.voters=1@a:9093,2@b:9093",
        );
        let state = br#"{"leaderId":1,"leaderEpoch":1,"votedId":-1}"#;
        controller.files.0.insert("/data/__cluster_metadata-0/quorum-state", state.to_vec());
        controller.act(Activity::Started);
        controller.log("Completed transition to Leader(epoch=1) from null");
        controller
    }

    fn act(&mut self, activity: Activity) -> Vec<RaftEvent> {
        let raft_events = self.observe(&activity).into_iter().filter_map(|event| match event {
            NodeEvent::Broker(BrokerEvent::Raft(event)) => Some(event),
            _ => None,
        });
        raft_events.collect()
    }

    fn log(&mut self, text: &str) -> Vec<RaftEvent> {
        self.act(Activity::Logged(format!("[raft] INFO org.apache.kafka.raft.Any - {text}")))
    }

    /// Appends one record, and returns the new size of the segment.
    fn append(&mut self, base_offset: i64, value: &[u8]) -> u64 {
        let mut batch = BatchBuilder::with_capacity(0);
        batch.push(0, None, Some(value));
        let bytes = EncodedBatch::at(batch.finish().0, Offset(base_offset), LeaderEpoch(1)).bytes;
        let offset = self.files.file_len(SEGMENT).unwrap_or(0);
        let size = offset + bytes.len() as u64;
        self.files.0.entry(SEGMENT).or_default().extend_from_slice(&bytes);
        let events = self.act(Activity::Wrote { path: SEGMENT.into(), offset, bytes });
        assert!(matches!(events[..], [RaftEvent::AppendedAsLeader { .. }]), "{events:?}");
        size
    }
}

#[test]
fn an_unflushed_commit_and_its_truncation_are_reported_as_they_happen() {
    let mut leader = FakeController::leader();
    let no_op = MetadataRecord::NoOp(EmptyRecord {}).encode(false);
    let length = leader.append(0, &no_op);
    leader.append(1, &no_op);
    assert_eq!(leader.act(Activity::Synced { path: SEGMENT.into(), length }), []);
    let events = leader.log("Leader high watermark updated to LogOffsetMetadata(offset=2, ...)");
    assert_eq!(events, [RaftEvent::HighWatermarkMoved(Offset(2))]);
    let end = OffsetAndEpoch { epoch: LeaderEpoch(1), offset: Offset(1) };
    let events = leader.act(Activity::Truncated { path: SEGMENT.into(), length });
    assert_eq!(events[0], RaftEvent::Truncated { end });
    assert_eq!(leader.act(Activity::Synced { path: SEGMENT.into(), length }), [RaftEvent::Flushed]);
    assert!(leader.gaps.is_empty());
}

#[test]
fn unknown_records_and_log_formats_are_gaps() {
    let mut leader = FakeController::leader();
    leader.append(0, &[1, 99, 0, 0]);
    leader.log("Leader high watermark updated to LogOffsetMetadata(offset=1, ...)");
    leader.log("Leader high watermark updated to the end");
    leader.log("Completed transition to Witness(epoch=2) from Leader(epoch=1)");
    assert_eq!(leader.gaps.len(), 3, "{:?}", leader.gaps);
}

#[test]
fn an_expansion_is_traced_to_a_stale_request() {
    let both = vec![BrokerId(1), BrokerId(2)];
    let mut metadata = MetadataReplay::default();
    metadata.replay(&MetadataRecord::Topic(TopicRecord::default()));
    metadata.replay(&MetadataRecord::Partition(PartitionRegistration {
        replicas: both.clone(),
        isr: vec![BrokerId(1)],
        partition_epoch: 5,
        ..Default::default()
    }));
    let partition = PartitionData::default().with_new_isr(both.clone()).with_partition_epoch(3);
    let topic = TopicData::default().with_partitions(vec![partition]);
    metadata.isr_requested(&AlterPartitionRequest::default().with_topics(vec![topic]));
    let change = PartitionChangeRecord { isr: Some(both), ..Default::default() };
    assert!(matches!(
        metadata.replay(&MetadataRecord::PartitionChange(change))[0],
        MetadataChange::Event(ControllerEvent::IsrAccepted { partition_epoch: 3, .. })
    ));
}
