//! A generated scenario runs from memory. It must survive a round trip through its saved file, or
//! the replay command for a failure would run a different scenario.

use cluster::Version;
use explore::chaos::ChaosSource;
use import::{Source, import_sources};
use scenario::Scenario;
use scenario::kafka_variant::KafkaVariant;
use tests::seeds_or;

#[track_caller]
fn assert_round_trips(scenario: &Scenario) {
    let text = scenario.to_toml();
    let loaded = scenario::parse(&text, "saved.toml");
    let loaded = loaded.unwrap_or_else(|found| panic!("{}", scenario::render(&found, false)));
    assert_eq!(loaded, *scenario, "{text}");
}

#[test]
#[ignore = "full suite"]
fn random_scenarios_round_trip() {
    for source in KafkaVariant::all().map(ChaosSource::KafkaVariant) {
        for seed in seeds_or(1..=40) {
            assert_round_trips(&source.generate(seed).expect("no cluster files are needed").0);
        }
    }
}

/// These seeds include every combination of a subsystem, a failure and an operation.
#[test]
#[ignore = "full suite"]
fn focused_scenarios_round_trip() {
    for source in KafkaVariant::all().map(ChaosSource::Portfolio) {
        for seed in seeds_or(1..=112) {
            assert_round_trips(&source.generate(seed).expect("no cluster files are needed").0);
        }
    }
}

#[test]
#[ignore = "full suite"]
fn scenarios_for_the_apache_engine_round_trip() {
    for variant in KafkaVariant::all() {
        let source = ChaosSource::Apache(variant, Version::exact(variant.version.real_version));
        for seed in seeds_or(1..=70) {
            assert_round_trips(&source.generate(seed).expect("no cluster files are needed").0);
        }
    }
}

#[test]
fn random_migrations_round_trip() {
    let text = r#"name = "migration"
        duration = "60s"
        cluster = { zookeeper = 3, brokers = 3, kafka-version = "3.9", migrate-to.controllers = 3 }"#;
    let scenario = scenario::parse(text, "migration.toml").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("no cluster files are needed");
    let source = ChaosSource::Scenario(scenario.into(), cluster.into());
    for seed in seeds_or(1..=20) {
        assert_round_trips(&source.generate(seed).expect("no cluster files are needed").0);
    }
}

/// The keyword `controller` selects the active controller, so it would never restart a dead node of
/// that name.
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
    let cluster = import_sources(std::slice::from_ref(&file)).expect("the Compose file is valid");
    let (scenario, _) = ChaosSource::Files(vec![file.name], cluster.into(), None)
        .generate(1)
        .expect("a scenario can be generated");
    let healed = scenario.step("healed").expect("every generated scenario has this step");
    assert_eq!(healed.action.targets.to_string(), "node(controller)");
    assert_round_trips(&scenario);
}
