//! Kafka's requests and responses, in all their versions.
//!
//! Written by `generate-messages`, from the schemas of Apache Kafka in kafka-clients-3.9.2.jar and
//! kafka-clients-4.4.0.jar (Apache License 2.0). Do not edit.

use bytes::Bytes;

pub use crate::codec::{Float64, GroupId, ProducerId, StrBytes, TopicName, TransactionalId};
pub use crate::id::BrokerId;
use crate::id::Uuid;

pub use list_offsets_request::ListOffsetsRequest;
pub mod list_offsets_request {
    use super::*;
    crate::message_structs! {
        struct ListOffsetsRequest {
            replica_id (with_replica_id): BrokerId,
            isolation_level (with_isolation_level): i8 [2..],
            topics (with_topics): Vec<ListOffsetsTopic>,
            timeout_ms (with_timeout_ms): i32 [10..],
        }
        struct ListOffsetsTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<ListOffsetsPartition>,
        }
        struct ListOffsetsPartition {
            partition_index (with_partition_index): i32,
            current_leader_epoch (with_current_leader_epoch): i32 [4..] = -1,
            timestamp (with_timestamp): i64,
            max_num_offsets (with_max_num_offsets): i32 [0..=0] = 1,
        }
    }
    impl ListOffsetsRequest {
        pub const FLEXIBLE_SINCE: i16 = 6;
        pub const HIGHEST_VERSION: i16 = 11;
    }
}

pub use list_offsets_response::ListOffsetsResponse;
pub mod list_offsets_response {
    use super::*;
    crate::message_structs! {
        struct ListOffsetsResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [2..],
            topics (with_topics): Vec<ListOffsetsTopicResponse>,
        }
        struct ListOffsetsTopicResponse {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<ListOffsetsPartitionResponse>,
        }
        struct ListOffsetsPartitionResponse {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            old_style_offsets (with_old_style_offsets): Vec<i64> [0..=0],
            timestamp (with_timestamp): i64 [1..] = -1,
            offset (with_offset): i64 [1..] = -1,
            leader_epoch (with_leader_epoch): i32 [4..] = -1,
        }
    }
}

pub use metadata_request::MetadataRequest;
pub mod metadata_request {
    use super::*;
    crate::message_structs! {
        struct MetadataRequest {
            topics (with_topics): Option<Vec<MetadataRequestTopic>> = Some(Default::default()),
            allow_auto_topic_creation (with_allow_auto_topic_creation): bool [4..] = true,
            include_cluster_authorized_operations (with_include_cluster_authorized_operations):
                bool [8..=10],
            include_topic_authorized_operations (with_include_topic_authorized_operations):
                bool [8..],
        }
        struct MetadataRequestTopic {
            topic_id (with_topic_id): Uuid [10..],
            name (with_name): Option<TopicName> = Some(Default::default()),
        }
    }
    impl MetadataRequest {
        pub const FLEXIBLE_SINCE: i16 = 9;
        pub const HIGHEST_VERSION: i16 = 13;
    }
}

pub use metadata_response::MetadataResponse;
pub mod metadata_response {
    use super::*;
    crate::message_structs! {
        struct MetadataResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [3..],
            brokers (with_brokers): Vec<MetadataResponseBroker>,
            cluster_id (with_cluster_id): Option<StrBytes> [2..],
            controller_id (with_controller_id): BrokerId [1..] = BrokerId(-1),
            topics (with_topics): Vec<MetadataResponseTopic>,
            cluster_authorized_operations (with_cluster_authorized_operations):
                i32 [8..=10] = -2147483648,
            error_code (with_error_code): i16 [13..],
        }
        struct MetadataResponseBroker {
            node_id (with_node_id): BrokerId,
            host (with_host): StrBytes,
            port (with_port): i32,
            rack (with_rack): Option<StrBytes> [1..],
        }
        struct MetadataResponseTopic {
            error_code (with_error_code): i16,
            name (with_name): Option<TopicName> = Some(Default::default()),
            topic_id (with_topic_id): Uuid [10..],
            is_internal (with_is_internal): bool [1..],
            partitions (with_partitions): Vec<MetadataResponsePartition>,
            topic_authorized_operations (with_topic_authorized_operations): i32 [8..] = -2147483648,
        }
        struct MetadataResponsePartition {
            error_code (with_error_code): i16,
            partition_index (with_partition_index): i32,
            leader_id (with_leader_id): BrokerId,
            leader_epoch (with_leader_epoch): i32 [7..] = -1,
            replica_nodes (with_replica_nodes): Vec<BrokerId>,
            isr_nodes (with_isr_nodes): Vec<BrokerId>,
            offline_replicas (with_offline_replicas): Vec<BrokerId> [5..],
        }
    }
}

pub use leader_and_isr_request::LeaderAndIsrRequest;
pub mod leader_and_isr_request {
    use super::*;
    crate::message_structs! {
        struct LeaderAndIsrRequest {
            controller_id (with_controller_id): BrokerId,
            is_k_raft_controller (with_is_k_raft_controller): bool [7..],
            controller_epoch (with_controller_epoch): i32,
            broker_epoch (with_broker_epoch): i64 [2..] = -1,
            r#type (with_type): i8 [5..],
            ungrouped_partition_states (with_ungrouped_partition_states):
                Vec<LeaderAndIsrPartitionState> [0..=1],
            topic_states (with_topic_states): Vec<LeaderAndIsrTopicState> [2..],
            live_leaders (with_live_leaders): Vec<LeaderAndIsrLiveLeader>,
        }
        struct LeaderAndIsrTopicState {
            topic_name (with_topic_name): TopicName [2..],
            topic_id (with_topic_id): Uuid [5..],
            partition_states (with_partition_states): Vec<LeaderAndIsrPartitionState> [2..],
        }
        struct LeaderAndIsrLiveLeader {
            broker_id (with_broker_id): BrokerId,
            host_name (with_host_name): StrBytes,
            port (with_port): i32,
        }
        struct LeaderAndIsrPartitionState {
            topic_name (with_topic_name): TopicName [0..=1],
            partition_index (with_partition_index): i32,
            controller_epoch (with_controller_epoch): i32,
            leader (with_leader): BrokerId,
            leader_epoch (with_leader_epoch): i32,
            isr (with_isr): Vec<BrokerId>,
            partition_epoch (with_partition_epoch): i32,
            replicas (with_replicas): Vec<BrokerId>,
            adding_replicas (with_adding_replicas): Vec<BrokerId> [3..],
            removing_replicas (with_removing_replicas): Vec<BrokerId> [3..],
            is_new (with_is_new): bool [1..],
            leader_recovery_state (with_leader_recovery_state): i8 [6..],
        }
    }
    impl LeaderAndIsrRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 7;
    }
}

