//! Coordinates the replicas of a broker (`ReplicaManager`): passes requests and inputs to
//! partitions, fetchers and the log manager, and completes the requests that were waiting for a
//! change.
//!
//! A request either completes immediately, is delayed in a purgatory without a request handler, or
//! is blocked and keeps its handler. Requests block on the disk, or on a partition whose ISR is
//! being written to ZooKeeper. Control requests are processed one at a time, as with Kafka's
//! `replicaStateChangeLock`.

use std::collections::VecDeque;
use std::iter::once_with;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::fetch::{FetchRequest, FetchResponse};
use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition, Uuid,
};
use kafka_wire::messages as m;
use kafka_wire::produce::{CurrentLeader, ProduceRequest};
use kafka_wire::{Partitions, Response, error};
use machine::{
    Conn, Countdowns, DiskAccess, DiskError, Duration, Input, Instant, Metric, MetricLabels,
    Scrape, SortedMap, Ticket, defect,
};

use super::delayed_delete_records::DelayedDeleteRecords;
use super::delayed_fetch::{DelayedFetch, LogReadResults};
use super::delayed_produce::{DelayedProduce, ProducePartitionStatus, ProduceWatchKey};
use super::fetch_session::{FetchSessionCache, PartitionChange};
use super::hosted_partitions::{HostedPartitions, LocalReplicas, PartitionIndex};
use super::isr::{IsrProposal, IsrUpdateResult};
use super::leader_and_isr::{
    ControlRequest, ControlRequestFence, ControlRequestHeader, LeaderAndIsrPartition,
    PartitionCommand,
};
use super::metrics::{self, IsrChangeCounts};
use super::offset_lookup::{OffsetLookup, OffsetQuery};
use super::partition::{IsrUpdateStep, Partition, PartitionView};
use super::purgatory::{BlockedRequests, Purgatory};
use super::replica_fetcher::FetcherContext;
use super::replica_fetcher_manager::ReplicaFetcherManager;
use super::replication_quota_manager::ReplicationQuotaManager;
use super::{BlockedOn, InternalSender, ReplicaEvent, RequestError, RequestId, report_rejection};
use crate::config::{FOLLOWER_THROTTLED_RATE, KafkaConfig, LEADER_THROTTLED_RATE, TopicConfig};
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::{AppendOrigin, LogError, LogEvent, LogManager, ProducerStateManager};
use crate::metadata_cache::MetadataCache;
use crate::topic_names;

/// A partition that is blocked for less than this is not reported.
const BLOCKED_REPORT_DELAY: Duration = Duration::from_secs(1);

pub struct ReplicaManager {
    pub log_manager: LogManager,
    config: Arc<KafkaConfig>,
    partitions: HostedPartitions,
    fetcher_manager: ReplicaFetcherManager,
    fetch_sessions: FetchSessionCache,
    leader_quota: ReplicationQuotaManager,
    follower_quota: ReplicationQuotaManager,
    read_results: Option<Box<LogReadResults>>,
    delayed_produces: Purgatory<ProduceWatchKey, DelayedProduce>,
    /// Delayed fetches. They have no watch keys, because the fetch sessions watch the partitions.
    delayed_fetches: Purgatory<(), DelayedFetch>,
    /// Delayed DeleteRecords requests, ordered by deadline.
    delayed_delete_records: Vec<DelayedDeleteRecords>,
    blocked_requests: BlockedRequests<BlockedRequest>,
    /// Sessions whose delayed fetch is waiting for the disk.
    sessions_awaiting_disk: SortedMap<Ticket, Vec<u64>>,
    fence: ControlRequestFence,
    /// Queued control requests. The first one is being processed.
    control_requests: VecDeque<ControlRequest>,
    control_request_blocked_on: Option<Ticket>,
    last_isr_proposal: u64,
    isr_changes: IsrChangeCounts,
    /// Partitions that are blocked until their ISR is written, and when to report it; `NEVER` if
    /// already reported.
    blocked_partitions: SortedMap<PartitionIndex, Instant>,
    /// Set when a partition is unblocked, so that the requests waiting for it are retried.
    partition_unblocked: bool,
    /// The next partition that the running ISR shrink task checks. `last_shrunk_partition` is the
    /// last one that it checked.
    isr_shrink_position: Option<PartitionIndex>,
    last_shrunk_partition: Option<PartitionIndex>,
    next_isr_shrink: Option<Instant>,
    log_dir_offline: bool,
    /// Whether no more fetchers are started, because the broker is shutting down.
    shutting_down: bool,
    /// See [`Self::stop_fetching_outside_isr`].
    fetches_only_in_isr: bool,
}

#[derive(Debug)]
enum BlockedRequest {
    Produce(DelayedProduce),
    Fetch(DelayedFetch),
    Lookup(OffsetLookup),
}

/// The broker state that the replica manager can use while it handles an input.
struct RequestContext<'a, 'c> {
    cx: &'a mut BrokerContext<'c>,
    metadata: &'a MetadataCache,
    events: &'a mut Vec<ReplicaEvent>,
}

impl<'a, 'c> RequestContext<'a, 'c> {
    fn new(
        metadata: &'a MetadataCache,
        cx: &'a mut BrokerContext<'c>,
        events: &'a mut Vec<ReplicaEvent>,
    ) -> Self {
        Self { cx, metadata, events }
    }

    fn respond(&mut self, id: RequestId, response: impl Into<Response>) {
        self.events.push(ReplicaEvent::Response(id, response.into()));
    }

    /// Emits `Delayed`. Events are large, so this one is constructed in place instead of being
    /// copied.
    #[inline(always)]
    fn delay(&mut self, id: RequestId) {
        self.events.extend(once_with(|| ReplicaEvent::Delayed(id)));
    }
}

/// Methods called by the broker.
impl ReplicaManager {
    /// A manager without partitions.
    pub fn new(config: &KafkaConfig) -> Self {
        let config = Arc::new(config.clone());
        Self {
            log_manager: LogManager::new(Arc::clone(&config)),
            partitions: HostedPartitions::default(),
            fetcher_manager: ReplicaFetcherManager::new(Arc::clone(&config)),
            config,
            read_results: None,
            fetch_sessions: FetchSessionCache::default(),
            leader_quota: ReplicationQuotaManager::new(LEADER_THROTTLED_RATE),
            follower_quota: ReplicationQuotaManager::new(FOLLOWER_THROTTLED_RATE),
            delayed_produces: Purgatory::default(),
            delayed_fetches: Purgatory::default(),
            delayed_delete_records: Vec::new(),
            blocked_requests: BlockedRequests::default(),
            sessions_awaiting_disk: SortedMap::new(),
            fence: ControlRequestFence {
                migration_epoch: BrokerEpoch::UNKNOWN,
                has_quorum_controller: false,
                broker_epoch: BrokerEpoch::UNKNOWN,
                controller_epoch: ControllerEpoch(0),
            },
            control_requests: VecDeque::new(),
            control_request_blocked_on: None,
            last_isr_proposal: 0,
            isr_changes: IsrChangeCounts::default(),
            blocked_partitions: SortedMap::new(),
            partition_unblocked: false,
            isr_shrink_position: None,
            last_shrunk_partition: None,
            next_isr_shrink: None,
            log_dir_offline: false,
            shutting_down: false,
            fetches_only_in_isr: false,
        }
    }

