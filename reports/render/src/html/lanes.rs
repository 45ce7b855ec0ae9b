//! The lanes of the timeline: what each node, client and partition did, as bars from left to right.
//! The static picture and the interactive page draw the same lanes.

use locales::{Message, Phrase, message, phrase};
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

const STEPS: Phrase = phrase!("lane-steps", "Steps");
const CLIENTS: Phrase = phrase!("lane-clients", "Clients");
const CONTROLLERS: Phrase = phrase!("lane-controllers", "Controllers");
const ZOOKEEPER: Phrase = phrase!("lane-zookeeper", "ZooKeeper");
const BROKERS: Phrase = phrase!("lane-brokers", "Brokers");
const PARTITIONS: Phrase = phrase!("lane-partitions", "Partitions");
const LOST_RECORDS: Phrase = phrase!("lane-lost-records", "Lost records");
const VIOLATIONS: Phrase = phrase!("lane-violations", "Violations");

#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Lane {
    /// The heading above the first lane of a group.
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub group: Message,
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub name: Message,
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
    /// What happened, in as few words as possible.
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub text: Message,
    /// The index of the broker whose colour it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub broker: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub height: Option<f64>,
}

impl Bar {
    fn new(from: u64, to: u64, look: &'static str, text: Message) -> Self {
        Self { from, to, look, text, ..Self::default() }
    }
}

pub fn lanes(run: &Run, story: &Story) -> Vec<Lane> {
    let mut lanes = steps(story);
    lanes.extend(clients(run, story));
    let several = story.ensembles.iter().filter(|one| !one.is_kraft).count() > 1;
    for (index, ensemble) in story.ensembles.iter().enumerate() {
        let group = if ensemble.is_kraft { CONTROLLERS } else { ZOOKEEPER };
        let name = if several && !ensemble.is_kraft {
            message!("lane-quorum-numbered", "quorum {number}", number = index + 1)
        } else {
            message!("lane-quorum", "quorum")
        };
        lanes.push(Lane { name, ..lane(group, "", quorum(ensemble, story)) });
        let servers = ensemble.servers.iter().map(|index| &story.servers[*index]);
        lanes.extend(servers.map(|one| lane(group, &one.name, server(one, story.end))));
    }
    lanes.extend(story.brokers.iter().map(|one| lane(BROKERS, &one.name, broker(one, story))));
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
    if more > 0 {
        let name = message!("and-more", "and {more} more");
        lanes.push(Lane { name, ..lane(PARTITIONS, "", Vec::new()) });
    }
    let losses = story.partitions.iter().flat_map(|partition| {
        let mark =
            |loss: &Loss| Bar::new(loss.at, loss.at, "failure", Message::verbatim(&partition.name));
        partition.losses.iter().map(mark)
    });
    let mut losses: Vec<_> = losses.collect();
    losses.sort_by_key(|loss| loss.from);
    lanes.extend((!losses.is_empty()).then(|| lane(LOST_RECORDS, "", losses)));
    if !run.violations.is_empty() {
        let failure = |at: u64, check: &str| Bar::new(at, at, "failure", Message::verbatim(check));
        let failures = run.violations.iter().map(|one| failure(one.at.micros(), &one.check));
        lanes.push(lane(VIOLATIONS, "", failures.collect()));
    }
    lanes
}

fn lane(group: Phrase, name: &str, bars: Vec<Bar>) -> Lane {
    let (group, name) = (group.message(), Message::verbatim(name));
    Lane { group, name, bars, minimum: None, operation: None, is_folded: false }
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
        let bar = Bar::new(step.at, step.until, look, step.action.clone());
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
    lanes.into_iter().map(|bars| lane(STEPS, "", bars)).collect()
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
            bar = Bar::new(
                restart.at,
                step.until,
                "fault",
                message!("bar-still-down", "still down: {nodes}", nodes = left.join(", ")),
            );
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
        lanes.push(Lane { operation, is_folded, ..lane(CLIENTS, &name, client(row, run, story)) });
    }
    lanes
}

/// From the first success of a client to the end.
fn works(row: &ClientRow<'_>, story: &Story) -> Option<Bar> {
    let known = story.clients.iter().find(|one| one.operation == row.operation)?;
    Some(Bar::new(
        story.samples[known.done.first_change()?],
        story.end,
        "works",
        Message::default(),
    ))
}

