//! Measures the project's build and runtime costs, and compares them with `tests/budgets.toml`.
//!
//! Counts and sizes are enforced. CPU times depend on the machine, so they are only printed.

use std::collections::{BTreeMap, BTreeSet};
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
    let mut costs = dependencies()?;
    costs.extend(binary_costs(scratch.path())?);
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

fn dependencies() -> Result<Costs> {
    let command = crates("--package rehearsal-cli --edges normal,build")?;
    let library = crates("--package rehearsal --edges normal,build")?;
    let built = crates("--edges normal,build")?;
    let tested = crates("--edges normal,build,dev")?;
    Ok(vec![
        ("crates-in-the-command", command.len() as f64),
        ("crates-in-the-library", library.len() as f64),
        ("crates-with-other-features-in-tests", built.difference(&tested).count() as f64),
    ])
}

/// The crates that `cargo tree` lists with these arguments, each with its version and features.
fn crates(arguments: &str) -> Result<BTreeSet<String>> {
    let mut tree = command::new("cargo");
    tree.current_dir(root()).args(["tree", "--prefix", "none", "--format", "{p} {f}"]);
    tree.args(["--target", "x86_64-unknown-linux-gnu"]).args(arguments.split(' '));
    let lines = command::read(&mut tree)?;
    let lines = lines.lines().filter(|line| !line.is_empty());
    Ok(lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

fn binary_costs(scratch: &Path) -> Result<Costs> {
    let rehearsal = command::build_rehearsal(&root())?;
    let sweep = instructions(&rehearsal, scratch, "sweep --seeds 1..10 --jobs 1")?;
    // Subtracting two runs of different durations cancels out process and cluster startup.
    let load = fs::read_to_string(root().join("scenarios/library/reference-load.toml"))?;
    // Drop the expectations, whose record counts assume the full duration.
    let (load, _) =
        load.split_once("[expect]").context("the reference load has no [expect] table")?;
    let line = load.lines().find(|line| line.starts_with("duration"));
    let line = line.context("the reference load has no duration")?;
    let run_load = |seconds: u32| {
        let shortened = load.replace(line, &format!("duration = \"{seconds}s\""));
        fs::write(scratch.join("load.toml"), shortened)?;
        instructions(&rehearsal, scratch, "run --quiet load.toml")
    };
    let per_second = (run_load(60)? - run_load(30)?) / 30.0;
    Ok(vec![
        ("binary-megabytes", fs::metadata(&rehearsal)?.len() as f64 / 1e6),
        ("sweep-million-instructions", sweep / 1e6),
        ("load-million-instructions-per-second", per_second / 1e6),
    ])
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
        ("both-commands-cpu-seconds", first + test),
        ("library-test-cpu-seconds", cpu_seconds(&mut cargo(&package, "test"))?),
    ])
}

fn create_package_with_readme_test(package: &Path, clone: &Path) -> Result<()> {
    let readme = fs::read_to_string(clone.join("README.md"))?;
    let test = readme.split_once("```rust\n").and_then(|(_, rest)| rest.split_once("```"));
    let (test, _) = test.context("the README has no Rust test")?;
    let library = clone.join("scenarios/crates/rehearsal");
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
