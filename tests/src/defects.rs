//! Lists the injected bugs of all protocol crates, and the bugs and mechanisms that each scenario
//! in `tests/corpus/failing` enables.

use std::fmt::Debug;
use std::fs;

use broker::mechanism::{
    BrokerEpochCheck, EmptyEpoch, HighWatermarkPropagation, IsrWrite, Mechanisms, PartitionIncrease,
};
use kafka_wire::release::{KafkaRelease, table};
use machine::Defect;
use serde::Serialize;
use serde_json::{Value, json};

use crate::{corpus, stem};

/// The key that lists the injected bugs in a `*-mechanisms` table.
pub const INJECTED: &str = "injected-bugs";

/// The Kafka release used to test injected bugs in ZooKeeper mode. In later releases, leaders no
/// longer write the ISR to ZooKeeper themselves, so bugs in that code would have no effect.
pub const BASELINE_RELEASE: &KafkaRelease = table::V2_5;

/// The mechanisms of [`BASELINE_RELEASE`] with its known bugs disabled, so that each bug can be
/// tested in isolation.
pub fn kafka_baseline() -> Mechanisms {
    let mut mechanisms = Mechanisms::of(BASELINE_RELEASE);
    mechanisms.isr_write = IsrWrite::NonBlocking;
    mechanisms.broker_epoch = BrokerEpochCheck::On;
    mechanisms.high_watermark_propagation = HighWatermarkPropagation::WithNextData;
    mechanisms.partition_increase = PartitionIncrease::Conditional;
    mechanisms.empty_epoch = EmptyEpoch::Removed;
    mechanisms
}

/// A variant of a protocol crate's `InjectedBug` enum.
#[derive(Clone, Debug)]
pub struct DeclaredBug {
    /// `kafka-mechanisms`, `kraft-mechanisms` or `zookeeper-mechanisms`
    pub table: &'static str,
    /// The Rust identifier of the injected bug.
    pub variant: String,
    /// The name of the injected bug in scenario files.
    pub word: String,
    pub description: &'static str,
    pub ticket: Option<&'static str>,
}

pub fn declared_bugs() -> Vec<DeclaredBug> {
    fn of<D: Defect + Debug + Serialize>(table: &'static str) -> Vec<DeclaredBug> {
        let declared = D::ALL.iter().map(|defect| DeclaredBug {
            table,
            variant: format!("{defect:?}"),
            word: scenario_word(&json!(defect)),
            description: defect.description(),
            ticket: defect.ticket(),
        });
        declared.collect()
    }
    [
        of::<broker::defect::InjectedBug>("kafka-mechanisms"),
        of::<kraft::defect::InjectedBug>("kraft-mechanisms"),
        of::<zookeeper::defect::InjectedBug>("zookeeper-mechanisms"),
    ]
    .concat()
}

/// A file in `tests/corpus/failing`.
#[derive(Clone, Debug)]
pub struct FailingScenario {
    /// The file stem, in the form `INVARIANT--DESCRIPTION`.
    pub name: String,
    pub source: String,
    pub is_kraft: bool,
    /// The mechanisms that the scenario sets, indexed by table and then by key.
    mechanisms: Value,
}

impl FailingScenario {
    pub fn all() -> Vec<Self> {
        let mut all = Vec::new();
        for path in corpus("failing") {
            let source = fs::read_to_string(&path).expect("the scenario file is readable");
            let file = scenario::parse(&source, stem(&path)).expect("shipped scenarios are valid");
            let cluster = file.build_cluster(None).expect("the scenario defines its own cluster");
            let plan = scenario::plan::make_plan(&file, &cluster, 1);
            let mechanisms = json!({
                "kafka-mechanisms": plan.kafka_mechanisms,
                "kraft-mechanisms": plan.kraft_mechanisms,
                "zookeeper-mechanisms": plan.mechanisms,
            });
            let name = stem(&path).to_owned();
            all.push(Self { name, source, is_kraft: cluster.is_kraft(), mechanisms });
        }
        all
    }

    /// Returns whether the scenario selects the given mechanism or injects the given bug.
    pub fn enables(&self, table: &str, key: &str, word: &str) -> bool {
        match &self.mechanisms[table][key] {
            Value::Array(all) => all.iter().any(|value| scenario_word(value) == word),
            value => scenario_word(value) == word,
        }
    }
}

/// Converts the serialised name of a mechanism or injected bug to its spelling in scenario files.
fn scenario_word(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_lowercase().replace('_', "-")
}
