//! Tests for log compaction, and for what a `read_committed` consumer reads from transactional
//! logs.

use std::collections::{BTreeMap, BTreeSet};

use broker::log::AppendOrigin;
use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset, ProducerIdAndEpoch, TransactionResult};
use kafka_wire::record_batch::{
    EndTransactionMarker, Record, build_batch, in_transaction, read_records, split_batches,
};
use proptest::prelude::*;

use super::harness::{LogHarness, config};
use crate::environment::{EPOCH_MS, FaultyDisk};

const COMPACT: (&str, &str) = ("log.cleanup.policy", "compact");
const ALWAYS: (&str, &str) = ("log.cleaner.min.cleanable.ratio", "0");

/// One record per letter. An upper-case letter is the tombstone for the lower-case key.
fn keyed(second: i64, keys: &str) -> Bytes {
    let record = |key: u8| Record {
        timestamp: EPOCH_MS + second * 1_000,
        key: Some(vec![key.to_ascii_lowercase()].into()),
        value: key.is_ascii_lowercase().then(Bytes::new),
    };
    build_batch(&keys.bytes().map(record).collect::<Vec<_>>())
}

/// The offsets and letters that a consumer gets.
fn read_committed(harness: &mut LogHarness) -> Vec<(i64, char)> {
    let mut found = Vec::new();
    let mut next = Offset::ZERO;
    let end = harness.log().last_stable_offset();
    while next < end {
        let records = harness
            .with_log(|log, cx| log.read(next, end, 300, cx))
            .expect("the offset is in range");
        assert!(!records.is_empty(), "nothing at {next}");
        let mut aborted = harness.log().aborted_transactions(next, end).to_vec();
        let mut aborting = BTreeSet::new();
        for (header, batch) in split_batches(&records).expect("the batches are complete") {
            assert!(header.is_valid_for(&batch) && header.base_offset >= next);
            next = header.next_offset();
            aborting.extend(aborted.extract_if(.., |(_, first)| *first < next).map(|(id, _)| id));
            if header.is_control() {
                aborting.remove(&header.producer_id);
            } else if !aborting.contains(&header.producer_id) {
                for (offset, record) in read_records(&batch).expect("valid records") {
                    let key = char::from(record.key.expect("every record has a key")[0]);
                    found.push((offset.0, record.value.map_or(key.to_ascii_uppercase(), |_| key)));
                }
            }
        }
    }
    found
}

/// Appends batches that are 20 seconds apart, each in its own segment. Returns the log contents
/// after each append.
fn history(properties: &[(&str, &str)], batches: &[&str]) -> Vec<String> {
    let mut harness = LogHarness::new(&[&[COMPACT, ("log.roll.ms", "1")], properties].concat());
    let after = |(number, keys): (i64, &&str)| {
        let end = harness.append(&keyed(number * 20, keys), 0).last_offset.0 + 1;
        harness.commit(end);
        harness.advance(20);
        read_committed(&mut harness).iter().map(|(offset, key)| format!("{key}{offset}")).collect()
    };
    (0..).zip(batches).map(after).collect()
}

#[test]
fn compaction_keeps_the_latest_record_per_key_and_expires_tombstones() {
    let properties = [ALWAYS, ("log.cleaner.delete.retention.ms", "10000")];
    let logs = history(&properties, &["aba", "B", "c", "c", "c"]);
    assert_eq!(logs, ["a0b1a2", "b1a2B3", "a2B3c4", "a2B3c4c5", "a2c5c6"]);
}

#[test]
fn cleaner_configs_control_when_a_log_is_compacted() {
    let last = |properties: &[_]| history(properties, &["aabcd", "a", "e"]).remove(2);
    assert_eq!(last(&[]), "a1b2c3d4a5e6");
    assert_eq!(last(&[ALWAYS]), "b2c3d4a5e6");
    assert_eq!(last(&[("log.cleaner.max.compaction.lag.ms", "10000")]), "b2c3d4a5e6");
    assert_eq!(last(&[("log.cleaner.min.compaction.lag.ms", "90000")]), "a0a1b2c3d4a5e6");
    assert_eq!(last(&[("log.cleaner.enable", "false")]), "a0a1b2c3d4a5e6");
}

