//! Finds the steps whose removal prevents a violation, or prevents or shortens an outage.

use std::time::Duration;

use report::diagnosis::{Cause, CausingStep, Subject};
use report::run::Run;

use super::reruns::{OUTAGE_MIN, Rerun, Reruns};

/// A scenario step that was executed early enough to be a cause.
struct Candidate<'a> {
    id: &'a str,
    /// The index of the step's last execution before the outage or violation. If there is none, the
    /// index of its first execution.
    executed: usize,
    /// Whether `executed` precedes the start of the outage or violation.
    is_before: bool,
    is_repair: bool,
}

pub(super) fn find(subject: Subject, reruns: &mut Reruns<'_>) -> Cause {
    let candidates = candidates(subject, reruns);
    let mut found = Vec::new();
    let mut is_complete = true;
    for candidate in &candidates {
        let Some(rerun) = reruns.without(&[candidate.id]) else {
            is_complete = false;
            continue;
        };
        if let Some(left) = remaining_outage(subject, &rerun, reruns.run) {
            let prevents_start = match subject {
                Subject::Outage(index) => {
                    !rerun.has_outage_at_start_of(&reruns.run.impact.outages[index])
                }
                Subject::Violation(_) => true,
            };
            let is_direct = candidate.is_before && prevents_start;
            found.push((is_direct, CausingStep::new(candidate.executed, left)));
        }
    }
    if !found.is_empty() {
        // The direct cause comes first: the latest step without which the problem does not start.
        // The other steps follow, ordered by how much they prolong the problem.
        let direct = found.iter().position(|(is_direct, _)| *is_direct);
        let first = direct.map(|index| found.remove(index));
        found.sort_by_key(|(_, step)| step.left);
        return Cause::Steps(first.into_iter().chain(found).map(|(_, step)| step).collect());
    }
    if !is_complete {
        return Cause::NotTried;
    }
    together(subject, candidates, reruns).unwrap_or(Cause::NotTried)
}

/// Handles the case in which several steps are each sufficient: removes all candidates, then
/// restores those that make no difference.
fn together(
    subject: Subject,
    mut needed: Vec<Candidate<'_>>,
    reruns: &mut Reruns<'_>,
) -> Option<Cause> {
    let mut helps = |steps: &[Candidate<'_>], except: Option<usize>| {
        let ids = steps.iter().enumerate().filter(|(index, _)| Some(*index) != except);
        let ids: Vec<_> = ids.map(|(_, step)| step.id).collect();
        if ids.is_empty() {
            return Some(false);
        }
        let rerun = reruns.without(&ids)?;
        Some(rerun.is_free_of(subject, reruns.run))
    };
    if !helps(&needed, None)? {
        return Some(Cause::NoStep);
    }
    for index in (0..needed.len()).rev() {
        if helps(&needed, Some(index))? {
            needed.remove(index);
        }
    }
    Some(Cause::Together(needed.iter().map(|step| step.executed).collect()))
}

/// Returns how much of the outage remains in a re-run without a step (zero if the outage or
/// violation no longer occurs), or `None` if there is no improvement. Removing any step shifts
/// timer phases, so an outage that still starts at the same time counts as improved only if it is
/// at least halved.
fn remaining_outage(subject: Subject, rerun: &Rerun, run: &Run) -> Option<Duration> {
    if rerun.is_free_of(subject, run) {
        return Some(Duration::ZERO);
    }
    let Subject::Outage(index) = subject else { return None };
    if rerun.fails_before(subject, run) {
        return None;
    }
    let outage = &run.impact.outages[index];
    let length = run.length_of(outage);
    let left = rerun.unavailable(outage, run)?;
    let saved = length.saturating_sub(left);
    let is_shorter =
        if rerun.has_outage_at_start_of(outage) { saved > left } else { saved > OUTAGE_MIN };
    is_shorter.then_some(left.max(Duration::from_micros(1)))
}

/// Returns the steps before the outage or violation, latest first, followed by the steps during it.
/// A step that ends a fault may be needed to expose a failure, but faults are listed first.
fn candidates<'a>(subject: Subject, reruns: &Reruns<'a>) -> Vec<Candidate<'a>> {
    let run = reruns.run;
    let (begins, ends) = match subject {
        Subject::Violation(index) => (run.violations[index].at, run.violations[index].at),
        // A request that was in flight when a step was executed started waiting before that step.
        Subject::Outage(index) => {
            let outage = &run.impact.outages[index];
            let ends = outage.to.unwrap_or(run.end());
            ((outage.from + OUTAGE_MIN).min(ends), ends)
        }
    };
    let before = run.steps.iter().enumerate().rev().filter(|(_, step)| step.at <= begins);
    let during =
        run.steps.iter().enumerate().filter(|(_, step)| begins < step.at && step.at <= ends);
    let mut candidates: Vec<Candidate<'a>> = Vec::new();
    for (executed, step) in before.chain(during) {
        // The undo action of a step is removed together with the step.
        let planned = reruns.plan.steps.iter().find(|planned| planned.id == step.id);
        let Some(planned) = planned else { continue };
        if !step.had_effect() {
            continue;
        }
        if candidates.iter().all(|known| known.id != step.id) {
            let is_before = step.at <= begins;
            let is_repair = planned.action.kind.is_repair();
            candidates.push(Candidate { id: &step.id, executed, is_before, is_repair });
        }
    }
    candidates.sort_by_key(|candidate| candidate.is_repair);
    candidates
}
