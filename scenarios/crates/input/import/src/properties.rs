//! Writes Java properties files, and parses them the way `java.util.Properties.load` does, with the
//! location of each entry.
//!
//! Supports `#` and `!` comments, `=`, `:` or whitespace as the separator, backslash line
//! continuations, and `\uXXXX`. Parsing never fails. Java rejects only an invalid `\u` escape,
//! which this parser reads as the letter `u`.

use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertiesEntry {
    pub key: String,
    /// Includes trailing whitespace.
    pub value: String,
    /// The 1-based line number of the key.
    pub line: usize,
    /// The byte range of the entry.
    pub span: Range<usize>,
}

/// All entries in file order, including duplicates.
pub fn parse(text: &str) -> Vec<PropertiesEntry> {
    logical_lines(text).map(|line| parse_entry(&line)).collect()
}

/// Formats one entry, without a line ending. Java reads back exactly this key and value, whichever
/// encoding it assumes.
pub fn format_entry(key: &str, value: &str) -> String {
    // Java skips whitespace before a value, unless it is escaped.
    let start = if value.starts_with(' ') { "\\" } else { "" };
    format!("{}={start}{}", escape(key, "\\ =:#!"), escape(value, "\\"))
}

/// Formats a file; see [`format_entry`].
pub fn format_file<'a>(entries: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    entries.into_iter().map(|(key, value)| format_entry(key, value) + "\n").collect()
}

fn escape(text: &str, special: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        if special.contains(letter) {
            escaped.extend(['\\', letter]);
        } else if matches!(letter, ' '..='~') {
            escaped.push(letter);
        } else {
            for unit in letter.encode_utf16(&mut [0; 2]) {
                escaped += &format!("\\u{unit:04x}");
            }
        }
    }
    escaped
}

/// A line with its continuations.
struct LogicalLine {
    chars: Vec<char>,
    number: usize,
    span: Range<usize>,
}

/// Splits the text into lines without line endings, each with its offset.
fn physical_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut start = 0;
    std::iter::from_fn(move || {
        if start > text.len() || text.is_empty() {
            return None;
        }
        let rest = &text[start..];
        let end = rest.find(['\n', '\r']).unwrap_or(rest.len());
        let line = (start, &rest[..end]);
        let ending = if rest[end..].starts_with("\r\n") { 2 } else { 1 };
        start += end + ending;
        Some(line)
    })
}

fn logical_lines(text: &str) -> impl Iterator<Item = LogicalLine> {
    let mut lines = physical_lines(text).enumerate();
    std::iter::from_fn(move || {
        loop {
            let (number, (start, line)) = lines.next()?;
            let content = line.trim_start_matches(is_blank);
            if content.is_empty() || content.starts_with(['#', '!']) {
                continue;
            }
            let first = start + line.len() - content.len();
            let mut logical = LogicalLine {
                chars: content.chars().collect(),
                number: number + 1,
                span: first..start + line.len(),
            };
            while is_continued(&logical.chars) {
                logical.chars.pop();
                let Some((_, (start, line))) = lines.next() else { break };
                logical.chars.extend(line.trim_start_matches(is_blank).chars());
                logical.span.end = start + line.len();
            }
            return Some(logical);
        }
    })
}

fn is_blank(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | '\u{c}')
}

/// Whether the line ends with an odd number of backslashes.
fn is_continued(letters: &[char]) -> bool {
    letters.iter().rev().take_while(|letter| **letter == '\\').count() % 2 == 1
}

/// The position of the first character at or after `from` that is not blank.
fn skip_blanks(letters: &[char], from: usize) -> usize {
    from + letters[from..].iter().take_while(|letter| is_blank(**letter)).count()
}

fn parse_entry(line: &LogicalLine) -> PropertiesEntry {
    let letters = &line.chars;
    let mut is_escaped = false;
    let end = letters.iter().position(|letter| {
        let is_end = !is_escaped && (is_blank(*letter) || matches!(letter, '=' | ':'));
        is_escaped = *letter == '\\' && !is_escaped;
        is_end
    });
    let end = end.unwrap_or(letters.len());
    let mut value = skip_blanks(letters, end);
    if matches!(letters.get(value), Some('=' | ':')) {
        value = skip_blanks(letters, value + 1);
    }
    PropertiesEntry {
        key: unescape(&letters[..end]),
        value: unescape(&letters[value..]),
        line: line.number,
        span: line.span.clone(),
    }
}

fn unescape(letters: &[char]) -> String {
    let mut text = String::with_capacity(letters.len());
    // Consecutive `\u` escapes are decoded together, because two may form a surrogate pair.
    let mut units: Vec<u16> = Vec::new();
    let mut at = 0;
    while let Some(letter) = letters.get(at) {
        at += 1;
        if *letter != '\\' {
            flush_utf16(&mut units, &mut text);
            text.push(*letter);
            continue;
        }

        let Some(escape) = letters.get(at) else { break };
        at += 1;
        if let ('u', Some(unit)) = (escape, code_unit(letters, at)) {
            units.push(unit);
            at += 4;
            continue;
        }
        flush_utf16(&mut units, &mut text);
        text.push(match escape {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\u{c}',
            other => *other,
        });
    }
    flush_utf16(&mut units, &mut text);
    text
}

/// Parses four hexadecimal digits as one UTF-16 code unit.
fn code_unit(letters: &[char], at: usize) -> Option<u16> {
    let digits: String = letters.get(at..at + 4)?.iter().collect();
    // `from_str_radix` accepts a sign, but Java does not.
    if digits.starts_with('+') { None } else { u16::from_str_radix(&digits, 16).ok() }
}

fn flush_utf16(units: &mut Vec<u16>, text: &mut String) {
    text.extend(char::decode_utf16(units.drain(..)).map(|unit| unit.unwrap_or('\u{fffd}')));
}
