//! Tests each rule of the model with one valid and one invalid result.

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

use crate::{
    ChangedResource, ClientId, KafkaModel, ProgramEvent, RequestId, SentRecord, ServerProperties,
};

const TOOL: ClientId = ClientId(0);
const CLIENT: ClientId = ClientId(1);
const HOUR_MS: i64 = 3_600_000;

/// A model, and the contents that a read-back would return from a cluster with one topic `t` and
/// one group `g`.
struct Fixture {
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

impl Fixture {
    /// Creates the topic with one partition on three brokers and the given configs.
    fn new(config: &[(&str, &str)]) -> Self {
        let model = KafkaModel::new(ServerProperties(vec![SortedMap::new()]));
        let contents = ClusterContents { has_all_groups: true, ..ClusterContents::default() };
        let mut fixture = Self { model, now: Instant::ZERO, contents, batches_sent: 0 };
        fixture.succeed(Command::CreateTopic {
            topic: "t".into(),
            partitions: 1,
            replication_factor: 3,
            assignment: SortedMap::new(),
            config: strings(config),
        });
        fixture.describe(&[&[1, 2, 3]]);
        fixture.contents.configs.insert("t".into(), strings(config));
        let log = FetchedLog { start: Offset::ZERO, end: Offset::ZERO, batches: Vec::new() };
        fixture.contents.logs.insert(partition(), log);
        fixture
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

    fn observe_program(&mut self, event: &ProgramEvent) {
        self.now += Duration::from_millis(1);
        self.model.observe_program(self.now, event);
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

    /// Performs a read-back and returns the findings.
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
        self.contents.logs.get_mut(&partition()).expect("the topic was created")
    }

    /// Sends one record with timestamp 0. It is appended, but not acknowledged.
    fn send(&mut self, key: Option<&'static str>, value: Option<&'static str>) -> Offset {
        let key = key.map(Bytes::from);
        let value = value.map(Bytes::from);
        let bytes = build_batch(&[Record { timestamp: 0, key, value }]);
        let header = RecordBatchHeader::read(&bytes).expect("the batch is valid");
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
            size: bytes.len(),
            payload: None,
            visibility: Visibility::Committed,
            keyed_records: keyed_records.into(),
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
            size: 0,
            payload: None,
            visibility: Visibility::Marker,
            keyed_records: Box::new([]),
        });
        self.log().end.0 += 1;
    }

    /// Writes the output for one input, and commits the next input offset in the same transaction.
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
            self.log().batches.last_mut().expect("the batch was written").visibility =
                Visibility::Aborted;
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
    let mut fixture = Fixture::new(&[]);
    fixture.assert_accepted();
    for wrong in [&[1, 2][..], &[1, 2, 2], &[1, 2, 3, 4]] {
        fixture.describe(&[wrong]);
        fixture.assert_finds("t-0 has a replication factor of");
    }
}

#[test]
fn an_added_partition_has_as_many_replicas_as_the_first() {
    let mut fixture = Fixture::new(&[]);
    fixture.succeed(Command::AddPartitions { topic: "t".into(), partitions: 2 });
    fixture.assert_finds("t has 1 partitions instead of 2");
    fixture.describe(&[&[1, 2, 3], &[2]]);
    fixture.assert_finds("t-1 has a replication factor of 1 instead of 3");
    fixture.describe(&[&[1, 2, 3], &[2, 3, 1]]);
    fixture.assert_accepted();
}

#[test]
fn a_request_without_a_response_may_or_may_not_take_effect() {
    let mut fixture = Fixture::new(&[]);
    fixture.request(Command::AddPartitions { topic: "t".into(), partitions: 2 });
    fixture.assert_accepted();
    fixture.describe(&[&[1, 2, 3], &[2, 3, 1]]);
    fixture.assert_accepted();
    fixture.describe(&[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]);
    fixture.assert_finds("t has 3 partitions");
}

