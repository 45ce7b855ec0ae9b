//! Creates read-only sequential znodes. Periodically, it deletes the oldest one, or attempts to
//! modify it, which must fail.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{NextRequest, Reply, ZkWorkload};
use crate::data_tree::path;
use crate::error_code;
use crate::id::SessionId;
use crate::server::acl::perms;
use crate::txn::Acl;
use crate::wire::client::{CreateFlags, Request, Response};

/// Every nth operation is a delete.
const DELETE_EVERY: u64 = 4;
/// Every nth operation is an unauthorised write.
const WRITE_EVERY: u64 = 23;

pub(super) struct Sequencer {
    parent: Arc<str>,
    /// The znodes known to be created and not deleted, oldest first.
    created: VecDeque<Arc<str>>,
    requests: u64,
    deleting: bool,
}

impl Sequencer {
    pub fn new(parent: Arc<str>) -> Self {
        Self { parent, created: VecDeque::new(), requests: 0, deleting: false }
    }
}

impl ZkWorkload for Sequencer {
    fn next_request(&mut self) -> Request {
        self.requests += 1;
        self.deleting = self.requests.is_multiple_of(DELETE_EVERY) && !self.created.is_empty();
        match self.created.front() {
            Some(oldest) if self.deleting => Request::Delete { path: oldest.clone(), version: -1 },
            Some(oldest) if self.requests.is_multiple_of(WRITE_EVERY) => {
                Request::SetData { path: oldest.clone(), data: None, version: -1 }
            }
            _ => {
                let flags = CreateFlags { ephemeral: false, sequential: true };
                let acl = Acl { perms: perms::READ, scheme: "world".into(), id: "anyone".into() };
                let path = path::join(&self.parent, "n-");
                let data = Some(self.requests.to_string().into());
                Request::Create { path, data, acl: [acl].into(), flags: flags.to_wire() }
            }
        }
    }

    fn handle_reply(&mut self, reply: Reply, _: SessionId) -> NextRequest {
        match reply {
            // The znode is also gone if an earlier delete succeeded but its reply was lost.
            Ok(_) | Err(error_code::NO_NODE) if self.deleting => drop(self.created.pop_front()),
            Ok(Response::Create { path }) => self.created.push_back(path),
            Err(error_code::NO_NODE) => return NextRequest::AfterParents,
            _ => {}
        }
        NextRequest::AfterInterval
    }
}
