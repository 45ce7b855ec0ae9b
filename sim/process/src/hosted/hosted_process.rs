//! Runs a hosted process one simulation step at a time, and takes snapshots of it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::process::Command;
use std::sync::Mutex;

use bytes::Bytes;
use machine::{Context, DiskContents, Input, Instant, Ticket};
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::Signal;
use preload::protocol::{NEVER, Reply, ReplyKind, Request, RequestKind};
use serde::{Deserialize, Serialize};

use super::child::Child;
use super::descriptors::{Descriptors, Object};
use super::host::Host;
use super::kernel::{CallError, Kernel, KernelState, Wait};
use super::memory::Memory;
use super::trace::describe;
use crate::activity::Activity;
use crate::driver::Escape;
use crate::sandbox::Sandbox;
use crate::simulated_clock::affinity::Affinity;
use crate::{os, procfs};

/// Higher than any id that Linux assigns.
const PROCESS_ID: i64 = 5_000_000;
/// The request limit for one step. A JVM makes some 50,000 requests to start a broker.
const REQUESTS_MAX: u32 = 2_000_000;

/// Why a hosted process has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Termination {
    Exited(i32),
    /// The process cannot be simulated. Holds a verb phrase, such as "starts another program".
    Escaped(String),
}

impl From<Escape> for Termination {
    fn from(Escape(reason): Escape) -> Self {
        Self::Escaped(reason)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct BlockedCall {
    thread: i64,
    number: i64,
    arguments: [i64; 6],
    /// Always the default in a snapshot.
    #[serde(skip)]
    wait: Wait,
    deadline_us: i64,
    /// The result of a sync that has completed.
    result: Option<i64>,
}

/// The threads of a process between two steps. Times are on the process's monotonic clock.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Threads {
    /// The threads that wait for the kernel, keyed by thread number.
    blocked: BTreeMap<i64, BlockedCall>,
    /// When the first of the other threads wakes up. `None` until the process has run.
    deadline_us: Option<i64>,
    now_us: i64,
}

/// A process whose sockets and files are those of a simulated node. Dropping it kills the process.
pub struct HostedProcess {
    child: Child,
    affinity: Affinity,
    memory: Memory,
    host: Host,
    state: KernelState,
    threads: Threads,
    /// How far the process's monotonic clock is ahead of the node's.
    clock_offset_us: i64,
}

/// A suspended process, of which any number of copies can be started. It must outlive them.
pub struct Snapshot {
    pub(super) child: Mutex<Child>,
    pub(super) descriptors: Descriptors,
    pub(super) threads: Threads,
}

impl Snapshot {
    /// Starts a copy on another host, with new random numbers from the operating system. In the
    /// copy, the original's sockets are closed and its open files on the disk are empty.
    pub fn start(&self, host: Host) -> Result<HostedProcess, Termination> {
        let child = self.child.lock().expect("copying does not panic").duplicate()?;
        let state = KernelState { descriptors: self.descriptors.clone(), ..KernelState::default() };
        HostedProcess::new(child, host, state, self.threads.clone())
    }
}

impl HostedProcess {
    /// Starts a dynamically linked program with an empty environment. It runs from the first call
    /// to [`Self::handle`].
    pub fn spawn(command: Command, host: Host, sandbox: &Sandbox) -> Result<Self, Termination> {
        let child = Child::spawn(command, sandbox)?;
        Self::new(child, host, KernelState::with_standard_streams(), Threads::default())
    }

    fn new(
        child: Child,
        host: Host,
        state: KernelState,
        threads: Threads,
    ) -> Result<Self, Termination> {
        let memory = Memory::open(child.control.pid).map_err(Escape::from)?;
        Ok(Self {
            child,
            affinity: Affinity::new(),
            memory,
            host,
            state,
            clock_offset_us: threads.now_us,
            threads,
        })
    }

    /// Suspends a process that was started with [`Self::spawn`] and has handled an input.
    pub fn into_snapshot(self) -> Snapshot {
        let mut threads = Threads { deadline_us: None, ..self.threads };
        threads.blocked.values_mut().for_each(|call| call.wait = Wait::UNTIL_READY);
        Snapshot { child: Mutex::new(self.child), descriptors: self.state.detached(), threads }
    }

