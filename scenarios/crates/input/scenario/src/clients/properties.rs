//! The Kafka properties of a producer or consumer, under the Java client's names.
//!
//! A [`ClientProperty`] declares one that the model simulates. Its key in the scenario language,
//! its validation, its schema, its reference entry and its shrinking all follow from that
//! declaration. Any other property is kept as written, for the real Java client.

use std::ops::RangeInclusive;

use machine::{Duration, SortedMap};
use report::diagnostic_code::ScenarioCode::WrongType;
use serde::{Deserialize, Serialize};

use crate::syntax::table_reader::TableReader;
use crate::syntax::table_writer::{Table, Value};

/// The properties that name plug-ins, which may have properties of their own.
pub const PLUG_IN_PROPERTIES: [&str; 2] = ["interceptor.classes", "metric.reporters"];

/// The properties that would change a client's behaviour, but that no engine applies. The workload
/// decides the first group, and only librdkafka has the second.
pub(crate) const WITHHELD: &str = "
    enable.auto.commit partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms
    partitioner.class partitioner.ignore.keys

    batch.num.messages coordinator.query.interval.ms enable.auto.offset.store
    enable.gapless.guarantee fetch.error.backoff.ms fetch.message.max.bytes fetch.queue.backoff.ms
    fetch.wait.max.ms message.max.bytes partitioner queue.buffering.max.kbytes
    queue.buffering.max.messages queued.max.messages.kbytes queued.min.messages queuing.strategy
    receive.message.max.bytes socket.max.fails socket.timeout.ms sticky.partitioning.linger.ms
    topic.metadata.propagation.max.ms topic.metadata.refresh.fast.interval.ms
    topic.metadata.refresh.interval.ms topic.metadata.refresh.sparse";

/// Whether no engine applies this property, although it would change the client's behaviour.
pub fn is_withheld(name: &str) -> bool {
    WITHHELD.split_whitespace().any(|withheld| withheld == name)
}

/// A client property that the model simulates. The declarations are in [`crate::clients::client`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientProperty {
    /// The Java client's name, such as `linger.ms`.
    pub name: &'static str,
    /// The shorthand in a `produce` or `consume` table, such as `linger`.
    pub key: &'static str,
    pub values: PropertyValues,
    pub description: &'static str,
}

/// The values that a [`ClientProperty`] can have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PropertyValues {
    /// Any duration. Kafka takes it in milliseconds.
    Time,
    /// A duration of at least 1 ms.
    PositiveTime,
    Number(RangeInclusive<u64>),
}

/// The properties that a scenario sets for one client, as in a `.properties` file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProperties(SortedMap<String, String>);

impl ClientProperties {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, property: &ClientProperty) -> bool {
        self.0.contains_key(property.name)
    }

    /// The names and values, in alphabetical order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&String, &mut String)> {
        self.0.iter_mut()
    }

    /// The names and values of the properties that are not in `simulated`.
    pub fn other_than(&self, simulated: &[ClientProperty]) -> impl Iterator<Item = (&str, &str)> {
        self.iter().filter(|(name, _)| simulated.iter().all(|property| property.name != *name))
    }

    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.0.insert(name.to_owned(), value.to_string());
    }

    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    pub fn set_time(&mut self, property: &ClientProperty, time: Duration) {
        match time.as_micros() % 1_000 {
            0 => self.set(property.name, time.as_millis()),
            micros => self.set(property.name, format!("{}.{micros:03}", time.as_millis())),
        }
    }

    /// Returns `None` if the property is not set, or has a value that validation rejects.
    pub fn number<T: std::str::FromStr>(&self, property: &ClientProperty) -> Option<T> {
        self.0.get(property.name)?.parse().ok()
    }

    /// Returns `None` if the property is not set, or has a value that validation rejects.
    pub fn time(&self, property: &ClientProperty) -> Option<Duration> {
        let text = self.0.get(property.name)?;
        let (millis, fraction) = text.split_once('.').unwrap_or((text, ""));
        if millis.is_empty() || fraction.len() > 3 {
            return None;
        }
        format!("{millis}{fraction:0<3}").parse().ok().map(Duration::from_micros)
    }

    /// The names and values for the Java client, which takes only whole milliseconds.
    pub(crate) fn for_java(&self, simulated: &[ClientProperty]) -> SortedMap<String, String> {
        let mut rounded = self.clone();
        for property in simulated {
            if let Some(time) = self.time(property) {
                rounded.set(property.name, time.as_millis());
            }
        }
        rounded.0
    }

    /// Adds the properties that a table sets with their keys.
    pub(crate) fn read(&mut self, simulated: &[ClientProperty], fields: &mut TableReader<'_>) {
        for property in simulated {
            let description = format!("{}: {}", property.name, property.description);
            if let PropertyValues::Number(range) = &property.values {
                if let Some(number) =
                    fields.number::<u64>(property.key, &description, range.clone())
                {
                    self.set(property.name, number);
                }
            } else if let Some(time) = fields.duration(property.key, &description) {
                self.set_time(property, time.value);
            }
        }
    }

    pub(crate) fn write(&self, simulated: &[ClientProperty], table: &mut Table) {
        for property in simulated {
            match property.values {
                PropertyValues::Number(_) => {
                    table.optional(property.key, self.number::<u64>(property))
                }
                PropertyValues::Time | PropertyValues::PositiveTime => {
                    table.optional(property.key, self.time(property))
                }
            }
        }
        let others =
            self.other_than(simulated).map(|(name, value)| (name, Value::setting(value, true)));
        table.unless_empty("config", Table::from_iter(others));
    }

    /// Reports the simulated properties that have an invalid value.
    pub(crate) fn check(&self, simulated: &[ClientProperty], fields: &TableReader<'_>) {
        for property in simulated.iter().filter(|property| self.has(property)) {
            let ClientProperty { name, key, values, .. } = property;
            match (values, self.number::<u64>(property), self.time(property)) {
                (PropertyValues::Number(range), Some(number), _) => {
                    fields.check_range(key, Some(number), range.clone())
                }
                (PropertyValues::PositiveTime, _, Some(time)) => fields.check_interval(key, time),
                (PropertyValues::Time, _, Some(_)) => {}
                _ => {
                    let message = format!("`{name}` must be a non-negative integer");
                    fields.cx.error(WrongType, &fields.value_span(key), message);
                }
            }
        }
    }
}
