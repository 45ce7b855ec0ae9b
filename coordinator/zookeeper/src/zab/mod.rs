//! ZooKeeper Atomic Broadcast: all servers get the leader's history, in the same order.
//!
//! ```text
//!            discovery               synchronisation                    broadcast
//! follower   FOLLOWERINFO  ACKEPOCH  (log, sync)          ACK(e<<32)    ACK(zxid) ...
//!                 \       /    \                         /        \        /
//! leader      LEADERINFO(e)    DIFF|TRUNC|SNAP .. NEWLEADER   UPTODATE  PROPOSAL .. COMMIT
//! ```
//!
//! [`leader`] and [`follower`] are the two roles. The leader is chosen in [`crate::election`], and
//! transactions are stored in [`crate::persistence`].

use locales::Phrase;

pub mod follower;
pub mod leader;
mod learner_handler;
mod outstanding_proposals;
mod proposal_request_processor;
pub mod standalone_server;

/// Why a server gives up its role and looks for a leader again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleLost(pub Phrase);

pub type RoleResult = Result<(), RoleLost>;
