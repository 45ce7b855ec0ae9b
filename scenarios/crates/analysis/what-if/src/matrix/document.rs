//! The report of a fault-tolerance analysis, as one document for the terminal, Markdown and HTML.

use render::document::{Block, Cell, Document, Table, Text};
use report::style::{Style, first_names};

use super::label::Label;
use super::verdict::{cell_text, seconds};
use super::{
    Column, LossOutcome, MatrixRow, Prominence, SubjectImpact, SubjectKind, ToleranceMatrix,
};

pub const TITLE: &str = "Fault-tolerance analysis";
const UNKNOWN_SETTING: &str = "a setting is unknown or not modelled; see the notes.";
pub(super) const USE_ALL: &str = " (use --all to list them)";
/// The maximum number of affected topics to list per failure, unless `--all` is given.
const LISTED_IMPACTS_MAX: usize = 15;
/// The terminal truncates longer row labels.
const LABEL_WIDTH_MAX: usize = 30;
/// The part of a truncated row label that shows a name. The rest is left for `… and 24 more`.
const TRUNCATED_NAME_WIDTH: usize = LABEL_WIDTH_MAX - 16;

/// Where the report is shown.
#[derive(Clone, Copy)]
pub(super) enum View<'v> {
    /// With `shows_all`, the report also names every topic and the impact of each single failure.
    Terminal {
        shows_all: bool,
        width: usize,
    },
    Markdown {
        before: Option<&'v ToleranceMatrix>,
    },
    Page,
}

/// An empty document, in which all labels of `what-if` have the same width.
pub(crate) fn new_document() -> Document {
    Document { blocks: Vec::new(), label_width: "not simulated".len() }
}

pub(super) fn facts(lines: impl IntoIterator<Item = (Label, String)>) -> Block {
    let facts = lines.into_iter().map(|(label, text)| {
        let text = if label.has_code() { Text::prose(text) } else { text.into() };
        (Text::from(label.text()).painted(label.paint()), text)
    });
    Block::Facts(facts.collect())
}

impl ToleranceMatrix {
    /// The indices of the columns to show.
    pub(super) fn shown_columns(&self, shows_all: bool) -> Vec<usize> {
        let mut shown = Vec::new();
        // The current state is of interest only if something is already unavailable.
        if !self.broken().is_empty() {
            shown.push(0);
        }
        for (index, column) in self.columns.iter().enumerate().skip(1) {
            if shows_all || column.class.prominence != Prominence::Detail {
                shown.push(index);
            }
        }
        shown
    }

    /// The cells of a row: its name, its operations, and their results in each column.
    fn cells(&self, row: &MatrixRow, columns: &[usize], view: View<'_>) -> Vec<Cell> {
        let mut cells = vec![Cell::new(); 2 + columns.len()];
        let mut add = |operation: &str, text: fn(&super::Cell, &Column) -> Text| {
            cells[1].push(operation.into());
            for (lines, index) in cells[2..].iter_mut().zip(columns) {
                let known = || text(&row.cells[*index], &self.columns[*index]);
                lines.push(if self.is_unknown(row) { "unknown".into() } else { known() });
            }
        };

        let kind = self.subjects[row.subjects[0]].kind;
        let operation = match kind {
            SubjectKind::Topic => "write",
            SubjectKind::Groups | SubjectKind::Transactions => "commit",
            SubjectKind::Metadata => "",
        };
        add(operation, |cell, of| cell_text(cell.stop_writing, "DOWN", cell.write_pause_ms, of));
        if kind == SubjectKind::Topic {
            add("read", |cell, of| cell_text(cell.stop_reading, "DOWN", cell.read_pause_ms, of));
        }
        let columns = if self.is_unknown(row) { &[] } else { columns };
        if columns.iter().any(|index| row.cells[*index].lose_records > 0) {
            add("data", |cell, of| cell_text(cell.lose_records, "LOST", 0, of));
        }
        if columns.iter().any(|index| row.cells[*index].give_up_records > 0) {
            add("sends", |cell, of| cell_text(cell.give_up_records, "FAIL", 0, of));
        }

        let is_terminal = matches!(view, View::Terminal { .. });
        cells[0].push(if is_terminal { self.short_title(row) } else { self.title(row) }.into());
        // Only a page has room for a line that shows nothing but the replication.
        if cells[1].len() > 1 || matches!(view, View::Page) {
            cells[0].push(self.replication(row).into());
        }
        cells
    }

