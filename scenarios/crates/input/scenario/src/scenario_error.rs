//! Errors in an input file, or in a scenario built in Rust.

use std::fmt;
use std::panic::Location;

use cluster::diagnostic::Diagnostic;
use report::style::Style;

/// All errors found in an input file, such as a scenario or a cluster configuration file, or in a
/// scenario built in Rust.
///
/// `{}` and `{:?}` both show the full diagnostics, so a test that returns the error with `?` prints
/// them.
#[derive(Clone, PartialEq, Eq)]
pub struct ScenarioError(Vec<Diagnostic>);

impl ScenarioError {
    /// An error about a whole file. The text shows only `message`, not the name of the file.
    pub fn in_file(file: &str, message: impl Into<String>) -> Self {
        Self(vec![Diagnostic::without_span(Some(file), message, None)])
    }

    /// An error in a part of a scenario that no file defines, such as the seeds set by a test.
    pub fn in_setup(message: impl Into<String>) -> Self {
        Self(vec![Diagnostic::without_span(None, message, None)])
    }

    /// Says how to fix the error. The help belongs to the last diagnostic.
    #[must_use]
    pub fn with_help(mut self, help: impl Into<String>) -> Self {
        if let Some(last) = self.0.last_mut() {
            last.help = Some(help.into());
        }
        self
    }

    /// Reports the errors that have no location at the caller's file and line.
    #[must_use]
    #[track_caller]
    pub fn at_caller(mut self) -> Self {
        for diagnostic in &mut self.0 {
            diagnostic.call_site.get_or_insert(Location::caller());
        }
        self
    }

    /// The individual errors, with their locations.
    pub fn diagnostics(&self) -> &[Diagnostic] {
        &self.0
    }
}

/// Formats diagnostics as text. A diagnostic about a whole file is shown without a source excerpt.
pub fn render_diagnostics(diagnostics: &[Diagnostic], style: &Style) -> String {
    let render = |diagnostic: &Diagnostic| {
        if diagnostic.source.is_empty() {
            let call_site = diagnostic.call_site.map(|call_site| format!("  --> {call_site}\n"));
            style.error(&diagnostic.message, diagnostic.help.as_deref())
                + &call_site.unwrap_or_default()
        } else {
            crate::render(std::slice::from_ref(diagnostic), style.colour)
        }
    };
    diagnostics.iter().map(render).collect()
}

impl From<Vec<Diagnostic>> for ScenarioError {
    fn from(diagnostics: Vec<Diagnostic>) -> Self {
        Self(diagnostics)
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(render_diagnostics(&self.0, &Style::default()).trim_end())
    }
}

impl fmt::Debug for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{self}")
    }
}

impl std::error::Error for ScenarioError {}
