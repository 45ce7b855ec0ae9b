//! The broker ids that a cluster generates (`broker.id.generation.enable`).
//!
//! A broker without `broker.id` gets the next sequence number from `/brokers/seqid` and stores it
//! in `meta.properties`. If it restarts with an empty disk, it gets a new id, while its replicas
//! stay assigned to the old id (`KafkaServer.getOrGenerateBrokerId`).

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
    /// The ZooKeeper connect string. Each chroot of an ensemble has its own id sequence.
    connect: String,
    id: SharedId,
    is_lost: bool,
}

impl GeneratedIds {
    /// Registers a broker, and returns its shared id if the id was generated.
    pub fn add(&mut self, broker: &Broker, id: BrokerId) -> Option<SharedId> {
        if !broker.has_generated_id {
            return None;
        }
        let connect = broker.property("zookeeper.connect").map(|entry| entry.value.clone());
        let id = SharedId::new(Cell::new(id));
        self.0.push(GeneratedId {
            broker: broker.name.clone(),
            connect: connect.unwrap_or_default().to_string(),
            id: id.clone(),
            is_lost: false,
        });
        Some(id)
    }

    pub fn disk_wiped(&mut self, broker: &str) {
        if let Some(entry) = self.0.iter_mut().find(|entry| entry.broker == broker) {
            entry.is_lost = true;
        }
    }

    /// Generates a new id for a broker that has lost its old one.
    pub fn replace_lost_id(&mut self, broker: &str) -> Option<BrokerId> {
        let at = self.0.iter().position(|entry| entry.broker == broker && entry.is_lost)?;
        let same = self.0.iter().filter(|entry| entry.connect == self.0[at].connect);
        let last = same.map(|entry| entry.id.get().0).max()?;
        self.0[at].is_lost = false;
        self.0[at].id.set(BrokerId(last + 1));
        Some(BrokerId(last + 1))
    }
}
