//! Learns from fault-free runs which results the application owes, and compares other runs with
//! that.
//!
//! Two runs receive the same inputs with different seeds, timing and interleaving. Whatever differs
//! between them, such as a timestamp or a generated key, cannot be expected of a faulted run. If
//! results cannot be traced to single inputs, as in an aggregation, a third run omits a few inputs
//! to prove that a loss would be visible.

use std::collections::{BTreeMap, BTreeSet};

use report::style::{first_names, pluralize};
use scenario::application::Application;

use crate::batches::{MentionLimits, is_batch};
use crate::projection::{Multiset, Projection, field_names, is_time};
use crate::results::{Fields, ResultItem, Sink, describe};

/// The results of a sink that each contain the id of their input.
struct Traced {
    compared: Projection,
    by_input: BTreeMap<String, Multiset>,
    /// Whether the fault-free runs also have results without an id.
    has_others: bool,
    /// An id that occurs in the results of other inputs, because a sample contains it literally.
    constant: Option<String>,
    limits: MentionLimits,
}

/// Results that are only compared as a whole.
struct Aggregate {
    compared: Projection,
    /// Whether only the last result of each key counts.
    is_final_value: bool,
    expected: Multiset,
    /// The results of the run that omitted some inputs.
    after_loss: Multiset,
}

#[derive(Default)]
pub struct Baseline {
    traced: BTreeMap<Sink, Traced>,
    /// For a sink that is also in `traced`, this covers only the results without an id.
    aggregates: BTreeMap<Sink, Aggregate>,
    pub verified: Vec<String>,
    pub not_verified: Vec<String>,
    /// The reasons why no run can pass.
    pub problems: Vec<String>,
}

/// A result that is not as in the baseline.
pub struct ChangedResult {
    pub sink: Sink,
    /// `None` for an aggregate.
    pub id: Option<String>,
    pub description: String,
    /// Whether processing some inputs twice could explain the change.
    pub may_be_duplicate: bool,
}

#[derive(Default)]
pub struct Differences {
    pub missing: BTreeMap<Sink, Vec<String>>,
    pub duplicated: BTreeMap<Sink, Vec<String>>,
    pub changed: Vec<ChangedResult>,
    /// Describes results without an id, in sinks that have none without faults.
    pub strays: Vec<String>,
    /// A failed HTTP request that has published a record without storing its row.
    pub phantom: Option<String>,
    /// The inputs that have a result in a sink where the baseline has none.
    pub unexpected: BTreeMap<Sink, BTreeSet<String>>,
    /// For each traced sink, the inputs with at least one of their expected results.
    pub matched: BTreeMap<Sink, BTreeSet<String>>,
}

fn of_sink<'a>(items: &'a [ResultItem], sink: &Sink) -> Vec<&'a ResultItem> {
    items.iter().filter(|item| item.sink == *sink).collect()
}

fn by_input<'a>(items: &[&'a ResultItem]) -> BTreeMap<&'a String, Vec<&'a ResultItem>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for item in items {
        for id in &item.ids {
            groups.entry(id).or_default().push(*item);
        }
    }
    groups
}

fn total(counts: &Multiset) -> usize {
    counts.values().sum()
}

/// The first element that `counts` has more often than `other`.
fn first_surplus<'a>(counts: &'a Multiset, other: &Multiset) -> Option<&'a Fields> {
    counts.iter().find(|(fields, count)| other.get(*fields) < Some(count)).map(|(fields, _)| fields)
}

fn sum(counts: &Multiset, name: &str) -> f64 {
    let numbers = counts
        .iter()
        .filter_map(|(fields, count)| Some(fields.get(name)?.parse::<f64>().ok()? * *count as f64));
    numbers.sum()
}

