//! Text layout for terminals: colours, width, wrapping and numbers. Colours never carry information
//! that is not in the text.

use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

use locales::{Message, message};

use crate::time::Micros;

const COLUMNS_MIN: usize = 40;
/// Wrapped text gets at least this many columns, however far it is indented.
const WRAPPED_COLUMNS_MIN: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Style {
    /// Whether to add colour (ANSI escapes).
    pub colour: bool,
    /// The maximum line width in columns. Values below 40 are treated as 40.
    pub width: usize,
}

impl Default for Style {
    fn default() -> Self {
        Self { colour: false, width: 100 }
    }
}

/// The role of a piece of text, which determines its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paint {
    Success,
    Failure,
    Warning,
    /// Less important.
    Dim,
    Bold,
    Plain,
}

impl Style {
    pub fn columns(&self) -> usize {
        self.width.max(COLUMNS_MIN)
    }

    pub fn paint(&self, paint: Paint, text: &str) -> String {
        let code = match paint {
            Paint::Success => "1;32",
            Paint::Failure => "1;31",
            Paint::Warning => "1;33",
            Paint::Dim => "2",
            Paint::Bold => "1",
            Paint::Plain => return text.to_owned(),
        };
        if self.colour && !text.is_empty() {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    /// Wraps `text`. The first line starts with `first`, and the others are indented by the same
    /// width.
    pub fn wrap_after(&self, first: &str, text: &str) -> String {
        let indent = first.chars().count();
        let room = self.columns().saturating_sub(indent).max(WRAPPED_COLUMNS_MIN);
        let mut lines = wrap_words(text, room).into_iter();
        let mut text = format!("{first}{}\n", lines.next().unwrap_or_default());
        for line in lines {
            text.push_str(&format!("{:indent$}{line}\n", ""));
        }
        text
    }

    /// Wraps `text` after a painted label that is padded to `width` columns.
    pub fn wrap_labelled(
        &self,
        indent: &str,
        paint: Paint,
        label: &str,
        width: usize,
        text: &str,
    ) -> String {
        // Colour codes would count towards the indentation, so they are added after wrapping.
        let wrapped = self.wrap_after(&format!("{indent}{label:width$}  "), text);
        let after_label = &wrapped[indent.len() + label.len()..];
        format!("{indent}{}{after_label}", self.paint(paint, label))
    }

    /// Formats an error and, if there is one, a suggestion.
    pub fn error(&self, message: &str, help: Option<&str>) -> String {
        let help = help.map(|help| self.wrap_after("help: ", help)).unwrap_or_default();
        self.wrap_after("error: ", message) + &help
    }
}

const NO_BREAK_SPACE: char = '\u{a0}';

/// Wraps `text` into lines of at most `room` columns. Words are not split, not even at hyphens, and
/// a number stays on the same line as its unit.
pub fn wrap_words(text: &str, room: usize) -> Vec<String> {
    let words: Vec<_> = text.split_whitespace().map(escape_control_chars).collect();
    if words.is_empty() {
        return Vec::new();
    }

    // Set the options explicitly: the `textwrap` defaults depend on Cargo features, which another
    // crate in a user's build may enable.
    let options = Options::new(room)
        .wrap_algorithm(WrapAlgorithm::FirstFit)
        .word_separator(WordSeparator::AsciiSpace)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);

    let mut joined = words[0].clone();
    for (previous, word) in words.iter().zip(&words[1..]) {
        // A number stays on the same line as its unit.
        let is_unit = previous.ends_with(|last: char| last.is_ascii_digit())
            && matches!(word.trim_end_matches([',', '.', ';', ':', ')']), "s" | "ms" | "%");
        joined.push(if is_unit { NO_BREAK_SPACE } else { ' ' });
        joined.push_str(word);
    }
    textwrap::wrap(&joined, options).iter().map(|line| line.replace(NO_BREAK_SPACE, " ")).collect()
}

/// Escapes control characters in `text`, so that names from users' files cannot send control
/// sequences to the terminal.
pub fn escape_control_chars(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        if letter.is_control() {
            escaped.extend(letter.escape_default());
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

pub fn pad_to(text: &str, width: usize) -> String {
    format!("{text:width$}")
}

/// Formats a time as `12.345 s`, rounded down.
pub fn format_seconds(time: impl Micros) -> String {
    let micros = time.micros();
    format!("{}.{:03} s", micros / 1_000_000, micros / 1_000 % 1_000)
}

/// Formats `12345` as `12,345`.
pub fn group_digits(number: u64) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy);
    groups.collect::<Vec<_>>().join(",")
}

/// Formats `1 run`, `2 runs`.
pub fn pluralize(number: u64, singular: &str, plural: &str) -> String {
    format!("{} {}", group_digits(number), if number == 1 { singular } else { plural })
}

/// Formats a rounded duration: `66 s`, `4.5 s`, `0 s`.
pub fn format_length(time: impl Micros) -> String {
    let micros = time.micros();
    let tenths = (micros + 50_000) / 100_000;
    match (tenths / 10, tenths % 10) {
        (0, 0) => "0 s".to_owned(),
        (seconds, _) if seconds >= 10 => format!("{} s", (micros + 500_000) / 1_000_000),
        (seconds, tenth) => format!("{seconds}.{tenth} s"),
    }
}

/// Formats a size with up to three significant digits, in powers of 1000: `950 B`, `1.25 TB`.
pub fn format_bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KB", "MB", "GB", "TB", "PB", "EB"];
    // Round before choosing the unit, so that 999,999 bytes become `1 MB`.
    let step = 10_u128.pow(bytes.checked_ilog10().unwrap_or(0).saturating_sub(2));
    let rounded = (u128::from(bytes) + step / 2) / step * step;
    let power = rounded.checked_ilog10().unwrap_or(0) / 3;
    let hundredths = rounded * 100 / 1_000_u128.pow(power);
    let number = format!("{}.{:02}", hundredths / 100, hundredths % 100);
    format!("{} {}", number.trim_end_matches('0').trim_end_matches('.'), UNITS[power as usize])
}

