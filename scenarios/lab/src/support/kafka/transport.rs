//! Node names, request timeouts, and the random delays that let messages overtake each other.

use std::time::Duration;

use rehearsal::build::millis;
use rehearsal::guest::net::TcpStream;
use rehearsal::guest::now;
use rehearsal::guest::rand::{Rng, thread_rng};
use tokio::time::{sleep, timeout};

use super::message::Message;
use super::partition::BrokerId;
use crate::support::net;

pub(super) const CONTROLLER: &str = "controller-1";
/// Longer than any random delay.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(400);

pub(super) fn broker_name(id: BrokerId) -> String {
    format!("broker-{id}")
}

/// Returns `None` if the connection fails or the request times out.
pub(super) async fn call(node: &str, request: &Message) -> Option<Message> {
    timeout(REQUEST_TIMEOUT, net::call(node, request)).await.ok()?.ok()
}

/// Sends a reply in the background. If the connection has failed, the caller tries again.
pub(super) fn reply(mut stream: TcpStream, message: Message, delay: Duration) {
    tokio::spawn(async move {
        sleep(delay).await;
        net::send(&mut stream, &message).await.ok();
    });
}

/// The part of a run in which some messages are slow, and the controller moves the leadership at
/// random. Faults alone would take thousands of seeds to cause most races.
#[derive(Clone, Copy)]
pub(super) struct UnstablePeriod {
    pub end: Duration,
}

impl UnstablePeriod {
    pub fn is_over(self) -> bool {
        now() >= self.end
    }

    pub fn random_delay(self) -> Duration {
        let is_slow = !self.is_over() && thread_rng().gen_ratio(1, 4);
        millis(thread_rng().gen_range(if is_slow { 50..350 } else { 1..10 }))
    }
}
