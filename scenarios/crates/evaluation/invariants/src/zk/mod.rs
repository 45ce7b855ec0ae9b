//! ZooKeeper's guarantees for replication between servers and for replies to clients. The
//! replication invariants are based on the TLA+ specifications of ZAB and their assumptions about
//! disks.

pub mod client_replies;
pub mod committed_writes;
pub mod one_leader_per_epoch;
pub mod session_expiry;
pub mod total_order;
pub mod watches;

use history::History;
use world::NodeId;
use zookeeper::error_code;
use zookeeper::txn::Txn;

fn server_name(state: &History, node: NodeId) -> &str {
    state.servers.get(&node).map_or("?", |server| &server.name)
}

/// Returns the error code of a failed transaction. For a multi, returns the code of the operation
/// that failed.
fn txn_error(txn: &Txn) -> Option<i32> {
    match txn {
        Txn::Error { code } => Some(*code),
        Txn::Multi(parts) => parts.iter().find_map(|part| match part {
            Txn::Error { code } if *code != error_code::OK => Some(*code),
            _ => None,
        }),
        _ => None,
    }
}
