//! Fetches partitions from one leader (`AbstractFetcherThread`, `ReplicaFetcherThread`,
//! `FetchSessionHandler`). It has one connection and one request in flight.
//!
//! ```text
//!   Truncating ──► Fetching ──(OFFSET_OUT_OF_RANGE)──► OutOfRange ──► Fetching
//! ```
//! With [`Truncation::OnFetch`], a log that has an epoch begins in the phase `Fetching`.
//!
//! After an error, a partition is delayed for `replica.fetch.backoff.ms` and stays in its phase. If
//! the leader rejects its current epoch (FENCED_LEADER_EPOCH), the partition is removed until the
//! next LeaderAndIsr request.

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::fetch::{
    FetchPartition, FetchRequest, FetchResponse, ForgottenPartition, PartitionData,
};
use kafka_wire::id::{BrokerEpoch, LeaderEpoch, Offset, Uuid};
use kafka_wire::messages as m;
use kafka_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_wire::{Api, Partitions, Request, Response, error};
use machine::{
    Conn, DiskError, Duration, FrameDecoder, Input, Instant, SortedMap, SortedSet, Ticket, defect,
};

use super::ByTopic;
use super::fetch_session::{FetchSessionCache, PartitionChange};
use super::follower_truncation::{
    TruncationStart, offset_after_out_of_range, offset_truncation_state, start_truncation,
};
use super::hosted_partitions::{HostedPartitions, PartitionIndex};
use super::offset_lookup::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP};
use super::replication_quota_manager::ReplicationQuotaManager;
use crate::config::{DynamicBrokerConfig, KafkaConfig};
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::{Log, LogError, LogManager, OldBytes};
use crate::mechanism::{EmptyEpoch, FetchFencing, Truncation};

const MAX_RESPONSE_BYTES: usize = 100 * 1024 * 1024;

/// The broker state that a fetcher can use while it handles an input.
pub(super) struct FetcherContext<'a, 'c> {
    pub broker_epoch: BrokerEpoch,
    pub partitions: &'a HostedPartitions,
    pub log_manager: &'a mut LogManager,
    /// The fetch sessions, in which consumers may be waiting for a follower's high watermark to
    /// advance.
    pub fetch_sessions: &'a mut FetchSessionCache,
    pub quota: &'a mut ReplicationQuotaManager,
    pub dynamic_config: &'a DynamicBrokerConfig,
    pub cx: &'a mut BrokerContext<'c>,
    /// Set when the log directory has failed.
    pub disk_error: Option<DiskError>,
}

pub(super) struct ReplicaFetcher {
    config: Arc<KafkaConfig>,
    leader_address: String,
    client_id: String,
    versions: FetcherApiVersions,
    truncates_on_fetch: bool,
    correlation_id: i32,
    /// The previous response, whose allocations are reused to decode the next one.
    last_response: Option<Box<Response>>,
    connection: Option<LeaderConnection>,
    partition_states: SortedMap<PartitionIndex, PartitionFetchState>,
    /// The partitions in the `Truncating` phase. Partitions that are neither in this set nor in
    /// `out_of_range` are in the `Fetching` phase.
    truncating: SortedSet<PartitionIndex>,
    out_of_range: SortedSet<PartitionIndex>,
    delayed: SortedSet<(Instant, PartitionIndex)>,
    /// Partitions whose last fetch did not reach the high watermark, or that have not been fetched
    /// yet, each with the number of records that it was behind (`FetcherLagStats`).
    lagging: SortedMap<PartitionIndex, i64>,
    session: FetchSessionHandler,
    /// The remaining partitions of a response that is being processed.
    unprocessed: VecDeque<(PartitionIndex, PartitionData)>,
    blocked_on: Option<Ticket>,
    /// When `unprocessed` may be appended; see [`KafkaConfig::replica_lag`].
    lags_until: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct FetcherApiVersions {
    fetch: i16,
    offset_for_leader_epoch: i16,
    list_offsets: i16,
}

/// The incremental fetch session of this fetcher, as known to the leader.
#[derive(Debug, Default)]
struct FetchSessionHandler {
    /// 0 without a session.
    id: i32,
    /// 0 if the next fetch must contain all partitions.
    epoch: i32,
    partitions: SortedMap<PartitionIndex, SessionPartition>,
    /// Partitions whose position may differ from the one in the session.
    changed_partitions: SortedSet<PartitionIndex>,
}

#[derive(Clone, Debug)]
struct SessionPartition {
    topic_name: m::TopicName,
    partition: i32,
    position: FetchPosition,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FetchPosition {
    leader_epoch: LeaderEpoch,
    /// The next offset to fetch. Until the log has been truncated, this is the high watermark.
    fetch_offset: Offset,
    /// `UNKNOWN` unless the log is truncated on fetch.
    last_fetched_epoch: LeaderEpoch,
    log_start_offset: Offset,
}

#[derive(Clone, Debug)]
struct PartitionFetchState {
    position: FetchPosition,
    phase: FetchPhase,
    delayed_until: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FetchPhase {
    Truncating,
    Fetching,
    /// The fetch offset is out of range on the leader. Holds the leader's log end offset once it is
    /// known.
    OutOfRange(Option<Offset>),
}

struct LeaderConnection {
    conn: Conn,
    frames: FrameDecoder,
    /// The deadline for the connection or the response. `None` if the fetcher is waiting for
    /// neither.
    deadline: Option<Instant>,
    in_flight: Option<(i32, FetcherRequest)>,
}

/// The request in flight, with the leader epochs of its partitions at that time.
enum FetcherRequest {
    OffsetForLeaderEpoch(SortedMap<PartitionIndex, LeaderEpoch>),
    ListOffsets { latest: bool, leader_epochs: SortedMap<PartitionIndex, LeaderEpoch> },
    Fetch { full: bool },
}

impl ReplicaFetcher {
    pub fn new(config: Arc<KafkaConfig>) -> Self {
        let supported = ApiVersionRanges::for_release(config.inter_node_release);
        let sends_epochs = config.mechanisms.fetch_fencing != FetchFencing::Off;
        let latest = |api, without_epochs| match supported.latest(api) {
            latest if sends_epochs => latest,
            latest => latest.min(without_epochs),
        };
        let versions = FetcherApiVersions {
            fetch: latest(Api::Fetch, 8).min(FetchRequest::TOPIC_IDS_SINCE - 1),
            offset_for_leader_epoch: match config.mechanisms.truncation {
                Truncation::ByHighWatermark | Truncation::ByLeaderEpoch => 0,
                Truncation::ByLeaderEpochRepeated | Truncation::OnFetch => {
                    latest(Api::OffsetForLeaderEpoch, 1)
                }
            },
            list_offsets: latest(Api::ListOffsets, 3),
        };
        Self {
            leader_address: String::new(),
            truncates_on_fetch: config.mechanisms.truncation == Truncation::OnFetch
                && versions.fetch >= 12,
            client_id: format!("broker-{}-fetcher-0", config.id),
            config,
            versions,
            correlation_id: 0,
            last_response: None,
            connection: None,
            partition_states: SortedMap::new(),
            truncating: SortedSet::new(),
            out_of_range: SortedSet::new(),
            delayed: SortedSet::new(),
            lagging: SortedMap::new(),
            session: FetchSessionHandler::default(),
            unprocessed: VecDeque::new(),
            blocked_on: None,
            lags_until: None,
        }
    }

