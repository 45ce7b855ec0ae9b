//! What can differ between releases of Kafka. `table.rs` says in which release it has changed.

use machine::Duration;

use super::broker_mechanisms::BrokerMechanisms;
use super::kraft_mechanisms::KRaftMechanisms;
use crate::Api;

/// The behaviour of brokers.
#[derive(Clone, Copy, Debug)]
pub struct BrokerBehaviour {
    pub mechanisms: BrokerMechanisms,
    /// `meta.properties` contains the cluster id, and the broker refuses to join another cluster.
    pub checks_cluster_id: bool,
    /// The offsets of topics that a stable group no longer reads expire.
    pub expires_unsubscribed_offsets: bool,
    /// Metadata contains the leader epoch of a partition whose leader is not available.
    pub reports_epoch_without_leader: bool,
    pub has_topic_ids: bool,
    /// Two advertised listeners may have the same port.
    pub allows_shared_advertised_port: bool,
    /// `quota.producer.default` and `quota.consumer.default` have an effect.
    pub has_static_quotas: bool,
    /// The file that marks a clean shutdown contains the broker epoch.
    pub stores_epoch_at_shutdown: bool,
    /// The last message of SCRAM must have the server's nonce and nothing before it. librdkafka
    /// before 2.6.1 puts its own there.
    pub requires_exact_scram_nonce: bool,
    /// Metadata tells that the name of a topic is invalid even if it may not create the topic.
    pub validates_unknown_topics: bool,
    /// The error code for a change of a config that does not fit its type.
    pub invalid_config_error: i16,
    /// A follower answers the fetches of consumers.
    pub serves_consumers_as_follower: bool,
}

/// The behaviour of the coordinators of groups and transactions.
#[derive(Clone, Copy, Debug)]
pub struct CoordinatorBehaviour {
    /// Groups have configs, and a commit to an unknown one is answered with GROUP_ID_NOT_FOUND.
    pub is_new_group_coordinator: bool,
    /// The epoch of a consumer group (KIP-848) before its first member has joined.
    pub initial_group_epoch: i32,
    /// A member that is still in its consumer group may join again with epoch 0. Otherwise it is
    /// fenced until its session has ended.
    pub accepts_rejoin: bool,
    /// A member may commit with an old epoch for the partitions that it has had since then.
    pub fences_commits_by_partition: bool,
    /// In a transaction of version 2, the first batch in a partition must have sequence number 0.
    pub checks_first_sequence: bool,
}

/// The behaviour of KRaft's quorum and controller.
#[derive(Clone, Copy, Debug)]
pub struct KRaftBehaviour {
    pub mechanisms: KRaftMechanisms,
    /// The oldest and the latest level of `metadata.version`.
    pub metadata_versions: (i16, i16),
    /// Whether nodes know `eligible.leader.replicas.version`, even if new clusters leave it off.
    pub has_elr_feature: bool,
    /// The features of the coordinators, each with its latest level, which new clusters use.
    pub coordinator_features: &'static [(&'static str, i16)],
}

/// The settings of clients whose defaults have changed.
#[derive(Clone, Copy, Debug)]
pub struct ClientDefaults {
    /// `linger.ms`
    pub linger: Duration,
    /// `enable.idempotence`, unless another setting prevents it.
    pub is_idempotent: bool,
    /// More than five requests in flight do not switch that default off: they are an error.
    pub limits_in_flight: bool,
    /// `session.timeout.ms`
    pub session_timeout: Duration,
    /// How long a call of the admin client may take; see [`AdminTimeout`].
    pub admin_timeout: Duration,
}

/// The behaviour of the Java clients.
#[derive(Clone, Copy, Debug)]
pub struct ClientBehaviour {
    /// Attempts to connect time out, and go to the broker that was not tried for the longest time.
    pub has_connection_setup_timeout: bool,
    /// The pause before a retry doubles with every failure.
    pub has_exponential_backoff: bool,
    /// A client returns to its bootstrap servers if none of the brokers that it knows is available.
    pub rebootstraps: bool,
    /// An idempotent producer begins a new epoch if the leader has lost some of its batches.
    pub bumps_epoch_after_lost_batches: bool,
    /// A producer retries without a pause when the partition has a new leader.
    pub retries_new_leader_at_once: bool,
    /// A producer sends fewer records without keys to a slow broker. This is not simulated.
    pub has_adaptive_partitioning: bool,
    pub admin_timeout: AdminTimeout,
    /// The admin client asks the controller, not any broker, to describe topics.
    pub describes_topics_at_controller: bool,
    /// A client follows the leader that a broker names in an error.
    pub follows_leader_hints: bool,
    /// A member of a group goes on fetching while it looks for its coordinator.
    pub reads_without_coordinator: bool,
}

