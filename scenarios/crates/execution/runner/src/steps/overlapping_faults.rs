//! Detects a fault that ends early because it overlaps with a shorter one.
//!
//! Faults do not stack: when the `for` duration of a step elapses, its links and nodes return to
//! normal, even if another step has applied the same fault to them. The run then no longer tests
//! what the scenario describes, so it is inconclusive.

use machine::Instant;
use report::run::InconclusiveKind::StepIncomplete;
use report::run::InconclusiveReason;
use scenario::action::ActionKind;
use scenario::plan::PlannedStep;
use world::Fault;

#[derive(Default)]
pub(crate) struct OverlappingFaults(Vec<ActiveFault>);

/// A fault that the scenario has not ended yet.
struct ActiveFault {
    step: String,
    /// The changes that would end the fault, one for each link or node that still has it.
    recoveries: Vec<Fault>,
    /// The other step whose `for` duration ended the fault, and the time at which it did.
    ended_by: Option<(String, Instant)>,
}

impl OverlappingFaults {
    /// Records a step that applies `faults`. `faults_of` returns the faults that another action
    /// would apply to the same targets.
    pub fn step_applied(
        &mut self,
        step: &PlannedStep,
        faults: &[Fault],
        now: Instant,
        faults_of: impl FnOnce(&ActionKind) -> Vec<Fault>,
    ) {
        for active in &mut self.0 {
            active.end_as_intended(faults, now);
        }
        let kind = &step.action.kind;
        // Clock jumps add up, and each `add-members` step has its own nodes.
        let is_independent =
            matches!(kind, ActionKind::ClockJump { .. } | ActionKind::AddMembers { .. });
        if !step.is_best_effort
            && !is_independent
            && let Some(undo) = kind.undo().filter(|undo| undo != kind)
        {
            let recoveries = faults_of(&undo);
            self.0.push(ActiveFault { step: step.id.clone(), recoveries, ended_by: None });
        }
        self.0.retain(|active| !active.recoveries.is_empty() || active.ended_by.is_some());
    }

    /// Records that the `for` duration of a step has elapsed. `recoveries` are the changes that
    /// undo the step. `applied` is the subset that was applied, which excludes links to nodes that
    /// are still isolated.
    pub fn step_undone(
        &mut self,
        step: &PlannedStep,
        recoveries: &[Fault],
        applied: &[Fault],
        now: Instant,
    ) {
        for active in &mut self.0 {
            if active.step == step.id {
                active.end_as_intended(recoveries, now);
            } else if active.recoveries.iter().any(|recovery| includes(applied, recovery))
                || applied.iter().any(|fault| {
                    matches!(fault, Fault::DiskAt { .. }) && includes(&active.recoveries, fault)
                })
            {
                active.ended_by.get_or_insert((step.id.clone(), now));
            }
        }
    }

    /// Reports the first fault that ended early, if any.
    pub fn finish(&self) -> Option<InconclusiveReason> {
        self.0.iter().find_map(|ActiveFault { step, ended_by, .. }| {
            let (other, at) = ended_by.as_ref()?;
            Some(StepIncomplete.with(format!(
                "the fault of step `{step}` ended early at {at}, when step `{other}` was undone on \
                 the same links or nodes; do not let the two faults overlap, or set \
                 `best-effort = true` on `{step}` to allow this"
            )))
        })
    }
}

/// Whether the `applied` changes have the effect of `recovery`.
fn includes(applied: &[Fault], recovery: &Fault) -> bool {
    let is_healed = match *recovery {
        Fault::Heal { from, to } | Fault::Release { from, to } => {
            applied.contains(&Fault::HealAll) || applied.contains(&Fault::Heal { from, to })
        }
        Fault::DiskAt { node, ref fault, .. } => {
            applied.contains(&Fault::Disk { node, fault: fault.clone() })
        }
        _ => false,
    };
    is_healed || applied.contains(recovery)
}

impl ActiveFault {
    fn end_as_intended(&mut self, applied: &[Fault], now: Instant) {
        let count = self.recoveries.len();
        self.recoveries.retain(|recovery| !includes(applied, recovery));
        // Two faults that end at the same time do not shorten each other.
        if self.recoveries.len() < count {
            self.ended_by.take_if(|(_, at)| *at == now);
        }
    }
}
