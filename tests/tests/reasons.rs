//! Reasons are true: the terminal, `explain` and the page name the same cause, the run without it
//! is better, and so is the run with each remedy. The changes are made here a second time, from the
//! words of the report.
//!
//! `REHEARSAL_SEEDS=1..450 cargo test --test main reasons -- --include-ignored` tries more.

use std::fs;

use cluster::{Cluster, Origin, Property};
use explore::chaos::ChaosSource;
use explore::diagnosis;
use machine::Duration;
use render::explain::Explanation;
use render::{html, text};
use report::diagnosis::{Cause, Subject};
use report::run::{Outage, Run};
use report::style::Style;
use report::time::Micros;
use runner::RunObserver;
use scenario::action::ActionKind;
use scenario::client::ClientWorkload;
use scenario::plan::{self, Plan};
use scenario::platform::Platform;
use scenario::selector::Selector;
use tests::{library_sample, seeds_or, stem};

#[test]
#[ignore = "full suite"]
fn the_library_has_true_reasons() {
    let mut causes = 0;
    for path in library_sample() {
        let source = fs::read_to_string(&path).expect("a scenario file is text");
        let script = scenario::parse(&source, stem(&path)).expect("it is valid");
        let cluster = script.build_cluster(None).expect("it defines its own cluster");
        causes += verify(&plan::make_plan(&script, &cluster, 1), &cluster);
    }
    assert!(causes > 0, "the sample has interruptions");
}

#[test]
fn random_runs_have_true_reasons() {
    let mut interrupted = 0;
    for seed in seeds_or(1..=4) {
        let source = if seed % 2 == 0 {
            ChaosSource::Default
        } else {
            ChaosSource::Platform(Platform::KRAFT)
        };
        let (script, cluster) = source.draw(seed).expect("the default needs no files");
        interrupted += verify(&plan::make_plan(&script, &cluster, seed), &cluster).min(1);
    }
    assert!(interrupted > 0, "some runs have interruptions");
    println!("{interrupted} random runs had an interruption");
}

/// Returns how many interruptions have a cause.
fn verify(plan: &Plan, cluster: &Cluster) -> usize {
    let mut observer = RunObserver { records_story: true, ..RunObserver::default() };
    let run = diagnosis::run(plan, cluster, &mut observer);
    let context = format!("{} with seed {}", plan.scenario, plan.seed);
    assert_same_words(&run, &context);

    let mut causes = 0;
    for (index, outage) in run.impact.outages.iter().enumerate() {
        let diagnosis = run.diagnosis(Subject::Outage(index)).expect("each has a diagnosis");
        let context = format!("{context}: {outage:?} {diagnosis:?}");
        let left = |change: &dyn Fn(&mut Plan, &mut Cluster)| {
            let mut plan = plan.clone();
            let mut cluster = cluster.clone();
            change(&mut plan, &mut cluster);
            overlap(outage, &run, &runner::run(&plan, &cluster, &mut RunObserver::default()))
        };
        let length = run.length_of(outage).micros();
        let named = match &diagnosis.cause {
            Cause::Steps(steps) => vec![steps[0].step],
            Cause::Together(steps) => steps.clone(),
            Cause::NoStep => continue,
            _ => panic!("{context}"),
        };
        let ids: Vec<_> = named.iter().map(|step| &run.steps[*step].id).collect();
        assert!(left(&|plan, _| disarm(plan, &ids)) < length.max(1), "{context}");
        causes += 1;
        for remedy in &diagnosis.remedies {
            let after = left(&|plan, cluster| follow(&remedy.change, &run, plan, cluster));
            assert!(after < length, "{}: {context}", remedy.change);
        }
    }
    causes
}

