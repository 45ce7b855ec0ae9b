//! The faults under which a property must hold. No cluster keeps its promises if everything fails
//! at once, so faults strike a limited number of failure domains, and are repaired before the next.

use std::fmt;

use cluster::{Cluster, StartTime};
use machine::{Duration, Rng};
use scenario::build::{Step, isolate, kill, partition, pause, power_loss, start, stop};
use scenario::chaos::{ChaosFault, ChaosSection, FailureDomain};
use scenario::plan::power_groups;
use scenario::selector::{Role, Selector};
use scenario::{Scenario, ScenarioError, ScenarioNames};

use super::faults::{FaultGenerator, GeneratedFault, Timeline};
use super::property::RunRequirements;
use super::{FAULT_TIME, FIRST_FAULT_AT, aimed, stream};

/// The ways in which a machine or a zone ordinarily fails.
const DEFAULT_FAULTS: [ChaosFault; 5] = [
    ChaosFault::Kill,
    ChaosFault::Pause,
    ChaosFault::PowerLoss,
    ChaosFault::Isolate,
    ChaosFault::Stop,
];
/// The longest fault outlasts the outage limit by this time, so that waiting for the repair does
/// not meet the limit.
const BEYOND_LIMIT: Duration = Duration::from_secs(15);
/// A tour applies one kind of fault to the failure domains in turn. A round has one tour per kind.
const TOUR_ROUNDS: u64 = 3;
const TOUR_LENGTH_MAX: u64 = 6;
/// The tours start again after this many seeds.
const TOUR_PERIOD: u64 = 100;
/// The least time from the end of one fault to the next.
const SETTLE_TIME: Duration = Duration::from_secs(30);
/// A broker that cannot start until its old session has expired needs this long afterwards.
const SESSION_MARGIN: Duration = Duration::from_secs(12);
/// How long after a repair a relapse may begin, and how long it lasts.
const RELAPSE_WINDOW: Duration = Duration::from_secs(15);
const RELAPSE_LENGTH: Duration = Duration::from_secs(1);
/// The transitions of a broker that comes back.
const REJOINING: [&str; 5] =
    ["logs-loaded", "broker-registered", "became-follower", "isr-write-begun", "isr-written"];
/// The number of topics whose leaders are aimed at.
const ROLE_TOPICS_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct FaultBudget {
    pub faults: Vec<ChaosFault>,
    domain: FailureDomain,
    /// The nodes of each failure domain.
    domains: Vec<Vec<String>>,
    at_once: usize,
    longest: Duration,
    /// [`SETTLE_TIME`] or a session timeout, plus the time that the nodes need to restart.
    settle_time: Duration,
    /// Whether a domain may fail again while it recovers. That can join two outages into one.
    allows_relapses: bool,
    /// Whether a fault may strike whichever node has a role.
    allows_roles: bool,
}

/// One fault on one or more nodes.
pub(super) struct Episode {
    pub kind: ChaosFault,
    pub nodes: Vec<String>,
    pub at: Duration,
    pub lasts: Duration,
    pub aim: Aim,
}

/// How a fault is aimed within its failure domain.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Aim {
    /// Chooses a role. Its holder is then struck instead of the episode's nodes.
    role: Option<u64>,
    /// Chooses a transition of the recovery, at which the same nodes are struck again.
    relapse: Option<u64>,
}

impl Episode {
    /// A time just after the fault, and any relapse, has been undone.
    pub fn end(&self) -> Duration {
        let relapse = self.aim.relapse.map(|_| RELAPSE_WINDOW + RELAPSE_LENGTH);
        self.at + self.lasts + relapse.unwrap_or_default() + Duration::from_millis(100)
    }
}