/// What ends a call of the admin client that does not succeed, and with which error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminTimeout {
    /// `request.timeout.ms`, or five retries. The call fails with its last error.
    OfRequest,
    /// `default.api.timeout.ms`. The call fails with a timeout whose cause is its last error.
    OfCall,
    /// The same, but a call that was not sent fails with the reason and its own name.
    OfCallWithName,
}

/// The behaviour and the output of the command-line tools.
#[derive(Clone, Copy, Debug)]
pub struct ToolBehaviour {
    pub wording: ToolWording,
    pub election_tool: ElectionTool,
    /// `kafka-topics` itself rejects numbers of partitions and replicas below 1.
    pub checks_topic_arguments: bool,
    /// `kafka-topics` looks whether a topic exists before it creates it.
    pub lists_topics_before_creating: bool,
    /// `kafka-topics` prints the exception of a failed call without the `ExecutionException`.
    pub unwraps_exceptions: bool,
    /// The class that logs the errors of `kafka-topics`.
    pub topic_command_class: &'static str,
    /// `kafka-topics --describe` shows the replicas that are being added and removed.
    pub describes_reassignments: bool,
    /// `kafka-topics --describe` shows the eligible leader replicas.
    pub describes_elr: bool,
    /// `kafka-configs` uses IncrementalAlterConfigs.
    pub alters_configs_incrementally: bool,
}

/// The messages of `kafka-topics` and `kafka-configs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ToolWording {
    /// `PartitionCount:3`, nothing for a created topic, and no name for a missing one.
    Terse,
    /// `PartitionCount: 3`, and messages that name the topic.
    Full,
}

/// The tool that elects leaders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionTool {
    /// `kafka-preferred-replica-election`
    PreferredReplicaElection,
    /// `kafka-leader-election`, which also holds unclean elections.
    LeaderElection,
}

/// A change of the keys of `server.properties` or of topics. The types of the keys, and their first
/// defaults, are in the broker's `config/keys.rs`.
#[derive(Clone, Copy, Debug)]
pub enum ConfigChange {
    Added(&'static [&'static str]),
    Removed(&'static [&'static str]),
    /// A key and its new default.
    NewDefault(&'static str, &'static str),
    /// The prefixes of new keys that are accepted, but have no effect here.
    AddedUnmodelled(&'static [&'static str]),
    /// New configs of topics that are checked and described, but have no effect here.
    AddedUnmodelledForTopics(&'static [&'static str]),
}

/// A list to which each release can add.
#[derive(Clone, Copy, Debug)]
pub struct Cumulative<T: 'static> {
    earlier: Option<&'static Self>,
    own: &'static [T],
}

impl<T> Cumulative<T> {
    pub(super) const fn new(own: &'static [T]) -> Self {
        Self { earlier: None, own }
    }

    pub(super) const fn with(&'static self, own: &'static [T]) -> Self {
        Self { earlier: Some(self), own }
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &T> {
        let lists = std::iter::successors(Some(self), |list| list.earlier);
        lists.flat_map(|list| list.own.iter().rev())
    }
}

/// The lowest and the highest version of each API.
#[derive(Clone, Copy, Debug)]
pub struct ApiVersions([Option<(i16, i16)>; API_KEYS]);

const API_KEYS: usize = Api::ALL[Api::ALL.len() - 1] as usize + 1;

impl ApiVersions {
    pub(super) const NONE: Self = Self([None; API_KEYS]);

    /// With these highest versions.
    pub(super) const fn with(mut self, mut versions: &[(Api, i16)]) -> Self {
        while let [(api, highest), rest @ ..] = versions {
            let lowest = if let Some((lowest, _)) = self.range(*api) { lowest } else { 0 };
            self.0[*api as usize] = Some((lowest, *highest));
            versions = rest;
        }
        self
    }

    /// With these lowest versions.
    pub(super) const fn starting_at(mut self, mut versions: &[(Api, i16)]) -> Self {
        while let [(api, lowest), rest @ ..] = versions {
            let highest = self.of(*api).expect("the release has this API");
            self.0[*api as usize] = Some((*lowest, highest));
            versions = rest;
        }
        self
    }

    /// `None` if the release does not have the API.
    pub const fn range(&self, api: Api) -> Option<(i16, i16)> {
        self.0[api as usize]
    }

    /// The highest version.
    pub const fn of(&self, api: Api) -> Option<i16> {
        if let Some((_, highest)) = self.range(api) { Some(highest) } else { None }
    }
}
