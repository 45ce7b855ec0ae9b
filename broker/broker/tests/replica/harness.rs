//! A replica manager that is called directly, with ZooKeeper and followers simulated by the test.

use broker::config::{Endpoint, KafkaConfig};
use broker::event::{BrokerContext, BrokerEvent};
use broker::log::Log;
use broker::mechanism::Mechanisms;
use broker::metadata_cache::{MetadataCache, PartitionMetadata};
use broker::replica::{IsrUpdateResult, ReplicaEvent, ReplicaManager, RequestId};
use broker::zk::{KafkaZkClient, ZkError, ZkIsrManager};
use bytes::Bytes;
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, TopicPartition};
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response};
use machine::{Conn, Duration, Input, SortedMap};
use zookeeper::wire::client::Response as ZkResponse;

use super::requests::{describe_request, describe_response};
use crate::environment::{FaultyDisk, TestEnvironment};

/// A replica manager with loaded logs, on the registered broker 1. Brokers 1 to 3 are alive.
pub struct BrokerHarness {
    pub environment: TestEnvironment,
    pub manager: ReplicaManager,
    config: KafkaConfig,
    zk_client: KafkaZkClient,
    isr_manager: ZkIsrManager,
    pub metadata: MetadataCache,
    last_request: u64,
    /// Requests without a response, and whether each is delayed.
    pub pending: SortedMap<u64, bool>,
    /// An upper bound for the number of requests to ZooKeeper, and the number of replies.
    zk_requests: u64,
    zk_replies: u64,
    /// The id of the last fetch session.
    pub session: i32,
    disk_is_paused: bool,
}

impl BrokerHarness {
    pub fn new(release: &'static KafkaRelease, change: impl FnOnce(&mut Mechanisms)) -> Self {
        Self::with_properties(release, &[], change)
    }

    pub fn with_properties(
        release: &'static KafkaRelease,
        properties: &[(&str, &str)],
        change: impl FnOnce(&mut Mechanisms),
    ) -> Self {
        let mut mechanisms = Mechanisms::of(release);
        change(&mut mechanisms);
        let fixed = [
            ("broker.id", "1"),
            ("zookeeper.connect", "zk:2181"),
            ("listeners", "PLAINTEXT://b1:9092"),
            ("log.dirs", "/data"),
            ("min.insync.replicas", "2"),
        ];
        let properties: Vec<_> = fixed
            .iter()
            .chain(properties)
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        let config = KafkaConfig::from_properties(&properties, release, mechanisms);
        let (config, _) = config.expect("the properties are valid");
        let mut metadata = MetadataCache::default();
        for id in 1..=3 {
            let endpoint =
                Endpoint { name: "PLAINTEXT".into(), host: format!("b{id}"), port: 9092 };
            metadata.brokers.insert(BrokerId(id), (vec![endpoint], None));
        }
        let partition = PartitionMetadata {
            leader: BrokerId(1),
            epoch: LeaderEpoch(0),
            isr: Vec::new(),
            replicas: Vec::new(),
            offline_replicas: Vec::new(),
            partition_epoch: 0,
            controller_epoch: ControllerEpoch(1),
        };
        let partitions = (0..3).map(|number| (number, partition.clone())).collect();
        metadata.topics.insert("orders".into(), partitions);
        let connect = "zk:2181".parse().expect("a valid connect string");
        let mut harness = Self {
            environment: TestEnvironment::new(FaultyDisk::new(1, 0)),
            manager: ReplicaManager::new(&config),
            isr_manager: ZkIsrManager::new(config.clone().into()),
            config,
            zk_client: KafkaZkClient::new(connect, Duration::from_secs(18), 10),
            metadata,
            last_request: 0,
            pending: SortedMap::new(),
            zk_requests: 0,
            zk_replies: 0,
            session: 0,
            disk_is_paused: false,
        };
        harness.call(|manager, _, cx, _| manager.log_manager.load_logs(&SortedMap::new(), cx));
        harness.manager.set_broker_epoch(BrokerEpoch(100));
        harness.take_transcript();
        harness
    }

    pub fn comment(&mut self, text: &str) {
        self.environment.log(&format!("-- {text}"));
    }

    pub fn take_transcript(&mut self) -> String {
        std::mem::take(&mut self.environment.transcript)
    }

    /// Sends a request. Returns the transcript of the request and its effects.
    pub fn send(&mut self, request: impl Into<Request>) -> String {
        let request = request.into();
        let version = match request {
            Request::Fetch(_) => 11,
            Request::ListOffsets(_) => 5,
            _ => 3,
        };
        self.send_version(request, version)
    }

    pub fn send_version(&mut self, request: Request, version: i16) -> String {
        self.last_request += 1;
        let id = RequestId(self.last_request);
        self.environment.log(&format!("> #{} {}", id.0, describe_request(&request)));
        let start = self.environment.transcript.len();
        self.pending.insert(id.0, false);
        let config = self.config.topic_defaults.clone();
        self.call(|manager, metadata, cx, events| match request {
            Request::Produce(body) => manager.produce(id, &body, &[], metadata, cx, events),
            Request::Fetch(body) => manager.fetch(id, &body, version, metadata, cx, events),
            Request::ListOffsets(body) => {
                manager.list_offsets(id, body, version, metadata, cx, events)
            }
            Request::OffsetForLeaderEpoch(body) => {
                manager.offsets_for_leader_epoch(id, body, version, metadata, cx, events);
            }
            Request::LeaderAndIsr(body) => {
                let topic_config = |_: &str| config.clone();
                manager.leader_and_isr(id, body, version, &topic_config, metadata, cx, events);
            }
            Request::StopReplica(body) => {
                manager.stop_replica(id, body, version, metadata, cx, events)
            }
            other => panic!("{:?} is not for a replica manager", other.api()),
        });
        self.environment.transcript[start..].to_owned()
    }

