//! Runs guests and the simulation on one clock.
//!
//! The simulation runs inside one madsim task, which sleeps until the next simulation event or the
//! next request of a guest. madsim advances its clock when all tasks are blocked.

use std::future::{pending, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::{self, Poll};
use std::time::{Duration, SystemTime};

use machine::Instant;
use madsim::runtime::{Handle, Runtime};
use madsim::time::TimeHandle;
use tracing::Dispatch;
use world::guests::{GuestEvent, GuestExecutor, GuestProcess, GuestPrograms, GuestRun, GuestSetup};
use world::{CALENDAR_START, NodeId};

use crate::diagnostics::{self, GuestSubscriber};
use crate::process::{Phase, Process, ProcessId, ProcessMachine};
use crate::programs::{FinalCheck, Program, Programs, Role};
use crate::state::{RunState, emit, fail, finished_at, now};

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
    runtimes: Runtimes,
    supervisor: Supervisor,
}

struct Runtimes {
    madsim: Runtime,
    tokio: tokio::runtime::Runtime,
    subscriber: Dispatch,
}

impl Runtimes {
    fn block_on(&self, future: impl Future<Output = ()>) {
        let _subscriber = tracing::dispatcher::set_default(&self.subscriber);
        // To tokio, the whole simulation is a single poll, which must not run out of budget.
        let simulation = tokio::task::unconstrained(async { self.madsim.block_on(future) });
        self.tokio.handle().block_on(simulation);
    }
}

impl Executor {
    fn new(programs: Programs, setup: GuestSetup) -> Self {
        // This comes first, because it seeds the thread's hash maps only if none exists yet.
        let madsim = Runtime::with_seed_and_config(setup.seed, madsim::Config::default());
        let tokio = diagnostics::seeded_tokio_runtime(setup.seed);
        let subscriber = Dispatch::new(GuestSubscriber { keeps_debug_lines: setup.has_log });
        diagnostics::install_panic_hook();

        let clock = madsim.block_on(async { TimeHandle::current() });
        let start = SystemTime::UNIX_EPOCH + Duration::from_micros(CALENDAR_START);
        clock.advance(start.duration_since(clock.now_time()).expect("madsim starts in 2022"));
        RunState::install(setup, clock);

        let handle = madsim.handle().clone();
        let supervisor = Supervisor { programs, handle, live: Vec::new(), known: 0 };
        Self { runtimes: Runtimes { madsim, tokio, subscriber }, supervisor }
    }
}

impl GuestExecutor for Executor {
    fn run(&mut self, run: &mut dyn GuestRun) {
        let supervisor = &mut self.supervisor;
        let mut alarms = Alarms::default();
        self.runtimes.block_on(poll_fn(|cx| {
            RunState::with(|state| {
                state.executor.take();
                let now = state.now();
                if !supervisor.catch_up(now, state, run) {
                    // `block_on` only returns when no task is ready.
                    supervisor.follow_nodes(state, false, run);
                    return Poll::Ready(());
                }
                alarms.set(run.next_at(), now, state, cx);
                state.executor.replace(Some(cx.waker().clone()));
                Poll::Pending
            })
        }));
        pass_on_events(run);
    }