    fn short_title(&self, row: &MatrixRow) -> String {
        let title = self.title(row);
        if title.chars().count() <= LABEL_WIDTH_MAX {
            return title;
        }
        let name: String = self.names(row)[0].chars().take(TRUNCATED_NAME_WIDTH).collect();
        match row.subjects.len() - 1 {
            0 => format!("{name}…"),
            more => format!("{name}… and {more} more"),
        }
    }

    /// Adds the given columns, split into several tables if they exceed the terminal width.
    fn add_matrix(&self, document: &mut Document, columns: &[usize], view: View<'_>) {
        let headings = columns.iter().map(|index| &*self.columns[*index].class.heading);
        let table = Table {
            columns: ["if you lose:", ""].into_iter().chain(headings).map(Text::from).collect(),
            rows: self.rows.iter().map(|row| self.cells(row, columns, view)).collect(),
            is_ruled: false,
        };
        if let View::Terminal { width, .. } = view
            && columns.len() > 1
            && table.to_text(&Style::default()).lines().any(|line| line.chars().count() > width)
        {
            // If possible, split between the single failures and the combinations.
            let pairs = columns.iter().position(|index| self.columns[*index].class.size > 1);
            let (first, second) =
                columns.split_at(pairs.filter(|at| *at > 0).unwrap_or(columns.len() / 2));
            self.add_matrix(document, first, view);
            self.add_matrix(document, second, view);
        } else {
            document.push(Block::Table(table));
        }
    }

    /// Returns the failure if the analysis covers exactly one, not counting its worst-case variant
    /// for nodes with an unknown zone.
    fn only_loss(&self) -> Option<&LossOutcome> {
        match &self.certain_columns().collect::<Vec<_>>()[..] {
            [(_, Column { losses, class })] if losses.len() == 1 && class.all == losses[0].name => {
                losses.first()
            }
            _ => None,
        }
    }

    /// Lists the first `listed` impacts of a failure. `hint` follows the count of the others.
    pub(super) fn impact_list(
        &self,
        mut impacts: Vec<&SubjectImpact>,
        listed: usize,
        hint: &str,
    ) -> Block {
        // List topics last, because there may be many.
        impacts.sort_by_key(|entry| {
            (self.subject(&entry.subject).kind == SubjectKind::Topic, entry.lose_records.is_empty())
        });
        let items = impacts.iter().take(listed).map(|entry| self.describe_impact(entry));
        let mut items = Vec::from_iter(items.map(Text::prose));
        if impacts.len() > listed {
            items.push(format!("and {} more topics{hint}", impacts.len() - listed).into());
        }
        Block::List(items)
    }

    fn add_only_loss(&self, document: &mut Document, loss: &LossOutcome, shows_all: bool) {
        let nodes = first_names(&loss.nodes, 8);
        let who = if loss.nodes.join(", ") == loss.name {
            nodes
        } else {
            format!("{} ({nodes})", loss.name)
        };
        let verb = if loss.nodes.len() == 1 { "is" } else { "are" };
        document.push(Block::Heading(1, format!("What if {who} {verb} {}?", self.how).into()));

        let others = match (loss.longest_outage_ms, loss.impacts.is_empty()) {
            (0, true) => "No client sees an outage.".to_owned(),
            (0, false) => "No other client sees an outage.".to_owned(),
            (ms, true) => format!("Clients recover automatically within {}.", seconds(ms)),
            (ms, false) => format!("Other clients recover automatically within {}.", seconds(ms)),
        };
        let subjects = self.describe_subjects(loss.impacts.iter().map(|entry| &*entry.subject));
        let summary = if let Some(overload) = self.overloads().next() {
            let others = if subjects.is_empty() {
                String::new()
            } else {
                format!(" Also affected: {subjects}.")
            };
            format!("The cluster does not hold the load: {}.{others}", overload.description)
        } else if subjects.is_empty() {
            format!("{others} No data is lost.")
        } else {
            format!(
                "Affected: {subjects}. {others} The outages listed below last until the failed \
                 nodes return. No data is lost unless stated below."
            )
        };

        document.paragraph(summary);
        document.paragraph(self.inventory());
        let listed = if shows_all { usize::MAX } else { LISTED_IMPACTS_MAX };
        document.push(self.impact_list(loss.impacts.iter().collect(), listed, USE_ALL));
        document.push(facts(self.worst_case().map(|text| (Label::Unknown, text))));
    }

