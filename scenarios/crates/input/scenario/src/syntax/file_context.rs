//! The scenario file that is being parsed: its text, the locations of its names, and the
//! diagnostics found.
//!
//! Each [`ScenarioCode`] is explained in [`cluster::diagnostic::codes`].

use std::cell::RefCell;
use std::fmt;
use std::ops::{Deref, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster::diagnostic::{CallSite, Diagnostic, Severity};
use cluster::{Version, did_you_mean};
use machine::SortedMap;
use report::diagnostic_code::ScenarioCode::{self, InvalidToml, OutOfRange};
use report::not_simulated::NotSimulated;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::DeTable;

use crate::syntax::synonyms;

/// A byte range of the scenario file, or the Rust call that added a value to the scenario.
pub type Span = Range<usize>;

/// The location of a value that is not from a file.
pub const NOWHERE: Span = usize::MAX..usize::MAX;

/// Whether `span` is a byte range, as opposed to [`NOWHERE`] or a call site.
pub(crate) fn is_in_file(span: &Span) -> bool {
    span.start != NOWHERE.start
}

/// A value with its location. Comparisons and serialization ignore the location.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Located<T> {
    pub value: T,
    #[serde(skip)]
    pub span: Span,
}

impl<T> From<T> for Located<T> {
    /// A value that is not from a file.
    fn from(value: T) -> Self {
        Self { value, span: NOWHERE }
    }
}

impl<T> Deref for Located<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: fmt::Display> fmt::Display for Located<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl<T: PartialEq> PartialEq for Located<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Eq> Eq for Located<T> {}

/// The file from which a scenario was loaded, kept for diagnostics. The source does not affect
/// scenario equality (all sources compare equal), and editing a scenario does not change it.
#[derive(Clone, Debug, Default)]
pub struct Source {
    /// The path of the scenario file. Paths in the scenario are relative to this file.
    pub file: String,
    /// Empty if the scenario was not loaded.
    pub(crate) text: Arc<str>,
    /// The locations of each name and keyword that a later check may report, in reading order.
    pub(crate) mentions: Arc<SortedMap<String, Vec<Span>>>,
    /// Settings in the file that the simulation only approximates, such as a version with no model
    /// of its own.
    pub(crate) approximations: Vec<Located<NotSimulated>>,
    pub kafka_versions: StatedVersions,
    /// The topics and settings in the file that those of the user's cluster have replaced.
    pub replaced: Vec<String>,
    /// Whether the scenario has been moved from its own cluster to the user's.
    pub(crate) is_moved: bool,
    /// The calls in the user's Rust code that added parts of the scenario.
    call_sites: Vec<CallSite>,
}

impl Source {
    /// Returns a span for a call. It starts outside any file, and its end is the call's index.
    pub(crate) fn add_call_site(&mut self, call_site: CallSite) -> Span {
        let index = self.call_sites.len();
        self.call_sites.push(call_site);
        NOWHERE.start..index
    }
}

/// Kafka versions as the user wrote them. A scenario only has the releases that model them.
#[derive(Clone, Debug, Default)]
pub struct StatedVersions {
    /// From `--kafka-version`.
    pub requested: Option<Version>,
    /// From `run-on`, or else from `kafka-version`.
    pub of_cluster: Option<Version>,
    /// From the `release` of `upgrade-features` steps.
    pub of_feature_upgrades: Vec<Version>,
}

impl StatedVersions {
    /// The version with which the cluster starts.
    pub fn named(&self) -> Option<Version> {
        self.requested.or(self.of_cluster)
    }
}

