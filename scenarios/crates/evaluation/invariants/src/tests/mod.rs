//! Tests the invariants with short, fixed event sequences that satisfy or violate them.
//! `tests/corpus/failing` shows that each invariant can also fail in a full simulation.

mod kafka;
mod kafka_logs;
mod liveness;
mod zk_clients;
mod zk_servers;
use std::sync::Arc;

use broker::event::{BrokerEvent, RecoveredLog};
use broker::zk::znode::{self, TopicPartitionState};
use bytes::Bytes;
use history::{CommittedState, History, NodeEvent, ObservedZkClient, ObservedZkServer, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_client::{ClientConfig, ClientKind, ProducerConfig};
use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition, Uuid,
};
use kafka_wire::release::table;
use machine::{Duration, Instant, SortedMap};
use scenario::expect::LossCause;
use world::NodeId;
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};
use zookeeper::id::{Epoch, ServerId, SessionId, Zxid};
use zookeeper::txn::{Acl, Txn, TxnHeader, TxnLogEntry};

use crate::registry::ALL_INVARIANTS;
use crate::{InvariantFailure, InvariantSet};

/// A world in which all nodes are healthy and connected, except for `down`.
#[derive(Default)]
struct TestWorld {
    down: Vec<NodeId>,
    /// The synced length of each server's log.
    durable: SortedMap<NodeId, u64>,
}

impl WorldQuery for TestWorld {
    fn is_up(&self, node: NodeId) -> bool {
        !self.down.contains(&node)
    }
    fn can_reach(&self, _from: NodeId, _to: NodeId) -> bool {
        true
    }
    fn durable_len(&self, node: NodeId, _path: &str) -> Option<u64> {
        self.durable.get(&node).copied()
    }
}

/// Feeds fixed node events to the invariants.
struct InvariantHarness {
    state: History,
    world: TestWorld,
    now: Instant,
    invariants: InvariantSet,
    failures: Vec<InvariantFailure>,
    zxid: u32,
    znode_versions: SortedMap<String, i32>,
}

/// The standalone ZooKeeper server, for tests that need only one.
const ZOOKEEPER: NodeId = NodeId(0);
const KAFKA_CLIENT: NodeId = NodeId(9);

fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

fn ids(ids: &[i32]) -> Arc<[BrokerId]> {
    ids.iter().copied().map(BrokerId).collect()
}

fn broker(id: i32) -> NodeId {
    NodeId(u32::try_from(id).expect("broker ids are not negative"))
}

impl InvariantHarness {
    /// Adds `servers` and, for each `(first, last)` pair, enables that range of [`ALL_INVARIANTS`].
    fn new(families: &[(&str, &str)], servers: std::ops::RangeInclusive<u32>) -> Self {
        let index = |name: &str| {
            ALL_INVARIANTS
                .iter()
                .position(|invariant| invariant.description.id == name)
                .expect("the invariant exists")
        };
        let invariants =
            families.iter().flat_map(|(first, last)| &ALL_INVARIANTS[index(first)..=index(last)]);
        let mut state =
            History { ensembles: vec![CommittedState::default()], ..History::default() };
        for id in servers {
            let server = ObservedZkServer::new(&format!("zk-{id}"), ServerId(u64::from(id)), 0);
            state.servers.insert(NodeId(id), server);
        }
        Self {
            state,
            world: TestWorld::default(),
            now: Instant::ZERO,
            invariants: InvariantSet::new(invariants),
            failures: Vec::new(),
            zxid: 0,
            znode_versions: SortedMap::new(),
        }
    }

    fn emit(&mut self, node: NodeId, event: NodeEvent) {
        self.state.apply_event(self.now, node, &event);
        self.failures.extend(self.invariants.on_event(node, &event, &self.state, &self.world));
    }

