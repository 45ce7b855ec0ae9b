//! Incremental fetch sessions (KIP-227). A session caches the partitions that a follower or
//! consumer fetches, so that later requests and responses contain only changes.
//!
//! Every fetch has a session while it is processed. A non-incremental session ends with the
//! response. Each session has a queue of the partitions that may have data to return, and a fetch
//! reads only those, regardless of the session's size.

use std::collections::VecDeque;

use kafka_wire::error;
use kafka_wire::fetch::{FetchPartition, FetchRequest, ForgottenPartition};
use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::TopicName;
use machine::{Duration, Instant, SortedMap, WallTime};

use super::RequestId;
use super::hosted_partitions::{HostedPartitions, PartitionIndex};
use crate::event::BrokerContext;
use crate::mechanism::{HighWatermarkPropagation, Mechanisms};
use crate::metadata_cache::MetadataCache;

/// `max.incremental.fetch.session.cache.slots`
const CACHE_SLOTS: usize = 1_000;

/// A session that has not been used for this long may be evicted (`FetchSession.evictionMs`).
const EVICTION_AGE: Duration = Duration::from_secs(120);

/// The first key for single-request sessions. Smaller keys are incremental session ids.
const FIRST_SESSIONLESS_KEY: u64 = 1 << 32;

#[derive(Clone, Debug)]
pub(super) struct CachedPartition {
    /// Empty while this broker cannot resolve the topic id.
    pub topic_name: TopicName,
    pub partition: i32,
    /// Set once the partition exists on this broker.
    pub index: Option<PartitionIndex>,
    /// The leader epoch that the client expects, or `UNKNOWN`.
    pub leader_epoch: LeaderEpoch,
    pub fetch_offset: Offset,
    pub last_fetched_epoch: LeaderEpoch,
    /// `ZERO` if the client did not send a topic id.
    pub topic_id: Uuid,
    /// The follower's log start offset.
    pub log_start_offset: Offset,
    pub max_bytes: usize,
    /// The value that the client last received in this session, `UNKNOWN` if it must be sent.
    pub sent_high_watermark: Offset,
    pub sent_log_start_offset: Offset,
    queued: bool,
    /// Whether the client still fetches the partition.
    requested: bool,
}

#[derive(Debug)]
pub(super) struct FetchSession {
    /// The session id, or 0 for a single-request session.
    pub id: i32,
    /// The expected epoch of the next request.
    pub epoch: i32,
    /// The follower that owns the session, `NONE` for a consumer.
    pub replica_id: BrokerId,
    /// The follower's broker epoch in its last request.
    replica_epoch: BrokerEpoch,
    partitions: Vec<CachedPartition>,
    /// Partitions that may have something to return. Those that last returned records are at the
    /// end.
    queue: Vec<u32>,
    /// The time of the last fetch, at which the follower was caught up on all partitions that are
    /// not queued.
    pub last_fetch_time: WallTime,
    last_used: Instant,
    /// The session's delayed fetch, if any.
    pub delayed_fetch: Option<RequestId>,
    retry_scheduled: bool,
    partition_count: usize,
    free_entries: Vec<u32>,
    /// Whether the session's requests identify topics by id rather than by name.
    uses_topic_ids: bool,
    /// Partition entries by topic name. Only this index or the index by id is used, depending on
    /// the request version.
    by_name: SortedMap<StrBytes, SortedMap<i32, u32>>,
    by_id: SortedMap<(Uuid, i32), u32>,
}

impl CachedPartition {
    pub fn is_requested(&self) -> bool {
        self.requested
    }

    pub fn is_unresolved(&self) -> bool {
        self.topic_name.is_empty() && !self.topic_id.is_nil()
    }
}

impl FetchSession {
    fn new(id: i32, request: &FetchRequest, uses_topic_ids: bool, now: Instant) -> Self {
        Self {
            id,
            epoch: 1,
            replica_id: request.replica_id.max(BrokerId::NONE),
            replica_epoch: request.replica_epoch,
            partitions: Vec::new(),
            queue: Vec::new(),
            last_fetch_time: WallTime::default(),
            last_used: now,
            delayed_fetch: None,
            retry_scheduled: false,
            partition_count: 0,
            free_entries: Vec::new(),
            uses_topic_ids,
            by_name: SortedMap::new(),
            by_id: SortedMap::new(),
        }
    }

