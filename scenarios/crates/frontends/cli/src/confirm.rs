//! `rehearsal confirm`: runs a scenario on real Kafka and compares the result with simulated runs.

use std::path::{Path, PathBuf};

use apache::{Distribution, LaunchError, OLDEST_VERSION, Sandbox};
use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use cluster::Version;
use cluster::shell::quote;
use differential::comparison::Agreement;
use differential::executor::{self, ExecutionPhase};
use differential::observation::Observation;
use differential::recording::RealRecording;
use differential::reproducible::{self, Unreproducible};
use explore::parallel::in_parallel;
use indicatif::ProgressBar;
use report::batch::Batch;
use report::run::Verdict;
use scenario::kafka_variant::KafkaVariant;
use scenario::plan::{self, Plan};
use serde_json::json;

use crate::diagnostics::exit_of;
use crate::engine_args::{EngineArgs, EngineName, check_model_support};
use crate::error::CommandError;
use crate::json::ObjectType;
use crate::library;
use crate::load::{LoadedScenario, TargetArgs};
use crate::options::JobsArgs;
use crate::output::{Kind, OutputArgs, Outputs};
use crate::progress;
use crate::run::rerun_command;
use crate::single_run::RunSelection;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Run a scenario on real brokers and compare it with 50 simulated runs
  rehearsal confirm lose-the-leader-broker

  # Check whether the scenario's expectations hold on a specific Kafka release
  rehearsal confirm finding.toml --kafka-version 4.4.0

  # Use a specific release in ZooKeeper mode
  rehearsal confirm finding.toml --kafka-version 3.9.2-zookeeper

  # Inject a seed's random faults, skipping those unsupported on real Kafka
  rehearsal confirm --chaos --seed 36 --wall-clock --skip-unsupported

Requires a JDK, and Maven for the first download of each Kafka release. Real Kafka runs contained
and on the simulated clock, as with `run --engine apache --cold-start`. With --wall-clock, the
command takes about 20 s longer than the scenario.

Exit codes:
  0  the real run passed and matches the simulation
  1  the real run failed
  2  the real run differs from the simulation or is inconclusive
  3  invalid or unsupported input, or real Kafka could not be started";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ConfirmArgs {
    /// Scenario, or a run saved with `run --save`
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    file: Option<String>,
    #[command(flatten)]
    run: RunSelection,
    /// Skip settings, steps and expectations that are not supported on real Kafka, instead of
    /// reporting an error
    #[arg(long)]
    skip_unsupported: bool,
    /// Run real Kafka on the wall clock, as unconfined processes on this machine
    #[arg(long)]
    wall_clock: bool,
    /// Number of simulated runs to compare the real run with
    #[arg(long, value_name = "N", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=10_000))]
    runs: u64,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Append the recording of the real run to this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(requires = "wall_clock")]
    record: Option<PathBuf>,
    /// Compare with the recordings in this file instead of running Kafka. Does not require Java
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(conflicts_with_all = ["record", "keep"])]
    recorded: Option<PathBuf>,
    /// Keep the configs, logs and data of the real nodes in this new directory
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    #[arg(requires = "wall_clock")]
    keep: Option<PathBuf>,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

impl ConfirmArgs {
    /// The value of `--kafka-version`, if it is an exact release such as 4.4.0.
    fn exact_release(&self) -> Option<Version> {
        self.run.target.kafka_versions.first()?.number.parse().ok().filter(Version::is_exact)
    }
}

pub fn confirm(args: &ConfirmArgs) -> Exit {
    args.jobs.apply();
    exit_of(confirm_scenario(args))
}

