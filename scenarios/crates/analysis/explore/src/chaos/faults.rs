//! Generates the individual faults. Each fault has its own random streams, so removing one does not
//! change the others.

use cluster::Cluster;
use machine::{Duration, Rng, RngKey, SortedSet};
use scenario::ScenarioNames;
use scenario::build::{
    self, DiskOperations, Election, Step, add_members, add_partitions, add_voter, alter_config,
    bit_rot, cancel_reassignment, clock_drift, clock_jump, clock_jump_back, corrupt_packet,
    create_topic, delete_group, delete_topic, describe_quorum, describe_topic, describe_topics,
    elect_leaders, elect_partition_leader, elect_topic_leaders, fail_syncs, fail_writes,
    force_standalone, full_disk, isolate, kill, latency, list_topics, lose_renames, lying_fsync,
    packet_loss, partition, partition_one_way, pause, power_loss, read_back, reassign_partitions,
    remove_voter, service_time, short_writes, slow_disk, slow_fsync, stall_disk, stall_threads,
    start, stop, torn_tail, unregister_broker, verify_reassignment, wipe,
};
use scenario::chaos::ChaosFault;
use scenario::client::{ClientEntry, ClientWorkload, KnownServers};
use scenario::condition::Condition;
use scenario::selector::{NodeState, QuorumName, Role, Selector};

