//! Proposes the smallest change that removes each single point of failure. No fix reduces
//! durability below two copies or enables unclean leader election.

use std::sync::Arc;

use cluster::{Broker, Cluster, MIN_IN_SYNC, Topic, shell};
use import::join_names;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use scenario::cluster_section::add_voters;
use zookeeper::quorum::majority_of;

use super::placement::Placer;
use crate::matrix::{Fix, MatrixRow, Move, SubjectKind, ToleranceMatrix, Unit};
use crate::source::SourceCluster;

/// The name of a zone that the cluster does not have yet.
const NEW_ZONE: &str = "a-third-zone";

/// Returns the fixes, most urgent first, and the cluster with all of them applied. The fixes are
/// not yet verified.
pub fn propose(
    source: &SourceCluster,
    topics: &[Topic],
    assumed: &[String],
    tolerance: &ToleranceMatrix,
) -> (SourceCluster, Vec<Fix>) {
    let mut fixed = source.clone();
    let cluster = &mut fixed.cluster;
    cluster.topics.extend(
        topics.iter().filter(|topic| assumed.iter().any(|name| topic.name == *name)).cloned(),
    );

    let mut fixes: Vec<Fix> = recover(cluster, tolerance).into_iter().collect();
    fixes.extend(fix_quorum(cluster, tolerance));
    let mut placer = Placer::new(&fixed);
    for row in
        tolerance.rows.iter().filter(|row| tolerance.is_weak(row) && !tolerance.is_unknown(row))
    {
        fixes.extend(placer.fix(&mut fixed.cluster, row, tolerance));
    }
    (fixed, fixes)
}

fn names_of<'s>(
    tolerance: &ToleranceMatrix,
    rows: impl Iterator<Item = &'s MatrixRow>,
) -> Vec<Arc<str>> {
    rows.flat_map(|row| &row.subjects)
        .map(|index| tolerance.subjects[*index].name.clone())
        .collect()
}

/// Brings back the nodes that are down, and puts lagging replicas back in sync.
fn recover(cluster: &mut Cluster, tolerance: &ToleranceMatrix) -> Option<Fix> {
    let mut subjects: Vec<Arc<str>> = Vec::new();
    for topic in &cluster.topics {
        let Some(states) = cluster.state.partitions.get(topic.name.as_str()) else { continue };
        if states.iter().any(|(number, state)| state.isr.len() < topic.assignment[number].len()) {
            subjects.push(Arc::from(&*topic.name));
        }
    }

    let down: Vec<&String> = cluster.state.down.iter().collect();
    let change = match (&down[..], &subjects[..]) {
        ([], []) => return None,
        ([], _) => "let the lagging replicas catch up".to_owned(),
        _ => format!("bring {} back online", join_names(&down)),
    };
    if !down.is_empty() {
        subjects = names_of(tolerance, tolerance.rows.iter());
    }

    cluster.state.down.clear();
    cluster.state.partitions.clear();
    Some(Fix::new(change, subjects))
}

/// Moves as few voters as possible out of a zone. If that does not help, replaces the quorum with
/// three new voters.
fn fix_quorum(cluster: &mut Cluster, tolerance: &ToleranceMatrix) -> Option<Fix> {
    let voters: Vec<String> = cluster.voters().into_iter().map(Into::into).collect();
    let may_fail = voters.len().checked_sub(majority_of(voters.len()))?;

    let mut zones: Vec<(String, Vec<String>)> = Vec::new();
    for (zone, nodes) in cluster.nodes_by_zone() {
        zones.push((
            zone.to_owned(),
            voters.iter().filter(|voter| nodes.contains(&voter.as_str())).cloned().collect(),
        ));
    }
    // One of two zones always has at least half of the voters.
    if zones.len() == 2 {
        zones.push((NEW_ZONE.to_owned(), Vec::new()));
    }
    let has_zones = zones.len() > 2;

    // The types of single failure that lose the quorum. With a single zone, no placement of the
    // voters survives its loss, so that type is left out.
    let mut fatal = Vec::new();
    for (_, column) in tolerance.single_columns() {
        let loses_quorum = column
            .losses
            .iter()
            .any(|loss| loss.nodes.iter().filter(|node| voters.contains(node)).count() > may_fail);
        if loses_quorum && (has_zones || !column.class.is_one(Unit::Zone)) {
            fatal.push(column);
        }
    }
    // More voters do not help a cluster with a single broker.
    if fatal.is_empty() || cluster.brokers.len() < 2 {
        return None;
    }

    let subjects = names_of(tolerance, tolerance.rows.iter());
    let is_combined = cluster.brokers.iter().any(Broker::is_controller);
    if !is_combined && fatal.iter().all(|column| column.class.is_one(Unit::Zone)) {
        let moves = spread_voters(cluster, zones.clone(), may_fail);
        // There may be no useful move, as with four voters in three zones.
        if !moves.is_empty() {
            return Some(Fix::new(format!("move {}", join_names(&moves)), subjects));
        }
    }

    add_voters(cluster, 3);
    if has_zones {
        let added: Vec<String> = cluster.voters().into_iter().map(Into::into).collect();
        cluster.zones.extend(added.into_iter().zip(zones.into_iter().map(|(zone, _)| zone)));
    }
    let noun = if cluster.is_kraft() { "dedicated controllers" } else { "ZooKeeper servers" };
    let place = if has_zones { "in three zones" } else { "on separate machines" };
    Some(Fix::new(format!("run three {noun} {place}"), subjects))
}

