//! Random faults for a scenario with guests.
//!
//! The guests' code knows the scenario's `duration`, so that stays. Faults occur in its first half,
//! and all of them are repaired. Any number of guests may fail together, but only one node of the
//! cluster at a time, so that the cluster keeps the guarantees on which the guests rely.
//!
//! A random time is rarely in the milliseconds between two calls, so some faults wait for a call.

use cluster::Cluster;
use machine::{Duration, Rng, SortedSet};
use scenario::build::{
    Builder, Step, full_disk, isolate, kill, lose_renames, lying_fsync, partition, pause,
    power_loss, start, torn_tail,
};
use scenario::chaos::{ChaosFault, ChaosSection};
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError, ScenarioNames};
use world::guests::CallPoint;

use super::budget::{Aim, Episode};
use super::faults::FaultGenerator;
use super::property::RunRequirements;
use super::{FIRST_FAULT_AT, HEALED, RESTARTED, Swarm, repeat_after, restarts_in, stream, subset};

/// The faults that every program meets in production, and that make no file operation fail.
const DEFAULT_FAULTS: [ChaosFault; 11] = {
    use ChaosFault::*;
    [
        Kill,
        Stop,
        PowerLoss,
        Pause,
        Isolate,
        Partition,
        OneWayPartition,
        PacketLoss,
        Latency,
        SlowFsync,
        StallDisk,
    ]
};
/// The other faults that apply to a guest.
const OPTIONAL_FAULTS: [ChaosFault; 10] = {
    use ChaosFault::*;
    [
        FullDisk,
        FailDisk,
        SlowDisk,
        LyingFsync,
        LoseRenames,
        Wipe,
        ClockJump,
        ClockDrift,
        CorruptPacket,
        ServiceTime,
    ]
};
const FAULTS_MAX: u64 = 10;
const CALL_FAULTS_MAX: u64 = 3;

/// When all faults of a scenario with guests have ended, so that its workload can finish.
pub fn end_of_guest_faults(duration: Duration) -> Duration {
    Duration::from_millis(duration.as_millis() / 2)
}

pub(super) fn generate(
    base: &Scenario,
    mut section: ChaosSection,
    property: &RunRequirements,
    cluster: &Cluster,
    calls: &[CallPoint],
    seed: u64,
) -> Result<Builder, ScenarioError> {
    let declared =
        Scenario { seed: Some(seed), fingerprint: None, saved_by: None, ..base.without_timeline() };
    let base = &*declared.with_members();
    let names = ScenarioNames::new(base, cluster);
    if section.faults.is_empty() {
        section.faults = DEFAULT_FAULTS.to_vec();
    }
    let space = FaultSpace::new(base.duration.value, &section, &names)?;
    let mut faults = Vec::new();
    let at_calls = space.aim_at(calls, seed, &mut faults);
    space.choose(&mut faults, &at_calls, &mut stream(seed, "guests"));

    let swarm = Swarm::new(base, &section, &names, seed);
    let generator = FaultGenerator::new(&swarm, &names, cluster, &base.clients, space.healed_at);

    let mut scenario = Builder::from(declared.clone())
        .description(&format!("Random faults generated from seed {seed}."));
    // A power loss keeps either every unsynced name of a guest or none, and both can do harm.
    let mut storing = space.guests.clone();
    storing.retain(|guest| calls.iter().any(|call| call.is_disk_call && call.guest == *guest));
    let episodes = faults.iter().chain(at_calls.iter().map(|fault| &fault.window));
    let power_losses = episodes.filter(|fault| fault.kind == ChaosFault::PowerLoss);
    if let Some(first) = power_losses.map(|fault| fault.at).min()
        && !storing.is_empty()
        && stream(seed, "names").random_ratio(1, 2)
    {
        let step = lose_renames(Selector::nodes(storing)).id("lose-names").at(first);
        scenario = scenario.step(step.best_effort(true));
    }
    for (number, fault) in faults.iter().enumerate() {
        let steps = fault.steps_with_guests(number, &generator, &names);
        scenario = scenario.steps(steps.into_iter().map(|step| step.best_effort(true)));
    }
    scenario =
        scenario.steps(at_calls.iter().enumerate().map(|(number, fault)| fault.step(number)));
    // A fault can make a server exit, and overlapping faults can leave a guest down.
    let restart =
        start(Selector::nodes(names.cluster_nodes().chain(&space.guests))).best_effort(true);
    scenario = scenario.step(restart.clone().id(HEALED).at(space.healed_at));
    let restarts = restarts_in(space.healed_at).saturating_sub(1);
    if restarts > 1 {
        scenario = scenario.step(repeat_after(HEALED, restart.id(RESTARTED[0]), restarts));
    }
    let scenario = property.add_to(scenario.try_into()?, HEALED, space.healed_at, &[]);
    Ok(scenario.duration(base.duration.value))
}

