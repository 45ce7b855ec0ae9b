//! A test harness that runs a client against scripted broker responses.

use bytes::{Buf, Bytes};
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::api_versions_response::ApiVersion;
use kafka_wire::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Api, DecodedRequest, Request, Response};
use machine::testing::MachineHarness;
use machine::{Conn, Duration};
use machine::{SortedMap, SortedSet};

use crate::{
    AdminConfig, Client, ClientConfig, ClientKind, Command, ConsumerConfig, ProducerConfig,
};

pub struct KafkaClientHarness {
    pub harness: MachineHarness<Client>,
    versions: ApiVersionRanges,
    /// The number of requests responded to, keyed by connection.
    responded: SortedMap<Conn, usize>,
    opened: SortedSet<Conn>,
}

impl KafkaClientHarness {
    /// Starts a client with `kafka-1:9092` as its bootstrap server.
    pub fn new(release: &'static KafkaRelease, kind: ClientKind) -> Self {
        let config = ClientConfig {
            id: "p1".into(),
            bootstrap: vec!["kafka-1:9092".into()],
            release,
            start_delay: Duration::ZERO,
            kind,
            injected_bugs: Default::default(),
        };
        let harness = MachineHarness::new(Client::new(config));
        let versions = ApiVersionRanges::for_release(release);
        let mut test =
            Self { harness, versions, responded: SortedMap::new(), opened: SortedSet::new() };
        test.harness.boot();
        test
    }

    /// The events since the last call, excluding connection and metadata events.
    pub fn events(&mut self) -> Vec<String> {
        let transcript = self.harness.take_transcript();
        let events = transcript.lines().filter_map(|line| line.strip_prefix("  * "));
        let of_network = [
            "connects to",
            "ends its connection attempt",
            "waits for its connection",
            "receives metadata",
        ];
        let events =
            events.filter(|event| !of_network.iter().any(|prefix| event.starts_with(prefix)));
        events.map(str::to_owned).collect()
    }

    /// The most recently opened connection.
    pub fn last_conn(&self) -> Conn {
        self.harness.connects().last().expect("the client opens a connection").0
    }

    /// Accepts the latest connection and responds to its ApiVersions request.
    pub fn accept_connection(&mut self) -> Conn {
        let conn = self.last_conn();
        self.opened.insert(conn);
        self.harness.connected(conn);
        let keys = self.versions.ranges.iter().map(|(api, (low, high))| {
            let key = ApiVersion::default().with_api_key(api.key());
            key.with_min_version(*low).with_max_version(*high)
        });
        let keys = m::ApiVersionsResponse::default().with_api_keys(keys.collect());
        self.respond(conn, keys);
        conn
    }

    /// The pending requests on a connection.
    pub fn open(&self, conn: Conn) -> Vec<DecodedRequest> {
        let responded = self.responded.get(&conn).copied().unwrap_or(0);
        let sent = self.harness.sent(conn).into_iter().skip(responded).map(|mut frame| {
            frame.advance(4);
            kafka_wire::decode_request(frame, &self.versions)
                .expect("clients send supported requests")
        });
        sent.collect()
    }

    /// Responds to the oldest pending request on a connection.
    pub fn respond(&mut self, conn: Conn, response: impl Into<Response>) {
        let request = self.open(conn).into_iter().next().expect("a request is pending");
        *self.responded.entry(conn).or_default() += 1;
        let frame =
            kafka_wire::encode_response(&response.into(), request.version, request.correlation_id);
        self.harness.receive(conn, frame);
    }

    /// Accepts the latest connection and responds to its metadata request.
    pub fn accept_with_metadata(&mut self, metadata: m::MetadataResponse) -> Conn {
        let conn = self.accept_connection();
        self.respond(conn, metadata);
        conn
    }

    /// Responds to the next metadata request on any connection, accepting new connections as
    /// needed.
    pub fn respond_to_metadata(&mut self, metadata: m::MetadataResponse) {
        for _ in 0..50 {
            let conns: Vec<Conn> = self.harness.connects().iter().map(|(conn, _)| *conn).collect();
            let connection_with_request = |conn: &Conn| {
                let first = self.open(*conn).into_iter().next();
                first.is_some_and(|connection_with_request| {
                    connection_with_request.body.api() == Api::Metadata
                })
            };
            if let Some(conn) = conns.iter().copied().find(connection_with_request) {
                return self.respond(conn, metadata);
            }
            if self.opened.contains(&self.last_conn()) {
                self.harness.advance(Duration::from_millis(10));
            } else {
                self.accept_connection();
            }
        }
        panic!("metadata was not requested:\n{}", self.harness.take_transcript());
    }

