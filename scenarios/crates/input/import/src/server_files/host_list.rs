//! The machines for servers that do not run in containers. All machines are on the same network.

use cluster::{Host, Network};

use crate::importer::sanitize_name;
use crate::name_resolution::first_label;

/// The list of machines, addressed by index.
#[derive(Default)]
pub(super) struct HostList {
    pub hosts: Vec<Host>,
}

impl HostList {
    pub fn contains(&self, name: &str) -> bool {
        self.hosts.iter().any(|host| host.name == name)
    }

    /// Adds a machine. If its name is taken, appends a number.
    pub fn add(&mut self, name: &str) -> usize {
        let numbered = (2..).map(|number| format!("{name}-{number}"));
        let mut names = std::iter::once(name.to_owned()).chain(numbered);
        let name = names.find(|name| !self.contains(name)).expect("the candidates are unbounded");
        let network = Network { name: "lan".to_owned(), aliases: vec![name.clone()] };
        self.hosts.push(Host { name, networks: vec![network], machine: None });
        self.hosts.len() - 1
    }

    /// The machine with this address. Adds one if there is none.
    pub fn find_or_add(&mut self, address: &str) -> usize {
        if let Some(index) = self.find_by_alias(address) {
            return index;
        }
        let index = self.add(&sanitize_name(first_label(address)));
        self.add_alias(index, address);
        index
    }

    pub fn name(&self, index: usize) -> &str {
        &self.hosts[index].name
    }

    pub fn find_by_alias(&self, name: &str) -> Option<usize> {
        self.hosts.iter().position(|host| {
            let mut aliases = host.networks.iter().flat_map(|network| &network.aliases);
            aliases.any(|alias| alias.eq_ignore_ascii_case(name))
        })
    }

    /// Adds the host name in an address as an alias of a machine, in full and up to its first dot.
    pub fn add_alias(&mut self, index: usize, address: &str) {
        for network in &mut self.hosts[index].networks {
            for alias in [address, first_label(address)] {
                if !alias.is_empty() && network.aliases.iter().all(|known| known != alias) {
                    network.aliases.push(alias.to_owned());
                }
            }
        }
    }
}
