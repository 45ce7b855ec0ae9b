//! The steps of the timeline.

use std::ops::Range;

use kafka_proxy::{Moment, RequestFault};
use kafka_wire::error;
use machine::{Duration, Instant};
use report::diagnostic_code::ScenarioCode::{
    CannotBeUndone, NoTrigger, OutOfRange, TwoTriggers, UnknownKey,
};
use serde_json::Value as Json;

use crate::expression::condition::{self, StatedCondition};
use crate::syntax::file_context::{Located, Span};
use crate::syntax::table_reader::{TableReader, describe};
use crate::syntax::table_writer::{Table, Value};
use crate::syntax::time::{self, Anchor, TimePoint, Window};
use crate::timeline::action::{Action, ActionKind};
use crate::timeline::request::{self, RequestEntry};
use crate::timeline::verbs::{self, VERBS};

/// A step as written in the scenario. Comparisons ignore its location.
#[derive(Clone, Debug, Eq)]
pub struct StepEntry {
    /// The id of the step. The default is `step-3` for the third step.
    pub id: Located<String>,
    pub when: StepTime,
    pub action: Action,
    /// The duration (`for`) after which the step is undone.
    pub undo_after: Option<Duration>,
    /// `best-effort`: the step may have no effect without making the run inconclusive.
    pub is_best_effort: bool,
    pub span: Span,
}

impl PartialEq for StepEntry {
    fn eq(&self, other: &Self) -> bool {
        let Self { id, when, action, undo_after, is_best_effort, span: _ } = self;
        *id == other.id
            && *when == other.when
            && *action == other.action
            && *undo_after == other.undo_after
            && *is_best_effort == other.is_best_effort
    }
}

/// The default id of the step at this position, counting from 1.
pub fn default_id(number: usize) -> String {
    format!("step-{number}")
}

/// The trigger of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepTime {
    /// `at`: once, at a random time within the window. Usually the window is a single point.
    At(Located<Window>),
    /// `every`: periodically.
    Every {
        period: Located<Duration>,
        /// The time of the first repetition (`starting`). The default is one period after the
        /// start.
        first: TimePoint,
        /// The number of repetitions (`times`). By default the step is repeated until the end.
        times: Option<u64>,
    },
    /// `when`: as soon as a condition is true.
    Condition {
        condition: StatedCondition,
        /// The delay after the condition became true.
        after: Duration,
        /// The maximum number of firings. The step fires each time the condition becomes true
        /// again.
        times: u64,
    },
    /// `on`: once, when a node reaches a coverage point.
    CoveragePoint { name: Located<String>, window: Range<Instant>, after: Duration },
    /// `request` or `response`: once, when a client sends a matching request or is about to receive
    /// its response.
    Request { request: Located<RequestEntry>, after: Duration },
}

impl StepTime {
    /// The location in the file.
    pub fn span(&self) -> &Span {
        match self {
            Self::At(window) => &window.span,
            Self::Every { period, .. } => &period.span,
            Self::Condition { condition, .. } => &condition.text.span,
            Self::CoveragePoint { name, .. } => &name.span,
            Self::Request { request, .. } => &request.span,
        }
    }

    pub(crate) fn set_span(&mut self, span: Span) {
        match self {
            Self::At(window) => window.span = span,
            Self::Every { period, .. } => period.span = span,
            Self::Condition { condition, .. } => condition.text.span = span,
            Self::CoveragePoint { name, .. } => name.span = span,
            Self::Request { request, .. } => request.span = span,
        }
    }

    /// The window of the first firing; `None` if it depends on a condition.
    pub fn first_window(&self) -> Option<(&TimePoint, &TimePoint)> {
        match self {
            Self::At(window) => Some((&window.from, &window.to)),
            Self::Every { first, .. } => Some((first, first)),
            Self::Condition { .. } | Self::CoveragePoint { .. } | Self::Request { .. } => None,
        }
    }
}

