//! Builds the recording of a run as it progresses: node and partition states whenever they change,
//! and log offsets and counters at shared sample times.

use broker::event::BrokerEvent;
use broker::zk::znode::TopicPartitionState;
use cluster::Cluster;
use expectations::outages::ExpectedOutageWindow;
use history::kafka::{DiskDamage, PartitionKey, ReplicaKey, ReplicaRole, StateChange};
use history::{History, MetadataOwner, NodeEvent, ObservedServerState, ObservedZkServer};
use kafka_client::GroupProtocol;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::raft::RaftRole;
use locales::Message;
use machine::{Duration, Instant, SortedMap};
use report::recording::{
    Broker, BrokerState, Client, ClientState, Cut, Destination, Ensemble, EnsembleState, Events,
    Hold, Instance, Partition, PartitionState, RECORDING_VERSION, Recording, Replica, Server,
    ServerState, Step, StepKind, Track,
};
use report::timeline::Timeline;
use scenario::action::{ActionKind, DiskAction};
use scenario::client::ClientWorkload;
use scenario::plan::Plan;
use world::{Fault, HostId, NodeId, World};
use zookeeper::event::ClientCnxnEvent;

use crate::deploy::{Deployment, Node};
use crate::observation::cluster_view::{SimWorldQuery, active_controller};
use crate::recording::client_status::status_after;
use crate::recording::logs::{LogId, LogRecorder};
use crate::recording::losses::LossRecorder;
use crate::recording::majorities::MajorityRecorder;
use crate::recording::traffic::TrafficWindow;

/// The number of regular log samples per run, excluding those taken at elections and truncations.
const SAMPLES: u64 = 400;
/// After this many samples, a run is sampled only at regular intervals.
const SAMPLES_MAX: usize = 4_000;
const SAMPLE_INTERVAL_MIN: Duration = Duration::from_millis(1);
/// Without complete traffic, a leader's commits are recorded at most this many times per run.
const COMMIT_SAMPLES: u64 = 100;
/// The end time of a network partition that has not been healed.
const NOT_HEALED: u64 = u64::MAX;

pub(crate) struct RecordingBuilder {
    recording: Recording,
    logs: LogRecorder,
    losses: LossRecorder,
    majorities: MajorityRecorder,
    roles: Vec<RecordedRole>,
    /// The KRaft controller nodes in [`Recording::servers`].
    controllers: Vec<NodeId>,
    clients: Vec<NodeId>,
    /// The workload of each client, or nothing if [`Client::status`] is not recorded.
    workloads: Vec<ClientWorkload>,
    /// The nodes of [`Recording::instances`], followed by those of [`Recording::guests`].
    instances: Vec<NodeId>,
    /// The offset up to which each replica has acknowledged records, by partition and replica.
    acknowledged: SortedMap<(usize, usize), i64>,
    /// Indices into [`Client::sends`], keyed by client and partition.
    destinations: SortedMap<(usize, TopicPartition), usize>,
    sample_interval: Duration,
    next_sample_at: Instant,
    /// The time of the last event, unless a sample includes its effect.
    unsampled_at: Option<Instant>,
    /// The length of [`history::KafkaState::registrations.history`].
    registrations: usize,
    metadata_replacements: usize,
    /// The action of each entry in [`Recording::steps`].
    actions: Vec<ActionKind>,
}

/// A node's role, with its index in the recording.
#[derive(Clone, Copy)]
enum RecordedRole {
    Other,
    Server(usize),
    Broker(usize),
}

