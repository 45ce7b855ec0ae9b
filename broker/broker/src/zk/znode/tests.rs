//! Checks that the znodes match those of a real Kafka 2.3.0 cluster byte for byte.

use kafka_wire::release::table;
use machine::SortedMap;
use proptest::prelude::*;

use super::*;

fn text(json: Vec<u8>) -> String {
    String::from_utf8(json).expect("JSON is text")
}

fn assignment(partitions: &[(i32, &[i32])]) -> SortedMap<i32, Vec<BrokerId>> {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    partitions.iter().map(|(partition, replicas)| (*partition, ids(replicas))).collect()
}

fn plain(port: u16) -> Endpoint {
    Endpoint { name: "PLAINTEXT".into(), host: "127.0.0.1".into(), port }
}

fn registered(endpoints: Vec<Endpoint>, rack: Option<&str>) -> BrokerInfo {
    let protocols = endpoints.iter().map(|endpoint| (endpoint.name.clone(), "PLAINTEXT".into()));
    BrokerInfo {
        security_protocols: protocols.collect(),
        endpoints,
        timestamp: 1_795_210_778_883,
        rack: rack.map(str::to_owned),
    }
}

#[test]
fn broker_registration_json() {
    let broker = registered(vec![plain(9091)], None);
    let json = concat!(
        r#"{"listener_security_protocol_map":{"PLAINTEXT":"PLAINTEXT"},"#,
        r#""endpoints":["PLAINTEXT://127.0.0.1:9091"],"jmx_port":-1,"host":"127.0.0.1","#,
        r#""timestamp":"1795210778883","port":9091,"version":4}"#
    );
    assert_eq!(text(broker.to_json()), json);
    assert_eq!(BrokerInfo::from_json(json.as_bytes()), Some(broker));
}

