//! KRaft deployment state outside the node processes: which quorum is observed, and how an operator
//! formats a node's storage before it starts.

use std::cell::RefCell;
use std::rc::Rc;

use broker::config::KafkaConfig;
use kraft::raft::{InitialControllers, StorageFormat};
use machine::{Duration, SortedMap};
use world::{HostId, NodeId};

/// A node's storage format, shared with the factory that creates the node's processes.
pub(super) type SharedFormat = Rc<RefCell<StorageFormat>>;

struct KRaftNode {
    format: SharedFormat,
    /// `None` unless the node is a controller.
    controller_address: Option<String>,
}

#[derive(Default)]
pub(crate) struct KRaftNodes {
    nodes: SortedMap<NodeId, KRaftNode>,
    /// The host and port of each controller in the observed quorum.
    observed_quorum: Vec<(HostId, u16)>,
    /// The longest `broker.session.timeout.ms` on any controller.
    pub session_timeout: Duration,
    /// The shortest `group.consumer.session.timeout.ms` on any broker.
    pub consumer_session_timeout: Option<Duration>,
}

impl KRaftNodes {
    /// Returns `true` if a node belongs to the observed quorum, which is the quorum of the first
    /// node that can reach a controller. `resolve` resolves an address as seen from this node.
    pub(super) fn observe(
        &mut self,
        config: &KafkaConfig,
        resolve: &dyn Fn(&str) -> Option<(HostId, u16)>,
    ) -> bool {
        let voters = config.quorum.voters.iter().map(|(_, address)| address);
        let addresses = voters.chain(&config.quorum.bootstrap_servers);
        let found: Vec<_> = addresses.filter_map(|address| resolve(address)).collect();
        let observed = &mut self.observed_quorum;
        if !observed.is_empty()
            && !found.is_empty()
            && !found.iter().any(|endpoint| observed.contains(endpoint))
        {
            return false;
        }
        observed.extend(found);
        self.add_timeouts(config);
        true
    }

    pub(super) fn add_timeouts(&mut self, config: &KafkaConfig) {
        if config.roles.is_some_and(|roles| roles.controller) {
            self.session_timeout = self.session_timeout.max(config.broker_session_timeout);
        }
        if config.roles.is_some_and(|roles| roles.broker) {
            let timeout = config.group.consumer_session_timeout;
            self.consumer_session_timeout =
                Some(timeout.min(self.consumer_session_timeout.unwrap_or(timeout)));
        }
    }

    pub(super) fn add(&mut self, node: NodeId, format: SharedFormat, address: Option<String>) {
        self.nodes.insert(node, KRaftNode { format, controller_address: address });
    }

    pub(super) fn controller_address(&self, node: NodeId) -> Option<&String> {
        self.nodes.get(&node)?.controller_address.as_ref()
    }

    /// Formats a replacement disk with `--no-initial-controllers`, as the Kafka documentation
    /// recommends.
    pub(super) fn disk_replaced(&self, node: NodeId) {
        if let Some(KRaftNode { format, .. }) = self.nodes.get(&node) {
            format.borrow_mut().initial_controllers = InitialControllers::None;
        }
    }

    /// Makes this controller the only voter when it next starts.
    pub fn force_standalone(&self, node: NodeId) {
        if let Some(KRaftNode { format, controller_address: Some(_) }) = self.nodes.get(&node) {
            format.borrow_mut().force_standalone = true;
        }
    }
}
