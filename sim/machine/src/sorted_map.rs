//! An ordered map and an ordered set, each backed by a sorted vector.
//!
//! They mirror the API of `BTreeMap` and `BTreeSet`. Insertion and removal shift all later entries,
//! so they suit collections of up to a few thousand entries, such as one node's brokers,
//! partitions, sessions and connections. They exist to reduce build time: the compiler generates 40
//! functions for each `BTreeMap` instantiation, and these accounted for half of the compiler's
//! work.

use std::borrow::Borrow;

use std::fmt;
use std::hash::Hash;
use std::ops::{Bound, Index, RangeBounds};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An ordered map backed by a sorted vector.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SortedMap<K, V> {
    entries: Vec<(K, V)>,
}

/// Collections up to this size use linear search, which is faster than binary search.
const LINEAR_SEARCH_MAX: usize = 8;

/// Not inlined, to keep the code at the many call sites small.
#[inline(never)]
fn binary_search<T, Q: Ord + ?Sized>(
    items: &[T],
    key: &Q,
    key_of: impl Fn(&T) -> &Q,
) -> Result<usize, usize> {
    items.binary_search_by(|item| key_of(item).cmp(key))
}

/// Returns the index of `key`, or the index at which it would be inserted.
#[inline]
fn search<T, Q: Ord + ?Sized>(
    items: &[T],
    key: &Q,
    key_of: impl Fn(&T) -> &Q,
) -> Result<usize, usize> {
    // Fast path: a new id, offset or deadline is usually the largest key.
    if items.last().is_none_or(|last| key_of(last) < key) {
        return Err(items.len());
    }
    binary_search(items, key, key_of)
}

/// The position of an existing key.
#[inline]
fn find<T, Q: Ord + ?Sized>(items: &[T], key: &Q, key_of: impl Fn(&T) -> &Q) -> Option<usize> {
    if items.len() > LINEAR_SEARCH_MAX {
        return binary_search(items, key, key_of).ok();
    }
    items.iter().position(|item| key_of(item) == key)
}

fn key_of_entry<K: Borrow<Q>, V, Q: ?Sized>(entry: &(K, V)) -> &Q {
    let (key, _) = entry;
    key.borrow()
}

/// The range of positions that `keys` covers.
fn positions<Q: Ord + ?Sized>(
    keys: &impl RangeBounds<Q>,
    position: impl Fn(&Q) -> Result<usize, usize>,
    len: usize,
) -> std::ops::Range<usize> {
    let start = match keys.start_bound() {
        Bound::Included(key) => position(key).unwrap_or_else(|next| next),
        Bound::Excluded(key) => position(key).map_or_else(|next| next, |at| at + 1),
        Bound::Unbounded => 0,
    };
    let end = match keys.end_bound() {
        Bound::Included(key) => position(key).map_or_else(|next| next, |at| at + 1),
        Bound::Excluded(key) => position(key).unwrap_or_else(|next| next),
        Bound::Unbounded => len,
    };
    start..end.max(start)
}

impl<K, V> SortedMap<K, V> {
    /// An empty map.
    pub const fn new() -> Self {
        Self { entries: Vec::new() }
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries.clear();
    }

