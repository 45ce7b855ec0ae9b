//! The text that all reports use for known Kafka issues and for unexplained failures.

use serde::{Deserialize, Serialize};

use crate::style::Style;

/// The classification of a violation, as far as it can be determined from the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "known", rename_all = "lowercase")]
#[non_exhaustive]
pub enum ViolationKind {
    /// The scenario explains the violation: one of its expectations was not met, or it overrides
    /// the mechanisms of a release.
    Scenario,
    /// A known issue in the simulated release explains the violation.
    Known(Box<KnownIssueInfo>),
    /// The violation follows a known issue that left a server with incorrect data.
    Consequence,
    /// A new finding, or a simulator bug.
    Unexplained,
}

impl ViolationKind {
    /// The known issue that explains the violation, if any.
    pub fn known(&self) -> Option<&KnownIssueInfo> {
        match self {
            Self::Known(issue) => Some(issue),
            Self::Scenario | Self::Consequence | Self::Unexplained => None,
        }
    }
}

/// A design limitation or bug in a real release that violates an invariant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KnownIssueInfo {
    /// The name of the issue: `hanging-transaction`.
    pub name: String,
    /// A description of the issue.
    pub what_happens: String,
    /// The simulated releases that have the issue.
    pub affects: String,
    /// The ticket, the KIP or the Java method.
    pub source: String,
    /// The setting, release or practice that avoids the issue.
    pub workaround: String,
    /// The real releases on which the issue was reproduced.
    pub seen_on: Vec<String>,
    /// A description of how the issue was reproduced, or of why it was not.
    #[serde(default)]
    pub evidence: String,
}

impl KnownIssueInfo {
    /// The labelled fields that follow the description.
    pub fn facts(&self) -> [(&'static str, String); 4] {
        [
            ("affects", self.affects.clone()),
            ("source", self.source.clone()),
            ("evidence", self.evidence.clone()),
            ("workaround", self.workaround.clone()),
        ]
    }

    /// Formats the description and the labelled fields for a terminal. Each line starts with
    /// `indent`.
    pub fn render(&self, indent: &str, style: &Style) -> String {
        let mut text = style.wrap_after(indent, &self.what_happens);
        for (label, fact) in self.facts() {
            text.push_str(&style.wrap_after(&format!("{indent}{label:12}"), &fact));
        }
        text
    }

    /// The description and the labelled fields as a single paragraph.
    pub fn paragraph(&self) -> String {
        let Self { what_happens: what, affects, source, evidence, workaround, .. } = self;
        format!("{what} Affects {affects}. Source: {source}; {evidence}. Workaround: {workaround}")
    }

    /// Instructions for accepting the issue in a scenario.
    pub fn how_to_accept(&self) -> String {
        format!(
            "To accept it, add `known-issues = [\"{}\"]` to the scenario's [expect] table.",
            self.name
        )
    }
}

/// The advice for a failure that matches no known issue. Reports print the shrink command after it.
pub const UNEXPLAINED: &str = "This failure matches no known Kafka or ZooKeeper issue. Unless \
     the scenario, the cluster configuration or your own code explains it, it is either a new \
     finding or a simulator bug. To report it, shrink the run and attach the resulting file to a \
     rehearsal issue:";