impl RecordingBuilder {
    pub(crate) fn new(
        plan: &Plan,
        cluster: &Cluster,
        deployment: &Deployment,
        window: Option<TrafficWindow>,
    ) -> Self {
        let Deployment { world, history, .. } = deployment;
        let mut roles = vec![RecordedRole::Other; world.nodes().count()];
        let mut servers = Vec::new();
        let mut server_nodes = Vec::new();
        let is_kraft = history.kafka.metadata_owner() == MetadataOwner::KRaft;
        let controllers: Vec<NodeId> = if is_kraft {
            let nodes = plan.servers.iter().map(|name| deployment.nodes[name]);
            nodes.filter(|node| !deployment.foreign_nodes.contains(node)).collect()
        } else {
            deployment.controllers.clone()
        };

        let mut ensembles = Vec::new();
        if !is_kraft {
            for (node, observed) in history.servers.iter() {
                roles[node.0 as usize] = RecordedRole::Server(servers.len());
                servers.push(new_server(*node, observed.sid.0, world));
                server_nodes.push(*node);
            }
            for index in 0..history.ensembles.len() {
                ensembles.push(new_ensemble(index, history));
            }
        }

        let first_controller = servers.len();
        for node in &controllers {
            let id = history.raft.replica(*node).map_or(0, |replica| replica.id.0.unsigned_abs());
            servers.push(new_server(*node, id.into(), world));
            server_nodes.push(*node);
        }
        if is_kraft || !controllers.is_empty() {
            ensembles.push(Ensemble {
                servers: (first_controller..servers.len()).collect(),
                voters: controllers.len(),
                is_kraft: true,
                values: Vec::new(),
                state: Track::default(),
            });
        }

        let mut brokers = Vec::new();
        for broker in &history.kafka.brokers {
            roles[broker.node.0 as usize] = RecordedRole::Broker(brokers.len());
            brokers.push(Broker {
                name: broker.name.clone(),
                id: broker.id.0,
                host: world.host_of(broker.node).0,
                state: Default::default(),
                registered: Default::default(),
                connected: Default::default(),
                session_timeout_ms: deployment.kraft_nodes.session_timeout.as_millis(),
                controller_epoch: Default::default(),
            });
        }

        let mut instances = deployment.application_instances.clone();
        instances.extend(plan.java_clients.iter().map(|client| deployment.nodes[&client.id]));
        let clients = plan.clients.iter().zip(&deployment.clients).map(|(client, node)| Client {
            operation: format!("{}({})", client.work.keyword(), client.id),
            name: client.id.clone(),
            start: client.start.map_or(0, |start| start.as_micros()),
            host: world.host_of(*node).0,
            topic: client.work.topic().map(str::to_owned),
            sends: Vec::new(),
            done: Default::default(),
            duplicated: Default::default(),
            state: Default::default(),
            assigned: Default::default(),
            expected: Vec::new(),
            status: Track::default(),
        });
        let new_instance = |node: &NodeId| Instance {
            name: world.name_of(*node).to_owned(),
            host: world.host_of(*node).0,
            state: Track::default(),
        };
        let zones = cluster
            .nodes_by_zone()
            .into_iter()
            .map(|(zone, nodes)| (zone.to_owned(), nodes.into_iter().map(str::to_owned).collect()));

        let mut injected_bugs = plan.mechanisms.injected_bugs();
        injected_bugs.extend(plan.kraft_mechanisms.injected_bugs());
        injected_bugs.extend(plan.kafka_mechanisms.injected_bugs());
        let recording = Recording {
            version: RECORDING_VERSION,
            injected_bugs,
            description: plan.description.split_whitespace().collect::<Vec<_>>().join(" "),
            end: 0,
            is_kraft,
            servers,
            ensembles,
            majorities: Vec::new(),
            brokers,
            controller: Default::default(),
            partitions: Vec::new(),
            lost: Default::default(),
            loss_starts: Default::default(),
            clients: clients.collect(),
            instances: instances.iter().map(new_instance).collect(),
            guests: deployment.guests.iter().map(new_instance).collect(),
            steps: Vec::new(),
            cuts: Vec::new(),
            holds: Vec::new(),
            samples: Vec::new(),
            events: Events::default(),
            zones: zones.collect(),
            traffic: None,
            znodes: Vec::new(),
        };

        let mut workloads = Vec::new();
        let mut commit_spacing = Duration::from_micros(plan.duration.as_micros() / COMMIT_SAMPLES);
        if window.is_some_and(|window| window.spacing == Duration::ZERO) {
            workloads.extend(plan.clients.iter().map(|client| client.work.clone()));
            commit_spacing = Duration::ZERO;
        }

        Self {
            recording,
            majorities: MajorityRecorder::new(server_nodes, commit_spacing),
            workloads,
            logs: LogRecorder::new(window),
            losses: LossRecorder::default(),
            roles,
            controllers,
            clients: deployment.clients.clone(),
            instances: [&instances[..], &deployment.guests[..]].concat(),
            acknowledged: SortedMap::new(),
            destinations: SortedMap::new(),
            sample_interval: Duration::from_micros(plan.duration.as_micros() / SAMPLES),
            next_sample_at: Instant::ZERO,
            unsampled_at: None,
            registrations: 0,
            metadata_replacements: 0,
            actions: Vec::new(),
        }
    }

