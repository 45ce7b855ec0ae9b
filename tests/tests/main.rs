//! Tests of the whole workspace. `limits` is a separate binary, because it limits the memory of its
//! process.

mod applications;
mod check_list;
mod data_and_limits;
mod determinism;
mod failing_scenarios;
mod harmless_changes;
mod known_behaviours;
mod lying_peers;
mod measured;
mod new_protocols;
mod node_changes;
mod nothing_is_silent;
mod platforms;
mod playground;
mod raft_simulation;
mod real_kafka;
mod reasons;
mod reports_at_size;
mod request_faults;
mod second_opinion;
mod shrink;
mod tidy;
mod traffic;
mod trusted_verdicts;
mod wrong_cluster_files;
