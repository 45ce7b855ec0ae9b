//! What a sweep consists of: scenarios and seeds.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use explore::parallel::cores;
use render::compare;
use render::sweep::SweptRun;
use report::run::Run;
use scenario::ScenarioError;

use super::SweepArgs;
use crate::load::{LoadedScenario, TargetArgs};
use crate::run::{rerun_command, shrink_command, thread_cpu_micros};
use crate::single_run::run_once;
use crate::terminal;

/// One of so many seeds is run twice, to see that the simulator is deterministic.
const REPEATED_SEEDS: u64 = 20;
/// The number of runs without `--seeds` and `--time-limit`.
const RUNS_DEFAULT: u64 = 1_000;

pub struct Sweep {
    pub scenarios: Vec<LoadedScenario>,
    pub worker_count: usize,
    pub ends_at: Option<Instant>,
    target: TargetArgs,
    seeds: RangeInclusive<u64>,
    /// This part of so many.
    shard: (u64, u64),
}

impl Sweep {
    pub fn load(args: &SweepArgs) -> Result<Self, ScenarioError> {
        let (target, scenarios) = load_scenarios(args)?;
        let limit = args.time_limit.map(|limit| Duration::from_micros(limit.as_micros()));
        let last = if limit.is_some() { u64::MAX } else { RUNS_DEFAULT };
        Ok(Self {
            scenarios,
            worker_count: args.jobs.map_or_else(cores, NonZeroUsize::get).min(256),
            ends_at: limit.map(|limit| Instant::now() + limit),
            target,
            seeds: args.seeds.clone().unwrap_or(1..=last),
            shard: args.shard.unwrap_or((1, 1)),
        })
    }

    /// All runs, by the place of their scenario and their seed.
    pub fn jobs(&self) -> impl Iterator<Item = (usize, u64)> + Clone {
        let (part, parts) = self.shard;
        let count = self.scenarios.len();
        let seeds = self.seeds.clone().filter(move |seed| seed % parts == part % parts);
        seeds.flat_map(move |seed| (0..count).map(move |place| (place, seed)))
    }

    /// All runs, except those that are done, by the name of their scenario and their seed.
    pub fn jobs_without<'a>(
        &'a self,
        done: &'a BTreeSet<(String, u64)>,
    ) -> impl Iterator<Item = (usize, u64)> + 'a {
        self.jobs().filter(|(place, seed)| {
            done.is_empty() || !done.contains(&(self.scenarios[*place].title(), *seed))
        })
    }

    /// The seeds and the scenarios, which all shards have in common.
    pub fn name(&self) -> String {
        let titles: Vec<_> = self.scenarios.iter().map(LoadedScenario::title).collect();
        format!("{:?} {}", self.seeds, titles.join(", "))
    }

    /// Makes one run. The second value describes how a repetition differed, if it did.
    pub fn run(&self, place: usize, seed: u64) -> (SweptRun, Option<String>) {
        let loaded = &self.scenarios[place];
        let scenario = loaded.fixed_at(seed);
        let cpu_before = thread_cpu_micros();
        let mut run = run_once(&scenario, seed);
        let cpu = thread_cpu_micros().saturating_sub(cpu_before);
        run.statistics.cpu_seconds = cpu as f64 / 1e6;
        let target = self.target.repeating(loaded);
        run.reproduce = rerun_command(&loaded.path, seed, true, &target);
        run.shrink = Some(shrink_command(&loaded.path, seed, true, &target));
        run.platform = loaded.platform.map(|platform| platform.to_string());
        let repeat = || describe_difference(&run, &run_once(&scenario, seed));
        let difference = seed.is_multiple_of(REPEATED_SEEDS).then(repeat).flatten();
        (SweptRun::from(&run), difference)
    }

    /// Changes with everything that decides the runs, so that a fleet never mixes two sweeps.
    #[cfg(feature = "fleet")]
    pub fn digest(&self) -> String {
        let scenarios: String = self.scenarios.iter().map(digest).collect();
        let version = env!("CARGO_PKG_VERSION");
        hash(&format!("{version} {:?} {scenarios}", self.seeds))
    }
}

/// Changes with everything that decides the runs of a scenario, apart from this program.
pub fn digest(loaded: &LoadedScenario) -> String {
    hash(&format!("{}\n{:?} {:?}", loaded.script.to_toml(), loaded.cluster, loaded.deny.words()))
}

fn hash(text: &str) -> String {
    format!("{:016x}", twox_hash::XxHash3_64::oneshot(text.as_bytes()))
}

fn describe_difference(run: &Run, again: &Run) -> Option<String> {
    let difference = compare::first_difference(run, again, &terminal::stderr_style())?;
    Some(format!("two runs with seed {} are not the same. {difference}", run.seed))
}

/// Scenarios one by one; all other files together are one cluster.
fn load_scenarios(args: &SweepArgs) -> Result<(TargetArgs, Vec<LoadedScenario>), ScenarioError> {
    let is_cluster_file = |file: &&String| {
        let ending = Path::new(file).extension().and_then(|ending| ending.to_str());
        matches!(ending, Some("yml" | "yaml" | "cfg" | "properties"))
    };
    let (files, scenarios): (Vec<_>, Vec<_>) = args.files.iter().partition(is_cluster_file);
    let files = files.into_iter().map(PathBuf::from).collect();
    let mut target = TargetArgs::new(files, args.import.clone());
    target.platforms.clone_from(&args.platforms);
    target.deny = args.deny.clone();
    let imported = target.import_cluster()?;
    let imported = imported.as_ref();
    let mut loaded = Vec::new();
    for target in target.each_platform().into_iter().map(|platform| target.on(platform)) {
        if scenarios.is_empty() {
            loaded.push(target.load_chaos(None, imported)?);
        }
        for name in &scenarios {
            loaded.push(target.load_chaos(Some(name), imported)?);
        }
    }
    for (place, one) in loaded.iter().enumerate() {
        if loaded[..place].iter().any(|other| other.title() == one.title()) {
            let message = format!("two scenarios are called `{}`", one.script.name.value);
            return Err(ScenarioError::new(&one.path, message, "rename one of them"));
        }
    }
    Ok((target, loaded))
}
