//! Records the Kafka requests and responses of one process in the journal.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use kafka_proxy::frames::TopicNames;
use kafka_wire::fetch::{FetchRequest, FetchResponse};
use kafka_wire::id::{Offset, TopicPartition, Uuid};
use kafka_wire::messages::{OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest};
use kafka_wire::produce::{ProduceRequest, ProduceResponse};
use kafka_wire::{DecodedRequest, Request, Response, error, record_batch};
use machine::{Duration, Instant};
use report::activity::Operation;

use crate::journal::{Commit, Journal, Write, WriteState};
use crate::request_storm::StormDetector;
use crate::results::{ResultItem, Sink, describe};
use crate::setup::RunSetup;

/// The ListOffsets timestamp that requests the log end offset.
const LATEST: i64 = -1;
const READ_COMMITTED: i8 = 1;
const ACKS_ALL: i16 = -1;
/// The time without progress after which the application counts as idle.
const IDLE_AFTER: Duration = Duration::from_secs(1);

pub struct WireReader {
    setup: Rc<RunSetup>,
    process: usize,
    topics: TopicNames,
    pub storms: StormDetector,
    /// The writes in each open transaction, keyed by transactional id.
    open_transactions: BTreeMap<String, Vec<SentRecord>>,
    /// The ids in the first record of each idempotent batch.
    sequences: BTreeMap<BatchIdentity, Vec<String>>,
}

/// What a broker compares to recognise a retried batch.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BatchIdentity {
    topic: String,
    partition: i32,
    producer_id: i64,
    producer_epoch: i16,
    base_sequence: i32,
}

/// A request that is awaiting its response.
pub struct InFlightRequest {
    pub request: DecodedRequest,
    sent_at: Instant,
    writes: Vec<SentRecord>,
}

/// A record that the application has sent.
struct SentRecord {
    result: ResultItem,
    /// For each id in the record, the index of this attempt in the journal.
    attempts: Vec<usize>,
}

impl SentRecord {
    fn set_state(&self, state: WriteState, journal: &mut Journal, now: Instant) {
        assert_eq!(self.attempts.len(), self.result.ids.len(), "each id has one attempt");
        for (id, attempt) in self.result.ids.iter().zip(&self.attempts) {
            journal.result_mut(id).writes[*attempt].state = state;
        }
        if state == WriteState::Acknowledged {
            journal.complete(self.result.clone(), now);
        }
    }
}

/// Counts a commit as progress if it is the highest for its group and partition.
fn note_commit(
    group: &str,
    partition: &TopicPartition,
    offset: Offset,
    journal: &mut Journal,
    now: Instant,
) {
    journal.consumption.add_group(group, &partition.topic, now);
    let key = (group.to_owned(), partition.clone());
    if journal.consumption.highest_commits.get(&key) < Some(&offset) {
        journal.consumption.highest_commits.insert(key, offset);
        journal.last_progress_at = now;
    }
}

impl WireReader {
    pub fn new(setup: Rc<RunSetup>, process: usize) -> Self {
        Self {
            setup,
            process,
            topics: TopicNames::default(),
            storms: StormDetector::default(),
            open_transactions: BTreeMap::new(),
            sequences: BTreeMap::new(),
        }
    }

