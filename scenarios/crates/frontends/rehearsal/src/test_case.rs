//! One seed of a test: how to run it, and whether it repeats.

use std::io::Write;
use std::panic::Location;
use std::path::PathBuf;

use cluster::Cluster;
use logging::Logger;
use machine::Instant;
use report::run::Run;
use report::run_data;
use runner::interactive::InteractiveRun;
use runner::{Case, Engine, RunObserver, TrafficWindow, on_new_thread};

use crate::guest_code::Journal;
use crate::seeds::SEED_VARIABLE;

/// The most messages in the report of a guest's failure.
const REPORTED_MESSAGES_MAX: usize = 5_000;

#[derive(Clone)]
pub(crate) struct TestCase {
    pub scenario: scenario::Scenario,
    /// Whether the faults were generated, and are not the test's own.
    pub is_chaos: bool,
    pub cluster: Cluster,
    /// The files that were passed to `Scenario::on`.
    pub cluster_files: Vec<PathBuf>,
    pub engine: Engine,
    pub seed: u64,
    /// The test's call that a failure is reported for.
    pub caller: &'static Location<'static>,
    /// See [`test_name`]. A failure may be explained on another thread.
    pub test: Option<String>,
    /// The command that runs the case outside the test, if there is one.
    pub shell_command: Option<String>,
    pub logger: Option<Logger>,
}

/// The name of the running test, which the test harness gives to its thread.
pub(crate) fn test_name() -> Option<String> {
    std::thread::current().name().filter(|name| *name != "main").map(str::to_owned)
}

/// Says that the test checks less than it asks for. The test harness would hide `eprintln!` if the
/// test passes.
pub(crate) fn warn(text: &str) {
    let test = test_name().map(|name| format!("{name}: ")).unwrap_or_default();
    let _ = writeln!(std::io::stderr(), "warning: {test}{text}");
}

impl TestCase {
    pub fn case(&self) -> Case<'_> {
        Case::new(&self.scenario, &self.cluster, self.seed).on(&self.engine)
    }

    pub fn has_guests(&self) -> bool {
        self.engine.has_guests()
    }

    /// The command that reruns the current test with this seed.
    pub fn test_command(&self) -> String {
        let test = self.test.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        format!("{SEED_VARIABLE}={} cargo test{test}", self.seed)
    }

    /// The same case for further runs, whose log lines would only be duplicates.
    pub fn without_log(&self) -> Self {
        Self { logger: None, ..self.clone() }
    }

    fn observer(&self) -> RunObserver<'static> {
        RunObserver {
            reproduce_command: self.test_command(),
            stops_at_memory_limit: true,
            logger: self.logger.clone(),
            ..RunObserver::default()
        }
    }

    pub fn start(&self) -> InteractiveRun {
        self.case().start(self.observer())
    }

    /// Runs the case on this thread, which must come from [`on_new_thread`].
    pub fn run(&self) -> Run {
        self.case().run_with(&mut self.observer())
    }

    /// Runs the case, and records what the HTML report shows.
    pub fn run_for_report(&self) -> Run {
        let case = self.case();
        on_new_thread(|| case.run_with(&mut self.observer().with_report(case.plan())))
    }

    /// Replays a run that a guest's failure has ended, and adds every message that leads up to the
    /// failure to its recording.
    pub fn add_last_traffic(&self, run: &mut Run) {
        let mut from = 0;
        loop {
            let complete = TrafficWindow::complete(Instant::from_micros(from));
            let traffic = Some(TrafficWindow { messages_max: REPORTED_MESSAGES_MAX, ..complete });
            let mut replayed = on_new_thread(|| {
                self.case().run_with(&mut RunObserver {
                    builds_recording: true,
                    traffic,
                    ..self.observer()
                })
            });
            let Some(recording) = run_data::recording_mut(&mut replayed).take() else { return };
            let until = recording.traffic.as_ref().expect("the traffic was requested").until;
            if until >= recording.end {
                *run_data::recording_mut(run) = Some(recording);
                return;
            }
            // The window was full before the failure, so try one of half its length at the end.
            from = recording.end - until.saturating_sub(from) / 2;
        }
    }
}

/// Describes where two runs of one seed differ, if they do.
pub(crate) fn divergence(first: (&Run, &Journal), second: (&Run, &Journal)) -> Option<String> {
    let difference = match first.1.first_difference(second.1) {
        Some([once, again]) => {
            format!("Two runs first differ here:\n  first   {once}\n  second  {again}")
        }
        None if first.0.fingerprint != second.0.fingerprint => {
            "Two runs have different fingerprints.".to_owned()
        }
        None => return None,
    };
    Some(format!(
        "This seed does not repeat. {difference}\n\
         Before that, a guest used something that the seed does not control. Look for:\n  \
         - a random number generator that bypasses the C library; use `guest::rand`\n  \
         - state that outlives a run, in a `static` or a captured `Arc`; use `guest::Shared`\n  \
         - a lazy `static` with a hash map, which shifts the order of later ones; initialise it \
         in the test\n  \
         - real files, pointer addresses, task ids, or `futures::select!`\n"
    ))
}
