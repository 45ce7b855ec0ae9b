//! Helpers shared by all builders: error collection and the `setters!` macro.

use cluster::diagnostic::Diagnostic;

use crate::syntax::file_context::{FileContext, Located};

/// The errors in a builder's arguments. They are kept until the scenario is built.
pub(super) type Errors = Vec<Diagnostic>;

/// Returns the result of `check`, and adds what it reports to `errors`.
pub(super) fn collect_errors<T>(errors: &mut Errors, check: impl FnOnce(&FileContext) -> T) -> T {
    let cx = FileContext::new("", "");
    let result = check(&cx);
    errors.extend(cx.take_sorted());
    result
}

/// Returns the value of an argument, or adds its errors to `errors`.
pub(super) fn take<T>(argument: Result<T, Errors>, errors: &mut Errors) -> Option<T> {
    argument.map_err(|found| errors.extend(found)).ok()
}

pub(super) fn located_names<N: Into<String>>(
    names: impl IntoIterator<Item = N>,
) -> Vec<Located<String>> {
    names.into_iter().map(|name| name.into().into()).collect()
}

/// Generates builder methods that each assign one field.
macro_rules! setters {
    ($($(#[$about:meta])* $method:ident($argument:ident: $type:ty)
        => $($field:tt).+ = $value:expr;)*) => {$(
        $(#[$about])*
        pub fn $method(mut self, $argument: $type) -> Self {
            self.$($field).+ = $value;
            self
        }
    )*};
}

pub(super) use setters;