impl FaultBudget {
    /// Returns `None` if the faults are not limited to failure domains.
    pub fn new(
        base: &Scenario,
        section: &ChaosSection,
        property: &RunRequirements,
        names: &ScenarioNames,
        cluster: &Cluster,
    ) -> Result<Option<Self>, ScenarioError> {
        let zones = names.hosts("zone(*)");
        let domain = match section.domain {
            Some(domain) => domain,
            None if needs_general_mix(base, cluster) => FailureDomain::Cluster,
            // To list a fault that no domain bounds is to ask for more.
            None if property.claims.is_empty() && unbounded_fault(section).is_some() => {
                FailureDomain::Cluster
            }
            None if zones.len() > 1 => FailureDomain::Zone,
            None => FailureDomain::Host,
        };

        let zones = match domain {
            FailureDomain::Cluster => return Ok(None),
            FailureDomain::Host => Vec::new(),
            FailureDomain::Zone if zones.is_empty() => {
                let help = "add `zones` to [cluster], or use `failure-domain = \"host\"`";
                return Err(
                    ScenarioError::in_file("[chaos]", "the cluster has no zones").with_help(help)
                );
            }
            FailureDomain::Zone => zones,
        };

        reject_unbounded_faults(section, domain)?;

        let domains = domains(&zones, base, section, names);
        if domains.is_empty() {
            let message = "`nodes` selects no server or broker";
            return Err(ScenarioError::in_file("[chaos]", message)
                .with_help("use a selector such as `brokers`"));
        }

        let needed = property.outage_limit().unwrap_or_default() + BEYOND_LIMIT;
        Ok(Some(Self {
            faults: if section.faults.is_empty() {
                DEFAULT_FAULTS.to_vec()
            } else {
                section.faults.clone()
            },
            domain,
            at_once: (section.at_once.unwrap_or(1) as usize).min(domains.len()),
            domains,
            longest: section.lasts.unwrap_or(needed.max(FAULT_TIME)),
            settle_time: SETTLE_TIME.max(session_timeout(cluster) + SESSION_MARGIN)
                + restart_time(cluster),
            allows_relapses: !property.limits_outages(),
            allows_roles: section.nodes.is_none(),
        }))
    }

    /// Chooses the faults of one run. The first seeds of every hundred are systematic, so that even
    /// a test with a few seeds leaves out no kind of fault and no failure domain.
    pub fn episodes(&self, seed: u64) -> Vec<Episode> {
        let rng = &mut stream(seed, "episodes");
        let (kinds, domains) = (self.faults.len() as u64, self.domains.len() as u64);
        let round = seed.wrapping_sub(1) % TOUR_PERIOD / kinds;

        let mut chosen = Vec::new();
        if round < TOUR_ROUNDS {
            // Another round continues with the next domains, or takes them in another order.
            let length = domains.min(TOUR_LENGTH_MAX);
            let mut tour =
                Vec::from_iter((0..length).map(|step| (round * length + step) % domains));
            rng.shuffle(&mut tour);
            let kind = seed.wrapping_sub(1) % kinds;
            for domain in tour {
                chosen.push((kind, domain, self.longest));
            }
        } else {
            for _ in 0..rng.between(1, 3) {
                chosen.push((rng.below(kinds), rng.below(domains), self.length(rng)));
            }
        }

        let mut at = FIRST_FAULT_AT;
        let mut episodes = Vec::new();
        for (kind, domain, lasts) in chosen {
            let kind = self.faults[kind as usize];
            let mut others = self.domains.clone();
            let mut nodes = others.swap_remove(domain as usize);
            rng.shuffle(&mut others);
            // The first round always fails as many domains at once as the budget allows.
            let more =
                if round == 0 { self.at_once - 1 } else { rng.below(self.at_once as u64) as usize };
            nodes.extend(others[..more].concat());

            at = at + Duration::from_millis(rng.below(5_000));
            let mut aim = Aim::default();
            if round >= TOUR_ROUNDS && more == 0 && DEFAULT_FAULTS.contains(&kind) {
                let mut choice = |is_allowed: bool| {
                    (is_allowed && rng.random_ratio(1, 2)).then(|| rng.below(u64::from(u32::MAX)))
                };
                aim =
                    Aim { role: choice(self.allows_roles), relapse: choice(self.allows_relapses) };
            }
            let episode = Episode { kind, nodes, at, lasts, aim };
            // TCP may take as long to retransmit as the network was down.
            let is_process_fault =
                matches!(kind, ChaosFault::Kill | ChaosFault::Stop | ChaosFault::Pause);
            let backoff = if is_process_fault { Duration::ZERO } else { lasts };
            at = episode.end() + backoff + self.settle_time;
            episodes.push(episode);
        }
        episodes
    }

