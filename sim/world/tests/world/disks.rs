//! Tests disk durability, data loss and corruption.

use std::collections::BTreeSet;

use machine::{DiskError, Duration};
use world::{DiskFault, Fault};

use crate::scripted::{Script, TestWorld, ms, on_disk, within};

/// Writes and syncs 100 `a` bytes, then writes 1000 `b` bytes without syncing.
fn writer() -> Script {
    Script::default()
        .at(1, |me, cx| {
            on_disk(me, cx, |disk| disk.create_dir("/d"));
            on_disk(me, cx, |disk| disk.append("/d/log", &[b'a'; 100]));
            cx.disk().sync("/d/log");
        })
        .at(100, |me, cx| on_disk(me, cx, |disk| disk.append("/d/log", &[b'b'; 1_000])))
}

fn disk(test: &mut TestWorld, fault: DiskFault) -> &mut TestWorld {
    let node = test.nodes[0];
    test.apply(Fault::Disk { node, fault })
}

fn file(test: &TestWorld, path: &str) -> Option<Vec<u8>> {
    test.world.file(test.nodes[0], path).map(Vec::from)
}

fn durable(test: &TestWorld, path: &str) -> Option<u64> {
    test.world.durable_len(test.nodes[0], path)
}

fn names(test: &TestWorld) -> Vec<String> {
    test.world.files(test.nodes[0]).map(|(path, _)| path.to_owned()).collect()
}

#[test]
fn data_is_durable_only_after_the_sync_completes() {
    let mut test = TestWorld::new(1, [writer]);
    test.run(ms(1));
    assert_eq!(durable(&test, "/d/log"), None, "not even the directory entry is durable");
    test.run(ms(50));
    let (at, _, result) = test.node(0).synced[0];
    assert_eq!(result, Ok(()));
    assert!(within(at, 2, 5));
    assert_eq!(durable(&test, "/d/log"), Some(100));
    test.run(ms(150));
    assert_eq!(durable(&test, "/d/log"), Some(100), "the rest was not synced");
    assert_eq!(names(&test), ["/d/log"]);
}

#[test]
fn the_kernel_writes_back_old_changes() {
    for seed in 1..=20 {
        let mut test = TestWorld::new(seed, [writer]);
        test.run(ms(36_000));
        let node = test.nodes[0];
        let host = test.world.host_of(node);
        // Write-back happens when the disk is used, or at the latest at power loss.
        test.apply(Fault::PowerLoss { host });
        assert_eq!(file(&test, "/d/log").map(|bytes| bytes.len()), Some(1_100));
    }
}

#[test]
fn a_sync_covers_what_was_written_before_it() {
    fn eager() -> Script {
        Script::default().at(1, |me, cx| {
            on_disk(me, cx, |disk| disk.append("/f", b"before"));
            cx.disk().sync("/f");
            on_disk(me, cx, |disk| disk.append("/f", b"after"));
        })
    }
    let mut test = TestWorld::new(1, [eager]);
    test.run(ms(50));
    assert_eq!(durable(&test, "/f"), Some(6));
}

/// The possible states of the log after a power loss across many seeds, classified by length and by
/// whether it has a hole.
fn left_by_power_loss(torn: bool) -> BTreeSet<&'static str> {
    let outcome = |seed| {
        let mut test = TestWorld::new(seed, [writer]);
        disk(&mut test, DiskFault::TornTail(torn)).run(ms(101)).power_loss(0).restart(0);
        let bytes = file(&test, "/d/log").expect("the file was synced");
        assert!(bytes.len() >= 100 && bytes[..100].iter().all(|byte| *byte == b'a'));
        match bytes.len() {
            _ if bytes.contains(&0) => "a hole",
            100 => "nothing",
            1_100 => "everything",
            _ => "a prefix",
        }
    };
    (0..40).map(outcome).collect()
}

#[test]
fn power_loss_keeps_a_prefix_of_what_was_not_synced() {
    assert_eq!(left_by_power_loss(false), ["everything", "nothing"].into());
}

#[test]
fn with_torn_tails_the_last_write_may_be_incomplete() {
    let all = ["a hole", "everything", "a prefix", "nothing"];
    assert_eq!(left_by_power_loss(true), all.into());
}

#[test]
fn power_loss_can_undo_overwrites_and_truncations() {
    fn editor() -> Script {
        Script::default()
            .at(1, |me, cx| {
                on_disk(me, cx, |disk| disk.append("/f", b"0123456789"));
                cx.disk().sync("/f");
            })
            .at(100, |me, cx| {
                on_disk(me, cx, |disk| disk.write("/f", 8, b"WXYZ"));
                on_disk(me, cx, |disk| disk.truncate("/f", 4));
                on_disk(me, cx, |disk| disk.append("/f", b"new"));
            })
    }
    let outcome = |seed| {
        let mut test = TestWorld::new(seed, [editor]);
        test.run(ms(101));
        assert_eq!(file(&test, "/f").as_deref(), Some(&b"0123new"[..]));
        assert_eq!(durable(&test, "/f"), Some(4));
        test.power_loss(0);
        String::from_utf8(file(&test, "/f").expect("synced")).expect("text")
    };
    let left: BTreeSet<String> = (0..40).map(outcome).collect();
    let expected = ["0123456789", "01234567WXYZ", "0123", "0123new"];
    assert_eq!(left, expected.map(String::from).into());
}