    /// Accepts the latest connection, then returns the connection with a pending request for this
    /// API.
    pub fn connection_with_request(&mut self, api: Api) -> Conn {
        if !self.opened.contains(&self.last_conn()) {
            self.accept_connection();
        }
        let conns: Vec<Conn> = self.harness.connects().iter().map(|(conn, _)| *conn).collect();
        let connection_with_request = |conn: &Conn| {
            self.open(*conn)
                .iter()
                .any(|connection_with_request| connection_with_request.body.api() == api)
        };
        conns
            .into_iter()
            .rev()
            .find(connection_with_request)
            .expect("a request for this API is pending")
    }

    /// The last pending request on a connection.
    pub fn last_request(&self, conn: Conn) -> Request {
        self.open(conn).pop().expect("a request is pending").body
    }

    /// The session id and epoch of the last fetch request, and its partitions with their offsets.
    pub fn fetch(&self, conn: Conn) -> (i32, i32, Vec<(i32, i64)>) {
        let Request::Fetch(fetch) = self.last_request(conn) else { panic!("not a fetch request") };
        let partitions =
            fetch.partitions.iter().map(|fetched| (fetched.partition, fetched.fetch_offset.0));
        (fetch.session_id, fetch.session_epoch, partitions.collect())
    }

    /// The batch in the last produce request.
    pub fn produced(&self, conn: Conn) -> Bytes {
        let Request::Produce(produce) = self.last_request(conn) else { panic!("not a batch") };
        produce.partitions[0].records.clone()
    }
}

/// Brokers 1 and 2, with broker 1 as the controller, and the partitions of `orders` with (leader,
/// epoch).
pub fn metadata(leaders: &[(i32, i32)]) -> m::MetadataResponse {
    let partitions = (0..).zip(leaders).map(|(index, (leader, epoch))| {
        let part = MetadataResponsePartition::default().with_partition_index(index);
        part.with_leader_id(m::BrokerId(*leader))
            .with_leader_epoch(*epoch)
            .with_error_code(if *leader < 0 { 5 } else { 0 })
            .with_replica_nodes(vec![m::BrokerId(1), m::BrokerId(2)])
            .with_isr_nodes(vec![m::BrokerId(1), m::BrokerId(2)])
    });
    let topic = MetadataResponseTopic::default()
        .with_name(Some(name("orders")))
        .with_partitions(partitions.collect());
    let topics = if leaders.is_empty() { Vec::new() } else { vec![topic] };
    let brokers = [1, 2].map(|id| {
        MetadataResponseBroker::default()
            .with_node_id(m::BrokerId(id))
            .with_host(StrBytes::from_string(format!("kafka-{id}")))
            .with_port(9092)
    });
    m::MetadataResponse::default()
        .with_brokers(brokers.to_vec())
        .with_controller_id(m::BrokerId(1))
        .with_topics(topics)
}

/// A topic's name.
pub fn name(topic: &str) -> m::TopicName {
    m::TopicName(StrBytes::from_string(topic.to_owned()))
}

/// A producer that sends a batch of two records each second.
pub fn producer() -> ProducerConfig {
    ProducerConfig {
        topic: "orders".into(),
        partition: None,
        interval: Duration::from_secs(1),
        records_per_batch: 2,
        record_bytes: 40,
        batches_max: Some(1),
        acks: -1,
        idempotent: false,
        keys: None,
        tombstone_every: None,
        samples: None,
        written_properties: Default::default(),
        transactions: None,
        retries: u32::MAX,
        retry_backoff: Duration::from_millis(100),
        linger: Duration::ZERO,
        batch_bytes: 16_384,
        in_flight_max: 5,
        request_timeout: Duration::from_secs(30),
        delivery_timeout: Duration::from_secs(120),
        buffer_bytes: 32 << 20,
        request_bytes_max: 1 << 20,
        block_max: None,
        metadata_age_max: Duration::from_secs(300),
    }
}

/// A consumer that starts at the beginning.
pub fn consumer() -> ConsumerConfig {
    ConsumerConfig {
        topic: "orders".into(),
        partitions: None,
        from_beginning: true,
        read_committed: false,
        output: None,
        fetch_wait_max: Duration::from_millis(500),
        request_timeout: Duration::from_secs(30),
        retry_backoff: Duration::from_millis(100),
        metadata_age_max: Duration::from_secs(300),
        rack: None,
        processing_time: Duration::ZERO,
        poll_records_max: 500,
        written_properties: Default::default(),
        group: None,
    }
}

/// An admin tool that runs this command.
pub fn tool(command: Command) -> ClientKind {
    let step = "the-step".into();
    ClientKind::Admin(AdminConfig {
        step_id: step,
        command,
        timeout: Duration::from_secs(60),
        keeps_payloads: false,
    })
}
