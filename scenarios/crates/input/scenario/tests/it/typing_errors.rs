//! Fuzzes the parser with random typos in valid files and with random keyword sequences. Nothing
//! may panic, and all diagnostics must be printable.

use std::path::Path;

use import::{Source, import_sources};
use proptest::prelude::*;
use scenario::plan::make_plan;
use scenario::{Diagnostic, format_source, parse, render};

use super::{good, shipped};

/// A scenario that runs on any cluster.
const STEADY: &str = r#"
name = "steady"
duration = "20s"
cluster = { from = ["docker-compose.yml"] }

[[clients]]
id = "w1"
write = { path = "/app" }

[timeline]
steps = [{ id = "down", at = "5s", do = "kill", nodes = "any 1 of zk-*", for = "2s" }]

[expect]
finally = ["zk-1 is up and zk.servers.size <= 9", "zk.quorum"]
"#;

/// Characters with a meaning in TOML, YAML or expressions in strings, and some others.
const SIGNS: &str = "\"'{}[]()=:,.-+#\n\t\\*&<>$|? 0aZ~µ\u{0}";

/// The keywords of expressions in strings.
const WORDS: &str = "zk-1 zk-* any 2 of all zk.leader zk.followers.size .size is not and or ( ) \
    , - + .. <= = as seen by victims session count up held lock w1 5s after end zk.epoch \
    server-of host zk.quorum kafka-1 leader isr orders-0 controller controller-epoch log-end \
    topic exists nobody";

/// The files of every shipped cluster.
fn clusters() -> Vec<Vec<Source>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../clusters");
    let entries = root.read_dir().expect("the cluster directory exists");
    let mut directories: Vec<_> =
        entries.map(|entry| entry.expect("the directory entry is readable").path()).collect();
    directories.retain(|path| path.is_dir());
    directories.sort();
    directories.iter().map(|directory| files(directory)).collect()
}

fn files(directory: &Path) -> Vec<Source> {
    let mut found = Vec::new();
    for entry in directory.read_dir().expect("the cluster directory exists") {
        let path = entry.expect("the directory entry is readable").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else if let Ok(text) = std::fs::read_to_string(&path) {
            found.push(Source { name: path.display().to_string(), text });
        }
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    found
}

/// A random edit: a position, a character, and whether it is inserted or replaces the existing one.
fn typing_error() -> impl Strategy<Value = (prop::sample::Index, Option<char>, bool)> {
    let letter = prop_oneof![
        Just(None),
        prop::sample::select(SIGNS.chars().collect::<Vec<_>>()).prop_map(Some),
        any::<char>().prop_map(Some),
    ];
    (any::<prop::sample::Index>(), letter, any::<bool>())
}

fn mistyped(text: &str, at: prop::sample::Index, letter: Option<char>, keep: bool) -> String {
    let mut letters: Vec<char> = text.chars().collect();
    if !letters.is_empty() {
        let at = at.index(letters.len());
        letters.splice(at..if keep { at } else { at + 1 }, letter);
    }
    letters.into_iter().collect()
}

fn can_be_shown(found: &[Diagnostic]) -> bool {
    !found.is_empty()
        && !render(found, false).is_empty()
        && found.iter().all(|error| error.line_column() >= (1, 1) && error.to_json().is_object())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "full suite"]
    fn typing_errors_in_scenarios_never_panic(
        which in any::<prop::sample::Index>(),
        (at, letter, keep) in typing_error(),
    ) {
        let changed = mistyped(&which.get(&shipped()).1, at, letter, keep);
        match parse(&changed, "changed.toml") {
            Ok(scenario) => {
                let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
                make_plan(&scenario, &cluster, 1);
                prop_assert!(scenario.lint(&cluster).iter().all(|lint| !lint.is_error()));
            }
            Err(found) => prop_assert!(can_be_shown(&found)),
        }
        if let Ok(formatted) = format_source(&changed, "changed.toml") {
            let values = |text: &str| toml::from_str::<toml::Table>(text).expect("the text is valid TOML");
            prop_assert_eq!(values(&changed), values(&formatted));
            prop_assert_eq!(format_source(&formatted, "again.toml"), Ok(formatted.clone()));
        }
    }

    #[test]
    #[ignore = "full suite"]
    fn typing_errors_in_clusters_never_panic(
        which in any::<prop::sample::Index>(),
        file in any::<prop::sample::Index>(),
        (at, letter, keep) in typing_error(),
    ) {
        let mut sources = which.get(&clusters()).clone();
        let file = file.index(sources.len());
        sources[file].text = mistyped(&sources[file].text, at, letter, keep);
        let scenario = good(STEADY);
        match import_sources(&sources) {
            Ok(cluster) => {
                let cluster = scenario.build_cluster(Some(cluster)).expect("a cluster was imported");
                let found = scenario.check(&cluster);
                if found.is_empty() {
                    make_plan(&scenario, &cluster, 1);
                    drop(render(&scenario.lint(&cluster), false));
                } else {
                    prop_assert!(can_be_shown(&found));
                }
            }
            Err(found) => prop_assert!(can_be_shown(&found)),
        }
    }

    #[test]
    fn arbitrary_text_never_panics(text in "\\PC{0,200}") {
        drop(parse(&text, "any.toml"));
    }

    #[test]
    fn arbitrary_keyword_sequences_never_panic(
        words in prop::collection::vec(
            prop::sample::select(WORDS.split_whitespace().collect::<Vec<_>>()),
            0..12,
        ),
    ) {
        let words = words.join(" ");
        drop(parse(
            &format!(
                r#"name = "test"
                duration = "60s"
                cluster = {{ zookeeper = 3, brokers = 1, topics = [{{ name = "orders" }}] }}
                clients = [{{ id = "w1", write = {{ path = "/app" }} }}]
                timeline.steps = [
                    {{ at = "1s", do = "kill", nodes = "{words}" }},
                    {{ at = "{words}", do = "heal" }},
                ]
                expect.finally = ["{words}"]
                expect.outage = [{{ operation = "write({words})", begins = "{words}" }}]"#
            ),
            "test.toml",
        ));
    }
}