    /// Sets the broker epoch that control requests must carry.
    pub fn set_broker_epoch(&mut self, epoch: BrokerEpoch) {
        self.fence.broker_epoch = epoch;
        self.log_manager.broker_epoch = epoch;
    }

    /// Whether this request from a KRaft controller is stale and will be rejected.
    pub fn is_outdated(&self, request: &m::LeaderAndIsrRequest) -> bool {
        request.controller_epoch < self.fence.controller_epoch.0
            || request.broker_epoch < self.fence.migration_epoch.0
    }

    pub fn set_migration_epoch(&mut self, epoch: BrokerEpoch) {
        self.fence.migration_epoch = epoch;
    }

    /// Whether the last UpdateMetadata request came from a KRaft controller during a migration.
    pub fn has_quorum_controller(&self) -> bool {
        self.fence.has_quorum_controller
    }

    pub fn broker_epoch(&self) -> BrokerEpoch {
        self.fence.current_epoch()
    }

    /// Whether this connection belongs to a fetcher.
    pub fn owns(&self, conn: Conn) -> bool {
        self.fetcher_manager.owns(conn)
    }

    /// All partitions, sorted by name.
    pub fn view(&self) -> Vec<PartitionView> {
        let partitions = self.partitions.iter();
        partitions.map(|partition| partition.view(self.log_manager.log(partition.log))).collect()
    }

    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        for partition in self.partitions.iter() {
            if let Some(leader) = partition.leader() {
                let log_end = self.log_manager.log(partition.log).log_end_offset();
                leader.list_countdowns(log_end, self.config.replica_lag_max, countdowns);
            }
        }
    }

    pub fn reported_offset(&self, partition: &TopicPartition, id: BrokerId) -> Option<Offset> {
        let index = self.partitions.index_of(&partition.topic, partition.partition)?;
        let mut followers = self.partitions.get(index)?.leader()?.followers.iter();
        followers.find(|follower| follower.id == id).map(|follower| follower.log_end_offset)
    }

    pub fn is_fetching(&self, partition: &TopicPartition) -> bool {
        let index = self.partitions.index_of(&partition.topic, partition.partition);
        index.is_some_and(|index| self.fetcher_manager.is_fetching(index))
    }

    pub fn is_fetch_delayed(&self, partition: &TopicPartition) -> bool {
        let index = self.partitions.index_of(&partition.topic, partition.partition);
        index.is_some_and(|index| self.fetcher_manager.is_delayed(index))
    }

    pub fn is_awaiting_isr_write(&self, partition: &TopicPartition) -> bool {
        let index = self.partitions.index_of(&partition.topic, partition.partition);
        index.and_then(|index| self.partitions.get(index)).is_some_and(Partition::is_blocked)
    }

    pub fn scrape(&self, scrape: &mut Scrape) {
        metrics::scrape_partitions(&self.partitions, &self.log_manager, &self.config, scrape);
        self.isr_changes.scrape(scrape);
        let lag = self.fetcher_manager.max_lag();
        scrape.add_labelled(Metric::MaxLag, MetricLabels::ReplicaFetcher, lag);
        scrape.is_catching_up = self.log_manager.is_catching_up();
        scrape.add(Metric::OfflineLogDirectoryCount, self.log_dir_offline);
    }

    /// The time of the next wake-up.
    #[inline(always)]
    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.log_manager.wake_at(),
            Some(self.fetcher_manager.wake_at()),
            self.delayed_produces.next_deadline(),
            self.delayed_fetches.next_deadline(),
            self.delayed_delete_records.first().map(|delayed| delayed.deadline),
            if self.isr_shrink_position.is_none() { self.next_isr_shrink } else { None },
            // The times at which blocked partitions are reported.
            self.blocked_partitions.values().min().copied(),
        ])
    }

    /// Handles fetcher connection events, disk responses and timeouts.
    pub fn handle(
        &mut self,
        input: &Input,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        match input {
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => {
                self.with_fetchers(ctx, |fetchers, fx| fetchers.handle(*conn, input, fx));
            }
            Input::Booted | Input::Stop => {}
            Input::Synced { .. } | Input::DiskReady { .. } | Input::Woke => {
                self.handle_disk_or_timer(input, ctx);
            }
        }
        self.complete_delayed_requests(ctx);
    }

    /// `rejections` is either empty or has an error code for each partition in the request.
    pub fn produce(
        &mut self,
        id: RequestId,
        request: &ProduceRequest,
        rejections: &[i16],
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        let mut produce = DelayedProduce::new(id, request, metadata);
        produce.reject(rejections);
        self.append_records(produce, ctx);
        self.complete_delayed_requests(ctx);
    }

    pub fn fetch(
        &mut self,
        id: RequestId,
        request: &FetchRequest,
        version: i16,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        let mut aborted = Vec::new();
        let session = self.fetch_sessions.find_or_create(
            request,
            version,
            &self.partitions,
            metadata,
            &mut aborted,
            ctx.cx,
        );
        for (aborted_id, code) in aborted {
            self.abort_fetch(aborted_id, code, ctx);
        }
        match session {
            Ok(key) => {
                let epoch = self.fetch_sessions.get(key).map_or(0, |session| session.epoch);
                let config = &self.config;
                let now = ctx.cx.wall_time();
                let fetch = DelayedFetch::new(id, request, version, key, epoch, config, now);
                self.fetch_messages(fetch, ctx);
            }
            Err(code) => ctx.respond(id, failed_fetch(code)),
        }
        self.complete_delayed_requests(ctx);
    }

    pub fn list_offsets(
        &mut self,
        id: RequestId,
        request: m::ListOffsetsRequest,
        version: i16,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        let query = OffsetQuery::ListOffsets(request);
        self.look_up_offsets(OffsetLookup { id, version, query }, ctx);
    }

    pub fn offsets_for_leader_epoch(
        &mut self,
        id: RequestId,
        request: m::OffsetForLeaderEpochRequest,
        version: i16,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        let query = OffsetQuery::OffsetForLeaderEpoch(request);
        self.look_up_offsets(OffsetLookup { id, version, query }, ctx);
    }

    pub fn delete_records(
        &mut self,
        id: RequestId,
        request: &m::DeleteRecordsRequest,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        let delayed = DelayedDeleteRecords::new(id, request, ctx.cx.now(), |topic, number, to| {
            if topic_names::is_internal(topic) {
                return Err(error::INVALID_TOPIC_EXCEPTION);
            }
            let index = self.partitions.index_of(topic, number);
            self.local_replicas(ctx).find(index, topic, number)?;
            let index = index.expect("the partition was just found");
            let partition = self.partitions.get(index).expect("the partition was just found");
            let to = partition.delete_records_on_leader(
                to,
                self.log_manager.log_mut(partition.log),
                ctx.cx,
            )?;
            self.partition_changed(index, PartitionChange::LogStart);
            Ok(to)
        });
        ctx.delay(id);
        self.delayed_delete_records.push(delayed);
        self.delayed_delete_records.sort_by_key(|delayed| delayed.deadline);
        self.complete_delayed_requests(ctx);
    }

    /// The leader epoch of a partition, if this broker has a replica.
    pub fn leader_epoch(&self, partition: &TopicPartition) -> Option<LeaderEpoch> {
        let index = self.partitions.index_of(&partition.topic, partition.partition)?;
        self.partitions.get(index).map(Partition::leader_epoch)
    }

    /// The producer state of a hosted partition, or an error code. If `must_lead` is set, this
    /// broker must also be the leader.
    pub fn producers(
        &mut self,
        topic: &str,
        number: i32,
        must_lead: bool,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> Result<&mut ProducerStateManager, i16> {
        metadata.partition_metadata(topic, number).ok_or(error::UNKNOWN_TOPIC_OR_PARTITION)?;
        let index = self.partitions.index_of(topic, number);
        let partition = index.and_then(|index| self.partitions.get(index));
        let partition = partition.filter(|partition| !must_lead || partition.leader().is_some());
        let partition = partition.ok_or(error::NOT_LEADER_OR_FOLLOWER)?;
        // The client must retry while the state is being read from disk.
        self.log_manager
            .log_mut(partition.log)
            .producers(cx)
            .map_err(|_| error::KAFKA_STORAGE_ERROR)
    }

    /// A partition's leader according to the local replica, falling back to the metadata cache
    /// (`KafkaApis.getCurrentLeader`).
    pub fn current_leader(
        &self,
        topic: &str,
        number: i32,
        metadata: &MetadataCache,
    ) -> CurrentLeader {
        let index = self.partitions.index_of(topic, number);
        if let Some(partition) = index.and_then(|index| self.partitions.get(index)) {
            return CurrentLeader { id: partition.leader_id(), epoch: partition.leader_epoch() };
        }
        let known = metadata.partition_metadata(topic, number);
        known
            .map(|state| CurrentLeader { id: state.leader, epoch: state.epoch })
            .unwrap_or_default()
    }

    /// Reads a partition of an internal topic that this broker leads, up to the log end. Returns
    /// the records and the offset after the last one in the log; `None` if it is not the leader.
    pub fn read_internal(
        &self,
        partition: &TopicPartition,
        from: Offset,
        max_bytes: usize,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<(Bytes, Offset)>, LogError> {
        let index = self.partitions.index_of(&partition.topic, partition.partition);
        let partition = index.and_then(|index| self.partitions.get(index));
        let Some(partition) = partition.filter(|partition| partition.leader().is_some()) else {
            return Ok(None);
        };
        let log = self.log_manager.log(partition.log);
        let from = from.max(log.log_start_offset());
        let end = log.log_end_offset();
        log.read(from, end, max_bytes, cx).map(|records| Some((records, end)))
    }

    /// Whether a LeaderAndIsr request makes this broker the leader of partitions that it does not
    /// lead yet.
    pub fn becomes_leader(&self, request: &m::LeaderAndIsrRequest) -> bool {
        let ungrouped = request.ungrouped_partition_states.iter();
        let ungrouped = ungrouped.map(|state| (&state.topic_name, state));
        let grouped = request.topic_states.iter().flat_map(|topic| {
            topic.partition_states.iter().map(|state| (&topic.topic_name, state))
        });
        ungrouped.chain(grouped).any(|(topic, state)| {
            let index = self.partitions.index_of(topic, state.partition_index);
            let partition = index.and_then(|index| self.partitions.get(index));
            state.leader.0 == self.config.id.0
                && partition.is_none_or(|partition| partition.leader().is_none())
        })
    }

    /// `topic_config` returns the config for a new log.
    #[expect(
        clippy::too_many_arguments,
        reason = "same arguments as the other handlers, plus configs"
    )]
    pub fn leader_and_isr(
        &mut self,
        id: RequestId,
        request: m::LeaderAndIsrRequest,
        version: i16,
        topic_config: &dyn Fn(&str) -> TopicConfig,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        self.control_requests.push_back(ControlRequest::leader_and_isr(
            id,
            request,
            version,
            topic_config,
        ));
        self.process_control_requests(ctx);
        self.complete_delayed_requests(ctx);
    }

    pub fn stop_replica(
        &mut self,
        id: RequestId,
        request: m::StopReplicaRequest,
        _version: i16,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        self.control_requests.push_back(ControlRequest::stop_replica(id, request));
        self.process_control_requests(ctx);
        self.complete_delayed_requests(ctx);
    }

    /// Checks whether an UpdateMetadata request may be applied. Returns the error code otherwise.
    pub fn validate_update_metadata(
        &mut self,
        request: &m::UpdateMetadataRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), i16> {
        let controller = request.controller_id;
        let epoch = request.controller_epoch;
        let header = ControlRequestHeader::new(
            "UpdateMetadata",
            controller,
            epoch,
            request.broker_epoch,
            request.is_k_raft_controller,
        );
        self.fence.check(&header, &self.config.mechanisms, cx)?;
        self.fence.has_quorum_controller = request.is_k_raft_controller;
        header.report_applied(cx);
        Ok(())
    }

    /// Whether a control request is waiting for the disk while holding `replicaStateChangeLock`.
    pub fn is_changing_state(&self) -> bool {
        self.control_request_blocked_on.is_some()
    }

    /// Applies commands that come from the metadata log, in this order.
    pub fn apply_delta(
        &mut self,
        commands: Vec<(TopicPartition, PartitionCommand)>,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        self.control_requests.push_back(ControlRequest::from_commands(commands));
        self.process_control_requests(ctx);
        self.complete_delayed_requests(ctx);
    }

    /// The partition that is waiting for the result of this ISR proposal.
    fn proposer(&self, proposal: &IsrProposal) -> Option<PartitionIndex> {
        let index =
            self.partitions.index_of(&proposal.partition.topic, proposal.partition.partition)?;
        let update = self.partitions.get(index)?.leader()?.isr_update.as_ref()?;
        (update.number == proposal.number).then_some(index)
    }

    pub fn is_pending(&self, proposal: &IsrProposal) -> bool {
        self.proposer(proposal).is_some()
    }

    /// If this proposal blocks its partition, reports the block immediately.
    pub fn expect_long_wait(&mut self, proposal: &IsrProposal, now: Instant) {
        if let Some(report_at) =
            self.proposer(proposal).and_then(|index| self.blocked_partitions.get_mut(&index))
        {
            *report_at = now;
        }
    }

    pub fn complete_isr_update(
        &mut self,
        proposal: &IsrProposal,
        result: IsrUpdateResult,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ReplicaEvent>,
    ) {
        let ctx = &mut RequestContext::new(metadata, cx, events);
        if let Some(index) = self.proposer(proposal)
            && let Some(partition) = self.partitions.get_mut(index)
        {
            if result == IsrUpdateResult::Abandoned && self.last_shrunk_partition == Some(index) {
                // In Kafka, the exception ends the current run of the ISR shrink task.
                self.isr_shrink_position = None;
            }
            if matches!(result, IsrUpdateResult::Committed { .. }) {
                self.isr_changes.count(proposal);
            }
            let step = partition.complete_isr_update(result, ctx.cx);
            self.continue_isr_update(index, step, ctx);
        }
        self.complete_delayed_requests(ctx);
    }

    pub fn update_topic_config(
        &mut self,
        topic: &str,
        config: &TopicConfig,
        cx: &mut BrokerContext<'_>,
    ) {
        self.log_manager.update_topic_config(topic, config, cx);
        for (name, _, command) in
            self.control_requests.iter_mut().flat_map(|request| &mut request.remaining)
        {
            if let PartitionCommand::LeaderAndIsr(_, queued) = command
                && name.as_str() == topic
            {
                *queued = Arc::new(config.clone());
            }
        }
        for index in self.partitions.indexes_of_topic(topic) {
            if let Some(partition) = self.partitions.get_mut(index) {
                partition.min_insync_replicas = config.min_insync_replicas;
            }
        }
    }

    /// From now on, no fetcher is started when the broker becomes a follower of a partition
    /// (`KafkaServer.isShuttingDown`). Otherwise the broker would rejoin the ISR.
    pub fn begin_controlled_shutdown(&mut self) {
        self.shutting_down = true;
    }

    /// From now on, a follower stops fetching when it learns that it is not in the ISR
    /// (`isInControlledShutdown` in `ReplicaManager.applyLocalFollowersDelta`).
    pub fn stop_fetching_outside_isr(&mut self) {
        self.fetches_only_in_isr = true;
    }

    /// Starts a clean shutdown: stops all fetchers, completes all delayed requests, and closes the
    /// logs. [`ReplicaEvent::LogsClosed`] follows.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>, events: &mut Vec<ReplicaEvent>) {
        self.shutting_down = true;
        self.next_isr_shrink = None;
        self.fetcher_manager.shutdown(cx);
        for mut produce in self.delayed_produces.drain() {
            produce.fail_pending(error::NOT_LEADER_OR_FOLLOWER);
            events.push(produce.response(&self.partitions, cx));
        }
        let fetches = self.delayed_fetches.drain().map(|fetch| fetch.id);
        let response = || Response::Fetch(FetchResponse::default());
        events.extend(fetches.map(|id| ReplicaEvent::Response(id, response())));
        self.log_manager.shutdown(cx);
    }
}

