//! The watches of client connections on znodes (`WatchManager`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use machine::Conn;
use serde::Serialize;

use super::path;

/// What happened to a znode; the numbers are those of `WatcherEvent.type`.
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
    /// Once, when the znode is created or deleted or its data changes (getData, exists).
    Data,
    /// Once, when the znode is deleted or its children change (getChildren).
    Children,
    /// All events of the znode, until the watch is removed (ZOOKEEPER-1416).
    Persistent,
    /// The same for all znodes below it too, without `NodeChildrenChanged`.
    PersistentRecursive,
}

impl WatchKind {
    pub const ALL: [Self; 4] =
        [Self::Data, Self::Children, Self::Persistent, Self::PersistentRecursive];
}

/// The watches by kind and path. One kind does not replace another (ZOOKEEPER-4466).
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

    /// Returns who gets an event, and removes the watches that fire only once. A client with
    /// several watches gets one event.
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
