//! Finds the series selectors and time ranges in a PromQL expression. This is only a tokenizer:
//! `promtool` checks the syntax and evaluates the expression.

use machine::Duration;

/// Keywords that are followed by a list of label names.
const LABEL_LIST_KEYWORDS: [&str; 6] =
    ["by", "without", "on", "ignoring", "group_left", "group_right"];
/// Operators, number literals and aggregations, which can appear without a parenthesis after them.
const KEYWORDS: &str = "and or unless atan2 bool offset inf nan sum min max avg group stddev \
    stdvar count count_values bottomk topk quantile limitk limit_ratio";
/// Keeps sums of durations far from overflowing.
const DURATION_MAX_MS: u64 = 1 << 40;

/// An instant vector selector, such as `up{job="kafka"}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeriesSelector {
    /// The metric name; empty if the selector has only labels.
    pub name: String,
    /// The whole selector.
    pub text: String,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Selection {
    pub selectors: Vec<SeriesSelector>,
    /// How far back the expression can look: its longest range, plus all subquery ranges and
    /// offsets.
    pub lookback: Duration,
}

fn is_name_char(symbol: char) -> bool {
    symbol.is_ascii_alphanumeric() || matches!(symbol, '_' | ':')
}

/// The length of the string literal at the start of `text`.
fn string_length(text: &str, quote: char) -> usize {
    let mut symbols = text.char_indices().skip(1);
    while let Some((at, symbol)) = symbols.next() {
        if symbol == quote {
            return at + 1;
        }
        // Backticks delimit raw strings, which have no escapes.
        if symbol == '\\' && quote != '`' {
            symbols.next();
        }
    }
    text.len()
}

/// The length of the bracketed text at the start of `text`, in which only strings can nest.
fn group_length(text: &str, close: char) -> usize {
    let mut at = 1;
    while let Some(symbol) = text[at..].chars().next() {
        at += match symbol {
            '"' | '\'' | '`' => string_length(&text[at..], symbol),
            _ if symbol == close => return at + 1,
            _ => symbol.len_utf8(),
        };
    }
    text.len()
}

/// Parses a Prometheus duration, such as `1h30m`.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let mut rest = text.trim();
    let mut ms: u64 = 0;
    if rest == "0" {
        return Some(Duration::ZERO);
    }

    loop {
        let (number, tail) = rest.split_at(rest.find(|symbol: char| !symbol.is_ascii_digit())?);
        let unit_length = tail.find(|symbol: char| symbol.is_ascii_digit()).unwrap_or(tail.len());
        let unit = &tail[..unit_length];
        rest = &tail[unit_length..];
        let unit_ms: u64 = match unit {
            "ms" => 1,
            "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            "d" => 86_400_000,
            "w" => 7 * 86_400_000,
            "y" => 365 * 86_400_000,
            _ => return None,
        };
        ms = ms.saturating_add(number.parse::<u64>().ok()?.saturating_mul(unit_ms));
        if rest.is_empty() {
            return Some(Duration::from_millis(ms.min(DURATION_MAX_MS)));
        }
    }
}

pub fn analyse(expression: &str) -> Selection {
    let mut selection = Selection::default();
    let mut longest_range = Duration::ZERO;
    let mut rest = expression;
    let mut previous_word = "";
    while let Some(first) = rest.chars().next() {
        let word = &rest[..rest.find(|symbol| !is_name_char(symbol)).unwrap_or(rest.len())];
        let after_word = rest[word.len()..].trim_start();
        let takes_labels =
            LABEL_LIST_KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(word));
        let is_keyword =
            KEYWORDS.split_whitespace().any(|keyword| keyword.eq_ignore_ascii_case(word));
        let skipped = rest.len() - after_word.len();

        let length = match first {
            '"' | '\'' | '`' => string_length(rest, first),
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '[' => {
                let length = group_length(rest, ']');
                let inside = rest[1..length].trim_end_matches(']');
                let range = inside.split(':').next().and_then(parse_duration).unwrap_or_default();
                // A subquery, such as `[1h:5m]`, adds to the ranges inside it.
                if inside.contains(':') {
                    selection.lookback = selection.lookback + range;
                } else {
                    longest_range = longest_range.max(range);
                }
                length
            }
            '0'..='9' => {
                if previous_word.eq_ignore_ascii_case("offset") {
                    selection.lookback =
                        selection.lookback + parse_duration(word).unwrap_or_default();
                }
                word.len()
            }
            _ if word.is_empty() && first != '{' => first.len_utf8(),
            _ if takes_labels && after_word.starts_with('(') => {
                skipped + group_length(after_word, ')')
            }
            // A name that is followed by a parenthesis is a function.
            _ if after_word.starts_with('(') || takes_labels || is_keyword => word.len(),
            _ => {
                let has_labels = after_word.starts_with('{');
                let length =
                    if has_labels { skipped + group_length(after_word, '}') } else { word.len() };
                let text = rest[..length].to_owned();
                selection.selectors.push(SeriesSelector { name: word.to_owned(), text });
                length
            }
        };

        if !word.is_empty() {
            previous_word = word;
        }
        rest = &rest[length..];
    }

    selection.lookback = selection.lookback + longest_range;
    selection
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_are_told_apart_from_functions_keywords_labels_and_strings() {
        for (expression, selectors, lookback_s) in [
            ("up == 0", &["up"][..], 0),
            ("sum by (env, job) (a_b{x=\"}\", y=~'c|d'}) != 1e3", &["a_b{x=\"}\", y=~'c|d'}"], 0),
            ("SUM(a) WITHOUT(b) > bool on(c) group_left d:e", &["a", "d:e"], 0),
            ("rate(a[5m]) / rate(b [1h30m] offset 1m) # c", &["a", "b"], 5_460),
            ("max_over_time(rate(a[1m])[10m:30s]) unless {job=\"x\"}", &["a", "{job=\"x\"}"], 660),
            ("label_replace(a, \"b\", \"$1 \\\" c\", `d`, 'é') < +Inf", &["a"], 0),
            ("vector(1) and a{b=\"unterminated", &["a{b=\"unterminated"], 0),
        ] {
            let selection = analyse(expression);
            let found = Vec::from_iter(selection.selectors.iter().map(|found| &*found.text));
            assert_eq!(found, selectors, "{expression}");
            assert_eq!(selection.lookback, Duration::from_secs(lookback_s), "{expression}");
        }
    }
}
