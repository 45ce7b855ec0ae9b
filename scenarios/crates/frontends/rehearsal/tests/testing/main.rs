//! Uses the library as tests in other crates do.

mod builder;
#[cfg(feature = "guests")]
mod documented;
mod files;
#[cfg(feature = "guests")]
mod guest_clients;
#[cfg(feature = "guests")]
mod guest_io;
#[cfg(feature = "guests")]
mod guests;
mod holds;
mod interactive;
mod on_clusters;
mod typed;
