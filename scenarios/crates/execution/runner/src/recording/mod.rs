//! Produces a run's outputs: the timeline, the summary, the trace and the data for the HTML report.

mod client_connection;
mod client_status;
pub mod cluster_description;
mod logs;
mod losses;
mod majorities;
pub(crate) mod recorder;
pub(crate) mod recording_builder;
pub(crate) mod requests;
pub(crate) mod summary;
pub(crate) mod timeline_entries;
pub(crate) mod traffic;
