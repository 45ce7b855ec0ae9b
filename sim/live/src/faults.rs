//! Faults on a live node that stay active until they are cleared.

use std::time::Duration;

use tokio::sync::watch;

/// The active faults of a node. All except the pause persist across restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeFaults {
    /// As after SIGSTOP, the machine receives no inputs while its clocks keep running.
    pub is_paused: bool,
    /// No bytes are sent or received, and peers are not notified. The bytes are delivered once the
    /// isolation ends, like TCP retransmissions. The operating system still completes incoming
    /// handshakes.
    pub is_isolated: bool,
    /// Extra latency added to each file modification and each sync.
    pub disk_delay: Duration,
}

/// A process's read-only view of its node's current faults.
#[derive(Clone)]
pub(super) struct FaultReceiver(pub(super) watch::Receiver<NodeFaults>);

impl FaultReceiver {
    pub(super) fn get(&self) -> NodeFaults {
        *self.0.borrow()
    }

    pub(super) async fn wait_while(&self, holds: impl Fn(NodeFaults) -> bool) {
        if holds(self.get()) {
            // The sender outlives the process.
            let _ = self.0.clone().wait_for(|faults| !holds(*faults)).await;
        }
    }

    pub(super) async fn wait_while_isolated(&self) {
        self.wait_while(|faults| faults.is_isolated).await;
    }
}