/// Disk responses, timeouts, and the requests that wait for them.
impl ReplicaManager {
    #[inline(never)]
    fn handle_disk_or_timer(&mut self, input: &Input, ctx: &mut RequestContext<'_, '_>) {
        let now = ctx.cx.now();
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        if is_due(self.log_manager.wake_at()) || !matches!(input, Input::Woke) {
            self.handle_log_input(input, ctx);
        }
        // After a failed sync, the operations that waited for it must not be treated as flushed.
        if let Input::DiskReady { ticket } | Input::Synced { ticket, .. } = input
            && !self.log_dir_offline
        {
            self.handle_disk_ready(*ticket, ctx);
        }
        while let Some(id) = self.delayed_produces.pop_expired(now) {
            if let Some(mut produce) = self.delayed_produces.remove(id) {
                produce.fail_pending(error::REQUEST_TIMED_OUT);
                self.send_produce_response(&produce, ctx);
            }
        }
        while let Some(id) = self.delayed_fetches.pop_expired(now) {
            if let Some(fetch) = self.delayed_fetches.get_mut(id) {
                fetch.timed_out = true;
                defect!(ctx.cx, ForgetsExpiredConsumerFetch if !fetch.replica_id.is_some() => {
                    continue;
                });
                self.fetch_sessions.schedule_retry(fetch.session);
            }
        }
        self.maybe_shrink_isr(ctx);
        for (index, report_at) in &mut self.blocked_partitions {
            if *report_at <= now
                && let Some(partition) = self.partitions.get(*index)
            {
                *report_at = Instant::NEVER;
                ctx.cx.emit(BrokerEvent::IsrUpdatePending { partition: partition.id.clone() });
            }
        }
        self.with_fetchers(ctx, ReplicaFetcherManager::handle_timeouts);
    }

