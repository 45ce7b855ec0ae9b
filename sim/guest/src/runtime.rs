//! The tokio runtime of one process.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::runtime::event_loop::LocalEventLoop;
use tokio::runtime::{Builder, LocalOptions, RngSeed, UnhandledPanic};
use tracing::Dispatch;
use world::guests::GuestEvent;

use crate::guards;
use crate::handover::Handover;
use crate::process::ProcessId;
use crate::programs::Program;
use crate::state::{RunState, emit, fail, now};
use crate::threads;

/// The most tasks that run before the simulation executes their requests.
const POLLS_PER_TICK: usize = 64;

/// The tasks of a process, on the thread where they run.
pub(crate) enum Tasks {
    /// A guest's first process runs on the run's own thread, which saves switching threads.
    Local(Box<ProcessRuntime>),
    /// Each later process has a thread, so that it inherits no thread-local variables.
    Remote { turns: Handover<Turn, Option<Duration>>, thread: JoinHandle<()> },
}

pub(crate) enum Turn {
    Tick,
    End,
}

impl Tasks {
    pub fn local(id: ProcessId, program: Program) -> Self {
        Self::Local(Box::new(ProcessRuntime::new(id, program)))
    }

    pub fn remote(
        id: ProcessId,
        program: Program,
        madsim: Arc<madsim::runtime::Runtime>,
        subscriber: Dispatch,
    ) -> Self {
        let (turns, own_turns) = Handover::pair();
        let thread = threads::spawn(move || {
            let Some(mut turn) = own_turns.take() else { return };
            let _subscriber = tracing::dispatcher::set_default(&subscriber);
            // This gives the thread the run's clock and random numbers.
            let has_ended = madsim.block_on(async {
                let mut runtime = ProcessRuntime::new(id, program);
                while let Turn::Tick = turn {
                    own_turns.give(runtime.tick());
                    let Some(next) = own_turns.take() else {
                        // The run has panicked, and the destructors could not use its state.
                        std::mem::forget(runtime);
                        return false;
                    };
                    turn = next;
                }
                runtime.end();
                true
            });
            if has_ended {
                own_turns.give(None);
            }
        });
        Self::Remote { turns, thread }
    }

    /// Runs tasks that are ready. Returns how long it is until more are, unless they are woken.
    pub fn tick(&mut self) -> Option<Duration> {
        match self {
            Self::Local(runtime) => runtime.tick(),
            Self::Remote { turns, .. } => turns.call(Turn::Tick),
        }
    }

    /// Drops the tasks.
    pub fn end(self) {
        match self {
            Self::Local(runtime) => runtime.end(),
            Self::Remote { turns, thread } => {
                turns.call(Turn::End);
                thread.join().expect("the thread has ended its last turn");
            }
        }
    }
}

pub(crate) struct ProcessRuntime {
    id: ProcessId,
    /// Gives the thread of `spawn_blocking` its turn. It is dropped first, because the event loop
    /// would wait for a thread that a destructor has started.
    blocking_turns: Handover<(), ()>,
    has_blocking_thread: Arc<AtomicBool>,
    event_loop: LocalEventLoop,
}

impl ProcessRuntime {
    fn new(id: ProcessId, program: Program) -> Self {
        let (seed, queue_interval, is_due) = id.with(|process| {
            let rng = &mut process.calls.rng;
            (rng.next_u64(), rng.between(1, 8) as u32, process.is_due.clone())
        });
        let mut builder = Builder::new_current_thread();
        builder
            .enable_time()
            .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
            // Varies whether tasks that the simulation has woken overtake the others.
            .global_queue_interval(queue_interval)
            .unhandled_panic(UnhandledPanic::ShutdownRuntime)
            .on_work_available(move || is_due.store(true, Ordering::Relaxed));
        let (blocking_turns, has_blocking_thread) = serialise_blocking_tasks(&mut builder);

        let event_loop = builder.build_local_event_loop(LocalOptions::default());
        let event_loop = event_loop.expect("a runtime without I/O needs no resources");
        let main_task = event_loop.spawn_local(run_program(id, program)).id();
        id.with(|process| process.main_task = Some(main_task));
        Self { id, blocking_turns, has_blocking_thread, event_loop }
    }

    fn tick(&mut self) -> Option<Duration> {
        guards::set_in_guest(true);
        let polls = catch_unwind(AssertUnwindSafe(|| self.event_loop.tick(POLLS_PER_TICK)));
        guards::set_in_guest(false);
        if self.has_blocking_thread.load(Ordering::Relaxed) {
            self.has_blocking_thread.store(false, Ordering::Relaxed);
            self.blocking_turns.call(());
        }

        let Ok(polls) = polls else {
            // Unless the guest has replaced the panic hook, that has already failed the run.
            fail(Some(self.id), "panic", "panicked; see the output of your panic hook");
            return None;
        };
        self.id.with(|process| process.count_work(polls.max(1) as u64));
        self.event_loop.next_sleep()
    }

    fn end(self) {
        guards::set_in_guest(true);
        // The panic hook reports a destructor's panic.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self)));
        guards::set_in_guest(false);
    }
}

/// Makes blocking tasks wait for a turn, in which one thread runs all of them and then exits.
/// Returns the end that grants a turn, and a flag that is set when a thread starts to wait.
fn serialise_blocking_tasks(builder: &mut Builder) -> (Handover<(), ()>, Arc<AtomicBool>) {
    let (turns, own_turns) = Handover::pair();
    let own_turns = Arc::new(Mutex::new(own_turns));
    let is_waiting = Arc::new(AtomicBool::new(false));

    let flag = is_waiting.clone();
    let name = std::thread::current().name().unwrap_or("main").to_owned();
    // tokio asks for a name just before it starts a thread.
    builder.max_blocking_threads(1).thread_keep_alive(Duration::ZERO).thread_name_fn(move || {
        flag.store(true, Ordering::Relaxed);
        guards::allow_next_thread();
        name.clone()
    });
    let first_turns = own_turns.clone();
    builder.on_thread_start(move || {
        let turn = first_turns.lock().expect("nothing panics under this lock").take();
        guards::set_in_guest(turn.is_some());
    });
    builder.on_thread_stop(move || {
        guards::set_in_guest(false);
        if RunState::try_with(|_| ()).is_some() {
            own_turns.lock().expect("nothing panics under this lock").give(());
        }
    });
    (turns, is_waiting)
}

/// The first task of a process. The tasks that it spawns continue when it has ended.
async fn run_program(id: ProcessId, program: Program) {
    if let Some(error) = (program.main)().await {
        if !id.with(|process| process.exit_after_disk_error(&error)) {
            fail(Some(id), "error", &format!("returned an error: {error}"));
        }
        return;
    }
    emit(Some(id), GuestEvent::Finished);
    let now = now();
    id.with(|process| process.finished_at = Some(now));
}
