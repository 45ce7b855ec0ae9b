//! The groups whose partition of `__consumer_offsets` this broker leads (`GroupCoordinator`,
//! `GroupMetadataManager`): answers the requests of their members, stores their state, and loads it
//! when the broker becomes the leader of a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::error;
use kafka_wire::id::{LeaderEpoch, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use kafka_wire::produce::ProduceRequest;
use kafka_wire::record_batch::{
    EndTransactionMarker, RecordBatchHeader, build_batch, in_transaction, read_records,
};
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response};
use m::delete_groups_response::DeletableGroupResult;
use m::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use m::leave_group_request::MemberIdentity;
use m::leave_group_response::MemberResponse;
use m::list_groups_response::ListedGroup;
use m::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use m::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use m::offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponseTopic};
use machine::{Duration, Instant, SortedMap, Ticket, defect};

use super::group_context::{AfterAppend, GroupAppend, GroupContext, GroupEffects};
use super::group_metadata::{
    DelayedRequest, GroupMetadata, GroupState, JoinRequest, MemberMetadata, text,
};
use super::group_records::{GroupRecord, OffsetAndMetadata, StoredGroup};
use super::transactional_offsets::{OffsetKey, PendingOffsets, commit_response, plain_request};
use crate::config::{GroupConfig, KafkaConfig};
use crate::coordinator::internal_topic::{PartitionReader, append_request, fits, partition_count};
use crate::event::{BrokerContext, BrokerEvent, GroupEvent};
use crate::metadata_cache::MetadataCache;
use crate::replica::{InternalSender, ReplicaManager, RequestId};
use crate::topic_names::{CONSUMER_OFFSETS, MAX_NAME_LENGTH, partition_for};

/// READ, DELETE and DESCRIBE as bits (`AclOperation`): everything that is allowed for a group
/// without an authorizer.
const ALL_GROUP_OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8;

/// What identifies a request and its client.
pub struct ClientRequest {
    pub id: RequestId,
    pub version: i16,
    pub client_id: Option<String>,
    pub client_host: Arc<str>,
}

/// An output for the broker.
#[derive(Debug)]
pub enum GroupOutput {
    Response(RequestId, Response),
    /// Append these records with this internal request.
    Append(RequestId, ProduceRequest),
}

pub struct GroupCoordinator {
    config: GroupConfig,
    release: &'static KafkaRelease,
    /// The partitions of the offsets topic that this broker leads; `None` if they are loaded.
    partitions: SortedMap<i32, Option<(PartitionReader, PartitionLoad)>>,
    /// By loaded partition.
    pending_offsets: SortedMap<i32, PendingOffsets>,
    groups: SortedMap<Arc<str>, GroupMetadata>,
    effects: GroupEffects,
    /// Appends in progress, by their internal requests.
    appends: SortedMap<RequestId, AfterAppend>,
    last_append: u64,
    next_expiration: Option<Instant>,
}

/// The state of a partition that is being read from its beginning.
#[derive(Debug, Default)]
struct PartitionLoad {
    pending_offsets: PendingOffsets,
    groups: SortedMap<String, StoredGroup>,
    offsets: SortedMap<(String, TopicPartition), OffsetAndMetadata>,
}

impl PartitionLoad {
    fn apply_batch(&mut self, header: &RecordBatchHeader, batch: &Bytes) {
        if let Some(marker) = EndTransactionMarker::read(header, batch) {
            return self
                .offsets
                .extend(self.pending_offsets.complete(header.producer_id, marker.result));
        }
        let records = read_records(batch).unwrap_or_default();
        let records = records.iter().filter_map(|(_, it)| GroupRecord::from_record(it));
        records.for_each(|record| self.apply(record, header));
    }

    fn apply(&mut self, record: GroupRecord, header: &RecordBatchHeader) {
        match record {
            GroupRecord::Offset { group, partition, value: Some(offset) } => {
                let key = (group, partition);
                if header.is_transactional() {
                    return self.pending_offsets.add(header.producer_id, key, offset);
                }
                self.pending_offsets.supersede(&key);
                self.offsets.insert(key, offset);
            }
            GroupRecord::Offset { group, partition, value: None } => {
                self.offsets.remove(&(group, partition));
            }
            GroupRecord::Group { group, value: Some(state) } => {
                self.groups.insert(group, state);
            }
            GroupRecord::Group { group, value: None } => drop(self.groups.remove(&group)),
        }
    }
}

