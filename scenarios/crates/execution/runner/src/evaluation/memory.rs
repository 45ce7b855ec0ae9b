//! The memory limit. A short scenario can describe more records or time than fit in memory, and
//! must then end with a verdict instead of being killed.
//!
//! The limit applies to the resident memory of the whole process, so it is not deterministic. It
//! can therefore only make a run inconclusive.

use std::fmt;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The environment variable that sets the limit for each run, such as `8GiB`.
pub const LIMIT_VARIABLE: &str = "REHEARSAL_MEMORY_LIMIT";
const DEFAULT_BYTES_PER_RUN: u64 = 2 << 30;
/// A measurement costs about as much as ten simulation steps.
const STEPS_PER_MEASUREMENT: u32 = 1_024;
/// The allocator may keep the memory of a run that was stopped. Later runs reuse it, and continue
/// as long as the process grows by less than this.
const GROWTH_BYTES_MIN: u64 = 16 << 20;

static RUNS: AtomicU64 = AtomicU64::new(0);
static MOST_CONCURRENT_RUNS: AtomicU64 = AtomicU64::new(1);

/// The value of [`LIMIT_VARIABLE`] in bytes, or `None` if it is not set.
///
/// # Errors
/// The text of a value that is not a size.
pub fn requested_limit() -> Result<Option<u64>, String> {
    let Ok(text) = std::env::var(LIMIT_VARIABLE) else { return Ok(None) };
    cluster::parse_size(&text).map(Some).ok_or(text)
}

/// The resident bytes that this process may have, for all its concurrent runs together.
pub fn process_limit() -> u64 {
    static REQUESTED: LazyLock<Option<u64>> = LazyLock::new(|| {
        requested_limit().unwrap_or_else(|text| panic!("{LIMIT_VARIABLE}: `{text}` is not a size"))
    });
    static AVAILABLE: LazyLock<u64> = LazyLock::new(available_bytes);
    let runs = MOST_CONCURRENT_RUNS.load(Ordering::Relaxed);
    match *REQUESTED {
        Some(bytes) => bytes.saturating_mul(runs),
        // The other half is for growth between two measurements, and for the report.
        None => (DEFAULT_BYTES_PER_RUN * runs).min(*AVAILABLE / 2),
    }
}

/// The smallest of the machine's memory, the container's limit and `ulimit -v`. Only known on
/// Linux.
fn available_bytes() -> u64 {
    let limits = [
        read_number("/proc/meminfo", "MemTotal:").map(|kibibytes| kibibytes << 10),
        read_number("/sys/fs/cgroup/memory.max", ""),
        read_number("/sys/fs/cgroup/memory/memory.limit_in_bytes", ""),
        // Code, stacks and the allocator's reserve take address space without being resident.
        read_number("/proc/self/limits", "Max address space").map(|bytes| bytes / 2),
    ];
    limits.into_iter().flatten().min().unwrap_or(u64::MAX)
}

fn read_number(file: &str, label: &str) -> Option<u64> {
    let text = cluster::text::read(file).ok()?;
    text.split_once(label)?.1.split_whitespace().next()?.parse().ok()
}

/// The resident bytes of this process, or 0 if the platform does not report them.
pub fn resident_bytes() -> u64 {
    memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem as u64)
}

/// The process has exceeded this limit, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct MemoryExceeded(pub u64);

impl fmt::Display for MemoryExceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mebibytes = self.0 >> 20;
        write!(
            f,
            "the memory limit of {mebibytes} MiB was exceeded. Reduce the duration, the load or \
             the cluster, or raise the limit: {LIMIT_VARIABLE}={}MiB",
            2 * mebibytes
        )
    }
}

/// Counts a run towards [`process_limit`], and measures the memory during that run.
pub(crate) struct MemoryWatch {
    is_enforced: bool,
    bytes_at_start: u64,
    steps: u32,
}

impl MemoryWatch {
    pub fn start(is_enforced: bool) -> Self {
        let runs = RUNS.fetch_add(1, Ordering::Relaxed) + 1;
        MOST_CONCURRENT_RUNS.fetch_max(runs, Ordering::Relaxed);
        Self { is_enforced, bytes_at_start: resident_bytes(), steps: 0 }
    }

    #[inline]
    pub fn count_step(&mut self) -> Result<(), MemoryExceeded> {
        self.steps += 1;
        if self.steps < STEPS_PER_MEASUREMENT {
            return Ok(());
        }
        self.steps = 0;
        let limit = process_limit();
        if self.is_enforced && resident_bytes() > limit.max(self.bytes_at_start + GROWTH_BYTES_MIN)
        {
            return Err(MemoryExceeded(limit));
        }
        Ok(())
    }
}

impl Drop for MemoryWatch {
    fn drop(&mut self) {
        RUNS.fetch_sub(1, Ordering::Relaxed);
    }
}