fn assert_same_words(run: &Run, context: &str) {
    let Some(main) = run.main_subject().and_then(|subject| run.diagnosis(subject)) else { return };
    let style = Style { colour: false, width: 160 };
    let page = html::page(run).expect("its story was recorded");
    let explanation =
        Explanation::of(run, None).expect("there is something to explain").render(&style);
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    for report in [text::answer(run, &style), explanation, page] {
        for (_, line) in main.lines(run) {
            assert!(words(&report).contains(&words(&line)), "{context}: {line}");
        }
    }
}

/// For how long the same client is interrupted in `other` during an outage of `run`.
fn overlap(outage: &Outage, run: &Run, other: &Run) -> u64 {
    let own = other.impact.outages.iter().filter(|one| one.operation == outage.operation);
    let end = outage.to.unwrap_or(run.end());
    own.map(|one| one.to.unwrap_or(other.end()).min(end).saturating_sub(one.from.max(outage.from)))
        .map(Micros::micros)
        .sum()
}

/// Replaces steps by ones that do nothing, so that others can still refer to them.
fn disarm(plan: &mut Plan, ids: &[&String]) {
    for step in plan.steps.iter_mut().filter(|step| ids.contains(&&step.id)) {
        step.action.kind = ActionKind::ClockJump { by: 0 };
        step.undo = None;
    }
}

/// Does what a remedy says.
fn follow(advice: &str, run: &Run, plan: &mut Plan, cluster: &mut Cluster) {
    let words: Vec<_> = advice.split([' ', '=', '`']).filter(|word| !word.is_empty()).collect();
    match words[..] {
        ["an", "orderly", "stop", .., id] => {
            let steps = plan.steps.iter_mut().filter(|step| step.id == id);
            steps.for_each(|step| step.action.kind = ActionKind::Stop);
        }
        ["keeping", node, .., id] => {
            let mut nodes = run.steps.iter().find(|it| it.id == id).expect("it ran").nodes.clone();
            nodes.retain(|other| other != node);
            let step = plan.steps.iter_mut().find(|step| step.id == id).expect("it is planned");
            step.action.targets = Selector::Nodes(nodes);
        }
        ["all", "brokers", "in", "bootstrap.servers"] => {
            for client in plan.clients.iter_mut().filter(|it| !it.bootstrap.is_empty()) {
                client.bootstrap = cluster.brokers.iter().map(|it| it.client_address()).collect();
            }
        }
        ["request.timeout.ms", ms, "for", "clients"] => {
            let timeout = Some(Duration::from_millis(ms.parse().expect("a number")));
            for client in &mut plan.clients {
                match &mut client.work {
                    ClientWorkload::Produce(producer) => producer.request_timeout = timeout,
                    ClientWorkload::Consume(consumer) => consumer.request_timeout = timeout,
                    _ => {}
                }
            }
        }
        [key, value, "for", name] => {
            let topic = plan.topics.iter_mut().find(|it| it.name == name).expect("it is declared");
            if key != "replication-factor" {
                topic.config.insert(key.to_owned(), value.to_owned());
                return;
            }
            topic.replication_factor = value.parse().expect("a number");
            for replicas in topic.assignment.values_mut() {
                for id in cluster.brokers.iter().filter_map(|broker| broker.id()) {
                    if !replicas.contains(&id) && replicas.len() < topic.replication_factor as usize
                    {
                        replicas.push(id);
                    }
                }
            }
        }
        ["a", "quorum", "of", count, "servers"] => {
            scenario::cluster_section::extend_voters(cluster, count.parse().expect("a number"));
            plan.servers = cluster.voters().into_iter().map(str::to_owned).collect();
            for client in plan.clients.iter_mut().filter(|it| !it.connect.is_empty()) {
                client.connect.clone_from(&cluster.connect_string);
            }
        }
        ["dns-cache", "0s"] => cluster.hardware.dns_cache = Duration::ZERO,
        [key, value] => {
            for node in cluster.kafka_nodes_mut() {
                let origin = Origin::Derived("the test".to_owned());
                node.properties.push(Property { key: key.into(), value: value.into(), origin });
            }
        }
        _ => panic!("nobody can follow `{advice}`"),
    }
}
