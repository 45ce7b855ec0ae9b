//! Measures the project's build and runtime costs, and compares them with `tests/budgets.toml`.
//!
//! Instructions and memory are enforced. CPU times depend on the machine, and are only printed.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use clap::Args;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use serde::Deserialize;
use tests::root;

use crate::command;

#[derive(Args)]
pub struct CostsArgs {
    /// Also time the README's commands in a fresh clone of HEAD; use an idle machine
    #[arg(long)]
    times: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Budgets {
    enforced: BTreeMap<String, f64>,
    times: BTreeMap<String, f64>,
}

/// Measured values, each with its key in the budget file.
type Costs = Vec<(&'static str, f64)>;

pub fn main(args: &CostsArgs) -> Result<ExitCode> {
    let budgets = fs::read_to_string(root().join("tests/budgets.toml"))?;
    let budgets: Budgets = toml::from_str(&budgets).context("tests/budgets.toml is invalid")?;
    let scratch = tempfile::tempdir()?;
    let costs = run_costs(scratch.path())?;
    println!("{:<42}{:>10}{:>10}", "cost", "measured", "budget");
    let is_within_budget = print(&costs, &budgets.enforced)?;
    if args.times {
        print(&readme_times(scratch.path())?, &budgets.times)?;
    }
    Ok(if is_within_budget { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints one line per cost. Returns whether all are within their budgets.
fn print(costs: &Costs, budgets: &BTreeMap<String, f64>) -> Result<bool> {
    let mut is_within_budget = true;
    for (name, measured) in costs {
        let budget = budgets.get(*name).with_context(|| format!("`{name}` has no budget"))?;
        let remark = if measured > budget { "  OVER BUDGET" } else { "" };
        println!("{name:<42}{measured:>10.1}{budget:>10.1}{remark}");
        is_within_budget &= measured <= budget;
    }
    Ok(is_within_budget)
}

/// Measures fixed scenarios. Generated ones would change with the generator.
fn run_costs(scratch: &Path) -> Result<Costs> {
    let rehearsal = command::build_rehearsal(&root())?;
    for (name, file) in [
        ("load.toml", "scenarios/library/reference-load.toml"),
        ("idle.toml", "tests/benchmarks/idle-day.toml"),
    ] {
        fs::copy(root().join(file), scratch.join(name))?;
    }
    let first_example = "run lose-the-leader-broker --seed 42 --jobs 1";
    let quorum_loss = "run --quiet lose-two-of-three-zookeepers-under-load";
    let load = "run --quiet load.toml";
    Ok(vec![
        (
            "first-example-million-instructions",
            instructions(&rehearsal, scratch, first_example)? / 1e6,
        ),
        ("quorum-loss-million-instructions", instructions(&rehearsal, scratch, quorum_loss)? / 1e6),
        ("reference-load-million-instructions", instructions(&rehearsal, scratch, load)? / 1e6),
        ("reference-load-peak-mebibytes", peak_mebibytes(&rehearsal, scratch, load)?),
        ("idle-day-peak-mebibytes", peak_mebibytes(&rehearsal, scratch, "run --quiet idle.toml")?),
    ])
}

/// The peak resident memory of a successful command, as GNU time reports it.
fn peak_mebibytes(rehearsal: &Path, scratch: &Path, arguments: &str) -> Result<f64> {
    let mut time = command::new("time");
    time.current_dir(scratch).args(["--format=%M", "--output=peak"]);
    command::read(time.arg(rehearsal).args(arguments.split(' ')))?;
    let kibibytes: f64 = fs::read_to_string(scratch.join("peak"))?.trim().parse()?;
    Ok(kibibytes / 1024.0)
}

/// The number of instructions that a successful command executes.
fn instructions(rehearsal: &Path, scratch: &Path, arguments: &str) -> Result<f64> {
    let mut valgrind = command::new("valgrind");
    valgrind.current_dir(scratch);
    valgrind.args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts"]);
    command::read(valgrind.arg(rehearsal).args(arguments.split(' ')))?;
    let counts = fs::read_to_string(scratch.join("counts"))?;
    let total = counts.lines().find_map(|line| line.strip_prefix("summary:"));
    Ok(total.context("Valgrind wrote no summary")?.trim().parse()?)
}

fn readme_times(scratch: &Path) -> Result<Costs> {
    let clone = scratch.join("clone");
    command::run(command::new("git").args(["clone", "--quiet"]).arg(root()).arg(&clone))?;
    let first = cpu_seconds(&mut cargo(&clone, "run -- run lose-the-leader-broker --seed 42"))?;
    let test = cpu_seconds(&mut cargo(&clone, "test"))?;
    let package = scratch.join("user");
    create_package_with_readme_test(&package, &clone)?;
    Ok(vec![
        ("first-command-cpu-seconds", first),
        ("cargo-test-cpu-seconds", test),
        ("library-test-cpu-seconds", cpu_seconds(&mut cargo(&package, "test"))?),
    ])
}

fn create_package_with_readme_test(package: &Path, clone: &Path) -> Result<()> {
    let readme = fs::read_to_string(clone.join("README.md"))?;
    let test = readme.split_once("```rust\n").and_then(|(_, rest)| rest.split_once("```"));
    let (test, _) = test.context("the README has no Rust test")?;
    let library = clone.join("scenarios/crates/frontends/rehearsal");
    let manifest = format!(
        "[package]\nname = \"user\"\nedition = \"2024\"\n\n\
         [dev-dependencies]\nrehearsal = {{ path = {library:?} }}\n"
    );
    fs::create_dir_all(package.join("tests"))?;
    fs::write(package.join("Cargo.toml"), manifest)?;
    Ok(fs::write(package.join("tests/readme.rs"), test)?)
}

fn cargo(directory: &Path, arguments: &str) -> Command {
    let mut cargo = command::new("cargo");
    cargo.current_dir(directory).env_remove("CARGO_TARGET_DIR").args(arguments.split(' '));
    cargo
}

/// The user and system time of a successful command and all its child processes.
fn cpu_seconds(command: &mut Command) -> Result<f64> {
    let used = || -> Result<f64> {
        let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
        Ok((usage.user_time() + usage.system_time()).num_milliseconds() as f64 / 1e3)
    };
    let before = used()?;
    command::read(command)?;
    Ok(used()? - before)
}
