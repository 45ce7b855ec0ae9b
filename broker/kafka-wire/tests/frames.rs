//! Tests of message framing: the exact bytes of special headers, and frames recorded from real
//! clusters.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::fetch::{
    FetchPartition, FetchRequest, FetchResponse, ForgottenPartition, PartitionData,
};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::release::table;
use kafka_wire::{
    Api, Request, RequestError, Response, messages as m, read_request, read_response,
};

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
    without_length(&kafka_wire::encode_request(&body.into(), version, 7, "me"))
}

fn encode_response(body: impl Into<Response>, version: i16) -> Bytes {
    without_length(&kafka_wire::encode_response(&body.into(), version, 7))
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

/// Requests and their responses from real clusters of 3.9.0 and 4.1.0.
#[test]
fn recorded_frames_are_decoded_and_encoded_to_the_same_bytes() {
    let from_hex = |text: &str| -> Bytes {
        let byte = |at| {
            u8::from_str_radix(&text[at..at + 2], 16).expect("the recording is valid hexadecimal")
        };
        (0..text.len()).step_by(2).map(byte).collect()
    };
    for line in include_str!("recorded-frames.txt").lines() {
        let words: Vec<_> = line.split(' ').collect();
        let name = words[0];
        let request = from_hex(words[1]);
        let response = from_hex(words[2]);
        let kafka_wire::DecodedRequest { version, correlation_id, body, .. } =
            kafka_wire::decode_request(request.clone(), &supported()).expect(name);
        let client_id = String::from_utf8_lossy(&request[10..][..request[9].into()]);
        let again = kafka_wire::encode_request(&body, version, correlation_id, &client_id);
        assert_eq!(without_length(&again), request, "{name}");
        let body = kafka_wire::decode_response(response.clone(), body.api(), version).expect(name);
        let again = kafka_wire::encode_response(&body, version, correlation_id);
        assert_eq!(without_length(&again), response, "{name}");
    }
}

#[test]
fn records_of_a_produce_request_are_not_copied() {
    let records = Bytes::from(vec![7; 1000]);
    let partition = PartitionProduceData { records: records.clone(), ..Default::default() };
    let body = ProduceRequest { partitions: vec![partition].into(), ..Default::default() };
    let frame = encode_request(body, 7);
    let request = kafka_wire::decode_request(frame.clone(), &supported())
        .expect("the frame was encoded by this test");
    let Request::Produce(body) = request.body else { panic!("another API") };
    let read = &body.partitions[0].records;
    assert_eq!(*read, records);
    assert!(frame.as_ptr_range().contains(&read.as_ptr()));
}

#[test]
fn unsupported_requests_have_distinct_errors() {
    let head = |key: i16, version: i16| {
        let mut head = BytesMut::new();
        head.put_i16(key);
        head.put_i16(version);
        head.put_i32(7);
        head.put_i16(-1);
        kafka_wire::decode_request(head.freeze(), &supported())
    };
    assert_eq!(head(18, 9), Err(RequestError::ApiVersions { correlation_id: 7 }));
    assert_eq!(head(0, 2), Err(RequestError::Unsupported { key: 0, version: 2 }));
    assert_eq!(head(-5, 0), Err(RequestError::Unsupported { key: -5, version: 0 }));
    assert!(matches!(head(0, 3), Err(RequestError::Malformed(_))));
    assert!(head(18, 0).is_ok());
}

proptest::proptest! {
    #[test]
    fn decoding_into_a_reused_message_leaves_no_stale_data(
        messages in proptest::collection::vec(
            (4..=17_i16, proptest::collection::vec(("a{1,9}[ab]a{0,9}", 0..3_i64), 0..3)),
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
                let forgotten = ForgottenPartition { topic: topic.clone(), ..Default::default() };
                asked.forgotten.push(forgotten);
                asked.partitions.push(FetchPartition {
                    topic: topic.clone(),
                    log_start_offset: offset,
                    topic_id: kafka_wire::id::Uuid(number as u128),
                    ..FetchPartition::default()
                });
                answered.partitions.push(PartitionData {
                    topic,
topic_id: kafka_wire::id::Uuid(number as u128),
current_leader: (number == 0).then(Default::default),
                    aborted_transactions: (number == 1).then(|| [(7, offset)].into()),
                    diverging_epoch: (number == 2).then(|| (LeaderEpoch(1), offset).into()),
                    records: vec![1; number as usize].into(),
                    ..PartitionData::default()
                });
            }
            let frame = encode_request(asked, version);
            assert_eq!(read_request(&frame, &supported, &mut request), Some((version, 7)));
            let fresh = kafka_wire::decode_request(frame, &supported).expect("the frame is valid");
            assert_eq!(request, fresh.body);
            let frame = encode_response(answered, version);
            read_response(&frame, Api::Fetch, version, &mut response).expect("the frame is valid");
            let fresh = kafka_wire::decode_response(frame, Api::Fetch, version);
            assert_eq!(Ok(&response), fresh.as_ref());
        }
    }
}
