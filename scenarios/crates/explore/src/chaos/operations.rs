//! Operations that go on while the faults happen: a rolling restart, an upgrade or a migration.
//! The last two follow their runbook: to its end, or to some stage and back.

use cluster::Cluster;
use machine::{Duration, Rng};
use scenario::build::{self, Gate, RollOrder, Step, millis, secs, time_of};
use scenario::condition::{Condition, NumericExpr};
use scenario::platform::Platform;
use scenario::roll::TOOLS;
use scenario::selector::Selector;

use super::{HEALED, stream};
use crate::runbook::{FINALIZE, FINISHED, Operation, Runbook, Safeguard, Stage};

/// The operation of a generated cluster in some seeds, and the platform on which it begins. An
/// upgrade ends on `platform`.
pub(super) fn of_own_cluster(platform: Platform, seed: u64) -> Option<(Operation, Platform)> {
    let rng = &mut stream(seed, "operation");
    let can_migrate = !platform.is_kraft && platform.version.has_kraft();
    let earlier = Platform::all().filter(|it| it.is_kraft == platform.is_kraft);
    let earlier = earlier.take_while(|it| *it != platform);
    let earlier: Vec<_> = earlier.filter(|it| it.version.broker.has_topic_ids).collect();
    match rng.below(24) {
        0 | 1 => Some((Operation::Upgrade(platform.version), *rng.choose(&earlier)?)),
        2..=4 if can_migrate => Some((Operation::Migrate, platform)),
        _ => None,
    }
}

/// The longest time that an operation and its rollback may take after the faults.
pub(super) fn time_limit(cluster: &Cluster) -> Duration {
    Duration::from_secs(200).saturating_mul(cluster.brokers.len() as u64)
}

/// The last step is [`FINISHED`], after the step [`HEALED`]. A rollback begins after the faults,
/// because their ends would start the controllers that it has removed.
pub(super) fn steps(
    operation: &Operation,
    cluster: &Cluster,
    formatted_broker: Option<&str>,
    rng: &mut Rng,
) -> Vec<Step> {
    let runbook = Runbook { operation, cluster, tool: TOOLS[0], safeguards: &Safeguard::ALL };
    let mut stages =
        if *operation == Operation::Restart { rolls(cluster, rng) } else { runbook.stages() };
    if stages.len() > 1 && rng.random_ratio(1, 2) {
        stages.truncate(rng.between(1, stages.len() as u64 - 1) as usize);
    }
    let last = stages[stages.len() - 1].id.clone();
    let quiet_time = if *operation == Operation::Migrate { secs(30) } else { secs(1) };
    let quiet = build::nothing().after(quiet_time);
    stages.push(Stage::new("quiet", "", quiet).once(Condition::done(HEALED)));
    if last != FINALIZE {
        stages.extend(runbook.way_back(&last, formatted_broker).into_iter().flatten());
    }
    // If a gate stays closed because replicas are out of sync, `recovers` reports them.
    let is_stuck =
        Condition::done("deadline").and(NumericExpr::UnderReplicatedPartitions.exceeds(0));
    let has_ended = Condition::done(&stages[stages.len() - 1].id).or(is_stuck);
    let deadline = build::nothing().id("deadline").at(time_of(HEALED) + time_limit(cluster));
    let mut steps = vec![build::nothing().id("begin").at(secs(6)), deadline.best_effort(true)];
    steps.extend(runbook.chain(Condition::done("begin"), &stages));
    steps.push(build::nothing().id(FINISHED).when(has_ended).best_effort(true));
    steps.extend(runbook.standing_steps());
    steps
}

/// A rolling restart of the brokers by any tool. If it adds a setting, a second one removes it.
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
    let is_set = cluster.brokers.iter().any(|broker| broker.property(SETTING).is_some());
    if is_set || rng.random_ratio(2, 3) {
        return vec![Stage::new("roll", "", roll)];
    }
    vec![
        Stage::new("roll", "", roll.clone().kafka_config(SETTING, rng.between(1_000, 100_000))),
        Stage::new("roll-again", "", roll.remove_config(SETTING)),
    ]
}
