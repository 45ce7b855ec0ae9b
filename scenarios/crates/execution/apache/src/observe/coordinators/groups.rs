//! The group coordinator of one process: the Scala implementation before 4.0, or the Java one.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::event::GroupEvent::{self, *};
use bytes::Bytes;
use cluster::Version;
use kafka_client::event::OffsetCommit;
use kafka_client::group_error_of;
use kafka_proxy::frames::TopicNames;
use kafka_wire::id::TopicPartition;
use kafka_wire::record_batch::RecordBatchHeader;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, partition_for};
use kafka_wire::{Request, Response, error, messages as m};
use locales::{Phrase, phrase};
use machine::{Conn, Instant};

use super::group_log::{GroupLog, MEMBER_JOINED, MEMBER_LEFT};
use super::internal_log;
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;
use crate::observe::offsets::{self, GroupOffset};
use crate::observe::wire::KafkaMessage;

const JAVA_COORDINATOR_SINCE: Version = Version::exact([4, 0, 0]);

/// A broker handles one request per connection at a time, so a connection identifies a request.
pub struct GroupCoordinator {
    config: Rc<KafkaConfig>,
    /// The partitions of the offsets topic that the process has ever loaded.
    logs: BTreeMap<i32, GroupLog>,
    /// When each partition that is now loaded became so.
    loaded_at: BTreeMap<i32, Instant>,
    received_at: BTreeMap<Conn, Instant>,
    commits: BTreeMap<Conn, OffsetCommit>,
    /// When each offset was last reported as committed.
    committed_at: BTreeMap<(Arc<str>, TopicPartition), Instant>,
    joins: BTreeMap<Conn, PendingJoin>,
    join_count: u64,
    /// Keyed by group id.
    completing: BTreeMap<String, CompletingGeneration>,
    /// Events that wait for the end of the step: joins, because the request has only been read so
    /// far, and removals, because the Scala coordinator logs their cause afterwards.
    deferred: Vec<(Arc<str>, GroupEvent)>,
    /// Whether the Java coordinator is about to write the tombstones of expired offsets.
    is_expiring: bool,
}

/// A JoinGroup request that has no response yet.
struct PendingJoin {
    number: u64,
    member_id: String,
}

/// A generation that awaits its assignments.
struct CompletingGeneration {
    generation: i32,
    is_start_reported: bool,
}

/// An OffsetFetch request for one partition, and what its coordinator had done when it responded.
pub struct OffsetFetch {
    pub received_at: Instant,
    pub requires_stable: bool,
    pub loaded_at: Option<Instant>,
    pub committed_at: Option<Instant>,
}

impl OffsetFetch {
    /// A response need not reflect a commit that completed during the request.
    ///
    /// Without `require_stable`, the Java coordinator reads at its high watermark
    /// (`GroupCoordinatorService.fetchOffsets`), which may be below the commits that it has loaded.
    /// A commit of its own shows that the high watermark has passed them.
    pub fn must_return_last_commit(&self, version: Version) -> bool {
        if self.committed_at >= Some(self.received_at) {
            return false;
        }
        self.requires_stable
            || version < JAVA_COORDINATOR_SINCE
            || self.committed_at > self.loaded_at
    }
}

fn emit(group: &str, event: GroupEvent, observed: &mut Observed<'_>) {
    observed.emit(BrokerEvent::Group(group.into(), event));
}

// The methods return `None` if they cannot interpret their input.
impl GroupCoordinator {
    pub fn new(config: Rc<KafkaConfig>) -> Self {
        Self {
            config,
            logs: BTreeMap::new(),
            loaded_at: BTreeMap::new(),
            received_at: BTreeMap::new(),
            commits: BTreeMap::new(),
            committed_at: BTreeMap::new(),
            joins: BTreeMap::new(),
            join_count: 0,
            completing: BTreeMap::new(),
            deferred: Vec::new(),
            is_expiring: false,
        }
    }

    fn partition_of(&self, group: &str) -> i32 {
        partition_for(group, self.config.group.offsets_topic_partitions)
    }

    pub fn report_deferred(&mut self, observed: &mut Observed<'_>) {
        for (group, event) in self.deferred.drain(..) {
            if !matches!(event, JoinReceived { .. }) {
                self.is_expiring = false;
            }
            emit(&group, event, observed);
        }
    }

    /// Called when a JoinGroup request is answered, or its member no longer waits for a response.
    pub fn end_join(&mut self, conn: Conn, observed: &mut Observed<'_>) {
        if let Some(join) = self.joins.remove(&conn) {
            self.report_deferred(observed);
            observed.emit(BrokerEvent::JoinAnswered { request: join.number });
        }
    }

