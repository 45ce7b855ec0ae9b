//! Tests determinism, the passage of time, and each way in which a program can escape the
//! simulation.

use std::fs::{Permissions, set_permissions};
use std::os::unix::fs::PermissionsExt;

use rustix::fs::{XattrFlags, setxattr};

use super::harness::{Harness, compile, launch, sandbox};
use crate::Clock::Simulated;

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
fn static_glibc_helpers_are_allowed() {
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
        ("database", Err("connects to 127.0.0.1:5432")),
        ("remote", Err("connects to 192.0.2.1:443")),
        ("udp", Err("sends UDP to 127.0.0.1:8125")),
        ("dns", Err("looks up `kafka.test` in the DNS")),
        ("alarm", Err("calls `alarm`, which is not simulated")),
        ("flock", Err("blocks in `flock`, which is not simulated")),
        ("spin", Err("spins: it computes for 1 s without waiting or reading the clock")),
    ] {
        let mut harness = Harness::script(&sandbox, Simulated, &format!("{program} {behaviour}"));
        assert_eq!(harness.finish(), end.map_err(str::to_owned), "{behaviour}");
    }
}

#[test]
fn a_program_without_libc_is_detected_even_behind_a_shell() {
    let like_go = r#"-Dmain=__attribute__((section(".go.buildinfo"))) main"#;
    for (option, kind) in [
        ("-static", "a statically linked program"),
        (like_go, "a Go program, which does not use libc"),
    ] {
        let sandbox = sandbox();
        let program = compile(&sandbox, &[option]);
        let mut direct = Harness::new(&sandbox, launch(Simulated, 1, &[&program]));
        assert_eq!(direct.finish(), Err(format!("is {kind}")));
        let script = format!("cd {}; ./program", sandbox.dir().display());
        let end = Harness::script(&sandbox, Simulated, &script).finish();
        assert_eq!(end, Err(format!("runs `./program`, {kind}")));
        let script = format!("{script}.sh");
        let script =
            format!("echo '#!{program} abort' > {program}.sh; chmod +x {program}.sh; {script}");
        let end = Harness::script(&sandbox, Simulated, &script).finish();
        assert_eq!(end, Err(format!("runs `./program.sh`, {kind}")));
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
