//! The baseline file of the CI gate, which lists the accepted weaknesses as JSON.

use scenario::stored_format::{FormatError, check_version};
use serde::Deserialize;

use super::gate::Weakness;

/// Format 1 is only the array of weaknesses.
const FORMAT: u32 = 2;

#[derive(Deserialize)]
struct Header {
    format: u32,
}

#[derive(Deserialize)]
struct BaselineFile {
    weaknesses: Vec<Weakness>,
}

/// Parses a baseline in any released format.
///
/// # Errors
/// The text is not a baseline, or has a newer format.
pub fn parse(text: &str) -> Result<Vec<Weakness>, FormatError> {
    if text.trim_start().starts_with('[') {
        return serde_json::from_str(text).map_err(FormatError::invalid);
    }
    let header: Header = serde_json::from_str(text).map_err(FormatError::invalid)?;
    check_version(header.format, FORMAT)?;
    let file: BaselineFile = serde_json::from_str(text).map_err(FormatError::invalid)?;
    Ok(file.weaknesses)
}

/// Prints one weakness per line, in a fixed order, so that a change is easy to review.
pub(super) fn print(mut weaknesses: Vec<&Weakness>) -> String {
    weaknesses.sort_by_key(|weakness| (&weakness.losses, &weakness.subject));
    let mut lines = Vec::new();
    for weakness in weaknesses {
        let json = serde_json::to_string(weakness).expect("a weakness serializes to JSON");
        lines.push(format!("\n  {json}"));
    }
    format!("{{\"format\": {FORMAT}, \"weaknesses\": [{}\n]}}\n", lines.join(","))
}
