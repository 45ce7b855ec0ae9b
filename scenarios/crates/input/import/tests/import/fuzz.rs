//! Fuzz tests: the importer never panics, and small files never need much time or memory.

use import::{Source, import_sources};
use proptest::prelude::*;

const ZOO_CFG: &str = include_str!(
    "../../../../../clusters/confluent-package-corrected/broker01/zookeeper.properties"
);
const SERVER: &str =
    include_str!("../../../../../clusters/plain-three-and-three/kafka-1/server.properties");
const BROKERS: &str = include_str!("../../../../../clusters/bitnami-parts/docker-compose.yml");
const ZOOKEEPERS: &str = include_str!("../../../../../clusters/bitnami-parts/zookeepers.yml");

const FILES: &[&str] = &[
    include_str!("../../../../../clusters/wurstmeister-three-by-mistake/docker-compose.yml"),
    include_str!("../../../../../clusters/wurstmeister-corrected/docker-compose.yml"),
    include_str!("../../../../../clusters/confluent-tabs/docker-compose.yml"),
    include_str!("../../../../../clusters/confluent-localhost-lists/docker-compose.yml"),
    include_str!("../../../../../clusters/confluent-corrected/docker-compose.yml"),
    include_str!("../../../../../clusters/wurstmeister-published/docker-compose.yml"),
    include_str!("../../../../../clusters/confluent-mistakes/docker-compose.yml"),
    include_str!("../../../../../clusters/bitnami-without-cfg/docker-compose.yml"),
    include_str!("../../../../../clusters/debezium-three/docker-compose.yml"),
    include_str!("../../../../../clusters/chroots/docker-compose.yml"),
    include_str!("../../../../../clusters/ansible-three/zk-1/zoo.cfg"),
    include_str!("../../../../../clusters/kraft-apache-dedicated/docker-compose.yml"),
    include_str!("../../../../../clusters/kraft-bitnami-two/docker-compose.yml"),
    include_str!("../../../../../clusters/kraft-strimzi-single/docker-compose.yml"),
    ZOO_CFG,
    SERVER,
    include_str!("../../../../../clusters/plain-three-and-three/topics.txt"),
    BROKERS,
    ZOOKEEPERS,
    include_str!("../../../../../clusters/bitnami-parts/zookeeper.env"),
];

/// File names that determine how the content is parsed.
const NAMES: [&str; 6] = [
    "docker-compose.yml",
    "zk-1/zoo.cfg",
    "kafka-1/server.properties",
    "topics.txt",
    "docker-compose.override.yml",
    "zookeeper.env",
];

/// Imports `text` under this name, alone and with other files, and checks the locations of all
/// errors.
fn import(text: &str, name: &str) {
    let file = |name: &str, text: &str| Source { name: name.to_owned(), text: text.to_owned() };
    let alone = vec![file(name, text)];
    let beside = match name {
        "kafka-1/server.properties" | "topics.txt" => {
            vec![file("zoo.cfg", ZOO_CFG), file("server.properties", SERVER)]
        }
        "zk-1/zoo.cfg" => vec![file("zk-1/server.properties", text)],
        "zookeeper.env" => {
            vec![file("compose.yml", BROKERS), file("zookeepers.yml", ZOOKEEPERS)]
        }
        _ => vec![file("compose.yml", BROKERS), file("zookeepers.yml", text)],
    };
    let together = beside.into_iter().chain(alone.clone()).collect();
    for sources in [alone, together] {
        for diagnostic in import_sources(&sources).err().into_iter().flatten() {
            assert!(diagnostic.source.get(diagnostic.span.clone()).is_some(), "{diagnostic:?}");
            assert!(diagnostic.location().line > 0);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn arbitrary_text_does_not_panic(name in 0..NAMES.len(), text in "[\\PC\\n\\t]{0,300}") {
        import(&text, NAMES[name]);
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(
        name in 0..NAMES.len(), bytes in proptest::collection::vec(any::<u8>(), 0..300)
    ) {
        import(&String::from_utf8_lossy(&bytes), NAMES[name]);
    }

    #[test]
    fn random_yaml_tokens_do_not_panic(
        name in 0..NAMES.len(),
        words in proptest::collection::vec(
            "(services|a|image|zookeeper|bitnami/kafka|environment|extends|include|env_file|service|file|path|command|kafka-topics \
             --create --topic|scale|ports|9-3:1|links|<<|!reset |&x|\\*x|:|: |- \
             |\\{|\\}|\\[|\\]|\n|\n  |\n    |\n\t|\\$\\{A|'|\"|,|#|\\||>)",
            0..60),
    ) {
        import(&words.concat(), NAMES[name]);
    }

    #[test]
    fn random_properties_and_topic_tokens_do_not_panic(
        name in 0..NAMES.len(),
        words in proptest::collection::vec(
            "(Topic|Partition|PartitionCount|ReplicationFactor|Configs|Replicas|Isr|broker.id|listeners|zookeeper.connect|server.1|clientPort|log.dirs|dataDir|initLimit|PLAINTEXT://|localhost|kafka-1|0.0.0.0|:|: \
             |=|,|/|;|\n|\t| |1|2|-1|99999999999|\\\\|\\\\u12)",
            0..60),
    ) {
        import(&words.concat(), NAMES[name]);
    }

    /// Replaces, removes or duplicates one character of a real file.
    #[test]
    #[ignore = "full suite"]
    fn real_files_with_a_typo(
        file in 0..FILES.len(),
        name in 0..NAMES.len(),
        at in any::<prop::sample::Index>(),
        new in "[\\PC\\t\\n:#{}\\[\\]&*$-]{0,2}",
    ) {
        let text = FILES[file];
        let places: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
        let at = *at.get(&places);
        let length = text[at..].chars().next().map_or(0, char::len_utf8);
        import(&format!("{}{new}{}", &text[..at], &text[at + length..]), NAMES[name]);
    }
}

#[test]
fn aliases_that_expand_to_huge_files_are_rejected() {
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..30 {
        let below = format!("*a{}, ", level - 1).repeat(10);
        bomb.push_str(&format!("a{level}: &a{level} [{below}]\n"));
    }
    let refused = |text: &str| {
        let name = "docker-compose.yml".to_owned();
        let found = import_sources(&[Source { name, text: text.to_owned() }]).expect_err("refused");
        found.iter().map(|error| error.message.clone()).collect::<Vec<_>>().join("; ")
    };
    insta::assert_snapshot!(refused(&bomb), @"not valid YAML: aliases expand to more than 64 MiB");
    let mut merges = "m0: &m0 { a: 1, b: 2, c: 3, d: 4 }\n".to_owned();
    for level in 1..2_000 {
        merges.push_str(&format!("m{level}: &m{level} {{ <<: *m{}, k{level}: 1 }}\n", level - 1));
    }
    insta::assert_snapshot!(refused(&merges), @"not valid YAML: aliases expand to more than 64 MiB");
    let mut chain = "c0: &c0 [[[[[[[[[[[[[[[[[[[[x]]]]]]]]]]]]]]]]]]]]\n".to_owned();
    for level in 1..400 {
        chain.push_str(&format!("c{level}: &c{level} [[[[*c{}]]]]\n", level - 1));
    }
    insta::assert_snapshot!(refused(&chain), @"not valid YAML: more than 64 levels deep");
    insta::assert_snapshot!(refused(&"[".repeat(100_000)), @"not valid YAML: recursion limit exceeded");
    insta::assert_snapshot!(refused("services: &s { a: *s }\n"), @"not valid YAML: an alias refers to a value that contains it");
}