/// The limits within which each seed chooses its faults.
struct FaultSpace<'a> {
    section: &'a ChaosSection,
    kinds: Vec<ChaosFault>,
    guests: Vec<String>,
    cluster_nodes: Vec<String>,
    first_at: Duration,
    healed_at: Duration,
}

impl<'a> FaultSpace<'a> {
    fn new(
        duration: Duration,
        section: &'a ChaosSection,
        names: &ScenarioNames,
    ) -> Result<Self, ScenarioError> {
        let supported = [&DEFAULT_FAULTS[..], &OPTIONAL_FAULTS].concat();
        if let Some(fault) = section.faults.iter().find(|fault| !supported.contains(fault)) {
            let keywords = Vec::from_iter(supported.iter().map(|fault| fault.keyword()));
            let message = format!("`{}` is not a random fault for guests", fault.keyword());
            return Err(invalid(&message, &format!("use {}", keywords.join(", "))));
        }
        if section.domain.is_some() {
            return Err(invalid("guests have no `failure-domain`", "use `nodes` and `at-once`"));
        }

        let selected = section.nodes.as_ref().and_then(|nodes| names.static_nodes(nodes));
        let selected = selected.unwrap_or_else(|| names.all());
        let mut guests = names.guests.clone();
        guests.retain(|node| selected.contains(node));
        let mut cluster_nodes = Vec::from_iter(names.cluster_nodes().cloned());
        let mut kinds = section.faults.clone();
        if names.guests.len() + cluster_nodes.len() == 1 {
            kinds.retain(|kind| !needs_peer(*kind));
        }
        cluster_nodes.retain(|node| selected.contains(node));
        if guests.is_empty() && cluster_nodes.is_empty() || kinds.is_empty() {
            return Err(invalid("random faults have no target", "add a guest server or a cluster"));
        }

        // With brokers, the guests only start once the topics exist.
        let first_at =
            if names.brokers.is_empty() { Duration::from_millis(1) } else { FIRST_FAULT_AT };
        let shortest = first_at.saturating_mul(3).max(Duration::from_millis(100));
        if duration < shortest {
            let help = format!("use a `duration` of at least {shortest}");
            return Err(invalid("the scenario is too short for random faults", &help));
        }
        let healed_at = end_of_guest_faults(duration);
        Ok(Self { section, kinds, guests, cluster_nodes, first_at, healed_at })
    }