use super::aimed::{self, AimedFault, MakeStep};
use super::{FIRST_FAULT_AT, HEALED, LOST, Swarm, requests};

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
        // Each permanent loss takes one of the times. The temporary faults get the rest.
        for (number, node) in lost.iter().enumerate() {
            let at = times.swap_remove(number % times.len());
            let mut rng = self.rng(number, "loss");
            let losses: [(&str, MakeStep); 4] = [
                ("kill", kill),
                ("power-loss", power_loss),
                ("pause", pause),
                ("isolate", isolate),
            ];
            let (mut kind, mut step) = *rng.choose(&losses).expect("the array is not empty");
            // The node must be lost even if it has a last copy, so its disk is spared instead.
            if kind == "power-loss" && self.swarm.is_budgeted && self.names.brokers.contains(node) {
                (kind, step) = losses[0];
            }
            broken.push(BrokenNode { node: node.clone(), from: at, to: self.healed_at });
            let step = step(Selector::node(node)).id(&format!("{LOST}{}", number + 1)).at(at);
            generated.push((at, GeneratedFault { kind, step }));
        }

        let mut has_replaced_disk = false;
        let mut replaced_disk = None;
        for (number, at) in times.into_iter().enumerate() {
            let kind = *self.rng(number, "kind").choose(&self.swarm.faults).expect("not empty");
            let lasts = self.generate_duration(number, at);

            let busy: SortedSet<_> = broken
                .iter()
                .filter(|period| period.from < at + lasts && at < period.to)
                .map(|period| period.node.clone())
                .collect();
            let mut nodes = self.swarm.nodes.clone();
            if busy.len() as u64 >= self.swarm.at_once {
                // No further node may fail, so the fault hits one that is already faulty.
                nodes.retain(|node| busy.contains(node) && !lost.contains(node));
            } else {
                nodes.retain(|node| !lost.contains(node));
            }
            let Some(node) = self.rng(number, "node").choose(&nodes).cloned() else { continue };

            // At most one disk is replaced in a run.
            if kind == ChaosFault::ReplaceDisk {
                if has_replaced_disk {
                    continue;
                }
                has_replaced_disk = true;
            }

            let mut steps = self.steps(number, kind, &node, lost, at, lasts);
            if kind == ChaosFault::ReplaceDisk && !steps.is_empty() {
                replaced_disk = Some(node.clone());
            }
            if let Some(step) = self.uncommitted_operation(number, kind, lost, at) {
                steps.insert(0, step);
            }
            for peer in self.choose_peers(number, kind, &node, lost) {
                steps.extend(self.steps(number, kind, peer, lost, at, lasts));
            }

            broken.push(BrokenNode { node, from: at, to: at + lasts });
            for step in steps {
                generated.push((at, GeneratedFault { kind: kind.keyword(), step }));
            }
        }

        generated.extend(self.combined_faults(lost));
        generated.extend(self.quiet_read_back(&broken));

        generated.sort_by_key(|(at, _)| *at);
        // Faults are generated without knowing the cluster state at injection time.
        let faults = generated
            .into_iter()
            .map(|(_, fault)| GeneratedFault { step: fault.step.best_effort(true), ..fault });
        Timeline { faults: faults.collect(), replaced_disk }
    }

    /// The sequences of related faults that the swarm configuration enables.
    fn combined_faults(&self, lost: &[String]) -> Vec<(Duration, GeneratedFault)> {
        let mut generated = Vec::new();
        if self.swarm.splits_successors && lost.is_empty() {
            generated.extend(self.successor_faults());
        }
        if self.swarm.hits_controller && lost.is_empty() {
            for step in self.controller_steps() {
                generated.push((FIRST_FAULT_AT, GeneratedFault { kind: "partition", step }));
            }
        }
        if self.swarm.has_maintenance {
            generated.extend(self.maintenance_steps(lost));
        }
        if let Some((client, coordinator)) = &self.swarm.client_and_coordinator
            && lost.is_empty()
        {
            generated.extend(self.coordinator_faults(client, coordinator));
        }
        if self.swarm.is_aimed {
            generated.extend(self.aimed_faults(lost));
        }
        if let Some((topic, clients)) = &self.swarm.deleted_topic
            && lost.is_empty()
        {
            generated.extend(self.topic_deletion(topic, clients));
        }
        for kind in &self.swarm.jvm_faults {
            let make = if *kind == ChaosFault::StallThreads { stall_threads } else { short_writes };
            let step = make(Selector::nodes(&self.swarm.nodes)).lasting(self.share(100));
            generated.push(fault_at(FIRST_FAULT_AT, kind.keyword(), step));
        }
        generated.extend(self.retirement());
        generated
    }

    /// A percentage of the period in which faults occur.
    fn share(&self, percent: u64) -> Duration {
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        Duration::from_millis((room * percent / 100).max(1))
    }

    /// Between `min` and `max` percent of the period in which faults occur.
    fn random_share(&self, min: u64, max: u64, rng: &mut Rng) -> Duration {
        let room = self.healed_at.saturating_sub(FIRST_FAULT_AT).as_millis();
        Duration::from_millis(rng.between(room * min / 100, room * max / 100).max(1))
    }

    fn aimed_faults(&self, lost: &[String]) -> Vec<(Duration, GeneratedFault)> {
        let coverage_points =
            aimed::coverage_points(self.swarm, self.names, self.cluster.is_kraft());
        let count = self.rng(0, "aimed-count").between(1, 4) as usize;
        (1..=count)
            .filter_map(|number| {
                let rng = &mut self.rng(number, "aimed");
                let coverage_points = rng.choose(&coverage_points)?;
                let id = format!("aimed-{number}");
                let AimedFault { starting, kind, step } =
                    aimed::generate(&id, coverage_points, self.swarm, lost, self.healed_at, rng)?;
                Some((starting, GeneratedFault { kind: kind.keyword(), step }))
            })
            .collect()
    }

    /// Permanently stops all members of a group, if the run is long enough for its offsets to
    /// expire.
    fn retirement(&self) -> Option<(Duration, GeneratedFault)> {
        let mut rng = self.rng(0, "retirement");
        let groups: Vec<_> = self.swarm.groups.values().collect();
        let members = Selector::nodes(*rng.choose(&groups)?);
        if !self.swarm.is_long_run || !self.swarm.may_fail_clients || !rng.random_ratio(1, 2) {
            return None;
        }
        Some(fault_at(self.healed_at, "client-failure", stop(members)))
    }

    /// Reads back all data at the end of the longest fault-free interval, if there is one.
    fn quiet_read_back(&self, broken: &[BrokenNode]) -> Option<(Duration, GeneratedFault)> {
        if self.names.brokers.is_empty() {
            return None;
        }
        let starts = broken.iter().map(|period| period.from).chain([self.healed_at]);
        let (_, end) = starts.filter_map(|at| Some((quiet_time_before(at, broken)?, at))).max()?;
        let at = end.saturating_sub(Duration::from_millis(50));
        let fault = GeneratedFault { kind: "read-back", step: read_back().at(at).general() };
        Some((at, fault))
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
        let rng = &mut self.rng(0, "topic-deletion");
        let is_missed = rng.random_ratio(1, 2);
        let are_clients_stopped = rng.random_ratio(1, 3);

        let deleted_at = FIRST_FAULT_AT + self.random_share(10, 40, rng);
        let again = build::topic(&topic.name)
            .partitions(topic.partitions)
            .replication_factor(topic.replication_factor);
        let mut steps = vec![
            (deleted_at, delete_topic(&topic.name).general()),
            (deleted_at + self.random_share(0, 40, rng), create_topic(again).general()),
        ];

        if is_missed && self.names.brokers.len() > 1 {
            let away = kill(Selector::Brokers.any(1)).lasting(self.random_share(40, 90, rng));
            steps.push((FIRST_FAULT_AT, away));
        }

        if !clients.is_empty() && are_clients_stopped {
            let stopped_at = deleted_at.saturating_sub(self.random_share(2, 8, rng));
            let lasts = self.healed_at.saturating_sub(stopped_at);
            steps.push((stopped_at, stop(Selector::nodes(clients)).lasting(lasts)));
        } else if !clients.is_empty() {
            let restarted = kill(Selector::nodes(clients)).lasting(Duration::from_millis(10));
            steps.push((self.healed_at.saturating_sub(Duration::from_millis(20)), restarted));
        }
        steps.into_iter().map(|(at, step)| fault_at(at, "delete-topic", step)).collect()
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
        if kind == ChaosFault::DeleteGroup {
            let deleted_at = at + Duration::from_millis(rng.between(0, lasts.as_millis() / 2));
            let delete = delete_group(group).at(deleted_at).general();
            // Deleting a group that has members must be rejected.
            return if rng.random_ratio(1, 4) {
                vec![delete]
            } else {
                vec![stop(Selector::nodes(*members)).at(at).lasting(lasts), delete]
            };
        }

        if rng.random_ratio(1, 3) {
            return vec![add_members(group, rng.between(1, 2) as usize).at(at)];
        }
        let Some(member) = rng.choose(members) else { return Vec::new() };
        vec![stop(Selector::node(member)).at(at).lasting(lasts)]
    }

    /// Delays requests with a one-way partition. TCP retransmits after 6.2, 12.6, 25.4 and 51 s, so
    /// data sent during a partition arrives long after it heals, even if the sender has closed the
    /// connection and exited.
    fn delay_steps(&self, rng: &mut Rng, node: &str, other: &str, at: Duration) -> Vec<Step> {
        let room = self.healed_at.saturating_sub(at);
        let lasts = Duration::from_secs([7, 13, 26][rng.below(3) as usize]).min(room);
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
    fn successor_faults(&self) -> Vec<(Duration, GeneratedFault)> {
        let mut brokers = self.names.brokers.clone();
        self.rng(0, "successors").shuffle(&mut brokers);
        let [stopped, first, second, ..] = &brokers[..] else { return Vec::new() };
        let lasts = self.healed_at.saturating_sub(FIRST_FAULT_AT);
        let split = partition(Selector::node(first), Selector::node(second));
        vec![
            fault_at(FIRST_FAULT_AT, "partition", split.lasting(lasts)),
            fault_at(FIRST_FAULT_AT, "stop", stop(Selector::node(stopped)).lasting(lasts)),
        ]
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
    fn maintenance_steps(&self, lost: &[String]) -> Vec<(Duration, GeneratedFault)> {
        const TOPIC: &str = "maintained";
        let mut rng = self.rng(0, "maintenance");
        let mut brokers: Vec<_> = self
            .cluster
            .brokers
            .iter()
            .filter(|broker| !lost.contains(&broker.name))
            .filter(|broker| broker.release.has_reassignment_api())
            .filter_map(|broker| Some((broker.name.as_str(), broker.id()?)))
            .collect();
        rng.shuffle(&mut brokers);
        let [(victim, away), (_, other), ..] = brokers[..] else { return Vec::new() };

        let at = |percent| FIRST_FAULT_AT + self.share(percent);
        let topic = build::topic(TOPIC).replicas([[other], [away]]).config("retention.ms", 600_000);
        let victim = Selector::node(victim);
        let (kind, outage) = if rng.random_ratio(1, 2) {
            ("kill", kill(victim))
        } else {
            ("isolate", isolate(victim))
        };
        let mut steps = vec![
            fault_at(at(0), "create-topic", create_topic(topic).general()),
            fault_at(at(5), kind, outage.lasting(self.share(rng.between(20, 80)))),
        ];

        let during_outage = at(rng.between(10, 50));
        if rng.random_ratio(1, 3) {
            steps.push(fault_at(during_outage, "create-topic", delete_topic(TOPIC).general()));
            return steps;
        }

        // The only target replica is on the broker that is away, so the move stays in progress.
        let reassign = reassign_partitions(TOPIC, [[away]]).admin_client(true);
        steps.push(fault_at(at(6), "reassign-partitions", reassign.general()));
        match rng.below(3) {
            0 => {
                let cancel = cancel_reassignment(TOPIC).admin_client(true);
                steps.push(fault_at(during_outage, "reassign-partitions", cancel.general()));
            }
            // The restart must not bring back a permanently lost node.
            1 if lost.is_empty() => {
                let failover = stop(Selector::role(Role::Controller)).lasting(self.share(10));
                steps.push(fault_at(during_outage, "stop", failover));
            }
            _ => {}
        }

        let alter = alter_config(TOPIC, [("retention.ms", 900_000)]).general();
        steps.push(fault_at(at(rng.between(60, 99)), "alter-config", alter));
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
        let rng = &mut self.rng(0, "coordinator");
        let is_partitioned = rng.random_ratio(4, 8);
        let is_stopped = rng.random_ratio(6, 8);
        let is_killed = rng.random_ratio(5, 8);
        let others = Selector::Brokers.without(coordinator.clone());
        let peers = if rng.random_ratio(1, 2) { others.clone().any(1) } else { others.clone() };
        // Either the sessions of all group members expire, or a batch arrives after its transaction
        // has timed out.
        let unreachable = if rng.random_ratio(1, 2) { Selector::Brokers } else { others };
        let clients = Selector::nodes(&self.swarm.coordinated_clients);

        let mut faults = Vec::new();
        if is_partitioned {
            let step =
                partition(coordinator.clone(), peers).lasting(self.random_share(30, 80, rng));
            let at = FIRST_FAULT_AT + self.random_share(0, 15, rng);
            faults.push(fault_at(at, "partition", step));
        }
        if is_stopped {
            let step = stop(coordinator.clone()).lasting(self.random_share(3, 15, rng));
            let at = FIRST_FAULT_AT + self.random_share(15, 40, rng);
            faults.push(fault_at(at, "stop", step));
            let at = FIRST_FAULT_AT + self.random_share(50, 70, rng);
            faults.push(fault_at(
                at,
                "elect-leaders",
                elect_leaders(Election::Preferred).general(),
            ));
        }
        if is_killed {
            let at = FIRST_FAULT_AT + self.random_share(30, 55, rng);
            let step = kill(Selector::node(client)).lasting(self.random_share(1, 20, rng));
            faults.push(fault_at(at, "client-failure", step));
        } else {
            let at = FIRST_FAULT_AT + self.random_share(0, 20, rng);
            let step = partition(clients, unreachable).lasting(self.random_share(30, 80, rng));
            faults.push(fault_at(at, "client-failure", step));
        }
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
        if !is_generated {
            return None;
        }

        let followers = Selector::InState(NodeState::Following, QuorumName::Controller);
        let step = partition(Selector::role(Role::KRaftLeader), followers);
        Some(step.at(at).lasting(lasts))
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

        let brokers = &self.names.brokers;
        let mut rng = self.rng(number, "peers");
        let mut peers = Vec::new();
        for other in remaining(&self.swarm.nodes, lost) {
            let has_same_type = brokers.contains(other) == brokers.contains(node);
            if other != node && has_same_type && rng.random_ratio(1, 2) {
                peers.push(other);
            }
        }
        peers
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

    /// The steps of one fault on `node`. There are none if `kind` does not apply to it.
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
        let lasting = |step: Step| step.at(at).lasting(lasts);
        let servers = &self.names.servers;
        let brokers = &self.names.brokers;

        // Healing a link fault restores the link. For a link to a lost node, that would bring the
        // node back.
        let others: Vec<&String> = remaining(servers, lost)
            .chain(remaining(brokers, lost))
            .chain(&self.names.guests)
            .filter(|name| *name != node)
            .collect();
        let other = rng.choose(&others).map_or(node, |other| other.as_str());

        // Adding partitions to an internal topic would break its mapping of keys to partitions.
        let topics =
            self.names.topics.keys().filter(|name| !broker::topic_names::is_internal(name));
        let deleted = self.swarm.deleted_topic.as_ref().map(|(topic, _)| &*topic.name);
        let topics: Vec<&String> = topics.filter(|topic| Some(topic.as_str()) != deleted).collect();
        let topic = rng.choose(&topics).map(|topic| topic.as_str());

        let is_broker = self.names.brokers.iter().any(|broker| broker == node);
        let target = Selector::node(node);
        let peer = Selector::node(other);
        let destructible =
            if is_broker { self.swarm.destructible(target.clone()) } else { target.clone() };

        let step = match kind {
            ChaosFault::Kill => lasting(kill(target)),
            ChaosFault::Stop => lasting(stop(target)),
            // ZooKeeper may not start after a torn write, so only one server of a run has them.
            ChaosFault::PowerLoss
                if rng.random_ratio(1, 2)
                    && (is_broker
                        || self.cluster.is_kraft()
                        || servers.len() > 2
                            && servers[self.swarm.seed as usize % servers.len()] == node
                            && remaining(servers, lost).count() == servers.len()) =>
            {
                return vec![torn_tail(target).at(at), lasting(power_loss(destructible))];
            }
            ChaosFault::PowerLoss => lasting(power_loss(destructible)),
            ChaosFault::Pause => lasting(pause(target)),
            ChaosFault::Isolate => lasting(isolate(target)),
            ChaosFault::Partition => lasting(partition(target, peer)),
            ChaosFault::OneWayPartition => lasting(partition_one_way(target, peer)),
            ChaosFault::PacketLoss => {
                const PPM_PER_PERCENT: u32 = 10_000;
                lasting(packet_loss(target, peer, rng.between(1, 40) as u32 * PPM_PER_PERCENT))
            }
            ChaosFault::Latency => {
                let max = rng.between(5, 3_000);
                lasting(latency(target, peer, millis(max / 4)..=millis(max)))
            }
            ChaosFault::SlowFsync => {
                let max = rng.between(20, 5_000);
                lasting(slow_fsync(target, millis(max / 4)..=millis(max)))
            }
            ChaosFault::StallDisk => lasting(stall_disk(target)),
            ChaosFault::FullDisk => lasting(full_disk(target, rng.below(20_000))),
            ChaosFault::FailDisk if rng.random_ratio(1, 2) => lasting(fail_writes(target)),
            ChaosFault::FailDisk => lasting(fail_syncs(target)),
            ChaosFault::ClockJump => {
                let jump = if rng.random_ratio(1, 2) { clock_jump } else { clock_jump_back };
                // Undoing a forward jump also sets the clock back.
                let units =
                    if self.swarm.is_budgeted { [10, 100, 200] } else { [100, 1_000, 60_000] };
                let by = rng.between(1, 100) * units[rng.below(3) as usize];
                lasting(jump(target, millis(by)))
            }
            ChaosFault::ClockDrift => {
                let ppm = rng.between(100, 200_000) as i64;
                lasting(clock_drift(target, if rng.random_ratio(1, 2) { ppm } else { -ppm }))
            }
            ChaosFault::ChangeVoters => return self.voter_steps(&mut rng, node, lost, at, lasts),
            ChaosFault::ExpireSession | ChaosFault::ElectLeaders if brokers.is_empty() => {
                return Vec::new();
            }
            ChaosFault::ExpireSession => {
                let others = remaining(if is_broker { servers } else { brokers }, lost);
                lasting(partition(target, Selector::nodes(others)))
            }
            ChaosFault::ElectLeaders => {
                let election = match (topic, rng.below(4)) {
                    (Some(topic), 0) => elect_topic_leaders(Election::Preferred, topic),
                    (Some(topic), 1) => elect_partition_leader(Election::Preferred, topic, 0),
                    _ => elect_leaders(Election::Preferred),
                };
                election.at(at).general()
            }
            ChaosFault::AlterConfig => {
                let Some(topic) = topic else { return Vec::new() };
                let replicas = self.replication_factor(topic);
                let setting = match rng.below(6) {
                    0 => ("retention.bytes", rng.between(100_000, 1_000_000)),
                    1 => ("retention.ms", rng.between(5_000, 60_000)),
                    2 => ("flush.messages", rng.between(1, 100)),
                    _ => ("min.insync.replicas", rng.between(1, replicas + 1).min(replicas.max(1))),
                };
                alter_config(topic, [setting]).at(at).general()
            }
            ChaosFault::CreateTopic if !self.names.brokers.is_empty() => {
                let name = format!("extra-{}", number + 1);
                let replicas = rng.between(1, self.names.brokers.len().min(3) as u64);
                let extra = build::topic(&name)
                    .partitions(rng.between(1, 4) as i32)
                    .replication_factor(replicas as i16)
                    .min_insync_replicas(rng.between(1, replicas) as u32);
                let create =
                    create_topic(extra).id(&format!("create-{}", number + 1)).at(at).general();
                let delete = delete_topic(&name).at(at + lasts).general();
                return if rng.random_ratio(1, 2) { vec![create, delete] } else { vec![create] };
            }
            ChaosFault::AddPartitions => {
                let Some(topic) = topic else { return Vec::new() };
                let declared = self.names.topics.get(topic).copied().flatten().unwrap_or(1);
                let more = rng.between(1, 3) as i32;
                add_partitions(topic, declared + more).at(at).general()
            }
            ChaosFault::ReassignPartitions => {
                return self.reassignment_steps(number, &mut rng, lost, at, lasts);
            }
            ChaosFault::ClientFailure => match rng.choose(&self.swarm.coordinated_clients) {
                Some(client) if rng.random_ratio(1, 3) => lasting(pause(Selector::node(client))),
                Some(client) if rng.random_ratio(1, 2) => lasting(kill(Selector::node(client))),
                Some(client) => kill(Selector::node(client)).at(at),
                None => return Vec::new(),
            },
            ChaosFault::CreateTopic => return Vec::new(),
            ChaosFault::Wipe => wipe(target).at(at),
            ChaosFault::LyingFsync => lasting(lying_fsync(target)),
            ChaosFault::BitRot => {
                // Kafka's segments end in `.log`. ZooKeeper's transaction logs start with `log.`.
                let path = if is_broker || self.cluster.is_kraft() { ".log" } else { "log." };
                bit_rot(target, path).at(at)
            }
            ChaosFault::CorruptPacket => corrupt_packet(target, peer).at(at),
            ChaosFault::LoseRenames => {
                return vec![lose_renames(target.clone()).at(at), lasting(power_loss(target))];
            }
            ChaosFault::ServiceTime => {
                let per_input = millis(rng.between(1, 30));
                lasting(service_time(target, per_input, rng.between(0, 1_000)))
            }
            ChaosFault::ChangeMembers | ChaosFault::DeleteGroup => {
                return self.group_steps(kind, &mut rng, at, lasts);
            }
            ChaosFault::DelayRequests => return self.delay_steps(&mut rng, node, other, at),
            ChaosFault::Describe | ChaosFault::UncleanElection if brokers.is_empty() => {
                return Vec::new();
            }
            ChaosFault::Describe => {
                let command = match (topic, rng.below(4)) {
                    (_, 0) => list_topics(),
                    (_, 1) if self.cluster.is_kraft() => describe_quorum(),
                    (Some(topic), 2) => match self.clients.iter().find_map(bootstrap_servers) {
                        Some(addresses) => describe_topic(topic).bootstrap(addresses),
                        None => describe_topic(topic),
                    },
                    _ => describe_topics(),
                };
                command.at(at).general()
            }
            ChaosFault::UncleanElection => match topic {
                Some(topic) if rng.random_ratio(1, 2) => {
                    alter_config(topic, [("unclean.leader.election.enable", true)]).at(at).general()
                }
                _ => elect_leaders(Election::Unclean).at(at).general(),
            },
            ChaosFault::ReplaceDisk
                if is_broker && !servers.iter().any(|server| server == node) =>
            {
                return vec![wipe(destructible).at(at), start(target).at(at + lasts).general()];
            }
            ChaosFault::ForceStandalone if self.cluster.is_kraft() && !is_broker => {
                force_standalone(target).at(at)
            }
            ChaosFault::ReplaceDisk | ChaosFault::ForceStandalone => return Vec::new(),
            ChaosFault::SlowDisk => {
                let all = [DiskOperations::Reads, DiskOperations::Writes, DiskOperations::All];
                let latency = millis(rng.between(10, 3_000));
                lasting(slow_disk(target, all[rng.below(3) as usize], latency))
            }
            ChaosFault::FailRequests
                if self.swarm.fails_server_requests && is_broker && rng.random_ratio(1, 2) =>
            {
                requests::server_step(node, self.cluster.is_kraft(), self.swarm, &mut rng)
                    .starting(at)
            }
            ChaosFault::FailRequests => {
                let Some(client) = rng.choose(self.clients) else { return Vec::new() };
                if !self.swarm.may_hit_clients {
                    return Vec::new();
                }
                return Vec::from_iter(requests::step(client, at, lasts, &mut rng));
            }
            ChaosFault::UnregisterBroker if !self.cluster.is_kraft() => return Vec::new(),
            ChaosFault::UnregisterBroker => {
                // Unregister only a permanently lost broker, because a running one would not
                // register again.
                let Some(broker) = lost.iter().find(|node| brokers.contains(node)) else {
                    return Vec::new();
                };
                unregister_broker(Selector::node(broker)).at(self.healed_at).general()
            }
            ChaosFault::DeleteTopic
            | ChaosFault::Roll
            | ChaosFault::StallThreads
            | ChaosFault::ShortWrites => {
                unreachable!("these faults are generated once per run")
            }
        };
        vec![step]
    }

    /// Changes the set of voters twice, `lasts` apart.
    fn voter_steps(
        &self,
        rng: &mut Rng,
        node: &str,
        lost: &[String],
        at: Duration,
        lasts: Duration,
    ) -> Vec<Step> {
        let servers = &self.names.servers;
        let controllers = remaining(servers, lost).map(String::as_str).collect::<Vec<_>>();
        let voter = Selector::node(rng.choose(&controllers).copied().unwrap_or(node));
        let add = add_voter(Selector::observers(QuorumName::Controller).any(1));

        // If a voter were removed, the permanently lost voters could make up half of the
        // quorum.
        let may_remove = controllers.len() == servers.len();
        let (first, second) = match rng.below(if may_remove { 4 } else { 1 }) {
            0 => (add.clone(), add),
            1 => (add, remove_voter(voter)),
            2 => (remove_voter(Selector::role(Role::KRaftLeader)), add),
            _ => (remove_voter(voter.clone()), add_voter(voter)),
        };
        vec![first.at(at).general(), second.at(at + lasts).general()]
    }

    /// Reassigns a partition to random replicas, without reducing the replication factor.
    fn reassignment_steps(
        &self,
        number: usize,
        rng: &mut Rng,
        lost: &[String],
        at: Duration,
        lasts: Duration,
    ) -> Vec<Step> {
        // In ZooKeeper mode, a broker that misses its removal keeps the log, and mistakes it for a
        // log of the next topic with the same name (KIP-550).
        let deleted =
            if self.cluster.is_kraft() { None } else { self.swarm.deleted_topic.as_ref() };
        let topics: Vec<_> = self
            .cluster
            .user_topics()
            .filter(|topic| deleted.is_none_or(|(deleted, _)| deleted.name != topic.name))
            .collect();
        let Some(topic) = rng.choose(&topics) else { return Vec::new() };

        let mut ids: Vec<i32> = self
            .cluster
            .brokers
            .iter()
            .filter(|broker| !lost.contains(&broker.name))
            .filter(|broker| broker.release.has_reassignment_api())
            .filter_map(cluster::Broker::id)
            .collect();
        let fewest = self.replication_factor(&topic.name) as usize;
        if ids.len() < fewest {
            return Vec::new();
        }
        rng.shuffle(&mut ids);
        ids.truncate(if rng.random_ratio(1, 4) { fewest + 1 } else { fewest });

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
            let id = format!("throttled-{}", number + 1);
            let mut steps = vec![start.clone().throttle(low).id(&id).at(at).general(), verify];
            // A tool that waits for a connection can set the low throttle minutes later.
            let is_due = Condition::done(&id).and(Condition::done(HEALED));
            for seconds in [5, 15, 25] {
                let raise = start.clone().throttle(throttle * 100).when(is_due.clone());
                steps.push(raise.after(Duration::from_secs(seconds)).general());
            }
            return steps;
        }

        // Use the admin client, because the command-line tool would reject a broker that is down.
        let start = start.admin_client(true).at(at).general();
        let cancel = cancel_reassignment(&topic.name).admin_client(true).at(at + lasts).general();
        if rng.random_ratio(1, 4) { vec![start, cancel] } else { vec![start] }
    }

    /// An upper bound on the write throughput of all clients, including batch headers.
    fn bytes_per_second(&self) -> u64 {
        const RECORD_OVERHEAD_BYTES: u64 = 100;
        const BYTES_PER_SECOND_MIN: u64 = 500;
        let mut rate = 0;
        for client in self.clients {
            if let ClientWorkload::Produce(work) = &client.work {
                let batch =
                    u64::from(work.records) * (u64::from(work.bytes) + RECORD_OVERHEAD_BYTES);
                rate += batch * 1_000_000 / work.every.as_micros().max(1);
            }
        }

        let has_pipeline = self
            .clients
            .iter()
            .any(|client| client.work.group().is_some() && client.work.producer().is_some());
        if has_pipeline {
            // A pipeline writes the records that it reads a second time.
            rate *= 2;
        }
        rate.max(BYTES_PER_SECOND_MIN)
    }

    fn replication_factor(&self, topic: &str) -> u64 {
        let topic = self.cluster.topics.iter().find(|declared| declared.name == topic);
        topic.map_or(1, |topic| u64::try_from(topic.replication_factor).unwrap_or(1))
    }
}

/// Schedules a step, and pairs it with the time by which the timeline is sorted.
fn fault_at(at: Duration, kind: &'static str, step: Step) -> (Duration, GeneratedFault) {
    (at, GeneratedFault { kind, step: step.at(at) })
}

fn remaining<'a>(nodes: &'a [String], lost: &[String]) -> impl Iterator<Item = &'a String> {
    nodes.iter().filter(|node| !lost.contains(node))
}

/// The time since the last fault ended. Returns `None` before the first fault and during a fault.
fn quiet_time_before(at: Duration, broken: &[BrokenNode]) -> Option<Duration> {
    let last_end = broken.iter().filter(|period| period.from < at).map(|period| period.to).max()?;
    if last_end < at { Some(at.saturating_sub(last_end)) } else { None }
}

fn bootstrap_servers(client: &ClientEntry) -> Option<&Vec<String>> {
    match &client.servers {
        KnownServers::BootstrapServers(addresses) => Some(addresses),
        _ => None,
    }
}
