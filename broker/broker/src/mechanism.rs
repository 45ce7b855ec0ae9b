//! A broker's version-specific mechanisms. They default to those of its release, and a scenario can
//! override them.

use std::ops::{Deref, DerefMut};

use kafka_wire::defect::InjectedBug;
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
    pub injected_bugs: SortedSet<InjectedBug>,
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
        Self { chosen: release.broker.mechanisms, injected_bugs: SortedSet::new() }
    }

    pub fn has_defects(&self) -> bool {
        !self.injected_bugs.is_empty()
    }

    pub fn has_defect(&self, defect: InjectedBug) -> bool {
        self.injected_bugs.contains(&defect)
    }
}