    // -- partitions

    /// The largest lag that a fetch response has shown. It does not change while fetches fail.
    pub fn max_lag(&self) -> i64 {
        self.lagging.values().copied().fold(0, i64::max)
    }

    /// Starts to fetch a partition from its high watermark, after truncating its log.
    pub fn add_partition(&mut self, index: PartitionIndex, fx: &mut FetcherContext<'_, '_>) {
        if let Some(partition) = fx.partitions.get(index) {
            let position = FetchPosition {
                leader_epoch: partition.leader_epoch(),
                fetch_offset: fx.log_manager.log(partition.log).high_watermark(),
                last_fetched_epoch: LeaderEpoch::UNKNOWN,
                log_start_offset: Offset::ZERO,
            };
            let phase = FetchPhase::Truncating;
            let state = PartitionFetchState { position, phase, delayed_until: None };
            self.partition_states.insert(index, state);
            self.truncating.insert(index);
            self.lagging.insert(index, 0);
            self.session.changed_partitions.insert(index);
            let log = fx.log_manager.log(partition.log);
            defect!(fx.cx, NeverTruncates => self.truncates_on_fetch = false);
            let mut skips_truncation = self.truncates_on_fetch && log.latest_epoch().is_some();
            defect!(fx.cx, FetchesWithoutTruncating => {
                self.truncates_on_fetch = false;
                skips_truncation = true;
            });
            if skips_truncation {
                self.fetch_from_log_end(index, log);
                self.set_phase(index, FetchPhase::Fetching);
            }
            if let Some(until) = fx.log_manager.catches_up_until(fx.cx.now()) {
                self.delay_partition(index, until);
            }
        }
        self.do_work(fx);
    }

    pub fn remove_partition(&mut self, index: PartitionIndex) {
        // Remove the partition from the phase sets.
        self.update_partition(index, |state| {
            state.phase = FetchPhase::Fetching;
            state.delayed_until = None;
        });
        self.partition_states.remove(&index);
        self.lagging.remove(&index);
    }

    pub fn is_delayed(&self, index: PartitionIndex) -> bool {
        self.partition_states.get(&index).is_some_and(|state| state.delayed_until.is_some())
    }

    pub fn has_partition(&self, index: PartitionIndex) -> bool {
        self.partition_states.contains_key(&index)
    }

    pub fn is_idle(&self) -> bool {
        self.partition_states.is_empty()
    }

