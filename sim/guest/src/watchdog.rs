//! Ends the test binary if a guest can neither continue nor fail as usual: its code exits the
//! process, or never returns to the executor.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;

use machine::Instant;
use world::guests::GuestSetup;

/// How many seconds of real time one turn of a process may take.
const TURN_SECONDS_MAX: u32 = 30;
/// The exit code of a test binary in which a test has failed.
const TEST_FAILED: i32 = 101;

/// Which guest is running. Only the run writes it.
pub(crate) struct Progress {
    seed: u64,
    guests: Vec<String>,
    /// Counts the starts and the ends of turns, so it is odd during a turn.
    edges: AtomicU64,
    guest: AtomicU64,
    micros: AtomicU64,
}

impl Progress {
    /// `guest` is an index into [`GuestSetup::nodes`].
    pub fn begin_turn(&self, guest: usize, now: Instant) {
        self.guest.store(guest as u64, Relaxed);
        self.micros.store(now.as_micros(), Relaxed);
        self.end_turn();
    }

    pub fn end_turn(&self) {
        self.edges.store(self.edges.load(Relaxed) + 1, Relaxed);
    }

    /// `what` follows the name of the guest whose turn it is.
    #[expect(unsafe_code, reason = "the standard library cannot exit while it is exiting")]
    pub fn fail_test_binary(&self, what: &str) -> ! {
        let guest = &self.guests[self.guest.load(Relaxed) as usize];
        let seconds = Duration::from_micros(self.micros.load(Relaxed)).as_secs_f64();
        let test = std::thread::current().name().unwrap_or_default().to_owned();
        let text = format!(
            "\nFAIL  {test}  seed {}\nAt {seconds:.3} s, {guest} {what}.\n\
             The remaining tests cannot run.\n",
            self.seed
        );
        // The test harness would capture `eprint!`, and the exit would then lose the text.
        let _ = std::io::stderr().write_all(text.as_bytes());
        // SAFETY: `_exit` has no preconditions.
        unsafe { libc::_exit(TEST_FAILED) }
    }
}

/// Watches a run from another thread, until it is dropped.
pub(crate) struct Watchdog {
    pub progress: Arc<Progress>,
    _running: Sender<()>,
}

impl Watchdog {
    pub fn start(setup: &GuestSetup) -> Self {
        let progress = Arc::new(Progress {
            seed: setup.seed,
            guests: setup.nodes.iter().map(|guest| guest.name.clone()).collect(),
            edges: AtomicU64::new(0),
            guest: AtomicU64::new(0),
            micros: AtomicU64::new(0),
        });
        let (running, ended) = mpsc::channel();
        let watched = progress.clone();
        crate::threads::spawn(move || {
            // Counting the waits leaves out the time for which a debugger has stopped all threads.
            let (mut last, mut seconds) = (0, 0);
            while ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                let edges = watched.edges.load(Relaxed);
                seconds = if edges == last && edges % 2 == 1 { seconds + 1 } else { 0 };
                last = edges;
                if seconds == TURN_SECONDS_MAX {
                    watched.fail_test_binary(&format!(
                        "stopped the simulated clock: it has not reached an `.await` for \
                         {seconds} s of real time. Look for a busy loop or a blocked lock"
                    ));
                }
            }
        });
        Self { progress, _running: running }
    }
}
