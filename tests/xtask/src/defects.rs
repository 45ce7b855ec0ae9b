//! Which check catches which defect: injects every defect and every historical behaviour into runs
//! with random faults, and writes `docs/reference/defects.md`.
//!
//! ```text
//! cargo run --release -p xtask -- defects
//! ```
//! Each defect is tried alone: with the seed that caught it last time, which is kept in
//! `tests/defects.json`, and with the first few seeds. The injected ones that are left are rare, so
//! they share runs: when such a run fails, they are halved until one fails alone. Seeds that also
//! fail without a defect do not count. One of the checks that its scenarios are named after must
//! fail. A violation that is recognised as a known behaviour catches only a historical defect.
//!
//! It fails if nobody catches a defect, or if a check catches nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::ops::RangeInclusive;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Instant;

use clap::Args;
use cluster::Cluster;
use explore::chaos::ChaosSource;
use explore::parallel::{self, cores};
use runner::{RunObserver, check_list};
use scenario::mechanisms::{MechanismOverrides, deviations};
use scenario::parse_seeds;
use scenario::platform::Platform;
use scenario::{Scenario, plan};
use serde::{Deserialize, Serialize};

use tests::defects::{
    BASELINE_RELEASE, FailingScenario, INJECTED, declared_defects, kafka_baseline,
};
use tests::{check_named, root, scenarios, stem};

/// The number of seeds with which each defect is tried alone.
const SINGLE_SEEDS: u64 = 5;
/// The number of seeds for defects that cannot share runs.
const UNSHARED_SEEDS: u64 = 200;
/// Differences between versions that break no promise.
const HARMLESS: [&str; 7] = [
    "kafka: producer-retention = until-deletion",
    "kafka: high-watermark-propagation = immediate",
    "kraft: directory-assignment = off",
    "zookeeper: database = retained-and-fast-forwarded",
    "zookeeper: disk-failure = leaves-the-role",
    "zookeeper: empty-log = removed",
    "zookeeper: leader-connection = five-attempts",
];

/// What differs from the baseline, as in the `[cluster]` table of a scenario.
#[derive(Clone, Debug)]
struct Defect {
    /// `kafka-mechanisms`, `kraft-mechanisms` or `zookeeper-mechanisms`
    table: &'static str,
    key: String,
    word: String,
    /// Empty for a mechanism.
    description: &'static str,
    /// Whether a released version had it.
    is_historical: bool,
    /// The scenarios in `scenarios/failing` that switch it on.
    scenarios: Vec<FailingScenario>,
}

/// A seed that catches a defect, and the checks that fail.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Detection {
    seed: u64,
    checks: BTreeSet<String>,
    /// The scenario whose cluster and clients were used, if not the default ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scenario: Option<String>,
}

/// By the name of the defect.
type Detections = BTreeMap<String, Detection>;

impl Defect {
    fn all() -> Vec<Self> {
        let declared = declared_defects();
        let failing = FailingScenario::all();
        let mut all = Vec::new();
        for (table, deviations) in [
            ("kafka-mechanisms", deviations(&kafka_baseline())),
            ("zookeeper-mechanisms", deviations(&zookeeper::mechanism::Mechanisms::default())),
            ("kraft-mechanisms", deviations(&kraft::mechanism::Mechanisms::default())),
        ] {
            for (key, words) in deviations {
                for word in words {
                    let injected = declared.iter().find(|it| it.table == table && it.word == word);
                    let scenarios = failing.iter().filter(|it| it.switches_on(table, &key, &word));
                    all.push(Self {
                        table,
                        key: key.clone(),
                        description: injected.map_or("", |it| it.description),
                        is_historical: injected.is_none_or(|it| it.ticket.is_some()),
                        scenarios: scenarios.cloned().collect(),
                        word,
                    });
                }
            }
        }
        all.retain(|defect| {
            !HARMLESS.contains(&&*defect.name())
                && (!defect.is_of_later_version() || !defect.scenarios.is_empty())
        });
        all
    }

    /// Whether it is tried on KRaft clusters: it is in their code, or its scenario has one.
    fn is_on_kraft(&self) -> bool {
        self.table == "kraft-mechanisms" || self.scenarios.first().is_some_and(|it| it.is_kraft)
    }

    /// Whether it is how Kafka 3.9 or later works. Sweeps on those platforms test that.
    fn is_of_later_version(&self) -> bool {
        let is_in = |all: serde_json::Result<serde_json::Value>| {
            all.is_ok_and(|all| {
                [self.key.clone(), self.key.replace('-', "_")]
                    .iter()
                    .any(|key| all[key] == *self.word)
            })
        };
        Platform::all().filter(|it| it.is_kraft).any(|Platform { version, .. }| match self.table {
            "kafka-mechanisms" => {
                is_in(serde_json::to_value(broker::mechanism::Mechanisms::of(version)))
            }
            "kraft-mechanisms" => {
                is_in(serde_json::to_value(kraft::mechanism::Mechanisms::of(version)))
            }
            _ => false,
        })
    }

