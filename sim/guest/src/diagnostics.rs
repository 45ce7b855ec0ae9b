//! Captures the panics and `tracing` events of guests.

use std::fmt::{self, Write};
use std::panic;
use std::sync::Once;

use machine::{Level, panic_message};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};
use world::Panic;
use world::guests::GuestEvent;

use crate::guards;
use crate::process::ProcessId;
use crate::state::{RunState, emit, fail};

pub(crate) const USES_MADSIM: &str = "used a task, a timer, a socket or a file of `madsim-tokio` or \
    `madsim`, which the simulation does not run. Depend on the real tokio";

/// Words in tokio's panics, and what the guest has then done.
const TOKIO_MISUSES: [(&str, &str); 3] = [
    (
        "IO is disabled",
        "used tokio's real sockets or signals, which no fault reaches. Use `rehearsal::guest::net` \
         or `rehearsal::guest::signal`",
    ),
    (
        "Cannot start a runtime",
        "started a second runtime. Pass the async function itself, without `#[tokio::main]`",
    ),
    ("cannot call `block_in_place`", "used `block_in_place`. Use `spawn_blocking`"),
];

/// Makes a guest's panic fail the run instead of being printed. That includes a panic that is
/// caught, because a `LocalSet` catches those of its tasks.
pub(crate) fn install_panic_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // If the processes are borrowed, this crate itself has panicked.
            let is_free = RunState::try_with(|run| run.processes.try_borrow_mut().is_ok());
            let Some(process) = ProcessId::try_current().filter(|_| is_free == Some(true)) else {
                return previous(panic);
            };
            let place = panic.location().map(ToString::to_string);
            let panic = Panic::new(panic_message(panic.payload()), place);
            let place = panic.place.as_deref().unwrap_or("an unknown place");
            let misuse = TOKIO_MISUSES.iter().find(|(words, _)| panic.message.contains(words));
            let what = match misuse {
                Some((_, what)) => format!("{what} ({place})"),
                None => format!("panicked: {panic}"),
            };
            // A server may also give up on a disk error by unwrapping it. In a spawned task, that
            // would leave the process running with whatever the task had half done.
            let gives_up = panic.message.contains(machine::DiskError::Io.text())
                && process.with(|it| it.main_task == tokio::task::try_id());
            if !(gives_up && process.with(|it| it.exit_after_disk_error(&panic.message))) {
                fail(Some(process), place, &what);
            }
        }));
    });
}

/// Turns the events of guests into log lines of their nodes.
pub(crate) struct GuestSubscriber {
    pub keeps_debug_lines: bool,
}

impl Subscriber for GuestSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        if metadata.is_span() {
            // madsim opens a span for each task, and for each call of its sockets and files.
            target.starts_with("madsim::")
        } else {
            !target.starts_with("madsim::")
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        // `tracing` skips `enabled` if it has cached another thread's interest in the span.
        if self.enabled(span.metadata()) && guards::is_in_guest() {
            fail(ProcessId::try_current(), "madsim", USES_MADSIM);
        }
        Id::from_u64(1)
    }

    fn event(&self, event: &Event<'_>) {
        let level = match *event.metadata().level() {
            tracing::Level::ERROR | tracing::Level::WARN => Level::Warning,
            tracing::Level::INFO => Level::Info,
            _ if self.keeps_debug_lines => Level::Debug,
            _ => return,
        };
        if !self.enabled(event.metadata()) {
            return;
        }
        let Some(process) = ProcessId::try_current() else { return };

        let mut text = String::new();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            // A value that fails to format is left out.
            let _ = match field.name() {
                "message" => write!(text, "{value:?} "),
                name => write!(text, "{name}={value:?} "),
            };
        });
        text.pop();
        emit(Some(process), GuestEvent::Logged { level, text });
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}
