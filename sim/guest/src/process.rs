//! One process of a guest: its sockets, files and clients, and the state machine that executes its
//! requests.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{self, Poll, Waker};

use machine::{Context, Input, Instant, Rng, RngKey};
use tokio::sync::oneshot;
use world::guests::{GuestEvent, GuestNode, GuestProcess};

use crate::calls::Calls;
use crate::client::Clients;
use crate::fs::Files;
use crate::net::Sockets;
use crate::state::RunState;

pub(crate) type GuestContext<'a> = Context<'a, GuestEvent>;

type Request = Box<dyn FnOnce(&mut Process, &mut GuestContext<'_>) + Send>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The node has not received [`Input::Booted`] yet.
    Starting,
    Running,
    /// The node has received [`Input::Stop`], but the tasks have not been told.
    StopRequested,
    /// The program is handling the signal, and the process exits when it returns.
    Stopping,
    /// The process was stopped, or has outlived the run. A destructor can still fail the run.
    Exited,
    /// The process was killed, or its run was cut short. Its destructors have no effect.
    Killed,
}

pub(crate) struct Process {
    pub id: ProcessId,
    pub guest: GuestNode,
    /// An index into the setup's nodes.
    pub guest_index: usize,
    /// Whether the guest has had a process before this one.
    pub is_restarted: bool,
    pub phase: Phase,
    /// Whether the process needs a turn, because a task is ready or its phase has changed.
    pub is_due: Arc<AtomicBool>,
    /// Whether a task has listened for the signal of a `stop` step.
    pub handles_stop: bool,
    pub stop_waiters: Waiters,
    /// When the program returned successfully.
    pub finished_at: Option<std::time::Duration>,
    pub has_read_wall_clock: bool,
    /// The task of the program itself, once it has been spawned.
    pub main_task: Option<tokio::task::Id>,
    /// Whether the journal has the end of the process.
    pub has_noted_end: bool,
    /// Whether the executor still has to wake the node for `requests`.
    pub needs_wake: bool,
    requests: VecDeque<Request>,
    pub calls: Calls,
    pub sockets: Sockets,
    pub files: Files,
    pub clients: Clients,
}

impl Process {
    pub fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Exited | Phase::Killed)
    }

    pub fn set_due(&self) {
        self.is_due.store(true, Ordering::Relaxed);
    }

    /// Queues work for the node's state machine, unless the process has ended.
    pub fn request(
        &mut self,
        work: impl FnOnce(&mut Self, &mut GuestContext<'_>) + Send + 'static,
    ) {
        if self.has_ended() {
            return;
        }
        if self.requests.is_empty() {
            self.needs_wake = true;
            // Another guest or the test may have dropped one of this process's handles.
            if ProcessId::try_current() != Some(self.id) {
                self.set_due();
            }
        }
        self.requests.push_back(Box::new(work));
    }

    /// Queues an event for the simulation.
    pub fn emit(&self, event: GuestEvent) {
        let counts = match self.phase {
            Phase::Killed => false,
            Phase::Exited => matches!(event, GuestEvent::Failed { .. }),
            _ => true,
        };
        if counts {
            RunState::with(|run| run.events.borrow_mut().push((self.guest.node, event)));
        }
    }

    /// Fails the run. `what` follows the name of the guest.
    pub fn fail(&self, reason: &str, what: &str) {
        let subject = if self.has_ended() { "a destructor of " } else { "" };
        let message = format!("{subject}{} {what}", self.guest.name);
        self.emit(GuestEvent::Failed { reason: reason.to_owned(), message });
    }

    /// Wakes the tasks that wait for the next turn, and returns the phase for that turn.
    pub fn begin_turn(&mut self, now: Instant) -> Phase {
        if self.has_ended() {
            return self.phase;
        }
        self.calls.begin_turn(now);
        if self.phase == Phase::StopRequested {
            if self.handles_stop {
                self.phase = Phase::Stopping;
                self.stop_waiters.wake();
            } else {
                self.exit();
            }
        }
        self.phase
    }

    /// Ends the process after the requests that are already queued.
    pub fn exit(&mut self) {
        self.request(|_, cx| cx.exit(0, "asked to stop"));
        self.end(Phase::Exited);
        self.note_end();
    }

    /// Sets the last phase, unless the process has already ended.
    pub fn end(&mut self, phase: Phase) {
        if !self.has_ended() {
            self.phase = phase;
            self.set_due();
        }
    }

    fn handle(&mut self, input: Input, cx: &mut GuestContext<'_>) {
        match input {
            // After the run, the final read-back still advances the simulation.
            _ if self.has_ended() => {}
            Input::Booted => {
                self.phase = Phase::Running;
                self.set_due();
            }
            Input::Stop if self.phase == Phase::Stopping => {}
            Input::Stop => {
                self.phase = Phase::StopRequested;
                self.set_due();
            }
            Input::Woke => self.clients.wake_due(cx),
            Input::Synced { ticket, result } => self.files.synced(ticket, result),
            Input::DiskReady { .. } => self.files.resume(cx),
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => match self.clients.owner_of(conn) {
                Some(client) => self.clients.handle(client, input, cx),
                None => self.sockets.handle(conn, input, cx),
            },
        }
        self.needs_wake = false;
        while let Some(request) = self.requests.pop_front() {
            request(self, cx);
        }
    }
}

