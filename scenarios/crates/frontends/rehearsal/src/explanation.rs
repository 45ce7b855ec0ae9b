//! Writes the message for a run that did not pass. This replays, shrinks and diagnoses the run, and
//! saves its scenario and its HTML report.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::PathBuf;
use std::time::Duration;

use explore::diagnosis::diagnose;
use explore::shrink::{Preserve, ShrinkProgress, ShrunkScenario, shrink_on};
use machine::Instant;
use render::{html, text};
use report::diagnosis::Cause;
use report::replay::Build;
use report::run::{ExecutedStep, Run, Verdict, Violation};
use report::run_data;
use report::style::{Style, format_seconds, pluralize};
use runner::on_new_thread;
use scenario::action::{ActionKind, DiskAction};
use scenario::record;

use crate::guest_code::Journal;
use crate::test_case::{TestCase, divergence};

/// The events that shrinking may simulate. A time limit would make its result depend on the CPU.
const SHRINK_EVENTS_MAX: u64 = 2_000_000;
/// The bounds on the number of runs for shrinking, whatever their size.
const SHRINK_RUNS: RangeInclusive<u64> = 30..=150;
/// How many actions of a guest are shown before a fault.
const LAST_ACTIONS: usize = 6;

/// The message of a failure, and the size of the shrunk scenario if there is one.
pub(crate) struct Explanation {
    pub text: String,
    pub shrunk_steps: Option<usize>,
}

pub(crate) fn explain(case: &TestCase, run: &Run) -> Explanation {
    // The simulations need the stack of such a thread.
    let mut explanation = on_new_thread(|| investigate(case, run));
    explanation.text += &footer(case);
    explanation
}

/// The last lines of every message about a run.
pub(crate) fn footer(case: &TestCase) -> String {
    let mut text = format!("Test:     {}\nReplay:   {}\n", case.caller, case.test_command());
    if let Some(command) = &case.shell_command {
        text += &format!("or:       {command}\n");
    }
    text + &format!("Build:    {}\n", Build::current())
}

fn investigate(case: &TestCase, run: &Run) -> Explanation {
    let mut shown = match replay(case, run) {
        Ok(replayed) => replayed,
        Err(why) => return Explanation { text: report(run) + &why, shrunk_steps: None },
    };
    let mut saved = record::record(&case.scenario, &case.cluster, &shown, &case.cluster_files);
    let mut shown_case = case.clone();
    let mut shrunk_steps = None;
    let mut remark = String::new();

    // Each run of an application or of Apache's code takes seconds.
    let is_cheap = run.application.is_none() && !case.engine.is_external();
    if is_cheap && let Some((smaller, steps_before)) = shrink(case, run) {
        let steps = pluralize(smaller.scenario.steps.len() as u64, "step", "steps");
        if smaller.scenario.steps.len() < steps_before {
            remark = format!(" (shrunk to {steps} from {steps_before})");
        } else if smaller.scenario.fingerprint != saved.fingerprint {
            remark = " (shrunk)".to_owned();
        }
        saved = smaller.scenario.clone();
        shrunk_steps = Some(saved.steps.len());
        // A test's own timeline is more familiar than a shrunk one.
        if case.is_chaos {
            shown = smaller.run_for_report();
            shown_case = smaller;
        }
    }
    if is_cheap && shown.verdict == Verdict::Fail {
        let mut subjects = shown.leading_subjects();
        if shown.guest_failure().is_some() {
            // A mitigation for an outage would read like a fix for the guest.
            subjects.retain(|subject| subject.violation(&shown).is_some());
        }
        diagnose(&mut shown, &subjects, &shown_case.case());
    }

    let mut text = report(&shown);
    if shown.guest_failure().is_some() {
        text += &last_actions(&shown_case, &shown);
        shown_case.add_last_traffic(&mut shown);
    }
    if !case.is_chaos && shown.fingerprint != run.fingerprint {
        let at = format_seconds(run.end());
        text +=
            &format!("This report is of a re-run of the test's steps. The test ended at {at}.\n");
    }
    text += &saved_files(case, &record::saved_text(&saved), &remark, &shown);
    Explanation { text, shrunk_steps }
}

/// Saves the scenario of a failure and the report of its run, and returns the lines that name them.
pub(crate) fn saved_files(case: &TestCase, scenario: &str, remark: &str, run: &Run) -> String {
    let mut text = format!("Scenario: {}{remark}\n", save(case, "toml", scenario));
    if let Some(page) = html::page(run) {
        text += &format!("Report:   {}\n", save(case, "html", &page));
    }
    text
}

pub(crate) fn report(run: &Run) -> String {
    text::failure(run, &Style::default()) + "\n"
}

/// Shows what the guests were doing when a fault that matters hit them. Without such a fault, it
/// shows where each guest was at the end, which is the only clue to a hang.
fn last_actions(case: &TestCase, run: &Run) -> String {
    let (_, journal) = on_new_thread(|| Journal::record(|| case.run()));
    let instant = |time: Duration| Instant::from_micros(time.as_micros() as u64);
    let section = |title: String, lines: Vec<String>| {
        if lines.is_empty() {
            String::new()
        } else {
            format!("{title}\n  {}\n\n", lines.join("\n  "))
        }
    };

    let mut text = String::new();
    for step in causing_steps(run).into_iter().filter(|step| !awaits_power_loss(case, step)) {
        let end = end_of_fault(run, step).map(|end| format!(", which lasted until {end}"));
        let end = end.unwrap_or_default();
        for guest in &step.nodes {
            let title = format!("Last calls of {guest} before step `{}`{end}", step.id);
            text += &section(title, journal.last_actions(guest, instant(step.at), LAST_ACTIONS));
        }
    }
    if text.is_empty() {
        let guests = case.scenario.guests.iter();
        let lines = guests.flat_map(|guest| journal.last_actions(guest, instant(run.end()), 2));
        text = section("Last calls of each guest".to_owned(), lines.collect());
    }
    text
}

