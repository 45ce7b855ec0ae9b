//! Uses the library as tests in other crates do.

mod builder;
mod documented;
mod files;
#[cfg(feature = "guests")]
mod guests;
mod holds;
mod interactive;
mod on_clusters;
mod typed;
