//! Kafka 2.8 and later, on ZooKeeper and on KRaft: topic ids, producer ids and forwarded requests.

use broker::mechanism::Mechanisms;
use kafka_wire::id::Uuid;
use kafka_wire::release::table;
use kafka_wire::{error, messages as m};
use m::metadata_request::MetadataRequestTopic;
use world::Fault;

use super::harness::{Cluster, call, properties, topic_name};

/// Two brokers. Broker 1 is also the only controller.
fn kraft() -> Cluster {
    let mut cluster = Cluster::new();
    let combined = ("broker,controller", "PLAINTEXT://kafka-1:9092,CONTROLLER://kafka-1:9093");
    for (id, (roles, listeners)) in (1..).zip([combined, ("broker", "PLAINTEXT://kafka-2:9092")]) {
        let settings = [
            ("process.roles", roles),
            ("listeners", listeners),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@kafka-1:9093"),
        ];
        cluster.add_broker(table::V3_9, Mechanisms::of(table::V3_9), &properties(id, &settings));
    }
    cluster.run(5);
    cluster
}

fn delete(topic: &str) -> m::DeleteTopicsRequest {
    m::DeleteTopicsRequest::default().with_topic_names(vec![topic_name(topic)])
}

#[test]
fn topics_are_auto_created_and_found_by_id() {
    let metadata_request = |topic| m::MetadataRequest::default().with_topics(Some(vec![topic]));
    let by_name =
        || metadata_request(MetadataRequestTopic::default().with_name(Some(topic_name("t"))));
    let by_id =
        |id| metadata_request(MetadataRequestTopic::default().with_name(None).with_topic_id(id));
    for (mut cluster, at_first) in [
        (Cluster::start(table::V3_9, 2, &[]), "t LEADER_NOT_AVAILABLE"),
        (kraft(), "t UNKNOWN_TOPIC_OR_PARTITION"),
    ] {
        assert_eq!(cluster.outcome(2, by_name(), 12), at_first);
        let id = call!(cluster.run(2), 2, Metadata 12, by_name()).topics[0].topic_id;
        assert_eq!(cluster.outcome(2, by_id(id), 12), "t NONE");
        assert_eq!(cluster.outcome(2, by_id(Uuid(7)), 12), "? UNKNOWN_TOPIC_ID");
        let described = call!(cluster, 2, DescribeCluster 1, m::DescribeClusterRequest::default());
        assert_eq!(described.brokers.len(), 2);
    }
}

#[test]
fn topics_are_deleted_by_their_ids() {
    let all = || m::MetadataRequest::default().with_topics(None);
    let delete = |name: Option<&str>, id| {
        let topic = m::delete_topics_request::DeleteTopicState::default()
            .with_name(name.map(topic_name))
            .with_topic_id(id);
        m::DeleteTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(5_000)
    };
    for mut cluster in [Cluster::start(table::V3_9, 2, &[]), kraft()] {
        cluster.create_topic("t", &[&[1, 2]]);
        let id = call!(cluster.run(1), 1, Metadata 12, all()).topics[0].topic_id;
        assert_eq!(cluster.outcome(1, delete(None, Uuid(7)), 6), "? UNKNOWN_TOPIC_ID");
        assert_eq!(cluster.outcome(1, delete(Some("t"), id), 6), "t INVALID_REQUEST");
        assert_eq!(cluster.outcome(1, delete(None, id), 6), "t NONE");
        assert_eq!(cluster.run(1).outcome(2, all(), 12), "");
    }
}

#[test]
fn the_first_producer_id_request_waits_for_the_controller() {
    let init = || m::InitProducerIdRequest::default().with_transactional_id(None);
    for mut cluster in [Cluster::start(table::V3_9, 2, &[]), kraft()] {
        for (broker, first_id) in [(2, 0), (1, 1000)] {
            let rejected = call!(cluster, broker, InitProducerId 3, init());
            assert_eq!(rejected.error_code, error::COORDINATOR_LOAD_IN_PROGRESS);
            let assigned = call!(cluster.run(1), broker, InitProducerId 3, init());
            assert_eq!(assigned.producer_id.0, first_id);
        }
    }
}

#[test]
fn a_restarted_broker_deletes_the_logs_of_deleted_topics() {
    let mut cluster = kraft();
    for topic in ["again", "gone", "kept"] {
        cluster.create_topic(topic, &[&[1, 2]]);
    }
    let node = cluster.run(1).node(2);
    cluster.apply(&Fault::Kill { node });
    for topic in ["again", "gone"] {
        assert_eq!(cluster.outcome(1, delete(topic), 5), format!("{topic} NONE"));
    }
    cluster.create_topic("again", &[&[1, 2]]);
    cluster.run(10).take_events();
    cluster.apply(&Fault::Boot { node });
    let events = cluster.run(5).take_events();
    let deleted =
        events.lines().filter_map(|line| line.strip_prefix("kafka-2 deletes its replica of "));
    assert_eq!(deleted.collect::<Vec<_>>(), ["again-0", "gone-0"], "{events}");
    assert!(cluster.view(1).partitions.iter().all(|partition| partition.isr.len() == 2));
}

#[test]
fn requests_shutdown_and_startup_time_out_without_a_controller() {
    let mut cluster = kraft();
    let node = cluster.node(2);
    cluster.apply(&Fault::Kill { node: cluster.node(1) });
    // The harness times out just before the broker does, and reads the late response with the next
    // request.
    assert_eq!(cluster.request(2, delete("t"), 5), None);
    assert_eq!(cluster.outcome(2, delete("u"), 5), "t REQUEST_TIMED_OUT");
    cluster.apply(&Fault::Stop { node });
    assert_eq!(cluster.run(299).exit_reason(2), None);
    assert_eq!(cluster.run(2).exit_reason(2), Some("stopped"));
    cluster.apply(&Fault::Boot { node });
    assert_eq!(cluster.run(59).view(2).state, "registering");
    let reason = "unable to register with the controller quorum";
    assert_eq!(cluster.run(2).exit_reason(2), Some(reason));
}
