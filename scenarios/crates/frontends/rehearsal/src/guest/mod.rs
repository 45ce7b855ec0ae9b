//! The API for guests: your own async code, run as nodes of the simulation.
//!
//! Enable the feature `guests`, and add this line to `.cargo/config.toml`:
//!
//! ```toml
//! target.'cfg(all())'.rustflags = ["--cfg", "madsim", "--cfg", "tokio_unstable"]
//! ```
//!
//! Then add programs with [`Builder::guest_server`](crate::build::Builder::guest_server) and
//! [`Builder::guest_client`](crate::build::Builder::guest_client).
//!
//! | Your code needs | Use |
//! |---|---|
//! | tasks, timers, channels, `select!` | the `madsim-tokio` crate as `tokio`, or [`task`] and [`time`] |
//! | sockets, files | [`net`] and [`fs`], with tokio's I/O traits |
//! | random numbers | [`rand`] |
//! | graceful shutdown on a `stop` step | [`signal::ctrl_c`] |
//! | Kafka, ZooKeeper | [`kafka`], [`zookeeper`] |
//! | assertions | `assert!`, [`always`], [`reached`], and [`shared`] for what spans guests |
//! | logs | `tracing`; lines from `info!` up appear in reports |
//!
//! `std::time` and the order of a `HashMap` follow the seed too. `std::fs` and `std::net` are the
//! real ones, which no fault reaches, and a guest cannot start a thread.

mod clients;
pub mod kafka;
pub mod zookeeper;

#[doc(inline)]
pub use ::guest::{
    GuestResult, always, bootstrap_servers, fs, name, net, now, rand, reached, shared, signal,
    task, time, wall_clock, zookeeper_connect,
};
