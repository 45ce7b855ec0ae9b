//! Aggregates partition outcomes by failure, by topic, and by rows of topics that are affected
//! alike.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::{Cluster, Topic};
use kafka_wire::topic_names::partition_for;
use machine::{SortedMap, SortedSet};

use super::ToleranceOptions;
use super::kinds::{NodeKinds, TopicKind};
use super::losses::Loss;
use super::reduced::{OperationImpact, OutcomeRank, PartitionOutcome};
use crate::matrix::{
    Cell, Column, Example, ImpactLevel, LossOutcome, MatrixRow, MatrixSubject, SubjectImpact,
    SubjectKind,
};

/// What the subjects of a row have in common. Rows are sorted by these fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RowKey {
    kind: SubjectKind,
    /// The number of true values in `survived`.
    strength: usize,
    /// For each column up to the smallest failures: whether records, reads and writes survive.
    survived: Vec<bool>,
    replication_factor: usize,
    min_insync_replicas: usize,
    is_placed: bool,
}

/// The impact of one column's failures on one topic or service.
#[derive(Clone, Debug, Default)]
struct ColumnImpact {
    stops_writing: bool,
    stops_reading: bool,
    loses_records: bool,
    write_pause_ms: u64,
    read_pause_ms: u64,
    /// The severity of the worst case so far, and the case itself.
    example: Option<(OutcomeRank, Example)>,
}

pub struct ImpactTally {
    subjects: Vec<MatrixSubject>,
    /// The known consumer groups, keyed by `__consumer_offsets` partition.
    groups: SortedMap<i32, Vec<String>>,
    tolerated_outage_ms: u64,
    /// The impact so far, indexed by column and then subject.
    effects: Vec<Vec<ColumnImpact>>,
    /// The impact of the current failure, whose index in its column is `loss`.
    impacts: Vec<SubjectImpact>,
    longest_ms: u64,
    loss: usize,
}

impl ImpactTally {
    /// The subjects are the topics, plus the metadata unless the analysis is limited to some
    /// topics.
    pub fn new(
        cluster: &Cluster,
        topics: &[Topic],
        assumed: &[String],
        options: &ToleranceOptions,
    ) -> Self {
        let mut subjects = Vec::new();
        for topic in topics {
            subjects.push(MatrixSubject {
                name: Arc::from(&*topic.name),
                kind: TopicKind::of(topic).subject,
                partitions: topic.partitions,
                replication_factor: topic.replication_factor as usize,
                min_insync_replicas: cluster.min_insync_replicas(topic),
                is_placed: !topic.assignment.is_empty(),
                is_assumed: assumed.iter().any(|name| topic.name == *name),
                is_placeholder: false,
            });
        }

        let mut groups: SortedMap<i32, Vec<String>> = SortedMap::new();
        if let Some(offsets) = subjects.iter().find(|subject| subject.kind == SubjectKind::Groups) {
            let configured =
                cluster.clients.consumer.get("group.id").map(|line| line.value.to_string());
            for group in cluster.state.groups.iter().chain(&configured).collect::<SortedSet<_>>() {
                groups
                    .entry(partition_for(group, offsets.partitions))
                    .or_default()
                    .push(group.clone());
            }
        }

        if options.topics.is_empty() {
            subjects.push(MatrixSubject::metadata(if cluster.brokers.is_empty() {
                "ZooKeeper operations"
            } else {
                "admin commands"
            }));
        }

        let tolerated_outage_ms =
            options.longest_outage.map_or(u64::MAX, |pause| pause.as_millis());
        Self {
            subjects,
            groups,
            tolerated_outage_ms,
            effects: Vec::new(),
            impacts: Vec::new(),
            longest_ms: 0,
            loss: 0,
        }
    }

    pub fn begin_column(&mut self) {
        self.effects.push(vec![ColumnImpact::default(); self.subjects.len()]);
        self.loss = 0;
    }

    /// Adds a partition's outcome to the current failure. A subject's partitions must be added
    /// consecutively.
    pub fn add(&mut self, subject: usize, partition: Option<i32>, outcome: PartitionOutcome) {
        if !outcome.has_impact() {
            return;
        }
        let PartitionOutcome { write, read, loses_records, gives_up, reason, .. } = outcome;

        // Any outage counts for the cell, but only an intolerable one is listed as an impact below.
        let effect = &mut self.effects.last_mut().expect("`begin_column` was called")[subject];
        effect.stops_writing |= write == OperationImpact::Stops;
        effect.stops_reading |= read == OperationImpact::Stops;
        effect.loses_records |= loses_records;
        effect.write_pause_ms = effect.write_pause_ms.max(write.pause_ms());
        effect.read_pause_ms = effect.read_pause_ms.max(read.pause_ms());
        let severity = outcome.rank();
        if effect.example.as_ref().is_none_or(|(worst, _)| severity > *worst) {
            effect.example = Some((severity, Example { loss: self.loss, subject, partition }));
        }

        let pause_ms = write.pause_ms().max(read.pause_ms());
        self.longest_ms = self.longest_ms.max(pause_ms);
        let stops = write.max(read) == OperationImpact::Stops;
        if !stops && !loses_records && !gives_up && pause_ms <= self.tolerated_outage_ms {
            return;
        }

        let MatrixSubject { name, kind, .. } = &self.subjects[subject];
        if self.impacts.last().is_none_or(|last| last.subject != *name) {
            self.impacts.push(SubjectImpact::new(name.clone()));
        }
        let entry = self.impacts.last_mut().expect("the entry was added above");
        for (list, applies) in [
            (&mut entry.reject_writes, write == OperationImpact::Stops),
            (&mut entry.unreadable, read == OperationImpact::Stops),
            (&mut entry.lose_records, loses_records),
            (&mut entry.give_up_records, gives_up && !stops),
            (&mut entry.outage_too_long, pause_ms > self.tolerated_outage_ms && !stops),
        ] {
            // A topic with unknown placement is added once per possible placement, always as
            // `None`.
            if applies && list.last() != Some(&partition) {
                list.push(partition);
            }
        }

        if stops && !entry.reasons.contains(&reason) {
            entry.reasons.push(reason);
        }
        if let (SubjectKind::Groups, OperationImpact::Stops, Some(number)) =
            (kind, write, partition)
        {
            entry.groups.extend(self.groups.get(&number).into_iter().flatten().cloned());
        }
    }