/// Inputs from the broker.
impl GroupCoordinator {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            config: config.group.clone(),
            release: config.release,
            partitions: SortedMap::new(),
            pending_offsets: SortedMap::new(),
            groups: SortedMap::new(),
            effects: GroupEffects::default(),
            appends: SortedMap::new(),
            last_append: 0,
            next_expiration: None,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.effects.next_timeout.into_iter().chain(self.next_expiration).min()
    }

    pub fn take_outputs(&mut self, cx: &BrokerContext<'_>) -> Vec<GroupOutput> {
        if self.effects.responses.is_empty() && self.effects.appends.is_empty() {
            return Vec::new();
        }
        let responses = std::mem::take(&mut self.effects.responses).into_iter();
        let mut outputs: Vec<_> =
            responses.map(|(id, response)| GroupOutput::Response(id, response)).collect();
        for GroupAppend { partition, records, then } in std::mem::take(&mut self.effects.appends) {
            self.last_append += 1;
            let id = RequestId::internal(InternalSender::Groups, self.last_append);
            let now = cx.wall_time().as_millis();
            let records: Vec<_> = records.iter().map(|record| record.to_record(now)).collect();
            let mut batch = build_batch(&records);
            if let AfterAppend::CommitOffsets { producer: Some(producer), .. } = then {
                batch = in_transaction(&batch, producer, 0);
            }
            self.appends.insert(id, then);
            let timeout = self.config.offsets_commit_timeout;
            let mut request = append_request(CONSUMER_OFFSETS, partition, batch, timeout);
            // The coordinator learns the result of its own append also with acks=0.
            request.acks = match self.config.offsets_commit_acks {
                0 => 1,
                acks => acks,
            };
            outputs.push(GroupOutput::Append(id, request));
        }
        outputs
    }

    /// Handles a request of a group member or an admin client.
    pub fn handle_request(
        &mut self,
        client: ClientRequest,
        request: Request,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) {
        let partitions =
            partition_count(CONSUMER_OFFSETS, self.config.offsets_topic_partitions, metadata);
        let id = client.id;
        let response = match request {
            Request::JoinGroup(body) => return self.join(client, body, partitions, cx),
            Request::SyncGroup(body) => return self.sync(client, &body, partitions, cx),
            Request::OffsetCommit(body) => {
                return self.commit_offsets(client, &body, None, partitions, metadata, cx);
            }
            Request::TxnOffsetCommit(body) => {
                let id = body.producer_id.0;
                let epoch = body.producer_epoch;
                let body = plain_request(body);
                let producer = Some(ProducerIdAndEpoch { id, epoch });
                return self.commit_offsets(client, &body, producer, partitions, metadata, cx);
            }
            Request::Heartbeat(body) => self.heartbeat(&body, partitions, cx).into(),
            Request::LeaveGroup(body) => self.leave(client.version, body, partitions, cx).into(),
            Request::OffsetFetch(body) => {
                let response = self.fetch_offsets(client.version, &body, partitions);
                report_fetched(&body.group_id.0, &response, metadata, cx);
                response.into()
            }
            Request::OffsetDelete(body) => {
                self.delete_offsets(&body, partitions, metadata, cx).into()
            }
            Request::DescribeGroups(body) => self.describe_groups(&body, partitions).into(),
            Request::ListGroups(_) => self.list_groups().into(),
            Request::DeleteGroups(body) => self.delete_groups(&body, partitions, cx).into(),
            other => unreachable!("{} is answered elsewhere", other.api().name()),
        };
        self.effects.responses.push((id, response));
    }

    /// The records of an internal request are committed, or have failed with this error.
    pub fn append_completed(&mut self, id: RequestId, code: i16, cx: &mut BrokerContext<'_>) {
        match self.appends.remove(&id) {
            None | Some(AfterAppend::Nothing) => {}
            Some(AfterAppend::Assign { group, generation, assignments }) => {
                let (groups, ctx) = self.split(cx);
                if let Some(group) = groups.get_mut(&group) {
                    group.assign(generation, assignments, assignment_result(code), &mut { ctx });
                }
            }
            Some(AfterAppend::ReplaceStaticMember { group, replacement }) => {
                let (groups, ctx) = self.split(cx);
                if let Some(group) = groups.get_mut(&group) {
                    group.complete_replacement(replacement, assignment_result(code), &mut { ctx });
                }
            }
            Some(AfterAppend::CommitOffsets {
                group,
                partition,
                request,
                offsets,
                producer,
                mut response,
            }) => {
                if code == error::NONE {
                    for (name, offset) in offsets.clone() {
                        let Some(pending) = self.pending_offsets.get_mut(&partition) else { break };
                        let key = (group.to_string(), name);
                        if let Some(producer) = producer {
                            pending.add(producer.id, key, offset);
                        } else {
                            pending.supersede(&key);
                            self.store_offset(partition, key, offset, cx);
                        }
                    }
                } else {
                    let partitions = response.topics.iter_mut().flat_map(|it| &mut it.partitions);
                    for partition in partitions.filter(|it| it.error_code == error::NONE) {
                        partition.error_code = commit_error(code);
                    }
                }
                let mut results = response.topics.iter().flat_map(|it| &it.partitions);
                if producer.is_none() && results.any(|it| it.error_code == error::NONE) {
                    for (name, it) in offsets {
                        let event = GroupEvent::CommitAcknowledged(name, it.offset);
                        cx.emit(BrokerEvent::Group(group.clone(), event));
                    }
                }
                self.effects
                    .responses
                    .push((request, commit_response(response, producer.is_some())));
            }
        }
    }

    /// A marker is committed in a partition of the offsets topic (`handleTxnCompletion`).
    pub fn transaction_completed(
        &mut self,
        partition: i32,
        producer_id: i64,
        mut result: TransactionResult,
        cx: &mut BrokerContext<'_>,
    ) {
        defect!(cx, CommitsOffsetsOfAbortedTransactions => result = TransactionResult::Commit);
        let Some(pending) = self.pending_offsets.get_mut(&partition) else { return };
        for (key, offset) in pending.complete(producer_id, result) {
            self.store_offset(partition, key, offset, cx);
        }
    }

    fn store_offset(
        &mut self,
        partition: i32,
        key: OffsetKey,
        offset: OffsetAndMetadata,
        cx: &mut BrokerContext<'_>,
    ) {
        let (group, name) = key;
        let event = GroupEvent::OffsetCommitted(name.clone(), offset.offset);
        cx.emit(BrokerEvent::Group(group.as_str().into(), event));
        let new_group = || GroupMetadata::new(&group, partition);
        self.groups
            .entry(group.as_str().into())
            .or_insert_with(new_group)
            .offsets
            .insert(name, offset);
        self.schedule_expiration(cx.now());
    }

    pub fn handle_timeouts(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        if self.effects.next_timeout.is_some_and(|at| at <= now) {
            self.effects.next_timeout = None;
            let (groups, mut ctx) = self.split(cx);
            for group in groups.values_mut() {
                group.handle_timeouts(&mut ctx);
                group.next_timeout().into_iter().for_each(|at| ctx.schedule(at));
            }
            groups.retain(|_, group| !group.was_never_used());
        }
        if self.next_expiration.is_some_and(|at| at <= now) {
            self.remove_expired_groups(cx);
            let interval = self.config.offsets_retention_check_interval;
            self.next_expiration = (!self.groups.is_empty()).then(|| now + interval);
        }
    }

    fn split<'a, 'c>(
        &'a mut self,
        cx: &'a mut BrokerContext<'c>,
    ) -> (&'a mut SortedMap<Arc<str>, GroupMetadata>, GroupContext<'a, 'c>) {
        let Self { config, groups, effects, .. } = self;
        (groups, GroupContext { config, cx, effects })
    }
}

