//! Tests for group coordinator requests that the simulated consumer never sends.

use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{error, messages as m};
use world::Fault;

use super::harness::{Cluster, call, topic_name};

/// A version 0 subscription to topic `a`.
const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\x01\0\x01a";

fn group() -> m::GroupId {
    m::GroupId("g".into())
}

/// A group with the offset 7 for the topics `a` and `b`, and a static member that reads only `a`.
fn cluster(release: &'static KafkaRelease) -> (Cluster, m::JoinGroupResponse) {
    use m::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    let settings = [
        ("offsets.topic.num.partitions", "1"),
        ("offsets.topic.replication.factor", "1"),
        ("offsets.retention.minutes", "1"),
        ("offsets.retention.check.interval.ms", "1000"),
    ];
    let mut cluster = Cluster::start(release, 1, &settings);
    cluster.request(1, m::FindCoordinatorRequest::default(), 0);
    let topics = ["a", "b"].map(|name| {
        cluster.create_topic(name, &[&[1]]);
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(7);
        OffsetCommitRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(vec![partition])
    });
    let commit = m::OffsetCommitRequest::default().with_group_id(group());
    cluster.run(1).request(1, commit.with_topics(topics.into()), 7);
    let member = join(&mut cluster, "", SUBSCRIPTION);
    (cluster, member)
}

fn join_request(instance: &'static str, subscription: &[u8]) -> m::JoinGroupRequest {
    let protocol =
        m::join_group_request::JoinGroupRequestProtocol::default().with_name("any".into());
    m::JoinGroupRequest::default()
        .with_group_id(group())
        .with_session_timeout_ms(600_000)
        .with_group_instance_id(Some(instance.into()))
        .with_protocol_type("consumer".into())
        .with_protocols(vec![protocol.with_metadata(subscription.to_vec().into())])
}

fn join(cluster: &mut Cluster, id: &str, subscription: &[u8]) -> m::JoinGroupResponse {
    let request = join_request("one", subscription).with_member_id(id.to_owned().into());
    let joined = call!(cluster, 1, JoinGroup 5, request);
    let sync = m::SyncGroupRequest::default()
        .with_group_id(group())
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id.clone());
    assert_eq!(call!(cluster, 1, SyncGroup 3, sync).error_code, error::NONE);
    joined
}

fn leave(cluster: &mut Cluster, member: m::JoinGroupResponse) {
    let request = m::LeaveGroupRequest::default().with_group_id(group());
    cluster.request(1, request.with_member_id(member.member_id), 2);
}

/// Requests each partition several times, which must not duplicate entries in the response.
fn offsets(cluster: &mut Cluster) -> Vec<i64> {
    let topics = ["a", "b", "a"].map(|name| {
        m::offset_fetch_request::OffsetFetchRequestTopic::default()
            .with_name(topic_name(name))
            .with_partition_indexes(vec![0; 100])
    });
    let request =
        m::OffsetFetchRequest::default().with_group_id(group()).with_topics(Some(topics.into()));
    let topics = call!(cluster, 1, OffsetFetch 5, request).topics;
    topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .map(|partition| partition.committed_offset)
        .collect()
}

#[test]
fn offsets_expire_when_no_member_subscribes_to_their_topic() {
    for (release, unsubscribed) in [(table::V2_3, 7), (table::V2_5, -1)] {
        let (mut cluster, member) = cluster(release);
        assert_eq!(offsets(cluster.run(70)), [7, unsubscribed]);
        leave(&mut cluster, member);
        assert_eq!(offsets(cluster.run(59)), [7, unsubscribed]);
        assert_eq!(offsets(cluster.run(3)), [-1, -1]);
    }
}

#[test]
fn offsets_are_deleted_by_request_and_with_their_topic() {
    let (mut cluster, _) = cluster(table::V2_5);
    let topics = ["a", "b", "c"].map(|name| {
        m::offset_delete_request::OffsetDeleteRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(vec![Default::default()])
    });
    let request =
        m::OffsetDeleteRequest::default().with_group_id(group()).with_topics(topics.into());
    let topics = call!(cluster, 1, OffsetDelete 0, request).topics;
    let codes: Vec<_> =
        topics.iter().map(|topic| error::name(topic.partitions[0].error_code)).collect();
    assert_eq!(codes, ["GROUP_SUBSCRIBED_TO_TOPIC", "NONE", "UNKNOWN_TOPIC_OR_PARTITION"]);
    cluster.apply(&Fault::Stop { node: cluster.node(1) });
    cluster.run(5);
    cluster.apply(&Fault::Restart { node: cluster.node(1) });
    assert_eq!(offsets(cluster.run(10)), [7, -1]);
    cluster.request(
        1,
        m::DeleteTopicsRequest::default().with_topic_names(vec![topic_name("a")]),
        3,
    );
    assert_eq!(offsets(cluster.run(2)), [-1, -1]);
}

#[test]
fn a_group_can_be_deleted_when_it_is_empty() {
    let (mut cluster, member) = cluster(table::V2_5);
    let inspect_and_delete = |cluster: &mut Cluster| {
        let listed = call!(cluster, 1, ListGroups 3, m::ListGroupsRequest::default()).groups.len();
        let describe = m::DescribeGroupsRequest::default().with_groups(vec![group(); 100]);
        // Version 0 cannot show that the member is static.
        let described = call!(cluster, 1, DescribeGroups 0, describe).groups;
        let states: String = described.iter().map(|group| group.group_state.as_str()).collect();
        let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![group()]);
        let code = call!(cluster, 1, DeleteGroups 2, delete).results[0].error_code;
        format!("{listed} {states} {}", error::name(code))
    };
    assert_eq!(inspect_and_delete(&mut cluster), "1 Stable NON_EMPTY_GROUP");
    leave(&mut cluster, member);
    assert_eq!(inspect_and_delete(&mut cluster), "1 Empty NONE");
    assert_eq!(inspect_and_delete(&mut cluster), "0 Dead GROUP_ID_NOT_FOUND");
}

#[test]
fn a_second_instance_of_a_static_member_fences_the_first() {
    let (mut cluster, first) = cluster(table::V2_5);
    assert_eq!(join(&mut cluster, "", SUBSCRIPTION).generation_id, first.generation_id);
    let again = join_request("one", SUBSCRIPTION).with_member_id(first.member_id);
    assert_eq!(call!(cluster, 1, JoinGroup 5, again).error_code, error::FENCED_INSTANCE_ID);
}

/// This is how a cooperative member triggers the second rebalance (KIP-429).
#[test]
fn a_changed_subscription_reaches_the_leader_in_a_new_generation() {
    let (mut cluster, first) = cluster(table::V2_5);
    let changed = [SUBSCRIPTION, b"owned partitions"].concat();
    let second = join(&mut cluster, &first.member_id, &changed);
    assert_eq!((second.generation_id, &second.members[0].metadata[..]), (2, &changed[..]));
}

/// The old client becomes the leader and sees the static member in its response. After the old
/// client leaves, no member rejoins and the rebalance timeout is 0.
#[test]
fn an_unresponsive_static_member_and_an_old_client_do_not_hang_the_broker() {
    let (mut cluster, _) = cluster(table::V2_5);
    let request = join_request("", SUBSCRIPTION).with_group_instance_id(None);
    let old = call!(cluster, 1, JoinGroup 2, request);
    assert_eq!(old.members.len(), 2);
    leave(&mut cluster, old);
    assert_eq!(offsets(cluster.run(1)), [7, 7]);
}
