//! The valid ranges of the numbers in a scenario. The parser, the JSON schema and the checks of
//! built scenarios all use them.

use std::ops::RangeInclusive;

type Limit = RangeInclusive<u64>;

pub const POSITIVE: Limit = 1..=u64::MAX;

/// ZooKeeper servers or KRaft voters.
pub const SERVERS: Limit = 1..=99;
/// Brokers or spare controllers.
pub const NODES: Limit = 0..=99;
/// The brokers for which one `server.properties` stands.
pub const ASSUMED_BROKERS: Limit = 1..=1_000;
pub const MIGRATION_CONTROLLERS: Limit = 1..=9;
/// Racks are named by letters.
pub const RACKS: Limit = 1..=26;
/// In bytes per second.
pub const SPEED: Limit = 1_000..=1 << 40;

/// Of one topic. Real clusters support fewer.
pub const PARTITIONS: Limit = 1..=10_000;
pub const PARTITION_NUMBER: Limit = 0..=9_999;
pub const REPLICAS: Limit = 1..=999;

/// Of a znode, a record or a batch. A znode and the default `max.request.size` hold 1 MiB.
pub const BYTES: Limit = 0..=1_000_000;
pub const BATCH_RECORDS: Limit = 1..=100_000;
pub const IN_FLIGHT: Limit = 1..=1_000;
/// Different keys, and records between two tombstones.
pub const KEYS: Limit = 1..=1_000_000;
pub const RETRIES: Limit = 0..=i32::MAX as u64;
pub const POLL_RECORDS: Limit = 1..=i32::MAX as u64;
pub const TRANSACTION_VERSION: Limit = 1..=2;
/// Of one client, or added by one step.
pub const MEMBERS: Limit = 1..=100;

pub const PER_MILLION: Limit = 0..=1_000_000;
/// In bytes per second.
pub const THROTTLE: Limit = 1..=1 << 40;

pub const INSTANCES: Limit = 1..=16;
pub const INPUT_RECORDS: Limit = 1..=1_000_000;
/// In records per second.
pub const INPUT_RATE: Limit = 1..=10_000;
