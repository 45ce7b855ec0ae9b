//! The lanes of the timeline: what each node, client and partition did, as bars from left to right.
//! The static picture and the interactive page draw the same lanes.

use serde::Serialize;

use crate::run::{Outage, Run};
use crate::story::{
    Broker, BrokerState, Ensemble, Loss, Partition, Server, ServerState, Step, StepKind, Story,
};
use crate::style::format_length;

/// Lanes for steps that last at the same time.
const STEP_LANES_MAX: usize = 6;
/// Partitions that are drawn. Those with the most changes come first.
const PARTITIONS_MAX: usize = 12;

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Lane {
    /// The heading above the first lane of a group.
    pub group: &'static str,
    pub name: String,
    pub bars: Vec<Bar>,
    /// Lanes of partitions are higher: their bars show the number of in-sync replicas, and this is
    /// `min.insync.replicas`. Both are shares of the number of replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub minimum: Option<f64>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Bar {
    /// In µs.
    pub from: u64,
    /// The same as `from` for what has no length.
    pub to: u64,
    /// The name of its style.
    pub look: &'static str,
    /// What happened, in as few words as possible. The page translates it, and then replaces `{0}`
    /// and `{1}` by the values.
    text: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    values: Vec<String>,
    /// The index of the broker whose colour it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<f64>,
}

impl Bar {
    fn new((from, to): (u64, u64), look: &'static str, text: impl Into<String>) -> Self {
        Self { from, to, look, text: text.into(), ..Self::default() }
    }

    fn with(mut self, value: impl ToString) -> Self {
        self.values.push(value.to_string());
        self
    }

    /// The text in English, with its values.
    pub fn label(&self) -> String {
        let values = self.values.iter().enumerate();
        values
            .fold(self.text.clone(), |text, (at, value)| text.replace(&format!("{{{at}}}"), value))
    }
}

pub fn lanes(run: &Run, story: &Story) -> Vec<Lane> {
    let mut lanes = steps(story);
    lanes.extend(clients(run, story));
    let group = if story.is_kraft { "Controllers" } else { "ZooKeeper" };
    let several = story.ensembles.len() > 1;
    for (index, ensemble) in story.ensembles.iter().enumerate() {
        let number = if several { format!(" {}", index + 1) } else { String::new() };
        lanes.push(lane(group, format!("quorum{number}"), quorum(ensemble, story.end)));
        let servers = ensemble.servers.iter().map(|index| &story.servers[*index]);
        lanes.extend(servers.map(|one| lane(group, &one.name, server(one, story.end))));
    }
    lanes.extend(story.brokers.iter().map(|one| lane("Brokers", &one.name, broker(one, story))));
    let mut partitions: Vec<_> = story.partitions.iter().collect();
    // The replicas that a deleted topic leaves behind on KRaft have no state to draw.
    partitions.retain(|one| !story.is_kraft || one.state.last().is_some());
    let more = partitions.len().saturating_sub(PARTITIONS_MAX);
    if more > 0 {
        partitions.sort_by_key(|one| std::cmp::Reverse(one.state.intervals(story.end).count()));
        partitions.truncate(PARTITIONS_MAX);
    }
    lanes.extend(partitions.into_iter().map(|one| partition(one, story)));
    lanes.extend((more > 0).then(|| lane("Partitions", format!("and {more} more"), Vec::new())));
    let losses = story.partitions.iter().flat_map(|partition| {
        let mark = |loss: &Loss| Bar::new((loss.at, loss.at), "failure", &partition.name);
        partition.losses.iter().map(mark)
    });
    let mut losses: Vec<_> = losses.collect();
    losses.sort_by_key(|loss| loss.from);
    lanes.extend((!losses.is_empty()).then(|| lane("Lost records", "", losses)));
    if !run.violations.is_empty() {
        let failure = |at: u64, check: &str| Bar::new((at, at), "failure", check);
        let failures = run.violations.iter().map(|one| failure(one.at, &one.check));
        lanes.push(lane("Failed checks", "", failures.collect()));
    }
    lanes
}

fn lane(group: &'static str, name: impl Into<String>, bars: Vec<Bar>) -> Lane {
    Lane { group, name: name.into(), bars, minimum: None }
}

/// Steps that break something last until it is repaired. Those that overlap get lanes of their own.
fn steps(story: &Story) -> Vec<Lane> {
    let (mut lanes, mut others): (Vec<Vec<Bar>>, Vec<Bar>) = (Vec::new(), Vec::new());
    for step in &story.steps {
        let look = match step.kind {
            StepKind::Process | StepKind::Network | StepKind::Condition => "fault",
            StepKind::Repair => "repair",
            StepKind::Command => "command",
        };
        let bar = Bar::new((step.at, step.until), look, &step.action);
        if look != "fault" {
            others.push(bar);
            continue;
        }
        let is_free = |lane: &Vec<Bar>| lane.last().is_none_or(|last| last.to <= bar.from);
        let free = lanes.iter().position(is_free).unwrap_or(lanes.len()).min(STEP_LANES_MAX - 1);
        lanes.resize_with(lanes.len().max(free + 1), Vec::new);
        lanes[free].extend(split_at_repairs(bar, step, story));
    }
    lanes.extend((!others.is_empty()).then_some(others));
    lanes.into_iter().map(|bars| lane("Steps", "", bars)).collect()
}