    pub fn on_append(
        &mut self,
        partition: i32,
        header: &RecordBatchHeader,
        batch: &Bytes,
        observed: &mut Observed<'_>,
    ) -> Option<()> {
        // Markers can be written before the partition is loaded.
        let Some(log) = self.logs.get_mut(&partition) else {
            return if header.is_control() { Some(()) } else { None };
        };

        for (group, mut event) in log.apply(header, batch)? {
            match &mut event {
                CommitAccepted { generation, offsets } => {
                    let requests = self.commits.values().filter(|commit| {
                        commit.group == group && commit.offsets.contains(&offsets[0])
                    });
                    *generation = requests.map(|commit| commit.generation).max().unwrap_or(-1);
                }
                MemberJoined { session_timeout_ms, .. } => {
                    let timeout = self.config.group.consumer_session_timeout;
                    *session_timeout_ms = timeout.as_millis().try_into().ok()?;
                }
                OffsetsRemoved { have_expired, .. } => *have_expired = self.is_expiring,
                _ => {}
            }

            let is_removal = matches!(event, OffsetsRemoved { .. } | Removed);
            if is_removal && self.deferred.contains(&(group.clone(), Removed)) {
                continue;
            }
            self.deferred.push((group, event));
            if !is_removal {
                self.report_deferred(observed);
            }
        }
        Some(())
    }

    pub fn on_log_line(&mut self, line: &LogLine<'_>, observed: &mut Observed<'_>) -> Option<()> {
        let has = |text| line.message.contains(text);
        let generation = || line.value_after(" generation ");
        let partition = || line.value_after::<i32>(" __consumer_offsets-");

        if has("Finished loading ") && has(CONSUMER_OFFSETS) {
            self.load(partition()?, observed)?;
        } else if has("Finished unloading ") && has(CONSUMER_OFFSETS) {
            self.loaded_at.remove(&partition()?);
        } else if let Some(group) = line.between("Preparing to rebalance group ", " in state ") {
            self.completing.remove(group);
            let reason = rebalance_reason(line.message);
            emit(group, RebalanceStarted { generation: generation()?, reason }, observed);
        } else if let Some(group) = line.between("Stabilized group ", " generation ") {
            // If an old release omits the count, the response to the group's leader provides it.
            let members = line.value_after(" with ");
            let completing = CompletingGeneration {
                generation: generation()?,
                is_start_reported: members.is_some(),
            };
            self.completing.insert(group.to_owned(), completing);
            if let Some(members) = members {
                emit(group, GenerationStarted { generation: generation()?, members }, observed);
            }
        } else if has(" is now empty") {
            let group = line.between(" Group ", " with generation ")?;
            emit(group, GenerationStarted { generation: generation()?, members: 0 }, observed);
        } else if let Some(group) = line.between(" in group ", " has failed, removing it") {
            emit(group, MemberExpired(line.between("Member ", " in group ")?.into()), observed);
        } else if has(" fenced from the group because the member session expired") {
            let member = line.between("Member ", " fenced ");
            let member = member.or_else(|| line.between("Streams member ", " fenced "))?;
            emit(line.between("[GroupId ", "] ")?, MemberExpired(member.into()), observed);
        } else if let Some(group) = line.between(" Group ", " transitioned to Dead ") {
            // The Scala coordinator forgets the group even if it cannot write the tombstones.
            let partitions = self
                .logs
                .values()
                .flat_map(GroupLog::groups)
                .filter(|stored| *stored.id == *group)
                .flat_map(|stored| stored.offsets)
                .map(|(name, _)| name)
                .collect();
            self.deferred.push((group.into(), OffsetsRemoved { partitions, have_expired: false }));
            self.deferred.push((group.into(), Removed));
        } else if has(" tombstone records while cleaning up group metadata") {
            self.is_expiring |= line.value_after::<u32>("Generated ")? > 0;
        } else if has(" expired offsets in ") && line.value_after::<u32>("Removed ")? > 0 {
            for (_, event) in &mut self.deferred {
                if let OffsetsRemoved { partitions, have_expired } = event {
                    *have_expired = !partitions.is_empty();
                }
            }
        }
        Some(())
    }

    /// Reports what the log contains. Responses show whether the coordinator has loaded all of it.
    fn load(&mut self, number: i32, observed: &mut Observed<'_>) -> Option<()> {
        let partition = TopicPartition::new(CONSUMER_OFFSETS, number);
        let mut log = GroupLog::default();
        for (header, batch) in internal_log::read(&partition, observed) {
            log.apply(&header, &batch)?;
        }
        log.marked.clear();
        let groups = log.groups().collect();
        observed.emit(BrokerEvent::GroupsLoaded { partition, groups });
        self.logs.insert(number, log);
        self.loaded_at.insert(number, observed.now);
        Some(())
    }

    pub fn on_message(
        &mut self,
        message: &KafkaMessage,
        names: &TopicNames,
        observed: &mut Observed<'_>,
    ) -> Option<()> {
        if message.response_frame.is_some() {
            return self.on_response(message, names, observed);
        }

        let conn = message.conn;
        let request = message.request()?;
        self.received_at.insert(conn, observed.now);
        if let Some(commit) = offsets::commit_of(request, names) {
            self.commits.insert(conn, commit);
        }

        if let Request::JoinGroup(body) = request {
            let member = body.member_id.as_str();
            // A member that joins again no longer waits for its earlier request.
            if !member.is_empty()
                && let Some((&earlier, _)) =
                    self.joins.iter().find(|(_, join)| join.member_id == member)
            {
                self.end_join(earlier, observed);
            }

            self.join_count += 1;
            let join = PendingJoin { number: self.join_count, member_id: member.to_owned() };
            self.joins.insert(conn, join);
            let session_timeout_ms = body.session_timeout_ms;
            let event = JoinReceived { request: self.join_count, session_timeout_ms };
            self.deferred.push((body.group_id.as_str().into(), event));
        }
        Some(())
    }

