//! Compares the effective durability settings before and after an operation.
//!
//! An operation can change a setting without editing any file, by changing which nodes decide it.
//! The runbook then preserves the old value with a cluster-wide dynamic config, which overrides
//! every node's file. If that is impossible, a weaker value is a blocker.

use cluster::{Broker, Cluster, Fact, MIN_IN_SYNC, Origin, PlatformKind, UNCLEAN_ELECTION};
use report::style::first_names;

use crate::findings::Findings;
use crate::request::{PlanRequest, running_version};
use crate::settings;

/// The nodes whose value of a setting takes effect in KRaft mode. With ZooKeeper, any broker can be
/// the controller.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DecidedBy {
    Brokers,
    Controllers,
    Both,
}

/// `ControllerServer.startup` and `ControllerApis.deleteTopics` show what the controllers decide.
const SETTINGS: [(&str, DecidedBy); 9] = [
    // Until eligible leader replicas are enabled: see `Rules::min_isr`.
    (MIN_IN_SYNC, DecidedBy::Brokers),
    (UNCLEAN_ELECTION, DecidedBy::Controllers),
    // Automatic topic creation uses the broker's value (`AutoTopicCreationManager`).
    ("default.replication.factor", DecidedBy::Both),
    ("offsets.topic.replication.factor", DecidedBy::Brokers),
    ("transaction.state.log.replication.factor", DecidedBy::Brokers),
    ("transaction.state.log.min.isr", DecidedBy::Brokers),
    ("delete.topic.enable", DecidedBy::Controllers),
    ("create.topic.policy.class.name", DecidedBy::Controllers),
    ("alter.config.policy.class.name", DecidedBy::Controllers),
];

/// A setting that the runbook makes cluster-wide before anything else.
#[derive(Clone, Debug)]
pub struct PreservedSetting {
    pub key: &'static str,
    pub value: String,
    /// What would happen otherwise, as a clause.
    pub hazard: String,
}

/// The version-dependent rules of one state of the cluster.
#[derive(Clone, Copy)]
struct Rules {
    /// Enabling eligible leader replicas turns the active controller's value into the cluster-wide
    /// one, unless there is one already, and removes the brokers' dynamic values
    /// (`ConfigurationControlManager.maybeGenerateElrSafetyRecords`). `Both` if the input does not
    /// show whether that has happened.
    min_isr: DecidedBy,
    /// Before Kafka 3.9, `ConfigurationControlManager.uncleanLeaderElectionEnabledForTopic` always
    /// returns false.
    ignores_unclean_election: bool,
}

impl Rules {
    fn before_and_after(request: &PlanRequest, cluster: &Cluster) -> (Self, Self) {
        let has_elr = cluster.all_controllers().any(|node| node.release.has_cluster_wide_min_isr());
        let mut before = Self {
            min_isr: if has_elr { DecidedBy::Controllers } else { DecidedBy::Brokers },
            ignores_unclean_election: cluster.is_kraft()
                && running_version(cluster).is_some_and(|version| !version.is_at_least(3, 9)),
        };
        let mut after = before;
        if let PlanRequest::Upgrade(to) = request {
            after.ignores_unclean_election &= !to.is_at_least(3, 9);
            // `EligibleLeaderReplicasVersion.ELRV_1` belongs to the feature levels of Kafka 4.1.
            if to.is_at_least(4, 1) && !request.is_patch_upgrade(cluster) {
                after.min_isr = DecidedBy::Controllers;
                // A cluster that was upgraded to its release may still lack the feature.
                if has_elr && !cluster.platform.dynamic_settings.contains(MIN_IN_SYNC) {
                    before.min_isr = DecidedBy::Both;
                }
            }
        }
        (before, after)
    }
}

/// A node whose value of a setting takes effect.
#[derive(PartialEq, Eq)]
struct Decider {
    node: String,
    /// Whether it decides as a KRaft controller.
    is_controller: bool,
    /// `None` if the input does not show the value. Empty if the setting is not set.
    value: Option<String>,
}