#[test]
fn a_reassignment_ends_on_its_target_and_a_cancellation_reverts_it() {
    let mut fixture = Fixture::new(&[]);
    fixture.succeed(reassignment(Some(vec![2, 3, 4])));
    fixture.assert_finds("t-0 is assigned to [1,2,3], although it was reassigned to [2,3,4]");
    fixture.describe(&[&[2, 3]]);
    fixture.assert_finds("replication factor of 2 instead of 3");
    fixture.describe(&[&[2, 3, 4]]);
    fixture.assert_accepted();
    fixture.succeed(reassignment(None));
    fixture.describe(&[&[1, 2, 3, 4]]);
    fixture.assert_finds("replication factor of 4 instead of 3");
    fixture.describe(&[&[1, 2, 3]]);
    fixture.assert_accepted();
}

#[test]
fn a_partition_spans_the_racks_that_the_others_use() {
    let mut fixture = Fixture::new(&[]);
    fixture.model = KafkaModel::new(ServerProperties(vec![SortedMap::new()]));
    fixture.succeed(Command::CreateTopic {
        topic: "t".into(),
        partitions: 2,
        replication_factor: 2,
        assignment: SortedMap::new(),
        config: SortedMap::new(),
    });
    let racks = [(1, "a"), (2, "a"), (3, "b")];
    fixture.contents.racks = racks.map(|(id, rack)| (BrokerId(id), rack.to_owned())).into();
    fixture.describe(&[&[1, 3], &[3, 2]]);
    fixture.assert_accepted();
    fixture.describe(&[&[1, 3], &[1, 2]]);
    fixture.assert_finds("t-1 is spread over only 1 of 2 possible racks");
}

#[test]
fn a_topic_exists_from_its_creation_to_its_deletion() {
    let mut fixture = Fixture::new(&[]);
    fixture.write(None, Some("old"));
    let described = fixture.contents.topics.insert(BrokerId(1), SortedMap::new());
    fixture.assert_finds("t does not exist, although it was created successfully");
    fixture.succeed(Command::DeleteTopic { topic: "t".into() });
    fixture.assert_finds("t-0:0 has records from before the deletion of its topic");
    fixture.contents.logs.clear();
    fixture.assert_accepted();
    fixture.contents.topics.extend(described.map(|topics| (BrokerId(1), topics)));
    fixture.assert_finds("t exists, although it was deleted successfully");
}

#[test]
fn a_topic_has_the_configs_that_were_set_last() {
    let mut fixture = Fixture::new(&[("retention.ms", "5")]);
    let config = strings(&[("retention.ms", "7")]);
    fixture.succeed(Command::AlterConfig { topic: "t".into(), config: config.clone() });
    fixture.assert_finds("retention.ms of t is 5 instead of 7");
    fixture.contents.configs.insert("t".into(), config);
    fixture.assert_accepted();
}

#[test]
fn a_log_has_what_was_acknowledged_and_nothing_that_was_not_sent() {
    type Change = fn(&mut FetchedLog);
    let broken: [(Change, &str); 6] = [
        (|log| _ = log.batches.remove(0), "t-0:0 is missing"),
        (|log| log.batches[1].base = Offset::ZERO, "t-0:0 is served twice"),
        (|log| log.batches[0].is_valid = false, "t-0:0 has an invalid checksum"),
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
        let mut fixture = Fixture::new(&[]);
        fixture.write(None, Some("a"));
        fixture.write(None, Some("b"));
        fixture.assert_accepted();
        change(fixture.log());
        fixture.assert_finds(text);
    }
}

#[test]
fn a_batch_appears_at_most_once_per_attempt() {
    let mut fixture = Fixture::new(&[]);
    fixture.send(None, Some("a"));
    let partition = partition();
    let reason = RequestFailure::TimedOut;
    fixture.observe(CLIENT, &KafkaClientEvent::Retrying { partition, batch: 1, reason });
    let copy =
        FetchedBatch { base: Offset(1), last: Offset(1), ..fixture.log().batches[0].clone() };
    fixture.log().batches.push(copy);
    fixture.log().end = Offset(2);
    fixture.assert_accepted();
    fixture.log().batches.clear();
    fixture.log().end = Offset::ZERO;
    fixture.assert_accepted();
}