/// Partitions of the offsets topic.
impl GroupCoordinator {
    /// This broker has become the leader of a partition (`onElection`). Call [`Self::load`] next.
    pub fn leader_elected(&mut self, partition: i32) {
        let load = PartitionLoad::default();
        self.partitions.insert(partition, Some((PartitionReader::default(), load)));
    }

    /// This broker no longer leads a partition (`onResignation`).
    pub fn leader_resigned(&mut self, partition: i32, cx: &mut BrokerContext<'_>) {
        defect!(cx, KeepsGroupsAfterResigning => return);
        self.partitions.remove(&partition);
        self.pending_offsets.remove(&partition);
        let (groups, mut ctx) = self.split(cx);
        let unloaded = groups.extract_if(|_, group| group.partition == partition);
        unloaded.for_each(|(_, group)| group.unload(&mut ctx));
    }

    /// Whether a partition can be read further after this disk response.
    pub fn awaits(&self, ticket: Ticket) -> bool {
        let mut loads = self.partitions.values().flatten();
        loads.any(|(reader, _)| reader.blocked_on == Some(ticket))
    }

    /// Reads all partitions that are not loaded yet, until the disk has to be waited for.
    pub fn load(&mut self, replicas: &ReplicaManager, cx: &mut BrokerContext<'_>) {
        let is_loading =
            |(partition, load): (&i32, &Option<_>)| load.is_some().then_some(*partition);
        let loading: Vec<_> = self.partitions.iter().filter_map(is_loading).collect();
        for partition in loading {
            let Some(Some((reader, load))) = self.partitions.get_mut(&partition) else {
                unreachable!("only its own load ends the loading of a partition")
            };
            let name = TopicPartition::new(CONSUMER_OFFSETS, partition);
            let max_bytes = self.config.load_buffer_bytes;
            if reader.read(&name, max_bytes, replicas, cx, |it, batch| load.apply_batch(it, batch))
            {
                let mut load = std::mem::take(load);
                defect!(cx, LoadsNoOffsets => load.offsets.clear());
                self.partitions.insert(partition, None);
                self.finish_load(partition, load, cx);
            }
        }
    }

    fn finish_load(&mut self, partition: i32, load: PartitionLoad, cx: &mut BrokerContext<'_>) {
        self.pending_offsets.insert(partition, load.pending_offsets);
        let (groups, mut ctx) = self.split(cx);
        let mut loaded: SortedMap<String, GroupMetadata> = SortedMap::new();
        for (id, stored) in load.groups {
            let mut group = GroupMetadata::new(&id, partition);
            group.restore(stored, &mut ctx);
            loaded.insert(id, group);
        }
        for ((id, partition_of_offset), offset) in load.offsets {
            let group =
                loaded.entry(id.clone()).or_insert_with(|| GroupMetadata::new(&id, partition));
            group.offsets.insert(partition_of_offset, offset);
        }
        ctx.cx.emit(BrokerEvent::GroupsLoaded {
            partition: TopicPartition::new(CONSUMER_OFFSETS, partition),
            groups: loaded.values().map(GroupMetadata::as_loaded).collect(),
        });
        groups.extend(loaded.into_values().map(|group| (group.id.clone(), group)));
        self.schedule_expiration(cx.now());
    }

