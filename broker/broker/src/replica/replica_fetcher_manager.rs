//! The fetchers of a broker, one for each leader that it follows (`ReplicaFetcherManager`, with
//! `num.replica.fetchers` = 1).
use std::sync::Arc;

use kafka_wire::id::BrokerId;
use machine::{Conn, Input, Instant, SortedMap, Ticket};

use super::hosted_partitions::PartitionIndex;
use super::replica_fetcher::{FetcherContext, ReplicaFetcher};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;

pub(super) struct ReplicaFetcherManager {
    config: Arc<KafkaConfig>,
    /// The fetchers, keyed by leader id.
    fetchers: SortedMap<BrokerId, ReplicaFetcher>,
}

impl ReplicaFetcherManager {
    pub fn new(config: Arc<KafkaConfig>) -> Self {
        Self { config, fetchers: SortedMap::new() }
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.fetchers.values().any(|fetcher| fetcher.conn() == Some(conn))
    }

    /// The largest lag of any fetched partition, in records.
    pub fn max_lag(&self) -> i64 {
        self.fetchers.values().map(ReplicaFetcher::max_lag).max().unwrap_or(0)
    }

    pub fn is_fetching(&self, index: PartitionIndex) -> bool {
        self.fetchers.values().any(|fetcher| fetcher.has_partition(index))
    }

    pub fn is_delayed(&self, index: PartitionIndex) -> bool {
        self.fetchers.values().any(|fetcher| fetcher.is_delayed(index))
    }

    /// The next wake-up time, or `NEVER` if there is no deadline.
    pub fn wake_at(&self) -> Instant {
        self.fetchers.values().map(ReplicaFetcher::wake_at).fold(Instant::NEVER, Instant::min)
    }

    /// Handles an input from a fetcher's connection.
    pub fn handle(&mut self, conn: Conn, input: &Input, fx: &mut FetcherContext<'_, '_>) {
        if let Some(fetcher) =
            self.fetchers.values_mut().find(|fetcher| fetcher.conn() == Some(conn))
        {
            fetcher.handle(input, fx);
        }
    }

    pub fn handle_timeouts(&mut self, fx: &mut FetcherContext<'_, '_>) {
        let now = fx.cx.now();
        for fetcher in self.fetchers.values_mut() {
            while fetcher.wake_at() <= now {
                fetcher.handle_timeouts(fx);
            }
        }
    }

    pub fn handle_disk_ready(&mut self, ticket: Ticket, fx: &mut FetcherContext<'_, '_>) {
        for fetcher in self.fetchers.values_mut() {
            fetcher.handle_disk_ready(ticket, fx);
        }
    }

    /// Starts to fetch a partition from the leader at this address.
    pub fn add_fetcher_for_partition(
        &mut self,
        leader: BrokerId,
        address: &str,
        index: PartitionIndex,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        let new_fetcher = || ReplicaFetcher::new(Arc::clone(&self.config));
        let fetcher = self.fetchers.entry(leader).or_insert_with(new_fetcher);
        fetcher.set_leader_address(address, fx.cx);
        fetcher.add_partition(index, fx);
    }

    /// Stops fetching a partition. An idle fetcher keeps its connection until
    /// [`Self::shutdown_idle_fetchers`], because the same control request may use it again.
    pub fn remove_fetcher_for_partition(&mut self, index: PartitionIndex) {
        self.fetchers.values_mut().for_each(|fetcher| fetcher.remove_partition(index));
    }

    pub fn shutdown_idle_fetchers(&mut self, cx: &mut BrokerContext<'_>) {
        for (_, mut fetcher) in self.fetchers.extract_if(|_, fetcher| fetcher.is_idle()) {
            fetcher.disconnect(cx);
        }
    }

    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        for mut fetcher in std::mem::take(&mut self.fetchers).into_values() {
            fetcher.disconnect(cx);
        }
    }
}
