//! `rehearsal what-if` for many losses: the table, its fixes, a comparison, and the gate.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Instant;

use clap::{Args, ValueHint};
use indicatif::ProgressBar;
use machine::Duration;
use report::run::Verdict;
use scenario::ScenarioError;
use scenario::client::Acks;
use what_if::matrix::Survey;
use what_if::matrix::gate::{Gate, Weakness};
use what_if::{FailureMode, Question, SourceCluster, SurveyOptions, Surveyor};

use super::{WhatIfArgs, outputs, read_source};
use crate::output::{Destination, Kind};
use crate::terminal::{self, Exit};

/// How often progress is written to a log.
const LOG_INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);

#[derive(Args, Debug)]
#[command(next_help_heading = "For a table of losses")]
#[command(group = clap::ArgGroup::new("gate")
    .args(["must_survive", "may_restart"])
    .conflicts_with_all(["lose", "before", "fix"]))]
pub struct SurveyArgs {
    /// Exit with 1 unless it survives this: "any broker", "any 2 brokers", "any machine", "any
    /// zone", "any disk", "any controller", or certain nodes; may be given several times
    #[arg(long, value_name = "LOSS")]
    must_survive: Vec<String>,
    /// Exit with 1 if stopping these nodes now stops anything that works
    #[arg(long, value_name = "NODES", conflicts_with = "how")]
    may_restart: Option<String>,
    /// A longer pause counts as not surviving
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration, requires = "gate")]
    longest_pause: Option<Duration>,
    /// Only these topics count: names or patterns, with commas
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    only_topics: Vec<String>,
    /// The weaknesses in this file are known, and do not fail the gate
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "must_survive")]
    baseline: Option<PathBuf>,
    /// Write today's weaknesses to that file
    #[arg(long, requires = "baseline")]
    update_baseline: bool,
    /// Write the fixes there: reassignment.json and configs.sh, which what-if also reads
    #[arg(long, value_name = "FOLDER", value_hint = ValueHint::DirPath)]
    fix: Option<PathBuf>,
    /// Compare with the cluster in these files
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, num_args = 1..)]
    before: Vec<PathBuf>,
    /// Name every topic, and what each single loss does to it
    #[arg(long)]
    all: bool,
}

impl SurveyArgs {
    /// Whether an option is given that only a table can answer.
    pub fn is_requested(&self) -> bool {
        self.is_gate()
            || self.fix.is_some()
            || !self.before.is_empty()
            || !self.only_topics.is_empty()
    }

    fn is_gate(&self) -> bool {
        !self.must_survive.is_empty() || self.may_restart.is_some()
    }
}

/// A bar on a terminal, and a line now and then in a log.
struct Progress {
    bar: ProgressBar,
    logged_at: Mutex<Instant>,
}

impl Progress {
    fn report(&self, done: usize, all: usize) {
        self.bar.set_length(all as u64);
        self.bar.set_position(done as u64);
        let mut logged_at = self.logged_at.lock().expect("nothing panics with it");
        if self.bar.is_hidden() && logged_at.elapsed() >= LOG_INTERVAL {
            *logged_at = Instant::now();
            terminal::print_to_stderr(&format!("simulated {done} of {all} runs\n"));
        }
    }
}

struct SurveyFiles {
    /// The reassignment and the script.
    fixes: Option<[Destination; 2]>,
    html: Option<Destination>,
    markdown: Option<Destination>,
    baseline: Option<Destination>,
}

impl SurveyFiles {
    fn open(
        all_args: &WhatIfArgs,
        source: &SourceCluster,
        before: Option<&SourceCluster>,
    ) -> Result<Self, ScenarioError> {
        let args = &all_args.survey;
        let mut inputs = args.before.clone();
        inputs.extend(before.iter().flat_map(|before| &before.cluster.source_files).cloned());
        inputs.extend(args.baseline.clone().filter(|_| !args.update_baseline));
        let mut outputs = outputs(all_args, source, inputs);
        let mut fixes = None;
        if let Some(directory) = &args.fix {
            outputs.directory(directory)?;
            fixes = Some([
                outputs.file(&directory.join("reassignment.json"), Kind::Reassignment)?,
                outputs.file(&directory.join("configs.sh"), Kind::Script)?,
            ]);
        }
        let baseline = args.baseline.as_deref().filter(|_| args.update_baseline);
        Ok(Self {
            fixes,
            html: outputs.optional(all_args.html.as_deref(), Kind::Html)?,
            markdown: outputs.optional(all_args.markdown.as_deref(), Kind::Markdown)?,
            baseline: outputs.optional(baseline, Kind::Baseline)?,
        })
    }
}

