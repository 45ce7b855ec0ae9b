//! A map keyed by topic partition. A lookup compares topic names once per topic, not once per
//! partition.
use std::sync::Arc;

use crate::id::{TopicPartition, is_same_name};
use machine::SortedMap;

/// Ordered like [`TopicPartition`].
#[derive(Clone, Debug)]
pub struct PartitionMap<T>(SortedMap<Arc<str>, SortedMap<i32, T>>);

impl<T> Default for PartitionMap<T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<T> PartitionMap<T> {
    pub fn get(&self, partition: &TopicPartition) -> Option<&T> {
        self.get_by_name(&partition.topic, partition.partition)
    }

    #[inline]
    pub fn get_by_name(&self, topic: &str, partition: i32) -> Option<&T> {
        // Most simulated clusters have one topic, and internal topics are sorted before it.
        let of_topic = match self.0.last_key_value()? {
            (last, of_last) if is_same_name(last.as_bytes(), topic.as_bytes()) => of_last,
            _ => self.search_topic(topic)?,
        };
        of_topic.get(&partition)
    }

    #[inline(never)]
    fn search_topic(&self, topic: &str) -> Option<&SortedMap<i32, T>> {
        self.0.get(topic)
    }

    /// A [`TopicPartition`] that shares the topic's name with the map.
    pub fn topic_partition(&self, topic: &str, partition: i32) -> TopicPartition {
        match self.0.get_key_value(topic) {
            Some((topic, _)) => TopicPartition { topic: topic.clone(), partition },
            None => TopicPartition::new(topic, partition),
        }
    }

    /// Inserts a value and returns the previous one.
    pub fn insert(&mut self, partition: &TopicPartition, value: T) -> Option<T> {
        // `entry` would clone the name even if the topic exists.
        if let Some(of_topic) = self.0.get_mut(&partition.topic) {
            return of_topic.insert(partition.partition, value);
        }
        let of_topic = SortedMap::from([(partition.partition, value)]);
        self.0.insert(partition.topic.clone(), of_topic);
        None
    }

    pub fn remove(&mut self, partition: &TopicPartition) -> Option<T> {
        let of_topic = self.0.get_mut(&partition.topic)?;
        let removed = of_topic.remove(&partition.partition);
        if of_topic.is_empty() {
            self.0.remove(&partition.topic);
        }
        removed
    }

    /// The values for a topic, in partition order.
    pub fn topic_values(&self, topic: &str) -> impl Iterator<Item = &T> {
        self.0.get(topic).into_iter().flat_map(SortedMap::values)
    }

    /// All values, in partition order.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.values().flat_map(SortedMap::values)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn partition_map_behaves_like_a_plain_map(
            changes in prop::collection::vec((any::<bool>(), "[ab]{1,2}", 0..4), 0..40),
        ) {
            let mut map = PartitionMap::default();
            let mut plain = SortedMap::new();
            for (value, (adds, topic, number)) in changes.into_iter().enumerate() {
                let partition = TopicPartition::new(topic, number);
                if adds {
                    prop_assert_eq!(
                        map.insert(&partition, value),
                        plain.insert(partition.clone(), value)
                    );
                } else {
                    prop_assert_eq!(map.remove(&partition), plain.remove(&partition));
                }
                prop_assert_eq!(map.get(&partition), plain.get(&partition));
                let of_topic = plain.iter().filter(|(key, _)| key.topic == partition.topic);
                let of_topic = of_topic.map(|(_, value)| value);
                prop_assert!(map.topic_values(&partition.topic).eq(of_topic));
            }
            prop_assert!(map.values().eq(plain.values()));
        }
    }
}
