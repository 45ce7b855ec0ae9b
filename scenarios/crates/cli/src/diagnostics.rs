//! Prints diagnostics as text or as JSON, and turns errors into exit codes.

use cluster::diagnostic::Diagnostic;
use report::style::Style;
use scenario::ScenarioError;

use crate::terminal::{self, Exit};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiagnosticFormat {
    Text,
    /// One object per line.
    Json,
}

impl DiagnosticFormat {
    /// The format for a command with or without `--json`.
    pub fn new(is_json: bool) -> Self {
        if is_json { Self::Json } else { Self::Text }
    }

    pub fn render(self, diagnostics: &[Diagnostic], style: &Style) -> String {
        match self {
            Self::Text => scenario::render_diagnostics(diagnostics, style),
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

/// The exit code of a command, after printing its error if it has one.
pub fn exit_of(result: Result<Exit, ScenarioError>) -> Exit {
    result.unwrap_or_else(|error| {
        print_error(&error);
        Exit::Unusable
    })
}
