//! Admin tools used by steps: the command, its expected output and its expected exit code.
//!
//! The command is run by a short-lived client named after the step, with the tool's real timeouts.

use kafka_client::Command;
use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::release::KafkaRelease;
use kraft::controller::{METADATA_VERSION, default_features};
use locales::{Message, message, verbatim};
use machine::{Duration, SortedMap};
use serde::{Deserialize, Serialize};

use crate::clients::checks::check_bootstrap;
use crate::clients::reader::read_bootstrap;
use crate::cluster::topic::{self, SettingsOf};
use crate::expression::selector::partition_named;
use crate::syntax::file_context::Located;
use crate::syntax::keys::Keys;
use crate::syntax::limits;
use crate::syntax::table_reader::{TableReader, read_expected_output};
use crate::syntax::table_writer::{Table, Value};
use crate::timeline::node_change::{check_release, read_release};

/// One execution of an admin tool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct AdminAction {
    pub command: AdminToolCommand,
    /// `bootstrap.servers`. Empty means all brokers, whose addresses are filled in when the plan is
    /// made.
    pub bootstrap: Vec<String>,
    /// The timeout of the command; `None` for the tool's default.
    pub timeout: Option<Duration>,
    /// The expected exit code. The expectation also fails if the command does not finish.
    pub expect_exit: Option<i32>,
    /// Strings that the output must contain.
    pub expected_output: Vec<String>,
}

/// The command line of an admin tool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdminToolCommand {
    /// `kafka-topics --create`
    CreateTopic(cluster::Topic),
    /// `kafka-topics --delete`
    DeleteTopic { topic: String },
    /// `kafka-topics --describe`
    DescribeTopic {
        /// `None` for all topics.
        topic: Option<String>,
    },
    /// `kafka-topics --alter --partitions`
    AddPartitions {
        topic: String,
        /// The new number of partitions.
        partitions: i32,
    },
    /// `kafka-reassign-partitions --execute` or `--cancel`
    ReassignPartitions {
        topic: String,
        /// The target replicas of each partition; `None` cancels its reassignment. An empty map
        /// cancels all reassignments of the topic, and is filled in when the plan is made.
        replicas: SortedMap<i32, Option<Vec<i32>>>,
        /// Whether to send the admin client request directly, as other tools do. Such a request may
        /// name brokers that are down, which the command-line tool rejects.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_admin_client: bool,
        /// `--throttle`, in bytes per second.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        throttle: Option<u64>,
    },
    /// `kafka-reassign-partitions --verify`
    VerifyReassignment { topic: String },
    /// `kafka-configs --alter --add-config`
    AlterConfig { topic: String, config: SortedMap<String, String> },
    /// `kafka-configs --alter --entity-type brokers`, for the step's target or for all brokers.
    AlterBrokerConfig { config: SortedMap<String, String>, is_cluster_wide: bool },
    /// `kafka-leader-election` (`kafka-preferred-replica-election` before Kafka 2.4)
    ElectLeaders {
        /// All partitions of this topic. Replaced by `partitions` when the plan is made.
        topic: Option<String>,
        /// `None` for all partitions.
        partitions: Option<Vec<TopicPartition>>,
        /// Whether to use `--election-type unclean` instead of `preferred`.
        unclean: bool,
    },
    /// `kafka-topics --list`
    ListTopics,
    /// `kafka-consumer-groups --delete`
    DeleteGroup { group: String },
    /// Reads all topics, configs, logs and committed offsets, for the black-box checks.
    ReadBack,
    /// `kafka-metadata-quorum describe --status`
    DescribeQuorum,
    /// `kafka-metadata-quorum add-controller`, for the target of the step.
    AddVoter,
    /// `kafka-metadata-quorum remove-controller`, for the target of the step.
    RemoveVoter,
    /// `kafka-features upgrade`, with `--release-version` if `all` is set and `--metadata`
    /// otherwise.
    UpgradeFeatures { release: String, all: bool },
    /// `kafka-cluster unregister`, for the target of the step.
    UnregisterBroker,
}

