//! A broker's replica of the partition: its log, and what it knows from the controller.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::ops::Range;
use std::time::Duration;

use tracing::info;

use crate::support::message::Value;

/// `min.insync.replicas`
pub const MIN_INSYNC_REPLICAS: usize = 2;
/// `replica.lag.time.max.ms`
pub const REPLICA_LAG_TIME_MAX: Duration = Duration::from_millis(400);

pub(super) const BROKERS: [BrokerId; 3] = [1, 2, 3];

pub type BrokerId = u8;
/// A leader epoch. The first one is 1.
pub type Epoch = u32;
/// A position in the log. The first record has offset 0.
pub type Offset = usize;

/// As text, `105@2` is the value 105, which the leader of epoch 2 has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    pub value: Value,
    pub epoch: Epoch,
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.value, self.epoch)
    }
}

/// An epoch in a log, and the offset after its last record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEndOffset {
    pub epoch: Epoch,
    pub end_offset: Offset,
}

/// What the controller decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PartitionState {
    pub leader: BrokerId,
    pub leader_epoch: Epoch,
    /// Increases with every decision, including those that leave the leader epoch unchanged.
    pub partition_epoch: u32,
    pub isr: BTreeSet<BrokerId>,
}

impl Default for PartitionState {
    fn default() -> Self {
        Self { leader: BROKERS[0], leader_epoch: 1, partition_epoch: 1, isr: BROKERS.into() }
    }
}

/// One broker's replica. It survives a restart of the broker.
pub struct Partition {
    id: BrokerId,
    state: PartitionState,
    /// Pending until a newer state arrives, because the controller may accept it until then.
    proposal: Option<BTreeSet<BrokerId>>,
    log: Vec<Record>,
    high_watermark: Offset,
    /// Every record that a truncation has removed, to explain a failure.
    truncated: Vec<(Offset, Record)>,
}

impl Partition {
    pub(super) fn new(id: BrokerId) -> Self {
        let state = PartitionState::default();
        Self {
            id,
            state,
            proposal: None,
            log: Vec::new(),
            high_watermark: 0,
            truncated: Vec::new(),
        }
    }

    pub fn broker_id(&self) -> BrokerId {
        self.id
    }

    /// All brokers except this one, whether or not they are in the ISR.
    pub fn other_brokers(&self) -> Vec<BrokerId> {
        BROKERS.into_iter().filter(|id| *id != self.id).collect()
    }

    /// The newest leader epoch that this broker knows.
    pub fn leader_epoch(&self) -> Epoch {
        self.state.leader_epoch
    }

    /// The ISR as this broker last heard it from the controller. It includes the leader.
    pub fn isr(&self) -> BTreeSet<BrokerId> {
        self.state.isr.clone()
    }

    /// The members of the proposal that the controller has not answered yet. Empty without one.
    pub fn proposed_isr(&self) -> BTreeSet<BrokerId> {
        self.proposal.clone().unwrap_or_default()
    }

    /// Asks the controller for a new ISR (`AlterPartition`). Does nothing if that is the current
    /// ISR, or while another proposal is pending.
    ///
    /// # Panics
    /// If this broker is a follower, or if `isr` lacks the leader or has an unknown broker.
    #[track_caller]
    pub fn propose_isr(&mut self, isr: BTreeSet<BrokerId>) {
        assert!(self.is_leader(), "only the leader may propose an ISR");
        assert!(isr.contains(&self.id), "the proposed ISR {isr:?} must include the leader");
        assert!(isr.is_subset(&BROKERS.into()), "the proposed ISR {isr:?} has an unknown broker");
        if self.proposal.is_none() && isr != self.state.isr {
            info!("proposes the ISR {isr:?}");
            self.proposal = Some(isr);
        }
    }

    /// The offset that the next record will get.
    pub fn log_end_offset(&self) -> Offset {
        self.log.len()
    }

    /// The epoch of the last record, or 0 if the log is empty.
    pub fn last_epoch(&self) -> Epoch {
        self.log.last().map_or(0, |record| record.epoch)
    }

    /// Finds the highest epoch in the log that is at most `epoch`. If there is none, both fields of
    /// the result are 0.
    pub fn end_offset_for_epoch(&self, epoch: Epoch) -> EpochEndOffset {
        match self.log.iter().rposition(|record| record.epoch <= epoch) {
            Some(last) => EpochEndOffset { epoch: self.log[last].epoch, end_offset: last + 1 },
            None => EpochEndOffset { epoch: 0, end_offset: 0 },
        }
    }

    /// The records that the log has in this range, which may be none.
    pub fn read(&self, offsets: Range<Offset>) -> Vec<Record> {
        let end = offsets.end.min(self.log.len());
        self.log.get(offsets.start..end).unwrap_or_default().to_vec()
    }

    /// Adds a record to the end of the log, and returns its offset.
    pub fn append(&mut self, record: Record) -> Offset {
        self.log.push(record);
        self.log.len() - 1
    }

    /// Removes the records from `offset` on, if there are any. The high watermark stays within the
    /// log.
    pub fn truncate_to(&mut self, offset: Offset) {
        if offset < self.log.len() {
            info!("truncates its log from {} to {offset} records", self.log.len());
            self.truncated.extend((offset..).zip(self.log.drain(offset..)));
            self.high_watermark = self.high_watermark.min(offset);
        }
    }

    /// The offset after the last record that this broker knows to be committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// # Panics
    /// If `offset` is beyond the log end offset, or if it would lower a leader's high watermark.
    #[track_caller]
    pub fn set_high_watermark(&mut self, offset: Offset) {
        let (current, end) = (self.high_watermark, self.log.len());
        assert!(offset <= end, "the high watermark {offset} is beyond the log end offset {end}");
        assert!(
            offset >= current || !self.is_leader(),
            "a leader's high watermark must not go back, here from {current} to {offset}"
        );
        self.high_watermark = offset;
    }

    pub(super) fn log(&self) -> &[Record] {
        &self.log
    }

    pub(super) fn has_truncated(&self, offset: Offset, record: Record) -> bool {
        self.truncated.contains(&(offset, record))
    }

    pub(super) fn state(&self) -> &PartitionState {
        &self.state
    }

    pub(super) fn proposal(&self) -> Option<&BTreeSet<BrokerId>> {
        self.proposal.as_ref()
    }

    pub(super) fn is_leader(&self) -> bool {
        self.state.leader == self.id
    }

    /// Ignores a state that a newer one has overtaken.
    pub(super) fn update_state(&mut self, state: PartitionState) {
        if state.partition_epoch > self.state.partition_epoch {
            self.state = state;
            self.proposal = None;
        }
    }
}
