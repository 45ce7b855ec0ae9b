//! Generates the individual faults. Each fault has its own random streams, so removing one does not
//! change the others.

use cluster::Cluster;
use machine::{Duration, Rng, RngKey, SortedSet};
use scenario::ScenarioNames;
use scenario::build::kind::Admin;
use scenario::build::{
    self, DiskOperations, Election, Step, add_members, add_partitions, add_voter, alter_config,
    bit_rot, cancel_reassignment, clock_drift, clock_jump, clock_jump_back, corrupt_packet,
    create_topic, delete_group, delete_topic, describe_quorum, describe_topic, describe_topics,
    elect_leaders, elect_partition_leader, elect_topic_leaders, fail_syncs, fail_writes,
    force_standalone, full_disk, isolate, kill, latency, list_topics, lose_renames, lying_fsync,
    packet_loss, partition, partition_one_way, pause, power_loss, read_back, reassign_partitions,
    remove_voter, service_time, slow_disk, slow_fsync, stall_disk, start, stop, torn_tail,
    unregister_broker, verify_reassignment, wipe,
};
use scenario::chaos::ChaosFault;
use scenario::client::{ClientEntry, ClientWorkload, KnownServers};
use scenario::selector::{NodeState, QuorumName, Role, Selector};

use super::aimed::{self, MakeStep};
use super::{FIRST_FAULT_AT, LOST, Swarm, requests};

/// The fault types used by [`FaultGenerator::maintenance_steps`].
pub const MAINTENANCE_FAULTS: [ChaosFault; 6] = [
    ChaosFault::Kill,
    ChaosFault::Stop,
    ChaosFault::Isolate,
    ChaosFault::CreateTopic,
    ChaosFault::AlterConfig,
    ChaosFault::ReassignPartitions,
];

/// The fault types that a scenario must allow for [`FaultGenerator::coordinator_faults`].
pub const COORDINATOR_FAULTS: [ChaosFault; 4] =
    [ChaosFault::ClientFailure, ChaosFault::Partition, ChaosFault::Stop, ChaosFault::ElectLeaders];

/// A step in the random timeline, and the keyword for its fault type.
pub struct GeneratedFault {
    pub kind: &'static str,
    pub step: Step,
}

pub struct FaultGenerator<'a> {
    swarm: &'a Swarm,
    names: &'a ScenarioNames,
    cluster: &'a Cluster,
    clients: &'a [ClientEntry],
    healed_at: Duration,
}

/// The faults generated for one seed.
pub struct Timeline {
    /// Ordered by time.
    pub faults: Vec<GeneratedFault>,
    /// The broker that gets an empty disk.
    pub replaced_disk: Option<String>,
}

/// A period in which a node is faulty.
struct BrokenNode {
    node: String,
    from: Duration,
    to: Duration,
}

impl<'a> FaultGenerator<'a> {
    pub fn new(
        swarm: &'a Swarm,
        names: &'a ScenarioNames,
        cluster: &'a Cluster,
        clients: &'a [ClientEntry],
        healed_at: Duration,
    ) -> Self {
        Self { swarm, names, cluster, clients, healed_at }
    }

