//! Aggregates the impact of many runs.

use std::collections::{BTreeMap, BTreeSet};

use crate::impact::{Impact, RecordLoss};
use crate::style::{first_names, group_digits, pluralize};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The cause of the loss of records that a producer sent without waiting for a response.
const NEVER_STORED: &str = "acks=0";

/// The subset of a run's impact that is kept for aggregation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImpactDigest {
    lost: Vec<RecordLoss>,
    #[serde(default)]
    never_stored: u64,
    lost_old_data: bool,
    #[serde(default)]
    may_have_lost: bool,
    lost_metadata: bool,
    had_log_gap: bool,
    has_outage: bool,
    has_lasting_outage: bool,
    #[serde(default)]
    has_lasting_slowness: bool,
    duplicated: u64,
    skipped: u64,
    redelivered: u64,
}

impl ImpactDigest {
    pub(super) fn has_data_loss(&self) -> bool {
        !self.lost.is_empty() || self.never_stored > 0 || self.lost_old_data
    }
}

impl From<&Impact> for ImpactDigest {
    fn from(impact: &Impact) -> Self {
        Self {
            lost: impact.data_losses().cloned().collect(),
            never_stored: impact.never_stored.values().sum(),
            lost_old_data: !impact.lost_old_data.is_empty(),
            may_have_lost: impact.unknown_loss_text().is_some(),
            lost_metadata: impact.lost_metadata,
            had_log_gap: impact.had_log_gap,
            has_outage: !impact.outages.is_empty(),
            has_lasting_outage: impact.has_lasting_outage(),
            has_lasting_slowness: !impact.has_lasting_outage()
                && impact.slow_periods.iter().any(|slow| slow.to.is_none()),
            duplicated: impact.duplicated,
            skipped: impact.skipped,
            redelivered: impact.redelivered,
        }
    }
}

/// A number of runs, with a seed that shows one of them. In JSON, it is only the number.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(transparent)]
pub struct SeedCount {
    pub runs: u64,
    #[serde(skip)]
    first_seed: Option<u64>,
}

impl SeedCount {
    pub fn add(&mut self, seed: u64) {
        self.runs += 1;
        self.first_seed = Some(self.first_seed.unwrap_or(seed).min(seed));
    }

    fn add_if(&mut self, seed: u64, counts: bool) {
        if counts {
            self.add(seed);
        }
    }
}

impl std::fmt::Display for SeedCount {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&pluralize(self.runs, "run", "runs"))?;
        if let Some(seed) = self.first_seed {
            write!(f, " (first: seed {seed})")?;
        }
        Ok(())
    }
}

/// The number of runs in which each kind of impact occurred.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ImpactCounts {
    data_loss: SeedCount,
    metadata_loss: SeedCount,
    log_gap: SeedCount,
    /// The runs without a known loss whose records may be lost.
    #[serde(skip)]
    pub unknown_losses: u64,
    outage: SeedCount,
    lasting_outage: SeedCount,
    lasting_slowness: SeedCount,
    duplicated: SeedCount,
    skipped: SeedCount,
    redelivered: SeedCount,
    /// The seed and lost record count of each affected run, keyed by loss cause.
    #[serde(skip)]
    losses: BTreeMap<String, Vec<(u64, u64)>>,
}

impl ImpactCounts {
    pub fn add(&mut self, seed: u64, impact: &ImpactDigest) {
        self.data_loss.add_if(seed, impact.has_data_loss());
        self.unknown_losses += u64::from(impact.may_have_lost && !impact.has_data_loss());
        self.metadata_loss.add_if(seed, impact.lost_metadata);
        self.log_gap.add_if(seed, impact.had_log_gap);
        self.outage.add_if(seed, impact.has_outage);
        self.lasting_outage.add_if(seed, impact.has_lasting_outage);
        self.lasting_slowness.add_if(seed, impact.has_lasting_slowness);
        self.duplicated.add_if(seed, impact.duplicated > 0);
        self.skipped.add_if(seed, impact.skipped > 0);
        self.redelivered.add_if(seed, impact.redelivered > 0);
        let mut by_cause: BTreeMap<&str, u64> = BTreeMap::new();
        for loss in &impact.lost {
            *by_cause.entry(&loss.cause).or_default() += loss.records;
        }
        by_cause.extend((impact.never_stored > 0).then_some((NEVER_STORED, impact.never_stored)));
        for (cause, records) in by_cause {
            self.losses.entry(cause.to_owned()).or_default().push((seed, records));
        }
    }

    /// One line per loss cause and per other kind of impact that occurred.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (cause, runs) in &self.losses {
            let counts = runs.iter().map(|(_, records)| *records);
            let min = group_digits(counts.clone().min().unwrap_or(0));
            let max = group_digits(counts.max().unwrap_or(0));
            let range = if min == max { min } else { format!("{min} to {max}") };
            let seeds: BTreeSet<_> = runs.iter().map(|(seed, _)| *seed).collect();
            let label = if seeds.len() == 1 { "seed" } else { "seeds" };
            let seeds = first_names(&Vec::from_iter(seeds.iter().map(u64::to_string)), 5);
            let runs = pluralize(runs.len() as u64, "run", "runs");
            let kind = if cause == NEVER_STORED { "sent" } else { "acknowledged" };
            lines.push(format!("{runs} lost {range} {kind} records ({cause}): {label} {seeds}"));
        }

        for (count, what) in [
            (&self.metadata_loss, "lost committed metadata"),
            (&self.log_gap, "had a gap between segments, where Kafka can lose records"),
            (&self.outage, "had an outage"),
            (&self.lasting_outage, "ended during an outage"),
            (&self.lasting_slowness, "ended while a client was slow or lagging"),
            (&self.skipped, "had a consumer that skipped records"),
            (&self.duplicated, "stored duplicate records"),
            (&self.redelivered, "redelivered records to a consumer group"),
        ] {
            if let Some(seed) = count.first_seed {
                let runs = pluralize(count.runs, "run", "runs");
                lines.push(format!("{runs} {what} (first: seed {seed})"));
            }
        }
        lines
    }

    pub fn runs_with_data_loss(&self) -> u64 {
        self.data_loss.runs
    }

    pub fn to_json(&self) -> Value {
        let mut losses = Vec::new();
        for (cause, runs) in &self.losses {
            let seeds: BTreeSet<_> = runs.iter().map(|(seed, _)| seed).collect();
            let records: u64 = runs.iter().map(|(_, records)| records).sum();
            losses.push(
                json!({ "cause": cause, "runs": runs.len(), "records": records, "seeds": seeds }),
            );
        }
        json!({ "runs": self, "losses": losses })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_with_a_gap_between_segments_are_counted() {
        let impact = Impact { had_log_gap: true, ..Impact::default() };
        let mut counts = ImpactCounts::default();
        counts.add(7, &ImpactDigest::from(&impact));
        let line = "1 run had a gap between segments, where Kafka can lose records (first: seed 7)";
        assert_eq!(counts.lines(), [line]);
    }
}
