//! Describes a program's admin requests as the commands that the black-box checks know.

use history::{ProgramEvent, RequestId};
use kafka_client::Command;
use kafka_proxy::frames::TopicNames;
use kafka_wire::Request;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::create_topics_request::CreatableTopic;
use machine::SortedMap;

// `ConfigResource.Type`
pub const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// `AlterConfigOp.OpType.SET`
const SET: i8 = 0;
/// `ElectionType.UNCLEAN`
const UNCLEAN: i8 = 1;

/// Returns `None` if a topic cannot be identified.
pub fn events_of(
    id: RequestId,
    request: &Request,
    names: &TopicNames,
) -> Option<Vec<ProgramEvent>> {
    let mut events = Vec::new();
    match request {
        Request::Metadata(body) if body.allow_auto_topic_creation => {
            let topics = names.of_request(request).into_iter();
            events.extend(topics.map(|topic| ProgramEvent::TopicUsed(topic.to_owned())));
        }
        Request::DeleteRecords(body) => {
            for topic in &body.topics {
                for entry in &topic.partitions {
                    let partition = TopicPartition::new(topic.name.as_str(), entry.partition_index);
                    // -1 stands for the high watermark.
                    let before = if entry.offset < 0 { i64::MAX } else { entry.offset };
                    events.push(ProgramEvent::RecordsDeleted(id, partition, Offset(before)));
                }
            }
        }
        Request::AlterConfigs(body) if !body.validate_only => {
            for resource in &body.resources {
                let name = resource.resource_name.as_str();
                let config = config_of(resource.configs.iter().map(|new| (&new.name, &new.value)));
                events.extend(alteration(id, resource.resource_type, name, config));
                if resource.resource_type == TOPIC {
                    events.push(ProgramEvent::ConfigsReset(name.to_owned()));
                }
            }
        }
        Request::IncrementalAlterConfigs(body) if !body.validate_only => {
            for resource in &body.resources {
                let name = resource.resource_name.as_str();
                let config = config_of(resource.configs.iter().map(|new| (&new.name, &new.value)));
                events.extend(alteration(id, resource.resource_type, name, config));
                if resource.resource_type == TOPIC
                    && resource.configs.iter().any(|new| new.config_operation != SET)
                {
                    events.push(ProgramEvent::ConfigsReset(name.to_owned()));
                }
            }
        }
        _ => {
            let commands = commands_of(request, names)?.into_iter();
            events.extend(commands.map(|command| ProgramEvent::CommandSent(id, command.into())));
        }
    }
    Some(events)
}

fn commands_of(request: &Request, names: &TopicNames) -> Option<Vec<Command>> {
    let mut commands = Vec::new();
    match request {
        Request::CreateTopics(body) if !body.validate_only => {
            commands.extend(body.topics.iter().map(creation));
        }
        Request::DeleteTopics(body) => {
            let topics = body.topics.iter().map(|topic| {
                names.resolve(topic.name.as_ref().map_or("", |name| name.as_str()), topic.topic_id)
            });
            for topic in topics.chain(body.topic_names.iter().map(|name| name.as_str())) {
                if topic.is_empty() {
                    return None;
                }
                commands.push(Command::DeleteTopic { topic: topic.to_owned() });
            }
        }
        Request::CreatePartitions(body) if !body.validate_only => {
            for entry in &body.topics {
                let topic = entry.name.as_str().to_owned();
                commands.push(Command::AddPartitions { topic, partitions: entry.count });
            }
        }
        Request::AlterPartitionReassignments(body) => {
            for topic in &body.topics {
                let targets = topic.partitions.iter().map(|target| {
                    (target.partition_index, target.replicas.as_deref().map(numbers))
                });
                commands.push(Command::ReassignPartitions {
                    topic: topic.name.as_str().to_owned(),
                    replicas: targets.collect(),
                    is_admin_client: true,
                    throttle: None,
                });
            }
        }
        Request::ElectLeaders(body) => {
            let mut named = Vec::new();
            for entry in body.topic_partitions.iter().flatten() {
                for number in &entry.partitions {
                    named.push(TopicPartition::new(entry.topic.as_str(), *number));
                }
            }
            commands.push(Command::ElectLeaders {
                partitions: body.topic_partitions.is_some().then_some(named),
                unclean: body.election_type == UNCLEAN,
            });
        }
        Request::DeleteGroups(body) => {
            for group in &body.groups_names {
                commands.push(Command::DeleteGroup { group: group.as_str().to_owned() });
            }
        }
        Request::OffsetDelete(body) => {
            commands.push(Command::DeleteGroup { group: body.group_id.as_str().to_owned() });
        }
        _ => {}
    }
    Some(commands)
}

fn creation(topic: &CreatableTopic) -> Command {
    let assignment =
        topic.assignments.iter().map(|entry| (entry.partition_index, numbers(&entry.broker_ids)));
    Command::CreateTopic {
        topic: topic.name.as_str().to_owned(),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignment: assignment.collect(),
        config: config_of(topic.configs.iter().map(|entry| (&entry.name, &entry.value))),
    }
}

fn alteration(
    id: RequestId,
    kind: i8,
    name: &str,
    config: SortedMap<String, String>,
) -> Option<ProgramEvent> {
    let command = match kind {
        TOPIC => Command::AlterConfig { topic: name.to_owned(), config },
        BROKER => Command::AlterBrokerConfig { broker: name.parse().ok().map(BrokerId), config },
        _ => return None,
    };
    Some(ProgramEvent::CommandSent(id, command.into()))
}

fn config_of<'a>(
    entries: impl Iterator<Item = (&'a StrBytes, &'a Option<StrBytes>)>,
) -> SortedMap<String, String> {
    let mut config = SortedMap::new();
    for (key, value) in entries {
        if let Some(value) = value {
            config.insert(key.as_str().to_owned(), value.as_str().to_owned());
        }
    }
    config
}

/// Whether brokers are asked to replace timestamps, by which records are identified.
pub fn sets_log_append_time(event: &ProgramEvent) -> bool {
    let ProgramEvent::CommandSent(_, command) = event else { return false };
    match &**command {
        Command::CreateTopic { config, .. }
        | Command::AlterConfig { config, .. }
        | Command::AlterBrokerConfig { config, .. } => {
            config.values().any(|value| value == "LogAppendTime")
        }
        _ => false,
    }
}

fn numbers(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|id| id.0).collect()
}