    /// Returns the faults that wait for a call. Adds the crashes that lead to calls of a recovery.
    fn aim_at<'c>(
        &self,
        calls: &'c [CallPoint],
        seed: u64,
        timed: &mut Vec<Episode>,
    ) -> Vec<CallFault<'c>> {
        use ChaosFault::{Isolate, Kill, Pause, PowerLoss};
        let rng = &mut stream(seed, "calls");
        let allowed = |kinds: &[ChaosFault]| {
            Vec::from_iter(kinds.iter().copied().filter(|kind| self.kinds.contains(kind)))
        };
        let (crashes, kinds) =
            (allowed(&[Kill, PowerLoss]), allowed(&[Kill, PowerLoss, Pause, Isolate]));
        let calls = Vec::from_iter(calls.iter().filter(|call| {
            self.guests.contains(&call.guest)
                && !call.visits.is_empty()
                && !(call.is_in_recovery && crashes.is_empty())
        }));
        // Under a limit, a fault that is waiting leaves little room for others.
        let is_skipped = self.section.at_once.is_some() && rng.random_ratio(1, 2);
        if calls.is_empty() || kinds.is_empty() || is_skipped {
            return Vec::new();
        }

        let returns = Vec::from_iter(calls.iter().copied().filter(|call| !call.is_before));
        let mut faults = Vec::new();
        for number in 0..rng.between(1, CALL_FAULTS_MAX) {
            // Consecutive seeds crash a guest after each of its calls in turn.
            let call = match number {
                0 if !returns.is_empty() => returns[(seed % returns.len() as u64) as usize],
                _ => rng.choose(&calls).expect("the list is not empty"),
            };
            let kinds = if number == 0 && !crashes.is_empty() { &crashes } else { &kinds };
            let kind = *rng.choose(kinds).expect("the list is not empty");

            let visit = rng.choose(&call.visits).expect("the call has visits");
            let at = Duration::from_millis(visit.at.as_micros() / 1_000);
            let room = self.healed_at.saturating_sub(at).divided_by(2);
            if room.as_millis() < 2 {
                continue;
            }
            let down_for = self.length(room, rng);
            let nodes = vec![call.guest.clone()];
            let window = Episode { kind, nodes, at, lasts: room + down_for, aim: Aim::default() };
            if !self.allows(&window, timed, &faults) {
                continue;
            }
            if call.is_in_recovery {
                let kind = *rng.choose(&crashes).expect("crashes are allowed");
                let lasts = self.length(room.divided_by(2), rng);
                timed.push(Episode { kind, nodes: window.nodes.clone(), lasts, ..window });
            }
            faults.push(CallFault { point: &visit.point, window, down_for });
        }
        faults
    }

    /// A random length of a fault that must end within `room`.
    fn length(&self, room: Duration, rng: &mut Rng) -> Duration {
        let longest = scaled_down(self.section.lasts.unwrap_or(room).min(room), 2, rng);
        Duration::from_millis(rng.between(1, longest.as_millis()))
    }

    /// Adds faults at random times, and orders all of them by time.
    fn choose(&self, faults: &mut Vec<Episode>, at_calls: &[CallFault<'_>], rng: &mut Rng) {
        let kinds = subset(rng, &self.kinds);
        // Some seeds crowd their faults together at the start.
        let period = scaled_down(self.healed_at.saturating_sub(self.first_at), 4, rng);

        for _ in 0..rng.between(1, FAULTS_MAX) {
            let at = self.first_at + Duration::from_millis(rng.below(period.as_millis()));
            let lasts = self.length(self.healed_at.saturating_sub(at), rng);
            let kind = *rng.choose(&kinds).expect("a subset is not empty");
            let nodes = self.choose_nodes(kind, rng);
            let fault = Episode { kind, nodes, at, lasts, aim: Aim::default() };
            if self.allows(&fault, faults, at_calls) {
                faults.push(fault);
            }
        }
        faults.sort_by_key(|fault| fault.at);
    }

    fn choose_nodes(&self, kind: ChaosFault, rng: &mut Rng) -> Vec<String> {
        use ChaosFault::{Kill, Partition, Pause, PowerLoss};
        let hits_cluster = self.guests.is_empty()
            || !self.cluster_nodes.is_empty() && rng.random_ratio(1, 3) && !kind.destroys_data();
        let mut nodes = if hits_cluster { self.cluster_nodes.clone() } else { self.guests.clone() };
        rng.shuffle(&mut nodes);

        let mut count = 1;
        if !hits_cluster
            && matches!(kind, Kill | Partition | Pause | PowerLoss)
            && rng.random_ratio(1, 2)
        {
            count = rng.between(1, self.at_once().min(nodes.len()) as u64) as usize;
        }
        nodes.truncate(count);
        nodes.sort();
        nodes
    }

    fn at_once(&self) -> usize {
        self.section.at_once.map_or(usize::MAX, |limit| limit.max(1) as usize)
    }

    fn allows(&self, new: &Episode, timed: &[Episode], at_calls: &[CallFault<'_>]) -> bool {
        let mut faulty = SortedSet::from_iter(&new.nodes);
        for old in timed.iter().chain(at_calls.iter().map(|fault| &fault.window)) {
            if old.at <= new.at + new.lasts && new.at <= old.at + old.lasts {
                faulty.extend(&old.nodes);
            }
            // Kafka does not sync records, so a second power loss could lose acknowledged ones.
            if self.is_cluster_power_loss(old) && self.is_cluster_power_loss(new) {
                return false;
            }
        }
        let of_cluster = faulty.iter().filter(|node| self.cluster_nodes.contains(node));
        faulty.len() <= self.at_once() && of_cluster.count() <= 1
    }

    fn is_cluster_power_loss(&self, fault: &Episode) -> bool {
        fault.kind == ChaosFault::PowerLoss && self.cluster_nodes.contains(&fault.nodes[0])
    }
}

/// A fault that waits for a call of a guest.
struct CallFault<'c> {
    point: &'c str,
    /// From the start of the wait until the latest end of the fault.
    window: Episode,
    down_for: Duration,
}