    pub fn end_loss(
        &mut self,
        loss: &Loss,
        nodes: &NodeKinds,
        metadata: PartitionOutcome,
    ) -> LossOutcome {
        if self.subjects.last().is_some_and(|last| last.kind == SubjectKind::Metadata) {
            self.add(self.subjects.len() - 1, None, metadata);
        }
        self.loss += 1;
        LossOutcome {
            name: loss.name.clone(),
            nodes: loss.nodes.iter().map(|node| nodes.names[*node].clone()).collect(),
            longest_outage_ms: std::mem::take(&mut self.longest_ms),
            impacts: std::mem::take(&mut self.impacts),
        }
    }

    /// Groups subjects into rows, least fault-tolerant first. Topics share a row if they have the
    /// same replication settings and the same single-failure types have a lasting impact on them.
    pub fn finish(self, columns: &[Column]) -> (Vec<MatrixSubject>, Vec<MatrixRow>) {
        assert_eq!(columns.len(), self.effects.len(), "every column was tallied");

        let mut alike: SortedMap<_, Vec<usize>> = SortedMap::new();
        let smallest =
            columns.iter().map(|column| column.class.size).filter(|size| *size > 0).min();
        for (index, subject) in self.subjects.iter().enumerate() {
            let mut survived = Vec::new();
            for (column, effects) in columns.iter().zip(&self.effects) {
                if Some(column.class.size) <= smallest {
                    let effect = &effects[index];
                    survived.extend([
                        !effect.loses_records,
                        !effect.stops_reading,
                        !effect.stops_writing,
                    ]);
                }
            }

            let key = RowKey {
                kind: subject.kind,
                strength: survived.iter().filter(|survives| **survives).count(),
                survived,
                replication_factor: subject.replication_factor,
                min_insync_replicas: subject.min_insync_replicas,
                is_placed: subject.is_placed,
            };
            alike.entry(key).or_default().push(index);
        }

        let mut rows = Vec::new();
        for subjects in alike.into_values() {
            let cells = self.effects.iter().map(|effects| Self::cell(&subjects, effects)).collect();
            rows.push(MatrixRow { cells, subjects });
        }
        self.count_failures(&mut rows, columns);
        (self.subjects, rows)
    }

    /// A cell with its longest outages and its worst case, but without its counts.
    fn cell(subjects: &[usize], effects: &[ColumnImpact]) -> Cell {
        let mut cell = Cell::default();
        let mut worst = None;
        for &index in subjects {
            let effect = &effects[index];
            cell.write_pause_ms = cell.write_pause_ms.max(effect.write_pause_ms);
            cell.read_pause_ms = cell.read_pause_ms.max(effect.read_pause_ms);
            if let Some((severity, example)) = &effect.example
                && Some(severity) > worst
            {
                worst = Some(severity);
                cell.example = Some(example.clone());
            }
        }
        cell
    }

    /// Counts, for each cell, the failures that have each impact.
    fn count_failures(&self, rows: &mut [MatrixRow], columns: &[Column]) {
        let mut row_of: BTreeMap<&str, usize> = BTreeMap::new();
        for (number, row) in rows.iter().enumerate() {
            row_of.extend(row.subjects.iter().map(|index| (&*self.subjects[*index].name, number)));
        }

        for (index, column) in columns.iter().enumerate() {
            for loss in &column.losses {
                let mut by_row: Vec<Vec<&SubjectImpact>> = vec![Vec::new(); rows.len()];
                for entry in &loss.impacts {
                    by_row[row_of[&*entry.subject]].push(entry);
                }
                for (row, impacts) in rows.iter_mut().zip(by_row) {
                    let cell = &mut row.cells[index];
                    for (count, impact) in [
                        (&mut cell.stop_writing, ImpactLevel::StopsWriting),
                        (&mut cell.stop_reading, ImpactLevel::StopsReading),
                        (&mut cell.lose_records, ImpactLevel::LosesRecords),
                        (&mut cell.give_up_records, ImpactLevel::GivesUpRecords),
                    ] {
                        if impacts.iter().any(|entry| !entry.partitions(impact).is_empty()) {
                            *count += 1;
                        }
                    }
                }
            }
        }
    }
}
