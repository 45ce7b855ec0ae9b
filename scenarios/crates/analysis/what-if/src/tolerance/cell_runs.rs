//! Finds the run that the HTML report shows behind each cell.
//!
//! A cell shows the worst outcome among runs that have many placeholder topics, on nodes that only
//! stand in for the failed ones. A run of the real topic on the real nodes is easier to read, but
//! its timing differs. So several runs are measured just as the cell was, the most readable first,
//! and the first one with the cell's result is shown. The last of them is the cell's own run.

use explore::parallel::in_parallel;
use render::document::Document;
use render::html::{self, Caption};
use report::run::Verdict;

use super::kinds::{NodeKinds, Partitions};
use super::losses::{Loss, Units};
use super::reduced::{
    CellResult, ChosenNodes, OTHER_TOPIC, OperationImpact, PartitionOutcome, ReducedRun, Setup,
};
use super::{MeasuredRun, ToleranceAnalyzer, excerpt, width};
use crate::error::WhatIfError;
use crate::matrix::{Cell, CellRun, MatrixSubject, SubjectKind, ToleranceMatrix};
use crate::source::SourceCluster;

/// A cell, and the run that measured its worst outcome.
struct CellJob<'a> {
    row: usize,
    column: usize,
    cell: &'a Cell,
    loss: &'a Loss,
    subject: &'a MatrixSubject,
    measured: &'a MeasuredRun,
    /// The position of the subject's partition kind in that run; `None` for the metadata.
    position: Option<usize>,
    /// The nodes that host the partition's in-sync replicas.
    replicas: Vec<usize>,
    finds_causes: bool,
}

/// A run that has the result of a cell.
struct MatchingRun {
    setup: Setup,
    seed: u64,
    position: Option<usize>,
    outcome: PartitionOutcome,
    /// Whether the run has no other partition kinds.
    is_alone: bool,
    /// Whether other nodes of the same kinds fail in place of the real ones.
    has_stand_ins: bool,
}

impl ToleranceAnalyzer<'_> {
    /// Renders this analyzer's last analysis as an HTML report, with a simulated run for each cell
    /// that has an impact.
    ///
    /// # Errors
    /// As for [`ToleranceAnalyzer::tolerance`].
    pub fn page(
        &self,
        source: &SourceCluster,
        tolerance: &ToleranceMatrix,
    ) -> Result<Document, WhatIfError> {
        let cluster = &source.cluster;
        let (topics, _) = self.topics(cluster)?;
        let nodes = NodeKinds::new(cluster);
        let mut sets = self.losses(source)?;
        // The same columns as in `tolerance_of`, because the examples index into them.
        sets.insert(0, Units::new(source, self.question).nothing());
        let mut partitions = Partitions::new(cluster, &topics, &nodes);

        let mut jobs = Vec::new();
        let rows = tolerance.rows.iter().enumerate();
        for (row, cells) in rows.filter(|(_, row)| !tolerance.is_unknown(row)) {
            for (column, cell) in cells.cells.iter().enumerate() {
                let Some(example) = &cell.example else { continue };
                let loss = &sets[column].losses[example.loss];
                let subject = &tolerance.subjects[example.subject];
                let loss_kind = nodes.kind_of_loss(loss, width(&topics));
                let placements = partitions.placements(loss, example.subject, example.partition);

                let mut cases = Vec::new();
                for run in self.measured.iter().filter(|run| run.loss == loss_kind) {
                    if subject.kind == SubjectKind::Metadata {
                        cases.push((run, None, Vec::new()));
                    }
                    for (kind, replicas) in &placements {
                        if let Some(position) = run.kinds.iter().position(|other| other == kind) {
                            cases.push((run, Some(position), replicas.clone()));
                        }
                    }
                }
                let (measured, position, replicas) = cases
                    .into_iter()
                    .max_by_key(|(run, position, _)| run.outcomes.at(*position).rank())
                    .expect("this analyzer measured the cell");
                jobs.push(CellJob {
                    row,
                    column,
                    cell,
                    loss,
                    subject,
                    measured,
                    position,
                    replicas,
                    // The re-runs take longer than the run, so only a single point of failure
                    // gets them.
                    finds_causes: sets[column].class.size == 1 && cell.has_lasting_impact(),
                });
            }
        }

        let (question, options) = (self.question, self.options);
        let tolerated_ms = options.longest_outage.map_or(u64::MAX, |outage| outage.as_millis());
        let pages = in_parallel(&jobs, self.on_progress, |job| -> Result<_, WhatIfError> {
            let MeasuredRun { loss, kinds, .. } = job.measured;
            let (nodes, real_name, is_illustration) = (&nodes, None, false);
            let measured =
                ReducedRun { source, question, nodes, loss, kinds, real_name, is_illustration };
            let page = job.page(&job.matching_run(measured)?, tolerated_ms)?;
            Ok(CellRun { row: job.row, column: job.column, page })
        });
        Ok(tolerance.to_page(&pages.into_iter().collect::<Result<Vec<_>, _>>()?))
    }
}

