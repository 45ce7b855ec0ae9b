//! Runs guests and the simulation on one clock, which moves to the earliest event or timer when
//! nothing is ready.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use machine::Instant;
use madsim::runtime::Runtime;
use madsim::time::TimeHandle;
use tracing::Dispatch;
use world::guests::{GuestExecutor, GuestProcess, GuestPrograms, GuestRun, GuestSetup, UsedTopic};
use world::{CALENDAR_START, NodeId};

use crate::diagnostics::{self, GuestSubscriber};
use crate::journal;
use crate::process::{Phase, ProcessId, ProcessMachine};
use crate::programs::{FinalCheck, Programs, Role};
use crate::runtime::Tasks;
use crate::state::{RunState, fail, finished_at};
use crate::watchdog::Watchdog;

impl GuestPrograms for Programs {
    fn contains(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    fn begin(&self, setup: GuestSetup) -> Box<dyn GuestExecutor> {
        Box::new(Executor::new(self.clone(), setup))
    }

    fn new_process(&self, name: &str) -> Box<dyn GuestProcess> {
        Box::new(ProcessMachine::new(name))
    }
}

struct Executor {
    programs: Programs,
    madsim: Arc<Runtime>,
    clock: TimeHandle,
    /// The reading of `clock` at the start of the run.
    started_at: Duration,
    subscriber: Dispatch,
    _watchdog: Watchdog,
    /// The world is never ahead of this time.
    now: Instant,
    /// The processes that had not ended when they were last examined.
    live: Vec<LiveProcess>,
    /// The number of processes that have been added to `live`.
    known: usize,
    /// A signal ends a process without running its destructors, so these wait for the end.
    ended: Vec<(ProcessId, Tasks)>,
}

struct LiveProcess {
    id: ProcessId,
    node: NodeId,
    /// See [`crate::process::Process::is_due`].
    is_due: Arc<AtomicBool>,
    timer_at: Instant,
    /// `None` until the process has started.
    tasks: Option<Tasks>,
}

impl Executor {
    fn new(programs: Programs, setup: GuestSetup) -> Self {
        // This comes first, because it seeds the thread's hash maps only if none exists yet.
        let mut madsim = Runtime::with_seed_and_config(setup.seed, madsim::Config::default());
        // `guards` rejects the threads of guests.
        madsim.set_allow_system_thread(true);
        let subscriber = Dispatch::new(GuestSubscriber { keeps_debug_lines: setup.has_log });
        diagnostics::install_panic_hook();

        let clock = madsim.block_on(async { TimeHandle::current() });
        let start = SystemTime::UNIX_EPOCH + Duration::from_micros(CALENDAR_START);
        clock.advance(start.duration_since(clock.now_time()).expect("madsim starts in 2022"));
        let watchdog = Watchdog::start(&setup);
        RunState::install(setup, watchdog.progress.clone());
        Self {
            programs,
            madsim: Arc::new(madsim),
            started_at: clock.elapsed(),
            clock,
            subscriber,
            _watchdog: watchdog,
            now: Instant::ZERO,
            live: Vec::new(),
            known: 0,
            ended: Vec::new(),
        }
    }

    /// Calls `work` with the simulated clock and random numbers.
    fn simulate(&mut self, work: impl FnOnce(&mut Self)) {
        let _subscriber = tracing::dispatcher::set_default(&self.subscriber);
        self.madsim.clone().block_on(async { work(self) });
    }

    fn alternate(&mut self, run: &mut dyn GuestRun) {
        while run.run_until(self.now) {
            self.add_new_processes();
            let Some(index) = self.find_due(run) else {
                let timers = self.live.iter().map(|process| process.timer_at);
                // A timer that is overdue belongs to a paused process.
                let now = timers.filter(|at| *at > self.now).fold(run.next_at(), Instant::min);
                self.now = now;
                RunState::with(|state| state.now.set(now));
                continue;
            };

            // The requests come first, because an event may trigger a fault.
            let has_requests = self.give_turn(index, run);
            let continues = !has_requests || run.run_until(self.now);
            pass_on_events(run);
            if !continues || run.is_satisfied() {
                return;
            }
        }
    }

    fn add_new_processes(&mut self) {
        RunState::with(|state| {
            for process in &state.processes.borrow()[self.known..] {
                self.live.push(LiveProcess {
                    id: ProcessId(self.known),
                    node: process.guest.node,
                    is_due: process.is_due.clone(),
                    timer_at: Instant::NEVER,
                    tasks: None,
                });
                self.known += 1;
            }
        });
    }

    /// The index of a live process that has work to do, or that has ended.
    fn find_due(&self, run: &dyn GuestRun) -> Option<usize> {
        self.live.iter().position(|process| {
            (process.is_due.load(Ordering::Relaxed) || process.timer_at <= self.now)
                && (run.is_up(process.node) || process.id.with(|process| process.has_ended()))
        })
    }

