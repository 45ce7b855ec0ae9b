//! The nine scenarios of Kafka's `RaftEventSimulationTest`, which are in
//! `scenarios/raft-simulation`: as they are there, and with the failing clocks and disks that
//! Kafka's test leaves out.
//!
//! The seed also chooses the version and the numbers of voters and observers. `REHEARSAL_SEEDS`
//! runs more seeds.

use rehearsal::Verdict;
use tests::{problems, run_source, scenarios, seeds_or, stem};

/// They overlap with the faults of the scenario, which begin after ten seconds.
const HARDWARE_FAULTS: &str = r#"steps = [
  { at = "0s", do = "clock-drift", nodes = "any 1 of controllers", ppm = 100000 },
  { at = "0s", do = "torn-tail", nodes = "controllers" },
  { at = "0s", do = "lose-renames", nodes = "controllers" },
  { at = "11s..20s", do = "clock-jump", nodes = "any 1 of controllers", by = "+40s" },
  { at = "11s..20s", do = "clock-jump", nodes = "any 1 of controllers", by = "-8s" },
  { at = "11s..20s", do = "slow-fsync", nodes = "any 1 of controllers", min = "10ms", max = "1s", for = "5s" },
  { at = "11s..20s", do = "stall-disk", nodes = "any 1 of controllers", for = "5s" },
  { id = "eio", at = "11s..20s", do = "fail-disk", nodes = "any 1 of controllers", operations = "syncs", for = "3s" },
  { at = "eio + 3s", do = "power-loss", nodes = "victims(eio)", for = "2s" },
  { at = "40s", do = "restart", nodes = "controllers" },
"#;

fn run_all(adapt: fn(String) -> String) {
    let paths = scenarios("raft-simulation");
    assert_eq!(paths.len(), 9);
    for path in paths {
        let name = stem(&path);
        let text = std::fs::read_to_string(&path).expect("it is text");
        for seed in seeds_or(1..=2) {
            // Leadership is only stable with pre-vote.
            let is_old = seed % 2 == 0 && !name.starts_with("leadership");
            let version = if is_old { "3.9" } else { "4.1" };
            let voters = if name == "initial-leader" { 1 + seed % 5 } else { 3 + seed % 3 };
            let observers = 1 + seed / 6 % 5;
            let cluster =
                format!("[cluster]\nkafka-version = \"{version}\"\nbrokers = {observers}");
            let text = text.replace("controllers = 3", &format!("controllers = {voters}"));
            let text = adapt(text.replace("[cluster]", &cluster));
            let run = run_source(&text, name, seed);
            assert_eq!(run.verdict, Verdict::Pass, "{name} seed {seed}: {}", problems(&run));
        }
    }
}

#[test]
fn the_scenarios_of_kafka_hold() {
    run_all(|text| text);
}

/// All checks apply. Of the expectations, only those for the end do.
#[test]
fn they_end_well_with_failing_clocks_and_disks() {
    run_all(|text| {
        let (story, expectations) = text.split_once("[expect]").expect("it has expectations");
        let (_, finally) = expectations.split_once("finally").expect("some are for the end");
        // The faults of the two stories may meet on one node.
        let story = story.replace(", best-effort = true", "").replace("steps = [", HARDWARE_FAULTS);
        let story = story.replace(", do = ", ", best-effort = true, do = ");
        format!("{story}[expect]\nknown = ['only-voter-commits-before-flush']\nfinally{finally}")
    });
}
