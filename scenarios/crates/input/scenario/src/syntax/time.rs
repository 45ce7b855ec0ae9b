//! Durations, points in time and windows: `1500ms`, `zk-down + 2s`, `kill..kill+2s`.
//!
//! A point in time may be relative to a step that waits for a condition. Its time is then only
//! known during the run.

use std::fmt;
use std::ops::{Add, RangeInclusive, Sub};

use machine::Duration;
use report::diagnostic_code::ScenarioCode::{
    self, InvalidDuration, InvalidTime, ReversedDurations,
};
use serde::{Deserialize, Serialize};

use crate::syntax::file_context::{FileContext, Located, Span};
use crate::syntax::lexer::{Lexer, Parse, SyntaxError};

/// The error code for invalid times and windows. Invalid durations have a separate code.
pub const CODE: ScenarioCode = InvalidTime;

/// The longest duration: a century, so that sums of times cannot overflow.
const MICROS_MAX: u64 = 100 * 365 * 86_400 * 1_000_000;

/// A length of simulated time. Pass a [`std::time::Duration`]: it is rounded down to microseconds,
/// and limited to a century.
#[derive(Clone, Copy, Debug)]
pub struct TimeSpan(pub(crate) Duration);

impl From<std::time::Duration> for TimeSpan {
    fn from(span: std::time::Duration) -> Self {
        Duration::from_micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX)).into()
    }
}

impl From<Duration> for TimeSpan {
    fn from(span: Duration) -> Self {
        Self(span.min(Duration::from_micros(MICROS_MAX)))
    }
}

/// The event that a point in time is relative to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Anchor {
    /// The beginning of the run.
    Start,
    /// The end of the run.
    End,
    /// The firing of this step; for a repeated step, each of its firings.
    Step(String),
}

/// A point in time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TimePoint {
    pub anchor: Anchor,
    /// The offset from the anchor in µs; negative if before it.
    pub offset: i64,
}

impl TimePoint {
    pub const START: Self = Self { anchor: Anchor::Start, offset: 0 };
    pub const END: Self = Self { anchor: Anchor::End, offset: 0 };

    /// The point at this time after the start.
    pub fn after_start(span: Duration) -> Self {
        Self { anchor: Anchor::Start, offset: micros(span) }
    }

    /// The time at which this step fires.
    pub fn of_step(id: &str) -> Self {
        Self { anchor: Anchor::Step(id.to_owned()), offset: 0 }
    }

    /// The point `span` later.
    pub fn plus(&self, span: Duration) -> Self {
        Self { anchor: self.anchor.clone(), offset: self.offset.saturating_add(micros(span)) }
    }

    /// The time in µs, given that the anchor is at `anchor` µs. The result is clamped to the start
    /// of the run.
    pub fn at(&self, anchor: u64) -> u64 {
        anchor.saturating_add_signed(self.offset)
    }
}

impl<S: Into<TimeSpan>> From<S> for TimePoint {
    /// The point at this time after the start.
    fn from(span: S) -> Self {
        Self::after_start(span.into().0)
    }
}

impl<S: Into<TimeSpan>> Add<S> for TimePoint {
    type Output = Self;

    fn add(self, span: S) -> Self {
        self.plus(span.into().0)
    }
}

impl<S: Into<TimeSpan>> Sub<S> for TimePoint {
    type Output = Self;

    fn sub(self, span: S) -> Self {
        Self { offset: self.offset.saturating_sub(micros(span.into().0)), ..self }
    }
}

impl fmt::Display for TimePoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = Duration::from_micros(self.offset.unsigned_abs());
        match &self.anchor {
            Anchor::Start if self.offset >= 0 => return write!(f, "{span}"),
            Anchor::Start => f.write_str("start")?,
            Anchor::End => f.write_str("end")?,
            Anchor::Step(step) => f.write_str(step)?,
        }
        match self.offset {
            0 => Ok(()),
            later if later > 0 => write!(f, " + {span}"),
            _ => write!(f, " - {span}"),
        }
    }
}

/// A range of time; both ends are included.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub from: TimePoint,
    pub to: TimePoint,
}

impl Window {
    pub const WHOLE_RUN: Self = Self { from: TimePoint::START, to: TimePoint::END };
}

impl<P: Into<TimePoint>> From<P> for Window {
    fn from(point: P) -> Self {
        let point = point.into();
        Self { from: point.clone(), to: point }
    }
}

impl<P: Into<TimePoint>> From<RangeInclusive<P>> for Window {
    fn from(range: RangeInclusive<P>) -> Self {
        let (from, to) = range.into_inner();
        Self { from: from.into(), to: to.into() }
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.from == self.to {
            return write!(f, "{}", self.from);
        }
        write!(f, "{}..{}", self.from, self.to)
    }
}

/// A range of durations, with optional lower and upper bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DurationRange {
    pub min: Option<Duration>,
    pub max: Option<Duration>,
}

impl DurationRange {
    pub(crate) fn check(self, span: &Span, cx: &FileContext) {
        if self.min.zip(self.max).is_some_and(|(min, max)| min > max) {
            let message = "the minimum duration is greater than the maximum";
            cx.error(ReversedDurations, span, message)
                .label("reversed range")
                .help("write the shorter duration first, as in `2s..5s`");
        }
    }
}

impl fmt::Display for DurationRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.min, self.max) {
            (None, None) => f.write_str("any time"),
            (Some(min), None) => write!(f, ">= {min}"),
            (None, Some(max)) => write!(f, "<= {max}"),
            (Some(min), Some(max)) => write!(f, "{min}..{max}"),
        }
    }
}

