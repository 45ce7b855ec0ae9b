//! Catches panics in machines. Such a panic is a finding of the run, so it is returned with its
//! source location instead of being printed. All other panics are printed as usual.

use std::cell::Cell;
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use machine::panic_message;

thread_local! {
    static IS_IN_MACHINE: Cell<bool> = const { Cell::new(false) };
    /// The file and line of the panic that is being caught.
    static PLACE: Cell<Option<String>> = const { Cell::new(None) };
}

/// A panic caught in a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Panic {
    /// The message, on one line.
    pub message: String,
    /// The file and line. `None` if the program has replaced the panic hook.
    pub place: Option<String>,
}

impl Panic {
    /// Joins the lines of `message`.
    pub fn new(message: &str, place: Option<String>) -> Self {
        Self { message: message.split_whitespace().collect::<Vec<_>>().join(" "), place }
    }
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Some(place) => write!(f, "{} ({place})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Installs a panic hook, which is the only way to obtain a panic's source location.
pub(crate) fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if IS_IN_MACHINE.get() {
                PLACE.set(panic.location().map(|at| format!("{}:{}", at.file(), at.line())));
            } else {
                previous(panic);
            }
        }));
    });
}

/// Runs `run`, and returns its panic instead of printing it.
#[inline(always)]
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, Box<Panic>> {
    IS_IN_MACHINE.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_IN_MACHINE.set(false);
    result.map_err(|panic| describe(panic_message(&*panic)))
}

#[cold]
fn describe(message: &str) -> Box<Panic> {
    Box::new(Panic::new(message, PLACE.take()))
}
