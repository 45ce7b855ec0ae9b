//! Shell commands that reproduce a run, or continue an interrupted series of runs. They work in the
//! directory where this command was started.

use cluster::Cluster;
use launcher::KafkaVersion;
use scenario::plan::Plan;
use scenario::platform::Platform;
use witness::playable;

use super::args::RunArgs;
use crate::load::{DenyArgs, TargetArgs, quote};

pub fn rerun_command(file: &str, seed: u64, is_chaos: bool, target: &TargetArgs) -> String {
    command("run", &[file.to_owned()], options_of_run(seed, is_chaos), target)
}

/// The command that reduces the same run to a file.
pub fn shrink_command(file: &str, seed: u64, is_chaos: bool, target: &TargetArgs) -> String {
    let mut options = options_of_run(seed, is_chaos);
    options.push("--save finding.toml".to_owned());
    let mut target = target.clone();
    target.deny = DenyArgs::default();
    command("shrink", &[file.to_owned()], options, &target)
}

/// The command that plays the same plan on real Kafka, if that can play all its faults.
pub fn confirm_command(
    file: &str,
    plan: &Plan,
    cluster: &Cluster,
    is_chaos: bool,
    target: &TargetArgs,
) -> Option<String> {
    let version = KafkaVersion(Platform::of(cluster)?.version.real_version);
    let mut playable = plan.clone();
    let left_out = playable::remove_unplayable(&mut playable, &mut cluster.clone(), version);
    let has_all_steps =
        playable.steps.len() == plan.steps.len() && playable.left_out == plan.left_out;
    if !has_all_steps || !playable::obstacles(plan, cluster).is_empty() {
        return None;
    }
    let mut options = options_of_run(plan.seed, is_chaos);
    options.extend((!left_out.is_empty()).then(|| "--leave-out".to_owned()));
    let mut target = target.clone();
    target.deny = DenyArgs::default();
    Some(command("confirm", &[file.to_owned()], options, &target))
}

fn options_of_run(seed: u64, is_chaos: bool) -> Vec<String> {
    let mut options = vec![format!("--seed {seed}")];
    options.extend(is_chaos.then(|| "--chaos".to_owned()));
    options
}

/// The commands that run everything from this seed of the scenario at `place` onwards.
pub fn remaining_commands(args: &RunArgs, place: usize, seed: u64) -> Vec<String> {
    let files = &args.files[place..];
    let seeds = args.seeds();
    let rest = |files: &[String], from: u64| {
        let mut options = vec![match &args.seeds {
            Some(_) => format!("--seeds {from}..{}", seeds.end()),
            None => format!("--seed {from}"),
        }];
        options.extend(args.jobs.map(|jobs| format!("--jobs {jobs}")));
        let flags = [
            (args.chaos, "--chaos"),
            (args.twice, "--twice"),
            (args.quiet, "--quiet"),
            (args.json, "--json"),
        ];
        options.extend(flags.iter().filter(|(on, _)| *on).map(|(_, flag)| (*flag).to_owned()));
        let mut files = files.to_vec();
        files.dedup();
        command("run", &files, options, &args.target)
    };
    match files.split_first() {
        Some((_, others)) if args.target.platforms.len() > 1 && !others.is_empty() => {
            vec![rest(files, *seeds.start())]
        }
        Some((_, others)) if seed > *seeds.start() && !others.is_empty() => {
            vec![rest(&files[..1], seed), rest(others, *seeds.start())]
        }
        _ => vec![rest(files, seed)],
    }
}

/// Whether this program is in the directory of Cargo's release profile. Suggesting another profile
/// would cost the user a second build.
fn is_release_build() -> bool {
    let program = std::env::current_exe().unwrap_or_default();
    program.parent().is_some_and(|directory| directory.ends_with("release"))
}

/// Names the program as this process was started: by cargo, by path, or by name.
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
