//! Tracks the records that producers sent, and verifies that the logs contain them ("Guarantees"
//! and "Message Delivery Semantics" in the Kafka documentation, KIP-98).

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_client::cluster_contents::{FetchedBatch, FetchedLog, KeyedRecord, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::record_batch::RecordBatchHeader;
use locales::{Message, message, phrase};
use machine::{Instant, SortedMap};

use crate::ClientId;
use crate::finding::{Finding, FindingSubject, Guarantee, time_left};
use crate::keys::{self, SentKeyedRecord};
use crate::operations::{OperationId, ReadView};
use crate::programs::RequestId;
use crate::topics::LogRules;

/// `acks=all` in a produce request.
const ACKS_ALL: i16 = -1;

#[derive(Debug, Default)]
pub struct ProducedLogs {
    /// The batches for each partition, in the order in which they were first sent.
    batches: SortedMap<TopicPartition, Vec<SentBatch>>,
    /// The offset before which each DeleteRecords request may have deleted a partition's records.
    deletions: SortedMap<TopicPartition, SortedMap<RequestId, Offset>>,
}

#[derive(Debug)]
struct SentBatch {
    client: ClientId,
    number: u64,
    crc: u32,
    bytes: usize,
    /// The number of send attempts. Each may have appended a duplicate.
    attempts: u32,
    /// The timestamp of the batch's newest record, in ms since the Unix epoch.
    timestamp: i64,
    transaction: Option<OperationId>,
    /// The records that have keys, with offsets relative to the start of the batch.
    keyed_records: Box<[KeyedRecord]>,
    /// The base offset, or `UNKNOWN` until the batch is acknowledged.
    base: Offset,
    /// When the batch was acknowledged with acks=all, if at all.
    committed_at: Instant,
    /// When the batch was acknowledged with acks=1, if at all.
    appended_at: Instant,
}

impl ProducedLogs {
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
            bytes: bytes.len(),
            attempts: 1,
            timestamp: header.max_timestamp,
            transaction,
            keyed_records: KeyedRecord::all_of(&header, bytes).into(),
            base: Offset::UNKNOWN,
            committed_at: Instant::NEVER,
            appended_at: Instant::NEVER,
        };
        match self.batches.get_mut(partition) {
            Some(batches) => batches.push(batch),
            None => {
                self.batches.insert(partition.clone(), vec![batch]);
            }
        }
    }

    fn find(
        &mut self,
        partition: &TopicPartition,
        client: ClientId,
        number: u64,
    ) -> &mut SentBatch {
        self.batches
            .get_mut(partition)
            .into_iter()
            .flatten()
            .rfind(|batch| batch.client == client && batch.number == number)
            .expect("the batch was produced")
    }

    pub fn deleted(&mut self, request: RequestId, partition: &TopicPartition, before: Offset) {
        let requests = self.deletions.entry(partition.clone()).or_default();
        let bound = requests.entry(request).or_insert(before);
        *bound = before.min(*bound);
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
        if base == Offset::UNKNOWN {
            return;
        }
        if acks == ACKS_ALL {
            batch.committed_at = now;
        } else {
            batch.appended_at = now;
        }
    }

    pub fn compare(
        &self,
        partition: &TopicPartition,
        fetched: &FetchedLog,
        rules: &LogRules,
        wall_ms: i64,
        read: ReadView<'_>,
    ) -> Vec<Finding> {
        let sent = self.batches.get(partition).map_or(&[][..], Vec::as_slice);
        let deletions = self.deletions.get(partition).into_iter().flat_map(SortedMap::values);
        let deleted_before = deletions.copied().max().unwrap_or(Offset::ZERO);
        let log = LogComparison { partition, sent, deleted_before, fetched, rules, wall_ms, read };
        let mut findings = Vec::from_iter(log.wrong_offsets().or_else(|| log.unexpected_batch()));

        // After a deletion, it is unknown which incarnation of the topic an acknowledged offset
        // belongs to.
        if rules.may_be_deleted {
            return findings;
        }
        findings.extend(log.missing_records(&|batch| batch.committed_at < read.started_at));

        // acks=1 records are compared separately, because a leader change may excuse their loss.
        if findings.is_empty() && sent.iter().any(|batch| batch.appended_at < read.started_at) {
            let missing = log.missing_records(&|batch| {
                batch.committed_at.min(batch.appended_at) < read.started_at
                    && batch.base < fetched.end
            });
            for finding in missing {
                findings.push(Finding { is_about_acks_one: true, ..finding });
            }
        }
        findings
    }
}

struct LogComparison<'a> {
    partition: &'a TopicPartition,
    sent: &'a [SentBatch],
    deleted_before: Offset,
    fetched: &'a FetchedLog,
    rules: &'a LogRules,
    wall_ms: i64,
    read: ReadView<'a>,
}

