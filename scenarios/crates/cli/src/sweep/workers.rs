//! Runs a sweep on all cores of this machine.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use render::sweep::SweptRun;
use scenario::ScenarioError;

use super::jobs::Sweep;
use crate::run::on_interrupt;
use crate::terminal::{self, Exit};

/// How long runs may wait in memory before they are stored.
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);
/// Enough for the deepest call stack of an unoptimised build.
pub const STACK_SIZE: usize = 16 << 20;

enum WorkerEvent {
    Finished(Box<SweptRun>),
    /// Two runs of the same seed differ, and how.
    NotDeterministic(String),
    WorkerDone,
    Interrupted,
}

/// Makes all runs that are not done, and passes them to `store` a few at a time. Returns the exit
/// code if the sweep was interrupted or is not deterministic.
pub fn run(
    sweep: &Sweep,
    done: &BTreeSet<(String, u64)>,
    progress: &ProgressBar,
    mut store: impl FnMut(&[SweptRun]) -> Result<(), ScenarioError>,
) -> Result<Option<Exit>, ScenarioError> {
    let stop = AtomicBool::new(false);
    let queue = Mutex::new(sweep.jobs_without(done));
    let next = || {
        let is_over = sweep.ends_at.is_some_and(|at| at <= Instant::now());
        let is_over = is_over || stop.load(Ordering::Relaxed);
        let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        if is_over { None } else { next() }
    };
    let (sender, events) = channel();
    let interrupts = sender.clone();
    on_interrupt(move || interrupts.send(WorkerEvent::Interrupted).is_ok());
    let mut end = None;
    thread::scope(|scope| {
        for _ in 0..sweep.worker_count {
            let next = &next;
            let sender = sender.clone();
            let worker = thread::Builder::new().stack_size(STACK_SIZE);
            let work = move || work(sweep, next, &sender);
            worker.spawn_scoped(scope, work).expect("the system has room for one more thread");
        }
        let mut runs = Vec::new();
        let mut workers = sweep.worker_count;
        let mut stored_at = Instant::now();
        while workers > 0 {
            match events.recv_timeout(COMMIT_INTERVAL) {
                Ok(WorkerEvent::Finished(run)) => runs.push(*run),
                Ok(WorkerEvent::WorkerDone) => workers -= 1,
                Ok(WorkerEvent::NotDeterministic(text)) => {
                    progress.suspend(|| terminal::print_error(&text, None));
                    end = Some(Exit::NotDeterministic);
                }
                Ok(WorkerEvent::Interrupted) => {
                    stop.store(true, Ordering::Relaxed);
                    end = Some(Exit::Interrupted);
                }
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {}
            }
            if stored_at.elapsed() >= COMMIT_INTERVAL || workers == 0 {
                store(&runs).inspect_err(|_| stop.store(true, Ordering::Relaxed))?;
                runs.clear();
                stored_at = Instant::now();
            }
        }
        Ok(end)
    })
}

/// Tells the main thread that a worker has ended, even if it panicked.
struct WorkerGuard<'a>(&'a Sender<WorkerEvent>);

impl Drop for WorkerGuard<'_> {
    fn drop(&mut self) {
        let _ = self.0.send(WorkerEvent::WorkerDone);
    }
}

fn work(sweep: &Sweep, next: impl Fn() -> Option<(usize, u64)>, events: &Sender<WorkerEvent>) {
    let _guard = WorkerGuard(events);
    while let Some((place, seed)) = next() {
        let (run, difference) = sweep.run(place, seed);
        let difference = difference.map(WorkerEvent::NotDeterministic);
        let finished = WorkerEvent::Finished(Box::new(run));
        if difference.into_iter().chain([finished]).any(|event| events.send(event).is_err()) {
            return;
        }
    }
}
