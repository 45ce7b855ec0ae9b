//! The timeline lanes, which show the state of each node, client and partition as horizontal bars.
//! The static SVG and the interactive report render the same lanes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use locales::{Message, Phrase, message, phrase};
use report::incident::IncidentKind;
use report::recording::{
    Broker, BrokerState, ClientState, Ensemble, Instance, Partition, Recording, Server,
    ServerState, Step, StepKind,
};
use report::run::Run;
use report::style::{format_length, group_digits};
use report::time::Micros;
use serde::{Serialize, Serializer};

use super::client_groups::{self, ClientGroup, ClientImpact, ClientOutage, ClientRow};
use super::incidents::ShownIncident;
use super::losses::{self, TopicLoss};

/// The maximum number of lanes for overlapping steps.
const STEP_LANES_MAX: usize = 6;
/// The maximum number of partitions shown. If some are omitted, `INTERNAL_PARTITIONS_MAX` limits
/// how many internal partitions are shown.
const PARTITIONS_MAX: usize = 12;
const INTERNAL_PARTITIONS_MAX: usize = 2;
/// The number of lanes for losses, and for other incidents, after which they are folded.
const UNFOLDED_MAX: usize = 4;

const STEPS: Phrase = phrase!("lane-steps", "Steps");
const APPLICATION: Phrase = phrase!("lane-application", "Application");
const GUESTS: Phrase = phrase!("lane-guests", "Guests");
const CLIENTS: Phrase = phrase!("lane-clients", "Clients");
const INCIDENTS: Phrase = phrase!("lane-incidents", "Incidents");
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
    /// For a partition lane, `min.insync.replicas` as a fraction of the replica count. Partition
    /// lanes are taller, and their bar height shows the ISR size on the same scale.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub minimum: Option<f64>,
    /// The operation (`produce(p1)`), if the lane belongs to a single client.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub operation: Option<String>,
    /// Whether the lane is hidden by default, because others represent it or show worse harm.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "typescript", ts(as = "Option<_>", optional))]
    pub is_folded: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Bar {
    /// The start time in µs.
    pub from: u64,
    /// The end time in µs. Equal to `from` for an instantaneous event.
    pub to: u64,
    /// The CSS class of the bar.
    #[cfg_attr(feature = "typescript", ts(type = "string"))]
    pub look: Look,
    /// A short label.
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub text: Message,
    /// What matters most in the label: the name of a leader, or the length of an outage.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub gist: Option<String>,
    /// The index of the broker that determines the bar's colour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub broker: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "typescript", ts(optional))]
    pub height: Option<f64>,
}

impl Bar {
    fn new(from: u64, to: u64, look: Look, text: Message) -> Self {
        Self { from, to, look, text, gist: None, broker: None, height: None }
    }
}

/// How a bar is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Look {
    Fault,
    Repair,
    Command,
    Failure,
    Incident,
    Works,
    Expected,
    Unexpected,
    Stopped,
    NoQuorum,
    Electing,
    Paused,
    Down,
    Starting,
    Leads,
    Session,
    Led,
    Leaderless,
}

impl Look {
    pub fn css_class(self) -> &'static str {
        match self {
            Self::Fault => "fault",
            Self::Repair => "repair",
            Self::Command => "command",
            Self::Failure => "failure",
            Self::Incident => "incident",
            Self::Works => "works",
            Self::Expected => "expected",
            Self::Unexpected => "unexpected",
            Self::Stopped => "stopped",
            Self::NoQuorum => "no-quorum",
            Self::Electing => "electing",
            Self::Paused => "paused",
            Self::Down => "down",
            Self::Starting => "starting",
            Self::Leads => "leads",
            Self::Session => "session",
            Self::Led => "led",
            Self::Leaderless => "leaderless",
        }
    }
}

impl Serialize for Look {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.css_class())
    }
}

