//! Treats an operation as a sequence of cluster states, and evaluates each with `what-if`: the real
//! topics and replica placement before the operation, with each node down, and afterwards.

use std::collections::BTreeMap;

use cluster::migration::MetadataMode;
use cluster::{Cluster, Origin, Property};
use explore::runbook::{Operation, Stage, StageAction};
use report::style::first_names;
use serde::Serialize;
use what_if::matrix::{Fix, LostTolerance, Move, Reason, StopImpact, ToleranceMatrix};
use what_if::{
    FailureMode, OnRunsFinished, Question, ScaleModel, SourceCluster, ToleranceAnalyzer,
    ToleranceOptions, WhatIfError,
};

use crate::durability::{self, PreservedSetting};
use crate::findings::Findings;
use crate::request::PlanRequest;
use crate::settings;

/// What `what-if` finds in the states of an operation.
#[derive(Clone, Debug, Default, Serialize)]
pub struct StateReport {
    /// What is unavailable or lost while a step has a node down.
    pub impacts: Vec<StopImpact>,
    /// The longest outage from which any client recovers automatically, including consumer groups
    /// and transactions.
    #[serde(rename = "longest_outage", serialize_with = "report::time::millis_as_seconds")]
    pub longest_outage_ms: u64,
    /// The types of single failure that the cluster survives afterwards. `None` if the operation
    /// does not change the cluster.
    pub survives_afterwards: Option<Vec<String>>,
    pub lost_tolerance: Vec<LostTolerance>,
    /// The changes that remove the impacts, as `what-if` has verified them.
    #[serde(skip)]
    pub fixes: Vec<Fix>,
}

/// The states that an operation passes through.
pub struct States {
    /// The first state. For a migration that is already in progress, this is the last state.
    pub before: SourceCluster,
    /// `None` if the simulated cluster ends as it began.
    pub after: Option<SourceCluster>,
    /// The state after the operation's reassignment, and the reassignment.
    pub moved: Option<(SourceCluster, Vec<Move>)>,
    /// The settings that the operation would change, if the runbook did not preserve them.
    pub preserved: Vec<PreservedSetting>,
}

impl States {
    /// `cluster` is the cluster of `source`, plus the controllers that a migration adds.
    pub fn new(
        source: &SourceCluster,
        cluster: &Cluster,
        request: &PlanRequest,
        operation: &Operation,
        findings: &mut Findings,
    ) -> Self {
        let mut moved = None;
        let mut after = cluster.clone();
        match operation {
            Operation::Restart | Operation::Replace(_) => {}
            // The review reports this as a blocker, and the new state is never reached.
            Operation::Set(lines) if settings::startup_error(lines, cluster).is_some() => {}
            Operation::Set(lines) => {
                for node in after.kafka_nodes_mut() {
                    *node = settings::apply(node, settings::lasting_lines(lines));
                }
            }
            Operation::Upgrade(release) => {
                for node in after.kafka_nodes_mut() {
                    node.release = release;
                    node.properties.retain(|line| line.key != broker::config::PROTOCOL_VERSION);
                }
            }
            Operation::Remove(name) => {
                let removed = cluster.brokers.iter().find(|broker| broker.name == *name);
                let id = removed.and_then(cluster::Broker::id).unwrap_or(-1);
                let (state, _) = moved.insert(what_if::drain_brokers(source, &[id]));
                after = state.cluster.clone();
                after.remove_brokers(std::slice::from_ref(name));
            }
            Operation::Add(names) => {
                let receivers = cluster.brokers.iter().filter(|node| names.contains(&node.name));
                let ids: Vec<i32> = receivers.filter_map(cluster::Broker::id).collect();
                after.new_nodes.clear();
                let (state, _) = moved.insert(what_if::fill_brokers(&source.in_state(after), &ids));
                after = state.cluster.clone();
            }
            Operation::Migrate => {
                let origin = Origin::Derived("the migration".to_owned());
                for node in after.kafka_nodes_mut() {
                    MetadataMode::KRaft.apply_to(node, cluster, &origin);
                }
                after.zookeepers.clear();
                after.connect_string.clear();
                after.new_nodes.clear();
            }
        }

        let preserved = durability::compare(request, cluster, &after, findings);
        for PreservedSetting { key, value, .. } in &preserved {
            for node in after.kafka_nodes_mut() {
                node.set(Property::new(key, value, Origin::Derived("the runbook".to_owned())));
            }
        }

        if after == *cluster {
            Self { before: source.clone(), after: None, moved, preserved }
        } else if source.cluster.is_migrating() {
            // `what-if` cannot analyse a cluster in mid-migration.
            Self { before: source.in_state(after), after: None, moved, preserved }
        } else {
            Self { before: source.clone(), after: Some(source.in_state(after)), moved, preserved }
        }
    }

