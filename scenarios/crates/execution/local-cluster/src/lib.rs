//! A cluster of the model's servers on real sockets and files, for real clients. `rehearsal up` is
//! its command.
//!
//! [`settings`] describes the cluster, [`nodes`] gives it addresses, [`security`] adds TLS and
//! SASL, and [`ready`] waits until it serves requests.

pub mod client;
mod data_safety;
pub mod error;
pub mod nodes;
pub mod ready;
pub mod registry;
pub mod sasl;
pub mod security;
pub mod security_settings;
pub mod settings;