impl CallFault<'_> {
    fn step(&self, number: usize) -> Step {
        let Episode { kind, ref nodes, at, lasts, .. } = self.window;
        let nodes = Selector::nodes(nodes);
        let step = match kind {
            ChaosFault::Kill => kill(nodes),
            ChaosFault::PowerLoss => power_loss(nodes),
            ChaosFault::Pause => pause(nodes),
            ChaosFault::Isolate => isolate(nodes),
            other => unreachable!("{other:?} does not wait for calls"),
        };
        let step = step.id(&format!("at-call-{}", number + 1)).on(self.point).starting(at);
        step.within(lasts.saturating_sub(self.down_for)).lasting(self.down_for).best_effort(true)
    }
}

impl Episode {
    fn steps_with_guests(
        &self,
        number: usize,
        generator: &FaultGenerator<'_>,
        names: &ScenarioNames,
    ) -> Vec<Step> {
        let Self { kind, at, lasts, .. } = *self;
        let nodes = Selector::nodes(&self.nodes);
        let mut others = Vec::from_iter(&names.guests);
        others.retain(|guest| !self.nodes.contains(guest));
        let is_group = self.nodes.len() > 1;

        let step = match kind {
            ChaosFault::Kill => kill(nodes),
            ChaosFault::Pause => pause(nodes),
            // The generator leaves some free space, which a guest with small files never exhausts.
            ChaosFault::FullDisk if number.is_multiple_of(2) => full_disk(nodes, 0),
            // Only a power loss reveals that a sync has not worked.
            ChaosFault::LyingFsync => {
                let half = lasts.divided_by(2);
                let loss = power_loss(nodes.clone()).at(at + half).lasting(half);
                return vec![lying_fsync(nodes).at(at).lasting(lasts), loss];
            }
            // After a torn write, a ZooKeeper server may not start.
            ChaosFault::PowerLoss
                if self.nodes.iter().all(|node| names.guests.contains(node)) && number % 2 == 1 =>
            {
                let tear = torn_tail(nodes.clone()).at(at).lasting(lasts);
                return vec![tear, power_loss(nodes).at(at).lasting(lasts)];
            }
            ChaosFault::PowerLoss => power_loss(nodes),
            ChaosFault::Partition if is_group && !others.is_empty() => {
                partition(nodes, Selector::nodes(others))
            }
            _ => return generator.steps(number, kind, &self.nodes[0], &[], at, lasts),
        };
        vec![step.at(at).lasting(lasts)]
    }
}

/// Quarters a span with a probability of one in `odds`, repeatedly, because the time scale of the
/// guests is unknown. The result is at least 1 ms.
fn scaled_down(span: Duration, odds: u64, rng: &mut Rng) -> Duration {
    let mut millis = span.as_millis();
    while rng.random_ratio(1, odds) {
        millis /= 4;
    }
    Duration::from_millis(millis.max(1))
}

fn needs_peer(kind: ChaosFault) -> bool {
    use ChaosFault::*;
    matches!(kind, Isolate | Partition | OneWayPartition | PacketLoss | Latency | CorruptPacket)
}

fn invalid(message: &str, help: &str) -> ScenarioError {
    ScenarioError::in_file("[chaos]", message).with_help(help)
}