fn micros(span: Duration) -> i64 {
    i64::try_from(span.as_micros()).unwrap_or(i64::MAX)
}

/// Parses a signed duration: `+40s`, `-40s`. Returns µs.
pub fn parse_signed_duration(text: &Located<String>, cx: &FileContext) -> Option<i64> {
    let value = text.trim();
    let (is_negative, rest) = match value.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, value.strip_prefix('+').unwrap_or(value)),
    };
    let Some(span) = parse_duration(rest.trim()) else {
        report_bad_duration(value, &text.span, cx);
        return None;
    };
    Some(if is_negative { -micros(span) } else { micros(span) })
}

/// Parses `A..B`, or a single point.
pub fn window(lexer: &mut Lexer<'_>) -> Parse<Window> {
    let from = time_point(lexer)?;
    let to = if lexer.take_if("..") { time_point(lexer)? } else { from.clone() };
    Ok(Window { from, to })
}

/// Parses `<= P` (from the start) or `P..Q`.
pub fn deadline(lexer: &mut Lexer<'_>) -> Parse<Window> {
    if lexer.take_if("<=") {
        return Ok(Window { from: TimePoint::START, to: time_point(lexer)? });
    }
    let from = time_point(lexer)?;
    lexer.expect("..", CODE)?;
    Ok(Window { from, to: time_point(lexer)? })
}

/// Parses `<= 5s`, `>= 5s` or `2s..5s`.
pub fn duration_range(lexer: &mut Lexer<'_>) -> Parse<DurationRange> {
    if lexer.take_if("<=") {
        return Ok(DurationRange { min: None, max: Some(duration(lexer)?) });
    }
    if lexer.take_if(">=") {
        return Ok(DurationRange { min: Some(duration(lexer)?), max: None });
    }
    let first = lexer.position();
    let min = duration(lexer)?;
    lexer.expect("..", CODE)?;
    let max = duration(lexer)?;
    let range = DurationRange { min: Some(min), max: Some(max) };
    range.check(&lexer.span_since(first), lexer.cx);
    Ok(range)
}

/// Parses `40s after zk-up`.
pub fn within(lexer: &mut Lexer<'_>) -> Parse<Window> {
    let span = duration(lexer)?;
    lexer.expect("after", CODE)?;
    let from = time_point(lexer)?;
    Ok(Window { to: from.plus(span), from })
}

/// Parses `1500ms`.
pub fn duration(lexer: &mut Lexer<'_>) -> Parse<Duration> {
    let word = lexer.take_word("a duration such as `2s`", CODE)?;
    duration_named(&word, lexer.cx)
}

fn duration_named(word: &Located<&str>, cx: &FileContext) -> Parse<Duration> {
    parse_duration(word).ok_or_else(|| {
        report_bad_duration(word, &word.span, cx);
        SyntaxError
    })
}

fn report_bad_duration(written: &str, span: &Span, cx: &FileContext) {
    let report = cx.error(InvalidDuration, span, format!("`{written}` is not a duration"));
    let report = report.label("not a duration");
    report.help(
        "write a number directly followed by a unit (`us`, `ms`, `s`, `m` or `h`), as in `1500ms`",
    );
}

/// Parses `10s`, `start + 3s`, `end`, `zk-down`, `zk-down + 2s` or `end - 5s`.
pub fn time_point(lexer: &mut Lexer<'_>) -> Parse<TimePoint> {
    let word = lexer.take_word("a time such as `10s`, or a step id", CODE)?;
    let anchor = match word.value {
        "start" => Anchor::Start,
        "end" => Anchor::End,
        digits if digits.starts_with(|letter: char| letter.is_ascii_digit()) => {
            return Ok(TimePoint::after_start(duration_named(&word, lexer.cx)?));
        }
        step => {
            lexer.cx.mention(step, &word.span);
            Anchor::Step(step.to_string())
        }
    };
    let offset = if lexer.take_if("+") {
        micros(duration(lexer)?)
    } else if lexer.take_if("-") {
        -micros(duration(lexer)?)
    } else {
        0
    };
    Ok(TimePoint { anchor, offset })
}

/// Parses a number with up to six decimals and a unit. Returns µs.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let unit_at = text.find(|letter: char| !letter.is_ascii_digit() && letter != '.')?;
    let (number, unit) = text.split_at(unit_at);
    let unit: u64 = match unit {
        "us" | "µs" => 1,
        "ms" => 1_000,
        "s" => 1_000_000,
        "m" | "min" => 60_000_000,
        "h" => 3_600_000_000,
        _ => return None,
    };
    let (units, decimals) = number.split_once('.').unwrap_or((number, ""));
    if decimals.len() > 6 || (number.contains('.') && decimals.is_empty()) {
        return None;
    }
    let units: u64 = units.parse().ok()?;
    // Padding to six digits gives the fraction in millionths of the unit.
    let fraction: u64 = format!("{decimals:0<6}").parse().ok()?;
    let fraction = u128::from(fraction) * u128::from(unit) / 1_000_000;
    let micros = u128::from(units) * u128::from(unit) + fraction;
    let micros = u64::try_from(micros).ok().filter(|micros| *micros <= MICROS_MAX)?;
    Some(Duration::from_micros(micros))
}

/// Formats an interval as a rate such as `200/s`, unless no whole rate has that interval.
pub(crate) fn format_rate(interval: Duration) -> Option<String> {
    let per_second = 1_000_000_u64.checked_div(interval.as_micros())?;
    if 1_000_000_u64.checked_div(per_second)? != interval.as_micros() {
        return None;
    }
    Some(format!("{per_second}/s"))
}