    /// `kafka-mechanisms.truncation = by-high-watermark`
    fn name(&self) -> String {
        let Self { table, key, word, .. } = self;
        let table = table.trim_end_matches("-mechanisms");
        if key == INJECTED {
            format!("{table}: {word}")
        } else {
            format!("{table}: {key} = {word}")
        }
    }

    /// Whether random faults must find it. For a historical behaviour a scenario is enough.
    fn needs_seed(&self) -> bool {
        !self.is_historical || self.scenarios.is_empty()
    }

    /// For a defect that never existed, it is not enough that another check sees a consequence.
    fn is_caught_by(&self, failed: &BTreeSet<String>) -> bool {
        if self.is_historical {
            return !failed.is_empty();
        }
        self.scenarios.iter().any(|scenario| failed.contains(check_named(&scenario.name)))
    }
}

/// The random scenario of a seed, with one defect or with several injected ones.
fn draw(seed: u64, defects: &[&Defect]) -> (Scenario, Cluster) {
    draw_with(seed, defects[0].is_on_kraft(), defects)
}

/// The same scenario without the defects, which all belong to one kind of cluster.
fn draw_without(seed: u64, defects: &[&Defect]) -> (Scenario, Cluster) {
    draw_with(seed, defects[0].is_on_kraft(), &[])
}

fn draw_with(seed: u64, is_on_kraft: bool, defects: &[&Defect]) -> (Scenario, Cluster) {
    let source =
        if is_on_kraft { ChaosSource::Platform(Platform::KRAFT) } else { ChaosSource::Default };
    let (mut scenario, _) = source.draw(seed).expect("the default needs no files");
    let section = &mut scenario.cluster_section;
    if !is_on_kraft {
        section.kafka_version = Some(BASELINE_RELEASE);
        section.kafka_mechanisms = MechanismOverrides::all_of(&kafka_baseline());
        section.zookeeper_mechanisms = MechanismOverrides::all_of(&Default::default());
    }
    for Defect { table, key, word, .. } in defects {
        let result = match *table {
            "kafka-mechanisms" => section.kafka_mechanisms.set(key, word),
            "zookeeper-mechanisms" => section.zookeeper_mechanisms.set(key, word),
            _ => section.kraft_mechanisms.set(key, word),
        };
        result.expect("defects are listed from the mechanisms");
    }
    let cluster = scenario.build_cluster(None).expect("it defines its own cluster");
    (scenario, cluster)
}

fn parse(source: &str) -> (Scenario, Cluster) {
    let scenario = scenario::parse(source, "defects").unwrap_or_else(|problems| {
        panic!("{source}\n{}", scenario::render(&problems, false));
    });
    let cluster = scenario.build_cluster(None).expect("it defines its own cluster");
    (scenario, cluster)
}

fn failed_checks(seed: u64, defects: &[&Defect]) -> BTreeSet<String> {
    let (scenario, cluster) = draw(seed, defects);
    run(&scenario, &cluster, seed, defects)
}

/// Returns the checks that fail. Known behaviours count if these are historical defects.
fn run(scenario: &Scenario, cluster: &Cluster, seed: u64, defects: &[&Defect]) -> BTreeSet<String> {
    let plan = plan::make_plan(scenario, cluster, seed);
    let run = runner::run(&plan, cluster, &mut RunObserver::default());
    let counts_known = defects.iter().all(|defect| defect.is_historical);
    let all = run.violations.into_iter().chain(run.accepted);
    all.filter(|one| counts_known || one.kind.known().is_none()).map(|one| one.check).collect()
}

/// Those of the defects that this seed catches.
fn detect(seed: u64, defects: &[&Defect]) -> Detections {
    let checks = failed_checks(seed, defects);
    if !defects.iter().any(|one| one.is_caught_by(&checks)) {
        return Detections::new();
    }
    let (scenario, cluster) = draw_without(seed, defects);
    if !run(&scenario, &cluster, seed, defects).is_empty() {
        return Detections::new();
    }
    isolate(seed, defects, checks)
}

fn isolate(seed: u64, defects: &[&Defect], checks: BTreeSet<String>) -> Detections {
    match defects {
        _ if !defects.iter().any(|one| one.is_caught_by(&checks)) => Detections::new(),
        [only] => [(only.name(), Detection { seed, checks, scenario: None })].into(),
        _ => {
            let halves = defects.chunks(defects.len().div_ceil(2));
            halves.flat_map(|half| isolate(seed, half, failed_checks(seed, half))).collect()
        }
    }
}

