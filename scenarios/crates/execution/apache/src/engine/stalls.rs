//! The step `stall-threads`. `StallAgent.java` instruments Apache's classes as they are loaded, and
//! `Stalls.java` decides where threads sleep.

use bytes::Bytes;
use machine::{Duration, Instant, JvmFault};
use process::hosted::{HostedProcess, Signal};
use report::rule::Rule;
use scenario::action::ActionKind;
use scenario::plan::Plan;

use crate::observe::log_line::LogLine;

/// Exists while a JVM's threads should stall.
pub const FLAG_FILE: &str = "/rehearsal/stall-threads";
pub const LOGGER: &str = "rehearsal.Stalls";

/// The invariants whose events are only in the right order if no thread is preempted. Time limits
/// are not listed, because they pause while a node has this fault.
pub const UNSOUND_INVARIANTS: &[Rule] = &[
    // Other threads can act on a high watermark, a role or an ISR before it is logged.
    Rule::AcknowledgedBeforeCommitted,
    Rule::CheckpointAheadOfLog,
    Rule::ConsumerPosition,
    Rule::HighWatermarkOrder,
    Rule::IsrHasCommittedRecords,
    Rule::IsrJoinedTooEarly,
    Rule::LeaderIsrHasCommittedRecords,
    Rule::LeaderWaitsForIsr,
    Rule::MarkersBeforeCompletion,
    Rule::MinInsyncReplicas,
    Rule::ReadBelowHighWatermark,
    Rule::ReadReplicaInSync,
    Rule::StaleLeaderCommits,
    Rule::UncommittedRecordDeleted,
    // A write is matched with the log lines and requests that surround it.
    Rule::ActiveOffsetsExpired,
    Rule::EphemeralsEndWithSession,
    Rule::GroupGenerations,
    Rule::TransactionTimeout,
    Rule::TransactionalIdState,
    // A request is assumed to take effect when the server reads it.
    Rule::BrokerFencedEarly,
    Rule::HealthyMemberStays,
    Rule::JoinGroupAnswered,
    Rule::LiveSessionReportedExpired,
    Rule::ReplicaLagTime,
    Rule::SessionExpiresOnTime,
    Rule::StableQuorumLeader,
];

pub fn needs_instrumentation(plan: &Plan) -> bool {
    let stall = ActionKind::Jvm { fault: JvmFault::ThreadStalls, is_on: true };
    plan.steps.iter().any(|step| step.action.kind == stall)
}

/// The stalls of one process.
#[derive(Default)]
pub struct Stalls {
    is_on: bool,
    /// The number of stalls that have begun in the current step.
    pub begun: u64,
    /// When the last stalled thread continues.
    pub until: Instant,
}

impl Stalls {
    pub fn switch(&mut self, is_on: bool, process: &mut HostedProcess) {
        if self.is_on != is_on {
            self.is_on = is_on;
            process.set_file(FLAG_FILE, is_on.then(Bytes::new));
            process.signal(Signal::SIGURG);
        }
    }

    /// Returns `None` if the line, which is from [`LOGGER`], reports an error instead of a stall.
    pub fn on_log_line(&mut self, line: &LogLine<'_>, now: Instant) -> Option<()> {
        let duration = Duration::from_millis(line.value_after("Stalls for ")?);
        self.begun += 1;
        self.until = self.until.max(now + duration);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use invariants::ALL_INVARIANTS;

    use super::UNSOUND_INVARIANTS;

    #[test]
    fn the_reference_lists_the_unsound_invariants() {
        let page = include_str!("../../../../../../docs/reference/apache-engine.md");
        let (_, rest) = page.split_once("under stalls:\n\n").expect("the page has the list");
        let list = rest.split("\n\n").next().unwrap_or_default();
        assert_eq!(UNSOUND_INVARIANTS, Vec::from_iter(list.split('`').skip(1).step_by(2)));
        for name in UNSOUND_INVARIANTS {
            assert!(ALL_INVARIANTS.iter().any(|known| known.description.id == *name), "{name}");
        }
    }
}
