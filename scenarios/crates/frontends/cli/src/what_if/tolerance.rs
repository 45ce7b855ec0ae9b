//! The fault-tolerance analysis of `rehearsal what-if`: the table, suggested fixes, before/after
//! comparison and CI gate.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use machine::Duration;
use monitoring::Rules;
use report::style::Style;
use scenario::client::Acks;
use scenario::stored_format::FormatError;
use what_if::matrix::ToleranceMatrix;
use what_if::matrix::gate::{BaselineCheck, Weakness};
use what_if::{FailureMode, Question, SourceCluster, ToleranceAnalyzer, ToleranceOptions};

use super::results::{Analysis, Page};
use super::{WhatIfArgs, outputs, read_source, test_alerts};
use crate::ci_reports::CiReports;
use crate::error::{CommandError, OutputError};
use crate::json::{self, ObjectType};
use crate::output::{Kind, OutputTarget};
use crate::progress;
use crate::terminal::{self, Exit};

#[derive(Args, Debug)]
#[command(next_help_heading = "Fault-tolerance analysis")]
#[command(group = clap::ArgGroup::new("gate")
    .args(["must_survive", "may_restart"])
    .conflicts_with_all(["lose", "before", "fix"]))]
pub struct ToleranceArgs {
    /// Exit with 1 unless the cluster survives this failure: "any broker", "any 2 brokers", "any
    /// machine", "any zone", "any disk", "any controller", or specific nodes. Can be repeated
    #[arg(long, value_name = "FAILURE")]
    must_survive: Vec<String>,
    /// Exit with 1 if stopping these nodes now would cause a new outage
    #[arg(long, value_name = "NODES", conflicts_with = "how")]
    may_restart: Option<String>,
    /// Fail the requirement if an outage lasts longer than this
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration, requires = "gate")]
    max_outage: Option<Duration>,
    /// Consider only these topics (comma-separated names or patterns)
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    only_topics: Vec<String>,
    /// File of accepted weaknesses, which do not fail --must-survive
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "must_survive")]
    baseline: Option<PathBuf>,
    /// Write the current weaknesses to the baseline file
    #[arg(long, requires = "baseline")]
    update_baseline: bool,
    /// Write the suggested fixes to this directory, as configs.sh, copy.json (which adds replicas,
    /// and can be throttled) and reassignment.json. what-if also accepts these files as input
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    fix: Option<PathBuf>,
    /// Compare with the earlier version of the cluster in these files
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, num_args = 1..)]
    before: Vec<PathBuf>,
    /// List every topic, and how each individual failure affects it
    #[arg(long)]
    all: bool,
}

