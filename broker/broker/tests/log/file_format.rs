//! Checks that the log files match those of Kafka 2.3 and 2.5 brokers byte for byte.

use broker::log::AppendOrigin;
use bytes::Bytes;
use insta::assert_snapshot;
use kafka_wire::id::Offset;
use kafka_wire::record_batch::{Record, build_batch};

use super::harness::{LogHarness, batch};

fn unhex(text: &str) -> Bytes {
    let digits: Vec<u32> = text.chars().filter_map(|digit| digit.to_digit(16)).collect();
    digits.chunks(2).map(|pair| (pair[0] << 4 | pair[1]) as u8).collect()
}

/// Three records with keys, as sent by a console producer.
const KEYED: &str = "
    0000 0000 0000 0000 0000 005b 0000 0000 02f7 ebe2 5a00 0000 0000 0200 0001 a1fb
    01a8 6e00 0001 a1fb 01a8 74ff ffff ffff ffff ffff ffff ffff ff00 0000 031a 0000
    0004 6b31 0a68 656c 6c6f 001a 000c 0204 6b32 0a77 6f72 6c64 001a 000c 0404 6b33
    0a6b 6166 6b61 00";

/// Five records in a batch compressed by the client.
const GZIP: &str = "
    0000 0000 0000 0000 0000 0066 ffff ffff 02 6573 eeb8 0001 0000 0004 0000 01a1 fb01 d501 0000
    01a1 fb01 d50e ffff ffff ffff ffff ffff ffff ffff 0000 0005 1f8b 0800 0000 0000 00ff e363 6060
    6064 4a64 e063 9062 6264 4a02 d12c 8c4c c920 9a8d 9129 0544 7330 32a5 3200 0067 2b9b 6928 0000
    00";

#[test]
fn a_batch_is_stored_as_sent_except_for_its_offset_and_epoch() {
    let mut harness = LogHarness::new(&[]);
    // A producer does not know the leader epoch.
    let mut sent = unhex(KEYED).to_vec();
    sent[12..16].copy_from_slice(&[0xff; 4]);
    let records = [("k1", "hello", 302), ("k2", "world", 308), ("k3", "kafka", 308)];
    let record = |(key, value, ms): &(&'static str, &'static str, i64)| Record {
        timestamp: 1_795_212_552_000 + ms,
        key: Some(Bytes::from_static(key.as_bytes())),
        value: Some(Bytes::from_static(value.as_bytes())),
    };
    assert_eq!(build_batch(&records.each_ref().map(record)), sent);
    harness.append(&sent.into(), 0);
    harness.append(&unhex(KEYED), 7);
    let (first, second) = harness.file("t-0/00000000000000000000.log").split_at(103);
    assert_eq!(first, unhex(KEYED));
    assert_eq!(second[..16], unhex("0000 0000 0000 0003 0000 005b 0000 0007")[..]);
    assert_eq!(second[16..], unhex(KEYED)[16..]);
}

