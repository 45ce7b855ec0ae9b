//! The `roll` action: a rolling restart. Every tool is modelled as the same loop with different
//! parameters: choose a node, wait for a gate, stop the node, start it, and wait again.

use machine::Duration;
use report::diagnostic_code::ScenarioCode::InvalidValue;
use serde::{Deserialize, Serialize};

use crate::syntax::keys::{Key, Keys};
use crate::syntax::table_reader::{TableReader, keyword_of, look_up};
use crate::syntax::table_writer::Table;

/// A condition that a tool waits for before stopping a node or after starting it. A ready node is
/// not necessarily in sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gate {
    /// The tool does not wait.
    Nothing,
    /// The node's port is open. On a combined node, this is the controller port.
    Port,
    /// The broker is running. A controller is ready with or without a quorum.
    Ready,
    /// No partition would fall below `min.insync.replicas`, and the quorum would keep its majority.
    MinIsr,
    /// No partition is under-replicated.
    Replicated,
    /// No partition is under-replicated, all nodes are ready, and all voters have caught up.
    InSync,
}

/// The order in which a tool restarts nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RollOrder {
    /// The order in which the selector lists the nodes.
    Listed,
    /// The reverse of the order in which the selector lists the nodes.
    Reverse,
    /// Voters first, then brokers. Within each group, nodes that are not ready come first and the
    /// active controller comes last. If the gate blocks one node, the tool tries the next.
    ControllerLast,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Roll {
    pub tool: String,
    pub order: RollOrder,
    pub gate: Gate,
    /// The time from SIGTERM to SIGKILL. `None` uses the grace period of the node's container, or
    /// else `default_grace_period`.
    pub grace_period: Option<Duration>,
    pub default_grace_period: Duration,
    pub wipes: bool,
    /// The delay between starting a node and first polling `wait_for`.
    pub sleep: Duration,
    pub wait_for: Gate,
    /// The polling interval.
    pub interval: Duration,
    /// The maximum wait, measured from the first poll. The tool then aborts the roll, unless
    /// `ignores_errors` is set.
    pub timeout: Option<Duration>,
    pub ignores_errors: bool,
    /// Whether a process that exits is started again during the wait.
    pub restarts_crashed: bool,
}

/// The modelled tools. The default is the first, `runbook`: an operator who follows best practice.
pub const TOOLS: [&str; 6] = ["runbook", "shell", "statefulset", "strimzi", "cp-ansible", "drain"];

pub(crate) const GATES: [(&str, Gate); 6] = [
    ("nothing", Gate::Nothing),
    ("port", Gate::Port),
    ("ready", Gate::Ready),
    ("replicated", Gate::Replicated),
    ("in-sync", Gate::InSync),
    ("min-isr", Gate::MinIsr),
];

/// The gates that a tool can wait for after starting a node.
const WAITS: &[(&str, Gate)] = GATES.split_at(5).0;

pub(crate) const ORDERS: [(&str, RollOrder); 3] = [
    ("listed", RollOrder::Listed),
    ("reverse", RollOrder::Reverse),
    ("controller-last", RollOrder::ControllerLast),
];

