//! Uses the library as tests in other crates do.

#![expect(clippy::disallowed_methods, reason = "tests read files that they or the product wrote")]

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

// The documented examples of each release, which must compile and pass without changes.
#[cfg(feature = "guests")]
#[path = "../../../../../../tests/compatibility/0c08d7ab/examples.rs"]
#[rustfmt::skip]
mod compatibility_0c08d7ab;
#[path = "../../../../../../tests/compatibility/92a7b0e8/examples.rs"]
#[rustfmt::skip]
#[expect(unused_must_use, reason = "`Sim::kill` has since come to return a `Result`")]
mod compatibility_92a7b0e8;
