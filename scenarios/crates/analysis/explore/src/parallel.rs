//! Runs jobs on several threads. This is the only thread pool in the workspace.
//!
//! It does not use rayon: jobs are whole runs taken in order from one queue, so work stealing would
//! gain nothing, and every user of the library would have to compile the dependency.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

pub use runner::STACK_SIZE;

/// The value passed to [`set_cores`]; 0 if it was not called.
static CORES: AtomicUsize = AtomicUsize::new(0);

/// The number of threads to use: by default, as many as this machine can run at the same time.
pub fn cores() -> usize {
    let cores = NonZeroUsize::new(CORES.load(Ordering::Relaxed));
    cores.or_else(|| thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get)
}

/// Overrides [`cores`] for the whole process.
pub fn set_cores(cores: usize) {
    CORES.store(cores, Ordering::Relaxed);
}

/// Calls `work` for each job, on `threads` new threads, and waits for them. A thread takes the next
/// job only when it is idle, so `jobs` may be endless, may block, and may decide when to stop.
///
/// WebAssembly has no threads, so there the calling thread does the work.
///
/// # Panics
/// If `threads` is 0, or if a job panics. The other threads first finish the remaining jobs.
pub fn for_each<J>(threads: usize, jobs: impl Iterator<Item = J> + Send, work: impl Fn(J) + Sync) {
    assert!(threads > 0, "jobs need a thread");
    if cfg!(target_family = "wasm") {
        return jobs.for_each(work);
    }

    let queue = Mutex::new(jobs.fuse());
    // The lock is released when this returns, so it is not held while a job runs.
    let next = || queue.lock().expect("the iterator has not panicked").next();
    thread::scope(|scope| {
        for _ in 0..threads {
            let worker = thread::Builder::new().name("worker".to_owned()).stack_size(STACK_SIZE);
            worker
                .spawn_scoped(scope, || {
                    while let Some(job) = next() {
                        work(job);
                    }
                })
                .expect("the system can start a thread");
        }
    });
}

/// Returns `work(0)` to `work(count - 1)` in this order, computed on at most `threads` threads.
pub fn map<T: Send>(threads: usize, count: usize, work: impl Fn(usize) -> T + Sync) -> Vec<T> {
    let results = Mutex::new(BTreeMap::new());
    for_each(threads.min(count.max(1)), 0..count, |index| {
        let result = work(index);
        results.lock().expect("inserting does not panic").insert(index, result);
    });

    let results = results.into_inner().expect("inserting does not panic");
    assert_eq!(results.len(), count, "every job has a result");
    results.into_values().collect()
}

/// Like [`map`], but uses all cores. `on_progress` receives the number of finished jobs and the
/// total.
pub fn in_parallel<J: Sync, T: Send>(
    jobs: &[J],
    on_progress: &(dyn Fn(usize, usize) + Sync),
    run: impl Fn(&J) -> T + Sync,
) -> Vec<T> {
    let done = AtomicUsize::new(0);
    map(cores(), jobs.len(), |index| {
        let result = run(&jobs[index]);
        on_progress(done.fetch_add(1, Ordering::Relaxed) + 1, jobs.len());
        result
    })
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::thread;

    use super::map;

    #[test]
    fn results_are_in_order_and_come_from_the_requested_number_of_threads() {
        for threads in [1, 2, 6] {
            // Forces the threads to take turns, so that no thread gets only consecutive jobs.
            let barrier = Barrier::new(threads);
            let results = map(threads, 60, |index| {
                barrier.wait();
                (index, thread::current().id())
            });
            let (indices, workers): (Vec<_>, HashSet<_>) = results.into_iter().unzip();
            assert_eq!(indices, Vec::from_iter(0..60));
            assert_eq!(workers.len(), threads);
        }
        assert_eq!(map(4, 0, |index| index), [0; 0]);
    }

    #[test]
    #[should_panic(expected = "a scoped thread panicked")]
    fn a_panic_in_a_job_propagates_to_the_caller() {
        map(2, 4, |index| assert_ne!(index, 2));
    }
}
