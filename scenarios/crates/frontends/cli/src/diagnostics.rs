//! Prints errors and warnings, and turns errors into exit codes.

use cluster::diagnostic::Diagnostic;

use crate::error::CommandError;
use crate::json::{self, ObjectType};
use crate::terminal::{self, Exit};

/// Formats diagnostics as `--json` output lines.
pub fn to_json_lines(diagnostics: &[Diagnostic]) -> String {
    diagnostics
        .iter()
        .map(|diagnostic| json::line(ObjectType::Diagnostic, &diagnostic.to_json()))
        .collect()
}

/// Prints diagnostics as text to stderr, whether or not `--json` was given.
pub fn print_as_text(diagnostics: &[Diagnostic]) {
    let text = scenario::render_diagnostics(diagnostics, &terminal::stderr_style());
    terminal::print_to_stderr(&text);
}

/// Prints an error as text to stderr and, with `--json`, also as JSON to stdout.
pub fn print_error(error: &CommandError) {
    print(&error.diagnostics());
}

/// Prints an error that has no location in a file, as [`print_error`] does.
pub fn print_message(message: &str, help: Option<&str>) {
    print(&[Diagnostic::without_span(None, message, help.map(str::to_owned))]);
}

/// Like [`print_message`], but prints only the JSON.
pub fn print_json_message(message: &str, help: Option<&str>) {
    print_as_json(&[Diagnostic::without_span(None, message, help.map(str::to_owned))]);
}

fn print(diagnostics: &[Diagnostic]) {
    print_as_text(diagnostics);
    print_as_json(diagnostics);
}

/// Prints diagnostics to stdout if `--json` was given.
fn print_as_json(diagnostics: &[Diagnostic]) {
    if json::is_enabled() {
        terminal::print(&to_json_lines(diagnostics));
    }
}

/// Returns the exit code of a command, after printing its error, if any.
pub fn exit_of(result: Result<Exit, CommandError>) -> Exit {
    result.unwrap_or_else(|error| {
        print_error(&error);
        Exit::Unusable
    })
}
