//! Checks the schemas against the decoder: it must read messages generated from them to the last
//! byte, and encode them to the same bytes. Also checks that lengths exceeding the bytes are
//! refused, and that our own types of messages agree with those of `kafka_protocol`.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages as m;
use kafka_protocol::protocol::Decodable;
use proptest::prelude::*;
use proptest::test_runner::TestRng;

use super::super::api_versions::highest_version;
use super::super::fetch::{FetchPartition, FetchRequest, FetchResponse, PartitionData};
use super::super::id::{BrokerId, LeaderEpoch, Offset};
use super::super::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse,
};
use super::super::{Api, Body, Message, Request, Response};
use super::{Direction, FieldType, Schema, check_body, check_tags, schemas};

/// Writes a random message of a schema.
struct Writer<'a> {
    version: i16,
    flexible: bool,
    rng: &'a mut TestRng,
    bytes: BytesMut,
}

impl Writer<'_> {
    fn structure(&mut self, schema: &Schema) {
        for field in &schema.fields {
            if (field.since..=field.until).contains(&self.version) {
                self.field(&field.field_type);
            }
        }
        if self.flexible {
            self.bytes.put_u8(0);
        }
    }

    fn field(&mut self, field_type: &FieldType) {
        match field_type {
            // Booleans and isolation levels are 0 or 1.
            FieldType::Fixed(1) => self.bytes.put_u8((self.rng.next_u32() % 2) as u8),
            FieldType::Fixed(size) => self.noise(*size),
            FieldType::Text => {
                let length = self.some();
                if self.flexible {
                    self.bytes.put_u8(length as u8 + 1);
                } else {
                    self.bytes.put_i16(length as i16);
                }
                self.bytes.put_bytes(b'a', length);
            }
            FieldType::Bytes => {
                let length = self.count();
                self.noise(length);
            }
            FieldType::FixedArray(size) => {
                let count = self.count();
                self.noise(count * *size);
            }
            FieldType::TextArray => (0..self.count()).for_each(|_| self.field(&FieldType::Text)),
            FieldType::NullableStruct(schema) => {
                self.bytes.put_u8(1);
                self.structure(schema);
            }
            FieldType::StructArray(schema) => {
                (0..self.count()).for_each(|_| self.structure(schema));
            }
        }
    }

    fn noise(&mut self, size: usize) {
        for _ in 0..size {
            let byte = self.rng.next_u32() as u8;
            self.bytes.put_u8(byte);
        }
    }

    fn some(&mut self) -> usize {
        (self.rng.next_u32() % 4) as usize
    }

    fn count(&mut self) -> usize {
        let count = self.some();
        if self.flexible {
            self.bytes.put_u8(count as u8 + 1);
        } else {
            self.bytes.put_i32(count as i32);
        }
        count
    }
}

fn message(direction: Direction, api: Api, version: i16, rng: &mut TestRng) -> Bytes {
    let flexible = api.is_flexible(version);
    let mut writer = Writer { version, flexible, rng, bytes: BytesMut::new() };
    writer.structure(schemas::schema_of(direction, api));
    writer.bytes.freeze()
}

/// Whether a message has a type of our own.
fn is_own(api: Api) -> bool {
    matches!(api, Api::Produce | Api::Fetch)
}

/// Every API in every version, for requests and responses.
fn all() -> impl Iterator<Item = (Direction, Api, i16)> {
    Api::ALL.iter().flat_map(|api| {
        (0..=highest_version(*api)).flat_map(|version| {
            [Direction::Request, Direction::Response].map(|way| (way, *api, version))
        })
    })
}

/// Decodes and encodes again. Returns the number of remaining bytes, and the encoded bytes.
fn through<B: Body>(api: Api, bytes: &Bytes, version: i16) -> (usize, Bytes) {
    let mut left = bytes.clone();
    let body = B::decode(api, &mut left, version).expect("the guard has let it through");
    let mut again = Vec::new();
    body.encode(&mut again, version).expect("it was just read in this version");
    (left.remaining(), again.into())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_decoder_agrees_with_the_schemas(seed in any::<[u8; 32]>(), more in 0usize..3) {
        let mut rng = TestRng::from_seed(prop::test_runner::RngAlgorithm::ChaCha, &seed);
        for (direction, api, version) in all().filter(|(_, api, _)| !is_own(*api)) {
            let message = message(direction, api, version, &mut rng);
            let length = message.len();
            let bytes = Bytes::from([&message[..], &vec![0; more][..]].concat());
            prop_assert_eq!(check_body(&bytes, direction, api, version), Ok(length));
            let (left, again) = match direction {
                Direction::Request => through::<Request>(api, &bytes, version),
                Direction::Response => through::<Response>(api, &bytes, version),
            };
            prop_assert_eq!(left, more, "{:?} {:?} {}", direction, api, version);
            prop_assert_eq!(again, message, "{:?} {:?} {}", direction, api, version);
        }
    }

    #[test]
    fn a_truncated_message_is_refused(
        seed in any::<[u8; 32]>(),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut rng = TestRng::from_seed(prop::test_runner::RngAlgorithm::ChaCha, &seed);
        for (direction, api, version) in all() {
            let message = message(direction, api, version, &mut rng);
            if !message.is_empty() {
                let part = message.slice(..cut.index(message.len()));
                prop_assert!(check_body(&part, direction, api, version).is_err());
                let is_read = match direction {
                    Direction::Request => Request::decode(api, &mut part.clone(), version).is_ok(),
                    Direction::Response => {
                        Response::decode(api, &mut part.clone(), version).is_ok()
                    }
                };
                prop_assert!(!is_read, "{direction:?} {api:?} {version}");
            }
        }
    }
}

