//! Faults that are aimed at moments that matter. A fault at a random time hardly ever hits a
//! transition that takes milliseconds, so these wait for its coverage mark.

use machine::{Duration, Rng};
use scenario::ScenarioNames;
use scenario::build::{Step, cut_one_way, isolate, kill, pause, power_loss, stall_disk, stop};
use scenario::chaos::ChaosFault;
use scenario::selector::Selector;

use super::{FIRST_FAULT_AT, Swarm};

/// The marks that any Kafka cluster reaches while brokers fail and return.
const REPLICATION: [&str; 13] = [
    "isr-write-begun",
    "isr-written",
    "became-leader",
    "became-follower",
    "replica-truncated",
    "leader-elected",
    "controller-elected",
    "logs-loaded",
    "broker-registered",
    "shutdown-begun",
    "reassignment-begun",
    "segment-rolled",
    "log-compacted",
];
const ZOOKEEPER: [&str; 6] = [
    "elected",
    "leader-established",
    "synchronised-by-diff",
    "truncated",
    "snapshot-installed",
    "snapshot-taken",
];
const KRAFT: [&str; 4] =
    ["vote-granted", "metadata-truncated", "metadata-snapshot-taken", "metadata-snapshot-fetched"];
const GROUPS: [&str; 5] =
    ["groups-loaded", "join-received", "rebalance-begun", "generation-begun", "commit-accepted"];
const TRANSACTIONS: [&str; 4] =
    ["transaction-ending", "transaction-prepared", "marker-written", "transaction-loaded"];

pub type MakeStep = fn(Selector) -> Step;

/// The faults that hit at once, each with the function that makes its step.
const FAULTS: [(ChaosFault, MakeStep); 6] = [
    (ChaosFault::Kill, kill),
    (ChaosFault::Stop, stop),
    (ChaosFault::PowerLoss, power_loss),
    (ChaosFault::Pause, pause),
    (ChaosFault::Isolate, isolate),
    (ChaosFault::StallDisk, stall_disk),
];

/// The marks at which faults can be aimed in this cluster, by topic.
pub fn marks(swarm: &Swarm, names: &ScenarioNames, is_kraft: bool) -> Vec<&'static [&'static str]> {
    let mut marks: Vec<&[&str]> = vec![if is_kraft { &KRAFT } else { &ZOOKEEPER }];
    if !names.brokers.is_empty() {
        marks.extend([&REPLICATION[..]; 2]);
    }
    if !swarm.groups.is_empty() {
        marks.push(&GROUPS);
    }
    if swarm.has_transactions {
        marks.extend([&TRANSACTIONS[..]; 2]);
    }
    marks
}

/// One fault at one of `marks`. It hits the node that reaches the mark, another one, or the clients
/// of coordinators, but no node that is `lost`, and ends before `healed_at`. The time is that from
/// which it waits.
pub fn draw(
    id: &str,
    marks: &[&str],
    swarm: &Swarm,
    lost: &[String],
    healed_at: Duration,
    rng: &mut Rng,
) -> Option<(Duration, ChaosFault, Step)> {
    let usable: Vec<_> = FAULTS.iter().filter(|(kind, _)| swarm.faults.contains(kind)).collect();
    let (kind, make_step) = rng.choose(&usable)?;
    let room = healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
    let (shortest, longest) = swarm.lasts;
    let longest = longest.as_millis().min(room / 3).max(1);
    let lasts = Duration::from_millis(rng.between(shortest.as_millis().min(longest), longest));
    // At once, within the round trip that follows, or within a few of them.
    let longest_delay = [0, 1_000, 10_000][rng.below(3) as usize];
    let after = Duration::from_micros(rng.between(0, longest_delay));
    let starting = FIRST_FAULT_AT + Duration::from_millis(rng.below((room / 2).max(1)));
    let within = healed_at.saturating_sub(starting + after + lasts);
    let others: Vec<_> = swarm.nodes.iter().filter(|node| !lost.contains(node)).collect();
    let marked =
        lost.iter().fold(Selector::marked(id), |nodes, node| nodes.without(Selector::node(node)));
    let hits_clients = swarm.may_fail_clients && [&GROUPS[..], &TRANSACTIONS].contains(&marks);
    let (kind, step) = if hits_clients && rng.random_ratio(1, 2) {
        (ChaosFault::ClientFailure, client_fault(marked, swarm, rng)?)
    } else if rng.random_ratio(1, 3) {
        (*kind, make_step(Selector::node(rng.choose(&others)?)))
    } else {
        (*kind, make_step(marked))
    };
    let step = step.id(id).on(rng.choose(marks)?).starting(starting).within(within).after(after);
    (within > Duration::ZERO).then(|| (starting, kind, step.lasting(lasts)))
}

/// A client fails before it has its coordinator's response, or does not get it.
fn client_fault(marked: Selector, swarm: &Swarm, rng: &mut Rng) -> Option<Step> {
    let client = Selector::node(rng.choose(&swarm.coordinated_clients)?);
    Some(match rng.below(4) {
        0 => pause(client),
        1 => kill(client),
        _ => cut_one_way(marked, Selector::nodes(&swarm.coordinated_clients)),
    })
}
