//! Runs a sans-I/O client, such as a Kafka producer, inside a guest's process. Like the background
//! thread of a real client, it makes progress whatever the guest's tasks do.

use std::any::Any;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::task::Poll;

use machine::{Conn, Context, Input, Instant, SocketCall};
use world::guests::GuestEvent;

use crate::process::{GuestContext, ProcessId, Waiters};

/// A state machine inside a guest's process.
pub trait Client: Any + Send {
    /// Handles [`Input::Booted`], [`Input::Woke`], or an input of one of the client's connections.
    fn handle(&mut self, input: Input, cx: &mut Context<'_, GuestEvent>);

    /// The earliest time at which the client needs [`Input::Woke`].
    fn wake_at(&self) -> Option<Instant>;
}

/// A task's handle to a [`Client`]. Dropping it removes the client and closes its connections.
///
/// The closures that its methods take must not call into this crate or into the guest's code.
pub struct ClientHandle<C> {
    process: ProcessId,
    id: usize,
    client: PhantomData<fn() -> C>,
}

impl<C: Client> ClientHandle<C> {
    /// Adds a client to the calling guest's process.
    #[track_caller]
    pub fn start(client: C) -> Self {
        let process = ProcessId::current();
        let id = process.with(|process| {
            let clients = &mut process.clients;
            clients.last_id += 1;
            let entry = ClientEntry {
                client: Box::new(client),
                wake_at: None,
                waiters: Waiters::default(),
            };
            clients.by_id.insert(clients.last_id, entry);
            clients.last_id
        });
        let handle = Self { process, id, client: PhantomData };
        handle.deliver(Input::Booted);
        handle
    }

    /// Changes the client, which then receives [`Input::Woke`].
    pub fn update<R>(&self, change: impl FnOnce(&mut C) -> R) -> R {
        self.deliver(Input::Woke);
        self.with(|client, _| change(client))
    }

    /// Reads the client's state. Unlike [`Self::update`], this does not change the run.
    pub fn read<R>(&self, read: impl FnOnce(&C) -> R) -> R {
        self.with(|client, _| read(client))
    }

    /// Calls `take` now, and after each input of the client, until it returns a value.
    pub async fn wait<R>(&self, mut take: impl FnMut(&mut C) -> Option<R>) -> R {
        poll_fn(|cx| {
            self.with(|client, waiters| match take(client) {
                Some(result) => Poll::Ready(result),
                None => {
                    waiters.add(cx);
                    Poll::Pending
                }
            })
        })
        .await
    }

    fn with<R>(&self, access: impl FnOnce(&mut C, &mut Waiters) -> R) -> R {
        self.process.with(|process| {
            let entry = process.clients.by_id.get_mut(&self.id).expect("the handle still exists");
            let client: &mut dyn Any = &mut *entry.client;
            access(client.downcast_mut().expect("the handle has its type"), &mut entry.waiters)
        })
    }

    fn deliver(&self, input: Input) {
        let id = self.id;
        self.process.request(move |process, cx| process.clients.handle(id, input, cx));
    }
}

impl<C> Drop for ClientHandle<C> {
    fn drop(&mut self) {
        let id = self.id;
        self.process.request(move |process, cx| {
            process.clients.by_id.remove(&id);
            for (conn, _) in process.clients.owners.extract_if(.., |_, owner| *owner == id) {
                cx.close(conn);
            }
        });
    }
}

/// The clients of one process.
#[derive(Default)]
pub(crate) struct Clients {
    by_id: BTreeMap<usize, ClientEntry>,
    last_id: usize,
    owners: BTreeMap<Conn, usize>,
}

struct ClientEntry {
    client: Box<dyn Client>,
    /// The client's deadline after its last input.
    wake_at: Option<Instant>,
    waiters: Waiters,
}

impl Clients {
    pub fn owner_of(&self, conn: Conn) -> Option<usize> {
        self.owners.get(&conn).copied()
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.by_id.values().filter_map(|entry| entry.wake_at).min()
    }

    pub fn wake_due(&mut self, cx: &mut GuestContext<'_>) {
        for id in Vec::from_iter(self.by_id.keys().copied()) {
            if self.by_id[&id].wake_at.is_some_and(|at| at <= cx.now()) {
                self.handle(id, Input::Woke, cx);
            }
        }
    }

    pub fn handle(&mut self, id: usize, input: Input, cx: &mut GuestContext<'_>) {
        if let Input::Closed { conn, .. } = input {
            self.owners.remove(&conn);
        }
        let entry = self.by_id.get_mut(&id).expect("a removed client has no inputs");
        // The calls show which connections belong to this client.
        for call in cx.capture_socket_calls(|cx| entry.client.handle(input, cx)) {
            match call {
                SocketCall::Connect(conn, _) => drop(self.owners.insert(conn, id)),
                SocketCall::Send(conn, bytes) => cx.send(conn, bytes),
                SocketCall::Close(conn) => {
                    self.owners.remove(&conn);
                    cx.close(conn);
                }
                SocketCall::Abort(conn) => {
                    self.owners.remove(&conn);
                    cx.abort(conn);
                }
            }
        }
        entry.wake_at = entry.client.wake_at();
        entry.waiters.wake();
    }
}
