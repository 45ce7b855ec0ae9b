//! Compares the names, sizes and contents of a broker's files with real Kafka, while the broker is
//! running and after a clean shutdown.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::id::TopicPartition;
use kafka_wire::record_batch::{self, RecordBatchHeader};
use runner::deploy::Node;

use super::measured_run::{MeasuredRun, scenario};

/// Produces to two topics: a small one with a single segment, and one with 4000 records of 1000
/// bytes in 1 MiB segments.
fn producing(timeline: &str) -> String {
    let topics = r#"topics = [
      { name = "t10", partitions = 1, replication-factor = 3, replicas = [[1, 2, 3]] },
      { name = "t06", partitions = 1, replication-factor = 3, replicas = [[1, 2, 3]], config = { "segment.bytes" = "1048576" } },
    ]"#;
    let rest = format!(
        r#"
[[clients]]
id      = "few"
produce = {{ topic = "t10", every = "100ms", records = 3, bytes = 5, acks = "all", batches = 4 }}

[[clients]]
id      = "many"
produce = {{ topic = "t06", every = "10ms", records = 16, bytes = 1000, acks = "all", batches = 250 }}
{timeline}
"#
    );
    scenario(3, 30, topics, &rest)
}

const STOP: &str = r#"
[timeline]
steps = [{ id = "stop", at = "18s", do = "stop", nodes = "kafka-1" }]
"#;

/// The files of partition 0 of a topic while the broker is running, as shown by `ls -l`.
fn open_files(run: &MeasuredRun, broker: &str, topic: &str) -> BTreeMap<String, u64> {
    match run.deployment.world.machine(run.deployment.nodes[broker]) {
        Some(Node::Broker(broker)) => {
            let log =
                broker.log(&TopicPartition::new(topic, 0)).expect("the broker hosts a replica");
            log.file_sizes().into_iter().collect()
        }
        _ => panic!("{broker} is not a running broker"),
    }
}

fn sizes(files: &[(&str, u64)]) -> BTreeMap<String, u64> {
    files.iter().map(|(name, size)| ((*name).to_owned(), *size)).collect()
}

/// The size of a batch of three keyless five-byte records.
const BATCH: u64 = 61 + 3 * 12;

#[test]
fn files_of_a_running_broker_match_real_kafka() {
    let run = MeasuredRun::of(&producing(""), 1);
    for broker in ["kafka-1", "kafka-2", "kafka-3"] {
        let expected = sizes(&[
            ("00000000000000000000.index", 10_485_760),
            ("00000000000000000000.log", 4 * BATCH),
            ("00000000000000000000.timeindex", 10_485_756),
            ("leader-epoch-checkpoint", 8),
        ]);
        assert_eq!(open_files(&run, broker, "t10"), expected, "{broker}");
        assert_eq!(run.text_file(broker, "t10-0/leader-epoch-checkpoint"), "0\n1\n0 0\n");
        let log = "t10-0/00000000000000000000.log";
        assert_eq!(run.file(broker, log), run.file("kafka-1", log), "replicas are byte-identical");
        check_segments(&run, broker);
        let active = sizes(&[
            ("00000000000000003072.index", 10_485_760),
            ("00000000000000003072.timeindex", 10_485_756),
        ]);
        let files = open_files(&run, broker, "t06");
        assert!(active.iter().all(|(name, size)| files.get(name) == Some(size)), "{files:?}");
        assert!(!run.files(broker, "").contains_key(".kafka_cleanshutdown"));
    }
    check_batch(&run);
}

/// A new segment is created when the 65th batch would exceed 1 MiB. The first batch of each segment
/// has no index entry.
fn check_segments(run: &MeasuredRun, broker: &str) {
    let files = run.files(broker, "t06-0/");
    let logs: Vec<_> = files.iter().filter(|(name, _)| name.ends_with(".log")).collect();
    let expected = sizes(&[
        ("00000000000000000000.log", 1_037_120),
        ("00000000000000001024.log", 1_037_120),
        ("00000000000000002048.log", 1_037_120),
        ("00000000000000003072.log", 939_890),
    ]);
    assert_eq!(logs, expected.iter().collect::<Vec<_>>());
    for base in ["0000", "1024", "2048"] {
        assert_eq!(files[&format!("0000000000000000{base}.index")], 504, "{broker}");
    }
    let index = run.file(broker, "t06-0/00000000000000000000.index");
    assert_eq!(index[..16], [0, 0, 0, 0x1f, 0, 0, 0x3f, 0x4d, 0, 0, 0, 0x2f, 0, 0, 0x7e, 0x9a]);
}

/// The first batch on disk is the one sent by the producer, with its offset and leader epoch filled
/// in.
fn check_batch(run: &MeasuredRun) {
    let log = run.file("kafka-2", "t10-0/00000000000000000000.log");
    let batch = &log[..usize::try_from(BATCH).expect("the batch size fits in usize")];
    assert_eq!(batch[..17], [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 85, 0, 0, 0, 0, 2]);
    assert_eq!(batch[21..27], [0, 0, 0, 0, 0, 2], "CreateTime, not compressed, offsets to +2");
    assert!(batch[43..57].iter().all(|byte| *byte == 0xff), "no producer id");
    assert_eq!(batch[57..61], [0, 0, 0, 3]);
    for (number, record) in (0u8..).zip(batch[61..].chunks(12)) {
        assert_eq!(record[..3], [0x16, 0, 0], "11 bytes, no attributes, timestamp delta 0");
        assert_eq!(record[3..6], [2 * number, 1, 10], "offset delta, no key, five-byte value");
        assert_eq!(record[11], 0, "no headers");
    }
    let stored = u32::from_be_bytes([batch[17], batch[18], batch[19], batch[20]]);
    assert_eq!(RecordBatchHeader::read(batch).map(|header| header.crc), Ok(stored));
    assert!(record_batch::is_valid(batch));
    let second = &log[batch.len()..];
    assert_eq!(second[..8], [0, 0, 0, 0, 0, 0, 0, 3]);
}