pub fn lanes(run: &Run, recording: &Recording, incidents: &[ShownIncident]) -> Vec<Lane> {
    let mut lanes = steps(recording);
    for node in &recording.instances {
        lanes.push(lane(APPLICATION, &node.name, instance(node, recording.end)));
    }
    for node in &recording.guests {
        lanes.push(lane(GUESTS, &node.name, instance(node, recording.end)));
    }
    lanes.extend(clients(run, recording));
    lanes.extend(other_incidents(incidents, recording.end));

    let several = recording.ensembles.iter().filter(|ensemble| !ensemble.is_kraft).count() > 1;
    for (index, ensemble) in recording.ensembles.iter().enumerate() {
        let group = if ensemble.is_kraft { CONTROLLERS } else { ZOOKEEPER };
        let name = if several && !ensemble.is_kraft {
            message!("lane-quorum-numbered", "quorum {number}", number = index + 1)
        } else {
            message!("lane-quorum", "quorum")
        };
        lanes.push(Lane { name, ..lane(group, "", quorum(ensemble, recording)) });
        let servers = ensemble.servers.iter().map(|index| &recording.servers[*index]);
        lanes.extend(servers.map(|node| lane(group, &node.name, server(node, recording.end))));
    }

    lanes.extend(
        recording.brokers.iter().map(|node| lane(BROKERS, &node.name, broker(node, recording))),
    );

    lanes.extend(partitions(run, recording));
    lanes.extend(lost_records(run, recording));
    lanes.extend(violations(run));
    lanes
}

/// The lanes for outages and lost records. Violations are omitted, because a scenario's
/// expectations do not apply to a changed run.
pub fn impact_lanes(run: &Run, recording: &Recording) -> Vec<Lane> {
    let mut lanes = [clients(run, recording), lost_records(run, recording)].concat();
    lanes.retain(|lane| !lane.is_folded);
    for lane in &mut lanes {
        lane.bars.retain(|bar| bar.look != Look::Expected);
        for bar in &mut lane.bars {
            if bar.look == Look::Unexpected {
                bar.look = Look::Stopped;
            }
        }
    }
    lanes
}

/// One lane for each partition that lost records, and one for each topic that lost others. The
/// largest loss comes first.
fn lost_records(run: &Run, recording: &Recording) -> Vec<Lane> {
    let bar = |from, to, records| {
        let count = group_digits(records);
        Bar::new(from, to, Look::Failure, message!("bar-lost", "{count} lost"))
    };
    let mut lanes = Vec::new();
    for Partition { name, is_internal, losses, .. } in &recording.partitions {
        let records: u64 = losses.iter().map(|loss| loss.records).sum();
        let bars = losses.iter().map(|loss| bar(loss.at, loss.until, loss.records));
        if records > 0 {
            lanes.push((*is_internal, Reverse(records), lane(LOST_RECORDS, name, bars.collect())));
        }
    }

    for TopicLoss { topic, records, at, .. } in losses::without_offsets(run, recording) {
        lanes.push((
            false,
            Reverse(records),
            lane(LOST_RECORDS, topic, vec![bar(at, at, records)]),
        ));
    }
    lanes.sort_by_key(|(is_internal, records, _)| (*is_internal, *records));
    fold(lanes.into_iter().map(|(.., lane)| lane).collect())
}

/// The lanes for the incidents that no client's, quorum's or partition's lane shows.
fn other_incidents(incidents: &[ShownIncident], end: u64) -> Vec<Lane> {
    use IncidentKind::{CommitOutage, Outage, Partition, QuorumOutage, SharedLock};
    let mut lanes: Vec<Lane> = Vec::new();
    for ShownIncident { kind, label, subject, from, to, .. } in incidents {
        if matches!(kind, Outage | CommitOutage | QuorumOutage | Partition) {
            continue;
        }
        let look = if *kind == SharedLock { Look::Failure } else { Look::Incident };
        let bar = Bar::new(*from, to.unwrap_or(end), look, label.clone());
        match lanes.iter_mut().find(|lane| lane.name == Message::verbatim(subject)) {
            Some(lane) => lane.bars.push(bar),
            None => lanes.push(lane(INCIDENTS, subject, vec![bar])),
        }
    }
    for lane in &mut lanes {
        lane.bars.sort_by_key(|bar| bar.from);
    }
    fold(lanes)
}

