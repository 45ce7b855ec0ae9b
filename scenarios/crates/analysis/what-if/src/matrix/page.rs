//! What only the HTML report of a fault-tolerance analysis has: a picture of the zones, and for
//! each cell a dialog with its details and its simulated run.

use std::collections::BTreeMap;

use render::document::{Block, Document, Text};
use render::html::escape;
use report::style::{Paint, pluralize};

use super::document::View;
use super::verdict::seconds;
use super::{LossOutcome, MatrixNode, MatrixRow, SubjectImpact, SubjectKind, ToleranceMatrix};

/// The dialog that shows a cell, and its script.
const DIALOG: &str = include_str!("dialog.html");
/// The maximum number of failures to list per cell, and of topics to list per failure. The rest
/// appear only as a count.
const LISTED_MAX: usize = 8;

/// The HTML report of the run that illustrates a cell.
pub(crate) struct CellRun {
    pub row: usize,
    pub column: usize,
    pub page: String,
}

/// Encodes the runs as JSON for [`DIALOG`]. The reports share most of their lines, so each distinct
/// line is stored once, and a report is a list of line numbers.
fn encode_runs(runs: &[CellRun]) -> String {
    let mut lines: Vec<&str> = Vec::new();
    let mut line_numbers: BTreeMap<&str, usize> = BTreeMap::new();
    let mut pages: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for CellRun { row, column, page } in runs {
        let mut numbers = Vec::new();
        for line in page.split('\n') {
            let number = *line_numbers.entry(line).or_insert(lines.len());
            if number == lines.len() {
                lines.push(line);
            }
            numbers.push(number);
        }
        pages.insert(format!("{row}-{column}"), numbers);
    }

    // An unescaped `</script>` would end the element that holds the data.
    serde_json::json!({ "lines": lines, "pages": pages }).to_string().replace('<', "\\u003c")
}

impl ToleranceMatrix {
    /// The HTML report, with `runs` embedded in it.
    pub(crate) fn to_page(&self, runs: &[CellRun]) -> Document {
        let mut document = self.document(View::Page);
        // The script finds the template of a cell by its position, so both have the same order.
        for (number, row) in self.rows.iter().enumerate() {
            for column in self.shown_columns(true) {
                let details = self.cell_details(row, column).to_html();
                let template = format!("<template id=\"{number}-{column}\">{details}</template>");
                document.push(Block::Html(template));
            }
        }
        document.push(Block::Html(DIALOG.replacen("{runs}", &encode_runs(runs), 1)));
        document
    }

    /// The CSS class and a short impact summary for the named single failure.
    fn impact_of(&self, loss: &str) -> (&'static str, String) {
        match self
            .single_columns()
            .flat_map(|(_, column)| &column.losses)
            .find(|outcome| outcome.name == loss)
        {
            None => ("", String::new()),
            Some(loss) if !loss.impacts.is_empty() => (
                "stop",
                format!(
                    "affects {}",
                    self.describe_subjects(loss.impacts.iter().map(|entry| &*entry.subject))
                ),
            ),
            Some(loss) if loss.longest_outage_ms > 0 => {
                ("pause", format!("outage of up to {}", seconds(loss.longest_outage_ms)))
            }
            Some(_) => ("ok", "no outage".to_owned()),
        }
    }

    /// Renders the zones and their nodes, each with the impact of its failure.
    pub(super) fn picture(&self) -> String {
        // The flag sorts the nodes without a zone last.
        let mut zones: BTreeMap<(bool, Option<&str>), Vec<&MatrixNode>> = BTreeMap::new();
        for node in &self.nodes {
            zones.entry((node.zone.is_none(), node.zone.as_deref())).or_default().push(node);
        }

        let mut html =
            String::from("<h2>Impact of losing each node or zone</h2>\n<div class=\"zones\">");
        for ((_, zone), nodes) in &zones {
            let (class, impact) = self.impact_of(&format!("zone({})", zone.unwrap_or_default()));
            let title = match zone {
                Some(zone) => format!("zone {zone}"),
                None if zones.len() > 1 => "unknown zone".to_owned(),
                None => "nodes".to_owned(),
            };
            html += &format!(
                "<div class=\"zone\"><h3>{} <span class=\"{class}\">{}</span></h3><ul>",
                escape(&title),
                escape(&impact)
            );
            for node in nodes {
                let (class, impact) = if node.is_down {
                    ("stop", "already down".to_owned())
                } else {
                    self.impact_of(&node.name)
                };
                let role = if node.is_voter { " voter" } else { "" };
                html += &format!(
                    "<li class=\"{class}{role}\"><b>{}</b>{}</li>",
                    escape(&node.name),
                    escape(&impact)
                );
            }
            html += "</ul></div>";
        }
        html + "</div>\n<p class=\"note\">Rounded boxes are quorum voters.</p>\n"
    }

    fn impacts_on_row<'l>(&self, loss: &'l LossOutcome, row: &MatrixRow) -> Vec<&'l SubjectImpact> {
        loss.impacts
            .iter()
            .filter(|entry| {
                row.subjects.iter().any(|subject| self.subjects[*subject].name == entry.subject)
            })
            .collect()
    }

    /// The dialog for a cell: its failures and their impact on the row's topics.
    fn cell_details(&self, row: &MatrixRow, index: usize) -> Document {
        let column = &self.columns[index];
        let mut document = Document::default();
        document.heading(format!("{}: {}", self.title(row), column.class.heading));
        if self.is_unknown(row) {
            document.paragraph("The input does not show the replication; see the notes.");
            return document;
        }

        // The cell counts each impact separately, so it cannot tell how many failures have any.
        let failing: Vec<_> = column
            .losses
            .iter()
            .map(|loss| (loss, self.impacts_on_row(loss, row)))
            .filter(|(_, impacts)| !impacts.is_empty())
            .collect();
        for (loss, impacts) in failing.iter().take(LISTED_MAX) {
            document.push(Block::Heading(3, Text::from(&loss.name)));
            document.push(self.impact_list(impacts.clone(), LISTED_MAX, ""));
        }

        let cell = &row.cells[index];
        match (failing.len(), cell.write_pause_ms.max(cell.read_pause_ms)) {
            (0, 0) => document.paragraph("No client sees an outage."),
            (0, ms) => {
                document.paragraph(format!("Clients recover automatically within {}.", seconds(ms)))
            }
            (..=LISTED_MAX, _) => {}
            (all, _) => document.paragraph(format!(
                "{} not shown.",
                pluralize((all - LISTED_MAX) as u64, "similar failure", "similar failures")
            )),
        }

        if self.subjects[row.subjects[0]].kind == SubjectKind::Topic {
            let topics = format!("Topics in this row: {}", self.names(row).join(", "));
            document.paragraph(Text::from(topics).painted(Paint::Dim));
        }
        document
    }
}
