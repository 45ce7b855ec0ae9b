//! Derives the [`RaftEvent`]s of one process. The log, the voter set and the election state come
//! from files, and votes from the wire. The role and the high watermark exist only in memory, so
//! they come from log lines. Kafka logs a new high watermark before it notifies listeners or
//! responds to fetches, so the history has every commit before any node acts on it.

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::codec::Codec;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::quorum::{METADATA_TOPIC, QuorumApi, QuorumRequestHeader, RaftVoterResponse};
use kafka_wire::{Api, Request, Response, error};
use kraft::raft::messages::{VoteRequest, VoteResponse};
use kraft::raft::{
    ElectionState, EncodedBatch, QUORUM_STATE_FILE, RaftConfig, RaftEvent, RaftRole, RaftSnapshot,
    RecoveredReplica, ReplicaKey, partition_dir, read_voters,
};
use machine::{DiskContents, Duration, WallTime};
use process::Activity;

use super::metadata_log::MetadataLogCopy;
use super::unreadable::{Unreadable, number_after};
use crate::observe::log_line::LogLine;
use crate::observe::observer::{Observed, read_from};
use crate::observe::wire::KafkaMessage;

/// How the names of the `EpochState` classes start.
const ROLES: [(&str, RaftRole); 7] = [
    ("Unattached", RaftRole::Unattached),
    // Kafka 3.9 merged this state into `Unattached`.
    ("Voted", RaftRole::Unattached),
    ("Prospective", RaftRole::Prospective),
    ("Candidate", RaftRole::Candidate),
    ("Leader", RaftRole::Leader),
    ("Follower", RaftRole::Follower),
    ("Resigned", RaftRole::Resigned),
];

pub struct ReplicaObserver {
    config: RaftConfig,
    dir: Arc<str>,
    directory_id: Uuid,
    log: MetadataLogCopy,
    /// `None` until the process has recovered its log.
    role: Option<RaftRole>,
    /// The last state that the process wrote to `quorum-state`.
    election: ElectionState,
    /// The highest reading of the wall clock since the last transition.
    latest_wall_time: WallTime,
    is_timer_stalled: bool,
    /// The offsets of new voter sets that the process has stored, but has not yet logged as read.
    unread_voters: Vec<Offset>,
    events: Vec<RaftEvent>,
}

impl ReplicaObserver {
    pub fn new(config: RaftConfig) -> Self {
        Self {
            dir: cluster::LogDirs::normalise(&partition_dir(&config)).into(),
            config,
            directory_id: Uuid::ZERO,
            log: MetadataLogCopy::default(),
            role: None,
            election: ElectionState::default(),
            latest_wall_time: WallTime::from_micros(0),
            is_timer_stalled: false,
            unread_voters: Vec::new(),
            events: Vec::new(),
        }
    }

    pub fn log(&self) -> &MetadataLogCopy {
        &self.log
    }

    pub fn take_events(&mut self) -> Vec<RaftEvent> {
        std::mem::take(&mut self.events)
    }

    pub fn on_activity(
        &mut self,
        activity: &Activity,
        observed: &Observed<'_>,
    ) -> Result<(), Unreadable> {
        match activity {
            _ if self.role.is_none() => {}
            Activity::Wrote { path, .. } if self.is_segment(path) => {
                for batch in self.log.unread_batches(path, observed.disk)? {
                    self.append(path, batch);
                }
            }
            Activity::Synced { path, length } if self.is_segment(path) => {
                let is_durable = self.log.synced(path, *length);
                if is_durable {
                    self.events.push(RaftEvent::Flushed);
                }
            }
            Activity::Truncated { path, length } if self.is_segment(path) => {
                self.truncate(path, *length);
            }
            Activity::Removed { path } | Activity::Renamed { from: path, .. }
                if self.is_segment(path) =>
            {
                self.truncate(path, 0);
            }
            Activity::Renamed { to, .. } => self.file_completed(to, observed.disk)?,
            Activity::Idle => self.check_clock(observed.wall_time),
            _ => {}
        }
        Ok(())
    }

