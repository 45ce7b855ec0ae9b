//! DeleteTopics (`AdminZkClient.deleteTopic`): marks topics for deletion. The controller then
//! deletes them.

use kafka_wire::error;
use kafka_wire::messages as m;
use m::delete_topics_response::DeletableTopicResult;
use machine::SortedSet;
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};

use super::admin_request::{
    AdminRequest, Operation, OperationResult, RequestContext, done, error_and_message, failed,
    write_znode, zk_failed,
};
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{create, exists};
use crate::zk::{ZkCall, znode};

pub fn delete_topics(
    body: &m::DeleteTopicsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let names: SortedSet<_> = body.topic_names.iter().map(|topic| topic.as_str()).collect();
    let operation = |name: &str| {
        let code = if !context.is_controller {
            error::NOT_CONTROLLER
        } else if !context.config.delete_topics {
            // Version 3 has a specific error for this (KAFKA-5975).
            if context.version < 3 {
                error::INVALID_REQUEST
            } else {
                error::TOPIC_DELETION_DISABLED
            }
        } else if !context.metadata_cache.topics.contains_key(name) {
            error::UNKNOWN_TOPIC_OR_PARTITION
        } else {
            return delete_topic(name.to_owned());
        };
        ZkCall::Done(Err(code.into()))
    };
    AdminRequest {
        operations: names.into_iter().map(|name| (name.to_owned(), operation(name))).collect(),
        timeout_ms: Some(body.timeout_ms),
        respond: Box::new(|results, _, _| {
            let responses = results.into_iter().map(|(name, result)| {
                DeletableTopicResult::default()
                    .with_name(Some(m::TopicName(name.into())))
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