/// Writes a temporary file, syncs it and renames it. Also syncs the directory if `dir` is set.
fn replacer(dir: bool) -> Script {
    let me = Script::default()
        .at(1, |me, cx| {
            on_disk(me, cx, |disk| disk.append("/f", b"old"));
            cx.disk().sync("/f");
        })
        .at(50, |me, cx| {
            on_disk(me, cx, |disk| disk.append("/f.tmp", b"new"));
            cx.disk().sync("/f.tmp");
        })
        .at(100, |me, cx| on_disk(me, cx, |disk| disk.rename("/f.tmp", "/f")));
    if dir {
        me.at(150, |_, cx| {
            cx.disk().sync_dir("/");
        })
    } else {
        me
    }
}

#[test]
fn a_rename_without_a_sync_may_be_lost() {
    let outcome = |seed| {
        let mut test = TestWorld::new(seed, [|| replacer(false)]);
        test.run(ms(120));
        assert_eq!(durable(&test, "/f"), None, "the path may refer to either file");
        test.power_loss(0);
        file(&test, "/f").expect("one of the two versions survives")
    };
    let left: BTreeSet<Vec<u8>> = (0..20).map(outcome).collect();
    assert_eq!(left, [b"old".to_vec(), b"new".to_vec()].into());
}

#[test]
fn a_strict_disk_loses_renames_without_a_directory_sync() {
    for (dir, expected) in [(false, b"old"), (true, b"new")] {
        for seed in 0..5 {
            let make = if dir { || replacer(true) } else { || replacer(false) };
            let mut test = TestWorld::new(seed, [make]);
            disk(&mut test, DiskFault::LoseRenames(true)).run(ms(200)).power_loss(0);
            assert_eq!(file(&test, "/f").as_deref(), Some(&expected[..]));
            let temporary = file(&test, "/f.tmp").is_some();
            assert_eq!(temporary, !dir, "the temporary file was synced, its rename was not");
        }
    }
}

#[test]
fn a_disk_that_becomes_strict_keeps_the_renames_that_were_written_back() {
    let mut test = TestWorld::new(1, [|| replacer(false)]);
    test.run(ms(60_000));
    disk(&mut test, DiskFault::LoseRenames(true)).power_loss(0);
    assert_eq!(file(&test, "/f").as_deref(), Some(&b"new"[..]));
}

#[test]
fn any_sync_persists_earlier_directory_operations() {
    fn remover() -> Script {
        Script::default()
            .at(1, |me, cx| {
                on_disk(me, cx, |disk| disk.append("/old", b"1"));
                cx.disk().sync("/old");
            })
            .at(50, |me, cx| {
                on_disk(me, cx, |disk| disk.remove("/old"));
                on_disk(me, cx, |disk| disk.append("/new", b"2"));
                cx.disk().sync("/new");
            })
    }
    for seed in 0..10 {
        let mut test = TestWorld::new(seed, [remover]);
        test.run(ms(100)).power_loss(0);
        assert_eq!(names(&test), ["/new"]);
    }
}

#[test]
fn a_full_disk_accepts_what_fits() {
    fn filler() -> Script {
        Script::default()
            .at(10, |me, cx| on_disk(me, cx, |disk| disk.append("/f", &[1; 60])))
            .at(11, |me, cx| on_disk(me, cx, |disk| disk.append("/f", &[1; 60])))
            .at(12, |me, cx| on_disk(me, cx, |disk| disk.write("/f", 0, &[1; 60])))
            .at(13, |me, cx| on_disk(me, cx, |disk| disk.truncate("/f", 0)))
            .at(14, |me, cx| on_disk(me, cx, |disk| disk.append("/f", &[1; 100])))
            .at(20, |me, cx| on_disk(me, cx, |disk| disk.append("/f", &[1; 1])))
    }
    let mut test = TestWorld::new(1, [filler]);
    disk(&mut test, DiskFault::Full { free_bytes: 100 }).run(ms(15));
    disk(&mut test, DiskFault::FreeSpace).run(ms(25));
    let expected = [Ok(()), Err(DiskError::NoSpace), Ok(()), Ok(()), Ok(()), Ok(())];
    assert_eq!(test.node(0).disk, expected);
}

