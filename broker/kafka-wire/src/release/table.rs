//! The release table. Each row lists the changes from the previous row.
//!
//! To add a release, write its row, list it in `ROWS`, and base the next row on it. Each change is
//! annotated with the version that introduced it, so that it can be moved if an intermediate row is
//! added.

use machine::Duration;

use super::KafkaRelease;
use super::broker_mechanisms::*;
use super::facts::*;
use super::kraft_mechanisms::*;
use crate::{Api, error};

/// The releases, oldest first.
pub(super) const ROWS: &[&KafkaRelease] =
    &[V2_3, V2_5, V2_8, V3_0, V3_9, V4_0, V4_1, V4_2, V4_3, V4_4];

/// 2.3.0.
pub const V2_3: &KafkaRelease = &KafkaRelease {
    name: "2.3",
    first_version: [0, 0, 0],
    real_version: [2, 3, 0],
    has_zookeeper: true,
    kraft: None,
    // The API versions in all rows come from `clients/src/main/resources/common/message`.
    api_versions: ApiVersions::NONE
        .with(&[
            (Api::Produce, 7),
            (Api::Fetch, 11),
            (Api::ListOffsets, 5),
            (Api::Metadata, 8),
            (Api::LeaderAndIsr, 2),
            (Api::StopReplica, 1),
            (Api::UpdateMetadata, 5),
            (Api::ControlledShutdown, 2),
            (Api::OffsetCommit, 7),
            (Api::OffsetFetch, 5),
            (Api::FindCoordinator, 2),
            (Api::JoinGroup, 5),
            (Api::Heartbeat, 3),
            (Api::LeaveGroup, 2),
            (Api::SyncGroup, 3),
            (Api::DescribeGroups, 3),
            (Api::ListGroups, 2),
            (Api::SaslHandshake, 1),
            (Api::ApiVersions, 2),
            (Api::CreateTopics, 3),
            (Api::DeleteTopics, 3),
            (Api::DeleteRecords, 1),
            (Api::InitProducerId, 1),
            (Api::OffsetForLeaderEpoch, 3),
            (Api::AddPartitionsToTxn, 1),
            (Api::AddOffsetsToTxn, 1),
            (Api::EndTxn, 1),
            (Api::WriteTxnMarkers, 0),
            (Api::TxnOffsetCommit, 2),
            (Api::DescribeAcls, 1),
            (Api::CreateAcls, 1),
            (Api::DeleteAcls, 1),
            (Api::DescribeConfigs, 2),
            (Api::AlterConfigs, 1),
            (Api::AlterReplicaLogDirs, 1),
            (Api::DescribeLogDirs, 1),
            (Api::SaslAuthenticate, 1),
            (Api::CreatePartitions, 1),
            (Api::DeleteGroups, 1),
            (Api::ElectLeaders, 0),
            (Api::IncrementalAlterConfigs, 0),
        ])
        // Version 0 keeps offsets in ZooKeeper, which is not simulated.
        .starting_at(&[(Api::OffsetCommit, 1), (Api::OffsetFetch, 1)]),
    former_error_names: &[(error::NOT_LEADER_OR_FOLLOWER, "NOT_LEADER_FOR_PARTITION")],
    broker: BrokerBehaviour {
        mechanisms: BrokerMechanisms {
            truncation: Truncation::ByLeaderEpochRepeated,
            fetch_fencing: FetchFencing::FirstFetch,
            isr_expand: IsrExpand::AtEpochStart,
            isr_write: IsrWrite::Blocking,
            broker_epoch: BrokerEpochCheck::RejectsNewer,
            controller_fencing: ControllerFencing::On,
            high_watermark_propagation: HighWatermarkPropagation::WithNextData,
            high_watermark_under_min_isr: HighWatermarkUnderMinIsr::Advances,
            partition_increase: PartitionIncrease::Unconditional,
            empty_epoch: EmptyEpoch::Kept,
            producer_retention: ProducerRetention::UntilDeletion,
            producer_id_allocation: ProducerIdAllocation::FromZookeeper,
            // Has no effect in ZooKeeper mode.
            heartbeat_retry: HeartbeatRetry::AtInterval,
        },
        checks_cluster_id: false,
        expires_unsubscribed_offsets: false,
        reports_epoch_without_leader: false,
        has_topic_ids: false,
        reports_late_transactions: false,
        reports_broker_counts: false,
        sleeps_after_last_shutdown_attempt: true,
        allows_shared_advertised_port: false,
        has_static_quotas: true,
        stores_epoch_at_shutdown: false,
        rejects_isr_from_later_epoch: false,
        requires_exact_scram_nonce: false,
        validates_unknown_topics: false,
        invalid_config_error: error::INVALID_REQUEST,
        serves_consumers_as_follower: false,
    },
    coordinators: CoordinatorBehaviour {
        is_new_group_coordinator: false,
        initial_group_epoch: 0,
        accepts_rejoin: false,
        fences_commits_by_partition: false,
        skips_leaderless_markers: false,
        checks_first_sequence: false,
    },
    client_defaults: ClientDefaults {
        linger: Duration::ZERO,
        is_idempotent: false,
        limits_in_flight: false,
        session_timeout: Duration::from_secs(10),
        admin_timeout: Duration::from_secs(120),
    },
    clients: ClientBehaviour {
        has_connection_setup_timeout: false,
        has_exponential_backoff: false,
        reports_request_timeouts: false,
        rebootstraps: false,
        bumps_epoch_after_lost_batches: false,
        retries_new_leader_immediately: false,
        has_adaptive_partitioning: false,
        admin_timeout: AdminTimeout::OfRequest,
        describes_topics_at_controller: true,
        follows_leader_hints: false,
        reads_without_coordinator: false,
    },
    tools: ToolBehaviour {
        wording: ToolWording::Terse,
        election_tool: ElectionTool::PreferredReplicaElection,
        checks_topic_arguments: false,
        lists_topics_before_creating: true,
        unwraps_exceptions: false,
        topic_command_class: "kafka.admin.TopicCommand$",
        describes_reassignments: false,
        describes_elr: false,
        alters_configs_incrementally: false,
    },
    not_modelled: Cumulative::new(&["quotas, ACLs, TLS and SASL"]),
};

