//! Transactions that are proposed and not yet committed. Counts their acknowledgements and commits
//! them in zxid order.
use std::sync::Arc;

use crate::id::{ServerId, Zxid};
use crate::quorum::Voters;
use crate::txn::TxnLogEntry;
use machine::{SortedMap, SortedSet};

/// Each transaction and the servers that acknowledged it, keyed by zxid.
#[derive(Clone, Debug, Default)]
pub struct OutstandingProposals(SortedMap<Zxid, (Arc<TxnLogEntry>, SortedSet<ServerId>)>);

impl OutstandingProposals {
    pub fn add_proposal(&mut self, entry: Arc<TxnLogEntry>) {
        self.0.insert(entry.header.zxid, (entry, SortedSet::new()));
    }

    /// Records that a server has this transaction on disk. Committed transactions are ignored.
    pub fn add_ack(&mut self, zxid: Zxid, server: ServerId) {
        if let Some((_, ack_set)) = self.0.get_mut(&zxid) {
            ack_set.insert(server);
        }
    }

    /// Removes and returns the first transaction if a quorum has acknowledged it. Call this until
    /// it returns `None`.
    pub fn try_to_commit(&mut self, voters: &Voters) -> Option<Arc<TxnLogEntry>> {
        let (_, (_, ack_set)) = self.0.first_key_value()?;
        let has_quorum = voters.is_quorum(ack_set.iter().copied());
        has_quorum.then(|| self.0.pop_first().map(|(_, (entry, _))| entry)).flatten()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<TxnLogEntry>> {
        self.0.values().map(|(entry, _)| entry)
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub fn last_zxid(&self) -> Option<Zxid> {
        self.0.keys().next_back().copied()
    }

    /// The first transaction that this server has not acknowledged.
    pub fn first_not_acked_by(&self, server: ServerId) -> Option<Zxid> {
        let mut waiting = self.0.iter().filter(|(_, (_, ack_set))| !ack_set.contains(&server));
        waiting.next().map(|(zxid, _)| *zxid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Epoch, SessionId};
    use crate::txn::{Txn, TxnHeader};

    #[test]
    fn commits_need_a_quorum_and_keep_the_order_of_proposals() {
        let voters = Voters::majority([1, 2, 3].map(ServerId));
        let mut proposals = OutstandingProposals::default();
        let [first, second] = [1, 2].map(|counter| {
            let zxid = Zxid::new(Epoch(1), counter);
            let header = TxnHeader { session: SessionId(1), cxid: 0, zxid, time_ms: 0 };
            Arc::new(TxnLogEntry::new(header, Txn::CloseSession))
        });
        proposals.add_proposal(first.clone());
        proposals.add_proposal(second.clone());
        proposals.add_ack(second.header.zxid, ServerId(2));
        proposals.add_ack(second.header.zxid, ServerId(3));
        assert_eq!(proposals.try_to_commit(&voters), None, "the second may not overtake the first");
        for (server, why) in [(2, "one of three"), (2, "duplicate ACK"), (9, "not a voter")] {
            proposals.add_ack(first.header.zxid, ServerId(server));
            assert_eq!(proposals.try_to_commit(&voters), None, "{why}");
        }
        proposals.add_ack(first.header.zxid, ServerId(3));
        assert_eq!(proposals.try_to_commit(&voters), Some(first), "without the leader's own disk");
        assert_eq!(proposals.try_to_commit(&voters), Some(second));
    }
}
