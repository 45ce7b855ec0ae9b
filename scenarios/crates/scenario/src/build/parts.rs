//! Builders for the cluster, its topics and its clients.

use super::value::{Table, Value, keys};

/// `[cluster]`; see [`cluster()`].
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    pub table: Table,
}

/// An empty cluster.
pub fn cluster() -> Cluster {
    Cluster::default()
}

keys!(Cluster {
    /// The number of ZooKeeper servers: `zk-1` and so on.
    zookeepers = "zookeeper",
    /// The number of KRaft controllers that vote, instead: `controller-1` and so on.
    controllers = "controllers",
    /// Whether the first brokers are also the controllers.
    combined = "combined",
    /// `static`, or `dynamic` if voters can be added and removed.
    voters = "voters",
    /// The number of further controllers that can be added to dynamic voters.
    spare_controllers = "spare-controllers",
    /// The number of brokers: `kafka-1` and so on.
    brokers = "brokers",
    /// The number of racks over which the brokers are spread.
    racks = "racks",
    /// The version of Kafka: `2.3`, `2.5`, `fixed`, `2.8`, `3.9`, or `4.0` to `4.4`.
    kafka_version = "kafka-version",
    /// The version of ZooKeeper.
    zookeeper_version = "zookeeper-version",
    /// The `server.N` lines of the servers: `correct`, `none` or `localhost`.
    server_entries = "server-entries",
    /// Bytes per second between two hosts.
    link_speed = "link-speed",
    /// Bytes per second of the network card of every node.
    host_speed = "host-speed",
    /// Bytes per second of every disk.
    disk_speed = "disk-speed",
    /// For how long the name of a node with a new address leads to the old one.
    dns_cache = "dns-cache",
    /// How long a restarted broker needs until it is in sync.
    catch_up_time = "catch-up-time",
    /// The controllers of a migration from ZooKeeper.
    migrate_to = "migrate-to",
    /// Nodes that wait for a step to start them.
    new_nodes = "new-nodes",
    /// Leaves out the topics in the files.
    only_these_topics = "only-these-topics",
    /// How long a server needs for one task: `5ms..70ms`.
    work_time = "work-time",
    /// Files to import the cluster from instead, relative to the folder where the test runs.
    from = "from",
    /// Of several Kafka clusters in the files, the one with this node.
    only = "only",
});

impl Cluster {
    /// Adds a topic that exists before the clients start.
    #[must_use]
    pub fn topic(mut self, topic: Topic) -> Self {
        self.table.push("topics", topic.table);
        self
    }

    /// Kills and restarts a broker that does not serve this long after its start.
    #[must_use]
    pub fn liveness_probe(mut self, fails_after: impl Into<Value>) -> Self {
        self.table.table("liveness-probe").set("fails-after", fails_after);
        self
    }

    /// A key of `zoo.cfg` for every server.
    #[must_use]
    pub fn zookeeper_config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("zookeeper-config").set(key, value);
        self
    }

    /// A key of `server.properties` for every broker.
    #[must_use]
    pub fn kafka_config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("kafka-config").set(key, value);
        self
    }

    /// A key of `server.properties` for every KRaft controller.
    #[must_use]
    pub fn controller_config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("controller-config").set(key, value);
        self
    }

    /// Overrides a mechanism of KRaft.
    #[must_use]
    pub fn kraft_mechanism(mut self, which: &str, word: &str) -> Self {
        self.table.table("kraft-mechanisms").set(which, word);
        self
    }

    /// Injects a defect into the KRaft quorum or controller (`injected-defects`).
    #[must_use]
    pub fn kraft_defect(mut self, name: &str) -> Self {
        self.table.table("kraft-mechanisms").push("injected-defects", name);
        self
    }

    /// Overrides a mechanism of the ZooKeeper version.
    #[must_use]
    pub fn zookeeper_mechanism(mut self, which: &str, word: &str) -> Self {
        self.table.table("zookeeper-mechanisms").set(which, word);
        self
    }

    /// Injects a defect into the ZooKeeper servers (`injected-defects`).
    #[must_use]
    pub fn zookeeper_defect(mut self, name: &str) -> Self {
        self.table.table("zookeeper-mechanisms").push("injected-defects", name);
        self
    }

    /// Overrides a mechanism of the Kafka version.
    #[must_use]
    pub fn kafka_mechanism(mut self, which: &str, word: &str) -> Self {
        self.table.table("kafka-mechanisms").set(which, word);
        self
    }

    /// Injects a defect into the brokers (`injected-defects`).
    #[must_use]
    pub fn kafka_defect(mut self, name: &str) -> Self {
        self.table.table("kafka-mechanisms").push("injected-defects", name);
        self
    }
}