    /// A fault is too short for any timeout, as long as possible, or anything in between.
    fn length(&self, rng: &mut Rng) -> Duration {
        let longest = self.longest.as_millis().max(1);
        Duration::from_millis(match rng.below(3) {
            0 => rng.between(1, longest.min(2_000)),
            1 => rng.between(1, longest.min(FAULT_TIME.as_millis())),
            _ => longest,
        })
    }
}

impl fmt::Display for FaultBudget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = Vec::from_iter(self.faults.iter().map(|fault| fault.keyword())).join(", ");
        let Self { at_once, longest, settle_time, .. } = self;
        let (domain, count) = (self.domain.keyword(), self.domains.len());
        match at_once {
            1 => write!(f, "one {domain} at a time (of {count})")?,
            _ => write!(f, "up to {at_once} {domain}s at a time (of {count})")?,
        }
        write!(f, ": {kinds}; for up to {longest}, at least {settle_time} apart")
    }
}

/// The faults of applications and migrations are limited by the number of nodes instead.
pub(super) fn needs_general_mix(base: &Scenario, cluster: &Cluster) -> bool {
    base.application.is_some() || cluster.is_migrating()
}

/// A listed fault that affects the whole cluster, or only matters together with another one.
fn unbounded_fault(section: &ChaosSection) -> Option<&ChaosFault> {
    use ChaosFault::{DeleteTopic, LyingFsync, Roll, ShortWrites, StallThreads, UnregisterBroker};
    let unbounded = [LyingFsync, Roll, DeleteTopic, UnregisterBroker, StallThreads, ShortWrites];
    section.faults.iter().find(|fault| unbounded.contains(fault))
}

fn reject_unbounded_faults(
    section: &ChaosSection,
    domain: FailureDomain,
) -> Result<(), ScenarioError> {
    if let Some(fault) = unbounded_fault(section) {
        let message =
            format!("`{}` cannot be tested on one {} at a time", fault.keyword(), domain.keyword());
        let help = "remove it from `faults`, or add `failure-domain = \"cluster\"`";
        return Err(ScenarioError::in_file("[chaos]", message).with_help(help));
    }
    Ok(())
}

/// The target nodes of each zone, and of each host outside these zones.
fn domains(
    zones: &[String],
    base: &Scenario,
    section: &ChaosSection,
    names: &ScenarioNames,
) -> Vec<Vec<String>> {
    let mut remaining: Vec<String> = names.cluster_nodes().cloned().collect();
    if let Some(selected) = section.nodes.as_ref().and_then(|nodes| names.static_nodes(nodes)) {
        remaining.extend(names.java_clients.iter().cloned());
        remaining.retain(|node| selected.contains(node));
    }

    // Each node belongs to the first domain that contains it, so zones take priority over hosts.
    let mut domains: Vec<Vec<String>> = Vec::new();
    let zones = zones.chunks(1).map(|zone| names.on_hosts(zone));
    for nodes in zones.chain(power_groups(base, names).into_values()) {
        domains.push(remaining.extract_if(.., |node| nodes.contains(node)).collect());
    }
    // Only programs are left, and each has a host of its own.
    domains.extend(remaining.into_iter().map(|program| vec![program]));
    domains.retain(|nodes| !nodes.is_empty());
    domains
}

/// The longest session timeout that a node has configured.
fn session_timeout(cluster: &Cluster) -> Duration {
    let keys = ["zookeeper.session.timeout.ms", "broker.session.timeout.ms"];
    let set = cluster
        .kafka_nodes()
        .flat_map(|node| keys.into_iter().filter_map(|key| node.property(key)));
    let longest = set.filter_map(|property| property.value.trim().parse().ok()).max();
    Duration::from_millis(longest.unwrap_or_default())
}

/// The longest time that a node needs to stop, start and catch up.
pub(super) fn restart_time(cluster: &Cluster) -> Duration {
    let hardware = &cluster.hardware;
    let mut start_time = Duration::ZERO;
    for time in
        [hardware.broker_start_time, hardware.controller_start_time, hardware.zookeeper_start_time]
    {
        let (StartTime::Always(_, longest) | StartTime::Restarts(_, longest)) = time;
        start_time = start_time.max(longest);
    }
    hardware.broker_stop_time + start_time + hardware.catch_up_time
}

