//! Component tests in which all other servers and clients are scripted. They check what the
//! component sends, writes to disk and reports.

mod client_cnxn;
mod client_harness;
mod client_requests;
mod config;
mod election;
#[expect(clippy::disallowed_types, reason = "the test reads what its machines have received")]
mod election_faults;
mod follower;
mod leader;
mod server_harness;
#[expect(clippy::disallowed_types, reason = "the test reads what its machines have received")]
mod storage;
mod storage_crashes;
mod storage_files;
mod streams;
mod workload;
