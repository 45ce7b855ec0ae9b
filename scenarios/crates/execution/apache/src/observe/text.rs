//! Extracts values from log messages by the text that precedes them, because the text around them
//! changes between releases.

use std::str::FromStr;
use std::sync::Arc;

use kafka_wire::id::BrokerId;

/// The word that follows the first occurrence of `label`.
pub fn value_after<T: FromStr>(message: &str, label: &str) -> Option<T> {
    let word = message.split_once(label)?.1.split([' ', ',', ')', ']']).next()?;
    word.trim_end_matches('.').parse().ok()
}

/// The list that follows the first occurrence of `label`: `1,2` or `[1,2]`.
pub fn brokers_after(message: &str, label: &str) -> Option<Arc<[BrokerId]>> {
    let list = message.split_once(label)?.1.split(' ').next()?.trim_matches(['[', ']', ',', '.']);
    list.split_terminator(',').map(|id| id.parse().ok().map(BrokerId)).collect()
}

/// Splits `[Partition orders-0 broker=1] Text` into its context and its text.
pub fn split_context(message: &str) -> (&str, &str) {
    let parts = message.strip_prefix('[').and_then(|rest| rest.split_once("] "));
    parts.unwrap_or(("", message))
}
