//! Adds up the outcomes of partitions: by loss, by topic, and by topics that share their fate.

use std::sync::Arc;

use cluster::{Cluster, Topic};
use kafka_wire::topic_names::partition_for;
use machine::{SortedMap, SortedSet};

use super::SurveyOptions;
use super::kinds::{NodeKinds, TopicKind};
use super::losses::Loss;
use super::reduced::{Effect, Outcome};
use crate::matrix::{Cell, Column, Damage, Example, LossOutcome, Row, Subject, SubjectKind};

/// What the losses of one column do to one subject.
#[derive(Clone, Debug, Default)]
struct Fate {
    stops_writing: bool,
    stops_reading: bool,
    loses_records: bool,
    write_pause_ms: u64,
    read_pause_ms: u64,
    /// The worst case, after how bad it is.
    example: Option<((bool, Effect, Effect), Example)>,
}

pub struct Tally {
    subjects: Vec<Subject>,
    /// The known groups, by partition of their topic.
    groups: SortedMap<i32, Vec<String>>,
    longest_pause_ms: u64,
    /// By column and subject.
    fates: Vec<Vec<Fate>>,
    /// Of the loss that is being added up, and its index in its column.
    damage: Vec<Damage>,
    longest_ms: u64,
    loss: usize,
}

impl Tally {
    /// The subjects are the topics, and the metadata unless only some topics are asked about.
    pub fn new(
        cluster: &Cluster,
        topics: &[Topic],
        assumed: &[String],
        options: &SurveyOptions,
    ) -> Self {
        let subject = |topic: &Topic| Subject {
            name: Arc::from(&*topic.name),
            kind: TopicKind::of(topic).subject,
            partitions: topic.partitions,
            replication_factor: topic.replication_factor as usize,
            min_insync_replicas: cluster.min_insync_replicas(topic),
            is_placed: !topic.assignment.is_empty(),
            is_assumed: assumed.contains(&topic.name),
        };
        let mut subjects: Vec<Subject> = topics.iter().map(subject).collect();
        let mut groups: SortedMap<i32, Vec<String>> = SortedMap::new();
        if let Some(offsets) = subjects.iter().find(|one| one.kind == SubjectKind::Groups) {
            let own = cluster.clients.consumer.get("group.id").map(|line| &line.value);
            for group in cluster.state.groups.iter().chain(own).collect::<SortedSet<_>>() {
                groups
                    .entry(partition_for(group, offsets.partitions))
                    .or_default()
                    .push(group.clone());
            }
        }
        if options.topics.is_empty() {
            subjects.push(Subject::metadata(if cluster.brokers.is_empty() {
                "clients of ZooKeeper"
            } else {
                "admin commands"
            }));
        }
        let longest_pause_ms = options.longest_pause.map_or(u64::MAX, |pause| pause.as_millis());
        Self {
            subjects,
            groups,
            longest_pause_ms,
            fates: Vec::new(),
            damage: Vec::new(),
            longest_ms: 0,
            loss: 0,
        }
    }

    pub fn begin_column(&mut self) {
        self.fates.push(vec![Fate::default(); self.subjects.len()]);
        self.loss = 0;
    }

    /// Adds a partition to the current loss. Those of one subject come one after another.
    pub fn add(&mut self, subject: usize, partition: Option<i32>, outcome: Outcome) {
        let Outcome { write, read, loses_records, gives_up, reason } = outcome;
        if write == Effect::Pauses(0) && read == Effect::Pauses(0) && !loses_records && !gives_up {
            return;
        }
        let fate = &mut self.fates.last_mut().expect("a column has begun")[subject];
        let pause_ms = |effect| if let Effect::Pauses(ms) = effect { ms } else { 0 };
        fate.stops_writing |= write == Effect::Stops;
        fate.stops_reading |= read == Effect::Stops;
        fate.loses_records |= loses_records;
        fate.write_pause_ms = fate.write_pause_ms.max(pause_ms(write));
        fate.read_pause_ms = fate.read_pause_ms.max(pause_ms(read));
        let severity = (loses_records, write, read);
        if fate.example.as_ref().is_none_or(|(worst, _)| severity > *worst) {
            fate.example = Some((severity, Example { loss: self.loss, subject, partition }));
        }
        let pause_ms = pause_ms(write).max(pause_ms(read));
        self.longest_ms = self.longest_ms.max(pause_ms);
        let stops = write.max(read) == Effect::Stops;
        if !stops && !loses_records && !gives_up && pause_ms <= self.longest_pause_ms {
            return;
        }
        let Subject { name, kind, .. } = &self.subjects[subject];
        if self.damage.last().is_none_or(|last| last.subject != *name) {
            self.damage.push(Damage::new(name.clone()));
        }
        let damage = self.damage.last_mut().expect("it was added");
        for (list, applies) in [
            (&mut damage.refuse_writes, write == Effect::Stops),
            (&mut damage.unreadable, read == Effect::Stops),
            (&mut damage.lose_records, loses_records),
            (&mut damage.give_up_records, gives_up && !stops),
            (&mut damage.pause_too_long, pause_ms > self.longest_pause_ms && !stops),
        ] {
            if applies && list.last() != Some(&partition) {
                list.push(partition);
            }
        }
        if stops && !damage.reasons.contains(&reason) {
            damage.reasons.push(reason);
        }
        if let (SubjectKind::Groups, Effect::Stops, Some(number)) = (kind, write, partition) {
            damage.groups.extend(self.groups.get(&number).into_iter().flatten().cloned());
        }
    }

