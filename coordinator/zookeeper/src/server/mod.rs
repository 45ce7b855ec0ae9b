//! The client-facing side of a server: connections, sessions, reads and write replies.
//!
//! Agreement on the order of writes is in [`crate::zab`].

pub mod acl;
mod final_request_processor;
pub mod four_letter_commands;
pub mod prep_request_processor;
pub mod server_cnxn;
mod server_stats;
pub mod session_tracker;
pub mod zk_database;
pub mod zookeeper_server;
