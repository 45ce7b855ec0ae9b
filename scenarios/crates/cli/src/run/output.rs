//! Prints runs as they finish: in full, as one line, as JSON, or as a summary at the end. Shows a
//! progress bar in the meantime.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use render::platforms::PlatformTable;
use render::summary::Tally;
use render::sweep::{SweepSummary, SweptRun};
use render::{html, text};
use report::run::{Run, Verdict};
use report::style::{Paint, Style};
use scenario::ScenarioError;

use super::worker::{FinishedRun, Jobs, RunFiles, SkippedPlatform};
use crate::diagnostics;
use crate::terminal::{self, Exit};

pub struct RunOutput {
    jobs: Arc<Jobs>,
    style: Style,
    /// All runs.
    tally: Tally,
    /// With `--quiet`: the runs of the scenario that was not printed yet.
    scenario_tally: Tally,
    /// All runs, for the reports of CI.
    summary: SweepSummary,
    /// With several platforms: the table of each scenario, by its name.
    tables: Vec<(String, PlatformTable)>,
    finished: u64,
    failed: u64,
    is_nondeterministic: bool,
    write_errors: Vec<ScenarioError>,
    /// Measured in simulated time, because the runs of one command can differ greatly in length.
    progress: ProgressBar,
}

impl RunOutput {
    pub fn new(jobs: &Arc<Jobs>) -> Self {
        let lengths = jobs.scenarios.iter().map(|one| one.script.duration.value.as_millis());
        let total = lengths.fold(0, u64::saturating_add);
        let total = total.saturating_mul(jobs.args.seeds_per_scenario());
        // Do not mix the progress bar with data on the terminal.
        let style = terminal::stdout_style();
        let is_hidden = jobs.args.quiet || jobs.args.json && terminal::is_stdout_terminal();
        let target =
            if is_hidden { ProgressDrawTarget::hidden() } else { ProgressDrawTarget::stderr() };
        let template = ProgressStyle::with_template("{wide_bar} {msg}, {eta} left");
        let progress = ProgressBar::with_draw_target(Some(total), target)
            .with_style(template.expect("the template is a constant"));
        Self {
            jobs: Arc::clone(jobs),
            style,
            tally: Tally::default(),
            scenario_tally: Tally::default(),
            summary: SweepSummary::default(),
            tables: Vec::new(),
            finished: 0,
            failed: 0,
            is_nondeterministic: false,
            write_errors: Vec::new(),
            progress,
        }
    }

    /// Updates the progress bar.
    pub fn tick(&self) {
        let failed = match self.failed {
            0 => String::new(),
            failed => format!(", {failed} failed"),
        };
        let runs = self.jobs.args.total_runs();
        self.progress.set_message(format!("{} of {runs} runs{failed}", self.finished));
        self.progress.set_position(self.jobs.simulated_ms.load(Ordering::Relaxed));
    }

    /// Counts a finished run. It is printed once all earlier runs are.
    pub fn run_finished(&mut self) {
        self.finished += 1;
        self.tick();
    }

    /// Prints a run and writes its files. Returns `false` if the output is closed.
    pub fn add_run(&mut self, finished: &FinishedRun) -> bool {
        let is_open = self.print_run(finished);
        let RunFiles { save, html, trace, .. } = &self.jobs.files;
        let page = html.as_ref().and_then(|_| html::page(&finished.run));
        let files = [
            (save, finished.record.as_deref().map(str::as_bytes)),
            (html, page.as_deref().map(str::as_bytes)),
            (trace, finished.trace.as_deref()),
        ];
        for (destination, content) in files {
            if let (Some(destination), Some(content)) = (destination, content) {
                self.write_errors.extend(destination.write(content).err());
            }
        }
        is_open
    }

    fn print_run(&mut self, finished: &FinishedRun) -> bool {
        let FinishedRun { run, sometimes_marks, second_fingerprint, saved_fingerprint, .. } =
            finished;
        if let Some(second) = second_fingerprint.as_ref().filter(|one| **one != run.fingerprint) {
            self.is_nondeterministic = true;
            let Run { scenario, seed, fingerprint, reproduce, .. } = run;
            let message = format!(
                "{scenario} with seed {seed} is not deterministic: two runs have the fingerprints \
                 {fingerprint} and {second}"
            );
            let help = format!("{reproduce} --twice");
            self.progress.suspend(|| terminal::print_error(&message, Some(&help)));
        }
        if let Some(saved) = saved_fingerprint {
            self.compare_with_saved(run, saved);
        }
        self.summary.add(&SweptRun::from(run));
        self.tally.add(run, sometimes_marks);
        self.failed += u64::from(run.verdict == Verdict::Fail);
        let args = &self.jobs.args;
        if args.compares_platforms() {
            if self.tables.last().is_none_or(|(name, _)| *name != run.scenario) {
                self.tables.push((run.scenario.clone(), empty_table(&self.jobs, &run.scenario)));
            }
            self.tables.last_mut().expect("it was just added").1.add(run);
            true
        } else if args.json {
            self.progress.suspend(|| print_line(run, &run.to_json()))
        } else if args.quiet && args.seeds_per_scenario() == 1 {
            print_line(run, &text::one_line(run, &self.style))
        } else if args.quiet {
            self.scenario_tally.add(run, sometimes_marks);
            run.seed != *args.seeds().end() || self.print_scenario()
        } else if args.total_runs() == 1 {
            self.clear();
            let render = if args.verbose { text::everything } else { text::answer };
            terminal::print(&render(run, &self.style))
        } else {
            true
        }
    }

