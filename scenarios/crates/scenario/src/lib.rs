//! The scenario language: parses scenario files ([`ScenarioFile`]) and turns them into
//! deterministic plans ([`plan`]).
//!
//! ```toml
//! name = "lose-the-leader-broker"
//! about = "The broker that leads the partition dies; another takes over."
//! duration = "90s"
//!
//! [cluster]
//! zookeeper     = 3
//! brokers       = 3
//! kafka-version = "2.5"
//! topics        = [{ name = "orders", partitions = 3, replication-factor = 3 }]
//!
//! [[clients]]
//! id      = "p1"
//! produce = { topic = "orders", rate = "200/s", acks = "all" }
//!
//! [timeline]
//! steps = [
//!   { id = "down", at = "20s", do = "kill", nodes = "leader(orders-0)" },
//!   { id = "up", at = "60s", do = "restart", nodes = "victims(down)" },
//! ]
//!
//! [expect]
//! outage     = [{ operation = "produce(orders)", begins = "down..down + 1s", ends = "<= down + 25s" }]
//! eventually = [{ condition = "isr(orders-0).size >= 2", within = "25s after down" }]
//! ```
//!
//! [`parse`] reads and validates a file. [`ScenarioFile::check`] checks its names against an
//! imported cluster.

pub mod action;
pub mod admin;
pub mod application;
pub mod application_secrets;
pub mod build;
pub mod chaos;
pub mod client;
mod client_properties;
pub mod cluster_query;
pub mod cluster_section;
pub mod condition;
pub mod expect;
mod expectation_writer;
mod file_context;
mod formatter;
mod generated_nodes;
mod group_members;
pub mod known_behaviour;
mod lexer;
mod lint;
pub mod mechanisms;
mod names;
pub mod node_change;
mod parser;
pub mod plan;
pub mod platform;
pub mod record;
mod request;
pub mod roll;
mod scenario_error;
mod scenario_file;
pub mod schema;
mod seeds;
pub mod selector;
pub mod step;
mod step_times;
mod table_reader;
pub mod target_cluster;
pub mod time;
mod time_checks;
mod topic;

pub use action::VERBS;
pub use cluster::diagnostic::Diagnostic;
pub use expectation_writer::add_expected_outages;
pub use file_context::{Located, Span, render};
pub use formatter::format_source;
pub use names::ScenarioNames;
pub use parser::{parse, read_cluster};
pub use scenario_error::{ScenarioError, render_diagnostics};
pub use scenario_file::ScenarioFile;
pub use seeds::parse_seeds;
pub use table_reader::toml_string;
pub use target_cluster::{TargetCluster, move_to_platform};
