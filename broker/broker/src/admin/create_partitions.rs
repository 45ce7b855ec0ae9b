//! CreatePartitions (`AdminManager.createPartitions`).

use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{ApiError, error};
use m::create_partitions_response::CreatePartitionsTopicResult;
use machine::{SortedMap, defect};
use zookeeper::error_code::{BAD_VERSION, NO_NODE};

use super::admin_request::{
    AdminRequest, Operation, OperationResult, RequestContext, controller_operations, done,
    error_and_message, failed, registered_brokers, write_znode, zk_failed,
};
use super::replica_assignment::{
    AssignmentStart, BrokerMetadata, RackAwareMode, ReplicaAssignment, assign_replicas_to_brokers,
    format_broker_ids, has_duplicates,
};
use crate::event::BrokerEvent;
use crate::mechanism::PartitionIncrease;
use crate::topic_names;
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{data_and_stat, exists, get_children, get_data, set_data};
use crate::zk::{ZkCall, znode};

pub fn create_partitions(
    body: &m::CreatePartitionsRequest,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    let validate_only = body.validate_only;
    let operations = controller_operations(
        &body.topics,
        |topic| topic.name.as_str(),
        "Duplicate topic in request.",
        context,
        |topic, context| {
            let assignments = topic.assignments.as_ref();
            let mechanisms = &context.config.mechanisms;
            let mut new = NewPartitions {
                topic: topic.name.to_string(),
                total_count: topic.count,
                assignments: assignments.map(|all| {
                    all.iter().map(|assignment| assignment.broker_ids.clone()).collect()
                }),
                validate_only,
                release: context.config.release,
                is_conditional: mechanisms.partition_increase == PartitionIncrease::Conditional,
            };
            defect!(context.cx, AddsOnePartitionTooMany => {
                new.total_count = topic.count.saturating_add(1);
            });
            Ok(new.create())
        },
    );
    AdminRequest {
        operations,
        timeout_ms: (!validate_only).then_some(body.timeout_ms),
        respond: Box::new(|results, _, _| {
            let results = results.into_iter().map(|(name, result)| {
                let (code, message) = error_and_message(&result);
                CreatePartitionsTopicResult::default()
                    .with_name(m::TopicName(name.into()))
                    .with_error_code(code)
                    .with_error_message(message)
            });
            m::CreatePartitionsResponse::default().with_results(results.collect()).into()
        }),
    }
}

struct NewPartitions {
    topic: String,
    total_count: i32,
    assignments: Option<Vec<Vec<BrokerId>>>,
    validate_only: bool,
    release: &'static KafkaRelease,
    /// [`PartitionIncrease::Conditional`]
    is_conditional: bool,
}

impl NewPartitions {
    fn create(self) -> Operation {
        if let Some(message) = topic_names::topic_name_error(&self.topic) {
            return failed(error::INVALID_TOPIC_EXCEPTION, message);
        }
        let deletion = exists(znode::delete_path(&self.topic), false);
        ZkCall::request(deletion, |reply, _| match reply {
            Ok(_) => failed(error::INVALID_TOPIC_EXCEPTION, "The topic is queued for deletion."),
            Err(ErrorCode(NO_NODE)) => self.read_topic(None),
            Err(error) => zk_failed(error),
        })
    }

    /// `written` is the assignment from the previous write attempt, which may have lost a race with
    /// another request.
    fn read_topic(self, written: Option<ReplicaAssignment>) -> Operation {
        ZkCall::request(get_children(znode::BROKER_IDS, false), |reply, context| {
            if let Err(error) = reply {
                return zk_failed(error);
            }
            let brokers = registered_brokers(&reply, context.metadata_cache);
            let topic = get_data(znode::topic_path(&self.topic), false);
            ZkCall::request(topic, move |reply, context| {
                if let Err(error) = reply
                    && error != ErrorCode(NO_NODE)
                {
                    return zk_failed(error);
                }
                let found = data_and_stat(&reply);
                let version = if self.is_conditional {
                    found.map_or(-1, |(_, stat)| stat.version)
                } else {
                    -1
                };
                let existing = found.and_then(|(json, _)| znode::topic_from_json(json));
                let mut existing = existing.unwrap_or_default();
                if let Some(written) = written.filter(|written| *written == existing) {
                    // The previous write succeeded, but its reply was lost.
                    return done(OperationResult::Partitions(written, SortedMap::new()));
                }
                if existing.is_empty() {
                    let message = format!("The topic '{}' does not exist.", self.topic);
                    return failed(error::UNKNOWN_TOPIC_OR_PARTITION, message);
                }
                match self.assign(&brokers, &existing) {
                    Ok(mut new) => {
                        if !self.is_conditional && !self.validate_only {
                            context.cx.emit(BrokerEvent::AddsPartitionsUnconditionally {
                                topic: self.topic.as_str().into(),
                                read: existing.values().cloned().collect(),
                                total: self.total_count.unsigned_abs(),
                            });
                        }
                        defect!(context.cx, AddsPartitionsWithOneReplica => {
                            new.values_mut().for_each(|replicas| replicas.truncate(1));
                        });
                        defect!(context.cx, ReassignsExistingPartitions => {
                            existing.values_mut().for_each(|replicas| replicas.rotate_left(1));
                        });
                        self.write(existing, new, found.map_or(&[], |(json, _)| json), version)
                    }
                    Err(error) => ZkCall::Done(Err(error)),
                }
            })
        })
    }