    fn on_response(
        &mut self,
        message: &KafkaMessage,
        names: &TopicNames,
        observed: &mut Observed<'_>,
    ) -> Option<()> {
        self.end_join(message.conn, observed);
        let received_at = self.received_at.remove(&message.conn)?;
        let commit = self.commits.remove(&message.conn);
        let response = message.response()?;

        match (message.request()?, response) {
            _ if group_error_of(response) != error::NONE => {}
            (Request::JoinGroup(request), Response::JoinGroup(body)) => {
                let generation = body.generation_id;
                let members = body.members.len() as u32;
                if let Some(completing) = self.completing.get_mut(request.group_id.as_str())
                    && completing.generation == generation
                    && !completing.is_start_reported
                    && members > 0
                {
                    completing.is_start_reported = true;
                    emit(&request.group_id, GenerationStarted { generation, members }, observed);
                }
            }
            (Request::SyncGroup(request), _) => {
                let group = request.group_id.as_str();
                let generation = request.generation_id;
                if let Some(completing) = self.completing.get(group)
                    && completing.generation == generation
                    && completing.is_start_reported
                {
                    self.completing.remove(group);
                    emit(group, Stable { generation }, observed);
                }
            }
            (Request::Heartbeat(request), _) => {
                let event = match self.loaded_at.get(&self.partition_of(&request.group_id)) {
                    Some(at) if *at < received_at => {
                        HeartbeatAccepted(request.member_id.as_str().into())
                    }
                    _ => HeartbeatAcceptedWhileLoading,
                };
                emit(&request.group_id, event, observed);
            }
            (Request::ConsumerGroupHeartbeat(request), _) if request.member_epoch >= 0 => {
                let member = request.member_id.as_str().into();
                emit(&request.group_id, HeartbeatAccepted(member), observed);
            }
            (Request::OffsetCommit(_), _) => {
                let OffsetCommit { group, offsets, .. } = commit?;
                for (partition, offset) in offsets {
                    let committed =
                        GroupOffset { group: group.clone(), partition: partition.clone(), offset };
                    self.report_committed(committed, observed);
                    emit(&group, CommitAcknowledged(partition, offset), observed);
                }
            }
            (Request::OffsetFetch(request), Response::OffsetFetch(body)) => {
                self.report_deferred(observed);
                for GroupOffset { group, partition, offset } in
                    offsets::fetched(request, body, names)
                {
                    let fetch = OffsetFetch {
                        received_at,
                        requires_stable: request.require_stable,
                        loaded_at: self.loaded_at.get(&self.partition_of(&group)).copied(),
                        committed_at: self
                            .committed_at
                            .get(&(group.clone(), partition.clone()))
                            .copied(),
                    };
                    if fetch.must_return_last_commit(observed.version) {
                        emit(&group, OffsetFetched(partition, offset), observed);
                    }
                }
            }
            (_, Response::WriteTxnMarkers(body)) => self.on_markers_written(body, observed),
            _ => {}
        }
        Some(())
    }

    fn on_markers_written(
        &mut self,
        body: &m::WriteTxnMarkersResponse,
        observed: &mut Observed<'_>,
    ) {
        for marker in &body.markers {
            let topics =
                marker.topics.iter().filter(|topic| topic.name.as_str() == CONSUMER_OFFSETS);
            for entry in topics.flat_map(|topic| &topic.partitions) {
                if entry.error_code == error::NONE
                    && let Some(log) = self.logs.get_mut(&entry.partition_index)
                    && let Some(offsets) = log.marked.remove(&marker.producer_id.0)
                {
                    for offset in offsets {
                        self.report_committed(offset, observed);
                    }
                }
            }
        }
    }

    fn report_committed(&mut self, committed: GroupOffset, observed: &mut Observed<'_>) {
        let GroupOffset { group, partition, offset } = committed;
        emit(&group, OffsetCommitted(partition.clone(), offset), observed);
        self.committed_at.insert((group, partition), observed.now);
    }
}

fn rebalance_reason(message: &str) -> Phrase {
    if message.contains("Adding new member") {
        MEMBER_JOINED
    } else if message.contains("LeaveGroup") {
        MEMBER_LEFT
    } else if message.contains(" expiration") {
        phrase!("rebalance-member-failed", "a member has failed")
    } else if message.contains(" storing group assignment") {
        phrase!("rebalance-store-failed", "the assignment could not be stored")
    } else {
        phrase!("rebalance-rejoin", "a member rejoins")
    }
}
