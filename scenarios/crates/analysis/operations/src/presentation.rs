//! Presents a plan: in the terminal, and as a document that adds the runbook and links to the runs.

use render::document::{Block, Document, Table, Text};
use report::known::KnownIssueInfo;
use report::style::{Paint, Style, first_names, format_length, pluralize};
use what_if::matrix::{StopImpact, alternatives};

use crate::outcome::TrialOutcome;
use crate::plan_report::{Cell, GateEvidence, OperationReport, ToolResult};
use crate::runbook::{COPY_FILE, Instruction, REASSIGNMENT_FILE, SETUP_FILE};

/// The terminal lists this many items of a section, and counts the rest.
const LISTED_MAX: usize = 12;

const LEGEND_INTRODUCTION: &str =
    "Each column injects one failure into a step, at the worst of the moments tried.";

/// The failure that each column of the table injects, and then the meaning of each line in a cell.
const LEGEND: [(&str, &str); 10] = [
    ("none", "no failure"),
    ("broker", "a broker is down for 1 minute, or until the operation restarts it"),
    ("controller", "the active controller is down for 1 minute, or until it is restarted"),
    ("zookeeper", "ZooKeeper loses its quorum for 5 minutes"),
    ("quorum", "the KRaft controllers lose their quorum for 5 minutes"),
    ("disk", "a broker loses its disk"),
    ("bad-config", "one node has an incorrect configuration file"),
    ("outage", "the longest wait of a producer with acks=all (- means no outage)"),
    ("result", "done, STALLS (the operation does not finish) or VIOLATION (a guarantee is broken)"),
    ("rollback", "whether the rollback in the Kafka documentation works after this step"),
];

/// Where a plan is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum View {
    /// Without the runbook, and with long lists cut short.
    Terminal,
    /// Beside the reports of the runs, which it links to.
    Saved,
    /// A page by itself, which includes the runbook's files.
    Standalone,
}

impl View {
    fn linked(self, words: impl AsRef<str>, run: &TrialOutcome) -> Text {
        let text = Text::prose(words);
        if self == Self::Saved { text.linked(format!("{}.html", run.name)) } else { text }
    }

    fn section(self, document: &mut Document, title: &str, mut items: Vec<Text>) {
        if self == Self::Terminal && items.len() > LISTED_MAX {
            let more = items.drain(LISTED_MAX..).count();
            items.push(format!("and {more} more; `--html` and `--save` list them all").into());
        }
        document.section(title, items);
    }
}

impl Cell {
    /// The outage, the result and, if one was tried, the rollback.
    fn lines(&self, view: View) -> Vec<Text> {
        let line = |value: &str, is_problem, run| {
            view.linked(value, run).painted(if is_problem { Paint::Failure } else { Paint::Plain })
        };
        let forward = &self.forward;
        let result = if forward.is_broken() {
            "VIOLATION"
        } else if forward.stops.is_some() {
            "STALLS"
        } else {
            "done"
        };

        let mut lines = vec![
            line(&forward.for_clients(), forward.loses_records(), forward),
            line(result, !forward.ends_well(), forward),
        ];
        if let Some(run) = &self.rollback {
            lines.push(line(if run.ends_well() { "ok" } else { "FAILS" }, !run.ends_well(), run));
        }
        lines
    }
}

impl ToolResult {
    /// Describes how the result depends on the catch-up time. With `has_impacts`, no catch-up time
    /// makes the operation safe.
    fn conditions(&self, has_impacts: bool) -> Option<String> {
        if has_impacts {
            return None;
        }
        let seconds = self.safe_up_to_seconds?;
        Some(if self.depends_on_catch_up {
            format!("safe if brokers catch up within {seconds} s")
        } else {
            format!("safe for every catch-up time tested (up to {seconds} s)")
        })
    }

    /// With `has_impacts`, stopping a node causes an outage with any tool.
    fn describe(&self, has_impacts: bool, view: View) -> Text {
        let safe = match (self.outcome.is_safe(), has_impacts) {
            (false, _) => "NOT SAFE",
            (true, true) => "NOT SAFE, but only because of the outages above",
            (true, false) => "safe",
        };
        let conditions =
            self.conditions(has_impacts).map(|text| format!(" ({text})")).unwrap_or_default();
        let words =
            format!("`{}`: {safe}: {}{conditions}", self.tool.name(), self.outcome.summary());
        view.linked(words, &self.outcome)
    }
}

