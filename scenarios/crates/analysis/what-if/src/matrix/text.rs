//! Renders a fault-tolerance analysis for the terminal and as Markdown.

use render::markdown;
use report::style::{Paint, Style, first_names, pad_to};

use super::label::Label;
use super::verdict::{CellStatus, CellText, seconds};
use super::{Cell, Column, LossOutcome, MatrixRow, Prominence, SubjectKind, ToleranceMatrix};

/// The maximum number of affected topics to list per failure, unless `--all` is given.
const LISTED_IMPACTS_MAX: usize = 15;
/// Longer row labels are truncated.
const LABEL_WIDTH_MAX: usize = 30;
/// The width of the labels that introduce the lines above and below the matrix.
const LINE_LABEL_WIDTH: usize = 13;
/// The part of a truncated row label that shows a name. The rest is left for `… and 24 more`.
const TRUNCATED_NAME_WIDTH: usize = LABEL_WIDTH_MAX - 16;
const OPERATION_WIDTH: usize = 6;

/// One line of the matrix: an operation and its cells.
pub(super) struct MatrixLine {
    pub operation: &'static str,
    pub cells: Vec<CellText>,
}

pub(super) fn lines(lines: &[(Label, String)], style: &Style) -> String {
    lines
        .iter()
        .map(|(label, text)| {
            style.wrap_labelled("  ", label.paint(), label.text(), LINE_LABEL_WIDTH, text)
        })
        .collect()
}

