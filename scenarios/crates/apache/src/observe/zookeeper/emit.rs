//! Adds a server's or a broker's event to the observed node's events.

use broker::event::BrokerEvent;
use history::NodeEvent;
use zookeeper::event::QuorumPeerEvent;

use crate::observe::observer::Observed;

pub trait Emit<E> {
    fn emit(&mut self, event: E);
}

impl Emit<QuorumPeerEvent> for Observed<'_> {
    fn emit(&mut self, event: QuorumPeerEvent) {
        self.events.push(NodeEvent::ZooKeeper(event));
    }
}

impl Emit<BrokerEvent> for Observed<'_> {
    fn emit(&mut self, event: BrokerEvent) {
        self.events.push(NodeEvent::Broker(event));
    }
}