#[test]
fn a_log_with_few_keys_stays_small_and_can_be_replicated() {
    let mut harness = LogHarness::new(&[COMPACT, ("log.segment.bytes", "1000")]);
    for second in 0..300 {
        harness.append(&keyed(second, "ab"), 0);
        harness.commit(2 * second + 2);
        harness.advance(1);
        assert!(harness.segments().len() <= 6, "{:?}", harness.segments());
    }
    let mut follower = LogHarness::new(&[COMPACT]);
    while follower.bounds().1 < 600 {
        let records = harness.read(follower.bounds().1, 100);
        follower.with_log(|log, cx| log.append_as_follower(&records, cx)).expect("gaps are valid");
    }
    follower.commit(600);
    assert_eq!(read_committed(&mut follower), read_committed(&mut harness));
}

#[derive(Clone, Debug)]
enum Operation {
    Append(i64, String),
    End(i64, bool),
    /// Removes the last batch, unless it is committed.
    Truncate,
    /// Commits everything, and handles this many inputs.
    Commit(u8),
    Kill,
    LosePower,
    Restart,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
     6 => (0..2_i64, "[a-dA]{1,3}").prop_map(|(id, keys)| Operation::Append(id, keys)),
     6 => (0..2_i64, any::<bool>()).prop_map(|(id, commits)| Operation::End(id, commits)),
     1 => Just(Operation::Truncate),
     4 => (0..60_u8).prop_map(Operation::Commit),
     2 => prop::sample::select(vec![Operation::Kill, Operation::LosePower, Operation::Restart]),
    ]
}

/// The last stable offset after these appends, and the committed records before it.
fn expected(appended: &[(i64, Operation)], end: i64) -> (i64, Vec<(i64, char)>) {
    let mut open = [Vec::new(), Vec::new()];
    let mut committed = Vec::new();
    for (offset, operation) in appended {
        match operation {
            Operation::Append(id, keys) => open[*id as usize].extend((*offset..).zip(keys.chars())),
            Operation::End(id, true) => committed.append(&mut open[*id as usize]),
            Operation::End(id, false) => open[*id as usize].clear(),
            _ => {}
        }
    }
    let stable = open.iter().flatten().map(|(offset, _)| *offset).min().unwrap_or(end);
    committed.retain(|(offset, _)| *offset < stable);
    committed.sort_unstable();
    (stable, committed)
}

/// The offset of each key's latest value.
fn table(records: &[(i64, char)]) -> BTreeMap<char, i64> {
    let mut table = BTreeMap::new();
    for (offset, key) in records {
        if key.is_lowercase() {
            table.insert(*key, *offset)
        } else {
            table.remove(&key.to_ascii_lowercase())
        };
    }
    table
}

