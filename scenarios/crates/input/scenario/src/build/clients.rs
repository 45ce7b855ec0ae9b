//! The builders for `[[clients]]` and their workloads.

use kafka_client::{GroupProtocol, TransactionConfig};
use machine::Duration;
use report::diagnostic_code::ScenarioCode::NoWorkload;

use super::Nodes;
use super::support::{Errors, collect_errors, setters, take};
use crate::clients::client::{
    self, Acks, ClientEntry, ClientWorkload, ConsumerWorkload, GivesUp, INTERVAL, KnownServers,
    ProducerWorkload, SESSION_TIMEOUT, TRANSACTIONS, ZNODE_BYTES, ZNODE_INTERVAL_MIN,
};
use crate::syntax::file_context::NOWHERE;
use crate::syntax::time::TimeSpan;

/// An entry of `[[clients]]`; see [`client()`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Client {
    id: String,
    work: Option<ClientWorkload>,
    start: Duration,
    session_timeout: Duration,
    servers: Result<KnownServers, Errors>,
}

/// A client with this name. It needs a workload ([`Client::does`]).
pub fn client(id: &str) -> Client {
    Client {
        id: id.to_owned(),
        work: None,
        start: Duration::ZERO,
        session_timeout: SESSION_TIMEOUT,
        servers: Ok(KnownServers::All),
    }
}

impl Client {
    setters! {
        /// The operation that the client performs repeatedly.
        does(work: impl Into<Workload>) => work = Some(work.into().0);
        /// The time at which the client starts.
        start(after: impl Into<TimeSpan>) => start = after.into().0;
        /// The session timeout that a ZooKeeper client requests.
        session_timeout(span: impl Into<TimeSpan>) => session_timeout = span.into().0;
        /// The connect string of a ZooKeeper client, including the chroot.
        connect(text: &str) => servers = Ok(KnownServers::ConnectString(text.to_owned()));
        /// The servers to which a ZooKeeper client connects.
        servers(nodes: impl Into<Nodes>) => servers = nodes.into().0.map(KnownServers::Selected);
        /// `bootstrap.servers` of a producer or consumer.
        bootstrap(addresses: impl IntoIterator<Item = impl Into<String>>) => servers =
            Ok(KnownServers::BootstrapServers(addresses.into_iter().map(Into::into).collect()));
    }

    pub(super) fn finish(self, errors: &mut Errors) -> Option<ClientEntry> {
        let Some(work) = self.work else {
            let message = format!("client `{}` has no workload", self.id);
            collect_errors(errors, |cx| {
                _ = cx
                    .error(NoWorkload, &NOWHERE, message)
                    .help("set one with `does`, as in `.does(produce(\"orders\"))`")
            });
            return None;
        };
        Some(ClientEntry {
            id: self.id.into(),
            work,
            session_timeout: self.session_timeout,
            servers: take(self.servers, errors)?,
            start: Some(self.start),
            member_of: None,
        })
    }
}

/// The workload of a client: the result of [`produce`], [`consume`], [`write()`], [`read`],
/// [`lock`], [`watch`], [`sequence`] or [`multi`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Workload(ClientWorkload);

/// The load and the settings of a producer; see [`produce`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Producer(ProducerWorkload);

/// Produces to a topic: by default ten single-record batches per second, with `acks=all`.
pub fn produce(topic: &str) -> Producer {
    Producer(ProducerWorkload::new(topic))
}

impl Producer {
    setters! {
        /// The time between two batches.
        every(span: impl Into<TimeSpan>) => 0.every = span.into().0;
        /// Batches per second, instead of [`Self::every`].
        rate(per_second: u64)
            => 0.every = Duration::from_micros(1_000_000_u64.checked_div(per_second).unwrap_or(0));
        /// The number of records in a batch.
        records(count: u32) => 0.records = count;
        /// The size of a record value, in bytes.
        bytes(count: u32) => 0.bytes = count;
        /// The producer stops after this number of batches.
        batches(count: u64) => 0.batches = Some(count);
        /// Produces to this partition only.
        partition(number: i32) => 0.partition = Some(number);
        /// The number of distinct keys.
        keys(count: u32) => 0.keys = Some(count);
        /// Makes every nth record a tombstone.
        tombstone_every(count: u32) => 0.tombstone_every = Some(count);
        /// `acks`
        acks(acks: Acks) => 0.acks = acks;
        /// `enable.idempotence`
        idempotent(is_set: bool) => 0.idempotent = Some(is_set);
    }

    /// Sets a Kafka property that has no method of its own, such as `reconnect.backoff.ms`. If the
    /// model does not simulate it, only the real Java client receives it.
    pub fn property(mut self, name: &str, value: impl ToString) -> Self {
        self.0.properties.set(name, value);
        self
    }

    /// `retries`
    pub fn retries(self, count: u32) -> Self {
        self.property(client::RETRIES.name, count)
    }

