//! A group member's requests to its coordinator, in both group protocols.

use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::{GroupMembershipConfig, group_error_of};
use kafka_wire::error::{self, ErrorCode};
use kafka_wire::{Request, Response};
use machine::{Duration, Instant};

use super::network::Exchange;
use crate::observe::log_line::LogLine;
use crate::observe::offsets::{self, GroupOffset};

/// Kafka's timers round the current time down to this unit, so they can fire this much early.
const TIMER_PRECISION: Duration = Duration::from_millis(1);

pub struct Member {
    config: GroupMembershipConfig,
    /// When the member last left or rejoined. Earlier heartbeats no longer guarantee anything.
    resigned_at: Instant,
    /// The earliest time at which the coordinator may have asked for a pending revocation.
    reconciling_since: Option<Instant>,
    /// The correlation id of the latest OffsetCommit, to which `CommitAcknowledged` refers.
    last_commit: Option<i32>,
}

impl Member {
    pub fn new(config: GroupMembershipConfig) -> Self {
        Self { config, resigned_at: Instant::ZERO, reconciling_since: None, last_commit: None }
    }

    pub fn on_log_line(
        &mut self,
        line: &LogLine<'_>,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        if line.message.contains(" poll timeout has expired. This means") {
            self.resigned_at = now;
            events.push(PollTimerExpired { group: self.config.id.clone() });
        }
    }

    pub fn on_exchange(
        &mut self,
        exchange: &Exchange<'_>,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        if let Some(response) = exchange.response {
            return self.on_response(response, exchange, now, events);
        }
        if let Some(commit) = offsets::commit_of(exchange.request, exchange.names) {
            if !commit.is_transactional {
                self.last_commit = Some(exchange.correlation_id);
            }
            events.push(CommitSent(Box::new(commit)));
        }
        events.push(match exchange.request {
            Request::JoinGroup(_) => JoinGroupSent { to: exchange.broker },
            Request::LeaveGroup(_) => LeaveGroupSent,
            Request::ConsumerGroupHeartbeat(body) if body.member_epoch < 0 => LeaveGroupSent,
            _ => return,
        });
        self.resigned_at = now;
    }

    fn on_response(
        &mut self,
        response: &Response,
        exchange: &Exchange<'_>,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        match (exchange.request, response) {
            (Request::JoinGroup(_), _) => events.push(JoinGroupEnded),
            (Request::OffsetFetch(request), Response::OffsetFetch(body)) => {
                let fetched = offsets::fetched(request, body, exchange.names);
                for GroupOffset { group, partition, offset } in fetched {
                    events.push(OffsetFetched { group, partition, offset });
                }
            }
            _ => {}
        }

        let code = group_error_of(response);
        let is_commit = matches!(response, Response::OffsetCommit(_));

        // MEMBER_ID_REQUIRED is a normal step of a first join (KIP-394).
        if ![error::NONE, error::MEMBER_ID_REQUIRED].contains(&code) {
            let group = self.config.id.clone();
            let by = Some(exchange.broker);
            return events.push(GroupRequestRejected {
                group,
                is_commit,
                code: ErrorCode(code),
                by,
            });
        }

        if is_commit && self.last_commit == Some(exchange.correlation_id) {
            events.push(CommitAcknowledged);
        }

        match (exchange.request, response) {
            (Request::Heartbeat(_), _) => {}
            (Request::ConsumerGroupHeartbeat(request), Response::ConsumerGroupHeartbeat(body)) => {
                if body.assignment.is_some() {
                    self.reconciling_since.get_or_insert(exchange.sent_at);
                } else if request.topic_partitions.is_some() {
                    self.reconciling_since = None;
                }
            }
            _ => return,
        }

        if exchange.sent_at > self.resigned_at {
            // A rebalance waits only `max.poll.interval.ms` for this member.
            let asked_at = self.reconciling_since.unwrap_or(exchange.sent_at);
            let session_end = (exchange.sent_at + self.config.session_timeout)
                .min(asked_at + self.config.poll_interval_max);
            let session_left = session_end.duration_since(now + TIMER_PRECISION);
            events.push(HeartbeatAccepted { session_left });
        }
    }
}
