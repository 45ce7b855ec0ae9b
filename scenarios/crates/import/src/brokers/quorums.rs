//! Checks the controller quorums of KRaft: whether all nodes agree on the cluster id and on the
//! voters, whether they reach them, and how many of them may fail.

use broker::config::broker_key_default;
use kafka_wire::id::{BrokerId, Uuid};
use kraft::raft::{InitialControllers, StorageFormat};
use report::inspect::Severity::{Error, Information, Warning};
use zookeeper::quorum::majority_of;

use super::addresses::accepts;
use super::{BrokerSet, StartingBroker};
use crate::imported::{ImportedBroker, QUORUM_KEYS, split_address};
use crate::importer::{Importer, join_names};
use crate::name_resolution::is_loopback;
use crate::storage_tool::{ClusterIdArgument, VotersArgument};

/// Voters with their addresses.
type ListedVoters = Vec<(BrokerId, String)>;

/// The nodes of one KRaft cluster that start. There is at least one.
struct KRaftCluster<'s> {
    nodes: Vec<&'s StartingBroker<'s>>,
    /// The nodes of all clusters that start.
    all: &'s BrokerSet<'s>,
    /// Also those that do not.
    imported: &'s [ImportedBroker],
}

/// K25 to K31. Returns how the storage of each KRaft node is formatted.
pub(super) fn check_quorums(
    importer: &mut Importer<'_>,
    imported: &[ImportedBroker],
    all: &BrokerSet<'_>,
) -> Vec<(String, StorageFormat)> {
    let mut formats: Vec<(String, StorageFormat)> = Vec::new();
    for first in all.nodes().filter(|one| one.is_kraft()) {
        if formats.iter().any(|(name, _)| name == first.name()) {
            continue;
        }
        let nodes =
            all.nodes().filter(|one| one.is_kraft() && one.namespace == first.namespace).collect();
        let cluster = KRaftCluster { nodes, all, imported };
        cluster.check_cluster_ids(importer);
        cluster.check_voters(importer);
        cluster.check_controller_settings(importer);
        for one in &cluster.nodes {
            let format = StorageFormat {
                cluster_id: cluster.cluster_id(one),
                initial_controllers: cluster.initial_controllers(one),
                ..StorageFormat::default()
            };
            formats.push((one.name().to_owned(), format));
        }
    }
    formats
}

/// A controller as a voter, at the address that it advertises.
fn as_voter(one: &StartingBroker<'_>) -> (BrokerId, String) {
    (one.config.id, one.broker.broker.controller_address().unwrap_or_default())
}

fn describe_ids(voters: &ListedVoters) -> String {
    let mut ids: Vec<i32> = voters.iter().map(|(id, _)| id.0).collect();
    ids.sort_unstable();
    join_names(&ids.iter().map(ToString::to_string).collect::<Vec<_>>())
}

impl<'s> KRaftCluster<'s> {
    fn controllers(&self) -> impl Iterator<Item = &'s StartingBroker<'s>> {
        self.nodes.iter().copied().filter(|one| one.broker.broker.is_controller())
    }