pub use leader_and_isr_response::LeaderAndIsrResponse;
pub mod leader_and_isr_response {
    use super::*;
    crate::message_structs! {
        struct LeaderAndIsrResponse {
            error_code (with_error_code): i16,
            partition_errors (with_partition_errors): Vec<LeaderAndIsrPartitionError> [0..=4],
            topics (with_topics): Vec<LeaderAndIsrTopicError> [5..],
        }
        struct LeaderAndIsrTopicError {
            topic_id (with_topic_id): Uuid [5..],
            partition_errors (with_partition_errors): Vec<LeaderAndIsrPartitionError> [5..],
        }
        struct LeaderAndIsrPartitionError {
            topic_name (with_topic_name): TopicName [0..=4],
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use stop_replica_request::StopReplicaRequest;
pub mod stop_replica_request {
    use super::*;
    crate::message_structs! {
        struct StopReplicaRequest {
            controller_id (with_controller_id): BrokerId,
            is_k_raft_controller (with_is_k_raft_controller): bool [4..],
            controller_epoch (with_controller_epoch): i32,
            broker_epoch (with_broker_epoch): i64 [1..] = -1,
            delete_partitions (with_delete_partitions): bool [0..=2],
            ungrouped_partitions (with_ungrouped_partitions): Vec<StopReplicaPartitionV0> [0..=0],
            topics (with_topics): Vec<StopReplicaTopicV1> [1..=2],
            topic_states (with_topic_states): Vec<StopReplicaTopicState> [3..],
        }
        struct StopReplicaPartitionV0 {
            topic_name (with_topic_name): TopicName [0..=0],
            partition_index (with_partition_index): i32 [0..=0],
        }
        struct StopReplicaTopicV1 {
            name (with_name): TopicName [1..=2],
            partition_indexes (with_partition_indexes): Vec<i32> [1..=2],
        }
        struct StopReplicaTopicState {
            topic_name (with_topic_name): TopicName [3..],
            partition_states (with_partition_states): Vec<StopReplicaPartitionState> [3..],
        }
        struct StopReplicaPartitionState {
            partition_index (with_partition_index): i32 [3..],
            leader_epoch (with_leader_epoch): i32 [3..] = -1,
            delete_partition (with_delete_partition): bool [3..],
        }
    }
    impl StopReplicaRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use stop_replica_response::StopReplicaResponse;
pub mod stop_replica_response {
    use super::*;
    crate::message_structs! {
        struct StopReplicaResponse {
            error_code (with_error_code): i16,
            partition_errors (with_partition_errors): Vec<StopReplicaPartitionError>,
        }
        struct StopReplicaPartitionError {
            topic_name (with_topic_name): TopicName,
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use update_metadata_request::UpdateMetadataRequest;
pub mod update_metadata_request {
    use super::*;
    crate::message_structs! {
        struct UpdateMetadataRequest {
            controller_id (with_controller_id): BrokerId,
            is_k_raft_controller (with_is_k_raft_controller): bool [8..],
            controller_epoch (with_controller_epoch): i32,
            broker_epoch (with_broker_epoch): i64 [5..] = -1,
            ungrouped_partition_states (with_ungrouped_partition_states):
                Vec<UpdateMetadataPartitionState> [0..=4],
            topic_states (with_topic_states): Vec<UpdateMetadataTopicState> [5..],
            live_brokers (with_live_brokers): Vec<UpdateMetadataBroker>,
            r#type (with_type): i8 [8..] as tag 0,
        }
        struct UpdateMetadataTopicState {
            topic_name (with_topic_name): TopicName [5..],
            topic_id (with_topic_id): Uuid [7..],
            partition_states (with_partition_states): Vec<UpdateMetadataPartitionState> [5..],
        }
        struct UpdateMetadataBroker {
            id (with_id): BrokerId,
            v0_host (with_v0_host): StrBytes [0..=0],
            v0_port (with_v0_port): i32 [0..=0],
            endpoints (with_endpoints): Vec<UpdateMetadataEndpoint> [1..],
            rack (with_rack): Option<StrBytes> [2..] = Some(Default::default()),
        }
        struct UpdateMetadataEndpoint {
            port (with_port): i32 [1..],
            host (with_host): StrBytes [1..],
            listener (with_listener): StrBytes [3..],
            security_protocol (with_security_protocol): i16 [1..],
        }
        struct UpdateMetadataPartitionState {
            topic_name (with_topic_name): TopicName [0..=4],
            partition_index (with_partition_index): i32,
            controller_epoch (with_controller_epoch): i32,
            leader (with_leader): BrokerId,
            leader_epoch (with_leader_epoch): i32,
            isr (with_isr): Vec<BrokerId>,
            zk_version (with_zk_version): i32,
            replicas (with_replicas): Vec<BrokerId>,
            offline_replicas (with_offline_replicas): Vec<BrokerId> [4..],
        }
    }
    impl UpdateMetadataRequest {
        pub const FLEXIBLE_SINCE: i16 = 6;
        pub const HIGHEST_VERSION: i16 = 8;
    }
}

pub use update_metadata_response::UpdateMetadataResponse;
pub mod update_metadata_response {
    crate::message_structs! {
        struct UpdateMetadataResponse {
            error_code (with_error_code): i16,
        }
    }
}

pub use controlled_shutdown_request::ControlledShutdownRequest;
pub mod controlled_shutdown_request {
    use super::*;
    crate::message_structs! {
        struct ControlledShutdownRequest {
            broker_id (with_broker_id): BrokerId,
            broker_epoch (with_broker_epoch): i64 [2..] = -1,
        }
    }
    impl ControlledShutdownRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use controlled_shutdown_response::ControlledShutdownResponse;
pub mod controlled_shutdown_response {
    use super::*;
    crate::message_structs! {
        struct ControlledShutdownResponse {
            error_code (with_error_code): i16,
            remaining_partitions (with_remaining_partitions): Vec<RemainingPartition>,
        }
        struct RemainingPartition {
            topic_name (with_topic_name): TopicName,
            partition_index (with_partition_index): i32,
        }
    }
}

pub use offset_commit_request::OffsetCommitRequest;
pub mod offset_commit_request {
    use super::*;
    crate::message_structs! {
        struct OffsetCommitRequest {
            group_id (with_group_id): GroupId,
            generation_id_or_member_epoch (with_generation_id_or_member_epoch): i32 [1..] = -1,
            member_id (with_member_id): StrBytes [1..],
            group_instance_id (with_group_instance_id): Option<StrBytes> [7..],
            retention_time_ms (with_retention_time_ms): i64 [2..=4] = -1,
            topics (with_topics): Vec<OffsetCommitRequestTopic>,
        }
        struct OffsetCommitRequestTopic {
            name (with_name): TopicName [0..=9],
            topic_id (with_topic_id): Uuid [10..],
            partitions (with_partitions): Vec<OffsetCommitRequestPartition>,
        }
        struct OffsetCommitRequestPartition {
            partition_index (with_partition_index): i32,
            committed_offset (with_committed_offset): i64,
            committed_leader_epoch (with_committed_leader_epoch): i32 [6..] = -1,
            commit_timestamp (with_commit_timestamp): i64 [1..=1] = -1,
            committed_metadata (with_committed_metadata):
                Option<StrBytes> = Some(Default::default()),
        }
    }
    impl OffsetCommitRequest {
        pub const FLEXIBLE_SINCE: i16 = 8;
        pub const HIGHEST_VERSION: i16 = 10;
    }
}

pub use offset_commit_response::OffsetCommitResponse;
pub mod offset_commit_response {
    use super::*;
    crate::message_structs! {
        struct OffsetCommitResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [3..],
            topics (with_topics): Vec<OffsetCommitResponseTopic>,
        }
        struct OffsetCommitResponseTopic {
            name (with_name): TopicName [0..=9],
            topic_id (with_topic_id): Uuid [10..],
            partitions (with_partitions): Vec<OffsetCommitResponsePartition>,
        }
        struct OffsetCommitResponsePartition {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use offset_fetch_request::OffsetFetchRequest;
pub mod offset_fetch_request {
    use super::*;
    crate::message_structs! {
        struct OffsetFetchRequest {
            group_id (with_group_id): GroupId [0..=7],
            topics (with_topics):
                Option<Vec<OffsetFetchRequestTopic>> [0..=7] = Some(Default::default()),
            groups (with_groups): Vec<OffsetFetchRequestGroup> [8..],
            require_stable (with_require_stable): bool [7..],
        }
        struct OffsetFetchRequestTopic {
            name (with_name): TopicName [0..=7],
            partition_indexes (with_partition_indexes): Vec<i32> [0..=7],
        }
        struct OffsetFetchRequestGroup {
            group_id (with_group_id): GroupId [8..],
            member_id (with_member_id): Option<StrBytes> [9..],
            member_epoch (with_member_epoch): i32 [9..] = -1,
            topics (with_topics):
                Option<Vec<OffsetFetchRequestTopics>> [8..] = Some(Default::default()),
        }
        struct OffsetFetchRequestTopics {
            name (with_name): TopicName [8..=9],
            topic_id (with_topic_id): Uuid [10..],
            partition_indexes (with_partition_indexes): Vec<i32> [8..],
        }
    }
    impl OffsetFetchRequest {
        pub const FLEXIBLE_SINCE: i16 = 6;
        pub const HIGHEST_VERSION: i16 = 10;
    }
}

pub use offset_fetch_response::OffsetFetchResponse;
pub mod offset_fetch_response {
    use super::*;
    crate::message_structs! {
        struct OffsetFetchResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [3..],
            topics (with_topics): Vec<OffsetFetchResponseTopic> [0..=7],
            error_code (with_error_code): i16 [2..=7],
            groups (with_groups): Vec<OffsetFetchResponseGroup> [8..],
        }
        struct OffsetFetchResponseTopic {
            name (with_name): TopicName [0..=7],
            partitions (with_partitions): Vec<OffsetFetchResponsePartition> [0..=7],
        }
        struct OffsetFetchResponsePartition {
            partition_index (with_partition_index): i32 [0..=7],
            committed_offset (with_committed_offset): i64 [0..=7],
            committed_leader_epoch (with_committed_leader_epoch): i32 [5..=7] = -1,
            metadata (with_metadata): Option<StrBytes> [0..=7] = Some(Default::default()),
            error_code (with_error_code): i16 [0..=7],
        }
        struct OffsetFetchResponseGroup {
            group_id (with_group_id): GroupId [8..],
            topics (with_topics): Vec<OffsetFetchResponseTopics> [8..],
            error_code (with_error_code): i16 [8..],
        }
        struct OffsetFetchResponseTopics {
            name (with_name): TopicName [8..=9],
            topic_id (with_topic_id): Uuid [10..],
            partitions (with_partitions): Vec<OffsetFetchResponsePartitions> [8..],
        }
        struct OffsetFetchResponsePartitions {
            partition_index (with_partition_index): i32 [8..],
            committed_offset (with_committed_offset): i64 [8..],
            committed_leader_epoch (with_committed_leader_epoch): i32 [8..] = -1,
            metadata (with_metadata): Option<StrBytes> [8..] = Some(Default::default()),
            error_code (with_error_code): i16 [8..],
        }
    }
}

pub use find_coordinator_request::FindCoordinatorRequest;
pub mod find_coordinator_request {
    use super::*;
    crate::message_structs! {
        struct FindCoordinatorRequest {
            key (with_key): StrBytes [0..=3],
            key_type (with_key_type): i8 [1..],
            coordinator_keys (with_coordinator_keys): Vec<StrBytes> [4..],
        }
    }
    impl FindCoordinatorRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 6;
    }
}

pub use find_coordinator_response::FindCoordinatorResponse;
pub mod find_coordinator_response {
    use super::*;
    crate::message_structs! {
        struct FindCoordinatorResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            error_code (with_error_code): i16 [0..=3],
            error_message (with_error_message): Option<StrBytes> [1..=3] = Some(Default::default()),
            node_id (with_node_id): BrokerId [0..=3],
            host (with_host): StrBytes [0..=3],
            port (with_port): i32 [0..=3],
            coordinators (with_coordinators): Vec<Coordinator> [4..],
        }
        struct Coordinator {
            key (with_key): StrBytes [4..],
            node_id (with_node_id): BrokerId [4..],
            host (with_host): StrBytes [4..],
            port (with_port): i32 [4..],
            error_code (with_error_code): i16 [4..],
            error_message (with_error_message): Option<StrBytes> [4..] = Some(Default::default()),
        }
    }
}

pub use join_group_request::JoinGroupRequest;
pub mod join_group_request {
    use super::*;
    crate::message_structs! {
        struct JoinGroupRequest {
            group_id (with_group_id): GroupId,
            session_timeout_ms (with_session_timeout_ms): i32,
            rebalance_timeout_ms (with_rebalance_timeout_ms): i32 [1..] = -1,
            member_id (with_member_id): StrBytes,
            group_instance_id (with_group_instance_id): Option<StrBytes> [5..],
            protocol_type (with_protocol_type): StrBytes,
            protocols (with_protocols): Vec<JoinGroupRequestProtocol>,
            reason (with_reason): Option<StrBytes> [8..],
        }
        struct JoinGroupRequestProtocol {
            name (with_name): StrBytes,
            metadata (with_metadata): Bytes,
        }
    }
    impl JoinGroupRequest {
        pub const FLEXIBLE_SINCE: i16 = 6;
        pub const HIGHEST_VERSION: i16 = 9;
    }
}

pub use join_group_response::JoinGroupResponse;
pub mod join_group_response {
    use super::*;
    crate::message_structs! {
        struct JoinGroupResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [2..],
            error_code (with_error_code): i16,
            generation_id (with_generation_id): i32 = -1,
            protocol_type (with_protocol_type): Option<StrBytes> [7..],
            protocol_name (with_protocol_name): Option<StrBytes> = Some(Default::default()),
            leader (with_leader): StrBytes,
            skip_assignment (with_skip_assignment): bool [9..],
            member_id (with_member_id): StrBytes,
            members (with_members): Vec<JoinGroupResponseMember>,
        }
        struct JoinGroupResponseMember {
            member_id (with_member_id): StrBytes,
            group_instance_id (with_group_instance_id): Option<StrBytes> [5..],
            metadata (with_metadata): Bytes,
        }
    }
}

pub use heartbeat_request::HeartbeatRequest;
pub mod heartbeat_request {
    use super::*;
    crate::message_structs! {
        struct HeartbeatRequest {
            group_id (with_group_id): GroupId,
            generation_id (with_generation_id): i32,
            member_id (with_member_id): StrBytes,
            group_instance_id (with_group_instance_id): Option<StrBytes> [3..],
        }
    }
    impl HeartbeatRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use heartbeat_response::HeartbeatResponse;
pub mod heartbeat_response {
    crate::message_structs! {
        struct HeartbeatResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            error_code (with_error_code): i16,
        }
    }
}

pub use leave_group_request::LeaveGroupRequest;
pub mod leave_group_request {
    use super::*;
    crate::message_structs! {
        struct LeaveGroupRequest {
            group_id (with_group_id): GroupId,
            member_id (with_member_id): StrBytes [0..=2],
            members (with_members): Vec<MemberIdentity> [3..],
        }
        struct MemberIdentity {
            member_id (with_member_id): StrBytes [3..],
            group_instance_id (with_group_instance_id): Option<StrBytes> [3..],
            reason (with_reason): Option<StrBytes> [5..],
        }
    }
    impl LeaveGroupRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use leave_group_response::LeaveGroupResponse;
pub mod leave_group_response {
    use super::*;
    crate::message_structs! {
        struct LeaveGroupResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            error_code (with_error_code): i16,
            members (with_members): Vec<MemberResponse> [3..],
        }
        struct MemberResponse {
            member_id (with_member_id): StrBytes [3..],
            group_instance_id (with_group_instance_id):
                Option<StrBytes> [3..] = Some(Default::default()),
            error_code (with_error_code): i16 [3..],
        }
    }
}

pub use sync_group_request::SyncGroupRequest;
pub mod sync_group_request {
    use super::*;
    crate::message_structs! {
        struct SyncGroupRequest {
            group_id (with_group_id): GroupId,
            generation_id (with_generation_id): i32,
            member_id (with_member_id): StrBytes,
            group_instance_id (with_group_instance_id): Option<StrBytes> [3..],
            protocol_type (with_protocol_type): Option<StrBytes> [5..],
            protocol_name (with_protocol_name): Option<StrBytes> [5..],
            assignments (with_assignments): Vec<SyncGroupRequestAssignment>,
        }
        struct SyncGroupRequestAssignment {
            member_id (with_member_id): StrBytes,
            assignment (with_assignment): Bytes,
        }
    }
    impl SyncGroupRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use sync_group_response::SyncGroupResponse;
pub mod sync_group_response {
    use super::*;
    crate::message_structs! {
        struct SyncGroupResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            error_code (with_error_code): i16,
            protocol_type (with_protocol_type): Option<StrBytes> [5..],
            protocol_name (with_protocol_name): Option<StrBytes> [5..],
            assignment (with_assignment): Bytes,
        }
    }
}

pub use describe_groups_request::DescribeGroupsRequest;
pub mod describe_groups_request {
    use super::*;
    crate::message_structs! {
        struct DescribeGroupsRequest {
            groups (with_groups): Vec<GroupId>,
            include_authorized_operations (with_include_authorized_operations): bool [3..],
        }
    }
    impl DescribeGroupsRequest {
        pub const FLEXIBLE_SINCE: i16 = 5;
        pub const HIGHEST_VERSION: i16 = 6;
    }
}

pub use describe_groups_response::DescribeGroupsResponse;
pub mod describe_groups_response {
    use super::*;
    crate::message_structs! {
        struct DescribeGroupsResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            groups (with_groups): Vec<DescribedGroup>,
        }
        struct DescribedGroup {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [6..],
            group_id (with_group_id): GroupId,
            group_state (with_group_state): StrBytes,
            protocol_type (with_protocol_type): StrBytes,
            protocol_data (with_protocol_data): StrBytes,
            members (with_members): Vec<DescribedGroupMember>,
            authorized_operations (with_authorized_operations): i32 [3..] = -2147483648,
        }
        struct DescribedGroupMember {
            member_id (with_member_id): StrBytes,
            group_instance_id (with_group_instance_id): Option<StrBytes> [4..],
            client_id (with_client_id): StrBytes,
            client_host (with_client_host): StrBytes,
            member_metadata (with_member_metadata): Bytes,
            member_assignment (with_member_assignment): Bytes,
        }
    }
}

pub use list_groups_request::ListGroupsRequest;
pub mod list_groups_request {
    use super::*;
    crate::message_structs! {
        struct ListGroupsRequest {
            states_filter (with_states_filter): Vec<StrBytes> [4..],
            types_filter (with_types_filter): Vec<StrBytes> [5..],
        }
    }
    impl ListGroupsRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use list_groups_response::ListGroupsResponse;
pub mod list_groups_response {
    use super::*;
    crate::message_structs! {
        struct ListGroupsResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            error_code (with_error_code): i16,
            groups (with_groups): Vec<ListedGroup>,
        }
        struct ListedGroup {
            group_id (with_group_id): GroupId,
            protocol_type (with_protocol_type): StrBytes,
            group_state (with_group_state): StrBytes [4..],
            group_type (with_group_type): StrBytes [5..],
        }
    }
}

pub use sasl_handshake_request::SaslHandshakeRequest;
pub mod sasl_handshake_request {
    use super::*;
    crate::message_structs! {
        struct SaslHandshakeRequest {
            mechanism (with_mechanism): StrBytes,
        }
    }
    impl SaslHandshakeRequest {
        pub const FLEXIBLE_SINCE: i16 = i16::MAX;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use sasl_handshake_response::SaslHandshakeResponse;
pub mod sasl_handshake_response {
    use super::*;
    crate::message_structs! {
        struct SaslHandshakeResponse {
            error_code (with_error_code): i16,
            mechanisms (with_mechanisms): Vec<StrBytes>,
        }
    }
}

pub use api_versions_request::ApiVersionsRequest;
pub mod api_versions_request {
    use super::*;
    crate::message_structs! {
        struct ApiVersionsRequest {
            client_software_name (with_client_software_name): StrBytes [3..],
            client_software_version (with_client_software_version): StrBytes [3..],
            cluster_id (with_cluster_id): Option<StrBytes> [5..],
            node_id (with_node_id): i32 [5..] = -1,
        }
    }
    impl ApiVersionsRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use api_versions_response::ApiVersionsResponse;
pub mod api_versions_response {
    use super::*;
    crate::message_structs! {
        struct ApiVersionsResponse {
            error_code (with_error_code): i16,
            api_keys (with_api_keys): Vec<ApiVersion>,
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            supported_features (with_supported_features): Vec<SupportedFeatureKey> [3..] as tag 0,
            finalized_features_epoch (with_finalized_features_epoch): i64 [3..] as tag 1 = -1,
            finalized_features (with_finalized_features): Vec<FinalizedFeatureKey> [3..] as tag 2,
            zk_migration_ready (with_zk_migration_ready): bool [3..] as tag 3,
        }
        struct ApiVersion {
            api_key (with_api_key): i16,
            min_version (with_min_version): i16,
            max_version (with_max_version): i16,
        }
        struct SupportedFeatureKey {
            name (with_name): StrBytes [3..],
            min_version (with_min_version): i16 [3..],
            max_version (with_max_version): i16 [3..],
        }
        struct FinalizedFeatureKey {
            name (with_name): StrBytes [3..],
            max_version_level (with_max_version_level): i16 [3..],
            min_version_level (with_min_version_level): i16 [3..],
        }
    }
}

pub use create_topics_request::CreateTopicsRequest;
pub mod create_topics_request {
    use super::*;
    crate::message_structs! {
        struct CreateTopicsRequest {
            topics (with_topics): Vec<CreatableTopic>,
            timeout_ms (with_timeout_ms): i32 = 60000,
            validate_only (with_validate_only): bool [1..],
        }
        struct CreatableTopic {
            name (with_name): TopicName,
            num_partitions (with_num_partitions): i32,
            replication_factor (with_replication_factor): i16,
            assignments (with_assignments): Vec<CreatableReplicaAssignment>,
            configs (with_configs): Vec<CreatableTopicConfig>,
        }
        struct CreatableReplicaAssignment {
            partition_index (with_partition_index): i32,
            broker_ids (with_broker_ids): Vec<BrokerId>,
        }
        struct CreatableTopicConfig {
            name (with_name): StrBytes,
            value (with_value): Option<StrBytes> = Some(Default::default()),
        }
    }
    impl CreateTopicsRequest {
        pub const FLEXIBLE_SINCE: i16 = 5;
        pub const HIGHEST_VERSION: i16 = 7;
    }
}

pub use create_topics_response::CreateTopicsResponse;
pub mod create_topics_response {
    use super::*;
    crate::message_structs! {
        struct CreateTopicsResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [2..],
            topics (with_topics): Vec<CreatableTopicResult>,
        }
        struct CreatableTopicResult {
            name (with_name): TopicName,
            topic_id (with_topic_id): Uuid [7..],
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [1..] = Some(Default::default()),
            num_partitions (with_num_partitions): i32 [5..] = -1,
            replication_factor (with_replication_factor): i16 [5..] = -1,
            configs (with_configs):
                Option<Vec<CreatableTopicConfigs>> [5..] = Some(Default::default()),
            topic_config_error_code (with_topic_config_error_code): i16 [5..] as tag 0,
        }
        struct CreatableTopicConfigs {
            name (with_name): StrBytes [5..],
            value (with_value): Option<StrBytes> [5..] = Some(Default::default()),
            read_only (with_read_only): bool [5..],
            config_source (with_config_source): i8 [5..] = -1,
            is_sensitive (with_is_sensitive): bool [5..],
        }
    }
}

pub use delete_topics_request::DeleteTopicsRequest;
pub mod delete_topics_request {
    use super::*;
    crate::message_structs! {
        struct DeleteTopicsRequest {
            topics (with_topics): Vec<DeleteTopicState> [6..],
            topic_names (with_topic_names): Vec<TopicName> [0..=5],
            timeout_ms (with_timeout_ms): i32,
        }
        struct DeleteTopicState {
            name (with_name): Option<TopicName> [6..],
            topic_id (with_topic_id): Uuid [6..],
        }
    }
    impl DeleteTopicsRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 6;
    }
}

pub use delete_topics_response::DeleteTopicsResponse;
pub mod delete_topics_response {
    use super::*;
    crate::message_structs! {
        struct DeleteTopicsResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [1..],
            responses (with_responses): Vec<DeletableTopicResult>,
        }
        struct DeletableTopicResult {
            name (with_name): Option<TopicName> = Some(Default::default()),
            topic_id (with_topic_id): Uuid [6..],
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [5..],
        }
    }
}

pub use delete_records_request::DeleteRecordsRequest;
pub mod delete_records_request {
    use super::*;
    crate::message_structs! {
        struct DeleteRecordsRequest {
            topics (with_topics): Vec<DeleteRecordsTopic>,
            timeout_ms (with_timeout_ms): i32,
        }
        struct DeleteRecordsTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<DeleteRecordsPartition>,
        }
        struct DeleteRecordsPartition {
            partition_index (with_partition_index): i32,
            offset (with_offset): i64,
        }
    }
    impl DeleteRecordsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use delete_records_response::DeleteRecordsResponse;
pub mod delete_records_response {
    use super::*;
    crate::message_structs! {
        struct DeleteRecordsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            topics (with_topics): Vec<DeleteRecordsTopicResult>,
        }
        struct DeleteRecordsTopicResult {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<DeleteRecordsPartitionResult>,
        }
        struct DeleteRecordsPartitionResult {
            partition_index (with_partition_index): i32,
            low_watermark (with_low_watermark): i64,
            error_code (with_error_code): i16,
        }
    }
}

pub use init_producer_id_request::InitProducerIdRequest;
pub mod init_producer_id_request {
    use super::*;
    crate::message_structs! {
        struct InitProducerIdRequest {
            transactional_id (with_transactional_id):
                Option<TransactionalId> = Some(Default::default()),
            transaction_timeout_ms (with_transaction_timeout_ms): i32,
            producer_id (with_producer_id): ProducerId [3..] = ProducerId(-1),
            producer_epoch (with_producer_epoch): i16 [3..] = -1,
            enable2_pc (with_enable2_pc): bool [6..],
            keep_prepared_txn (with_keep_prepared_txn): bool [6..],
        }
    }
    impl InitProducerIdRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 6;
    }
}

pub use init_producer_id_response::InitProducerIdResponse;
pub mod init_producer_id_response {
    use super::*;
    crate::message_structs! {
        struct InitProducerIdResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            producer_id (with_producer_id): ProducerId = ProducerId(-1),
            producer_epoch (with_producer_epoch): i16,
            ongoing_txn_producer_id (with_ongoing_txn_producer_id):
                ProducerId [6..] = ProducerId(-1),
            ongoing_txn_producer_epoch (with_ongoing_txn_producer_epoch): i16 [6..] = -1,
        }
    }
}

pub use offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
pub mod offset_for_leader_epoch_request {
    use super::*;
    crate::message_structs! {
        struct OffsetForLeaderEpochRequest {
            replica_id (with_replica_id): BrokerId [3..] = BrokerId(-2),
            topics (with_topics): Vec<OffsetForLeaderTopic>,
        }
        struct OffsetForLeaderTopic {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<OffsetForLeaderPartition>,
        }
        struct OffsetForLeaderPartition {
            partition (with_partition): i32,
            current_leader_epoch (with_current_leader_epoch): i32 [2..] = -1,
            leader_epoch (with_leader_epoch): i32,
        }
    }
    impl OffsetForLeaderEpochRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use offset_for_leader_epoch_response::OffsetForLeaderEpochResponse;
pub mod offset_for_leader_epoch_response {
    use super::*;
    crate::message_structs! {
        struct OffsetForLeaderEpochResponse {
            throttle_time_ms (with_throttle_time_ms): i32 [2..],
            topics (with_topics): Vec<OffsetForLeaderTopicResult>,
        }
        struct OffsetForLeaderTopicResult {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<EpochEndOffset>,
        }
        struct EpochEndOffset {
            error_code (with_error_code): i16,
            partition (with_partition): i32,
            leader_epoch (with_leader_epoch): i32 [1..] = -1,
            end_offset (with_end_offset): i64 = -1,
        }
    }
}

pub use add_partitions_to_txn_request::AddPartitionsToTxnRequest;
pub mod add_partitions_to_txn_request {
    use super::*;
    crate::message_structs! {
        struct AddPartitionsToTxnRequest {
            transactions (with_transactions): Vec<AddPartitionsToTxnTransaction> [4..],
            v3_and_below_transactional_id (with_v3_and_below_transactional_id):
                TransactionalId [0..=3],
            v3_and_below_producer_id (with_v3_and_below_producer_id): ProducerId [0..=3],
            v3_and_below_producer_epoch (with_v3_and_below_producer_epoch): i16 [0..=3],
            v3_and_below_topics (with_v3_and_below_topics): Vec<AddPartitionsToTxnTopic> [0..=3],
        }
        struct AddPartitionsToTxnTransaction {
            transactional_id (with_transactional_id): TransactionalId [4..],
            producer_id (with_producer_id): ProducerId [4..],
            producer_epoch (with_producer_epoch): i16 [4..],
            verify_only (with_verify_only): bool [4..],
            topics (with_topics): Vec<AddPartitionsToTxnTopic> [4..],
        }
        struct AddPartitionsToTxnTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl AddPartitionsToTxnRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use add_partitions_to_txn_response::AddPartitionsToTxnResponse;
pub mod add_partitions_to_txn_response {
    use super::*;
    crate::message_structs! {
        struct AddPartitionsToTxnResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16 [4..],
            results_by_transaction (with_results_by_transaction):
                Vec<AddPartitionsToTxnResult> [4..],
            results_by_topic_v3_and_below (with_results_by_topic_v3_and_below):
                Vec<AddPartitionsToTxnTopicResult> [0..=3],
        }
        struct AddPartitionsToTxnResult {
            transactional_id (with_transactional_id): TransactionalId [4..],
            topic_results (with_topic_results): Vec<AddPartitionsToTxnTopicResult> [4..],
        }
        struct AddPartitionsToTxnTopicResult {
            name (with_name): TopicName,
            results_by_partition (with_results_by_partition):
                Vec<AddPartitionsToTxnPartitionResult>,
        }
        struct AddPartitionsToTxnPartitionResult {
            partition_index (with_partition_index): i32,
            partition_error_code (with_partition_error_code): i16,
        }
    }
}

pub use add_offsets_to_txn_request::AddOffsetsToTxnRequest;
pub mod add_offsets_to_txn_request {
    use super::*;
    crate::message_structs! {
        struct AddOffsetsToTxnRequest {
            transactional_id (with_transactional_id): TransactionalId,
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i16,
            group_id (with_group_id): GroupId,
        }
    }
    impl AddOffsetsToTxnRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use add_offsets_to_txn_response::AddOffsetsToTxnResponse;
pub mod add_offsets_to_txn_response {
    crate::message_structs! {
        struct AddOffsetsToTxnResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use end_txn_request::EndTxnRequest;
pub mod end_txn_request {
    use super::*;
    crate::message_structs! {
        struct EndTxnRequest {
            transactional_id (with_transactional_id): TransactionalId,
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i16,
            committed (with_committed): bool,
        }
    }
    impl EndTxnRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use end_txn_response::EndTxnResponse;
pub mod end_txn_response {
    use super::*;
    crate::message_structs! {
        struct EndTxnResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            producer_id (with_producer_id): ProducerId [5..] = ProducerId(-1),
            producer_epoch (with_producer_epoch): i16 [5..] = -1,
        }
    }
}

pub use write_txn_markers_request::WriteTxnMarkersRequest;
pub mod write_txn_markers_request {
    use super::*;
    crate::message_structs! {
        struct WriteTxnMarkersRequest {
            markers (with_markers): Vec<WritableTxnMarker>,
        }
        struct WritableTxnMarker {
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i16,
            transaction_result (with_transaction_result): bool,
            topics (with_topics): Vec<WritableTxnMarkerTopic>,
            coordinator_epoch (with_coordinator_epoch): i32,
            transaction_version (with_transaction_version): i8 [2..],
        }
        struct WritableTxnMarkerTopic {
            name (with_name): TopicName,
            partition_indexes (with_partition_indexes): Vec<i32>,
        }
    }
    impl WriteTxnMarkersRequest {
        pub const FLEXIBLE_SINCE: i16 = 1;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use write_txn_markers_response::WriteTxnMarkersResponse;
pub mod write_txn_markers_response {
    use super::*;
    crate::message_structs! {
        struct WriteTxnMarkersResponse {
            markers (with_markers): Vec<WritableTxnMarkerResult>,
        }
        struct WritableTxnMarkerResult {
            producer_id (with_producer_id): ProducerId,
            topics (with_topics): Vec<WritableTxnMarkerTopicResult>,
        }
        struct WritableTxnMarkerTopicResult {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<WritableTxnMarkerPartitionResult>,
        }
        struct WritableTxnMarkerPartitionResult {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use txn_offset_commit_request::TxnOffsetCommitRequest;
pub mod txn_offset_commit_request {
    use super::*;
    crate::message_structs! {
        struct TxnOffsetCommitRequest {
            transactional_id (with_transactional_id): TransactionalId,
            group_id (with_group_id): GroupId,
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i16,
            generation_id_or_member_epoch (with_generation_id_or_member_epoch): i32 [3..] = -1,
            member_id (with_member_id): StrBytes [3..],
            group_instance_id (with_group_instance_id): Option<StrBytes> [3..],
            topics (with_topics): Vec<TxnOffsetCommitRequestTopic>,
        }
        struct TxnOffsetCommitRequestTopic {
            name (with_name): TopicName [0..=5],
            topic_id (with_topic_id): Uuid [6..],
            partitions (with_partitions): Vec<TxnOffsetCommitRequestPartition>,
        }
        struct TxnOffsetCommitRequestPartition {
            partition_index (with_partition_index): i32,
            committed_offset (with_committed_offset): i64,
            committed_leader_epoch (with_committed_leader_epoch): i32 [2..] = -1,
            committed_metadata (with_committed_metadata):
                Option<StrBytes> = Some(Default::default()),
        }
    }
    impl TxnOffsetCommitRequest {
        pub const FLEXIBLE_SINCE: i16 = 3;
        pub const HIGHEST_VERSION: i16 = 6;
    }
}

pub use txn_offset_commit_response::TxnOffsetCommitResponse;
pub mod txn_offset_commit_response {
    use super::*;
    crate::message_structs! {
        struct TxnOffsetCommitResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            topics (with_topics): Vec<TxnOffsetCommitResponseTopic>,
        }
        struct TxnOffsetCommitResponseTopic {
            name (with_name): TopicName [0..=5],
            topic_id (with_topic_id): Uuid [6..],
            partitions (with_partitions): Vec<TxnOffsetCommitResponsePartition>,
        }
        struct TxnOffsetCommitResponsePartition {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use describe_acls_request::DescribeAclsRequest;
pub mod describe_acls_request {
    use super::*;
    crate::message_structs! {
        struct DescribeAclsRequest {
            resource_type_filter (with_resource_type_filter): i8,
            resource_name_filter (with_resource_name_filter):
                Option<StrBytes> = Some(Default::default()),
            pattern_type_filter (with_pattern_type_filter): i8 [1..] = 3,
            principal_filter (with_principal_filter): Option<StrBytes> = Some(Default::default()),
            host_filter (with_host_filter): Option<StrBytes> = Some(Default::default()),
            operation (with_operation): i8,
            permission_type (with_permission_type): i8,
        }
    }
    impl DescribeAclsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use describe_acls_response::DescribeAclsResponse;
pub mod describe_acls_response {
    use super::*;
    crate::message_structs! {
        struct DescribeAclsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            resources (with_resources): Vec<DescribeAclsResource>,
        }
        struct DescribeAclsResource {
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            pattern_type (with_pattern_type): i8 [1..] = 3,
            acls (with_acls): Vec<AclDescription>,
        }
        struct AclDescription {
            principal (with_principal): StrBytes,
            host (with_host): StrBytes,
            operation (with_operation): i8,
            permission_type (with_permission_type): i8,
        }
    }
}

pub use create_acls_request::CreateAclsRequest;
pub mod create_acls_request {
    use super::*;
    crate::message_structs! {
        struct CreateAclsRequest {
            creations (with_creations): Vec<AclCreation>,
        }
        struct AclCreation {
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            resource_pattern_type (with_resource_pattern_type): i8 [1..] = 3,
            principal (with_principal): StrBytes,
            host (with_host): StrBytes,
            operation (with_operation): i8,
            permission_type (with_permission_type): i8,
        }
    }
    impl CreateAclsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use create_acls_response::CreateAclsResponse;
pub mod create_acls_response {
    use super::*;
    crate::message_structs! {
        struct CreateAclsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<AclCreationResult>,
        }
        struct AclCreationResult {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use delete_acls_request::DeleteAclsRequest;
pub mod delete_acls_request {
    use super::*;
    crate::message_structs! {
        struct DeleteAclsRequest {
            filters (with_filters): Vec<DeleteAclsFilter>,
        }
        struct DeleteAclsFilter {
            resource_type_filter (with_resource_type_filter): i8,
            resource_name_filter (with_resource_name_filter):
                Option<StrBytes> = Some(Default::default()),
            pattern_type_filter (with_pattern_type_filter): i8 [1..] = 3,
            principal_filter (with_principal_filter): Option<StrBytes> = Some(Default::default()),
            host_filter (with_host_filter): Option<StrBytes> = Some(Default::default()),
            operation (with_operation): i8,
            permission_type (with_permission_type): i8,
        }
    }
    impl DeleteAclsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use delete_acls_response::DeleteAclsResponse;
pub mod delete_acls_response {
    use super::*;
    crate::message_structs! {
        struct DeleteAclsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            filter_results (with_filter_results): Vec<DeleteAclsFilterResult>,
        }
        struct DeleteAclsFilterResult {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            matching_acls (with_matching_acls): Vec<DeleteAclsMatchingAcl>,
        }
        struct DeleteAclsMatchingAcl {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            pattern_type (with_pattern_type): i8 [1..] = 3,
            principal (with_principal): StrBytes,
            host (with_host): StrBytes,
            operation (with_operation): i8,
            permission_type (with_permission_type): i8,
        }
    }
}

pub use describe_configs_request::DescribeConfigsRequest;
pub mod describe_configs_request {
    use super::*;
    crate::message_structs! {
        struct DescribeConfigsRequest {
            resources (with_resources): Vec<DescribeConfigsResource>,
            include_synonyms (with_include_synonyms): bool [1..],
            include_documentation (with_include_documentation): bool [3..],
        }
        struct DescribeConfigsResource {
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            configuration_keys (with_configuration_keys):
                Option<Vec<StrBytes>> = Some(Default::default()),
        }
    }
    impl DescribeConfigsRequest {
        pub const FLEXIBLE_SINCE: i16 = 4;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use describe_configs_response::DescribeConfigsResponse;
pub mod describe_configs_response {
    use super::*;
    crate::message_structs! {
        struct DescribeConfigsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<DescribeConfigsResult>,
        }
        struct DescribeConfigsResult {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            configs (with_configs): Vec<DescribeConfigsResourceResult>,
        }
        struct DescribeConfigsResourceResult {
            name (with_name): StrBytes,
            value (with_value): Option<StrBytes> = Some(Default::default()),
            read_only (with_read_only): bool,
            is_default (with_is_default): bool [0..=0],
            config_source (with_config_source): i8 [1..] = -1,
            is_sensitive (with_is_sensitive): bool,
            synonyms (with_synonyms): Vec<DescribeConfigsSynonym> [1..],
            config_type (with_config_type): i8 [3..],
            documentation (with_documentation): Option<StrBytes> [3..] = Some(Default::default()),
        }
        struct DescribeConfigsSynonym {
            name (with_name): StrBytes [1..],
            value (with_value): Option<StrBytes> [1..] = Some(Default::default()),
            source (with_source): i8 [1..],
        }
    }
}

pub use alter_configs_request::AlterConfigsRequest;
pub mod alter_configs_request {
    use super::*;
    crate::message_structs! {
        struct AlterConfigsRequest {
            resources (with_resources): Vec<AlterConfigsResource>,
            validate_only (with_validate_only): bool,
        }
        struct AlterConfigsResource {
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            configs (with_configs): Vec<AlterableConfig>,
        }
        struct AlterableConfig {
            name (with_name): StrBytes,
            value (with_value): Option<StrBytes> = Some(Default::default()),
        }
    }
    impl AlterConfigsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use alter_configs_response::AlterConfigsResponse;
pub mod alter_configs_response {
    use super::*;
    crate::message_structs! {
        struct AlterConfigsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            responses (with_responses): Vec<AlterConfigsResourceResponse>,
        }
        struct AlterConfigsResourceResponse {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
        }
    }
}

pub use alter_replica_log_dirs_request::AlterReplicaLogDirsRequest;
pub mod alter_replica_log_dirs_request {
    use super::*;
    crate::message_structs! {
        struct AlterReplicaLogDirsRequest {
            dirs (with_dirs): Vec<AlterReplicaLogDir>,
        }
        struct AlterReplicaLogDir {
            path (with_path): StrBytes,
            topics (with_topics): Vec<AlterReplicaLogDirTopic>,
        }
        struct AlterReplicaLogDirTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl AlterReplicaLogDirsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use alter_replica_log_dirs_response::AlterReplicaLogDirsResponse;
pub mod alter_replica_log_dirs_response {
    use super::*;
    crate::message_structs! {
        struct AlterReplicaLogDirsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<AlterReplicaLogDirTopicResult>,
        }
        struct AlterReplicaLogDirTopicResult {
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<AlterReplicaLogDirPartitionResult>,
        }
        struct AlterReplicaLogDirPartitionResult {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use describe_log_dirs_request::DescribeLogDirsRequest;
pub mod describe_log_dirs_request {
    use super::*;
    crate::message_structs! {
        struct DescribeLogDirsRequest {
            topics (with_topics): Option<Vec<DescribableLogDirTopic>> = Some(Default::default()),
        }
        struct DescribableLogDirTopic {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl DescribeLogDirsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 5;
    }
}

pub use describe_log_dirs_response::DescribeLogDirsResponse;
pub mod describe_log_dirs_response {
    use super::*;
    crate::message_structs! {
        struct DescribeLogDirsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16 [3..],
            results (with_results): Vec<DescribeLogDirsResult>,
        }
        struct DescribeLogDirsResult {
            error_code (with_error_code): i16,
            log_dir (with_log_dir): StrBytes,
            topics (with_topics): Vec<DescribeLogDirsTopic>,
            total_bytes (with_total_bytes): i64 [4..] = -1,
            usable_bytes (with_usable_bytes): i64 [4..] = -1,
            is_cordoned (with_is_cordoned): bool [5..],
        }
        struct DescribeLogDirsTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<DescribeLogDirsPartition>,
        }
        struct DescribeLogDirsPartition {
            partition_index (with_partition_index): i32,
            partition_size (with_partition_size): i64,
            offset_lag (with_offset_lag): i64,
            is_future_key (with_is_future_key): bool,
        }
    }
}

pub use sasl_authenticate_request::SaslAuthenticateRequest;
pub mod sasl_authenticate_request {
    use super::*;
    crate::message_structs! {
        struct SaslAuthenticateRequest {
            auth_bytes (with_auth_bytes): Bytes,
        }
    }
    impl SaslAuthenticateRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use sasl_authenticate_response::SaslAuthenticateResponse;
pub mod sasl_authenticate_response {
    use super::*;
    crate::message_structs! {
        struct SaslAuthenticateResponse {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            auth_bytes (with_auth_bytes): Bytes,
            session_lifetime_ms (with_session_lifetime_ms): i64 [1..],
        }
    }
}

pub use create_partitions_request::CreatePartitionsRequest;
pub mod create_partitions_request {
    use super::*;
    crate::message_structs! {
        struct CreatePartitionsRequest {
            topics (with_topics): Vec<CreatePartitionsTopic>,
            timeout_ms (with_timeout_ms): i32,
            validate_only (with_validate_only): bool,
        }
        struct CreatePartitionsTopic {
            name (with_name): TopicName,
            count (with_count): i32,
            assignments (with_assignments):
                Option<Vec<CreatePartitionsAssignment>> = Some(Default::default()),
        }
        struct CreatePartitionsAssignment {
            broker_ids (with_broker_ids): Vec<BrokerId>,
        }
    }
    impl CreatePartitionsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use create_partitions_response::CreatePartitionsResponse;
pub mod create_partitions_response {
    use super::*;
    crate::message_structs! {
        struct CreatePartitionsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<CreatePartitionsTopicResult>,
        }
        struct CreatePartitionsTopicResult {
            name (with_name): TopicName,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
        }
    }
}

pub use delete_groups_request::DeleteGroupsRequest;
pub mod delete_groups_request {
    use super::*;
    crate::message_structs! {
        struct DeleteGroupsRequest {
            groups_names (with_groups_names): Vec<GroupId>,
        }
    }
    impl DeleteGroupsRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use delete_groups_response::DeleteGroupsResponse;
pub mod delete_groups_response {
    use super::*;
    crate::message_structs! {
        struct DeleteGroupsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<DeletableGroupResult>,
        }
        struct DeletableGroupResult {
            group_id (with_group_id): GroupId,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [3..],
        }
    }
}

pub use elect_leaders_request::ElectLeadersRequest;
pub mod elect_leaders_request {
    use super::*;
    crate::message_structs! {
        struct ElectLeadersRequest {
            election_type (with_election_type): i8 [1..],
            topic_partitions (with_topic_partitions):
                Option<Vec<TopicPartitions>> = Some(Default::default()),
            timeout_ms (with_timeout_ms): i32 = 60000,
        }
        struct TopicPartitions {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl ElectLeadersRequest {
        pub const FLEXIBLE_SINCE: i16 = 2;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use elect_leaders_response::ElectLeadersResponse;
pub mod elect_leaders_response {
    use super::*;
    crate::message_structs! {
        struct ElectLeadersResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16 [1..],
            replica_election_results (with_replica_election_results): Vec<ReplicaElectionResult>,
        }
        struct ReplicaElectionResult {
            topic (with_topic): TopicName,
            partition_result (with_partition_result): Vec<PartitionResult>,
        }
        struct PartitionResult {
            partition_id (with_partition_id): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use incremental_alter_configs_request::IncrementalAlterConfigsRequest;
pub mod incremental_alter_configs_request {
    use super::*;
    crate::message_structs! {
        struct IncrementalAlterConfigsRequest {
            resources (with_resources): Vec<AlterConfigsResource>,
            validate_only (with_validate_only): bool,
        }
        struct AlterConfigsResource {
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
            configs (with_configs): Vec<AlterableConfig>,
        }
        struct AlterableConfig {
            name (with_name): StrBytes,
            config_operation (with_config_operation): i8,
            value (with_value): Option<StrBytes> = Some(Default::default()),
        }
    }
    impl IncrementalAlterConfigsRequest {
        pub const FLEXIBLE_SINCE: i16 = 1;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use incremental_alter_configs_response::IncrementalAlterConfigsResponse;
pub mod incremental_alter_configs_response {
    use super::*;
    crate::message_structs! {
        struct IncrementalAlterConfigsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            responses (with_responses): Vec<AlterConfigsResourceResponse>,
        }
        struct AlterConfigsResourceResponse {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            resource_type (with_resource_type): i8,
            resource_name (with_resource_name): StrBytes,
        }
    }
}

pub use alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
pub mod alter_partition_reassignments_request {
    use super::*;
    crate::message_structs! {
        struct AlterPartitionReassignmentsRequest {
            timeout_ms (with_timeout_ms): i32 = 60000,
            allow_replication_factor_change (with_allow_replication_factor_change):
                bool [1..] = true,
            topics (with_topics): Vec<ReassignableTopic>,
        }
        struct ReassignableTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<ReassignablePartition>,
        }
        struct ReassignablePartition {
            partition_index (with_partition_index): i32,
            replicas (with_replicas): Option<Vec<BrokerId>>,
        }
    }
    impl AlterPartitionReassignmentsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use alter_partition_reassignments_response::AlterPartitionReassignmentsResponse;
pub mod alter_partition_reassignments_response {
    use super::*;
    crate::message_structs! {
        struct AlterPartitionReassignmentsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            allow_replication_factor_change (with_allow_replication_factor_change):
                bool [1..] = true,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            responses (with_responses): Vec<ReassignableTopicResponse>,
        }
        struct ReassignableTopicResponse {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<ReassignablePartitionResponse>,
        }
        struct ReassignablePartitionResponse {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use list_partition_reassignments_request::ListPartitionReassignmentsRequest;
pub mod list_partition_reassignments_request {
    use super::*;
    crate::message_structs! {
        struct ListPartitionReassignmentsRequest {
            timeout_ms (with_timeout_ms): i32 = 60000,
            topics (with_topics): Option<Vec<ListPartitionReassignmentsTopics>>,
        }
        struct ListPartitionReassignmentsTopics {
            name (with_name): TopicName,
            partition_indexes (with_partition_indexes): Vec<i32>,
        }
    }
    impl ListPartitionReassignmentsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use list_partition_reassignments_response::ListPartitionReassignmentsResponse;
pub mod list_partition_reassignments_response {
    use super::*;
    crate::message_structs! {
        struct ListPartitionReassignmentsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            topics (with_topics): Vec<OngoingTopicReassignment>,
        }
        struct OngoingTopicReassignment {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<OngoingPartitionReassignment>,
        }
        struct OngoingPartitionReassignment {
            partition_index (with_partition_index): i32,
            replicas (with_replicas): Vec<BrokerId>,
            adding_replicas (with_adding_replicas): Vec<BrokerId>,
            removing_replicas (with_removing_replicas): Vec<BrokerId>,
        }
    }
}

pub use offset_delete_request::OffsetDeleteRequest;
pub mod offset_delete_request {
    use super::*;
    crate::message_structs! {
        struct OffsetDeleteRequest {
            group_id (with_group_id): GroupId,
            topics (with_topics): Vec<OffsetDeleteRequestTopic>,
        }
        struct OffsetDeleteRequestTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<OffsetDeleteRequestPartition>,
        }
        struct OffsetDeleteRequestPartition {
            partition_index (with_partition_index): i32,
        }
    }
    impl OffsetDeleteRequest {
        pub const FLEXIBLE_SINCE: i16 = i16::MAX;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use offset_delete_response::OffsetDeleteResponse;
pub mod offset_delete_response {
    use super::*;
    crate::message_structs! {
        struct OffsetDeleteResponse {
            error_code (with_error_code): i16,
            throttle_time_ms (with_throttle_time_ms): i32,
            topics (with_topics): Vec<OffsetDeleteResponseTopic>,
        }
        struct OffsetDeleteResponseTopic {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<OffsetDeleteResponsePartition>,
        }
        struct OffsetDeleteResponsePartition {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use describe_client_quotas_request::DescribeClientQuotasRequest;
pub mod describe_client_quotas_request {
    use super::*;
    crate::message_structs! {
        struct DescribeClientQuotasRequest {
            components (with_components): Vec<ComponentData>,
            strict (with_strict): bool,
        }
        struct ComponentData {
            entity_type (with_entity_type): StrBytes,
            match_type (with_match_type): i8,
            r#match (with_match): Option<StrBytes> = Some(Default::default()),
        }
    }
    impl DescribeClientQuotasRequest {
        pub const FLEXIBLE_SINCE: i16 = 1;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use describe_client_quotas_response::DescribeClientQuotasResponse;
pub mod describe_client_quotas_response {
    use super::*;
    crate::message_structs! {
        struct DescribeClientQuotasResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            entries (with_entries): Option<Vec<EntryData>> = Some(Default::default()),
        }
        struct EntryData {
            entity (with_entity): Vec<EntityData>,
            values (with_values): Vec<ValueData>,
        }
        struct EntityData {
            entity_type (with_entity_type): StrBytes,
            entity_name (with_entity_name): Option<StrBytes> = Some(Default::default()),
        }
        struct ValueData {
            key (with_key): StrBytes,
            value (with_value): Float64,
        }
    }
}

pub use alter_client_quotas_request::AlterClientQuotasRequest;
pub mod alter_client_quotas_request {
    use super::*;
    crate::message_structs! {
        struct AlterClientQuotasRequest {
            entries (with_entries): Vec<EntryData>,
            validate_only (with_validate_only): bool,
        }
        struct EntryData {
            entity (with_entity): Vec<EntityData>,
            ops (with_ops): Vec<OpData>,
        }
        struct EntityData {
            entity_type (with_entity_type): StrBytes,
            entity_name (with_entity_name): Option<StrBytes> = Some(Default::default()),
        }
        struct OpData {
            key (with_key): StrBytes,
            value (with_value): Float64,
            remove (with_remove): bool,
        }
    }
    impl AlterClientQuotasRequest {
        pub const FLEXIBLE_SINCE: i16 = 1;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use alter_client_quotas_response::AlterClientQuotasResponse;
pub mod alter_client_quotas_response {
    use super::*;
    crate::message_structs! {
        struct AlterClientQuotasResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            entries (with_entries): Vec<EntryData>,
        }
        struct EntryData {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            entity (with_entity): Vec<EntityData>,
        }
        struct EntityData {
            entity_type (with_entity_type): StrBytes,
            entity_name (with_entity_name): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
pub mod describe_user_scram_credentials_request {
    use super::*;
    crate::message_structs! {
        struct DescribeUserScramCredentialsRequest {
            users (with_users): Option<Vec<UserName>> = Some(Default::default()),
        }
        struct UserName {
            name (with_name): StrBytes,
        }
    }
    impl DescribeUserScramCredentialsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use describe_user_scram_credentials_response::DescribeUserScramCredentialsResponse;
pub mod describe_user_scram_credentials_response {
    use super::*;
    crate::message_structs! {
        struct DescribeUserScramCredentialsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            results (with_results): Vec<DescribeUserScramCredentialsResult>,
        }
        struct DescribeUserScramCredentialsResult {
            user (with_user): StrBytes,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            credential_infos (with_credential_infos): Vec<CredentialInfo>,
        }
        struct CredentialInfo {
            mechanism (with_mechanism): i8,
            iterations (with_iterations): i32,
        }
    }
}

pub use alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
pub mod alter_user_scram_credentials_request {
    use super::*;
    crate::message_structs! {
        struct AlterUserScramCredentialsRequest {
            deletions (with_deletions): Vec<ScramCredentialDeletion>,
            upsertions (with_upsertions): Vec<ScramCredentialUpsertion>,
        }
        struct ScramCredentialDeletion {
            name (with_name): StrBytes,
            mechanism (with_mechanism): i8,
        }
        struct ScramCredentialUpsertion {
            name (with_name): StrBytes,
            mechanism (with_mechanism): i8,
            iterations (with_iterations): i32,
            salt (with_salt): Bytes,
            salted_password (with_salted_password): Bytes,
        }
    }
    impl AlterUserScramCredentialsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use alter_user_scram_credentials_response::AlterUserScramCredentialsResponse;
pub mod alter_user_scram_credentials_response {
    use super::*;
    crate::message_structs! {
        struct AlterUserScramCredentialsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            results (with_results): Vec<AlterUserScramCredentialsResult>,
        }
        struct AlterUserScramCredentialsResult {
            user (with_user): StrBytes,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use describe_quorum_request::DescribeQuorumRequest;
pub mod describe_quorum_request {
    use super::*;
    crate::message_structs! {
        struct DescribeQuorumRequest {
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
        }
    }
    impl DescribeQuorumRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use describe_quorum_response::DescribeQuorumResponse;
pub mod describe_quorum_response {
    use super::*;
    crate::message_structs! {
        struct DescribeQuorumResponse {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [2..] = Some(Default::default()),
            topics (with_topics): Vec<TopicData>,
            nodes (with_nodes): Vec<Node> [2..],
        }
        struct TopicData {
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> [2..] = Some(Default::default()),
            leader_id (with_leader_id): BrokerId,
            leader_epoch (with_leader_epoch): i32,
            high_watermark (with_high_watermark): i64,
            current_voters (with_current_voters): Vec<ReplicaState>,
            observers (with_observers): Vec<ReplicaState>,
        }
        struct Node {
            node_id (with_node_id): BrokerId [2..],
            listeners (with_listeners): Vec<Listener> [2..],
        }
        struct Listener {
            name (with_name): StrBytes [2..],
            host (with_host): StrBytes [2..],
            port (with_port): u16 [2..],
        }
        struct ReplicaState {
            replica_id (with_replica_id): BrokerId,
            replica_directory_id (with_replica_directory_id): Uuid [2..],
            log_end_offset (with_log_end_offset): i64,
            last_fetch_timestamp (with_last_fetch_timestamp): i64 [1..] = -1,
            last_caught_up_timestamp (with_last_caught_up_timestamp): i64 [1..] = -1,
        }
    }
}

pub use alter_partition_request::AlterPartitionRequest;
pub mod alter_partition_request {
    use super::*;
    crate::message_structs! {
        struct AlterPartitionRequest {
            broker_id (with_broker_id): BrokerId,
            broker_epoch (with_broker_epoch): i64 = -1,
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic_name (with_topic_name): TopicName [0..=1],
            topic_id (with_topic_id): Uuid [2..],
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            leader_epoch (with_leader_epoch): i32,
            new_isr (with_new_isr): Vec<BrokerId> [0..=2],
            new_isr_with_epochs (with_new_isr_with_epochs): Vec<BrokerState> [3..],
            leader_recovery_state (with_leader_recovery_state): i8 [1..],
            partition_epoch (with_partition_epoch): i32,
        }
        struct BrokerState {
            broker_id (with_broker_id): BrokerId [3..],
            broker_epoch (with_broker_epoch): i64 [3..] = -1,
        }
    }
    impl AlterPartitionRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 3;
    }
}

pub use alter_partition_response::AlterPartitionResponse;
pub mod alter_partition_response {
    use super::*;
    crate::message_structs! {
        struct AlterPartitionResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic_name (with_topic_name): TopicName [0..=1],
            topic_id (with_topic_id): Uuid [2..],
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            leader_id (with_leader_id): BrokerId,
            leader_epoch (with_leader_epoch): i32,
            isr (with_isr): Vec<BrokerId>,
            leader_recovery_state (with_leader_recovery_state): i8 [1..],
            partition_epoch (with_partition_epoch): i32,
        }
    }
}

pub use update_features_request::UpdateFeaturesRequest;
pub mod update_features_request {
    use super::*;
    crate::message_structs! {
        struct UpdateFeaturesRequest {
            timeout_ms (with_timeout_ms): i32 = 60000,
            feature_updates (with_feature_updates): Vec<FeatureUpdateKey>,
            validate_only (with_validate_only): bool [1..],
        }
        struct FeatureUpdateKey {
            feature (with_feature): StrBytes,
            max_version_level (with_max_version_level): i16,
            allow_downgrade (with_allow_downgrade): bool [0..=0],
            upgrade_type (with_upgrade_type): i8 [1..] = 1,
        }
    }
    impl UpdateFeaturesRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use update_features_response::UpdateFeaturesResponse;
pub mod update_features_response {
    use super::*;
    crate::message_structs! {
        struct UpdateFeaturesResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
            results (with_results): Vec<UpdatableFeatureResult> [0..=1],
        }
        struct UpdatableFeatureResult {
            feature (with_feature): StrBytes,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use envelope_request::EnvelopeRequest;
pub mod envelope_request {
    use super::*;
    crate::message_structs! {
        struct EnvelopeRequest {
            request_data (with_request_data): Bytes,
            request_principal (with_request_principal): Option<Bytes> = Some(Default::default()),
            client_host_address (with_client_host_address): Bytes,
        }
    }
    impl EnvelopeRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use envelope_response::EnvelopeResponse;
pub mod envelope_response {
    use super::*;
    crate::message_structs! {
        struct EnvelopeResponse {
            response_data (with_response_data): Option<Bytes>,
            error_code (with_error_code): i16,
        }
    }
}

pub use describe_cluster_request::DescribeClusterRequest;
pub mod describe_cluster_request {
    crate::message_structs! {
        struct DescribeClusterRequest {
            include_cluster_authorized_operations (with_include_cluster_authorized_operations):
                bool,
            endpoint_type (with_endpoint_type): i8 [1..] = 1,
            include_fenced_brokers (with_include_fenced_brokers): bool [2..],
        }
    }
    impl DescribeClusterRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use describe_cluster_response::DescribeClusterResponse;
pub mod describe_cluster_response {
    use super::*;
    crate::message_structs! {
        struct DescribeClusterResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            endpoint_type (with_endpoint_type): i8 [1..] = 1,
            cluster_id (with_cluster_id): StrBytes,
            controller_id (with_controller_id): BrokerId = BrokerId(-1),
            brokers (with_brokers): Vec<DescribeClusterBroker>,
            cluster_authorized_operations (with_cluster_authorized_operations): i32 = -2147483648,
        }
        struct DescribeClusterBroker {
            broker_id (with_broker_id): BrokerId,
            host (with_host): StrBytes,
            port (with_port): i32,
            rack (with_rack): Option<StrBytes>,
            is_fenced (with_is_fenced): bool [2..],
        }
    }
}

pub use describe_producers_request::DescribeProducersRequest;
pub mod describe_producers_request {
    use super::*;
    crate::message_structs! {
        struct DescribeProducersRequest {
            topics (with_topics): Vec<TopicRequest>,
        }
        struct TopicRequest {
            name (with_name): TopicName,
            partition_indexes (with_partition_indexes): Vec<i32>,
        }
    }
    impl DescribeProducersRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use describe_producers_response::DescribeProducersResponse;
pub mod describe_producers_response {
    use super::*;
    crate::message_structs! {
        struct DescribeProducersResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            topics (with_topics): Vec<TopicResponse>,
        }
        struct TopicResponse {
            name (with_name): TopicName,
            partitions (with_partitions): Vec<PartitionResponse>,
        }
        struct PartitionResponse {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            active_producers (with_active_producers): Vec<ProducerState>,
        }
        struct ProducerState {
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i32,
            last_sequence (with_last_sequence): i32 = -1,
            last_timestamp (with_last_timestamp): i64 = -1,
            coordinator_epoch (with_coordinator_epoch): i32,
            current_txn_start_offset (with_current_txn_start_offset): i64 = -1,
        }
    }
}

pub use broker_registration_request::BrokerRegistrationRequest;
pub mod broker_registration_request {
    use super::*;
    crate::message_structs! {
        struct BrokerRegistrationRequest {
            broker_id (with_broker_id): BrokerId,
            cluster_id (with_cluster_id): StrBytes,
            incarnation_id (with_incarnation_id): Uuid,
            listeners (with_listeners): Vec<Listener>,
            features (with_features): Vec<Feature>,
            rack (with_rack): Option<StrBytes> = Some(Default::default()),
            is_migrating_zk_broker (with_is_migrating_zk_broker): bool [1..],
            log_dirs (with_log_dirs): Vec<Uuid> [2..],
            previous_broker_epoch (with_previous_broker_epoch): i64 [3..] = -1,
        }
        struct Listener {
            name (with_name): StrBytes,
            host (with_host): StrBytes,
            port (with_port): u16,
            security_protocol (with_security_protocol): i16,
        }
        struct Feature {
            name (with_name): StrBytes,
            min_supported_version (with_min_supported_version): i16,
            max_supported_version (with_max_supported_version): i16,
        }
    }
    impl BrokerRegistrationRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 4;
    }
}

pub use broker_registration_response::BrokerRegistrationResponse;
pub mod broker_registration_response {
    crate::message_structs! {
        struct BrokerRegistrationResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            broker_epoch (with_broker_epoch): i64 = -1,
        }
    }
}

pub use broker_heartbeat_request::BrokerHeartbeatRequest;
pub mod broker_heartbeat_request {
    use super::*;
    crate::message_structs! {
        struct BrokerHeartbeatRequest {
            broker_id (with_broker_id): BrokerId,
            broker_epoch (with_broker_epoch): i64 = -1,
            current_metadata_offset (with_current_metadata_offset): i64,
            want_fence (with_want_fence): bool,
            want_shut_down (with_want_shut_down): bool,
            offline_log_dirs (with_offline_log_dirs): Vec<Uuid> [1..] as tag 0,
            cordoned_log_dirs (with_cordoned_log_dirs): Option<Vec<Uuid>> [2..] as tag 1,
        }
    }
    impl BrokerHeartbeatRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use broker_heartbeat_response::BrokerHeartbeatResponse;
pub mod broker_heartbeat_response {
    crate::message_structs! {
        struct BrokerHeartbeatResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            is_caught_up (with_is_caught_up): bool,
            is_fenced (with_is_fenced): bool = true,
            should_shut_down (with_should_shut_down): bool,
        }
    }
}

pub use unregister_broker_request::UnregisterBrokerRequest;
pub mod unregister_broker_request {
    use super::*;
    crate::message_structs! {
        struct UnregisterBrokerRequest {
            broker_id (with_broker_id): BrokerId,
        }
    }
    impl UnregisterBrokerRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use unregister_broker_response::UnregisterBrokerResponse;
pub mod unregister_broker_response {
    use super::*;
    crate::message_structs! {
        struct UnregisterBrokerResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use describe_transactions_request::DescribeTransactionsRequest;
pub mod describe_transactions_request {
    use super::*;
    crate::message_structs! {
        struct DescribeTransactionsRequest {
            transactional_ids (with_transactional_ids): Vec<TransactionalId>,
        }
    }
    impl DescribeTransactionsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use describe_transactions_response::DescribeTransactionsResponse;
pub mod describe_transactions_response {
    use super::*;
    crate::message_structs! {
        struct DescribeTransactionsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            transaction_states (with_transaction_states): Vec<TransactionState>,
        }
        struct TransactionState {
            error_code (with_error_code): i16,
            transactional_id (with_transactional_id): TransactionalId,
            transaction_state (with_transaction_state): StrBytes,
            transaction_timeout_ms (with_transaction_timeout_ms): i32,
            transaction_start_time_ms (with_transaction_start_time_ms): i64,
            producer_id (with_producer_id): ProducerId,
            producer_epoch (with_producer_epoch): i16,
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
}

pub use list_transactions_request::ListTransactionsRequest;
pub mod list_transactions_request {
    use super::*;
    crate::message_structs! {
        struct ListTransactionsRequest {
            state_filters (with_state_filters): Vec<StrBytes>,
            producer_id_filters (with_producer_id_filters): Vec<ProducerId>,
            duration_filter (with_duration_filter): i64 [1..] = -1,
            transactional_id_pattern (with_transactional_id_pattern): Option<StrBytes> [2..],
        }
    }
    impl ListTransactionsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use list_transactions_response::ListTransactionsResponse;
pub mod list_transactions_response {
    use super::*;
    crate::message_structs! {
        struct ListTransactionsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            unknown_state_filters (with_unknown_state_filters): Vec<StrBytes>,
            transaction_states (with_transaction_states): Vec<TransactionState>,
        }
        struct TransactionState {
            transactional_id (with_transactional_id): TransactionalId,
            producer_id (with_producer_id): ProducerId,
            transaction_state (with_transaction_state): StrBytes,
        }
    }
}

pub use allocate_producer_ids_request::AllocateProducerIdsRequest;
pub mod allocate_producer_ids_request {
    use super::*;
    crate::message_structs! {
        struct AllocateProducerIdsRequest {
            broker_id (with_broker_id): BrokerId,
            broker_epoch (with_broker_epoch): i64 = -1,
        }
    }
    impl AllocateProducerIdsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use allocate_producer_ids_response::AllocateProducerIdsResponse;
pub mod allocate_producer_ids_response {
    use super::*;
    crate::message_structs! {
        struct AllocateProducerIdsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            producer_id_start (with_producer_id_start): ProducerId,
            producer_id_len (with_producer_id_len): i32,
        }
    }
}

pub use consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
pub mod consumer_group_heartbeat_request {
    use super::*;
    crate::message_structs! {
        struct ConsumerGroupHeartbeatRequest {
            group_id (with_group_id): GroupId,
            member_id (with_member_id): StrBytes,
            member_epoch (with_member_epoch): i32,
            instance_id (with_instance_id): Option<StrBytes>,
            rack_id (with_rack_id): Option<StrBytes>,
            rebalance_timeout_ms (with_rebalance_timeout_ms): i32 = -1,
            subscribed_topic_names (with_subscribed_topic_names): Option<Vec<TopicName>>,
            subscribed_topic_regex (with_subscribed_topic_regex): Option<StrBytes> [1..],
            server_assignor (with_server_assignor): Option<StrBytes>,
            topic_partitions (with_topic_partitions): Option<Vec<TopicPartitions>>,
        }
        struct TopicPartitions {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl ConsumerGroupHeartbeatRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
pub mod consumer_group_heartbeat_response {
    use super::*;
    crate::message_structs! {
        struct ConsumerGroupHeartbeatResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            member_id (with_member_id): Option<StrBytes>,
            member_epoch (with_member_epoch): i32,
            heartbeat_interval_ms (with_heartbeat_interval_ms): i32,
            assignment (with_assignment): Option<Assignment>,
        }
        struct Assignment {
            topic_partitions (with_topic_partitions): Vec<TopicPartitions>,
        }
        struct TopicPartitions {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<i32>,
        }
    }
}

pub use consumer_group_describe_request::ConsumerGroupDescribeRequest;
pub mod consumer_group_describe_request {
    use super::*;
    crate::message_structs! {
        struct ConsumerGroupDescribeRequest {
            group_ids (with_group_ids): Vec<GroupId>,
            include_authorized_operations (with_include_authorized_operations): bool,
        }
    }
    impl ConsumerGroupDescribeRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use consumer_group_describe_response::ConsumerGroupDescribeResponse;
pub mod consumer_group_describe_response {
    use super::*;
    crate::message_structs! {
        struct ConsumerGroupDescribeResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            groups (with_groups): Vec<DescribedGroup>,
        }
        struct DescribedGroup {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            group_id (with_group_id): GroupId,
            group_state (with_group_state): StrBytes,
            group_epoch (with_group_epoch): i32,
            assignment_epoch (with_assignment_epoch): i32,
            assignor_name (with_assignor_name): StrBytes,
            members (with_members): Vec<Member>,
            authorized_operations (with_authorized_operations): i32 = -2147483648,
        }
        struct Member {
            member_id (with_member_id): StrBytes,
            instance_id (with_instance_id): Option<StrBytes>,
            rack_id (with_rack_id): Option<StrBytes>,
            member_epoch (with_member_epoch): i32,
            client_id (with_client_id): StrBytes,
            client_host (with_client_host): StrBytes,
            subscribed_topic_names (with_subscribed_topic_names): Vec<TopicName>,
            subscribed_topic_regex (with_subscribed_topic_regex): Option<StrBytes>,
            assignment (with_assignment): Assignment,
            target_assignment (with_target_assignment): Assignment,
            member_type (with_member_type): i8 [1..] = -1,
        }
        struct TopicPartitions {
            topic_id (with_topic_id): Uuid,
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
        struct Assignment {
            topic_partitions (with_topic_partitions): Vec<TopicPartitions>,
        }
    }
}

pub use controller_registration_request::ControllerRegistrationRequest;
pub mod controller_registration_request {
    use super::*;
    crate::message_structs! {
        struct ControllerRegistrationRequest {
            controller_id (with_controller_id): i32,
            incarnation_id (with_incarnation_id): Uuid,
            zk_migration_ready (with_zk_migration_ready): bool,
            listeners (with_listeners): Vec<Listener>,
            features (with_features): Vec<Feature>,
        }
        struct Listener {
            name (with_name): StrBytes,
            host (with_host): StrBytes,
            port (with_port): u16,
            security_protocol (with_security_protocol): i16,
        }
        struct Feature {
            name (with_name): StrBytes,
            min_supported_version (with_min_supported_version): i16,
            max_supported_version (with_max_supported_version): i16,
        }
    }
    impl ControllerRegistrationRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use controller_registration_response::ControllerRegistrationResponse;
pub mod controller_registration_response {
    use super::*;
    crate::message_structs! {
        struct ControllerRegistrationResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
pub mod assign_replicas_to_dirs_request {
    use super::*;
    crate::message_structs! {
        struct AssignReplicasToDirsRequest {
            broker_id (with_broker_id): BrokerId,
            broker_epoch (with_broker_epoch): i64 = -1,
            directories (with_directories): Vec<DirectoryData>,
        }
        struct DirectoryData {
            id (with_id): Uuid,
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
        }
    }
    impl AssignReplicasToDirsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use assign_replicas_to_dirs_response::AssignReplicasToDirsResponse;
pub mod assign_replicas_to_dirs_response {
    use super::*;
    crate::message_structs! {
        struct AssignReplicasToDirsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            directories (with_directories): Vec<DirectoryData>,
        }
        struct DirectoryData {
            id (with_id): Uuid,
            topics (with_topics): Vec<TopicData>,
        }
        struct TopicData {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
        }
    }
}

pub use list_config_resources_request::ListConfigResourcesRequest;
pub mod list_config_resources_request {
    crate::message_structs! {
        struct ListConfigResourcesRequest {
            resource_types (with_resource_types): Vec<i8> [1..],
        }
    }
    impl ListConfigResourcesRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use list_config_resources_response::ListConfigResourcesResponse;
pub mod list_config_resources_response {
    use super::*;
    crate::message_structs! {
        struct ListConfigResourcesResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            config_resources (with_config_resources): Vec<ConfigResource>,
        }
        struct ConfigResource {
            resource_name (with_resource_name): StrBytes,
            resource_type (with_resource_type): i8 [1..] = 16,
        }
    }
}

pub use describe_topic_partitions_request::DescribeTopicPartitionsRequest;
pub mod describe_topic_partitions_request {
    use super::*;
    crate::message_structs! {
        struct DescribeTopicPartitionsRequest {
            topics (with_topics): Vec<TopicRequest>,
            response_partition_limit (with_response_partition_limit): i32 = 2000,
            cursor (with_cursor): Option<Cursor>,
        }
        struct TopicRequest {
            name (with_name): TopicName,
        }
        struct Cursor {
            topic_name (with_topic_name): TopicName,
            partition_index (with_partition_index): i32,
        }
    }
    impl DescribeTopicPartitionsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use describe_topic_partitions_response::DescribeTopicPartitionsResponse;
pub mod describe_topic_partitions_response {
    use super::*;
    crate::message_structs! {
        struct DescribeTopicPartitionsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            topics (with_topics): Vec<DescribeTopicPartitionsResponseTopic>,
            next_cursor (with_next_cursor): Option<Cursor>,
        }
        struct DescribeTopicPartitionsResponseTopic {
            error_code (with_error_code): i16,
            name (with_name): Option<TopicName> = Some(Default::default()),
            topic_id (with_topic_id): Uuid,
            is_internal (with_is_internal): bool,
            partitions (with_partitions): Vec<DescribeTopicPartitionsResponsePartition>,
            topic_authorized_operations (with_topic_authorized_operations): i32 = -2147483648,
        }
        struct DescribeTopicPartitionsResponsePartition {
            error_code (with_error_code): i16,
            partition_index (with_partition_index): i32,
            leader_id (with_leader_id): BrokerId,
            leader_epoch (with_leader_epoch): i32 = -1,
            replica_nodes (with_replica_nodes): Vec<BrokerId>,
            isr_nodes (with_isr_nodes): Vec<BrokerId>,
            eligible_leader_replicas (with_eligible_leader_replicas): Option<Vec<BrokerId>>,
            last_known_elr (with_last_known_elr): Option<Vec<BrokerId>>,
            offline_replicas (with_offline_replicas): Vec<BrokerId>,
        }
        struct Cursor {
            topic_name (with_topic_name): TopicName,
            partition_index (with_partition_index): i32,
        }
    }
}

pub use share_group_heartbeat_request::ShareGroupHeartbeatRequest;
pub mod share_group_heartbeat_request {
    use super::*;
    crate::message_structs! {
        struct ShareGroupHeartbeatRequest {
            group_id (with_group_id): GroupId,
            member_id (with_member_id): StrBytes,
            member_epoch (with_member_epoch): i32,
            rack_id (with_rack_id): Option<StrBytes>,
            subscribed_topic_names (with_subscribed_topic_names): Option<Vec<TopicName>>,
        }
    }
    impl ShareGroupHeartbeatRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use share_group_heartbeat_response::ShareGroupHeartbeatResponse;
pub mod share_group_heartbeat_response {
    use super::*;
    crate::message_structs! {
        struct ShareGroupHeartbeatResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            member_id (with_member_id): Option<StrBytes>,
            member_epoch (with_member_epoch): i32,
            heartbeat_interval_ms (with_heartbeat_interval_ms): i32,
            assignment (with_assignment): Option<Assignment>,
        }
        struct Assignment {
            topic_partitions (with_topic_partitions): Vec<TopicPartitions>,
        }
        struct TopicPartitions {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<i32>,
        }
    }
}

pub use share_group_describe_request::ShareGroupDescribeRequest;
pub mod share_group_describe_request {
    use super::*;
    crate::message_structs! {
        struct ShareGroupDescribeRequest {
            group_ids (with_group_ids): Vec<GroupId>,
            include_authorized_operations (with_include_authorized_operations): bool,
        }
    }
    impl ShareGroupDescribeRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use share_group_describe_response::ShareGroupDescribeResponse;
pub mod share_group_describe_response {
    use super::*;
    crate::message_structs! {
        struct ShareGroupDescribeResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            groups (with_groups): Vec<DescribedGroup>,
        }
        struct DescribedGroup {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            group_id (with_group_id): GroupId,
            group_state (with_group_state): StrBytes,
            group_epoch (with_group_epoch): i32,
            assignment_epoch (with_assignment_epoch): i32,
            assignor_name (with_assignor_name): StrBytes,
            members (with_members): Vec<Member>,
            authorized_operations (with_authorized_operations): i32 = -2147483648,
        }
        struct Member {
            member_id (with_member_id): StrBytes,
            rack_id (with_rack_id): Option<StrBytes>,
            member_epoch (with_member_epoch): i32,
            client_id (with_client_id): StrBytes,
            client_host (with_client_host): StrBytes,
            subscribed_topic_names (with_subscribed_topic_names): Vec<TopicName>,
            assignment (with_assignment): Assignment,
        }
        struct TopicPartitions {
            topic_id (with_topic_id): Uuid,
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
        struct Assignment {
            topic_partitions (with_topic_partitions): Vec<TopicPartitions>,
        }
    }
}

pub use share_fetch_request::ShareFetchRequest;
pub mod share_fetch_request {
    use super::*;
    crate::message_structs! {
        struct ShareFetchRequest {
            group_id (with_group_id): Option<GroupId>,
            member_id (with_member_id): Option<StrBytes> = Some(Default::default()),
            share_session_epoch (with_share_session_epoch): i32,
            max_wait_ms (with_max_wait_ms): i32,
            min_bytes (with_min_bytes): i32,
            max_bytes (with_max_bytes): i32 = 0x7fffffff,
            max_records (with_max_records): i32 [1..],
            batch_size (with_batch_size): i32 [1..],
            share_acquire_mode (with_share_acquire_mode): i8 [2..],
            is_renew_ack (with_is_renew_ack): bool [2..],
            topics (with_topics): Vec<FetchTopic>,
            forgotten_topics_data (with_forgotten_topics_data): Vec<ForgottenTopic>,
        }
        struct FetchTopic {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<FetchPartition>,
        }
        struct FetchPartition {
            partition_index (with_partition_index): i32,
            partition_max_bytes (with_partition_max_bytes): i32 [0..=0],
            acknowledgement_batches (with_acknowledgement_batches): Vec<AcknowledgementBatch>,
        }
        struct AcknowledgementBatch {
            first_offset (with_first_offset): i64,
            last_offset (with_last_offset): i64,
            acknowledge_types (with_acknowledge_types): Vec<i8>,
        }
        struct ForgottenTopic {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl ShareFetchRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use share_fetch_response::ShareFetchResponse;
pub mod share_fetch_response {
    use super::*;
    crate::message_structs! {
        struct ShareFetchResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            acquisition_lock_timeout_ms (with_acquisition_lock_timeout_ms): i32 [1..],
            responses (with_responses): Vec<ShareFetchableTopicResponse>,
            node_endpoints (with_node_endpoints): Vec<NodeEndpoint>,
        }
        struct ShareFetchableTopicResponse {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            acknowledge_error_code (with_acknowledge_error_code): i16,
            acknowledge_error_message (with_acknowledge_error_message): Option<StrBytes>,
            current_leader (with_current_leader): LeaderIdAndEpoch,
            records (with_records): Option<Bytes> = Some(Default::default()),
            acquired_records (with_acquired_records): Vec<AcquiredRecords>,
        }
        struct LeaderIdAndEpoch {
            leader_id (with_leader_id): i32,
            leader_epoch (with_leader_epoch): i32,
        }
        struct AcquiredRecords {
            first_offset (with_first_offset): i64,
            last_offset (with_last_offset): i64,
            delivery_count (with_delivery_count): i16,
        }
        struct NodeEndpoint {
            node_id (with_node_id): BrokerId,
            host (with_host): StrBytes,
            port (with_port): i32,
            rack (with_rack): Option<StrBytes>,
        }
    }
}

pub use share_acknowledge_request::ShareAcknowledgeRequest;
pub mod share_acknowledge_request {
    use super::*;
    crate::message_structs! {
        struct ShareAcknowledgeRequest {
            group_id (with_group_id): Option<GroupId>,
            member_id (with_member_id): Option<StrBytes> = Some(Default::default()),
            share_session_epoch (with_share_session_epoch): i32,
            is_renew_ack (with_is_renew_ack): bool [2..],
            topics (with_topics): Vec<AcknowledgeTopic>,
        }
        struct AcknowledgeTopic {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<AcknowledgePartition>,
        }
        struct AcknowledgePartition {
            partition_index (with_partition_index): i32,
            acknowledgement_batches (with_acknowledgement_batches): Vec<AcknowledgementBatch>,
        }
        struct AcknowledgementBatch {
            first_offset (with_first_offset): i64,
            last_offset (with_last_offset): i64,
            acknowledge_types (with_acknowledge_types): Vec<i8>,
        }
    }
    impl ShareAcknowledgeRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 2;
    }
}

pub use share_acknowledge_response::ShareAcknowledgeResponse;
pub mod share_acknowledge_response {
    use super::*;
    crate::message_structs! {
        struct ShareAcknowledgeResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            acquisition_lock_timeout_ms (with_acquisition_lock_timeout_ms): i32 [2..],
            responses (with_responses): Vec<ShareAcknowledgeTopicResponse>,
            node_endpoints (with_node_endpoints): Vec<NodeEndpoint>,
        }
        struct ShareAcknowledgeTopicResponse {
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<PartitionData>,
        }
        struct PartitionData {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            current_leader (with_current_leader): LeaderIdAndEpoch,
        }
        struct LeaderIdAndEpoch {
            leader_id (with_leader_id): i32,
            leader_epoch (with_leader_epoch): i32,
        }
        struct NodeEndpoint {
            node_id (with_node_id): BrokerId,
            host (with_host): StrBytes,
            port (with_port): i32,
            rack (with_rack): Option<StrBytes>,
        }
    }
}

pub use add_raft_voter_request::AddRaftVoterRequest;
pub mod add_raft_voter_request {
    use super::*;
    crate::message_structs! {
        struct AddRaftVoterRequest {
            cluster_id (with_cluster_id): Option<StrBytes> = Some(Default::default()),
            timeout_ms (with_timeout_ms): i32,
            voter_id (with_voter_id): i32,
            voter_directory_id (with_voter_directory_id): Uuid,
            listeners (with_listeners): Vec<Listener>,
            ack_when_committed (with_ack_when_committed): bool [1..] = true,
        }
        struct Listener {
            name (with_name): StrBytes,
            host (with_host): StrBytes,
            port (with_port): u16,
        }
    }
    impl AddRaftVoterRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use add_raft_voter_response::AddRaftVoterResponse;
pub mod add_raft_voter_response {
    use super::*;
    crate::message_structs! {
        struct AddRaftVoterResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use remove_raft_voter_request::RemoveRaftVoterRequest;
pub mod remove_raft_voter_request {
    use super::*;
    crate::message_structs! {
        struct RemoveRaftVoterRequest {
            cluster_id (with_cluster_id): Option<StrBytes> = Some(Default::default()),
            voter_id (with_voter_id): i32,
            voter_directory_id (with_voter_directory_id): Uuid,
        }
    }
    impl RemoveRaftVoterRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use remove_raft_voter_response::RemoveRaftVoterResponse;
pub mod remove_raft_voter_response {
    use super::*;
    crate::message_structs! {
        struct RemoveRaftVoterResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}

pub use streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
pub mod streams_group_heartbeat_request {
    use super::*;
    crate::message_structs! {
        struct StreamsGroupHeartbeatRequest {
            group_id (with_group_id): GroupId,
            member_id (with_member_id): StrBytes,
            member_epoch (with_member_epoch): i32,
            endpoint_information_epoch (with_endpoint_information_epoch): i32,
            instance_id (with_instance_id): Option<StrBytes>,
            rack_id (with_rack_id): Option<StrBytes>,
            rebalance_timeout_ms (with_rebalance_timeout_ms): i32 = -1,
            topology (with_topology): Option<Topology>,
            active_tasks (with_active_tasks): Option<Vec<TaskIds>>,
            standby_tasks (with_standby_tasks): Option<Vec<TaskIds>>,
            warmup_tasks (with_warmup_tasks): Option<Vec<TaskIds>>,
            process_id (with_process_id): Option<StrBytes>,
            user_endpoint (with_user_endpoint): Option<Endpoint>,
            client_tags (with_client_tags): Option<Vec<KeyValue>>,
            task_offsets (with_task_offsets): Option<Vec<TaskOffset>>,
            task_end_offsets (with_task_end_offsets): Option<Vec<TaskOffset>>,
            shutdown_application (with_shutdown_application): bool,
        }
        struct Topology {
            epoch (with_epoch): i32,
            subtopologies (with_subtopologies): Vec<Subtopology>,
        }
        struct Subtopology {
            subtopology_id (with_subtopology_id): StrBytes,
            source_topics (with_source_topics): Vec<TopicName>,
            source_topic_regex (with_source_topic_regex): Vec<StrBytes>,
            state_changelog_topics (with_state_changelog_topics): Vec<TopicInfo>,
            repartition_sink_topics (with_repartition_sink_topics): Vec<TopicName>,
            repartition_source_topics (with_repartition_source_topics): Vec<TopicInfo>,
            copartition_groups (with_copartition_groups): Vec<CopartitionGroup>,
        }
        struct CopartitionGroup {
            source_topics (with_source_topics): Vec<i16>,
            source_topic_regex (with_source_topic_regex): Vec<i16>,
            repartition_source_topics (with_repartition_source_topics): Vec<i16>,
        }
        struct KeyValue {
            key (with_key): StrBytes,
            value (with_value): StrBytes,
        }
        struct TopicInfo {
            name (with_name): TopicName,
            partitions (with_partitions): i32,
            replication_factor (with_replication_factor): i16,
            topic_configs (with_topic_configs): Vec<KeyValue>,
        }
        struct Endpoint {
            host (with_host): StrBytes,
            port (with_port): u16,
        }
        struct TaskOffset {
            subtopology_id (with_subtopology_id): StrBytes,
            partition (with_partition): i32,
            offset (with_offset): i64,
        }
        struct TaskIds {
            subtopology_id (with_subtopology_id): StrBytes,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl StreamsGroupHeartbeatRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
pub mod streams_group_heartbeat_response {
    use super::*;
    crate::message_structs! {
        struct StreamsGroupHeartbeatResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            member_id (with_member_id): StrBytes,
            member_epoch (with_member_epoch): i32,
            heartbeat_interval_ms (with_heartbeat_interval_ms): i32,
            acceptable_recovery_lag_legacy (with_acceptable_recovery_lag_legacy): i32 [0..=0],
            task_offset_interval_ms (with_task_offset_interval_ms): i32,
            acceptable_recovery_lag (with_acceptable_recovery_lag): i64 [1..] = -1,
            status (with_status): Option<Vec<Status>> = Some(Default::default()),
            active_tasks (with_active_tasks): Option<Vec<TaskIds>>,
            standby_tasks (with_standby_tasks): Option<Vec<TaskIds>>,
            warmup_tasks (with_warmup_tasks): Option<Vec<TaskIds>>,
            topology_description_required (with_topology_description_required): bool [1..],
            endpoint_information_epoch (with_endpoint_information_epoch): i32,
            partitions_by_user_endpoint (with_partitions_by_user_endpoint):
                Option<Vec<EndpointToPartitions>>,
        }
        struct EndpointToPartitions {
            user_endpoint (with_user_endpoint): Endpoint,
            active_partitions (with_active_partitions): Vec<TopicPartition>,
            standby_partitions (with_standby_partitions): Vec<TopicPartition>,
        }
        struct Status {
            status_code (with_status_code): i8,
            status_detail (with_status_detail): StrBytes,
        }
        struct TopicPartition {
            topic (with_topic): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
        struct TaskIds {
            subtopology_id (with_subtopology_id): StrBytes,
            partitions (with_partitions): Vec<i32>,
        }
        struct Endpoint {
            host (with_host): StrBytes,
            port (with_port): u16,
        }
    }
}

pub use streams_group_describe_request::StreamsGroupDescribeRequest;
pub mod streams_group_describe_request {
    use super::*;
    crate::message_structs! {
        struct StreamsGroupDescribeRequest {
            group_ids (with_group_ids): Vec<GroupId>,
            include_authorized_operations (with_include_authorized_operations): bool,
            include_topology_description (with_include_topology_description): bool [1..],
        }
    }
    impl StreamsGroupDescribeRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use streams_group_describe_response::StreamsGroupDescribeResponse;
pub mod streams_group_describe_response {
    use super::*;
    crate::message_structs! {
        struct StreamsGroupDescribeResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            groups (with_groups): Vec<DescribedGroup>,
        }
        struct DescribedGroup {
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            group_id (with_group_id): GroupId,
            group_state (with_group_state): StrBytes,
            group_epoch (with_group_epoch): i32,
            assignment_epoch (with_assignment_epoch): i32,
            topology (with_topology): Option<Topology>,
            members (with_members): Vec<Member>,
            authorized_operations (with_authorized_operations): i32 = -2147483648,
            topology_description (with_topology_description): Option<TopologyDescription> [1..],
            topology_description_status (with_topology_description_status): i8 [1..],
            assignor_name (with_assignor_name): Option<StrBytes> [1..],
        }
        struct Topology {
            epoch (with_epoch): i32,
            subtopologies (with_subtopologies): Option<Vec<Subtopology>>,
        }
        struct Subtopology {
            subtopology_id (with_subtopology_id): StrBytes,
            source_topics (with_source_topics): Vec<TopicName>,
            repartition_sink_topics (with_repartition_sink_topics): Vec<TopicName>,
            state_changelog_topics (with_state_changelog_topics): Vec<TopicInfo>,
            repartition_source_topics (with_repartition_source_topics): Vec<TopicInfo>,
        }
        struct Member {
            member_id (with_member_id): StrBytes,
            member_epoch (with_member_epoch): i32,
            instance_id (with_instance_id): Option<StrBytes>,
            rack_id (with_rack_id): Option<StrBytes>,
            client_id (with_client_id): StrBytes,
            client_host (with_client_host): StrBytes,
            topology_epoch (with_topology_epoch): i32,
            process_id (with_process_id): StrBytes,
            user_endpoint (with_user_endpoint): Option<Endpoint>,
            client_tags (with_client_tags): Vec<KeyValue>,
            task_offsets (with_task_offsets): Vec<TaskOffset>,
            task_end_offsets (with_task_end_offsets): Vec<TaskOffset>,
            assignment (with_assignment): Assignment,
            target_assignment (with_target_assignment): Assignment,
            is_classic (with_is_classic): bool,
        }
        struct Endpoint {
            host (with_host): StrBytes,
            port (with_port): u16,
        }
        struct TaskOffset {
            subtopology_id (with_subtopology_id): StrBytes,
            partition (with_partition): i32,
            offset (with_offset): i64,
        }
        struct Assignment {
            active_tasks (with_active_tasks): Vec<TaskIds>,
            standby_tasks (with_standby_tasks): Vec<TaskIds>,
            warmup_tasks (with_warmup_tasks): Vec<TaskIds>,
        }
        struct TaskIds {
            subtopology_id (with_subtopology_id): StrBytes,
            partitions (with_partitions): Vec<i32>,
        }
        struct KeyValue {
            key (with_key): StrBytes,
            value (with_value): StrBytes,
        }
        struct TopicInfo {
            name (with_name): TopicName,
            partitions (with_partitions): i32,
            replication_factor (with_replication_factor): i16,
            topic_configs (with_topic_configs): Vec<KeyValue>,
        }
        struct TopologyDescription {
            subtopologies (with_subtopologies): Vec<TopologyDescriptionSubtopology> [1..],
            global_stores (with_global_stores): Vec<TopologyDescriptionGlobalStore> [1..],
        }
        struct TopologyDescriptionSubtopology {
            subtopology_id (with_subtopology_id): StrBytes [1..],
            nodes (with_nodes): Vec<TopologyDescriptionNode> [1..],
        }
        struct TopologyDescriptionNode {
            name (with_name): StrBytes [1..],
            node_type (with_node_type): i8 [1..],
            source_topics (with_source_topics): Vec<TopicName> [1..],
            sink_topic (with_sink_topic): Option<TopicName> [1..],
            stores (with_stores): Vec<StrBytes> [1..],
            successors (with_successors): Vec<StrBytes> [1..],
        }
        struct TopologyDescriptionGlobalStore {
            source (with_source): TopologyDescriptionNode [1..],
            processor (with_processor): TopologyDescriptionNode [1..],
        }
    }
}

pub use describe_share_group_offsets_request::DescribeShareGroupOffsetsRequest;
pub mod describe_share_group_offsets_request {
    use super::*;
    crate::message_structs! {
        struct DescribeShareGroupOffsetsRequest {
            groups (with_groups): Vec<DescribeShareGroupOffsetsRequestGroup>,
        }
        struct DescribeShareGroupOffsetsRequestGroup {
            group_id (with_group_id): GroupId,
            topics (with_topics):
                Option<Vec<DescribeShareGroupOffsetsRequestTopic>> = Some(Default::default()),
        }
        struct DescribeShareGroupOffsetsRequestTopic {
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<i32>,
        }
    }
    impl DescribeShareGroupOffsetsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 1;
    }
}

pub use describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse;
pub mod describe_share_group_offsets_response {
    use super::*;
    crate::message_structs! {
        struct DescribeShareGroupOffsetsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            groups (with_groups): Vec<DescribeShareGroupOffsetsResponseGroup>,
        }
        struct DescribeShareGroupOffsetsResponseGroup {
            group_id (with_group_id): GroupId,
            topics (with_topics): Vec<DescribeShareGroupOffsetsResponseTopic>,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
        }
        struct DescribeShareGroupOffsetsResponseTopic {
            topic_name (with_topic_name): TopicName,
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<DescribeShareGroupOffsetsResponsePartition>,
        }
        struct DescribeShareGroupOffsetsResponsePartition {
            partition_index (with_partition_index): i32,
            start_offset (with_start_offset): i64,
            leader_epoch (with_leader_epoch): i32,
            lag (with_lag): i64 [1..] = -1,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
        }
    }
}

pub use alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
pub mod alter_share_group_offsets_request {
    use super::*;
    crate::message_structs! {
        struct AlterShareGroupOffsetsRequest {
            group_id (with_group_id): GroupId,
            topics (with_topics): Vec<AlterShareGroupOffsetsRequestTopic>,
        }
        struct AlterShareGroupOffsetsRequestTopic {
            topic_name (with_topic_name): TopicName,
            partitions (with_partitions): Vec<AlterShareGroupOffsetsRequestPartition>,
        }
        struct AlterShareGroupOffsetsRequestPartition {
            partition_index (with_partition_index): i32,
            start_offset (with_start_offset): i64,
        }
    }
    impl AlterShareGroupOffsetsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use alter_share_group_offsets_response::AlterShareGroupOffsetsResponse;
pub mod alter_share_group_offsets_response {
    use super::*;
    crate::message_structs! {
        struct AlterShareGroupOffsetsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            responses (with_responses): Vec<AlterShareGroupOffsetsResponseTopic>,
        }
        struct AlterShareGroupOffsetsResponseTopic {
            topic_name (with_topic_name): TopicName,
            topic_id (with_topic_id): Uuid,
            partitions (with_partitions): Vec<AlterShareGroupOffsetsResponsePartition>,
        }
        struct AlterShareGroupOffsetsResponsePartition {
            partition_index (with_partition_index): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
        }
    }
}

pub use delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
pub mod delete_share_group_offsets_request {
    use super::*;
    crate::message_structs! {
        struct DeleteShareGroupOffsetsRequest {
            group_id (with_group_id): GroupId,
            topics (with_topics): Vec<DeleteShareGroupOffsetsRequestTopic>,
        }
        struct DeleteShareGroupOffsetsRequestTopic {
            topic_name (with_topic_name): TopicName,
        }
    }
    impl DeleteShareGroupOffsetsRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse;
pub mod delete_share_group_offsets_response {
    use super::*;
    crate::message_structs! {
        struct DeleteShareGroupOffsetsResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
            responses (with_responses): Vec<DeleteShareGroupOffsetsResponseTopic>,
        }
        struct DeleteShareGroupOffsetsResponseTopic {
            topic_name (with_topic_name): TopicName,
            topic_id (with_topic_id): Uuid,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes>,
        }
    }
}

pub use unregister_controller_request::UnregisterControllerRequest;
pub mod unregister_controller_request {
    crate::message_structs! {
        struct UnregisterControllerRequest {
            controller_id (with_controller_id): i32,
        }
    }
    impl UnregisterControllerRequest {
        pub const FLEXIBLE_SINCE: i16 = 0;
        pub const HIGHEST_VERSION: i16 = 0;
    }
}

pub use unregister_controller_response::UnregisterControllerResponse;
pub mod unregister_controller_response {
    use super::*;
    crate::message_structs! {
        struct UnregisterControllerResponse {
            throttle_time_ms (with_throttle_time_ms): i32,
            error_code (with_error_code): i16,
            error_message (with_error_message): Option<StrBytes> = Some(Default::default()),
        }
    }
}