/// Formats a long duration in its largest convenient unit: `90 s`, `25 min`, `3.5 h`, `12 days`.
pub fn format_long_time(seconds: u64) -> String {
    const MINUTE: u64 = 60;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;
    if seconds < 2 * MINUTE {
        format!("{seconds} s")
    } else if seconds < 2 * HOUR {
        format!("{} min", (seconds + MINUTE / 2) / MINUTE)
    } else if seconds < 2 * DAY {
        let tenths = (10 * seconds + HOUR / 2) / HOUR;
        format!("{}.{} h", tenths / 10, tenths % 10)
    } else {
        format!("{} days", group_digits(seconds.saturating_add(DAY / 2) / DAY))
    }
}

/// Formats a list of names, truncating a long one after `max` names: `a, b and 7 more`.
pub fn first_names<T: AsRef<str>>(names: &[T], max: usize) -> String {
    listed_names(names, max).to_string()
}

/// [`first_names`] as a message that can be translated.
pub fn listed_names<T: AsRef<str>>(names: &[T], max: usize) -> Message {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    match &names[..] {
        [] => Message::default(),
        [only] => Message::verbatim(only),
        // A single further name is listed, rather than counted as `and 1 more`.
        _ if names.len() > max + 1 => message!(
            "names-and-more",
            "{first} and {more} more",
            first = names[..max].join(", "),
            more = names.len() - max
        ),
        [others @ .., last] => {
            message!("names-and-last", "{first} and {last}", first = others.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{format_bytes, wrap_words};

    #[test]
    fn sizes_have_three_significant_digits() {
        let sizes = [0, 100, 1_000, 12_345, 999_499, 999_500, 1_250_000_000_000, u64::MAX];
        let texts = ["0 B", "100 B", "1 KB", "12.3 KB", "999 KB", "1 MB", "1.25 TB", "18.4 EB"];
        assert_eq!(sizes.map(format_bytes), texts);
    }

    #[test]
    fn wrapping_keeps_words_whole_and_uses_their_display_width() {
        assert_eq!(wrap_words("a  →\nb c kafka-10", 5), ["a → b", "c", "kafka-10"]);
        assert_eq!(wrap_words("주문 주문", 5), ["주문", "주문"]);
        assert_eq!(wrap_words("\u{7} a", 5), ["\\u{7}", "a"]);
        assert!(wrap_words(" ", 5).is_empty());
    }
}