    fn add_overview(&self, document: &mut Document, view: View<'_>) {
        document.push(Block::Heading(1, TITLE.into()));
        document.paragraph(self.inventory());
        if let View::Markdown { before: Some(before) } = view {
            document.push(facts(self.changes_since(before)));
        }
        document.push(facts(self.verdict()));

        let is_page = matches!(view, View::Page);
        if is_page {
            document.heading("Impact by topic and failure type");
            document
                .paragraph("Click a cell to see the affected partitions and the simulated run.");
        }
        let shows_all = is_page || matches!(view, View::Terminal { shows_all: true, .. });
        self.add_matrix(document, &self.shown_columns(shows_all), view);
        document.heading("Legend");
        document.push(facts(self.legend()));
        if is_page {
            document.push(Block::Html(self.picture()));
        }
    }

    /// Names every topic, and the impact of each single failure.
    fn add_details(&self, document: &mut Document) {
        document.push(Block::Gap);
        for row in self.rows.iter().filter(|row| row.subjects.len() > 1) {
            document.paragraph(format!("{}: {}", self.title(row), self.names(row).join(", ")));
        }
        for (_, column) in self.single_columns() {
            for loss in column.losses.iter().filter(|loss| !loss.impacts.is_empty()) {
                document.heading(format!("{}: {}", column.class.heading, loss.name));
                document.push(self.impact_list(loss.impacts.iter().collect(), usize::MAX, ""));
            }
        }
    }

    fn add_fixes(&self, document: &mut Document, view: View<'_>) {
        if !self.fixes.is_empty() {
            document.heading("Recommended fixes (simulated together; save them with --fix DIR)");
        }
        for (number, fix) in (1..).zip(&self.fixes) {
            document.push(Block::Step(number, Text::prose(fix.describe())));
            document.push(facts([
                (Label::Before, fix.before.clone()),
                (Label::After, fix.after.clone()),
            ]));
        }
        for (title, text) in [
            ("Input for kafka-reassign-partitions", self.reassignment()),
            ("Commands", self.commands_script()),
        ] {
            if let (View::Page, Some(text)) = (view, text) {
                document.blocks.extend([Block::Heading(3, title.into()), Block::Code("", text)]);
            }
        }
    }

    fn start_document(&self) -> Document {
        let mut document = new_document();
        if !self.result.is_pass() {
            document.paragraph(format!("{}: {UNKNOWN_SETTING}", self.result.word()));
        }
        document
    }

    pub(super) fn document(&self, view: View<'_>) -> Document {
        let mut document = self.start_document();
        match (view, self.only_loss()) {
            (View::Terminal { shows_all, .. }, Some(loss)) => {
                self.add_only_loss(&mut document, loss, shows_all);
            }
            _ => self.add_overview(&mut document, view),
        }
        if !self.capacity.is_empty() {
            document.heading("Capacity (calculated, not simulated)");
            document.push(facts(self.capacity_lines()));
        }
        if matches!(view, View::Terminal { shows_all: true, .. }) && self.only_loss().is_none() {
            self.add_details(&mut document);
        }
        self.add_fixes(&mut document, view);
        document.heading("Notes");
        document.push(facts(self.notes_and_method()));
        document
    }

    /// Renders the terminal report. With `shows_all`, it also names every topic and the impact of
    /// each single failure.
    pub fn render(&self, shows_all: bool, style: &Style) -> String {
        self.document(View::Terminal { shows_all, width: style.width }).to_text(style)
    }

    /// The report for a pull request or a CI job summary.
    pub fn markdown_document(&self, before: Option<&Self>) -> Document {
        self.document(View::Markdown { before })
    }

    /// A comparison is no more certain than the analysis that it starts from.
    pub fn add_doubts_about(&mut self, before: &Self) {
        if !before.result.is_pass() {
            self.result = self.result.max(before.result);
            let reasons = before.inconclusive_reasons.iter();
            self.inconclusive_reasons.extend(reasons.map(|reason| format!("before: {reason}")));
        }
    }

    /// Renders the differences between two analyses, followed by both verdicts.
    pub fn render_comparison(&self, before: &Self, style: &Style) -> String {
        let mut document = self.start_document();
        let changes = self.changes_since(before);
        if changes.is_empty() {
            document.paragraph(
                "No change: each failure type has the same kinds of impact on the same topics.",
            );
        } else {
            document.heading("Changes");
            document.push(facts(changes));
        }
        for (title, matrix) in [("Before", before), ("After", self)] {
            document.heading(format!("{title}: {}", matrix.inventory()));
            let verdict = matrix.verdict().into_iter();
            document.push(facts(verdict.filter(|(label, _)| *label != Label::FixFirst)));
        }
        if !self.result.is_pass() {
            let reasons = self.inconclusive_reasons.iter();
            document.push(facts(reasons.map(|reason| (Label::Inconclusive, reason.clone()))));
        }
        document.to_text(style)
    }
}