fn stopped(outage: &Outage, run: &Run, story: &Story) -> Bar {
    let from = outage.from.micros();
    let to = outage.to.map_or(story.end, Micros::micros);
    let look = if run.is_failure(outage) { "unexpected" } else { "stopped" };
    let length = format_length(to - from);
    let text = match outage.to {
        Some(_) => message!("bar-outage", "outage {length}"),
        None => lasting_outage(&length),
    };
    Bar::new(from, to, look, text)
}

fn lasting_outage(length: &str) -> Message {
    message!("bar-lasting-outage", "outage {length}, to the end")
}

fn client(row: &ClientRow<'_>, run: &Run, story: &Story) -> Vec<Bar> {
    let known = story.clients.iter().find(|one| one.operation == row.operation);
    let expected = known.into_iter().flat_map(|one| &one.expected);
    // "At any time" says nothing.
    let expected = expected.filter(|(from, to)| *from > 0 || *to < story.end);
    let expected = expected.map(|(from, to)| Bar::new(*from, *to, "expected", Message::default()));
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
        let length = format_length(longest);
        last.text = if lasts {
            lasting_outage(&length)
        } else {
            message!("bar-outages", "outages up to {length}")
        };
    }
    let works = group.members.iter().filter_map(|row| works(row, story));
    let works = works.min_by_key(|bar| bar.from);
    lane(CLIENTS, &group.short_name(), works.into_iter().chain(bars).collect())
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
            let (up, voters) = (state.up, state.voters);
            let (look, text) = match (state.leader, leaders(at)) {
                (Some(_), _) => ("works", message!("bar-quorum", "{up} of {voters}")),
                (None, count @ 2..) => ("no-quorum", message!("bar-leaders", "{count} leaders")),
                (None, _) if state.is_quorum => {
                    ("electing", message!("bar-no-leader", "no leader"))
                }
                (None, _) => {
                    ("no-quorum", message!("bar-no-quorum", "no quorum: {up} of {voters}"))
                }
            };
            let bar = Bar::new(at, to, look, text);
            match bars.last_mut() {
                Some(last) if at > from && last.text == bar.text => continue,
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
        let epoch = server.epoch.at(from).unwrap_or(&0);
        let (look, text) = match state {
            ServerState::Down => ("down", message!("bar-down", "down")),
            ServerState::Paused => ("paused", message!("bar-paused", "paused")),
            ServerState::Starting => ("starting", message!("bar-starting", "starting")),
            ServerState::Looking => ("electing", message!("bar-looking", "looking")),
            ServerState::Synchronizing => ("starting", message!("bar-syncing", "syncing")),
            ServerState::Following => ("works", message!("bar-follower", "follower")),
            ServerState::Leading => ("leads", message!("bar-leader", "leader, epoch {epoch}")),
            ServerState::Standalone => ("leads", message!("bar-standalone", "standalone")),
        };
        Bar::new(from, to, look, text)
    });
    bars.collect()
}

fn broker(broker: &Broker, story: &Story) -> Vec<Bar> {
    let end = story.end;
    let states = broker.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state {
            BrokerState::Down => ("down", message!("bar-down", "down")),
            BrokerState::Paused => ("paused", message!("bar-paused", "paused")),
            BrokerState::Starting => ("starting", message!("bar-starting", "starting")),
            BrokerState::Serving => ("works", Message::default()),
            BrokerState::Stopping => ("starting", message!("bar-stopping", "stopping")),
        };
        Bar::new(from, to, look, text)
    });
    let controls = broker.controller_epoch.intervals(end).filter(|(.., epoch)| epoch.is_some());
    let controls = controls
        .map(|(from, to, _)| Bar::new(from, to, "leads", message!("bar-controller", "controller")));
    let session = if story.is_kraft {
        phrase!("bar-unfenced", "unfenced")
    } else {
        phrase!("bar-session", "ZooKeeper session")
    };
    let sessions = broker.registered.intervals(end).filter(|(.., is_registered)| **is_registered);
    let sessions = sessions.map(|(from, to, _)| Bar::new(from, to, "session", session.message()));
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
                Some(id) if *id == state.leader => (
                    "led",
                    message!("bar-led-by", "{name} leads, epoch {epoch}", epoch = state.epoch),
                ),
                _ => ("leaderless", message!("bar-leaderless", "no live leader")),
            };
            let height = Some(state.isr.len() as f64 / replicas);
            let bar = Bar::new(from, to, look, text);
            bars.push(Bar { broker: leader, height, ..bar });
        }
    }
    let minimum = Some(partition.min_insync_replicas as f64 / replicas);
    Lane { minimum, ..lane(PARTITIONS, &partition.name, bars) }
}