#[test]
fn files_after_a_clean_shutdown_match_real_kafka() {
    let run = MeasuredRun::of(&producing(STOP), 1);
    let broker = "kafka-1";
    let own = sizes(&[
        (".kafka_cleanshutdown", 0),
        (".lock", 0),
        ("cleaner-offset-checkpoint", 4),
        ("log-start-offset-checkpoint", 4),
        ("meta.properties", 0),
        ("recovery-point-offset-checkpoint", 0),
        ("replication-offset-checkpoint", 0),
    ]);
    let files = run.files(broker, "");
    assert_eq!(files.keys().collect::<Vec<_>>(), own.keys().collect::<Vec<_>>());
    for empty in [".kafka_cleanshutdown", ".lock"] {
        assert_eq!(files[empty], 0);
    }
    check_checkpoints(&run);
    let expected = sizes(&[
        ("00000000000000000000.index", 0),
        ("00000000000000000000.log", 4 * BATCH),
        ("00000000000000000000.timeindex", 12),
        ("00000000000000000012.snapshot", 10),
        ("leader-epoch-checkpoint", 8),
    ]);
    assert_eq!(run.files(broker, "t10-0/"), expected);
    let snapshot = run.file(broker, "t10-0/00000000000000000012.snapshot");
    assert_eq!(snapshot, [0, 1, 0x48, 0x67, 0x4b, 0xc7, 0, 0, 0, 0]);
    check_segments(&run, broker);
    let files = run.files(broker, "t06-0/");
    assert_eq!(files["00000000000000003072.index"], 456);
    assert_eq!(files["00000000000000003072.timeindex"] % 12, 0);
    assert!(files["00000000000000003072.timeindex"] < 1_000);
    let snapshots = files.keys().filter_map(|name| name.strip_suffix(".snapshot"));
    let offsets: Vec<u64> = snapshots.map(|name| name.parse().expect("a number")).collect();
    assert_eq!(offsets, [2048, 3072, 4000]);
}

/// The high watermark and recovery point checkpoints list both partitions, in any order. The log
/// start offset and cleaner checkpoints are empty because nothing was deleted.
fn check_checkpoints(run: &MeasuredRun) {
    let broker = "kafka-1";
    for name in ["replication-offset-checkpoint", "recovery-point-offset-checkpoint"] {
        let text = run.text_file(broker, name);
        let mut lines: Vec<_> = text.lines().collect();
        lines[2..].sort_unstable();
        assert_eq!(lines, ["0", "2", "t06 0 4000", "t10 0 12"], "{name}");
        assert!(text.ends_with('\n'));
    }
    assert_eq!(run.text_file(broker, "log-start-offset-checkpoint"), "0\n0\n");
    assert_eq!(run.text_file(broker, "cleaner-offset-checkpoint"), "0\n0\n");
    let text = run.text_file(broker, "meta.properties");
    let lines: Vec<_> = text.lines().collect();
    assert_eq!([lines[0], lines[2], lines[3]], ["#", "broker.id=1", "version=0"]);
    // The timestamp has Java's date format: `EEE MMM dd HH:mm:ss zzz yyyy`.
    let words: Vec<_> = lines[1].trim_start_matches('#').split(' ').collect();
    assert_eq!(words.iter().map(|word| word.len()).collect::<Vec<_>>(), [3, 3, 2, 8, 3, 4]);
    assert_eq!(lines.len(), 4);
}

#[test]
fn deleted_replicas_are_renamed_first() {
    let timeline = r#"
[timeline]
steps = [
  { id = "make", at = "8s", do = "create-topic", topic = "bs-test", partitions = 1, replication-factor = 2, replicas = [[2, 3]], expect-exit = 0 },
  { id = "drop", at = "10s", do = "delete-topic", topic = "bs-test", expect-exit = 0 },
]
"#;
    let run = MeasuredRun::of(&scenario(3, 20, "", timeline), 1);
    let mut ids = BTreeSet::new();
    for broker in ["kafka-2", "kafka-3"] {
        let files = run.deployment.world.files(run.deployment.nodes[broker]);
        let mut directories: Vec<_> = files
            .filter_map(|(path, _)| path.strip_prefix("/kafka/")?.split_once('/'))
            .map(|(directory, _)| directory.to_owned())
            .collect();
        directories.dedup();
        assert_eq!(directories.len(), 1, "{directories:?}");
        let name =
            directories[0].strip_prefix("bs-test-0.").expect("the partition name is the prefix");
        let id = name.strip_suffix("-delete").expect("the directory is marked for deletion");
        assert!(id.len() == 32 && id.bytes().all(|digit| digit.is_ascii_hexdigit()), "{id}");
        ids.insert(id.to_owned());
    }
    assert_eq!(ids.len(), 2, "every replica has its own id");
}
