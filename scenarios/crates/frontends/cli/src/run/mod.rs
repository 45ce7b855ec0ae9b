//! `rehearsal run`: runs scenarios on several threads, and prints the results in command-line
//! order.

mod args;
mod before_and_after;
mod fix;
mod output;
mod reproduce;
mod worker;

use std::path::PathBuf;
use std::sync::Arc;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use logging::{InvalidDirective, Logger};
use scenario::cluster_section::ServerSource;
use scenario::kafka_variant::KafkaVariant;

pub use args::RunArgs;
pub use reproduce::{rerun_command, shrink_command};
pub use worker::{RejectedScenario, thread_cpu_micros, with_replay};

use crate::driver::{self, Driver, DriverEvent, DriverOptions, RunId};
use crate::error::{CommandError, OutputError};
use crate::load::{LoadedScenario, TargetArgs, check_saveable};
use crate::output::{Kind, Outputs};
use crate::terminal::{self, Exit};
use crate::{diagnostics, engine_args};
use output::RunOutput;
use worker::{Jobs, RunFiles, SkippedVariant};

/// Few results are buffered, because each holds a whole run.
const BUFFERED_PER_WORKER: usize = 8;

pub fn run(args: &RunArgs) -> Exit {
    let mut args = args.clone();
    args.target.deny = args.deny.clone();
    args.target.engine = args.engine.clone();
    if args.files.is_empty() {
        // `--chaos` without a scenario is represented by an empty file name.
        args.files.push(String::new());
    }
    if !args.fix.is_empty() {
        return diagnostics::exit_of(before_and_after::run(&args));
    }
    diagnostics::exit_of(prepare(&args).map(|jobs| run_jobs(&Arc::new(jobs))))
}

struct RunInputs {
    /// The cluster imported with `--cluster`.
    imported: Option<Cluster>,
    scenarios: Vec<LoadedScenario>,
    skipped: Vec<SkippedVariant>,
}

fn load(
    args: &RunArgs,
    file: &str,
    kafka_variant: Option<KafkaVariant>,
    imported: Option<&Cluster>,
) -> Result<LoadedScenario, CommandError> {
    let target = args.target.on(kafka_variant);
    if !args.chaos {
        target.load_scenario(file, imported)
    } else if file.is_empty() {
        target.load_chaos(None, imported)
    } else {
        target.load_chaos(Some(file), imported)
    }
}

/// Loads all scenarios. If any of them has an error, nothing is run.
fn load_all(args: &RunArgs) -> Result<RunInputs, CommandError> {
    args.target.check_distinct_versions()?;
    let imported = args.target.import_cluster()?;

    let mut scenarios = Vec::new();
    let mut skipped = Vec::new();
    let mut skip_errors = Vec::new();
    let mut failed = Vec::new();
    let kafka_variants = args.target.each_variant();
    for file in &args.files {
        for kafka_variant in &kafka_variants {
            match (load(args, file, *kafka_variant, imported.as_ref()), *kafka_variant) {
                (Ok(loaded), _) => scenarios.push(loaded),
                // If the scenario loads on its own Kafka version, only this version is skipped.
                (Err(error), Some(kafka_variant)) => {
                    match load(args, file, None, imported.as_ref()) {
                        Ok(as_written) => {
                            skipped.push(SkippedVariant {
                                scenario: as_written.scenario.name.value,
                                kafka_variant,
                                reason: error.diagnostics()[0].message.clone(),
                            });
                            skip_errors.push(error);
                        }
                        Err(error) => failed.push(error),
                    }
                }
                (Err(error), None) => failed.push(error),
            }
        }
    }

    // Skipping is an error if it leaves nothing to run.
    if scenarios.is_empty() {
        failed.extend(skip_errors);
    }
    // An invalid file gives the same error for every Kafka version.
    failed.dedup_by_key(|error| error.diagnostics());
    if !failed.is_empty() {
        return Err(CommandError::Several(failed));
    }
    Ok(RunInputs { imported, scenarios, skipped })
}