    fn schedule_expiration(&mut self, now: Instant) {
        if !self.groups.is_empty() {
            let interval = self.config.offsets_retention_check_interval;
            self.next_expiration.get_or_insert(now + interval);
        }
    }

    /// Removes expired offsets, and groups that have neither members nor offsets.
    fn remove_expired_groups(&mut self, cx: &mut BrokerContext<'_>) {
        let by_subscription = self.release.broker.expires_unsubscribed_offsets;
        // A deletion would follow the pending commit in the log, and undo it.
        let committing = self.groups.keys().filter(|id| !self.unstable_partitions(id).is_empty());
        let committing: Vec<_> = committing.cloned().collect();
        let (groups, mut ctx) = self.split(cx);
        groups.retain(|id, group| {
            if committing.contains(id) {
                return true;
            }
            let expired = group.remove_expired_offsets(by_subscription, &ctx);
            ctx.delete_records(group, expired, Removal::Expiration);
            !group.is_unused()
        });
    }

    /// A new topic with the same name must not be read from the old offsets
    /// (`handleDeletedPartitions`).
    pub fn topic_deleted(&mut self, topic: &str, cx: &mut BrokerContext<'_>) {
        defect!(cx, KeepsOffsetsOfDeletedTopic => return);
        for append in self.appends.values_mut() {
            if let AfterAppend::CommitOffsets { offsets, .. } = append {
                offsets.retain(|name, _| *name.topic != *topic);
            }
        }
        let (groups, mut ctx) = self.split(cx);
        for group in groups.values_mut() {
            let deleted = group.offsets.extract_if(|name, _| *name.topic == *topic);
            let deleted = deleted.map(|(name, _)| name).collect();
            ctx.delete_records(group, deleted, Removal::Offsets);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    Offsets,
    Group,
    /// Expired offsets, and the group if nothing is left of it.
    Expiration,
}

impl GroupContext<'_, '_> {
    /// Appends records that delete these offsets, and the group itself if it is no longer kept.
    fn delete_records(
        &mut self,
        group: &GroupMetadata,
        offsets: Vec<TopicPartition>,
        removal: Removal,
    ) {
        let have_expired = removal == Removal::Expiration;
        let is_deleted = removal == Removal::Group || have_expired && group.is_unused();
        if !offsets.is_empty() {
            let partitions = offsets.as_slice().into();
            self.emit(&group.id, GroupEvent::OffsetsRemoved { partitions, have_expired });
        }
        let id = || group.id.to_string();
        let offset = |partition| GroupRecord::Offset { group: id(), partition, value: None };
        let mut records: Vec<_> = offsets.into_iter().map(offset).collect();
        defect!(self.cx, DeletesOffsetsOnlyInMemory => records.clear());
        // A group that never had a generation was not stored.
        if is_deleted && group.generation > 0 {
            self.emit(&group.id, GroupEvent::Removed);
            records.push(GroupRecord::Group { group: id(), value: None });
        }
        if !records.is_empty() {
            self.append(group.partition, records, AfterAppend::Nothing);
        }
    }
}

/// Requests of members.
impl GroupCoordinator {
    /// Checks that this broker coordinates the group (`validateGroupStatus`). Returns the partition
    /// of the group, or the error code.
    fn find_partition(&self, group: &str, partitions: i32) -> Result<i32, i16> {
        if !fits(group) {
            return Err(error::INVALID_GROUP_ID);
        }
        let partition = partition_for(group, partitions);
        match self.partitions.get(&partition) {
            None => Err(error::NOT_COORDINATOR),
            Some(Some(_)) => Err(error::COORDINATOR_LOAD_IN_PROGRESS),
            Some(None) => Ok(partition),
        }
    }

    /// The same for requests that need a name. Only committed offsets can belong to the group ``.
    fn find_named(&self, group: &str, partitions: i32) -> Result<i32, i16> {
        match group {
            "" => Err(error::INVALID_GROUP_ID),
            group => self.find_partition(group, partitions),
        }
    }

    fn join(
        &mut self,
        client: ClientRequest,
        body: m::JoinGroupRequest,
        partitions: i32,
        cx: &mut BrokerContext<'_>,
    ) {
        let request = DelayedRequest { id: client.id, version: client.version };
        let group_id = &*body.group_id.0;
        let member_id = &*body.member_id;
        let duration = |ms: i32| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
        let session_timeout = duration(body.session_timeout_ms);
        let allowed = self.config.session_timeout_min..=self.config.session_timeout_max;
        let protocols = body.protocols.iter();
        let texts = protocols.map(|protocol| &*protocol.name).chain([
            &*body.protocol_type,
            client.client_id.as_deref().unwrap_or_default(),
            body.group_instance_id.as_deref().unwrap_or_default(),
        ]);
        let are_short = texts.into_iter().all(fits);
        let partition = match self.find_named(group_id, partitions) {
            Ok(_) if !allowed.contains(&session_timeout) => Err(error::INVALID_SESSION_TIMEOUT),
            // Kafka fails to write such texts.
            Ok(_) if !are_short => Err(error::UNKNOWN_SERVER_ERROR),
            Ok(_) if !member_id.is_empty() && !self.groups.contains_key(group_id) => {
                Err(error::UNKNOWN_MEMBER_ID)
            }
            found => found,
        };
        let now = cx.now();
        let (groups, mut ctx) = self.split(cx);
        let partition = match partition {
            Ok(partition) => partition,
            Err(code) => return ctx.fail_join(request, member_id, code),
        };
        let member = MemberMetadata {
            instance_id: body.group_instance_id.as_ref().map(ToString::to_string),
            client_id: client.client_id.unwrap_or_default(),
            client_host: format!("/{}", client.client_host),
            session_timeout,
            rebalance_timeout: match client.version {
                0 => session_timeout,
                _ => duration(body.rebalance_timeout_ms),
            },
            // Copied, because the bytes keep the whole request in memory.
            protocols: (body.protocols.iter())
                .map(|it| (it.name.to_string(), Bytes::copy_from_slice(&it.metadata)))
                .collect(),
            assignment: Bytes::new(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
            last_heartbeat: now,
        };
        let member_id = member_id.to_owned();
        let protocol_type = body.protocol_type.to_string();
        let new_group = || GroupMetadata::new(group_id, partition);
        let group = groups.entry(group_id.into()).or_insert_with(new_group);
        let session_timeout_ms = body.session_timeout_ms;
        ctx.emit(&group.id, GroupEvent::JoinReceived { request: request.id.0, session_timeout_ms });
        group.join(JoinRequest { request, member_id, protocol_type, member }, &mut ctx);
        if group.was_never_used() {
            groups.remove(group_id);
        }
        self.schedule_expiration(now);
    }

    fn sync(
        &mut self,
        client: ClientRequest,
        body: &m::SyncGroupRequest,
        partitions: i32,
        cx: &mut BrokerContext<'_>,
    ) {
        let request = DelayedRequest { id: client.id, version: client.version };
        let found = self.find_named(&body.group_id.0, partitions);
        let (groups, mut ctx) = self.split(cx);
        let code = match (found, groups.get_mut(&*body.group_id.0)) {
            (Ok(_), Some(group)) => return group.sync(request, body, &mut ctx),
            (Ok(_), None) => error::UNKNOWN_MEMBER_ID,
            // The rebalance was lost with the old coordinator, so the member has to join again.
            (Err(error::COORDINATOR_LOAD_IN_PROGRESS), _) => error::REBALANCE_IN_PROGRESS,
            (Err(code), _) => code,
        };
        ctx.respond_to_sync(request, Err(code));
    }

    fn heartbeat(
        &mut self,
        body: &m::HeartbeatRequest,
        partitions: i32,
        cx: &mut BrokerContext<'_>,
    ) -> m::HeartbeatResponse {
        let found = self.find_named(&body.group_id.0, partitions);
        let (groups, mut ctx) = self.split(cx);
        let result = match (found, groups.get_mut(&*body.group_id.0)) {
            (Ok(_), Some(group)) => group.heartbeat(body, &mut ctx).inspect(|()| {
                ctx.emit(&group.id, GroupEvent::HeartbeatAccepted(body.member_id.as_str().into()));
            }),
            (Ok(_), None) => Err(error::UNKNOWN_MEMBER_ID),
            (Err(error::COORDINATOR_LOAD_IN_PROGRESS), _) => {
                let group = body.group_id.as_str().into();
                ctx.emit(&group, GroupEvent::HeartbeatAcceptedWhileLoading);
                Ok(())
            }
            (Err(code), _) => Err(code),
        };
        m::HeartbeatResponse::default().with_error_code(code_of(result))
    }

    /// Before version 3, a request contains one member.
    fn leave(
        &mut self,
        version: i16,
        body: m::LeaveGroupRequest,
        partitions: i32,
        cx: &mut BrokerContext<'_>,
    ) -> m::LeaveGroupResponse {
        if let Err(code) = self.find_named(&body.group_id.0, partitions) {
            return m::LeaveGroupResponse::default().with_error_code(code);
        }
        let (groups, mut ctx) = self.split(cx);
        let mut group = groups.get_mut(&*body.group_id.0);
        let mut leave = |member: &MemberIdentity| match &mut group {
            Some(group) => {
                let instance = member.group_instance_id.as_deref();
                code_of(group.leave(&member.member_id, instance, &mut ctx))
            }
            None => error::UNKNOWN_MEMBER_ID,
        };
        if version < 3 {
            let code = leave(&MemberIdentity::default().with_member_id(body.member_id));
            return m::LeaveGroupResponse::default().with_error_code(code);
        }
        let members = body.members.into_iter().map(|member| {
            MemberResponse::default()
                .with_error_code(leave(&member))
                .with_member_id(member.member_id)
                .with_group_instance_id(member.group_instance_id)
        });
        m::LeaveGroupResponse::default().with_members(members.collect())
    }
}

/// Committed offsets.
impl GroupCoordinator {
    fn commit_offsets(
        &mut self,
        client: ClientRequest,
        body: &m::OffsetCommitRequest,
        producer: Option<ProducerIdAndEpoch>,
        partitions: i32,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) {
        let group_id = &*body.group_id.0;
        let now = cx.wall_time().as_millis();
        let found = self.find_partition(group_id, partitions);
        let allowed = found.and_then(|partition| {
            let (groups, mut ctx) = self.split(cx);
            match groups.get_mut(group_id) {
                _ if producer.is_some_and(|it| it.id < 0) => return Err(error::INVALID_REQUEST),
                Some(group) if producer.is_some() => group.check_transactional_commit(body)?,
                Some(group) => group.check_commit(body, &mut ctx)?,
                // A client without a group: it only stores its offsets here.
                None if body.generation_id_or_member_epoch < 0 => {}
                None => return Err(error::ILLEGAL_GENERATION),
            }
            Ok(partition)
        });
        let retention = Some(body.retention_time_ms).filter(|ms| *ms >= 0);
        let mut offsets = SortedMap::new();
        let mut topics = Vec::new();
        for topic in &body.topics {
            let committed = topic.partitions.iter().map(|commit| {
                let name = &*topic.name.0;
                let index = commit.partition_index;
                let text = commit.committed_metadata.as_deref().unwrap_or_default();
                let known = metadata.partition_metadata(name, index);
                let code = match allowed {
                    _ if known.is_none() => error::UNKNOWN_TOPIC_OR_PARTITION,
                    Err(code) => code,
                    Ok(_) if text.len() > self.config.offset_metadata_bytes_max || !fits(text) => {
                        error::OFFSET_METADATA_TOO_LARGE
                    }
                    Ok(_) => {
                        let offset = OffsetAndMetadata {
                            offset: Offset(commit.committed_offset),
                            leader_epoch: LeaderEpoch(commit.committed_leader_epoch),
                            metadata: text.to_owned(),
                            committed_at: now,
                            expires_at: retention.map(|ms| now.saturating_add(ms)),
                        };
                        offsets.insert(TopicPartition::new(name, index), offset);
                        error::NONE
                    }
                };
                OffsetCommitResponsePartition::default()
                    .with_partition_index(commit.partition_index)
                    .with_error_code(code)
            });
            let committed = committed.collect();
            topics.push(
                OffsetCommitResponseTopic::default()
                    .with_name(topic.name.clone())
                    .with_partitions(committed),
            );
        }
        let response = m::OffsetCommitResponse::default().with_topics(topics);
        match allowed {
            Ok(partition) if !offsets.is_empty() => {
                let event = GroupEvent::CommitAccepted {
                    generation: body.generation_id_or_member_epoch,
                    offsets: offsets.iter().map(|(name, it)| (name.clone(), it.offset)).collect(),
                };
                cx.emit(BrokerEvent::Group(group_id.into(), event));
                let record = |(partition, offset): (&TopicPartition, &OffsetAndMetadata)| {
                    let group = group_id.to_owned();
                    let value = Some(offset.clone());
                    GroupRecord::Offset { group, partition: partition.clone(), value }
                };
                let records = offsets.iter().map(record).collect();
                let group = group_id.into();
                let request = client.id;
                let then = AfterAppend::CommitOffsets {
                    group,
                    partition,
                    request,
                    offsets,
                    producer,
                    response,
                };
                self.effects.appends.push(GroupAppend { partition, records, then });
            }
            _ => {
                let response = commit_response(response, producer.is_some());
                self.effects.responses.push((client.id, response));
            }
        }
    }

    /// The partitions for which a group has offsets in open transactions, or is appending some.
    fn unstable_partitions<'a>(&'a self, id: &'a str) -> Vec<&'a TopicPartition> {
        let mut unstable: Vec<_> =
            self.pending_offsets.values().flat_map(|it| it.partitions_of(id)).collect();
        for append in self.appends.values() {
            if let AfterAppend::CommitOffsets { group, offsets, .. } = append
                && **group == *id
            {
                unstable.extend(offsets.keys());
            }
        }
        unstable
    }

    /// Without topics, returns all offsets of the group.
    fn fetch_offsets(
        &self,
        version: i16,
        body: &m::OffsetFetchRequest,
        partitions: i32,
    ) -> m::OffsetFetchResponse {
        let code = code_of(self.find_partition(&body.group_id.0, partitions).map(drop));
        let offsets = self.groups.get(&*body.group_id.0).map(|group| &group.offsets);
        // KIP-447: the consumer asks again until the transaction has ended.
        let unstable = body.require_stable.then(|| self.unstable_partitions(&body.group_id.0));
        let partition = |topic: &str, index: i32| {
            let is_unstable =
                unstable.iter().flatten().any(|it| it.partition == index && *it.topic == *topic);
            let code = if is_unstable { error::UNSTABLE_OFFSET_COMMIT } else { code };
            let offset = if code == error::NONE && topic.len() <= MAX_NAME_LENGTH {
                offsets.and_then(|it| it.get(&TopicPartition::new(topic, index)))
            } else {
                None
            };
            let partition = OffsetFetchResponsePartition::default()
                .with_partition_index(index)
                .with_error_code(code)
                .with_committed_offset(-1)
                .with_committed_leader_epoch(-1)
                .with_metadata(Some(text("")));
            match offset {
                None => partition,
                Some(offset) => partition
                    .with_committed_offset(offset.offset.0)
                    .with_committed_leader_epoch(offset.leader_epoch.0)
                    .with_metadata(Some(text(&offset.metadata))),
            }
        };
        let mut topics: Vec<OffsetFetchResponseTopic> = Vec::new();
        // Each only once: every repetition would add its metadata to the response.
        let mut seen: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        match &body.topics {
            // Since version 2, an error is reported once.
            _ if code != error::NONE && version >= 2 => {}
            Some(asked) => topics.extend(asked.iter().map(|topic| {
                let seen = seen.entry(topic.name.as_str()).or_default();
                let indexes = topic.partition_indexes.iter().filter(|index| seen.insert(**index));
                OffsetFetchResponseTopic::default()
                    .with_partitions(
                        indexes.map(|index| partition(&topic.name.0, *index)).collect(),
                    )
                    .with_name(topic.name.clone())
            })),
            None => {
                for TopicPartition { topic, partition: index } in
                    offsets.into_iter().flat_map(SortedMap::keys)
                {
                    if topics.last().is_none_or(|last| *last.name.0 != **topic) {
                        let name = m::TopicName(text(topic));
                        topics.push(OffsetFetchResponseTopic::default().with_name(name));
                    }
                    let last = topics.last_mut().expect("one was added");
                    last.partitions.push(partition(topic, *index));
                }
            }
        }
        m::OffsetFetchResponse::default().with_topics(topics).with_error_code(code)
    }

    /// The offsets of a topic to which the group is subscribed cannot be deleted (KIP-496).
    fn delete_offsets(
        &mut self,
        body: &m::OffsetDeleteRequest,
        partitions: i32,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> m::OffsetDeleteResponse {
        let found = self.find_named(&body.group_id.0, partitions);
        let failed = |code| m::OffsetDeleteResponse::default().with_error_code(code);
        let (groups, mut ctx) = self.split(cx);
        let group = match (found, groups.get_mut(&*body.group_id.0)) {
            (Err(code), _) => return failed(code),
            (Ok(_), None) => return failed(error::GROUP_ID_NOT_FOUND),
            (Ok(_), Some(group)) => group,
        };
        let is_consumer = group.protocol_type.as_deref() == Some("consumer");
        if group.state != GroupState::Empty && !is_consumer {
            return failed(error::NON_EMPTY_GROUP);
        }
        let unused = group.unsubscribed(body.topics.iter().map(|it| it.name.to_string()).collect());
        let mut deleted = Vec::new();
        let topics = body.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let code = if metadata.partition_metadata(&topic.name, index).is_none() {
                    error::UNKNOWN_TOPIC_OR_PARTITION
                } else if unused.contains(topic.name.as_str()) {
                    let name = TopicPartition::new(topic.name.as_str(), index);
                    deleted.extend(group.offsets.remove(&name).map(|_| name));
                    error::NONE
                } else {
                    error::GROUP_SUBSCRIBED_TO_TOPIC
                };
                let response = OffsetDeleteResponsePartition::default();
                response.with_partition_index(index).with_error_code(code)
            });
            let partitions = partitions.collect();
            OffsetDeleteResponseTopic::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions)
        });
        let response = m::OffsetDeleteResponse::default().with_topics(topics.collect());
        ctx.delete_records(group, deleted, Removal::Offsets);
        response
    }
}

