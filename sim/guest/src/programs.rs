//! The guest programs and the final checks of a test.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;

/// The return type of a guest program or a final check: `()` or `Result<(), E>`.
#[diagnostic::on_unimplemented(note = "return `()`, or `Result<(), E>` where `E: Display`")]
pub trait GuestResult {
    /// The text of the error, if there is one.
    fn error(self) -> Option<String>;
}

impl GuestResult for () {
    fn error(self) -> Option<String> {
        None
    }
}

/// Names the type `!`, which stable Rust only allows as the return type of a function.
pub trait Returns {
    type Output;
}

impl<T> Returns for fn() -> T {
    type Output = T;
}

/// For `async { loop { … } }`.
impl GuestResult for <fn() -> ! as Returns>::Output {
    fn error(self) -> Option<String> {
        self
    }
}

impl<E: Display> GuestResult for Result<(), E> {
    fn error(self) -> Option<String> {
        self.err().map(|error| format!("{error:#}"))
    }
}

/// What a run requires of a guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The program may run until the end.
    Server,
    /// The program must finish before the end.
    Client,
}

/// Resolves to the text of the program's error, if there is one.
pub(crate) type MainFuture = Pin<Box<dyn Future<Output = Option<String>>>>;

#[derive(Clone)]
pub(crate) struct Program {
    pub role: Role,
    pub main: Arc<dyn Fn() -> MainFuture + Send + Sync>,
}

#[derive(Clone)]
pub(crate) struct FinalCheck {
    pub place: &'static Location<'static>,
    pub check: Arc<dyn Fn() -> Option<String> + Send + Sync>,
}

/// The code of a scenario's guests.
#[derive(Clone, Default)]
pub struct Programs {
    pub(crate) by_name: BTreeMap<String, Program>,
    pub(crate) final_checks: Vec<FinalCheck>,
}

impl Programs {
    /// Adds a program. `main` is called for each process of the guest.
    pub fn add<F>(&mut self, name: &str, role: Role, main: impl Fn() -> F + Send + Sync + 'static)
    where
        F: Future<Output: GuestResult> + 'static,
    {
        let main = Arc::new(move || -> MainFuture {
            let future = main();
            Box::pin(async move { future.await.error() })
        });
        self.by_name.insert(name.to_owned(), Program { role, main });
    }

    /// Adds a function that is called at the end of each complete run.
    #[track_caller]
    pub fn add_final_check<R: GuestResult>(
        &mut self,
        check: impl Fn() -> R + Send + Sync + 'static,
    ) {
        let check = Arc::new(move || check().error());
        self.final_checks.push(FinalCheck { place: Location::caller(), check });
    }

    /// The names of the programs with this role.
    pub fn names(&self, role: Role) -> impl Iterator<Item = &String> {
        self.by_name.iter().filter(move |(_, program)| program.role == role).map(|(name, _)| name)
    }

    /// Whether there are neither programs nor checks.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty() && self.final_checks.is_empty()
    }
}

impl fmt::Debug for Programs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.by_name.keys()).finish()
    }
}
