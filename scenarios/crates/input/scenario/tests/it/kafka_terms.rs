//! The language accepts the version numbers and client properties of real Kafka, reports what it
//! only approximates, and names the keyword for a synonym.

use kafka_wire::release::KafkaRelease;
use scenario::kafka_variant::KafkaVariant;
use scenario::{parse, render};

use super::good;

fn source(cluster: &str, rest: &str) -> String {
    format!(
        "name = 'terms'\nduration = '20s'\n\
         cluster = {{ {cluster}, brokers = 3, topics = [{{ name = 't' }}] }}\n{rest}"
    )
}

/// The Kafka model of a scenario, and what its reports list as not simulated.
fn model_and_approximations(source: &str) -> (&'static str, Vec<String>) {
    let scenario = good(source);
    let cluster = scenario.build_cluster(None).expect("the cluster is inline");
    let approximations = scenario.not_simulated(&cluster);
    (cluster.brokers[0].release.name(), approximations.iter().map(ToString::to_string).collect())
}

fn errors(source: &str) -> String {
    render(&parse(source, "test.toml").expect_err("the scenario is invalid"), false)
}

#[test]
fn a_real_version_runs_as_a_model_and_a_different_release_line_is_reported() {
    for (quorum, version, model, is_reported) in [
        ("zookeeper", "2.5.1", "2.5", false),
        ("zookeeper", "2.6", "2.5", true),
        ("zookeeper", "3.7.1", "3.9", true),
        ("controllers", "3.3.2", "3.9", true),
        ("controllers", "4.1.0", "4.1", false),
    ] {
        let cluster = format!("{quorum} = 3, kafka-version = '{version}'");
        let (found, approximations) = model_and_approximations(&source(&cluster, ""));
        assert_eq!((found, approximations.len()), (model, usize::from(is_reported)), "{version}");
        for text in approximations {
            assert!(text.contains(version) && text.contains(model), "{text}");
        }
    }
    let moved = source("zookeeper = 3, run-on = '3.7.1-kraft'", "");
    assert!(model_and_approximations(&moved).1[0].starts_with("Kafka 3.7.1. It runs as Kafka 3.9"));
    // 7.6.1 is a version of Confluent Platform.
    for version in ["7.6.1", "3.10", "4.99", "4", "latest"] {
        let cluster = format!("controllers = 3, kafka-version = '{version}'");
        assert!(errors(&source(&cluster, "")).contains("E0107"), "{version}");
    }
}

#[test]
fn every_model_is_selected_by_its_own_name() {
    for variant in KafkaVariant::all() {
        assert_eq!(variant.to_string().parse(), Ok(variant));
    }
    for release in zookeeper::release::ZooKeeperRelease::all() {
        let cluster = format!("zookeeper = 3, zookeeper-version = '{release}'");
        let cluster = good(&source(&cluster, "")).build_cluster(None).expect("it is inline");
        assert_eq!(cluster.zookeepers[0].release, release);
    }
}

#[test]
fn only_kafka_3_needs_its_mode() {
    let parse = |text: &str| text.parse::<KafkaVariant>().map(|variant| variant.to_string());
    assert_eq!(parse("2.8.2").as_deref(), Ok("2.8-zookeeper"));
    assert_eq!(parse(KafkaRelease::LATEST.name()), Ok(KafkaVariant::KRAFT.to_string()));
    assert!(parse("3.7.1").is_err_and(|error| error.contains("3.7.1-kraft")));
    assert!(parse("4.1-zookeeper").is_err());
}