fn open_files(args: &RunArgs, scenarios: &[LoadedScenario]) -> Result<RunFiles, OutputError> {
    let named = args.files.iter().map(PathBuf::from).chain(args.target.files().to_vec());
    let named = named.chain(args.monitoring.input_files());
    let named = named.chain(args.fix.iter().map(PathBuf::from));
    let inputs = named.chain(scenarios.iter().flat_map(LoadedScenario::input_files));
    let mut outputs = Outputs::new(args.output, inputs).with_json(args.json);
    Ok(RunFiles {
        reports: args.reports.open(&mut outputs)?,
        save: outputs.optional(args.save.as_deref(), Kind::Scenario)?,
        html: outputs.optional(args.html.as_deref(), Kind::Html)?,
        trace: outputs.optional(args.trace.as_deref(), Kind::Trace)?,
        metrics: outputs.optional(args.metrics.as_deref(), Kind::Metrics)?,
    })
}

/// Loads the scenarios, validates the output files, and prints warnings.
fn prepare(args: &RunArgs) -> Result<Jobs, CommandError> {
    if args.save.is_some() {
        check_saveable(args.target.files())?;
    }

    // The outputs are opened even if loading fails, which clears the reports of an earlier command.
    let loaded = load_all(args);
    let files = open_files(args, loaded.as_ref().map_or(&[], |loaded| &loaded.scenarios));
    let RunInputs { imported, scenarios, skipped } = loaded?;
    let files = files?;

    let (scenarios, rejected) = select_engines(&args.target, scenarios)?;
    for loaded in &scenarios {
        if !loaded.engine.is_model()
            && (args.metrics.is_some() || !args.monitoring.alerts.is_empty())
        {
            return Err(engine_args::no_metrics());
        }
    }

    // From here on, `files` has one entry per scenario and Kafka version.
    let paths = scenarios.iter().map(|loaded| loaded.path.clone()).collect();
    let args = &RunArgs { files: paths, ..args.clone() };
    check_single_run_options(args)?;

    let rules = args.monitoring.read_rules()?;
    let logger = Logger::from_environment()
        .map_err(|invalid| CommandError::usage(invalid.to_string(), InvalidDirective::HELP))?;

    print_warnings(args, &scenarios, imported.as_ref());

    let simulated_ms = Default::default();
    Ok(Jobs {
        args: args.clone(),
        scenarios,
        skipped,
        rejected,
        files,
        simulated_ms,
        logger,
        rules,
        undiagnosed: Default::default(),
    })
}

/// Sets aside the scenarios that their engine cannot run. Fails if that leaves none.
pub fn select_engines(
    target: &TargetArgs,
    scenarios: Vec<LoadedScenario>,
) -> Result<(Vec<LoadedScenario>, Vec<RejectedScenario>), CommandError> {
    let mut runnable = Vec::new();
    let mut rejected = Vec::new();
    let mut errors = Vec::new();
    for mut loaded in scenarios {
        match target.select_engine(&mut loaded) {
            Ok(()) => runnable.push(loaded),
            Err(error) => {
                let first = &error.diagnostics()[0];
                let file = Some(loaded.path.as_str());
                let reason =
                    Diagnostic::without_span(file, first.message.clone(), first.help.clone());
                rejected.push(RejectedScenario { loaded, reason });
                errors.push(error);
            }
        }
    }
    if runnable.is_empty() {
        // A missing JDK gives the same error for every scenario.
        errors.dedup_by_key(|error| error.diagnostics());
        return Err(CommandError::Several(errors));
    }
    Ok((runnable, rejected))
}

