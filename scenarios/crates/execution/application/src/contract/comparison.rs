//! Compares the results in one output with those of the fault-free run.

use std::collections::{BTreeMap, BTreeSet};

use scenario::application_contract::{Aggregate, OutputContract};

use crate::results::{Fields, ResultItem, Sink, describe};

/// The number of results with each combination of values.
pub type Multiset = BTreeMap<Fields, usize>;

/// A result that is not as in the fault-free run.
pub struct ChangedResult {
    pub sink: Sink,
    /// `None` for an aggregate.
    pub id: Option<String>,
    pub description: String,
    /// Whether all expected results are there too.
    pub is_additional: bool,
}

#[derive(Default)]
pub struct Differences {
    pub missing: BTreeMap<Sink, Vec<String>>,
    pub duplicated: BTreeMap<Sink, Vec<String>>,
    pub changed: Vec<ChangedResult>,
    /// Describes the differences in results that have no id and are not declared as an aggregate.
    pub strays: Vec<String>,
    /// A failed HTTP request that has published a record without storing its row.
    pub phantom: Option<String>,
    /// The inputs that have a result in a sink where the baseline has none.
    pub unexpected: BTreeMap<Sink, BTreeSet<String>>,
    /// For each sink, the inputs with at least one of their expected results.
    pub matched: BTreeMap<Sink, BTreeSet<String>>,
}

/// The results in one output, reduced to what its contract compares.
#[derive(Default, PartialEq, Eq)]
pub struct ComparedResults {
    /// A result belongs to every input whose id it contains.
    pub by_input: BTreeMap<String, Multiset>,
    /// An aggregate, or the results without an id.
    pub untraced: Multiset,
}

/// Replaces each batch with its elements. An ignored output has no results.
pub fn single_results(output: &OutputContract, items: &[ResultItem]) -> Vec<ResultItem> {
    match &output.batch {
        _ if output.is_ignored => Vec::new(),
        Some(field) => items.iter().flat_map(|item| item.split(field)).collect(),
        None => items.to_vec(),
    }
}

pub fn last_per_key(items: &[ResultItem]) -> Vec<&ResultItem> {
    BTreeMap::from_iter(items.iter().map(|item| (item.key(), item))).into_values().collect()
}

pub fn total(counts: &Multiset) -> usize {
    counts.values().sum()
}

/// The first element that `counts` has more often than `other`.
fn first_surplus<'a>(counts: &'a Multiset, other: &Multiset) -> Option<&'a Fields> {
    counts.iter().find(|(fields, count)| other.get(*fields) < Some(count)).map(|(fields, _)| fields)
}

/// The `fields` that `other` lacks, or has with another value.
fn differing_fields(fields: &Fields, other: &Fields) -> Fields {
    let mut rest = fields.clone();
    rest.retain(|name, value| other.get(name) != Some(value));
    rest
}

/// The last digits of a floating-point sum depend on the order of its terms.
fn round_fraction(value: &mut String) {
    if value.contains('.')
        && let Ok(number) = value.parse::<f64>()
        && let Ok(rounded) = format!("{number:.12e}").parse::<f64>()
    {
        *value = rounded.to_string();
    }
}

