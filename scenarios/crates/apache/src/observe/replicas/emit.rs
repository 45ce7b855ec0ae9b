//! A shorthand for reporting broker events.

use broker::event::BrokerEvent;
use history::NodeEvent;

use crate::observe::observer::Observed;

pub trait Emit {
    fn emit(&mut self, event: BrokerEvent);
}

impl Emit for Observed<'_> {
    fn emit(&mut self, event: BrokerEvent) {
        self.events.push(NodeEvent::Broker(event));
    }
}
