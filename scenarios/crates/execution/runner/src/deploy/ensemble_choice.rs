//! Determines which Kafka cluster a broker joins: the cluster under its chroot, in the ensemble
//! that its connect string resolves to.
//!
//! If a connect string lists servers from several ensembles, the broker may connect to any of them.
//! In the simulation, each broker incarnation picks one ensemble at random and keeps it. A real
//! broker may switch ensembles when its server dies.
use std::sync::Arc;

use broker::config::KafkaConfig;
use history::{KafkaState, ObservedZkServer};
use machine::{Duration, Rng, RngKey, SortedMap, SortedSet};
use world::NodeId;
use zookeeper::client::ConnectString;

/// The ensemble and the chroot in which a Kafka cluster keeps its znodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClusterRoot {
    pub ensemble: usize,
    pub chroot: String,
    pub tick_time: Duration,
}

/// The Kafka cluster that the clients and the invariants cover: the first that any broker joins.
#[derive(Default)]
pub(super) struct ObservedCluster {
    root: Option<ClusterRoot>,
    /// The client addresses of the brokers in other clusters.
    foreign_brokers: SortedSet<String>,
}

impl ObservedCluster {
    /// Records that a node joins a cluster. Returns `true` if that is the observed cluster.
    pub fn join(&mut self, root: &ClusterRoot, kafka: &mut KafkaState) -> bool {
        if let Some(observed) = &self.root {
            return observed.ensemble == root.ensemble && observed.chroot == root.chroot;
        }
        kafka.ensemble = root.ensemble;
        kafka.chroot = root.chroot.clone();
        kafka.limits.tick_time = root.tick_time;
        self.root = Some(root.clone());
        true
    }

    pub fn add_foreign_broker(&mut self, address: String) {
        self.foreign_brokers.insert(address);
    }

    /// Removes the brokers of other clusters from a bootstrap list, unless that would empty it.
    pub fn restrict_bootstrap(&self, bootstrap: &mut Vec<String>) {
        if bootstrap.iter().any(|address| !self.foreign_brokers.contains(address)) {
            bootstrap.retain(|address| !self.foreign_brokers.contains(address));
        }
    }
}

pub(super) struct EnsembleChoice {
    /// The possible ensembles, each with its part of the connect string.
    pub candidates: Vec<(ClusterRoot, String)>,
    seed: u64,
}

impl EnsembleChoice {
    /// `found` maps the addresses in the connect string to the servers that listen on them.
    pub(super) fn new(
        connect: &str,
        found: &SortedMap<Arc<str>, NodeId>,
        servers: &SortedMap<NodeId, ObservedZkServer>,
        seed: u64,
    ) -> Self {
        let Ok(connect) = connect.parse::<ConnectString>() else {
            return Self { candidates: Vec::new(), seed };
        };

        let chroot = connect.chroot().map(ToString::to_string).unwrap_or_default();
        let mut by_ensemble: SortedMap<usize, (ClusterRoot, Vec<&str>)> = SortedMap::new();
        for address in connect.servers() {
            let server = found.get(address).and_then(|node| servers.get(node));
            let Some(server) = server else { continue };
            let ensemble = server.ensemble;
            let tick_time = server.ensemble_config.tick_time;
            let root = ClusterRoot { ensemble, chroot: chroot.clone(), tick_time };
            let (_, addresses) = by_ensemble.entry(ensemble).or_insert((root, Vec::new()));
            addresses.push(address);
        }

        let mut candidates = Vec::new();
        for (root, addresses) in by_ensemble.into_values() {
            candidates.push((root, format!("{}{chroot}", addresses.join(","))));
        }
        Self { candidates, seed }
    }

    /// Picks an ensemble for this incarnation. `None` if no server is reachable.
    pub(super) fn choose(&self, name: &str, incarnation: u64) -> Option<&(ClusterRoot, String)> {
        let key = RngKey { component: 0, purpose: "island" };
        Rng::for_key(self.seed, name, incarnation, key).choose(&self.candidates)
    }

    /// The configuration of this incarnation. Since 2.4 (KAFKA-7335) a broker whose logs belong to
    /// another cluster refuses to start. Older brokers would join the other cluster with their old
    /// logs; this is not simulated, so they keep their first choice.
    pub(super) fn config(&self, config: &KafkaConfig, name: &str, incarnation: u64) -> KafkaConfig {
        let incarnation = if config.release.broker.checks_cluster_id { incarnation } else { 1 };
        let mut config = config.clone();
        if self.candidates.len() > 1
            && let Some((_, connect)) = self.choose(name, incarnation)
        {
            config.zookeeper_connect.clone_from(connect);
        }
        config
    }
}