    /// Runs the ready tasks of a live process. Returns whether its node was woken for a request.
    fn give_turn(&mut self, index: usize, run: &mut dyn GuestRun) -> bool {
        let LiveProcess { id, node, .. } = self.live[index];
        self.live[index].is_due.store(false, Ordering::Relaxed);
        let phase = id.with(|process| process.begin_turn(self.now));
        if let Phase::Running | Phase::Stopping = phase {
            self.tick(index);
        }

        let (has_returned, has_ended) =
            id.with(|process| (process.finished_at.is_some(), process.has_ended()));
        if has_ended {
            id.with(|process| process.note_end());
            self.ended.extend(self.live.remove(index).tasks.map(|tasks| (id, tasks)));
        } else if phase == Phase::Stopping && has_returned {
            let tasks = self.live.remove(index).tasks.expect("the program has run");
            // tokio drops tasks in an order that depends on other runs, so the exit comes first and
            // closes their sockets.
            id.with(|process| process.exit());
            RunState::as_process(id, || tasks.end());
        }

        let has_requests = id.with(|process| std::mem::take(&mut process.needs_wake));
        if has_requests {
            run.wake(node);
        }
        has_requests
    }

    fn tick(&mut self, index: usize) {
        let now = self.started_at + Duration::from_micros(self.now.as_micros());
        // madsim adds some nanoseconds whenever a `block_on` returns.
        self.clock.advance(now.saturating_sub(self.clock.elapsed()));

        let id = self.live[index].id;
        if self.live[index].tasks.is_none() {
            let (name, is_restarted) =
                id.with(|process| (process.guest.name.clone(), process.is_restarted));
            let program = self.programs.by_name[&name].clone();
            self.live[index].tasks = Some(if is_restarted {
                Tasks::remote(id, program, self.madsim.clone(), self.subscriber.clone())
            } else {
                Tasks::local(id, program)
            });
        }

        let process = &mut self.live[index];
        let tasks = process.tasks.as_mut().expect("the tasks have just been started");
        process.timer_at =
            RunState::as_process(id, || tasks.tick()).map_or(Instant::NEVER, |wait| {
                let micros = u64::try_from(wait.as_nanos().div_ceil(1_000)).unwrap_or(u64::MAX);
                Instant::from_micros(self.now.as_micros().saturating_add(micros))
                    .min(Instant::NEVER)
            });
    }

    /// Nothing waits for madsim's timers, so a task that does would never have been tested.
    fn reject_timers_of_madsim(&mut self) {
        const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
        self.live.iter().for_each(|process| process.is_due.store(false, Ordering::Relaxed));
        self.clock.advance(YEAR);
        for process in self.live.iter().filter(|process| process.is_due.load(Ordering::Relaxed)) {
            fail(Some(process.id), "madsim", diagnostics::USES_MADSIM);
        }
    }

    /// Drops the tasks of all processes, and then the shared values. Those that were still running
    /// get this phase.
    fn end_processes(&mut self, phase: Phase) {
        self.simulate(|executor| {
            let live = executor.live.drain(..).filter_map(|it| Some((it.id, it.tasks?)));
            for (id, tasks) in executor.ended.drain(..).chain(live) {
                id.with(|process| {
                    process.end(phase);
                    process.has_noted_end = true;
                });
                RunState::as_process(id, || tasks.end());
            }
            drop(RunState::with(|state| state.shared.take()));
        });
    }
}

impl GuestExecutor for Executor {
    fn run(&mut self, run: &mut dyn GuestRun) {
        self.simulate(|executor| executor.alternate(run));
        journal::note_reverted_files(run);
        pass_on_events(run);
    }

    fn finish(&mut self, run: &mut dyn GuestRun) {
        self.reject_timers_of_madsim();
        for name in self.programs.names(Role::Client) {
            if finished_at(name).is_none() {
                fail(None, "unfinished", &format!("{name} did not finish within the `duration`"));
            }
        }
        for FinalCheck { place, check } in &self.programs.final_checks {
            let (place, error) = match world::catch_panic(&**check) {
                Ok(None) => continue,
                Ok(Some(error)) => (place.to_string(), error),
                Err(panic) => (panic.place.unwrap_or_else(|| place.to_string()), panic.message),
            };
            fail(None, &place, &format!("a final check failed: {error} ({place})"));
        }
        self.end_processes(Phase::Exited);
        pass_on_events(run);
    }

    fn has_used_disk(&self) -> bool {
        RunState::with(|state| state.processes.borrow().iter().any(|process| process.files.is_used))
    }

    fn has_read_wall_clock(&self, node: NodeId) -> bool {
        RunState::with(|state| {
            let processes = state.processes.borrow();
            processes
                .iter()
                .any(|process| process.guest.node == node && process.has_read_wall_clock)
        })
    }

    fn used_topics(&self) -> Vec<UsedTopic> {
        RunState::with(|state| state.used_topics.borrow().iter().cloned().collect())
    }
}

impl Drop for Executor {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // The state of the run cannot be trusted, and a second panic would abort.
            let live = self.live.drain(..).filter_map(|process| process.tasks);
            for tasks in live.chain(self.ended.drain(..).map(|(_, tasks)| tasks)) {
                // A process on another thread is abandoned there.
                if let Tasks::Local(runtime) = tasks {
                    std::mem::forget(runtime);
                }
            }
        } else {
            self.end_processes(Phase::Killed);
        }
    }
}

fn pass_on_events(run: &mut dyn GuestRun) {
    for (node, event) in RunState::with(|state| state.events.take()) {
        run.on_event(node, event);
    }
}
