//! A client whose brokers respond as scripted by the test.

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
    /// The number of answered requests, by connection.
    answered: SortedMap<Conn, usize>,
    opened: SortedSet<Conn>,
}

impl KafkaClientHarness {
    /// Boots a client that knows `kafka-1:9092`.
    pub fn new(release: &'static KafkaRelease, kind: ClientKind) -> Self {
        let config = ClientConfig {
            id: "p1".into(),
            bootstrap: vec!["kafka-1:9092".into()],
            release,
            start_delay: Duration::ZERO,
            kind,
            injected_defects: Default::default(),
        };
        let harness = MachineHarness::new(Client::new(config));
        let versions = ApiVersionRanges::for_release(release);
        let mut test =
            Self { harness, versions, answered: SortedMap::new(), opened: SortedSet::new() };
        test.harness.boot();
        test
    }

    /// The events since the last call, except those of connections and metadata.
    pub fn events(&mut self) -> Vec<String> {
        let transcript = self.harness.take_transcript();
        let events = transcript.lines().filter_map(|line| line.strip_prefix("  * "));
        let of_network = ["connects to", "no longer connects", "will ask for", "has new metadata"];
        let events = events.filter(|event| !of_network.iter().any(|it| event.starts_with(it)));
        events.map(str::to_owned).collect()
    }

    /// The last connection that the client has opened.
    pub fn last_conn(&self) -> Conn {
        self.harness.connects().last().expect("it connects").0
    }

    /// Accepts the last connection, and answers ApiVersions.
    pub fn welcome(&mut self) -> Conn {
        let conn = self.last_conn();
        self.opened.insert(conn);
        self.harness.connected(conn);
        let keys = self.versions.ranges.iter().map(|(api, (low, high))| {
            let key = ApiVersion::default().with_api_key(api.key());
            key.with_min_version(*low).with_max_version(*high)
        });
        let keys = m::ApiVersionsResponse::default().with_api_keys(keys.collect());
        self.answer(conn, keys);
        conn
    }

    /// The unanswered requests on a connection.
    pub fn open(&self, conn: Conn) -> Vec<DecodedRequest> {
        let answered = self.answered.get(&conn).copied().unwrap_or(0);
        let sent = self.harness.sent(conn).into_iter().skip(answered).map(|mut frame| {
            frame.advance(4);
            kafka_wire::decode_request(frame, &self.versions)
                .expect("clients send supported requests")
        });
        sent.collect()
    }

    /// Answers the oldest open request on a connection.
    pub fn answer(&mut self, conn: Conn, response: impl Into<Response>) {
        let request = self.open(conn).into_iter().next().expect("there is a request");
        *self.answered.entry(conn).or_default() += 1;
        let frame =
            kafka_wire::encode_response(&response.into(), request.version, request.correlation_id);
        self.harness.receive(conn, frame);
    }

    /// Accepts the last connection and answers its metadata request.
    pub fn introduce(&mut self, metadata: m::MetadataResponse) -> Conn {
        let conn = self.welcome();
        self.answer(conn, metadata);
        conn
    }

    /// Answers the next metadata request on any connection; new connections are accepted.
    pub fn answer_metadata(&mut self, metadata: m::MetadataResponse) {
        for _ in 0..50 {
            let conns: Vec<Conn> = self.harness.connects().iter().map(|(conn, _)| *conn).collect();
            let asked = |conn: &Conn| {
                let first = self.open(*conn).into_iter().next();
                first.is_some_and(|asked| asked.body.api() == Api::Metadata)
            };
            if let Some(conn) = conns.iter().copied().find(asked) {
                return self.answer(conn, metadata);
            }
            if self.opened.contains(&self.last_conn()) {
                self.harness.advance(Duration::from_millis(10));
            } else {
                self.welcome();
            }
        }
        panic!("metadata was not requested:\n{}", self.harness.take_transcript());
    }

    /// The connection with an open request of this API. The last connection is accepted first.
    pub fn asked(&mut self, api: Api) -> Conn {
        if !self.opened.contains(&self.last_conn()) {
            self.welcome();
        }
        let conns: Vec<Conn> = self.harness.connects().iter().map(|(conn, _)| *conn).collect();
        let asked = |conn: &Conn| self.open(*conn).iter().any(|asked| asked.body.api() == api);
        conns.into_iter().rev().find(asked).expect("there is such a request")
    }

    /// The last open request on a connection.
    pub fn last_request(&self, conn: Conn) -> Request {
        self.open(conn).pop().expect("there is a request").body
    }

    /// The session id and epoch of the last fetch request, and its partitions with their offsets.
    pub fn fetch(&self, conn: Conn) -> (i32, i32, Vec<(i32, i64)>) {
        let Request::Fetch(fetch) = self.last_request(conn) else { panic!("not a fetch request") };
        let partitions = fetch.partitions.iter().map(|one| (one.partition, one.fetch_offset.0));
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
        transactions: None,
        retries: u32::MAX,
        retry_backoff: Duration::from_millis(100),
        linger: Duration::ZERO,
        batch_bytes: 16_384,
        in_flight_max: 5,
        request_timeout: Duration::from_secs(30),
        delivery_timeout: Duration::from_secs(120),
        buffer_bytes: 32 << 20,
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
        group: None,
    }
}

/// An admin tool with this command.
pub fn tool(command: Command) -> ClientKind {
    let step = "the-step".into();
    ClientKind::Admin(AdminConfig { step_id: step, command, timeout: Duration::from_secs(60) })
}
