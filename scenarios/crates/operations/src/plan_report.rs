//! The rehearsal of an operation: steps against failures, and the runbook that follows from it.

use render::table::table;
use report::known::KnownBehaviourInfo;
use report::run::Verdict;
use report::style::{Paint, Style, format_length, group_digits};
use report::time::seconds;
use scenario::Scenario;
use serde::Serialize;

/// Moving a leader takes less than this, in µs.
pub(crate) const INTERRUPTION_MAX: u64 = 10_000_000;

/// The worst that has happened to any partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    None,
    /// Of three or more, only one was in sync, and it accepted writes.
    OneReplica,
    UnderMinIsr,
    Offline,
    LostRecords,
}

/// One run.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// Of its scenario file and its page.
    pub name: String,
    pub seed: u64,
    pub failure: String,
    pub harm: Harm,
    pub partition: String,
    /// Of a producer with acks=all, in µs.
    #[serde(serialize_with = "seconds")]
    pub longest_interruption: u64,
    pub stays_interrupted: bool,
    /// At the end.
    pub brokers_down: usize,
    /// Why it does not get to its end.
    pub stops: Option<String>,
    pub known: Vec<KnownBehaviourInfo>,
    /// The first one that no known behaviour explains.
    pub violation: Option<String>,
    #[serde(skip)]
    pub scenario: Scenario,
}

impl Outcome {
    fn is_broken(&self) -> bool {
        self.harm == Harm::LostRecords || self.violation.is_some() || !self.known.is_empty()
    }

    fn ends_well(&self) -> bool {
        !self.is_broken() && self.stops.is_none()
    }

    pub fn is_safe(&self) -> bool {
        self.ends_well() && self.harm == Harm::None && self.longest_interruption <= INTERRUPTION_MAX
    }

    /// Greater is worse.
    pub fn severity(&self) -> impl Ord + use<> {
        (
            self.is_broken(),
            self.stops.is_some(),
            self.brokers_down,
            self.harm,
            self.longest_interruption > INTERRUPTION_MAX,
        )
    }

    fn for_clients(&self) -> String {
        match self.longest_interruption {
            _ if self.harm == Harm::LostRecords => "LOSS".to_owned(),
            _ if self.stays_interrupted => "for good".to_owned(),
            0 if self.harm >= Harm::UnderMinIsr => "briefly".to_owned(),
            0 => "-".to_owned(),
            length => format_length(length),
        }
    }

