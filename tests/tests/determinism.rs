//! Every scenario of the library passes, and the same seed gives the same run: when repeated, on
//! two threads, and in debug and release builds (which share the snapshot).

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use report::run::Verdict;
use runner::RunObserver;
use tests::{is_thorough, library_sample, problems, run_observed, run_scenario, scenarios, stem};

/// Scenarios that are longer than this, in simulated seconds, only run with one seed.
const LONG: f64 = 300.0;

#[test]
#[ignore = "full suite"]
fn the_library_has_its_recorded_fingerprints() {
    insta::assert_snapshot!("fingerprints", fingerprints(scenarios("library"), 1..=1));
}

#[test]
fn the_same_seed_gives_the_same_run_in_every_thread() {
    let run = || fingerprints(library_sample(), 2..=if is_thorough() { 3 } else { 2 });
    let threads = [std::thread::spawn(run), std::thread::spawn(run)];
    let [first, second] = threads.map(|thread| thread.join().expect("it ran"));
    assert_eq!(first, second);
    if is_thorough() {
        insta::assert_snapshot!("fingerprints_of_more_seeds", first);
    }
}

#[test]
fn a_trace_and_a_web_page_change_nothing_that_the_checks_find() {
    let source = include_str!(
        "../../scenarios/failing/isr-follows-replicas--reply-to-an-isr-update-lost.toml"
    );
    let mut trace = Vec::new();
    let observer =
        RunObserver { trace: Some(&mut trace), records_story: true, ..RunObserver::default() };
    let [plain, traced] = [RunObserver::default(), observer]
        .map(|mut observer| run_observed(source, "traced", 1, &mut observer));
    assert_eq!(plain.verdict, Verdict::Fail);
    assert_eq!((problems(&plain), plain.fingerprint), (problems(&traced), traced.fingerprint));
}

#[test]
fn different_seeds_give_different_runs() {
    let path = &scenarios("library")[0];
    let prints: BTreeSet<_> = (1..=10).map(|seed| run_scenario(path, seed).fingerprint).collect();
    assert_eq!(prints.len(), 10);
}

fn fingerprints(paths: Vec<PathBuf>, seeds: RangeInclusive<u64>) -> String {
    let mut table = String::new();
    for path in paths {
        let name = stem(&path);
        let mut prints = Vec::new();
        for seed in seeds.clone() {
            let run = run_scenario(&path, seed);
            assert_eq!(run.verdict, Verdict::Pass, "{name} seed {seed}: {}", problems(&run));
            prints.push(run.fingerprint);
            if run.statistics.simulated_seconds > LONG {
                break;
            }
        }
        writeln!(table, "{name:45} {}", prints.join(" ")).expect("writing to memory cannot fail");
    }
    table
}
