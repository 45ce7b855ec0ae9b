//! Measures a broker's throttled replication traffic in one direction (`ReplicationQuotaManager`).
//! Traffic from all throttled replicas counts towards the quota, but only out-of-sync replicas are
//! delayed.

use std::collections::VecDeque;

use machine::{Duration, Instant};

use crate::config::DynamicBrokerConfig;

/// `replication.quota.window.num`
const SAMPLES: u64 = 11;
/// `replication.quota.window.size.seconds`
const SAMPLE_MS: u64 = 1_000;

pub(super) struct ReplicationQuotaManager {
    /// The dynamic config with the limit, in bytes per second.
    rate_key: &'static str,
    /// The start time and byte count of each sample, oldest first (`SampledStat`).
    samples: VecDeque<(Instant, u64)>,
}

impl ReplicationQuotaManager {
    pub fn new(rate_key: &'static str) -> Self {
        Self { rate_key, samples: VecDeque::new() }
    }

    pub fn record(&mut self, bytes: u64, now: Instant) {
        match self.samples.back_mut() {
            Some((start, sum)) if now < *start + Duration::from_millis(SAMPLE_MS) => *sum += bytes,
            _ => self.samples.push_back((now, bytes)),
        }
        if self.samples.len() as u64 > SAMPLES {
            self.samples.pop_front();
        }
    }

    pub fn is_quota_exceeded(&self, config: &DynamicBrokerConfig, now: Instant) -> bool {
        let limit = config.get(self.rate_key).and_then(|rate| rate.trim().parse::<u64>().ok());
        let Some(limit) = limit else { return false };
        let mut bytes = 0;
        let mut elapsed_ms = 0;
        for (start, sum) in &self.samples {
            let age_ms = now.duration_since(*start).as_millis();
            if age_ms < SAMPLES * SAMPLE_MS {
                bytes += sum;
                elapsed_ms = elapsed_ms.max(age_ms);
            }
        }
        // Missing samples count as empty (`Rate.windowSize`), which allows a burst at first.
        let window_ms = (SAMPLES - 1) * SAMPLE_MS + elapsed_ms % SAMPLE_MS;
        bytes * 1_000 > limit.saturating_mul(window_ms)
    }
}