/// Whether a step only changes what a later power loss does.
fn awaits_power_loss(case: &TestCase, step: &ExecutedStep) -> bool {
    case.scenario.steps.iter().any(|it| {
        it.id.value == step.id
            && matches!(
                it.action.kind,
                ActionKind::Disk(DiskAction::LoseRenames { .. } | DiskAction::TornTail { .. })
            )
    })
}

/// Words the time at which the nodes had recovered from a step, if it had a duration.
fn end_of_fault(run: &Run, step: &ExecutedStep) -> Option<String> {
    let recording = run_data::recording(run)?;
    let is_same = |id, at| id == &step.id && Duration::from_micros(at) == step.at;
    let recorded = recording.steps.iter().find(|it| is_same(&it.id, it.at))?;
    if recorded.until >= recording.end {
        return Some("the run ended".to_owned());
    }
    (recorded.at < recorded.until).then(|| format_seconds(Duration::from_micros(recorded.until)))
}

/// The faults without which the run does not fail, ordered by time. These do not include repairs.
fn causing_steps(run: &Run) -> Vec<&ExecutedStep> {
    let indices = run.diagnoses.iter().flat_map(|diagnosis| match &diagnosis.cause {
        Cause::Steps(steps) => steps.iter().map(|step| step.step).collect(),
        Cause::Together(steps) => steps.clone(),
        _ => Vec::new(),
    });
    BTreeSet::from_iter(indices).into_iter().map(|index| &run.steps[index]).collect()
}

/// Runs the case again with a recording, or says why that does not show the same failure.
fn replay(case: &TestCase, run: &Run) -> Result<Run, String> {
    if !run.is_reproducible() || run.has_exceeded_memory() {
        return Err("This run cannot be repeated exactly, so nothing was saved.\n".to_owned());
    }
    if case.has_guests() {
        let (first, once) = on_new_thread(|| Journal::record(|| case.run()));
        let (second, again) = on_new_thread(|| Journal::record(|| case.run()));
        if let Some(text) = divergence((&first, &once), (&second, &again)) {
            return Err(text);
        }
    }

    let replayed = case.run_for_report();
    let identity = |run: &Run| run.main_violation().map(Violation::identity);
    if replayed.verdict == run.verdict && identity(&replayed) == identity(run) {
        return Ok(replayed);
    }
    Err("The steps alone do not reproduce this failure, so nothing was saved.\n".to_owned())
}

/// Returns the shrunk case, and the number of steps before shrinking.
fn shrink(case: &TestCase, run: &Run) -> Option<(TestCase, usize)> {
    let first = run.violations.first().filter(|violation| !violation.is_file_error())?;
    let preserve =
        if first.is_expectation() { Preserve::UnmetExpectation } else { Preserve::MainViolation };
    let affordable = SHRINK_EVENTS_MAX / run.statistics.events.max(1);
    let runs_max = affordable.clamp(*SHRINK_RUNS.start(), *SHRINK_RUNS.end());
    let limit = &mut |progress: ShrinkProgress| {
        if progress.runs < runs_max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };

    let TestCase { engine, scenario, cluster, cluster_files, seed, .. } = case;
    let ShrunkScenario { scenario, steps: (steps_before, _), .. } =
        shrink_on(engine, scenario, cluster, cluster_files, *seed, preserve, limit).ok()?;
    let permissions = cluster.import_options.permissions();
    let cluster = crate::TargetCluster::FromScenario.resolve_with(&scenario, &permissions).ok()?;
    Some((TestCase { scenario, cluster, ..case.clone() }, steps_before))
}

/// Writes a file, and returns its path or the reason why it could not be written.
fn save(case: &TestCase, extension: &str, contents: &str) -> String {
    // Tests run in parallel, and may share a scenario.
    let test = case.test.as_deref().unwrap_or_default().replace("::", "-");
    let directory = output_directory().join(test.replace(['/', '\\', '.'], "-"));
    let path = directory.join(format!("{}-{}.{extension}", case.scenario.name, case.seed));
    match std::fs::create_dir_all(&directory).and_then(|()| std::fs::write(&path, contents)) {
        Ok(()) => path.display().to_string(),
        Err(error) => format!("cannot write {}: {error}", path.display()),
    }
}

/// `REHEARSAL_OUT`, or else `rehearsal` in the target directory that contains this executable.
fn output_directory() -> PathBuf {
    if let Some(directory) = std::env::var_os("REHEARSAL_OUT") {
        return directory.into();
    }
    let executable = std::env::current_exe().unwrap_or_default();
    // Cargo puts this file into a target directory.
    let target = executable.ancestors().find(|directory| directory.join("CACHEDIR.TAG").exists());
    target.unwrap_or("target".as_ref()).join("rehearsal")
}
