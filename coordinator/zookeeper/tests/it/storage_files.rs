//! Tests of the file formats and of how a server handles corrupt files.

use insta::assert_snapshot;
use machine::Duration;
use machine::testing::MachineHarness;
use proptest::collection::vec;
use proptest::prelude::*;
use zookeeper::mechanism::{EmptyLog, Mechanisms};

use crate::storage::Command::{Commit, Snapshot};
use crate::storage::{Commands, StorageMachine, append, config, send, started};

const LOG: &str = "/d/version-2/log.100000001";
const SNAPSHOT: &str = "/d/version-2/snapshot.100000002";
const HEADER_LEN: usize = 16;

/// A log of two transactions, and a snapshot that contains both.
fn files() -> (Vec<u8>, Vec<u8>) {
    let mut storage = started(config(Mechanisms::default()));
    send(&mut storage, [append(1, 1), append(1, 2), Commit(2), Snapshot { synced: true }]);
    let files = storage.disk().files();
    (files[LOG].clone(), files[SNAPSHOT].clone())
}

/// Sixteen bytes per line, like `xxd`.
fn hex(bytes: &[u8]) -> String {
    let line = |line: &[u8]| line.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    bytes.chunks(16).map(line).collect::<Vec<_>>().join("\n")
}

/// The last transaction of a server that starts on these files; `None` if it refuses to start.
fn start(files: &[(&str, &[u8])]) -> Option<u32> {
    let mechanisms = Mechanisms { empty_log: EmptyLog::Removed, ..Mechanisms::default() };
    let machine = StorageMachine::new(config(mechanisms), Commands::default());
    let mut storage = MachineHarness::new(machine);
    for (path, bytes) in files {
        storage.disk().write_file(path, *bytes);
    }
    storage.boot().advance(Duration::ZERO);
    let last = storage.machine().recovered.as_ref().map(|found| found.last_zxid.counter());
    assert_eq!(last.is_none(), storage.take_transcript().contains("fails to start"));
    last
}

#[test]
fn a_log_and_a_snapshot_are_written_as_zookeeper_writes_them() {
    let (log, snapshot) = files();
    assert_snapshot!(format!("log:\n{}\n\nsnapshot:\n{}", hex(&log), hex(&snapshot)));
}

#[test]
fn a_truncated_log_keeps_its_complete_entries() {
    let (whole, _) = files();
    let entry_len = (whole.len() - HEADER_LEN) / 2;
    for length in 0..=whole.len() {
        let complete = length.saturating_sub(HEADER_LEN) / entry_len;
        assert_eq!(start(&[(LOG, &whole[..length])]), Some(complete as u32), "{length} bytes");
        let mut padded = whole[..length].to_vec();
        padded.resize(whole.len() + 4_096, 0);
        if length >= HEADER_LEN {
            assert_eq!(start(&[(LOG, &padded)]), Some(complete as u32), "{length} bytes and zeros");
        }
    }
}

#[test]
fn a_truncated_snapshot_is_ignored_and_a_corrupt_one_is_rejected() {
    let (log, whole) = files();
    for length in 0..whole.len() {
        let last = start(&[(LOG, &log), (SNAPSHOT, &whole[..length])]);
        assert_eq!(last, Some(2), "{length} bytes");
    }
    for at in 0..whole.len() - 5 {
        let mut damaged = whole.clone();
        damaged[at] ^= 1;
        assert_eq!(start(&[(SNAPSHOT, &damaged)]), None, "byte {at}");
        // The very first log can be replayed over an empty tree instead.
        assert_eq!(start(&[(LOG, &log), (SNAPSHOT, &damaged)]), Some(2), "byte {at}");
    }
}

#[test]
fn a_corrupt_entry_is_never_read_as_another_transaction() {
    let (whole, _) = files();
    for bit in HEADER_LEN * 8..whole.len() * 8 {
        let mut damaged = whole.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        // A corrupt length can look like the end of the log. Later transactions are then lost
        // silently, as in ZooKeeper.
        let last = start(&[(LOG, &damaged)]);
        assert!(last.is_none_or(|last| last < 2), "bit {bit}: {last:?}");
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_are_recovered_or_rejected(
        bytes in vec(any::<u8>(), 0..200),
        epoch in vec(any::<u8>(), 0..40),
    ) {
        let (log, snapshot) = files();
        let with_header = |header: &[u8]| [&header[..HEADER_LEN], &bytes, b"\0\0\0\x01/"].concat();
        start(&[(LOG, &bytes)]);
        start(&[(LOG, &with_header(&log))]);
        start(&[(SNAPSHOT, &bytes)]);
        start(&[(SNAPSHOT, &with_header(&snapshot))]);
        start(&[("/d/version-2/currentEpoch", &epoch), (LOG, &log)]);
        start(&[("/d/version-2/acceptedEpoch", &epoch)]);
    }
}