    fn handle_log_input(&mut self, input: &Input, ctx: &mut RequestContext<'_, '_>) {
        let mut events = Vec::new();
        self.log_manager.handle(input, ctx.cx, &mut events);
        for event in events {
            match event {
                LogEvent::Loaded => {
                    let period = self.config.replica_lag_max.divided_by(2);
                    self.next_isr_shrink = Some(ctx.cx.now() + period);
                    ctx.events.push(ReplicaEvent::LogsLoaded);
                }
                LogEvent::Closed => ctx.events.push(ReplicaEvent::LogsClosed),
                LogEvent::Failed(error) => self.handle_log_dir_failure(error, ctx),
            }
        }
    }

    /// After a disk failure, all partitions are offline.
    fn handle_log_dir_failure(&mut self, error: DiskError, ctx: &mut RequestContext<'_, '_>) {
        if !std::mem::replace(&mut self.log_dir_offline, true) {
            ctx.events.push(ReplicaEvent::LogDirFailed(error));
        }
    }

    fn handle_disk_ready(&mut self, ticket: Ticket, ctx: &mut RequestContext<'_, '_>) {
        for request in self.blocked_requests.take_ready(ticket) {
            self.resume_request(request, ctx);
        }
        for session in self.sessions_awaiting_disk.remove(&ticket).unwrap_or_default() {
            self.fetch_sessions.schedule_retry(session);
        }
        if self.control_request_blocked_on == Some(ticket) {
            self.control_request_blocked_on = None;
            self.process_control_requests(ctx);
        }
        self.with_fetchers(ctx, |fetchers, fx| fetchers.handle_disk_ready(ticket, fx));
    }

    fn with_fetchers(
        &mut self,
        ctx: &mut RequestContext<'_, '_>,
        act: impl FnOnce(&mut ReplicaFetcherManager, &mut FetcherContext<'_, '_>),
    ) {
        let mut fx = FetcherContext {
            broker_epoch: self.fence.current_epoch(),
            partitions: &self.partitions,
            log_manager: &mut self.log_manager,
            fetch_sessions: &mut self.fetch_sessions,
            quota: &mut self.follower_quota,
            dynamic_config: &ctx.metadata.broker_config,
            cx: ctx.cx,
            disk_error: None,
        };
        act(&mut self.fetcher_manager, &mut fx);
        if let Some(error) = fx.disk_error {
            self.handle_log_dir_failure(error, ctx);
        }
    }

    fn resume_request(&mut self, request: BlockedRequest, ctx: &mut RequestContext<'_, '_>) {
        match request {
            BlockedRequest::Produce(produce) => self.append_records(produce, ctx),
            BlockedRequest::Fetch(fetch) => match self.fetch_sessions.get(fetch.session) {
                Some(session) if session.epoch == fetch.session_epoch => {
                    self.fetch_messages(fetch, ctx)
                }
                _ => ctx.respond(fetch.id, failed_fetch(error::FETCH_SESSION_ID_NOT_FOUND)),
            },
            BlockedRequest::Lookup(lookup) => self.look_up_offsets(lookup, ctx),
        }
    }

    /// Retries the requests that may now continue, until there is no further progress.
    #[inline]
    fn complete_delayed_requests(&mut self, ctx: &mut RequestContext<'_, '_>) {
        if self.partition_unblocked
            || self.fetch_sessions.has_retries()
            || !self.delayed_delete_records.is_empty()
        {
            self.retry_requests(ctx);
        }
    }

    #[inline(never)]
    fn retry_requests(&mut self, ctx: &mut RequestContext<'_, '_>) {
        loop {
            if std::mem::take(&mut self.partition_unblocked) {
                for request in self.blocked_requests.take_after_isr_update() {
                    self.resume_request(request, ctx);
                }
                self.process_control_requests(ctx);
                self.maybe_shrink_isr(ctx);
            } else if let Some(session) = self.fetch_sessions.next_to_retry() {
                self.with_read_results(|this, results| {
                    this.try_complete_fetch(session, results, ctx)
                });
            } else {
                break;
            }
        }
        if !self.delayed_delete_records.is_empty() {
            for mut delayed in std::mem::take(&mut self.delayed_delete_records) {
                if delayed.try_complete(self.local_replicas(ctx), ctx.cx.now()) {
                    ctx.respond(delayed.id, delayed.response)
                } else {
                    self.delayed_delete_records.push(delayed)
                }
            }
        }
    }