impl Traced {
    /// Returns `None` if the ids in the results do not show which inputs were processed. `middle`
    /// are the inputs around which faults are injected.
    fn learn(
        runs: [&[&ResultItem]; 2],
        middle: &[String],
        application: &Application,
    ) -> Option<Self> {
        let [first, second] = runs.map(by_input);
        let has_others = runs.iter().copied().flatten().any(|item| item.ids.is_empty());
        let batches =
            |items: &[&ResultItem]| items.iter().filter(|item| item.ids.len() > 1).count();
        let mut repeated = first.iter().filter(|(_, items)| batches(items) > 2);
        let constant = repeated.next().map(|(id, _)| (*id).clone());
        // For example, each result lists all earlier inputs with the same key.
        let is_cumulative = repeated.next().is_some();
        if is_cumulative
            || first.keys().ne(second.keys())
            || !middle.iter().any(|id| first.contains_key(id))
        {
            return None;
        }

        let pairs = || first.iter().zip(second.values());
        let mut compared = Projection::default();
        if batches(runs[0]) + batches(runs[1]) == 0 {
            compared = Projection::learn(
                &Vec::from_iter(pairs().map(|((_, a), b)| [&a[..], b])),
                application,
            );
        }

        let by_input = pairs().map(|((id, a), b)| {
            ((*id).clone(), compared.apply(if a.len() <= b.len() { a } else { b }))
        });
        let limits = MentionLimits::learn(runs.into_iter().flatten().copied());
        Some(Self { by_input: by_input.collect(), compared, has_others, constant, limits })
    }

    /// Whether a result is the expected one of another input, and has `id` only in a part that is
    /// not compared, such as a correlation header.
    fn belongs_to_other_input(&self, item: &ResultItem, id: &str) -> bool {
        if item.ids.len() == 1 {
            return false;
        }
        let found = self.compared.apply(&[item]);
        !self.expects(id, &found) && item.ids.iter().any(|other| self.expects(other, &found))
    }

    /// Whether all of `results` are among those of the input in the baseline.
    fn expects(&self, id: &str, results: &Multiset) -> bool {
        self.by_input.get(id).is_some_and(|expected| first_surplus(results, expected).is_none())
    }

    fn compare(&self, sink: &Sink, items: &[&ResultItem], differences: &mut Differences) {
        if let Some(item) = items.iter().find(|item| item.ids.is_empty() && !self.has_others) {
            let description =
                format!("{sink} has a result that belongs to no input: {}", describe(&item.fields));
            differences.strays.push(description);
        }

        let mut found = by_input(items);
        let repeated =
            BTreeSet::from_iter(items.iter().flat_map(|item| self.limits.repeated_in(item)));
        let batches = items.iter().filter(|item| is_batch(item));
        let batched = BTreeSet::from_iter(batches.flat_map(|batch| &batch.ids));

        for (id, expected) in &self.by_input {
            if self.constant.as_ref() == Some(id) {
                continue;
            }
            // The fields of a batch cannot be assigned to its inputs.
            let is_batched = batched.contains(id);
            let mut items = found.remove(id).unwrap_or_default();
            items.retain(|item| is_batched || !self.belongs_to_other_input(item, id));
            let found = self.compared.apply(&items);
            if expected.keys().any(|fields| found.contains_key(fields)) {
                differences.matched.entry(sink.clone()).or_default().insert(id.clone());
            }

            let lacking = first_surplus(expected, &found).filter(|_| !is_batched);
            let other = found.keys().find(|fields| !expected.contains_key(*fields));
            if let (Some(lacking), Some(other)) = (lacking, other) {
                differences.changed.push(change_of(sink, id, lacking, other));
            } else if lacking.is_some() || items.len() < total(expected) {
                differences.missing.entry(sink.clone()).or_default().push(id.clone());
            } else if let Some(other) = other.filter(|_| !is_batched) {
                let description = format!(
                    "record {id} has an additional, different result in {sink}: {}",
                    describe(other)
                );
                let id = Some(id.clone());
                differences.changed.push(ChangedResult {
                    sink: sink.clone(),
                    id,
                    description,
                    may_be_duplicate: true,
                });
            } else if items.len() > total(expected) || repeated.contains(id.as_str()) {
                differences.duplicated.entry(sink.clone()).or_default().push(id.clone());
            }
        }
    }
}

/// The `fields` that `other` lacks, or has with another value.
fn differing_fields(fields: &Fields, other: &Fields) -> Fields {
    let mut rest = fields.clone();
    rest.retain(|name, value| other.get(name) != Some(value));
    rest
}

fn number_in(fields: &Fields, name: &str) -> Option<f64> {
    fields.get(name)?.parse().ok()
}

