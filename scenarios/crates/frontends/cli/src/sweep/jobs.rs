//! The scenarios and seeds that a sweep runs.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use report::batch::SweptRun;
use report::replay::SIMULATION_REVISION;
use runner::RunObserver;

use super::SweepArgs;
use crate::driver::RunId;
use crate::error::CommandError;
use crate::load::{LoadedScenario, TargetArgs, has_cluster_extension};
use crate::run::{
    RejectedScenario, rerun_command, select_engines, shrink_command, thread_cpu_micros, with_replay,
};
use crate::shrink::ShrinkBudget;

/// Seeds that are multiples of this number run twice, to verify that the simulator is
/// deterministic.
const DETERMINISM_CHECK_INTERVAL: u64 = 20;
/// The number of runs if neither `--seeds` nor `--time-limit` is given.
const RUNS_DEFAULT: u64 = 1_000;

pub struct Sweep {
    pub scenarios: Vec<LoadedScenario>,
    /// The scenarios that the engine cannot run.
    pub rejected: Vec<RejectedScenario>,
    /// Where findings are saved, if anywhere.
    pub findings_directory: Option<PathBuf>,
    pub shrink_budget: ShrinkBudget,
    pub worker_count: usize,
    pub ends_at: Option<Instant>,
    /// Whether the first run that breaks an expectation ends the sweep.
    pub stops_at_counterexample: bool,
    pub target: TargetArgs,
    seeds: RangeInclusive<u64>,
    /// The shard number, starting at 1, and the total number of shards.
    shard: (u64, u64),
}

impl Sweep {
    pub fn load(args: &SweepArgs) -> Result<Self, CommandError> {
        let (target, scenarios) = load_scenarios(args)?;
        let (scenarios, rejected) = select_engines(&target, scenarios)?;
        let mut findings_directory = args.findings.clone();
        if scenarios.iter().any(|loaded| loaded.apache.is_some()) {
            findings_directory.get_or_insert_with(|| "findings".into());
        }
        let limit = args.time_limit.map(|limit| Duration::from_micros(limit.as_micros()));
        let last = if limit.is_some() { u64::MAX } else { RUNS_DEFAULT };
        Ok(Self {
            scenarios,
            rejected,
            findings_directory,
            shrink_budget: args.shrink_budget,
            worker_count: args.jobs.count(),
            ends_at: limit.map(|limit| Instant::now() + limit),
            stops_at_counterexample: args.seed.range().is_none()
                && args.shard.is_none()
                && args.database.is_none(),
            target,
            seeds: args.seed.range().unwrap_or(1..=last),
            shard: args.shard.unwrap_or((1, 1)),
        })
    }

    fn is_in_shard(&self, seed: u64) -> bool {
        let (part, parts) = self.shard;
        seed % parts == part % parts
    }

    /// All runs in this shard, as pairs of scenario index and seed.
    pub fn jobs(&self) -> impl Iterator<Item = (usize, u64)> + Clone {
        let count = self.scenarios.len();
        let seeds = self.seeds.clone().filter(|seed| self.is_in_shard(*seed));
        seeds.flat_map(move |seed| (0..count).map(move |index| (index, seed)))
    }

