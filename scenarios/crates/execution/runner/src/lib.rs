//! Executes a plan: [`deploy`] builds the simulated world, and a [`Case`] advances it, injects
//! faults and evaluates invariants and expectations.

mod case;
pub mod deploy;
mod engine;
mod evaluation;
mod guests;
pub mod interactive;
mod observation;
pub mod real_run;
mod recording;
mod runner;
mod steps;

pub use case::Case;
pub use deploy::{external, user_code};
pub use engine::{Engine, STACK_SIZE, on_new_thread};
pub use evaluation::memory;
pub use guests::Guests;
pub use observation::cluster_view;
pub use observation::cluster_view::SimWorldQuery;
pub use observation::invariant_list;
pub use observation::outages;
pub use observation::scraper::ScrapeOptions;
pub use recording::cluster_description;
pub use recording::recorder::{EventListener, LogListener, RunObserver};
pub use recording::requests::RequestFilter;
pub use recording::traffic::TrafficWindow;