    fn local_replicas<'a>(&'a self, ctx: &RequestContext<'a, '_>) -> LocalReplicas<'a> {
        LocalReplicas {
            partitions: &self.partitions,
            log_manager: &self.log_manager,
            metadata: ctx.metadata,
            leader_quota: &self.leader_quota,
            log_dir_offline: self.log_dir_offline,
        }
    }

    fn look_up_offsets(&mut self, lookup: OffsetLookup, ctx: &mut RequestContext<'_, '_>) {
        match lookup.response(self.local_replicas(ctx), ctx.cx) {
            Ok(response) => ctx.respond(lookup.id, response),
            Err(on) => self.blocked_requests.insert(lookup.id, BlockedRequest::Lookup(lookup), on),
        }
    }
}

/// Produce requests.
impl ReplicaManager {
    /// Appends the remaining records of a request (`ReplicaManager.appendRecords`), then responds
    /// or delays the request.
    fn append_records(&mut self, mut produce: DelayedProduce, ctx: &mut RequestContext<'_, '_>) {
        let acks = produce.acks;
        let is_internal = produce.id.is_internal();
        let ignores_min_isr = is_internal && produce.id.sender() == InternalSender::ConsumerGroups;
        let checked_acks = if ignores_min_isr { 1 } else { acks };
        while let Some(status) = produce.next_partition() {
            match self.append_to_local_log(status, checked_acks, is_internal, ctx) {
                Ok(()) => {}
                Err(RequestError::Code(code)) => status.error = code,
                Err(RequestError::LogDirFailed(error)) => {
                    status.error = error::KAFKA_STORAGE_ERROR;
                    self.handle_log_dir_failure(error, ctx);
                }
                Err(RequestError::Blocked(on)) => {
                    let id = produce.id;
                    return self.blocked_requests.insert(id, BlockedRequest::Produce(produce), on);
                }
            }
            produce.complete_append();
        }
        defect!(ctx.cx, AcknowledgesBeforeReplication => {
            return self.send_produce_response(&produce, ctx);
        });
        let keys = if acks == -1 {
            produce.await_acks(&self.partitions, &self.log_manager)
        } else {
            Partitions::new()
        };
        if keys.is_empty() {
            self.send_produce_response(&produce, ctx);
        } else {
            defect!(ctx.cx, ForgetsDelayedProduce => return);
            ctx.delay(produce.id);
            let deadline = ctx.cx.now() + produce.timeout;
            self.delayed_produces.insert(produce.id, deadline, keys, produce);
        }
    }

    fn append_to_local_log(
        &mut self,
        status: &mut ProducePartitionStatus,
        acks: i16,
        is_internal: bool,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), RequestError> {
        if status.index.is_some() || status.error != error::NONE {
            // The records were either appended earlier and are now flushed, or were rejected.
            return Ok(());
        }
        let topic = &status.topic;
        let number = status.partition;
        if topic_names::is_internal(topic) && !is_internal {
            return Err(error::INVALID_TOPIC_EXCEPTION.into());
        }
        if ctx.metadata.partition_metadata(topic, number).is_none() {
            if topic.is_empty() && !status.topic_id.is_nil() {
                return Err(error::UNKNOWN_TOPIC_ID.into());
            }
            return Err(error::UNKNOWN_TOPIC_OR_PARTITION.into());
        }
        let index = self.partitions.index_of(topic, number);
        let index = index.ok_or(error::NOT_LEADER_OR_FOLLOWER)?;
        let partition = self.partitions.get_mut(index).ok_or(error::NOT_LEADER_OR_FOLLOWER)?;
        if partition.is_blocked() {
            return Err(RequestError::Blocked(BlockedOn::IsrUpdate));
        }
        if self.log_dir_offline {
            return Err(error::KAFKA_STORAGE_ERROR.into());
        }
        if self.log_manager.is_closing() {
            // The request was still waiting for the disk at shutdown. Kafka stops its request
            // handlers first.
            return Err(error::NOT_LEADER_OR_FOLLOWER.into());
        }
        if let Err(code) = partition.check_append(acks) {
            report_rejection(partition, code, ctx.cx);
            defect!(ctx.cx, AppendsRejectedBatches if code == error::NOT_ENOUGH_REPLICAS => {
                let log = self.log_manager.log_mut(partition.log);
                let origin = AppendOrigin::Client;
                partition.append_records_to_leader(&status.records, origin, log, ctx.cx)?;
            });
            return Err(code.into());
        }
        if status.records.is_empty() {
            return Err(error::INVALID_RECORD.into());
        }
        let log = self.log_manager.log_mut(partition.log);
        let old_end = log.log_end_offset();
        let origin = if is_internal { AppendOrigin::Coordinator } else { AppendOrigin::Client };
        let appended = partition.append_records_to_leader(&status.records, origin, log, ctx.cx);
        if let Err(error) = &appended {
            status.describe_rejection(error, log.log_start_offset());
        }
        let info = appended.map_err(RequestError::from).inspect_err(|error| {
            if let RequestError::Code(code) = error {
                report_rejection(partition, *code, ctx.cx);
            }
        })?;
        status.set_appended(index, &info, log.log_start_offset());
        let mut flush = log.pending_flush_ticket(log.log_end_offset());
        defect!(ctx.cx, LeaderAcksBeforeFlush => flush = None);
        for (replica, fetch_time) in self.fetch_sessions.idle_followers(index) {
            partition.record_idle_fetch(replica, fetch_time, old_end);
        }
        self.partition_changed(index, PartitionChange::Appended);
        self.maybe_increment_leader_hw(index, ctx);
        match flush {
            Some(ticket) => Err(RequestError::Blocked(BlockedOn::Disk(ticket))),
            None if self.lock_blocked_fetch(index) => {
                Err(RequestError::Blocked(BlockedOn::IsrUpdate))
            }
            None => Ok(()),
        }
    }

    /// After an append, the request handler tries to complete the partition's delayed fetches.
    /// `DelayedFetch.tryComplete` accesses all partitions of a fetch, so the handler blocks if any
    /// of them is blocked, regardless of acks. Returns whether the handler is blocked.
    fn lock_blocked_fetch(&mut self, index: PartitionIndex) -> bool {
        if self.blocked_partitions.is_empty() {
            return false;
        }
        for (session, id) in self.fetch_sessions.delayed_fetches_of(index) {
            if self.is_session_blocked(session)
                && let Some(fetch) = self.delayed_fetches.get_mut(id)
                && !fetch.timed_out
                && !std::mem::replace(&mut fetch.is_locked, true)
            {
                return true;
            }
        }
        false
    }

    fn send_produce_response(&self, produce: &DelayedProduce, ctx: &mut RequestContext<'_, '_>) {
        let response = produce.response(&self.partitions, ctx.cx);
        ctx.events.push(response);
    }

    /// Completes the produce requests that wait for these keys.
    fn complete_produces(
        &mut self,
        keys: RangeInclusive<ProduceWatchKey>,
        error: i16,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        while let Some((key, id)) = self.delayed_produces.pop_watcher(keys.clone()) {
            let produce = self.delayed_produces.get_mut(id);
            if produce.is_some_and(|produce| produce.complete_partition(key, error))
                && let Some(produce) = self.delayed_produces.remove(id)
            {
                self.send_produce_response(&produce, ctx);
            }
        }
    }