/// Moves voters from the fullest zone to the emptiest, and returns a description of each move.
fn spread_voters(
    cluster: &mut Cluster,
    mut zones: Vec<(String, Vec<String>)>,
    may_fail: usize,
) -> Vec<String> {
    let mut moves = Vec::new();
    loop {
        zones.sort_by_key(|(_, there)| there.len());
        let [(to, emptiest), .., (_, fullest)] = &mut zones[..] else { return moves };
        if fullest.len() <= may_fail || fullest.len() <= emptiest.len() + 1 {
            return moves;
        }

        let voter = fullest.pop().expect("the fullest zone has a voter");
        moves.push(if to == NEW_ZONE {
            format!("{voter} to a third zone")
        } else {
            format!("{voter} to zone {to}")
        });
        cluster.zones.insert(voter.clone(), to.clone());
        emptiest.push(voter);
    }
}

impl Placer {
    /// Proposes one fix for all topics in a row, which share their replication settings.
    fn fix(
        &mut self,
        cluster: &mut Cluster,
        row: &MatrixRow,
        tolerance: &ToleranceMatrix,
    ) -> Option<Fix> {
        let first = &tolerance.subjects[row.subjects[0]];
        if first.kind == SubjectKind::Metadata {
            return None;
        }

        let subjects = names_of(tolerance, std::iter::once(row));
        let factor = first.replication_factor;
        // With two replicas, a lower minimum would acknowledge records that have only one copy.
        let lowers_minimum = factor > 2 && first.min_insync_replicas >= factor;
        let needed = if lowers_minimum { factor - 1 } else { first.min_insync_replicas };
        let wanted = self.factor_for(factor, needed);

        let mut fix = Fix::new(String::new(), subjects.clone());
        let mut changes = Vec::new();
        if lowers_minimum {
            changes.push(format!("lower {MIN_IN_SYNC} to {needed}"));
        }

        for index in 0..cluster.topics.len() {
            let topic = &mut cluster.topics[index];
            if !subjects.iter().any(|name| **name == *topic.name) {
                continue;
            }
            let name = topic.name.clone();
            if lowers_minimum {
                topic.config.insert(MIN_IN_SYNC.to_owned(), needed.to_string());
            }
            if lowers_minimum && !first.is_made_up() {
                fix.commands.push(format!(
                    "kafka-configs.sh --bootstrap-server \"$BOOTSTRAP\" --alter --topic {} \
                     --add-config {MIN_IN_SYNC}={needed}",
                    shell::quote(&name)
                ));
            }

            if topic.assignment.is_empty() {
                topic.replication_factor = wanted.unwrap_or(factor) as i16;
            }
            let sizes = topic.sizes.clone();
            for (partition, old) in topic.assignment.clone() {
                let size = sizes.get(&partition).copied().unwrap_or_default();
                let Some(replicas) = self.place(&old, needed, size).filter(|new| *new != old)
                else {
                    continue;
                };
                let copies = replicas.iter().filter(|id| !old.contains(id)).count();
                fix.moves.push(Move {
                    topic: name.to_string(),
                    partition,
                    replicas: replicas.clone(),
                    copies,
                });
                cluster.reassign(index, partition, replicas);
            }
        }

        let spread = if self.has_zones { "zones" } else { "machines" };
        match wanted {
            Some(wanted) if wanted > factor => {
                let key = factor_key(&first.name, first.is_assumed);
                let nodes = if key == DEFAULT_FACTOR && !cluster.controllers.is_empty() {
                    " on brokers and controllers"
                } else {
                    ""
                };
                changes.push(format!("raise {key} to {wanted}{nodes}"));
            }
            Some(_) if !fix.moves.is_empty() => {
                changes.push(format!("spread the replicas across {spread}"))
            }
            _ => {}
        }

        fix.change = format!("{}: {}", tolerance.title(row), join_names(&changes));
        if first.is_assumed && wanted > Some(factor) {
            let existing = match first.kind {
                SubjectKind::Topic => "existing topics",
                _ => &first.name,
            };
            fix.change += &format!(
                ". The setting applies only when a topic is created, so a running cluster also \
                 needs a reassignment of {existing}. To generate it, run `--fix` on a \
                 snapshot of the cluster"
            );
        }
        if changes.is_empty() { None } else { Some(fix) }
    }
}

const DEFAULT_FACTOR: &str = "default.replication.factor";

/// The setting that controls the replication factor. For a topic that does not exist yet, this is a
/// broker setting.
fn factor_key(topic: &str, is_assumed: bool) -> &'static str {
    match topic {
        _ if !is_assumed => "the replication factor",
        CONSUMER_OFFSETS => "offsets.topic.replication.factor",
        TRANSACTION_STATE => "transaction.state.log.replication.factor",
        _ => DEFAULT_FACTOR,
    }
}