    /// Changes the state of a partition, and updates the sets accordingly.
    fn update_partition(
        &mut self,
        index: PartitionIndex,
        change: impl FnOnce(&mut PartitionFetchState),
    ) {
        let Some(state) = self.partition_states.get_mut(&index) else { return };
        if let Some(until) = state.delayed_until {
            self.delayed.remove(&(until, index));
        }
        self.truncating.remove(&index);
        self.out_of_range.remove(&index);
        change(state);
        match (state.delayed_until, state.phase) {
            (Some(until), _) => drop(self.delayed.insert((until, index))),
            (None, FetchPhase::Truncating) => drop(self.truncating.insert(index)),
            (None, FetchPhase::OutOfRange(_)) => drop(self.out_of_range.insert(index)),
            (None, FetchPhase::Fetching) => {}
        }
        self.session.changed_partitions.insert(index);
    }

    fn set_phase(&mut self, index: PartitionIndex, phase: FetchPhase) {
        self.update_partition(index, |state| state.phase = phase);
    }

    fn delay_partition(&mut self, index: PartitionIndex, until: Instant) {
        self.update_partition(index, |state| state.delayed_until = Some(until));
    }

    fn backoff(&self, fx: &FetcherContext<'_, '_>) -> Instant {
        fx.cx.now() + self.config.replica_fetch_backoff
    }

    fn fetch_from_log_end(&mut self, index: PartitionIndex, log: &Log) {
        if let Some(state) = self.partition_states.get_mut(&index) {
            state.position.fetch_offset = next_fetch_offset(log);
            state.position.log_start_offset = log.log_start_offset();
            if self.truncates_on_fetch {
                state.position.last_fetched_epoch =
                    log.latest_epoch().unwrap_or(LeaderEpoch::UNKNOWN);
            }
            self.session.changed_partitions.insert(index);
        }
    }

    // -- connection

    /// Closes the connection if the leader's address has changed.
    pub fn set_leader_address(&mut self, address: &str, cx: &mut BrokerContext<'_>) {
        if self.leader_address != address {
            address.clone_into(&mut self.leader_address);
            self.disconnect(cx);
        }
    }

    pub fn conn(&self) -> Option<Conn> {
        self.connection.as_ref().map(|connection| connection.conn)
    }

    pub fn disconnect(&mut self, cx: &mut BrokerContext<'_>) {
        if let Some(connection) = self.connection.take() {
            cx.close(connection.conn);
        }
        self.session.epoch = 0;
        self.unprocessed.clear();
        self.lags_until = None;
        self.blocked_on = None;
    }

    pub fn wake_at(&self) -> Instant {
        let deadline = self.connection.as_ref().and_then(|connection| connection.deadline);
        let delay = self.delayed.first().map(|(until, _)| *until);
        // No response is awaited while the fetcher lags.
        let deadline = deadline.or(self.lags_until);
        deadline.unwrap_or(Instant::NEVER).min(delay.unwrap_or(Instant::NEVER))
    }

    /// Handles an input from the leader connection.
    pub fn handle(&mut self, input: &Input, fx: &mut FetcherContext<'_, '_>) {
        match (input, &mut self.connection) {
            (Input::Opened { .. }, Some(connection)) => connection.deadline = None,
            (Input::Received { bytes, .. }, Some(connection)) => {
                connection.frames.push(bytes);
                self.read_responses(fx);
            }
            (Input::Closed { .. }, _) => self.handle_disconnect(fx),
            _ => {}
        }
        self.do_work(fx);
    }

    pub fn handle_disk_ready(&mut self, ticket: Ticket, fx: &mut FetcherContext<'_, '_>) {
        if self.blocked_on == Some(ticket) {
            self.blocked_on = None;
            self.do_work(fx);
        }
    }

    pub fn handle_timeouts(&mut self, fx: &mut FetcherContext<'_, '_>) {
        let now = fx.cx.now();
        self.lags_until.take_if(|until| *until <= now);
        while let Some((_, index)) = self.delayed.first().copied().filter(|(at, _)| *at <= now) {
            self.update_partition(index, |state| state.delayed_until = None);
        }
        if let Some(connection) = &self.connection
            && connection.deadline.is_some_and(|deadline| deadline <= now)
        {
            fx.cx.abort(connection.conn);
            self.handle_disconnect(fx);
        }
        self.do_work(fx);
    }

    /// Handles a closed or failed connection by delaying the partitions that were waiting for it.
    /// After a failed fetch, Kafka's fetcher thread sleeps, and then delays every partition again
    /// for the same time.
    fn handle_disconnect(&mut self, fx: &FetcherContext<'_, '_>) {
        self.session.epoch = 0;
        self.unprocessed.clear();
        self.lags_until = None;
        let in_flight = self.connection.take().and_then(|connection| connection.in_flight);
        let backoff = self.config.replica_fetch_backoff;
        let (indexes, delay): (Vec<_>, _) = match in_flight {
            Some((_, FetcherRequest::OffsetForLeaderEpoch(of)))
            | Some((_, FetcherRequest::ListOffsets { leader_epochs: of, .. })) => {
                (of.into_keys().collect(), backoff)
            }
            None if !self.truncating.is_empty() => {
                (self.truncating.iter().copied().collect(), backoff)
            }
            Some((_, FetcherRequest::Fetch { .. })) | None => {
                let states = self.partition_states.iter();
                let active = states.filter(|(_, state)| state.delayed_until.is_none());
                (active.map(|(index, _)| *index).collect(), backoff.saturating_mul(2))
            }
        };
        for index in indexes {
            self.delay_partition(index, fx.cx.now() + delay);
        }
    }

