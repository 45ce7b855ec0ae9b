//! Models committed consumer group offsets ("Consumer Offset Tracking" in the Kafka documentation,
//! KIP-229).

use std::sync::Arc;

use kafka_client::cluster_contents::ClusterContents;
use kafka_client::event::OffsetCommit;
use kafka_wire::id::{Offset, TopicPartition};
use locales::{Phrase, message, phrase};
use machine::{Duration, Instant, SortedMap, SortedSet};

use crate::finding::{Finding, FindingSubject, Guarantee};
use crate::operations::{OperationId, Operations, ReadView, Register};
use crate::topics::Topics;

#[derive(Debug, Default)]
pub struct Groups(SortedMap<Arc<str>, CommittedGroup>);

#[derive(Debug, Default)]
struct CommittedGroup {
    /// The committed offsets, keyed by partition. A deletion writes `UNKNOWN`.
    offsets: SortedMap<TopicPartition, Register<Offset>>,
    deletions: Vec<OperationId>,
    has_transactions: bool,
}

impl Groups {
    pub fn commit_sent(&mut self, commit: &OffsetCommit, operation: OperationId) {
        let CommittedGroup { offsets, deletions, has_transactions } =
            self.0.entry(commit.group.clone()).or_default();
        *has_transactions |= commit.is_transactional;
        for (partition, offset) in &commit.offsets {
            let register = offsets.entry(partition.clone()).or_default();
            if register.is_empty() {
                // A deletion that was requested earlier may still take effect after this commit.
                for deletion in deletions.iter() {
                    register.write(*deletion, Offset::UNKNOWN);
                }
            }
            register.write(operation, *offset);
        }
    }

    pub fn deletion_sent(&mut self, group: &str, operation: OperationId) {
        let group = self.0.entry(group.into()).or_default();
        group.deletions.push(operation);
        for register in group.offsets.values_mut() {
            register.write(operation, Offset::UNKNOWN);
        }
    }

    pub fn has_transactions(&self, group: &str) -> bool {
        self.0.get(group).is_some_and(|group| group.has_transactions)
    }

    pub fn may_be_deleted(&self, group: &str) -> bool {
        self.0.get(group).is_some_and(|group| !group.deletions.is_empty())
    }

    fn register(&self, group: &str, partition: &TopicPartition) -> Option<&Register<Offset>> {
        self.0.get(group)?.offsets.get(partition)
    }

    /// Verifies the committed offset that a member fetched. The member joined its group at or after
    /// `joined_at`.
    pub fn evaluate_fetch(
        &self,
        group: &Arc<str>,
        partition: &TopicPartition,
        offset: Offset,
        joined_at: Instant,
        operations: &Operations,
    ) -> Vec<Finding> {
        let read = operations.read_at(joined_at);
        self.impossible_offset(group, partition, offset, read).into_iter().collect()
    }

    /// Detects an offset that was never committed, or has since been deleted.
    fn impossible_offset(
        &self,
        group: &Arc<str>,
        partition: &TopicPartition,
        offset: Offset,
        read: ReadView<'_>,
    ) -> Option<Finding> {
        if offset == Offset::UNKNOWN {
            return None;
        }

        let finding = |guarantee, what: Phrase| {
            let message = message!(
                "wrong-group-offset",
                "group {group} has the offset {partition}:{offset}, {@what}"
            );
            Some(Finding::new(guarantee, FindingSubject::Group(group.clone()), message))
        };

        let register = self.register(group, partition);
        let mut commits = register.into_iter().flat_map(Register::writes).rev();
        let Some((last, _)) =
            commits.find(|(commit, value)| **value == offset && read.may_see(*commit))
        else {
            return finding(
                Guarantee::GroupOffsets,
                phrase!("offset-never-committed", "which it has never committed"),
            );
        };

        let committed_at = read.operations.requested_at(last);
        let was_deleted_later = self.0[group].deletions.iter().any(|deletion| {
            read.must_see(*deletion) && read.operations.requested_at(*deletion) > committed_at
        });
        if was_deleted_later && !register?.possible(read).contains(&&offset) {
            return finding(
                Guarantee::DeletedOffsets,
                phrase!("offset-of-deleted-group", "which was deleted with the group"),
            );
        }
        None
    }

    pub fn compare(
        &self,
        contents: &ClusterContents,
        topics: &Topics,
        read: ReadView<'_>,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for group in self.0.keys().chain(contents.offsets.keys()).collect::<SortedSet<_>>() {
            let found = contents.offsets.get(group);
            let committed = self
                .0
                .get(group)
                .into_iter()
                .flat_map(|committed_group| committed_group.offsets.keys());
            for partition in committed.chain(found.into_iter().flat_map(SortedMap::keys)) {
                let offset = found.and_then(|offsets| offsets.get(partition)).copied();
                let finding = match offset {
                    Some(offset) => self.wrong_offset(group, partition, offset, read),
                    None if contents.has_all_groups => {
                        self.missing_offset(group, partition, topics, read)
                    }
                    None => None,
                };
                if let Some(finding) = finding {
                    findings.push(finding.unless_outdated());
                    // Each group gets at most one finding.
                    break;
                }
            }
        }
        findings
    }

    fn wrong_offset(
        &self,
        group: &Arc<str>,
        partition: &TopicPartition,
        offset: Offset,
        read: ReadView<'_>,
    ) -> Option<Finding> {
        if let Some(finding) = self.impossible_offset(group, partition, offset, read) {
            return Some(finding);
        }

        let possible = self.register(group, partition)?.possible(read);
        if possible.contains(&&offset) {
            return None;
        }
        let message = message!(
            "stale-group-offset",
            "group {group} still has the offset {partition}:{offset}, although it has since \
             committed offset {latest}",
            latest = possible.last()?
        );
        Some(Finding::new(Guarantee::GroupOffsets, FindingSubject::Group(group.clone()), message))
    }

    /// Detects a missing offset. Offsets may only be removed along with their group or topic, or
    /// when they expire (KIP-211).
    fn missing_offset(
        &self,
        group: &Arc<str>,
        partition: &TopicPartition,
        topics: &Topics,
        read: ReadView<'_>,
    ) -> Option<Finding> {
        let register = self.register(group, partition)?;
        if register.possible(read).contains(&&Offset::UNKNOWN)
            || topics.log_rules(&partition.topic, read).may_be_deleted
        {
            return None;
        }

        let (commit, offset) = register.writes().rfind(|(commit, _)| read.must_see(*commit))?;
        let retention =
            Duration::from_millis(topics.properties().offsets_retention_ms().unsigned_abs());
        let expires_at = read.operations.requested_at(commit) + retention;
        if expires_at <= read.started_at {
            return None;
        }

        let message = message!(
            "group-offset-lost",
            "group {group} has no offset for {partition}, but has committed {offset}"
        );
        let finding =
            Finding::new(Guarantee::GroupOffsets, FindingSubject::Group(group.clone()), message);
        Some(finding.early_by(expires_at.duration_since(read.started_at)))
    }
}
