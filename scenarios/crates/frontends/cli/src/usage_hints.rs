//! Adds hints to usage errors that clap cannot explain by itself.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::load::ARGUMENT_ORDER;

/// Commonly guessed or renamed commands and options, with their replacements.
const REPLACEMENTS: [(&str, &str); 11] = [
    ("list", "rehearsal library"),
    ("show", "rehearsal library NAME"),
    ("replay", "rehearsal run FILE --seed N"),
    ("--platform", "--kafka-version"),
    ("--kafka", "--kafka-version"),
    ("--deny-known", "--deny known-issues"),
    ("--promise", "--guarantee"),
    ("--copies", "--instances"),
    ("--longest-pause", "--max-outage"),
    ("--leave-out", "--skip-unsupported"),
    ("--format", "--json"),
];

/// The keys of `[application]` that once were options of `test`.
const APPLICATION_KEYS: &str = "bootstrap-variable headers key key-schema keys match rate restart \
     schema-id security sends session-timeout tls tombstones transactional-input unframed users";

fn key_hint(option: &str) -> Option<String> {
    let name = option.strip_prefix("--")?;
    if ["ignore", "one-result-per-input", "allow-at-risk"].contains(&name) {
        return Some("declare exceptions in an options file, under [application.contract]".into());
    }
    let key = APPLICATION_KEYS.split(' ').find(|key| *key == name || *key == format!("{name}s"))?;
    Some(format!("set `{key}` in an options file, under [application]"))
}

/// `words` is the command line that caused `error`.
pub fn add(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let has = |option: &str| words.iter().any(|word| word == option);
    let hint = match error.kind() {
        // `--cluster` takes all files that follow it, including a scenario meant to be run.
        ErrorKind::MissingRequiredArgument if has("--cluster") => ARGUMENT_ORDER.to_owned(),
        ErrorKind::ArgumentConflict if has("--chaos") && has("--seeds") => {
            "use `rehearsal sweep` to run many seeds with random faults".to_owned()
        }
        ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument => {
            let unknown = error.get(ContextKind::InvalidSubcommand);
            let unknown = unknown.or(error.get(ContextKind::InvalidArg)).map(ToString::to_string);
            let found = REPLACEMENTS.iter().find(|(old, _)| unknown.as_deref() == Some(old));
            let hint = match found {
                Some((_, replacement)) => format!("use `{replacement}`"),
                None if has("test")
                    && let Some(hint) = unknown.and_then(|name| key_hint(&name)) =>
                {
                    hint
                }
                None => return error,
            };
            // Drop clap's guesses, since the replacement is known.
            error.remove(ContextKind::SuggestedSubcommand);
            error.remove(ContextKind::SuggestedArg);
            hint
        }
        _ => return error,
    };
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    error
}
