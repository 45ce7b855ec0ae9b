//! Messages with their headers: the exact bytes of special headers, and round trips of all others.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages as m;
use kafka_protocol::protocol::StrBytes;

use super::api_versions::ApiVersionRanges;
use super::{Api, Body, Message, Request, RequestError, Response};
use crate::fetch::{FetchPartition, FetchRequest, FetchResponse, PartitionData};
use crate::id::{LeaderEpoch, Offset};
use crate::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse,
};
use crate::release::table;

fn supported() -> ApiVersionRanges {
    ApiVersionRanges::for_release(table::V4_1)
}

/// Checks and removes the length prefix.
fn without_length(frame: &Bytes) -> Bytes {
    let length = u32::from_be_bytes(*frame.first_chunk().expect("a frame begins with its length"));
    assert_eq!(length as usize, frame.len() - 4);
    frame.slice(4..)
}

fn encode_request(body: impl Into<Request>, version: i16) -> Bytes {
    without_length(&super::encode_request(&body.into(), version, 7, "me"))
}

fn encode_response(body: impl Into<Response>, version: i16) -> Bytes {
    without_length(&super::encode_response(&body.into(), version, 7))
}

#[test]
fn headers_depend_on_the_version() {
    let asked = encode_request(m::MetadataRequest::default(), 1);
    assert_eq!(asked[..], [0, 3, 0, 1, 0, 0, 0, 7, 0, 2, b'm', b'e', 0, 0, 0, 0]);
    let flexible = encode_request(m::MetadataRequest::default(), 9);
    assert_eq!(flexible[8..13], [0, 2, b'm', b'e', 0]);
    let nameless = encode_request(m::ControlledShutdownRequest::default(), 0);
    assert_eq!(nameless[..], [0, 7, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0]);
    // The response to ApiVersions has no tagged fields in its header, whatever its version.
    let versions = encode_response(m::ApiVersionsResponse::default(), 3);
    assert_eq!(versions[..], [0, 0, 0, 7, 0, 0, 1, 0, 0, 0, 0, 0]);
    let shut = encode_response(m::ControlledShutdownResponse::default(), 3);
    assert_eq!(shut[..], [0, 0, 0, 7, 0, 0, 0, 1, 0]);
}

/// What Kafka's clients and brokers of 2.5 send in these cases.
#[test]
fn own_messages_have_the_fields_that_are_not_simulated() {
    let topic = || m::TopicName(StrBytes::from_static_str("t"));
    let one = PartitionProduceData { topic: topic(), partition: 2, records: Bytes::from("r") };
    let produce = ProduceRequest { acks: -1, timeout_ms: 5, partitions: vec![one].into() };
    let generated = m::ProduceRequest::default().with_acks(-1).with_timeout_ms(5);
    let one = m::produce_request::PartitionProduceData::default().with_index(2);
    let one = one.with_records(Some(Bytes::from("r")));
    let of_topic = m::produce_request::TopicProduceData::default().with_name(topic());
    let generated = generated.with_topic_data(vec![of_topic.with_partition_data(vec![one])]);
    assert_same_bytes(&produce, &generated, 8);

    let one = PartitionProduceResponse {
        topic: topic(),
        partition: 2,
        error_code: 0,
        base_offset: Offset(7),
        log_start_offset: Offset(1),
    };
    let one_generated = m::produce_response::PartitionProduceResponse::default()
        .with_index(2)
        .with_base_offset(7)
        .with_log_start_offset(1);
    let of_topic = m::produce_response::TopicProduceResponse::default().with_name(topic());
    let of_topic = of_topic.with_partition_responses(vec![one_generated]);
    let generated = m::ProduceResponse::default().with_responses(vec![of_topic]);
    assert_same_bytes(&ProduceResponse { partitions: vec![one].into() }, &generated, 8);

    let one = FetchPartition {
        topic: topic(),
        partition: 2,
        current_leader_epoch: LeaderEpoch(3),
        fetch_offset: Offset(7),
        log_start_offset: Offset(1),
        max_bytes: 9,
        ..FetchPartition::default()
    };
    let forgotten_topics = vec![(topic(), vec![4, 5])];
    let fetch =
        FetchRequest { partitions: vec![one].into(), forgotten_topics, ..Default::default() };
    let one = m::fetch_request::FetchPartition::default()
        .with_partition(2)
        .with_current_leader_epoch(3)
        .with_fetch_offset(7)
        .with_log_start_offset(1)
        .with_partition_max_bytes(9);
    let of_topic = m::fetch_request::FetchTopic::default().with_topic(topic());
    let forgotten = m::fetch_request::ForgottenTopic::default().with_topic(topic());
    let generated = m::FetchRequest::default()
        .with_topics(vec![of_topic.with_partitions(vec![one])])
        .with_forgotten_topics_data(vec![forgotten.with_partitions(vec![4, 5])]);
    assert_same_bytes(&fetch, &generated, 11);

    let one = PartitionData {
        topic: topic(),
        partition: 2,
        high_watermark: Offset(7),
        last_stable_offset: Offset(7),
        log_start_offset: Offset(1),
        records: Bytes::from("r"),
        ..Default::default()
    };
    let fetched =
        FetchResponse { session_id: 8, partitions: vec![one].into(), ..Default::default() };
    let one = m::fetch_response::PartitionData::default()
        .with_partition_index(2)
        .with_high_watermark(7)
        .with_last_stable_offset(7)
        .with_log_start_offset(1)
        .with_aborted_transactions(None)
        .with_records(Some(Bytes::from("r")));
    let of_topic = m::fetch_response::FetchableTopicResponse::default().with_topic(topic());
    let generated = m::FetchResponse::default()
        .with_session_id(8)
        .with_responses(vec![of_topic.with_partitions(vec![one])]);
    assert_same_bytes(&fetched, &generated, 11);

    let mut fetched = fetched;
    let mut generated = generated;
    fetched.partitions[0].diverging_epoch = Some(Box::new((LeaderEpoch(4), Offset(6))));
    let diverging = &mut generated.responses[0].partitions[0].diverging_epoch;
    diverging.epoch = 4;
    diverging.end_offset = 6;
    assert_same_bytes(&fetched, &generated, 12);
}

