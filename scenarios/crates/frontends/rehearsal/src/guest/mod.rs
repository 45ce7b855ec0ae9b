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
//! | tasks, timers, channels, `select!` | tokio itself; each process has its own runtime |
//! | sockets, files | [`net`] and [`fs`], with tokio's I/O traits |
//! | axum, hyper, tonic | the feature of that name, with [`net::TcpListener`] and `net::Connector` |
//! | random numbers | [`rand`] |
//! | graceful shutdown on a `stop` step | [`signal`] |
//! | Kafka, ZooKeeper | [`kafka`], [`zookeeper`] |
//! | assertions | `assert!`, [`always`], [`reached`], and [`Shared`] for what spans guests |
//! | logs | `tracing`; lines from `info!` up appear in reports |
//!
//! `std::time` and the order of a `HashMap` follow the seed too. A run fails if a guest changes a
//! real file, opens a real socket, sleeps in real time or starts a thread.

mod clients;
pub mod kafka;
pub mod zookeeper;

#[doc(inline)]
pub use ::guest::{
    GuestResult, Shared, always, bootstrap_servers, fs, name, net, now, rand, reached, signal,
    task, time, wall_clock, zookeeper_connect,
};
