//! Changes several znodes in one transaction: creates a znode, sets a marker to its number and
//! deletes the previous znode. Periodically, a `check` operation fails intentionally, in which case
//! the multi must have no effect.

use std::sync::Arc;

use bytes::Bytes;

use super::{NextRequest, Reply, ZkWorkload, create};
use crate::data_tree::path;
use crate::error_code;
use crate::id::SessionId;
use crate::wire::client::{CreateFlags, Request};

/// Every nth multi fails.
const FAIL_EVERY: u64 = 4;

/// A version that no znode of this workload has.
const WRONG_VERSION: i32 = i32::MAX;

pub(super) struct Multi {
    parent: Arc<str>,
    unique_id: u32,
    marker_exists: bool,
    count: u64,
    /// The znode created by the last successful multi. The next one deletes it.
    last_path: Option<Arc<str>>,
    /// The znode created by the multi that is awaiting its reply.
    new_path: Option<Arc<str>>,
}

impl Multi {
    pub fn new(parent: Arc<str>) -> Self {
        let last_path = None;
        let new_path = None;
        Self { parent, unique_id: 0, marker_exists: false, count: 0, last_path, new_path }
    }
}

impl ZkWorkload for Multi {
    fn set_unique_id(&mut self, unique_id: u32) {
        self.unique_id = unique_id;
    }

    fn next_request(&mut self) -> Request {
        let marker = path::join(&self.parent, &format!("{:08x}", self.unique_id));
        if !self.marker_exists {
            return create(marker, "0", CreateFlags::default());
        }
        self.count += 1;
        let number = Bytes::from(self.count.to_string());
        let new: Arc<str> = format!("{marker}-{}", self.count).into();
        self.new_path = Some(new.clone());
        let mut ops = vec![
            create(new.clone(), number.clone(), CreateFlags::default()),
            Request::SetData { path: marker, data: Some(number), version: -1 },
        ];
        ops.extend(self.last_path.clone().map(|path| Request::Delete { path, version: 0 }));
        let version = if self.count.is_multiple_of(FAIL_EVERY) { WRONG_VERSION } else { 0 };
        ops.push(Request::Check { path: new, version });
        Request::Multi(ops)
    }

    fn handle_reply(&mut self, reply: Reply, _: SessionId) -> NextRequest {
        let new_path = self.new_path.take();
        match reply {
            Ok(_) if self.marker_exists => self.last_path = new_path,
            Ok(_) | Err(error_code::NODE_EXISTS) => self.marker_exists = true,
            // Another client has deleted the znodes: start again.
            Err(error_code::NO_NODE) => {
                self.last_path = None;
                self.marker_exists = false;
                return NextRequest::AfterParents;
            }
            Err(_) => {}
        }
        NextRequest::AfterInterval
    }

    fn handle_connection_loss(&mut self) {
        // It is unknown whether the last znode still exists; it may be left behind.
        if self.new_path.take().is_some() {
            self.last_path = None;
        }
    }
}
