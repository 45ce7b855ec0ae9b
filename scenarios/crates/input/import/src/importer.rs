//! Collects the results of an import: fatal errors, and the findings and ignored settings that are
//! stored in the cluster.
//!
//! The texts of all files are concatenated, so that a single byte range identifies both the file
//! and the location in it.

use std::cell::RefCell;
use std::ops::Range;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use cluster::diagnostic::Diagnostic;
use cluster::secrets::{mask_text, mask_value};
use cluster::text::ReadError;
use cluster::{Fact, InvalidValue, Topic, Unknown};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::{Finding, IgnoredSetting, Severity};
use report::origin::{Location, Origin};

use super::expansion::Expansion;

/// A value with its location.
#[derive(Clone, Debug)]
pub(super) struct Located<T> {
    pub value: T,
    pub span: Range<usize>,
}

/// A location that a finding can point to.
pub(super) trait FindingPlace {
    fn locate(&self, importer: &Importer<'_>) -> Location;
}

impl FindingPlace for Location {
    fn locate(&self, _: &Importer<'_>) -> Location {
        self.clone()
    }
}

impl FindingPlace for Range<usize> {
    fn locate(&self, importer: &Importer<'_>) -> Location {
        importer.location(self)
    }
}

/// Looks up a value by name. Returns `None` if it does not exist.
pub(super) type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Lists the names in a directory. A path that is not a directory is absent.
pub(super) type Listing<'a> = &'a dyn Fn(&str) -> Result<Vec<String>, ReadError>;

/// Access to inputs other than the given files: referenced files and environment variables.
#[derive(Clone, Copy)]
pub(super) struct Environment<'a> {
    /// Reads a file by path.
    pub file: &'a dyn Fn(&str) -> Result<String, ReadError>,
    pub directory: Listing<'a>,
    /// Reads an environment variable.
    pub variable: Lookup<'a>,
}

pub(super) struct Importer<'a> {
    files: Vec<SourceFile>,
    surroundings: Environment<'a>,
    pub expansion: Expansion,
    /// The paths that the import has tried to read.
    requested: RefCell<SortedSet<String>>,
    /// The cause for each referenced file that could not be read. Any of them aborts the import.
    pub unreadable: RefCell<SortedMap<String, String>>,
    /// The variables from `.env`. Environment variables take precedence.
    pub env_file: SortedMap<String, String>,
    /// The main compose file. Relative paths are resolved against its directory.
    pub main_file: String,
    /// A prefix for service names, because the files for different machines may reuse the same
    /// names.
    pub name_prefix: String,
    /// If set, only these nodes are imported.
    pub selection: Option<SortedSet<String>>,
    /// Where the first Kafka node is defined.
    pub first_node: Option<Location>,
    /// Variables that the files reference but that are not set.
    pub unset_variables: SortedSet<String>,
    /// Whether some servers have no file, in which case the cluster may also have more brokers.
    pub is_incomplete: bool,
    /// Errors that abort the import.
    pub errors: Vec<Diagnostic>,
    /// Findings, each with the name of its node. The name is empty for cluster-wide findings.
    findings: Vec<(String, Finding)>,
    pub unknowns: Vec<Unknown>,
    /// Topics created by commands in the files.
    pub created_topics: Vec<Located<Topic>>,
    /// The location of each topic's description in tool output or a resource.
    pub topic_locations: SortedMap<String, Location>,
    /// Ports published by containers outside the cluster, such as proxies.
    pub ports_of_others: SortedSet<u16>,
    pub ignored: Vec<IgnoredSetting>,
}

struct SourceFile {
    /// The file's offset in the concatenated text.
    base: usize,
    name: String,
    text: Arc<str>,
    /// The offset of each line in the text.
    line_starts: Vec<usize>,
}

impl<'a> Importer<'a> {
    pub fn new(surroundings: Environment<'a>) -> Self {
        Self {
            files: Vec::new(),
            surroundings,
            expansion: Expansion::default(),
            requested: RefCell::default(),
            unreadable: RefCell::default(),
            env_file: SortedMap::new(),
            main_file: String::new(),
            name_prefix: String::new(),
            selection: None,
            first_node: None,
            unset_variables: SortedSet::new(),
            is_incomplete: false,
            errors: Vec::new(),
            findings: Vec::new(),
            unknowns: Vec::new(),
            created_topics: Vec::new(),
            topic_locations: SortedMap::new(),
            ports_of_others: SortedSet::new(),
            ignored: Vec::new(),
        }
    }

