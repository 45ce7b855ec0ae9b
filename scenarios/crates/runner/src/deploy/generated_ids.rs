//! The broker ids that a cluster generates (`broker.id.generation.enable`).
//!
//! A broker without `broker.id` gets the next number of `/brokers/seqid`, and keeps it in
//! `meta.properties`. With an empty disk it gets another one, and its replicas stay assigned to the
//! old id (`KafkaServer.getOrGenerateBrokerId`).

use std::cell::Cell;
use std::rc::Rc;

use cluster::Broker;
use kafka_wire::id::BrokerId;

/// The current id of a broker, shared with the function that creates its processes.
pub(super) type SharedId = Rc<Cell<BrokerId>>;

#[derive(Default)]
pub(super) struct GeneratedIds(Vec<GeneratedId>);

struct GeneratedId {
    broker: String,
    /// Each chroot of an ensemble has a sequence of its own.
    connect: String,
    id: SharedId,
    is_lost: bool,
}

impl GeneratedIds {
    /// Returns the id if the cluster has generated it.
    pub fn add(&mut self, broker: &Broker, id: BrokerId) -> Option<SharedId> {
        if !broker.has_generated_id {
            return None;
        }
        let connect = broker.property("zookeeper.connect").map(|one| one.value.clone());
        let id = SharedId::new(Cell::new(id));
        self.0.push(GeneratedId {
            broker: broker.name.clone(),
            connect: connect.unwrap_or_default(),
            id: id.clone(),
            is_lost: false,
        });
        Some(id)
    }

    pub fn disk_wiped(&mut self, broker: &str) {
        if let Some(one) = self.0.iter_mut().find(|one| one.broker == broker) {
            one.is_lost = true;
        }
    }

    /// The new id of a broker that has lost its old one.
    pub fn replace_lost_id(&mut self, broker: &str) -> Option<BrokerId> {
        let at = self.0.iter().position(|one| one.broker == broker && one.is_lost)?;
        let same = self.0.iter().filter(|one| one.connect == self.0[at].connect);
        let last = same.map(|one| one.id.get().0).max()?;
        self.0[at].is_lost = false;
        self.0[at].id.set(BrokerId(last + 1));
        Some(BrokerId(last + 1))
    }
}