    // -- requests

    /// Makes as much progress as possible: processes fetched records, truncates logs, and sends the
    /// next request.
    fn do_work(&mut self, fx: &mut FetcherContext<'_, '_>) {
        let is_waiting =
            self.connection.as_ref().is_some_and(|connection| connection.deadline.is_some());
        if is_waiting || self.blocked_on.is_some() || self.lags_until.is_some() {
            return;
        }
        if !self.unprocessed.is_empty() {
            self.process_fetched_partitions(fx);
        }
        let latest_epochs = self.maybe_truncate(fx);
        if !self.lagging.is_empty() && self.blocked_on.is_none() {
            self.delay_throttled_partitions(fx);
        }
        let inactive = self.truncating.len() + self.delayed.len();
        let has_request = !latest_epochs.is_empty() || self.partition_states.len() > inactive;
        if self.blocked_on.is_some() || !has_request {
            return;
        }
        if self.connection.is_none() {
            self.connection = Some(LeaderConnection {
                conn: fx.cx.connect(&self.leader_address),
                frames: FrameDecoder::new(MAX_RESPONSE_BYTES),
                deadline: Some(fx.cx.now() + self.config.replica_socket_timeout),
                in_flight: None,
            });
            return;
        }
        let (ref body, request) = if !latest_epochs.is_empty() {
            self.build_offset_for_leader_epoch_request(&latest_epochs, fx)
        } else if !self.out_of_range.is_empty() {
            self.build_list_offsets_request(fx)
        } else {
            self.build_fetch_request(fx)
        };
        self.send_request(body, request, fx.cx);
    }

    /// `RemoteLeaderEndPoint.shouldFollowerThrottle`. Kafka re-evaluates this for each request, and
    /// only backs off if there is nothing else to fetch.
    #[inline(never)]
    fn delay_throttled_partitions(&mut self, fx: &mut FetcherContext<'_, '_>) {
        if !fx.quota.is_quota_exceeded(fx.dynamic_config, fx.cx.now()) {
            return;
        }
        let follower = self.config.id;
        let until = self.backoff(fx).max(fx.cx.now() + Duration::from_millis(1));
        for index in self.lagging.clone().into_keys() {
            let Some(partition) = fx.partitions.get(index) else { continue };
            let listed = &fx.log_manager.log(partition.log).config().follower_throttled;
            if listed.contains(partition.id.partition, follower)
                && self.fetch_position(index).is_some()
            {
                self.delay_partition(index, until);
                let partition = partition.id.clone();
                fx.cx.emit(BrokerEvent::ReplicationThrottled { partition, follower });
            }
        }
    }

    fn send_request(
        &mut self,
        body: &Request,
        request: FetcherRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let (_, version) = self.api_and_version(&request);
        let Some(connection) = &mut self.connection else { return };
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let id = self.correlation_id;
        connection.deadline = Some(cx.now() + self.config.replica_socket_timeout);
        connection.in_flight = Some((id, request));
        let client_id = &self.client_id;
        cx.send_with(connection.conn, |to| {
            kafka_wire::write_request(to, body, version, id, client_id)
        });
    }

    fn api_and_version(&self, request: &FetcherRequest) -> (Api, i16) {
        match request {
            FetcherRequest::OffsetForLeaderEpoch(_) => {
                (Api::OffsetForLeaderEpoch, self.versions.offset_for_leader_epoch)
            }
            FetcherRequest::ListOffsets { .. } => (Api::ListOffsets, self.versions.list_offsets),
            FetcherRequest::Fetch { .. } => (Api::Fetch, self.versions.fetch),
        }
    }

    /// Truncates the logs that can be truncated without asking the leader. Returns the latest epoch
    /// of each remaining log.
    fn maybe_truncate(
        &mut self,
        fx: &mut FetcherContext<'_, '_>,
    ) -> SortedMap<PartitionIndex, LeaderEpoch> {
        let mut latest_epochs = SortedMap::new();
        if self.truncating.is_empty() {
            return latest_epochs;
        }
        for index in self.truncating.clone() {
            let Some(partition) = fx.partitions.get(index) else {
                self.remove_partition(index);
                continue;
            };
            let log = fx.log_manager.log(partition.log);
            let mechanism = self.config.mechanisms.truncation;
            let high_watermark =
                self.partition_states[&index].position.fetch_offset.max(Offset::ZERO);
            let latest = log.latest_epoch();
            match start_truncation(mechanism, latest, high_watermark, log.log_end_offset()) {
                TruncationStart::FetchEpochEndOffset(epoch) => {
                    latest_epochs.insert(index, epoch);
                }
                TruncationStart::TruncateTo(to) => {
                    if self.truncate(index, to, fx) {
                        self.set_phase(index, FetchPhase::Fetching);
                    } else if let Some(state) = self.partition_states.get_mut(&index) {
                        // The retry must not take the unchanged log end for the high watermark.
                        state.position.fetch_offset = to;
                    }
                }
            }
        }
        latest_epochs
    }

