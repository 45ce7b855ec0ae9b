//! Each clause of the model, with an answer that Kafka may give and one that it may not.

use std::sync::Arc;

use bytes::Bytes;
use kafka_client::Command;
use kafka_client::cluster_contents::{
    ClusterContents, FetchedBatch, FetchedLog, KeyedRecord, PartitionInfo, Visibility,
};
use kafka_client::event::{AdminCommandResult, KafkaClientEvent, OffsetCommit, RequestFailure};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{BrokerId, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::record_batch::{Record, RecordBatchHeader, build_batch};
use machine::{Duration, Instant, SortedMap};

use crate::{ClientId, KafkaModel, ServerProperties};

const TOOL: ClientId = ClientId(0);
const CLIENT: ClientId = ClientId(1);
const HOUR_MS: i64 = 3_600_000;

/// A model, and what a cluster with one topic `t` and one group `g` would answer to a read-back.
struct Story {
    model: KafkaModel,
    now: Instant,
    contents: ClusterContents,
    batches_sent: u64,
}

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

fn strings(pairs: &[(&str, &str)]) -> SortedMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

impl Story {
    /// The topic has one partition on three brokers, and these configs.
    fn new(config: &[(&str, &str)]) -> Self {
        let model = KafkaModel::new(ServerProperties(vec![SortedMap::new()]));
        let contents = ClusterContents { has_all_groups: true, ..ClusterContents::default() };
        let mut story = Self { model, now: Instant::ZERO, contents, batches_sent: 0 };
        story.succeed(Command::CreateTopic {
            topic: "t".into(),
            partitions: 1,
            replication_factor: 3,
            assignment: SortedMap::new(),
            config: strings(config),
        });
        story.describe(&[&[1, 2, 3]]);
        story.contents.configs.insert("t".into(), strings(config));
        let log = FetchedLog { start: Offset::ZERO, end: Offset::ZERO, batches: Vec::new() };
        story.contents.logs.insert(partition(), log);
        story
    }

    fn observe(&mut self, client: ClientId, event: &KafkaClientEvent) -> String {
        self.now += Duration::from_millis(1);
        let findings = self.model.observe(self.now, client, event);
        findings
            .into_iter()
            .map(|finding| finding.message.to_string())
            .collect::<Vec<_>>()
            .join("; ")
    }

    fn request(&mut self, command: Command) {
        let id = "step".into();
        let command = command.into();
        self.observe(TOOL, &KafkaClientEvent::AdminCommandStarted { id, command });
    }

    fn succeed(&mut self, command: Command) {
        self.request(command);
        let result = AdminCommandResult { exit_code: 0, output: "".into(), exception: None };
        self.observe(TOOL, &KafkaClientEvent::AdminCommandFinished { id: "step".into(), result });
    }

    /// The findings of a read-back.
    fn read_back(&mut self) -> String {
        self.request(Command::ReadBack);
        self.observe(TOOL, &KafkaClientEvent::ReadBack(Arc::new(self.contents.clone())))
    }

    #[track_caller]
    fn assert_accepted(&mut self) {
        assert_eq!(self.read_back(), "");
    }

    #[track_caller]
    fn assert_finds(&mut self, text: &str) {
        let found = self.read_back();
        assert!(found.contains(text), "found {found:?}");
    }

    /// Sets the replicas of each partition, all in sync.
    fn describe(&mut self, partitions: &[&[i32]]) {
        let partitions = (0..).zip(partitions).map(|(number, ids)| {
            let replicas: Vec<_> = ids.iter().copied().map(BrokerId).collect();
            PartitionInfo { number, leader: replicas[0], isr: replicas.clone(), replicas }
        });
        self.contents.topics.insert(BrokerId(1), [("t".into(), partitions.collect())].into());
    }

    fn log(&mut self) -> &mut FetchedLog {
        self.contents.logs.get_mut(&partition()).expect("it was created")
    }

    /// Sends one record with timestamp 0. It is appended, but not acknowledged.
    fn send(&mut self, key: Option<&'static str>, value: Option<&'static str>) -> Offset {
        let key = key.map(Bytes::from);
        let value = value.map(Bytes::from);
        let bytes = build_batch(&[Record { timestamp: 0, key, value }]);
        let header = RecordBatchHeader::read(&bytes).expect("it is valid");
        let base = self.log().end;
        let crc = header.crc;
        let mut keyed_records = KeyedRecord::all_of(&header, &bytes);
        keyed_records.iter_mut().for_each(|record| record.offset = base);
        self.log().batches.push(FetchedBatch {
            base,
            last: base,
            crc,
            is_valid: true,
            records: 1,
            bytes: bytes.clone(),
            visibility: Visibility::Committed,
            keyed_records,
        });
        self.log().end.0 += 1;
        self.batches_sent += 1;
        let partition = partition();
        let batch = self.batches_sent;
        self.observe(
            CLIENT,
            &KafkaClientEvent::Produced { partition, batch, records: 1, crc, bytes },
        );
        base
    }

    fn write(&mut self, key: Option<&'static str>, value: Option<&'static str>) {
        let acknowledged = KafkaClientEvent::Acknowledged {
            base: self.send(key, value),
            partition: partition(),
            batch: self.batches_sent,
            records: 1,
            crc: 0,
            acks: -1,
            idempotent: false,
        };
        self.observe(CLIENT, &acknowledged);
    }

    fn remove(&mut self, offset: i64) {
        self.log().batches.retain(|batch| batch.base.0 != offset);
    }

    fn send_commit(&mut self, offset: i64, is_transactional: bool) {
        let offsets = vec![(partition(), Offset(offset))];
        let commit = OffsetCommit { group: "g".into(), generation: 1, is_transactional, offsets };
        self.observe(CLIENT, &KafkaClientEvent::CommitSent(commit.into()));
    }

    fn commit(&mut self, offset: i64) {
        self.send_commit(offset, false);
        self.observe(CLIENT, &KafkaClientEvent::CommitAcknowledged);
    }

    fn store_offset(&mut self, offset: i64) {
        self.contents.offsets.insert("g".into(), [(partition(), Offset(offset))].into());
    }

    fn fetch_offset(&mut self, offset: Offset) -> String {
        self.observe(CLIENT, &KafkaClientEvent::JoinGroupSent { to: BrokerId(1) });
        let group = "g".into();
        let partition = partition();
        self.observe(CLIENT, &KafkaClientEvent::OffsetFetched { group, partition, offset })
    }

    fn begin_transactions(&mut self) {
        let transactional_id = "id".into();
        let producer = ProducerIdAndEpoch::NONE;
        self.observe(
            CLIENT,
            &KafkaClientEvent::TransactionsInitialized { transactional_id, producer },
        );
    }

    fn end_transaction(&mut self, result: TransactionResult) {
        self.observe(CLIENT, &KafkaClientEvent::TransactionEnding { result });
        self.observe(CLIENT, &KafkaClientEvent::TransactionEnded { result, next: None });
    }

    fn append_marker(&mut self) {
        let base = self.log().end;
        self.log().batches.push(FetchedBatch {
            base,
            last: base,
            crc: 0,
            is_valid: true,
            records: 1,
            bytes: Bytes::new(),
            visibility: Visibility::Marker,
            keyed_records: Vec::new(),
        });
        self.log().end.0 += 1;
    }

    /// Writes the output for one input, and commits the offset after it in the same transaction.
    fn process(&mut self, input: i64, result: TransactionResult) {
        let source = partition();
        let to = partition();
        let number = self.batches_sent + 1;
        let offset = Offset(input);
        self.observe(CLIENT, &KafkaClientEvent::Processed { source, offset, to, number });
        self.write(None, Some("output"));
        self.send_commit(input + 1, true);
        self.end_transaction(result);
        if result == TransactionResult::Abort {
            self.log().batches.last_mut().expect("it was written").visibility = Visibility::Aborted;
        }
    }
}

fn reassignment(target: Option<Vec<i32>>) -> Command {
    Command::ReassignPartitions {
        topic: "t".into(),
        replicas: [(0, target)].into(),
        is_admin_client: false,
        throttle: None,
    }
}

#[test]
fn a_created_partition_has_its_replication_factor() {
    let mut story = Story::new(&[]);
    story.assert_accepted();
    for wrong in [&[1, 2][..], &[1, 2, 2], &[1, 2, 3, 4]] {
        story.describe(&[wrong]);
        story.assert_finds("t-0 has a replication factor of");
    }
}

#[test]
fn an_added_partition_has_as_many_replicas_as_the_first() {
    let mut story = Story::new(&[]);
    story.succeed(Command::AddPartitions { topic: "t".into(), partitions: 2 });
    story.assert_finds("t has 1 partitions instead of 2");
    story.describe(&[&[1, 2, 3], &[2]]);
    story.assert_finds("t-1 has a replication factor of 1 instead of 3");
    story.describe(&[&[1, 2, 3], &[2, 3, 1]]);
    story.assert_accepted();
}

#[test]
fn a_request_without_an_answer_may_have_taken_effect_or_not() {
    let mut story = Story::new(&[]);
    story.request(Command::AddPartitions { topic: "t".into(), partitions: 2 });
    story.assert_accepted();
    story.describe(&[&[1, 2, 3], &[2, 3, 1]]);
    story.assert_accepted();
    story.describe(&[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]);
    story.assert_finds("t has 3 partitions");
}

#[test]
fn a_reassignment_ends_on_its_target_and_a_cancelled_one_where_it_began() {
    let mut story = Story::new(&[]);
    story.succeed(reassignment(Some(vec![2, 3, 4])));
    story.assert_finds("t-0 is on [1,2,3], although it was reassigned to [2,3,4]");
    story.describe(&[&[2, 3]]);
    story.assert_finds("replication factor of 2 instead of 3");
    story.describe(&[&[2, 3, 4]]);
    story.assert_accepted();
    story.succeed(reassignment(None));
    story.describe(&[&[1, 2, 3, 4]]);
    story.assert_finds("replication factor of 4 instead of 3");
    story.describe(&[&[1, 2, 3]]);
    story.assert_accepted();
}

#[test]
fn a_partition_spans_the_racks_that_the_others_use() {
    let mut story = Story::new(&[]);
    story.model = KafkaModel::new(ServerProperties(vec![SortedMap::new()]));
    story.succeed(Command::CreateTopic {
        topic: "t".into(),
        partitions: 2,
        replication_factor: 2,
        assignment: SortedMap::new(),
        config: SortedMap::new(),
    });
    let racks = [(1, "a"), (2, "a"), (3, "b")];
    story.contents.racks = racks.map(|(id, rack)| (BrokerId(id), rack.to_owned())).into();
    story.describe(&[&[1, 3], &[3, 2]]);
    story.assert_accepted();
    story.describe(&[&[1, 3], &[1, 2]]);
    story.assert_finds("t-1 is in 1 racks instead of 2");
}

#[test]
fn a_topic_exists_from_its_creation_to_its_deletion() {
    let mut story = Story::new(&[]);
    story.write(None, Some("old"));
    let described = story.contents.topics.insert(BrokerId(1), SortedMap::new());
    story.assert_finds("t does not exist, although its creation has succeeded");
    story.succeed(Command::DeleteTopic { topic: "t".into() });
    story.assert_finds("t-0:0 has records from before the deletion of its topic");
    story.contents.logs.clear();
    story.assert_accepted();
    story.contents.topics.extend(described.map(|topics| (BrokerId(1), topics)));
    story.assert_finds("t exists, although its deletion has succeeded");
}

#[test]
fn a_topic_has_the_configs_that_were_set_last() {
    let mut story = Story::new(&[("retention.ms", "5")]);
    let config = strings(&[("retention.ms", "7")]);
    story.succeed(Command::AlterConfig { topic: "t".into(), config: config.clone() });
    story.assert_finds("retention.ms of t is 5 instead of 7");
    story.contents.configs.insert("t".into(), config);
    story.assert_accepted();
}

#[test]
fn a_log_has_what_was_acknowledged_and_nothing_that_was_not_sent() {
    type Change = fn(&mut FetchedLog);
    let broken: [(Change, &str); 6] = [
        (|log| _ = log.batches.remove(0), "t-0:0 is missing"),
        (|log| log.batches[1].base = Offset::ZERO, "t-0:0 is served twice"),
        (|log| log.batches[0].is_valid = false, "t-0:0 has a wrong checksum"),
        (|log| log.batches[0].crc += 1, "records that were never sent"),
        (|log| log.batches[1].crc = log.batches[0].crc, "one more copy of a batch"),
        (
            |log| {
                log.end = Offset::ZERO;
                log.batches = Vec::new();
            },
            "but the log ends at 0",
        ),
    ];
    for (change, text) in broken {
        let mut story = Story::new(&[]);
        story.write(None, Some("a"));
        story.write(None, Some("b"));
        story.assert_accepted();
        change(story.log());
        story.assert_finds(text);
    }
}

#[test]
fn a_batch_may_be_there_once_for_each_attempt_or_not_at_all() {
    let mut story = Story::new(&[]);
    story.send(None, Some("a"));
    let partition = partition();
    let reason = RequestFailure::TimedOut;
    story.observe(CLIENT, &KafkaClientEvent::Retrying { partition, batch: 1, reason });
    let copy = FetchedBatch { base: Offset(1), last: Offset(1), ..story.log().batches[0].clone() };
    story.log().batches.push(copy);
    story.log().end = Offset(2);
    story.assert_accepted();
    story.log().batches.clear();
    story.log().end = Offset::ZERO;
    story.assert_accepted();
}

#[test]
fn retention_deletes_only_what_is_old_enough() {
    let mut story = Story::new(&[("retention.ms", "3600000")]);
    story.write(None, Some("a"));
    story.remove(0);
    story.log().start = Offset(1);
    story.assert_finds("too early");
    story.contents.wall_ms = HOUR_MS + 1;
    story.assert_accepted();
}

#[test]
fn compaction_keeps_the_latest_value_where_it_was_written() {
    let mut story = Story::new(&[("cleanup.policy", "compact")]);
    story.contents.wall_ms = 1;
    story.write(Some("k"), Some("old"));
    story.write(Some("k"), Some("new"));
    story.remove(0);
    story.assert_accepted();
    story.log().batches[0].keyed_records[0].value = Some("old".into());
    story.assert_finds("t-0:1 with key k is not what was written there");
    story.remove(1);
    story.assert_finds("t-0:1 with key k is removed, although it is the latest value");
}

#[test]
fn compaction_leaves_young_records_alone() {
    let config = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "3600000")];
    let mut story = Story::new(&config);
    story.write(Some("k"), Some("old"));
    story.write(Some("k"), Some("new"));
    story.remove(0);
    story.assert_finds("before min.compaction.lag.ms");
    story.contents.wall_ms = HOUR_MS + 1;
    story.assert_accepted();
}

