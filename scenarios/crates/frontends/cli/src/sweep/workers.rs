//! Runs a sweep on all cores of this machine.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use explore::parallel;
use indicatif::ProgressBar;
use render::sweep::{FailureClass, SweptRun};
use scenario::ScenarioError;

use super::jobs::Sweep;
use crate::diagnostics;
use crate::signals;
use crate::terminal::Exit;

/// How long results may be buffered in memory before they are stored.
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);

enum WorkerEvent {
    Finished(Box<SweptRun>),
    /// Two runs with the same seed differed. The text describes the difference.
    NotDeterministic(String),
    WorkersDone,
    Interrupted(Exit),
}

/// Executes all runs that are not in `done`, and passes the results to `store` in batches. Returns
/// an exit code if the sweep was interrupted or a run was not deterministic.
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
    // Sending fails only after the sweep has ended.
    signals::on_stop_request(move |exit| _ = interrupts.send(WorkerEvent::Interrupted(exit)));
    let mut end = None;
    thread::scope(|scope| {
        scope.spawn(|| work(sweep, jobs, &sender));
        let mut runs = Vec::new();
        let mut is_done = false;
        let mut stored_at = Instant::now();
        while !is_done {
            match events.recv_timeout(COMMIT_INTERVAL) {
                Ok(WorkerEvent::Finished(run)) => {
                    let class = run.failures.first().map(|failure| failure.class);
                    if sweep.stops_at_counterexample && class == Some(FailureClass::Expectation) {
                        stop.store(true, Ordering::Relaxed);
                    }
                    runs.push(*run);
                }
                Ok(WorkerEvent::WorkersDone) => is_done = true,
                Ok(WorkerEvent::NotDeterministic(text)) => {
                    progress.suspend(|| diagnostics::print_message(&text, None));
                    end = Some(Exit::NotDeterministic);
                }
                Ok(WorkerEvent::Interrupted(exit)) => {
                    stop.store(true, Ordering::Relaxed);
                    end = Some(exit);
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

/// Notifies the main thread when the workers have exited, even after a panic.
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
    parallel::for_each(sweep.worker_count, jobs, |(index, seed)| {
        let (run, difference) = sweep.run(index, seed);
        let difference = difference.map(WorkerEvent::NotDeterministic);
        for event in difference.into_iter().chain([WorkerEvent::Finished(Box::new(run))]) {
            events.send(event).expect("the receiver outlives the workers");
        }
    });
}
