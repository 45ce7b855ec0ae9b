//! Runs the nine scenarios of Kafka's `RaftEventSimulationTest`, ported to
//! `tests/corpus/raft-simulation`: first with their own faults, then also with the clock and disk
//! faults that Kafka's test omits.
//!
//! The seed also chooses the version and the numbers of voters and observers. Set `REHEARSAL_SEEDS`
//! to run more seeds.

use rehearsal::Verdict;
use tests::{corpus, problems, run_source, seeds_or, stem};

/// These faults overlap with the scenario's own faults, which start after ten seconds.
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
  { at = "40s", do = "start", nodes = "controllers" },
"#;

fn run_all(adapt: fn(String) -> String) {
    let paths = corpus("raft-simulation");
    assert_eq!(paths.len(), 9);
    for path in paths {
        let name = stem(&path);
        let text = std::fs::read_to_string(&path).expect("the scenario file is readable");
        for seed in seeds_or(1..=2) {
            // Leadership is only stable with pre-vote.
            let is_old = seed % 2 == 0 && !name.starts_with("leadership");
            let version = if is_old { "3.9" } else { "4.1" };
            let voters = if name == "initial-leader" { 1 + seed % 5 } else { 3 + seed % 3 };
            let observers = 1 + seed / 6 % 5;
            let cluster =
                format!("[cluster]\nkafka-version = \"{version}\"\nbrokers = {observers}");
            let text = text.replace("controllers = 3", &format!("controllers = {voters}"));
            let text = if is_old { with_default_backoff(&text) } else { text };
            let text = adapt(text.replace("[cluster]", &cluster));
            let run = run_source(&text, name, seed);
            assert_eq!(run.verdict, Verdict::Pass, "{name} seed {seed}: {}", problems(&run));
        }
    }
}

/// In Kafka 3.9, candidates that reach the maximum backoff retry in lockstep and keep splitting the
/// vote (KAFKA-18345). The default maximum makes that very unlikely.
fn with_default_backoff(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| !line.contains("election.backoff.max.ms")).collect()
}

#[test]
fn a_small_maximum_backoff_can_livelock_an_election_in_kafka_3() {
    let text = include_str!("../corpus/raft-simulation/back-to-back-leader-failures.toml")
        .replace("controllers = 3", "controllers = 4")
        .replace("[cluster]", "[cluster]\nkafka-version = '3.9'\nbrokers = 2");
    let seed = 1_799_056_690;

    let livelock = run_source(&text, "small-backoff", seed);
    assert!(problems(&livelock).contains("false at the deadline"), "{}", problems(&livelock));

    let run = run_source(&with_default_backoff(&text), "default-backoff", seed);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
}

#[test]
fn kafkas_raft_scenarios_pass() {
    run_all(|text| text);
}

/// All invariants apply, but only the `finally` expectations are kept.
#[test]
fn kafkas_raft_scenarios_converge_despite_clock_and_disk_faults() {
    run_all(|text| {
        let (scenario, expectations) =
            text.split_once("[expect]").expect("the scenario has expectations");
        let (_, finally) = expectations.split_once("finally").expect("the scenario has `finally`");
        // The original faults and the hardware faults may target the same node.
        let scenario =
            scenario.replace(", best-effort = true", "").replace("steps = [", HARDWARE_FAULTS);
        let scenario = scenario.replace(", do = ", ", best-effort = true, do = ");
        // A restart during `fail-disk` makes Kafka 4 delete the node's metadata log.
        format!(
            "{scenario}[expect]\nknown-issues = \
             ['only-voter-commits-before-flush', 'recovery-deletes-log']\nfinally{finally}"
        )
    });
}