    /// All that has gone wrong.
    fn summary(&self) -> String {
        let partition = &self.partition;
        let mut parts = Vec::from_iter(
            self.known.iter().map(|it| it.name.clone()).chain(self.violation.clone()),
        );
        parts.extend(match self.harm {
            Harm::None => None,
            Harm::OneReplica => Some(format!("{partition} is down to one replica")),
            Harm::UnderMinIsr => Some(format!("{partition} refuses writes")),
            Harm::Offline => Some(format!("{partition} goes offline")),
            Harm::LostRecords => Some(format!("{partition} loses acknowledged records")),
        });
        if self.stays_interrupted {
            parts.push("producers do not recover".to_owned());
        } else if self.longest_interruption > 0 {
            parts
                .push(format!("producers wait up to {}", format_length(self.longest_interruption)));
        }
        parts.extend(self.stops.clone());
        if parts.is_empty() { "producers notice nothing".to_owned() } else { parts.join("; ") }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Cell {
    pub column: &'static str,
    pub forward: Outcome,
    /// The rollback after this step, and then the loss of a leader. `None` if there is none to try.
    pub back: Option<Outcome>,
}

impl Cell {
    /// What producers notice, whether it finishes, and the way back, each with its run.
    fn lines(&self) -> Vec<(String, &Outcome)> {
        let forward = &self.forward;
        let end = if forward.is_broken() {
            "BREAKS"
        } else if forward.stops.is_some() {
            "STOPS"
        } else {
            "finishes"
        };
        let mut lines = vec![(forward.for_clients(), forward), (end.to_owned(), forward)];
        lines.extend(
            self.back
                .iter()
                .map(|it| (if it.ends_well() { "back" } else { "NO BACK" }.to_owned(), it)),
        );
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
    /// The longest time to catch up with which it was safe, and whether a longer one was tried.
    pub safe_up_to_seconds: Option<u64>,
    pub has_limit: bool,
    /// Whether that only holds if nobody has the old address of a pod in a cache.
    pub needs_fresh_names: bool,
}

impl ToolResult {
    fn describe(&self) -> String {
        let limit = match self.safe_up_to_seconds {
            None => "not even safe if brokers catch up at once".to_owned(),
            Some(time) if self.has_limit => {
                format!("safe while a broker catches up within {time} s")
            }
            Some(time) => format!("safe even with {time} s to catch up"),
        };
        let subject = if self.needs_fresh_names {
            "It is quicker than the old addresses of pods expire, at worst. Without caches of \
             names (networkaddress.cache.ttl and that of your DNS), it"
        } else {
            "It"
        };
        let safe = if self.outcome.is_safe() { "safe" } else { "NOT SAFE" };
        format!("{} is {safe}: {}. {subject} is {limit}.", self.tool, self.outcome.summary())
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Gate {
    pub rule: &'static str,
    pub command: String,
    /// A run that is worse without it.
    pub without: Option<Outcome>,
}

impl Gate {
    fn justification(&self) -> String {
        match &self.without {
            Some(run) => format!("Without it, when {}: {}.", run.failure, run.summary()),
            None => "A precaution: no run on this cluster was worse without it.".to_owned(),
        }
    }
}

/// Lines of `server.properties`.
#[derive(Clone, Debug, Serialize)]
pub struct FileChange {
    pub node: String,
    pub removed: Vec<String>,
    pub added: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct RunbookStep {
    pub title: String,
    /// The rules of its gates.
    pub gates: Vec<&'static str>,
    pub files: Vec<FileChange>,
    pub restarts: Vec<String>,
    pub command: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct OperationReport {
    /// `the rolling restart`
    pub operation: String,
    pub tool: String,
    #[serde(serialize_with = "seconds")]
    pub catch_up_time: u64,
    pub partitions: u64,
    pub played_partitions: u64,
    pub blockers: Vec<String>,
    pub undisturbed: Outcome,
    /// The title of that step.
    pub point_of_no_return: Option<String>,
    /// Empty if the undisturbed operation does not finish.
    pub rows: Vec<Row>,
    pub tools: Vec<ToolResult>,
    pub gates: Vec<Gate>,
    pub steps: Vec<RunbookStep>,
    pub way_back: Vec<RunbookStep>,
    pub notes: Vec<String>,
}

const LEGEND: &str = "Each column is a failure at the worst moment of the step: a broker or the \
    active controller for a minute, the quorum of ZooKeeper or KRaft for five, a lost disk, one \
    wrong file. A cell has the longest wait of a producer with acks=all, whether the operation \
    finishes, and whether the rollback in Kafka's documentation works from there.";

impl OperationReport {
    /// Of the undisturbed operation.
    pub fn verdict(&self) -> Verdict {
        if self.blockers.is_empty() && self.undisturbed.is_safe() {
            Verdict::Pass
        } else {
            Verdict::Fail
        }
    }

    /// Every run that the report names.
    pub fn runs(&self) -> impl Iterator<Item = &Outcome> {
        let cells = self
            .rows
            .iter()
            .flat_map(|row| &row.cells)
            .flat_map(|it| it.back.iter().chain([&it.forward]));
        let others = self
            .tools
            .iter()
            .map(|it| &it.outcome)
            .chain(self.gates.iter().flat_map(|it| &it.without));
        cells.chain(others).chain([&self.undisturbed])
    }

    /// With the number of their step. After the point of no return, no rollback has to work.
    fn troubles(&self) -> Vec<(String, &Outcome)> {
        let mut troubles = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            let is_reversible = self.point_of_no_return.as_ref() != Some(&row.step);
            for Cell { forward, back, .. } in &row.cells {
                troubles.push((format!("step {number}"), forward));
                if is_reversible {
                    troubles.extend(back.iter().map(|it| (format!("back from {number}"), it)));
                }
            }
        }
        troubles.retain(|(_, run)| !run.ends_well());
        troubles
    }

    fn headline(&self) -> String {
        let Self { operation, tool, .. } = self;
        let mut text = match self.blockers.first() {
            Some(first) => format!("Do not begin {operation}: {first}."),
            None => {
                let safe = if self.undisturbed.is_safe() { "safe" } else { "not safe" };
                format!(
                    "Undisturbed, {operation} by {tool} is {safe}: {}.",
                    self.undisturbed.summary()
                )
            }
        };
        text += &match self.catch_up_time {
            0 => " Brokers catch up at once here: give the real time with --catch-up.".to_owned(),
            time => format!(" Brokers need {} to catch up.", format_length(time)),
        };
        if let count @ 1.. = self.troubles().len() {
            text += &format!(" Runs that go wrong with a failure: {count}.");
        }
        text.extend(
            self.point_of_no_return
                .iter()
                .map(|step| format!(" The point of no return is in the step \"{step}\".")),
        );
        text
    }

    /// Titles with their items.
    fn lists(&self) -> Vec<(&'static str, Vec<String>)> {
        let troubles = self.troubles();
        let mut known: Vec<_> = troubles
            .iter()
            .flat_map(|(_, run)| &run.known)
            .chain(&self.undisturbed.known)
            .map(|it| {
                let KnownBehaviourInfo { name, source, evidence, what_happens, avoided_by, .. } =
                    it;
                format!("{name} ({source}; {evidence}): {what_happens} {avoided_by}")
            })
            .collect();
        known.sort();
        known.dedup();
        let scale = format!(
            "{} partitions stand for all {}, so a copy or a failover is quicker than it will be",
            self.played_partitions,
            group_digits(self.partitions)
        );
        let scale = (self.played_partitions < self.partitions).then_some(scale);
        let mut lists = vec![
            ("Before you begin", self.blockers.clone()),
            ("Tools", self.tools.iter().map(ToolResult::describe).collect()),
            (
                "What goes wrong",
                troubles
                    .iter()
                    .map(|(step, run)| format!("{step}, {}: {}", run.failure, run.summary()))
                    .collect(),
            ),
            ("Why", known),
            ("Notes", self.notes.iter().cloned().chain(scale).collect()),
        ];
        lists.retain(|(_, items)| !items.is_empty());
        lists
    }

    fn columns(&self) -> impl Iterator<Item = &str> {
        ["step"]
            .into_iter()
            .chain(self.rows.iter().take(1).flat_map(|row| &row.cells).map(|cell| cell.column))
    }

    pub fn to_text(&self, style: &Style) -> String {
        let verdict = match self.verdict() {
            Verdict::Pass => style.paint(Paint::Success, "PASS"),
            _ => style.paint(Paint::Failure, "FAIL"),
        };
        let line =
            |first: &str, text: &str| format!("{}\n", style.wrap_after(first, text).trim_end());
        let mut text = line(&format!("{verdict}  "), &self.headline());
        let mut rows = Vec::new();
        for (number, row) in (1..).zip(&self.rows) {
            text += &format!("{}  {number}  {}\n", if number == 1 { "\n" } else { "" }, row.step);
            for index in 0..row.cells[0].lines().len() {
                let step = if index == 0 { number.to_string() } else { String::new() };
                rows.push(
                    [step]
                        .into_iter()
                        .chain(row.cells.iter().map(|cell| cell.lines().swap_remove(index).0))
                        .collect(),
                );
            }
        }
        if !rows.is_empty() {
            text += &format!("\n{}\n{}", table(self.columns(), rows, style), line("  ", LEGEND));
        }
        let gates: Vec<_> =
            self.gates.iter().map(|it| format!("{}. {}", it.rule, it.justification())).collect();
        let gates = (!gates.is_empty()).then_some(("Gates of the runbook", gates));
        for (title, items) in self.lists().into_iter().chain(gates) {
            text += &format!("\n{}\n", style.paint(Paint::Bold, title));
            text.extend(items.iter().map(|item| line("  - ", item)));
        }
        text
    }

    /// The runbook. It links to the pages of the runs, in the same folder.
    pub fn to_markdown(&self) -> String {
        let mut text = format!("# Runbook for {}\n\n{}\n", self.operation, self.headline());
        if !self.rows.is_empty() {
            let columns: Vec<_> = self.columns().collect();
            text += &format!(
                "\n{LEGEND}\n\n| {} |\n|{}\n",
                columns.join(" | "),
                "---|".repeat(columns.len())
            );
        }
        for (number, row) in (1..).zip(&self.rows) {
            let cells = row.cells.iter().map(|cell| {
                Vec::from_iter(cell.lines().iter().map(|(words, run)| link(words, run))).join(", ")
            });
            text +=
                &format!("| {number}. {} | {} |\n", row.step, Vec::from_iter(cells).join(" | "));
        }
        for (title, items) in self.lists() {
            text += &format!("\n## {title}\n\n- {}\n", items.join("\n- "));
        }
        for (title, steps) in [("Steps", &self.steps), ("The way back", &self.way_back)] {
            text.extend(steps.first().map(|_| format!("\n## {title}\n")));
            text.extend((1..).zip(steps).map(|(number, step)| self.step_as_markdown(number, step)));
        }
        text
    }

    fn step_as_markdown(&self, number: u32, step: &RunbookStep) -> String {
        let mut text = format!("\n### {number}. {}\n", step.title);
        if self.point_of_no_return.as_ref() == Some(&step.title) {
            text += "\n**Once this step has begun, there is no way back.**\n";
        }
        for gate in self.gates.iter().filter(|gate| step.gates.contains(&gate.rule)) {
            let run = gate.without.as_ref().map(|run| link("The run", run)).unwrap_or_default();
            text += &format!(
                "\n**Gate:** {}. {} {run}\n\n```sh\n{}\n```\n",
                gate.rule,
                gate.justification(),
                gate.command
            );
        }
        for same in step
            .files
            .chunk_by(|one, next| (&one.removed, &one.added) == (&next.removed, &next.added))
        {
            let nodes: Vec<_> = same.iter().map(|file| &*file.node).collect();
            let removed = same[0].removed.iter().map(|line| format!("-{line}\n"));
            let lines: String =
                removed.chain(same[0].added.iter().map(|line| format!("+{line}\n"))).collect();
            if !lines.is_empty() {
                text +=
                    &format!("\nThe properties of {}:\n\n```diff\n{lines}```\n", nodes.join(", "));
            }
        }
        if !step.restarts.is_empty() {
            text += &format!(
                "\nRestart one at a time, the active controller last, and give each the time to \
                 stop: {}.\n",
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