/// Requests and their responses from real clusters of 3.9.0 and 4.1.0.
#[test]
fn recorded_frames_are_decoded_and_encoded_to_the_same_bytes() {
    let from_hex = |text: &str| -> Bytes {
        let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).expect("it is hexadecimal");
        (0..text.len()).step_by(2).map(byte).collect()
    };
    for line in include_str!("../tests/recorded-frames.txt").lines() {
        let words: Vec<_> = line.split(' ').collect();
        let name = words[0];
        let request = from_hex(words[1]);
        let response = from_hex(words[2]);
        let super::DecodedRequest { version, correlation_id, body, .. } =
            super::decode_request(request.clone(), &supported()).expect(name);
        let client_id = String::from_utf8_lossy(&request[10..][..request[9].into()]);
        let again = super::encode_request(&body, version, correlation_id, &client_id);
        assert_eq!(without_length(&again), request, "{name}");
        let body = super::decode_response(response.clone(), body.api(), version).expect(name);
        let again = super::encode_response(&body, version, correlation_id);
        assert_eq!(without_length(&again), response, "{name}");
    }
}

fn assert_same_bytes(own: &impl Message, generated: &impl Message, version: i16) {
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    own.encode(&mut ours, version).expect("it has all fields");
    generated.encode(&mut theirs, version).expect("it has all fields");
    assert_eq!(ours, theirs);
}

#[test]
fn every_message_can_be_encoded_and_decoded_in_every_version() {
    for api in Api::ALL {
        let (earliest, latest) = supported().ranges[api];
        for version in earliest..=latest {
            let request = match api {
                // Version 0 supports only preferred elections.
                Api::ElectLeaders => m::ElectLeadersRequest::default().with_election_type(0).into(),
                other => Request::default_of(*other),
            };
            let request = super::decode_request(encode_request(request, version), &supported());
            let request = request.unwrap_or_else(|why| panic!("{api:?} {version}: {why:?}"));
            assert_eq!((request.version, request.correlation_id), (version, 7));
            assert_eq!(request.body.api(), *api);
            let frame = encode_response(sample_response(*api), version);
            assert_eq!(super::correlation_id(&frame), Some(7));
            let response = super::decode_response(frame, *api, version);
            assert_eq!(response.map(|body| body.api()), Ok(*api));
        }
    }
}

