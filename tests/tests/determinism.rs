//! Every library scenario passes, and the same seed always produces the same run: on replay, on
//! different threads, and in debug and release builds (which share the snapshot).

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use explore::chaos::ChaosSource;
use report::run::Verdict;
use runner::Case;
use runner::{RequestFilter, RunObserver, ScrapeOptions};
use tests::{
    is_thorough, library_sample, problems, run_observed, run_scenario, sample, scenarios, stem,
};

/// Scenarios longer than this many simulated seconds run with only one seed.
const LONG: f64 = 300.0;

#[test]
#[ignore = "full suite"]
fn library_fingerprints_match_the_snapshot() {
    insta::assert_snapshot!("fingerprints", fingerprints(scenarios("library"), 1..=1));
}

#[test]
#[ignore = "full suite"]
fn the_same_seed_gives_the_same_run_in_every_thread() {
    let run = || fingerprints(library_sample(), 2..=if is_thorough() { 3 } else { 2 });
    let threads = [std::thread::spawn(run), std::thread::spawn(run)];
    let [first, second] = threads.map(|thread| thread.join().expect("the thread did not panic"));
    assert_eq!(first, second);
    if is_thorough() {
        insta::assert_snapshot!("fingerprints_of_more_seeds", first);
    }
}

/// A seed also identifies the cluster, the clients and the faults that a sweep generates.
#[test]
#[ignore = "full suite"]
fn fingerprints_of_random_faults_match_the_snapshot() {
    let mut table = String::new();
    for kafka in ["3.9-zookeeper", "4.4-kraft"] {
        let source = ChaosSource::Portfolio(kafka.parse().expect("the version is modelled"));
        for seed in 1..=30 {
            let (scenario, cluster) = source.generate(seed).expect("the scenario is valid");
            let fingerprint = Case::new(&scenario, &cluster, seed).run().fingerprint;
            table += &format!("{kafka} {seed} {fingerprint}\n");
        }
    }
    insta::assert_snapshot!("fingerprints_of_random_faults", table);
}

/// After a change to the snapshots, `INSTA_UPDATE=always` writes the new revision.
#[test]
fn the_simulation_revision_is_a_hash_of_all_recorded_fingerprints() {
    let mut paths = crate::tidy::files(&tests::root(), ".snap");
    paths.retain(|path| stem(path).contains("fingerprints"));
    paths.push(tests::root().join("tests/apache/fingerprints.txt"));
    let text: String = paths.iter().map(|path| crate::tidy::read(path)).collect();
    let is_fingerprint = |word: &&str| word.len() == 16 && u64::from_str_radix(word, 16).is_ok();
    let fingerprints = Vec::from_iter(text.split_whitespace().filter(is_fingerprint));
    assert!(fingerprints.len() > 500, "only {} fingerprints in {paths:?}", fingerprints.len());

    let hash = twox_hash::XxHash3_64::oneshot(fingerprints.concat().as_bytes());
    let revision = format!("{:08x}", hash >> 32);
    tests::assert_generated("reports/report/src/simulation_revision.txt", &format!("{revision}\n"));
}

#[test]
fn tracing_and_recording_do_not_change_violations_or_the_fingerprint() {
    let source = include_str!("../corpus/failing/recovery--reply-to-an-isr-update-lost.toml");
    let mut trace = Vec::new();
    let observer =
        RunObserver { trace: Some(&mut trace), builds_recording: true, ..RunObserver::default() };
    let [plain, traced] = [RunObserver::default(), observer]
        .map(|mut observer| run_observed(source, "traced", 1, &mut observer));
    assert_eq!(plain.verdict, Verdict::Fail);
    assert_eq!((problems(&plain), plain.fingerprint), (problems(&traced), traced.fingerprint));
}

#[test]
#[ignore = "full suite"]
fn scrapes_logs_and_request_logs_do_not_change_the_result() {
    for path in sample(scenarios("library"), 50) {
        let source = std::fs::read_to_string(&path).expect("the scenario is readable");
        let mut lines = 0;
        let mut on_log = |_: &logging::Record<'_>| lines += 1;
        let interval = machine::Duration::from_millis(333);
        let mut observer = RunObserver {
            on_log: Some(&mut on_log),
            scrapes: Some(ScrapeOptions { interval, skips_startup: false, has_partitions: true }),
            requests: Some(RequestFilter::for_report()),
            ..RunObserver::default()
        };
        let runs = [&mut RunObserver::default(), &mut observer]
            .map(|observer| run_observed(&source, stem(&path), 1, observer));
        let [plain, observed] = runs.map(|run| serde_json::to_string(&run).expect("it is JSON"));
        assert!(plain == observed && lines > 0, "{}", stem(&path));
    }
}

#[test]
fn different_seeds_give_different_runs() {
    let path = &scenarios("library")[0];
    let fingerprints: BTreeSet<_> =
        (1..=10).map(|seed| run_scenario(path, seed).fingerprint).collect();
    assert_eq!(fingerprints.len(), 10);
}

fn fingerprints(paths: Vec<PathBuf>, seeds: RangeInclusive<u64>) -> String {
    let mut table = String::new();
    for path in paths {
        let name = stem(&path);
        let mut fingerprints = Vec::new();
        for seed in seeds.clone() {
            let run = run_scenario(&path, seed);
            assert_eq!(run.verdict, Verdict::Pass, "{name} seed {seed}: {}", problems(&run));
            fingerprints.push(run.fingerprint);
            if run.statistics.simulated_seconds > LONG {
                break;
            }
        }
        writeln!(table, "{name:45} {}", fingerprints.join(" "))
            .expect("writing to memory cannot fail");
    }
    table
}
