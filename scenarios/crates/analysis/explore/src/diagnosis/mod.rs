//! Explains a run with what was observed or tested. Runs are cheap and deterministic, so the
//! diagnosis re-runs the scenario with changes instead of reasoning about it:
//!
//! - A step is a cause if removing it prevents or reduces the subject (`causes`).
//! - The phases of an outage come with the run. Where they leave a question, events are shown.
//! - The events are entries of the run's timeline (`events`, `chain`).
//! - A change is a mitigation if it reduces the subject, also with other seeds (`experiments`). The
//!   changes come from a table of settings (`settings`) and from the cluster's shape (`shapes`).
//!
//! Heuristics (`signs`) only choose which events to show and which changes to try.

mod causes;
mod chain;
mod events;
mod experiments;
mod reruns;
mod setting_table;
mod settings;
mod shapes;
mod signs;

use report::condition::Phase;
use report::diagnosis::{Diagnosis, Subject};
use report::run::{Run, Violation};
use report::run_data;
use report::time::covered_time;
use runner::{Case, RunObserver};

use reruns::Reruns;

/// Runs a case, and diagnoses its leading subjects.
pub fn run(case: &Case<'_>, observer: &mut RunObserver<'_>) -> Run {
    let mut run = case.run_with(observer);
    let subjects = run.leading_subjects();
    diagnose(&mut run, &subjects, case);
    run
}

/// Like [`run`], but tries no changes, which takes most of the time.
pub fn run_without_experiments(case: &Case<'_>, observer: &mut RunObserver<'_>) -> Run {
    let mut run = case.run_with(observer);
    let mut reruns = Reruns::new(&run, case);
    run.diagnoses =
        run.leading_subjects().into_iter().map(|subject| explain(subject, &mut reruns)).collect();
    run
}

/// A diagnosis with the causing steps and the events.
fn explain(subject: Subject, reruns: &mut Reruns<'_>) -> Diagnosis {
    let run = reruns.run;
    let cause = causes::find(subject, reruns);
    let mut diagnosis = Diagnosis::new(subject, subject.amount_in(run, run), cause);
    diagnosis.chain = chain::of(&diagnosis, run);
    diagnosis.phases = subject.phases(run).to_vec();
    if !is_explained_by_phases(&diagnosis, run) {
        diagnosis.events = events::of(&diagnosis, run);
    }
    diagnosis
}

/// Whether the main phases cover half of the subject, and each ends at a fault or a setting.
fn is_explained_by_phases(diagnosis: &Diagnosis, run: &Run) -> bool {
    let phases = diagnosis.main_phases(run);
    let covered = covered_time(phases.iter().map(|phase| phase.period).collect(), run.end());
    !phases.is_empty()
        && phases.into_iter().all(Phase::has_root)
        && 2 * covered >= diagnosis.subject.period(run).length(run.end())
}

/// Fills in [`Run::diagnoses`] for `subjects`, of which the first is searched most thoroughly. This
/// takes about one re-run per step and per change, and three more for each change that helps. The
/// re-runs use all cores, and together simulate at most a few million events.
pub fn diagnose(run: &mut Run, subjects: &[Subject], case: &Case<'_>) {
    if run.has_exceeded_memory() {
        return;
    }

    let mut reruns = Reruns::new(run, case);
    let mut diagnoses = Vec::new();
    let mut mitigated_runs = Vec::new();
    let is_for_report = case.engine().is_model()
        && run_data::recording(run).is_some()
        && run_data::metrics(run).is_some();

    for &subject in subjects {
        // No re-run evaluates the cluster's files.
        if subject.violation(run).is_some_and(Violation::is_file_error) {
            continue;
        }

        let mut diagnosis = explain(subject, &mut reruns);
        if subject.violation(run).is_some_and(Violation::is_guest_failure) {
            // The cluster's events need not concern this bug, and a setting would only hide it.
            diagnosis.events.clear();
            diagnoses.push(diagnosis);
            continue;
        }
        let is_main = diagnoses.is_empty();
        for (experiment, candidate) in experiments::find(&diagnosis, is_main, &mut reruns) {
            diagnosis.experiments.push(experiment);
            // The count has grown if this experiment is a mitigation. The report shows its run.
            if is_for_report && is_main && diagnosis.mitigations().count() > mitigated_runs.len() {
                mitigated_runs.push(candidate.record(case));
            }
        }
        diagnoses.push(diagnosis);
    }

    run.diagnoses = diagnoses;
    *run_data::mitigated_runs_mut(run) = mitigated_runs;
}