    fn build_offset_for_leader_epoch_request(
        &self,
        latest_epochs: &SortedMap<PartitionIndex, LeaderEpoch>,
        fx: &FetcherContext<'_, '_>,
    ) -> (Request, FetcherRequest) {
        let version = self.versions.offset_for_leader_epoch;
        let mut topics = ByTopic::new();
        let mut leader_epochs = SortedMap::new();
        for (index, latest) in latest_epochs {
            let Some(partition) = fx.partitions.get(*index) else { continue };
            let epoch = self.partition_states[index].position.leader_epoch;
            leader_epochs.insert(*index, epoch);
            let requested = OffsetForLeaderPartition::default()
                .with_partition(partition.id.partition)
                .with_current_leader_epoch(if version >= 2 { epoch.0 } else { -1 })
                .with_leader_epoch(latest.0);
            topics.push(&partition.topic_name, requested);
        }
        let topics = topics.map(|name, partitions| {
            OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions)
        });
        let mut body = m::OffsetForLeaderEpochRequest::default().with_topics(topics);
        if version >= 3 {
            body.replica_id = self.config.id;
        }
        (body.into(), FetcherRequest::OffsetForLeaderEpoch(leader_epochs))
    }

    /// Requests the end offsets of the leader's logs, or the start offsets once the end offsets are
    /// known.
    fn build_list_offsets_request(&self, fx: &FetcherContext<'_, '_>) -> (Request, FetcherRequest) {
        let needs_end = |index: &&PartitionIndex| {
            self.partition_states[*index].phase == FetchPhase::OutOfRange(None)
        };
        let latest = self.out_of_range.iter().any(|index| needs_end(&index));
        let mut topics = ByTopic::new();
        let mut leader_epochs = SortedMap::new();
        for index in self.out_of_range.iter().filter(|index| needs_end(index) == latest) {
            let Some(partition) = fx.partitions.get(*index) else { continue };
            let epoch = self.partition_states[index].position.leader_epoch;
            leader_epochs.insert(*index, epoch);
            let requested = ListOffsetsPartition::default()
                .with_partition_index(partition.id.partition)
                .with_current_leader_epoch(if self.versions.list_offsets >= 4 {
                    epoch.0
                } else {
                    -1
                })
                .with_timestamp(if latest { LATEST_TIMESTAMP } else { EARLIEST_TIMESTAMP });
            topics.push(&partition.topic_name, requested);
        }
        let body = m::ListOffsetsRequest::default().with_replica_id(self.config.id).with_topics(
            topics.map(|name, partitions| {
                ListOffsetsTopic::default().with_name(name).with_partitions(partitions)
            }),
        );
        (body.into(), FetcherRequest::ListOffsets { latest, leader_epochs })
    }

    fn build_fetch_request(&mut self, fx: &FetcherContext<'_, '_>) -> (Request, FetcherRequest) {
        let full = self.session.epoch == 0;
        let mut changed = std::mem::take(&mut self.session.changed_partitions);
        if full {
            self.session.partitions.clear();
            changed = self.partition_states.keys().copied().collect();
        }
        let mut partitions = Partitions::new();
        let mut forgotten = Partitions::new();
        for index in changed.iter().copied() {
            if !self.add_to_fetch_request(index, fx, &mut partitions)
                && let Some(known) = self.session.partitions.remove(&index)
            {
                forgotten.push(ForgottenPartition {
                    topic: known.topic_name,
                    topic_id: Uuid::ZERO,
                    partition: known.partition,
                });
            }
        }
        // Reuse the allocation.
        changed.clear();
        self.session.changed_partitions = changed;
        let config = &self.config;
        let max_wait = config.replica_fetch_wait_max.as_millis();
        let body = FetchRequest {
            replica_id: config.id,
            max_wait_ms: i32::try_from(max_wait).unwrap_or(i32::MAX),
            min_bytes: config.replica_fetch_bytes_min,
            max_bytes: config.replica_fetch_response_bytes_max,
            session_id: self.session.id,
            session_epoch: self.session.epoch,
            partitions,
            forgotten,
            rack: None,
            replica_epoch: fx.broker_epoch,
            isolation_level: 0,
        };
        (body.into(), FetcherRequest::Fetch { full })
    }