/// Folds all but the first few lanes of a group, and adds one that stands for the folded ones.
fn fold(mut lanes: Vec<Lane>) -> Vec<Lane> {
    if lanes.len() <= UNFOLDED_MAX + 1 {
        return lanes;
    }
    let mut bars = Vec::new();
    for lane in &mut lanes[UNFOLDED_MAX..] {
        lane.is_folded = true;
        bars.extend(lane.bars.iter().map(|bar| Bar { text: Message::default(), ..bar.clone() }));
    }
    bars.sort_by_key(|bar| bar.from);
    let name = and_more(lanes.len() - UNFOLDED_MAX);
    lanes.insert(UNFOLDED_MAX, Lane { name, bars, ..lanes[0].clone() });
    lanes
}

fn and_more(more: usize) -> Message {
    message!("and-more", "and {more} more")
}

/// The lanes of the partitions. If there are many, the most harmed come first, and any other that
/// had an incident is folded.
fn partitions(run: &Run, recording: &Recording) -> Vec<Lane> {
    let mut unavailable: BTreeMap<&str, u64> = BTreeMap::new();
    for outage in &run.impact.partitions {
        let length = outage.period().length(run.end()).micros();
        *unavailable.entry(&outage.partition).or_default() += length;
    }
    let unavailable = |partition: &Partition| unavailable.get(&*partition.name).copied();

    let mut shown: Vec<_> = recording.partitions.iter().collect();
    // In KRaft mode, the replicas left behind by a deleted topic have no state to show.
    shown.retain(|partition| !recording.is_kraft || partition.state.last().is_some());
    let mut others = Vec::new();
    if shown.len() > PARTITIONS_MAX {
        shown.sort_by_cached_key(|it| importance(it, unavailable(it), recording.end));
        let important =
            shown.iter().filter(|partition| !partition.is_internal || !partition.losses.is_empty());
        others = shown.split_off(PARTITIONS_MAX.min(important.count() + INTERNAL_PARTITIONS_MAX));
    }

    let mut lanes = Vec::from_iter(shown.into_iter().map(|it| partition(it, recording)));
    if !others.is_empty() {
        lanes.push(Lane { name: and_more(others.len()), ..lane(PARTITIONS, "", Vec::new()) });
    }
    others.retain(|partition| unavailable(partition).is_some() || !partition.losses.is_empty());
    lanes.extend(others.into_iter().map(|it| Lane { is_folded: true, ..partition(it, recording) }));
    lanes
}

fn violations(run: &Run) -> Option<Lane> {
    let mut marks = Vec::new();
    for violation in &run.violations {
        let at = violation.at.micros();
        marks.push(Bar::new(
            at,
            at,
            Look::Failure,
            Message::verbatim(violation.invariant.as_str()),
        ));
    }
    marks.sort_by_key(|mark| mark.from);
    (!marks.is_empty()).then(|| lane(VIOLATIONS, "", marks))
}

fn lane(group: Phrase, name: &str, bars: Vec<Bar>) -> Lane {
    let (group, name) = (group.message(), Message::verbatim(name));
    Lane { group, name, bars, minimum: None, operation: None, is_folded: false }
}

/// The sort key for partitions: first those that lost records, then user partitions, then those
/// that are unavailable at the end, then by the time for which they were `unavailable`, and then by
/// the number of leader changes and of state changes.
fn importance(partition: &Partition, unavailable: Option<u64>, end: u64) -> impl Ord + use<> {
    let state = partition.state.last().and_then(Option::as_ref);
    let works = state.is_none_or(|state| {
        partition.served_by.last() == Some(&Some(state.leader))
            && state.isr.len() >= partition.min_insync_replicas
    });
    let changes =
        (partition.served_by.intervals(end).count(), partition.state.intervals(end).count());
    (partition.losses.is_empty(), partition.is_internal, works, Reverse((unavailable, changes)))
}

