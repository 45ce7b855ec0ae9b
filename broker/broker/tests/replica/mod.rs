//! The replica manager of broker 1, with requests, ZooKeeper and time controlled by the test.
//! Transcripts show requests (`>`), events (`*`) and responses (`←`).

mod control_requests;
mod follower;
mod harness;
mod isr;
mod produce_and_fetch;
mod random_operations;
mod requests;