#[test]
fn retention_deletes_only_what_is_old_enough() {
    let mut fixture = Fixture::new(&[("retention.ms", "3600000")]);
    fixture.write(None, Some("a"));
    fixture.remove(0);
    fixture.log().start = Offset(1);
    fixture.assert_finds("too early");
    fixture.contents.wall_ms = HOUR_MS + 1;
    fixture.assert_accepted();
}

#[test]
fn compaction_keeps_the_latest_value_where_it_was_written() {
    let mut fixture = Fixture::new(&[("cleanup.policy", "compact")]);
    fixture.contents.wall_ms = 1;
    fixture.write(Some("k"), Some("old"));
    fixture.write(Some("k"), Some("new"));
    fixture.remove(0);
    fixture.assert_accepted();
    fixture.log().batches[0].keyed_records[0].value = Some("old".into());
    fixture
        .assert_finds("t-0:1 with key k differs from the record that was written at that offset");
    fixture.remove(1);
    fixture.assert_finds("t-0:1 with key k is removed, although it is the latest value");
}

#[test]
fn compaction_keeps_records_within_the_minimum_lag() {
    let config = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "3600000")];
    let mut fixture = Fixture::new(&config);
    fixture.write(Some("k"), Some("old"));
    fixture.write(Some("k"), Some("new"));
    fixture.remove(0);
    fixture.assert_finds("before min.compaction.lag.ms");
    fixture.contents.wall_ms = HOUR_MS + 1;
    fixture.assert_accepted();
}

#[test]
fn a_tombstone_is_removed_only_after_its_retention_and_earlier_values() {
    let config = [("cleanup.policy", "compact"), ("delete.retention.ms", "3600000")];
    let mut fixture = Fixture::new(&config);
    fixture.contents.wall_ms = 1;
    fixture.write(Some("k"), Some("old"));
    fixture.write(Some("k"), None);
    fixture.remove(1);
    fixture.assert_finds("before delete.retention.ms");
    fixture.contents.wall_ms = HOUR_MS + 1;
    fixture.assert_finds("is a tombstone that was removed, but the value at offset 0 was not");
    fixture.remove(0);
    fixture.assert_accepted();
}

#[test]
fn a_transaction_marker_is_retained_as_long_as_its_records() {
    let mut fixture = Fixture::new(&[("cleanup.policy", "compact")]);
    fixture.begin_transactions();
    for key in ["k", "other"] {
        fixture.write(Some(key), Some("value"));
        fixture.end_transaction(TransactionResult::Commit);
        fixture.append_marker();
    }
    fixture.assert_accepted();
    fixture.remove(1);
    fixture.assert_finds("t-0:0 is still in the log, but its transaction marker was removed");
}

#[test]
fn transaction_visibility_matches_the_requested_outcome() {
    for (result, right, wrong, text) in [
        (TransactionResult::Commit, Visibility::Committed, Visibility::Aborted, "is aborted, but"),
        (TransactionResult::Abort, Visibility::Aborted, Visibility::Committed, "is committed, but"),
    ] {
        let mut fixture = Fixture::new(&[]);
        fixture.begin_transactions();
        fixture.write(None, Some("a"));
        fixture.end_transaction(result);
        fixture.log().batches[0].visibility = right;
        fixture.assert_accepted();
        fixture.log().batches[0].visibility = wrong;
        fixture.assert_finds(text);
    }
}