impl AdminAction {
    /// Wraps `command`, using the tool's default options and no expectations.
    pub fn new(command: AdminToolCommand) -> Self {
        Self {
            command,
            bootstrap: Vec::new(),
            timeout: None,
            expect_exit: None,
            expected_output: Vec::new(),
        }
    }

    pub fn is_expected_to_fail(&self) -> bool {
        self.expect_exit.is_some_and(|code| code != 0)
    }
}

impl AdminToolCommand {
    /// The verb of the step that runs this command.
    pub fn verb(&self) -> &'static str {
        match self {
            Self::CreateTopic(_) => "create-topic",
            Self::DeleteTopic { .. } => "delete-topic",
            Self::DescribeTopic { .. } => "describe-topic",
            Self::AddPartitions { .. } => "add-partitions",
            Self::ReassignPartitions { .. } | Self::VerifyReassignment { .. } => {
                "reassign-partitions"
            }
            Self::AlterConfig { .. } | Self::AlterBrokerConfig { .. } => "alter-config",
            Self::ElectLeaders { .. } => "elect-leaders",
            Self::ListTopics => "list-topics",
            Self::DeleteGroup { .. } => "delete-group",
            Self::ReadBack => "read-back",
            Self::DescribeQuorum => "describe-quorum",
            Self::AddVoter => "add-voter",
            Self::RemoveVoter => "remove-voter",
            Self::UpgradeFeatures { .. } => "upgrade-features",
            Self::UnregisterBroker => "unregister-broker",
        }
    }
    /// The topic of the command, if it has one.
    pub fn topic(&self) -> Option<&str> {
        match self {
            Self::CreateTopic(topic) => Some(&topic.name),
            Self::DeleteTopic { topic }
            | Self::AddPartitions { topic, .. }
            | Self::ReassignPartitions { topic, .. }
            | Self::VerifyReassignment { topic }
            | Self::AlterConfig { topic, .. } => Some(topic),
            Self::DescribeTopic { topic } => topic.as_deref(),
            _ => None,
        }
    }

    /// Whether the command targets one node.
    pub fn has_target(&self) -> bool {
        self.changes_voters()
            || matches!(
                self,
                Self::UnregisterBroker | Self::AlterBrokerConfig { is_cluster_wide: false, .. }
            )
    }

    pub fn changes_voters(&self) -> bool {
        matches!(self, Self::AddVoter | Self::RemoveVoter)
    }

    pub(crate) fn is_read_only(&self) -> bool {
        matches!(
            self,
            Self::DescribeTopic { .. } | Self::ListTopics | Self::ReadBack | Self::DescribeQuorum
        )
    }
}

impl From<&AdminToolCommand> for Command {
    fn from(command: &AdminToolCommand) -> Self {
        match command.clone() {
            AdminToolCommand::ListTopics => Self::ListTopics,
            AdminToolCommand::DeleteGroup { group } => Self::DeleteGroup { group },
            AdminToolCommand::ReadBack => Self::ReadBack,
            AdminToolCommand::DescribeQuorum => Self::DescribeQuorum,
            // The target controller is only known when the step is executed.
            AdminToolCommand::AddVoter => Self::AddVoter {
                id: BrokerId::NONE,
                directory_id: Uuid::ZERO,
                address: String::new(),
            },
            AdminToolCommand::RemoveVoter => Self::RemoveVoter { id: BrokerId::NONE },
            AdminToolCommand::UnregisterBroker => Self::UnregisterBroker { id: BrokerId::NONE },
            AdminToolCommand::UpgradeFeatures { release, all } => {
                let release =
                    KafkaRelease::named(&release).expect("the release name was validated");
                let mut levels = default_features(release, release.has_cluster_wide_min_isr());
                levels.retain(|(name, _)| all || *name == METADATA_VERSION);
                let levels = levels.into_iter().map(|(name, level)| (name.to_owned(), level));
                Self::UpgradeFeatures { levels: levels.collect() }
            }
            AdminToolCommand::CreateTopic(topic) => Self::CreateTopic {
                topic: topic.name.to_string(),
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                assignment: topic.assignment,
                config: topic.config,
            },
            AdminToolCommand::DeleteTopic { topic } => Self::DeleteTopic { topic },
            AdminToolCommand::DescribeTopic { topic } => Self::DescribeTopic { topic },
            AdminToolCommand::AddPartitions { topic, partitions } => {
                Self::AddPartitions { topic, partitions }
            }
            AdminToolCommand::ReassignPartitions { topic, replicas, is_admin_client, throttle } => {
                Self::ReassignPartitions { topic, replicas, is_admin_client, throttle }
            }
            AdminToolCommand::VerifyReassignment { topic } => Self::VerifyReassignment { topic },
            AdminToolCommand::AlterConfig { topic, config } => Self::AlterConfig { topic, config },
            AdminToolCommand::AlterBrokerConfig { config, is_cluster_wide } => {
                let broker = if is_cluster_wide { None } else { Some(BrokerId::NONE) };
                Self::AlterBrokerConfig { broker, config }
            }
            AdminToolCommand::ElectLeaders { partitions, unclean, .. } => {
                Self::ElectLeaders { partitions, unclean }
            }
        }
    }
}