    /// Completes the produce requests whose records are now committed.
    fn complete_committed_produces(
        &mut self,
        index: PartitionIndex,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        let Some(partition) = self.partitions.get(index) else { return };
        let committed = self.log_manager.log(partition.log).high_watermark();
        let error = partition.error_after_commit();
        self.complete_produces((index, Offset::ZERO)..=(index, committed), error, ctx);
    }

    /// Fails the pending produce requests after this broker loses leadership.
    fn fail_delayed_produces(&mut self, index: PartitionIndex, ctx: &mut RequestContext<'_, '_>) {
        let keys = (index, Offset::ZERO)..=(index, Offset(i64::MAX));
        self.complete_produces(keys, error::NOT_LEADER_OR_FOLLOWER, ctx);
    }
}

/// Fetch requests.
impl ReplicaManager {
    /// Reads records for a request (`ReplicaManager.fetchMessages`), then responds or delays it.
    fn fetch_messages(&mut self, fetch: DelayedFetch, ctx: &mut RequestContext<'_, '_>) {
        self.with_read_results(|this, results| this.respond_or_delay(fetch, results, ctx));
    }

    /// Calls `read` with an empty result buffer, which all fetches reuse.
    #[inline(always)]
    fn with_read_results(&mut self, read: impl FnOnce(&mut Self, &mut LogReadResults)) {
        let mut results = self.read_results.take().unwrap_or_default();
        read(self, &mut results);
        results.clear();
        self.read_results = Some(results);
    }

    fn respond_or_delay(
        &mut self,
        mut fetch: DelayedFetch,
        results: &mut LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        if let Err(on) = self.read_for_fetch(&mut fetch, results, ctx) {
            return self.blocked_requests.insert(fetch.id, BlockedRequest::Fetch(fetch), on);
        }
        let Some(session) = self.fetch_sessions.get_mut(fetch.session) else { return };
        if session.is_empty() || fetch.is_complete(results) {
            return self.send_fetch_response(&fetch, results, ctx);
        }
        fetch.dequeue_unchanged(results, session);
        session.delayed_fetch = Some(fetch.id);
        ctx.delay(fetch.id);
        let deadline = ctx.cx.now() + fetch.max_wait;
        self.delayed_fetches.insert(fetch.id, deadline, Partitions::new(), fetch);
    }

    /// Reads the logs for a new fetch. A follower's fetch also updates the follower's state,
    /// exactly once.
    fn read_for_fetch(
        &mut self,
        fetch: &mut DelayedFetch,
        results: &mut LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), BlockedOn> {
        self.read_from_local_log(fetch, results, ctx)?;
        if !fetch.replica_id.is_some() || fetch.follower_state_updated {
            return Ok(());
        }
        let has_committed = self.update_follower_fetch_state(fetch, results, ctx);
        if self.is_session_blocked(fetch.session) {
            // The fetch continues with the remaining partitions once the ISR is written.
            return Err(BlockedOn::IsrUpdate);
        }
        fetch.follower_state_updated = true;
        // If the fetch advanced the high watermark, update its results before it is delayed.
        if has_committed {
            fetch.update_high_watermarks(results, self.local_replicas(ctx));
        }
        Ok(())
    }

    fn read_from_local_log(
        &self,
        fetch: &DelayedFetch,
        results: &mut LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), BlockedOn> {
        if self.is_session_blocked(fetch.session) {
            return Err(BlockedOn::IsrUpdate);
        }
        match self.fetch_sessions.get(fetch.session) {
            Some(session) => fetch.read(session, self.local_replicas(ctx), results, ctx.cx),
            None => Ok(()),
        }
    }

    /// Whether any partition in the session is blocked. That blocks the whole request, because
    /// Kafka's request handler would wait on that partition.
    fn is_session_blocked(&self, key: u64) -> bool {
        self.blocked_partitions.keys().any(|index| self.fetch_sessions.watches(key, *index))
    }

    /// Updates the state of a follower after its fetch, until a partition is blocked because its
    /// ISR is being expanded. Partitions with errors are ignored (KAFKA-8400). Returns whether
    /// records were committed.
    fn update_follower_fetch_state(
        &mut self,
        fetch: &mut DelayedFetch,
        results: &LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) -> bool {
        let mut has_committed = false;
        if let Some(session) = self.fetch_sessions.get_mut(fetch.session) {
            session.last_fetch_time = fetch.fetch_time;
        }
        for result in results.partitions.iter().filter(|result| result.is_valid_position()) {
            let Some(session) = self.fetch_sessions.get(fetch.session) else { break };
            let cached = session.partition(result.entry);
            let Some(index) = result.index else { continue };
            let Some(partition) = self.partitions.get_mut(index) else { continue };
            let replica = fetch.replica_id;
            let log = self.log_manager.log(partition.log);
            let end = log.log_end_offset();
            let high_watermark = log.high_watermark();
            let has_moved = partition.update_follower_fetch_state(
                replica,
                fetch.replica_epoch,
                cached.log_start_offset,
                cached.fetch_offset,
                fetch.fetch_time,
                end,
            );
            partition.set_sent_high_watermark(replica, result.high_watermark);
            if result.keep_queued
                && !fetch.expanded_partitions.contains(&index)
                && let Some(step) =
                    partition.maybe_expand_isr(replica, high_watermark, ctx.metadata, ctx.cx)
            {
                fetch.expanded_partitions.push(index);
                self.continue_isr_update(index, Some(step), ctx);
                if self.blocked_partitions.contains_key(&index) {
                    break;
                }
            }
            has_committed |= has_moved && self.maybe_increment_leader_hw(index, ctx);
        }
        has_committed
    }

    /// Tries to complete a session's delayed fetch after one of its partitions has changed.
    fn try_complete_fetch(
        &mut self,
        key: u64,
        results: &mut LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        let Some(session) = self.fetch_sessions.get(key) else { return };
        let Some(id) = session.delayed_fetch else { return };
        let Some(fetch) = self.delayed_fetches.get(id) else { return };
        let read = self.read_from_local_log(fetch, results, ctx);
        let Some(session) = self.fetch_sessions.get_mut(key) else { return };
        match read {
            Ok(()) if fetch.is_complete(results) => {
                session.delayed_fetch = None;
                if let Some(fetch) = &self.delayed_fetches.remove(id) {
                    self.send_fetch_response(fetch, results, ctx);
                }
            }
            Ok(()) => fetch.dequeue_unchanged(results, session),
            Err(BlockedOn::Disk(ticket)) => {
                self.sessions_awaiting_disk.entry(ticket).or_default().push(key);
            }
            // The fetch is retried when the partition is unblocked.
            Err(BlockedOn::IsrUpdate) => {}
        }
    }

