//! What a client from outside may not ask. In Kafka, an authorizer protects the requests that nodes
//! send to each other (`CLUSTER_ACTION`); here, only nodes may send them.

use kafka_wire::id::BrokerId;
use kafka_wire::{Api, Request};

/// Why the connection of this request is closed, if it is.
pub(super) fn refusal(request: &Request) -> Option<String> {
    is_cluster_action(request).then(|| only_for_nodes(request.api().name()))
}

/// The same for a request to the Raft client, of which only the key is known.
pub(super) fn raft_refusal(key: i16) -> Option<String> {
    let is_for_tools = matches!(
        Api::of(key),
        Some(Api::DescribeQuorum | Api::AddRaftVoter | Api::RemoveRaftVoter)
    );
    (!is_for_tools).then(|| only_for_nodes("requests of the quorum"))
}

fn only_for_nodes(what: &str) -> String {
    format!("only the nodes of the cluster may send {what}")
}

/// Tools send WriteTxnMarkers too, to abort a transaction (KIP-664).
fn is_cluster_action(request: &Request) -> bool {
    match request {
        // The fetch of a follower moves the high watermark.
        Request::Fetch(fetch) => fetch.replica_id >= BrokerId(0),
        Request::LeaderAndIsr(_)
        | Request::StopReplica(_)
        | Request::UpdateMetadata(_)
        | Request::ControlledShutdown(_) => true,
        other => other.api().is_for_controller(),
    }
}