impl AdminToolCommand {
    /// Describes the command: `create topic orders`. Only commands that target a voter or a broker
    /// mention `nodes`.
    pub fn message(&self, nodes: &Message) -> Message {
        match self {
            Self::CreateTopic(topic) => message!(
                "create-topic-sized",
                "create topic {topic} (partitions: {partitions}, replication factor: {replicas})",
                partitions = topic.partitions,
                replicas = topic.replication_factor,
                topic = topic.name
            ),
            Self::ListTopics => message!("list-topics", "list topics"),
            Self::DeleteGroup { group } => message!("delete-group", "delete group {group}"),
            Self::ReadBack => message!("read-back", "read back all topics and offsets"),
            Self::DescribeQuorum => message!("describe-quorum", "describe the quorum"),
            Self::AddVoter => message!("add-voter", "add {@nodes} to the voters"),
            Self::RemoveVoter => message!("remove-voter", "remove {@nodes} from the voters"),
            Self::UnregisterBroker => message!("unregister", "unregister {@nodes}"),
            Self::UpgradeFeatures { release, all: true } => {
                message!("upgrade-all-features", "upgrade all features to {release}")
            }
            Self::UpgradeFeatures { release, .. } => {
                message!("upgrade-metadata-version", "upgrade metadata.version to {release}")
            }
            Self::DeleteTopic { topic } => message!("delete-topic", "delete topic {topic}"),
            Self::DescribeTopic { topic: Some(topic) } => {
                message!("describe-topic", "describe topic {topic}")
            }
            Self::DescribeTopic { topic: None } => {
                message!("describe-all-topics", "describe all topics")
            }
            Self::AddPartitions { topic, partitions } => {
                message!("add-partitions", "increase topic {topic} to {partitions} partitions")
            }
            Self::VerifyReassignment { topic } => {
                message!("verify-reassignment", "verify the reassignment of {topic}")
            }
            Self::ReassignPartitions { topic, replicas, throttle, .. } => {
                let moves = replicas.iter().map(|(number, ids)| match ids {
                    Some(ids) => message!(
                        "reassign-move",
                        "{topic}-{number} to {ids}",
                        ids = format!("{ids:?}")
                    ),
                    None => message!(
                        "reassign-cancel",
                        "{topic}-{number} back to its original replicas"
                    ),
                });
                let moves = Message::join(moves, ", ");
                match throttle {
                    Some(rate) => {
                        message!(
                            "reassign-throttled",
                            "reassign {@moves} (throttle: {rate} bytes/s)"
                        )
                    }
                    None => message!("reassign", "reassign {@moves}"),
                }
            }
            Self::AlterConfig { topic, config } => {
                let configs = config.iter().map(|(key, value)| verbatim!("{key}={value}"));
                let configs = Message::join(configs, ", ");
                message!("alter-config", "configure topic {topic} with {configs}")
            }
            Self::AlterBrokerConfig { config, is_cluster_wide } => {
                let configs = config.iter().map(|(key, value)| verbatim!("{key}={value}"));
                let configs = Message::join(configs, ", ");
                if *is_cluster_wide {
                    message!("configure-brokers", "configure all brokers with {configs}")
                } else {
                    message!("configure-node", "configure {@nodes} with {configs}")
                }
            }
            Self::ElectLeaders { topic, partitions, unclean } => {
                let partitions = match (topic, partitions) {
                    (Some(topic), None) => message!("whole-topic", "topic {topic}"),
                    (None, None) => message!("all-partitions", "all partitions"),
                    (_, Some(some)) => Message::join(some.iter().map(Message::verbatim), ", "),
                };
                if *unclean {
                    message!("elect-unclean", "elect unclean leaders of {@partitions}")
                } else {
                    message!("elect-preferred", "elect preferred leaders of {@partitions}")
                }
            }
        }
    }
}

