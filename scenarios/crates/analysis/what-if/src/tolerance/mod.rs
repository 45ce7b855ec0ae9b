//! Fault-tolerance analysis: computes the impact of many failures on every partition, while
//! simulating only a few representative failures.
//!
//! ```text
//! failures × partitions ─► kinds ─► one reduced run per failure kind ─► outcomes by kind
//! failures × partitions × outcomes by kind ─► ToleranceMatrix
//! ```

mod capacity;
mod cell_runs;
mod excerpt;
mod fixes;
mod kinds;
mod losses;
mod placement;
mod reduced;
mod scale_model;
mod tally;
#[cfg(test)]
mod tests;

use std::path::Path;

use cluster::{Cluster, Fact, MIN_IN_SYNC, PartitionState, Scope, Topic, UNCLEAN_ELECTION};
use explore::parallel::in_parallel;
use kafka_wire::id::TopicPartition;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::run::Verdict;
use scenario::ScenarioNames;
use scenario::client::Acks;
use scenario::selector::{Role, Selector, matches_pattern};

use super::QuestionRunner;
use super::answer::{assumptions, describe_cluster, file_errors};
use super::experiment::{choose_topics, is_state_reproducible};
use super::question::{COPYING_TIME, FailureMode, Question, acks_name};
use super::source::SourceCluster;
use crate::capacity::{CapacityInputs, LoadModel};
use crate::error::WhatIfError;
use crate::matrix::Fix;
use crate::matrix::{Column, MatrixNode, MatrixSubject, SubjectKind, ToleranceMatrix, Unit};
use kinds::{LossKind, NodeKinds, PartitionKind, Partitions};
use losses::{Loss, LossSet, Units};
use reduced::{ChosenNodes, Outcomes, PartitionOutcome, ReducedRun};
use tally::ImpactTally;

pub use placement::{drain_brokers, fill_brokers};
pub use scale_model::{ScaleModel, StandIn};

/// A cluster with more partitions is simulated in full only on request.
pub(super) const FULL_PARTITIONS_MAX: i32 = 200;
/// The maximum number of partition kinds in one run. The rest go into additional runs.
const KINDS_PER_RUN_MAX: usize = 60;

/// A callback that receives the number of finished runs and the total.
pub type OnRunsFinished<'a> = &'a (dyn Fn(usize, usize) + Sync);

/// The scope of a fault-tolerance analysis, in addition to its [`Question`].
#[derive(Clone, Debug, Default)]
pub struct ToleranceOptions {
    /// The failures to test, as phrases (`any zone`) or selectors. If empty, the question's
    /// failures are tested, or else all failures.
    pub losses: Vec<String>,
    /// Topic names or patterns. If empty, all topics and admin commands are analysed.
    pub topics: Vec<String>,
    /// The maximum tolerated outage. A longer outage counts as not surviving the failure.
    pub longest_outage: Option<Duration>,
    pub capacity: CapacityInputs,
}

/// Analyses the fault tolerance of a cluster and of changes to it, caching simulation results.
pub struct ToleranceAnalyzer<'a> {
    question: &'a Question,
    options: &'a ToleranceOptions,
    on_progress: OnRunsFinished<'a>,
    /// The nodes for which the cached outcomes are valid.
    nodes: Option<NodeKinds>,
    outcomes: SortedMap<LossKind, KnownOutcomes>,
    /// The runs behind the outcomes of the last analysis.
    measured: Vec<MeasuredRun>,
    runs: usize,
}

/// The cached results for one kind of failure.
#[derive(Default)]
struct KnownOutcomes {
    partitions: SortedMap<PartitionKind, PartitionOutcome>,
    metadata: Option<PartitionOutcome>,
    inconclusive_reasons: SortedSet<String>,
    not_simulated: SortedSet<String>,
}

/// A run that measures the outcome of a failure for some kinds of partitions.
struct MeasurementJob<'a> {
    loss: &'a LossKind,
    kinds: Vec<PartitionKind>,
    seed: u64,
    loses_leaders: bool,
}

