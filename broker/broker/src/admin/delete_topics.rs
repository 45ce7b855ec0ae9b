//! DeleteTopics (`AdminZkClient.deleteTopic`): marks topics for deletion. The controller then
//! deletes them.

use kafka_wire::error;
use kafka_wire::messages as m;
use m::delete_topics_request::DeleteTopicState;
use m::delete_topics_response::DeletableTopicResult;
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};

use super::admin_request::{
    AdminRequest, Operation, OperationResult, RequestContext, done, error_and_message, failed,
    write_znode, zk_failed,
};
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{create, exists};
use crate::zk::{ZkCall, znode};

/// Up to version 5, the request identifies topics by name. Later versions use names or ids
/// (KIP-516).
pub fn topics_to_delete(request: &m::DeleteTopicsRequest) -> Vec<DeleteTopicState> {
    let named = |name: &m::TopicName| DeleteTopicState::default().with_name(Some(name.clone()));
    request.topic_names.iter().map(named).chain(request.topics.iter().cloned()).collect()
}

pub fn delete_topics(
    body: &m::DeleteTopicsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let mut topics = topics_to_delete(body);
    let is_ambiguous = topics.iter().any(|topic| topic.name.is_some() && !topic.topic_id.is_nil());
    for topic in topics.iter_mut().filter(|topic| topic.name.is_none()) {
        topic.name = context.metadata_cache.topic_name(topic.topic_id).cloned();
    }
    let name_of = |topic: &DeleteTopicState| topic.name.as_ref().map(|name| name.to_string());
    topics.sort_by_cached_key(name_of);
    topics.dedup();
    let operation = |name: Option<String>| {
        let code = if !context.is_controller {
            error::NOT_CONTROLLER
        } else if !context.config.delete_topics {
            // Since version 3, there is a specific error for disabled topic deletion (KAFKA-5975).
            if context.version < 3 {
                error::INVALID_REQUEST
            } else {
                error::TOPIC_DELETION_DISABLED
            }
        } else if is_ambiguous {
            error::INVALID_REQUEST
        } else {
            match name {
                None => error::UNKNOWN_TOPIC_ID,
                Some(name) if context.metadata_cache.topics.contains_key(name.as_str()) => {
                    return delete_topic(name);
                }
                Some(_) => error::UNKNOWN_TOPIC_OR_PARTITION,
            }
        };
        ZkCall::Done(Err(code.into()))
    };
    let names = topics.iter().map(name_of);
    AdminRequest {
        operations: names.map(|name| (name.clone().unwrap_or_default(), operation(name))).collect(),
        timeout_ms: Some(body.timeout_ms),
        respond: Box::new(|results, _, _| {
            let responses = topics.into_iter().zip(results).map(|(topic, (_, result))| {
                DeletableTopicResult::default()
                    .with_name(topic.name)
                    .with_topic_id(topic.topic_id)
                    .with_error_code(error_and_message(&result).0)
            });
            m::DeleteTopicsResponse::default().with_responses(responses.collect()).into()
        }),
    }
}

fn delete_topic(name: String) -> Operation {
    ZkCall::request(exists(znode::topic_path(&name), false), move |reply, _| match reply {
        Ok(_) => write_znode(create(znode::delete_path(&name), None), |reply| match reply {
            // Several clients may request the same deletion.
            Ok(()) | Err(ErrorCode(NODE_EXISTS)) => done(OperationResult::Done),
            Err(error) => zk_failed(error),
        }),
        Err(ErrorCode(NO_NODE)) => {
            let message = format!("Topic `{name}` to delete does not exist");
            failed(error::UNKNOWN_TOPIC_OR_PARTITION, message)
        }
        Err(error) => zk_failed(error),
    })
}
