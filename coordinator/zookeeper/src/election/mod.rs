//! Leader election, which uses dedicated connections. A server in the LOOKING state votes for the
//! best candidate it knows, and decides when a quorum has the same vote. A follower or leader
//! responds with its current leader.
//!
//! A non-voting server (an observer, or a server that is not yet in the others' configuration)
//! takes part only to discover the leader, and gets an immediate reply.
//!
//! Source: ZooKeeper 3.4.14, with a simplification: connections to several servers are opened at
//! the same time (in Java, one thread opens them in turn and waits up to `cnxTimeout` for each).
//! What the servers do after the election is in [`crate::zab`].

mod fast_leader_election;
mod quorum_cnx_manager;
mod votes;

pub use fast_leader_election::FastLeaderElection;
pub use votes::Vote;