/// The inputs and the results of a finished [`MeasurementJob`].
struct MeasuredRun {
    loss: LossKind,
    kinds: Vec<PartitionKind>,
    seed: u64,
    chosen: ChosenNodes,
    outcomes: Outcomes,
}

pub(super) fn partition_count(cluster: &Cluster) -> i32 {
    cluster.user_topics().map(|topic| topic.partitions).sum()
}

/// Whether a question needs a fault-tolerance analysis instead of a full simulation. That is the
/// case if it does not name specific nodes, the cluster is large, or no scenario can reproduce the
/// cluster's state.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn needs_tolerance(question: &Question, source: &SourceCluster) -> Result<bool, WhatIfError> {
    let [text] = &question.lose[..] else { return Ok(question.lose.is_empty()) };
    let cluster = &source.cluster;
    let is_large = question.topic.is_none() && partition_count(cluster) > FULL_PARTITIONS_MAX;
    let is_choice = text.trim_start().starts_with("any") && question.how != FailureMode::Restart;
    Ok((is_choice || is_large || !is_state_reproducible(cluster))
        && loss_sets(text, question, source)?.is_some())
}

/// The failures that `text` describes. Returns `None` if they can only be resolved at run time.
fn loss_sets(
    text: &str,
    question: &Question,
    source: &SourceCluster,
) -> Result<Option<Vec<LossSet>>, WhatIfError> {
    if let Some(sets) = Units::new(source, question).parse(text)? {
        return Ok(Some(sets));
    }

    let runner = QuestionRunner { source, directory: Path::new(""), name: "choice" };
    let (names, selectors) =
        runner.selectors(&Question { lose: vec![text.to_owned()], ..question.clone() })?;
    sets_of_selector(text, &selectors[0], &names, question, source)
}

/// Like [`loss_sets`], for a parsed selector. `text` is its name in the result.
fn sets_of_selector(
    text: &str,
    selector: &Selector,
    names: &ScenarioNames,
    question: &Question,
    source: &SourceCluster,
) -> Result<Option<Vec<LossSet>>, WhatIfError> {
    let units = Units::new(source, question);
    let (count, unit, candidates): (u64, Unit, Vec<Loss>) = match selector {
        Selector::Any { count, selector, .. } => {
            let Some(nodes) = nodes_now(selector, names, &source.cluster) else { return Ok(None) };
            (*count, Unit::Node, nodes.iter().map(|node| units.loss_of_node(node)).collect())
        }
        Selector::AnyHosts { count, pattern } => {
            let hosts = names.hosts(pattern);
            let of_hosts = hosts
                .iter()
                .map(|name| units.loss(name, &names.on_hosts(std::slice::from_ref(name))));
            (*count, losses::unit_of_host(pattern), of_hosts.collect())
        }
        selector => {
            let Some(nodes) = nodes_now(selector, names, &source.cluster) else { return Ok(None) };
            if question.how != FailureMode::Restart || nodes.len() <= 1 {
                return Ok(Some(units.named(text.trim(), selector, &nodes)));
            }
            // A rolling restart stops one node at a time.
            (1, Unit::Node, nodes.iter().map(|node| units.loss_of_node(node)).collect())
        }
    };

    let mut set =
        units.choose(count as usize, unit, &candidates).ok_or_else(|| losses::too_many(text))?;
    // Keep the selector in the description, because it may cover only some nodes.
    let text = text.trim();
    set.class.all =
        if text.starts_with("any") { text.to_owned() } else { format!("any 1 of {text}") };
    Ok(Some(vec![set]))
}

fn replicas_of(partition: &TopicPartition, cluster: &Cluster) -> Option<Vec<i32>> {
    let topic = cluster.topics.iter().find(|topic| *topic.name == *partition.topic)?;
    topic.assignment.get(&partition.partition).cloned()
}

