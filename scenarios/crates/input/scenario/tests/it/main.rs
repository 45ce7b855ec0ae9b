//! Tests of the scenario language: all shipped scenarios are valid, every error has a helpful
//! diagnostic, and the parser never panics.

#![expect(clippy::disallowed_methods, reason = "tests read files that they or the product wrote")]

mod formatter;
mod kafka_terms;
mod mistakes;
mod plans;
mod postgres_template;
mod round_trip;
mod schema;
mod schema_validator;
mod secrets;
mod typing_errors;

use std::path::{Path, PathBuf};

use scenario::plan::{Plan, make_plan};
use scenario::{Scenario, parse, render};

/// All shipped scenario files with their contents, sorted by path.
fn shipped() -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<_> = ["scenarios/library", "tests/corpus/failing"]
        .into_iter()
        .flat_map(|directory| {
            root.join("../../../..")
                .join(directory)
                .read_dir()
                .expect("the scenario directory exists")
        })
        .map(|entry| entry.expect("the directory entry is readable").path())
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
fn plan(scenario: &Scenario, seed: u64) -> Plan {
    make_plan(scenario, &scenario.build_cluster(None).expect("the cluster is defined inline"), seed)
}

/// Asserts that a file of this crate contains `text`. Otherwise writes the new content to the
/// target directory.
#[track_caller]
fn assert_file(file: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    let committed = std::fs::read_to_string(&path).expect("the file exists");
    if committed != text {
        let new = Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join(path.file_name().expect("the path has a file name"));
        std::fs::write(&new, text).expect("the target directory is writable");
        panic!(
            "{file} is out of date; review {} and copy it over the committed file",
            new.display()
        );
    }
}

#[test]
fn shipped_scenarios_are_valid_and_their_plans_round_trip() {
    for (path, text) in shipped() {
        let name = path.display();
        let scenario = good(&text);
        let stem = path.file_stem().expect("a file has a name").to_string_lossy();
        assert_eq!(scenario.name.value, stem, "a scenario is named like its file");
        assert!(scenario.description.len() > 40, "{name} needs a longer description");
        let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
        let warnings = scenario.lint(&cluster);
        assert!(warnings.is_empty(), "{}", render(&warnings, false));
        for server in &cluster.zookeepers {
            let config = server.config(server.release, server.release.mechanisms());
            assert!(config.is_ok(), "{name}: {config:?}");
        }
        let plan = plan(&scenario, 7);
        assert_eq!(plan, make_plan(&scenario, &cluster, 7), "equal seeds give equal plans");
        let json = serde_json::to_string(&plan).expect("a plan can be serialised");
        let saved: Plan = serde_json::from_str(&json).expect("a plan can be deserialised");
        assert_eq!(plan, saved, "{name}");
    }
}

/// Every coverage point that an event emits can be used in `sometimes`.
#[test]
fn every_emitted_coverage_point_can_be_expected() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../..");
    let mut coverage_points = Vec::new();
    let mut directories = [
        "broker/broker/src",
        "broker/kafka-client/src",
        "coordinator/zookeeper/src",
        "coordinator/kraft/src",
    ]
    .map(|directory| root.join(directory))
    .to_vec();
    while let Some(directory) = directories.pop() {
        for entry in directory.read_dir().expect("the source directory exists") {
            let path = entry.expect("the directory entry is readable").path();
            if path.is_dir() {
                directories.push(path);
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a source is text");
            for body in text.split("fn coverage_point(&self)").skip(1) {
                let body = body.split("\n    }\n").next().unwrap_or_default();
                let quoted = body.split('"').skip(1).step_by(2);
                let is_point =
                    |word: &&str| word.starts_with(|letter: char| letter.is_ascii_lowercase());
                coverage_points.extend(quoted.filter(is_point).map(str::to_string));
            }
        }
    }
    let mut known = scenario::expect::COVERAGE_POINTS.to_vec();
    coverage_points.sort();
    // ZooKeeper-mode and KRaft controllers emit the same points for election and resignation.
    coverage_points.dedup();
    known.sort_unstable();
    assert_eq!(known, coverage_points);
}
