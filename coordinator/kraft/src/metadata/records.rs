//! Metadata log records, in the binary format of Kafka 3.9 to 4.4 (`MetadataRecordSerde`). Records
//! for ACLs, quotas, SCRAM and delegation tokens are not simulated.

use bytes::Bytes;
use kafka_wire::codec::{Codec, Encoding, Reader};
use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Uuid};
use kafka_wire::{Malformed, message_structs};

/// The `leader` value for a [`PartitionChangeRecord`] that does not bump the leader epoch.
pub const NO_LEADER_CHANGE: BrokerId = BrokerId(-2);

/// `LeaderRecoveryState` (KIP-704): an uncleanly elected leader is recovering until it reports to
/// the controller that it has recovered.
pub const RECOVERING: i8 = 1;
pub const RECOVERED: i8 = 0;

/// The state of the ZooKeeper-to-KRaft migration (KIP-866).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, serde::Serialize)]
pub enum ZkMigrationState {
    /// This quorum can never take over metadata from ZooKeeper.
    #[default]
    None = 0,
    /// The metadata has been copied, and changes are written to both the log and ZooKeeper
    /// (dual-write mode).
    Migration = 1,
    PreMigration = 2,
    PostMigration = 3,
}

message_structs! {
    #[derive(Hash)]
    struct ListenerEndpoint {
        name: String,
        host: String,
        port: u16,
        security_protocol: i16,
    }

    #[derive(Hash)]
    struct SupportedFeature {
        name: String,
        min_supported_version: i16,
        max_supported_version: i16,
    }

    /// A `RegisterBrokerRecord`. In a metadata image, it also reflects later changes.
    #[derive(Hash)]
    struct BrokerRegistration {
        broker_id: BrokerId,
        is_migrating_zk_broker: bool [2..],
        /// Generated anew each time the broker process starts.
        incarnation_id: Uuid,
        /// The offset of the first registration of this incarnation.
        broker_epoch: BrokerEpoch,
        endpoints: Vec<ListenerEndpoint>,
        features: Vec<SupportedFeature>,
        rack: Option<String>,
        fenced: bool = true,
        in_controlled_shutdown: bool [1..],
        log_dirs: Vec<Uuid> [3..] as tag 0,
    }

    #[derive(Hash)]
    struct BrokerRegistrationChangeRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch,
        /// 1 fences the broker, -1 unfences it, and 0 changes nothing.
        fenced: i8 as tag 0,
        in_controlled_shutdown: bool [1..] as tag 1,
    }

    #[derive(Hash)]
    struct UnregisterBrokerRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch,
    }

    #[derive(Hash)]
    struct TopicRecord {
        name: String,
        topic_id: Uuid,
    }

    /// A `PartitionRecord`. In a metadata image, it also reflects later changes.
    #[derive(Hash)]
    struct PartitionRegistration {
        partition_id: i32,
        topic_id: Uuid,
        /// The first replica is the preferred leader.
        replicas: Vec<BrokerId>,
        isr: Vec<BrokerId>,
        removing_replicas: Vec<BrokerId>,
        adding_replicas: Vec<BrokerId>,
        leader: BrokerId = BrokerId::NONE,
        leader_recovery_state: i8 as tag 0,
        leader_epoch: LeaderEpoch,
        /// The number of changes so far.
        partition_epoch: i32,
        /// The log directory of each replica (KIP-858).
        directories: Vec<Uuid> [1..],
        /// Eligible leader replicas (KIP-966): replicas outside the ISR that have all committed
        /// records.
        elr: Vec<BrokerId> [2..] as tag 1,
        /// Despite its name, this holds the last leader of a partition whose ISR is empty.
        last_known_elr: Vec<BrokerId> [2..] as tag 2,
    }

    /// A partition change. Fields that have their default value are left unchanged.
    #[derive(Hash)]
    struct PartitionChangeRecord {
        partition_id: i32,
        topic_id: Uuid,
        isr: Option<Vec<BrokerId>> as tag 0,
        leader: BrokerId as tag 1 = NO_LEADER_CHANGE,
        replicas: Option<Vec<BrokerId>> as tag 2,
        removing_replicas: Option<Vec<BrokerId>> as tag 3,
        adding_replicas: Option<Vec<BrokerId>> as tag 4,
        leader_recovery_state: i8 as tag 5 = -1,
        elr: Option<Vec<BrokerId>> [2..] as tag 6,
        last_known_elr: Option<Vec<BrokerId>> [2..] as tag 7,
        directories: Option<Vec<Uuid>> [1..] as tag 8,
    }

    #[derive(Hash)]
    struct ConfigRecord {
        resource_type: i8,
        resource_name: String,
        name: String,
        /// `None` removes the config.
        value: Option<String>,
    }

    #[derive(Hash)]
    struct RemoveTopicRecord {
        topic_id: Uuid,
    }

    #[derive(Hash)]
    struct FeatureLevelRecord {
        name: String,
        feature_level: i16,
    }

    #[derive(Hash)]
    struct ProducerIdsRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch,
        /// The first producer id after the block allocated to this broker.
        next_producer_id: i64,
    }

    #[derive(Hash)]
    struct ZkMigrationStateRecord {
        zk_migration_state: i8,
    }

    #[derive(Hash)]
    struct BeginTransactionRecord {
        name: Option<String> as tag 0,
    }

    /// A `RegisterControllerRecord` (KIP-919).
    #[derive(Hash)]
    struct ControllerRegistration {
        controller_id: BrokerId,
        incarnation_id: Uuid,
        zk_migration_ready: bool,
        endpoints: Vec<ListenerEndpoint>,
        features: Vec<SupportedFeature>,
    }

    #[derive(Hash)]
    struct UnregisterControllerRecord {
        controller_id: BrokerId,
    }

    #[derive(Hash)]
    struct ClearElrRecord {
        /// The topic name; empty means all topics.
        topic_name: String,
    }

    #[derive(Hash)]
    struct EmptyRecord {}
}

