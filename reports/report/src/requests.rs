//! The decoded requests of a run with their responses, as their senders saw them.

use serde::Serialize;

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct RequestLog {
    /// The exchanges, ordered by send time.
    pub exchanges: Vec<Exchange>,
    /// The number of exchanges that were left out because the log was full.
    pub dropped: u64,
}

/// A request and its response, or a failed connection attempt. Times are in µs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Exchange {
    pub sent: u64,
    /// When the response arrived or the connection ended; `None` if neither happened.
    pub ended: Option<u64>,
    pub from: String,
    /// The receiving node or, if no node ever listened there, the address.
    pub to: String,
    /// The name of a Kafka API or ZooKeeper operation, or `Connect`.
    pub api: &'static str,
    /// The version of a Kafka API.
    pub version: Option<i16>,
    /// The partitions that the request or the response mentions.
    pub partitions: Vec<String>,
    /// The request's fields, as `name=value` pairs.
    pub request: String,
    /// The response's fields; `None` if there was no response.
    pub response: Option<String>,
    /// The names of the errors in the response or, if an expected response is missing, the reason.
    pub errors: Vec<String>,
    /// The number of later exchanges that this one stands for, because they had the same nodes, API
    /// and outcome.
    pub repeats: u64,
    /// When the last of them was sent.
    pub last_sent: u64,
}
