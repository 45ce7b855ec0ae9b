//! Tests for reassignments: errors, cancellation, and concurrent changes.

use broker::mechanism::Mechanisms;
use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{error, messages as m};
use m::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use world::Fault;

use super::harness::{Cluster, call, properties, topic_name};

/// Broker 1 is the controller. `t-0` is moving from broker 2 to 3 and 4, and 4 is paused.
fn moving(release: &'static KafkaRelease) -> Cluster {
    let mut cluster = Cluster::start(release, 4, &[]);
    cluster.create_topic("t", &[&[2]]);
    cluster.apply(&Fault::Pause { node: cluster.node(4) });
    assert_eq!(reassign(&mut cluster, 1, 0, Some(&[3, 4])), error::NONE);
    cluster.run(3).take_writes();
    cluster
}

fn reassign(cluster: &mut Cluster, broker: usize, partition: i32, to: Option<&[i32]>) -> i16 {
    let to = to.map(|ids| ids.iter().map(|id| m::BrokerId(*id)).collect());
    let partition =
        ReassignablePartition::default().with_partition_index(partition).with_replicas(to);
    let topic =
        ReassignableTopic::default().with_name(topic_name("t")).with_partitions(vec![partition]);
    let request = m::AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
    let response = call!(cluster, broker, AlterPartitionReassignments 0, request);
    response.responses.first().map_or(response.error_code, |topic| topic.partitions[0].error_code)
}

/// The replicas, adding replicas and removing replicas of the ongoing reassignment.
fn ongoing(cluster: &mut Cluster) -> Option<[Vec<i32>; 3]> {
    let request = m::ListPartitionReassignmentsRequest::default().with_topics(None);
    let partition_reassignment =
        call!(cluster, 1, ListPartitionReassignments 0, request).topics.pop()?.partitions.pop()?;
    let lists = [
        partition_reassignment.replicas,
        partition_reassignment.adding_replicas,
        partition_reassignment.removing_replicas,
    ];
    Some(lists.map(|ids| ids.iter().map(|id| id.0).collect()))
}

fn replica_counts(cluster: &Cluster) -> [usize; 3] {
    [2, 3, 4].map(|broker| cluster.view(broker).partitions.len())
}