#[test]
fn broker_registration_json_with_a_rack_and_two_listeners() {
    let outside = Endpoint { name: "OUTSIDE".into(), host: "::1".into(), port: 19092 };
    let mut broker = registered(vec![outside, plain(9092)], Some("r1"));
    broker.security_protocols.insert("OUTSIDE".into(), "SSL".into());
    let json = concat!(
        r#"{"listener_security_protocol_map":{"OUTSIDE":"SSL","PLAINTEXT":"PLAINTEXT"},"#,
        r#""endpoints":["OUTSIDE://[::1]:19092","PLAINTEXT://127.0.0.1:9092"],"rack":"r1","#,
        r#""jmx_port":-1,"host":"127.0.0.1","timestamp":"1795210778883","port":9092,"version":4}"#
    );
    assert_eq!(text(broker.to_json()), json);
    assert_eq!(BrokerInfo::from_json(json.as_bytes()), Some(broker.clone()));
    broker.endpoints.pop();
    assert!(text(broker.to_json()).contains(r#""host":null,"#), "no plain address for old clients");
}

#[test]
fn partition_state_json() {
    let json = r#"{"controller_epoch":2,"leader":-1,"version":1,"leader_epoch":1,"isr":[1,2]}"#;
    let state = TopicPartitionState {
        controller_epoch: ControllerEpoch(2),
        leader: BrokerId::NONE,
        leader_epoch: LeaderEpoch(1),
        isr: vec![BrokerId(1), BrokerId(2)],
    };
    assert_eq!(text(state.to_json()), json);
    assert_eq!(TopicPartitionState::from_json(json.as_bytes()), Some(state.clone()));
    let otherwise =
        br#"{ "isr":[1,2], "leader_epoch":1, "new":{}, "leader":-1, "controller_epoch":2 }"#;
    assert_eq!(TopicPartitionState::from_json(otherwise), Some(state));
    assert_eq!(TopicPartitionState::from_json(br#"{"leader":1}"#), None);
    assert_eq!(TopicPartitionState::from_json(b""), None);
}

#[test]
fn partitions_are_in_scala_map_order() {
    let six: [(i32, &[i32]); 6] = [
        (0, &[2, 3, 1]),
        (1, &[3, 1, 2]),
        (2, &[1, 2, 3]),
        (3, &[2, 3, 1]),
        (4, &[3, 1, 2]),
        (5, &[1, 2, 3]),
    ];
    let six = assignment(&six);
    let json = concat!(
        r#"{"version":1,"partitions":{"4":[3,1,2],"5":[1,2,3],"1":[3,1,2],"#,
        r#""0":[2,3,1],"2":[1,2,3],"3":[2,3,1]}}"#
    );
    assert_eq!(text(topic_json(&six, table::V2_3)), json);
    assert_eq!(topic_from_json(json.as_bytes()), Some(six.clone()));
    // The znodes of the last three partitions were created in the order 4, 3, 5, those of the first
    // three in the order 2, 1, 0.
    let order = partition_iteration_order("first-test", &six);
    assert_eq!(order.into_iter().filter(|new| *new >= 3).collect::<Vec<_>>(), [4, 3, 5]);
    let three = assignment(&[(0, &[2, 3, 1]), (1, &[3, 1, 2]), (2, &[1, 2, 3])]);
    assert_eq!(partition_iteration_order("first-test", &three), [2, 1, 0]);
}

#[test]
fn the_topic_znode_lists_reassignments_in_2_5() {
    let single_partition = assignment(&[(0, &[1])]);
    assert_eq!(
        text(topic_json(&single_partition, table::V2_3)),
        r#"{"version":1,"partitions":{"0":[1]}}"#
    );
    let json =
        r#"{"version":2,"partitions":{"0":[1]},"adding_replicas":{},"removing_replicas":{}}"#;
    assert_eq!(text(topic_json(&single_partition, table::V2_5)), json);
    assert_eq!(topic_from_json(json.as_bytes()), Some(single_partition));
    assert_eq!(topic_from_json(br#"{"partitions":{"x":[1]}}"#), None);
}

#[test]
fn small_znodes() {
    let controller = r#"{"version":1,"brokerid":3,"timestamp":"1795210779151"}"#;
    assert_eq!(text(controller_json(BrokerId(3), 1_795_210_779_151)), controller);
    assert_eq!(controller_from_json(controller.as_bytes()), Some(BrokerId(3)));
    assert_eq!(parse_controller_epoch(b"12"), Some(ControllerEpoch(12)));
    assert_eq!(parse_controller_epoch(b"x"), None);
    let change = r#"{"version":2,"entity_path":"topics/first-test"}"#;
    let topic = ConfigResource::Topic("first-test".to_owned());
    assert_eq!(text(config_change_json(&topic)), change);
    assert_eq!(config_change_from_json(change.as_bytes()), Some(topic));
    let isr = r#"{"version":1,"partitions":[{"topic":"t","partition":0}]}"#;
    let partitions = vec![TopicPartition::new("t", 0)];
    assert_eq!(text(partitions_json(&partitions)), isr);
    assert_eq!(partitions_from_json(isr.as_bytes()), Some(partitions));
    let ids = r#"{"version":1,"broker":2,"block_start":"2000","block_end":"2999"}"#;
    assert_eq!(text(producer_id_block_json(BrokerId(2), 2000)), ids);
    assert_eq!(next_producer_id_block_start(ids.as_bytes()), Some(3000));
}

#[test]
fn a_cluster_id_has_22_characters() {
    let json = r#"{"version":"1","id":"igYE2MDXQ1mFXdO2dyHbKg"}"#;
    assert_eq!(text(cluster_id_json("igYE2MDXQ1mFXdO2dyHbKg")), json);
    assert_eq!(cluster_id_from_json(json.as_bytes()).as_deref(), Some("igYE2MDXQ1mFXdO2dyHbKg"));
    let bytes = [
        0x8a, 0x06, 0x04, 0xd8, 0xc0, 0xd7, 0x43, 0x59, 0x85, 0x5d, 0xd3, 0xb6, 0x77, 0x21, 0xdb,
        0x2a,
    ];
    assert_eq!(Uuid(u128::from_be_bytes(bytes)).to_string(), "igYE2MDXQ1mFXdO2dyHbKg");
}

#[test]
fn configs_are_in_java_properties_order() {
    assert_eq!(text(config_json(&SortedMap::new())), r#"{"version":1,"config":{}}"#);
    let json = concat!(
        r#"{"version":1,"config":{"min.insync.replicas":"2","#,
        r#""unclean.leader.election.enable":"true"}}"#
    );
    let config = config_from_json(json.as_bytes()).expect("the JSON is valid");
    assert_eq!(text(config_json(&config)), json);
}

proptest! {
    #[test]
    fn znodes_round_trip(
        texts in prop::collection::btree_map(".{0,8}", ".{0,8}", 0..20),
        partitions in prop::collection::btree_map(
            0..200, prop::collection::vec((0..9).prop_map(BrokerId), 0..4), 0..40,
        ),
    ) {
        let texts = SortedMap::from_iter(texts);
        let partitions = SortedMap::from_iter(partitions);
        prop_assert_eq!(config_from_json(&config_json(&texts)), Some(texts));
        for release in KafkaRelease::all() {
            let read = topic_from_json(&topic_json(&partitions, release));
            prop_assert_eq!(read.as_ref(), Some(&partitions));
        }
        prop_assert_eq!(partition_iteration_order("t", &partitions).len(), partitions.len());
    }

    #[test]
    fn invalid_bytes_do_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
        drop(TopicPartitionState::from_json(&bytes));
        drop(BrokerInfo::from_json(&bytes));
        drop(topic_from_json(&bytes));
        drop(partitions_from_json(&bytes));
        next_producer_id_block_start(&bytes);
    }
}
