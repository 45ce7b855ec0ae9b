//! Actions by hand: they change the future, never the past, and the saved file repeats them.

use lessons::playground::{Fork, ManualAction, Playground};
use rehearsal::{Run, Scenario, TargetCluster};
use report::recording;
use runner::RunObserver;

/// It has everything that an action could disturb: choices by the seed, a time relative to the end,
/// and expectations.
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
    let script = scenario::parse(SCENARIO, "busy.toml").expect("it is valid");
    let cluster = TargetCluster::FromScenario.resolve(&script).expect("it has one");
    Playground { script, cluster, imported: Vec::new() }
}

#[test]
fn a_fork_has_the_same_past_and_its_file_repeats_it() {
    let actions = [
        ManualAction::Produce("orders".into(), "1".into()),
        ManualAction::Consume("orders".into()),
        ManualAction::ExpireSession("kafka-1".into()),
    ];
    let fork = Fork { extra_minutes: 1, actions: actions.map(|action| (AT, action)).into() };
    let (plain, _) =
        playground().run(&Fork::default(), 7, &mut RunObserver::default()).expect("it runs");
    let (forked, file) = playground().run(&fork, 7, &mut RunObserver::default()).expect("it runs");
    let past = |run: &Run| {
        let timeline = recording::timeline(run);
        timeline[..timeline.partition_point(|it| it.at < AT)].to_vec()
    };
    assert_eq!(past(&plain), past(&forked));
    assert_eq!(forked.clients[1].acknowledged, 1);
    assert!(forked.clients[2].read > 0);
    assert!(
        recording::timeline(&forked)
            .iter()
            .any(|line| line.message.to_string().contains("expires session"))
    );
    let saved = Scenario::parse(&file).expect("it is valid").assert_holds();
    assert_eq!(saved[0].fingerprint, forked.fingerprint);
}

#[test]
fn nodes_of_an_imported_cluster_have_their_own_names() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/clusters/confluent-corrected/docker-compose.yml"
    );
    let script = playground().script;
    let cluster = TargetCluster::from(file).resolve(&script).expect("it fits");
    let playground = Playground { script, cluster, imported: vec![file.into()] };
    let actions = vec![(AT, ManualAction::Node("kill".into(), "cp-kafka-2".into()))];
    let (run, file) = playground
        .run(&Fork { extra_minutes: 0, actions }, 1, &mut RunObserver::default())
        .expect("it runs");
    let saved = Scenario::parse(&file).expect("it is valid").assert_holds();
    assert_eq!(saved[0].fingerprint, run.fingerprint);
}

#[test]
fn wrong_actions_are_refused() {
    for (at, action, expected) in [
        (AT, ManualAction::Node("kill".into(), "kafka-9".into()), "kafka-9"),
        (AT, ManualAction::ExpireSession("zk-1".into()), "not a broker"),
        (2 * AT, ManualAction::Cut("zk-1".into(), "zk-2".into()), "after the end"),
    ] {
        let fork = Fork { extra_minutes: 0, actions: vec![(at, action)] };
        let error = playground()
            .run(&fork, 1, &mut RunObserver::default())
            .expect_err("it is wrong")
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}
