//! Tests files, syncs, clocks and randomness.

use machine::{Disk, DiskError, Duration, Input, Rng, RngKey};

use crate::harness::{SEED, Test};

/// Calls `check` with the disk of a new node.
fn with_disk(test: &mut Test, check: fn(&mut dyn Disk)) {
    test.start("a", move |input, cx, me| {
        if input == Input::Booted {
            check(cx.disk());
            me.log("done");
        }
    });
    test.wait("a", "done");
}

fn text(disk: &mut dyn Disk, path: &str) -> Result<String, DiskError> {
    disk.read(path, 0, 1000).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

pub fn files_keep_their_content(test: &mut Test) {
    with_disk(test, |disk| {
        assert_eq!(disk.append("/data/log", b"x"), Err(DiskError::NotFound), "no directory");
        assert_eq!(disk.list("/data"), Err(DiskError::NotFound));
        assert_eq!(disk.create_dir("/data/version-2"), Ok(()));
        assert_eq!(disk.create_dir("/data/version-2"), Ok(()), "the directory already exists");
        assert_eq!(disk.append("/data/log", b"hello"), Ok(()));
        assert_eq!(disk.append("/data/log", b" world"), Ok(()));
        assert_eq!(disk.len("/data/log"), Ok(11));
        assert_eq!(text(disk, "/data/log").as_deref(), Ok("hello world"));
        for (offset, length, expected) in [(6, 3, "wor"), (9, 100, "ld"), (11, 1, ""), (99, 1, "")]
        {
            let read = disk.read("/data/log", offset, length);
            assert_eq!(read.as_deref(), Ok(expected.as_bytes()));
        }
        assert_eq!(disk.read("/data/none", 0, 1), Err(DiskError::NotFound));

        assert_eq!(disk.write("/data/log", 0, b"J"), Ok(()));
        assert_eq!(disk.write("/data/log", 11, b"!?"), Ok(()), "at the end");
        assert_eq!(disk.write("/data/log", 14, b"x"), Err(DiskError::Io), "past the end");
        assert_eq!(disk.write("/data/none", 0, b"x"), Err(DiskError::NotFound));
        assert_eq!(text(disk, "/data/log").as_deref(), Ok("Jello world!?"));

        assert_eq!(disk.truncate("/data/log", 5), Ok(()));
        assert_eq!(disk.truncate("/data/log", 50), Ok(()), "truncation never extends a file");
        assert_eq!(disk.truncate("/data/none", 0), Err(DiskError::NotFound));
        assert_eq!(disk.append("/data/log", b"!"), Ok(()));
        assert_eq!(text(disk, "/data/log").as_deref(), Ok("Jello!"));
    });
}

pub fn files_can_be_renamed_and_removed(test: &mut Test) {
    with_disk(test, |disk| {
        let list = |disk: &mut dyn Disk| disk.list("/d").expect("the directory exists").join(" ");
        assert_eq!(disk.create_dir("/d/sub"), Ok(()));
        assert_eq!(disk.list("/"), Ok(vec!["d".into()]));
        for name in ["/d/zz", "/d/a", "/d/m.10", "/d/m.9", "/d/sub/inner"] {
            assert_eq!(disk.append(name, name.as_bytes()), Ok(()));
        }
        assert_eq!(list(disk), "a m.10 m.9 sub zz");
        assert_eq!(disk.rename("/d/zz", "/d/a"), Ok(()));
        assert_eq!(list(disk), "a m.10 m.9 sub");
        assert_eq!(text(disk, "/d/a").as_deref(), Ok("/d/zz"));
        assert_eq!(disk.rename("/d/zz", "/d/b"), Err(DiskError::NotFound));
        assert_eq!(disk.remove("/d/m.10"), Ok(()));
        assert_eq!(disk.remove("/d/m.10"), Err(DiskError::NotFound));
        assert_eq!(disk.len("/d/m.10"), Err(DiskError::NotFound));
        assert_eq!(disk.rename("/d/sub/inner", "/d/inner"), Ok(()));
        assert_eq!(list(disk), "a inner m.9 sub");
        assert_eq!(disk.list("/d/sub"), Ok(vec![]));
    });
}

pub fn every_sync_completes(test: &mut Test) {
    let mut tickets = Vec::new();
    test.start("a", move |input, cx, me| match input {
        Input::Booted => {
            let disk = cx.disk();
            disk.create_dir("/data").expect("a new disk accepts a directory");
            disk.append("/data/log", b"hello").expect("a new disk accepts a file");
            tickets.push((disk.sync("/data/log"), "file"));
            tickets.push((disk.sync_dir("/data"), "directory"));
            tickets.push((disk.sync("/data/none"), "no file"));
            tickets.push((disk.sync_dir("/none"), "no directory"));
        }
        Input::Synced { ticket, result } => {
            let place = tickets.iter().position(|(requested, _)| *requested == ticket);
            let (_, name) = tickets.remove(place.expect("each ticket completes once"));
            me.log(format!("{name}: {result:?}"));
        }
        other => panic!("unexpected: {other:?}"),
    });
    test.wait("a", "file: Ok(())");
    test.wait("a", "directory: Ok(())");
    test.wait("a", "no file: Err(NotFound)");
    test.wait("a", "no directory: Err(NotFound)");
}

/// A sync applies to the file that it was requested for, even if the file is renamed immediately.
pub fn a_sync_survives_a_rename(test: &mut Test) {
    test.start("a", |input, cx, me| match input {
        Input::Booted => {
            cx.disk().append("/new", b"hello").expect("a new disk accepts a file");
            cx.disk().sync("/new");
            cx.disk().rename("/new", "/old").expect("the file exists");
        }
        Input::Synced { result, .. } => me.log(format!("{result:?}")),
        other => panic!("unexpected: {other:?}"),
    });
    test.wait("a", "Ok(())");
}

/// Files survive a process restart whether or not they were synced.
pub fn files_survive_a_restart(test: &mut Test) {
    test.start("a", |input, cx, me| {
        if input == Input::Booted {
            let found = text(cx.disk(), "/log");
            cx.disk().append("/log", b"x").expect("the root exists");
            me.log(format!("{} finds {found:?}", me.incarnation));
        }
    });
    test.wait("a", "1 finds Err(NotFound)");
    for expected in ["2 finds Ok(\"x\")", "3 finds Ok(\"xx\")"] {
        test.kill("a");
        test.restart("a");
        test.wait("a", expected);
    }
}

/// Random numbers depend only on the seed, the node, its process and the purpose.
pub fn randomness_is_the_same_everywhere(test: &mut Test) {
    let draws = |input, cx: &mut crate::harness::Cx<'_>, me: &mut crate::harness::Node| {
        if input == Input::Booted {
            let first = cx.rng("timeout").below(1_000_000);
            let other = cx.rng("order").below(1_000_000);
            me.log(format!("{first} {other} {}", cx.rng("timeout").below(1_000_000)));
        }
    };
    let expected = |node: &str, incarnation: u64| {
        let rng = |purpose| Rng::for_key(SEED, node, incarnation, RngKey { component: 0, purpose });
        let mut timeout = rng("timeout");
        let mut order = rng("order");
        let first = timeout.below(1_000_000);
        let other = order.below(1_000_000);
        format!("{first} {other} {}", timeout.below(1_000_000))
    };
    test.start("a", draws);
    test.start("b", draws);
    test.wait("a", &expected("a", 1));
    test.wait("b", &expected("b", 1));
    test.kill("a");
    test.restart("a");
    test.wait("a", &expected("a", 2));
}

/// Wake-ups are never early, and both clocks advance.
pub fn wake_ups_are_never_early(test: &mut Test) {
    let mut booted = None;
    test.start("a", move |input, cx, me| match (input, booted) {
        (Input::Booted, _) => {
            booted = Some((cx.now(), cx.wall_time()));
            me.wake_in(30, cx);
        }
        (Input::Woke, Some((now, wall))) => {
            assert!(cx.now() >= now + Duration::from_millis(30));
            assert!(cx.wall_time().as_micros() >= wall.as_micros() + 25_000);
            me.log("woke");
        }
        (other, _) => panic!("unexpected: {other:?}"),
    });
    test.wait("a", "woke");
}