    fn assign(
        &self,
        brokers: &[BrokerMetadata],
        existing: &ReplicaAssignment,
    ) -> Result<ReplicaAssignment, ApiError> {
        let count = existing.len() as i64;
        let wanted = i64::from(self.total_count);
        if wanted <= count {
            let message = if wanted < count {
                format!(
                    "Topic currently has {count} partitions, which is higher than the requested \
                     {wanted}."
                )
            } else {
                format!("Topic already has {count} partitions.")
            };
            return Err(ApiError::new(error::INVALID_PARTITIONS, message));
        }
        let Some(first) = existing.get(&0).filter(|replicas| !replicas.is_empty()) else {
            let message = format!(
                "Unexpected existing replica assignment for topic '{}', partition id 0 is missing.",
                self.topic
            );
            return Err(ApiError::new(error::UNKNOWN_SERVER_ERROR, message));
        };
        let next = i32::try_from(count).expect("the count is less than the total partition count");
        if let Some(assignments) = &self.assignments {
            return self.check_assignments(assignments, next, first.len(), brokers);
        }
        // Continue the assignment from the broker that has the first replica of partition 0.
        let start = brokers.iter().position(|broker| broker.id >= first[0]).unwrap_or(0) as u32;
        let start = AssignmentStart {
            start_index: start,
            next_replica_shift: start,
            start_partition_id: next,
        };
        let factor = i32::try_from(first.len()).unwrap_or(i32::MAX);
        let new = self.total_count - next;
        assign_replicas_to_brokers(brokers, new, factor, start, RackAwareMode::Enforced)
    }

    fn check_assignments(
        &self,
        assignments: &[Vec<BrokerId>],
        next: i32,
        factor: usize,
        brokers: &[BrokerMetadata],
    ) -> Result<ReplicaAssignment, ApiError> {
        let invalid = |message| Err(ApiError::new(error::INVALID_REPLICA_ASSIGNMENT, message));
        let is_unknown = |id: &BrokerId| !brokers.iter().any(|broker| broker.id == *id);
        let mut unknown: Vec<_> =
            assignments.iter().flatten().copied().filter(is_unknown).collect();
        unknown.dedup();
        if !unknown.is_empty() {
            let unknown = format_broker_ids(&unknown);
            return invalid(format!("Unknown broker(s) in replica assignment: {unknown}."));
        }
        let increment = self.total_count - next;
        let provided = assignments.len();
        if provided as i64 != i64::from(increment) {
            return invalid(format!(
                "Increasing the number of partitions by {increment} but {provided} assignments \
                 provided."
            ));
        }
        let new: ReplicaAssignment = (next..).zip(assignments.iter().cloned()).collect();
        for (partition, replicas) in &new {
            if replicas.is_empty() {
                return invalid(format!(
                    "Cannot have replication factor of 0 for partition id {partition}."
                ));
            } else if has_duplicates(replicas) {
                let replicas = format_broker_ids(replicas);
                return invalid(format!(
                    "Duplicate brokers not allowed in replica assignment: {replicas} for \
                     partition id {partition}."
                ));
            } else if replicas.len() != factor {
                return invalid(format!(
                    "Inconsistent replication factor between partitions, partition 0 has {factor} \
                     while partitions [{partition}] have replication factors [{}], respectively.",
                    replicas.len()
                ));
            }
        }
        Ok(new)
    }

    fn write(
        self,
        existing: ReplicaAssignment,
        new: ReplicaAssignment,
        old_json: &[u8],
        version: i32,
    ) -> Operation {
        let mut all = existing;
        all.extend(new);
        let id = znode::topic_id_from_json(old_json);
        let ongoing = znode::reassignments_from_json(old_json);
        let json = znode::reassigning_topic_json(id, &all, &ongoing, self.release);
        if self.validate_only {
            return done(OperationResult::Partitions(all, SortedMap::new()));
        }
        let write = set_data(znode::topic_path(&self.topic), json, version);
        write_znode(write, move |reply| match reply {
            Ok(()) => done(OperationResult::Partitions(all, SortedMap::new())),
            Err(ErrorCode(BAD_VERSION)) => self.read_topic(Some(all)),
            Err(error) => zk_failed(error),
        })
    }
}
