//! DescribeTransactions and ListTransactions (KIP-664), which operators use to find hanging
//! transactions.

use kafka_wire::error;
use kafka_wire::id::TransactionResult::{Abort, Commit};
use kafka_wire::messages as m;
use m::{describe_transactions_response, list_transactions_response};

use super::transaction_log::STATES;
use super::transaction_metadata::TransactionMetadata;
use crate::coordinator::internal_topic::name_pattern;
use crate::event::TransactionState;
use crate::wire_lists::group_by_topic;

fn state_name(state: TransactionState) -> &'static str {
    match state {
        TransactionState::Empty => "Empty",
        TransactionState::Ongoing => "Ongoing",
        TransactionState::Prepare(Commit) => "PrepareCommit",
        TransactionState::Prepare(Abort) => "PrepareAbort",
        TransactionState::Complete(Commit) => "CompleteCommit",
        TransactionState::Complete(Abort) => "CompleteAbort",
    }
}

pub fn describe_transaction(
    id: &m::TransactionalId,
    found: Result<&TransactionMetadata, i16>,
) -> describe_transactions_response::TransactionState {
    use describe_transactions_response::{TopicData, TransactionState};
    let described = TransactionState::default().with_transactional_id(id.clone());
    let known = match found {
        Ok(known) => known,
        Err(code) => return described.with_error_code(code),
    };
    let topics = group_by_topic(known.partitions.iter().map(|name| (name.clone(), name.partition)));
    described
        .with_transaction_state(state_name(known.state).into())
        .with_transaction_timeout_ms(known.timeout_ms)
        .with_transaction_start_time_ms(known.started_at)
        .with_producer_id(known.producer.id.into())
        .with_producer_epoch(known.producer.epoch)
        .with_topics(topics.map(|(topic, partitions)| TopicData { topic, partitions }).collect())
}

/// `TransactionStateManager.listTransactionStates`. `now` is in milliseconds since the Unix epoch.
pub fn list_transactions<'a>(
    request: &m::ListTransactionsRequest,
    transactions: impl Iterator<Item = (&'a str, &'a TransactionMetadata)>,
    now: i64,
) -> m::ListTransactionsResponse {
    let mut response = m::ListTransactionsResponse::default();
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let Ok(pattern) = pattern.map(name_pattern).transpose() else {
        return response.with_error_code(error::INVALID_REGULAR_EXPRESSION);
    };
    let states = &request.state_filters;
    let producers = &request.producer_id_filters;
    let is_known = |name: &str| {
        STATES.map(state_name).contains(&name) || ["Dead", "PrepareEpochFence"].contains(&name)
    };
    response.unknown_state_filters =
        states.iter().filter(|state| !is_known(state)).cloned().collect();
    for (id, known) in transactions {
        let state = state_name(known.state);
        let producer_id = known.producer.id.into();
        if (states.is_empty() || states.iter().any(|wanted| wanted == state))
            && (producers.is_empty() || producers.contains(&producer_id))
            && (request.duration_filter < 0 || now - known.started_at > request.duration_filter)
            && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
        {
            response.transaction_states.push(list_transactions_response::TransactionState {
                transactional_id: m::TransactionalId(id.to_owned().into()),
                producer_id,
                transaction_state: state.into(),
            });
        }
    }
    response
}