/// Random faults on the cluster and the clients of the defect's own scenario, for those that need
/// special settings.
fn detect_with_own_clients(defect: &Defect, seeds: RangeInclusive<u64>) -> Option<Detection> {
    let FailingScenario { name, source: with, .. } = defect.scenarios.first()?;
    let without = with.replace(&format!("[\"{}\"]", defect.word), "[]");
    let failed = |source: &str, seed| {
        let (scenario, cluster) = parse(source);
        let drawn = ChaosSource::Scenario(scenario.into(), cluster.into()).draw(seed);
        drawn
            .map(|(scenario, cluster)| run(&scenario, &cluster, seed, &[defect]))
            .unwrap_or_default()
    };
    let mut runs = seeds.map(|seed| (seed, failed(with, seed)));
    let (seed, checks) = runs
        .find(|(seed, checks)| defect.is_caught_by(checks) && failed(&without, *seed).is_empty())?;
    Some(Detection { seed, checks, scenario: Some(name.clone()) })
}

/// Searches the seeds for all defects.
fn search(defects: &[&Defect], known: &Detections, seeds: RangeInclusive<u64>) -> Detections {
    let found = Mutex::new(Detections::new());
    let lock = || found.lock().expect("no worker panics with it");
    let add = |new: Detections| {
        for (name, detection) in new {
            eprintln!("{name}: seed {}, {:?}", detection.seed, detection.checks);
            lock().entry(name).or_insert(detection);
        }
    };
    let disruptive = Mutex::new(Vec::new());
    parallel::for_each(cores(), defects.iter(), |defect| {
        let last = known.get(&defect.name());
        if let Some(Detection { seed, scenario: Some(_), .. }) = last
            && let Some(again) = detect_with_own_clients(defect, *seed..=*seed)
        {
            return add([(defect.name(), again)].into());
        }
        let mut seeds = last.map(|it| it.seed).into_iter().chain(1..=SINGLE_SEEDS);
        let alone = |seed| Some(detect(seed, &[defect])).filter(|it| !it.is_empty());
        if let Some(detections) = seeds.find_map(alone) {
            add(detections);
        } else if !defect.is_historical
            && (1..=SINGLE_SEEDS).any(|seed| !failed_checks(seed, &[defect]).is_empty())
        {
            // It fails other checks so often that it would hide the defects that share its runs.
            disruptive.lock().expect("no worker panics with it").push(defect.name());
            add((SINGLE_SEEDS..=UNSHARED_SEEDS).find_map(alone).unwrap_or_default());
        }
    });
    let disruptive = disruptive.into_inner().expect("all workers are done");
    let mut rare = defects.to_vec();
    rare.retain(|one| one.needs_seed());
    parallel::for_each(cores(), seeds.clone(), |seed| {
        let left = rare.iter().copied().filter(|defect| {
            !disruptive.contains(&defect.name()) && !lock().contains_key(&defect.name())
        });
        let (injected, mechanisms): (Vec<_>, Vec<_>) = left.partition(|one| one.key == INJECTED);
        let (kraft, others): (Vec<_>, Vec<_>) =
            injected.into_iter().partition(|it| it.is_on_kraft());
        for group in mechanisms.chunks(1).chain([&others[..], &kraft]).filter(|it| !it.is_empty()) {
            add(detect(seed, group));
        }
    });
    rare.retain(|defect| !lock().contains_key(&defect.name()));
    parallel::for_each(cores(), rare.iter(), |defect| {
        add(detect_with_own_clients(defect, seeds.clone())
            .map(|it| (defect.name(), it))
            .into_iter()
            .collect());
    });
    found.into_inner().expect("all workers are done")
}

/// Prints the scenario that the failing run of a defect shrinks to.
fn print_shrunk(defect: &Defect, seed: u64) {
    let (scenario, cluster) = draw(seed, &[defect]);
    let began = Instant::now();
    match explore::shrink::shrink(&scenario, &cluster, seed, &mut |_| {}) {
        Ok(shrunk) => {
            let (before, after) = shrunk.steps;
            let name = defect.name();
            let time = began.elapsed();
            println!(
                "# {name}: from {before} steps to {after} in {time:.1?}\n{}",
                shrunk.scenario.to_toml()
            );
        }
        Err(error) => eprintln!("{}: {error}", defect.name()),
    }
}