    fn file_name<'a>(&self, path: &'a str) -> Option<&'a str> {
        path.strip_prefix(&*self.dir)?.strip_prefix('/')
    }

    fn is_segment(&self, path: &str) -> bool {
        self.file_name(path).is_some_and(|name| name.ends_with(".log"))
    }

    fn append(&mut self, segment: &str, batch: EncodedBatch) {
        let is_leader = self.role == Some(RaftRole::Leader);
        let crc = batch.header.crc;
        self.events.push(if is_leader {
            RaftEvent::AppendedAsLeader { batch: Box::new(batch.decode()), crc }
        } else {
            RaftEvent::AppendedAsFollower { end: batch.end(), crc }
        });
        let change = read_voters(&batch).map(|(offset, _)| (offset, self.log.voters()));
        self.log.append(segment, batch);
        if let Some((offset, before)) = change {
            let is_new = before != self.log.voters();
            if is_new {
                self.unread_voters.push(offset);
            }
            let is_own_change = is_leader && before.is_some() && is_new;
            self.report_voters(if is_own_change { Some(offset) } else { None });
        }
    }

    fn truncate(&mut self, segment: &str, length: u64) {
        let before = self.log.end();
        self.log.truncate(segment, length);
        if self.log.end() != before {
            self.events.push(RaftEvent::Truncated { end: self.log.end() });
            self.report_voters(None);
        }
    }

    /// Kafka writes snapshots and the election state to temporary files, which it then renames.
    fn file_completed(&mut self, path: &str, disk: &dyn DiskContents) -> Result<(), Unreadable> {
        let Some(name) = self.file_name(path) else { return Ok(()) };
        if name == QUORUM_STATE_FILE {
            let election = ElectionState::from_json(&read_from(disk, path, 0));
            self.election = election.ok_or_else(|| Unreadable::File(path.to_owned()))?;
        } else if let Some(id) = RaftSnapshot::id_of(name) {
            let is_fetched = id > self.log.end();
            let voters = self.log.voters();
            self.log.add_snapshot(id, path, disk)?;
            if is_fetched {
                if self.log.voters().is_some_and(|new| Some(new) != voters) {
                    self.unread_voters.push(Offset(id.offset.0 - 1));
                }
                self.events.push(RaftEvent::SnapshotFetched(id));
                self.report_voters(None);
            } else {
                self.events.push(RaftEvent::SnapshotCreated(id));
            }
        }
        Ok(())
    }

    fn voters(&self) -> Box<[ReplicaKey]> {
        let configured = self.config.quorum.voters.iter();
        let configured = configured.map(|(id, _)| ReplicaKey { id: *id, directory_id: Uuid::ZERO });
        self.log.voters().unwrap_or_else(|| configured.collect())
    }

    fn report_voters(&mut self, appended_at: Option<Offset>) {
        self.events.push(RaftEvent::VotersChanged { voters: self.voters(), appended_at });
    }

    /// Kafka's `Timer` stands still until the wall clock has returned to its highest reading.
    fn check_clock(&mut self, now: WallTime) {
        self.latest_wall_time = self.latest_wall_time.max(now);
        let stall = Duration::from_micros(self.latest_wall_time.as_micros() - now.as_micros());
        let is_stalled = stall > self.config.quorum.election_backoff_max;
        if self.is_timer_stalled != is_stalled {
            self.is_timer_stalled = is_stalled;
            self.events.push(RaftEvent::TimerStalled(if is_stalled { Some(stall) } else { None }));
        }
    }

    pub fn on_log_line(
        &mut self,
        line: &LogLine<'_>,
        observed: &Observed<'_>,
    ) -> Result<(), Unreadable> {
        let text = line.message;
        let offset_after = |marker| number_after(text, marker).map(Offset);
        let event = if text.contains("Incremented log start") && text.contains(METADATA_TOPIC) {
            RaftEvent::LogStartMoved(offset_after("offset to ")?)
        } else if text.contains("invalid offset during recovery") && text.contains(METADATA_TOPIC) {
            self.events.push(RaftEvent::RecoveryDeletedLog);
            return Ok(());
        } else if !line.logger.starts_with("org.apache.kafka.raft.") {
            return Ok(());
        } else if text.contains("Latest set of voters is") {
            self.unread_voters.retain(|offset| !text.ends_with(&format!("at offset {offset}")));
            return Ok(());
        } else if let Some((_, state)) = text.split_once("Completed transition to ") {
            self.transition(state, observed)?
        } else if text.contains("Leader high watermark updated") {
            RaftEvent::HighWatermarkMoved(offset_after("offset=")?)
        } else if text.contains("Follower high watermark updated") {
            RaftEvent::HighWatermarkMoved(offset_after("updated to ")?)
        } else if text.contains("Did not receive fetch request from the majority") {
            RaftEvent::CheckQuorumFailed
        } else {
            return Ok(());
        };

        // The Raft thread reads appended records before it does either of these.
        if let RaftEvent::HighWatermarkMoved(_) | RaftEvent::Transitioned { .. } = event {
            self.events.extend(self.unread_voters.drain(..).map(RaftEvent::VotersSkipped));
        }
        if self.role.is_some() && event != RaftEvent::HighWatermarkMoved(Offset::ZERO) {
            self.events.push(event);
        }
        Ok(())
    }

    fn transition(
        &mut self,
        state: &str,
        observed: &Observed<'_>,
    ) -> Result<RaftEvent, Unreadable> {
        let role = ROLES.into_iter().find(|(name, _)| state.starts_with(name));
        let (_, role) = role.ok_or_else(|| Unreadable::Line(state.to_owned()))?;
        if self.role.replace(role).is_none() {
            self.recover(observed.disk)?;
        }
        self.latest_wall_time = observed.wall_time;
        // A vote or leader that was stored in another epoch does not apply to this one.
        let epoch = LeaderEpoch(number_after(state, "epoch=")?);
        let election = Box::new(if self.election.epoch == epoch {
            self.election
        } else {
            ElectionState { epoch, ..ElectionState::default() }
        });
        let key = ReplicaKey { id: self.config.node_id, directory_id: self.directory_id };
        let is_voter =
            self.config.is_controller && self.voters().iter().any(|voter| voter.matches(key));
        Ok(RaftEvent::Transitioned { role, election, is_voter })
    }

    fn recover(&mut self, disk: &dyn DiskContents) -> Result<(), Unreadable> {
        let path = format!("{}/meta.properties", machine::parent_dir(&self.dir));
        let properties = read_from(disk, &path, 0);
        let properties = String::from_utf8_lossy(&properties);
        let id = properties.lines().find_map(|line| line.strip_prefix("directory.id="));
        self.directory_id = match id {
            Some(id) => Uuid::parse(id).ok_or(Unreadable::File(path))?,
            None => Uuid::ZERO,
        };

        self.file_completed(&format!("{}/{QUORUM_STATE_FILE}", self.dir), disk)?;
        let snapshots = self.log.load(&self.dir, disk)?;
        self.events.push(RaftEvent::Recovered(Box::new(RecoveredReplica {
            directory_id: self.directory_id,
            election: self.election,
            log_end: self.log.end(),
            snapshots,
        })));
        self.report_voters(None);

        // This is an assumption: a controller starts a sync after every append, and the end of a
        // sync that outlives its process is not observable.
        if self.config.is_controller {
            self.events.push(RaftEvent::Flushed);
        }
        Ok(())
    }

    /// Handles a request to this controller, or its response.
    pub fn on_message(&mut self, message: &KafkaMessage) -> Result<(), Unreadable> {
        let Some(mut response) = message.response_frame.as_ref() else { return Ok(()) };
        let mut request = message.request_frame();
        if message.api() == Some(Api::Envelope)
            && let Some(Request::Envelope(envelope)) = message.request()
            && let Some(Response::Envelope(result)) = message.response()
            && let (error::NONE, Some(content)) = (result.error_code, &result.response_data)
        {
            request = &envelope.request_data;
            response = content;
        }
        let apis = [QuorumApi::Vote, QuorumApi::AddRaftVoter, QuorumApi::RemoveRaftVoter];
        match apis.into_iter().find(|api| request.starts_with(&(*api as i16).to_be_bytes())) {
            Some(api) => self.responded(api, request, response).ok_or(Unreadable::Message("Raft")),
            None => Ok(()),
        }
    }

    /// Returns `None` if a frame cannot be decoded.
    fn responded(&mut self, api: QuorumApi, request: &Bytes, response: &Bytes) -> Option<()> {
        let (header, mut request) = QuorumRequestHeader::read(api, request.clone())?;
        let mut response = header.read_response(response.clone())?;
        if api != QuorumApi::Vote {
            // `AckWhenCommitted` is the last field since version 1, followed by no tagged fields.
            let is_immediate = api == QuorumApi::AddRaftVoter
                && header.version > 0
                && request.bytes.ends_with(&[0, 0]);
            if RaftVoterResponse::read(&mut response)?.error_code == error::NONE && !is_immediate {
                self.events.push(RaftEvent::VoterChangeAcknowledged);
            }
        } else if let Some(result) = VoteResponse::read(&mut response)?.partition.0
            && result.vote_granted
        {
            // `VoteRequest` has only the versions since Kafka 3.9.
            if header.version == 0 {
                let _cluster_id: Option<String> = Codec::read(&mut request)?;
                // Two array lengths, the topic with its length, and the partition number.
                request.skip(2 + 1 + METADATA_TOPIC.len() + 4)?;
                let epoch = LeaderEpoch::read(&mut request)?;
                let candidate = BrokerId::read(&mut request)?;
                self.events.push(RaftEvent::VoteGranted { candidate, epoch });
                return Some(());
            }
            let vote = VoteRequest::read(&mut request)?.partition.0?;
            let candidate = vote.replica_id;
            let epoch = vote.replica_epoch;
            self.events.push(if vote.pre_vote {
                RaftEvent::PreVoteGranted { candidate, epoch }
            } else {
                RaftEvent::VoteGranted { candidate, epoch }
            });
        }
        Some(())
    }
}
