//! Values that the guests of one run share with each other and with the test.

use std::any::type_name;
use std::fmt;
use std::marker::PhantomData;
use std::panic::Location;
use std::sync::{Arc, Mutex, TryLockError};

use crate::process::ProcessId;
use crate::state::RunState;

/// A handle to a value that each run has for itself, and that starts as `T::default()`.
///
/// Use it for what the test observes across guests, such as a history of operations, or to stand in
/// for a database. No fault affects it. A `static` or a captured `Arc` would instead carry state
/// from one run to the next.
///
/// ```ignore
/// const BILLED: Shared<BTreeSet<i64>> = Shared::new("billed");
///
/// BILLED.with(|billed| billed.insert(record.offset));
/// ```
pub struct Shared<T> {
    name: &'static str,
    value: PhantomData<fn() -> T>,
}

impl<T: Default + Send + 'static> Shared<T> {
    /// The handle to the value with this name, which also appears in reports.
    pub const fn new(name: &'static str) -> Self {
        Self { name, value: PhantomData }
    }

    /// Calls `access` with the value of the current run.
    ///
    /// # Panics
    /// Outside a run, if `access` uses the same name again, or if the name has another type.
    #[track_caller]
    pub fn with<R>(self, access: impl FnOnce(&mut T) -> R) -> R {
        let name = self.name;
        // `T::default` may use another handle.
        let existing = RunState::with(|run| run.shared.borrow().get(name).cloned());
        let value = existing.unwrap_or_else(|| {
            let value = Arc::new(Mutex::new(T::default()));
            RunState::with(|run| run.shared.borrow_mut().insert(name, value.clone()));
            value
        });
        let Some(value) = value.downcast_ref::<Mutex<T>>() else {
            panic!("another `Shared` is named `{name}`, and is not a {}", type_name::<T>());
        };

        if let Some(process) = ProcessId::try_current() {
            let place = Location::caller();
            process.with(|process| process.note(|| format!("uses `{name}`"), Some(place)));
        }
        match value.try_lock() {
            Ok(mut value) => access(&mut value),
            // That panic has already failed the run.
            Err(TryLockError::Poisoned(value)) => access(&mut value.into_inner()),
            Err(TryLockError::WouldBlock) => panic!("`{name}` is used inside its own `with`"),
        }
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Shared<T> {}

impl<T> fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Shared").field(&self.name).finish()
    }
}
