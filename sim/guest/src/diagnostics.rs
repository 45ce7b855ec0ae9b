//! Captures the panics and `tracing` events of guests, and detects calls that would bypass the
//! simulation.

use std::fmt::{self, Write};
use std::panic;
use std::sync::Once;

use machine::{Level, panic_message};
use tokio::runtime::{Builder, RngSeed, Runtime};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};
use world::Panic;
use world::guests::GuestEvent;

use crate::process::ProcessId;
use crate::state::{RunState, emit, fail};

const USE_MADSIM_TOKIO: &str = "The real tokio does not run in the simulation. For tasks and \
    timers, put `tokio = { package = \"madsim-tokio\", version = \"0.2\" }` in Cargo.toml; for \
    sockets and files, use `rehearsal::guest::{net, fs}`";

/// Keeps a guest's panic for the report instead of printing it.
pub(crate) fn install_panic_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            let Some(process) = ProcessId::try_current() else { return previous(panic) };
            let place = panic.location().map(ToString::to_string);
            let panic = Panic::new(panic_message(panic.payload()), place);
            // This is how madsim's task library reacts to a panic while it drops a task.
            if panic.message == "aborting the process" {
                explain_abort(process);
            }
            process.with(|process| process.last_panic = Some(panic));
        }));
    });
}

fn explain_abort(process: ProcessId) {
    let Some(panic) = process.with(|process| process.last_panic.clone()) else { return };
    let seed = RunState::with(|run| run.setup.seed);
    let text = format!(
        "\nWith seed {seed}, a destructor in guest {} panicked: {panic}\n\
         Tasks are dropped when they are cancelled, and at the end of each run.\n",
        process.name()
    );
    // The test harness would capture `eprint!`, and the abort would then lose the text.
    let _ = std::io::Write::write_all(&mut std::io::stderr(), text.as_bytes());
}

/// The failure of a process in which a task has died of a panic.
pub(crate) fn panic_failure(process: ProcessId) -> GuestEvent {
    let panic = process.with(|process| process.last_panic.clone());
    let panic = panic.unwrap_or_else(|| Panic::new("see the output of your panic hook", None));
    let mut message = format!("{} panicked: {panic}", process.name());
    // These are tokio's words for a missing timer or I/O driver, and for a nested runtime.
    if panic.message.contains("Tokio 1.x") || panic.message.contains("from within a runtime") {
        let place = panic.place.as_deref().unwrap_or("an unknown place");
        message = format!("{} called tokio at {place}. {USE_MADSIM_TOKIO}", process.name());
    }
    GuestEvent::Failed { reason: panic.place.unwrap_or_else(|| "panic".to_owned()), message }
}

/// A real tokio runtime that never runs a task. `select!` and `watch` take their random numbers
/// from the runtime that the thread has entered, and otherwise from a counter that all runs share.
pub(crate) fn seeded_tokio_runtime(seed: u64) -> Runtime {
    let mut builder = Builder::new_current_thread();
    builder.rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
    builder.on_task_spawn(|task| {
        let what = format!("called `tokio::spawn` at {}. {USE_MADSIM_TOKIO}", task.spawned_at());
        fail(ProcessId::try_current(), "real-tokio", &what);
    });
    // tokio asks for a name whenever it starts a thread for blocking work.
    builder.thread_name_fn(|| {
        let what = format!("started a blocking task, as `tokio::fs` does. {USE_MADSIM_TOKIO}");
        fail(ProcessId::try_current(), "real-tokio", &what);
        String::new()
    });
    builder.build().expect("a runtime without drivers needs no resources")
}

/// Turns the events of guests into log lines of their nodes.
pub(crate) struct GuestSubscriber {
    pub keeps_debug_lines: bool,
}

impl Subscriber for GuestSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        if metadata.is_span() {
            // madsim's own sockets and files open a span for each call.
            target.starts_with("madsim::sim::net") || target.starts_with("madsim::sim::fs")
        } else {
            !target.starts_with("madsim::")
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        // `tracing` skips `enabled` if it has cached another thread's interest in the span.
        if self.enabled(span.metadata()) {
            let what = format!(
                "called `{}` of `tokio::net`, `madsim::net` or `madsim::fs`, which no fault \
                 reaches. Use `rehearsal::guest::{{net, fs}}` instead",
                span.metadata().name()
            );
            fail(ProcessId::try_current(), "madsim-io", &what);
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
