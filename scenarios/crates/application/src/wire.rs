//! Records the Kafka requests and responses of one process in the journal.

use std::collections::BTreeMap;

use kafka_proxy::frames::TopicNames;
use kafka_wire::id::{Offset, Uuid};
use kafka_wire::messages::{OffsetCommitRequest, OffsetCommitResponse};
use kafka_wire::produce::{ProduceRequest, ProduceResponse};
use kafka_wire::{DecodedRequest, Request, Response, error, record_batch};
use machine::Instant;
use scenario::application::Application;

use crate::ids;
use crate::journal::{Commit, Journal, Write, WriteState};

/// The ListOffsets timestamp that requests the log end offset.
const LATEST: i64 = -1;

pub struct WireReader {
    application: Application,
    process: usize,
    topics: TopicNames,
    /// The writes in each open transaction, keyed by transactional id.
    open_transactions: BTreeMap<String, Vec<WriteKey>>,
}

/// A request that is awaiting its response.
pub struct InFlightRequest {
    pub request: DecodedRequest,
    sent_at: Instant,
    writes: Vec<WriteKey>,
}

struct WriteKey {
    id: String,
    attempt: usize,
}

impl WriteKey {
    fn set_state(&self, state: WriteState, journal: &mut Journal, now: Instant) {
        journal.result_mut(&self.id).writes[self.attempt].state = state;
        if state == WriteState::Acknowledged {
            journal.complete(&self.id, now);
        }
    }
}

impl WireReader {
    pub fn new(application: Application, process: usize) -> Self {
        Self {
            application,
            process,
            topics: TopicNames::default(),
            open_transactions: BTreeMap::new(),
        }
    }

    pub fn request(
        &mut self,
        request: DecodedRequest,
        journal: &mut Journal,
        now: Instant,
    ) -> InFlightRequest {
        journal.processes[self.process].client_bugs.on_request(&request.body);
        let client = &mut journal.client;
        *client.requests.entry(request.body.api().name()).or_default() += 1;
        client.topics.extend(self.topics.of_request(&request.body).into_iter().map(str::to_owned));
        if client.library.is_none() {
            client.library = request.client_id.as_deref().map(|id| format!("client.id={id}"));
        }
        let mut writes = Vec::new();
        match &request.body {
            Request::Produce(body) => writes = self.produce(body, journal, now),
            Request::ApiVersions(body) if !body.client_software_name.is_empty() => {
                let version = &body.client_software_version;
                client.library = Some(format!("{} {version}", body.client_software_name));
            }
            Request::Fetch(body) => {
                for fetched in &body.partitions {
                    if self.is_input(&fetched.topic, fetched.topic_id) {
                        client.reads_committed = Some(body.isolation_level == 1);
                        journal.first_fetches.entry(fetched.partition).or_insert(now);
                    }
                }
            }
            Request::ListOffsets(body) => {
                let mut partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
                journal.has_asked_for_log_end |=
                    partitions.any(|partition| partition.timestamp == LATEST);
            }
            Request::JoinGroup(body) => {
                client.group = Some(body.group_id.as_str().to_owned());
                client.session_timeout_ms = Some(body.session_timeout_ms);
                client.max_poll_interval_ms = Some(body.rebalance_timeout_ms);
            }
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch == 0 => {
                client.group = Some(body.group_id.as_str().to_owned());
                client.max_poll_interval_ms = Some(body.rebalance_timeout_ms);
            }
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch < 0 => {
                self.leave(journal, now)
            }
            Request::LeaveGroup(_) => self.leave(journal, now),
            Request::OffsetCommit(body) => journal.commits_in_doubt.extend(self.commits(body, now)),
            Request::TxnOffsetCommit(body) => {
                journal.has_unfenced_commit |= body.generation_id_or_member_epoch < 0;
                let inputs =
                    body.topics.iter().filter(|topic| self.is_input(&topic.name, topic.topic_id));
                for partition in inputs.flat_map(|topic| &topic.partitions) {
                    let offset = Offset(partition.committed_offset);
                    journal.transactional_offsets.insert(partition.partition_index, offset);
                }
            }
            Request::InitProducerId(body) => {
                self.open_transactions.remove(body.transactional_id.as_ref().map_or("", |id| id));
            }
            _ => {}
        }
        InFlightRequest { request, sent_at: now, writes }
    }

    fn leave(&self, journal: &mut Journal, now: Instant) {
        let process = &mut journal.processes[self.process];
        if !process.got_sigterm {
            process.left_group_at.get_or_insert(now);
        }
    }

