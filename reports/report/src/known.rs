//! What all reports say about a known behaviour of Kafka, and about a failure that none explains.

use serde::{Deserialize, Serialize};

use crate::style::Style;

/// Why a check has failed, as far as the run can tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "known", rename_all = "lowercase")]
#[non_exhaustive]
pub enum ViolationKind {
    /// The scenario accounts for it: it is one of its expectations, or it has changed the
    /// mechanisms of a release.
    Scenario,
    /// A known behaviour of the release explains it.
    Known(Box<KnownBehaviourInfo>),
    /// It comes after a known behaviour that has left a server with wrong data.
    Consequence,
    /// A new finding, or a bug of the simulator.
    Unexplained,
}

impl ViolationKind {
    /// The known behaviour, if one explains the violation.
    pub fn known(&self) -> Option<&KnownBehaviourInfo> {
        match self {
            Self::Known(behaviour) => Some(behaviour),
            Self::Scenario | Self::Consequence | Self::Unexplained => None,
        }
    }
}

/// A rule or a bug of a real release that breaks a check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KnownBehaviourInfo {
    /// `hanging-transaction`
    pub name: String,
    /// A description of the behaviour.
    pub what_happens: String,
    /// The simulated releases that have it.
    pub affects: String,
    /// The ticket, the KIP or the Java method.
    pub source: String,
    /// The setting, release or practice that avoids it.
    pub avoided_by: String,
    /// The real releases on which it was reproduced.
    pub seen_on: Vec<String>,
    /// That in words, or why there are none.
    #[serde(default)]
    pub evidence: String,
}

impl KnownBehaviourInfo {
    /// What there is to know besides what happens, each with its label.
    pub fn facts(&self) -> [(&'static str, String); 4] {
        [
            ("affects", self.affects.clone()),
            ("source", self.source.clone()),
            ("evidence", self.evidence.clone()),
            ("to avoid", self.avoided_by.clone()),
        ]
    }

    /// What happens and all facts, for a terminal. Each line begins with `indent`.
    pub fn render(&self, indent: &str, style: &Style) -> String {
        let mut text = style.wrap_after(indent, &self.what_happens);
        for (label, fact) in self.facts() {
            text.push_str(&style.wrap_after(&format!("{indent}{label:10}"), &fact));
        }
        text
    }

    /// The same as one paragraph.
    pub fn paragraph(&self) -> String {
        let [affects, source, evidence, avoided_by] = self.facts().map(|(_, fact)| fact);
        let what = &self.what_happens;
        format!("{what} Affects {affects}. Source: {source}; {evidence}. To avoid it: {avoided_by}")
    }

    /// How a scenario accepts it.
    pub fn how_to_accept(&self) -> String {
        format!("To accept it, add `known = [\"{}\"]` to the scenario's [expect] table.", self.name)
    }
}

/// What to make of a failure that no known behaviour explains. The command follows it.
pub const UNEXPLAINED: &str = "No known behaviour of Kafka or ZooKeeper explains this. Unless the \
    scenario or the settings of the cluster do, it is either a new finding or a bug of the \
    simulator. To report it, shrink the run and attach the file to an issue of this project:";
