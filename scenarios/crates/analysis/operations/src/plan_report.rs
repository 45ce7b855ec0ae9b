//! The result of `plan` as data, and its verdict.

use report::run::Verdict;
use serde::Serialize;

use crate::capacity::CapacityReport;
use crate::findings::Findings;
use crate::outcome::TrialOutcome;
use crate::runbook::Runbook;
use crate::states::StateReport;
use crate::tool::Tool;

#[derive(Clone, Debug, Serialize)]
pub struct Cell {
    pub column: &'static str,
    pub forward: TrialOutcome,
    /// The run that rolls back after this step and then kills a leader. `None` if there is no
    /// rollback.
    pub rollback: Option<TrialOutcome>,
}

#[derive(Clone, Debug, Serialize)]
pub struct StepRow {
    pub step: String,
    pub cells: Vec<Cell>,
}

/// The fault-free operation with one tool.
#[derive(Clone, Debug, Serialize)]
pub struct ToolResult {
    pub tool: Tool,
    pub outcome: TrialOutcome,
    /// Whether the tool is safe for some of the tested catch-up times, but not for all.
    pub depends_on_catch_up: bool,
    /// The longest tested catch-up time for which the tool was safe. `None` if there is none, or if
    /// the tool waits for all replicas.
    pub safe_up_to_seconds: Option<u64>,
    /// The run in which every process keeps a pod's old address for the JVM's full cache time, if
    /// the real cache time is unknown and that run is worse.
    pub with_stale_dns: Option<TrialOutcome>,
}

#[derive(Clone, Debug, Serialize)]
pub struct GateEvidence {
    pub rule: &'static str,
    /// A run that is worse without the gate.
    pub without: Option<TrialOutcome>,
}

#[derive(Clone, Debug, Serialize)]
pub struct OperationReport {
    /// A description of the operation, such as `the rolling restart`.
    pub operation: String,
    /// The platform, the real Kafka version and the size of the cluster, in words.
    pub cluster: String,
    /// `None` if unknown, in which case the runs use 0.
    #[serde(rename = "catch_up_time", serialize_with = "report::time::millis_as_seconds")]
    pub catch_up_ms: Option<u64>,
    pub findings: Findings,
    pub states: StateReport,
    pub capacity: CapacityReport,
    /// The tool that the verdict is about, followed by the runbook's if that differs.
    pub tools: Vec<ToolResult>,
    /// One row per step of a migration. Empty if no failures were injected.
    pub rows: Vec<StepRow>,
    /// The run that rolls back a new setting or version after a broker has failed to start.
    pub rollback: Option<TrialOutcome>,
    pub gates: Vec<GateEvidence>,
    pub runbook: Runbook,
}

impl OperationReport {
    /// The worst run without a failure, with the tool that the verdict is about.
    pub fn fault_free(&self) -> &TrialOutcome {
        &self.tools[0].outcome
    }

    /// The verdict, which does not depend on the runs with an injected failure.
    pub fn verdict(&self) -> Verdict {
        Verdict::of(!self.is_safe_with(self.fault_free()), !self.findings.inconclusive.is_empty())
    }

    /// Whether nothing speaks against the operation, if this is its fault-free run.
    pub(crate) fn is_safe_with(&self, fault_free: &TrialOutcome) -> bool {
        let Findings { blockers, data_loss, .. } = &self.findings;
        blockers.is_empty()
            && data_loss.is_empty()
            && self.states.impacts.is_empty()
            && self.states.lost_tolerance.is_empty()
            && self.capacity.first_problem().is_none()
            && fault_free.is_safe()
    }

    /// Reports how the result depends on the catch-up time and the DNS cache, if they are unknown.
    pub(crate) fn review_unknown_times(&mut self) {
        if let Some(stale) = &self.tools[0].with_stale_dns {
            let text = "restarted pods get new addresses, and the result is worse if DNS caches \
             keep the old ones for the JVM's full 30 s. Pass `--dns-cache` to include a cache \
             time in the verdict"
                .to_owned();
            let findings = &mut self.findings;
            if stale.ends_well() && !stale.stays_unavailable {
                findings.remarks.push(text);
            } else {
                findings.inconclusive.push(text);
            }
        }

        let ToolResult { tool, depends_on_catch_up, safe_up_to_seconds, outcome, .. } =
            &self.tools[0];
        if self.catch_up_ms.is_none() && outcome.is_safe() && *depends_on_catch_up {
            let reason = format!(
                "with `{}`, it is safe only if a restarted broker catches up within {} s; pass the \
                 real time with `--catch-up`",
                tool.name(),
                safe_up_to_seconds.unwrap_or_default()
            );
            self.findings.inconclusive.insert(0, reason);
        }
    }

    /// The title of the first step that cannot be rolled back.
    pub fn point_of_no_return(&self) -> Option<&str> {
        let step = self.runbook.steps.iter().find(|step| step.is_irreversible)?;
        Some(&step.title)
    }

    /// Every run that the report refers to.
    pub fn runs(&self) -> impl Iterator<Item = &TrialOutcome> {
        let cells = self.rows.iter().flat_map(|row| &row.cells);
        let cells = cells.flat_map(|cell| cell.rollback.iter().chain([&cell.forward]));
        let tools =
            self.tools.iter().flat_map(|tool| tool.with_stale_dns.iter().chain([&tool.outcome]));
        cells
            .chain(tools)
            .chain(&self.rollback)
            .chain(self.gates.iter().flat_map(|gate| &gate.without))
    }
}
