//! Writes the steps of `[timeline]`.

use broker::zk::zookeeper_shell::ShellCommand;
use kafka_proxy::{Moment, RequestFault};
use kafka_wire::error;
use machine::{Duration, Instant};

use super::cluster::{add_topic_options, replicas, size, topic_config};
use crate::action::{Action, ActionKind, DiskAction, Filter};
use crate::admin::{AdminAction, AdminToolCommand};
use crate::node_change::NodeChange;
use crate::roll::{GATES, ORDERS, Roll, TOOLS};
use crate::selector::Selector;
use crate::step::{StepEntry, StepTime, default_id};
use crate::table_reader::keyword_of;
use crate::table_writer::{Table, Value};
use crate::time::{TimePoint, format_rate};

/// `number` is the step's position in the timeline, counting from 1.
pub fn table(step: &StepEntry, number: usize) -> Table {
    let mut table = Table::default();
    table.unless_default("id", &step.id.value, &default_id(number));
    add_time(&step.when, &mut table);
    add_action(&step.action, &mut table);
    table.optional("for", step.undo_after);
    table.flag("best-effort", step.is_best_effort);
    table
}

fn add_time(time: &StepTime, table: &mut Table) {
    let add_start = |start: Instant, table: &mut Table| {
        table.unless_default("starting", Duration::from_micros(start.as_micros()), Duration::ZERO);
    };
    match time {
        StepTime::At(window) => table.set("at", Value::text(window)),
        StepTime::Every { period, first, times } => {
            table.set("every", period.value);
            if *first != TimePoint::after_start(period.value) {
                table.set("starting", Value::text(first));
            }
            table.optional("times", *times);
        }
        StepTime::Condition { condition, after, times } => {
            table.set("when", &condition.text.value);
            table.unless_default("after", *after, Duration::ZERO);
            table.unless_default("times", *times, 1);
        }
        StepTime::CoveragePoint { name, window, after } => {
            table.set("on", &name.value);
            add_start(window.start, table);
            if window.end != Instant::NEVER {
                let length = window.end.as_micros() - window.start.as_micros();
                table.set("within", Duration::from_micros(length));
            }
            table.unless_default("after", *after, Duration::ZERO);
        }
        StepTime::Request { request, after } => {
            let pattern = &request.pattern;
            let mut entry = Table::from_iter([("api", request.api.name())]);
            entry.optional("from", request.from.as_ref());
            entry.optional("topic", pattern.topic.as_ref());
            entry.unless_default("nth", pattern.nth, 1);
            let key = match pattern.moment {
                Moment::Request => "request",
                Moment::Response => "response",
            };
            table.set(key, entry);
            add_start(pattern.starting, table);
            table.unless_default("after", *after, Duration::ZERO);
        }
    }
}

fn add_action(action: &Action, table: &mut Table) {
    table.set("do", action.kind.verb());
    if let Some(peers) = &action.peers {
        table.set("from", Value::text(&action.targets));
        table.set("to", Value::text(peers));
    } else if action.targets != Selector::NOBODY {
        table.set("nodes", Value::text(&action.targets));
    }
    match &action.kind {
        ActionKind::Roll(roll) => add_roll(roll, table),
        ActionKind::Admin(admin) => add_admin(admin, table),
        ActionKind::Disk(disk) => add_disk(disk, table),
        ActionKind::ZooKeeperShell(ShellCommand::Delete { path }) => table.set("path", path),
        ActionKind::ZooKeeperShell(ShellCommand::Set { path, data }) => {
            table.set("path", path);
            table.set("data", data);
        }
        ActionKind::Partition { one_way } => table.flag("one-way", *one_way),
        ActionKind::Latency { bounds } => add_latency(*bounds, table),
        ActionKind::PacketLoss { per_million } if per_million.is_multiple_of(10_000) => {
            table.set("percent", per_million / 10_000);
        }
        ActionKind::PacketLoss { per_million } => table.set("per-million", *per_million),
        ActionKind::Filter { filter: Filter::Port(port), .. } => {
            table.set("port", u32::from(*port));
        }
        ActionKind::Filter { filter: Filter::Idle(idle), .. } => table.set("idle", *idle),
        ActionKind::ClockJump { by } => {
            let sign = if *by < 0 { '-' } else { '+' };
            let span = Duration::from_micros(by.unsigned_abs());
            table.set("by", Value::text(format!("{sign}{span}")));
        }
        ActionKind::ClockDrift { ppm } => table.set("ppm", *ppm),
        ActionKind::ServiceTime { per_input, per_byte_nanos } => {
            table.unless_default("per-input", *per_input, Duration::ZERO);
            table.unless_default("per-byte-nanos", *per_byte_nanos, 0);
        }
        ActionKind::SetRate { interval: Some(interval) } => match format_rate(*interval) {
            Some(rate) => table.set("rate", Value::text(rate)),
            None => table.set("interval", *interval),
        },
        ActionKind::AddMembers { group, count } => {
            table.set("group", group);
            table.unless_default("members", *count, 1);
        }
        ActionKind::Request { fault, lasts } => {
            match *fault {
                RequestFault::DelayResponse(delay) => table.set("by", delay),
                RequestFault::ReturnError(code) => table.set("error", &*error::name(code)),
                RequestFault::DropRequest | RequestFault::DropResponse => {}
            }
            table.unless_default("for", *lasts, Duration::ZERO);
        }
        _ => {}
    }
    if let Some(change) = &action.change {
        add_change(change, table);
    }
}

