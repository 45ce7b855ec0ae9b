//! Many runs on all cores.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// The results of all jobs, in their order.
pub fn in_parallel<J: Sync, T: Send>(
    jobs: &[J],
    on_progress: &(dyn Fn(usize, usize) + Sync),
    run: impl Fn(&J) -> T + Sync,
) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let done = AtomicUsize::new(0);
    let work = || {
        let mut results = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(job) = jobs.get(index) else { return results };
            results.push((index, run(job)));
            on_progress(done.fetch_add(1, Ordering::Relaxed) + 1, jobs.len());
        }
    };
    let cores = thread::available_parallelism().map_or(1, usize::from);
    // This thread works too: a browser has no others.
    let mut results: Vec<(usize, T)> = thread::scope(|scope| {
        let others: Vec<_> = (1..cores).map(|_| scope.spawn(work)).collect();
        let own = work();
        let others = others.into_iter().flat_map(|it| it.join().expect("a run does not panic"));
        others.chain(own).collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