impl PartialEq for Source {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Source {}

/// Formats diagnostics as text, one after the other. `colour` only adds colours; the wording stays
/// the same.
pub fn render(diagnostics: &[Diagnostic], colour: bool) -> String {
    diagnostics.iter().map(|diagnostic| diagnostic.render(colour) + "\n").collect()
}

/// Collects diagnostics while a scenario is parsed or checked.
#[derive(Debug)]
pub struct FileContext {
    file: String,
    source: Arc<str>,
    call_sites: Vec<CallSite>,
    found: RefCell<Vec<Diagnostic>>,
    mentions: RefCell<Vec<Located<String>>>,
    approximations: RefCell<Vec<Located<NotSimulated>>>,
    pub(crate) kafka_versions: RefCell<StatedVersions>,
}

impl FileContext {
    pub fn new(file: &str, source: impl Into<Arc<str>>) -> Self {
        Self {
            file: file.to_string(),
            source: source.into(),
            call_sites: Vec::new(),
            found: RefCell::default(),
            mentions: RefCell::default(),
            approximations: RefCell::default(),
            kafka_versions: RefCell::default(),
        }
    }

    /// Creates a context for validating a scenario that was loaded from `source`.
    pub fn of(source: &Source) -> Self {
        let call_sites = source.call_sites.clone();
        Self { call_sites, ..Self::new(&source.file, source.text.clone()) }
    }

    /// Resolves a path that is relative to the scenario file.
    pub(crate) fn absolute_path(&self, path: &Path) -> PathBuf {
        let path = Path::new(&self.file).parent().unwrap_or(Path::new("")).join(path);
        std::path::absolute(&path).unwrap_or(path)
    }

    /// Returns the source file, with the locations recorded so far.
    pub fn to_source(&self) -> Source {
        let mut mentions: SortedMap<String, Vec<Span>> = SortedMap::new();
        for Located { value, span } in self.mentions.take() {
            mentions.entry(value).or_default().push(span);
        }
        Source {
            file: self.file.clone(),
            text: self.source.clone(),
            mentions: mentions.into(),
            approximations: self.approximations.take(),
            kafka_versions: self.kafka_versions.take(),
            replaced: Vec::new(),
            is_moved: false,
            call_sites: self.call_sites.clone(),
        }
    }

    /// Records that the simulation only approximates the setting at `span`. `rehearsal check` warns
    /// about the setting, and every report lists it as not simulated.
    pub(crate) fn approximate(&self, what: NotSimulated, span: &Span) {
        let mut approximations = self.approximations.borrow_mut();
        if approximations.iter().all(|other| other.value != what) {
            approximations.push(Located { value: what, span: span.clone() });
        }
    }

    /// Validates one part of a scenario. Diagnostics without a location are prefixed with
    /// `subject`.
    pub fn about(&self, subject: impl Fn() -> String, check: impl FnOnce()) {
        let first = self.found.borrow().len();
        check();
        for diagnostic in &mut self.found.borrow_mut()[first..] {
            if diagnostic.source.is_empty() {
                diagnostic.message = format!("{}: {}", subject(), diagnostic.message);
            }
        }
    }

