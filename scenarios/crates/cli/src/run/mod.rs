//! `rehearsal run`: runs scenarios on several threads, and prints the results in command-line
//! order.

mod args;
mod output;
mod reproduce;
mod worker;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use machine::SortedMap;
use scenario::ScenarioError;
use scenario::cluster_section::ServerSource;

pub use args::RunArgs;
pub use reproduce::{rerun_command, shrink_command};
pub use worker::thread_cpu_micros;

use crate::diagnostics::DiagnosticFormat;
use crate::load::{LoadedScenario, check_saveable};
use crate::output::{Kind, Outputs};
use crate::terminal::{self, Exit};
use output::RunOutput;
use worker::{Jobs, RunFiles, SkippedPlatform, WorkerEvent};

/// Finished runs buffered per worker while an earlier run is still going. Limits memory use.
const BUFFERED_PER_WORKER: u64 = 8;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

pub fn run(args: &RunArgs) -> Exit {
    let mut args = args.clone();
    args.target.deny = args.deny.clone();
    if args.files.is_empty() {
        // Random faults on a cluster without a scenario.
        args.files.push(String::new());
    }
    match prepare(&args) {
        Ok(jobs) => run_jobs(&Arc::new(jobs)),
        Err(errors) => {
            DiagnosticFormat::new(args.json).print(&errors);
            Exit::Unusable
        }
    }
}

fn errors(error: ScenarioError) -> Vec<Diagnostic> {
    error.diagnostics().to_vec()
}

struct Loaded {
    /// The cluster of `--cluster`.
    imported: Option<Cluster>,
    scenarios: Vec<LoadedScenario>,
    skipped: Vec<SkippedPlatform>,
}

/// Loads all scenarios. If any of them has an error, nothing is run.
fn load_all(args: &RunArgs) -> Result<Loaded, Vec<Diagnostic>> {
    if args.reports.is_given() && !args.target.platforms.is_empty() {
        let message = "with --platform, unmet expectations fail no run, so this is no gate for CI";
        let help = "write the platform into the scenario, or into the files of the cluster";
        return Err(errors(ScenarioError::new("", message, help)));
    }
    let imported = args.target.import_cluster().map_err(errors)?;
    let load = |file: &str, platform| match (args.chaos, args.target.on(platform)) {
        (false, target) => target.load_scenario(file, imported.as_ref()),
        (true, target) => target.load_chaos((!file.is_empty()).then_some(file), imported.as_ref()),
    };
    let mut scenarios = Vec::new();
    let mut skipped = Vec::new();
    let mut failed = Vec::new();
    let platforms = args.target.each_platform();
    for file in &args.files {
        for platform in &platforms {
            match (load(file, *platform), *platform) {
                (Ok(loaded), _) => scenarios.push(loaded),
                (Err(error), Some(platform)) => match load(file, None) {
                    Ok(own) => skipped.push((own.script.name.value, platform, error)),
                    Err(error) => failed.push(error),
                },
                (Err(error), None) => failed.push(error),
            }
        }
    }
    if scenarios.is_empty() {
        failed.extend(skipped.drain(..).map(|(.., error)| error));
    }
    failed.dedup();
    if !failed.is_empty() {
        return Err(failed.into_iter().flat_map(errors).collect());
    }
    let skipped = skipped.into_iter().map(|(scenario, platform, error)| SkippedPlatform {
        scenario,
        platform,
        reason: error.diagnostics()[0].message.clone(),
    });
    Ok(Loaded { imported, scenarios, skipped: skipped.collect() })
}

fn open_files(args: &RunArgs, scenarios: &[LoadedScenario]) -> Result<RunFiles, ScenarioError> {
    let named = args.files.iter().map(PathBuf::from).chain(args.target.files().to_vec());
    let inputs = named.chain(scenarios.iter().flat_map(LoadedScenario::input_files));
    let mut outputs = Outputs::new(args.output, inputs).with_json(args.json);
    Ok(RunFiles {
        reports: args.reports.open(&mut outputs)?,
        save: outputs.optional(args.save.as_deref(), Kind::Scenario)?,
        html: outputs.optional(args.html.as_deref(), Kind::Html)?,
        trace: outputs.optional(args.trace.as_deref(), Kind::Trace)?,
    })
}