impl CellJob<'_> {
    fn matching_run(&self, measured: ReducedRun<'_>) -> Result<MatchingRun, WhatIfError> {
        let (stand_ins, seed) = (&self.measured.chosen, self.measured.seed);
        let name = &*self.subject.name;
        let real =
            ChosenNodes::exactly(measured.nodes, measured.loss, &self.loss.nodes, &self.replicas);
        let alone = ReducedRun {
            kinds: self.position.map_or(&[], |position| &measured.kinds[position..=position]),
            real_name: Some((0, name)),
            is_illustration: self.position.is_some(),
            ..measured
        };

        let mut candidates = vec![(alone, &real, seed, true)];
        // A single point of failure is about particular nodes, so they are worth another seed.
        if self.finds_causes {
            let other_seed = measured.question.seeds.clone().find(|other| *other != seed);
            candidates.extend(other_seed.map(|seed| (alone, &real, seed, true)));
        }
        if *stand_ins != real {
            candidates.push((alone, stand_ins, seed, true));
        }
        if self.subject.kind == SubjectKind::Topic {
            let real_name = self.position.map(|position| (position, name));
            candidates.push((ReducedRun { real_name, ..measured }, stand_ins, seed, false));
        }
        candidates.push((measured, stand_ins, seed, false));

        for (run, chosen, seed, is_alone) in candidates {
            let (outcomes, setup) = run.measure(chosen, seed)?;
            let position = self.position.map(|position| if is_alone { 0 } else { position });
            let outcome = outcomes.at(position);
            if self.agrees_with(outcome) {
                let mut failed = setup.experiment.losses[0].nodes.names().iter();
                let real_names = self.loss.nodes.iter().map(|node| &measured.nodes.names[*node]);
                let has_stand_ins = failed.any(|name| real_names.clone().all(|real| real != name));
                return Ok(MatchingRun { setup, seed, position, outcome, is_alone, has_stand_ins });
            }
        }
        unreachable!("the simulation is deterministic, so the cell's own run has its result")
    }

    /// Whether an outcome has the cell's result, stops the same operations, and has no longer
    /// outage than the cell shows.
    fn agrees_with(&self, outcome: PartitionOutcome) -> bool {
        let worst = self.measured.outcomes.at(self.position);
        let operations = [
            (outcome.write, worst.write, self.cell.write_pause_ms),
            (outcome.read, worst.read, self.cell.read_pause_ms),
        ];
        outcome.rank().result == worst.rank().result
            && operations.into_iter().all(|(found, worst, cell_ms)| match (found, worst) {
                (OperationImpact::Pauses(ms), OperationImpact::Pauses(worst_ms)) => {
                    ms.div_ceil(1_000) <= cell_ms.max(worst_ms).div_ceil(1_000)
                }
                _ => found == worst,
            })
    }

    fn page(&self, matching: &MatchingRun, tolerated_ms: u64) -> Result<String, WhatIfError> {
        let MatchingRun { setup, seed, position, outcome, is_alone, has_stand_ins } = matching;
        let description = "A scaled-down simulation with placeholder clients. The timeline leaves \
                           out the clients and topics that the cell is not about.";
        let finds_causes = self.finds_causes && *is_alone;
        let mut run = setup.record(*seed, description.to_owned(), finds_causes)?;

        let partition = position.map(|position| &setup.partitions[position]);
        let mut partitions = Vec::from_iter(partition.map(ToString::to_string));
        if matches!(self.subject.kind, SubjectKind::Groups | SubjectKind::Transactions) {
            partitions.push(format!("{OTHER_TOPIC}-0"));
        }
        excerpt::keep_only(&mut run, &partitions, &setup.clients_at(*position));

        let mut notes = Vec::new();
        if let Some(partition) = partition {
            let label = self.subject.label();
            notes.push(format!("{partition} stands for the worst-affected partition of {label}."));
        }
        if let Some(behind) = setup.question.followers_behind {
            notes.push(format!(
                "Replication is blocked for {behind} before the failure, so that the followers \
                 lag. The cell counts outages only from the failure."
            ));
        }
        let mut subject = format!("{}, after losing {}", self.subject.title(), self.loss.name);
        if *has_stand_ins {
            let failed = setup.experiment.losses[0].nodes.names().join(", ");
            subject = format!("{subject} (here: {failed})");
            notes.push(format!("The failure of {failed} stands for that of {}.", self.loss.name));
        }

        let result = outcome.rank().result;
        let is_tolerated = matches!(result, CellResult::Recovers { .. })
            && outcome.write.max(outcome.read).pause_ms() <= tolerated_ms;
        let caption = Caption {
            verdict: Verdict::of(!is_tolerated, false),
            result: match result {
                CellResult::Recovers { seconds } => format!("Recovers within {seconds} s"),
                CellResult::SendsFail => "FAIL".to_owned(),
                CellResult::Down => "DOWN".to_owned(),
                CellResult::Lost => "LOST".to_owned(),
            },
            subject,
            headline: headline(self.subject, outcome),
            notes,
        };
        Ok(html::embedded_page(&run, &caption).expect("the run has a recording"))
    }
}

