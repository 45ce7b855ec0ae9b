//! Replays one partition of `__consumer_offsets`, and describes its records as group events.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::coordinator_records::{Change, ConsumerGroupRecord, GroupRecord};
use broker::event::{GroupEvent, LoadedGroup};
use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition, TransactionResult};
use kafka_wire::record_batch::{
    EndTransactionMarker, Record, RecordBatchHeader, decompress_records,
};
use locales::{Phrase, phrase};

use crate::observe::offsets::GroupOffset;

pub const MEMBER_JOINED: Phrase = phrase!("rebalance-new-member", "a new member joins");
pub const MEMBER_LEFT: Phrase = phrase!("rebalance-member-left", "a member leaves");
const TOPICS_CHANGED: Phrase = phrase!("rebalance-topics", "the subscribed topics have changed");

/// `MemberState.STABLE`
const STABLE: i8 = 0;

// The record types, which are stored as the version of the key.
const LEGACY_OFFSET_COMMIT: i16 = 0;
const OFFSET_COMMIT: i16 = 1;
const CLASSIC_GROUP: i16 = 2;
const CONSUMER_GROUP: i16 = 3;
const CONSUMER_GROUP_MEMBER: i16 = 5;
const CURRENT_ASSIGNMENT: i16 = 8;
/// The size of the version with which a value starts.
const VERSION_BYTES: usize = 2;

#[derive(Default)]
pub struct GroupLog {
    groups: BTreeMap<Arc<str>, ReplayedGroup>,
    /// The offsets in open transactions, keyed by producer id.
    open: BTreeMap<i64, Vec<GroupOffset>>,
    /// The offsets that each producer's last marker committed, until they are reported.
    pub marked: BTreeMap<i64, Vec<GroupOffset>>,
}

#[derive(Default)]
struct ReplayedGroup {
    generation: i32,
    /// The members, each with the epoch that it has reconciled in the consumer protocol.
    members: BTreeMap<String, Option<i32>>,
    /// The change of membership that leads to the next epoch.
    reason: Option<Phrase>,
    offsets: BTreeMap<TopicPartition, Offset>,
}

impl GroupLog {
    pub fn groups(&self) -> impl Iterator<Item = LoadedGroup> {
        self.groups.iter().filter(|(_, group)| group.exists()).map(|(id, group)| LoadedGroup {
            id: id.clone(),
            generation: group.generation,
            members: group.members.len() as u32,
            offsets: group.offsets.clone().into_iter().collect(),
        })
    }

    /// Returns the events of a batch, or `None` if it cannot be decoded. Fields that the records do
    /// not contain are -1 or `false`.
    pub fn apply(
        &mut self,
        header: &RecordBatchHeader,
        batch: &Bytes,
    ) -> Option<Vec<(Arc<str>, GroupEvent)>> {
        let mut events = Vec::new();
        for (_, record) in decompress_records(batch).ok()? {
            if header.is_control() {
                let marker = EndTransactionMarker::read(header, batch)?;
                self.end_transaction(header.producer_id, marker.result);
                continue;
            }

            // A key starts with the type of its record.
            match i16::from_be_bytes(*record.key.as_ref()?.first_chunk()?) {
                LEGACY_OFFSET_COMMIT | OFFSET_COMMIT => {
                    events.push(self.apply_offset(header, record)?)
                }
                CLASSIC_GROUP => {
                    let GroupRecord::Group { group, value } = GroupRecord::from_record(&record)?
                    else {
                        return None;
                    };
                    let replayed = self.groups.entry(group.as_str().into()).or_default();
                    replayed.generation = value.as_ref().map_or(0, |stored| stored.generation);
                    let members = value.iter().flat_map(|stored| &stored.members);
                    replayed.members = members.map(|member| (member.id.clone(), None)).collect();
                    if value.is_none() {
                        events.push((group.into(), GroupEvent::Removed));
                    }
                }
                CONSUMER_GROUP | CONSUMER_GROUP_MEMBER | CURRENT_ASSIGNMENT => {
                    let record = ConsumerGroupRecord::from_record(&record)?;
                    let id: Arc<str> = record.group.into();
                    let event = self.groups.entry(id.clone()).or_default().apply(record.change);
                    if let Some(event) = event {
                        events.push((id, event));
                    }
                }
                _ => {}
            }
        }
        Some(events)
    }

    fn apply_offset(
        &mut self,
        header: &RecordBatchHeader,
        mut record: Record,
    ) -> Option<(Arc<str>, GroupEvent)> {
        // The model cannot decode the newest values, but all versions start with the offset.
        let value = record.value.take();
        let GroupRecord::Offset { group, partition, .. } = GroupRecord::from_record(&record)?
        else {
            return None;
        };
        let id: Arc<str> = group.into();
        let offsets = &mut self.groups.entry(id.clone()).or_default().offsets;

        // A tombstone also removes the offsets that are pending in open transactions.
        let Some(value) = value else {
            offsets.remove(&partition);
            for open in self.open.values_mut() {
                open.retain(|pending| pending.group != id || pending.partition != partition);
            }
            let partitions = [partition].into();
            return Some((id, GroupEvent::OffsetsRemoved { partitions, have_expired: false }));
        };

        let offset = Offset(i64::from_be_bytes(*value.get(VERSION_BYTES..)?.first_chunk()?));
        if header.is_transactional() {
            let open = self.open.entry(header.producer_id).or_default();
            open.push(GroupOffset { group: id.clone(), partition: partition.clone(), offset });
        } else {
            offsets.insert(partition.clone(), offset);
        }

        let offsets = [(partition, offset)].into();
        Some((id, GroupEvent::CommitAccepted { generation: -1, offsets }))
    }

    fn end_transaction(&mut self, producer: i64, result: TransactionResult) {
        if let Some(offsets) = self.open.remove(&producer)
            && result == TransactionResult::Commit
        {
            for GroupOffset { group, partition, offset } in offsets.iter().cloned() {
                self.groups.entry(group).or_default().offsets.insert(partition, offset);
            }
            self.marked.insert(producer, offsets);
        }
    }
}

impl ReplayedGroup {
    fn exists(&self) -> bool {
        self.generation > 0 || !self.offsets.is_empty()
    }

    /// Applies a record of the consumer protocol (KIP-848).
    fn apply(&mut self, change: Change) -> Option<GroupEvent> {
        match change {
            Change::Group(None) => {
                self.generation = 0;
                Some(GroupEvent::Removed)
            }
            Change::Group(Some(value)) => {
                self.generation = value.epoch;
                let members = self.members.len() as u32;
                let reason = self.reason.take().unwrap_or(TOPICS_CHANGED);
                Some(GroupEvent::EpochBumped { epoch: value.epoch, members, reason })
            }
            Change::Member(id, None) => {
                self.members.remove(&id);
                self.reason = Some(MEMBER_LEFT);
                Some(GroupEvent::MemberRemoved(id.into()))
            }
            Change::Member(id, Some(_)) if !self.members.contains_key(&id) => {
                self.members.insert(id.clone(), None);
                self.reason = Some(MEMBER_JOINED);
                Some(GroupEvent::MemberJoined { member: id.into(), session_timeout_ms: -1 })
            }
            Change::Current(id, Some(value)) => {
                let reconciled = if value.state == STABLE { Some(value.epoch) } else { None };
                self.members.insert(id, reconciled);
                let epoch = self.generation;
                let is_done = self.members.values().all(|reconciled| *reconciled == Some(epoch));
                if is_done { Some(GroupEvent::Reconciled { epoch }) } else { None }
            }
            _ => None,
        }
    }
}
