//! Tests of the scenario language: all shipped scenarios are valid, every mistake is explained, and
//! the parser never panics.

mod formatter;
mod mistakes;
mod plans;
mod round_trip;
mod schema;
mod typing_errors;

use std::path::{Path, PathBuf};

use scenario::plan::{Plan, make_plan};
use scenario::{Scenario, parse, render};

/// All shipped scenario files with their contents, sorted by path.
fn shipped() -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<_> = ["library", "failing"]
        .into_iter()
        .flat_map(|folder| root.join("../..").join(folder).read_dir().expect("the folder ships"))
        .map(|entry| entry.expect("its entries can be read").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "toml"))
        .collect();
    files.sort();
    let read = |path: &PathBuf| std::fs::read_to_string(path).expect("a scenario is text");
    files.into_iter().map(|path| (path.clone(), read(&path))).collect()
}

/// Parses a scenario that must be valid.
#[track_caller]
fn good(source: &str) -> Scenario {
    parse(source, "test.toml").unwrap_or_else(|found| panic!("{}", render(&found, false)))
}

/// The plan of a scenario on its own cluster.
fn plan(script: &Scenario, seed: u64) -> Plan {
    make_plan(script, &script.build_cluster(None).expect("it is written in the file"), seed)
}

/// Asserts that a file of this crate contains `text`. Otherwise writes the new content to the
/// target directory.
#[track_caller]
fn assert_file(file: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    let committed = std::fs::read_to_string(&path).expect("the file is there");
    if committed != text {
        let new =
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(path.file_name().expect("it has one"));
        std::fs::write(&new, text).expect("it can be written");
        panic!("{file} differs; if {} is right, copy it", new.display());
    }
}

#[test]
fn shipped_scenarios_have_no_mistakes_and_plans_can_be_saved() {
    for (path, text) in shipped() {
        let name = path.display();
        let script = good(&text);
        let stem = path.file_stem().expect("a file has a name").to_string_lossy();
        assert_eq!(script.name.value, stem, "a scenario is named like its file");
        assert!(script.about.len() > 40, "{name} tells its story");
        let cluster = script.build_cluster(None).expect("it is written in the file");
        let doubts = script.lint(&cluster);
        assert!(doubts.is_empty(), "{}", render(&doubts, false));
        for server in &cluster.zookeepers {
            let config = server.config(server.release, server.release.mechanisms());
            assert!(config.is_ok(), "{name}: {config:?}");
        }
        let plan = plan(&script, 7);
        assert_eq!(plan, make_plan(&script, &cluster, 7), "equal seeds give equal plans");
        let json = serde_json::to_string(&plan).expect("a plan is data");
        let saved: Plan = serde_json::from_str(&json).expect("and can be read again");
        assert_eq!(plan, saved, "{name}");
    }
}

/// Every coverage mark of an event can be used in `sometimes`.
#[test]
fn every_mark_of_an_event_can_be_expected() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut marks = Vec::new();
    let mut folders = [
        "broker/broker/src",
        "broker/kafka-client/src",
        "coordinator/zookeeper/src",
        "coordinator/kraft/src",
    ]
    .map(|folder| root.join(folder))
    .to_vec();
    while let Some(folder) = folders.pop() {
        for entry in folder.read_dir().expect("the folder is there") {
            let path = entry.expect("its entries can be read").path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a source is text");
            for body in text.split("fn coverage_mark(&self)").skip(1) {
                let body = body.split("\n    }\n").next().unwrap_or_default();
                let quoted = body.split('"').skip(1).step_by(2);
                let is_mark = |word: &&str| word.starts_with(|one: char| one.is_ascii_lowercase());
                marks.extend(quoted.filter(is_mark).map(str::to_string));
            }
        }
    }
    let mut known = scenario::expect::COVERAGE_MARKS.to_vec();
    marks.sort();
    // Both kinds of controllers are elected and resign.
    marks.dedup();
    known.sort_unstable();
    assert_eq!(known, marks);
}