    /// A node whose cluster id is not known gets that of the others.
    fn cluster_id(&self, one: &StartingBroker<'_>) -> String {
        let known = |one: &StartingBroker<'_>| match &one.broker.format.cluster_id {
            ClusterIdArgument::Given(id) => Some(id.clone()),
            ClusterIdArgument::Random => Some(format!("generated-by-{}", one.name())),
            ClusterIdArgument::Unknown => None,
        };
        let id = known(one).or_else(|| self.nodes.iter().find_map(|other| known(other)));
        id.unwrap_or_else(|| format!("cluster-of-{}", self.nodes[0].name()))
    }

    /// If the files tell nothing about a dynamic quorum, all controllers are its voters.
    fn are_voters_assumed(&self) -> bool {
        self.controllers().all(|one| {
            one.config.quorum.voters.is_empty()
                && one.broker.format.voters == VotersArgument::Unknown
        })
    }

    fn initial_controllers(&self, one: &StartingBroker<'_>) -> InitialControllers {
        match &one.broker.format.voters {
            _ if !one.broker.broker.is_controller() => InitialControllers::None,
            VotersArgument::Given(voters) => voters.clone(),
            _ if self.are_voters_assumed() => {
                // The lowest directory ids are reserved.
                let voters = self.controllers().map(as_voter).zip(1 << 64..);
                InitialControllers::List(voters.map(|((id, at), n)| (id, at, Uuid(n))).collect())
            }
            _ => InitialControllers::None,
        }
    }

    /// The voters that a node knows at its first start. Those in its log precede its settings.
    fn voters_of(&self, one: &StartingBroker<'_>) -> ListedVoters {
        match self.initial_controllers(one) {
            InitialControllers::None => one.config.quorum.voters.clone(),
            InitialControllers::Standalone => vec![as_voter(one)],
            InitialControllers::List(all) => all.into_iter().map(|(id, at, _)| (id, at)).collect(),
        }
    }

    /// K27
    fn check_cluster_ids(&self, importer: &mut Importer<'_>) {
        let ids: Vec<String> = self.controllers().map(|one| self.cluster_id(one)).collect();
        let votes = |id: &String| ids.iter().filter(|other| *other == id).count();
        let most = ids.iter().map(votes).max();
        let usual = self.controllers().zip(&ids).find(|(_, id)| Some(votes(id)) == most);
        let Some((usual, usual_id)) = usual else { return };
        if self.nodes.iter().all(|one| self.cluster_id(one) == *usual_id) {
            return;
        }
        for one in &self.nodes {
            let difference = match &one.broker.format.cluster_id {
                ClusterIdArgument::Random => "it generates a cluster id of its own".to_owned(),
                ClusterIdArgument::Given(id) if id != usual_id => {
                    format!("its cluster id `{id}` is not that of {}", usual.name())
                }
                _ => continue,
            };
            let message = format!(
                "{difference}: nodes with different ids refuse each other (INCONSISTENT_CLUSTER_ID)"
            );
            let help = "give all nodes the same one (CLUSTER_ID; for Bitnami \
                        KAFKA_KRAFT_CLUSTER_ID), and empty the disks that have another";
            importer.report(Error, "K27", one.broker.format_location(), one.name(), message, help);
        }
    }

    /// K25, K26, K30
    fn check_voters(&self, importer: &mut Importer<'_>) {
        let mut lists = self.controllers().chain(self.nodes.iter().copied());
        let first = lists.find(|one| !self.voters_of(one).is_empty());
        let voters = first.map(|one| self.voters_of(one)).unwrap_or_default();
        for one in &self.nodes {
            let own = self.voters_of(one);
            let location = one.broker.location_of(&QUORUM_KEYS);
            if own.is_empty() {
                self.check_bootstrap_servers(importer, one);
            } else if describe_ids(&own) != describe_ids(&voters) {
                let (severity, effect) = if one.broker.broker.is_controller() {
                    (Error, "they do not agree on what a majority is")
                } else {
                    (Warning, "it only asks its own for the leader")
                };
                let own = describe_ids(&own);
                let other = describe_ids(&voters);
                let name = first.map_or("", |first| first.name());
                let message = format!("it has the voters {own}, and {name} has {other}: {effect}");
                let help = "give all nodes the same voters; only one may use --standalone";
                importer.report(severity, "K25", location, one.name(), message, help);
            }
            for (id, address) in if own.is_empty() { &voters } else { &own } {
                self.check_voter_address(importer, one, *id, address);
            }
        }
        if let Some(first) = first {
            self.check_majority(importer, first, &voters);
        } else if let Some(one) = self.controllers().next() {
            let message = "no controller that starts is formatted as a voter: none is ever elected";
            let help = "format one with --standalone, or all with --initial-controllers";
            importer.report(Error, "K30", one.broker.format_location(), "", message, help);
        }
    }

    /// The controller that answers at an address, or why none does.
    fn controller_at(
        &self,
        from: &StartingBroker<'_>,
        address: &str,
    ) -> Result<&'s StartingBroker<'s>, String> {
        let names = self.all.names;
        let (host, port) = split_address(address);
        let Some(place) = names.destination_from(from.host(), host, port) else {
            return Err(match names.resolve_anywhere(host) {
                Some(_) => format!("it shares no network with `{host}`"),
                None => format!("no host is called `{host}`"),
            });
        };
        let there = self.all.nodes().filter(|one| one.host() == place.host);
        let mut bound: Vec<String> = Vec::new();
        for one in there {
            if one.config.controller_listeners.iter().any(|bound| accepts(bound, place)) {
                return Ok(one);
            }
            bound.extend(one.config.controller_listeners.iter().map(ToString::to_string));
        }
        Err(match self.imported.iter().find(|one| one.broker.host == place.host) {
            None => format!("{} does not publish port {port} for a controller", place.host),
            Some(_)
                if is_loopback(host) && self.nodes.iter().any(|one| one.host() != place.host) =>
            {
                format!("{host} is its own host")
            }
            Some(_) if !bound.is_empty() => format!("the listener there is {}", join_names(&bound)),
            Some(one) if one.broker.is_controller() => format!("{} does not start", one.name()),
            Some(one) => format!("{} is not a controller", one.name()),
        })
    }

    /// K25, K26
    fn check_voter_address(
        &self,
        importer: &mut Importer<'_>,
        one: &StartingBroker<'_>,
        id: BrokerId,
        address: &str,
    ) {
        let mut failed = self.imported.iter().filter(|one| one.broker.startup_failure.is_some());
        if failed.any(|one| one.broker.id() == Some(id.0)) {
            return; // reported with its reason
        }
        let (rule, reason) = match self.controller_at(one, address) {
            Ok(found) if found.config.id == id => return,
            Ok(found) => ("K25", format!("that is {}, with id {}", found.name(), found.config.id)),
            Err(reason) => ("K26", reason),
        };
        let help = match self.controllers().find(|one| one.config.id == id) {
            Some(voter) => {
                let name = voter.name();
                let port = voter.config.controller_listeners[0].port;
                format!(
                    "voter {id} is {name}: all nodes must reach its port {port} at this address"
                )
            }
            None => format!("add a controller with node.id={id}, or remove it from the voters"),
        };
        let message = format!("it does not reach voter {id} at {address}: {reason}");
        let location = one.broker.location_of(&QUORUM_KEYS);
        importer.report(Error, rule, location, one.name(), message, help);
    }

    /// K26: a node that knows no voters needs one bootstrap server that answers.
    fn check_bootstrap_servers(&self, importer: &mut Importer<'_>, one: &StartingBroker<'_>) {
        let servers = &one.config.quorum.bootstrap_servers;
        let is_lost = servers.iter().all(|address| self.controller_at(one, address).is_err());
        for address in servers {
            let Err(reason) = self.controller_at(one, address) else { continue };
            let message = format!("it reaches no controller at {address}: {reason}");
            let help = "list the controllers with the ports of their controller listeners";
            let location = one.broker.location_of(&QUORUM_KEYS);
            let severity = if is_lost { Error } else { Warning };
            importer.report(severity, "K26", location, one.name(), message, help);
        }
    }

    /// F05, K26, K28, K29, K30. `first` is the node that lists these voters.
    fn check_majority(
        &self,
        importer: &mut Importer<'_>,
        first: &StartingBroker<'_>,
        voters: &ListedVoters,
    ) {
        let location = first.broker.location_of(&QUORUM_KEYS);
        let starts = |id: BrokerId| self.controllers().any(|one| one.config.id == id);
        let starting = voters.iter().filter(|(id, _)| starts(*id)).count();
        let count = voters.len();
        let majority = majority_of(voters.len());
        let brokers = self.all.cluster_of(first).count();
        if starting < majority {
            let message = format!(
                "voters that start: {starting} of {count}, and a quorum needs {majority}. No \
                 controller is elected, and brokers exit when they give up registering"
            );
            let help = "start all voters, or list only the controllers that exist";
            return importer.report(Error, "K26", location, "", message, help);
        }
        if count.is_multiple_of(2) {
            let message = format!(
                "{count} voters need {majority} for a quorum: {} of them may fail, as with {}",
                count - majority,
                count - 1
            );
            importer.report(Warning, "K28", location, "", message, "use 3 or 5 voters");
        } else if count == 1 && brokers > 1 {
            let message = "there is one voter: while it is down, no partition gets a new leader";
            importer.report(Warning, "K28", location, "", message, "use 3 voters");
        }
        if count > 1 && self.are_voters_assumed() {
            let message = "a dynamic quorum: all controllers are assumed to be voters";
            importer.remark(Information, "F05", location, "", message);
        }
        for one in self.controllers() {
            let location = one.broker.location_of(&["process.roles"]);
            let is_voter = voters.iter().any(|(id, _)| *id == one.config.id);
            if !is_voter && self.voters_of(one).is_empty() {
                let message = "it starts as an observer, and stays one in the simulation";
                let help = "`kafka-metadata-quorum add-controller` makes it a voter";
                importer.report(Warning, "K30", location, one.name(), message, help);
            } else if one.broker.broker.is_broker() && brokers > 1 {
                let message = "combined mode: one failure takes a voter and a broker at once";
                let help = "for production, run controllers of their own: process.roles=controller";
                importer.report(Warning, "K29", location, one.name(), message, help);
            }
        }
    }

    /// K31: settings of brokers that the active controller takes from its own file.
    fn check_controller_settings(&self, importer: &mut Importer<'_>) {
        let for_new_topics = "`kafka-topics --create` uses";
        for (key, effect) in [
            ("auto.leader.rebalance.enable", "leaders are elected by"),
            ("broker.session.timeout.ms", "brokers are fenced by"),
            ("default.replication.factor", for_new_topics),
            ("min.insync.replicas", "since Kafka 4.1 (KIP-966) a new cluster uses"),
            ("num.partitions", for_new_topics),
            ("unclean.leader.election.enable", "leaders are elected by"),
        ] {
            for one in self.nodes.iter().filter(|one| !one.broker.broker.is_controller()) {
                let Some(own) = one.broker.setting(key) else { continue };
                let other = self.controllers().find_map(|controller| {
                    let release = controller.config.release;
                    let value =
                        controller.broker.setting(key).or(broker_key_default(key, release))?;
                    let is_read =
                        key != "min.insync.replicas" || release.has_cluster_wide_min_isr();
                    (is_read && !value.eq_ignore_ascii_case(own))
                        .then(|| (controller.name(), value))
                });
                let Some((controller, value)) = other else { continue };
                let message = format!(
                    "`{key}` is {own} here and {value} on {controller}: {effect} the value of the \
                     active controller"
                );
                let location = one.broker.location_of(&[key]);
                let help = "set it on all controllers";
                importer.report(Warning, "K31", location, one.name(), message, help);
            }
        }
    }
}
