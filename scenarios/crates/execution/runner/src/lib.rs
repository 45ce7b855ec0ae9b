//! Executes a plan: [`deploy`] builds the simulated world, and a [`Case`] advances it, injects
//! faults and evaluates invariants and expectations.

#[cfg(not(feature = "application"))]
#[path = "no_application.rs"]
mod application;
mod case;
pub mod deploy;
mod engine;
mod evaluation;
pub mod interactive;
mod observation;
pub mod real_run;
mod recording;
mod runner;
mod steps;

#[cfg(feature = "application")]
use ::application;

pub use case::Case;
pub use deploy::external;
pub use engine::{Engine, STACK_SIZE, on_new_thread};
pub use evaluation::memory;
pub use observation::cluster_view;
pub use observation::cluster_view::SimWorldQuery;
pub use observation::invariant_list;
pub use observation::outages;
pub use observation::scraper::ScrapeOptions;
pub use recording::cluster_description;
pub use recording::recorder::{EventListener, LogListener, RunObserver};
pub use recording::requests::RequestFilter;
pub use recording::traffic::TrafficWindow;
pub use steps::application_run::ApplicationOptions;