/// Describes an outcome in the terms and the whole seconds of its cell.
fn headline(subject: &MatrixSubject, outcome: &PartitionOutcome) -> String {
    let describe = |impact| match impact {
        OperationImpact::Stops if outcome.inference.is_some() => "count as unavailable".to_owned(),
        OperationImpact::Stops => "are unavailable until the end of the run".to_owned(),
        OperationImpact::Pauses(0) => "are not interrupted".to_owned(),
        OperationImpact::Pauses(ms) => format!("recover within {} s", ms.div_ceil(1_000)),
    };
    let mut sentences = Vec::new();
    if outcome.loses_records && subject.kind == SubjectKind::Metadata {
        sentences.push("The cluster's metadata is lost.".to_owned());
    } else if outcome.loses_records {
        sentences.push("Acknowledged records are lost.".to_owned());
    }

    let writes = match subject.kind {
        SubjectKind::Topic => format!("Writes to {}", subject.label()),
        SubjectKind::Groups => "Offset commits".to_owned(),
        SubjectKind::Transactions => "Transaction commits".to_owned(),
        SubjectKind::Metadata => subject.name[..1].to_uppercase() + &subject.name[1..],
    };
    sentences.push(format!("{writes} {}.", describe(outcome.write)));
    if subject.kind == SubjectKind::Topic {
        let is_starved = outcome.write == OperationImpact::Stops
            && outcome.read != OperationImpact::Stops
            && outcome.inference.is_none();
        let remark = if is_starved { ", but find no new records" } else { "" };
        sentences.push(format!("Reads {}{remark}.", describe(outcome.read)));
    }
    if outcome.rank().result == CellResult::SendsFail {
        sentences.push("Some sends fail before the outage ends.".to_owned());
    }
    sentences.extend(outcome.inference.map(str::to_owned));
    sentences.join(" ")
}
