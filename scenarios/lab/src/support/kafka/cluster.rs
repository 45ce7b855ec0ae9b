//! The test's view of all replicas, and the invariants that it checks after every change.
//!
//! The controller can accept a proposal, and elect any member of the ISR, at any time. A committed
//! record is therefore safe only if every such broker has it, and a run fails as soon as one does
//! not. Waiting for the election that loses the record would take more seeds, and hide the cause.

use std::collections::BTreeMap;

use rehearsal::guest::Shared;

use super::partition::{
    BROKERS, BrokerId, MIN_INSYNC_REPLICAS, Offset, Partition, PartitionState, Record,
};
use super::violation::{Awaited, Commit, CommitKind, MissingRecord, Violation};

pub(super) const CLUSTER: Shared<Cluster> = Shared::new("cluster");

pub(super) fn is_finished() -> bool {
    CLUSTER.with(|cluster| cluster.is_finished)
}

pub(super) struct Cluster {
    /// These stand for the brokers' disks, so they outlive a process.
    partitions: BTreeMap<BrokerId, Partition>,
    /// The controller's latest decision.
    pub state: PartitionState,
    commits: BTreeMap<Offset, Commit>,
    /// The number of producers that have not finished.
    pub active_producers: usize,
    /// Whether the test has passed, so that the servers can stop.
    pub is_finished: bool,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            partitions: BROKERS.map(|id| (id, Partition::new(id))).into(),
            state: PartitionState::default(),
            commits: BTreeMap::new(),
            active_producers: 0,
            is_finished: false,
        }
    }
}

impl Cluster {
    pub fn partition(&mut self, id: BrokerId) -> &mut Partition {
        self.partitions.get_mut(&id).expect("every broker has a replica")
    }

    /// Records that a broker treats a record as committed, and checks that it is safe.
    pub fn record_commit(&mut self, commit: Commit) -> Result<(), Violation> {
        if self.commits.get(&commit.offset).is_some_and(|first| first.record == commit.record) {
            return Ok(());
        }
        if let Some(missing) = self.missing_on_candidate(commit) {
            let partition = &self.partitions[&commit.broker];
            if commit.kind == CommitKind::Consumed {
                let high_watermark = partition.high_watermark();
                return Err(Violation::UncommittedRead { missing, high_watermark });
            }
            self.check_not_truncated(commit, missing.broker)?;
            let awaited = if !partition.is_leader() {
                Awaited::Leader
            } else if (&partition.proposed_isr() - &partition.isr()).contains(&missing.broker) {
                Awaited::Proposal
            } else {
                Awaited::Isr
            };
            return Err(Violation::EarlyCommit { missing, awaited });
        }
        let has_it = |id: &&BrokerId| self.record(**id, commit.offset) == Some(commit.record);
        if BROKERS.iter().filter(has_it).count() < MIN_INSYNC_REPLICAS {
            for id in BROKERS.into_iter().filter(|id| *id != commit.broker) {
                self.check_not_truncated(commit, id)?;
            }
            return Err(Violation::TooFewCopies(commit));
        }
        self.commits.insert(commit.offset, commit);
        Ok(())
    }

    /// If a broker lacks a record that it once had, either it or the leader can be at fault.
    fn check_not_truncated(&self, commit: Commit, broker: BrokerId) -> Result<(), Violation> {
        if self.partitions[&broker].has_truncated(commit.offset, commit.record) {
            return Err(Violation::CountedTruncated { commit, broker });
        }
        Ok(())
    }

    /// Checks a replica after its broker may have changed it.
    pub fn check_replica(&mut self, id: BrokerId) -> Result<(), Violation> {
        let missing = self.commits.values().find_map(|commit| self.missing_on_candidate(*commit));
        if let Some(missing) = missing {
            // A broker can change only its own log, and its proposal.
            if missing.broker == id {
                return Err(Violation::TruncatedCommitted(missing));
            }
            self.check_not_truncated(missing.commit, missing.broker)?;
            return Err(Violation::EarlyExpansion(missing));
        }
        let partition = &self.partitions[&id];
        for (offset, record) in
            partition.read(0..partition.high_watermark()).into_iter().enumerate()
        {
            match self.commits.get(&offset) {
                None => {
                    self.record_commit(Commit::now(id, CommitKind::HighWatermark, record, offset))?
                }
                Some(&commit) if commit.record != record => {
                    return Err(Violation::Diverged { commit, broker: id, record });
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// The offset after the last committed record.
    pub fn committed_offset(&self) -> Offset {
        self.commits.last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    /// A broker that is outside the ISR, or whose high watermark is behind.
    pub fn lagging_broker(&self) -> Option<BrokerId> {
        BROKERS.into_iter().find(|id| {
            !self.state.isr.contains(id)
                || self.partitions[id].high_watermark() < self.committed_offset()
        })
    }

    /// Describes the partition, for a failure that has no single moment.
    pub fn summary(&self) -> String {
        let PartitionState { leader, leader_epoch, isr, .. } = &self.state;
        let mut text = format!("broker-{leader} leads epoch {leader_epoch} with the ISR {isr:?}");
        for (id, partition) in &self.partitions {
            let (end, high_watermark) = (partition.log_end_offset(), partition.high_watermark());
            text += &format!("; broker-{id} has {end} records and high watermark {high_watermark}");
        }
        text
    }

    /// Looks for a broker that could become the leader without this record.
    fn missing_on_candidate(&self, commit: Commit) -> Option<MissingRecord> {
        let leader = &self.partitions[&self.state.leader];
        // The controller rejects a proposal that is based on an older state.
        let proposal = leader.proposal().filter(|_| *leader.state() == self.state);
        self.state.isr.iter().chain(proposal.into_iter().flatten()).find_map(|&broker| {
            let found = self.record(broker, commit.offset);
            (found != Some(commit.record)).then(|| MissingRecord {
                commit,
                broker,
                found,
                isr: self.state.isr.clone(),
            })
        })
    }

    fn record(&self, id: BrokerId, offset: Offset) -> Option<Record> {
        self.partitions[&id].log().get(offset).copied()
    }
}
