//! Verifies diagnoses. The terminal report, `explain` and the HTML report must name the same cause,
//! and both removing that cause and applying each mitigation must shorten the outage. This test
//! applies the changes independently, by parsing the text of the report.
//!
//! `REHEARSAL_SEEDS=1..450 cargo test --test main reasons -- --include-ignored` runs more seeds.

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
use scenario::kafka_variant::KafkaVariant;
use scenario::plan::{self, Plan};
use scenario::selector::Selector;
use tests::{library_sample, seeds_or, stem};

#[test]
#[ignore = "full suite"]
fn library_diagnoses_are_correct() {
    let mut causes = 0;
    for path in library_sample() {
        let source = fs::read_to_string(&path).expect("the scenario file is readable");
        let scenario = scenario::parse(&source, stem(&path)).expect("the scenario is valid");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        causes += verify(&plan::make_plan(&scenario, &cluster, 1), &cluster);
    }
    assert!(causes > 0, "the sample must include outages");
}

#[test]
#[ignore = "full suite"]
fn diagnoses_of_random_runs_are_correct() {
    let mut unavailable = 0;
    for seed in seeds_or(1..=4) {
        let source = if seed % 2 == 0 {
            ChaosSource::Default
        } else {
            ChaosSource::KafkaVariant(KafkaVariant::KRAFT)
        };
        let (scenario, cluster) =
            source.generate(seed).expect("the default cluster needs no files");
        unavailable += verify(&plan::make_plan(&scenario, &cluster, seed), &cluster).min(1);
    }
    assert!(unavailable > 0, "some runs must have outages");
    println!("{unavailable} random runs had an outage");
}

#[test]
#[ignore = "full suite"]
fn capacity_incidents_get_their_reported_cause_and_a_mitigation_for_it() {
    for (name, reason, mitigation) in [
        ("traffic-burst-fills-the-disks", "full disk", "log.retention.bytes="),
        ("retention-exceeds-the-volumes", "full disk", "log.retention.bytes="),
        ("broker-failure-saturates-the-network", "network bandwidth", "a network bandwidth"),
        ("liveness-probe-kills-stalled-brokers", "the liveness probe", "a liveness probe"),
        ("grace-period-expires-during-a-roll", "grace-period=30s", "grace-period="),
    ] {
        let path = tests::root().join(format!("scenarios/library/{name}.toml"));
        let (scenario, cluster) = tests::load(&path);
        let plan = plan::make_plan(&scenario, &cluster, 1);
        verify(&plan, &cluster);
        let run = diagnosis::run(&plan, &cluster, &mut RunObserver::default());
        let main = run.main_subject().and_then(|subject| run.diagnosis(subject));
        let main = main.expect("the incident has an outage");
        assert!(main.lines(&run).iter().any(|(_, line)| line.starts_with(reason)), "{main:?}");
        assert!(
            main.mitigations.iter().any(|found| found.change.starts_with(mitigation)),
            "{name}"
        );
    }
}

