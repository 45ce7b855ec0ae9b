//! The records that producers have sent, and what a log must therefore have ("Guarantees" and
//! "Message Delivery Semantics" in the documentation, KIP-98).

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_client::cluster_contents::{FetchedBatch, FetchedLog, KeyedRecord, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::record_batch::RecordBatchHeader;
use machine::{Duration, Instant, SortedMap};

use crate::ClientId;
use crate::finding::{Finding, Guarantee, Subject};
use crate::keys::{self, SentRecord};
use crate::operations::{OperationId, Read};
use crate::topics::LogRules;

#[derive(Debug, Default)]
pub struct Logs {
    /// In the order in which they were first sent.
    batches: SortedMap<TopicPartition, Vec<SentBatch>>,
}

#[derive(Debug)]
struct SentBatch {
    client: ClientId,
    number: u64,
    crc: u32,
    /// Each attempt may have appended a copy.
    attempts: u32,
    /// That of its youngest record, in ms since 1970.
    timestamp: i64,
    transaction: Option<OperationId>,
    /// With offsets from 0.
    keyed_records: Box<[KeyedRecord]>,
    /// `UNKNOWN` until it is acknowledged.
    base: Offset,
    /// When it was acknowledged with acks=all, if it was.
    committed_at: Instant,
}

impl Logs {
    pub fn produced(
        &mut self,
        partition: &TopicPartition,
        client: ClientId,
        number: u64,
        bytes: &Bytes,
        transaction: Option<OperationId>,
    ) {
        let header = RecordBatchHeader::read(bytes).expect("producers send valid batches");
        let batch = SentBatch {
            client,
            number,
            crc: header.crc,
            attempts: 1,
            timestamp: header.max_timestamp,
            transaction,
            keyed_records: KeyedRecord::all_of(&header, bytes).into(),
            base: Offset::UNKNOWN,
            committed_at: Instant::NEVER,
        };
        match self.batches.get_mut(partition) {
            Some(batches) => batches.push(batch),
            None => _ = self.batches.insert(partition.clone(), vec![batch]),
        }
    }

    fn find(
        &mut self,
        partition: &TopicPartition,
        client: ClientId,
        number: u64,
    ) -> &mut SentBatch {
        let mut batches = self.batches.get_mut(partition).into_iter().flatten();
        batches.rfind(|it| it.client == client && it.number == number).expect("it was produced")
    }

    pub fn retried(&mut self, partition: &TopicPartition, client: ClientId, number: u64) {
        self.find(partition, client, number).attempts += 1;
    }

    pub fn acknowledged(
        &mut self,
        partition: &TopicPartition,
        client: ClientId,
        number: u64,
        base: Offset,
        acks: i16,
        now: Instant,
    ) {
        let batch = self.find(partition, client, number);
        batch.base = base;
        if acks == -1 && base != Offset::UNKNOWN {
            batch.committed_at = now;
        }
    }

    pub fn compare(
        &self,
        partition: &TopicPartition,
        fetched: &FetchedLog,
        rules: &LogRules,
        wall_ms: i64,
        read: Read<'_>,
    ) -> Vec<Finding> {
        let sent = self.batches.get(partition).map_or(&[][..], Vec::as_slice);
        let log = LogComparison { partition, sent, fetched, rules, wall_ms, read };
        let mut findings = Vec::from_iter(log.wrong_offsets().or_else(|| log.unexpected_batch()));
        // After a deletion nobody can tell to which topic an acknowledged offset belongs.
        if rules.may_be_deleted {
            return findings;
        }
        let owed = sent.iter().filter(|batch| batch.committed_at < read.started_at);
        findings.extend(owed.clone().find_map(|batch| log.missing_batch(batch)));
        findings.extend(owed.clone().find_map(|batch| log.wrong_visibility(batch)));
        if rules.is_compacted {
            findings.extend(keys::compare(partition, &log.sent_records(), fetched, rules, wall_ms));
        }
        findings
    }
}

struct LogComparison<'a> {
    partition: &'a TopicPartition,
    sent: &'a [SentBatch],
    fetched: &'a FetchedLog,
    rules: &'a LogRules,
    wall_ms: i64,
    read: Read<'a>,
}

