//! The report of `plan`: the result of each failure in each step, and the resulting runbook.

use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use render::table::table;
use report::known::KnownIssueInfo;
use report::run::Verdict;
use report::style::{Paint, Style, format_length, group_digits, pluralize};
use report::time::seconds;
use scenario::Scenario;
use serde::Serialize;

use crate::failure::NO_FAILURE;

/// The longest outage that counts as safe, in µs. A leadership change takes less time.
pub(crate) const OUTAGE_MAX: u64 = 10_000_000;

/// The worst impact on any partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ImpactLevel {
    None,
    /// Only one of three or more replicas was in sync, and the partition still accepted writes.
    OneReplica,
    UnderMinIsr,
    Offline,
    LostRecords,
}

/// The result of one run.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// The file stem of the run's scenario and HTML report.
    pub name: String,
    pub seed: u64,
    pub failure: String,
    pub impact: ImpactLevel,
    pub partition: String,
    /// The longest outage of a producer with acks=all, in µs.
    #[serde(serialize_with = "seconds")]
    pub longest_outage: u64,
    pub stays_unavailable: bool,
    /// The number of brokers that are not serving at the end of the run.
    pub brokers_down: usize,
    /// Why the operation did not finish; `None` if it did.
    pub stops: Option<String>,
    pub known: Vec<KnownIssueInfo>,
    /// The first violation that no known issue explains.
    pub violation: Option<String>,
    #[serde(skip)]
    pub scenario: Scenario,
}

impl Outcome {
    fn is_broken(&self) -> bool {
        self.impact == ImpactLevel::LostRecords
            || self.violation.is_some()
            || !self.known.is_empty()
    }

    fn ends_well(&self) -> bool {
        !self.is_broken() && self.stops.is_none()
    }

    pub fn is_safe(&self) -> bool {
        self.ends_well() && self.impact == ImpactLevel::None && self.longest_outage <= OUTAGE_MAX
    }

    /// A sort key in which greater is worse.
    pub fn severity(&self) -> impl Ord + use<> {
        (
            self.is_broken(),
            self.stops.is_some(),
            self.brokers_down,
            self.impact,
            self.longest_outage > OUTAGE_MAX,
        )
    }

    fn for_clients(&self) -> String {
        match self.longest_outage {
            _ if self.impact == ImpactLevel::LostRecords => "DATA LOSS".to_owned(),
            _ if self.stays_unavailable => "permanent".to_owned(),
            0 if self.impact >= ImpactLevel::UnderMinIsr => "brief".to_owned(),
            0 => "-".to_owned(),
            length => format_length(length),
        }
    }

    /// The affected topic or partition. The scaled-down cluster replaces an internal topic with a
    /// stand-in that has no leading underscores; this returns the real name.
    fn affected(&self) -> String {
        for internal in [CONSUMER_OFFSETS, TRANSACTION_STATE] {
            let stand_in = internal.trim_start_matches('_');
            if self.partition == stand_in {
                return internal.to_owned();
            }
            if self.partition.rsplit_once('-').is_some_and(|(topic, _)| topic == stand_in) {
                return format!("a partition of {internal}");
            }
        }
        self.partition.clone()
    }

