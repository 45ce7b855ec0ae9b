//! Feeds the observer the activity of an imaginary controller.

use std::collections::BTreeMap;
use std::rc::Rc;

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::mechanism::Mechanisms;
use bytes::Bytes;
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
use machine::{DiskContents, Instant, WallTime};
use process::Activity;

use super::KRaftObserver;
use super::metadata_changes::MetadataReplay;
use crate::distribution::ExactVersion;
use crate::observe::log_line::LogLine;
use crate::observe::observer::{Observed, Observer, Role};

const SEGMENT: &str = "/data/__cluster_metadata-0/00000000000000000000.log";

#[derive(Default)]
struct Files(BTreeMap<&'static str, Vec<u8>>);

impl DiskContents for Files {
    fn file_len(&self, path: &str) -> Option<u64> {
        Some(self.0.get(path)?.len() as u64)
    }

    fn bytes(&self, path: &str, offset: u64, length: usize) -> Option<Bytes> {
        Some(self.0.get(path)?.iter().skip(offset as usize).take(length).copied().collect())
    }

    fn is_dir(&self, _: &str) -> bool {
        false
    }

    fn entries(&self, path: &str) -> Vec<String> {
        self.0.keys().filter_map(|file| Some(file.strip_prefix(path)?[1..].to_owned())).collect()
    }
}

#[derive(Default)]
struct FakeController {
    observer: KRaftObserver,
    files: Files,
    gaps: Vec<String>,
}

impl FakeController {
    fn leader() -> Self {
        let mut controller = Self::default();
        let state = br#"{"leaderId":1,"leaderEpoch":1,"votedId":-1}"#;
        controller.files.0.insert("/data/__cluster_metadata-0/quorum-state", state.to_vec());
        controller.act(Activity::Started);
        controller.log("Completed transition to Leader(epoch=1) from null");
        controller
    }

    fn act(&mut self, activity: Activity) -> Vec<RaftEvent> {
        let properties = [
            ("process.roles", "controller"),
            ("node.id", "1"),
            ("listeners", "CONTROLLER://a:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@a:9093,2@b:9093"),
            ("log.dirs", "/data"),
        ];
        let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let config =
            KafkaConfig::from_properties(&properties, table::V4_2, Mechanisms::of(table::V4_2));
        let mut events = Vec::new();
        let observed = &mut Observed {
            node: "a",
            role: &Role::Kafka(Rc::new(config.expect("the settings are valid").0)),
            version: ExactVersion([4, 2, 0]),
            now: Instant::ZERO,
            wall_time: WallTime::from_micros(0),
            disk: &self.files,
            events: &mut events,
            gaps: &mut self.gaps,
        };
        self.observer.on_activity(&activity, observed);
        if let Activity::Logged(line) = &activity {
            self.observer.on_log_line(&LogLine::parse(line).expect("a log line"), observed);
        }
        let raft_events = events.into_iter().filter_map(|event| match event {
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
