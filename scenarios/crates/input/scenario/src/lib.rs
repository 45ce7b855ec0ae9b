//! The scenario language: parses scenario files ([`Scenario`]) and turns them into
//! deterministic plans ([`plan`]).
//!
//! ```toml
//! name = "lose-the-leader-broker"
//! description = "The broker that leads the partition dies; another takes over."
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
//!   { id = "up", at = "60s", do = "start", nodes = "victims(down)" },
//! ]
//!
//! [expect]
//! outage = [
//!   { operation = "produce(orders)", begins = "down..down + 1s", ends = "<= down + 25s" },
//! ]
//! eventually = [{ condition = "isr(orders-0).size >= 2", within = "25s after down" }]
//! ```
//!
//! A scenario is text only when it is loaded ([`parse`]) or saved ([`Scenario::to_toml`]). Other
//! code constructs scenarios with [`build`] and edits their fields. [`Scenario::check`] validates
//! any scenario against a cluster, and reports the same diagnostics as the parser.

pub mod application;
pub mod build;
mod built_cluster;
mod check;
mod clients;
mod cluster;
mod commands;
pub mod expect;
mod expression;
mod model;
mod parser;
pub mod plan;
mod print;
pub mod record;
mod redaction;
mod scenario_error;
pub mod schema;
mod seeds;
mod setting_change;
pub mod stored_format;
mod syntax;
pub mod target_cluster;
mod timeline;
mod user_cluster;

pub use timeline::request::RequestApi;
pub use timeline::verbs::VERBS;

pub use ::cluster::diagnostic::Diagnostic;
pub use application::{
    contract as application_contract, io as application_io, postgres_template,
    secrets as application_secrets,
};
pub use check::names::ScenarioNames;
pub use clients::{client, java, properties as client_properties};
pub use cluster::{
    classpath, kafka_variant, mechanisms, quorum_changes, section as cluster_section, versions,
    zoo_cfg,
};
pub use expect::known_issue;
pub use expression::{cluster_query, condition, selector};
pub use model::{SavedBy, Scenario};
pub use parser::{
    parse, parse_application_options, parse_for, parse_with_application, parse_with_patches,
    read_cluster,
};
pub use scenario_error::{ScenarioError, render_diagnostics};
pub use seeds::parse_seeds;
pub use setting_change::SettingChange;
pub use syntax::file_context::{Located, Source, Span, render};
pub use syntax::formatter::format_source;
pub use syntax::table_reader::toml_string;
pub use syntax::time;
pub use target_cluster::{TargetCluster, move_to_variant};
pub use timeline::{action, admin, chaos, node_change, roll, step, tool, verbs};

pub use check::validation::ParsedSelector;
