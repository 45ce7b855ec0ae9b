//! A survey for the terminal, and as Markdown.

use report::style::{Paint, Style, first_names, pad_to};

use super::verdict::seconds;
use super::{Cell, Column, LossOutcome, Prominence, Row, SubjectKind, Survey};

/// More damaged topics of one loss are counted, unless everything is asked for.
const LISTED_DAMAGE_MAX: usize = 15;
/// Longer names of rows are cut.
const LABEL_WIDTH_MAX: usize = 30;

/// A line of the matrix: what it is about, and its cells.
pub(super) struct MatrixLine {
    pub operation: &'static str,
    pub cells: Vec<String>,
}

pub(super) fn labelled(label: &str, paint: Paint, text: &str, style: &Style) -> String {
    style.wrap_after(&format!("  {label:10}  "), text).replacen(
        label,
        &style.paint(paint, label),
        1,
    )
}

fn paint_of(label: &str) -> Paint {
    match label {
        "Survives" | "after" | "better" => Paint::Success,
        "Fails" | "Broken now" | "before" | "worse" | "doubt" => Paint::Failure,
        "Not known" | "warning" => Paint::Warning,
        "assumed" | "left out" | "pods" => Paint::Dim,
        _ => Paint::Bold,
    }
}

pub(super) fn lines(lines: &[(&str, String)], style: &Style) -> String {
    lines.iter().map(|(label, text)| labelled(label, paint_of(label), text, style)).collect()
}

impl Survey {
    /// The indices of the columns to show.
    pub(super) fn shown_columns(&self, shows_all: bool) -> Vec<usize> {
        let is_shown = |index: &usize| match (*index, self.columns[*index].class.prominence) {
            (0, _) => !self.broken().is_empty(),
            (_, prominence) => shows_all || prominence != Prominence::Detail,
        };
        (0..self.columns.len()).filter(is_shown).collect()
    }

