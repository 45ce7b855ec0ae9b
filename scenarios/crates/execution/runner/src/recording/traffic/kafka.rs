//! Decodes and classifies Kafka requests and responses, including those of KRaft.

use bytes::Bytes;
use kafka_proxy::connection_decoder::ConnectionDecoder;
use kafka_proxy::frames;
use kafka_wire::codec::{Codec, Reader};
use kafka_wire::quorum::QuorumApi;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response, error, record_batch};
use kraft::raft::messages as raft;
use report::traffic::{MessageKind, Purpose};

use super::meaning::{Decoder, Meaning, Side};
use crate::recording::client_connection::Header;

/// Creates a decoder for one connection. `is_from_broker` is set if a broker opened the connection.
pub(super) fn decoder(release: &'static KafkaRelease, is_from_broker: bool) -> Box<dyn Decoder> {
    Box::new(KafkaPort {
        release,
        is_from_broker,
        decoder: ConnectionDecoder::default(),
        last_fetch: None,
    })
}

struct KafkaPort {
    release: &'static KafkaRelease,
    is_from_broker: bool,
    decoder: ConnectionDecoder<(Header, Meaning)>,
    /// The offset of the last fetch. A fetch for the same offset only shows that its sender is
    /// alive.
    last_fetch: Option<i64>,
}

impl Decoder for KafkaPort {
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning> {
        let mut meanings = Vec::new();
        match sender {
            Side::Client => {
                self.decoder.push_from_client(bytes);
                while let Ok(Some(frame)) = self.decoder.next_request() {
                    if let Some(meaning) = self.request(frame) {
                        meanings.push(meaning);
                    }
                }
            }
            Side::Server => {
                self.decoder.push_from_server(bytes);
                while let Some((frame, note)) = self.decoder.next_response() {
                    if let Some((header, request)) = note {
                        meanings.push(self.response(frame, header, request));
                    }
                }
            }
        }
        meanings
    }
}

impl KafkaPort {
    fn request(&mut self, frame: Bytes) -> Option<Meaning> {
        if let Some((header, mut body)) = raft::read_request(frame.clone())
            && let Some(meaning) = self.raft_request(header.api, &mut body)
        {
            let note = (Header::Raft(header), meaning.clone());
            self.decoder.expect_response(Some(header.correlation_id), note);
            return Some(meaning);
        }
        let request = frames::decode_request(&frame)?;
        let meaning = self.kafka_request(&request.body);
        let header = Header::Kafka(request.body.api(), request.version);
        if frames::expects_response(&request.body) {
            self.decoder.expect_response(Some(request.correlation_id), (header, meaning.clone()));
        }
        Some(meaning)
    }

    fn response(&self, frame: Bytes, header: Header, request: Meaning) -> Meaning {
        let answer = match header {
            Header::Raft(header) => header
                .read_response(frame)
                .and_then(|mut body| self.raft_response(header.api, &request, &mut body)),
            Header::Kafka(api, version) => kafka_wire::decode_response(frame, api, version)
                .ok()
                .map(|body| self.kafka_response(&request, &body)),
        };
        answer.unwrap_or_else(|| request.answer(MessageKind::Answer))
    }

    /// Returns `None` if the request is not for the metadata log.
    fn raft_request(&mut self, api: QuorumApi, body: &mut Reader) -> Option<Meaning> {
        Some(match api {
            QuorumApi::Vote => {
                let vote = raft::VoteRequest::read(body)?.partition.0?;
                let kind =
                    if vote.pre_vote { MessageKind::AskPreVote } else { MessageKind::AskVote };
                Meaning::new(kind, Purpose::Votes, "Vote").with_number(vote.replica_epoch.0)
            }
            QuorumApi::BeginQuorumEpoch => {
                let epoch = raft::BeginQuorumEpochRequest::read(body)?.partition.0?.leader_epoch;
                Meaning::new(MessageKind::NewLeader, Purpose::Votes, "BeginQuorumEpoch")
                    .with_number(epoch.0)
            }
            QuorumApi::EndQuorumEpoch => {
                Meaning::new(MessageKind::Resign, Purpose::Votes, "EndQuorumEpoch")
            }
            QuorumApi::Fetch => {
                let offset = raft::RaftFetchRequest::read(body)?.partition.0?.fetch_offset;
                self.fetch(Some(offset.0), Purpose::Quorum)
            }
            QuorumApi::FetchSnapshot => {
                Meaning::new(MessageKind::CatchUp, Purpose::Quorum, "FetchSnapshot")
            }
            _ => return None,
        })
    }

