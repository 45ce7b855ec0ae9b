//! A run together with the data that these tests compare: timestamped ZooKeeper transactions,
//! events, and the files left on disk.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::RangeInclusive;

use broker::event::BrokerEvent;
use history::{CommittedState, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use machine::{Event as _, Level};
use report::run::Run;
use report::time::Micros;
use runner::Case;
use runner::RunObserver;
use runner::deploy::{Deployment, Node};
use scenario::plan;
use zookeeper::data_tree::DataTree;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::Zxid;
use zookeeper::txn::Txn;

/// A completed run. All times are in µs since the start of the run.
pub struct MeasuredRun {
    pub run: Run,
    pub deployment: Deployment,
    /// All broker events except per-batch events.
    pub brokers: Events<BrokerEvent>,
    pub clients: Events<KafkaClientEvent>,
    pub servers: Events<QuorumPeerEvent>,
    committed_at: BTreeMap<Zxid, u64>,
}

/// Events, each with its timestamp and node name.
pub struct Events<E>(Vec<(u64, String, E)>);

impl<E> Events<E> {
    pub fn since(&self, after: u64) -> impl Iterator<Item = (u64, &str, &E)> {
        let all = self.0.iter().map(|(at, node, event)| (*at, &**node, event));
        all.filter(move |(at, ..)| *at >= after)
    }

    /// The time of the node's first matching event that is later than `after`.
    pub fn first(&self, node: &str, after: u64, is_match: impl Fn(&E) -> bool) -> Option<u64> {
        let mut events = self.since(after).filter(|(_, source, _)| *source == node);
        events.find(|(.., event)| is_match(event)).map(|(at, ..)| at)
    }
}

/// Builds a scenario with three ZooKeeper servers and the given number of brokers, using the
/// measured versions.
pub fn scenario(brokers: u32, seconds: u32, cluster: &str, rest: &str) -> String {
    format!(
        "name = \"measured\"\nduration = \"{seconds}s\"\n[cluster]\nzookeeper = 3\n\
         zookeeper-version = \"3.4.6\"\nbrokers = {brokers}\nkafka-version = \"2.3\"\n\
         {cluster}\n{rest}\n"
    )
}

impl MeasuredRun {
    /// Runs a scenario and asserts that no invariant is violated.
    pub fn of(source: &str, seed: u64) -> Self {
        let scenario = scenario::parse(source, "measured").unwrap_or_else(|problems| {
            panic!("does not parse:\n{}", scenario::render(&problems, false));
        });
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        let plan = plan::make_plan(&scenario, &cluster, seed);
        let mut brokers = Vec::new();
        let mut clients = Vec::new();
        let mut servers = Vec::new();
        let mut committed_at = BTreeMap::new();
        let mut on_event = |node: &str, event: &NodeEvent, history: &history::History| {
            let at = history.now;
            let at = at.as_micros();
            let node = node.to_owned();
            match event {
                NodeEvent::Broker(
                    BrokerEvent::Appended { .. }
                    | BrokerEvent::HighWatermarkUpdated { .. }
                    | BrokerEvent::ProduceAcknowledged { .. },
                ) => {}
                NodeEvent::Broker(event) => brokers.push((at, node, event.clone())),
                NodeEvent::KafkaClient(event) => clients.push((at, node, event.clone())),
                NodeEvent::ZooKeeper(QuorumPeerEvent::Committed { zxid }) => {
                    committed_at.entry(*zxid).or_insert(at);
                }
                NodeEvent::ZooKeeper(event) if event.level() >= Level::Info => {
                    servers.push((at, node, event.clone()));
                }
                _ => {}
            }
        };
        let mut observer = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
        let (run, deployment) = Case::of_plan(plan, &cluster).run_for_final_state(&mut observer);
        let brokers = Events(brokers);
        let clients = Events(clients);
        let servers = Events(servers);
        let run = Self { run, deployment, brokers, clients, servers, committed_at };
        assert!(run.run.violations.is_empty(), "seed {seed}\n{}", run.describe());
        run
    }

    /// The timeline and the violations, for assertion messages.
    pub fn describe(&self) -> String {
        let mut text = self.run.timeline();
        for violation in &self.run.violations {
            writeln!(text, "{}: {}", violation.invariant, violation.message)
                .expect("writing to memory cannot fail");
        }
        text
    }

    /// The time at which a step was executed.
    pub fn step(&self, id: &str) -> u64 {
        self.run.steps.iter().find(|step| step.id == id).expect("the step was executed").at.micros()
    }

    pub fn committed(&self) -> &CommittedState {
        &self.deployment.history.ensembles[0]
    }

    /// A ZooKeeper server's data tree.
    pub fn tree(&self, server: &str) -> &DataTree {
        match self.deployment.world.machine(self.deployment.nodes[server]) {
            Some(Node::ZooKeeper(server)) => server.tree().expect("the server is running"),
            _ => panic!("{server} is not a running server"),
        }
    }

    /// All committed transactions in order, as time, zxid and description.
    pub fn transactions(&self) -> Vec<(u64, Zxid, String)> {
        let committed = self.committed();
        let records = committed.txns.iter().filter_map(|(zxid, _)| committed.record(*zxid));
        let transactions = records.map(|record| (record.header.zxid, describe_txn(&record.txn)));
        transactions.map(|(zxid, what)| (self.committed_at(zxid), zxid, what)).collect()
    }

    /// The commit time of a transaction, or 0 if a new leader found it in its log.
    fn committed_at(&self, zxid: Zxid) -> u64 {
        self.committed_at.get(&zxid).copied().unwrap_or_default()
    }

    /// The values of a znode over time; `None` if it was deleted.
    pub fn values(&self, path: &str) -> Vec<(u64, Option<String>)> {
        let versions = self.committed().znode_versions.get(path).into_iter().flatten();
        let text = |data: &[u8]| String::from_utf8_lossy(data).into_owned();
        let values = versions.map(|(zxid, znode)| {
            let data =
                znode.as_ref().map(|znode| znode.data.as_deref().map(text).unwrap_or_default());
            (self.committed_at(*zxid), data)
        });
        values.collect()
    }

    /// The longest period without an acknowledgement after `after`.
    pub fn longest_gap(&self, after: u64) -> (u64, u64) {
        let acked = self.clients.since(after);
        let acked =
            acked.filter(|(.., event)| matches!(event, KafkaClientEvent::Acknowledged { .. }));
        let times: Vec<u64> = acked.map(|(at, ..)| at).collect();
        let gaps = times.windows(2).map(|pair| (pair[0], pair[1]));
        gaps.max_by_key(|(from, to)| to - from).expect("at least two batches were acknowledged")
    }

    /// A file in a broker's log directory.
    pub fn file(&self, broker: &str, name: &str) -> Vec<u8> {
        let file =
            self.deployment.world.file(self.deployment.nodes[broker], &format!("/kafka/{name}"));
        file.unwrap_or_else(|| panic!("{broker} has no {name}")).to_vec()
    }

    pub fn text_file(&self, broker: &str, name: &str) -> String {
        String::from_utf8(self.file(broker, name)).expect("the file is UTF-8")
    }

    /// The files in a subdirectory of a broker's log directory (`""` for the directory itself),
    /// with their sizes.
    pub fn files(&self, broker: &str, directory: &str) -> BTreeMap<String, u64> {
        let prefix = format!("/kafka/{directory}");
        let files = self.deployment.world.files(self.deployment.nodes[broker]);
        let files = files.filter_map(|(path, length)| Some((path.strip_prefix(&prefix)?, length)));
        let files = files.filter(|(name, _)| !name.contains('/'));
        files.map(|(name, length)| (name.to_owned(), length)).collect()
    }
}

/// Describes a transaction: `create /brokers`. The operations of a multi are joined by ` + `.
fn describe_txn(txn: &Txn) -> String {
    match txn {
        Txn::Create { path, .. } => format!("create {path}"),
        Txn::Delete { path } => format!("delete {path}"),
        Txn::SetData { path, .. } => format!("set {path}"),
        Txn::SetAcl { path, .. } => format!("set ACL of {path}"),
        Txn::Check { path, .. } => format!("check {path}"),
        Txn::CreateSession { .. } => "session".to_owned(),
        Txn::CloseSession => "end of session".to_owned(),
        Txn::Error { .. } => "error".to_owned(),
        Txn::Multi(parts) if parts.iter().any(|part| matches!(part, Txn::Error { .. })) => {
            "error".to_owned()
        }
        // Omit `check` operations: the controller checks its epoch with every write.
        Txn::Multi(parts) => {
            let writes = parts.iter().filter(|part| !matches!(part, Txn::Check { .. }));
            writes.map(describe_txn).collect::<Vec<_>>().join(" + ")
        }
    }
}

/// Whether a time is within 20 % of the measured one.
pub fn is_near(micros: u64, measured_ms: u64) -> bool {
    (measured_ms * 800..=measured_ms * 1_200).contains(&micros)
}

/// The seeds used for comparisons with measurements: `REHEARSAL_SEEDS`, or 1 to 16 by default.
pub fn seeds() -> RangeInclusive<u64> {
    tests::seeds_or(1..=16)
}