    /// Lists all of the run's problems on one line.
    fn summary(&self) -> String {
        let partition = self.affected();
        let known = self.known.iter().map(|issue| format!("known issue `{}` occurs", issue.name));
        let mut parts = Vec::from_iter(known.chain(self.violation.clone()));
        parts.extend(match self.impact {
            ImpactLevel::None => None,
            ImpactLevel::OneReplica => Some(format!("{partition} is down to one in-sync replica")),
            ImpactLevel::UnderMinIsr => Some(format!("{partition} rejects writes")),
            ImpactLevel::Offline => Some(format!("{partition} goes offline")),
            ImpactLevel::LostRecords => Some(format!("{partition} loses acknowledged records")),
        });
        if self.stays_unavailable {
            parts.push("producers do not recover".to_owned());
        } else if self.longest_outage > 0 {
            parts.push(format!("producers wait up to {}", format_length(self.longest_outage)));
        }
        parts.extend(self.stops.clone());
        if parts.is_empty() { "no impact on producers".to_owned() } else { parts.join("; ") }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Cell {
    pub column: &'static str,
    pub forward: Outcome,
    /// The run that rolls back after this step and then kills a leader. `None` if there is no
    /// rollback.
    pub rollback: Option<Outcome>,
}

impl Cell {
    /// The outage, the result and, if one was tried, the rollback. Each entry has a label, a value
    /// and the run that produced the value.
    fn lines(&self) -> Vec<(&'static str, String, &Outcome)> {
        let forward = &self.forward;
        let result = if forward.is_broken() {
            "VIOLATION"
        } else if forward.stops.is_some() {
            "STALLS"
        } else {
            "done"
        };
        let mut lines = vec![
            ("outage", forward.for_clients(), forward),
            ("result", result.to_owned(), forward),
        ];
        if let Some(rollback) = &self.rollback {
            let result = if rollback.ends_well() { "ok" } else { "FAILS" };
            lines.push(("rollback", result.to_owned(), rollback));
        }
        lines
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Row {
    pub step: String,
    pub cells: Vec<Cell>,
}

#[derive(Clone, Debug, Serialize)]
pub struct ToolResult {
    pub tool: String,
    pub outcome: Outcome,
    /// The longest tested catch-up time for which the tool was safe. `has_limit` is true if a
    /// longer time was unsafe.
    pub safe_up_to_seconds: Option<u64>,
    pub has_limit: bool,
    /// Whether the limit holds only if no DNS cache keeps the old address of a pod.
    pub needs_fresh_names: bool,
}

impl ToolResult {
    fn describe(&self) -> String {
        let limit = match self.safe_up_to_seconds {
            None => "unsafe even if brokers catch up immediately".to_owned(),
            Some(time) if self.has_limit => {
                format!("safe for catch-up times of up to {time} s")
            }
            Some(time) => format!("safe for every catch-up time tested (up to {time} s)"),
        };
        let subject = if self.needs_fresh_names {
            "In the worst case, the rolling restart outpaces the DNS TTL of the old pod \
             addresses. With DNS caching disabled (networkaddress.cache.ttl and your DNS \
             server's cache), this method"
        } else {
            "This method"
        };
        let safe = if self.outcome.is_safe() { "safe" } else { "NOT SAFE" };
        format!(
            "The restart method `{}` is {safe}: {}. {subject} is {limit}.",
            self.tool,
            self.outcome.summary()
        )
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Gate {
    pub rule: &'static str,
    pub command: String,
    /// A run that is worse without the gate.
    pub without: Option<Outcome>,
}

impl Gate {
    fn justification(&self) -> String {
        match &self.without {
            Some(run) if run.failure == NO_FAILURE => {
                format!("Result of skipping this gate, even without a failure: {}.", run.summary())
            }
            Some(run) => {
                format!("Result of skipping this gate when {}: {}.", run.failure, run.summary())
            }
            None => {
                "This gate is a precaution: skipping it made no simulated run worse.".to_owned()
            }
        }
    }
}

/// The lines removed from and added to a node's `server.properties`.
#[derive(Clone, Debug, Serialize)]
pub struct FileChange {
    pub node: String,
    pub removed: Vec<String>,
    pub added: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct RunbookStep {
    pub title: String,
    /// The rules of the gates that guard this step.
    pub gates: Vec<&'static str>,
    pub files: Vec<FileChange>,
    pub restarts: Vec<String>,
    pub command: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct OperationReport {
    /// A description of the operation, such as `the rolling restart`.
    pub operation: String,
    pub tool: String,
    #[serde(serialize_with = "seconds")]
    pub catch_up_time: u64,
    pub partitions: u64,
    pub simulated_partitions: u64,
    pub blockers: Vec<String>,
    pub fault_free: Outcome,
    /// The title of the first step that cannot be rolled back.
    pub point_of_no_return: Option<String>,
    /// One row per step. Empty if the fault-free operation does not finish.
    pub rows: Vec<Row>,
    pub tools: Vec<ToolResult>,
    pub gates: Vec<Gate>,
    pub steps: Vec<RunbookStep>,
    pub rollback_steps: Vec<RunbookStep>,
    pub notes: Vec<String>,
}

const LEGEND_INTRODUCTION: &str = "Each column injects one failure at the worst moment of a step.";

/// The failure that each column of the table injects.
const COLUMN_LEGEND: [(&str, &str); 7] = [
    ("none", "no failure"),
    ("broker", "a broker is down for 1 minute"),
    ("controller", "the active controller is down for 1 minute"),
    ("zookeeper", "ZooKeeper loses its quorum for 5 minutes"),
    ("quorum", "the KRaft controllers lose their quorum for 5 minutes"),
    ("disk", "a broker loses its disk"),
    ("bad-config", "one node has an incorrect configuration file"),
];

/// The meaning of each line in a cell of the results table.
const METRIC_LEGEND: [(&str, &str); 3] = [
    ("outage", "the longest wait of a producer with acks=all (- means no outage)"),
    ("result", "done, STALLS (the operation does not finish) or VIOLATION (a guarantee is broken)"),
    ("rollback", "whether the rollback in the Kafka documentation works after this step"),
];

impl OperationReport {
    /// The verdict, which depends only on the blockers and the fault-free run.
    pub fn verdict(&self) -> Verdict {
        if self.blockers.is_empty() && self.fault_free.is_safe() {
            Verdict::Pass
        } else {
            Verdict::Fail
        }
    }

    /// Every run that the report refers to.
    pub fn runs(&self) -> impl Iterator<Item = &Outcome> {
        let cells = self
            .rows
            .iter()
            .flat_map(|row| &row.cells)
            .flat_map(|cell| cell.rollback.iter().chain([&cell.forward]));
        let others = self
            .tools
            .iter()
            .map(|tool| &tool.outcome)
            .chain(self.gates.iter().flat_map(|gate| &gate.without));
        cells.chain(others).chain([&self.fault_free])
    }

    /// The runs that stall or violate a guarantee, each labelled with its step. Rollbacks after the
    /// point of no return are not expected to work.
    fn problems(&self) -> Vec<(String, &Outcome)> {
        let mut problems = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            let is_reversible = self.point_of_no_return.as_ref() != Some(&row.step);
            for Cell { forward, rollback, .. } in &row.cells {
                problems.push((format!("step {number}"), forward));
                if is_reversible {
                    problems.extend(
                        rollback.iter().map(|run| (format!("rollback after step {number}"), run)),
                    );
                }
            }
        }
        problems.retain(|(_, run)| !run.ends_well());
        problems
    }

    fn headline(&self) -> String {
        let operation = &self.operation;
        let mut text = match self.blockers.first() {
            Some(first) => format!("do not start {operation}: {first}."),
            None if self.fault_free.is_safe() => format!("{operation} is safe if nothing fails."),
            None => format!("{operation} is not safe, even if nothing fails."),
        };
        text[..1].make_ascii_uppercase();
        text
    }

    /// The labelled lines below the headline.
    fn overview(&self) -> Vec<(&'static str, String)> {
        let catch_up = match self.catch_up_time {
            0 => "0 s (assumed); pass your brokers' real catch-up time with --catch-up".to_owned(),
            time => format!("{} per broker", format_length(time)),
        };
        let mut lines = vec![
            ("tool", self.tool.clone()),
            ("catch-up time", catch_up),
            ("fault-free run", self.fault_free.summary()),
        ];
        if let count @ 1.. = self.problems().len() {
            let runs = pluralize(count as u64, "run", "runs");
            lines.push(("problems", format!("in {runs} with an injected failure or a rollback")));
        }
        if let Some(step) = &self.point_of_no_return {
            lines.push(("irreversible", format!("once the step \"{step}\" has started")));
        }
        lines
    }

    /// Explains the columns and the cells of the table, as labelled lines.
    fn legend(&self) -> Vec<(&'static str, &'static str)> {
        let mut legend = Vec::from(COLUMN_LEGEND);
        legend.retain(|(name, _)| self.columns().any(|column| column == *name));
        let has_rollback =
            self.rows.iter().flat_map(|row| &row.cells).any(|cell| cell.rollback.is_some());
        legend.extend(
            METRIC_LEGEND.into_iter().filter(|(name, _)| has_rollback || *name != "rollback"),
        );
        legend
    }

    /// The non-empty sections of the report, each with its title and items.
    fn lists(&self) -> Vec<(&'static str, Vec<String>)> {
        let problems = self.problems();
        let mut known: Vec<_> = problems
            .iter()
            .flat_map(|(_, run)| &run.known)
            .chain(&self.fault_free.known)
            .map(|issue| {
                let KnownIssueInfo { name, source, evidence, what_happens, workaround, .. } = issue;
                format!("{name} ({source}; {evidence}): {what_happens} {workaround}")
            })
            .collect();
        known.sort();
        known.dedup();
        let scale = format!(
            "the simulation uses only {} of the {} partitions, so real metadata copies and \
             failovers take longer",
            self.simulated_partitions,
            group_digits(self.partitions)
        );
        let scale = (self.simulated_partitions < self.partitions).then_some(scale);
        let mut lists = vec![
            ("Blockers (fix these first)", self.blockers.clone()),
            ("Restart tools", self.tools.iter().map(ToolResult::describe).collect()),
            (
                "Problems",
                problems
                    .iter()
                    .map(|(step, run)| match &*run.failure {
                        NO_FAILURE => format!("{step}, even without a failure: {}", run.summary()),
                        failure => format!("{step}, if {failure}: {}", run.summary()),
                    })
                    .collect(),
            ),
            ("Known issues", known),
            ("Notes", self.notes.iter().cloned().chain(scale).collect()),
        ];
        lists.retain(|(_, items)| !items.is_empty());
        lists
    }

    /// The names of the failure columns.
    fn columns(&self) -> impl Iterator<Item = &str> {
        self.rows.iter().take(1).flat_map(|row| &row.cells).map(|cell| cell.column)
    }

    pub fn to_text(&self, style: &Style) -> String {
        let verdict = match self.verdict() {
            Verdict::Pass => style.paint(Paint::Success, "PASS"),
            _ => style.paint(Paint::Failure, "FAIL"),
        };
        let line =
            |first: &str, text: &str| format!("{}\n", style.wrap_after(first, text).trim_end());
        let mut text = line(&format!("{verdict}  "), &self.headline());
        for (label, value) in self.overview() {
            text += &line(&format!("  {label:14}  "), &value);
        }
        if !self.rows.is_empty() {
            text += &format!("\n{}\n", style.paint(Paint::Bold, "Steps"));
        }
        let mut rows: Vec<Vec<String>> = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            text += &format!("  {number}  {}\n", row.step);
            for (index, (label, ..)) in row.cells[0].lines().into_iter().enumerate() {
                let step = if index == 0 { number.to_string() } else { String::new() };
                let values = row.cells.iter().map(|cell| cell.lines().swap_remove(index).1);
                rows.push([step, label.to_owned()].into_iter().chain(values).collect());
            }
        }
        if !rows.is_empty() {
            let headings = ["step", "metric"].into_iter().chain(self.columns());
            text += &format!("\n{}\n", table(headings, rows, style));
            text += &line("  ", LEGEND_INTRODUCTION);
            for (label, meaning) in self.legend() {
                text += &line(&format!("  {label:10}  "), meaning);
            }
        }
        let gates: Vec<_> = self
            .gates
            .iter()
            .map(|gate| format!("{}. {}", gate.rule, gate.justification()))
            .collect();
        let gates = (!gates.is_empty()).then_some(("Runbook gates", gates));
        for (title, items) in self.lists().into_iter().chain(gates) {
            text += &format!("\n{}\n", style.paint(Paint::Bold, title));
            text.extend(items.iter().map(|item| line("  - ", item)));
        }
        text
    }

    /// Renders the runbook. It links to the runs' HTML reports in the same directory.
    pub fn to_markdown(&self) -> String {
        let mut text = format!("# Runbook for {}\n\n{}\n\n", self.operation, self.headline());
        for (label, value) in self.overview() {
            text += &format!("- {label}: {value}\n");
        }
        if !self.rows.is_empty() {
            text += &format!("\n## Simulation results\n\n{LEGEND_INTRODUCTION}\n\n");
            for (label, meaning) in self.legend() {
                text += &format!("- `{label}`: {meaning}\n");
            }
            let columns: Vec<_> = self.columns().collect();
            text += &format!(
                "\n| step | {} |\n|---|{}\n",
                columns.join(" | "),
                "---|".repeat(columns.len())
            );
        }
        for (number, row) in (1..).zip(&self.rows) {
            let cells = row.cells.iter().map(|cell| {
                let lines = cell.lines().into_iter();
                let links =
                    lines.map(|(label, value, run)| format!("{label}: {}", link(&value, run)));
                Vec::from_iter(links).join("<br>")
            });
            text +=
                &format!("| {number}. {} | {} |\n", row.step, Vec::from_iter(cells).join(" | "));
        }
        for (title, items) in self.lists() {
            text += &format!("\n## {title}\n\n- {}\n", items.join("\n- "));
        }
        for (title, steps) in [("Steps", &self.steps), ("Rollback", &self.rollback_steps)] {
            text.extend(steps.first().map(|_| format!("\n## {title}\n")));
            text.extend((1..).zip(steps).map(|(number, step)| self.step_as_markdown(number, step)));
        }
        text
    }

    fn step_as_markdown(&self, number: u32, step: &RunbookStep) -> String {
        let mut text = format!("\n### {number}. {}\n", step.title);
        if self.point_of_no_return.as_ref() == Some(&step.title) {
            text += "\n**You cannot roll back once this step has started.**\n";
        }
        for gate in self.gates.iter().filter(|gate| step.gates.contains(&gate.rule)) {
            let run = gate.without.as_ref().map(|run| link("See the run", run)).unwrap_or_default();
            text += &format!(
                "\n**Gate:** {}. {} {run}\n\n```sh\n{}\n```\n",
                gate.rule,
                gate.justification(),
                gate.command
            );
        }
        for same in step
            .files
            .chunk_by(|file, next| (&file.removed, &file.added) == (&next.removed, &next.added))
        {
            let nodes: Vec<_> = same.iter().map(|file| &*file.node).collect();
            let removed = same[0].removed.iter().map(|line| format!("-{line}\n"));
            let lines: String =
                removed.chain(same[0].added.iter().map(|line| format!("+{line}\n"))).collect();
            if !lines.is_empty() {
                text += &format!(
                    "\nChange the configuration of {}:\n\n```diff\n{lines}```\n",
                    nodes.join(", ")
                );
            }
        }
        if !step.restarts.is_empty() {
            text += &format!(
                "\nRestart these nodes one at a time, the active controller last, and allow each \
                 to shut down cleanly: {}.\n",
                step.restarts.join(", ")
            );
        }
        text.extend(step.command.iter().map(|command| format!("\n```sh\n{command}\n```\n")));
        text
    }
}

fn link(words: &str, run: &Outcome) -> String {
    format!("[{words}]({}.html \"seed {}\")", run.name, run.seed)
}
