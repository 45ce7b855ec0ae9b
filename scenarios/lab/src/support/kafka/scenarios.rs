//! The two tests of stage 5.

use std::time::Duration;

use rehearsal::Scenario;
use rehearsal::build::ChaosFault::{Isolate, Kill, Partition, Pause};
use rehearsal::build::{Builder, kill, partition, random_faults, secs};

use super::broker::run_broker;
use super::clients::{run_consumer, run_producer};
use super::controller::run_controller;
use super::partition::BROKERS;
use super::replica::{Follower, Leader};
use super::transport::{CONTROLLER, UnstablePeriod, broker_name};

const PRODUCERS: u32 = 3;
/// Random faults occur in the first half of a run.
const DURATION: Duration = Duration::from_secs(16);
const FAULTS_END: Duration = Duration::from_secs(DURATION.as_secs() / 2);

/// broker-1 stays the leader. broker-3 is dead for a while, and later reaches the controller but
/// not the leader, so that only the leader can remove it from the ISR.
pub fn stage5_lagging_follower<L: Leader, F: Follower>() -> Scenario {
    let scenario = cluster::<L, F>("lagging-follower", UnstablePeriod { end: Duration::ZERO })
        .step(kill("broker-3").at(secs(1)).lasting(secs(2)))
        .step(partition("broker-1", "broker-3").at(secs(4)).lasting(secs(4)));
    scenario.build().expect("the scenario is valid").seeds(1..=10)
}

/// Any number of brokers fail, messages are slow, and the leader changes often.
pub fn stage5_leader_changes<L: Leader, F: Follower>() -> Scenario {
    let scenario = cluster::<L, F>("leader-changes", UnstablePeriod { end: FAULTS_END });
    let scenario = scenario.build().expect("the scenario is valid");
    let faults = random_faults().kinds([Kill, Pause, Isolate, Partition]).nodes("broker-*");
    scenario.chaos_with(faults).expect("the faults are valid").seeds(1..=100)
}

fn cluster<L: Leader, F: Follower>(name: &str, unstable: UnstablePeriod) -> Builder {
    let mut builder = Scenario::builder(name)
        .duration(DURATION)
        .guest_server(CONTROLLER, move || run_controller(unstable));
    for id in BROKERS {
        builder = builder.guest_server(&broker_name(id), move || run_broker::<L, F>(id, unstable));
    }
    for id in 1..=PRODUCERS {
        let main = move || run_producer(unstable, FAULTS_END);
        builder = builder.guest_client(&format!("producer-{id}"), main);
    }
    builder.guest_client("consumer", run_consumer)
}
