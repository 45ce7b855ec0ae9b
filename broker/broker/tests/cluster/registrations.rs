//! Tests for describing and unregistering the nodes of a KRaft cluster.

use kafka_wire::id::BrokerId;
use kafka_wire::release::table;
use kafka_wire::{Response, error, messages as m};
use kraft::metadata::BROKER_RESOURCE;
use world::Fault;

use super::admin::describe;
use super::harness::{Cluster, call};

fn unregister(cluster: &mut Cluster, id: i32) -> i16 {
    let request = m::UnregisterBrokerRequest::default().with_broker_id(BrokerId(id));
    call!(cluster, 1, UnregisterBroker 0, request).error_code
}

/// Each broker's id, and whether it is fenced.
fn registered(cluster: &mut Cluster) -> Vec<(i32, bool)> {
    let request = m::DescribeClusterRequest::default().with_include_fenced_brokers(true);
    let brokers = call!(cluster, 1, DescribeCluster 2, request).brokers;
    brokers.iter().map(|broker| (broker.broker_id.0, broker.is_fenced)).collect()
}

#[test]
fn a_dead_broker_is_listed_until_it_is_unregistered() {
    let cluster = &mut Cluster::start(table::V4_4, 2, &[]);
    let node = cluster.node(2);
    cluster.apply(&Fault::Kill { node });
    assert_eq!(registered(cluster.run(15)), [(1, false), (2, true)]);
    assert_eq!(unregister(cluster, 2), error::NONE);
    assert_eq!(registered(cluster.run(1)), [(1, false)]);
    assert_eq!(unregister(cluster, 2), error::BROKER_ID_NOT_REGISTERED);
}

#[test]
fn an_unregistered_broker_stays_out_of_the_cluster_until_it_restarts() {
    let cluster = &mut Cluster::start(table::V4_4, 2, &[]);
    cluster.create_topic("t", &[&[2, 1]]);
    assert_eq!(unregister(cluster.run(1), 2), error::NONE);
    assert_eq!(cluster.run(60).view(1).partitions[0].isr, [BrokerId(1)]);
    let node = cluster.node(2);
    cluster.apply(&Fault::Kill { node });
    cluster.run(1).apply(&Fault::Boot { node });
    assert_eq!(cluster.run(15).view(1).partitions[0].isr, [BrokerId(1), BrokerId(2)]);
}

#[test]
fn only_another_known_controller_can_be_unregistered() {
    let mut cluster = Cluster::start(table::V4_4, 1, &[]);
    for (id, expected) in [(1, error::INVALID_REQUEST), (7, error::CONTROLLER_ID_NOT_REGISTERED)] {
        let request = m::UnregisterControllerRequest::default().with_controller_id(id);
        assert_eq!(call!(cluster, 1, UnregisterController 0, request).error_code, expected);
    }
}

#[test]
fn clients_can_bootstrap_from_a_controller() {
    let mut cluster = Cluster::start(table::V4_4, 2, &[]);
    let mut describe_cluster = |endpoint_type| {
        let request = m::DescribeClusterRequest::default().with_endpoint_type(endpoint_type);
        match cluster.request_controller(request, 2) {
            Response::DescribeCluster(body) => body,
            other => panic!("unexpected response: {other:?}"),
        }
    };
    assert_eq!(describe_cluster(1).error_code, error::MISMATCHED_ENDPOINT_TYPE);
    let described = describe_cluster(2);
    let nodes: Vec<_> =
        described.brokers.iter().map(|broker| (&*broker.host, broker.port)).collect();
    assert_eq!((described.controller_id, nodes), (BrokerId(1), vec![("kafka-1", 9093)]));

    let request = describe(BROKER_RESOURCE, "1", Some(&["process.roles"]));
    let Response::DescribeConfigs(body) = cluster.request_controller(request, 4) else {
        panic!("expected a DescribeConfigs response")
    };
    assert_eq!(body.results[0].configs[0].value.as_deref(), Some("broker,controller"));
}