fn change_of(sink: &Sink, id: &str, expected: &Fields, found: &Fields) -> ChangedResult {
    let old = differing_fields(expected, found);
    let new = differing_fields(found, expected);
    let has_only_grown =
        old.keys().all(|name| match (number_in(&old, name), number_in(&new, name)) {
            (Some(before), Some(after)) => after > before,
            _ => false,
        });
    ChangedResult {
        sink: sink.clone(),
        id: Some(id.to_owned()),
        description: format!(
            "the result of record {id} in {sink} has {}, but {} without faults",
            describe(&new),
            describe(&old)
        ),
        may_be_duplicate: has_only_grown,
    }
}

fn final_values<'a>(items: &[&'a ResultItem]) -> Vec<&'a ResultItem> {
    let keyed = items.iter().map(|item| {
        let key = item.fields.iter().filter(|(name, _)| name.starts_with("key") || *name == "path");
        (Vec::from_iter(key), *item)
    });
    BTreeMap::from_iter(keyed).into_values().collect()
}

impl Aggregate {
    /// Returns `None` if the first two runs disagree. The third run has omitted some inputs.
    fn learn(
        runs: [&[&ResultItem]; 3],
        is_final_value: bool,
        application: &Application,
    ) -> Option<Self> {
        let [first, second, third] =
            runs.map(|items| if is_final_value { final_values(items) } else { items.to_vec() });
        let compared = Projection::learn(&[[&first, &second]], application);
        let expected = compared.apply(&first);
        let after_loss = compared.apply(&third);
        let is_stable = expected == compared.apply(&second);
        is_stable.then_some(Self { compared, is_final_value, expected, after_loss })
    }

    fn compare(&self, sink: &Sink, items: &[&ResultItem], differences: &mut Differences) {
        let Self { compared, expected, after_loss, .. } = self;
        let items = if self.is_final_value { &final_values(items) } else { items };
        let found = compared.apply(items);
        let lacking = first_surplus(expected, &found);
        let similarity = |fields: &&Fields| {
            lacking.map(|old| {
                old.iter().filter(|(name, value)| fields.get(*name) == Some(value)).count()
            })
        };
        let other =
            found.keys().filter(|fields| !expected.contains_key(*fields)).max_by_key(similarity);

        let description = match (lacking, other) {
            (Some(old), Some(new)) => {
                format!(
                    "{sink} ends with {}, but with {} without faults",
                    describe(new),
                    describe(old)
                )
            }
            (None, None) if found == *expected => return,
            (None, None) if expected.len() == total(expected) => {
                let repeated = found.iter().filter(|(_, count)| **count > 1);
                let list = differences.duplicated.entry(sink.clone()).or_default();
                return list.extend(repeated.map(|(fields, _)| describe(fields)));
            }
            _ => format!(
                "{sink} has {} results, but {} without faults{}",
                total(&found),
                total(expected),
                lacking.map_or(String::new(), |old| format!(", and lacks {}", describe(old)))
            ),
        };

        // The difference resembles a loss if a sum has moved in the same direction as in the run
        // with omitted inputs.
        let resembles_loss = compared.names().any(|name| {
            let normal = sum(expected, name);
            (sum(&found, name) - normal) * (sum(after_loss, name) - normal) > 0.0
        });
        let is_loss = resembles_loss
            || total(&found) < total(expected)
            || lacking.is_some() && other.is_none();

        let sink = sink.clone();
        differences.changed.push(ChangedResult {
            sink,
            id: None,
            description,
            may_be_duplicate: !is_loss,
        });
    }
}

