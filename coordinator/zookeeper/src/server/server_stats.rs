//! Server-wide and per-connection statistics for the four-letter words.

use crate::id::Zxid;

/// The last, minimum and maximum values of a series, and their sum (`AvgMinMaxCounter`).
#[derive(Clone, Copy, Debug, Default)]
pub struct AvgMinMaxCounter {
    pub last: u64,
    pub min: u64,
    pub max: u64,
    pub total: u64,
    pub count: u64,
}

impl AvgMinMaxCounter {
    pub fn add(&mut self, value: u64) {
        self.min = if self.count == 0 { value } else { self.min.min(value) };
        self.max = self.max.max(value);
        self.last = value;
        self.total += value;
        self.count += 1;
    }

    /// The average, formatted with one to four decimal places.
    pub fn average(&self) -> String {
        let scaled = self.total * 10_000 / self.count.max(1);
        let decimals = format!("{:04}", scaled % 10_000);
        format!("{}.{:0<1}", scaled / 10_000, decimals.trim_end_matches('0'))
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ServerStats {
    pub packets_received: u64,
    pub packets_sent: u64,
    pub latency_ms: AvgMinMaxCounter,
    /// Proposal sizes in bytes. Not tracked per connection.
    pub proposal_size: AvgMinMaxCounter,
}

/// The last response sent on a connection.
#[derive(Clone, Copy, Debug)]
pub struct LastResponse {
    pub opcode: i32,
    pub cxid: i32,
    pub zxid: Zxid,
    /// The time of the response, on the monotonic clock.
    pub at_ms: u64,
}
