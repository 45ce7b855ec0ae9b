//! The `server.properties` keys (`kafka.server.KafkaConfig`) that a simulated broker reads. Their
//! types and defaults are in [`super::definition`].

use std::sync::LazyLock;

use kafka_wire::release::KafkaRelease;
use machine::SortedMap;

use super::definition::{Scope, Setting};

pub(crate) struct BrokerConfigKey {
    pub setting: &'static Setting,
    /// Whether the key has an effect in simulated runs.
    pub is_modelled: bool,
}

impl BrokerConfigKey {
    /// `None` for null. A release that lacks the key has the default of the nearest one.
    /// Kafka 4 has made `node.id` and `process.roles` required; their former defaults mean unset.
    pub(crate) fn default(&self, release: &KafkaRelease) -> Option<&'static str> {
        self.setting.nearest(release.into()).default.or(self.setting.oldest().default)
    }

    pub(crate) fn exists_in(&self, release: &KafkaRelease) -> bool {
        self.setting.in_release(release.into()).is_some()
    }
}

pub(crate) fn broker_key(name: &str) -> Option<&'static BrokerConfigKey> {
    static BY_NAME: LazyLock<SortedMap<&str, BrokerConfigKey>> = LazyLock::new(|| {
        let key = |name| {
            let setting = Scope::Broker.setting(name).expect("Kafka has the key");
            (name, BrokerConfigKey { setting, is_modelled: !ONLY_VALIDATED.contains(&name) })
        };
        BROKER_KEYS.split_whitespace().map(key).collect()
    });
    BY_NAME.get(name)
}

/// The keys that are modelled or provide topic config defaults, in the order of DescribeConfigs.
pub(crate) const BROKER_KEYS: &str = "
    zookeeper.connect zookeeper.session.timeout.ms zookeeper.connection.timeout.ms
    zookeeper.max.in.flight.requests zookeeper.metadata.migration.enable
    zookeeper.metadata.migration.min.batch.size broker.id broker.id.generation.enable
    reserved.broker.max.id broker.rack replica.selector.class port host.name listeners
    advertised.host.name advertised.port advertised.listeners listener.security.protocol.map
    security.inter.broker.protocol inter.broker.listener.name num.io.threads queued.max.requests
    request.timeout.ms socket.request.max.bytes message.max.bytes num.partitions
    default.replication.factor min.insync.replicas auto.create.topics.enable delete.topic.enable
    unclean.leader.election.enable auto.leader.rebalance.enable
    leader.imbalance.per.broker.percentage leader.imbalance.check.interval.seconds
    controlled.shutdown.enable controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
    controller.socket.timeout.ms replica.lag.time.max.ms replica.socket.timeout.ms
    replica.fetch.wait.max.ms replica.fetch.min.bytes replica.fetch.max.bytes
    replica.fetch.response.max.bytes replica.fetch.backoff.ms
    replica.high.watermark.checkpoint.interval.ms fetch.max.bytes log.dir log.dirs log.segment.bytes
    log.roll.ms log.roll.hours log.roll.jitter.ms log.roll.jitter.hours log.retention.ms
    log.retention.minutes log.retention.hours log.retention.bytes log.retention.check.interval.ms
    log.index.size.max.bytes log.index.interval.bytes log.flush.interval.messages
    log.flush.interval.ms log.flush.scheduler.interval.ms log.flush.offset.checkpoint.interval.ms
    log.flush.start.offset.checkpoint.interval.ms log.segment.delete.delay.ms
    group.min.session.timeout.ms group.max.session.timeout.ms group.initial.rebalance.delay.ms
    group.max.size offset.metadata.max.bytes offsets.load.buffer.size
    offsets.topic.replication.factor offsets.topic.num.partitions offsets.topic.segment.bytes
    offsets.retention.minutes offsets.retention.check.interval.ms offsets.commit.required.acks
    offsets.commit.timeout.ms group.coordinator.rebalance.protocols group.consumer.assignors
    group.consumer.session.timeout.ms group.consumer.heartbeat.interval.ms
    group.consumer.min.session.timeout.ms group.consumer.max.session.timeout.ms
    group.consumer.min.heartbeat.interval.ms group.consumer.max.heartbeat.interval.ms
    group.consumer.assignment.interval.ms group.consumer.max.size
    transaction.partition.verification.enable add.partitions.to.txn.retry.backoff.ms
    add.partitions.to.txn.retry.backoff.max.ms transactional.id.expiration.ms
    transaction.max.timeout.ms transaction.state.log.load.buffer.size
    transaction.state.log.replication.factor transaction.state.log.min.isr
    transaction.state.log.num.partitions transaction.state.log.segment.bytes
    transaction.abort.timed.out.transaction.cleanup.interval.ms
    transaction.remove.expired.transaction.cleanup.interval.ms log.cleanup.policy compression.type
    log.cleaner.enable log.cleaner.backoff.ms log.cleaner.delete.retention.ms
    log.cleaner.max.compaction.lag.ms log.cleaner.min.compaction.lag.ms
    log.cleaner.min.cleanable.ratio log.message.downconversion.enable log.message.format.version
    log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms
    log.message.timestamp.difference.max.ms log.message.timestamp.type log.preallocate
    producer.id.expiration.ms process.roles node.id controller.listener.names
    controller.quorum.voters controller.quorum.bootstrap.servers
    controller.quorum.election.timeout.ms controller.quorum.election.backoff.max.ms
    controller.quorum.fetch.timeout.ms controller.quorum.append.linger.ms
    controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms
    broker.heartbeat.interval.ms broker.session.timeout.ms initial.broker.registration.timeout.ms
    unclean.leader.election.interval.ms metadata.log.dir metadata.log.segment.bytes
    metadata.log.segment.ms metadata.log.max.record.bytes.between.snapshots
    metadata.log.max.snapshot.interval.ms metadata.max.retention.bytes metadata.max.retention.ms
    metadata.max.idle.interval.ms";

/// The [`BROKER_KEYS`] that only provide a topic config default without an effect.
const ONLY_VALIDATED: [&str; 5] = [
    "compression.type",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.type",
    "log.preallocate",
];

/// Read by Kafka's own authorizers and by `AbstractConfig`, without a definition.
const UNDEFINED_KEYS: [&str; 3] =
    ["allow.everyone.if.no.acl.found", "config.providers", "super.users"];
/// The settings of listeners, of config providers, and of the plug-ins for tiered storage.
const PREFIXES: [&str; 4] = ["config.providers.", "listener.name.", "rlmm.config.", "rsm.config."];

/// Whether every release reads this key, although no `ConfigDef` has it.
pub(crate) fn is_undefined_key(name: &str) -> bool {
    UNDEFINED_KEYS.contains(&name) || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether the name exactly matches a Kafka key. Other names may be accepted by prefix, even if
/// they are misspelt or belong to a plugin.
pub fn is_listed_key(name: &str) -> bool {
    Scope::Broker.setting(name).is_some() || UNDEFINED_KEYS.contains(&name)
}

/// The names for which [`is_listed_key`] holds.
pub fn listed_keys() -> impl Iterator<Item = &'static str> {
    Scope::Broker.names().chain(UNDEFINED_KEYS)
}