/// The keys that every admin step has.
fn common_keys(admin: &mut AdminAction, keys: &mut Keys<'_, '_>) {
    keys.key("timeout", "The timeout of the command").duration(&mut admin.timeout);
    keys.key("expect-exit", "The exit code that the command must return")
        .number(&mut admin.expect_exit, 0..=255);
    keys.key(
        "expect-output",
        "A string, or an array of strings, that the command's output must contain",
    )
    .collection(&mut admin.expected_output, read_expected_output, |texts| Value::texts(texts));
}

/// Reads the admin command of a step with this verb.
pub fn read(verb: &str, fields: &mut TableReader<'_>) -> Option<AdminAction> {
    // The command is read last, because a command that must fail may name what does not exist.
    let mut admin = AdminAction::new(AdminToolCommand::ListTopics);
    admin.bootstrap = read_bootstrap(fields).unwrap_or_default();
    Keys::read(common_keys, &mut admin, fields);
    admin.command = if admin.is_expected_to_fail() {
        fields.cx.without_mentions(|| read_command(verb, fields))?
    } else {
        read_command(verb, fields)?
    };
    Some(admin)
}

/// Validates a command that was built in code rather than read from a file.
pub(crate) fn check(admin: &AdminAction, fields: &TableReader<'_>) {
    if !admin.bootstrap.is_empty() {
        check_bootstrap(&admin.bootstrap, fields);
    }
    match &admin.command {
        AdminToolCommand::CreateTopic(topic) => {
            fields.reject_key("size", !topic.sizes.is_empty());
            return topic::check(topic, fields);
        }
        AdminToolCommand::AddPartitions { partitions, .. } => {
            fields.check_range("partitions", Some(*partitions), limits::PARTITIONS);
        }
        AdminToolCommand::ReassignPartitions { replicas, is_admin_client, throttle, .. } => {
            let first = replicas.keys().next().copied();
            fields.check_range("partition", first, limits::PARTITION_NUMBER);
            fields.check_range("throttle", *throttle, limits::THROTTLE);
            topic::check_assignment(false, replicas.values().flatten(), fields);
            let throttle = ("throttle", throttle.is_some());
            fields.not_both_set(throttle, ("cancel", replicas.values().all(Option::is_none)));
            fields.not_both_set(throttle, ("admin-client", *is_admin_client));
        }
        AdminToolCommand::AlterConfig { config, .. } => topic::check_config(config, fields),
        AdminToolCommand::AlterBrokerConfig { config, .. } => {
            for key in config.keys() {
                SettingsOf::RunningBrokers
                    .check_key(&fields.locate("config", key.clone()), fields.cx);
            }
        }
        AdminToolCommand::ElectLeaders { topic, partitions, .. } => {
            fields.not_both_set(("topic", topic.is_some()), ("partitions", partitions.is_some()));
        }
        AdminToolCommand::UpgradeFeatures { release, .. } => {
            check_release(release, "release", KafkaRelease::has_kraft, fields);
        }
        _ => {}
    }
    if let Some(name) = admin.command.topic() {
        topic::check_name(&fields.locate("topic", name.to_owned()), fields.cx);
    }
}

