//! A generated scenario is run as a value. Its saved file must load as the same value, or the
//! replay command of a failure would run something else.

use explore::chaos::ChaosSource;
use import::{Source, import_sources};
use scenario::Scenario;
use scenario::platform::Platform;
use tests::seeds_or;

#[track_caller]
fn assert_loads_as_saved(script: &Scenario) {
    let text = script.to_toml();
    let loaded = scenario::parse(&text, "saved.toml");
    let loaded = loaded.unwrap_or_else(|found| panic!("{}", scenario::render(&found, false)));
    assert_eq!(loaded, *script, "{text}");
}

#[test]
fn random_scenarios_load_as_they_were_saved() {
    for source in Platform::all().map(ChaosSource::Platform) {
        for seed in seeds_or(1..=40) {
            assert_loads_as_saved(&source.draw(seed).expect("it needs no files").0);
        }
    }
}

#[test]
fn random_migrations_load_as_they_were_saved() {
    let text = r#"name = "migration"
        duration = "60s"
        cluster = { zookeeper = 3, brokers = 3, kafka-version = "3.9", migrate-to.controllers = 3 }"#;
    let script = scenario::parse(text, "migration.toml").expect("it is valid");
    let cluster = script.build_cluster(None).expect("it needs no files");
    let source = ChaosSource::Scenario(script.into(), cluster.into());
    for seed in seeds_or(1..=20) {
        assert_loads_as_saved(&source.draw(seed).expect("it needs no files").0);
    }
}

/// As a keyword, `controller` is the active controller, so nothing would restart a dead one.
#[test]
fn a_node_may_be_named_like_a_keyword() {
    let text = "services:
  controller:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://controller:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
";
    let file = Source { name: "docker-compose.yml".to_owned(), text: text.to_owned() };
    let cluster = import_sources(std::slice::from_ref(&file)).expect("it is valid");
    let (script, _) =
        ChaosSource::Files(vec![file.name], cluster.into(), None).draw(1).expect("it fits");
    let healed = script.step("healed").expect("every random run has it");
    assert_eq!(healed.action.targets.to_string(), "node(controller)");
    assert_loads_as_saved(&script);
}