fn confirm_scenario(args: &ConfirmArgs) -> Result<Exit, CommandError> {
    let (mut loaded, seed) = args.run.load(args.file.as_deref())?;
    check_model_support(&loaded.scenario, &loaded.cluster)?;
    let version = real_release(args, &loaded);

    let mut outputs = Outputs::new(args.output, loaded.input_files()).with_json(args.json);
    if let Some(directory) = &args.keep {
        outputs.directory(directory)?;
    }
    let record_file = outputs.optional(args.record.as_deref(), Kind::Recording)?;

    // The runs below adapt the plan to real Kafka, so only this one can be the saved run.
    let as_written = loaded.case(seed).run();
    if let Some(saved) = &as_written.saved_run {
        terminal::print_saved_run(&loaded.title(), saved);
    }

    let mut plan = plan::make_plan(&loaded.scenario, &loaded.cluster, seed);
    // If the user requested an exact release, the scenario's expectations apply even if they were
    // written for another version.
    plan.is_moved &= args.exact_release().is_none();
    let apache_target = select_apache_engine(args, &mut loaded)?;
    let mut left_out = Vec::new();
    if apache_target.is_none() {
        reject_unsupported(&reproducible::blockers(&plan, &loaded.cluster), None)?;
        left_out = reproducible::remove_unreproducible(&mut plan, &mut loaded.cluster, version);
        if !args.skip_unsupported {
            let help = "use --skip-unsupported to omit unsupported parts from both the real and \
                        the simulated runs";
            reject_unsupported(&left_out, Some(help))?;
        }
    }

    let kafka_variant =
        KafkaVariant::of(&loaded.cluster).expect("the cluster has Kafka nodes").to_string();
    let progress = progress::start(None, "starting");
    let recordings = match &args.recorded {
        Some(file) => read_recordings(file, &plan, &kafka_variant, args.exact_release()),
        None if let Some(target) = &apache_target => {
            Ok(vec![run_on_engine(args, target, &loaded, &plan, &progress)])
        }
        None => record(args, &loaded, &plan, version, left_out, &progress)
            .map(|recording| vec![recording])
            .map_err(CommandError::from),
    };
    let recordings = recordings.inspect_err(|_| progress.finish_and_clear())?;
    // The real run is saved first, so that interrupting the simulations does not lose it.
    let recorded = record_file.map_or(Ok(()), |file| {
        file.write(recordings.iter().map(RealRecording::to_line).collect::<String>())
    });

    let mut batch = Batch::new(true);
    for mut recording in recordings {
        recording.run.add_findings_about_inputs(&as_written);
        let mut plan = plan.clone();
        recording.run.pin_replicas(&mut plan);
        let on_progress = |done, all| progress.set_message(format!("{done} of {all} simulations"));
        let simulated = in_parallel(&Vec::from_iter(0..args.runs), &on_progress, |index| {
            Observation::of_simulation(&plan, &loaded.cluster, seed.wrapping_add(*index))
        });
        progress.finish_and_clear();

        let (text, comparison) =
            differential::text::side_by_side(&recording, &simulated, &terminal::stdout_style());
        let real = recording.run.verdict;
        let is_confirmed =
            comparison.agreement == Agreement::Same && !comparison.matches[0].is_unconfirmed;
        let verdict = real.max(Verdict::of(false, !is_confirmed));
        batch.add_concluded("confirm", verdict, text.clone());
        if args.json {
            let RealRecording { scenario, kafka, seed, run, .. } = recording;
            let result = json!({
                "scenario": scenario,
                "kafka_version": kafka,
                "seed": seed,
                "verdict": verdict,
                "real_verdict": real,
                "real_failures": run.failures,
                "inconclusive_reasons": run.inconclusive_reasons,
                "saved_run": as_written.saved_run,
                "comparison": comparison,
            });
            terminal::print_json(ObjectType::Confirm, &result);
        } else {
            terminal::print(&text);
        }
    }

    recorded?;
    Ok(Exit::from(&batch))
}

/// The real Kafka release to run the scenario on.
fn real_release(args: &ConfirmArgs, loaded: &LoadedScenario) -> Version {
    let modelled = KafkaVariant::of(&loaded.cluster)
        .map(|variant| Version::exact(variant.version.real_version));
    args.exact_release().or(modelled).unwrap_or(OLDEST_VERSION)
}

fn reject_unsupported(
    parts: &[Unreproducible],
    help: Option<&'static str>,
) -> Result<(), CommandError> {
    if parts.is_empty() {
        return Ok(());
    }
    Err(CommandError::Unreproducible { parts: parts.to_vec(), help })
}

/// Selects the Apache engine and returns the options that select it, or `None` if the user has
/// asked for the wall clock.
fn select_apache_engine(
    args: &ConfirmArgs,
    loaded: &mut LoadedScenario,
) -> Result<Option<TargetArgs>, CommandError> {
    // A cluster without Kafka nodes is rejected later, with the other blockers.
    if args.wall_clock || args.recorded.is_some() || KafkaVariant::of(&loaded.cluster).is_none() {
        return Ok(None);
    }
    let mut target = args.run.target.for_replay(loaded);
    target.deny = args.run.deny.clone();
    target.engine = EngineArgs { engine: Some(EngineName::Apache), jars: None, cold_start: true };
    if let Err(error) = target.select_engine(loaded) {
        return Err(CommandError::ApacheEngineUnavailable(Box::new(error)));
    }
    Ok(Some(target))
}