/// 2.5.0.
pub const V2_5: &KafkaRelease = &KafkaRelease {
    name: "2.5",
    first_version: [2, 5, 0],
    real_version: [2, 5, 0],
    api_versions: V2_3.api_versions.with(&[
        (Api::Produce, 8),
        (Api::Metadata, 9),
        (Api::LeaderAndIsr, 4),
        (Api::StopReplica, 2),
        (Api::UpdateMetadata, 6),
        (Api::ControlledShutdown, 3),
        (Api::OffsetCommit, 8),
        (Api::OffsetFetch, 7),
        (Api::FindCoordinator, 3),
        (Api::JoinGroup, 7),
        (Api::Heartbeat, 4),
        (Api::LeaveGroup, 4),
        (Api::SyncGroup, 5),
        (Api::DescribeGroups, 5),
        (Api::ListGroups, 3),
        (Api::ApiVersions, 3),
        (Api::CreateTopics, 5),
        (Api::DeleteTopics, 4),
        (Api::InitProducerId, 3),
        (Api::TxnOffsetCommit, 3),
        (Api::DescribeAcls, 2),
        (Api::CreateAcls, 2),
        (Api::DeleteAcls, 2),
        (Api::SaslAuthenticate, 2),
        (Api::CreatePartitions, 2),
        (Api::DeleteGroups, 2),
        (Api::ElectLeaders, 2),
        (Api::IncrementalAlterConfigs, 1),
        (Api::AlterPartitionReassignments, 0),
        (Api::ListPartitionReassignments, 0),
        (Api::OffsetDelete, 0),
    ]),
    broker: BrokerBehaviour {
        mechanisms: BrokerMechanisms {
            fetch_fencing: FetchFencing::On, // 2.5, KAFKA-9338
            high_watermark_propagation: HighWatermarkPropagation::Immediate, // 2.4, KIP-392
            producer_retention: ProducerRetention::UntilExpiration, // 2.4, KAFKA-7190
            ..V2_3.broker.mechanisms
        },
        checks_cluster_id: true,            // 2.4, KAFKA-7335
        expires_unsubscribed_offsets: true, // 2.4, KIP-496
        reports_epoch_without_leader: true,
        serves_consumers_as_follower: true, // 2.4, KIP-392
        ..V2_3.broker
    },
    client_defaults: ClientDefaults {
        admin_timeout: Duration::from_secs(60), // 2.5, KIP-533
        ..V2_3.client_defaults
    },
    clients: ClientBehaviour {
        admin_timeout: AdminTimeout::OfCall, // 2.5, KIP-533
        reads_without_coordinator: true,     // 2.5, KAFKA-8421
        ..V2_3.clients
    },
    tools: ToolBehaviour {
        wording: ToolWording::Full,
        election_tool: ElectionTool::LeaderElection, // 2.4, KIP-460
        checks_topic_arguments: true,
        ..V2_3.tools
    },
    ..*V2_3
};