impl GateEvidence {
    fn describe(&self, view: View) -> Text {
        let gate = format!("Gate: {}.", self.rule);
        let Some(run) = &self.without else {
            let reason = "This gate is a precaution: skipping it made no simulated run worse.";
            return Text::prose(format!("{gate} {reason}"));
        };
        let when = if run.is_fault_free {
            ", even without a failure".to_owned()
        } else {
            format!(" when {}", run.failure)
        };
        view.linked(format!("{gate} Result of skipping this gate{when}: {}.", run.summary()), run)
    }
}

fn describe_problem(step: &str, run: &TrialOutcome) -> String {
    if run.is_fault_free {
        format!("{step}, even without a failure: {}", run.summary())
    } else {
        format!("{step}, if {}: {}", run.failure, run.summary())
    }
}

fn plain(items: impl IntoIterator<Item = impl ToString>) -> Vec<Text> {
    items.into_iter().map(|item| Text::prose(item.to_string())).collect()
}

fn describe_impact(found: &StopImpact) -> String {
    let nodes = first_names(&found.nodes, 3);
    let nodes = if found.nodes.len() > 1 { format!("any one of {nodes}") } else { nodes };
    format!("{} (caused by {nodes})", found.description)
}

fn describe_issue(issue: &KnownIssueInfo) -> String {
    let KnownIssueInfo { name, source, evidence, what_happens, workaround, .. } = issue;
    format!("{name} ({source}; {evidence}): {what_happens} {workaround}")
}

fn instruction_block(instruction: &Instruction) -> Block {
    match instruction {
        Instruction::Text(words) => Block::Paragraph(Text::prose(words)),
        Instruction::Gate(rule) => Block::Paragraph(Text::prose(format!("Gate: {rule}."))),
        Instruction::Shell(commands) => Block::Code("sh", commands.clone()),
        Instruction::Diff(lines) => Block::Code("diff", lines.clone()),
    }
}

impl OperationReport {
    /// The worst of the impacts that the states show, in a few words.
    fn worst_impact(&self) -> Option<String> {
        let impacts = &self.states.impacts;
        if impacts.is_empty() {
            return None;
        }

        let mut lost = Vec::new();
        for found in impacts {
            lost.extend(found.impact.lose_records.iter().map(|number| match number {
                Some(number) => format!("{}-{number}", found.impact.subject),
                None => found.title.clone(),
            }));
        }
        if !lost.is_empty() {
            let is_certain = impacts.iter().all(|found| !found.impact.lose_records.contains(&None));
            let verb = if is_certain { "loses" } else { "can lose" };
            return Some(format!("{verb} the data of {}", first_names(&lost, 3)));
        }

        let titles: Vec<&str> = impacts.iter().map(|found| &*found.title).collect();
        Some(format!("causes an outage for {}", first_names(&titles, 3)))
    }

    fn headline(&self) -> String {
        let Self { operation, findings, .. } = self;
        let mut text = if let Some(blocker) = findings.blockers.first() {
            format!("do not start {operation}: {blocker}.")
        } else if let Some(deleted) = findings.data_loss.first() {
            format!("{operation} destroys data: {deleted}.")
        } else if let Some(impact) = self.worst_impact() {
            format!("{operation} {impact}, even if nothing fails.")
        } else if !self.fault_free().is_safe() {
            format!(
                "{operation} is not safe with `{}`, even if nothing fails.",
                self.tools[0].tool.name()
            )
        } else if let Some(problem) = self.capacity.first_problem() {
            format!("{operation} exceeds the cluster's capacity: {problem}.")
        } else if let Some(lost) = self.states.lost_tolerance.first() {
            format!("after {operation}, {}.", lost.description)
        } else if let Some(reason) = findings.inconclusive.first() {
            format!("no problem was found with {operation}, but {reason}.")
        } else {
            format!("{operation} is safe if nothing fails.")
        };

        text[..1].make_ascii_uppercase();
        text
    }