/// Verifies the diagnoses of one run. Returns the number of outages that have a cause.
fn verify(plan: &Plan, cluster: &Cluster) -> usize {
    let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
    let run = diagnosis::run(plan, cluster, &mut observer);
    let context = format!("{} with seed {}", plan.scenario, plan.seed);
    assert_same_diagnosis(&run, &context);

    let mut causes = 0;
    for (index, outage) in run.impact.outages.iter().enumerate() {
        let diagnosis =
            run.diagnosis(Subject::Outage(index)).expect("every outage has a diagnosis");
        let context = format!("{context}: {outage:?} {diagnosis:?}");
        let remaining_outage = |change: &dyn Fn(&mut Plan, &mut Cluster)| {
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
        assert!(
            remaining_outage(&|plan, _| disable_steps(plan, &ids)) < length.max(1),
            "{context}"
        );
        causes += 1;
        for mitigation in &diagnosis.mitigations {
            let after = remaining_outage(&|plan, cluster| {
                apply_mitigation(&mitigation.change, &run, plan, cluster)
            });
            assert!(after < length, "{}: {context}", mitigation.change);
        }
    }
    causes
}

fn assert_same_diagnosis(run: &Run, context: &str) {
    let Some(main) = run.main_subject().and_then(|subject| run.diagnosis(subject)) else { return };
    let style = Style { colour: false, width: 160 };
    let page = html::page(run).expect("recording was enabled");
    let explanation =
        Explanation::of(run, None).expect("there is something to explain").render(&style);
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    let short = text::short(run, &style);
    for (_, line) in main.lines(run) {
        let markup = html::with_code(&line);
        for (report, line) in [(&short, &line), (&explanation, &line), (&page, &markup)] {
            assert!(words(report).contains(&words(line)), "{context}: {line}");
        }
    }
}

/// The total time during `outage` (from `run`) for which the same client is also unavailable in
/// `other`, in µs.
fn overlap(outage: &Outage, run: &Run, other: &Run) -> u64 {
    let own =
        other.impact.outages.iter().filter(|candidate| candidate.operation == outage.operation);
    let end = outage.to.unwrap_or(run.end());
    own.map(|candidate| {
        candidate.to.unwrap_or(other.end()).min(end).saturating_sub(candidate.from.max(outage.from))
    })
    .map(Micros::micros)
    .sum()
}

/// Replaces steps with no-ops, so that other steps can still refer to them.
fn disable_steps(plan: &mut Plan, ids: &[&String]) {
    for step in plan.steps.iter_mut().filter(|step| ids.contains(&&step.id)) {
        step.action.kind = ActionKind::ClockJump { by: 0 };
        step.undo = None;
    }
}

/// Parses the text of a mitigation and applies it to the plan and the cluster.
fn apply_mitigation(advice: &str, run: &Run, plan: &mut Plan, cluster: &mut Cluster) {
    let words: Vec<_> = advice.split([' ', '=', '`']).filter(|word| !word.is_empty()).collect();
    let seconds =
        |time: &str| Duration::from_secs(time.trim_end_matches('s').parse().expect("a number"));
    match words[..] {
        ["a", "controlled", "shutdown", .., id] => {
            let steps = plan.steps.iter_mut().filter(|step| step.id == id);
            steps.for_each(|step| step.action.kind = ActionKind::Stop);
        }
        ["excluding", node, .., id] => {
            let mut nodes = run
                .steps
                .iter()
                .find(|step| step.id == id)
                .expect("the step was executed")
                .nodes
                .clone();
            nodes.retain(|other| other != node);
            let step =
                plan.steps.iter_mut().find(|step| step.id == id).expect("the step is in the plan");
            step.action.targets = Selector::Nodes(nodes);
        }
        ["listing", "all", "brokers", "in", "bootstrap.servers"] => {
            for client in plan.clients.iter_mut().filter(|client| !client.bootstrap.is_empty()) {
                client.bootstrap =
                    cluster.brokers.iter().map(|broker| broker.client_address()).collect();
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
        [key, value, "for", "topic", name] => {
            let topic = plan
                .topics
                .iter_mut()
                .find(|topic| topic.name == name)
                .expect("the topic is declared");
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
            for client in plan.clients.iter_mut().filter(|client| !client.connect.is_empty()) {
                client.connect.clone_from(&cluster.connect_string);
            }
        }
        ["a", "disk", "size", "of", size, unit] => {
            cluster.hardware.disk_size = cluster::parse_size(&format!("{size}{unit}"));
        }
        ["a", "network", "bandwidth", "of", rate, unit, "per", "broker"] => {
            cluster.hardware.host_speed = cluster::parse_data_rate(&format!("{rate}{unit}"));
        }
        ["a", "liveness", "probe", "that", "fails", "after", time] => {
            let probe = cluster.hardware.liveness_probe.as_mut().expect("the cluster has a probe");
            probe.fails_after = seconds(time);
        }
        ["grace-period", time] => {
            for step in &mut plan.steps {
                if let ActionKind::Roll(roll) = &mut step.action.kind {
                    roll.grace_period = Some(seconds(time));
                }
            }
        }
        ["dns-cache", "0s"] => cluster.hardware.dns_cache = Duration::ZERO,
        [key, value] => {
            for node in cluster.kafka_nodes_mut() {
                let origin = Origin::Derived("the test".to_owned());
                node.properties.push(Property::new(key, value, origin));
            }
        }
        _ => panic!("cannot parse the mitigation `{advice}`"),
    }
}