    pub fn is_incremental(&self) -> bool {
        self.id != 0
    }

    pub fn is_empty(&self) -> bool {
        self.partition_count == 0
    }

    pub fn partition(&self, entry: u32) -> &CachedPartition {
        &self.partitions[entry as usize]
    }

    pub fn partition_mut(&mut self, entry: u32) -> &mut CachedPartition {
        &mut self.partitions[entry as usize]
    }

    /// The partitions that may have something to return.
    pub fn queued_partitions(&self) -> impl Iterator<Item = (u32, &CachedPartition)> {
        self.queue.iter().map(|entry| (*entry, self.partition(*entry)))
    }

    /// Adds a partition or updates its position. Returns the entry if it is new.
    fn add_or_update(&mut self, requested: &FetchPartition) -> Option<u32> {
        let FetchPartition { topic, topic_id, partition, .. } = requested;
        let known = if self.uses_topic_ids {
            self.by_id.get(&(*topic_id, *partition)).copied()
        } else {
            self.by_name
                .get(&topic.0)
                .and_then(|topic_entries| topic_entries.get(partition))
                .copied()
        };
        let entry = known.unwrap_or_else(|| self.add(topic, *topic_id, *partition));
        let partition = self.partition_mut(entry);
        partition.leader_epoch = requested.current_leader_epoch;
        partition.fetch_offset = requested.fetch_offset;
        partition.last_fetched_epoch = requested.last_fetched_epoch;
        partition.log_start_offset = requested.log_start_offset;
        partition.max_bytes = usize::try_from(requested.max_bytes).unwrap_or(0);
        self.enqueue(entry);
        known.is_none().then_some(entry)
    }

    #[inline(never)]
    fn add(&mut self, topic: &TopicName, topic_id: Uuid, partition: i32) -> u32 {
        let cached = CachedPartition {
            topic_name: topic.clone(),
            partition,
            index: None,
            leader_epoch: LeaderEpoch::UNKNOWN,
            fetch_offset: Offset::ZERO,
            last_fetched_epoch: LeaderEpoch::UNKNOWN,
            topic_id,
            log_start_offset: Offset::UNKNOWN,
            max_bytes: 0,
            sent_high_watermark: Offset::UNKNOWN,
            sent_log_start_offset: Offset::UNKNOWN,
            queued: false,
            requested: true,
        };
        self.partition_count += 1;
        let entry = if let Some(entry) = self.free_entries.pop() {
            *self.partition_mut(entry) = cached;
            entry
        } else {
            self.partitions.push(cached);
            u32::try_from(self.partitions.len() - 1)
                .expect("the partition count fits in the entry index")
        };
        if self.is_incremental() && self.uses_topic_ids {
            self.by_id.insert((topic_id, partition), entry);
        } else if self.is_incremental() {
            self.by_name.entry(topic.0.clone()).or_default().insert(partition, entry);
        }
        entry
    }

    /// Removes a partition. Returns its entry.
    fn forget(&mut self, forgotten: &ForgottenPartition) -> Option<u32> {
        let ForgottenPartition { topic, topic_id, partition } = forgotten;
        let entry = if self.uses_topic_ids {
            self.by_id.remove(&(*topic_id, *partition))?
        } else {
            let topic_entries = self.by_name.get_mut(&topic.0)?;
            let entry = topic_entries.remove(partition)?;
            if topic_entries.is_empty() {
                self.by_name.remove(&topic.0);
            }
            entry
        };
        let cached = self.partition_mut(entry);
        cached.requested = false;
        // A queued entry is only reused after it has been dequeued.
        if !cached.queued {
            self.free_entries.push(entry);
        }
        self.partition_count -= 1;
        Some(entry)
    }

