//! The costs of single runs and sweeps, on the model and with real programs.

use std::path::Path;

use anyhow::Result;
use tests::root;

use super::markdown;
use crate::command::{self, in_root};
use crate::costs::{FIRST_EXAMPLE, IDLE_DAY, QUORUM_LOSS, REFERENCE_LOAD};
use crate::usage::{measure, million_instructions};

pub fn simulations(rehearsal: &Path) -> Result<String> {
    let fixed_load = "sweep tests/benchmarks/chaos-load.toml --seeds 1..100 --jobs 1";
    let mut rows = Vec::new();
    for (workload, line, counts_instructions) in [
        ("the reference load", REFERENCE_LOAD, true),
        ("a killed leader, with its diagnosis", FIRST_EXAMPLE, true),
        ("a lost ZooKeeper quorum under load", QUORUM_LOSS, true),
        ("an idle KRaft cluster for 24 hours", IDLE_DAY, false),
        ("100 generated runs", "sweep --seeds 1..100 --jobs 1", false),
        ("100 runs with random faults, at 50 batches per second", fixed_load, false),
    ] {
        let run = in_root(rehearsal, line);
        // A sweep runs all its seeds, even if one is inconclusive or has an unexplained violation.
        let exit_codes: &[i32] = if line.starts_with("sweep") { &[0, 2, 5] } else { &[0] };
        let usage = measure(&run, exit_codes)?;
        let mut instructions = String::new();
        if counts_instructions {
            instructions = format!("{:.0}", million_instructions(&run)?);
        }
        rows.push([
            workload.to_owned(),
            format!("{:.2}", usage.cpu_seconds),
            instructions,
            format!("{:.0}", usage.peak_mebibytes),
            format!("`rehearsal {line}`"),
        ]);
    }
    Ok(markdown(["workload", "CPU seconds", "million instructions", "MiB", "command"], &rows))
}

/// JVMs and servers can outlive the command, so only the wall-clock time is complete.
pub fn real_programs(rehearsal: &Path) -> Result<String> {
    let apache = "run --quiet --engine apache tests/apache/benchmark.toml";
    let cold_start = format!("{apache} --cold-start");
    let search = "--only fixed accounts";
    let application = |line: &str| {
        let mut script = in_root(&root().join("scenarios/applications/run"), line);
        script.env("REHEARSAL", rehearsal);
        script
    };
    // These download what the runs need, and fill the JVM cache.
    command::run(&mut in_root(rehearsal, apache))?;
    command::run(&mut application(&format!("{search} --points 1")))?;

    let mut rows = Vec::new();
    for (workload, run, line) in [
        ("Apache's engine", in_root(rehearsal, apache), format!("rehearsal {apache}")),
        ("the same with new JVMs", in_root(rehearsal, &cold_start), "… --cold-start".to_owned()),
        ("an application", application(search), format!("scenarios/applications/run {search}")),
    ] {
        let seconds = format!("{:.1}", measure(&run, &[0])?.wall_seconds);
        rows.push([workload.to_owned(), seconds, format!("`{line}`")]);
    }
    Ok(markdown(["workload", "seconds", "command"], &rows))
}