fn add_latency(bounds: Option<(Duration, Duration)>, table: &mut Table) {
    let (min, max) = bounds.expect("only an undo action has no bounds");
    if min == max {
        table.set("latency", min);
    } else {
        table.set("min", min);
        table.set("max", max);
    }
}

fn add_disk(disk: &DiskAction, table: &mut Table) {
    match disk {
        DiskAction::SyncLatency { bounds } => add_latency(*bounds, table),
        DiskAction::Slow { reads, writes, latency } => {
            table.set("latency", *latency);
            if reads != writes {
                table.set("operations", if *reads { "reads" } else { "writes" });
            }
        }
        DiskAction::Full { free } => table.unless_default("free-bytes", *free, 0),
        DiskAction::Resize { size: bytes } => table.set("size", size(*bytes)),
        DiskAction::FailWrites => table.set("operations", "writes"),
        DiskAction::FailSyncs => table.set("operations", "syncs"),
        DiskAction::BitRot { path } => table.set("path", path),
        _ => {}
    }
}

fn add_roll(roll: &Roll, table: &mut Table) {
    let tool = Roll::by(&roll.tool);
    let gate = |gate| keyword_of(&GATES, gate);
    table.unless_default("by", roll.tool.as_str(), TOOLS[0]);
    let order = |roll: &Roll| keyword_of(&ORDERS, &roll.order);
    table.unless_default("order", order(roll), order(&tool));
    table.unless_default("gate", gate(&roll.gate), gate(&tool.gate));
    table.optional("grace-period", roll.grace_period.filter(|own| Some(*own) != tool.grace_period));
    table.flag("wipe", roll.wipes);
    table.unless_default("sleep", roll.sleep, tool.sleep);
    table.unless_default("wait-for", gate(&roll.wait_for), gate(&tool.wait_for));
    table.unless_default("interval", roll.interval, tool.interval);
    table.optional("timeout", roll.timeout.filter(|own| Some(*own) != tool.timeout));
    table.flag("ignore-errors", roll.ignores_errors);
}

fn add_change(change: &NodeChange, table: &mut Table) {
    table.optional("kafka-version", change.kafka_version.as_ref());
    table.optional("mode", change.mode.map(|mode| mode.name()));
    let mut removed = Vec::new();
    for (name, lines, is_kafka) in [
        ("kafka-config", &change.kafka_config, true),
        ("zookeeper-config", &change.zookeeper_config, false),
    ] {
        let set = lines.iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
        let set = set.map(|(key, value)| (key, Value::setting(value, is_kafka)));
        table.unless_empty(name, set.collect::<Table>());
        removed.extend(lines.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key));
    }
    table.unless_empty("remove-config", Value::texts(removed));
    table.flag("new-address", change.has_new_address);
}

fn add_admin(admin: &AdminAction, table: &mut Table) {
    table.optional("topic", admin.command.topic());
    match &admin.command {
        AdminToolCommand::CreateTopic(topic) => add_topic_options(topic, table),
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
                table.set("replicas", replicas(targets.values().flatten()));
            }
            table.flag("admin-client", *is_admin_client);
            table.optional("throttle", *throttle);
        }
        AdminToolCommand::VerifyReassignment { .. } => table.set("verify", true),
        AdminToolCommand::AlterConfig { config, .. } => table.set("config", topic_config(config)),
        AdminToolCommand::AlterBrokerConfig { config, is_cluster_wide } => {
            table.flag("cluster-wide", *is_cluster_wide);
            table.set("config", topic_config(config));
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
    table.optional("timeout", admin.timeout);
    table.optional("expect-exit", admin.expect_exit);
    table.unless_empty("expect-output", Value::texts(&admin.expected_output));
}
