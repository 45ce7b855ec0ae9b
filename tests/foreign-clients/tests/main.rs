//! Tests the brokers with librdkafka over real sockets. The client creates a topic, produces with
//! acks=all and consumes all records, also while the leader is killed and restarted, and as a
//! member of a group whose coordinator is killed.
//!
//! This crate is not a default member of the workspace, because librdkafka has to be compiled:
//! `cargo test -p foreign-clients`.

mod zookeeper;

use std::collections::BTreeSet;
use std::time::Duration;

use broker::config::KafkaConfig as BrokerConfig;
use broker::kafka_process::KafkaProcess;
use broker::mechanism::Mechanisms;
use kafka_wire::release::table;
use live::{LiveCluster, NodeSpec, Options};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{Offset, TopicPartitionList};

/// Long enough for a session to expire and for an election on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Three ZooKeeper servers and three brokers. Their files are deleted when the test ends.
struct Cluster {
    live: LiveCluster,
    bootstrap: String,
    _directory: tempfile::TempDir,
}

impl Cluster {
    fn start() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let mut live = LiveCluster::new(Options { seed: Some(1) });
        let connect = tests::start_ensemble(&mut live, directory.path());
        let names = ["kafka-1", "kafka-2", "kafka-3"];
        let addresses = names.map(|name| live.reserve_port(name, 9092).expect("a free port"));
        for ((index, name), address) in names.into_iter().enumerate().zip(addresses) {
            let settings = tests::properties(&[
                ("broker.id", &(index + 1).to_string()),
                ("listeners", &format!("PLAINTEXT://{address}")),
                ("zookeeper.connect", &connect),
                ("zookeeper.session.timeout.ms", "2000"),
                // On a busy machine an election may take longer than the default session timeout.
                ("zookeeper.connection.timeout.ms", "30000"),
                ("log.dirs", "/kafka"),
                ("offsets.topic.replication.factor", "3"),
            ]);
            let release = table::V3_9;
            let mechanisms = Mechanisms::of(release);
            let (config, _) = BrokerConfig::from_properties(&settings, release, mechanisms)
                .expect("the configuration is valid");
            let root = directory.path().join(name);
            let spec = NodeSpec::new(name, root);
            live.start(spec, move |_| KafkaProcess::new(config.clone())).expect("a node starts");
        }
        let bootstrap = addresses.map(|address| address.to_string()).join(",");
        Self { live, bootstrap, _directory: directory }
    }

    fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", &self.bootstrap).set("broker.address.family", "v4");
        config
    }

    /// Waits for all brokers: a topic with three replicas requires three registered brokers.
    fn wait_for_brokers(&self) {
        let consumer: BaseConsumer = self.client().create().expect("a client can be created");
        let until = std::time::Instant::now() + TIMEOUT;
        while std::time::Instant::now() < until {
            let metadata = consumer.fetch_metadata(None, TIMEOUT).expect("a broker responds");
            if metadata.brokers().len() == 3 {
                return;
            }
        }
        panic!("timed out waiting for all brokers to register");
    }

    async fn create(&self, topic: &str, partitions: i32) {
        self.wait_for_brokers();
        let admin: AdminClient<DefaultClientContext> =
            self.client().create().expect("a client can be created");
        let options = AdminOptions::new().operation_timeout(Some(TIMEOUT));
        let options = options.request_timeout(Some(TIMEOUT));
        let new = NewTopic::new(topic, partitions, TopicReplication::Fixed(3))
            .set("min.insync.replicas", "2");
        let created =
            admin.create_topics([&new], &options).await.expect("CreateTopics gets a response");
        assert_eq!(created, [Ok(topic.to_owned())]);
    }

    fn producer(&self) -> FutureProducer {
        let mut config = self.client();
        config.set("acks", "all").set("enable.idempotence", "false");
        config.set("message.timeout.ms", "60000").create().expect("a client can be created")
    }

    /// Consumes a partition from the beginning until all `wanted` values have been received.
    fn consume(&self, topic: &str, wanted: &BTreeSet<String>) -> BTreeSet<String> {
        let mut config = self.client();
        config.set("group.id", "assigned").set("enable.auto.commit", "false");
        let consumer: BaseConsumer = config.create().expect("a client can be created");
        let mut assignment = TopicPartitionList::new();
        assignment.add_partition_offset(topic, 0, Offset::Beginning).expect("the offset is valid");
        consumer.assign(&assignment).expect("assign succeeds");
        receive(&consumer, wanted)
    }

    /// Creates a consumer in the group `billing` and subscribes it to `topic`.
    fn subscribe(&self, topic: &str) -> BaseConsumer {
        let mut config = self.client();
        config.set("group.id", "billing").set("auto.offset.reset", "earliest");
        let consumer: BaseConsumer = config.create().expect("a client can be created");
        consumer.subscribe(&[topic]).expect("subscribe succeeds");
        consumer
    }

    fn leader(&self, topic: &str, partition: i32) -> Option<i32> {
        let consumer: BaseConsumer = self.client().create().expect("a client can be created");
        let metadata = consumer.fetch_metadata(Some(topic), TIMEOUT).ok()?;
        let mut partitions = metadata.topics().first()?.partitions().iter();
        let leader = partitions.find(|known| known.id() == partition)?.leader();
        (leader > 0).then_some(leader)
    }
}

