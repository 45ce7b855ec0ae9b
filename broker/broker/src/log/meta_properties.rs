//! `meta.properties`, which identifies the broker and cluster of a log directory, in the format of
//! Java's `Properties.store`.
use std::fmt::Write as _;

use bytes::Bytes;
use machine::{SortedMap, WallTime};

/// The content of the file: the given properties and the format version.
pub(super) fn to_bytes(properties: &SortedMap<String, String>, now: WallTime) -> Bytes {
    let mut text = format!("#\n#{}\n", java_date(now));
    let mut all: SortedMap<&str, &str> =
        properties.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    all.insert("version", "0");
    for (key, value) in all {
        writeln!(text, "{}={}", escape(key), escape(value))
            .expect("writing to a string cannot fail");
    }
    text.into()
}

/// The properties in a file, including `version`.
pub(super) fn parse(text: &[u8]) -> SortedMap<String, String> {
    let text = String::from_utf8_lossy(text);
    let lines = text.lines().map(str::trim_start).filter(|line| !line.starts_with(['#', '!']));
    lines
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (unescape(key.trim_end()), unescape(value.trim_start())))
        .collect()
}

fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if matches!(letter, ':' | '=' | '#' | '!' | '\\' | ' ') {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

fn unescape(text: &str) -> String {
    let mut unescaped = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        unescaped.extend(if letter == '\\' { letters.next() } else { Some(letter) });
    }
    unescaped
}

/// Formats a time as `EEE MMM dd HH:mm:ss zzz yyyy` in UTC, for example `Thu Jan 01 00:00:00 UTC
/// 1970`.
fn java_date(at: WallTime) -> String {
    const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
    const MONTHS: &str = "MarAprMayJunJulAugSepOctNovDecJanFeb";
    let seconds = at.as_micros() / 1_000_000;
    let days = seconds / 86_400;
    let time = seconds % 86_400;
    let hour = time / 3_600;
    let minute = time / 60 % 60;
    let second = time % 60;
    let weekday = WEEKDAYS[(days % 7) as usize];
    // Years that begin in March end with the leap day, and the calendar repeats every 400 years.
    let era = (days + 719_468) / 146_097;
    let day_of_era = (days + 719_468) % 146_097;
    let year_of_era =
        (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month + 2) / 5 + 1;
    let year = era * 400 + year_of_era + u64::from(month >= 10);
    let month = &MONTHS[3 * month as usize..][..3];
    format!("{weekday} {month} {day:02} {hour:02}:{minute:02}:{second:02} UTC {year}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn meta_properties_match_the_java_format() {
        let at = |seconds: u64| WallTime::from_micros(seconds * 1_000_000);
        assert_eq!(java_date(at(0)), "Thu Jan 01 00:00:00 UTC 1970");
        assert_eq!(java_date(at(951_782_400 + 3_661)), "Tue Feb 29 01:01:01 UTC 2000");
        assert_eq!(java_date(at(1_795_212_571)), "Fri Nov 20 22:09:31 UTC 2026");
        let mut ours = SortedMap::from([("broker.id".to_owned(), "1".to_owned())]);
        let text = to_bytes(&ours, at(0));
        assert_eq!(text, "#\n#Thu Jan 01 00:00:00 UTC 1970\nbroker.id=1\nversion=0\n");
        ours.insert("version".into(), "0".into());
        assert_eq!(parse(&text), ours);
        ours.insert("cluster.id".into(), "a=b c:d\\e".into());
        assert_eq!(parse(&to_bytes(&ours, at(0))), ours);
    }
}