    /// Records an event that has already been applied to `state`.
    pub(crate) fn on_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
        world: &World<Node>,
    ) {
        let mut is_sampled = self.logs.on_event(node, event, state, world);
        self.losses.on_event(now, node, event);
        // A node that is added during the run has no entry.
        let role = self.roles.get(node.0 as usize).copied().unwrap_or(RecordedRole::Other);
        match (event, role) {
            (NodeEvent::ZooKeeper(_), RecordedRole::Server(index)) => {
                if let Some(server) = state.servers.get(&node) {
                    self.record_server(now, index, node, server, state, world);
                }
                self.record_registrations(now, state.kafka.controller(), state);
            }
            (NodeEvent::Broker(event), RecordedRole::Broker(index)) => {
                if let BrokerEvent::Session(event) = event {
                    let Broker { connected, session_timeout_ms, .. } =
                        &mut self.recording.brokers[index];
                    match event {
                        ClientCnxnEvent::Connected { timeout_ms, .. } => {
                            connected.set(now.as_micros(), true);
                            *session_timeout_ms = *timeout_ms;
                        }
                        ClientCnxnEvent::Disconnected(_)
                        | ClientCnxnEvent::SessionExpired { .. } => {
                            connected.set(now.as_micros(), false);
                        }
                        _ => {}
                    }
                }

                if let BrokerEvent::ReplicaStopped { partition, deleted: true } = event {
                    self.record_deletion(now, index, partition);
                }
                self.record_broker(now, index, state, world);
            }
            (NodeEvent::KafkaClient(KafkaClientEvent::Sent { partition, to, .. }), _) => {
                self.record_destination(now, node, partition, *to);
            }
            (NodeEvent::ZooKeeperClient(event), _) => self.record_status(now, node, event, state),
            (NodeEvent::KafkaClient(event), _) => self.record_assignment(now, node, event, state),
            _ => {}
        }

        if matches!(event, NodeEvent::Broker(BrokerEvent::Raft(_) | BrokerEvent::Controller(_))) {
            self.record_controllers(now, state, world);
        }
        self.majorities.on_event(
            now,
            node,
            event,
            state,
            &SimWorldQuery(world),
            &mut self.recording,
        );

        for change in &state.kafka.changes {
            is_sampled |= self.on_change(now, change, state, world);
        }
        self.record_replaced_metadata(now, state);
        self.unsampled_at = Some(now);
        if is_sampled && self.recording.samples.len() < SAMPLES_MAX {
            self.sample(now, state);
        }
    }

    /// Records the state after a fault was applied or a process exited.
    pub(crate) fn on_fault(
        &mut self,
        now: Instant,
        fault: Option<&Fault>,
        state: &History,
        world: &World<Node>,
    ) {
        let at = now.as_micros();
        if let Some(fault) = fault {
            self.record_cuts(at, fault);
            self.record_holds(now, fault, world);
        }
        if let Some(Fault::Wipe { node } | Fault::WipeAt { node, .. }) = fault {
            self.logs.on_wipe(*node, state);
        }

        if self.recording.is_kraft || !self.controllers.is_empty() {
            self.record_controllers(now, state, world);
        }
        if !self.recording.is_kraft {
            for (index, (node, server)) in state.servers.iter().enumerate() {
                self.record_server(now, index, *node, server, state, world);
            }
            for index in 0..state.ensembles.len() {
                self.record_ensemble(now, index, state, world);
            }
        }
        self.majorities.record_supporters(now, state, &SimWorldQuery(world), &mut self.recording);

        for index in 0..self.recording.brokers.len() {
            self.record_broker(now, index, state, world);
        }
        self.record_replaced_metadata(now, state);
        for index in 0..self.recording.partitions.len() {
            self.record_service(now, index, state, world);
        }

        for (client, node) in self.recording.clients.iter_mut().zip(&self.clients) {
            client.state.set(at, client_state(*node, world));
            if world.machine(*node).is_none() && client.assigned.last().is_some() {
                client.assigned.set(at, Vec::new());
            }
            if world.machine(*node).is_none() && client.status.last().is_some() {
                client.status.set(at, None);
            }
        }
        let instances = self.recording.instances.iter_mut().chain(&mut self.recording.guests);
        for (instance, node) in instances.zip(&self.instances) {
            if world.incarnation(*node) > 0 {
                instance.state.set(at, client_state(*node, world));
            }
        }

        self.sample(now, state);
    }

    fn record_cuts(&mut self, at: u64, fault: &Fault) {
        let cuts = &mut self.recording.cuts;
        let mut open = cuts.iter_mut().filter(|cut| cut.until == NOT_HEALED);
        match *fault {
            Fault::Cut { from: HostId(from), to: HostId(to) } => {
                let is_new = !open.any(|cut| cut.from == from && cut.to == to);
                if is_new {
                    cuts.push(Cut { from, to, at, until: NOT_HEALED });
                }
            }
            Fault::Heal { from: HostId(from), to: HostId(to) } => {
                for cut in open.filter(|cut| cut.from == from && cut.to == to) {
                    cut.until = at;
                }
            }
            Fault::HealAll => {
                for cut in open {
                    cut.until = at;
                }
            }
            _ => {}
        }
    }

    fn record_holds(&mut self, now: Instant, fault: &Fault, world: &World<Node>) {
        let at = now.as_micros();
        let holds = &mut self.recording.holds;
        let mut open = holds.iter_mut().filter(|hold| hold.until == NOT_HEALED);
        match *fault {
            Fault::Hold { from, to } => {
                let is_new = !open.any(|hold| hold.from == from.0 && hold.to == to.0);
                if is_new {
                    let sent_since = world.in_flight_since(from, to).unwrap_or(now).as_micros();
                    holds.push(Hold { from: from.0, to: to.0, at, until: NOT_HEALED, sent_since });
                }
            }
            Fault::Release { from, to } | Fault::Heal { from, to } => {
                for hold in open.filter(|hold| hold.from == from.0 && hold.to == to.0) {
                    hold.until = at;
                }
            }
            Fault::HealAll => {
                for hold in open {
                    hold.until = at;
                }
            }
            _ => {}
        }
    }

    /// Records that a scenario step was executed.
    pub(crate) fn on_step(
        &mut self,
        now: Instant,
        id: &str,
        action: &Message,
        kind: &ActionKind,
        nodes: &[String],
    ) {
        let at = now.as_micros();
        let nodes = nodes.to_vec();
        let id = id.to_owned();
        let action = action.clone();
        let is_start = matches!(kind, ActionKind::Start);
        self.actions.push(kind.clone());
        let fills_disk = matches!(kind, ActionKind::Disk(DiskAction::Full { .. }));
        let kind = step_kind(kind);
        self.recording.steps.push(Step {
            id,
            action,
            is_start,
            kind,
            fills_disk,
            nodes,
            at,
            until: at,
        });
    }

    // -- nodes

    fn record_destination(
        &mut self,
        now: Instant,
        client: NodeId,
        partition: &TopicPartition,
        to: BrokerId,
    ) {
        let Some(client) = self.clients.iter().position(|node| *node == client) else { return };
        let index = self.destinations.entry((client, partition.clone())).or_insert_with(|| {
            let sends = &mut self.recording.clients[client].sends;
            sends.push(Destination { partition: partition.to_string(), to: Track::default() });
            sends.len() - 1
        });
        self.recording.clients[client].sends[*index].to.set(now.as_micros(), to.0);
    }

    fn record_assignment(
        &mut self,
        now: Instant,
        client: NodeId,
        event: &KafkaClientEvent,
        state: &History,
    ) {
        let (partitions, are_revoked) = match event {
            KafkaClientEvent::PartitionsAssigned { partitions, .. } => (&partitions[..], false),
            KafkaClientEvent::PartitionsRevoked { partitions, .. } => (&partitions[..], true),
            // An eager consumer releases all its partitions before it joins.
            KafkaClientEvent::JoinGroupSent { .. } if is_eager(client, state) => (&[][..], false),
            _ => return,
        };
        let Some(client) = self.clients.iter().position(|node| *node == client) else { return };
        let assigned = &mut self.recording.clients[client].assigned;
        let mut numbers: Vec<_> = partitions.iter().map(|name| name.partition).collect();
        if are_revoked {
            let before = assigned.last().into_iter().flatten().copied();
            numbers = before.filter(|number| !numbers.contains(number)).collect();
        }
        assigned.set(now.as_micros(), numbers);
    }

    fn record_status(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &ClientCnxnEvent,
        state: &History,
    ) {
        if let Some(index) = self.clients.iter().position(|client| *client == node)
            && let Some(workload) = self.workloads.get(index)
            && let Some(client) = state.clients.get(&node)
            && let Some(status) = status_after(event, client, workload)
        {
            self.recording.clients[index].status.set(now.as_micros(), Some(status));
        }
    }

    fn record_server(
        &mut self,
        now: Instant,
        index: usize,
        node: NodeId,
        server: &ObservedZkServer,
        state: &History,
        world: &World<Node>,
    ) {
        let at = now.as_micros();
        let current = if world.is_up(node) {
            match server.state {
                ObservedServerState::Down => ServerState::Down,
                ObservedServerState::Recovering => ServerState::Starting,
                ObservedServerState::Looking => ServerState::Looking,
                ObservedServerState::Synchronizing
                | ObservedServerState::Leading { established: false, .. } => {
                    ServerState::Synchronizing
                }
                ObservedServerState::Leading { .. } => ServerState::Leading,
                ObservedServerState::Following { .. } => ServerState::Following,
                ObservedServerState::Standalone => ServerState::Standalone,
            }
        } else if world.machine(node).is_some() {
            ServerState::Paused
        } else {
            ServerState::Down
        };

        let recorded = &mut self.recording.servers[index];
        recorded.epoch.set(at, server.current_epoch.0);
        recorded.is_voter.set(at, state.voters(server.ensemble).contains(server.sid));
        if recorded.state.last() != Some(&current) {
            recorded.state.set(at, current);
            self.record_ensemble(now, server.ensemble, state, world);
        }
    }

    fn record_ensemble(
        &mut self,
        now: Instant,
        index: usize,
        state: &History,
        world: &World<Node>,
    ) {
        let Some(ensemble) = self.recording.ensembles.get_mut(index) else { return };
        let leader = state.leader(index, &SimWorldQuery(world));
        let leader =
            leader.and_then(|node| state.servers.keys().position(|server| *server == node));
        let voters = state.voters(index);
        let up = state.members(index).filter(|(node, _)| world.is_up(*node));
        let ids: Vec<_> =
            up.map(|(_, server)| server.sid).filter(|sid| voters.contains(*sid)).collect();
        let up = ids.len();
        let is_quorum = voters.is_quorum(ids);
        ensemble
            .state
            .set(now.as_micros(), EnsembleState { leader, up, voters: voters.len(), is_quorum });
    }

    fn record_controllers(&mut self, now: Instant, state: &History, world: &World<Node>) {
        let at = now.as_micros();
        let raft = &state.raft;
        let voters = raft.voters();

        // The controllers are the last of the recording's servers.
        for (recorded, node) in
            self.recording.servers.iter_mut().rev().zip(self.controllers.iter().rev())
        {
            let replica = raft.replica(*node);
            let current = match replica.and_then(|replica| replica.state) {
                _ if world.machine(*node).is_none() => ServerState::Down,
                _ if !world.is_up(*node) => ServerState::Paused,
                None => ServerState::Starting,
                Some(RaftRole::Leader) => ServerState::Leading,
                Some(RaftRole::Follower) => ServerState::Following,
                Some(_) => ServerState::Looking,
            };
            recorded.state.set(at, current);
            recorded.is_voter.set(at, voters.contains(node));
            recorded
                .epoch
                .set(at, replica.and_then(|replica| replica.epoch.0.try_into().ok()).unwrap_or(0));
        }

        let leader = raft.leader(&SimWorldQuery(world));
        let leader = self.controllers.iter().position(|node| Some(*node) == leader);
        let ensemble = self.recording.ensembles.last_mut().expect("the controllers come last");
        let leader = leader.map(|index| ensemble.servers[index]);
        let up = voters.iter().filter(|node| world.is_up(**node)).count();
        let voters = voters.len();
        let quorum = EnsembleState { leader, up, voters, is_quorum: 2 * up > voters };
        ensemble.state.set(at, quorum);

        if state.kafka.metadata_owner() != MetadataOwner::KRaft {
            return;
        }
        let controller = active_controller(state, world).and(state.kafka.controller());
        self.record_registrations(now, controller, state);
    }

    fn record_broker(&mut self, now: Instant, index: usize, state: &History, world: &World<Node>) {
        let broker = &state.kafka.brokers[index];
        let at = now.as_micros();
        let recorded = &mut self.recording.brokers[index];
        let has_process = world.machine(broker.node).is_some();

        // A broker that has just gone down loses the roles of its replicas.
        if !(has_process && broker.is_alive) && recorded.state.last() != Some(&BrokerState::Down) {
            let replicas =
                self.recording.partitions.iter_mut().flat_map(|partition| &mut partition.replicas);
            for replica in replicas.filter(|replica| replica.broker == index) {
                replica.role.set(at, None);
            }
        }

        let current = if !has_process {
            BrokerState::Down
        } else if !world.is_up(broker.node) {
            BrokerState::Paused
        } else if broker.is_stopping {
            BrokerState::Stopping
        } else if broker.is_serving {
            BrokerState::Serving
        } else {
            BrokerState::Starting
        };
        recorded.state.set(at, current);
        if !has_process {
            recorded.connected.set(at, false);
        }
        recorded
            .controller_epoch
            .set(at, state.kafka.active_epoch_on(broker.node).map(|epoch| epoch.0));
    }

    /// Records which brokers are registered in ZooKeeper or unfenced, and which node is the
    /// controller.
    fn record_registrations(
        &mut self,
        now: Instant,
        controller: Option<BrokerId>,
        state: &History,
    ) {
        let kafka = &state.kafka;
        let at = now.as_micros();
        self.recording.controller.set(at, controller.map(|id| id.0));
        if self.registrations != kafka.registrations.history.len() {
            self.registrations = kafka.registrations.history.len();
            for (recorded, broker) in self.recording.brokers.iter_mut().zip(&kafka.brokers) {
                recorded.id = broker.id.0;
                recorded.registered.set(at, kafka.is_id_registered(broker.id));
            }
        }
    }

    // -- partitions

    fn record_deletion(&mut self, now: Instant, broker: usize, partition: &TopicPartition) {
        let name = partition.to_string();
        let partitions =
            self.recording.partitions.iter_mut().filter(|partition| partition.name == name);
        for replica in partitions
            .flat_map(|partition| &mut partition.replicas)
            .filter(|replica| replica.broker == broker)
        {
            replica.role.set(now.as_micros(), None);
            replica.exists.set(now.as_micros(), false);
        }
    }

    /// Returns whether the logs should be sampled now.
    fn on_change(
        &mut self,
        now: Instant,
        change: &StateChange,
        state: &History,
        world: &World<Node>,
    ) -> bool {
        let at = now.as_micros();
        match change {
            StateChange::PartitionStateChanged { partition, now: stored, .. } => {
                self.record_stored_state(now, *partition, stored, state);
                self.record_service(now, partition.index(), state, world);
                true
            }
            StateChange::TopicRemoved(topic) => {
                for (recorded, partition) in
                    self.recording.partitions.iter_mut().zip(&state.kafka.partitions)
                {
                    if partition.name.topic == *topic {
                        recorded.state.set(at, None);
                    }
                }
                false
            }
            StateChange::RoleChanged(key, _) => {
                let role = state.kafka.replica(*key).and_then(|replica| match replica.role {
                    ReplicaRole::None => None,
                    ReplicaRole::Leading => Some((true, replica.epoch.0)),
                    ReplicaRole::Following(_) => Some((false, replica.epoch.0)),
                });
                let replica = self.replica(*key, state);
                replica.role.set(at, role);
                if role.is_some() {
                    replica.exists.set(at, true);
                }
                self.record_service(now, key.partition.index(), state, world);
                true
            }
            StateChange::Truncated { at: key, was, to, .. } if to < was => {
                self.truncated(*key, to.0);
                true
            }
            StateChange::ReplicaOpened(key, opened) => {
                if opened.recovered.end < opened.previous_log_end {
                    self.truncated(*key, opened.recovered.end.0);
                }
                true
            }
            StateChange::AckSent { at: key, last, .. } => {
                let replica = (key.partition.index(), key.broker.index());
                let recorded = self.acknowledged.entry(replica).or_insert(0);
                *recorded = (*recorded).max(last.0 + 1);
                false
            }
            StateChange::RecordsLost { .. } => true,
            _ => false,
        }
    }

    fn truncated(&mut self, key: ReplicaKey, end: i64) {
        let replica = (key.partition.index(), key.broker.index());
        if let Some(acknowledged) = self.acknowledged.get_mut(&replica) {
            *acknowledged = end.min(*acknowledged);
        }
    }

    fn partition(&mut self, key: PartitionKey, state: &History) -> &mut Partition {
        let recorded = self.recording.partitions.len();
        for partition in state.kafka.partitions.iter().skip(recorded) {
            let name = partition.name.to_string();
            self.recording.partitions.push(Partition { name, ..Partition::default() });
        }
        &mut self.recording.partitions[key.index()]
    }

    fn replica(&mut self, key: ReplicaKey, state: &History) -> &mut Replica {
        let broker = key.broker.index();
        let replicas = &mut self.partition(key.partition, state).replicas;
        let index =
            replicas.iter().position(|replica| replica.broker == broker).unwrap_or_else(|| {
                replicas.push(Replica { broker, ..Replica::default() });
                replicas.len() - 1
            });
        &mut replicas[index]
    }

    fn record_stored_state(
        &mut self,
        now: Instant,
        key: PartitionKey,
        stored: &TopicPartitionState,
        state: &History,
    ) {
        let isr = stored.isr.iter().map(|id| id.0).collect();
        let elr = &state.kafka.partition(key).elr;
        let elr = elr.iter().map(|key| state.kafka.broker(*key).id.0).collect();
        let (leader, epoch) = (stored.leader.0, stored.leader_epoch.0);
        let stored = PartitionState { leader, epoch, isr, elr };
        self.partition(key, state).state.set(now.as_micros(), Some(stored));
    }

    /// Records the partitions anew after lost metadata has taken them back to an older state.
    fn record_replaced_metadata(&mut self, now: Instant, state: &History) {
        let kafka = &state.kafka;
        if self.metadata_replacements == kafka.metadata_replacements {
            return;
        }
        self.metadata_replacements = kafka.metadata_replacements;
        for partition in &kafka.partitions {
            if let Some(stored) = &partition.state
                && let Some(key) =
                    kafka.find_partition_key(&partition.name.topic, partition.name.partition)
            {
                self.record_stored_state(now, key, stored, state);
            }
        }
    }

    fn record_service(&mut self, now: Instant, index: usize, state: &History, world: &World<Node>) {
        let leader = state.kafka.partitions[index].confirmed_leader;
        let leader = leader.map(|key| state.kafka.broker(key));
        let leader = leader.filter(|broker| world.is_up(broker.node)).map(|broker| broker.id.0);
        self.recording.partitions[index].served_by.set(now.as_micros(), leader);
    }

    // -- samples

    /// Samples the state after the last event of each interval, which may be followed by a long
    /// silence. Call it before `state` changes.
    pub(crate) fn advance_to(&mut self, now: Instant, state: &History) {
        while self.next_sample_at <= now {
            self.next_sample_at += self.sample_interval.max(SAMPLE_INTERVAL_MIN);
            if let Some(at) = self.unsampled_at.take() {
                self.sample(at, state);
            }
        }
    }

    pub(crate) fn sample(&mut self, now: Instant, state: &History) {
        self.advance_to(now, state);
        self.unsampled_at = None;
        let at = now.as_micros();
        if self.recording.samples.last() != Some(&at) {
            self.recording.samples.push(at);
        }
        let sample = self.recording.samples.len() - 1;
        self.losses.sample(state, &self.logs, &mut self.recording);

        for (recorded, server) in self.recording.servers.iter_mut().zip(state.servers.values()) {
            let zxid = i64::try_from(server.last_zxid().0).unwrap_or(i64::MAX);
            recorded.zxid.set(sample, zxid);
            recorded.log_end.set(sample, server.history.count_up_to(server.last_zxid()) as i64);
            recorded
                .committed
                .set(sample, server.history.count_up_to(server.last_processed) as i64);
        }

        // The controllers are the last of the recording's servers.
        for (recorded, node) in
            self.recording.servers.iter_mut().rev().zip(self.controllers.iter().rev())
        {
            let replica = state.raft.replica(*node);
            let end = replica.map_or(0, |replica| replica.log_end.0);
            recorded.zxid.set(sample, end);
            recorded.log_end.set(sample, end);
            recorded.committed.set(
                sample,
                replica.and_then(|replica| replica.high_watermark).map_or(0, |offset| offset.0),
            );
        }

        for (client, node) in self.recording.clients.iter_mut().zip(&self.clients) {
            let kafka = state.kafka.client_on(*node).map(|observed| observed.counts);
            client
                .duplicated
                .set(sample, kafka.map_or(0, |counts| counts.duplicated.cast_signed()));
            // A consumer with an output topic has consumed at least as many records as it has
            // produced.
            let kafka = kafka.map(|counts| counts.acknowledged.max(counts.read));
            let done =
                kafka.or(state.clients.get(node).map(|observed| observed.acked)).unwrap_or(0);
            client.done.set(sample, i64::try_from(done).unwrap_or(i64::MAX));
        }

        let partitions = self.recording.partitions.iter_mut().zip(&state.kafka.partitions);
        for (number, (recorded, partition)) in partitions.enumerate() {
            for replica in &mut recorded.replicas {
                let Some(seen) = partition.replicas.get(replica.broker) else { continue };
                let is_wiped = state.kafka.brokers[replica.broker].damage_to(&partition.name)
                    == DiskDamage::Wiped;
                replica.log_end.set(sample, if is_wiped { 0 } else { seen.log.end().0 });
                replica
                    .high_watermark
                    .set(sample, if is_wiped { 0 } else { seen.high_watermark.0 });
                let acknowledged = self.acknowledged.get(&(number, replica.broker));
                replica.acknowledged.set(sample, acknowledged.copied().unwrap_or(0));
            }
        }
    }

    // -- the end

    fn add_logs(&mut self, state: &History) {
        let Self { recording, logs, controllers, .. } = self;
        for (index, ensemble) in recording.ensembles.iter_mut().enumerate() {
            let (log, nodes) = if ensemble.is_kraft {
                (LogId::Metadata, controllers.clone())
            } else {
                (LogId::Ensemble(index), state.members(index).map(|(node, _)| node).collect())
            };
            ensemble.values = logs.take_values(log);
            for (server, node) in ensemble.servers.iter().zip(nodes) {
                recording.servers[*server].log = logs.take_log(log, node);
            }
        }
        for (index, partition) in recording.partitions.iter_mut().enumerate() {
            let log = LogId::Partition(index);
            partition.values = logs.take_values(log);
            for replica in &mut partition.replicas {
                replica.log = logs.take_log(log, state.kafka.brokers[replica.broker].node);
            }
        }
    }

    pub(crate) fn finish(
        mut self,
        end: Instant,
        state: &History,
        expected: Vec<ExpectedOutageWindow>,
        timeline: &Timeline,
    ) -> Recording {
        self.sample(end, state);
        self.add_logs(state);
        let mut recording = self.recording;
        recording.end = end.as_micros();
        recording.events = Events::new(timeline);
        for hold in &mut recording.holds {
            hold.until = hold.until.min(recording.end);
        }
        for cut in &mut recording.cuts {
            cut.until = cut.until.min(recording.end);
        }

        for (recorded, partition) in recording.partitions.iter_mut().zip(&state.kafka.partitions) {
            recorded.is_internal = broker::topic_names::is_internal(&partition.name.topic);
            recorded.min_insync_replicas = state.kafka.effective_min_isr(partition);
        }

        self.losses.finish(state, &self.clients, &mut recording);

        // Until here, partitions must have the same indices as in the history.
        recording.partitions.sort_by_key(|partition| partition.is_internal);

        for ExpectedOutageWindow { service, from, to } in expected {
            if let Some(client) =
                recording.clients.iter_mut().find(|client| client.operation == service)
            {
                client.expected.push((from.as_micros(), to.as_micros().min(recording.end)));
            }
        }

        assert_eq!(recording.steps.len(), self.actions.len(), "every step has its action");
        for index in 0..recording.steps.len() {
            recording.steps[index].until = end_of_step(&recording, &self.actions, index);
        }
        recording
    }
}