    /// The real CPU time that the process has used, or zero if the kernel does not report it.
    pub fn cpu_time(&self) -> std::time::Duration {
        let statistics = procfs::read(self.child.control.pid, "schedstat");
        let nanos = statistics.split(' ').next().and_then(|nanos| nanos.parse().ok());
        std::time::Duration::from_nanos(nanos.unwrap_or(0))
    }

    /// Sends a signal, which the process handles with its next input. Does nothing before the first
    /// input, when the time of delivery would not be reproducible.
    pub fn signal(&mut self, signal: Signal) {
        if let Some(deadline_us) = &mut self.threads.deadline_us {
            os::signal(self.child.control.pid, signal);
            *deadline_us = self.threads.now_us;
        }
    }

    /// Replaces or removes one of [`Host::files`].
    pub fn set_file(&mut self, path: &str, contents: Option<Bytes>) {
        match contents {
            Some(contents) => self.host.files.insert(path.to_owned(), contents),
            None => self.host.files.remove(path),
        };
    }

    /// See [`machine::Machine::wake_at`].
    pub fn wake_at(&self) -> Option<Instant> {
        let deadlines = self.threads.blocked.values().map(|call| call.deadline_us);
        let first = deadlines.chain(self.threads.deadline_us).min().filter(|at| *at != NEVER);
        let first = first.map(|at| Instant::from_micros((at - self.clock_offset_us).max(0) as u64));
        self.state.full_until.values().copied().chain(first).min()
    }

    /// Delivers an input, and runs the threads until all are blocked.
    ///
    /// # Errors
    /// The process has ended, and must be dropped.
    pub fn handle<E>(
        &mut self,
        input: Input,
        cx: &mut Context<'_, E>,
        observer: &mut dyn FnMut(&Activity, &dyn DiskContents),
    ) -> Result<(), Termination> {
        cx.with_component(
            "process",
            |no_event: Infallible| match no_event {},
            |cx| self.step(input, cx, observer),
        )
    }

    /// Removes the output that has not been reported yet, because no line break has followed it.
    pub fn take_unfinished_lines(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        for fd in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
            if let Ok(Object::Output { line, .. }) = self.state.descriptors.object(fd)
                && !line.is_empty()
            {
                lines.push(String::from_utf8_lossy(&std::mem::take(line)).into_owned());
            }
        }
        lines
    }

    fn step(
        &mut self,
        input: Input,
        cx: &mut Context<'_, Infallible>,
        observer: &mut dyn FnMut(&Activity, &dyn DiskContents),
    ) -> Result<(), Termination> {
        let Self { child, affinity, memory, host, state, threads, clock_offset_us } = self;
        affinity.update(child.control.pid);
        threads.now_us = cx.now().as_micros().cast_signed() + *clock_offset_us;
        state.full_until.retain(|_, until| *until > cx.now());
        let mut kernel = Kernel { state, host, memory, cx, observer };
        match input {
            Input::Booted => kernel.report(Activity::Started),
            Input::Opened { conn, peer } => kernel.on_opened(conn, &peer),
            Input::Received { conn, bytes } => kernel.on_received(conn, &bytes),
            Input::Closed { conn, reason } => kernel.on_closed(conn, reason),
            Input::DiskReady { ticket } => threads.disk_responded(ticket, None),
            Input::Synced { ticket, result } => {
                if let (Some(synced), Ok(())) = (kernel.state.syncs.remove(&ticket), result) {
                    kernel.report(synced);
                }
                threads.disk_responded(ticket, Some(result.map_or(-(Errno::EIO as i64), |()| 0)));
            }
            Input::Stop => {
                kernel.report(Activity::Stopping);
                os::signal(child.control.pid, os::TERMINATE);
                threads.deadline_us = threads.deadline_us.map(|_| threads.now_us);
            }
            Input::Drained { .. } | Input::Woke => {}
        }
        let result = threads.run(child, &mut kernel);
        kernel.flush_sockets();
        kernel.report(Activity::Idle);
        result
    }
}

impl Threads {
    fn disk_responded(&mut self, ticket: Ticket, result: Option<i64>) {
        for call in self.blocked.values_mut().filter(|call| call.wait == Wait::Disk(ticket)) {
            call.wait = Wait::UNTIL_READY;
            call.result = result;
        }
    }

