//! Imports a cluster that Ansible deploys: an inventory for Confluent's cp-ansible, or an inventory
//! with the Jinja templates of `server.properties` and `zoo.cfg`. Tasks are not executed.

mod confluent;
mod inventory;
mod jinja;
mod templates;

use std::sync::Arc;

use cluster::diagnostic::Diagnostic;
use cluster::{Address, Cluster};
use minijinja::Value;
use minijinja::value::ValueKind;
use report::finding_code::FindingCode;
use report::origin::Location;

use crate::Source;
use crate::declared::{DeclaredCluster, DeclaredNode, DeclaredRole};
use crate::importer::{Importer, sanitize_name};
use inventory::{Inventory, Variables, entries_of};
use jinja::Hosts;

/// A node and the inventory host that it runs on.
struct PlacedNode {
    host: String,
    node: DeclaredNode,
    /// The address at which clients reach a broker.
    address: Option<String>,
}

impl PlacedNode {
    fn new(host: &str, id: i32, role: DeclaredRole, location: &Location) -> Self {
        let node = DeclaredNode::new(String::new(), id, role, location);
        Self { host: host.to_owned(), node, address: None }
    }
}

pub(super) fn import_ansible(
    importer: &mut Importer<'_>,
    source: &Source,
    playbooks: &[&Source],
    templates: &[&Source],
) -> Option<Cluster> {
    let base = importer.add_file(&source.name, &source.text);
    let inventory = Inventory::read(source);
    let (declared, nodes) = if templates.is_empty() {
        confluent::declare(importer, &inventory, &(base..base))?
    } else {
        templates::declare(importer, &inventory, playbooks, templates)?
    };
    let message = "Ansible's tasks and the nodes' addresses are not checked: all nodes are assumed \
         to start and to reach each other";
    importer.assume(&(base..base), message);
    Some(build(importer, declared, nodes))
}

/// Names each node after its host, and puts the nodes of one host on one machine.
fn build(
    importer: &mut Importer<'_>,
    mut declared: DeclaredCluster,
    mut nodes: Vec<PlacedNode>,
) -> Cluster {
    let label = |host: &str| host.split('.').next().unwrap_or_default().to_owned();
    let hosts: Vec<String> = nodes.iter().map(|placed| placed.host.clone()).collect();
    // The first label of a host identifies it, unless it is shared or part of an IP address.
    let machine_of = |host: &str| {
        let is_shared = hosts.iter().any(|other| other != host && label(other) == label(host));
        sanitize_name(&if host.starts_with(|letter: char| letter.is_ascii_digit()) {
            format!("host-{}", host.replace('.', "-"))
        } else if is_shared {
            host.replace('.', "-")
        } else {
            label(host)
        })
    };

    declared.platform.is_managed_by_ansible = true;
    // A broker takes the name of its host.
    nodes.sort_by_key(|placed| !placed.node.role.is_broker());

    let mut guests = Vec::new();
    for PlacedNode { host, mut node, address } in nodes {
        let machine = machine_of(&host);
        node.name.clone_from(&machine);
        if declared.nodes.iter().any(|other| other.name == machine) {
            let role =
                if node.role == DeclaredRole::ZooKeeper { "zookeeper" } else { "controller" };
            node.name = format!("{machine}-{role}");
            guests.push((node.name.clone(), machine));
        }

        // A listener may depend on a variable that only Ansible knows.
        let address = address.filter(|address| !address.contains(jinja::UNKNOWN));
        match address.unwrap_or_else(|| format!("{host}:9092")).parse::<Address>() {
            Ok(address) => {
                declared.platform.addresses.insert(node.name.clone(), address);
            }
            Err(error) => importer.errors.push(Diagnostic {
                help: Some(error.help().to_owned()),
                ..crate::file_error(
                    FindingCode::IncompleteFiles,
                    &node.location.path,
                    error.to_string(),
                )
            }),
        }
        declared.nodes.push(node);
    }

    let mut cluster = declared.build(importer);
    for host in &mut cluster.hosts {
        let guest = guests.iter().find(|(name, _)| *name == host.name);
        host.machine = guest.map(|(_, machine)| machine.clone());
    }
    cluster
}

/// How a later value of a variable combines with an earlier one (Ansible's `hash_behaviour`).
#[derive(Clone, Copy, PartialEq, Eq)]
enum HashBehaviour {
    Replace,
    Merge,
}

fn add_layer(all: &mut Variables, layer: Variables, behaviour: HashBehaviour) {
    for (name, mut value) in layer {
        if let Some(earlier) = all.get(&name)
            && behaviour == HashBehaviour::Merge
            && value.kind() == ValueKind::Map
        {
            let mut merged = entries_of(earlier);
            add_layer(&mut merged, entries_of(&value), behaviour);
            value = Value::from_pairs(merged);
        }
        all.insert(name, value);
    }
}

/// The variables that do not come from the inventory.
#[derive(Default)]
struct PlayVariables {
    /// These have the lowest precedence.
    defaults: Variables,
    /// These have the highest precedence.
    overrides: Variables,
    /// The path of the playbook, which may have its own `group_vars` and `host_vars`.
    playbook: Option<String>,
}

/// Collects the variables of every host. Facts are derived from the host's name.
fn hosts_with(
    importer: &mut Importer<'_>,
    inventory: &Inventory,
    play: &PlayVariables,
    behaviour: HashBehaviour,
) -> Arc<Hosts> {
    let names = inventory.group_names().chain(["all"]);
    let groups = Value::from_pairs(names.map(|group| (group, inventory.hosts_in(group))));
    let mut hosts = Hosts::default();
    hosts.expansion = importer.expansion.clone();

    for host in inventory.hosts() {
        let short = host.split('.').next().unwrap_or_default();
        let address = Value::from_pairs([("address", "{{ ansible_host }}")]);
        let mut all: Variables = [
            ("ansible_default_ipv4", address),
            ("ansible_fqdn", host.into()),
            ("ansible_host", host.into()),
            ("ansible_hostname", short.into()),
            ("ansible_managed", "Ansible managed".into()),
            ("ansible_ssh_host", "{{ ansible_host }}".into()),
            ("group_names", inventory.groups_of(host).into_iter().collect()),
            ("groups", groups.clone()),
            ("inventory_hostname", host.into()),
            ("inventory_hostname_short", short.into()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into();

        let layers = inventory.layers_of(importer, host, play.playbook.as_deref());
        // Later layers take precedence.
        for layer in [vec![play.defaults.clone()], layers, vec![play.overrides.clone()]].concat() {
            add_layer(&mut all, layer, behaviour);
        }
        hosts.variables.insert(host.to_owned(), all);
    }
    Arc::new(hosts)
}