    /// ZooKeeper replies to the next request.
    pub fn zk_reply(&mut self, result: Result<ZkResponse, ZkError>) {
        self.zk_replies += 1;
        let number = self.zk_replies;
        self.environment.log(&format!("> reply {number} of ZooKeeper"));
        self.deliver_zk_reply(number, result);
    }

    fn deliver_zk_reply(&mut self, number: u64, reply: Result<ZkResponse, ZkError>) {
        let (completed, _) = self.environment.call(|cx| {
            self.isr_manager.handle_reply(number, reply, &self.manager, &mut self.zk_client, cx)
        });
        let Some((proposal, result)) = completed else { return };
        self.call(|manager, metadata, cx, events| {
            manager.complete_isr_update(&proposal, result, metadata, cx, events)
        });
        if matches!(result, IsrUpdateResult::Committed { .. }) {
            self.environment.log("  notifies the controller");
        }
    }

    /// ZooKeeper gives the same reply to all requests so far.
    pub fn zk_reply_to_all(&mut self, result: &Result<ZkResponse, ZkError>) {
        for number in 1..=self.zk_requests {
            self.deliver_zk_reply(number, result.clone());
        }
        // The manager may have sent another request, to read the state back.
        self.zk_requests += 1;
    }

    pub fn input(&mut self, input: &Input) {
        self.call(|manager, metadata, cx, events| manager.handle(input, metadata, cx, events));
    }

    pub fn advance(&mut self, span: Duration) {
        let end = self.environment.now + span;
        while let Some(at) = self.manager.wake_at().filter(|at| *at <= end) {
            self.environment.now = self.environment.now.max(at);
            self.input(&Input::Woke);
        }
        self.environment.now = end;
    }

    /// Pauses disk responses, and makes this percentage of disk calls block.
    pub fn pause_disk(&mut self, blocking_percent: u64) {
        self.disk_is_paused = true;
        self.environment.disk.blocking_percent = blocking_percent;
    }

    pub fn resume_disk(&mut self) {
        self.disk_is_paused = false;
        self.environment.disk.blocking_percent = 0;
        self.settle();
    }

    /// The last bytes sent on a connection.
    pub fn sent(&mut self) -> (Conn, Bytes) {
        self.environment.sent.pop_front().expect("something was sent")
    }

    /// The log of `orders-0`.
    pub fn log(&self) -> &Log {
        let id = TopicPartition::new("orders", 0);
        self.manager.log_manager.get(&id).expect("the log exists")
    }

    /// Delivers a disk response, or the wake-up that the manager is waiting for.
    fn settle(&mut self) {
        let is_due = self.manager.wake_at().is_some_and(|at| at <= self.environment.now);
        let response = if self.disk_is_paused { None } else { self.environment.disk.respond() };
        if let Some(input) = response.or(is_due.then_some(Input::Woke)) {
            self.input(&input);
        }
    }

    fn call(
        &mut self,
        call: impl FnOnce(
            &mut ReplicaManager,
            &MetadataCache,
            &mut BrokerContext<'_>,
            &mut Vec<ReplicaEvent>,
        ),
    ) {
        let mut replica_events = Vec::new();
        let metadata = &self.metadata;
        let manager = &mut self.manager;
        let ((), events) =
            self.environment.call(|cx| call(manager, metadata, cx, &mut replica_events));
        for event in events {
            self.zk_requests += u64::from(matches!(event, BrokerEvent::IsrUpdateRequested { .. }));
            if !matches!(
                event,
                BrokerEvent::Checkpointed { .. } | BrokerEvent::LogConfigured { .. }
            ) {
                self.environment.log(&format!("  * {event}"));
            }
        }
        for event in replica_events {
            self.record(&event);
        }
        self.settle();
    }

    /// Checks that every request is delayed at most once and completed exactly once.
    fn record(&mut self, event: &ReplicaEvent) {
        let (id, text) = match event {
            ReplicaEvent::Delayed(id) => {
                let was_delayed = self.pending.insert(id.0, true);
                assert_eq!(was_delayed, Some(false), "#{} was delayed twice", id.0);
                return self.environment.log(&format!("  #{} is delayed", id.0));
            }
            ReplicaEvent::Response(id, response) => {
                if let Response::Fetch(body) = response
                    && body.session_id != 0
                {
                    self.session = body.session_id;
                }
                (id, format!("← {}", describe_response(response)))
            }
            ReplicaEvent::NoResponse(id) => (id, "needs no response".to_owned()),
            ReplicaEvent::CloseConnection(id) => (id, "closes its connection".to_owned()),
            ReplicaEvent::ProposeIsr(proposal) => {
                let Self { environment, isr_manager, manager, zk_client, .. } = self;
                return environment
                    .call(|cx| isr_manager.submit(proposal.clone(), manager, zk_client, cx))
                    .0;
            }
            _ => return,
        };
        assert!(self.pending.remove(&id.0).is_some(), "#{} was completed twice", id.0);
        self.environment.log(&format!("  #{} {text}", id.0));
    }
}