pub fn survey(
    all_args: &WhatIfArgs,
    mut question: Question,
    source: &SourceCluster,
) -> Result<Exit, ScenarioError> {
    let args = &all_args.survey;
    if args.may_restart.is_some() {
        question.how = FailureMode::Stop;
    } else if args.is_gate() && question.acks != Acks::All {
        // Otherwise luck would decide whether a lost leader takes records with it.
        question.followers_behind.get_or_insert(what_if::FOLLOWERS_BEHIND);
    }
    let options = SurveyOptions {
        losses: args.must_survive.iter().chain(&args.may_restart).cloned().collect(),
        topics: args.only_topics.clone(),
        longest_pause: args.longest_pause,
    };
    let baseline = match &args.baseline {
        Some(path) if !args.update_baseline => read_baseline(path)?,
        _ => Vec::new(),
    };
    let before =
        if args.before.is_empty() { None } else { Some(read_source(&args.before, all_args)?) };
    let files = SurveyFiles::open(all_args, source, before.as_ref())?;
    let progress = Progress { bar: ProgressBar::new(0), logged_at: Mutex::new(Instant::now()) };
    let on_progress = |done, all| progress.report(done, all);
    let mut surveyor = Surveyor::new(&question, &options, &on_progress);
    let before = before
        .map(|before| Surveyor::new(&question, &options, &on_progress).survey(&before))
        .transpose()?;
    let mut survey = surveyor.survey(source)?;
    if !args.is_gate() || all_args.html.is_some() || all_args.markdown.is_some() {
        surveyor.add_fixes(source, &mut survey)?;
    }
    let mut reports = Vec::new();
    if let Some(html) = &files.html {
        reports.push((html, surveyor.page(source, &survey)?));
    }
    progress.bar.finish_and_clear();
    if let Some(markdown) = &files.markdown {
        reports.push((markdown, survey.to_markdown(before.as_ref())));
    }
    let has_errors = source.cluster.errors().next().is_some();
    let exit = if args.is_gate() {
        judge(survey, &baseline, files.baseline.as_ref(), has_errors, all_args)?
    } else {
        print_table(&survey, before.as_ref(), all_args);
        if let Some(fixes) = &files.fixes {
            write_fixes(fixes, &survey)?;
        }
        if has_errors { Exit::Fail } else { Exit::Pass }
    };
    reports.iter().try_for_each(|(destination, text)| destination.write(text))?;
    Ok(exit)
}

fn print_table(survey: &Survey, before: Option<&Survey>, args: &WhatIfArgs) {
    let style = terminal::stdout_style();
    match (before, args.json) {
        (None, true) => terminal::print_json(survey),
        (Some(before), true) => {
            terminal::print_json(&serde_json::json!({ "before": before, "after": survey }))
        }
        (None, false) => terminal::print(&survey.render(args.survey.all, &style)),
        (Some(before), false) => terminal::print(&survey.render_comparison(before, &style)),
    };
}

fn judge(
    mut survey: Survey,
    baseline: &[Weakness],
    new_baseline: Option<&Destination>,
    has_errors: bool,
    all_args: &WhatIfArgs,
) -> Result<Exit, ScenarioError> {
    let args = &all_args.survey;
    let mut words = ["PASS", "FAIL", "INCONCLUSIVE"];
    if args.may_restart.is_some() {
        survey.subtract_present_damage();
        survey.subtract_unused();
        words = ["YES", "NO", "NOT SURE"];
    }
    let mut gate = Gate::new(&survey, baseline, has_errors);
    let update = new_baseline.map(|destination| (destination, gate.to_baseline()));
    if update.is_some() {
        gate = Gate::new(&survey, &gate.new, has_errors);
    }
    if all_args.json {
        terminal::print_json(&serde_json::json!({ "gate": gate, "survey": survey }));
    } else {
        terminal::print(&gate.render(&survey, words, args.all, &terminal::stdout_style()));
    }
    if let Some((destination, text)) = update {
        destination.write(text)?;
    }
    Ok(match gate.verdict {
        Verdict::Pass => Exit::Pass,
        Verdict::Fail => Exit::Fail,
        Verdict::Inconclusive => Exit::Inconclusive,
    })
}

fn read_baseline(path: &Path) -> Result<Vec<Weakness>, ScenarioError> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let baseline =
        text.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string()));
    baseline.map_err(|error| {
        ScenarioError::new(
            &name,
            format!("cannot read `{name}`: {error}"),
            "--update-baseline writes it",
        )
    })
}

fn write_fixes(files: &[Destination; 2], survey: &Survey) -> Result<(), ScenarioError> {
    let mut written = Vec::new();
    for (destination, text) in files.iter().zip([survey.reassignment(), survey.script()]) {
        if let Some(text) = text {
            destination.write(text)?;
            written.extend(destination.file().map(|path| path.display().to_string()));
        }
    }
    terminal::print_to_stderr(&match &written[..] {
        [] => "nothing is written: no fix is a reassignment or a command\n".to_owned(),
        files => format!(
            "written: {}. Give them to what-if too, to ask about the mended cluster\n",
            files.join(" ")
        ),
    });
    Ok(())
}