fn run(seed: u64, compacts: bool, operations: Vec<Operation>) {
    let policy = ("log.cleanup.policy", if compacts { "compact" } else { "delete" });
    let properties = [
        policy,
        ALWAYS,
        ("log.segment.bytes", "400"),
        ("log.index.interval.bytes", "1"),
        ("log.cleaner.backoff.ms", "5000"),
        ("log.cleaner.delete.retention.ms", "0"),
    ];
    let mut harness = LogHarness::start(FaultyDisk::new(seed, seed % 2 * 10), config(&properties));
    harness.create_log(|_| {});
    let mut appended = Vec::new();
    let mut committed = 0;
    for operation in operations.into_iter().chain([Operation::Commit(0)]) {
        let end = harness.bounds().1;
        let epoch = LeaderEpoch(0);
        let producer = |id| ProducerIdAndEpoch { id, epoch: 0 };
        let mut append = |batch: Bytes| {
            let result = harness.with_log(|log, cx| {
                log.append_as_leader(&batch, epoch, AppendOrigin::Coordinator, cx)
            });
            appended.push((result.expect("the batch is valid").first_offset.0, operation.clone()));
        };
        match operation {
            Operation::Append(id, ref keys) => {
                append(in_transaction(&keyed(0, keys), producer(id), 0))
            }
            Operation::End(id, commits) => {
                let result = TransactionResult::from_committed(commits);
                append(
                    EndTransactionMarker { result, coordinator_epoch: epoch }
                        .to_batch(producer(id), EPOCH_MS),
                );
            }
            Operation::Truncate => {
                harness.truncate(appended.last().map_or(0, |last| last.0).max(committed));
                // Until the truncation is synced, a power loss may restore the batch.
                harness.settle();
            }
            Operation::Commit(steps) => {
                harness.settle();
                harness.commit(end);
                committed = end;
                harness.advance_steps(steps);
                let (stable, expected) = expected(&appended, end);
                let found = read_committed(&mut harness);
                assert_eq!(harness.log().last_stable_offset().0, stable);
                assert!(found.iter().all(|record| expected.contains(record)), "{found:?}");
                assert_eq!(table(&found), table(&expected));
                assert!(compacts || found == expected);
            }
            Operation::Kill | Operation::LosePower | Operation::Restart => {
                match operation {
                    Operation::LosePower => harness.disk().lose_power(),
                    Operation::Restart => harness.close(),
                    _ => {}
                }
                let synced = harness.log().recovery_point().0;
                harness = harness.restart();
                harness.create_log(|_| {});
                assert!(
                    harness.bounds().1
                        >= if matches!(operation, Operation::LosePower) { synced } else { end }
                );
                // The file of a first segment that was never synced can vanish while a later one
                // survives. As in Kafka's `LogLoader`, the log then starts at the later one.
                if harness.bounds().0 > 0 {
                    assert!(matches!(operation, Operation::LosePower) && synced == 0);
                    return;
                }
                // A real replica would refetch the same records rather than receive different ones.
                if harness.bounds().1 < committed {
                    return;
                }
            }
        }
        appended.retain(|(offset, _)| *offset < harness.bounds().1);
    }
}

#[test]
fn a_transaction_index_filled_with_zeros_is_rebuilt() {
    let mut harness = LogHarness::new(&[("log.segment.bytes", "160")]);
    let (producer, epoch) = (ProducerIdAndEpoch { id: 0, epoch: 0 }, LeaderEpoch(0));
    for (key, commits) in [("a", true), ("b", false), ("c", true)] {
        let result = TransactionResult::from_committed(commits);
        let marker = EndTransactionMarker { result, coordinator_epoch: epoch };
        let records = in_transaction(&keyed(0, key), producer, 0);
        for batch in [records, marker.to_batch(producer, EPOCH_MS)] {
            let appended = harness.with_log(|log, cx| {
                log.append_as_leader(&batch, epoch, AppendOrigin::Coordinator, cx)
            });
            appended.expect("the batch is valid");
        }
    }
    harness.close();
    let index = "/data/t-0/00000000000000000002.txnindex";
    harness.disk().change(index, |bytes| bytes.fill(0));
    let mut harness = harness.restart();
    harness.create_log(|_| {});
    harness.commit(6);
    assert_eq!(read_committed(&mut harness), [(0, 'a'), (4, 'c')]);
}

#[test]
fn a_power_loss_can_remove_a_first_segment_that_was_never_synced() {
    use Operation::{Append, Commit, End, Kill, LosePower};
    let append = |keys: &str| Append(0, keys.to_owned());
    let mut operations = vec![Commit(16), Commit(16), Commit(45), Commit(4), append("A")];
    operations.extend([Commit(33), append("a"), Commit(27), Commit(31), Kill, append("a")]);
    operations.extend([End(0, false), append("A"), append("a"), LosePower]);
    operations.extend(std::iter::repeat_n(append("a"), 15));
    run(9_972_331_140_180_294_882, false, operations);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn committed_values_survive_cleaning_and_crashes(
        (seed, compacts) in (any::<u64>(), prop::bool::weighted(0.7)),
        operations in prop::collection::vec(operation(), 30..90),
    ) {
        run(seed, compacts, operations);
    }
}
