//! The mechanisms of a broker: those of its release, unless a scenario chooses others.

use std::ops::{Deref, DerefMut};

use kafka_wire::defect::InjectedDefect;
use kafka_wire::release::KafkaRelease;
pub use kafka_wire::release::broker_mechanisms::*;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

/// The mechanisms of one broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    #[serde(flatten)]
    pub chosen: BrokerMechanisms,
    #[serde(default)]
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Default for Mechanisms {
    fn default() -> Self {
        Self::of(KafkaRelease::LAST_WITH_ZOOKEEPER)
    }
}

impl Deref for Mechanisms {
    type Target = BrokerMechanisms;

    fn deref(&self) -> &BrokerMechanisms {
        &self.chosen
    }
}

impl DerefMut for Mechanisms {
    fn deref_mut(&mut self) -> &mut BrokerMechanisms {
        &mut self.chosen
    }
}

impl Mechanisms {
    pub fn of(release: &KafkaRelease) -> Self {
        Self { chosen: release.broker.mechanisms, injected_defects: SortedSet::new() }
    }

    pub fn has_defects(&self) -> bool {
        !self.injected_defects.is_empty()
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