    /// Records a request. Pass the result to [`Self::response`] when its response arrives.
    pub fn request(
        &mut self,
        request: DecodedRequest,
        journal: &mut Journal,
        now: Instant,
    ) -> InFlightRequest {
        journal.processes[self.process].client_bugs.on_request(&request.body);
        self.update_profile(&request, journal, now);
        self.log_request(&request.body, journal, now);

        let client = &mut journal.client;
        let mut writes = Vec::new();
        match &request.body {
            Request::Produce(body) => writes = self.produce(body, journal, now),
            Request::ApiVersions(body) if !body.client_software_name.is_empty() => {
                let version = &body.client_software_version;
                client.library = Some(format!("{} {version}", body.client_software_name));
            }
            Request::Fetch(body) => self.fetch(body, journal, now),
            Request::ListOffsets(body) => {
                for topic in &body.topics {
                    if topic.partitions.iter().any(|partition| partition.timestamp == LATEST) {
                        journal.consumption.log_end_requests.insert(topic.name.as_str().to_owned());
                    }
                }
            }
            Request::OffsetFetch(body) => self.offset_fetch(body, journal, now),
            Request::JoinGroup(body) => {
                client.groups.insert(body.group_id.as_str().to_owned());
                client.session_timeout_ms =
                    client.session_timeout_ms.max(Some(body.session_timeout_ms));
                client.max_poll_interval_ms =
                    client.max_poll_interval_ms.max(Some(body.rebalance_timeout_ms));
            }
            // A member joins with epoch 0, and leaves with a negative epoch (KIP-848).
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch == 0 => {
                client.groups.insert(body.group_id.as_str().to_owned());
                client.max_poll_interval_ms =
                    client.max_poll_interval_ms.max(Some(body.rebalance_timeout_ms));
            }
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch < 0 => {
                self.leave(journal, now)
            }
            Request::LeaveGroup(_) => self.leave(journal, now),
            Request::CreateTopics(body) => {
                client
                    .created_topics
                    .extend(body.topics.iter().map(|topic| topic.name.as_str().to_owned()));
            }
            Request::OffsetCommit(body) => {
                for commit in self.commits(body, now) {
                    note_commit(&commit.group, &commit.partition, commit.offset, journal, now);
                    // The commit may take effect even if its response never arrives.
                    journal.consumption.commits_in_doubt.push(commit);
                }
            }
            Request::TxnOffsetCommit(body) => {
                journal.consumption.has_unfenced_commit |= body.generation_id_or_member_epoch < 0;
                for topic in &body.topics {
                    let Some(name) = self.input_topic(&topic.name, topic.topic_id) else {
                        continue;
                    };
                    for entry in &topic.partitions {
                        let partition = TopicPartition::new(name, entry.partition_index);
                        let offset = Offset(entry.committed_offset);
                        note_commit(body.group_id.as_str(), &partition, offset, journal, now);
                        journal.consumption.transactional_offsets.insert(partition, offset);
                    }
                }
            }
            Request::InitProducerId(body) => {
                // Initializing a producer aborts the open transaction of its transactional id.
                self.open_transactions.remove(body.transactional_id.as_ref().map_or("", |id| id));
            }
            _ => {}
        }
        InFlightRequest { request, sent_at: now, writes }
    }

    fn log_request(&self, request: &Request, journal: &mut Journal, now: Instant) {
        if matches!(request, Request::Produce(_)) {
            for topic in BTreeSet::from_iter(self.topics.of_request(request)) {
                let operation = Operation::Produce(topic.to_owned());
                journal.requests.entry(operation).or_default().push((self.process, now));
            }
            return;
        }
        let sent = journal.requests.entry(Operation::Request(request.api().name())).or_default();
        if sent.is_empty() || matches!(request, Request::OffsetCommit(_)) {
            sent.push((self.process, now));
        }
    }

    /// Counts a request, and notes its topics and client id.
    fn update_profile(&self, request: &DecodedRequest, journal: &mut Journal, now: Instant) {
        let client = &mut journal.client;
        *client.requests.entry(request.body.api().name()).or_default() += 1;

        // `busy_requests` follows `requests` only while the application is working, which leaves
        // out the idle polling at the end.
        let is_busy = journal.last_id == 0 || now < journal.last_progress_at + IDLE_AFTER;
        let name = request.body.api().name();
        let busy = client.busy_requests.entry(name).or_insert(1);
        if is_busy && journal.stopped_at.is_none() {
            *busy = client.requests[name];
        }

        client.topics.extend(self.topics.of_request(&request.body).into_iter().map(str::to_owned));
        if client.library.is_none() {
            client.library = request.client_id.as_deref().map(|id| format!("client.id={id}"));
        }
    }