/// The lanes for scenario steps. A fault's bar extends until the fault is healed, and overlapping
/// faults get separate lanes.
fn steps(recording: &Recording) -> Vec<Lane> {
    let mut lanes: Vec<Vec<Bar>> = Vec::new();
    let mut others: Vec<Bar> = Vec::new();
    for step in &recording.steps {
        let look = match step.kind {
            StepKind::Process | StepKind::Network | StepKind::Condition => Look::Fault,
            StepKind::Repair => Look::Repair,
            StepKind::Command => Look::Command,
        };
        let bar = Bar::new(step.at, step.until, look, step.action.clone());
        if look != Look::Fault {
            others.push(bar);
            continue;
        }

        // A fault takes the first lane in which it overlaps no other.
        let free = lanes.iter().position(|lane| lane.last().is_none_or(|last| last.to <= bar.from));
        let bars = split_at_repairs(bar, step, recording);
        match free {
            Some(index) => lanes[index].extend(bars),
            None if lanes.len() < STEP_LANES_MAX => lanes.push(bars),
            // The remaining faults overlap in the last lane.
            None => lanes[STEP_LANES_MAX - 1].extend(bars),
        }
    }

    if !others.is_empty() {
        lanes.push(others);
    }
    lanes.into_iter().map(|bars| lane(STEPS, "", bars)).collect()
}

/// Splits a fault's bar when only some of its nodes are restarted. The remainder names the nodes
/// that are still down.
fn split_at_repairs(mut bar: Bar, step: &Step, recording: &Recording) -> Vec<Bar> {
    let mut bars = Vec::new();
    let mut left = step.nodes.clone();
    let later = recording.steps.iter().filter(|other| step.at < other.at && other.at < step.until);
    for restart in later.filter(|other| other.is_start) {
        let before = left.len();
        left.retain(|node| !restart.nodes.contains(node));
        // Only a restart of some of the nodes, but not all, splits the bar.
        if step.kind == StepKind::Process && (1..before).contains(&left.len()) {
            bars.push(Bar { to: restart.at, ..bar });
            bar = Bar::new(
                restart.at,
                step.until,
                Look::Fault,
                message!("bar-still-down", "still down: {nodes}", nodes = left.join(", ")),
            );
        }
    }
    bars.push(bar);
    bars
}

fn clients(run: &Run, recording: &Recording) -> Vec<Lane> {
    let rows = client_groups::rows(run, recording);
    let groups = client_groups::groups(&rows);
    let mut lanes: Vec<_> = groups.iter().map(|group| client_group(group, recording)).collect();
    let names_topics = client_groups::has_several_topics(&rows);
    for row in &rows {
        let name = match row.topic {
            Some(topic) if names_topics => format!("{topic}: {}", row.operation),
            _ => row.operation.clone(),
        };
        let operation = Some(row.operation.clone());
        let is_folded = !groups.is_empty();
        lanes.push(Lane { operation, is_folded, ..lane(CLIENTS, &name, client(row, recording)) });
    }
    lanes
}

/// The bar from a client's first successful operation to the end of the run.
fn works(row: &ClientRow<'_>, recording: &Recording) -> Option<Bar> {
    let recorded = recording.clients.iter().find(|client| client.operation == row.operation)?;
    Some(Bar::new(
        recording.samples[recorded.done.first_change()?],
        recording.end,
        Look::Works,
        Message::default(),
    ))
}

fn stopped(outage: ClientOutage) -> Bar {
    let look = if outage.is_rejected { Look::Unexpected } else { Look::Stopped };
    let length = format_length(outage.length());
    let text = if outage.is_lasting {
        lasting_outage(&length)
    } else {
        message!("bar-outage", "outage {length}")
    };
    Bar { gist: Some(length), ..Bar::new(outage.from, outage.to, look, text) }
}

fn lasting_outage(length: &str) -> Message {
    message!("bar-lasting-outage", "outage {length}, to the end")
}