fn new_server(node: NodeId, id: u64, world: &World<Node>) -> Server {
    Server {
        name: world.name_of(node).to_owned(),
        id,
        host: world.host_of(node).0,
        state: Default::default(),
        epoch: Default::default(),
        is_voter: Default::default(),
        supporters: Default::default(),
        zxid: Default::default(),
        log_end: Default::default(),
        committed: Default::default(),
        log: Default::default(),
    }
}

fn new_ensemble(index: usize, history: &History) -> Ensemble {
    let mut servers = Vec::new();
    for (position, server) in history.servers.values().enumerate() {
        if server.ensemble == index {
            servers.push(position);
        }
    }
    let voters = history.voters(index).len();
    Ensemble { servers, voters, is_kraft: false, values: Vec::new(), state: Track::default() }
}

fn is_eager(client: NodeId, history: &History) -> bool {
    history
        .kafka
        .client_on(client)
        .is_some_and(|client| client.config.protocol == GroupProtocol::Eager)
}

fn step_kind(action: &ActionKind) -> StepKind {
    match action {
        ActionKind::Kill
        | ActionKind::Stop
        | ActionKind::Restart
        | ActionKind::Pause
        | ActionKind::PowerLoss
        | ActionKind::Wipe => StepKind::Process,
        ActionKind::Partition { .. } | ActionKind::Isolate | ActionKind::Hold => StepKind::Network,
        _ if action.is_repair() => StepKind::Repair,
        ActionKind::ForceStandalone
        | ActionKind::Admin(_)
        | ActionKind::Roll(_)
        | ActionKind::ZooKeeperShell(_)
        | ActionKind::RunTool(_)
        | ActionKind::Nothing => StepKind::Command,
        _ => StepKind::Condition,
    }
}

