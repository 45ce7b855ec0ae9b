//! Manual playground actions affect only later events, and the saved scenario file reproduces them.

use lessons::playground::{Fork, ManualAction, Playground};
use rehearsal::{Run, Scenario, TargetCluster};
use report::run_data;
use runner::RunObserver;

/// Contains everything that a manual action could disturb: seeded random choices, a time relative
/// to the end of the run, and expectations.
const SCENARIO: &str = r#"
name = "busy"
duration = "20s"
cluster = { zookeeper = 3, brokers = 3, topics = [{ name = "orders", replication-factor = 3 }] }
clients = [{ id = "you-1", produce = { topic = "orders", rate = "2/s" } }]
timeline.steps = [
  { every = "1s", times = 8, do = "pause", nodes = "any 1 of zk-*", for = "1ms" },
  { at = "end - 10s", do = "describe-topic", expect-exit = 0 },
]
expect.never = [{ condition = "kafka-1 is not registered", during = "10s..end" }]
expect.allowed-losses = [{ records = "acked(orders)", rule = "acks=1" }]
"#;
const AT: u64 = 15_000_000;

fn playground() -> Playground {
    let scenario = scenario::parse(SCENARIO, "busy.toml").expect("the scenario is valid");
    let cluster = TargetCluster::FromScenario
        .resolve(&scenario)
        .expect("the scenario defines its own cluster");
    Playground { scenario, cluster, imported: Vec::new() }
}

#[test]
fn a_fork_preserves_the_past_and_is_reproduced_by_its_saved_file() {
    let actions = [
        ManualAction::Produce("orders".into(), "1".into()),
        ManualAction::Consume("orders".into()),
        ManualAction::ExpireSession("kafka-1".into()),
        ManualAction::Hold("zk-1".into(), "zk-3".into()),
        ManualAction::Release("zk-1".into(), "zk-3".into()),
    ];
    let fork = Fork { extra_minutes: 1, actions: (AT..).zip(actions).collect() };
    let (plain, _) = playground()
        .run(&Fork::default(), 7, &mut RunObserver::default())
        .expect("the scenario runs");
    let (forked, file) =
        playground().run(&fork, 7, &mut RunObserver::default()).expect("the scenario runs");
    let past = |run: &Run| {
        let timeline = run_data::timeline(run);
        timeline[..timeline.partition_point(|entry| entry.at < AT)].to_vec()
    };
    assert_eq!(past(&plain), past(&forked));
    assert_eq!(forked.clients[1].acknowledged, 1);
    assert!(forked.clients[2].read > 0);
    assert!(
        run_data::timeline(&forked)
            .iter()
            .any(|line| line.message.to_string().contains("expires the session of"))
    );
    let saved = Scenario::parse(&file).expect("the scenario is valid").assert_holds();
    assert_eq!(saved[0].fingerprint, forked.fingerprint);
}

#[test]
fn nodes_of_an_imported_cluster_keep_their_names() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/clusters/confluent-corrected/docker-compose.yml"
    );
    let scenario = playground().scenario;
    let cluster =
        TargetCluster::from(file).resolve(&scenario).expect("the scenario matches the cluster");
    let playground = Playground { scenario, cluster, imported: vec![file.into()] };
    let actions = vec![(AT, ManualAction::Node("kill".into(), "cp-kafka-2".into()))];
    let (run, file) = playground
        .run(&Fork { extra_minutes: 0, actions }, 1, &mut RunObserver::default())
        .expect("the scenario runs");
    let saved = Scenario::parse(&file).expect("the scenario is valid").assert_holds();
    assert_eq!(saved[0].fingerprint, run.fingerprint);
}

#[test]
fn invalid_actions_are_rejected() {
    for (at, action, expected) in [
        (AT, ManualAction::Node("kill".into(), "kafka-9".into()), "kafka-9"),
        (AT, ManualAction::ExpireSession("zk-1".into()), "not a broker"),
        (2 * AT, ManualAction::Partition("zk-1".into(), "zk-2".into()), "after the end"),
    ] {
        let fork = Fork { extra_minutes: 0, actions: vec![(at, action)] };
        let error = playground()
            .run(&fork, 1, &mut RunObserver::default())
            .expect_err("the action is invalid")
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_action_excuses_only_the_steps_that_it_has_made_pointless() {
    let verdict_with = |step: &str| {
        let source = format!(
            "name = 't'\nduration = '20s'\ncluster.zookeeper = 3\ntimeline.steps = [{step}]"
        );
        let playground = Playground::of_scenario(&source, "t.toml").expect("it is valid");
        let kill = ManualAction::Node("kill".into(), "zk-1".into());
        let fork = Fork { extra_minutes: 0, actions: vec![(5_000_000, kill)] };
        let traffic = runner::TrafficWindow::complete(machine::Instant::from_micros(AT));
        playground.run_with_report(&fork, 1, traffic, &|_| ()).expect("it runs").0.verdict
    };
    assert!(verdict_with("{ at = '10s', do = 'kill', nodes = 'zk-1' }").is_pass());
    assert!(!verdict_with("{ when = 'zk-2 is down', do = 'pause', nodes = 'zk-3' }").is_pass());
}
