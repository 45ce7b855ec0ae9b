//! Faults that know Kafka's protocol. A [`Proxy`] stands between a client and its connections,
//! counts its requests, and loses, delays or refuses those that a [`Rule`] names.

pub mod errors;
pub mod frames;
mod proxy;
mod rules;

pub use proxy::Proxy;
pub use rules::{Moment, RequestFault, RequestPattern, Rule, RuleFired, Rules};