    /// Records which topics a group consumes. Since version 8, a request has a list of groups.
    fn offset_fetch(&self, request: &OffsetFetchRequest, journal: &mut Journal, now: Instant) {
        for topic in request.topics.iter().flatten() {
            journal.consumption.add_group(request.group_id.as_str(), topic.name.as_str(), now);
        }
        for group in &request.groups {
            for topic in group.topics.iter().flatten() {
                let name = self.topics.resolve(&topic.name, topic.topic_id);
                journal.consumption.add_group(group.group_id.as_str(), name, now);
            }
        }
    }

    /// Records the positions from which the process reads.
    fn fetch(&self, request: &FetchRequest, journal: &mut Journal, now: Instant) {
        for fetched in &request.partitions {
            if let Some(topic) = self.input_topic(&fetched.topic, fetched.topic_id) {
                let partition = TopicPartition::new(topic, fetched.partition);
                journal.client.reads_committed = Some(request.isolation_level == READ_COMMITTED);
                journal.consumption.first_fetches.entry(partition.clone()).or_insert(now);
                journal
                    .consumption
                    .last_fetches
                    .insert(partition, (self.process, fetched.fetch_offset));
            } else {
                journal
                    .consumption
                    .other_inputs
                    .insert(self.topics.resolve(&fetched.topic, fetched.topic_id).to_owned());
            }
        }
    }

    /// Records that the process leaves its group, unless it was asked to shut down.
    fn leave(&self, journal: &mut Journal, now: Instant) {
        let process = &mut journal.processes[self.process];
        if !process.got_sigterm {
            process.left_group_at.get_or_insert(now);
        }
    }

    /// Records an attempt to write each id in the request, and returns the verified sinks' records.
    fn produce(
        &mut self,
        request: &ProduceRequest,
        journal: &mut Journal,
        now: Instant,
    ) -> Vec<SentRecord> {
        let mut records = Vec::new();
        let application = &self.setup.application;
        let mut topics = BTreeSet::new();
        for data in &request.partitions {
            let topic = self.topics.resolve(&data.topic, data.topic_id);
            let partition = data.partition;
            let sink = Sink::Topic(topic.to_owned());
            if !sink.is_verified(application) {
                journal.has_other_storage = true;
                journal.unverified_sinks.insert(sink);
                continue;
            }

            topics.insert(topic);
            for (header, batch) in record_batch::split_batches(&data.records).unwrap_or_default() {
                journal.client.is_idempotent = header.producer_id >= 0;
                let results = ResultItem::of_batch(
                    &batch,
                    topic,
                    partition,
                    application,
                    &self.setup.decoder(),
                    journal.last_id,
                );

                // A retry has the same records. Other records with the same identity would be
                // discarded as duplicates.
                let mut reused_sequence = None;
                if header.producer_id >= 0
                    && let Some(first) = results.first()
                {
                    let identity = BatchIdentity {
                        topic: topic.to_owned(),
                        partition,
                        producer_id: header.producer_id,
                        producer_epoch: header.producer_epoch,
                        base_sequence: header.base_sequence,
                    };
                    if *self.sequences.entry(identity).or_insert(first.ids.clone()) != first.ids {
                        reused_sequence = Some(header.base_sequence);
                    }
                }

                for result in results {
                    if result.ids.is_empty() && !application.has_input() {
                        journal.problem.get_or_insert(format!(
                            "wrote a record to {topic} that has no id at the location given by \
                             `match` ({}). `match` can be key, value, header:NAME or json:FIELD",
                            describe(&result.fields())
                        ));
                    }
                    let mut attempts = Vec::with_capacity(result.ids.len());
                    for id in &result.ids {
                        let writes = &mut journal.result_mut(id).writes;
                        attempts.push(writes.len());
                        writes.push(Write {
                            process: self.process,
                            at: now,
                            topic: topic.into(),
                            partition,
                            acks: request.acks,
                            reused_sequence,
                            state: WriteState::Unanswered,
                        });
                    }
                    records.push(SentRecord { attempts, result });
                }
            }
        }

        for topic in topics {
            *journal.client.output_requests.entry(topic.to_owned()).or_default() += 1;
            // The profile shows acks=all only if every producer uses it.
            if matches!(journal.client.acks, None | Some(ACKS_ALL)) {
                journal.client.acks = Some(request.acks);
            }
            journal.client.transactional_id =
                request.transactional_id.as_deref().map(str::to_owned);
        }

        if request.acks == 0 {
            // There will be no response, so the producer considers the records delivered.
            for record in &records {
                record.set_state(WriteState::Acknowledged, journal, now);
            }
        }
        records
    }

