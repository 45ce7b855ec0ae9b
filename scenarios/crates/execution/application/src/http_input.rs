//! The HTTP client that sends the input of a service. It never retries a request, and only a
//! successful response obliges the service to produce the results.

use std::collections::{BTreeSet, VecDeque};

use machine::{Duration, Instant};
use scenario::application_io::HttpInput;

use crate::http::HttpResponse;
use crate::input::{InputMessage, InputSource};

/// The number of concurrent requests to one process, not counting the final ones.
const IN_FLIGHT_MAX: usize = 32;

/// The requests of one run. Each goes to whichever instance is ready first.
#[derive(Default)]
pub struct HttpLoad {
    pub queue: VecDeque<u64>,
    pub interval: Duration,
    /// The number of samples, which the requests use in rotation.
    pub samples: u64,
    pub last_sent_at: Instant,
    /// The id of the first request after the faults, once they have ended.
    pub first_final_id: Option<u64>,
    pub sent: BTreeSet<u64>,
    pub accepted: BTreeSet<u64>,
    pub in_flight: usize,
    /// The status and the start of the body of the last response that was not successful.
    pub last_error: Option<String>,
}

impl HttpLoad {
    /// When a process with this many open requests receives the next one.
    pub(crate) fn next_at(&self, in_flight: usize) -> Option<Instant> {
        let has_room = in_flight < IN_FLIGHT_MAX || self.first_final_id.is_some();
        if !has_room || self.queue.is_empty() {
            return None;
        }
        Some(self.last_sent_at + self.interval)
    }

    pub(crate) fn take(&mut self, in_flight: usize, now: Instant) -> Option<u64> {
        if self.next_at(in_flight)? > now {
            return None;
        }
        let id = self.queue.pop_front()?;
        self.last_sent_at = now;
        self.sent.insert(id);
        self.in_flight += 1;
        Some(id)
    }

    /// `response` is `None` if the connection was closed without one.
    pub(crate) fn finish(&mut self, id: u64, response: Option<HttpResponse>) {
        assert!(self.in_flight > 0, "request {id} finished without being in flight");
        self.in_flight -= 1;
        let Some(response) = response else { return };
        if !response.is_success() {
            let body = String::from_utf8_lossy(&response.body);
            self.last_error = Some(format!("{} {:.200}", response.status, body.trim()));
            return;
        }
        self.accepted.insert(id);
        if self.has_recovered() {
            self.queue.clear();
        }
    }

    /// Whether the service has accepted requests after the faults, for every sample that it had
    /// accepted before.
    pub fn has_recovered(&self) -> bool {
        let Some(first) = self.first_final_id else { return false };
        let again = BTreeSet::from_iter(self.accepted.range(first..).map(|id| id % self.samples));
        !again.is_empty() && self.accepted.iter().all(|id| again.contains(&(id % self.samples)))
    }
}

pub(crate) fn encode(input: &HttpInput, source: &InputSource, id: u64) -> Result<Vec<u8>, String> {
    let InputMessage { value, mut headers, .. } = source.message(id)?;
    let body = if input.method == "GET" { Vec::new() } else { value.unwrap_or_default() };
    for (name, value) in [
        ("Host", format!("localhost:{}", input.port)),
        ("Content-Type", "application/json".to_owned()),
        ("Content-Length", body.len().to_string()),
    ] {
        if !headers.iter().any(|(given, _)| given.eq_ignore_ascii_case(name)) {
            headers.push((name.to_owned(), value.into()));
        }
    }
    let path = source.fill(&input.path, id)?;
    let mut bytes = [input.method.as_bytes(), b" ", &path, b" HTTP/1.1\r\n"].concat();
    for (name, value) in headers {
        bytes.extend([name.as_bytes(), b": ", &value, b"\r\n"].concat());
    }
    Ok([&bytes[..], b"\r\n", &body].concat())
}