/// A partition without a recorded state is fully in sync and has its preferred leader.
fn state_of(partition: &TopicPartition, cluster: &Cluster) -> Option<PartitionState> {
    let replicas = replicas_of(partition, cluster)?;
    if let Some(states) = cluster.state.partitions.get(&*partition.topic)
        && let Some(state) = states.get(&partition.partition)
    {
        return Some(state.clone());
    }
    Some(PartitionState { leader: replicas.first().copied(), isr: replicas })
}

/// Resolves a selector against the state in the input files. Returns `None` if the files lack the
/// information.
fn nodes_now(selector: &Selector, names: &ScenarioNames, cluster: &Cluster) -> Option<Vec<String>> {
    let ids: Vec<i32> = match selector {
        Selector::Union(parts) => {
            let mut nodes = Vec::new();
            for part in parts {
                nodes.extend(nodes_now(part, names, cluster)?);
            }
            return Some(nodes);
        }
        Selector::Role { role: Role::Controller, seen_by: None } => {
            return Some(vec![cluster.state.active_controller.clone()?]);
        }
        Selector::Role { role: Role::PartitionLeader(partition), seen_by: None } => {
            vec![state_of(partition, cluster)?.leader?]
        }
        Selector::Role { role: Role::Isr(partition), seen_by: None } => {
            state_of(partition, cluster)?.isr
        }
        Selector::Replicas { partition } => replicas_of(partition, cluster)?,
        _ => return names.static_nodes(selector),
    };

    Some(
        cluster
            .brokers
            .iter()
            .filter(|broker| broker.id().is_some_and(|id| ids.contains(&id)))
            .map(|broker| broker.name.clone())
            .collect(),
    )
}

impl<'a> ToleranceAnalyzer<'a> {
    pub fn new(
        question: &'a Question,
        options: &'a ToleranceOptions,
        on_progress: OnRunsFinished<'a>,
    ) -> Self {
        let (outcomes, measured) = (SortedMap::new(), Vec::new());
        Self { question, options, on_progress, nodes: None, outcomes, measured, runs: 0 }
    }

    /// Analyses the failures given by the options, or else by the question.
    ///
    /// # Errors
    /// The question is invalid for this cluster.
    pub fn tolerance(&mut self, source: &SourceCluster) -> Result<ToleranceMatrix, WhatIfError> {
        let sets = self.losses(source)?;
        let inputs = &self.options.capacity;
        // Report an invalid input before the simulations.
        LoadModel::new(&source.cluster, inputs, &[])?;
        let mut matrix = self.tolerance_of(source, sets)?;
        let is_explicit = !self.options.losses.is_empty() || !self.question.lose.is_empty();
        capacity::add_capacity(&mut matrix, source, inputs, is_explicit)?;
        Ok(matrix)
    }

    /// Analyses the failure of each broker, disk, voter, machine and zone by itself.
    ///
    /// # Errors
    /// As for [`ToleranceAnalyzer::tolerance`].
    pub fn single_failures(
        &mut self,
        source: &SourceCluster,
    ) -> Result<ToleranceMatrix, WhatIfError> {
        let mut sets = Units::new(source, self.question).all();
        sets.retain(|set| set.class.size == 1);
        self.tolerance_of(source, sets)
    }

    /// Analyses the failure of each of the named nodes by itself, in the given mode.
    ///
    /// # Errors
    /// As for [`ToleranceAnalyzer::tolerance`].
    pub fn one_at_a_time(
        &mut self,
        source: &SourceCluster,
        nodes: &[String],
        how: FailureMode,
    ) -> Result<ToleranceMatrix, WhatIfError> {
        let units = Units::new(source, self.question);
        let losses: Vec<Loss> = nodes
            .iter()
            .map(|node| Loss { how, ..units.loss_of_node(node) })
            .filter(|loss| !loss.nodes.is_empty())
            .collect();
        self.tolerance_of(source, units.choose(1, Unit::Node, &losses).into_iter().collect())
    }