fn client_state(node: NodeId, world: &World<Node>) -> ClientState {
    match world.exit_of(node) {
        _ if world.is_up(node) || world.incarnation(node) == 0 => ClientState::Running,
        _ if world.machine(node).is_some() => ClientState::Paused,
        Some((0, _)) => ClientState::Ended,
        _ => ClientState::Down,
    }
}

/// Returns the time at which the fault injected by a step ended.
fn end_of_step(recording: &Recording, actions: &[ActionKind], index: usize) -> u64 {
    let step = &recording.steps[index];
    if let ActionKind::Request { lasts, .. } = actions[index] {
        return step.at.saturating_add(lasts.as_micros()).min(recording.end);
    }
    let undo = actions[index].undo();
    let undone = recording
        .steps
        .iter()
        .zip(actions)
        .skip(index + 1)
        .find(|(other, action)| undo.as_ref() == Some(action) && other.nodes == step.nodes);
    match step.kind {
        StepKind::Repair | StepKind::Command => step.at,
        StepKind::Process => {
            let ends =
                step.nodes.iter().filter_map(|name| end_of_downtime(recording, name, step.at));
            ends.max().unwrap_or(step.at)
        }
        StepKind::Network if actions[index] == ActionKind::Hold => {
            let holds = recording.holds.iter().filter(|hold| hold.at == step.at);
            holds.map(|hold| hold.until).max().unwrap_or(step.at)
        }
        StepKind::Network => {
            let cuts = recording.cuts.iter().filter(|cut| cut.at == step.at);
            cuts.map(|cut| cut.until).max().unwrap_or(step.at)
        }
        StepKind::Condition => undone.map_or(recording.end, |(other, _)| other.at),
    }
}