impl Baseline {
    /// `runs` are the results of two fault-free runs with `inputs`. `run_with_loss` is called at
    /// most once, for the results of a run that omits some of them.
    pub fn learn<E>(
        application: &Application,
        inputs: &[String],
        runs: [&[ResultItem]; 2],
        run_with_loss: impl FnOnce() -> Result<Vec<ResultItem>, E>,
    ) -> Result<Self, E> {
        let mut baseline = Self::default();
        let middle = &inputs[inputs.len() / 5..(inputs.len() * 3).div_ceil(5)];
        let sinks: BTreeSet<_> = runs.iter().copied().flatten().map(|item| &item.sink).collect();

        // Prefer to trace each result to its input by id.
        for &sink in &sinks {
            let [mut first, second] = runs.map(|items| of_sink(items, sink));
            if let Some(traced) = Traced::learn([&first, &second], middle, application) {
                first.retain(|item| !item.ids.is_empty());
                if traced.by_input.values().any(|results| results.len() < total(results)) {
                    baseline.not_verified.push(format!(
                        "which of an input's results in {sink} are present (they look alike)"
                    ));
                }
                let count = pluralize(traced.by_input.len() as u64, "input", "inputs");
                baseline.describe(sink, &format!("for {count}"), &first, &traced.compared);
                baseline.traced.insert(sink.clone(), traced);
            }
        }

        // The rest can only be compared as a whole. A third run shows what a loss looks like.
        let mut others = Vec::from_iter(sinks.iter().copied());
        others.retain(|sink| runs.iter().any(|items| !baseline.untraced(items, sink).is_empty()));
        if !others.is_empty() {
            let third = run_with_loss()?;
            for sink in others {
                let [a, b, c] = [runs[0], runs[1], &third].map(|run| baseline.untraced(run, sink));
                baseline.add_aggregate(sink, [&a, &b, &c], inputs.len(), application);
            }
        }

        // A declared sink without results verifies nothing.
        let rows = (0..application.results.commands.len()).map(Sink::Rows);
        for sink in application.results.output.iter().cloned().map(Sink::Topic).chain(rows) {
            if !sinks.contains(&sink) && sink.is_verified(application) {
                baseline.problems.push(format!(
                    "nothing new appears in {sink}, even without faults. Check that the \
                     application accepts `samples` such as `{:.200}`, and that `reset` removes \
                     all state",
                    application.input.samples[0].value
                ));
            }
        }

        if baseline.verified.is_empty() && baseline.problems.is_empty() {
            let problem = "no result depends on the input, even without faults. Check the \
                 `samples` and `reset`, provide a `results` command that prints the stored \
                 results, or have the application print `rehearsal: done ID`";
            baseline.problems.push(problem.to_owned());
        }
        Ok(baseline)
    }