    /// Adds a partition to a fetch request unless the session already has its position. Returns
    /// whether the partition is being fetched.
    fn add_to_fetch_request(
        &mut self,
        index: PartitionIndex,
        fx: &FetcherContext<'_, '_>,
        partitions: &mut Partitions<FetchPartition>,
    ) -> bool {
        let Some(position) = self.fetch_position(index) else { return false };
        let known = self.session.partitions.get_mut(&index);
        if known.as_ref().is_some_and(|known| known.position == position) {
            return true;
        }
        let Some(partition) = fx.partitions.get(index) else { return false };
        let topic_name = &partition.topic_name;
        let number = partition.id.partition;
        partitions.push(FetchPartition {
            topic: topic_name.clone(),
            partition: number,
            current_leader_epoch: position.leader_epoch,
            fetch_offset: position.fetch_offset,
            log_start_offset: position.log_start_offset,
            max_bytes: self.config.replica_fetch_bytes_max,
            last_fetched_epoch: position.last_fetched_epoch,
            topic_id: match known {
                Some(_) => Uuid::ZERO,
                None => fx.log_manager.log(partition.log).topic_id(),
            },
        });
        if let Some(known) = known {
            known.position = position;
        } else {
            let topic_name = topic_name.clone();
            let new = SessionPartition { topic_name, partition: number, position };
            self.session.partitions.insert(index, new);
        }
        true
    }

    /// The fetch position of a partition, `None` if it is not being fetched now.
    fn fetch_position(&self, index: PartitionIndex) -> Option<FetchPosition> {
        let state = self.partition_states.get(&index)?;
        let is_fetching = state.phase == FetchPhase::Fetching && state.delayed_until.is_none();
        is_fetching.then_some(state.position)
    }

    // -- responses

    /// Handles the received responses. Closes the connection if anything else arrives.
    fn read_responses(&mut self, fx: &mut FetcherContext<'_, '_>) {
        while let Some(LeaderConnection { conn, frames, in_flight, deadline }) =
            &mut self.connection
        {
            let conn = *conn;
            let frame = match frames.next_frame() {
                Ok(None) => return,
                frame => frame.ok().flatten(),
            };
            let received = frame.and_then(|frame| {
                let id = kafka_wire::correlation_id(&frame)?;
                let (_, request) = in_flight.take_if(|(expected, _)| *expected == id)?;
                *deadline = None;
                Some((frame, request))
            });
            if let Some((frame, request)) = received
                && let (api, version) = self.api_and_version(&request)
                && let mut response = self.last_response.take().unwrap_or_default()
                && kafka_wire::read_response(&frame, api, version, &mut response).is_ok()
            {
                self.handle_response(&response, request, fx);
                self.last_response = Some(response);
            } else {
                fx.cx.abort(conn);
                return self.handle_disconnect(fx);
            }
        }
    }

    fn handle_response(
        &mut self,
        response: &Response,
        request: FetcherRequest,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        match (response, request) {
            (Response::Fetch(body), FetcherRequest::Fetch { full }) => {
                self.handle_fetch_response(body, full, fx);
            }
            (Response::OffsetForLeaderEpoch(body), FetcherRequest::OffsetForLeaderEpoch(of)) => {
                self.handle_epoch_end_offsets(body, of, fx);
            }
            (
                Response::ListOffsets(body),
                FetcherRequest::ListOffsets { latest, leader_epochs },
            ) => self.handle_list_offsets_response(body, latest, leader_epochs, fx),
            _ => unreachable!("the response type always matches the request"),
        }
    }

    #[inline(never)]
    fn handle_epoch_end_offsets(
        &mut self,
        body: &m::OffsetForLeaderEpochResponse,
        mut pending: SortedMap<PartitionIndex, LeaderEpoch>,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        for topic in &body.topics {
            for found in &topic.partitions {
                let index = fx.partitions.index_of(&topic.topic, found.partition);
                let Some((index, epoch)) = take_pending(&mut pending, index) else { continue };
                if self.phase_in_epoch(index, epoch) != Some(FetchPhase::Truncating) {
                    continue;
                }
                if found.error_code == error::NONE {
                    let end = (LeaderEpoch(found.leader_epoch), Offset(found.end_offset));
                    self.truncate_to_epoch_end_offset(index, end, fx);
                } else {
                    self.handle_partition_error(index, found.error_code, epoch, fx);
                }
            }
        }
        self.delay_missing_partitions(pending, fx);
    }

    fn truncate_to_epoch_end_offset(
        &mut self,
        index: PartitionIndex,
        leaders_end: (LeaderEpoch, Offset),
        fx: &mut FetcherContext<'_, '_>,
    ) {
        let (epoch, end) = leaders_end;
        let Some(partition) = fx.partitions.get(index) else { return };
        let log = fx.log_manager.log(partition.log);
        let high_watermark = self.partition_states[&index].position.fetch_offset.max(Offset::ZERO);
        let end_of = |epoch| log.end_offset_for_epoch(epoch);
        let state =
            offset_truncation_state(high_watermark, epoch, end, end_of, log.log_end_offset());
        if self.config.mechanisms.empty_epoch == EmptyEpoch::Kept
            && !state.truncation_completed
            && state.offset == log.log_end_offset()
        {
            fx.cx.emit(BrokerEvent::EmptyEpochKept { partition: partition.id.clone() });
        }
        if self.truncate(index, state.offset, fx) && state.truncation_completed {
            self.set_phase(index, FetchPhase::Fetching);
        }
    }