/// One of `topics`; see [`topic`].
#[derive(Clone, Debug, Default)]
pub struct Topic {
    pub table: Table,
}

/// A topic with this name.
pub fn topic(name: &str) -> Topic {
    Topic::default().with("name", name)
}

keys!(Topic {
    /// The number of partitions.
    partitions = "partitions",
    /// The number of replicas of each partition.
    replication_factor = "replication-factor",
    /// `min.insync.replicas`
    min_insync_replicas = "min-insync-replicas",
    /// Broker ids by partition, the preferred leader first: `[[1, 2, 3], [2, 3, 1]]`.
    replicas = "replicas",
    /// The data with which each partition begins: `1GB`.
    size = "size",
    /// Its creation may fail.
    best_effort = "best-effort",
});

impl Topic {
    /// Sets a topic config.
    #[must_use]
    pub fn config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("config").set(key, value);
        self
    }
}

/// One of `[[clients]]`; see [`client`].
#[derive(Clone, Debug, Default)]
pub struct Client {
    pub table: Table,
}

/// A client with this name. It needs a workload ([`Client::does`]).
pub fn client(id: &str) -> Client {
    Client::default().with("id", id)
}

keys!(Client {
    /// When the client starts.
    start = "start",
    /// The session timeout that the client requests from ZooKeeper.
    session_timeout = "session-timeout",
    /// The ZooKeeper connect string, including the chroot.
    connect = "connect",
    /// The ZooKeeper servers that the client connects to, as a selector.
    servers = "servers",
    /// The broker addresses in `bootstrap.servers`.
    bootstrap = "bootstrap",
});

impl Client {
    /// The workload of the client, which it repeats.
    #[must_use]
    pub fn does(self, work: WorkloadEntry) -> Self {
        self.with(work.key, work.table)
    }
}

/// The workload of a client: [`write()`], [`read`], [`lock`], [`watch`], [`sequence`], [`multi`],
/// [`produce`], [`consume`].
#[derive(Clone, Debug)]
pub struct WorkloadEntry {
    key: &'static str,
    table: Table,
}

