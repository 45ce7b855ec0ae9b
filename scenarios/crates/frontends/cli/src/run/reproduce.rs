//! Builds shell commands that replay a run or resume an interrupted series of runs. Paths are
//! relative to the current working directory.

use cluster::shell::quote;
use cluster::{Cluster, Version};
use differential::reproducible;
use scenario::kafka_variant::KafkaVariant;
use scenario::plan::Plan;

use super::args::RunArgs;
use crate::load::TargetArgs;

pub fn rerun_command(file: &str, seed: u64, is_chaos: bool, target: &TargetArgs) -> String {
    command("run", &[file.to_owned()], options_of_run(seed, is_chaos), target)
}

/// The command that shrinks this run and saves the result.
pub fn shrink_command(file: &str, seed: u64, is_chaos: bool, target: &TargetArgs) -> String {
    let mut options = options_of_run(seed, is_chaos);
    options.push("--save finding.toml".to_owned());
    command("shrink", &[file.to_owned()], options, target)
}

/// The command that runs this plan on real Kafka, or `None` if some of its faults are unsupported
/// there.
pub fn confirm_command(
    file: &str,
    plan: &Plan,
    cluster: &Cluster,
    is_chaos: bool,
    target: &TargetArgs,
) -> Option<String> {
    let version = Version::exact(KafkaVariant::of(cluster)?.version.real_version);
    let mut reproducible = plan.clone();
    let left_out =
        reproducible::remove_unreproducible(&mut reproducible, &mut cluster.clone(), version);
    let has_all_steps =
        reproducible.steps.len() == plan.steps.len() && reproducible.left_out == plan.left_out;
    if !has_all_steps || !reproducible::blockers(plan, cluster).is_empty() {
        return None;
    }

    let mut options = options_of_run(plan.seed, is_chaos);
    if !left_out.is_empty() {
        options.push("--skip-unsupported".to_owned());
    }
    Some(command("confirm", &[file.to_owned()], options, target))
}

fn options_of_run(seed: u64, is_chaos: bool) -> Vec<String> {
    let mut options = vec![format!("--seed {seed}")];
    if is_chaos {
        options.push("--chaos".to_owned());
    }
    options
}

/// The commands that execute the remaining runs, starting at `seed` of the scenario at `index`.
pub fn remaining_commands(args: &RunArgs, index: usize, seed: u64) -> Vec<String> {
    let files = &args.files[index..];
    let first_seed = *args.seeds().start();
    if files.len() > 1 && args.target.kafka_versions.len() > 1 {
        // The command runs every Kafka version, and the later ones still need all seeds.
        vec![resume_command(args, files, first_seed)]
    } else if files.len() > 1 && seed > first_seed {
        vec![resume_command(args, &files[..1], seed), resume_command(args, &files[1..], first_seed)]
    } else {
        vec![resume_command(args, files, seed)]
    }
}

/// The command that runs `files` with the seeds from `from` on.
fn resume_command(args: &RunArgs, files: &[String], from: u64) -> String {
    let seeds = args.seeds();
    let mut options = vec![if seeds.start() == seeds.end() {
        format!("--seed {from}")
    } else {
        format!("--seeds {from}..{}", seeds.end())
    }];
    if let Some(jobs) = args.jobs.requested() {
        options.push(format!("--jobs {jobs}"));
    }
    for (is_set, flag) in [
        (args.chaos, "--chaos"),
        (args.twice, "--twice"),
        (args.quiet, "--quiet"),
        (args.json, "--json"),
    ] {
        if is_set {
            options.push(flag.to_owned());
        }
    }

    // Each file is listed once per Kafka version.
    let mut files = files.to_vec();
    files.dedup();
    command("run", &files, options, &args.target)
}

/// Whether this binary is in Cargo's `release` directory. Suggesting a different profile would
/// trigger a second build.
fn is_release_build() -> bool {
    let program = std::env::current_exe().unwrap_or_default();
    program.parent().is_some_and(|directory| directory.ends_with("release"))
}

/// Builds a command line that invokes the binary the same way as this process was invoked: through
/// Cargo, by path or by name.
fn command(name: &str, files: &[String], options: Vec<String>, target: &TargetArgs) -> String {
    let path = std::env::args().next().filter(|path| path.contains('/'));
    let program = match std::env::var_os("CARGO") {
        Some(_) if is_release_build() => "cargo run --release --".to_owned(),
        Some(_) => "cargo run --".to_owned(),
        None => path.map_or_else(|| "rehearsal".to_owned(), |path| quote(&path)),
    };
    let mut words = vec![program, name.to_owned()];
    words.extend(files.iter().filter(|file| !file.is_empty()).map(|file| quote(file)));
    words.extend(options);
    words.extend(target.words());
    words.join(" ")
}
