//! Tracks the intervals during which a quorum of ZooKeeper servers or KRaft voters had wiped disks,
//! and whether committed metadata was lost as a result. Wiping servers one at a time does not count
//! if each recovers its data before the next is wiped.

use machine::{Instant, SortedSet};
use world::NodeId;

/// A system that stores metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataStore {
    /// An index into [`super::History::ensembles`].
    Ensemble(usize),
    KRaft,
}

#[derive(Clone, Debug)]
pub struct MetadataWipe {
    pub store: MetadataStore,
    /// When the number of wiped servers reached a quorum.
    pub from: Instant,
    /// When the servers converged on a single history again, or `None` until then.
    pub to: Option<Instant>,
    /// The first leader that served without the committed metadata, and when it did so.
    pub loss: Option<(NodeId, Instant)>,
}

#[derive(Clone, Debug, Default)]
pub struct MetadataWipes {
    /// Servers that were wiped and have not yet recovered the committed data.
    empty: SortedSet<NodeId>,
    wipes: Vec<MetadataWipe>,
    /// The number of times that a leader's history replaced the committed history.
    replacements: u64,
}

impl MetadataWipes {
    pub fn all(&self) -> &[MetadataWipe] {
        &self.wipes
    }

    pub fn replacements(&self) -> u64 {
        self.replacements
    }

    /// Whether `at` falls within a wipe of this store, including the wipe's end time.
    pub fn covers(&self, store: MetadataStore, at: Instant) -> bool {
        self.wipes
            .iter()
            .any(|wipe| wipe.store == store && wipe.from <= at && wipe.to.is_none_or(|to| at <= to))
    }

    pub(super) fn is_ongoing(&self, store: MetadataStore) -> bool {
        self.wipes.iter().any(|wipe| wipe.store == store && wipe.to.is_none())
    }

    pub(super) fn has_empty_disk(&self, node: NodeId) -> bool {
        self.empty.contains(&node)
    }

    pub(super) fn disk_wiped(&mut self, node: NodeId) {
        self.empty.insert(node);
    }

    pub(super) fn caught_up(&mut self, node: NodeId) {
        self.empty.remove(&node);
    }

    pub(super) fn begin(&mut self, store: MetadataStore, now: Instant) {
        if !self.is_ongoing(store) {
            self.wipes.push(MetadataWipe { store, from: now, to: None, loss: None });
        }
    }

    pub(super) fn history_replaced(&mut self, store: MetadataStore, leader: NodeId, now: Instant) {
        if let Some(wipe) = self.ongoing(store) {
            wipe.loss.get_or_insert((leader, now));
            self.replacements += 1;
        }
    }

    pub(super) fn end(&mut self, store: MetadataStore, now: Instant) {
        if let Some(wipe) = self.ongoing(store) {
            wipe.to = Some(now);
        }
    }

    fn ongoing(&mut self, store: MetadataStore) -> Option<&mut MetadataWipe> {
        self.wipes.iter_mut().find(|wipe| wipe.store == store && wipe.to.is_none())
    }
}