/// Loads the scenarios, validates the output files, and prints warnings.
fn prepare(args: &RunArgs) -> Result<Jobs, Vec<Diagnostic>> {
    if args.save.is_some() {
        check_saveable(args.target.files()).map_err(errors)?;
    }
    let loaded = load_all(args);
    let files = open_files(args, loaded.as_ref().map_or(&[], |loaded| &loaded.scenarios));
    let Loaded { imported, scenarios, skipped } = loaded?;
    let files = files.map_err(errors)?;
    // From here on, a file is there once for each platform on which it runs.
    let paths = scenarios.iter().map(|one| one.path.clone()).collect();
    let args = &RunArgs { files: paths, ..args.clone() };
    if let Some(path) = [&args.save, &args.html, &args.trace].into_iter().flatten().next()
        && args.total_runs() > 1
    {
        let name = path.display().to_string();
        let message = "--save, --html and --trace need a single run";
        return Err(errors(ScenarioError::new(&name, message, "give one scenario and one --seed")));
    }
    if !args.quiet && !args.chaos && args.target.each_platform().len() == 1 {
        let warnings = scenarios.iter().flat_map(|one| one.script.lint(&one.cluster));
        DiagnosticFormat::new(args.json).print(&warnings.collect::<Vec<_>>());
    }
    if let Some(cluster) = &imported {
        args.target.print_cluster_errors(cluster, "");
    } else {
        for one in &scenarios {
            if matches!(one.script.cluster_section.source, ServerSource::Files(_)) {
                args.target.print_cluster_errors(&one.cluster, &one.path);
            }
        }
    }
    let simulated_ms = Default::default();
    Ok(Jobs { args: args.clone(), scenarios, skipped, files, simulated_ms })
}

/// Why printing ended.
enum OutputEnd {
    Complete,
    Interrupted,
    BrokenPipe,
    /// The simulator panicked in the first run that was not printed.
    Panicked,
}

fn run_jobs(jobs: &Arc<Jobs>) -> Exit {
    let args = &jobs.args;
    let (queue, numbers) = channel();
    let (sender, events) = channel();
    worker::start(Arc::clone(jobs), numbers, sender.clone());
    on_interrupt(move || sender.send(WorkerEvent::Interrupted).is_ok());
    let mut output = RunOutput::new(jobs);
    let (printed, end) = print_runs(args, &queue, &events, &mut output);
    output.clear();
    let (place, seed) = args.scenario_and_seed(printed);
    match end {
        OutputEnd::Complete => output.finish(),
        OutputEnd::BrokenPipe => Exit::BrokenPipe,
        OutputEnd::Interrupted => {
            output.interrupted();
            output.finish();
            let total = args.total_runs();
            terminal::print_to_stderr(&format!("interrupted after {printed} of {total} runs\n"));
            for command in reproduce::remaining_commands(args, place, seed) {
                terminal::print_to_stderr(&format!("to continue: {command}\n"));
            }
            Exit::Interrupted
        }
        OutputEnd::Panicked => {
            terminal::print_error("the simulator itself panicked: please report it", None);
            output::print_command(&rerun_command(
                &args.files[place],
                seed,
                args.chaos,
                &args.target.repeating(&jobs.scenarios[place]),
            ));
            Exit::Panicked
        }
    }
}

/// Queues the runs and prints them in order. Returns how many were printed.
fn print_runs(
    args: &RunArgs,
    queue: &Sender<u64>,
    events: &Receiver<WorkerEvent>,
    output: &mut RunOutput,
) -> (u64, OutputEnd) {
    let total = args.total_runs();
    let ahead = BUFFERED_PER_WORKER * args.worker_count() as u64;
    let mut waiting = SortedMap::new();
    let mut printed = 0;
    let mut queued = 0;
    while printed < total {
        while queued < total.min(printed + ahead) {
            queue.send(queued).expect("workers wait for more");
            queued += 1;
        }
        match events.recv_timeout(PROGRESS_INTERVAL) {
            Ok(WorkerEvent::RunFinished(number, run)) => {
                output.run_finished();
                waiting.insert(number, run);
            }
            Ok(WorkerEvent::Interrupted) => return (printed, OutputEnd::Interrupted),
            Err(RecvTimeoutError::Timeout) => output.tick(),
            Err(RecvTimeoutError::Disconnected) => return (printed, OutputEnd::Panicked),
        }
        while let Some(run) = waiting.remove(&printed) {
            let Some(run) = run else { return (printed, OutputEnd::Panicked) };
            let is_open = output.add_run(&run);
            printed += 1;
            if !is_open && printed < total {
                return (printed, OutputEnd::BrokenPipe);
            }
        }
    }
    (printed, OutputEnd::Complete)
}

/// Calls `first` at the first Ctrl-C, unless it returns `false`. The second ends the process
/// immediately.
pub fn on_interrupt(first: impl FnOnce() -> bool + Send + 'static) {
    // If signals cannot be received, Ctrl-C ends the process by default.
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else {
        return;
    };
    thread::spawn(move || {
        runtime.block_on(async {
            if tokio::signal::ctrl_c().await.is_ok() && first() {
                let _ = tokio::signal::ctrl_c().await;
                std::process::exit(Exit::Interrupted as i32);
            }
        });
    });
}
