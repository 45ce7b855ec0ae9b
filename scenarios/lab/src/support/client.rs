//! Sends a request to all servers, and provides their replies as they arrive.

use std::cell::RefCell;
use std::time::Duration;

use rehearsal::guest::rand::{Rng, thread_rng};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{sleep, timeout};

use super::message::{Entry, Message, Value};
use super::net::call;

const REQUEST_TIMEOUT: Duration = Duration::from_millis(200);
/// Longer than any run.
const NO_TIMEOUT: Duration = Duration::from_secs(3_600);

/// A client's access to the servers.
pub struct Client {
    id: u64,
    servers: Vec<String>,
    received_values: RefCell<Vec<Value>>,
}

impl Client {
    pub(super) fn new(id: u64, servers: Vec<String>) -> Self {
        Self { id, servers, received_values: RefCell::default() }
    }

    /// A number that no other client has.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The number of servers, including those that are down.
    pub fn server_count(&self) -> usize {
        self.servers.len()
    }

    /// Asks every server for its entry.
    pub fn get_from_all(&self) -> Replies<'_, Entry> {
        let unpack = |reply| match reply {
            Message::Has(entry) => entry,
            _ => unreachable!("a server replies to `Get` with `Has`"),
        };
        Replies { client: self, receiver: self.send_to_all(Message::Get), unpack }
    }

    /// Sends an entry to every server. Each reply is an acknowledgement.
    pub fn put_to_all(&self, entry: Entry) -> Replies<'_, ()> {
        Replies { client: self, receiver: self.send_to_all(Message::Put(entry)), unpack: drop }
    }

    pub(super) fn has_received(&self, value: Value) -> bool {
        self.received_values.borrow().contains(&value)
    }

    fn send_to_all(&self, request: Message) -> UnboundedReceiver<Message> {
        let (sender, receiver) = unbounded_channel();
        // The single server of stage 1 has no versions, so it would apply a repeated put twice.
        let limit = if self.servers.len() == 1 { NO_TIMEOUT } else { REQUEST_TIMEOUT };
        for server in &self.servers {
            tokio::spawn(call_with_retries(server.clone(), request, limit, sender.clone()));
        }
        receiver
    }
}

/// The replies to one request, at most one from each server. Dropping this ends the retries.
#[must_use = "wait for a reply with `.next().await`"]
pub struct Replies<'a, T> {
    client: &'a Client,
    receiver: UnboundedReceiver<Message>,
    unpack: fn(Message) -> T,
}

impl<T> Replies<'_, T> {
    /// Waits until one more server has replied.
    ///
    /// # Panics
    /// If every server has replied already.
    pub async fn next(&mut self) -> T {
        let Some(reply) = self.receiver.recv().await else {
            panic!("`next` was called again after every server had replied");
        };
        if let Message::Has(entry) = reply {
            self.client.received_values.borrow_mut().push(entry.value);
        }
        (self.unpack)(reply)
    }
}

async fn call_with_retries(
    server: String,
    request: Message,
    limit: Duration,
    replies: UnboundedSender<Message>,
) {
    loop {
        sleep(random_delay(request)).await;
        if let Ok(Ok(reply)) = timeout(limit, call(&server, &request)).await {
            // The client may have enough replies already.
            replies.send(reply).ok();
            return;
        }
        if replies.is_closed() {
            return;
        }
    }
}

/// Delays some puts for so long that whole operations overtake them. Otherwise the servers would
/// rarely disagree, and a race would take thousands of seeds to find.
fn random_delay(request: Message) -> Duration {
    let is_slow = matches!(request, Message::Put(_)) && thread_rng().gen_ratio(1, 2);
    Duration::from_millis(thread_rng().gen_range(if is_slow { 50..300 } else { 1..20 }))
}