    fn compare_with_saved(&mut self, run: &Run, saved: &str) {
        let Run { scenario, fingerprint, .. } = run;
        let text = if fingerprint == saved {
            format!("{scenario} is the run that was saved: it has the fingerprint {saved}\n")
        } else {
            self.is_nondeterministic |= self.jobs.args.twice;
            let warning = terminal::stderr_style().paint(Paint::Warning, "warning:");
            format!(
                "{warning} {scenario} is not the run that was saved: its fingerprint is \
                 {fingerprint}, not {saved}\nhelp: the file, its cluster or this program have \
                 changed since. If that is meant, delete `fingerprint` from the file\n"
            )
        };
        self.progress.suspend(|| terminal::print_to_stderr(&text));
    }

    /// Not all runs will be made.
    pub fn interrupted(&mut self) {
        self.tally.interrupted(self.jobs.args.total_runs());
        self.summary.set_incomplete("the command was interrupted".to_owned());
    }

    /// Removes the progress bar.
    pub fn clear(&self) {
        self.progress.finish_and_clear();
    }

    /// Prints the summary of all runs and returns the exit code.
    pub fn finish(&mut self) -> Exit {
        let args = &self.jobs.args;
        for SkippedPlatform { scenario, platform, reason } in &self.jobs.skipped {
            if args.json {
                let platform = platform.to_string();
                let line = serde_json::json!({ "scenario": scenario, "platform": platform, "skipped": reason });
                terminal::print(&format!("{line}\n"));
            } else if self.tables.iter().all(|(name, _)| name != scenario) {
                terminal::print(&format!("SKIPPED  {scenario} on {platform}  {reason}\n"));
            }
        }
        if args.compares_platforms() {
            let seeds = match args.seeds().into_inner() {
                (first, last) if first == last => format!("seed {first}"),
                (first, last) => format!("seeds {first}..{last}"),
            };
            let tables = self
                .tables
                .iter()
                .map(|(name, table)| table.render(&format!("{name}  {seeds}"), &self.style));
            terminal::print(&tables.collect::<Vec<_>>().join("\n"));
            self.tally.reproduce_commands().iter().for_each(|command| print_command(command));
        } else if args.json {
            let unreached = self.tally.unreached_marks();
            unreached.iter().for_each(|mark| terminal::print_to_stderr(&format!("{mark}\n")));
        } else if args.quiet {
            self.print_scenario();
        } else if args.total_runs() > 1 {
            terminal::print(&self.tally.render(&self.style));
            if !self.progress.is_hidden() {
                let seconds = self.progress.elapsed().as_secs_f64();
                let cpu = self.tally.cpu_seconds();
                let cost = format!("{seconds:.2} s, {cpu:.2} s of CPU time");
                terminal::print_to_stderr(&format!("{} runs in {cost}\n", self.finished));
            }
        }
        for mark in self.tally.unreached_marks() {
            self.summary.add_unreached_mark(mark);
        }
        self.write_errors.extend(self.jobs.files.reports.write(&self.summary).err());
        if !self.write_errors.is_empty() {
            self.write_errors.iter().for_each(diagnostics::print_error);
            return Exit::Unusable;
        }
        match self.tally.verdict() {
            _ if self.is_nondeterministic => Exit::NotDeterministic,
            Verdict::Pass => Exit::Pass,
            Verdict::Inconclusive => Exit::Inconclusive,
            Verdict::Fail => Exit::Fail,
        }
    }

    /// Prints the runs of one scenario as one line, if there are any. Returns `false` if the output
    /// is closed.
    fn print_scenario(&mut self) -> bool {
        let tally = std::mem::take(&mut self.scenario_tally);
        let lines = tally.lines(&self.style);
        let is_open = lines.iter().all(|line| terminal::print(&format!("{line}\n")));
        tally.reproduce_commands().iter().for_each(|command| print_command(command));
        is_open
    }
}

/// Prints a run. If it did not pass, prints the command that reproduces it to stderr.
fn print_line(run: &Run, line: &str) -> bool {
    let is_open = terminal::print(&format!("{line}\n"));
    if run.verdict != Verdict::Pass {
        print_command(&run.reproduce);
    }
    is_open
}

pub fn print_command(command: &str) {
    terminal::print_to_stderr(&format!("run it again: {command}\n"));
}

/// The columns of a scenario, with notes on what does not apply to each platform.
fn empty_table(jobs: &Jobs, name: &str) -> PlatformTable {
    let mut table = PlatformTable::default();
    for platform in jobs.args.target.each_platform().into_iter().flatten() {
        let skipped =
            jobs.skipped.iter().find(|one| one.scenario == name && one.platform == platform);
        let mut loaded = jobs.scenarios.iter().filter(|one| one.platform == Some(platform));
        let ignored = loaded.find(|one| *one.script.name == name).and_then(|one| {
            let keys = one.script.cluster_section.ignored_keys(&one.cluster);
            let keys = keys.iter().filter(|key| **key != "kafka-version");
            let keys: Vec<_> = keys.map(|key| format!("`{key}`")).collect();
            (!keys.is_empty()).then(|| format!("without {}", keys.join(", ")))
        });
        let skipped = skipped.map(|one| format!("not run: {}", one.reason));
        table.add_platform(platform.to_string(), skipped.or(ignored));
    }
    table
}
