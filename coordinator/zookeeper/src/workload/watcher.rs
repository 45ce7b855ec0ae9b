//! Watches one znode, whether or not it exists, and re-registers the watch after every event.

use std::sync::Arc;

use super::{NextRequest, Reply, ZkWorkload};
use crate::error_code;
use crate::id::SessionId;
use crate::wire::client::Request;

pub(super) struct Watcher {
    path: Arc<str>,
    children: bool,
    node_watch_set: bool,
    /// Whether the child watch is set. Also true if none is needed, because it was not requested or
    /// the znode does not exist.
    child_watch_set: bool,
    /// How to read the znode itself.
    next_read: Read,
    last_read: Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Read {
    Data,
    Exists,
    Children,
}

impl Watcher {
    pub fn new(path: Arc<str>, children: bool) -> Self {
        let next_read = Read::Data;
        let last_read = Read::Data;
        let child_watch_set = !children;
        Self { path, children, node_watch_set: false, child_watch_set, next_read, last_read }
    }
}

impl ZkWorkload for Watcher {
    fn next_request(&mut self) -> Request {
        let path = self.path.clone();
        self.last_read = if self.node_watch_set { Read::Children } else { self.next_read };
        match self.last_read {
            Read::Data => Request::GetData { path, watch: true },
            Read::Exists => Request::Exists { path, watch: true },
            Read::Children => Request::GetChildren2 { path, watch: true },
        }
    }

    fn handle_reply(&mut self, reply: Reply, _: SessionId) -> NextRequest {
        match (self.last_read, reply) {
            (Read::Data, Err(error_code::NO_NODE)) => {
                self.next_read = Read::Exists;
                return NextRequest::Immediately;
            }
            // The watch fires when the znode is created; then its children are read.
            (Read::Exists, Err(error_code::NO_NODE)) => {
                self.node_watch_set = true;
                self.child_watch_set = true;
            }
            (Read::Children, Ok(_) | Err(error_code::NO_NODE)) => self.child_watch_set = true,
            (_, Ok(_)) => self.node_watch_set = true,
            (_, Err(_)) => return NextRequest::AfterInterval,
        }
        self.next_read = Read::Data;
        if self.node_watch_set && self.child_watch_set {
            NextRequest::OnEvent
        } else {
            NextRequest::Immediately
        }
    }

    fn handle_session_expired(&mut self) {
        *self = Self::new(self.path.clone(), self.children);
    }

    fn handle_watch(&mut self, event_type: i32, path: &str) -> bool {
        if path != &*self.path {
            return false;
        }
        match event_type {
            3 => self.node_watch_set = false,
            4 => self.child_watch_set = false,
            _ => {
                self.node_watch_set = false;
                self.child_watch_set = !self.children;
                self.next_read = Read::Data;
            }
        }
        true
    }
}