    fn raft_response(
        &self,
        api: QuorumApi,
        request: &Meaning,
        body: &mut Reader,
    ) -> Option<Meaning> {
        match api {
            QuorumApi::Vote => {
                let is_granted = raft::VoteResponse::read(body)?.partition.0?.vote_granted;
                let answer =
                    request.answer(if is_granted { MessageKind::Yes } else { MessageKind::No });
                Some(Meaning { number: request.number, ..answer })
            }
            QuorumApi::Fetch => {
                let result = raft::RaftFetchResponse::read(body)?.partition.0?;
                Some(if result.error_code != error::NONE {
                    self.refusal(request, result.error_code)
                } else if result.diverging_epoch.end_offset.0 >= 0 {
                    request.answer(MessageKind::Diverged).with_purpose(Purpose::Quorum)
                } else {
                    fetched(request, count_records(&result.records), Purpose::Quorum)
                })
            }
            _ => Some(request.answer(MessageKind::Answer).with_purpose(Purpose::Other)),
        }
    }

    fn fetch(&mut self, offset: Option<i64>, purpose: Purpose) -> Meaning {
        let is_idle = offset.is_none() || offset == self.last_fetch;
        self.last_fetch = offset.or(self.last_fetch);
        let purpose = if is_idle { Purpose::Idle } else { purpose };
        Meaning { number: offset, ..Meaning::new(MessageKind::Fetch, purpose, "Fetch") }
    }

    fn purpose_of_fetches(&self) -> Purpose {
        if self.is_from_broker { Purpose::Replication } else { Purpose::Reads }
    }

    fn kafka_request(&mut self, request: &Request) -> Meaning {
        use MessageKind as Kind;
        let name = request.api().name();
        let (kind, purpose) = match request {
            Request::Produce(body) => {
                let records: i64 =
                    body.partitions.iter().map(|partition| count_records(&partition.records)).sum();
                return Meaning::new(Kind::Produce, Purpose::Writes, name).with_number(records);
            }
            Request::Fetch(body) if body.partitions.len() > 1 => {
                (Kind::Fetch, self.purpose_of_fetches())
            }
            Request::Fetch(body) => {
                let offset = body.partitions.first().map(|partition| partition.fetch_offset.0);
                return self.fetch(offset, self.purpose_of_fetches());
            }
            Request::OffsetForLeaderEpoch(_) => (Kind::CatchUp, self.purpose_of_fetches()),
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch == 0 => {
                (Kind::Join, Purpose::Groups)
            }
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch < 0 => {
                (Kind::Leave, Purpose::Groups)
            }
            Request::BrokerHeartbeat(_)
            | Request::Heartbeat(_)
            | Request::ConsumerGroupHeartbeat(_) => (Kind::Heartbeat, Purpose::Heartbeats),
            Request::LeaderAndIsr(_) => (Kind::LeaderChange, Purpose::Control),
            Request::AlterPartition(_) => (Kind::IsrChange, Purpose::Control),
            Request::BrokerRegistration(_) => (Kind::Register, Purpose::Control),
            Request::ControlledShutdown(_) => (Kind::Leave, Purpose::Control),
            Request::JoinGroup(_) => (Kind::Join, Purpose::Groups),
            Request::SyncGroup(_) => (Kind::Assign, Purpose::Groups),
            Request::LeaveGroup(_) => (Kind::Leave, Purpose::Groups),
            Request::OffsetCommit(_) => (Kind::CommitOffsets, Purpose::Other),
            Request::TxnOffsetCommit(_) => (Kind::CommitOffsets, Purpose::Transactions),
            Request::InitProducerId(_) => (Kind::NewProducer, Purpose::Transactions),
            Request::AddPartitionsToTxn(_) | Request::AddOffsetsToTxn(_) => {
                (Kind::AddToTransaction, Purpose::Transactions)
            }
            Request::EndTxn(body) if body.committed => {
                (Kind::CommitTransaction, Purpose::Transactions)
            }
            Request::EndTxn(_) => (Kind::AbortTransaction, Purpose::Transactions),
            Request::WriteTxnMarkers(_) => (Kind::Marker, Purpose::Transactions),
            Request::Metadata(_) | Request::FindCoordinator(_) => (Kind::Lookup, Purpose::Other),
            _ => (Kind::Request, Purpose::Other),
        };
        Meaning::new(kind, purpose, name)
    }

