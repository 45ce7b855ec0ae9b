//! Executes the runs of `run` and `sweep` on worker threads, and delivers their results in order,
//! so that the output does not depend on the number of threads.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use explore::parallel;

use crate::terminal::{self, Exit};
use crate::{diagnostics, signals};

/// The longest time without an event.
const TICK_INTERVAL: Duration = Duration::from_millis(200);

/// One run to execute.
#[derive(Clone, Copy)]
pub struct RunId {
    /// An index into the command's scenarios.
    pub scenario: usize,
    pub seed: u64,
}

pub struct DriverOptions {
    pub workers: usize,
    /// The number of results to buffer per worker while an earlier run is still in progress. This
    /// limits memory use.
    pub buffered_per_worker: usize,
    /// No run starts after this time.
    pub deadline: Option<Instant>,
}

pub enum DriverEvent<R> {
    /// The result of the next run.
    Finished(R),
    /// The next run panicked, and the driver has stopped.
    Panicked(RunId),
    /// A signal was received, and the driver has stopped.
    Interrupted(Exit),
    /// A run in progress has text to show before its result.
    Preview(String),
    /// Nothing to deliver yet, but the caller can update its progress bar.
    Tick,
}

enum DriverInput<R> {
    /// The run with this number has a result, or has panicked.
    RunEnded(u64, Result<R, RunId>),
    Preview(String),
    Signal(Exit),
    WorkersExited,
}

/// The workers are never joined, so a command can exit without waiting for the runs in progress.
pub struct Driver<I, R> {
    runs: I,
    /// Passes numbered runs to the workers. It is dropped when no more will follow.
    queue: Option<Sender<(u64, RunId)>>,
    inputs: Receiver<DriverInput<R>>,
    is_stopped: Arc<AtomicBool>,
    /// The results that wait for an earlier run, by run number.
    buffered: BTreeMap<u64, Result<R, RunId>>,
    undelivered_max: u64,
    queued: u64,
    delivered: u64,
}

impl<I: Iterator<Item = RunId>, R: Send + 'static> Driver<I, R> {
    /// Starts the workers and handles signals. The second argument of `execute` sends a
    /// [`DriverEvent::Preview`].
    pub fn start(
        options: DriverOptions,
        runs: I,
        execute: impl Fn(RunId, &dyn Fn(String)) -> R + Send + Sync + 'static,
    ) -> Self {
        let DriverOptions { workers, buffered_per_worker, deadline } = options;
        assert!(workers > 0 && buffered_per_worker > 0, "otherwise no run would start");

        let (queue, queued_runs) = channel();
        // Errors from `sender` are ignored: they mean that the command has dropped the driver.
        let (sender, inputs) = channel();
        let signal_sender = sender.clone();
        signals::on_stop_request(move |exit| _ = signal_sender.send(DriverInput::Signal(exit)));

        let is_stopped = Arc::new(AtomicBool::new(false));
        let stop_flag = Arc::clone(&is_stopped);
        let runs_to_start = queued_runs.into_iter().take_while(move |_| {
            !stop_flag.load(Ordering::Relaxed) && deadline.is_none_or(|at| Instant::now() < at)
        });

        thread::spawn(move || {
            let _guard = ExitOnPanic;
            parallel::for_each(workers, runs_to_start, |(number, run)| {
                let result = catch_unwind(AssertUnwindSafe(|| {
                    execute(run, &|text| _ = sender.send(DriverInput::Preview(text)))
                }));
                _ = sender.send(DriverInput::RunEnded(number, result.map_err(|_| run)));
            });
            // Destructors on this thread may not run once the command has finished.
            drop(execute);
            _ = sender.send(DriverInput::WorkersExited);
        });

        Self {
            runs,
            queue: Some(queue),
            inputs,
            is_stopped,
            buffered: BTreeMap::new(),
            undelivered_max: (workers * buffered_per_worker) as u64,
            queued: 0,
            delivered: 0,
        }
    }

    /// Starts no more runs. The runs in progress are still delivered.
    pub fn stop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.queue = None;
    }

    /// Waits for the next event. Returns `None` once the last run has been delivered.
    pub fn next_event(&mut self) -> Option<DriverEvent<R>> {
        // Results are delivered in the order of the runs, whichever finishes first.
        if let Some(result) = self.buffered.remove(&self.delivered) {
            self.delivered += 1;
            return match result {
                Ok(result) => Some(DriverEvent::Finished(result)),
                Err(run) => {
                    self.stop();
                    Some(DriverEvent::Panicked(run))
                }
            };
        }

        self.fill_queue();
        match self.inputs.recv_timeout(TICK_INTERVAL) {
            Ok(DriverInput::RunEnded(number, result)) => {
                self.buffered.insert(number, result);
                Some(DriverEvent::Tick)
            }
            Ok(DriverInput::Preview(text)) => Some(DriverEvent::Preview(text)),
            Ok(DriverInput::Signal(exit)) => {
                self.stop();
                Some(DriverEvent::Interrupted(exit))
            }
            Err(RecvTimeoutError::Timeout) => Some(DriverEvent::Tick),
            Ok(DriverInput::WorkersExited) | Err(RecvTimeoutError::Disconnected) => {
                assert!(self.buffered.is_empty(), "runs start in order, so there are no gaps");
                None
            }
        }
    }

    fn fill_queue(&mut self) {
        while let Some(queue) = &self.queue
            && self.queued - self.delivered < self.undelivered_max
        {
            let Some(run) = self.runs.next() else {
                self.queue = None;
                return;
            };
            // Sending fails if the workers have exited at the deadline.
            _ = queue.send((self.queued, run));
            self.queued += 1;
        }
    }
}

/// Ends the process if the thread pool itself panics, for example because it cannot start a thread.
/// The command would otherwise wait forever.
struct ExitOnPanic;

impl Drop for ExitOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            std::process::exit(Exit::Panicked as i32);
        }
    }
}

/// Formats a progress message such as `40 of 100 runs, 2 failed`.
pub fn progress_text(finished: u64, planned: Option<u64>, failed: u64) -> String {
    let mut text = match planned {
        Some(planned) => format!("{finished} of {planned} runs"),
        None => format!("{finished} runs"),
    };
    if failed > 0 {
        text += &format!(", {failed} failed");
    }
    text
}

/// Reports a [`DriverEvent::Panicked`].
pub fn print_panic(replay_command: &str) {
    diagnostics::print_message("the simulator panicked; please report this bug", None);
    terminal::print_to_stderr(&format!("Replay: {replay_command}\n"));
}
