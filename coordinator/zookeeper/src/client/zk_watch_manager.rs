//! A client's watches (`ZKWatchManager`), tracked so that they can be re-registered after a
//! reconnection. Paths include the chroot.
use std::sync::Arc;

use crate::error_code;
use crate::id::Zxid;
use crate::wire::client::Request;
use machine::SortedSet;

/// The approximate maximum size of the paths in one SetWatches request, in bytes
/// (`SET_WATCHES_MAX_LENGTH`).
const SET_WATCHES_MAX_LENGTH: usize = 128 * 1024;

#[derive(Clone, Debug, Default)]
pub(super) struct ZkWatchManager {
    data_watches: SortedSet<Arc<str>>,
    exist_watches: SortedSet<Arc<str>>,
    child_watches: SortedSet<Arc<str>>,
}

impl ZkWatchManager {
    /// Records the watch that a request has set, given the error code of its reply.
    pub fn register(&mut self, request: &Request, err: i32) {
        let (watches, path) = match (request, err) {
            (Request::GetData { path, watch: true }, error_code::OK)
            | (Request::Exists { path, watch: true }, error_code::OK) => {
                (&mut self.data_watches, path)
            }
            (Request::Exists { path, watch: true }, error_code::NO_NODE) => {
                (&mut self.exist_watches, path)
            }
            (Request::GetChildren { path, watch: true }, error_code::OK)
            | (Request::GetChildren2 { path, watch: true }, error_code::OK) => {
                (&mut self.child_watches, path)
            }
            _ => return,
        };
        watches.insert(path.clone());
    }

    /// Removes the watches that an event triggers. Returns whether there were any.
    pub fn remove_fired(&mut self, event_type: i32, path: &str) -> bool {
        let fires_data = matches!(event_type, 1..=3);
        let fires_child = matches!(event_type, 2 | 4);
        let data = fires_data && self.data_watches.remove(path);
        let exist = fires_data && self.exist_watches.remove(path);
        let child = fires_child && self.child_watches.remove(path);
        data || exist || child
    }

    /// Builds the requests that re-register all watches, relative to the last zxid seen.
    pub fn set_watches_requests(&self, relative_zxid: Zxid) -> Vec<Request> {
        let tables = [&self.data_watches, &self.exist_watches, &self.child_watches];
        let mut batches: Vec<[Vec<Arc<str>>; 3]> = Vec::new();
        let mut bytes = SET_WATCHES_MAX_LENGTH;
        for (table, paths) in tables.into_iter().enumerate() {
            for path in paths {
                if bytes >= SET_WATCHES_MAX_LENGTH {
                    batches.push(Default::default());
                    bytes = 0;
                }
                bytes += path.len();
                batches.last_mut().expect("the first path starts a batch")[table]
                    .push(path.clone());
            }
        }
        let requests = batches.into_iter().map(|[data, exist, child]| Request::SetWatches {
            relative_zxid,
            data,
            exist,
            child,
        });
        requests.collect()
    }
}