    /// Generates the timeline. `lost` lists the nodes that never recover.
    pub fn generate(&self, lost: &[String]) -> Timeline {
        let mut times = self.generate_times(lost.len());
        let mut broken: Vec<BrokenNode> = Vec::new();
        let mut generated = Vec::new();
        for (number, node) in lost.iter().enumerate() {
            let at = times.swap_remove(number % times.len());
            let mut rng = self.rng(number, "loss");
            let losses: [(&str, MakeStep); 4] = [
                ("kill", kill),
                ("power-loss", power_loss),
                ("pause", pause),
                ("isolate", isolate),
            ];
            let (kind, step) = *rng.choose(&losses).expect("the array is not empty");
            broken.push(BrokenNode { node: node.clone(), from: at, to: self.healed_at });
            let step = step(Selector::node(node)).id(&format!("{LOST}{}", number + 1)).at(at);
            generated.push((at, GeneratedFault { kind, step }));
        }
        let mut has_replaced_disk = false;
        let mut replaced_disk = None;
        for (number, at) in times.into_iter().enumerate() {
            let kind = *self.rng(number, "kind").choose(&self.swarm.faults).expect("not empty");
            let lasts = self.generate_duration(number, at);
            let busy = |period: &BrokenNode| period.from < at + lasts && at < period.to;
            let busy: SortedSet<_> = broken
                .iter()
                .filter(|period| busy(period))
                .map(|period| period.node.clone())
                .collect();
            let mut nodes = self.swarm.nodes.clone();
            if busy.len() as u64 >= self.swarm.at_once {
                nodes.retain(|node| busy.contains(node) && !lost.contains(node));
            } else {
                nodes.retain(|node| !lost.contains(node));
            }
            let Some(node) = self.rng(number, "node").choose(&nodes).cloned() else { continue };
            if kind == ChaosFault::ReplaceDisk && std::mem::replace(&mut has_replaced_disk, true) {
                continue;
            }
            let mut steps = self.steps(number, kind, &node, lost, at, lasts);
            if kind == ChaosFault::ReplaceDisk && !steps.is_empty() {
                replaced_disk = Some(node.clone());
            }
            steps.splice(..0, self.uncommitted_operation(number, kind, lost, at));
            for peer in self.choose_peers(number, kind, &node, lost) {
                steps.extend(self.steps(number, kind, peer, lost, at, lasts));
            }
            broken.push(BrokenNode { node, from: at, to: at + lasts });
            let keyword = kind.keyword();
            generated
                .extend(steps.into_iter().map(|step| (at, GeneratedFault { kind: keyword, step })));
        }
        if self.swarm.splits_successors && lost.is_empty() {
            generated
                .extend(self.successor_faults().into_iter().map(|fault| (FIRST_FAULT_AT, fault)));
        }
        if self.swarm.hits_controller && lost.is_empty() {
            let steps = self.controller_steps().into_iter();
            generated.extend(
                steps.map(|step| (FIRST_FAULT_AT, GeneratedFault { kind: "partition", step })),
            );
        }
        if self.swarm.has_maintenance {
            for (at, kind, step) in self.maintenance_steps(lost) {
                generated.push((at, GeneratedFault { kind, step: step.at(at) }));
            }
        }
        if let (Some((client, coordinator)), []) = (&self.swarm.client_and_coordinator, lost) {
            generated.extend(self.coordinator_faults(client, coordinator));
        }
        if self.swarm.is_aimed {
            generated.extend(self.aimed_faults(lost));
        }
        if let (Some((topic, clients)), []) = (&self.swarm.deleted_topic, lost) {
            generated.extend(self.topic_deletion(topic, clients));
        }
        generated.extend(self.retirement());
        generated.extend(self.quiet_read_back(&broken));
        generated.sort_by_key(|(at, _)| *at);
        // Faults are generated without knowing the cluster state at injection time.
        let faults = generated
            .into_iter()
            .map(|(_, fault)| GeneratedFault { step: fault.step.best_effort(true), ..fault });
        Timeline { faults: faults.collect(), replaced_disk }
    }

    fn aimed_faults(&self, lost: &[String]) -> Vec<(Duration, GeneratedFault)> {
        let coverage_points =
            aimed::coverage_points(self.swarm, self.names, self.cluster.is_kraft());
        let count = self.rng(0, "aimed-count").between(1, 4) as usize;
        let faults = (1..=count).filter_map(|number| {
            let rng = &mut self.rng(number, "aimed");
            let coverage_points = rng.choose(&coverage_points)?;
            let id = format!("aimed-{number}");
            let (at, kind, step) =
                aimed::generate(&id, coverage_points, self.swarm, lost, self.healed_at, rng)?;
            Some((at, GeneratedFault { kind: kind.keyword(), step }))
        });
        faults.collect()
    }

    /// Permanently stops all members of a group, if the run is long enough for its offsets to
    /// expire.
    fn retirement(&self) -> Option<(Duration, GeneratedFault)> {
        let mut rng = self.rng(0, "retirement");
        let groups: Vec<_> = self.swarm.groups.values().collect();
        let step = stop(Selector::nodes(*rng.choose(&groups)?)).at(self.healed_at);
        let is_generated =
            self.swarm.is_long_run && self.swarm.may_fail_clients && rng.random_ratio(1, 2);
        is_generated.then_some((self.healed_at, GeneratedFault { kind: "client-failure", step }))
    }

    /// Reads back all data at the end of the longest fault-free interval, if there is one.
    fn quiet_read_back(&self, broken: &[BrokenNode]) -> Option<(Duration, GeneratedFault)> {
        let quiet_time = |at: Duration| {
            let earlier =
                broken.iter().filter(|period| period.from < at).map(|period| period.to).max()?;
            (earlier < at).then(|| at.saturating_sub(earlier))
        };
        let starts = broken.iter().map(|period| period.from).chain([self.healed_at]);
        let (_, end) = starts.filter_map(|at| Some((quiet_time(at)?, at))).max()?;
        let at = end.saturating_sub(Duration::from_millis(50));
        let fault = GeneratedFault { kind: "read-back", step: read_back().at(at).general() };
        (!self.names.brokers.is_empty()).then_some((at, fault))
    }

