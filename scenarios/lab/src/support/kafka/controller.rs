//! The controller: it fences silent brokers, elects leaders from the ISR, and decides on proposals.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rehearsal::guest::now;
use rehearsal::guest::rand::seq::IteratorRandom;
use rehearsal::guest::rand::{Rng, thread_rng};
use tokio::time::interval;
use tracing::info;

use super::cluster::{CLUSTER, is_finished};
use super::message::Message;
use super::partition::{BROKERS, BrokerId, PartitionState};
use super::transport::{UnstablePeriod, reply};
use crate::support::net::listen;

/// `broker.session.timeout.ms`
const SESSION_TIMEOUT: Duration = Duration::from_millis(600);
const TICK: Duration = Duration::from_millis(100);
/// In the unstable period, one tick in this many starts a new epoch, as an operator might.
const TICKS_PER_ELECTION: u32 = 4;

/// No fault stops the controller, which stands for a whole quorum.
pub(super) async fn run_controller(unstable: UnstablePeriod) {
    let mut controller = Controller {
        state: PartitionState::default(),
        last_heartbeats: BROKERS.map(|id| (id, now())).into(),
    };
    let mut requests = listen().await;
    let mut ticks = interval(TICK);
    while !is_finished() {
        let before = controller.state.partition_epoch;
        tokio::select! {
            Some((request, stream)) = requests.recv() => {
                controller.handle(request);
                reply(stream, Message::State(controller.state.clone()), unstable.random_delay());
            }
            _ = ticks.tick() => {
                controller.fence_silent_brokers();
                if !unstable.is_over() && thread_rng().gen_ratio(1, TICKS_PER_ELECTION) {
                    controller.elect_leader();
                }
            }
        }
        let state = &controller.state;
        if state.partition_epoch != before {
            let PartitionState { leader, leader_epoch, isr, .. } = state;
            info!("broker-{leader} leads epoch {leader_epoch} with the ISR {isr:?}");
            CLUSTER.with(|cluster| cluster.state = state.clone());
        }
    }
}

struct Controller {
    state: PartitionState,
    last_heartbeats: BTreeMap<BrokerId, Duration>,
}

impl Controller {
    fn handle(&mut self, request: Message) {
        match request {
            Message::Heartbeat(id) => {
                self.last_heartbeats.insert(id, now());
            }
            // A leader that has missed a decision, such as its own replacement, changes nothing.
            Message::AlterPartition { partition_epoch, mut isr }
                if partition_epoch == self.state.partition_epoch =>
            {
                isr.retain(|id| *id == self.state.leader || !self.is_fenced(*id));
                self.set_isr(isr);
            }
            _ => {}
        }
    }

    fn is_fenced(&self, id: BrokerId) -> bool {
        now() - self.last_heartbeats[&id] > SESSION_TIMEOUT
    }

    fn fence_silent_brokers(&mut self) {
        if self.is_fenced(self.state.leader) {
            self.elect_leader();
        }
        // If no other member could take over, the partition waits for its leader.
        let mut isr = self.state.isr.clone();
        isr.retain(|id| *id == self.state.leader || !self.is_fenced(*id));
        if isr != self.state.isr {
            self.set_isr(isr);
        }
    }

    /// Any live member of the ISR can win, including the current leader. Logs are not compared.
    fn elect_leader(&mut self) {
        let candidates = self.state.isr.iter().filter(|id| !self.is_fenced(**id));
        if let Some(&leader) = candidates.choose(&mut thread_rng()) {
            self.state.leader = leader;
            self.state.leader_epoch += 1;
            self.state.partition_epoch += 1;
        }
    }

    fn set_isr(&mut self, isr: BTreeSet<BrokerId>) {
        self.state.isr = isr;
        self.state.partition_epoch += 1;
    }
}