/// The schema of a step: one alternative for each group of verbs with the same keys.
pub fn schema() -> Json {
    let mut groups: Vec<(Json, Vec<&str>)> = Vec::new();
    for verb in VERBS {
        let keys = describe(&format!("do = \"{}\"", verb.name), |fields| read(fields, 0));
        match groups.iter_mut().find(|(same, _)| *same == keys) {
            Some((_, verbs)) => verbs.push(verb.name),
            None => groups.push((keys, vec![verb.name])),
        }
    }
    // `alter-config` has two further forms, which change brokers instead of a topic.
    for form in ["nodes = \"kafka-1\"", "cluster-wide = true"] {
        let keys = describe(&format!("do = \"alter-config\"\n{form}"), |fields| read(fields, 0));
        groups.push((keys, vec!["alter-config"]));
    }
    let mut alternatives = Vec::new();
    for (mut keys, verbs) in groups {
        keys["properties"]["do"]["enum"] = verbs.into();
        alternatives.push(keys);
    }
    serde_json::json!({ "anyOf": alternatives })
}

/// Reads a step. `number` starts at 1.
pub fn read(fields: &mut TableReader<'_>, number: usize) -> Option<StepEntry> {
    let id = fields.text("id", "The name by which other steps and expectations refer to this step");
    let when = read_when(fields);
    let api = match &when {
        Some(StepTime::Request { request, .. }) => Some(request.api),
        _ => None,
    };
    // The other keys depend on the verb, so nothing else can be checked without it.
    let action = verbs::read(fields, api);
    if action.is_none() && !fields.has("do") {
        return None;
    }
    let is_undone = action.as_ref().is_none_or(|action| action.undo("").is_some());
    let undo_after =
        if is_undone { fields.duration("for", "Undo the step after this duration") } else { None };
    let ends_by_itself = matches!(action, Some(Action { kind: ActionKind::Request { .. }, .. }));
    if !is_undone && !ends_by_itself && fields.has("for") {
        report_no_undo(fields);
        fields.ignore("for");
    }
    let description = "Allow the step to have no effect without making the run inconclusive";
    let is_best_effort = fields.flag("best-effort", description);
    let span = fields.span.clone();

    Some(StepEntry {
        id: id.unwrap_or_else(|| Located { value: default_id(number), span: span.clone() }),
        when: when?,
        action: action?,
        undo_after: undo_after.map(|span| span.value),
        is_best_effort,
        span,
    })
}

/// Checks a step that was not read from a file.
pub(crate) fn check(step: &StepEntry, fields: &TableReader<'_>) {
    verbs::check(&step.action, fields);
    if step.undo_after.is_some() && step.action.kind.undo().is_none() {
        report_no_undo(fields);
    }
    match &step.when {
        StepTime::Every { period, .. } => {
            check_period(period, fields);
        }
        StepTime::Request { request, .. } => request::check(request, fields),
        StepTime::At(_) | StepTime::Condition { .. } | StepTime::CoveragePoint { .. } => {}
    }
    let ActionKind::Request { fault, .. } = step.action.kind else { return };
    match &step.when {
        StepTime::Request { request, after } if request.pattern.moment == Moment::Request => {
            if *after > Duration::ZERO {
                request::report_delay(fields);
            }
            if let RequestFault::ReturnError(code) = fault {
                let name = fields.locate("error", error::name(code).into_owned());
                request::error_code(&name, request.api, fields);
            }
        }
        _ => {
            fields.report_missing("request").help("a request fault needs a `request` trigger");
        }
    }
}

fn report_no_undo(fields: &TableReader<'_>) {
    let message = "`for` cannot be used with an action that cannot be undone";
    let report = fields.cx.error(CannotBeUndone, &fields.value_span("for"), message);
    report.also(&fields.value_span("do"), "cannot be undone").help("remove `for`");
}

/// Checks the period of a repeated step. Returns `None` if an error was reported.
fn check_period(period: &Located<Duration>, fields: &TableReader<'_>) -> Option<()> {
    if period.value < Duration::from_millis(1) {
        fields.cx.error(OutOfRange, &period.span, "`every` must be at least 1ms");
        return None;
    }
    Some(())
}

