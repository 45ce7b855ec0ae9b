//! The lanes of the timeline: what each node, client and partition did, as bars from left to right.
//! The static picture and the interactive page draw the same lanes.

use report::run::{Outage, Run};
use report::story::{
    Broker, BrokerState, Ensemble, Loss, Partition, Server, ServerState, Step, StepKind, Story,
};
use report::style::format_length;
use report::time::Micros;
use serde::Serialize;

use super::client_groups::{self, ClientGroup, ClientRow, Impact};

/// Lanes for steps that last at the same time.
const STEP_LANES_MAX: usize = 6;
/// Partitions that are drawn, and how many of them may be Kafka's own if not all fit.
const PARTITIONS_MAX: usize = 12;
const INTERNAL_PARTITIONS_MAX: usize = 2;

#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Lane {
    /// The heading above the first lane of a group.
    pub group: &'static str,
    pub name: String,
    pub bars: Vec<Bar>,
    /// Lanes of partitions are higher: their bars show the number of in-sync replicas, and this is
    /// `min.insync.replicas`. Both are shares of the number of replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub minimum: Option<f64>,
    /// `produce(p1)`, for the lane of one client.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub operation: Option<String>,
    /// Whether it is only drawn on request, because the lane of its group stands for it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "typescript", ts(as = "Option<_>", optional))]
    pub is_folded: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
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
    #[cfg_attr(feature = "typescript", ts(as = "Option<_>", optional))]
    values: Vec<String>,
    /// The index of the broker whose colour it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub broker: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub height: Option<f64>,
}

