//! The data on each broker's disk, now and over time. A partition grows at its write rate until it
//! reaches the size that retention allows. This is the worst case, in which none of the existing
//! data expires before then.

use std::cmp::Reverse;

use cluster::Volume;
use report::style::{format_bytes, format_long_time};

use super::LoadModel;
use super::model::PartitionLoad;
use crate::matrix::{CapacityFinding, Resource};

/// A disk that lasts for a hundred years is never full.
const SECONDS_MAX: u64 = 100 * 365 * 24 * 3_600;

/// A sort key in which greater is worse.
pub(crate) fn severity(finding: &CapacityFinding) -> impl Ord + use<> {
    let demand = u128::from(finding.demand.unwrap_or_default());
    // In millionths, because floats are not `Ord`.
    let share = demand * 1_000_000 / u128::from(finding.limit.unwrap_or(1).max(1));
    (finding.is_exceeded, finding.full_in.map(Reverse), share)
}

fn size_after(replicas: &[&PartitionLoad], seconds: u64) -> f64 {
    replicas
        .iter()
        .map(|partition| (partition.size + partition.rate * seconds as f64).min(partition.size_max))
        .sum()
}

/// Formats `1 TB`, or `1 TB of 4 TB (25 %)` if the volume is known.
fn format_usage(bytes: f64, volume: Option<Volume>) -> String {
    let used = format_bytes(bytes as u64);
    let Some(volume) = volume else { return used };
    let percent = (100.0 * bytes / volume.size.max(1) as f64).floor();
    format!("{used} of {} ({percent:.0} %)", format_bytes(volume.size))
}

/// The first second at which the replicas no longer fit.
fn full_in(replicas: &[&PartitionLoad], usable: u64) -> Option<u64> {
    let is_full = |seconds| size_after(replicas, seconds) >= usable as f64;
    if !is_full(SECONDS_MAX) {
        return None;
    }

    // The size never decreases, so a binary search applies.
    let mut earliest = 0;
    let mut latest = SECONDS_MAX;
    while earliest < latest {
        let middle = u64::midpoint(earliest, latest);
        if is_full(middle) {
            latest = middle;
        } else {
            earliest = middle + 1;
        }
    }
    Some(latest)
}

impl LoadModel {
    pub(super) fn replicas_on(&self, broker: usize) -> Vec<&PartitionLoad> {
        self.partitions.iter().filter(|partition| partition.replicas.contains(&broker)).collect()
    }

    /// The disk that is fullest or fills first. `None` if neither sizes nor rates are known.
    pub fn disks(&self, situation: &str) -> Option<CapacityFinding> {
        if !self.has_sizes && !self.has_rates {
            return None;
        }

        let all: Vec<_> = (0..self.brokers.len()).map(|at| self.disk(at, situation)).collect();
        // Disks of unknown size cannot be ranked against the others, so they are only counted.
        let unknown = all.iter().filter(|disk| disk.limit.is_none()).count();
        let is_partly_known = (1..all.len()).contains(&unknown);
        let known = all.into_iter().filter(|disk| !is_partly_known || disk.limit.is_some());
        let mut worst = known.rev().max_by_key(severity)?;

        if is_partly_known {
            let count = self.brokers.len();
            worst.description +=
                &format!(". The size of {unknown} of the {count} disks is unknown");
        }
        Some(worst)
    }

    /// The demand is the largest size that the data reaches, or its size now if it has no limit.
    fn disk(&self, index: usize, situation: &str) -> CapacityFinding {
        let broker = &self.brokers[index];
        let name = &broker.name;
        let replicas = self.replicas_on(index);
        let other_files =
            broker.volume.map_or(0.0, |volume| volume.size as f64 - volume.usable as f64);
        let now = size_after(&replicas, 0) + other_files;
        let peak = replicas.iter().map(|replica| replica.size_max).sum::<f64>() + other_files;
        let full_in = broker.volume.and_then(|volume| full_in(&replicas, volume.usable));

        let mut parts = Vec::new();
        if self.has_sizes {
            let verb = if broker.volume.is_some_and(|volume| now > volume.size as f64) {
                "would need"
            } else {
                "holds"
            };
            parts.push(format!("{name} {verb} {}", format_usage(now, broker.volume)));
        }

        let subject = if self.has_sizes { "it" } else { name };
        if full_in == Some(0) || !self.has_rates {
            // Growth is irrelevant or unknown.
        } else if peak.is_infinite() {
            parts.push(format!("{subject} grows without limit, because a topic has no retention"));
        } else {
            parts.push(format!(
                "retention lets {subject} reach {}",
                format_usage(peak, broker.volume)
            ));
        }

        if let Some(seconds @ 1..) = full_in {
            let time = format_long_time(seconds);
            parts.push(if self.has_sizes {
                format!("its disk is full in {time} at the earliest")
            } else {
                format!("an empty disk is full after {time}")
            });
        }

        let hint = if broker.volume.is_none() { " (compare with --disk-size)" } else { "" };
        CapacityFinding {
            resource: Resource::Disk,
            broker: name.clone(),
            demand: Some(if peak.is_finite() { peak } else { now } as u64),
            limit: broker.volume.map(|volume| volume.size),
            full_in,
            is_exceeded: full_in.is_some(),
            description: format!("{situation}, {}{hint}", parts.join("; ")),
        }
    }
}