#[test]
fn a_tombstone_stays_for_its_time_and_goes_after_the_values() {
    let config = [("cleanup.policy", "compact"), ("delete.retention.ms", "3600000")];
    let mut story = Story::new(&config);
    story.contents.wall_ms = 1;
    story.write(Some("k"), Some("old"));
    story.write(Some("k"), None);
    story.remove(1);
    story.assert_finds("before delete.retention.ms");
    story.contents.wall_ms = HOUR_MS + 1;
    story.assert_finds("is a tombstone that was removed, but the value at offset 0 was not");
    story.remove(0);
    story.assert_accepted();
}

#[test]
fn the_marker_of_a_transaction_stays_as_long_as_its_records() {
    let mut story = Story::new(&[("cleanup.policy", "compact")]);
    story.begin_transactions();
    for key in ["k", "other"] {
        story.write(Some(key), Some("value"));
        story.end_transaction(TransactionResult::Commit);
        story.append_marker();
    }
    story.assert_accepted();
    story.remove(1);
    story.assert_finds("t-0:0 is still there, but the marker of its transaction is not");
}

#[test]
fn a_transaction_is_read_as_its_producer_has_ended_it() {
    for (result, right, wrong, text) in [
        (TransactionResult::Commit, Visibility::Committed, Visibility::Aborted, "is aborted, but"),
        (TransactionResult::Abort, Visibility::Aborted, Visibility::Committed, "is committed, but"),
    ] {
        let mut story = Story::new(&[]);
        story.begin_transactions();
        story.write(None, Some("a"));
        story.end_transaction(result);
        story.log().batches[0].visibility = right;
        story.assert_accepted();
        story.log().batches[0].visibility = wrong;
        story.assert_finds(text);
    }
}