    pub fn moves(&self) -> &[Move] {
        self.moved.as_ref().map_or(&[], |(_, moves)| moves)
    }

    /// Evaluates the stages in every state. Also returns the scaled-down cluster on which to run
    /// the whole operation.
    pub fn evaluate(
        &self,
        stages: &[Stage],
        subject: Option<&str>,
        seed: u64,
        on_progress: OnRunsFinished<'_>,
        findings: &mut Findings,
    ) -> Result<(StateReport, ScaleModel), WhatIfError> {
        let acks = self.before.written_acks().unwrap_or_default();
        // The analysis uses one seed with the active controller among the stopped nodes, and one
        // without.
        let question = Question { acks, seeds: seed..=seed + 1, ..Question::default() };
        let options = ToleranceOptions::default();
        let analyzer = ToleranceAnalyzer::new(&question, &options, on_progress);
        let mut evaluator = StateEvaluator { analyzer, report: StateReport::default(), findings };

        let present = evaluator.analyzer.one_at_a_time(&self.before, &[], FailureMode::Stop)?;
        let model = evaluator.analyzer.scale_model(&self.before, &present, subject)?;
        evaluator.note_assumptions(&present);

        let moved = self.moved.as_ref().map(|(state, _)| state);
        evaluator.stop_nodes(moved.unwrap_or(&self.before), stages)?;
        if let Some(state) = &self.after {
            // The last node of a rolling restart stops when all others have already changed.
            evaluator.stop_nodes(state, stages)?;
            // The comparison ignores the length of outages, which is what the seeds vary.
            let question = Question { seeds: seed..=seed, ..question.clone() };
            let mut analyzer = ToleranceAnalyzer::new(&question, &options, on_progress);
            let before = analyzer.single_failures(&self.before)?;
            let after = analyzer.single_failures(state)?;
            evaluator.compare(&before, &after, moved.is_some());
        }

        for lost in self.zones_that_get_all_replicas() {
            if lost.is_worst_case {
                evaluator.findings.inconclusive.push(lost.description);
            } else {
                evaluator.report.lost_tolerance.push(lost);
            }
        }
        Ok((evaluator.report, model))
    }

    /// Finds the moves that put all replicas of a partition into one zone. Comparing outages misses
    /// them if the loss of that zone already stops the partition, for example through the quorum.
    fn zones_that_get_all_replicas(&self) -> Vec<LostTolerance> {
        let Some((state, moves)) = &self.moved else { return Vec::new() };
        let assignments: BTreeMap<&str, _> = self
            .before
            .cluster
            .topics
            .iter()
            .map(|topic| (&*topic.name, &topic.assignment))
            .collect();
        let unknown = broker_ids(&state.cluster, &state.cluster.nodes_without_zone());

        let mut lost = Vec::new();
        for (zone, nodes) in state.cluster.nodes_by_zone() {
            let ids = broker_ids(&state.cluster, &nodes);
            let possible = [&ids[..], &unknown].concat();
            // The topics, by whether the result depends on a broker without a known zone.
            let mut affected: BTreeMap<bool, Vec<String>> = BTreeMap::new();
            for Move { topic, partition, replicas, .. } in moves {
                let former = assignments.get(&**topic).and_then(|all| all.get(partition));
                let Some(former) = former.filter(|former| former.len() > 1) else { continue };
                if replicas.iter().all(|id| possible.contains(id))
                    && former.iter().filter(|id| !replicas.contains(id)).any(|id| !ids.contains(id))
                {
                    let is_worst_case =
                        former.iter().chain(replicas).any(|id| unknown.contains(id));
                    add_new(
                        affected.entry(is_worst_case).or_default(),
                        std::slice::from_ref(topic),
                    );
                }
            }

            for (is_worst_case, subjects) in affected {
                let failure = format!("zone({zone})");
                let mut description = format!(
                    "some partitions no longer have a replica outside {failure} (affected: {})",
                    first_names(&subjects, 3)
                );
                if is_worst_case {
                    description += ", depending on the brokers without a known zone";
                }
                lost.push(LostTolerance { failure, subjects, is_worst_case, description });
            }
        }
        lost
    }
}

