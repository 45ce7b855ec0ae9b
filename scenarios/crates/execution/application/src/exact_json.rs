//! Reads and writes JSON without rounding long numbers, which are held as marked strings.
//! serde_json's `arbitrary_precision` would do that, but also for every other crate in the build.

use serde_json::{Number, Value};

/// A Unicode noncharacter, which is reserved for such internal use.
const MARK: char = '\u{fdd0}';
/// An `f64` holds every number of this length.
const EXACT_CHARS_MAX: usize = 15;

fn is_in_number(letter: char) -> bool {
    matches!(letter, '0'..='9' | '-' | '+' | '.' | 'e' | 'E')
}

pub fn parse(text: &str) -> Option<Value> {
    let mut marked = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    // Each part is a possible number, followed by one other character.
    for part in text.split_inclusive(|letter| !is_in_number(letter)) {
        let (number, rest) =
            part.split_at(part.len() - part.trim_start_matches(is_in_number).len());
        if !is_in_string && number.len() > EXACT_CHARS_MAX {
            marked += &format!("\"{MARK}{number}\"{rest}");
        } else {
            marked += part;
        }
        let is_literal = is_escaped && number.is_empty();
        is_in_string ^= rest == "\"" && !is_literal;
        is_escaped = rest == "\\" && !is_literal;
    }
    marked.parse().ok()
}

pub fn is_long_number(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.starts_with(MARK))
}

pub fn to_text(value: &Value) -> String {
    let (marked, start) = (value.to_string(), format!("\"{MARK}"));
    let mut parts = marked.split(&start);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('"') {
            Some((number, rest)) if number.parse::<Number>().is_ok() => text.extend([number, rest]),
            _ => text.extend([&start, part]),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    proptest! {
        #[test]
        fn text_and_long_numbers_are_unchanged(
            string in r#"(["\\e ]|1{20}){0,6}"#,
            number in r"-?[1-9][0-9]{15,30}(\.[0-9]{1,9})?",
        ) {
            let text = format!("[{},{number},true]", json!(string));
            prop_assert_eq!(super::parse(&text).as_ref().map(super::to_text), Some(text));
        }
    }
}