fn read_when(fields: &mut TableReader<'_>) -> Option<StepTime> {
    let at = fields.time(
        "at",
        "Run once at this time, or at a random time in a window such as `15s..18s`",
        time::window,
    );
    let every = fields.duration("every", "Run repeatedly, at this interval");
    let when = fields.text("when", "Run as soon as this condition is true");
    let on = fields.text("on", "Run as soon as a node reaches this coverage point");
    let description = "Run as soon as a client sends a matching request";
    let request =
        fields.table("request", description, |table| request::read(table, Moment::Request));
    let description = "Run just before a client receives the response to a matching request";
    let response =
        fields.table("response", description, |table| request::read(table, Moment::Response));

    let description = "The time of the first repetition, or when to start waiting for a coverage \
         point or request";
    let starting = fields.time("starting", description, time::time_point);
    let within =
        fields.duration("within", "How long to wait for the coverage point or the request");
    let times =
        fields.number("times", "The maximum number of times that the step runs", 0..=u64::MAX);
    let after = fields.duration(
        "after",
        "The delay between the condition, coverage point or request and the action",
    );

    let first = trigger_key(|key| fields.has(key), fields)?;
    let keys = TimeKeys {
        at,
        every,
        when: when.and_then(|text| condition::parse(text, fields.cx)),
        on,
        request: request.or(response),
        starting,
        within: within.map(|within| within.value),
        times,
        after: after.map(|after| after.value),
    };
    keys.resolve(first, fields)
}

/// Returns the step's single trigger key. Reports keys that are not valid with that trigger.
pub(crate) fn trigger_key(
    has: impl Fn(&str) -> bool,
    fields: &TableReader<'_>,
) -> Option<&'static str> {
    let keys = ["at", "every", "when", "on", "request", "response"];
    let mut written = keys.into_iter().filter(|key| has(key));
    let Some(first) = written.next() else {
        let report = fields.cx.error(NoTrigger, &fields.span, "this step has no trigger");
        let report = report.label("missing `at`, `every`, `when`, `on`, `request` or `response`");
        report.help(
            "add a trigger, such as `at = \"10s\"`, `every = \"10s\"` or `when = \"not \
             zk.quorum\"`",
        );
        return None;
    };

    if let Some(second) = written.next() {
        let message =
            format!("a step can only have one trigger, but this step has `{first}` and `{second}`");
        let report = fields.cx.error(TwoTriggers, &fields.key_span(second), message);
        let report = report.label("second trigger").also(&fields.key_span(first), "first trigger");
        report.help("remove one of them; use `starting` to set the first time of a repeated step");
        return None;
    }

    let allowed: &[&str] = match first {
        "at" => &[],
        "every" => &["starting", "times"],
        "on" | "request" | "response" => &["starting", "within", "after"],
        _ => &["after", "times"],
    };
    for key in ["starting", "times", "after", "within"] {
        if has(key) && !allowed.contains(&key) {
            let message = format!("`{key}` cannot be used with the trigger `{first}`");
            fields
                .cx
                .error(UnknownKey, &fields.key_span(key), message)
                .help(format!("remove `{key}`"));
        }
    }
    Some(first)
}

/// The trigger keys of a step, as parsed or as set by the builder.
#[derive(Clone, Debug, Default)]
pub(crate) struct TimeKeys {
    pub at: Option<Located<Window>>,
    pub every: Option<Located<Duration>>,
    pub when: Option<StatedCondition>,
    pub on: Option<Located<String>>,
    /// `request` or `response`.
    pub request: Option<Located<RequestEntry>>,
    pub starting: Option<Located<TimePoint>>,
    pub within: Option<Duration>,
    pub times: Option<u64>,
    pub after: Option<Duration>,
}