fn print_warnings(args: &RunArgs, scenarios: &[LoadedScenario], imported: Option<&Cluster>) {
    if !args.quiet && !args.chaos && args.target.each_variant().len() == 1 {
        let warnings = scenarios.iter().flat_map(|loaded| loaded.scenario.lint(&loaded.cluster));
        diagnostics::print_as_text(&warnings.collect::<Vec<_>>());
    }
    if !args.json && (args.quiet || args.total_runs() > 1) {
        scenarios.iter().for_each(LoadedScenario::warn_of_settings_not_simulated);
    }
    if let Some(cluster) = imported {
        args.target.print_cluster_errors(cluster, "");
    } else {
        for loaded in scenarios {
            if matches!(loaded.scenario.cluster_section.source, ServerSource::Files(_)) {
                args.target.print_cluster_errors(&loaded.cluster, &loaded.path);
            }
        }
    }
}

fn check_single_run_options(args: &RunArgs) -> Result<(), CommandError> {
    let single_run_files =
        [&args.save, &args.html, &args.trace, &args.metrics].into_iter().flatten();
    if let Some(path) = single_run_files.chain(&args.monitoring.alerts).next()
        && args.total_runs() > 1
    {
        let name = path.display().to_string();
        let message = "--save, --html, --trace, --metrics and --alerts require a single run";
        return Err(CommandError::unusable_file(
            &name,
            message,
            Some("pass one scenario and one --seed"),
        ));
    }
    Ok(())
}

/// The reason why printing stopped.
enum OutputEnd {
    Complete,
    Interrupted(Exit),
    BrokenPipe,
    /// The simulator panicked in the run that was to be printed next.
    Panicked,
}

fn run_jobs(jobs: &Arc<Jobs>) -> Exit {
    let args = &jobs.args;
    let mut output = RunOutput::new(jobs);
    let (printed, end) = print_runs(jobs, &mut output);
    output.clear();

    let RunId { scenario: index, seed } = args.run_id(printed);
    match end {
        OutputEnd::Complete => output.finish(),
        OutputEnd::BrokenPipe => Exit::BrokenPipe,
        OutputEnd::Interrupted(exit) if let Some(finished) = jobs.swap_undiagnosed(None) => {
            output.add_run(&finished);
            output.finish();
            terminal::print_to_stderr("interrupted: the run is complete, but not its diagnosis\n");
            exit
        }
        OutputEnd::Interrupted(exit) => {
            output.interrupted();
            output.finish();
            let total = args.total_runs();
            let message = format!("interrupted after {printed} of {total} runs");
            terminal::print_to_stderr(&format!("{message}\n"));
            diagnostics::print_json_message(&message, None);
            for command in reproduce::remaining_commands(args, index, seed) {
                terminal::print_to_stderr(&format!("to continue: {command}\n"));
            }
            exit
        }
        OutputEnd::Panicked => {
            driver::print_panic(&rerun_command(
                &args.files[index],
                seed,
                args.chaos,
                &args.target.for_replay(&jobs.scenarios[index]),
            ));
            Exit::Panicked
        }
    }
}

/// Executes the runs and prints them. Returns how many were printed.
fn print_runs(jobs: &Arc<Jobs>, output: &mut RunOutput) -> (u64, OutputEnd) {
    let total = jobs.args.total_runs();
    let options = DriverOptions {
        workers: jobs.worker_count(),
        buffered_per_worker: BUFFERED_PER_WORKER,
        deadline: None,
    };
    let runs = (0..total).map(|number| jobs.args.run_id(number));
    let worker_jobs = Arc::clone(jobs);
    let mut driver = Driver::start(options, runs, move |run, preview| {
        worker::execute(&worker_jobs, run, preview)
    });

    let mut printed = 0;
    while printed < total {
        match driver.next_event().expect("the driver delivers every run unless it has stopped") {
            DriverEvent::Finished(run) => {
                let is_open = output.add_run(&run);
                printed += 1;
                if !is_open && printed < total {
                    return (printed, OutputEnd::BrokenPipe);
                }
            }
            DriverEvent::Panicked(_) => return (printed, OutputEnd::Panicked),
            DriverEvent::Interrupted(exit) => return (printed, OutputEnd::Interrupted(exit)),
            DriverEvent::Preview(text) => output.print_result(&text),
            DriverEvent::Tick => output.tick(),
        }
    }
    (printed, OutputEnd::Complete)
}
