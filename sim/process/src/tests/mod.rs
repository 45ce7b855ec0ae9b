//! Tests behaviour common to both clocks. The tests live inside the crate so that they get a
//! shorter watchdog timeout.

mod harness;
#[cfg(all(feature = "simulated-clock", target_arch = "x86_64"))]
mod hosted;
#[cfg(all(feature = "simulated-clock", target_arch = "x86_64"))]
mod simulated_clock;
#[cfg(all(feature = "simulated-clock", target_arch = "x86_64"))]
mod snapshots;

use std::process::Command;

use self::harness::{CLOCKS, Harness, compile, launch, sandbox};
use crate::{Effect, Process};

#[test]
fn large_transfers_complete_in_both_directions_before_the_close() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    for &clock in CLOCKS {
        let mut harness = Harness::script(&sandbox, clock, &format!("env A=b {program} echo"));
        assert_eq!(harness.finish(), Ok(0));
        assert_eq!(harness.lines(), ["sending", "3000000", "!"]);
        let start = &harness.effects[..2];
        assert!(start.iter().any(|effect| matches!(effect, Effect::Connected { .. })));
        assert!(start.contains(&Effect::Printed("sending".to_owned())));
    }
}

#[test]
fn a_missing_program_is_an_error() {
    for &clock in CLOCKS {
        assert!(Process::spawn(launch(clock, 1, &["no-such-program"]), &sandbox()).is_err());
    }
}

#[test]
fn a_crash_is_reported_after_the_last_output() {
    let sandbox = sandbox();
    let script = format!("ulimit -c 0; printf oops >&2; exec {} abort", compile(&sandbox, &[]));
    for &clock in CLOCKS {
        let mut harness = Harness::script(&sandbox, clock, &script);
        assert_eq!(harness.finish(), Ok(134));
        assert_eq!(harness.lines(), ["oops"]);
    }
}

#[test]
fn sigterm_reaches_only_the_first_process() {
    let sandbox = sandbox();
    let program = compile(&sandbox, &[]);
    for &clock in CLOCKS {
        for (prefix, code) in [("exec", 15), ("", 143)] {
            let script = format!("{prefix} {program} graceful; true");
            let mut harness = Harness::script(&sandbox, clock, &script);
            harness.run_until_printed("ready");
            harness.process.pause();
            harness.process.resume();
            harness.process.terminate();
            assert_eq!(harness.finish(), Ok(code));
            assert_eq!(harness.effects.contains(&Effect::SignalNotForwarded), prefix.is_empty());
        }
    }
}

#[test]
fn a_program_that_ignores_sigterm_runs_until_it_is_killed() {
    let sandbox = sandbox();
    let script = r"trap '' TERM; echo ready; sleep 0.1; printf 'alive\nstill'; sleep 600";
    for &clock in CLOCKS {
        let mut harness = Harness::script(&sandbox, clock, script);
        harness.run_until_printed("ready");
        harness.process.terminate();
        harness.run_until_printed("alive");
        assert_eq!(harness.process.kill(), ["still"]);
        assert!(harness.process.kill().is_empty());
    }
}

#[test]
fn an_output_flood_is_chunked_and_long_lines_are_truncated() {
    let sandbox = sandbox();
    for &clock in CLOCKS {
        let mut harness = Harness::script(&sandbox, clock, "printf '%200000s\n' x; yes");
        harness.run_until(|harness| harness.effects.len() > 100_000);
        assert!(harness.effects.len() < 140_000);
        assert_eq!(harness.lines()[0].len(), 2_000);
    }
}

/// The children hold a lock, which is released once they have all exited.
#[test]
fn no_child_outlives_the_process_or_the_sandbox() {
    for &clock in CLOCKS {
        for drops_sandbox in [false, true] {
            let sandbox = sandbox();
            let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
            let lock = file.path().display().to_string();
            let children = "sleep 600 & (setsid sh -c 'echo ready; sleep 600' &); wait";
            let script = format!("exec 9<{lock}; flock 9; {children}");
            let mut harness = Harness::script(&sandbox, clock, &script);
            harness.run_until_printed("ready");
            assert!(file.as_file().try_lock().is_err());
            if drops_sandbox {
                drop(sandbox);
            } else {
                drop(harness);
            }
            let status = Command::new("flock").args(["--wait", "60", &lock, "true"]).status();
            assert!(status.expect("`flock` is installed").success());
        }
    }
}
