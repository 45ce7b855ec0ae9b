//! Translates requests into controller operations, and their results into responses
//! (`ControllerApis`). On a standby controller, every operation fails with NOT_CONTROLLER.

use std::collections::BTreeSet;

use kafka_wire::id::{BrokerEpoch, BrokerId, Offset, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::{ApiError, Request, Response, error};
use kraft::controller::{
    ControllerEvent, MetadataWriter, QuorumController, allocate_producer_ids, register_controller,
    replication_control_manager as replication_control, topic_control, unregister_controller,
};
use m::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use m::create_partitions_response::CreatePartitionsTopicResult;
use m::create_topics_request::CreatableTopic;
use m::create_topics_response::CreatableTopicResult;
use m::elect_leaders_response::{PartitionResult, ReplicaElectionResult};

use super::alter_configs::alter_resource;
use super::delete_topics::delete_topics;
use super::update_features::update_features;
use crate::admin::{
    ConfigChanges, ConfigHelper, created_topic_configs, error_and_message, requested_config,
};
use crate::config::{DynamicBrokerConfig, KafkaConfig};
use crate::event::{BrokerContext, BrokerEvent};
use crate::wire_lists::{group_by_topic, reassignments_response};

/// `ElectionType`
const UNCLEAN_ELECTION: i8 = 1;

/// Handles one request.
pub struct ControllerApis<'a> {
    pub config: &'a KafkaConfig,
    /// `None` on a standby controller.
    pub controller: Option<&'a mut QuorumController>,
    /// The offset of the next record.
    pub next_offset: Offset,
    /// The `kraft.version` level, which only the Raft layer tracks.
    pub kraft_version: i16,
}

