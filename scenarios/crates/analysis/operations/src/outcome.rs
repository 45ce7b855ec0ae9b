//! The result of one run of an operation, and what makes it safe.

use std::time::Duration;

use report::impact::Redundancy;
use report::known::KnownIssueInfo;
use report::style::format_length;
use report::time::seconds;
use scenario::Scenario;
use serde::{Serialize, Serializer};

/// The longest outage that counts as safe. A leadership change takes less time.
pub(crate) const OUTAGE_MAX: Duration = Duration::from_secs(10);

/// The worst entry in a run's [`Impact`](report::impact::Impact) on any partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorstImpact {
    None,
    Degraded(Redundancy),
    LostRecords,
}

impl Serialize for WorstImpact {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::None => serializer.serialize_str("none"),
            Self::Degraded(redundancy) => redundancy.serialize(serializer),
            Self::LostRecords => serializer.serialize_str("lost-records"),
        }
    }
}

/// The result of one run.
#[derive(Clone, Debug, Serialize)]
pub struct TrialOutcome {
    /// The file stem of the run's scenario and HTML report.
    pub name: String,
    pub seed: u64,
    pub failure: String,
    /// Whether `failure` merely says that nothing fails.
    #[serde(skip)]
    pub(crate) is_fault_free: bool,
    pub impact: WorstImpact,
    /// The real partition or topics that have this impact, in words.
    pub affected: String,
    /// The longest outage of a producer with acks=all.
    #[serde(serialize_with = "seconds")]
    pub longest_outage: Duration,
    pub stays_unavailable: bool,
    /// The topics with an outage that is not safe. One that always has an outage must not hide the
    /// others.
    #[serde(skip)]
    pub(crate) unavailable_topics: std::collections::BTreeSet<String>,
    /// The number of brokers that are not serving at the end of the run.
    pub brokers_down: usize,
    /// Why the operation did not finish; `None` if it did.
    pub stops: Option<String>,
    pub known: Vec<KnownIssueInfo>,
    /// The first violation that no known issue explains.
    pub violation: Option<String>,
    #[serde(skip)]
    pub scenario: Scenario,
}

impl TrialOutcome {
    pub(crate) fn loses_records(&self) -> bool {
        self.impact == WorstImpact::LostRecords
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.loses_records() || self.violation.is_some() || !self.known.is_empty()
    }

    pub(crate) fn ends_well(&self) -> bool {
        !self.is_broken() && self.stops.is_none()
    }

    /// Whether the operation finishes without a long outage. Reduced redundancy that clients
    /// tolerate is reported, but is not unsafe.
    pub fn is_safe(&self) -> bool {
        self.ends_well() && !self.stays_unavailable && self.longest_outage <= OUTAGE_MAX
    }

    /// A sort key in which greater is worse.
    pub fn severity(&self) -> impl Ord + use<> {
        (
            self.is_broken(),
            self.stops.is_some(),
            self.brokers_down,
            self.stays_unavailable || self.longest_outage > OUTAGE_MAX,
            self.impact,
        )
    }

    /// Like [`Self::severity`], but also orders runs of equal severity.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        (self.severity(), self.longest_outage)
    }

    pub(crate) fn for_clients(&self) -> String {
        match self.longest_outage {
            _ if self.loses_records() => "DATA LOSS".to_owned(),
            _ if self.stays_unavailable => "permanent".to_owned(),
            Duration::ZERO if self.impact >= WorstImpact::Degraded(Redundancy::UnderMinIsr) => {
                "brief".to_owned()
            }
            Duration::ZERO => "-".to_owned(),
            length => format_length(length),
        }
    }

    /// Lists all of the run's problems on one line.
    pub(crate) fn summary(&self) -> String {
        let partition = &self.affected;
        let briefly = if self.is_safe() { "briefly " } else { "" };
        let known = self.known.iter().map(|issue| format!("known issue `{}` occurs", issue.name));
        let mut parts = Vec::from_iter(known.chain(self.violation.clone()));
        parts.extend(match self.impact {
            WorstImpact::None => None,
            WorstImpact::Degraded(Redundancy::OneReplica) => {
                Some(format!("{partition} is down to one in-sync replica"))
            }
            WorstImpact::Degraded(Redundancy::UnderMinIsr) => {
                Some(format!("{partition} {briefly}rejects writes"))
            }
            WorstImpact::Degraded(Redundancy::Offline) => {
                Some(format!("{partition} {briefly}goes offline"))
            }
            WorstImpact::LostRecords => Some(format!("{partition} loses acknowledged records")),
        });

        if self.stays_unavailable {
            parts.push("producers do not recover".to_owned());
        } else if self.longest_outage > Duration::ZERO {
            parts.push(format!("producers wait up to {}", format_length(self.longest_outage)));
        } else if self.impact != WorstImpact::None && self.is_safe() {
            parts.push("no producer notices".to_owned());
        }
        parts.extend(self.stops.clone());
        if parts.is_empty() { "no impact on producers".to_owned() } else { parts.join("; ") }
    }
}