fn client(row: &ClientRow<'_>, recording: &Recording) -> Vec<Bar> {
    let recorded = recording.clients.iter().find(|client| client.operation == row.operation);
    let expected = recorded.into_iter().flat_map(|client| &client.expected);
    // An expected-outage window that covers the whole run is not worth showing.
    let expected = expected.filter(|(from, to)| *from > 0 || *to < recording.end);
    let expected =
        expected.map(|(from, to)| Bar::new(*from, *to, Look::Expected, Message::default()));
    let outages = row.outages.iter().copied().map(stopped);
    works(row, recording).into_iter().chain(expected).chain(outages).collect()
}

/// The lane for a client group, which shows an outage while any client in the group has one. Each
/// bar is labelled with the longest outage that it covers.
fn client_group(group: &ClientGroup<'_, '_>, recording: &Recording) -> Lane {
    let mut outages: Vec<_> = group.outages().collect();
    outages.sort_by_key(|outage| outage.from);
    // Overlapping outages merge into one bar, labelled with the longest of them.
    let mut bars: Vec<Bar> = Vec::new();
    let mut longest = 0;
    for bar in outages.into_iter().map(stopped) {
        let bar_length = bar.to - bar.from;
        let Some(last) = bars.last_mut().filter(|last| bar.from <= last.to) else {
            longest = bar_length;
            bars.push(bar);
            continue;
        };

        longest = longest.max(bar_length);
        last.to = last.to.max(bar.to);
        if bar.look == Look::Unexpected {
            last.look = bar.look;
        }
        let lasts = group.impact == ClientImpact::Lasting && last.to == recording.end;
        let length = format_length(longest);
        last.text = if lasts {
            lasting_outage(&length)
        } else {
            message!("bar-outages", "outages up to {length}")
        };
        last.gist = Some(length);
    }

    let works =
        group.members.iter().filter_map(|row| works(row, recording)).min_by_key(|bar| bar.from);
    let bars = works.into_iter().chain(bars).collect();
    Lane { name: group.short_name(), ..lane(CLIENTS, "", bars) }
}

