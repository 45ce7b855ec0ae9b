//! Tests for `server.properties` defaults, overrides and errors.

use kafka_wire::id::BrokerId;
use kafka_wire::release::{KafkaRelease, table};
use machine::{Duration, SortedMap};
use proptest::prelude::*;

use super::{Endpoint, KafkaConfig, TOPIC_KEYS, TopicConfig};
use crate::mechanism::Mechanisms;

fn lines(text: &str) -> Vec<(String, String)> {
    let pair = |line: &str| {
        let (key, value) = line.split_once('=').expect("key=value");
        (key.to_owned(), value.to_owned())
    };
    text.lines().map(str::trim).filter(|line| !line.is_empty()).map(pair).collect()
}

/// Parses `text` into a config and warnings. Adds `broker.id` and `zookeeper.connect` if they are
/// missing.
fn read(release: &'static KafkaRelease, text: &str) -> Result<(KafkaConfig, Vec<String>), String> {
    let mut lines = lines(text);
    for (key, value) in [("broker.id", "1"), ("zookeeper.connect", "zk:2181")] {
        if !lines.iter().any(|(given, _)| given == key) {
            lines.push((key.to_owned(), value.to_owned()));
        }
    }
    KafkaConfig::from_properties(&lines, release, Mechanisms::of(release))
        .map(|(config, warnings)| (config, warnings.iter().map(ToString::to_string).collect()))
        .map_err(|why| why.to_string())
}

fn config(text: &str) -> KafkaConfig {
    read(table::V2_5, text).expect("the config is valid").0
}

fn error(text: &str) -> String {
    read(table::V2_5, text).expect_err("the config is invalid")
}

#[test]
fn each_release_has_its_own_settings_defaults_and_ranges() {
    use super::definition::{ReleaseLine, Scope};
    let of = |name, major, minor| Scope::Broker.definition(name, ReleaseLine(major, minor));
    let segment = |major, minor| of("log.segment.bytes", major, minor)?.check("it", "524288").err();
    assert_eq!(segment(3, 9), None);
    assert!(segment(4, 0).is_some_and(|error| error.ends_with("at least 1048576")));
    assert!(of("zookeeper.connect", 3, 9).is_some() && of("zookeeper.connect", 4, 0).is_none());
    let acks =
        |major, minor| Scope::Producer.definition("acks", ReleaseLine(major, minor))?.default;
    assert_eq!((acks(2, 8), acks(3, 0)), (Some("1"), Some("all")));

    for release in KafkaRelease::all() {
        assert!(Scope::Broker.definition("log.dirs", release.into()).is_some(), "{release}");
        for name in super::broker_keys_of(release) {
            let definition = Scope::Broker.definition(name, release.into()).expect("it exists");
            let default = definition.default.map(|value| definition.check(name, value));
            assert_eq!(default.unwrap_or(Ok(())), Ok(()));
        }
    }
}

#[test]
fn kraft_nodes_reject_the_same_configs_as_kafka() {
    let combined = "process.roles=broker,controller\nlisteners=PLAINTEXT://a:1,CONTROLLER://a:2\n\
                    controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@a:2";
    let (config, _) = read(table::V4_1, combined).expect("the config is valid");
    assert_eq!(config.advertised_listeners, [endpoint("PLAINTEXT", "a", 1)]);
    assert_eq!(config.raft_config().advertised_address.as_deref(), Some("a:2"));
    let voters = vec![(BrokerId(1), "a:2".to_owned())];
    assert_eq!(config.quorum, kraft::raft::QuorumConfig { voters, ..Default::default() });
    for (line, message) in [
        ("process.roles=", "Missing required configuration \"process.roles\""),
        ("process.roles=broker", "the node id 1 must not be included in the set of voters"),
        ("process.roles=controller", "must only contain KRaft controller listeners"),
        ("node.id=2", "You must set `node.id` to the same value as `broker.id`"),
        ("controller.quorum.voters=2@a:2", "the node id 1 must be included in the set of voters"),
        ("controller.quorum.voters=a:2", "in the form `{id}@{host}:{port}`"),
        ("controller.quorum.voters=", "must contain a parseable set of controllers"),
        ("listeners=PLAINTEXT://a:1", "must contain at least one value appearing in"),
        ("listeners=CONTROLLER://a:2", "at least one broker advertised listener"),
        ("listener.security.protocol.map=PLAINTEXT:PLAINTEXT", "No security protocol defined"),
    ] {
        let error = read(table::V4_1, &format!("{combined}\n{line}")).expect_err(line);
        assert!(error.contains(message), "{line}: {error}");
    }
}

