//! Writes the steps of `[timeline]`.

use kafka_proxy::Moment;
use machine::{Duration, Instant};

use crate::step::{StepEntry, StepTime, default_id};
use crate::table_writer::{Table, Value};
use crate::time::TimePoint;
use crate::verbs;

/// `number` is the step's position in the timeline, counting from 1.
pub fn table(step: &StepEntry, number: usize) -> Table {
    let mut table = Table::default();
    table.unless_default("id", &step.id.value, &default_id(number));
    add_time(&step.when, &mut table);
    verbs::write(&step.action, &mut table);
    table.optional("for", step.undo_after);
    table.flag("best-effort", step.is_best_effort);
    table
}

fn add_time(time: &StepTime, table: &mut Table) {
    let add_start = |start: Instant, table: &mut Table| {
        table.unless_default("starting", Duration::from_micros(start.as_micros()), Duration::ZERO);
    };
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
            add_start(window.start, table);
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
            add_start(pattern.starting, table);
            table.unless_default("after", *after, Duration::ZERO);
        }
    }
}