    /// Truncates a partition's log and resumes fetching from there. Returns false if the disk
    /// operation would block or failed.
    fn truncate(
        &mut self,
        index: PartitionIndex,
        mut to: Offset,
        fx: &mut FetcherContext<'_, '_>,
    ) -> bool {
        let Some(partition) = fx.partitions.get(index) else { return true };
        let log = fx.log_manager.log_mut(partition.log);
        defect!(fx.cx, NeverTruncates => to = to.max(log.log_end_offset()));
        let result = partition.truncate_to(to, log, fx.cx);
        self.fetch_from_log_end(index, log);
        match result {
            Ok(()) => {}
            Err(DiskError::WouldBlock(ticket)) => self.blocked_on = Some(ticket),
            Err(error) => fx.disk_error = Some(error),
        }
        result.is_ok()
    }

    #[inline(never)]
    fn handle_list_offsets_response(
        &mut self,
        body: &m::ListOffsetsResponse,
        latest: bool,
        mut pending: SortedMap<PartitionIndex, LeaderEpoch>,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        for topic in &body.topics {
            for found in &topic.partitions {
                let index = fx.partitions.index_of(&topic.name, found.partition_index);
                let Some((index, epoch)) = take_pending(&mut pending, index) else { continue };
                let Some(FetchPhase::OutOfRange(end)) = self.phase_in_epoch(index, epoch) else {
                    continue;
                };
                if found.error_code != error::NONE {
                    self.handle_partition_error(index, found.error_code, epoch, fx);
                } else if latest {
                    self.handle_leader_end_offset(index, Offset(found.offset), fx);
                } else if let Some(end) = end {
                    self.fetch_offset_and_truncate(index, Offset(found.offset), end, fx);
                }
            }
        }
        self.delay_missing_partitions(pending, fx);
    }

    fn handle_leader_end_offset(
        &mut self,
        index: PartitionIndex,
        end: Offset,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        let Some(partition) = fx.partitions.get(index) else { return };
        let log = fx.log_manager.log(partition.log);
        if end >= log.log_end_offset() {
            self.set_phase(index, FetchPhase::OutOfRange(Some(end)));
        } else {
            defect!(fx.cx, Kafka3410 if !log.config().unclean_leader_election => {
                return fx.cx.exit(1, "Halting because log truncation is not allowed");
            });
            defect!(fx.cx, NeverTruncates => {
                self.set_phase(index, FetchPhase::Fetching);
                return self.delay_partition(index, self.backoff(fx));
            });
            self.fetch_offset_and_truncate(index, Offset::ZERO, end, fx);
        }
    }

    fn fetch_offset_and_truncate(
        &mut self,
        index: PartitionIndex,
        leader_start: Offset,
        leader_end: Offset,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        let Some(partition) = fx.partitions.get(index) else { return };
        let own_end = fx.log_manager.log(partition.log).log_end_offset();
        let mut offset = offset_after_out_of_range(own_end, leader_start, leader_end);
        defect!(fx.cx, Kafka2143 if leader_end >= own_end => offset = leader_start);
        if self.truncate(index, offset, fx) {
            self.set_phase(index, FetchPhase::Fetching);
        }
    }

    fn handle_fetch_response(
        &mut self,
        body: &FetchResponse,
        full: bool,
        fx: &mut FetcherContext<'_, '_>,
    ) {
        if body.error_code != error::NONE {
            if body.error_code == error::FETCH_SESSION_ID_NOT_FOUND {
                self.session.id = 0;
            }
            self.session.epoch = 0;
            return;
        }
        let next_epoch = if full { 1 } else { self.session.epoch.checked_add(1).unwrap_or(1) };
        self.session.epoch = if body.session_id == 0 { 0 } else { next_epoch };
        self.session.id = body.session_id;
        let lag = self.config.replica_lag;
        if lag > Duration::ZERO && body.partitions.iter().any(|data| !data.records.is_empty()) {
            self.lags_until = Some(fx.cx.now() + lag);
        }
        let is_lagging = self.lags_until.is_some();
        for data in &body.partitions {
            let Some(index) = fx.partitions.index_of(&data.topic, data.partition) else { continue };
            if is_lagging || self.blocked_on.is_some() || !self.process_if_expected(index, data, fx)
            {
                self.unprocessed.push_back((index, data.clone()));
            }
        }
    }

    /// Appends fetched records until a disk operation would block.
    fn process_fetched_partitions(&mut self, fx: &mut FetcherContext<'_, '_>) {
        while self.blocked_on.is_none()
            && let Some((index, data)) = self.unprocessed.pop_front()
        {
            if !self.process_if_expected(index, &data, fx) {
                self.unprocessed.push_front((index, data));
            }
        }
    }

    /// Returns false if the call must be retried when the disk is ready.
    fn process_if_expected(
        &mut self,
        index: PartitionIndex,
        data: &PartitionData,
        fx: &mut FetcherContext<'_, '_>,
    ) -> bool {
        let requested =
            self.session.partitions.get(&index).map(|partition| partition.position.fetch_offset);
        // The partition may have been truncated, or removed and added again, since the request
        // was sent.
        let position = self.fetch_position(index);
        let is_expected = position.is_some_and(|position| requested == Some(position.fetch_offset));
        if is_expected && let Err(ticket) = self.process_partition_data(index, data, fx) {
            self.blocked_on = Some(ticket);
            return false;
        }
        true
    }

