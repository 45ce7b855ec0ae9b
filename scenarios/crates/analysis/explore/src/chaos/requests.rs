//! Faults that affect individual requests, or that kill a client at one of its requests.

use kafka_client::GroupProtocol;
use kafka_proxy::errors;
use kafka_proxy::frames::{APIS_WITH_TOPICS, QUORUM_APIS};
use kafka_wire::{Api, error};
use machine::{Duration, Rng};
use scenario::RequestApi;
use scenario::build::{
    Request, Step, delay_response, drop_request, drop_response, kill, millis, request, return_error,
};
use scenario::client::{ClientEntry, ClientWorkload};
use scenario::selector::Selector;

use super::Swarm;

/// The maximum time for which a fault also affects subsequent requests.
const REPEAT_TIME_MAX: Duration = Duration::from_secs(5);

/// Generates a step that waits for a request from `client`, starting at `at`. Returns `None` for a
/// ZooKeeper client.
pub(super) fn step(
    client: &ClientEntry,
    at: Duration,
    lasts: Duration,
    rng: &mut Rng,
) -> Option<Step> {
    let api = *rng.choose(&apis_of(&client.work))?;
    let mut pattern = request(api).from(&client.id).nth(rng.between(1, 3));
    if APIS_WITH_TOPICS.contains(&api) && rng.random_ratio(1, 4) {
        pattern = pattern.topic(client.work.topic()?);
    }

    // An injected permanent error would be inconsistent with the cluster's other responses.
    let mut codes = errors::of_api(api).to_vec();
    codes.retain(|code| !errors::NOT_RETRIABLE.contains(code));
    let killed = kill(Selector::node(&client.id)).lasting(lasts.min(REPEAT_TIME_MAX));
    let fault = match rng.below(8) {
        0 => return Some(killed.request(pattern).starting(at)),
        1 => return Some(killed.response(pattern).starting(at)),
        2 => drop_request(pattern),
        3 | 4 => drop_response(pattern),
        5 => delay_response(pattern, millis(rng.between(100, 10_000))),
        _ => return_error(pattern, &error::name(*rng.choose(&codes)?)),
    };

    let fault = fault.starting(at);
    Some(if rng.random_ratio(1, 3) { fault.lasting(lasts.min(REPEAT_TIME_MAX)) } else { fault })
}

/// Generates a fault for one of the next requests that a broker sends to another server.
pub(super) fn server_step(broker: &str, is_kraft: bool, swarm: &Swarm, rng: &mut Rng) -> Step {
    let mut apis = vec![Api::Fetch, Api::AlterPartition];
    if is_kraft {
        apis.extend([Api::BrokerHeartbeat, Api::BrokerRegistration]);
    } else {
        apis.extend([Api::LeaderAndIsr, Api::UpdateMetadata, Api::ControlledShutdown]);
    }
    if swarm.has_transactions {
        apis.extend([Api::WriteTxnMarkers, Api::AddPartitionsToTxn]);
    }

    let pattern = request(*rng.choose(&apis).expect("the list is not empty")).from(broker);
    drop_or_delay(pattern, rng)
}

/// Generates a fault for the next request of a KRaft election or snapshot transfer.
pub(super) fn quorum_step(rng: &mut Rng) -> Step {
    let (_, name) = *rng.choose(&QUORUM_APIS).expect("the list is not empty");
    drop_or_delay(request(RequestApi::Quorum(name)), rng)
}

fn drop_or_delay(pattern: Request, rng: &mut Rng) -> Step {
    match rng.below(3) {
        0 => drop_request(pattern),
        1 => drop_response(pattern),
        _ => delay_response(pattern, millis(rng.between(100, 10_000))),
    }
}

/// The APIs that a client calls repeatedly or after a failure.
fn apis_of(work: &ClientWorkload) -> Vec<Api> {
    // An API that is listed several times is chosen more often.
    let mut apis = Vec::new();
    let is_transactional = work.producer().is_some_and(|producer| producer.transactions.is_some());
    if work.producer().is_some() {
        apis.extend([Api::Produce, Api::Produce, Api::Metadata]);
    }
    if is_transactional {
        apis.extend([Api::EndTxn, Api::EndTxn, Api::AddPartitionsToTxn, Api::InitProducerId]);
    }

    let ClientWorkload::Consume(consumer) = work else { return apis };
    apis.extend([Api::Fetch, Api::Metadata]);
    if consumer.group.is_some() {
        let commit = if is_transactional { Api::TxnOffsetCommit } else { Api::OffsetCommit };
        apis.extend([commit, commit, Api::OffsetFetch, Api::FindCoordinator]);
        if matches!(consumer.protocol, Some(GroupProtocol::Consumer { .. })) {
            apis.extend([Api::ConsumerGroupHeartbeat; 3]);
        } else {
            apis.extend([Api::Heartbeat, Api::JoinGroup, Api::SyncGroup]);
        }
    }
    apis
}