    fn untraced<'a>(&self, items: &'a [ResultItem], sink: &Sink) -> Vec<&'a ResultItem> {
        let mut untraced = of_sink(items, sink);
        untraced.retain(|item| item.ids.is_empty() || !self.traced.contains_key(sink));
        untraced
    }

    fn describe(&mut self, sink: &Sink, how: &str, items: &[&ResultItem], compared: &Projection) {
        self.verified.push(format!("{sink} ({how})"));
        let others = Vec::from_iter(
            field_names(items).into_iter().filter(|name| !compared.is_exact(name)).cloned(),
        );
        if !others.is_empty() {
            let names = first_names(&others, 8);
            self.not_verified.push(format!("{names} in {sink} (varying, batched or ignored)"));
        }
    }

    fn add_aggregate(
        &mut self,
        sink: &Sink,
        runs: [&[&ResultItem]; 3],
        inputs: usize,
        application: &Application,
    ) {
        let has_updates = matches!(sink, Sink::Topic(_) | Sink::Http(_))
            && final_values(runs[0]).len() < runs[0].len();
        let [first, second, _] = runs.map(|items| BTreeSet::from_iter(by_input(items).into_keys()));

        // Most inputs have a result, but this one has it in only one of the runs.
        let erratic =
            first.symmetric_difference(&second).next().filter(|_| first.len() * 2 > inputs);
        let as_whole = Aggregate::learn(runs, false, application).filter(|_| erratic.is_none());
        let is_stable = as_whole.is_some();
        // A sum that differs between the runs leaves nothing to compare but its key.
        let is_varying_number = |(name, value): (&String, &String)| {
            value.parse::<f64>().is_ok()
                && !is_time(value)
                && !as_whole.as_ref().is_some_and(|own| own.compared.is_exact(name))
        };
        let varies = !is_stable
            || matches!(sink, Sink::Rows(_))
                && runs[0].iter().flat_map(|item| &item.fields).any(is_varying_number);

        let by_key = has_updates.then(|| Aggregate::learn(runs, true, application)).flatten();
        // If a loss removes whole keys, the results of a key are separate events, not updates.
        let by_key = by_key.filter(|own| !is_stable || own.after_loss.len() == own.expected.len());

        let mut candidates = by_key.into_iter().chain(as_whole);
        // An aggregate is useful only if omitting inputs changes it.
        if let Some(aggregate) = candidates.find(|found| found.expected != found.after_loss) {
            let count = total(&aggregate.expected);
            let how = if aggregate.is_final_value {
                pluralize(count as u64, "final value", "final values")
            } else {
                format!("{count} in all, without ids")
            };
            self.describe(sink, &how, runs[0], &aggregate.compared);
            self.aggregates.insert(sink.clone(), aggregate);
        } else if let Some(id) = erratic {
            self.problems.push(format!(
                "record {id} has a result in {sink} in only one of two fault-free runs. The \
                 application either loses records without any fault, or selects them by timing"
            ));
        } else if varies {
            self.problems.push(format!(
                "{sink} differs between two fault-free runs, so it cannot be verified. Check \
                 that `reset` clears it, put {{id}} in a part of the samples that reaches it, \
                 remove generated keys from it, or use --ignore '{sink}'"
            ));
        } else if self.traced.contains_key(sink)
            || runs[0].len() <= 2 && !sink.is_declared(application)
        {
            self.not_verified.push(format!("the constant part of {sink}"));
        } else {
            self.problems.push(format!(
                "{sink} is the same if some inputs are omitted, so a loss would not be noticed. \
                 If later inputs overwrite earlier ones, give each input its own key or entity \
                 with {{id}}. Otherwise use --ignore '{sink}'"
            ));
        }
    }

    pub fn has_aggregates(&self) -> bool {
        !self.aggregates.is_empty()
    }

    pub fn is_traced(&self, sink: &Sink) -> bool {
        self.traced.contains_key(sink)
    }

    pub fn compares_exactly(&self, sink: &Sink, field: &str) -> bool {
        if let Some(traced) = self.traced.get(sink) {
            return traced.compared.is_exact(field);
        }
        self.aggregates.get(sink).is_some_and(|aggregate| aggregate.compared.is_exact(field))
    }

    pub fn expects_result_of(&self, id: &str) -> bool {
        self.traced.values().any(|traced| traced.by_input.contains_key(id))
    }

    pub fn compare(&self, items: &[ResultItem]) -> Differences {
        let mut differences = Differences::default();
        for (sink, traced) in &self.traced {
            traced.compare(sink, &of_sink(items, sink), &mut differences);
        }
        for (sink, aggregate) in &self.aggregates {
            aggregate.compare(sink, &self.untraced(items, sink), &mut differences);
        }
        for ResultItem { sink, ids, .. } in items {
            for id in ids {
                let is_expected = match self.traced.get(sink) {
                    Some(traced) => traced.by_input.contains_key(id),
                    None => self.aggregates.contains_key(sink),
                };
                if !is_expected {
                    differences.unexpected.entry(sink.clone()).or_default().insert(id.clone());
                }
            }
        }
        differences
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ids;

    const INPUTS: u64 = 60;
    const SHAPES: usize = 8;

    /// The rows that a program stores for these inputs. `noise` differs in each run.
    fn rows(shape: usize, inputs: &[u64], noise: u64) -> Vec<ResultItem> {
        let id = |n: &u64| ids::FIRST + n;
        let each = |row: &dyn Fn(&u64) -> String| Vec::from_iter(inputs.iter().map(row));
        let per_key = |row: &dyn Fn(Vec<u64>) -> String| {
            let of_key = |key| inputs.iter().copied().filter(|n| n % 3 == key).collect();
            Vec::from_iter((0..3).map(|key| format!("{key}|{}", row(of_key(key)))))
        };
        let lines = match shape {
            0 => each(&|n| format!("{}|{n}|{}", id(n), n + noise)),
            1 => (0..).zip(inputs).map(|(serial, n)| format!("{serial}|{}", id(n))).collect(),
            2 => each(&|n| format!("hash-{:x}|{noise}", n * 977)),
            3 => each(&|_| "constant".to_owned()),
            4 => per_key(&|own| format!("{}|{noise}", 1_000 - own.len())),
            6 => vec![inputs.iter().map(|n| (n + 1) as f64 * 0.1).sum::<f64>().to_string()],
            5 => per_key(&|own| format!("{:?}|{}", own.last().map(id), own.len())),
            _ => {
                let batches = inputs.chunks(1 + noise as usize % 5);
                let lists = batches.map(|batch| Vec::from_iter(batch.iter().map(id)));
                lists.map(|list| format!("{}|{list:?}", list[0])).collect()
            }
        };
        lines.iter().map(|line| ResultItem::of_line(Sink::Rows(0), line, id(&INPUTS))).collect()
    }

    #[test]
    fn a_result_cannot_gain_or_lose_a_field_or_be_contradicted() {
        let results = |lines: &[&str]| {
            let line = |fields| format!(r#"{{"id": {}, {fields}}}"#, ids::FIRST);
            let items =
                lines.iter().map(|own| ResultItem::of_line(Sink::Rows(0), &line(own), ids::FIRST));
            Vec::from_iter(items)
        };
        let normal = r#""list": [1], "text": "paid 1", "trace": 1"#;
        let other = r#""list": [1], "text": "paid 2", "trace": 2"#;
        let runs = [&results(&[normal])[..], &results(&[other])];
        let baseline =
            Baseline::learn(&Application::new(""), &[ids::FIRST.to_string()], runs, || Err(()));
        let baseline = baseline.expect("no third run is needed");
        assert!(baseline.compare(&results(&[&other.replace('2', "3")])).changed.is_empty());
        for (old, new) in [("[1]", "[1, 1]"), ("paid", "open"), (": 1", ": null")] {
            let wrong = normal.replace(old, new);
            for lines in [&[&*wrong][..], &[normal, &wrong]] {
                assert_eq!(baseline.compare(&results(lines)).changed.len(), 1, "{lines:?}");
            }
        }
    }

    #[test]
    fn merged_rows_and_erratic_losses_are_noticed() {
        let inputs = Vec::from_iter(0..INPUTS);
        let names = Vec::from_iter(inputs.iter().map(|n| (ids::FIRST + n).to_string()));
        let learn = |first, second| {
            let runs = [&rows(0, first, 1)[..], &rows(0, second, 2)];
            let third = || Ok::<_, ()>(rows(0, &inputs[7..], 3));
            Baseline::learn(&Application::new(""), &names, runs, third).expect("no run fails")
        };
        assert!(learn(&inputs[1..], &inputs[..59]).problems[0].contains("only one of two"));
        let mut merged = rows(0, &inputs[2..], 1);
        merged.push(ResultItem::of_line(Sink::Rows(0), "7100001|0|a7100002|1|a", ids::FIRST + 1));
        assert_eq!(learn(&inputs, &inputs).compare(&merged).changed.len(), 2);
    }

    /// Compares `faulted` with a baseline in which both runs produce `normal`. Both return the row
    /// for a position in the input, counted from 1, with `{id}` as a placeholder.
    fn compare_rows(
        sample: &str,
        normal: fn(u64) -> String,
        faulted: fn(u64) -> String,
    ) -> Differences {
        let names = Vec::from_iter((0..INPUTS).map(|n| (ids::FIRST + n).to_string()));
        let items = |row: fn(u64) -> String| {
            let lines = (1..).zip(&names).map(|(n, id)| row(n).replace("{id}", id));
            Vec::from_iter(lines.map(|line| ResultItem::of_line(Sink::Rows(0), &line, u64::MAX)))
        };
        let mut application = Application::new("");
        application.input.samples = vec![sample.into()];
        let baseline = Baseline::learn(&application, &names, [&items(normal); 2], || Err(()));
        baseline.expect("no third run is needed").compare(&items(faulted))
    }

    #[test]
    fn only_a_serial_key_may_have_gaps() {
        let key = compare_rows("", |n| format!("{n}|{{id}}"), |n| format!("{}|{{id}}", n + n / 60));
        assert_eq!(key.changed.len(), 0);
        let sum = compare_rows("", |n| format!("{{id}}|{n}"), |n| format!("{{id}}|{}", n + n / 60));
        assert_eq!(sum.changed.len(), 1);
    }

    #[test]
    fn a_time_is_compared_only_if_a_sample_contains_it() {
        for (sample, changes) in [("due at 12:30", 1), ("no time", 0)] {
            let found =
                compare_rows(sample, |_| "{id}|12:30".into(), |n| format!("{{id}}|12:3{}", n / 60));
            assert_eq!(found.changed.len(), changes);
        }
    }

    #[test]
    fn a_constant_that_equals_an_id_hides_no_loss() {
        let found = compare_rows(
            "7100001",
            |_| "{id}|7100001".into(),
            |n| if n == 30 { "" } else { "{id}|7100001" }.into(),
        );
        assert_eq!(found.missing[&Sink::Rows(0)], ["7100030"]);
    }

    #[test]
    fn a_batch_is_told_apart_from_the_value_of_another_input() {
        let names = ["7100001", "7100002"].map(str::to_owned);
        for sink in [Sink::Rows(0), Sink::Topic("invoices".to_owned())] {
            let item = |line| ResultItem::of_line(sink.clone(), line, u64::MAX);
            let normal = ["7100001|[7100001]", "7100002|[7100002]"].map(item);
            let baseline = Baseline::learn(&Application::new(""), &names, [&normal; 2], || Err(()));
            let baseline = baseline.expect("no third run is needed");
            let batch = baseline.compare(&[item("7100001|[7100001,7100002]")]);
            assert!(
                batch.changed.is_empty() && batch.missing.is_empty() && batch.duplicated.is_empty()
            );
            let stale = baseline.compare(&["7100001|[7100001]", "7100002|[7100001]"].map(item));
            assert!(stale.changed.iter().any(|change| !change.may_be_duplicate));
            // The second result has both ids in its headers, and the fields of either input.
            for (fields_of, losses) in [(1, 0), (0, 1)] {
                let tagged = ResultItem { ids: names.to_vec(), ..normal[fields_of].clone() };
                let found = baseline.compare(&[normal[0].clone(), tagged]);
                assert_eq!((found.missing.len(), found.changed.len()), (losses, 0));
            }
        }
    }

    #[test]
    fn events_that_share_a_key_are_not_reduced_to_the_last_one() {
        let names = Vec::from_iter((0..INPUTS).map(|n| (ids::FIRST + n).to_string()));
        let events = Vec::from_iter((0..2 * INPUTS).map(|n| {
            ResultItem {
                sink: Sink::Topic("events".to_owned()),
                partition: 0,
                ids: Vec::new(),
                is_binary_batch: false,
                fields: [("key", n / 2), ("value", n % 2)]
                    .map(|(name, number)| (name.to_owned(), number.to_string()))
                    .into(),
            }
        }));
        let with_loss = || Ok::<_, ()>(events[14..].to_vec());
        let baseline = Baseline::learn(&Application::new(""), &names, [&events; 2], with_loss);
        let changed = baseline.expect("no run fails").compare(&events[1..]).changed;
        assert!(matches!(changed[..], [ChangedResult { may_be_duplicate: false, .. }]));
    }

    proptest! {
        #[test]
        fn losses_and_duplicates_are_told_apart_from_noise(
            shape in 0..SHAPES,
            victim in 0..INPUTS as usize,
            noise in 4..1_000_u64,
        ) {
            let inputs = Vec::from_iter(0..INPUTS);
            let names = Vec::from_iter(inputs.iter().map(|n| (ids::FIRST + n).to_string()));
            let mut interleaved = inputs.clone();
            interleaved.sort_by_key(|n| n % 3);
            let runs = [&rows(shape, &inputs, 1)[..], &rows(shape, &interleaved, 2)];
            let fewer = [&inputs[..20], &inputs[27..]].concat();
            let with_loss = || Ok::<_, ()>(rows(shape, &fewer, 3));
            let baseline = Baseline::learn(&Application::new(""), &names, runs, with_loss);
            let baseline = baseline.expect("no run fails");
            prop_assert!(baseline.problems.is_empty());
            // Returns whether the comparison finds a loss, and whether it finds a duplicate.
            let compare = |end: usize, start: usize| {
                let processed = [&inputs[..end], &inputs[start..]].concat();
                let found = baseline.compare(&rows(shape, &processed, noise));
                let has = |kind| found.changed.iter().any(|change| change.may_be_duplicate == kind);
                (!found.missing.is_empty() || has(false), !found.duplicated.is_empty() || has(true))
            };
            prop_assert_eq!(compare(victim, victim), (false, false));
            prop_assert_eq!(compare(victim, victim + 1), (true, false));
            prop_assert_eq!(compare(victim + 1, victim), (false, true));
        }
    }
}