    /// `retry.backoff.ms`
    pub fn retry_backoff(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::RETRY_BACKOFF, span.into().0);
        self
    }

    /// `linger.ms`
    pub fn linger(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::LINGER, span.into().0);
        self
    }

    /// `delivery.timeout.ms`
    pub fn delivery_timeout(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::DELIVERY_TIMEOUT, span.into().0);
        self
    }

    /// `request.timeout.ms`
    pub fn request_timeout(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::REQUEST_TIMEOUT, span.into().0);
        self
    }

    /// `max.in.flight.requests.per.connection`
    pub fn in_flight(self, count: u32) -> Self {
        self.property(client::IN_FLIGHT.name, count)
    }

    /// `batch.size`
    pub fn batch_size(self, bytes: u32) -> Self {
        self.property(client::BATCH_SIZE.name, bytes)
    }

    /// `buffer.memory`
    pub fn buffer_memory(self, bytes: u64) -> Self {
        self.property(client::BUFFER_MEMORY.name, bytes)
    }

    /// `max.block.ms`
    pub fn max_block(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::MAX_BLOCK, span.into().0);
        self
    }

    /// `metadata.max.age.ms`
    pub fn metadata_max_age(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::METADATA_MAX_AGE, span.into().0);
        self
    }

    /// Writes in transactions, with the client's name as `transactional.id`. The other transaction
    /// methods imply this.
    pub fn transactional(self) -> Self {
        self.with_transactions(|_| {})
    }

    /// `transactional.id`
    pub fn transactional_id(self, id: &str) -> Self {
        self.with_transactions(|config| config.id = Some(id.to_owned()))
    }

    /// `transaction.timeout.ms`
    pub fn transaction_timeout(self, span: impl Into<TimeSpan>) -> Self {
        self.with_transactions(|config| config.timeout = span.into().0)
    }

    /// The time from the first record of a transaction to its commit.
    pub fn commit_after(self, span: impl Into<TimeSpan>) -> Self {
        self.with_transactions(|config| config.duration = span.into().0)
    }

    /// Aborts every nth transaction.
    pub fn abort_every(self, count: u64) -> Self {
        self.with_transactions(|config| config.abort_every = Some(count))
    }

    /// The transaction protocol version: 1 for an older client that does not support version 2
    /// (KIP-890).
    pub fn transaction_version(self, version: u8) -> Self {
        self.with_transactions(|config| config.version = Some(version))
    }

    fn with_transactions(mut self, change: impl FnOnce(&mut TransactionConfig)) -> Self {
        self.0.idempotent.get_or_insert(true);
        change(self.0.transactions.get_or_insert(TRANSACTIONS));
        self
    }

    fn into_output(mut self) -> Box<ProducerWorkload> {
        // A consumer's output producer has no send interval of its own. Keep an explicitly set
        // interval, so that validation rejects it.
        if self.0.every == INTERVAL {
            self.0.every = Duration::ZERO;
        }
        Box::new(self.0)
    }
}

/// The settings of a consumer; see [`consume`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Consumer(ConsumerWorkload);

/// Consumes a topic, by default all of it from the beginning.
pub fn consume(topic: &str) -> Consumer {
    Consumer(ConsumerWorkload::new(topic))
}

impl Consumer {
    setters! {
        /// Whether the consumer starts at the earliest offset of each partition, rather than the
        /// latest.
        from_beginning(is_set: bool) => 0.from_beginning = is_set;
        /// `isolation.level=read_committed`
        read_committed(is_set: bool) => 0.read_committed = is_set;
        /// Consumes only these partitions.
        partitions(numbers: impl Into<Vec<i32>>) => 0.partitions = Some(numbers.into());
        /// `group.id`
        group(id: &str) => 0.group = Some(id.to_owned());
        /// The number of identical consumers in the group, named `ID-1`, `ID-2` and so on.
        members(count: usize) => 0.members = Some(count);
        /// `group.protocol` and the assignor.
        protocol(protocol: GroupProtocol)
            => 0.protocol = Some(protocol).filter(|chosen| *chosen != GroupProtocol::Eager);
        /// The time that the application takes to process one record.
        processing_time(span: impl Into<TimeSpan>) => 0.processing_time = Some(span.into().0);
        /// `client.rack`
        rack(name: &str) => 0.rack = Some(name.to_owned());
        /// Uses this producer to write one record for each consumed record.
        output(producer: Producer) => 0.output = Some(producer.into_output());
    }

    /// Sets a Kafka property that has no method of its own, such as `reconnect.backoff.ms`. If the
    /// model does not simulate it, only the real Java client receives it.
    pub fn property(mut self, name: &str, value: impl ToString) -> Self {
        self.0.properties.set(name, value);
        self
    }

