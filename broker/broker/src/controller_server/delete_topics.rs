//! DeleteTopics on the active controller, by name or by id (`ControllerApis.deleteTopics`).

use std::collections::BTreeMap;

use kafka_wire::id::Uuid;
use kafka_wire::messages as m;
use kafka_wire::{ApiError, error};
use kraft::controller::{MetadataWriter, topic_control};
use m::delete_topics_response::DeletableTopicResult;

use crate::admin::{error_and_message, topics_to_delete};

/// If `metadata` is an error, every topic fails with that error.
pub fn delete_topics(
    request: &m::DeleteTopicsRequest,
    mut metadata: Result<&mut MetadataWriter, ApiError>,
) -> m::DeleteTopicsResponse {
    let topics = topics_to_delete(request);
    let mut counts: BTreeMap<(Option<&str>, Uuid), usize> = BTreeMap::new();
    for topic in &topics {
        *counts
            .entry((topic.name.as_ref().map(|name| name.as_str()), topic.topic_id))
            .or_default() += 1;
    }
    let mut response = m::DeleteTopicsResponse::default();
    for topic in &topics {
        let name = topic.name.as_ref().map(|name| name.as_str());
        let Some(count) = counts.remove(&(name, topic.topic_id)) else { continue };
        let outcome = match &mut metadata {
            Ok(metadata) => delete_topic(metadata, name, topic.topic_id, count > 1),
            Err(error) => Err(error.clone()),
        };
        let mut result = DeletableTopicResult::default();
        (result.error_code, result.error_message) = error_and_message(&outcome);
        (result.name, result.topic_id) = match outcome {
            Ok((name, id)) => (Some(m::TopicName(name.into())), id),
            Err(_) => (topic.name.clone(), topic.topic_id),
        };
        response.responses.push(result);
    }
    response
}

/// Returns the deleted topic's name and id.
fn delete_topic(
    metadata: &mut MetadataWriter,
    name: Option<&str>,
    id: Uuid,
    is_duplicate: bool,
) -> Result<(String, Uuid), ApiError> {
    let invalid = |message| Err(ApiError::new(error::INVALID_REQUEST, message));
    let name = match (name, id.is_nil()) {
        (None, true) => return invalid("Neither topic name nor id were specified."),
        (Some(_), false) => return invalid("You may not specify both topic name and topic id."),
        (Some(_), true) if is_duplicate => return invalid("Duplicate topic name."),
        (None, false) if is_duplicate => return invalid("Duplicate topic id."),
        (Some(name), true) => name.to_owned(),
        (None, false) => {
            metadata.image().topic_name(id).ok_or(error::UNKNOWN_TOPIC_ID)?.to_string()
        }
    };
    let id = topic_control::delete_topic(metadata, &name)?;
    Ok((name, id))
}
