//! The injected defects of all protocols, and what the scenarios in `scenarios/failing` switch on.

use std::fmt::Debug;
use std::fs;

use broker::mechanism::{
    BrokerEpochCheck, EmptyEpoch, HighWatermarkPropagation, IsrWrite, Mechanisms, PartitionIncrease,
};
use kafka_wire::release::{KafkaRelease, table};
use machine::Defect;
use serde::Serialize;
use serde_json::{Value, json};

use crate::{scenarios, stem};

/// The key of injected defects in a table of mechanisms.
pub const INJECTED: &str = "injected-defects";

/// The release on which defects are tried with ZooKeeper. In later ones, leaders no longer write
/// the ISR themselves, so the defects in that code would have no effect.
pub const BASELINE_RELEASE: &KafkaRelease = table::V2_5;

/// The mechanisms of [`BASELINE_RELEASE`] with its known bugs switched off, so that each can be
/// tried alone.
pub fn kafka_baseline() -> Mechanisms {
    let mut mechanisms = Mechanisms::of(BASELINE_RELEASE);
    mechanisms.isr_write = IsrWrite::NonBlocking;
    mechanisms.broker_epoch = BrokerEpochCheck::On;
    mechanisms.high_watermark_propagation = HighWatermarkPropagation::WithNextData;
    mechanisms.partition_increase = PartitionIncrease::Conditional;
    mechanisms.empty_epoch = EmptyEpoch::Removed;
    mechanisms
}

/// A variant of one of the enums `InjectedDefect`.
#[derive(Clone, Debug)]
pub struct DeclaredDefect {
    /// `kafka-mechanisms`, `kraft-mechanisms` or `zookeeper-mechanisms`
    pub table: &'static str,
    /// Its name in Rust.
    pub variant: String,
    /// Its name in scenarios.
    pub word: String,
    pub description: &'static str,
    pub ticket: Option<&'static str>,
}

pub fn declared_defects() -> Vec<DeclaredDefect> {
    fn of<D: Defect + Debug + Serialize>(table: &'static str) -> Vec<DeclaredDefect> {
        let declared = D::ALL.iter().map(|defect| DeclaredDefect {
            table,
            variant: format!("{defect:?}"),
            word: scenario_word(&json!(defect)),
            description: defect.description(),
            ticket: defect.ticket(),
        });
        declared.collect()
    }
    [
        of::<broker::defect::InjectedDefect>("kafka-mechanisms"),
        of::<kraft::defect::InjectedDefect>("kraft-mechanisms"),
        of::<zookeeper::defect::InjectedDefect>("zookeeper-mechanisms"),
    ]
    .concat()
}

/// A file in `scenarios/failing`.
#[derive(Clone, Debug)]
pub struct FailingScenario {
    /// `CHECK--STORY`
    pub name: String,
    pub source: String,
    pub is_kraft: bool,
    /// The mechanisms that it sets, by table and key.
    mechanisms: Value,
}

impl FailingScenario {
    pub fn all() -> Vec<Self> {
        let mut all = Vec::new();
        for path in scenarios("failing") {
            let source = fs::read_to_string(&path).expect("a scenario file is text");
            let file = scenario::parse(&source, stem(&path)).expect("shipped scenarios are valid");
            let cluster = file.build_cluster(None).expect("it defines its own cluster");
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

    /// Whether it chooses this mechanism, or injects this defect.
    pub fn switches_on(&self, table: &str, key: &str, word: &str) -> bool {
        match &self.mechanisms[table][key] {
            Value::Array(all) => all.iter().any(|value| scenario_word(value) == word),
            value => scenario_word(value) == word,
        }
    }
}

/// The word in scenarios for the serialised name of a mechanism or a defect.
fn scenario_word(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_lowercase().replace('_', "-")
}