    /// `request.timeout.ms`
    pub fn request_timeout(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::REQUEST_TIMEOUT, span.into().0);
        self
    }

    /// `metadata.max.age.ms`
    pub fn metadata_max_age(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::METADATA_MAX_AGE, span.into().0);
        self
    }

    /// `session.timeout.ms`
    pub fn session_timeout(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::GROUP_SESSION_TIMEOUT, span.into().0);
        self
    }

    /// `heartbeat.interval.ms`
    pub fn heartbeat_interval(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::HEARTBEAT_INTERVAL, span.into().0);
        self
    }

    /// `auto.commit.interval.ms`
    pub fn commit_interval(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::COMMIT_INTERVAL, span.into().0);
        self
    }

    /// `max.poll.records`
    pub fn max_poll_records(self, count: u32) -> Self {
        self.property(client::MAX_POLL_RECORDS.name, count)
    }

    /// `max.poll.interval.ms`
    pub fn max_poll_interval(mut self, span: impl Into<TimeSpan>) -> Self {
        self.0.properties.set_time(&client::MAX_POLL_INTERVAL, span.into().0);
        self
    }

    /// Whether each member has its own name as `group.instance.id`.
    pub fn static_membership(mut self, is_set: bool) -> Self {
        self.0.is_static = is_set;
        self.0.instance_id = None;
        self
    }

    /// `group.instance.id`
    pub fn instance_id(mut self, id: &str) -> Self {
        self.0.is_static = true;
        self.0.instance_id = Some(id.to_owned());
        self
    }
}

fn znode_interval(span: impl Into<TimeSpan>) -> Duration {
    span.into().0.max(ZNODE_INTERVAL_MIN)
}

/// The workload of [`write()`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Write {
    path: String,
    every: Duration,
    bytes: u64,
    checked: bool,
}

/// Repeatedly sets the data of a znode.
pub fn write(path: &str) -> Write {
    Write { path: path.to_owned(), every: INTERVAL, bytes: ZNODE_BYTES, checked: false }
}

impl Write {
    setters! {
        /// The time between two writes.
        every(span: impl Into<TimeSpan>) => every = znode_interval(span);
        /// The size of the data, in bytes.
        bytes(count: u64) => bytes = count;
        /// Whether each write is conditional on the last known znode version (compare and set).
        checked(is_set: bool) => checked = is_set;
    }
}

/// The workload of [`read`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Read {
    path: String,
    every: Duration,
    sync: bool,
}

/// Repeatedly reads a znode.
pub fn read(path: &str) -> Read {
    Read { path: path.to_owned(), every: INTERVAL, sync: false }
}

impl Read {
    setters! {
        /// The time between two reads.
        every(span: impl Into<TimeSpan>) => every = znode_interval(span);
        /// Whether the client calls `sync` before every read.
        sync(is_set: bool) => sync = is_set;
    }
}

/// The workload of [`lock`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Lock {
    path: String,
    queued: bool,
    gives_up: GivesUp,
}

/// Holds a lock.
pub fn lock(path: &str) -> Lock {
    Lock { path: path.to_owned(), queued: false, gives_up: GivesUp::default() }
}

impl Lock {
    setters! {
        /// Whether the client queues for the lock with sequential znodes.
        queued(is_set: bool) => queued = is_set;
        /// When a holder that has lost its connection gives up the lock.
        gives_up(when: GivesUp) => gives_up = when;
    }
}

/// The workload of [`watch`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Watch {
    path: String,
    children: bool,
}

/// Watches a znode.
pub fn watch(path: &str) -> Watch {
    Watch { path: path.to_owned(), children: false }
}

impl Watch {
    setters! {
        /// Whether the client also watches the znode's children.
        children(is_set: bool) => children = is_set;
    }
}

/// The workload of [`sequence`] or [`multi`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Repeated {
    path: String,
    every: Duration,
    is_multi: bool,
}

/// Creates sequential znodes.
pub fn sequence(path: &str) -> Repeated {
    Repeated { path: path.to_owned(), every: INTERVAL, is_multi: false }
}

/// Changes two znodes in one `multi` request.
pub fn multi(path: &str) -> Repeated {
    Repeated { is_multi: true, ..sequence(path) }
}

impl Repeated {
    setters! {
        /// The time between two operations.
        every(span: impl Into<TimeSpan>) => every = znode_interval(span);
    }
}

macro_rules! workloads {
    ($($pattern:pat in $builder:ty => $workload:expr,)*) => {$(
        impl From<$builder> for Workload {
            fn from($pattern: $builder) -> Self {
                Self($workload)
            }
        }
    )*};
}

workloads! {
    Producer(produce) in Producer => ClientWorkload::Produce(produce),
    Consumer(consume) in Consumer => ClientWorkload::Consume(consume),
    Write { path, every, bytes, checked } in Write
        => ClientWorkload::Write { path, every, bytes, checked },
    Read { path, every, sync } in Read => ClientWorkload::Read { path, every, sync },
    Lock { path, queued, gives_up } in Lock => ClientWorkload::Lock { path, queued, gives_up },
    Watch { path, children } in Watch => ClientWorkload::Watch { path, children },
    Repeated { path, every, is_multi } in Repeated => if is_multi {
        ClientWorkload::Multi { path, every }
    } else {
        ClientWorkload::Sequence { path, every }
    },
}

impl From<ProducerWorkload> for Producer {
    fn from(produce: ProducerWorkload) -> Self {
        Self(produce)
    }
}

impl From<ConsumerWorkload> for Consumer {
    fn from(consume: ConsumerWorkload) -> Self {
        Self(consume)
    }
}