fn quorum(ensemble: &Ensemble, recording: &Recording) -> Vec<Bar> {
    let servers: Vec<_> =
        ensemble.servers.iter().map(|index| &recording.servers[*index].state).collect();
    // The number of servers that claim to lead can change while the ensemble's state does not.
    let changes =
        servers.iter().flat_map(|state| state.intervals(recording.end).map(|(from, ..)| from));
    let mut changes: Vec<u64> = changes.collect();
    changes.sort_unstable();
    changes.dedup();

    let mut bars: Vec<Bar> = Vec::new();
    for (from, to, state) in ensemble.state.intervals(recording.end) {
        let within = changes.iter().copied().filter(|at| from < *at && *at < to);
        for at in std::iter::once(from).chain(within) {
            let (up, voters) = (state.up, state.voters);
            let leaders =
                servers.iter().filter(|state| state.at(at) == Some(&ServerState::Leading));
            let (look, text) = match (state.leader, leaders.count()) {
                (Some(_), _) => (Look::Works, message!("bar-quorum", "{up} of {voters}")),
                (None, count @ 2..) => (Look::NoQuorum, message!("bar-leaders", "{count} leaders")),
                (None, _) if state.is_quorum => {
                    (Look::Electing, message!("bar-no-leader", "no leader"))
                }
                (None, _) => {
                    (Look::NoQuorum, message!("bar-no-quorum", "no quorum: {up} of {voters}"))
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

fn instance(instance: &Instance, end: u64) -> Vec<Bar> {
    let bars = instance.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state {
            ClientState::Running => (Look::Works, Message::default()),
            ClientState::Paused => (Look::Paused, message!("bar-paused", "paused")),
            ClientState::Down | ClientState::Ended => (Look::Down, message!("bar-down", "down")),
        };
        Bar::new(from, to, look, text)
    });
    bars.collect()
}

fn server(server: &Server, end: u64) -> Vec<Bar> {
    let bars = server.state.intervals(end).map(|(from, to, state)| {
        let epoch = server.epoch.at(from).unwrap_or(&0);
        let (look, text) = match state {
            ServerState::Down => (Look::Down, message!("bar-down", "down")),
            ServerState::Paused => (Look::Paused, message!("bar-paused", "paused")),
            ServerState::Starting => (Look::Starting, message!("bar-starting", "starting")),
            ServerState::Looking => (Look::Electing, message!("bar-looking", "looking")),
            ServerState::Synchronizing => (Look::Starting, message!("bar-syncing", "syncing")),
            ServerState::Following => (Look::Works, message!("bar-follower", "follower")),
            ServerState::Leading => (Look::Leads, message!("bar-leader", "leader, epoch {epoch}")),
            ServerState::Standalone => (Look::Leads, message!("bar-standalone", "standalone")),
        };
        Bar::new(from, to, look, text)
    });
    bars.collect()
}

fn broker(broker: &Broker, recording: &Recording) -> Vec<Bar> {
    let end = recording.end;
    let states = broker.state.intervals(end).map(|(from, to, state)| {
        let (look, text) = match state {
            BrokerState::Down => (Look::Down, message!("bar-down", "down")),
            BrokerState::Paused => (Look::Paused, message!("bar-paused", "paused")),
            BrokerState::Starting => (Look::Starting, message!("bar-starting", "starting")),
            BrokerState::Serving => (Look::Works, Message::default()),
            BrokerState::Stopping => (Look::Starting, message!("bar-stopping", "stopping")),
        };
        Bar::new(from, to, look, text)
    });

    let controls =
        broker.controller_epoch.intervals(end).filter(|(.., epoch)| epoch.is_some()).map(
            |(from, to, _)| {
                Bar::new(from, to, Look::Leads, message!("bar-controller", "controller"))
            },
        );

    let session = if recording.is_kraft {
        phrase!("bar-unfenced", "unfenced")
    } else {
        phrase!("bar-session", "ZooKeeper session")
    };
    let sessions = broker
        .registered
        .intervals(end)
        .filter(|(.., is_registered)| **is_registered)
        .map(|(from, to, _)| Bar::new(from, to, Look::Session, session.message()));
    states.chain(controls).chain(sessions).collect()
}

fn partition(partition: &Partition, recording: &Recording) -> Lane {
    let states: Vec<_> = partition
        .state
        .intervals(recording.end)
        .filter_map(|(from, to, state)| Some((from, to, state.as_ref()?)))
        .collect();
    let largest = states.iter().map(|(.., state)| state.isr.len()).max().unwrap_or(0);
    // The height of a bar is the share of the replicas that are in sync.
    let replicas = partition.replicas.len().max(largest).max(1) as f64;

    let mut bars = Vec::new();
    for (from, to, state) in states {
        let served = partition.served_by.intervals(recording.end);
        for (since, until, served_by) in
            served.filter(|(since, until, _)| *since < to && *until > from)
        {
            let from = from.max(since);
            let to = to.min(until);
            let leader = recording.brokers.iter().position(|broker| broker.id == state.leader);
            let name = leader.map_or("none", |index| &recording.brokers[index].name);
            let (look, text) = match served_by {
                Some(id) if *id == state.leader => (
                    Look::Led,
                    message!("bar-led-by", "{name} leads, epoch {epoch}", epoch = state.epoch),
                ),
                _ => (Look::Leaderless, message!("bar-leaderless", "no live leader")),
            };
            // An offline partition may have an empty ISR, but must not look like a blank lane.
            let height = Some(state.isr.len().max(1) as f64 / replicas);
            let bar = Bar::new(from, to, look, text);
            let gist = (look == Look::Led).then(|| name.to_owned());
            bars.push(Bar { gist, broker: leader, height, ..bar });
        }
    }

    let minimum = Some(partition.min_insync_replicas as f64 / replicas);
    Lane { minimum, ..lane(PARTITIONS, &partition.name, bars) }
}
