//! Derives the expectations of the generated scenario from the measurements of several runs. The
//! bounds are wide enough for other seeds, but no wider.

use machine::{SortedMap, SortedSet};
use scenario::build::{ExpectEntry, finally, outage};
use scenario::client::Acks;
use scenario::expect::LossCause;

use super::experiment::Experiment;
use super::measurement::Measurement;
use super::question::Question;
use super::scenario_text::{BEHIND_STEP, Expected, allowed_loss};

/// How long clients may be interrupted in ways that no run has shown: the lost server may be the
/// one that holds the session, or a record may have been committed at the last moment.
const OTHER_SEEDS_SECONDS: u64 = 20;

/// The expectations that all these runs meet.
pub fn expected(question: &Question, experiment: &Experiment, runs: &[Measurement]) -> Expected {
    let exits = experiment.admin_steps.iter().map(|admin| {
        common(runs, |run| {
            run.admins.get(&admin.id).and_then(|(_, result)| Some(result.as_ref()?.exit_code))
        })
        .flatten()
    });
    let exits = exits.collect();
    let mut entries = expected_outages(question, experiment, runs);
    let acks_all = question.acks == Acks::All;
    let has_lost = |topic: &str| runs.iter().any(|run| run.lost.keys().any(|(of, _)| of == topic));
    for tested in &experiment.topics {
        let name = &tested.topic.name;
        if acks_all && !has_lost(name) {
            entries.push(finally(&format!("lost({name}) = 0")));
        }
        let losses = LossCause::ALL.into_iter().filter(|(word, cause)| {
            let may_lose = !acks_all && question.followers_behind.is_some();
            let has_lost =
                |rule| runs.iter().any(|run| run.lost.contains_key(&(name.clone(), rule)));
            has_lost(*word)
                // Consumers may have read what the last replica lost.
                || *cause == LossCause::LostDiskData && has_lost(LossCause::LastReplica.keyword())
                || may_lose && *cause == LossCause::AcksOne
        });
        entries.extend(losses.map(|(_, cause)| allowed_loss(name, cause)));
    }
    if !experiment.topics.is_empty() {
        if runs.iter().all(|run| run.given_up == 0) {
            let producers = experiment.topics.iter().map(|tested| tested.producer.as_str());
            let producers = producers.collect::<Vec<_>>().join(", ");
            entries.push(finally(&format!("failed({producers}) = 0")));
        }
        if let Some(offline) = common(runs, |run| run.final_state.offline_partitions) {
            entries.push(finally(&format!("offline-partitions = {offline}")));
        }
    }
    let quorum = if experiment.is_kraft() { "controller.quorum" } else { "zk.quorum" };
    match common(runs, |run| run.final_state.quorum) {
        Some(true) => entries.push(finally(quorum)),
        Some(false) => entries.push(finally(&format!("not {quorum}"))),
        None => {}
    }
    Expected { about: String::new(), entries, exits }
}

/// The value of `of` if it is the same in all runs.
fn common<T: PartialEq>(runs: &[Measurement], of: impl Fn(&Measurement) -> T) -> Option<T> {
    let mut all = runs.iter().map(of);
    let first = all.next()?;
    all.all(|other| other == first).then_some(first)
}

/// For each operation: whether it may be interrupted to the end, and for how long otherwise.
fn expected_outages(
    question: &Question,
    experiment: &Experiment,
    runs: &[Measurement],
) -> Vec<ExpectEntry> {
    let mut operations = Vec::new();
    if let Some(session) = &experiment.session {
        operations.extend([format!("session({session})"), format!("write({session})")]);
    }
    for tested in &experiment.topics {
        operations.push(format!("produce({})", tested.producer));
        operations.push(format!("consume({})", tested.consumer));
    }
    let mut open: SortedMap<&str, SortedSet<u64>> = SortedMap::new();
    let mut longest: SortedMap<&str, u64> = SortedMap::new();
    for run in runs {
        for outage in &run.outages {
            match outage.to {
                None => {
                    open.entry(&outage.operation).or_default().insert(run.seed);
                }
                Some(to) => {
                    let known = longest.entry(&outage.operation).or_default();
                    *known = (*known).max((to - outage.from).div_ceil(1_000_000));
                }
            }
        }
    }
    // Clients already wait while the followers fall behind.
    let first = match question.followers_behind {
        Some(_) => BEHIND_STEP,
        None => &experiment.losses[0].id,
    };
    let window = format!("{first}..end");
    let mut entries = Vec::new();
    for operation in &operations {
        let always = open.get(operation.as_str()).is_some_and(|seeds| seeds.len() == runs.len());
        if open.contains_key(operation.as_str()) {
            let entry = outage(operation);
            let entry = if always { entry.begins(&*window) } else { entry.may_begin(&*window) };
            entries.push(entry.ends("never"));
        }
        if !always {
            let seconds = longest.get(operation.as_str()).copied().unwrap_or_default();
            let limit = (seconds + seconds / 4 + 2).max(OTHER_SEEDS_SECONDS);
            let entry = outage(operation).may_begin(&*window).ends("<= end");
            entries.push(entry.lasts(format!("<= {limit}s")));
        }
    }
    entries
}
