//! Tests that no input makes the decoders panic or use too much memory. The whole process has a
//! memory limit, so an allocation beyond it fails and aborts the test.

use std::alloc::System;

use bytes::{BufMut, Bytes, BytesMut};
use cap::Cap;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::fetch::{FetchPartition, FetchRequest};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::release::table;
use kafka_wire::{Api, Request, RequestError, decode_request, decode_response, encode_request};
use proptest::prelude::*;

const LIMIT: usize = 128 * 1024 * 1024;

#[global_allocator]
static MEMORY: Cap<System> = Cap::new(System, LIMIT);

fn supported() -> ApiVersionRanges {
    ApiVersionRanges::for_release(table::V4_1)
}

/// Random bytes, mixed with huge lengths and small numbers.
fn hostile() -> impl Strategy<Value = Vec<u8>> {
    let word = prop_oneof![
        any::<[u8; 4]>().prop_map(Vec::from),
        Just(vec![0x7f, 0xff, 0xff, 0xff]),
        Just(vec![0xff; 5]),
        Just(vec![0x40, 0, 0, 0]),
        Just(vec![0xff, 0xff, 0xff, 0xff, 0x0f]),
        Just(vec![0, 0, 0, 4, 0, 1, b'a']),
        (0u8..20).prop_map(|small| vec![0, 0, 0, small]),
        (0u8..20).prop_map(|small| vec![small]),
    ];
    prop::collection::vec(word, 0..40).prop_map(|words| words.concat())
}

fn with_header(api: Api, version: i16, body: &[u8]) -> Bytes {
    let mut frame = BytesMut::new();
    frame.put_i16(api.key());
    frame.put_i16(version);
    frame.put_i32(1);
    frame.put_i16(-1);
    frame.put_slice(body);
    frame.freeze()
}

#[test]
fn a_small_request_cannot_declare_billions_of_topics() {
    let mut frame = BytesMut::new();
    frame.put_i16(3);
    frame.put_i16(1);
    frame.put_i32(1);
    frame.put_i16(8);
    frame.put_slice(b"attacker");
    frame.put_i32(i32::MAX);
    frame.put_i32(0);
    assert_eq!(frame.len(), 26);
    let refused = decode_request(frame.freeze(), &supported());
    assert!(matches!(refused, Err(RequestError::Malformed(_))), "{refused:?}");
}

#[test]
fn at_most_a_million_elements_are_accepted() {
    let mut body = BytesMut::new();
    body.put_i32(1 << 20);
    body.put_bytes(0, 2 << 20);
    let asked = decode_request(with_header(Api::Metadata, 1, &body), &supported());
    assert!(asked.is_ok(), "a million empty names are within the limit");
    body.clear();
    body.put_i32((1 << 20) + 1);
    body.put_bytes(0, 3 << 20);
    assert!(decode_request(with_header(Api::Metadata, 1, &body), &supported()).is_err());
}

