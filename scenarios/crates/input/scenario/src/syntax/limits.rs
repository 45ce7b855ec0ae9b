//! The valid ranges of the numbers in a scenario, shared by the parser, the JSON schema and the
//! validation of scenarios built in code.

use std::ops::RangeInclusive;

type Limit = RangeInclusive<u64>;

pub const POSITIVE: Limit = 1..=u64::MAX;

/// The number of ZooKeeper servers or KRaft voters.
pub const SERVERS: Limit = 1..=99;
/// The number of brokers or spare controllers.
pub const NODES: Limit = 0..=99;
/// The number of brokers that share one `server.properties`.
pub const ASSUMED_BROKERS: Limit = 1..=1_000;
pub const MIGRATION_CONTROLLERS: Limit = 1..=9;
/// The number of racks, which are named `a` to `z`.
pub const RACKS: Limit = 1..=26;
pub const PORT: Limit = 1..=65_535;
/// In bytes per second.
pub const SPEED: Limit = 1_000..=1 << 40;
/// In bytes.
pub const DISK_SIZE: Limit = 1_000_000..=1 << 60;

/// The number of partitions in one topic. Real clusters support fewer.
pub const PARTITIONS: Limit = 1..=10_000;
pub const PARTITION_NUMBER: Limit = 0..=9_999;
pub const REPLICAS: Limit = 1..=999;

/// The size of a znode, record or batch. The limit is just under 1 MiB, which is the maximum znode
/// size and the default `max.request.size`.
pub const BYTES: Limit = 0..=1_000_000;
pub const BATCH_RECORDS: Limit = 1..=100_000;
/// The size of all records that a producer sends at once: the default `buffer.memory`.
pub const BATCH_BYTES_MAX: u64 = 32 << 20;
pub const IN_FLIGHT: Limit = 1..=1_000;
/// The number of distinct keys, or of records between two tombstones.
pub const KEYS: Limit = 1..=1_000_000;
pub const TRANSACTION_VERSION: Limit = 1..=2;
/// The number of group members that one client declares or one step adds.
pub const MEMBERS: Limit = 1..=100;

pub const PER_MILLION: Limit = 0..=1_000_000;
/// In bytes per second.
pub const THROTTLE: Limit = 1..=1 << 40;

pub const INSTANCES: Limit = 1..=16;
pub const INPUT_RECORDS: Limit = 1..=1_000_000;
/// The rate of an application's input, in records per second.
pub const INPUT_RATE: Limit = 1..=10_000;
