//! Why clients were interrupted and checks failed. A run is cheap and deterministic, so it is asked
//! again instead of reasoned about:
//!
//! - a step is a **cause** if the run without it differs (`causes`);
//! - the **rule** that decided the length is what stood in the client's way (`rules`), unless
//!   the outage stays the same when that setting is changed;
//! - the **chain** follows the messages and timers from the cause to the effect (`chain`);
//! - a change is a **remedy** if the run with it is better (`remedies`).

mod causes;
mod chain;
mod remedies;
mod reruns;
pub mod rules;

use cluster::Cluster;
use machine::Instant;
use report::diagnosis::{Diagnosis, Reason, Subject};
use report::run::Run;
use report::time::{Micros, duration};
use runner::deploy::Deployment;
use runner::{RunObserver, outages};
use scenario::plan::Plan;

use reruns::Reruns;
use rules::Hindrance;

/// Runs a plan like [`runner::run`], and fills in [`Run::diagnoses`]. That repeats the run about
/// once for each step and each remedy, unless nothing was interrupted and nothing failed.
pub fn run(plan: &Plan, cluster: &Cluster, observer: &mut RunObserver<'_>) -> Run {
    let (mut run, deployment) = runner::run_with_deployment(plan, cluster, observer);
    diagnose(&mut run, plan, cluster, deployment);
    run
}

/// Fills in the diagnoses of a run that has ended with this deployment.
pub fn diagnose(run: &mut Run, plan: &Plan, cluster: &Cluster, deployment: Deployment) {
    let subjects = subjects(run);
    let hindrances: Vec<_> =
        subjects.iter().map(|it| hindrances_of(*it, run, plan, cluster, &deployment)).collect();
    drop(deployment);

    let mut reruns = Reruns::new(run, plan, cluster);
    let mut diagnoses = Vec::new();
    for (subject, mut hindrances) in subjects.into_iter().zip(hindrances) {
        let reason = |it: &Hindrance| Reason::new(it.rule.clone(), duration(it.lasted.as_micros()));
        let mut diagnosis = Diagnosis::new(subject, causes::find(subject, &mut reruns));
        diagnosis.refuted_settings =
            remedies::retain_deciding(&mut hindrances, subject, &mut reruns);
        diagnosis.reasons = hindrances.iter().map(reason).collect();
        diagnosis.chain = chain::of(&diagnosis, run);
        diagnosis.remedies = remedies::find(&diagnosis, &hindrances, &mut reruns);
        diagnoses.push(diagnosis);
    }
    run.diagnoses = diagnoses;
}

/// The main subject first, in case the run cannot be repeated often enough for all.
fn subjects(run: &Run) -> Vec<Subject> {
    let violations = run.violations.iter().enumerate().filter(|(index, one)| {
        let mut earlier = run.violations[..*index].iter();
        !one.is_about_outages() && earlier.all(|it| it.check != one.check || it.kind != one.kind)
    });
    let violations = violations.map(|(index, _)| Subject::Violation(index));
    let mut subjects: Vec<_> =
        violations.chain((0..run.impact.outages.len()).map(Subject::Outage)).collect();
    let main = run.main_subject();
    subjects.sort_by_key(|subject| Some(*subject) != main);
    subjects
}

fn hindrances_of(
    subject: Subject,
    run: &Run,
    plan: &Plan,
    cluster: &Cluster,
    deployment: &Deployment,
) -> Vec<Hindrance> {
    let Subject::Outage(index) = subject else { return Vec::new() };
    let outage = &run.impact.outages[index];
    let services = outages::services(plan, &deployment.clients);
    let service =
        services.iter().find(|it| it.name == outage.operation).expect("it is of a client");
    let wait = rules::Wait {
        client: service.node,
        partition: None,
        from: Instant::from_micros(outage.from.micros()),
        to: outage.to.map(|to| Instant::from_micros(to.micros())),
    };
    rules::hindrances(&wait, deployment, cluster)
}
