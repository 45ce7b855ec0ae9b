//! `rehearsal confirm`: plays a scenario on real Kafka, and compares it with simulated runs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use indicatif::ProgressBar;
use kafka_wire::release::KafkaRelease;
use launcher::{Distribution, KafkaVersion, LaunchError, Sandbox};
use report::run::Verdict;
use scenario::ScenarioError;
use scenario::plan::{self, Plan};
use scenario::platform::Platform;
use serde_json::json;
use witness::comparison::Agreement;
use witness::observation::Observation;
use witness::playable::{self, Unplayable};
use witness::player::{self, Progress};
use witness::recording::Recording;

use crate::diagnostics::exit_of;
use crate::library;
use crate::load::{LoadedScenario, quote};
use crate::output::{Kind, OutputArgs, Outputs};
use crate::single_run::RunSelection;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal confirm lose-the-leader-broker
      the same steps on real brokers, beside 50 simulated runs
  rehearsal confirm finding.toml --kafka 4.4.0
      on this release
  rehearsal confirm --chaos --seed 36 --leave-out
      the random faults of a seed, as far as they can be played

It needs a JDK and, once for each release, Maven. It takes as long as the scenario, and about 20 s.
The exit code is 1 if the real run fails, and 2 if it only differs from the simulation.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ConfirmArgs {
    /// A scenario, or a run that was saved with `run --save`
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    file: Option<String>,
    /// The real release, such as 4.4.0 [default: the last one of the scenario's version]
    #[arg(long, value_name = "VERSION")]
    kafka: Option<KafkaVersion>,
    #[command(flatten)]
    run: RunSelection,
    /// Leave out settings, steps and expectations that cannot be played, instead of refusing them
    #[arg(long)]
    leave_out: bool,
    /// How many simulated runs the real one is compared with
    #[arg(long, value_name = "N", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=10_000))]
    runs: u64,
    /// Add the recording of the real run to this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    record: Option<PathBuf>,
    /// Compare with the recordings in this file instead of playing. This needs no Java
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(conflicts_with_all = ["record", "keep"])]
    recorded: Option<PathBuf>,
    /// Keep the settings, logs and data of the real nodes in this new folder
    #[arg(long, value_name = "FOLDER", value_hint = ValueHint::DirPath)]
    keep: Option<PathBuf>,
    /// One JSON object on stdout for each real run: its recording, and the comparison
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn confirm(args: &ConfirmArgs) -> Exit {
    exit_of(confirm_scenario(args))
}

fn confirm_scenario(args: &ConfirmArgs) -> Result<Exit, ScenarioError> {
    let (mut loaded, seed, version) = load(args)?;
    let mut outputs = Outputs::new(args.output, loaded.input_files()).with_json(args.json);
    if let Some(directory) = &args.keep {
        outputs.directory(directory)?;
    }
    let record_file = outputs.optional(args.record.as_deref(), Kind::Recording)?;
    let mut plan = plan::make_plan(&loaded.script, &loaded.cluster, seed);
    // With `--kafka`, the question is whether the expectations hold on that release.
    plan.is_moved &= args.kafka.is_none() || !args.run.target.platforms.is_empty();
    refuse(&playable::obstacles(&plan, &loaded.cluster), "")?;
    let left_out = playable::remove_unplayable(&mut plan, &mut loaded.cluster, version);
    if !args.leave_out {
        refuse(&left_out, "--leave-out plays the rest, and simulates the same")?;
    }
    let platform = Platform::of(&loaded.cluster).expect("it has Kafka").to_string();
    let progress = ProgressBar::new_spinner();
    progress.enable_steady_tick(Duration::from_millis(200));
    let recordings = match &args.recorded {
        Some(file) => read_recordings(file, &plan, &platform, args.kafka),
        None => record(args, &loaded, &plan, version, left_out, &progress).map(|one| vec![one]),
    };
    let recordings = recordings.inspect_err(|_| progress.finish_and_clear())?;
    // The real run is saved first, so that interrupting the simulations does not lose it.
    let recorded = record_file.map_or(Ok(()), |file| {
        file.write(recordings.iter().map(Recording::to_line).collect::<String>())
    });
    let mut exit = Exit::Pass;
    for recording in &recordings {
        let mut plan = plan.clone();
        recording.run.pin_replicas(&mut plan);
        let simulate = |index: u64| {
            progress.set_message(format!("simulating: run {} of {}", index + 1, args.runs));
            Observation::of_simulation(&plan, &loaded.cluster, seed.wrapping_add(index))
        };
        let simulated: Vec<_> = (0..args.runs).map(simulate).collect();
        progress.finish_and_clear();
        let (text, comparison) =
            witness::text::side_by_side(recording, &simulated, &terminal::stdout_style());
        if args.json {
            terminal::print_json(&json!({ "real": recording, "comparison": comparison }));
        } else {
            terminal::print(&text);
        }
        if recording.run.verdict == Verdict::Fail {
            exit = Exit::Fail;
        } else if exit == Exit::Pass
            && (recording.run.verdict != Verdict::Pass
                || comparison.agreement != Agreement::Same
                || comparison.matches[0].is_unconfirmed)
        {
            exit = Exit::Inconclusive;
        }
    }
    recorded?;
    Ok(exit)
}

