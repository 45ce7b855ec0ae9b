//! No message from a peer may trigger an assertion. Complete clusters run with clients and
//! restarts, while integers in the bytes that a server receives are occasionally mutated. Most
//! mutated messages are still well formed, so they pass the decoders (which `limits.rs` tests) and
//! reach the protocol code.
//!
//! `REHEARSAL_SEEDS=1..500 cargo test --test main mutated_messages` runs more seeds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use broker::event::{BrokerEvent, TransactionState};
use broker::kafka_process::KafkaProcess;
use bytes::Bytes;
use history::NodeEvent;
use kafka_client::{AdminConfig, Client, ClientConfig, ClientKind};
use machine::{Context, Duration, Input, Instant, Machine, Rng, RngKey};
use runner::deploy::Node;
use scenario::action::ActionKind;
use scenario::plan::make_plan;
use tests::seeds_or;
use world::{Fault, HostSpec, NodeId, World};
use zookeeper::quorum_peer::QuorumPeer;

/// The steps only define admin commands; their times are ignored. The test starts one command every
/// two seconds.
const SCENARIO: &str = r#"
name = "lying-peers"
duration = "60s"

[cluster]
CLUSTER
brokers = 3
topics = [
  { name = "orders", partitions = 2, replication-factor = 3, min-insync-replicas = 2 },
  { name = "invoices", partitions = 1, replication-factor = 2 },
]

[cluster.kafka-config]
"default.replication.factor" = 3
"num.partitions" = 2
"offsets.topic.num.partitions" = 1
"transaction.state.log.num.partitions" = 1
"log.segment.bytes" = 4000
"log.retention.bytes" = 8000
"log.retention.check.interval.ms" = 2000
"replica.lag.time.max.ms" = 3000
"request.timeout.ms" = 3000

[[clients]]
id = "shop"
produce = { topic = "orders", every = "300ms", request-timeout = "2s" }

[[clients]]
id = "bank"
produce = { topic = "orders", every = "300ms", transactional = true, abort-every = 3, request-timeout = "2s" }

[[clients]]
id = "billing"
consume = { topic = "orders", group-id = "billing", members = 2, output = { topic = "invoices", transactional = true } }

[[clients]]
id = "audit"
consume = { topic = "orders", group-id = "audit", commit-interval = "1s" }

[timeline]
steps = [
  { at = "1s", do = "create-topic", topic = "other", partitions = 2, replication-factor = 2 },
  { at = "2s", do = "add-partitions", topic = "other", partitions = 3 },
  { at = "3s", do = "alter-config", topic = "orders", config = { "unclean.leader.election.enable" = true } },
  { at = "4s", do = "reassign-partitions", topic = "orders", replicas = [[3, 2], [1, 3]] },
  { at = "5s", do = "elect-leaders", partitions = ["orders-0"] },
  { at = "6s", do = "describe-topic", topic = "orders" },
  { at = "7s", do = "reassign-partitions", topic = "orders", replicas = [[1, 2, 3], [2, 3, 1]] },
  { at = "8s", do = "delete-topic", topic = "other" },
]
"#;

const ZOOKEEPER_2_5: &str = "zookeeper = 3\nzookeeper-version = '3.4.14'\nkafka-version = '2.5'";
const ZOOKEEPER_3_9: &str = "zookeeper = 3\nkafka-version = '3.9'";
const KRAFT_3_9: &str = "controllers = 3\nkafka-version = '3.9'";
const KRAFT_4_1: &str = "controllers = 3\nvoters = 'dynamic'\n\
    controller-config = { 'metadata.log.max.record.bytes.between.snapshots' = 2000 }";

/// The name of the node that receives mutated messages.
type Victim = Rc<RefCell<String>>;

struct FuzzedNode {
    node: Node,
    name: String,
    victim: Victim,
}

impl Machine for FuzzedNode {
    type Event = NodeEvent;
    type View = ();

    fn handle(&mut self, mut input: Input, cx: &mut Context<'_, NodeEvent>) {
        if let Input::Received { bytes, .. } = &mut input
            && *self.victim.borrow() == self.name
            && cx.rng("lie").random_ratio(1, 8)
        {
            *bytes = mutate_integer(bytes, cx.rng("lie"));
        }
        self.node.handle(input, cx);
    }

    fn wake_at(&self) -> Option<Instant> {
        self.node.wake_at()
    }

    fn view(&self) {}
}

/// Replaces a 1-, 2-, 4- or 8-byte integer with a nearby or boundary value. Prefers positions that
/// hold a small value, because they are more likely to be real fields.
fn mutate_integer(bytes: &[u8], rng: &mut Rng) -> Bytes {
    let size = *rng.choose(&[1, 2, 4, 4, 4, 8, 8]).expect("the list is not empty");
    let number = |field: &[u8]| {
        field[1..]
            .iter()
            .fold(i64::from(field[0].cast_signed()), |all, byte| all << 8 | i64::from(*byte))
    };
    let fields = bytes.windows(size).map(number).enumerate();
    let is_small = |old: i64| (-1..256).contains(&(old as i32)) && (-1..256).contains(&(old >> 32));
    let fields: Vec<_> = fields.filter(|(_, old)| is_small(*old)).collect();
    let mut changed = bytes.to_vec();
    if let Some(&(at, old)) = rng.choose(&fields) {
        let max = i64::MAX >> (64 - 8 * size);
        let others = [old - 1, old + 1, old + 2, old + 100, 0, 1, -1, -2, max, max - 1, -max - 1];
        let new = rng.choose(&others).expect("the list is not empty");
        changed[at..at + size].copy_from_slice(&new.to_be_bytes()[8 - size..]);
    }
    changed.into()
}