/// The steps of the episodes. A node that a fault has made exit is started again.
pub(super) fn timeline(
    episodes: &[Episode],
    generator: &FaultGenerator<'_>,
    names: &ScenarioNames,
    is_kraft: bool,
) -> Timeline {
    let mut faults = Vec::new();
    for (number, episode) in episodes.iter().enumerate() {
        let aimed = episode.aimed_steps(number, names, is_kraft);
        let mut steps = aimed.unwrap_or_else(|| episode.steps(number, generator, names));
        // After the last episode, the recovery phase restarts the nodes.
        if let Some(next) = episodes.get(number + 1) {
            let restart = start(Selector::nodes(names.cluster_nodes()));
            let times = super::restarts_in(next.at.saturating_sub(episode.end()));
            let repeated =
                restart.every(super::RESTART_INTERVAL).times(times).starting(episode.end());
            steps.push(repeated.best_effort(true).general());
        }
        let kind = episode.kind.keyword();
        faults.extend(steps.into_iter().map(|step| GeneratedFault { kind, step }));
    }
    Timeline { faults, replaced_disk: None }
}

/// The roles whose loss makes a cluster elect a successor.
fn roles(names: &ScenarioNames, is_kraft: bool) -> Vec<Selector> {
    let mut roles =
        vec![Selector::role(if is_kraft { Role::KRaftLeader } else { Role::QuorumLeader })];
    if !is_kraft && !names.brokers.is_empty() {
        roles.push(Selector::role(Role::Controller));
    }
    roles.extend(names.topics.keys().take(ROLE_TOPICS_MAX).map(|topic| Selector::leader(topic, 0)));
    roles
}

impl Episode {
    /// Returns `None` if the episode is not aimed.
    fn aimed_steps(
        &self,
        number: usize,
        names: &ScenarioNames,
        is_kraft: bool,
    ) -> Option<Vec<Step>> {
        let Self { kind, at, lasts, aim: Aim { role, relapse }, .. } = *self;
        role.or(relapse)?;
        let (_, strike) = aimed::FAULTS.iter().find(|(fault, _)| *fault == kind)?;
        let roles = roles(names, is_kraft);
        let role = role.map(|choice| roles[choice as usize % roles.len()].clone());
        let id = format!("aimed-{}", number + 1);
        let nodes = role.unwrap_or_else(|| Selector::nodes(&self.nodes));
        let mut steps = vec![strike(nodes).id(&id).at(at).lasting(lasts)];

        if let Some(choice) = relapse {
            let quorum = if is_kraft { &aimed::KRAFT[..] } else { &aimed::ZOOKEEPER };
            let points = [quorum, &REJOINING].concat();
            let again = strike(Selector::victims(&id)).on(points[choice as usize % points.len()]);
            steps.push(again.starting(at + lasts).within(RELAPSE_WINDOW).lasting(RELAPSE_LENGTH));
        }
        Some(steps.into_iter().map(|step| step.best_effort(true)).collect())
    }

    fn steps(
        &self,
        number: usize,
        generator: &FaultGenerator<'_>,
        names: &ScenarioNames,
    ) -> Vec<Step> {
        let Self { kind, at, lasts, .. } = *self;
        let nodes = Selector::nodes(&self.nodes);
        let others: Vec<_> =
            names.cluster_nodes().filter(|node| !self.nodes.contains(node)).collect();

        let step = match kind {
            ChaosFault::Kill => kill(nodes),
            // The service manager may request the restart first, while the node is still stopping.
            ChaosFault::Stop => stop(nodes).best_effort(true),
            ChaosFault::PowerLoss => power_loss(nodes),
            ChaosFault::Pause => pause(nodes),
            ChaosFault::Isolate => isolate(nodes),
            // Unlike with `isolate`, the clients still reach both sides.
            ChaosFault::Partition if !others.is_empty() => {
                partition(nodes, Selector::nodes(others))
            }
            _ => {
                let mut steps = Vec::new();
                for (index, node) in self.nodes.iter().enumerate() {
                    // The number selects the random streams, so each node needs its own.
                    let number = number * names.cluster_nodes().count() + index;
                    steps.extend(generator.steps(number, kind, node, &[], at, lasts));
                }
                return steps.into_iter().map(|step| step.best_effort(true)).collect();
            }
        };
        vec![step.at(at).lasting(lasts)]
    }
}
