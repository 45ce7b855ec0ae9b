//! Scenarios with several Kafka clusters.
//!
//! The history describes one cluster: that of the first broker, as on the model. The other clusters
//! may use the same node ids and topic names, so their activity never reaches the observers. Their
//! nodes run, suffer faults and serve Java programs, and their JVMs are checked.

use cluster::{Broker, Cluster, DOCKER_HOST};
use machine::SortedSet;
use machine::address::{is_loopback, split_host_port};
use report::style::first_names;
use runner::external::Program;
use scenario::action::ActionKind;
use scenario::plan::{Plan, PlannedStep, Trigger};

use crate::engine_options::{first_node, initial_release};
use crate::error::LaunchError;

/// The nodes outside the observed cluster. Empty if there is only one cluster.
#[derive(Default)]
pub struct ForeignNodes {
    names: Vec<String>,
    observed: Vec<String>,
}

impl ForeignNodes {
    pub fn of(cluster: &Cluster) -> Self {
        let mut this = Self::default();
        for members in &cluster.kafka_clusters {
            if first_node(cluster).is_some_and(|node| members.contains(&node.name)) {
                this.observed.clone_from(members);
            } else {
                this.names.extend(members.iter().cloned());
            }
        }
        this
    }

    pub fn contains(&self, node: &str) -> bool {
        self.names.iter().any(|name| name == node)
    }

    /// Whether a process reaches one of these nodes at `address`.
    pub fn listen_at(&self, address: &str, from: &Program, cluster: &Cluster) -> bool {
        let Some((name, port)) = split_host_port(address) else { return false };
        // A program's own host forwards the ports that are published on the Docker host.
        let is_forwarded = is_loopback(name) && matches!(from, Program::Java(_));
        let published = cluster.published_ports.iter().find(|published| {
            let machine = &published.published_by;
            published.host_port == port
                && (is_forwarded && machine == DOCKER_HOST
                    || aliases_of(machine, cluster).contains(&name))
        });
        let name = published.map_or(name, |published| published.host.as_str());
        host_names(&self.names, cluster).contains(&name)
    }

    /// Rejects a plan whose result would depend on the history of another cluster.
    pub fn check(&self, plan: &Plan, cluster: &Cluster) -> Result<(), LaunchError> {
        let Some(feature) = self.unsupported(plan, cluster) else { return Ok(()) };
        let message = format!(
            "{}: with several Kafka clusters, the Apache engine does not support {feature}",
            plan.scenario
        );
        let help = format!(
            "only the cluster of {} is observed. Check the others with `java` clients or \
             `run-tool`, or select one cluster with `only`",
            first_names(&self.observed, 3)
        );
        Err(LaunchError::new(message, help))
    }

    fn unsupported(&self, plan: &Plan, cluster: &Cluster) -> Option<String> {
        if self.names.is_empty() {
            return None;
        }
        if !cluster.kafka_nodes().all(Broker::is_kraft) {
            return Some("ZooKeeper mode".to_owned());
        }
        if plan.application.is_some() {
            return Some("an [application]".to_owned());
        }
        let imported = SortedSet::from_iter(self.names.iter().chain(&self.observed));
        if imported != SortedSet::from_iter(cluster.kafka_nodes().map(|node| &node.name)) {
            return Some("added or converted nodes".to_owned());
        }
        let taken = host_names(&self.observed, cluster);
        if host_names(&self.names, cluster).iter().any(|name| taken.contains(name)) {
            return Some("a host or host name that they share".to_owned());
        }

        for client in &plan.clients {
            if let Some(config) = client.kafka_config(initial_release(cluster))
                && self.may_bootstrap_from(&config.bootstrap, cluster)
            {
                return Some(format!("the bootstrap servers of `{}`", client.id));
            }
        }
        if let Some(step) = plan.steps.iter().find(|step| self.is_needed_by_step(step, cluster)) {
            return Some(format!("step `{}`", step.id));
        }

        let expect = &plan.expectations;
        if expect.recovery_goals().any(|goal| goal.nodes.may_match(&self.names)) {
            return Some("a recovery whose `nodes` include another cluster".to_owned());
        }
        let stated =
            expect.conditions().find(|stated| stated.condition.needs_roles_of(&self.names))?;
        Some(format!("expectation `{}`", stated.text))
    }

    /// The runner removes foreign brokers from a list, provided that it recognises their addresses
    /// and that another broker remains.
    fn may_bootstrap_from(&self, bootstrap: &[String], cluster: &Cluster) -> bool {
        let mut has_observed_broker = false;
        for address in bootstrap {
            let broker = cluster.brokers.iter().find(|node| node.client_address() == *address);
            let Some(broker) = broker else { return true };
            has_observed_broker |= !self.contains(&broker.name);
        }
        !has_observed_broker
    }

    fn is_needed_by_step(&self, step: &PlannedStep, cluster: &Cluster) -> bool {
        if let Trigger::When { condition, .. } = &step.trigger
            && condition.condition.needs_roles_of(&self.names)
        {
            return true;
        }
        let action = &step.action;
        match &action.kind {
            // The health checks of a rolling restart may ask any broker.
            ActionKind::Roll(_) => true,
            ActionKind::Admin(admin) => {
                self.may_bootstrap_from(&admin.bootstrap, cluster)
                    || action.targets.may_match(&self.names)
            }
            _ => action.change.is_some() && action.targets.may_match(&self.names),
        }
    }
}

/// The names under which other hosts reach these nodes.
fn host_names<'a>(nodes: &[String], cluster: &'a Cluster) -> Vec<&'a str> {
    let nodes = cluster.kafka_nodes().filter(|node| nodes.contains(&node.name));
    nodes.flat_map(|node| aliases_of(&node.host, cluster)).collect()
}

/// Includes the host's own name.
fn aliases_of<'a>(name: &'a str, cluster: &'a Cluster) -> Vec<&'a str> {
    let hosts = cluster.hosts.iter().filter(|host| host.name == name);
    let aliases = hosts.flat_map(|host| &host.networks).flat_map(|network| &network.aliases);
    aliases.map(String::as_str).filter(|alias| !is_loopback(alias)).chain([name]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_needs_the_history_of_another_cluster_is_rejected() {
        let is_rejected = |rest: &str| {
            let source = format!(
                "name = 't'\nduration = '60s'\n{rest}\n\
                 [cluster]\ncontrollers = 1\nbrokers = 2\ntopics = [{{ name = 'a' }}]"
            );
            let scenario = scenario::parse(&source, "test").expect("the scenario parses");
            let mut cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
            cluster.kafka_clusters =
                vec![vec!["kafka-2".into()], vec!["controller-1".into(), "kafka-1".into()]];
            let plan = scenario::plan::make_plan(&scenario, &cluster, 1);
            ForeignNodes::of(&cluster).check(&plan, &cluster).is_err()
        };
        assert!(!is_rejected("expect.never = ['kafka-2 is down or kafka-1 is fenced']"));
        assert!(is_rejected("expect.never = ['kafka-1 is down or kafka-2 is fenced']"));
        assert!(is_rejected("expect.recovers = '30s'"));
        assert!(!is_rejected("clients = [{ id = 'p', produce = { topic = 'a' } }]"));
        assert!(is_rejected(
            "clients = [{ id = 'p', produce = { topic = 'a' }, bootstrap = ['kafka-2:9092'] }]"
        ));
    }
}
