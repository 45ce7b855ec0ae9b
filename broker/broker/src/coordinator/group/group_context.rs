//! The context in which a group handles an input, and the effects that the broker carries out
//! afterwards: responses, records for the offsets topic, and the next wake-up time.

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

/// Identifies a request and its client.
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
    /// The next wake-up time, which is no later than the earliest timeout of any group.
    pub next_timeout: Option<Instant>,
}

/// Records for one partition of the offsets topic.
#[derive(Debug)]
pub struct GroupAppend {
    pub partition: i32,
    pub records: Vec<GroupRecord>,
    pub then: AfterAppend,
}

/// The action to take once an append is committed or has failed.
#[derive(Debug)]
pub enum AfterAppend {
    Nothing,
    /// Send the members their assignments.
    Assign {
        group: Arc<str>,
        generation: i32,
        assignments: SortedMap<String, Bytes>,
    },
    /// Send a restarted static member its new member id.
    ReplaceStaticMember {
        group: Arc<str>,
        replacement: StaticMemberReplacement,
    },
    /// Make the offsets visible and send this response, which already contains the errors for
    /// offsets that were not appended.
    CommitOffsets {
        group: Arc<str>,
        partition: i32,
        request: RequestId,
        offsets: SortedMap<TopicPartition, OffsetAndMetadata>,
        /// If set, the offsets remain pending until this producer's transaction completes.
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

    /// Schedules a wake-up at this time.
    pub fn schedule(&mut self, at: Instant) {
        let next = &mut self.effects.next_timeout;
        *next = Some(next.map_or(at, |known| known.min(at)));
    }
}