impl TimeKeys {
    /// Whether this key has a value.
    pub fn has(&self, key: &str) -> bool {
        let moment = self.request.as_ref().map(|request| request.pattern.moment);
        match key {
            "at" => self.at.is_some(),
            "every" => self.every.is_some(),
            "when" => self.when.is_some(),
            "on" => self.on.is_some(),
            "request" => moment == Some(Moment::Request),
            "response" => moment == Some(Moment::Response),
            "starting" => self.starting.is_some(),
            "within" => self.within.is_some(),
            "times" => self.times.is_some(),
            "after" => self.after.is_some(),
            other => unreachable!("`{other}` is not a trigger key"),
        }
    }
    /// Converts the keys to a trigger. `key` is the result of [`trigger_key`].
    pub fn resolve(self, key: &str, fields: &TableReader<'_>) -> Option<StepTime> {
        let after = self.after.unwrap_or_default();
        Some(match key {
            "at" => StepTime::At(self.at?),
            "every" => {
                let period = self.every?;
                check_period(&period, fields)?;
                let first = self.starting.map(|first| first.value);
                let first = first.unwrap_or_else(|| TimePoint::after_start(period.value));
                StepTime::Every { period, first, times: self.times }
            }
            "on" => {
                let from = fixed_start(self.starting, key, fields)?;
                let window = from..self.within.map_or(Instant::NEVER, |within| from + within);
                StepTime::CoveragePoint { name: self.on?, window, after }
            }
            "request" | "response" => {
                let mut request = self.request?;
                request.value.pattern.starting = fixed_start(self.starting, key, fields)?;
                request.value.pattern.within = self.within;
                StepTime::Request { request, after }
            }
            _ => {
                StepTime::Condition { condition: self.when?, after, times: self.times.unwrap_or(1) }
            }
        })
    }
}

/// The time at which a step with this trigger key starts waiting. It must be an absolute time.
fn fixed_start(
    starting: Option<Located<TimePoint>>,
    key: &str,
    fields: &TableReader<'_>,
) -> Option<Instant> {
    let Some(point) = starting else { return Some(Instant::ZERO) };
    if point.anchor != Anchor::Start {
        let message = format!("with `{key}`, `starting` must be an absolute time");
        fields
            .cx
            .error(TwoTriggers, &point.span, message)
            .help("use a time since the start of the run, such as `starting = \"10s\"`");
        return None;
    }
    Some(Instant::from_micros(point.at(0)))
}

/// `number` is the step's position in the timeline, counting from 1.
pub(crate) fn write(step: &StepEntry, number: usize) -> Table {
    let mut table = Table::default();
    table.unless_default("id", &step.id.value, &default_id(number));
    write_trigger(&step.when, &mut table);
    verbs::write(&step.action, &mut table);
    table.optional("for", step.undo_after);
    table.flag("best-effort", step.is_best_effort);
    table
}

fn write_trigger(time: &StepTime, table: &mut Table) {
    match time {
        StepTime::At(window) => table.set("at", Value::text(window)),
        StepTime::Every { period, first, times } => {
            table.set("every", period.value);
            if *first != TimePoint::after_start(period.value) {
                table.set("starting", Value::text(first));
            }
            table.optional("times", *times);
        }
        StepTime::Condition { condition, after, times } => {
            table.set("when", &condition.text.value);
            table.unless_default("after", *after, Duration::ZERO);
            table.unless_default("times", *times, 1);
        }
        StepTime::CoveragePoint { name, window, after } => {
            table.set("on", &name.value);
            write_start(window.start, table);
            if window.end != Instant::NEVER {
                let length = window.end.as_micros() - window.start.as_micros();
                table.set("within", Duration::from_micros(length));
            }
            table.unless_default("after", *after, Duration::ZERO);
        }
        StepTime::Request { request, after } => {
            let pattern = &request.pattern;
            let mut entry = Table::from_iter([("api", request.api.name())]);
            entry.optional("from", request.from.as_ref());
            entry.optional("topic", pattern.topic.as_ref());
            entry.unless_default("nth", pattern.nth, 1);
            let key = match pattern.moment {
                Moment::Request => "request",
                Moment::Response => "response",
            };
            table.set(key, entry);
            write_start(pattern.starting, table);
            table.optional("within", pattern.within);
            table.unless_default("after", *after, Duration::ZERO);
        }
    }
}

fn write_start(start: Instant, table: &mut Table) {
    table.unless_default("starting", Duration::from_micros(start.as_micros()), Duration::ZERO);
}