#[test]
fn each_input_before_the_committed_offset_has_exactly_one_output() {
    let mut story = Story::new(&[]);
    story.fetch_offset(Offset::UNKNOWN);
    story.begin_transactions();
    story.process(0, TransactionResult::Abort);
    story.process(1, TransactionResult::Commit);
    story.store_offset(2);
    story.assert_finds("the input t-0:0 has no output, but the group has committed offset 2");
    story.process(0, TransactionResult::Commit);
    story.store_offset(1);
    story.assert_accepted();
    story.process(0, TransactionResult::Commit);
    story.assert_finds("the input t-0:0 has two outputs: t-0:2 and t-0:3");
}

#[test]
fn a_group_has_the_offset_that_it_has_committed_last() {
    let mut story = Story::new(&[]);
    story.commit(5);
    story.commit(7);
    story.send_commit(9, false);
    story.assert_finds("group g has no offset for t-0, but has committed 7");
    story.store_offset(5);
    story.assert_finds("group g is at t-0:5, but has committed 9 since");
    for possible in [7, 9] {
        story.store_offset(possible);
        story.assert_accepted();
    }
    assert_eq!(story.fetch_offset(Offset(7)), "");
    assert_eq!(
        story.fetch_offset(Offset(10)),
        "group g is at t-0:10, which it has never committed"
    );
}

#[test]
fn the_offsets_of_a_deleted_group_stay_deleted() {
    let mut story = Story::new(&[]);
    story.commit(5);
    story.succeed(Command::DeleteGroup { group: "g".into() });
    story.assert_accepted();
    assert_eq!(
        story.fetch_offset(Offset(5)),
        "group g is at t-0:5, which was deleted with the group"
    );
    story.commit(5);
    assert_eq!(story.fetch_offset(Offset(5)), "");
}

#[test]
fn a_member_is_only_turned_away_after_its_session() {
    for (waits, is_found) in [(9, true), (10, false)] {
        let mut story = Story::new(&[]);
        let session_left = Duration::from_secs(10);
        story.observe(CLIENT, &KafkaClientEvent::HeartbeatAccepted { session_left });
        story.now += Duration::from_secs(waits);
        let group = "g".into();
        let code = ErrorCode::UNKNOWN_MEMBER_ID;
        let rejected =
            KafkaClientEvent::GroupRequestRejected { group, is_commit: false, code, by: None };
        assert_eq!(
            story.observe(CLIENT, &rejected).contains("before the end of its session"),
            is_found
        );
    }
}
