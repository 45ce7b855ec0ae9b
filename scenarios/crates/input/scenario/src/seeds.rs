//! Parses seed ranges such as `1..50`.

use std::ops::RangeInclusive;

/// Parses `A..B` or `A..=B`. Both ends are included.
///
/// # Errors
/// A description of the error and of the valid syntax.
pub fn parse_seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let (from, to) = text
        .split_once("..")
        .ok_or("expected a range such as 1..50; use --seed for a single seed")?;
    let number = |text: &str| {
        text.trim()
            .parse::<u64>()
            .map_err(|_| format!("`{text}` is not a seed; write a range such as 1..50"))
    };
    match number(from)?..=number(to.strip_prefix('=').unwrap_or(to))? {
        seeds if seeds.is_empty() => Err(format!("{text} is empty; write the smaller seed first")),
        seeds => Ok(seeds),
    }
}
