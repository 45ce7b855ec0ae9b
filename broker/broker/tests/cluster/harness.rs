//! A simulated cluster, and a client that sends it individual requests.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use broker::config::KafkaConfig;
use broker::event::{BrokerContext, BrokerEvent};
use broker::kafka_process::{BrokerView, KafkaProcess};
use broker::mechanism::Mechanisms;
use broker::zk::{KafkaZkClient, RequestOwner, ZkClientEvent, ZkError};
use bytes::Bytes;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response, decode_response, encode_request, error, messages as m};
use machine::{
    Conn, Context, Duration, FrameDecoder, Input, Instant, Level, Machine, SortedMap, WorkTime,
};
use world::{Fault, Hardware, HostId, HostSpec, NodeId, World};
use zookeeper::config::QuorumPeerConfig;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::quorum_peer::QuorumPeer;
use zookeeper::txn::Txn;
use zookeeper::wire::client::{Request as ZkRequest, Response as ZkResponse};

enum Node {
    ZooKeeper(Box<QuorumPeer>),
    Broker(Box<KafkaProcess>),
    Client(Box<Client>),
}

#[derive(Clone, Debug)]
enum Event {
    ZooKeeper(QuorumPeerEvent),
    Broker(BrokerEvent),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ZooKeeper(event) => event.fmt(f),
            Self::Broker(event) => event.fmt(f),
        }
    }
}

impl machine::Event for Event {
    fn level(&self) -> Level {
        Level::Info
    }
}

impl Machine for Node {
    type Event = Event;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, Event>) {
        match self {
            Self::ZooKeeper(server) => {
                cx.with_component("server", Event::ZooKeeper, |cx| server.handle(input, cx));
            }
            Self::Broker(broker) => {
                cx.with_component("broker", Event::Broker, |cx| broker.handle(input, cx));
            }
            Self::Client(client) => {
                cx.with_component("client", Event::Broker, |cx| client.handle(&input, cx));
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        match self {
            Self::ZooKeeper(server) => server.wake_at(),
            Self::Broker(broker) => broker.wake_at(),
            Self::Client(client) => client.zk.wake_at(),
        }
    }

    fn view(&self) {}
}

/// Requests to be sent by the client, and the received responses.
#[derive(Default)]
struct Mailbox {
    requests: Vec<(String, Bytes)>,
    responses: Vec<Bytes>,
    zk_requests: Vec<ZkRequest>,
    zk_replies: Vec<Result<ZkResponse, ZkError>>,
}

/// Sends each request on a separate connection.
struct Client {
    mailbox: Rc<RefCell<Mailbox>>,
    zk: KafkaZkClient,
    conns: SortedMap<Conn, (Bytes, FrameDecoder)>,
}

impl Client {
    fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let mailbox = &mut *self.mailbox.borrow_mut();
        match input {
            Input::Booted => self.zk.start(cx),
            Input::Opened { conn, .. } if self.conns.contains_key(conn) => {
                cx.send(*conn, self.conns[conn].0.clone());
            }
            Input::Received { conn, bytes } if self.conns.contains_key(conn) => {
                let frames = &mut self.conns.get_mut(conn).expect("the connection exists").1;
                frames.push(bytes);
                mailbox.responses.extend(frames.next_frame().expect("a response is a frame"));
            }
            _ => {}
        }
        for (address, frame) in mailbox.requests.drain(..) {
            let conn = cx.connect(&address);
            self.conns.insert(conn, (frame, FrameDecoder::new(usize::MAX)));
        }
        for request in mailbox.zk_requests.drain(..) {
            self.zk.submit(RequestOwner::Admin(0), request, cx);
        }
        let mut events = Vec::new();
        self.zk.handle(input, cx, &mut events);
        mailbox.zk_replies.extend(events.into_iter().filter_map(|event| match event {
            ZkClientEvent::Reply { result, .. } => Some(result),
            _ => None,
        }));
    }
}

/// Sends a request to a broker, and returns the body of the response.
macro_rules! call {
    ($cluster:expr, $broker:expr, $api:ident $version:literal, $request:expr) => {
        match $cluster.request($broker, $request, $version) {
            Some(kafka_wire::Response::$api(body)) => body,
            other => panic!("unexpected response: {other:?}"),
        }
    };
}
pub(super) use call;

