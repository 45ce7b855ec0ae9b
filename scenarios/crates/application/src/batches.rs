//! Recognises results that list several inputs, and inputs that such a list repeats.

use std::collections::{BTreeMap, BTreeSet};

use crate::results::{ResultItem, Sink};

/// The ids of `item` that occur in a text, with repetitions.
fn ids_in<'a>(text: &'a str, item: &'a ResultItem) -> impl Iterator<Item = &'a str> {
    let numbers = text.split(|letter: char| !letter.is_ascii_digit());
    let numbers = numbers.map(|number| number.trim_start_matches('0'));
    numbers.filter(|number| item.ids.binary_search_by(|id| id.as_str().cmp(number)).is_ok())
}

/// Counts the occurrences of each id in each field. The elements of an array count as one field.
fn mentions(item: &ResultItem) -> BTreeMap<String, BTreeMap<&str, usize>> {
    let mut fields = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (name, value) in &item.fields {
        for id in ids_in(value, item) {
            let parts = name.split('.').filter(|part| part.parse::<u64>().is_err());
            *fields.entry(Vec::from_iter(parts).join(".")).or_default().entry(id).or_default() += 1;
        }
    }
    fields
}

/// Whether a result lists several inputs. In contrast, a result that has the key of one input and
/// the value of another is corrupt, and so are two rows that have merged.
pub fn is_batch(item: &ResultItem) -> bool {
    let is_merged = |value: &String| BTreeSet::from_iter(ids_in(value, item)).len() > 1;
    if item.ids.len() < 2
        || matches!(item.sink, Sink::Rows(_)) && item.fields.values().any(is_merged)
    {
        return false;
    }
    let is_keyed_by_id = item.fields.keys().any(|name| ids_in(name, item).next().is_some());
    item.is_binary_batch || is_keyed_by_id || mentions(item).values().any(|ids| ids.len() > 1)
}

/// The fields that list all inputs of each fault-free result, with the highest number of times that
/// they contain one id.
pub struct ListFields(BTreeMap<String, usize>);

impl ListFields {
    pub fn learn<'a>(items: impl Iterator<Item = &'a ResultItem>) -> Self {
        let of_item = |item: &ResultItem| {
            let lists = mentions(item).into_iter().filter(|(_, ids)| ids.len() == item.ids.len());
            BTreeMap::from_iter(
                lists.filter_map(|(name, ids)| Some((name, ids.into_values().max()?))),
            )
        };
        let common = items.filter(|item| !item.ids.is_empty()).map(of_item).reduce(|all, own| {
            all.iter()
                .filter_map(|(name, max)| Some((name.clone(), *max.max(own.get(name)?))))
                .collect()
        });
        Self(common.unwrap_or_default())
    }

    /// The inputs that each list in `item` contains more often than without faults.
    pub fn repeated_in<'a>(&self, item: &'a ResultItem) -> Vec<&'a String> {
        let mut lists = mentions(item);
        lists.retain(|name, ids| self.0.contains_key(name) && ids.len() == item.ids.len());
        let is_repeated = |id: &&String| {
            !lists.is_empty() && lists.iter().all(|(name, ids)| ids[id.as_str()] > self.0[name])
        };
        item.ids.iter().filter(is_repeated).collect()
    }
}