fn markdown(defects: &[Defect], table: &Detections) -> String {
    let mut text = String::from(
        "# Known defects, and which check catches them\n\n\
         This table shows that each check can fail, and how soon random runs find these *known*\n\
         defects. It does not measure how many unknown bugs are found: the checks and the random\n\
         faults were written, or improved, with these defects in view.\n\n\
         Each defect is injected into a cluster with random faults: Kafka 2.5 with ZooKeeper,\n\
         with the known bugs of both switched off where a mechanism allows it.\n\
         Those of KRaft get one with `--platform kafka-4.4-kraft`.\n\
         Seeds are tried from 1 on, so the seed says how many runs it took, at most. Historical\n\
         behaviours are those of released versions ([the list](historical-bugs.md)); those that have a\n\
         scenario are tried with five seeds only. An injected defect is kept because a lesson\n\
         uses it, or because it is the only proof that a check can report one of its\n\
         violations.\n\n\
         Written by `cargo run --release -p xtask -- defects`.\n",
    );
    for (title, is_historical) in [("historical behaviours", true), ("injected defects", false)] {
        let defects: Vec<_> =
            defects.iter().filter(|defect| defect.is_historical == is_historical).collect();
        let count = defects.len();
        let _ = write!(text, "\n## {count} {title}\n\n| defect | seed | checks | scenarios |\n");
        text.push_str("|---|---|---|---|\n");
        for defect in defects {
            let name = defect.name();
            let why = if defect.description.is_empty() {
                String::new()
            } else {
                format!(": {}", defect.description)
            };
            let caught = table.get(&name).cloned().map_or("none |".to_owned(), |detection| {
                let clients =
                    detection.scenario.map_or("", |_| ", with the clients of its scenario");
                format!(
                    "{}{clients} | {}",
                    detection.seed,
                    Vec::from_iter(detection.checks).join(", ")
                )
            });
            let links = defect
                .scenarios
                .iter()
                .map(|it| format!("[{0}](../../scenarios/failing/{0}.toml)", it.name));
            let links = links.collect::<Vec<_>>().join(", ");
            let _ = writeln!(text, "| **{name}**{why} | {caught} | {links} |");
        }
    }
    text
}

/// What is wrong with the table: defects that nobody catches, and checks that catch nothing.
fn gaps(defects: &[Defect], table: &Detections) -> Vec<String> {
    let is_missed = |one: &&Defect| !table.contains_key(&one.name()) && one.needs_seed();
    let missed = defects.iter().filter(is_missed);
    let mut gaps: Vec<_> = missed.map(|one| format!("nobody catches {}", one.name())).collect();
    let catching: BTreeSet<_> = table.values().flat_map(|detection| &detection.checks).collect();
    let scripted: Vec<String> =
        scenarios("failing").iter().map(|path| check_named(stem(path)).to_owned()).collect();
    let idle = check_list::invariants().map(|check| check.name.to_owned());
    let idle = idle.filter(|id| !catching.contains(id) && !scripted.contains(id));
    gaps.extend(idle.map(|id| format!("{id} catches nothing")));
    gaps
}

#[derive(Args)]
pub struct DefectsArgs {
    /// The seeds to search
    #[arg(long, value_name = "A..B", default_value = "1..2000", value_parser = parse_seeds)]
    seeds: RangeInclusive<u64>,
    /// Only bugs whose names contain one of these comma-separated words
    #[arg(long, value_name = "WORDS")]
    only: Option<String>,
    /// Write no files, for CI
    #[arg(long)]
    check: bool,
    /// Shrink the run that detected each bug, and print it
    #[arg(long)]
    shrink: bool,
}

pub fn main(args: DefectsArgs) -> ExitCode {
    let only = args.only.unwrap_or_default();
    let data = root().join("tests/defects.json");
    let report = root().join("docs/reference/defects.md");
    let known = fs::read_to_string(&data).unwrap_or_else(|_| "{}".to_owned());
    let mut table: Detections = serde_json::from_str(&known).expect("written by this program");
    let all = Defect::all();
    let is_chosen = |name: &str| only.split(',').any(|word| name.contains(word));
    let chosen: Vec<_> = all.iter().filter(|one| is_chosen(&one.name())).collect();

    if args.shrink {
        let caught = chosen.iter().filter_map(|one| Some((one, table.get(&one.name())?.seed)));
        parallel::for_each(cores(), caught, |(defect, seed)| print_shrunk(defect, seed));
        return ExitCode::SUCCESS;
    }
    let found = search(&chosen, &table, args.seeds);
    table.retain(|name, _| !is_chosen(name) && all.iter().any(|one| one.name() == *name));
    table.extend(found);
    if !args.check {
        let json = serde_json::to_string_pretty(&table).expect("a table is plain data");
        fs::write(&data, json + "\n").expect("the repository can be written");
        fs::write(report, markdown(&all, &table)).expect("the repository can be written");
    }
    let gaps = gaps(&all, &table);
    gaps.iter().for_each(|gap| eprintln!("{gap}"));
    if gaps.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