    /// Scales the cluster down. `tolerance` is an analysis of `source`, and `subject` is a node
    /// that the scenarios will treat differently from the others.
    ///
    /// # Errors
    /// As for [`ToleranceAnalyzer::tolerance`].
    pub fn scale_model(
        &self,
        source: &SourceCluster,
        tolerance: &ToleranceMatrix,
        subject: Option<&str>,
    ) -> Result<ScaleModel, WhatIfError> {
        let (topics, _) = self.topics(&source.cluster)?;
        Ok(ScaleModel::new(&source.cluster, &topics, tolerance, subject))
    }

    /// Analyses one failure for each of the given sets of nodes.
    pub(crate) fn tolerance_nodes(
        &mut self,
        source: &SourceCluster,
        choices: &[Vec<String>],
    ) -> Result<ToleranceMatrix, WhatIfError> {
        let names = ScenarioNames::of_cluster(&source.cluster);
        let mut sets = Vec::new();
        for nodes in choices {
            let selector = Selector::nodes(nodes);
            let found =
                sets_of_selector(&nodes.join(", "), &selector, &names, self.question, source)?;
            sets.extend(found.expect("node names resolve without a run"));
        }
        self.tolerance_of(source, sets)
    }

    fn losses(&self, source: &SourceCluster) -> Result<Vec<LossSet>, WhatIfError> {
        let texts =
            if self.options.losses.is_empty() { &self.question.lose } else { &self.options.losses };
        if texts.is_empty() {
            return Ok(Units::new(source, self.question).all());
        }
        let mut sets = Vec::new();
        for text in texts {
            sets.extend(
                loss_sets(text, self.question, source)?
                    .ok_or_else(|| WhatIfError::DynamicSelector { selector: text.clone() })?,
            );
        }
        Ok(sets)
    }

    /// Returns the requested topics followed by the internal topics, and the names of the topics
    /// that are assumed rather than imported.
    fn topics(&self, cluster: &Cluster) -> Result<(Vec<Topic>, Vec<String>), WhatIfError> {
        let mut chosen = choose_topics(self.question, cluster)?;
        for name in [CONSUMER_OFFSETS, TRANSACTION_STATE] {
            if let Some(topic) = cluster.topics.iter().find(|topic| topic.name == name) {
                chosen.push((topic.clone(), false));
            } else if let Some(topic) = cluster.internal_topic_by_settings(name) {
                chosen.push((topic, true));
            }
        }

        let patterns = &self.options.topics;
        let unused = patterns
            .iter()
            .find(|pattern| chosen.iter().all(|(topic, _)| !matches_pattern(pattern, &topic.name)));
        if let Some(pattern) = unused {
            return Err(WhatIfError::UnknownTopic {
                pattern: pattern.clone(),
                topics: chosen.iter().map(|(topic, _)| topic.name.to_string()).collect(),
            });
        }

        chosen.retain(|(topic, _)| {
            patterns.is_empty()
                || patterns.iter().any(|pattern| matches_pattern(pattern, &topic.name))
        });
        let assumed = chosen
            .iter()
            .filter(|(_, is_added)| *is_added)
            .map(|(topic, _)| topic.name.to_string())
            .collect();
        Ok((chosen.into_iter().map(|(topic, _)| topic).collect(), assumed))
    }

