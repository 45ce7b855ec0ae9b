//! A random run on a cluster with `migrate-to` follows the runbook while the faults happen: to its
//! end, or to some stage and back.

use cluster::Cluster;
use machine::{Duration, Rng};
use scenario::build::{self, Step};
use scenario::condition::Condition;
use scenario::roll::TOOLS;

use crate::runbook::{FINALIZE, FINISHED, Operation, Runbook, Safeguard, Stage};

/// The last step is [`FINISHED`], after the step `healed`. A rollback begins after the faults,
/// because their ends would start the controllers that it has removed.
pub(super) fn steps(
    cluster: &Cluster,
    healed: &str,
    formatted_broker: Option<&str>,
    rng: &mut Rng,
) -> Vec<Step> {
    let runbook = Runbook {
        operation: &Operation::Migrate,
        cluster,
        tool: TOOLS[0],
        safeguards: &Safeguard::ALL,
    };
    let mut stages = runbook.stages();
    if rng.random_ratio(1, 2) {
        stages.truncate(rng.between(1, stages.len() as u64 - 1) as usize);
    }
    let last = stages[stages.len() - 1].id.clone();
    let calm = build::nothing().after(Duration::from_secs(30));
    stages.push(Stage::new("calm", "", calm).once(Condition::done(healed)));
    if last != FINALIZE {
        stages.extend(runbook.way_back(&last, formatted_broker).into_iter().flatten());
    }
    stages.push(Stage::new(FINISHED, "", build::nothing()));
    let mut steps = vec![build::nothing().id("begin").at(Duration::from_secs(6))];
    steps.extend(runbook.chain(Condition::done("begin"), &stages));
    steps.extend(runbook.standing_steps());
    steps
}
