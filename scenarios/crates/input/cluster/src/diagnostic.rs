//! Diagnostics: the location of a problem in a file, the rule that it violates, and how to fix it.
//! Used by the scenario language and the cluster file importer.

pub mod codes;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use annotate_snippets::{AnnotationKind, Level, Origin, Renderer, Snippet};
use report::diagnostic_code::DiagnosticCode;
use report::finding_code::FindingCode;
use report::origin::Location;
use report::style::{Style, escape_control_chars};
use serde_json::json;

use crate::secrets::{mask_source, mentions_secret};

pub use report::inspect::Severity;

/// The position of a call in Rust code.
pub type CallSite = &'static std::panic::Location<'static>;

/// A problem in a file. Errors prevent the file from being used; warnings do not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The rule (`Y01`), explained in [`codes`].
    pub code: DiagnosticCode,
    /// Error, warning or information.
    pub severity: Severity,
    /// What is wrong, in one sentence.
    pub message: String,
    /// The name of the file, as given by the user.
    pub file: String,
    /// The whole text of the file.
    pub source: Arc<str>,
    /// The byte range in the text.
    pub span: Range<usize>,
    /// A short message at that location.
    pub label: String,
    /// Related locations, each with a short message.
    pub related: Vec<(Range<usize>, String)>,
    /// How to fix the problem.
    pub help: Option<String>,
    /// The call in the user's Rust code that caused the problem, if no file did.
    pub call_site: Option<CallSite>,
}

impl Diagnostic {
    /// Creates an error with no label or help text.
    pub fn error(
        code: impl Into<DiagnosticCode>,
        (file, source): (&str, Arc<str>),
        span: Range<usize>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            code: code.into(),
            severity: Severity::Error,
            message: message.into(),
            file: file.to_owned(),
            source,
            span,
            label: String::new(),
            related: Vec::new(),
            help: None,
            call_site: None,
        }
    }

    /// Creates an error about a whole file, or about no file. It has no source excerpt.
    pub fn without_span(
        file: Option<&str>,
        message: impl Into<String>,
        help: Option<String>,
    ) -> Self {
        let file = (file.unwrap_or_default(), "".into());
        Self { help, ..Self::error(FindingCode::UnusableFile, file, 0..0, message) }
    }

    /// Whether this diagnostic prevents the file from being used.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// The line and column of the location. Both start at 1; columns are counted in characters.
    pub fn line_column(&self) -> (usize, usize) {
        line_column(&self.source, self.span.start)
    }

    /// The file, line and column.
    pub fn location(&self) -> Location {
        let (line, column) = self.line_column();
        Location { path: self.file.clone(), line, column }
    }

    /// A JSON object with `code`, `severity`, `message`, `file`, `line`, `column`, `end`
    /// (`line`, `column`), `label`, `also` (other places with the same keys) and `help`.
    pub fn to_json(&self) -> serde_json::Value {
        let mut object = self.span_to_json(&self.span, &self.label);
        object["code"] = self.code.as_str().into();
        object["severity"] = self.severity.as_str().into();
        object["message"] = (&*self.message).into();
        object["file"] = (&*self.file).into();
        object["also"] =
            self.related.iter().map(|(span, label)| self.span_to_json(span, label)).collect();
        object["help"] = self.help.as_deref().into();
        object
    }

    fn span_to_json(&self, span: &Range<usize>, label: &str) -> serde_json::Value {
        let (line, column) = line_column(&self.source, span.start);
        let (end_line, end_column) = line_column(&self.source, span.end);
        let end = json!({ "line": end_line, "column": end_column });
        json!({ "line": line, "column": column, "end": end, "label": label })
    }

    /// Formats the diagnostic as text, with the affected lines of the file.
    pub fn render(&self, colour: bool) -> String {
        let level = match self.severity {
            Severity::Error => Level::ERROR,
            Severity::Warning => Level::WARNING,
            Severity::Information => Level::INFO,
        };
        let heading = format!("{}[{}]: ", self.severity.as_str(), self.code);
        let title =
            level.primary_title(wrapped(&self.message, heading.len())).id(self.code.as_str());

        let labelled = |kind: AnnotationKind, span: &Range<usize>, label: &str| {
            kind.span(self.clamp(span)).label(escape_control_chars(label))
        };
        let snippet = Snippet::source(mask_source(&self.source))
            .path(escape_control_chars(&self.file))
            .annotation(labelled(AnnotationKind::Primary, &self.span, &self.label))
            .annotations(
                self.related
                    .iter()
                    .map(|(span, label)| labelled(AnnotationKind::Context, span, label)),
            )
            .annotation(AnnotationKind::Visible.span(self.shown_lines()));

        let help = self.help.iter().map(|help| Level::HELP.message(wrapped(help, HELP_INDENT)));
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        let group = if self.excerpt_may_show_secret() {
            let (line, column) = self.line_column();
            let origin = Origin::path(escape_control_chars(&self.file)).line(line);
            let notes =
                [&self.label, "the line is not shown, because the file may contain secrets"];
            let notes = notes.into_iter().filter(|note| !matches!(*note, "" | "here"));
            let notes = notes.map(|note| Level::NOTE.message(wrapped(note, HELP_INDENT)));
            title.element(origin.char_column(column)).elements(notes)
        } else {
            title.element(snippet)
        };
        renderer.term_width(WIDTH).render(&[group.elements(help)]) + "\n"
    }

    /// A secret starts at its name, but only a parser for the file's format knows where it ends.
    /// Any later line may therefore be a part of it.
    fn excerpt_may_show_secret(&self) -> bool {
        let related = self.related.iter().map(|(span, _)| self.clamp(span).end);
        let last = related.fold(self.shown_lines().end, usize::max);
        let end = self.source[last..].find('\n').map_or(self.source.len(), |rest| last + rest);
        mentions_secret(&self.source[..end])
    }

    /// Clamps the range to the text and aligns it to character boundaries.
    fn clamp(&self, span: &Range<usize>) -> Range<usize> {
        let start = self.source.floor_char_boundary(span.start);
        start..self.source.ceil_char_boundary(span.end).max(start)
    }

    /// The affected lines, with one line of context before and after.
    fn shown_lines(&self) -> Range<usize> {
        let Range { start, end } = self.clamp(&self.span);
        let before = &self.source[..start];
        let after = &self.source[end..];
        let first = before.rmatch_indices('\n').nth(1).map_or(0, |(at, _)| at + 1);
        let last = after.match_indices('\n').nth(1).map_or(after.len(), |(at, _)| at);
        first..end + last
    }
}

/// The 1-based line and column of a byte offset, with columns counted in characters. Offsets past
/// the end refer to the end of the text.
pub fn line_column(text: &str, offset: usize) -> (usize, usize) {
    let before = &text[..text.floor_char_boundary(offset)];
    let line = before.bytes().filter(|byte| *byte == b'\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    (line, column)
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Diagnostic {}

const WIDTH: usize = 100;
/// The width of the prefix before a help text: `   = help: `, with line numbers of up to three
/// digits.
const HELP_INDENT: usize = 12;

/// Wraps `text` to the width that remains after `indent`. The renderer indents all lines but the
/// first.
fn wrapped(text: &str, indent: usize) -> String {
    let style = Style { colour: false, width: WIDTH - indent };
    style.wrap_after("", text).trim_end().to_owned()
}
