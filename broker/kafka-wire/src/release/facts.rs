//! The properties that can differ between Kafka releases. `table.rs` records the release in which
//! each one changed.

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
    /// Committed offsets expire for topics that a stable group no longer subscribes to.
    pub expires_unsubscribed_offsets: bool,
    /// Metadata contains the leader epoch of a partition whose leader is not available.
    pub reports_epoch_without_leader: bool,
    pub has_topic_ids: bool,
    /// The metric `PartitionsWithLateTransactionsCount` exists (KIP-664).
    pub reports_late_transactions: bool,
    /// The metrics `ActiveBrokerCount` and `FencedBrokerCount` exist (KIP-748).
    pub reports_broker_counts: bool,
    /// `KafkaServer.controlledShutdown` backs off even after its last attempt has failed.
    pub sleeps_after_last_shutdown_attempt: bool,
    /// Two advertised listeners may have the same port.
    pub allows_shared_advertised_port: bool,
    /// `quota.producer.default` and `quota.consumer.default` have an effect.
    pub has_static_quotas: bool,
    /// The file that marks a clean shutdown contains the broker epoch.
    pub stores_epoch_at_shutdown: bool,
    /// A ZooKeeper-mode controller responds with NOT_CONTROLLER to an ISR change whose epochs are
    /// ahead of its own (KAFKA-14154).
    pub rejects_isr_from_later_epoch: bool,
    /// The final SCRAM message must contain the server's nonce with no prefix. librdkafka versions
    /// before 2.6.1 prepend the client's nonce.
    pub requires_exact_scram_nonce: bool,
    /// A Metadata response reports an invalid topic name even if the request does not allow topic
    /// creation.
    pub validates_unknown_topics: bool,
    /// The error code for a config change whose value does not match the config's type.
    pub invalid_config_error: i16,
    /// Followers serve consumer fetch requests.
    pub serves_consumers_as_follower: bool,
}

/// The behaviour of the group and transaction coordinators.
#[derive(Clone, Copy, Debug)]
pub struct CoordinatorBehaviour {
    /// Groups have configs, and an offset commit for an unknown group returns GROUP_ID_NOT_FOUND.
    pub is_new_group_coordinator: bool,
    /// The epoch of a consumer group (KIP-848) before its first member has joined.
    pub initial_group_epoch: i32,
    /// A member that is still in its consumer group may rejoin with epoch 0. Otherwise it is fenced
    /// until its session expires.
    pub accepts_rejoin: bool,
    /// A member may commit with an old member epoch for partitions that it has owned since that
    /// epoch.
    pub fences_commits_by_partition: bool,
    /// The transaction coordinator treats a partition without a leader as deleted, and sends it no
    /// marker (`KRaftMetadataCache.getPartitionLeaderEndpoint`).
    pub skips_leaderless_markers: bool,
    /// With transaction version 2, the first batch written to a partition must have sequence number
    /// 0.
    pub checks_first_sequence: bool,
}

/// The behaviour of KRaft's quorum and controller.
#[derive(Clone, Copy, Debug)]
pub struct KRaftBehaviour {
    pub mechanisms: KRaftMechanisms,
    /// The oldest and the latest level of `metadata.version`.
    pub metadata_versions: (i16, i16),
    /// Whether nodes support `eligible.leader.replicas.version`, even if it is disabled in new
    /// clusters.
    pub has_elr_feature: bool,
    /// The coordinator features, each with its latest level, which new clusters use.
    pub coordinator_features: &'static [(&'static str, i16)],
}

/// The client settings whose defaults changed between releases.
#[derive(Clone, Copy, Debug)]
pub struct ClientDefaults {
    /// `linger.ms`
    pub linger: Duration,
    /// `enable.idempotence`, unless another setting prevents it.
    pub is_idempotent: bool,
    /// Allowing more than five in-flight requests is an error, instead of disabling the default
    /// idempotence.
    pub limits_in_flight: bool,
    /// `session.timeout.ms`
    pub session_timeout: Duration,
    /// The timeout for admin client calls; see [`AdminTimeout`].
    pub admin_timeout: Duration,
}