    /// The labelled lines below the headline.
    fn overview(&self, view: View) -> Vec<(&'static str, Text)> {
        let result = &self.tools[0];
        let tool = format!("{} ({})", result.tool.name(), result.tool.description());
        let fixes = self.states.fixes.iter().map(|fix| ("fix first", Text::prose(&fix.change)));
        let mut lines = Vec::from_iter(fixes);
        lines.extend([
            ("cluster", Text::from(&self.cluster)),
            ("tool", Text::prose(tool)),
            ("fault-free run", view.linked(result.outcome.summary(), &result.outcome)),
        ]);

        let given = self.catch_up_ms.map(|ms| format!("{} per broker", format_length(ms * 1_000)));
        let conditions = result.conditions(!self.states.impacts.is_empty());
        let catch_up: Vec<String> = given.into_iter().chain(conditions).collect();
        if !catch_up.is_empty() {
            lines.push(("catch-up time", catch_up.join("; ").into()));
        }
        if let Some(stale) = &result.with_stale_dns {
            lines.push(("with stale DNS", view.linked(stale.summary(), stale)));
        }

        if let ms @ 1.. = self.states.longest_outage_ms {
            let pause = format_length(ms * 1_000);
            let text = format!("up to {pause} per node, for any client that recovers by itself");
            lines.push(("pauses", text.into()));
        }

        match self.states.survives_afterwards.as_deref() {
            None => {}
            Some([]) => {
                lines.push(("afterwards", "any type of failure can cause an outage".into()))
            }
            Some(failures) => {
                let text = format!(
                    "survives the loss of {}",
                    alternatives(&Vec::from_iter(failures.iter().map(String::as_str)))
                );
                lines.push(("afterwards", text.into()));
            }
        }

        if let Some(run) = &self.rollback {
            let result = if run.ends_well() { "works" } else { "FAILS" };
            lines.push(("rollback", view.linked(format!("{result} if {}", run.failure), run)));
        }
        if let count @ 1.. = self.problems().len() {
            let runs = pluralize(count as u64, "run", "runs");
            let text = format!("in {runs} with an injected failure or a rollback");
            lines.push(("problems", text.into()));
        }
        if let Some(step) = self.point_of_no_return() {
            lines.push(("irreversible", format!("once the step \"{step}\" has started").into()));
        }
        lines
    }

