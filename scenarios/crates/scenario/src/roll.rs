//! The verb `roll`: a tool restarts one node after the other. All tools are the same loop, with
//! other values: choose a node, pass a gate, stop it, start it, wait.

use machine::Duration;
use serde::{Deserialize, Serialize};

use crate::table_reader::{TableReader, keyword_of, look_up};

/// What a tool waits for, before a stop or after a start. Ready is not in sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gate {
    /// The tool does not wait.
    Nothing,
    /// A port is open. On a combined node it is that of the controller.
    Port,
    /// The broker runs. A controller is ready with or without a quorum.
    Ready,
    /// No partition would fall below `min.insync.replicas`, and the quorum would keep its majority.
    MinIsr,
    /// No partition is under-replicated.
    Replicated,
    /// The same, all nodes are ready, and all voters have caught up.
    InSync,
}

/// The order in which a tool restarts nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RollOrder {
    /// The order of the selector.
    Listed,
    /// The reverse order of the selector.
    Reverse,
    /// Voters before brokers. Among each, nodes that are not ready first, and the active controller
    /// last. If the gate is closed for one node, it tries the next.
    ControllerLast,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Roll {
    pub tool: String,
    pub order: RollOrder,
    pub gate: Gate,
    /// From SIGTERM to SIGKILL. `None` for that of the node's container, or else the default.
    pub grace_period: Option<Duration>,
    pub default_grace_period: Duration,
    pub wipes: bool,
    /// From a start to the first look.
    pub sleep: Duration,
    pub wait_for: Gate,
    /// Between two looks.
    pub interval: Duration,
    /// From the first look on. Then the tool gives up, unless it ignores errors.
    pub timeout: Option<Duration>,
    pub ignores_errors: bool,
    /// Whether a process that exits is started again during the wait.
    pub restarts_crashed: bool,
}

/// The first one is the default: an operator who does everything right.
pub const TOOLS: [&str; 6] = ["runbook", "shell", "statefulset", "strimzi", "cp-ansible", "drain"];

pub(crate) const GATES: [(&str, Gate); 6] = [
    ("nothing", Gate::Nothing),
    ("port", Gate::Port),
    ("ready", Gate::Ready),
    ("replicated", Gate::Replicated),
    ("in-sync", Gate::InSync),
    ("min-isr", Gate::MinIsr),
];

/// The gates that make sense after a start.
const WAITS: &[(&str, Gate)] = GATES.split_at(5).0;

pub(crate) const ORDERS: [(&str, RollOrder); 3] = [
    ("listed", RollOrder::Listed),
    ("reverse", RollOrder::Reverse),
    ("controller-last", RollOrder::ControllerLast),
];

impl Roll {
    /// The values of Strimzi 1.2 (`KafkaRoller`), Bitnami's chart 32, cp-ansible 7.9
    /// (`restart_and_wait.yml`), `kubectl drain` with a budget of one pod, and systemd.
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
            // After its timeouts, the next reconciliation goes on at the same place.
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
    let about = "The tool, which gives the other keys their defaults";
    let tool = Roll::by(fields.word("by", about, &TOOLS.map(|it| (it, it))).unwrap_or(TOOLS[0]));
    let mut duration = |key, about| fields.duration(key, about).map(|it| it.value);
    Roll {
        grace_period: duration("grace-period", "From SIGTERM to SIGKILL").or(tool.grace_period),
        sleep: duration("sleep", "After each start").unwrap_or(tool.sleep),
        interval: duration("interval", "Between two looks at a gate").unwrap_or(tool.interval),
        timeout: duration("timeout", "Gives up waiting for a node after this").or(tool.timeout),
        order: fields.word("order", "Of the nodes", &ORDERS).unwrap_or(tool.order),
        gate: fields.word("gate", "What must hold before each stop", &GATES).unwrap_or(tool.gate),
        wait_for: fields
            .word("wait-for", "What must hold after each start", WAITS)
            .unwrap_or(tool.wait_for),
        wipes: fields.flag("wipe", "Each node comes back with an empty disk"),
        ignores_errors: fields.flag("ignore-errors", "Goes on after a `timeout`"),
        ..tool
    }
}

/// Checks a roll that was not read from a file.
pub(crate) fn check(roll: &Roll, fields: &TableReader<'_>) {
    let tools = TOOLS.map(|tool| (tool, ()));
    look_up(&fields.locate("by", roll.tool.clone()), "by", "E0106", &tools, fields.cx);
    let wait_for = fields.locate("wait-for", keyword_of(&GATES, &roll.wait_for).to_owned());
    look_up(&wait_for, "wait-for", "E0106", WAITS, fields.cx);
}
