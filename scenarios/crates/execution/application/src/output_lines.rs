//! Interprets the lines that the application prints.

/// Removes ANSI control sequences, such as colours.
pub fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        // A sequence ends with its first letter.
        if let Some((_, text)) = part.split_once(|letter: char| letter.is_ascii_alphabetic()) {
            plain += text;
        }
    }
    plain
}

/// The keyword and the id of a `rehearsal: KEYWORD ID` report. A logger may have added text around
/// it. The source line that prints a report, as quoted in a traceback, is not a report.
pub fn parse_report(line: &str) -> Option<(&str, &str)> {
    let (keyword, rest) = line.split_once("rehearsal: ")?.1.split_once(' ')?;
    let id = rest.split([' ', '"']).next()?;
    let is_id = id.ends_with(|letter: char| letter.is_alphanumeric() || letter == '=')
        && !id.contains(['{', '%', '$', '\'', '`']);
    if !is_id || !keyword.chars().all(char::is_alphabetic) {
        return None;
    }
    Some((keyword, id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_code_is_not_a_report() {
        for line in [r#"{"message":"rehearsal: sent a-1"}"#, "\x1b[32mrehearsal: sent a-1\x1b[0m"] {
            assert_eq!(parse_report(&without_colours(line)), Some(("sent", "a-1")));
        }
        for line in [
            r#"print("rehearsal: sent", key)"#,
            r#"print(f"rehearsal: sent {key}-1")"#,
            r#"log("rehearsal: sent %s", key)"#,
            r#"log("rehearsal: sent a-" + key)"#,
        ] {
            assert_eq!(parse_report(line), None, "{line}");
        }
    }
}
