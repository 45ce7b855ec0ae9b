//! Parses the output of Java's `Throwable.printStackTrace`.

use std::fmt;

const APACHE_PACKAGES: [&str; 3] = ["kafka.", "org.apache.kafka.", "org.apache.zookeeper."];
const RUNTIME_PACKAGES: [&str; 4] = ["java.", "jdk.", "sun.", "scala."];
/// `inLock` and its variants, which would give unrelated deadlocks the same identity.
const LOCK_HELPERS: [&str; 2] = [".CoreUtils$.in", ".LockUtils.in"];
const QUOTED_CHARS_MAX: usize = 160;

pub struct Throwable<'a> {
    /// The full name, such as `java.io.IOException`.
    pub class: &'a str,
    /// The first line of the message, which may be empty.
    pub message: &'a str,
    /// Innermost first: `kafka.log.LogManager.startup(LogManager.scala:42)`.
    pub frames: Vec<&'a str>,
}

/// Returns the exception in a log entry, followed by its causes. Suppressed exceptions are skipped.
pub fn parse(entry: &[String]) -> Vec<Throwable<'_>> {
    let mut chain: Vec<Throwable<'_>> = Vec::new();
    for line in entry {
        if let Some(frame) = line.strip_prefix("\tat ") {
            if let Some(thrown) = chain.last_mut() {
                thrown.frames.push(frame);
            }
        } else if let Some(count) = omitted_frames(line) {
            if let [.., outer, cause] = &mut chain[..] {
                cause.frames.extend(&outer.frames[outer.frames.len().saturating_sub(count)..]);
            }
        } else if let Some(thrown) = Throwable::from_heading(line) {
            chain.push(thrown);
        }
    }
    chain
}

/// The number of frames that a cause shares with the enclosing exception.
fn omitted_frames(line: &str) -> Option<usize> {
    line.strip_prefix("\t... ")?.strip_suffix(" more")?.parse().ok()
}

fn without_package(frame: &str) -> &str {
    &frame[frame.find(char::is_uppercase).unwrap_or(0)..]
}

/// Truncates a message, which may contain a whole request.
pub fn shorten(message: &str) -> String {
    match message.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &message[..end]),
        None => message.to_owned(),
    }
}

impl<'a> Throwable<'a> {
    fn from_heading(line: &'a str) -> Option<Self> {
        let line = line.strip_prefix("Caused by: ").unwrap_or(line);
        let (class, message) = line.split_once(": ").unwrap_or((line, ""));
        let thrown = Self { class, message, frames: Vec::new() };
        let is_class = class.contains('.')
            && class.chars().all(|next| next.is_alphanumeric() || "._$".contains(next))
            && thrown.simple_class().starts_with(char::is_uppercase);
        is_class.then_some(thrown)
    }

    pub fn simple_class(&self) -> &'a str {
        self.class.rsplit_once('.').map_or(self.class, |(_, name)| name)
    }

    /// The innermost frame in Kafka or ZooKeeper, or else the innermost frame, without its package.
    pub fn frame(&self) -> &'a str {
        let own = self
            .frames
            .iter()
            .filter(|frame| !LOCK_HELPERS.iter().any(|helper| frame.contains(helper)))
            .find(|frame| APACHE_PACKAGES.iter().any(|package| frame.starts_with(package)));
        match own.or(self.frames.first()) {
            Some(&frame) => without_package(frame),
            None => "an unknown method",
        }
    }

    /// The innermost frame outside the Java and Scala libraries, which may be in the user's code.
    fn throwing_frame(&self) -> &'a str {
        let mut frames = self.frames.iter().copied();
        let found =
            frames.find(|frame| !RUNTIME_PACKAGES.iter().any(|package| frame.starts_with(package)));
        found.map_or(self.frame(), without_package)
    }

    /// [`Self::frame`] without its file and line: `LogManager.startup`.
    pub fn method(&self) -> &'a str {
        let frame = self.frame();
        frame.split_once('(').map_or(frame, |(method, _)| method)
    }
}

impl fmt::Display for Throwable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.simple_class(), self.throwing_frame())?;
        if !self.message.is_empty() {
            write!(f, ": \"{}\"", shorten(self.message))?;
        }
        Ok(())
    }
}
