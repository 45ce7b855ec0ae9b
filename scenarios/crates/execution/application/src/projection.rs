//! Reduces results to the parts that are the same in every fault-free run.

use std::collections::{BTreeMap, BTreeSet};

use scenario::application::Application;

use crate::results::{Fields, ResultItem, Sink};

/// The number of results with each combination of values.
pub type Multiset = BTreeMap<Fields, usize>;
/// Results of the first and the second fault-free run that should correspond.
pub type Pair<'a> = [&'a [&'a ResultItem]; 2];

/// How much of a field is compared.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Precision {
    Exact,
    /// The words in a text that also has numbers or generated ids.
    Words,
    /// Whether the field has a value.
    Presence,
    Nothing,
}

impl Precision {
    fn apply(self, value: &str) -> Option<String> {
        match self {
            // The last digits of a floating-point sum depend on the order of its terms.
            Self::Exact
                if value.contains('.')
                    && let Ok(number) = value.parse::<f64>() =>
            {
                Some(format!("{number:.12e}").parse::<f64>().ok()?.to_string())
            }
            Self::Exact => Some(value.to_owned()),
            Self::Words => {
                let is_word = |word: &&str| {
                    word.len() > 3
                        && word.chars().all(char::is_alphabetic)
                        && !word.chars().all(|letter| letter.is_ascii_hexdigit())
                };
                let words = value.split(|letter: char| !letter.is_alphanumeric()).filter(is_word);
                words.map(str::to_owned).reduce(|text, word| format!("{text} {word}"))
            }
            Self::Presence => (!["", "null", "NULL"].contains(&value)).then(|| "…".to_owned()),
            Self::Nothing => None,
        }
    }
}

/// The default compares nothing.
#[derive(Default)]
pub struct Projection {
    fields: BTreeMap<String, Precision>,
    /// Whether a field that no fault-free run has is a difference.
    compares_new_fields: bool,
    /// The user's `ignore` entries for this sink.
    ignored: Vec<String>,
}

/// Whether a value is a time of day or a Unix timestamp. A coarse one can be equal in both baseline
/// runs by chance.
pub fn is_time(value: &str) -> bool {
    let is_clock = |part: &[u8]| matches!(part, [b'0'..=b'2', b'0'..=b'9', b':', b'0'..=b'5']);
    let is_epoch = matches!(value.len(), 10 | 13)
        && value.parse::<u64>().is_ok()
        && ("17".."20").contains(&value);
    is_epoch || value.len() <= 40 && value.as_bytes().windows(4).any(is_clock)
}

pub fn field_names<'a>(items: &[&'a ResultItem]) -> BTreeSet<&'a String> {
    items.iter().flat_map(|item| item.fields.keys()).collect()
}

/// Whether a field looks like a database sequence, which has gaps after a rollback.
fn is_serial(name: &str, items: &[&ResultItem]) -> bool {
    let numbers = items.iter().filter_map(|item| item.fields.get(name)?.parse().ok());
    matches!(items[0].sink, Sink::Rows(_))
        && ["column1", "row.id"].contains(&name)
        && !items[0].ids.is_empty()
        && BTreeSet::<usize>::from_iter(numbers).into_iter().eq(1..=items.len())
}

impl Projection {
    /// Chooses for each field the highest precision at which every pair has the same values.
    pub fn learn(pairs: &[Pair<'_>], application: &Application) -> Self {
        let [first, second] =
            [0, 1].map(|run| Vec::from_iter(pairs.iter().flat_map(|pair| pair[run]).copied()));
        let Some(prefix) = first.first().map(|item| format!("{}:", item.sink)) else {
            return Self::default();
        };

        let ignored =
            application.results.ignore.iter().map(|name| name.trim_start_matches(&prefix));
        let mut projection = Self {
            fields: BTreeMap::new(),
            compares_new_fields: field_names(&first) == field_names(&second),
            ignored: ignored.map(str::to_owned).collect(),
        };

        for name in field_names(&first) {
            let values = || first.iter().filter_map(|item| item.fields.get(name));
            let is_given =
                |value| application.input.samples.iter().any(|own| own.value.contains(value));
            let is_generated =
                values().all(|value| is_time(value) && !is_given(value)) || is_serial(name, &first);

            let is_stable = |precision: &Precision| {
                let reduce = |items: &[&ResultItem]| {
                    BTreeSet::from_iter(
                        items.iter().map(|item| precision.apply(item.fields.get(name)?)),
                    )
                };
                let is_applicable = match precision {
                    _ if projection.ignores(name) => false,
                    Precision::Exact => !is_generated,
                    Precision::Words => values().all(|value| precision.apply(value).is_some()),
                    _ => true,
                };
                is_applicable && pairs.iter().all(|[a, b]| reduce(a) == reduce(b))
            };

            // Use the strictest precision at which both runs agree.
            let best = [Precision::Exact, Precision::Words, Precision::Presence]
                .into_iter()
                .find(is_stable);
            projection.fields.insert(name.clone(), best.unwrap_or(Precision::Nothing));
        }
        projection
    }

    /// An ignored field includes its nested fields.
    fn ignores(&self, name: &str) -> bool {
        let mut rests = self.ignored.iter().filter_map(|ignored| name.strip_prefix(ignored));
        rests.any(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    pub fn is_exact(&self, name: &str) -> bool {
        self.fields.get(name) == Some(&Precision::Exact)
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.fields.keys()
    }

    pub fn apply(&self, items: &[&ResultItem]) -> Multiset {
        let mut counts = Multiset::new();
        for item in items {
            let fields = item.fields.iter().filter_map(|(name, value)| {
                let value = match self.fields.get(name) {
                    Some(precision) => precision.apply(value)?,
                    None if self.compares_new_fields && !self.ignores(name) => value.clone(),
                    None => return None,
                };
                Some((name.clone(), value))
            });
            *counts.entry(fields.collect()).or_default() += 1;
        }
        counts
    }
}