const FRAME_VERSION: u8 = 1;

macro_rules! metadata_records {
    ($($name:ident($record:ty) = $key:literal,)*) => {
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub enum MetadataRecord { $($name($record),)* }

        impl MetadataRecord {
            /// Decodes the value of a metadata log record.
            pub fn decode(value: &Bytes) -> Result<Self, Malformed> {
                let [FRAME_VERSION, key, version @ 0..=4, ..] = value[..] else {
                    return Err(Malformed::new("not a metadata record of a known version"));
                };
                let reader = &mut Reader::new(value.slice(3..), Encoding::flexible(version.into()));
                let record = match key {
                    $($key => Codec::read(reader).map(Self::$name),)*
                    _ => None,
                };
                if let Some(record) = record
                    && reader.bytes.is_empty()
                {
                    return Ok(record);
                }
                Err(Malformed::new(format!("cannot read a metadata record of type {key}")))
            }

            /// Encodes the record. The record version depends on whether eligible leader replicas
            /// are enabled.
            pub fn encode(&self, is_elr_enabled: bool) -> Bytes {
                let version = self.version(is_elr_enabled);
                let key = match self { $(Self::$name(_) => $key,)* };
                let mut value = vec![FRAME_VERSION, key, version];
                let encoding = Encoding::flexible(version.into());
                match self { $(Self::$name(record) => record.write(&mut value, encoding),)* }
                value.into()
            }
        }
    };
}

metadata_records! {
    RegisterBroker(BrokerRegistration) = 0,
    UnregisterBroker(UnregisterBrokerRecord) = 1,
    Topic(TopicRecord) = 2,
    Partition(PartitionRegistration) = 3,
    Config(ConfigRecord) = 4,
    PartitionChange(PartitionChangeRecord) = 5,
    RemoveTopic(RemoveTopicRecord) = 9,
    FeatureLevel(FeatureLevelRecord) = 12,
    ProducerIds(ProducerIdsRecord) = 15,
    BrokerRegistrationChange(BrokerRegistrationChangeRecord) = 17,
    NoOp(EmptyRecord) = 20,
    ZkMigrationState(ZkMigrationStateRecord) = 21,
    BeginTransaction(BeginTransactionRecord) = 23,
    EndTransaction(EmptyRecord) = 24,
    AbortTransaction(EmptyRecord) = 25,
    RegisterController(ControllerRegistration) = 27,
    ClearElr(ClearElrRecord) = 28,
    UnregisterController(UnregisterControllerRecord) = 29,
}

impl MetadataRecord {
    pub fn config(resource_type: i8, resource: &str, name: &str, value: Option<&str>) -> Self {
        let resource_name = resource.to_owned();
        let name = name.to_owned();
        let value = value.map(str::to_owned);
        Self::Config(ConfigRecord { resource_type, resource_name, name, value })
    }

    pub fn zk_migration_state(state: ZkMigrationState) -> Self {
        Self::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state: state as i8 })
    }

    pub fn feature_level(name: &str, feature_level: i16) -> Self {
        Self::FeatureLevel(FeatureLevelRecord { name: name.to_owned(), feature_level })
    }

    fn version(&self, is_elr_enabled: bool) -> u8 {
        match self {
            Self::RegisterBroker(_) => 3,
            Self::Partition(_) | Self::PartitionChange(_) => 1 + u8::from(is_elr_enabled),
            Self::BrokerRegistrationChange(change) => change.in_controlled_shutdown.into(),
            _ => 0,
        }
    }
}

impl BrokerRegistration {
    /// Whether the broker may lead partitions and join ISRs.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }
}

impl MetadataRecord {
    /// Whether the record elects a leader that may lack committed records. Such a leader starts in
    /// the state [`RECOVERING`] (KIP-704); one from the ISR or the ELR does not.
    pub fn is_unclean_election(&self) -> bool {
        matches!(self, Self::PartitionChange(change) if change.leader_recovery_state == RECOVERING)
    }
}

impl PartitionRegistration {
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// The log directory to which the broker's replica is assigned.
    pub fn directory(&self, broker: BrokerId) -> Option<Uuid> {
        let index = self.replicas.iter().position(|id| *id == broker)?;
        self.directories.get(index).copied()
    }

    /// Applies a change. If the change specifies a leader, even the current one, the leader epoch
    /// is bumped.
    pub fn merge(&mut self, change: &PartitionChangeRecord) {
        for (list, new) in [
            (&mut self.replicas, &change.replicas),
            (&mut self.isr, &change.isr),
            (&mut self.removing_replicas, &change.removing_replicas),
            (&mut self.adding_replicas, &change.adding_replicas),
            (&mut self.elr, &change.elr),
            (&mut self.last_known_elr, &change.last_known_elr),
        ] {
            if let Some(new) = new {
                list.clone_from(new);
            }
        }
        if let Some(directories) = &change.directories {
            self.directories.clone_from(directories);
        }
        if change.leader != NO_LEADER_CHANGE {
            self.leader = change.leader;
            self.leader_epoch.0 += 1;
        }
        if change.leader_recovery_state >= 0 {
            self.leader_recovery_state = change.leader_recovery_state;
        }
        self.partition_epoch += 1;
    }
}
