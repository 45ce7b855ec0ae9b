//! Finds requests that a process repeats as soon as they have failed.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::error::ErrorCode;
use kafka_wire::id::BrokerId;
use kafka_wire::{Api, Request};
use machine::{Conn, Duration, Instant};
use twox_hash::XxHash3_64;

use crate::observe::observer::Role;
use crate::observe::wire::KafkaMessage;

pub const RETRIES_MAX: u32 = 100;
/// Computation takes no simulated time, so a process that waits this long has backed off.
const BACKOFF_MIN: Duration = Duration::from_millis(1);
/// Slower loops are paced by the server or the network.
const LOOP_TIME_MAX: Duration = Duration::from_secs(5);

/// Positions in a frame. Both follow the correlation id, which differs in every attempt.
const CLIENT_ID_START: usize = 10;
const RESPONSE_BODY_START: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    Client,
    /// A replica of the metadata log.
    Raft,
    /// Any other part of a broker or controller.
    Server,
}

pub struct RetryLoop {
    pub sender: Sender,
    pub api: Api,
    /// The errors that every response had. Never empty.
    pub errors: BTreeSet<ErrorCode>,
    pub duration: Duration,
}

/// Consecutive attempts of one request, which all had the same response.
struct Attempts {
    since: Instant,
    retries: u32,
    response_hash: u64,
    /// `None` while a retry is in flight.
    responded_at: Option<Instant>,
}

/// Keyed by the connection, the API and the hash of the request.
#[derive(Default)]
pub struct RetryTracker(BTreeMap<(Conn, Api, u64), Attempts>);

impl RetryTracker {
    /// Returns a loop when it reaches [`RETRIES_MAX`].
    pub fn add(&mut self, message: &KafkaMessage, role: &Role, now: Instant) -> Option<RetryLoop> {
        if message.is_server {
            return None;
        }
        self.0.retain(|_, attempts| {
            now <= attempts.since + LOOP_TIME_MAX
                && attempts.responded_at.is_none_or(|at| now < at + BACKOFF_MIN)
        });

        let api = message.api()?;
        let request = message.request_frame().get(CLIENT_ID_START..)?;
        // Every fetch in a session has a new epoch, so only the responses can be compared.
        let request_hash = if api == Api::Fetch { 0 } else { XxHash3_64::oneshot(request) };
        let key = (message.conn, api, request_hash);
        let Some(response) = &message.response_frame else {
            self.0.get_mut(&key)?.responded_at = None;
            return None;
        };

        let response_hash = XxHash3_64::oneshot(response.get(RESPONSE_BODY_START..)?);
        let (since, retries) = match self.0.get(&key) {
            Some(last) if last.responded_at.is_none() && last.response_hash == response_hash => {
                (last.since, last.retries + 1)
            }
            _ => (now, 0),
        };
        self.0.insert(key, Attempts { since, retries, response_hash, responded_at: Some(now) });
        if retries != RETRIES_MAX {
            return None;
        }

        let errors = message.errors()?;
        // Successful polling, as with `fetch.max.wait.ms=0`, is not a retry.
        if errors.is_empty() {
            return None;
        }
        let is_consumer_fetch = match message.request() {
            Some(Request::Fetch(fetch)) => fetch.replica_id == BrokerId::NONE,
            _ => false,
        };
        let sender = match role {
            Role::Client(_) | Role::Java(_) => Sender::Client,
            _ if request.starts_with(b"raft-client") => Sender::Raft,
            // A plug-in may run a consumer in the broker.
            _ if is_consumer_fetch => Sender::Client,
            _ => Sender::Server,
        };
        Some(RetryLoop { sender, api, errors, duration: now.duration_since(since) })
    }
}