impl ControllerApis<'_> {
    /// Returns `None` for an API that is not simulated.
    pub fn handle(mut self, request: &Request, cx: &mut BrokerContext<'_>) -> Option<Response> {
        // Evaluates to the operation's response, or on failure to a response with only the error
        // code set.
        macro_rules! or_error {
            ($response:ident, $result:expr) => {
                match $result {
                    Ok(response) => Response::from(response),
                    Err(ApiError { code, .. }) => {
                        m::$response::default().with_error_code(code).into()
                    }
                }
            };
        }
        // Like `or_error!`, but also sets the error message.
        macro_rules! or_message {
            ($response:ident, $result:expr) => {
                match $result {
                    Ok(response) => Response::from(response),
                    Err(ApiError { code, message }) => m::$response::default()
                        .with_error_code(code)
                        .with_error_message(message.map(Into::into))
                        .into(),
                }
            };
        }
        Some(match request {
            Request::BrokerRegistration(body) => {
                or_error!(BrokerRegistrationResponse, self.register_broker(body, cx))
            }
            Request::BrokerHeartbeat(body) => {
                or_error!(BrokerHeartbeatResponse, self.broker_heartbeat(body, cx))
            }
            Request::ControllerRegistration(body) => {
                let result = self.metadata().map(|metadata| register_controller(metadata, body));
                let (code, _) = error_and_message(&result);
                m::ControllerRegistrationResponse::default().with_error_code(code).into()
            }
            Request::AllocateProducerIds(body) => {
                let result =
                    self.metadata().and_then(|metadata| allocate_producer_ids(metadata, body));
                or_error!(AllocateProducerIdsResponse, result)
            }
            Request::AlterPartition(body) => {
                or_error!(AlterPartitionResponse, self.alter_partition(body, cx))
            }
            Request::AssignReplicasToDirs(body) => {
                or_error!(AssignReplicasToDirsResponse, self.assign_replicas_to_dirs(body))
            }
            Request::ElectLeaders(body) => {
                or_error!(ElectLeadersResponse, self.elect_leaders(body))
            }
            Request::AlterPartitionReassignments(body) => {
                or_error!(AlterPartitionReassignmentsResponse, self.alter_reassignments(body, cx))
            }
            Request::ListPartitionReassignments(body) => {
                or_error!(ListPartitionReassignmentsResponse, self.list_reassignments(body))
            }
            Request::CreateTopics(body) => self.create_topics(body, cx),
            Request::CreatePartitions(body) => self.create_partitions(body, cx),
            Request::DeleteTopics(body) => self.delete_topics(body),
            Request::AlterConfigs(body) => self.alter_configs(&body.into()),
            Request::IncrementalAlterConfigs(body) => self.alter_configs(&body.into()),
            Request::UpdateFeatures(body) => {
                or_message!(UpdateFeaturesResponse, self.update_features(body))
            }
            Request::UnregisterBroker(body) => {
                or_message!(UnregisterBrokerResponse, self.unregister_broker(body))
            }
            Request::UnregisterController(body) => {
                or_message!(UnregisterControllerResponse, self.unregister_controller(body))
            }
            _ => return None,
        })
    }

    fn active(&mut self) -> Result<&mut QuorumController, ApiError> {
        self.controller.as_deref_mut().ok_or(error::NOT_CONTROLLER.into())
    }

    fn metadata(&mut self) -> Result<&mut MetadataWriter, ApiError> {
        Ok(&mut self.active()?.metadata)
    }

    // -- broker requests

    fn register_broker(
        &mut self,
        body: &m::BrokerRegistrationRequest,
        cx: &BrokerContext<'_>,
    ) -> Result<m::BrokerRegistrationResponse, ApiError> {
        let next_offset = self.next_offset;
        let QuorumController { cluster_control, metadata, .. } = self.active()?;
        let epoch = cluster_control.register_broker(metadata, body, next_offset, cx.now())?;
        Ok(m::BrokerRegistrationResponse::default().with_broker_epoch(epoch.0))
    }

    fn broker_heartbeat(
        &mut self,
        body: &m::BrokerHeartbeatRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Result<m::BrokerHeartbeatResponse, ApiError> {
        let next_offset = self.next_offset;
        let QuorumController { cluster_control, metadata, .. } = self.active()?;
        let response = cluster_control.process_heartbeat(metadata, body, next_offset, cx.now())?;
        let broker = body.broker_id;
        let metadata_offset = Offset(body.current_metadata_offset);
        let renewed = ControllerEvent::SessionRenewed { broker, metadata_offset };
        cx.emit(BrokerEvent::Controller(renewed));
        Ok(response)
    }

    fn alter_partition(
        &mut self,
        body: &m::AlterPartitionRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Result<m::AlterPartitionResponse, ApiError> {
        use m::alter_partition_response::{PartitionData, TopicData};
        let metadata = self.metadata()?;
        let sender = body.broker_id;
        metadata.check_broker_epoch(sender, BrokerEpoch(body.broker_epoch))?;
        let mut response = m::AlterPartitionResponse::default();
        for topic in &body.topics {
            let name = match topic.topic_name.as_str() {
                "" => metadata.image().topic_name(topic.topic_id).cloned(),
                before_version_2 => Some(before_version_2.into()),
            };
            let partitions = topic.partitions.iter().map(|request| {
                let result = PartitionData::default().with_partition_index(request.partition_index);
                let Some(topic) = name.clone() else {
                    return result.with_error_code(error::UNKNOWN_TOPIC_ID);
                };
                let name = TopicPartition::new(topic, request.partition_index);
                match replication_control::alter_partition(metadata, sender, &name, request) {
                    Ok(partition) => {
                        cx.emit(BrokerEvent::Controller(ControllerEvent::IsrAccepted {
                            partition: name,
                            partition_epoch: request.partition_epoch,
                        }));
                        result
                            .with_leader_id(body.broker_id)
                            .with_leader_epoch(partition.leader_epoch.0)
                            .with_isr(partition.isr.clone())
                            .with_leader_recovery_state(partition.leader_recovery_state)
                            .with_partition_epoch(partition.partition_epoch)
                    }
                    Err(error) => result.with_error_code(error.code),
                }
            });
            let result = TopicData::default().with_topic_id(topic.topic_id);
            let result = result.with_topic_name(topic.topic_name.clone());
            response.topics.push(result.with_partitions(partitions.collect()));
        }
        Ok(response)
    }

    fn assign_replicas_to_dirs(
        &mut self,
        body: &m::AssignReplicasToDirsRequest,
    ) -> Result<m::AssignReplicasToDirsResponse, ApiError> {
        use m::assign_replicas_to_dirs_response::{DirectoryData, PartitionData, TopicData};
        use replication_control::assign_replica_to_directory;
        let metadata = self.metadata()?;
        let sender = body.broker_id;
        metadata.check_broker_epoch(sender, BrokerEpoch(body.broker_epoch))?;
        let mut response = m::AssignReplicasToDirsResponse::default();
        for directory in &body.directories {
            let mut results = DirectoryData::default().with_id(directory.id);
            for topic in &directory.topics {
                let name = metadata.image().topic_name(topic.topic_id).cloned();
                let partitions = topic.partitions.iter().map(|request| {
                    let number = request.partition_index;
                    let name = name.clone().map(|topic| TopicPartition::new(topic, number));
                    let outcome = name.ok_or(error::UNKNOWN_TOPIC_ID.into()).and_then(|name| {
                        assign_replica_to_directory(metadata, sender, &name, directory.id)
                    });
                    let (code, _) = error_and_message(&outcome);
                    PartitionData::default().with_partition_index(number).with_error_code(code)
                });
                let result = TopicData::default().with_topic_id(topic.topic_id);
                results.topics.push(result.with_partitions(partitions.collect()));
            }
            response.directories.push(results);
        }
        Ok(response)
    }

    // -- partition admin requests

    fn elect_leaders(
        &mut self,
        body: &m::ElectLeadersRequest,
    ) -> Result<m::ElectLeadersResponse, ApiError> {
        let metadata = self.metadata()?;
        let is_unclean = body.election_type == UNCLEAN_ELECTION;
        let mut partitions = Vec::new();
        for topic in body.topic_partitions.iter().flatten() {
            let first = TopicPartition::new(topic.topic.as_str(), 0);
            let numbers = topic.partitions.iter();
            partitions
                .extend(numbers.map(|&partition| TopicPartition { partition, ..first.clone() }));
        }
        if body.topic_partitions.is_none() {
            partitions = replication_control::partitions_where(metadata, &|partition| {
                replication_control::needs_election(partition, is_unclean)
            });
        }
        let results = partitions.into_iter().map(|name| {
            let mut result = PartitionResult::default().with_partition_id(name.partition);
            (result.error_code, result.error_message) =
                error_and_message(&replication_control::elect_leader(metadata, &name, is_unclean));
            (name, result)
        });
        let topics = group_by_topic(results).map(|(topic, results)| {
            ReplicaElectionResult::default().with_topic(topic).with_partition_result(results)
        });
        Ok(m::ElectLeadersResponse::default().with_replica_election_results(topics.collect()))
    }

    fn alter_reassignments(
        &mut self,
        body: &m::AlterPartitionReassignmentsRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Result<m::AlterPartitionReassignmentsResponse, ApiError> {
        let metadata = self.metadata()?;
        let mut response = m::AlterPartitionReassignmentsResponse::default();
        for topic in &body.topics {
            let mut results = ReassignableTopicResponse::default().with_name(topic.name.clone());
            let mut name = TopicPartition::new(topic.name.as_str(), 0);
            for partition in &topic.partitions {
                name.partition = partition.partition_index;
                let outcome = match &partition.replicas {
                    Some(ids) => {
                        let is_allowed = if body.allow_replication_factor_change {
                            Ok(())
                        } else {
                            replication_control::check_replication_factor(metadata, &name, ids)
                        };
                        let outcome = is_allowed.and_then(|()| {
                            replication_control::reassign_partition(metadata, &name, ids)
                        });
                        outcome.map(|is_contradicted| {
                            let partition = name.clone();
                            let event = ControllerEvent::ReassignmentAccepted {
                                partition,
                                target: ids[..].into(),
                                is_contradicted,
                            };
                            cx.emit(BrokerEvent::Controller(event));
                        })
                    }
                    None => replication_control::cancel_reassignment(metadata, &name),
                };
                let mut result = ReassignablePartitionResponse::default();
                (result.error_code, result.error_message) = error_and_message(&outcome);
                results.partitions.push(result.with_partition_index(name.partition));
            }
            response.responses.push(results);
        }
        Ok(response.with_error_message(None))
    }

    fn list_reassignments(
        &mut self,
        body: &m::ListPartitionReassignmentsRequest,
    ) -> Result<m::ListPartitionReassignmentsResponse, ApiError> {
        let ongoing = self
            .metadata()?
            .image()
            .partitions()
            .filter(|(_, partition)| partition.is_reassigning());
        let ongoing = ongoing.map(|(topic, partition)| {
            let lists =
                [&partition.replicas, &partition.adding_replicas, &partition.removing_replicas];
            (TopicPartition::new(topic.clone(), partition.partition_id), lists.map(Vec::as_slice))
        });
        Ok(reassignments_response(body, ongoing.collect()))
    }

    // -- topic admin requests

    fn create_topics(
        &mut self,
        body: &m::CreateTopicsRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Response {
        let mut response = m::CreateTopicsResponse::default();
        let fits = self
            .metadata()
            .and_then(|metadata| topic_control::check_total_partitions(metadata, &body.topics));
        for (index, is_unique) in
            distinct_names(body.topics.iter().map(|topic| &topic.name).collect())
        {
            let topic = &body.topics[index];
            let outcome = is_unique
                .and(fits.clone())
                .and_then(|()| self.create_topic(topic, body.validate_only, cx));
            let (code, message) = error_and_message(&outcome);
            let result = outcome.unwrap_or_default().with_name(topic.name.clone());
            response.topics.push(result.with_error_code(code).with_error_message(message));
        }
        response.into()
    }

    fn create_topic(
        &mut self,
        topic: &CreatableTopic,
        validate_only: bool,
        cx: &mut BrokerContext<'_>,
    ) -> Result<CreatableTopicResult, ApiError> {
        let config = self.config;
        let metadata = self.metadata()?;
        let assignment = topic_control::assign_topic(metadata, topic, cx.rng("assignment"))?;
        let overrides = requested_config(topic, config)?;
        let dynamic = &DynamicBrokerConfig::from_image(metadata.image(), config.id);
        let id = Uuid::random(cx.rng("topic id"));
        let result = CreatableTopicResult::default()
            .with_topic_id(id)
            .with_num_partitions(assignment.len() as i32)
            .with_replication_factor(assignment[0].len() as i16)
            .with_configs(Some(created_topic_configs(
                &overrides,
                ConfigHelper { config, dynamic },
            )));
        if !validate_only {
            topic_control::create_topic(metadata, &topic.name, id, &overrides, assignment);
        }
        Ok(result)
    }

    fn create_partitions(
        &mut self,
        body: &m::CreatePartitionsRequest,
        cx: &mut BrokerContext<'_>,
    ) -> Response {
        let mut response = m::CreatePartitionsResponse::default();
        for (index, is_unique) in
            distinct_names(body.topics.iter().map(|topic| &topic.name).collect())
        {
            let topic = &body.topics[index];
            let outcome = is_unique.and(self.metadata()).and_then(|metadata| {
                let new = topic_control::assign_partitions(metadata, topic, cx.rng("assignment"))?;
                if !body.validate_only {
                    topic_control::create_partitions(metadata, &topic.name, new);
                }
                Ok(())
            });
            let mut result = CreatePartitionsTopicResult::default().with_name(topic.name.clone());
            (result.error_code, result.error_message) = error_and_message(&outcome);
            response.results.push(result);
        }
        response.into()
    }

    fn delete_topics(&mut self, body: &m::DeleteTopicsRequest) -> Response {
        let metadata = if self.config.delete_topics {
            self.metadata()
        } else {
            Err(error::TOPIC_DELETION_DISABLED.into())
        };
        delete_topics(body, metadata).into()
    }

    // -- cluster admin requests

    fn alter_configs(&mut self, request: &ConfigChanges) -> Response {
        let config = self.config;
        let resources = request.resources.iter();
        request.response(
            resources.map(|resource| alter_resource(self.metadata()?, resource, request, config)),
        )
    }

    fn update_features(
        &mut self,
        body: &m::UpdateFeaturesRequest,
    ) -> Result<m::UpdateFeaturesResponse, ApiError> {
        let kraft_version = self.kraft_version;
        let release = self.config.release;
        update_features(self.metadata()?, body, kraft_version, release)
    }

    fn unregister_broker(
        &mut self,
        body: &m::UnregisterBrokerRequest,
    ) -> Result<m::UnregisterBrokerResponse, ApiError> {
        let QuorumController { cluster_control, metadata, .. } = self.active()?;
        cluster_control.unregister_broker(metadata, body.broker_id)?;
        Ok(m::UnregisterBrokerResponse::default())
    }

    fn unregister_controller(
        &mut self,
        body: &m::UnregisterControllerRequest,
    ) -> Result<m::UnregisterControllerResponse, ApiError> {
        unregister_controller(self.metadata()?, BrokerId(body.controller_id))?;
        Ok(m::UnregisterControllerResponse::default())
    }
}

/// The first index of each name, with an error if the name is duplicated.
fn distinct_names(names: Vec<&m::TopicName>) -> Vec<(usize, Result<(), ApiError>)> {
    let mut seen = BTreeSet::new();
    let mut duplicates = BTreeSet::new();
    let mut first = Vec::new();
    for (index, name) in names.iter().enumerate() {
        if seen.insert(name.as_str()) {
            first.push(index);
        } else {
            duplicates.insert(name.as_str());
        }
    }
    let result = |index: usize| {
        if duplicates.contains(names[index].as_str()) {
            (index, Err(ApiError::new(error::INVALID_REQUEST, "Duplicate topic name.")))
        } else {
            (index, Ok(()))
        }
    };
    first.into_iter().map(result).collect()
}
