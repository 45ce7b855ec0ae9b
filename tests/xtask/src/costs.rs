//! Compares the instructions and the memory of fixed runs with `tests/budgets.toml`. Generated
//! scenarios would change with the generator, and times depend on the machine.

use std::collections::BTreeMap;
use std::fs;
use std::process::ExitCode;

use anyhow::{Context, Result};
use tests::root;

use crate::command;
use crate::usage::{measure, million_instructions};

pub const FIRST_EXAMPLE: &str = "run lose-the-leader-broker --seed 42 --jobs 1";
pub const QUORUM_LOSS: &str = "run --quiet lose-two-of-three-zookeepers-under-load";
pub const REFERENCE_LOAD: &str = "run --quiet reference-load";
pub const IDLE_DAY: &str = "run --quiet tests/benchmarks/idle-day.toml";

pub fn main() -> Result<ExitCode> {
    let budgets = fs::read_to_string(root().join("tests/budgets.toml"))?;
    let budgets: BTreeMap<String, f64> =
        toml::from_str(&budgets).context("tests/budgets.toml is invalid")?;
    let rehearsal = command::build_rehearsal(&root())?;
    let instructions = |line| million_instructions(&command::in_root(&rehearsal, line));
    let peak = |line| measure(&command::in_root(&rehearsal, line), &[0]);
    let costs = [
        ("first-example-million-instructions", instructions(FIRST_EXAMPLE)?),
        ("quorum-loss-million-instructions", instructions(QUORUM_LOSS)?),
        ("reference-load-million-instructions", instructions(REFERENCE_LOAD)?),
        ("reference-load-peak-mebibytes", peak(REFERENCE_LOAD)?.peak_mebibytes),
        ("idle-day-peak-mebibytes", peak(IDLE_DAY)?.peak_mebibytes),
    ];

    println!("{:<42}{:>10}{:>10}", "cost", "measured", "budget");
    let mut is_within_budget = true;
    for (name, measured) in costs {
        let budget = *budgets.get(name).with_context(|| format!("`{name}` has no budget"))?;
        let remark = if measured > budget { "  OVER BUDGET" } else { "" };
        println!("{name:<42}{measured:>10.1}{budget:>10.1}{remark}");
        is_within_budget &= measured <= budget;
    }
    Ok(if is_within_budget { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
