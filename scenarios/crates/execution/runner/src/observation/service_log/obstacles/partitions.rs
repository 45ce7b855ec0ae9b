//! Why a partition has no working leader, or commits no records.

use broker::topic_names::TRANSACTION_STATE;
use history::MetadataOwner;
use history::kafka::{BrokerKey, ObservedPartition, ReplicaRole};
use machine::Duration;
use report::condition::{Absence, AbsentNode, Condition, NamedSetting};
use world::NodeId;

use super::{Chain, Need, Question, because, configured, own_setting};

impl Question<'_> {
    /// A broker creates an internal topic only once there are enough brokers for all its replicas
    /// (`AutoTopicCreationManager`).
    pub(super) fn why_not_created(&self, topic: &str) -> Option<Chain> {
        if self.kafka().topic_exists(topic) {
            return None;
        }
        let reasons = self
            .why_no_controller()
            .or_else(|| self.why_too_few_brokers(self.replication_factor_of(topic)?))?;
        Some(because(Condition::NoTopic { topic: topic.to_owned() }, reasons))
    }

    /// `setting` is a replication factor.
    pub(super) fn why_too_few_brokers(&self, setting: NamedSetting) -> Option<Chain> {
        let live = self.kafka().registrations.current.iter().count();
        let is_short = live < setting.value.parse().ok()?;
        is_short.then(|| vec![Condition::TooFewBrokers { live, setting }])
    }

    /// Why a partition has no working leader.
    pub fn why_not_serving(&self, partition: &ObservedPartition) -> Option<Chain> {
        self.why_unavailable(partition, Need::Leader)
    }

    /// Why a partition does not acknowledge writes with acks=all.
    pub fn why_not_replicating(&self, partition: &ObservedPartition) -> Option<Chain> {
        self.why_unavailable(partition, Need::Replication)
    }

    /// Follows the checks of `Partition.appendRecordsToLeader` and `maybeIncrementLeaderHW`.
    pub(super) fn why_unavailable(
        &self,
        partition: &ObservedPartition,
        need: Need,
    ) -> Option<Chain> {
        let kafka = self.kafka();
        let name = || partition.name.to_string();
        let Some(state) = &partition.state else {
            let topic = partition.name.topic.to_string();
            return (!kafka.topic_exists(&topic)).then(|| vec![Condition::NoTopic { topic }]);
        };
        let Some(leader) = self.broker_node(state.leader) else {
            let reasons = self.why_no_candidate(partition).or_else(|| self.why_no_controller());
            let reasons = reasons.or_else(|| self.why_not_elected_uncleanly(partition));
            return Some(because(
                Condition::NoLeader { partition: name() },
                reasons.unwrap_or_default(),
            ));
        };

        if let Some(absent) = self.absence_for(leader, self.client.unwrap_or(leader)) {
            return Some(self.leader_absent(partition, leader, absent));
        }
        let Some(replica) = partition.leader_replica() else {
            let reasons = self.why_no_controller().or_else(|| {
                let absent = self.cut_between(leader, kafka.controller_node()?)?;
                Some(self.all_absent(vec![absent]))
            });
            let (leader, reasons) = (self.name_of(leader), reasons.unwrap_or_default());
            return Some(because(Condition::NotLeading { partition: name(), leader }, reasons));
        };
        if self.kafka_process(leader).is_some_and(|it| it.is_awaiting_isr_write(&partition.name)) {
            let blocked =
                Condition::AwaitsIsrWrite { partition: name(), leader: self.name_of(leader) };
            let reasons = self.why_no_quorum_leader(self.metadata_quorum());
            return Some(because(
                blocked,
                reasons.or_else(|| self.why_no_session(leader)).unwrap_or_default(),
            ));
        }
        if need == Need::Leader {
            return None;
        }

        let in_sync = replica.isr_keys.len();
        let needs_min_isr = need == Need::Replication || kafka.limits.is_min_isr_capped;
        if needs_min_isr && replica.isr.is_some() && in_sync < kafka.lowest_min_isr(partition) {
            return self.under_min_isr(partition, leader, in_sync);
        }

        let awaited = self.awaited_followers(partition);
        let absent = awaited.iter().map(|key| kafka.broker(*key).node).find_map(|node| {
            let absent = self.absence_of_follower(node, leader, partition)?;
            // A broker keeps fetching during its controlled shutdown.
            (absent.state != Absence::Stopping).then_some((node, absent))
        });
        let Some((node, follower)) = absent else {
            // The fetches of a follower that has missed the election fail for another reason.
            let role = ReplicaRole::Following(state.leader);
            return awaited
                .iter()
                .filter(|key| partition.replica(**key).is_some_and(|it| it.role == role))
                .find_map(|key| self.why_not_fetching(kafka.broker(*key).node, leader, partition));
        };
        // A leader that is cut off from the rest cannot shrink its ISR, and is replaced instead.
        if follower.state == Absence::CutOffFrom(self.name_of(leader)) && self.is_silent(leader) {
            let state = Absence::CutOffFrom(follower.node);
            let absent = AbsentNode { node: self.name_of(leader), state };
            return Some(self.leader_absent(partition, leader, absent));
        }
        let reasons = self.why_still_in_isr(node, leader).unwrap_or_default();
        Some(because(Condition::FollowerAbsent { partition: name(), follower }, reasons))
    }

    /// A KRaft controller acts on a changed setting only in a periodic task
    /// (`ReplicationControlManager.maybeElectUncleanLeaders`).
    fn why_not_elected_uncleanly(&self, partition: &ObservedPartition) -> Option<Chain> {
        let kafka = self.kafka();
        let mut isr = partition.state.as_ref()?.isr.iter().filter_map(|id| self.broker_node(*id));
        let is_due = kafka.metadata_owner() == MetadataOwner::KRaft
            && kafka.allows_unclean_election(&partition.name)
            && isr.all(|node| self.absence_from_cluster(node).is_some());
        let setting =
            self.setting(kafka.controller_node()?, "unclean.leader.election.interval.ms")?;
        is_due.then(|| vec![Condition::AwaitsUncleanElection { setting }])
    }

    /// The in-sync followers that have not reported all uncommitted records, slowest first.
    ///
    /// The leader goes by the offsets of their last fetches, not by their logs: one that has missed
    /// the election may have a longer log, and one with every record has yet to say so.
    fn awaited_followers(&self, partition: &ObservedPartition) -> Vec<BrokerKey> {
        let kafka = self.kafka();
        let reported_by = |key: BrokerKey| {
            let leader = kafka.broker(partition.confirmed_leader?);
            if let Some(process) = self.kafka_process(leader.node) {
                return process.reported_offset(&partition.name, kafka.broker(key).id);
            }
            // On Apache's engine, the log is the best guide, unless it is from another leader.
            let replica = partition.replica(key)?;
            let roles = [ReplicaRole::Following(leader.id), ReplicaRole::None];
            roles.contains(&replica.role).then(|| replica.log.end())
        };
        let Some(leader) = partition.leader_replica() else { return Vec::new() };
        let end = leader.log.end();
        let mut awaited = leader.isr_keys.clone();
        awaited.retain(|key| Some(*key) != partition.confirmed_leader);
        // A broker with a new id has reported nothing, and the leader still waits for its old one.
        awaited.retain(|key| {
            leader.high_watermark < end && reported_by(*key).is_none_or(|offset| offset < end)
        });
        awaited.sort_by_key(|key| (reported_by(*key), *key));
        awaited
    }

    /// The follower that holds back the high watermark, if nothing keeps it from fetching.
    pub(super) fn why_uncommitted(&self, partition: &ObservedPartition) -> Option<Chain> {
        let kafka = self.kafka();
        let leader = kafka.broker(partition.confirmed_leader?);
        let key = *self.awaited_followers(partition).first()?;
        let replica = partition.replica(key);
        let role = replica.map(|replica| replica.role);

        let (node, follower) = (kafka.broker(key).node, kafka.broker(key).name.clone());
        let absent = self.absence_of_follower(node, leader.node, partition);
        // Before Kafka 2.5, a follower that has missed only an epoch keeps fetching (KAFKA-9338).
        let follows_leader = role == Some(ReplicaRole::Following(leader.id))
            && (replica?.epoch == partition.leader_replica()?.epoch
                || self.kafka_process(node).is_some_and(|it| it.is_fetching(&partition.name)));
        let partition = partition.name.to_string();
        if let Some(follower) = absent.filter(|absent| absent.state != Absence::Stopping) {
            let reasons = self.why_still_in_isr(node, leader.node).unwrap_or_default();
            return Some(because(Condition::FollowerAbsent { partition, follower }, reasons));
        }

        let mut reasons = if follows_leader {
            let lag = self.deployment.replica_lag().as_millis();
            configured((lag > 0).then(|| own_setting("replica-lag", format!("{lag}ms"))))
        } else {
            let cut = kafka.controller_node().and_then(|other| self.cut_between(node, other));
            cut.map(|cut| self.all_absent(vec![cut])).unwrap_or_default()
        };
        if role == Some(ReplicaRole::Leading) {
            reasons.insert(0, Condition::UnawareOfSuccessor { node: follower.clone() });
        }
        Some(because(Condition::FollowerLags { partition, follower }, reasons))
    }

    /// Why a running follower does not fetch (`AbstractFetcherThread.delayPartitions`).
    fn why_not_fetching(
        &self,
        node: NodeId,
        leader: NodeId,
        partition: &ObservedPartition,
    ) -> Option<Chain> {
        self.why_cannot_reach(node, leader).or_else(|| {
            let is_delayed = self.kafka_process(node)?.is_fetch_delayed(&partition.name);
            let setting = self.setting(node, "replica.fetch.backoff.ms").filter(|_| is_delayed)?;
            let (partition, follower) = (partition.name.to_string(), self.name_of(node));
            Some(vec![Condition::FollowerBacksOff { partition, follower, setting }])
        })
    }

    pub(super) fn leader_absent(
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
    pub(super) fn why_no_candidate(&self, partition: &ObservedPartition) -> Option<Chain> {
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
        if !state.leader.is_some() && nodes.is_empty() {
            return None;
        }
        let reasons = self.why_absent(&nodes);
        Some(because(Condition::NoInSyncReplica { nodes, out_of_sync }, reasons))
    }

    pub(super) fn under_min_isr(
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
        let mut followers = assigned.filter(|node| *node != leader);
        let absences =
            followers.clone().filter_map(|node| self.absence_of_follower(node, leader, partition));
        let nodes = Vec::from_iter(absences);
        if replicas - nodes.len() < minimum {
            chain.extend(self.all_absent(nodes));
        } else {
            let reasons = self
                .why_no_quorum_leader(self.metadata_quorum())
                .or_else(|| followers.find_map(|node| self.why_cannot_reach(node, leader)));
            chain.extend(reasons.into_iter().flatten());
        }
        Some(chain)
    }

    /// The leader checks its followers every half `replica.lag.time.max.ms`
    /// (`ReplicaManager.maybeShrinkIsr`), and the controller removes those whose sessions expire.
    pub(super) fn why_still_in_isr(&self, follower: NodeId, leader: NodeId) -> Option<Chain> {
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
}