    /// The runs that stall or violate a guarantee, each labelled with its step. Rollbacks after the
    /// point of no return are not expected to work.
    fn problems(&self) -> Vec<(String, &TrialOutcome)> {
        let mut problems = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            let is_reversible = self.point_of_no_return() != Some(&row.step);
            for Cell { forward, rollback, .. } in &row.cells {
                problems.push((format!("step {number}"), forward));
                if is_reversible && let Some(run) = rollback {
                    problems.push((format!("rollback after step {number}"), run));
                }
            }
        }
        problems.extend(self.rollback.iter().map(|run| ("rollback".to_owned(), run)));
        problems.retain(|(_, run)| !run.ends_well());
        problems
    }

    /// Adds the sections that explain the verdict.
    fn add_findings(&self, document: &mut Document, view: View) {
        let findings = &self.findings;
        let lost = self.states.lost_tolerance.iter().map(|lost| &lost.description);
        let capacity = self.capacity.items().map(|(text, is_exceeded)| {
            if is_exceeded { format!("EXCEEDED: {text}") } else { text.to_owned() }
        });
        let has_impacts = !self.states.impacts.is_empty();
        let mut others =
            Vec::from_iter(self.tools[1..].iter().map(|tool| tool.describe(has_impacts, view)));
        if self.runbook.tool.model() != self.tools[0].tool.model() {
            others.push(Text::prose(format!("the runbook uses `{}`", self.runbook.tool.name())));
        }

        for (title, items) in [
            ("Blockers (fix these first)", plain(&findings.blockers)),
            ("Data that the change deletes", plain(&findings.data_loss)),
            ("While a node is down", plain(self.states.impacts.iter().map(describe_impact))),
            ("Lost fault tolerance", plain(lost)),
            ("Capacity (calculated, not simulated)", plain(capacity)),
            ("Not verified", plain(&findings.inconclusive)),
            ("Remarks", plain(&findings.remarks)),
            ("Other tools", others),
        ] {
            view.section(document, title, items);
        }
    }

    /// Adds the sections that follow the table of failures.
    fn add_details(&self, document: &mut Document, view: View) {
        let problems = self.problems();
        let runs = problems.iter().map(|(_, run)| *run).chain([self.fault_free()]);
        let mut known: Vec<String> = runs.flat_map(|run| &run.known).map(describe_issue).collect();
        known.sort();
        known.dedup();

        let problems =
            problems.iter().map(|(step, run)| view.linked(describe_problem(step, run), run));
        view.section(document, "Problems", problems.collect());
        view.section(document, "Known issues", plain(known));
        view.section(document, "Notes", plain(&self.findings.notes));
    }

    fn add_runbook(&self, document: &mut Document) {
        let runbook = &self.runbook;
        document.heading("Preparation");
        document.blocks.extend(runbook.preparation.iter().map(instruction_block));
        for (title, steps) in [("Steps", &runbook.steps), ("Rollback", &runbook.rollback_steps)] {
            if !steps.is_empty() {
                document.heading(title);
            }
            for (number, step) in (1..).zip(steps) {
                document.push(Block::Step(number, Text::prose(&step.title)));
                if step.is_irreversible {
                    let warning = Text::from("You cannot roll back once this step has started.");
                    document.paragraph(warning.painted(Paint::Failure));
                }
                document.blocks.extend(step.instructions.iter().map(instruction_block));
            }
        }
    }

    /// Adds the results of the injected failures.
    fn add_failures(&self, document: &mut Document, view: View) {
        let Some(first) = self.rows.first() else { return };
        document.heading("If something fails during a step");
        let mut rows = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            let mut step = format!("{number}. {}", row.step);
            // A terminal has no room for the titles inside the table.
            if view == View::Terminal {
                document.push(Block::Detail(step.into()));
                step = number.to_string();
            }
            let cells = Vec::from_iter(row.cells.iter().map(|cell| cell.lines(view)));
            let metrics = plain(&["outage", "result", "rollback"][..cells[0].len()]);
            rows.push([vec![plain([step]), metrics], cells].concat());
        }

        let failures = first.cells.iter().map(|cell| cell.column);
        let columns = plain(["step", "metric"].into_iter().chain(failures));
        document.push(Block::Table(Table { columns, rows, is_ruled: true }));
        document.push(Block::Gap);
        document.push(Block::Detail(LEGEND_INTRODUCTION.into()));
        document.facts(LEGEND.map(|(label, meaning)| (label, meaning.into())));
    }

    fn title(&self) -> String {
        format!("Plan for {}", self.operation)
    }

    fn document(&self, view: View) -> Document {
        let mut document = Document::default();
        let (subject, headline) = (Text::prose(self.title()), Text::prose(self.headline()));
        document.push(Block::Verdict { verdict: self.verdict(), subject, headline });
        document.facts(self.overview(view));
        self.add_findings(&mut document, view);
        if view != View::Terminal {
            self.add_runbook(&mut document);
        }
        self.add_failures(&mut document, view);
        if view != View::Terminal {
            let gates = self.gates.iter().map(|gate| gate.describe(view));
            document.section("Why the gates are needed", gates);
        }
        self.add_details(&mut document, view);

        for (name, text) in [
            (SETUP_FILE, &self.runbook.setup_script),
            (COPY_FILE, &self.runbook.copy),
            (REASSIGNMENT_FILE, &self.runbook.reassignment),
        ] {
            if view == View::Standalone
                && let Some(text) = text
            {
                document.heading(name);
                document.push(Block::Code("", text.clone()));
            }
        }
        document
    }

    pub fn to_text(&self, style: &Style) -> String {
        self.document(View::Terminal).to_text(style)
    }

    /// Renders the plan and its runbook. It links to the runs' reports in the same directory.
    pub fn to_markdown(&self) -> String {
        self.document(View::Saved).to_markdown()
    }

    /// Renders the plan and its runbook as a web page. With `is_saved`, the page links to the runs'
    /// reports in the same directory. Otherwise it includes the runbook's files.
    pub fn to_html(&self, is_saved: bool) -> String {
        self.document(if is_saved { View::Saved } else { View::Standalone }).to_page(&self.title())
    }
}