    fn send_fetch_response(
        &mut self,
        fetch: &DelayedFetch,
        results: &mut LogReadResults,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        if let Some(error) = results.disk_error {
            self.handle_log_dir_failure(error, ctx);
        }
        if results.throttled_bytes > 0 {
            self.leader_quota.record(results.throttled_bytes as u64, ctx.cx.now());
        }
        if results.old_bytes > 0 {
            let count = results.old_bytes as u64;
            // The read has already waited for the disk.
            ctx.cx.disk().transfer_unstored(DiskAccess::Read, count).ok();
            ctx.events.push(ReplicaEvent::SendOldBytes(fetch.id, count));
        }
        // Watch partitions that did not exist when the session was created.
        for result in &results.partitions {
            if !result.is_watched
                && let Some(index) = result.index
            {
                self.fetch_sessions.watch(fetch.session, result.entry, index);
            }
        }
        let Some(session) = self.fetch_sessions.get_mut(fetch.session) else { return };
        ctx.events.extend(once_with(|| {
            ReplicaEvent::Response(fetch.id, FetchResponse::default().into())
        }));
        if let Some(ReplicaEvent::Response(_, Response::Fetch(response))) = ctx.events.last_mut() {
            fetch.fill_response(response, results, session, &mut self.partitions, ctx.cx);
        }
        let is_finished = !session.is_incremental() || session.is_empty();
        if is_finished && let Some((id, code)) = self.fetch_sessions.close(fetch.session) {
            self.abort_fetch(id, code, ctx);
        }
    }

    /// Responds with an error to a delayed fetch whose session was closed or has a new epoch.
    fn abort_fetch(&mut self, id: RequestId, code: i16, ctx: &mut RequestContext<'_, '_>) {
        self.delayed_fetches.remove(id);
        ctx.respond(id, failed_fetch(code));
    }
}

/// A response without partitions.
fn failed_fetch(error_code: i16) -> FetchResponse {
    FetchResponse { error_code, ..FetchResponse::default() }
}

/// The high watermark and the ISR.
impl ReplicaManager {
    /// Advances the high watermark if possible, and completes the requests that were waiting for
    /// it. Returns whether it has changed.
    fn maybe_increment_leader_hw(
        &mut self,
        index: PartitionIndex,
        ctx: &mut RequestContext<'_, '_>,
    ) -> bool {
        let Some(partition) = self.partitions.get(index) else { return false };
        let log = self.log_manager.log_mut(partition.log);
        let has_moved = partition.maybe_increment_leader_hw(log, ctx.metadata, ctx.cx);
        if has_moved {
            self.partition_changed(index, PartitionChange::HighWatermark);
            self.complete_committed_produces(index, ctx);
        }
        has_moved
    }

    fn partition_changed(&mut self, index: PartitionIndex, change: PartitionChange) {
        self.fetch_sessions.partition_changed(index, change, &self.config.mechanisms);
    }

    /// Starts or continues the task that removes lagging followers from ISRs. The task is
    /// single-threaded, and waits for ZooKeeper after each change and for blocked partitions. It
    /// therefore blocks only one partition while ZooKeeper is unavailable.
    ///
    /// The task runs at a fixed rate (`KafkaScheduler.schedule`). Runs that were missed because the
    /// process was paused or ZooKeeper did not respond are executed back to back.
    fn maybe_shrink_isr(&mut self, ctx: &mut RequestContext<'_, '_>) {
        loop {
            let Some(position) = self.isr_shrink_position else {
                let due_at = self.next_isr_shrink.filter(|at| *at <= ctx.cx.now());
                let Some(due_at) = due_at else { return };
                self.next_isr_shrink = Some(due_at + self.config.replica_lag_max.divided_by(2));
                defect!(ctx.cx, ShrinksIsrOnce => self.next_isr_shrink = None);
                self.isr_shrink_position = Some(PartitionIndex::FIRST);
                continue;
            };
            let is_blocked = |index| self.blocked_partitions.contains_key(&index);
            if self.last_shrunk_partition.is_some_and(is_blocked) {
                return;
            }
            let next = self.partitions.next_from(position);
            self.isr_shrink_position = next;
            let Some(index) = next else { continue };
            let Some(partition) = self.partitions.get_mut(index) else { return };
            if partition.is_blocked() {
                return;
            }
            self.isr_shrink_position = Some(index.next());
            self.last_shrunk_partition = Some(index);
            let log_end = self.log_manager.log(partition.log).log_end_offset();
            let step = partition.maybe_shrink_isr(log_end, ctx.cx);
            self.continue_isr_update(index, step, ctx);
        }
    }

    fn continue_isr_update(
        &mut self,
        index: PartitionIndex,
        step: Option<IsrUpdateStep>,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        let (Some(step), Some(partition)) = (step, self.partitions.get_mut(index)) else { return };
        match step {
            IsrUpdateStep::Propose => {
                self.last_isr_proposal += 1;
                let epoch = self.fence.current_epoch();
                let log = self.log_manager.log(partition.log);
                let proposal = partition.isr_proposal(self.last_isr_proposal, epoch, log);
                ctx.events.extend(proposal.map(ReplicaEvent::ProposeIsr));
                if partition.is_blocked() {
                    self.blocked_partitions.insert(index, ctx.cx.now() + BLOCKED_REPORT_DELAY);
                }
            }
            IsrUpdateStep::Complete => {
                let id = partition.id.clone();
                // Needed even if the ISR is unchanged, because a follower that was about to join no
                // longer counts.
                self.maybe_increment_leader_hw(index, ctx);
                // Make the next fetch read the partition. Otherwise, followers of an idle partition
                // could never rejoin the ISR.
                self.partition_changed(index, PartitionChange::Isr);
                if let Some(report_at) = self.blocked_partitions.remove(&index) {
                    self.partition_unblocked = true;
                    if report_at == Instant::NEVER {
                        ctx.cx.emit(BrokerEvent::IsrUpdateDone { partition: id });
                    }
                    self.partition_changed(index, PartitionChange::Role);
                }
            }
        }
    }
}

/// Control requests.
impl ReplicaManager {
    /// Processes the queued control requests, until one is blocked.
    fn process_control_requests(&mut self, ctx: &mut RequestContext<'_, '_>) {
        while self.control_request_blocked_on.is_none()
            && let Some(mut request) = self.control_requests.pop_front()
        {
            let is_blocked = |topic: &str, number: i32| {
                let index = self.partitions.index_of(topic, number);
                index.is_some_and(|index| self.blocked_partitions.contains_key(&index))
            };
            if !self.blocked_partitions.is_empty()
                && request.remaining.iter().any(|(topic, number, _)| is_blocked(topic, *number))
            {
                return self.control_requests.push_front(request);
            }
            if let Some((_, header)) = request.sender
                && !request.epochs_checked
            {
                let mechanisms = &self.config.mechanisms;
                if let Err(code) = self.fence.check(&header, mechanisms, ctx.cx) {
                    ctx.events.extend(request.into_response(code));
                    continue;
                }
                request.epochs_checked = true;
                header.report_applied(ctx.cx);
                let current_epoch = |topic: &str, number| {
                    let index = self.partitions.index_of(topic, number);
                    let partition = index.and_then(|index| self.partitions.get(index));
                    partition.map_or(LeaderEpoch::UNKNOWN, Partition::leader_epoch)
                };
                request.filter_and_sort(self.config.id, current_epoch, |topic, number, id| {
                    self.matches_topic_id(topic, number, id)
                });
            }
            match self.apply_control_request(&mut request, ctx) {
                Ok(()) => {
                    self.fetcher_manager.shutdown_idle_fetchers(ctx.cx);
                    ctx.events.extend(request.into_response(error::NONE));
                }
                Err(DiskError::WouldBlock(ticket)) => {
                    self.control_request_blocked_on = Some(ticket);
                    self.control_requests.push_front(request);
                }
                Err(error) => {
                    self.handle_log_dir_failure(error, ctx);
                    ctx.events.extend(request.into_response(error::KAFKA_STORAGE_ERROR));
                }
            }
        }
    }