/// The most serious way in which some results differ from the expected ones.
enum Mismatch<'a> {
    Changed { old: &'a Fields, new: &'a Fields },
    Missing(&'a Fields),
    Additional(&'a Fields),
    Duplicated(&'a Fields),
}

fn mismatch<'a>(expected: &'a Multiset, found: &'a Multiset) -> Option<Mismatch<'a>> {
    let mut unknown = found.keys().filter(|fields| !expected.contains_key(*fields));
    if let Some(old) = first_surplus(expected, found) {
        return Some(match unknown.min_by_key(|new| differing_fields(old, new).len()) {
            Some(new) => Mismatch::Changed { old, new },
            None => Mismatch::Missing(old),
        });
    }
    match unknown.next() {
        Some(new) => Some(Mismatch::Additional(new)),
        None => first_surplus(found, expected).map(Mismatch::Duplicated),
    }
}

impl ComparedResults {
    /// `items` are single results.
    pub fn of(output: &OutputContract, items: &[ResultItem]) -> Self {
        let items = match output.aggregate {
            Some(Aggregate::LastPerKey) => last_per_key(items),
            Some(Aggregate::All) | None => items.iter().collect(),
        };
        let mut results = Self::default();
        for item in items {
            let mut fields = item.fields();
            fields.retain(|name, _| !output.is_varying(name));
            if output.aggregate.is_some() {
                fields.values_mut().for_each(round_fraction);
            }
            if output.aggregate.is_some() || item.ids.is_empty() {
                *results.untraced.entry(fields).or_default() += 1;
                continue;
            }
            for id in &item.ids {
                let counts = results.by_input.entry(id.clone()).or_default();
                *counts.entry(fields.clone()).or_default() += 1;
            }
        }
        results
    }

    /// Adds the differences between these expected results and the single results `items`.
    pub fn compare(
        &self,
        sink: &Sink,
        output: &OutputContract,
        items: &[ResultItem],
        differences: &mut Differences,
    ) {
        let mut found = Self::of(output, items);
        for (id, expected) in &self.by_input {
            let found = found.by_input.remove(id).unwrap_or_default();
            if expected.keys().any(|fields| found.contains_key(fields)) {
                differences.matched.entry(sink.clone()).or_default().insert(id.clone());
            }
            if let Some(mismatch) = mismatch(expected, &found) {
                differences.add_for_input(sink, id, &mismatch);
            }
        }
        for id in found.by_input.into_keys() {
            differences.unexpected.entry(sink.clone()).or_default().insert(id);
        }
        if let Some(mismatch) = mismatch(&self.untraced, &found.untraced) {
            differences.add_untraced(sink, output, &mismatch);
        }
    }
}

impl Differences {
    fn add_for_input(&mut self, sink: &Sink, id: &str, mismatch: &Mismatch<'_>) {
        let (sink, id) = (sink.clone(), id.to_owned());
        let description = match mismatch {
            Mismatch::Missing(_) => return self.missing.entry(sink).or_default().push(id),
            Mismatch::Duplicated(_) => return self.duplicated.entry(sink).or_default().push(id),
            Mismatch::Changed { old, new } => format!(
                "the result of record {id} in {sink} has {}, but {} without faults",
                describe(&differing_fields(new, old)),
                describe(&differing_fields(old, new))
            ),
            Mismatch::Additional(new) => {
                format!("record {id} has an additional result in {sink}: {}", describe(new))
            }
        };
        let is_additional = matches!(mismatch, Mismatch::Additional(_));
        self.changed.push(ChangedResult { sink, id: Some(id), description, is_additional });
    }

    fn add_untraced(&mut self, sink: &Sink, output: &OutputContract, mismatch: &Mismatch<'_>) {
        let sink = sink.clone();
        let description = match mismatch {
            Mismatch::Duplicated(fields) => {
                return self.duplicated.entry(sink).or_default().push(describe(fields));
            }
            Mismatch::Changed { old, new } => {
                let (old, new) = (describe(old), describe(new));
                format!("{sink} has {new}, but {old} without faults")
            }
            Mismatch::Missing(old) => format!("{sink} lacks the result {}", describe(old)),
            Mismatch::Additional(new) => {
                format!("{sink} has the additional result {}", describe(new))
            }
        };
        if output.aggregate.is_none() {
            return self.strays.push(format!(
                "{description}, which contains no input's id. If it does not matter, use the \
                 contract's `ignore` or `check`"
            ));
        }
        let is_additional = matches!(mismatch, Mismatch::Additional(_));
        self.changed.push(ChangedResult { sink, id: None, description, is_additional });
    }
}