/// Requests of admin clients.
impl GroupCoordinator {
    fn describe_groups(
        &self,
        body: &m::DescribeGroupsRequest,
        partitions: i32,
    ) -> m::DescribeGroupsResponse {
        // Each only once: a short request could ask for a large group a million times.
        let mut seen = BTreeSet::new();
        let groups = body.groups.iter().filter(|id| seen.insert(id.as_str())).map(|id| {
            let described = DescribedGroup::default().with_group_id(id.clone());
            let described = if body.include_authorized_operations {
                described.with_authorized_operations(ALL_GROUP_OPERATIONS)
            } else {
                described
            };
            match (self.find_partition(&id.0, partitions), self.groups.get(&*id.0)) {
                (Err(code), _) => described.with_error_code(code),
                (Ok(_), None) => described.with_group_state(text("Dead")),
                (Ok(_), Some(group)) => describe(group, described),
            }
        });
        m::DescribeGroupsResponse::default().with_groups(groups.collect())
    }

    fn list_groups(&self) -> m::ListGroupsResponse {
        let is_loading = self.partitions.values().any(Option::is_some);
        let code = if is_loading { error::COORDINATOR_LOAD_IN_PROGRESS } else { error::NONE };
        let groups = self.groups.values().map(|group| {
            ListedGroup::default()
                .with_group_id(m::GroupId(text(&group.id)))
                .with_protocol_type(text(group.protocol_type.as_deref().unwrap_or_default()))
        });
        m::ListGroupsResponse::default().with_error_code(code).with_groups(groups.collect())
    }

