//! Runs a sweep on all cores of this machine.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use explore::parallel;
use indicatif::ProgressBar;
use render::sweep::SweptRun;
use scenario::ScenarioError;

use super::jobs::Sweep;
use crate::run::on_interrupt;
use crate::terminal::{self, Exit};

/// How long runs may wait in memory before they are stored.
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);

enum WorkerEvent {
    Finished(Box<SweptRun>),
    /// Two runs of the same seed differ, and how.
    NotDeterministic(String),
    WorkersDone,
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
    let jobs = sweep.jobs_without(done).take_while(|_| {
        let is_late = sweep.ends_at.is_some_and(|at| at <= Instant::now());
        !is_late && !stop.load(Ordering::Relaxed)
    });
    let (sender, events) = channel();
    let interrupts = sender.clone();
    on_interrupt(move || interrupts.send(WorkerEvent::Interrupted).is_ok());
    let mut end = None;
    thread::scope(|scope| {
        scope.spawn(|| work(sweep, jobs, &sender));
        let mut runs = Vec::new();
        let mut is_done = false;
        let mut stored_at = Instant::now();
        while !is_done {
            match events.recv_timeout(COMMIT_INTERVAL) {
                Ok(WorkerEvent::Finished(run)) => runs.push(*run),
                Ok(WorkerEvent::WorkersDone) => is_done = true,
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
            if stored_at.elapsed() >= COMMIT_INTERVAL || is_done {
                store(&runs).inspect_err(|_| stop.store(true, Ordering::Relaxed))?;
                runs.clear();
                stored_at = Instant::now();
            }
        }
        Ok(end)
    })
}

/// Tells the main thread that the workers have ended, even if one panicked.
struct WorkerGuard<'a>(&'a Sender<WorkerEvent>);

impl Drop for WorkerGuard<'_> {
    fn drop(&mut self) {
        let _ = self.0.send(WorkerEvent::WorkersDone);
    }
}

fn work(
    sweep: &Sweep,
    jobs: impl Iterator<Item = (usize, u64)> + Send,
    events: &Sender<WorkerEvent>,
) {
    let _guard = WorkerGuard(events);
    parallel::for_each(sweep.worker_count, jobs, |(place, seed)| {
        let (run, difference) = sweep.run(place, seed);
        let difference = difference.map(WorkerEvent::NotDeterministic);
        for event in difference.into_iter().chain([WorkerEvent::Finished(Box::new(run))]) {
            events.send(event).expect("the receiver outlives the workers");
        }
    });
}