    /// Parses a TOML document and reports syntax errors.
    pub fn parse_toml<'s>(&self, source: &'s str) -> Spanned<DeTable<'s>> {
        let (document, errors) = DeTable::parse_recoverable(source);
        for error in errors {
            let span = error.span().unwrap_or(source.len()..source.len());
            self.error(InvalidToml, &span, error.message()).label("invalid TOML");
        }
        document
    }

    /// Reports an error. The file cannot be used.
    pub fn error(
        &self,
        code: ScenarioCode,
        span: &Span,
        message: impl Into<String>,
    ) -> DiagnosticBuilder<'_> {
        let mut found = self.found.borrow_mut();
        let error = if !is_in_file(span) {
            let error = Diagnostic::error(code, (self.file.as_str(), Arc::from("")), 0..0, message);
            Diagnostic { call_site: self.call_sites.get(span.end).copied(), ..error }
        } else {
            Diagnostic::error(
                code,
                (self.file.as_str(), self.source.clone()),
                span.clone(),
                message,
            )
        };
        found.push(Diagnostic { label: "here".to_string(), ..error });
        DiagnosticBuilder { found: &self.found, index: found.len() - 1 }
    }

    /// Reports a warning. The scenario can still be run.
    pub fn warn(
        &self,
        code: ScenarioCode,
        span: &Span,
        message: impl Into<String>,
    ) -> DiagnosticBuilder<'_> {
        self.error(code, span, message).edit(|diagnostic| diagnostic.severity = Severity::Warning)
    }

    /// Records where a name or keyword is written.
    pub fn mention(&self, name: &str, span: &Span) {
        self.mentions.borrow_mut().push(Located { value: name.to_string(), span: span.clone() });
    }

    /// Runs `read` without recording locations, for names that are never checked.
    pub fn without_mentions<T>(&self, read: impl FnOnce() -> T) -> T {
        let count = self.mentions.borrow().len();
        let value = read();
        self.mentions.borrow_mut().truncate(count);
        value
    }

    pub fn has_errors(&self) -> bool {
        !self.found.borrow().is_empty()
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns `read` if no errors were reported, and otherwise the errors.
    pub fn finish<T>(&self, read: Option<T>) -> Result<T, Vec<Diagnostic>> {
        if read.is_none() && !self.has_errors() {
            // An empty list of errors would look like success.
            let report = self.error(OutOfRange, &(0..0), "a value in this file is invalid");
            report.help("this is a bug in rehearsal: please report it and attach this file");
        }
        match read {
            Some(read) if !self.has_errors() => Ok(read),
            _ => Err(self.take_sorted()),
        }
    }

    /// Returns the errors that were reported, if any.
    pub fn into_result(self) -> Result<(), Vec<Diagnostic>> {
        self.finish(Some(()))
    }

    /// Returns all diagnostics, ordered by location.
    pub fn take_sorted(&self) -> Vec<Diagnostic> {
        let mut found = self.found.take();
        found.sort_by_key(|found| (found.span.start, found.span.end, found.code));
        found
    }
}

/// The maximum number of valid names that a help message lists.
const SUGGESTED_NAMES_MAX: usize = 70;

/// Adds details to the diagnostic that was just reported.
pub struct DiagnosticBuilder<'a> {
    found: &'a RefCell<Vec<Diagnostic>>,
    index: usize,
}

impl DiagnosticBuilder<'_> {
    fn edit(self, edit: impl FnOnce(&mut Diagnostic)) -> Self {
        edit(&mut self.found.borrow_mut()[self.index]);
        self
    }

    /// Sets the label shown at the primary location.
    pub fn label(self, label: impl Into<String>) -> Self {
        self.edit(|diagnostic| diagnostic.label = label.into())
    }

    /// Adds a related location with a message, unless it is the same location.
    pub fn also(self, span: &Span, label: impl Into<String>) -> Self {
        self.edit(|diagnostic| {
            if *span != diagnostic.span && is_in_file(span) && !diagnostic.source.is_empty() {
                diagnostic.related.push((span.clone(), label.into()));
            }
        })
    }

    /// Sets the suggested fix.
    pub fn help(self, help: impl Into<String>) -> Self {
        self.edit(|diagnostic| diagnostic.help = Some(help.into()))
    }

    /// Suggests the keyword of which `wrong` is a synonym, or else a similar name. If there is
    /// neither, lists all valid names, unless there are too many.
    pub fn suggest<'n>(self, wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Self {
        let mut names: Vec<_> = names.into_iter().collect();
        names.dedup();
        if let Some(keyword) = synonyms::keyword_for(wrong, &names) {
            return self.help(format!("write `{keyword}` instead of `{wrong}`"));
        }
        match did_you_mean(wrong, names.iter().copied()) {
            Some(help) => self.help(help),
            None if names.is_empty() || names.len() > SUGGESTED_NAMES_MAX => self,
            None => {
                let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
                self.help(format!("expected one of {}", names.join(", ")))
            }
        }
    }
}
