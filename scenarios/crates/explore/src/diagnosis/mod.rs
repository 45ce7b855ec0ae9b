//! Diagnoses outages and violations. Runs are cheap and deterministic, so the diagnosis re-runs the
//! scenario with changes instead of reasoning about it:
//!
//! - A step is a cause if removing it prevents the problem or shortens the outage (`causes`).
//! - The deciding setting is the one that blocked the client (`rules`), unless changing it has no
//!   effect on the outage.
//! - The event chain follows messages and timers from the cause to the effect (`chain`).
//! - A change is a mitigation if it improves the outcome of the run (`mitigations`).

mod causes;
mod chain;
mod mitigations;
mod reruns;
pub mod rules;

use cluster::Cluster;
use machine::Instant;
use report::diagnosis::{Diagnosis, Reason, Subject};
use report::run::Run;
use report::run_data;
use report::time::{Micros, duration};
use runner::deploy::Deployment;
use runner::{Engine, RunObserver, outages};
use scenario::plan::Plan;

use reruns::Reruns;
use rules::DecidingBlocker;

/// Runs a plan like [`runner::run`], and fills in [`Run::diagnoses`]. If the run has outages or
/// violations, this takes about one re-run per step and per candidate mitigation.
pub fn run(plan: &Plan, cluster: &Cluster, observer: &mut RunObserver<'_>) -> Run {
    run_on(&Engine::Model, plan, cluster, observer)
}

/// Like [`run`], with the run and its re-runs on `engine`.
pub fn run_on(
    engine: &Engine,
    plan: &Plan,
    cluster: &Cluster,
    observer: &mut RunObserver<'_>,
) -> Run {
    let (mut run, deployment) = engine.run_with_deployment(plan, cluster, observer);
    diagnose(&mut run, plan, cluster, deployment, engine);
    run
}

/// Fills in the diagnoses of a finished run, given its final deployment.
pub fn diagnose(
    run: &mut Run,
    plan: &Plan,
    cluster: &Cluster,
    deployment: Deployment,
    engine: &Engine,
) {
    if run.has_exceeded_memory() {
        return;
    }
    let subjects = subjects(run);
    let deciding_blockers: Vec<_> = subjects
        .iter()
        .map(|subject| deciding_blockers_of(*subject, run, plan, cluster, &deployment))
        .collect();
    drop(deployment);

    let mut reruns = Reruns::new(run, plan, cluster, engine);
    let mut diagnoses = Vec::new();
    let mut mitigated_runs = Vec::new();
    let is_for_report =
        engine.is_model() && run_data::recording(run).is_some() && run_data::metrics(run).is_some();
    for (subject, mut deciding_blockers) in subjects.into_iter().zip(deciding_blockers) {
        let reason = |blocker: &DecidingBlocker| {
            Reason::new(blocker.rule.clone(), duration(blocker.lasted.as_micros()))
        };
        let mut diagnosis = Diagnosis::new(subject, causes::find(subject, &mut reruns));
        diagnosis.refuted_settings =
            mitigations::retain_deciding(&mut deciding_blockers, subject, &mut reruns);
        diagnosis.reasons = deciding_blockers.iter().map(reason).collect();
        diagnosis.chain = chain::of(&diagnosis, run);
        for (mitigation, change) in mitigations::find(&diagnosis, &deciding_blockers, &mut reruns) {
            diagnosis.mitigations.push(mitigation);
            if is_for_report && Some(subject) == run.main_subject() {
                mitigated_runs.push(mitigations::record(&change, plan, cluster));
            }
        }
        diagnoses.push(diagnosis);
    }
    run.diagnoses = diagnoses;
    *run_data::mitigated_runs_mut(run) = mitigated_runs;
}

/// The outages and violations to diagnose. The most important one comes first, in case the re-run
/// budget does not cover all of them.
fn subjects(run: &Run) -> Vec<Subject> {
    let violations = run.violations.iter().enumerate().filter(|(index, violation)| {
        let mut earlier = run.violations[..*index].iter();
        !violation.is_about_outages()
            && earlier
                .all(|other| other.invariant != violation.invariant || other.kind != violation.kind)
    });
    let violations = violations.map(|(index, _)| Subject::Violation(index));
    let mut subjects: Vec<_> =
        violations.chain((0..run.impact.outages.len()).map(Subject::Outage)).collect();
    let main = run.main_subject();
    subjects.sort_by_key(|subject| Some(*subject) != main);
    subjects
}

fn deciding_blockers_of(
    subject: Subject,
    run: &Run,
    plan: &Plan,
    cluster: &Cluster,
    deployment: &Deployment,
) -> Vec<DecidingBlocker> {
    let Subject::Outage(index) = subject else { return Vec::new() };
    let outage = &run.impact.outages[index];
    let services = outages::services(plan, &deployment.clients);
    let service = services
        .iter()
        .find(|service| service.name == outage.operation)
        .expect("every outage belongs to a client");
    let wait = rules::Wait {
        client: service.node,
        partition: None,
        from: Instant::from_micros(outage.from.micros()),
        to: outage.to.map(|to| Instant::from_micros(to.micros())),
    };
    rules::deciding_blockers(&wait, deployment, cluster)
}
