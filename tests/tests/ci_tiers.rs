//! Every test suite belongs to a tier of `.ci/run`. The suites are found in the repository, so a
//! new one fails these tests until a step runs it.

use std::collections::BTreeMap;
use std::path::Path;

use tests::root;

use crate::tidy::{files, read, relative_path};

/// The commands of `tests/apache/run` that compare or debug runs on particular machines.
const APACHE_TOOLS: [&str; 2] = ["divergence", "fingerprints"];

/// The modules of `xtask` that record, measure or support, and give no verdict.
const XTASK_TOOLS: [&str; 7] =
    ["benchmarks", "command", "coverage", "real_kafka", "record", "record_metrics", "usage"];

/// Splits shell code into words. A line break is a word too, so that a suite can rule out further
/// arguments.
fn words(code: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for line in code.split_inclusive('\n') {
        words.extend(line.split([' ', '\n', '(', ')', ';', '=']).filter(|word| !word.is_empty()));
        if line.ends_with('\n') {
            words.push("\n");
        }
    }
    words
}

/// The commands of all steps, without comments, and with their local arrays expanded.
fn step_commands() -> String {
    let mut commands = String::new();
    let mut arrays = BTreeMap::new();
    let mut is_in_step = false;
    for line in read(&root().join(".ci/run")).lines() {
        let declaration = line.trim().strip_prefix("local ").and_then(|rest| rest.split_once("=("));
        if !line.is_empty() && !line.starts_with(' ') {
            is_in_step =
                ["merge_", "nightly_", "full_suite"].iter().any(|name| line.starts_with(name));
            arrays.clear();
        } else if let Some((name, elements)) = declaration {
            arrays.insert(format!("\"${{{name}[@]}}\""), elements.trim_end_matches(')').to_owned());
        } else if is_in_step && !line.trim().starts_with('#') {
            let mut command = line.replace("$root/", "");
            for (reference, elements) in &arrays {
                command = command.replace(reference, elements);
            }
            commands += &command;
            commands.push('\n');
        }
    }
    commands
}

/// A suite is given as the words that a command must contain, next to each other.
fn assert_in_a_tier(mut suites: Vec<String>) {
    assert!(!suites.is_empty());
    let commands = step_commands();
    let commands = words(&commands);
    suites.retain(|suite| {
        let suite = words(suite);
        !commands.windows(suite.len()).any(|command| command == suite)
    });
    assert!(suites.is_empty(), "no step of .ci/run contains {suites:#?}");
}

fn manifest(path: &Path) -> toml::Table {
    read(path).parse().expect("the manifest is valid")
}

fn is_default_member(package: &Path) -> bool {
    let workspace = manifest(&root().join("Cargo.toml"));
    let members = workspace["workspace"]["default-members"].as_array().expect("it is a list");
    let path = relative_path(package);
    members.iter().filter_map(toml::Value::as_str).any(|pattern| {
        pattern.split('/').count() == path.split('/').count()
            && pattern
                .split('/')
                .zip(path.split('/'))
                .all(|(want, part)| want == "*" || want == part)
    })
}

#[test]
fn every_rust_suite_is_in_a_tier() {
    let mut suites = vec!["--lib --bin rehearsal --test '*' -- --include-ignored".to_owned()];
    for path in files(&root(), "Cargo.toml") {
        let manifest = manifest(&path);
        let Some(package) = manifest.get("package") else { continue };
        let directory = path.parent().expect("the manifest is in a directory");
        let has_tests = files(directory, ".rs").iter().any(|file| {
            let text = read(file);
            ["#[test]", "::test", "criterion_main!"].iter().any(|mark| text.contains(mark))
        });
        if directory.join("fuzz_targets").exists() {
            suites.push(format!("cargo fuzz list --fuzz-dir {}", relative_path(directory)));
        } else if directory.join("solutions").exists() {
            suites.push(format!("{} --test solutions\n", relative_path(&path)));
        } else if manifest.contains_key("workspace") {
            suites.push(format!("cargo test --locked --manifest-path {}\n", relative_path(&path)));
        } else if has_tests && !is_default_member(directory) {
            suites.push(format!("cargo test -p {}", package["name"].as_str().expect("it is text")));
        }
    }
    // The full suite enables only the features that this package does, which include `madsim`.
    for path in files(&root(), ".rs") {
        let text = read(&path);
        if text.lines().any(|line| line.starts_with("#![cfg(feature") && !line.contains("madsim")) {
            suites.push(format!("--test {}\n", tests::stem(&path)));
        }
    }
    assert_in_a_tier(suites);
}

#[test]
fn every_suite_in_another_language_is_in_a_tier() {
    let mut suites = vec!["npm test --prefix reports/page -- --workers 2\n".to_owned()];
    for path in files(&root().join(".ci"), "").into_iter().chain(files(&root(), "run")) {
        if !path.ends_with(".ci/run") {
            suites.push(relative_path(&path));
        }
    }
    for path in files(&root(), "pom.xml") {
        if path.with_file_name("src").join("test").exists() {
            suites.push(format!("{} test", relative_path(&path)));
        }
    }
    for registration in read(&root().join("tests/apache/run")).split(" add(").skip(2) {
        let check = registration.split(')').next().unwrap_or_default();
        if !APACHE_TOOLS.contains(&check) {
            suites.push(format!("tests/apache/run {}", check.replace('_', "-")));
        }
    }
    assert_in_a_tier(suites);
}

#[test]
fn every_xtask_check_is_in_a_tier() {
    let main = read(&root().join("tests/xtask/src/main.rs"));
    let modules = main.lines().filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';'));
    let checks = modules.filter(|module| !XTASK_TOOLS.contains(module));
    assert_in_a_tier(
        checks.map(|check| format!("\"$XTASK\" {}", check.replace('_', "-"))).collect(),
    );
}

/// The full suite runs ignored tests, so a test cannot be switched off this way.
#[test]
fn only_the_full_suite_is_ignored() {
    for path in files(&root(), ".rs") {
        for line in read(&path).lines().filter(|line| line.trim().starts_with("#[ignore")) {
            assert!(line.ends_with(" = \"full suite\"]"), "{}: {line}", relative_path(&path));
        }
    }
}