/// When only some nodes of a step are started again, the rest of its bar names the others.
fn split_at_repairs(mut bar: Bar, step: &Step, story: &Story) -> Vec<Bar> {
    let (mut bars, mut left) = (Vec::new(), step.nodes.clone());
    let later = story.steps.iter().filter(|other| step.at < other.at && other.at < step.until);
    for restart in later.filter(|other| other.participle == Some("restarted")) {
        let before = left.len();
        left.retain(|node| !restart.nodes.contains(node));
        if step.kind == StepKind::Process && (1..before).contains(&left.len()) {
            bars.push(Bar { to: restart.at, ..bar });
            bar = Bar::new((restart.at, step.until), "fault", "still down: {0}")
                .with(left.join(", "));
        }
    }
    bars.push(bar);
    bars
}

fn clients(run: &Run, story: &Story) -> Vec<Lane> {
    let mut names: Vec<&str> = story.clients.iter().map(|one| one.operation.as_str()).collect();
    for outage in &run.outages {
        if !names.contains(&outage.operation.as_str()) {
            names.push(&outage.operation);
        }
    }
    let client = |name: &str| {
        let known = story.clients.iter().find(|one| one.operation == name);
        let first = known.and_then(|one| one.done.first_change());
        let works = first.map(|sample| Bar::new((story.samples[sample], story.end), "works", ""));
        let expected = known.into_iter().flat_map(|one| &one.expected);
        // "At any time" says nothing.
        let expected = expected.filter(|(from, to)| *from > 0 || *to < story.end);
        let expected = expected.map(|times| Bar::new(*times, "expected", ""));
        let stopped = |outage: &Outage| {
            let to = outage.to.unwrap_or(story.end);
            let look = if run.is_failure(outage) { "unexpected" } else { "stopped" };
            Bar::new((outage.from, to), look, "stopped {0}").with(format_length(to - outage.from))
        };
        let outages = run.outages.iter().filter(|one| one.operation == name).map(stopped);
        lane("Clients", name, works.into_iter().chain(expected).chain(outages).collect())
    };
    names.into_iter().map(client).collect()
}

fn quorum(ensemble: &Ensemble, end: u64) -> Vec<Bar> {
    let bars = ensemble.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state.leader {
            Some(_) => ("works", "{0} of {1}"),
            None if state.is_quorum => ("electing", "no leader"),
            None => ("no-quorum", "no quorum: {0} of {1}"),
        };
        Bar::new((from, to), look, text).with(state.up).with(state.voters)
    });
    bars.collect()
}

fn server(server: &Server, end: u64) -> Vec<Bar> {
    let bars = server.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state {
            ServerState::Down => ("down", "down"),
            ServerState::Paused => ("paused", "paused"),
            ServerState::Starting => ("starting", "starts"),
            ServerState::Looking => ("electing", "looks for a leader"),
            ServerState::Synchronizing => ("starting", "synchronises"),
            ServerState::Following => ("works", "follows"),
            ServerState::Leading => ("leads", "leads, epoch {0}"),
            ServerState::Standalone => ("leads", "standalone"),
        };
        Bar::new((from, to), look, text).with(server.epoch.at(from).unwrap_or(&0))
    });
    bars.collect()
}

fn broker(broker: &Broker, story: &Story) -> Vec<Bar> {
    let end = story.end;
    let states = broker.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state {
            BrokerState::Down => ("down", "down"),
            BrokerState::Paused => ("paused", "paused"),
            BrokerState::Starting => ("starting", "starts"),
            BrokerState::Serving => ("works", ""),
            BrokerState::Stopping => ("starting", "stops"),
        };
        Bar::new((from, to), look, text)
    });
    let controls = broker.controller_epoch.intervals(end).filter(|(.., epoch)| epoch.is_some());
    let controls = controls.map(|(from, to, _)| Bar::new((from, to), "leads", "controller"));
    let session = if story.is_kraft { "unfenced" } else { "session in ZooKeeper" };
    let sessions = broker.registered.intervals(end).filter(|(.., is_registered)| **is_registered);
    let sessions = sessions.map(|(from, to, _)| Bar::new((from, to), "session", session));
    states.chain(controls).chain(sessions).collect()
}

fn partition(partition: &Partition, story: &Story) -> Lane {
    let index = |id: i32| story.brokers.iter().position(|broker| broker.id == id);
    let states = partition.state.intervals(story.end);
    let states: Vec<_> =
        states.filter_map(|(from, to, state)| Some((from, to, state.as_ref()?))).collect();
    let largest = states.iter().map(|(.., state)| state.isr.len()).max().unwrap_or(0);
    let replicas = partition.replicas.len().max(largest).max(1) as f64;
    let mut bars = Vec::new();
    for (from, to, state) in states {
        let served = partition.served_by.intervals(story.end);
        for (since, until, served_by) in
            served.filter(|(since, until, _)| *since < to && *until > from)
        {
            let times = (from.max(since), to.min(until));
            let leader = index(state.leader);
            let name = leader.map_or("none", |index| &story.brokers[index].name);
            let (look, text) = match served_by {
                Some(id) if *id == state.leader => ("led", "{0} leads, epoch {1}"),
                _ => ("leaderless", "no leader answers"),
            };
            let height = Some(state.isr.len() as f64 / replicas);
            let bar = Bar::new(times, look, text).with(name).with(state.epoch);
            bars.push(Bar { broker: leader, height, ..bar });
        }
    }
    let minimum = Some(partition.min_insync_replicas as f64 / replicas);
    Lane { group: "Partitions", name: partition.name.clone(), bars, minimum }
}