/// 2.8.2. Its early-access KRaft mode is not simulated.
pub const V2_8: &KafkaRelease = &KafkaRelease {
    name: "2.8",
    first_version: [2, 7, 0],
    real_version: [2, 8, 2],
    // From this release on, a new version of a ZooKeeper-mode controller request is listed only if
    // it changes behaviour.
    api_versions: V2_5.api_versions.with(&[
        (Api::Produce, 9),
        (Api::Fetch, 12),
        (Api::ListOffsets, 6),
        (Api::Metadata, 11),
        (Api::LeaderAndIsr, 5),
        (Api::UpdateMetadata, 7),
        (Api::ListGroups, 4),
        (Api::CreateTopics, 7),
        (Api::DeleteTopics, 6),
        (Api::DeleteRecords, 2),
        (Api::InitProducerId, 4),
        (Api::OffsetForLeaderEpoch, 4),
        (Api::AddPartitionsToTxn, 3),
        (Api::AddOffsetsToTxn, 3),
        (Api::EndTxn, 3),
        (Api::WriteTxnMarkers, 1),
        (Api::DescribeConfigs, 4),
        (Api::AlterConfigs, 2),
        (Api::AlterReplicaLogDirs, 2),
        (Api::DescribeLogDirs, 2),
        (Api::CreatePartitions, 3),
        (Api::AlterPartition, 0),
        (Api::DescribeCluster, 0),
    ]),
    former_error_names: &[], // 2.6, KAFKA-10223
    broker: BrokerBehaviour {
        mechanisms: BrokerMechanisms {
            truncation: Truncation::OnFetch,     // 2.8, KIP-595
            isr_write: IsrWrite::AlterPartition, // 2.7, KIP-497
            broker_epoch: BrokerEpochCheck::On,  // 2.5.1, KAFKA-9839
            // 2.5.1, KAFKA-9731
            high_watermark_propagation: HighWatermarkPropagation::WithNextData,
            empty_epoch: EmptyEpoch::Removed, // 2.6.1, KAFKA-10706
            ..V2_5.broker.mechanisms
        },
        has_topic_ids: true,                 // 2.8, KIP-516
        allows_shared_advertised_port: true, // 2.7, KAFKA-10478
        ..V2_5.broker
    },
    clients: ClientBehaviour {
        has_connection_setup_timeout: true,   // 2.7, KIP-601
        bumps_epoch_after_lost_batches: true, // KIP-360
        describes_topics_at_controller: false,
        ..V2_5.clients
    },
    tools: ToolBehaviour {
        lists_topics_before_creating: false,
        unwraps_exceptions: true,
        describes_reassignments: true,
        alters_configs_incrementally: true,
        ..V2_5.tools
    },
    ..*V2_5
};

