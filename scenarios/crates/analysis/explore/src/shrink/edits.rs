//! The edits that shrinking tries on clusters, topics and clients. Each edit removes one node or
//! resets one setting to its default. An edit may change nothing, or make the scenario invalid.

use cluster::Topic;
use kafka_client::{GroupProtocol, TransactionConfig};
use machine::Duration;
use scenario::client::{
    Acks, ClientWorkload, ConsumerWorkload, INTERVAL, ProducerWorkload, RECORD_BYTES, TRANSACTIONS,
    ZNODE_BYTES,
};
use scenario::cluster_section::{ClusterSection, ServerSource};

use cluster::MIN_IN_SYNC;

type Edit<T> = fn(&mut T);
type WorkloadEdit = Box<dyn Fn(&mut ClientWorkload)>;

fn decrement(count: &mut u64, smallest: u64) {
    if *count > smallest {
        *count -= 1;
    }
}

pub const FEWER_NODES: [Edit<ClusterSection>; 3] = [
    |section| decrement(&mut section.brokers, 1),
    |section| match &mut section.source {
        ServerSource::Inline { zookeepers: count, .. }
        | ServerSource::Controllers { voters: count, .. } => decrement(count, 1),
        ServerSource::Files(_) => {}
    },
    |section| {
        if let ServerSource::Controllers { layout, .. } = &mut section.source {
            decrement(&mut layout.spares, 0);
        }
    },
];

pub const SIMPLER_CLUSTER: [Edit<ClusterSection>; 5] = [
    |section| section.zookeeper_config.clear(),
    |section| section.kafka_config.clear(),
    |section| section.controller_config.clear(),
    |section| {
        if let ServerSource::Controllers { layout, .. } = &mut section.source {
            layout.is_combined = false;
        }
    },
    |section| {
        if let ServerSource::Controllers { layout, .. } = &mut section.source {
            layout.is_dynamic = false;
        }
    },
];

pub const SIMPLER_TOPIC: [Edit<Topic>; 3] = [
    |topic| topic.config.retain(|key, _| key == MIN_IN_SYNC),
    |topic| {
        topic.config.remove(MIN_IN_SYNC);
    },
    |topic| {
        topic.partitions = 1;
        topic.sizes.retain(|number, _| *number == 0);
    },
];

const SIMPLER_PRODUCER: &[Edit<ProducerWorkload>] = &[
    |produce| produce.every = INTERVAL,
    |produce| produce.records = 1,
    |produce| produce.bytes = RECORD_BYTES,
    |produce| produce.batches = None,
    |produce| produce.partition = None,
    |produce| produce.tombstone_every = None,
    |produce| produce.keys = None,
    |produce| produce.acks = Acks::All,
    |produce| produce.transactions = None,
    |produce| produce.idempotent = None,
];

const SIMPLER_TRANSACTIONS: [Edit<TransactionConfig>; 4] = [
    |config| config.timeout = TRANSACTIONS.timeout,
    |config| config.duration = TRANSACTIONS.duration,
    |config| config.abort_every = None,
    |config| config.version = None,
];

const SIMPLER_CONSUMER: &[Edit<ConsumerWorkload>] = &[
    |consume| consume.from_beginning = true,
    |consume| consume.read_committed = false,
    |consume| consume.output = None,
    |consume| consume.partitions = None,
    |consume| consume.members = None,
    |consume| {
        consume.is_static = false;
        consume.instance_id = None;
    },
    |consume| {
        if let Some(GroupProtocol::Consumer { assignor }) = &mut consume.protocol {
            *assignor = None;
        }
    },
    |consume| consume.protocol = None,
    |consume| consume.processing_time = None,
    |consume| consume.rack = None,
    |consume| consume.group = None,
];

const SIMPLER_ZNODE_CLIENT: [Edit<ClientWorkload>; 3] = [
    |work| {
        if let Some(every) = znode_interval(work) {
            *every = INTERVAL;
        }
    },
    |work| {
        if let ClientWorkload::Write { bytes, .. } = work {
            *bytes = ZNODE_BYTES;
        }
    },
    |work| match work {
        ClientWorkload::Write { checked: flag, .. }
        | ClientWorkload::Read { sync: flag, .. }
        | ClientWorkload::Lock { queued: flag, .. }
        | ClientWorkload::Watch { children: flag, .. } => *flag = false,
        _ => {}
    },
];

fn znode_interval(work: &mut ClientWorkload) -> Option<&mut Duration> {
    match work {
        ClientWorkload::Write { every, .. }
        | ClientWorkload::Read { every, .. }
        | ClientWorkload::Sequence { every, .. }
        | ClientWorkload::Multi { every, .. } => Some(every),
        _ => None,
    }
}

/// The edits for a client's workload.
pub fn workload_edits(mut work: ClientWorkload) -> Vec<WorkloadEdit> {
    let mut edits: Vec<WorkloadEdit> = Vec::new();
    for (name, _) in work.properties_mut().iter().flat_map(|properties| properties.iter()) {
        let name = name.to_owned();
        edits.push(Box::new(move |work| {
            work.properties_mut().expect("no edit changes the kind of workload").remove(&name);
        }));
    }

    for edit in SIMPLER_PRODUCER {
        edits.push(Box::new(move |work| {
            if let ClientWorkload::Produce(produce) = work {
                edit(produce);
            }
        }));
    }
    for edit in SIMPLER_TRANSACTIONS {
        edits.push(Box::new(move |work| {
            if let ClientWorkload::Produce(produce) = work
                && let Some(transactions) = &mut produce.transactions
            {
                edit(transactions);
            }
        }));
    }

    for edit in SIMPLER_CONSUMER {
        edits.push(Box::new(move |work| {
            if let ClientWorkload::Consume(consume) = work {
                edit(consume);
            }
        }));
    }
    for edit in SIMPLER_ZNODE_CLIENT {
        edits.push(Box::new(edit));
    }
    edits
}
