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
    let keys = BTreeSet::from_iter(item.fields.keys().flat_map(|name| ids_in(name, item)));
    item.is_binary_batch || keys.len() > 1 || mentions(item).values().any(|ids| ids.len() > 1)
}

/// The highest number of times that each field contains one id without faults.
pub struct MentionLimits(BTreeMap<String, usize>);

impl MentionLimits {
    pub fn learn<'a>(items: impl Iterator<Item = &'a ResultItem>) -> Self {
        let mut limits = BTreeMap::new();
        for (name, counts) in items.flat_map(mentions) {
            let limit = limits.entry(name).or_default();
            *limit = counts.into_values().fold(*limit, usize::max);
        }
        Self(limits)
    }

    /// The inputs that a list in `item` contains more often than without faults.
    pub fn repeated_in<'a>(&self, item: &'a ResultItem) -> Vec<&'a str> {
        let mut repeated = Vec::new();
        for (name, mut counts) in mentions(item) {
            // A field with only one id may be the name of the batch, such as `FIRST-LAST`.
            let is_array = !item.fields.contains_key(&name);
            if counts.len() > 1 || is_array && item.ids.len() == 1 {
                counts.retain(|_, count| self.0.get(&name).is_some_and(|limit| *count > *limit));
                repeated.extend(counts.into_keys());
            }
        }
        repeated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The letters A, B and C stand for ids.
    fn row(text: &str) -> ResultItem {
        let line = text.replace('A', "7100001").replace('B', "7100002").replace('C', "7100003");
        ResultItem::of_line(Sink::Rows(0), &line, u64::MAX)
    }

    #[test]
    fn a_batch_has_several_ids_in_one_place() {
        for text in ["A|[A,B]", r#"A|{"A":1,"B":2}"#] {
            assert!(is_batch(&row(text)), "{text}");
        }
        for text in ["A|[A]", "B|[A]", r#"B|{"A":1}"#, "x-Ax-B|1"] {
            assert!(!is_batch(&row(text)), "{text}");
        }
    }

    #[test]
    fn only_a_repetition_in_a_list_is_a_duplicate() {
        for (normal, faulted, duplicates) in [
            ("A|[A,B]", "A|[A,B,B]", 1),
            ("A|[A,B]", "A|[A,A]", 1),
            ("[A,C]|[B]", "[A,A,C]|[B]", 1),
            ("[A,B]|[A,B]", "[A,B]|[A,A,B]", 1),
            ("A-B|[A,B]", "A-A|[A]", 0),
            ("[A,A]|[A,B]", "[A,A,A]|[A,B,C]", 0),
            ("1|[A,A]", "2|[A,A,B,B]", 0),
        ] {
            let limits = MentionLimits::learn([&row(normal)].into_iter());
            assert_eq!(limits.repeated_in(&row(faulted)).len(), duplicates, "{faulted}");
        }
    }
}