/// The scenario on the platform that simulates the real release, with its seed and that release.
fn load(args: &ConfirmArgs) -> Result<(LoadedScenario, u64, KafkaVersion), ScenarioError> {
    let (loaded, seed) = args.run.load(args.file.as_deref())?;
    let Some(own) = Platform::of(&loaded.cluster) else {
        return Ok((loaded, seed, KafkaVersion::OLDEST));
    };
    let version = args.kafka.unwrap_or(KafkaVersion(own.version.real_version));
    let release = KafkaRelease::for_version(version.0);
    let is_kraft = !release.has_zookeeper || own.is_kraft && release.has_kraft();
    let platform = Platform { version: release, is_kraft };
    if platform == own {
        return Ok((loaded, seed, version));
    }
    if args.kafka.is_some() && !args.run.target.platforms.is_empty() {
        let message = format!("Kafka {version} is simulated by {platform}, not by {own}");
        return Err(ScenarioError::new("", message, "leave out --platform or --kafka"));
    }
    let moved = RunSelection { target: args.run.target.on(Some(platform)), ..args.run.clone() };
    let (loaded, seed) = moved.load(args.file.as_deref())?;
    Ok((loaded, seed, version))
}

fn refuse(parts: &[Unplayable], help: &str) -> Result<(), ScenarioError> {
    let mut diagnostics = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let help = if index + 1 == parts.len() { help } else { "" };
        let error = ScenarioError::new("", format!("real Kafka cannot play {part}"), help);
        diagnostics.extend_from_slice(error.diagnostics());
    }
    if diagnostics.is_empty() { Ok(()) } else { Err(diagnostics.into()) }
}

fn record(
    args: &ConfirmArgs,
    loaded: &LoadedScenario,
    plan: &Plan,
    version: KafkaVersion,
    left_out: Vec<Unplayable>,
    progress: &ProgressBar,
) -> Result<Recording, ScenarioError> {
    let failed = |error: LaunchError| ScenarioError::new("", error.message, &error.help);
    let sandbox = args.keep.as_deref().map_or_else(Sandbox::new, Sandbox::keeping);
    let sandbox = sandbox.map_err(|error| failed(error.into()))?;
    let on_download = || progress.set_message(format!("downloading Kafka {version} with Maven"));
    let distribution = Distribution::get(version, &sandbox, &on_download).map_err(failed)?;
    let java = distribution.java_version().to_owned();
    let mut on_progress = |now| {
        progress.set_message(match now {
            Progress::Starting => format!("starting real Kafka {version}"),
            Progress::Playing(at) => format!("playing: {} s of {}", at.as_secs(), plan.duration),
            Progress::ReadingBack => "reading everything back".to_owned(),
        });
    };
    let played = player::play(plan, &loaded.cluster, distribution, sandbox, &mut on_progress);
    let played = played.map_err(failed)?;
    Ok(Recording {
        scenario: plan.scenario.clone(),
        kafka: version.to_string(),
        platform: Platform::of(&loaded.cluster).expect("it has Kafka").to_string(),
        seed: plan.seed,
        command: command_line(args, loaded, plan.seed, version),
        java,
        left_out,
        unread: played.unread,
        load: played.load,
        run: played.observation,
    })
}

/// The command that plays the same plan again.
fn command_line(
    args: &ConfirmArgs,
    loaded: &LoadedScenario,
    seed: u64,
    version: KafkaVersion,
) -> String {
    let mut words = vec!["rehearsal confirm".to_owned()];
    words.extend(args.file.as_deref().map(quote));
    words.extend(args.run.chaos.then(|| "--chaos".to_owned()));
    words.push(format!("--seed {seed} --kafka {version}"));
    words.extend(args.leave_out.then(|| "--leave-out".to_owned()));
    words.extend(args.run.target.repeating(loaded).words());
    words.join(" ")
}

/// Those of this plan.
fn read_recordings(
    path: &Path,
    plan: &Plan,
    platform: &str,
    version: Option<KafkaVersion>,
) -> Result<Vec<Recording>, ScenarioError> {
    let name = path.display().to_string();
    let failed = |why: String, help| ScenarioError::new(&name, format!("`{name}`: {why}"), help);
    let text = std::fs::read_to_string(path).map_err(|error| failed(error.to_string(), ""))?;
    let help = "`rehearsal confirm --record` writes such files";
    let mut recordings = Recording::parse_all(&text).map_err(|why| failed(why, help))?;
    recordings.retain(|it| it.is_of(plan) && it.platform == platform);
    recordings.retain(|it| version.is_none_or(|version| it.kafka == version.to_string()));
    if recordings.is_empty() {
        let why = format!(
            "no recording is of {} as it is now, on this release ({platform}) with seed {}",
            plan.scenario, plan.seed
        );
        return Err(failed(why, "each recording has the command that made it"));
    }
    Ok(recordings)
}