    pub(super) fn matrix_lines(&self, row: &Row, columns: &[usize]) -> Vec<MatrixLine> {
        let line = |operation, text: &dyn Fn(&Cell, &Column) -> String| {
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
            Cell::text(cell.stop_writing, "STOP", cell.write_pause_ms, of)
        })];
        if kind == SubjectKind::Topic {
            lines.push(line("read", &|cell, of| {
                Cell::text(cell.stop_reading, "STOP", cell.read_pause_ms, of)
            }));
        }
        if columns.iter().any(|index| row.cells[*index].lose_records > 0) {
            lines.push(line("keep", &|cell, of| Cell::text(cell.lose_records, "LOST", 0, of)));
        }
        if columns.iter().any(|index| row.cells[*index].give_up_records > 0) {
            lines.push(line("retry", &|cell, of| Cell::text(cell.give_up_records, "FAIL", 0, of)));
        }
        lines
    }

    /// One block of the matrix.
    fn matrix(&self, columns: &[usize], style: &Style) -> String {
        let headings = columns.iter().map(|index| self.columns[*index].class.heading.clone());
        let mut table = vec![(
            "if you lose:".to_owned(),
            MatrixLine { operation: "", cells: headings.collect() },
        )];
        for row in &self.rows {
            let mut title = self.title(row);
            if title.chars().count() > LABEL_WIDTH_MAX {
                let name: String = self.names(row)[0].chars().take(LABEL_WIDTH_MAX - 16).collect();
                let more = row.subjects.len() - 1;
                title = if more == 0 {
                    format!("{name}…")
                } else {
                    format!("{name}… and {more} more")
                };
            }
            let labels = [title, format!("  {}", self.replication(row))]
                .into_iter()
                .chain(std::iter::repeat(String::new()));
            table.extend(labels.zip(self.matrix_lines(row, columns)));
        }
        let label_width =
            table.iter().map(|(label, _)| label.chars().count()).max().unwrap_or_default();
        let width = |column: usize| {
            table
                .iter()
                .map(|(_, line)| line.cells[column].chars().count())
                .max()
                .unwrap_or_default()
        };
        let widths: Vec<usize> = (0..columns.len()).map(width).collect();
        if columns.len() > 1
            && label_width + 8 + widths.iter().map(|width| width + 2).sum::<usize>() > style.width
        {
            let pairs = columns.iter().position(|index| self.columns[*index].class.size > 1);
            let (first, second) =
                columns.split_at(pairs.filter(|at| *at > 0).unwrap_or(columns.len() / 2));
            return format!("{}\n{}", self.matrix(first, style), self.matrix(second, style));
        }
        let mut text = String::new();
        for (number, (label, MatrixLine { operation, cells })) in table.iter().enumerate() {
            let mut line = format!("{}  {operation:6}", pad_to(label, label_width));
            for (cell, width) in cells.iter().zip(&widths) {
                let paint = match cell.chars().next() {
                    _ if number == 0 => Paint::Bold,
                    Some('A'..='Z') => Paint::Failure,
                    _ => Paint::Plain,
                };
                line += &format!(
                    "  {}{}",
                    style.paint(paint, cell),
                    " ".repeat(width - cell.chars().count())
                );
            }
            text += &format!("{}\n", line.trim_end());
        }
        text
    }

    /// The only loss, if there is just one besides its worst case.
    fn only_loss(&self) -> Option<&LossOutcome> {
        match &self.certain_columns().collect::<Vec<_>>()[..] {
            [(_, Column { losses, class })] if losses.len() == 1 && class.all == losses[0].name => {
                losses.first()
            }
            _ => None,
        }
    }

    /// One line for each subject that a loss harms.
    pub(super) fn damage_lines(&self, loss: &LossOutcome, listed: usize, style: &Style) -> String {
        let mut damage: Vec<_> = loss.damage.iter().collect();
        // Topics may be many.
        damage.sort_by_key(|one| {
            (self.subject(&one.subject).kind == SubjectKind::Topic, one.lose_records.is_empty())
        });
        let line = |text: &str| style.wrap_after("  - ", text);
        let mut text: String =
            damage.iter().take(listed).map(|one| line(&self.describe_damage(one))).collect();
        if damage.len() > listed {
            text += &line(&format!("and {} more topics (--all)", damage.len() - listed));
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
        let others = match (loss.longest_pause_ms, loss.damage.is_empty()) {
            (0, true) => "No client is interrupted.".to_owned(),
            (0, false) => "No other client is interrupted.".to_owned(),
            (ms, true) => format!("Clients wait for up to {}, and go on.", seconds(ms)),
            (ms, false) => format!("Other clients wait for up to {}, and go on.", seconds(ms)),
        };
        let summary = match self.describe_subjects(loss.damage.iter().map(|one| &*one.subject)) {
            harmed if harmed.is_empty() => others,
            harmed => format!("That is not survived by {harmed}. {others}"),
        };
        let unknown: Vec<_> =
            self.worst_case().map(|text| ("Not known", text)).into_iter().collect();
        let summary = style.wrap_after("", &summary) + &style.wrap_after("", &self.inventory());
        format!(
            "{question}\n{summary}{}{}",
            self.damage_lines(loss, if shows_all { usize::MAX } else { LISTED_DAMAGE_MAX }, style),
            lines(&unknown, style)
        )
    }

    /// With `shows_all`, every topic is named, and what each single loss does.
    pub fn render(&self, shows_all: bool, style: &Style) -> String {
        let mut text = match self.only_loss() {
            Some(loss) => self.render_loss(loss, shows_all, style),
            None => {
                let title = style.paint(Paint::Bold, "What can this cluster lose?");
                let head = style.wrap_after("", &self.inventory()) + &lines(&self.verdict(), style);
                format!("{title}\n{head}\n{}", self.matrix(&self.shown_columns(shows_all), style))
            }
        };
        if shows_all && self.only_loss().is_none() {
            text += &self.details(style);
        }
        if !self.fixes.is_empty() {
            text += &format!(
                "\n{}\n",
                style.paint(Paint::Bold, "Fixes, tried together (--fix FOLDER writes them)")
            );
        }
        for (number, fix) in (1..).zip(&self.fixes) {
            text += &style.wrap_after(&format!("{number}. "), &fix.describe());
            text += &lines(&[("before", fix.before.clone()), ("after", fix.after.clone())], style);
        }
        format!("{text}\n{}{}", lines(&self.notes(), style), style.wrap_after("", &self.legend()))
    }

    fn details(&self, style: &Style) -> String {
        let mut text = String::from("\n");
        for row in self.rows.iter().filter(|row| row.subjects.len() > 1) {
            text += &style
                .wrap_after("", &format!("{}: {}", self.title(row), self.names(row).join(", ")));
        }
        for (_, column) in self.single_columns() {
            for loss in column.losses.iter().filter(|loss| !loss.damage.is_empty()) {
                let heading =
                    style.paint(Paint::Bold, &format!("{}: {}", column.class.heading, loss.name));
                text += &format!("\n{heading}\n{}", self.damage_lines(loss, usize::MAX, style));
            }
        }
        text
    }

    /// The verdicts of two surveys, and what has become better or worse.
    pub fn render_comparison(&self, before: &Self, style: &Style) -> String {
        let part = |title: &str, survey: &Self| {
            let title = style.paint(Paint::Bold, title);
            let verdict: Vec<_> =
                survey.verdict().into_iter().filter(|(label, _)| *label != "Mend first").collect();
            format!("{title}: {}\n{}", survey.inventory(), lines(&verdict, style))
        };
        let changes = match &self.changes_since(before)[..] {
            [] => "The same classes of losses do the same kinds of harm to the same topics.\n"
                .to_owned(),
            changes => format!(
                "{}\n{}",
                style.paint(Paint::Bold, "What has changed"),
                lines(changes, style)
            ),
        };
        format!("{changes}\n{}\n{}", part("Before", before), part("After", self))
    }

    /// For a pull request or a job summary.
    pub fn to_markdown(&self, before: Option<&Self>) -> String {
        let escape = |text: &str| text.replace("__", "\\_\\_");
        let list = |items: &[(&str, String)]| -> String {
            items.iter().map(|(label, text)| format!("- **{label}** {}\n", escape(text))).collect()
        };
        let mut text = format!("### What can this cluster lose?\n\n{}\n\n", self.inventory());
        text += &list(&before.map(|before| self.changes_since(before)).unwrap_or_default());
        text += &list(&self.verdict());
        let columns = self.shown_columns(false);
        let headings: Vec<&str> =
            columns.iter().map(|index| &*self.columns[*index].class.heading).collect();
        text += &format!(
            "\n| if you lose | | {} |\n|---|---|{}\n",
            headings.join(" | "),
            "---|".repeat(columns.len())
        );
        for row in &self.rows {
            let labels = [self.title(row), self.replication(row)]
                .into_iter()
                .chain(std::iter::repeat(String::new()));
            for (label, MatrixLine { operation, cells }) in
                labels.zip(self.matrix_lines(row, &columns))
            {
                text += &format!("| {} | {operation} | {} |\n", escape(&label), cells.join(" | "));
            }
        }
        for (number, fix) in (1..).zip(&self.fixes) {
            let [change, before, after] =
                [&fix.describe(), &fix.before, &fix.after].map(|text| escape(text));
            text += &format!("\n{number}. {change}\n   - before: {before}\n   - after: {after}\n");
        }
        format!("{text}\n{}\n{}\n", list(&self.notes()), self.legend())
    }
}
