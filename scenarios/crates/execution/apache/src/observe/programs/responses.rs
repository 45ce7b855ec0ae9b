//! Reads the results of a program's admin requests and offset commits.

use history::{ChangedResource, ProgramEvent, RequestId};
use kafka_proxy::frames::TopicNames;
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::messages::DeleteRecordsResponse;
use kafka_wire::{Response, error};

use super::admin::TOPIC;

pub fn events_of(id: RequestId, response: &Response, names: &TopicNames) -> Vec<ProgramEvent> {
    if let Response::DeleteRecords(body) = response {
        return deletion_bounds(id, body);
    }
    let successes = results(response, names).into_iter().filter(|(_, code)| *code == error::NONE);
    vec![ProgramEvent::Answered(id, successes.map(|(resource, _)| resource).collect())]
}

/// The resources in a response, each with its error code.
fn results(response: &Response, names: &TopicNames) -> Vec<(ChangedResource, i16)> {
    let topic = |name: &str| ChangedResource::Topic(name.to_owned());
    let partition =
        |name: &str, number| ChangedResource::Partition(TopicPartition::new(name, number));

    let mut results = Vec::new();
    match response {
        Response::CreateTopics(body) => {
            results.extend(body.topics.iter().map(|entry| (topic(&entry.name), entry.error_code)));
        }
        Response::CreatePartitions(body) => {
            results.extend(body.results.iter().map(|entry| (topic(&entry.name), entry.error_code)));
        }
        Response::DeleteTopics(body) => {
            for entry in &body.responses {
                let name = entry.name.as_ref().map_or("", |name| name.as_str());
                results.push((topic(names.resolve(name, entry.topic_id)), entry.error_code));
            }
        }
        Response::AlterConfigs(body) => {
            for entry in body.responses.iter().filter(|entry| entry.resource_type == TOPIC) {
                results.push((topic(&entry.resource_name), entry.error_code));
            }
        }
        Response::IncrementalAlterConfigs(body) => {
            for entry in body.responses.iter().filter(|entry| entry.resource_type == TOPIC) {
                results.push((topic(&entry.resource_name), entry.error_code));
            }
        }
        Response::AlterPartitionReassignments(body) if body.error_code == error::NONE => {
            for entry in &body.responses {
                for result in &entry.partitions {
                    results
                        .push((partition(&entry.name, result.partition_index), result.error_code));
                }
            }
        }
        Response::OffsetCommit(body) => {
            for entry in &body.topics {
                let name = names.resolve(&entry.name, entry.topic_id);
                for result in &entry.partitions {
                    results.push((partition(name, result.partition_index), result.error_code));
                }
            }
        }
        Response::DeleteGroups(body) => {
            for entry in &body.results {
                let group = ChangedResource::Group(entry.group_id.as_str().to_owned());
                results.push((group, entry.error_code));
            }
        }
        _ => {}
    }
    results
}

fn deletion_bounds(id: RequestId, response: &DeleteRecordsResponse) -> Vec<ProgramEvent> {
    let mut events = Vec::new();
    for topic in &response.topics {
        for entry in &topic.partitions {
            let before = match entry.error_code {
                error::NONE => Offset(entry.low_watermark),
                error::OFFSET_OUT_OF_RANGE
                | error::POLICY_VIOLATION
                | error::TOPIC_AUTHORIZATION_FAILED => Offset::ZERO,
                // Other errors can follow the deletion on the leader (`DelayedDeleteRecords`).
                _ => continue,
            };
            let partition = TopicPartition::new(topic.name.as_str(), entry.partition_index);
            events.push(ProgramEvent::RecordsDeleted(id, partition, before));
        }
    }
    events
}
