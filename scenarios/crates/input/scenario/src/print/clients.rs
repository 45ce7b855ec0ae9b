//! Writes `[[clients]]`.

use kafka_client::GroupProtocol;
use machine::Duration;

use crate::client::GIVES_UP;
use crate::client::{
    Acks, CONSUMER_PROPERTIES, ClientEntry, ClientWorkload, ConsumerWorkload, INTERVAL,
    KnownServers, PRODUCER_PROPERTIES, ProducerWorkload, RECORD_BYTES, SESSION_TIMEOUT,
    TRANSACTIONS, ZNODE_BYTES,
};
use crate::table_reader::keyword_of;
use crate::table_writer::{Table, Value};

pub fn table(client: &ClientEntry) -> Table {
    assert!(client.member_of.is_none(), "groups are saved as they were declared");
    let mut table = Table::from_iter([("id", &client.id.value)]);
    table.set(client.work.keyword(), workload(&client.work));
    table.unless_default("start", client.start.unwrap_or_default(), Duration::ZERO);
    table.unless_default("session-timeout", client.session_timeout, SESSION_TIMEOUT);
    match &client.servers {
        KnownServers::All => {}
        KnownServers::ConnectString(connect) => table.set("connect", connect),
        KnownServers::Selected(servers) => table.set("servers", Value::text(servers)),
        KnownServers::BootstrapServers(addresses) => {
            table.set("bootstrap", Value::texts(addresses));
        }
    }
    table
}

fn workload(work: &ClientWorkload) -> Table {
    let znode = |path: &String, every: Duration, flag: &str, is_set: bool| {
        let mut table = Table::from_iter([("path", path)]);
        table.unless_default("every", every, INTERVAL);
        table.flag(flag, is_set);
        table
    };
    match work {
        ClientWorkload::Write { path, every, bytes, checked } => {
            let mut table = znode(path, *every, "checked", *checked);
            table.unless_default("bytes", *bytes, ZNODE_BYTES);
            table
        }
        ClientWorkload::Read { path, every, sync } => znode(path, *every, "sync", *sync),
        ClientWorkload::Lock { path, queued, gives_up } => {
            let mut table = znode(path, INTERVAL, "queued", *queued);
            let word = |gives_up| keyword_of(&GIVES_UP, gives_up);
            table.unless_default("gives-up", word(gives_up), word(&Default::default()));
            table
        }
        ClientWorkload::Watch { path, children } => znode(path, INTERVAL, "children", *children),
        ClientWorkload::Sequence { path, every } | ClientWorkload::Multi { path, every } => {
            znode(path, *every, "", false)
        }
        ClientWorkload::Produce(produce) => producer(produce),
        ClientWorkload::Consume(consume) => consumer(consume),
    }
}

fn producer(produce: &ProducerWorkload) -> Table {
    let mut table = Table::from_iter([("topic", &produce.topic)]);
    // A consumer's `output` producer has no interval.
    if ![Duration::ZERO, INTERVAL].contains(&produce.every) {
        if let Some(rate) = crate::time::format_rate(produce.every) {
            table.set("rate", Value::text(rate));
        } else {
            table.set("every", produce.every);
        }
    }
    table.unless_default("records", produce.records, 1);
    table.unless_default("bytes", produce.bytes, RECORD_BYTES);
    table.optional("batches", produce.batches);
    table.optional("partition", produce.partition);
    table.optional("keys", produce.keys);
    table.optional("tombstone-every", produce.tombstone_every);
    match produce.acks {
        // acks=all is the default, but is always written because it determines which records the
        // run may lose.
        Acks::All => table.set("acks", "all"),
        Acks::Leader => table.set("acks", 1),
        Acks::None => table.set("acks", 0),
    }
    match &produce.transactions {
        None => table.optional("idempotent", produce.idempotent),
        Some(transactions) => {
            table.flag("transactional", transactions.id.is_none());
            table.optional("transactional-id", transactions.id.as_ref());
            table.unless_default("transaction-timeout", transactions.timeout, TRANSACTIONS.timeout);
            table.unless_default("commit-after", transactions.duration, TRANSACTIONS.duration);
            table.optional("abort-every", transactions.abort_every);
            table.optional("transaction-version", transactions.version);
        }
    }
    produce.properties.write(PRODUCER_PROPERTIES, &mut table);
    table
}

fn consumer(consume: &ConsumerWorkload) -> Table {
    let mut table = Table::from_iter([("topic", &consume.topic)]);
    table.optional("from", (!consume.from_beginning).then_some("latest"));
    table.optional("isolation-level", consume.read_committed.then_some("read_committed"));
    table.optional("partitions", consume.partitions.clone().map(Value::list));
    table.optional("group-id", consume.group.as_ref());
    table.optional("members", consume.members);
    table.flag("static", consume.is_static && consume.instance_id.is_none());
    table.optional("instance-id", consume.instance_id.as_ref());
    match &consume.protocol {
        None | Some(GroupProtocol::Eager) => {}
        Some(GroupProtocol::Cooperative) => table.set("assignor", "cooperative-sticky"),
        Some(GroupProtocol::Consumer { assignor }) => {
            table.set("protocol", "consumer");
            table.optional("assignor", assignor.as_ref());
        }
    }
    consume.properties.write(CONSUMER_PROPERTIES, &mut table);
    table.optional("processing-time", consume.processing_time);
    table.optional("rack", consume.rack.as_ref());
    table.optional("output", consume.output.as_deref().map(producer));
    table
}
