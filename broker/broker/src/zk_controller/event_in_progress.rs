//! The remaining tasks of the event that the controller is processing.
//!
//! Kafka's controller thread blocks whenever it reads or writes ZooKeeper. Here, an event is a
//! stack of tasks. A task may send ZooKeeper requests, and runs once all replies have arrived. The
//! tasks that it adds run next, in the order they were added and before all earlier tasks. The code
//! therefore reads in execution order.

use std::mem::take;

use zookeeper::wire::client::{Request, Response};

use crate::event::BrokerContext;
use crate::zk::{KafkaZkClient, RequestOwner, ZkError};

/// The reply to a request: the response, or one of [`zookeeper::error_code`].
pub type ZkResult = Result<Response, i32>;

/// A task. Its arguments are the shared state of the controller, and the replies to the task's
/// requests in order.
pub type Task<C> = Box<dyn FnOnce(&mut C, &[ZkResult], &mut BrokerContext<'_>) + Send>;

/// The tasks of one event, and the pending requests of the next task. `C` is the shared state of
/// the tasks.
pub struct EventInProgress<C> {
    /// The remaining tasks, in reverse execution order.
    tasks: Vec<(Vec<Request>, Task<C>)>,
    /// Tasks added by the running task, in the order in which they will run.
    new_tasks: Vec<(Vec<Request>, Task<C>)>,
    waiting: Option<Task<C>>,
    /// The replies for the waiting task. The first request has the number `first_number`.
    replies: Vec<Option<ZkResult>>,
    first_number: u64,
    next_number: u64,
    /// Requests not yet passed to the ZooKeeper client.
    outbox: Vec<(u64, Request)>,
    /// Without controller fencing, requests that fail on session expiry are retried in the next
    /// session, so they are retained here.
    retained: Option<Vec<Request>>,
}

/// The result of handling a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyDisposition {
    /// The event that sent the request was cancelled.
    Ignored,
    Accepted,
    SessionExpired,
}

impl<C> EventInProgress<C> {
    /// If `retains_requests` is set, requests are retried in the next session.
    pub fn new(retains_requests: bool) -> Self {
        Self {
            tasks: Vec::new(),
            new_tasks: Vec::new(),
            waiting: None,
            replies: Vec::new(),
            first_number: 0,
            next_number: 0,
            outbox: Vec::new(),
            retained: retains_requests.then(Vec::new),
        }
    }

    /// Whether there are no more tasks.
    pub fn is_done(&self) -> bool {
        self.waiting.is_none() && self.tasks.is_empty() && self.new_tasks.is_empty()
    }

    /// Adds a task.
    pub fn then(&mut self, task: impl FnOnce(&mut C, &mut BrokerContext<'_>) + Send + 'static) {
        self.request(Vec::new(), |controller, _, cx| task(controller, cx));
    }

    /// Adds a task that first sends `requests` to ZooKeeper and waits for all replies.
    pub fn request(
        &mut self,
        requests: Vec<Request>,
        task: impl FnOnce(&mut C, &[ZkResult], &mut BrokerContext<'_>) + Send + 'static,
    ) {
        self.new_tasks.push((requests, Box::new(task)));
    }

    /// The next task with its replies; `None` if there is none or replies are missing.
    pub fn next_task(&mut self) -> Option<(Task<C>, Vec<ZkResult>)> {
        if self.waiting.is_none() {
            self.tasks.extend(self.new_tasks.drain(..).rev());
            let (requests, task) = self.tasks.pop()?;
            self.waiting = Some(task);
            self.send(requests);
        }
        // Replies arrive in order, so search for a missing reply from the end.
        if self.replies.iter().rev().any(Option::is_none) {
            return None;
        }
        Some((self.waiting.take()?, take(&mut self.replies).into_iter().flatten().collect()))
    }

    fn send(&mut self, requests: Vec<Request>) {
        self.first_number = self.next_number;
        self.next_number += requests.len() as u64;
        self.replies = vec![None; requests.len()];
        if let Some(retained) = &mut self.retained {
            retained.clone_from(&requests);
        }
        self.outbox.extend((self.first_number..).zip(requests));
    }

    /// Drops all tasks. Replies to requests already sent will be ignored.
    pub fn cancel(&mut self) {
        let retains_requests = self.retained.is_some();
        *self = Self { next_number: self.next_number, ..Self::new(retains_requests) };
    }

    /// Handles a reply. With `retry`, a request that failed because the session expired is sent
    /// again.
    pub fn handle_reply(
        &mut self,
        number: u64,
        result: Result<Response, ZkError>,
        retry: bool,
    ) -> ReplyDisposition {
        let index = number.checked_sub(self.first_number).map(|index| index as usize);
        let Some((index, reply @ None)) =
            index.and_then(|index| Some((index, self.replies.get_mut(index)?)))
        else {
            return ReplyDisposition::Ignored;
        };
        match result {
            Ok(response) => *reply = Some(Ok(response)),
            Err(ZkError::ErrorCode(code)) => *reply = Some(Err(code)),
            Err(ZkError::SessionExpired) => {
                if retry && let Some(requests) = &self.retained {
                    self.outbox.push((number, requests[index].clone()));
                }
                return ReplyDisposition::SessionExpired;
            }
        }
        ReplyDisposition::Accepted
    }

    /// Passes new requests to the ZooKeeper client.
    pub fn flush(&mut self, zk_client: &mut KafkaZkClient, cx: &mut BrokerContext<'_>) {
        for (number, request) in self.outbox.drain(..) {
            zk_client.submit(RequestOwner::Controller(number), request, cx);
        }
    }
}