    /// Adds a file. Returns the offset of its text.
    pub fn add_file(&mut self, name: &str, text: &str) -> usize {
        // The gap of one byte keeps the end of a file distinct from the start of the next.
        let base = self.files.last().map_or(0, |last| last.base + last.text.len() + 1);
        let line_ends = text.match_indices('\n').map(|(newline, _)| newline + 1);
        let line_starts = std::iter::once(0).chain(line_ends).collect();
        self.files.push(SourceFile { base, name: name.to_owned(), text: text.into(), line_starts });
        base
    }

    /// Reads a file. The path is relative to the user's working directory. Callers may take `None`
    /// for an absent file, because an unreadable one aborts the import.
    pub fn read(&self, path: &str) -> Option<String> {
        self.unless_absent(path, self.try_read(path))
    }

    /// Like [`Self::read`], for a file on which nothing depends if it is unreadable.
    pub fn try_read(&self, path: &str) -> Result<String, ReadError> {
        self.requested.borrow_mut().insert(normalize_path(path));
        // Exceeding the limit aborts the import too.
        if self.expansion.is_exceeded() {
            return Err(ReadError::Absent);
        }
        let text = (self.surroundings.file)(path)?;
        if self.expansion.admit(text.len()) { Ok(text) } else { Err(ReadError::Absent) }
    }

    /// The names in a directory in lexical order, or `None` if the path is not a directory.
    #[cfg(any(feature = "ansible", feature = "terraform"))]
    pub fn list(&self, path: &str) -> Option<Vec<String>> {
        if self.expansion.is_exceeded() {
            return None;
        }
        let names = self.unless_absent(path, (self.surroundings.directory)(path));
        // Symbolic links can make a directory contain itself.
        names.filter(|_| self.expansion.admit(path.len()))
    }

    fn unless_absent<T>(&self, path: &str, result: Result<T, ReadError>) -> Option<T> {
        if let Err(ReadError::Unreadable(cause)) = &result {
            self.unreadable.borrow_mut().insert(path.to_owned(), cause.clone());
        }
        result.ok()
    }

    /// Resolves `${NAME}` from the environment, falling back to `.env`.
    pub fn variable(&self, name: &str) -> Option<String> {
        if self.expansion.is_exceeded() {
            return None;
        }
        let value = (self.surroundings.variable)(name).or_else(|| self.env_file.get(name).cloned());
        value.filter(|value| self.expansion.admit(value.len()))
    }

    /// Resolves a path relative to the compose file's directory.
    pub fn resolve_path(&self, path: &str) -> String {
        join_path(&self.main_file, path)
    }

    /// Whether a node is part of the requested cluster.
    pub fn is_selected(&self, node: &str) -> bool {
        self.selection.as_ref().is_none_or(|nodes| nodes.contains(node))
    }

    /// The service name with its machine prefix, which makes it unique across machines.
    fn full_name(&self, service: &str) -> String {
        match service {
            "" => String::new(),
            service => format!("{}{service}", self.name_prefix),
        }
    }

    /// Whether another file references `path`.
    pub fn is_requested(&self, path: &str) -> bool {
        self.requested.borrow().contains(&normalize_path(path))
    }

    fn file_at(&self, place: usize) -> &SourceFile {
        let file = self.files.iter().rfind(|file| file.base <= place);
        file.expect("every offset belongs to an added file")
    }

    /// The content of the file at offset `base`.
    pub fn text_at(&self, base: usize) -> Arc<str> {
        self.file_at(base).text.clone()
    }

    /// The text in a range of a file.
    pub fn text_in(&self, span: &Range<usize>) -> &str {
        let file = self.file_at(span.start);
        file.text.get(span.start - file.base..span.end - file.base).unwrap_or_default()
    }

    /// Whether reports would mask `word` in the lines covered by `span`.
    pub fn is_masked(&self, word: &str, span: &Range<usize>) -> bool {
        let file = self.file_at(span.start);
        let before = file.text.get(..span.start - file.base).unwrap_or_default();
        let key = before.rsplit('\n').next().unwrap_or_default();
        !cluster::secrets::mask_source(&format!("{key}{}", self.text_in(span))).contains(word)
    }

    pub fn location(&self, span: &Range<usize>) -> Location {
        let file = self.file_at(span.start);
        let offset = file.text.floor_char_boundary(span.start - file.base);
        let line = file.line_starts.partition_point(|start| *start <= offset);
        let column = file.text[file.line_starts[line - 1]..offset].chars().count() + 1;
        Location { path: file.name.clone(), line, column }
    }