#[test]
fn the_old_replica_is_deleted_when_all_new_ones_are_in_sync() {
    let mut cluster = moving(table::V2_5);
    assert_eq!(ongoing(&mut cluster), Some([vec![3, 4, 2], vec![3, 4], vec![2]]));
    cluster.apply(&Fault::Resume { node: cluster.node(4) });
    insta::assert_snapshot!(cluster.run(2).take_writes(), @r#"
    set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":2,"version":1,"leader_epoch":1,"isr":[2,3,4]}
    set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":3,"version":1,"leader_epoch":2,"isr":[2,3,4]}
    set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":3,"version":1,"leader_epoch":3,"isr":[3,4]}
    set /brokers/topics/t {"version":2,"partitions":{"0":[3,4]},"adding_replicas":{},"removing_replicas":{}}
    "#);
    assert_eq!((ongoing(&mut cluster), replica_counts(&cluster)), (None, [0, 1, 1]));
}

#[test]
fn a_reassignment_can_be_replaced_or_cancelled() {
    let cases = [(None, [1, 0, 0]), (Some(&[3][..]), [0, 1, 0])];
    for (release, (target, counts)) in
        [table::V2_5, table::V4_1].into_iter().flat_map(|release| cases.map(|case| (release, case)))
    {
        let mut cluster = moving(release);
        assert_eq!(ongoing(&mut cluster), Some([vec![3, 4, 2], vec![3, 4], vec![2]]));
        assert_eq!(reassign(&mut cluster, 1, 0, target), error::NONE);
        cluster.apply(&Fault::Resume { node: cluster.node(4) });
        assert_eq!((ongoing(cluster.run(2)), replica_counts(&cluster)), (None, counts));
        assert_eq!(reassign(&mut cluster, 1, 0, None), error::NO_REASSIGNMENT_IN_PROGRESS);
    }
}

#[test]
fn a_cancellation_can_be_kept_from_deleting_the_last_in_sync_replica() {
    for (is_kept, code, replicas) in
        [(false, error::NONE, 0), (true, error::INVALID_REPLICA_ASSIGNMENT, 1)]
    {
        let mut cluster = Cluster::start(table::V2_5, 1, &[]);
        cluster.configs[0].borrow_mut().keeps_last_in_sync_replica = is_kept;
        cluster.apply(&Fault::Kill { node: cluster.node(1) });
        cluster.run(30);
        cluster.apply(&Fault::Boot { node: cluster.node(1) });
        for id in 2..=4 {
            cluster.run(5).add_broker(
                table::V2_5,
                Mechanisms::of(table::V2_5),
                &properties(id, &[]),
            );
        }
        cluster.run(8).create_topic("t", &[&[2]]);
        cluster.apply(&Fault::Pause { node: cluster.node(4) });
        assert_eq!(reassign(&mut cluster, 1, 0, Some(&[3, 4])), error::NONE);
        cluster.run(3);

        // Broker 3 is then the only one in sync.
        cluster.apply(&Fault::Kill { node: cluster.node(2) });
        assert_eq!(reassign(cluster.run(30), 1, 0, None), code);
        assert_eq!(cluster.run(2).view(3).partitions.len(), replicas);
    }
}

#[test]
fn invalid_reassignments_change_nothing() {
    let mut cluster = moving(table::V2_5);
    for target in [&[][..], &[1, 1], &[-1], &[9]] {
        assert_eq!(reassign(&mut cluster, 1, 0, Some(target)), error::INVALID_REPLICA_ASSIGNMENT);
    }
    assert_eq!(reassign(&mut cluster, 1, 5, Some(&[1])), error::UNKNOWN_TOPIC_OR_PARTITION);
    assert_eq!(reassign(&mut cluster, 2, 0, Some(&[1])), error::NOT_CONTROLLER);
    assert_eq!(cluster.take_writes(), "");
}

#[test]
fn new_partitions_keep_a_reassignment_and_a_deletion_waits_for_it() {
    let mut cluster = moving(table::V2_5);
    let more = m::create_partitions_request::CreatePartitionsTopic::default()
        .with_name(topic_name("t"))
        .with_count(2)
        .with_assignments(None);
    cluster.request(1, m::CreatePartitionsRequest::default().with_topics(vec![more]), 1);
    cluster.run(1).request(
        1,
        m::DeleteTopicsRequest::default().with_topic_names(vec![topic_name("t")]),
        3,
    );
    let json = cluster.run(2).znode("/brokers/topics/t").expect("the topic is not deleted yet");
    assert!(json.contains(r#""1":["#) && json.contains(r#""adding_replicas":{"0":[3,4]}"#));
    assert!(!cluster.take_events().contains("deletes its replica"));
    cluster.apply(&Fault::Resume { node: cluster.node(4) });
    assert_eq!(cluster.run(5).znode("/brokers/topics/t"), None);
    assert_eq!(replica_counts(&cluster), [0, 0, 0]);
}

#[test]
fn a_reassignment_can_disallow_replication_factor_changes() {
    let mut cluster = Cluster::start(table::V4_4, 2, &[]);
    cluster.create_topic("t", &[&[2]]);
    for (ids, code) in [(&[1, 2][..], error::INVALID_REPLICATION_FACTOR), (&[1], error::NONE)] {
        let replicas = ids.iter().copied().map(m::BrokerId).collect();
        let partition = ReassignablePartition::default().with_replicas(Some(replicas));
        let topic = ReassignableTopic::default().with_name(topic_name("t"));
        let request = m::AlterPartitionReassignmentsRequest::default()
            .with_allow_replication_factor_change(false)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let body = call!(cluster, 2, AlterPartitionReassignments 1, request);
        assert_eq!(body.responses[0].partitions[0].error_code, code);
    }
}
