//! Random typing errors in valid files, and random sequences of keywords. Nothing may panic, and
//! all diagnostics must be printable.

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
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clusters");
    let entries = root.read_dir().expect("the folder ships");
    let mut folders: Vec<_> = entries.map(|entry| entry.expect("it can be read").path()).collect();
    folders.retain(|path| path.is_dir());
    folders.sort();
    folders.iter().map(|folder| files(folder)).collect()
}

fn files(folder: &Path) -> Vec<Source> {
    let mut found = Vec::new();
    for entry in folder.read_dir().expect("the folder ships") {
        let path = entry.expect("its entries can be read").path();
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
        && found.iter().all(|one| one.line_column() >= (1, 1) && one.to_json().starts_with('{'))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn typing_errors_in_scenarios_never_panic(
        which in any::<prop::sample::Index>(),
        (at, letter, keep) in typing_error(),
    ) {
        let changed = mistyped(&which.get(&shipped()).1, at, letter, keep);
        match parse(&changed, "changed.toml") {
            Ok(script) => {
                let cluster = script.build_cluster(None).expect("it is written in the file");
                make_plan(&script, &cluster, 1);
                prop_assert!(script.lint(&cluster).iter().all(|one| !one.is_error()));
            }
            Err(found) => prop_assert!(can_be_shown(&found)),
        }
        if let Ok(formatted) = format_source(&changed, "changed.toml") {
            let values = |text: &str| toml::from_str::<toml::Table>(text).expect("it is TOML");
            prop_assert_eq!(values(&changed), values(&formatted));
            prop_assert_eq!(format_source(&formatted, "again.toml"), Ok(formatted.clone()));
        }
    }

    #[test]
    fn typing_errors_in_clusters_never_panic(
        which in any::<prop::sample::Index>(),
        file in any::<prop::sample::Index>(),
        (at, letter, keep) in typing_error(),
    ) {
        let mut sources = which.get(&clusters()).clone();
        let file = file.index(sources.len());
        sources[file].text = mistyped(&sources[file].text, at, letter, keep);
        let script = good(STEADY);
        match import_sources(&sources) {
            Ok(cluster) => {
                let cluster = script.build_cluster(Some(cluster)).expect("there is one");
                let found = script.check(&cluster);
                if found.is_empty() {
                    make_plan(&script, &cluster, 1);
                    drop(render(&script.lint(&cluster), false));
                } else {
                    prop_assert!(can_be_shown(&found));
                }
            }
            Err(found) => prop_assert!(can_be_shown(&found)),
        }
    }

    #[test]
    fn no_text_panics(text in "\\PC{0,200}") {
        drop(parse(&text, "any.toml"));
    }

    #[test]
    fn no_order_of_words_panics(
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