    fn finish(&mut self, run: &mut dyn GuestRun) {
        let programs = &self.supervisor.programs;
        for name in programs.names(Role::Client) {
            if finished_at(name).is_none() {
                fail(None, "unfinished", &format!("{name} did not finish within the `duration`"));
            }
        }
        for FinalCheck { place, check } in &programs.final_checks {
            let (place, error) = match world::catch_panic(&**check) {
                Ok(None) => continue,
                Ok(Some(error)) => (place.to_string(), error),
                Err(panic) => (panic.place.unwrap_or_else(|| place.to_string()), panic.message),
            };
            fail(None, &place, &format!("a final check failed: {error} ({place})"));
        }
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
}

impl Drop for Executor {
    /// Drops the tasks and the shared values while their destructors can still use the runtime.
    fn drop(&mut self) {
        // After a panic in the simulation itself, madsim's state cannot be trusted.
        if std::thread::panicking() {
            return;
        }
        self.runtimes.block_on(async {
            for index in 0..self.supervisor.known {
                let tasks = ProcessId(index).with(|process| {
                    process.phase = Phase::Ended;
                    process.tasks
                });
                if let Some(tasks) = tasks {
                    // madsim would drop paused tasks right here, as if they belonged to this task.
                    self.supervisor.handle.resume(tasks);
                    self.supervisor.handle.kill(tasks);
                }
            }
        });
        self.runtimes.block_on(async { drop(RunState::with(|state| state.shared.take())) });
    }
}

fn pass_on_events(run: &mut dyn GuestRun) {
    for (_, node, event) in RunState::with(|state| state.events.take()) {
        run.on_event(node, event);
    }
}

/// The times at which madsim will wake the simulation, latest first. Its timers cannot be
/// cancelled, so setting one for each poll would pile them up.
#[derive(Default)]
struct Alarms(Vec<Instant>);

impl Alarms {
    fn set(&mut self, at: Instant, now: Instant, state: &RunState, cx: &mut task::Context<'_>) {
        while self.0.pop_if(|alarm| *alarm <= now).is_some() {}
        if self.0.last().is_some_and(|earliest| *earliest <= at) {
            return;
        }
        self.0.push(at);
        // A new sleep takes at least 1 ms, whereas a reset sleep is exact.
        let mut sleep = pin!(state.clock.sleep_until(state.started_at));
        sleep.as_mut().reset(state.started_at + Duration::from_micros(at.as_micros()));
        if sleep.poll(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

/// Starts, pauses and ends the tasks of each process together with its node.
struct Supervisor {
    programs: Programs,
    handle: Handle,
    /// The processes that had not ended when they were last examined.
    live: Vec<ProcessId>,
    /// The number of processes that have been added to `live`.
    known: usize,
}

impl Supervisor {
    /// Advances the simulation to the guests' time, and executes their requests. Returns whether
    /// the run continues.
    fn catch_up(&mut self, now: Instant, state: &RunState, run: &mut dyn GuestRun) -> bool {
        let mut continues = true;
        for (at, node, event) in state.events.take() {
            continues = continues && run.run_until(at);
            run.on_event(node, event);
        }
        while continues && run.run_until(now) {
            if !self.follow_nodes(state, true, run) {
                return !run.is_satisfied();
            }
        }
        false
    }

    /// Returns whether a node was woken for a request.
    fn follow_nodes(&mut self, state: &RunState, may_run: bool, run: &mut dyn GuestRun) -> bool {
        let mut processes = state.processes.borrow_mut();
        self.live.extend((self.known..processes.len()).map(ProcessId));
        self.known = processes.len();

        let mut has_woken = false;

        for &id in &self.live {
            let process = &mut processes[id.0];
            if !matches!(process.phase, Phase::Starting | Phase::Ended) {
                self.follow_node(id, process, may_run && run.is_up(process.guest.node));
            }
            // The tasks are only dropped after the run: a killed process runs no destructors.
            if process.has_ended()
                && let Some(tasks) = process.tasks
            {
                self.handle.pause(tasks);
            }
            if std::mem::take(&mut process.needs_wake) {
                run.wake(process.guest.node);
                has_woken = true;
            }
        }
        self.live.retain(|id| !processes[id.0].has_ended());
        has_woken
    }

    fn follow_node(&self, id: ProcessId, process: &mut Process, may_run: bool) {
        let name = &process.guest.name;
        let tasks = *process.tasks.get_or_insert_with(|| {
            let program = self.programs.by_name[name].clone();
            // With `restart_on_panic`, madsim kills the node instead of unwinding the simulation.
            let node = self.handle.create_node().name(name).restart_on_panic().build();
            node.spawn(async move { drop(madsim::task::spawn_local(run_program(id, program))) });
            node.id()
        });

        if process.are_tasks_paused == may_run {
            process.are_tasks_paused = !may_run;
            if may_run { self.handle.resume(tasks) } else { self.handle.pause(tasks) }
        }
        if process.phase == Phase::StopRequested && may_run {
            process.phase = Phase::Stopping;
            // madsim kills the tasks unless one of them has asked for the signal.
            self.handle.send_ctrl_c(tasks);
            if self.handle.is_exit(tasks) || process.finished_at.is_some() {
                process.exit();
            }
        }
    }
}

/// The first task of a process.
async fn run_program(id: ProcessId, program: Program) {
    let _guard = PanicGuard(id);
    let mut main = pin!(async { (program.main)().await });
    // madsim would catch the panic too, but would print a line for it in every run.
    let result = poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| main.as_mut().poll(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    });
    let Ok(error) = result.await else { return };

    if let Some(error) = error {
        fail(Some(id), "error", &format!("returned an error: {error}"));
    } else {
        emit(Some(id), GuestEvent::Finished);
        id.with(|process| {
            process.finished_at = Some(now());
            if process.phase == Phase::Stopping {
                process.exit();
            }
        });
    }
    // The tasks that the program has spawned continue, so the guard is still needed.
    pending().await
}

/// Reports a panic when it is dropped while its process is running: nothing else ends that task.
struct PanicGuard(ProcessId);

impl Drop for PanicGuard {
    fn drop(&mut self) {
        RunState::try_with(|state| {
            emit(Some(self.0), diagnostics::panic_failure(self.0));
            state.wake_executor();
        });
    }
}