    /// Records the outcome of a request.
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
                for record in writes.unwrap_or_default() {
                    record.set_state(state, journal, now);
                }
            }
            (_, Response::Fetch(body)) => self.fetched(body, journal, now),
            _ => {}
        }
    }

    /// Records the input batches that the process has received.
    fn fetched(&self, response: &FetchResponse, journal: &mut Journal, now: Instant) {
        for data in &response.partitions {
            let Some(topic) = self.input_topic(&data.topic, data.topic_id) else { continue };
            let partition = TopicPartition::new(topic, data.partition);
            let batches = record_batch::split_batches(&data.records).unwrap_or_default();
            for (header, _) in batches {
                let batch = (partition.clone(), header.base_offset);
                journal.consumption.readers.entry(batch).or_default().push(self.process);
                if journal.consumption.fetched_until.get(&partition) < Some(&header.next_offset()) {
                    journal
                        .consumption
                        .fetched_until
                        .insert(partition.clone(), header.next_offset());
                    journal.last_progress_at = now;
                }
            }
        }
    }

    /// Updates each write with its partition's result. A transactional write then awaits EndTxn.
    fn produced(
        &mut self,
        request: &ProduceRequest,
        writes: Vec<SentRecord>,
        response: &ProduceResponse,
        journal: &mut Journal,
        now: Instant,
    ) {
        for record in writes {
            let topic = record.result.sink.to_string();
            let result = response.partitions.iter().find(|entry| {
                entry.partition == record.result.partition
                    && self.topics.resolve(&entry.topic, entry.topic_id) == topic
            });
            let Some(result) = result else { continue };

            if result.error_code != error::NONE {
                journal.processes[self.process].last_error = Some(("Produce", result.error_code));
                record.set_state(WriteState::Refused(result.error_code), journal, now);
            } else if let Some(id) = &request.transactional_id {
                record.set_state(WriteState::InTransaction, journal, now);
                self.open_transactions.entry(id.to_string()).or_default().push(record);
            } else {
                record.set_state(WriteState::Acknowledged, journal, now);
            }
        }
    }

    /// Settles the commits of a request. They count only if no partition was rejected.
    fn committed(
        &self,
        request: &OffsetCommitRequest,
        sent_at: Instant,
        response: &OffsetCommitResponse,
        journal: &mut Journal,
    ) {
        let commits = self.commits(request, sent_at);
        journal.consumption.commits_in_doubt.retain(|commit| !commits.contains(commit));

        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        if let Some(rejected) = results.find(|partition| partition.error_code != error::NONE) {
            journal.processes[self.process].last_error =
                Some(("OffsetCommit", rejected.error_code));
            return;
        }
        journal.consumption.commits.extend(commits);
    }

    /// The offsets that a request commits for the input topics.
    fn commits(&self, request: &OffsetCommitRequest, sent_at: Instant) -> Vec<Commit> {
        let mut commits = Vec::new();
        for topic in &request.topics {
            let Some(name) = self.input_topic(&topic.name, topic.topic_id) else { continue };
            commits.extend(topic.partitions.iter().map(|partition| Commit {
                process: self.process,
                sent_at,
                group: request.group_id.as_str().to_owned(),
                partition: TopicPartition::new(name, partition.partition_index),
                offset: Offset(partition.committed_offset),
            }));
        }
        commits
    }

    /// The name of a topic, if it is an input.
    fn input_topic<'a>(&'a self, name: &'a str, id: Uuid) -> Option<&'a str> {
        let name = self.topics.resolve(name, id);
        if self.setup.application.is_input(name) { Some(name) } else { None }
    }
}