    /// During a migration, a follower's broker epoch changes without a restart. The new epoch must
    /// also be recorded for its idle partitions.
    fn set_replica_epoch(&mut self, epoch: BrokerEpoch) {
        if std::mem::replace(&mut self.replica_epoch, epoch) != epoch {
            (0..).take(self.partitions.len()).for_each(|entry| self.enqueue(entry));
        }
    }

    /// Resolves topic ids to names. A partition with an unknown id has an error, so it stays in the
    /// queue.
    fn resolve_topic_names(&mut self, metadata: &MetadataCache) {
        for &entry in &self.queue {
            let partition = &mut self.partitions[entry as usize];
            if partition.is_unresolved()
                && let Some(name) = metadata.topic_name(partition.topic_id)
            {
                partition.topic_name = name.clone();
            }
        }
    }

    #[inline]
    pub fn enqueue(&mut self, entry: u32) {
        if let Some(partition) = self.partitions.get_mut(entry as usize)
            && partition.requested
            && !partition.queued
        {
            partition.queued = true;
            self.queue.push(entry);
        }
    }

    #[inline]
    pub fn clear_queue(&mut self) {
        for &entry in &self.queue {
            let partition = &mut self.partitions[entry as usize];
            partition.queued = false;
            if !partition.requested {
                self.free_entries.push(entry);
            }
        }
        self.queue.clear();
    }
}

/// A session that contains a partition.
#[derive(Clone, Copy, Debug)]
struct FetchWatcher {
    session: u64,
    entry: u32,
    replica: BrokerId,
}

/// A change to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PartitionChange {
    Appended,
    HighWatermark,
    Isr,
    LogStart,
    /// This broker leads the partition in a new epoch. Fetches that expect another epoch fail when
    /// they expire, not immediately (`Partition.makeLeader`).
    LeaderEpoch,
    /// This broker no longer leads the partition, or the partition was deleted or unblocked.
    Role,
}

/// All fetch sessions of a broker (`FetchSessionCache`).
#[derive(Debug, Default)]
pub(super) struct FetchSessionCache {
    sessions: SortedMap<u64, FetchSession>,
    incremental_count: usize,
    sessionless_count: u64,
    /// The sessions that contain each partition.
    watchers: Vec<Vec<FetchWatcher>>,
    /// Sessions whose delayed fetch may now be completed.
    to_retry: VecDeque<u64>,
}

impl FetchSessionCache {
    pub fn get(&self, key: u64) -> Option<&FetchSession> {
        self.sessions.get(&key)
    }

    pub fn get_mut(&mut self, key: u64) -> Option<&mut FetchSession> {
        self.sessions.get_mut(&key)
    }