/// When a node ran again after it was first down or paused at or after `from`.
fn end_of_downtime(recording: &Recording, name: &str, from: u64) -> Option<u64> {
    let end = recording.end;
    let mut instances = recording.instances.iter().chain(&recording.guests);
    if let Some(instance) = instances.find(|instance| instance.name == name) {
        return end_of(&instance.state, |state| *state != ClientState::Running, from, end);
    }
    if let Some(client) = recording.clients.iter().find(|client| client.name == name) {
        return end_of(&client.state, |state| *state != ClientState::Running, from, end);
    }
    if let Some(server) = recording.servers.iter().find(|server| server.name == name)
        && let Some(until) = end_of(&server.state, is_server_down, from, end)
    {
        return Some(until);
    }
    let broker = recording.brokers.iter().find(|broker| broker.name == name)?;
    end_of(&broker.state, is_broker_down, from, end)
}

fn is_server_down(state: &ServerState) -> bool {
    matches!(state, ServerState::Down | ServerState::Paused)
}

fn is_broker_down(state: &BrokerState) -> bool {
    matches!(state, BrokerState::Down | BrokerState::Paused)
}

/// Returns the end of the first matching state at or after `from`, or `None` if there is no such
/// state.
fn end_of<T: PartialEq>(
    track: &Track<T>,
    is_wanted: impl Fn(&T) -> bool,
    from: u64,
    end: u64,
) -> Option<u64> {
    let mut later = track.intervals(end).filter(|(_, to, _)| *to > from);
    later.find(|(.., state)| is_wanted(state))?;
    match later.find(|(.., state)| !is_wanted(state)) {
        Some((since, ..)) => Some(since),
        None => Some(end),
    }
}