    fn delete_groups(
        &mut self,
        body: &m::DeleteGroupsRequest,
        partitions: i32,
        cx: &mut BrokerContext<'_>,
    ) -> m::DeleteGroupsResponse {
        let results = body.groups_names.iter().map(|id| {
            let found = self.find_partition(&id.0, partitions);
            let (groups, mut ctx) = self.split(cx);
            let code = match (found, groups.get_mut(&*id.0)) {
                (Err(code), _) => code,
                (Ok(_), None) => error::GROUP_ID_NOT_FOUND,
                (Ok(_), Some(group)) if group.state != GroupState::Empty => error::NON_EMPTY_GROUP,
                (Ok(_), Some(group)) => {
                    let offsets = std::mem::take(&mut group.offsets).into_keys().collect();
                    ctx.delete_records(group, offsets, Removal::Group);
                    groups.remove(&*id.0);
                    error::NONE
                }
            };
            DeletableGroupResult::default().with_group_id(id.clone()).with_error_code(code)
        });
        m::DeleteGroupsResponse::default().with_results(results.collect())
    }
}

/// The members' subscriptions and assignments are known only while the group is stable.
fn describe(group: &GroupMetadata, described: DescribedGroup) -> DescribedGroup {
    let is_stable = group.state == GroupState::Stable;
    let protocol = if is_stable { group.protocol_name.as_deref() } else { None };
    let members = group.members.iter().map(|(id, member)| {
        let description = DescribedGroupMember::default()
            .with_member_id(text(id))
            .with_group_instance_id(member.instance_id.as_deref().map(text))
            .with_client_id(text(&member.client_id))
            .with_client_host(text(&member.client_host));
        match protocol {
            None => description,
            Some(protocol) => description
                .with_member_metadata(member.subscription(protocol))
                .with_member_assignment(member.assignment.clone()),
        }
    });
    described
        .with_group_state(text(group.state.name()))
        .with_protocol_type(text(group.protocol_type.as_deref().unwrap_or_default()))
        .with_protocol_data(text(protocol.unwrap_or_default()))
        .with_members(members.collect())
}