    /// Deletes and recreates a topic. In half of the seeds, this happens while a broker is down.
    /// The topic's clients are either stopped during that time or restarted at the end. Otherwise
    /// they would keep using the epochs, sequence numbers and positions of the old topic
    /// (KAFKA-12257).
    fn topic_deletion(
        &self,
        topic: &cluster::Topic,
        clients: &[String],
    ) -> Vec<(Duration, GeneratedFault)> {
        let mut rng = self.rng(0, "topic-deletion");
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        let is_missed = rng.random_ratio(1, 2);
        let are_clients_stopped = rng.random_ratio(1, 3);
        let mut percent = |min: u64, max: u64| {
            Duration::from_millis(rng.between(room * min / 100, room * max / 100).max(1))
        };
        let deleted_at = FIRST_FAULT_AT + percent(10, 40);
        let again = build::topic(&topic.name)
            .partitions(topic.partitions)
            .replication_factor(topic.replication_factor);
        let mut steps = vec![
            (deleted_at, delete_topic(&topic.name).general()),
            (deleted_at + percent(0, 40), create_topic(again).general()),
        ];
        if is_missed && self.names.brokers.len() > 1 {
            let away = kill(Selector::Brokers.any(1)).lasting(percent(40, 90));
            steps.push((FIRST_FAULT_AT, away));
        }
        if !clients.is_empty() && are_clients_stopped {
            let stopped_at = deleted_at.saturating_sub(percent(2, 8));
            let lasts = self.healed_at.saturating_sub(stopped_at);
            steps.push((stopped_at, stop(Selector::nodes(clients)).lasting(lasts)));
        } else if !clients.is_empty() {
            let restarted = kill(Selector::nodes(clients)).lasting(Duration::from_millis(10));
            steps.push((self.healed_at.saturating_sub(Duration::from_millis(20)), restarted));
        }
        let fault = |(at, step): (Duration, Step)| {
            (at, GeneratedFault { kind: "delete-topic", step: step.at(at) })
        };
        steps.into_iter().map(fault).collect()
    }

    /// A member leaves its group and rejoins, a new member joins, or the group is deleted.
    fn group_steps(
        &self,
        kind: ChaosFault,
        rng: &mut Rng,
        at: Duration,
        lasts: Duration,
    ) -> Vec<Step> {
        let groups: Vec<_> = self.swarm.groups.iter().collect();
        let Some((group, members)) = rng.choose(&groups) else { return Vec::new() };
        let away = |members: Selector| stop(members).at(at).lasting(lasts);
        if kind == ChaosFault::DeleteGroup {
            let deleted_at = at + Duration::from_millis(rng.between(0, lasts.as_millis() / 2));
            let delete = delete_group(group).at(deleted_at).general();
            // Deleting a group that has members must be rejected.
            return if rng.random_ratio(1, 4) {
                vec![delete]
            } else {
                vec![away(Selector::nodes(*members)), delete]
            };
        }
        if rng.random_ratio(1, 3) {
            return vec![add_members(group, rng.between(1, 2) as usize).at(at)];
        }
        Vec::from_iter(rng.choose(members).map(|member| away(Selector::node(member))))
    }

    /// Delays requests with a one-way partition. TCP retransmits after 6.2, 12.6, 25.4 and 51 s, so
    /// data sent during a partition arrives long after it heals, even if the sender has closed the
    /// connection and exited.
    fn delay_steps(&self, rng: &mut Rng, node: &str, other: &str, at: Duration) -> Vec<Step> {
        let room = self.healed_at.saturating_sub(at);
        let lasts = [7, 13, 26].map(Duration::from_secs)[rng.below(3) as usize].min(room);
        let (sender, receiver) = match rng.choose(&self.swarm.coordinated_clients) {
            Some(client) if rng.random_ratio(1, 2) => (client.as_str(), node),
            _ => (node, other),
        };
        let held_up = partition_one_way(Selector::node(sender), Selector::node(receiver))
            .at(at)
            .lasting(lasts);
        let third = lasts.divided_by(3);
        if rng.random_ratio(1, 2) || third < Duration::from_millis(1) {
            return vec![held_up];
        }
        vec![held_up, stop(Selector::node(sender)).at(at + third).lasting(third)]
    }

    /// Moves leadership to a broker that one of its followers cannot fetch from, although that
    /// follower is registered.
    fn successor_faults(&self) -> Vec<GeneratedFault> {
        let mut brokers = self.names.brokers.clone();
        self.rng(0, "successors").shuffle(&mut brokers);
        let [stopped, first, second, ..] = &brokers[..] else { return Vec::new() };
        let lasts = self.healed_at.saturating_sub(FIRST_FAULT_AT);
        let fault = |kind, step: Step| GeneratedFault {
            kind,
            step: step.at(FIRST_FAULT_AT).lasting(lasts),
        };
        let [stopped, first, second] = [stopped, first, second].map(|name| Selector::node(name));
        vec![fault("partition", partition(first, second)), fault("stop", stop(stopped))]
    }