/// A response with fields that old versions do not have.
fn sample_response(api: Api) -> Response {
    let topic = || m::TopicName(StrBytes::from_static_str("orders"));
    match api {
        Api::ListOffsets => {
            let partition = m::list_offsets_response::ListOffsetsPartitionResponse::default()
                .with_old_style_offsets(vec![5])
                .with_timestamp(1)
                .with_offset(5)
                .with_leader_epoch(3);
            let topic = m::list_offsets_response::ListOffsetsTopicResponse::default()
                .with_name(topic())
                .with_partitions(vec![partition]);
            m::ListOffsetsResponse::default().with_topics(vec![topic]).into()
        }
        Api::Metadata => {
            let topic = m::metadata_response::MetadataResponseTopic::default()
                .with_name(Some(topic()))
                .with_topic_authorized_operations(0);
            m::MetadataResponse::default().with_topics(vec![topic]).into()
        }
        Api::DescribeConfigs => {
            let synonym = m::describe_configs_response::DescribeConfigsSynonym::default()
                .with_name(StrBytes::from_static_str("log.segment.bytes"))
                .with_source(5);
            let config = m::describe_configs_response::DescribeConfigsResourceResult::default()
                .with_name(StrBytes::from_static_str("segment.bytes"))
                .with_is_default(true)
                .with_synonyms(vec![synonym]);
            let result = m::describe_configs_response::DescribeConfigsResult::default()
                .with_configs(vec![config]);
            m::DescribeConfigsResponse::default().with_results(vec![result]).into()
        }
        Api::ElectLeaders => m::ElectLeadersResponse::default().with_error_code(41).into(),
        other => Response::default_of(other),
    }
}

#[test]
fn records_of_a_produce_request_are_not_copied() {
    let records = Bytes::from(vec![7; 1000]);
    let partition = PartitionProduceData { records: records.clone(), ..Default::default() };
    let body = ProduceRequest { partitions: vec![partition].into(), ..Default::default() };
    let frame = encode_request(body, 7);
    let request = super::decode_request(frame.clone(), &supported()).expect("it was written here");
    let Request::Produce(body) = request.body else { panic!("another API") };
    let read = &body.partitions[0].records;
    assert_eq!(*read, records);
    assert!(frame.as_ptr_range().contains(&read.as_ptr()));
}

#[test]
fn unsupported_requests_are_errors_of_their_own() {
    let head = |key: i16, version: i16| {
        let mut head = BytesMut::new();
        head.put_i16(key);
        head.put_i16(version);
        head.put_i32(7);
        head.put_i16(-1);
        super::decode_request(head.freeze(), &supported())
    };
    assert_eq!(head(18, 9), Err(RequestError::ApiVersions { correlation_id: 7 }));
    assert_eq!(head(0, 9), Err(RequestError::Unsupported { key: 0, version: 9 }));
    assert_eq!(head(-5, 0), Err(RequestError::Unsupported { key: -5, version: 0 }));
    assert!(matches!(head(0, 3), Err(RequestError::Malformed(_))));
    assert!(head(18, 0).is_ok());
}

proptest::proptest! {
    #[test]
    fn nothing_remains_of_a_message_that_another_is_read_over(
        messages in proptest::collection::vec(
            (4..=12_i16, proptest::collection::vec(("a{1,9}[ab]a{0,9}", 0..3_i64), 0..3)),
            1..6,
        ),
    ) {
        let supported = ApiVersionRanges::for_release(table::V3_9);
        let mut request = FetchRequest::default().into();
        let mut response = Response::default();
        for (version, partitions) in messages {
            let mut asked = FetchRequest::default();
            let mut answered = FetchResponse::default();
            for (name, number) in partitions {
                let topic = m::TopicName(name.into());
                let offset = Offset(number);
                asked.forgotten_topics.push((topic.clone(), vec![1]));
                asked.partitions.push(FetchPartition {
                    topic: topic.clone(),
                    log_start_offset: offset,
                    topic_id: crate::id::Uuid(number as u128),
                    ..FetchPartition::default()
                });
                answered.partitions.push(PartitionData {
                    topic,
                    aborted_transactions: (number == 1).then(|| [(7, offset)].into()),
                    diverging_epoch: (number == 2).then(|| (LeaderEpoch(1), offset).into()),
                    records: vec![1; number as usize].into(),
                    ..PartitionData::default()
                });
            }
            let frame = encode_request(asked, version);
            assert_eq!(crate::read_request(&frame, &supported, &mut request), Some((version, 7)));
            let fresh = crate::decode_request(frame, &supported).expect("it is valid");
            assert_eq!(request, fresh.body);
            let frame = encode_response(answered, version);
            crate::read_response(&frame, Api::Fetch, version, &mut response).expect("it is valid");
            assert_eq!(Ok(&response), crate::decode_response(frame, Api::Fetch, version).as_ref());
        }
    }
}
