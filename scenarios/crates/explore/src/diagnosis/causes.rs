//! Finds the steps without which an interruption is gone or shorter, or a check does not fail.

use std::time::Duration;

use report::diagnosis::{Cause, CausingStep, Subject};
use report::run::Run;

use super::reruns::{OUTAGE_MIN, Rerun, Reruns};

/// A step of the scenario that was executed in time to be a cause.
struct Candidate<'a> {
    id: &'a str,
    /// Its last execution before the effect, or else its first.
    executed: usize,
    /// Whether that was before the effect began.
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
        if let Some(left) = what_is_left(subject, &rerun, reruns.run) {
            let ends_beginning = match subject {
                Subject::Outage(index) => {
                    !rerun.has_beginning_of(&reruns.run.impact.outages[index])
                }
                Subject::Violation(_) => true,
            };
            let is_direct = candidate.is_before && ends_beginning;
            found.push((is_direct, CausingStep::new(candidate.executed, left)));
        }
    }
    if !found.is_empty() {
        // The last step before it that it cannot begin without, then those that make it longest.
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

/// Several steps may each be enough. Leaves out all, and then takes back those that do not matter.
fn together(
    subject: Subject,
    mut needed: Vec<Candidate<'_>>,
    reruns: &mut Reruns<'_>,
) -> Option<Cause> {
    let mut helps = |steps: &[Candidate<'_>], but: Option<usize>| {
        let ids = steps.iter().enumerate().filter(|(index, _)| Some(*index) != but);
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

/// How much of the subject is left in a run without a step; `None` if that is no less. Leaving out
/// any step shifts the phases of timers, so an interruption that still begins has to be halved.
fn what_is_left(subject: Subject, rerun: &Rerun, run: &Run) -> Option<Duration> {
    if rerun.is_free_of(subject, run) {
        return Some(Duration::ZERO);
    }
    let Subject::Outage(index) = subject else { return None };
    if rerun.fails_before(subject, run) {
        return None;
    }
    let outage = &run.impact.outages[index];
    let length = run.length_of(outage);
    let left = rerun.interrupted(outage, run)?;
    let saved = length.saturating_sub(left);
    let is_shorter = if rerun.has_beginning_of(outage) { saved > left } else { saved > OUTAGE_MIN };
    is_shorter.then_some(left.max(Duration::from_micros(1)))
}

/// The steps before the effect, the last one first, and then those during it. A repair may be
/// needed for a failure to show, but faults come first.
fn candidates<'a>(subject: Subject, reruns: &Reruns<'a>) -> Vec<Candidate<'a>> {
    let run = reruns.run;
    let (begins, ends) = match subject {
        Subject::Violation(index) => (run.violations[index].at, run.violations[index].at),
        // What was on its way when a step came has waited since before it.
        Subject::Outage(index) => {
            let outage = &run.impact.outages[index];
            let ends = outage.to.unwrap_or(run.end());
            ((outage.from + OUTAGE_MIN).min(ends), ends)
        }
    };
    let before = run.steps.iter().enumerate().rev().filter(|(_, step)| step.at <= begins);
    let during = run.steps.iter().enumerate().filter(|(_, it)| begins < it.at && it.at <= ends);
    let mut candidates: Vec<Candidate<'a>> = Vec::new();
    for (executed, step) in before.chain(during) {
        // The end of a step goes with the step.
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
