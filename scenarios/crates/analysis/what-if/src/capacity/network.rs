//! The traffic of each broker. A broker receives the writes of all its replicas, and sends those of
//! the partitions that it leads to each follower and each consumer.

use report::style::format_bytes;

use super::LoadModel;
use super::model::PartitionLoad;
use crate::matrix::{CapacityFinding, Resource};

/// Traffic that grows by at most this factor would be reported as "1.00 times".
const UNCHANGED_RATIO_MAX: f64 = 1.005;

/// In bytes per second, or as a multiple of the total write rate if that is unknown.
#[derive(Clone, Copy, Default)]
pub(super) struct Traffic {
    pub received: f64,
    pub sent: f64,
}

/// The busiest direction of the busiest broker.
#[derive(Clone, Copy)]
struct Peak {
    broker: usize,
    verb: &'static str,
    rate: f64,
}

pub(super) fn format_rate(bytes_per_second: f64) -> String {
    format!("{}/s", format_bytes(bytes_per_second.round() as u64))
}

impl LoadModel {
    pub(super) fn leader_of(&self, partition: &PartitionLoad, lost: &[i32]) -> Option<usize> {
        partition.candidates.iter().copied().find(|index| self.is_up(*index, lost))
    }

    pub(super) fn is_up(&self, broker: usize, lost: &[i32]) -> bool {
        !self.brokers[broker].is_down && !lost.contains(&self.brokers[broker].id)
    }

    /// The traffic of each broker while the brokers in `lost` are down.
    pub(super) fn traffic(&self, lost: &[i32]) -> Vec<Traffic> {
        let mut traffic = vec![Traffic::default(); self.brokers.len()];
        for partition in &self.partitions {
            let Some(leader) = self.leader_of(partition, lost) else { continue };
            traffic[leader].sent += partition.rate * self.fan_out as f64;
            for &replica in partition.replicas.iter().filter(|index| self.is_up(**index, lost)) {
                traffic[replica].received += partition.rate;
                if replica != leader {
                    traffic[leader].sent += partition.rate;
                }
            }
        }
        traffic
    }

    fn peak(&self, lost: &[i32]) -> Option<Peak> {
        let mut directions = Vec::new();
        for (broker, traffic) in self.traffic(lost).into_iter().enumerate() {
            directions.push(Peak { broker, verb: "receive", rate: traffic.received });
            directions.push(Peak { broker, verb: "send", rate: traffic.sent });
        }

        // `max_by` returns the last of equal elements, so `rev` makes the first broker win.
        let peak =
            directions.into_iter().rev().max_by(|left, right| left.rate.total_cmp(&right.rate));
        peak.filter(|peak| peak.rate > 0.0)
    }

    /// The network load without a failure. `None` if there is nothing to compare it with.
    pub fn network_now(&self, situation: &str) -> Option<CapacityFinding> {
        if !self.has_rates && self.network.is_none() {
            return None;
        }
        let peak = self.peak(&[])?;
        Some(self.describe_peak(peak, situation, peak.rate))
    }

    /// The network load in the worst of these failures, each with its name and its brokers.
    /// `situation` describes a failure, given its name.
    pub fn worst_network(
        &self,
        losses: &[(&str, Vec<i32>)],
        situation: &dyn Fn(&str) -> String,
    ) -> Option<CapacityFinding> {
        self.worst_network_since(self, losses, situation)
    }

    /// Like [`Self::worst_network`], for a later state of the cluster in `before`.
    pub fn worst_network_since(
        &self,
        before: &Self,
        losses: &[(&str, Vec<i32>)],
        situation: &dyn Fn(&str) -> String,
    ) -> Option<CapacityFinding> {
        let peaks = losses.iter().filter_map(|(name, lost)| Some((name, self.peak(lost)?)));
        let (name, peak) =
            peaks.rev().max_by(|left, right| left.1.rate.total_cmp(&right.1.rate))?;
        Some(self.describe_peak(peak, &situation(name), before.peak(&[])?.rate))
    }

    /// `rate_now` is the highest traffic of any broker today.
    fn describe_peak(&self, peak: Peak, situation: &str, rate_now: f64) -> CapacityFinding {
        let Peak { verb, rate, .. } = peak;
        let broker = self.brokers[peak.broker].name.clone();
        let written: f64 = self.partitions.iter().map(|partition| partition.rate).sum();
        let demand = format_rate(rate);
        let limit = self.network.map(|limit| limit as f64);
        let is_exceeded = self.has_rates && limit.is_some_and(|limit| rate >= limit);
        // Traffic is proportional to the writes, so scale them until the peak is at the limit.
        let writes_max = |limit: f64| format_rate(written * limit / rate);

        let text = match limit {
            Some(limit) if is_exceeded => format!(
                "{broker} would have to {verb} {demand} but has only {}, which is enough for \
                 writes of {} in total",
                format_rate(limit),
                writes_max(limit)
            ),
            Some(limit) if self.has_rates => format!(
                "{broker} {verb}s {demand}, which is {:.0} % of its bandwidth",
                (100.0 * rate / limit).floor()
            ),
            Some(limit) => format!(
                "{broker} limits writes to {} in total (compare with --write-rate)",
                writes_max(limit)
            ),
            None if self.has_rates => {
                format!("{broker} {verb}s {demand} (compare with --network)")
            }
            None if rate <= rate_now * UNCHANGED_RATIO_MAX => {
                "no broker has more traffic than the busiest one has now".to_owned()
            }
            None => format!(
                "{broker} has {:.2} times the traffic of today's busiest broker, which must \
                 therefore use less than {:.0} % of its bandwidth",
                rate / rate_now,
                (100.0 * rate_now / rate).floor()
            ),
        };

        CapacityFinding {
            resource: Resource::Network,
            broker,
            demand: self.has_rates.then_some(rate.round() as u64),
            limit: self.network,
            full_in: None,
            is_exceeded,
            description: format!("{situation}, {text}"),
        }
    }
}
