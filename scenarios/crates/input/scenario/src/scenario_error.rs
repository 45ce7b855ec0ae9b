//! Errors in a scenario, in cluster configuration files, or in a what-if query.

use std::fmt;

use cluster::diagnostic::Diagnostic;
use report::style::Style;

/// All errors found in a scenario, in cluster configuration files or in a what-if query.
///
/// `{}` and `{:?}` both show the full diagnostics, so a test that returns the error with `?` prints
/// them.
#[derive(Clone, PartialEq, Eq)]
pub struct ScenarioError(Vec<Diagnostic>);

impl ScenarioError {
    /// An error about a whole file, or about no file if `file` is empty. `help` may be empty.
    pub fn new(file: &str, message: impl Into<String>, help: &str) -> Self {
        let help = (!help.is_empty()).then(|| help.to_owned());
        Self(vec![Diagnostic {
            help,
            ..Diagnostic::error("F01", (file, "".into()), 0..0, message)
        }])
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
            style.error(&diagnostic.message, diagnostic.help.as_deref())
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
