//! Keeps a thread and the processes that it supervises on one CPU.
//!
//! They take turns thousands of times per simulated second, and waking an idle CPU for each turn
//! doubles the cost of a run. Affinity affects only speed, so all errors are ignored.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::{Duration, Instant};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

/// How often the operating system may move the thread to a less busy CPU.
const REBALANCE_INTERVAL: Duration = Duration::from_millis(500);
const THIS_THREAD: Pid = Pid::from_raw(0);

thread_local! {
    static SUPERVISOR: RefCell<Weak<Supervisor>> = const { RefCell::new(Weak::new()) };
}

/// Restores the thread's affinity when its last process is dropped.
struct Supervisor {
    allowed: Option<CpuSet>,
    /// The CPU to which the thread is pinned, and since when.
    pinned: Cell<Option<(usize, Instant)>>,
}

impl Supervisor {
    fn unpin(&self) {
        self.pinned.set(None);
        if let Some(allowed) = &self.allowed {
            let _ = sched_setaffinity(THIS_THREAD, allowed);
        }
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.unpin();
    }
}

/// The affinity of one process.
pub struct Affinity {
    supervisor: Rc<Supervisor>,
    cpu: Option<usize>,
}

impl Affinity {
    pub fn new() -> Self {
        let supervisor = SUPERVISOR.with_borrow(Weak::upgrade).unwrap_or_else(|| {
            let allowed = sched_getaffinity(THIS_THREAD).ok();
            Rc::new(Supervisor { allowed, pinned: Cell::new(None) })
        });
        SUPERVISOR.set(Rc::downgrade(&supervisor));
        Self { supervisor, cpu: None }
    }

    /// Called before each step of the process.
    pub fn update(&mut self, pid: u32) {
        let cpu = match self.supervisor.pinned.get() {
            Some((_, since)) if since.elapsed() > REBALANCE_INTERVAL => {
                return self.supervisor.unpin();
            }
            Some((cpu, _)) => cpu,
            None => {
                let Ok(cpu) = sched_getcpu() else { return };
                pin(THIS_THREAD, cpu);
                self.supervisor.pinned.set(Some((cpu, Instant::now())));
                cpu
            }
        };
        if self.cpu.replace(cpu) != Some(cpu) {
            pin(Pid::from_raw(pid.cast_signed()), cpu);
        }
    }
}

fn pin(pid: Pid, cpu: usize) {
    let mut set = CpuSet::new();
    let _ = set.set(cpu).and_then(|()| sched_setaffinity(pid, &set));
}
