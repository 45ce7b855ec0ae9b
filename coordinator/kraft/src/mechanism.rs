//! The KRaft mechanisms that a node uses: its release's defaults, unless the scenario overrides
//! them.

use std::ops::{Deref, DerefMut};

use kafka_wire::release::KafkaRelease;
pub use kafka_wire::release::kraft_mechanisms::*;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

use crate::defect::InjectedBug;

/// The KRaft mechanisms of one controller or broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    #[serde(flatten)]
    pub chosen: KRaftMechanisms,
    #[serde(default)]
    pub injected_bugs: SortedSet<InjectedBug>,
}

impl Default for Mechanisms {
    fn default() -> Self {
        Self::of(KafkaRelease::LATEST)
    }
}

impl Deref for Mechanisms {
    type Target = KRaftMechanisms;

    fn deref(&self) -> &KRaftMechanisms {
        &self.chosen
    }
}

impl DerefMut for Mechanisms {
    fn deref_mut(&mut self) -> &mut KRaftMechanisms {
        &mut self.chosen
    }
}

impl Mechanisms {
    /// The mechanisms for a release. A release without KRaft never uses them, and gets the latest
    /// release's values.
    pub fn of(release: &KafkaRelease) -> Self {
        let kraft = release
            .kraft
            .or(KafkaRelease::LATEST.kraft)
            .expect("the latest release supports KRaft");
        Self { chosen: kraft.mechanisms, injected_bugs: SortedSet::new() }
    }

    pub fn has_defects(&self) -> bool {
        !self.injected_bugs.is_empty()
    }

    pub fn has_defect(&self, defect: InjectedBug) -> bool {
        self.injected_bugs.contains(&defect)
    }
}