/// Emits an event for each existing partition that has no error in the response.
fn report_fetched(
    group: &str,
    response: &m::OffsetFetchResponse,
    metadata: &MetadataCache,
    cx: &mut BrokerContext<'_>,
) {
    let group: Arc<str> = group.into();
    for topic in &response.topics {
        for it in topic.partitions.iter().filter(|it| it.error_code == error::NONE) {
            if metadata.partition_metadata(&topic.name, it.partition_index).is_some() {
                let name = TopicPartition::new(topic.name.as_str(), it.partition_index);
                let event = GroupEvent::OffsetFetched(name, Offset(it.committed_offset));
                cx.emit(BrokerEvent::Group(group.clone(), event));
            }
        }
    }
}

fn code_of(result: Result<(), i16>) -> i16 {
    result.err().unwrap_or(error::NONE)
}

/// The error for a commit whose records could not be appended (`storeOffsets`).
fn commit_error(code: i16) -> i16 {
    match code {
        error::UNKNOWN_TOPIC_OR_PARTITION
        | error::NOT_ENOUGH_REPLICAS
        | error::NOT_ENOUGH_REPLICAS_AFTER_APPEND => error::COORDINATOR_NOT_AVAILABLE,
        error::NOT_LEADER_FOR_PARTITION | error::KAFKA_STORAGE_ERROR => error::NOT_COORDINATOR,
        error::MESSAGE_TOO_LARGE | error::RECORD_LIST_TOO_LARGE | error::INVALID_FETCH_SIZE => {
            error::INVALID_COMMIT_OFFSET_SIZE
        }
        other => other,
    }
}

/// The same for the assignments of a generation (`storeGroup`).
fn assignment_result(code: i16) -> Result<(), i16> {
    match commit_error(code) {
        error::NONE => Ok(()),
        error::REQUEST_TIMED_OUT => Err(error::REBALANCE_IN_PROGRESS),
        error::INVALID_COMMIT_OFFSET_SIZE => Err(error::UNKNOWN_SERVER_ERROR),
        other => Err(other),
    }
}
