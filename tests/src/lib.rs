//! Shared test utilities: running scenario files, and starting ZooKeeper servers on real sockets.

pub mod defects;
pub mod real_metrics;

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use cluster::Cluster;
use live::{LiveCluster, NodeSpec};
use report::run::{Run, Violation};
use report::verdict::{Conclusion, Finding};
use runner::{Case, Engine, RunObserver};
use scenario::{Scenario, TargetCluster, parse_seeds};
use zookeeper::config::QuorumPeerConfig;
use zookeeper::quorum_peer::QuorumPeer;
use zookeeper::release::table;

/// The root of the workspace.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the workspace root is the parent directory")
        .to_path_buf()
}

/// The scenario files in a subdirectory of `scenarios/`, sorted by name.
pub fn scenarios(directory: &str) -> Vec<PathBuf> {
    toml_files(&root().join("scenarios").join(directory))
}

/// The scenario files in a subdirectory of `tests/corpus/`, sorted by name.
pub fn corpus(directory: &str) -> Vec<PathBuf> {
    toml_files(&root().join("tests/corpus").join(directory))
}

fn toml_files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("the directory exists");
    let paths = entries.map(|entry| entry.expect("the directory entry is readable").path());
    let is_toml = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "toml");
    let mut files: Vec<_> = paths.filter(is_toml).collect();
    files.sort();
    files
}

/// The seeds in `REHEARSAL_SEEDS`. Defaults to `few`, a small range that keeps `cargo test` fast.
pub fn seeds_or(few: RangeInclusive<u64>) -> RangeInclusive<u64> {
    let parse = |seeds: String| parse_seeds(&seeds).expect("seeds are written as 1..50");
    std::env::var("REHEARSAL_SEEDS").map_or(few, parse)
}

/// The number of the sample that `REHEARSAL_SAMPLE` selects, or `None` for `all`. It is 0 by
/// default, so plain `cargo test` always runs the same cases.
pub fn sample_number() -> Option<usize> {
    match std::env::var("REHEARSAL_SAMPLE").as_deref() {
        Err(_) => Some(0),
        Ok("all") => None,
        Ok(number) => Some(number.parse().expect("REHEARSAL_SAMPLE is a number or `all`")),
    }
}

/// Whether sampled suites run all their cases.
pub fn is_thorough() -> bool {
    sample_number().is_none()
}

/// One in `period` of the cases. That many consecutive sample numbers cover all cases.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, period: usize) -> Vec<T> {
    let Some(number) = sample_number() else { return cases.into_iter().collect() };
    println!("to repeat this sample, set REHEARSAL_SAMPLE={number}");
    cases.into_iter().skip(number % period).step_by(period).collect()
}

/// A tenth of the library scenarios; see [`sample`].
pub fn library_sample() -> Vec<PathBuf> {
    sample(scenarios("library"), 10)
}

/// The name of a file without its extension.
pub fn stem(path: &Path) -> &str {
    path.file_stem().and_then(|stem| stem.to_str()).expect("the file name is UTF-8")
}

/// The invariant that a scenario in `tests/corpus/failing` is named after: the part of the file
/// name before `--`.
pub fn invariant_named(stem: &str) -> &str {
    stem.split_once("--").expect("failing scenarios are named INVARIANT--DESCRIPTION").0
}

/// Runs a scenario file that contains its own cluster.
///
/// A `seed` in the file takes precedence.
pub fn run_scenario(path: &Path, seed: u64) -> Run {
    let source = fs::read_to_string(path).expect("the scenario file is readable");
    run_source(&source, &path.display().to_string(), seed)
}

/// Like [`run_scenario`], but takes the scenario source instead of a path.
pub fn run_source(source: &str, name: &str, seed: u64) -> Run {
    run_observed(source, name, seed, &mut RunObserver::default())
}

/// Like [`run_source`], but with an observer.
pub fn run_observed(source: &str, name: &str, seed: u64, observer: &mut RunObserver<'_>) -> Run {
    let scenario = scenario::parse(source, name).unwrap_or_else(|problems| {
        panic!("{name} does not parse:\n{}", scenario::render(&problems, false))
    });
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    Case::new(&scenario, &cluster, scenario.seed.unwrap_or(seed)).on(&engine()).run_with(observer)
}