fn read_command(verb: &str, fields: &mut TableReader<'_>) -> Option<AdminToolCommand> {
    match verb {
        "list-topics" => return Some(AdminToolCommand::ListTopics),
        "read-back" => return Some(AdminToolCommand::ReadBack),
        "delete-group" => {
            fields.require("group", "add the consumer group, such as `group = \"billing\"`");
            let group = fields.text("group", "The consumer group")?;
            fields.cx.mention(&group, &group.span);
            return Some(AdminToolCommand::DeleteGroup { group: group.value });
        }
        "describe-quorum" => return Some(AdminToolCommand::DescribeQuorum),
        "add-voter" => return Some(AdminToolCommand::AddVoter),
        "remove-voter" => return Some(AdminToolCommand::RemoveVoter),
        "unregister-broker" => return Some(AdminToolCommand::UnregisterBroker),
        "alter-config" => {
            let description = "Change the default of all brokers instead of a topic";
            let is_cluster_wide = fields.flag("cluster-wide", description);
            if is_cluster_wide || (fields.has("nodes") && !fields.has("topic")) {
                let help =
                    "add the broker configs, such as `config = { \"log.retention.ms\" = 60000 }`";
                fields.require("config", help);
                let config = topic::read_config(fields, SettingsOf::RunningBrokers);
                return Some(AdminToolCommand::AlterBrokerConfig { config, is_cluster_wide });
            }
        }
        "upgrade-features" => {
            fields.require("release", "add the target release, such as `release = \"4.0\"`");
            let all = fields
                .flag("all", "Upgrade all features of the release, not only metadata.version");
            let release = read_release(
                fields,
                "release",
                "The Kafka release whose feature levels to upgrade to",
                KafkaRelease::has_kraft,
            )?;
            return Some(AdminToolCommand::UpgradeFeatures { release, all });
        }
        _ => {}
    }

    // The remaining commands take a `topic`.
    let is_needed = !matches!(verb, "describe-topic" | "elect-leaders");
    if is_needed {
        fields.require("topic", "add the topic name, such as `topic = \"orders\"`");
    }
    let topic = fields.text("topic", "The topic name");
    if let Some(topic) = &topic {
        topic::check_name(topic, fields.cx);
        if verb != "create-topic" {
            fields.cx.mention(topic, &topic.span);
        }
    }
    let topic = topic.map(|topic| topic.value);
    // A missing or invalid `topic` has already been reported, so any placeholder value works.
    let name = topic.clone().unwrap_or_default();

    Some(match verb {
        "create-topic" => {
            let name = name.parse().or_else(|_| "placeholder".parse()).ok();
            AdminToolCommand::CreateTopic(topic::read_options(name, fields)?)
        }
        "delete-topic" => AdminToolCommand::DeleteTopic { topic: name },
        "describe-topic" => AdminToolCommand::DescribeTopic { topic },
        "add-partitions" => {
            let description = "The new number of partitions";
            fields.require("partitions", "add the new partition count, such as `partitions = 6`");
            let partitions = fields.number("partitions", description, limits::PARTITIONS)?;
            AdminToolCommand::AddPartitions { topic: name, partitions }
        }
        "reassign-partitions" => read_reassignment(name, fields)?,
        "alter-config" => {
            fields.require(
                "config",
                "add the topic configs, such as `config = { \"retention.ms\" = 60000 }`",
            );
            AdminToolCommand::AlterConfig {
                topic: name,
                config: topic::read_config(fields, SettingsOf::Topics),
            }
        }
        _ => {
            let unclean = fields.flag(
                "unclean",
                "Run an unclean election, which may elect a replica outside the ISR",
            );
            let partitions = fields.texts(
                "partitions",
                "The partitions to elect leaders for, such as `[\"orders-0\"]`",
            );
            fields.not_both("topic", "partitions");
            let partitions = partitions.iter().filter_map(|name| {
                fields.cx.mention(name, &name.span);
                partition_named(&Located { value: name, span: name.span.clone() }, fields.cx)
            });
            let partitions =
                if fields.has("partitions") { Some(partitions.collect()) } else { None };
            AdminToolCommand::ElectLeaders { topic, partitions, unclean }
        }
    })
}

