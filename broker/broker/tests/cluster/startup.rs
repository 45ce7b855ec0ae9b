//! Startup and shutdown of brokers.

use broker::mechanism::Mechanisms;
use broker::zk::ZkError;
use kafka_wire::id::BrokerId;
use kafka_wire::release::table;
use world::Fault;
use zookeeper::txn::Acl;
use zookeeper::wire::client::{Request as ZkRequest, Response as ZkResponse};

use super::harness::{Cluster, properties};

fn start_alone(settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.take_writes();
    let release = table::V2_3;
    cluster.add_broker(release, Mechanisms::of(release), &properties(1, settings));
    cluster.run(10);
    cluster
}

#[test]
fn the_first_broker_creates_znodes_in_the_same_order_as_kafka() {
    let mut cluster = start_alone(&[("zookeeper.connect", "zk:2181/kafka01")]);
    assert_eq!(cluster.view(1).state, "serving");
    let writes = cluster.take_writes();
    let paths: Vec<_> = writes.split_whitespace().filter(|word| word.starts_with('/')).collect();
    insta::assert_snapshot!(paths.join("\n"), @r"
    /kafka01
    /kafka01/consumers
    /kafka01/brokers
    /kafka01/brokers/ids
    /kafka01/brokers/topics
    /kafka01/config
    /kafka01/config/changes
    /kafka01/admin
    /kafka01/admin/delete_topics
    /kafka01/brokers/seqid
    /kafka01/isr_change_notification
    /kafka01/latest_producer_id_block
    /kafka01/log_dir_event_notification
    /kafka01/config/topics
    /kafka01/config/clients
    /kafka01/config/users
    /kafka01/config/brokers
    /kafka01/cluster
    /kafka01/cluster/id
    /kafka01/brokers/ids/1
    /kafka01/brokers/ids/1
    /kafka01/controller_epoch
    /kafka01/controller
    /kafka01/controller_epoch
    /kafka01/latest_producer_id_block
    ");
    let registration = cluster.znode("/kafka01/brokers/ids/1").expect("the broker is registered");
    assert!(registration.contains(r#""endpoints":["PLAINTEXT://kafka-1:9092"]"#), "{registration}");
    insta::assert_snapshot!(cluster.take_events(), @r"
    kafka-1 loads its logs after an unclean shutdown (log count: 0)
    kafka-1 registers (broker epoch 28)
    kafka-1 becomes the controller (epoch 1)
    kafka-1 sends UpdateMetadata to broker 1
    kafka-1 starts serving requests
    kafka-1 applies UpdateMetadata from controller 1 (epoch 1)
    kafka-1 updates its metadata for 0 partitions
    ");
}

#[test]
fn a_broker_does_not_start_with_another_brokers_id_or_endpoint() {
    let mut cluster = start_alone(&[]);
    let registration = cluster.znode("/brokers/ids/1");
    let release = table::V2_5;
    let endpoint = ("advertised.listeners", "PLAINTEXT://kafka-1:9092");
    cluster.add_broker(release, Mechanisms::of(release), &properties(2, &[endpoint]));
    cluster.run(10);
    let reason = "Configured end points kafka-1:9092 in advertised listeners are already \
                  registered by broker 1";
    assert_eq!(cluster.exit_reason(2), Some(reason));
    // Broker 1 itself cannot register its id again until its old session has expired.
    cluster.apply(&Fault::Kill { node: cluster.node(1) });
    cluster.apply(&Fault::Boot { node: cluster.node(1) });
    cluster.run(2);
    let reason = cluster.exit_reason(1).expect("the broker should fail to start");
    assert!(reason.starts_with("/brokers/ids/1 exists and belongs to session"), "{reason}");
    assert_eq!(cluster.znode("/brokers/ids/1"), registration);
    cluster.run(10);
    cluster.apply(&Fault::Boot { node: cluster.node(1) });
    cluster.run(10);
    assert_eq!(cluster.view(1).state, "serving");
}

#[test]
fn a_log_directory_belongs_to_one_broker() {
    let mut cluster = start_alone(&[]);
    cluster.apply(&Fault::Stop { node: cluster.node(1) });
    cluster.run(10);
    assert_eq!(cluster.exit_reason(1), Some("stopped"));
    cluster.configs[0].borrow_mut().id = BrokerId(7);
    cluster.apply(&Fault::Boot { node: cluster.node(1) });
    cluster.run(10);
    let reason = "Configured broker.id 7 doesn't match stored broker.id 1 in meta.properties.";
    assert_eq!(cluster.exit_reason(1), Some(reason));
}

#[test]
fn a_broker_gives_up_without_zookeeper() {
    let mut cluster = Cluster::new();
    cluster.apply(&Fault::PowerLoss { host: cluster.zk_host() });
    let release = table::V2_3;
    cluster.add_broker(release, Mechanisms::of(release), &properties(1, &[]));
    cluster.run(60);
    let reason = "Timed out waiting for connection while in state: CONNECTING";
    assert_eq!(cluster.exit_reason(1), Some(reason));
}

#[test]
fn a_broker_registers_again_in_a_new_session() {
    let mut cluster = start_alone(&[]);
    let first = cluster.view(1).broker_epoch;
    cluster.take_events();
    let from = cluster.host(1);
    let to = cluster.zk_host();
    cluster.apply(&Fault::Cut { from, to });
    cluster.run(20);
    assert_eq!(cluster.znode("/brokers/ids/1"), None);
    cluster.apply(&Fault::HealAll);
    cluster.run(20);
    assert!(cluster.view(1).broker_epoch > first);
    insta::assert_snapshot!(cluster.take_events(), @r"
    kafka-1 is no longer the controller (epoch 1): its session has expired
    kafka-1 registers (broker epoch 31)
    kafka-1 becomes the controller (epoch 2)
    kafka-1 sends UpdateMetadata to broker 1
    kafka-1 applies UpdateMetadata from controller 1 (epoch 2)
    kafka-1 updates its metadata for 0 partitions
    ");
}

#[test]
fn zookeeper_requests_survive_connection_loss_but_not_session_expiry() {
    let mut cluster = Cluster::new();
    let create = |number| ZkRequest::Create {
        path: format!("/{number}").into(),
        data: None,
        acl: Acl::open_acl_unsafe(),
        flags: 0,
    };
    let from = cluster.client_host();
    let to = cluster.zk_host();
    // This exceeds the limit on in-flight requests. The replies arrive in the order of the
    // requests.
    let replies = cluster.zk((0..30).map(create).collect());
    let paths = replies.into_iter().map(|reply| match reply {
        Ok(ZkResponse::Create { path }) => path.to_string(),
        other => panic!("{other:?}"),
    });
    assert!(paths.eq((0..30).map(|number| format!("/{number}"))));
    cluster.apply(&Fault::Cut { from, to });
    cluster.send_to_zk((30..60).map(create).collect());
    cluster.run(2);
    cluster.apply(&Fault::HealAll);
    assert!(cluster.zk_replies(30).iter().all(Result::is_ok));
    cluster.apply(&Fault::Cut { from, to });
    cluster.send_to_zk((60..90).map(create).collect());
    cluster.run(30);
    cluster.apply(&Fault::HealAll);
    assert_eq!(cluster.zk_replies(30), vec![Err(ZkError::SessionExpired); 30]);
    assert!(cluster.zk(vec![create(90)])[0].is_ok(), "there is a new session");
}