fn run_on_engine(
    args: &ConfirmArgs,
    target: &TargetArgs,
    loaded: &LoadedScenario,
    plan: &Plan,
    progress: &ProgressBar,
) -> RealRecording {
    let build = loaded.apache.clone().expect("the Apache engine is selected");
    let mut plan = plan.clone();
    // As in the simulated runs, a known issue counts as a failure.
    plan.expectations.known.clear();
    let mut on_progress = |at| progress.set_message(format!("running: {at} of {}", plan.duration));
    RealRecording {
        scenario: plan.scenario.clone(),
        kafka: build.kafka,
        model: KafkaVariant::of(&loaded.cluster).expect("the cluster has Kafka nodes").to_string(),
        seed: plan.seed,
        command: rerun_command(&loaded.path, plan.seed, args.run.chaos, target),
        java: build.java,
        left_out: Vec::new(),
        unread: Vec::new(),
        load: None,
        is_on_simulated_clock: true,
        run: Observation::on_engine(&loaded.engine, &plan, &loaded.cluster, &mut on_progress),
    }
}

fn record(
    args: &ConfirmArgs,
    loaded: &LoadedScenario,
    plan: &Plan,
    version: Version,
    left_out: Vec<Unreproducible>,
    progress: &ProgressBar,
) -> Result<RealRecording, LaunchError> {
    let sandbox = args.keep.as_deref().map_or_else(Sandbox::new, Sandbox::keeping)?;
    let on_download = || progress.set_message(format!("downloading Kafka {version} with Maven"));
    let distribution = Distribution::get(version, &sandbox, &on_download)?;
    let java = distribution.java_version().to_owned();

    let mut on_progress = |now| {
        progress.set_message(match now {
            ExecutionPhase::Starting => format!("starting real Kafka {version}"),
            ExecutionPhase::Running(at) => {
                format!("running: {} s of {}", at.as_secs(), plan.duration)
            }
            ExecutionPhase::ReadingBack => "reading back all records".to_owned(),
        });
    };
    let executed =
        executor::execute(plan, &loaded.cluster, distribution, sandbox, &mut on_progress)?;

    Ok(RealRecording {
        scenario: plan.scenario.clone(),
        kafka: version.to_string(),
        model: KafkaVariant::of(&loaded.cluster).expect("the cluster has Kafka nodes").to_string(),
        seed: plan.seed,
        command: command_line(args, loaded, plan.seed, version),
        java,
        left_out,
        unread: executed.unread,
        load: executed.load,
        is_on_simulated_clock: false,
        run: executed.observation,
    })
}

/// The command line that runs the same plan again.
fn command_line(
    args: &ConfirmArgs,
    loaded: &LoadedScenario,
    seed: u64,
    version: Version,
) -> String {
    let mut words = vec!["rehearsal confirm".to_owned()];
    if let Some(file) = &args.file {
        words.push(quote(file));
    }
    if args.run.chaos {
        words.push("--chaos".to_owned());
    }
    words.push(format!("--seed {seed}"));
    words.extend(args.run.deny.words());

    let mut target = args.run.target.for_replay(loaded);
    if args.exact_release().is_some() {
        let is_kraft = loaded.cluster.is_kraft();
        words.push(format!(
            "--kafka-version {version}-{}",
            if is_kraft { "kraft" } else { "zookeeper" }
        ));
        target = target.on(None);
    }
    if args.skip_unsupported {
        words.push("--skip-unsupported".to_owned());
    }
    words.extend(target.words());
    words.join(" ")
}

/// Reads the recordings that match this plan and Kafka version.
fn read_recordings(
    path: &Path,
    plan: &Plan,
    kafka_variant: &str,
    version: Option<Version>,
) -> Result<Vec<RealRecording>, CommandError> {
    let name = path.display().to_string();
    let failed =
        |why: String, help| CommandError::unusable_file(&name, format!("`{name}`: {why}"), help);
    let text = cluster::text::read(path).map_err(|error| failed(error.to_string(), None))?;
    let help = "create a recording with `rehearsal confirm --record`";
    let mut recordings = RealRecording::parse_all(&text)
        .map_err(|error| CommandError::unreadable_format(path, &error, Some(help)))?;

    recordings.retain(|recording| recording.is_of(plan) && recording.model == kafka_variant);
    recordings
        .retain(|recording| version.is_none_or(|version| recording.kafka == version.to_string()));
    if recordings.is_empty() {
        let why = format!(
            "no recording matches the current contents of {} on Kafka {kafka_variant} with seed {}",
            plan.scenario, plan.seed
        );
        return Err(failed(why, Some("each recording contains the command that created it")));
    }
    Ok(recordings)
}
