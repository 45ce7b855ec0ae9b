//! The KRaft mechanisms of a node: those of its release, unless a scenario chooses others.

use std::ops::{Deref, DerefMut};

use kafka_wire::release::KafkaRelease;
pub use kafka_wire::release::kraft_mechanisms::*;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

use crate::defect::InjectedDefect;

/// The KRaft mechanisms of one controller or broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    #[serde(flatten)]
    pub chosen: KRaftMechanisms,
    #[serde(default)]
    pub injected_defects: SortedSet<InjectedDefect>,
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
    /// A release without KRaft never uses them, and gets those of the latest one.
    pub fn of(release: &KafkaRelease) -> Self {
        let kraft = release.kraft.or(KafkaRelease::LATEST.kraft).expect("the latest has KRaft");
        Self { chosen: kraft.mechanisms, injected_defects: SortedSet::new() }
    }

    pub fn has_defects(&self) -> bool {
        !self.injected_defects.is_empty()
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
