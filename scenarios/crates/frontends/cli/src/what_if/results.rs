//! Judges the analysis of `what-if` together with its test of the alerts, and writes every format.

use monitoring::AlertReport;
use render::document::{Block, Document, Text};
use render::html;
use render::sweep::junit_of_analysis;
use report::batch::Batch;
use report::run::{Run, Verdict};
use report::style::Style;

use crate::ci_reports::CiReports;
use crate::error::CommandError;
use crate::json::{self, ObjectType};
use crate::output::OutputTarget;
use crate::terminal::{self, Exit};

/// The result of one form of `what-if`.
pub struct Analysis<'a> {
    pub verdict: Verdict,
    /// Whether the user has asked for a verdict. A table without a gate only describes the cluster.
    pub is_gate: bool,
    pub render: &'a dyn Fn(&Style) -> String,
    /// The line to print instead of the text, with `--json`.
    pub json: Option<String>,
    /// The Markdown report, without its verdict.
    pub document: Document,
    pub html: Option<(&'a OutputTarget, Page)>,
}

/// What `--html` shows.
pub enum Page {
    /// The fault-tolerance table, without its verdict.
    Table(Document),
    Run(Box<Run>),
}

impl Analysis<'_> {
    pub fn report(
        self,
        command_line: &str,
        alerts: Option<&AlertReport>,
        files: &CiReports,
    ) -> Result<Exit, CommandError> {
        let mut batch = Batch::new(true);
        let reason = "the analysis did not pass; see its terminal output".to_owned();
        batch.add_concluded("what-if", self.verdict, reason);
        let alert_gate = alerts.and_then(|alerts| alerts.gate.as_ref());
        if let Some(gate) = alert_gate {
            batch.add_concluded(
                "must-alert",
                gate.verdict,
                format!("--must-alert: {}", gate.reason),
            );
        }
        let verdict = batch.verdict();

        let render = |style: &Style| {
            let mut text = (self.render)(style);
            // The first line has the verdict of the command. JUnit shows it as the reason.
            if let Some(gate) = alert_gate.filter(|gate| gate.verdict > self.verdict) {
                text.insert_str(0, &format!("{}\n", gate.render(style)));
            }
            text.extend(alerts.map(|alerts| format!("\n{}", alerts.render(style))));
            text
        };
        terminal::print(&match self.json {
            Some(line) => line + &alerts.map_or_else(String::new, json_line),
            None => render(&terminal::stdout_style()),
        });
        if let Some(junit) = &files.junit {
            junit.write(junit_of_analysis(command_line, verdict, &render(&Style::default())))?;
        }

        let with_verdict = |mut document: Document| {
            if self.is_gate || alert_gate.is_some() || !verdict.is_pass() {
                let headline = match alert_gate {
                    Some(gate) => Text::from(format!("--must-alert: {}", gate.reason)),
                    None => Text::command(command_line),
                };
                let subject = Text::from("what-if");
                document.blocks.insert(0, Block::Verdict { verdict, subject, headline });
            }
            document
        };
        if let Some(markdown) = &files.markdown {
            markdown.write(with_verdict(self.document).to_markdown())?;
        }
        if let Some((file, page)) = self.html {
            file.write(match page {
                Page::Table(table) => with_verdict(table).to_page(what_if::matrix::TITLE),
                Page::Run(run) => html::page(&batch.conclude(*run)).expect("the run was recorded"),
            })?;
        }
        Ok(Exit::from(&batch))
    }
}

fn json_line(alerts: &AlertReport) -> String {
    json::line(ObjectType::Alerts, alerts)
}
