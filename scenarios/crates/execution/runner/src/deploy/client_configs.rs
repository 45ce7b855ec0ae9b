//! The settings for the next process of each producer, consumer and admin tool.

use std::cell::{RefCell, RefMut};
use std::rc::Rc;

use broker::defect::InjectedBug;
use kafka_client::{ClientConfig, ClientKind};
use machine::{Duration, SortedMap, SortedSet};
use world::NodeId;

/// A client's settings, shared with the function that creates its processes.
type SharedConfig = Rc<RefCell<ClientConfig>>;

pub(super) struct ClientConfigs {
    configs: SortedMap<NodeId, SharedConfig>,
    injected_bugs: SortedSet<InjectedBug>,
}

impl ClientConfigs {
    pub fn new(injected_bugs: SortedSet<InjectedBug>) -> Self {
        Self { configs: SortedMap::new(), injected_bugs }
    }

    /// Gives a new client the plan's injected bugs. Call [`Self::insert`] once it has a node.
    pub fn prepare(&self, mut config: ClientConfig) -> SharedConfig {
        config.injected_bugs = self.injected_bugs.clone();
        Rc::new(RefCell::new(config))
    }

    pub fn insert(&mut self, client: NodeId, config: SharedConfig) {
        self.configs.insert(client, config);
    }

    pub fn get(&self, node: NodeId) -> Option<ClientConfig> {
        Some(self.configs.get(&node)?.borrow().clone())
    }

    /// Returns `None` if the node is not a Kafka client.
    pub fn edit(&self, node: NodeId) -> Option<RefMut<'_, ClientConfig>> {
        Some(self.configs.get(&node)?.borrow_mut())
    }

    pub fn send_interval(&self, node: NodeId) -> Option<Duration> {
        match &self.configs.get(&node)?.borrow().kind {
            ClientKind::Producer(config) => Some(config.interval),
            _ => None,
        }
    }

    pub fn set_send_interval(&self, producer: NodeId, interval: Duration) {
        if let ClientKind::Producer(config) = &mut self.configs[&producer].borrow_mut().kind {
            config.interval = interval;
        }
    }
}