    fn apply_control_request(
        &mut self,
        request: &mut ControlRequest,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), DiskError> {
        while let Some((topic, number, command)) = request.remaining.front() {
            match command {
                PartitionCommand::LeaderAndIsr(decision, config) => {
                    if !self.matches_topic_id(topic, *number, decision.topic_id) {
                        // The topic was deleted and recreated.
                        self.stop_partition(topic, *number, true, ctx)?;
                    }
                    let index = self.get_or_create_partition(
                        topic,
                        decision.topic_id,
                        *number,
                        config,
                        ctx,
                    )?;
                    self.log_manager.begin_catching_up(ctx.cx.now());
                    self.adopt_old_bytes(index, decision, ctx)?;
                    self.make_leader_or_follower(index, decision, ctx);
                }
                PartitionCommand::StopReplica { delete } => {
                    defect!(ctx.cx, DeletesStoppedReplicas => {
                        self.stop_partition(topic, *number, true, ctx)?;
                    });
                    self.stop_partition(topic, *number, *delete, ctx)?;
                }
            }
            if let Some((topic, number, _)) = request.remaining.pop_front() {
                request.partition_errors.push((topic, number, error::NONE));
            }
        }
        Ok(())
    }

    fn matches_topic_id(&self, topic: &str, number: i32, id: Uuid) -> bool {
        let log = self.log_manager.get(&self.partitions.topic_partition(topic, number));
        log.is_none_or(|log| log.matches_topic_id(id))
    }

    fn get_or_create_partition(
        &mut self,
        topic: &str,
        topic_id: Uuid,
        number: i32,
        config: &Arc<TopicConfig>,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<PartitionIndex, DiskError> {
        if let Some(index) = self.partitions.index_of(topic, number) {
            return Ok(index);
        }
        let id = self.partitions.topic_partition(topic, number);
        let log_id = self.log_manager.get_or_create_log(&id, config, ctx.cx)?;
        let log = self.log_manager.log_mut(log_id);
        log.assign_topic_id(topic_id, ctx.cx)?;
        log.update_high_watermark(log.clamp(log.high_watermark()));
        let min_insync = config.min_insync_replicas;
        let config = Arc::clone(&self.config);
        Ok(self.partitions.insert(Partition::new(id, log_id, min_insync, config)))
    }

    /// A partition's initial replicas start with its pre-existing data, and every leader has that
    /// data.
    fn adopt_old_bytes(
        &mut self,
        index: PartitionIndex,
        decision: &LeaderAndIsrPartition,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), DiskError> {
        let id = self.config.id;
        let is_first_replica = self.config.is_first_process && decision.isr.contains(&id);
        if !self.config.old_bytes.is_empty()
            && (is_first_replica || decision.leader == id)
            && let Some(partition) = self.partitions.get(index)
            && let Some(old_bytes) = &mut self.log_manager.log_mut(partition.log).old_bytes
        {
            old_bytes.complete(ctx.cx)?;
        }
        Ok(())
    }

    fn make_leader_or_follower(
        &mut self,
        index: PartitionIndex,
        decision: &LeaderAndIsrPartition,
        ctx: &mut RequestContext<'_, '_>,
    ) {
        let Some(partition) = self.partitions.get_mut(index) else { return };
        let stops_fetching = self.fetches_only_in_isr && !decision.isr.contains(&self.config.id);
        if stops_fetching {
            self.fetcher_manager.remove_fetcher_for_partition(index);
        }
        if decision.leader_epoch <= partition.leader_epoch() {
            if partition.update_assignment_and_isr(decision, ctx.cx) {
                self.continue_isr_update(index, Some(IsrUpdateStep::Complete), ctx);
            }
            return;
        }
        // Only a rollback can decrease the partition epoch (`Partition.makeLeader`).
        if self.config.migration.is_some() && decision.partition_epoch < partition.partition_epoch()
        {
            return;
        }
        let leader = decision.leader;
        let was_leader = partition.leader().is_some();
        defect!(ctx.cx, FollowerIgnoresNewEpoch if !was_leader => {
            if partition.leader_id() == leader {
                return;
            }
        });
        let mut fetches = !self.shutting_down && !stops_fetching;
        defect!(ctx.cx, StopsFetchingInNewEpoch => fetches &= partition.leader_id() != leader);
        let log = self.log_manager.log_mut(partition.log);
        defect!(ctx.cx, Kafka1647 if partition.leader_epoch() == LeaderEpoch::UNKNOWN => {
            if !ctx.metadata.is_alive(leader) {
                log.update_high_watermark(log.log_start_offset());
            }
        });
        if leader == self.config.id {
            self.fetcher_manager.remove_fetcher_for_partition(index);
            partition.make_leader(decision, log, ctx.cx);
            self.partition_changed(index, PartitionChange::LeaderEpoch);
            // The leader may be the only replica in the ISR.
            self.maybe_increment_leader_hw(index, ctx);
            self.complete_committed_produces(index, ctx);
        } else if (!decision.needs_live_leader || ctx.metadata.is_alive(leader))
            && partition.make_follower(decision, log, ctx.cx)
        {
            self.fetcher_manager.remove_fetcher_for_partition(index);
            self.fail_delayed_produces(index, ctx);
            self.partition_changed(index, PartitionChange::Role);
            let listener = &self.config.inter_broker_listener;
            let address = ctx.metadata.broker_address(leader, listener);
            if fetches && let Some(address) = address {
                self.with_fetchers(ctx, |fetchers, fx| {
                    fetchers.add_fetcher_for_partition(leader, &address, index, fx);
                });
            }
        }
        let Some(partition) = self.partitions.get(index) else { return };
        let is_leader = partition.leader().is_some();
        let reloads = is_leader
            && decision.reloads_transactions
            && *partition.id.topic == *topic_names::TRANSACTION_STATE;
        if reloads || is_leader != was_leader && topic_names::is_internal(&partition.id.topic) {
            let partition = partition.id.clone();
            ctx.events.push(ReplicaEvent::InternalLeadershipChanged { partition, is_leader });
        }
    }

    /// Stops a replica, and deletes its log if requested. Can be retried after `WouldBlock`.
    fn stop_partition(
        &mut self,
        topic: &str,
        number: i32,
        delete: bool,
        ctx: &mut RequestContext<'_, '_>,
    ) -> Result<(), DiskError> {
        let id = TopicPartition::new(topic, number);
        let index = self.partitions.index_of(topic, number);
        // If the topic was deleted while this broker was down, there is a log without a partition.
        if index.is_none() && self.log_manager.id_of(&id).is_none() {
            return Ok(());
        }
        if let Some(index) = index {
            self.fetcher_manager.remove_fetcher_for_partition(index);
        }
        if delete {
            self.log_manager.async_delete(&id, ctx.cx)?;
        }
        if delete && topic_names::is_internal(&id.topic) {
            let partition = id.clone();
            let is_leader = false;
            ctx.events.push(ReplicaEvent::InternalLeadershipChanged { partition, is_leader });
        }
        if delete && let Some(index) = index {
            self.fail_delayed_produces(index, ctx);
            self.partition_changed(index, PartitionChange::Role);
            self.partitions.remove(index);
        }
        ctx.cx.emit(BrokerEvent::ReplicaStopped { partition: id, deleted: delete });
        Ok(())
    }
}
