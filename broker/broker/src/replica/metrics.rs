//! The metrics of a broker's replicas (`ReplicaManager` and `Partition`). A broker counts the
//! partitions that it believes it leads, using its own ISR. Nobody counts a partition whose leader
//! is dead.

use std::cmp::Ordering;

use machine::{Duration, Metric, MetricLabels, Scrape};

use super::hosted_partitions::HostedPartitions;
use super::isr::IsrProposal;
use crate::config::KafkaConfig;
use crate::log::LogManager;

/// `ProducerStateManager.LATE_TRANSACTION_BUFFER_MS`
const LATE_TRANSACTION_BUFFER: Duration = Duration::from_secs(300);

/// The ISR changes that this broker proposed and saw accepted.
#[derive(Debug, Default)]
pub(super) struct IsrChangeCounts {
    shrinks: u64,
    expands: u64,
}

impl IsrChangeCounts {
    pub fn count(&mut self, proposal: &IsrProposal) {
        if proposal.isr.len() < proposal.old_isr.len() {
            self.shrinks += 1;
        } else {
            self.expands += 1;
        }
    }

    pub fn scrape(&self, scrape: &mut Scrape) {
        scrape.add(Metric::IsrShrinks, self.shrinks);
        scrape.add(Metric::IsrExpands, self.expands);
    }
}

pub(super) fn scrape_partitions(
    partitions: &HostedPartitions,
    logs: &LogManager,
    config: &KafkaConfig,
    scrape: &mut Scrape,
) {
    let idle_max = config.transaction.timeout_max + LATE_TRANSACTION_BUFFER;
    let late_before = scrape.wall_time.as_millis().saturating_sub_unsigned(idle_max.as_millis());
    let [mut hosted, mut led, mut under_replicated, mut under_min, mut at_min, mut late] = [0; 6];
    for partition in partitions.iter() {
        let log = logs.log(partition.log);
        let against_min_isr = partition.compare_with_min_isr();
        hosted += 1;
        if let Some(leader) = partition.leader() {
            led += 1;
            under_replicated += i64::from(leader.isr.len() < leader.replication_factor);
            under_min += i64::from(against_min_isr == Some(Ordering::Less));
            at_min += i64::from(against_min_isr == Some(Ordering::Equal));
            let last_write = log.oldest_transaction_timestamp();
            late += i64::from(last_write.is_some_and(|at| at < late_before));
        }
        if scrape.has_partitions {
            let topic = partition.id.topic.clone();
            let labels = MetricLabels::Partition { topic, partition: partition.id.partition };
            let is_under_min = against_min_isr == Some(Ordering::Less);
            scrape.add_labelled(Metric::UnderMinIsr, labels.clone(), is_under_min.into());
            let lag = log.high_watermark().0 - log.last_stable_offset().0;
            scrape.add_labelled(Metric::LastStableOffsetLag, labels, lag);
        }
    }
    scrape.add(Metric::UnderReplicatedPartitions, under_replicated);
    scrape.add(Metric::UnderMinIsrPartitionCount, under_min);
    scrape.add(Metric::AtMinIsrPartitionCount, at_min);
    scrape.add(Metric::LeaderCount, led);
    scrape.add(Metric::PartitionCount, hosted);
    if config.release.broker.reports_late_transactions {
        scrape.add(Metric::PartitionsWithLateTransactions, late);
    }
}