/// Some non-empty requests.
fn samples() -> Vec<Request> {
    let text = |text: &'static str| StrBytes::from_static_str(text);
    let topic = || m::TopicName(text("orders"));
    let records = Bytes::from_static(b"no records, but bytes");
    let produced = PartitionProduceData { topic: topic(), records, ..Default::default() };
    let fetched = FetchPartition {
        topic: topic(),
        partition: 0,
        current_leader_epoch: LeaderEpoch(0),
        fetch_offset: Offset(0),
        log_start_offset: Offset(0),
        max_bytes: 1,
        ..FetchPartition::default()
    };
    let led = m::leader_and_isr_request::LeaderAndIsrPartitionState::default()
        .with_isr(vec![m::BrokerId(1)])
        .with_replicas(vec![m::BrokerId(1), m::BrokerId(2)]);
    let leading = m::leader_and_isr_request::LeaderAndIsrTopicState::default()
        .with_topic_name(topic())
        .with_partition_states(vec![led; 2]);
    let known = m::update_metadata_request::UpdateMetadataBroker::default()
        .with_endpoints(vec![m::update_metadata_request::UpdateMetadataEndpoint::default()]);
    let created = m::create_topics_request::CreatableTopic::default()
        .with_name(topic())
        .with_assignments(vec![Default::default(); 2])
        .with_configs(vec![Default::default(); 2]);
    let joined = m::join_group_request::JoinGroupRequestProtocol::default()
        .with_name(text("range"))
        .with_metadata(Bytes::from_static(b"a subscription"));
    let synced = m::sync_group_request::SyncGroupRequestAssignment::default()
        .with_member_id(text("member"))
        .with_assignment(Bytes::from_static(b"an assignment"));
    let committed = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(topic())
        .with_partitions(vec![Default::default(); 2]);
    let moved = m::alter_partition_reassignments_request::ReassignableTopic::default()
        .with_name(topic())
        .with_partitions(vec![Default::default(); 2]);
    let altered = m::incremental_alter_configs_request::AlterConfigsResource::default()
        .with_configs(vec![Default::default(); 2]);
    let added = m::add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
        .with_partitions(vec![0, 1]);
    let marker = m::write_txn_markers_request::WritableTxnMarker::default()
        .with_topics(vec![Default::default(); 2]);
    let pending = m::txn_offset_commit_request::TxnOffsetCommitRequestTopic::default()
        .with_partitions(vec![Default::default(); 2]);
    let deleted = m::delete_records_request::DeleteRecordsTopic::default()
        .with_partitions(vec![Default::default(); 2]);
    vec![
        m::AddPartitionsToTxnRequest::default().with_v3_and_below_topics(vec![added; 2]).into(),
        m::WriteTxnMarkersRequest::default().with_markers(vec![marker; 2]).into(),
        m::TxnOffsetCommitRequest::default().with_topics(vec![pending; 2]).into(),
        m::DeleteRecordsRequest::default().with_topics(vec![deleted; 2]).into(),
        m::AlterPartitionReassignmentsRequest::default().with_topics(vec![moved; 2]).into(),
        m::IncrementalAlterConfigsRequest::default().with_resources(vec![altered; 2]).into(),
        m::JoinGroupRequest::default().with_protocols(vec![joined; 2]).into(),
        m::SyncGroupRequest::default().with_assignments(vec![synced; 2]).into(),
        m::OffsetCommitRequest::default().with_topics(vec![committed; 2]).into(),
        ProduceRequest { partitions: vec![produced; 2].into(), ..Default::default() }.into(),
        FetchRequest { partitions: vec![fetched; 6].into(), ..Default::default() }.into(),
        m::LeaderAndIsrRequest::default().with_topic_states(vec![leading]).into(),
        m::UpdateMetadataRequest::default().with_live_brokers(vec![known; 2]).into(),
        m::CreateTopicsRequest::default().with_topics(vec![created; 2]).into(),
        m::DeleteTopicsRequest::default().with_topic_names(vec![topic(); 3]).into(),
    ]
}

proptest! {
    #[test]
    fn no_frame_causes_a_panic(frame in hostile()) {
        drop(decode_request(Bytes::from(frame), &supported()));
    }

    #[test]
    fn no_body_causes_a_panic(body in hostile()) {
        for api in Api::ALL {
            for version in 0..=supported().latest(*api) {
                drop(decode_request(with_header(*api, version, &body), &supported()));
                let response_frame = [&[0, 0, 0, 1][..], &body[..]].concat();
                drop(decode_response(Bytes::from(response_frame), *api, version));
            }
        }
    }

    #[test]
    fn mutated_requests_do_not_panic(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..5),
    ) {
        for sample in samples() {
            let version = supported().latest(sample.api());
            let mut frame = encode_request(&sample, version, 1, "client")[4..].to_vec();
            prop_assert!(decode_request(Bytes::from(frame.clone()), &supported()).is_ok());
            for (place, byte) in &changes {
                let place = place.index(frame.len());
                frame[place] = *byte;
            }
            drop(decode_request(Bytes::from(frame), &supported()));
        }
    }
}
