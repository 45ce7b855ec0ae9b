//! Executes a plan: [`deploy`] builds the simulated world, and [`run`] advances it, injects faults
//! and evaluates invariants and expectations.

mod application_run;
pub mod cluster_description;
mod cluster_errors;
pub mod cluster_view;
mod declared_topics;
pub mod deploy;
mod engine;
mod evaluator;
mod expectations;
pub mod external;
mod fault_injection;
mod goal_state;
pub mod guests;
mod impact;
pub mod interactive;
pub mod invariant_list;
mod metadata_loss;
pub mod outages;
mod overlapping_faults;
mod read_back;
pub mod real_run;
mod recorder;
mod recording_builder;
mod recovery;
mod requests;
mod restart_manager;
mod roller;
mod run_log;
mod runner;
mod schedule;
mod scraper;
mod setup;
mod step_effects;
mod step_executor;
mod summary;
mod traffic;
mod verdict;

pub use cluster_errors::add_cluster_errors;
pub use cluster_view::SimWorldQuery;
pub use engine::Engine;
pub use recorder::{EventListener, LogListener, RunObserver};
pub use requests::RequestFilter;
pub use runner::{add_traffic, run, run_for_final_state, run_with_deployment, scrape_beyond_end};
pub use scraper::ScrapeOptions;
pub use traffic::TrafficWindow;