#[test]
fn log_files_match_kafka_before_and_after_a_clean_shutdown() {
    let mut harness = LogHarness::new(&[]);
    harness.append(&unhex(KEYED), 0);
    harness.append_values(1_795_212_560_000, &["m0", "m1", "m2"]);
    harness.append(&unhex(GZIP), 0);
    harness.commit(11);
    let meta = [("broker.id".to_owned(), "1".to_owned())].into();
    harness.call(|manager, cx| manager.write_meta_properties(&meta, cx));
    harness.advance(61);
    assert_snapshot!(harness.displayed_files(), @r"
    00000000000000000000.index 10485760
    00000000000000000000.log 427
    00000000000000000000.timeindex 10485756
    leader-epoch-checkpoint 8
    ");
    assert_eq!(harness.text("replication-offset-checkpoint"), "0\n1\nt 0 11\n");
    assert_eq!(harness.text("recovery-point-offset-checkpoint"), "0\n1\nt 0 0\n");
    assert_eq!(harness.text("log-start-offset-checkpoint"), "0\n0\n");
    assert_eq!(harness.text("cleaner-offset-checkpoint"), "0\n0\n");
    let expected = "#\n#Fri Nov 20 22:08:20 UTC 2026\nbroker.id=1\nversion=0\n";
    assert_eq!(harness.text("meta.properties"), expected);
    harness.close();
    assert_snapshot!(harness.listing("/data/"), @r"
    .kafka_cleanshutdown 0
    .lock 0
    cleaner-offset-checkpoint 4
    log-start-offset-checkpoint 4
    meta.properties 54
    recovery-point-offset-checkpoint 11
    replication-offset-checkpoint 11
    t-0/00000000000000000000.index 0
    t-0/00000000000000000000.log 427
    t-0/00000000000000000000.timeindex 12
    t-0/00000000000000000011.snapshot 10
    t-0/leader-epoch-checkpoint 8
    ");
    assert_eq!(harness.text("t-0/leader-epoch-checkpoint"), "0\n1\n0 0\n");
    // The largest timestamp of a compressed batch is indexed with the last offset of the batch.
    let times = harness.file("t-0/00000000000000000000.timeindex");
    assert_eq!(times, unhex("0000 01a1 fb01 d50e 0000 000a"));
    let snapshot = harness.file("t-0/00000000000000000011.snapshot");
    assert_eq!(snapshot, unhex("0001 4867 4bc7 0000 0000"));
    let harness = harness.restart();
    assert_eq!(harness.manager.meta_properties()["broker.id"], "1");
}

/// 4000 records of 1000 bytes, with 16 in each batch.
fn four_segments() -> LogHarness {
    let mut harness = LogHarness::new(&[("log.segment.bytes", "1048576")]);
    for number in 0..250 {
        let record = |index: i64| Record {
            timestamp: 1_795_212_571_600 + number / 3 * 3 + i64::from(index > 2),
            key: None,
            value: Some(Bytes::from_static(&[b'x'; 1000])),
        };
        let batch = build_batch(&(0..16).map(record).collect::<Vec<_>>());
        assert_eq!(batch.len(), 16205);
        harness.append(&batch, 0);
    }
    harness.commit(4000);
    harness.settle();
    harness
}

#[test]
fn segments_and_indexes_match_kafka_for_4000_records() {
    let mut harness = four_segments();
    assert_snapshot!(harness.displayed_files(), @r"
    00000000000000000000.index 504
    00000000000000000000.log 1037120
    00000000000000000000.timeindex 264
    00000000000000001024.index 504
    00000000000000001024.log 1037120
    00000000000000001024.snapshot 10
    00000000000000001024.timeindex 264
    00000000000000002048.index 504
    00000000000000002048.log 1037120
    00000000000000002048.snapshot 10
    00000000000000002048.timeindex 252
    00000000000000003072.index 10485760
    00000000000000003072.log 939890
    00000000000000003072.snapshot 10
    00000000000000003072.timeindex 10485756
    leader-epoch-checkpoint 8
    ");
    let index = harness.file("t-0/00000000000000000000.index");
    assert_eq!(index[..16], unhex("0000 001f 0000 3f4d 0000 002f 0000 7e9a")[..]);
    // The largest timestamp is in the middle of a batch; the first batch has no entry.
    let times = harness.file("t-0/00000000000000000000.timeindex");
    assert_eq!(times[..12], unhex("0000 01a1 fb01 f3d1 0000 0003")[..]);
    assert_eq!(harness.log().recovery_point(), Offset(3072));
    // When the recovery point advances, older producer snapshots become obsolete.
    harness.advance(31);
    assert_eq!(harness.text("recovery-point-offset-checkpoint"), "0\n1\nt 0 3072\n");
    assert!(!harness.displayed_files().contains("1024.snapshot"));
    harness.close();
    let listing = harness.listing("/data/t-0/0000000000000000");
    assert_snapshot!(listing.lines().skip(6).collect::<Vec<_>>().join("\n"), @r"
    2048.index 504
    2048.log 1037120
    2048.snapshot 10
    2048.timeindex 252
    3072.index 456
    3072.log 939890
    3072.snapshot 10
    3072.timeindex 240
    4000.snapshot 10
    ");
    let harness = harness.restart();
    assert!(harness.displayed_files().contains("00000000000000003072.index 10485760\n"));
    assert_eq!(harness.bounds(), (0, 4000));
}

#[test]
fn a_follower_has_the_same_segments_as_its_leader() {
    let mut leader = four_segments();
    let mut follower = LogHarness::new(&[("log.segment.bytes", "1048576")]);
    let mut next = 0;
    while next < 4000 {
        let records = leader.read(next, 1_000_000);
        let appended = follower.with_log(|log, cx| log.append_as_follower(&records, cx));
        next = appended
            .expect("the batches are valid")
            .expect("there is at least one batch")
            .last_offset
            .0
            + 1;
    }
    for base in leader.segments() {
        let path = format!("t-0/{base:020}.log");
        assert!(leader.file(&path) == follower.file(&path), "{path}");
    }
    assert_eq!(follower.log().epoch_entries(), leader.log().epoch_entries());
}

#[test]
fn invalid_batches_are_rejected() {
    let mut harness = LogHarness::new(&[("message.max.bytes", "200")]);
    let valid = batch(0, &["a"]);
    assert_eq!(harness.append(&valid, 0).last_offset, Offset(0));
    let altered = |index: usize| {
        let mut bytes = valid.to_vec();
        bytes[index] = 1;
        bytes
    };
    let cases = [
        ("an old format", altered(16), "Corrupt"),
        ("a wrong checksum", altered(68), "Corrupt"),
        ("an offset", altered(7), "InvalidRecord"),
        ("an incomplete batch", valid[..40].to_vec(), "Corrupt"),
        ("two batches", [&valid[..], &valid].concat(), "InvalidRecord"),
        ("nothing", Vec::new(), "Corrupt"),
        ("a large batch", batch(0, &[&"x".repeat(200)]).to_vec(), "TooLarge"),
    ];
    for (case, bytes, expected) in cases {
        let bytes = bytes.into();
        let epoch = kafka_wire::id::LeaderEpoch(0);
        let result = harness
            .with_log(|log, cx| log.append_as_leader(&bytes, epoch, AppendOrigin::Client, cx));
        assert_eq!(format!("{:?}", result.expect_err(case)), expected, "{case}");
    }
    let result = harness.with_log(|log, cx| log.append_as_follower(&valid, cx));
    assert_eq!(result, Err(broker::log::LogError::OutOfRange), "an offset that exists already");
    assert_eq!(harness.file("t-0/00000000000000000000.log").len(), valid.len());
}
