//! One process of a guest: its sockets, files and clients, and the state machine that executes its
//! requests.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{self, Poll};

use machine::{Context, Input, Instant};
use madsim::runtime::Handle;
use tokio::sync::oneshot;
use world::Panic;
use world::guests::{GuestEvent, GuestNode, GuestProcess};

use crate::client::Clients;
use crate::fs::Files;
use crate::net::Sockets;
use crate::state::RunState;

pub(crate) type GuestContext<'a> = Context<'a, GuestEvent>;

type Request = Box<dyn FnOnce(&mut Process, &mut GuestContext<'_>)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The node has not received [`Input::Booted`] yet.
    Starting,
    Running,
    /// The node has received [`Input::Stop`], but the tasks have not been told.
    StopRequested,
    /// The program is handling the signal, and the process exits when it returns.
    Stopping,
    Ended,
}

pub(crate) struct Process {
    pub guest: GuestNode,
    pub phase: Phase,
    /// The madsim node that owns the tasks, once the program has started.
    pub tasks: Option<madsim::task::NodeId>,
    pub are_tasks_paused: bool,
    /// When the program returned successfully.
    pub finished_at: Option<std::time::Duration>,
    pub has_read_wall_clock: bool,
    /// The latest panic in one of the tasks, which may have caught it.
    pub last_panic: Option<Panic>,
    /// Whether the executor still has to wake the node for `requests`.
    pub needs_wake: bool,
    requests: VecDeque<Request>,
    pub sockets: Sockets,
    pub files: Files,
    pub clients: Clients,
}

impl Process {
    pub fn has_ended(&self) -> bool {
        self.phase == Phase::Ended
    }

    /// Queues work for the node's state machine, unless the process has ended.
    pub fn request(&mut self, work: impl FnOnce(&mut Self, &mut GuestContext<'_>) + 'static) {
        if self.has_ended() {
            return;
        }
        if self.requests.is_empty() {
            self.needs_wake = true;
            RunState::with(RunState::wake_executor);
        }
        self.requests.push_back(Box::new(work));
    }

    /// Ends the process after the requests that are already queued.
    pub fn exit(&mut self) {
        self.request(|_, cx| cx.exit(0, "asked to stop"));
        self.phase = Phase::Ended;
    }

    fn handle(&mut self, input: Input, cx: &mut GuestContext<'_>) {
        match input {
            // After the run, the final read-back still advances the simulation.
            _ if self.has_ended() => {}
            Input::Booted => self.phase = Phase::Running,

            Input::Stop => self.phase = Phase::StopRequested,
            Input::Woke => self.clients.wake_due(&self.guest, cx),
            Input::Synced { ticket, result } => self.files.synced(ticket, result),
            Input::DiskReady { .. } => self.files.resume(cx),
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => match self.clients.owner_of(conn) {
                Some(client) => self.clients.handle(client, input, &self.guest, cx),
                None => self.sockets.handle(conn, input, cx),
            },
        }
        self.needs_wake = false;
        while let Some(request) = self.requests.pop_front() {
            request(self, cx);
        }
    }
}

/// An index into [`RunState::processes`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessId(pub usize);

impl ProcessId {
    /// The process whose task is running, if any.
    pub fn try_current() -> Option<Self> {
        RunState::try_with(|run| {
            Handle::try_current().ok()?;
            let node = madsim::plugin::node();
            // The panic hook calls this too, perhaps while the processes are borrowed.
            let processes = run.processes.try_borrow().ok()?;
            processes.iter().rposition(|process| process.tasks == Some(node)).map(Self)
        })?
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
    pub fn request(self, work: impl FnOnce(&mut Process, &mut GuestContext<'_>) + 'static) {
        RunState::try_with(|run| run.processes.borrow_mut()[self.0].request(work));
    }

    /// Like [`Self::request`], for work that has a result.
    pub fn call<R: 'static>(
        self,
        work: impl FnOnce(&mut Process, &mut GuestContext<'_>) -> R + 'static,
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
            let guest = run.setup.nodes.iter().find(|guest| guest.name == name);
            let mut processes = run.processes.borrow_mut();
            processes.push(Process {
                guest: guest.expect("the setup lists every guest").clone(),
                phase: Phase::Starting,
                tasks: None,
                are_tasks_paused: false,
                finished_at: None,
                has_read_wall_clock: false,
                last_panic: None,
                needs_wake: false,
                requests: VecDeque::new(),
                sockets: Sockets::default(),
                files: Files::default(),
                clients: Clients::default(),
            });
            Self(ProcessId(processes.len() - 1))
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
        self.0.with(|process| process.phase = Phase::Ended);
    }
}