    /// Iterates over the entries in key order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter(self.entries.iter())
    }

    /// Iterates over the entries in key order, with mutable references to the values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut(self.entries.iter_mut())
    }

    /// The keys in order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.entries.iter())
    }

    /// Iterates over the values in key order.
    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.entries.iter())
    }

    /// Iterates mutably over the values in key order.
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.entries.iter_mut())
    }

    /// The keys in order.
    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.entries.into_iter().map(|(key, _)| key)
    }

    /// Consumes the map and yields the values in key order.
    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.entries.into_iter().map(|(_, value)| value)
    }

    /// The entry with the lowest key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.entries.first().map(|(key, value)| (key, value))
    }

    /// The entry with the highest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.entries.last().map(|(key, value)| (key, value))
    }

    /// Removes the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.entries.is_empty()).then(|| self.entries.remove(0))
    }

    /// Removes the entries for which `is_kept` is false.
    pub fn retain(&mut self, mut is_kept: impl FnMut(&K, &mut V) -> bool) {
        self.entries.retain_mut(|(key, value)| is_kept(key, value));
    }

    /// Removes and returns the entries for which `is_removed` is true.
    pub fn extract_if(
        &mut self,
        mut is_removed: impl FnMut(&K, &mut V) -> bool,
    ) -> impl Iterator<Item = (K, V)> {
        self.entries.extract_if(.., move |(key, value)| is_removed(key, value))
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the index of `key`, or the index at which it would be inserted.
    fn position<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        search(&self.entries, key, key_of_entry)
    }

    /// Returns the value for `key`.
    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    /// Returns a mutable reference to the value for `key`.
    #[inline]
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let entry = if self.len() > LINEAR_SEARCH_MAX {
            let at = binary_search(&self.entries, key, key_of_entry).ok()?;
            &mut self.entries[at]
        } else {
            self.entries.iter_mut().find(|(existing, _)| existing.borrow() == key)?
        };
        Some(&mut entry.1)
    }

    /// Returns the stored key and value for `key`.
    #[inline]
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let entry = if self.len() > LINEAR_SEARCH_MAX {
            &self.entries[binary_search(&self.entries, key, key_of_entry).ok()?]
        } else {
            self.entries.iter().find(|(existing, _)| existing.borrow() == key)?
        };
        Some((&entry.0, &entry.1))
    }

    /// Whether there is an entry with this key.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        find(&self.entries, key, key_of_entry).is_some()
    }

    /// Inserts a value and returns the previous value for `key`, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.position(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.entries[at].1, value)),
            Err(at) => {
                self.entries.insert(at, (key, value));
                None
            }
        }
    }

    /// Removes a key and returns its value.
    #[inline]
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.remove_entry(key).map(|(_, value)| value)
    }

    /// Removes a key and returns the stored key with its value.
    #[inline]
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let at = find(&self.entries, key, key_of_entry)?;
        if at + 1 == self.len() { self.entries.pop() } else { Some(self.entries.remove(at)) }
    }

    /// Returns the entry for `key`, for in-place manipulation.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let position = self.position(&key);
        Entry { map: self, key, position }
    }

    /// The entries whose keys are in a range, in order.
    pub fn range<Q: Ord + ?Sized>(&self, keys: impl RangeBounds<Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        Iter(self.entries[positions(&keys, |key| self.position(key), self.len())].iter())
    }

    /// Iterates over a range of keys in order, with mutable references to the values.
    pub fn range_mut<Q: Ord + ?Sized>(&mut self, keys: impl RangeBounds<Q>) -> IterMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let range = positions(&keys, |key| self.position(key), self.len());
        IterMut(self.entries[range].iter_mut())
    }

    /// Removes and returns all entries with a key greater than or equal to `from`.
    pub fn split_off<Q: Ord + ?Sized>(&mut self, from: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let at = self.position(from).unwrap_or_else(|next| next);
        Self { entries: self.entries.split_off(at) }
    }
}

/// A vacant or occupied entry in a [`SortedMap`].
pub struct Entry<'m, K, V> {
    map: &'m mut SortedMap<K, V>,
    key: K,
    position: Result<usize, usize>,
}

impl<'m, K, V> Entry<'m, K, V> {
    /// Returns the value, first inserting the result of `default` if the entry is vacant.
    pub fn or_insert_with(self, default: impl FnOnce() -> V) -> &'m mut V {
        let entries = &mut self.map.entries;
        let at = self.position.unwrap_or_else(|at| {
            entries.insert(at, (self.key, default()));
            at
        });
        &mut entries[at].1
    }

    /// Returns the value, first inserting `default` if the entry is vacant.
    pub fn or_insert(self, default: V) -> &'m mut V {
        self.or_insert_with(|| default)
    }

    /// Returns the value, first inserting the default value if the entry is vacant.
    pub fn or_default(self) -> &'m mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Modifies the value if the entry is occupied.
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(at) = self.position {
            change(&mut self.map.entries[at].1);
        }
        self
    }
}