impl ToleranceArgs {
    /// Whether any given option requires a fault-tolerance table.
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

struct ToleranceFiles {
    /// The destinations of `copy.json`, `reassignment.json` and `configs.sh`.
    fixes: Option<[OutputTarget; 3]>,
    html: Option<OutputTarget>,
    reports: CiReports,
    baseline: Option<OutputTarget>,
}

impl ToleranceFiles {
    fn open(
        all_args: &WhatIfArgs,
        source: &SourceCluster,
        before: Option<&SourceCluster>,
    ) -> Result<Self, OutputError> {
        let args = &all_args.tolerance;
        let mut inputs = args.before.clone();
        inputs.extend(before.iter().flat_map(|before| &before.cluster.source_files).cloned());
        // The baseline is an output if it is updated, and an input otherwise.
        let mut baseline = None;
        if args.update_baseline {
            baseline = args.baseline.as_deref();
        } else if let Some(path) = &args.baseline {
            inputs.push(path.clone());
        }

        let mut outputs = outputs(all_args, source, inputs);
        let mut fixes = None;
        if let Some(directory) = &args.fix {
            outputs.directory(directory)?;
            fixes = Some([
                outputs.file_in(directory, "copy.json", Kind::Reassignment)?,
                outputs.file_in(directory, "reassignment.json", Kind::Reassignment)?,
                outputs.file_in(directory, "configs.sh", Kind::Script)?,
            ]);
        }
        Ok(Self {
            fixes,
            reports: CiReports::open(&all_args.junit, all_args.markdown.as_deref(), &mut outputs)?,
            html: outputs.optional(all_args.html.as_deref(), Kind::Html)?,
            baseline: outputs.optional(baseline, Kind::Baseline)?,
        })
    }
}

pub fn tolerance(
    all_args: &WhatIfArgs,
    mut question: Question,
    source: &SourceCluster,
    rules: Option<&Rules>,
) -> Result<Exit, CommandError> {
    let args = &all_args.tolerance;
    if args.may_restart.is_some() {
        question.how = FailureMode::Stop;
    } else if args.is_gate() && question.acks != Acks::All {
        // Without follower lag, timing would decide whether a leader failure loses records.
        question.followers_behind.get_or_insert(what_if::FOLLOWERS_BEHIND);
    }
    let options = ToleranceOptions {
        losses: args.must_survive.iter().chain(&args.may_restart).cloned().collect(),
        topics: args.only_topics.clone(),
        longest_outage: args.max_outage,
        capacity: all_args.capacity.inputs(),
    };

    let baseline = match &args.baseline {
        Some(path) if !args.update_baseline => read_baseline(path)?,
        _ => Vec::new(),
    };
    let before =
        if args.before.is_empty() { None } else { Some(read_source(&args.before, all_args)?) };
    let files = ToleranceFiles::open(all_args, source, before.as_ref())?;

    let progress = progress::start(None, "starting");
    let on_progress = |done, all| progress.set_message(format!("{done} of {all} runs"));
    let mut analyzer = ToleranceAnalyzer::new(&question, &options, &on_progress);
    let before = before
        .map(|before| ToleranceAnalyzer::new(&question, &options, &on_progress).tolerance(&before))
        .transpose()?;
    let mut tolerance = analyzer.tolerance(source)?;
    if let Some(before) = &before {
        tolerance.add_doubts_about(before);
    }
    if !args.is_gate() || all_args.html.is_some() || all_args.markdown.is_some() {
        analyzer.add_fixes(source, &mut tolerance)?;
    }

    let page = files.html.as_ref().map(|_| analyzer.page(source, &tolerance)).transpose()?;
    let worst_cases = rules.map(|_| what_if::run_worst_cases(&question, source, &tolerance));
    progress.finish_and_clear();
    let html = files.html.as_ref().zip(page.map(Page::Table));
    let mut alerts = None;
    if let (Some(rules), Some((runs, note))) = (rules, worst_cases.transpose()?) {
        alerts = Some(test_alerts(all_args, rules, source, &runs, note)?);
    }

    let table = tolerance.markdown_document(before.as_ref());
    let exit;
    if args.is_gate() {
        let mut words = ["PASS", "FAIL", "INCONCLUSIVE"];
        if args.may_restart.is_some() {
            tolerance.subtract_existing_impact();
            tolerance.subtract_unused();
            words = ["YES", "NO", "NOT SURE"];
        }
        let mut gate = BaselineCheck::new(&tolerance, &baseline);
        if let Some(destination) = &files.baseline {
            destination.write(gate.to_baseline())?;
            // The verdict uses the updated baseline, which accepts the weaknesses just found.
            gate = BaselineCheck::new(&tolerance, &gate.new);
        }

        let mut document = gate.document(&tolerance, args.all);
        document.blocks.extend(table.blocks);
        let object = || serde_json::json!({ "gate": gate, "fault_tolerance": tolerance });
        let analysis = Analysis {
            verdict: gate.verdict,
            is_gate: true,
            render: &|style| gate.render(&tolerance, words, args.all, style),
            json: all_args.json.then(|| json::line(ObjectType::FaultToleranceGate, &object())),
            document,
            html,
        };
        exit = analysis.report(&question.command_line, alerts.as_ref(), &files.reports)?;
    } else {
        let render = |style: &Style| match &before {
            Some(before) => tolerance.render_comparison(before, style),
            None => tolerance.render(args.all, style),
        };
        let json = all_args.json.then(|| match &before {
            Some(before) => json::line(
                ObjectType::FaultToleranceComparison,
                &serde_json::json!({ "before": before, "after": tolerance }),
            ),
            None => json::line(ObjectType::FaultTolerance, &tolerance),
        });
        let verdict = tolerance.result;
        let analysis =
            Analysis { verdict, is_gate: false, render: &render, json, document: table, html };
        exit = analysis.report(&question.command_line, alerts.as_ref(), &files.reports)?;
        if let Some(fixes) = &files.fixes {
            write_fixes(fixes, &tolerance, source)?;
        }
    }
    Ok(exit)
}

fn read_baseline(path: &Path) -> Result<Vec<Weakness>, CommandError> {
    let help = Some("create the file with --update-baseline");
    let text = cluster::text::read(path).map_err(FormatError::invalid);
    text.and_then(|text| what_if::matrix::baseline::parse(&text))
        .map_err(|error| CommandError::unreadable_format(path, &error, help))
}

fn write_fixes(
    files: &[OutputTarget; 3],
    tolerance: &ToleranceMatrix,
    source: &SourceCluster,
) -> Result<(), OutputError> {
    let copy = tolerance.copy(&source.cluster);
    if copy.is_some() {
        terminal::print_to_stderr(
            "run copy.json first, with a throttle. Lift it before you run reassignment.json\n",
        );
    }
    let mut written = Vec::new();
    let texts = [copy, tolerance.reassignment(), tolerance.commands_script()];
    for (destination, text) in files.iter().zip(texts) {
        if let Some(text) = text {
            destination.write(text)?;
            if let Some(path) = destination.file() {
                written.push(path.display().to_string());
            }
        }
    }

    terminal::print_to_stderr(&match &written[..] {
        [] => "no files written: none of the fixes is a reassignment or a command\n".to_owned(),
        files => format!(
            "wrote {}. To analyse the fixed cluster, pass the fixes to what-if along with the \
             cluster files\n",
            files.join(" ")
        ),
    });
    Ok(())
}