    fn produce(
        &self,
        request: &ProduceRequest,
        journal: &mut Journal,
        now: Instant,
    ) -> Vec<WriteKey> {
        let mut keys = Vec::new();
        let mut has_results = false;
        for data in &request.partitions {
            let topic = self.topics.resolve(&data.topic, data.topic_id);
            if !self.application.has_results_in(topic) {
                journal.has_other_output = true;
                continue;
            }
            has_results = true;
            for (header, batch) in record_batch::split_batches(&data.records).unwrap_or_default() {
                journal.client.is_idempotent = header.producer_id >= 0;
                for id in ids::of_batch(&batch, &self.application) {
                    let id = match id {
                        Ok(id) => id,
                        Err(record) => {
                            journal.problem.get_or_insert(format!(
                                "wrote a record to {topic} that has no id at the location given \
                                 by `match` ({record}). `match` can be key, value, header:NAME \
                                 or json:FIELD"
                            ));
                            continue;
                        }
                    };
                    let writes = &mut journal.result_mut(&id).writes;
                    keys.push(WriteKey { id, attempt: writes.len() });
                    writes.push(Write {
                        process: self.process,
                        at: now,
                        topic: topic.into(),
                        partition: data.partition,
                        acks: request.acks,
                        state: WriteState::Unanswered,
                    });
                }
            }
        }
        if has_results {
            journal.client.output_requests += 1;
            journal.client.acks = Some(request.acks);
            journal.client.transactional_id =
                request.transactional_id.as_deref().map(str::to_owned);
        }
        if request.acks == 0 {
            keys.iter().for_each(|key| key.set_state(WriteState::Acknowledged, journal, now));
        }
        keys
    }

    pub fn response(
        &mut self,
        call: InFlightRequest,
        response: &Response,
        journal: &mut Journal,
        now: Instant,
    ) {
        self.topics.learn(response);
        journal.processes[self.process].client_bugs.on_response(response);
        match (&call.request.body, response) {
            (Request::Produce(request), Response::Produce(body)) => {
                self.produced(request, call.writes, body, journal, now);
            }
            (Request::OffsetCommit(request), Response::OffsetCommit(body)) => {
                self.committed(request, call.sent_at, body, journal);
            }
            (Request::EndTxn(_), Response::EndTxn(body)) if body.error_code != error::NONE => {
                journal.processes[self.process].last_error = Some(("EndTxn", body.error_code));
            }
            (Request::EndTxn(request), _) => {
                let state =
                    if request.committed { WriteState::Acknowledged } else { WriteState::Aborted };
                let writes = self.open_transactions.remove(request.transactional_id.as_str());
                writes.iter().flatten().for_each(|key| key.set_state(state, journal, now));
            }
            (_, Response::Fetch(body)) => {
                for data in &body.partitions {
                    if self.is_input(&data.topic, data.topic_id) {
                        let batches =
                            record_batch::split_batches(&data.records).unwrap_or_default();
                        for (header, _) in batches {
                            let batch = (data.partition, header.base_offset);
                            journal.readers.entry(batch).or_default().push(self.process);
                            journal
                                .fetched_until
                                .insert(data.partition, Offset(header.last_offset().0 + 1));
                        }
                    }
                }
            }
            _ => {}
        }
    }

    fn produced(
        &mut self,
        request: &ProduceRequest,
        writes: Vec<WriteKey>,
        response: &ProduceResponse,
        journal: &mut Journal,
        now: Instant,
    ) {
        for key in writes {
            let write = &journal.writes_of(&key.id)[key.attempt];
            let result = response.partitions.iter().find(|entry| {
                entry.partition == write.partition
                    && self.topics.resolve(&entry.topic, entry.topic_id) == &*write.topic
            });
            let Some(result) = result else { continue };
            if result.error_code != error::NONE {
                journal.processes[self.process].last_error = Some(("Produce", result.error_code));
                key.set_state(WriteState::Refused(result.error_code), journal, now);
            } else if let Some(id) = &request.transactional_id {
                key.set_state(WriteState::InTransaction, journal, now);
                self.open_transactions.entry(id.to_string()).or_default().push(key);
            } else {
                key.set_state(WriteState::Acknowledged, journal, now);
            }
        }
    }

    fn committed(
        &self,
        request: &OffsetCommitRequest,
        sent_at: Instant,
        response: &OffsetCommitResponse,
        journal: &mut Journal,
    ) {
        let commits = self.commits(request, sent_at);
        journal.commits_in_doubt.retain(|commit| !commits.contains(commit));
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        if let Some(rejected) = results.find(|partition| partition.error_code != error::NONE) {
            journal.processes[self.process].last_error =
                Some(("OffsetCommit", rejected.error_code));
            return;
        }
        journal.commits.extend(commits);
    }

    fn commits(&self, request: &OffsetCommitRequest, sent_at: Instant) -> Vec<Commit> {
        let inputs =
            request.topics.iter().filter(|topic| self.is_input(&topic.name, topic.topic_id));
        let commits = inputs.flat_map(|topic| &topic.partitions).map(|partition| Commit {
            process: self.process,
            sent_at,
            partition: partition.partition_index,
            offset: Offset(partition.committed_offset),
        });
        commits.collect()
    }

    fn is_input(&self, name: &str, id: Uuid) -> bool {
        self.application.is_input(self.topics.resolve(name, id))
    }
}