/// Covers 3.0 to 3.6 images. They are simulated as 3.9.0 and share its name, but lack the one
/// client-visible change in the next row.
const V3_0: &KafkaRelease = &KafkaRelease {
    name: "3.9",
    first_version: [3, 0, 0],
    real_version: [3, 6, 2],
    kraft: Some(KRaftBehaviour {
        mechanisms: KRaftMechanisms {
            pre_vote: PreVote::Off,
            commit_propagation: CommitPropagation::WithNextData,
            eligible_leader_replicas: EligibleLeaderReplicas::Off,
            controller_tasks: ControllerTasks::OnDemand,
            broker_session_end: BrokerSessionEnd::Fencing,
            directory_assignment: DirectoryAssignment::Off,
            reassignment_completion: ReassignmentCompletion::AllReplicas,
            recovery_io_error: RecoveryIoError::Exits,
            reregistration: Reregistration::KeepsIsrs,
        },
        metadata_versions: (1, 21),
        has_elr_feature: false,
        coordinator_features: &[],
    }),
    api_versions: V2_8.api_versions.with(&[
        (Api::Produce, 11),
        (Api::Fetch, 17),
        (Api::ListOffsets, 9),
        (Api::Metadata, 12),
        (Api::OffsetCommit, 9),
        (Api::OffsetFetch, 9),
        (Api::FindCoordinator, 6),
        (Api::JoinGroup, 9),
        (Api::LeaveGroup, 5),
        (Api::ListGroups, 5),
        (Api::ApiVersions, 4),
        (Api::InitProducerId, 5),
        (Api::AddPartitionsToTxn, 5),
        (Api::AddOffsetsToTxn, 4),
        (Api::EndTxn, 4),
        (Api::TxnOffsetCommit, 4),
        (Api::DescribeAcls, 3),
        (Api::CreateAcls, 3),
        (Api::DeleteAcls, 3),
        (Api::DescribeLogDirs, 4),
        (Api::UpdateFeatures, 1),
        (Api::UnregisterBroker, 0),
        (Api::ListConfigResources, 0),
        (Api::DescribeQuorum, 2),
        (Api::AlterPartition, 3),
        (Api::LeaderAndIsr, 7),
        (Api::StopReplica, 4),
        (Api::UpdateMetadata, 8),
        (Api::Envelope, 0),
        (Api::DescribeCluster, 1),
        (Api::BrokerRegistration, 4),
        (Api::BrokerHeartbeat, 1),
        (Api::DescribeProducers, 0),
        (Api::DescribeTransactions, 0),
        (Api::ListTransactions, 1),
        (Api::ConsumerGroupHeartbeat, 0),
        (Api::ConsumerGroupDescribe, 0),
        (Api::AllocateProducerIds, 0),
        (Api::ControllerRegistration, 0),
        (Api::AssignReplicasToDirs, 0),
        (Api::DescribeTopicPartitions, 0),
        (Api::AddRaftVoter, 0),
        (Api::RemoveRaftVoter, 0),
    ]),
    broker: BrokerBehaviour {
        reports_late_transactions: true,           // 3.2
        reports_broker_counts: true,               // 3.1
        sleeps_after_last_shutdown_attempt: false, // 3.1
        mechanisms: BrokerMechanisms {
            isr_expand: IsrExpand::IfEligible, // 3.3, KIP-841
            producer_id_allocation: ProducerIdAllocation::FromController, // 3.0, KIP-730
            heartbeat_retry: HeartbeatRetry::ExponentialBackoff,
            ..V2_8.broker.mechanisms
        },
        has_static_quotas: false,
        stores_epoch_at_shutdown: true, // KIP-966
        rejects_isr_from_later_epoch: true,
        validates_unknown_topics: true,
        invalid_config_error: error::INVALID_CONFIG,
        ..V2_8.broker
    },
    client_defaults: ClientDefaults {
        is_idempotent: true,                      // 3.0, KIP-679
        session_timeout: Duration::from_secs(45), // 3.0, KIP-735
        ..V2_8.client_defaults
    },
    clients: ClientBehaviour {
        has_exponential_backoff: true,        // 3.7, KIP-580
        reports_request_timeouts: true,       // 3.5, KAFKA-14317
        retries_new_leader_immediately: true, // 3.7, KAFKA-15415
        follows_leader_hints: true,           // 3.7, KIP-951
        has_adaptive_partitioning: true,      // 3.3, KIP-794
        admin_timeout: AdminTimeout::OfCallWithName,
        ..V2_8.clients
    },
    tools: ToolBehaviour {
        topic_command_class: "org.apache.kafka.tools.TopicCommand",
        describes_elr: true, // KIP-966
        ..V2_8.tools
    },
    not_modelled: V2_8.not_modelled.with(&["tiered storage"]),
    ..*V2_8
};

