//! Detects the general symptoms of a bug in one JVM: unexpected exceptions, dead threads, deadlocks
//! and retry loops without backoff.

mod allow_list;
mod retries;
mod stack_trace;
#[cfg(test)]
mod tests;

use history::{JvmFailure, JvmSymptom};
use machine::Instant;
use process::Activity;

use self::retries::{RETRIES_MAX, RetryTracker};
use self::stack_trace::Throwable;
use super::log_line::LogLine;
use super::observer::Role;
use super::wire::KafkaMessage;

/// The exceptions that signal a programming error instead of a fault.
const BUG_CLASSES: [&str; 17] = [
    "java.lang.ArithmeticException",
    "java.lang.ArrayIndexOutOfBoundsException",
    "java.lang.AssertionError",
    "java.lang.ClassCastException",
    "java.lang.IllegalArgumentException",
    "java.lang.IllegalMonitorStateException",
    "java.lang.IllegalStateException",
    "java.lang.IndexOutOfBoundsException",
    "java.lang.NegativeArraySizeException",
    "java.lang.NullPointerException",
    "java.lang.StackOverflowError",
    "java.lang.StringIndexOutOfBoundsException",
    "java.lang.UnsupportedOperationException",
    "java.nio.BufferOverflowException",
    "java.util.ConcurrentModificationException",
    "java.util.NoSuchElementException",
    "scala.MatchError",
];

/// The logger name under which `Main.java` reports a deadlock.
pub const DEADLOCK_LOGGER: &str = "rehearsal.Deadlock";

#[derive(Debug)]
pub struct Finding {
    pub failure: JvmFailure,
    /// Why this is not a violation, if it is on the allow list.
    pub allowed_because: Option<&'static str>,
}

/// Observes one process.
#[derive(Default)]
pub struct JvmObserver {
    /// The lines of the latest log entry, which has not been evaluated yet.
    entry: Vec<String>,
    retries: RetryTracker,
}

impl JvmObserver {
    pub fn on_activity(&mut self, activity: &Activity, node: &str) -> Option<Finding> {
        let complete = match activity {
            Activity::Logged(line) if LogLine::parse(line).is_some() => {
                std::mem::replace(&mut self.entry, vec![line.clone()])
            }
            Activity::Logged(line) => {
                self.entry.push(line.clone());
                return None;
            }
            // The process may never log again, so a stack trace is evaluated in the same step.
            Activity::Idle if self.entry.len() > 1 => std::mem::take(&mut self.entry),
            _ => return None,
        };
        evaluate(&complete, node)
    }

    pub fn on_message(
        &mut self,
        message: &KafkaMessage,
        node: &str,
        role: &Role,
        now: Instant,
    ) -> Option<Finding> {
        let found = self.retries.add(message, role, now)?;
        let api = found.api.name();
        let errors = Vec::from_iter(found.errors.iter().map(ToString::to_string)).join(" and ");
        let failure = JvmFailure {
            symptom: JvmSymptom::RetryLoop,
            identity: format!("{api} retried after {errors}"),
            message: format!(
                "{node} retried {api} {RETRIES_MAX} times in {} ms, each time immediately after \
                 {errors}",
                found.duration.as_millis()
            ),
        };
        Some(Finding { failure, allowed_because: allow_list::for_loop(&found, role) })
    }
}

fn evaluate(entry: &[String], node: &str) -> Option<Finding> {
    let chain = stack_trace::parse(entry);
    let root_cause = chain.last()?;
    let line = LogLine::parse(entry.first()?);
    let bug = chain.iter().rfind(|thrown| BUG_CLASSES.contains(&thrown.class));
    let (symptom, thrown, subject) = match &line {
        Some(line) if line.logger == DEADLOCK_LOGGER => return Some(deadlock(&chain, node)),
        Some(line) if ends_thread(line) => {
            let subject = format!("thread `{}` of {node} died of", line.thread);
            (JvmSymptom::DeadThread, bug.unwrap_or(root_cause), subject)
        }
        _ => (JvmSymptom::Exception, bug?, format!("{node} logged")),
    };

    let mut message = format!("{subject} {thrown}");
    if let Some(line) = &line {
        message += &format!(", after the log message \"{}\"", stack_trace::shorten(line.message));
    }
    let identity = format!("{} in {}", thrown.simple_class(), thrown.method());
    let allowed_because = allow_list::for_exception(symptom, thrown, line.as_ref());
    Some(Finding { failure: JvmFailure { symptom, identity, message }, allowed_because })
}

/// Whether a handler of last resort wrote this line.
fn ends_thread(line: &LogLine<'_>) -> bool {
    let LogLine { logger, message, .. } = *line;
    // `KafkaThread`, and the default handler in `Main.java`
    message.starts_with("Uncaught exception in thread")
        // `ShutdownableThread`
        || message.ends_with("Error due to")
        // `KafkaEventQueue`
        || message.ends_with("event handler thread exiting with exception")
        // `MultiThreadedEventProcessor`
        || message.ends_with("Exiting with exception.")
        || logger.ends_with(".ZooKeeperThread")
        || logger.ends_with(".ZooKeeperCriticalThread")
        || logger.ends_with(".NIOServerCnxnFactory") && message.ends_with(" died")
}

/// `threads` has one stack trace for each thread in a cycle.
fn deadlock(threads: &[Throwable<'_>], node: &str) -> Finding {
    let mut methods = Vec::from_iter(threads.iter().map(Throwable::method));
    methods.sort_unstable();
    methods.dedup();
    let waits = threads.iter().map(|thread| format!("{} at {}", thread.message, thread.frame()));
    let failure = JvmFailure {
        symptom: JvmSymptom::Deadlock,
        identity: methods.join(" and "),
        message: format!("{node} has a deadlock: {}", Vec::from_iter(waits).join("; ")),
    };
    Finding { failure, allowed_because: None }
}