/// Orders the values of a setting, from 0 for the weakest. Both flags are safer when false, and any
/// policy is safer than none.
fn strength(value: &str) -> i64 {
    match value.parse::<i64>() {
        Ok(count) => count - 1,
        Err(_) if value.is_empty() || value.eq_ignore_ascii_case("true") => 0,
        Err(_) => 1,
    }
}

fn strongest<'d>(deciders: impl IntoIterator<Item = &'d Decider>) -> Option<&'d str> {
    let values = deciders.into_iter().filter_map(|decider| decider.value.as_deref());
    values.max_by_key(|value| strength(value))
}

struct Comparison<'a> {
    request: &'a PlanRequest,
    /// The cluster before the operation, with the nodes that the operation starts.
    cluster: &'a Cluster,
    findings: &'a mut Findings,
}

/// Reports the settings that the operation weakens or may weaken, and returns those that the
/// runbook preserves instead. A setting that the request itself changes is not compared.
pub fn compare(
    request: &PlanRequest,
    cluster: &Cluster,
    after: &Cluster,
    findings: &mut Findings,
) -> Vec<PreservedSetting> {
    let (old_rules, new_rules) = Rules::before_and_after(request, cluster);
    if old_rules.ignores_unclean_election && !new_rules.ignores_unclean_election {
        findings.blockers.extend(dormant_unclean_elections(cluster));
    }

    let mut comparison = Comparison { request, cluster, findings };
    let mut preserved = Vec::new();
    for (key, decided_by) in SETTINGS {
        if matches!(request, PlanRequest::Set(lines) if lines.iter().any(|(set, _)| set == key)) {
            continue;
        }
        let old = comparison.deciders(key, decided_by, cluster, old_rules);
        let new = comparison.deciders(key, decided_by, after, new_rules);
        preserved.extend(comparison.review(key, &old, &new));
    }
    preserved
}

/// A cluster-wide config does not override a topic's own.
fn dormant_unclean_elections(cluster: &Cluster) -> Option<String> {
    let topics = cluster.topics.iter().filter(|topic| {
        topic.config.contains_key(UNCLEAN_ELECTION) && cluster.allows_unclean_election(topic)
    });
    let names = Vec::from_iter(topics.map(|topic| &*topic.name));
    if names.is_empty() {
        return None;
    }
    Some(format!(
        "KRaft ignores {UNCLEAN_ELECTION}=true before Kafka 3.9, so the upgrade enables unclean \
         elections for {}. Set it to false until the upgrade is complete",
        first_names(&names, 3)
    ))
}

