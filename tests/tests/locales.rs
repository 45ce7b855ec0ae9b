//! Checks the message catalogues in `reports/locales`: every message must have a translation with
//! the same variables.

use std::collections::{BTreeMap, BTreeSet};

use locales::Message;
use report::run_data;
use tests::{assert_generated, root, run_scenario, scenarios, stem};

use crate::tidy::{files, read};

/// Variable names, keyed by message id.
type Catalogue = BTreeMap<String, BTreeSet<String>>;

/// The files with the page's own messages, one for each directory of its sources.
const PAGE: &[&str] = &["shared", "report", "playground", "course"];
const SIMULATOR: &[&str] = &["simulator"];

/// Extracts only ids and variables. The web UI build checks the syntax with Fluent's parser.
fn catalogue(language: &str, names: &[&str]) -> Catalogue {
    let directory = root().join("reports/locales").join(language);
    let text = String::from_iter(names.iter().map(|it| read(&directory.join(format!("{it}.ftl")))));
    let mut catalogue = Catalogue::new();
    // An indented line continues a message.
    for line in text.replace("\n ", " ").lines().filter(|line| !line.starts_with('#')) {
        let Some((id, pattern)) = line.split_once(" =") else { continue };
        let variables = pattern.split("{ $").skip(1).filter_map(|rest| rest.split(' ').next());
        let variables = variables.map(str::to_owned).collect();
        assert!(
            catalogue.insert(id.to_owned(), variables).is_none(),
            "duplicate id {id} in {language}"
        );
    }
    catalogue
}

/// The value of the first string literal in `source`, and the text after it.
fn next_literal(source: &str) -> Option<(String, &str)> {
    let (_, literal) = source.split_once('"')?;
    let (end, _) = literal.match_indices('"').find(|(at, _)| !literal[..*at].ends_with('\\'))?;
    let value: String = literal[..end].split("\\\n").map(str::trim_start).collect();
    Some((value.replace("\\\"", "\""), &literal[end + 1..]))
}

/// Generates the English catalogue from all `message!` and `phrase!` calls.
fn extract_english() -> String {
    let mut texts = BTreeMap::new();
    for path in files(&root(), ".rs") {
        let source = read(&path);
        if !source.contains("use locales::") || path.ends_with("locales.rs") {
            continue;
        }
        for (start, _) in
            ["message!(", "phrase!("].iter().flat_map(|name| source.match_indices(name))
        {
            let (id, rest) = next_literal(&source[start..]).expect("the message has an id");
            let (text, _) = next_literal(rest).expect("the message has English text");
            let text = text.replace("{@", "{").replace('{', "{ $").replace('}', " }");
            let known = texts.entry(id.clone()).or_insert_with(|| text.clone());
            assert_eq!(*known, text, "two messages have the id {id}");
        }
    }
    let lines = texts.iter().map(|(id, text)| format!("{id} = {text}\n"));
    "### Generated from the Rust sources by `tests/tests/locales.rs`.\n\n".to_owned()
        + &lines.collect::<String>()
}

fn assert_translated(names: &[&str]) {
    let (english, korean) = (catalogue("en", names), catalogue("ko", names));
    let ids: BTreeSet<_> = english.keys().chain(korean.keys()).collect();
    let mismatched =
        Vec::from_iter(ids.into_iter().filter(|id| english.get(*id) != korean.get(*id)));
    assert!(
        mismatched.is_empty(),
        "missing, unused or mismatched Korean messages in {names:?}: {mismatched:?}"
    );
}

#[test]
fn simulator_messages_are_translated() {
    assert_generated("reports/locales/en/simulator.ftl", &extract_english());
    assert_translated(SIMULATOR);
    // The web UI loads both catalogues into one bundle, so their ids must not overlap.
    let page = catalogue("en", PAGE);
    let mut shared = catalogue("en", SIMULATOR);
    shared.retain(|id, _| page.contains_key(id));
    assert_eq!(shared, Catalogue::new());
}

/// An event shown on the timeline must be a translatable message, not `verbatim!` debug text.
#[test]
#[ignore = "full suite"]
fn every_timeline_entry_in_the_library_has_a_message_id() {
    let mut entries = 0;
    for path in scenarios("library") {
        for entry in run_data::timeline(&run_scenario(&path, 1)).iter() {
            let is_plain = matches!(entry.message, Message::Verbatim(_));
            assert!(!is_plain, "{}: {} {}", stem(&path), entry.node, entry.message);
            entries += 1;
        }
    }
    assert!(entries > 1000);
}

#[test]
fn page_messages_are_translated_and_typed() {
    assert_translated(PAGE);
    let mut text = "// Generated from `reports/locales/en` by `tests/tests/locales.rs`.\n\n\
                    /** The names of the variables of each message. */\n\
                    export interface Variables {\n"
        .to_owned();
    for (id, variables) in catalogue("en", PAGE) {
        let names = Vec::from_iter(variables.iter().map(|name| format!("{name:?}"))).join(" | ");
        text += &format!("  {id:?}: {};\n", if names.is_empty() { "never" } else { &names });
    }
    assert_generated("reports/page/src/generated/message-ids.ts", &(text + "}\n"));
}