impl Bar {
    fn new(from: u64, to: u64, look: &'static str, text: impl Into<String>) -> Self {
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
    let several = story.ensembles.iter().filter(|one| !one.is_kraft).count() > 1;
    for (index, ensemble) in story.ensembles.iter().enumerate() {
        let group = if ensemble.is_kraft { "Controllers" } else { "ZooKeeper" };
        let number =
            if several && !ensemble.is_kraft { format!(" {}", index + 1) } else { String::new() };
        lanes.push(lane(group, format!("quorum{number}"), quorum(ensemble, story)));
        let servers = ensemble.servers.iter().map(|index| &story.servers[*index]);
        lanes.extend(servers.map(|one| lane(group, &one.name, server(one, story.end))));
    }
    lanes.extend(story.brokers.iter().map(|one| lane("Brokers", &one.name, broker(one, story))));
    let mut partitions: Vec<_> = story.partitions.iter().collect();
    // The replicas that a deleted topic leaves behind on KRaft have no state to draw.
    partitions.retain(|one| !story.is_kraft || one.state.last().is_some());
    let count = partitions.len();
    if count > PARTITIONS_MAX {
        partitions.sort_by_cached_key(|one| importance(one, story.end));
        let own = partitions.iter().filter(|one| !one.is_internal || !one.losses.is_empty());
        partitions.truncate(PARTITIONS_MAX.min(own.count() + INTERNAL_PARTITIONS_MAX));
    }
    let more = count - partitions.len();
    lanes.extend(partitions.into_iter().map(|one| partition(one, story)));
    lanes.extend((more > 0).then(|| lane("Partitions", format!("and {more} more"), Vec::new())));
    let losses = story.partitions.iter().flat_map(|partition| {
        let mark = |loss: &Loss| Bar::new(loss.at, loss.at, "failure", &partition.name);
        partition.losses.iter().map(mark)
    });
    let mut losses: Vec<_> = losses.collect();
    losses.sort_by_key(|loss| loss.from);
    lanes.extend((!losses.is_empty()).then(|| lane("Lost records", "", losses)));
    if !run.violations.is_empty() {
        let failure = |at: u64, check: &str| Bar::new(at, at, "failure", check);
        let failures = run.violations.iter().map(|one| failure(one.at.micros(), &one.check));
        lanes.push(lane("Failed checks", "", failures.collect()));
    }
    lanes
}

fn lane(group: &'static str, name: impl Into<String>, bars: Vec<Bar>) -> Lane {
    Lane { group, name: name.into(), bars, minimum: None, operation: None, is_folded: false }
}

/// Sorts first those that lost records, then the user's, then those that do not work at the end,
/// and then by the number of changes of the leader, and of any kind.
fn importance(partition: &Partition, end: u64) -> impl Ord + use<> {
    let state = partition.state.last().and_then(Option::as_ref);
    let works = state.is_none_or(|state| {
        partition.served_by.last() == Some(&Some(state.leader))
            && state.isr.len() >= partition.min_insync_replicas
    });
    let changes =
        (partition.served_by.intervals(end).count(), partition.state.intervals(end).count());
    (partition.losses.is_empty(), partition.is_internal, works, std::cmp::Reverse(changes))
}

/// Steps that break something last until it is repaired. Those that overlap get lanes of their own.
fn steps(story: &Story) -> Vec<Lane> {
    let mut lanes: Vec<Vec<Bar>> = Vec::new();
    let mut others: Vec<Bar> = Vec::new();
    for step in &story.steps {
        let look = match step.kind {
            StepKind::Process | StepKind::Network | StepKind::Condition => "fault",
            StepKind::Repair => "repair",
            StepKind::Command => "command",
        };
        let bar = Bar::new(step.at, step.until, look, &step.action);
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
    let mut bars = Vec::new();
    let mut left = step.nodes.clone();
    let later = story.steps.iter().filter(|other| step.at < other.at && other.at < step.until);
    for restart in later.filter(|other| other.participle == Some("restarted")) {
        let before = left.len();
        left.retain(|node| !restart.nodes.contains(node));
        if step.kind == StepKind::Process && (1..before).contains(&left.len()) {
            bars.push(Bar { to: restart.at, ..bar });
            bar =
                Bar::new(restart.at, step.until, "fault", "still down: {0}").with(left.join(", "));
        }
    }
    bars.push(bar);
    bars
}

fn clients(run: &Run, story: &Story) -> Vec<Lane> {
    let rows = client_groups::rows(run, story);
    let groups = client_groups::groups(&rows);
    let mut lanes: Vec<_> = groups.iter().map(|group| client_group(group, run, story)).collect();
    let names_topics = client_groups::has_several_topics(&rows);
    for row in &rows {
        let name = match row.topic {
            Some(topic) if names_topics => format!("{topic}: {}", row.operation),
            _ => row.operation.to_owned(),
        };
        let operation = Some(row.operation.to_owned());
        let is_folded = !groups.is_empty();
        lanes.push(Lane { operation, is_folded, ..lane("Clients", name, client(row, run, story)) });
    }
    lanes
}

/// From the first success of a client to the end.
fn works(row: &ClientRow<'_>, story: &Story) -> Option<Bar> {
    let known = story.clients.iter().find(|one| one.operation == row.operation)?;
    Some(Bar::new(story.samples[known.done.first_change()?], story.end, "works", ""))
}

fn stopped(outage: &Outage, run: &Run, story: &Story) -> Bar {
    let from = outage.from.micros();
    let to = outage.to.map_or(story.end, Micros::micros);
    let look = if run.is_failure(outage) { "unexpected" } else { "stopped" };
    let text = if outage.to.is_some() { "stopped {0}" } else { "stopped {0}, to the end" };
    Bar::new(from, to, look, text).with(format_length(to - from))
}

fn client(row: &ClientRow<'_>, run: &Run, story: &Story) -> Vec<Bar> {
    let known = story.clients.iter().find(|one| one.operation == row.operation);
    let expected = known.into_iter().flat_map(|one| &one.expected);
    // "At any time" says nothing.
    let expected = expected.filter(|(from, to)| *from > 0 || *to < story.end);
    let expected = expected.map(|(from, to)| Bar::new(*from, *to, "expected", ""));
    let outages = row.outages.iter().map(|outage| stopped(outage, run, story));
    works(row, story).into_iter().chain(expected).chain(outages).collect()
}

/// A group is stopped while any of its clients is. A bar tells the longest interruption in it.
fn client_group(group: &ClientGroup<'_, '_>, run: &Run, story: &Story) -> Lane {
    let mut outages: Vec<_> = group.outages().collect();
    outages.sort_by_key(|outage| outage.from);
    let mut bars: Vec<Bar> = Vec::new();
    let mut longest = 0;
    for bar in outages.into_iter().map(|outage| stopped(outage, run, story)) {
        let own = bar.to - bar.from;
        let Some(last) = bars.last_mut().filter(|last| bar.from <= last.to) else {
            longest = own;
            bars.push(bar);
            continue;
        };
        longest = longest.max(own);
        last.to = last.to.max(bar.to);
        if bar.look == "unexpected" {
            last.look = bar.look;
        }
        let lasts = group.impact == Impact::Lasting && last.to == story.end;
        last.text = if lasts { "stopped {0}, to the end" } else { "stopped up to {0}" }.to_owned();
        last.values = vec![format_length(longest)];
    }
    let works = group.members.iter().filter_map(|row| works(row, story));
    let works = works.min_by_key(|bar| bar.from);
    lane("Clients", group.short_name(), works.into_iter().chain(bars).collect())
}

fn quorum(ensemble: &Ensemble, story: &Story) -> Vec<Bar> {
    let servers = || ensemble.servers.iter().map(|index| &story.servers[*index].state);
    let leaders = |at| servers().filter(|it| it.at(at) == Some(&ServerState::Leading)).count();
    let changes = servers().flat_map(|state| state.intervals(story.end).map(|(from, ..)| from));
    let mut changes: Vec<u64> = changes.collect();
    changes.sort_unstable();
    changes.dedup();
    let mut bars: Vec<Bar> = Vec::new();
    for (from, to, state) in ensemble.state.intervals(story.end) {
        let within = changes.iter().copied().filter(|at| from < *at && *at < to);
        for at in std::iter::once(from).chain(within) {
            let bar = |look, text| Bar::new(at, to, look, text).with(state.up).with(state.voters);
            let bar = match (state.leader, leaders(at)) {
                (Some(_), _) => bar("works", "{0} of {1}"),
                (None, count @ 2..) => Bar::new(at, to, "no-quorum", "{0} leaders").with(count),
                (None, _) if state.is_quorum => bar("electing", "no leader"),
                (None, _) => bar("no-quorum", "no quorum: {0} of {1}"),
            };
            match bars.last_mut() {
                Some(last) if at > from && last.label() == bar.label() => continue,
                Some(last) => last.to = at,
                None => {}
            }
            bars.push(bar);
        }
    }
    bars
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
        Bar::new(from, to, look, text).with(server.epoch.at(from).unwrap_or(&0))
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
        Bar::new(from, to, look, text)
    });
    let controls = broker.controller_epoch.intervals(end).filter(|(.., epoch)| epoch.is_some());
    let controls = controls.map(|(from, to, _)| Bar::new(from, to, "leads", "controller"));
    let session = if story.is_kraft { "unfenced" } else { "session in ZooKeeper" };
    let sessions = broker.registered.intervals(end).filter(|(.., is_registered)| **is_registered);
    let sessions = sessions.map(|(from, to, _)| Bar::new(from, to, "session", session));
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
            let from = from.max(since);
            let to = to.min(until);
            let leader = index(state.leader);
            let name = leader.map_or("none", |index| &story.brokers[index].name);
            let (look, text) = match served_by {
                Some(id) if *id == state.leader => ("led", "{0} leads, epoch {1}"),
                _ => ("leaderless", "no leader answers"),
            };
            let height = Some(state.isr.len() as f64 / replicas);
            let bar = Bar::new(from, to, look, text).with(name).with(state.epoch);
            bars.push(Bar { broker: leader, height, ..bar });
        }
    }
    let minimum = Some(partition.min_insync_replicas as f64 / replicas);
    Lane { minimum, ..lane("Partitions", &partition.name, bars) }
}