/// The model, and the scenario's application if it has one.
pub fn engine() -> Engine {
    Engine::MODEL.with_user_code(application::ApplicationOptions::default())
}

/// Asserts that a generated file in the workspace matches `text`. With `INSTA_UPDATE=always`, the
/// file is overwritten instead, as snapshots are.
pub fn assert_generated(path: &str, text: &str) {
    let file = root().join(path);
    if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
        fs::write(&file, text).expect("the workspace is writable");
    }
    let committed = fs::read_to_string(&file).unwrap_or_default();
    assert!(committed == text, "{path} is outdated: run this test with INSTA_UPDATE=always");
}

/// The conclusion of a run if some of its violations had not occurred.
pub fn allowing(run: &Run, is_allowed: impl Fn(&Violation) -> bool) -> Conclusion {
    let mut findings = run.findings();
    findings.retain(|finding| !matches!(finding, Finding::Violation(found) if is_allowed(found)));
    Conclusion::of(findings, run.is_complete, run.end())
}

/// For a test of the invariants whose run ends during an outage.
pub fn allowing_outages(run: &Run) -> Conclusion {
    allowing(run, Violation::is_about_outages)
}

/// Formats a run's violations and inconclusive reasons for assertion messages.
pub fn problems(run: &Conclusion) -> String {
    let violations = run.violations.iter();
    let mut lines: Vec<_> = violations
        .map(|violation| {
            format!(
                "{} at {:.3} s: {}",
                violation.invariant,
                violation.at.as_secs_f64(),
                violation.message
            )
        })
        .collect();
    lines.extend(run.inconclusive_reasons.iter().map(ToString::to_string));
    lines.join("\n")
}

/// Creates properties from keys and values.
pub fn properties(settings: &[(&str, &str)]) -> Vec<(String, String)> {
    settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// Starts three ZooKeeper servers on loopback that store their files under `directory`. Returns the
/// connect string.
pub fn start_ensemble(live: &mut LiveCluster, directory: &Path) -> String {
    let servers = [(1, "zk-1", 2181), (2, "zk-2", 2182), (3, "zk-3", 2183)];
    for (_, name, client_port) in servers {
        // The client port is bound on all addresses, so each server needs a different one.
        for port in [2888, 3888, client_port] {
            live.reserve_port(name, port).expect("a free port");
        }
    }
    for (id, name, client_port) in servers {
        let settings = properties(&[
            ("tickTime", "200"),
            ("initLimit", "10"),
            ("syncLimit", "5"),
            ("dataDir", "/data"),
            ("clientPortAddress", name),
            ("clientPort", &client_port.to_string()),
            ("maxSessionTimeout", "60000"),
            ("server.1", "zk-1:2888:3888"),
            ("server.2", "zk-2:2888:3888"),
            ("server.3", "zk-3:2888:3888"),
        ]);
        let id = id.to_string();
        let release = table::V3_6_3;
        let (config, _) =
            QuorumPeerConfig::from_properties(&settings, Some(&id), release, release.mechanisms())
                .expect("the configuration is valid");
        let spec = NodeSpec::new(name, directory.join(name));
        live.start(spec, move |_| QuorumPeer::new(config.clone())).expect("a node starts");
    }
    servers.map(|(_, name, port)| format!("{name}:{port}")).join(",")
}

/// Parses a scenario file that must be valid, and builds its cluster.
pub fn load(path: &Path) -> (Scenario, Cluster) {
    let text = std::fs::read_to_string(path).expect("the file can be read");
    let scenario =
        scenario::parse(&text, &path.display().to_string()).expect("the scenario is valid");
    let cluster = TargetCluster::FromScenario.resolve(&scenario).expect("the cluster is valid");
    (scenario, cluster)
}

/// Serialises a scenario builder to TOML. Panics if the scenario is invalid.
pub fn text_of(
    builder: &(impl Clone + TryInto<Scenario, Error = scenario::ScenarioError>),
) -> String {
    let scenario = builder.clone().try_into().expect("the builder arguments are valid");
    assert_eq!(scenario.validate(), Ok(()));
    scenario.to_toml_with_secrets()
}