#[test]
fn a_real_client_property_without_effect_is_reported_and_an_unknown_one_is_an_error() {
    let with = |config: &str| {
        let client =
            format!("[[clients]]\nid = 'p'\nproduce = {{ topic = 't', config = {config} }}");
        source("controllers = 3", &client)
    };
    let config = "{ 'send.buffer.bytes' = 200, 'linger.ms' = 7, 'ssl.key.password' = 'hunter2' }";
    let (_, approximations) = model_and_approximations(&with(config));
    assert!(approximations.iter().any(|text| text.ends_with("simulation: ssl.key.password")));
    let saved = good(&with(config)).to_toml();
    assert!(saved.contains(r#"config = { "send.buffer.bytes" = 200 }"#), "{saved}");
    assert_eq!(good(&saved), good(&with(config)));
    assert!(errors(&with("{ 'send.buffer.bytes' = 'x' }")).contains("Not a number"));
    assert!(good(&with(config)).to_toml().contains("linger = \"0.007s\""));
    assert!(errors(&with("{ 'compresion.type' = 'lz4' }")).contains("`compression.type`"));
    let (_, approximations) = model_and_approximations(&with("{ 'group.id' = 'g' }"));
    assert!(approximations[0].ends_with(": group.id"));
}

#[test]
fn librdkafka_names_and_values_mean_the_same_as_those_of_the_java_client() {
    let with = |workload: &str, config: &str| {
        let client = format!("{{ id = 'c', {workload} = {{ topic = 't', config = {config} }} }}");
        source("controllers = 3", &format!("clients = [{client}]"))
    };
    for (workload, librdkafka, java) in [
        ("produce", "{ 'request.required.acks' = 1 }", "{ acks = 1 }"),
        ("produce", "{ 'message.timeout.ms' = 40000 }", "{ 'delivery.timeout.ms' = 40000 }"),
        ("produce", "{ 'message.send.max.retries' = 3 }", "{ retries = 3 }"),
        ("produce", "{ 'queue.buffering.max.ms' = 7.0 }", "{ 'linger.ms' = 7 }"),
        ("produce", "{ 'max.in.flight' = 2 }", "{ 'max.in.flight.requests.per.connection' = 2 }"),
        ("consume", "{ 'auto.offset.reset' = 'largest' }", "{ 'auto.offset.reset' = 'latest' }"),
    ] {
        let default = if workload == "produce" { ", 'enable.idempotence' = false }" } else { " }" };
        let java = java.replace(" }", default);
        assert_eq!(good(&with(workload, librdkafka)), good(&with(workload, &java)));
        assert_ne!(good(&with(workload, librdkafka)), good(&with(workload, "{}")));
    }
    let rejected = errors(&with("consume", "{ 'auto.offset.reset' = 'none' }"));
    assert!(rejected.contains("auto.offset.reset=none is not simulated"), "{rejected}");
}

#[test]
fn jars_and_unknown_settings_need_the_apache_engine_and_only_jars_are_commands() {
    for (key, is_command) in [
        ("jars = ['a:b:1', 'org.apache.kafka:c', 'lib/d.jar', 'E.java']", true),
        ("kafka-config = { 'my.plug-in.url' = 'x' }", false),
    ] {
        let text = source(&format!("controllers = 3, {key}"), "");
        let (_, limits) = model_and_approximations(&text);
        assert!(limits.iter().any(|limit| limit.contains("need `--engine apache`")), "{key}");
        let saved = good(&good(&text).to_toml());
        assert_eq!(saved, good(&text));
        assert_eq!(saved.reject_commands("").is_err(), is_command);
    }
    assert!(errors(&source("controllers = 3, jars = ['a:b<c>:1']", "")).contains("is not a jar"));
}

#[test]
fn unmodelled_upgrades_and_feature_levels_need_the_apache_engine() {
    let upgrade = |from: &str, to: &str| {
        let step = format!("at = '9s', do = 'restart', nodes = 'kafka-1', kafka-version = '{to}'");
        let cluster = format!("controllers = 3, kafka-version = '{from}'");
        source(&cluster, &format!("timeline.steps = [{{ {step} }}]"))
    };
    let step = "at = '9s', do = 'roll', nodes = 'zk-*', zookeeper-version = '3.9.3'";
    let roll = format!("timeline.steps = [{{ {step} }}]");
    for (text, needs_apache) in [
        (upgrade("3.9.1", "4.1.0"), false),
        (upgrade("3.0.0", "4.1.0"), true),
        (upgrade("3.9", "3.3.1"), true),
        (source("zookeeper = 3, zookeeper-version = '3.8.4'", &roll), true),
        (source("controllers = 3, features = { 'group.version' = 0 }", ""), true),
    ] {
        let (_, limits) = model_and_approximations(&text);
        let is_reported = limits.iter().any(|limit| limit.ends_with("needs `--engine apache`"));
        assert_eq!(is_reported, needs_apache, "{text}");
        assert_eq!(good(&good(&text).to_toml()), good(&text));
    }
}

#[test]
fn reconnecting_either_side_of_a_network_partition_has_an_effect() {
    for node in ["kafka-1", "kafka-2"] {
        let steps = format!(
            "timeline.steps = [{{ at = '5s', do = 'partition', from = 'kafka-1', to = 'kafka-2' \
             }}, {{ at = '9s', do = 'reconnect', nodes = '{node}' }}]"
        );
        let scenario = good(&source("controllers = 3", &steps));
        let cluster = scenario.build_cluster(None).expect("the cluster is inline");
        assert_eq!(render(&scenario.lint(&cluster), false), "");
    }
}

#[test]
fn a_synonym_gets_an_error_that_names_the_keyword() {
    let step = |keys: &str| format!("timeline.steps = [{{ at = '1s', {keys} }}]");
    let consumer =
        |keys: &str| format!("clients = [{{ id = 'c', consume = {{ topic = 't', {keys} }} }}]");
    let loss = "expect.allowed-losses = [{ records = 'acked(t)', rule = 'retention' }]";
    for (text, keyword) in [
        ("title = 'x'".to_owned(), "description"),
        (loss.to_owned(), "deletion"),
        (step("do = 'crash', nodes = 'kafka-1'"), "kill"),
        (step("do = 'split', from = 'kafka-1', to = 'kafka-2'"), "partition"),
        (consumer("group = 'g'"), "group-id"),
        (consumer("from = 'beginning'"), "earliest"),
        (consumer("'max.poll.interval.ms' = 5"), "max-poll-interval"),
    ] {
        let errors = errors(&source("controllers = 3", &text));
        assert!(errors.contains(&format!("write `{keyword}` instead")), "{errors}");
    }
}

#[test]
fn common_first_attempts_are_accepted_or_explained() {
    let consumer = |keys: &str| {
        source("controllers = 3", &format!("clients = [{{ id = 'c', consume = {{ {keys} }} }}]"))
    };
    let twice = |reset| {
        consumer(&format!("topic = 't', from = 'latest', config.'auto.offset.reset' = '{reset}'"))
    };
    assert_eq!(good(&twice("latest")), good(&consumer("topic = 't', from = 'latest'")));
    assert!(errors(&twice("earliest")).contains("E0403"));
    assert!(errors(&consumer("topic = ['t', 'u']")).contains("only one topic"));
    let misspelt = source("controllers = 3", "expect.finally = ['duplicates(t) = 0']");
    assert!(errors(&misspelt).contains("did you mean `duplicated`"));
}