/// The tasks that wait for one thing.
#[derive(Default)]
pub(crate) struct Waiters(Vec<Waker>);

impl Waiters {
    pub fn add(&mut self, cx: &task::Context<'_>) {
        if !self.0.iter().any(|waker| waker.will_wake(cx.waker())) {
            self.0.push(cx.waker().clone());
        }
    }

    pub fn wake(&mut self) {
        self.0.drain(..).for_each(Waker::wake);
    }
}

/// An index into [`RunState::processes`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessId(pub usize);

impl ProcessId {
    /// The process whose task is running, if any.
    pub fn try_current() -> Option<Self> {
        RunState::try_with(|run| run.current.get())?
    }

    #[track_caller]
    pub fn current() -> Self {
        Self::try_current().expect("only a guest can call this; see `Builder::guest_server`")
    }

    pub fn with<R>(self, access: impl FnOnce(&mut Process) -> R) -> R {
        RunState::with(|run| access(&mut run.processes.borrow_mut()[self.0]))
    }

    pub fn name(self) -> String {
        self.with(|process| process.guest.name.clone())
    }

    /// Like [`Process::request`]. A destructor may call this after the run.
    pub fn request(self, work: impl FnOnce(&mut Process, &mut GuestContext<'_>) + Send + 'static) {
        RunState::try_with(|run| run.processes.borrow_mut()[self.0].request(work));
    }

    /// Like [`Self::request`], for work that has a result.
    pub fn call<R: Send + 'static>(
        self,
        work: impl FnOnce(&mut Process, &mut GuestContext<'_>) -> R + Send + 'static,
    ) -> Reply<R> {
        let (sender, reply) = Reply::channel();
        self.request(|process, cx| drop(sender.send(work(process, cx))));
        reply
    }
}

/// The result of a request. It never arrives if the process ends first.
#[derive(Debug)]
pub(crate) struct Reply<R>(Option<oneshot::Receiver<R>>);

impl<R> Reply<R> {
    pub fn channel() -> (oneshot::Sender<R>, Self) {
        let (sender, receiver) = oneshot::channel();
        (sender, Self(Some(receiver)))
    }
}

impl<R> Future for Reply<R> {
    type Output = R;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<R> {
        let Some(receiver) = &mut self.0 else { return Poll::Pending };
        let result = task::ready!(Pin::new(receiver).poll(cx));
        self.0 = None;
        result.map_or(Poll::Pending, Poll::Ready)
    }
}

/// The world's handle to a process. The world drops it when the process ends.
pub(crate) struct ProcessMachine(ProcessId);

impl ProcessMachine {
    pub fn new(name: &str) -> Self {
        RunState::with(|run| {
            let guest_index = run.setup.nodes.iter().position(|guest| guest.name == name);
            let guest_index = guest_index.expect("the setup lists every guest");
            let mut processes = run.processes.borrow_mut();
            let earlier = processes.iter().filter(|it| it.guest_index == guest_index).count();
            let key = RngKey { component: 0, purpose: "tasks" };
            let rng = Rng::for_key(run.setup.seed, name, earlier as u64, key);
            let is_observed =
                run.journal.borrow().is_some() || !run.setup.awaited_points.is_empty();

            let id = ProcessId(processes.len());
            processes.push(Process {
                id,
                guest: run.setup.nodes[guest_index].clone(),
                guest_index,
                is_restarted: earlier > 0,
                phase: Phase::Starting,
                is_due: Arc::default(),
                handles_stop: false,
                stop_waiters: Waiters::default(),
                finished_at: None,
                has_read_wall_clock: false,
                main_task: None,
                has_noted_end: false,
                needs_wake: false,
                requests: VecDeque::new(),
                calls: Calls::new(is_observed, rng),
                sockets: Sockets::default(),
                files: Files::default(),
                clients: Clients::default(),
            });
            Self(id)
        })
    }
}

impl GuestProcess for ProcessMachine {
    fn handle(&mut self, input: Input, cx: &mut GuestContext<'_>) {
        self.0.with(|process| process.handle(input, cx));
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.with(|process| process.clients.wake_at().filter(|_| !process.has_ended()))
    }
}

impl Drop for ProcessMachine {
    fn drop(&mut self) {
        // After a panic in another thread, this one has no state.
        RunState::try_with(|run| run.processes.borrow_mut()[self.0.0].end(Phase::Killed));
    }
}
