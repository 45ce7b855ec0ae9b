//! Tests for idempotent producers: which batches are appended, and how producer state survives
//! restarts and truncations.

use broker::log::{AppendOrigin, LogError};
use broker::mechanism::ProducerRetention;
use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::record_batch::with_producer;

use super::harness::{LogHarness, batch, config};
use crate::environment::{EPOCH_MS, FaultyDisk};

/// A producer batch with two records.
fn two_records(producer: i64, epoch: i16, sequence: i32) -> Bytes {
    with_producer(&batch(EPOCH_MS, &["a", "b"]), producer, epoch, sequence)
}

/// Returns the offset of the first record.
fn append(harness: &mut LogHarness, batch: &Bytes) -> Result<i64, LogError> {
    let appended = harness
        .with_log(|log, cx| log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Client, cx));
    appended.map(|info| info.first_offset.0)
}

#[test]
fn duplicate_batches_are_acknowledged_and_sequence_gaps_are_rejected() {
    let mut harness = LogHarness::new(&[]);
    let gap = || Err(LogError::OutOfOrderSequence);
    let fenced = Err(LogError::InvalidProducerEpoch);
    let last = i32::MAX - 1;
    for (producer, epoch, sequence, expected) in [
        (7, 0, 0, Ok(0)),
        (7, 0, 2, Ok(2)),
        (7, 0, 6, gap()),
        (7, 0, 1, gap()),
        (7, 0, 0, Ok(0)),
        (8, 0, 0, Ok(4)),
        (7, 0, 4, Ok(6)),
        (7, 0, 6, Ok(8)),
        (7, 0, 8, Ok(10)),
        // The oldest of the five retained batches, and the batch before it.
        (7, 0, 0, Ok(0)),
        (7, 0, 10, Ok(12)),
        (7, 0, 0, gap()),
        // A new epoch starts at sequence number 0 and fences the old epoch.
        (7, 1, 12, gap()),
        (7, 1, 0, Ok(14)),
        (7, 0, 12, fenced),
        // An unknown producer may start at any sequence number, and sequence numbers wrap around.
        (9, 3, last, Ok(16)),
        (9, 3, 0, Ok(18)),
        (9, 3, last, Ok(16)),
        (-1, -1, -1, Ok(20)),
        (-1, -1, -1, Ok(22)),
    ] {
        let result = append(&mut harness, &two_records(producer, epoch, sequence));
        assert_eq!(result, expected, "producer {producer} epoch {epoch} sequence {sequence}");
    }
    assert_eq!(harness.bounds(), (0, 24));
}

#[test]
fn producers_expire_and_unknown_ones_may_continue_since_2_5() {
    for (retention, continued) in [
        (ProducerRetention::UntilDeletion, Err(LogError::UnknownProducerId)),
        (ProducerRetention::UntilExpiration, Ok(2)),
    ] {
        let mut config = config(&[("transactional.id.expiration.ms", "60000")]);
        config.mechanisms.producer_retention = retention;
        let mut harness = LogHarness::start(FaultyDisk::new(1, 0), config);
        harness.create_log(|_| {});
        assert_eq!(append(&mut harness, &two_records(7, 0, 0)), Ok(0));
        assert_eq!(append(&mut harness, &two_records(7, 0, 4)), Err(LogError::OutOfOrderSequence));
        harness.advance(601);
        assert_eq!(append(&mut harness, &two_records(7, 0, 4)), continued);
    }
}

/// Six batches of producer 7 and one of producer 8, two batches per segment.
fn written() -> LogHarness {
    let segment_bytes = (2 * two_records(7, 0, 0).len()).to_string();
    let mut harness = LogHarness::new(&[("log.segment.bytes", &segment_bytes)]);
    assert_eq!(append(&mut harness, &two_records(8, 0, 0)), Ok(0));
    for number in 0..6 {
        let appended = append(&mut harness, &two_records(7, 0, 2 * number));
        assert_eq!(appended, Ok(2 + 2 * i64::from(number)));
    }
    assert_eq!(harness.segments(), [0, 4, 8, 12]);
    harness
}

#[test]
fn producer_state_survives_restarts_and_truncations() {
    type Change = fn(LogHarness) -> LogHarness;
    let killed: Change = |harness| harness.restart();
    let closed: Change = |mut harness| {
        harness.close();
        harness.restart()
    };
    let without_snapshots: Change = |mut harness| {
        harness.disk().change("/data/t-0/00000000000000000012.snapshot", |bytes| bytes[9] ^= 1);
        harness.restart()
    };
    // Removes all known batches of producer 7.
    let truncated: Change = |mut harness| {
        harness.truncate(4);
        harness
    };
    let truncated_and_closed: Change = |mut harness| {
        harness.truncate(4);
        harness.close();
        harness.restart()
    };
    for (name, change, batches) in [
        ("killed", killed, 6),
        ("closed", closed, 6),
        ("without a snapshot", without_snapshots, 6),
        ("truncated", truncated, 1),
        ("truncated and closed", truncated_and_closed, 1),
    ] {
        let mut harness = change(written());
        let end = harness.bounds().1;
        assert_eq!(end, 2 + 2 * i64::from(batches), "{name}");
        let missing = append(&mut harness, &two_records(7, 0, 2 * batches + 2));
        assert_eq!(missing, Err(LogError::OutOfOrderSequence), "{name}");
        let duplicate = append(&mut harness, &two_records(7, 0, 2 * batches - 2));
        assert_eq!(duplicate, Ok(end - 2), "{name}");
        assert_eq!(append(&mut harness, &two_records(8, 0, 0)), Ok(0), "{name}");
        assert_eq!(append(&mut harness, &two_records(7, 0, 2 * batches)), Ok(end), "{name}");
    }
}

#[test]
fn a_follower_has_the_same_state_and_the_same_files() {
    let mut leader = written();
    let mut follower = LogHarness::new(&[]);
    while follower.bounds().1 < leader.bounds().1 {
        let records = leader.read(follower.bounds().1, 1_000_000);
        let appended = follower.with_log(|log, cx| log.append_as_follower(&records, cx));
        assert!(appended.expect("the records are valid").is_some());
    }
    assert_eq!(append(&mut follower, &two_records(7, 0, 10)), Ok(12));
    for harness in [&mut leader, &mut follower] {
        harness.close();
    }
    let name = "t-0/00000000000000000014.snapshot";
    assert_eq!(leader.file(name), follower.file(name));
    assert_eq!(leader.file(name).len(), 10 + 2 * 46);
    assert_eq!(leader.log().log_end_offset(), Offset(14));
}