/// 3.9.0, the last release with ZooKeeper.
pub const V3_9: &KafkaRelease = &KafkaRelease {
    first_version: [3, 7, 0],
    real_version: [3, 9, 2],
    kraft: Some(KRaftBehaviour {
        mechanisms: KRaftMechanisms {
            directory_assignment: DirectoryAssignment::ErasesElr, // 3.7, KIP-858
            ..V3_0.kraft().mechanisms
        },
        ..V3_0.kraft()
    }),
    broker: BrokerBehaviour {
        mechanisms: BrokerMechanisms {
            high_watermark_under_min_isr: HighWatermarkUnderMinIsr::Stays, // 3.7, KAFKA-15583
            ..V3_0.broker.mechanisms
        },
        ..V3_0.broker
    },
    ..*V3_0
};

/// 4.0.0.
pub const V4_0: &KafkaRelease = &KafkaRelease {
    name: "4.0",
    first_version: [4, 0, 0],
    real_version: [4, 0, 2],
    has_zookeeper: false,
    kraft: Some(KRaftBehaviour {
        mechanisms: KRaftMechanisms {
            pre_vote: PreVote::On, // KIP-996
            controller_tasks: ControllerTasks::Periodic,
            broker_session_end: BrokerSessionEnd::Timeout, // KAFKA-19047, KAFKA-19130
            recovery_io_error: RecoveryIoError::DeletesLog, // KAFKA-14482
            reregistration: Reregistration::LeavesIsrs,    // KAFKA-18106
            ..V3_9.kraft().mechanisms
        },
        metadata_versions: (7, 25),
        has_elr_feature: true, // KIP-966
        // KIP-848, KIP-890
        coordinator_features: &[("group.version", 1), ("transaction.version", 2)],
    }),
    api_versions: V3_9
        .api_versions
        .with(&[
            (Api::Produce, 12),
            (Api::ListOffsets, 10),
            (Api::Metadata, 13),
            (Api::DescribeGroups, 6),
            (Api::ConsumerGroupHeartbeat, 1),
            (Api::ConsumerGroupDescribe, 1),
            (Api::EndTxn, 5),
            (Api::TxnOffsetCommit, 5),
            (Api::UpdateFeatures, 2),
            (Api::DescribeCluster, 2),
        ])
        // KIP-896
        .starting_at(&[
            (Api::Produce, 3),
            (Api::Fetch, 4),
            (Api::ListOffsets, 1),
            (Api::OffsetCommit, 2),
            (Api::CreateTopics, 2),
            (Api::DeleteTopics, 1),
            (Api::OffsetForLeaderEpoch, 2),
            (Api::WriteTxnMarkers, 1),
            (Api::DescribeAcls, 1),
            (Api::CreateAcls, 1),
            (Api::DeleteAcls, 1),
            (Api::DescribeConfigs, 1),
            (Api::AlterReplicaLogDirs, 1),
            (Api::DescribeLogDirs, 1),
            (Api::AlterPartition, 2),
        ]),
    coordinators: CoordinatorBehaviour { is_new_group_coordinator: true, ..V3_9.coordinators },
    broker: BrokerBehaviour { requires_exact_scram_nonce: true, ..V3_9.broker },
    client_defaults: ClientDefaults {
        linger: Duration::from_millis(5), // KIP-1030
        limits_in_flight: true,           // ProducerConfig.postProcessAndValidateIdempotenceConfigs
        ..V3_9.client_defaults
    },
    clients: ClientBehaviour { rebootstraps: true, ..V3_9.clients },
    not_modelled: V3_9.not_modelled.with(&[
        "the lower limit of 1 MiB for segments (KIP-1030)",
        "groups whose members use both protocols (KIP-848)",
    ]),
    ..*V3_9
};