impl Comparison<'_> {
    fn deciders(
        &self,
        key: &str,
        decided_by: DecidedBy,
        state: &Cluster,
        rules: Rules,
    ) -> Vec<Decider> {
        let decided_by = match key {
            _ if !state.is_kraft() => DecidedBy::Brokers,
            MIN_IN_SYNC => rules.min_isr,
            _ => decided_by,
        };
        let mut deciders = Vec::new();
        for node in state.kafka_nodes().filter(|node| !state.new_nodes.contains(&node.name)) {
            if node.is_broker() && decided_by != DecidedBy::Controllers {
                let value = self.value(node, key, false);
                deciders.push(Decider { node: node.name.clone(), is_controller: false, value });
            }
            if node.is_controller() && decided_by != DecidedBy::Brokers {
                let value = if key == UNCLEAN_ELECTION && rules.ignores_unclean_election {
                    Some("false".to_owned())
                } else {
                    self.value(node, key, true)
                };
                deciders.push(Decider { node: node.name.clone(), is_controller: true, value });
            }
        }
        // The brokers' value stands for a controller's unknown one, and the runbook verifies it.
        if key == MIN_IN_SYNC && decided_by == DecidedBy::Both {
            deciders.retain(|decider| !decider.is_controller || decider.value.is_some());
        }
        deciders
    }

    /// A node's value in one of its roles, unless the model has only a placeholder for it.
    fn value(&self, node: &Broker, key: &str, as_controller: bool) -> Option<String> {
        let Cluster { platform, new_nodes, .. } = self.cluster;
        let is_new = new_nodes.contains(&node.name);
        // The runbook or the user's files configure the controllers of a migration.
        let is_declared =
            self.cluster.is_migrating() && (is_new || !platform.has_generated_addresses);
        if let Err(unknown) = self.cluster.setting(node, key).known()
            && !(is_declared && unknown.fact == Fact::QuorumSettings)
        {
            return None;
        }

        // Strimzi configures all nodes from one resource.
        if !is_declared && !matches!(platform.kind, PlatformKind::Strimzi { .. }) {
            // Only brokers report their settings, and Amazon owns the controllers of MSK. Beside a
            // snapshot, even a controller with a file has the brokers' minimum ISR.
            let is_from_brokers = !node.is_broker()
                && (platform.kind == PlatformKind::Msk
                    || (key == MIN_IN_SYNC && platform.has_generated_addresses)
                    || node
                        .property(key)
                        .is_some_and(|line| matches!(line.origin, Origin::Observed(_))));
            // A dynamic config may be set for each running broker instead of the whole cluster.
            let may_be_per_broker =
                (is_new || as_controller) && platform.dynamic_settings.contains(key);
            if is_from_brokers || may_be_per_broker {
                return None;
            }
        }
        Some(settings::value(node, key))
    }

    fn review(
        &mut self,
        key: &'static str,
        old: &[Decider],
        new: &[Decider],
    ) -> Option<PreservedSetting> {
        let arrived = Vec::from_iter(new.iter().filter(|decider| !old.contains(decider)));
        if old.iter().any(|decider| decider.value.is_none()) {
            // A new broker copies the configuration of a running one, whatever that is.
            if !arrived.is_empty() && !matches!(self.request, PlanRequest::Add(1..)) {
                self.findings.inconclusive.push(format!(
                    "the operation changes which nodes decide `{key}`, and the input does not show \
                     its current value; add a new snapshot"
                ));
            }
            return None;
        }

        let value = strongest(old)?;
        let departed = strongest(old.iter().filter(|decider| !new.contains(decider)));
        let weaker = new.iter().find(|decider| {
            // The other nodes take over the work of one that no longer decides.
            let former = if arrived.contains(decider) { Some(value) } else { departed };
            former
                .zip(decider.value.as_deref())
                .is_some_and(|(former, own)| strength(own) < strength(former))
        });
        // A higher minimum ISR can stop writes, so that setting must not rise either.
        let other = arrived.iter().copied().find(|decider| match &decider.value {
            Some(own) => key == MIN_IN_SYNC && own != value,
            None => key == MIN_IN_SYNC || strength(value) > 0,
        });
        let Decider { node, value: own, .. } = weaker.or(other)?;
        let hazard = match own.as_deref() {
            None => format!("the value on {node} would take effect, and it may differ"),
            Some("") => format!("{node} would run without it"),
            Some(own) => format!("the value on {node} would take effect, which is {own}"),
        };

        if self.can_preserve(key) {
            self.findings.remarks.push(format!(
                "the runbook first sets {key}={value} cluster-wide. Otherwise {hazard}"
            ));
            return Some(PreservedSetting { key, value: value.to_owned(), hazard });
        }
        if weaker.is_some() {
            self.findings.blockers.push(format!(
                "the operation weakens {key}={value}: {hazard}. Set it on all nodes first"
            ));
        } else if own.is_none() && strength(value) > 0 {
            self.findings.inconclusive.push(format!(
                "the operation may weaken {key}={value}: {hazard}; pass that node's configuration"
            ));
        }
        None
    }

    /// Strimzi reverts dynamic configs, and the controllers of a migration can simply be given the
    /// right file.
    fn can_preserve(&self, key: &str) -> bool {
        matches!(key, MIN_IN_SYNC | UNCLEAN_ELECTION)
            && !matches!(self.cluster.platform.kind, PlatformKind::Strimzi { .. })
            && !matches!(self.request, PlanRequest::Migrate { .. })
    }
}
