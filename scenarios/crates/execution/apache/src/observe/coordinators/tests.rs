//! Replays fixed records of the offsets topic.

use broker::coordinator_records::GroupRecord;
use broker::event::{BrokerEvent, GroupEvent};
use bytes::Bytes;
use cluster::Version;
use history::NodeEvent;
use kafka_wire::id::TransactionResult::{Abort, Commit};
use kafka_wire::id::{LeaderEpoch, ProducerIdAndEpoch, TopicPartition};
use kafka_wire::record_batch::{EndTransactionMarker, Record, build_batch, in_transaction};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, Instant};
use process::Activity;

use super::CoordinatorObserver;
use super::group_log::GroupLog;
use super::groups::OffsetFetch;
use super::internal_log::valid_batches;
use crate::observe::test_node::TestNode;

const PRODUCER: ProducerIdAndEpoch = ProducerIdAndEpoch { id: 1, epoch: 0 };

fn commit(offset: Option<i64>) -> Bytes {
    let partition = TopicPartition::new("t", 0);
    let record = GroupRecord::Offset { group: "g".to_owned(), partition, value: None }.to_record(0);
    let value = offset.map(|offset| [&[0, 4][..], &offset.to_be_bytes()].concat().into());
    build_batch(&[Record { value, ..record }])
}

fn loaded_offset(batches: &[&[u8]]) -> Option<i64> {
    let mut log = GroupLog::default();
    for (header, batch) in valid_batches(&batches.concat().into()) {
        log.apply(&header, &batch).expect("the records are valid");
    }
    log.groups().flat_map(|group| group.offsets).map(|(_, offset)| offset.0).next()
}

#[test]
fn only_a_commit_marker_makes_a_transactional_offset_count() {
    let first = commit(Some(3));
    let second = in_transaction(&commit(Some(9)), PRODUCER, 0);
    let marker = |result| {
        EndTransactionMarker { result, coordinator_epoch: LeaderEpoch(0) }.to_batch(PRODUCER, 0)
    };
    assert_eq!(loaded_offset(&[&first, &second]), Some(3));
    assert_eq!(loaded_offset(&[&first, &second, &marker(Abort), &marker(Commit)]), Some(3));
    assert_eq!(loaded_offset(&[&first, &second, &marker(Commit)]), Some(9));
}

#[test]
fn an_offset_that_the_log_has_lost_is_not_loaded() {
    let torn = &commit(Some(9))[..70];
    assert_eq!(loaded_offset(&[&commit(Some(3)), torn]), Some(3));
    assert_eq!(loaded_offset(&[&commit(Some(3)), &commit(None)]), None);
}

#[test]
fn a_batch_that_the_cleaner_rewrote_is_not_a_new_commit() {
    let settings = "zookeeper.connect=zk:2181 broker.id=1";
    let mut broker =
        TestNode::<CoordinatorObserver>::kafka(KafkaRelease::LAST_WITH_ZOOKEEPER, settings);
    broker.observe(&Activity::Started);
    for (suffix, committed, gaps) in [(".cleaned", 3, 0), ("", 3, 0), ("", 4, 1)] {
        let path = format!("/kafka/__consumer_offsets-0/00000000000000000000.log{suffix}");
        broker.observe(&Activity::Wrote { path, offset: 0, bytes: commit(Some(committed)) });
        assert_eq!(broker.gaps.len(), gaps);
    }
}

#[test]
fn only_an_unstable_read_from_a_new_java_coordinator_may_miss_a_commit() {
    let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
    let (scala, java) = (Version::exact([3, 9, 1]), Version::exact([4, 4, 0]));
    let new = OffsetFetch {
        received_at: at(9),
        requires_stable: false,
        loaded_at: Some(at(5)),
        committed_at: None,
    };
    assert!(!new.must_return_last_commit(java));
    assert!(!OffsetFetch { committed_at: Some(at(2)), ..new }.must_return_last_commit(java));

    assert!(new.must_return_last_commit(scala));
    assert!(OffsetFetch { requires_stable: true, ..new }.must_return_last_commit(java));
    assert!(OffsetFetch { committed_at: Some(at(7)), ..new }.must_return_last_commit(java));
}

#[test]
fn a_producer_is_fenced_even_if_the_new_epoch_is_not_stored() {
    let settings = "zookeeper.connect=zk:2181 broker.id=1";
    let mut broker =
        TestNode::<CoordinatorObserver>::kafka(KafkaRelease::LAST_WITH_ZOOKEEPER, settings);
    broker.observe(&Activity::Started);
    let line = "[main] WARN kafka.coordinator.transaction.TransactionCoordinator - epoch fence \
                transition for producer shop to the transaction log";
    assert!(
        broker.observe(&Activity::Logged(line.to_owned())).is_empty() && broker.gaps.is_empty()
    );
    let events = broker.observe(&Activity::Logged(format!("{line}. It was increased to 7 but")));
    assert!(matches!(
        events[..],
        [NodeEvent::Broker(BrokerEvent::ProducerFenced { epoch: 7, .. })]
    ));
}

#[test]
fn the_session_of_a_streams_member_expires_like_that_of_a_consumer() {
    let settings = "zookeeper.connect=zk:2181 broker.id=1";
    let mut broker =
        TestNode::<CoordinatorObserver>::kafka(KafkaRelease::LAST_WITH_ZOOKEEPER, settings);
    broker.observe(&Activity::Started);
    for member in ["Member", "Streams member"] {
        let line = format!(
            "[main] INFO org.apache.kafka.coordinator.group.GroupMetadataManager - [GroupId count] \
             {member} m1 fenced from the group because the member session expired."
        );
        let events = broker.observe(&Activity::Logged(line));
        let [NodeEvent::Broker(BrokerEvent::Group(_, event))] = &events[..] else {
            panic!("{member}: {events:?}");
        };
        assert_eq!(*event, GroupEvent::MemberExpired("m1".into()));
    }
}
