//! The step `run-tool`, which runs one of Apache's command-line tools on the Apache engine.

use report::diagnostic_code::ScenarioCode::InvalidValue;
use serde::{Deserialize, Serialize};

use crate::clients::java::{JavaProgram, invocation_keys};
use crate::syntax::keys::Keys;
use crate::syntax::table_reader::{TableReader, look_up};
use crate::syntax::table_writer::Table;

/// The name of each script, and its main classes from the newest release to the oldest.
const TOOLS: &[(&str, &[&str])] = &[
    ("kafka-acls", &["org.apache.kafka.tools.AclCommand", "kafka.admin.AclCommand"]),
    (
        "kafka-broker-api-versions",
        &[
            "org.apache.kafka.tools.BrokerApiVersionsCommand",
            "kafka.admin.BrokerApiVersionsCommand",
        ],
    ),
    ("kafka-cluster", &["org.apache.kafka.tools.ClusterTool", "kafka.tools.ClusterTool"]),
    ("kafka-configs", &["org.apache.kafka.tools.ConfigCommand", "kafka.admin.ConfigCommand"]),
    (
        "kafka-console-consumer",
        &["org.apache.kafka.tools.consumer.ConsoleConsumer", "kafka.tools.ConsoleConsumer"],
    ),
    (
        "kafka-consumer-groups",
        &[
            "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
            "kafka.admin.ConsumerGroupCommand",
        ],
    ),
    (
        "kafka-delete-records",
        &["org.apache.kafka.tools.DeleteRecordsCommand", "kafka.admin.DeleteRecordsCommand"],
    ),
    ("kafka-features", &["org.apache.kafka.tools.FeatureCommand", "kafka.admin.FeatureCommand"]),
    ("kafka-get-offsets", &["org.apache.kafka.tools.GetOffsetShell", "kafka.tools.GetOffsetShell"]),
    ("kafka-groups", &["org.apache.kafka.tools.GroupsCommand"]),
    (
        "kafka-leader-election",
        &["org.apache.kafka.tools.LeaderElectionCommand", "kafka.admin.LeaderElectionCommand"],
    ),
    ("kafka-log-dirs", &["org.apache.kafka.tools.LogDirsCommand", "kafka.admin.LogDirsCommand"]),
    (
        "kafka-metadata-quorum",
        &["org.apache.kafka.tools.MetadataQuorumCommand", "kafka.admin.MetadataQuorumCommand"],
    ),
    ("kafka-producer-perf-test", &["org.apache.kafka.tools.ProducerPerformance"]),
    (
        "kafka-reassign-partitions",
        &[
            "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
            "kafka.admin.ReassignPartitionsCommand",
        ],
    ),
    ("kafka-share-groups", &["org.apache.kafka.tools.consumer.group.ShareGroupCommand"]),
    ("kafka-streams-groups", &["org.apache.kafka.tools.streams.StreamsGroupCommand"]),
    ("kafka-topics", &["org.apache.kafka.tools.TopicCommand", "kafka.admin.TopicCommand"]),
    ("kafka-transactions", &["org.apache.kafka.tools.TransactionsCommand"]),
    ("zkCli", &["org.apache.zookeeper.ZooKeeperMain"]),
    ("zookeeper-shell", &["org.apache.zookeeper.ZooKeeperMain"]),
];

/// The names that a script's main class has in different releases; empty for an unknown script.
pub fn main_classes(script: &str) -> &'static [&'static str] {
    match TOOLS.iter().find(|(name, _)| *name == script) {
        Some((_, classes)) => classes,
        None => &[],
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tool {
    /// The name of the script, without `.sh`.
    pub name: String,
    /// The arguments, files and expectations. A step cannot choose any other code than the tool's.
    pub(crate) invocation: JavaProgram,
}

impl Tool {
    pub fn program(&self) -> JavaProgram {
        let mut program = self.invocation.expanded();
        program.main = main_classes(&self.name).join(" ");
        program.expect_exit.get_or_insert(0);
        if self.name == "zookeeper-shell" {
            program.args.insert(0, "-server".to_owned());
        }
        program
    }

    /// Whether this word is an argument, or the part of one before `=`.
    pub fn has_argument(&self, word: &str) -> bool {
        self.invocation.args.iter().any(|argument| argument.split('=').next() == Some(word))
    }

    /// Whether the tool connects to ZooKeeper instead of Kafka.
    pub fn uses_zookeeper(&self) -> bool {
        !self.name.starts_with("kafka-") || self.has_argument("--zookeeper")
    }

    /// Whether the tool names a quota that makes brokers delay a client's requests (KIP-219).
    pub fn sets_quota(&self) -> bool {
        let mut texts = self.invocation.args.iter().chain(self.invocation.files.values());
        texts.any(|text| text.contains("_byte_rate") || text.contains("request_percentage"))
    }

    pub(crate) fn is_read_only(&self) -> bool {
        ["--list", "--describe", "list", "describe"].iter().any(|word| self.has_argument(word))
    }

    /// The topic that `kafka-topics` creates or adds partitions to.
    pub(crate) fn defined_topic(&self) -> Option<&str> {
        let is_definition = self.has_argument("--create") || self.has_argument("--alter");
        if self.name != "kafka-topics" || !is_definition {
            return None;
        }
        let words = self.invocation.args.iter().flat_map(|argument| argument.split('='));
        words.skip_while(|word| *word != "--topic").nth(1)
    }
}

pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Tool> {
    fields.require("tool", "add the name of a script, such as `tool = \"kafka-acls\"`");
    let names = Vec::from_iter(TOOLS.iter().map(|(name, _)| (*name, *name)));
    let name = fields.word("tool", "The name of the tool's script", &names);
    let mut invocation = JavaProgram::default();
    Keys::read(invocation_keys, &mut invocation, fields);
    Some(Tool { name: name?.to_owned(), invocation })
}

pub(crate) fn write(tool: &Tool, table: &mut Table) {
    table.set("tool", &tool.name);
    Keys::write(invocation_keys, &tool.invocation, table);
}

/// Checks a tool that was not read from a file.
pub(crate) fn check(tool: &Tool, fields: &TableReader<'_>) {
    look_up(&fields.locate("tool", tool.name.clone()), "tool", InvalidValue, TOOLS, fields.cx);
}
