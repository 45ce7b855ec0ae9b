//! The znode watches registered by client connections (`WatchManager`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use machine::Conn;
use serde::Serialize;

use super::path;

/// The type of a znode change. The discriminants match `WatcherEvent.type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum EventType {
    NodeCreated = 1,
    NodeDeleted = 2,
    NodeDataChanged = 3,
    NodeChildrenChanged = 4,
}

/// The event that a watch sends to its client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WatchedEvent {
    pub event_type: EventType,
    pub path: Arc<str>,
}

/// Which events a watch reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchKind {
    /// Fires once, when the znode is created or deleted or its data changes (getData, exists).
    Data,
    /// Fires once, when the znode is deleted or its children change (getChildren).
    Children,
    /// Fires for every event on the znode until the watch is removed (ZOOKEEPER-1416).
    Persistent,
    /// Like `Persistent`, but also covers all descendants and omits `NodeChildrenChanged`.
    PersistentRecursive,
}

impl WatchKind {
    pub const ALL: [Self; 4] =
        [Self::Data, Self::Children, Self::Persistent, Self::PersistentRecursive];
}

/// Watches, keyed by kind and path. A watch does not replace one of a different kind
/// (ZOOKEEPER-4466).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchManager([BTreeMap<Arc<str>, BTreeSet<Conn>>; 4]);

impl WatchManager {
    pub fn add_watch(&mut self, kind: WatchKind, path: &Arc<str>, watcher: Conn) {
        self.0[kind as usize].entry(path.clone()).or_default().insert(watcher);
    }

    pub fn contains(&self, kind: WatchKind, path: &str, watcher: Conn) -> bool {
        self.0[kind as usize].get(path).is_some_and(|watchers| watchers.contains(&watcher))
    }

    pub fn remove_watch(&mut self, kind: WatchKind, path: &str, watcher: Conn) {
        let table = &mut self.0[kind as usize];
        if let Some(watchers) = table.get_mut(path)
            && watchers.remove(&watcher)
            && watchers.is_empty()
        {
            table.remove(path);
        }
    }

    /// Removes the watches of a closed connection.
    pub fn remove_watcher(&mut self, watcher: Conn) {
        for table in &mut self.0 {
            table.retain(|_, watchers| {
                watchers.remove(&watcher);
                !watchers.is_empty()
            });
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (WatchKind, &str, Conn)> {
        let paths = |kind| self.0[kind as usize].iter().map(move |entry| (kind, entry));
        WatchKind::ALL.into_iter().flat_map(paths).flat_map(|(kind, (path, watchers))| {
            watchers.iter().map(move |watcher| (kind, &**path, *watcher))
        })
    }

    /// Returns the connections to notify of an event, and removes the one-time watches. A client
    /// with several matching watches receives one event.
    pub(super) fn trigger(&mut self, event_type: EventType, path: &str) -> BTreeSet<Conn> {
        let [data, children, persistent, recursive] = &mut self.0;
        let mut watchers = persistent.get(path).cloned().unwrap_or_default();
        if matches!(event_type, EventType::NodeChildrenChanged | EventType::NodeDeleted) {
            watchers.append(&mut children.remove(path).unwrap_or_default());
        }
        if event_type != EventType::NodeChildrenChanged {
            watchers.append(&mut data.remove(path).unwrap_or_default());
            let mut next = if recursive.is_empty() { None } else { Some(path) };
            while let Some(path) = next {
                watchers.extend(recursive.get(path).into_iter().flatten());
                next = path::split(path).map(|(parent, _)| parent);
            }
        }
        watchers
    }
}
