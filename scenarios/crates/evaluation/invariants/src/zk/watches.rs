//! ZooKeeper's watch guarantees.

use std::sync::Arc;

use history::{CommittedState, ObservedZkClient};
use locales::message;
use machine::{Duration, Instant, SortedMap};
use world::NodeId;
use zookeeper::error_code;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome};
use zookeeper::id::{SessionId, Zxid};

use crate::invariant::{ClientEvent, ClientReply, Invariant, InvariantContext, declare_invariant};

/// A notification is overdue after twice the session timeout plus this slack.
const SLACK: Duration = Duration::from_secs(2);

// The values of `WatcherEvent.type`.
const NODE_CREATED: i32 = 1;
const NODE_DELETED: i32 = 2;
const NODE_DATA_CHANGED: i32 = 3;
const NODE_CHILDREN_CHANGED: i32 = 4;

declare_invariant! {
    /// A watch fires once, before the client can see the change, and is not lost while the session
    /// is alive, even after a reconnect.
    ///
    /// Clients that cache data rely on this: if a watch is lost, they keep stale data indefinitely.
    /// Example bug: a server drops the watches that a client re-registers after it reconnects.
    ///
    /// Three conditions are verified. First, a notification requires a watch and a change of the
    /// notified type. Second, a reply that reflects a change must arrive after the notification for
    /// that change. Third, even without a reply, a well-connected server that has applied the
    /// change must deliver the notification within twice the session timeout.
    ///
    /// ZooKeeper does not guarantee, and this invariant does not require, that a watch on a missing
    /// znode fires if the znode was created and deleted while the client was disconnected.
    Watches {
        id: WatchFiresOnce,
        rule: "A watch fires once, within a time limit, and is never lost.",
        subscription: Clients,
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct Watches {
    clients: SortedMap<NodeId, SessionWatches>,
}

#[derive(Default)]
struct SessionWatches {
    session: SessionId,
    pending: SortedMap<(WatchTable, Arc<str>), PendingWatch>,
    /// Deletions that may cause two notifications, because both of the znode's watches were
    /// re-registered on a new server.
    may_fire_twice: Vec<Arc<str>>,
}

/// A ZooKeeper server's two watch tables.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WatchTable {
    /// Watches set by getData and exists.
    Data,
    /// Watches set by getChildren.
    Children,
}

struct PendingWatch {
    registered_at: Zxid,
    /// Whether the watch was set on a znode that did not exist.
    awaits_creation: bool,
    /// Whether the watch was re-registered on another server and no reply has arrived since.
    reregistered: bool,
    /// When the client's server was first seen to have applied a change without sending the
    /// notification.
    overdue_since: Option<Instant>,
}

impl Invariant for Watches {
    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut InvariantContext<'_>) {
        match event.kind {
            ClientCnxnEvent::Connected { session, .. } => {
                self.clients.entry(event.node).or_default().connected(*session);
            }
            ClientCnxnEvent::SessionExpired { .. } => drop(self.clients.remove(&event.node)),
            ClientCnxnEvent::WatchFired { event_type, path } => {
                cx.mark_evaluated();
                let watches = self.clients.entry(event.node).or_default();
                let server =
                    cx.state.clients.get(&event.node).and_then(|client| client.server_node);
                if let Some(server) = server.and_then(|server| cx.state.servers.get(&server))
                    && watches.is_unchanged(*event_type, path, cx.state.committed_state(server))
                {
                    cx.fail(message!(
                        "watch-without-change",
                        "notified about a change to {path} that did not happen ({event})",
                        event = event.kind
                    ));
                }
                if !watches.fired(*event_type, path) {
                    let event = event.kind;
                    cx.fail(message!(
                        "watch-not-set",
                        "notified about {path} without a watch, or twice for the same watch \
                         ({event})"
                    ));
                }
            }
            _ => {}
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        let watches = self.clients.entry(reply.node).or_default();
        watches.check_notified(reply, cx);
        watches.add(reply);
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        for (node, watches) in &mut self.clients {
            if !watches.pending.is_empty()
                && let Some(client) = cx.state.clients.get(node)
            {
                watches.check_overdue(*node, client, cx);
            }
        }
    }
}

impl SessionWatches {
    fn connected(&mut self, session: SessionId) {
        if self.session != session {
            *self = Self { session, ..Self::default() };
        }
        for watch in self.pending.values_mut() {
            watch.reregistered = true;
            watch.overdue_since = None;
        }
    }

    /// Whether no change of the notified kind has happened since the watch was set.
    fn is_unchanged(&self, event_type: i32, path: &Arc<str>, committed: &CommittedState) -> bool {
        let table = match event_type {
            NODE_CREATED | NODE_DELETED | NODE_DATA_CHANGED => WatchTable::Data,
            NODE_CHILDREN_CHANGED => WatchTable::Children,
            _ => return false,
        };
        let Some(watch) = self.pending.get(&(table, path.clone())) else { return false };
        let from = watch.registered_at;
        let to = committed.last_zxid();
        let versions = committed.versions_after(path, from);
        match event_type {
            NODE_DELETED => versions.iter().all(|(_, znode)| znode.is_some()),
            NODE_CHILDREN_CHANGED => {
                versions.is_empty() && committed.first_child_change(path, from, to).is_none()
            }
            _ => versions.iter().all(|(_, znode)| znode.is_none()),
        }
    }

    /// Removes the watch for this notification. Returns `false` if there is none.
    fn fired(&mut self, event_type: i32, path: &Arc<str>) -> bool {
        let mut take = |table| self.pending.remove(&(table, path.clone())).is_some();
        match event_type {
            NODE_CREATED | NODE_DATA_CHANGED => take(WatchTable::Data),
            NODE_CHILDREN_CHANGED => take(WatchTable::Children),
            NODE_DELETED => {
                let data = take(WatchTable::Data);
                let children = take(WatchTable::Children);
                if data && children {
                    self.may_fire_twice.push(path.clone());
                }
                if data || children {
                    return true;
                }

                let again = self.may_fire_twice.iter().position(|deleted| deleted == path);
                let Some(index) = again else { return false };
                self.may_fire_twice.remove(index);
                true
            }
            _ => true,
        }
    }

    /// Verifies that the client was notified of every change up to this reply.
    fn check_notified(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        if self.session != reply.session {
            return;
        }
        self.pending.retain(|(table, path), watch| {
            let missed = watch.missed_change(*table, path, reply.committed, reply.zxid);
            if let Some(zxid) = missed {
                let reply = reply.describe();
                cx.fail(message!(
                    "read-before-watch",
                    "a client sees the change to {path} at {zxid} before its watch has fired \
                     ({reply})"
                ));
            } else if watch.reregistered {
                watch.registered_at = watch.registered_at.max(reply.zxid);
                watch.reregistered = false;
            }
            missed.is_none()
        });
    }

    /// Adds the watch set by this request.
    fn add(&mut self, reply: &ClientReply<'_>) {
        let missing = *reply.outcome == OperationOutcome::ServerError(error_code::NO_NODE);
        let (table, path) = match (reply.operation, reply.outcome) {
            (Operation::Exists { path, watch: true }, OperationOutcome::Exists { .. })
            | (Operation::GetData { path, watch: true }, OperationOutcome::Data { .. }) => {
                (WatchTable::Data, path)
            }
            (Operation::Exists { path, watch: true }, _) if missing => (WatchTable::Data, path),
            (Operation::GetChildren { path, watch: true }, OperationOutcome::Children(_)) => {
                (WatchTable::Children, path)
            }
            _ => return,
        };

        self.session = reply.session;
        let watch = PendingWatch {
            registered_at: reply.zxid,
            awaits_creation: missing,
            reregistered: false,
            overdue_since: None,
        };
        self.pending.insert((table, path.clone()), watch);
    }

    fn check_overdue(
        &mut self,
        node: NodeId,
        client: &ObservedZkClient,
        cx: &mut InvariantContext<'_>,
    ) {
        let server = client.server_node.filter(|server| {
            cx.world.has_healthy_connection(node, *server)
                && cx.world.is_healthy(node)
                && cx.world.is_healthy(*server)
        });
        let server = server.and_then(|server| cx.state.servers.get(&server));
        let limit = Duration::from_millis(client.timeout_ms * 2) + SLACK;

        self.pending.retain(|(table, path), watch| {
            let missed = server.and_then(|server| {
                let committed = cx.state.committed_state(server);
                watch.missed_change(*table, path, committed, server.last_processed)
            });
            let Some(zxid) = missed else {
                watch.overdue_since = None;
                return true;
            };

            let since = *watch.overdue_since.get_or_insert(cx.state.now);
            let overdue = cx.state.now.duration_since(since) > limit;
            if overdue {
                let name = &client.name;
                cx.fail(message!(
                    "watch-missed",
                    "{name} is not notified that {path} changed at {zxid}"
                ));
            }
            !overdue
        });
    }
}

impl PendingWatch {
    /// The first change up to `until` for which this watch should have fired.
    fn missed_change(
        &self,
        table: WatchTable,
        path: &str,
        committed: &CommittedState,
        until: Zxid,
    ) -> Option<Zxid> {
        let exists = committed.znode_at(path, until).is_some();
        if self.awaits_creation && self.reregistered && !exists {
            return None;
        }
        let changed = committed.first_change(path, self.registered_at, until);
        match table {
            WatchTable::Data => changed,
            WatchTable::Children => {
                let child_changed = committed.first_child_change(path, self.registered_at, until);
                if exists { child_changed } else { child_changed.or(changed) }
            }
        }
    }
}
