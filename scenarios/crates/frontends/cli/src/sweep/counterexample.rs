//! Turns the first run that breaks an expectation into a small scenario file, and explains it.

use std::path::Path;

use cluster::shell::quote;
use explore::diagnosis;
use explore::shrink::Preserve;
use report::run::Run;
use runner::{Case, RunObserver};
use scenario::{ScenarioError, TargetCluster, record};

use super::jobs::Sweep;
use crate::error::CommandError;
use crate::load::LoadedScenario;
use crate::output::{Kind, OutputTarget, Outputs};
use crate::shrink;
use crate::terminal::{self, Exit};

pub struct Counterexample {
    /// The run of the shrunk scenario, with its diagnosis.
    pub run: Run,
    /// The shrunk scenario as TOML.
    pub text: String,
    /// Where the scenario was saved; `None` if that failed, or if it went to a stream.
    pub file: Option<String>,
    pub interruption: Option<Exit>,
}

impl Counterexample {
    /// Shrinks a run and saves it, by default in the working directory. `has_html` records the run
    /// for an HTML report.
    pub fn find(
        sweep: &Sweep,
        loaded: &LoadedScenario,
        seed: u64,
        save: Option<OutputTarget>,
        outputs: &mut Outputs,
        has_html: bool,
    ) -> Result<Self, ScenarioError> {
        let files = sweep.target.files();
        let (shrunk, interruption) = shrink::with_progress(
            &loaded.fixed_at(seed),
            files,
            seed,
            Preserve::UnmetExpectation,
            sweep.shrink_budget,
        )?;
        let text = record::saved_text(&shrunk.scenario);

        let name = format!("{}-seed-{seed}.toml", loaded.scenario.name);
        let save = match save {
            Some(save) => Ok(save),
            None => outputs.file_in(Path::new(""), &name, Kind::Scenario),
        };
        let file = match save.and_then(|save| save.write(&text).map(|()| save)) {
            Ok(save) => save.file().map(|path| path.display().to_string()),
            // The sweep has its verdict all the same.
            Err(error) => {
                let error = CommandError::from(error);
                terminal::print_warning(&format!("the counterexample was not saved: {error}"));
                terminal::print_to_stderr(&text);
                None
            }
        };

        let options = loaded.cluster.import_options.permissions();
        let cluster = TargetCluster::FromScenario.resolve_with(&shrunk.scenario, &options)?;
        let mut command = format!("rehearsal run {}", quote(file.as_deref().unwrap_or("FILE")));
        if shrunk.scenario.commands().is_some() {
            command += " --allow-commands";
        }
        let case = Case::new(&shrunk.scenario, &cluster, seed).on(&loaded.engine);
        let run = explain(&case, command, has_html);
        Ok(Self { run, text, file, interruption })
    }
}

/// Runs a case and diagnoses the result. `command` replays it.
pub fn explain(case: &Case<'_>, command: String, has_html: bool) -> Run {
    let mut observer = RunObserver { reproduce_command: command, ..RunObserver::default() };
    if has_html {
        observer = observer.with_report(case.plan());
    }
    let mut run = case.run_with(&mut observer);
    // Re-runs on Apache's code are slow, so they are left to `explain`.
    if case.engine().is_model() {
        let subjects = run.leading_subjects();
        diagnosis::diagnose(&mut run, &subjects, case);
    }
    case.add_traffic(&mut run);
    run
}