fn broker_ids(cluster: &Cluster, nodes: &[&str]) -> Vec<i32> {
    cluster
        .brokers
        .iter()
        .filter(|node| nodes.contains(&&*node.name))
        .filter_map(cluster::Broker::id)
        .collect()
}

/// Whether the replica assignment of the named topic is known.
fn is_placed(name: &str, cluster: &Cluster) -> bool {
    cluster.topics.iter().any(|topic| topic.name == name && !topic.assignment.is_empty())
}

struct StateEvaluator<'a> {
    analyzer: ToleranceAnalyzer<'a>,
    report: StateReport,
    findings: &'a mut Findings,
}

fn add_new(all: &mut Vec<String>, more: &[String]) {
    for text in more {
        if !all.contains(text) {
            all.push(text.clone());
        }
    }
}

impl StateEvaluator<'_> {
    /// Takes down, one at a time, each node of `state` that a stage stops.
    fn stop_nodes(&mut self, state: &SourceCluster, stages: &[Stage]) -> Result<(), WhatIfError> {
        let mut nodes = Vec::new();
        let mut how = FailureMode::Stop;
        for stage in stages {
            add_new(&mut nodes, &stage.rolled);
            match &stage.action {
                StageAction::ReplaceDisk(_) => how = FailureMode::Wipe,
                StageAction::Decommission(node) => nodes.push(node.clone()),
                _ => {}
            }
        }

        let mut matrix = self.analyzer.one_at_a_time(state, &nodes, how)?;
        add_new(&mut self.findings.inconclusive, &matrix.inconclusive_reasons);
        let report = &mut self.report;
        report.longest_outage_ms = report.longest_outage_ms.max(matrix.longest_outage_ms());

        // The runbook stops a broker for good only after its gate has seen it without replicas, so
        // a partition of unknown placement is not on it.
        let is_emptied =
            stages.iter().any(|stage| matches!(stage.action, StageAction::Decommission(_)));
        for found in matrix.stop_impacts() {
            if is_emptied
                && !is_placed(&found.impact.subject, &state.cluster)
                && !found.impact.reasons.contains(&Reason::NoQuorum)
            {
                continue;
            }
            if report.impacts.iter().all(|known| known.impact.subject != found.impact.subject) {
                report.impacts.push(found);
            }
        }

        if !report.impacts.is_empty() && report.fixes.is_empty() {
            self.analyzer.add_fixes(state, &mut matrix)?;
            report.fixes = matrix.fixes.into_iter().filter(Fix::is_improvement).collect();
        }
        Ok(())
    }

    /// If replicas move or the minimum ISR changes, the result depends on where the nodes are, so
    /// any doubt about that makes it inconclusive.
    fn compare(&mut self, before: &ToleranceMatrix, after: &ToleranceMatrix, moves_replicas: bool) {
        self.report.survives_afterwards = Some(after.survived_failures());
        let findings = &mut *self.findings;
        let mut subjects = before.subjects.iter().zip(&after.subjects);
        let needs_placement = moves_replicas
            || subjects.any(|(old, new)| old.min_insync_replicas < new.min_insync_replicas);
        let mut reasons = after.inconclusive_reasons.clone();
        reasons.retain(|reason| !findings.inconclusive.contains(reason));
        let doubts =
            if needs_placement { &mut findings.inconclusive } else { &mut findings.remarks };
        add_new(doubts, &reasons);
        for lost in after.tolerance_lost_since(before) {
            if lost.is_worst_case {
                doubts.push(lost.description);
            } else {
                self.report.lost_tolerance.push(lost);
            }
        }
    }

    fn note_assumptions(&mut self, matrix: &ToleranceMatrix) {
        let notes = &mut self.findings.notes;
        add_new(notes, &matrix.assumptions);
        add_new(notes, &matrix.placement_assumptions());
        notes.extend(matrix.not_simulated.iter().map(|text| format!("not simulated: {text}")));
        add_new(&mut self.findings.remarks, &matrix.warnings);
    }
}
