//! Operations that run during the faults: a rolling restart, an upgrade or a migration. Upgrades
//! and migrations follow their runbook, either to completion or to a random stage followed by a
//! rollback.

use cluster::Cluster;
use machine::Metric;
use machine::{Duration, Rng};
use scenario::build::{self, Gate, RollOrder, Step, millis, secs, time_of};
use scenario::condition::{Aggregation, Condition, NumericExpr};
use scenario::kafka_variant::KafkaVariant;
use scenario::roll::TOOLS;
use scenario::selector::Selector;

use super::{HEALED, stream};
use crate::runbook::{FINALIZE, FINISHED, Operation, Runbook, Safeguard, Stage};

/// For some seeds, chooses an operation for a generated cluster and the Kafka variant on which it
/// starts. An upgrade ends on `kafka_variant`.
pub(super) fn for_generated_cluster(
    kafka_variant: KafkaVariant,
    seed: u64,
) -> Option<(Operation, KafkaVariant)> {
    let rng = &mut stream(seed, "operation");
    let can_migrate = !kafka_variant.is_kraft && kafka_variant.version.has_kraft();
    let earlier: Vec<_> = KafkaVariant::all()
        .filter(|variant| variant.is_kraft == kafka_variant.is_kraft)
        .take_while(|variant| *variant != kafka_variant)
        .filter(|variant| variant.version.broker.has_topic_ids)
        .collect();

    // One seed in twelve upgrades, and one in eight migrates, where that is possible.
    match rng.below(24) {
        0 | 1 => Some((Operation::Upgrade(kafka_variant.version), *rng.choose(&earlier)?)),
        2..=4 if can_migrate => Some((Operation::Migrate, kafka_variant)),
        _ => None,
    }
}

/// The longest time that an operation and its rollback may take after the faults.
pub(super) fn time_limit(cluster: &Cluster) -> Duration {
    const TIME_PER_BROKER: Duration = Duration::from_secs(200);
    TIME_PER_BROKER.saturating_mul(cluster.brokers.len() as u64)
}

/// Builds the steps of an operation. The last step is [`FINISHED`], which comes after [`HEALED`]. A
/// rollback only starts after the faults, because healing them would restart the controllers that
/// the rollback removed.
pub(super) fn steps(
    operation: &Operation,
    cluster: &Cluster,
    formatted_broker: Option<&str>,
    rng: &mut Rng,
) -> Vec<Step> {
    let runbook = Runbook {
        operation,
        cluster,
        tool: TOOLS[0],
        has_pods: false,
        safeguards: &Safeguard::ALL,
    };
    let mut stages =
        if *operation == Operation::Restart { rolls(cluster, rng) } else { runbook.stages() };
    // Half of the runs abandon the operation at a random stage.
    if stages.len() > 1 && rng.random_ratio(1, 2) {
        stages.truncate(rng.between(1, stages.len() as u64 - 1) as usize);
    }

    let last = stages[stages.len() - 1].id.clone();
    let quiet_time = if *operation == Operation::Migrate { secs(30) } else { secs(1) };
    let quiet = build::nothing().after(quiet_time);
    stages.push(Stage::new("quiet", "", quiet).once(Condition::done(HEALED)));
    if last != FINALIZE {
        stages.extend(runbook.rollback_steps(&last, formatted_broker).into_iter().flatten());
    }

    // If a safeguard blocks forever because replicas are out of sync, the `recovery` invariant
    // reports those replicas. A leader may not know that its ISR is complete.
    let according_to_leaders = NumericExpr::NodeMetric {
        aggregation: Aggregation::Sum,
        metric: Metric::UnderReplicatedPartitions,
        seen_by: None,
    };
    let is_out_of_sync =
        NumericExpr::UnderReplicatedPartitions.exceeds(0).or(according_to_leaders.exceeds(0));
    let is_stuck = Condition::done("deadline").and(is_out_of_sync);
    let has_ended = Condition::done(&stages[stages.len() - 1].id).or(is_stuck);

    let deadline = build::nothing().id("deadline").at(time_of(HEALED) + time_limit(cluster));
    let mut steps = vec![build::nothing().id("begin").at(secs(6)), deadline.best_effort(true)];
    steps.extend(runbook.chain(Condition::done("begin"), &stages));
    steps.push(build::nothing().id(FINISHED).when(has_ended).best_effort(true));
    steps.extend(runbook.standing_steps());
    steps
}

/// A rolling restart of the brokers with a random tool. If it adds a setting, a second rolling
/// restart removes that setting.
fn rolls(cluster: &Cluster, rng: &mut Rng) -> Vec<Stage> {
    const SETTING: &str = "replica.fetch.max.bytes";
    let brokers = Selector::nodes(cluster.brokers.iter().map(|broker| &broker.name));
    let mut roll = build::roll_by(TOOLS[rng.below(TOOLS.len() as u64) as usize], brokers)
        .sleep(millis(rng.between(0, 3_000)))
        .interval(millis(rng.between(500, 2_000)))
        .wait_timeout(secs(rng.between(20, 60)))
        .ignore_errors(true)
        .new_address(rng.random_ratio(1, 3));
    if rng.random_ratio(1, 2) {
        let orders = [RollOrder::Listed, RollOrder::Reverse, RollOrder::ControllerLast];
        let gates = [Gate::Nothing, Gate::Port, Gate::Ready, Gate::Replicated, Gate::InSync];
        roll = roll
            .order(orders[rng.below(3) as usize])
            .gate(gates[rng.below(5) as usize])
            .wait_for(gates[rng.between(1, 4) as usize])
            .grace_period(millis(rng.between(100, 30_000)));
    }

    // Removing the setting again would not restore a value that the cluster has configured.
    let is_set = cluster.brokers.iter().any(|broker| broker.property(SETTING).is_some());
    if is_set || rng.random_ratio(2, 3) {
        return vec![Stage::new("roll", "", roll)];
    }
    vec![
        Stage::new("roll", "", roll.clone().kafka_config(SETTING, rng.between(1_000, 100_000))),
        Stage::new("roll-again", "", roll.remove_config(SETTING)),
    ]
}
