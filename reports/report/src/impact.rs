//! What a cluster and its clients suffered in a run. These are facts: they are reported whether or
//! not Kafka behaved as designed, and no exemption or expectation changes them.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::outage::Outage;
use crate::style::first_names;
use crate::time::{optional_seconds, seconds};

/// The impact of one run. Times are simulated time since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Impact {
    /// The periods in which clients could not work, ordered by their start.
    pub outages: Vec<Outage>,
    /// Acknowledged records that are gone, by topic and cause.
    pub lost: Vec<RecordLoss>,
    /// Partitions that began with data (`size`), of which no complete copy is left.
    pub lost_old_data: Vec<String>,
    /// Partitions whose loss is unknown: all their copies are on disks that have lost power or were
    /// corrupted, and none of those brokers has started since.
    pub may_have_lost: Vec<String>,
    /// Whether ZooKeeper or the KRaft quorum has lost committed metadata with its disks.
    pub lost_metadata: bool,
    /// Records that were sent with acks=0 and never stored, by topic.
    pub never_stored: BTreeMap<String, u64>,
    /// Records that a producer's retry stored more than once.
    pub duplicated: u64,
    /// Committed records that a consumer or group has passed without reading them.
    pub skipped: u64,
    /// Records that a group received again, for example after a rebalance.
    pub redelivered: u64,
    /// The periods of a second or more in which a partition was offline or under its minimum ISR,
    /// ordered by their start and precise to half a second.
    pub partitions: Vec<PartitionOutage>,
    /// The lowest redundancy that any partition had, however briefly.
    pub lowest_redundancy: Option<LowestRedundancy>,
    /// How often the stored ISR of a partition became smaller.
    pub isr_shrinks: u64,
    /// How often the stored leader of a partition changed.
    pub leader_changes: u64,
}

/// Acknowledged records of one topic that were lost for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordLoss {
    /// The name of the topic.
    pub topic: String,
    /// Whether it is one of Kafka's own, such as `__consumer_offsets`.
    #[serde(rename = "internal")]
    pub is_internal: bool,
    /// The rule of `allowed-losses` that describes it (`E2`, `acks=1`), [`NO_COPY_LEFT`], or
    /// [`UNEXPLAINED_LOSS`].
    pub cause: String,
    /// The number of records.
    pub records: u64,
}

/// The cause of a loss in a partition without a leader: no replica has the records any more.
pub const NO_COPY_LEFT: &str = "no-copy-left";
/// The cause of a loss that none of Kafka's rules allows.
pub const UNEXPLAINED_LOSS: &str = "unexplained";

impl RecordLoss {
    /// A loss of so many records.
    pub fn new(topic: String, is_internal: bool, cause: String, records: u64) -> Self {
        Self { topic, is_internal, cause, records }
    }
}

/// A period in which a partition could not serve all clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PartitionOutage {
    /// `orders-0`
    pub partition: String,
    /// What was wrong.
    pub state: PartitionState,
    /// When it began.
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// When it ended; `None` if it lasted to the end of the run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
}

impl PartitionOutage {
    /// A period that lasts to the end of the run.
    pub fn new(partition: String, state: PartitionState, from: Duration) -> Self {
        Self { partition, state, from, to: None }
    }
}

/// Why a partition cannot serve all clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PartitionState {
    /// It has no running leader. That includes the time until a dead one is replaced.
    Offline,
    /// Its ISR is smaller than `min.insync.replicas`, so it rejects writes with acks=all.
    UnderMinIsr,
}

/// How far a partition was from having enough replicas, according to its stored state. Greater is
/// worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Redundancy {
    /// Of three or more replicas only one was in sync, and it accepted writes.
    OneReplica,
    /// Its ISR was smaller than `min.insync.replicas`.
    UnderMinIsr,
    /// It had no leader.
    Offline,
}

/// The partition with the lowest redundancy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LowestRedundancy {
    /// The first one that reached this state; `None` if all brokers were stopping at once.
    pub partition: Option<String>,
    /// The state that it reached.
    pub state: Redundancy,
}

impl Impact {
    /// The losses of records that applications have written.
    pub fn data_losses(&self) -> impl Iterator<Item = &RecordLoss> {
        self.lost.iter().filter(|loss| !loss.is_internal)
    }

    /// The number of acknowledged records that applications have lost.
    pub fn lost_records(&self) -> u64 {
        self.data_losses().map(|loss| loss.records).sum()
    }

    /// [`Self::lost_old_data`] as a phrase; `None` if it is empty.
    pub fn lost_old_data_text(&self) -> Option<String> {
        (!self.lost_old_data.is_empty())
            .then(|| format!("old data lost in {}", first_names(&self.lost_old_data, 3)))
    }

    /// [`Self::may_have_lost`] as a sentence; `None` if it is empty.
    pub fn unknown_loss_text(&self) -> Option<String> {
        (!self.may_have_lost.is_empty()).then(|| {
            let partitions = first_names(&self.may_have_lost, 3);
            format!(
                "{partitions} may have lost records: all copies are on disks that lost power or \
                 were corrupted, and none of those brokers has restarted"
            )
        })
    }

    /// Whether a client was still unavailable at the end of the run.
    pub fn has_lasting_outage(&self) -> bool {
        self.outages.iter().any(|outage| outage.to.is_none())
    }
}