    fn run(&mut self, child: &mut Child, kernel: &mut Kernel) -> Result<(), Termination> {
        let clocks = Reply::at(self.now_us, kernel.cx.wall_time().as_micros().cast_signed());
        for _ in 0..REQUESTS_MAX {
            if let Some(deadline_us) = self.deadline_us {
                child.control.reply(match self.complete_any(kernel)? {
                    Some((thread, value)) => {
                        Reply { kind: ReplyKind::Completed, thread, value, ..clocks }
                    }
                    None if deadline_us <= self.now_us => clocks,
                    None => return Ok(()),
                });
                self.deadline_us = None;
            }
            let request = child.receive()?;
            let mut reply = clocks;
            match request.kind {
                RequestKind::Wait | RequestKind::WaitAgain => {
                    self.deadline_us = Some(request.value);
                    continue;
                }
                RequestKind::Start => {
                    reply.kind = ReplyKind::Hosted;
                    reply.value = kernel.cx.rng("process").next_u64().cast_signed();
                }
                RequestKind::SimulatedPid => reply.value = PROCESS_ID,
                RequestKind::RealFile => reply.value = kernel.real_descriptor(request.value as i32),
                RequestKind::Cancel => _ = self.blocked.remove(&request.thread),
                RequestKind::Call => {
                    let Request { value: number, thread, arguments, .. } = request;
                    let mut call = BlockedCall {
                        thread,
                        number,
                        arguments,
                        wait: Wait::UNTIL_READY,
                        deadline_us: NEVER,
                        result: None,
                    };
                    if let Some(value) = call.attempt(self.now_us, kernel)? {
                        reply.value = value;
                    } else {
                        reply.kind = ReplyKind::Blocked;
                        self.blocked.insert(thread, call);
                    }
                }
                other => unreachable!("a hosted process does not send {other:?}"),
            }
            child.control.reply(reply);
        }
        Err(Termination::Escaped("spins: its threads are never all blocked".to_owned()))
    }

    /// Completes one blocked call, chosen at random, and returns its thread and result.
    fn complete_any(&mut self, kernel: &mut Kernel) -> Result<Option<(i64, i64)>, Termination> {
        let mut calls = Vec::from_iter(self.blocked.values_mut());
        let first = kernel.cx.rng("thread order").below(calls.len().max(1) as u64);
        calls.rotate_left(first as usize);
        for call in calls {
            if let Some(value) = call.attempt(self.now_us, kernel)? {
                let thread = call.thread;
                self.blocked.remove(&thread);
                return Ok(Some((thread, value)));
            }
        }
        Ok(None)
    }
}

impl BlockedCall {
    /// Returns the call's result, or `None` if it has to wait.
    fn attempt(&mut self, now_us: i64, kernel: &mut Kernel) -> Result<Option<i64>, Termination> {
        if let Wait::Disk(_) = self.wait {
            return Ok(None);
        }
        let Self { number, thread, arguments, .. } = *self;
        let result = match self.result.map_or_else(|| kernel.execute(number, arguments), Ok) {
            Ok(value) => value,
            Err(CallError::Failed(error)) => -(error as i64),
            Err(CallError::Blocked(_)) if self.deadline_us <= now_us => 0,
            Err(CallError::Blocked(wait)) => {
                self.wait = wait;
                if let Wait::Readiness { timeout_ms: timeout_ms @ 0.. } = wait {
                    let deadline_us = now_us + with_timer_slack(i64::from(timeout_ms) * 1_000);
                    self.deadline_us = self.deadline_us.min(deadline_us);
                }
                return Ok(None);
            }
            Err(CallError::Exited(code)) => return Err(Termination::Exited(code)),
            Err(CallError::Unsupported(reason)) => return Err(Termination::Escaped(reason)),
        };
        if let Some(trace) = &kernel.host.trace {
            let call = describe(number, arguments, result, kernel.memory);
            let now = kernel.cx.now().as_micros();
            writeln!(trace.borrow_mut(), "{now} µs {} thread {thread}: {call}", kernel.host.name)
                .map_err(Escape::from)?;
        }
        Ok(Some(result))
    }
}

/// Linux ends a poll up to 0.1 % late (`select_estimate_accuracy`). Kafka's clients rely on this:
/// they poll for exactly a request's timeout, and poll again unless more time than that has passed.
fn with_timer_slack(timeout_us: i64) -> i64 {
    timeout_us + (timeout_us / 1_000).clamp(50, 100_000)
}
