//! Tests determinism, the passage of time, and each way in which a program can escape the
//! simulation.

use std::fs::{Permissions, set_permissions};
use std::os::unix::fs::PermissionsExt;

use rustix::fs::{XattrFlags, setxattr};

use super::harness::{Harness, compile, launch, sandbox};
use crate::Clock::Simulated;
use crate::{Effect, FileFault, FileOperation, Socket};

#[test]
fn the_seed_determines_thread_order_and_all_random_values() {
    let directory = sandbox();
    let program = compile(&directory, &[]);
    let children = "for i in 1 2 3; do (echo $i | cat) & echo $! $TMPDIR; done; wait";
    for script in [&format!("{program} threads"), &format!("env -i {program} random"), children] {
        let effects = |seed| {
            let sandbox = sandbox();
            let mut harness =
                Harness::new(&sandbox, launch(Simulated, seed, &["sh", "-c", script]));
            assert_eq!(harness.finish(), Ok(0));
            harness.effects
        };
        assert_eq!(effects(1), effects(1));
        assert_ne!(effects(1), effects(2));
    }
}

#[test]
fn time_advances_when_all_threads_are_blocked() {
    let sandbox = sandbox();
    let mut harness = Harness::script(&sandbox, Simulated, "sleep 86400; date +%s");
    harness.run();
    harness.now = harness.process.wake_at().expect("the program is sleeping");
    harness.run();
    assert_eq!(harness.lines(), ["86400"]);
}

#[test]
fn static_glibc_helpers_work() {
    let script = "/sbin/ldconfig -p | grep -q libc.so && ldd /bin/sh | grep -q libc.so";
    assert_eq!(Harness::script(&sandbox(), Simulated, script).finish(), Ok(0));
}

#[test]
fn a_child_can_be_killed() {
    let sandbox = sandbox();
    for (signal, code) in [("TERM", 143), ("KILL", 137)] {
        let script = format!("sleep 600 & sleep 1; kill -s {signal} $!; wait $!");
        assert_eq!(Harness::script(&sandbox, Simulated, &script).finish(), Ok(code));
    }
}

#[test]
fn a_program_works_or_its_unsupported_behaviour_is_reported() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    for (behaviour, end) in [
        ("busy", Ok(0)),
        ("like-java", Ok(0)),
        ("alarm", Err("calls `alarm`, which is not simulated")),
        ("flock", Err("blocks in `flock`, which is not simulated")),
        ("spin", Err("spins: it computes for 1 s without waiting or reading the clock")),
    ] {
        let mut harness = Harness::script(&sandbox, Simulated, &format!("{program} {behaviour}"));
        assert_eq!(harness.finish(), end.map_err(str::to_owned), "{behaviour}");
    }
}

#[test]
fn every_destination_leads_to_the_supervisor() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    let connected =
        |address: &str| Effect::Connected { socket: Socket(1), address: address.into() };
    for (behaviour, effect) in [
        ("database", connected("localhost:5432")),
        ("remote", connected("192.0.2.1:443")),
        ("dns", connected("kafka.test:9092")),
        ("unix", connected("/run/docker.sock")),
        ("udp", Effect::DroppedDatagram { port: 8125 }),
    ] {
        let mut harness = Harness::script(&sandbox, Simulated, &format!("{program} {behaviour}"));
        assert_eq!(harness.finish(), Ok(0));
        assert_eq!(harness.effects[0], effect);
    }
    let _real =
        std::os::unix::net::UnixDatagram::bind(sandbox.dir().join("socket")).expect("a new path");
    let script = format!("cd {}; ./program datagram", sandbox.dir().display());
    assert_eq!(Harness::script(&sandbox, crate::Clock::Real, &script).finish(), Ok(0));
    assert_eq!(Harness::script(&sandbox, Simulated, &script).finish(), Ok(1));
}

#[test]
fn a_static_program_runs_on_the_simulated_clock() {
    for option in ["-static", "-static-pie"] {
        let sandbox = sandbox();
        let program = compile(&sandbox, &[option, "-DSTATIC"]);
        let mut direct = Harness::new(&sandbox, launch(Simulated, 1, &[&program, "time"]));
        assert_eq!(direct.finish(), Ok(0));
        assert_eq!(direct.lines(), [format!("100 {program}")]);
        let script = format!("cd {}; ./program threads; ./program random", sandbox.dir().display());
        let effects = |seed| {
            let mut harness =
                Harness::new(&sandbox, launch(Simulated, seed, &["sh", "-c", &script]));
            assert_eq!(harness.finish(), Ok(0));
            harness.effects
        };
        assert_eq!(effects(1), effects(1));
        assert_ne!(effects(1), effects(2));
    }
}

/// The oracle is the same script on the real file system.
#[test]
fn a_program_sees_its_own_file_changes_and_nobody_else_does() {
    let directory = tempfile::tempdir_in("/dev/shm").expect("a temporary directory");
    let in_directory = |script| format!("cd {}; {script}", directory.path().display());
    let real = |script| {
        let output = std::process::Command::new("sh").args(["-ec", &in_directory(script)]).output();
        String::from_utf8(output.expect("a shell is installed").stdout).expect("the output is text")
    };
    real("mkdir -p a/b c; echo 1 > a/b/f; echo 2 > g; echo 3 > c/h; echo 4 > k; ln -s a/b link");
    real("touch m n");
    let list = "find . ! -newermt @6; find . | sort; grep -r . | sort";
    let changes = "echo 5 >> link/f; rm g; ls; echo 6 > c/i; mv c d; mkdir -p a/new/x; \
        ln -s $PWD/k d/k; echo 7 >> d/k; (cd a/new; echo 8 > ../b/j; cat ../../k); rm -r a/new; \
        printf '#!/bin/sh\\necho 9' > s; chmod +x s; sh s; \
        echo 1 3<m >/dev/fd/3; touch -d @5 - 1<n; rmdir a 2>&- || mv s a";
    let before = real(list);
    let simulated = |sandbox, script| {
        let mut harness = Harness::script(sandbox, Simulated, &in_directory(script));
        assert_eq!(harness.finish(), Ok(0));
        harness.lines().join("\n") + "\n"
    };
    let runs = [sandbox(), sandbox()];
    let changed = simulated(&runs[0], changes) + &simulated(&runs[0], list);
    assert_eq!(simulated(&runs[1], list), before);
    assert_eq!(real(list), before);
    assert!(
        !runs[0].private_files().is_redirected(&directory.path().join("a")),
        "a tree is copied"
    );
    assert_eq!(changed, real(changes) + &real(list));
}