/// ZooKeeper, brokers numbered from 1, and a client. Faults are injected with `cluster.apply(…)`.
pub struct Cluster {
    world: World<Node>,
    mailbox: Rc<RefCell<Mailbox>>,
    zookeeper: NodeId,
    client: NodeId,
    brokers: Vec<NodeId>,
    /// The configs that the brokers use at their next start.
    pub configs: Vec<Rc<RefCell<KafkaConfig>>>,
    /// The events of the brokers, and the writes to ZooKeeper.
    events: Vec<String>,
    writes: Vec<String>,
}

pub fn properties(id: usize, more: &[(&str, &str)]) -> Vec<(String, String)> {
    let listener = format!("PLAINTEXT://kafka-{id}:9092");
    let id = id.to_string();
    let own = [
        ("broker.id", id.as_str()),
        ("zookeeper.connect", "zk:2181"),
        ("listeners", &listener),
        ("log.dirs", "/data"),
    ];
    let lines = own.iter().chain(more);
    lines.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// Broker 1 is also the only controller.
fn kraft_properties(id: usize) -> Vec<(String, String)> {
    let mut lines = vec![
        ("process.roles", "broker"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "1@kafka-1:9093"),
    ];
    if id == 1 {
        lines[0].1 = "broker,controller";
        lines.push(("listeners", "PLAINTEXT://kafka-1:9092,CONTROLLER://kafka-1:9093"));
    }
    lines.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

impl Cluster {
    /// A cluster of `brokers` brokers of this version, with these additional settings, that has
    /// been running for ten seconds.
    pub fn start(
        release: &'static KafkaRelease,
        brokers: usize,
        settings: &[(&str, &str)],
    ) -> Self {
        Self::start_with(release, Mechanisms::of(release), brokers, settings)
    }

    pub fn start_with(
        release: &'static KafkaRelease,
        mechanisms: Mechanisms,
        brokers: usize,
        settings: &[(&str, &str)],
    ) -> Self {
        let mut cluster = Self::new();
        for id in 1..=brokers {
            let mut properties = properties(id, settings);
            if !release.has_zookeeper {
                properties.extend(kraft_properties(id));
            }
            cluster.add_broker(release, mechanisms.clone(), &properties);
            cluster.run(2);
        }
        cluster.run(8);
        cluster
    }

    /// A cluster with only ZooKeeper and the client.
    pub fn new() -> Self {
        let mut world = World::new(1);
        world.set_hardware(Hardware { work_time: WorkTime::TYPICAL, ..Hardware::default() });
        let config = [("dataDir", "/zk"), ("clientPort", "2181"), ("tickTime", "2000")];
        let config = config.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let release = zookeeper::release::table::V3_6_3;
        let (config, _) =
            QuorumPeerConfig::from_properties(&config, None, release, release.mechanisms())
                .expect("the configuration is valid");
        let host = world.add_host(HostSpec::simple("zk"));
        let zookeeper = world.add_node("zk", host, move |_| {
            Node::ZooKeeper(Box::new(QuorumPeer::new(config.clone())))
        });
        let mailbox = Rc::new(RefCell::new(Mailbox::default()));
        let host = world.add_host(HostSpec::simple("client"));
        let shared = mailbox.clone();
        let client = world.add_node("client", host, move |_| {
            let connect = "zk:2181".parse().expect("an address is a connect string");
            let zk = KafkaZkClient::new(connect, Duration::from_secs(6), 10);
            let mailbox = shared.clone();
            let conns = SortedMap::new();
            Node::Client(Box::new(Client { mailbox, zk, conns }))
        });
        let mut cluster = Self {
            world,
            mailbox,
            zookeeper,
            client,
            brokers: Vec::new(),
            configs: Vec::new(),
            events: Vec::new(),
            writes: Vec::new(),
        };
        cluster.apply(&Fault::Boot { node: zookeeper });
        cluster.run(1);
        cluster.apply(&Fault::Boot { node: client });
        cluster.run(1);
        cluster
    }

    /// Adds a broker and starts it.
    pub fn add_broker(
        &mut self,
        release: &'static KafkaRelease,
        mechanisms: Mechanisms,
        properties: &[(String, String)],
    ) {
        let (config, _) = KafkaConfig::from_properties(properties, release, mechanisms)
            .expect("the settings are valid");
        let config = Rc::new(RefCell::new(config));
        self.configs.push(config.clone());
        let name = format!("kafka-{}", self.brokers.len() + 1);
        let host = self.world.add_host(HostSpec::simple(&name));
        let node = self.world.add_node(&name, host, move |_| {
            Node::Broker(Box::new(KafkaProcess::new(config.borrow().clone())))
        });
        self.brokers.push(node);
        self.apply(&Fault::Boot { node });
    }

    pub fn node(&self, broker: usize) -> NodeId {
        self.brokers[broker - 1]
    }

    pub fn host(&self, broker: usize) -> HostId {
        self.world.host_of(self.node(broker))
    }

    pub fn client_host(&self) -> HostId {
        self.world.host_of(self.client)
    }

    pub fn zk_host(&self) -> HostId {
        self.world.host_of(self.zookeeper)
    }

    pub fn apply(&mut self, fault: &Fault) {
        self.world.apply(fault);
    }

    /// Runs the cluster for this many seconds.
    pub fn run(&mut self, seconds: u64) -> &mut Self {
        let end = self.world.now() + Duration::from_secs(seconds);
        while self.step(end) {}
        self.world.advance_to(end);
        self
    }

    fn step(&mut self, end: Instant) -> bool {
        let Some(step) = self.world.step_until(end) else { return false };
        assert_eq!(step.panicked, None);
        let node = step.node;
        for event in self.world.take_events() {
            match event {
                Event::ZooKeeper(QuorumPeerEvent::Applied { record, .. }) => {
                    write_lines(&record.txn, &mut self.writes);
                }
                Event::Broker(BrokerEvent::Session(_) | BrokerEvent::Checkpointed { .. })
                | Event::ZooKeeper(_) => {}
                Event::Broker(event) => {
                    self.events.push(format!("{} {event}", self.world.name_of(node)));
                }
            }
        }
        true
    }

    /// The events of the brokers since the last call, one per line.
    pub fn take_events(&mut self) -> String {
        std::mem::take(&mut self.events).join("\n")
    }

    /// The changes in ZooKeeper since the last call, one per line.
    pub fn take_writes(&mut self) -> String {
        std::mem::take(&mut self.writes).join("\n")
    }

    pub fn exit_reason(&self, broker: usize) -> Option<&str> {
        self.world.exit_of(self.node(broker)).map(|(_, reason)| reason)
    }

    pub fn view(&self, broker: usize) -> BrokerView {
        match self.world.machine(self.node(broker)) {
            Some(Node::Broker(broker)) => broker.view(),
            _ => panic!("broker {broker} is not running"),
        }
    }

    /// The data of a znode; `None` if it does not exist.
    pub fn znode(&self, path: &str) -> Option<String> {
        let Some(Node::ZooKeeper(server)) = self.world.machine(self.zookeeper) else { return None };
        let node = server.tree()?.get(path)?;
        Some(String::from_utf8_lossy(node.data().map_or(&[][..], |data| data)).into_owned())
    }

    /// Sends requests to ZooKeeper and waits for all replies.
    pub fn zk(&mut self, requests: Vec<ZkRequest>) -> Vec<Result<ZkResponse, ZkError>> {
        let count = requests.len();
        self.send_to_zk(requests);
        self.zk_replies(count)
    }

    pub fn send_to_zk(&mut self, requests: Vec<ZkRequest>) {
        self.mailbox.borrow_mut().zk_requests = requests;
        self.world.wake(self.client);
    }

    /// Waits for this many replies.
    pub fn zk_replies(&mut self, count: usize) -> Vec<Result<ZkResponse, ZkError>> {
        let replies = self.wait(60, |mailbox| {
            let is_complete = mailbox.zk_replies.len() == count;
            is_complete.then(|| std::mem::take(&mut mailbox.zk_replies))
        });
        replies.expect("all requests get a reply")
    }

    /// Sends a request to a broker and waits up to a minute for the response.
    pub fn request(
        &mut self,
        broker: usize,
        request: impl Into<Request>,
        version: i16,
    ) -> Option<Response> {
        self.request_at(&format!("kafka-{broker}:9092"), request.into(), version)
    }

    /// Sends a request to the listener of the KRaft controller.
    pub fn request_controller(&mut self, request: impl Into<Request>, version: i16) -> Response {
        self.request_at("kafka-1:9093", request.into(), version).expect("the controller responds")
    }

    fn request_at(&mut self, address: &str, request: Request, version: i16) -> Option<Response> {
        let frame = encode_request(&request, version, 0, "test");
        self.mailbox.borrow_mut().requests.push((address.to_owned(), frame));
        self.world.wake(self.client);
        let frame = self.wait(60, |mailbox| mailbox.responses.pop())?;
        Some(decode_response(frame, request.api(), version).expect("the response is valid"))
    }

    fn wait<T>(&mut self, seconds: u64, take: impl Fn(&mut Mailbox) -> Option<T>) -> Option<T> {
        let end = self.world.now() + Duration::from_secs(seconds);
        loop {
            if let Some(found) = take(&mut self.mailbox.borrow_mut()) {
                return Some(found);
            }
            if !self.step(end) {
                return None;
            }
        }
    }

    /// The name, error and message of each resource in the response to an admin request.
    pub fn outcome(&mut self, broker: usize, request: impl Into<Request>, version: i16) -> String {
        let response = self.request(broker, request, version).expect("the broker responds");
        let line = |name: &str, code: i16, message: Option<&str>| {
            let message = message.filter(|message| !message.is_empty());
            let message = message.map(|message| format!(": {message}")).unwrap_or_default();
            format!("{name} {}{message}", error::name(code))
        };
        let lines: Vec<_> = match &response {
            Response::CreateTopics(body) => {
                let topics = body.topics.iter();
                topics
                    .map(|result| {
                        line(&result.name, result.error_code, result.error_message.as_deref())
                    })
                    .collect()
            }
            Response::CreatePartitions(body) => {
                let topics = body.results.iter();
                topics
                    .map(|result| {
                        line(&result.name, result.error_code, result.error_message.as_deref())
                    })
                    .collect()
            }
            Response::DeleteTopics(body) => {
                let topics = body.responses.iter();
                topics.map(|result| line(name_of(&result.name), result.error_code, None)).collect()
            }
            Response::Metadata(body) => {
                let topics = body.topics.iter();
                topics.map(|result| line(name_of(&result.name), result.error_code, None)).collect()
            }
            Response::AlterConfigs(body) => {
                let resources = body.responses.iter();
                resources
                    .map(|result| {
                        line(
                            &result.resource_name,
                            result.error_code,
                            result.error_message.as_deref(),
                        )
                    })
                    .collect()
            }
            Response::DescribeConfigs(body) => {
                let resources = body.results.iter();
                resources
                    .map(|result| {
                        line(
                            &result.resource_name,
                            result.error_code,
                            result.error_message.as_deref(),
                        )
                    })
                    .collect()
            }
            other => panic!("{} is not an admin request", other.api().name()),
        };
        lines.join("\n")
    }

    /// Creates a topic with this replica assignment.
    pub fn create_topic(&mut self, name: &str, assignment: &[&[i32]]) {
        let assignments = (0..).zip(assignment).map(|(partition, ids)| {
            m::create_topics_request::CreatableReplicaAssignment::default()
                .with_partition_index(partition)
                .with_broker_ids(ids.iter().map(|id| m::BrokerId(*id)).collect())
        });
        let topic = m::create_topics_request::CreatableTopic::default()
            .with_name(topic_name(name))
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(assignments.collect());
        let request =
            m::CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(30_000);
        let controller = (1..=self.brokers.len()).find(|id| self.view(*id).is_controller);
        let outcome = self.outcome(controller.expect("there is a controller"), request, 3);
        assert_eq!(outcome, format!("{name} NONE"));
    }
}

fn name_of(name: &Option<m::TopicName>) -> &str {
    name.as_ref().map_or("?", |name| name.as_str())
}

pub fn topic_name(name: &str) -> m::TopicName {
    m::TopicName(name.to_owned().into())
}

fn write_lines(txn: &Txn, lines: &mut Vec<String>) {
    let text = |data: &Option<Bytes>| match data {
        Some(data) => format!(" {}", String::from_utf8_lossy(data)),
        None => String::new(),
    };
    match txn {
        Txn::Create { path, data, .. } => lines.push(format!("create {path}{}", text(data))),
        Txn::SetData { path, data, .. } => lines.push(format!("set {path}{}", text(data))),
        Txn::Delete { path } => lines.push(format!("delete {path}")),
        Txn::CloseSession => lines.push("close session".to_owned()),
        Txn::Multi(txns) => txns.iter().for_each(|txn| write_lines(txn, lines)),
        _ => {}
    }
}