#[test]
fn each_input_before_the_committed_offset_has_exactly_one_output() {
    let mut fixture = Fixture::new(&[]);
    fixture.fetch_offset(Offset::UNKNOWN);
    fixture.begin_transactions();
    fixture.process(0, TransactionResult::Abort);
    fixture.process(1, TransactionResult::Commit);
    fixture.store_offset(2);
    fixture.assert_finds("the input t-0:0 has no output, but the group has committed offset 2");
    fixture.process(0, TransactionResult::Commit);
    fixture.store_offset(1);
    fixture.assert_accepted();
    fixture.process(0, TransactionResult::Commit);
    fixture.assert_finds("the input t-0:0 has two outputs: t-0:2 and t-0:3");
}

#[test]
fn a_group_keeps_its_last_committed_offset() {
    let mut fixture = Fixture::new(&[]);
    fixture.commit(5);
    fixture.commit(7);
    fixture.send_commit(9, false);
    fixture.assert_finds("group g has no offset for t-0, but has committed 7");
    fixture.store_offset(5);
    fixture.assert_finds(
        "group g still has the offset t-0:5, although it has since committed offset 9",
    );
    for possible in [7, 9] {
        fixture.store_offset(possible);
        fixture.assert_accepted();
    }
    assert_eq!(fixture.fetch_offset(Offset(7)), "");
    assert_eq!(
        fixture.fetch_offset(Offset(10)),
        "group g has the offset t-0:10, which it has never committed"
    );
}

#[test]
fn deleted_group_offsets_stay_deleted() {
    let mut fixture = Fixture::new(&[]);
    fixture.commit(5);
    fixture.succeed(Command::DeleteGroup { group: "g".into() });
    fixture.assert_accepted();
    assert_eq!(
        fixture.fetch_offset(Offset(5)),
        "group g has the offset t-0:5, which was deleted with the group"
    );
    fixture.commit(5);
    assert_eq!(fixture.fetch_offset(Offset(5)), "");
}

#[test]
fn a_member_is_only_rejected_after_its_session_expires() {
    for (waits, is_found) in [(9, true), (10, false)] {
        let mut fixture = Fixture::new(&[]);
        let session_left = Duration::from_secs(10);
        fixture.observe(CLIENT, &KafkaClientEvent::HeartbeatAccepted { session_left });
        fixture.now += Duration::from_secs(waits);
        let group = "g".into();
        let code = ErrorCode::UNKNOWN_MEMBER_ID;
        let rejected =
            KafkaClientEvent::GroupRequestRejected { group, is_commit: false, code, by: None };
        assert_eq!(
            fixture.observe(CLIENT, &rejected).contains("although its session does not expire"),
            is_found
        );
    }
}

#[test]
fn only_a_member_that_shares_its_instance_id_may_be_fenced() {
    for (shared_by, is_found) in [(CLIENT, false), (ClientId(CLIENT.0 + 1), true)] {
        let mut fixture = Fixture::new(&[]);
        fixture.model.instance_id_shared(shared_by);
        let session_left = Duration::from_secs(10);
        fixture.observe(CLIENT, &KafkaClientEvent::HeartbeatAccepted { session_left });
        let (group, code) = ("g".into(), ErrorCode::FENCED_INSTANCE_ID);
        let rejected =
            KafkaClientEvent::GroupRequestRejected { group, is_commit: false, code, by: None };
        assert_eq!(fixture.observe(CLIENT, &rejected).contains("FENCED_INSTANCE_ID"), is_found);
    }
}