#[test]
fn a_removed_key_has_no_effect() {
    let port = |release| read(release, "port=9").expect("the config is valid").0.listeners[0].port;
    assert_eq!([table::V2_8, table::V3_9].map(port), [9, 9092]);
}

fn endpoint(name: &str, host: &str, port: u16) -> Endpoint {
    Endpoint { name: name.into(), host: host.into(), port }
}

#[test]
fn defaults_depend_on_the_version() {
    let [old, new] = [table::V2_3, table::V2_5]
        .map(|release| read(release, "").expect("the defaults are valid"));
    let of = |(config, warnings): (KafkaConfig, Vec<String>)| {
        assert!(warnings.is_empty(), "{warnings:?}");
        (
            config.zookeeper_session_timeout.as_millis(),
            config.zookeeper_connection_timeout.as_millis(),
            config.replica_lag_max.as_millis(),
            config.topic_defaults.message_bytes_max,
            config.fetch_bytes_max,
        )
    };
    assert_eq!(of(old), (6000, 6000, 10_000, 1_000_012, i32::MAX));
    assert_eq!(of(new), (18_000, 18_000, 30_000, 1_048_588, 57_671_680));
}

#[test]
fn other_defaults() {
    let config = config("");
    assert_eq!(config.id, BrokerId(1));
    assert_eq!(config.listeners, [endpoint("PLAINTEXT", "", 9092)]);
    assert_eq!(config.advertised_listeners, config.listeners);
    assert_eq!(config.inter_broker_listener, "PLAINTEXT");
    assert_eq!(config.log_dir, "/tmp/kafka-logs");
    assert_eq!(
        (config.num_io_threads, config.num_partitions, config.replication_factor),
        (8, 1, 1)
    );
    assert!(config.auto_create_topics && config.delete_topics && config.auto_leader_rebalance);
    let topics = &config.topic_defaults;
    assert_eq!((topics.segment_bytes, topics.index_interval_bytes), (1 << 30, 4096));
    assert_eq!(topics.retention, Some(Duration::from_secs(168 * 3600)));
    assert_eq!((topics.retention_bytes, topics.flush_messages), (None, None));
    assert_eq!((topics.flush_interval, topics.min_insync_replicas), (None, 1));
    assert!(!topics.unclean_leader_election && topics.deletes_old_records());
    for key in TOPIC_KEYS {
        let value = topics.get(key.name).expect("the key exists");
        let same = topics.with_overrides(&SortedMap::from([(key.name.to_owned(), value)]));
        assert_eq!(same.as_ref(), Ok(topics), "{} may be set to its default", key.name);
    }
}

#[test]
fn listeners_can_be_set_with_new_and_with_deprecated_keys() {
    let new = config(
        "listeners=INSIDE://:29092,OUTSIDE://0.0.0.0:9092
        advertised.listeners=inside://kafka-1:29092,OUTSIDE://localhost:9092
        listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
        inter.broker.listener.name=INSIDE",
    );
    assert_eq!(new.listeners[0], endpoint("INSIDE", "", 29092));
    assert_eq!(new.advertised_listeners[0], endpoint("INSIDE", "kafka-1", 29092));
    assert_eq!(new.inter_broker_listener, "INSIDE");
    let mut old = config("host.name=10.0.0.1\nport=9093\nadvertised.port=19093");
    assert_eq!(old.listeners, [endpoint("PLAINTEXT", "10.0.0.1", 9093)]);
    assert_eq!(old.advertised_listeners, [endpoint("PLAINTEXT", "10.0.0.1", 19093)]);
    old.fill_advertised_host("kafka-1");
    assert_eq!(old.advertised_listeners[0].host, "10.0.0.1");
    let mut nameless = config("");
    nameless.fill_advertised_host("kafka-1");
    assert_eq!(nameless.advertised_listeners[0].host, "kafka-1");
}

#[test]
fn the_smaller_time_unit_takes_precedence() {
    let topics = config("log.retention.hours=1\nlog.retention.minutes=5").topic_defaults;
    assert_eq!(topics.retention, Some(Duration::from_secs(300)));
    let topics = config("log.retention.minutes=5\nlog.retention.ms=-5").topic_defaults;
    assert_eq!(topics.retention, None);
    let topics = config("log.roll.hours=2\nlog.flush.interval.ms=1000").topic_defaults;
    assert_eq!(topics.segment_age_max, Duration::from_secs(7200));
    assert_eq!(topics.flush_interval, Some(Duration::from_secs(1)));
    let topics = config("log.roll.hours=2\nlog.roll.ms=9223372036854775807").topic_defaults;
    assert!(topics.segment_age_max > Duration::from_secs(1 << 32));
}

