//! Sweeps can generate every step and every client option of the scenario language, except those
//! that `docs/reference/sweep-restrictions.md` lists.

use std::collections::BTreeSet;

use cluster::Version;
use explore::chaos::ChaosSource;
use scenario::VERBS;
use scenario::chaos::ChaosFault;
use scenario::kafka_variant::KafkaVariant;
use serde_json::Value;
use tests::root;

const SEEDS_MAX: u64 = 6_000;

/// Collects every key that a schema allows, as dotted paths such as `produce.acks`.
fn schema_keys(schema: &Value, path: &str, keys: &mut BTreeSet<String>) {
    match schema {
        Value::Object(fields) => {
            for (name, value) in fields {
                if name != "properties" {
                    schema_keys(value, path, keys);
                    continue;
                }
                for (key, value) in value.as_object().expect("properties have names") {
                    keys.insert(format!("{path}{key}"));
                    schema_keys(value, &format!("{path}{key}."), keys);
                }
            }
        }
        Value::Array(choices) => choices.iter().for_each(|choice| schema_keys(choice, path, keys)),
        _ => {}
    }
}

fn written_keys(table: &toml::Value, path: &str, keys: &mut BTreeSet<String>) {
    for (key, value) in table.as_table().into_iter().flatten() {
        keys.insert(format!("{path}{key}"));
        written_keys(value, &format!("{path}{key}."), keys);
    }
}

/// All actions (`do = kill`), step keys (`step.for`) and client keys in the scenario language.
fn language() -> BTreeSet<String> {
    let schema = scenario::schema::schema();
    let mut keys: BTreeSet<_> = VERBS.iter().map(|verb| format!("do = {}", verb.name)).collect();
    schema_keys(&schema["properties"]["clients"], "", &mut keys);
    schema_keys(&schema["properties"]["timeline"]["properties"]["steps"], "step.", &mut keys);
    // A consumer's `output` is a producer and takes the same options.
    keys.retain(|key| !key.starts_with("consume.output."));
    keys.retain(|key| !key.starts_with("step.zookeeper-config."));
    keys
}

/// The first column of the table under "Never generated".
fn documented_exceptions() -> BTreeSet<String> {
    let page = std::fs::read_to_string(root().join("docs/reference/sweep-restrictions.md"));
    let page = page.expect("the page exists");
    let section = page.split("\n## ").find(|section| section.starts_with("Never generated"));
    let rows = section.expect("the page has a `Never generated` section").lines();
    let cells = rows.filter_map(|row| row.split('|').nth(1));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(str::to_owned).collect()
}

/// A scenario that enables all faults, including those that destroy data.
fn with_all_faults() -> ChaosSource {
    let faults = ChaosFault::ALL.map(|(keyword, _)| format!("'{keyword}'")).join(", ");
    let source = format!(
        "name = 'x'\nduration = '60s'\n[cluster]\ncontrollers = 3\nbrokers = 3\n\
         topics = [{{ name = 't', replicas = [[1, 2]] }}]\n[chaos]\nfaults = [{faults}]"
    );
    let scenario = scenario::parse(&source, "x").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    ChaosSource::Scenario(scenario.into(), cluster.into())
}

#[test]
#[ignore = "full suite"]
fn every_step_and_client_option_is_generated_or_documented() {
    let zookeeper = "3.9-zookeeper".parse().expect("the Kafka version is supported");
    let sources = [
        ChaosSource::KafkaVariant(KafkaVariant::KRAFT),
        ChaosSource::KafkaVariant(zookeeper),
        ChaosSource::Apache(
            KafkaVariant::KRAFT,
            Version::exact(KafkaVariant::KRAFT.version.real_version),
        ),
        with_all_faults(),
    ];
    let exceptions = documented_exceptions();
    let mut missing = language();
    for seed in 1..=SEEDS_MAX {
        let (scenario, _) =
            sources[seed as usize % sources.len()].generate(seed).expect("the scenario is valid");
        let file: toml::Table = scenario.to_toml().parse().expect("the output is valid TOML");
        let mut keys = BTreeSet::new();
        for client in file.get("clients").and_then(toml::Value::as_array).into_iter().flatten() {
            written_keys(client, "", &mut keys);
        }
        for step in file["timeline"]["steps"].as_array().expect("the timeline has steps") {
            keys.insert(format!(
                "do = {}",
                step["do"].as_str().expect("every step has a `do` key")
            ));
            written_keys(step, "step.", &mut keys);
        }
        missing.retain(|key| !keys.contains(key));
        if missing.is_subset(&exceptions) {
            break;
        }
    }
    let differences: Vec<_> = missing.symmetric_difference(&exceptions).collect();
    assert!(
        differences.is_empty(),
        "never generated, or incorrectly documented as never generated: {differences:?}"
    );
}

#[test]
fn generation_fails_if_no_listed_fault_applies() {
    let generate = |faults: &str| {
        let source = format!(
            "name = 'x'\nduration = '60s'\n[cluster]\ncontrollers = 3\nbrokers = 1\n\
             [chaos]\nfaults = [{faults}]"
        );
        let scenario = scenario::parse(&source, "x").expect("the scenario is valid");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        ChaosSource::Scenario(scenario.into(), cluster.into()).generate(1).map(|_| ())
    };
    let error = generate("'change-voters'").expect_err("the quorum is static");
    assert!(format!("{error:?}").contains("needs a dynamic KRaft quorum"), "{error:?}");
    assert!(generate("'change-voters', 'delete-group'").is_err());
    assert!(generate("'change-voters', 'kill'").is_ok());
}

#[test]
fn a_sweep_keeps_the_expectations_and_the_time_of_programs_and_faults_those_it_names() {
    let source = "name = 'x'\nduration = '900s'\ncluster = { controllers = 1, brokers = 1 }\n\
        chaos = { nodes = 'worker' }\nclients = [{ id = 'worker', java = { main = 'W' } }, \
        { id = 'audit', java = { main = 'A', expect-exit = 0, expect-output = 'ok' } }]";
    let scenario = scenario::parse(source, "x").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    let duration = scenario.duration.value;
    let source = ChaosSource::Scenario(scenario.into(), cluster.into());
    let scope = source.scope().expect("the table fits the cluster");
    assert_eq!(scope.expectations, ["audit exits 0", "audit prints `ok`"]);

    for seed in 1..=20 {
        let (generated, _) = source.generate(seed).expect("the scenario is valid");
        assert!(generated.duration.value >= duration);
        assert!(generated.expect.recovery_phase.is_some_and(|phase| !phase.goal.ends_run));
        assert_eq!(generated.steps[0].action.targets.to_string(), "worker");
    }
}

#[test]
fn a_sweep_lists_the_results_of_tools_as_not_applicable() {
    let source = "name = 'x'\nduration = '60s'\ncluster = { controllers = 1, brokers = 1 }\n\
        timeline.steps = [{ id = 'list', at = '9s', do = 'run-tool', tool = 'kafka-topics' }]";
    let scenario = scenario::parse(source, "x").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    let source = ChaosSource::Scenario(scenario.into(), cluster.into());
    let scope = source.scope().expect("the table fits the cluster");
    assert_eq!(scope.not_applicable, ["the result of step `list`"]);
}