impl Roll {
    /// The default parameters of `tool`. They are taken from Strimzi 1.2 (`KafkaRoller`), version
    /// 32 of the Bitnami chart, cp-ansible 7.9 (`restart_and_wait.yml`), `kubectl drain` with a
    /// disruption budget of one pod, and systemd.
    pub fn by(tool: &str) -> Self {
        let seconds = Duration::from_secs;
        let shell = Self {
            tool: tool.to_owned(),
            order: RollOrder::Listed,
            gate: Gate::Nothing,
            grace_period: None,
            default_grace_period: seconds(90),
            wipes: false,
            sleep: Duration::ZERO,
            wait_for: Gate::Ready,
            interval: seconds(1),
            timeout: None,
            ignores_errors: false,
            restarts_crashed: false,
        };
        let pods = Self {
            default_grace_period: seconds(30),
            sleep: seconds(5),
            wait_for: Gate::Port,
            interval: seconds(10),
            restarts_crashed: true,
            ..shell.clone()
        };

        match tool {
            "shell" => shell,
            "statefulset" => Self { order: RollOrder::Reverse, ..pods },
            "drain" => Self { gate: Gate::Port, ..pods },
            // No timeout is modelled, because after a timeout Strimzi's next reconciliation resumes
            // at the same node.
            "strimzi" => Self {
                order: RollOrder::ControllerLast,
                gate: Gate::MinIsr,
                sleep: seconds(15),
                wait_for: Gate::Ready,
                ..pods
            },
            "cp-ansible" => Self {
                sleep: seconds(20),
                wait_for: Gate::Replicated,
                interval: seconds(5),
                timeout: Some(seconds(75)),
                ..shell
            },
            _ => Self {
                order: RollOrder::ControllerLast,
                gate: Gate::InSync,
                grace_period: Some(seconds(360)),
                wait_for: Gate::InSync,
                restarts_crashed: true,
                ..shell
            },
        }
    }
}

pub(crate) fn read(fields: &mut TableReader<'_>) -> Roll {
    let description =
        "The tool that performs the rolling restart. It sets the defaults of the other keys";
    let tool = fields.word("by", description, &TOOLS.map(|name| (name, name)));
    let mut roll = Roll::by(tool.unwrap_or(TOOLS[0]));
    Keys::read(keys, &mut roll, fields);
    roll
}

/// The keys whose defaults depend on the tool.
fn keys(roll: &mut Roll, keys: &mut Keys<'_, '_>) {
    let tool = Roll::by(&roll.tool);
    keys.key("order", "The order in which the nodes are restarted").word_or(
        &mut roll.order,
        tool.order,
        &ORDERS,
    );
    keys.key("gate", "The condition to wait for before stopping each node").word_or(
        &mut roll.gate,
        tool.gate,
        &GATES,
    );
    let key = keys.key("grace-period", "The time from SIGTERM to SIGKILL");
    time_limit(key, &mut roll.grace_period, tool.grace_period);
    keys.key("wipe", "Restart each node with an empty disk").flag(&mut roll.wipes);
    keys.key("sleep", "The pause after starting each node")
        .duration_or(&mut roll.sleep, tool.sleep);
    // An invalid roll that was built in code must be printable too.
    let waits = if matches!(keys, Keys::Write(_)) { &GATES } else { WAITS };
    keys.key("wait-for", "The condition to wait for after starting each node").word_or(
        &mut roll.wait_for,
        tool.wait_for,
        waits,
    );
    keys.key("interval", "The polling interval for `gate` and `wait-for`")
        .duration_or(&mut roll.interval, tool.interval);
    let key = keys.key("timeout", "The maximum time to wait for a node");
    time_limit(key, &mut roll.timeout, tool.timeout);
    keys.key("ignore-errors", "Continue with the next node after a `timeout`")
        .flag(&mut roll.ignores_errors);
}

/// Declares a limit for which only some tools have a default.
fn time_limit(key: Key<'_, '_>, limit: &mut Option<Duration>, default: Option<Duration>) {
    match default {
        Some(default) => key.duration_or(limit.get_or_insert(default), default),
        None => key.duration(limit),
    }
}

/// Checks a roll that was not read from a file.
pub(crate) fn check(roll: &Roll, fields: &TableReader<'_>) {
    let tools = TOOLS.map(|tool| (tool, ()));
    look_up(&fields.locate("by", roll.tool.clone()), "by", InvalidValue, &tools, fields.cx);
    let wait_for = fields.locate("wait-for", keyword_of(&GATES, &roll.wait_for).to_owned());
    look_up(&wait_for, "wait-for", InvalidValue, WAITS, fields.cx);
}

pub(crate) fn write(roll: &Roll, table: &mut Table) {
    table.unless_default("by", roll.tool.as_str(), TOOLS[0]);
    Keys::write(keys, roll, table);
}
