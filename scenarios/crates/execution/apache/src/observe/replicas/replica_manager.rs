//! The replicas of one broker process. Routes file operations, log messages and requests to them.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use broker::config::KafkaConfig;
use broker::event::{BrokerEvent, CheckpointKind};
use cluster::{LogDirs, Version};
use kafka_wire::id::{ControllerEpoch, LeaderEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::messages::{LeaderAndIsrRequest, WriteTxnMarkersResponse};
use kafka_wire::produce::{ProduceRequest, ProduceResponse};
use kafka_wire::record_batch::RecordBatchHeader;
use kafka_wire::topic_names::is_internal;
use kafka_wire::{Api, Request, Response, error};
use machine::{DiskContents, parent_dir};
use process::Activity;

use super::batches::BatchSplitter;
use super::configs::LoggedConfigs;
use super::files;
use super::loader::LogLoader;
use super::log::Log;
use super::partition::{ACKS_ALL, Partition, RequestedState};
use crate::observe::log_line::LogLine;
use crate::observe::observer::{Observed, log_dirs};
use crate::observe::text::{split_context, value_after};
use crate::observe::wire::KafkaMessage;

/// Earlier releases log only that a new follower starts to fetch.
const FOLLOWERS_LOGGED_SINCE: Version = Version::exact([2, 6, 0]);

pub struct ReplicaManager {
    config: Rc<KafkaConfig>,
    dirs: LogDirs,
    /// `None` once the logs are loaded.
    loader: Option<LogLoader>,
    partitions: BTreeMap<TopicPartition, Partition>,
    /// The last transaction marker that was committed for each producer ID, until it is
    /// acknowledged. It replaces any marker whose request failed.
    committed_markers: BTreeMap<(TopicPartition, i64), CommittedMarker>,
    requested_states: BTreeMap<(TopicPartition, LeaderEpoch), RequestedState>,
    topic_ids: BTreeMap<Arc<str>, Uuid>,
    configs: LoggedConfigs,
}

struct CommittedMarker {
    offset: Offset,
    /// Whether its replica has been deleted, although the broker may have a new one by now.
    is_deleted: bool,
}

impl ReplicaManager {
    /// `previous` belongs to the node's previous process.
    pub fn new(config: Rc<KafkaConfig>, previous: Option<Self>, disk: &dyn DiskContents) -> Self {
        // In ZooKeeper mode, a broker does not log the configs that it reads during startup.
        let configs = match previous {
            Some(previous) if config.roles.is_none() => previous.configs,
            _ => LoggedConfigs::default(),
        };
        let dirs = log_dirs(&config);
        Self {
            loader: Some(LogLoader::new(&dirs, disk)),
            dirs,
            config,
            partitions: BTreeMap::new(),
            committed_markers: BTreeMap::new(),
            requested_states: BTreeMap::new(),
            topic_ids: BTreeMap::new(),
            configs,
        }
    }

    // -- files

    pub fn on_activity(
        &mut self,
        activity: &Activity,
        splitter: &mut BatchSplitter,
        cx: &mut Observed<'_>,
    ) {
        match activity {
            Activity::Wrote { path, bytes, .. } => {
                let Some((name, _)) = self.segment(path) else { return };
                let written = self.partitions.get_mut(&name).and_then(|partition| {
                    partition.log.segment_written(bytes, partition.is_leader, splitter, cx)
                });
                if written.is_none() {
                    cx.gaps.push(format!("cannot interpret a write to {path}"));
                }
            }
            Activity::Created { path } if self.loader.is_none() => {
                let Some((name, base)) = self.segment(path) else { return };
                let log = Log::new(parent_dir(parent_dir(path)), name.clone());
                log.check_is_only_copy(&self.dirs, cx);
                if !self.partitions.contains_key(&name) {
                    log.report_location(&self.dirs, false, cx);
                }
                let new = Partition::new(log, Uuid::ZERO);
                self.partitions.entry(name).or_insert(new).log.segment_created(base, cx);
            }
            Activity::Truncated { path, .. } | Activity::Removed { path } => self.shrunk(path, cx),
            Activity::Renamed { from, to } if from.ends_with(files::FUTURE_SUFFIX) => {
                self.future_log_renamed(to, cx)
            }
            Activity::Renamed { from, to } => {
                self.shrunk(from, cx);
                let kind = match self.relative(to) {
                    Some(files::HIGH_WATERMARKS) => CheckpointKind::HighWatermark,
                    Some(files::RECOVERY_POINTS) => CheckpointKind::RecoveryPoint,
                    Some(files::LOG_START_OFFSETS) => CheckpointKind::LogStart,
                    _ => return,
                };
                let mut offsets = files::checkpoint(cx.disk, to);
                if self.dirs.data.len() > 1 {
                    // A checkpoint also lists the directory's future logs.
                    offsets.retain(|(name, _)| self.has_log_in(name, parent_dir(to)));
                }
                if self.loader.is_none() {
                    cx.emit(BrokerEvent::Checkpointed { kind, offsets: offsets.into() });
                }
            }
            Activity::Idle => {
                for partition in self.partitions.values_mut() {
                    partition.report_waits(cx);
                }
            }
            _ => {}
        }
    }

    /// A future log is ignored until it replaces the replica's log, whose end it must have reached.
    fn future_log_renamed(&mut self, to: &str, cx: &mut Observed<'_>) {
        // The log of a cancelled move is renamed for deletion.
        let Some(Ok(name)) = self.relative(to).map(str::parse::<TopicPartition>) else { return };
        match self.partitions.get_mut(&name) {
            Some(Partition { log, .. }) if files::log_end(cx.disk, to) == Some(log.end) => {
                log.dir = to.to_owned();
                log.report_location(&self.dirs, false, cx);
            }
            _ => cx.gaps.push(format!("{to} does not end where the log that it replaces did")),
        }
    }

    fn has_log_in(&self, name: &TopicPartition, log_dir: &str) -> bool {
        self.partitions.get(name).is_some_and(|partition| partition.log.is_in(log_dir))
    }

    /// Called when a file or directory is shortened, renamed or removed.
    fn shrunk(&mut self, path: &str, cx: &mut Observed<'_>) {
        if let Some((name, _)) = self.segment(path)
            && let Some(partition) = self.partitions.get_mut(&name)
        {
            partition.log.segment_shrunk(cx);
        } else if let Some(Ok(partition)) = self.relative(path).map(str::parse)
            && self.has_log_in(&partition, parent_dir(path))
        {
            self.partitions.remove(&partition);
            for ((name, _), marker) in &mut self.committed_markers {
                marker.is_deleted |= *name == partition;
            }
            cx.emit(BrokerEvent::ReplicaStopped { partition, deleted: true });
        }
    }

    fn relative<'a>(&self, path: &'a str) -> Option<&'a str> {
        self.dirs.data.iter().find_map(|dir| path.strip_prefix(dir.as_str())?.strip_prefix('/'))
    }

    /// The partition and the base offset of a segment file.
    fn segment(&self, path: &str) -> Option<(TopicPartition, Offset)> {
        let (dir, file) = self.relative(path)?.split_once('/')?;
        let base = files::segment_base(file)?;
        let name: TopicPartition = dir.parse().ok()?;
        // The KRaft observer follows the metadata log.
        if *name.topic == *files::METADATA_TOPIC {
            return None;
        }
        Some((name, base))
    }

    // -- log messages

    pub fn on_log_line(
        &mut self,
        class: &str,
        line: &LogLine<'_>,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        let (context, text) = split_context(line.message);
        let starts = |prefix| text.starts_with(prefix);

        match class {
            "Log" | "LogManager" if starts("Completed load of") => {
                if let Some(loader) = &mut self.loader {
                    loader.log_loaded(line.message)?;
                }
            }
            "LogManager"
                if starts("Logs loading complete")
                    || starts("Loaded") && text.contains(" logs in ") =>
            {
                self.partitions = self.loader.take()?.finish(&self.dirs, cx);
                self.report_configs(|_| true, cx)?;
            }
            "LogManager" if starts("Created log for") => {
                let created: TopicPartition = value_after(text, "partition ")?;
                self.configs.replace(Some(&created.topic), text);
                self.report_configs(|name| *name == created, cx)?;
            }
            "Log" | "UnifiedLog" if !starts("Reading") => self.on_unified_log_line(line, cx)?,
            "Partition" if !text.contains(" starts at ") => {
                if let Some(partition) = self.partitions.get_mut(&value_after(context, " ")?) {
                    partition.on_log_message(text, cx)?;
                }
            }
            _ if class == "Partition" || line.logger == "state.change.logger" => {
                self.on_state_change(text, cx)?;
            }
            "ReplicaFetcherManager"
                if cx.version < FOLLOWERS_LOGGED_SINCE && starts("Added fetcher") =>
            {
                // Map(orders-0 -> (offset=0, leaderEpoch=0), orders-1 -> ...)
                for entry in text.split_once("Map(")?.1.split("), ") {
                    let epoch = LeaderEpoch(value_after(entry, "leaderEpoch=")?);
                    self.role_changed(value_after(entry, "")?, epoch, "Follower", cx)?;
                }
            }
            "ProducerStateManager" if starts("Loading producer state from snapshot") => {
                let partition = value_after(context, "partition=")?;
                let offset = Offset(text.rsplit('/').next()?.split('.').next()?.parse().ok()?);
                if let Some(loader) = &mut self.loader {
                    loader.snapshots.insert(partition, offset);
                } else if let Some(Partition { log, .. }) = self.partitions.get(&partition) {
                    let snapshot = Some(offset);
                    cx.emit(BrokerEvent::ProducerStateLoaded {
                        partition,
                        snapshot,
                        log_start: log.start,
                    });
                }
            }
            "LogCleaner" | "Cleaner" if text.contains("Swapping in cleaned segment") => {
                let dir = LogDirs::normalise(&value_after::<String>(text, "Log(dir=")?);
                let first = Offset(value_after(text, "baseOffset=")?);
                let last = Offset(value_after(text.rsplit("baseOffset").next()?, "=")?);
                self.partitions
                    .get(&self.relative(&dir)?.parse().ok()?)?
                    .log
                    .cleaned(first, last, cx);
            }
            "DynamicConfigPublisher"
            | "BrokerMetadataPublisher"
            | "ZkConfigManager"
            | "DynamicConfigManager" => {
                let topic: Option<String> = value_after(text, "Updating topic ")
                    .or_else(|| value_after(text, "entityPath: topics/"));
                if topic.is_some()
                    || starts("Updating cluster")
                    || text.contains("brokers/<default>")
                {
                    self.configs.replace(topic.as_deref(), text);
                    self.report_configs(
                        |name| topic.as_deref().is_none_or(|topic| *topic == *name.topic),
                        cx,
                    )?;
                }
            }
            "ReplicationQuotaManager" if text.contains("Quota violated") => {
                self.quota_exceeded(text.to_lowercase().starts_with("leader"), cx);
            }
            _ => {}
        }
        Some(())
    }

    fn on_unified_log_line(&mut self, line: &LogLine<'_>, cx: &mut Observed<'_>) -> Option<()> {
        let (context, text) = split_context(line.message);
        let Some(name) = value_after(context, "partition=") else { return Some(()) };
        let Some(partition) = self.partitions.get_mut(&name) else { return Some(()) };
        // A future log differs from the replica's log only in its directory.
        if self.dirs.data.len() > 1
            && !partition.log.is_in(&LogDirs::normalise(context.split_once("dir=")?.1))
        {
            return Some(());
        }
        if text.starts_with("Appended message set") {
            partition.unblock(cx);
            // The append was attributed to the replica's role, so the thread must fit that role.
            return (partition.is_leader != line.thread.contains("ReplicaFetcherThread"))
                .then_some(());
        }
        if text.starts_with("Truncating to") && text.contains("has no effect") {
            partition.truncation_had_no_effect(cx);
        }
        let before = partition.log.high_watermark;
        partition.log.on_log_message(text, partition.is_leader, cx)?;
        if partition.is_leader && is_internal(&name.topic) {
            partition.coordinator_writes_committed(before, cx);
        }
        let Log { pending_markers, high_watermark, .. } = &mut partition.log;
        for (producer_id, offset) in pending_markers.extract_if(.., |(_, at)| at < high_watermark) {
            let marker = CommittedMarker { offset, is_deleted: false };
            self.committed_markers.insert((name.clone(), producer_id), marker);
        }
        Some(())
    }

    fn on_state_change(&mut self, text: &str, cx: &mut Observed<'_>) -> Option<()> {
        // The second message is for a new replica of an existing topic.
        if text.starts_with("Creating new partition") || text.starts_with("Expected partition") {
            let name: TopicPartition = value_after(text, "partition ")?;
            let id = text.split_once("topic id ")?.1.split(['.', ' ']).next()?;
            self.topic_ids.insert(name.topic, Uuid::parse(id)?);
        } else if let Some(epoch) = value_after(text, " starts at leader epoch ") {
            let name = text.split(' ').find_map(|word| word.parse().ok())?;
            self.role_changed(name, LeaderEpoch(epoch), text, cx)?;
        } else if text.contains("since it is already the leader with") {
            self.partitions.get_mut(&value_after(text, " for ")?)?.remained_leader(text, cx)?;
        }
        Some(())
    }

    fn role_changed(
        &mut self,
        name: TopicPartition,
        epoch: LeaderEpoch,
        text: &str,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        let partition = self.partitions.get_mut(&name).filter(|known| known.log.is_traced)?;
        if let Some(id) = self.topic_ids.get(&name.topic) {
            partition.topic_id = *id;
        }
        let requested = self.requested_states.get(&(name, epoch));
        if text.split(' ').next() == Some("Follower") {
            partition.became_follower(epoch, text, requested, cx)
        } else {
            partition.became_leader(epoch, text, requested, cx)
        }
    }

    fn report_configs(
        &mut self,
        is_affected: impl Fn(&TopicPartition) -> bool,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        for (name, partition) in self.partitions.iter_mut().filter(|(name, _)| is_affected(name)) {
            let config = Arc::new(self.configs.of(&name.topic, &self.config.topic_defaults)?);
            partition.config = config.clone();
            cx.emit(BrokerEvent::LogConfigured { partition: name.clone(), config });
        }
        Some(())
    }

    /// Kafka does not log which replica it throttles, so this reports all that the quota covers.
    fn quota_exceeded(&self, as_leader: bool, cx: &mut Observed<'_>) {
        for (name, partition) in &self.partitions {
            let (throttled, followers) = if as_leader {
                (&partition.config.leader_throttled, partition.out_of_sync_followers())
            } else {
                (&partition.config.follower_throttled, vec![self.config.id])
            };
            if partition.is_leader == as_leader
                && throttled.contains(name.partition, self.config.id)
            {
                for follower in followers {
                    cx.emit(BrokerEvent::ReplicationThrottled {
                        partition: name.clone(),
                        follower,
                    });
                }
            }
        }
    }

    // -- requests that the broker serves

    pub fn on_message(&mut self, message: &KafkaMessage, cx: &mut Observed<'_>) -> Option<()> {
        if !message.is_server {
            return Some(());
        }

        let is_response = message.response_frame.is_some();
        match message.api() {
            Some(Api::LeaderAndIsr) if !is_response => {
                let Request::LeaderAndIsr(request) = message.request()? else { return None };
                self.leader_and_isr_received(request);
            }
            Some(Api::Produce) if is_response => {
                let Request::Produce(request) = message.request()? else { return None };
                let Response::Produce(response) = message.response()? else { return None };
                self.produce_answered(request, response, cx)?;
            }
            Some(Api::WriteTxnMarkers) if is_response => {
                let Response::WriteTxnMarkers(response) = message.response()? else { return None };
                self.markers_answered(response, cx);
            }
            Some(Api::Fetch) if is_response && self.config.selects_replicas_by_rack => {
                let Some(Response::Fetch(response)) = message.response() else { return Some(()) };
                for data in response.partitions.iter() {
                    let Some(follower) = data.preferred_read_replica else { continue };
                    let partition = self.name_of(&data.topic, data.topic_id, data.partition)?;
                    cx.emit(BrokerEvent::ReadReplicaSelected { partition, follower });
                }
            }
            _ => {}
        }
        Some(())
    }

    fn leader_and_isr_received(&mut self, request: &LeaderAndIsrRequest) {
        for topic in &request.topic_states {
            self.topic_ids.insert(topic.topic_name.as_str().into(), topic.topic_id);
            for state in &topic.partition_states {
                let name = TopicPartition::new(topic.topic_name.as_str(), state.partition_index);
                let requested = RequestedState {
                    controller_epoch: ControllerEpoch(state.controller_epoch),
                    leader: state.leader,
                    isr: state.isr[..].into(),
                    replica_count: state.replicas.len() as u32,
                    partition_epoch: state.partition_epoch,
                };
                self.requested_states.insert((name, LeaderEpoch(state.leader_epoch)), requested);
            }
        }
    }

    fn produce_answered(
        &self,
        request: &ProduceRequest,
        response: &ProduceResponse,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        for ack in response.partitions.iter().filter(|ack| ack.error_code == error::NONE) {
            let key = (&ack.topic, ack.topic_id, ack.partition);
            let sent = request
                .partitions
                .iter()
                .find(|sent| (&sent.topic, sent.topic_id, sent.partition) == key)?;
            let mut header = RecordBatchHeader::read(&sent.records).ok()?;
            header.base_offset = ack.base_offset;
            let name = self.name_of(&ack.topic, ack.topic_id, ack.partition)?;
            let replica = self.partitions.get(&name);
            acknowledged(name, replica, ack.base_offset, header.last_offset(), request.acks, cx);
        }
        Some(())
    }

    fn markers_answered(&mut self, response: &WriteTxnMarkersResponse, cx: &mut Observed<'_>) {
        for marker in &response.markers {
            for topic in &marker.topics {
                for ack in topic.partitions.iter().filter(|ack| ack.error_code == error::NONE) {
                    let name = TopicPartition::new(topic.name.as_str(), ack.partition_index);
                    let key = (name, marker.producer_id.0);
                    if let Some(((name, _), marker)) = self.committed_markers.remove_entry(&key) {
                        let replica = self.partitions.get(&name).filter(|_| !marker.is_deleted);
                        acknowledged(name, replica, marker.offset, marker.offset, ACKS_ALL, cx);
                    }
                }
            }
        }
    }

    fn name_of(&self, topic: &str, id: Uuid, partition: i32) -> Option<TopicPartition> {
        if id.is_nil() {
            return Some(TopicPartition::new(topic, partition));
        }
        let (topic, _) = self.topic_ids.iter().find(|(_, known)| **known == id)?;
        Some(TopicPartition::new(topic.clone(), partition))
    }
}

/// `replica` is `None` if it was deleted while the response waited for another partition.
fn acknowledged(
    partition: TopicPartition,
    replica: Option<&Partition>,
    base: Offset,
    last: Offset,
    acks: i16,
    cx: &mut Observed<'_>,
) {
    if let Some(replica) = replica {
        return replica.acknowledged(base, last, acks, cx);
    }
    let epoch = LeaderEpoch::UNKNOWN;
    cx.emit(BrokerEvent::ProduceAcknowledged { partition, epoch, base, last, acks, in_sync: 0 });
}