macro_rules! iterator {
    ($(#[$doc:meta])* $name:ident($entries:ident), $item:ty, $project:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<'m, K, V>(std::slice::$entries<'m, (K, V)>);

        impl<'m, K, V> Iterator for $name<'m, K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<Self::Item> {
                self.0.next().map($project)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
        }

        impl<K, V> DoubleEndedIterator for $name<'_, K, V> {
            fn next_back(&mut self) -> Option<Self::Item> {
                self.0.next_back().map($project)
            }
        }

        impl<K, V> ExactSizeIterator for $name<'_, K, V> {}
    };
}
iterator! {
    /// An iterator over the entries, in key order.
    Iter(Iter), (&'m K, &'m V), |(key, value)| (key, value)
}
iterator! {
    /// A mutable iterator over the entries, in key order.
    IterMut(IterMut), (&'m K, &'m mut V), |(key, value)| (&*key, value)
}
iterator! {
    /// An iterator over the keys, in order.
    Keys(Iter), &'m K, |(key, _)| key
}
iterator! {
    /// An iterator over the values, in key order.
    Values(Iter), &'m V, |(_, value)| value
}
iterator! {
    /// A mutable iterator over the values, in key order.
    ValuesMut(IterMut), &'m mut V, |(_, value)| value
}

macro_rules! clone {
    ($($name:ident)*) => {
        $(impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self(self.0.clone())
            }
        })*
    };
}
clone!(Iter Keys Values);

impl<'m, K, V> IntoIterator for &'m SortedMap<K, V> {
    type Item = (&'m K, &'m V);
    type IntoIter = Iter<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'m, K, V> IntoIterator for &'m mut SortedMap<K, V> {
    type Item = (&'m K, &'m mut V);
    type IntoIter = IterMut<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = std::vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K: Ord + Borrow<Q>, V, Q: Ord + ?Sized> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is in the map")
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<'de, K: Ord + Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de> for SortedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        std::collections::BTreeMap::deserialize(deserializer).map(Self::from_iter)
    }
}

impl<K: Serialize, V: Serialize> Serialize for SortedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self)
    }
}

/// An ordered set backed by a sorted vector.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SortedSet<T> {
    items: Vec<T>,
}

impl<T> SortedSet<T> {
    /// An empty set.
    pub const fn new() -> Self {
        Self { items: Vec::new() }
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        self.items.clear();
    }

    /// Removes the lowest item.
    pub fn pop_first(&mut self) -> Option<T> {
        (!self.items.is_empty()).then(|| self.items.remove(0))
    }

    /// Removes the items for which `is_kept` is false.
    pub fn retain(&mut self, is_kept: impl FnMut(&T) -> bool) {
        self.items.retain(is_kept);
    }
}

impl<T: Ord> SortedSet<T> {
    fn position<Q: Ord + ?Sized>(&self, item: &Q) -> Result<usize, usize>
    where
        T: Borrow<Q>,
    {
        search(&self.items, item, T::borrow)
    }

    /// Whether the set contains `item`.
    #[inline]
    pub fn contains<Q: Ord + ?Sized>(&self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        !self.items.is_empty() && find(&self.items, item, T::borrow).is_some()
    }

    /// Adds an item. Returns `false` if it was already present.
    pub fn insert(&mut self, item: T) -> bool {
        let position = self.position(&item);
        if let Err(at) = position {
            self.items.insert(at, item);
        }
        position.is_err()
    }

    /// Removes an item. Returns `false` if it was not present.
    pub fn remove<Q: Ord + ?Sized>(&mut self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        find(&self.items, item, T::borrow).map(|at| self.items.remove(at)).is_some()
    }

    /// The items in a range, in order.
    pub fn range<Q: Ord + ?Sized>(&self, items: impl RangeBounds<Q>) -> std::slice::Iter<'_, T>
    where
        T: Borrow<Q>,
    {
        self.items[positions(&items, |item| self.position(item), self.items.len())].iter()
    }