/// Consumes until all `wanted` values have been received.
fn receive(consumer: &BaseConsumer, wanted: &BTreeSet<String>) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    let until = std::time::Instant::now() + TIMEOUT;
    while !wanted.is_subset(&seen) && std::time::Instant::now() < until {
        if let Some(Ok(message)) = consumer.poll(Duration::from_millis(200)) {
            let value = message.payload().expect("the record has a value");
            seen.insert(String::from_utf8(value.to_vec()).expect("the value is UTF-8"));
        }
    }
    seen
}

async fn produce(producer: &FutureProducer, topic: &str, values: &BTreeSet<String>) {
    for value in values {
        let record = FutureRecord::<(), _>::to(topic).partition(0).payload(value);
        producer.send(record, TIMEOUT).await.expect("the record is acknowledged");
    }
}

fn values(prefix: &str, count: u32) -> BTreeSet<String> {
    (0..count).map(|number| format!("{prefix}-{number:04}")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn creates_produces_and_consumes() {
    let cluster = Cluster::start();
    cluster.create("orders", 1).await;
    let written = values("order", 200);
    produce(&cluster.producer(), "orders", &written).await;
    assert_eq!(cluster.consume("orders", &written), written);
}

#[tokio::test(flavor = "multi_thread")]
async fn loses_nothing_while_the_leader_is_killed_and_restarted() {
    let mut cluster = Cluster::start();
    cluster.create("orders", 1).await;
    let producer = cluster.producer();
    let mut written = values("before", 50);
    produce(&producer, "orders", &written).await;
    let leader = cluster.leader("orders", 0).expect("the partition has a leader");
    let name = format!("kafka-{leader}");
    cluster.live.kill(&name).expect("the node is running");
    let during = values("during", 50);
    produce(&producer, "orders", &during).await;
    assert_ne!(cluster.leader("orders", 0), Some(leader));
    cluster.live.restart(&name).expect("the node restarts");
    let after = values("after", 50);
    produce(&producer, "orders", &after).await;
    written.extend(during);
    written.extend(after);
    assert_eq!(cluster.consume("orders", &written), written);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_continues_after_its_coordinator_was_killed() {
    let mut cluster = Cluster::start();
    cluster.create("orders", 1).await;
    let producer = cluster.producer();
    let [before, during, after] = ["before", "during", "after"].map(|prefix| values(prefix, 50));
    produce(&producer, "orders", &before).await;
    let member = cluster.subscribe("orders");
    assert_eq!(receive(&member, &before), before);
    member.commit_consumer_state(CommitMode::Sync).expect("the offset commit succeeds");
    // The group `billing` maps to partition 9 of `__consumer_offsets`.
    let coordinator = cluster.leader("__consumer_offsets", 9).expect("the partition has a leader");
    cluster.live.kill(&format!("kafka-{coordinator}")).expect("the node is running");
    produce(&producer, "orders", &during).await;
    assert_eq!(receive(&member, &during), during);
    member
        .commit_consumer_state(CommitMode::Sync)
        .expect("the offset commit succeeds on the new coordinator");
    drop(member);
    produce(&producer, "orders", &after).await;
    assert_eq!(receive(&cluster.subscribe("orders"), &after), after);
}