impl LogComparison<'_> {
    #[track_caller]
    fn finding(&self, guarantee: Guarantee, offset: Offset, what: impl Into<Message>) -> Finding {
        let what: Message = what.into();
        let message = message!(
            "record-violation",
            "{partition}:{offset} {@what}",
            partition = self.partition
        );
        Finding::new(guarantee, FindingSubject::Record(self.partition.clone(), offset), message)
    }

    fn fetched_at(&self, base: Offset) -> Option<&FetchedBatch> {
        let batches = &self.fetched.batches;
        batches.binary_search_by_key(&base, |batch| batch.base).ok().map(|index| &batches[index])
    }

    /// Verifies that the log contains every batch that it is required to contain.
    fn missing_records(&self, is_owed: &dyn Fn(&SentBatch) -> bool) -> Vec<Finding> {
        let mut owed = self.sent.iter().filter(|batch| is_owed(batch));
        let may_be_too_large = self.may_exceed_retention_bytes();
        let mut kept =
            owed.clone().filter(|batch| batch.base >= self.fetched.start || !may_be_too_large);
        let mut findings = Vec::from_iter(kept.find_map(|batch| self.missing_batch(batch)));
        if let Some(finding) = owed.find_map(|batch| self.wrong_visibility(batch)) {
            findings.push(finding);
        }

        if self.rules.is_compacted {
            let sent = self.sent_records(is_owed);
            if let Some(finding) = self.missing_marker() {
                findings.push(finding);
            }
            findings.extend(keys::compare(
                self.partition,
                &sent,
                self.fetched,
                self.rules,
                self.wall_ms,
            ));
        }
        findings
    }

    /// Verifies that offsets increase, and that only compaction leaves gaps.
    fn wrong_offsets(&self) -> Option<Finding> {
        let mut next = self.fetched.start;
        for (index, batch) in self.fetched.batches.iter().enumerate() {
            // The log start offset may be inside the first batch.
            if batch.base < next && index > 0 {
                return Some(self.finding(
                    Guarantee::Records,
                    batch.base,
                    phrase!("record-served-twice", "is served twice"),
                ));
            }
            if batch.base > next && !self.rules.is_compacted {
                return Some(self.gap_at(next));
            }
            next = Offset(batch.last.0 + 1);
        }

        if next < self.fetched.end && !self.rules.is_compacted {
            return Some(self.gap_at(next));
        }
        None
    }

    fn gap_at(&self, offset: Offset) -> Finding {
        self.finding(
            Guarantee::Records,
            offset,
            phrase!("record-missing", "is missing from a log that is not compacted"),
        )
    }

    /// Verifies that every fetched batch was sent to this partition at least as many times as it
    /// appears in the log.
    fn unexpected_batch(&self) -> Option<Finding> {
        let mut by_crc: Vec<&SentBatch> = self.sent.iter().collect();
        by_crc.sort_unstable_by_key(|batch| batch.crc);
        let mut copies = vec![0; by_crc.len()];

        for batch in
            self.fetched.batches.iter().filter(|batch| batch.visibility != Visibility::Marker)
        {
            let finding = |what| Some(self.finding(Guarantee::Records, batch.base, what));
            if !batch.is_valid {
                return finding(phrase!("record-corrupt", "has an invalid checksum"));
            }
            // A batch that compaction has removed records from no longer has its original checksum.
            if self.rules.is_compacted && i64::from(batch.records) <= batch.last.0 - batch.base.0 {
                continue;
            }

            // Batches with the same checksum cannot be told apart, so they share one count.
            let first = by_crc.partition_point(|sent| sent.crc < batch.crc);
            let alike = by_crc[first..].iter().take_while(|sent| sent.crc == batch.crc);
            let attempts: u32 = alike.map(|sent| sent.attempts).sum();
            if attempts == 0 {
                return finding(phrase!(
                    "record-never-sent",
                    "has records that were never sent to this partition"
                ))
                .map(|finding| Finding { is_about_unknown_records: true, ..finding });
            }

            copies[first] += 1;
            if copies[first] > attempts {
                return finding(phrase!(
                    "record-extra-copy",
                    "has one more copy of a batch than its producer sent"
                ));
            }
            if attempts == 1
                && self.rules.deleted_at.is_some_and(|at| by_crc[first].committed_at < at)
            {
                return finding(phrase!(
                    "record-of-deleted-topic",
                    "has records from before the deletion of its topic"
                ))
                .map(Finding::unless_outdated);
            }
        }
        None
    }

    /// Whether the log may at some point have held `retention.bytes` of data after its current
    /// start offset. Every send attempt that the read-back did not return may have been in the log,
    /// and compaction may have shrunk the log since.
    fn may_exceed_retention_bytes(&self) -> bool {
        let Some(limit) = self.rules.retention_bytes else { return false };
        let mut bytes: usize = self.fetched.batches.iter().map(|batch| batch.size).sum();
        for batch in self.sent {
            let is_placed = (Offset::ZERO..self.fetched.start).contains(&batch.base)
                || self.fetched_at(batch.base).is_some_and(|found| found.crc == batch.crc);
            let unseen_attempts = if is_placed { batch.attempts - 1 } else { batch.attempts };
            bytes += batch.bytes * unseen_attempts as usize;
        }
        self.rules.is_compacted || bytes as i64 >= limit
    }

    /// Verifies that a transaction marker is retained as long as any of the transaction's records
    /// (KIP-98). Otherwise a new replica would treat them as part of the producer's next
    /// transaction.
    fn missing_marker(&self) -> Option<Finding> {
        let markers: Vec<_> = self
            .fetched
            .batches
            .iter()
            .filter(|batch| batch.visibility == Visibility::Marker)
            .filter(|marker| marker.records > 0)
            .map(|marker| marker.base)
            .collect();

        // Each client's last committed transaction and an offset at which it has records.
        let mut committed: SortedMap<ClientId, (OperationId, Offset)> = SortedMap::new();
        for batch in
            self.sent.iter().filter(|batch| (Offset::ZERO..self.fetched.end).contains(&batch.base))
        {
            let Some(transaction) = batch.transaction else { continue };
            if let Some(&(earlier, base)) = committed.get(&batch.client)
                && earlier != transaction
            {
                committed.remove(&batch.client);
                let next_marker = markers.get(markers.partition_point(|marker| *marker < base));
                if base < batch.base && next_marker.is_none_or(|marker| *marker > batch.base) {
                    let what = phrase!(
                        "marker-removed-early",
                        "is still in the log, but its transaction marker was removed"
                    );
                    return Some(self.finding(Guarantee::LatestValues, base, what));
                }
            }

            let is_there = self.fetched_at(batch.base).is_some_and(|found| found.records > 0);
            if is_there && self.read.must_see(transaction) {
                committed.insert(batch.client, (transaction, batch.base));
            }
        }
        None
    }

    fn broken_ack(&self, batch: &SentBatch, what: Message) -> Finding {
        let acks = if batch.committed_at == Instant::NEVER { "1" } else { "all" };
        self.finding(
            Guarantee::Records,
            batch.base,
            message!(
                "acknowledged-record-missing",
                "was acknowledged with acks={acks}, but {@what}"
            ),
        )
    }

    fn missing_batch(&self, batch: &SentBatch) -> Option<Finding> {
        if batch.base < self.fetched.start {
            if batch.base < self.deleted_before {
                return None;
            }
            let Some(retention_ms) = self.rules.retention_ms else {
                let what = message!(
                    "deleted-without-retention",
                    "is deleted, although no retention applies to it"
                );
                return Some(self.broken_ack(batch, what));
            };
            let early = time_left(batch.timestamp, retention_ms, self.wall_ms)?;
            let what = message!("deleted-early", "is deleted {early} too early");
            return Some(self.broken_ack(batch, what).early_by(early));
        }

        if batch.base >= self.fetched.end {
            let what = message!("log-ends-at", "the log ends at {end}", end = self.fetched.end);
            return Some(self.broken_ack(batch, what).unless_outdated());
        }

        let what = match self.fetched_at(batch.base) {
            Some(found) if found.crc == batch.crc => return None,
            // In a compacted log, the per-key check decides which records may be missing.
            _ if self.rules.is_compacted => return None,
            Some(_) => {
                message!("other-records-there", "the log has different records at that offset")
            }
            None => message!("no-batch-there", "no batch starts at that offset"),
        };
        Some(self.broken_ack(batch, what))
    }

    fn wrong_visibility(&self, batch: &SentBatch) -> Option<Finding> {
        let found = self.fetched_at(batch.base).filter(|found| found.records > 0)?;
        let what = match (batch.transaction, found.visibility) {
            (Some(transaction), Visibility::Committed) if !self.read.may_see(transaction) => {
                phrase!(
                    "record-committed-unasked",
                    "is committed, but its producer did not request a commit"
                )
            }
            (Some(transaction), Visibility::Aborted) if self.read.has_succeeded(transaction) => {
                phrase!(
                    "record-aborted-after-commit",
                    "is aborted, but its producer's commit succeeded"
                )
            }
            _ => return None,
        };
        Some(self.finding(Guarantee::Transactions, batch.base, what))
    }

    fn sent_records(
        &self,
        is_owed: &dyn Fn(&SentBatch) -> bool,
    ) -> BTreeMap<&Bytes, Vec<SentKeyedRecord<'_>>> {
        let mut by_key: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for batch in self.sent {
            let is_acknowledged = batch.base != Offset::UNKNOWN;
            let is_owed =
                is_owed(batch) && batch.transaction.is_none_or(|id| self.read.must_see(id));
            for record in &batch.keyed_records {
                let offset = Offset(batch.base.0 + record.offset.0);
                by_key.entry(&record.key).or_default().push(SentKeyedRecord {
                    record,
                    offset: if is_acknowledged { Some(offset) } else { None },
                    may_be_elsewhere: !is_acknowledged || batch.attempts > 1,
                    may_be_committed: batch.transaction.is_none_or(|id| self.read.may_see(id)),
                    is_owed,
                });
            }
        }
        by_key
    }
}