#[test]
fn a_broken_device_fails_until_it_is_repaired() {
    let mut test = TestWorld::new(1, [writer]);
    disk(&mut test, DiskFault::FailSyncs).run(ms(50));
    assert_eq!(test.node(0).synced[0].2, Err(DiskError::Io));
    assert_eq!(durable(&test, "/d/log"), None);
    disk(&mut test, DiskFault::FailWrites).run(ms(150));
    assert_eq!(test.node(0).disk, [Ok(()), Ok(()), Err(DiskError::Io)]);

    let mut test = TestWorld::new(1, [writer]);
    disk(&mut test, DiskFault::FailWrites);
    disk(&mut test, DiskFault::Repair).run(ms(150));
    assert_eq!(test.node(0).disk, [Ok(()), Ok(()), Ok(())]);
}

#[test]
fn a_lying_sync_succeeds_and_persists_nothing() {
    let mut lost = false;
    for seed in 0..10 {
        let mut test = TestWorld::new(seed, [writer]);
        disk(&mut test, DiskFault::LyingSync(true)).run(ms(50));
        assert_eq!(test.node(0).synced[0].2, Ok(()));
        assert_eq!(durable(&test, "/d/log"), None, "nothing is actually durable");
        test.power_loss(0);
        lost |= file(&test, "/d/log").is_none();
    }
    assert!(lost);
}

#[test]
fn bit_rot_flips_one_bit_of_a_matching_file() {
    let mut test = TestWorld::new(1, [writer]);
    let rot = |path: &str| DiskFault::BitRot { path_contains: path.into() };
    disk(test.run(ms(50)), rot("nothing")).run(ms(51));
    assert_eq!(file(&test, "/d/log"), Some(vec![b'a'; 100]));
    disk(&mut test, rot("log"));
    let bits = |bytes: Vec<u8>| bytes.iter().map(|byte| (byte ^ b'a').count_ones()).sum::<u32>();
    assert_eq!(file(&test, "/d/log").map(bits), Some(1));
    test.power_loss(0);
    assert_eq!(file(&test, "/d/log").map(bits), Some(1), "durable bytes rot too");
}

#[test]
fn a_wiped_disk_is_empty() {
    let mut test = TestWorld::new(1, [writer]);
    let node = test.nodes[0];
    test.run(ms(50)).kill(0).apply(Fault::Wipe { node }).restart(0).run(ms(60));
    assert!(names(&test).is_empty());
}

#[test]
fn a_mounted_disk_fails_and_is_wiped_alone() {
    for (directory, is_affected) in [("/d", true), ("/d2", false)] {
        let mut test = TestWorld::new(1, []);
        let host = test.world.add_host(world::HostSpec::simple("a"));
        let node = test.world.add_node("a", host, |_| writer());
        test.nodes.push(node);
        test.world.mount_disk(node, "/d");
        test.world.mount_disk(node, "/d2");
        let fault = DiskFault::FailWrites;
        test.apply(Fault::Boot { node }).run(ms(50));
        test.apply(Fault::DiskAt { node, directory: directory.into(), fault }).run(ms(150));
        assert_eq!(test.node(0).disk[2].is_err(), is_affected);
        assert_eq!(durable(&test, "/d/log"), Some(100));
        test.kill(0).apply(Fault::WipeAt { node, directory: directory.into() });
        assert_eq!(names(&test).is_empty(), is_affected);
    }
}

#[test]
fn a_stalled_disk_blocks_calls_and_holds_syncs() {
    let mut test = TestWorld::new(1, [writer]);
    disk(test.run(ms(1)), DiskFault::Stall).run(ms(500));
    assert!(test.node(0).synced.is_empty());
    let Err(DiskError::WouldBlock(ticket)) = test.node(0).disk[2] else {
        panic!("the append at 100 ms would block");
    };
    assert_eq!(
        file(&test, "/d/log").map(|bytes| bytes.len()),
        Some(100),
        "the blocked append had no effect"
    );
    disk(&mut test, DiskFault::Resume).run(ms(600));
    assert_eq!(test.node(0).ready, [(ms(500), ticket)]);
    assert!(within(test.node(0).synced[0].0, 501, 504));
}

#[test]
fn the_page_cache_can_be_read_while_the_disk_is_stalled() {
    fn reader() -> Script {
        Script::default()
            .at(1, |me, cx| {
                on_disk(me, cx, |disk| disk.create_dir("/d"));
                on_disk(me, cx, |disk| disk.append("/d/log", b"some"));
                cx.disk().sync("/d/log");
            })
            .at(100, |me, cx| on_disk(me, cx, |disk| disk.read("/d/log", 0, 4).map(drop)))
    }
    let mut test = TestWorld::new(1, [reader]);
    disk(test.run(ms(50)), DiskFault::Stall).run(ms(150));
    assert_eq!(test.node(0).disk[2], Ok(()), "the file was written since power-on");
}

#[test]
fn sync_latency_matches_the_fault() {
    let mut test = TestWorld::new(1, [writer]);
    let low = Duration::from_millis(40);
    let high = Duration::from_millis(45);
    disk(&mut test, DiskFault::SyncLatency { low, high }).run(ms(90));
    assert!(within(test.node(0).synced[0].0, 41, 46));
}