fn read_reassignment(topic: String, fields: &mut TableReader<'_>) -> Option<AdminToolCommand> {
    let description =
        "The first partition that `replicas` applies to, or the only partition to cancel";
    let first: Option<i32> = fields.number("partition", description, limits::PARTITION_NUMBER);
    let cancels =
        fields.flag("cancel", "Cancel the reassignment and restore the original replicas");
    let description = "Send the admin client request directly, so that the assignment can \
         include brokers that are down";
    let is_admin_client = fields.flag("admin-client", description);
    let targets = topic::read_replicas(false, fields)?;
    let throttle = fields.number(
        "throttle",
        "The replication throttle, in bytes per second per broker",
        limits::THROTTLE,
    );

    if fields.flag("verify", "Remove the throttles if all reassignments are complete") {
        for key in ["replicas", "partition", "cancel", "admin-client", "throttle"] {
            fields.not_both("verify", key);
        }
        return Some(AdminToolCommand::VerifyReassignment { topic });
    }

    fields.not_both("throttle", "cancel");
    fields.not_both("throttle", "admin-client");
    fields.not_both("replicas", "cancel");
    if !cancels && targets.is_empty() {
        fields.report_missing("replicas").help(
            "add the new assignment, such as `replicas = [[2, 3, 4]]`, or set `cancel = true`",
        );
    }

    let replicas: SortedMap<_, _> = if cancels {
        first.map(|number| (number, None)).into_iter().collect()
    } else {
        (first.unwrap_or(0)..).zip(targets.into_values().map(Some)).collect()
    };
    if let Some(last) = replicas.keys().next_back() {
        fields.cx.mention(&format!("{topic}-{last}"), &fields.span);
    }
    Some(AdminToolCommand::ReassignPartitions { topic, replicas, is_admin_client, throttle })
}

pub(crate) fn write(admin: &AdminAction, table: &mut Table) {
    table.optional("topic", admin.command.topic());
    match &admin.command {
        AdminToolCommand::CreateTopic(topic) => topic::write_options(topic, table),
        AdminToolCommand::AddPartitions { partitions, .. } => table.set("partitions", *partitions),
        AdminToolCommand::ReassignPartitions {
            replicas: targets,
            is_admin_client,
            throttle,
            ..
        } => {
            let first = targets.keys().next().copied();
            if targets.values().all(Option::is_none) {
                table.optional("partition", first);
                table.set("cancel", true);
            } else {
                table.optional("partition", first.filter(|first| *first != 0));
                table.set("replicas", topic::write_replicas(targets.values().flatten()));
            }
            table.flag("admin-client", *is_admin_client);
            table.optional("throttle", *throttle);
        }
        AdminToolCommand::VerifyReassignment { .. } => table.set("verify", true),
        AdminToolCommand::AlterConfig { config, .. } => {
            table.set("config", topic::write_config(config))
        }
        AdminToolCommand::AlterBrokerConfig { config, is_cluster_wide } => {
            table.flag("cluster-wide", *is_cluster_wide);
            table.set("config", topic::write_config(config));
        }
        AdminToolCommand::ElectLeaders { topic, partitions, unclean } => {
            table.optional("topic", topic.as_ref());
            table.optional("partitions", partitions.as_ref().map(Value::texts));
            table.flag("unclean", *unclean);
        }
        AdminToolCommand::DeleteGroup { group } => table.set("group", group),
        AdminToolCommand::UpgradeFeatures { release, all } => {
            table.set("release", release);
            table.flag("all", *all);
        }
        _ => {}
    }

    table.unless_empty("bootstrap", Value::texts(&admin.bootstrap));
    Keys::write(common_keys, admin, table);
}