/// 4.1.0.
pub const V4_1: &KafkaRelease = &KafkaRelease {
    name: "4.1",
    first_version: [4, 1, 0],
    real_version: [4, 1, 2],
    kraft: Some(KRaftBehaviour {
        mechanisms: KRaftMechanisms {
            commit_propagation: CommitPropagation::Immediate, // KIP-1166
            eligible_leader_replicas: EligibleLeaderReplicas::On, // KIP-966
            ..V4_0.kraft().mechanisms
        },
        metadata_versions: (7, 27),
        ..V4_0.kraft()
    }),
    api_versions: V4_0
        .api_versions
        .with(&[
            (Api::Produce, 13),
            (Api::Fetch, 18),
            (Api::ListTransactions, 2),
            (Api::ShareGroupHeartbeat, 1),
            (Api::ShareGroupDescribe, 1),
            (Api::ShareFetch, 1),
            (Api::ShareAcknowledge, 1),
            (Api::DescribeShareGroupOffsets, 0),
            (Api::AlterShareGroupOffsets, 0),
            (Api::DeleteShareGroupOffsets, 0),
            (Api::AlterPartitionReassignments, 1),
            (Api::ListConfigResources, 1),
        ])
        .starting_at(&[
            (Api::ShareGroupHeartbeat, 1),
            (Api::ShareGroupDescribe, 1),
            (Api::ShareFetch, 1),
            (Api::ShareAcknowledge, 1),
        ]),
    coordinators: CoordinatorBehaviour { checks_first_sequence: true, ..V4_0.coordinators },
    broker: BrokerBehaviour {
        mechanisms: BrokerMechanisms {
            heartbeat_retry: HeartbeatRetry::AtInterval, // KAFKA-19294
            ..V4_0.broker.mechanisms
        },
        ..V4_0.broker
    },
    ..*V4_0
};

/// 4.2.0.
pub const V4_2: &KafkaRelease = &KafkaRelease {
    name: "4.2",
    first_version: [4, 2, 0],
    real_version: [4, 2, 2],
    kraft: Some(KRaftBehaviour { metadata_versions: (7, 29), ..V4_1.kraft() }),
    api_versions: V4_1.api_versions.with(&[
        (Api::ListOffsets, 11),
        (Api::OffsetCommit, 10),
        (Api::OffsetFetch, 10),
        (Api::WriteTxnMarkers, 2),
        (Api::ShareFetch, 2),
        (Api::ShareAcknowledge, 2),
        (Api::StreamsGroupHeartbeat, 0),
        (Api::StreamsGroupDescribe, 0),
        (Api::DescribeShareGroupOffsets, 1),
    ]),
    coordinators: CoordinatorBehaviour {
        accepts_rejoin: true, // KAFKA-19233
        ..V4_1.coordinators
    },
    not_modelled: V4_1.not_modelled.with(&["share groups (KIP-932) and Streams groups (KIP-1071)"]),
    ..*V4_1
};

/// 4.3.0.
pub const V4_3: &KafkaRelease = &KafkaRelease {
    name: "4.3",
    first_version: [4, 3, 0],
    real_version: [4, 3, 2],
    kraft: Some(KRaftBehaviour {
        mechanisms: KRaftMechanisms {
            directory_assignment: DirectoryAssignment::KeepsElr, // pull request 20716
            reassignment_completion: ReassignmentCompletion::AddedReplicas, // KAFKA-19975
            ..V4_2.kraft().mechanisms
        },
        metadata_versions: (7, 30),
        ..V4_2.kraft()
    }),
    api_versions: V4_2.api_versions.with(&[(Api::DescribeLogDirs, 5), (Api::BrokerHeartbeat, 2)]),
    coordinators: CoordinatorBehaviour {
        initial_group_epoch: 1,
        fences_commits_by_partition: true, // KIP-1251
        skips_leaderless_markers: true,    // KAFKA-20734
        ..V4_2.coordinators
    },
    ..*V4_2
};

/// 4.4.0.
pub const V4_4: &KafkaRelease = &KafkaRelease {
    name: "4.4",
    first_version: [4, 4, 0],
    real_version: [4, 4, 0],
    kraft: Some(KRaftBehaviour { metadata_versions: (7, 33), ..V4_3.kraft() }),
    api_versions: V4_3.api_versions.with(&[
        (Api::ApiVersions, 5),
        (Api::TxnOffsetCommit, 6),
        (Api::DeleteGroups, 3),
        (Api::UnregisterController, 0),
        (Api::StreamsGroupHeartbeat, 1),
        (Api::StreamsGroupDescribe, 1),
    ]),
    ..*V4_3
};
