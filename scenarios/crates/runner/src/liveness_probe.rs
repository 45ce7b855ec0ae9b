//! A liveness probe as in Kubernetes: a broker that does not serve in time after its start is
//! killed and started again.

use report::timeline::TimelineKind;
use world::{Fault, NodeId};

use crate::runner::Runner;
use crate::schedule::ScheduledAction;

impl Runner<'_> {
    /// Called when a process has started.
    pub(crate) fn schedule_liveness_probe(&mut self, node: NodeId) {
        if let Some(fails_after) = self.liveness_probe
            && self.deployment.brokers.contains(&node)
        {
            let incarnation = self.deployment.world.incarnation(node);
            self.schedule(
                self.now() + fails_after,
                ScheduledAction::ProbeLiveness(node, incarnation),
            );
        }
    }

    pub(crate) fn probe_liveness(&mut self, node: NodeId, incarnation: u64) {
        let world = &self.deployment.world;
        let kill = Fault::Kill { node };
        let is_running = world.incarnation(node) == incarnation && world.would_change(&kill);
        let broker = self.deployment.history.kafka.broker_on(node);
        if is_running && broker.is_some_and(|it| !it.is_serving && !it.is_stopping) {
            let message = "is killed and started again: its liveness probe has failed".to_owned();
            self.log.add_line(world.now(), TimelineKind::KeyEvent, world.name_of(node), message);
            self.apply_fault(&kill);
            self.apply_fault(&Fault::Restart { node });
        }
    }
}