    /// Delays a controller request to one broker, and may let another controller take over before
    /// the request arrives. Independent faults almost never coincide like this.
    fn controller_steps(&self) -> Vec<Step> {
        let mut rng = self.rng(0, "controller");
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT);
        let at = FIRST_FAULT_AT;
        let later = FIRST_FAULT_AT + room.divided_by(10);
        let lasts = Duration::from_millis(rng.between(1, room.as_millis().max(1)));
        let controller = Selector::role(Role::Controller);
        let other = Selector::Brokers.without(controller.clone()).any(1);
        let held_up = partition(controller, other).id("held-up");
        let replicas = self.names.brokers.len().min(3) as i16;
        let mut steps = vec![
            held_up.at(at).lasting(lasts),
            create_topic(build::topic("news").replication_factor(replicas)).at(at).general(),
        ];
        if rng.random_ratio(1, 2) {
            let rest = self.healed_at.saturating_sub(later);
            let quorum =
                if self.cluster.is_kraft() { Selector::Controllers } else { Selector::Servers };
            steps.push(partition(Selector::victims("held-up"), quorum).at(later).lasting(rest));
        }
        steps
    }

    /// Deletes a topic, or reassigns and reconfigures it, while one of its brokers is down.
    /// Otherwise such operations finish before a cancellation or failover can interrupt them.
    fn maintenance_steps(&self, lost: &[String]) -> Vec<(Duration, &'static str, Step)> {
        const TOPIC: &str = "maintained";
        let mut rng = self.rng(0, "maintenance");
        let brokers = self.cluster.brokers.iter().filter(|broker| !lost.contains(&broker.name));
        let brokers = brokers.filter(|broker| broker.release.has_reassignment_api());
        let mut brokers: Vec<_> =
            brokers.filter_map(|broker| Some((broker.name.as_str(), broker.id()?))).collect();
        rng.shuffle(&mut brokers);
        let [(victim, away), (_, other), ..] = brokers[..] else { return Vec::new() };
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        let part = |percent: u64| Duration::from_millis((room * percent / 100).max(1));
        let at = |percent| FIRST_FAULT_AT + part(percent);
        let topic = build::topic(TOPIC).replicas([[other], [away]]).config("retention.ms", 600_000);
        let victim = Selector::node(victim);
        let (kind, outage) = if rng.random_ratio(1, 2) {
            ("kill", kill(victim))
        } else {
            ("isolate", isolate(victim))
        };
        let mut steps = vec![
            (at(0), "create-topic", create_topic(topic).general()),
            (at(5), kind, outage.lasting(part(rng.between(20, 80)))),
        ];
        let during_outage = at(rng.between(10, 50));
        if rng.random_ratio(1, 3) {
            steps.push((during_outage, "create-topic", delete_topic(TOPIC).general()));
            return steps;
        }
        let reassign = reassign_partitions(TOPIC, [[away]]).admin_client(true);
        steps.push((at(6), "reassign-partitions", reassign.general()));
        match rng.below(3) {
            0 => {
                let cancel = cancel_reassignment(TOPIC).admin_client(true);
                steps.push((during_outage, "reassign-partitions", cancel.general()));
            }
            // The restart must not bring back a permanently lost node.
            1 if lost.is_empty() => {
                let failover = stop(Selector::role(Role::Controller)).lasting(part(10));
                steps.push((during_outage, "stop", failover));
            }
            _ => {}
        }
        let alter = alter_config(TOPIC, [("retention.ms", 900_000)]).general();
        steps.push((at(rng.between(60, 99)), "alter-config", alter));
        steps
    }

    /// Disrupts a client, and moves its coordinator away and back in the middle of the rebalance or
    /// transaction. A network partition from other brokers keeps the coordinator's writes
    /// uncommitted.
    fn coordinator_faults(
        &self,
        client: &str,
        coordinator: &Selector,
    ) -> Vec<(Duration, GeneratedFault)> {
        let mut rng = self.rng(0, "coordinator");
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        let [is_partitioned, is_stopped, is_killed] =
            [4, 6, 5].map(|eighths| rng.random_ratio(eighths, 8));
        let others = Selector::Brokers.without(coordinator.clone());
        let peers = if rng.random_ratio(1, 2) { others.clone().any(1) } else { others.clone() };
        // Either the sessions of all group members expire, or a batch arrives after its transaction
        // has timed out.
        let unreachable = if rng.random_ratio(1, 2) { Selector::Brokers } else { others };
        let clients = Selector::nodes(&self.swarm.coordinated_clients);
        let mut percent = |min: u64, max: u64| {
            Duration::from_millis(rng.between(room * min / 100, room * max / 100).max(1))
        };
        let mut faults = Vec::new();
        let mut add = |kind, step: Step, after: Duration| {
            let at = FIRST_FAULT_AT + after;
            faults.push((at, GeneratedFault { kind, step: step.at(at) }));
        };
        if is_partitioned {
            let step = partition(coordinator.clone(), peers);
            add("partition", step.lasting(percent(30, 80)), percent(0, 15));
        }
        if is_stopped {
            add("stop", stop(coordinator.clone()).lasting(percent(3, 15)), percent(15, 40));
            add("elect-leaders", elect_leaders(Election::Preferred).general(), percent(50, 70));
        }
        let (step, after, lasts) = if is_killed {
            (kill(Selector::node(client)), percent(30, 55), percent(1, 20))
        } else {
            (partition(clients, unreachable), percent(0, 20), percent(30, 80))
        };
        add("client-failure", step.lasting(lasts), after);
        faults
    }

    /// Sometimes partitions the active KRaft controller from its quorum just before an operation.
    /// The controller appends the records and later has to discard them.
    fn uncommitted_operation(
        &self,
        number: usize,
        kind: ChaosFault,
        lost: &[String],
        at: Duration,
    ) -> Option<Step> {
        use ChaosFault::*;
        let mut rng = self.rng(number, "uncommitted");
        let is_generated = matches!(
            kind,
            ChangeVoters | CreateTopic | AddPartitions | AlterConfig | ReassignPartitions
        ) && self.cluster.is_kraft()
            && self.swarm.faults.contains(&Partition)
            && self.swarm.is_aimed
            && lost.is_empty()
            && rng.random_ratio(1, 2);
        let lasts =
            Duration::from_millis(rng.between(3_000, 8_000)).min(self.healed_at.saturating_sub(at));
        let followers = Selector::InState(NodeState::Following, QuorumName::Controller);
        let step = partition(Selector::role(Role::KRaftLeader), followers);
        is_generated.then(|| step.at(at).lasting(lasts))
    }

    /// The other nodes of the same type that a correlated fault affects.
    fn choose_peers(
        &self,
        number: usize,
        kind: ChaosFault,
        node: &String,
        lost: &[String],
    ) -> Vec<&'a String> {
        use ChaosFault::{Isolate, Kill, Pause, PowerLoss, StallDisk};
        if !self.swarm.is_correlated
            || !matches!(kind, Isolate | Kill | Pause | PowerLoss | StallDisk)
        {
            return Vec::new();
        }
        let is_broker = |name| self.names.brokers.contains(name);
        let mut rng = self.rng(number, "peers");
        let others =
            self.swarm.nodes.iter().filter(|other| *other != node && !lost.contains(other));
        others
            .filter(|other| is_broker(*other) == is_broker(node) && rng.random_ratio(1, 2))
            .collect()
    }

    fn rng(&self, number: usize, purpose: &'static str) -> Rng {
        let key = RngKey { component: number as u64 + 1, purpose };
        Rng::for_key(self.swarm.seed, "chaos", 0, key)
    }

    /// Generates the fault times, with at least one per lost node.
    fn generate_times(&self, lost: usize) -> Vec<Duration> {
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        let count = (self.swarm.count as usize).max(lost);
        let mut times: Vec<Duration> = Vec::new();
        for number in 0..count {
            let mut rng = self.rng(number, "at");
            let anywhere = FIRST_FAULT_AT + Duration::from_millis(rng.below(room.max(1)));
            let soon = Duration::from_millis(rng.between(1, 400));
            // In a burst, a fault closely follows the previous one.
            let at = match times.last() {
                Some(before) if self.swarm.is_burst && rng.random_ratio(3, 4) => *before + soon,
                _ => anywhere,
            };
            times.push(at.min(self.healed_at.saturating_sub(Duration::from_millis(20))));
        }
        times
    }

    /// Generates the duration of a fault, which ends no later than `healed_at`.
    fn generate_duration(&self, number: usize, at: Duration) -> Duration {
        let (min, max) = self.swarm.lasts;
        let room = self.healed_at.saturating_sub(at).as_millis().max(1);
        let min = min.as_millis().min(room);
        let max = max.as_millis().min(room);
        // All orders of magnitude are equally likely for the duration.
        let mut rng = self.rng(number, "lasts");
        let mut max = max.max(min);
        while max / 4 > min && rng.random_ratio(1, 2) {
            max /= 4;
        }
        Duration::from_millis(rng.between(min, max))
    }

    pub fn steps(
        &self,
        number: usize,
        kind: ChaosFault,
        node: &str,
        lost: &[String],
        at: Duration,
        lasts: Duration,
    ) -> Vec<Step> {
        let mut rng = self.rng(number, "how");
        let millis = Duration::from_millis;
        let timed = |step: Step| step.at(at);
        let tool = |step: Step<Admin>| step.at(at).general();
        let lasting = |step: Step| step.at(at).lasting(lasts);
        // Healing a link fault restores the link. For a link to a lost node, that would bring the
        // node back.
        let remaining = |nodes: &'a [String]| nodes.iter().filter(|name| !lost.contains(name));
        let servers = &self.names.servers;
        let brokers = &self.names.brokers;
        let others: Vec<&String> =
            remaining(servers).chain(remaining(brokers)).filter(|name| *name != node).collect();
        let other = rng.choose(&others).map_or(node, |other| other.as_str());
        // Adding partitions to an internal topic would break its mapping of keys to partitions.
        let topics =
            self.names.topics.keys().filter(|name| !broker::topic_names::is_internal(name));
        let deleted = self.swarm.deleted_topic.as_ref().map(|(topic, _)| &*topic.name);
        let topics: Vec<&String> = topics.filter(|topic| Some(topic.as_str()) != deleted).collect();
        let topic = rng.choose(&topics).map(|topic| topic.as_str());
        let is_broker = self.names.brokers.iter().any(|broker| broker == node);
        let target = || Selector::node(node);
        let peer = Selector::node(other);
        vec![match kind {
            ChaosFault::Kill => lasting(kill(target())),
            ChaosFault::Stop => lasting(stop(target())),
            // ZooKeeper may not start after a torn write, which could leave no majority.
            ChaosFault::PowerLoss
                if rng.random_ratio(1, 2)
                    && (is_broker
                        || self.cluster.is_kraft()
                        || remaining(servers).count() == servers.len()) =>
            {
                return vec![timed(torn_tail(target())), lasting(power_loss(target()))];
            }
            ChaosFault::PowerLoss => lasting(power_loss(target())),
            ChaosFault::Pause => lasting(pause(target())),
            ChaosFault::Isolate => lasting(isolate(target())),
            ChaosFault::Partition => lasting(partition(target(), peer)),
            ChaosFault::OneWayPartition => lasting(partition_one_way(target(), peer)),
            ChaosFault::PacketLoss => {
                lasting(packet_loss(target(), peer, rng.between(1, 40) as u32 * 10_000))
            }
            ChaosFault::Latency => {
                let max = rng.between(5, 3_000);
                lasting(latency(target(), peer, millis(max / 4)..=millis(max)))
            }
            ChaosFault::SlowFsync => {
                let max = rng.between(20, 5_000);
                lasting(slow_fsync(target(), millis(max / 4)..=millis(max)))
            }
            ChaosFault::StallDisk => lasting(stall_disk(target())),
            ChaosFault::FullDisk => lasting(full_disk(target(), rng.below(20_000))),
            ChaosFault::FailDisk if rng.random_ratio(1, 2) => lasting(fail_writes(target())),
            ChaosFault::FailDisk => lasting(fail_syncs(target())),
            ChaosFault::ClockJump => {
                let jump = if rng.random_ratio(1, 2) { clock_jump } else { clock_jump_back };
                let by = rng.between(1, 100) * [100, 1_000, 60_000][rng.below(3) as usize];
                lasting(jump(target(), millis(by)))
            }
            ChaosFault::ClockDrift => {
                let ppm = rng.between(100, 200_000) as i64;
                lasting(clock_drift(target(), if rng.random_ratio(1, 2) { ppm } else { -ppm }))
            }
            ChaosFault::ChangeVoters => {
                let controllers = remaining(servers).map(String::as_str).collect::<Vec<_>>();
                let voter = Selector::node(rng.choose(&controllers).copied().unwrap_or(node));
                let add = || add_voter(Selector::observers(QuorumName::Controller).any(1));
                // If a voter were removed, the permanently lost voters could make up half of the
                // quorum.
                let may_remove = controllers.len() == servers.len();
                let (first, second) = match rng.below(if may_remove { 4 } else { 1 }) {
                    0 => (add(), add()),
                    1 => (add(), remove_voter(voter)),
                    2 => (remove_voter(Selector::role(Role::KRaftLeader)), add()),
                    _ => (remove_voter(voter.clone()), add_voter(voter)),
                };
                return vec![tool(first), second.at(at + lasts).general()];
            }
            ChaosFault::ExpireSession | ChaosFault::ElectLeaders if brokers.is_empty() => {
                return Vec::new();
            }
            ChaosFault::ExpireSession => {
                let others = remaining(if is_broker { servers } else { brokers });
                lasting(partition(target(), Selector::nodes(others)))
            }
            ChaosFault::ElectLeaders => tool(match (topic, rng.below(4)) {
                (Some(topic), 0) => elect_topic_leaders(Election::Preferred, topic),
                (Some(topic), 1) => elect_partition_leader(Election::Preferred, topic, 0),
                _ => elect_leaders(Election::Preferred),
            }),
            ChaosFault::AlterConfig => match topic {
                Some(topic) => {
                    let replicas = self.replication_factor(topic);
                    let setting = match rng.below(6) {
                        0 => ("retention.bytes", rng.between(100_000, 1_000_000)),
                        1 => ("retention.ms", rng.between(5_000, 60_000)),
                        2 => ("flush.messages", rng.between(1, 100)),
                        _ => (
                            "min.insync.replicas",
                            rng.between(1, replicas + 1).min(replicas.max(1)),
                        ),
                    };
                    tool(alter_config(topic, [setting]))
                }
                None => return Vec::new(),
            },
            ChaosFault::CreateTopic if !self.names.brokers.is_empty() => {
                let name = format!("extra-{}", number + 1);
                let replicas = rng.between(1, self.names.brokers.len().min(3) as u64);
                let extra = build::topic(&name)
                    .partitions(rng.between(1, 4) as i32)
                    .replication_factor(replicas as i16)
                    .min_insync_replicas(rng.between(1, replicas) as u32);
                let create = tool(create_topic(extra).id(&format!("create-{}", number + 1)));
                let delete = delete_topic(&name).at(at + lasts).general();
                return if rng.random_ratio(1, 2) { vec![create, delete] } else { vec![create] };
            }
            ChaosFault::AddPartitions => match topic {
                Some(topic) => {
                    let known = self.names.topics.get(topic).copied().flatten().unwrap_or(1);
                    let more = rng.between(1, 3) as i32;
                    tool(add_partitions(topic, known + more))
                }
                None => return Vec::new(),
            },
            ChaosFault::ReassignPartitions => {
                return self.reassignment_steps(&mut rng, lost, at, lasts);
            }
            ChaosFault::ClientFailure => match rng.choose(&self.swarm.coordinated_clients) {
                Some(client) if rng.random_ratio(1, 3) => lasting(pause(Selector::node(client))),
                Some(client) if rng.random_ratio(1, 2) => lasting(kill(Selector::node(client))),
                Some(client) => timed(kill(Selector::node(client))),
                None => return Vec::new(),
            },
            ChaosFault::CreateTopic => return Vec::new(),
            ChaosFault::Wipe => timed(wipe(target())),
            ChaosFault::LyingFsync => lasting(lying_fsync(target())),
            ChaosFault::BitRot => {
                let path = if is_broker || self.cluster.is_kraft() { ".log" } else { "log." };
                timed(bit_rot(target(), path))
            }
            ChaosFault::CorruptPacket => timed(corrupt_packet(target(), peer)),
            ChaosFault::LoseRenames => {
                return vec![timed(lose_renames(target())), lasting(power_loss(target()))];
            }
            ChaosFault::ServiceTime => {
                let (nodes, per_input) = (target(), millis(rng.between(1, 30)));
                lasting(service_time(nodes, per_input, rng.between(0, 1_000)))
            }
            ChaosFault::ChangeMembers | ChaosFault::DeleteGroup => {
                return self.group_steps(kind, &mut rng, at, lasts);
            }
            ChaosFault::DelayRequests => return self.delay_steps(&mut rng, node, other, at),
            ChaosFault::Describe | ChaosFault::UncleanElection if brokers.is_empty() => {
                return Vec::new();
            }
            ChaosFault::Describe => tool(match (topic, rng.below(4)) {
                (_, 0) => list_topics(),
                (_, 1) if self.cluster.is_kraft() => describe_quorum(),
                (Some(topic), 2) => match self.clients.iter().find_map(bootstrap_servers) {
                    Some(addresses) => describe_topic(topic).bootstrap(addresses),
                    None => describe_topic(topic),
                },
                _ => describe_topics(),
            }),
            ChaosFault::UncleanElection => match topic {
                Some(topic) if rng.random_ratio(1, 2) => {
                    tool(alter_config(topic, [("unclean.leader.election.enable", true)]))
                }
                _ => tool(elect_leaders(Election::Unclean)),
            },
            ChaosFault::ReplaceDisk
                if is_broker && !servers.iter().any(|server| server == node) =>
            {
                return vec![timed(wipe(target())), start(target()).at(at + lasts).general()];
            }
            ChaosFault::ForceStandalone if self.cluster.is_kraft() && !is_broker => {
                timed(force_standalone(target()))
            }
            ChaosFault::ReplaceDisk | ChaosFault::ForceStandalone => return Vec::new(),
            ChaosFault::SlowDisk => {
                let all = [DiskOperations::Reads, DiskOperations::Writes, DiskOperations::All];
                let latency = millis(rng.between(10, 3_000));
                lasting(slow_disk(target(), all[rng.below(3) as usize], latency))
            }
            ChaosFault::FailRequests
                if self.swarm.fails_server_requests && is_broker && rng.random_ratio(1, 2) =>
            {
                requests::server_step(node, self.cluster.is_kraft(), self.swarm, &mut rng)
                    .starting(at)
            }
            ChaosFault::FailRequests => {
                let client = rng.choose(self.clients).filter(|_| self.swarm.may_hit_clients);
                return Vec::from_iter(
                    client.and_then(|client| requests::step(client, at, lasts, &mut rng)),
                );
            }
            ChaosFault::UnregisterBroker => {
                let broker = lost.iter().find(|node| brokers.contains(node));
                let broker = broker.filter(|_| self.cluster.is_kraft());
                let step = broker.map(|broker| unregister_broker(Selector::node(broker)));
                // Unregister only a permanently lost broker, because a running one would not
                // register again.
                return Vec::from_iter(step.map(|step| step.at(self.healed_at).general()));
            }
            ChaosFault::DeleteTopic | ChaosFault::Roll => {
                unreachable!("these faults are generated once per run")
            }
        }]
    }

    /// Reassigns a partition to random replicas, without reducing the replication factor.
    fn reassignment_steps(
        &self,
        rng: &mut Rng,
        lost: &[String],
        at: Duration,
        lasts: Duration,
    ) -> Vec<Step> {
        // In ZooKeeper mode, a broker that misses its removal keeps the log, and mistakes it for a
        // log of the next topic with the same name (KIP-550).
        let deleted =
            if self.cluster.is_kraft() { None } else { self.swarm.deleted_topic.as_ref() };
        let topics = self.cluster.user_topics();
        let topics: Vec<_> = topics
            .filter(|topic| deleted.is_none_or(|(deleted, _)| deleted.name != topic.name))
            .collect();
        let Some(topic) = rng.choose(&topics) else { return Vec::new() };
        let brokers = self.cluster.brokers.iter().filter(|broker| !lost.contains(&broker.name));
        let brokers = brokers.filter(|broker| broker.release.has_reassignment_api());
        let mut ids: Vec<i32> = brokers.filter_map(cluster::Broker::id).collect();
        let fewest = self.replication_factor(&topic.name) as usize;
        if ids.len() < fewest {
            return Vec::new();
        }
        rng.shuffle(&mut ids);
        ids.truncate(fewest + usize::from(rng.random_ratio(1, 4)));
        let partition = rng.below(topic.partitions.unsigned_abs().into()) as i32;
        let followers = (fewest + ids.len() - 1) as u64;
        let start = reassign_partitions(&topic.name, [ids]).partition(partition);
        if rng.random_ratio(1, 3) && self.cluster.topics.iter().all(|topic| topic.sizes.is_empty())
        {
            // If the throttle were below the leader's total traffic to its old and new followers,
            // the reassignment would never finish.
            let throttle = self.bytes_per_second() * followers * rng.between(2, 6);
            let verify = verify_reassignment(&topic.name).at(at + lasts).general();
            if !lost.is_empty() || rng.random_ratio(1, 2) {
                return vec![start.throttle(throttle).at(at).general(), verify];
            }
            // A throttle that keeps replicas from catching up is raised in the recovery phase. Try
            // several times, because the tool may fail while a broker is still starting.
            let low = (self.bytes_per_second() / rng.between(1, 8)).max(1);
            let raises = [5, 15, 25].map(|seconds| {
                let at = self.healed_at + Duration::from_secs(seconds);
                start.clone().throttle(throttle * 100).at(at).general()
            });
            let first = [start.throttle(low).at(at).general(), verify];
            return first.into_iter().chain(raises).collect();
        }
        // Use the admin client, because the command-line tool would reject a broker that is down.
        let start = start.admin_client(true).at(at).general();
        let cancel = cancel_reassignment(&topic.name).admin_client(true).at(at + lasts).general();
        if rng.random_ratio(1, 4) { vec![start, cancel] } else { vec![start] }
    }

    /// An upper bound on the write throughput of all clients, including batch headers.
    fn bytes_per_second(&self) -> u64 {
        const OVERHEAD: u64 = 100;
        let rate = |client: &ClientEntry| match &client.work {
            ClientWorkload::Produce(work) => {
                let batch = u64::from(work.records) * (u64::from(work.bytes) + OVERHEAD);
                batch * 1_000_000 / work.every.as_micros().max(1)
            }
            _ => 0,
        };
        let pipelines = self
            .clients
            .iter()
            .any(|client| client.work.group().and(client.work.producer()).is_some());
        (self.clients.iter().map(rate).sum::<u64>() * (1 + u64::from(pipelines))).max(500)
    }

    fn replication_factor(&self, topic: &str) -> u64 {
        let topic = self.cluster.topics.iter().find(|declared| declared.name == topic);
        topic.map_or(1, |topic| u64::try_from(topic.replication_factor).unwrap_or(1))
    }
}

fn bootstrap_servers(client: &ClientEntry) -> Option<&Vec<String>> {
    match &client.servers {
        KnownServers::BootstrapServers(addresses) => Some(addresses),
        _ => None,
    }
}
