//! Answers why a client cannot proceed now, from the history and the world. It changes neither.
//!
//! The first condition of a chain is enough on its own to block the client. A chain ends, or stays
//! empty, where the observed state does not show the reason.

use std::cmp::Ordering;

use broker::config::broker_key_default;
use broker::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use history::kafka::{KafkaState, ObservedKafkaClient, ObservedPartition, PartitionKey};
use history::waits::Wait;
use history::{History, MetadataOwner};
use kafka_wire::id::BrokerId;
use machine::Duration;
use report::condition::{Absence, AbsentNode, Condition, NamedSetting};
use report::run::Symptom;
use world::NodeId;

use super::quorums::{Quorum, count_voters, is_stalled};
use crate::deploy::Deployment;
use crate::observation::cluster_view::SimWorldQuery;

type Chain = Vec<Condition>;

/// What a client needs from a partition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Leader,
    /// The high watermark must advance.
    Commit,
    /// A write with acks=all.
    Replication,
}

/// A client that has been waiting for some time.
pub(super) struct Question<'d> {
    pub deployment: &'d Deployment,
    pub client: NodeId,
    pub waited: Duration,
}

fn because(condition: Condition, mut reasons: Chain) -> Chain {
    reasons.insert(0, condition);
    reasons
}

impl Question<'_> {
    pub fn why(&self, wait: &Wait) -> Option<Chain> {
        let Some(client) = self.kafka().client_on(self.client) else {
            return self.why_no_zookeeper();
        };
        let partition = wait.partition.and_then(|index| self.kafka().partition_keys().nth(index));
        match (wait.symptom, partition) {
            (Symptom::Exited, _) => None,
            (Symptom::NotInGroup | Symptom::NoMemberReads, _) => self.why_no_group_coordinator(),
            (Symptom::Stalls | Symptom::Fails, Some(key)) => self
                .why_no_write(client, key)
                .or_else(|| self.why_no_transaction_coordinator(client)),
            (symptom, Some(key)) => self.why_no_fetch(client, key, symptom),
            (_, None) => self.why_no_transaction_coordinator(client).or_else(|| {
                let topic = client.topic.as_deref()?;
                // Otherwise the topic may be missing because the client cannot ask for it.
                let creates = self.common_setting("auto.create.topics.enable")?;
                let is_missing = creates.value == "false" && !self.kafka().topic_exists(topic);
                is_missing.then(|| vec![Condition::NoTopic { topic: topic.to_owned() }])
            }),
        }
    }

    // -- Clients

    fn why_no_write(&self, client: &ObservedKafkaClient, key: PartitionKey) -> Option<Chain> {
        let partition = self.kafka().partition(key);
        let need = if client.config.needs_only_leader { Need::Leader } else { Need::Replication };
        self.why_unavailable(partition, need).or_else(|| {
            let (sent_at, receiver) = client.pending_batches_of(key).next()?.1.last_sent?;
            let broker = self.absence_for(self.broker_node(receiver)?, self.client)?;
            let timeout = client.config.request_timeout;
            let value = timeout.as_millis().to_string();
            let setting = NamedSetting { name: "request.timeout.ms", value, origin: None };
            (self.history().now < sent_at + timeout).then(|| {
                let awaits = Condition::AwaitsResponse { client: client.name.clone(), broker };
                vec![awaits, Condition::RequestNotTimedOut { setting }]
            })
        })
    }

    fn why_no_fetch(
        &self,
        client: &ObservedKafkaClient,
        key: PartitionKey,
        symptom: Symptom,
    ) -> Option<Chain> {
        // The state of the leader says little about a fetch from a follower (KIP-392).
        if client.read_replica(key, self.history().now).is_some() {
            return None;
        }
        let need = if symptom == Symptom::NothingCommitted { Need::Commit } else { Need::Leader };
        self.why_unavailable(self.kafka().partition(key), need)
    }

    pub fn why_no_group_coordinator(&self) -> Option<Chain> {
        let group = self.kafka().client_on(self.client)?.group.as_deref()?;
        let reasons = match self.kafka().offsets_partition(group) {
            Some(partition) if self.kafka().limits.replicates_commits => {
                self.why_unavailable(partition, Need::Replication)?
            }
            Some(partition) => self.why_unavailable(partition, Need::Leader)?,
            None => self.why_not_created(CONSUMER_OFFSETS)?,
        };
        Some(because(Condition::NoGroupCoordinator { group: group.to_owned() }, reasons))
    }

    fn why_no_transaction_coordinator(&self, client: &ObservedKafkaClient) -> Option<Chain> {
        let id = client.transactional_id.as_deref()?;
        let reasons = match self.kafka().transaction_partition(client) {
            Some(partition) => self.why_unavailable(partition, Need::Replication)?,
            None => self.why_not_created(TRANSACTION_STATE)?,
        };
        Some(because(Condition::NoTransactionCoordinator { id: id.to_owned() }, reasons))
    }

    fn why_no_zookeeper(&self) -> Option<Chain> {
        let client = self.history().clients.get(&self.client)?;
        let servers = Vec::from_iter(client.server_addresses.values().copied());
        let ensemble = self.history().servers.get(servers.first()?)?.ensemble;
        if servers.iter().any(|node| self.history().servers[node].ensemble != ensemble) {
            return None;
        }
        self.why_no_quorum_leader(Quorum::Ensemble(ensemble)).or_else(|| {
            let absences = servers.iter().map(|server| self.absence_for(*server, self.client));
            let nodes = absences.collect::<Option<_>>()?;
            let no_server = Condition::NoServer { client: client.name.clone() };
            Some(vec![no_server, Condition::Absent { nodes }])
        })
    }

    // -- Partitions

    /// A broker creates an internal topic only once there are enough brokers for all its replicas
    /// (`AutoTopicCreationManager`).
    fn why_not_created(&self, topic: &str) -> Option<Chain> {
        if self.kafka().topic_exists(topic) {
            return None;
        }
        let live = self.kafka().registrations.current.iter().count();
        let reasons = self.why_no_controller().or_else(|| {
            let setting = self.replication_factor_of(topic)?;
            let is_short = live < setting.value.parse().ok()?;
            is_short.then(|| vec![Condition::TooFewBrokers { live, setting }])
        })?;
        Some(because(Condition::NoTopic { topic: topic.to_owned() }, reasons))
    }

    /// Follows the checks of `Partition.appendRecordsToLeader` and `maybeIncrementLeaderHW`.
    fn why_unavailable(&self, partition: &ObservedPartition, need: Need) -> Option<Chain> {
        let kafka = self.kafka();
        let name = || partition.name.to_string();
        let Some(state) = &partition.state else {
            let topic = partition.name.topic.to_string();
            return (!kafka.topic_exists(&topic)).then(|| vec![Condition::NoTopic { topic }]);
        };
        let Some(leader) = self.broker_node(state.leader) else {
            let reasons = self.why_no_candidate(partition).or_else(|| self.why_no_controller());
            return Some(because(
                Condition::NoLeader { partition: name() },
                reasons.unwrap_or_default(),
            ));
        };

        if let Some(absent) = self.absence_for(leader, self.client) {
            return Some(self.leader_absent(partition, leader, absent));
        }
        let Some(replica) = partition.leader_replica() else {
            let leader = self.name_of(leader);
            let reasons = self.why_no_controller().unwrap_or_default();
            return Some(because(Condition::NotLeading { partition: name(), leader }, reasons));
        };
        if need == Need::Leader {
            return None;
        }

        let in_sync = replica.isr_keys.len();
        let needs_min_isr = need == Need::Replication || kafka.limits.is_min_isr_capped;
        if needs_min_isr && replica.isr.is_some() && in_sync < kafka.lowest_min_isr(partition) {
            return self.under_min_isr(partition, leader, in_sync);
        }

        let lagging = replica.isr_keys.iter().filter(|key| {
            partition.replica(**key).is_some_and(|follower| follower.log.end() < replica.log.end())
        });
        let (node, follower) = lagging
            .map(|key| kafka.broker(*key).node)
            .find_map(|follower| Some((follower, self.absence_for(follower, leader)?)))?;
        // A leader that is cut off from the rest cannot shrink its ISR, and is replaced instead.
        if follower.state == Absence::CutOffFrom(self.name_of(leader)) && self.is_silent(leader) {
            let state = Absence::CutOffFrom(follower.node);
            let absent = AbsentNode { node: self.name_of(leader), state };
            return Some(self.leader_absent(partition, leader, absent));
        }
        let reasons = self.why_still_in_isr(node, leader).unwrap_or_default();
        Some(because(Condition::FollowerAbsent { partition: name(), follower }, reasons))
    }

    fn leader_absent(
        &self,
        partition: &ObservedPartition,
        node: NodeId,
        leader: AbsentNode,
    ) -> Chain {
        // The controller has no reason to replace a leader that only a client cannot reach.
        let reasons = self.is_silent(node).then(|| {
            self.why_no_candidate(partition)
                .or_else(|| self.why_no_quorum_leader(self.metadata_quorum()))
                .or_else(|| self.why_still_registered(node))
                .or_else(|| self.why_no_controller())
        });
        let absent = Condition::LeaderAbsent { partition: partition.name.to_string(), leader };
        because(absent, reasons.flatten().unwrap_or_default())
    }

    /// Returns a chain if no replica but the leader can be elected, whatever the controller does.
    fn why_no_candidate(&self, partition: &ObservedPartition) -> Option<Chain> {
        let kafka = self.kafka();
        let state = partition.state.as_ref()?;
        let eligible = partition.elr.iter().chain(&partition.last_known_elr);
        let mut ids = if kafka.allows_unclean_election(&partition.name) {
            partition.assigned_replicas.clone()
        } else {
            state.isr.iter().copied().chain(eligible.map(|key| kafka.broker(*key).id)).collect()
        };
        ids.retain(|id| *id != state.leader);
        ids.sort();
        ids.dedup();

        if let [id] = ids[..]
            && self.broker_node(id).is_none()
        {
            let renumbered = kafka.brokers.iter().filter(|broker| broker.has_new_id);
            let renumbered = renumbered.map(|broker| (broker.name.clone(), broker.id.0)).collect();
            return Some(vec![Condition::UnknownBrokerId { id: id.0, renumbered }]);
        }
        let absences = ids.iter().map(|id| self.absence_from_cluster(self.broker_node(*id)?));
        let nodes: Vec<_> = absences.collect::<Option<_>>()?;
        let others = partition
            .assigned_replicas
            .iter()
            .filter(|id| **id != state.leader && !ids.contains(id));
        let out_of_sync =
            others.filter_map(|id| Some(self.name_of(self.broker_node(*id)?))).collect();
        (state.leader.is_some() || !nodes.is_empty())
            .then(|| vec![Condition::NoInSyncReplica { nodes, out_of_sync }])
    }

    fn under_min_isr(
        &self,
        partition: &ObservedPartition,
        leader: NodeId,
        in_sync: usize,
    ) -> Option<Chain> {
        let (kafka, topic) = (self.kafka(), &*partition.name.topic);
        // If the brokers' defaults differ, the leader's is not known.
        let minimum = kafka.lowest_min_isr(partition);
        if minimum != kafka.effective_min_isr(partition) {
            return None;
        }
        let is_transaction_log = topic == TRANSACTION_STATE;
        let name = if is_transaction_log {
            "transaction.state.log.min.isr"
        } else {
            "min.insync.replicas"
        };
        let value = kafka.min_insync_replicas(topic).to_string();
        let is_own = !is_transaction_log && kafka.topic_config(topic, name).is_some();
        let inherited = self.setting(leader, name).filter(|of| of.value == value && !is_own);
        let setting = inherited.unwrap_or(NamedSetting { name, value, origin: None });
        let mut chain = vec![Condition::UnderMinIsr {
            partition: partition.name.to_string(),
            in_sync,
            setting,
        }];

        let replicas = partition.assigned_replicas.len();
        if replicas < minimum {
            let setting = self.replication_factor_of(topic);
            let setting = setting.filter(|setting| setting.value == replicas.to_string());
            chain.push(Condition::TooFewReplicas { replicas, setting });
            return Some(chain);
        }
        let assigned = partition.assigned_replicas.iter().filter_map(|id| self.broker_node(*id));
        let nodes = Vec::from_iter(assigned.filter_map(|node| self.absence_for(node, leader)));
        if replicas - nodes.len() < minimum {
            chain.push(Condition::Absent { nodes });
        } else {
            chain.extend(self.why_no_quorum_leader(self.metadata_quorum()).into_iter().flatten());
        }
        Some(chain)
    }

    /// The leader checks its followers every half `replica.lag.time.max.ms`
    /// (`ReplicaManager.maybeShrinkIsr`), and the controller removes those whose sessions expire.
    fn why_still_in_isr(&self, follower: NodeId, leader: NodeId) -> Option<Chain> {
        let blocker = if self.kafka().limits.does_controller_write_isr {
            self.why_no_controller()
        } else {
            self.why_no_quorum_leader(self.metadata_quorum())
        };
        blocker.or_else(|| {
            let setting = self.setting(leader, "replica.lag.time.max.ms")?;
            let lag_max = Duration::from_millis(setting.value.parse().ok()?);
            if self.is_silent(follower) && self.kafka().limits.session_timeout < lag_max {
                return self.why_still_registered(follower);
            }
            (self.waited <= lag_max + lag_max.divided_by(2))
                .then(|| vec![Condition::LagTolerated { setting }])
        })
    }

    // -- The controller and the quorum

    fn why_still_registered(&self, node: NodeId) -> Option<Chain> {
        let kafka = self.kafka();
        // While KRaft controls a ZooKeeper-mode broker, that broker has two sessions.
        let has_two_sessions = kafka.metadata_owner() == MetadataOwner::KRaft
            && kafka
                .migration
                .as_ref()
                .is_some_and(|migration| migration.zk_brokers.contains(&node));
        // A leader that cannot write may have expired the session without storing that.
        let leader = self.metadata_quorum().leader(self.deployment);
        if !self.is_silent(node)
            || leader.is_some_and(|leader| self.deployment.has_stalled_metadata_disk(leader))
            || !kafka.is_id_registered(kafka.broker_on(node)?.id)
            || has_two_sessions
        {
            return None;
        }
        let setting = match kafka.metadata_owner() {
            MetadataOwner::ZooKeeper => self.zookeeper_session_timeout(node),
            MetadataOwner::KRaft => {
                self.setting(kafka.controller_node()?, "broker.session.timeout.ms")
            }
        };
        Some(vec![Condition::SessionAlive { node: self.name_of(node), setting: setting? }])
    }

    /// ZooKeeper keeps the requested timeout within its limits (`processConnectRequest`).
    fn zookeeper_session_timeout(&self, node: NodeId) -> Option<NamedSetting> {
        let requested = self.setting(node, "zookeeper.session.timeout.ms")?;
        let granted = self.kafka().broker_on(node)?.zk_session_timeout_ms;
        let name = match granted.cmp(&requested.value.parse().ok()?) {
            Ordering::Equal => return Some(requested),
            Ordering::Less => "maxSessionTimeout",
            Ordering::Greater => "minSessionTimeout",
        };
        (granted > 0).then(|| NamedSetting { name, value: granted.to_string(), origin: None })
    }

    fn why_no_controller(&self) -> Option<Chain> {
        self.why_no_quorum_leader(self.metadata_quorum()).or_else(|| {
            let kafka = self.kafka();
            if kafka.metadata_owner() == MetadataOwner::KRaft
                || kafka.migration.as_ref().is_some_and(|migration| migration.is_claimed)
            {
                return None;
            }
            let Some(node) = kafka.controller_node() else {
                return Some(vec![Condition::NoController { controller: None }]);
            };
            let controller =
                Some(self.absence_from_cluster(node).filter(|_| self.is_silent(node))?);
            let reasons = self.why_still_registered(node).unwrap_or_default();
            Some(because(Condition::NoController { controller }, reasons))
        })
    }

    fn why_no_quorum_leader(&self, quorum: Quorum) -> Option<Chain> {
        let voters = count_voters(quorum, None, self.deployment)?;
        if quorum.leader(self.deployment).is_some() && !is_stalled(&voters, self.deployment) {
            return None;
        }
        let (quorum, connected) = (quorum.kind(), voters.connected);
        if voters.has_majority() {
            return Some(vec![Condition::NoQuorumLeader { quorum }]);
        }

        let mut chain = vec![Condition::NoQuorum { quorum, connected, voters: voters.configured }];
        let nodes = self.deployment.nodes_named(&voters.nodes);
        let (available, absent): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| self.absence_of_voter(**node).is_none());
        let mut nodes = Vec::from_iter(absent.iter().filter_map(|at| self.absence_of_voter(*at)));
        let reach = |node: &&NodeId| {
            available.iter().filter(|other| self.deployment.are_connected(**node, **other)).count()
        };
        if let Some(centre) = available.iter().max_by_key(reach) {
            nodes.extend(available.iter().filter_map(|node| self.cut_between(*node, *centre)));
        }
        // Otherwise the list names voters that do not exist.
        if connected + nodes.len() == voters.configured {
            chain.push(Condition::Absent { nodes });
        }
        Some(chain)
    }

    fn metadata_quorum(&self) -> Quorum {
        match self.kafka().metadata_owner() {
            MetadataOwner::ZooKeeper => Quorum::Ensemble(self.kafka().ensemble),
            MetadataOwner::KRaft => Quorum::MetadataLog,
        }
    }

    // -- Nodes

    /// Whether a broker cannot keep its session alive.
    fn is_silent(&self, node: NodeId) -> bool {
        self.absence_from_cluster(node).is_some_and(|absent| match absent.state {
            // A new process that has registered already is alive.
            Absence::Starting => !self.kafka().is_registered(node),
            _ => true,
        })
    }

    /// Why the controller cannot use a broker.
    fn absence_from_cluster(&self, node: NodeId) -> Option<AbsentNode> {
        let Deployment { history, world, servers, .. } = self.deployment;
        self.absence(node).or_else(|| {
            let leader = history.quorum_leader(&SimWorldQuery(world));
            // A ZooKeeper session can move to any server.
            let has_other_server = history.kafka.metadata_owner() == MetadataOwner::ZooKeeper
                && servers.iter().any(|server| self.deployment.are_connected(node, *server));
            let cut = leader.filter(|_| !has_other_server);
            cut.and_then(|leader| self.cut_between(node, leader)).or_else(|| {
                (!history.kafka.is_registered(node))
                    .then(|| self.absent(node, Absence::Unregistered))
            })
        })
    }

    fn absence_of_voter(&self, node: NodeId) -> Option<AbsentNode> {
        if super::quorums::can_vote(node, self.deployment) {
            return None;
        }
        let is_stalled = self.deployment.has_stalled_metadata_disk(node);
        let state = if is_stalled { Absence::StalledDisk } else { Absence::Starting };
        self.stopped(node).or_else(|| Some(self.absent(node, state)))
    }

    /// Why `user` cannot use a server.
    fn absence_for(&self, node: NodeId, user: NodeId) -> Option<AbsentNode> {
        self.absence(node).or_else(|| self.cut_between(node, user))
    }

    fn absence(&self, node: NodeId) -> Option<AbsentNode> {
        self.stopped(node).or_else(|| {
            let is_stopping = self.kafka().broker_on(node).is_some_and(|broker| broker.is_stopping);
            (!is_stopping && !self.history().has_started(node))
                .then(|| self.absent(node, Absence::Starting))
        })
    }

    fn stopped(&self, node: NodeId) -> Option<AbsentNode> {
        let world = &self.deployment.world;
        let state = if world.machine(node).is_some() { Absence::Paused } else { Absence::Down };
        (!world.is_up(node)).then(|| self.absent(node, state))
    }

    fn cut_between(&self, node: NodeId, other: NodeId) -> Option<AbsentNode> {
        (node != other && !self.deployment.are_connected(node, other))
            .then(|| self.absent(node, Absence::CutOffFrom(self.name_of(other))))
    }

    fn absent(&self, node: NodeId, state: Absence) -> AbsentNode {
        AbsentNode { node: self.name_of(node), state }
    }

    // -- Settings

    /// The replication factor with which brokers create an internal topic, if they agree on it.
    fn replication_factor_of(&self, topic: &str) -> Option<NamedSetting> {
        let name = match topic {
            CONSUMER_OFFSETS => "offsets.topic.replication.factor",
            TRANSACTION_STATE => "transaction.state.log.replication.factor",
            _ => return None,
        };
        self.common_setting(name)
    }

    fn common_setting(&self, name: &'static str) -> Option<NamedSetting> {
        let mut all = self.kafka().brokers.iter().filter_map(|of| self.setting(of.node, name));
        let first = all.next()?;
        all.all(|other| other.value == first.value).then_some(first)
    }

    /// A static setting of a Kafka node's current process.
    fn setting(&self, node: NodeId, name: &'static str) -> Option<NamedSetting> {
        let files = self.deployment.files_of(node)?;
        if self.deployment.has_pending_change(node) {
            return None;
        }
        let line = files.property(name);
        let value =
            line.map(|line| line.value.trim()).or(broker_key_default(name, files.release))?;
        Some(NamedSetting {
            name,
            value: value.to_owned(),
            origin: line.map(|it| it.origin.clone()),
        })
    }

    fn history(&self) -> &History {
        &self.deployment.history
    }

    fn kafka(&self) -> &KafkaState {
        &self.deployment.history.kafka
    }

    fn broker_node(&self, id: BrokerId) -> Option<NodeId> {
        let key = self.kafka().broker_by_id(id).filter(|_| id.is_some())?;
        Some(self.kafka().broker(key).node)
    }

    fn name_of(&self, node: NodeId) -> String {
        self.deployment.world.name_of(node).to_owned()
    }
}