#[test]
fn the_committed_record_of_a_program_stays_until_its_deletion_is_requested() {
    let mut fixture = Fixture::new(&[]);
    // The built-in client's copy is never acknowledged, so only the program's is owed.
    let offset = fixture.send(None, Some("a"));
    let bytes = build_batch(&[Record { timestamp: 0, key: None, value: Some("a".into()) }]);
    let producer = ProducerIdAndEpoch { id: 7, epoch: 0 };
    let record =
        SentRecord { partition: partition(), number: 1, acks: -1, transaction: Some(producer) };
    for event in [
        ProgramEvent::Sent(record.clone(), bytes),
        ProgramEvent::Acknowledged { record, offset },
        ProgramEvent::CommitRequested(producer),
        ProgramEvent::TransactionEnded(producer, TransactionResult::Commit),
    ] {
        fixture.observe_program(&event);
    }
    fixture.assert_accepted();

    fixture.log().batches[0].visibility = Visibility::Aborted;
    fixture.assert_finds("is aborted, but its producer's commit succeeded");

    fixture.log().batches.clear();
    fixture.log().start = Offset(1);
    fixture.assert_finds("was acknowledged with acks=all, but is deleted");
    let deletion = |before| ProgramEvent::RecordsDeleted(RequestId(1), partition(), before);
    fixture.observe_program(&deletion(Offset(i64::MAX)));
    fixture.assert_accepted();
    fixture.observe_program(&deletion(Offset::ZERO));
    fixture.assert_finds("was acknowledged with acks=all, but is deleted");
}

#[test]
fn a_command_must_take_effect_whether_a_step_or_a_program_sent_it() {
    let topic = || "t".to_owned();
    let changed_topic = || ChangedResource::Topic(topic());
    let config = strings(&[("retention.ms", "2")]);
    let replicas = [(0, Some(vec![4, 5, 6]))].into();
    let reassignment = Command::ReassignPartitions {
        topic: topic(),
        replicas,
        is_admin_client: true,
        throttle: None,
    };
    for (command, resource) in [
        (Command::DeleteTopic { topic: topic() }, changed_topic()),
        (Command::AddPartitions { topic: topic(), partitions: 2 }, changed_topic()),
        (Command::AlterConfig { topic: topic(), config }, changed_topic()),
        (reassignment, ChangedResource::Partition(partition())),
        (Command::DeleteGroup { group: "g".into() }, ChangedResource::Group("g".into())),
    ] {
        let [mut step, rejected, accepted] = [(); 3].map(|()| {
            let mut fixture = Fixture::new(&[("retention.ms", "1")]);
            fixture.commit(0);
            fixture.store_offset(0);
            fixture
        });
        step.succeed(command.clone());
        let expected = step.read_back();
        assert_ne!(expected, "", "{command:?}");

        let other = ChangedResource::Topic("other".into());
        let request = RequestId(1);
        for (mut program, changed, findings) in
            [(rejected, other, ""), (accepted, resource, &expected)]
        {
            program.observe_program(&ProgramEvent::CommandSent(request, command.clone().into()));
            program.observe_program(&ProgramEvent::Answered(request, vec![changed]));
            assert_eq!(program.read_back(), findings, "{command:?}");
        }
    }
}

#[test]
fn the_offsets_of_a_program_take_effect_with_its_response_or_its_transaction() {
    let sent = |offset, transaction: Option<ProducerIdAndEpoch>| {
        let offsets = vec![(partition(), Offset(offset))];
        let is_transactional = transaction.is_some();
        let commit = OffsetCommit { group: "g".into(), generation: 1, is_transactional, offsets };
        ProgramEvent::OffsetsSent { request: RequestId(1), commit, transaction }
    };
    let mut fixture = Fixture::new(&[]);
    fixture.observe_program(&sent(1, None));
    fixture.assert_accepted();
    let changed = vec![ChangedResource::Partition(partition())];
    fixture.observe_program(&ProgramEvent::Answered(RequestId(1), changed));
    fixture.assert_finds("has no offset for t-0");

    let producer = ProducerIdAndEpoch { id: 7, epoch: 0 };
    fixture.observe_program(&sent(2, Some(producer)));
    fixture.store_offset(2);
    fixture.assert_finds("which it has never committed");
    fixture.observe_program(&ProgramEvent::CommitRequested(producer));
    fixture.observe_program(&ProgramEvent::TransactionEnded(producer, TransactionResult::Commit));
    fixture.assert_accepted();
    fixture.store_offset(1);
    fixture.assert_finds("it has since committed offset 2");
}
