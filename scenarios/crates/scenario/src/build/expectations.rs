//! The expectations of a scenario: one function for each key of `[expect]`.

use super::value::{Table, Value, keys};

/// One entry of `[expect]`.
#[derive(Clone, Debug)]
pub struct ExpectEntry {
    pub(super) key: &'static str,
    table: Table,
}

keys!(ExpectEntry {
    /// The outage must begin in this window.
    begins = "begins",
    /// The outage may begin in this window.
    may_begin = "may-begin",
    /// When the outage ends: `<= up + 8s`, or `never`.
    ends = "ends",
    /// How long the outage lasts.
    lasts = "lasts",
    /// The latest time at which the condition becomes true, relative to a step: `40s after up`.
    within = "within",
    /// The latest time at which the condition becomes true, as a point in time.
    by = "by",
    /// The window in which the condition is checked.
    during = "during",
});

impl ExpectEntry {
    /// A condition without further keys is written as a plain string.
    pub(super) fn value(self) -> Value {
        match <[_; 1]>::try_from(self.table.0) {
            Ok([(key, value)]) if key == "condition" => value,
            Ok(one) => Table(one.into()).into(),
            Err(entries) => Table(entries).into(),
        }
    }
}

fn expect_entry(key: &'static str, first: &str, value: &str) -> ExpectEntry {
    ExpectEntry { key, table: Table::default() }.with(first, value)
}

/// Clients cannot do this work for some time (`produce(p1)`).
pub fn outage(operation: &str) -> ExpectEntry {
    expect_entry("outage", "operation", operation)
}

/// This condition becomes true.
pub fn eventually(condition: &str) -> ExpectEntry {
    expect_entry("eventually", "condition", condition)
}

/// This condition is false after every event.
pub fn never(condition: &str) -> ExpectEntry {
    expect_entry("never", "condition", condition)
}

/// This condition is true after every event.
pub fn always(condition: &str) -> ExpectEntry {
    expect_entry("always", "condition", condition)
}

/// This condition is true at the end.
pub fn finally(condition: &str) -> ExpectEntry {
    expect_entry("finally", "condition", condition)
}

/// At least one run reaches this coverage mark.
pub fn sometimes(mark: &str) -> ExpectEntry {
    expect_entry("sometimes", "condition", mark)
}

/// Acknowledged records (`acked(orders)`) may be lost by this rule of Kafka (`E1` … `E5`,
/// `acks=1`).
pub fn allowed_loss(records: &str, rule: &str) -> ExpectEntry {
    expect_entry("allowed-losses", "records", records).with("rule", rule)
}

/// This known behaviour of Kafka (`hanging-transaction`) is reported, and does not fail the run.
pub fn known(name: &str) -> ExpectEntry {
    expect_entry("known", "condition", name)
}
