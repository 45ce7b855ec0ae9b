//! Prints diagnostics as text or as JSON.

use clap::ValueEnum;
use cluster::diagnostic::Diagnostic;
use rehearsal::ScenarioError;
use reports::style::Style;

use crate::terminal;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum DiagnosticFormat {
    #[default]
    Text,
    /// One object per line.
    Json,
}

impl DiagnosticFormat {
    pub fn render(self, diagnostics: &[Diagnostic], style: &Style) -> String {
        match self {
            Self::Text => rehearsal::render_diagnostics(diagnostics, style),
            Self::Json => diagnostics.iter().map(|one| one.to_json() + "\n").collect(),
        }
    }

    pub fn print(self, diagnostics: &[Diagnostic]) {
        terminal::print_to_stderr(&self.render(diagnostics, &terminal::stderr_style()));
    }
}

pub fn print_error(error: &ScenarioError) {
    DiagnosticFormat::Text.print(error.diagnostics());
}