    /// The items that are not in `other`, in order.
    pub fn difference<'s>(&'s self, other: &'s Self) -> impl Iterator<Item = &'s T> + Clone {
        self.items.iter().filter(|item| !other.contains(*item))
    }

    /// The items that are also in `other`, in order.
    pub fn intersection<'s>(&'s self, other: &'s Self) -> impl Iterator<Item = &'s T> + Clone {
        self.items.iter().filter(|item| other.contains(*item))
    }

    /// Whether the two sets have no items in common.
    pub fn is_disjoint(&self, other: &Self) -> bool {
        self.intersection(other).next().is_none()
    }

    /// Whether `other` contains every item in this set.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.items.iter().all(|item| other.contains(item))
    }
}

/// The items in order.
impl<T> std::ops::Deref for SortedSet<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<'s, T> IntoIterator for &'s SortedSet<T> {
    type Item = &'s T;
    type IntoIter = std::slice::Iter<'s, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.items.iter()
    }
}

impl<T> IntoIterator for SortedSet<T> {
    type Item = T;
    type IntoIter = std::vec::IntoIter<T>;

    fn into_iter(self) -> Self::IntoIter {
        self.items.into_iter()
    }
}

impl<T> Default for SortedSet<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Ord> Extend<T> for SortedSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, items: I) {
        for item in items {
            self.insert(item);
        }
    }
}

impl<T: Ord> FromIterator<T> for SortedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut set = Self::new();
        set.extend(items);
        set
    }
}

impl<T: Ord, const N: usize> From<[T; N]> for SortedSet<T> {
    fn from(items: [T; N]) -> Self {
        items.into_iter().collect()
    }
}

impl<T: fmt::Debug> fmt::Debug for SortedSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self).finish()
    }
}

impl<'de, T: Ord + Deserialize<'de>> Deserialize<'de> for SortedSet<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self::from_iter)
    }
}

impl<T: Serialize> Serialize for SortedSet<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// The same operations give the same results as with the standard library's collections.
        #[test]
        fn behaves_like_btree_map_and_btree_set(
            operations in prop::collection::vec((0..8, 0..12_u8), 0..60)
        ) {
            let mut map = SortedMap::new();
            let mut tree = BTreeMap::new();
            let mut set = SortedSet::new();
            let mut tree_set = BTreeSet::new();
            for (number, (operation, key)) in operations.into_iter().enumerate() {
                match operation {
                    0..=2 => {
                        prop_assert_eq!(map.insert(key, number), tree.insert(key, number));
                        prop_assert_eq!(set.insert(key), tree_set.insert(key));
                    }
                    3 => {
                        prop_assert_eq!(map.remove(&key), tree.remove(&key));
                        prop_assert_eq!(set.remove(&key), tree_set.remove(&key));
                    }
                    4 => {
                        *map.entry(key).and_modify(|old| *old += 1).or_insert(number) *= 2;
                        *tree.entry(key).and_modify(|old| *old += 1).or_insert(number) *= 2;
                    }
                    5 => {
                        prop_assert_eq!(map.pop_first(), tree.pop_first());
                        prop_assert_eq!(set.pop_first(), tree_set.pop_first());
                    }
                    6 => prop_assert!(map.split_off(&key).into_iter().eq(tree.split_off(&key))),
                    _ => {
                        prop_assert!(map.range(key..).eq(tree.range(key..)));
                        prop_assert!(map.range(..=key).eq(tree.range(..=key)));
                        let after = (Bound::Excluded(key), Bound::Excluded(key + 4));
                        prop_assert!(map.range(after).eq(tree.range(after)));
                        prop_assert!(set.range(key..key + 3).eq(tree_set.range(key..key + 3)));
                    }
                }
                prop_assert_eq!(format!("{map:?} {set:?}"), format!("{tree:?} {tree_set:?}"));
                prop_assert_eq!(map.get(&key), tree.get(&key));
            }
        }
    }
}
