//! The scenario file that is being parsed: its text, the names it refers to, and the diagnostics
//! found.
//!
//! The error codes are explained in [`cluster::diagnostic::codes`]: `E00` syntax, `E01` keys and
//! values, `E02` expressions in strings, `E03` names, `E04` combinations of keys, `E05` times and
//! expectations, `W06` valid scenarios that are probably a mistake.

use std::cell::RefCell;
use std::fmt;
use std::ops::{Deref, Range};
use std::sync::Arc;

use cluster::diagnostic::{Diagnostic, Severity};
use cluster::did_you_mean;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::DeTable;

/// A byte range of the scenario file.
pub type Span = Range<usize>;

/// A value with its location. Comparisons and serialization ignore the location.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Located<T> {
    pub value: T,
    #[serde(skip)]
    pub span: Span,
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

/// Whether `inner` is within `outer`.
pub fn is_within(inner: &Span, outer: &Span) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

/// A name used in the file. It is checked when all names are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameReference {
    pub kind: ReferenceKind,
    /// The name or pattern.
    pub name: String,
    pub span: Span,
}

/// What a name must refer to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReferenceKind {
    /// A server, broker or client, or a pattern that matches at least one.
    Node,
    /// Like `Node`, but the word could also be a state.
    NodeOrState,
    /// A broker, or a pattern that matches only brokers.
    Broker,
    /// A topic of the cluster, or one created by a step.
    Topic,
    /// A partition of a topic (`orders-0`).
    Partition,
    /// A partition of a topic that is checked separately.
    PartitionNumber,
    /// The group of a consumer.
    Group,
    /// A client, or a topic used by clients.
    Client,
    /// A client with this workload, or a topic that selects all clients with this workload on it.
    ClientWithWorkload(&'static str),
    /// A client with `output`, or one that is `transactional`.
    ClientWithSetting(&'static str),
    /// Kafka clients, or copies of the application.
    Sender,
    /// A client with a ZooKeeper session.
    ClientWithSession,
    /// A word that only has a meaning on KRaft.
    KRaftWord,
    /// A word that needs both ZooKeeper and controllers.
    MigrationWord,
    /// Another word for one about ZooKeeper, so it needs a cluster with only one quorum.
    QuorumSynonym,
    /// One of [`crate::expect::COVERAGE_MARKS`].
    Mark,
    Step,
    /// A step with target nodes.
    StepWithVictims,
    /// A step with two sides.
    StepWithPeers,
    /// A step with `on`.
    StepWithMark,
    /// An entry of `[hosts]`.
    Host,
    /// `any N of` this pattern, which must match at least N nodes.
    AnyOf(u64),
    /// `any N of` these entries of `[hosts]`, of which there must be at least N.
    AnyHostsOf(u64),
}

/// Formats diagnostics as text, one after the other. `colour` does not change the text itself.
pub fn render(diagnostics: &[Diagnostic], colour: bool) -> String {
    diagnostics.iter().map(|one| one.render(colour) + "\n").collect()
}

/// Collects diagnostics and references while a file is parsed.
#[derive(Debug)]
pub struct FileContext {
    file: String,
    source: Arc<str>,
    found: RefCell<Vec<Diagnostic>>,
    /// The names used so far.
    pub references: RefCell<Vec<NameReference>>,
}

impl FileContext {
    pub fn new(file: &str, source: &str) -> Self {
        Self {
            file: file.to_string(),
            source: Arc::from(source),
            found: RefCell::default(),
            references: RefCell::default(),
        }
    }

    /// Parses a TOML document and reports syntax errors.
    pub fn parse_toml<'s>(&self, source: &'s str) -> Spanned<DeTable<'s>> {
        let (document, errors) = DeTable::parse_recoverable(source);
        for error in errors {
            let span = error.span().unwrap_or(source.len()..source.len());
            self.error("E0001", &span, error.message()).label("not TOML");
        }
        document
    }

    /// Reports an error. The file cannot be used.
    pub fn error(
        &self,
        code: &'static str,
        span: &Span,
        message: impl Into<String>,
    ) -> DiagnosticBuilder<'_> {
        let mut found = self.found.borrow_mut();
        let place = (self.file.as_str(), self.source.clone());
        let error = Diagnostic::error(code, place, span.clone(), message);
        found.push(Diagnostic { label: "here".to_string(), ..error });
        DiagnosticBuilder { found: &self.found, index: found.len() - 1 }
    }

    /// Reports a warning. The scenario can still be run.
    pub fn warn(
        &self,
        code: &'static str,
        span: &Span,
        message: impl Into<String>,
    ) -> DiagnosticBuilder<'_> {
        self.error(code, span, message).edit(|one| one.severity = Severity::Warning)
    }

    /// Records a name to be checked later.
    pub fn mention(&self, kind: ReferenceKind, name: &str, span: &Span) {
        let reference = NameReference { kind, name: name.to_string(), span: span.clone() };
        self.references.borrow_mut().push(reference);
    }

    pub fn has_errors(&self) -> bool {
        !self.found.borrow().is_empty()
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns `value` if there are no errors.
    pub fn finish<T>(&self, read: Option<T>) -> Result<T, Vec<Diagnostic>> {
        match read {
            Some(read) if !self.has_errors() => Ok(read),
            _ => Err(self.take_sorted()),
        }
    }

    /// Returns all diagnostics, ordered by location.
    pub fn take_sorted(&self) -> Vec<Diagnostic> {
        let mut found = self.found.take();
        found.sort_by_key(|found| (found.span.start, found.span.end, found.code));
        found
    }
}

/// If there are more names, they are not listed in the help.
const SUGGESTED_NAMES_MAX: usize = 60;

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

    /// Sets the message at the location itself.
    pub fn label(self, label: impl Into<String>) -> Self {
        self.edit(|one| one.label = label.into())
    }

    /// Adds a related location with a message, unless it is the same location.
    pub fn also(self, span: &Span, label: impl Into<String>) -> Self {
        self.edit(|one| {
            if *span != one.span {
                one.related.push((span.clone(), label.into()));
            }
        })
    }

    /// Sets the suggested fix.
    pub fn help(self, help: impl Into<String>) -> Self {
        self.edit(|one| one.help = Some(help.into()))
    }

    /// Suggests a similar name for `wrong`. If there is none, lists all names, unless there are too
    /// many.
    pub fn suggest<'n>(self, wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Self {
        let mut names: Vec<_> = names.into_iter().collect();
        names.dedup();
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