    fn tolerance_of(
        &mut self,
        source: &SourceCluster,
        mut sets: Vec<LossSet>,
    ) -> Result<ToleranceMatrix, WhatIfError> {
        let cluster = &source.cluster;
        if cluster.is_migrating() {
            return Err(WhatIfError::MigrationInProgress);
        }

        let (topics, assumed) = self.topics(cluster)?;
        let nodes = NodeKinds::new(cluster);
        if self.nodes.as_ref() != Some(&nodes) {
            self.nodes = Some(nodes.clone());
            self.outcomes.clear();
            self.measured.clear();
        }

        // Find the kinds of partitions that each kind of failure meets, and simulate them.
        sets.insert(0, Units::new(source, self.question).nothing());
        let mut partitions = Partitions::new(cluster, &topics, &nodes);
        let width = width(&topics);
        let mut needed: SortedMap<LossKind, SortedSet<usize>> = SortedMap::new();
        for loss in sets.iter().flat_map(|set| &set.losses) {
            let kinds = needed.entry(nodes.kind_of_loss(loss, width)).or_default();
            kinds.extend(partitions.kinds_in(loss));
        }
        self.simulate(source, &nodes, &needed, &partitions.kinds)?;

        let mut tally = ImpactTally::new(cluster, &topics, &assumed, self.options);
        let mut columns = Vec::new();

        let (mut inconclusive_reasons, has_unknown_setting) =
            self.unknowns(cluster, &topics, &sets);
        let mut not_simulated: SortedSet<_> =
            source.approximations().map(ToString::to_string).collect();
        let mut seen = SortedSet::new();

        // Scale up: every real partition gets the outcome of its kind.
        for set in sets {
            tally.begin_column();
            let mut results = Vec::new();
            for loss in &set.losses {
                let kind = nodes.kind_of_loss(loss, width);
                let cached = &self.outcomes[&kind];
                let mut by_kind = vec![None; partitions.kinds.len()];
                for &id in needed[&kind].iter() {
                    by_kind[id] = Some(cached.partitions[&partitions.kinds[id]]);
                }
                let outcome = |id: usize| by_kind[id].expect("every needed kind was simulated");
                partitions.visit(
                    loss,
                    |id| outcome(id).has_impact(),
                    |topic, number, id| tally.add(topic, number, outcome(id)),
                );
                results.push(tally.end_loss(
                    loss,
                    &nodes,
                    cached.metadata.expect("every run measures the metadata outcome"),
                ));

                // Equivalent failures share their runs, so report each run's doubts once.
                if seen.insert(kind) {
                    if let Some(reason) = cached.inconclusive_reasons.first() {
                        inconclusive_reasons.push(format!(
                            "the result for losing {} is uncertain. In a scaled-down simulation \
                             with placeholder topics and clients: {reason}",
                            loss.name
                        ));
                    }
                    not_simulated.extend(cached.not_simulated.iter().cloned());
                }
            }
            columns.push(Column { class: set.class, losses: results });
        }

        let mut assumptions = assumptions(cluster);

        if has_unknown_timeouts(cluster) {
            assumptions.push("the outage lengths use the defaults for unknown timeouts".to_owned());
        }
        if columns.iter().any(|column| column.class.units.contains(&Unit::Machine)) {
            let text = "nodes run on separate machines unless the input files or `--host` specify \
                 otherwise";
            assumptions.push(text.to_owned());
        }
        let (mut subjects, rows) = tally.finish(&columns);
        for subject in &mut subjects {
            subject.is_placeholder = self.is_placeholder(subject, &topics, cluster);
        }
        if needed.keys().any(|kind| kind.how == FailureMode::Wipe) {
            not_simulated.insert(format!(
                "{COPYING_TIME}. Operations that must wait for re-replication count as unavailable"
            ));
        }

        Ok(ToleranceMatrix {
            cluster: describe_cluster(source),
            how: columns_how(self.question).to_owned(),
            acks: acks_name(self.question.acks).to_owned(),
            return_after_seconds: self
                .question
                .returns_after()
                .map(|after| after.as_millis() / 1_000),
            nodes: tolerance_nodes(cluster),
            subjects,
            columns,
            rows,
            capacity: Vec::new(),
            fixes: Vec::new(),
            warnings: self.warnings(cluster),
            not_simulated: not_simulated.into_iter().collect(),
            assumptions,
            has_unknown_timeouts: has_unknown_timeouts(cluster),
            result: Verdict::of(false, has_unknown_setting),
            inconclusive_reasons,
            runs: self.runs,
            seeds: self.question.seeds.clone().count(),
        })
    }