#[test]
fn errors_have_the_messages_of_kafka() {
    insta::assert_snapshot!(
        [
            error("num.partitions=many"),
            error("num.io.threads=0"),
            error("delete.topic.enable=yes"),
            error("compression.type=zip"),
            error("broker.id=1001"),
            error("broker.id=-1"),
            error("broker.id=-2"),
            error("listeners=PLAINTEXT://0.0.0.0:9092"),
            error("listeners=PLAINTEXT//kafka:9092"),
            error("listeners=INSIDE://kafka:9092"),
            error("listeners=PLAINTEXT://:9092,SSL://:9092"),
            error("listeners=PLAINTEXT://:9092,PLAINTEXT://:9093"),
            error("advertised.listeners=PLAINTEXT://kafka:9092,SSL://kafka:9093"),
            error("security.inter.broker.protocol=SSL"),
            error("inter.broker.listener.name=INSIDE"),
            error("inter.broker.listener.name=SSL\nsecurity.inter.broker.protocol=SSL"),
            error("listener.security.protocol.map=PLAINTEXT:PLAIN"),
            error("replica.lag.time.max.ms=100"),
            error("log.retention.ms=0"),
            error("log.dirs=,"),
            KafkaConfig::from_properties(&[], table::V2_3, Mechanisms::of(table::V2_3))
                .expect_err("no ZooKeeper")
                .to_string(),
        ]
        .join("\n")
    );
}

#[test]
fn keys_without_effect_cause_warnings() {
    let (_, warnings) = read(
        table::V2_3,
        "socket.send.buffer.bytes=1
        log.cleaner.threads=2
        compression.type=producer
        ssl.keystore.location=/keys
        num.partitons=3
        fetch.max.bytes=5000
        listeners=SSL://:9093,PLAINTEXT://:9092
        num.partitions=3
        num.partitions=4",
    )
    .expect("these are only warnings");
    insta::assert_snapshot!(warnings.join("\n"));
}

fn with(settings: &[(&str, &str)]) -> Result<TopicConfig, String> {
    let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    config("").topic_defaults.with_overrides(&settings.iter().map(pair).collect())
}

#[test]
fn topics_override_the_defaults_of_the_broker() {
    let own = with(&[("min.insync.replicas", "2"), ("cleanup.policy", "compact, delete")]);
    let own = own.expect("both are valid");
    assert_eq!((own.min_insync_replicas, own.deletes_old_records()), (2, true));
    let own =
        with(&[("cleanup.policy", "compact"), ("retention.ms", "-1")]).expect("both are valid");
    assert_eq!((own.retention, own.deletes_old_records()), (None, false));
    insta::assert_snapshot!(
        [
            with(&[("min.isr", "2")]).expect_err("unknown"),
            with(&[("min.insync.replicas", "0")]).expect_err("too small"),
            with(&[("retention.ms", "-2")]).expect_err("too small"),
            with(&[("retention.ms", "week")]).expect_err("not a number"),
            with(&[("cleanup.policy", "shrink")]).expect_err("unknown policy"),
            with(&[("min.cleanable.dirty.ratio", "1.5")]).expect_err("too large"),
            with(&[("unclean.leader.election.enable", "1")]).expect_err("not a boolean"),
            with(&[("min.compaction.lag.ms", "9"), ("max.compaction.lag.ms", "8")])
                .expect_err("contradiction"),
        ]
        .join("\n")
    );
}

proptest! {
    #[test]
    fn invalid_values_do_not_panic(
        key in prop::sample::select(super::broker_keys_of(table::V2_5).collect::<Vec<_>>()),
        value in prop_oneof![
            any::<i64>().prop_map(|number| number.to_string()),
            any::<i32>().prop_map(|number| number.to_string()),
            "[A-Z:/,0-9.-]{0,12}",
            ".{0,6}",
        ],
    ) {
        drop(read(table::V2_5, &format!("{key}={}", value.replace(['\n', '\r'], ""))));
        drop(with(&[(key, &value)]));
        for topic in TOPIC_KEYS {
            if let Ok(config) = with(&[(topic.name, &value)]) {
                prop_assert!(config.get(topic.name).is_some());
            }
        }
    }
}