keys!(WorkloadEntry {
    /// The time between two operations or batches.
    every = "every",
    /// The rate of operations or batches (`200/s`), instead of `every`.
    rate = "rate",
    /// The size of the znode data or of a record value.
    bytes = "bytes",
    /// Writes only if the znode has the expected version.
    checked = "checked",
    /// Calls `sync` before every read.
    sync = "sync",
    /// Uses sequential znodes for the lock.
    queued = "queued",
    /// Also watches the children of the znode.
    children = "children",
    /// The number of records in a batch.
    records = "records",
    /// `all`, 1 or 0.
    acks = "acks",
    /// `enable.idempotence`
    idempotent = "idempotent",
    /// The number of different keys.
    keys = "keys",
    /// One in this many records has no value.
    tombstone_every = "tombstone-every",
    /// Writes in transactions, with the client's name as `transactional.id`.
    transactional = "transactional",
    /// Writes in transactions, with this `transactional.id`.
    transactional_id = "transactional-id",
    /// `transaction.timeout.ms`
    transaction_timeout = "transaction-timeout",
    /// The time from the first record of a transaction to its commit.
    commit_after = "commit-after",
    /// Aborts one in this many transactions.
    abort_every = "abort-every",
    /// `read_committed` or `read_uncommitted`.
    isolation_level = "isolation-level",
    /// Produces to this partition only.
    partition = "partition",
    /// The producer stops after this number of batches.
    batches = "batches",
    /// `retries`
    retries = "retries",
    /// `retry.backoff.ms`
    retry_backoff = "retry-backoff",
    /// `linger.ms`
    linger = "linger",
    /// `delivery.timeout.ms`
    delivery_timeout = "delivery-timeout",
    /// `request.timeout.ms`
    request_timeout = "request-timeout",
    /// `max.in.flight.requests.per.connection`
    in_flight = "in-flight",
    /// Where to start reading: `beginning` or `end`.
    from = "from",
    /// `group.id`
    group = "group",
    /// The number of consumers in the group.
    members = "members",
    /// Gives each member a `group.instance.id` (`static`).
    static_membership = "static",
    /// `session.timeout.ms`
    session_timeout = "session-timeout",
    /// `auto.commit.interval.ms`
    commit_interval = "commit-interval",
    /// `batch.size`
    batch_size = "batch-size",
    /// `buffer.memory`
    buffer_memory = "buffer-memory",
    /// `max.block.ms`
    max_block = "max-block",
    /// `metadata.max.age.ms`
    metadata_max_age = "metadata-max-age",
    /// 1 for a client that does not know transactions of version 2.
    transaction_version = "transaction-version",
    /// `group.protocol`: `classic` or `consumer`.
    protocol = "protocol",
    /// `range`, `cooperative-sticky` or `uniform`.
    assignor = "assignor",
    /// `group.instance.id`
    instance_id = "instance-id",
    /// `heartbeat.interval.ms`
    heartbeat_interval = "heartbeat-interval",
    /// How long the application needs for one record.
    processing_time = "processing-time",
    /// `max.poll.records`
    max_poll_records = "max-poll-records",
    /// `max.poll.interval.ms`
    max_poll_interval = "max-poll-interval",
    /// `client.rack`
    rack = "rack",
    /// Consumes only these partitions.
    partitions = "partitions",
});

impl WorkloadEntry {
    /// A setting under Kafka's own name, such as `max.poll.records`.
    #[must_use]
    pub fn config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("config").set(key, value);
        self
    }

    /// Makes a consumer write one record with this [`produce`] for each one that it reads.
    #[must_use]
    pub fn output(self, producer: Self) -> Self {
        self.with("output", producer.table)
    }
}

fn workload(word: &'static str, key: &str, value: &str) -> WorkloadEntry {
    WorkloadEntry { key: word, table: Table::default() }.with(key, value)
}

/// Repeatedly sets the data of a znode.
pub fn write(path: &str) -> WorkloadEntry {
    workload("write", "path", path)
}

/// Reads a znode.
pub fn read(path: &str) -> WorkloadEntry {
    workload("read", "path", path)
}

/// Holds a lock.
pub fn lock(path: &str) -> WorkloadEntry {
    workload("lock", "path", path)
}

/// Watches a znode.
pub fn watch(path: &str) -> WorkloadEntry {
    workload("watch", "path", path)
}

/// Creates sequential znodes.
pub fn sequence(path: &str) -> WorkloadEntry {
    workload("sequence", "path", path)
}

/// Changes two znodes in one multi.
pub fn multi(path: &str) -> WorkloadEntry {
    workload("multi", "path", path)
}

/// Produces to a topic.
pub fn produce(topic: &str) -> WorkloadEntry {
    workload("produce", "topic", topic)
}

/// Consumes a topic.
pub fn consume(topic: &str) -> WorkloadEntry {
    workload("consume", "topic", topic)
}