fn markdown_list(items: &[(Label, String)]) -> String {
    items
        .iter()
        .map(|(label, text)| format!("- **{}:** {}\n", label.text(), markdown::text(text)))
        .collect()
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

    pub(super) fn matrix_lines(&self, row: &MatrixRow, columns: &[usize]) -> Vec<MatrixLine> {
        let line = |operation, text: &dyn Fn(&Cell, &Column) -> CellText| {
            let cells = columns.iter().map(|index| text(&row.cells[*index], &self.columns[*index]));
            MatrixLine { operation, cells: cells.collect() }
        };

        let kind = self.subjects[row.subjects[0]].kind;
        let operation = match kind {
            SubjectKind::Topic => "write",
            SubjectKind::Groups | SubjectKind::Transactions => "commit",
            SubjectKind::Metadata => "",
        };
        let mut lines = vec![line(operation, &|cell, of| {
            CellText::new(cell.stop_writing, "DOWN", cell.write_pause_ms, of)
        })];
        if kind == SubjectKind::Topic {
            lines.push(line("read", &|cell, of| {
                CellText::new(cell.stop_reading, "DOWN", cell.read_pause_ms, of)
            }));
        }

        if columns.iter().any(|index| row.cells[*index].lose_records > 0) {
            lines.push(line("data", &|cell, of| CellText::new(cell.lose_records, "LOST", 0, of)));
        }
        if columns.iter().any(|index| row.cells[*index].give_up_records > 0) {
            lines.push(line("sends", &|cell, of| {
                CellText::new(cell.give_up_records, "FAIL", 0, of)
            }));
        }
        lines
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

    /// Renders the given columns, split into several tables if they exceed the terminal width.
    fn matrix(&self, columns: &[usize], style: &Style) -> String {
        let headings = columns.iter().map(|index| CellText {
            text: self.columns[*index].class.heading.clone(),
            status: CellStatus::Unaffected,
        });
        let mut table = vec![(
            "if you lose:".to_owned(),
            MatrixLine { operation: "", cells: headings.collect() },
        )];
        for row in &self.rows {
            let labels = [self.short_title(row), format!("  {}", self.replication(row))]
                .into_iter()
                .chain(std::iter::repeat(String::new()));
            table.extend(labels.zip(self.matrix_lines(row, columns)));
        }

        let label_width =
            table.iter().map(|(label, _)| label.chars().count()).max().unwrap_or_default();
        let mut widths = vec![0; columns.len()];
        for (_, line) in &table {
            for (width, cell) in widths.iter_mut().zip(&line.cells) {
                *width = cell.text.chars().count().max(*width);
            }
        }

        // Two spaces precede the operation and each cell.
        let cells_width: usize = widths.iter().map(|width| width + 2).sum();
        if columns.len() > 1 && label_width + 2 + OPERATION_WIDTH + cells_width > style.width {
            // If possible, split between the single failures and the combinations.
            let pairs = columns.iter().position(|index| self.columns[*index].class.size > 1);
            let (first, second) =
                columns.split_at(pairs.filter(|at| *at > 0).unwrap_or(columns.len() / 2));
            return format!("{}\n{}", self.matrix(first, style), self.matrix(second, style));
        }

        let mut text = String::new();
        for (number, (label, MatrixLine { operation, cells })) in table.iter().enumerate() {
            let mut line = format!("{}  {operation:OPERATION_WIDTH$}", pad_to(label, label_width));
            for (cell, width) in cells.iter().zip(&widths) {
                let paint = match cell.status {
                    // The first line holds the headings.
                    _ if number == 0 => Paint::Bold,
                    CellStatus::Fails => Paint::Failure,
                    CellStatus::Unaffected | CellStatus::Recovers => Paint::Plain,
                };
                line += &format!(
                    "  {}{}",
                    style.paint(paint, &cell.text),
                    " ".repeat(width - cell.text.chars().count())
                );
            }
            text += &format!("{}\n", line.trim_end());
        }
        text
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

    /// Renders one line for each subject that the failure affects.
    pub(super) fn impact_lines(&self, loss: &LossOutcome, listed: usize, style: &Style) -> String {
        let mut impacts: Vec<_> = loss.impacts.iter().collect();
        // List topics last, because there may be many.
        impacts.sort_by_key(|entry| {
            (self.subject(&entry.subject).kind == SubjectKind::Topic, entry.lose_records.is_empty())
        });

        let mut text = String::new();
        for entry in impacts.iter().take(listed) {
            text += &style.wrap_after("  - ", &self.describe_impact(entry));
        }
        if impacts.len() > listed {
            text += &style.wrap_after(
                "  - ",
                &format!("and {} more topics (use --all to list them)", impacts.len() - listed),
            );
        }
        text
    }

    fn render_loss(&self, loss: &LossOutcome, shows_all: bool, style: &Style) -> String {
        let nodes = first_names(&loss.nodes, 8);
        let who = if loss.nodes.join(", ") == loss.name {
            nodes
        } else {
            format!("{} ({nodes})", loss.name)
        };
        let verb = if loss.nodes.len() == 1 { "is" } else { "are" };
        let question = style.paint(Paint::Bold, &format!("What if {who} {verb} {}?", self.how));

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

        let unknown: Vec<_> =
            self.worst_case().map(|text| (Label::Unknown, text)).into_iter().collect();
        let summary = style.wrap_after("", &summary) + &style.wrap_after("", &self.inventory());
        format!(
            "{question}\n{summary}{}{}",
            self.impact_lines(loss, if shows_all { usize::MAX } else { LISTED_IMPACTS_MAX }, style),
            lines(&unknown, style)
        )
    }

    /// Renders the terminal report. With `shows_all`, it also names every topic and the impact of
    /// each single failure.
    pub fn render(&self, shows_all: bool, style: &Style) -> String {
        let mut text = match self.only_loss() {
            Some(loss) => self.render_loss(loss, shows_all, style),
            None => {
                let title = style.paint(Paint::Bold, "Fault-tolerance analysis");
                let head = style.wrap_after("", &self.inventory()) + &lines(&self.verdict(), style);
                let matrix = self.matrix(&self.shown_columns(shows_all), style);
                format!("{title}\n{head}\n{matrix}\nLegend\n{}", lines(&self.legend(), style))
            }
        };

        if !self.capacity.is_empty() {
            let title = style.paint(Paint::Bold, "Capacity (calculated, not simulated)");
            text += &format!("\n{title}\n{}", lines(&self.capacity_lines(), style));
        }
        if shows_all && self.only_loss().is_none() {
            text += &self.details(style);
        }

        if !self.fixes.is_empty() {
            text += &format!(
                "\n{}\n",
                style.paint(
                    Paint::Bold,
                    "Recommended fixes (simulated together; save them with --fix DIR)"
                )
            );
        }
        for (number, fix) in (1..).zip(&self.fixes) {
            text += &style.wrap_after(&format!("{number}. "), &fix.describe());
            text += &lines(
                &[(Label::Before, fix.before.clone()), (Label::After, fix.after.clone())],
                style,
            );
        }

        format!("{text}\nNotes\n{}", lines(&self.notes_and_method(), style))
    }

    fn details(&self, style: &Style) -> String {
        let mut text = String::from("\n");
        for row in self.rows.iter().filter(|row| row.subjects.len() > 1) {
            text += &style
                .wrap_after("", &format!("{}: {}", self.title(row), self.names(row).join(", ")));
        }
        for (_, column) in self.single_columns() {
            for loss in column.losses.iter().filter(|loss| !loss.impacts.is_empty()) {
                let heading =
                    style.paint(Paint::Bold, &format!("{}: {}", column.class.heading, loss.name));
                text += &format!("\n{heading}\n{}", self.impact_lines(loss, usize::MAX, style));
            }
        }
        text
    }

    fn render_compared_verdict(&self, title: &str, style: &Style) -> String {
        let title = style.paint(Paint::Bold, title);
        let mut verdict = self.verdict();
        verdict.retain(|(label, _)| *label != Label::FixFirst);
        format!("{title}: {}\n{}", self.inventory(), lines(&verdict, style))
    }

    /// Renders the differences between two analyses, followed by both verdicts.
    pub fn render_comparison(&self, before: &Self, style: &Style) -> String {
        let changes = match &self.changes_since(before)[..] {
            [] => "No change: each failure type has the same kinds of impact on the same topics.\n"
                .to_owned(),
            changes => {
                format!("{}\n{}", style.paint(Paint::Bold, "Changes"), lines(changes, style))
            }
        };
        let before = before.render_compared_verdict("Before", style);
        let after = self.render_compared_verdict("After", style);
        format!("{changes}\n{before}\n{after}")
    }

    /// Renders the report as Markdown, for a pull request or a CI job summary.
    pub fn to_markdown(&self, before: Option<&Self>) -> String {
        let mut text =
            format!("### Fault-tolerance analysis\n\n{}\n\n", markdown::text(&self.inventory()));
        if let Some(before) = before {
            text += &markdown_list(&self.changes_since(before));
        }
        text += &markdown_list(&self.verdict());

        let columns = self.shown_columns(false);
        let headings = columns.iter().map(|index| &*self.columns[*index].class.heading);
        text += "\n";
        text += &markdown::row(["if you lose", ""].into_iter().chain(headings).map(markdown::text));
        text += &format!("|---|---|{}\n", "---|".repeat(columns.len()));
        for row in &self.rows {
            let labels = [self.title(row), self.replication(row)]
                .into_iter()
                .chain(std::iter::repeat(String::new()));
            for (label, MatrixLine { operation, cells }) in
                labels.zip(self.matrix_lines(row, &columns))
            {
                let cells = cells.into_iter().map(|cell| cell.text);
                let cells = [label, operation.to_string()].into_iter().chain(cells);
                text += &markdown::row(cells.map(|cell| markdown::text(&cell)));
            }
        }

        text += &format!("\n#### Legend\n\n{}", markdown_list(&self.legend()));
        if !self.capacity.is_empty() {
            text += &format!("\n#### Capacity\n\n{}", markdown_list(&self.capacity_lines()));
        }

        if !self.fixes.is_empty() {
            text += "\n#### Recommended fixes (simulated together)\n";
        }
        for (number, fix) in (1..).zip(&self.fixes) {
            let change = markdown::text(&fix.describe());
            let before = markdown::text(&fix.before);
            let after = markdown::text(&fix.after);
            text += &format!("\n{number}. {change}\n   - before: {before}\n   - after: {after}\n");
        }

        format!("{text}\n#### Notes\n\n{}", markdown_list(&self.notes_and_method()))
    }
}