    pub fn end_loss(&mut self, loss: &Loss, nodes: &NodeKinds, metadata: Outcome) -> LossOutcome {
        if self.subjects.last().is_some_and(|last| last.kind == SubjectKind::Metadata) {
            self.add(self.subjects.len() - 1, None, metadata);
        }
        self.loss += 1;
        LossOutcome {
            name: loss.name.clone(),
            nodes: loss.nodes.iter().map(|node| nodes.names[*node].clone()).collect(),
            longest_pause_ms: std::mem::take(&mut self.longest_ms),
            damage: std::mem::take(&mut self.damage),
        }
    }

    /// Topics share a row if they are replicated alike, and the same classes of single losses do
    /// lasting harm to them. The weakest come first.
    pub fn finish(self, columns: &[Column]) -> (Vec<Subject>, Vec<Row>) {
        let mut alike: SortedMap<_, Vec<usize>> = SortedMap::new();
        let smallest =
            columns.iter().map(|column| column.class.size).filter(|size| *size > 0).min();
        for (index, subject) in self.subjects.iter().enumerate() {
            let singles = columns
                .iter()
                .zip(&self.fates)
                .filter(|(column, _)| Some(column.class.size) <= smallest);
            let survived: Vec<[bool; 3]> = singles
                .map(|(_, fates)| &fates[index])
                .map(|fate| [!fate.loses_records, !fate.stops_reading, !fate.stops_writing])
                .collect();
            let strength = survived.iter().flatten().filter(|survives| **survives).count();
            let replication =
                (subject.replication_factor, subject.min_insync_replicas, subject.is_placed);
            alike.entry((subject.kind, strength, survived, replication)).or_default().push(index);
        }
        let row = |subjects: Vec<usize>| {
            let cells = columns
                .iter()
                .zip(&self.fates)
                .map(|(column, fates)| self.cell(&subjects, column, fates));
            Row { cells: cells.collect(), subjects }
        };
        let rows = alike.into_values().map(row).collect();
        (self.subjects, rows)
    }

    fn cell(&self, subjects: &[usize], column: &Column, fates: &[Fate]) -> Cell {
        let names: SortedSet<&str> =
            subjects.iter().map(|index| &*self.subjects[*index].name).collect();
        let fates = || subjects.iter().map(|index| &fates[*index]);
        let mut cell = Cell {
            write_pause_ms: fates().map(|fate| fate.write_pause_ms).max().unwrap_or_default(),
            read_pause_ms: fates().map(|fate| fate.read_pause_ms).max().unwrap_or_default(),
            example: fates()
                .filter_map(|fate| fate.example.clone())
                .rev()
                .max_by_key(|one| one.0)
                .map(|one| one.1),
            ..Cell::default()
        };
        for loss in &column.losses {
            let damage: Vec<&Damage> =
                loss.damage.iter().filter(|one| names.contains(&*one.subject)).collect();
            cell.stop_writing +=
                usize::from(damage.iter().any(|one| !one.refuse_writes.is_empty()));
            cell.stop_reading += usize::from(damage.iter().any(|one| !one.unreadable.is_empty()));
            cell.lose_records += usize::from(damage.iter().any(|one| !one.lose_records.is_empty()));
            cell.give_up_records +=
                usize::from(damage.iter().any(|one| !one.give_up_records.is_empty()));
        }
        cell
    }
}
