//! Builds the `[chaos]` table.

use super::support::setters;
use super::{Nodes, TimeSpan};
use crate::ScenarioError;
use crate::timeline::chaos::{ChaosFault, ChaosSection};

/// Limits on random faults; see [`random_faults`].
#[derive(Clone, Debug)]
#[must_use]
pub struct RandomFaults {
    section: ChaosSection,
    nodes: Option<Nodes>,
}

/// The default random faults, for `Scenario::chaos_with`.
pub fn random_faults() -> RandomFaults {
    RandomFaults { section: ChaosSection::default(), nodes: None }
}

impl RandomFaults {
    setters! {
        /// The kinds of faults to inject. With guests, the default is `Kill`, `Stop`, `PowerLoss`
        /// (which may tear a write), `Pause`, `Isolate`, `Partition`, `OneWayPartition`,
        /// `PacketLoss`, `Latency`, `SlowFsync` and `StallDisk`. Other disk and clock faults can be
        /// added; a kind that does not apply is an error.
        kinds(kinds: impl IntoIterator<Item = ChaosFault>)
            => section.faults = Vec::from_iter(kinds);
        /// The targets, by name, pattern, host or zone.
        nodes(nodes: impl Into<Nodes>) => nodes = Some(nodes.into());
        /// The most nodes or failure domains that are faulty at the same time; at least 1.
        at_once(count: u64) => section.at_once = Some(count.max(1));
        /// The length of the longest fault.
        lasts(span: impl Into<TimeSpan>) => section.lasts = Some(span.into().0);
    }
}

impl TryFrom<RandomFaults> for ChaosSection {
    type Error = ScenarioError;

    fn try_from(faults: RandomFaults) -> Result<Self, ScenarioError> {
        Ok(Self { nodes: faults.nodes.map(|nodes| nodes.0).transpose()?, ..faults.section })
    }
}
