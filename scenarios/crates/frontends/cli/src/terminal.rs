//! Terminal output: exit codes, stdout and stderr, colours and width.

use std::io::{ErrorKind, IsTerminal, Write};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::AutoStream;
use anstream::stream::RawStream;
use clap::ColorChoice;
use report::batch::Batch;
use report::replay::SavedRun;
use report::run::Verdict;
use report::style::Style;

use crate::json::{self, ObjectType};

/// The maximum line width. Longer lines are hard to read, even on a wide terminal.
const WIDTH_MAX: usize = 120;

static IS_STDOUT_RESERVED: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Pass = 0,
    Fail = 1,
    Inconclusive = 2,
    Unusable = 3,
    NotDeterministic = 4,
    /// A sweep found an unexplained invariant violation, and no other failure.
    Unexplained = 5,
    /// The exit code of a Rust process that panicked.
    Panicked = 101,
    /// 128 + SIGINT, as shells report it.
    Interrupted = 130,
    /// 128 + SIGPIPE, as shells report it.
    BrokenPipe = 141,
    /// 128 + SIGTERM, as shells report it.
    Terminated = 143,
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Pass => Self::Pass,
            Verdict::Fail => Self::Fail,
            Verdict::Inconclusive => Self::Inconclusive,
        }
    }
}

impl From<&Batch> for Exit {
    fn from(batch: &Batch) -> Self {
        if batch.has_divergence() { Self::NotDeterministic } else { batch.verdict().into() }
    }
}

pub const EXIT_CODES: &str = "\
Exit codes:
  0    PASS
  1    FAIL: an invariant or an expectation was violated
  2    INCONCLUSIVE: nothing failed, but something could not be evaluated
  3    invalid command line, scenario or cluster files
  4    two runs with the same seed differed
  5    `sweep` only: no expectation failed, but an invariant did, for no known reason
  101  the simulator panicked
  130  stopped by SIGINT (Ctrl-C)
  141  the output pipe was closed
  143  stopped by SIGTERM";

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// Sets the colour choice for all further output of this process.
pub fn set_colour(choice: ColorChoice) {
    match choice {
        ColorChoice::Auto => anstream::ColorChoice::Auto,
        ColorChoice::Always => anstream::ColorChoice::Always,
        ColorChoice::Never => anstream::ColorChoice::Never,
    }
    .write_global();
}

/// Reserves stdout for an output file. From now on, [`print`] writes to stderr.
pub fn reserve_stdout() {
    IS_STDOUT_RESERVED.store(true, Ordering::Relaxed);
}

fn is_stdout_reserved() -> bool {
    IS_STDOUT_RESERVED.load(Ordering::Relaxed)
}

/// The style for [`print`].
pub fn stdout_style() -> Style {
    if is_stdout_reserved() { stderr_style() } else { stream_style(&std::io::stdout()) }
}

pub fn is_stdout_terminal() -> bool {
    std::io::stdout().is_terminal()
}

pub fn stderr_style() -> Style {
    stream_style(&std::io::stderr())
}

/// `COLUMNS` takes precedence over the width of the terminal.
fn stream_style(stream: &impl RawStream) -> Style {
    let colour = AutoStream::choice(stream) != anstream::ColorChoice::Never;
    let columns = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    let terminal = if stream.is_terminal() { terminal_size::terminal_size() } else { None };
    let width = columns.or(terminal.map(|(width, _)| usize::from(width.0)));
    Style { colour, width: width.unwrap_or(Style::default().width).min(WIDTH_MAX) }
}

/// Prints a result to stdout, or to stderr if stdout is reserved. Returns `false` if the reader has
/// closed the pipe. Any other error, such as a full disk, terminates the process.
pub fn print(text: &str) -> bool {
    print_verbatim(&make_inert(text))
}

/// Like [`print`], for text that is meant for another program and is already escaped for it.
pub fn print_verbatim(text: &str) -> bool {
    if is_stdout_reserved() {
        write_to_stderr(text);
        return true;
    }
    write_to_stdout(text.as_bytes()).unwrap_or_else(|error| {
        print_to_stderr(&stderr_style().error(&format!("cannot write the output: {error}"), None));
        std::process::exit(Exit::Unusable as i32)
    })
}

/// Returns `false` if the reader has closed the pipe.
pub fn write_to_stdout(bytes: &[u8]) -> std::io::Result<bool> {
    let mut out = std::io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        result => result.map(|()| true),
    }
}

/// Prints one line of JSON.
pub fn print_json(object_type: ObjectType, content: &impl serde::Serialize) -> bool {
    print(&json::line(object_type, content))
}

/// Escapes what a terminal or a CI runner would take for a command: control characters other than
/// those of colours, GitHub's `::name` at the start of a line, and `##[name]` or `##vso[name]`. Any
/// message may quote an input file, and wrapping can move any word to the start of a line. JSON and
/// TOML read the escapes as the original characters.
fn make_inert(text: &str) -> String {
    let mut inert = String::with_capacity(text.len());
    let mut is_line_start = true;
    for (index, letter) in text.char_indices() {
        let is_command = match letter {
            '\n' | '\t' => false,
            ':' => is_line_start && text[index..].starts_with("::"),
            '#' => text[index..].starts_with("##[") || text[index..].starts_with("##vso["),
            '\x1b' => !starts_with_colour(&text[index..]),
            _ => letter.is_control(),
        };
        if is_command {
            inert += &format!("\\u{:04x}", u32::from(letter));
        } else {
            inert.push(letter);
        }
        is_line_start = letter == '\n' || is_line_start && letter.is_whitespace();
    }
    inert
}

fn starts_with_colour(text: &str) -> bool {
    let Some(codes) = text.strip_prefix("\x1b[") else { return false };
    codes.trim_start_matches(|letter| matches!(letter, '0'..='9' | ';')).starts_with('m')
}

pub fn print_to_stderr(text: &str) {
    write_to_stderr(&make_inert(text));
}

fn write_to_stderr(text: &str) {
    // If stderr is closed, there is nowhere to report the error.
    let _ = std::io::stderr().lock().write_all(text.as_bytes());
}

pub fn print_warning(message: &str) {
    print_to_stderr(&stderr_style().wrap_after("warning: ", message));
}

/// Formats a hint such as ``did you mean `a` or `b`?``.
pub fn did_you_mean(names: &[&str]) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
    Some(format!("did you mean {}?", names.join(" or ")))
}

/// Says whether a run is the one that its file has saved, for output that has no report of the run.
pub fn print_saved_run(title: &str, saved: &SavedRun) {
    match saved.difference() {
        Some(difference) => print_warning(&format!("{title}: {difference}")),
        None => print_to_stderr(&format!("{title}: {}\n", saved.message)),
    }
}
