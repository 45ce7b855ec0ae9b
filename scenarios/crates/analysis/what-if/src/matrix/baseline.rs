//! The baseline file of the CI gate, which lists the accepted weaknesses as JSON.

use scenario::stored_format::{FormatError, check_version};
use serde::{Deserialize, Serialize};

/// Format 1 is only the array of weaknesses.
const FORMAT: u32 = 2;

/// The impact of one failure type on one subject (a topic or service). Partitions are counted but
/// not identified, so moving a weakness to another broker does not change the baseline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Weakness {
    /// The failure type, such as `any zone`.
    pub losses: String,
    pub subject: String,
    /// The number of distinct partitions affected in any way by any of the failures.
    pub affected: usize,
    /// This count and the following ones are summed over all failures of the type.
    pub reject_writes: usize,
    pub unreadable: usize,
    pub lose_records: usize,
    pub give_up_records: usize,
    pub outage_too_long: usize,
}

impl Weakness {
    pub(super) fn is_same_case(&self, other: &Self) -> bool {
        self.losses == other.losses && self.subject == other.subject
    }

    pub(super) fn is_accepted_by(&self, baseline: &[Self]) -> bool {
        baseline.iter().any(|known| self.is_within(known))
    }

    fn is_within(&self, known: &Self) -> bool {
        // A partition that rejected writes in the baseline may now recover after a long outage or
        // after failed deliveries. That is an improvement, so it must not count as a new weakness.
        let fixed = known.reject_writes.saturating_sub(self.reject_writes);
        self.is_same_case(known)
            && self.affected <= known.affected
            && self.reject_writes <= known.reject_writes
            && self.unreadable <= known.unreadable
            && self.lose_records <= known.lose_records
            && self.give_up_records <= known.give_up_records + fixed
            && self.outage_too_long <= known.outage_too_long + fixed
    }
}

#[derive(Deserialize)]
struct Header {
    format: u32,
}

#[derive(Deserialize)]
struct BaselineFile {
    weaknesses: Vec<Weakness>,
}

/// Parses a baseline in any released format.
///
/// # Errors
/// The text is not a baseline, or has a newer format.
pub fn parse(text: &str) -> Result<Vec<Weakness>, FormatError> {
    if text.trim_start().starts_with('[') {
        return serde_json::from_str(text).map_err(FormatError::invalid);
    }
    let header: Header = serde_json::from_str(text).map_err(FormatError::invalid)?;
    check_version(header.format, FORMAT)?;
    let file: BaselineFile = serde_json::from_str(text).map_err(FormatError::invalid)?;
    Ok(file.weaknesses)
}

/// Prints one weakness per line, in a fixed order, so that a change is easy to review.
pub(super) fn print(mut weaknesses: Vec<&Weakness>) -> String {
    weaknesses.sort_by_key(|weakness| (&weakness.losses, &weakness.subject));
    let mut lines = Vec::new();
    for weakness in weaknesses {
        let json = serde_json::to_string(weakness).expect("a weakness serializes to JSON");
        lines.push(format!("\n  {json}"));
    }
    format!("{{\"format\": {FORMAT}, \"weaknesses\": [{}\n]}}\n", lines.join(","))
}