    fn advance_seconds(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            self.state.now = self.now;
            self.failures.extend(self.invariants.on_time_advanced(&self.state, &self.world));
        }
    }

    /// Asserts that exactly these invariants have failed since the last call.
    #[track_caller]
    fn expect(&mut self, invariants: &[&str]) {
        let failures = std::mem::take(&mut self.failures);
        let ids: Vec<_> = failures.iter().map(|failure| failure.invariant.id).collect();
        assert_eq!(ids, invariants, "{failures:#?}");
    }

    /// Asserts that these records are lost for causes that a scenario may allow.
    #[track_caller]
    fn expect_losses(&mut self, expected: &[(&str, LossCause, u64)]) {
        let losses = self.invariants.permissible_losses();
        let losses = losses
            .iter()
            .map(|(invariant, loss)| (invariant.invariant.id.as_str(), loss.cause, loss.records));
        assert_eq!(losses.collect::<Vec<_>>(), expected);
    }

    // -- ZooKeeper

    fn server_event(&mut self, server: u32, event: QuorumPeerEvent) {
        self.emit(NodeId(server), NodeEvent::ZooKeeper(event));
    }

    fn zk_client_event(&mut self, client: u32, event: ClientCnxnEvent) {
        self.emit(NodeId(client), NodeEvent::ZooKeeperClient(event));
    }

    /// Commits transactions as one multi.
    fn commit(&mut self, mut txns: Vec<Txn>) {
        self.zxid += 1;
        let zxid = Zxid::new(Epoch(0), self.zxid);
        let header = TxnHeader { session: SessionId(1), cxid: 0, zxid, time_ms: 0 };
        let txn = if txns.len() == 1 { txns.remove(0) } else { Txn::Multi(txns) };
        let record = Arc::new(TxnLogEntry::new(header, txn));
        self.server_event(0, QuorumPeerEvent::Proposed(record));
        self.server_event(0, QuorumPeerEvent::Committed { zxid });
    }

    /// Creates a znode, or sets it if it exists.
    fn write_txn(&mut self, path: &str, data: &[u8]) -> Txn {
        let version = self.znode_versions.entry(path.to_owned()).or_insert(-1);
        *version += 1;
        match *version {
            0 => create(path, data),
            version => {
                let data = Some(Bytes::copy_from_slice(data));
                Txn::SetData { path: path.into(), data, version }
            }
        }
    }

    fn set_znode(&mut self, path: &str, data: &[u8]) {
        let txn = self.write_txn(path, data);
        self.commit(vec![txn]);
    }

    fn delete_znode(&mut self, path: &str) {
        self.znode_versions.remove(path);
        self.commit(vec![Txn::Delete { path: path.into() }]);
    }

    // -- Kafka

    /// Three registered brokers, and `orders-0` on all of them without a leader.
    fn kafka() -> Self {
        // `leader-epoch-bump` is disabled, because these tests store ISRs without the leader
        // requests that it expects.
        let families = [
            ("acknowledged-offset", "fetch-answered-in-time"),
            ("committed-record-lost", "replica-lag-time"),
            ("flushed-record-lost", "partition-epoch-fencing"),
            ("partition-gets-leader", "isolated-zookeeper-steps-down"),
        ];
        let mut harness = Self::new(&families, 0..=0);
        for id in 1..=3 {
            harness.state.kafka.add_broker(broker(id), &format!("kafka-{id}"), BrokerId(id));
            harness.state.process_started(broker(id));
        }
        let producer = ProducerConfig {
            topic: "orders".into(),
            partition: None,
            interval: Duration::ZERO,
            records_per_batch: 1,
            record_bytes: 1,
            keys: None,
            tombstone_every: None,
            samples: None,
            written_properties: Default::default(),
            batches_max: None,
            acks: -1,
            idempotent: false,
            transactions: None,
            retries: 0,
            retry_backoff: Duration::ZERO,
            linger: Duration::ZERO,
            batch_bytes: 0,
            in_flight_max: 1,
            request_timeout: Duration::ZERO,
            delivery_timeout: Duration::ZERO,
            buffer_bytes: 0,
            request_bytes_max: 1 << 20,
            block_max: None,
            metadata_age_max: Duration::ZERO,
        };
        let config = ClientConfig {
            id: "p1".to_owned(),
            bootstrap: Vec::new(),
            release: table::V2_5,
            start_delay: Duration::ZERO,
            kind: ClientKind::Producer(producer),
            injected_bugs: Default::default(),
        };
        harness.state.kafka.add_client(KAFKA_CLIENT, &config);
        harness.state.process_started(KAFKA_CLIENT);
        harness.server_event(0, QuorumPeerEvent::StandaloneStarted);
        for id in 1..=3 {
            harness.set_znode(&znode::broker_path(BrokerId(id)), b"{}");
            harness.broker_event(id, BrokerEvent::Registered { epoch: BrokerEpoch(id.into()) });
            harness.broker_event(id, BrokerEvent::Serving);
        }
        harness.create_topic("orders", &[&[1, 2, 3]]);
        harness
    }

    /// Broker 1 leads `orders-0` in epoch 0, and all replicas have the same records with checksums
    /// 0, 1, ….
    fn kafka_with_records(records: u32) -> Self {
        let mut harness = Self::kafka();
        harness.elect(1, 0, &[1, 2, 3]);
        (0..records).for_each(|crc| harness.replicate(1, &[2, 3], 0, crc));
        harness
    }

    fn broker_event(&mut self, id: i32, event: BrokerEvent) {
        self.emit(broker(id), NodeEvent::Broker(event));
    }

    fn client_event(&mut self, event: KafkaClientEvent) {
        self.emit(KAFKA_CLIENT, NodeEvent::KafkaClient(event));
    }

    fn create_topic(&mut self, name: &str, assignment: &[&[i32]]) {
        let partitions =
            (0..).zip(assignment).map(|(number, replicas)| (number, ids(replicas).to_vec()));
        let json = znode::topic_json(&partitions.collect(), table::V2_5);
        self.set_znode(&format!("/brokers/topics/{name}"), &json);
    }

    /// Makes a broker the controller by creating `/controller` and setting `/controller_epoch`.
    fn elect_controller(&mut self, id: i32, epoch: &str) {
        let controller = znode::controller_json(BrokerId(id), 0);
        let txns = vec![
            self.write_txn("/controller", &controller),
            self.write_txn("/controller_epoch", epoch.as_bytes()),
        ];
        self.commit(txns);
    }

    /// Sets the state of `orders-0` in ZooKeeper.
    fn set_partition_state(&mut self, leader: i32, epoch: i32, isr: &[i32]) {
        let state = TopicPartitionState {
            controller_epoch: ControllerEpoch(1),
            leader: BrokerId(leader),
            leader_epoch: LeaderEpoch(epoch),
            isr: ids(isr).to_vec(),
        };
        self.set_znode(&znode::state_path(&orders()), &state.to_json());
    }

    /// Elects a leader of `orders-0` in ZooKeeper and informs all live brokers.
    fn elect(&mut self, leader: i32, epoch: i32, isr: &[i32]) {
        self.set_partition_state(leader, epoch, isr);
        self.become_leader(leader, epoch, isr);
        for id in (1..=3).filter(|id| *id != leader) {
            if self.world.is_up(broker(id)) {
                self.become_follower(id, leader, epoch);
            }
        }
    }

    /// Changes the ISR of `orders-0` as its leader would.
    fn change_isr(&mut self, leader: i32, epoch: i32, isr: &[i32]) {
        self.set_partition_state(leader, epoch, isr);
        let partition = orders();
        let epoch = LeaderEpoch(epoch);
        let isr = ids(isr);
        self.broker_event(
            leader,
            BrokerEvent::IsrUpdated { partition, epoch, isr, partition_epoch: 0 },
        );
    }

    fn become_leader(&mut self, id: i32, epoch: i32, isr: &[i32]) {
        let (log_end, high_watermark) = self.offsets(id);
        let event = BrokerEvent::BecameLeader {
            partition: orders(),
            topic_id: Uuid::ZERO,
            epoch: LeaderEpoch(epoch),
            controller_epoch: ControllerEpoch(1),
            isr: ids(isr),
            replica_count: None,
            partition_epoch: 0,
            log_end,
            high_watermark,
        };
        self.broker_event(id, event);
    }

    fn become_follower(&mut self, id: i32, leader: i32, epoch: i32) {
        let (log_end, high_watermark) = self.offsets(id);
        let event = BrokerEvent::BecameFollower {
            partition: orders(),
            topic_id: Uuid::ZERO,
            epoch: LeaderEpoch(epoch),
            controller_epoch: ControllerEpoch(1),
            leader: BrokerId(leader),
            log_end,
            high_watermark,
        };
        self.broker_event(id, event);
    }

    /// Returns a replica's log end offset and high watermark.
    fn offsets(&self, id: i32) -> (Offset, Offset) {
        let replica = self.state.kafka.replica_on(broker(id), "orders", 0);
        replica.map_or_else(Default::default, |replica| (replica.log.end(), replica.high_watermark))
    }

    /// Appends a single-record batch to a replica's log.
    fn append(&mut self, id: i32, epoch: i32, crc: u32, as_leader: bool) {
        let partition = orders();
        let base = self.offsets(id).0;
        let epoch = LeaderEpoch(epoch);
        let event = BrokerEvent::Appended { partition, epoch, base, last: base, crc, as_leader };
        self.broker_event(id, event);
    }

    fn set_high_watermark(&mut self, id: i32, to: i64, as_leader: bool) {
        let partition = orders();
        let offset = Offset(to);
        let event = BrokerEvent::HighWatermarkUpdated { partition, offset, as_leader };
        self.broker_event(id, event);
    }

    fn acknowledge(&mut self, id: i32, epoch: i32, base: i64, acks: i16, in_sync: u32) {
        let partition = orders();
        let epoch = LeaderEpoch(epoch);
        let base = Offset(base);
        let event =
            BrokerEvent::ProduceAcknowledged { partition, epoch, base, last: base, acks, in_sync };
        self.broker_event(id, event);
    }

    /// Replicates, commits and acknowledges one record.
    fn replicate(&mut self, leader: i32, followers: &[i32], epoch: i32, crc: u32) {
        let base = self.offsets(leader).0.0;
        self.append(leader, epoch, crc, true);
        followers.iter().for_each(|id| self.append(*id, epoch, crc, false));
        self.set_high_watermark(leader, base + 1, true);
        self.acknowledge(leader, epoch, base, -1, followers.len() as u32 + 1);
        followers.iter().for_each(|id| self.set_high_watermark(*id, base + 1, false));
    }

    fn truncate(&mut self, id: i32, from: i64, to: i64) {
        let partition = orders();
        let from = Offset(from);
        let to = Offset(to);
        self.broker_event(
            id,
            BrokerEvent::Truncated {
                partition,
                to,
                from,
                high_watermark: to,
                last_epoch_start: None,
            },
        );
    }

    fn kill_broker(&mut self, id: i32) {
        self.state.process_exited(broker(id));
        self.world.down.push(broker(id));
    }

    /// Restarts a broker, which recovers `orders-0` up to offset `end`.
    fn restart_broker(&mut self, id: i32, end: i64) {
        self.recover_log(id, end, 0);
    }

    /// Like `restart_broker`, with the recovery point that the broker finds on its disk.
    fn recover_log(&mut self, id: i32, end: i64, recovery_point: i64) {
        self.world.down.retain(|down| *down != broker(id));
        self.state.process_started(broker(id));
        let replica = self.state.kafka.replica_on(broker(id), "orders", 0);
        let epochs = replica.map(|replica| replica.log.epoch_start_offsets(Offset::ZERO));
        let epochs = epochs.unwrap_or_default().into_iter().filter(|(_, start)| start.0 < end);
        let recovered = RecoveredLog {
            partition: orders(),
            topic_id: Default::default(),
            start: Offset::ZERO,
            end: Offset(end),
            high_watermark: self.offsets(id).1.min(Offset(end)),
            recovery_point: Offset(recovery_point),
            epochs: epochs.collect(),
        };
        let replicas = Arc::new([recovered]);
        self.broker_event(id, BrokerEvent::LogsLoaded { clean_shutdown: false, replicas });
    }
}

fn create(path: &str, data: &[u8]) -> Txn {
    Txn::Create {
        path: path.into(),
        data: Some(Bytes::copy_from_slice(data)),
        acl: Acl::open_acl_unsafe(),
        ephemeral: false.into(),
        parent_cversion: 1,
    }
}

fn zk_client(client: u32) -> (NodeId, ObservedZkClient) {
    let addresses = SortedMap::from([("zk-0:2181".into(), ZOOKEEPER)]);
    (NodeId(client), ObservedZkClient::new(&format!("c{client}"), addresses))
}