/// Reads random messages with our own type and with the generated one `G`, compares the content,
/// and lets the generated type read what ours has written.
fn agrees<O: Message + PartialEq + std::fmt::Debug, G: Decodable>(
    direction: Direction,
    api: Api,
    rng: &mut TestRng,
    to_own: impl Fn(G, i16) -> O,
) {
    for version in 0..=highest_version(api) {
        let message = message(direction, api, version, rng);
        let own = O::decode(&mut message.clone(), direction, api, version).expect("it is valid");
        let generated = |mut bytes: Bytes| {
            let read = G::decode(&mut bytes, version).expect("it is valid");
            assert!(bytes.is_empty(), "{direction:?} {api:?} {version}");
            to_own(read, version)
        };
        assert_eq!(own, generated(message), "{direction:?} {api:?} {version}");
        let mut written = Vec::new();
        own.encode(&mut written, version).expect("it can be written in every version");
        assert_eq!(own, generated(written.into()), "{direction:?} {api:?} {version}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn own_messages_agree_with_the_generated_ones(seed in any::<[u8; 32]>()) {
        let rng = &mut TestRng::from_seed(prop::test_runner::RngAlgorithm::ChaCha, &seed);
        agrees(Direction::Request, Api::Produce, rng, |read: m::ProduceRequest, _| {
            let topics = read.topic_data.into_iter();
            let partitions = topics.flat_map(|topic| {
                let name = topic.name;
                topic.partition_data.into_iter().map(move |one| PartitionProduceData {
                    topic: name.clone(),
                    partition: one.index,
                    records: one.records.unwrap_or_default(),
                })
            });
            let acks = read.acks;
            let timeout_ms = read.timeout_ms;
            ProduceRequest { acks, timeout_ms, partitions: partitions.collect() }
        });
        agrees(Direction::Response, Api::Produce, rng, |read: m::ProduceResponse, _| {
            let topics = read.responses.into_iter();
            let partitions = topics.flat_map(|topic| {
                let name = topic.name;
                topic.partition_responses.into_iter().map(move |one| PartitionProduceResponse {
                    topic: name.clone(),
                    partition: one.index,
                    error_code: one.error_code,
                    base_offset: Offset(one.base_offset),
                    log_start_offset: Offset(one.log_start_offset),
                })
            });
            ProduceResponse { partitions: partitions.collect() }
        });
        agrees(Direction::Request, Api::Fetch, rng, |read: m::FetchRequest, _| {
            let partitions = read.topics.into_iter().flat_map(|topic| {
                let name = topic.topic;
                topic.partitions.into_iter().map(move |one| FetchPartition {
                    topic: name.clone(),
                    partition: one.partition,
                    current_leader_epoch: LeaderEpoch(one.current_leader_epoch),
                    fetch_offset: Offset(one.fetch_offset),
                    log_start_offset: Offset(one.log_start_offset),
                    max_bytes: one.partition_max_bytes,
                    last_fetched_epoch: LeaderEpoch(one.last_fetched_epoch),
                    ..FetchPartition::default()
                })
            });
            let forgotten = read.forgotten_topics_data.into_iter();
            let forgotten = forgotten.map(|topic| (topic.topic, topic.partitions));
            FetchRequest {
                replica_id: BrokerId(read.replica_id.0),
                max_wait_ms: read.max_wait_ms,
                min_bytes: read.min_bytes,
                max_bytes: read.max_bytes,
                isolation_level: read.isolation_level,
                session_id: read.session_id,
                session_epoch: read.session_epoch,
                partitions: partitions.collect(),
                forgotten_topics: forgotten.collect(),
                ..FetchRequest::default()
            }
        });
        agrees(Direction::Response, Api::Fetch, rng, |read: m::FetchResponse, version| {
            let partitions = read.responses.into_iter().flat_map(|topic| {
                let name = topic.topic;
                topic.partitions.into_iter().map(move |one| PartitionData {
                    topic: name.clone(),
                    partition: one.partition_index,
                    error_code: one.error_code,
                    high_watermark: Offset(one.high_watermark),
                    log_start_offset: Offset(one.log_start_offset),
                    last_stable_offset: Offset(one.last_stable_offset),
                    diverging_epoch: None,
                    aborted_transactions: match one.aborted_transactions {
                        Some(aborted) if version >= 4 => {
                            let all = aborted.iter();
                            let all = all.map(|it| (it.producer_id.0, Offset(it.first_offset)));
                            Some(all.collect())
                        }
                        _ => None,
                    },
                    records: one.records.unwrap_or_default(),
                })
            });
            let error_code = read.error_code;
            let session_id = read.session_id;
            FetchResponse { error_code, session_id, partitions: partitions.collect() }
        });
    }
}

#[test]
fn counts_beyond_the_bytes_are_refused() {
    let many = [0x7f, 0xff, 0xff, 0xff];
    assert!(check_body(&many, Direction::Request, Api::Metadata, 1).is_err());
    let compact = [0xff, 0xff, 0xff, 0xff, 0x0f];
    assert!(check_body(&compact, Direction::Request, Api::Metadata, 9).is_err());
    assert!(check_tags(&compact).is_err());
    assert_eq!(check_tags(&[2, 0, 1, 7, 9, 0, 5]), Ok(6));
}

#[test]
fn millions_of_elements_are_refused_even_if_they_are_there() {
    let mut topics = BytesMut::new();
    topics.put_i32(2_000_000);
    topics.put_bytes(0, 4_000_000);
    assert!(check_body(&topics, Direction::Request, Api::Metadata, 1).is_err());
    topics[..4].copy_from_slice(&1_000_000_i32.to_be_bytes());
    assert!(check_body(&topics, Direction::Request, Api::Metadata, 1).is_ok());
}