#[test]
fn no_indirect_path_leads_to_a_real_file() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("f");
    std::fs::write(&file, "original").expect("the directory is writable");
    for change in [
        "echo changed > /proc/self/cwd/f",
        "echo changed > /proc/self/root$PWD/f",
        "echo changed > /proc/thread-self/cwd/f",
        "echo changed > /proc/$$/cwd/f",
        "echo changed > /proc/..$PWD/f",
        "echo changed > /dev/pts/../..$PWD/f",
        "echo changed 3< . > /dev/fd/3/f",
        "echo changed < f > /dev/stdin",
        "ln -s /proc/self/cwd here; echo changed > here/f",
        "ln -s $PWD/f soft; ln -L soft hard; echo changed > hard",
        "echo changed > g; mv g /proc/self/cwd/f",
        "(f=$PWD/f; cd /proc/self; echo changed > root$f)",
        "/lib64/ld-linux-x86-64.so.2 /bin/sh -c 'echo changed > f'",
    ] {
        let script = format!("cd {}; {change}; cat f", directory.path().display());
        let sandbox = sandbox();
        let mut harness = Harness::script(&sandbox, Simulated, &script);
        assert_eq!(harness.finish(), Ok(0), "{change}");
        assert_eq!(harness.lines(), ["changed"], "{change}");
        assert_eq!(std::fs::read_to_string(&file).expect("it exists"), "original", "{change}");
    }
}

#[test]
fn a_read_only_descriptor_cannot_change_a_real_file() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    let mut harness =
        Harness::new(&sandbox, launch(Simulated, 1, &[&program, "descriptor", &program]));
    assert_eq!(harness.finish(), Ok(0));
    assert_eq!(harness.lines(), ["-1 -1 -1"]);
}

#[test]
fn kernel_files_of_other_processes_cannot_be_changed() {
    let script =
        format!("echo > /dev/null && ! echo x > /proc/{}/oom_score_adj", std::process::id());
    let sandbox = sandbox();
    let mut harness = Harness::script(&sandbox, Simulated, &script);
    assert_eq!(harness.finish(), Ok(0));
    assert!(harness.lines()[0].ends_with("Permission denied"), "{:?}", harness.lines());
}

#[test]
fn a_static_program_is_contained_whatever_its_name_and_loader() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &["-static", "-DSTATIC"]);
    for script in [
        format!("/lib64/ld-linux-x86-64.so.2 {program} time"),
        format!("cp {program} $TMPDIR/ldconfig; $TMPDIR/ldconfig time"),
    ] {
        let mut harness = Harness::script(&sandbox, Simulated, &script);
        assert_eq!(harness.finish(), Ok(0), "{script}");
        assert!(harness.lines()[0].starts_with("100 "), "{script}: {:?}", harness.lines());
    }
}

#[test]
fn a_change_to_a_file_can_fail_or_crash_the_program() {
    let hang = FileFault::Hang(machine::Duration::from_secs(5));
    for (fault, code, contents) in [
        (FileFault::CrashBefore, 137, ""),
        (FileFault::CrashAfter, 137, "1\n"),
        (hang, 137, ""),
        (FileFault::Fail, 1, ""),
    ] {
        let sandbox = sandbox();
        let mut launch = launch(Simulated, 1, &["sh", "-c", "echo 1 > /rehearsal/f"]);
        launch.on_file_change =
            Box::new(move |operation, _| (operation == FileOperation::Write).then_some(fault));
        let mut harness = Harness::new(&sandbox, launch);
        assert_eq!(harness.finish(), Ok(code));
        assert_eq!(harness.now.as_micros() > 5_000_000, fault == hang);
        let file = sandbox.private_files().run_directory().join("f");
        assert_eq!(std::fs::read_to_string(file).expect("the file exists"), contents);
    }
}

#[test]
fn a_program_that_gains_privileges_never_starts() {
    let kind = "a program with setuid, setgid or file capabilities";
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    let assert_refused = || {
        let mut direct = Harness::new(&sandbox, launch(Simulated, 1, &[&program]));
        assert_eq!(direct.finish(), Err(format!("is {kind}")));
        let script = format!("cd {}; ./program busy; true", sandbox.dir().display());
        let end = Harness::script(&sandbox, Simulated, &script).finish();
        assert_eq!(end, Err(format!("runs `./program`, {kind}")));
    };
    let set_mode = |mode| set_permissions(&program, Permissions::from_mode(mode)).expect("ours");
    for mode in [0o4755, 0o2755] {
        set_mode(mode);
        assert_refused();
    }
    set_mode(0o755);
    // A `vfs_cap_data` of revision 2 with CAP_NET_BIND_SERVICE. Only root may set it.
    let capability = [0x0200_0001_u32, 1 << 10, 0, 0, 0].map(u32::to_le_bytes).concat();
    if setxattr(&program, "security.capability", &capability, XattrFlags::empty()).is_ok() {
        assert_refused();
    }
}
