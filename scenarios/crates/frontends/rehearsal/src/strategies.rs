//! Generates clusters and faults for proptest. Requires the feature `proptest`.
//!
//! ```no_run
//! use proptest::prelude::*;
//! use rehearsal::strategies::{clusters, timelines};
//! use rehearsal::{Scenario, build::*};
//!
//! let faults = timelines(brokers(), secs(10)..=secs(30), 1..=3);
//! proptest!(ProptestConfig::with_cases(10), |(cluster in clusters(), steps in faults)| {
//!     Scenario::builder("orders-survive-faults")
//!         .duration(secs(60))
//!         .cluster(cluster.topic(topic("orders").replication_factor(3).min_insync_replicas(2)))
//!         .client(client("shop").does(produce("orders")))
//!         .steps(steps)
//!         .build()?
//!         .holds()?;
//! });
//! ```
//!
//! proptest shrinks the case itself, so `?` reports what failed without searching for its cause.
//! For that, call `assert_holds` on the minimal case.

use std::ops::RangeInclusive;
use std::time::Duration;

use proptest::collection::{SizeRange, vec};
use proptest::sample::select;
use proptest::strategy::{BoxedStrategy, Strategy};

use crate::build::{self, Cluster, Nodes, Step};

/// The kinds of faults, simplest first. `stop` is omitted: a best-effort step does not restart a
/// node that is still shutting down, so the fault could be permanent.
const FAULTS: [fn(Nodes) -> Step; 4] =
    [build::kill, build::pause, build::isolate, build::power_loss];

/// Clusters without topics: three to five brokers, and three or five KRaft controllers or ZooKeeper
/// servers. Shrinks towards three brokers and three controllers.
pub fn clusters() -> BoxedStrategy<Cluster> {
    (proptest::bool::ANY, select(vec![3_u64, 5]), 3..=5_u64)
        .prop_map(|(has_zookeeper, voters, brokers)| {
            let cluster = build::cluster().brokers(brokers);
            if has_zookeeper { cluster.zookeepers(voters) } else { cluster.controllers(voters) }
        })
        .boxed()
}

/// A step that temporarily kills, pauses, isolates or powers off one of these nodes. Shrinks
/// towards a short, early kill.
///
/// The fault begins and ends within `during`. Leave time before it for the topics to be created,
/// and after it for the cluster to recover. The step is best-effort: it may overlap with other
/// faults, or have no effect, without making the run inconclusive.
///
/// # Panics
/// If `during` is shorter than a millisecond.
#[track_caller]
pub fn faults(nodes: impl Into<Nodes>, during: RangeInclusive<Duration>) -> BoxedStrategy<Step> {
    let victim = build::any_of(1, nodes);
    let (earliest, latest) = during.into_inner();
    let window = latest.saturating_sub(earliest);
    let window_ms = u64::try_from(window.as_millis()).unwrap_or(u64::MAX);
    assert!(window_ms > 0, "no fault fits between {earliest:?} and {latest:?}");

    // The seed and the step's id determine the victim. With a random id, the victim varies even if
    // the seed does not, and stays the same when shrinking removes other steps.
    let ids = (0..u32::MAX).no_shrink();
    (ids, 0..FAULTS.len(), 1..=window_ms, 0..=100_u32)
        .prop_map(move |(id, kind, length_ms, delay_percent)| {
            let length = Duration::from_millis(length_ms);
            let start = earliest + (window - length) * delay_percent / 100;
            let step = FAULTS[kind](victim.clone()).id(&format!("fault-{id:08x}"));
            step.at(start).lasting(length).best_effort(true)
        })
        .boxed()
}

/// Lists of [`faults`] for [`Builder::steps`](build::Builder::steps). Shrinks towards fewer faults.
///
/// # Panics
/// If `during` is shorter than a millisecond, or `count` is an empty range.
#[track_caller]
pub fn timelines(
    nodes: impl Into<Nodes>,
    during: RangeInclusive<Duration>,
    count: impl Into<SizeRange>,
) -> BoxedStrategy<Vec<Step>> {
    vec(faults(nodes, during), count).boxed()
}