    /// Describes the unknowns that could change the result of these failures. Also returns whether
    /// a setting is among them.
    fn unknowns(
        &self,
        cluster: &Cluster,
        topics: &[Topic],
        sets: &[LossSet],
    ) -> (Vec<String>, bool) {
        let voters = cluster.voters();
        let is_voter = Vec::from_iter(cluster.nodes().map(|(name, _)| voters.contains(&name)));
        let mut lost = sets.iter().flat_map(|set| &set.losses).flat_map(|loss| &loss.nodes);
        let patterns = &self.options.topics;
        let scope = Scope {
            topics,
            is_about_all_topics: self.question.topic.is_none()
                && (patterns.is_empty() || patterns.iter().any(|pattern| pattern.contains('*'))),
            loses_voters: lost.any(|node| is_voter[*node]),
            loses_zones: sets.iter().any(|set| set.class.units.contains(&Unit::Zone)),
            loses_machines: sets.iter().any(|set| set.class.units.contains(&Unit::Machine)),
            // A producer's own timeouts limit an outage too.
            limits_outages: self.options.longest_outage.is_some()
                || cluster.clients.producer.contains_key("delivery.timeout.ms"),
        };
        let mut texts = Vec::new();
        let mut has_setting = false;
        for unknown in cluster.unknowns_for(&scope) {
            has_setting |= matches!(
                unknown.fact,
                Fact::Settings | Fact::Setting(_) | Fact::Topic(_) | Fact::Unmodelled(_)
            );
            let can_name_topic = unknown.fact == Fact::Topics && !self.options.losses.is_empty();
            let alternative = if can_name_topic { ", or test one `--topic`" } else { "" };
            texts.push(format!("{unknown}{alternative}"));
        }
        texts.dedup();
        (texts, has_setting)
    }

    /// Whether a subject's voters, replicas, minimum ISR or election policy only stand in for
    /// unknown ones.
    fn is_placeholder(&self, subject: &MatrixSubject, topics: &[Topic], cluster: &Cluster) -> bool {
        let (replicas, min_in_sync) = match subject.kind {
            SubjectKind::Metadata => return cluster.unknown(&Fact::Quorum).is_some(),
            SubjectKind::Topic => ("default.replication.factor", MIN_IN_SYNC),
            SubjectKind::Groups => ("offsets.topic.replication.factor", MIN_IN_SYNC),
            SubjectKind::Transactions => {
                ("transaction.state.log.replication.factor", "transaction.state.log.min.isr")
            }
        };
        let is_unknown = |key| {
            let mut nodes = cluster.brokers.iter();
            nodes.any(|node| {
                node.property(key).is_none() && cluster.setting(node, key).known().is_err()
            })
        };
        let topic = topics.iter().find(|topic| topic.name == *subject.name);
        let inherits = |key| topic.is_none_or(|topic| !topic.config.contains_key(key));
        let has_chosen_replicas = subject.kind == SubjectKind::Topic
            && self.question.topic.as_ref().is_some_and(|it| it.replication_factor.is_some());
        // An assumed internal topic has a config of its own, which comes from the brokers.
        let is_derived = subject.is_assumed && subject.kind == SubjectKind::Transactions;

        subject.is_assumed && !has_chosen_replicas && is_unknown(replicas)
            || subject.replication_factor > 1
                && ((is_derived || inherits(MIN_IN_SYNC)) && is_unknown(min_in_sync)
                    || inherits(UNCLEAN_ELECTION)
                        && cluster.unknown(&Fact::Setting(UNCLEAN_ELECTION.to_owned())).is_some())
    }