    fn process_partition_data(
        &mut self,
        index: PartitionIndex,
        data: &PartitionData,
        fx: &mut FetcherContext<'_, '_>,
    ) -> Result<(), Ticket> {
        if data.error_code == error::OFFSET_OUT_OF_RANGE {
            self.set_phase(index, FetchPhase::OutOfRange(None));
            return Ok(());
        }
        if data.error_code != error::NONE {
            let requested = self.session.partitions.get(&index);
            let epoch =
                requested.map_or(LeaderEpoch::UNKNOWN, |partition| partition.position.leader_epoch);
            self.handle_partition_error(index, data.error_code, epoch, fx);
            return Ok(());
        }
        if let Some(diverging) = &data.diverging_epoch {
            self.truncate_to_epoch_end_offset(index, **diverging, fx);
            return Ok(());
        }
        let Some(partition) = fx.partitions.get(index) else { return Ok(()) };
        let log = fx.log_manager.log_mut(partition.log);
        if !data.records.is_empty() {
            let appended = match &log.old_bytes {
                Some(old_bytes) if old_bytes.fetch_offset().is_some() => {
                    let count = OldBytes::decode(&data.records);
                    log.append_old_bytes(count, fx.cx).map(|()| count).map_err(LogError::Disk)
                }
                _ => {
                    log.append_as_follower(&data.records, fx.cx).map(|_| data.records.len() as u64)
                }
            };
            match appended {
                Ok(bytes) => {
                    if log.config().follower_throttled.contains(data.partition, self.config.id) {
                        fx.quota.record(bytes, fx.cx.now());
                    }
                }
                Err(LogError::Disk(DiskError::WouldBlock(ticket))) => return Err(ticket),
                // The records were corrupted in transit, so fetch them again.
                Err(LogError::Corrupt | LogError::TooLarge | LogError::LargerThanSegment) => {
                    self.delay_partition(index, self.backoff(fx));
                    return Ok(());
                }
                Err(error) => {
                    if let LogError::Disk(error) = error {
                        fx.disk_error = Some(error);
                    }
                    self.remove_partition(index);
                    return Ok(());
                }
            }
        }
        let high_watermark = data.high_watermark;
        if high_watermark >= Offset::ZERO && high_watermark != log.high_watermark() {
            partition.update_follower_hw(high_watermark, log, fx.cx);
            fx.fetch_sessions.partition_changed(
                index,
                PartitionChange::HighWatermark,
                &self.config.mechanisms,
            );
        }
        let leader_start = high_watermark.min(log.log_end_offset()).min(data.log_start_offset);
        log.maybe_increment_log_start_offset(leader_start, fx.cx);
        let end = log.log_end_offset();
        let next = next_fetch_offset(log);
        if next < high_watermark {
            // The offset is negative while the follower replicates pre-existing data.
            self.lagging.insert(index, high_watermark.0 - next.0.max(0));
        } else if !self.lagging.is_empty() {
            self.lagging.remove(&index);
        }
        // The next fetch tells the leader that these records are replicated. With `flush.messages`,
        // they must be on disk first.
        self.blocked_on = log.pending_flush_ticket(end);
        self.fetch_from_log_end(index, log);
        Ok(())
    }

    /// The phase of a partition, if its leader epoch is still this one.
    fn phase_in_epoch(&self, index: PartitionIndex, epoch: LeaderEpoch) -> Option<FetchPhase> {
        let state = self.partition_states.get(&index)?;
        (state.position.leader_epoch == epoch).then_some(state.phase)
    }

    /// Handles the error code of a partition that was requested in this epoch.
    fn handle_partition_error(
        &mut self,
        index: PartitionIndex,
        code: i16,
        epoch: LeaderEpoch,
        fx: &FetcherContext<'_, '_>,
    ) {
        if code == error::FENCED_LEADER_EPOCH && self.phase_in_epoch(index, epoch).is_some() {
            self.remove_partition(index);
        } else {
            self.delay_partition(index, self.backoff(fx));
        }
    }

    /// Delays partitions that are missing from a response.
    fn delay_missing_partitions(
        &mut self,
        pending: SortedMap<PartitionIndex, LeaderEpoch>,
        fx: &FetcherContext<'_, '_>,
    ) {
        for (index, epoch) in pending {
            if self.phase_in_epoch(index, epoch).is_some() {
                self.delay_partition(index, self.backoff(fx));
            }
        }
    }
}

#[inline]
fn next_fetch_offset(log: &Log) -> Offset {
    log.old_bytes
        .as_ref()
        .and_then(|old_bytes| old_bytes.fetch_offset())
        .unwrap_or(log.log_end_offset())
}

/// Removes a partition from a request's pending set.
fn take_pending(
    pending: &mut SortedMap<PartitionIndex, LeaderEpoch>,
    index: Option<PartitionIndex>,
) -> Option<(PartitionIndex, LeaderEpoch)> {
    pending.remove_entry(&index?)
}
