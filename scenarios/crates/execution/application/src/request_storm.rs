//! Detects a process that repeats a Kafka request at a high rate without making progress.

use std::collections::BTreeMap;

use kafka_wire::{Api, Response, error};
use machine::{Duration, Instant};
use report::style::{format_length, group_digits};

pub const MITIGATION: &str = "wait between attempts. If the loop is inside the client library, \
     check its back-off settings, or upgrade it";

const STORM_REQUESTS: u64 = 10_000;
/// A loop can alternate between APIs, so a storm names every API with this many requests.
const REPORTED_REQUESTS: u64 = STORM_REQUESTS / 2;
/// The longest average interval in a burst. The default `retry.backoff.ms` is 25 times as long, and
/// the loop in librdkafka #4425 is about 10 times as fast.
const INTERVAL_MAX: Duration = Duration::from_millis(4);
/// How far a burst may fall behind that pace before it ends.
const LAG_MAX: Duration = Duration::from_secs(1);

/// Requests of one API at a high rate.
#[derive(Clone)]
struct Burst {
    since: Instant,
    requests: u64,
    last_error: Option<i16>,
}

#[derive(Clone)]
pub struct RequestStorm {
    bursts: BTreeMap<Api, Burst>,
    at: Instant,
    pub is_in_baseline: bool,
}

impl RequestStorm {
    /// `name` is the application's name.
    pub(crate) fn message(&self, name: &str) -> String {
        let mut counts = Vec::new();
        let mut since = self.at;
        for (api, burst) in &self.bursts {
            let mut count = format!("{} {} requests", group_digits(burst.requests), api.name());
            if let Some(code) = burst.last_error {
                count += &format!(" (last error: {})", error::name(code));
            }
            counts.push(count);
            since = since.min(burst.since);
        }
        let run = if self.is_in_baseline { "in a fault-free baseline run, " } else { "" };
        let period = format_length(self.at.duration_since(since).as_micros());
        format!("{run}{name} sent {} in {period} without making progress", counts.join(" and "))
    }
}

/// Watches one process. It counts responses, because a backlog of unanswered requests is no loop.
#[derive(Default)]
pub struct StormDetector {
    bursts: BTreeMap<Api, Burst>,
}

impl StormDetector {
    pub fn on_response(
        &mut self,
        api: Api,
        response: &Response,
        last_progress_at: Instant,
        now: Instant,
    ) -> Option<RequestStorm> {
        if api == Api::Fetch {
            return None;
        }
        // `last_progress_at` does not cover records without an input id.
        if let Response::Produce(body) = response
            && body.partitions.iter().any(|partition| partition.error_code == error::NONE)
        {
            self.bursts.clear();
            return None;
        }

        self.bursts.retain(|_, burst| {
            let ends_at = burst.since + INTERVAL_MAX.saturating_mul(burst.requests) + LAG_MAX;
            last_progress_at < burst.since && now <= ends_at
        });
        let burst =
            self.bursts.entry(api).or_insert(Burst { since: now, requests: 0, last_error: None });
        burst.requests += 1;
        // Searching every response for errors would slow down ordinary runs.
        if burst.requests >= REPORTED_REQUESTS {
            response.to_value(api.highest_version()).for_each_error_code(&mut |code| {
                if code != error::NONE {
                    burst.last_error = Some(code);
                }
            });
        }
        if burst.requests < STORM_REQUESTS {
            return None;
        }

        let mut bursts = std::mem::take(&mut self.bursts);
        bursts.retain(|_, burst| burst.requests >= REPORTED_REQUESTS);
        Some(RequestStorm { bursts, at: now, is_in_baseline: false })
    }
}

#[cfg(test)]
mod tests {
    use kafka_wire::messages::HeartbeatResponse;

    use super::*;

    /// Repeats requests of all `apis`, with progress after every `progress_every` rounds.
    fn storm(apis: &[Api], interval_ms: u64, progress_every: u64) -> Option<String> {
        let body = HeartbeatResponse::default().with_error_code(error::NOT_COORDINATOR);
        let response = Response::from(body);
        let time_of = |round: u64| Instant::ZERO + Duration::from_millis(round * interval_ms);
        let mut detector = StormDetector::default();
        for round in 1..20_000 {
            let progress_at = time_of(round - round % progress_every);
            for api in apis {
                let found = detector.on_response(*api, &response, progress_at, time_of(round));
                if let Some(storm) = found {
                    return Some(storm.message("shop"));
                }
            }
        }
        None
    }

    #[test]
    fn a_storm_names_every_api_in_the_loop() {
        let expected = "shop sent 10,000 Metadata requests (last error: NOT_COORDINATOR) and 9,999 \
             Heartbeat requests (last error: NOT_COORDINATOR) in 10 s without making progress";
        assert_eq!(storm(&[Api::Metadata, Api::Heartbeat], 1, u64::MAX).as_deref(), Some(expected));
    }

    #[test]
    fn back_off_progress_and_polling_are_not_storms() {
        assert_eq!(storm(&[Api::Heartbeat], 5, u64::MAX), None);
        assert_eq!(storm(&[Api::Heartbeat], 1, 9_000), None);
        assert_eq!(storm(&[Api::Fetch], 1, u64::MAX), None);
    }
}
