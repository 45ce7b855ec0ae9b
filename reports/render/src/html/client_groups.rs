//! Groups clients by impact when there are too many to list. The client table and the timeline show
//! the same groups, with clients that never recovered first.

use std::cmp::Reverse;

use locales::{Message, message};
use report::incident::IncidentKind;
use report::recording::Recording;
use report::run::Run;
use report::time::Micros;

/// The maximum number of clients that are listed individually, each with its own row and lane.
const CLIENTS_MAX: usize = 8;
/// Clients that never recover are grouped by topic, unless they use more than this many topics.
const LASTING_TOPICS_MAX: usize = 4;
/// The maximum number of topics in a group's name.
const NAMED_TOPICS_MAX: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientImpact {
    /// Still unavailable at the end of the run.
    Lasting,
    Temporary,
    None,
}

/// A client, a ZooKeeper client's session, or a consumer's offset commits.
pub struct ClientRow<'r> {
    /// `produce(p1)`
    pub operation: String,
    pub topic: Option<&'r str>,
    pub outages: Vec<ClientOutage>,
}

/// A period in which an operation was unavailable. Times are in µs.
#[derive(Clone, Copy)]
pub struct ClientOutage {
    pub from: u64,
    pub to: u64,
    /// Whether `to` is only the end of the run.
    pub is_lasting: bool,
    pub is_expected: bool,
    /// Whether it fails the run.
    pub is_rejected: bool,
}

impl ClientOutage {
    pub fn length(&self) -> u64 {
        self.to - self.from
    }
}

pub struct ClientGroup<'g, 'r> {
    pub impact: ClientImpact,
    pub members: Vec<&'g ClientRow<'r>>,
}

impl ClientRow<'_> {
    pub fn impact(&self) -> ClientImpact {
        if self.outages.is_empty() {
            ClientImpact::None
        } else if self.outages.iter().any(|outage| outage.is_lasting) {
            ClientImpact::Lasting
        } else {
            ClientImpact::Temporary
        }
    }
}

/// Returns one row per client. If there are many, they are sorted by impact.
pub fn rows<'r>(run: &'r Run, recording: &'r Recording) -> Vec<ClientRow<'r>> {
    let impact = &run.impact;
    let mut rows = Vec::new();
    for client in &recording.clients {
        let topic = client.topic.as_deref();
        rows.push(ClientRow { operation: client.operation.clone(), topic, outages: Vec::new() });
    }
    for (operation, incident) in impact.unavailable_operations() {
        let (topic, is_rejected) = if incident.kind == IncidentKind::CommitOutage {
            let commits = &impact.commit_outages[incident.index];
            let member = recording.clients.iter().find(|client| client.name == commits.member);
            (member.and_then(|client| client.topic.as_deref()), commits.is_rejected)
        } else {
            (incident.subject.topic(), impact.outages[incident.index].is_rejected)
        };
        let outage = ClientOutage {
            from: incident.period.from.micros(),
            to: incident.period.to.map_or(recording.end, Micros::micros),
            is_lasting: incident.period.to.is_none(),
            is_expected: incident.is_expected,
            is_rejected,
        };
        match rows.iter_mut().find(|row| row.operation == operation) {
            Some(row) => row.outages.push(outage),
            None => rows.push(ClientRow { operation, topic, outages: vec![outage] }),
        }
    }
    if rows.len() > CLIENTS_MAX {
        let unavailable = |row: &ClientRow<'_>| row.outages.iter().map(ClientOutage::length).sum();
        rows.sort_by_cached_key(|row| (row.impact(), Reverse::<u64>(unavailable(row))));
    }
    rows
}

/// Whether the clients use several topics, so that each row must name its topic.
pub fn has_several_topics(rows: &[ClientRow<'_>]) -> bool {
    topics(rows).len() > 1
}

/// Returns the client groups, or nothing if there are few enough clients to list.
pub fn groups<'g, 'r>(rows: &'g [ClientRow<'r>]) -> Vec<ClientGroup<'g, 'r>> {
    if rows.len() <= CLIENTS_MAX {
        return Vec::new();
    }
    let lasting = rows.iter().filter(|row| row.impact() == ClientImpact::Lasting);
    let is_by_topic = topics(lasting).len() <= LASTING_TOPICS_MAX;

    let mut groups: Vec<ClientGroup<'g, 'r>> = Vec::new();
    for row in rows {
        let impact = row.impact();
        let needs_same_topic = is_by_topic && impact == ClientImpact::Lasting;
        let group = groups.iter_mut().find(|group| {
            group.impact == impact && (!needs_same_topic || group.members[0].topic == row.topic)
        });
        match group {
            Some(group) => group.members.push(row),
            None => groups.push(ClientGroup { impact, members: vec![row] }),
        }
    }
    groups
}

/// The distinct topics of the rows.
fn topics<'g, 'r: 'g>(rows: impl IntoIterator<Item = &'g ClientRow<'r>>) -> Vec<&'r str> {
    let mut topics = Vec::new();
    for topic in rows.into_iter().filter_map(|row| row.topic) {
        if !topics.contains(&topic) {
            topics.push(topic);
        }
    }
    topics
}

impl<'r> ClientGroup<'_, 'r> {
    pub fn outages(&self) -> impl Iterator<Item = ClientOutage> {
        self.members.iter().flat_map(|row| row.outages.iter().copied())
    }

    /// The name of the group's timeline lane. Only clients that never recover are named by their
    /// topics, because the clients of one topic can be in every group.
    pub fn short_name(&self) -> Message {
        let count = self.members.len();
        match (self.impact, &self.topics()[..]) {
            (ClientImpact::None, _) => message!("lane-unaffected", "{count} without outage"),
            (ClientImpact::Temporary, _) => message!("lane-recovered", "{count} recovered"),
            (ClientImpact::Lasting, [only]) => Message::verbatim(only),
            (ClientImpact::Lasting, _) => message!("lane-unavailable", "{count} unavailable"),
        }
    }

    /// The name of the group's table row: `orders, payments and 33 more`.
    pub fn name(&self) -> String {
        let topics = self.topics();
        match topics.len().saturating_sub(NAMED_TOPICS_MAX) {
            0 => topics.join(", "),
            more => format!("{} and {more} more", topics[..NAMED_TOPICS_MAX].join(", ")),
        }
    }

    /// The group's topics, plus `ZooKeeper` if the group contains ZooKeeper clients.
    fn topics(&self) -> Vec<&'r str> {
        let mut topics = topics(self.members.iter().copied());
        if self.members.iter().any(|row| row.topic.is_none()) {
            topics.push("ZooKeeper");
        }
        topics
    }
}
