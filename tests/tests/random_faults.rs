//! The limits within which random faults stay, and what they never excuse.

use explore::chaos::ChaosSource;
use report::batch::Batch;
use report::run::{Run, Verdict};
use report::style::Style;
use runner::Case;
use scenario::kafka_variant::KafkaVariant;
use tests::{run_source, seeds_or};

const STYLE: Style = Style { colour: false, width: 400 };

/// Three brokers with one partition, and a producer. `rest` follows the topic's settings.
fn source(topic: &str, acks: &str, rest: &str) -> String {
    format!(
        "name = 'x'\nduration = '60s'\n\
         clients = [{{ id = 'p', produce = {{ topic = 't', rate = '5/s', acks = '{acks}' }} }}]\n\
         [cluster]\ncontrollers = 3\nbrokers = 3\ntopics = [{{ name = 't', {topic} }}]\n{rest}"
    )
}

fn random_run(source: &str, seed: u64) -> Run {
    let base = scenario::parse(source, "x").expect("the scenario is valid");
    let cluster = base.build_cluster(None).expect("the scenario defines its own cluster");
    let source = ChaosSource::Scenario(base.into(), cluster.into());
    let (scenario, cluster) = source.generate(seed).expect("the scenario is valid");
    Case::new(&scenario, &cluster, seed).run()
}

#[test]
fn a_sound_cluster_survives_the_default_faults() {
    let source = source("replication-factor = 3, min-insync-replicas = 2", "all", "");
    for seed in seeds_or(14..=22) {
        let run = random_run(&source, seed);
        assert_eq!(run.verdict, Verdict::Pass, "seed {seed}: {}", tests::problems(&run));
        assert_eq!(run.impact.lost_records(), 0, "seed {seed}");
    }
}

#[test]
fn random_faults_allow_only_the_losses_that_the_scenario_allows() {
    let allowed = "[expect]\nallowed-losses = [{ records = 'acked(t)', rule = 'disk-loss' }]";
    // Seed 3 cuts the power of each host in turn.
    for (expect, verdict) in [("", Verdict::Fail), (allowed, Verdict::Pass)] {
        let run = random_run(&source("replication-factor = 1", "all", expect), 3);
        assert!(run.impact.lost_records() > 0);
        assert_eq!(run.verdict, verdict, "{}", tests::problems(&run));
    }
}

#[test]
fn a_loss_that_passes_is_on_the_verdict_line_of_every_format() {
    let allowed = "[expect]\nallowed-losses = [{ records = 'acked(t)', rule = 'disk-loss' }]";
    assert_names_loss(&random_run(&source("replication-factor = 1", "all", allowed), 3));
    assert_names_loss(&random_run(&source("replication-factor = 3", "0", ""), 2));
}

fn assert_names_loss(run: &Run) {
    let batch = Batch::from(run);
    for text in [
        render::text::short(run, &STYLE),
        render::text::one_line(run, &STYLE),
        render::sweep::render(&batch, &STYLE),
        render::sweep::by_scenario::render(&batch, &STYLE),
        render::sweep::by_scenario::lines(&batch, &STYLE).concat(),
    ] {
        let line = text.lines().next().expect("there is a verdict");
        assert!(line.starts_with("PASS") && line.contains("lost"), "{line}");
    }
    assert!(render::sweep::junit(&batch).contains("1 run passed; 1 run lost records"));
    assert!(render::sweep::markdown(&batch).contains("1 run lost records"));
}

#[test]
fn the_last_copies_are_those_whose_loss_would_leave_none() {
    for (first, expected) in [("nothing'", ""), ("stop', nodes = 'kafka-2'", "kafka-1")] {
        let steps = format!(
            "[timeline]\nsteps = [{{ at = '10s', do = '{first} }}, \
             {{ id = 'last', at = '30s', do = 'pause', nodes = 'last-copies', for = '1s', \
             best-effort = true }}]"
        );
        let run = run_source(&source("replicas = [[1, 2]]", "all", &steps), "x", 1);
        let step = run.steps.iter().find(|step| step.id == "last");
        assert_eq!(step.map(|step| step.nodes.join(", ")).unwrap_or_default(), expected);
    }
}

#[test]
fn a_fault_can_follow_a_packet_between_zookeeper_servers() {
    let source = "name = 'x'\nduration = '20s'\ncluster = { zookeeper = 3 }\n\
        clients = [{ id = 'w', write = { path = '/a' } }]\n\
        [[timeline.steps]]\nid = 'hit'\nstarting = '10s'\nrequest = { api = 'PROPOSAL' }\n\
        do = 'kill'\nnodes = 'trigger-node(hit)'\n\
        [expect]\nfinally = ['victims(hit) is down', 'zk.epoch = 2']";
    let run = run_source(source, "x", 1);
    assert_eq!(run.verdict, Verdict::Pass, "{}", tests::problems(&run));
}

#[test]
fn dense_runs_change_leaders_in_quick_succession() {
    let source = ChaosSource::Portfolio(KafkaVariant::KRAFT);
    let leader_changes = (1..=12).map(|seed| {
        let (scenario, cluster) = source.generate(seed).expect("no files are needed");
        let run = Case::new(&scenario, &cluster, seed).run();
        if scenario.duration.value.as_millis() < 120_000 { run.impact.leader_changes } else { 0 }
    });
    assert!(leader_changes.max() >= Some(3));
}

#[test]
fn a_broker_is_back_before_the_next_host_fails_however_long_its_session_lasts() {
    let source = "name = 'x'\nduration = '60s'\n\
        [cluster]\nzookeeper = 3\nbrokers = 3\nkafka-version = '3.9'\n\
        kafka-config = { 'zookeeper.session.timeout.ms' = 40000 }\n\
        [chaos]\nfaults = ['kill']\nlasts = '1s'\n\
        [expect]\nalways = [{ condition = 'count((brokers, zk.servers) is up) >= 5' }]";
    let run = random_run(source, 1);
    assert_eq!(run.verdict, Verdict::Pass, "{}", tests::problems(&run));
}

/// The generated scenarios of a sweep with ZooKeeper, as TOML.
fn generated_scenarios() -> impl Iterator<Item = String> {
    let variant = KafkaVariant::all().filter(|variant| !variant.is_kraft).last();
    let source = ChaosSource::Portfolio(variant.expect("ZooKeeper mode is simulated"));
    (1..=2000).map(move |seed| source.generate(seed).expect("no files are needed").0.to_toml())
}

/// A server may not start after a torn write, so two such servers could leave no majority.
#[test]
fn at_most_one_zookeeper_server_has_torn_writes() {
    let torn_servers = generated_scenarios().map(|source| {
        let is_torn =
            |id: &u8| source.contains(&format!("do = \"torn-tail\", nodes = \"zk-{id}\""));
        (1..=7).filter(is_torn).count()
    });
    assert_eq!(torn_servers.max(), Some(1));
}

/// Otherwise a tool that waits for a connection could set the low throttle last.
#[test]
fn a_low_throttle_is_raised_only_after_it_was_set() {
    let throttled = generated_scenarios().filter(|source| source.contains("id = \"throttled-"));
    let throttled = Vec::from_iter(throttled);
    assert!(!throttled.is_empty());
    for source in throttled {
        assert!(source.contains("when = \"done(throttled-"), "{source}");
    }
}