fn add_node(
    world: &mut World<FuzzedNode>,
    name: &str,
    victim: &Victim,
    make: impl Fn() -> Node + 'static,
) -> NodeId {
    let host = world.add_host(HostSpec::simple(name));
    let own = name.to_owned();
    let victim = victim.clone();
    world.add_node(name, host, move |_| FuzzedNode {
        node: make(),
        name: own.clone(),
        victim: victim.clone(),
    })
}

#[derive(Default)]
struct Findings {
    /// The first server panic at each source location.
    panics: BTreeMap<String, String>,
    /// The number of completed transactions. Completing one requires nearly everything else to
    /// work.
    transactions: usize,
}

fn run(section: &str, seed: u64, found: &mut Findings) {
    let scenario = scenario::parse(&SCENARIO.replace("CLUSTER", section), "lying-peers")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)));
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    let plan = make_plan(&scenario, &cluster, seed);
    let mut rng = Rng::for_key(seed, "test", 0, RngKey { component: 0, purpose: "faults" });
    let victim = Victim::default();
    let mut world = World::new(seed);
    world.record_only_exits();

    let mut servers = Vec::new();
    for server in &cluster.zookeepers {
        let (config, _) = server
            .config(server.release, server.release.mechanisms())
            .expect("the configuration is valid");
        let make = move || Node::ZooKeeper(Box::new(QuorumPeer::new(config.clone())));
        servers.push(add_node(&mut world, &server.name, &victim, make));
    }
    for broker in cluster.kafka_nodes() {
        let (config, _) = broker.config(broker.mechanisms()).expect("the configuration is valid");
        let make = move || Node::Broker(Box::new(KafkaProcess::new(config.clone())));
        servers.push(add_node(&mut world, &broker.name, &victim, make));
    }
    let release = cluster.brokers[0].release;
    let workloads: Vec<_> =
        plan.clients.iter().filter_map(|client| client.kafka_config(release)).collect();
    let mut add_client = |config: ClientConfig| {
        let name = config.id.clone();
        let make = move || Node::KafkaClient(Box::new(Client::new(config.clone())));
        add_node(&mut world, &name, &victim, make)
    };
    let mut tools = Vec::new();
    for step in &plan.steps {
        let ActionKind::Admin(admin) = &step.action.kind else { continue };
        let kind = ClientKind::Admin(AdminConfig {
            step_id: step.id.as_str().into(),
            command: (&admin.command).into(),
            timeout: Duration::from_secs(5),
            keeps_payloads: false,
        });
        tools.push(add_client(ClientConfig { id: step.id.clone(), kind, ..workloads[0].clone() }));
    }
    let clients: Vec<_> = workloads.into_iter().map(add_client).collect();

    for (round, tool) in (1..=plan.duration.as_millis() / 2_000).zip(tools.iter().cycle()) {
        let mut running = servers.clone();
        // Topics are auto-created on first use, which requires all brokers to be up.
        if round > 2 {
            running.extend(&clients);
            running.push(*tool);
        }
        for node in running {
            world.apply(&Fault::Boot { node });
        }
        let has_started = round > 4;
        if has_started && rng.random_ratio(1, 3) {
            let nodes = if rng.random_ratio(2, 3) { &servers } else { &clients };
            world.apply(&Fault::Kill { node: *rng.choose(nodes).expect("there are nodes") });
        }
        // Target one server at a time, and only after startup. Otherwise the cluster makes little
        // progress.
        victim.borrow_mut().clear();
        if has_started && rng.random_ratio(1, 2) {
            let node = *rng.choose(&servers).expect("there are servers");
            victim.replace(world.name_of(node).to_owned());
        }
        let end = Instant::ZERO + Duration::from_secs(2 * round);
        while let Some(step) = world.step_until(end) {
            if let Some(panic) = &step.panicked
                && servers.contains(&step.node)
            {
                let place = panic.place.clone().unwrap_or_default();
                found.panics.entry(place).or_insert(format!("seed {seed}, {section:?}: {panic}"));
            }
            found.transactions +=
                step.events.iter().filter(|event| ends_transaction(event)).count();
        }
        world.advance_to(end);
    }
}

fn ends_transaction(event: &NodeEvent) -> bool {
    matches!(
        event,
        NodeEvent::Broker(BrokerEvent::TransactionStateChanged {
            state: TransactionState::Complete(_),
            is_loaded: false,
            ..
        })
    )
}

#[test]
#[ignore = "full suite"]
fn corrupted_messages_do_not_trigger_assertions() {
    for section in [ZOOKEEPER_2_5, ZOOKEEPER_3_9, KRAFT_3_9, KRAFT_4_1] {
        let mut found = Findings::default();
        seeds_or(1..=3).for_each(|seed| run(section, seed, &mut found));
        assert!(
            found.panics.is_empty(),
            "{}",
            Vec::from_iter(found.panics.into_values()).join("\n")
        );

        assert!(found.transactions > 0, "{section:?}: no transaction completed");
    }
}