    pub fn origin(&self, span: &Range<usize>) -> Origin {
        Origin::File(self.location(span))
    }

    /// Reports an error that aborts the import.
    pub fn refuse(
        &mut self,
        code: FindingCode,
        span: &Range<usize>,
        message: impl Into<String>,
        label: &str,
        help: impl Into<String>,
    ) {
        let file = self.file_at(span.start);
        let start = span.start - file.base;
        let end = (span.end - file.base).min(file.text.len()).max(start);
        let message = mask_text(&message.into());
        let error = Diagnostic::error(code, (&file.name, file.text.clone()), start..end, message);
        let label = label.to_owned();
        let help = Some(mask_text(&help.into()));
        self.errors.push(Diagnostic { label, help, ..error });
    }

    /// Parses a name or an address. An invalid one aborts the import.
    pub fn validate<T: FromStr<Err = InvalidValue>>(
        &mut self,
        text: &str,
        span: &Range<usize>,
    ) -> Option<T> {
        match T::from_str(text) {
            Ok(value) => Some(value),
            Err(error) => {
                let help = format!("{}. If the file is a template, render it first", error.help());
                self.refuse(FindingCode::IncompleteFiles, span, error.to_string(), "here", help);
                None
            }
        }
    }

    /// Adds a finding about a node, or about the whole cluster if `node` is empty.
    pub fn report(
        &mut self,
        severity: Severity,
        rule: FindingCode,
        place: &impl FindingPlace,
        node: &str,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        let location = place.locate(self);
        let message = mask_text(&message.into());
        let help = mask_text(&help.into());
        let finding = Finding { rule, severity, location, message, help, is_simulated: true };
        self.findings.push((self.full_name(node), finding));
    }

    /// Adds an error finding whose effect the simulation does not reproduce.
    pub fn report_unsimulated(
        &mut self,
        rule: FindingCode,
        place: &impl FindingPlace,
        node: &str,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.report(Severity::Error, rule, place, node, message, help);
        if let Some((_, finding)) = self.findings.last_mut() {
            finding.is_simulated = false;
        }
    }

    /// Adds a finding without a hint. These are common, so the report prints each on one line.
    pub fn remark(
        &mut self,
        severity: Severity,
        rule: FindingCode,
        place: &impl FindingPlace,
        node: &str,
        message: impl Into<String>,
    ) {
        self.report(severity, rule, place, node, message, "");
    }

    /// F08: records a simplification that cannot turn a failure into a pass, or the documented
    /// behaviour of a platform. Anything else is [`Self::unknown`].
    pub fn assume(&mut self, place: &impl FindingPlace, message: impl Into<String>) {
        self.remark(Severity::Information, FindingCode::Assumption, place, "", message);
    }

    /// F10: records that the input does not establish a fact, so that no answer that depends on it
    /// can pass. `help` names the one option, file or command that supplies it.
    pub fn unknown(
        &mut self,
        fact: Fact,
        place: &impl FindingPlace,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        let message = mask_text(&message.into());
        if self.unknowns.iter().all(|known| known.fact != fact || known.message != message) {
            let location = place.locate(self);
            self.unknowns.push(Unknown { fact, location, message, help: mask_text(&help.into()) });
        }
    }

    /// Records a setting that has no effect.
    pub fn ignore(
        &mut self,
        node: &str,
        name: &str,
        value: &str,
        span: &Range<usize>,
        reason: &str,
    ) {
        let location = self.location(span);
        let node = self.full_name(node);
        let value = mask_value(name, value);
        let name = mask_text(name);
        let reason = mask_text(reason);
        let ignored = IgnoredSetting { node, name, value, location, reason };
        if !self.ignored.contains(&ignored) {
            self.ignored.push(ignored);
        }
    }

    /// Withdraws the findings for these rules about a node, for example when a service turns out
    /// not to be a server.
    pub fn withdraw_findings(&mut self, node: &str, rules: &[FindingCode]) {
        let node = self.full_name(node);
        self.findings.retain(|(of, finding)| *of != node || !rules.contains(&finding.rule));
    }

    /// Withdraws the findings for these rules about all nodes.
    pub fn withdraw_all(&mut self, rules: &[FindingCode]) {
        self.findings.retain(|(_, finding)| !rules.contains(&finding.rule));
    }

