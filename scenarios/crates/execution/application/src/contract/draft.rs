//! Proposes the declarations with which a contract would fit the fault-free runs.
//!
//! Two runs cannot tell noise from state, or a filter from a bug, so only the user can accept them.

use std::collections::{BTreeMap, BTreeSet};

use report::style::first_names;
use scenario::application_contract::{Aggregate, Contract, OutputContract};

use super::comparison::{ComparedResults, Multiset, last_per_key, single_results};
use crate::results::ResultItem;

/// The user's contract, together with the proposed declarations.
#[derive(Clone)]
pub struct Draft {
    pub contract: Contract,
    /// The observation behind each proposal. Empty if the user's contract fits.
    pub reasons: Vec<String>,
}

pub fn reduce(output: &OutputContract, items: &[ResultItem]) -> ComparedResults {
    ComparedResults::of(output, &single_results(output, items))
}

fn values_by_field(results: &Multiset) -> BTreeMap<&String, BTreeSet<&String>> {
    let mut values = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, value) in results.keys().flatten() {
        values.entry(name).or_default().insert(value);
    }
    values
}

/// Replaces the array indexes in a field's name with `*`.
fn any_index(name: &str) -> String {
    let parts = name
        .split('.')
        .map(|part| if part.trim_matches('"').parse::<u64>().is_ok() { "*" } else { part });
    Vec::from_iter(parts).join(".")
}

/// The undeclared fields that differ between corresponding results of two runs.
fn varying_fields(output: &OutputContract, runs: [&[ResultItem]; 2]) -> Vec<String> {
    let [first, second] = runs.map(|items| reduce(output, items));
    let mut pairs = Vec::new();
    for (id, results) in &first.by_input {
        pairs.extend(second.by_input.get(id).map(|other| [results, other]));
    }
    if output.aggregate.is_some() {
        pairs.push([&first.untraced, &second.untraced]);
    }

    let mut varying = BTreeSet::new();
    for pair in pairs {
        let [first, second] = pair.map(values_by_field);
        for name in first.keys().chain(second.keys()) {
            if first.get(name) != second.get(name) {
                varying.insert(any_index(name));
            }
        }
    }
    varying.into_iter().collect()
}

impl Draft {
    pub fn new(contract: Contract) -> Self {
        Self { contract, reasons: Vec::new() }
    }

    fn propose(&mut self, output: OutputContract, reason: String) {
        self.contract.set_output(output);
        self.reasons.push(reason);
    }

    /// Proposes a batch if one of an output's results lists several inputs.
    pub fn propose_batch<'a>(
        &mut self,
        name: &str,
        mut items: impl Iterator<Item = &'a ResultItem>,
    ) {
        let output = self.contract.output(name);
        if output.batch.is_none()
            && output.aggregate.is_none()
            && let Some(field) = items.find_map(ResultItem::field_that_lists_inputs)
        {
            let reason = format!("`{field}` in {name} lists several inputs");
            self.propose(OutputContract { batch: Some(field), ..output }, reason);
        }
    }

    pub fn propose_varying(&mut self, name: &str, runs: [&[ResultItem]; 2]) {
        let mut output = self.contract.output(name);
        let fields = varying_fields(&output, runs);
        if !fields.is_empty() {
            let names = first_names(&fields, 3);
            output.varying.extend(fields);
            self.propose(output, format!("two fault-free runs differ in {names} of {name}"));
        }
    }

    /// Proposes an aggregate on which the two `runs` agree, and which the run `with_loss` lacks.
    /// Returns whether there is one.
    pub fn propose_aggregate(
        &mut self,
        name: &str,
        runs: [&[ResultItem]; 2],
        with_loss: &[ResultItem],
    ) -> bool {
        // If a loss removes whole keys, the results of a key are separate events, not updates.
        let has_updates = has_repeated_keys(runs[0])
            && last_per_key(runs[0]).len() == last_per_key(with_loss).len();
        let aggregates: &[_] =
            if has_updates { &[Aggregate::LastPerKey, Aggregate::All] } else { &[Aggregate::All] };

        for &aggregate in aggregates {
            let mut draft = self.clone();
            let output =
                OutputContract { aggregate: Some(aggregate), ..self.contract.output(name) };
            let reason = format!("the results in {name} cannot be traced to single inputs");
            draft.propose(output, reason);
            draft.propose_varying(name, runs);

            let output = draft.contract.output(name);
            let expected = reduce(&output, runs[0]);
            if expected == reduce(&output, runs[1]) && expected != reduce(&output, with_loss) {
                *self = draft;
                return true;
            }
        }
        false
    }

    pub fn propose_to_ignore(&mut self, name: &str) {
        let reason = format!("{name} has no ids, and would not show the loss of an input");
        self.propose(OutputContract { is_ignored: true, ..self.contract.output(name) }, reason);
    }

    /// `missing` of the `all` inputs of a sample have no result.
    pub fn propose_filter(&mut self, sample: usize, missing: usize, all: usize) {
        self.contract.filtered_samples.push(sample);
        self.reasons.push(format!(
            "{missing} of the {all} inputs of sample {sample} have no result even without faults"
        ));
    }
}

pub fn has_repeated_keys(items: &[ResultItem]) -> bool {
    items.iter().all(|item| item.key().is_some()) && last_per_key(items).len() < items.len()
}
