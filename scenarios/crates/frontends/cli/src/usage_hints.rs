//! Adds hints to usage errors that clap cannot explain by itself.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::load::ARGUMENT_ORDER;

/// `words` is the command line that caused `error`.
pub fn add(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let has = |option: &str| words.iter().any(|word| word == option);
    let hint = match error.kind() {
        // `--cluster` takes all files that follow it, including a scenario meant to be run.
        ErrorKind::MissingRequiredArgument if has("--cluster") => ARGUMENT_ORDER.to_owned(),
        ErrorKind::ArgumentConflict if has("--chaos") && has("--seeds") => {
            "use `rehearsal sweep` to run many seeds with random faults".to_owned()
        }
        _ => return error,
    };
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    error
}
