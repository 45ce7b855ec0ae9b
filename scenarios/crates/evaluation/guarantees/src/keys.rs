//! Verifies what log compaction must retain for each key ("What guarantees does log compaction
//! provide?" in the Kafka documentation, KIP-58).

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_client::cluster_contents::{FetchedLog, KeyedRecord, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use locales::{Message, message};
use machine::Duration;

use crate::finding::{Finding, FindingSubject, Guarantee, time_left};
use crate::topics::LogRules;

/// A record from its producer's point of view.
pub struct SentKeyedRecord<'a> {
    pub record: &'a KeyedRecord,
    /// The offset at which the record was acknowledged.
    pub offset: Option<Offset>,
    /// Whether an unacknowledged attempt may have appended the record at another offset.
    pub may_be_elsewhere: bool,
    /// `false` if the record is in a transaction that its producer has not committed.
    pub may_be_committed: bool,
    /// Whether the record was committed before the read started.
    pub is_owed: bool,
}

/// Returns the first finding of each kind. `sent` is keyed by record key, and `wall_ms` is the time
/// of the read.
pub fn compare(
    partition: &TopicPartition,
    sent: &BTreeMap<&Bytes, Vec<SentKeyedRecord<'_>>>,
    fetched: &FetchedLog,
    rules: &LogRules,
    wall_ms: i64,
) -> Vec<Finding> {
    // A key that is missing from the log entirely must be compared too.
    let mut found: BTreeMap<&Bytes, Vec<_>> = sent.keys().map(|key| (*key, Vec::new())).collect();
    for batch in &fetched.batches {
        for record in &batch.keyed_records {
            found.entry(&record.key).or_default().push((record, batch.visibility));
        }
    }

    let mut findings: Vec<Finding> = Vec::new();
    for (key, found) in &found {
        let sent = sent.get(key).map_or(&[][..], Vec::as_slice);
        let name = String::from_utf8_lossy(key);
        let key = KeyComparison { partition, name: &name, sent, found, fetched, rules, wall_ms };
        let mut owed = sent.iter().filter(|record| record.is_owed);
        let all =
            [key.unknown_record(), owed.find_map(|record| key.missing(record)), key.resurrected()];
        // Report each guarantee only for the first key that violates it.
        for finding in all.into_iter().flatten() {
            if !findings.iter().any(|earlier| earlier.guarantee == finding.guarantee) {
                findings.push(finding);
            }
        }
    }
    findings
}

struct KeyComparison<'a> {
    partition: &'a TopicPartition,
    name: &'a str,
    sent: &'a [SentKeyedRecord<'a>],
    /// The fetched records with this key, in log order.
    found: &'a [(&'a KeyedRecord, Visibility)],
    fetched: &'a FetchedLog,
    rules: &'a LogRules,
    wall_ms: i64,
}

impl KeyComparison<'_> {
    #[track_caller]
    fn finding(&self, guarantee: Guarantee, offset: Offset, what: Message) -> Finding {
        let message = message!(
            "key-violation",
            "{partition}:{offset} with key {key} {@what}",
            partition = self.partition,
            key = self.name
        );
        Finding::new(guarantee, FindingSubject::Record(self.partition.clone(), offset), message)
    }

    fn found_at(&self, offset: Offset) -> Option<&KeyedRecord> {
        let index = self.found.binary_search_by_key(&offset, |(record, _)| record.offset);
        index.ok().map(|index| self.found[index].0)
    }

    /// Detects a record that differs from what was sent. Compaction must not change a record's
    /// offset or value.
    fn unknown_record(&self) -> Option<Finding> {
        let mut by_content: BTreeMap<_, Vec<&SentKeyedRecord<'_>>> = BTreeMap::new();
        for sent in self.sent {
            by_content.entry((sent.record.timestamp, &sent.record.value)).or_default().push(sent);
        }
        let (unknown, _) = self.found.iter().find(|(found, _)| {
            let mut alike = by_content.get(&(found.timestamp, &found.value)).into_iter().flatten();
            !alike.any(|sent| sent.may_be_elsewhere || sent.offset == Some(found.offset))
        })?;
        Some(self.finding(
            Guarantee::LatestValues,
            unknown.offset,
            message!("value-changed", "differs from the record that was written at that offset"),
        ))
    }

    /// The remaining time for which a record must be retained, given a limit of `limit_ms`.
    fn time_left(&self, record: &KeyedRecord, limit_ms: i64) -> Option<Duration> {
        time_left(record.timestamp, limit_ms, self.wall_ms)
    }

    fn missing(&self, sent: &SentKeyedRecord<'_>) -> Option<Finding> {
        let offset = sent.offset.expect("the record was acknowledged");
        if !(self.fetched.start..self.fetched.end).contains(&offset)
            || self.found_at(offset).is_some()
        {
            return None;
        }

        if let Some(left) = self.time_left(sent.record, self.rules.compaction_lag_ms) {
            let what = message!(
                "compacted-early",
                "is removed {left} before min.compaction.lag.ms expires"
            );
            return Some(self.removed_record(offset, what).early_by(left));
        }

        if self.is_replaced(offset) {
            return None;
        }
        if sent.record.value.is_some() {
            let what = message!(
                "latest-value-removed",
                "is removed, although it is the latest value of its key"
            );
            return Some(self.removed_record(offset, what));
        }

        let left = self.time_left(sent.record, self.rules.delete_retention_ms)?;
        let what = message!(
            "tombstone-removed-early",
            "is a tombstone that is removed {left} before delete.retention.ms expires"
        );
        Some(self.removed_record(offset, what).early_by(left))
    }

    fn removed_record(&self, offset: Offset, what: Message) -> Finding {
        self.finding(Guarantee::LatestValues, offset, what)
    }

    /// Whether the log has a later record with the same key, or a later tombstone may have been
    /// written and since removed.
    fn is_replaced(&self, offset: Offset) -> bool {
        let mut later = self.found.iter().rev().take_while(|(found, _)| found.offset > offset);
        later.any(|(_, visibility)| *visibility != Visibility::Aborted)
            || self.sent.iter().rev().any(|other| {
                let is_owed_later = other.is_owed && other.offset > Some(offset);
                let may_be_later = other.may_be_elsewhere || other.offset > Some(offset);
                let may_have_expired = other.record.value.is_none()
                    && self.time_left(other.record, self.rules.delete_retention_ms).is_none();
                // If a later record must be present, a separate check verifies that it is.
                is_owed_later || other.may_be_committed && may_be_later && may_have_expired
            })
    }

    /// Detects a resurrected key. A tombstone may only be removed after all earlier values for its
    /// key.
    fn resurrected(&self) -> Option<Finding> {
        let (latest, _) =
            self.found.iter().rfind(|(_, visibility)| *visibility != Visibility::Aborted)?;
        // The key is still deleted if its latest record is a tombstone.
        latest.value.as_ref()?;
        let tombstones =
            self.sent.iter().filter(|sent| sent.is_owed && sent.record.value.is_none());
        let tombstone = tombstones
            .filter_map(|tombstone| tombstone.offset)
            .find(|offset| (latest.offset..self.fetched.end).contains(offset))?;
        let what = message!(
            "value-outlives-tombstone",
            "is a tombstone that was removed, but the value at offset {offset} was not",
            offset = latest.offset
        );
        Some(self.finding(Guarantee::DeletedKeys, tombstone, what))
    }
}