    /// Finds or creates a request's session and updates its partitions (`FetchManager.newContext`).
    /// Returns the session key or an error code. Delayed fetches that must be aborted as a result
    /// are added to `aborted`, with their error codes.
    pub fn find_or_create(
        &mut self,
        request: &FetchRequest,
        version: i16,
        partitions: &HostedPartitions,
        metadata: &MetadataCache,
        aborted: &mut Vec<(RequestId, i16)>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<u64, i16> {
        let now = cx.now();
        let replica = request.replica_id.max(BrokerId::NONE);
        let uses_topic_ids = version >= FetchRequest::TOPIC_IDS_SINCE;
        let id_key = u64::try_from(request.session_id).unwrap_or(0);
        let key = if version < 7 || request.session_epoch <= 0 {
            if version >= 7 && request.session_id > 0 {
                aborted.extend(self.close(id_key));
            }
            let is_wanted =
                version >= 7 && request.session_epoch == 0 && !request.partitions.is_empty();
            match is_wanted.then(|| self.session_to_evict(replica, now)) {
                Some(Ok(evicted)) => {
                    aborted.extend(evicted.and_then(|key| self.close(key)));
                    self.incremental_count += 1;
                    let id = self.new_session_id(cx);
                    self.insert(id as u64, FetchSession::new(id, request, uses_topic_ids, now))
                }
                Some(Err(())) | None => {
                    self.sessionless_count += 1;
                    let key = FIRST_SESSIONLESS_KEY + self.sessionless_count;
                    self.insert(key, FetchSession::new(0, request, uses_topic_ids, now))
                }
            }
        } else {
            let session = self.sessions.get_mut(&id_key).filter(|session| session.is_incremental());
            let session = session.ok_or(error::FETCH_SESSION_ID_NOT_FOUND)?;
            if session.epoch != request.session_epoch {
                return Err(error::INVALID_FETCH_SESSION_EPOCH);
            }
            if session.uses_topic_ids != uses_topic_ids {
                return Err(error::FETCH_SESSION_TOPIC_ID_ERROR);
            }
            session.epoch = session.epoch.checked_add(1).unwrap_or(1);
            session.last_used = now;
            session.set_replica_epoch(request.replica_epoch);
            let delayed = session.delayed_fetch.take();
            aborted.extend(delayed.map(|id| (id, error::INVALID_FETCH_SESSION_EPOCH)));
            id_key
        };
        for forgotten in &request.forgotten {
            let session = self.sessions.get_mut(&key).expect("the request's session exists");
            if let Some(entry) = session.forget(forgotten) {
                let index = session.partition_mut(entry).index.take();
                self.unwatch(key, entry, index);
            }
        }
        for requested in &request.partitions {
            let session = self.sessions.get_mut(&key).expect("the request's session exists");
            let Some(entry) = session.add_or_update(requested) else { continue };
            let name = if uses_topic_ids {
                metadata.topic_name(requested.topic_id)
            } else {
                Some(&requested.topic)
            };
            if let Some(index) =
                name.and_then(|name| partitions.index_of(name, requested.partition))
            {
                self.watch(key, entry, index);
            }
        }
        if uses_topic_ids {
            let session = self.sessions.get_mut(&key).expect("the request's session exists");
            session.resolve_topic_names(metadata);
        }
        Ok(key)
    }

    fn insert(&mut self, key: u64, session: FetchSession) -> u64 {
        self.sessions.insert(key, session);
        key
    }

    fn new_session_id(&self, cx: &mut BrokerContext<'_>) -> i32 {
        loop {
            let drawn = cx.rng("fetch-session").between(1, i32::MAX as u64 - 1);
            if !self.sessions.contains_key(&drawn) {
                return i32::try_from(drawn).unwrap_or(1);
            }
        }
    }

    /// Selects a session to evict in favour of a new one. This is the same follower's previous
    /// session or, if the cache is full, an idle session or (only for a follower) a consumer's
    /// session. Returns `Ok(None)` if there is room, and an error if no session can be evicted.
    #[inline(never)]
    fn session_to_evict(&self, replica: BrokerId, now: Instant) -> Result<Option<u64>, ()> {
        let incremental = || self.sessions.iter().filter(|(_, session)| session.is_incremental());
        let mut own =
            incremental().filter(|(_, session)| replica.is_some() && session.replica_id == replica);
        if let Some((key, _)) = own.next() {
            return Ok(Some(*key));
        }
        if self.incremental_count < CACHE_SLOTS {
            return Ok(None);
        }
        let oldest = incremental().min_by_key(|(_, session)| session.last_used);
        let unused =
            oldest.filter(|(_, session)| now.duration_since(session.last_used) > EVICTION_AGE);
        let of_consumers = || incremental().filter(|(_, session)| !session.replica_id.is_some());
        let smallest = || of_consumers().min_by_key(|(_, session)| session.partition_count);
        let evicted = unused.or_else(|| replica.is_some().then(smallest).flatten());
        evicted.map(|(key, _)| Some(*key)).ok_or(())
    }

    /// Closes a session. Returns its delayed fetch with the error code.
    pub fn close(&mut self, key: u64) -> Option<(RequestId, i16)> {
        let session = self.sessions.remove(&key)?;
        self.incremental_count -= usize::from(session.is_incremental());
        for (entry, partition) in (0..).zip(&session.partitions) {
            self.unwatch(key, entry, partition.index);
        }
        session.delayed_fetch.map(|id| (id, error::FETCH_SESSION_ID_NOT_FOUND))
    }

    // -- watched partitions

    /// Subscribes a session to changes to this partition.
    pub fn watch(&mut self, key: u64, entry: u32, index: PartitionIndex) {
        let Some(session) = self.sessions.get_mut(&key) else { return };
        session.partition_mut(entry).index = Some(index);
        let watcher = FetchWatcher { session: key, entry, replica: session.replica_id };
        if self.watchers.len() <= index.as_usize() {
            self.watchers.resize(index.as_usize() + 1, Vec::new());
        }
        self.watchers[index.as_usize()].push(watcher);
    }

    fn unwatch(&mut self, key: u64, entry: u32, index: Option<PartitionIndex>) {
        if let Some(watchers) = index.and_then(|index| self.watchers.get_mut(index.as_usize())) {
            watchers.retain(|watcher| (watcher.session, watcher.entry) != (key, entry));
        }
    }

    fn watchers_of(&self, index: PartitionIndex) -> &[FetchWatcher] {
        self.watchers.get(index.as_usize()).map_or(&[], Vec::as_slice)
    }

    /// The delayed fetches that contain this partition, with their sessions.
    pub fn delayed_fetches_of(&self, index: PartitionIndex) -> Vec<(u64, RequestId)> {
        let delayed = |watcher: &FetchWatcher| {
            Some((watcher.session, self.sessions.get(&watcher.session)?.delayed_fetch?))
        };
        self.watchers_of(index).iter().filter_map(delayed).collect()
    }

    pub fn watches(&self, key: u64, index: PartitionIndex) -> bool {
        self.watchers_of(index).iter().any(|watcher| watcher.session == key)
    }

    /// The followers whose last fetch did not read this partition because it had nothing new, each
    /// with the time of that fetch.
    pub fn idle_followers(
        &self,
        index: PartitionIndex,
    ) -> impl Iterator<Item = (BrokerId, WallTime)> {
        self.watchers_of(index).iter().filter_map(|watcher| {
            let session = self.sessions.get(&watcher.session)?;
            let is_idle = watcher.replica.is_some() && !session.partition(watcher.entry).queued;
            is_idle.then_some((watcher.replica, session.last_fetch_time))
        })
    }

    /// Queues a changed partition in the sessions that contain it, and schedules their delayed
    /// fetches.
    pub fn partition_changed(
        &mut self,
        index: PartitionIndex,
        change: PartitionChange,
        mechanisms: &Mechanisms,
    ) {
        let Some(watchers) = self.watchers.get(index.as_usize()) else { return };
        for watcher in watchers {
            let Some(session) = self.sessions.get_mut(&watcher.session) else { continue };
            let is_follower = watcher.replica.is_some();
            let may_complete = match change {
                PartitionChange::Appended => is_follower,
                PartitionChange::HighWatermark => {
                    !is_follower
                        || mechanisms.high_watermark_propagation
                            == HighWatermarkPropagation::Immediate
                }
                PartitionChange::Isr | PartitionChange::LogStart | PartitionChange::LeaderEpoch => {
                    false
                }
                PartitionChange::Role => true,
            };
            if may_complete || change != PartitionChange::Appended {
                session.enqueue(watcher.entry);
            }
            if may_complete && session.delayed_fetch.is_some() && !session.retry_scheduled {
                session.retry_scheduled = true;
                self.to_retry.push_back(watcher.session);
            }
        }
    }

    // -- delayed fetches

    /// Schedules another attempt to complete the delayed fetch of a session.
    pub fn schedule_retry(&mut self, key: u64) {
        self.to_retry.push_back(key);
    }

    pub fn has_retries(&self) -> bool {
        !self.to_retry.is_empty()
    }

    /// The next session whose delayed fetch may now be completed.
    #[inline]
    pub fn next_to_retry(&mut self) -> Option<u64> {
        let key = self.to_retry.pop_front()?;
        if let Some(session) = self.sessions.get_mut(&key) {
            session.retry_scheduled = false;
        }
        Some(key)
    }
}