impl LogComparison<'_> {
    fn finding(&self, guarantee: Guarantee, offset: Offset, what: &str) -> Finding {
        let message = format!("{}:{offset} {what}", self.partition);
        Finding::new(guarantee, Subject::Record(self.partition.clone(), offset), message)
    }

    fn fetched_at(&self, base: Offset) -> Option<&FetchedBatch> {
        let batches = &self.fetched.batches;
        batches.binary_search_by_key(&base, |batch| batch.base).ok().map(|index| &batches[index])
    }

    /// Offsets increase, and only compaction leaves gaps.
    fn wrong_offsets(&self) -> Option<Finding> {
        let mut next = self.fetched.start;
        let gap = |at| {
            self.finding(Guarantee::Records, at, "is left out, in a log that is not compacted")
        };
        for (index, batch) in self.fetched.batches.iter().enumerate() {
            if batch.base < next && index > 0 {
                return Some(self.finding(Guarantee::Records, batch.base, "is served twice"));
            }
            if batch.base > next && !self.rules.is_compacted {
                return Some(gap(next));
            }
            next = Offset(batch.last.0 + 1);
        }
        (next < self.fetched.end && !self.rules.is_compacted).then(|| gap(next))
    }

    /// Every batch was sent to this partition, at least as often as it is there.
    fn unexpected_batch(&self) -> Option<Finding> {
        let mut by_crc: Vec<&SentBatch> = self.sent.iter().collect();
        by_crc.sort_unstable_by_key(|batch| batch.crc);
        let mut copies = vec![0; by_crc.len()];
        for batch in self.fetched.batches.iter().filter(|it| it.visibility != Visibility::Marker) {
            let finding = |what| Some(self.finding(Guarantee::Records, batch.base, what));
            if !batch.is_valid {
                return finding("has a wrong checksum");
            }
            if self.rules.is_compacted && i64::from(batch.records) <= batch.last.0 - batch.base.0 {
                continue;
            }
            let first = by_crc.partition_point(|sent| sent.crc < batch.crc);
            let alike = by_crc[first..].iter().take_while(|sent| sent.crc == batch.crc);
            let attempts: u32 = alike.map(|sent| sent.attempts).sum();
            if attempts == 0 {
                return finding("has records that nobody has sent to this partition");
            }
            copies[first] += 1;
            if copies[first] > attempts {
                return finding("has one more copy of a batch than its producer has sent");
            }
            if attempts == 1
                && self.rules.deleted_at.is_some_and(|at| by_crc[first].committed_at < at)
            {
                return finding("has records from before the deletion of its topic")
                    .map(Finding::unless_outdated);
            }
        }
        None
    }

    fn missing_batch(&self, batch: &SentBatch) -> Option<Finding> {
        let finding = |what: &str| {
            self.finding(
                Guarantee::Records,
                batch.base,
                &format!("was acknowledged with acks=all, but {what}"),
            )
        };
        if batch.base < self.fetched.start {
            let Some(retention_ms) = self.rules.retention_ms else {
                return Some(finding("is deleted, although its topic keeps all records"));
            };
            let early_ms = batch.timestamp.saturating_add(retention_ms) - self.wall_ms;
            let early = Duration::from_millis(u64::try_from(early_ms).ok()?);
            return Some(finding(&format!("is deleted {early} before its time")).early_by(early));
        }
        if batch.base >= self.fetched.end {
            return Some(
                finding(&format!("the log ends at {}", self.fetched.end)).unless_outdated(),
            );
        }
        match self.fetched_at(batch.base) {
            Some(found) if found.crc == batch.crc => None,
            // Their keys tell which records may be gone.
            _ if self.rules.is_compacted => None,
            Some(_) => Some(finding("other records are there")),
            None => Some(finding("no batch begins there")),
        }
    }

    fn wrong_visibility(&self, batch: &SentBatch) -> Option<Finding> {
        let found = self.fetched_at(batch.base).filter(|found| found.records > 0)?;
        let what = match (batch.transaction, found.visibility) {
            (Some(transaction), Visibility::Committed) if !self.read.may_see(transaction) => {
                "is committed, but its producer has not asked for that"
            }
            (Some(transaction), Visibility::Aborted) if self.read.has_succeeded(transaction) => {
                "is aborted, but its producer was told that it is committed"
            }
            _ => return None,
        };
        Some(self.finding(Guarantee::Transactions, batch.base, what))
    }

    fn sent_records(&self) -> BTreeMap<&Bytes, Vec<SentRecord<'_>>> {
        let mut by_key: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for batch in self.sent {
            let is_acknowledged = batch.base != Offset::UNKNOWN;
            let is_owed = batch.committed_at < self.read.started_at
                && batch.transaction.is_none_or(|it| self.read.must_see(it));
            for record in &batch.keyed_records {
                by_key.entry(&record.key).or_default().push(SentRecord {
                    record,
                    offset: is_acknowledged.then_some(Offset(batch.base.0 + record.offset.0)),
                    may_be_elsewhere: !is_acknowledged || batch.attempts > 1,
                    may_be_committed: batch.transaction.is_none_or(|it| self.read.may_see(it)),
                    is_owed,
                });
            }
        }
        by_key
    }
}
