//! What a group can use while it handles an input, and what it leaves to the broker: responses,
//! records for the offsets topic, and the time of its next input.

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::Response;
use kafka_wire::id::{ProducerIdAndEpoch, TopicPartition};
use kafka_wire::messages as m;
use machine::{Instant, SortedMap};

use super::group_records::{GroupRecord, OffsetAndMetadata};
use crate::config::GroupConfig;
use crate::event::{BrokerContext, BrokerEvent, GroupEvent};
use crate::replica::RequestId;

/// What identifies a request and its client.
pub struct ClientRequest {
    pub id: RequestId,
    pub version: i16,
    pub client_id: Option<String>,
    pub client_host: Arc<str>,
}

pub struct GroupContext<'a, 'c> {
    pub config: &'a GroupConfig,
    pub cx: &'a mut BrokerContext<'c>,
    pub effects: &'a mut GroupEffects,
}

#[derive(Debug, Default)]
pub struct GroupEffects {
    pub responses: Vec<(RequestId, Response)>,
    pub appends: Vec<GroupAppend>,
    /// Not later than the first timeout of any group.
    pub next_timeout: Option<Instant>,
}

/// Records for one partition of the offsets topic.
#[derive(Debug)]
pub struct GroupAppend {
    pub partition: i32,
    pub records: Vec<GroupRecord>,
    pub then: AfterAppend,
}

/// What follows when the records are committed or have failed.
#[derive(Debug)]
pub enum AfterAppend {
    Nothing,
    /// The members receive their assignments.
    Assign {
        group: Arc<str>,
        generation: i32,
        assignments: SortedMap<String, Bytes>,
    },
    /// A static member that has restarted receives its new id.
    ReplaceStaticMember {
        group: Arc<str>,
        replacement: StaticMemberReplacement,
    },
    /// The offsets become visible, and the client gets this response. It contains the errors of the
    /// offsets that were not appended.
    CommitOffsets {
        group: Arc<str>,
        partition: i32,
        request: RequestId,
        offsets: SortedMap<TopicPartition, OffsetAndMetadata>,
        /// The offsets are pending until the transaction of this producer ends.
        producer: Option<ProducerIdAndEpoch>,
        response: m::OffsetCommitResponse,
    },
}

#[derive(Debug)]
pub struct StaticMemberReplacement {
    pub old_id: String,
    pub new_id: String,
    /// The id of the group's leader before the replacement.
    pub old_leader: Option<String>,
}

impl GroupContext<'_, '_> {
    pub fn now(&self) -> Instant {
        self.cx.now()
    }

    pub fn emit(&mut self, group: &Arc<str>, event: GroupEvent) {
        self.cx.emit(BrokerEvent::Group(group.clone(), event));
    }

    pub fn respond(&mut self, request: RequestId, response: impl Into<Response>) {
        self.effects.responses.push((request, response.into()));
    }

    pub fn append(&mut self, partition: i32, records: Vec<GroupRecord>, then: AfterAppend) {
        self.effects.appends.push(GroupAppend { partition, records, then });
    }

    /// Requests an input at this time.
    pub fn schedule(&mut self, at: Instant) {
        let next = &mut self.effects.next_timeout;
        *next = Some(next.map_or(at, |known| known.min(at)));
    }
}
