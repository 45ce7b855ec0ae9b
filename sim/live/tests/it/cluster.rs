//! Tests [`LiveCluster`]: processes, exits, data directories and logging.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use live::{ExitCause, LiveCluster, LiveNodeExit, NodeSpec, Options};
use machine::{Context, DiskError, Event, Input, Instant, Level, Machine};

/// Long enough for anything that is expected to happen.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
struct Log(Level, &'static str);

impl Event for Log {
    fn level(&self) -> Level {
        self.0
    }
}

impl std::fmt::Display for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.1)
    }
}

/// A test machine with one fixed behaviour.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Behaviour {
    Exits,
    Panics,
    /// Emits events, and exits when it is stopped.
    Stops,
    IgnoresStop,
    LeavesItsDirectory,
    /// Reacts to a failed write as Kafka 4 does in log recovery.
    DeletesAfterError,
}

impl Machine for Behaviour {
    type Event = Log;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, Log>) {
        match (*self, input) {
            (Self::Exits, Input::Booted) => cx.exit(3, "nothing to do"),
            (Self::Panics, Input::Booted) => panic!("a bug"),
            (Self::Stops, Input::Booted) => {
                cx.emit(Log(Level::Info, "is ready"));
                cx.emit(Log(Level::Debug, "has details"));
            }
            (Self::Stops, Input::Stop) => cx.exit(0, "asked to stop"),
            (Self::LeavesItsDirectory, Input::Booted) => {
                assert_eq!(cx.disk().append("/../outside", b"x"), Err(DiskError::Io));
                assert_eq!(cx.disk().list("/a/../.."), Err(DiskError::Io));
                cx.exit(0, "not permitted");
            }
            (Self::DeletesAfterError, Input::Booted) => {
                if cx.disk().append("/full", b"x").is_err() {
                    cx.disk().truncate("/log", 0).ok();
                    cx.disk().remove("/log").ok();
                }
                cx.exit(0, "recovered");
            }
            _ => {}
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        None
    }

    fn view(&self) {}
}

/// A cluster with a node called `node`.
fn start(directory: &str, behaviour: Behaviour) -> LiveCluster {
    let mut live = LiveCluster::new(Options::default());
    let root = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("live-{directory}"));
    let spec = NodeSpec::new("node", root);
    live.start(spec, move |_| behaviour).expect("the node starts");
    live
}

fn exit(incarnation: u64, cause: ExitCause) -> Option<LiveNodeExit> {
    Some(LiveNodeExit { node: "node".to_owned(), incarnation, cause })
}

fn exited(code: i32, reason: &str) -> ExitCause {
    ExitCause::Exited { code, reason: reason.to_owned() }
}

#[test]
fn each_exit_is_reported_once() {
    let mut live = start("exit", Behaviour::Exits);
    assert_eq!(live.wait_any_exit(TIMEOUT), exit(1, exited(3, "nothing to do")));
    assert_eq!(live.kill("node"), None, "it was not running any more");
    live.restart("node").expect("a stopped node can be restarted");
    assert_eq!(live.wait_any_exit(TIMEOUT), exit(2, exited(3, "nothing to do")));
    assert_eq!(live.wait_any_exit(Duration::ZERO), None);
}

#[test]
fn a_panic_ends_only_its_node() {
    let mut live = start("panic", Behaviour::Panics);
    assert_eq!(live.wait_any_exit(TIMEOUT), exit(1, ExitCause::Panicked("a bug".to_owned())));
    assert!(!live.is_running("node"));
}

#[test]
fn stop_waits_and_then_kills() {
    let mut live = start("stop", Behaviour::Stops);
    assert!(live.is_running("node"));
    assert_eq!(live.stop("node", TIMEOUT), exit(1, exited(0, "asked to stop")));
    assert_eq!(live.stop("node", TIMEOUT), None);

    let mut live = start("ignores-stop", Behaviour::IgnoresStop);
    assert_eq!(live.stop("node", Duration::from_millis(50)), exit(1, ExitCause::Killed));
    assert_eq!(live.stop("nobody", TIMEOUT), None);
    assert!(live.restart("nobody").is_err());
}

#[test]
fn a_running_node_can_be_restarted_from_async_code() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let mut live = start("restart", Behaviour::IgnoresStop);
        live.restart("node").expect("a running node can be restarted");
        assert!(live.is_running("node"));
        assert_eq!(live.kill("node"), exit(2, ExitCause::Killed));
        assert_eq!(
            live.wait_any_exit(Duration::ZERO),
            None,
            "the restart killed the first process"
        );
    });
}

#[test]
#[cfg(unix)]
fn run_until_signal_ends_with_sigterm() {
    let mut live = start("signal", Behaviour::Exits);
    let mut exits = 0;
    let result = live.run_until_signal(|live, exit| {
        assert_eq!(exit.cause, exited(3, "nothing to do"));
        exits += 1;
        if exits == 1 {
            return live.restart("node").is_ok();
        }
        let pid = std::process::id().to_string();
        let kill =
            std::process::Command::new("/bin/sh").args(["-c", "kill -TERM $0", &pid]).status();
        kill.expect("a shell is installed").success()
    });
    assert!(result.is_ok());
    assert_eq!(exits, 2);
}

#[test]
fn paths_cannot_escape_the_root_directory() {
    let mut live = start("folder", Behaviour::LeavesItsDirectory);
    assert_eq!(live.wait_any_exit(TIMEOUT), exit(1, exited(0, "not permitted")));
}

#[test]
fn events_are_logged() {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("live-events.log");
    let file = Arc::new(File::create(&path).expect("a new file"));
    let log = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG);
    log.with_ansi(false).without_time().with_writer(file).init();
    start("events", Behaviour::Stops).stop("node", TIMEOUT);
    let text = std::fs::read_to_string(path).expect("log lines are text");
    assert!(text.contains(r#" INFO rehearsal: is ready node="node""#), "{text}");
    assert!(text.contains(r#"DEBUG rehearsal: has details node="node""#), "{text}");
}

#[test]
#[cfg(target_os = "linux")]
fn an_io_error_ends_the_process_before_it_can_delete_anything() {
    let root = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("live-full-disk");
    std::fs::remove_dir_all(&root).ok();
    std::fs::create_dir_all(&root).expect("the directory is writable");
    std::fs::write(root.join("log"), "records").expect("the directory is writable");
    // Every write to this device fails with ENOSPC.
    std::os::unix::fs::symlink("/dev/full", root.join("full")).expect("the directory is writable");

    let mut live = start("full-disk", Behaviour::DeletesAfterError);
    let cause = live.wait_any_exit(TIMEOUT).expect("the process ends").cause;
    assert_eq!(std::fs::read_to_string(root.join("log")).ok().as_deref(), Some("records"));
    let ExitCause::DiskFailed(failure) = cause else { panic!("unexpected: {cause}") };
    assert_eq!((&failure.path, failure.is_full), (&root.join("full"), true));
    assert_eq!(live.disk_failure(), Some(&failure));
}