    fn kafka_response(&self, request: &Meaning, response: &Response) -> Meaning {
        if let Some(code) = error_codes(response).into_iter().find(|code| *code != error::NONE) {
            return self.refusal(request, code);
        }

        match response {
            Response::Produce(body) => Meaning {
                number: body.partitions.first().map(|partition| partition.base_offset.0),
                ..request.answer(MessageKind::Written)
            },
            Response::Fetch(body)
                if body.partitions.iter().any(|partition| partition.diverging_epoch.is_some()) =>
            {
                request.answer(MessageKind::Diverged).with_purpose(self.purpose_of_fetches())
            }
            Response::Fetch(body) => {
                let records =
                    body.partitions.iter().map(|partition| count_records(&partition.records)).sum();
                fetched(request, records, self.purpose_of_fetches())
            }
            Response::SyncGroup(_) => request.answer(MessageKind::Assignment),
            Response::ConsumerGroupHeartbeat(body) if body.assignment.is_some() => {
                request.answer(MessageKind::Assignment).with_purpose(Purpose::Groups)
            }
            _ => request.answer(MessageKind::Answer),
        }
    }

    fn refusal(&self, request: &Meaning, code: i16) -> Meaning {
        let refusal = request.refusal(self.release.error_name(code).to_string());
        if code == error::REBALANCE_IN_PROGRESS {
            refusal.with_purpose(Purpose::Groups)
        } else {
            refusal
        }
    }
}

fn fetched(request: &Meaning, records: i64, purpose: Purpose) -> Meaning {
    if records == 0 {
        return request.answer(MessageKind::NoRecords).with_purpose(Purpose::Idle);
    }
    request.answer(MessageKind::Records).with_purpose(purpose).with_number(records)
}

fn count_records(batches: &Bytes) -> i64 {
    let batches = record_batch::split_batches(batches).unwrap_or_default();
    batches.iter().map(|(header, _)| i64::from(header.record_count)).sum()
}

/// Returns the error codes of the response types whose errors appear in the traffic diagram. All
/// other types are shown as plain responses.
fn error_codes(response: &Response) -> Vec<i16> {
    match response {
        Response::Produce(body) => {
            body.partitions.iter().map(|partition| partition.error_code).collect()
        }
        Response::Fetch(body) => body
            .partitions
            .iter()
            .map(|partition| partition.error_code)
            .chain([body.error_code])
            .collect(),
        Response::AlterPartition(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).chain([body.error_code]).collect()
        }
        Response::OffsetCommit(body) => body
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|partition| partition.error_code)
            .collect(),
        Response::TxnOffsetCommit(body) => body
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|partition| partition.error_code)
            .collect(),
        Response::LeaderAndIsr(body) => vec![body.error_code],
        Response::UpdateMetadata(body) => vec![body.error_code],
        Response::BrokerHeartbeat(body) => vec![body.error_code],
        Response::BrokerRegistration(body) => vec![body.error_code],
        Response::Heartbeat(body) => vec![body.error_code],
        Response::ConsumerGroupHeartbeat(body) => vec![body.error_code],
        Response::JoinGroup(body) => vec![body.error_code],
        Response::SyncGroup(body) => vec![body.error_code],
        Response::InitProducerId(body) => vec![body.error_code],
        Response::AddOffsetsToTxn(body) => vec![body.error_code],
        Response::EndTxn(body) => vec![body.error_code],
        _ => Vec::new(),
    }
}