    /// Simulates, in parallel, the needed cases that are not cached yet.
    fn simulate(
        &mut self,
        source: &SourceCluster,
        nodes: &NodeKinds,
        needed: &SortedMap<LossKind, SortedSet<usize>>,
        kinds: &[PartitionKind],
    ) -> Result<(), WhatIfError> {
        let mut jobs = Vec::new();
        for (loss, ids) in needed {
            let cached = self.outcomes.entry(loss.clone()).or_default();
            let missing = ids
                .iter()
                .map(|id| &kinds[*id])
                .filter(|kind| !cached.partitions.contains_key(*kind));
            let mut batches = batches(missing.collect());
            // The metadata outcome needs a run even if no partition does.
            if batches.is_empty() && cached.metadata.is_none() {
                batches.push(Vec::new());
            }

            // Without a failure, the outcome does not depend on the seed.
            let is_loss = loss.nodes.iter().any(|counts| counts.lost > 0);
            let seeds =
                self.question.seeds.clone().enumerate().take(if is_loss { usize::MAX } else { 1 });
            for (number, seed) in seeds {
                // Every other seed has the leaders among the failed nodes.
                let loses_leaders = number.is_multiple_of(2);
                for batch in &batches {
                    jobs.push(MeasurementJob { loss, kinds: batch.clone(), seed, loses_leaders });
                }
            }
        }

        let question = self.question;
        let results = in_parallel(&jobs, self.on_progress, |job| -> Result<_, WhatIfError> {
            let MeasurementJob { loss, ref kinds, seed, loses_leaders } = *job;
            let (real_name, is_illustration) = (None, false);
            let run =
                ReducedRun { source, question, nodes, loss, kinds, real_name, is_illustration };
            let chosen = run.choose_nodes(seed, loses_leaders)?;
            let (outcomes, _) = run.measure(&chosen, seed)?;
            Ok(MeasuredRun { loss: loss.clone(), kinds: kinds.clone(), seed, chosen, outcomes })
        });

        self.runs += jobs.len();
        for result in results {
            let run = result?;
            self.outcomes.get_mut(&run.loss).expect("the entry was added above").add(&run);
            self.measured.push(run);
        }
        Ok(())
    }

    fn warnings(&self, cluster: &Cluster) -> Vec<String> {
        let mut warnings: Vec<String> = file_errors(cluster).into_iter().collect();
        let weaknesses = cluster.findings.iter().filter(|finding| {
            matches!(
                finding.rule,
                FindingCode::DegradedCluster
                    | FindingCode::UncleanElection
                    | FindingCode::OneBootstrapServer
            )
        });
        warnings.extend(weaknesses.map(|finding| finding.message.clone()));
        if self.question.acks != Acks::All && self.question.followers_behind.is_none() {
            let text = "without acks=all, records not yet replicated are lost when a leader \
                 fails; use `--behind 5s` to simulate this";
            warnings.push(text.to_owned());
        }
        warnings
    }

    /// Proposes fixes for the weaknesses in `tolerance`, simulates them, and adds them to it.
    ///
    /// # Errors
    /// As for [`ToleranceAnalyzer::tolerance`].
    pub fn add_fixes(
        &mut self,
        source: &SourceCluster,
        tolerance: &mut ToleranceMatrix,
    ) -> Result<(), WhatIfError> {
        let (topics, assumed) = self.topics(&source.cluster)?;
        let (fixed, mut fixes) = fixes::propose(source, &topics, &assumed, tolerance);
        if fixes.is_empty() {
            return Ok(());
        }

        // The cluster with the fixes applied already contains the assumed topic.
        let question = Question { topic: None, ..self.question.clone() };
        let options = ToleranceOptions {
            topics: topics.into_iter().map(|topic| topic.name.to_string()).collect(),
            ..self.options.clone()
        };
        let options = if self.question.topic.is_some() { &options } else { self.options };
        let outcomes = std::mem::take(&mut self.outcomes);
        let mut again = ToleranceAnalyzer {
            outcomes,
            nodes: self.nodes.take(),
            ..ToleranceAnalyzer::new(&question, options, self.on_progress)
        };
        let mut sets = again.losses(&fixed)?;
        sets.retain(|set| set.class.size == 1);
        let after = again.tolerance_of(&fixed, sets)?;

        for fix in &mut fixes {
            fix.before = tolerance.effect_in_single_losses(&fix.subjects);
            fix.after = after.effect_in_single_losses(&fix.subjects);
            if fix.after == fix.before {
                fix.after = Fix::NO_IMPROVEMENT.to_owned();
            }
        }
        tolerance.runs += after.runs;
        tolerance.fixes = fixes;
        Ok(())
    }
}