/// The behaviour of the Java clients.
#[derive(Clone, Copy, Debug)]
pub struct ClientBehaviour {
    /// Connection attempts time out, and go to the least recently tried broker.
    pub has_connection_setup_timeout: bool,
    /// The retry back-off doubles with every failure.
    pub has_exponential_backoff: bool,
    /// A produce request that times out fails with `TimeoutException`, not `NetworkException`.
    pub reports_request_timeouts: bool,
    /// A client reverts to its bootstrap servers if no known broker is available.
    pub rebootstraps: bool,
    /// An idempotent producer bumps its epoch if the leader has lost some of its batches.
    pub bumps_epoch_after_lost_batches: bool,
    /// A producer retries without a back-off when the partition has a new leader.
    pub retries_new_leader_immediately: bool,
    /// A producer sends fewer records without keys to a slow broker. This is not simulated.
    pub has_adaptive_partitioning: bool,
    pub admin_timeout: AdminTimeout,
    /// The admin client sends requests to describe topics to the controller instead of any broker.
    pub describes_topics_at_controller: bool,
    /// A client follows the leader hint in an error response.
    pub follows_leader_hints: bool,
    /// A group member continues to fetch during coordinator discovery.
    pub reads_without_coordinator: bool,
}

/// When an unsuccessful admin client call fails, and with which error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminTimeout {
    /// `request.timeout.ms`, or five retries. The call fails with its last error.
    OfRequest,
    /// `default.api.timeout.ms`. The call fails with a timeout whose cause is its last error.
    OfCall,
    /// Like `OfCall`, but the error for a call that was never sent includes the reason and the call
    /// name.
    OfCallWithName,
}

/// The behaviour and the output of the command-line tools.
#[derive(Clone, Copy, Debug)]
pub struct ToolBehaviour {
    pub wording: ToolWording,
    pub election_tool: ElectionTool,
    /// `kafka-topics` itself rejects a partition count or replication factor below 1.
    pub checks_topic_arguments: bool,
    /// `kafka-topics` checks whether a topic exists before it creates it.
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
    /// Prints `PartitionCount:3`, prints nothing when a topic is created, and does not name a
    /// missing topic.
    Terse,
    /// Prints `PartitionCount: 3`, and names the topic in its messages.
    Full,
}

/// The tool that elects leaders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionTool {
    /// `kafka-preferred-replica-election`
    PreferredReplicaElection,
    /// `kafka-leader-election`, which also supports unclean elections.
    LeaderElection,
}

/// A list that each release can extend.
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

    /// Sets the highest supported version of these APIs.
    pub(super) const fn with(mut self, mut versions: &[(Api, i16)]) -> Self {
        while let [(api, highest), rest @ ..] = versions {
            let lowest = if let Some((lowest, _)) = self.range(*api) { lowest } else { 0 };
            self.0[*api as usize] = Some((lowest, *highest));
            versions = rest;
        }
        self
    }

    /// Sets the lowest supported version of these APIs.
    pub(super) const fn starting_at(mut self, mut versions: &[(Api, i16)]) -> Self {
        while let [(api, lowest), rest @ ..] = versions {
            let highest = self.of(*api).expect("the release has this API");
            self.0[*api as usize] = Some((*lowest, highest));
            versions = rest;
        }
        self
    }

    /// The supported version range; `None` if the release does not have the API.
    pub const fn range(&self, api: Api) -> Option<(i16, i16)> {
        self.0[api as usize]
    }

    /// The highest version.
    pub const fn of(&self, api: Api) -> Option<i16> {
        if let Some((_, highest)) = self.range(api) { Some(highest) } else { None }
    }
}