    /// Like [`Self::jobs`], but skips the runs in `done`, which holds pairs of scenario title and
    /// seed.
    pub fn jobs_without<'a>(
        &'a self,
        done: &'a BTreeSet<(String, u64)>,
    ) -> impl Iterator<Item = RunId> + 'a {
        self.jobs().map(|(scenario, seed)| RunId { scenario, seed }).filter(|run| {
            done.is_empty() || !done.contains(&(self.scenarios[run.scenario].title(), run.seed))
        })
    }

    /// Counts [`Self::jobs_without`] without enumerating the jobs, because there may be billions.
    pub fn count_without(&self, done: &BTreeSet<(String, u64)>) -> u64 {
        let (_, parts) = self.shard;
        let first = self.seeds.clone().find(|seed| self.is_in_shard(*seed));
        let seeds = first.map_or(0, |first| ((self.seeds.end() - first) / parts).saturating_add(1));
        let titles: Vec<_> = self.scenarios.iter().map(LoadedScenario::title).collect();
        let done = done.iter().filter(|(title, seed)| {
            titles.contains(title) && self.seeds.contains(seed) && self.is_in_shard(*seed)
        });
        seeds.saturating_mul(titles.len() as u64) - done.count() as u64
    }

    /// The scenario with this title.
    pub fn scenario(&self, title: &str) -> Option<&LoadedScenario> {
        self.scenarios.iter().find(|loaded| loaded.title() == title)
    }

    /// Identifies the sweep by its seeds and scenarios, which are the same for all shards.
    pub fn name(&self) -> String {
        let titles: Vec<_> = self.scenarios.iter().map(LoadedScenario::title).collect();
        let apache = self.scenarios[0].apache.as_ref().map(|build| format!(" on {build}"));
        let apache = apache.unwrap_or_default();
        format!("{:?} {}{apache}", self.seeds, titles.join(", "))
    }

    /// Executes one run. Some seeds run twice, to verify that they repeat.
    pub fn run(&self, index: usize, seed: u64) -> SweptRun {
        let loaded = &self.scenarios[index];
        let scenario = loaded.fixed_at(seed);

        let cpu_before = thread_cpu_micros();
        let case = scenario.case(seed);
        let mut observer = RunObserver { stops_at_memory_limit: true, ..RunObserver::default() };
        let mut run = case.run_with(&mut observer);
        let cpu = thread_cpu_micros().saturating_sub(cpu_before);
        run.statistics.cpu_seconds += cpu as f64 / 1e6;

        let target = self.target.for_replay(loaded);
        run.reproduce = rerun_command(&loaded.path, seed, true, &target);
        run.shrink = Some(shrink_command(&loaded.path, seed, true, &target));
        run.kafka_variant = loaded.kafka_variant.map(|kafka_variant| kafka_variant.to_string());

        if seed.is_multiple_of(DETERMINISM_CHECK_INTERVAL) {
            run = with_replay(run, &case);
        }
        SweptRun::from(&run)
    }

    /// A hash of all inputs that determine the runs, so that a fleet never mixes two sweeps.
    #[cfg(feature = "fleet")]
    pub fn digest(&self) -> String {
        let scenarios: String = self.scenarios.iter().map(digest).collect();
        // Workers also exchange results, whose format can differ between versions.
        let version = env!("CARGO_PKG_VERSION");
        hash(&format!("{version} {:?} {scenarios}", self.seeds))
    }
}

/// A hash of all inputs that determine a scenario's runs, and of the simulation revision.
pub fn digest(loaded: &LoadedScenario) -> String {
    let apache = loaded.apache.as_ref().map(ToString::to_string).unwrap_or_default();
    hash(&format!(
        "{SIMULATION_REVISION} {}\n{:?} {:?} {:?}{apache}",
        loaded.scenario.to_toml(),
        loaded.scope(),
        loaded.cluster,
        loaded.deny.words()
    ))
}

fn hash(text: &str) -> String {
    format!("{:016x}", twox_hash::XxHash3_64::oneshot(text.as_bytes()))
}

/// Loads each scenario separately. All other files together define one cluster.
fn load_scenarios(args: &SweepArgs) -> Result<(TargetArgs, Vec<LoadedScenario>), CommandError> {
    let (files, scenarios): (Vec<_>, Vec<_>) = args.files.iter().partition(|file| {
        let path = Path::new(file);
        has_cluster_extension(path) || path.is_dir()
    });
    let files = files.into_iter().map(PathBuf::from).collect();
    let mut target = TargetArgs::new(files, args.import.clone());
    target.kafka_versions.clone_from(&args.kafka_versions);
    target.deny = args.deny.clone();
    target.engine = args.engine.clone();
    target.allow_commands = args.allow_commands;
    target.check_distinct_versions()?;

    let imported = target.import_cluster()?;
    let imported = imported.as_ref();
    let mut loaded = Vec::new();
    for target in target.each_variant().into_iter().map(|kafka_variant| target.on(kafka_variant)) {
        if scenarios.is_empty() {
            loaded.push(target.load_chaos(None, imported)?);
        }
        for name in &scenarios {
            let next = target.load_chaos(Some(name), imported)?;
            if next.scenario.application.is_some() {
                let message = "`sweep` cannot run a scenario with an [application]";
                return Err(CommandError::unusable_file(
                    name,
                    message,
                    Some("use `rehearsal test`"),
                ));
            }
            loaded.push(next);
        }
    }

    // The batch and the database identify a scenario by its title.
    for (index, candidate) in loaded.iter().enumerate() {
        if loaded[..index].iter().any(|other| other.title() == candidate.title()) {
            let message = format!("two scenarios are named `{}`", candidate.scenario.name.value);
            return Err(CommandError::unusable_file(
                &candidate.path,
                message,
                Some("rename one of them"),
            ));
        }
    }

    Ok((target, loaded))
}