impl KnownOutcomes {
    fn add(&mut self, MeasuredRun { kinds, outcomes: run, .. }: &MeasuredRun) {
        assert_eq!(kinds.len(), run.partitions.len(), "a run has one outcome per partition kind");
        for (kind, &outcome) in kinds.iter().zip(&run.partitions) {
            let cached = self.partitions.entry(kind.clone()).or_insert(outcome);
            *cached = cached.worse(outcome);
        }
        self.metadata = Some(self.metadata.unwrap_or(run.metadata).worse(run.metadata));
        self.inconclusive_reasons.extend(run.inconclusive_reasons.iter().cloned());
        self.not_simulated.extend(run.not_simulated.iter().cloned());
    }
}

fn columns_how(question: &Question) -> &'static str {
    if question.how == FailureMode::Restart {
        "stopped for a restart"
    } else {
        question.how.participle()
    }
}

/// The largest replication factor, but at least 3, so that cached runs can be reused to verify a
/// fix.
fn width(topics: &[Topic]) -> usize {
    topics.iter().map(|topic| topic.replication_factor as usize).max().unwrap_or_default().max(3)
}

/// A run can have only one configuration of each internal topic.
fn can_share_run(kind: &PartitionKind, other: &PartitionKind) -> bool {
    kind.topic.subject == SubjectKind::Topic
        || other.topic.subject != kind.topic.subject
        || (other.topic == kind.topic && other.replicas.len() == kind.replicas.len())
}

/// Distributes partition kinds across runs.
fn batches(kinds: SortedSet<&PartitionKind>) -> Vec<Vec<PartitionKind>> {
    let mut batches: Vec<Vec<PartitionKind>> = Vec::new();
    for kind in kinds {
        let suitable = batches.iter_mut().find(|batch| {
            batch.len() < KINDS_PER_RUN_MAX && batch.iter().all(|other| can_share_run(kind, other))
        });
        match suitable {
            Some(batch) => batch.push(kind.clone()),
            None => batches.push(vec![kind.clone()]),
        }
    }
    batches
}

fn tolerance_nodes(cluster: &Cluster) -> Vec<MatrixNode> {
    let zones = cluster.nodes_by_zone();
    let voters = cluster.voters();
    let mut nodes = Vec::new();
    for (name, _) in cluster.nodes() {
        let zone = zones.iter().find(|(_, members)| members.contains(&name));
        let pod = cluster.container_of(name).and_then(|container| container.pod);
        nodes.push(MatrixNode {
            name: name.to_owned(),
            is_broker: cluster.brokers.iter().any(|broker| broker.name == name),
            is_voter: voters.contains(&name),
            zone: zone.map(|(zone, _)| (*zone).to_owned()),
            is_down: cluster.state.down.contains(name),
            may_share_machine: pod.is_some_and(|pod| pod.may_share_machine),
        });
    }
    nodes
}

fn has_unknown_timeouts(cluster: &Cluster) -> bool {
    cluster.unknowns.iter().any(|unknown| match &unknown.fact {
        Fact::Settings => true,
        Fact::Setting(key) => {
            let is_time = [".ms", "Time", "Timeout", "Limit"].iter().any(|end| key.ends_with(end));
            is_time && cluster.may_affect_failures(key)
        }
        _ => false,
    })
}