    /// Reports the unknowns, and withdraws the findings that would be based on their placeholders.
    pub fn take_unknowns(&mut self) -> Vec<Unknown> {
        use FindingCode::*;
        let unknowns = std::mem::take(&mut self.unknowns);
        for Unknown { fact, location, message, help } in &unknowns {
            self.report(Severity::Warning, UnknownValue, location, "", message, help);
            if *fact == Fact::Settings
                || matches!(fact, Fact::Setting(key) if key.ends_with(".replication.factor"))
            {
                let rules = [
                    InternalTopicsImpossible,
                    MinIsrTooHigh,
                    UnreplicatedTopics,
                    UnreplicatedOffsets,
                ];
                // Findings without a node are about the topics that the input describes.
                self.findings
                    .retain(|(node, finding)| node.is_empty() || !rules.contains(&finding.rule));
            }
        }
        unknowns
    }

    /// The first error about this Kafka node whose effect is simulated.
    pub fn first_error_of(&self, node: &str) -> Option<&Finding> {
        self.findings
            .iter()
            .filter(|(subject, _)| subject == node)
            .map(|(_, finding)| finding)
            .find(|finding| finding.severity == Severity::Error && finding.is_simulated)
    }

    /// All findings, the most severe first. Identical findings about several nodes are merged.
    pub fn take_findings(&mut self) -> Vec<Finding> {
        let mut groups: Vec<(Vec<String>, Finding)> = Vec::new();
        for (node, finding) in std::mem::take(&mut self.findings) {
            if !node.is_empty() && !self.is_selected(&node) {
                continue;
            }
            let identical = groups.iter_mut().find(|(_, first)| {
                first.rule == finding.rule
                    && first.message == finding.message
                    && first.help == finding.help
            });
            match identical {
                Some((nodes, _)) if nodes.contains(&node) => {}
                Some((nodes, _)) => nodes.push(node),
                None => groups.push((vec![node], finding)),
            }
        }

        groups.sort_by_key(|(_, finding)| finding.severity);
        let mut findings = Vec::new();
        for (nodes, mut finding) in groups {
            let names = join_names(&nodes);
            if !names.is_empty() {
                finding.message = format!("{names}: {}", finding.message);
            }
            findings.push(finding);
        }
        findings
    }
}

/// Lists with more names than this are truncated.
const NAMES_MAX: usize = 12;
const NAME_CHARS_MAX: usize = 60;

/// Joins names into a list: `a`, `a and b`, `a, b and c`.
pub fn join_names<S: AsRef<str>>(names: &[S]) -> String {
    let names: Vec<&str> =
        names.iter().map(AsRef::as_ref).filter(|name| !name.is_empty()).collect();
    match names.as_slice() {
        [] => String::new(),
        [only] => (*only).to_owned(),
        _ if names.len() > NAMES_MAX => {
            let shown = &names[..NAMES_MAX - 2];
            format!("{} and {} others", shown.join(", "), names.len() - shown.len())
        }
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Sanitises a name for use in scenarios and reports. The result has at most 60 characters:
/// letters, digits, `.`, `_` and `-`.
pub(super) fn sanitize_name(name: &str) -> String {
    let mut plain = String::new();
    for letter in name.chars().take(NAME_CHARS_MAX) {
        let is_allowed = letter.is_ascii_alphanumeric() || "._-".contains(letter);
        plain.push(if is_allowed { letter } else { '-' });
    }
    plain.trim_matches(['-', '.']).to_owned()
}

/// Resolves `path` relative to the directory of `file`.
pub(super) fn join_path(file: &str, path: &str) -> String {
    // A pipe (`<(docker compose config)`) has no directory.
    let is_pipe = ["/dev/fd/", "/dev/stdin", "/proc/"].iter().any(|start| file.starts_with(start));
    let directory = if is_pipe { None } else { Path::new(file).parent() };
    let directory = directory.unwrap_or(Path::new(""));
    directory.join(path.strip_prefix("./").unwrap_or(path)).display().to_string()
}

/// The directory of a file, in a form that can be compared.
#[cfg(any(feature = "ansible", feature = "terraform"))]
pub(super) fn directory_of(file: &str) -> String {
    normalize_path(&join_path(file, "."))
}

/// The part of a path after its last separator.
pub(super) fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or_default()
}

/// Normalises a path: removes `.` and `x/..`.
pub(super) fn normalize_path(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split(['/', '\\']) {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    parts.join("/")
}
